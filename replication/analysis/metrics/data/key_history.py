"""Follows one key from two concurrent writes to the resolution of their conflict.

The reads on which the two writes are based are listed at their invocation, like the writes. At its
completion, a read that merely overlapped the other write would look like a stale read.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from replication.analysis.checks import elements
from replication.analysis.checks.last_write_wins import timestamps_by_write_id
from replication.analysis.checks.lineage import ancestor_writes
from replication.analysis.metrics.availability.latency import partition_sides
from replication.analysis.metrics.data.conflict_outcomes import pairs_settled_by_store
from replication.analysis.metrics.data.example_conflict import (
    ExampleConflict,
    fault_during,
    select_conflict,
)
from replication.analysis.metrics.data.example_race import Race, select_race
from replication.analysis.metrics.data.losses import classify_losses
from replication.analysis.metrics.data.siblings import were_concurrent
from replication.analysis.metrics.data.version_labels import version_labels
from replication.analysis.records.data import KeyEvent, KeyHistory
from replication.checker.verdicts import versions_identify_writes
from replication.checker.view import View, by_invocation, end_ns
from replication.history import Operation, OperationKind, Outcome, Phase
from replication.wording.amounts import format_duration_ns
from replication.wording.phrases import join_names, pluralize

_WRITE_ID = "Write id"
_VALUE_CHARS_MAX = 24  # longer values are shortened
_ITEMS_MAX = 12  # items of a set or list that are shown in addition to the common ones


@dataclass(frozen=True, slots=True)
class _Step:
    at_ns: int
    description: str
    writes: Sequence[Operation] = ()  # the writes whose values and versions the step shows


def key_history(view: View) -> KeyHistory | None:
    """Return the history of one typical conflict, or None if the run shows no conflict."""
    if not view.cached(versions_identify_writes):
        return _merge_history(view)
    conflict = select_conflict(view)
    if conflict is not None:
        return _conflict_history(view, conflict)
    if race := select_race(view):
        return _race_history(view, race)
    return None


def _conflict_history(view: View, conflict: ExampleConflict) -> KeyHistory:
    steps = [*_steps_to_conflict(view, conflict), *_steps_to_resolution(view, conflict)]
    steps += _fault_steps(view, conflict, until_ns=max(step.at_ns for step in steps))
    version_kind, versions = version_labels(view, _shown_writes(steps))
    events = _key_events(view, steps, versions)
    return KeyHistory(conflict.read.key, _describe_outcome(view, conflict), version_kind, events)


def _race_history(view: View, race: Race) -> KeyHistory:
    winner, loser = race.winner, race.loser
    steps = []
    for read in race.reads:
        what = "the key" if read.seen else "the key, which does not exist"
        seen = view.source_writes(read.seen)
        steps.append(_Step(read.invoke_ns, f"{read.client} reads {what}.", seen))
    for write in (winner, loser):
        steps += _write_steps(write)
    clients = f"The clients {loser.client} and {winner.client}"
    outcome = f"{clients} read the same version, and both updated it. "
    if loser.is_refused_conflict:
        outcome += (
            f"The store accepted {winner.client}'s write and refused {loser.client}'s, "
            f"so {loser.client} knows that it must try again."
        )
    else:
        outcome += (
            f"Both writes were acknowledged, but {loser.client}'s update was lost without an error."
        )
    return KeyHistory(loser.key, outcome, _WRITE_ID, _key_events(view, steps, {}))


def _merge_history(view: View) -> KeyHistory | None:
    """Return two concurrent updates that the store applied itself, if there are any."""
    for first, second in view.cached(pairs_settled_by_store):
        if first.update and second.update:
            overlap = end_ns(first) > second.invoke_ns
            when = "at the same time" if overlap else "on different sides of a partition"
            outcome = (
                f"{first.client} and {second.client} updated the key {when}, and both were "
                "acknowledged. They sent the change instead of a new value, for the store to apply."
            )
            steps = [*_write_steps(first), *_write_steps(second)]
            return KeyHistory(first.key, outcome, _WRITE_ID, _key_events(view, steps, {}))
    return None


def _write_steps(write: Operation) -> Iterator[_Step]:
    """Yield the invocation of a write, and its acknowledgement or refusal."""
    action = "deletes the key" if _is_delete(write) else "writes"
    if write.kind is OperationKind.COMPARE_AND_SET:
        action = "sends a compare-and-set"
    elif write.update:
        action = f"asks {write.node or 'the store'} to {'remove' if write.is_removal else 'add'}"
    yield _Step(write.invoke_ns, f"{write.client} {action}.", [write])
    result = "refused because of the conflict" if write.is_refused_conflict else "acknowledged"
    yield _Step(end_ns(write), f"{write.client}'s write is {result}.")


def _shown_writes(steps: Sequence[_Step]) -> list[Operation]:
    return list({write.index: write for step in steps for write in step.writes}.values())


def _key_events(view: View, steps: Sequence[_Step], versions: dict[str, str]) -> list[KeyEvent]:
    """Return the steps in time order. A write that is not in ``versions`` shows its id."""
    steps = sorted(steps, key=lambda step: step.at_ns)
    values = _value_labels(view, _shown_writes(steps))
    return [
        KeyEvent(
            step.at_ns,
            step.description,
            [values[write.index] for write in step.writes],
            [versions.get(write.write_id or "", write.write_id or "") for write in step.writes],
        )
        for step in steps
    ]


def _steps_to_conflict(view: View, conflict: ExampleConflict) -> Iterator[_Step]:
    """Yield the two writes and the versions from which their clients started."""
    first, second = conflict.writes
    ancestor = _common_ancestor(view, conflict)
    reads = [read for write in conflict.writes if (read := _preceding_read(view, write))]
    starts = [view.source_writes(read.seen) for read in reads]
    if ancestor is not None and [ancestor] not in starts:
        description = f"{ancestor.client} writes the version that both writers build on."
        yield _Step(ancestor.invoke_ns, description, [ancestor])
    for read, start in zip(reads, starts, strict=True):
        what = f"{len(start)} earlier siblings" if len(start) > 1 else "the key"
        what += "" if start else ", which does not exist"
        yield _Step(read.invoke_ns, f"{read.client} reads {what}.", start)
    yield _Step(first.invoke_ns, f"{_describe_write(view, conflict, first)}.", [first])
    earlier = (
        "its own earlier write" if first.client == second.client else f"{first.client}'s write"
    )
    description = f"{_describe_write(view, conflict, second)}, without having read {earlier}."
    yield _Step(second.invoke_ns, description, [second])


def _common_ancestor(view: View, conflict: ExampleConflict) -> Operation | None:
    """Return the latest write from which both concurrent writes descend, if there is one."""
    one, other = (ancestor_writes(view, {write.write_id or ""}) for write in conflict.writes)
    common = (view.writes[write_id] for write_id in one & other if write_id in view.writes)
    return max(common, key=by_invocation, default=None)


def _preceding_read(view: View, write: Operation) -> Operation | None:
    """Return the read whose result ``write`` replaces, if that was its client's last operation."""
    own = [op for op in view.by_key[write.key] if op.client == write.client]
    position = own.index(write)
    if not position:
        return None
    read = own[position - 1]
    is_read = not read.kind.is_write and read.outcome is Outcome.OK
    return read if is_read and {seen.write_id for seen in read.seen} == {*write.based_on} else None


