"""Sums up the runs of one way of writing on one load in a cell.

Its lines always have the same order: the losses, the other outcomes, and then the latency. Of
several seeds, a cell shows the run that lost most, or else that with most unsuccessful writes.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property

from replication.checker.findings import Verdict, worst_verdict
from replication.experiments.built_in.conflicts.figures import MISSING_METRICS, applies_to_stress
from replication.experiments.built_in.shared import limits
from replication.experiments.built_in.shared.certainty import settle
from replication.experiments.built_in.shared.figures import GIVEN_UP, anomaly_of, harms_of
from replication.experiments.built_in.shared.phrases import describe_anomaly, format_duration, marks
from replication.experiments.built_in.shared.records import (
    Case,
    Count,
    Judgement,
    Limit,
    Load,
    Run,
    Writes,
    Writing,
)
from replication.experiments.built_in.shared.verdicts import unjudged
from replication.report.documents.model import Line, Span, Style
from replication.report.labels.write_outcomes import LOSSES, WriteOutcome

# The outcomes that exclude each other, with their colours in a bar. All other writes were kept.
FATES: dict[WriteOutcome, Style] = {
    WriteOutcome.LOST_UPDATE: "overwritten",
    WriteOutcome.LOST_WRITE: "lost",
    WriteOutcome.UNEXPLAINED_LOSS: "lost",
    WriteOutcome.FAILED: "failed",
    WriteOutcome.GIVEN_UP: "given-up",
}
# The outcomes count these, except for the last two: reads are the subject of the failover report.
_SHOWN_ELSEWHERE = (
    *(outcome.metric for outcome in LOSSES),
    *(*MISSING_METRICS, GIVEN_UP, "deletes-undone"),
    *("stale-reads", "miscounts"),
)


def count_of(writes: Writes, *outcomes: WriteOutcome) -> int:
    return sum(writes.outcomes[outcome.name] or 0 for outcome in outcomes)


def _harm(run: Run) -> tuple[int, int]:
    assert run.writes is not None, "the run is one of the conflict report"
    return count_of(run.writes, *LOSSES), count_of(run.writes, *FATES)


@dataclass(frozen=True)
class Cell:
    case: Case
    runs: Sequence[Run]  # the last attempt of each seed

    @property
    def writing(self) -> Writing:
        assert self.case.writing is not None, "the case is one of the conflict report"
        return self.case.writing

    @cached_property
    def run(self) -> Run | None:
        """The run whose figures the cell shows."""
        return max(self.runs, key=_harm, default=None)

    @property
    def writes(self) -> Writes | None:
        return self.run.writes if self.run else None

    def count(self, *outcomes: WriteOutcome) -> int:
        return count_of(self.writes, *outcomes) if self.writes else 0

    def judgement(self, limit: Limit) -> Judgement | None:
        """Return the worst judgement of all runs; None if the limit does not apply."""
        if self.writing.load is not Load.OWN and not applies_to_stress(limit):
            return None
        return self._judgements.get(limit) if self.runs else unjudged(limit, self.case)

    @cached_property
    def _judgements(self) -> dict[Limit, Judgement]:
        groups = (figures for run in self.runs for figures in run.groups)
        return settle(each for figures in groups for each in figures.judgements)

    @property
    def bar(self) -> dict[str, int]:
        """The number of writes by their colour."""
        parts: dict[str, int] = dict.fromkeys(FATES.values(), 0)
        for outcome, fate in FATES.items():
            parts[fate] += self.count(outcome)
        total = self.writes.total if self.writes else 0
        return parts | {"fine": max(total - sum(parts.values()), 0)}

    @property
    def lines(self) -> list[Line]:
        """The lines, with a mark on each figure that misses a limit."""
        return [[Span(text), *marks(verdict)] for text, verdict in self._topics.values()] or [
            [Span("not available" if self.case.refusal else "not run", "note")]
        ]

    @property
    def main_lines(self) -> list[Line]:
        """The lines without the latencies that miss no limit, and without minor outcomes."""
        kept: dict[str, list[Span]] = {}
        for topic, (text, verdict) in self._topics.items():
            is_minor = topic == WriteOutcome.RETRIED.name and kept
            is_latency = topic == "median" or topic in self._latency_topics
            if verdict is not Verdict.VALID or not (is_minor or is_latency):
                kept[topic] = [Span(text), *marks(verdict)]
        if "kept" in kept:
            kept["raced"] += [Span(", "), *kept.pop("kept")]
        return [*kept.values()] or self.lines

    @property
    def median(self) -> str:
        """The median write, if the cell has one."""
        # In a partition, the successes would be only those of the luckier clients.
        if not self.writes or self.writes.median_ms is None or self.writing.load is Load.PARTITION:
            return ""
        return format_duration(self.writes.median_ms * 1e6)

    @property
    def _latency_topics(self) -> set[str]:
        return {anomaly_of(limit) for limit in self._judgements if limits.is_latency(limit)}

    @cached_property
    def _topics(self) -> dict[str, tuple[str, Verdict]]:
        """The text of each line and the verdict on it, by its metric or another topic."""
        if self.writes is None:
            return {}
        texts = dict(self._describe(self.writes))
        verdicts: dict[str, Verdict] = {}
        for limit, judgement in self._judgements.items():
            topic = anomaly_of(limit)
            if topic in MISSING_METRICS:  # the lines of the losses count these
                topic = next((each.metric for each in LOSSES if each.metric in texts), topic)
            if topic not in texts and (
                judgement.verdict is not Verdict.VALID or limits.is_latency(limit)
            ):
                texts[topic] = f"{limits.name_limit(limit)} {judgement.figure}".strip()
            verdicts[topic] = worst_verdict([judgement.verdict, verdicts.get(topic, Verdict.VALID)])
        return {topic: (text, verdicts.get(topic, Verdict.VALID)) for topic, text in texts.items()}

    def _describe(self, writes: Writes) -> Iterator[tuple[str, str]]:
        """Yield the metric or another topic of each line, and its text."""
        for outcome in WriteOutcome:
            count = writes.outcomes[outcome.name]
            if count is None:
                yield outcome.name, f"{outcome.label.lower()} not modelled"
            elif count:
                least = "at least " * (outcome in LOSSES and not writes.is_exact)
                text = f"{least}{count:,} of {writes.total:,} {outcome.predicate}"
                yield outcome.metric or outcome.name, text
        anomalies = self.anomalies()
        if {*writes.outcomes.values()} == {0} and not anomalies:
            yield "raced", f"{writes.raced or 0:,} of {writes.total:,} raced"
            yield "kept", "all kept" if writes.is_exact else "no loss seen"
        yield from ((metric, describe_anomaly(metric, each)) for metric, each in anomalies.items())
        if self.median:
            yield "median", f"median {self.median}"

    def anomalies(self) -> dict[str, Count]:
        """Return the highest count of the wrong data that is no outcome of a write."""
        groups = (figures for run in self.runs for figures in run.groups)
        found = (each for figures in groups for each in harms_of(figures).items())
        highest = dict(sorted(found, key=lambda each: each[1].count))
        return {metric: each for metric, each in highest.items() if metric not in _SHOWN_ELSEWHERE}
