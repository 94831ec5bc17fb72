"""CRDT counters and sets under concurrent updates, retries and node failures.

"acorn" is stored on n1, n2 and n3 of five nodes.
"""

from dataclasses import dataclass, field
from functools import reduce
from itertools import permutations
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from leaderless.dynamo import DynamoSettings, backend
from leaderless.dynamo.settings import Hints
from replication.errors import InvalidRequest, Overloaded
from replication.protocol import Backend, validate_request
from replication.v1 import storage_pb2
from replication.values import counters_and_sets
from replication.values.versions import (
    EMPTY_SIBLINGS,
    EMPTY_VECTOR,
    DottedVersionVectors,
    Siblings,
    Version,
    Versions,
    VersionVector,
    decode,
    encode,
)
from tests.support.harness.dynamo_cluster import SECOND, Cluster, delete, put

KEY = "acorn"
ACTORS = ("n1", "n2", "n3")
NO_ANTI_ENTROPY = DynamoSettings(anti_entropy_ns=0)  # only reads repair replicas


def update(
    kind: storage_pb2.Update.ValueType, value: str, name: str, context: bytes = b"", w: int = 0
) -> storage_pb2.PutRequest:
    body = put(KEY, name, context, w)
    body.value, body.update = value.encode(), kind
    return body


def increment(name: str, amount: int = 1, w: int = 0) -> storage_pb2.PutRequest:
    return update(counters_and_sets.INCREMENT, str(amount), name, w=w)


def add(element: str, name: str, w: int = 0) -> storage_pb2.PutRequest:
    return update(counters_and_sets.ADD, element, name, w=w)


def read_value(cluster: Cluster, node: str = "n3", r: int = 3) -> str:
    """Return the value that a read returns; a counter or set is a single version."""
    versions = cluster.read(node, KEY, r=r).versions
    live = [version.value.decode() for version in versions if not version.tombstone]
    assert len(versions) <= 1
    return "".join(live)


# The data types alone.


@dataclass
class Replicas:
    """Three replicas without messaging, and a model of their expected state."""

    states: dict[str, Siblings] = field(
        default_factory=lambda: dict.fromkeys(ACTORS, EMPTY_SIBLINGS)
    )
    counted: dict[int, int] = field(default_factory=dict)  # by number of the write
    tags: dict[int, str] = field(default_factory=dict)  # of additions: their element
    knows: dict[str, set[int]] = field(default_factory=lambda: {actor: set() for actor in ACTORS})
    removed: dict[str, set[int]] = field(default_factory=lambda: {actor: set() for actor in ACTORS})

    def apply(
        self, actor: str, body: storage_pb2.PutRequest, context: VersionVector | None = None
    ) -> VersionVector:
        """Apply an update; return the client's new context. By default it has read everything."""
        stored = self.states[actor]
        context = stored.vector if context is None else context
        version = counters_and_sets.find_applied_update(stored, body, actor)
        if version is None:
            version = Version(
                value=counters_and_sets.updated_value(stored, body, actor),
                tombstone=body.update == counters_and_sets.REMOVE,
                write_id=body.write_id,
                dot=storage_pb2.Dot(actor=actor, counter=stored.vector.max_counter(actor) + 1),
                update=body.update,
            )
        write = counters_and_sets.build_update_write(stored, version, body.value, context)
        self.states[actor] = DottedVersionVectors().merge(stored, decode(encode(write)))
        return context.with_dot(version.dot.actor, version.dot.counter)

    def perform(self, number: int, step: tuple[str, str, str, int]) -> None:
        """Increment, add, remove what the replica knows of, or merge into another replica."""
        what, actor, other, which = step
        element = "abc"[which % 3]
        if what == "increment":
            self.counted[number] = which - 3
            self.apply(actor, increment(f"x{number}", which - 3))
        elif what == "add":
            self.tags[number] = element
            self.knows[actor].add(number)
            self.apply(actor, add(element, f"x{number}"))
        elif what == "remove":
            mine = {tag for tag in self.knows[actor] if self.tags[tag] == element}
            self.removed[actor] |= mine
            self.apply(actor, update(counters_and_sets.REMOVE, element, f"x{number}"))
        else:
            self.states[other] = DottedVersionVectors().merge(
                self.states[other], self.states[actor]
            )
            self.knows[other] |= self.knows[actor]
            self.removed[other] |= self.removed[actor]

    def expected(self, actor: str) -> list[str]:
        """Return the elements of which an addition is known here, and no removal of it is."""
        return sorted({self.tags[tag] for tag in self.knows[actor] - self.removed[actor]})


