"""The runs of one system in one experiment, and the value and spread of a metric over them.

Headlines, tables and charts all take their numbers from ``Series.figure``, so they agree.
That value is the median of the runs, but for an anomaly it is that of the worst run.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import product

from replication.analysis.findings import SideFindings
from replication.analysis.intervals import SAMPLES_MIN
from replication.analysis.metrics.lookup import (
    AT_LEAST,
    describe_refused,
    find_worst_run,
    format_metric,
    is_no_outage,
    metric_value,
)
from replication.analysis.withheld import describe_refusal, describe_withheld, withheld_reason
from replication.analysis.worst_run import WorstRun
from replication.plan.metrics import Unit, find_metric, metric_unit
from replication.plan.quantity import (
    BelowRange,
    LowerBound,
    Quantity,
    bounded_median,
    is_none_seen,
    median_of_runs,
    refused_share,
    with_refused_share,
)
from replication.report.documents.denominators import describe_denominator, describe_unserved
from replication.report.documents.estimates import (
    Estimate,
    estimate,
    format_factor,
    is_simulated_rate,
    rough_estimate,
)
from replication.report.documents.model import Span
from replication.wording.amounts import format_percentage
from replication.wording.phrases import pluralize

RATIO = "ratio."  # before a metric: its value divided by that of the series ``relative_to``
# Likewise: its mean if the fault hits a random node. The series has the fault on one node, the
# leader, and ``relative_to`` stands for each of the others.
RANDOM_NODE = "random-node."
THROUGHPUT = "throughput"  # the one metric that each slice of a load has too


def base_metric(metric: str) -> str:
    """Return a metric without the prefix that combines two series."""
    return metric.removeprefix(RATIO).removeprefix(RANDOM_NODE)


@dataclass(frozen=True, slots=True)
class Run:
    """One side of one run, with the link to its own report and the command that reproduces it."""

    side: SideFindings
    href: str
    command: str
    # Only if the runs of several executions are pooled: the number of this run's execution.
    execution: int | None = None
    slice: int | None = None  # the position of a measured slice, if this stands for only that

    @property
    def slices(self) -> list["Run"]:
        """A run for each measured slice; none unless it shared the drift with another run."""
        side = self.side
        if side.slices is None or not (side.simulated or side.machine.concurrent_with):
            return []
        return [replace(self, slice=position) for position in range(len(side.slices.measured))]

    @property
    def provenance(self) -> str:
        """Whether the run was simulated or measured on real processes, as reports print it."""
        if self.side.simulated:
            return "simulated"
        return "measured on a busy machine" if self.side.machine.too_busy else "measured"


def sample_noun(runs: Iterable[Run]) -> str:
    """Return "slice" if ``runs`` stand for slices, and otherwise "run"."""
    return "run" if all(run.slice is None for run in runs) else "slice"


def pair_runs(ours: Sequence[Run], theirs: Sequence[Run]) -> Iterator[tuple[Run, Run]]:
    """Yield the runs that have the same seed, and are both measured or both simulated.

    Several runs of one seed, an experiment's choices or the slices of a load, are paired in order,
    or each with the other side's only run.
    """
    groups: dict[tuple[bool, int], tuple[list[Run], list[Run]]] = {}
    for position, runs in enumerate((ours, theirs)):
        for run in runs:
            groups.setdefault((run.side.simulated, run.side.seed), ([], []))[position].append(run)
    for left, right in groups.values():
        has_single = 1 in (len(left), len(right))
        yield from product(left, right) if has_single else zip(left, right, strict=False)


@dataclass(frozen=True, slots=True)
class Sample:
    """The value of a metric in one run."""

    value: float
    run: Run


@dataclass(frozen=True, slots=True)
class Figure:
    """The value of a metric that a report shows, with its value in each run."""

    metric: str
    samples: Sequence[Sample]  # in ascending order
    is_estimate: bool = False  # it shows only the digits that its interval supports

    @property
    def shown(self) -> Sample:
        """The value that reports show: the worst run's for an anomaly, and else the median."""
        worst = self.worst
        if worst is None:
            return self.median
        sample = self.samples[worst.position]
        # A run that has only a lower bound may have been worse.
        if any(isinstance(each.value, LowerBound) for each in self.samples):
            return replace(sample, value=LowerBound(sample.value))
        return sample

    @property
    def is_none_seen(self) -> bool:
        """Whether the metric is a count, which is 0 only because no read proves more."""
        return is_none_seen(base_metric(self.metric), self.shown.value)

    @property
    def worst(self) -> WorstRun | None:
        """The worst of the samples; None if the metric shows no anomaly."""
        values = [sample.value for sample in self.samples]
        side = self.samples[0].run.side if base_metric(self.metric) == self.metric else None
        return find_worst_run(base_metric(self.metric), values, side)

    @property
    def frequency(self) -> str:
        """How many of several runs had the anomaly, such as "1 of 3 runs"; "" if none had one."""
        worst = self.worst
        return "" if worst is None else worst.frequency

    @property
    def median(self) -> Sample:
        """The median, with its run (``median_of_runs``)."""
        return Sample(bounded_median(self.independent_values), self._middle.run)

    @property
    def independent_values(self) -> list[float]:
        """The value of each run or, if several executions are pooled, the median of each.

        The runs of one execution share the drift of the machine's speed.
        """
        groups: dict[int, list[float]] = {}
        for position, sample in enumerate(self.samples):
            execution = sample.run.execution
            groups.setdefault(position if execution is None else execution, []).append(sample.value)
        return [*map(bounded_median, groups.values())]

    @property
    def _middle(self) -> Sample:
        return median_of_runs(self.samples, key=lambda sample: sample.value)

    @property
    def text(self) -> str:
        """The formatted value."""
        if self.is_estimate:
            return self.estimate.value
        return _format_value(self.metric, self.shown.value)

    @property
    def is_no_outage(self) -> bool:
        """Whether the metric is the length of an outage, and its median is 0."""
        is_ratio = self.metric.startswith(RATIO)
        return not is_ratio and is_no_outage(base_metric(self.metric), self.median.value)

    @property
    def is_unproven_outage(self) -> bool:
        """Whether the metric is the length of an outage, which is only a gap of failed requests."""
        known = find_metric(self.metric)
        return bool(known and known.is_outage) and isinstance(self.median.value, BelowRange)

    @property
    def estimate(self) -> Estimate:
        """The median with its confidence interval, or the worst value with its frequency."""
        if self.worst is not None:
            return estimate_worst(self.metric, self.shown.value, self.worst)
        if is_simulated_rate(base_metric(self.metric), (each.run.side for each in self.samples)):
            return rough_estimate(self.independent_values, partial(_format_value, self.metric))
        return estimate_metric(self.metric, self.independent_values)

    def number(self) -> Span:
        """Return the value as a link to its run."""
        run, text = self.shown.run, self.text
        tooltip = f"{run.provenance}: {run.command}"
        if self.is_no_outage or self.is_unproven_outage:
            text += describe_unserved(base_metric(self.metric), run.side)
            return Span(text, "", run.href, tooltip)
        return Span(text, "strong", run.href, tooltip)

    def with_interval(self) -> list[Span]:
        """Return ``number`` for a sentence, with its confidence interval or its frequency."""
        if self.estimate.is_rough:
            return [Span("about "), self.number()]
        spread, worst = self.estimate.spread, self.worst
        if worst and self.frequency:
            spread = f"in the worst of {worst.runs} runs; {worst.affected} had any"
        return [self.number(), Span(f" ({spread})", "note")] if spread else [self.number()]

    def denominator(self, *, with_noun: bool = True, lead: str | None = None) -> str:
        """Return what the value is a part of, such as " of 443 reads"; "" if it is no part."""
        if base_metric(self.metric) != self.metric:
            return ""
        side = (self.shown if self.frequency else self._middle).run.side
        lead = " in " if lead is None and self.is_none_seen else lead
        return describe_denominator(self.metric, side, with_noun=with_noun, lead=lead)


