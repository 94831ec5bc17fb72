"""Validates what a suite file says about its report: references, selectors and metrics."""

from collections.abc import Callable, Sequence

from replication.analysis.analyse import known_checks
from replication.analysis.metrics.lookup import measure_problem
from replication.experiments.suite.definition.references import (
    Reference,
    parse_condition,
    references_in,
)
from replication.experiments.suite.definition.schema import (
    OWN_SETUP,
    ChartTable,
    ClaimTable,
    ConclusionTable,
    RowTable,
    SectionTable,
    StatementTable,
    Suite,
)
from replication.experiments.suite.definition.setup_facts import setup_problem
from replication.plan.metrics import Unit, metric_unit
from replication.plan.problems import Problems, did_you_mean
from replication.report.documents.series import base_metric
from replication.wording.phrases import pluralize

_Parser = Callable[[str], list[Reference]]


def check_report(suite: Suite, problems: Problems) -> None:
    """Check every reference, selector and metric in the conclusions and sections."""
    _ReportValidator(suite).check_suite(problems)


class _ReportValidator:
    """Has a method for each table of a suite file. ``here`` is the location of that table."""

    def __init__(self, suite: Suite) -> None:
        self._suite = suite
        self._experiments = {experiment.name: experiment for experiment in suite.experiment}
        self._case_ids = suite.case_ids(list(self._experiments))

    def check_suite(self, here: Problems) -> None:
        suite = self._suite
        self._check_text(here, "introduction", suite.introduction)
        self._check_statements(here, "note", suite.note)
        for key in ("summary", "figure"):
            if chart := getattr(suite, key):
                self._check_chart(here.at(key), chart)
        for position, conclusion in enumerate(suite.conclusion):
            self._check_conclusion(here.at("conclusion", position), conclusion)
        for position, section in enumerate(suite.section):
            self._check_section(here.at("section", position), section)

    def _check_conclusion(self, here: Problems, conclusion: ConclusionTable) -> None:
        self._check_statement(here, conclusion)
        self._check_text(here, "otherwise", conclusion.otherwise)
        self._check_statements(here, "clause", conclusion.clause)

    def _check_section(self, here: Problems, section: SectionTable) -> None:
        for key in ("finding", "text", "note"):
            self._check_statements(here, key, getattr(section, key))
        if section.report:
            self._check_selectors(here, section.of)
        if section.report == "table" and not section.columns:
            here.add_missing("columns", "a table of headings and metrics")
        for metric in section.columns.values():
            _check_metric(here, "columns", metric)
        for position, claim in enumerate(section.claim):
            self._check_claim(here.at("claim", position), claim)
        for position, result in enumerate(section.result):
            self._check_selectors(here.at("result", position), result.of)
            _check_metric(here.at("result", position), "metric", result.metric)
        for position, chart in enumerate(section.chart):
            self._check_chart(here.at("chart", position), chart)

    def _check_claim(self, here: Problems, claim: ClaimTable) -> None:
        self._check_conditions(here, "holds", claim.holds)
        self._check_text(here, "evidence", claim.evidence)
        if claim.counter and not claim.holds:
            here.add_missing("holds", "the conditions of the claim in its own setup")
        for position, counter in enumerate(claim.counter):
            there = here.at("counter", position)
            self._check_conditions(there, "holds", counter.holds)
            self._check_text(there, "evidence", counter.evidence)
            if not counter.holds:
                there.add_missing("holds", "a list of conditions")
            if not counter.only_if:
                there.add_missing("only_if", 'the words that follow "Only if"')

    def _check_statements(
        self, here: Problems, key: str, statements: Sequence[StatementTable]
    ) -> None:
        for position, statement in enumerate(statements):
            self._check_statement(here.at(key, position), statement)

    def _check_statement(self, here: Problems, statement: StatementTable) -> None:
        self._check_text(here, "text", statement.text)
        self._check_conditions(here, "when", statement.when)
        if statement.of:
            self._check_selectors(here, statement.of)
        names = [claim.name for claim in self._suite.claims if claim.name and claim.holds]
        for name in statement.claims:
            if name not in names:
                here.add("claims", f'no tested claim is named "{name}"{did_you_mean(name, names)}')

    def _check_chart(self, here: Problems, chart: ChartTable) -> None:
        self._check_text(here, "caption", chart.caption)
        if chart.is_table:
            for label in chart.labels:
                self._check_text(here, "title", label)
        if chart.kind == "grid":
            for fact in OWN_SETUP.findall(chart.title):
                if problem := setup_problem(fact):
                    here.add("title", problem)
        if chart.of or not (chart.kind == "products" or chart.row):
            self._check_selectors(here, chart.of)
        if chart.metric or chart.kind in ("bars", "nodes"):
            _check_metric(here, "metric", chart.metric)
        if (chart.kind == "grid") != bool(chart.column) or (chart.row and not chart.is_table):
            here.add("column", 'a chart has columns and rows if and only if its kind is "grid"')
        for position, column in enumerate(chart.column):
            there, name = here.at("column", position), column.metric or chart.metric
            if column.draw == "guarantee":
                _check_name_of_check(there, name)
            elif name or chart.of or not all(row.metric or row.text for row in chart.row):
                _check_metric(there, "metric", name)
        for position, row in enumerate(chart.row):
            self._check_row(here.at("row", position), chart, row)

    def _check_row(self, here: Problems, chart: ChartTable, row: RowTable) -> None:
        if row.draw in ("check", "guarantee"):
            _check_name_of_check(here, row.metric)
        elif row.metric or row.covers_column:
            _check_metric(here, "metric", row.metric)
        if row.text:
            _check_row_of_texts(here, chart, row)
        if (row.metric or row.draw) and any(c.draw == "guarantee" for c in chart.column):
            here.add("metric", "a row has no metric or drawing next to a column of guarantees")
        if row.covers_column:
            _check_covering_row(here, row)
        elif len(row.of) not in (1, len(chart.column)) or not any(row.of):
            here.add("of", f"expected one variant, or {len(chart.column)}: one for each column")
        for case_id in filter(None, row.of):
            if case_id not in self._case_ids:
                self._add_unknown_variant(here, "of", case_id)
            elif row.random_node:
                self._check_relative(here, "random_node", case_id)

    def _check_selectors(self, here: Problems, selectors: list[str]) -> None:
        if not selectors:
            here.add_missing("of", "a list of experiments or variants")
        for selector in selectors:
            if not self._suite.case_ids([selector]):
                hint = did_you_mean(selector, [*self._experiments, *self._case_ids])
                here.add("of", f'there is no experiment or variant "{selector}"{hint}')

    def _check_text(self, here: Problems, key: str, text: str) -> None:
        self._check_references(here, key, text, references_in)

    def _check_conditions(self, here: Problems, key: str, conditions: Sequence[str]) -> None:
        for condition in conditions:
            self._check_references(here, key, condition, _condition_references)

    def _check_references(self, here: Problems, key: str, text: str, parse: _Parser) -> None:
        try:
            references = parse(text)
        except ValueError as error:
            here.add(key, str(error))
            return
        for reference in references:
            case_id = reference.case_id
            if case_id not in self._case_ids:
                self._add_unknown_variant(here, key, case_id)
            elif reference.control and not self._experiments[case_id.partition(".")[0]].control:
                here.add(key, f"{case_id} has no control run; set control = true")
            elif base_metric(reference.metric) != reference.metric:
                self._check_relative(here, key, case_id)
            if not reference.is_setup:
                _check_metric(here, key, reference.metric)
            elif problem := setup_problem(reference.metric):
                here.add(key, problem)

    def _check_relative(self, here: Problems, key: str, case_id: str) -> None:
        if not self._suite.variant(case_id).relative_to:
            here.add(key, f"{case_id} needs a variant to compare with; set its relative_to")

    def _add_unknown_variant(self, here: Problems, key: str, case_id: str) -> None:
        here.add(key, f'there is no variant "{case_id}"{did_you_mean(case_id, self._case_ids)}')


def _check_metric(here: Problems, key: str, metric: str) -> None:
    if not metric:
        here.add_missing(key, "the name of a metric")
    elif problem := measure_problem(base_metric(metric)):
        here.add(key, problem)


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


def _check_row_of_texts(here: Problems, chart: ChartTable, row: RowTable) -> None:
    if chart.kind != "grid":
        here.add("text", 'only a row of a chart of the kind "grid" has this key')
    elif row.metric or row.random_node:
        here.add("text", "expected either a metric or a text; random_node needs a metric")
    elif len(row.text) != len(chart.column):
        here.add("text", f"expected {pluralize(len(chart.column), 'text')}: one for each column")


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
