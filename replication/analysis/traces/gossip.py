"""Selects one update that spread by gossip, and counts the nodes that knew it after each round."""

from replication.analysis.metrics.nodes.background import gossip_report
from replication.analysis.records.traces import TraceEvent, TraceOutcome
from replication.analysis.traces.events import Example
from replication.checker.view import View

_ROUNDS_MAX = 10  # of more rounds, the last ones before the final one are left out


def select_update(view: View) -> Example | None:
    """Return an update that took as close to the mean number of rounds as any."""
    report = view.cached(gossip_report)
    if report is None or report.rounds_mean is None:
        return None
    mean = report.rounds_mean
    complete = (each for each in report.spreads if each.rounds and each.of == report.nodes - 1)
    update = min(complete, key=lambda each: abs((each.rounds or 0) - mean), default=None)
    if update is None or update.rounds is None:
        return None
    origin = update.node
    learned_ns: dict[str, int] = {}
    for event in view.events_named("incarnation_learned"):
        is_news = (
            event.fields["peer"] == origin and event.number("incarnation") >= update.incarnation
        )
        if is_news and event.time_ns >= update.begun_ns:
            learned_ns.setdefault(event.node, event.time_ns)
    events = [
        TraceEvent(event.time_ns, "probe-missed", event.node, [origin])
        for event in view.events_named("suspicion_raised")
        if (event.fields["peer"], event.fields["by"]) == (origin, event.node)
        and event.number("incarnation") == update.incarnation - 1
        and event.time_ns <= update.begun_ns
    ][:1]
    fields = {"incarnation": update.incarnation, "nodes": report.nodes}
    events.append(TraceEvent(update.begun_ns, "announced", origin, [], fields))
    for number in [*range(1, min(update.rounds, _ROUNDS_MAX)), update.rounds]:
        until_ns = update.begun_ns + number * report.round_ns
        informed = sum(at_ns <= until_ns for at_ns in learned_ns.values())
        fields = {"round": number, "informed": informed, "nodes": report.nodes}
        events.append(TraceEvent(until_ns, "round-ended", origin, [], fields))
    facts = {"nodes": report.nodes, "rounds": update.rounds, "round_ns": report.round_ns}
    return Example(TraceOutcome.SPREAD, events, facts | {"rounds_mean": mean})
