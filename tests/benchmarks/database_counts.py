"""Count what the standard faults cost each database that has a model, and store the counts.

    uv run python -m tests.benchmarks.database_counts [CASE ...]

It needs an idle machine for about 15 minutes. ``tests/backends/test_model_counts.py`` compares the
models with the stored counts, and ``model_counts.py`` defines the cases and the tolerances.

The databases with a leader mostly wait for their timers, so up to four run at once. Cassandra runs
alone, and so do the cases without a fault, because load on the machine causes stale reads. Those
cases take about two minutes, and the argument "no fault" selects them. A run during which the
machine was too busy is repeated, and never stored.
"""

import argparse
import json
import os
import re
from collections.abc import Iterator, Sequence
from dataclasses import asdict
from pathlib import Path

from replication.addons.engines.install.support import component_versions
from replication.experiments.batch.execute import Batch
from replication.experiments.batch.runs import PlannedRun
from replication.history import History
from replication.history.files import read_history
from replication.protocol import Family
from tests.support.harness.model_counts import (
    CASES,
    DISK_FAULTS,
    FAULT_FREE_CASES,
    FILE,
    SYNCHRONOUS_STANDBY,
    Case,
    Counts,
    FaultFreeCase,
    ReadCounts,
    count_requests,
    count_stale_reads,
)
from tests.support.harness.model_pairs import PAIRS

ATTEMPTS_MAX = 3
CONCURRENT_RUNS = 4
STANDBY_RUNS = 4
RUNS = Path("runs")
ASSIGNMENT = re.compile(r"(\S+ \S+) INFO: Assigning synchronous standby status to \['(\w+)'\]")


def planned_runs(case: Case | FaultFreeCase) -> list[PlannedRun]:
    # No target names the synchronous standby, so several runs kill a random standby.
    seeds = range(1, STANDBY_RUNS + 1) if case is SYNCHRONOUS_STANDBY else [1]
    scenario, families = case.database_scenario(), [case.pair.family]
    return [
        PlannedRun(scenario, seed, families, real=True, key=(case.name, seed)) for seed in seeds
    ]


def valid_runs(planned: Sequence[PlannedRun], isolated: int) -> Iterator[tuple[str, Path]]:
    """Execute the runs, and yield the case and the side's folder of each one that counts."""
    for _ in range(ATTEMPTS_MAX):
        repeats = []
        batch = Batch(RUNS, clusters=RUNS / "clusters", writes_all_pages=False)
        for run, outcome in batch.attempt(planned, isolated=isolated) if planned else ():
            (family,) = run.families
            if isinstance(outcome, Exception):
                problem = str(outcome)
            elif outcome.sides[family].machine.too_busy:
                problem = "the machine was too busy"
            else:
                problem = "; ".join(outcome.sides[family].problems)
            print(f"{run.key[0]}: {problem or outcome.folder}", flush=True)
            if problem:
                repeats.append(run)
            else:
                yield run.key[0], Path(outcome.folder, family)
        planned = repeats
    if planned:
        print(f"no valid run of {', '.join(run.key[0] for run in planned)}")


def hit_the_synchronous_standby(folder: Path, history: History) -> bool:
    """Return whether the killed node is the one that Patroni's log names first as synchronous."""
    logs = "".join(path.read_text(errors="replace") for path in folder.rglob("*.log"))
    _, standby = min(ASSIGNMENT.findall(logs))
    return history.faults[0].nodes == [standby]


def read_file() -> dict[str, dict]:
    stored = json.loads(FILE.read_text(encoding="utf-8")) if FILE.exists() else {}
    return {"versions": {}, "cases": {}, "fault_free_cases": {}, **stored}


def write_file(stored: dict[str, dict]) -> None:
    """Write the counts with one line for each case."""
    parts = [f'"versions": {json.dumps(stored["versions"], sort_keys=True)}']
    for key, names in (("cases", CASES), ("fault_free_cases", FAULT_FREE_CASES)):
        cases = stored[key]
        lines = [
            f"{json.dumps(name)}: {json.dumps(cases[name])}" for name in names if name in cases
        ]
        parts.append(f'"{key}": {{\n' + ",\n".join(lines) + "\n}")
    FILE.write_text("{" + ",\n".join(parts) + "}\n", encoding="utf-8")


def store(name: str, counts: Counts) -> None:
    stored, pair = read_file(), CASES[name].pair
    # The disk faults have versions of their own, because they can be measured separately.
    key = f"{pair.model} with disk faults" if CASES[name].fault in DISK_FAULTS else pair.model
    stored["versions"][key] = component_versions(pair.database)
    stored["cases"][name] = asdict(counts)
    write_file(stored)


def store_fault_free(name: str, counts: ReadCounts) -> None:
    """Store the counts with a version of their own, because they can be measured separately.

    The machine's load average is stored too, because other programs can delay a replica.
    """
    stored, database = read_file(), FAULT_FREE_CASES[name].pair.database
    version = component_versions(database)[database]
    load = round(os.getloadavg()[0], 1)
    stored["fault_free_cases"][name] = {"version": version, **asdict(counts), "load_average": load}
    write_file(stored)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("cases", nargs="*", help='the start of their names, such as "etcd: leader"')
    starts = tuple(parser.parse_args().cases) or ("",)
    cases = [case for name, case in CASES.items() if name.startswith(starts)]
    fault_free = [case for name, case in FAULT_FREE_CASES.items() if name.startswith(starts)]
    if not cases and not fault_free:
        parser.error(f"no such case; their names start with {', '.join(PAIRS)} or no fault")
    for database in dict.fromkeys(case.pair.database for case in (*cases, *fault_free)):
        if not component_versions(database):
            parser.error(f"not installed: replication systems --get {database}")
    for family, isolated in ((Family.LEADER, CONCURRENT_RUNS), (Family.LEADERLESS, 0)):
        planned = [run for c in cases if c.pair.family is family for run in planned_runs(c)]
        # Databases of different kinds take turns, so that few of them start at the same time.
        planned.sort(key=lambda run: run.key[0].partition(":")[2])
        for name, folder in valid_runs(planned, isolated):
            history = read_history(folder)
            if name != SYNCHRONOUS_STANDBY.name or hit_the_synchronous_standby(folder, history):
                store(name, count_requests(history))
                print(f"{name}: stored")
    planned = [run for case in fault_free for run in planned_runs(case)]
    for name, folder in valid_runs(planned, isolated=0):
        counts = count_stale_reads(read_history(folder))
        store_fault_free(name, counts)
        print(f"{name}: stored {counts.stale_reads} stale reads of {counts.reads}")


if __name__ == "__main__":
    main()
