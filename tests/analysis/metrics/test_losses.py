"""Every acknowledged write that is gone has exactly one kind of loss."""

from replication.analysis.metrics.losses import classify_losses
from replication.checker.view import View
from replication.history import SeenVersion
from tests.support.histories import LAST_WRITE_WINS, REGISTER, SIBLINGS, SWAP, Script


def losses_by_kind(script: Script) -> dict[str, list[str | None]]:
    losses = classify_losses(View(script.history))
    kinds = {
        "lost_writes": losses.lost,
        "lost_updates": losses.overwritten,
        "lww_discarded": losses.discarded,
    }
    return {kind: [write.write_id for write in writes] for kind, writes in kinds.items() if writes}


def add_overwritten_update(script: Script, *, read_at_ms: float) -> Script:
    """Add two updates of an empty set, of which only the second survives."""
    script.read("c1", "k", 0, 1)
    script.write("c1", "k", 10, 11)
    script.read("c2", "k", read_at_ms, read_at_ms + 1)
    script.final("k", script.write("c2", "k", 30, 31))
    return script


def test_racing_clients_cause_a_lost_update_with_or_without_a_leader() -> None:
    for promises in (REGISTER, LAST_WRITE_WINS):
        script = add_overwritten_update(Script(workload="set", promises=promises), read_at_ms=5)
        assert losses_by_kind(script) == {"lost_updates": ["c1:1"]}


def test_an_update_that_replicas_missed_is_discarded_by_last_write_wins() -> None:
    script = add_overwritten_update(Script(workload="set", promises=LAST_WRITE_WINS), read_at_ms=20)
    assert losses_by_kind(script) == {"lww_discarded": ["c1:1"]}


def test_overlapping_updates_across_a_partition_are_not_a_client_race() -> None:
    script = add_overwritten_update(Script(workload="set", promises=LAST_WRITE_WINS), read_at_ms=5)
    script.fault("partition", ["n1"], 0, 100, sides=[["n1"], ["n2"]])
    for operation in script.history.operations:
        operation.node = script.history.clients.get(operation.client)
    assert losses_by_kind(script) == {"lww_discarded": ["c1:1"]}


def test_a_dropped_sibling_is_a_lost_write() -> None:
    script = add_overwritten_update(Script(workload="set", promises=SIBLINGS), read_at_ms=5)
    assert losses_by_kind(script) == {"lost_writes": ["c1:1"]}


def test_an_overwritten_compare_and_set_is_a_lost_write() -> None:
    script = Script(workload="set")
    script.write("c1", "k", 10, 11, SWAP)
    script.final("k", script.write("c2", "k", 30, 31, SWAP))
    assert losses_by_kind(script) == {"lost_writes": ["c1:1"]}


def test_timestamps_distinguish_clock_skew_from_a_lost_write() -> None:
    for survivor_ns, kind in ((900, "lww_discarded"), (100, "lost_writes")):
        script = Script(promises=LAST_WRITE_WINS)
        survivor = script.write("c1", "k", 0, 1)
        gone = script.write("c2", "k", 10, 11)
        script.read("c3", "k", 12, 13, seen=[SeenVersion(gone, timestamp_ns=500)])
        script.final("k", seen=[SeenVersion(survivor, timestamp_ns=survivor_ns)])
        assert losses_by_kind(script) == {kind: [gone]}


def test_merging_sibling_counters_loses_one_of_two_equal_increments() -> None:
    script = Script(workload="counter", promises=SIBLINGS)
    siblings = [script.write(client, "k", 0, 1, value="1") for client in ("c1", "c2")]
    script.final("k", script.write("c3", "k", 10, 11, value="2", based_on=siblings))
    assert losses_by_kind(script) in ({"lost_updates": [sibling]} for sibling in siblings)
