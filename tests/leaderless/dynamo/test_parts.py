"""Chunked transfers complete despite late, duplicated and lost messages.

There are three kinds: a joining node fetches partitions, a returning node receives hints, and a
stale node runs anti-entropy. In each of them, n4 starts without any data.
"""

from collections.abc import Callable
from random import Random

import pytest
from google.protobuf.message import Message

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.settings import Hints
from replication.protocol import Effect, NodeId, Send
from replication.running.client.command import replace_member_request as replace_member
from tests.support.harness.dynamo_cluster import MS, SECOND, Cluster, put

LinkFilter = Callable[[NodeId, NodeId], bool]

KEYS = [f"k{number}" for number in range(24)]
VALUE = bytes(30_000)  # three fill a chunk
RATE = 400_000


class ReorderingCluster(Cluster):
    """Shuffles messages, and redelivers old ones to n4 after it has asked for other data."""

    def __init__(self, *args: object, **kwargs: object) -> None:
        self.rng, self.past = Random(7), list[tuple[NodeId, NodeId, Message]]()
        super().__init__(*args, **kwargs)  # type: ignore[arg-type]

    def apply_effects(self, node: NodeId, effects: list[Effect]) -> None:
        super().apply_effects(node, effects)
        for effect in effects:
            if isinstance(effect, Send) and effect.to == "n4" and effect.message.ByteSize() > 99:
                self.past.append((node, "n4", effect.message))

    def deliver(self, *, only: LinkFilter = lambda one, other: True) -> None:
        self.queue += self.rng.choices(self.past, k=2) if self.past else []
        self.rng.shuffle(self.queue)
        super().deliver(only=only)


def write(cluster: Cluster, at: NodeId, number: int) -> None:
    body = put(KEYS[number], f"a{number + 1}")
    body.value = VALUE
    cluster.write(at, body)


def via_partition_transfer(kind: type[Cluster]) -> Cluster:
    """Return a cluster where n4 replaces the lost n3, and each key has one remaining copy."""
    settings = DynamoSettings(
        hints=Hints.OFF, anti_entropy_ns=0, partitions=4, transfer_bytes_per_s=RATE
    )
    cluster = kind(settings, ("n1", "n2", "n3"), spares=("n4",))
    cluster.blocked_links = {("n1", "n2"), ("n2", "n1")}
    for number in range(len(KEYS)):
        write(cluster, ("n1", "n2")[number % 2], number)
    cluster.stop("n3")
    cluster.heal()
    cluster.run(SECOND)
    cluster.send("n1", replace_member("n3", "n4"), timeout_ns=60 * SECOND)
    return cluster


def cluster_after_n4_outage(kind: type[Cluster], settings: DynamoSettings) -> Cluster:
    cluster = kind(settings, ("n1", "n2", "n4"))
    cluster.stop("n4")
    cluster.run(SECOND)
    for number in range(len(KEYS)):
        write(cluster, "n1", number)
    cluster.start("n4")
    return cluster


def via_hinted_handoff(kind: type[Cluster]) -> Cluster:
    return cluster_after_n4_outage(kind, DynamoSettings(anti_entropy_ns=0, hint_bytes_per_s=RATE))


def via_anti_entropy(kind: type[Cluster]) -> Cluster:
    settings = DynamoSettings(
        hints=Hints.OFF, anti_entropy_ns=200 * MS, anti_entropy_bytes_per_s=RATE
    )
    return cluster_after_n4_outage(kind, settings)


def keys_on_n4(cluster: Cluster) -> int:
    return sum(bool(cluster.stored_writes("n4", key)) for key in KEYS)


def run_until_partly_transferred(cluster: Cluster) -> None:
    """Advance time until n4 has received some chunks, but not all."""
    while not keys_on_n4(cluster):
        cluster.run(10 * MS)
    assert keys_on_n4(cluster) < len(KEYS)


transfer_kinds = pytest.mark.parametrize(
    "begin", [via_partition_transfer, via_hinted_handoff, via_anti_entropy]
)
StartTransfer = Callable[[type[Cluster]], Cluster]


@pytest.mark.long
@transfer_kinds
@pytest.mark.parametrize("restarted", [["n4"], ["n1", "n2"]], ids=["receiver", "senders"])
def test_transfer_resumes_after_a_restart(begin: StartTransfer, restarted: list[NodeId]) -> None:
    cluster = begin(Cluster)
    run_until_partly_transferred(cluster)
    for node in restarted:
        cluster.stop(node)
        cluster.run(50 * MS)
        cluster.start(node)
    cluster.run(10 * SECOND)
    assert keys_on_n4(cluster) == len(KEYS)


@pytest.mark.long
@pytest.mark.parametrize(
    ("begin", "wiped"),
    [
        (via_partition_transfer, False),
        (via_partition_transfer, True),
        (via_hinted_handoff, False),
        (via_anti_entropy, False),
        (via_anti_entropy, True),
    ],
)
def test_late_or_duplicate_chunks_are_not_taken_for_other_chunks(
    begin: StartTransfer, wiped: bool
) -> None:
    """This includes chunks sent to an earlier process lifetime whose disk was wiped."""
    cluster = begin(ReorderingCluster)
    run_until_partly_transferred(cluster)
    cluster.stop("n4")
    if wiped:
        cluster.disks["n4"].spaces.clear()
    cluster.start("n4")
    cluster.run(10 * SECOND)
    assert keys_on_n4(cluster) == len(KEYS)


def test_late_acknowledgement_does_not_clear_a_later_hint() -> None:
    """The first hint expires in flight, and n4 misses the next write of the key as well."""
    settings = DynamoSettings(
        anti_entropy_ns=0, hint_expiry_ns=2 * SECOND, write_timeout_ns=5 * SECOND
    )
    cluster = Cluster(settings, ("n1", "n2", "n4"))
    cluster.isolate("n4")
    cluster.run(SECOND)
    context = cluster.write("n1", put("k", "a1")).context
    cluster.run(1500 * MS)
    cluster.blocked_links = {("n1", "n4")}
    cluster.effects["n1"].clear()
    cluster.run(400 * MS)
    [hint] = [
        effect.message
        for effect in cluster.effects["n1"]
        if isinstance(effect, Send) and effect.message.batch.stores  # type: ignore[attr-defined]
    ]
    cluster.isolate("n4")
    cluster.run(SECOND)
    assert cluster.events_of_kind("hint_expired")
    cluster.write("n1", put("k", "a2", context))
    cluster.heal()
    cluster.queue = [("n1", "n4", hint)]
    cluster.deliver()
    assert cluster.stored_writes("n4", "k") == ["a1"]
    cluster.run(SECOND)
    assert cluster.stored_writes("n4", "k") == ["a2"]
