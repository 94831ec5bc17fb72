"""Says in words how the trace of a mechanism ends, for the run that is shown and for the others."""

from collections.abc import Iterator

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.lookup import format_metric, is_lower_bound, metric_value
from replication.analysis.records.traces import MechanismTrace, TraceOutcome
from replication.history.steps import Mechanism
from replication.wording.amounts import format_duration_ns, format_number
from replication.wording.phrases import join_names, pluralize

NOUNS = {
    Mechanism.FAILOVER: "a failover",
    Mechanism.SPLIT_BRAIN: "a split brain",
    Mechanism.QUORUMS: "a quorum write and a later read of its key",
    Mechanism.HINTED_HANDOFF: "hinted handoff",
    Mechanism.MERKLE_TREES: "a repair with Merkle trees",
    Mechanism.GOSSIP: "an update that spread by gossip",
    Mechanism.MULTI_LEADER: "a conflict between two leaders",
}
_CATCH_UP, _LACKED, _LOST_WRITES = "catch-up-sent", "catch-up-missed", "lost-writes"
_QUORUM_OUTCOMES = (
    TraceOutcome.WRITE_LOST,
    TraceOutcome.FALLBACK_MISSED,
    TraceOutcome.READ_MISSED,
    TraceOutcome.QUORUMS_OVERLAP,
)


def describe_outcome(side: SideFindings, trace: MechanismTrace, name: str) -> str:
    """Return what the trace shows about the system ``name``, which opens a summary."""
    facts = trace.facts
    match trace.outcome:
        case TraceOutcome.LEADER_REPLACED:
            text = f"{name} elected {facts['new']} in place of its leader {facts['old']}"
            for failover in side.failovers:
                if failover.fault == facts.get("fault") and failover.write_outage_ns:
                    bound = "at least " if "write_outage_ns" in failover.lower_bounds else ""
                    outage = format_duration_ns(failover.write_outage_ns)
                    text += f", and writes were unavailable for {bound}{outage}"
            is_lossless = metric_value(side, _LOST_WRITES) == 0
            is_lossless = is_lossless and not is_lower_bound(side, _LOST_WRITES)
            return f"{text}. The failover lost no write." if is_lossless else f"{text}."
        case TraceOutcome.TWO_LEADERS:
            loss = f", and writes that {facts['old']} had acknowledged were then lost"
            return (
                f"In {name}, {facts['old']} and {facts['new']} both acted as leader for "
                f"{format_duration_ns(facts['for_ns'])}{loss if facts['is_lost'] else ''}."
            )
        case TraceOutcome.ONE_LEADER:
            return (
                f"In {name}, {facts['new']} replaced the leader {facts['old']}, and two leaders "
                "never acknowledged writes at the same time."
            )
        case outcome if outcome in _QUORUM_OUTCOMES:
            return _quorum_outcome(trace, name)
        case TraceOutcome.FALLBACK_HINT | TraceOutcome.REPLICA_HINT:
            return (
                f"In {name}, {facts['holder']} kept the write as a hint for {facts['target']}, "
                f"and delivered it when it could reach {facts['target']} again."
            )
        case TraceOutcome.LEFT_BEHIND:
            return f"In {name}, {facts['target']} never got a write that it had missed."
        case TraceOutcome.TREES_COMPARED | TraceOutcome.KEYS_SENT:
            text = (
                f"In {name}, the replicas compared hashes to find what differed, and repaired "
                f"{facts['repaired']:,} of {pluralize(side.convergence.keys, 'key')} "
                f"on {facts['target']}."
            )
            sent, lacked = metric_value(side, _CATCH_UP), metric_value(side, _LACKED)
            if sent and lacked:
                text += (
                    f" The whole catch-up sent {format_metric(_CATCH_UP, sent)} for the "
                    f"{format_metric(_LACKED, lacked)} that the node lacked."
                )
            return text
        case TraceOutcome.SPREAD:
            return (
                f"In {name}, an update reached all {facts['nodes']:,} nodes after "
                f"{format_number(facts['rounds_mean'])} rounds on average."
            )
        case TraceOutcome.DISCARDED | TraceOutcome.SIBLINGS:
            result = "last-write-wins then discarded one of them without an error"
            if trace.outcome is TraceOutcome.SIBLINGS:
                result = "the store kept both as siblings, for a client to merge"
            return (
                f"In {name}, two leaders acknowledged concurrent writes to one key, and {result}."
            )
    return f"In {name}, {describe_difference(side, trace)}."


def _quorum_outcome(trace: MechanismTrace, name: str) -> str:
    facts = trace.facts
    sizes = _quorum_sizes(trace)
    match trace.outcome:
        case TraceOutcome.WRITE_LOST:
            copies = pluralize(len(facts["write_nodes"]), "node")
            text = f"In {name}, a write was acknowledged when {copies} had stored it, and was lost"
            are_all_wiped = facts["wiped"] == facts["write_nodes"]
            disks = "that node's disk" if len(facts["wiped"]) == 1 else "their disks"
            return f"{text} with {disks}." if are_all_wiped else f"{text} later."
        case TraceOutcome.FALLBACK_MISSED if not facts["overlap"]:
            although = " although" if facts["r"] + facts["w"] > facts["n"] else ", with"
            return (
                f"In {name}, a read was stale{although} {sizes}, because a sloppy quorum also "
                "counts fallback nodes, which are not among the key's N replicas."
            )
        case TraceOutcome.READ_MISSED if not facts["overlap"]:
            return (
                f"In {name}, with {sizes}, a read was stale because it heard from none of the "
                "nodes that had acknowledged the write."
            )
        case TraceOutcome.QUORUMS_OVERLAP:
            return (
                f"In {name}, with {sizes}, a read returned a write because it heard from a node "
                "that had stored that write."
            )
    return f"In {name}, with {sizes}, a read missed an acknowledged write."


