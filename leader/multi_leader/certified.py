"""Certification-based replication: one order of all writes, and the first committer wins.

This is ``mode = "certified"``, as in MySQL Group Replication and Galera. Each write names the
version of its key that it is based on. All nodes apply the same log (``leader.raft``) and
independently reach the same verdict: a write is rejected if another write to its key was committed
in between. So concurrent writes to a key never both succeed, and the loser gets a conflict error.

Those systems keep an index of the last change of each key, which must be pruned consistently on all
nodes and transferred to new ones. Here the state itself serves as that index.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from random import Random
from typing import Any, ClassVar

from google.protobuf.message import Message

from leader.multi_leader.settings import MultiLeaderSettings, Read
from leader.raft.core import RaftCore
from leader.raft.settings import DefaultRead, RaftSettings
from leader.raft.state_machine import Outcome, StateMachine
from leader.v1 import multi_leader_pb2 as messages
from leader.v1 import raft_pb2
from replication.errors import (
    Conflict,
    ForwardingTimeout,
    Indefinite,
    LeadershipLost,
    NotLeader,
    OperationError,
    Overloaded,
    QuorumTimeout,
    QuorumUnreachable,
    TryAgain,
)
from replication.node.messages import pack_result, unpack_result, wrap_request
from replication.node.progress import LogProgress
from replication.node.version_changes import VersionChanges
from replication.protocol import (
    Effect,
    Instant,
    Membership,
    NodeId,
    Persist,
    Reply,
    Request,
    RequestId,
    Response,
    Saved,
    Send,
    begin_lifetime,
    is_read,
)
from replication.v1 import control_pb2, storage_pb2
from replication.values.writes import Command

# Transient errors: a retry may succeed, later or on another node.
_TRANSIENT_ERRORS = (
    Indefinite,
    LeadershipLost,
    NotLeader,
    Overloaded,
    QuorumTimeout,
    QuorumUnreachable,
)
# Follows the winner's name in a conflict. Snapshots store that text, so it must not change.
_WINNER_SUFFIX = " was committed first"


class CertifyingMachine(StateMachine):
    """Raft's state machine, but it rejects a write that is not based on the latest version."""

    def _apply_once(self, outcome: Outcome, command: Command) -> Outcome:
        result = super()._apply_once(outcome, command)
        winner = self.get(outcome.conflict_key)
        if result is outcome and winner is not None:
            name = f"{winner.write_id.client_id}:{winner.write_id.sequence}"
            outcome.refusal = Conflict(name + _WINNER_SUFFIX, {"winner": name})
        return result

    def _restore_refusal(self, session: raft_pb2.ClientSession) -> OperationError | None:
        if not session.conflict:
            return super()._restore_refusal(session)
        return Conflict(session.refusal, {"winner": session.refusal.removesuffix(_WINNER_SUFFIX)})

    def _find_conflict_key(self, command: Command) -> str | None:
        if not isinstance(command, storage_pb2.PutRequest | storage_pb2.DeleteRequest):
            return super()._find_conflict_key(command)
        return (
            None if command.context == encode_read_context(self.get(command.key)) else command.key
        )


def encode_read_context(version: storage_pb2.Version | None) -> bytes:
    """Return the opaque context that tells a later write which ``version``, if any, was read."""
    if version is None:
        return messages.Read(missing=True).SerializeToString()
    return messages.Read(write_id=version.write_id).SerializeToString()


def raft_settings(settings: MultiLeaderSettings) -> RaftSettings:
    """Return the settings of the Raft log that orders all writes."""
    local = settings.read is Read.LOCAL
    return RaftSettings(
        heartbeat_ns=settings.heartbeat_ns,
        election_timeout_min_ns=settings.election_timeout_min_ns,
        election_timeout_max_ns=settings.election_timeout_max_ns,
        default_read=DefaultRead.LOCAL if local else DefaultRead.LINEARIZABLE,
        follower_reads=True,
        election_stagger_ns=settings.election_stagger_ns,
        snapshot_bytes=settings.snapshot_bytes,
        snapshot_chunk_bytes=settings.snapshot_chunk_bytes,
    )


@dataclass(slots=True)
class PendingProposal:
    """A write that this node has accepted and whose outcome it does not know yet."""

    request_id: RequestId
    body: Command
    deadline_ns: int
    sent_ns: int | None = None  # None: waiting for a Raft leader
    sent: bool = False  # sent at least once, so it may be in the log


