"""Compare-and-set by per-key Paxos stays linearizable under contention, crashes and delays.

"acorn" is stored on n1, n2 and n3 of five nodes.
"""

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.paxos import Acceptors
from leaderless.v1 import dynamo_pb2
from replication.checker.findings import Verdict
from replication.checker.linearizability.models import Register, is_refused_cas
from replication.checker.linearizability.search import Action, Budget, Step, search
from replication.errors import (
    Conflict,
    InvalidRequest,
    OperationError,
    Overloaded,
    QuorumTimeout,
    QuorumUnreachable,
)
from replication.experiments.fuzz.seeds import run_seeds, simulate_seed
from replication.history import History, OperationKind, Outcome
from replication.protocol import Effect, Family, NodeId, Send
from replication.running.client.command import replace_member_request as replace_member
from replication.v1 import control_pb2, storage_pb2
from replication.values.versions import Versions
from tests.support.harness.dynamo_cluster import (
    MS,
    SECOND,
    Cluster,
    compare_and_set,
    linearizable_get,
    put,
    write_name,
)

KEY = "acorn"
SETTINGS = DynamoSettings(anti_entropy_ns=0)
LEADERLESS = Family.LEADERLESS
UNTIL_CHOSEN = ("prepare", "promise", "propose", "accepted")


def run_cas(
    cluster: Cluster, node: str, client: str, sequence: int, expected: str | None, value: str
) -> object:
    return cluster.result(node, compare_and_set(client, sequence, expected, value))


def read_linearizable(cluster: Cluster, node: str = "n5") -> list[str]:
    response = cluster.result(node, linearizable_get())
    assert isinstance(response, storage_pb2.GetResponse), response
    return [version.value.decode() for version in response.versions]


@contextmanager
def only_paxos_steps(cluster: Cluster, *steps: str) -> Iterator[None]:
    """Drop all Paxos messages except those of ``steps``; "store" replicates a chosen value."""
    perform = cluster.apply_effects

    def perform_some(node: NodeId, effects: list[Effect]) -> None:
        perform(
            node, [effect for effect in effects if not isinstance(effect, Send) or passes(effect)]
        )

    def passes(send: Send) -> bool:
        assert isinstance(send.message, dynamo_pb2.DynamoMessage)
        step = send.message.paxos.WhichOneof("step")
        if any(store.HasField("chosen") for store in send.message.batch.stores):
            step = "store"
        return step is None or step in steps

    cluster.apply_effects = perform_some  # type: ignore[method-assign]
    yield
    cluster.apply_effects = perform  # type: ignore[method-assign]


# Basic behaviour.


def test_condition_is_checked_through_any_node() -> None:
    cluster = Cluster(SETTINGS)
    assert isinstance(
        run_cas(cluster, "n4", "a", 1, None, "one"), storage_pb2.CompareAndSetResponse
    )
    assert run_cas(cluster, "n1", "b", 1, None, "two") == Conflict("the key exists")
    assert run_cas(cluster, "n2", "b", 2, "zero", "two") == Conflict("")
    assert isinstance(
        run_cas(cluster, "n3", "b", 3, "one", "two"), storage_pb2.CompareAndSetResponse
    )
    assert read_linearizable(cluster) == ["two"]
    # A plain quorum read sees it too.
    assert [version.value for version in cluster.read("n5", KEY).versions] == [b"two"]


def test_majority_suffices_and_a_minority_is_refused() -> None:
    cluster = Cluster(SETTINGS)
    cluster.stop("n3")
    assert isinstance(
        run_cas(cluster, "n1", "a", 1, None, "one"), storage_pb2.CompareAndSetResponse
    )
    cluster.stop("n2")
    cluster.run(SECOND)
    assert run_cas(cluster, "n1", "a", 2, "one", "two") == QuorumUnreachable(2, 1)


