"""Groups the runs of a scenario into columns, one for each system in each variant."""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from urllib.parse import quote

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.headline.compose import build_headline, build_remarks
from replication.analysis.headline.lost_data import describe_lost_data
from replication.analysis.metrics.control import (
    control_run_name,
    describe_unaffected_metrics,
    headline_metrics,
)
from replication.analysis.metrics.lookup import combine_seeds
from replication.history.outline import PlaceNoun
from replication.report.documents.formats import HEADLINE_CHARACTERS_MAX, sanitize_prose
from replication.report.documents.series import Run, Series
from replication.report.labels.verdicts import variant_name

ANSWERS_MAX = 5  # more variants than this get one combined headline
_CONTROL = "control"


@dataclass(frozen=True, slots=True)
class Column:
    """The runs of one system in one variant, or their control runs: one for each seed."""

    variant: str
    series: Series
    runs: Sequence[RunFindings]
    is_control: bool = False

    @property
    def sides(self) -> list[SideFindings]:
        return [run.side for run in self.series.runs]


def split_controls(runs: Sequence[RunFindings]) -> tuple[list[RunFindings], list[RunFindings]]:
    """Return the runs with faults and their control runs; only control runs count as the former."""
    with_faults = [run for run in runs if not run.control]
    return (with_faults, [run for run in runs if run.control]) if with_faults else ([*runs], [])


def place_noun(runs: Iterable[RunFindings]) -> PlaceNoun:
    """Return "zone" if the nodes of all ``runs`` are placed in zones, and otherwise "region"."""
    nouns = {run.outline.place_noun for run in runs}
    return "zone" if nouns == {"zone"} else "region"


def group_by_variant(runs: Sequence[RunFindings]) -> dict[str, list[RunFindings]]:
    groups: dict[str, list[RunFindings]] = {}
    for run in runs:
        groups.setdefault(variant_name(run), []).append(run)
    return groups


def scenario_title(runs: Sequence[RunFindings]) -> str:
    """Return the title without the names of the variants; "" if the runs share none."""
    titles = {run.title for run in runs}
    if len(titles) > 1:
        titles = {title.rpartition(":")[0] for title in titles}
    return titles.pop() if len(titles) == 1 else ""


def report_link(run: RunFindings, stem: str = "report") -> str:
    return f"../{quote(Path(run.folder).name)}/{stem}.html" if run.folder else ""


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
    One that several variants share is labelled only with what they have in common.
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
        if label:
            label = sanitize_prose(own[0].side_labels.get(family, label))
        columns.append(Column(name, series_of(own, family, label), own))
        wanted = control_run_name(own[0].name)
        if paired := [run for run in controls if run.name == wanted and family in run.sides]:
            series = series_of(paired, family, f"{label} ({_CONTROL})" if label else _CONTROL)
            columns.append(Column(name, series, paired, is_control=True))
    return columns


def swept_setting(labels: Sequence[str]) -> tuple[str, list[str]]:
    """Return the setting that all variants of a sweep change, and their values of it.

    The variants of a sweep are named like "timeout=1s". Any other labels are returned unchanged.
    """
    varied = [label for label in labels if label not in ("", _CONTROL)]
    names = {label.partition("=")[0] for label in varied}
    if len(names) != 1 or not all(label.count("=") == 1 for label in varied):
        return "", [*labels]
    return names.pop(), [label.rpartition("=")[2] for label in labels]


def run_headline(run: RunFindings) -> str:
    """Return the headline of one run. The text of a template is taken as it was stored."""
    return _sanitize_headline(run.answer if run.answer_form else build_headline("", run.sides))


def variant_headlines(
    all_runs: Sequence[RunFindings], answers_max: int = ANSWERS_MAX
) -> list[tuple[str, str]]:
    """Return (variant name, headline) pairs, computed from the runs of all seeds.

    Variants share one headline, whose name is "" and which has no figures, unless there is an
    answer template and they are at most ``answers_max``. Runs that only differ in the system share
    one too. The headline of a fault-free control run follows that of its run with faults.
    """
    columns, groups = columns_of(all_runs), group_by_variant(split_controls(all_runs)[0])
    compared = [column for column in columns if not column.is_control]
    run = all_runs[0]
    by_system = all("=" in column.variant and not column.series.label for column in compared)
    if len(groups) > (answers_max if run.answer_form or by_system else 1):
        return [("", text) for text in _headlines(run, columns, has_figures=False)]
    if len(groups) > 1 and by_system:
        return [("", text) for text in _headlines(run, columns)]
    listed = []
    for name, runs in groups.items():
        own = [c for family in runs[0].sides for c in columns if c.series.family == family]
        first, *rest = _headlines(runs[0], [column for column in own if column.variant == name])
        if len(runs) == 1 and not rest:
            first = run_headline(runs[0])
        listed += [(name if len(groups) > 1 else "", first), *(("", text) for text in rest)]
    return listed


def loss_headline(runs: Sequence[RunFindings], omitted: Sequence[str] = ()) -> str:
    """Return only the sentences on lost data, for an output without the headline; "" for none."""
    sides = []
    for column in columns_of(runs):
        sides.append(replace(combine_seeds(column.sides), title=column.series.full_name))
    return _sanitize_headline(" ".join(describe_lost_data(sides, omitted)))


def _sanitize_headline(text: str) -> str:
    return sanitize_prose(text, HEADLINE_CHARACTERS_MAX)


def _headlines(
    run: RunFindings, columns: Sequence[Column], *, has_figures: bool = True
) -> list[str]:
    """Return the headline of ``columns``, then that of their control runs, if there are any."""
    sides: dict[str, SideFindings] = {}
    controls: dict[str, SideFindings] = {}
    for column in columns:
        key, side = f"{column.variant} {column.series.family}", combine_seeds(column.sides)
        if column.is_control:
            controls[key] = replace(side, title=sides[key].title)
        else:
            sides[key] = side if has_figures else replace(side, title=column.series.full_name)
    metrics = headline_metrics(run.answer_form, run.measures[:1])
    unchanged = describe_unaffected_metrics(metrics, ((sides[n], c) for n, c in controls.items()))
    if has_figures:
        headline = build_headline(run.answer_form, sides)
    else:
        headline = build_remarks(run.answer_form, sides, headline_metrics("", run.measures))
    texts = [" ".join(filter(None, [headline, *unchanged]))]
    if controls:
        texts.append(build_headline(run.answer_form if has_figures else "", controls))
    return [*map(_sanitize_headline, texts)]
