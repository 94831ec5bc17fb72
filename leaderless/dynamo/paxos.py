"""The acceptors of single-decree Paxos, one per key (Lamport, "Paxos Made Simple", 2001).

Each replica of a key is an acceptor. Its promises and accepted proposals are durable before it
replies. A chosen proposal becomes the replica's state, and the next one starts from there, as in
Cassandra.
"""

from collections import defaultdict
from collections.abc import Callable
from typing import Final, TypeAlias

from leaderless.v1 import dynamo_pb2
from replication.protocol import Put, Saved

SPACE: Final = "paxos"
APPLIED_MAX: Final = 64  # clients per key whose last write is remembered

Rank: TypeAlias = tuple[int, str]
NO_BALLOT: Final[Rank] = (0, "")


def rank(ballot: dynamo_pb2.Ballot) -> Rank:
    """Return the sort key of a ballot; (0, "") comes first."""
    return ballot.round, ballot.actor


class Acceptors:
    """Paxos acceptor state of one node, with one record per key."""

    def __init__(self, encoded: Callable[[str], bytes], space: str = SPACE) -> None:
        self._space = space
        self._encoded = encoded  # returns the replica's versions of a key
        self._records = defaultdict[str, dynamo_pb2.PaxosRecord](dynamo_pb2.PaxosRecord)
        self.changed: dict[str, None] = {}

    def load(self, saved: Saved) -> None:
        """Restore the saved records."""
        for key, encoded in saved.scan(self._space):
            self._records[key.decode()] = dynamo_pb2.PaxosRecord.FromString(encoded)

    def writes(self) -> list[Put]:
        """Return and clear the writes that must be durable before messages are sent."""
        if not self.changed:
            return []
        writes = [
            Put(self._space, key.encode(), self._records[key].SerializeToString())
            for key in self.changed
        ]
        self.changed = {}
        return writes

    def knows(self, key: str) -> bool:
        """Return whether this node has seen any compare-and-set of ``key``."""
        return key in self._records

    def promised(self, key: str) -> Rank:
        """Return the greatest ballot that this node has promised for ``key``."""
        record = self._records.get(key)
        return NO_BALLOT if record is None else rank(record.promised)

    def prepare(self, key: str, ballot: dynamo_pb2.Ballot) -> dynamo_pb2.Promise:
        """Promise to accept nothing below ``ballot`` (phase 1b); return what was accepted."""
        record = self._records[key]
        if rank(ballot) <= rank(record.promised):
            return dynamo_pb2.Promise(verdict=_refused(record))
        record.promised.CopyFrom(ballot)
        self.changed[key] = None
        promise = dynamo_pb2.Promise(
            verdict=dynamo_pb2.Verdict(granted=True), siblings=self._encoded(key)
        )
        if record.HasField("accepted"):
            promise.accepted.CopyFrom(record.accepted)
        if record.HasField("committed"):
            promise.committed.CopyFrom(record.committed)
        return promise

    def propose(self, key: str, proposal: dynamo_pb2.Proposal) -> dynamo_pb2.Verdict:
        """Accept ``proposal`` unless a greater ballot was promised (phase 2b)."""
        record = self._records[key]
        if rank(proposal.ballot) < rank(record.promised):
            return _refused(record)
        record.promised.CopyFrom(proposal.ballot)
        record.accepted.CopyFrom(proposal)
        self.changed[key] = None
        return dynamo_pb2.Verdict(granted=True)

    def learn(self, key: str, chosen: dynamo_pb2.Proposal) -> None:
        """Note that a majority has accepted ``chosen``, and that the replica has its siblings."""
        record = self._records[key]
        if rank(chosen.ballot) > rank(record.committed.ballot):
            record.committed.CopyFrom(chosen)
            # A proposal accepted at a lower ballot can no longer be chosen.
            if rank(record.accepted.ballot) <= rank(chosen.ballot):
                record.ClearField("accepted")
            self.changed[key] = None

    def answer(self, message: dynamo_pb2.Paxos) -> dynamo_pb2.Paxos:
        """Handle a prepare or propose request; return the reply to the proposer."""
        key = message.key
        answer = dynamo_pb2.Paxos(number=message.number, key=key)
        match message.WhichOneof("step"):
            case "prepare":
                answer.promise.CopyFrom(self.prepare(key, message.prepare))
            case "propose":
                answer.accepted.CopyFrom(self.propose(key, message.propose))
        return answer

    def record(self, key: str) -> dynamo_pb2.PaxosRecord | None:
        """Return the acceptor state of ``key``, None if there is none."""
        return self._records.get(key)

    def keys(self) -> list[str]:
        """Return the keys of all records."""
        return list(self._records)

    def absorb(self, key: str, other: dynamo_pb2.PaxosRecord) -> None:
        """Merge in the state of another acceptor, which this one replaces."""
        record = self._records[key]
        if rank(other.promised) > rank(record.promised):
            record.promised.CopyFrom(other.promised)
        if rank(other.committed.ballot) > rank(record.committed.ballot):
            record.committed.CopyFrom(other.committed)
        if rank(other.accepted.ballot) > rank(record.accepted.ballot):
            record.accepted.CopyFrom(other.accepted)
        if rank(record.accepted.ballot) <= rank(record.committed.ballot):
            record.ClearField("accepted")
        self.changed[key] = None


def _refused(record: dynamo_pb2.PaxosRecord) -> dynamo_pb2.Verdict:
    return dynamo_pb2.Verdict(granted=False, promised=record.promised)
