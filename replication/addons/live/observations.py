"""Turns observations of a simulated or real cluster into facts that the live page draws.

A fact is a timestamped JSON object, such as a role change or a sent message.

Times are nanoseconds since the start of the load, the origin that both sides share.
"""

import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import lru_cache
from typing import Any, Protocol, TypeAlias, runtime_checkable

from replication.addons.live.accounts import EXPECTED_TOTAL, BalanceTracker
from replication.addons.live.carts import CartTracker
from replication.addons.live.commands import UserRequest
from replication.addons.live.losses import LossDetector
from replication.errors import Conflict
from replication.history import NodeEvent, Operation, OperationKind, Outcome
from replication.plan.fault_kinds import FaultScope, fault_spec
from replication.protocol import NodeId, StorageRequest, request_keys
from replication.running.client.probes import PROBE_PREFIX
from replication.running.runner.without_probes import contents_without_probes
from replication.v1 import control_pb2, event_pb2, storage_pb2
from replication.wording import phrases

Fact: TypeAlias = dict[str, Any]

# Writes are shown as colours and the first keys as nouns, to be legible on a projector. The names
# depend only on the write id or key, so both sides and every replay use the same.
KEY_LABELS = ("cart", "seat", "price", "photo", "score")
# In a real cluster the page's keys have this prefix, so that it overwrites no key of the user.
REAL_KEY_PREFIX = "replication-live/"
COLOURS = ("blue", "gold", "pink", "green", "red", "teal", "grey", "lime", "plum", "navy", "mint")
# Clients of real clusters have a prefix, since their writes outlast a show: "1f3a-c2:7". The user's
# third request is "you3:1".
_WRITE = re.compile(r"\b(?:[0-9a-f]{4}-)?(?:c|you)(\d+):(\d+)\b")
# The user's keys in a real cluster also have the prefix of their show.
_REAL_KEY_PREFIXES = re.compile(rf"^{REAL_KEY_PREFIX}(?:[0-9a-f]{{4}}/)?")
_KEY_PLACEHOLDER = "\0"
_PREFIX = re.compile(r"^[0-9a-f]{4}-(?=c\d)")
_DOT = re.compile(r" \(n\d+#\w+:\d+\)")  # the dot of a version
_KEY = re.compile(r"\bk(\d{4})\b")
UNKNOWN_STATE = ("", 0, "", 0)
INACTIVE_ROLES = ("down", "paused")  # shown instead of a role


class ElectionAndLogState(Protocol):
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
class InspectableVotingCore(Protocol):
    """A protocol core that exposes its vote and its log for display on the live page."""

    def ballot(self, entries: int) -> ElectionAndLogState: ...


