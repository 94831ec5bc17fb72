"""Linearizable reads without a write to the log: ReadIndex (dissertation §6.4)."""

from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import TypeAlias

from leader.raft.deadlines import Deadlines
from leader.raft.log import Index
from replication.protocol import NodeId, RequestId
from replication.v1 import storage_pb2

Keys: TypeAlias = str | tuple[str, ...]  # what a read asks for: a key, or several at one moment
ReadResponse: TypeAlias = storage_pb2.GetResponse | storage_pb2.TransactResponse


def read_from(get: Callable[[str], storage_pb2.Version | None], keys: Keys) -> ReadResponse:
    """Return the stored version of one key or of several, tombstones included."""
    if not isinstance(keys, str):
        answers = [read_from(get, key) for key in keys]
        return storage_pb2.TransactResponse(reads=answers)  # type: ignore[arg-type]
    response = storage_pb2.GetResponse()
    version = get(keys)
    if version is not None:
        response.versions.append(version)
    return response


@dataclass(slots=True)
class Question:
    """A follower's ReadIndex request: the index it must apply before it serves reads."""

    sender: NodeId
    number: int


Asked: TypeAlias = Keys | Question


class ReadRounds:
    """The reads of one leader in one term that wait for a confirmation of its leadership.

    A leader may have been deposed without knowing. So it asks all followers "am I still the leader
    of this term?" and answers a read when a majority has said yes to a question asked *after* the
    read came in. Every AppendEntries has the number of the newest question and every answer repeats
    it, also a refusal. All reads that wait when a round begins share it, so the cost per read falls
    as the load grows.

    ReadIndex has the leader note its commit index first. That needs no field here: an entry is
    applied in the call that commits it, so the state at confirmation is at least as new.
    """

    def __init__(self) -> None:
        self.round = 0  # the newest round begun
        self._asked: dict[RequestId, Asked] = {}
        self._waiting: list[RequestId] = []  # for the next round
        self._rounds: deque[tuple[int, list[RequestId]]] = deque()
        self._deadlines: Deadlines[RequestId] = Deadlines(self._asked)
        self._questions = 0

    def add(self, request_id: RequestId, keys: Keys, deadline_ns: int) -> None:
        """Let a read wait for the next round."""
        self._asked[request_id] = keys
        self._waiting.append(request_id)
        self._deadlines.add(deadline_ns, request_id)

    def add_question(self, sender: NodeId, number: int, deadline_ns: int) -> None:
        """Let a follower's question wait for the next round."""
        self._questions += 1
        request_id = -self._questions  # the ids of requests are positive
        self._asked[request_id] = Question(sender, number)
        self._waiting.append(request_id)
        self._deadlines.add(deadline_ns, request_id)

    @property
    def in_progress(self) -> bool:
        """Whether reads wait for the confirmation of a round."""
        return bool(self._rounds)

    def wants_round(self) -> bool:
        """Return whether reads wait and no round with reads is in progress.

        One round at a time makes batches: reads that arrive meanwhile share the next one. If a
        round's messages are lost, the next heartbeat begins another.
        """
        return bool(self._waiting) and not self._rounds

    def begin(self, with_reads: bool) -> bool:
        """Begin a round, with the waiting reads if ``with_reads``; return whether it has any."""
        self.round += 1
        if not with_reads or not self._waiting:
            return False
        self._rounds.append((self.round, self._waiting))
        self._waiting = []
        return True

    def confirm(self, round_number: int) -> Iterator[tuple[RequestId, Asked]]:
        """Yield the reads of all rounds up to ``round_number``, which a majority has confirmed."""
        while self._rounds and self._rounds[0][0] <= round_number:
            for request_id in self._rounds.popleft()[1]:
                asked = self._asked.pop(request_id, None)
                if asked is not None:
                    yield request_id, asked

    def expire(self, now_ns: int) -> list[RequestId]:
        """Drop what has passed its deadline, and return the requests of clients among it."""
        expired = self._deadlines.due(now_ns)
        for request_id in expired:
            del self._asked[request_id]
        if expired:
            # Without a majority no round is ever confirmed, and the leftovers must not pile up.
            self._waiting = [
                request_id for request_id in self._waiting if request_id in self._asked
            ]
            while self._rounds and not any(
                request_id in self._asked for request_id in self._rounds[0][1]
            ):
                self._rounds.popleft()
        return [request_id for request_id in expired if request_id > 0]

    def next_deadline_ns(self) -> int | None:
        """Return when ``expire`` next has something to do."""
        return self._deadlines.next_ns()

    def abandon(self) -> list[RequestId]:
        """Drop everything, since the leader steps down; return the requests, oldest first."""
        abandoned = [request_id for request_id in self._asked if request_id > 0]
        self._asked.clear()
        self._waiting.clear()
        self._rounds.clear()
        return abandoned


