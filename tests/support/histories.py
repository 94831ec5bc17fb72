"""Scripted and generated histories for the analysis tests.

Times of scripted histories are milliseconds after the load began.
"""

from collections.abc import Callable, Iterable, Sequence
from random import Random
from typing import Any

from replication.history import (
    ContentsSample,
    FaultRecord,
    History,
    NodeEvent,
    Operation,
    OperationKind,
    Outcome,
    Phase,
    ReplicaContents,
    SeenVersion,
)
from replication.promises import Promises

MS = 1_000_000
LOAD_START_NS = 1_000 * MS
NODES = ["n1", "n2", "n3", "n4", "n5"]
GET, PUT, DELETE = OperationKind.GET, OperationKind.PUT, OperationKind.DELETE
SWAP = OperationKind.COMPARE_AND_SET
OK, FAIL, UNKNOWN = Outcome.OK, Outcome.FAIL, Outcome.UNKNOWN


def at(ms: float) -> int:
    """Return the timestamp of a scripted history that is ``ms`` after the load began."""
    return LOAD_START_NS + round(ms * MS)


def seen(*write_ids: str, tombstone: bool = False) -> list[SeenVersion]:
    """Return the versions that a read saw."""
    return [SeenVersion(write_id, tombstone=tombstone) for write_id in write_ids]


REGISTER = Promises(
    "as configured",
    one_order=True,
    durable=True,
    fresh=True,
    converges=True,
    idempotent=True,
    has_leader=True,
)
SIBLINGS = Promises(
    "as configured",
    keeps_siblings=True,
    supersedes=True,
    durable=True,
    fresh=True,
    converges=True,
    idempotent=True,
    n=3,
    r=2,
    w=2,
)
LAST_WRITE_WINS = Promises("as configured", converges=True, idempotent=True, n=3, r=2, w=2)


class Script:
    """Builds a history one operation at a time."""

    def __init__(self, *, register: bool = True, load_ms: float = 10_000, **fields: Any) -> None:
        load_end_ns = at(load_ms)
        self.history = History(
            **{
                "family": "leader" if register else "leaderless",
                "backend": "raft" if register else "dynamo",
                "title": "Raft" if register else "Dynamo",
                "promises": REGISTER if register else SIBLINGS,
                "simulated": True,
                "seed": 1,
                "nodes": list(NODES),
                "clients": {f"c{number}": f"n{number}" for number in range(1, 6)},
                "load_start_ns": LOAD_START_NS,
                "measure_start_ns": LOAD_START_NS,
                "load_end_ns": load_end_ns,
                "heal_ns": load_end_ns,
                "settle_end_ns": load_end_ns + 2_000 * MS,
                **fields,
            }
        )
        self._sequences: dict[str, int] = {}

    def _add(self, operation: Operation) -> Operation:
        self.history.operations.append(operation)
        return operation

    def _operation(
        self,
        kind: OperationKind,
        client: str,
        key: str,
        start: float,
        end: float | None,
        **fields: Any,
    ) -> Operation:
        return self._add(
            Operation(
                **{
                    "index": len(self.history.operations),
                    "client": client,
                    "kind": kind,
                    "key": key,
                    "phase": Phase.LOAD,
                    "intended_ns": at(start),
                    "invoke_ns": at(start),
                    "complete_ns": None if end is None else at(end),
                    "outcome": OK,
                    **fields,
                }
            )
        )

    def write(
        self,
        client: str,
        key: str,
        start: float,
        end: float | None,
        kind: OperationKind = PUT,
        **fields: Any,
    ) -> str:
        """Add a write and return its id."""
        self._sequences[client] = self._sequences.get(client, 0) + 1
        write_id = f"{client}:{self._sequences[client]}"
        if kind is not DELETE:
            fields.setdefault("value", f"v{write_id}")
        self._operation(kind, client, key, start, end, write_id=write_id, **fields)
        return write_id

    def read(
        self,
        client: str,
        key: str,
        start: float,
        end: float | None,
        *write_ids: str,
        **fields: Any,
    ) -> Operation:
        """Add a read that returned these writes; none: the key was missing."""
        fields.setdefault("seen", seen(*write_ids))
        return self._operation(GET, client, key, start, end, **fields)

    def final(self, key: str, *write_ids: str, **fields: Any) -> Operation:
        """Add a read after healing."""
        start = (self.history.heal_ns - LOAD_START_NS) / MS + 1_000
        return self.read("reader", key, start, start + 1, *write_ids, phase=Phase.FINAL, **fields)

    def fault(
        self, kind: str, nodes: Sequence[str], start: float, end: float | None, **fields: Any
    ) -> FaultRecord:
        """Add a fault that took effect."""
        record = FaultRecord(
            **{
                "number": len(self.history.faults) + 1,
                "kind": kind,
                "words": f"{kind} {', '.join(nodes)}",
                "planned_ns": at(start),
                "injected_ns": at(start),
                "healed_ns": None if end is None else at(end),
                "nodes": list(nodes),
                "evidence": ["it took effect"],
                "effective": True,
                "takes_down": kind == "kill",
                "momentary": kind == "restart",
                **fields,
            }
        )
        self.history.faults.append(record)
        return record

    def event(self, ms: float, node: str, name: str, **fields: Any) -> None:
        """Add a node event."""
        self.history.events.append(NodeEvent(at(ms), node, name, fields))

    def role(self, ms: float, node: str, role: str, term: int, leader: str = "") -> None:
        """Add a change of role."""
        self.event(ms, node, "role_changed", role=role, term=term, leader=leader)

    def sample(self, ms_after_heal: float, keys: int, *differing: str) -> None:
        """Add a comparison of the replicas."""
        time_ns = self.history.heal_ns + round(ms_after_heal * MS)
        self.history.samples.append(ContentsSample(time_ns, keys, list(differing)))

    def final_contents(self, node: str, key: str, *write_ids: str) -> None:
        """Record the final contents of a replica."""
        self.history.contents.append(ReplicaContents(node, key, True, seen(*write_ids)))


