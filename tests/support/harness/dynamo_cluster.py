"""An in-memory cluster of Dynamo cores in which the test controls message delivery and time."""

from collections.abc import Callable, Iterator, Sequence
from random import Random

from google.protobuf.message import Message

from leaderless.dynamo import DynamoCore, DynamoSettings
from replication.errors import OperationError
from replication.protocol import (
    Effect,
    Erase,
    Instant,
    Membership,
    NodeId,
    Observe,
    Persist,
    Reply,
    Request,
    RequestBody,
    Response,
    Send,
)
from replication.v1 import event_pb2, storage_pb2

MS = 1_000_000
SECOND = 1000 * MS
WALL_NS = 1_700_000_000 * SECOND
FIVE_NODES = ("n1", "n2", "n3", "n4", "n5")

CreateCore = Callable[[Membership, DynamoSettings, Random], DynamoCore]


class Disk:
    """The durable state of one node: a ``Saved`` that applies each ``Persist`` atomically."""

    def __init__(self) -> None:
        self.spaces: dict[str, dict[bytes, bytes]] = {}

    def get(self, space: str, key: bytes) -> bytes | None:
        return self.spaces.get(space, {}).get(key)

    def scan(self, space: str) -> Iterator[tuple[bytes, bytes]]:
        yield from sorted(self.spaces.get(space, {}).items())

    def apply(self, persist: Persist) -> None:
        for write in persist.writes:
            space = self.spaces.setdefault(write.space, {})
            if isinstance(write, Erase):
                for key in [
                    key for key in space if write.start <= key < (write.end or key + b"\0")
                ]:
                    del space[key]
            else:
                space[write.key] = write.value


def write_id(name: str) -> storage_pb2.WriteId:
    """Parse a write name: ``"a3"`` is the third write of client a."""
    return storage_pb2.WriteId(client_id=name[0], sequence=int(name[1:]))


def write_name(version: storage_pb2.Version) -> str:
    return f"{version.write_id.client_id}{version.write_id.sequence}"


def put(
    key: str,
    name: str,
    context: bytes = b"",
    w: int = 0,
    level: storage_pb2.Consistency.ValueType = storage_pb2.CONSISTENCY_UNSPECIFIED,
) -> storage_pb2.PutRequest:
    return storage_pb2.PutRequest(
        key=key,
        value=name.encode(),
        context=context,
        write_id=write_id(name),
        w=w,
        consistency=level,
    )


def delete(key: str, name: str, context: bytes = b"") -> storage_pb2.DeleteRequest:
    return storage_pb2.DeleteRequest(key=key, context=context, write_id=write_id(name))


def get(
    key: str,
    r: int = 0,
    level: storage_pb2.Consistency.ValueType = storage_pb2.CONSISTENCY_UNSPECIFIED,
) -> storage_pb2.GetRequest:
    return storage_pb2.GetRequest(key=key, r=r, consistency=level)


def linearizable_get() -> storage_pb2.GetRequest:
    return storage_pb2.GetRequest(key="acorn", consistency=storage_pb2.CONSISTENCY_LINEARIZABLE)


def compare_and_set(
    client: str, sequence: int, expected: str | None, value: str
) -> storage_pb2.CompareAndSetRequest:
    return storage_pb2.CompareAndSetRequest(
        key="acorn",
        expected=None if expected is None else expected.encode(),
        value=value.encode(),
        write_id=storage_pb2.WriteId(client_id=client, sequence=sequence),
    )


