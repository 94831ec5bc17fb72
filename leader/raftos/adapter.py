"""The adapter that runs raftos as a node, translating settings, messages, requests and roles."""

import asyncio
import base64
import logging
from collections import Counter, deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path
from random import Random
from typing import Any

from google.protobuf.message import Message

from leader.raft.state_machine import Outcome, build_write_response
from leader.v1 import raftos_pb2
from replication.errors import (
    ConfigError,
    InvalidRequest,
    LeadershipLost,
    NotLeader,
    OperationError,
    QuorumTimeout,
    TryAgain,
)
from replication.node.messages import wrap_event
from replication.node.settings import values_below_one
from replication.promises import Election, Promises
from replication.protocol import (
    Effect,
    Instant,
    Membership,
    NodeId,
    Observe,
    Reply,
    Request,
    RequestId,
    Saved,
    Send,
    StorageResponse,
    format_exact_duration,
    setting,
    size_problem,
)
from replication.v1 import control_pb2, event_pb2, storage_pb2

INSTALL_COMMAND = "replication systems --get raftos"
log = logging.getLogger("replication.raftos")

PORT = 0  # raftos names nodes by host and port; here the host is the node's name
# raftos sends each log entry in one UDP datagram, which holds 65,535 bytes less the UDP header and
# the IPv4 header (RFC 768 and RFC 791).
DATAGRAM_BYTES_MAX = 65_507
# In Base64, such a value leaves about 1,100 bytes of a datagram for its key and the client's id.
VALUE_BYTES_MAX = 48_000
_LARGEST_NUMBER = 2**63 - 1
_ROLES = {
    "Leader": event_pb2.ROLE_LEADER,
    "Candidate": event_pb2.ROLE_CANDIDATE,
    "Follower": event_pb2.ROLE_FOLLOWER,
}


@dataclass(frozen=True, slots=True)
class RaftosSettings:
    """The settings of a raftos cluster, with the same names and defaults as ``raftos.conf``.

    The library has these bugs and limits, which affect the results:

    - It can have two leaders at once and lose writes, as the scenario ``raftos-specimen`` shows.
    - It sends each write in one UDP datagram, so the tool refuses a scenario whose values are
      larger than 48,000 bytes.
    - It never syncs its files, so it loses acknowledged writes in ``power-cut``.
    - Its leader applies a commit only when the next response arrives, so with one of three nodes
      down it serves only about three writes per second. During a fault, the built-in reports
      therefore send about 2.5 writes per second to both clusters, unless you set a rate.
    - A new leader commits nothing if its log has an uncommitted entry of an earlier term, which is
      usual if the old leader failed within a heartbeat of a write. Reads then resume after the
      election, but writes do not.
    - A follower that lags receives each entry many times, and rewrites its whole log for every
      duplicate. At 30 writes per second, a fault of half a second can make it stop responding,
      which fails the run. At 6 writes per second it catches up.
    """

    heartbeat_interval_ns: int = setting(300_000_000, "interval between the leader's heartbeats")
    step_down_missed_heartbeats: int = setting(
        5, "heartbeats without a majority response before the leader steps down"
    )
    election_interval_spread: int = setting(
        3, "ratio of the longest to the shortest election timeout"
    )

    def problems(self, members: int) -> Iterable[str]:
        """Yield a message for each invalid setting, and one if raftos is not installed."""
        if find_spec("raftos") is None:
            yield f"the raftos package is not installed; run: {INSTALL_COMMAND}"
        yield from values_below_one(self, "heartbeat_interval_ns", "step_down_missed_heartbeats")
        if self.election_interval_spread < 2:
            yield f"election_interval_spread is {self.election_interval_spread}, expected 2 or more"

    def summary(self, members: int) -> list[str]:
        return [f"heartbeat {format_exact_duration(self.heartbeat_interval_ns)}"]


def promises(settings: RaftosSettings, members: int) -> Promises:
    """Return the guarantees that raftos claims, which are those of Raft."""
    timeout_ns = settings.heartbeat_interval_ns * settings.step_down_missed_heartbeats
    return Promises(
        "raftos claims to implement Raft, so reads and writes should be linearizable, and "
        "acknowledged writes should survive the loss of any minority of the nodes.",
        one_order=True,
        durable=True,
        write_copies=members // 2 + 1,
        fresh=True,
        converges=True,
        has_leader=True,
        election=Election(
            heartbeat_ns=settings.heartbeat_interval_ns,
            timeout_min_ns=timeout_ns,
            timeout_max_ns=timeout_ns * settings.election_interval_spread,
            resigns_after_ns=timeout_ns,
        ),
    )


