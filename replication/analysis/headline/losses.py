"""Headline text for data loss and for violations of the workload's own invariants."""

from collections.abc import Collection, Iterator, Set
from dataclasses import dataclass

from replication.analysis.findings import SideFindings
from replication.analysis.headline.sentences import (
    Placeholder,
    Sentence,
    metric_names_in,
    parse_template,
)
from replication.analysis.metrics.lookup import metric_value
from replication.plan.metrics import SYSTEM, CountPhrase, find_metric
from replication.wording.phrases import pluralize

_LOSS_METRICS = {"lost-writes", "lost-updates", "lww-discarded"}
_LOST_WRITES_SENTENCE = {"lost-writes", "acknowledged-writes"}
# Sentences that replace one about lost writes, by the metric that it would hide.
_REPLACEMENTS = {
    "lost-increments": "[{system} lost {lost-increments:increment}].",
    "lost-elements": "[{system} lost {lost-elements:element}].",
    "lww-discarded": "[{system} lost {lost-writes} of {acknowledged-writes:acknowledged write} and "
    "discarded {lww-discarded} by last-write-wins].",
}
_LOST_UNACKNOWLEDGED = "findings.elements.counts.lost_unacknowledged"
_ELEMENT_VIOLATIONS = "findings.elements.violations"
_LOST_UNACKNOWLEDGED_PHRASE = CountPhrase("returned and then lost {}", "unacknowledged element")
# A headline names these in this order.
_CONFLICT_LOSSES = ("lww-discarded", "lost-updates")
_VIOLATIONS = (
    *("lost-increments", "lost-elements", _LOST_UNACKNOWLEDGED),
    *("wrong-sums", "half-orders", "nobody-on-call", "disagreements"),
)


@dataclass(frozen=True, slots=True)
class Anomaly:
    """Wrong or missing data, with a phrase such as "lost 2 increments"."""

    metric: str
    phrase: str
    count: int
    is_loss: bool = False


def reveal_hidden_losses(
    template: list[Sentence], sides: Collection[SideFindings]
) -> list[Sentence]:
    """Replace the sentences that would say "0 lost writes" although data was lost.

    The metric ``lost-writes`` does not count every kind of loss, for example writes discarded by
    last-write-wins. Any other metric in a replaced sentence gets a sentence of its own.
    """
    named = metric_names_in(template)
    if named & _LOSS_METRICS != {"lost-writes"} or not named.isdisjoint(_REPLACEMENTS):
        return template
    hidden = (
        name
        for name in _REPLACEMENTS
        if any(_has_loss_beyond_lost_writes(side, name) for side in sides)
    )
    replacement = _REPLACEMENTS.get(next(hidden, ""))
    if replacement is None:
        return template
    sentences = []
    for sentence in template:
        metrics = metric_names_in([sentence])
        if "lost-writes" not in metrics:
            sentences.append(sentence)
            continue
        sentences += parse_template(replacement)
        for other in filter(None, map(find_metric, sorted(metrics - _LOST_WRITES_SENTENCE))):
            clause = (Placeholder(other.name), " with ", Placeholder(SYSTEM))
            sentences.append(Sentence((f"{other.label}: ", clause, ".")))
    return list(dict.fromkeys(sentences))


def _has_loss_beyond_lost_writes(side: SideFindings, name: str) -> bool:
    included = 0 if name == "lww-discarded" else _metric_or_zero(side, "lost-writes")
    return _metric_or_zero(side, name) > included


def anomalies(side: SideFindings, named: Set[str]) -> Iterator[Anomaly]:
    """Yield the data loss, the stale reads and the violations of the workload's own invariants.

    Those that the metrics ``named`` already count are left out.
    """

    def count(name: str) -> int:
        return round(_metric_or_zero(side, name))

    lost = count("lost-writes")
    if lost > max(map(count, named & {"lost-writes", "deletes-undone"}), default=0):
        amount = f"{lost:,} of {pluralize(count('acknowledged-writes'), 'acknowledged write')}"
        yield Anomaly("lost-writes", f"lost {amount}", lost, is_loss=True)
    for name in _CONFLICT_LOSSES:
        if name not in named and count(name):
            yield Anomaly(name, describe_count(name, count(name)), count(name), True)
    reported = sum(map(count, named & _LOSS_METRICS))
    for name in _VIOLATIONS:
        # Increments and elements are writes, which the template may already count by kind.
        is_loss = name in _REPLACEMENTS
        if name not in named and count(name) > (reported if is_loss else 0):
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


def describe_count(name: str, count: int) -> str:
    """Return the phrase of a metric for a headline, such as "lost 2 increments"."""
    metric = find_metric(name)
    phrase = _LOST_UNACKNOWLEDGED_PHRASE if metric is None else metric.phrase
    assert phrase is not None, f"the catalogue has no phrase for {name}"
    return phrase.wording.format(pluralize(count, phrase.noun))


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
