"""The summary of one or more runs: headlines, main metrics, notes and expectations.

The Markdown for sharing and the HTML reports begin with these blocks. ``terminal_summary`` lays
them out for a terminal.
"""

from collections.abc import Iterator, Sequence

from replication.analysis.findings import RunFindings
from replication.analysis.metrics.anomalies import WORKLOAD_ANOMALIES, catalogued, has_occurred
from replication.analysis.metrics.control import headline_metrics
from replication.analysis.metrics.lookup import metric_value, with_companions
from replication.checker.findings import Verdict
from replication.plan.stretch import stretch_notice
from replication.report.documents.formats import join_units, sanitize_prose
from replication.report.documents.model import (
    Block,
    Bullets,
    Cell,
    Command,
    Heading,
    Paragraph,
    Span,
    Table,
)
from replication.report.documents.series import Series
from replication.report.pages import rows
from replication.report.pages.commands import reproduce_commands, simulate_command
from replication.report.pages.database_check import database_commands
from replication.report.pages.differences import difference_blocks
from replication.report.pages.notes import collect_notes, note_paragraphs
from replication.report.pages.phase_table import phase_table
from replication.report.pages.run_setup import describe_setup
from replication.report.pages.variants import (
    ANSWERS_MAX,
    columns_of,
    split_controls,
    variant_headlines,
)
from replication.report.pages.verdicts import (
    VERDICT_STYLES,
    conclusion,
    describe_verdict,
    name_expectations,
    variant_name,
)
from replication.wording.notes import Note, Priority

COLUMNS_MAX = 5  # of variants on a page
# The rows below the table of phases. Those of the second list appear if a system has more than 0.
_TOTALS = ("lost-writes", "lost-updates", "stale-reads")
_OTHER_TOTALS = (
    *map(catalogued, ("split-brains", "siblings-left", "refused-conflicts")),
    *WORKLOAD_ANOMALIES,
)


def shared_summary(runs: Sequence[RunFindings]) -> Iterator[Block]:
    """Yield the summary to paste into an issue or a chat."""
    yield Heading(sanitize_prose(runs[0].question or runs[0].title))
    yield from headline_blocks(runs)
    if len(runs) == 1:
        yield Paragraph(describe_setup(runs[0]))
        yield from result_tables(runs[0])
    else:
        yield main_table(runs)
    notes = collect_notes(runs)
    yield from note_paragraphs(notes, Priority.WARNING)
    yield from note_blocks(runs, notes)
    yield Paragraph(describe_source(runs))
    yield from command_blocks(runs)


def headline(run: RunFindings) -> str:
    return f"{stretch_notice([run.stretch])} {run.answer or describe_verdict(run)}".lstrip()


def headline_blocks(runs: Sequence[RunFindings], answers_max: int = ANSWERS_MAX) -> Iterator[Block]:
    """Yield the headlines; more than ``answers_max`` variants share one. 1 is the shortest form."""
    if len(runs) == 1:
        yield Paragraph(Span(headline(runs[0]), "strong"))
        return
    if notice := stretch_notice(run.stretch for run in runs):
        factors = {variant_name(run): run.stretch for run in split_controls(runs)[0]}
        listed = ", ".join(f"{name}: {factor}" for name, factor in factors.items())
        lists_factors = len({*factors.values()}) > 1 and answers_max > 1
        yield Paragraph(f"{notice} Factors: {listed}." if lists_factors else notice)
    for name, text in variant_headlines(runs, answers_max):
        label = [Span(f"{name}:", "strong"), Span(" ")] if name else []
        if text:
            yield Paragraph([*label, Span(join_units(text))])


def named_metrics(run: RunFindings, columns: Sequence[Series]) -> list[str]:
    """Return the metrics that the scenario names, with those that they would mislead without."""
    sides = [each.side for column in columns for each in column.runs]
    return with_companions(_asked_metrics(run), sides)


def _asked_metrics(run: RunFindings) -> list[str]:
    """Return the scenario's measures, and then the other results of its answer template."""
    in_template = [metric.name for metric in headline_metrics(run.answer_form)]
    return list(dict.fromkeys([*run.measures, *in_template]))


