"""Election counts over the whole workload, and snapshots sent to lagging followers."""

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.records.service import Leadership, Percentiles, SnapshotInstall
from replication.report.sections.detail_tables import recovery_tables
from tests.support.histories import LOAD_START_NS, MS, Script, at


def script_with_leader(**fields: object) -> Script:
    """Return a history in which n1 leads term 3 since before the workload."""
    script = Script(load_ms=5_000, **fields)
    script.role(-500, "n1", "leader", 3, "n1")
    return script


def add_election(
    script: Script, at_ms: int, node: str, term: int, *, pre_vote: bool = False
) -> None:
    script.event(at_ms, node, "election_started", term=term, pre_vote=pre_vote, silence_ns=MS)


def leadership(script: Script) -> Leadership:
    result = analyse(script.history).leadership
    assert result is not None
    return result


def test_an_election_against_a_healthy_leader_is_unnecessary() -> None:
    script = script_with_leader()
    add_election(script, 900, "n2", 4, pre_vote=True)
    add_election(script, 1_000, "n2", 4)
    script.role(1_010, "n1", "follower", 4, "")
    script.role(1_020, "n2", "leader", 4, "n2")
    assert leadership(script) == Leadership(
        elections=1, needless=1, pre_votes=1, split_votes=0, terms=1, changes=1
    )


def test_losing_the_majority_counts_as_a_leader_failure() -> None:
    """Three of five nodes crash in turn; the third crash costs the leader its majority."""
    script = script_with_leader()
    for number, node in enumerate(("n3", "n4", "n5")):
        script.fault("kill", [node], 1_000 + 100 * number, 3_000)
    script.role(1_500, "n1", "follower", 3, "")
    add_election(script, 1_600, "n2", 4, pre_vote=True)
    add_election(script, 3_050, "n1", 4)
    script.role(3_060, "n1", "leader", 4, "n1")
    result = analyse(script.history)
    assert result.leadership is not None
    assert (result.leadership.elections, result.leadership.needless) == (1, 0)
    assert [failover_report.left_the_leader_alone for failover_report in result.failovers] == [
        True,
        True,
        False,
    ]
    third = result.failovers[-1]
    assert third.took_the_majority
    assert {step.name: step.after_fault_ns for step in third.steps if step.after_fault_ns} == {
        "detected": 400 * MS,
        "elected": 1_860 * MS,
    }
    assert third.prediction is None


def test_a_fault_that_leaves_a_majority_does_not_affect_the_leader() -> None:
    script = script_with_leader()
    script.fault("kill", ["n3"], 1_000, 1_500)
    script.fault("kill", ["n4"], 1_100, 3_000)
    script.fault("kill", ["n5"], 1_600, 3_000)  # n3 is back
    add_election(script, 1_700, "n2", 4)
    assert leadership(script).needless == 1
    assert all(
        failover_report.left_the_leader_alone
        for failover_report in analyse(script.history).failovers
    )


def test_terms_without_a_winner_count_as_split_votes() -> None:
    script = script_with_leader()
    for turn in range(3):
        add_election(script, 1_000 + 300 * turn, "n5", 4 + turn)
    script.role(2_000, "n2", "leader", 7, "n2")
    result = leadership(script)
    assert (result.elections, result.split_votes, result.terms, result.changes) == (3, 3, 4, 1)


@pytest.mark.parametrize(
    ("kind", "nodes", "sides", "needless"),
    [
        ("kill", ["n1"], [], 0),
        ("pause", ["n1"], [], 0),
        ("pause", ["n3"], [], 1),
        ("transfer", [], [], 0),
        ("loss", ["n1"], [], 1),
        ("partition", ["n1"], [["n1", "n2"], ["n3", "n4", "n5"]], 0),
        ("partition", ["n5"], [["n1", "n2", "n3", "n4"], ["n5"]], 1),
    ],
)
def test_an_election_is_necessary_if_a_fault_affected_the_leader(
    kind: str, nodes: list[str], sides: list[list[str]], needless: int
) -> None:
    script = script_with_leader()
    script.fault(kind, nodes, 1_000, 3_000, sides=sides)
    add_election(script, 1_500, "n5", 4)
    assert leadership(script).needless == needless


def test_elections_before_the_load_and_after_it_do_not_count() -> None:
    script = script_with_leader()
    add_election(script, -600, "n1", 3)
    add_election(script, 5_100, "n2", 4)
    assert leadership(script) == Leadership()


def test_a_leaderless_side_has_no_election_metrics() -> None:
    side = analyse(Script(register=False).history)
    assert side.leadership is None
    assert metric_value(side, "elections") is None


def script_with_snapshot() -> Script:
    """Before the fault a write takes 4 ms; while n5 gets a snapshot, from 3.0 to 3.5 s, 20 ms."""
    script = script_with_leader()
    for start in range(0, 4_900, 50):
        script.write("c1", "k", start, start + (20 if 2_980 < start < 3_500 else 4), term=3)
    script.fault("kill", ["n5"], 1_000, 2_900)
    timing = {"duration_ns": 500 * MS, "timed_from_request": True}
    script.event(3_500, "n5", "snapshot_installed", sender="n1", index=40, bytes=2**20, **timing)
    script.event(3_400, "n1", "snapshot_sent", to="n5", index=20, bytes=7, duration_ns=MS)
    script.event(3_502, "n1", "snapshot_sent", to="n5", index=40, bytes=2**21, duration_ns=MS)
    return script


def test_a_snapshot_reports_size_duration_and_client_latency() -> None:
    (install,) = analyse(script_with_snapshot().history).snapshots
    assert (install.node, install.sender, install.index) == ("n5", "n1", 40)
    assert (install.start_ns, install.end_ns) == (at(3_000), at(3_500))
    assert (install.bytes, install.bytes_sent) == (2**20, 2**21)
    assert (install.during.count, install.during.p99_ms, install.before.p99_ms) == (10, 20, 4)


def test_the_report_has_a_row_for_a_snapshot() -> None:
    side = analyse(script_with_snapshot().history)
    names = ("snapshots", "snapshot-bytes", "snapshot-time", "snapshot-p99")
    assert [metric_value(side, name) for name in names] == [1, 2**20, 500 * MS, 20.0]
    tables = recovery_tables(side)
    (row,) = next(table.rows for table in tables if "Snapshots" in table.title)
    assert row[:7] == ["n5", "n1", "40", "3.000 s", "500 ms", "1.00 MiB", "2.00 MiB"]
    assert row[-3:] == ["10", "20.0 ms", "4.00 ms"]


def test_snapshots_before_the_workload_are_ignored() -> None:
    script = script_with_leader()
    script.event(-100, "n5", "snapshot_installed", sender="n1", index=9, bytes=1, duration_ns=MS)
    side = analyse(script.history)
    assert side.snapshots == []
    assert metric_value(side, "snapshots") == 0


def test_bytes_sent_are_unknown_if_the_sender_did_not_report_them() -> None:
    script = script_with_leader()
    script.event(100, "n5", "snapshot_installed", sender="n1", index=9, bytes=1, duration_ns=MS)
    empty = Percentiles(timed_out=0)
    assert analyse(script.history).snapshots == [
        SnapshotInstall(at(99), at(100), MS, empty, empty, "n5", "n1", 9, 1, None, ["duration_ns"])
    ]
    assert script.history.load_start_ns == LOAD_START_NS
