"""The summary of one or more runs: headlines, the setup, the table, notes and expectations.

The Markdown for sharing and the HTML reports begin with these blocks. ``terminal_summary`` has a
shorter form.
"""

from collections.abc import Iterator, Sequence

from replication.analysis.findings import RunFindings
from replication.analysis.metrics.anomalies import has_occurred
from replication.analysis.metrics.control import headline_metrics
from replication.checker.findings import Verdict
from replication.plan.metrics import Metric
from replication.plan.quantity import LowerBound
from replication.plan.resolution.stretch import stretch_notice
from replication.report.documents.formats import sanitize_prose
from replication.report.documents.model import (
    Block,
    Bullets,
    Command,
    Heading,
    Paragraph,
    Span,
    Table,
)
from replication.report.documents.series import Series
from replication.report.labels.commands import reproduce_commands, simulate_command
from replication.report.labels.database_check import database_commands
from replication.report.labels.figure_rows import sides_of
from replication.report.labels.leaders import describe_leaders
from replication.report.labels.run_setup import setup_facts
from replication.report.labels.variants import (
    ANSWERS_MAX,
    columns_of,
    run_headline,
    split_controls,
    variant_headlines,
)
from replication.report.labels.verdicts import (
    VERDICT_STYLES,
    describe_kept_guarantees,
    describe_verdict,
    name_expectations,
    state_verdict,
    variant_name,
)
from replication.report.notes.collect import collect_notes, note_paragraphs
from replication.report.notes.scope import loss_commands
from replication.report.sections.absent_anomalies import describe_absent
from replication.report.sections.differences import difference_blocks
from replication.report.sections.mechanism_trace import trace_answer, trace_blocks
from replication.report.sections.metric_rows import named_values, summary_metrics
from replication.report.sections.run_table import explain_figures, full_table
from replication.report.sections.variant_table import variant_tables
from replication.wording.notes import Note, Priority
from replication.wording.printable import join_units

COLUMNS_MAX = 4  # of the table with phases; more variants are rows


def shared_summary(runs: Sequence[RunFindings]) -> Iterator[Block]:
    """Yield the summary to paste into an issue or a chat."""
    yield Heading(sanitize_prose(runs[0].question or runs[0].title))
    yield from trace_answer(runs)
    yield from headline_blocks(runs)
    yield from trace_blocks(runs)
    notes = collect_notes(runs)
    yield from note_paragraphs(notes, Priority.WARNING)
    yield setup_facts(runs, with_faults=has_many_columns(runs))
    yield variant_table(runs) if has_many_columns(runs) else main_table(runs)
    yield from note_blocks(runs, notes)
    yield from command_blocks(runs)


def headline(run: RunFindings) -> str:
    """Return the sentences above the table of one run; "" if there is nothing to add."""
    text = run_headline(run) if run.answer else describe_verdict(run)
    return f"{stretch_notice([run.stretch])} {text}".strip()


def headline_blocks(runs: Sequence[RunFindings], answers_max: int = ANSWERS_MAX) -> Iterator[Block]:
    """Yield the headlines; more than ``answers_max`` variants share one. 1 is the shortest form.

    So do variants that are the rows of a page's tables, whose figures they would only repeat.
    """
    if len(runs) == 1:
        if text := headline(runs[0]):
            yield Paragraph(Span(text, "strong"))
        return
    if notice := stretch_notice(run.stretch for run in runs):
        factors = {variant_name(run): run.stretch for run in split_controls(runs)[0]}
        listed = ", ".join(f"{name}: {factor}" for name, factor in factors.items())
        lists_factors = len({*factors.values()}) > 1 and answers_max > 1
        yield Paragraph(f"{notice} Factors: {listed}." if lists_factors else notice)
    if has_many_columns(runs):
        answers_max = 1
    for name, text in variant_headlines(runs, answers_max):
        label = [Span(f"{name}:", "strong"), Span(" ")] if name else []
        if text:
            yield Paragraph([*label, Span(join_units(text))])


def named_metrics(run: RunFindings) -> list[str]:
    """Return the scenario's measures, and then the other results of its answer template."""
    in_template = [metric.name for metric in headline_metrics(run.answer_form)]
    return list(dict.fromkeys([*run.measures, *in_template]))


def compared_columns(runs: Sequence[RunFindings]) -> list[Series]:
    # The metrics of a single run that failed would describe the failure.
    return [c.series for c in columns_of(runs) if len(runs) > 1 or not c.sides[0].problems]


def has_many_columns(runs: Sequence[RunFindings]) -> bool:
    return len(compared_columns(runs)) > COLUMNS_MAX


def main_table(runs: Sequence[RunFindings]) -> Table:
    """Return the table with a column for each system in each variant, and rows for each phase."""
    columns = compared_columns(runs)
    if not columns:
        return Table([], [])
    return full_table(runs, columns, named_metrics(runs[0]))


def variant_table(runs: Sequence[RunFindings]) -> Table:
    """Return the table with a row for each variant."""
    columns, named = compared_columns(runs), named_metrics(runs[0])
    notes = [*describe_absent(columns, named), *explain_figures(sides_of(columns))]
    return variant_tables(columns, named, notes)[0]


def differences(runs: Sequence[RunFindings], *, only_named: bool = False) -> Iterator[Block]:
    """Yield by how much two systems differ over several seeds, in each metric that is not 0."""
    if len(runs) == 1:
        return
    columns = compared_columns(runs)
    named, sides = named_metrics(runs[0]), sides_of(columns)
    metrics: dict[str, Metric] = {}
    names = named if named and only_named else summary_metrics(columns, named)
    for found in named_values(columns, names):
        metric = found.metric
        is_bound = any(isinstance(value, LowerBound) for own in found.values for value in own)
        if (
            all(found.values)
            and not is_bound
            and (metric.name in named or has_occurred(metric, sides))
        ):
            metrics.setdefault(metric.name, metric)
    yield from difference_blocks(runs, [*metrics.values()])


def note_blocks(runs: Sequence[RunFindings], notes: Sequence[Note]) -> Iterator[Block]:
    """Yield what follows the table: leaders, differences, explanations and the verdict."""
    if not has_many_columns(runs):
        yield from describe_leaders(runs)
    yield from differences(runs)
    yield from note_paragraphs(notes, Priority.EXPLANATION)
    judged, _ = split_controls(runs)
    yield Paragraph(" ".join([*state_verdict(judged), *describe_kept_guarantees(judged)]))
    if expectations := name_expectations(judged):
        lines = [
            Span(text, "" if verdict is Verdict.VALID else VERDICT_STYLES[verdict])
            for verdict, text in expectations
        ]
        yield Bullets(lines, marked=False)


def has_unreliable_timing(runs: Sequence[RunFindings]) -> bool:
    return any(side.has_unreliable_timing for run in runs for side in run.sides.values())


def advice_blocks(runs: Sequence[RunFindings]) -> Iterator[Block]:
    """Yield the commands that give a better answer than a model, a busy machine or a lucky run."""
    yield from (Command(command, "Provoke a loss") for command in loss_commands(runs))
    yield from (Command(command, "Check on the database") for command in database_commands(runs))
    if has_unreliable_timing(runs) and (command := simulate_command(runs)):
        yield Command(command, "Try")


def command_blocks(runs: Sequence[RunFindings]) -> Iterator[Block]:
    return (Command(command, "Reproduce") for command in reproduce_commands(runs))
