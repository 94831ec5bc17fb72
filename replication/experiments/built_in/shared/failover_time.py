"""How long a system may need to do without a failed node, judging by its settings alone."""

from replication.backends.registry import load_backend
from replication.plan.plan import Plan
from replication.protocol import SECOND_NS, Family

_SPARE_NS_MAX = 5 * SECOND_NS  # after a failover: for a second election, and to see the recovery
# For a database that states only its detection timeout, which may begin with the next heartbeat.
_DETECTION_PER_TIMEOUT = 1.5
_PROMOTION_NS = 2 * SECOND_NS
# A follower of raftos keeps its vote in a new term, so the first elections after a crash fail.
_ELECTIONS_OF_LIBRARY = 3
# The pre-vote, the vote, the first commit, a client's redirection, and its write.
_ROUND_TRIPS_PER_FAILOVER = 6


def failover_allowance_ns(plan: Plan, family: Family) -> int:
    """Return the time within which a failover ends, even after a split vote."""
    first_ns = _failover_ns(plan, family)
    messages_ns = _ROUND_TRIPS_PER_FAILOVER * plan.longest_round_trip_ns
    return first_ns + min(first_ns, _SPARE_NS_MAX) + messages_ns


def _failover_ns(plan: Plan, family: Family) -> int:
    """Return how long a protocol, a model or a database may need to do without a failed node.

    For a database, that is the time that its adapter states, or else 1.5 times its detection
    timeout plus 2 s. For raftos it is three times the longest election timeout.
    """
    choice = plan.backends[family]
    backend = load_backend(choice.path)
    election = backend.promises(choice.settings, len(plan.nodes)).election
    times_ns = [election.failover_ns if election else 0]
    if backend.hosted:
        times_ns[0] *= _ELECTIONS_OF_LIBRARY
    if backend.engine is not None:
        engine = backend.engine
        times_ns.append(engine.failover_time_ns(choice.settings))
        if not any(times_ns) and (timeout := engine.detection_timeout(choice.settings)):
            times_ns.append(round(_DETECTION_PER_TIMEOUT * timeout[1]) + _PROMOTION_NS)
    for name in ("suspect_after_ns", "recovery_timeout_ns"):  # of Dynamo and of EPaxos
        times_ns.append(getattr(choice.settings, name, 0))
    return max(times_ns)
