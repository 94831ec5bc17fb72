"""Adapter for etcd, the Raft-based key-value store that Kubernetes uses.

Any member accepts an operation and forwards it to the leader.

Guarantees: https://etcd.io/docs/v3.7/learning/api_guarantees/
"""

import asyncio
import contextlib
import shlex
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

from google.protobuf.message import Message

from leader.v1 import etcd_pb2
from replication.addons.engines.configuration import with_defaults
from replication.addons.engines.transaction import Transaction
from replication.engines.engine import Engine, Host, Package, StoredValue, SyncPolicy
from replication.errors import Conflict, InvalidRequest, Unreachable
from replication.promises import Election, Promises
from replication.protocol import MILLISECOND_NS, Backend, Family, setting, split_names
from replication.v1 import control_pb2, event_pb2, storage_pb2

if TYPE_CHECKING:
    import grpc

CLIENT_PORT, PEER_PORT = 2379, 2380
FRAME_HEADER_BYTES = 9  # in HTTP/2
RESPONSE_FRAME_TYPES = 0, 1  # DATA and HEADERS
# gRPC reports this when there was no connection.
NOT_SENT_MESSAGE = "failed to connect to all addresses"
# Errors for an oversized request: from etcd above --max-request-bytes, from its gRPC far above it,
# and from etcd above --max-txn-ops.
TOO_LARGE_MESSAGES = (
    "etcdserver: request is too large",
    "grpc: received message larger than max",
    "etcdserver: too many operations in txn request",
)
TRANSACTION_OPERATIONS_MAX = 128  # the default of --max-txn-ops
# Refusals after which etcd's own client logs in again and repeats the request (shouldRefreshToken
# in client/v3/retry_interceptor.go).
STALE_TOKEN_MESSAGES = (
    "etcdserver: invalid auth token",
    "etcdserver: revision of auth store is old",
    "etcdserver: user name is empty",
)
RECONNECT_MS = 100  # between attempts to connect; gRPC ends an unanswered attempt after 20 s
CHANNEL_OPTIONS = (
    ("grpc.enable_retries", 0),
    ("grpc.enable_http_proxy", 0),
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.max_receive_message_length", -1),  # unlimited, as in etcd's own client
    # gRPC's backoff of 1 to 120 s would count as the member's downtime.
    ("grpc.initial_reconnect_backoff_ms", RECONNECT_MS),
    ("grpc.max_reconnect_backoff_ms", RECONNECT_MS),
)

DEFAULT_FLAGS = {"heartbeat-interval": 100, "election-timeout": 1000}
DEPLOYMENT_FLAGS = (
    *("name", "data-dir", "logger", "log-level", "initial-cluster"),
    *("listen-client-urls", "advertise-client-urls"),
    *("listen-peer-urls", "initial-advertise-peer-urls"),
)


@dataclass(frozen=True, slots=True)
class EtcdSettings:
    """Election settings of an etcd cluster. The default timers are etcd's own."""

    heartbeat_ns: int = setting(100 * MILLISECOND_NS, "interval between the leader's heartbeats")
    election_timeout_ns: int = setting(
        1000 * MILLISECOND_NS,
        "minimum time without a heartbeat before a follower starts an election",
    )
    priority: str = setting("", "node or region that gets the leadership before the workload")

    @property
    def preferred(self) -> tuple[str, ...]:
        """The names in ``priority``."""
        return split_names(self.priority)

    def problems(self, members: int) -> Iterable[str]:
        """Yield a message for each setting that etcd cannot run with."""
        if self.heartbeat_ns < MILLISECOND_NS:
            yield f"heartbeat is {self.heartbeat_ns} ns, expected at least 1ms"
        if self.election_timeout_ns < 5 * self.heartbeat_ns:
            yield "election_timeout is too short, expected at least 5 times heartbeat"
        if self.election_timeout_ns > 50_000 * MILLISECOND_NS:
            yield "election_timeout is too long, expected at most 50s"
        if len(self.preferred) > 1:
            yield "priority has several names, expected one: etcd cannot prefer a successor"