class FactEmitter:
    """Converts observations of a cluster to facts: timestamped records for the live page.

    State that has not changed since it was last emitted is skipped.
    """

    def __init__(
        self,
        losses: LossDetector,
        money: BalanceTracker | None = None,
        carts: CartTracker | None = None,
    ) -> None:
        """Create an emitter that labels values with colours, or as ``money`` or ``carts`` do."""
        self._carts = carts
        self.pending: list[Fact] = []
        self._money = money
        self.zero_ns = 0  # start of the load on the observer's clock
        # By node: role, term, leader, and how many ranges of keys it leads if there are several.
        self._states: dict[NodeId, tuple[str, int, str, int]] = {}
        self._stored: dict[tuple[NodeId, str], tuple[list[str], bool]] = {}
        self._losses = losses
        self._election_due_ns: dict[NodeId, int | None] = {}  # each node's election deadline
        self._fields: dict[NodeId, list[tuple[str, str]]] = {}
        self._logs: dict[NodeId, tuple[Any, ...]] = {}
        self._requests: dict[str, UserRequest] = {}  # by the id of their client
        self._user_keys: dict[str, str] = {}  # as the user typed them, by stored key

    def register_request(self, request: UserRequest, client: str, key: str) -> None:
        """Record that the user's ``request`` is sent by ``client``, for the stored ``key``."""
        self._requests[client] = request
        self._user_keys[key] = request.key
        self._losses.record_blind_key(key)

    def _request_of(self, write_id: str) -> UserRequest | None:
        return self._requests.get(write_id.rpartition(":")[0])

    def user_write(self, write_id: str) -> tuple[str, int | None]:
        """Return the label of a write, and the number of the user's request that made it if any."""
        request = self._request_of(write_id)
        return self._value_label(write_id), request.number if request else None

    def _client_fields(self, client: str) -> dict[str, Any]:
        """Return the fields that name the client of an event, and the user's request if any."""
        if request := self._requests.get(client):
            return {"n": f"your client at {request.node}", "request": request.number}
        return {"n": strip_client_prefix(client), "request": None}

    def _is_cart(self, key: str) -> bool:
        return self._carts is not None and key not in self._user_keys

    def emit(self, fact: str, time_ns: int, **fields: Any) -> None:
        """Queue a record of the type ``fact``, with its time and ``fields``, for the live page."""
        for name in ("at", "since"):
            if fields.get(name) is not None:
                fields[name] -= self.zero_ns
        self.pending.append({"f": fact, "t": time_ns - self.zero_ns, **fields})

    def emit_attempt(self, time_ns: int, body: StorageRequest, **fields: Any) -> None:
        """Emit that a client sent ``body``. A probe is only a message, since no client waits."""
        kind = "read" if isinstance(body, storage_pb2.GetRequest) else "write"
        key = request_keys(body)[0]
        fact = "probed" if key.startswith(PROBE_PREFIX) else "asked"
        self.emit(fact, time_ns, what=kind, key=key_label(key), **fields)

    def emit_fault(
        self,
        time_ns: int,
        number: int,
        kind: str,
        nodes: Sequence[NodeId],
        sides: Sequence[Sequence[str]] = (),
        default_description: str = "",
    ) -> None:
        """Tell the live page that fault ``number`` was injected into ``nodes``.

        ``sides`` are the groups of a network partition. ``default_description`` is shown if
        ``kind`` has no ``status_template``.
        """
        template = fault_spec(kind).status_template or default_description
        description = template.format(phrases.join_names(nodes) if nodes else "")
        if len(sides) > 1:
            description = "the network is partitioned"
        self.emit(
            "fault",
            time_ns,
            number=number,
            kind=kind,
            nodes=nodes,
            sides=sides,
            words=description,
            end_words=describe_fault_end(kind, nodes),
        )

    def role(self, node: NodeId) -> str:
        """Return the last reported role of ``node``, "down" or "paused"; "" if there is none."""
        return self._states.get(node, UNKNOWN_STATE)[0]

    def emit_inactive(self, time_ns: int, node: NodeId, state: str) -> None:
        """Emit that a node is "down" or "paused". A paused node keeps its term and leader."""
        _, term, leader, _ = self._states.get(node, UNKNOWN_STATE)
        self._emit_role(time_ns, node, state, *((0, "") if state == "down" else (term, leader)))

    def emit_status(self, time_ns: int, node: NodeId, status: control_pb2.NodeStatus) -> None:
        """Emit the role, term and leader that a node reports."""
        role = event_pb2.Role.Name(status.role).removeprefix("ROLE_").lower()
        led = status.counters.get("ranges_led", 0)
        self._emit_role(time_ns, node, role, status.term, status.leader, led)

    def _emit_role(
        self, time_ns: int, node: NodeId, role: str, term: int, leader: str, led: int = 0
    ) -> None:
        if role == "leader":
            self._losses.record_leader(node, term)
        if self._states.get(node) != (role, term, leader, led):
            self._states[node] = (role, term, leader, led)
            self.emit("node", time_ns, n=node, role=role, term=term, leader=leader, led=led)

    def emit_contents(
        self, time_ns: int, node: NodeId, contents: Iterable[control_pb2.KeyContents]
    ) -> None:
        """Emit the changes to a replica's data, given its complete ``contents``."""
        ids_by_key = {}
        for entry in contents_without_probes(contents):
            ids = [
                f"{version.write_id.client_id}:{version.write_id.sequence}"
                for version in entry.versions
            ]
            ids_by_key[entry.key] = tuple(sorted(ids))
            is_fallback = entry.stand_in or node not in entry.owners
            if self._stored.get((node, entry.key)) != (ids, is_fallback):
                self._stored[node, entry.key] = (ids, is_fallback)
                versions = zip(ids, entry.versions, strict=True)
                live = [write_id for write_id, version in versions if not version.tombstone]
                self._emit_values(
                    time_ns, node, entry.key, live, bool(ids) and not live, is_fallback
                )
        for other, key in [*self._stored]:
            if other == node and key not in ids_by_key:
                del self._stored[node, key]
                self._emit_values(time_ns, node, key, [], deleted=False, is_fallback=False)
        self._losses.record_contents(node, ids_by_key)

    def emit_ballot(
        self, time_ns: int, node: NodeId, ballot: ElectionAndLogState, local_ns: int
    ) -> None:
        """Emit a node's vote, election timer and log tail, if they have changed."""
        due_ns = ballot.election_due_ns
        if self._election_due_ns.get(node) != due_ns:
            self._election_due_ns[node] = due_ns
            left_ns = None if due_ns is None else due_ns - local_ns
            self.emit("timer", time_ns, n=node, left=left_ns)
        vote_term = self._states.get(node, UNKNOWN_STATE)[1]
        log = (ballot.vote, ballot.commit_index, [*ballot.entries], vote_term)
        if self._logs.get(node) != log:
            self._logs[node] = log
            entries = [
                [index, term, write and colour_name_of_write(write)]
                for index, term, write in log[2]
            ]
            self.emit(
                "log", time_ns, n=node, vote=log[0], term=vote_term, commit=log[1], entries=entries
            )

    def emit_fields(self, time_ns: int, node: NodeId, fields: list[tuple[str, str]]) -> None:
        """Emit a replica's fields, if they have changed."""
        if fields and self._fields.get(node) != fields:
            self._fields[node] = fields
            self.emit("fields", time_ns, n=node, fields=fields)

    def _emit_values(
        self,
        time_ns: int,
        node: NodeId,
        key: str,
        write_ids: list[str],
        deleted: bool,
        is_fallback: bool,
    ) -> None:
        """Emit what a replica stores for ``key``; ``write_ids`` identify its siblings."""
        details: dict[str, Any] = {}
        if key in self._user_keys:
            details = {"requests": [self.user_write(write_id)[1] for write_id in write_ids]}
        elif self._carts is not None:
            details = self._carts.record_contents(node, key, write_ids)
        self.emit(
            "holds",
            time_ns,
            n=node,
            key=key_label(key),
            values=[self._value_label(write_id) for write_id in write_ids],
            deleted=deleted,
            guest=is_fallback,
            **details,
        )

    def emit_losses(self, time_ns: int) -> None:
        """Tell the live page which acknowledged writes are newly known to be lost.

        Call this after all other observations up to ``time_ns`` have been emitted.
        """
        for at_ns, write in self._losses.detect_losses(time_ns):
            self._emit_loss(at_ns, write)

    def _emit_loss(self, time_ns: int, write: Operation) -> None:
        value = self._written_label(write)
        overwritten = self._losses.is_lost_update(write)
        discarded = self._losses.is_discarded(write)
        fate = "last-write-wins discarded it" if discarded else "it is lost"
        if overwritten:
            is_by_timestamp = self._losses.last_write_wins
            fate = (
                "last-write-wins discarded it" if is_by_timestamp else "another client overwrote it"
            )
            fate += " (a lost update)"
        description = f"had its write of {value} acknowledged, but {fate}"
        if self._is_cart(write.key):
            description = f"added {value} to the cart and got an ok, but {fate}"
        self.emit(
            "event",
            time_ns,
            **self._client_fields(write.client),
            kind="write_lost",
            key=key_label(write.key),
            words=description if value else "had a delete acknowledged, but the value is back",
            value=value,
            since=write.complete_ns,
            overwritten=overwritten,
            discarded=discarded,
        )

    def emit_events(self, events: Iterable[NodeEvent], earliest_ns: int = 0) -> None:
        """Emit node events, and the role changes and lost writes that they imply.

        A node reports an event only after its disk has synced, so the page may already have drawn
        the event's time. Its caption therefore begins at ``earliest_ns`` at the earliest.
        """
        for event in events:
            kind, fields = event.name, event.fields
            if kind == "commands_executed":
                continue  # statistics, which would displace the captions of other events
            if str(fields.get("key")).startswith(PROBE_PREFIX):
                continue
            if kind == "role_changed":
                role, term, leader = fields["role"], fields["term"], fields["leader"] or ""
                self._emit_role(event.time_ns, event.node, role, term, leader)
                if fields["role"] == "leader":
                    kind = "elected"
            for write in self._losses.record_truncation(event):
                self._emit_loss(event.time_ns, write)
            stored_key = str(fields.get("key") or "")
            key, description = key_label(stored_key), self._describe_event(event, stored_key)
            self.emit(
                "event",
                max(event.time_ns, earliest_ns),
                n=event.node,
                kind=kind,
                key=key,
                peer=fields.get("peer") or fields.get("target"),
                words=description,
            )

    def _describe_event(self, event: NodeEvent, key: str) -> str:
        """Describe a node's event about ``key`` with the page's labels."""
        if self._carts and self._is_cart(key) and (caption := self._carts.describe_event(event)):
            return caption
        if event.name == "version_dropped":
            ids = [(event.fields[name] or {}).get("write_id", "") for name in ("dropped", "winner")]
            if self._losses.is_overwrite(key, *ids):
                old, new = map(self._value_label, ids)
                return f"overwrites {old} of {self._user_keys.get(key, key_label(key))} with {new}"
        if key in self._user_keys:
            # The user's key stays as it was typed, even if it looks like a write id.
            event = replace(event, fields={**event.fields, "key": _KEY_PLACEHOLDER})
        parts = phrases.describe_event(event).split(_KEY_PLACEHOLDER)
        labelled = (replace_ids_with_display_labels(part, self._value_label) for part in parts)
        return self._user_keys.get(key, "").join(labelled)

    def _value_label(self, write_id: str) -> str:
        """Return the label of a write: the user's value, a cart's item, a balance, or a colour."""
        if request := self._request_of(write_id):
            return request.value or ""
        if self._carts is not None:
            return self._carts.item_added_by(write_id)
        balance = self._money and self._money.balances.get(write_id)
        return balance or colour_name_of_write(write_id)

    def _written_label(self, write: Operation) -> str:
        return "" if write.kind is OperationKind.DELETE else self._value_label(write.write_id or "")

    def emit_operations(self, operations: Sequence[Operation]) -> None:
        """Tell the live page about completed client operations, including any stale reads."""
        if self._money is not None:
            for time_ns, total in self._money.read_totals(operations):
                self.emit("money", time_ns, total=total, there=EXPECTED_TOTAL)
        for operation in operations:
            self.emit_if_stale(operation)
            self.emit(
                "ended",
                operation.complete_ns or operation.invoke_ns,
                since=operation.invoke_ns,
                c=strip_client_prefix(operation.client),
                what="read" if operation.kind is OperationKind.GET else "write",
                key=key_label(operation.key),
                value=self._value_label(operation.write_id) if operation.write_id else None,
                deletes=operation.kind is OperationKind.DELETE,
                seen=[self._value_label(version.write_id) for version in operation.live],
                outcome=operation.outcome.value,
                # A compare-and-set conflict counts as a served request.
                answered=operation.outcome is Outcome.OK or operation.error == Conflict.__name__,
                node=operation.node,
            )

    def emit_if_stale(self, operation: Operation) -> None:
        """Record a completed operation, and tell the live page if it is a stale read."""
        missed = self._losses.record_operation(operation)
        if missed is None or operation.complete_ns is None:
            return
        old = sorted(self._value_label(version.write_id) for version in operation.live)
        new = self._written_label(missed)
        captions = describe_stale_read(phrases.join_names(old or ["nothing"]), new)
        if self._is_cart(operation.key):
            brief = f"reads a cart without {new}"
            captions |= {"words": f"{brief}, which had been acknowledged", "brief": brief}
        self.emit(
            "event",
            operation.complete_ns,
            **self._client_fields(operation.client),
            kind="stale_read",
            missed=self.user_write(missed.write_id or ""),
            key=key_label(operation.key),
            **captions,
        )


