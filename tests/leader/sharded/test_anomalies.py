"""What can go wrong where ranges are divided and sleep: each with its cure and without.

Every one has happened to CockroachDB or TiKV, whose issues are named. ``planted_sharded`` has the
cores without the cure.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace

import pytest

from leader.sharded import DefaultRead, ShardedCore, ShardedSettings
from leader.sharded.peers import Peers
from leader.v1 import raft_pb2, sharded_pb2
from replication.client.session import Attempt, Lead, Leads, Session, Wait
from replication.errors import CorruptStore, NotLeader
from replication.history import OperationKind, Phase
from replication.plan.model import PlannedClient, PlannedOperation, Route
from replication.protocol import Family
from replication.v1 import storage_pb2
from tests.support.faulty.planted_sharded import (
    AppliesSplitsLate,
    BelievesTheClient,
    ChecksTooEarly,
    ForgetsVotes,
    LeavesTheLease,
    OverwritesNewer,
    WritesHalfASplit,
)
from tests.support.harness.raft_cluster import MS, SECOND, get
from tests.support.harness.sharded_cluster import STILL, ShardedCluster, told


def led(core_type: type[ShardedCore], settings: ShardedSettings = STILL) -> ShardedCluster:
    """Return three nodes of which n1 leads, with q=1."""
    cluster = ShardedCluster(settings, core_type=core_type)
    cluster.elect("n1")
    cluster.write("n1", "q", b"1", 1)
    cluster.heartbeat("n1")
    return cluster


def divide_without_n3(cluster: ShardedCluster, kinds: Sequence[str]) -> None:
    """Divide the keys at m. Only these kinds of messages come to n3, and of the new range only."""
    cluster.hears = lambda node, each: (
        node != "n3" or (each.group == "m" and each.message.WhichOneof("kind") in kinds)
    )
    cluster.divide("n1", "m")
    cluster.settle()
    assert cluster.leads("m") == ["n1"]


@pytest.mark.parametrize(("core_type", "twice"), [(ShardedCore, False), (ForgetsVotes, True)])
def test_m1_a_vote_in_a_new_group_outlives_a_late_split(
    core_type: type[ShardedCore], twice: bool
) -> None:
    """CockroachDB issues 7600 and 16749: who votes twice makes two leaders."""
    cluster = led(core_type)
    divide_without_n3(cluster, ["request_vote"])
    term = cluster.group("n3", "m").core.replica.term
    assert cluster.group("n3", "m").core.replica.vote == "n1"
    cluster.hears = lambda node, each: each.group == ""
    cluster.heartbeat("n1")
    assert cluster.group("n3", "m").keys is not None, "n3 has applied the split"
    cluster.hears = lambda *_: True
    cluster.pass_time(SECOND)  # what it has promised to a leader has ended
    request = raft_pb2.RequestVote(campaign_term=term, last_log_index=99, last_log_term=term)
    message = sharded_pb2.ShardedMessage(life=1)
    message.groups.add(group="m", message=raft_pb2.RaftMessage(term=term, request_vote=request))
    cluster.receive("n3", "n2", message)
    assert (cluster.group("n3", "m").core.replica.vote == "n2") is twice


@pytest.mark.parametrize(("core_type", "value"), [(ShardedCore, b"2"), (OverwritesNewer, b"1")])
def test_m2_a_late_split_does_not_replace_what_a_snapshot_brought(
    core_type: type[ShardedCore], value: bytes
) -> None:
    """TiKV issue 529, CockroachDB pull request 2944."""
    cluster = led(core_type)
    divide_without_n3(cluster, ["request_vote", "append_entries", "install_snapshot"])
    cluster.write("n1", "q", b"2", 2)
    cluster.heartbeat("n1")
    assert cluster.read("n3", "q", local=True) == [b"2"]
    cluster.hears = lambda node, each: each.group == ""
    cluster.heartbeat("n1")  # n3 applies the split
    assert cluster.read("n3", "q", local=True) == [value]


@pytest.mark.parametrize(("core_type", "whole"), [(ShardedCore, True), (WritesHalfASplit, False)])
def test_m3_a_split_is_on_the_disk_wholly_or_not_at_all(
    core_type: type[ShardedCore], whole: bool
) -> None:
    """CockroachDB pull request 20939: a crash between the two writes leaves half of it."""
    cluster = led(core_type, replace(STILL, snapshot_entries=1, snapshot_trailing_entries=0))
    cluster.divide("n1", "m")
    cluster.write("n1", "a", b"1", 2)
    cluster.run(SECOND)  # a snapshot of the smaller range takes the place of the log
    if whole:
        cluster.start("n1")
        assert cluster.read("n1", "q", local=True) == [b"1"]
    else:
        with pytest.raises(CorruptStore):
            cluster.start("n1")


@pytest.mark.parametrize(("core_type", "value"), [(ShardedCore, [b"2"]), (BelievesTheClient, [])])
def test_m4_the_old_range_does_not_answer_for_a_key_that_it_has_no_more(
    core_type: type[ShardedCore], value: list[bytes]
) -> None:
    """TiKV looks at the epoch of a request first: ``util.rs``, check_region_epoch."""
    cluster = led(core_type)
    cluster.write("n1", "q", b"2", 2)
    cluster.divide("n1", "m")
    cluster.run(100 * MS)
    assert cluster.read("n1", "q") == value


@pytest.mark.parametrize(("core_type", "lost"), [(ShardedCore, False), (ChecksTooEarly, True)])
def test_m5_a_write_behind_a_split_in_the_log_does_not_go_to_the_old_range(
    core_type: type[ShardedCore], lost: bool
) -> None:
    """TiKV checks again when it applies: ``apply.rs``, exec_raft_cmd."""
    cluster = led(core_type)
    leader = cluster.group("n1").core.leader
    assert leader is not None
    leader.append_extension(sharded_pb2.RangeCommand(at="m").SerializeToString())
    refused = isinstance(cluster.write("n1", "q", b"2", 2), NotLeader)
    assert refused is not lost
    assert cluster.read("n1", "q") == [b"1"]


class NewestWord(Leads):
    """Believes of all keys what was said last."""

    def beginning(self, first_key: str) -> Lead:
        self._all = [Lead("")]
        return self._all[0]


def asked(session: Session, answers: Callable[[str], NotLeader]) -> list[str]:
    """Return who is asked for q within 100 ms; an answer takes 1 ms."""
    now_ns, nodes = 0, []
    operation = PlannedOperation("c1", 1, None, OperationKind.GET, "q")
    step = session.begin(0, operation, index=1, phase=Phase.LOAD)
    while now_ns < 100 * MS:
        if isinstance(step, Wait):
            now_ns = step.until_ns
            step = session.resume(now_ns)
        assert isinstance(step, Attempt)
        nodes.append(step.node)
        now_ns += MS
        step = session.answered(now_ns, answers(step.node))
    return nodes


def client(leads: Leads | None = None) -> Session:
    session = Session(
        PlannedClient("c1", "n1", Route.FOLLOW), Family.LEADER, ("n1", "n2", "n3"), SECOND
    )
    session._leads = leads or session._leads
    return session


@pytest.mark.parametrize(("leads", "node"), [(Leads(), "n3"), (NewestWord(), "n2")])
def test_m6_a_client_does_not_replace_a_newer_range_by_an_older(leads: Leads, node: str) -> None:
    """TiKV issue 3868 is of this kind."""
    session = client(leads)
    session._leads.beginning("m").node = "n3"
    session._leads.beginning("").node = "n2"  # a late word from before the split
    assert session._leads.of("q").node == node


class Tireless(Session):
    """Follows every hint at once."""

    def _hint_is_good(self, now_ns: int, node: str) -> bool:
        return True


@pytest.mark.parametrize(("kind", "most"), [(Session, 20), (Tireless, 100)])
def test_m7_a_client_that_is_sent_to_and_fro_takes_its_time(kind: type[Session], most: int) -> None:
    """CockroachDB counts and backs off: ``dist_sender.go``."""
    home = PlannedClient("c1", "n1", Route.FOLLOW)
    session = kind(home, Family.LEADER, ("n1", "n2"), SECOND)
    nodes = asked(session, lambda node: NotLeader("n2" if node == "n1" else "n1", 1))
    assert most / 2 < len(nodes) <= most


@pytest.mark.parametrize("noticed", [True, False])
def test_m8_a_leader_that_dies_while_its_range_sleeps_is_replaced_before_anybody_asks(
    noticed: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """TiKV issue 14547; in CockroachDB the liveness of nodes wakes their ranges."""
    if not noticed:
        monkeypatch.setattr(Peers, "fallen_silent", lambda *_: [])
    cluster = led(ShardedCore, replace(STILL, sleep_after_ns=100 * MS))
    cluster.run(SECOND)
    assert all(cluster.group(node).asleep for node in cluster.names)
    cluster.run(2 * SECOND, without=frozenset(("n1",)))
    leaders = [each for each in cluster.leads() if each != "n1"]
    assert bool(leaders) is noticed


@pytest.mark.parametrize("asks_first", [True, False])
def test_m9_who_misses_the_word_to_sleep_deposes_nobody(asks_first: bool) -> None:
    """CockroachDB issue 9372. With pre-votes the leader is woken, and no term is burnt."""
    settings = replace(STILL, sleep_after_ns=100 * MS, pre_vote=asks_first, check_quorum=asks_first)
    cluster = led(ShardedCore, settings)
    term = cluster.term("n1")
    for _ in range(10):
        cluster.heartbeat("n1", lambda each: each.to == "n3" and bool(each.message.sleeps))
    assert cluster.group("n1").asleep
    assert not cluster.group("n3").asleep
    cluster.run(2 * SECOND)
    assert (cluster.term("n1") == term) is asks_first


@pytest.mark.parametrize(("core_type", "stuck"), [(ShardedCore, False), (LeavesTheLease, True)])
@pytest.mark.parametrize("cut", [False, True])
def test_m10_who_leads_a_range_may_answer_for_it(
    core_type: type[ShardedCore], stuck: bool, cut: bool
) -> None:
    """CockroachDB's documentation, Replication Layer: a lease apart from leadership can be stuck.

    n1 had the lease and led. Now another leads, and the link between the two is cut.
    """
    cluster = led(core_type, replace(STILL, follower_reads=True))
    cluster.run(2 * SECOND, without=frozenset(("n1",)))
    cluster.run(SECOND)
    [leader] = cluster.leads()
    assert leader != "n1"
    asked = [cluster.submit(node, get("q"), timeout_ns=SECOND) for node in cluster.names]
    cluster.settle(lambda each: cut and {each.sender, each.to} == {"n1", leader})
    answered = [
        each for each in asked if isinstance(cluster.replies.get(each), storage_pb2.GetResponse)
    ]
    assert (not answered) is (stuck and cut)


@pytest.mark.parametrize(("core_type", "stale"), [(ShardedCore, False), (AppliesSplitsLate, True)])
def test_m11_the_lease_of_an_old_range_does_not_cover_what_it_has_lost(
    core_type: type[ShardedCore], stale: bool
) -> None:
    """TiKV: ``peer.rs``, should_renew_lease. Here a leader applies what it commits in one call."""
    cluster = ShardedCluster(replace(STILL, default_read=DefaultRead.LEASE))
    cluster.core_type = core_type  # type: ignore[assignment]
    cluster.start("n1")
    cluster.elect("n1")
    cluster.write("n1", "q", b"1", 1)
    cluster.hears = lambda node, each: node != "n1" or each.group == ""
    cluster.divide("n1", "m")
    cluster.run(SECOND)
    [other] = cluster.leads("m")
    cluster.write(other, "q", b"2", 2)
    read = cluster.answer("n1", storage_pb2.GetRequest(key="q"))
    assert (told(read) == [b"1"]) is stale