def test_preempted_proposer_does_not_wait_for_a_dead_acceptor() -> None:
    """A majority of three needs both live nodes, and one of them rejects the ballot."""
    cluster = Cluster(SETTINGS, members=("n1", "n2", "n3"))
    cluster.stop("n3")
    cluster.run(SECOND)
    numbers = [
        cluster.send(node, compare_and_set(client, 1, None, client))
        for node, client in (("n1", "a"), ("n2", "b"))
    ]
    cluster.run(100 * MS)
    results = [cluster.replies[number] for number in numbers]
    assert sorted(type(outcome).__name__ for outcome in results) == [
        "CompareAndSetResponse",
        "Conflict",
    ]


def test_slow_clock_loses_no_compare_and_set() -> None:
    """The ballots order the writes; last-write-wins must not undo that."""
    cluster = Cluster(DynamoSettings(versions=Versions.LWW, anti_entropy_ns=0))
    cluster.wall_offset_ns["n1"] = 5 * SECOND
    run_cas(cluster, "n1", "a", 1, None, "one")
    run_cas(cluster, "n2", "b", 1, "one", "two")
    assert read_linearizable(cluster) == ["two"]
    assert [version.value for version in cluster.read("n5", KEY).versions] == [b"two"]


def test_retry_of_a_write_that_was_replaced_takes_effect_once() -> None:
    cluster = Cluster(SETTINGS)
    run_cas(cluster, "n1", "a", 1, None, "one")
    run_cas(cluster, "n1", "b", 1, "one", "two")
    run_cas(cluster, "n1", "b", 2, "two", "one")
    assert isinstance(
        run_cas(cluster, "n2", "a", 1, None, "one"), storage_pb2.CompareAndSetResponse
    )
    assert read_linearizable(cluster) == ["one"]
    late = run_cas(cluster, "n2", "b", 1, "one", "two")
    assert isinstance(late, OperationError)
    assert not late.definite
    assert read_linearizable(cluster) == ["one"]


# Unfinished proposals.


def test_outcome_is_unknown_when_accept_replies_are_lost() -> None:
    """A replica may have accepted the proposal, so the next proposer may complete it."""
    cluster = Cluster(SETTINGS)
    with only_paxos_steps(cluster, "prepare", "promise", "propose"):
        lost = run_cas(cluster, "n1", "a", 1, None, "one")
    assert isinstance(lost, QuorumTimeout)
    assert read_linearizable(cluster, "n2") == ["one"]
    assert len(cluster.events_of_kind("proposal_recovered")) == 1
    # The client's retry learns that the write took effect.
    assert isinstance(
        run_cas(cluster, "n3", "a", 1, None, "one"), storage_pb2.CompareAndSetResponse
    )


def test_operation_that_was_never_proposed_has_no_effect() -> None:
    cluster = Cluster(SETTINGS)
    with only_paxos_steps(cluster, "prepare"):
        refused = run_cas(cluster, "n1", "a", 1, None, "one")
    assert isinstance(refused, Overloaded)
    assert read_linearizable(cluster) == []


def test_chosen_write_stored_on_one_replica_is_not_acknowledged() -> None:
    """Plain reads ignore accepted proposals. The coordinator's hints deliver the write."""
    cluster = Cluster(SETTINGS)
    with only_paxos_steps(cluster, *UNTIL_CHOSEN):
        assert run_cas(cluster, "n1", "a", 1, None, "one") == QuorumTimeout(1, 2)
    cluster.run(SECOND)
    assert cluster.stored_writes("n2", KEY) == cluster.stored_writes("n3", KEY) == ["a1"]


@pytest.mark.parametrize("w", [1, 2, 3])
def test_compare_and_set_waits_for_as_many_replicas_as_a_put(w: int) -> None:
    """It waits for at least a majority. A read of R replicas sees it if R + W > N."""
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
    [
        compare_and_set("b", 1, None, "two"),
        linearizable_get(),
        compare_and_set("a", 1, None, "one"),
    ],
    ids=["refusal", "read", "retry"],
)
def test_reply_waits_until_a_majority_has_stored_the_value_it_depends_on(
    question: storage_pb2.CompareAndSetRequest | storage_pb2.GetRequest,
) -> None:
    """Otherwise plain reads miss the value, and the loss of one disk loses it."""
    cluster = Cluster(SETTINGS)
    with only_paxos_steps(cluster, *UNTIL_CHOSEN):
        cluster.send("n1", compare_and_set("a", 1, None, "one"))
        cluster.deliver()
    cluster.blocked_links = {("n1", "n2"), ("n2", "n1")}
    number = cluster.send("n1", question)
    cluster.deliver()
    assert number in cluster.replies
    cluster.stop("n1")
    assert [version.value for version in cluster.read("n2", KEY).versions] == [b"one"]


