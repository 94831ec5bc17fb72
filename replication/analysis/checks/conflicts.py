"""Concurrent writes are kept: no acknowledged write vanishes in a conflict.

An acknowledged write **vanished** if it is not among the final versions of its key, and no writer
who had seen it replaced it. Which writes can vanish depends on the promises of a store:

- If writers build on what they have read (counters, sets, lists, compare-and-set), every store is
  judged alike. An addition survives in what was built on it. If a later writer erased it without
  having read it, that is the classical lost update.
- If siblings are kept, a write stays next to those that its writer had not read, so none may
  vanish.
- If a clock decides between blind puts, a write vanished if the clock dropped it for one that was
  concurrent, on the other side of a partition, or earlier. A put that simply came later replaces
  what it finds.
- With one order per key, a later blind put always replaces what it finds, as the API says. So
  nothing can vanish, and there is nothing to count.

Siblings promise that nothing vanishes. So does one order if every write is a compare-and-set.
``analysis.losses`` classifies these writes as lost writes, lost updates or discarded by
last-write-wins.

A delete counts like a put, unless nothing is left of the key or it was purged: then it has worked.
It has not if a version that it had read is back. A write that was lost with a leader was not lost
in a conflict (``durability``).
"""

from itertools import pairwise

from replication.analysis import words
from replication.analysis.checks import elements
from replication.analysis.checks.durability import lost_writes
from replication.analysis.findings import Finding, Verdict, Witness
from replication.analysis.lineage import covered_by, episodes, purged_deletes, replaced
from replication.analysis.records.data import VanishedWrite
from replication.analysis.verdicts import (
    WITNESSES_MAX,
    Check,
    coverage,
    promises_durability,
    reads_show_writes,
)
from replication.analysis.view import View, end_ns, ended
from replication.analysis.words import plural
from replication.history import Operation, OperationKind, Outcome, SeenVersion

UNREAD = "overwritten unread"  # the winner began later and had not read it


def look(view: View) -> Finding:
    gone, promises = view.once(vanished), view.history.promises
    acknowledged = sum(view.tally[kind, Outcome.OK] for kind in OperationKind if kind.is_write)
    finding = Finding(
        CHECK.name,
        CHECK.title,
        Verdict.VIOLATED if gone else Verdict.VALID,
        f"{len(gone):,} of {plural(acknowledged, 'acknowledged write')} vanished",
        coverage(view, reads=False, judged=acknowledged),
        [_witness(view, each) for each in gone[:WITNESSES_MAX]],
        len(gone),
        promises_durability(view)
        and (promises.keeps_siblings or (promises.one_order and elements.only_swaps(view))),
        {"vanished": len(gone)},
    )
    looked_at_all = all(
        view.final_versions(each.key) is not None
        for each in view.writes.values()
        if each.outcome is Outcome.OK
    )
    if not gone and (view.history.interrupted or not looked_at_all):
        finding.verdict = Verdict.UNKNOWN
        finding.reason = "not every key was read at the end: what is left of the others is unknown"
        finding.coverage.notes.append(finding.reason)
    return finding


def can_vanish(view: View) -> bool:
    """Return whether a write can vanish: not if every put replaces what it finds."""
    return view.once(reads_show_writes) and (
        not view.history.promises.one_order or _built_on_reads(view)
    )


def _built_on_reads(view: View) -> bool:
    return is_read_modify_write(view) or elements.only_swaps(view)


def is_read_modify_write(view: View) -> bool:
    """Return whether a write contains what its writer had read, and something new."""
    return elements.applies(view) or elements.counts(view)


def clock_decides(view: View) -> bool:
    """Return whether the newer of two blind puts replaces the other."""
    return not view.history.promises.keeps_siblings and not _built_on_reads(view)


def built_upon(view: View, kept: set[str]) -> set[str]:
    """Return the writes that survive in those that were ``kept``."""
    bases, found, waiting = view.once(replaced), set[str](), [*kept]
    while waiting:
        for each in bases.get(waiting.pop(), ()):
            if each not in found:
                found.add(each)
                waiting.append(each)
    return found


def vanished(view: View) -> list[Operation]:
    """Return the vanished writes in order of their acknowledgement; call through ``View.once``."""
    if not can_vanish(view):
        return []
    coverers = view.once(covered_by)
    purged = view.once(purged_deletes)
    found = []
    for key, operations in view.by_key.items():
        finals = view.final_versions(key)
        if finals is None:
            continue
        kept = {version.write_id for version in finals}
        lives_on = built_upon(view, kept) if is_read_modify_write(view) else coverers
        found += [
            each
            for each in operations
            if each.outcome is Outcome.OK
            and each.write_id in view.writes
            and each.write_id not in kept
            and each.write_id not in lives_on
            and not (each.kind is OperationKind.DELETE and not finals)
            and (each.write_id not in purged or not kept.isdisjoint(each.based_on))
        ]
    if view.history.promises.one_order:
        # Writes lost with a leader were not lost in a conflict.
        lost = {each.write_id for each in view.once(lost_writes)}
        found = [each for each in found if each.write_id not in lost]
    if clock_decides(view):
        found = [each for each in found if cause(view, each, _winner(view, each)) != UNREAD]
    return sorted(found, key=ended)


