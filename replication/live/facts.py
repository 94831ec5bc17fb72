"""What a page is told of one cluster: facts with their times, whoever plays it.

Times are nanoseconds after the start of the load, for that is what both sides have in common.
"""

import re
from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache
from typing import Any, Protocol, TypeAlias, runtime_checkable

from replication.errors import Conflict
from replication.history import NodeEvent, Operation, OperationKind, Outcome
from replication.live.losses import Losses
from replication.live.money import THERE, Money
from replication.protocol import NodeId
from replication.v1 import control_pb2, event_pb2
from replication.wording import phrases

Fact: TypeAlias = dict[str, Any]

# A colour for every write, and a thing for each of the first keys: the page is read from the last
# row. The names follow from the write alone, so both sides and every replay use the same.
KEYS = ("cart", "seat", "price", "photo", "score")
VALUES = ("blue", "gold", "pink", "green", "red", "teal", "grey", "lime", "plum", "navy", "mint")
# Clients of real clusters have a prefix, since their writes stay: "1f3a-c2:7".
_WRITE = re.compile(r"\b(?:[0-9a-f]{4}-)?c(\d+):(\d+)\b")
_PREFIX = re.compile(r"^[0-9a-f]{4}-(?=c\d)")
_DOT = re.compile(r" \(n\d+#\w+:\d+\)")  # a version's place in its history
_KEY = re.compile(r"\bk(\d{4})\b")
HAPPENED = {"kill": "{} died", "pause": "{} is paused", "clock": "the clock of {} is wrong"}
HAPPENED |= {
    "stop": "{} was shut down",
    "loss": "messages of {} get lost",
    "delay": "messages of {} are late",
    "jitter": "messages of {} are late",
    "duplicate": "messages of {} come twice",
}
UNKNOWN = ("", 0, "", 0)
OFF = ("down", "paused")  # in the place of a role


class Ballot(Protocol):
    """What elections and commits are decided by, as ``leader.raft.status`` has it."""

    @property
    def vote(self) -> NodeId: ...
    @property
    def election_due_ns(self) -> int | None: ...
    @property
    def commit_index(self) -> int: ...
    @property
    def entries(self) -> Sequence[tuple[int, int, str]]: ...


@runtime_checkable
class Voter(Protocol):
    """A core with votes and a log that can be looked at."""

    def ballot(self, entries: int) -> Ballot: ...


