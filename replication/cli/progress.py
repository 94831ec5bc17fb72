"""Shows the requests and the fault of each running cluster, if standard error is a terminal."""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from rich.cells import cell_len
from rich.console import Console
from rich.live import Live

from replication.backends.registry import load_backend
from replication.experiments.batch.runs import PlannedRun
from replication.history.load_steps import LoadStep
from replication.protocol import Family
from replication.report.documents.cells import align_left
from replication.report.documents.model import Line, Span, Style
from replication.report.documents.terminal import render_lines
from replication.report.sections.capacity import describe_step
from replication.running.runner.execute import Progress, ProgressCallback, Stage

_REDRAW_INTERVAL_S = 0.25
_STEPS_SHOWN = 4  # on a line of 80 columns
_STEP_MARKS: dict[bool, tuple[str, Style]] = {True: ("✔", "held"), False: ("✘", "failed")}


class StatusArea:
    """The last lines of a terminal, which are redrawn in place; nothing in a pipe or if quiet.

    It has no thread of its own, so it takes CPU time from a measurement only when it is updated.
    """

    def __init__(self, quiet: bool) -> None:
        self.console = Console(stderr=True, quiet=quiet)
        self.is_visible = self.console.is_interactive and not quiet
        self._live: Live | None = None
        self._drawn_s = 0.0

    @property
    def is_due(self) -> bool:
        """Whether enough time has passed for another update."""
        return self.is_visible and time.monotonic() - self._drawn_s >= _REDRAW_INTERVAL_S

    def show(self, lines: Sequence[Line]) -> None:
        """Replace the content with as many of the last ``lines`` as the terminal has room for."""
        if not self.is_visible:
            return
        if self._live is None:
            self._live = Live(
                console=self.console, auto_refresh=False, transient=True, redirect_stdout=False
            )
            self._live.start()
        shown = lines[-max(self.console.height - 1, 1) :]
        self._live.update(render_lines(shown, self.console), refresh=True)
        self._drawn_s = time.monotonic()

    def erase(self) -> None:
        """Remove the content, so that other output can follow."""
        if self._live is not None:
            self._live.stop()
            self._live = None


def cluster_lines(clusters: Sequence[tuple[str, Progress]]) -> Iterator[Line]:
    """Yield a line for each named cluster, with its requests and its fault or its stage."""
    name_width = max((cell_len(name) for name, _ in clusters), default=0)
    for name, progress in clusters:
        counts = f"{progress.ok:5,} ok {progress.fail:3,} failed {progress.unknown:3,} unknown"
        state = Span(progress.stage.value, "note")
        if progress.fault:
            state = Span(progress.fault, "failed")
        elif progress.stage is Stage.LOADING and progress.steps is None:
            times = f"{progress.elapsed_ns / 1e9:.1f} of {progress.total_ns / 1e9:g} s"
            state = Span(f"no fault, {times}", "note")
        yield [Span(align_left(name, name_width), "strong"), Span(f" {counts}  "), state]
        if progress.steps:
            yield _steps_line(progress.steps)


def _steps_line(steps: Sequence[LoadStep]) -> Line:
    """Return the latest steps of a load, each with its rate and its latency."""
    line = []
    for step in steps[-_STEPS_SHOWN:]:
        mark, style = _STEP_MARKS[step.is_met]
        line.append(Span(f"  {mark} {describe_step(step)}", style))
    return line


@contextmanager
def scenario_progress(
    planned: Sequence[PlannedRun], quiet: bool
) -> Iterator[tuple[ProgressCallback, Callable[[], None]]]:
    """Yield the callbacks for the progress of a real cluster, and for a finished run."""
    area = StatusArea(quiet)
    names = {family: _name_of_side(planned, family) for family in Family}
    latest: dict[Family, Progress] = {}
    done = 0

    def show() -> None:
        activity = "measuring" if planned[0].real else "simulating"
        status = f"{done} of {len(planned)} runs: {activity}" if len(planned) > 1 else activity
        clusters = [(names[family], latest[family]) for family in Family if family in latest]
        area.show([*cluster_lines(clusters), [Span(status, "note")]])

    def on_progress(progress: Progress) -> None:
        latest[progress.family] = progress
        if area.is_due or progress.stage is Stage.DONE:
            show()

    def on_finished() -> None:
        nonlocal done
        done += 1
        latest.clear()
        show()

    try:
        show()
        yield on_progress, on_finished
    finally:
        area.erase()


def _name_of_side(planned: Sequence[PlannedRun], family: Family) -> str:
    """Return the title of the side's system, or the name of the side if it has several."""
    plans = (run.scenario.plan for run in planned if family in run.families)
    paths = {plan.backends[family].path for plan in plans if family in plan.families}
    return load_backend(paths.pop()).title if len(paths) == 1 else family.value
