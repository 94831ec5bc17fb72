"""``replication record``: runs the fault tests on real databases and writes the results page."""

from pathlib import Path

import click

from replication.cli.options import listed_names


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

    Writes a table of the database results to FOLDER. Only runs that are missing there, or that used
    an older release, are executed; Ctrl-C keeps the finished ones. A run takes 40 s, and all of
    them two hours. Each parallel run needs a free core, since timings from a busy machine don't
    count. Every run is kept in runs/, with its logs.

    \b
    $ replication record
    $ replication record --systems redis,etcd --workers 2
    """
    from replication.analysis.metrics.lookup import written
    from replication.errors import ConfigError
    from replication.record import page
    from replication.record import runs as records
    from replication.record.rows import rows

    known = list(dict.fromkeys(row.system for row in rows()))
    names = listed_names(systems) if systems else known
    if unknown := [name for name in names if name not in known]:
        expected = ", ".join(known)
        raise ConfigError([f"--systems: {unknown[0]} has no fault tests; choose from: {expected}"])
    folder.mkdir(parents=True, exist_ok=True)
    results = {result.key: result for result in records.read(folder)}
    installed = [row for row in rows() if row.system in names and row.version()]
    for name in names:
        if name not in {row.system for row in installed}:
            click.echo(f"{name} is not installed: replication systems --get {name}", err=True)
    jobs = records.missing(installed, results.values(), range(1, runs + 1))
    try:
        for number, result in enumerate(records.done(jobs, workers), 1):
            summary = result.doubt or ", ".join(
                f"{name} {written(name, value)}"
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
                records.write(folder, results.values())
    finally:
        click.echo(f"Report: {page.write(folder, rows(), [*results.values()])}")