def elements_of(siblings: Siblings) -> list[str]:
    sets = [
        version
        for version in counters_and_sets.visible_versions(siblings)
        if version.update == counters_and_sets.ADD
    ]
    return sets[0].value.decode().split(",") if sets else []


steps = st.lists(
    st.tuples(
        st.sampled_from(["increment", "add", "remove", "merge"]),
        st.sampled_from(ACTORS),
        st.sampled_from(ACTORS),
        st.integers(0, 8),
    ),
    max_size=25,
)


@pytest.mark.long
@given(steps)
def test_replicas_with_the_same_updates_converge_to_the_model(
    drawn: list[tuple[str, str, str, int]],
) -> None:
    replicas = Replicas()
    for number, step in enumerate(drawn, 1):
        replicas.perform(number, step)
    for actor in ACTORS:
        assert elements_of(replicas.states[actor]) == replicas.expected(actor)
    merge = DottedVersionVectors().merge
    states = list(replicas.states.values())
    merged = [reduce(merge, order) for order in permutations(states)]
    assert len({encode(state) for state in merged}) == 1, "commutative"
    one, two, three = states
    assert merge(merge(one, two), three).is_equivalent(merge(one, merge(two, three))), "associative"
    assert all(merge(merged[0], state) is merged[0] for state in states), "idempotent"
    assert counters_and_sets.counter_total(merged[0]) == sum(replicas.counted.values())
    tags = set().union(*replicas.knows.values()) - set().union(*replicas.removed.values())
    assert elements_of(merged[0]) == sorted({replicas.tags[tag] for tag in tags})


@pytest.mark.long
@given(
    st.lists(
        st.tuples(
            st.sampled_from(["read", "add", "remove", "merge"]),
            st.sampled_from("xyz"),
            st.sampled_from(ACTORS),
            st.sampled_from(ACTORS),
            st.sampled_from("ab"),
        ),
        max_size=25,
    )
)
def test_removal_covers_exactly_the_additions_its_client_has_read_or_made(
    drawn: list[tuple[str, str, str, str, str]],
) -> None:
    """Other additions stay, even if the replica knows them (Shapiro et al., §3.3.5)."""
    replicas = Replicas()
    contexts = dict.fromkeys("xyz", EMPTY_VECTOR)
    seen: dict[str, set[int]] = {client: set() for client in "xyz"}
    for number, (what, client, actor, other, element) in enumerate(drawn, 1):
        stored, context = replicas.states[actor], contexts[client]
        if what == "read":
            contexts[client] = context.join(stored.vector)
            seen[client] |= replicas.knows[actor]
        elif what == "add":
            replicas.tags[number] = element
            replicas.knows[actor].add(number)
            seen[client].add(number)
            contexts[client] = replicas.apply(actor, add(element, f"{client}{number}"), context)
        elif what == "remove" and stored.vector.includes(context):
            mine = {tag for tag in seen[client] if replicas.tags[tag] == element}
            replicas.removed[actor] |= mine
            body = update(counters_and_sets.REMOVE, element, f"{client}{number}")
            contexts[client] = replicas.apply(actor, body, context)
        elif what == "merge":
            replicas.perform(number, ("merge", actor, other, 0))
        assert elements_of(replicas.states[actor]) == replicas.expected(actor)


def test_element_added_repeatedly_by_one_client_is_stored_once() -> None:
    """A client has seen its own additions, even if it never reads."""
    replicas = Replicas()
    for number in range(1, 100):
        replicas.apply("n1", add("milk", f"x{number}"), EMPTY_VECTOR)
    assert len(replicas.states["n1"].versions) == 1


@given(st.lists(st.tuples(st.sampled_from(ACTORS), st.integers(1, 20), st.booleans())))
def test_retried_increment_counts_once(
    attempts: list[tuple[str, int, bool]],
) -> None:
    """This holds at any coordinator, whether or not it has seen the earlier attempts."""
    replicas = Replicas()
    for number, (actor, write, heard) in enumerate(attempts, 1):
        if heard:
            for other in ACTORS:
                replicas.perform(number, ("merge", other, actor, 0))
        replicas.apply(actor, increment(f"x{write}", write))
    merged = reduce(DottedVersionVectors().merge, replicas.states.values())
    assert counters_and_sets.counter_total(merged) == sum({write for _, write, _ in attempts})


