"""The cases of overlapping faults that the pairs of ``test_fault_pairs`` do not show."""

import asyncio

import pytest

from replication.history import Outcome, Phase
from replication.plan.faults import resolve
from replication.plan.model import ClusterView
from replication.protocol import MILLISECOND_NS, Family
from replication.running.simulation.execute import simulate
from tests.support.harness.short_runs import execute, short_plan

SYNC_OFF = {"nodes": 3, "sync": "off"}
LIGHT = {"arrival": {"kind": "open", "rate": "40/s"}}


def fault(kind, at_ms, until_ms, **keys):
    return {"kind": kind, "target": "n2", "at": f"{at_ms}ms", "until": f"{until_ms}ms", **keys}


def run(*faults, **options):
    return simulate(short_plan(*faults, **LIGHT, **options), Family.LEADERLESS).history


def last_start(history):
    return [e for e in history.events if (e.node, e.name) == ("n2", "node_started")][-1]


@pytest.mark.parametrize(
    "outer",
    [
        fault("pause", 200, 900),
        fault("kill", 200, 900),
        fault("disk", 200, 900, effect="stall"),
        fault("disk", 200, 900, effect="full"),
    ],
    ids=["pause", "kill", "stall", "full"],
)
def test_a_killed_node_starts_as_soon_as_its_other_fault_has_ended(outer):
    history = run(outer, fault("kill", 300, 400))
    assert 900 < (last_start(history).time_ns - history.load_start_ns) / MILLISECOND_NS < 1000


def test_a_long_stutter_delays_neither_another_fault_nor_its_own_end():
    history = run(fault("stutter", 200, 900, delay="5s"), fault("kill", 300, 400))
    assert last_start(history).time_ns - history.load_start_ns < 500 * MILLISECOND_NS
    assert history.faults[0].healed_ns - history.load_start_ns == 900 * MILLISECOND_NS


@pytest.mark.parametrize(("kind", "keeps_data"), [("kill", False), ("stop", True)])
def test_a_power_loss_discards_what_a_dead_process_left_unsynced(kind, keeps_data):
    power_loss = fault("disk", 700, 800, effect="lose-unsynced")
    history = run(fault(kind, 500, 900), power_loss, cluster=SYNC_OFF)
    assert bool(last_start(history).fields["recovered_records"]) is keeps_data


@pytest.mark.parametrize(
    ("crash", "is_effective"),
    [
        (fault("kill", 300, 1100), True),
        (fault("kill", 300, 400), False),
        (fault("kill", 300, 1100, target="n1"), False),
    ],
)
def test_a_disk_without_syncs_counts_as_slow_only_if_its_node_was_mostly_down(crash, is_effective):
    slow = fault("disk", 200, 1200, effect="slow", delay="10ms")
    assert run(slow, crash, cluster=SYNC_OFF).faults[0].effective is is_effective


@pytest.mark.parametrize(
    ("target", "blocked"), [("Dublin", {"n2", "n3"}), ("n1", {"n1"}), ("London", {"n2"})]
)
def test_a_spare_is_on_one_side_of_a_partition(target, blocked):
    cluster = {"nodes": 3, "spares": 1, "regions": ["Dublin", "London", "Paris"]}
    plan = short_plan(fault("partition", 200, 900, target=target), cluster=cluster)
    places = {"placement": plan.placement, "spares": plan.spares}
    view = ClusterView(Family.LEADER, True, plan.nodes, frozenset(plan.nodes), "n1", {}, **places)
    links = resolve(plan.faults[0], view, plan.fault_rng(plan.faults[0])).links
    assert {rule.destination for rule in links if rule.source == "n4"} == blocked
    assert {rule.source for rule in links if rule.destination == "n4"} == blocked


@pytest.mark.long
@pytest.mark.processes
def test_a_real_clock_keeps_its_drift_and_a_disk_its_counts_across_a_restart(tmp_path):
    drift = fault("clock", 100, 2000, drift_ppm=100_000)
    slow = fault("disk", 100, 1100, effect="slow", delay="1ms")
    options = {"duration": "2s", "dynamo": {"versions": "lww"}, "route": "pinned"}
    plan = short_plan(drift, slow, fault("kill", 1000, 1200), **options)
    history = asyncio.run(execute(plan, Family.LEADERLESS, tmp_path)).history
    assert int(history.faults[1].evidence[0].split()[0]) > 0
    stamps = {seen.write_id: seen.timestamp_ns for op in history.operations for seen in op.seen}
    ahead_ns = [
        stamps[op.write_id] - history.wall_start_ns - op.invoke_ns
        for op in history.operations
        if (op.node, op.phase, op.outcome) == ("n2", Phase.LOAD, Outcome.OK)
        if op.write_id in stamps and op.invoke_ns > last_start(history).time_ns
    ]
    gained_ns = (last_start(history).time_ns - history.faults[0].injected_ns) // 10
    assert min(ahead_ns) > 0.9 * gained_ns
