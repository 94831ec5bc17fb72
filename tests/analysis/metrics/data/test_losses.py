"""Every acknowledged write that is gone is at most one harm, which a discard may explain."""

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.checks.loss_causes import LossCause
from replication.analysis.metrics.data.discards import discarded_writes
from replication.analysis.metrics.data.losses import classify_losses
from replication.checker.view import View
from replication.history import SeenVersion, VersionGraph
from tests.support.histories import DELETE, LAST_WRITE_WINS, REGISTER, SIBLINGS, SWAP, Script


def losses_by_kind(script: Script) -> dict[str, list[str | None]]:
    losses = classify_losses(View(script.history))
    kinds = {
        "lost_writes": losses.lost,
        "lost_updates": losses.overwritten,
        "lww_discarded": discarded_writes(View(script.history)),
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
    assert losses_by_kind(script) == {"lost_updates": ["c1:1"], "lww_discarded": ["c1:1"]}


def test_overlapping_updates_across_a_partition_are_not_a_client_race() -> None:
    script = add_overwritten_update(Script(workload="set", promises=LAST_WRITE_WINS), read_at_ms=5)
    script.fault("partition", ["n1"], 0, 100, sides=[["n1"], ["n2"]])
    for operation in script.history.operations:
        operation.node = script.history.clients.get(operation.client)
    assert losses_by_kind(script) == {"lost_updates": ["c1:1"], "lww_discarded": ["c1:1"]}


def test_a_dropped_sibling_is_a_lost_write() -> None:
    script = add_overwritten_update(Script(workload="set", promises=SIBLINGS), read_at_ms=5)
    assert losses_by_kind(script) == {"lost_writes": ["c1:1"]}


def test_an_overwritten_compare_and_set_is_a_lost_update() -> None:
    script = Script(workload="set")
    script.write("c1", "k", 10, 11, SWAP)
    script.final("k", script.write("c2", "k", 30, 31, SWAP))
    assert losses_by_kind(script) == {"lost_updates": ["c1:1"]}


def test_timestamps_distinguish_clock_skew_from_a_rollback() -> None:
    for survivor_ns, cause in ((900, LossCause.CLOCK_SKEW), (100, LossCause.ROLLED_BACK)):
        script = Script(promises=LAST_WRITE_WINS)
        survivor = script.write("c1", "k", 0, 1)
        gone = script.write("c2", "k", 10, 11)
        script.read("c3", "k", 12, 13, seen=[SeenVersion(gone, timestamp_ns=500)])
        script.final("k", seen=[SeenVersion(survivor, timestamp_ns=survivor_ns)])
        discarded = {"lww_discarded": [gone]} if cause is LossCause.CLOCK_SKEW else {}
        assert losses_by_kind(script) == {"lost_writes": [gone], **discarded}
        assert causes(script) == [cause]


def test_merging_sibling_counters_loses_one_of_two_equal_increments() -> None:
    script = Script(workload="counter", promises=SIBLINGS)
    siblings = [script.write(client, "k", 0, 1, value="1") for client in ("c1", "c2")]
    script.final("k", script.write("c3", "k", 10, 11, value="2", based_on=siblings))
    assert losses_by_kind(script) in ({"lost_updates": [sibling]} for sibling in siblings)


def causes(script: Script) -> list[str]:
    return [*classify_losses(View(script.history)).causes.values()]


@pytest.mark.parametrize("is_dropped", [False, True])
def test_a_write_on_a_wiped_disk_is_discarded_only_if_a_node_dropped_it(is_dropped) -> None:
    script = Script(register=False, promises=LAST_WRITE_WINS)
    script.fault("partition", ["n1"], 0, 100, sides=[["n1"], ["n2", "n3"]])
    script.fault("wipe", ["n1"], 200, 300)
    loser = script.write("c1", "k", 10, 11, node="n1", replicas=["n1"])
    winner = script.write("c2", "k", 30, 31, node="n2", replicas=["n2"])
    script.final("k", winner)
    script.history.version_graph = VersionGraph([loser, winner], [(0, 1)] * is_dropped, [1], [])
    if is_dropped:
        versions = {"dropped": {"write_id": loser}, "winner": {"write_id": winner}}
        script.event(150, "n1", "version_dropped", key="k", **versions)
    assert losses_by_kind(script) == {"lww_discarded" if is_dropped else "lost_writes": [loser]}
    assert causes(script) == ([] if is_dropped else [LossCause.LOST_DISK])


@pytest.mark.parametrize("is_concurrent", [False, True])
def test_a_write_stays_discarded_if_the_winner_of_its_conflict_is_wiped(is_concurrent) -> None:
    script = Script(register=False, promises=LAST_WRITE_WINS)
    script.fault("wipe", ["n1"], 200, 300)
    script.final("k", script.write("c3", "k", 0, 1, node="n2", replicas=["n2"]))
    loser = script.write("c1", "k", 10, 12, node="n1", replicas=["n1"])
    winner = script.write("c2", "k", 11 if is_concurrent else 13, 15, node="n1", replicas=["n1"])
    versions = {"dropped": {"write_id": loser}, "winner": {"write_id": winner}}
    script.event(14, "n1", "version_dropped", key="k", **versions)
    assert losses_by_kind(script) == (
        {"lww_discarded": [loser], "lost_writes": [loser, winner]}
        if is_concurrent
        else {"lost_writes": [loser, winner]}
    )


def test_a_wiped_write_is_not_blamed_on_clock_skew() -> None:
    script = Script(register=False, promises=LAST_WRITE_WINS)
    script.fault("wipe", ["n1"], 200, 300)
    script.final("k", script.write("c2", "k", 0, 1, node="n2", replicas=["n2"]))
    script.write("c1", "k", 10, 11, node="n1", replicas=["n1"])
    assert causes(script) == [LossCause.LOST_DISK]
    assert analyse(script.history).conflicts.vanished_by_cause == {LossCause.LOST_DISK: 1}


@pytest.mark.parametrize("is_deleted_again", [False, True])
def test_each_resurrection_is_one_lost_write(is_deleted_again) -> None:
    script = Script(register=False, promises=LAST_WRITE_WINS)
    value = script.write("c1", "k", 0, 1)
    deletes = [script.write("c2", "k", at, at + 1, DELETE, based_on=[value]) for at in (10, 20)]
    script.event(100, "n1", "tombstone_purged", key="k", write_ids=deletes)
    script.event(200, "n1", "delete_undone", key="k", version={"write_id": value})
    if is_deleted_again:
        value = script.write("c2", "k", 300, 301, DELETE, based_on=[value])
    script.final("k", seen=[SeenVersion(value, tombstone=is_deleted_again)])
    assert losses_by_kind(script) == {"lost_writes": deletes[-1:]}
    assert causes(script) == [LossCause.RESURRECTED]