class CertifiedCore:
    """One certified multi-leader node; implements ``replication.protocol.Core``."""

    machine_type: ClassVar[type[CertifyingMachine]] = CertifyingMachine

    def __init__(self, membership: Membership, settings: MultiLeaderSettings, rng: Random) -> None:
        self._retry_after_ns = settings.election_timeout_min_ns
        self._heartbeat_ns = settings.heartbeat_ns
        self._check_reads = settings.check_reads
        self._now_ns = 0
        self.node = membership.node
        self.raft = RaftCore(membership, raft_settings(settings), rng, self.machine_type)
        self.inner: list[Effect] = []  # Raft's effects in the last call
        self._proposals: dict[int, PendingProposal] = {}
        # By Raft request ID: the client's request ID, or the sender and the number of a proposal.
        self._requesters: dict[int, RequestId | tuple[NodeId, int]] = {}
        self._effects: list[Effect] = []

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        life = begin_lifetime(saved, now.wall_ns)
        self._request_numbers = life.numbers
        self._effects.append(Persist([life.record]))
        return self._collect_effects(now, self.raft.start(now, saved))

    def submit(self, now: Instant, request_id: RequestId, request: Request) -> list[Effect]:
        """Pass a read or an operator's command to Raft, or propose a write to the Raft leader."""
        body = request.body
        if isinstance(body, control_pb2.CommandRequest) or is_read(body):
            number = next(self._request_numbers)
            self._requesters[number] = request_id
            return self._collect_effects(now, self.raft.submit(now, number, request))
        if isinstance(body, storage_pb2.PutRequest | storage_pb2.DeleteRequest):
            # A blind write is based on the version that this node has now.
            context = body.context if self._check_reads else b""
            context = context or encode_read_context(self.raft.replica.machine.get(body.key))
            body = type(body)(key=body.key, write_id=body.write_id, context=context)
            if isinstance(request.body, storage_pb2.PutRequest):
                assert isinstance(body, storage_pb2.PutRequest)
                body.value = request.body.value
        assert not isinstance(body, storage_pb2.GetRequest), "reads were handled above"
        number = next(self._request_numbers)
        self._proposals[number] = PendingProposal(request_id, body, request.deadline_ns)
        return self._collect_effects(now, self._propose(now, number))

    def receive(self, now: Instant, sender: NodeId, message: Message) -> list[Effect]:
        assert isinstance(message, messages.MultiLeaderMessage), "expected a MultiLeaderMessage"
        inner: list[Effect] = []
        match message.WhichOneof("kind"):
            case "raft":
                raft_message = raft_pb2.RaftMessage.FromString(message.raft)
                inner = self.raft.receive(now, sender, raft_message)
            case "proposal":
                proposal = message.proposal
                body: Any = getattr(proposal, proposal.WhichOneof("request") or "")
                left_ns = proposal.timeout_ms * 1_000_000
                inner = self._submit_to_raft(now, body, left_ns, (sender, proposal.number))
            case "outcome":
                self._on_proposal_result(message.outcome.number, unpack_result(message.outcome))
        return self._collect_effects(now, inner)

    def wake(self, now: Instant) -> list[Effect]:
        inner = self.raft.wake(now)
        for number, proposed in [*self._proposals.items()]:
            if proposed.deadline_ns <= now.monotonic_ns:
                del self._proposals[number]
                error = (
                    ForwardingTimeout("no result from the Raft leader")
                    if proposed.sent
                    else TryAgain("no Raft leader is available to order writes")
                )
                self._effects.append(Reply(proposed.request_id, error))
            elif self._retry_due_ns(proposed) <= now.monotonic_ns:
                # Raft's sessions ensure that it takes effect only once (dissertation §6.3).
                inner += self._propose(now, number)
        return self._collect_effects(now, inner)

    def wake_at(self) -> int | None:
        due = [
            min(write.deadline_ns, self._retry_due_ns(write)) for write in self._proposals.values()
        ]
        raft_ns = self.raft.wake_at()
        return min(due if raft_ns is None else [*due, raft_ns], default=None)

    def flush(self, now: Instant) -> list[Effect]:
        inner: list[Effect] = []
        if self.raft.known_leader:
            for number, proposed in [*self._proposals.items()]:
                if proposed.sent_ns is None:
                    inner += self._propose(now, number)
        return self._collect_effects(now, inner + self.raft.flush(now))

    def status(self) -> control_pb2.NodeStatus:
        status = self.raft.status()
        status.backend = "multi_leader"
        return status

    def contents(self) -> Iterable[control_pb2.KeyContents]:
        return self.raft.contents()

    def inspect_key(self, key: str) -> control_pb2.InspectKeyResponse:
        return self.raft.inspect_key(key)

    def report_versions(self, changes: VersionChanges) -> None:
        """Append to ``changes`` from now on (``replication.node.version_changes``)."""
        self.raft.report_versions(changes)

    def replication_progress(self, *, everything: bool, key_stride: int = 1) -> list[LogProgress]:
        return self.raft.replication_progress(everything=everything)

    def _retry_due_ns(self, proposed: PendingProposal) -> int:
        # An unsent proposal waits for a Raft leader: see ``flush``.
        if proposed.sent_ns is None:
            return proposed.deadline_ns
        return proposed.sent_ns + self._retry_after_ns

    def _propose(self, now: Instant, number: int) -> list[Effect]:
        """Send pending write ``number`` to the Raft leader, or hold it until a leader is known."""
        proposed, leader = self._proposals[number], self.raft.known_leader
        if not leader:
            proposed.sent_ns = None
            return []
        proposed.sent_ns, proposed.sent = now.monotonic_ns, True
        left_ns = proposed.deadline_ns - now.monotonic_ns
        if leader == self.node:
            return self._submit_to_raft(now, proposed.body, left_ns, (leader, number))
        proposal = wrap_request(number, proposed.body)
        proposal.timeout_ms = max(1, left_ns // 1_000_000)
        self._effects.append(Send(leader, messages.MultiLeaderMessage(proposal=proposal)))
        return []

    def _submit_to_raft(
        self, now: Instant, body: Command, left_ns: int, requester: tuple[NodeId, int]
    ) -> list[Effect]:
        number = next(self._request_numbers)
        self._requesters[number] = requester
        return self.raft.submit(now, number, Request(body, now.monotonic_ns + left_ns))

    def _on_proposal_result(self, number: int, result: Response | OperationError) -> None:
        proposed = self._proposals.get(number)
        if proposed is None:
            return
        if isinstance(result, _TRANSIENT_ERRORS):
            proposed.sent_ns = self._now_ns - self._retry_after_ns + self._heartbeat_ns
            return
        del self._proposals[number]
        if isinstance(result, storage_pb2.PutResponse | storage_pb2.DeleteResponse):
            written = messages.Read(write_id=proposed.body.write_id)
            result.context = written.SerializeToString()
        if not isinstance(result, OperationError):
            result.served.node = self.node
        self._effects.append(Reply(proposed.request_id, result))

    def _collect_effects(self, now: Instant, raft_effects: list[Effect]) -> list[Effect]:
        """Return the pending effects, with Raft's replies and messages translated."""
        self._now_ns, self.inner = now.monotonic_ns, raft_effects
        wrapped: dict[int, messages.MultiLeaderMessage] = {}
        for effect in raft_effects:
            if isinstance(effect, Send):
                packed = wrapped.get(id(effect.message))  # shared between followers
                if packed is None:
                    raft = effect.message.SerializeToString()
                    packed = wrapped[id(effect.message)] = messages.MultiLeaderMessage(raft=raft)
                self._effects.append(Send(effect.to, packed))
            elif isinstance(effect, Reply):
                self._route_result(self._requesters.pop(effect.request_id), effect.result)
            else:
                self._effects.append(effect)
        effects, self._effects = self._effects, []
        return effects

    def _route_result(
        self, requester: RequestId | tuple[NodeId, int], result: Response | OperationError
    ) -> None:
        if isinstance(requester, int):
            if isinstance(result, storage_pb2.GetResponse | storage_pb2.TransactResponse):
                for read in getattr(result, "reads", [result]):
                    read.context = encode_read_context(read.versions[0] if read.versions else None)
            self._effects.append(Reply(requester, result))
        elif requester[0] == self.node:
            self._on_proposal_result(requester[1], result)
        else:
            answer = storage_pb2.PipelineResult(number=requester[1])
            pack_result(answer, result)
            self._effects.append(Send(requester[0], messages.MultiLeaderMessage(outcome=answer)))