class Etcd(Engine):
    """etcd adapter: one member per node, with one gRPC channel to each."""

    package = Package(
        programs=("etcd",),
        debian=("etcd-server",),
        go="go.etcd.io/etcd/server/v3",
        version=("etcd", "--version"),
        version_min=(3, 4),
        memory_mb=40,
        disk_mb=125,
        start_s=1,
    )
    cannot: ClassVar = {
        "wipe": "a member that has lost its log cannot restart under the same identity"
    }
    failover = "The members elect a new leader."
    client_ports = (CLIENT_PORT,)
    transfer_client = (
        "a transaction with comparisons",
        "https://etcd.io/docs/v3.7/learning/api/#transaction",
    )
    accepts = "user", "password_from", "tls"
    client_settings = ("priority",)
    expiry_note = "Any lease that was not renewed during that time has expired."

    def __init__(self, settings: EtcdSettings, hosts: Mapping[str, Host]) -> None:
        super().__init__(settings, hosts)
        self._channels: dict[str, grpc.aio.Channel] = {}
        self._names: dict[int, str] = {}  # node names by etcd member id
        self._tokens: dict[str, str] = {}  # auth tokens by node
        self._renewals: dict[str, asyncio.Task[None]] = {}  # the latest of each node's token

    @classmethod
    def synced(cls, settings: EtcdSettings) -> SyncPolicy:
        page = "https://etcd.io/docs/v3.7/learning/api_guarantees/"
        return SyncPolicy(0, "not configurable", page)

    @classmethod
    def detection_timeout(cls, settings: EtcdSettings) -> tuple[str, int]:
        return "election-timeout", settings.election_timeout_ns

    def commands(self, host: Host) -> Sequence[Sequence[str]]:
        return [["etcd", *(f"--{name}={value}" for name, value in self._flags(host).items())]]

    def _flags(self, host: Host) -> dict[str, object]:
        peers = {
            member.node: f"http://{member.address}:{member.port(PEER_PORT)}"
            for member in self.hosts.values()
        }
        return {
            "name": host.node,
            "data-dir": "data",
            "listen-client-urls": f"http://{host.binds}:{host.port(CLIENT_PORT)}",
            "advertise-client-urls": f"http://{host.address}:{host.port(CLIENT_PORT)}",
            "listen-peer-urls": f"http://{host.binds}:{host.port(PEER_PORT)}",
            "initial-advertise-peer-urls": peers[host.node],
            "initial-cluster": ",".join(f"{node}={url}" for node, url in peers.items()),
            "heartbeat-interval": self.settings.heartbeat_ns // MILLISECOND_NS,
            "election-timeout": self.settings.election_timeout_ns // MILLISECOND_NS,
            "logger": "zap",
            "log-level": "warn",
        }

    def changed(self) -> Iterable[tuple[str, object, object]]:
        return with_defaults(self._flags(self.first_host), DEFAULT_FLAGS, DEPLOYMENT_FLAGS)

    async def connect(self, host: Host) -> None:
        # Open a new channel: the old one would wait out its reconnect backoff.
        if host.node in self._channels:
            await self._channels.pop(host.node).close()
        target = f"{host.binds}:{host.port(CLIENT_PORT)}"
        self._channels[host.node] = self._open_channel(target, CHANNEL_OPTIONS)
        if self.site is not None and self.site.user:
            await self._log_in(host, self.site.user, self.site.password)
        await self.status(host)

    async def _log_in(self, host: Host, user: str, password: str) -> None:
        """Get an auth token from a member. It expires, and becomes invalid when the member stops.

        https://etcd.io/docs/v3.7/learning/design-auth-v3/
        """
        import grpc

        login = etcd_pb2.EtcdAuthenticateRequest(name=user, password=password)
        response_type = etcd_pb2.EtcdAuthenticateResponse
        try:
            response = await self._send(host, "Auth/Authenticate", login, response_type, None)
        except grpc.aio.AioRpcError as error:
            raise ConnectionError(error.details()) from None
        self._tokens[host.node] = response.token

    async def _renew_token(self, host: Host, refused: str) -> None:
        """Replace the token ``refused``; raise Unreachable if the login fails.

        Concurrent requests share one login, which continues if they time out: etcd hashes the
        password slowly on purpose.
        """
        assert self.site is not None, "only an attached cluster has a login"
        if self._tokens[host.node] != refused:
            return
        renewal = self._renewals.get(host.node)
        if renewal is None or renewal.done():
            login = self._log_in(host, self.site.user, self.site.password)
            renewal = self._renewals[host.node] = asyncio.create_task(login)
        try:
            await asyncio.shield(renewal)
        except ConnectionError as error:
            raise Unreachable(host.node) from error

    def _open_channel(self, target: str, options: Any) -> "grpc.aio.Channel":
        import grpc

        if self.site is None or self.site.tls is None:
            return grpc.aio.insecure_channel(target, options=options)
        files = (Path(path).read_bytes() if path else None for path in self.site.tls.files)
        return grpc.aio.secure_channel(target, grpc.ssl_channel_credentials(*files), options)

    async def close(self) -> None:
        for renewal in self._renewals.values():
            renewal.cancel()
        for channel in self._channels.values():
            await channel.close()

    async def _call(
        self, host: Host, method: str, request: Message, response_type: type[Any]
    ) -> Any:
        """Send a request, and once more with a new token if the member refuses the old one."""
        import grpc

        token = self._tokens.get(host.node)
        try:
            return await self._send(host, method, request, response_type, token)
        except grpc.aio.AioRpcError as error:
            if token is None or error.details() not in STALE_TOKEN_MESSAGES:
                raise
        await self._renew_token(host, token)
        return await self._send(host, method, request, response_type, self._tokens[host.node])

    async def _send(
        self, host: Host, method: str, request: Message, response_type: type[Any], token: str | None
    ) -> Any:
        import grpc

        from replication.running.client.grpc_calls import await_response

        call = self._channels[host.node].unary_unary(
            f"/etcdserverpb.{method}",
            request_serializer=type(request).SerializeToString,
            response_deserializer=response_type.FromString,
        )
        metadata = (("token", token),) if token else None
        try:
            return await await_response(call(request, metadata=metadata))
        except grpc.aio.AioRpcError as error:
            # etcd also returns UNAVAILABLE for operations that may have taken effect, so only the
            # message shows that a request was not sent.
            details = error.details() or ""
            if NOT_SENT_MESSAGE in details:
                raise Unreachable(host.node) from ConnectionError(details)
            if details.startswith(TOO_LARGE_MESSAGES):
                raise InvalidRequest(details) from None
            raise

    async def delete_prefix(self, host: Host, prefix: str) -> None:
        await self._delete_range(host, prefix.encode(), _prefix_range_end(prefix))

    async def _delete_range(self, host: Host, start: bytes, end: bytes) -> None:
        request = etcd_pb2.EtcdDeleteRangeRequest(key=start, range_end=end)
        await self._call(host, "KV/DeleteRange", request, etcd_pb2.EtcdDeleteRangeResponse)

    def delete_prefix_command(self, prefix: str) -> str:
        return f"etcdctl del --prefix {shlex.quote(prefix)}"

    @classmethod
    def url(cls, place: str, name: str) -> str:
        return f"http://{place}"

    async def _list(self, host: Host, method: str) -> Sequence[bytes]:
        request = etcd_pb2.EtcdListRequest()
        return list((await self._call(host, method, request, etcd_pb2.EtcdListResponse)).entries)

    async def server_state(self, host: Host) -> Mapping[str, object]:
        """Return the leases, users, roles, alarms and the number of members.

        The requests fail if authentication is enabled or the history has been compacted.
        """
        await self._read_range(host, key=b"\0", revision=1)
        return {
            "leases": await self._list(host, "Lease/LeaseLeases"),
            "users": await self._list(host, "Auth/UserList"),
            "roles": await self._list(host, "Auth/RoleList"),
            "alarms": await self._list(host, "Maintenance/Alarm"),
            "members": len(await self._list(host, "Cluster/MemberList")),
        }

    async def undo_changes(self, host: Host, initial: Mapping[str, Any]) -> None:
        import grpc

        for entry in await self._list(host, "Lease/LeaseLeases"):
            lease = etcd_pb2.EtcdLease.FromString(entry)
            with contextlib.suppress(grpc.aio.AioRpcError):  # it has expired or been revoked
                await self._call(host, "Lease/LeaseRevoke", lease, etcd_pb2.EtcdLeaseRevokeResponse)

    async def reset_database(self, host: Host, script: str) -> str:
        await self._delete_range(host, b"\0", b"\0")  # all keys
        return ""

    async def switch_over(self, leader: Host, candidates: Sequence[Host]) -> Host:
        member_ids = {node: member_id for member_id, node in self._names.items()}
        request = etcd_pb2.EtcdMoveLeaderRequest(target_id=member_ids[candidates[0].node])
        method, response_type = "Maintenance/MoveLeader", etcd_pb2.EtcdMoveLeaderResponse
        # Raft abandons a transfer after an election timeout, but etcd does not end the call.
        while (await self.status(leader)).role == event_pb2.ROLE_LEADER:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(2 * self.settings.election_timeout_ns / 1e9):
                    await self._call(leader, method, request, response_type)
        return candidates[0]

    @staticmethod
    def is_answer(said: bytes) -> bool:
        """Return whether the bytes are HTTP/1, or have a HEADERS or DATA frame (RFC 9113 §6)."""
        offset = 0
        while offset + FRAME_HEADER_BYTES <= len(said) and not said.startswith(b"HTTP/1"):
            if said[offset + 3] in RESPONSE_FRAME_TYPES:
                return True
            offset += FRAME_HEADER_BYTES + int.from_bytes(said[offset : offset + 3])
        return said.startswith(b"HTTP/1")

    async def status(self, host: Host) -> control_pb2.NodeStatus:
        request = etcd_pb2.EtcdStatusRequest()
        response = await self._call(
            host, "Maintenance/Status", request, etcd_pb2.EtcdStatusResponse
        )
        self._names[response.header.member_id] = host.node
        is_leader = response.leader == response.header.member_id
        return control_pb2.NodeStatus(
            role=event_pb2.ROLE_LEADER if is_leader else event_pb2.ROLE_FOLLOWER,
            serving=response.leader != 0,
            term=response.raft_term,
            leader=self._names.get(response.leader, ""),
        )

    async def _read_range(self, host: Host, **fields: Any) -> dict[str, StoredValue]:
        request = etcd_pb2.EtcdRangeRequest(**fields)
        response = await self._call(host, "KV/Range", request, etcd_pb2.EtcdRangeResponse)
        return {pair.key.decode(): StoredValue(pair.value.decode()) for pair in response.kvs}

    async def contents(self, host: Host, prefix: str) -> Mapping[str, StoredValue]:
        return await self._read_range(
            host, key=prefix.encode(), range_end=_prefix_range_end(prefix), serializable=True
        )

    async def read(
        self, host: Host, key: str, level: storage_pb2.Consistency.ValueType
    ) -> StoredValue | None:
        local = level == storage_pb2.CONSISTENCY_LOCAL
        return (await self._read_range(host, key=key.encode(), serializable=local)).get(key)

    async def write(
        self, host: Host, key: str, text: str, level: storage_pb2.Consistency.ValueType
    ) -> None:
        request = etcd_pb2.EtcdPutRequest(key=key.encode(), value=text.encode())
        await self._call(host, "KV/Put", request, etcd_pb2.EtcdPutResponse)

    async def transact(self, host: Host, asked: Transaction) -> Sequence[StoredValue | None]:
        if len(asked.reads) > TRANSACTION_OPERATIONS_MAX and not (asked.checks or asked.writes):
            # A range is also read at a single revision, and has no limit on its keys.
            values = await self._read_range(
                host,
                key=min(asked.reads).encode(),
                range_end=max(asked.reads).encode() + b"\0",
                serializable=asked.allows_stale_reads,
            )
            return [values.get(key) for key in asked.reads]
        request = etcd_pb2.EtcdTransactionRequest()
        for key, expected in asked.checks.items():
            compare = request.compare.add(key=key.encode(), version=0)
            if expected is not None:
                compare.target, compare.value = etcd_pb2.ETCD_TARGET_VALUE, expected.encode()
        for key in asked.reads:
            get = etcd_pb2.EtcdRangeRequest(key=key.encode(), serializable=asked.allows_stale_reads)
            request.success.add(range=get)
        for key, text in asked.writes.items():
            put = etcd_pb2.EtcdPutRequest(key=key.encode(), value=text.encode())
            request.success.add(put=put)
        response = await self._call(host, "KV/Txn", request, etcd_pb2.EtcdTransactionResponse)
        if not response.succeeded:
            raise Conflict("a key has a different value")
        results = [result.range.kvs for result in response.responses[: len(asked.reads)]]
        return [StoredValue(pairs[0].value.decode()) if pairs else None for pairs in results]


