"""Measures every candidate design, and writes the report of ``replication decide``."""

import shlex
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from replication.analysis.findings import RunFindings
from replication.api import SimulationRequest, compare, load_scenario, simulate_each
from replication.batch.workers import WorkerSpec
from replication.compat import with_old_keywords
from replication.decide.candidates import Candidate, candidates
from replication.decide.needs import Needs
from replication.decide.page import render_page as advice_page
from replication.decide.recommend import Advice, advise
from replication.decide.trials import (
    CRASH,
    FAULT_FREE,
    SEEDS,
    TRAFFIC,
    Trial,
    Trials,
    scenario_tables,
    summarize_metric,
)
from replication.plan.units import to_toml
from replication.report import run_directory
from replication.report.run_file import (
    write_json,
)


@with_old_keywords
def decide(
    needs: Needs,
    runs: Path,
    on_progress: Callable[[str], None],
    *,
    real: bool = False,
    workers: WorkerSpec = None,
    seed: int = 1,
) -> tuple[Advice, Path]:
    """Measure each candidate design under the user's workload; return (advice, report path).

    By default each test scenario is simulated with several seeds, starting at ``seed``, and the
    simulations are distributed over ``workers``. With ``real``, each scenario runs once on real
    processes on this machine, one after another.
    """
    folder = run_directory.create(runs, "decide", seed, time.time_ns())
    measurer = _TrialRunner(needs, folder, on_progress, real, workers, seed)
    trials = measurer.run_trials(candidates(needs), (FAULT_FREE, CRASH))
    advice = advise(needs, trials)
    if len(needs.regions) > 1:
        traffic_trials = measurer.run_trials([advice.advised], (TRAFFIC,))[advice.advised]
        advice = replace(advice, traffic=summarize_metric(traffic_trials, TRAFFIC, "region-bytes"))
    write_json(folder / run_directory.FINDINGS, {"verdict": "valid"})
    return advice, run_directory.write_page(folder, advice_page(advice))


@dataclass(frozen=True, slots=True)
class _TrialRunner:
    """Runs the scenarios that measure each design, and saves the scenario files in ``folder``."""

    needs: Needs
    folder: Path
    on_progress: Callable[[str], None]
    real: bool
    workers: WorkerSpec
    seed: int

    def run_trials(self, wanted: Sequence[Candidate], names: Sequence[str]) -> Trials:
        planned = [
            (candidate, name, self._write_scenario(candidate, name), seed)
            for name in names
            for candidate in wanted
            for seed in range(self.seed, self.seed + (1 if self.real else SEEDS))
        ]
        trials: dict[Candidate, list[Trial]] = {candidate: [] for candidate in wanted}
        for number, ((candidate, name, _, _), findings) in enumerate(
            zip(planned, self._execute_runs(planned), strict=True)
        ):
            self.on_progress(f"measuring: {number + 1} of {len(planned)} runs done")
            if any(side.interrupted for side in findings.sides.values()):
                raise KeyboardInterrupt
            trials[candidate].append(Trial(name, findings, findings.sides[candidate.side]))
        return trials

    def _write_scenario(self, candidate: Candidate, name: str) -> Path:
        path = self.folder / f"{name}-{candidate.key}.toml"
        path.write_text(
            to_toml(scenario_tables(self.needs, candidate, name, real=self.real)), encoding="utf-8"
        )
        return path

    def _execute_runs(
        self, planned: Sequence[tuple[Candidate, str, Path, int]]
    ) -> Iterator[RunFindings]:
        command = "compare" if self.real else "simulate"
        wanted = [
            SimulationRequest(
                load_scenario(path),
                seed,
                reproduce_command=shlex.join(
                    ["replication", command, str(path), "--seed", str(seed)]
                ),
                load_only=True,
            )
            for _, _, path, seed in planned
        ]
        if not self.real:
            return simulate_each(wanted, self.folder, self.workers)
        return (
            compare(virtual.scenario, virtual.seed, self.folder, again=virtual.reproduce_command)
            for virtual in wanted
        )
