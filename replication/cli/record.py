"""``replication record``: runs the fault tests on real databases and writes the results page."""

from pathlib import Path

import click

from replication.cli.options import parse_system_names


@click.command("record")
@click.argument("folder", type=click.Path(file_okay=False, path_type=Path), default="record")
@click.option("--systems", metavar="NAMES", help="Test only these systems, separated by commas.")
@click.option(
    "--runs",
    type=click.IntRange(1, 100),
    default=5,
    show_default=True,
    help="Runs per system and scenario.",
)
@click.option(
    "--workers",
    type=click.IntRange(1),
    default=1,
    show_default=True,
    help="Number of parallel runs.",
)
def record_command(folder: Path, systems: str | None, runs: int, workers: int) -> None:
    """Run fault tests on all installed databases.

    Writes a table of the results to FOLDER. A run is skipped if FOLDER already has its result for
    the installed database release. After Ctrl-C, the finished runs are kept. One run takes 40 s,
    and the full set takes two hours. Each parallel run needs a free core, because timings from a
    busy machine are invalid. Every run is kept in runs/, with its logs.

    \b
    $ replication record
    $ replication record --systems redis,etcd --workers 2
    """
    from replication.analysis.metrics.lookup import format_metric
    from replication.errors import ConfigError
    from replication.record import page
    from replication.record import runs as records
    from replication.record.rows import load_rows

    known = list(dict.fromkeys(row.system for row in load_rows()))
    names = parse_system_names(systems) if systems else known
    if unknown := [name for name in names if name not in known]:
        expected = ", ".join(known)
        raise ConfigError([f"--systems: {unknown[0]} has no fault tests; choose from: {expected}"])
    folder.mkdir(parents=True, exist_ok=True)
    results = {result.key: result for result in records.read_runs(folder)}
    installed = [row for row in load_rows() if row.system in names and row.version()]
    for name in names:
        if name not in {row.system for row in installed}:
            click.echo(f"{name} is not installed: replication systems --get {name}", err=True)
    jobs = records.missing_jobs(installed, results.values(), range(1, runs + 1))
    try:
        for number, result in enumerate(records.execute_jobs(jobs, workers), 1):
            summary = result.doubt or ", ".join(
                f"{name} {format_metric(name, value)}"
                for name, value in result.figures.items()
                if value is not None
            )
            done = f"{number} of {len(jobs)}: {result.row}, {result.scenario}, seed {result.seed}"
            click.echo(f"{done}: {summary}")
            before = results.get(result.key)
            if before is None or (bool(result.doubt), result.busy) <= (
                bool(before.doubt),
                before.busy,
            ):
                results[result.key] = result
                records.write_runs(folder, results.values())
    finally:
        click.echo(f"Report: {page.write_pages(folder, load_rows(), [*results.values()])}")