def test_counter_stays_small_and_loses_no_increment() -> None:
    """It keeps the sum of all increments, but the write ids of only the latest."""
    replicas = Replicas()
    for number in range(1, 200):
        replicas.apply("n1", increment(f"x{number}", number))
        replicas.apply("n2", increment(f"y{number}", number))
    merged = reduce(DottedVersionVectors().merge, replicas.states.values())
    assert counters_and_sets.counter_total(merged) == 2 * sum(range(1, 200))
    assert len(merged.versions) == 2
    assert not merged.vector.holes
    assert len(encode(merged)) < 2 * counters_and_sets.RECENT_INCREMENTS_MAX * 20
    before = replicas.states["n1"]
    replicas.apply("n1", increment(f"x{200 - counters_and_sets.RECENT_INCREMENTS_MAX}"))
    assert replicas.states["n1"].is_equivalent(before), (
        "a retry of the oldest listed increment is recognised"
    )


# In a cluster.


def test_a_counter_counts_on_both_sides_of_a_partition() -> None:
    cluster = Cluster(NO_ANTI_ENTROPY)
    cluster.isolate("n1")
    for number in range(1, 6):
        cluster.write("n1", increment(f"a{number}", w=1))
        cluster.write("n2", increment(f"b{number}", 10))
    assert read_value(cluster, "n1", r=1) == "5"
    cluster.heal()
    cluster.run(SECOND)
    assert read_value(cluster) == "55"
    assert not cluster.events_of_kind("siblings_created"), "counters need no conflict resolution"


def test_addition_wins_over_a_concurrent_removal() -> None:
    cluster = Cluster(NO_ANTI_ENTROPY)
    cluster.write("n1", add("milk", "a1", w=3))
    cluster.write("n1", add("eggs", "a2", w=3))
    context = cluster.read("n2", KEY).context
    cluster.isolate("n1")
    cluster.write("n1", add("milk", "a3", w=1))
    cluster.write("n2", update(counters_and_sets.REMOVE, "milk", "b1", context))
    cluster.write("n2", update(counters_and_sets.REMOVE, "eggs", "b2", context))
    assert read_value(cluster, "n2", r=2) == ""
    cluster.heal()
    cluster.run(SECOND)
    assert read_value(cluster) == "milk", "b1 had not read a3"


def test_removal_covers_only_what_its_client_has_read() -> None:
    cluster = Cluster(NO_ANTI_ENTROPY)
    cluster.write("n1", add("milk", "a1"))
    cluster.write("n1", update(counters_and_sets.REMOVE, "milk", "b1"))
    assert read_value(cluster) == "milk", "an empty context removes nothing"
    context = cluster.read("n2", KEY).context
    cluster.write("n1", update(counters_and_sets.REMOVE, "milk", "b2", context))
    assert read_value(cluster) == ""
    cluster.write("n2", add("milk", "a2"))
    cluster.write("n3", update(counters_and_sets.REMOVE, "milk", "b2", context))
    assert read_value(cluster) == "milk", "a retried removal keeps later additions"


def test_removal_keeps_an_unread_addition_by_another_client() -> None:
    cluster = Cluster(NO_ANTI_ENTROPY)
    cluster.write("n1", add("milk", "a1"))
    context = cluster.write("n1", add("milk", "b1")).context
    cluster.write("n1", update(counters_and_sets.REMOVE, "milk", "b2", context))
    assert read_value(cluster) == "milk", "b had not read a's addition"


@pytest.mark.parametrize("second", ["b1", "c1"], ids=["a retry", "another client"])
def test_acknowledged_removal_reaches_its_quorum_after_a_failed_one(second: str) -> None:
    """The first removal reaches only n1, which no longer stores the addition afterwards."""
    cluster = Cluster(DynamoSettings(anti_entropy_ns=0, hints=Hints.OFF))
    cluster.write("n1", add("milk", "a1", w=3))
    cluster.write("n1", add("eggs", "a2", w=3))
    context = cluster.read("n2", KEY).context
    cluster.isolate("n1")
    cluster.send("n1", update(counters_and_sets.REMOVE, "milk", "b1", context))
    cluster.run(SECOND)
    cluster.heal()
    cluster.run(SECOND)
    cluster.write("n1", update(counters_and_sets.REMOVE, "milk", second, context))
    cluster.isolate("n1")
    assert read_value(cluster, "n2", r=2) == "eggs"


