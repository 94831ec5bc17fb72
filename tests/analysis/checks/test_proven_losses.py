"""Lost writes whose key was overwritten later, proven from client operations alone."""

from dataclasses import replace

import pytest

from replication.analysis.checks.lost_writes import lost_writes
from replication.analysis.checks.proven_losses import losses_in_final_state
from replication.checker.view import View
from replication.history import History
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.histories import LAST_WRITE_WINS, NODES, REGISTER, Script


def lost_ids(history: History) -> set[str | None]:
    return {write.write_id for write in lost_writes(View(history))}


def failover_script(*, reader: str = "n2", read_at_ms: float = 40) -> Script:
    """Return a history in which n1 acknowledges c1:2 and c1:3, and n2 later overwrites both."""
    script = Script()
    old = script.write("c1", "a", 0, 1, node="n1")
    script.write("c1", "a", 10, 11, node="n1")
    script.write("c1", "b", 12, 13, node="n1")
    script.final("c", script.write("c2", "c", 30, 31, node="n2"))
    script.read("c3", "a", read_at_ms, read_at_ms + 1, old, node=reader)
    script.final("a", script.write("c2", "a", 50, 51, node="n2"))
    script.final("b", script.write("c2", "b", 60, 61, node="n2"))
    return script


def test_a_write_missed_by_the_new_leader_is_lost() -> None:
    assert lost_ids(failover_script().history) == {"c1:2"}


def test_a_stale_read_at_a_follower_proves_no_loss() -> None:
    assert lost_ids(failover_script(reader="n3").history) == set()
    assert lost_ids(failover_script(read_at_ms=20).history) == set(), "n2 did not lead yet"


def test_a_stale_read_at_a_deposed_leader_proves_no_loss() -> None:
    script = Script()
    old = script.write("c1", "a", 0, 1, node="n1")
    script.write("c2", "a", 10, 11, node="n2")
    script.read("c1", "a", 20, 21, old, node="n1")
    script.write("c1", "b", 30, 31, node="n1")
    script.final("a", script.write("c2", "a", 50, 51, node="n2"))
    script.final("b")
    assert lost_ids(script.history) == {"c1:2"}


def test_a_write_that_the_new_leader_returns_later_is_not_lost() -> None:
    script = failover_script()
    script.read("c3", "a", 45, 46, "c1:2", node="n2")
    assert lost_ids(script.history) == set()


def test_a_restart_or_a_role_change_separates_a_read_from_the_writes_that_survived() -> None:
    restarted, reelected = failover_script(), failover_script()
    restarted.fault("kill", ["n2"], 45, 46)
    reelected.role(45, "n2", "leader", 3)
    assert lost_ids(restarted.history) == lost_ids(reelected.history) == set()


@pytest.mark.parametrize("promises", [replace(REGISTER, fresh=False), LAST_WRITE_WINS])
@pytest.mark.parametrize("readers", [NODES[:-1], NODES])
def test_after_a_wipe_weak_reads_prove_a_loss_only_if_they_cover_every_copy(promises, readers):
    script = Script(promises=promises)
    gone = script.write("c1", "a", 0, 1, node="n1")
    script.fault("wipe", ["n1"], 10, 20)
    for node in readers:
        script.read("c2", "a", 30, 31, node=node)
    script.final("a", script.write("c1", "a", 50, 51, node="n1"))
    assert lost_ids(script.history) == ({gone} if readers == NODES else set())


@pytest.mark.parametrize("is_fallback", [False, True])
def test_a_fallback_node_is_not_one_of_the_copies(is_fallback) -> None:
    script = Script(promises=LAST_WRITE_WINS)
    gone = script.write("c1", "a", 0, 1, node="n1")
    script.fault("wipe", ["n1"], 10, 20)
    script.read("c2", "a", 30, 31, replicas=["n1", "n2", "n4"], fallbacks=["n4"] * is_fallback)
    script.final("a", script.write("c1", "a", 50, 51, node="n1"))
    assert lost_ids(script.history) == (set() if is_fallback else {gone})


@pytest.mark.parametrize(("last_wipe_ms", "is_lost"), [(15, True), (25, False)])
def test_all_earlier_writes_are_lost_if_all_disks_are_empty_at_once(last_wipe_ms, is_lost) -> None:
    script = Script()
    earlier = {script.write("c1", "a", at, at + 1) for at in (0, 5)}
    script.fault("wipe", NODES[:-1], 10, 20)
    script.fault("wipe", NODES[-1:], last_wipe_ms, 30)
    script.final("a", script.write("c1", "a", 50, 51))
    assert lost_ids(script.history) == (earlier if is_lost else set())


def test_a_write_that_is_read_after_all_disks_were_empty_is_not_lost() -> None:
    script = Script()
    in_transit = script.write("c1", "a", 0, 1)
    script.fault("wipe", NODES, 10, 20)
    script.read("c2", "a", 30, 31, in_transit)
    script.final("a", script.write("c1", "a", 50, 51))
    assert lost_ids(script.history) == set()


def test_nothing_is_inferred_where_followers_forward_writes() -> None:
    history = failover_script().history
    history.promises = replace(REGISTER, forwards=True)
    assert lost_ids(history) == set()


@pytest.mark.long
@pytest.mark.parametrize("keys", [30, 300])
def test_client_operations_alone_reveal_more_truncated_writes_than_the_final_reads(
    keys: int,
) -> None:
    """A real database reports neither truncations nor log positions."""
    settings = ["run.duration=6s", "fault[1].at=1s", f"workload.keys.count={keys}", "moment=[]"]
    plan = make_plan(load_scenario("split-brain:fencing-off", settings), 1)
    history = simulate(plan, Family.LEADER).history
    truncations = [event for event in history.events if event.name == "log_truncated"]
    truncated = {write_id for event in truncations for write_id in event.fields["write_ids"]}
    truth = lost_ids(history)
    assert truth <= truncated
    history.version_graph = None
    history.events = [event for event in history.events if event.name == "role_changed"]
    for operation in history.operations:
        operation.term = operation.log_index = None
    inferred = lost_ids(history)
    assert inferred <= truth
    assert len(inferred) > len(losses_in_final_state(View(history)))