def _format_value(metric: str, value: float, digits: int | None = None) -> str:
    name = base_metric(metric)
    if not metric.startswith(RATIO) and not find_metric(name) and metric_unit(name) is Unit.SHARE:
        return format_percentage(value, digits)
    if not metric.startswith(RATIO):
        return format_metric(name, value, digits)
    if isinstance(value, LowerBound):
        return f"{AT_LEAST} {format_factor(value)}{describe_refused(value)}"
    return format_factor(value, digits) + describe_refused(value)


def estimate_worst(metric: str, value: float, worst: WorstRun) -> Estimate:
    """Return the worst value of an anomaly with its frequency. An account total is exact."""
    is_exact = not metric.startswith(RATIO) and metric_unit(base_metric(metric)) is Unit.NUMBER
    return Estimate(_format_value(metric, value, None if is_exact else 2), worst.frequency)


def estimate_metric(metric: str, values: Sequence[float]) -> Estimate:
    """Return the median of a metric's values with its confidence interval."""
    known = None if metric.startswith(RATIO) else find_metric(base_metric(metric))
    is_coarse = known is not None and known.has_coarse_steps
    return estimate(values, partial(_format_value, metric), is_coarse=is_coarse)


def describe_source(figures: Iterable[Figure | None]) -> str:
    """Return the note for a sentence with these figures, such as "simulated, medians of 3 runs".

    Each median is taken by itself, so no single run need have all the numbers of the sentence.
    Anomalies have their own notes.
    """
    shown = [figure for figure in figures if figure]
    source = " and ".join(sorted({figure.median.run.provenance for figure in shown}))
    medians = [figure for figure in shown if figure.worst is None]
    counts = {len(figure.samples) for figure in medians}
    if len(shown) < 2 or counts <= {1}:
        return source
    most = max((figure.samples for figure in medians), key=len)
    samples = pluralize(len(most), sample_noun(sample.run for sample in most))
    return f"{source}, medians of {'up to ' if len(counts) > 1 else ''}{samples}"


