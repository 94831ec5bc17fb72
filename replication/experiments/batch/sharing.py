"""Completes the runs of a sweep with the sides that other runs have executed for them.

Afterwards each variant has the findings and the folder that it would have if it had run alone.
"""

import shutil
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from replication.analysis.analyse import combine_sides
from replication.analysis.findings import RunFindings
from replication.experiments.batch.runs import PlannedRun
from replication.experiments.batch.saving import write_reports
from replication.history.files import EVENTS_FILE, HISTORY_FILE
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.report.storage.run_file import make_folder, make_header
from replication.running.runner.disk_space import writing_reports


class Sweep:
    """Collects the findings of planned runs, and of their duplicates, with all of their sides."""

    def __init__(self, planned: Sequence[PlannedRun], runs: Path | None) -> None:
        self._runs = runs
        self._waiting = [each for run in planned for each in (run, *run.duplicates)]
        self._executed: dict[PlannedRun, RunFindings] = {}
        self._by_side: dict[tuple[str, int, str], RunFindings] = {}
        self._complete: dict[tuple[Any, bool], RunFindings] = {}

    def add(self, run: PlannedRun, findings: RunFindings) -> None:
        """Add an executed run, and complete each run that lacks nothing else."""
        self._executed[run] = findings
        for family in findings.sides:
            self._by_side[findings.name, findings.seed, family] = findings
        self._complete_runs(is_last=False)

    def finish(self) -> list[RunFindings]:
        """Return the findings in the order of their keys.

        If the sweep ended early, a variant has only the sides that have run.
        """
        self._complete_runs(is_last=True)
        return [self._complete[key] for key in sorted(self._complete)]

    def _complete_runs(self, *, is_last: bool) -> None:
        for run in self._waiting.copy():
            findings, plan = self._executed.get(run), run.scenario.plan
            if findings is None and run.families:
                continue
            seed = plan.seed if run.seed is None else run.seed
            sources = {
                family: self._by_side[name, seed, family]
                for family, name in plan.shared_sides.items()
                if (name, seed, family) in self._by_side
            }
            if len(sources) < len(plan.shared_sides) and not is_last:
                continue
            if plan.shared_sides and (findings or sources):
                findings = _complete_run(run, findings, sources, self._runs)
            if findings is not None:
                self._complete[run.key, findings.control] = findings
            self._waiting.remove(run)


def _complete_run(
    run: PlannedRun, own: RunFindings | None, sources: Mapping[str, RunFindings], runs: Path | None
) -> RunFindings:
    """Evaluate a variant on its ``own`` sides and on those of ``sources``, and store it."""
    first = own or next(iter(sources.values()))
    plan = make_plan(run.scenario, run.seed)
    again = own.again if own else run.reproduce_command
    command = "compare" if run.real else "simulate"
    header = make_header(
        plan.for_real_processes() if run.real else plan, first.versions, again, command
    )
    header = replace(header, started_unix_ns=first.started_unix_ns)
    sides = {}
    for family in Family:
        holder = sources.get(family, own)
        if holder is not None and family in holder.sides:
            side = holder.sides[family]
            # ``combine_sides`` changes the side, which belongs to another variant too.
            sides[family.value] = replace(side, schedule=list(side.schedule))
    findings = combine_sides(header, sides)
    if runs is None:
        return findings
    folder = Path(own.folder) if own and own.folder else make_folder(plan, header, runs)
    with writing_reports(folder):
        for name, source in sources.items():
            _copy_history(Path(source.folder or "", name), folder / name)
    return write_reports(folder, findings)


def _copy_history(source: Path, target: Path) -> None:
    """Copy the history of a side. Its main file appears last, and only when it is complete."""
    target.mkdir(exist_ok=True)
    partial = target / f".{HISTORY_FILE}.part"
    shutil.copyfile(source / EVENTS_FILE, target / EVENTS_FILE)
    shutil.copyfile(source / HISTORY_FILE, partial)
    partial.replace(target / HISTORY_FILE)
