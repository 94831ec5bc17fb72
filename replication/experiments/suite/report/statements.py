"""The texts of a suite: their references become numbers, and statements are tested first."""

from collections.abc import Iterator
from dataclasses import replace

from replication.analysis.headline.counts import qualify_as_seen
from replication.experiments.suite.claims import Outcome, claims_about_the_systems, judge_claim
from replication.experiments.suite.conditions import Trial, Truth, evaluate
from replication.experiments.suite.definition.references import Reference, parse_text, references_in
from replication.experiments.suite.definition.schema import (
    ConclusionTable,
    SectionTable,
    StatementTable,
)
from replication.experiments.suite.planner.section_filter import conclusions_about
from replication.experiments.suite.results import Results
from replication.report.documents.model import Line, Span, plain_text
from replication.report.documents.series import Figure, describe_source


def fill_text(
    text: str,
    results: Results,
    *,
    is_neutral: bool = False,
    with_source: bool = True,
    rests_on_none_seen: bool = False,
) -> Line | None:
    """Return a text with its references replaced by linked numbers and their intervals.

    Return None if the text is empty, or refers to a result that does not exist or that was
    obtained without its variant's settings: the text would then describe something else. A text
    that ``is_neutral`` names no setting, so it accepts such results. A text that quotes or rests on
    a count of "none seen" ends with a remark that says so. A built-in suite has its
    intervals only in its tables.
    """
    line: list[Span] = []
    figures: list[Figure] = []
    simulated = results.needs_simulated_runs([r for r in references_in(text) if not r.is_setup])
    for kind, part in parse_text(text):
        if isinstance(part, Reference) and part.is_setup:
            if (fact := results.cases[part.case_id].setup.get(part.metric)) is None:
                return None
            line.append(Span(fact))
        elif isinstance(part, Reference):
            figure = results.figure(part, simulated=simulated)
            if figure is None or (results.cases[part.case_id].generic and not is_neutral):
                return None
            if figure.is_none_seen:
                line.append(replace(figure.number(), text="0"))
                rests_on_none_seen = True
            else:
                # A worst run's frequency always stays, because the number would mislead without it.
                has_interval = not results.is_built_in or figure.frequency
                line += figure.with_interval() if has_interval else [figure.number()]
            figures.append(figure)
        elif kind == "system":
            line.append(Span(results.system(part)))
        else:
            pieces = enumerate(part.split("`"))
            line += (Span(piece, "code" if index % 2 else "") for index, piece in pieces)
    if rests_on_none_seen and line:
        ending = "" if line[-1].style else line.pop().text
        line.append(Span(qualify_as_seen(ending)))
    if figures and with_source:
        line.append(Span(f" ({describe_source(figures)})", "note"))
    return line if text.strip() else None


def statement_trial(statement: StatementTable, results: Results) -> Trial | None:
    """Return the trial of a statement's conditions and claims; None if it is about other runs."""
    if statement.requires and statement.requires not in results.chosen_backends():
        return None
    for case_id in results.suite.case_ids(statement.of):
        if results.cases[case_id].generic or not results.series[case_id].runs:
            return None
    tested = {c.name: c for c in claims_about_the_systems(results.suite.claims, results)}
    if not tested.keys() >= {*statement.claims}:
        return None
    trials = [judge_claim(tested[name], results).own for name in statement.claims]
    trials.append(evaluate(statement.when, results))
    return Trial([evaluation for trial in trials for evaluation in trial.evaluations])


def true_statement(
    statement: StatementTable, results: Results, *, with_source: bool = True
) -> Line | None:
    """Return a statement's text if it applies to what ran, and its claims and conditions held.

    It is printed next to medians, so a rare example is not enough.
    """
    trial = statement_trial(statement, results)
    if trial is None or trial.truth is not Truth.TRUE:
        return None
    if any(2 * sum(each.outcomes) <= len(each.outcomes) for each in trial.evaluations):
        return None
    none_seen = _rests_on_none_seen(trial, results)
    return fill_text(statement.text, results, with_source=with_source, rests_on_none_seen=none_seen)


def section_finding(section: SectionTable, results: Results) -> Line | None:
    """Return the first finding of a section that is true, and rests on no inconclusive claim."""
    claims = {claim.name: claim for claim in results.suite.claims}
    for finding in section.finding:
        if line := true_statement(finding, results):
            outcomes = {judge_claim(claims[name], results).outcome for name in finding.claims}
            if Outcome.INCONCLUSIVE not in outcomes:
                return line
    return None


def _rests_on_none_seen(trial: Trial, results: Results) -> bool:
    for evaluation in trial.evaluations:
        for reference in evaluation.condition.references:
            figure = results.figure(reference)
            if figure and figure.is_none_seen:
                return True
    return False


def conclusion_lines(results: Results) -> Iterator[Line]:
    """Yield each conclusion that is true, with its true clauses, or else its neutral wording.

    With a setup file, it leaves out what rests on experiments that ignore that file.
    """
    allowed = results.cases.keys() - results.left_out_of_answer
    for conclusion in conclusions_about(results.suite, allowed):
        if line := _true_conclusion(conclusion, results) or _alternative(conclusion, results):
            text = plain_text(line)
            # A name such as "etcd" begins a sentence too.
            names = tuple(series.system for series in results.series.values() if series.system)
            separator = " " if text[:1].islower() and not text.startswith(names) else ": "
            yield [Span(conclusion.topic, "strong"), Span(conclusion.topic and separator), *line]


def _true_conclusion(conclusion: ConclusionTable, results: Results) -> Line | None:
    """Join whole sentences with spaces. Other clauses continue the first sentence."""
    if not conclusion.clause:
        return true_statement(conclusion, results)
    has_sentences = conclusion.text.rstrip().endswith(".")
    first, *rest = (
        true_statement(each, results, with_source=not has_sentences)
        for each in (conclusion, *conclusion.clause)
    )
    if first is None:
        return None
    line = [*first]
    for part in filter(None, rest):
        line += [Span(" "), *part] if has_sentences else part
    return line if has_sentences else [*line, Span(".")]


def _alternative(conclusion: ConclusionTable, results: Results) -> Line | None:
    """Return ``otherwise``, unless the runs leave the conclusion open: it may say the opposite."""
    trial = statement_trial(conclusion, results)
    if conclusion.otherwise and trial and trial.truth is Truth.INCONCLUSIVE:
        return [Span("These runs leave it open.", "note")]
    return fill_text(conclusion.otherwise, results, is_neutral=True)
