"""Measures every candidate design, and writes the report of ``replication decide``."""

import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path

from replication.addons.decide.candidates import Candidate, candidates
from replication.addons.decide.needs import Needs
from replication.addons.decide.page import linked_trials, render_page
from replication.addons.decide.recommend import Advice, advise
from replication.addons.decide.trials import (
    PARTITION,
    TRAFFIC,
    Trial,
    Trials,
    check_simulatable,
    scenario_tables,
    seed_count,
    summarize_metric,
    trial_names,
)
from replication.analysis.analyse import RunHeader, analyse_run
from replication.analysis.findings import RunFindings
from replication.api import load_scenario, run
from replication.backends.registry import backend_path
from replication.batch.workers import Workers, WorkerSpec, open_workers, submit_in_order
from replication.compat import with_old_keywords
from replication.history import History
from replication.history.files import write_history
from replication.plan.plan import Plan
from replication.plan.scenario import Scenario, make_plan
from replication.plan.units import to_toml
from replication.portability import shell_join
from replication.protocol import Family
from replication.report import run_directory
from replication.report.run_file import installed_versions, make_folder, make_header, write_json
from replication.simulation.execute import simulate


@with_old_keywords
def decide(
    needs: Needs,
    runs: Path,
    on_progress: Callable[[str], None],
    *,
    real: bool = False,
    workers: WorkerSpec = None,
    seed: int = 1,
    source: str = "the requirements",
) -> tuple[Advice, Path]:
    """Measure each candidate design under the user's workload; return (advice, report path).

    By default each test scenario is simulated with several seeds, starting at ``seed``, and the
    simulations are distributed over ``workers``. With ``real``, each scenario runs once on real
    processes on this machine, one after another. Raises ConfigError, naming ``source``, if the
    requirements cannot be tested.
    """
    designs, names = candidates(needs), trial_names(needs)
    check_simulatable(needs, designs, source, real=real)
    run_directory.require_disk_space(runs)
    with ExitStack() as stack:
        pool = None
        if not real:
            backends = {backend_path(design.backend) for design in designs}
            jobs = len(designs) * sum(map(seed_count, names))
            pool = stack.enter_context(open_workers(workers, jobs, backends))
        folder = run_directory.create(runs, "decide", seed, time.time_ns())
        runner = _TrialRunner(folder, on_progress, pool, seed)
        advice = advise(
            needs,
            runner.run_trials("comparing the designs", needs, designs, names),
            lambda changed, wanted: runner.run_trials(
                "trying other requirements", changed, wanted, names
            ),
        )
        if len(needs.regions) > 1:
            [trials] = runner.run_trials(
                "measuring the traffic between regions", needs, [advice.advised], [TRAFFIC]
            ).values()
            advice = replace(advice, traffic=summarize_metric(trials, TRAFFIC, "region-bytes"))
    runner.save_reports(list(linked_trials(advice)))
    write_json(folder / run_directory.FINDINGS, {"verdict": "valid"})
    return advice, run_directory.write_page(folder, render_page(advice))


@dataclass(frozen=True, slots=True)
class _Job:
    """One run of a test scenario with one seed."""

    trial: str
    plan: Plan
    family: Family
    header: RunHeader


def _simulate(job: _Job) -> tuple[History, RunFindings]:
    """Simulate and analyse one run, without the replica comparisons that the advice doesn't use."""
    # Only the partition trial counts lost writes, which needs the final reads.
    load_only = job.trial != PARTITION
    history = simulate(job.plan, job.family, invariants=False, load_only=load_only).history
    return history, analyse_run(job.header, {job.family.value: history}, time.perf_counter)


class _TrialRunner:
    """Runs test scenarios, each at most once, and saves their files in ``folder``.

    Without a ``pool`` of workers for simulations, the scenarios run on real processes.
    """

    def __init__(
        self, folder: Path, on_progress: Callable[[str], None], pool: Workers | None, seed: int
    ) -> None:
        self._folder, self._on_progress, self._pool = folder, on_progress, pool
        self._first_seed = seed
        self._versions = installed_versions()
        self._trials: dict[str, list[Trial]] = {}  # by the text of the scenario file
        self._file_stems: Counter[str] = Counter()
        self._unsaved: dict[int, tuple[_Job, History]] = {}  # by the id of the findings

    def run_trials(
        self, stage: str, needs: Needs, wanted: Sequence[Candidate], names: Sequence[str]
    ) -> Trials:
        """Return the trials ``names`` of each ``wanted`` design, running those that are new."""
        texts = {
            (candidate, name): to_toml(
                scenario_tables(needs, candidate, name, real=self._pool is None)
            )
            for name in names
            for candidate in wanted
        }
        planned: list[tuple[str, Scenario, _Job]] = []
        for (candidate, name), text in texts.items():
            if text not in self._trials:
                self._trials[text] = []
                planned += [(text, *job) for job in self._plan_jobs(candidate, name, text)]
        results = self._execute([(scenario, job) for _, scenario, job in planned])
        for done, (text, _, job) in enumerate(planned):
            self._on_progress(f"{stage}: run {done + 1} of {len(planned)}")
            findings = next(results)
            side = findings.sides[job.family.value]
            if side.interrupted:
                raise KeyboardInterrupt
            self._trials[text].append(Trial(job.trial, findings, side))
        return {
            candidate: [trial for name in names for trial in self._trials[texts[candidate, name]]]
            for candidate in wanted
        }

    def save_reports(self, trials: Sequence[Trial]) -> None:
        """Write the histories and reports of ``trials``, unless they are already on disk."""
        unsaved = {id(trial.run): trial.run for trial in trials if id(trial.run) in self._unsaved}
        for done, (key, findings) in enumerate(unsaved.items()):
            self._on_progress(f"writing the reports: {done + 1} of {len(unsaved)}")
            job, history = self._unsaved.pop(key)
            folder = make_folder(job.plan, job.header, self._folder)
            (folder / job.family.value).mkdir()
            write_history(history, folder / job.family.value)
            findings.folder = folder.as_posix()
            run_directory.write_reports(folder, findings)

    def _plan_jobs(
        self, candidate: Candidate, name: str, text: str
    ) -> Iterator[tuple[Scenario, _Job]]:
        """Write the scenario file ``text``, and yield its run for each seed."""
        stem = f"{name}-{candidate.key}"
        self._file_stems[stem] += 1
        suffix = f"-{self._file_stems[stem]}" if self._file_stems[stem] > 1 else ""
        path = self._folder / f"{stem}{suffix}.toml"
        path.write_text(text, encoding="utf-8")
        scenario = load_scenario(path)
        command = "compare" if self._pool is None else "simulate"
        seeds = 1 if self._pool is None else seed_count(name)
        for seed in range(self._first_seed, self._first_seed + seeds):
            plan = make_plan(scenario, seed)
            reproduce = shell_join(["replication", command, str(path), "--seed", str(seed)])
            header = make_header(plan, self._versions, reproduce, command)
            yield scenario, _Job(name, plan, Family(candidate.side), header)

    def _execute(self, planned: Sequence[tuple[Scenario, _Job]]) -> Iterator[RunFindings]:
        if self._pool is None:
            for scenario, job in planned:
                yield run(
                    scenario, [job.family], job.plan.seed, self._folder, again=job.header.again
                )
            return
        for job, result in submit_in_order(self._pool, _simulate, (job for _, job in planned)):
            history, findings = result.result()
            self._unsaved[id(findings)] = job, history
            yield findings
