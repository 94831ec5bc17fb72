"""Failover reports: predicted times, split brain, diagrams, standbys and leases."""

from dataclasses import replace
from random import Random

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.availability.failover import (
    mean_silence_before_fault_ns,
    predict_detection_time_ns,
)
from replication.promises import Election
from tests.support.histories import FAIL, MS, REGISTER, UNKNOWN, Script, at

RAFT = Election(heartbeat_ns=50 * MS, timeout_min_ns=300 * MS, timeout_max_ns=600 * MS, rounds=2)


def set_election(script: Script, election: Election | None) -> None:
    script.history.promises = replace(REGISTER, election=election)


def failover_script(**fields: object) -> Script:
    """n1 leads term 1 and crashes at 2 s; n3 wins the pre-vote and the election."""
    script = Script(load_ms=5_000, **fields)
    set_election(script, RAFT)
    script.role(-500, "n1", "leader", 1, "n1")
    for start in range(0, 1_990, 10):
        script.write("c1", "k", start, start + 4, node="n1", term=1)
    script.fault("kill", ["n1"], 2_000, 4_000)
    script.event(2_350, "n3", "election_started", term=2, pre_vote=True, silence_ns=360 * MS)
    script.event(2_352, "n4", "vote_cast", term=2, candidate="n3", granted=True, pre_vote=True)
    script.event(2_355, "n3", "election_started", term=2, pre_vote=False, silence_ns=365 * MS)
    script.event(2_357, "n4", "vote_cast", term=2, candidate="n3", granted=True, pre_vote=False)
    script.event(2_358, "n5", "vote_cast", term=2, candidate="n3", granted=False, pre_vote=False)
    script.role(2_360, "n3", "leader", 2, "n3")
    script.role(2_363, "n4", "follower", 2, "n3")
    return script


@pytest.mark.long
@pytest.mark.parametrize("followers", [1, 2, 4, 8])
def test_predicted_detection_matches_sampled_timeouts(followers: int) -> None:
    mean, low, high = predict_detection_time_ns(300, 600, 50, followers)
    rng = Random(7)
    drawn = sorted(
        min(rng.uniform(300, 600) for _ in range(followers)) - rng.uniform(0, 50)
        for _ in range(20_000)
    )
    assert mean == pytest.approx(sum(drawn) / len(drawn), rel=0.01)
    assert (low, high) == pytest.approx((drawn[1_000], drawn[19_000]), rel=0.02)


def test_with_a_fixed_timeout_only_the_heartbeat_phase_is_random() -> None:
    assert predict_detection_time_ns(300, 300, 50, 4) == pytest.approx((275, 252.5, 297.5), abs=0.1)


def test_a_prediction_reports_its_inputs() -> None:
    (report,) = analyse(failover_script().history).failovers
    expected = report.prediction
    assert expected is not None
    assert expected.write_gap_ns == pytest.approx(10 * MS, rel=0.01)
    assert expected.detected_ns == (300 + 300 / 5) * MS - expected.heard_ns  # the first of four
    assert (expected.followers, expected.rounds, expected.round_ns) == (4, 2, 4 * MS)
    assert expected.elected_ns == expected.detected_ns + 8 * MS
    assert expected.detected_low_ns < expected.detected_ns < expected.detected_high_ns


def test_monitors_with_one_timeout_are_predicted_without_a_vote() -> None:
    script = failover_script()
    set_election(script, replace(RAFT, timeout_min_ns=400 * MS, timeout_max_ns=400 * MS, rounds=0))
    expected = analyse(script.history).failovers[0].prediction
    assert expected is not None
    assert (expected.elected_ns, expected.rounds) == (None, 0)
    assert expected.detected_ns == 400 * MS - expected.heard_ns
    assert expected.detected_low_ns == pytest.approx(400 * MS - 1.9 * expected.heard_ns, abs=10)
    assert expected.detected_high_ns == pytest.approx(400 * MS - 0.1 * expected.heard_ns, abs=10)


@pytest.mark.long
@pytest.mark.parametrize("gap_ns", [1, 10, 50, 400, None])
def test_time_since_the_last_heartbeat_or_write_matches_sampling(gap_ns: int | None) -> None:
    rng = Random(7)
    drawn = [
        min(rng.uniform(0, 50), rng.expovariate(1 / gap_ns) if gap_ns else 50)
        for _ in range(50_000)
    ]
    assert mean_silence_before_fault_ns(50, gap_ns) == pytest.approx(
        sum(drawn) / len(drawn), rel=0.02
    )


