"""Without the nodes' reports, the history decides whether a client overwrote a missing update."""

from dataclasses import replace

import pytest

from replication.analysis.checks import durability
from replication.analysis.checks.lost_updates import find_lost_updates
from replication.checker.view import View
from tests.support.histories import DELETE, FAIL, LAST_WRITE_WINS, REGISTER, Script, seen

ASYNCHRONOUS = replace(REGISTER, durable=False)
LOCAL_WRITES = replace(LAST_WRITE_WINS, n=0, r=0, w=0)
OVERWRITTEN, UNEXPLAINED = (["c1:1"], [], "valid"), ([], ["c1:1"], "unknown")


def classify(script):
    """Return the lost updates, the unexplained ones, and the verdict on durability."""
    view = View(script.history)
    found = find_lost_updates(view)
    assert found.is_complete == (not found.unexplained)
    lost, unexplained = ([op.write_id for op in ops] for ops in (found.writes, found.unexplained))
    return lost, unexplained, durability.check_durability(view).verdict


def missing_update(promises, *, read_at_ms, node="n1"):
    """n1 acknowledges c1:1 at 11 ms. At 100 ms, c2 writes an update that lacks it at ``node``."""
    script = Script(promises=promises, read_modify_write=True)
    script.read("c1", "k", 0, 1, node="n1")
    script.write("c1", "k", 10, 11, node="n1")
    script.read("c2", "k", read_at_ms, read_at_ms + 1, node=node)
    script.final("k", script.write("c2", "k", 100, 101, node=node), node=node)
    return script


@pytest.mark.parametrize("promises", [REGISTER, ASYNCHRONOUS, LOCAL_WRITES])
@pytest.mark.parametrize(
    ("kind", "node", "at_ms"),
    [("pause", "n2", 50), ("kill", "n2", 50), ("kill", "n1", 200), ("wipe", "n1", 200)],
)
def test_a_race_is_a_lost_update_despite_faults_elsewhere_or_later(promises, kind, node, at_ms):
    script = missing_update(promises, read_at_ms=5)
    script.fault(kind, [node], at_ms, at_ms + 10)
    assert classify(script) == OVERWRITTEN


@pytest.mark.parametrize("promises", [REGISTER, ASYNCHRONOUS, LOCAL_WRITES])
@pytest.mark.parametrize("kind", ["kill", "restart"])
def test_an_update_that_is_gone_after_a_restart_is_not_blamed_on_clients(promises, kind):
    script = missing_update(promises, read_at_ms=80)
    script.fault(kind, ["n1"], 50, 60)
    assert classify(script) == UNEXPLAINED


@pytest.mark.parametrize("reports_roles", [False, True])
@pytest.mark.parametrize("read_at_ms", [5, 80])
def test_an_update_of_a_deposed_leader_may_have_been_rolled_back(read_at_ms, reports_roles):
    promises = replace(ASYNCHRONOUS, forwards=reports_roles)
    script = missing_update(promises, read_at_ms=read_at_ms, node="n2")
    if reports_roles:
        script.role(-10, "n1", "leader", 1)
        script.role(50, "n2", "leader", 2)
    assert classify(script) == UNEXPLAINED


@pytest.mark.parametrize(("steps_down_ms", "expected"), [(3, OVERWRITTEN), (500, UNEXPLAINED)])
def test_a_leader_change_lasts_until_the_old_leader_steps_down(steps_down_ms, expected):
    script = missing_update(replace(ASYNCHRONOUS, forwards=True), read_at_ms=5)
    script.role(-10, "n3", "leader", 1)
    script.role(2, "n2", "leader", 2)
    script.role(steps_down_ms, "n3", "follower", 2)
    assert classify(script) == expected


@pytest.mark.parametrize(("kind", "expected"), [("kill", OVERWRITTEN), ("wipe", UNEXPLAINED)])
def test_a_race_across_the_failover_of_a_durable_store_is_a_lost_update(kind, expected):
    script = missing_update(REGISTER, read_at_ms=5, node="n2")
    script.fault(kind, ["n1"], 50, 60)
    assert classify(script) == expected


@pytest.mark.parametrize(("node", "expected"), [("n2", OVERWRITTEN), ("n1", UNEXPLAINED)])
def test_only_another_replica_can_miss_an_update_without_having_lost_it(node, expected):
    assert classify(missing_update(LOCAL_WRITES, read_at_ms=80, node=node)) == expected


def test_a_read_that_must_be_fresh_does_not_explain_a_missing_update():
    script = missing_update(replace(REGISTER, forwards=True), read_at_ms=80, node="n2")
    assert classify(script) == UNEXPLAINED


@pytest.mark.parametrize(("read_at_ms", "expected"), [(150, OVERWRITTEN), (300, UNEXPLAINED)])
def test_a_replica_must_get_the_successor_before_it_restarts(read_at_ms, expected):
    script = missing_update(LOCAL_WRITES, read_at_ms=5, node="n2")
    script.fault("kill", ["n1"], 200, 210)
    script.read("c3", "k", read_at_ms, read_at_ms + 1, "c2:1", node="n1")
    assert classify(script) == expected


def test_a_skewed_clock_may_have_discarded_an_update():
    script = missing_update(LOCAL_WRITES, read_at_ms=5)
    script.fault("clock", ["n1"], 2, 500)
    assert classify(script) == UNEXPLAINED


def test_a_race_does_not_count_if_a_client_carried_its_winner_past_a_restart():
    script = missing_update(ASYNCHRONOUS, read_at_ms=5)
    script.history.operations.pop()
    script.read("c3", "k", 110, 111, "c2:1", node="n1")
    script.fault("kill", ["n1"], 120, 130)
    script.final("k", script.write("c3", "k", 140, 141, node="n1"), node="n1")
    assert classify(script) == UNEXPLAINED


@pytest.mark.parametrize(("shows_tombstone", "verdict"), [(False, "valid"), (True, "unknown")])
def test_a_tombstone_that_is_gone_after_a_restart_is_missing(shows_tombstone, verdict):
    script = Script(read_modify_write=True)
    script.read("c1", "k", 0, 1, node="n1")
    deleted = script.write("c1", "k", 2, 3, DELETE, node="n1")
    script.read("c2", "k", 4, 5, seen=seen(deleted, tombstone=True) * shows_tombstone, node="n1")
    script.fault("kill", ["n1"], 10, 20)
    script.read("c1", "k", 30, 31, node="n1")
    script.final("k", script.write("c1", "k", 32, 33, node="n1"))
    assert durability.check_durability(View(script.history)).verdict == verdict


@pytest.mark.parametrize("is_blind", [False, True])
def test_a_delete_that_may_hide_a_lost_update_makes_the_count_a_lower_bound(is_blind):
    script = Script(read_modify_write=True)
    script.read("c1", "k", 0, 1)
    written = script.write("c1", "k", 2, 3)
    if is_blind:
        script.read("c2", "k", 4, 5, outcome=FAIL)
    else:
        script.read("c2", "k", 4, 5, written)
    deleted = script.write("c2", "k", 6, 7, DELETE)
    script.final("k", *[deleted] * is_blind)
    found = find_lost_updates(View(script.history))
    assert (found.writes, found.unexplained, found.is_complete) == ([], [], False)