class Facts:
    """Turns what was observed into facts, and tells nothing twice."""

    def __init__(self, losses: Losses, money: Money | None = None) -> None:
        """With ``money`` a value is what is in an account."""
        self.told: list[Fact] = []
        self._money = money
        self.zero_ns = 0  # of the load, in the time of whoever observes
        # By node: role, term, leader, and how many ranges of keys it leads if there are several.
        self._states: dict[NodeId, tuple[str, int, str, int]] = {}
        self._held: dict[tuple[NodeId, str], tuple[list[str], bool]] = {}
        self._losses = losses
        self._due: dict[NodeId, int | None] = {}  # when a node stands for election
        self._fields: dict[NodeId, list[tuple[str, str]]] = {}
        self._logs: dict[NodeId, tuple[Any, ...]] = {}

    def tell(self, fact: str, time_ns: int, **fields: Any) -> None:
        """Tell of anything."""
        for name in ("at", "since"):
            if fields.get(name) is not None:
                fields[name] -= self.zero_ns
        self.told.append({"f": fact, "t": time_ns - self.zero_ns, **fields})

    def fault(
        self,
        time_ns: int,
        number: int,
        kind: str,
        nodes: Sequence[NodeId],
        sides: Sequence[Sequence[str]] = (),
        otherwise: str = "",
    ) -> None:
        """Tell of a fault; ``otherwise`` are words for one that is not known here."""
        words = HAPPENED.get(kind, otherwise).format(phrases.listed(nodes) if nodes else "")
        if len(sides) > 1:
            words = "the network is cut"
        self.tell("fault", time_ns, number=number, kind=kind, nodes=nodes, sides=sides, words=words)

    def role(self, node: NodeId) -> str:
        """Return the role that was told last, or whether the node is off; "" if nothing was."""
        return self._states.get(node, UNKNOWN)[0]

    def off(self, time_ns: int, node: NodeId, how: str) -> None:
        """Tell that a node is down, or paused: then it still believes what it believed."""
        _, term, leader, _ = self._states.get(node, UNKNOWN)
        self._change(time_ns, node, how, *((0, "") if how == "down" else (term, leader)))

    def status(self, time_ns: int, node: NodeId, status: control_pb2.NodeStatus) -> None:
        """Tell who a node says it is."""
        role = event_pb2.Role.Name(status.role).removeprefix("ROLE_").lower()
        led = status.counters.get("ranges_led", 0)
        self._change(time_ns, node, role, status.term, status.leader, led)

    def _change(
        self, time_ns: int, node: NodeId, role: str, term: int, leader: str, led: int = 0
    ) -> None:
        if role == "leader":
            self._losses.leads(node, term)
        if self._states.get(node) != (role, term, leader, led):
            self._states[node] = (role, term, leader, led)
            self.tell("node", time_ns, n=node, role=role, term=term, leader=leader, led=led)

    def contents(
        self, time_ns: int, node: NodeId, contents: Iterable[control_pb2.KeyContents]
    ) -> None:
        """Tell what is new of what a replica holds, which is ``contents`` and nothing else."""
        there = {}
        for held in contents:
            ids = [f"{each.write_id.client_id}:{each.write_id.sequence}" for each in held.versions]
            there[held.key] = tuple(sorted(ids))
            guest = held.stand_in or node not in held.owners
            if self._held.get((node, held.key)) != (ids, guest):
                self._held[node, held.key] = (ids, guest)
                versions = zip(ids, held.versions, strict=True)
                values = [
                    self._value(write_id) for write_id, each in versions if not each.tombstone
                ]
                self._hold(time_ns, node, held.key, values, bool(ids) and not values, guest)
        for other, key in [*self._held]:
            if other == node and key not in there:
                del self._held[node, key]
                self._hold(time_ns, node, key, [], deleted=False, guest=False)
        self._losses.holds(node, there)

    def ballot(self, time_ns: int, node: NodeId, ballot: Ballot, local_ns: int) -> None:
        """Tell a node's vote, its timer and the end of its log, if they have changed."""
        due_ns = ballot.election_due_ns
        if self._due.get(node) != due_ns:
            self._due[node] = due_ns
            left_ns = None if due_ns is None else due_ns - local_ns
            self.tell("timer", time_ns, n=node, left=left_ns)
        log = (ballot.vote, ballot.commit_index, [*ballot.entries])
        if self._logs.get(node) != log:
            self._logs[node] = log
            entries = [[index, term, write and colour(write)] for index, term, write in log[2]]
            self.tell("log", time_ns, n=node, vote=log[0], commit=log[1], entries=entries)

    def fields(self, time_ns: int, node: NodeId, fields: list[tuple[str, str]]) -> None:
        """Tell what a replica knows, if that has changed."""
        if fields and self._fields.get(node) != fields:
            self._fields[node] = fields
            self.tell("fields", time_ns, n=node, fields=fields)

    def _hold(
        self, time_ns: int, node: NodeId, key: str, values: list[str], deleted: bool, guest: bool
    ) -> None:
        self.tell(
            "holds",
            time_ns,
            n=node,
            key=thing(key),
            values=values,
            deleted=deleted,
            guest=guest,
        )

    def judge(self, time_ns: int) -> None:
        """Tell of writes that turn out to be lost, once all else is told."""
        for at_ns, write in self._losses.judge(time_ns):
            self._lose(at_ns, write)

    def _lose(self, time_ns: int, write: Operation) -> None:
        """Tell of a lost write: its client still has the receipt."""
        value = "" if write.kind is OperationKind.DELETE else self._value(write.write_id or "")
        discarded = self._losses.is_discarded(write)
        fate = "last-write-wins discarded it" if discarded else "it is gone"
        words = f"was told ok for {value}, and {fate}"
        self.tell(
            "event",
            time_ns,
            n=client_name(write.client),
            kind="write_lost",
            key=thing(write.key),
            words=words if value else "was told ok for a delete, and the value is back",
            value=value,
            since=write.complete_ns,
            discarded=discarded,
        )

    def events(self, events: Iterable[NodeEvent]) -> None:
        """Tell what nodes have told."""
        for event in events:
            kind, fields = event.name, event.fields
            if kind == "version_dropped":
                self._losses.outranked(event)
            if kind == "role_changed":
                role, term, leader = fields["role"], fields["term"], fields["leader"] or ""
                self._change(event.time_ns, event.node, role, term, leader)
                if fields["role"] == "leader":
                    kind = "elected"
            for write in self._losses.dropped(event):
                self._lose(event.time_ns, write)
            key = thing(str(fields.get("key") or ""))
            words = named(phrases.event(event), self._value)
            self.tell("event", event.time_ns, n=event.node, kind=kind, key=key, words=words)

    def _value(self, write_id: str) -> str:
        """Return what a write is called: by its colour, or by what it left in an account."""
        return (self._money and self._money.balances.get(write_id)) or colour(write_id)

    def operations(self, operations: Sequence[Operation]) -> None:
        """Tell of operations that have ended."""
        if self._money is not None:
            for time_ns, total in self._money.sums(operations):
                self.tell("money", time_ns, total=total, there=THERE)
        for each in operations:
            self._look_for_stale(each)
            self.tell(
                "ended",
                each.complete_ns or each.invoke_ns,
                since=each.invoke_ns,
                c=client_name(each.client),
                what="read" if each.kind is OperationKind.GET else "write",
                key=thing(each.key),
                value=self._value(each.write_id) if each.write_id else None,
                seen=[self._value(seen.write_id) for seen in each.seen if not seen.tombstone],
                outcome=each.outcome.value,
                # Whoever hears that a value was another than expected has been served.
                answered=each.outcome is Outcome.OK or each.error == Conflict.__name__,
                node=each.node,
            )

    def _look_for_stale(self, operation: Operation) -> None:
        missed = self._losses.ended(operation)
        if missed is None or operation.complete_ns is None:
            return
        old = sorted(self._value(each.write_id) for each in operation.live) or ["nothing"]
        new = "" if missed.kind is OperationKind.DELETE else self._value(missed.write_id or "")
        self.tell(
            "event",
            operation.complete_ns,
            n=client_name(operation.client),
            kind="stale_read",
            key=thing(operation.key),
            **of_the_past(phrases.listed(old), new),
        )