@dataclass(slots=True)
class Series:
    """All runs of one system with one configuration in one experiment."""

    family: str  # "leader" or "leaderless"
    system: str  # "Raft"
    label: str = ""  # what distinguishes this configuration: "sloppy quorum"
    measured: list[Run] = field(default_factory=list)
    simulated: list[Run] = field(default_factory=list)
    controls: list[Run] = field(default_factory=list)  # the same experiment without its faults
    unavailable: str = ""  # why the system has no runs
    refusal: str = field(default="", kw_only=True)  # why its model cannot show the experiment
    redundancy: str = ""  # "3 nodes, 3 copies, tolerates 1 failure"
    relative_to: "Series | None" = None
    gives_estimates: bool = False  # see ``Figure.is_estimate``
    is_in_measured_report: bool = False  # see ``withholds``

    @classmethod
    def of(cls, sides: Sequence[SideFindings]) -> "Series":
        """Return the series of one or more runs of a system, without links to their reports."""
        series = cls(sides[0].family, sides[0].title)
        for side in sides:
            (series.simulated if side.simulated else series.measured).append(Run(side, "", ""))
        return series

    @property
    def name(self) -> str:
        """The system and its label: "Dynamo, sloppy quorum"."""
        return f"{self.system}, {self.label}" if self.label else self.system

    @property
    def full_name(self) -> str:
        """The name for a sentence, "Dynamo (one)", where a label alone reads as a plain word."""
        return f"{self.system} ({self.label})" if self.label else self.system

    @property
    def runs(self) -> list[Run]:
        """The runs that reports take their values from: the measured ones, if there are any."""
        return self.measured or self.simulated

    def withholds(self, run: Run, metric: str) -> bool:
        """Return whether a metric is a throughput that a measured report must not show.

        A simulated throughput follows from the CPU costs that the simulator assumes, and that of a
        busy machine from the other programs on it.
        """
        is_invalid = self.is_in_measured_report and (
            run.side.simulated or run.side.machine.too_busy
        )
        return is_invalid and metric_unit(base_metric(metric)) is Unit.RATE

    def not_modelled(self, metric: str = "") -> str:
        """Return why a model refuses the runs or withholds ``metric``, as a clause; else ""."""
        if self.refusal or not metric:
            return self.refusal
        for run in self.runs:
            if reason := withheld_reason(run.side, base_metric(metric)):
                return reason
        if self.relative_to and base_metric(metric) != metric:
            return self.relative_to.not_modelled(base_metric(metric))
        return ""

    def has_cell(self, metric: str) -> bool:
        """Return whether a report shows a value of ``metric``, or says that it is not modelled."""
        return bool(self.not_modelled(metric) or self.figure(metric))

    def figure(self, metric: str) -> Figure | None:
        """Return the values of a metric; None if no run has the metric."""
        # The other runs would understate a figure that only some of them withhold.
        if self.not_modelled(metric):
            return None
        samples = self._samples(self.runs_for(metric), metric)
        return Figure(metric, samples, self.gives_estimates) if samples else None

    def runs_for(self, metric: str) -> list[Run]:
        """Return ``runs``, or the simulated ones if the metric needs a series with no others.

        If the runs are too few for an interval of a ratio of throughputs, their slices replace
        them. Only in that ratio does the drift cancel that the slices of a run have in common.
        """
        other = self.relative_to if base_metric(metric) != metric else None
        runs = self.simulated if other and not other.measured else self.runs
        if other is None or metric != RATIO + THROUGHPUT or len(runs) >= SAMPLES_MIN:
            return runs
        if all(run.slices and run.execution is None for run in (*runs, *other.runs)):
            return [each for run in runs for each in run.slices]
        return runs

    def by_provenance(self) -> list["Series"]:
        """Return the series with only its measured runs, and with only its simulated ones."""
        parts = replace(self, simulated=[]), replace(self, measured=[])
        return [part for part in parts if part.runs]

    def control_figure(self, metric: str) -> Figure | None:
        """Return a metric of the control runs; None if there is none with that metric."""
        return self.control_series().figure(metric)

    def control_series(self) -> "Series":
        """Return the control runs that were obtained in the same way as ``runs``."""
        is_simulated = all(run.side.simulated for run in self.runs)
        alike = [run for run in self.controls if run.side.simulated == is_simulated]
        measured, simulated = ([], alike) if is_simulated else (alike, [])
        return replace(self, measured=measured, simulated=simulated, controls=[], relative_to=None)

    def value(self, run: Run, metric: str) -> float | None:
        """Return a metric of one of the runs; None if the run, or its partner, lacks it."""
        if self.withholds(run, metric):
            return None
        value = _value_in(run, base_metric(metric))
        if value is None or base_metric(metric) == metric:
            return value
        other = self.relative_to or Series(self.family, self.system)
        pairs = pair_runs([*self.measured, *self.simulated], [*other.measured, *other.simulated])
        partner = next((theirs for ours, theirs in pairs if ours.side is run.side), None)
        if partner is None or self.withholds(partner, metric):
            return None
        if metric == RATIO + THROUGHPUT and run.slice is None and run.slices and partner.slices:
            ratios = [r for each in run.slices if (r := self.value(each, metric)) is not None]
            return bounded_median(ratios) if ratios else None
        base = _value_in(replace(partner, slice=run.slice), base_metric(metric))
        if base is None:
            return None
        if metric.startswith(RANDOM_NODE):
            combined = base + (value - base) / len(run.side.nodes)
        elif base and not isinstance(base, LowerBound):
            combined = value / base
        else:
            return None
        is_cut_off = isinstance(value, LowerBound) or isinstance(base, LowerBound)
        refused = max(refused_share(value), refused_share(base))
        return with_refused_share(LowerBound(combined) if is_cut_off else combined, refused)

    def quantity(self, run: Run, metric: str) -> Quantity | None:
        """Return ``value`` with its unit."""
        value = self.value(run, metric)
        if value is None:
            return None
        is_ratio = metric.startswith(RATIO)
        return Quantity(value, Unit.NUMBER) if is_ratio else Quantity.of(base_metric(metric), value)

    def typical_run(self, metric: str) -> Run:
        """Return the run that has the shown value of ``metric``, or else the first run."""
        figure = self.figure(metric)
        return self.runs[0] if figure is None else figure.shown.run

    def _samples(self, runs: Sequence[Run], metric: str) -> list[Sample]:
        values = ((self.value(run, metric), run) for run in runs)
        samples = [Sample(value, run) for value, run in values if value is not None]
        return sorted(samples, key=lambda sample: sample.value)


