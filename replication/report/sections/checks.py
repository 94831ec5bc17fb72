"""The result of each check on each system: verdict, coverage and the evidence of violations."""

from collections.abc import Iterator

from markupsafe import Markup

from replication.analysis.check_selection import NOT_CHECKED
from replication.analysis.checks import CHECKS, freshness
from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.withheld import NOT_MODELLED, withheld_reason
from replication.checker.findings import Coverage, Finding, Verdict, Witness
from replication.report.charts.plot import scrollable
from replication.report.charts.witness_chart import draw_witness, witness_anchor
from replication.report.documents.formats import format_time, verdict_mark
from replication.report.documents.model import (
    Block,
    Bullets,
    Cell,
    Chart,
    Heading,
    Paragraph,
    Span,
    Table,
)
from replication.report.labels.verdicts import VERDICT_STYLES
from replication.wording.phrases import pluralize

_OPERATIONS_SHOWN_MAX = 8
_VERDICTS_NOTE = (
    "PASS and FAIL apply to a system's guarantees. A check marked ○ is not guaranteed by that "
    "system, and is informational only. UNKNOWN is never a pass."
)
_CONSISTENCY_MODELS_NOTE = (
    "The consistency models that each cluster satisfied, regardless of its guarantees. From "
    "weakest to strongest: eventual consistency, the four session guarantees, causal, sequential, "
    "linearizable. Each implies the weaker ones."
)


def by_importance(run: RunFindings) -> list[tuple[SideFindings, Finding]]:
    """Return all results: violated guarantees, undecided ones, other anomalies, then passes."""

    def rank(finding: Finding) -> tuple[bool, bool, bool]:
        verdict = finding.verdict
        return verdict is Verdict.VALID, not finding.promised, verdict is not Verdict.VIOLATED

    results = [(side, finding) for side in run.sides.values() for finding in side.findings.values()]
    return sorted(results, key=lambda result: rank(result[1]))


def verdict_tables(run: RunFindings) -> Iterator[Table]:
    """Yield the verdicts of the checks, and the consistency models that each side satisfied."""
    sides = run.sides.values()
    columns = ["", *(side.title for side in sides)]
    titles = {check: finding.title for side in sides for check, finding in side.findings.items()}
    unchecked = {check for side in sides for check in side.unchecked}
    titles |= {check.name: check.title for check in CHECKS if check.name in unchecked}
    rows = [
        [title, *(_verdict_cell(side, check) for side in sides)] for check, title in titles.items()
    ]
    yield Table(columns, rows, "Verdicts", _VERDICTS_NOTE, "numbers")
    if any(side.ladder.rungs for side in sides):
        strongest = [_model_cell(side, side.ladder.strongest) for side in sides]
        violated = [_model_cell(side, side.ladder.broke) for side in sides]
        rows = [["Strongest model satisfied", *strongest], ["Weakest model violated", *violated]]
        yield Table(columns, rows, "Consistency models", _CONSISTENCY_MODELS_NOTE, "numbers")


def _model_cell(side: SideFindings, title: str | None) -> str:
    """Return the cell for one of a side's consistency models."""
    if withheld_reason(side, "linearizability"):
        return NOT_MODELLED
    if side.unchecked:
        return NOT_CHECKED
    return title or "none" if side.ladder.rungs else ""


def _verdict_cell(side: SideFindings, check: str) -> Cell:
    finding = side.findings.get(check)
    if finding is None:
        if withheld_reason(side, check):
            return NOT_MODELLED
        return NOT_CHECKED if check in side.unchecked else "not applicable"
    if finding.verdict is not Verdict.VIOLATED:
        checked = f", {finding.coverage.judged:,} checked"
        if unchecked := _describe_unchecked_reads(side, finding):
            checked += f"; {unchecked}"
        return _mark(finding, checked)
    amount = max(finding.violations, len(finding.witnesses))
    return _mark(finding, f", {pluralize(amount, 'violation')}" if amount else "")


def _describe_unchecked_reads(side: SideFindings, finding: Finding) -> str:
    """Return the stale reads of the summary if the check of strong reads found none, or ""."""
    stale = side.staleness.stale
    if finding.check != freshness.CHECK.name or finding.verdict is Verdict.VIOLATED or not stale:
        return ""
    return f"it does not cover the {pluralize(stale, 'stale read')}"


