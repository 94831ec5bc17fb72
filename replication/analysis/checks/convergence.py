"""Checks that the replicas of every key converge, and reports how long that took after the faults.

The final reads can trigger read repair, which the workload would not have caused. If they do,
replicas that become equal only during or after them have not converged.
"""

from collections.abc import Sequence

from replication.analysis.records.data import ConvergenceReport
from replication.checker import phrases
from replication.checker.findings import Finding, Verdict, Witness
from replication.checker.verdicts import WITNESSES_MAX, Check, coverage
from replication.checker.view import NEVER, View
from replication.history import CatchUp, ContentsSample, Outcome, Phase, faults_end_ns
from replication.protocol import Family
from replication.wording.phrases import pluralize

ENTRY_BYTES = 200  # overhead per value: key, ids and causal context
SETTLE_ADVICE = "to wait longer for the replicas, raise run.settle"


def convergence_report(view: View) -> ConvergenceReport:
    """Return whether the replicas converged, and how long they took after the last fault.

    The convergence time counts from the end of that fault until the replicas have the writes that
    they lacked then. If the run did not measure it (``History.catch_up``), the comparisons of the
    replicas give bounds. Call this through ``View.cached``.
    """
    history = view.history
    start_ns = faults_end_ns(history.faults)
    report = ConvergenceReport(history.heal_ns if start_ns is None else start_ns, None, None)
    samples = _samples_before_final_reads(view)
    report.watched = [(sample.time_ns, len(sample.differing)) for sample in samples]
    if (last := _deciding_sample(view)) is not None:
        report.keys = max(sample.keys for sample in _samples_after_load(view))
        report.differing_at_end = sorted(last.differing)
    if start_ns is None:
        return report
    _add_bounds(report, view, samples)
    catch_up = history.catch_up
    # A version vector may lack a dot for ever, although the replicas store the same versions.
    # A log that lacks an entry is still behind, even if the entry changes no value.
    has_log = any(operation.log_index for operation in history.operations)
    if catch_up is not None and (catch_up.is_complete or has_log or report.at_most_ns is None):
        _add_catch_up(report, catch_up)
    return report


def _add_catch_up(report: ConvergenceReport, catch_up: CatchUp) -> None:
    report.after_heal_ns, report.at_most_ns = catch_up.end_ns - report.heal_ns, None
    report.converged_ns = catch_up.end_ns if catch_up.is_complete else None
    report.lower_bounds = [] if catch_up.is_complete else ["after_heal_ns"]
    report.differing_at_heal = next((keys for _, keys in catch_up.keys_behind), None)
    if not catch_up.counts_all_keys:
        report.differing_at_heal = report.differing_at_heal or None
        report.lower_bounds += ["differing_at_heal"] if report.differing_at_heal else []
    # A catch-up can begin and end between two comparisons, so its own counts replace theirs.
    before = [point for point in report.watched if point[0] < report.heal_ns]
    after = [point for point in report.watched if point[0] > catch_up.end_ns]
    if catch_up.keys_behind and catch_up.is_complete:
        report.watched = [*before, *catch_up.keys_behind, *after]
    else:
        report.watched = sorted([*report.watched, *catch_up.keys_behind[:1]])


def _add_bounds(report: ConvergenceReport, view: View, samples: Sequence[ContentsSample]) -> None:
    """Add what the comparisons prove about the time and the keys from ``report.heal_ns`` on.

    A key that differs, and has not been written since then, has differed all the time. A key that
    is equal once has caught up, even if a new write makes it differ again.
    """
    start_ns = report.heal_ns
    written_ns: dict[str, int] = {}  # by key: when its first write after the faults began
    for write in view.writes.values():
        if write.outcome is not Outcome.FAIL and (write.complete_ns or NEVER) > start_ns:
            written_ns[write.key] = min(write.invoke_ns, written_ns.get(write.key, NEVER))
    divergent: set[str] = set()
    never_equal: set[str] | None = None
    for sample in samples:
        if sample.time_ns < start_ns or sample.unreachable:
            continue
        differing = set(sample.differing)
        behind = {key for key in differing if written_ns.get(key, NEVER) > sample.time_ns}
        never_equal = differing if never_equal is None else (never_equal & differing) | behind
        if behind:
            divergent |= behind
            report.after_heal_ns = sample.time_ns - start_ns or None
        if never_equal:
            report.at_most_ns = None
        elif report.at_most_ns is None:
            report.at_most_ns = sample.time_ns - start_ns
    if divergent:
        report.differing_at_heal = len(divergent)
    names = "after_heal_ns", "differing_at_heal"
    report.lower_bounds = [name for name in names if getattr(report, name) is not None]


def _samples_before_final_reads(view: View) -> list[ContentsSample]:
    final_reads = (op for op in view.history.operations if op.phase is Phase.FINAL)
    end_ns = min((read.invoke_ns for read in final_reads), default=NEVER)
    samples = (sample for sample in view.history.samples if sample.time_ns <= end_ns)
    return sorted(samples, key=lambda sample: sample.time_ns)


def _samples_after_load(view: View) -> list[ContentsSample]:
    samples = (sample for sample in view.history.samples if sample.time_ns >= view.history.heal_ns)
    return sorted(samples, key=lambda sample: sample.time_ns)


