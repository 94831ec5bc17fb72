"""Merging versions: algebraic laws, with causal histories as the oracle."""

from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from replication.errors import InvalidRequest
from replication.v1 import storage_pb2
from replication.values.versions import (
    CONTEXT_HOLES_MAX,
    COUNTER_MAX,
    EMPTY_SIBLINGS,
    EMPTY_VECTOR,
    Siblings,
    Version,
    Versions,
    VersionVector,
    decode,
    decode_context,
    encode,
    encode_context,
    make_versioning,
    sibling_change_events,
    siblings_from_single_write,
)
from tests.support.harness.dynamo_cluster import write_name

REPLICAS = ("p", "q", "r")


class KeyModel:
    """One key with three replicas and three clients, tracked both by vectors and by plain sets."""

    def __init__(self, kind: Versions) -> None:
        self.rules = make_versioning(kind)
        self.states = dict.fromkeys(REPLICAS, EMPTY_SIBLINGS)
        self.known: dict[str, frozenset[str]] = dict.fromkeys(REPLICAS, frozenset())
        self.context = dict.fromkeys("abc", EMPTY_VECTOR)
        self.read: dict[str, frozenset[str]] = dict.fromkeys("abc", frozenset())
        self.history: dict[str, frozenset[str]] = {}

    def write(self, client: str, replica: str, timestamp_ns: int = 0) -> None:
        """Write through ``replica`` with the client's context, without replicating."""
        stored = self.states[replica]
        name = f"{client}{len(self.history) + 1}"
        version = Version(
            write_id=storage_pb2.WriteId(client_id=client, sequence=len(self.history) + 1),
            dot=storage_pb2.Dot(actor=replica, counter=stored.vector.max_counter(replica) + 1),
            timestamp_ns=timestamp_ns,
        )
        write, seen = self.rules.accept_write(stored, version, self.context[client])
        self.history[name] = self.read[client] | {name}
        self.states[replica] = self.rules.merge(stored, write)
        self.known[replica] |= self.history[name]
        self.context[client] = seen
        if seen.covers(version.dot.actor, version.dot.counter):
            self.read[client] = self.history[name]

    def get(self, client: str, replica: str) -> None:
        self.context[client] = self.states[replica].seen
        self.read[client] = self.known[replica]

    def sync(self, source: str, target: str) -> None:
        self.states[target] = self.rules.merge(self.states[target], self.states[source])
        self.known[target] |= self.known[source]

    def siblings(self, replica: str) -> set[str]:
        return {write_name(version) for version in self.states[replica].versions.values()}

    def concurrent(self, replica: str) -> set[str]:
        """Return the replica's known writes that no other one supersedes, using only sets."""
        known = self.known[replica]
        return {
            write
            for write in known
            if not any(write in self.history[other] for other in known - {write})
        }


ACTIONS = st.lists(
    st.tuples(
        st.sampled_from(("write", "write", "get", "sync")),
        st.sampled_from("abc"),
        st.sampled_from(REPLICAS),
        st.sampled_from(REPLICAS),
        st.integers(0, 3),
    ),
    max_size=40,
)


def apply_actions(actions: list[tuple[str, str, str, str, int]], kind: Versions) -> KeyModel:
    key = KeyModel(kind)
    for action, client, replica, other, timestamp_ns in actions:
        if action == "write":
            key.write(client, replica, timestamp_ns)
        elif action == "get":
            key.get(client, replica)
        else:
            key.sync(replica, other)
    return key


@pytest.mark.long
@given(ACTIONS)
@settings(max_examples=200)
def test_siblings_are_exactly_the_concurrent_writes(
    actions: list[tuple[str, str, str, str, int]],
) -> None:
    key = apply_actions(actions, Versions.DVV)
    for replica in REPLICAS:
        assert key.siblings(replica) == key.concurrent(replica)


@pytest.mark.long
@given(ACTIONS)
def test_plain_version_vectors_keep_the_concurrent_writes_and_more(
    actions: list[tuple[str, str, str, str, int]],
) -> None:
    key = apply_actions(actions, Versions.VERSION_VECTOR)
    for replica in REPLICAS:
        assert key.siblings(replica) >= key.concurrent(replica)
        assert not key.states[replica].vector.holes


