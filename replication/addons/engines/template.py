"""Template for an adapter that adds your own database to a comparison.

This file runs as it is:

    replication run real-crash --side leader --leader NAME:backend

Work through it from top to bottom, and replace the example database at its end with yours. The
example has no replicas, so it is unavailable for writes while its leader is down, and the report
shows that. If your database does not start, read runs/latest/leader/n1/node.log.
"""

import asyncio
import json
import os
import sys
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from replication.engines.engine import Engine, Host, Package, StoredValue
from replication.errors import NotLeader, Unreachable
from replication.promises import Promises
from replication.protocol import Backend, Family, setting
from replication.v1 import control_pb2, event_pb2, storage_pb2

PORT = 7400


@dataclass(frozen=True, slots=True)
class Settings:
    """Settings that users can override: ``--set leader.NAME.synced=false``."""

    synced: bool = setting(True, "whether a write is synced to disk before it is acknowledged")

    def problems(self, members: int) -> Iterable[str]:
        """Yield a message for each setting that your database would reject at startup."""
        return ()


class Database(Engine):
    """Adapter for one cluster: how to start a node and send it requests."""

    # The required software. List its Debian packages too: `systems --get` downloads those.
    package = Package(programs=("python3",), memory_mb=30, start_s=1)
    failover = "The leader is fixed, so there is no failover."

    def commands(self, host: Host) -> Sequence[Sequence[str]]:
        """Return the programs of a node. They run in its folder and stay in the foreground."""
        synced = str(self.settings.synced)
        return [[sys.executable, __file__, host.binds, str(host.port(PORT)), synced]]

    def changed(self) -> Iterable[tuple[str, object, object]]:
        """Yield (name, value, default) for each setting that affects the results.

        Reports list those that differ from your database's defaults.
        """
        yield "synced", self.settings.synced, True

    async def connect(self, host: Host) -> None:
        """Check that a node responds. Raise any exception if it does not; the caller retries."""
        await self._send_request(host, "keys")

    async def status(self, host: Host) -> control_pb2.NodeStatus:
        """Return the node's role and its leader.

        Query the node itself, because only the node knows whether it is still the leader.
        """
        await self._send_request(host, "keys")
        leads = host.node == self._leader
        return control_pb2.NodeStatus(
            role=event_pb2.ROLE_LEADER if leads else event_pb2.ROLE_FOLLOWER,
            serving=True,
            leader=self._leader,
        )

    async def contents(self, host: Host, prefix: str) -> Mapping[str, StoredValue]:
        """Return this node's local data; the replicas are compared at the end of a run."""
        stored = await self._send_request(host, "keys")
        return {key: StoredValue(text) for key, text in stored.items() if key.startswith(prefix)}

    def owners(self, key: str) -> Sequence[str]:
        """Return the nodes that should store a key. Omit this method if all nodes do."""
        return [self._leader]

    async def read(
        self, host: Host, key: str, level: storage_pb2.Consistency.ValueType
    ) -> StoredValue | None:
        """Return the value of ``key`` on this node, or None if it has none. Do not retry."""
        self._require_leader(host)
        text = await self._send_request(host, "read", key)
        return None if text is None else StoredValue(text)

    async def write(
        self, host: Host, key: str, text: str, level: storage_pb2.Consistency.ValueType
    ) -> None:
        """Write without retries; return when your database has acknowledged the write."""
        self._require_leader(host)
        await self._send_request(host, "write", key, text)

    async def swap(self, host: Host, key: str, old: str | None, new: str) -> bool:
        """Atomically write ``new`` if the key holds ``old``; return whether it was written."""
        self._require_leader(host)
        return bool(await self._send_request(host, "swap", key, old, new))

    @property
    def _leader(self) -> str:
        return next(iter(self.hosts))

    def _require_leader(self, host: Host) -> None:
        # NotLeader guarantees that nothing happened. If in doubt, let the driver's error propagate.
        if host.node != self._leader:
            raise NotLeader(self._leader, 0)

    async def _send_request(self, host: Host, *request: str | None) -> Any:
        try:
            reader, writer = await asyncio.open_connection(host.binds, host.port(PORT))
        except OSError:
            raise Unreachable(host.node) from None
        try:
            writer.write(json.dumps(request).encode() + b"\n")
            return json.loads(await reader.readline())
        finally:
            writer.close()


def promises(settings: Settings, members: int) -> Promises:
    """Return your database's documented guarantees; the checkers verify only these."""
    return Promises(
        "Reads and writes are linearizable, and available only while the leader is up.",
        one_order=True,
        durable=True,
        write_copies=1,  # the nodes that have a write when it is acknowledged
        synced=settings.synced,
        fresh=True,
        has_leader=True,
    )


backend = Backend(
    name="NAME",
    family=Family.LEADER,  # or LEADERLESS
    title="My database",
    settings_type=Settings,
    consistencies=frozenset({storage_pb2.CONSISTENCY_LINEARIZABLE}),  # what ``level`` may be
    promises=promises,
    engine=Database,
)


# The example database. Remove it once yours starts.

Response = str | bool | dict[str, str] | None


class ExampleStore:
    """A key-value store, persisted to the file ``data`` in its working directory."""

    def __init__(self, synced: bool) -> None:
        self._synced = synced
        self._file = open("data", "a+", encoding="utf-8")  # noqa: SIM115
        self._file.seek(0)
        self._values: dict[str, str] = dict(map(json.loads, self._file))

    def handle_request(self, operation: str, key: str = "", *texts: str) -> Response:
        """Execute a "keys", "read", "write" or "swap" request and return its result."""
        if operation == "keys":
            return self._values
        if operation == "read":
            return self._values.get(key)
        if operation == "swap" and self._values.get(key) != texts[0]:
            return False
        self._values[key] = texts[-1]
        print(json.dumps([key, texts[-1]]), file=self._file, flush=True)
        if self._synced:
            os.fsync(self._file.fileno())
        return True

    async def serve_connection(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        """Serve a connection: one request line, one response line."""
        request = json.loads(await reader.readline())
        writer.write(json.dumps(self.handle_request(*request)).encode() + b"\n")
        await writer.drain()
        writer.close()


async def serve(address: str, port: int, synced: bool) -> None:
    """Run one node of the example database, listening on ``address`` and ``port``."""
    async with await asyncio.start_server(
        ExampleStore(synced).serve_connection, address, port
    ) as server:
        await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(serve(sys.argv[1], int(sys.argv[2]), sys.argv[3] == "True"))