def test_only_the_highest_priority_followers_compete() -> None:
    script = failover_script()
    set_election(script, replace(RAFT, priority=("n1", "n4")))
    expected = analyse(script.history).failovers[0].prediction
    assert expected is not None
    assert (expected.followers, expected.timeout_min_ns, expected.timeout_max_ns) == (
        1,
        600 * MS,
        900 * MS,
    )
    set_election(script, replace(RAFT, priority=("n1",)))
    expected = analyse(script.history).failovers[0].prediction
    assert expected is not None
    assert (expected.followers, expected.timeout_min_ns) == (4, 600 * MS)


def test_the_first_leader_competes_with_its_first_successor() -> None:
    script = failover_script()
    set_election(script, replace(RAFT, first_leader="n3", priority=("n4", "n5")))
    expected = analyse(script.history).failovers[0].prediction
    assert expected is not None
    assert (expected.followers, expected.timeout_min_ns) == (2, 300 * MS)


def test_a_leadership_transfer_gets_no_prediction() -> None:
    script = failover_script()
    script.history.faults[0].kind, script.history.faults[0].takes_down = "restart", False
    started = [event for event in script.history.events if event.name == "election_started"]
    for event in started:
        event.fields["silence_ns"] = 2 * MS
    script.event(2_001, "n1", "leadership_transfer", to="n3", term=1, given_up=False)
    script.role(2_010, "n1", "follower", 2, "n3")  # while shutting down
    script.event(2_700, "n1", "node_started")
    script.role(2_750, "n1", "follower", 2, "n3")
    (report,) = analyse(script.history).failovers
    assert report.handed_over
    assert report.prediction is None
    assert report.old_leader_returned_after_ns == 750 * MS


def test_a_leader_that_cannot_receive_must_step_down_before_detection() -> None:
    script = failover_script()
    script.history.faults.clear()
    script.fault(
        "partition",
        ["n1"],
        2_000,
        4_000,
        deafens=True,
        sides=[["n1"], ["n2", "n3", "n4", "n5"]],
    )
    set_election(script, replace(RAFT, resigns_after_ns=300 * MS))
    expected = analyse(script.history).failovers[0].prediction
    assert expected is not None
    assert expected.detected_ns == (300 + 300 + 300 / 5 - 25) * MS
    assert expected.detected_low_ns > 560 * MS
    set_election(script, RAFT)
    assert analyse(script.history).failovers[0].prediction is None


def test_no_prediction_if_an_earlier_fault_affected_the_leader() -> None:
    script = failover_script()
    script.fault("loss", ["n1"], 1_800, 2_800)
    (report,) = analyse(script.history).failovers
    assert report.words.startswith("kill")
    assert report.prediction is None


def test_no_prediction_if_the_leader_stays_reachable() -> None:
    script = failover_script()
    script.history.faults.clear()
    script.fault("delay", ["n1"], 2_000, 4_000)
    (report,) = analyse(script.history).failovers
    assert report.steps[1].detail.startswith("n3")
    assert report.prediction is None


def test_no_prediction_without_timeouts_or_an_affected_leader() -> None:
    script = failover_script()
    set_election(script, None)
    assert analyse(script.history).failovers[0].prediction is None
    script = failover_script()
    script.history.faults[0].nodes = ["n2"]
    assert analyse(script.history).failovers[0].prediction is None


def test_a_term_without_a_winner_is_a_split_vote() -> None:
    script = failover_script()
    for node in ("n2", "n4"):
        script.event(2_100, node, "election_started", term=2, pre_vote=False, silence_ns=1)
    script.history.events = [
        event for event in script.history.events if event.fields.get("role") != "leader"
    ]
    script.role(-500, "n1", "leader", 1, "n1")
    script.event(2_500, "n5", "election_started", term=3, pre_vote=False, silence_ns=1)
    script.role(2_510, "n5", "leader", 3, "n5")
    (report,) = analyse(script.history).failovers
    assert (report.elections, report.terms, report.split_votes, report.pre_votes) == (4, 2, 1, 1)


def test_outcomes_are_counted_per_partition_side() -> None:
    script = failover_script()
    fault = script.history.faults[0]
    fault.kind, fault.nodes = "partition", []
    fault.sides = [["n1", "n2", "c1"], ["n3", "n4", "n5", "c2"]]
    script.write("c1", "k", 2_500, 2_900, outcome=UNKNOWN, redirects=1)
    script.read("c1", "k", 3_000, 3_100, outcome=FAIL)
    script.write("c2", "k", 2_500, 2_510, node="n3", term=2)
    (report,) = analyse(script.history).failovers
    assert [(side.name, side.ok, side.failed, side.unknown, side.redirected)
            for side in report.by_side] == [
        ("n1, n2 and c1", 0, 1, 1, 1),
        ("n3, n4, n5 and c2", 1, 0, 0, 0),
    ]  # fmt: skip


