"""Versioning schemes compared, sibling resolution on read, and sibling limits.

"acorn" is stored on n1, n2 and n3 of five nodes.
"""

from dataclasses import replace

import pytest

from leaderless.dynamo import DynamoSettings, backend
from leaderless.dynamo.settings import Resolve, resolve_siblings
from replication.errors import InvalidRequest
from replication.v1 import storage_pb2
from replication.values.versions import Versions
from tests.support.harness.dynamo_cluster import SECOND, Cluster, delete, put, write_name

KEY = "acorn"


def write_names(response: storage_pb2.GetResponse) -> list[str]:
    return sorted(write_name(version) for version in response.versions)


def cluster_with_siblings(settings: DynamoSettings, *values: bytes) -> Cluster:
    """Return a cluster in which each value was written without reading the others."""
    cluster = Cluster(settings)
    for number, value in enumerate(values):
        body = put(KEY, f"{'abc'[number]}1")
        body.value = value
        cluster.write(("n1", "n2", "n3")[number], body)
        cluster.run(SECOND)
    return cluster


@pytest.mark.parametrize(
    ("kind", "left"), [(Versions.LWW, ["a1"]), (Versions.HLC, ["b1"]), (Versions.DVV, ["b1"])]
)
def test_fast_clock_beats_a_causally_later_write_only_with_wall_clocks(
    kind: Versions, left: list[str]
) -> None:
    """The reader's context carries the timestamp: n2 never stored the version that it overrides."""
    cluster = Cluster(DynamoSettings(versions=kind, anti_entropy_ns=0))
    cluster.wall_offset_ns["n1"] = 5 * SECOND
    cluster.isolate("n2")
    cluster.write("n1", put(KEY, "a1"))
    context = cluster.read("n1", KEY).context
    cluster.heal()
    cluster.run(SECOND)
    cluster.blocked_links |= {("n1", "n2"), ("n3", "n2")}
    number = cluster.send("n2", put(KEY, "b1", context, w=1))
    assert isinstance(cluster.replies[number], storage_pb2.PutResponse)
    cluster.deliver()
    cluster.heal()
    assert write_names(cluster.read("n3", KEY, r=3)) == left


def test_concurrent_writes_are_lost_with_a_hybrid_clock_too() -> None:
    cluster = Cluster(DynamoSettings(versions=Versions.HLC))
    one, other = cluster.send("n1", put(KEY, "a1")), cluster.send("n2", put(KEY, "b1"))
    cluster.deliver()
    assert {one, other} <= set(cluster.replies)
    assert len(write_names(cluster.read("n3", KEY, r=3))) == 1
    assert cluster.events_of_kind("version_dropped")


@pytest.mark.parametrize(("kind", "most"), [(Versions.VERSION_VECTOR, 40), (Versions.DVV, 2)])
def test_sibling_count_of_two_clients_that_never_read(kind: Versions, most: int) -> None:
    """Each client writes through n1 with the context of its own last reply."""
    cluster = Cluster(DynamoSettings(versions=kind))
    contexts = {"a": b"", "b": b""}
    for turn in range(40):
        client = "ab"[turn % 2]
        body = put(KEY, f"{client}{turn // 2 + 1}", contexts[client])
        contexts[client] = cluster.write("n1", body).context
    assert len(write_names(cluster.read("n2", KEY, r=3))) == most


def test_sibling_limits_trigger_a_warning_and_then_a_refusal() -> None:
    settings = DynamoSettings(siblings_warn=3, siblings_max=5)
    cluster = Cluster(settings)
    for number in range(1, 6):
        cluster.write("n1", put(KEY, f"a{number}"))
    warned = [
        event.siblings_excessive for event in cluster.events_of_kind("siblings_excessive", "n1")
    ]
    assert [(warning.siblings, warning.refused) for warning in warned] == [(4, False)]
    assert isinstance(cluster.result("n1", put(KEY, "a6")), InvalidRequest)
    refused = cluster.events_of_kind("siblings_excessive", "n1")[-1].siblings_excessive
    assert (refused.siblings, refused.refused) == (5, True)
    context = cluster.read("n1", KEY, r=3).context
    cluster.write("n1", put(KEY, "a6", context))


@pytest.mark.parametrize(
    ("resolve", "shown", "resolved"),
    [
        (Resolve.SIBLINGS, ["a1", "b1", "c1"], None),
        (Resolve.LWW, ["c1"], b"ham"),
        (Resolve.MAX, ["b1"], b"jam\nbread"),
        (Resolve.UNION, ["a1", "b1", "c1"], b"bread\negg\nham\njam"),
    ],
)
def test_read_resolves_siblings_as_configured(
    resolve: Resolve, shown: list[str], resolved: bytes | None
) -> None:
    cluster = cluster_with_siblings(
        DynamoSettings(resolve=resolve), b"egg\nham", b"jam\nbread", b"ham"
    )
    read = cluster.read("n2", KEY, r=3)
    assert write_names(read) == shown
    assert (read.resolved if read.HasField("resolved") else None) == resolved
    cluster.write("n3", put(KEY, "c2", read.context))
    assert write_names(cluster.read("n1", KEY, r=3)) == ["c2"]


def test_delete_can_win_by_timestamp_but_never_by_value() -> None:
    for resolve, shown in ((Resolve.LWW, ["b1"]), (Resolve.MAX, ["a1"])):
        cluster = cluster_with_siblings(DynamoSettings(resolve=resolve), b"egg")
        cluster.result("n2", delete(KEY, "b1"))
        assert write_names(cluster.read("n3", KEY, r=3)) == shown


def test_key_with_only_tombstones_is_not_resolved() -> None:
    tombstone = storage_pb2.Version(tombstone=True)
    for resolve in Resolve:
        assert resolve_siblings(resolve, [tombstone]) == ([tombstone], None)


def test_resolve_is_refused_with_last_write_wins() -> None:
    for kind in (Versions.LWW, Versions.HLC):
        (problem,) = DynamoSettings(versions=kind, resolve=Resolve.UNION).problems(5)
        assert problem.startswith(f"resolve is union and versions is {kind}")


def test_guarantees_describe_what_each_scheme_loses() -> None:
    default = DynamoSettings()
    hybrid = backend.promises(replace(default, versions=Versions.HLC), 3).sentence
    assert "hybrid-clock timestamp wins" in hybrid
    assert (
        "superseded versions are kept"
        in backend.promises(replace(default, versions=Versions.VERSION_VECTOR), 3).sentence
    )
    by_value = backend.promises(replace(default, resolve=Resolve.MAX), 3).sentence
    assert "overwrites the others" in by_value
    assert "may return an older, greater value" in by_value
    latest = backend.promises(replace(default, resolve=Resolve.LWW), 3).sentence
    assert "or one that overrides it" in latest
