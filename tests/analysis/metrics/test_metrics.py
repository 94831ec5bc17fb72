"""The arithmetic of every metric, on histories short enough to count by hand."""

from itertools import pairwise
from random import Random

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.findings import SideFindings
from replication.analysis.metrics.availability.latency import nearest_rank
from replication.analysis.metrics.availability.latency_points import POINTS_MAX
from replication.analysis.metrics.data.staleness import stale_reads
from replication.analysis.records.service import Failover
from replication.checker.view import View
from replication.history import LinkTotals, OperationKind, Phase, SeenVersion
from tests.support.histories import DELETE, FAIL, MS, OK, UNKNOWN, Script, at, valid_register

WARMUP = Phase.WARMUP


def add_steady_writes(script: Script, *spans: tuple[float, float], every: float = 10) -> None:
    """Let one client write every ``every`` ms, each acknowledged after 1 ms, in these spans."""
    for start, end in spans:
        for step in range(round((end - start) / every)):
            begun = start + step * every
            script.write("c1", "k", begun, begun + 1)


# Availability.


def test_outcomes_are_counted_after_the_warm_up() -> None:
    script = Script(load_ms=1_000, measure_start_ns=at(200))
    script.write("c1", "k", 100, 101, phase=WARMUP)
    script.write("c1", "k", 210, 211)
    script.write("c1", "k", 320, 350, outcome=FAIL)
    script.write("c1", "k", 400, 900, outcome=UNKNOWN)
    script.write("c1", "k", 950, None, outcome=UNKNOWN)
    script.read("c2", "k", 210, 211)
    script.final("k")
    result = analyse(script.history)
    writes = result.availability["writes"]
    assert (writes.ok, writes.fail, writes.unknown, writes.ok_share) == (1, 1, 2, 0.25)
    assert result.availability["reads"].ok_share == 1
    assert result.operations == {"ok": 2, "fail": 1, "unknown": 2, "given_up": 0}
    assert result.throughput_per_s == pytest.approx(2 / 0.8)


def test_the_longest_outage_is_found_among_all_operations_of_a_kind() -> None:
    script = Script(load_ms=1_000)
    add_steady_writes(script, (0, 300), (500, 1_000))
    for start in range(310, 500, 10):
        script.write("c2", "k", start, None, outcome=UNKNOWN)
    writes = analyse(script.history).availability["writes"]
    assert writes.longest_outage_ns == 191 * MS  # 310 to 501
    never = Script(load_ms=1_000)
    for start in range(0, 900, 100):
        never.write("c1", "k", start, start + 99, outcome=FAIL)
    writes = analyse(never.history).availability["writes"]
    assert writes.longest_outage_ns == 899 * MS


def test_each_side_of_a_partition_is_measured_separately() -> None:
    script = Script(load_ms=1_000)
    script.fault(
        "partition", ["n1"], 300, 600,
        sides=[["n1", "n2", "c1", "c2"], ["n3", "n4", "n5", "c3", "c4", "c5"]],
    )  # fmt: skip
    for start in range(0, 1_000, 50):
        is_isolated = 300 <= start < 600
        script.write("c1", "k", start, start + 20, outcome=FAIL if is_isolated else OK)
        script.write("c4", "k", start, start + 2)
    result = analyse(script.history).availability
    minority = result["writes of the minority during fault 1"]
    majority = result["writes of the majority during fault 1"]
    assert (minority.ok, minority.fail, minority.longest_outage_ns) == (0, 6, 270 * MS)
    assert (majority.ok, majority.fail, majority.ok_share) == (6, 0, 1)
    assert majority.longest_outage_ns == 0
    assert result["reads of the minority during fault 1"].ok_share is None
    script.history.faults[0].sides = [["n1", "n2"], ["n3", "n4", "n5"]]  # clients by their home
    assert analyse(script.history).availability == result
    script.history.nodes += ["n6", "n7", "n8"]  # joined later, so not part of that majority
    assert analyse(script.history).availability == result


