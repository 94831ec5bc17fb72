"""The phases that several runs have, and the heading of each.

Faults that differ only in their start share one phase. If only one system has a fault, the heading
names that system, and the other column has the requests at the planned time of the fault. A load in
steps or slices has no phases.
"""

from collections.abc import Collection, Iterator, Sequence

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.records.phases import RunPhase
from replication.analysis.request_counts import find_phase
from replication.report.documents.formats import sanitize_prose
from replication.report.labels.fault_labels import fault_label, repetitions
from replication.wording.amounts import SECOND_NS
from replication.wording.phrases import join_names, lower_first

_NAMES_MAX = 3  # of the nodes or the faults in one heading
_SAME_TIME_FRACTION_MAX = 0.05  # of the run's length; a restart takes longer with some systems


def common_phases(sides: Sequence[SideFindings]) -> list[RunPhase]:
    """Return each phase once. One without a fault is left out if no side had a request in it."""
    phases: list[RunPhase] = []
    for side in sides:
        position = 0
        for phase in side.phases:
            if known := find_phase(phases, phase):
                position = phases.index(known) + 1
            elif phase.may_have_requests or phase.has_fault:
                phases.insert(position, phase)
                position += 1
    return phases


def around_faults(phases: Sequence[RunPhase], numbers: Collection[int]) -> list[RunPhase]:
    """Return the phases in which any of these faults was active, and their neighbours."""
    active = set()
    for index, phase in enumerate(phases):
        if phase.has_fault and not {*numbers}.isdisjoint(phase.faults):
            active.add(index)
    shown = []
    for index, phase in enumerate(phases):
        if index in active or (not phase.has_fault and active & {index - 1, index + 1}):
            shown.append(phase)
    return shown


def phase_name(runs: Sequence[RunFindings], phase: RunPhase, phases: Sequence[RunPhase]) -> str:
    """Return "Before the fault", "Faults 1 and 2 together" or "Afterwards"."""
    numbers = {number for each in phases for first in each.faults for number in _all(runs, first)}
    if not phase.faults:
        if not numbers:
            return "Without a fault"
        return "Before the fault" if len(numbers) == 1 else "Before the faults"
    if phase.is_after and phase is phases[-1] and len(phase.intervals_ns) == 1:
        return "Afterwards"
    own = sorted({number for first in phase.faults for number in _all(runs, first)})
    name = name_faults(own)
    if phase.is_after:
        return f"After {lower_first(name)}"
    if len(phase.faults) == 1:
        is_shared = any(each.has_fault and {*phase.faults} < {*each.faults} for each in phases)
        return f"{name} alone" if is_shared else name
    if len(own) == len(phase.faults):
        return f"{name} together"
    # The repetitions of a fault are not active at the same time.
    first, *others = (name_faults(_all(runs, number)) for number in phase.faults)
    return f"{first} together with {join_names([*map(lower_first, others)], None)}"


def phase_heading(runs: Sequence[RunFindings], phase: RunPhase, phases: Sequence[RunPhase]) -> str:
    """Return "Fault 1, 2.5 to 5.5 s: leader crashes (n4)", without what differs between runs."""
    faults = phase.faults if phase.has_fault else []
    return _heading(runs, phase, phase_name(runs, phase, phases), faults)


def short_headings(
    runs: Sequence[RunFindings], shown: Sequence[RunPhase], phases: Sequence[RunPhase]
) -> Iterator[str]:
    """Yield the heading of each ``shown`` phase. A fault is described only in its first one."""
    described: set[int] = set()
    for phase in shown:
        name, new = phase_name(runs, phase, phases), []
        if phase.has_fault:
            name = name_faults(sorted({n for first in phase.faults for n in _all(runs, first)}))
            new = [first for first in phase.faults if first not in described]
            name = name if new else f"Only {lower_first(name)}"
        described.update(new)
        yield lower_first(_heading(runs, phase, name, new))


def _heading(runs: Sequence[RunFindings], phase: RunPhase, name: str, faults: Sequence[int]) -> str:
    heading = ", ".join(filter(None, [name, _describe_time(runs, phase)]))
    labels = [describe_fault(runs, first) for first in faults]
    if not labels or len(labels) > _NAMES_MAX:
        return heading
    text = "; ".join(labels) if all(labels) else "it differs between the variants"
    return f"{heading}: {text}" if len(faults) == len(phase.faults) else f"{heading}: also {text}"


