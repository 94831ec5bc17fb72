"""The role and the term of each node over time, as the nodes reported them."""

from bisect import bisect_right
from collections import defaultdict
from dataclasses import dataclass
from itertools import pairwise

from replication.checker.view import FaultWindow, View
from replication.plan.fault_kinds import FaultKind, fault_spec

DOWN = "down"


@dataclass(slots=True)
class RoleChange:
    """A node's report that it has ``role`` in ``term`` from the time ``at_ns`` on."""

    node: str
    at_ns: int
    role: str
    term: int
    leader: str = ""  # the leader known to this node


@dataclass(slots=True)
class RoleHistory:
    """The role changes of every node in time order; a stopped node has the role ``down``."""

    changes: dict[str, list[RoleChange]]

    def at(self, node: str, at_ns: int) -> RoleChange | None:
        """Return the last role change of ``node`` up to ``at_ns``, or None if it had none yet."""
        turns = self.changes.get(node, [])
        index = bisect_right(turns, at_ns, key=lambda turn: turn.at_ns)
        return turns[index - 1] if index else None

    def leader_at(self, at_ns: int) -> RoleChange | None:
        """Return the role change of the node that was leader at ``at_ns``, or None if none was.

        Among several leaders, the one with the highest term is chosen. A paused leader still
        counts.
        """
        present = (self.at(node, at_ns) for node in self.changes)
        leading = (turn for turn in present if turn is not None and turn.role == "leader")
        return max(leading, key=lambda turn: (turn.term, turn.node), default=None)

    def elections(self) -> list[RoleChange]:
        """Return the role changes in which a node became leader, in time order."""
        leaders = (
            turn for turns in self.changes.values() for turn in turns if turn.role == "leader"
        )
        return sorted(leaders, key=lambda turn: (turn.at_ns, turn.node))

    def elected_after(self, at_ns: int, above_term: int) -> RoleChange | None:
        """Return the first leader elected after ``at_ns`` in a term above ``above_term``."""
        later = (turn for turn in self.elections() if turn.at_ns > at_ns and turn.term > above_term)
        return next(later, None)


def role_history(view: View) -> RoleHistory:
    """Return the role changes of every node. Call this through ``View.cached``."""
    turns = defaultdict[str, list[RoleChange]](list, {node: [] for node in view.history.nodes})
    for event in view.events:
        match event.name:
            case "role_changed":
                role, leader = (str(event.fields.get(name) or "") for name in ("role", "leader"))
                turn = RoleChange(event.node, event.time_ns, role, event.number("term"), leader)
                turns[event.node].append(turn)
            case "node_started":
                role = role_at_start(view)
                turns[event.node].append(RoleChange(event.node, event.time_ns, role, 0))
            case "node_stopping":
                turns[event.node].append(RoleChange(event.node, event.time_ns, DOWN, 0))
    for window in view.faults:
        if window.fault.takes_down or fault_spec(window.fault.kind).restarts:
            for node in window.fault.nodes:
                if not _reports_its_stop(view, window, node):
                    turns[node].append(RoleChange(node, window.start_ns, DOWN, 0))
    for node_turns in turns.values():
        node_turns.sort(key=lambda turn: turn.at_ns)
        # A node that stops or starts reports no term: it still has its last one.
        for before, turn in pairwise(node_turns):
            turn.term = turn.term or before.term
    return RoleHistory(turns)


def _reports_its_stop(view: View, window: FaultWindow, node: str) -> bool:
    """Return whether a node stopped by itself, which on a full disk it does at its next write."""
    return window.fault.kind == FaultKind.DISK and any(
        event.node == node and window.start_ns <= event.time_ns < window.end_ns
        for event in view.events_named("node_stopping")
    )


def role_at_start(view: View) -> str:
    return "follower" if view.history.promises.has_leader else "replica"
