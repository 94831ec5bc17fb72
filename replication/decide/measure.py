"""Runs the trials of every candidate and writes the report of ``replication decide``."""

import shlex
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from replication.analysis.findings import RunFindings
from replication.api import Virtual, compare, load_scenario, simulate_each
from replication.batch.workers import Where
from replication.decide.candidates import Candidate, candidates
from replication.decide.needs import Needs
from replication.decide.page import page as advice_page
from replication.decide.recommend import Advice, advise
from replication.decide.trials import CRASH, SEEDS, TRAFFIC, WELL, Trial, Trials, figure, tables
from replication.plan.units import to_toml
from replication.report import run_directory
from replication.report.run_file import (
    write_json,
)


def decide(
    needs: Needs,
    runs: Path,
    tell: Callable[[str], None],
    *,
    real: bool = False,
    workers: Where = None,
    seed: int = 1,
) -> tuple[Advice, Path]:
    """Measure the candidates under the workload of ``needs``; return the advice and its report.

    In virtual time each trial runs with several seeds, starting at ``seed``, distributed over
    ``workers``. On real processes each trial runs once, sequentially, on this machine.
    """
    folder = run_directory.create(runs, "decide", seed, time.time_ns())
    measurer = _Measurer(needs, folder, tell, real, workers, seed)
    trials = measurer.measure(candidates(needs), (WELL, CRASH))
    advice = advise(needs, trials)
    if len(needs.regions) > 1:
        traffic_trials = measurer.measure([advice.advised], (TRAFFIC,))[advice.advised]
        advice = replace(advice, traffic=figure(traffic_trials, TRAFFIC, "region-bytes"))
    write_json(folder / run_directory.FINDINGS, {"verdict": "valid"})
    return advice, run_directory.write_page(folder, advice_page(advice))


@dataclass(frozen=True, slots=True)
class _Measurer:
    """Runs the trials for ``decide``, and stores the scenario of each in ``folder``."""

    needs: Needs
    folder: Path
    tell: Callable[[str], None]
    real: bool
    workers: Where
    seed: int

    def measure(self, wanted: Sequence[Candidate], names: Sequence[str]) -> Trials:
        planned = [
            (candidate, name, self._scenario(candidate, name), seed)
            for name in names
            for candidate in wanted
            for seed in range(self.seed, self.seed + (1 if self.real else SEEDS))
        ]
        trials: dict[Candidate, list[Trial]] = {candidate: [] for candidate in wanted}
        for number, ((candidate, name, _, _), findings) in enumerate(
            zip(planned, self._runs(planned), strict=True)
        ):
            self.tell(f"measuring: {number + 1} of {len(planned)} runs done")
            if any(side.interrupted for side in findings.sides.values()):
                raise KeyboardInterrupt
            trials[candidate].append(Trial(name, findings, findings.sides[candidate.side]))
        return trials

    def _scenario(self, each: Candidate, name: str) -> Path:
        path = self.folder / f"{name}-{each.key}.toml"
        path.write_text(to_toml(tables(self.needs, each, name, real=self.real)), encoding="utf-8")
        return path

    def _runs(self, planned: Sequence[tuple[Candidate, str, Path, int]]) -> Iterator[RunFindings]:
        command = "compare" if self.real else "simulate"
        wanted = [
            Virtual(
                load_scenario(path),
                seed,
                again=shlex.join(["replication", command, str(path), "--seed", str(seed)]),
                load_only=True,
            )
            for _, _, path, seed in planned
        ]
        if not self.real:
            return simulate_each(wanted, self.folder, self.workers)
        return (
            compare(virtual.scenario, virtual.seed, self.folder, again=virtual.again)
            for virtual in wanted
        )