@pytest.mark.long
def test_acceptor_state_survives_a_restart() -> None:
    cluster = Cluster(SETTINGS)
    with only_paxos_steps(cluster, "prepare", "promise", "propose"):
        run_cas(cluster, "n1", "a", 1, None, "one")
    for node in ("n1", "n2", "n3"):
        cluster.stop(node)
    for node in ("n2", "n3"):
        cluster.start(node)
    cluster.run(100 * MS)
    assert read_linearizable(cluster, "n2") == ["one"]


def test_acceptor_rejects_ballots_below_its_promise() -> None:
    acceptors = Acceptors(lambda key: b"")
    low, high = (dynamo_pb2.Ballot(round=number, actor="n1#1") for number in (1, 2))
    assert acceptors.prepare(KEY, high).verdict.granted
    assert not acceptors.prepare(KEY, low).verdict.granted
    assert not acceptors.prepare(KEY, high).verdict.granted
    refused = acceptors.propose(KEY, dynamo_pb2.Proposal(ballot=low, siblings=b"x"))
    assert not refused.granted
    assert refused.promised == high
    assert acceptors.propose(KEY, dynamo_pb2.Proposal(ballot=high, siblings=b"y")).granted
    acceptors.learn(KEY, dynamo_pb2.Proposal(ballot=high))
    acceptors.learn(KEY, dynamo_pb2.Proposal(ballot=low))
    record = acceptors.get_record(KEY)
    assert record is not None
    assert record.committed.ballot == high
    assert not record.HasField("accepted")


# During a ring change.


def test_value_chosen_before_a_ring_change_reaches_the_new_owner() -> None:
    cluster = Cluster(SETTINGS, spares=("n6",))
    with only_paxos_steps(cluster, *UNTIL_CHOSEN):
        number = cluster.send("n1", compare_and_set("a", 1, None, "one"))
        cluster.deliver()
    cluster.blocked_links = {("n1", "n2"), ("n2", "n1")}
    changed = cluster.send("n4", replace_member("n3", "n6"), timeout_ns=10 * SECOND)
    cluster.run(2 * SECOND)
    assert isinstance(cluster.replies[changed], control_pb2.CommandResponse)
    assert isinstance(cluster.replies[number], storage_pb2.CompareAndSetResponse)
    cluster.stop("n1")
    assert [version.value for version in cluster.read("n2", KEY).versions] == [b"one"]


def test_attempt_interrupted_by_a_ring_change_has_no_effect() -> None:
    """The new owner has already fetched the accepted proposals, and would miss later ones."""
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


# Contention, and mixing with plain writes.


def test_exactly_one_of_many_concurrent_proposers_wins() -> None:
    """Proposers back off randomly; those that lose to another value get a Conflict."""
    cluster = Cluster(SETTINGS)
    numbers = [
        cluster.send("n1" if number % 2 else "n2", compare_and_set(f"c{number}", 1, None, "x"))
        for number in range(6)
    ]
    cluster.run(SECOND)
    results = [cluster.replies[number] for number in numbers]
    done = [
        outcome for outcome in results if isinstance(outcome, storage_pb2.CompareAndSetResponse)
    ]
    assert len(done) == 1
    assert all(isinstance(outcome, Conflict) for outcome in results if outcome not in done)
    assert sum(cluster.counters(node)["ballots_lost"] for node in ("n1", "n2", "n3")) > 0


def test_mixing_plain_and_conditional_writes_is_reported_once() -> None:
    cluster = Cluster(SETTINGS)
    run_cas(cluster, "n1", "a", 1, None, "one")
    assert not cluster.events_of_kind("writes_mixed")
    for number in (1, 2):
        cluster.write("n1", put(KEY, f"b{number}"))
    (mixed,) = cluster.events_of_kind("writes_mixed")
    assert mixed.writes_mixed.key == KEY
    other = Cluster(SETTINGS)
    other.write("n1", put(KEY, "b1"))
    run_cas(other, "n2", "a", 1, "b1", "one")
    assert len(other.events_of_kind("writes_mixed")) == 1


