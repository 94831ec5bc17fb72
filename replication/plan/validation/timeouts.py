"""Compares a scenario's timeouts with the round trips between its nodes."""

from collections.abc import Iterator

from replication.plan.faults import ALL_TARGETS
from replication.plan.model import FaultKind
from replication.plan.problems import Problems
from replication.plan.resolution.plan_parts import (
    longest_node_round_trip_ns,
    simulated_round_trips_ns,
)
from replication.plan.schema.simulation import ScenarioDocument
from replication.plan.schema.tables import FaultTable
from replication.plan.units import duration_text
from replication.plan.validation.sections import SelectedBackends
from replication.protocol import Family
from replication.wording.notes import Note

ELECTION_ROUND_TRIPS = 5  # etcd's tuning guide asks for ten


def check_leader_can_serve(
    document: ScenarioDocument, problems: Problems, backends: SelectedBackends
) -> None:
    """Report a network delay at which every leader steps down before a peer can answer it."""
    leader = backends[Family.LEADER]
    election = leader.promises.election if leader.promises.has_leader else None
    if document.run.side is Family.LEADERLESS or document.cluster.nodes == 1 or election is None:
        return
    trip_ns, _ = simulated_round_trips_ns(document)
    if election.resigns_after_ns and election.resigns_after_ns <= trip_ns:
        problems.add(
            ("simulation", "network", "delay"),
            f"a round trip takes at least {duration_text(trip_ns)}, but a leader of "
            f"{leader.choice.name} steps down after {duration_text(election.resigns_after_ns)} "
            "without an answer; shorten the delay, or lengthen its lease or election timeout",
        )


def timeout_warnings(document: ScenarioDocument, backends: SelectedBackends) -> Iterator[Note]:
    """Yield a warning for each timeout that is short for the longest round trip between nodes."""
    trip_ns = longest_node_round_trip_ns(document)
    too_short = f"is short for a round trip of {duration_text(trip_ns)}"
    election = backends[Family.LEADER].promises.election
    if (
        document.run.side is not Family.LEADERLESS
        and election is not None
        and election.timeout_min_ns < ELECTION_ROUND_TRIPS * trip_ns
    ):
        shortest, longest = (duration_text(n * ELECTION_ROUND_TRIPS * trip_ns) for n in (1, 2))
        advice = f"Use {shortest} or more"
        if hasattr(backends[Family.LEADER].choice.settings, "election_timeout_max_ns"):
            advice += f", as in election_timeout_min={shortest} and election_timeout_max={longest}"
        yield Note(
            "short-election-timeout",
            f"An election timeout of {duration_text(election.timeout_min_ns)} {too_short}: "
            f"one crash may cause several elections. {advice}.",
            side=Family.LEADER.value,
        )
    # Each has a name, a duration, and the side that it applies to.
    timeouts = [("run.operation_timeout", document.run.operation_timeout, "")]
    if document.run.side is not Family.LEADERLESS and election and election.resigns_after_ns:
        name = f"The lease of {backends[Family.LEADER].choice.name}"
        timeouts.append((name, election.resigns_after_ns, Family.LEADER.value))
    if document.run.side is not Family.LEADER:
        leaderless = backends[Family.LEADERLESS]
        name = f"The read or write timeout of {leaderless.choice.name}"
        timeouts.append((name, leaderless.promises.coordinator_timeout_ns, Family.LEADERLESS.value))
    slowed_ns = trip_ns + 2 * max(map(_delay_on_all_links_ns, document.fault), default=0)
    for name, timeout_ns, side in timeouts:
        if 0 < timeout_ns <= slowed_ns:
            when = "without any fault" if timeout_ns <= trip_ns else "while all links are slow"
            yield Note(
                "short-timeout",
                f"{name} ({duration_text(timeout_ns)}) is short for a round trip of "
                f"{duration_text(slowed_ns)}: requests may time out {when}. "
                f"Use {duration_text(2 * slowed_ns)} or more.",
                side=side,
            )


def _delay_on_all_links_ns(fault: FaultTable) -> int:
    """Return the longest delay that a fault adds to every link, which no quorum can avoid."""
    is_delay = fault.kind in (FaultKind.DELAY, FaultKind.JITTER)
    is_general = fault.target in (None, ALL_TARGETS) and not fault.message
    return (fault.delay or 0) + (fault.jitter or 0) if is_delay and is_general else 0
