"""Groups the runs of a scenario into columns, one for each system in each variant."""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.headline.harms import (
    Harm,
    Severity,
    harms_hidden_by_medians,
    headline_harms,
)
from replication.analysis.headline.template import build_headline
from replication.analysis.metrics.control import (
    control_run_name,
    describe_unaffected_metrics,
    headline_metrics,
)
from replication.analysis.metrics.lookup import combine_seeds
from replication.plan.metrics import Metric
from replication.report.documents.formats import HEADLINE_CHARACTERS_MAX, sanitize_prose
from replication.report.documents.series import Run, Series
from replication.report.pages.verdicts import variant_name
from replication.wording.phrases import join_names, upper_first

ANSWERS_MAX = 5  # more variants than this get one combined headline
_NAMES_MAX = 4  # of the further variants that had a harm
_FAULT_WINDOW = re.compile(r"^fault\d*-")  # the prefix of a metric during a fault


@dataclass(frozen=True, slots=True)
class Column:
    """The runs of one system in one variant, or their control runs: one for each seed."""

    variant: str
    series: Series
    is_control: bool = False

    @property
    def sides(self) -> list[SideFindings]:
        return [run.side for run in self.series.runs]


def split_controls(runs: Sequence[RunFindings]) -> tuple[list[RunFindings], list[RunFindings]]:
    """Return the runs with faults and their control runs; only control runs count as the former."""
    with_faults = [run for run in runs if not run.control]
    return (with_faults, [run for run in runs if run.control]) if with_faults else ([*runs], [])


def group_by_variant(runs: Sequence[RunFindings]) -> dict[str, list[RunFindings]]:
    groups: dict[str, list[RunFindings]] = {}
    for run in runs:
        groups.setdefault(variant_name(run), []).append(run)
    return groups


def report_link(run: RunFindings) -> str:
    return f"../{quote(Path(run.folder).name)}/report.html" if run.folder else ""


def series_of(runs: Sequence[RunFindings], family: str, label: str = "", href: str = "") -> Series:
    """Return one side of ``runs``; its numbers link to ``href``, or else to each run's report."""
    series = Series(family, sanitize_prose(runs[0].sides[family].title), label)
    for run in runs:
        side = run.sides[family]
        kept = series.simulated if side.simulated else series.measured
        kept.append(Run(side, href or report_link(run), run.again))
    return series


def columns_of(all_runs: Sequence[RunFindings]) -> list[Column]:
    """Return the columns, each followed by that of its control runs.

    Systems that differ between the variants come before those that all variants share. A column is
    labelled with its variant unless the system's name says it all, as with ``--leader raft,etcd``.
    """
    runs, controls = split_controls(all_runs)
    groups = group_by_variant(runs)
    pairs = [(name, family) for name, group in groups.items() for family in group[0].sides]
    occurrences = Counter(family for _, family in pairs)
    titles = {groups[name][0].sides[family].title for name, family in pairs}
    by_system = len(titles) == len(pairs) and all("=" in name for name in groups)
    columns = []
    for name, family in sorted(pairs, key=lambda pair: occurrences[pair[1]] == 1):
        is_named_after_system = name == groups[name][0].sides[family].title.lower()
        label = "" if by_system or occurrences[family] == 1 or is_named_after_system else name
        own = [run for run in groups[name] if family in run.sides]
        columns.append(Column(name, series_of(own, family, label)))
        wanted = control_run_name(own[0].name)
        if paired := [run for run in controls if run.name == wanted and family in run.sides]:
            series = series_of(paired, family, f"{label} (control)" if label else "control")
            columns.append(Column(name, series, is_control=True))
    return columns


def variant_headlines(
    all_runs: Sequence[RunFindings], answers_max: int = ANSWERS_MAX
) -> list[tuple[str, str]]:
    """Return (variant name, headline) pairs, computed from the runs of all seeds.

    Runs that only differ in the system share one headline, and so do more than ``answers_max``
    variants. The name is "" for such a shared headline. The headline of a fault-free control run
    follows that of its run with faults.
    """
    columns, groups = columns_of(all_runs), group_by_variant(split_controls(all_runs)[0])
    compared = [column for column in columns if not column.is_control]
    if len(groups) > 1 and all("=" in c.variant and not c.series.label for c in compared):
        return [("", text) for text in _headlines(all_runs[0], columns)]
    if len(groups) > answers_max and (together := _describe_together(all_runs[0], compared)):
        return [("", together)]
    listed = []
    for name, runs in groups.items():
        own = [c for family in runs[0].sides for c in columns if c.series.family == family]
        first, *rest = _headlines(runs[0], [column for column in own if column.variant == name])
        if len(runs) == 1 and not rest:
            first = _sanitize_headline(runs[0].answer)  # as stored, with that run's definitions
        listed += [(name if len(groups) > 1 else "", first), *(("", text) for text in rest)]
    return listed


