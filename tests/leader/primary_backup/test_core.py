"""Primary-backup acknowledgement, reads and failover, as in PostgreSQL, MySQL and Redis."""

import pytest

from leader.primary_backup.settings import DefaultRead, FailoverMode, Mode
from replication.errors import (
    Conflict,
    InvalidRequest,
    LeadershipLost,
    NotLeader,
    Overloaded,
    QuorumTimeout,
)
from replication.protocol import Reply, Request
from replication.v1 import control_pb2, storage_pb2
from tests.support.harness.primary_backup_cluster import Cluster
from tests.support.harness.raft_cluster import MS, SECOND, compare_and_set, delete, get, put

PUT = storage_pb2.PutResponse


def read(cluster: Cluster, node: str, key: str) -> bytes | None:
    answer = cluster.result(node, storage_pb2.GetRequest(key=key))
    assert isinstance(answer, storage_pb2.GetResponse), answer
    return answer.versions[0].value if answer.versions else None


# When a write is acknowledged.


def test_async_acknowledges_what_no_standby_has() -> None:
    cluster = Cluster(mode=Mode.ASYNC)
    primary = cluster.primary()
    cluster.isolate(primary)
    assert isinstance(cluster.result(primary, put("k", b"v")), PUT)
    assert [cluster.value(other, "k") for other in cluster.others(primary)] == [None, None]


def test_semi_sync_waits_for_the_configured_number_of_standbys() -> None:
    cluster = Cluster(5, semi_sync_standbys=3)
    primary = cluster.primary()
    first, second, *_ = cluster.others(primary)
    cluster.isolate(first)
    assert isinstance(cluster.result(primary, put("k", b"1", sequence=1)), PUT)
    cluster.isolate(first, second)
    number = cluster.submit(primary, put("k", b"2", sequence=2), timeout_ns=100 * MS)
    assert number not in cluster.results
    cluster.run(101)
    # Two standbys hold it, which is enough for every majority: it is not lost, only unacknowledged.
    assert cluster.results[number] == QuorumTimeout(3, 4)


def test_sync_writes_block_while_a_standby_is_down_and_resume_when_it_returns() -> None:
    cluster = Cluster(mode=Mode.SYNC)
    primary = cluster.primary()
    failed = cluster.others(primary)[0]
    cluster.kill(failed)
    number = cluster.submit(primary, put("k", b"v"), timeout_ns=10 * SECOND)
    cluster.run(1000)
    assert number not in cluster.results
    assert read(cluster, primary, "k") == b"v", "a majority has it, so readers may"
    cluster.start(failed)
    cluster.run(200)
    assert isinstance(cluster.results[number], PUT)


def test_sync_continues_without_a_removed_standby_and_waits_for_it_once_it_returns() -> None:
    cluster = Cluster(mode=Mode.SYNC, remove_standby_after_ns=200 * MS)
    primary = cluster.primary()
    failed, other = cluster.others(primary)
    cluster.kill(failed)
    number = cluster.submit(primary, put("k", b"v"), timeout_ns=10 * SECOND)
    cluster.run(300)
    assert isinstance(cluster.results[number], PUT)
    cluster.start(failed)
    cluster.run(300)
    changes = [
        event.acknowledgement_changed for event in cluster.events_of("acknowledgement_changed")
    ]
    assert [change.standbys for change in changes] == [1, 2]
    assert failed in changes[0].reason
    # Never fewer than any majority needs: without both nothing is acknowledged.
    cluster.isolate(primary, failed)
    cluster.kill(failed)
    number = cluster.submit(primary, put("k", b"w", sequence=2), timeout_ns=10 * SECOND)
    cluster.run(290)
    assert number not in cluster.results
    assert cluster.value(other, "k") == b"v"


def removed_standbys(cluster: Cluster, primary: str) -> set[str]:
    standbys = cluster.cores[primary].primary.standbys
    return {node for node, standby in standbys.items() if not standby.required}


