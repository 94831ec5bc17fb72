"""The claims of a suite with their verdicts, as a table and as evidence for each verdict."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from replication.analysis.intervals import SAMPLES_MIN
from replication.experiments.suite.claims import (
    ClaimVerdict,
    Outcome,
    claims_about_the_systems,
    judge_claim,
)
from replication.experiments.suite.conditions import Trial, Truth
from replication.experiments.suite.definition.references import Reference, references_in
from replication.experiments.suite.definition.schema import SEEDS_MAX, ClaimTable, SectionTable
from replication.experiments.suite.planner.cases import NEEDS_SEEDS
from replication.experiments.suite.report.statements import fill_text, statement_trial
from replication.experiments.suite.results import Results
from replication.report.documents.model import Cell, Line, Span, Style, Table
from replication.report.documents.tables import metric_label
from replication.report.labels.commands import with_seeds
from replication.util.portability import shell_join
from replication.wording.phrases import join_names, pluralize

# In the order of the table: the surprises come first.
_LABELS: dict[Outcome, tuple[str, Style, str]] = {
    Outcome.DID_NOT_HOLD: ("✘ Did not hold", "failed", "did not hold"),
    Outcome.ONLY_IF: ("○ Only if", "unclear", "held only under conditions"),
    Outcome.HELD: ("✔ Held", "held", "held"),
    Outcome.INCONCLUSIVE: ("? Inconclusive", "unclear", "remained inconclusive"),
    Outcome.NOT_TESTED: ("Not tested", "note", "could not be tested"),
}
_COUNTER_LEADS = {
    Truth.FALSE: "Only if {}. ",
    Truth.TRUE: 'The claim also held without the condition "{}". ',
    Truth.INCONCLUSIVE: 'The runs leave open whether the claim needs the condition "{}". ',
    Truth.UNTESTED: 'It was not tested whether the claim needs the condition "{}". ',
}


@dataclass(frozen=True, slots=True)
class JudgedClaim:
    """A claim that has conditions, with its section and its verdict."""

    section: SectionTable
    claim: ClaimTable
    verdict: ClaimVerdict


def judge_claims(sections: Sequence[SectionTable], results: Results) -> list[JudgedClaim]:
    """Return the claims about the systems that ran, ordered by their verdicts."""
    judged = [
        JudgedClaim(section, claim, judge_claim(claim, results))
        for section in sections
        for claim in claims_about_the_systems(section.claim, results)
        if claim.holds
    ]
    return sorted(judged, key=lambda each: [*_LABELS].index(each.verdict.outcome))


def count_verdicts(judged: Sequence[JudgedClaim]) -> str:
    """Return "Of 16 claims, 2 did not hold and 14 held"."""
    counts = Counter(each.verdict.outcome for each in judged)
    parts = [f"{count} {_LABELS[outcome][2]}" for outcome, count in counts.items()]
    return f"Of {pluralize(len(judged), 'claim')}, {join_names(parts, None)}"


def claims_table(judged: Sequence[JudgedClaim], results: Results) -> Table:
    """Return each claim with its verdict, its conditions and its evidence."""
    rows: list[list[Cell]] = []
    for each in judged:
        label, style, _ = _LABELS[each.verdict.outcome]
        # A section's chart shows the claim's own setup, and not the runs that refuted it.
        is_limited = each.verdict.outcome is Outcome.ONLY_IF
        anchor = evidence_anchor(each.section) if is_limited else each.section.anchor
        claim = Span(each.claim.text, "", f"#{anchor}")
        rows.append([claim, Span(label, style), [*filter(None, _reason_lines(each, results))]])
    sources = {series.runs[0].provenance for series in results.series.values() if series.runs}
    if len(sources) > 1:
        note = "Measured or simulated: each claim links to its section, which says which."
    else:
        note = "".join(f"{source.capitalize()}." for source in sources)
    return Table(
        ["Claim", "Verdict", "Conditions and evidence"], rows, note=note, content="verdicts"
    )


def evidence_anchor(section: SectionTable) -> str:
    """Return the anchor of a section's collapsed part, which has its counter-experiments."""
    return f"{section.anchor}-evidence"


def _reason_lines(judged: JudgedClaim, results: Results) -> Iterator[Line]:
    verdict = judged.verdict
    if verdict.outcome is Outcome.ONLY_IF:
        # This verdict rests on the runs that refuted the claim. Its section has the others.
        for counter, trial in verdict.conditions:
            evidence = _evidence(counter.evidence, trial, results, with_source=False)
            yield [Span(f"{counter.only_if}.", "strong"), Span(" "), *evidence]
    else:
        yield _evidence(judged.claim.evidence, verdict.own, results, with_source=False)
    if verdict.own.truth is Truth.TRUE and verdict.undecided:
        yield [Span(describe_undecided(verdict), "note")]
    if verdict.outcome is Outcome.INCONCLUSIVE and verdict.conditions:
        conditions = [counter.only_if for counter, _ in verdict.conditions]
        yield [Span(f"At best only if {join_names(conditions, None)}.")]
    for counter, trial in verdict.counters if verdict.outcome is Outcome.DID_NOT_HOLD else ():
        if trial.truth is Truth.TRUE:
            evidence = _evidence(counter.evidence, trial, results, with_source=False)
            yield [Span("It held in another setup. "), *evidence]


