"""Shows the tables of a suite while their results arrive.

A terminal has the unfinished table in its status area. A pipe gets each row as soon as it is final.
"""

from collections.abc import Callable, Set

from rich.console import Console

from replication.cli.progress import StatusArea, cluster_lines
from replication.report.documents.model import Line, Span
from replication.suite.execute import SuiteProgress
from replication.suite.report.terminal import AnswerPrinter
from replication.suite.results import Results, control_id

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
        self._is_within_table = False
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
        pending |= progress.pending & {*map(control_id, self._shown_cases)}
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
        """Print what is final, and keep the first unfinished table, or the last, for redrawing."""
        grids = self.printer.grids(pending)
        is_redrawn = self._area.is_visible and self.printer.console.is_terminal
        for position, grid in enumerate(grids):
            is_current = not grid.is_complete or grid is grids[-1]
            if self._prints_rows and not (is_redrawn and is_current):
                self._area.erase()
                self.printer.print_final_lines(position, grid)
                self._is_within_table = 0 < grid.final_count < len(grid.lines)
            if is_current:
                self._table = grid.excerpt(self._area.console.height - _STATUS_LINES)
                break

    def _log(self, status: str, progress: SuiteProgress) -> None:
        """Print the status at every third of the runs, but never between the rows of a table."""
        third = _LOG_LINES * progress.done // max(progress.total, 1)
        if self._logged <= third < _LOG_LINES and not self._is_within_table:
            self._area.console.print(status, markup=False, highlight=False, soft_wrap=True)
            self._logged = third + 1