class FollowerReads:
    """The linearizable reads that wait at a follower.

    It asks the leader, which treats the question like a read of its own and answers with its commit
    index. The follower answers its reads once it has applied the log that far. One question covers
    all reads that came in before it.
    """

    def __init__(self, numbers: Iterator[int]) -> None:
        self._numbers = numbers  # see ``begin_life``
        self._number = 0  # of the newest question
        self._keys: dict[RequestId, Keys] = {}
        self._new: list[RequestId] = []  # for the next question
        self._asked: deque[tuple[int, list[RequestId]]] = deque()
        self._indexed: deque[tuple[Index, list[RequestId]]] = deque()
        self._deadlines: Deadlines[RequestId] = Deadlines(self._keys)
        self._repeat_due_ns = 0

    @property
    def idle(self) -> bool:
        """Whether no read waits."""
        return not (self._keys or self._asked or self._indexed)

    def add(self, request_id: RequestId, keys: Keys, deadline_ns: int) -> None:
        """Let a read wait."""
        self._keys[request_id] = keys
        self._new.append(request_id)
        self._deadlines.add(deadline_ns, request_id)

    def ask(self, now_ns: int, repeat_ns: int) -> int | None:
        """Return the number of the question to ask now, None for none.

        Like a leader's rounds: one question at a time, repeated until it is answered.
        """
        repeat = bool(self._asked) and now_ns >= self._repeat_due_ns
        if not repeat and (not self._new or self._asked):
            return None
        self._number = next(self._numbers)
        self._repeat_due_ns = now_ns + repeat_ns
        if self._new:
            self._asked.append((self._number, self._new))
            self._new = []
        return self._number

    def answered(self, number: int, index: Index) -> None:
        """Take the leader's answer to question ``number``, which covers earlier ones too.

        Answers to requests from before a restart are ignored: its numbers are out of range.
        """
        while self._asked and self._asked[0][0] <= number <= self._number:
            self._indexed.append((index, self._asked.popleft()[1]))

    def ready(self, applied_index: Index) -> Iterator[tuple[RequestId, Keys]]:
        """Yield the reads whose index is applied."""
        while self._indexed and self._indexed[0][0] <= applied_index:
            for request_id in self._indexed.popleft()[1]:
                keys = self._keys.pop(request_id, None)
                if keys is not None:
                    yield request_id, keys

    def expire(self, now_ns: int) -> list[RequestId]:
        """Drop the reads whose deadline has passed, and return them."""
        expired = self._deadlines.due(now_ns)
        for request_id in expired:
            del self._keys[request_id]
        return expired

    def due_ns(self, leader_known: bool) -> int | None:
        """Return when a read expires, or a question has to be repeated to a known leader."""
        due_ns = self._deadlines.next_ns() if self._keys else None
        if due_ns is None or not self._asked or not leader_known:
            return due_ns
        return min(due_ns, self._repeat_due_ns)

    def abandon(self) -> list[RequestId]:
        """Drop and return every read: this node leads, or knows no leader."""
        abandoned = list(self._keys)
        self._keys.clear()
        self._new.clear()
        self._asked.clear()
        self._indexed.clear()
        return abandoned
