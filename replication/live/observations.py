"""Facts: the timestamped observations of one cluster, simulated or real, that a page draws.

Times are nanoseconds since the start of the load, the origin that both sides share.
"""

import re
from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache
from typing import Any, Protocol, TypeAlias, runtime_checkable

from replication.errors import Conflict
from replication.history import NodeEvent, Operation, OperationKind, Outcome
from replication.live.accounts import THERE, Money
from replication.live.losses import Losses
from replication.protocol import NodeId
from replication.v1 import control_pb2, event_pb2
from replication.wording import phrases

Fact: TypeAlias = dict[str, Any]

# Writes are shown as colours and the first keys as nouns, to be legible on a projector. The names
# depend only on the write id or key, so both sides and every replay use the same.
KEYS = ("cart", "seat", "price", "photo", "score")
VALUES = ("blue", "gold", "pink", "green", "red", "teal", "grey", "lime", "plum", "navy", "mint")
# Clients of real clusters have a prefix, since their writes outlast a show: "1f3a-c2:7".
_WRITE = re.compile(r"\b(?:[0-9a-f]{4}-)?c(\d+):(\d+)\b")
_PREFIX = re.compile(r"^[0-9a-f]{4}-(?=c\d)")
_DOT = re.compile(r" \(n\d+#\w+:\d+\)")  # the dot of a version
_KEY = re.compile(r"\bk(\d{4})\b")
HAPPENED = {"kill": "{} crashed", "pause": "{} is paused", "clock": "the clock of {} is skewed"}
HAPPENED |= {
    "stop": "{} was shut down",
    "loss": "messages of {} are dropped",
    "delay": "messages of {} are delayed",
    "jitter": "messages of {} are delayed",
    "duplicate": "messages of {} are duplicated",
}
UNKNOWN = ("", 0, "", 0)
OFF = ("down", "paused")  # shown instead of a role


class Ballot(Protocol):
    """A node's election and log state, as ``leader.raft.status`` provides it."""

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
    """A core whose vote and log can be inspected."""

    def ballot(self, entries: int) -> Ballot: ...


