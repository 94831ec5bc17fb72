"""What one node sends another in parts ends whole, whatever comes late, twice or not at all.

A node that joins fetches its partitions, one that was away gets its hints, and one that has missed
writes compares its trees. "n4" is the one who lacks everything, in each of the three.
"""

from collections.abc import Callable
from random import Random

import pytest
from google.protobuf.message import Message

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.settings import Hints
from replication.client.command import replace as replace_member
from replication.protocol import Effect, NodeId, Send
from tests.support.harness.dynamo_cluster import MS, SECOND, Cluster, put

Rule = Callable[[NodeId, NodeId], bool]

KEYS = [f"k{number}" for number in range(24)]
VALUE = bytes(30_000)  # three make a part
RATE = 400_000


class Unruly(Cluster):
    """Messages come in any order, and n4 gets many again when it has asked for something else."""

    def __init__(self, *given: object, **named: object) -> None:
        self.rng, self.past = Random(7), list[tuple[NodeId, NodeId, Message]]()
        super().__init__(*given, **named)  # type: ignore[arg-type]

    def perform(self, node: NodeId, effects: list[Effect]) -> None:
        super().perform(node, effects)
        for effect in effects:
            if isinstance(effect, Send) and effect.to == "n4" and effect.message.ByteSize() > 99:
                self.past.append((node, "n4", effect.message))

    def deliver(self, *, only: Rule = lambda one, other: True) -> None:
        self.queue += self.rng.choices(self.past, k=2) if self.past else []
        self.rng.shuffle(self.queue)
        super().deliver(only=only)


def write(cluster: Cluster, at: NodeId, number: int) -> None:
    body = put(KEYS[number], f"a{number + 1}")
    body.value = VALUE
    cluster.write(at, body)


def joins(kind: type[Cluster]) -> Cluster:
    """Return a cluster where n4 replaces n3, which was lost. Of each key one copy is left."""
    settings = DynamoSettings(
        hints=Hints.OFF, anti_entropy_ns=0, partitions=4, transfer_bytes_per_s=RATE
    )
    cluster = kind(settings, ("n1", "n2", "n3"), spares=("n4",))
    cluster.cut = {("n1", "n2"), ("n2", "n1")}
    for number in range(len(KEYS)):
        write(cluster, ("n1", "n2")[number % 2], number)
    cluster.stop("n3")
    cluster.heal()
    cluster.run(SECOND)
    cluster.send("n1", replace_member("n3", "n4"), timeout_ns=60 * SECOND)
    return cluster


def was_away(kind: type[Cluster], settings: DynamoSettings) -> Cluster:
    cluster = kind(settings, ("n1", "n2", "n4"))
    cluster.stop("n4")
    cluster.run(SECOND)
    for number in range(len(KEYS)):
        write(cluster, "n1", number)
    cluster.start("n4")
    return cluster


def gets_hints(kind: type[Cluster]) -> Cluster:
    return was_away(kind, DynamoSettings(anti_entropy_ns=0, hint_bytes_per_s=RATE))


def compares(kind: type[Cluster]) -> Cluster:
    settings = DynamoSettings(
        hints=Hints.OFF, anti_entropy_ns=200 * MS, anti_entropy_bytes_per_s=RATE
    )
    return was_away(kind, settings)


def held(cluster: Cluster) -> int:
    return sum(bool(cluster.held("n4", key)) for key in KEYS)


def in_the_middle(cluster: Cluster) -> None:
    """Let the time pass until some parts have come."""
    while not held(cluster):
        cluster.run(10 * MS)
    assert held(cluster) < len(KEYS)


ways = pytest.mark.parametrize("begin", [joins, gets_hints, compares])
Begin = Callable[[type[Cluster]], Cluster]


@ways
@pytest.mark.parametrize("restarted", [["n4"], ["n1", "n2"]], ids=["receiver", "senders"])
def test_it_goes_on_after_a_restart_in_the_middle(begin: Begin, restarted: list[NodeId]) -> None:
    cluster = begin(Cluster)
    in_the_middle(cluster)
    for node in restarted:
        cluster.stop(node)
        cluster.run(50 * MS)
        cluster.start(node)
    cluster.run(10 * SECOND)
    assert held(cluster) == len(KEYS)


@pytest.mark.parametrize(
    ("begin", "wiped"),
    [(joins, False), (joins, True), (gets_hints, False), (compares, False), (compares, True)],
)
def test_parts_that_come_late_or_twice_do_not_stand_for_others(begin: Begin, wiped: bool) -> None:
    """Nor do those that an earlier life was sent, whose disk is lost."""
    cluster = begin(Unruly)
    in_the_middle(cluster)
    cluster.stop("n4")
    if wiped:
        cluster.disks["n4"].spaces.clear()
    cluster.start("n4")
    cluster.run(10 * SECOND)
    assert held(cluster) == len(KEYS)


def test_a_late_confirmation_does_not_stand_for_a_later_hint() -> None:
    """The first hint expires under way, and the next write of the key is missed as well."""
    settings = DynamoSettings(
        anti_entropy_ns=0, hint_expiry_ns=2 * SECOND, write_timeout_ns=5 * SECOND
    )
    cluster = Cluster(settings, ("n1", "n2", "n4"))
    cluster.isolate("n4")
    cluster.run(SECOND)
    context = cluster.write("n1", put("k", "a1")).context
    cluster.run(1500 * MS)
    cluster.cut = {("n1", "n4")}
    cluster.effects["n1"].clear()
    cluster.run(400 * MS)
    [hint] = [
        each.message
        for each in cluster.effects["n1"]
        if isinstance(each, Send) and each.message.batch.stores  # type: ignore[attr-defined]
    ]
    cluster.isolate("n4")
    cluster.run(SECOND)
    assert cluster.told("hint_expired")
    cluster.write("n1", put("k", "a2", context))
    cluster.heal()
    cluster.queue = [("n1", "n4", hint)]
    cluster.deliver()
    assert cluster.held("n4", "k") == ["a1"]
    cluster.run(SECOND)
    assert cluster.held("n4", "k") == ["a2"]