def test_removal_is_refused_by_a_replica_that_lacks_its_context() -> None:
    """The replica cannot determine which versions in the context belong to the element."""
    cluster = Cluster(NO_ANTI_ENTROPY)
    cluster.blocked_links |= {("n1", "n3"), ("n2", "n3")}
    cluster.write("n1", add("milk", "a1"))
    context = cluster.read("n1", KEY).context
    refusal = cluster.result("n3", update(counters_and_sets.REMOVE, "milk", "b1", context, w=1))
    assert isinstance(refusal, Overloaded)
    cluster.heal()
    assert read_value(cluster) == "milk"


@pytest.mark.parametrize("second", ["n1", "n2", "n3"])
def test_retried_increment_counts_once_at_any_coordinator(second: str) -> None:
    """The first attempt reaches only n1, and the second is accepted while n1 is isolated."""
    cluster = Cluster(NO_ANTI_ENTROPY)
    cluster.write("n2", increment("b1", 100, w=3))
    cluster.isolate("n1")
    cluster.send("n1", increment("a1", 7))
    cluster.run(SECOND)
    cluster.write(second, increment("a1", 7, w=1))
    cluster.heal()
    cluster.run(SECOND)
    assert read_value(cluster) == "107"
    for number in range(2, 2 * counters_and_sets.RECENT_INCREMENTS_MAX):
        cluster.write(("n1", "n2", "n3")[number % 3], increment(f"a{number}", 0))
    assert read_value(cluster) == "107", "later increments do not change that"


def test_increment_survives_a_restart_of_its_coordinator() -> None:
    """After a restart n1 is a new actor, since it may have lost its earlier tally."""
    cluster = Cluster(NO_ANTI_ENTROPY)
    for life in range(3):
        cluster.write("n1", increment(f"a{life + 1}"))
        cluster.stop("n1")
        if life == 1:
            cluster.disks["n1"].spaces.clear()
        cluster.start("n1")
        cluster.run(SECOND)
    assert read_value(cluster) == "3"


def test_increment_context_does_not_cover_increments_of_other_clients() -> None:
    cluster = Cluster(NO_ANTI_ENTROPY)
    cluster.write("n1", increment("a1"))
    context = cluster.write("n1", increment("b1")).context
    cluster.write("n1", put(KEY, "b2", context))
    versions = cluster.read("n2", KEY).versions
    assert [version.value for version in versions] == [b"b2", b"2"]


def test_deleted_set_starts_empty() -> None:
    cluster = Cluster(NO_ANTI_ENTROPY)
    for number, element in enumerate("abc", 1):
        cluster.write("n1", add(element, f"a{number}"))
    context = cluster.read("n2", KEY).context
    assert isinstance(cluster.result("n1", delete(KEY, "b1", context)), storage_pb2.DeleteResponse)
    assert read_value(cluster) == ""
    cluster.write("n2", add("d", "a4"))
    assert read_value(cluster) == "d"


def test_set_elements_do_not_count_toward_sibling_limits() -> None:
    cluster = Cluster(DynamoSettings(siblings_warn=2, siblings_max=3))
    for number in range(1, 10):
        cluster.write(("n1", "n2")[number % 2], add(f"e{number}", f"a{number}"))
    assert read_value(cluster) == ",".join(f"e{number}" for number in range(1, 10))
    assert not cluster.events_of_kind("siblings_created")
    assert not cluster.events_of_kind("siblings_excessive")


@pytest.mark.parametrize("body", [increment("a1", 2**40), add("a,b", "a1"), add("", "a1")])
def test_malformed_update_is_refused(body: storage_pb2.PutRequest) -> None:
    assert isinstance(Cluster(NO_ANTI_ENTROPY).result("n1", body), InvalidRequest)


def test_updates_are_refused_unless_the_settings_support_counters_and_sets() -> None:
    def problem(asked: Backend, settings: Any, body: storage_pb2.PutRequest) -> str | None:
        return validate_request(asked, asked.promises(settings, 3), body)

    assert problem(backend, DynamoSettings(), increment("a1")) is None
    for kind in Versions:
        if kind is not Versions.DVV:
            refusal = problem(backend, DynamoSettings(versions=kind), increment("a1"))
            assert refusal == "dynamo with these settings has no counters and sets"
            assert problem(backend, DynamoSettings(versions=kind), put(KEY, "a1")) is None