class Facts:
    """Converts observations to facts, omitting state that has not changed."""

    def __init__(self, losses: Losses, money: Money | None = None) -> None:
        """With ``money``, values are shown as account balances."""
        self.told: list[Fact] = []
        self._money = money
        self.zero_ns = 0  # start of the load on the observer's clock
        # By node: role, term, leader, and how many ranges of keys it leads if there are several.
        self._states: dict[NodeId, tuple[str, int, str, int]] = {}
        self._held: dict[tuple[NodeId, str], tuple[list[str], bool]] = {}
        self._losses = losses
        self._due: dict[NodeId, int | None] = {}  # each node's election deadline
        self._fields: dict[NodeId, list[tuple[str, str]]] = {}
        self._logs: dict[NodeId, tuple[Any, ...]] = {}

    def tell(self, fact: str, time_ns: int, **fields: Any) -> None:
        """Emit a fact of any type."""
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
        """Emit a fault; ``otherwise`` describes it if its kind is not in ``HAPPENED``."""
        description = HAPPENED.get(kind, otherwise).format(phrases.listed(nodes) if nodes else "")
        if len(sides) > 1:
            description = "the network is partitioned"
        self.tell(
            "fault", time_ns, number=number, kind=kind, nodes=nodes, sides=sides, words=description
        )

    def role(self, node: NodeId) -> str:
        """Return the last emitted role, which may be "down" or "paused"; "" if there is none."""
        return self._states.get(node, UNKNOWN)[0]

    def off(self, time_ns: int, node: NodeId, how: str) -> None:
        """Emit that a node is down or paused; a paused node keeps its term and leader."""
        _, term, leader, _ = self._states.get(node, UNKNOWN)
        self._change(time_ns, node, how, *((0, "") if how == "down" else (term, leader)))

    def status(self, time_ns: int, node: NodeId, status: control_pb2.NodeStatus) -> None:
        """Emit the role, term and leader that a node reports."""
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
        """Emit the changes to a replica's data, given its complete ``contents``."""
        ids_by_key = {}
        for entry in contents:
            ids = [
                f"{version.write_id.client_id}:{version.write_id.sequence}"
                for version in entry.versions
            ]
            ids_by_key[entry.key] = tuple(sorted(ids))
            is_fallback = entry.stand_in or node not in entry.owners
            if self._held.get((node, entry.key)) != (ids, is_fallback):
                self._held[node, entry.key] = (ids, is_fallback)
                versions = zip(ids, entry.versions, strict=True)
                values = [
                    self._value(write_id) for write_id, version in versions if not version.tombstone
                ]
                self._hold(time_ns, node, entry.key, values, bool(ids) and not values, is_fallback)
        for other, key in [*self._held]:
            if other == node and key not in ids_by_key:
                del self._held[node, key]
                self._hold(time_ns, node, key, [], deleted=False, guest=False)
        self._losses.holds(node, ids_by_key)

    def ballot(self, time_ns: int, node: NodeId, ballot: Ballot, local_ns: int) -> None:
        """Emit a node's vote, election timer and log tail, if they have changed."""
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
        """Emit a replica's fields, if they have changed."""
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
        """Emit the writes that are now known to be lost. Call it after all other observations."""
        for at_ns, write in self._losses.judge(time_ns):
            self._lose(at_ns, write)

    def _lose(self, time_ns: int, write: Operation) -> None:
        """Emit the loss of an acknowledged write."""
        value = "" if write.kind is OperationKind.DELETE else self._value(write.write_id or "")
        discarded = self._losses.is_discarded(write)
        fate = "last-write-wins discarded it" if discarded else "it is lost"
        description = f"had its write of {value} acknowledged, but {fate}"
        self.tell(
            "event",
            time_ns,
            n=client_name(write.client),
            kind="write_lost",
            key=thing(write.key),
            words=description if value else "had a delete acknowledged, but the value is back",
            value=value,
            since=write.complete_ns,
            discarded=discarded,
        )

    def events(self, events: Iterable[NodeEvent]) -> None:
        """Emit node events, and the role changes and lost writes that they imply."""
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
            description = named(phrases.event(event), self._value)
            self.tell("event", event.time_ns, n=event.node, kind=kind, key=key, words=description)

    def _value(self, write_id: str) -> str:
        """Return a write's label: its colour, or the account balance that it wrote."""
        return (self._money and self._money.balances.get(write_id)) or colour(write_id)

    def operations(self, operations: Sequence[Operation]) -> None:
        """Emit operations that have ended."""
        if self._money is not None:
            for time_ns, total in self._money.sums(operations):
                self.tell("money", time_ns, total=total, there=THERE)
        for operation in operations:
            self._look_for_stale(operation)
            self.tell(
                "ended",
                operation.complete_ns or operation.invoke_ns,
                since=operation.invoke_ns,
                c=client_name(operation.client),
                what="read" if operation.kind is OperationKind.GET else "write",
                key=thing(operation.key),
                value=self._value(operation.write_id) if operation.write_id else None,
                seen=[self._value(seen.write_id) for seen in operation.seen if not seen.tombstone],
                outcome=operation.outcome.value,
                # A compare-and-set conflict counts as a served request.
                answered=operation.outcome is Outcome.OK or operation.error == Conflict.__name__,
                node=operation.node,
            )

    def _look_for_stale(self, operation: Operation) -> None:
        missed = self._losses.ended(operation)
        if missed is None or operation.complete_ns is None:
            return
        old = sorted(self._value(version.write_id) for version in operation.live) or ["nothing"]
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
    """Return the descriptions of a stale read; ``new`` is "" if the key had been deleted."""
    return {
        "words": f"reads {old}, though {new or 'its delete'} had been acknowledged",
        "brief": f"reads {old}, not {new}" if new else f"reads {old}, which was deleted",
        "old": old,
    }


@lru_cache(maxsize=10_000)
def colour(write_id: str) -> str:
    """Return the colour of a write. Consecutive writes get different colours.

    Writes of other clients, such as ``replication kv put``, have no colour.
    """
    match = _WRITE.fullmatch(write_id)
    if match is None:
        return "manual"
    return VALUES[(int(match[2]) // 2 * 3 + int(match[1]) * 4) % len(VALUES)]


def client_name(name: str) -> str:
    """Return a client's name without the prefix used on real clusters: "c2" for "1f3a-c2"."""
    return _PREFIX.sub("", name)


def thing(key: str) -> str:
    """Return the label that the page shows for a key: "cart" for "k0001"."""
    match = _KEY.fullmatch(key)
    rank = int(match[1]) if match else 0
    return KEYS[rank - 1] if 0 < rank <= len(KEYS) else key


def named(words: str, value: Callable[[str], str] = colour) -> str:
    """Return the text with its keys and write ids replaced by the page's labels."""
    words = _KEY.sub(lambda match: thing(match[0]), _DOT.sub("", words))
    return _WRITE.sub(lambda match: value(match[0]), words)