def _describe_write(view: View, conflict: ExampleConflict, write: Operation) -> str:
    text = f"{write.client} {'deletes the key' if _is_delete(write) else 'writes'}"
    if write.outcome is not Outcome.OK:
        return f"{text} and gets no acknowledgement"
    if write.node is not None:
        text += f" through coordinator {write.node}"
    window = fault_during(view, conflict)
    if window is not None and window.overlaps(write.invoke_ns, write.invoke_ns):
        for name, side in zip(partition_sides(view, window.fault), window.fault.sides, strict=True):
            if write.node in side:
                return f"{text}, on {name}{' side' if name.startswith('the ') else ''}"
    return text


def _steps_to_resolution(view: View, conflict: ExampleConflict) -> Iterator[_Step]:
    """Yield the read that shows the conflict's result, and the step that resolves the conflict."""
    read, merge, discard = conflict.read, conflict.merge, conflict.discard
    returned = sorted(view.source_writes(read.seen), key=by_invocation)
    reader = "After the run, the checker" if read.phase is Phase.FINAL else read.client
    if discard is not None:
        loser, winner = _loser_and_winner(conflict)
        description = (
            f"{discard.node} compares the timestamps, discards {loser.client}'s write "
            f"and keeps {winner.client}'s."
        )
        yield _Step(discard.at_ns, description, [loser, winner])
        description = f"{reader} reads the key: {loser.client}'s write is gone."
        yield _Step(end_ns(read), description, returned)
        return
    siblings = "both siblings" if len(returned) == 2 else f"{len(returned)} siblings"
    yield _Step(end_ns(read), f"{reader} reads the key and gets {siblings}.", returned)
    if merge is not None:
        action = "writes a value that replaces"
        if _is_delete(merge):
            action = "deletes"
        elif elements.is_collection_workload(view):
            action = "adds an item to the union and writes it back, which replaces"
        yield _Step(merge.invoke_ns, f"{merge.client} {action} {siblings}.", [merge])
    elif finals := view.source_writes(view.final_versions(read.key) or ()):
        left = [write for write in conflict.writes if write in finals]
        description = f"The run ends with {pluralize(len(finals), 'version')} of the key."
        yield _Step(max(view.history.settle_end_ns, end_ns(read)), description, left)