def _deciding_sample(view: View) -> ContentsSample | None:
    """Return the last comparison, or a failed one whose differences the final reads repaired."""
    samples = _samples_after_load(view)
    if not samples:
        return None
    for settled in _samples_before_final_reads(view)[-1:]:
        has_failed = settled.time_ns >= view.history.heal_ns and settled.differing
        if has_failed and _may_reads_have_repaired(view, settled.time_ns):
            return settled
    return samples[-1]


def _may_reads_have_repaired(view: View, since_ns: int) -> bool:
    """Only a leaderless quorum store has read repair, and our own nodes report each one."""
    history = view.history
    if history.family == Family.LEADER or history.promises.one_order:
        return False
    if not any("read_repairs_sent" in counters for counters in history.counters.values()):
        return True
    return any(event.time_ns >= since_ns for event in view.events_named("read_repaired"))


def keys_differing_after_final_reads(view: View) -> frozenset[str]:
    """Return the keys whose replicas differ in ``History.contents``. Use ``View.cached``."""
    return frozenset(key for sample in _samples_after_load(view)[-1:] for key in sample.differing)


def check_convergence(view: View) -> Finding:
    """Check whether the replicas had converged before the final reads, and stayed equal.

    VIOLATED means that they did not converge within the settle time. An unreachable node makes the
    verdict UNKNOWN, since its contents may be equal. So does a run that ends before all data could
    have been transferred at the configured rate limit, or during a membership change.
    """
    convergence = view.cached(convergence_report)
    last = _deciding_sample(view)
    finding = Finding(
        CHECK.name,
        CHECK.title,
        Verdict.UNKNOWN,
        "the replicas were not compared after the faults",
        coverage(view, reads=False, checked=convergence.keys),
        promised=view.history.promises.converges,
    )
    # A run that fails during the load may have a sample from that instant, when no time has passed.
    if last is None or (view.history.problems and last.time_ns <= view.history.heal_ns):
        return finding
    if last.unreachable:
        finding.summary = f"{phrases.join_names(last.unreachable)} did not respond at the end"
    elif not last.differing:
        finding.verdict = Verdict.VALID
        finding.summary = f"{pluralize(convergence.keys, 'key')} equal on all replicas at the end"
    elif any(window.fault.healed_ns is None for window in view.member_changes):
        finding.summary = "a membership change was still in progress at the end"
        finding.coverage.notes.append(SETTLE_ADVICE)
    else:
        since = "the load" if faults_end_ns(view.history.faults) is None else "the faults"
        finding.summary = (
            f"{len(last.differing):,} of {pluralize(convergence.keys, 'key')} still differed "
            f"{phrases.format_duration_ns(last.time_ns - convergence.heal_ns)} after {since}"
        )
        finding.coverage.notes.append(SETTLE_ADVICE)
        needed_ns = _transfer_time_ns(view)
        if last.time_ns - view.history.heal_ns < needed_ns:
            finding.coverage.notes.append(
                f"transferring all data at {view.history.promises.bytes_per_s:,} bytes per second "
                f"takes {phrases.format_duration_ns(needed_ns)}, so it may still have been in "
                "transit"
            )
            return finding
        finding.verdict = Verdict.VIOLATED
        finding.violations = len(last.differing)
        # The contents of a key that the final reads repaired don't show how it differed.
        unrepaired = view.cached(keys_differing_after_final_reads)
        keys = sorted(convergence.differing_at_end, key=lambda key: key not in unrepaired)
        finding.witnesses = [
            _divergence_witness(view, key, last.time_ns) for key in keys[:WITNESSES_MAX]
        ]
    return finding


def _transfer_time_ns(view: View) -> int:
    """Return how long a node takes to receive all data at the configured rate limit."""
    per_s = view.history.promises.bytes_per_s
    if not per_s:
        return 0
    versions = {
        version.write_id for replica in view.history.contents for version in replica.versions
    }
    values = (view.writes[write_id].value or "" for write_id in versions if write_id in view.writes)
    size = ENTRY_BYTES * len(versions) + sum(map(len, values))
    return size * 1_000_000_000 // per_s


def _divergence_witness(view: View, key: str, at_ns: int) -> Witness:
    contents = [
        f"{replica.node} held "
        + (phrases.describe_versions(view, replica.versions) if replica.versions else "nothing")
        for replica in sorted(view.final_contents.get(key, []), key=lambda replica: replica.node)
    ]
    description = "; ".join(contents) or "their contents were not recorded"
    when = phrases.format_time(view, at_ns)
    text = f"The replicas of {key} differed at {when}. "
    if key in view.cached(keys_differing_after_final_reads):
        text += f"At the end {description}."
    else:
        text += "They were equal only after the final reads."
    return Witness(text, key, [], at_ns)


CHECK = Check(
    "convergence",
    "Converged after the faults",
    "keys whose replicas still differ at the end",
    "Terry et al. 1995 (Bayou): eventual consistency; Raft §5.3",
    check_convergence,
    lambda _: True,
    needs_idempotence=False,
    rules="The replicas must become equal within `run.settle`. Read repair by the final reads does "
    "not count, because an application gets that repair only for the keys that it reads. The "
    "metric `read-repairs` leaves it out too.",
)