class SocketlessNode:
    """Socket-free replacement for ``raftos.server.Node``, with the interface ``State`` needs."""

    def __init__(
        self, membership: Membership, loop: asyncio.AbstractEventLoop, send: Callable[..., None]
    ) -> None:
        self.host, self.port = membership.node, PORT
        self.cluster = {(member, PORT) for member in membership.members if member != self.host}
        self.loop = loop
        self._send = send

    @property
    def cluster_count(self) -> int:
        """The number of nodes excluding this one, which is the cluster size that raftos expects."""
        return len(self.cluster)

    async def send(self, data: dict[str, Any], destination: str | tuple[str, int]) -> None:
        """Send ``data`` to one node immediately and without confirmation, like a datagram."""
        name = destination.partition(":")[0] if isinstance(destination, str) else destination[0]
        self._send(name, data)

    def broadcast(self, data: dict[str, Any]) -> None:
        for name, _ in self.cluster:
            self._send(name, data)


def load_raftos(folder: Path, settings: RaftosSettings) -> tuple[Any, Any]:
    """Import and configure raftos; return its ``State`` class and its serializer.

    The configuration of raftos is global, so a process can run only one node.
    """
    if not hasattr(asyncio.futures, "InvalidStateError"):
        setattr(asyncio.futures, "InvalidStateError", asyncio.InvalidStateError)  # noqa: B010
    try:
        from raftos.conf import config
        from raftos.serializers import JSONSerializer
        from raftos.state import State
    except ImportError as error:
        raise ConfigError([f"cannot import raftos ({error}); run: {INSTALL_COMMAND}"]) from None
    config.configure(
        {
            "log_path": str(folder),
            "serializer": JSONSerializer,
            "heartbeat_interval": settings.heartbeat_interval_ns / 1e9,
            "step_down_missed_heartbeats": settings.step_down_missed_heartbeats,
            "election_interval_spread": settings.election_interval_spread,
        }
    )
    return State, JSONSerializer


