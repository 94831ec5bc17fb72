"""The captions of a summary's timeline: its faults, and the steps of each failover."""

import re
from collections.abc import Iterator, Sequence

from replication.analysis.findings import SideFindings
from replication.analysis.records.service import Failover, StepName
from replication.report.documents.formats import sanitize_prose
from replication.report.labels.failover_steps import observed_steps, successor
from replication.report.labels.fault_labels import fault_label, repetitions
from replication.report.sections.timeline_lanes import Lane
from replication.wording.amounts import SECOND_NS, format_duration_ns
from replication.wording.phrases import join_names, pluralize

_FAULT_CAPTIONS_MAX = 5
_NAMES_MAX = 3  # of the nodes or times in one caption
_OTHER_FAULT_CHARACTERS_MAX = 60
_FAILOVERS_MAX = 3  # of one run


def format_seconds(at_ns: int) -> str:
    return f"{round(at_ns / SECOND_NS, 1):g} s"


def fault_captions(group: Sequence[Lane]) -> list[str]:
    """Return a sentence on each fault of lanes that share an axis, and one for all repetitions."""
    alike: dict[tuple[int, ...], list[int]] = {}
    for fault in group[0].faults:
        firsts = tuple(repetitions(lane.run, fault.number)[0] for lane in group)
        alike.setdefault(firsts, []).append(fault.number)
    repeated = list(alike.values())
    captions = []
    for numbers in repeated[:_FAULT_CAPTIONS_MAX]:
        captions.append(f"{_name_faults(numbers)}, {describe_faults(group, numbers)}.")
    if hidden := sum(map(len, repeated[_FAULT_CAPTIONS_MAX:])):
        captions.append(f"The report has {pluralize(hidden, 'more fault')}.")
    return captions


def _name_faults(numbers: list[int]) -> str:
    first, last = numbers[0], numbers[-1]
    if first == last:
        return f"Fault {first}"
    if len(numbers) > 2 and len(numbers) == last - first + 1:
        return f"Faults {first} to {last}"
    return f"Faults {join_names([*map(str, numbers)])}"


def describe_faults(group: Sequence[Lane], numbers: list[int]) -> str:
    """Describe a fault and its repetitions: "1 s to 2 s: leader killed (n3)".

    If it differed between the variants, say which ones had it.
    """
    times = _describe_times(group[0], numbers)
    names: dict[str, list[str]] = {}
    for lane in group:
        label = sanitize_prose(_label(lane, numbers[0]))
        names.setdefault(label, []).append(lane.series.full_name)
    if len(names) == 1:
        return f"{times}: {_with_nodes(next(iter(names)), group, numbers)}"
    first, *others = (f"{label} with {join_names(own)}" for label, own in names.items())
    if len(others) == 1 and len(others[0]) <= _OTHER_FAULT_CHARACTERS_MAX:
        return f"{times}: {first}; {others[0]}"
    return f"{times}: {first}; the others differ"


def _label(lane: Lane, number: int) -> str:
    if lane.side.schedule:
        return fault_label(lane.run, number)
    # The findings of earlier releases have no label that holds for both sides.
    return next(fault.label for fault in lane.faults if fault.number == number)


def _describe_times(lane: Lane, numbers: list[int]) -> str:
    faults = [fault for fault in lane.faults if fault.number in numbers]
    starts = [format_seconds(lane.injected_ns(fault)) for fault in faults]
    if len(faults) > _NAMES_MAX:
        return f"between {starts[0]} and {starts[-1]}"
    if len(faults) > 1:
        return f"at {join_names(starts)}"
    end = format_seconds(lane.healed_ns(faults[0]))
    return f"{starts[0]} to {end}" if lane.has_end(faults[0]) and starts[0] != end else starts[0]


def _with_nodes(label: str, group: Sequence[Lane], numbers: list[int]) -> str:
    """Return a fault's label with the affected nodes, unless it names them or they are many."""
    nodes = [_affected_nodes(lane, numbers) for lane in group]
    words = set(re.findall(r"[\w.-]+", label))
    if not all(nodes) or all(words.issuperset(own) for own in nodes):
        return label
    texts = []
    for own in nodes:
        is_long = len(own) > _NAMES_MAX
        texts.append(pluralize(len(own), "node") if is_long else sanitize_prose(", ".join(own)))
    if len(set(texts)) == 1:
        return f"{label} ({texts[0]})"
    if len(group) == 2:
        return f"{label} ({group[0].name}: {texts[0]}; {group[1].name}: {texts[1]})"
    return label


def _affected_nodes(lane: Lane, numbers: list[int]) -> list[str]:
    """Return the targets of these faults; none if a fault affected the whole cluster."""
    nodes = []
    for fault in lane.faults:
        if fault.number in numbers and not set(fault.nodes).issuperset(lane.side.nodes):
            nodes += fault.nodes
    return list(dict.fromkeys(nodes))


def failover_captions(lanes: Sequence[Lane]) -> list[str]:
    """Return a line on each election after a fault. Variants have only their table."""
    if len({lane.run.name for lane in lanes}) > 1:
        return []
    captions = []
    for lane in lanes:
        alike: dict[int, list[Failover]] = {}
        for failover in lane.side.failovers:
            if StepName.ELECTED in observed_steps(failover):
                alike.setdefault(repetitions(lane.run, failover.fault)[0], []).append(failover)
        lines = [line for each in alike.values() for line in _describe_elections(lane, each)]
        if len(lines) > _FAILOVERS_MAX:
            lines[_FAILOVERS_MAX:] = [f"The report has {lane.name}'s other elections."]
        captions += lines
    return captions


def _describe_elections(lane: Lane, failovers: Sequence[Failover]) -> Iterator[str]:
    """Describe the elections after a fault and its repetitions."""
    replaced, regained = [], []
    for failover in failovers:
        if successor(lane.side, failover):
            replaced.append(failover)
        # A leader that only lost its majority has not failed.
        elif not (failover.took_the_majority or lane.side.has_several_leaders):
            regained.append(failover)
    if replaced:
        subject = _subject(lane, replaced) or f"{lane.name}'s failover"
        if len(replaced) == 1:
            yield f"{subject}: {_describe_steps(lane.side, replaced[0])}"
        else:
            yield f"{subject}: a new leader after {_election_times(replaced)}"
    if regained:
        subject = _subject(lane, regained) or lane.name
        yield f"{subject}: the leader regained its role after {_election_times(regained)}"


def _subject(lane: Lane, failovers: Sequence[Failover]) -> str:
    """Return "Raft, fault 2"; "" if the run has only one fault."""
    if len(lane.side.faults) == 1:
        return ""
    return f"{lane.name}, {_name_faults([each.fault for each in failovers]).lower()}"


def _election_times(failovers: Sequence[Failover]) -> str:
    times_ns = [observed_steps(each)[StepName.ELECTED].after_fault_ns or 0 for each in failovers]
    return " to ".join(dict.fromkeys(map(format_duration_ns, (min(times_ns), max(times_ns)))))


def _describe_steps(side: SideFindings, failover: Failover) -> str:
    """Return the time from the fault to each observed step."""
    steps = observed_steps(failover)
    labels = {
        StepName.DETECTED: "detected",
        StepName.ELECTED: f"{sanitize_prose(successor(side, failover) or 'leader')} elected",
        StepName.FIRST_WRITE: "first write",
    }
    clauses: list[str] = []
    for name, label in labels.items():
        if name in steps:
            after = format_duration_ns(steps[name].after_fault_ns or 0)
            clauses.append(f"{label} {after}" if clauses else f"{label} after {after}")
    return ", ".join(clauses)