def _value_in(run: Run, metric: str) -> float | None:
    """Return a metric of a run, or the throughput of the slice that it stands for."""
    if run.slice is None or metric != THROUGHPUT:
        return metric_value(run.side, metric)
    measured = run.side.slices.measured if run.side.slices else []
    return measured[run.slice].throughput_per_s if run.slice < len(measured) else None


def not_modelled_notes(all_series: Iterable[Series]) -> list[str]:
    """Return a sentence for each distinct reason why a run or a figure is not modelled."""
    sentences = []
    for series in all_series:
        if series.refusal:
            sentences.append(describe_refusal(series.system, series.refusal))
        for run in series.runs:
            sentences += describe_withheld(run.side)
    return [*dict.fromkeys(sentences)]


def needs_simulated_runs(all_series: Iterable[Series]) -> bool:
    """Return whether only the simulator has runs for all of these series that ran."""
    ran = [series for series in all_series if series.runs]
    return all(series.simulated for series in ran) and not all(series.measured for series in ran)


def comparable(all_series: Sequence[Series]) -> list[Series]:
    """Return the series for one table or chart, which never mixes measurements and simulations.

    If a measurement is missing, all series are simulated. If one of them has no simulation either,
    as with a real database or a measured throughput, those without a measurement become gaps.
    """
    if len({bool(series.measured) for series in all_series if series.runs}) < 2:
        return [*all_series]
    if needs_simulated_runs(all_series):
        return [replace(series, measured=[]) for series in all_series]
    gap = "it has no measurement, unlike the others"
    return [
        replace(series, simulated=[], unavailable=gap)
        if series.simulated and not series.measured
        else series
        for series in all_series
    ]
