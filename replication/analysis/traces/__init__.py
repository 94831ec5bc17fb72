"""Selects the few events of a history that show a mechanism at work, such as a failover.

Each module looks for one example in what the run recorded. It infers nothing from the scenario's
faults or settings, so an event is true or absent. ``replication.experiments.replay`` explains
violations, for which it replays the run.
"""

from collections.abc import Callable

from replication.analysis.records.traces import MechanismTrace, TraceOutcome
from replication.analysis.traces import conflicts, gossip, leaders, merkle, quorums, repair
from replication.analysis.traces.events import Example, value_names
from replication.checker.view import View
from replication.history.steps import Mechanism

_SELECTORS: dict[Mechanism, Callable[[View], Example | None]] = {
    Mechanism.FAILOVER: leaders.select_failover,
    Mechanism.SPLIT_BRAIN: leaders.select_split_brain,
    Mechanism.QUORUMS: quorums.select_quorums,
    Mechanism.HINTED_HANDOFF: repair.select_handoff,
    Mechanism.MERKLE_TREES: merkle.select_tree_comparison,
    Mechanism.GOSSIP: gossip.select_update,
    Mechanism.MULTI_LEADER: conflicts.select_writes,
}


def trace_mechanism(view: View) -> MechanismTrace | None:
    """Return the trace that the scenario asks of this side, or None if it asks for none.

    Only a simulation has events, because only its nodes and clients share an exact clock.
    """
    history = view.history
    mechanism = history.trace
    if mechanism is Mechanism.OFF or mechanism.family != history.family:
        return None
    if history.problems or history.interrupted or history.control_windows is not None:
        return None
    if history.withheld:  # the events could show a figure that the model is known to get wrong
        return None
    if not history.simulated:
        return MechanismTrace(mechanism, TraceOutcome.NOT_SIMULATED)
    example = _SELECTORS[mechanism](view)
    if example is None:
        return MechanismTrace(mechanism, TraceOutcome.NOT_SEEN)
    events = sorted(example.events, key=lambda event: event.at_ns)
    values = value_names(view, events)
    return MechanismTrace(mechanism, example.outcome, events, example.facts, values)
