"""The sentences with which a headline begins if data was lost: how much, by whom, and why."""

from collections.abc import Collection, Iterator, Sequence

from replication.analysis.checks.loss_causes import LossCause
from replication.analysis.findings import SideFindings
from replication.analysis.headline.comparison import compare_sides
from replication.analysis.headline.counts import count_in_sentence, qualify_as_seen
from replication.analysis.metrics.anomalies import catalogued, has_occurred
from replication.analysis.metrics.lookup import metric_value, runs_of
from replication.analysis.records.guarantees import Reason
from replication.analysis.worst_run import with_frequency
from replication.plan.fault_kinds import fault_spec
from replication.plan.quantity import LowerBound
from replication.wording.phrases import join_names, pluralize

LOST_WRITES, LOST_UPDATES = "lost-writes", "lost-updates"
_BY_CAUSE = (LOST_WRITES, "unexplained-losses", LOST_UPDATES)
# These count from the final values, so they include the losses of every cause.
_TOTALS = ("lost-elements", "lost-increments")
LOST_DATA = (*_BY_CAUSE, *_TOTALS)
_LISTED_MAX = 3  # of the systems or variants that lost writes
_UNSYNCED = "they had not been synced to disk"
_CAUSES = {
    LossCause.RESURRECTED: "deleted values came back",
    LossCause.ROLLED_BACK: "they were rolled back",
    LossCause.LOST_SIBLING: "it dropped siblings",
    LossCause.TIE: "last-write-wins discarded writes with equal timestamps",
    LossCause.CLOCK_SKEW: "skewed clocks let older writes win",
}


def describe_lost_data(sides: Sequence[SideFindings], stated: Collection[str] = ()) -> list[str]:
    """Return the sentences on each kind of loss that occurred, apart from the ``stated`` metrics.

    Of several seeds, they give the worst run.
    """
    sentences: list[str] = []
    for name in LOST_DATA:
        if name in stated or not has_occurred(catalogued(name), sides):
            continue
        if name == LOST_WRITES:
            sentences += _describe_lost_writes(sides)
        elif _is_news(name, sides, stated):
            sentences.append(compare_sides(catalogued(name), sides))
    return sentences


def _is_news(name: str, sides: Sequence[SideFindings], stated: Collection[str]) -> bool:
    """Return whether a metric counts a loss that the headline does not have under another name."""
    if name not in _TOTALS:
        totals = [catalogued(total) for total in _TOTALS if total in stated]
        return name != LOST_UPDATES or not any(has_occurred(total, sides) for total in totals)
    for run in (run for side in sides for run in runs_of(side)):
        if (metric_value(run, name) or 0) > sum(metric_value(run, each) or 0 for each in _BY_CAUSE):
            return True
    return False


def _describe_lost_writes(sides: Sequence[SideFindings]) -> Iterator[str]:
    affected = _sides_with_lost_writes(sides)
    for side in affected[:_LISTED_MAX]:
        runs = runs_of(side)
        worst = max(runs, key=_lost_writes)
        count = count_in_sentence(_lost_writes(worst), "acknowledged write")
        if total := metric_value(worst, "acknowledged-writes"):
            acknowledged = pluralize(total, "acknowledged write")
            count = f"{count_in_sentence(_lost_writes(worst))} of {acknowledged}"
        count = with_frequency(count, sum(_lost_writes(run) > 0 for run in runs), len(runs))
        yield f"{side.title} lost {count}{describe_causes(worst, ', ')}."
    if rest := affected[_LISTED_MAX:]:
        yield f"{pluralize(len(rest), 'more variant')} lost writes too."
    spared = [side for side in sides if metric_value(side, LOST_WRITES) == 0]
    if spared:
        names = [side.title for side in spared]
        subject = join_names(names, _LISTED_MAX)
        if len(spared) > 2 and len(spared) + len(affected) == len(sides):
            subject = "The others"
        is_bound = any(isinstance(metric_value(side, LOST_WRITES), LowerBound) for side in spared)
        yield qualify_as_seen(f"{subject} lost none.") if is_bound else f"{subject} lost none."


def explain_lost_writes(sides: Sequence[SideFindings]) -> Iterator[str]:
    """Yield why writes were lost, for a headline whose template has given their number."""
    titles: dict[str, list[str]] = {}
    for side in _sides_with_lost_writes(sides):
        if cause := describe_causes(max(runs_of(side), key=_lost_writes), " "):
            titles.setdefault(cause, []).append(side.title)
    for cause, own in titles.items():
        yield f"{join_names(own, _LISTED_MAX)} lost writes{cause}."


def _lost_writes(side: SideFindings) -> float:
    return metric_value(side, LOST_WRITES) or 0


def _sides_with_lost_writes(sides: Sequence[SideFindings]) -> list[SideFindings]:
    """Return the sides that lost writes, beginning with the one that lost most."""
    return sorted(filter(_lost_writes, sides), key=_lost_writes, reverse=True)


def describe_causes(run: SideFindings, separator: str) -> str:
    """Return the clause with the causes of a run's lost writes; "" if the run shows none."""
    causes = []
    for cause in run.conflicts.losses_by_cause:
        if cause == LossCause.LOST_DISK:
            causes.append(_describe_lost_disks(run) or _UNSYNCED)
        elif cause == LossCause.ROLLED_BACK and (reason := _explain_rollback(run)):
            causes.append(reason)
        elif cause in _CAUSES:
            causes.append(_CAUSES[LossCause(cause)])
    if not causes and (reason := _only_possible_cause(run)):
        causes.append(reason)
    return f"{separator}because {', and because '.join(dict.fromkeys(causes))}" if causes else ""


def _only_possible_cause(run: SideFindings) -> str:
    """Return the cause of losses that cannot be traced to single writes; "" if several may apply.

    Such are the losses of a store that applies updates itself.
    """
    reasons = run.guarantees.durability.reasons
    if Reason.UNSYNCED_WRITES not in reasons:
        return _explain_rollback(run) or _describe_lost_disks(run)
    is_ambiguous = Reason.FAILOVER in reasons and _has_new_leader(run)
    return "" if is_ambiguous else _describe_lost_disks(run) or _UNSYNCED


def _explain_rollback(run: SideFindings) -> str:
    """Return the fault after which the system was allowed to roll writes back, or ""."""
    reasons = {*run.guarantees.durability.reasons}
    if _has_new_leader(run) and reasons & {Reason.FAILOVER, Reason.UNSYNCED_WRITES}:
        return "a new leader lacked them"
    return _describe_lost_disks(run) if run.beyond_tolerance else ""


def _has_new_leader(run: SideFindings) -> bool:
    return bool(run.split_brains or metric_value(run, "leader-changes"))


def _describe_lost_disks(run: SideFindings) -> str:
    """Return how many disks were lost, and whether a write may be on no others; "" for none."""
    faults = [fault for fault in run.faults if fault_spec(fault.kind).loses_data]
    count = len({node for fault in faults for node in fault.nodes})
    if not count:
        return ""
    lost = pluralize(count, "disk was", "disks were") + " lost"
    copies = run.guarantees.durability.copies
    if copies is None or copies.nodes > count:
        return lost
    return f"{lost} and a write is acknowledged {copies}"
