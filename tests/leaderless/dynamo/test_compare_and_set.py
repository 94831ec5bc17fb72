"""Compare-and-set by Paxos per key: one order, whoever proposes, crashes or comes too late.

With five nodes "acorn" lives on n1, n2 and n3.
"""

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.paxos import Acceptors
from leaderless.v1 import dynamo_pb2
from replication.analysis.findings import Verdict
from replication.analysis.linearizability.models import Register, refused
from replication.analysis.linearizability.search import Action, Budget, Step, search
from replication.client.command import replace as replace_member
from replication.errors import (
    Conflict,
    InvalidRequest,
    OperationError,
    Overloaded,
    QuorumTimeout,
    QuorumUnreachable,
)
from replication.fuzz.seeds import simulate_seed, swarm
from replication.history import History, OperationKind, Outcome
from replication.protocol import Effect, Family, NodeId, Send
from replication.v1 import control_pb2, storage_pb2
from replication.values.versions import Versions
from tests.support.harness.dynamo_cluster import (
    MS,
    SECOND,
    Cluster,
    compare_and_set,
    get_serial,
    name_of,
    put,
)

KEY = "acorn"
SETTINGS = DynamoSettings(anti_entropy_ns=0)
LEADERLESS = Family.LEADERLESS
UNTIL_CHOSEN = ("prepare", "promise", "propose", "accepted")


def swap(
    cluster: Cluster, node: str, client: str, sequence: int, expected: str | None, value: str
) -> object:
    return cluster.result(node, compare_and_set(client, sequence, expected, value))


def serial(cluster: Cluster, node: str = "n5") -> list[str]:
    response = cluster.result(node, get_serial())
    assert isinstance(response, storage_pb2.GetResponse), response
    return [version.value.decode() for version in response.versions]


@contextmanager
def only(cluster: Cluster, *steps: str) -> Iterator[None]:
    """Lose every message of Paxos but those of these steps; "store" brings what was chosen."""
    perform = cluster.perform

    def perform_some(node: NodeId, effects: list[Effect]) -> None:
        perform(node, [each for each in effects if not isinstance(each, Send) or passes(each)])

    def passes(send: Send) -> bool:
        assert isinstance(send.message, dynamo_pb2.DynamoMessage)
        step = send.message.paxos.WhichOneof("step")
        if any(store.HasField("chosen") for store in send.message.batch.stores):
            step = "store"
        return step is None or step in steps

    cluster.perform = perform_some  # type: ignore[method-assign]
    yield
    cluster.perform = perform  # type: ignore[method-assign]


# What it does.


def test_condition_decides_whichever_node_is_asked() -> None:
    cluster = Cluster(SETTINGS)
    assert isinstance(swap(cluster, "n4", "a", 1, None, "one"), storage_pb2.CompareAndSetResponse)
    assert swap(cluster, "n1", "b", 1, None, "two") == Conflict("the key exists")
    assert swap(cluster, "n2", "b", 2, "zero", "two") == Conflict("")
    assert isinstance(swap(cluster, "n3", "b", 3, "one", "two"), storage_pb2.CompareAndSetResponse)
    assert serial(cluster) == ["two"]
    # A quorum of plain reads sees it, too.
    assert [each.value for each in cluster.read("n5", KEY).versions] == [b"two"]


def test_majority_is_enough_and_less_is_refused() -> None:
    cluster = Cluster(SETTINGS)
    cluster.stop("n3")
    assert isinstance(swap(cluster, "n1", "a", 1, None, "one"), storage_pb2.CompareAndSetResponse)
    cluster.stop("n2")
    cluster.run(SECOND)
    assert swap(cluster, "n1", "a", 2, "one", "two") == QuorumUnreachable(2, 1)


def test_who_loses_a_ballot_does_not_wait_for_the_dead() -> None:
    """A majority of three needs both of the living, and one of them refuses."""
    cluster = Cluster(SETTINGS, members=("n1", "n2", "n3"))
    cluster.stop("n3")
    cluster.run(SECOND)
    numbers = [
        cluster.send(node, compare_and_set(client, 1, None, client))
        for node, client in (("n1", "a"), ("n2", "b"))
    ]
    cluster.run(100 * MS)
    results = [cluster.replies[number] for number in numbers]
    assert sorted(type(each).__name__ for each in results) == ["CompareAndSetResponse", "Conflict"]


def test_a_clock_that_is_behind_loses_nothing() -> None:
    """The ballots order the writes; last-write-wins must not undo that."""
    cluster = Cluster(DynamoSettings(versions=Versions.LWW, anti_entropy_ns=0))
    cluster.wall_offset_ns["n1"] = 5 * SECOND
    swap(cluster, "n1", "a", 1, None, "one")
    swap(cluster, "n2", "b", 1, "one", "two")
    assert serial(cluster) == ["two"]
    assert [each.value for each in cluster.read("n5", KEY).versions] == [b"two"]


