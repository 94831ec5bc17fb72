"""Relations that hold for every metric of the catalogue, whatever its true value is."""

from functools import cache
from random import Random

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.plan.metrics import METRICS, unit_ns
from replication.plan.quantity import LowerBound
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate

MS = 1_000_000
FAULT_MS = 1_500
# A new metric is covered by its path.
OF_A_FAULT = [
    metric.name
    for metric in METRICS
    if metric.path.startswith(
        ("windows.during.", "failovers.*.", "handoffs.*.", "member_changes.*.", "snapshots.*.")
    )
    or metric.name in ("converged", "differing-at-heal", "write-outage", "read-outage")
]
# These cover the requests until the end of a handoff, or all writes that conflict with later ones.
OF_THE_LOAD_AFTER_IT = {"handoff-p90", "handoff-p99", "handoff-max"}
NEED_A_FAULT = [
    metric.name
    for metric in METRICS
    if metric.path.startswith(("windows.", "failovers.*.", "handoffs.*.", "member_changes.*."))
    or metric.name in ("converged", "differing-at-heal")
]
CASES = pytest.mark.parametrize(
    ("seed", "family"), [(seed, family.value) for seed in range(1, 9) for family in Family]
)
CORE_CASES = pytest.mark.core_cases("1-leader", "1-leaderless", "2-leader", "2-leaderless")


@cache
def findings(seed, family, *, has_fault=True, warmup_ms=200, tail_ms=2_500, settle="5s"):
    rng = Random(f"relations {seed}")
    writes, at_ms = rng.choice([0.05, 0.3, 0.9]), rng.randrange(700, 1_100)
    kind = ["partition", "kill", "pause"][seed % 3]
    fault = {"kind": kind, "target": rng.choice(["leader", "leader", "follower"])}
    tables = {
        "title": "One fault",
        "question": "What does it cost?",
        "run": {
            "duration": f"{at_ms + FAULT_MS + tail_ms}ms",
            "warmup": f"{warmup_ms}ms",
            "settle": settle,
            "seed": seed,
        },
        "cluster": {"nodes": 3},
        "leaderless": {"dynamo": {"versions": "lww", "w": rng.choice([1, 2])}},
        "workload": {
            "arrival": {"kind": "open", "rate": f"{rng.choice([30, 60])}/s"},
            "mix": {"get": round(1 - writes, 2), "put": writes},
            "keys": {"count": rng.choice([10, 60])},
        },
        "fault": [{**fault, "at": f"{at_ms}ms", "for": f"{FAULT_MS}ms"}] if has_fault else [],
    }
    plan = read_scenario(tables, "relations", "relations.toml").plan
    return analyse(simulate(plan, Family(family)).history)


def differences(one, other, names):
    """Return the metrics whose values contradict each other. A bound allows any higher value."""
    found = {}
    for name in names:
        values = metric_value(one, name), metric_value(other, name)
        if None in values:
            agree = values[0] is values[1]
        else:
            low, high = sorted(values)
            # The replicas are compared at intervals.
            slack = 150 * MS / unit_ns(name) if name == "converged" else 0
            agree = isinstance(low, LowerBound) or high - low <= slack + 0.001 * high
        if not agree:
            found[name] = values
    return found


@pytest.mark.long
@CORE_CASES
@CASES
def test_a_figure_about_a_fault_does_not_depend_on_the_warm_up(seed, family):
    longer = findings(seed, family, warmup_ms=600)
    assert differences(findings(seed, family), longer, OF_A_FAULT) == {}


@pytest.mark.long
@CORE_CASES
@CASES
def test_a_figure_about_a_fault_does_not_depend_on_what_follows_the_recovery(seed, family):
    longer = findings(seed, family, tail_ms=5_000, settle="12s")
    names = [name for name in OF_A_FAULT if name not in OF_THE_LOAD_AFTER_IT]
    assert differences(findings(seed, family), longer, names) == {}


@pytest.mark.parametrize("family", [family.value for family in Family])
def test_without_a_fault_no_figure_is_about_one(family):
    side = findings(1, family, has_fault=False, tail_ms=-1_200)
    assert [name for name in NEED_A_FAULT if metric_value(side, name) is not None] == []
    assert metric_value(side, "read-outage") == 0


@pytest.mark.long
@CORE_CASES
@CASES
def test_parts_add_up_to_their_total(seed, family):
    side = findings(seed, family)

    def total(*names):
        return pytest.approx(sum(metric_value(side, name) or 0 for name in names))

    for kind in "read", "write":
        periods = (f"windows.{period}.{kind}s.due" for period in ("before", "during", "after"))
        assert total(*periods) == metric_value(side, f"requested-{kind}s")
        group = side.availability[f"{kind}s"]
        assert group.due == group.ok + group.fail + group.unknown
        assert group.fail + group.unknown == group.refused_conflicts + group.other_failures
        for window in side.windows:
            requests = getattr(window, f"{kind}s")
            assert requests.due == requests.ok + requests.late + requests.fail + requests.unknown
            assert requests.latency.count == requests.ok
        sides = [each for each in side.availability.values() if each.partition_side]
        sides = [each for each in sides if each.request_type == kind]
        for each in sides:
            assert each.due == each.ok + each.late + each.fail + each.unknown
        if sides:
            due = sum(each.due for each in sides)
            assert due == metric_value(side, f"windows.during.{kind}s.due")
    assert total("requested-writes", "requested-reads") == sum(side.operations.values())
    assert total("fault-failed", "fault-slow") == metric_value(side, "fault-failed-or-slow")
    losses = total("lost-writes", "lost-updates", "lww-discarded")
    assert losses == sum(side.conflicts.losses_by_cause.values())
    assert losses == sum(count for _, count in side.conflicts.losses_over_time)
    assert total("hints-delivered", "hints-expired").expected <= total("hints-stored").expected


@pytest.mark.long
@CORE_CASES
@CASES
def test_a_side_of_a_partition_has_one_success_rate(seed, family):
    side = findings(3 * seed, family)
    for name in "majority", "minority":
        group = metric_value(side, f"availability.reads_of_the_{name}_during_fault_1.ok_share")
        assert group == metric_value(side, f"windows.during_{name}_side.reads.ok_share")


@pytest.mark.long
@CORE_CASES
@CASES
def test_the_steps_of_a_failover_are_in_order_and_its_outage_is_not_denied(seed, family):
    side = findings(seed, family)
    if metric_value(side, "elected") is None:
        assert not metric_value(side, "leader-changes")
        return
    steps = [metric_value(side, name) for name in ("detected", "elected", "first-write")]
    assert steps == sorted(steps)
    for kind in "read", "write":
        outage_ns = metric_value(side, f"{kind}-outage")
        assert outage_ns is None or outage_ns >= steps[1] - 5 * MS