# Latency.


def test_percentiles_are_nearest_ranks() -> None:
    hundred = list(range(1, 101))
    assert [nearest_rank(hundred, item) for item in (0.5, 0.07, 0.99, 0.999, 1)] == [
        50, 7, 99, 100, 100,
    ]  # fmt: skip
    assert nearest_rank([7], 0.5) == 7


def test_latency_counts_from_the_intended_start() -> None:
    script = Script()
    for number in range(1, 11):
        script.write("c1", "k", number * 100, number * 100 + number)
    script.history.operations[0].intended_ns -= 50 * MS
    script.write("c1", "k", 0, 99, phase=WARMUP)
    script.write("c1", "k", 5_000, 5_001, outcome=FAIL, error="Overloaded")
    writes = analyse(script.history).writes
    assert (writes.count, writes.p50_ms, writes.p90_ms) == (10, 6, 10)
    assert (writes.p99_ms, writes.max_ms) == (51, 51)
    assert analyse(script.history).reads.p50_ms is None


@pytest.mark.long
def test_downsampling_keeps_failures_and_the_slowest_operations() -> None:
    script = Script(load_ms=60_000)
    for number in range(9_000):
        slow, failed = number == 4_321, number in (17, 8_000)
        script.write(
            "c1", "k", number, number + (700 if slow else 1), outcome=FAIL if failed else OK
        )
    result = analyse(script.history)
    points = result.latency_points
    assert len(points) == POINTS_MAX
    assert {17, 4_321, 8_000} <= {point.operation for point in points}
    assert [point.at_ns for point in points] == sorted(point.at_ns for point in points)
    fine = [point.operation for point in points if point.operation > 600]
    assert max(b - a for a, b in pairwise(fine)) <= 4
    assert result.thinned is not None
    assert result.thinned.startswith("4,000 of 9,000 requests shown: 2 of 2 not served")
    small = analyse(valid_register(Random(1)))
    assert small.thinned is None


# Staleness.


def test_the_age_of_a_stale_read_counts_from_the_missed_acknowledgement() -> None:
    script = Script(register=False)
    script.write("c1", "k", 0, 10)
    script.write("c2", "k", 20, 30)
    script.write("c2", "k", 40, 50)
    script.read("c3", "k", 30, 31, "c1:1")  # starts at the acknowledgement: not stale
    script.read("c3", "k", 35, 36, "c1:1")  # 5 ms after c2:1 was acknowledged
    script.read("c3", "k", 60, 61, "c1:1")  # 30 ms
    script.read("c3", "k", 60, 61, "c2:1")  # 10 ms behind c2:2
    script.read("c3", "k", 60, 61, "c1:1", "c2:2")  # the newest sibling counts
    script.read("c3", "k", 65, 66)  # nothing, 55 ms after c1:1
    result = analyse(script.history).staleness
    assert (result.judged, result.stale) == (6, 4)
    assert (result.p50_age_ms, result.max_age_ms, result.worst[0].operation) == (10, 55, 8)
    assert result.share == pytest.approx(4 / 6)


def test_an_empty_read_after_a_purged_delete_is_fresh() -> None:
    script = Script(register=False)
    script.write("c1", "k", 0, 10)
    delete = script.write("c2", "k", 20, 30, DELETE, based_on=["c1:1"])
    script.event(45, "n1", "tombstone_purged", key="k", write_ids=[delete])
    script.read("c3", "k", 40, 41)  # not purged yet, so this replica never had the write
    script.read("c3", "k", 50, 51)
    script.read("c3", "k", 52, 53, "c1:1")  # deleted, and back
    script.write("c2", "k", 60, 70)
    script.read("c3", "k", 80, 81)  # nothing, 10 ms after c2:2
    assert [read.invoke_ns for read, _ in stale_reads(View(script.history))] == [
        at(40), at(52), at(80)
    ]  # fmt: skip