def test_retry_of_a_write_that_was_replaced_takes_effect_once() -> None:
    cluster = Cluster(SETTINGS)
    swap(cluster, "n1", "a", 1, None, "one")
    swap(cluster, "n1", "b", 1, "one", "two")
    swap(cluster, "n1", "b", 2, "two", "one")
    assert isinstance(swap(cluster, "n2", "a", 1, None, "one"), storage_pb2.CompareAndSetResponse)
    assert serial(cluster) == ["one"]
    late = swap(cluster, "n2", "b", 1, "one", "two")
    assert isinstance(late, OperationError)
    assert not late.definite
    assert serial(cluster) == ["one"]


# What was left half done.


def test_outcome_is_unknown_when_the_accepted_are_not_heard() -> None:
    """Some replica may have accepted it: whoever comes next may complete it."""
    cluster = Cluster(SETTINGS)
    with only(cluster, "prepare", "promise", "propose"):
        lost = swap(cluster, "n1", "a", 1, None, "one")
    assert isinstance(lost, QuorumTimeout)
    assert serial(cluster, "n2") == ["one"]
    assert len(cluster.told("proposal_recovered")) == 1
    # The client tries again, and is told that it was done.
    assert isinstance(swap(cluster, "n3", "a", 1, None, "one"), storage_pb2.CompareAndSetResponse)


def test_nothing_was_done_when_nothing_was_proposed() -> None:
    cluster = Cluster(SETTINGS)
    with only(cluster, "prepare"):
        refused = swap(cluster, "n1", "a", 1, None, "one")
    assert isinstance(refused, Overloaded)
    assert serial(cluster) == []


def test_a_chosen_write_that_only_one_replica_stored_is_not_acknowledged() -> None:
    """Plain reads do not ask what was accepted. The hints of the coordinator bring it to them."""
    cluster = Cluster(SETTINGS)
    with only(cluster, *UNTIL_CHOSEN):
        assert swap(cluster, "n1", "a", 1, None, "one") == QuorumTimeout(1, 2)
    cluster.run(SECOND)
    assert cluster.held("n2", KEY) == cluster.held("n3", KEY) == ["a1"]


@pytest.mark.parametrize("w", [1, 2, 3])
def test_a_compare_and_set_waits_for_as_many_copies_as_a_put(w: int) -> None:
    """And never for less than a majority: a read of R replicas sees it if R + W > N."""
    cluster = Cluster(DynamoSettings(w=w, anti_entropy_ns=0))
    number = cluster.send("n1", compare_and_set("a", 1, None, "one"))
    cluster.deliver(only=lambda one, other: "n3" not in (one, other))
    assert (number in cluster.replies) == (w < 3)
    cluster.deliver()
    response = cluster.replies[number]
    assert isinstance(response, storage_pb2.CompareAndSetResponse)
    assert len(response.served.replicas) == max(w, 2)


@pytest.mark.parametrize(
    "question",
    [compare_and_set("b", 1, None, "two"), get_serial(), compare_and_set("a", 1, None, "one")],
    ids=["refusal", "read", "retry"],
)
def test_an_answer_waits_until_a_majority_has_stored_what_it_is_based_on(
    question: storage_pb2.CompareAndSetRequest | storage_pb2.GetRequest,
) -> None:
    """Else plain reads deny it, and it is gone with one disk."""
    cluster = Cluster(SETTINGS)
    with only(cluster, *UNTIL_CHOSEN):
        cluster.send("n1", compare_and_set("a", 1, None, "one"))
        cluster.deliver()
    cluster.cut = {("n1", "n2"), ("n2", "n1")}
    number = cluster.send("n1", question)
    cluster.deliver()
    assert number in cluster.replies
    cluster.stop("n1")
    assert [each.value for each in cluster.read("n2", KEY).versions] == [b"one"]


def test_acceptor_remembers_across_a_restart() -> None:
    cluster = Cluster(SETTINGS)
    with only(cluster, "prepare", "promise", "propose"):
        swap(cluster, "n1", "a", 1, None, "one")
    for node in ("n1", "n2", "n3"):
        cluster.stop(node)
    for node in ("n2", "n3"):
        cluster.start(node)
    cluster.run(100 * MS)
    assert serial(cluster, "n2") == ["one"]