def main_metrics(runs: Sequence[RunFindings]) -> tuple[list[Series], list[list[rows.Row]]]:
    """Return a column for each system in each variant, and the rows of each main metric."""
    # The metrics of a single run that failed would describe the failure.
    columns = [c.series for c in columns_of(runs) if len(runs) > 1 or not c.sides[0].problems]
    groups = rows.headline_groups(columns, named_metrics(runs[0], columns)) if columns else []
    if len(runs) > 1 and has_unreliable_timing(runs):
        groups.insert(0, [*rows.unreliable_timing_rows(columns)])
    return columns, groups


def result_tables(run: RunFindings) -> list[Table]:
    """Return the phases of one run, and then its totals with the metrics that its scenario names.

    A run without phases has only the main metrics.
    """
    phases = phase_table(run)
    if phases is None:
        columns, groups = main_metrics([run])
        metrics = [row for group in groups for row in group]
        return [rows.metrics_table(columns, metrics, with_settings=False)]
    columns = [column.series for column in columns_of([run]) if not column.sides[0].problems]
    sides = [column.runs[0].side for column in columns]
    names = [name for name in _TOTALS if any(metric_value(s, name) is not None for s in sides)]
    names += [metric.name for metric in _OTHER_TOTALS if has_occurred(metric, sides)]
    names += named_metrics(run, columns)
    groups = rows.metric_groups(columns, names)
    metrics = [row for group in groups for row in group]
    return [phases, rows.metrics_table(columns, metrics, with_settings=False)]


def main_table(runs: Sequence[RunFindings]) -> Table:
    """Return the main metrics, with a column for each system in each variant.

    With more than ``COLUMNS_MAX`` of those, each is a row instead.
    """
    columns, groups = main_metrics(runs)
    metrics = [row for group in groups for row in group]
    if len(columns) <= COLUMNS_MAX:
        return rows.metrics_table(columns, metrics)
    settings = dict.fromkeys((c.system, c.runs[0].side.configuration) for c in columns)
    is_shared = len(settings) == len({column.system for column in columns}) < len(columns)
    lines: list[list[Cell]] = [
        [
            [column.name, Span("" if is_shared else column.runs[0].side.configuration, "note")],
            *([row.cells[index]] for row in metrics),
        ]
        for index, column in enumerate(columns)
    ]
    note = " ".join(f"{system}: {text}." for system, text in settings if text and is_shared)
    return Table(["", *(row.label for row in metrics)], lines, "", note, "numbers")


def note_blocks(runs: Sequence[RunFindings], notes: Sequence[Note]) -> Iterator[Block]:
    """Yield what follows the table: differences, explanations, conclusion and expectations."""
    if len(runs) > 1:
        yield from difference_blocks(runs, [group[0] for group in main_metrics(runs)[1]])
    yield from note_paragraphs(notes, Priority.EXPLANATION)
    judged, _ = split_controls(runs)
    if text := conclusion(judged):
        yield Paragraph(text)
    if expectations := name_expectations(judged):
        lines = [
            Span(text, "" if verdict is Verdict.VALID else VERDICT_STYLES[verdict])
            for verdict, text in expectations
        ]
        yield Bullets(lines, marked=False)


def has_unreliable_timing(runs: Sequence[RunFindings]) -> bool:
    return any(side.has_unreliable_timing for run in runs for side in run.sides.values())


def describe_source(runs: Sequence[RunFindings]) -> str:
    """Return a sentence that says whether these results were measured or simulated."""
    simulated = {side.simulated for run in runs for side in run.sides.values()}
    if len(simulated) > 1:
        return "Partly measured on real processes and partly simulated."
    if simulated == {True}:
        return "Simulated: virtual time, network and disk."
    return "Measured on real processes."


def advice_blocks(runs: Sequence[RunFindings]) -> Iterator[Block]:
    """Yield the commands that give a better answer: after a busy machine, or a model's warning."""
    yield from (Command(command, "Check on the database") for command in database_commands(runs))
    if has_unreliable_timing(runs) and (command := simulate_command(runs)):
        yield Command(command, "Try")


def command_blocks(runs: Sequence[RunFindings]) -> Iterator[Block]:
    return (Command(command, "Reproduce") for command in reproduce_commands(runs))
