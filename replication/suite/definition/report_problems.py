"""Validates what a suite file says about its report: references, selectors and metrics."""

from collections.abc import Callable, Sequence

from replication.analysis.analyse import known_checks
from replication.analysis.metrics.lookup import measure_problem
from replication.plan.metrics import Unit, metric_unit
from replication.plan.problems import Problems, did_you_mean
from replication.report.documents.series import base_metric
from replication.suite.definition.references import Reference, parse_condition, references_in
from replication.suite.definition.schema import (
    OWN_SETUP,
    ChartTable,
    ClaimTable,
    RowTable,
    StatementTable,
    Suite,
)
from replication.suite.definition.setup_facts import setup_problem

_Parser = Callable[[str], list[Reference]]


def check_report(suite: Suite, problems: Problems) -> None:
    """Check every reference, selector and metric in the conclusions and sections."""
    experiments = {experiment.name: experiment for experiment in suite.experiment}
    all_ids = suite.case_ids(list(experiments))
    # The variants for each region get their names only from a setup.
    case_ids = [case_id for case_id in all_ids if not suite.variant(case_id).is_for_each_region]

    relative = {f"{e.name}.{v.name}" for e in suite.experiment for v in e.variant if v.relative_to}

    def check(here: Problems, key: str, texts: Sequence[str], parse: _Parser) -> None:
        for text in texts:
            try:
                references = parse(text)
            except ValueError as error:
                here.add(key, str(error))
                continue
            for reference in references:
                if reference.case_id not in case_ids:
                    hint = did_you_mean(reference.case_id, case_ids)
                    here.add(key, f'there is no variant "{reference.case_id}"{hint}')
                elif reference.control and not experiments[reference.case_id.split(".")[0]].control:
                    here.add(key, f"{reference.case_id} has no control run; set control = true")
                elif base_metric(reference.metric) != reference.metric:
                    check_relative(here, key, reference.case_id)
                if not reference.is_setup:
                    check_metric(here, key, reference.metric)
                elif problem := setup_problem(reference.metric):
                    here.add(key, problem)

    def check_relative(here: Problems, key: str, case_id: str) -> None:
        if case_id not in relative:
            here.add(key, f"{case_id} needs a variant to compare with; set its relative_to")

    def check_metric(here: Problems, key: str, metric: str) -> None:
        if not metric:
            here.add_missing(key, "the name of a metric")
        elif problem := measure_problem(base_metric(metric)):
            here.add(key, problem)

    def check_selectors(here: Problems, selectors: list[str]) -> None:
        if not selectors:
            here.add_missing("of", "a list of experiments or variants")
        for selector in selectors:
            if selector in all_ids and selector not in case_ids:
                here.add("of", f'"{selector}" is repeated for each region; name its experiment')
            elif not suite.case_ids([selector]):
                hint = did_you_mean(selector, [*experiments, *case_ids])
                here.add("of", f'there is no experiment or variant "{selector}"{hint}')

    def check_claim(here: Problems, claim: ClaimTable) -> None:
        check(here, "holds", claim.holds, _condition_references)
        check(here, "evidence", [claim.evidence], references_in)
        if claim.counter and not claim.holds:
            here.add_missing("holds", "the conditions of the claim in its own setup")
        for position, counter in enumerate(claim.counter):
            there = here.at("counter", position)
            check(there, "holds", counter.holds, _condition_references)
            check(there, "evidence", [counter.evidence], references_in)
            if not counter.holds:
                there.add_missing("holds", "a list of conditions")
            if not counter.only_if:
                there.add_missing("only_if", 'the words that follow "Only if"')

    def check_statement(here: Problems, statement: StatementTable) -> None:
        check(here, "text", [statement.text], references_in)
        check(here, "when", statement.when, _condition_references)
        if statement.of:
            check_selectors(here, statement.of)
        names = [claim.name for claim in suite.claims if claim.name and claim.holds]
        for name in statement.claims:
            if name not in names:
                here.add("claims", f'no tested claim is named "{name}"{did_you_mean(name, names)}')

    def check_statements(here: Problems, key: str, statements: Sequence[StatementTable]) -> None:
        for position, statement in enumerate(statements):
            check_statement(here.at(key, position), statement)

    def check_impact_row(here: Problems, row: RowTable) -> None:
        if len(row.of) != 1 or not row.of[0]:
            here.add("of", "expected one variant")
        elif row.control and row.of[0] in case_ids:
            check(here, "control", [f"{{{row.of[0]}.control.lost-writes}}"], references_in)

    def check_chart(here: Problems, chart: ChartTable) -> None:
        check(here, "caption", [chart.caption], references_in)
        check(here, "title", chart.labels if chart.is_table else [], references_in)
        for fact in OWN_SETUP.findall(chart.title) if chart.kind == "grid" else []:
            if problem := setup_problem(fact):
                here.add("title", problem)
        if chart.of or not (chart.kind == "products" or chart.row):
            check_selectors(here, chart.of)
        if chart.metric or chart.kind in ("bars", "nodes"):
            check_metric(here, "metric", chart.metric)
        if (chart.kind == "grid") != bool(chart.column) or (chart.row and not chart.is_table):
            here.add("column", 'a chart has columns and rows if and only if its kind is "grid"')
        for position, column in enumerate(chart.column):
            there, name = here.at("column", position), column.metric or chart.metric
            if column.draw == "guarantee":
                _check_name_of_check(there, name)
            elif name or chart.of or not all(row.metric for row in chart.row):
                check_metric(there, "metric", name)
        for position, row in enumerate(chart.row):
            there = here.at("row", position)
            if row.draw in ("check", "guarantee"):
                _check_name_of_check(there, row.metric)
            elif row.metric or row.covers_column:
                check_metric(there, "metric", row.metric)
            if (row.metric or row.draw) and any(c.draw == "guarantee" for c in chart.column):
                there.add("metric", "a row has no metric or drawing next to a column of guarantees")
            if chart.is_impact:
                check_impact_row(there, row)
            elif row.control:
                there.add("control", 'only a chart of the kind "impact" or "remedies" shows them')
            elif row.covers_column:
                _check_covering_row(there, row)
            elif len(row.of) not in (1, len(chart.column)) or not any(row.of):
                there.add(
                    "of", f"expected one variant, or {len(chart.column)}: one for each column"
                )
            for case_id in row.of:
                if case_id and case_id not in case_ids:
                    there.add(
                        "of", f'there is no variant "{case_id}"{did_you_mean(case_id, case_ids)}'
                    )
                elif case_id and row.random_node:
                    check_relative(there, "random_node", case_id)

    check(problems, "introduction", [suite.introduction], references_in)
    check_statements(problems, "note", suite.note)
    if suite.summary:
        check_chart(problems.at("summary"), suite.summary)
    if suite.figure:
        check_chart(problems.at("figure"), suite.figure)
    if suite.setup_figure:
        check_chart(problems.at("setup_figure"), suite.setup_figure)
    for index, conclusion in enumerate(suite.conclusion):
        here = problems.at("conclusion", index)
        check_statement(here, conclusion)
        check(here, "otherwise", [conclusion.otherwise], references_in)
        check_statements(here, "clause", conclusion.clause)
    for index, section in enumerate(suite.section):
        here = problems.at("section", index)
        for key in ("finding", "text", "note"):
            check_statements(here, key, getattr(section, key))
        if section.report:
            check_selectors(here, section.of)
        if section.report == "table" and not section.columns:
            here.add_missing("columns", "a table of headings and metrics")
        for metric in section.columns.values():
            check_metric(here, "columns", metric)
        for position, claim in enumerate(section.claim):
            check_claim(here.at("claim", position), claim)
        for position, result in enumerate(section.result):
            check_selectors(here.at("result", position), result.of)
            check_metric(here.at("result", position), "metric", result.metric)
        for position, chart in enumerate(section.chart):
            check_chart(here.at("chart", position), chart)


def _check_name_of_check(here: Problems, name: str) -> None:
    if name not in known_checks():
        here.add("metric", f'there is no check "{name}"{did_you_mean(name, known_checks())}')


def _check_covering_row(here: Problems, row: RowTable) -> None:
    if not row.label:
        here.add_missing("label", "the name of the row")
    if row.of:
        here.add("of", f'a "{row.draw}" covers all variants of its column; remove this key')
    if row.draw == "total" and metric_unit(row.metric) is not Unit.COUNT:
        here.add("metric", f'a total needs a count, such as "lost-writes", not "{row.metric}"')


def _condition_references(text: str) -> list[Reference]:
    """Return the references of a condition; raise ValueError if their units differ."""
    condition = parse_condition(text)
    if any(reference.is_setup for reference in condition.references):
        raise ValueError(f'"{text}" tests a setup, expected a metric')
    left, right = condition.left.unit, condition.right.unit
    known = not any(measure_problem(base_metric(r.metric)) for r in condition.references)
    if known and left is not right:
        raise ValueError(f'"{text}" compares unlike units: {left} and {right}')
    return condition.references
