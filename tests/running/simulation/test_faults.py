"""Every kind of fault in virtual time: its effect, its evidence, and the state after healing."""

from dataclasses import replace

import pytest

from replication.experiments.fuzz.seeds import find_failure
from replication.history import FaultRecord, OperationKind, Outcome, Phase
from replication.plan.model import (
    ClockFault,
    DiskEffect,
    DiskFault,
    FaultKind,
    PartitionShape,
    PlannedFault,
)
from replication.plan.scenario import read_scenario
from replication.plan.workloads.keys import KeySpace
from replication.plan.workloads.operations import GeneratedWorkload, OpenArrival
from replication.protocol import Family
from replication.running.simulation.execute import SimulationResult, simulate
from tests.support.history_digests import fault
from tests.support.plans import MILLISECOND_NS, make_plan

ECHO = "tests.support.harness.echo_core:backend"
READS_AND_WRITES = GeneratedWorkload(
    mix=((OperationKind.GET, 0.5), (OperationKind.PUT, 0.5)),
    keys=KeySpace(20),
    arrival=OpenArrival(200),
    clients=4,
    value_bytes=16,
    with_context=True,
)


def for_one_side(family: Family, planned: PlannedFault) -> PlannedFault:
    """Return the fault for one side only."""
    return replace(
        planned, targets={family: planned.targets[family]}, shared_target=False, until_ns=None
    )


def run(
    *faults: PlannedFault,
    family: Family = Family.LEADERLESS,
    spares: int = 0,
    leaderless: str = ECHO,
) -> SimulationResult:
    plan = make_plan(seconds=1.5, faults=faults, leaderless=leaderless, workload=READS_AND_WRITES)
    names = tuple(f"n{6 + number}" for number in range(spares))
    simulated = simulate(replace(plan, spares=names), family)
    assert simulated.broken is None
    assert not simulated.history.problems
    return simulated


def record(simulated: SimulationResult, number: int = 1) -> FaultRecord:
    return next(
        fault_record for fault_record in simulated.history.faults if fault_record.number == number
    )


def test_a_spare_joins_and_leaves_again() -> None:
    simulated = run(
        fault(1, FaultKind.JOIN, 200, 0, "n6"), fault(2, FaultKind.LEAVE, 1200, 0, "n6"), spares=2
    )
    joined, left = record(simulated), record(simulated, 2)
    assert joined.effective, joined
    assert joined.evidence == [
        "n6 was started",
        "n1 answered: heard of add_member",
        "n6 is unspecified",
    ]
    assert joined.healed_ns is not None
    assert joined.injected_ns is not None
    assert joined.healed_ns > joined.injected_ns, "it takes a while to start a process"
    assert left.evidence == ["n1 answered: heard of remove_member"]
    assert simulated.history.nodes == ["n1", "n2", "n3", "n4", "n5", "n6"]
    started = [event.node for event in simulated.history.events if event.name == "role_changed"]
    assert sorted(started) == ["n1", "n2", "n3", "n4", "n5", "n6"], "n7 was never needed"
    assert "n6" not in {replica.node for replica in simulated.history.contents}, (
        "it is not a member"
    )


def test_a_replaced_node_stays_down_and_a_spare_takes_its_place() -> None:
    """Even when an earlier fault that killed it is healed."""
    killed = fault(1, FaultKind.KILL, 200, 700, "n2")
    replaced = replace(fault(2, FaultKind.REPLACE, 300, 0, "n2"), spare="n6")
    simulated = run(killed, replaced, spares=1)
    assert record(simulated, 2).evidence == [
        "n2 was already down",
        "n6 was started",
        "n1 answered: heard of replace_member",
        "n6 is unspecified",
    ]
    assert record(simulated, 2).effective
    started = [event.node for event in simulated.history.events if event.name == "role_changed"]
    assert sorted(started) == ["n1", "n2", "n3", "n4", "n5", "n6"], "n2 once"
    assert "n2" not in {replica.node for replica in simulated.history.contents}


def test_a_pause_may_end_after_its_node_was_replaced() -> None:
    """The faults of its machine are then not applied to any process."""
    jumped = clock_fault(1, "n2", 250, 350, ClockFault(offset_ns=MILLISECOND_NS))
    paused = fault(2, FaultKind.PAUSE, 400, 1100, "n2")
    replaced = replace(fault(3, FaultKind.REPLACE, 500, 0, "n2"), spare="n6")
    simulated = run(jumped, paused, replaced, spares=1)
    assert record(simulated, 3).effective
    started = [event.node for event in simulated.history.events if event.name == "role_changed"]
    assert sorted(started) == ["n1", "n2", "n3", "n4", "n5", "n6"], "n2 once"


