"""No ordinary fault breaks a limit on data that the report meets, and no seed flips a verdict."""

import os
from random import Random

import pytest

from replication.analysis.metrics.lookup import metric_value
from replication.errors import ConfigError
from replication.experiments.batch.execute import Batch
from replication.experiments.batch.runs import PlannedRun
from replication.experiments.built_in.shared import execute
from replication.plan.metrics import unit_ns
from replication.plan.units import duration_text, toml_value
from replication.protocol import Family
from tests.support.harness.failover_page import limit, plan, simulate

pytestmark = pytest.mark.long
FIRST_SEED = int(os.environ.get("PROMISE_SEED", "1"))
LOAD = '[workload]\narrival = { kind = "open", rate = "100/s" }\n'
UPDATES = "read_before_write = true\n"
METRICS = "lost-writes", "lost-updates", "stale-reads"
SETTINGS = {
    "raft": ["", 'default_read = "lease"', 'default_read = "local"', "follower_reads = true"],
    "primary_backup": ['mode = "async"', 'mode = "semi_sync"', 'mode = "sync"', "fencing = false"],
    "multi_leader": ["", 'mode = "certified"'],
    "dynamo": [
        "",
        "w = 1",
        "w = 3\nr = 1",
        "w = 1\nr = 3",
        'quorum = "sloppy"',
        'versions = "lww"',
    ],
    "epaxos": [""],
}
FAULTS = [
    {"kind": "kill", "for": "1s"},
    {"kind": "pause", "for": "1500ms"},
    {"kind": "partition", "for": "1500ms"},
    {"kind": "clock", "offset": "-200ms"},
    {"kind": "wipe", "for": "50ms"},
    {"kind": "disk", "effect": "lose-unsynced", "target": "all", "for": "200ms"},
]


@pytest.fixture(autouse=True)
def without_examples(monkeypatch):
    monkeypatch.setattr(execute, "find_examples", lambda *_: [])


def draw_setup(rng):
    system = rng.choice([*SETTINGS, "raft", "dynamo", "dynamo"])
    side = Family.LEADERLESS if system in ("dynamo", "epaxos") else Family.LEADER
    text = f'[cluster]\nnodes = {rng.choice([3, 3, 5])}\n{side} = "{system}"\n'
    text += f'sync = "{rng.choice(["always", "always", "off"])}"\n'
    text += f"[{side}.{system}]\n{rng.choice(SETTINGS[system])}\n"
    text += f"{LOAD}keys = {{ count = {rng.choice([5, 40])} }}\n"
    return side, text + rng.choice(["", UPDATES, f'{UPDATES}update = "compare-and-set"\n'])


def met_metrics(folder, side, text):
    """Return the metrics whose limit of zero the run without a fault does not miss.

    Further rows can only add misses, so these include all that the whole report would meet.
    """
    text += "".join(limit(metric, equals=0) for metric in METRICS)
    [answer] = simulate(folder, text, ["control"], sides=[side]).answers
    return [each.name for each, result in answer.results.items() if result.verdict == "valid"]


@pytest.mark.parametrize(
    "seed",
    [pytest.param(FIRST_SEED + n, marks=[pytest.mark.extended] * (n > 1)) for n in range(40)],
)
def test_no_single_fault_breaks_a_limit_on_data_that_is_met(tmp_path, seed):
    rng, metrics = Random(seed), []
    while not metrics:
        side, text = draw_setup(rng)
        try:
            metrics = met_metrics(tmp_path, side, text)
        except ConfigError:
            continue
    _, _, (first, *_) = plan(tmp_path, text, sides=[side])
    for fault in FAULTS:
        table = {"target": rng.choice(["leader", "leader", "random"]), "at": "1s", **fault}
        overrides = [f"fault={toml_value([table])}", "run.duration=3s"]
        run = PlannedRun(
            first.setup.compile_file(overrides), seed, [side], detailed=False, wanted=()
        )
        [findings] = Batch(None, workers=1).execute_one(run).sides.values()
        counts = {metric: metric_value(findings, metric) or 0 for metric in metrics}
        assert counts == dict.fromkeys(metrics, 0), (text, table)


@pytest.mark.parametrize(
    ("side", "workload", "metrics"),
    [
        (Family.LEADER, "", ["lost-writes", "stale-reads"]),
        (Family.LEADERLESS, UPDATES, ["lost-writes", "lost-updates"]),
    ],
    ids=["Raft", "Dynamo with siblings"],
)
def test_the_default_designs_meet_the_limits_that_they_guarantee(tmp_path, side, workload, metrics):
    text = LOAD.replace("100/s", "60/s") + workload + "".join(limit(m, equals=0) for m in metrics)
    assert simulate(tmp_path, text, sides=[side], seed=1).verdict == "valid"


def load(rate, further=""):
    return f"{LOAD.replace('100/s', rate)}mix = {{ get = 0.2, put = 0.8 }}\n{further}"


# The side, the setup, the metric, and the rows that can have its worst figure.
NEAR_LIMIT = {
    "outage": (Family.LEADER, f"cluster.zones = 3\n{load('60/s')}", "write-outage", None),
    "five nodes": (
        Family.LEADER,
        f"cluster.nodes = 5\n{load('30/s')}",
        "write-outage",
        ["crash", "pause", "isolation"],
    ),
    "standby": (
        Family.LEADER,
        f'cluster.leader = "primary_backup"\n{load("40/s")}',
        "write-outage",
        ["crash", "pause"],
    ),
    "slow leader": (Family.LEADER, load("100/s"), "write-p99", ["control", "slow"]),
    "quorum": (
        Family.LEADERLESS,
        f"cluster.zones = 3\n{load('100/s')}",
        "write-p90",
        ["control", "crash", "slow"],
    ),
}


@pytest.mark.extended
@pytest.mark.parametrize("name", NEAR_LIMIT)
def test_luck_decides_no_verdict(tmp_path, name):
    side, text, metric, rows = NEAR_LIMIT[name]

    def results(seed, bounds_ns):
        """Return the result of each limit, each of which would be a report's exit code alone."""
        own = "".join(limit(metric, below=duration_text(round(each, -3))) for each in bounds_ns)
        [answer] = simulate(tmp_path, text + own, rows, sides=[side], seed=seed).answers
        return [*answer.results.values()]

    worst_ns = results(1, [60 * 10**9])[0].deciding[0].judgement.value * unit_ns(metric)
    near = 0.82, 0.9, 0.98, 1.02, 1.1, 1.18
    factors = (*near, 0.5, 0.7, 1.3, 2)
    by_seed = [results(seed, [round(each * worst_ns) for each in factors]) for seed in range(1, 7)]
    verdicts = {f: [each[at].verdict for each in by_seed] for at, f in enumerate(factors)}
    assert [f for f in near if {"valid", "violated"} <= {*verdicts[f]}] == []
    assert (verdicts[2], verdicts[0.5]) == (["valid"] * 6, ["violated"] * 6)
    assert verdicts[1.3].count("valid") >= 5
    assert verdicts[0.7].count("violated") >= 5
