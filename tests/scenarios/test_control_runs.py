"""Every shipped scenario with faults, against the same run without them.

To keep this affordable it takes the first variant, which shows the damage where the others show a
remedy, and at most 100 requests/s.
"""

import re

import pytest

from replication.analysis.metrics.control import affected_metrics, headline_metrics
from replication.analysis.metrics.lookup import metric_value
from replication.plan.load import load_scenario
from replication.report.labels import variants
from replication.report.notes.caveats import is_client_bound
from tests.support import reports
from tests.support.harness.shipped_runs import WITH_FAULTS, simulate

RATE_MAX = 100
NEED_THEIR_RATE = {"non-monotonic-reads", "two-joins"}  # their anomalies are rare
# Their headline equals that of the control: the fault is tolerated, or the anomaly needs none.
NO_EFFECT = {
    *("add-and-remove-node", "crash-loop", "follower-crash", "leader-pause", "late-answers"),
    *(
        "leave-with-hints",
        "mixed-cas",
        "one-after-another",
        "power-cut",
        "raftos-specimen",
        "real-isolated-leader",
        "real-pause",
        "real-power-loss",
    ),
    *("reads-from-followers", "rolling-restart", "storm", "torn-write"),
}
# The answers of these say that their anomalies need no fault.
ANOMALIES_WITHOUT_FAULTS = {
    "counters-and-sets",
    "mixed-cas",
    "reads-from-followers",
    "split-writers-sloppy",
    "transfers",
}
DAMAGING_VARIANT = {"split-brain": "fencing-off"}


@pytest.mark.long
@pytest.mark.core_cases("leader-partition")
@pytest.mark.parametrize("name", WITH_FAULTS)
def test_the_headline_survives_its_control_run(name):
    scenario = load_scenario(name)
    variant = DAMAGING_VARIANT.get(name) or next(iter(scenario.variants), None)
    source = f"{name}:{variant}" if variant else name
    rate = getattr(getattr(scenario.plan.workload, "arrival", None), "rate_per_s", 0)
    slower = [f"rate={RATE_MAX}/s"] if rate > RATE_MAX and name not in NEED_THEIR_RATE else []
    run, control = simulate(source, slower, control=True)
    [(_, headline), _] = variants.variant_headlines([run, control])
    assert run.answer
    for shown in ([run], [run, control]):
        text = reports.terminal(*shown, width=80)
        assert re.search(r"^  faults? 1\b|Faults: |^\d+\.\d+ s  ", text, re.MULTILINE)
        assert all(len(line) <= 80 for line in text.splitlines() if "replication " not in line)
    assert not set("[]{}") & set(headline)

    metrics = headline_metrics(run.answer_form, run.measures[:1])
    affected = False
    for family, side in run.sides.items():
        without = control.sides[family]
        assert side.faults
        assert not is_client_bound(side), "the scenario measures its own clients"
        assert not without.faults
        assert not metric_value(without, "write-outage"), control.answer
        assert not metric_value(without, "read-outage"), control.answer
        changed = affected_metrics(metrics, side, without)
        affected |= bool(changed)
        for metric in metrics:
            value = metric_value(side, metric.path)
            if metric not in changed and value is not None:
                assert "The fault had no effect on" in headline
                is_damage = metric.is_data_count and value > 0
                assert not is_damage or name in ANOMALIES_WITHOUT_FAULTS, control.answer
    assert affected != (name in NO_EFFECT), headline
