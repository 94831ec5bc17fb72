"""Draws faults that wait for a protocol event, and faults of one kind of message.

Most bugs need a fault within a short window, such as between an election and the new leader's first
message. Faults at random times rarely hit it. Each seed draws from its own small set of events and
kinds of faults, so that the same thing happens several times in a row (swarm testing: Groce et al.
2012).
"""

from collections.abc import Mapping, Sequence
from random import Random

from replication.experiments.fuzz.sampling import (
    Tables,
    choose,
    format_whole_ms,
    random_int_between,
)
from replication.plan import triggers
from replication.plan.fault_kinds import FaultKind, fault_spec
from replication.plan.schema.simulation import (
    ANY_RECORDED_EVENT,
    SWARM_MESSAGE_EFFECTS,
    SwarmLimits,
)
from replication.plan.units import parse_duration_ns
from replication.plan.workloads.keys import key_name

ARMED_WITHIN = 0.95  # fraction of the load
SET_SIZES = (1, 2, 3, 4, 6)  # of a seed's sets of events and of kinds of faults
RARE_EVENTS_PER_DRAW = 3  # most kinds of messages and recorded events do not occur in a given run
HOLD_FACTORS = (0.2, 1, 2)  # of swarm.fault_length, for the delay of a message
EFFECTS = ("writes", "writes", "some", "all")
_LEADER_EVENTS = (triggers.ELECTED, triggers.VOTED)


def draw_triggered_faults(
    drawn: Tables, limits: SwarmLimits, kinds: Sequence[str], has_elections: bool, rng: Random
) -> list[Tables]:
    """Return triggered faults for the scenario ``drawn`` and a protocol's message ``kinds``."""
    names = [
        name
        for name in limits.trigger_events
        if (has_elections or name not in _LEADER_EVENTS)
        and (kinds or name not in triggers.MESSAGE_EVENTS)
    ]
    actions = [
        action
        for action in limits.triggered_kinds
        if (has_elections or not fault_spec(action).leaderless_lacks)
        and (kinds or action != "message")
    ]
    if not names or not actions or drawn["cluster"]["nodes"] < 2:
        return []
    rare = 1 if limits.messages else RARE_EVENTS_PER_DRAW
    events = [
        _draw_events(choose(rng, names), kinds, rare, rng) for _ in range(choose(rng, SET_SIZES))
    ]
    actions = [choose(rng, actions) for _ in range(choose(rng, SET_SIZES))]
    faults = []
    for _ in range(random_int_between(rng, limits.triggered_faults)):
        for event in choose(rng, events):
            fault = _draw_action(choose(rng, actions), drawn, limits, kinds, rng)
            timing = _draw_timing(drawn, limits, rng)
            if FaultKind(fault["kind"]).is_momentary:
                del timing["for"]
            faults.append({**fault, **timing, "after": event, "effects": choose(rng, EFFECTS)})
    return faults


def draw_message_faults(
    drawn: Tables, limits: SwarmLimits, kinds: Sequence[str], rng: Random
) -> list[Tables]:
    """Return faults at random times that each affect one of the ``kinds`` of messages."""
    nodes = [f"n{number + 1}" for number in range(drawn["cluster"]["nodes"])]
    faults = []
    for _ in range(random_int_between(rng, limits.message_faults) if kinds else 0):
        fault = _draw_message_effect(limits, kinds, rng)
        fault |= _draw_timing(drawn, limits, rng, times=3)
        fault["target"] = choose(rng, ("all", "all", choose(rng, nodes)))
        # A fault that lets the protocol make progress may last for the whole load.
        if fault["kind"] == "duplicate" or fault.get("loss", 1) < 1:
            fault |= {"at": "0s", "for": drawn["run"]["duration"]}
        faults.append(fault)
    return faults


def _draw_events(name: str, kinds: Sequence[str], rare: int, rng: Random) -> list[str]:
    """Return values of ``after`` for an entry of ``swarm.trigger_events``, with ``rare`` kinds."""
    if name in triggers.MESSAGE_EVENTS:
        return [f"{name}:{choose(rng, kinds).rpartition(':')[2]}" for _ in range(rare)]
    if name == ANY_RECORDED_EVENT:
        return [choose(rng, triggers.RECORDED_EVENTS) for _ in range(RARE_EVENTS_PER_DRAW)]
    return [name]


def _draw_timing(drawn: Tables, limits: SwarmLimits, rng: Random, times: int = 1) -> Tables:
    """Draw ``at`` and ``for``, which is ``times`` as long as ``swarm.fault_length`` says."""
    whole_ns = parse_duration_ns(drawn["run"]["duration"])
    length_ns = min(times * random_int_between(rng, limits.fault_length), whole_ns)
    # Most of the fault fits into the load, or clients would not notice it.
    latest_ns = max(whole_ns * ARMED_WITHIN - length_ns, whole_ns * (1 - ARMED_WITHIN))
    at = format_whole_ms(rng.random() * latest_ns)
    return {"at": at, "for": format_whole_ms(min(length_ns, whole_ns - parse_duration_ns(at)))}


def _draw_action(
    action: str, drawn: Tables, limits: SwarmLimits, kinds: Sequence[str], rng: Random
) -> Tables:
    """Return the keys of a fault for an entry of ``swarm.triggered_kinds``."""
    match action:
        case "isolate":  # clients still reach the node, and so send requests to a deposed leader
            return {"kind": "loss", "loss": 1.0, "target": "random"}
        case "delay":  # so responses arrive after the others have replaced the node
            delay = format_whole_ms(random_int_between(rng, limits.fault_length))
            return {"kind": action, "delay": delay, "target": "random"}
        case "one-way":
            direction = choose(rng, ("inbound", "outbound"))
            return {
                "kind": "partition",
                "shape": action,
                "direction": direction,
                "target": "random",
            }
        case "message":
            return {**_draw_message_effect(limits, kinds, rng), "target": "random"}
        case "split":
            ranks = (1, max(1, drawn["workload"]["keys"]["count"] - 1))  # some key stays below
            return {"kind": action, "key": key_name(random_int_between(rng, ranks))}
        case "transfer":
            return {"kind": action, "target": "follower"}
    return {"kind": action, "target": "random", **fault_spec(action).example}


def _draw_message_effect(limits: SwarmLimits, kinds: Sequence[str], rng: Random) -> Tables:
    """Return the keys of a fault for one of ``kinds``, each of which is KIND or EFFECT:KIND."""
    effect, _, message = choose(rng, kinds).rpartition(":")
    hold = format_whole_ms(random_int_between(rng, limits.fault_length) * choose(rng, HOLD_FACTORS))
    effects: Mapping[str, Tables] = {
        "drop": {"kind": "loss", "loss": 1.0},
        "loss": {"kind": "loss", "loss": 0.5},
        "delay": {"kind": "delay", "delay": hold},
        "jitter": {"kind": "jitter", "jitter": hold},
        "duplicate": {"kind": "duplicate", "duplicate": 1.0, "hold": hold},
    }
    return {**effects[effect or choose(rng, SWARM_MESSAGE_EFFECTS)], "message": message}
