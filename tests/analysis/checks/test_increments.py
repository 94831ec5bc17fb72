"""A limit on lost or duplicated increments passes only if the run rules them out."""

from pathlib import Path

import pytest

from replication.analysis.findings import Verdict
from replication.analysis.metrics.lookup import is_lower_bound, metric_value
from tests.support.own_scenarios import simulate_text

pytestmark = pytest.mark.long

SCENARIO = """
run = {{ side = "leaderless", duration = "1500ms", warmup = "0s", operation_timeout = "200ms" }}
cluster.nodes = 3
leaderless.dynamo.w = 3
workload.kind = "counter"
workload.update = "{update}"
workload.arrival = {{ kind = "open", rate = "100/s" }}
workload.keys.count = 1
fault = [{faults}]
expect = [
  {{ side = "leaderless", measure = "lost-increments", equals = 0 }},
  {{ side = "leaderless", measure = "lost-increments", below = 1000 }},
  {{ side = "leaderless", measure = "duplicated-increments", equals = 0 }},
  {{ side = "leaderless", measure = "lost-writes", equals = 0 }},
]
"""
PAUSE = '{ kind = "pause", target = "n3", at = "500ms", for = "600ms" }'
CRASH = '{ kind = "kill", target = "n3", at = "1100ms" }'
VALID, UNKNOWN, VIOLATED = Verdict.VALID, Verdict.UNKNOWN, Verdict.VIOLATED


def test_timeouts_hide_no_increment_that_clients_overwrote(tmp_path: Path) -> None:
    [run] = simulate_text(tmp_path, SCENARIO.format(update="put", faults=PAUSE))
    side = run.sides["leaderless"]
    lost = metric_value(side, "lost-increments")
    assert 0 < (lost or 0) <= (metric_value(side, "unknown-visible") or 0)
    assert lost == metric_value(side, "lost-updates")
    assert not is_lower_bound(side, "lost-increments")
    assert [result.verdict for result in run.expectations] == [VIOLATED, VALID, VALID, VALID]


@pytest.mark.parametrize(
    ("faults", "verdicts"),
    [("", [VALID] * 4), (f"{PAUSE}, {CRASH}", [UNKNOWN, VALID, UNKNOWN, UNKNOWN])],
)
def test_a_total_decides_only_the_limits_that_timeouts_cannot_reach(
    tmp_path: Path, faults: str, verdicts: list[Verdict]
) -> None:
    [run] = simulate_text(tmp_path, SCENARIO.format(update="type", faults=faults))
    side = run.sides["leaderless"]
    assert metric_value(side, "lost-increments") == 0
    assert is_lower_bound(side, "lost-increments") == bool(faults)
    assert [result.verdict for result in run.expectations] == verdicts
