"""The restarts and leader changes in which a store may drop a write that it has acknowledged.

They are no evidence of a loss. They only say when the history cannot rule one out.
"""

from dataclasses import dataclass

from replication.checker.view import NEVER, FaultWindow, View, end_ns
from replication.history import Operation
from replication.plan.fault_kinds import fault_spec


@dataclass(frozen=True, slots=True)
class LeaderChange:
    """The time from an election until no other node claims to lead."""

    leader: str  # the new one
    start_ns: int
    end_ns: int


def data_losing_faults(view: View) -> list[FaultWindow]:
    """Return the faults that erased a disk or unsynced writes. Call through ``View.cached``."""
    return [
        window
        for window in view.faults
        if window.fault.power_loss or fault_spec(window.fault.kind).loses_data
    ]


def restarts(view: View) -> list[FaultWindow]:
    """Return the faults that ended a node's process. Call this through ``View.cached``."""
    windows = []
    for window in view.faults:
        spec = fault_spec(window.fault.kind)
        is_down = window.fault.takes_down or window.fault.power_loss
        if is_down or spec.restarts or spec.loses_data or spec.removes_member:
            windows.append(window)
    return windows


def sent_ns(operation: Operation) -> int:
    """Return when the first attempt began that may have taken effect."""
    if operation.repeats or operation.turned_ns is None:
        return operation.invoke_ns
    return operation.turned_ns


def has_restarted(view: View, node: str | None, operation: Operation, until_ns: int) -> bool:
    """Return whether ``node`` went down between serving ``operation`` and ``until_ns``.

    None stands for any node.
    """
    start_ns = sent_ns(operation)
    for window in view.cached(restarts):
        is_affected = node is None or node in window.fault.nodes
        # The new process answers a request that waited for it.
        restarted_ns = window.fault.healing_ns or window.end_ns
        has_waited = window.start_ns <= start_ns and restarted_ns <= end_ns(operation)
        if is_affected and window.overlaps(start_ns, until_ns) and not has_waited:
            return True
    return False


def leader_changes(view: View) -> list[LeaderChange]:
    """Return every election of a cluster that has one leader. Call through ``View.cached``."""
    if not view.history.promises.has_leader:
        return []
    roles = []  # (time, node, whether it leads)
    for event in view.events_named("role_changed"):
        roles.append((event.time_ns, event.node, event.fields.get("role") == "leader"))
    for window in view.cached(restarts):
        roles += [(window.start_ns, node, False) for node in window.fault.nodes]
    changes, leaders = [], set[str]()
    pending: list[tuple[str, int]] = []  # the elections that began the current split brain
    for at_ns, node, leads in sorted(roles, key=lambda role: role[0]):
        if leads:
            leaders.add(node)
            # Polling notices an election late.
            pending.append((node, at_ns - 2 * view.history.polled_every_ns))
        else:
            leaders.discard(node)
        if len(leaders) <= 1:
            changes += [LeaderChange(leader, start_ns, at_ns) for leader, start_ns in pending]
            pending = []
    return changes + [LeaderChange(leader, start_ns, NEVER) for leader, start_ns in pending]
