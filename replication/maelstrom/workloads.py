"""Translation of key-value operations to Maelstrom's workloads, which use integers.

Each written value gets a unique integer, so a read identifies the write that it observed.
"""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping, Sequence
from typing import TypeAlias

from replication.client.requests import SEPARATOR
from replication.engines.engine import Held, Host
from replication.engines.kv_adapter import version_of
from replication.errors import Indefinite, InvalidRequest, NotLeader
from replication.maelstrom.requests import Asking, Refused
from replication.protocol import NodeId
from replication.tasks import even_if_one_fails
from replication.v1 import control_pb2, storage_pb2

Level: TypeAlias = storage_pb2.Consistency.ValueType
NOTHING = 0  # represents a missing key, since compare-and-set needs the key to exist
COMPARED_MAX = 20  # keys compared between replicas; each costs one read at every replica
NOBODY = "P nobody:1|"  # prefix of a value that no client has written


class Workload(ABC):
    """Translates client operations to Maelstrom requests; see ``engines.kv_adapter.Store``."""

    def __init__(self, asking: Asking, hosts: Mapping[str, Host], keys: Sequence[str]) -> None:
        self.hosts = hosts
        self._ask = asking.ask
        self._names = asking.names
        self._keys = {key: number for number, key in enumerate(keys, 1)}
        self._texts: dict[int, str] = {}  # written values by their integers
        self._numbers: dict[str, int] = {}
        self._written: dict[str, None] = {}  # written keys, most recent last
        self._sets: dict[str, str] = {}  # element -> key of the set that it was added to

    def greetings(self) -> Iterable[tuple[str, Mapping[str, object]]]:
        """Return the messages to send to a replica after init, as (type, fields)."""
        return ()

    async def prepare(self, node: NodeId) -> None:  # noqa: B027
        """Write through ``node`` any data that must exist before the clients start."""

    @abstractmethod
    async def probe(self, node: NodeId) -> None:
        """Send a read-only request; raise the error if it fails."""

    @abstractmethod
    async def contents(self, node: NodeId) -> Sequence[control_pb2.KeyContents]:
        """Return the replica's contents, obtained through reads."""

    @abstractmethod
    async def read(self, host: Host, key: str, level: Level) -> Held | None:
        """Return the value of the key, or None if it has none."""

    @abstractmethod
    async def write(self, host: Host, key: str, text: str, level: Level) -> None:
        """Set the key to ``text``."""

    @abstractmethod
    async def swap(self, host: Host, key: str, old: str | None, new: str) -> bool:
        """Set the key to ``new`` if its value is ``old``; return whether it was set."""

    def _number(self, text: str) -> int:
        number = self._numbers.setdefault(text, NOTHING + 1 + len(self._numbers))
        self._texts[number] = text
        return number

    def _text(self, value: object) -> str:
        known = self._texts.get(value) if isinstance(value, int) else None
        return known or f"{NOBODY}{value}"


def _holds(node: NodeId, key: str, texts: Sequence[str]) -> control_pb2.KeyContents:
    """Return the contents of a key at ``node``, which is listed as its only owner."""
    versions = [version_of(Held(text)) for text in texts]
    for version in versions:
        version.ClearField("value")
    return control_pb2.KeyContents(key=key, owners=[node], versions=versions)


class LinKv(Workload):
    """A linearizable key-value store (doc/workloads.md, "Workload: Lin-kv")."""

    async def prepare(self, node: NodeId) -> None:
        """Create every key, because compare-and-set works only on existing keys."""
        await even_if_one_fails(
            self._ask(node, "write", key=key, value=NOTHING) for key in self._keys.values()
        )

    async def probe(self, node: NodeId) -> None:
        await self._value(node, 0)

    async def contents(self, node: NodeId) -> Sequence[control_pb2.KeyContents]:
        """Return the replica's values for the most recently written keys.

        A replica that redirects clients to the leader has no visible contents.
        """
        keys = [*self._written][-COMPARED_MAX:]
        try:
            values = await asyncio.gather(*(self._value(node, self._keys[key]) for key in keys))
        except NotLeader:
            return ()
        return [
            _holds(node, key, [] if value is None else [value])
            for key, value in zip(keys, values, strict=True)
        ]

    def _note(self, key: str) -> None:
        self._written.pop(key, None)
        self._written[key] = None

    async def _value(self, node: NodeId, key: int) -> str | None:
        try:
            value = (await self._ask(node, "read", key=key)).get("value")
        except Refused:
            return None
        return None if value is None or value == NOTHING else self._text(value)

    async def read(self, host: Host, key: str, level: Level) -> Held | None:
        text = await self._value(host.node, self._keys[key])
        return None if text is None else Held(text)

    async def write(self, host: Host, key: str, text: str, level: Level) -> None:
        self._note(key)
        await self._ask(host.node, "write", key=self._keys[key], value=self._number(text))

    async def swap(self, host: Host, key: str, old: str | None, new: str) -> bool:
        self._note(key)
        before = NOTHING if old is None else self._numbers[old]
        body = {"key": self._keys[key], "from": before, "to": self._number(new)}
        try:
            await self._ask(host.node, "cas", **body)
        except Refused:
            return False
        return True


class Broadcast(Workload):
    """Grow-only sets: each element is a broadcast message (doc/workloads.md, "Broadcast").

    The program has a single set, which holds the elements of all keys.
    """

    def greetings(self) -> Iterable[tuple[str, Mapping[str, object]]]:
        """Return the topology message: a full mesh."""
        names = self._names.values()
        topology = {name: [other for other in names if other != name] for name in names}
        return [("topology", {"topology": topology})]

    async def probe(self, node: NodeId) -> None:
        await self._shown(node)

    async def contents(self, node: NodeId) -> Sequence[control_pb2.KeyContents]:
        elements = await self._shown(node)
        return [_holds(node, key, sorted(set(elements[key]))) for key in self._keys]

    async def _shown(self, node: NodeId) -> Mapping[str, list[str]]:
        """Return a replica's elements by key. An element that no client added is in every key."""
        elements: dict[str, list[str]] = {key: [] for key in self._keys}
        values = (await self._ask(node, "read")).get("messages") or []
        if not isinstance(values, list):
            raise Indefinite("MALFORMED", f"{node} answered read, but `messages` is not a list")
        for value in values:
            text = self._text(value)
            for key in elements if text.startswith(NOBODY) else (self._sets[text],):
                elements[key].append(text)
        return elements

    async def read(self, host: Host, key: str, level: Level) -> Held | None:
        """Return all elements as one value, in the clients' set format (``client.requests``)."""
        texts = (await self._shown(host.node))[key]
        if not texts:
            return None
        writer = texts[-1].partition("|")[0]
        return Held(f"{writer}|{SEPARATOR.join(text.partition('|')[2] for text in texts)}")

    async def write(self, host: Host, key: str, text: str, level: Level) -> None:
        self._sets[text] = key
        await self._ask(host.node, "broadcast", message=self._number(text))

    async def swap(self, host: Host, key: str, old: str | None, new: str) -> bool:
        raise InvalidRequest("broadcast has no compare-and-set")