def _fault_steps(view: View, conflict: ExampleConflict, until_ns: int) -> Iterator[_Step]:
    """Yield the healing of the conflict's fault, if it happened by ``until_ns``."""
    window = fault_during(view, conflict)
    if window is not None and window.end_ns <= until_ns:
        lasted = format_duration_ns(window.end_ns - window.start_ns)
        fault = "The partition" if window.fault.sides else f"The fault ({window.fault.words})"
        yield _Step(window.end_ns, f"{fault} heals after {lasted}.")


def _loser_and_winner(conflict: ExampleConflict) -> tuple[Operation, Operation]:
    assert conflict.discard is not None, "only last-write-wins has a winner"
    first, second = conflict.writes
    return (second, first) if first.write_id == conflict.discard.dropped_by else (first, second)


def _describe_outcome(view: View, conflict: ExampleConflict) -> str:
    if conflict.discard is not None:
        return _describe_discard(view, *_loser_and_winner(conflict))
    ending = "no client that read them wrote the key next"
    if conflict.merge is not None:
        merges = elements.is_collection_workload(view)
        ending = f"{conflict.merge.client} read and {'merged' if merges else 'replaced'} them"
    gone = {write.index for write in view.cached(classify_losses).all}
    lost = [f"{write.client}'s write" for write in conflict.writes if write.index in gone]
    loss = "Neither write was lost."
    if lost:
        loss = f"Even so, {join_names(lost)} {'was' if len(lost) == 1 else 'were'} lost."
    if lost and elements.is_counter_workload(view):
        loss = f"{loss[:-1]}, because a client continues from the greatest of sibling counters."
    first, second = conflict.writes
    kept = "The store kept both concurrent writes as siblings"
    if not were_concurrent(view, first, second):
        kept = f"{second.client}'s later write was blind, so the store kept both as siblings"
    return f"{kept}, and {ending}. {loss}"


def _describe_discard(view: View, loser: Operation, winner: Operation) -> str:
    timestamps = view.cached(timestamps_by_write_id)
    lead_ns = timestamps[winner.write_id] - timestamps[loser.write_id]
    reason = f"was {format_duration_ns(lead_ns)} later" if lead_ns else "was equal and won the tie"
    noun = "write" if loser in view.cached(classify_losses).lost else "update"
    loss = f"{loser.client}'s acknowledged {noun} was lost without an error"
    if loser.index not in view.cached(classify_losses).causes:
        loss = f"{loser.client}'s put was replaced, as it could be on a single node"
    elif elements.is_collection_workload(view):
        kept = set(_items(winner))
        if missing := [item for item in _items(loser) if item not in kept]:
            loss += f", and with it the item{'s' * (len(missing) > 1)} {join_names(missing)}"
    return f"Last-write-wins kept {winner.client}'s write, whose timestamp {reason}. {loss}."


def _value_labels(view: View, writes: Sequence[Operation]) -> dict[int, str]:
    """Return the values of ``writes`` by operation index, with long ones shortened.

    If any set or list is long, the items that all of them contain are counted instead of listed.
    Generated values mean nothing, so long ones are numbered.
    """
    values = [write for write in writes if not _is_delete(write)]
    labels = {write.index: "(deleted)" for write in writes if _is_delete(write)}
    if all(len(write.value or "") <= _VALUE_CHARS_MAX for write in values):
        return labels | {write.index: write.value or "" for write in values}
    if not elements.is_collection_workload(view):
        for number, write in enumerate(values, 1):
            is_chosen = view.history.is_explicit
            labels[write.index] = (
                _shorten_text(write.value or "") if is_chosen else f"value {number}"
            )
        return labels
    common = set.intersection(*(set(_items(write)) for write in values))
    return labels | {write.index: _shorten_items(_items(write), common) for write in values}


def _shorten_text(value: str) -> str:
    if len(value) <= _VALUE_CHARS_MAX:
        return value
    return f"{value[:_VALUE_CHARS_MAX].rstrip('.')}… ({len(value.encode(errors='replace'))} bytes)"


def _shorten_items(items: Sequence[str], common: set[str]) -> str:
    own = [item for item in items if item not in common]
    parts = [
        f"({pluralize(len(common), 'common item')})" if common else "",
        ",".join(own[:_ITEMS_MAX]),
        f"({len(own) - _ITEMS_MAX:,} more)" if len(own) > _ITEMS_MAX else "",
    ]
    return " + ".join(filter(None, parts))


def _items(write: Operation) -> list[str]:
    return write.value.split(",") if write.value else []


def _is_delete(write: Operation) -> bool:
    return write.kind is OperationKind.DELETE
