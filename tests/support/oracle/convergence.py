"""The true divergent keys, and the time until the replicas had what they lacked after a fault."""

from dataclasses import dataclass, replace
from math import inf

from replication.history import Operation, Outcome
from tests.support.oracle.replicas import POLL_NS, applied_ns, is_rolled_back, stored_ns, was_purged
from tests.support.oracle.run import Run, end_ns, is_ok
from tests.support.oracle.truth import ABSENT, TIME_TOLERANCE_NS, Truth, Truths, duration


@dataclass(frozen=True)
class Repair:
    """The earliest and the latest time that count as the replicas agreeing on one write."""

    key: str
    low_ns: float
    high_ns: float


def convergence_truths(run: Run) -> Truths:
    # Keys that were equal at the last comparison may differ a moment later, and the reverse.
    counts = [len(_divergent_keys(run, run.final_reads_ns - ago_ns)) for ago_ns in (0, POLL_NS)]
    truths = {"differing-at-end": Truth(min(counts), max(counts))}
    if not run.faults:
        return truths | {"converged": ABSENT, "differing-at-heal": ABSENT}
    healed_ns = max(fault.end_ns for fault in run.faults)
    if healed_ns > run.final_reads_ns or not any(run.versions.values()):
        return truths
    writes = [write for write in run.writes.values() if write.invoke_ns <= healed_ns]
    repairs = [_repair(run, write, healed_ns) for write in writes]
    low_ns = max([healed_ns, *(repair.low_ns for repair in repairs)])
    high_ns = max([_logs_agreed_ns(run, healed_ns), *(repair.high_ns for repair in repairs)])
    # EPaxos is polled, and a node that restarts first executes its own log again.
    is_polled = run.protocol == "epaxos"
    high_ns += POLL_NS if is_polled else 0
    lacking_ns = healed_ns + (TIME_TOLERANCE_NS if is_polled else 0)
    # What happens after the final reads have begun is their doing.
    low_ns, high_ns = (t if t <= run.final_reads_ns else inf for t in (low_ns, high_ns))
    cut_off_ns = run.final_reads_ns - healed_ns
    truths["converged"] = duration(low_ns - healed_ns, high_ns - healed_ns, cut_off_ns)
    certain = {repair.key for repair in repairs if repair.low_ns > lacking_ns}
    possible = {repair.key for repair in repairs if repair.high_ns > healed_ns}
    possible |= _divergent_keys(run, healed_ns)
    # A log position does not tell the key of a write whose outcome no client learned.
    has_log = any(any(entry.values) for r in run.nodes.values() for entry in r.entries.values())
    is_unknown = has_log and any(write.outcome is Outcome.UNKNOWN for write in writes)
    truths["differing-at-heal"] = Truth(
        len(certain),
        len(possible),
        may_be_absent=is_unknown and not certain,
        bound_max=len(possible) if is_unknown else None,
    )
    # A ring that is still changing after a failed command leaves open which nodes are replicas.
    roles = [run.nodes[node].role.at(run.final_reads_ns) for node in run.members]
    has_failed = run.member_change is not None and run.members == run.first_members
    if has_failed and run.protocol == "dynamo" and not all(role.members for role in roles):
        truths["converged"] = replace(truths["converged"], may_be_absent=True)
        truths["differing-at-heal"] = replace(truths["differing-at-heal"], bound_max=len(possible))
    # Polling does not begin while the runner waits in vain for the target of another fault.
    if is_polled and len(run.faults) < len(run.history.faults):
        for name in "converged", "differing-at-heal":
            truths[name] = replace(truths[name], may_be_absent=True)
    return truths


def _replicas(run: Run, key: str) -> frozenset[str]:
    return run.replicas(key) | run.learners(key)


def _repair(run: Run, write: Operation, healed_ns: float) -> Repair:
    """Return when the replicas agreed on a write that began before the faults had ended.

    They certainly lacked it if it was acknowledged and one of them stored it. They may also be said
    to lack a write that was still in flight, or that they had logged and not yet applied.
    """
    key, replicas = write.key, _replicas(run, write.key)
    if is_rolled_back(run, write):
        logs = [run.nodes[node].entries[write.write_id] for node in replicas]
        last_ns = max(log.times_ns[-1] for log in logs)
        return Repair(key, healed_ns, max(healed_ns, last_ns))
    stored = [stored_ns(run, node, write, healed_ns) for node in replicas]
    if min(stored) == inf:
        return Repair(key, healed_ns, healed_ns)
    high_ns = max(applied_ns(run, node, write, healed_ns) for node in replicas)
    is_certain = is_ok(write) and end_ns(write) < healed_ns and min(stored) == healed_ns
    low_ns = max(stored) if is_certain else healed_ns
    if was_purged(run, key):  # the replicas can become equal without ever getting the write
        equal_ns = _equal_ns(run, key, healed_ns)
        last_ns = max((t for t in (high_ns, equal_ns) if t < inf), default=inf)
        return Repair(key, min(low_ns, equal_ns), last_ns)
    if write.dot is not None:  # the replicas also agree if the only copy is dropped
        low_ns = min(low_ns, _equal_ns(run, key, healed_ns))
    return Repair(key, low_ns, high_ns)


def _logs_agreed_ns(run: Run, healed_ns: float) -> float:
    """Return when the logs agreed on the entries without a write, such as the first of a term."""
    agreed_ns = healed_ns
    for entry in {e for record in run.nodes.values() for e in record.entries if type(e) is tuple}:
        logs = [run.nodes[node].entries[entry] for node in run.members | run.learners(entry[0])]
        if any(log.at(healed_ns) for log in logs):
            agreed_ns = max(agreed_ns, *(log.times_ns[-1] for log in logs))
    return agreed_ns


def _is_divergent(run: Run, key: str, time_ns: float) -> bool:
    stored = (run.nodes[node].keys[key].at(time_ns) for node in _replicas(run, key))
    return len({frozenset(each.write_ids) for each in stored}) > 1


def _divergent_keys(run: Run, time_ns: float) -> set[str]:
    return {key for key in run.versions if _is_divergent(run, key, time_ns)}


def _equal_ns(run: Run, key: str, from_ns: float) -> float:
    changes_ns = [t for node in _replicas(run, key) for t in run.nodes[node].keys[key].times_ns]
    candidates_ns = sorted(t for t in [from_ns, *changes_ns] if t >= from_ns)
    return next((t for t in candidates_ns if not _is_divergent(run, key, t)), inf)