def describe_undecided(verdict: ClaimVerdict) -> str:
    """Return a sentence with the conditions that a claim may also need."""
    conditions = join_names([counter.only_if for counter, _ in verdict.undecided], None)
    return conditions and f"The runs leave open whether it holds only if {conditions}."


def verdict_reason(judged: JudgedClaim, results: Results) -> Line:
    """Return the conditions that a claim needs, or else its evidence."""
    if judged.verdict.outcome is Outcome.ONLY_IF:
        conditions = [counter.only_if for counter, _ in judged.verdict.conditions]
        return [Span(join_names(conditions, None))]
    return _evidence(judged.claim.evidence, judged.verdict.own, results, with_source=False)


def evidence_lines(judged: JudgedClaim, results: Results) -> Iterator[Line]:
    """Yield a claim with its verdict and evidence, then the result of each counter-experiment."""
    claim, verdict = judged.claim, judged.verdict
    label, style, _ = _LABELS[verdict.outcome]
    if verdict.outcome is Outcome.ONLY_IF:
        label = "Held in its own setup"
    evidence = _evidence(claim.evidence, verdict.own, results)
    # Markdown does not recognise emphasis that ends with a space.
    yield [Span(claim.text, "strong"), Span(" "), Span(f"{label}.", style), Span(" "), *evidence]
    for counter, trial in () if verdict.outcome is Outcome.NOT_TESTED else verdict.counters:
        # Only a claim that is true in its own setup can have a condition.
        lead = _COUNTER_LEADS[trial.truth] if verdict.own.truth is Truth.TRUE else ""
        if lead or trial.truth is not Truth.UNTESTED:
            evidence = _evidence(counter.evidence, trial, results)
            yield [Span(lead.format(counter.only_if), "unclear"), *evidence]


def _evidence(text: str, trial: Trial, results: Results, *, with_source: bool = True) -> Line:
    """Return the suite's text, with the values of any deciding condition that it would hide."""
    if trial.truth is Truth.UNTESTED:
        return [Span(f"Reason: {trial.deciding[0].untested_reason}.", "note")]
    line = [*(fill_text(text, results, with_source=with_source) or ())]
    shown = {*references_in(text)} if line else set()
    for each in () if line and trial.truth is Truth.TRUE else trial.deciding:
        simulated = results.needs_simulated_runs(each.condition.references)
        for reference in each.condition.references:
            if reference not in shown:
                shown.add(reference)
                line += [Span(" " if line else ""), *_value(reference, results, simulated)]
    for each in trial.deciding:
        if trial.truth is Truth.INCONCLUSIVE or len({*each.outcomes}) > 1:
            samples = pluralize(len(each.outcomes), each.noun)
            note = f" The claim was true in {sum(each.outcomes)} of {samples}."
            return [*line, Span(note, "note")]
    return line


def _value(reference: Reference, results: Results, simulated: bool) -> Line:
    figure = results.figure(reference, simulated=simulated)
    assert figure is not None, "a condition that was tested has its values"
    name = results.series[reference.case_id].name + (", control run" if reference.control else "")
    label = metric_label(reference.metric, [results.series[reference.case_id]])
    return [Span(f"{label} ({name}): "), *figure.with_interval(), Span(f"{figure.denominator()}.")]


def repeat_command(results: Results, section: SectionTable | None = None) -> str:
    """Return the command whose further runs may decide what is inconclusive; "" if nothing is."""
    suite = results.suite
    trials = [statement_trial(each, results) for each in (section or suite).statements]
    for judged in judge_claims([section] if section else suite.section, results):
        trials += [judged.verdict.own, *(trial for _, trial in judged.verdict.counters)]
    counts = [
        len(each.outcomes)
        for trial in filter(None, trials)
        for each in trial.deciding
        if each.truth is Truth.INCONCLUSIVE or each.untested_reason == NEEDS_SEEDS
    ]
    seeds = results.request.seeds or [1]
    if not counts or len(seeds) == SEEDS_MAX:
        return ""
    has_too_few = max(min(counts), len(seeds)) < SAMPLES_MIN
    count = SAMPLES_MIN if has_too_few else min(3 * max(len(seeds), SAMPLES_MIN), SEEDS_MAX)
    command = results.command
    # The command of a suite that is reduced to several sections has their titles already.
    if section and len(suite.section) > 1 and "--section" not in command.split():
        command += f" {shell_join(['--section', section.title])}"
    return with_seeds(command, seeds[0], count)
