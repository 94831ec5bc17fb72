"""Translation of key-value operations to Maelstrom's workloads, which use integers.

Each written value gets a unique integer, so a read identifies the write that it observed.
"""

import asyncio
from abc import abstractmethod
from collections.abc import Iterable, Mapping, Sequence
from typing import ClassVar, TypeAlias

from replication.addons.engines.engine import StoredValue
from replication.addons.engines.host import Host
from replication.addons.engines.kv_adapter import Store, key_contents
from replication.addons.maelstrom.requests import PreconditionFailed, RequestClient
from replication.errors import Indefinite, InvalidRequest, NotLeader
from replication.protocol import NodeId
from replication.running.client.probes import PROBE_PREFIX
from replication.running.client.requests import SEPARATOR
from replication.util.tasks import gather_to_completion
from replication.v1 import control_pb2, storage_pb2

Level: TypeAlias = storage_pb2.Consistency.ValueType
ABSENT_VALUE = 0  # represents a missing key, since compare-and-set needs the key to exist
COMPARED_KEYS_MAX = 20  # keys compared between replicas; each costs one read at every replica
UNKNOWN_WRITER_PREFIX = "P nobody:1|"  # prefix of a value that no client has written


class Workload(Store):
    """Base class that translates client operations to the requests of a Maelstrom workload."""

    name: ClassVar[str]  # as in Maelstrom
    required_requests: ClassVar[tuple[str, ...]]  # the types that every program for it answers

    def __init__(
        self, client: RequestClient, hosts: Mapping[str, Host], keys: Sequence[str]
    ) -> None:
        self.hosts = hosts
        self._request = client.request
        self._names = client.names
        self._keys = {key: number for number, key in enumerate(keys, 1)}
        self._texts: dict[int, str] = {}  # written values by their integers
        self._numbers: dict[str, int] = {}
        self._written: dict[str, None] = {}  # written keys, most recent last
        self._sets: dict[str, str] = {}  # element -> key of the set that it was added to

    def setup_messages(self) -> Iterable[tuple[str, Mapping[str, object]]]:
        """Return the messages to send to a replica after init, as (type, fields)."""
        return ()

    async def prepare(self, node: NodeId) -> None:
        """Write through ``node`` any data that must exist before the clients start."""

    @abstractmethod
    async def probe(self, node: NodeId) -> None:
        """Test whether ``node`` serves reads; raise an OperationError if the read fails."""

    @abstractmethod
    async def contents(self, node: NodeId) -> Sequence[control_pb2.KeyContents]:
        """Return the replica's contents, obtained through reads."""

    def _key_number(self, key: str) -> int:
        return self._keys.setdefault(key, len(self._keys) + 1)

    def _encode_value(self, text: str) -> int:
        number = self._numbers.setdefault(text, ABSENT_VALUE + 1 + len(self._numbers))
        self._texts[number] = text
        return number

    def _decode_value(self, value: object) -> str:
        known = self._texts.get(value) if isinstance(value, int) else None
        return known or f"{UNKNOWN_WRITER_PREFIX}{value}"


