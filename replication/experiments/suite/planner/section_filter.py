"""Reduces a suite to some of its sections, and to the cases that these need."""

import re
from collections.abc import Iterable, Sequence, Set

from replication.errors import ConfigError
from replication.experiments.batch.options import MAIN
from replication.experiments.suite.definition.references import parse_condition, references_in
from replication.experiments.suite.definition.schema import (
    ConclusionTable,
    SectionTable,
    StatementTable,
    Suite,
)
from replication.experiments.suite.planner.cases import Case
from replication.plan.problems import did_you_mean
from replication.protocol import Family


def cases_named_by(section: SectionTable, suite: Suite) -> set[str]:
    """Return the ids of the cases that a section shows or tests."""
    selectors = [
        *section.of,
        *(name for result in section.result for name in result.of),
        *(name for chart in section.chart for name in chart.selectors),
        *(name for statement in section.statements for name in statement.of),
    ]
    texts = [text for claim in section.claim for text in claim.evidence_texts]
    texts += (text for chart in section.chart for text in (chart.caption, *chart.labels[1:]))
    texts += (statement.text for statement in section.statements)
    conditions = [condition for claim in section.claim for condition in claim.conditions]
    conditions += (condition for each in section.statements for condition in each.when)
    return {*suite.case_ids(selectors), *_referenced_cases(texts, conditions)}


def _referenced_cases(texts: Iterable[str], conditions: Iterable[str] = ()) -> set[str]:
    references = [reference for text in texts for reference in references_in(text)]
    references += (r for condition in conditions for r in parse_condition(condition).references)
    return {reference.case_id for reference in references}


def cases_of_statement(statement: StatementTable, suite: Suite) -> set[str]:
    """Return the ids of the cases that a statement quotes or rests on."""
    claims = [claim for claim in suite.claims if claim.name in statement.claims]
    conditions = [*statement.when, *(text for claim in claims for text in claim.holds)]
    return {*suite.case_ids(statement.of), *_referenced_cases([statement.text], conditions)}


def conclusions_about(suite: Suite, case_ids: Set[str]) -> list[ConclusionTable]:
    """Return the conclusions, and their clauses, that need only these cases."""
    conclusions = []
    for conclusion in suite.conclusion:
        needed = cases_of_statement(conclusion, suite) | _referenced_cases([conclusion.otherwise])
        if needed <= case_ids:
            clauses = [c for c in conclusion.clause if cases_of_statement(c, suite) <= case_ids]
            conclusions.append(conclusion.model_copy(update={"clause": clauses}))
    return conclusions


def find_sections(suite: Suite, titles: Sequence[str]) -> list[SectionTable]:
    """Return the section for each title, or for ``MAIN`` one with the figure.

    A title may be the beginning of one, in any case. Raises ConfigError unless it selects one.
    """
    main = SectionTable(title=MAIN, chart=[suite.figure] if suite.figure else [])
    return [main if _is_main(suite, title) else _find_section(suite, title) for title in titles]


def experiments_of_sections(suite: Suite, sections: Sequence[SectionTable]) -> set[str]:
    """Return the names of the experiments from which ``select_sections`` takes its cases."""
    named = (case_id for section in sections for case_id in cases_named_by(section, suite))
    return {case_id.partition(".")[0] for case_id in named}


def select_sections(
    suite: Suite, cases: Sequence[Case], titles: Sequence[str]
) -> tuple[Suite, list[Case]]:
    """Return the suite with only these sections, and their cases; their figures stay the same."""
    chosen = find_sections(suite, titles)
    sections = [section for section in suite.section if section in chosen]
    needed = {case_id for section in chosen for case_id in cases_named_by(section, suite)}
    needed |= {case.relative_to for case in cases if case.id in needed}
    experiments = []
    for experiment in suite.experiment:
        ids = suite.case_ids([experiment.name])
        with_faults = [c for c in cases if c.id in ids and c.scenario and c.scenario.plan.faults]
        if any(case.id in needed and case.family is Family.LEADERLESS for case in with_faults):
            # The first leader-based run determines which leaderless nodes the faults target.
            needed.update([case.id for case in with_faults if case.family is Family.LEADER][:1])
        variants = [
            variant
            for variant, case_id in zip(experiment.variants, ids, strict=True)
            if case_id in needed
        ]
        if variants:
            experiments.append(experiment.model_copy(update={"variant": variants}))
    whole_report: dict[str, object] = {
        "introduction": "",
        "note": [],
        "diagram": False,
        "summary": None,
        "figure": None,
        "conclusion": [],
    }
    reduced = {**whole_report, "experiment": experiments, "section": sections}
    if any(section not in suite.section for section in chosen):
        conclusions = [each for each in conclusions_about(suite, needed) if not each.claims]
        notes = [note for note in suite.note if cases_of_statement(note, suite) <= needed]
        reduced |= {"figure": suite.figure, "conclusion": conclusions, "note": notes}
    return suite.model_copy(update=reduced), [case for case in cases if case.id in needed]


def _is_main(suite: Suite, title: str) -> bool:
    """Return whether ``title`` selects the figure. A section that begins with it comes first."""
    has_section = any(section.title.casefold().startswith(MAIN) for section in suite.section)
    return title.casefold() == MAIN and suite.figure is not None and not has_section


def _without_punctuation(title: str) -> str:
    return " ".join(re.findall(r"\w+", title.casefold()))


def _find_section(suite: Suite, title: str) -> SectionTable:
    if not suite.section:
        raise ConfigError(["--section: this suite has no sections; run it without the option"])
    # Punctuation matters only if it tells sections apart.
    for normalize in (str.casefold, _without_punctuation):
        wanted = normalize(title)
        matches = [section for section in suite.section if normalize(section.title) == wanted]
        matches = matches or [s for s in suite.section if normalize(s.title).startswith(wanted)]
        if matches or not _without_punctuation(title):
            break
    if len(matches) == 1:
        return matches[0]
    titles = [section.title for section in matches or suite.section]
    if suite.figure and not matches:
        titles.insert(0, MAIN)
    hint = "" if matches else did_you_mean(title, titles)
    hint = hint or f", expected one of: {'; '.join(titles)}"
    problem = "several sections begin with" if matches else "the suite has no section"
    raise ConfigError([f'--section: {problem} "{title}"{hint}'])
