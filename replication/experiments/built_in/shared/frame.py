"""What every first page has: its title, its verdict, its warnings, its setup and its runs."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, ClassVar
from xml.etree.ElementTree import Element, SubElement

from replication.analysis.findings import RunFindings
from replication.checker.findings import Verdict, worst_verdict
from replication.experiments.batch.options import RunOptions
from replication.experiments.built_in.shared.exports import PageFigure
from replication.experiments.built_in.shared.records import Case, Help, Job, Limit, Report, Run
from replication.experiments.built_in.shared.timing import Experiment
from replication.experiments.built_in.shared.verdicts import LimitVerdicts, doubts
from replication.history import History
from replication.report.documents.model import (
    Block,
    Command,
    Details,
    Heading,
    Paragraph,
    Span,
    Table,
)
from replication.report.documents.model import Cell as TableCell
from replication.report.pages.junit import format_test_suites
from replication.util.portability import shell_join
from replication.wording.phrases import join_names

WHOLE_RUN = "whole run"
_COLUMNS_MAX = 4  # of one table; a terminal divides it further if it is too narrow


@dataclass(frozen=True)
class Page(ABC):
    """The blocks of a report. The terminal, Markdown and HTML all show these."""

    TITLE: ClassVar[str]
    report: Report

    @classmethod
    @abstractmethod
    def plan(cls, options: RunOptions) -> tuple[Report, Sequence[Experiment]]:
        """Return a report without runs, and the experiment of each case. Raises ConfigError."""

    @staticmethod
    @abstractmethod
    def observe(
        case: Case,
        all_limits: Sequence[Limit],
        findings: RunFindings,
        history: History,
        job: Job,
    ) -> Run:
        """Return the figures of a finished run of a case."""

    @property
    def column_verdicts(self) -> Sequence[LimitVerdicts[Any]]:
        """The verdicts on the limits of each column; none if the page judges no limits."""
        return ()

    def missed_limits(self, case: Case) -> list[Limit]:
        """Return the limits that are already missed, so that a case need not resolve them."""
        return []

    @staticmethod
    def find_help(
        report: Report,
        experiments: Sequence[Experiment],
        options: RunOptions,
        on_trial: Callable[[str], None],
    ) -> Iterator[Help]:
        """Yield the remedies that need runs of their own."""
        yield from ()

    @abstractmethod
    def figures(self, case: Case) -> Iterator[PageFigure]:
        """Yield the figures and the verdicts of the cells to which a case's runs contribute."""

    @abstractmethod
    def blocks(self) -> list[Block]:
        """Return the whole page."""

    def short_blocks(self) -> list[Block]:
        """Return what a terminal shows without ``--full``."""
        return self.blocks()

    @abstractmethod
    def as_json(self, verdict: Verdict, runs: list[dict[str, Any]]) -> object:
        """Return the output of ``--format json``, given the verdict and the rows of all runs."""

    def next_commands(self, resume: Sequence[str]) -> Iterator[Command]:
        """Yield the commands that go further. ``resume`` has the words that resume the report."""
        if self.report.has_one_setup:
            yield Command(shell_join([*resume, "--full"]), "Full report")

    @abstractmethod
    def add_test_cases(self, suite: Element, column: int) -> None:
        """Add a test case for each cell of a column, and for each limit in it."""

    def runs(self, column: int | None = None) -> list[Run]:
        cases = (case for case in self.report.cases if column in (None, case.column))
        return [run for case in cases for run in self.report.shown_runs(case)]

    @property
    def title(self) -> str:
        columns = self.report.columns
        systems = join_names([*dict.fromkeys(column.system for column in columns)], None)
        size = f" on {columns[0].size}" if len({column.size for column in columns}) == 1 else ""
        source = "simulated" if self.report.is_simulated else "measured"
        subject = self.TITLE if self.TITLE.endswith("?") else f"{self.TITLE}:"
        return f"{subject} {systems}{size}, {source}"

    @property
    def verdict(self) -> Verdict:
        """The worst verdict on the user's limits and on the systems' own guarantees."""
        report, verdicts = self.report, [Verdict.VALID]
        verdicts += (each.verdict for each in self.column_verdicts)
        runs = (run for case in report.cases for run in case.runs)
        verdicts += (run.verdict for run in runs if run.verdict is Verdict.VIOLATED)
        if report.missing or any(doubts(report)):
            verdicts.append(Verdict.UNKNOWN)
        return worst_verdict(verdicts)

    def as_junit(self) -> str:
        """Return a test suite for each column, whose name tells it from those of other files."""
        root, report = Element("testsuites", name=self.title), self.report
        prefix = " ".join(filter(None, [report.name, report.source]))
        for position, column in enumerate(report.columns):
            suite = SubElement(root, "testsuite", name=f"{prefix}: {column.title}")
            self.add_test_cases(suite, position)
        return format_test_suites(root)

    def column_parts(self) -> Iterator[slice]:
        """Yield the columns of each table, if there are too many for one."""
        for start in range(0, len(self.report.columns), _COLUMNS_MAX):
            yield slice(start, start + _COLUMNS_MAX)

    def side_by_side(self, corner: str, rows: Sequence[Sequence[TableCell]]) -> Iterator[Block]:
        """Yield rows that have a label and a cell for each column, in as many tables as needed."""
        titles = [column.title for column in self.report.columns]
        for part in self.column_parts():
            own = [[label, *cells[part]] for label, *cells in rows]
            yield Table([corner, *titles[part]], own, content="cells")

    def warnings(self) -> Iterator[str]:
        """Yield each violated guarantee, and whatever else could change a decision."""
        report = self.report
        yield from report.warnings
        yield from doubts(report)
        affected: dict[str, dict[str, None]] = {}
        for case in report.cases:
            for run in case.runs:
                if run.verdict is Verdict.VIOLATED:
                    yield f"{run.verdict_text}, in this run: {run.command}"
                    break
            for text in (text for run in report.shown_runs(case) for text in run.warnings):
                affected.setdefault(text, {})[report.columns[case.column].title] = None
        for text, titles in affected.items():
            is_general = len(titles) == len(report.columns)
            yield text if is_general else f"{join_names([*titles], None)}: {text}"

    def describe_refusals(self, label_of: Callable[[Case], str]) -> Iterator[str]:
        """Yield the reason for each case that cannot run."""
        refused: dict[tuple[str, str], dict[str, None]] = {}
        for case in (case for case in self.report.cases if case.refusal):
            system = self.report.columns[case.column].system
            label = f'"{label_of(case)}"'
            refused.setdefault((system, case.refusal), {})[label] = None
        for (system, reason), labels in refused.items():
            verb = "is" if len(labels) == 1 else "are"
            rows = join_names([*labels], None)
            yield (f"For {system}, {rows} {verb} not available, because {reason}.")

    def alternatives(self) -> Iterator[Block]:
        """Yield the commands that run the cases that a model refuses."""
        for command, label in self.report.alternatives.items():
            yield Paragraph(f"{label}:")
            yield Command(command)

    def setup(self) -> list[tuple[str, str]]:
        """Return the cluster, the clients and each column's settings, with their labels."""
        columns = self.report.columns
        entries = []
        clusters, clients = {each.cluster for each in columns}, {each.clients for each in columns}
        entries += [("Cluster", columns[0].cluster)] if len(clusters) == 1 else []
        entries += [("Clients", columns[0].clients)] if len(clients) == 1 else []
        for position, column in enumerate(columns):
            parts = [column.cluster] if len(clusters) > 1 else []
            parts.append(column.settings)
            if places := dict.fromkeys(filter(None, (r.leader_place for r in self.runs(position)))):
                parts.append(f"leader in {join_names([*places], None, 'or')}")
            parts += [f"clients: {column.clients}"] if len(clients) > 1 else []
            entries.append(
                (column.title, ". ".join(filter(None, ["; ".join(parts), column.basis])))
            )
        return entries

    def details(self, pages: Mapping[str, str]) -> list[Block]:
        """Return the collapsed parts. ``pages`` has the path of each run that has a report."""
        report = self.report
        day = datetime.fromtimestamp(report.started_unix_ns / 1e9, UTC).date().isoformat()
        source = "Simulated" if report.is_simulated else "Measured on real processes"
        about = [Paragraph(f"{source} with replication {report.version} on {day}.")]
        if report.defaults:
            text = "The setup leaves these settings open, so the report chose them: "
            about.append(Paragraph([Span(text), Span(" ".join(report.defaults), "code")]))
        return [
            Details("Source and further settings", about),
            Details(
                "Every run of this page and its command", [*self._list_runs(pages)], "page-runs"
            ),
        ]

    def _list_runs(self, pages: Mapping[str, str]) -> Iterator[Block]:
        for case in (case for case in self.report.cases if case.runs):
            yield Heading(f"{self.report.columns[case.column].title}, {case.label} ({case.id})", 3)
            for run in case.runs:
                role = describe_role(case, run)
                source = "simulated" if run.is_simulated else "measured"
                line = [Span(f"{role}, {source}: "), Span(run.command, "code")]
                if page := pages.get(run.folder):
                    line += [Span(" "), Span("(report)", "note", page)]
                yield Paragraph(line, "small")


def describe_role(case: Case, run: Run) -> str:
    """Return which kind of run this is. A later attempt replaces one that was too short."""
    if not run.steady_ns:
        return "interruption"
    if run.is_reduced:
        return "preview"
    alike = (r for r in case.runs if (r.seed, r.is_simulated) == (run.seed, run.is_simulated))
    return "too short" if any(each.steady_ns > run.steady_ns for each in alike) else WHOLE_RUN
