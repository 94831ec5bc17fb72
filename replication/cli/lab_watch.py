"""``replication lab watch``: shows a failed part on the live page, just before the failure."""

from pathlib import Path
from typing import TYPE_CHECKING

import click

from replication.errors import ConfigError

if TYPE_CHECKING:
    from replication.lab.catalogue import Lab, Task
    from replication.lab.checker import Result
    from replication.live.failure_replay import Failure


@click.command("watch")
@click.argument("part", type=click.IntRange(1), required=False)
@click.argument(
    "folder", type=click.Path(file_okay=False, path_type=Path), default=Path(), required=False
)
@click.option("--seed", type=click.IntRange(0), help="This seed instead of your own ones.")
@click.option("--port", type=click.IntRange(0, 65535), default=0, help="By default, a free one.")
@click.option("--browser/--no-browser", default=True, help="Open the page in a browser.")
def watch_command(
    part: int | None, folder: Path, seed: int | None, port: int, browser: bool
) -> None:
    """Watch your protocol fail in PART, or the first failing one.

    The page starts just before the wrong answer. Step back and forth, click a replica to see its
    state, and drop or delay a message to see the effect.

    \b
    $ replication lab watch
    $ replication lab watch 2 quorums
    """
    from replication.cli.live import serve
    from replication.lab.catalogue import find_lab, read_task
    from replication.live.server import Server

    task = read_task(folder)
    lab = find_lab(task.lab)
    result = _failed(lab, task, folder, part, seed)
    failure = _failure(lab, result, folder)
    click.echo(f"Part {result.number}, seed {result.seed}: {failure.words}")
    serve(Server(port, failure=failure), "", browser)


def _failed(lab: "Lab", task: "Task", folder: Path, part: int | None, seed: int | None) -> "Result":
    """Return the first part that fails in the simulator; raise ConfigError if none does."""
    from replication.lab.checker import check

    parts = dict(enumerate(task.parts(lab), 1))
    if part is not None and part not in parts:
        raise ConfigError([f"{lab.name} has {len(parts)} parts, and no part {part}"])
    runs = [
        number for number, definition in parts.items() if definition.scenario or definition.swarm
    ]
    if part not in (None, *runs):
        raise ConfigError([f"part {part} has no run to watch: `replication lab check` explains it"])
    for number in runs if part is None else [part]:
        result = check(lab, task, folder, only=number, seed=seed)[number - 1]
        if result.miss is not None:
            return result
    which = f"part {part}" if part else "every part that is simulated"
    raise ConfigError(
        [f"{which} passes: nothing to watch. `replication lab check` tries the others"]
    )


def _failure(lab: "Lab", result: "Result", folder: Path) -> "Failure":
    """Return the run that failed, with the student's protocol; raise ConfigError if none ran."""
    from replication.lab.checker import read_source
    from replication.lab.explanation import explained
    from replication.lab.failure_time import moment_of
    from replication.lab.submission import load
    from replication.live.failure_replay import Failure
    from replication.plan.scenario import make_plan, read_scenario
    from replication.protocol import Family

    source, _ = read_source(folder / lab.file)
    result.miss, trace = explained(lab, result, source)
    moment = moment_of(lab, result)
    if moment is None:
        raise ConfigError([f"part {result.number} has no run to watch: {result.miss.words}"])
    load(source)
    plan = make_plan(read_scenario(moment.scenario, source.module, source.name), moment.seed)
    return Failure(plan, Family(lab.side), moment.at_ns, result.miss.words, trace)
