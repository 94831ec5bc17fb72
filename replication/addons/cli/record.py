"""``replication record``: runs the fault tests on real databases and writes the results pages."""

from collections.abc import Sequence
from contextlib import closing
from math import ceil
from pathlib import Path
from typing import TYPE_CHECKING

import click

from replication.cli.durations import announce_duration
from replication.cli.options import parse_system_names
from replication.cli.printing import echo
from replication.errors import ConfigError
from replication.plan.problems import did_you_mean

if TYPE_CHECKING:
    from replication.addons.record.databases import Database
    from replication.addons.record.experiments import Experiment
    from replication.addons.record.jobs import Job
    from replication.addons.record.runs import Run

_RUN_S = 40


@click.command("record")
@click.argument("folder", type=click.Path(file_okay=False, path_type=Path), default="record")
@click.option("--systems", metavar="NAMES", help="Test only these systems, separated by commas.")
@click.option(
    "--experiments",
    metavar="NAMES",
    help="Run only these experiments, separated by commas: machine-failure, partition, "
    "power-loss, stale-reads, transfers, naive-transfers.",
)
@click.option(
    "--runs",
    type=click.IntRange(1, 100),
    default=3,
    show_default=True,
    help="Runs per configuration and experiment. A result needs at least 3.",
)
@click.option(
    "--workers",
    type=click.IntRange(1),
    default=1,
    show_default=True,
    help="Number of parallel runs.",
)
def record_command(
    folder: Path, systems: str | None, experiments: str | None, runs: int, workers: int
) -> None:
    """Run fault tests on all installed databases.

    Writes tables of the results to FOLDER. A run is skipped if FOLDER already has its result, and
    results of a newer release than the installed one are never replaced. After Ctrl-C, the finished
    runs are kept. Several commands can share FOLDER. One run takes about 40 s, and the full set two
    hours. Each parallel run needs a free core, because a run on a busy machine is not used.
    Every run is kept in runs/, with its logs.

    \b
    $ replication record
    $ replication record --systems redis,etcd --workers 2
    """
    from replication.addons.record import files
    from replication.addons.record.databases import load_databases
    from replication.addons.record.experiments import EXPERIMENTS
    from replication.addons.record.jobs import execute_jobs
    from replication.addons.record.runs import add_run

    databases = load_databases()
    names = _select("--systems", systems, [database.system for database in databases])
    chosen = _select("--experiments", experiments, [experiment.name for experiment in EXPERIMENTS])
    files.require_no_foreign_pages(folder, databases)
    jobs = _plan_jobs(
        folder,
        [database for database in databases if database.system in names],
        [experiment for experiment in EXPERIMENTS if experiment.name in chosen],
        runs,
    )
    folder.mkdir(parents=True, exist_ok=True)
    announce_duration(_RUN_S * ceil(len(jobs) / workers))
    done = 0
    try:
        with closing(execute_jobs(jobs, workers)) as results:
            for job, result in results:
                add_run(folder, result)
                done += job.attempt == 1
                progress = f"{done} of {len(jobs)}" if job.attempt == 1 else "repeated"
                run = f"{job.row.name}, {job.experiment.name}, seed {job.seed}"
                echo(f"{progress}: {run}: {_summarize(result)}")
    finally:
        echo(f"Report: {files.write_pages(folder, databases)}")


def _select(option: str, text: str | None, known: Sequence[str]) -> Sequence[str]:
    """Return the names that an option lists, or all ``known`` names if it is not given."""
    names = parse_system_names(text) if text else known
    if unknown := [name for name in names if name not in known]:
        hint = did_you_mean(unknown[0], known) or f"; choose from: {', '.join(known)}"
        raise ConfigError([f"{option}: {unknown[0]} has no fault tests{hint}"])
    return names


def _plan_jobs(
    folder: Path,
    databases: Sequence["Database"],
    experiments: Sequence["Experiment"],
    count: int,
) -> list["Job"]:
    """Return the runs that ``folder`` lacks, and report each database that has to be skipped."""
    from replication.addons.record.databases import installed_components
    from replication.addons.record.jobs import missing_jobs, newer_result
    from replication.addons.record.runs import read_runs

    stored, jobs = read_runs(folder), []
    for database in databases:
        name, installed = database.system, installed_components(database.system)
        if not installed:
            echo(f"{name} is not installed: replication systems --get {name}", err=True)
        elif newer := newer_result(database.rows, stored, installed):
            releases = (
                ", ".join(f"{program} {version}" for program, version in components.items())
                for components in (newer.components or {name: newer.version}, installed)
            )
            message = "{} is skipped: {} has results of {}, which is newer than the installed {}"
            echo(message.format(name, folder, *releases), err=True)
        else:
            jobs += missing_jobs(database.rows, experiments, stored, count, installed)
    return sorted(jobs, key=lambda job: job.seed)


def _summarize(result: "Run") -> str:
    from replication.analysis.metrics.lookup import format_metric

    figures = (f"{name} {format_metric(name, value)}" for name, value in result.figures.items())
    return result.doubt or ", ".join(figures) + (" (the machine was busy)" if result.busy else "")
