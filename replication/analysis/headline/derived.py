"""The sentences that compare the systems where a scenario's answer template doesn't.

Lost data is given for every system as soon as one lost any, so that the reader sees the contrast.
Without a template, so are outages, stale reads and the scenario's first metric.
"""

from collections.abc import Collection, Sequence, Set

from replication.analysis.findings import SideFindings
from replication.analysis.headline.harms import Severity, headline_harms
from replication.analysis.metrics.lookup import metric_value, with_companions
from replication.plan.metrics import Unit, find_metric, metric_label
from replication.wording.phrases import upper_first

_LOSSES = {
    "lost-writes": "[{system} lost {lost-writes} of {acknowledged-writes:acknowledged write}].",
    "lost-updates": "[{system} had {lost-updates:lost update}].",
    "lost-increments": "[{system} lost {lost-increments:increment}].",
    "lost-elements": "[{system} lost {lost-elements:element}].",
}
_WRITE_OUTAGE = "[{system} was unavailable for writes for {write-outage}]."
_READ_OUTAGE = "[{system} was unavailable for reads for {read-outage}]."
_BOTH_OUTAGES = (
    "[{system} was unavailable for writes for {write-outage} and for reads for {read-outage}]."
)
_STALE_READS = "[{system} returned {stale-reads:stale read}]."
_LATENCY = "The median write took [{write-p50} with {system}]. "
_LATENCY += "The median read took [{read-p50} with {system}]."
_CONTRASTED = (*_LOSSES, "write-outage", "read-outage", "stale-reads")


def derive_templates(
    sides: Collection[SideFindings], measures: Sequence[str]
) -> dict[Severity, str]:
    """Return the template that opens the sentences on each kind of harm."""
    harms = [harm for side in sides for harm in headline_harms(side)]
    has_faults = all(side.faults for side in sides)
    first = find_metric(measures[0]) if measures else None
    subjects = {harm.kind for harm in harms} | {first.name if first else ""}
    if not first and not harms and has_faults:
        subjects |= {"write-outage", "read-outage"}  # to state that the fault caused none
    templates = {Severity.DATA_LOSS: _loss_template(subjects)}
    if outages := _outage_template(sides, subjects):
        templates[Severity.UNAVAILABILITY] = outages
    if "stale-reads" in subjects:
        templates[Severity.INCONSISTENCY] = _STALE_READS
    if first and first.name not in _CONTRASTED:
        # The failed requests that accompany other metrics are a harm, with a sentence of its own.
        names = with_companions([first.name], sides) if first.unit is Unit.RATE else [first.name]
        templates[Severity.LATENCY] = " ".join(
            f"{upper_first(metric_label(name))}: [{{{name}}} with {{system}}]." for name in names
        )
    elif not harms and not first and not has_faults:
        templates[Severity.LATENCY] = _LATENCY
    if Severity.LATENCY in templates and (first is None or first.is_latency):
        # With regions, the latency depends on where the leader happens to be.
        templates[Severity.LATENCY] += " [The leader of {system} was in {leader-region}]."
    return templates


def derive_loss_template(sides: Collection[SideFindings], named: Set[str]) -> str:
    """Return the template for the lost data that the metrics ``named`` don't show."""
    return _loss_template({harm.kind for side in sides for harm in headline_harms(side, named)})


def _loss_template(subjects: Collection[str]) -> str:
    return " ".join(sentence for metric, sentence in _LOSSES.items() if metric in subjects)


def _outage_template(sides: Collection[SideFindings], subjects: Collection[str]) -> str:
    if "write-outage" not in subjects:
        return _READ_OUTAGE if "read-outage" in subjects else ""
    pairs = [[metric_value(side, f"{kind}-outage") for kind in ("write", "read")] for side in sides]
    go_together = all(None not in pair and all(pair) == any(pair) for pair in pairs)
    return _BOTH_OUTAGES if "read-outage" in subjects and go_together else _WRITE_OUTAGE