class LinKv(Workload):
    """A linearizable key-value store (doc/workloads.md, "Workload: Lin-kv")."""

    name = "lin-kv"
    required_requests = ("read", "write")

    async def prepare(self, node: NodeId) -> None:
        """Create the known keys, because compare-and-set works only on existing keys."""
        await gather_to_completion(
            self._request(node, "write", key=key, value=ABSENT_VALUE) for key in self._keys.values()
        )

    async def probe(self, node: NodeId) -> None:
        await self._read_value(node, 0)

    async def contents(self, node: NodeId) -> Sequence[control_pb2.KeyContents]:
        """Return the replica's values for the most recently written keys.

        A replica that redirects clients to the leader has no visible contents.
        """
        keys = [*self._written][-COMPARED_KEYS_MAX:]
        try:
            reads = [self._read_value(node, self._key_number(key)) for key in keys]
            values = await asyncio.gather(*reads)
        except NotLeader:
            return ()
        return [
            key_contents(key, [node], [] if value is None else [StoredValue(value)])
            for key, value in zip(keys, values, strict=True)
        ]

    def _record_written_key(self, key: str) -> None:
        self._written.pop(key, None)
        self._written[key] = None

    async def _read_value(self, node: NodeId, key: int) -> str | None:
        try:
            value = (await self._request(node, "read", key=key)).get("value")
        except PreconditionFailed:
            return None
        return None if value is None or value == ABSENT_VALUE else self._decode_value(value)

    async def read(self, host: Host, key: str, level: Level) -> StoredValue | None:
        text = await self._read_value(host.node, self._key_number(key))
        return None if text is None else StoredValue(text)

    async def write(self, host: Host, key: str, text: str, level: Level) -> None:
        self._record_written_key(key)
        await self._request(
            host.node, "write", key=self._key_number(key), value=self._encode_value(text)
        )

    async def swap(self, host: Host, key: str, old: str | None, new: str) -> bool:
        if old is None and key.startswith(PROBE_PREFIX):  # ``prepare`` has not created this key
            await self.write(host, key, new, storage_pb2.CONSISTENCY_UNSPECIFIED)
            return True
        self._record_written_key(key)
        before = ABSENT_VALUE if old is None else self._numbers[old]
        body = {"key": self._key_number(key), "from": before, "to": self._encode_value(new)}
        try:
            await self._request(host.node, "cas", **body)
        except PreconditionFailed:
            return False
        return True


class Broadcast(Workload):
    """Grow-only sets: each element is a broadcast message (doc/workloads.md, "Broadcast").

    The program has a single set, which holds the elements of all keys.
    """

    name = "broadcast"
    required_requests = ("topology", "read", "broadcast")

    def setup_messages(self) -> Iterable[tuple[str, Mapping[str, object]]]:
        """Return the topology message: a full mesh."""
        names = self._names.values()
        topology = {name: [other for other in names if other != name] for name in names}
        return [("topology", {"topology": topology})]

    async def probe(self, node: NodeId) -> None:
        await self._read_elements(node)

    async def contents(self, node: NodeId) -> Sequence[control_pb2.KeyContents]:
        elements = await self._read_elements(node)
        return [
            key_contents(key, [node], map(StoredValue, sorted(set(elements[key]))))
            for key in self._keys
        ]

    async def _read_elements(self, node: NodeId) -> Mapping[str, list[str]]:
        """Read a replica's set, and return its elements grouped by the key they were added to.

        An element that no client added is listed under every key.
        """
        elements: dict[str, list[str]] = {key: [] for key in self._keys}
        values = (await self._request(node, "read")).get("messages") or []
        if not isinstance(values, list):
            raise Indefinite("MALFORMED", f"{node} answered read, but `messages` is not a list")
        for value in values:
            text = self._decode_value(value)
            for key in elements if text.startswith(UNKNOWN_WRITER_PREFIX) else (self._sets[text],):
                elements[key].append(text)
        return elements

    async def read(self, host: Host, key: str, level: Level) -> StoredValue | None:
        """Return all elements of the set ``key`` joined into one value, or None if it is empty.

        The value has the format that clients use for sets (``client.requests``).
        """
        self._key_number(key)  # the key of a client's probe is not in the plan
        texts = (await self._read_elements(host.node))[key]
        if not texts:
            return None
        writer = texts[-1].partition("|")[0]
        return StoredValue(f"{writer}|{SEPARATOR.join(text.partition('|')[2] for text in texts)}")

    async def write(self, host: Host, key: str, text: str, level: Level) -> None:
        self._sets[text] = key
        await self._request(host.node, "broadcast", message=self._encode_value(text))

    async def swap(self, host: Host, key: str, old: str | None, new: str) -> bool:
        raise InvalidRequest("the broadcast workload does not support compare-and-set")
