"""The state that all parts of an EPaxos node share, and the changes that several of them make."""

from collections import deque
from collections.abc import Container, Iterable
from dataclasses import dataclass
from random import Random
from typing import Final

from leaderless.epaxos.execution import Executor
from leaderless.epaxos.instances import COMMITTED, Batch, Instance, InstanceId, Vector, split_id
from leaderless.epaxos.log import Log
from leaderless.epaxos.peers import Peers
from leaderless.epaxos.quorums import Quorums
from leaderless.epaxos.settings import EPaxosSettings
from leaderless.epaxos.state_machine import StateMachine
from leaderless.epaxos.statistics import Statistics
from leaderless.v1.epaxos_pb2 import EPaxosMessage
from replication.node.flow_control import SendWindow
from replication.protocol import Effect, Membership, Observe, Send, Write
from replication.v1 import event_pb2

BACKOFF_FACTOR_MAX: Final = 4


@dataclass(slots=True)
class Backoff:
    """The timer of a retransmission. Its interval doubles, so it does not congest a slow link."""

    interval_ns: int
    started_ns: int
    factor: int = 1

    def expired(self, now_ns: int) -> bool:
        """Return whether it is time to retransmit, and if so restart the timer."""
        if now_ns < self.started_ns + self.factor * self.interval_ns:
            return False
        self.started_ns, self.factor = now_ns, min(2 * self.factor, BACKOFF_FACTOR_MAX)
        return True

    def expire(self) -> None:
        """Retransmit at the next check, and start again with the shortest interval."""
        self.started_ns -= self.interval_ns
        self.factor = 1


class Replica:
    """The log, the state machine and the pending effects of one node.

    Replicas are identified by their index in ``members``.
    """

    def __init__(
        self, membership: Membership, settings: EPaxosSettings, rng: Random, now_ns: int
    ) -> None:
        self.node = membership.node
        self.members = tuple(sorted(membership.members))
        self.index = self.members.index(self.node)
        self.settings = settings
        self.rng = rng
        self.now_ns = now_ns
        self.disk_ids = [0] * len(self.members)  # the first seen of each member; 0: none yet
        self.quorums = Quorums.of(len(self.members))
        self.machine = StateMachine(self.quorums.n)
        self.log = Log(self.quorums.n, self.machine, settings)
        self.executor = Executor(self.log, self.machine)
        self.peers = Peers(self.index, self.quorums, now_ns)
        self.statistics = Statistics()
        self.counters = self.statistics.counters
        self.loopback: deque[EPaxosMessage] = deque()  # messages to itself, handled in this step
        # For the next flush:
        self.writes: list[Write] = []
        self.effects: list[Effect] = []  # they follow the writes
        self.own_commits: list[tuple[InstanceId, bool]] = []  # with: on the fast path?

    def send(self, receivers: Iterable[int], message: EPaxosMessage) -> None:
        message.disk_id = self.disk_ids[self.index]
        for index in receivers:
            if index == self.index:
                self.loopback.append(message)
            else:
                self.effects.append(Send(self.members[index], message))

    def broadcast(self, message: EPaxosMessage) -> None:
        """Send ``message`` to all other replicas."""
        self.send(self.peers.by_index, message)

    def retransmit(
        self, request: EPaxosMessage, receivers: Container[int], answered: Container[int]
    ) -> None:
        """Send ``request`` again to the connected ``receivers`` that have not answered."""
        silent = [i for i in self.peers.connected if i in receivers and i not in answered]
        self.counters.retransmissions += len(silent)
        self.send(silent, request)

    def emit_event(self, event: event_pb2.Event) -> None:
        self.effects.append(Observe(event))

    def start_backoff(self) -> Backoff:
        return Backoff(self.settings.retransmit_ns, self.now_ns)

    def create_window(self) -> SendWindow:
        """Return the flow control for fetching from one peer."""
        message_bytes = max(8, self.settings.backlog_bytes // 2)
        return SendWindow(
            self.settings.retransmit_ns, initial_message_bytes=message_bytes, is_pulled=True
        )

    def learn_batch(self, instance: Instance, batch: Batch) -> None:
        self.log.store_batch(instance, batch)
        self.executor.unpark(instance.id)  # those that do not conflict need not wait for it

    def join_ballot(self, instance: Instance, ballot: int) -> None:
        """Promise to take no part in the ballots below ``ballot``."""
        if ballot > instance.ballot:
            instance.ballot = ballot
            self.log.store_vote(instance)

    def commit(
        self,
        instance: Instance,
        ballot: int,
        noop: bool,
        dependencies: Vector,
        *,
        fast: bool = False,
    ) -> None:
        """Record the value that was decided in ``ballot`` (lines 38-42)."""
        assert instance.phase != COMMITTED, "an instance is committed once"
        assert noop or instance.batch is not None, "a committed instance has its batch"
        instance.phase, instance.accepted_ballot = COMMITTED, ballot
        instance.noop, instance.dependencies = noop, dependencies
        self.log.record_commit(instance)
        self.executor.on_commit(instance)
        if split_id(instance.id)[0] == self.index:
            self.own_commits.append((instance.id, fast))