class Cluster:
    """Cores with perfect disks and links that can be blocked. Time advances only in ``run``."""

    def __init__(
        self,
        settings: DynamoSettings | None = None,
        members: Sequence[NodeId] = FIVE_NODES,
        create: CreateCore = DynamoCore,
        spares: Sequence[NodeId] = (),
    ) -> None:
        self.members = tuple(members)  # at the start
        self.settings = settings or DynamoSettings()
        self.create = create
        self.now_ns = 0
        self.wall_offset_ns = dict.fromkeys((*members, *spares), 0)
        self.cores: dict[NodeId, DynamoCore] = {}
        self.disks = {node: Disk() for node in (*members, *spares)}
        self.queue: list[tuple[NodeId, NodeId, Message]] = []
        self.blocked_links: set[tuple[NodeId, NodeId]] = set()  # from, to
        self.replies: dict[int, Response | OperationError] = {}
        self.events: list[tuple[NodeId, event_pb2.Event]] = []
        self.effects: dict[NodeId, list[Effect]] = {node: [] for node in (*members, *spares)}
        self._request_id = 0
        self._starts = 0
        for node in (*members, *spares):
            self.start(node)
        self.deliver()

    def instant(self, node: NodeId) -> Instant:
        return Instant(self.now_ns, WALL_NS + self.now_ns + self.wall_offset_ns[node])

    def start(self, node: NodeId) -> None:
        """Start or restart a node from its disk."""
        self._starts += 1
        core = self.create(Membership(node, self.members), self.settings, Random(self._starts))
        self.cores[node] = core
        self.apply_effects(node, core.start(self.instant(node), self.disks[node]))
        self.apply_effects(node, core.flush(self.instant(node)))

    def stop(self, node: NodeId) -> None:
        """Kill a node. Messages from it stay in flight; messages to it are lost."""
        del self.cores[node]
        self.queue = [message for message in self.queue if message[1] != node]

    def isolate(self, *nodes: NodeId) -> None:
        """Partition ``nodes`` from all other nodes."""
        for node in nodes:
            for other in self.disks:
                if other not in nodes:
                    self.blocked_links |= {(node, other), (other, node)}

    def heal(self) -> None:
        self.blocked_links.clear()

    def send(self, node: NodeId, body: RequestBody, timeout_ns: int = SECOND) -> int:
        """Submit an operation and flush without delivering anything; return its request id."""
        self._request_id += 1
        request = Request(body, self.now_ns + timeout_ns)
        core = self.cores[node]
        self.apply_effects(node, core.submit(self.instant(node), self._request_id, request))
        self.apply_effects(node, core.flush(self.instant(node)))
        return self._request_id

    def result(self, node: NodeId, body: RequestBody) -> Response | OperationError:
        """Submit an operation, then deliver messages and advance time until it is answered."""
        number = self.send(node, body)
        self.deliver()
        for _ in range(50):
            if number in self.replies:
                break
            self.run(20 * MS)
        return self.replies[number]

    def read(self, node: NodeId, key: str, r: int = 0) -> storage_pb2.GetResponse:
        response = self.result(node, get(key, r))
        assert isinstance(response, storage_pb2.GetResponse), response
        return response

    def write(self, node: NodeId, body: storage_pb2.PutRequest) -> storage_pb2.PutResponse:
        response = self.result(node, body)
        assert isinstance(response, storage_pb2.PutResponse), response
        return response

    def deliver(self, *, only: Callable[[NodeId, NodeId], bool] = lambda a, b: True) -> None:
        """Deliver messages until none are left on the links that ``only`` allows."""
        while ready := [envelope for envelope in self.queue if only(envelope[0], envelope[1])]:
            self.queue = [envelope for envelope in self.queue if not only(envelope[0], envelope[1])]
            for sender, to, message in ready:
                if to in self.cores and (sender, to) not in self.blocked_links:
                    core = self.cores[to]
                    self.apply_effects(to, core.receive(self.instant(to), sender, message))
                    self.apply_effects(to, core.flush(self.instant(to)))

    def run(self, duration_ns: int) -> None:
        """Advance time in steps of 10 ms, delivering all messages without delay."""
        end_ns = self.now_ns + duration_ns
        while self.now_ns < end_ns:
            self.now_ns = min(end_ns, self.now_ns + 10 * MS)
            for node, core in list(self.cores.items()):
                due_ns = core.wake_at()
                if due_ns is not None and due_ns <= self.now_ns:
                    self.apply_effects(node, core.wake(self.instant(node)))
                    self.apply_effects(node, core.flush(self.instant(node)))
            self.deliver()

    def apply_effects(self, node: NodeId, effects: list[Effect]) -> None:
        self.effects[node] += effects
        for effect in effects:
            match effect:
                case Persist():
                    self.disks[node].apply(effect)
                case Send():
                    self.queue.append((node, effect.to, effect.message))
                case Reply():
                    assert effect.request_id not in self.replies, "answered twice"
                    self.replies[effect.request_id] = effect.result
                case Observe():
                    self.events.append((node, effect.event))

    def events_of_kind(self, kind: str, node: NodeId | None = None) -> list[event_pb2.Event]:
        """Return the events of one kind, of one node or of all."""
        return [
            event
            for source, event in self.events
            if event.WhichOneof("kind") == kind and node in (None, source)
        ]

    def stored_writes(self, node: NodeId, key: str) -> list[str]:
        """Return the names of the writes whose versions a replica holds."""
        for contents in self.cores[node].contents():
            if contents.key == key and not contents.stand_in:
                return sorted(write_name(version) for version in contents.versions)
        return []

    def counters(self, node: NodeId) -> dict[str, int]:
        return dict(self.cores[node].status().counters)