# Generated histories.


def valid_register(
    rng: Random, *, operations: int = 60, clients: int = 5, keys: int = 3, swaps: float = 0.0
) -> History:
    """Return the history of a single copy, on which each operation takes effect atomically.

    It has failed and unknown operations, deletes, equal times, final reads, and a kill in the
    middle.
    """
    script = Script()
    history = script.history
    planned = _intervals(rng, operations, clients)
    stored: dict[str, str | None] = {}  # the write that a key holds
    values: dict[str | None, str | None] = {None: None}
    actions: list[tuple[float, int, Callable[[], None]]] = []
    for start, end, client in planned:
        key = f"k{rng.randrange(keys)}"
        draw = rng.random()
        outcome = OK if draw < 0.88 else UNKNOWN if draw < 0.94 else FAIL
        kind = rng.choices(
            (GET, PUT, DELETE, SWAP), (0.5, 0.38 - swaps / 2, 0.12 - swaps / 2, swaps)
        )[0]
        moment = rng.uniform(start, end)
        if kind is GET:
            read = script.read(client, key, start, end, outcome=OK if outcome is OK else FAIL)
            if read.outcome is OK:
                actions.append((moment, read.index, lambda r=read: _apply_read(r, stored)))
            continue
        expected = values[rng.choice(list(values))] if kind is SWAP else None
        write_id = script.write(client, key, start, end, kind, outcome=outcome, expected=expected)
        write = history.operations[-1]
        values[write_id] = write.value
        if outcome is FAIL:
            write.error = "NotLeader"
            continue
        if outcome is UNKNOWN:
            write.error = "Indefinite"
            moment = rng.uniform(start, end + 200)  # an unknown write may act long after
            if rng.random() < 0.5:
                continue
        actions.append((moment, write.index, lambda w=write: _apply_write(w, stored, values)))
    for _, _, act in sorted(actions, key=lambda action: action[:2]):
        act()
    _finish_run(script, stored)
    return history


def _intervals(rng: Random, operations: int, clients: int) -> list[tuple[int, int, str]]:
    """Return (start, end, client) in whole milliseconds: many are equal. Ascending by start."""
    found = []
    free = [rng.randrange(5) for _ in range(clients)]
    for _ in range(operations):
        client = rng.randrange(clients)
        start = free[client] + rng.randrange(4)
        end = start + rng.choice((0, 1, 1, 2, 3, 20))
        free[client] = end
        found.append((start, end, f"c{client + 1}"))
    return sorted(found)


def _apply_read(read: Operation, stored: dict[str, str | None]) -> None:
    write_id = stored.get(read.key)
    read.seen = [] if write_id is None else seen(write_id)


def _apply_write(
    write: Operation, stored: dict[str, str | None], values: dict[str | None, str | None]
) -> None:
    if write.kind is SWAP and values[stored.get(write.key)] != write.expected:
        if write.outcome is OK:
            write.outcome, write.error = FAIL, "Conflict"
        return
    stored[write.key] = write.write_id


def _finish_run(script: Script, stored: dict[str, str | None]) -> None:
    """Add the end of a run: a fault with operations in it, final reads, converged replicas."""
    history = script.history
    last = max(op.complete_ns or 0 for op in history.operations)
    history.load_end_ns = history.heal_ns = max(last, at(1)) + MS
    history.settle_end_ns = history.heal_ns + 2_000 * MS
    script.fault("kill", ["n2"], 0, None)
    keys = sorted({op.key for op in history.operations})
    for key in keys:
        write_id = stored.get(key)
        versions = () if write_id is None else (write_id,)
        script.final(key, *versions)
        for node in NODES[:3]:
            script.final_contents(node, key, *versions)
    script.sample(0, len(keys), *keys[:1])
    script.sample(100, len(keys))


