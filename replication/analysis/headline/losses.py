"""Headline text for data loss and for violations of the workload's own invariants."""

import re
from collections.abc import Collection, Iterator

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.lookup import measure
from replication.plan.metrics import FIELD, find_measure

_SENTENCES = re.compile(r"(?<=\.) ")
_KINDS = {"lost-writes", "lost-updates", "lww-discarded"}
_LOST_WRITES_SENTENCE = {"lost-writes", "acknowledged-writes"}
# Sentences that replace one about lost writes, by the metric that it would hide.
_REPLACEMENTS = {
    "lost-increments": "[{system} lost {lost-increments:increment}].",
    "lost-elements": "[{system} lost {lost-elements:element}].",
    "lww-discarded": "[{system} lost {lost-writes} of {acknowledged-writes:acknowledged write} and "
    "discarded {lww-discarded} by last-write-wins].",
}
# Violations of an invariant: metric, verb phrase, counted noun.
_VIOLATIONS = (
    ("lost-increments", "lost {}", "increment"),
    ("lost-elements", "lost {}", "element"),
    ("wrong-sums", "returned {}", "wrong account total"),
    ("half-orders", "returned {}", "incomplete order"),
    ("nobody-on-call", "had no doctor on call in {} (write skew)", "read"),
    ("disagreements", "showed posts in contradictory orders {} (long fork)", "time"),
)


def counted(value: float, noun: str) -> str:
    """Return a number with its noun: "1 key", "36 keys"."""
    return f"{value:,.0f} {noun}{'' if value == 1 else 's'}"


def with_loss_kinds(template: str, sides: Collection[SideFindings]) -> str:
    """Return the template without any sentence that would report 0 lost writes and hide a loss.

    A sentence about ``lost-writes`` is replaced if a side lost data in a way that this metric does
    not count and the template does not name. Its other metrics follow under their labels.
    """
    named = _metrics(template)
    if named & _KINDS != {"lost-writes"} or not named.isdisjoint(_REPLACEMENTS):
        return template
    hidden = (name for name in _REPLACEMENTS if any(_is_hidden(side, name) for side in sides))
    replacement = _REPLACEMENTS.get(next(hidden, ""))
    if replacement is None:
        return template
    sentences = []
    for sentence in _SENTENCES.split(template):
        metrics = _metrics(sentence)
        if "lost-writes" not in metrics:
            sentences.append(sentence)
            continue
        sentences.append(replacement)
        others = map(find_measure, sorted(metrics - _LOST_WRITES_SENTENCE))
        sentences += [
            f"{other.label}: [{{{other.name}}} with {{system}}]." for other in others if other
        ]
    return " ".join(dict.fromkeys(sentences))


def _is_hidden(side: SideFindings, name: str) -> bool:
    included = 0 if name == "lww-discarded" else _value(side, "lost-writes")
    return _value(side, name) > included


def unreported_lost_writes(template: str, side: SideFindings) -> Iterator[str]:
    """Yield a verb phrase for the side's lost writes, unless the template reports them."""
    lost = _value(side, "lost-writes")
    synonyms = _metrics(template) & {"lost-writes", "deletes-undone"}
    if lost > max((_value(side, name) for name in synonyms), default=0):
        acknowledged = _value(side, "acknowledged-writes")
        yield f"lost {lost:,.0f} of {counted(acknowledged, 'acknowledged write')}"


def unreported_anomalies(template: str, side: SideFindings) -> Iterator[str]:
    """Yield verb phrases for violated invariants and conflict losses that the template omits."""
    named = _metrics(template)
    reported = sum(_value(side, name) for name in named & _KINDS)
    for name, phrase, noun in _VIOLATIONS:
        value = _value(side, name)
        # Increments and elements are writes, which the template may already count by kind.
        if name not in named and value > (reported if name in _REPLACEMENTS else 0):
            yield phrase.format(counted(value, noun))
    miscounts = _value(side, "miscounts")
    if miscounts and "miscounts" not in named and not _value(side, "lost-increments"):
        yield f"returned {counted(miscounts, 'wrong counter value')}"
    corrupt = _value(side, "findings.elements.violations") - _value(side, "lost-elements")
    if corrupt > 0:
        yield f"returned {counted(corrupt, 'duplicated, reordered or unexpected element')}"
    # The check counts a wrong final total as one violation more than the wrong sums.
    wrong_total = _value(side, "findings.money.violations") > _value(side, "wrong-sums")
    if wrong_total and "money-left" not in named:
        yield f"ended with a wrong account total of {_value(side, 'money-left'):,.0f}"
    if "lww-discarded" not in named and (discarded := _value(side, "lww-discarded")):
        yield f"discarded {counted(discarded, 'write')} by last-write-wins"
    if "lost-updates" not in named and (updates := _value(side, "lost-updates")):
        yield f"had {counted(updates, 'lost update')} (clients overwrote each other)"


def _metrics(template: str) -> set[str]:
    """Return the names of the metrics in a template, whether given by name or by path."""
    metrics = (find_measure(name) for name, _ in FIELD.findall(template))
    return {metric.name for metric in metrics if metric is not None}


def _value(side: SideFindings, name: str) -> float:
    return measure(side, name) or 0
