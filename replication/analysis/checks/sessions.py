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

from replication.analysis.checks.lineage import LatestOperationIndex, Lineage
from replication.analysis.checks.newest import NewestWriteIndex
from replication.checker import phrases
from replication.checker.findings import Finding, Verdict, Witness
from replication.checker.verdicts import WITNESSES_MAX, Check, coverage
from replication.checker.view import View, by_completion, by_invocation, end_ns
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
IS_GUARANTEED = False


@dataclass(slots=True)
class SessionViolation:
    """A violation of a session guarantee: a read missed a write that it had to see."""

    read: Operation
    missed: Operation  # the write
    dependency_path: list[Operation]  # the operations by which the session knew of the write


# By key, client, and whether they are writes.
_SessionIndex = dict[tuple[str, str, bool], LatestOperationIndex]


def session_guarantee_results(view: View) -> defaultdict[str, list[SessionViolation | None]]:
    """Check all reads against the four session guarantees; return the results by guarantee.

    Each list has one entry per read to which the guarantee applies: the violation, or None if the
    read satisfied it. Call this through ``View.cached``.
    """
    results: defaultdict[str, list[SessionViolation | None]] = defaultdict(list)
    done: dict[tuple[str, str, bool], list[Operation]] = defaultdict(list)
    reads_of: dict[str, list[Operation]] = defaultdict(list)
    for operation in view.operations:
        if operation.outcome is Outcome.OK:
            done[operation.key, operation.client, operation.kind.is_write].append(operation)
            if not operation.kind.is_write:
                reads_of[operation.client].append(operation)
    index = {index_key: LatestOperationIndex(operations) for index_key, operations in done.items()}
    clients_by_key: dict[str, set[str]] = defaultdict(set)
    for key, client, _ in index:
        clients_by_key[key].add(client)
    lineage = view.cached(Lineage)
    newest = NewestWriteIndex(view, lineage.supersedes)
    for client, reads in reads_of.items():
        for read, seen_of in _reads_with_observed_writes(view, client, reads):
            stale = any(
                lineage.misses_write(read, write) for write in newest.newest_writes_before(read)
            )
            # Only the clients that used the key matter. Their order only chooses the witness.
            relevant, clients = seen_of, clients_by_key[read.key]
            if not stale and len(clients) < len(seen_of) // 4:
                relevant = {each: seen_of[each] for each in clients if each in seen_of}
            for name, broken in _check_read(view, index, read, relevant, stale=stale):
                results[name].append(broken)
    return results


def _reads_with_observed_writes(
    view: View, client: str, reads: list[Operation]
) -> Iterator[tuple[Operation, dict[str, tuple[Operation, Operation]]]]:
    """Yield each read of ``client`` together with the writes that the client had seen before.

    The second item maps every other client to a pair: that client's newest observed write, and the
    read that returned it. Only reads that ended before the current read began are counted.
    """
    pending = sorted(reads, key=by_completion, reverse=True)
    seen_of: dict[str, tuple[Operation, Operation]] = {}
    for read in reads:
        while pending and end_ns(pending[-1]) < read.invoke_ns:
            earlier = pending.pop()
            for write in view.source_writes(earlier.seen):
                known = seen_of.get(write.client)
                newer = known is None or known[0].invoke_ns < write.invoke_ns
                if newer and write.client != client:
                    seen_of[write.client] = write, earlier
        yield read, seen_of


def _check_read(
    view: View,
    index: _SessionIndex,
    read: Operation,
    seen_of: dict[str, tuple[Operation, Operation]],
    *,
    stale: bool,
) -> Iterator[tuple[str, SessionViolation | None]]:
    """Yield (guarantee name, violation) for each session guarantee that applies to ``read``.

    The violation is None if the read satisfies the guarantee. The caller passes ``stale=False`` if
    the read is known to miss no write, which skips the search for one.
    """

    def latest(client: str, at_ns: int, *, writes: bool) -> Operation | None:
        of_client = index.get((read.key, client, writes))
        return None if of_client is None else of_client.latest_before(at_ns)

    def missed(writes: Iterable[Operation], *through: Operation) -> SessionViolation | None:
        """Return a violation for the first of ``writes`` that ``read`` misses, or None."""
        for write in writes if stale else ():
            if write.key == read.key and view.cached(Lineage).misses_write(read, write):
                return SessionViolation(read, write, [*through])
        return None

    own = latest(read.client, read.invoke_ns, writes=True)
    if own is not None:
        yield "read-your-writes", missed([own])
    before = latest(read.client, read.invoke_ns, writes=False)
    if before is not None and before.seen:
        yield "monotonic-reads", missed(view.source_writes(before.seen), before)
    bound: dict[str, SessionViolation | None] = {}
    for writer, (write, shown) in seen_of.items():
        if not stale and len(bound) == 2:
            break  # both guarantees apply, and no write is missed
        earlier = latest(writer, write.invoke_ns, writes=True)
        if earlier is not None:
            violation = bound.get("monotonic-writes") or missed([earlier], shown, write)
            bound["monotonic-writes"] = violation
        known = latest(writer, write.invoke_ns, writes=False)
        if known is not None and known.seen:
            seen = view.source_writes(known.seen)
            violation = bound.get("writes-follow-reads") or missed(seen, shown, write, known)
            bound["writes-follow-reads"] = violation
    yield from bound.items()


def _check_session_guarantee(name: str, title: str, view: View) -> Finding:
    bound = view.cached(session_guarantee_results)[name]
    broken = sorted(filter(None, bound), key=lambda violation: by_invocation(violation.read))
    return Finding(
        name,
        title,
        Verdict.VIOLATED if broken else Verdict.VALID,
        f"{len(broken):,} of {phrases.pluralize(len(bound), 'read')} violated this guarantee",
        coverage(view, reads=True, checked=len(bound)),
        [_session_witness(view, name, violation) for violation in broken[:WITNESSES_MAX]],
        len(broken),
        IS_GUARANTEED,
        {"broken": len(broken)},
    )


def _session_witness(view: View, name: str, violation: SessionViolation) -> Witness:
    missed = phrases.describe_write(view, violation.missed.write_id)
    through = violation.dependency_path
    match name:
        case "read-your-writes":
            why = f"its own {missed} had been {phrases.describe_evidence(view, violation.missed)}"
        case "monotonic-reads":
            why = f"it had {_describe_read(view, through[0], missed)}"
        case _:
            shown, write, *known = through
            seen = _describe_read(view, shown, phrases.describe_write(view, write.write_id))
            did = _describe_read(view, known[0], missed) if known else f"written {missed}"
            why = f"it had {seen}, and {write.client} had {did} before that"
    return phrases.missed_write_witness(view, violation.read, why, [violation.missed, *through])


def _describe_read(view: View, read: Operation, what: str) -> str:
    return (
        f"read {what} of {read.key}{phrases.describe_serving_nodes(read)} "
        f"by {phrases.format_end_time(view, read)}"
    )


CHECKS = tuple(
    Check(
        name,
        title,
        finds,
        "Terry et al. 1994 (session guarantees)",
        partial(_check_session_guarantee, name, title),
        may_be_guaranteed=lambda _: IS_GUARANTEED,
    )
    for name, title, finds in _GUARANTEES
)
