"""The four session guarantees (Terry et al. 1994), checked read by read.

- *Read your writes*: a read sees its client's last write, or what replaced it.
- *Monotonic reads*: a read sees what its client's last read saw, or what replaced it.
- *Monotonic writes*: a read that sees a write also sees its writer's earlier writes.
- *Writes follow reads*: a read that sees a write also sees what its writer had read.

A session is a client. Its overlapping operations are unordered, so neither constrains the other.
Only acknowledged operations constrain later ones; ``lineage`` defines which write can replace
which.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import partial

from replication.analysis import phrases
from replication.analysis.checks.lineage import Latest, Lineage
from replication.analysis.checks.newest import Newest
from replication.analysis.findings import Finding, Verdict, Witness
from replication.analysis.verdicts import WITNESSES_MAX, Check, coverage
from replication.analysis.view import View, begun, end_ns, ended
from replication.history import Operation, Outcome

_GUARANTEES = (
    ("read-your-writes", "Read your writes", "reads that miss the client's own earlier write"),
    ("monotonic-reads", "Monotonic reads", "reads that miss what the client had already read"),
    ("monotonic-writes", "Monotonic writes",
     "reads that miss a client's earlier write but show its later one"),
    ("writes-follow-reads", "Writes follow reads",
     "reads that show a write but miss what its writer had read"),
)  # fmt: skip
# Only stores with a total order per key guarantee these. There the linearizability check fails the
# run, and these checks show how weak the history was.
PROMISED = False


@dataclass(slots=True)
class Broken:
    """A read that misses a write which it had to see."""

    read: Operation
    missed: Operation  # the write
    through: list[Operation]  # the operations by which the session knew of the write


# By key, client, and whether they are writes.
_Index = dict[tuple[str, str, bool], Latest]


def guarantees(view: View) -> defaultdict[str, list[Broken | None]]:
    """Return by guarantee one entry per read it applies to: the violation, or None.

    Call through ``View.once``.
    """
    results: defaultdict[str, list[Broken | None]] = defaultdict(list)
    done: dict[tuple[str, str, bool], list[Operation]] = defaultdict(list)
    reads_of: dict[str, list[Operation]] = defaultdict(list)
    for operation in view.operations:
        if operation.outcome is Outcome.OK:
            done[operation.key, operation.client, operation.kind.is_write].append(operation)
            if not operation.kind.is_write:
                reads_of[operation.client].append(operation)
    index = {index_key: Latest(operations) for index_key, operations in done.items()}
    lineage = view.once(Lineage)
    newest = Newest(view, lineage.outdates)
    for client, reads in reads_of.items():
        for read, seen_of in _with_what_was_seen(view, client, reads):
            stale = any(lineage.lacks(read, write) for write in newest.before(read))
            for name, broken in _judge(view, index, read, seen_of, stale=stale):
                results[name].append(broken)
    return results


def _with_what_was_seen(
    view: View, client: str, reads: list[Operation]
) -> Iterator[tuple[Operation, dict[str, tuple[Operation, Operation]]]]:
    """Yield each read with the newest write of every other client that its session had seen.

    That is ``{writer: (write, the read that showed it)}``, from reads that ended before it began.
    """
    pending = sorted(reads, key=ended, reverse=True)
    seen_of: dict[str, tuple[Operation, Operation]] = {}
    for read in reads:
        while pending and end_ns(pending[-1]) < read.invoke_ns:
            earlier = pending.pop()
            for write in view.sources(earlier.seen):
                known = seen_of.get(write.client)
                newer = known is None or known[0].invoke_ns < write.invoke_ns
                if newer and write.client != client:
                    seen_of[write.client] = write, earlier
        yield read, seen_of


def _judge(
    view: View,
    index: _Index,
    read: Operation,
    seen_of: dict[str, tuple[Operation, Operation]],
    *,
    stale: bool,
) -> Iterator[tuple[str, Broken | None]]:
    """Yield each guarantee that applies to ``read``, with its violation or None.

    A read that is not ``stale`` misses nothing.
    """

    def latest(client: str, at_ns: int, *, writes: bool) -> Operation | None:
        of_client = index.get((read.key, client, writes))
        return None if of_client is None else of_client.before(at_ns)

    def missed(writes: Iterable[Operation], *through: Operation) -> Broken | None:
        """Return the first of the writes to this key that ``read`` misses."""
        for write in writes if stale else ():
            if write.key == read.key and view.once(Lineage).lacks(read, write):
                return Broken(read, write, [*through])
        return None

    own = latest(read.client, read.invoke_ns, writes=True)
    if own is not None:
        yield "read-your-writes", missed([own])
    before = latest(read.client, read.invoke_ns, writes=False)
    if before is not None and before.seen:
        yield "monotonic-reads", missed(view.sources(before.seen), before)
    bound: dict[str, Broken | None] = {}
    for writer, (write, shown) in seen_of.items():
        if not stale and len(bound) == 2:
            break  # both guarantees apply, and no write is missed
        earlier = latest(writer, write.invoke_ns, writes=True)
        if earlier is not None:
            violation = bound.get("monotonic-writes") or missed([earlier], shown, write)
            bound["monotonic-writes"] = violation
        known = latest(writer, write.invoke_ns, writes=False)
        if known is not None and known.seen:
            seen = view.sources(known.seen)
            violation = bound.get("writes-follow-reads") or missed(seen, shown, write, known)
            bound["writes-follow-reads"] = violation
    yield from bound.items()


def _look(name: str, title: str, view: View) -> Finding:
    bound = view.once(guarantees)[name]
    broken = sorted(filter(None, bound), key=lambda violation: begun(violation.read))
    return Finding(
        name,
        title,
        Verdict.VIOLATED if broken else Verdict.VALID,
        f"{len(broken):,} of {phrases.plural(len(bound), 'read')} violated it",
        coverage(view, reads=True, judged=len(bound)),
        [_witness(view, name, violation) for violation in broken[:WITNESSES_MAX]],
        len(broken),
        PROMISED,
        {"broken": len(broken)},
    )


def _witness(view: View, name: str, broken: Broken) -> Witness:
    missed, through = phrases.write(view, broken.missed.write_id), broken.through
    match name:
        case "read-your-writes":
            why = f"its own {missed} had been {phrases.effect(view, broken.missed)}"
        case "monotonic-reads":
            why = f"it had {_saw(view, through[0], missed)}"
        case _:
            shown, write, *known = through
            seen = _saw(view, shown, phrases.write(view, write.write_id))
            did = _saw(view, known[0], missed) if known else f"written {missed}"
            why = f"it had {seen}, and {write.client} had {did} before that"
    return phrases.missed(view, broken.read, why, [broken.missed, *through])


def _saw(view: View, read: Operation, what: str) -> str:
    return f"read {what} of {read.key}{phrases.served(read)} by {phrases.end(view, read)}"


CHECKS = tuple(
    Check(name, title, finds, "Terry et al. 1994 (session guarantees)", partial(_look, name, title))
    for name, title, finds in _GUARANTEES
)