def name_faults(numbers: Sequence[int]) -> str:
    first, last = numbers[0], numbers[-1]
    if first == last:
        return f"Fault {first}"
    if len(numbers) > 2 and len(numbers) == last - first + 1:
        return f"Faults {first} to {last}"
    return f"Faults {join_names([*map(str, numbers)], _NAMES_MAX + 1)}"


def _all(runs: Sequence[RunFindings], first: int) -> list[int]:
    return max((repetitions(run, first) for run in runs), key=len)


def describe_fault(runs: Sequence[RunFindings], number: int) -> str:
    """Return "leader crashes (n4)"; "" if the runs have different faults with this number."""
    labels: set[str] = set()
    nodes: set[tuple[str, ...]] = set()
    for run in [run for run in runs if not run.control] or runs:
        sides = run.sides.values()
        known = [fault.number for side in sides for fault in side.schedule]
        known += [fault.number for side in sides for fault in side.faults]
        if number not in known:
            return ""
        labels.add(fault_label(run, number))
        nodes.update(_targets(side, repetitions(run, number)) for side in sides)
    if len(labels) > 1:
        return ""
    label, targets = labels.pop(), nodes.pop()
    is_named = {*targets} <= {word.strip(",()") for word in label.split()}
    if not (nodes or is_named or len(targets) > _NAMES_MAX):
        label += f" ({', '.join(targets)})"
    return sanitize_prose(label)


def _targets(side: SideFindings, numbers: Sequence[int]) -> tuple[str, ...]:
    """Return the nodes that these faults hit; none if they hit the whole cluster."""
    nodes = [node for fault in side.faults if fault.number in numbers for node in fault.nodes]
    return () if {*nodes} >= {*side.nodes} else tuple(dict.fromkeys(nodes))


def _describe_time(runs: Sequence[RunFindings], like: RunPhase) -> str:
    """Return "2.5 to 5.5 s"; "" if the phase has several parts, or the runs differ in it."""
    starts_ns, ends_ns, tolerance_ns = [], [], 0.0
    early_starts_ns: list[int] = []
    for side in (side for run in runs for side in run.sides.values()):
        if phase := find_phase(side.phases, like):
            parts = [
                (start, end) for start, end in phase.intervals_ns if phase.has_fault or end > start
            ]
            if len(parts) > 1:
                return ""
            starts_ns += [start - side.load_start_ns for start, _ in parts]
            early_starts_ns += _starts_in_warm_up(side, phase)
            ends_ns += [end - side.load_start_ns for _, end in parts]
            tolerance_ns = _SAME_TIME_FRACTION_MAX * (side.load_end_ns - side.load_start_ns)
    if not starts_ns or any(max(ns) - min(ns) > tolerance_ns for ns in (starts_ns, ends_ns)):
        return ""
    start_s, end_s = (round(min(ns) / SECOND_NS, 1) for ns in (starts_ns, ends_ns))
    if early_starts_ns:
        early_s = round(min(early_starts_ns) / SECOND_NS, 2)
        if start_s < end_s:
            return f"{early_s:g} to {end_s:g} s, measured from {start_s:g} s"
        return f"at {early_s:g} s, in the warm-up"
    return f"{start_s:g} to {end_s:g} s" if start_s < end_s else f"at {start_s:g} s"


def _starts_in_warm_up(side: SideFindings, phase: RunPhase) -> list[int]:
    """Return when all faults of a phase were active, if that was before the measurement began."""
    if not phase.has_fault:
        return []
    starts_ns = {fault.number: fault.start_ns for fault in side.schedule if not fault.is_triggered}
    for fault in side.faults:
        if fault.injected_ns is not None:
            starts_ns.setdefault(fault.number, fault.injected_ns - side.load_start_ns)
    warmup_ns = side.measure_start_ns - side.load_start_ns
    start_ns = max(starts_ns.get(number, warmup_ns) for number in phase.faults)
    return [start_ns] if start_ns < warmup_ns else []
