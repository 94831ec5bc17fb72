"""Applies ``run.election_timeouts = "longest"``, which gives the worst case of one election."""

from dataclasses import replace

from replication.plan.plan import Plan
from replication.protocol import MILLISECOND_NS, Family

_KNOB = "election_stagger_ns"
_JITTER_NS = 4 * MILLISECOND_NS  # of a real node's timers and of a sync


def can_set_longest_timeouts(plan: Plan, family: Family) -> bool:
    """Return whether a side draws its election timeouts with our Raft's code."""
    return hasattr(plan.backends[family].settings, _KNOB)


def with_longest_timeouts(plan: Plan) -> Plan:
    """Return the plan with timeouts that differ by just enough to prevent a split vote."""
    choice = plan.backends[Family.LEADER]
    settings = replace(choice.settings, **{_KNOB: plan.longest_round_trip_ns + _JITTER_NS})
    return replace(
        plan, backends={**plan.backends, Family.LEADER: replace(choice, settings=settings)}
    )