def _sanitize_headline(text: str) -> str:
    return sanitize_prose(text, HEADLINE_CHARACTERS_MAX)


def _headlines(run: RunFindings, columns: Sequence[Column]) -> list[str]:
    """Return the headline of ``columns``, then that of their control runs, if there are any."""

    def medians(is_control: bool) -> Mapping[str, SideFindings]:
        chosen = (column for column in columns if column.is_control == is_control)
        return {f"{c.variant} {c.series.family}": combine_seeds(c.sides) for c in chosen}

    sides, controls = medians(False), medians(True)
    metrics = headline_metrics(run.answer_form, run.measures[:1])
    unchanged = describe_unaffected_metrics(metrics, ((sides[n], c) for n, c in controls.items()))
    texts = [
        " ".join(filter(None, [build_headline(run.answer_form, sides, run.measures), *unchanged]))
    ]
    texts += [build_headline(run.answer_form, controls, run.measures)] if controls else []
    return [*map(_sanitize_headline, texts)]


def _describe_together(run: RunFindings, columns: Sequence[Column]) -> str:
    """Return one headline for all variants: the worst harms, and the range of a sole metric.

    Of several metrics, the first has its range given only if there is no harm to state.
    """
    names = [column.series.full_name for column in columns]
    by_kind = _harms_by_kind(run, columns, names)
    sentences = [*_describe_worst_harms(by_kind, names)]
    metrics = headline_metrics(run.answer_form, run.measures)
    if len(metrics) == 1 or not sentences:
        sentences += _describe_ranges(metrics[:1], columns, names)
    return _sanitize_headline(" ".join(sentences))


def _harms_by_kind(
    run: RunFindings, columns: Sequence[Column], names: Sequence[str]
) -> list[list[tuple[Harm, str]]]:
    """Return the cases of each kind of harm, with the names of their columns; the largest first.

    Outages of reads and of writes are one kind. A harm that the scenario's later metrics show is
    left to the table, unless it is a violated guarantee, lost data or an outage.
    """
    asked = [*run.measures, *(metric.name for metric in headline_metrics(run.answer_form))]
    in_table = {_FAULT_WINDOW.sub("", name) for name in asked if name != asked[0]}
    by_kind: dict[str, list[tuple[Harm, str]]] = {}
    for column, name in zip(columns, names, strict=True):
        side = combine_seeds(column.sides)
        for harm in (*headline_harms(side), *harms_hidden_by_medians(side)):
            is_shown = any(_FAULT_WINDOW.sub("", metric) in in_table for metric in harm.metrics)
            is_omitted = is_shown or (harm.is_routine and run.answer_form)
            if harm.is_outage:
                by_kind.setdefault("outage", []).append((harm, name))
            elif harm.severity <= Severity.DATA_LOSS or not is_omitted:
                by_kind.setdefault(harm.kind, []).append((harm, name))
    return sorted(by_kind.values(), key=lambda cases: cases[0][0].severity)


def _describe_worst_harms(
    by_kind: Sequence[Sequence[tuple[Harm, str]]], names: Sequence[str]
) -> Iterator[str]:
    """Yield the worst case of each kind of harm, and who else lost data or violated a guarantee."""
    subject = ""  # of the previous sentence, if that names no other column
    for cases in by_kind:
        harm, name = max(cases, key=lambda case: case[0].size)
        others = [other for _, other in cases if other != name]
        previous, subject = subject, "" if others else name
        if not others:
            yield f"{'It' if name == previous else name} {harm.phrase}."
        elif harm.severity > Severity.DATA_LOSS:
            yield f"At worst, {name} {harm.phrase}."
        else:
            who = join_names(others, _NAMES_MAX)
            if len(others) > 1 and len(cases) == len(names):
                who = "All others"
            verb = "lost data" if harm.severity is Severity.DATA_LOSS else "had this problem"
            yield f"{name} {harm.phrase}. {who} also {verb}."


def _describe_ranges(
    metrics: Sequence[Metric], columns: Sequence[Column], names: Sequence[str]
) -> list[str]:
    """Return a sentence on each metric's lowest and highest value among the variants."""
    sentences = []
    for metric in metrics:
        figures = zip((column.series.figure(metric.path) for column in columns), names, strict=True)
        if ranked := sorted(
            (f.shown.value, name, f.text_with_frequency) for f, name in figures if f
        ):
            (low, low_name, low_text), (high, high_name, high_text) = ranked[0], ranked[-1]
            noun, _, qualifiers = upper_first(metric.label).partition(", ")
            subject = f"{noun} ({qualifiers})" if qualifiers else noun
            if low == high:
                sentences.append(f"{subject} did not differ between the variants: {low_text}.")
            else:
                lowest, highest = f"{low_text} with {low_name}", f"{high_text} with {high_name}"
                sentences.append(f"{subject} ranged from {lowest} to {highest}.")
    return sentences
