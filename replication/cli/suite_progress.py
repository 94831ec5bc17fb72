"""Shows the tables of a suite while their results arrive.

A terminal has the unfinished table in its status area. A summary is printed as soon as it is
complete. The main table is printed only at the end, after the warnings that limit its results.
"""

from collections.abc import Callable, Sequence, Set

from rich.console import Console

from replication.cli.printing import escape_lines
from replication.cli.progress import StatusArea, cluster_lines
from replication.experiments.suite.execute import SuiteProgress
from replication.experiments.suite.report.terminal import AnswerPrinter
from replication.experiments.suite.results import Results
from replication.report.charts.grid import PENDING_CELL
from replication.report.documents.aligned_table import lay_out
from replication.report.documents.model import Line, Span, Table, plain_text
from replication.report.documents.terminal import WIDTH_MAX

_LOG_LINES = 3
_STATUS_LINES = 5  # below a table: the status, three clusters and the cursor


class SuiteDisplay:
    """A context that yields the callback for a suite's progress.

    Without ``prints_rows``, it leaves standard output to a machine-readable format.
    """

    def __init__(self, results: Results, *, prints_rows: bool, quiet: bool) -> None:
        self.printer = AnswerPrinter(results, Console())
        self._results, self._prints_rows = results, prints_rows
        self._area = StatusArea(quiet)
        selectors = [name for chart in results.suite.main_charts for name in chart.selectors]
        self._shown_cases = results.suite.case_ids(selectors)
        # The shown cases that wait for a run, and those of them that already have one.
        self._state: tuple[Set[str], Set[str]] | None = None
        self._table: list[Line] = []
        self._logged = 0

    def __enter__(self) -> Callable[[SuiteProgress], None]:
        if self._prints_rows:
            self.printer.print_setup()
        return self._update

    def __exit__(self, *error: object) -> None:
        self._area.erase()

    def _update(self, progress: SuiteProgress) -> None:
        pending = {case_id for case_id in self._shown_cases if case_id in progress.pending}
        measured = {case_id for case_id in pending if self._results.series[case_id].measured}
        state = pending, measured
        has_news = state != self._state
        if has_news:
            self._state = state
            self._update_tables(pending)
        status = f"{progress.done} of {progress.total} runs, about {progress.time_left} left"
        status += f": {progress.activity}"
        if not self._area.is_visible:
            self._log(status, progress)
        elif has_news or self._area.is_due:
            cases = self._results.cases
            clusters = [(cases[case_id].system, each) for case_id, each in progress.running]
            self._area.show([*self._table, [Span(status, "note")], *cluster_lines(clusters)])

    def _update_tables(self, pending: Set[str]) -> None:
        """Print a summary that is complete, and keep the next table for redrawing."""
        charts = self._results.suite.main_charts
        for chart in charts:
            is_last = chart is charts[-1]
            if is_last and not self._area.is_visible:
                return
            tables = self.printer.tables(chart, pending)
            if (
                is_last
                or not tables
                or any(PENDING_CELL.value in row for each in tables for row in each.rows)
            ):
                console = self._area.console
                width, height = min(console.width, WIDTH_MAX), console.height - _STATUS_LINES
                self._table = excerpt(tables, width, height)
                return
            if self._prints_rows:
                self._area.erase()
                self.printer.print_tables(tables, is_early=True)

    def _log(self, status: str, progress: SuiteProgress) -> None:
        """Print the status at every third of the runs."""
        third = _LOG_LINES * progress.done // max(progress.total, 1)
        if self._logged <= third < _LOG_LINES:
            self._area.console.print(
                escape_lines(status), markup=False, highlight=False, soft_wrap=True
            )
            self._logged = third + 1


def excerpt(tables: Sequence[Table], width: int, height: int) -> list[Line]:
    """Return at most ``height`` lines: the headings, and the rows around the first pending one."""
    if not tables:
        return []
    table = next((t for t in tables if any(PENDING_CELL.value in row for row in t.rows)), tables[0])
    block = lay_out(table, width)[0]
    headings = block.headings
    rows = [line for row in block.rows for line in row]
    room = max(height - len(headings), 1)
    waiting = (at for at, line in enumerate(rows) if PENDING_CELL.value.text in plain_text(line))
    start = max(min(next(waiting, 0) - room // 2, len(rows) - room), 0)
    return [*headings, *rows[start : start + room]]