def of_the_past(old: str, new: str) -> dict[str, str]:
    """Return how a stale read is told; ``new`` is "" if the key had been deleted."""
    return {
        "words": f"reads {old}, though {new or 'its delete'} had been acknowledged",
        "brief": f"reads {old}, not {new}" if new else f"reads {old}, which was deleted",
        "old": old,
    }


@lru_cache(maxsize=10_000)
def colour(write_id: str) -> str:
    """Return the colour of a write. Neighbours in time have different ones.

    Whatever was written by others, as by ``replication kv put``, has none.
    """
    found = _WRITE.fullmatch(write_id)
    if found is None:
        return "by hand"
    return VALUES[(int(found[2]) // 2 * 3 + int(found[1]) * 4) % len(VALUES)]


def client_name(name: str) -> str:
    """Return "c2" for 1f3a-c2."""
    return _PREFIX.sub("", name)


def thing(key: str) -> str:
    """Return "cart" for k0001."""
    found = _KEY.fullmatch(key)
    rank = int(found[1]) if found else 0
    return KEYS[rank - 1] if 0 < rank <= len(KEYS) else key


def named(words: str, value: Callable[[str], str] = colour) -> str:
    """Return a sentence with the names of keys and writes replaced."""
    words = _KEY.sub(lambda found: thing(found[0]), _DOT.sub("", words))
    return _WRITE.sub(lambda found: value(found[0]), words)
