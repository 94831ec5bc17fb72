"""Headline text for data loss and for violations of the workload's own invariants."""

from collections.abc import Iterator, Set
from dataclasses import dataclass

from replication.analysis.findings import SideFindings
from replication.analysis.headline.counts import count_in_sentence
from replication.analysis.metrics.lookup import metric_value
from replication.plan.metrics import CountPhrase, find_metric
from replication.plan.quantity import is_none_seen
from replication.wording.phrases import pluralize

# What is missing from the final counters and sets.
_MISSING_AT_END = frozenset({"lost-increments", "lost-elements"})
_LOST_UNACKNOWLEDGED = "findings.elements.counts.lost_unacknowledged"
_ELEMENT_VIOLATIONS = "findings.elements.violations"
_LOST_UNACKNOWLEDGED_PHRASE = CountPhrase("returned and then lost {}", "unacknowledged element")
# A headline names these in this order.
_VIOLATIONS = (
    *("lost-increments", "lost-elements", _LOST_UNACKNOWLEDGED),
    *("wrong-sums", "half-orders", "nobody-on-call", "disagreements"),
)


@dataclass(frozen=True, slots=True)
class Anomaly:
    """Wrong or missing data, with a phrase such as "lost 2 increments"."""

    metric: str
    phrase: str
    count: float
    is_loss: bool = False


def anomalies(side: SideFindings, named: Set[str]) -> Iterator[Anomaly]:
    """Yield the data loss, the stale reads and the violations of the workload's own invariants.

    Those that the metrics ``named`` already count are left out.
    """

    def count(name: str) -> int:
        return round(_metric_or_zero(side, name))

    writes, updates = _metric_or_zero(side, "lost-writes"), _metric_or_zero(side, "lost-updates")
    if writes > max(map(count, named & {"lost-writes", "deletes-undone"}), default=0):
        total = pluralize(count("acknowledged-writes"), "acknowledged write")
        phrase = f"lost {count_in_sentence(writes)} of {total}"
        yield Anomaly("lost-writes", phrase, writes, is_loss=True)
    if updates > max(map(count, named & {"lost-updates", *_MISSING_AT_END}), default=0):
        phrase = describe_count("lost-updates", updates)
        yield Anomaly("lost-updates", phrase, updates, is_loss=True)
    for name in _VIOLATIONS:
        # A missing increment or element is usually one of those writes or updates.
        is_loss = name in _MISSING_AT_END
        if name not in named and count(name) > (writes + updates if is_loss else 0):
            yield Anomaly(name, describe_count(name, count(name)), count(name), is_loss)
    if (stale := count("stale-reads")) and "stale-reads" not in named:
        yield Anomaly("stale-reads", f"returned {pluralize(stale, 'stale read')}", stale)
    miscounts = count("miscounts")
    if miscounts and "miscounts" not in named and not count("lost-increments"):
        yield Anomaly("miscounts", _describe_miscounts(side, miscounts), miscounts)
    corrupt = count(_ELEMENT_VIOLATIONS) - count("lost-elements") - count(_LOST_UNACKNOWLEDGED)
    if corrupt > 0:
        phrase = f"returned {pluralize(corrupt, 'duplicated, reordered or unexpected element')}"
        yield Anomaly(_ELEMENT_VIOLATIONS, phrase, corrupt)
    # The check counts a wrong final total as one violation more than the wrong sums.
    if count("findings.money.violations") > count("wrong-sums") and "money-left" not in named:
        phrase = f"ended with a wrong account total of {count('money-left'):,}"
        error = abs(count("money-left") - count("money-at-start"))
        yield Anomaly("money-left", phrase, error, is_loss=True)


def describe_losses(side: SideFindings) -> str:
    """Return "no lost writes, 17 lost updates", without a count that the workload doesn't have."""
    parts = []
    for metric, noun in (("lost-writes", "lost write"), ("lost-updates", "lost update")):
        count = metric_value(side, metric)
        if count:
            parts.append(count_in_sentence(count, noun))
        elif count is not None:
            parts.append(f"no {noun}s seen" if is_none_seen(metric, count) else f"no {noun}s")
    return ", ".join(parts)


def describe_count(name: str, count: float) -> str:
    """Return the phrase of a metric for a headline, such as "lost 2 increments"."""
    metric = find_metric(name)
    phrase = _LOST_UNACKNOWLEDGED_PHRASE if metric is None else metric.phrase
    assert phrase is not None, f"the catalogue has no phrase for {name}"
    return phrase.wording.format(count_in_sentence(count, phrase.noun))


def _describe_miscounts(side: SideFindings, count: int) -> str:
    """Tell duplicated increments from stale reads, where the findings do."""
    too_high = metric_value(side, "findings.counter.counts.too_high")
    if too_high:
        values = pluralize(round(too_high), "counter value")
        return f"applied increments more than once ({values} too high)"
    if too_high == 0 and metric_value(side, "lost-increments") == 0:
        return f"lost no increments, but returned {pluralize(count, 'stale counter value')}"
    return f"returned {pluralize(count, 'wrong counter value')}"


def _metric_or_zero(side: SideFindings, name: str) -> float:
    return metric_value(side, name) or 0