def test_a_node_is_restarted_if_its_replacement_is_refused() -> None:
    replaced = replace(fault(1, FaultKind.REPLACE, 300, 0, "n2"), spare="n6")
    simulated = run(replaced, spares=1, leaderless="tests.support.harness.echo_core:stubborn")
    assert not record(simulated).effective
    assert record(simulated).evidence == [
        "n2 was killed (virtual process 1); 0 commits in flight were lost",
        "n6 was started",
        "n1 refused: as it is, it stays",
        "n2 was started again",
    ]
    started = [event.node for event in simulated.history.events if event.name == "role_changed"]
    assert sorted(started) == ["n1", "n2", "n2", "n3", "n4", "n5", "n6"]
    assert "n6" not in {replica.node for replica in simulated.history.contents}, (
        "it is not a member"
    )


def test_a_replaced_node_stays_down_even_without_a_confirmation() -> None:
    """The operator gives up on the command, and looks up the membership."""
    replaced = replace(fault(1, FaultKind.REPLACE, 300, 0, "n2"), spare="n6")
    simulated = run(replaced, spares=1, leaderless="tests.support.harness.echo_core:mute")
    assert (record(simulated).effective, record(simulated).healed_ns) == (True, None)
    started = [event.node for event in simulated.history.events if event.name == "role_changed"]
    assert sorted(started) == ["n1", "n2", "n3", "n4", "n5", "n6"], "n2 once"
    members = {replica.node for replica in simulated.history.contents}
    assert members == {"n1", "n3", "n4", "n5", "n6"}


@pytest.mark.long
def test_a_fault_for_one_side_is_not_injected_on_the_other() -> None:
    planned = for_one_side(Family.LEADER, fault(1, FaultKind.TRANSFER, 200, 0, "n2"))
    assert run(planned).history.faults == []
    applied = run(planned, family=Family.LEADER).history.faults
    assert [fault_record.number for fault_record in applied] == [1]


def test_a_leadership_transfer_names_a_target_only_if_the_plan_does() -> None:
    simulated = run(fault(1, FaultKind.TRANSFER, 200, 0, "all"))
    assert record(simulated).words == "transfer the leadership"
    assert record(simulated).evidence == ["n1 answered: heard of transfer_leadership"]
    named = run(fault(1, FaultKind.TRANSFER, 200, 0, "n4"))
    assert record(named).words == "transfer the leadership to n4"
    assert record(named).evidence[-1] == "n4 is unspecified"


def test_a_wiped_node_restarts_with_an_empty_disk() -> None:
    simulated = run(fault(1, FaultKind.WIPE, 600, 900, "n2"))
    wiped = record(simulated)
    assert wiped.effective, wiped
    assert wiped.kind == "wipe"
    assert any("records of n2 were erased" in text for text in wiped.evidence)
    starts = [
        event.fields["recovered_records"]
        for event in simulated.history.events
        if (event.name, event.node) == ("node_started", "n2")
    ]
    assert starts == [0, 0]


def test_a_fault_on_several_nodes_leaves_evidence_for_each() -> None:
    simulated = run(
        fault(1, FaultKind.KILL, 300, 500, "n1,n2"), fault(2, FaultKind.PAUSE, 1150, 1250, "all")
    )
    killed, paused = record(simulated), record(simulated, 2)
    assert killed.nodes == ["n1", "n2"]
    assert sum("was killed" in text for text in killed.evidence) == 2
    assert sum("started again" in text for text in killed.evidence) == 2
    assert len(paused.nodes) == 5
    assert paused.effective, paused


@pytest.mark.long
def test_a_leader_that_stutters_is_slow_and_stays_the_leader() -> None:
    planned = fault(1, FaultKind.STUTTER, 300, 1290, "leader", delay_ns=20 * MILLISECOND_NS)
    slow = run(planned, family=Family.LEADER).history
    [stuttering] = slow.faults
    assert stuttering.effective, stuttering
    [text] = stuttering.evidence
    assert text == f"{stuttering.nodes[0]} was paused 25 times for 20ms"
    waited_ms = [
        (operation.complete_ns - operation.invoke_ns) / MILLISECOND_NS
        for operation in slow.operations
        if operation.outcome is Outcome.OK
        and operation.phase is Phase.LOAD
        and operation.complete_ns is not None
        if (stuttering.injected_ns or 0) < operation.invoke_ns < (stuttering.healed_ns or 0)
    ]
    assert sum(latency_ms > 5 for latency_ms in waited_ms) > len(waited_ms) / 4
    leaders = [event for event in slow.events if event.fields.get("role") == "leader"]
    assert len(leaders) == 1


