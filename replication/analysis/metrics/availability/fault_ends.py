"""When the healing of each fault began, and when it was complete."""

from dataclasses import dataclass

from replication.checker.view import FaultWindow, View
from replication.plan.fault_kinds import fault_spec


@dataclass(frozen=True, slots=True, order=True)
class Healing:
    """The end of one fault, or of several that were planned to end together."""

    start_ns: int  # when the first node was back, if nodes were down
    end_ns: int


def find_healings(view: View) -> list[Healing]:
    """Return the healings in time order. A command, such as a leader transfer, has none."""
    planned_ends_ns = {}
    for scheduled in view.history.schedule:
        if not scheduled.is_triggered:
            planned_ends_ns[scheduled.number] = view.history.load_start_ns + scheduled.end_ns
    simultaneous: dict[int, list[FaultWindow]] = {}
    for window in view.faults:
        is_command = window.fault.momentary and not stops_nodes(window)
        if window.start_ns < window.end_ns and not is_command:
            planned_ns = planned_ends_ns.get(window.fault.number, window.end_ns)
            simultaneous.setdefault(planned_ns, []).append(window)
    healings = []
    for windows in simultaneous.values():
        start_ns = min(first_return_ns(view, window) for window in windows)
        healings.append(Healing(start_ns, max(window.end_ns for window in windows)))
    return sorted(healings)


def stops_nodes(window: FaultWindow) -> bool:
    """Return whether the processes of a fault's nodes end, and have to start again."""
    return window.fault.takes_down or fault_spec(window.fault.kind).restarts


def first_return_ns(view: View, window: FaultWindow) -> int:
    """Return when the first of a fault's nodes was back for good.

    A node in a crash loop starts several times, and only its last start ends the fault. If another
    fault stops nodes meanwhile, the starts cannot be attributed, and the first one counts.
    """
    if not stops_nodes(window):
        return min(window.fault.healing_ns or window.end_ns, window.end_ns)
    overlapping = [each for each in view.faults if each.overlaps(window.start_ns, window.end_ns)]
    is_alone = sum(map(stops_nodes, overlapping)) <= 1
    starts_ns: dict[str, int] = {}
    for event in view.events_named("node_started"):
        is_within = window.start_ns < event.time_ns <= window.end_ns
        is_counted = is_alone or event.node not in starts_ns
        if event.node in window.fault.nodes and is_within and is_counted:
            starts_ns[event.node] = event.time_ns
    return min(starts_ns.values(), default=window.end_ns)