@pytest.mark.parametrize("lead_ms", [350, 1000])
def test_a_new_primary_continues_to_count_the_silence_of_dead_nodes(lead_ms: int) -> None:
    cluster = Cluster(5, mode=Mode.SYNC, remove_standby_after_ns=700 * MS)
    old = cluster.primary()
    standby = cluster.others(old)[0]
    cluster.kill(standby)
    cluster.run(lead_ms)
    cluster.kill(old)
    killed_ns = cluster.now_ns
    new = cluster.successor(old)
    assert removed_standbys(cluster, new) == {standby}
    cluster.run(700 + 50 - (cluster.now_ns - killed_ns) // MS)
    assert removed_standbys(cluster, new) == {standby, old}
    assert isinstance(cluster.result(new, put("k", b"v")), PUT)


def test_a_new_primary_keeps_a_standby_to_which_no_message_has_long_been_sent() -> None:
    """The standby has been up until now, although the other standbys have not heard from it."""
    cluster = Cluster(5, mode=Mode.SYNC, remove_standby_after_ns=300 * MS)
    old = cluster.primary()
    cluster.run(1000)
    standby = cluster.others(old)[0]
    cluster.kill(old)
    cluster.run(300)
    cluster.kill(standby)
    new = cluster.successor(old)
    assert removed_standbys(cluster, new) == {old}
    cluster.run(300 + 50)
    assert removed_standbys(cluster, new) == {standby, old}


def test_semi_sync_falls_back_to_async_and_returns_when_standbys_have_caught_up() -> None:
    """MySQL's default: after the timeout a commit waits for no standby."""
    cluster = Cluster(async_after_ns=200 * MS, fencing=False)
    primary = cluster.primary()
    cluster.isolate(primary)
    number = cluster.submit(primary, put("k", b"1", sequence=1), timeout_ns=10 * SECOND)
    assert number not in cluster.results
    cluster.run(201)
    assert isinstance(cluster.results[number], PUT)
    assert isinstance(cluster.result(primary, put("k", b"2", sequence=2)), PUT)
    cluster.heal()
    cluster.run(100)
    changes = [
        event.acknowledgement_changed.standbys
        for event in cluster.events_of("acknowledgement_changed")
    ]
    assert changes == [0, 1]


def test_a_compare_and_set_sees_unacknowledged_writes() -> None:
    cluster = Cluster()
    primary = cluster.primary()
    cluster.isolate(primary)
    waiting = cluster.submit(primary, put("k", b"1", "a"))
    lost = cluster.submit(primary, compare_and_set("k", None, b"2", "b"))
    won = cluster.submit(primary, compare_and_set("k", b"1", b"3", "c"))
    removed = cluster.submit(primary, delete("k", "d"))
    recreated = cluster.submit(primary, compare_and_set("k", None, b"4", "e"))
    cluster.heal()
    cluster.run(60)
    assert all(number in cluster.results for number in (waiting, won, removed, recreated))
    assert isinstance(cluster.results[lost], Conflict)
    assert isinstance(cluster.results[won], storage_pb2.CompareAndSetResponse)
    assert read(cluster, primary, "k") == b"4"


def test_an_uncommitted_write_causes_no_conflict_response() -> None:
    """Readers do not see it either: first the key would exist, and then it would not."""
    cluster = Cluster()
    old = cluster.primary()
    cluster.isolate(old)
    cluster.submit(old, put("k", b"1", "a"))
    early = cluster.submit(old, compare_and_set("k", None, b"2", "b"), timeout_ns=100 * MS)
    late = cluster.submit(old, compare_and_set("k", None, b"3", "c"))
    assert read(cluster, old, "k") is None
    assert not {early, late} & cluster.results.keys()
    cluster.run(101)
    assert isinstance(cluster.results[early], Overloaded)
    cluster.run(300)
    assert isinstance(cluster.results[late], NotLeader)
    assert read(cluster, cluster.successor(old), "k") is None


@pytest.mark.parametrize("mode", [Mode.ASYNC, Mode.SEMI_SYNC])
def test_a_conflict_is_returned_only_after_the_conflicting_write_is_persisted(mode: Mode) -> None:
    cluster = Cluster(mode=mode)
    core = cluster.cores[cluster.primary()]
    for number, body in enumerate((put("k", b"1", "a"), compare_and_set("k", None, b"2", "b"))):
        effects = core.submit(cluster.now, number, Request(body, cluster.now_ns + SECOND))
        assert not any(isinstance(effect, Reply) for effect in effects)


def test_a_new_primary_compares_with_what_its_predecessor_had_acknowledged() -> None:
    """It serves as soon as a majority has answered, before it knows what was committed."""
    cluster = Cluster()
    old = cluster.primary()
    successor, behind = cluster.others(old)
    cluster.broken_links = {frozenset((old, behind))}
    assert isinstance(cluster.result(old, put("k", b"1", "a")), PUT)
    cluster.kill(old)
    cluster.should_drop = lambda message: bool(message.replicate.records)
    assert cluster.successor(old) == successor
    second = cluster.submit(
        successor, compare_and_set("k", None, b"2", "b"), timeout_ns=10 * SECOND
    )
    third = cluster.submit(successor, compare_and_set("k", b"1", b"3", "c"), timeout_ns=10 * SECOND)
    cluster.should_drop = lambda _: False
    cluster.run(60)
    assert isinstance(cluster.results[second], Conflict)
    assert isinstance(cluster.results[third], storage_pb2.CompareAndSetResponse)
    assert read(cluster, successor, "k") == b"3"


# Reads and redirection.


def test_a_standby_redirects_and_serves_local_reads() -> None:
    cluster = Cluster()
    primary = cluster.primary()
    standby = cluster.others(primary)[0]
    cluster.result(primary, put("k", b"v"))
    refused = cluster.result(standby, put("k", b"w", sequence=2))
    assert isinstance(refused, NotLeader)
    assert (refused.leader, refused.term) == (primary, 1)
    assert isinstance(cluster.result(standby, storage_pb2.GetRequest(key="k")), NotLeader)
    cluster.run(60)
    local = cluster.result(standby, get("k", local=True))
    assert isinstance(local, storage_pb2.GetResponse)
    assert local.versions[0].value == b"v"
    assert local.served.node == standby


def test_reads_are_local_by_default_if_that_was_chosen() -> None:
    cluster = Cluster(default_read=DefaultRead.LOCAL)
    standby = cluster.others(cluster.primary())[0]
    assert read(cluster, standby, "k") is None


def test_there_is_no_lease_without_fencing_and_no_command() -> None:
    cluster = Cluster(fencing=False)
    primary = cluster.primary()
    lease = storage_pb2.GetRequest(key="k", consistency=storage_pb2.CONSISTENCY_LEASE)
    assert isinstance(cluster.result(primary, lease), InvalidRequest)
    weak = put("k", b"v")
    weak.consistency = storage_pb2.CONSISTENCY_LOCAL
    assert isinstance(cluster.result(primary, weak), InvalidRequest)
    command = control_pb2.CommandRequest()
    assert isinstance(cluster.result(primary, command), InvalidRequest)  # type: ignore[arg-type]


def test_a_new_primary_reads_only_when_it_knows_what_was_committed() -> None:
    cluster = Cluster()
    old = cluster.primary()
    cluster.result(old, put("k", b"v"))
    cluster.kill(old)
    new = cluster.successor(old)
    assert read(cluster, new, "k") == b"v"


def test_a_primary_rejects_writes_beyond_its_unacknowledged_limit() -> None:
    cluster = Cluster(unacknowledged_records_max=2)
    primary = cluster.primary()
    cluster.isolate(primary)
    cluster.submit(primary, put("a", b"v", "a"))
    cluster.submit(primary, put("b", b"v", "b"))
    assert isinstance(cluster.result(primary, put("c", b"v", "c")), Overloaded)


# Failover.


def test_a_minority_that_suspects_the_primary_causes_no_failover() -> None:
    cluster = Cluster(5)
    primary = cluster.primary()
    isolated = cluster.others(primary)[0]
    cluster.isolate(isolated)
    cluster.run(2000)
    assert cluster.primaries() == [primary]
    assert [
        event.peer_suspected.peer for event in cluster.events_of("peer_suspected", isolated)
    ] == [primary]
    cluster.heal()
    cluster.run(100)
    assert [event.peer_trusted.peer for event in cluster.events_of("peer_trusted", isolated)] == [
        primary
    ]
    assert cluster.cores[primary].replica.state.epoch == 1


@pytest.mark.parametrize("fencing", [True, False])
def test_the_most_advanced_standby_is_promoted_in_a_new_epoch(fencing: bool) -> None:
    cluster = Cluster(5, mode=Mode.ASYNC, fencing=fencing)
    old = cluster.primary()
    advanced, *behind = cluster.others(old)
    cluster.broken_links = {frozenset((old, name)) for name in behind}
    cluster.result(old, put("k", b"v"))
    cluster.kill(old)
    cluster.heal()
    new = cluster.successor(old)
    assert new == advanced
    assert cluster.cores[new].replica.state.config_epoch == 2
    cluster.run(60)
    assert [cluster.value(name, "k") for name in cluster.others(old)] == [b"v"] * 4


def test_a_paused_clock_of_a_primary_ends_its_lease_before_it_answers() -> None:
    cluster = Cluster(mode=Mode.ASYNC)
    primary = cluster.primary()
    core = cluster.cores.pop(primary)
    cluster.run(1000)
    cluster.cores[primary] = core
    answer = cluster.result(primary, storage_pb2.GetRequest(key="k"))
    assert isinstance(answer, NotLeader)
    assert primary not in cluster.primaries()


def test_with_fencing_an_isolated_primary_stops_within_its_lease() -> None:
    cluster = Cluster(mode=Mode.ASYNC)
    old = cluster.primary()
    cluster.isolate(old)
    assert isinstance(cluster.result(old, put("k", b"1", sequence=1)), PUT)
    cluster.run(301)
    assert old not in cluster.primaries()
    assert isinstance(cluster.result(old, put("k", b"2", sequence=2)), NotLeader)
    assert cluster.successor(old) != old


def test_without_fencing_two_primaries_acknowledge_at_once() -> None:
    cluster = Cluster(5, mode=Mode.ASYNC, fencing=False)
    old = cluster.primary()
    cluster.isolate(old, cluster.others(old)[0])
    new = cluster.successor(old)
    assert isinstance(cluster.result(new, put("k", b"new", "a")), PUT)
    assert isinstance(cluster.result(old, put("k", b"old", "b")), PUT)
    assert isinstance(cluster.result(new, put("k", b"newer", "c")), PUT)
    assert set(cluster.primaries()) == {old, new}


def test_a_voter_refuses_the_old_primary_before_it_knows_the_new_one() -> None:
    """A voter acknowledges nothing from the old epoch, which makes counting copies safe."""
    cluster = Cluster(3)
    old = cluster.primary()
    voter, other = cluster.others(old)
    cluster.broken_links = {
        frozenset((old, voter)),
        frozenset((old, other)),
        frozenset((voter, other)),
    }
    cluster.run(500)
    monitor = cluster.cores[voter].monitor
    assert monitor.is_primary_down(cluster.now_ns)
    monitor.on_vote_request(cluster.now_ns, other, 2, is_primary=False)
    cluster.broken_links = {frozenset((old, other)), frozenset((voter, other))}
    # As if the old primary had been asleep: its lease has run out meanwhile, its records come late.
    replica = cluster.cores[voter].replica
    message = cluster.cores[old].replica.new_message()
    message.replicate.prev_index = replica.log.last_index
    message.replicate.prev_epoch = replica.log.last_term
    message.replicate.records.append(b"")
    message.epoch, message.primary = 1, old
    before = replica.log.last_index
    effects = cluster.cores[voter].receive(cluster.now, old, message)
    assert replica.log.last_index == before
    assert replica.counters.fenced == 1
    assert any("superseded" in str(effect) for effect in effects)


def test_a_write_pending_during_a_failover_has_an_indefinite_result() -> None:
    cluster = Cluster()
    old = cluster.primary()
    cluster.isolate(old)
    number = cluster.submit(old, put("k", b"v"), timeout_ns=10 * SECOND)
    cluster.run(400)
    assert cluster.results[number] == LeadershipLost(1)


# Manual failover and promotion delay.


def command(to: str) -> control_pb2.CommandRequest:
    transfer = control_pb2.TransferLeadership(to=to)
    return control_pb2.CommandRequest(transfer_leadership=transfer)


@pytest.mark.long
def test_with_manual_failover_there_is_no_primary_until_the_old_one_returns() -> None:
    cluster = Cluster(failover=FailoverMode.MANUAL, mode=Mode.ASYNC)
    primary = cluster.primary()
    cluster.result(primary, put("k", b"v"))
    cluster.kill(primary)
    cluster.run(60_000)
    assert cluster.primaries() == []
    cluster.start(primary)
    assert cluster.primary(timeout_ms=300) == primary
    assert read(cluster, primary, "k") == b"v"


def test_with_manual_failover_an_operator_replaces_a_dead_primary_only() -> None:
    cluster = Cluster(failover=FailoverMode.MANUAL)
    primary = cluster.primary()
    successor, other = cluster.others(primary)
    assert isinstance(cluster.result(primary, command(successor)), InvalidRequest)
    assert cluster.result(successor, command(successor)) == NotLeader(primary, 1)
    cluster.kill(primary)
    cluster.run(1_000)
    assert cluster.result(other, command(successor)) == NotLeader(successor, 1)
    answer = cluster.result(successor, command(successor))
    assert isinstance(answer, control_pb2.CommandResponse)
    assert cluster.successor(primary) == successor
    cluster.start(primary)
    cluster.run(1_000)
    assert cluster.primaries() == [successor]


def test_a_primary_replaced_while_paused_does_not_claim_to_be_serving() -> None:
    cluster = Cluster(failover=FailoverMode.MANUAL)
    old = cluster.primary()
    successor = cluster.others(old)[0]
    paused = cluster.cores.pop(old)
    cluster.run(1_000)
    cluster.result(successor, command(successor))
    assert cluster.successor(old) == successor
    cluster.cores[old] = paused
    answer = cluster.result(old, command(old))
    assert isinstance(answer, control_pb2.CommandResponse)
    assert answer.words == f"{old} is requesting votes"
    cluster.run(1_000)
    assert cluster.primaries() == [successor]


@pytest.mark.long
@pytest.mark.parametrize("fencing", [True, False])
def test_a_promoted_standby_serves_after_the_promotion_delay(fencing: bool) -> None:
    cluster = Cluster(promotion_delay_ns=20 * SECOND, fencing=fencing)
    primary = cluster.primary(timeout_ms=1_000)  # the first primary has no delay
    cluster.kill(primary)
    cluster.run(20_000)
    assert cluster.primaries() == []
    assert cluster.successor(primary, timeout_ms=1_000)


def test_a_new_cluster_does_not_wait_as_long_as_one_that_lost_its_primary() -> None:
    cluster = Cluster(
        heartbeat_ns=10 * SECOND, lease_ns=100 * SECOND, detection_timeout_ns=200 * SECOND
    )
    assert cluster.primary(timeout_ms=1_000)