@pytest.mark.long
def test_operations_without_a_pause_between_them_are_ordered() -> None:
    script = Script(register=False)
    delete = script.write("c1", "k", 0, 2, kind=OperationKind.DELETE)
    script.write("c1", "k", 2, 4)
    script.read("c1", "k", 4, 6, seen=[SeenVersion(delete, tombstone=True)])
    assert analyse(script.history).staleness.stale == 1


@pytest.mark.long
def test_concurrent_writes_make_no_read_stale() -> None:
    for seed in range(100):
        assert analyse(valid_register(Random(seed))).staleness.stale == 0


# Costs.


def test_the_message_rate_covers_the_time_in_which_messages_were_counted() -> None:
    script = Script(load_ms=1_000, links=LinkTotals(messages=600))  # settles for 2 s
    script.event(-500, "n1", "node_started")
    script.sample(2_500, 1)
    assert analyse(script.history).messages_per_s == 150
    assert analyse(Script().history).messages_per_s is None


def test_totals_are_divided_by_the_operations_sent() -> None:
    script = Script(links=LinkTotals(messages=60, bytes=600), node_cpu_seconds={"n1": 0.5})
    add_steady_writes(script, (0, 100))
    script.history.operations[0].outcome = FAIL
    script.write("c9", "k", 0, 1, outcome=FAIL, attempts=0)
    result = analyse(script.history)
    assert (result.messages_per_operation, result.bytes_per_operation) == (6, 60)
    assert result.cpu_us_per_operation == 50_000
    assert analyse(Script().history).messages_per_operation is None


# Roles.


def role_timeline(found: SideFindings, node: str) -> list[tuple[float, float, str, int]]:
    origin = found.load_start_ns
    return [
        ((period.start_ns - origin) / MS, (period.end_ns - origin) / MS, period.role, period.term)
        for period in found.roles
        if period.node == node
    ]


def test_a_spare_is_down_until_it_starts_and_a_replaced_node_stays_down() -> None:
    script = Script(load_ms=5_000, nodes=["n1", "n2", "n3", "n4"])
    script.role(-500, "n1", "leader", 1, "n1")
    script.role(-490, "n2", "follower", 1, "n1")
    script.fault("replace", ["n2"], 1_000, 1_500, takes_down=True, momentary=True)
    script.role(1_400, "n4", "learner", 1)
    result = analyse(script.history)
    assert role_timeline(result, "n2") == [(0, 1_000, "follower", 1), (1_000, 7_000, "down", 1)]
    assert role_timeline(result, "n3") == [(0, 7_000, "follower", 0)]
    assert role_timeline(result, "n4") == [(0, 1_400, "down", 0), (1_400, 7_000, "follower", 1)]


def test_the_role_timeline_shows_roles_crashes_and_pauses() -> None:
    script = Script(load_ms=5_000)
    script.role(-500, "n1", "leader", 1, "n1")
    script.fault("kill", ["n1"], 1_000, 2_000)
    script.event(2_050, "n1", "node_started")
    script.role(2_100, "n1", "follower", 2, "n3")
    script.role(1_300, "n3", "pre_candidate", 1)
    script.role(1_310, "n3", "candidate", 2)
    script.role(1_320, "n3", "leader", 2, "n3")
    script.fault("pause", ["n3"], 3_000, 3_500)
    result = analyse(script.history)
    assert role_timeline(result, "n1") == [
        (0, 1_000, "leader", 1),
        (1_000, 2_050, "down", 1),
        (2_050, 2_100, "follower", 1),
        (2_100, 7_000, "follower", 2),
    ]
    assert role_timeline(result, "n3") == [
        (0, 1_300, "follower", 0),
        (1_300, 1_310, "candidate", 1),
        (1_310, 1_320, "candidate", 2),
        (1_320, 3_000, "leader", 2),
        (3_000, 3_500, "paused", 2),
        (3_500, 7_000, "leader", 2),
    ]
    assert role_timeline(analyse(Script(register=False).history), "n2") == [
        (0, 12_000, "replica", 0)
    ]