def told(view: View, write: Operation) -> VanishedWrite:
    winner = _winner(view, write)
    return VanishedWrite(
        write.write_id or "",
        write.key,
        write.value,
        end_ns(write),
        write.node,
        _why(view, write, winner),
        winner,
        cause(view, write, winner),
    )


def cause(view: View, write: Operation, winner: str | None) -> str:
    """Return why ``write`` vanished; ``winner`` is in its place."""
    finals = {each.write_id for each in view.final_versions(write.key) or ()}
    if write.kind is OperationKind.DELETE and finals & set(write.based_on):
        return "resurrected delete"  # a version that it had covered is back
    if view.history.promises.keeps_siblings:
        return "lost sibling"
    if write.write_id in view.once(_ties):
        return "tie"
    other = view.writes.get(winner or "")
    if other is None:
        return "unexplained"
    if end_ns(other) < write.invoke_ns:
        return "clock skew"  # the winner was older in real time, or its clock was ahead
    if partitioned(view, write, other):
        return "written across a partition"
    return UNREAD if other.invoke_ns > end_ns(write) else "concurrent"


def _ties(view: View) -> set[str]:
    """Return the writes that a node dropped for another of the same timestamp."""
    found: dict[str, bool] = {}
    for event in view.told("version_dropped"):
        one, other = (event.fields.get(name) or {} for name in ("dropped", "winner"))
        stamps = [int(each.get("timestamp_ns") or 0) for each in (one, other)]
        if all(stamps):
            found.setdefault(one["write_id"], stamps[0] == stamps[1])
    return {write_id for write_id, tie in found.items() if tie}


def partitioned(view: View, write: Operation, other: Operation) -> bool:
    """Return whether a partition separated the two coordinators during both writes."""
    for window in view.faults:
        one, two = (
            {number for number, side in enumerate(window.fault.sides) if each.node in side}
            for each in (write, other)
        )
        lasted = all(window.start_ns <= each.invoke_ns <= window.end_ns for each in (write, other))
        if lasted and one and two and not one & two:
            return True
    return False


def _winner(view: View, write: Operation) -> str | None:
    """Return the write in its place: as nodes report, else the next one, else the newest left."""
    dropped = view.once(episodes).dropped.get(write.write_id or "")
    if dropped is not None:
        return dropped
    if clock_decides(view) and write.write_id in view.once(_successors):
        return view.once(_successors)[write.write_id]
    finals = view.final_versions(write.key) or []
    if write.kind is OperationKind.DELETE:
        # If a version that it had deleted is back, that is the winner.
        finals = [each for each in finals if each.write_id in write.based_on] or finals

    def rank(version: SeenVersion) -> tuple[int, int, str]:
        source = view.writes.get(version.write_id)
        begun_ns = 0 if source is None else source.invoke_ns
        return version.timestamp_ns or 0, begun_ns, version.write_id

    return max(finals, key=rank).write_id if finals else None


def _successors(view: View) -> dict[str | None, str | None]:
    """Return the next acknowledged write of the key for each write id, by log or else by time."""
    found: dict[str | None, str | None] = {}
    for operations in view.by_key.values():
        writes = [each for each in operations if each.kind.is_write and each.outcome is Outcome.OK]
        writes.sort(key=lambda each: (each.term or 0, each.log_index or 0, end_ns(each)))
        found.update((one.write_id, other.write_id) for one, other in pairwise(writes))
    return found


def _why(view: View, write: Operation, winner: str | None) -> str:
    if winner is None:
        return "the key is empty, and no write or delete that had read it explains that"
    if winner in write.based_on:
        return f"{winner}, which it had read, can be read again"
    dropped = write.write_id in view.once(episodes).dropped
    how = "dropped by last-write-wins for" if dropped else "gone, and in its place is"
    other = view.writes.get(winner)
    if other is None:
        return f"{how} {winner}, which had not read it"
    if other.invoke_ns > end_ns(write):
        after = words.duration_ns(other.invoke_ns - end_ns(write))
        when = f"it began {after} after the acknowledgement"
    elif end_ns(other) < write.invoke_ns:
        before = words.duration_ns(write.invoke_ns - end_ns(other))
        when = f"it had even ended {before} before this write began, so clocks disagreed"
    else:
        when = "both were under way at once"
    return f"{how} {winner} of {other.client}, which had not read it; {when}"


def _witness(view: View, write: Operation) -> Witness:
    found = told(view, write)
    winner = view.writes.get(found.winner or "")
    text = (
        f"{words.made(view, write)} of {write.key} was "
        f"{words.effect(view, write)} and vanished: {found.why}."
    )
    return words.witness(text, [write, winner] if winner else [write], write)


CHECK = Check(
    "conflicts",
    "Concurrent writes kept",
    "acknowledged writes that were replaced by one that had not seen them",
    "DeCandia et al. 2007 (Dynamo) §4.4; Almeida et al. 2014 (dotted version vectors)",
    look,
    can_vanish,
)