@pytest.mark.parametrize(
    ("kind", "most"), [(Versions.VERSION_VECTOR, 100), (Versions.DVV, 2), (Versions.LWW, 1)]
)
def test_sibling_count_of_two_alternating_writers(kind: Versions, most: int) -> None:
    """Each writes with the context of its last reply: plain version vectors explode."""
    key = KeyModel(kind)
    counts = []
    for turn in range(100):
        key.write("ab"[turn % 2], "p", timestamp_ns=turn + 1)
        counts.append(len(key.siblings("p")))
    assert max(counts) == most


def test_reading_before_writing_avoids_siblings_with_plain_version_vectors() -> None:
    key = KeyModel(Versions.VERSION_VECTOR)
    for turn in range(100):
        key.get("ab"[turn % 2], "p")
        key.write("ab"[turn % 2], "p")
        assert len(key.siblings("p")) == 1


def test_hybrid_clock_is_never_behind_a_timestamp_it_has_seen() -> None:
    rules = make_versioning(Versions.HLC)
    version = Version(dot=storage_pb2.Dot(actor="q", counter=1), timestamp_ns=500)
    rules.merge(EMPTY_SIBLINGS, siblings_from_single_write(version, EMPTY_VECTOR))
    assert rules.timestamp_ns(10, 0) == 501
    assert rules.timestamp_ns(10, 900) == 901
    assert rules.timestamp_ns(5_000, 0) == 5_000


# Plain version vectors are not associative: a merged vector cannot be split again.
ASSOCIATIVE = [kind for kind in Versions if kind is not Versions.VERSION_VECTOR]


@pytest.mark.long
@given(ACTIONS, st.sampled_from(ASSOCIATIVE))
def test_merge_is_commutative_associative_and_idempotent(
    actions: list[tuple[str, str, str, str, int]], kind: Versions
) -> None:
    key = apply_actions(actions, kind)
    merge = key.rules.merge
    p, q, r = (key.states[replica] for replica in REPLICAS)
    assert merge(p, q).is_equivalent(merge(q, p))
    assert merge(merge(p, q), r).is_equivalent(merge(p, merge(q, r)))
    assert merge(p, p) is p
    both = merge(p, q)
    assert merge(both, q) is both
    assert merge(q, both) is both or merge(q, both) is q


@pytest.mark.long
@given(ACTIONS, st.sampled_from(Versions))
def test_replicas_converge_after_a_full_exchange(
    actions: list[tuple[str, str, str, str, int]], kind: Versions
) -> None:
    key = apply_actions(actions, kind)
    for source, target in (("p", "q"), ("q", "r"), ("r", "p"), ("r", "q")):
        key.sync(source, target)
    assert len({encode(key.states[replica]) for replica in REPLICAS}) == 1


@pytest.mark.long
@given(ACTIONS, st.sampled_from(Versions))
def test_siblings_round_trip_through_encoding(
    actions: list[tuple[str, str, str, str, int]], kind: Versions
) -> None:
    for stored in apply_actions(actions, kind).states.values():
        assert decode(encode(stored)).is_equivalent(stored)


@pytest.mark.long
@given(ACTIONS, st.sampled_from("abc"), st.sampled_from(REPLICAS))
def test_write_drops_exactly_what_its_context_covers(
    actions: list[tuple[str, str, str, str, int]], client: str, replica: str
) -> None:
    key = apply_actions(actions, Versions.DVV)
    before, context = key.states[replica].versions, key.context[client]
    key.write(client, replica)
    after = key.states[replica].versions
    assert {dot for dot in before if dot not in after} == {
        dot for dot in before if context.covers(*dot)
    }


def test_two_interleaving_clients_never_make_more_than_two_siblings() -> None:
    """Each writes with the context of its own last write, and never reads (Almeida et al., §1).

    With plain version vectors, every write here becomes a sibling.
    """
    key = KeyModel(Versions.DVV)
    for number in range(100):
        key.write("ab"[number % 2], "p")
        assert len(key.states["p"].versions) <= 2
    assert key.siblings("p") == {"a99", "b100"}


def test_blind_writes_all_become_siblings() -> None:
    key = KeyModel(Versions.DVV)
    for _ in range(10):
        key.context["a"] = EMPTY_VECTOR
        key.read["a"] = frozenset()
        key.write("a", "p")
    assert len(key.states["p"].versions) == 10