class RaftosCore:
    """One node that runs the raftos package; implements ``replication.protocol.HostedCore``."""

    def __init__(self, membership: Membership, settings: RaftosSettings, rng: Random) -> None:
        """Create a node; raftos draws its own timeouts, so ``rng`` is not used."""
        self._membership = membership
        self._settings = settings
        self._counters: Counter[str] = Counter()
        self._writes: deque[tuple[RequestId, Request]] = deque()  # the first is in progress
        self._write_task: asyncio.Task[None] | None = None
        self._pending_requests: set[RequestId] = set()
        self._reported_role: tuple[event_pb2.Role.ValueType, int, NodeId] | None = None
        self._last_heartbeat_s = 0.0

    def attach(self, folder: Path, perform: Callable[[list[Effect]], None]) -> None:
        self._folder = folder / "raftos"
        self._perform = perform

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        """Start raftos, which then runs on its own timers."""
        self._loop = asyncio.get_running_loop()
        state_type, self._serializer = load_raftos(self._folder, self._settings)
        changed = self._report_role_change

        class ObservedState(state_type):  # type: ignore[misc, valid-type]
            """Reports every role change; raftos calls ``set_leader`` on each one."""

            def set_leader(self, leader: Any) -> None:
                super().set_leader(leader)
                changed()

        self._state_type = ObservedState
        self._state = ObservedState(SocketlessNode(self._membership, self._loop, self._send))
        self._watch_log_truncation()
        self._last_heartbeat_s = self._loop.time()
        self._state.start()
        self._report_role_change()
        return []

    def receive(self, now: Instant, sender: NodeId, message: Message) -> list[Effect]:
        """Pass a peer's datagram to raftos; any exception that raftos raises is only logged."""
        assert isinstance(message, raftos_pb2.RaftosDatagram), "peers send only raftos datagrams"
        data = self._serializer.unpack(message.data)
        data["sender"] = (sender, PORT)
        if data.get("type") == "append_entries":
            self._last_heartbeat_s = self._loop.time()
        try:
            self._state.request_handler(data)
        except Exception as error:
            self._counters["handler_errors"] += 1
            log.warning("raftos raised %r on %s from %s", error, data.get("type"), sender)
        self._report_role_change()
        return []

    def submit(self, now: Instant, request_id: RequestId, request: Request) -> list[Effect]:
        body = request.body
        if isinstance(body, storage_pb2.GetRequest):
            return [Reply(request_id, self._read(body))]
        if not isinstance(body, storage_pb2.PutRequest | storage_pb2.DeleteRequest):
            return [Reply(request_id, InvalidRequest("raftos supports only get, put and delete"))]
        size = self._datagram_bytes(body)
        if problem := size_problem("UDP datagram of this write", size, DATAGRAM_BYTES_MAX):
            return [Reply(request_id, InvalidRequest(problem))]
        if not self._is_leader():
            return [Reply(request_id, self._not_leader())]
        self._writes.append((request_id, request))
        self._pending_requests.add(request_id)
        left_ns = max(0, request.deadline_ns - now.monotonic_ns)
        self._loop.call_later(left_ns / 1e9, self._expire_write, request_id)
        self._write_next()
        return []

    def wake(self, now: Instant) -> list[Effect]:
        """Return no effects, because raftos runs its own timers."""
        return []

    def wake_at(self) -> int | None:
        return None

    def flush(self, now: Instant) -> list[Effect]:
        return []

    def status(self) -> control_pb2.NodeStatus:
        role, term, leader = self._role()
        state_log = self._state.log
        return control_pb2.NodeStatus(
            node=self._membership.node,
            backend="raftos",
            role=role,
            serving=bool(leader),
            term=term,
            leader=leader,
            last_index=state_log.last_log_index,
            commit_index=state_log.commit_index,
            applied_index=state_log.last_applied,
            keys=len(self._applied_records()),
            counters=dict(self._counters),
        )

    def contents(self) -> Iterable[control_pb2.KeyContents]:
        for key, record in sorted(self._applied_records().items()):
            version = _decode_version(record)
            version.ClearField("value")
            members = self._membership.members
            yield control_pb2.KeyContents(key=key, owners=members, versions=[version])

    # Requests.

    def _read(self, body: storage_pb2.GetRequest) -> StorageResponse | OperationError:
        if body.consistency != storage_pb2.CONSISTENCY_LOCAL and not self._is_leader():
            return self._not_leader()
        response = storage_pb2.GetResponse()
        record = self._applied_records().get(body.key)
        if record is not None:
            response.versions.append(_decode_version(record))
        response.served.node = self._membership.node
        response.served.term = self._state.storage.term
        response.served.log_index = self._state.log.last_applied
        return response

    def _datagram_bytes(self, body: storage_pb2.PutRequest | storage_pb2.DeleteRequest) -> int:
        """Return the largest size of the AppendEntries with which any leader sends a write."""
        numbers = ("term", "commit_index", "request_id", "prev_log_index", "prev_log_term")
        message = {
            "type": "append_entries",
            "leader_id": f"{max(self._membership.members, key=len)}:{PORT}",
            "entries": [{"term": _LARGEST_NUMBER, "command": {body.key: _encode_write(body)}}],
            **dict.fromkeys(numbers, _LARGEST_NUMBER),
        }
        return len(self._serializer.pack(message))

    def _applied_records(self) -> dict[str, Any]:
        try:
            records: dict[str, Any] = self._state.state_machine._get_file_content()
        except FileNotFoundError:
            return {}
        return records

    def _write_next(self) -> None:
        """Start the next write if none is in progress, skipping writes past their deadline."""
        while self._write_task is None and self._writes:
            request_id, request = self._writes[0]
            if request_id in self._pending_requests:
                self._write_task = self._loop.create_task(self._write(request_id, request))
            else:
                self._writes.popleft()

    async def _write(self, request_id: RequestId, request: Request) -> None:
        body = request.body
        assert isinstance(body, storage_pb2.PutRequest | storage_pb2.DeleteRequest), (
            "only puts and deletes are queued"
        )
        index, term = self._state.log.last_log_index + 1, self._state.storage.term
        await self._state_type.set_value(body.key, _encode_write(body))
        self._writes.popleft()
        self._write_task = None
        outcome = Outcome(term, index)
        self._reply(request_id, build_write_response(type(body), outcome, self._membership.node))
        self._write_next()

    def _expire_write(self, request_id: RequestId) -> None:
        started = self._write_task is not None and self._writes and self._writes[0][0] == request_id
        if started:
            needed = len(self._membership.members) // 2 + 1
            self._reply(request_id, QuorumTimeout(1, needed))
        else:
            self._reply(request_id, TryAgain("the previous write is still in progress"))

    def _reply(self, request_id: RequestId, result: StorageResponse | OperationError) -> None:
        if request_id in self._pending_requests:
            self._pending_requests.discard(request_id)
            self._perform([Reply(request_id, result)])

    def _not_leader(self) -> NotLeader:
        _, term, leader = self._role()
        return NotLeader("" if leader == self._membership.node else leader, term)

    # Messages and state changes initiated by raftos.

    def _send(self, to: NodeId, data: dict[str, Any]) -> None:
        datagram = raftos_pb2.RaftosDatagram(data=self._serializer.pack(data))
        self._perform([Send(to, datagram)])

    def _is_leader(self) -> bool:
        return self._role()[0] == event_pb2.ROLE_LEADER

    def _role(self) -> tuple[event_pb2.Role.ValueType, int, NodeId]:
        name = type(self._state.state).__name__
        leader = self._state_type.get_leader()
        term = self._state.storage.term if self._state.storage.exists("term") else 0
        return _ROLES[name], term, str(leader or "").partition(":")[0]

    def _report_role_change(self) -> None:
        state = self._role()
        if state == self._reported_role:
            return
        before, self._reported_role = self._reported_role, state
        role, term, leader = state
        if role == event_pb2.ROLE_CANDIDATE:
            silence_ns = int((self._loop.time() - self._last_heartbeat_s) * 1e9)
            started = event_pb2.ElectionStarted(term=term, silence_ns=silence_ns)
            self._perform([Observe(wrap_event(started))])
        changed = event_pb2.RoleChanged(role=role, term=term, leader=leader)
        self._perform([Observe(wrap_event(changed))])
        if before is not None and before[0] == event_pb2.ROLE_LEADER != role:
            self._fail_pending_writes(before[1])

    def _fail_pending_writes(self, term: int) -> None:
        """Fail all pending writes, which raftos would never complete after losing leadership."""
        if self._write_task is not None:
            self._write_task.cancel()
            self._write_task = None
            self._reply(self._writes.popleft()[0], LeadershipLost(term))
        while self._writes:
            self._reply(self._writes.popleft()[0], self._not_leader())

    def _watch_log_truncation(self) -> None:
        """Hook into the raftos log to emit an event whenever it replaces committed entries.

        A follower also erases entries when it receives a duplicate, and then gets them again. So an
        erased entry counts as truncated only once another one takes its index.
        """
        state_log = self._state.log
        erase, append = state_log.erase_from, state_log.write
        erased: dict[int, Any] = {}  # the commands of committed entries, by index

        def erase_from(index: int) -> None:
            committed = state_log.cache[index - 1 : state_log.commit_index]
            erase(index)
            if committed:
                self._counters["committed_entries_erased"] += len(committed)
                erased.update(enumerate((entry["command"] for entry in committed), index))

        def write(term: int, command: Any) -> Any:
            index = state_log.last_log_index + 1
            if erased.get(index, command) != command:
                self._report_truncation(index, [erased[each] for each in sorted(erased)])
                erased.clear()
            erased.pop(index, None)
            return append(term, command)

        state_log.erase_from, state_log.write = erase_from, write

    def _report_truncation(self, index: int, commands: list[Any]) -> None:
        event = event_pb2.LogTruncated(from_index=index, entries=len(commands))
        for command in commands:
            ((key, record),) = command.items()
            write_id = _decode_version(record).write_id
            event.write_ids.append(write_id)
            event.acknowledged.add(write_id=write_id, key=key)
        self._perform([Observe(wrap_event(event))])


def _encode_write(body: storage_pb2.PutRequest | storage_pb2.DeleteRequest) -> dict[str, Any]:
    record: dict[str, Any] = {"c": body.write_id.client_id, "s": body.write_id.sequence}
    if isinstance(body, storage_pb2.PutRequest):
        record["v"] = base64.b64encode(body.value).decode()
    return record


def _decode_version(record: dict[str, Any]) -> storage_pb2.Version:
    version = storage_pb2.Version(tombstone="v" not in record)
    version.write_id.client_id, version.write_id.sequence = record["c"], record["s"]
    version.value = base64.b64decode(record.get("v", ""))
    return version
