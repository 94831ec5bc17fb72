"""A chart of the kind "impact": tables that list each run with its plain counts."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from replication.analysis.request_counts import Kind
from replication.report.documents.figure_cells import run_link
from replication.report.documents.figures import (
    UNKNOWN_OUTAGES,
    Absence,
    Amount,
    Fraction,
    Value,
    is_nothing,
)
from replication.report.documents.model import Cell, Span, Table
from replication.report.documents.series import Series, not_modelled_notes
from replication.report.documents.tables import source_note
from replication.report.labels.wrong_data import WRONG_DATA, describe_uncounted_stale_reads
from replication.report.sections.phase_rows import latency_statistic
from replication.suite.definition.schema import ChartTable
from replication.suite.report.impact.fault_cases import fault_cases, skipped_series
from replication.suite.report.impact.observations import (
    Observation,
    Side,
    anomaly_metrics,
    observe,
)
from replication.suite.results import Results
from replication.wording.amounts import format_exact_duration
from replication.wording.phrases import join_names, lower_first

_KINDS: tuple[Kind, ...] = ("writes", "reads")
# The fields of ``RequestCounts``, by their headings.
_OUTCOMES = {"failed": "failed", "given up": "given_up", "slow": "slow", "late": "late"}
_EXPLANATIONS = {
    "given up": "An update is given up if every attempt met a conflict.",
    "late": "A late request was answered only after the fault.",
}
_ANOMALY_NAMES = {
    "lost-updates": "lost updates",
    "money-left": "error in the final total of all accounts",
}
_Row = tuple[Observation, Mapping[str, Value]]  # the figures are by their headings


def impact_tables(chart: ChartTable, results: Results, title: str, caption: str) -> list[Table]:
    """Return the tables of the writes, of the reads, and of the anomalies of the whole runs."""
    cases = fault_cases(chart, results)
    observations = [*observe(cases)]
    all_series = [case.series for case in cases]
    notes = [source_note([*all_series, *skipped_series(chart, results)])]
    notes += not_modelled_notes(series for series in all_series if series.runs)
    note = " ".join(filter(None, [*notes, caption]))
    if not observations:
        return [Table([""], [], title, note, "numbers")]
    tables = [*_request_tables(observations), _anomaly_table(observations, note)]
    if title:
        tables = [replace(each, title=f"{title}: {lower_first(each.title)}") for each in tables]
    return tables


def impact_metrics(chart: ChartTable, results: Results) -> Iterator[tuple[Series, str]]:
    """Yield the metrics of the whole run that correspond to the tables' figures."""
    for case in fault_cases(chart, results):
        if case.fault:
            for metric in "write-outage", "unserved-writes", "lost-writes":
                yield case.series, metric


def name_anomaly(metric: str) -> str:
    return _ANOMALY_NAMES.get(metric) or lower_first(WRONG_DATA[metric])


def _request_tables(observations: Sequence[Observation]) -> Iterator[Table]:
    statistic = latency_statistic([each.run.side for each in observations])
    for kind in _KINDS:
        rows = [(each, _request_figures(each, kind, statistic)) for each in observations]
        if all(figures["total"] is Absence.NOT_APPLICABLE for _, figures in rows):
            continue
        headings = [name for name in rows[0][1] if name not in _EXPLANATIONS or _occurs(name, rows)]
        note = " ".join(_explain_requests(headings, rows))
        title = f"{kind.title()} during the fault"
        yield Table(["", *headings], _lines(rows, headings), title, note, "numbers")


def _request_figures(observation: Observation, kind: Kind, statistic: str) -> dict[str, Value]:
    figures = {"total": observation.count(kind, "count")}
    for heading, outcome in _OUTCOMES.items():
        figures[heading] = observation.count(kind, outcome)
    figures["outage"] = observation.outage(kind)
    figures[f"{statistic} latency"] = observation.latency(kind, statistic)
    return figures


def _occurs(heading: str, rows: Sequence[_Row]) -> bool:
    values = (figures[heading] for _, figures in rows)
    return any(not (isinstance(value, Absence) or is_nothing(value)) for value in values)


def _explain_requests(headings: Sequence[str], rows: Sequence[_Row]) -> Iterator[str]:
    """Yield the sentences without which a figure would be misunderstood."""
    sides = [observation.run.side for observation, _ in rows]
    limits = dict.fromkeys(format_exact_duration(side.slow_request_ns) for side in sides)
    yield f"A request is slow above {join_names([*limits], None, 'or')}."
    yield "The latency is that of the successful requests."
    yield from (text for heading, text in _EXPLANATIONS.items() if heading in headings)
    if any(figures["outage"] is Absence.UNKNOWN for _, figures in rows):
        yield UNKNOWN_OUTAGES
    if any(side.closed_loop for side in sides):
        yield "A client that waits sends nothing, so the failures understate an outage."


def _anomaly_table(observations: Sequence[Observation], last_note: str) -> Table:
    """Return the runs that had lost or stale data, or failures outside of their faults."""
    metrics = dict.fromkeys(["lost-writes", *anomaly_metrics(observations), "stale-reads"])
    names = {metric: name_anomaly(metric) for metric in metrics}
    rows: list[_Row] = []
    for each in observations:
        figures = {name: each.anomaly(metric) for metric, name in names.items()}
        for kind in _KINDS:
            figures[f"{kind} failed before or after"] = each.failed_outside(kind)
        rows.append((each, figures))
    headings = [name for name in rows[0][1] if name in names.values() or _occurs(name, rows)]
    affected = [row for row in rows if not all(map(is_nothing, row[1].values()))]
    notes = []
    if len(affected) < len(rows):
        notes.append(f"No {'other ' if affected else ''}run had lost or stale data.")
    if any(each.side is not Side.ALL for each, _ in affected):
        notes.append("What only the final state shows is in the row of the isolated clients.")
    notes += describe_uncounted_stale_reads([each.run.side for each in observations])
    note = " ".join(filter(None, [*notes, last_note]))
    return Table(["", *headings], _lines(affected, headings), "In the whole run", note, "numbers")


def _lines(rows: Sequence[_Row], headings: Sequence[str]) -> list[list[Cell]]:
    """Return the rows below a heading for each kind of fault, and one for each of its cases."""
    faults: dict[str, dict[tuple[str, str], list[_Row]]] = {}
    for row in rows:
        case, side = row[0].case, row[0].side
        fault = ", ".join(filter(None, [case.group, case.fault_name, side]))
        name = ", ".join(filter(None, [case.design, case.target]))
        faults.setdefault(fault, {}).setdefault((case.case_id, name), []).append(row)
    blanks = [""] * len(headings)
    lines: list[list[Cell]] = []
    for fault, cases in faults.items():
        lines.append([Span(fault, "strong"), *blanks])
        for (_, name), members in cases.items():
            lines.append([Span(name, indent=1), *blanks])
            for observation, figures in members:
                cells = (_cell(figures[heading], observation) for heading in headings)
                lines.append([Span(_label(observation), indent=2), *cells])
    return lines


def _label(observation: Observation) -> str:
    findings, phase = observation.run.side, observation.part.phase
    parts = [f"seed {findings.seed}", observation.case.name_nodes(findings)]
    if phase and sum(each.has_fault for each in findings.phases) > 1:
        parts.append(phase.name)
    return ", ".join(filter(None, parts))


def _cell(value: Value, observation: Observation) -> Span:
    if isinstance(value, Absence):
        return Span(str(value), "note")
    # The first column has the total of each count.
    shown = Amount("unserved-writes", value.count) if isinstance(value, Fraction) else value
    return run_link(str(shown), observation.run, is_detail=is_nothing(value))