def test_greater_timestamp_wins_regardless_of_causality() -> None:
    """A write with a slow clock loses even to a version that its client had read."""
    key = KeyModel(Versions.LWW)
    key.write("a", "p", timestamp_ns=500)
    key.sync("p", "q")
    key.get("b", "q")
    key.write("b", "q", timestamp_ns=400)
    key.sync("q", "p")
    assert key.siblings("p") == key.siblings("q") == {"a1"}


def test_timestamp_ties_are_broken_identically_on_all_replicas() -> None:
    key = KeyModel(Versions.LWW)
    key.write("a", "p", timestamp_ns=7)
    key.write("b", "q", timestamp_ns=7)
    key.sync("p", "q")
    key.sync("q", "p")
    assert key.siblings("p") == key.siblings("q") == {"b2"}


def test_dropped_version_is_reported_only_if_the_winner_had_not_seen_it() -> None:
    key = KeyModel(Versions.LWW)
    key.write("a", "p", timestamp_ns=1)
    first = key.states["p"]
    key.write("a", "p", timestamp_ns=2)  # has read its own write
    assert list(sibling_change_events("k", first, key.states["p"])) == []
    second = key.states["p"]
    key.write("b", "p", timestamp_ns=3)  # has read nothing
    (event,) = sibling_change_events("k", second, key.states["p"])
    assert write_name(event.version_dropped.dropped) == "a2"
    assert write_name(event.version_dropped.winner) == "b3"


def test_timestamps_of_a_node_grow_while_its_clock_steps_back() -> None:
    rules = make_versioning(Versions.LWW)
    assert [rules.timestamp_ns(wall, 0) for wall in (10, 5, 5, 20)] == [10, 11, 12, 20]


def test_dots_of_last_write_wins_are_never_reused() -> None:
    """The loser's dot is gone from the versions, not from the vector."""
    key = KeyModel(Versions.LWW)
    key.write("a", "p", timestamp_ns=1)
    key.write("b", "q", timestamp_ns=9)
    key.sync("q", "p")
    assert key.siblings("p") == {"b2"}
    key.write("c", "p", timestamp_ns=10)
    assert list(key.states["p"].versions) == [("p", 2)]


def test_write_with_two_dots_is_shown_once() -> None:
    write_id = storage_pb2.WriteId(client_id="a", sequence=1)
    siblings: Siblings = EMPTY_SIBLINGS
    for actor in ("q", "p"):
        version = Version(write_id=write_id, dot=storage_pb2.Dot(actor=actor, counter=1))
        siblings = make_versioning(Versions.DVV).merge(
            siblings, siblings_from_single_write(version, EMPTY_VECTOR)
        )
    (shown,) = siblings.distinct_versions()
    assert shown.dot.actor == "p"
    assert siblings.seen.tops == {"p": 1, "q": 1}


def test_context_of_another_key_is_refused() -> None:
    context = encode_context("kiwi", VersionVector({"p": 3}))
    assert decode_context("kiwi", context) == VersionVector({"p": 3})
    with pytest.raises(InvalidRequest, match="another key"):
        decode_context("plum", context)


def test_malformed_contexts_are_refused() -> None:
    rng = Random(1)
    refused = 0
    for _ in range(200):
        data = rng.randbytes(rng.randint(1, 30))
        try:
            decode_context("kiwi", data)
        except InvalidRequest:
            refused += 1
    assert refused == 200
    with pytest.raises(InvalidRequest):
        decode_context("kiwi", encode_context("kiwi", VersionVector({"p": COUNTER_MAX + 1})))


@pytest.mark.long
def test_context_of_a_client_that_never_reads_stays_small() -> None:
    vector = VersionVector({})
    for counter in range(1, 1200, 2):
        vector = vector.with_dot("p", counter)
        context = encode_context("kiwi", vector)
        vector = decode_context("kiwi", context)
    assert len(vector.holes["p"]) == 2 * CONTEXT_HOLES_MAX
    assert len(context) < 2048
    assert vector.covers("p", 1199)
    assert not vector.covers("p", 1198)


def test_a_plain_vector_replaces_what_was_read_although_the_context_is_a_copy() -> None:
    model = KeyModel(Versions.VERSION_VECTOR)
    model.write("a", "p")
    model.context["a"] = decode_context("k", encode_context("k", model.context["a"]))
    model.write("a", "p")
    assert len(model.siblings("p")) == 1