# Failover.


def crash_script() -> Script:
    """The leader n1 is killed at 4 s; n4 leads from 4.5 s; n1 is back at 7 s."""
    script = Script(load_ms=10_000)
    script.role(-500, "n1", "leader", 2, "n1")
    script.fault("kill", ["n1"], 4_000, 7_000)
    script.event(4_400, "n4", "election_started", term=3, pre_vote=True, silence_ns=400 * MS)
    script.event(4_410, "n4", "election_started", term=3, pre_vote=False, silence_ns=410 * MS)
    script.event(4_460, "n2", "election_started", term=3, pre_vote=False, silence_ns=460 * MS)
    script.role(4_500, "n4", "leader", 3, "n4")
    script.event(7_000, "n1", "node_started")
    script.role(7_050, "n1", "follower", 3, "n4")
    script.event(
        7_060, "n1", "log_truncated", from_index=50, entries=3,
        write_ids=["c9:1", "c9:2", "c9:3"],
    )  # fmt: skip
    add_steady_writes(script, (0, 4_000), (5_000, 10_000))
    for operation in script.history.operations:
        operation.term = 2 if operation.invoke_ns < at(4_000) else 3
        operation.node = "n1" if operation.term == 2 else "n4"
    return script


def step_times_ms(failover: Failover) -> dict[str, float | None]:
    return {
        step.name: None if step.after_fault_ns is None else step.after_fault_ns / MS
        for step in failover.steps
    }


def test_the_failover_report_of_a_crash_has_every_step_and_count() -> None:
    script = crash_script()
    script.write("c2", "k", 3_990, 4_700, outcome=UNKNOWN)
    script.write("c3", "k", 4_100, 4_200, outcome=FAIL)
    script.read("c4", "k", 4_300, 5_100, redirects=2)
    script.write("c5", "k", 3_998, 4_003, term=2)  # response in flight at the crash
    (report,) = analyse(script.history).failovers
    assert step_times_ms(report) == {
        "detected": 400,
        "elected": 500,
        "clients redirected": 1_000,
        "first acknowledged write": 1_001,
        "back to 95 %": 1_001,
    }
    assert [step.detail for step in report.steps] == [
        "n4 started an election after 400 ms of silence",
        "n4 in term 3",
        "c1 switched to n4",
        "c1:401 by n4 in term 3",
        "served 50 of 50 operations in the next 0.5 s, "
        "versus 201 of 202 operations before the fault",
    ]
    assert report.write_outage_ns == 998 * MS  # from the response in flight to 5.001 s
    assert (report.failed, report.unknown, report.redirected) == (1, 1, 1)
    assert (report.elections, report.terms) == (2, 1)
    assert report.old_leader_returned_ns == at(7_050)
    assert report.old_leader_returned_after_ns == 3_050 * MS
    assert not report.left_the_leader_alone


def test_truncated_entries_were_acknowledged_only_if_it_is_the_same_entry() -> None:
    script = crash_script()
    sent = (("n1", 50, 1), ("n1", 7, 1), ("n4", 51, 2))  # the last one was sent to n4 again
    for sequence, (node, index, attempts) in enumerate(sent, 1):
        script.write("c9", "k", 3_900, 3_950, node=node, log_index=index, attempts=attempts)
        assert script.history.operations[-1].write_id == f"c9:{sequence}"
    (report,) = analyse(script.history).failovers
    assert (report.truncated_entries, report.truncated_acknowledged) == (3, 1)


def test_recovery_waits_for_the_baseline_throughput() -> None:
    script = crash_script()
    script.history.closed_loop = True
    script.history.operations.clear()
    add_steady_writes(script, (0, 4_000))
    add_steady_writes(script, (5_000, 7_000), every=20)
    add_steady_writes(script, (7_000, 10_000))
    for operation in script.history.operations:
        operation.term = 2 if operation.invoke_ns < at(4_000) else 3
    (report,) = analyse(script.history).failovers
    assert step_times_ms(report)["first acknowledged write"] == 1_001
    assert step_times_ms(report)["back to 95 %"] == pytest.approx(3_000, abs=60)


