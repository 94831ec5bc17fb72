"""Renders the recommendation of ``replication decide`` for the terminal and as an HTML page."""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from replication.addons.decide.candidates import Candidate, leader_region
from replication.addons.decide.explain import (
    cautions,
    describe_side,
    describe_workload,
    explain_advice,
    format_with_range,
    headline,
    recommended_products,
    region_display_name,
)
from replication.addons.decide.partition import summarize_partition
from replication.addons.decide.products import Product, product_test_command, recommended_settings
from replication.addons.decide.recommend import Advice
from replication.addons.decide.trials import (
    CRASH,
    CRASH_WRITES,
    FAULT_FREE,
    Trial,
    summarize_metric,
)
from replication.analysis.metrics.lookup import format_metric
from replication.report.page import template_environment

# Rows of the table that compares all candidates: (label, trial, metric).
LATENCY_ROWS = (
    ("Write latency (median)", FAULT_FREE, "write-p50"),
    ("Read latency (median)", FAULT_FREE, "read-p50"),
)
REGIONAL_ROWS = (  # instead of LATENCY_ROWS, if there are several regions
    ("Write latency from the slowest region (median)", FAULT_FREE, "write-p50-by-region"),
    ("Read latency from the slowest region (median)", FAULT_FREE, "read-p50-by-region"),
)
ROWS = (
    ("Fraction of the load on the busiest node", FAULT_FREE, "busiest-node"),
    ("Write outage after a crash in these runs (median)", CRASH, "write-outage"),
)


@dataclass(frozen=True, slots=True)
class _Cell:
    """A result in the table of all designs, which links to the report of a run."""

    text: str
    trial: Trial
    metric: str = ""  # set if ``text`` is the value of this metric in that run
    title: str = ""

    @property
    def link(self) -> str:
        return f"{Path(self.trial.run.folder or '.').name}/report.html"


def terminal_lines(advice: Advice) -> list[str]:
    """Return the recommendation as lines of terminal output."""
    lines = [headline(advice), f"For {describe_workload(advice.work)}."]
    lines += [f"Note: {caution}" for caution in cautions(advice)]
    for answer in explain_advice(advice):
        lines += ["", answer.question, *(f"  {sentence}" for sentence in answer.sentences)]
    if rows := list(_product_rows(advice)):
        lines += ["", "Systems"]
    for product, settings, command in rows:
        lines.append(f"  {product.name}: {settings} ({product.source})")
        lines += [f"    test it: {command}"] if command else []
    return lines


def render_page(advice: Advice) -> str:
    """Return the recommendation as an HTML page, with relative links to the reports of its runs."""
    return (
        template_environment()
        .get_template("advice.html")
        .render(
            advice=advice,
            headline=headline(advice),
            workload=describe_workload(advice.work),
            cautions=list(cautions(advice)),
            answers=explain_advice(advice),
            systems=list(_product_rows(advice)),
            rows=_result_rows(advice),
            crash_writes=CRASH_WRITES,
            repeats=list(_reproduce_commands(advice)),
        )
    )


def linked_trials(advice: Advice) -> Iterator[Trial]:
    """Yield the runs that the page links to. Only these need a report."""
    return (cell.trial for cells in _result_rows(advice).values() for cell in cells)


def _result_rows(advice: Advice) -> dict[str, list[_Cell]]:
    """Return the rows of results by their labels, with one cell for each design."""
    rows: dict[str, list[_Cell]] = {}
    for candidate in advice.trials:
        for label, cell in _result_cells(advice, candidate):
            rows.setdefault(label, []).append(cell)
    return rows


def _result_cells(advice: Advice, candidate: Candidate) -> Iterator[tuple[str, _Cell]]:
    trials = advice.trials[candidate]
    latency_rows = REGIONAL_ROWS if len(advice.work.regions) > 1 else LATENCY_ROWS
    for label, trial, name in (*latency_rows, *ROWS):
        metric = summarize_metric(trials, trial, name)
        text = format_metric(name, metric.value)
        yield label, _Cell(text, metric.trial, name, format_with_range(metric))
    if partition := summarize_partition(advice.work, trials):
        region = region_display_name(leader_region(advice.work))
        for label, text in (
            ("its clients (median)", describe_side(partition.isolated)),
            ("other clients (median)", describe_side(partition.others)),
            ("acknowledged writes lost (most)", f"{partition.lost_writes:,}"),
        ):
            yield f"Partition isolates {region}: {label}", _Cell(text, partition.trial)


def _reproduce_commands(advice: Advice) -> Iterator[str]:
    """Yield the command that reproduces the first seed of each scenario of each design."""
    for trials in advice.trials.values():
        first: dict[str, str] = {}
        for trial in trials:
            first.setdefault(trial.name, trial.run.again)
        yield from first.values()


def _product_rows(advice: Advice) -> Iterator[tuple[Product, str, str]]:
    """Yield each recommended product with its settings and the command that tests it."""
    for product in recommended_products(advice, advice.advised):
        yield (
            product,
            recommended_settings(advice.work, product),
            product_test_command(advice.work, advice.advised, product),
        )