def _quorum_sizes(trace: MechanismTrace) -> str:
    r, w, n = (trace.facts[name] for name in "rwn")
    return f"R + W > N ({r} + {w} > {n})" if r + w > n else f"R + W ≤ N ({r} + {w} ≤ {n})"


def explain_mechanism(side: SideFindings, trace: MechanismTrace) -> Iterator[str]:
    """Yield the rules of the mechanism without which its events would be puzzling."""
    match trace.outcome:
        case TraceOutcome.TWO_LEADERS:
            yield (
                "Fencing prevents a split brain: a leader that cannot reach a majority stops "
                "before another one is elected."
            )
        case TraceOutcome.FALLBACK_MISSED | TraceOutcome.FALLBACK_HINT:
            yield (
                "A fallback node takes the place of a replica that is unreachable, and the "
                "coordinator counts the replies that arrive first."
            )
        case TraceOutcome.TREES_COMPARED:
            levels = [event.fields for event in trace.events if event.kind == "hashes-differed"]
            if not any(fields.get("skipped_keys") for fields in levels):
                yield "Every child whose hashes are equal is skipped, with all keys below it."
            hashes = [fields[name] for fields in levels for name in ("hash", "peer_hash")]
            if len({*hashes}) < len(hashes):
                yield "A hash repeats on the next level if only one child has any keys."
        case TraceOutcome.SPREAD:
            yield (
                f"In each round of {format_duration_ns(trace.facts['round_ns'])}, every node picks "
                "another one, and the two exchange their updates (push-pull). Several nodes can "
                "pick the same one, so the count can more than double."
            )
        case TraceOutcome.DISCARDED if metric_value(side, _LOST_WRITES) == 0:
            yield (
                "The discarded write does not count as lost, because a single node would also "
                "keep only one of two concurrent writes."
            )


def describe_overlap(trace: MechanismTrace) -> str:
    """Return whether the quorums of the trace's write and read overlap; "" for other traces."""
    if trace.outcome not in _QUORUM_OUTCOMES:
        return ""
    facts = trace.facts
    text = f"T{_overlap_clause(trace)[1:]}"
    if wiped := facts["wiped"]:
        value = trace.values[facts["write"]]
        text += f", {'but' if facts['overlap'] else 'and'} {join_names(wiped)} lost {value} with "
        text += "its disk" if len(wiped) == 1 else "their disks"
    return f"{text}."


def _overlap_clause(trace: MechanismTrace) -> str:
    facts = trace.facts
    written, read = (", ".join(facts[name]) for name in ("write_nodes", "read_nodes"))
    overlap = f"overlap in {join_names(facts['overlap'])}" if facts["overlap"] else "do not overlap"
    return f"the write's nodes ({written}) and the read's nodes ({read}) {overlap}"


def describe_difference(side: SideFindings, trace: MechanismTrace) -> str:
    """Return a clause on the outcome of a variant whose events are not shown.

    Variants with the same clause share it, so it names no nodes where that is not needed.
    """
    facts = trace.facts
    match trace.outcome:
        case TraceOutcome.LEADER_REPLACED:
            return f"{facts['new']} replaced {facts['old']}"
        case TraceOutcome.TWO_LEADERS:
            return "two leaders acknowledged writes at the same time"
        case TraceOutcome.ONE_LEADER:
            return "two leaders never acknowledged writes at the same time"
        case TraceOutcome.WRITE_LOST:
            return "an acknowledged write was lost"
        case TraceOutcome.FALLBACK_MISSED:
            return "fallback nodes were used, and a read was stale"
        case TraceOutcome.READ_MISSED:
            return "a read was stale"
        case TraceOutcome.QUORUMS_OVERLAP:
            if facts["wiped"] and not side.conflicts.lost_count:
                copies = len(facts["write_nodes"])
                return (
                    f"a write was acknowledged on {copies} nodes, and survived the loss of a disk"
                )
            if side.staleness.stale != 0 or "stale" in side.staleness.lower_bounds:
                return "a read returned a write from a node that had stored it"
            if not facts["must_overlap"]:
                return "no read happened to be stale, although that is not guaranteed"
            return "every read's nodes must overlap every write's, and no read was stale"
        case TraceOutcome.FALLBACK_HINT:
            return f"the fallback node {facts['holder']} kept a hint and delivered it"
        case TraceOutcome.REPLICA_HINT:
            return f"the replica {facts['holder']} kept the hint itself and delivered it"
        case TraceOutcome.LEFT_BEHIND:
            return f"{facts['target']} never got a write that it had missed"
        case TraceOutcome.TREES_COMPARED | TraceOutcome.KEYS_SENT:
            return (
                f"anti-entropy repaired {pluralize(facts['repaired'], 'key')} on {facts['target']}"
            )
        case TraceOutcome.SPREAD:
            return f"{facts['nodes']:,} nodes needed {format_number(facts['rounds_mean'])} rounds"
        case TraceOutcome.DISCARDED:
            return "last-write-wins discarded one of two concurrent writes"
        case TraceOutcome.SIBLINGS:
            return "the store kept both concurrent writes as siblings"
        case TraceOutcome.NO_CONFLICT:
            return "no replica had to resolve a conflict"
    return f"there was no clear example of {NOUNS[trace.mechanism]}"