def describe_fault_end(kind: str, nodes: Sequence[NodeId]) -> str:
    """Return the caption for the end of a fault of this ``kind``, such as "n3 restarted"."""
    spec = fault_spec(kind)
    if spec.scope is FaultScope.CLUSTER:
        return f"the {kind} command is complete"
    if spec.takes_down or spec.restarts:
        return f"{phrases.join_names(nodes)} restarted"
    if spec.pauses:
        return f"{phrases.join_names(nodes)} resumed"
    return "the partition has healed" if spec.partitions else f"the {kind} fault has ended"


def describe_stale_read(old: str, new: str) -> dict[str, str]:
    """Return the long and the brief caption for a stale read, as fields of a live page event.

    ``old`` labels the value that the read returned. ``new`` labels the value that it missed, and is
    "" if it missed a delete.
    """
    return {
        "words": f"reads {old}, though {new or 'its delete'} had been acknowledged",
        "brief": f"reads {old}, not {new}" if new else f"reads {old}, which was deleted",
        "old": old,
    }


@lru_cache(maxsize=10_000)
def colour_name_of_write(write_id: str) -> str:
    """Return the colour name that stands for a write's value on the live page, such as "blue".

    Consecutive writes get different colours. A write from outside the workload, such as one by
    ``replication kv put``, is labelled "manual" instead.
    """
    match = _WRITE.fullmatch(write_id)
    if match is None:
        return "manual"
    return COLOURS[(int(match[2]) // 2 * 3 + int(match[1]) * 4) % len(COLOURS)]


def strip_client_prefix(name: str) -> str:
    """Return a client's name without the prefix used on real clusters: "c2" for "1f3a-c2"."""
    return _PREFIX.sub("", name)


def key_label(key: str) -> str:
    """Return the label that the page shows: "cart" for "k0001" and "replication-live/cart"."""
    if key.startswith(PROBE_PREFIX):
        return "probe"
    match = _KEY.fullmatch(key)
    rank = int(match[1]) if match else 0
    if 0 < rank <= len(KEY_LABELS):
        return KEY_LABELS[rank - 1]
    return _REAL_KEY_PREFIXES.sub("", key)


def replace_ids_with_display_labels(
    text: str, value: Callable[[str], str] = colour_name_of_write
) -> str:
    """Return ``text`` with keys and write ids replaced by the labels that the live page shows.

    ``value`` maps a write id to its label.
    """
    text = _KEY.sub(lambda match: key_label(match[0]), _DOT.sub("", text))
    text = text.replace(REAL_KEY_PREFIX, "")
    return _WRITE.sub(lambda match: value(match[0]), text)