@pytest.mark.long
def test_recovery_must_be_sustained_and_a_backlog_does_not_count() -> None:
    """n4 serves c1 from 4.5 s on, starting with the backlog; c2 is isolated until 7 s."""
    script = Script(load_ms=10_000)
    script.role(-500, "n1", "leader", 2, "n1")
    script.fault("partition", ["n1"], 4_000, 7_000, sides=[["n1", "c2"], ["n2", "n3", "n4", "n5"]])
    script.role(4_500, "n4", "leader", 3, "n4")
    for due in range(0, 10_000, 10):
        served = max(due, 4_500) if 4_000 <= due < 4_500 else due
        script.write("c1", "k", due, served + 1, term=2 if due < 4_000 else 3)
        outcome = FAIL if 4_000 <= due < 7_000 else OK
        script.write("c2", "k", due, due + 1, outcome=outcome, term=2)
    (report,) = analyse(script.history).failovers
    assert step_times_ms(report)["first acknowledged write"] == 501
    assert step_times_ms(report)["back to 95 %"] == pytest.approx(3_000, abs=60)
    assert report.steps[-1].detail.startswith("not until the partition healed: served 100 of 100")


def test_a_fault_on_a_follower_is_reported_as_not_affecting_the_leader() -> None:
    script = crash_script()
    script.history.faults[0].nodes = ["n5"]
    (report,) = analyse(script.history).failovers
    assert report.left_the_leader_alone
    assert step_times_ms(report)["detected"] is None
    assert step_times_ms(report)["elected"] is None
    assert report.old_leader_returned_ns is None


def test_a_partition_does_not_affect_a_leader_in_the_majority() -> None:
    script = crash_script()
    fault = script.history.faults[0]
    fault.kind, fault.nodes = "partition", []
    fault.sides = [["n2", "n3"], ["n1", "n4", "n5"]]
    assert analyse(script.history).failovers[0].left_the_leader_alone
    fault.sides = [["n1", "n3"], ["n2", "n4", "n5"]]
    (report,) = analyse(script.history).failovers
    assert not report.left_the_leader_alone
    assert step_times_ms(report)["elected"] == 500


def test_each_failover_report_ends_at_the_next_fault_on_a_leader() -> None:
    script = crash_script()
    script.fault("pause", ["n4"], 8_000, 9_000)
    script.event(8_300, "n2", "election_started", term=4, pre_vote=False, silence_ns=300 * MS)
    script.role(8_400, "n2", "leader", 4, "n2")
    script.role(9_010, "n4", "follower", 4, "n2")
    first, second = analyse(script.history).failovers
    assert (first.terms, first.elections, second.terms, second.elections) == (1, 2, 1, 1)
    assert step_times_ms(second)["detected"] == 300
    assert step_times_ms(second)["elected"] == 400
    assert second.old_leader_returned_ns == at(9_010)


@pytest.mark.long
def test_a_leaderless_side_has_no_election_steps() -> None:
    script = Script(register=False, load_ms=10_000)
    script.fault("kill", ["n1"], 4_000, 7_000)
    script.event(4_510, "n3", "peer_suspected", peer="n1", silence_ns=510 * MS)
    script.event(4_200, "n3", "peer_suspected", peer="n2", silence_ns=510 * MS)
    add_steady_writes(script, (0, 10_000), every=50)
    (report,) = analyse(script.history).failovers
    assert step_times_ms(report) == {
        "detected": 510,
        "first acknowledged write": 1,
        "back to 95 %": 0,
    }
    assert report.steps[0].detail == "n3 suspected n1 after 510 ms of silence"
    assert report.write_outage_ns == 0
    assert not report.left_the_leader_alone
    assert report.elections == 0