def _prefix_range_end(prefix: str) -> bytes:
    """Return the exclusive end of the range of keys that begin with ``prefix``."""
    start = prefix.encode()
    return start[:-1] + bytes([start[-1] + 1])


def promises(settings: EtcdSettings, members: int) -> Promises:
    """Return etcd's documented guarantees."""
    return Promises(
        "Reads and writes are linearizable, transactions strict serializable, and an acknowledged "
        "write survives the loss of any minority of the nodes.",
        one_order=True,
        durable=True,
        write_copies=members // 2 + 1,
        fresh=True,
        converges=True,
        transactions=True,
        has_leader=True,
        forwards=True,
        election=Election(
            heartbeat_ns=settings.heartbeat_ns,
            timeout_min_ns=settings.election_timeout_ns,
            timeout_max_ns=2 * settings.election_timeout_ns,
            resigns_after_ns=settings.election_timeout_ns,
            first_leader=next(iter(settings.preferred), ""),
        ),
    )


backend = Backend(
    name="etcd",
    family=Family.LEADER,
    title="etcd",
    settings_type=EtcdSettings,
    consistencies=frozenset({storage_pb2.CONSISTENCY_LINEARIZABLE, storage_pb2.CONSISTENCY_LOCAL}),
    promises=promises,
    engine=Etcd,
    preferred_leaders=lambda settings: settings.preferred,
)