def test_compare_and_set_discarded_by_last_write_wins_is_reported() -> None:
    """A plain write with a later wall-clock timestamp arrives during the Paxos round."""
    cluster = Cluster(DynamoSettings(versions=Versions.LWW, anti_entropy_ns=0))
    cluster.wall_offset_ns["n2"] = 5 * SECOND
    number = cluster.send("n1", compare_and_set("a", 1, None, "one"))
    cluster.deliver(only=lambda one, other: one == "n1")  # n2 and n3 have promised
    cluster.write("n2", put(KEY, "b1"))
    assert isinstance(cluster.replies[number], storage_pb2.CompareAndSetResponse)
    (dropped,) = cluster.events_of_kind("version_dropped")
    assert write_name(dropped.version_dropped.dropped) == "a1"
    assert write_name(dropped.version_dropped.winner) == "b1"


def test_compare_and_set_fails_on_a_key_with_siblings() -> None:
    cluster = Cluster(SETTINGS)
    cluster.write("n1", put(KEY, "a1"))
    cluster.write("n2", put(KEY, "b1"))
    refused = run_cas(cluster, "n1", "c", 1, "a1", "one")
    assert isinstance(refused, Conflict)
    assert "2 siblings" in refused.message


def test_linearizable_level_is_refused_for_puts() -> None:
    cluster = Cluster(SETTINGS)
    body = put(KEY, "a1", level=storage_pb2.CONSISTENCY_LINEARIZABLE)
    assert isinstance(cluster.result("n1", body), InvalidRequest)


# Fuzzing.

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


def contended_history(seed: int, core: str = "dynamo") -> History:
    """Return the history of a seed in which all clients use the same key."""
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
    """Return whether the operations on the key have a linearization."""
    steps = []
    for operation in history.operations:
        end_ns = None if operation.outcome is Outcome.UNKNOWN else operation.complete_ns
        swap = (operation.expected, operation.value)
        if operation.kind is OperationKind.GET and operation.outcome is Outcome.OK:
            if len(operation.seen) > 1:
                return False
            read_value = operation.seen[0].value if operation.seen else None
            steps.append(Step(operation.invoke_ns, end_ns, Action("read", None, read_value)))
        elif is_refused_cas(operation):
            steps.append(Step(operation.invoke_ns, end_ns, Action("refused", swap)))
        elif operation.kind is not OperationKind.GET and operation.outcome is not Outcome.FAIL:
            steps.append(Step(operation.invoke_ns, end_ns, Action("cas", swap)))
    steps.sort(key=lambda step: step.invoke_ns)
    return search(steps, Register(), Budget()).verdict is Verdict.VALID


@pytest.mark.long
def test_every_seed_is_linearizable() -> None:
    histories = [contended_history(seed) for seed in range(14)]
    assert all(map(is_linearizable, histories))
    outcomes = Counter(
        operation.outcome for history in histories for operation in history.operations
    )
    events = Counter(event.name for history in histories for event in history.events)
    assert outcomes[Outcome.OK] > 14 * 30
    assert outcomes[Outcome.UNKNOWN] > 7
    assert events["proposal_recovered"] > 7


@pytest.mark.long
def test_fuzzer_finds_acknowledgement_before_plain_reads_see_the_write() -> None:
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
        next(iter(run_seeds({**raw, "cluster": {"leaderless": core}}, "early", [(39, LEADERLESS)])))
        for core in (early, "dynamo")
    ]
    assert [trial.failure and trial.failure.check for trial in found] == ["freshness", None]


@pytest.mark.long
@pytest.mark.parametrize("broken", ["forgets_promises", "leaves_it_half_done"])
def test_broken_acceptors_are_caught(broken: str) -> None:
    core = f"tests.support.faulty.broken_dynamo:{broken}"
    assert not all(is_linearizable(contended_history(seed, core)) for seed in range(10))
