"""The words in which the cells of both reports give a figure."""

from replication.checker.findings import Verdict
from replication.experiments.built_in.shared import limits
from replication.experiments.built_in.shared.figures import GIVEN_UP
from replication.experiments.built_in.shared.limit_table import ACCEPTED, STYLES, WORDS
from replication.experiments.built_in.shared.records import Count
from replication.report.documents.model import Span
from replication.report.labels.wrong_data import WRONG_DATA
from replication.wording.amounts import format_duration_ns
from replication.wording.phrases import lower_first

_ANOMALIES = {
    "lost-writes": "writes lost",
    "lost-updates": "updates lost",
    "stale-reads": "reads stale",
    GIVEN_UP: "updates given up",
}


def describe_anomaly(metric: str, count: Count) -> str:
    """Return "8 of 412 writes lost" or "missing items: 3"."""
    if metric in _ANOMALIES:
        return f"{count.count:,} of {count.total:,} {_ANOMALIES[metric]}"
    return f"{name_anomaly(metric)}: {count.count:,}"


def name_anomaly(metric: str) -> str:
    label = "error in the total of all accounts" if metric == "money-left" else WRONG_DATA[metric]
    return lower_first(label)


def format_duration(duration_ns: float) -> str:
    return format_duration_ns(duration_ns, limits.duration_digits(duration_ns))


def marks(verdict: Verdict, *, is_accepted: bool = False) -> list[Span]:
    """Return what follows a figure with this verdict on its limits."""
    if verdict is Verdict.VALID:
        return []
    return [Span(" "), ACCEPTED if is_accepted else Span(WORDS[verdict], STYLES[verdict])]
