"""Leaders that agree on the order of all writes, and the first committer wins (``"certified"``).

As in MySQL Group Replication and Galera. Each write says which version of its key it is based on.
All nodes apply the same log, which is that of ``leader.raft``, and each comes to the same verdict
by itself: a write is refused if another one of its key was committed in between. So two leaders
that write a key at once never both succeed, and the loser is told.

Those systems keep an index of the last change of each key, which has to be cleaned up in step on
all nodes and handed to new ones. Here the state itself is that index.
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
from leader.raft.writes import Command
from leader.v1 import multi_leader_pb2 as messages
from leader.v1 import raft_pb2
from replication.errors import (
    Conflict,
    Indefinite,
    LeadershipLost,
    NotLeader,
    OperationError,
    Overloaded,
    QuorumTimeout,
    QuorumUnreachable,
)
from replication.node.messages import fill, numbered, result_of
from replication.node.progress import LogProgress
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
    begin_life,
    is_read,
)
from replication.v1 import control_pb2, storage_pb2

# What may succeed when it is sent again, to another node or later.
_PASSING = (Indefinite, LeadershipLost, NotLeader, Overloaded, QuorumTimeout, QuorumUnreachable)


class CertifyingMachine(StateMachine):
    """The state of Raft, where a write is refused if its writer had not seen the last one."""

    def _once(self, outcome: Outcome, command: Command) -> Outcome:
        result = super()._once(outcome, command)
        winner = self.get(outcome.conflict_key)
        if result is outcome and winner is not None:
            name = f"{winner.write_id.client_id}:{winner.write_id.sequence}"
            outcome.refusal = Conflict(f"{name} was committed first", {"winner": name})
        return result

    def _objection(self, command: Command) -> str | None:
        if not isinstance(command, storage_pb2.PutRequest | storage_pb2.DeleteRequest):
            return super()._objection(command)
        return None if command.context == read_of(self.get(command.key)) else command.key


def read_of(version: storage_pb2.Version | None) -> bytes:
    """Return the context of somebody who has read ``version``."""
    read = messages.Read(missing=True) if version is None else messages.Read(
        write_id=version.write_id
    )  # fmt: skip
    return read.SerializeToString()


def raft_settings(settings: MultiLeaderSettings) -> RaftSettings:
    """Return those of the log that puts all writes in order."""
    local = settings.read is Read.LOCAL
    return RaftSettings(
        heartbeat_ns=settings.heartbeat_ns,
        election_timeout_min_ns=settings.election_timeout_min_ns,
        election_timeout_max_ns=settings.election_timeout_max_ns,
        default_read=DefaultRead.LOCAL if local else DefaultRead.LINEARIZABLE,
        follower_reads=True,
    )


@dataclass(slots=True)
class Proposed:
    """A write that this leader has taken and that is not in the log yet, as far as it knows."""

    request_id: RequestId
    body: Command
    deadline_ns: int
    sent_ns: int | None = None  # None: it waits for somebody who leads
    sent: bool = False  # ever: then it may be in the log


class CertifiedCore:
    """One leader of several; implements ``replication.protocol.Core``."""

    machine_type: ClassVar[type[CertifyingMachine]] = CertifyingMachine

    def __init__(self, membership: Membership, settings: MultiLeaderSettings, rng: Random) -> None:
        self._again_after_ns = settings.election_timeout_min_ns
        self._heartbeat_ns = settings.heartbeat_ns
        self._check_reads = settings.check_reads
        self._now_ns = 0
        self.node = membership.node
        self.raft = RaftCore(membership, raft_settings(settings), rng, self.machine_type)
        self.inner: list[Effect] = []  # what Raft wanted done in the last call
        self._proposed: dict[int, Proposed] = {}
        # By request of Raft: a request of a client, or a proposal and the leader that sent it.
        self._asked: dict[int, RequestId | tuple[NodeId, int]] = {}
        self._effects: list[Effect] = []
        self._packed: dict[int, messages.MultiLeaderMessage] = {}

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        """See ``Core``."""
        life = begin_life(saved, now.wall_ns)
        self._numbers = life.numbers
        self._effects.append(Persist([life.record]))
        return self._done(now, self.raft.start(now, saved))

    def submit(self, now: Instant, request_id: RequestId, request: Request) -> list[Effect]:
        """See ``Core``."""
        body = request.body
        if isinstance(body, control_pb2.CommandRequest) or is_read(body):
            number = next(self._numbers)
            self._asked[number] = request_id
            return self._done(now, self.raft.submit(now, number, request))
        if isinstance(body, storage_pb2.PutRequest | storage_pb2.DeleteRequest):
            # A write that is based on no read is based on what its leader holds now.
            context = body.context if self._check_reads else b""
            context = context or read_of(self.raft.replica.machine.get(body.key))
            body = type(body)(key=body.key, write_id=body.write_id, context=context)
            if isinstance(request.body, storage_pb2.PutRequest):
                assert isinstance(body, storage_pb2.PutRequest)
                body.value = request.body.value
        assert not isinstance(body, storage_pb2.GetRequest), "it is a read"
        number = next(self._numbers)
        self._proposed[number] = Proposed(request_id, body, request.deadline_ns)
        return self._done(now, self._propose(now, number))

    def receive(self, now: Instant, sender: NodeId, message: Message) -> list[Effect]:
        """See ``Core``."""
        assert isinstance(message, messages.MultiLeaderMessage), "it is our message_type"
        inner: list[Effect] = []
        match message.WhichOneof("kind"):
            case "raft":
                said = raft_pb2.RaftMessage.FromString(message.raft)
                inner = self.raft.receive(now, sender, said)
            case "proposal":
                asked = message.proposal
                body: Any = getattr(asked, asked.WhichOneof("request") or "")
                inner = self._order(now, body, asked.timeout_ms * 1_000_000, (sender, asked.number))
            case "outcome":
                self._conclude(message.outcome.number, result_of(message.outcome))
        return self._done(now, inner)

    def wake(self, now: Instant) -> list[Effect]:
        """See ``Core``."""
        inner = self.raft.wake(now)
        for number, each in [*self._proposed.items()]:
            if each.deadline_ns <= now.monotonic_ns:
                del self._proposed[number]
                late = QuorumTimeout(0, 1) if each.sent else Overloaded("nobody orders writes")
                self._effects.append(Reply(each.request_id, late))
            elif self._due_ns(each) <= now.monotonic_ns:
                # Raft's sessions see to it that it takes effect once (dissertation §6.3).
                inner += self._propose(now, number)
        return self._done(now, inner)

    def wake_at(self) -> int | None:
        """See ``Core``."""
        moments = [min(each.deadline_ns, self._due_ns(each)) for each in self._proposed.values()]
        raft_ns = self.raft.wake_at()
        return min(moments if raft_ns is None else [*moments, raft_ns], default=None)

    def flush(self, now: Instant) -> list[Effect]:
        """See ``Core``."""
        inner: list[Effect] = []
        if self.raft.known_leader:
            for number, each in [*self._proposed.items()]:
                if each.sent_ns is None:
                    inner += self._propose(now, number)
        return self._done(now, inner + self.raft.flush(now))

    def status(self) -> control_pb2.NodeStatus:
        """See ``Core``."""
        status = self.raft.status()
        status.backend = "multi_leader"
        return status

    def contents(self) -> Iterable[control_pb2.KeyContents]:
        """See ``Core``."""
        return self.raft.contents()

    def replication_progress(self, *, everything: bool) -> list[LogProgress]:
        """See ``replication.node.progress``."""
        return self.raft.replication_progress(everything=everything)

    def _due_ns(self, proposed: Proposed) -> int:
        # One that could not be sent waits for a leader: see ``flush``.
        if proposed.sent_ns is None:
            return proposed.deadline_ns
        return proposed.sent_ns + self._again_after_ns

    def _propose(self, now: Instant, number: int) -> list[Effect]:
        """Ask whoever leads the log to append a write."""
        proposed, leader = self._proposed[number], self.raft.known_leader
        if not leader:
            proposed.sent_ns = None
            return []
        proposed.sent_ns, proposed.sent = now.monotonic_ns, True
        left_ns = proposed.deadline_ns - now.monotonic_ns
        if leader == self.node:
            return self._order(now, proposed.body, left_ns, (leader, number))
        asked = numbered(number, proposed.body)
        asked.timeout_ms = max(1, left_ns // 1_000_000)
        self._effects.append(Send(leader, messages.MultiLeaderMessage(proposal=asked)))
        return []

    def _order(
        self, now: Instant, body: Command, left_ns: int, by: tuple[NodeId, int]
    ) -> list[Effect]:
        number = next(self._numbers)
        self._asked[number] = by
        return self.raft.submit(now, number, Request(body, now.monotonic_ns + left_ns))

    def _conclude(self, number: int, result: Response | OperationError) -> None:
        """Answer the client of a proposal, unless it may still succeed."""
        proposed = self._proposed.get(number)
        if proposed is None:
            return
        if isinstance(result, _PASSING):
            proposed.sent_ns = self._now_ns - self._again_after_ns + self._heartbeat_ns
            return
        del self._proposed[number]
        if isinstance(result, storage_pb2.PutResponse | storage_pb2.DeleteResponse):
            written = messages.Read(write_id=proposed.body.write_id)
            result.context = written.SerializeToString()
        if not isinstance(result, OperationError):
            result.served.node = self.node
        self._effects.append(Reply(proposed.request_id, result))

    def _done(self, now: Instant, inner: list[Effect]) -> list[Effect]:
        """Return what is to be done, with the answers and the messages of Raft as ours."""
        self._now_ns, self.inner = now.monotonic_ns, inner
        for effect in inner:
            if isinstance(effect, Send):
                packed = self._packed.get(id(effect.message))  # one for several followers
                if packed is None:
                    raft = effect.message.SerializeToString()
                    packed = messages.MultiLeaderMessage(raft=raft)
                    self._packed[id(effect.message)] = packed
                self._effects.append(Send(effect.to, packed))
            elif isinstance(effect, Reply):
                self._answer(self._asked.pop(effect.request_id), effect.result)
            else:
                self._effects.append(effect)
        self._packed.clear()
        effects, self._effects = self._effects, []
        return effects

    def _answer(
        self, asked: RequestId | tuple[NodeId, int], result: Response | OperationError
    ) -> None:
        if isinstance(asked, int):
            if isinstance(result, storage_pb2.GetResponse | storage_pb2.TransactResponse):
                for each in getattr(result, "reads", [result]):
                    each.context = read_of(each.versions[0] if each.versions else None)
            self._effects.append(Reply(asked, result))
        elif asked[0] == self.node:
            self._conclude(asked[1], result)
        else:
            answer = storage_pb2.PipelineResult(number=asked[1])
            fill(answer, result)
            self._effects.append(Send(asked[0], messages.MultiLeaderMessage(outcome=answer)))