def test_acceptor_refuses_what_is_below_its_promise() -> None:
    acceptors = Acceptors(lambda key: b"")
    low, high = (dynamo_pb2.Ballot(round=each, actor="n1#1") for each in (1, 2))
    assert acceptors.prepare(KEY, high).verdict.granted
    assert not acceptors.prepare(KEY, low).verdict.granted
    assert not acceptors.prepare(KEY, high).verdict.granted
    refused = acceptors.propose(KEY, dynamo_pb2.Proposal(ballot=low, siblings=b"x"))
    assert not refused.granted
    assert refused.promised == high
    assert acceptors.propose(KEY, dynamo_pb2.Proposal(ballot=high, siblings=b"y")).granted
    acceptors.learn(KEY, dynamo_pb2.Proposal(ballot=high))
    acceptors.learn(KEY, dynamo_pb2.Proposal(ballot=low))
    record = acceptors.record(KEY)
    assert record is not None
    assert record.committed.ballot == high
    assert not record.HasField("accepted")


# While its key moves to another node.


def test_what_was_chosen_before_its_key_moved_reaches_the_new_owner() -> None:
    cluster = Cluster(SETTINGS, spares=("n6",))
    with only(cluster, *UNTIL_CHOSEN):
        number = cluster.send("n1", compare_and_set("a", 1, None, "one"))
        cluster.deliver()
    cluster.cut = {("n1", "n2"), ("n2", "n1")}
    changed = cluster.send("n4", replace_member("n3", "n6"), timeout_ns=10 * SECOND)
    cluster.run(2 * SECOND)
    assert isinstance(cluster.replies[changed], control_pb2.CommandResponse)
    assert isinstance(cluster.replies[number], storage_pb2.CompareAndSetResponse)
    cluster.stop("n1")
    assert [each.value for each in cluster.read("n2", KEY).versions] == [b"one"]


def test_an_attempt_that_the_move_of_its_key_overtakes_does_nothing() -> None:
    """The new owner has fetched what was accepted before, and would not hear of more."""
    cluster = Cluster(SETTINGS, spares=("n6",))
    for node in ("n2", "n3"):
        rival = dynamo_pb2.Ballot(round=9, actor="n3#1")
        assert cluster.cores[node]._acceptors.prepare(KEY, rival).verdict.granted
    number = cluster.send("n1", compare_and_set("a", 1, None, "one"))
    cluster.deliver()  # it has lost the ballot, and waits
    changed = cluster.send("n4", replace_member("n3", "n6"), timeout_ns=10 * SECOND)
    cluster.deliver()
    cluster.run(2 * SECOND)
    assert isinstance(cluster.replies[changed], control_pb2.CommandResponse)
    refused = cluster.replies[number]
    assert isinstance(refused, Overloaded)
    assert "moving" in refused.message
    assert not cluster.read("n6", KEY, r=3).versions


# Contention, and mixing.


def test_of_many_proposers_each_gets_through() -> None:
    """They back off at random; who lost to another value is told of a conflict."""
    cluster = Cluster(SETTINGS)
    numbers = [
        cluster.send("n1" if number % 2 else "n2", compare_and_set(f"c{number}", 1, None, "x"))
        for number in range(6)
    ]
    cluster.run(SECOND)
    results = [cluster.replies[number] for number in numbers]
    done = [each for each in results if isinstance(each, storage_pb2.CompareAndSetResponse)]
    assert len(done) == 1
    assert all(isinstance(each, Conflict) for each in results if each not in done)
    assert sum(cluster.counters(node)["ballots_lost"] for node in ("n1", "n2", "n3")) > 0


def test_mixing_plain_and_conditional_writes_is_told_once() -> None:
    cluster = Cluster(SETTINGS)
    swap(cluster, "n1", "a", 1, None, "one")
    assert not cluster.told("writes_mixed")
    for number in (1, 2):
        cluster.write("n1", put(KEY, f"b{number}"))
    (mixed,) = cluster.told("writes_mixed")
    assert mixed.writes_mixed.key == KEY
    other = Cluster(SETTINGS)
    other.write("n1", put(KEY, "b1"))
    swap(other, "n2", "a", 1, "b1", "one")
    assert len(other.told("writes_mixed")) == 1


def test_a_compare_and_set_that_loses_to_a_plain_write_at_once_is_told() -> None:
    """By the wall clock; the plain write came while the replicas agreed."""
    cluster = Cluster(DynamoSettings(versions=Versions.LWW, anti_entropy_ns=0))
    cluster.wall_offset_ns["n2"] = 5 * SECOND
    number = cluster.send("n1", compare_and_set("a", 1, None, "one"))
    cluster.deliver(only=lambda one, other: one == "n1")  # n2 and n3 have promised
    cluster.write("n2", put(KEY, "b1"))
    assert isinstance(cluster.replies[number], storage_pb2.CompareAndSetResponse)
    (dropped,) = cluster.told("version_dropped")
    assert name_of(dropped.version_dropped.dropped) == "a1"
    assert name_of(dropped.version_dropped.winner) == "b1"


