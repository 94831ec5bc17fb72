"""The summary of one or more runs: headlines, the impact table, notes and expectations.

The Markdown for sharing and the HTML reports begin with these blocks. ``terminal_summary`` lays
them out for a terminal.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

from replication.analysis.findings import RunFindings
from replication.analysis.metrics.anomalies import has_occurred
from replication.analysis.metrics.control import headline_metrics
from replication.checker.findings import Verdict
from replication.plan.resolution.stretch import stretch_notice
from replication.report.documents.formats import join_units, sanitize_prose
from replication.report.documents.model import (
    Block,
    Bullets,
    Command,
    Heading,
    Paragraph,
    Span,
    Table,
    plain_text,
)
from replication.report.documents.series import Series
from replication.report.labels import table_rows
from replication.report.labels.commands import reproduce_commands, simulate_command
from replication.report.labels.database_check import database_commands
from replication.report.labels.run_setup import describe_setup
from replication.report.labels.shown_seed import runs_of_shown_seed
from replication.report.labels.variants import (
    ANSWERS_MAX,
    columns_of,
    group_by_variant,
    run_headline,
    split_controls,
    variant_headlines,
)
from replication.report.labels.verdicts import (
    VERDICT_STYLES,
    conclusion,
    describe_uncounted_timeouts,
    describe_verdict,
    name_expectations,
    variant_name,
)
from replication.report.notes.collect import collect_notes, note_paragraphs
from replication.report.sections.differences import difference_blocks
from replication.report.sections.impact_table import impact_rows, impact_table, named_rows
from replication.report.sections.phase_table import labelled_phases, phase_table
from replication.report.sections.variant_rows import partition_table, transposed_tables
from replication.wording.notes import Note, Priority

COLUMNS_MAX = 4  # of one table on a page; more variants are rows
_CONFIGURATIONS_MAX = 9  # of one system, below the table; the report's list of runs has all


def shared_summary(runs: Sequence[RunFindings]) -> Iterator[Block]:
    """Yield the summary to paste into an issue or a chat."""
    yield Heading(sanitize_prose(runs[0].question or runs[0].title))
    yield from headline_blocks(runs)
    yield Paragraph(describe_setup(*runs))
    yield from impact_tables(runs)
    yield from phase_blocks(runs)
    notes = collect_notes(runs)
    yield from note_paragraphs(notes, Priority.WARNING)
    yield from note_blocks(runs, notes)
    yield Paragraph(describe_source(runs))
    yield from command_blocks(runs)


def headline(run: RunFindings) -> str:
    """Return the sentences above the impact table of one run; "" if there is nothing to add."""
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
    if len(_compared_columns(runs)) > COLUMNS_MAX:
        answers_max = 1
    for name, text in variant_headlines(runs, answers_max):
        label = [Span(f"{name}:", "strong"), Span(" ")] if name else []
        if text:
            yield Paragraph([*label, Span(join_units(text))])


def named_metrics(run: RunFindings) -> list[str]:
    """Return the scenario's measures, and then the other results of its answer template."""
    in_template = [metric.name for metric in headline_metrics(run.answer_form)]
    return list(dict.fromkeys([*run.measures, *in_template]))


def _compared_columns(runs: Sequence[RunFindings]) -> list[Series]:
    # The metrics of a single run that failed would describe the failure.
    return [c.series for c in columns_of(runs) if len(runs) > 1 or not c.sides[0].problems]


def main_table(runs: Sequence[RunFindings]) -> Table:
    """Return the impact table, with a column for each system in each variant."""
    columns = _compared_columns(runs)
    if not columns:
        return Table([], [])
    table = impact_table(columns, named_metrics(runs[0]))
    if len(group_by_variant(split_controls(runs)[0])) == 1:
        return table
    return replace(table, note=f"{table.note} {_describe_settings(columns)}".strip())


def _fits_on_page(table: Table) -> bool:
    return len(table.columns) - 1 <= COLUMNS_MAX


def impact_tables(
    runs: Sequence[RunFindings], fits: Callable[[Table], bool] = _fits_on_page
) -> list[Table]:
    """Return ``main_table`` or, if its columns don't fit, tables with a row for each of them.

    The failures on each side of a partition follow if there are several variants.
    """
    table, columns = main_table(runs), _compared_columns(runs)
    tables = [table]
    if len(runs) > 1 and table.rows and not fits(table):
        *tables, last = transposed_tables(
            runs, columns, impact_rows(columns, named_metrics(runs[0]))
        )
        tables.append(
            replace(last, note=f"{plain_text(last.note)} {plain_text(table.note)}".strip())
        )
    if len(group_by_variant(split_controls(runs)[0])) > 1:
        tables += filter(None, [partition_table(columns)])
    return tables


def named_table(runs: Sequence[RunFindings], fits: Callable[[Table], bool]) -> Table:
    """Return only the scenario's own metrics, laid out as by ``impact_tables``."""
    columns = _compared_columns(runs)
    named = named_rows(columns, named_metrics(runs[0])) if columns else []
    table = table_rows.metrics_table(columns, named)
    if len(runs) == 1 or not named or fits(table):
        return table
    return next(transposed_tables(runs, columns, named))


def _describe_settings(columns: Sequence[Series]) -> str:
    """Return the settings of each system, with the variants that have them if those differ."""
    settings: dict[str, dict[str, list[str]]] = {}
    for column in columns:
        own = settings.setdefault(column.system, {})
        own.setdefault(column.runs[0].side.configuration, []).append(column.label)
    sentences = []
    for system, configurations in settings.items():
        if len(configurations) > _CONFIGURATIONS_MAX:
            continue
        for configuration, labels in configurations.items():
            variants = ", ".join(filter(None, labels)) if len(configurations) > 1 else ""
            name = f"{system} ({variants})" if variants else system
            if configuration:
                sentences.append(f"{name}: {configuration}.")
    return " ".join(sentences)


def phase_blocks(runs: Sequence[RunFindings]) -> Iterator[Table]:
    """Yield the phases of the seed that a summary shows, unless the runs are several variants.

    A single phase of all clients would only repeat the impact table.
    """
    shown = split_controls(runs_of_shown_seed(runs))[0]
    phases = [phase for _, phase in labelled_phases(shown[0])] if len(shown) == 1 else []
    is_needed = len(phases) > 1 or any(phase.groups for phase in phases)
    if is_needed and (table := phase_table(shown[0])):
        has_seeds = len({run.seed for run in runs}) > 1
        yield replace(table, title=f"Seed {shown[0].seed}") if has_seeds else table


def differences(runs: Sequence[RunFindings]) -> Iterator[Block]:
    """Yield by how much two systems differ over several seeds, in each row that is not all 0."""
    if len(runs) == 1:
        return
    columns = _compared_columns(runs)
    named, sides = named_metrics(runs[0]), table_rows.sides_of(columns)
    first_rows: dict[str, table_rows.Row] = {}
    for row in impact_rows(columns, named):
        if row.name in named or (row.metric and has_occurred(row.metric, sides)):
            first_rows.setdefault(row.name, row)
    yield from difference_blocks(runs, [*first_rows.values()])


def note_blocks(runs: Sequence[RunFindings], notes: Sequence[Note]) -> Iterator[Block]:
    """Yield what follows the table: differences, explanations, conclusion and expectations."""
    yield from differences(runs)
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
    yield from map(Paragraph, describe_uncounted_timeouts(judged))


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