def test_two_acknowledging_leaders_are_a_split_brain_with_its_lost_writes() -> None:
    script = failover_script()
    late = script.write("c1", "k", 2_370, 2_395, node="n1", term=1)  # begun before n3 acknowledged
    script.write("c2", "other", 2_380, 2_390, node="n3", term=2)
    gone = [script.write("c1", "k", 2_400 + index, 2_405 + index, node="n1", term=1)
            for index in range(3)]  # fmt: skip
    kept = script.write("c2", "k", 2_401, 2_404, node="n3", term=2)
    script.event(4_100, "n1", "log_truncated", from_index=9, entries=3, write_ids=gone[:2])
    script.final("k", kept)
    (result,) = analyse(script.history).split_brains
    assert (result.old, result.old_term, result.new, result.new_term) == ("n1", 1, "n3", 2)
    assert (result.start_ns, result.end_ns) == (at(2_390), at(2_407))
    assert (result.old_writes, result.new_writes) == (3, 2)
    assert (result.lost, result.lost_count) == (gone[:2], 2)
    assert late not in result.lost
    assert result.lower_bounds == ["lost_count"], "c2's overlapping write may hide the third"


def test_a_delayed_response_is_not_a_split_brain() -> None:
    script = failover_script()
    script.write("c1", "k", 2_300, 2_395, node="n1", term=1)
    script.write("c2", "k", 2_365, 2_370, node="n3", term=2)
    assert analyse(script.history).split_brains == []
    leaderless = Script(register=False)
    leaderless.write("c1", "k", 0, 1, node="n1")
    leaderless.write("c2", "k", 2, 3, node="n2")
    leaderless.write("c1", "k", 4, 5, node="n1")
    assert analyse(leaderless.history).split_brains == []


def test_two_leaders_of_one_term_are_a_split_brain_too() -> None:
    script = Script(load_ms=5_000)
    for start, node in ((0, "n1"), (10, "n2"), (20, "n1"), (30, "n2")):
        script.write("c1", "k", start, start + 5, node=node, term=4)
    (result,) = analyse(script.history).split_brains
    assert (result.old, result.new, result.old_term, result.new_term) == ("n1", "n2", 4, 4)
    assert (result.old_writes, result.new_writes) == (1, 1)


def test_clients_are_redirected_when_they_retry_at_the_new_leader() -> None:
    script = failover_script()
    script.write("c2", "k", 2_100, 2_380, node="n3", term=2, attempts=3, redirects=1,
                 turned_ns=at(2_370))  # fmt: skip
    (report,) = analyse(script.history).failovers
    assert {step.name: step.at_ns for step in report.steps}["clients redirected"] == at(2_370)


def test_standby_events_of_the_primary_are_reported() -> None:
    script = failover_script()
    script.event(2_100, "n3", "acknowledgement_changed", standbys=0, reason="n2 was silent")
    lag = {"state": "lagging", "lag_entries": 1, "lag_ns": 400 * MS}
    script.event(2_050, "n3", "replication_changed", standby="n2", **lag)
    assert [(note.node, note.at_ns, note.words) for note in analyse(script.history).standbys] == [
        ("n3", at(2_050), "finds n2 lagging, 1 record and 400 ms behind"),
        ("n3", at(2_100), "waits for no standby from now on: n2 was silent"),
    ]


def test_a_lease_ends_when_its_node_reports_it_or_crashes() -> None:
    script = failover_script()
    script.event(100, "n1", "lease_changed", held=True, term=1, until_ns=9)
    script.event(900, "n1", "lease_changed", held=False, term=1, until_ns=9, reason="no majority")
    script.event(950, "n1", "lease_changed", held=True, term=1, until_ns=19)  # held at the crash
    script.event(2_400, "n3", "lease_changed", held=True, term=2, until_ns=29)
    script.history.settle_end_ns = at(9_000)
    stopped = {
        "held": False,
        "term": 2,
        "until_ns": 99,
        "reason": "leadership is being handed over",
    }
    script.event(9_100, "n3", "lease_changed", **stopped)
    script.event(9_150, "n3", "node_stopping")
    result = analyse(script.history)
    assert [(lease.node, lease.start_ns, lease.end_ns, lease.why) for lease in result.leases] == [
        ("n1", at(100), at(900), "no majority"),
        ("n1", at(950), at(2_000), "the node stopped"),
        ("n3", at(2_400), None, ""),
    ]