def test_a_target_that_is_already_down_does_not_void_the_fault() -> None:
    simulated = run(
        fault(1, FaultKind.KILL, 300, 900, "n1"), fault(2, FaultKind.PAUSE, 400, 500, "n1,n2")
    )
    assert record(simulated).effective
    assert record(simulated, 2).effective


@pytest.mark.long
def test_a_leader_that_only_sends_keeps_its_followers_and_commits_nothing() -> None:
    """Heartbeats go out and no acknowledgement comes back: check-quorum has to notice."""
    planned = fault(1, FaultKind.PARTITION, 300, 1300, "leader", shape=PartitionShape.ONE_WAY)
    simulated = run(planned, family=Family.LEADER)
    partition = record(simulated)
    assert partition.effective, partition
    assert partition.injected_ns is not None
    assert partition.healed_ns is not None
    leader = partition.nodes[0]
    acknowledged = [
        operation
        for operation in simulated.history.operations
        if operation.outcome is Outcome.OK
        and operation.phase is Phase.LOAD
        and operation.kind.is_write
        and operation.node == leader
        and partition.injected_ns < operation.invoke_ns
        and (operation.complete_ns or 0) < partition.healed_ns
    ]
    assert not acknowledged
    leaders = {
        event.node
        for event in simulated.history.events
        if event.name == "role_changed" and event.fields["role"] == "leader"
    }
    assert len(leaders) > 1, "the others elect a leader that they can reach"


@pytest.mark.long
def test_a_majorities_ring_takes_effect_and_has_no_sides() -> None:
    planned = fault(1, FaultKind.PARTITION, 300, 1200, "all", shape=PartitionShape.MAJORITIES_RING)
    for family in Family:
        simulated = run(planned, family=family)
        assert record(simulated).effective
        assert record(simulated).sides == []


@pytest.mark.long
@pytest.mark.parametrize("family", Family)
def test_every_link_fault_counts_the_affected_messages(family: Family) -> None:
    faults = (
        fault(1, FaultKind.JITTER, 100, 1400, "all", jitter_ns=20 * MILLISECOND_NS),
        fault(2, FaultKind.DUPLICATE, 100, 1400, "n2", duplicate=0.5, hold_ns=MILLISECOND_NS),
        fault(3, FaultKind.REORDER, 100, 1400, "n3", reorder=0.5, hold_ns=9 * MILLISECOND_NS),
        fault(4, FaultKind.BANDWIDTH, 100, 1400, "n4", bytes_per_s=100_000),
        fault(5, FaultKind.LOSS, 100, 1400, "c1,c2", loss=0.3),
    )
    simulated = run(*faults, family=family)
    for number, verb in enumerate(
        ("delayed", "duplicated", "reordered", "throttled", "dropped"), 1
    ):
        found = record(simulated, number)
        assert found.effective, found
        (text,) = found.evidence
        assert f" {verb} on " in text


@pytest.mark.long
def test_a_bandwidth_limit_reduces_write_throughput() -> None:
    """Puts of 1,000 bytes over links that carry 4,000 bytes a second: most wait, many are lost."""
    narrow = fault(1, FaultKind.BANDWIDTH, 100, 1400, "leader", bytes_per_s=4_000)
    plan = make_plan(
        seconds=1.5, faults=(narrow,), workload=replace(READS_AND_WRITES, value_bytes=1000)
    )
    slow = simulate(plan, Family.LEADER).history
    fast = simulate(replace(plan, faults=()), Family.LEADER).history
    acknowledged = [
        sum(
            operation.outcome is Outcome.OK and operation.kind.is_write
            for operation in history.operations
        )
        for history in (slow, fast)
    ]
    assert slow.faults[0].effective
    assert acknowledged[0] < acknowledged[1] / 2


def clock_fault(
    number: int, target: str, at_ms: int, until_ms: int, clock: ClockFault
) -> PlannedFault:
    return replace(fault(number, FaultKind.CLOCK, at_ms, until_ms, target), clock=clock)


def disk_fault(
    number: int, target: str, at_ms: int, until_ms: int, disk: DiskFault
) -> PlannedFault:
    return replace(fault(number, FaultKind.DISK, at_ms, until_ms, target), disk=disk)


def test_clock_faults_are_injected_and_healed() -> None:
    simulated = run(
        clock_fault(1, "n1", 200, 1000, ClockFault(offset_ns=-2_000 * MILLISECOND_NS)),
        clock_fault(2, "n2", 200, 1200, ClockFault(drift_ppm=1000)),
        clock_fault(3, "n3", 200, 1230, ClockFault(10 * MILLISECOND_NS, 0, 50 * MILLISECOND_NS)),
    )
    assert record(simulated).evidence == [
        "the wall clock of n1 was correct and is 2000.000 ms behind now",
        "the wall clock of n1 was 2000.000 ms behind and is correct again",
    ]
    assert record(simulated, 2).evidence == [
        "the wall clock of n2 was correct and is correct now",
        "the wall clock of n2 was 1.000 ms ahead and is correct again",
    ]
    assert record(simulated, 3).evidence == [
        "the wall clock of n3 was correct and is 10.000 ms ahead now",
        "the wall clock of n3 was 10.000 ms ahead and is correct again",
    ], "after 20 jumps it is ahead again"
    assert all(fault_record.effective for fault_record in simulated.history.faults)