def valid_leaderless(rng: Random, *, operations: int = 60, clients: int = 5) -> History:
    """Return the history of a store with dotted version vectors: siblings and causal contexts."""
    script = Script(register=False)
    stored: dict[str, list[str]] = {}
    contexts: dict[tuple[str, str], list[str]] = {}
    planned = sorted(
        (rng.uniform(start, end), start, end, client)
        for start, end, client in _intervals(rng, operations, clients)
    )
    for _, start, end, client in planned:  # in the order in which they take effect
        key = f"k{rng.randrange(3)}"
        carried = contexts.get((client, key), [])
        if rng.random() < 0.5:
            script.read(client, key, start, end, *stored.get(key, ()))
            contexts[client, key] = list(stored.get(key, ()))
            continue
        draw = rng.random()
        outcome = OK if draw < 0.8 else UNKNOWN if draw < 0.9 else FAIL
        write_id = script.write(client, key, start, end, based_on=list(carried), outcome=outcome)
        if outcome is FAIL or (outcome is UNKNOWN and rng.random() < 0.5):
            continue
        stored[key] = [sibling for sibling in stored.get(key, ()) if sibling not in carried] + [
            write_id
        ]
        if outcome is OK:
            contexts[client, key] = [*carried, write_id]
        if len(stored[key]) > 1:
            versions = [_event_version(sibling) for sibling in stored[key]]
            script.event(end, "n1", "siblings_created", key=key, versions=versions)
    script.history.operations.sort(key=lambda op: op.invoke_ns)
    _finish_run(script, {})
    for operation in script.history.operations:
        if operation.phase is Phase.FINAL:
            operation.seen = seen(*stored.get(operation.key, ()))
    for contents in script.history.contents:
        contents.versions = seen(*stored.get(contents.key, ()))
    return script.history


def _event_version(write_id: str) -> dict[str, Any]:
    return {"value": "", "tombstone": False, "write_id": write_id, "dot": None, "timestamp_ns": 0}


def random_register(
    rng: Random, *, operations: int, span: int = 12, keys: int = 2, swaps: float = 0.0
) -> History:
    """Return a possibly invalid history: ties, unknown writes, phantoms and future reads."""
    script = Script()
    written: dict[str, list[str]] = {}
    reads: list[Operation] = []
    for _ in range(operations):
        key = f"k{rng.randrange(keys)}"
        start = rng.randrange(span)
        end = start + rng.randrange(1 + span // 3)
        client = f"c{rng.randrange(5)}"
        if rng.random() < 0.55 - swaps / 3:
            reads.append(script.read(client, key, start, end))
            continue
        outcome = OK if rng.random() < 0.8 else UNKNOWN
        ended = end if outcome is OK or rng.random() < 0.5 else None
        kind = SWAP if rng.random() < swaps else DELETE if rng.random() < 0.2 else PUT
        write_id = script.write(client, key, start, ended, kind, outcome=outcome)
        if kind is SWAP:
            _choose_expected_value(rng, script.history, written.get(key, []))
        written.setdefault(key, []).append(write_id)
    for read in reads:
        choices: list[str | None] = [None, *written.get(read.key, ())]
        if rng.random() < 0.02:
            choices = ["c9:9"]
        # Prefer what is likely: a write that began before the read ended.
        likely = [
            op
            for op in script.history.operations
            if op.write_id in choices and op.invoke_ns <= (read.complete_ns or 0)
        ]
        chosen = rng.choice(choices)
        if likely and rng.random() < 0.8:
            chosen = max(likely, key=lambda op: op.invoke_ns + rng.randrange(4) * MS).write_id
        read.seen = [] if chosen is None else seen(chosen)
    return script.history


def _choose_expected_value(rng: Random, history: History, written: list[str]) -> None:
    """Give the last operation an expected value, often one of two; sometimes refuse it."""
    swap = history.operations[-1]
    swap.value = rng.choice(("a", "b", swap.value))
    values = {op.write_id: op.value for op in history.operations}
    swap.expected = rng.choice(("a", "b", None, *(values[op] for op in written[-2:])))
    if swap.outcome is OK and rng.random() < 0.25:
        swap.outcome, swap.error = FAIL, "Conflict"


# The brute-force oracle.


def is_linearizable_by_brute_force(operations: Iterable[Operation]) -> bool:
    """Return whether a history is linearizable, by trying every order.

    A compare-and-set that failed was refused: the key held something else then.
    """
    by_key: dict[str, list[Operation]] = {}
    for op in operations:
        if op.outcome is OK or op.kind is not GET:
            by_key.setdefault(op.key, []).append(op)
    return all(_has_valid_order(op, None) for op in by_key.values())


def _has_valid_order(remaining: list[Operation], current: Operation | None) -> bool:
    if all(op.outcome is UNKNOWN for op in remaining):
        return True
    for index, op in enumerate(remaining):
        if any(
            other.outcome is not UNKNOWN and (other.complete_ns or 0) < op.invoke_ns
            for other in remaining
        ):
            continue
        rest = remaining[:index] + remaining[index + 1 :]
        value = None if current is None else current.value
        if op.kind is GET:
            fits = [version.write_id for version in op.seen] == (
                [] if current is None else [current.write_id]
            )
        elif op.kind is SWAP:
            fits = (value == op.expected) is not (op.outcome is FAIL)
        else:
            fits = True
        changes = op.kind is not GET and op.outcome is not FAIL
        if fits and _has_valid_order(rest, op if changes else current):
            return True
    return False