def _mark(finding: Finding, detail: str = "") -> Span:
    style = VERDICT_STYLES[finding.verdict] if finding.promised else "informational"
    return Span(verdict_mark(finding.verdict, finding.promised) + detail, style)


def has_own_section(finding: Finding) -> bool:
    """Return whether a check found a violation, or could not decide on a guarantee."""
    is_undecided = finding.verdict is Verdict.UNKNOWN and finding.promised
    return finding.verdict is Verdict.VIOLATED or is_undecided


def violation_blocks(run: RunFindings) -> Iterator[Block]:
    """Yield each check that found a violation, or could not decide on a guarantee."""
    for side, finding in by_importance(run):
        if not has_own_section(finding):
            continue
        title = f" {side.title}: {finding.title}{'' if finding.promised else ' (not guaranteed)'}"
        yield Heading([_mark(finding), Span(title)], 3)
        yield Paragraph(finding.summary)
        for number, witness in enumerate(finding.witnesses, 1):
            place = describe_place(side, witness)
            line = [Span(witness.words), Span(f" ({place})" if place else "", "note")]
            yield Paragraph(line, anchor=witness_anchor(side, finding, number))
            yield from [Bullets(witness.causes)] if witness.causes else []
            if witness.picture:
                yield Chart("", scrollable(Markup(draw_witness(side, witness.picture))))
        notes = (describe_omitted(finding), *finding.coverage.notes)
        yield from (Paragraph(note, "small") for note in notes if note)


def coverage_table(run: RunFindings) -> Table:
    rows: list[list[Cell]] = [
        [
            f"{side.title}: {finding.title}",
            [
                _mark(finding),
                "; ".join(
                    filter(None, (finding.summary, _describe_unchecked_reads(side, finding)))
                ),
            ],
            Span(describe_coverage(finding.coverage), "note"),
            f"{finding.seconds:.2f} s",
        ]
        for side, finding in by_importance(run)
    ]
    return Table(["Check", "Result", "Coverage", "Time to check"], rows, "Coverage of the checks")


def first_violation_link(run: RunFindings) -> Span | None:
    """Return a link to the earliest violated guarantee, or else to the earliest other anomaly."""
    candidates = [
        (
            not finding.promised,
            witness.at_ns is None,
            (witness.at_ns or 0) - side.load_start_ns,
            anchor,
        )
        for side, finding in by_importance(run)
        if finding.verdict is Verdict.VIOLATED
        for number, witness in enumerate(finding.witnesses, 1)
        for anchor in [witness_anchor(side, finding, number)]
    ]
    if not candidates:
        return None
    is_anomaly, _, _, anchor = min(candidates)
    text = "See the first anomaly" if is_anomaly else "See the first violated guarantee"
    return Span(text, href=f"#{anchor}")


def describe_place(side: SideFindings, witness: Witness) -> str:
    """Return where a violation happened: "key k7; at 4.312 s; operations 512, 518"."""
    places = [] if witness.key is None else [f"key {witness.key}"]
    if witness.at_ns is not None:
        places.append(f"at {format_time(witness.at_ns, side.load_start_ns)}")
    if witness.operations:
        listed = ", ".join(map(str, witness.operations[:_OPERATIONS_SHOWN_MAX]))
        rest = ", …" if len(witness.operations) > _OPERATIONS_SHOWN_MAX else ""
        places.append(f"operations {listed}{rest}")
    return "; ".join(places)


def describe_omitted(finding: Finding) -> str:
    """Return a note such as "and 12 more violations", or "" if none or all have a witness."""
    hidden = finding.violations - len(finding.witnesses)
    return f"and {pluralize(hidden, 'more violation')}" if finding.witnesses and hidden > 0 else ""


def describe_coverage(coverage: Coverage) -> str:
    phrases = [
        f"{pluralize(coverage.judged, 'operation')} checked",
        pluralize(coverage.keys, "key") if coverage.keys else "",
        ", ".join(f"{amount:,} {name}" for name, amount in coverage.by_outcome.items()),
        ", ".join(f"{amount:,} {name}" for name, amount in coverage.by_kind.items()),
        *(f"{n:,} acknowledged during fault {fault}" for fault, n in coverage.by_fault.items()),
        *(
            f"{amount:,} acknowledged to the clients on one side ({side})"
            for side, amount in coverage.by_side.items()
        ),
        coverage.smallest,
    ]
    return "; ".join(filter(None, phrases))