def test_siblings_are_nothing_to_compare_with() -> None:
    cluster = Cluster(SETTINGS)
    cluster.write("n1", put(KEY, "a1"))
    cluster.write("n2", put(KEY, "b1"))
    refused = swap(cluster, "n1", "c", 1, "a1", "one")
    assert isinstance(refused, Conflict)
    assert "2 siblings" in refused.message


def test_linearizable_is_a_level_of_reads_only() -> None:
    cluster = Cluster(SETTINGS)
    body = put(KEY, "a1", level=storage_pb2.CONSISTENCY_LINEARIZABLE)
    assert isinstance(cluster.result("n1", body), InvalidRequest)


# Seeds.

CONTENDED: dict[str, Any] = {
    "title": "One key",
    "question": "Is there one order?",
    "workload": {
        "mix": {"get": 0.35, "compare-and-set": 0.65},
        "consistency": {"leaderless": {"get": "linearizable"}},
    },
    "swarm": {
        "nodes": [3, 5],
        "clients": [3, 4],
        "keys": [1, 1],
        "rate": ["60/s", "150/s"],
        "duration": ["1s", "2s"],
        "faults": [0, 10],
        "fault_kinds": ["kill", "partition", "delay", "loss", "duplicate", "clock-jump"],
        "fault_length": ["50ms", "400ms"],
        "clock_offset": "200ms",
    },
}


def contended(seed: int, core: str = "dynamo") -> History:
    """Return what clients saw of a seed in which all work on one key."""
    raw = {**CONTENDED, "cluster": {"leaderless": core}}
    settings = {
        "versions": ["dvv", "dvv", "version_vector", "lww", "hlc"],
        "retransmit": ["50ms", "0s"],  # without it, more outcomes are unknown
    }
    raw["swarm"] = {**CONTENDED["swarm"], "leaderless": {core.rpartition(":")[2]: settings}}
    simulated = simulate_seed(raw, "contended", seed, LEADERLESS)
    assert not simulated.history.problems, simulated.history.problems
    return simulated.history


def is_linearizable(history: History) -> bool:
    """Search for one order of all operations on the key."""
    steps = []
    for each in history.operations:
        end_ns = None if each.outcome is Outcome.UNKNOWN else each.complete_ns
        swap = (each.expected, each.value)
        if each.kind is OperationKind.GET and each.outcome is Outcome.OK:
            if len(each.seen) > 1:
                return False
            held = each.seen[0].value if each.seen else None
            steps.append(Step(each.invoke_ns, end_ns, Action("read", None, held)))
        elif refused(each):
            steps.append(Step(each.invoke_ns, end_ns, Action("refused", swap)))
        elif each.kind is not OperationKind.GET and each.outcome is not Outcome.FAIL:
            steps.append(Step(each.invoke_ns, end_ns, Action("cas", swap)))
    steps.sort(key=lambda step: step.invoke_ns)
    return search(steps, Register(), Budget()).verdict is Verdict.VALID


def test_every_seed_is_linearizable() -> None:
    histories = [contended(seed) for seed in range(10)]
    assert all(map(is_linearizable, histories))
    outcomes = Counter(each.outcome for history in histories for each in history.operations)
    events = Counter(event.name for history in histories for event in history.events)
    assert outcomes[Outcome.OK] > 10 * 30
    assert outcomes[Outcome.UNKNOWN] > 7
    assert events["proposal_recovered"] > 7


def test_a_swarm_finds_who_answers_before_plain_reads_can_see_it() -> None:
    raw = {
        "title": "Chosen, and not stored",
        "question": "Do plain reads see it?",
        "workload": {"mix": {"get": 0.5, "compare-and-set": 0.5}},
        "swarm": {
            "nodes": [3],
            "keys": [1, 2],
            "faults": [3, 8],
            "duration": ["500ms", "2s"],
            "rate": ["50/s", "150/s"],
        },
    }
    early = "tests.support.faulty.planted_dynamo:answers_once_it_is_chosen"
    found = [
        next(iter(swarm({**raw, "cluster": {"leaderless": core}}, "early", [(39, LEADERLESS)])))
        for core in (early, "dynamo")
    ]
    assert [each.failure and each.failure.check for each in found] == ["freshness", None]


@pytest.mark.parametrize("broken", ["forgets_promises", "leaves_it_half_done"])
def test_broken_acceptors_are_caught(broken: str) -> None:
    core = f"tests.support.faulty.broken_dynamo:{broken}"
    assert not all(is_linearizable(contended(seed, core)) for seed in range(10))
