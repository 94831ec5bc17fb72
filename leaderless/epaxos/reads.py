"""Reads of a single key, which need no instance and no disk write (as ReadIndex in Raft).

The coordinator asks a quorum for the writes of the key that they know, waits until it has executed
those, and answers from its own state. Let a write take effect when the first replica executes it.
A write that took effect before the read began is committed, so some replica of the quorum knows it.
The version read is therefore the current one at some moment of the read.

That does not hold for several keys together, because replicas execute writes of different keys in
different orders. A transaction that reads is a command like any other (``requests``).
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass

from leaderless.epaxos.instances import Instance, Vector, includes, union
from leaderless.epaxos.replica import Backoff, Replica
from leaderless.epaxos.state_machine import key_slot
from leaderless.v1 import epaxos_pb2
from leaderless.v1.epaxos_pb2 import EPaxosMessage
from replication.errors import Indefinite, OperationError, QuorumTimeout
from replication.protocol import RequestId


@dataclass(slots=True)
class _Round:
    """The reads that arrived before one flush, and the answers of the replicas."""

    request: EPaxosMessage
    backoff: Backoff
    reads: dict[int, list[RequestId]]  # by slot
    answers: dict[int, Vector]
    writes: Vector = ()  # the union of a quorum's answers; empty until then
    confirmed_ns: int = 0  # of the first flush after that, so a read served in it has not waited
    awaited_recovery: bool = False


class Reads:
    """The single-key reads of a coordinator. ``serve`` answers one, unless it has timed out."""

    def __init__(
        self, replica: Replica, numbers: Iterator[int], serve: Callable[[RequestId], None]
    ) -> None:
        self._replica = replica
        self._numbers = numbers
        self._serve = serve
        self.waiting = 0  # reads that are stored here, timed out or not
        self._queue: dict[int, list[RequestId]] = {}  # by slot
        self._rounds: dict[int, _Round] = {}  # by number; waiting for a quorum
        self._confirmed: list[_Round] = []  # waiting to learn which instances write their slots
        self._blocked: dict[int, list[tuple[_Round, list[RequestId]]]] = {}  # by slot
        self._changed_slots: dict[int, bool] = {}  # of blocked reads; with: by a recovery?

    def add(self, request_id: RequestId, key: str) -> None:
        self.waiting += 1
        self._queue.setdefault(key_slot(key), []).append(request_id)

    def on_query(self, sender: int, query: epaxos_pb2.QueryWrites) -> None:
        writes = self._replica.log.dependencies_for(query.slots[:], ())
        answer = epaxos_pb2.QueryWritesOk(number=query.number, writes=writes)
        self._replica.send([sender], EPaxosMessage(query_writes_ok=answer))

    def on_answer(self, sender: int, number: int, writes: Vector) -> None:
        if (round_ := self._rounds.get(number)) is None:
            return
        round_.answers[sender] = writes
        if len(round_.answers) >= self._replica.quorums.slow:
            del self._rounds[number]
            round_.writes = union(round_.answers.values())
            self._replica.log.note_all(round_.writes)
            self._confirmed.append(round_)

    def on_executed(self, instance: Instance, *, awaited_recovery: bool) -> None:
        recovered = awaited_recovery or instance.accepted_ballot > 0
        if self._blocked and instance.batch is not None:
            for slot in self._blocked.keys() & instance.batch.writes:
                self._changed_slots[slot] = recovered or self._changed_slots.get(slot, False)
        if instance.noop:
            for round_ in self._confirmed:
                round_.awaited_recovery |= includes(round_.writes, instance.id)

    def on_peer_connected(self) -> None:
        for round_ in self._rounds.values():
            round_.backoff.expire()

    def on_state_merged(self) -> None:
        self._changed_slots = dict.fromkeys(self._blocked, False)

    def flush(self) -> None:
        """Ask a quorum about the new reads, and serve those whose writes have been executed."""
        if self._queue:
            self._begin_round()
        changed, self._changed_slots = self._changed_slots, {}
        for slot, recovered in changed.items():
            for round_, request_ids in self._blocked.pop(slot, ()):
                self._serve_or_block(slot, round_, request_ids, recovered)
        known = tuple(self._replica.log.known.prefix)
        confirmed, self._confirmed = self._confirmed, []
        for round_ in confirmed:
            round_.confirmed_ns = round_.confirmed_ns or self._replica.now_ns
            if union([known, round_.writes]) != known:
                self._confirmed.append(round_)
                continue
            for slot, request_ids in round_.reads.items():
                self._serve_or_block(slot, round_, request_ids, round_.awaited_recovery)

    def _begin_round(self) -> None:
        replica, number = self._replica, next(self._numbers)
        reads, self._queue = self._queue, {}
        request = EPaxosMessage(query_writes=epaxos_pb2.QueryWrites(number=number, slots=reads))
        self._rounds[number] = _Round(request, replica.start_backoff(), reads, {})
        replica.broadcast(request)
        self.on_answer(replica.index, number, replica.log.dependencies_for(list(reads), ()))

    def _serve_or_block(
        self, slot: int, round_: _Round, request_ids: list[RequestId], awaited_recovery: bool
    ) -> None:
        replica = self._replica
        if replica.log.pending.has_writer_within(slot, round_.writes):
            self._blocked.setdefault(slot, []).append((round_, request_ids))
            return
        wait_ns = replica.now_ns - round_.confirmed_ns
        replica.statistics.record_reads(len(request_ids), wait_ns, awaited_recovery)
        self.waiting -= len(request_ids)
        for request_id in request_ids:
            self._serve(request_id)

    def tick(self, is_unanswered: Callable[[RequestId], bool]) -> None:
        """Retransmit unanswered queries, and drop those whose reads have all timed out."""
        replica = self._replica
        for number, round_ in list(self._rounds.items()):
            if not round_.backoff.expired(replica.now_ns):
                continue
            if any(is_unanswered(i) for ids in round_.reads.values() for i in ids):
                replica.retransmit(round_.request, replica.peers.by_index, round_.answers)
            else:
                self.waiting -= sum(map(len, self._rounds.pop(number).reads.values()))

    def timeout_error(self, request_id: RequestId, key: str) -> OperationError:
        slot = key_slot(key)
        for round_ in self._rounds.values():
            if request_id in round_.reads.get(slot, ()):
                return QuorumTimeout(len(round_.answers), self._replica.quorums.slow)
        return Indefinite("DEPENDENCY_TIMEOUT", f"a write of {key} is not executed yet")