def test_slow_and_stalled_disks_leave_evidence() -> None:
    simulated = run(
        disk_fault(1, "n1", 200, 700, DiskFault(DiskEffect.SLOW, 20 * MILLISECOND_NS)),
        disk_fault(2, "n2", 200, 700, DiskFault(DiskEffect.STALL)),
    )
    slow, stuck = record(simulated), record(simulated, 2)
    assert slow.effective, slow
    assert slow.evidence[0].endswith(" syncs of n1 took 20ms longer")
    assert stuck.evidence == ["1 syncs of n2 were blocked"]


def test_a_node_with_a_full_disk_exits_and_acknowledges_no_more_writes() -> None:
    simulated = run(
        disk_fault(1, "n1", 300, 800, DiskFault(DiskEffect.FULL)), family=Family.LEADERLESS
    )
    full = record(simulated)
    assert full.effective, full
    assert full.evidence == ["n1 exited: its disk refused a write", "n1 was started again"]
    stops = [event for event in simulated.history.events if event.name == "node_stopping"]
    assert [(event.node, event.fields["reason"]) for event in stops] == [("n1", "the disk is full")]
    during = [
        operation
        for operation in simulated.history.operations
        if operation.node == "n1" and operation.kind.is_write and operation.outcome is Outcome.OK
        if stops[0].time_ns < (operation.complete_ns or 0) < (full.healed_ns or 0)
    ]
    assert not during


@pytest.mark.parametrize(
    ("family", "nodes"), [(Family.LEADER, 1), (Family.LEADER, 3), (Family.LEADERLESS, 1)]
)
def test_a_refused_write_is_not_acknowledged_without_syncs(family: Family, nodes: int) -> None:
    tables = {
        "title": "A full disk",
        "question": "Is a refused write acknowledged?",
        "run": {"duration": "1s", "warmup": "0s"},
        "cluster": {"nodes": nodes, "sync": "off"},
        "leaderless": {"dynamo": {"n": 1, "r": 1, "w": 1}},
        "workload": {"arrival": {"kind": "open", "rate": "40/s"}, "mix": {"put": 1.0}},
        "fault": [
            {"kind": "disk", "effect": "full", "target": "n1", "at": "300ms", "for": "200ms"}
        ],
    }
    simulated = simulate(read_scenario(tables, "full", "full.toml").plan, family)
    assert record(simulated).effective
    assert find_failure(simulated) is None


@pytest.mark.long
def test_a_write_refused_just_as_the_disk_is_healed_still_restarts_the_node() -> None:
    """Regression test: it exited at the moment of healing, and was never restarted."""
    simulated = run(
        disk_fault(1, "n1", 300, 800, DiskFault(DiskEffect.STALL)),
        disk_fault(2, "n1", 500, 800, DiskFault(DiskEffect.FULL)),
        family=Family.LEADER,
    )
    expected = ["n1 exited: its disk refused a write", "n1 was started again"]
    assert record(simulated, 2).evidence == expected


@pytest.mark.long
def test_power_loss_discards_only_unsynced_writes() -> None:
    lost = disk_fault(1, "n1", 900, 1000, DiskFault(DiskEffect.LOSE_UNSYNCED))
    plan = make_plan(seconds=1.5, faults=(lost,), leaderless=ECHO, workload=READS_AND_WRITES)
    kept = {}
    for sync in ("always", "off"):
        history = simulate(replace(plan, sync=sync), Family.LEADERLESS).history
        assert history.faults[0].effective
        starts = [event for event in history.events if event.name == "node_started"]
        kept[sync] = [event.fields["recovered_records"] for event in starts if event.node == "n1"][
            -1
        ]
    assert kept["always"] > 0
    assert kept["off"] == 0


def test_a_paused_node_is_killed_for_its_restart_and_starts_after_the_pause() -> None:
    """If the restart waited for a shutdown, neither fault would end (seed 136 of storm)."""
    simulated = run(
        fault(1, FaultKind.PAUSE, 300, 900, "n2"), fault(2, FaultKind.RESTART, 500, 0, "n2")
    )
    assert record(simulated, 2).evidence[0].startswith("n2 was killed")
    assert record(simulated).evidence[-1] == "n2 was started again"
