"""``replication lab watch``: replays a failed lab run in the browser."""

from pathlib import Path
from typing import TYPE_CHECKING

import click

from replication.cli.lab_teaching import course_option
from replication.cli.printing import echo
from replication.errors import ConfigError

if TYPE_CHECKING:
    from replication.lab.checking.graded_parts import PartResult
    from replication.lab.definition.catalogue import Lab, Task


@click.command("watch")
@click.argument("part", type=click.IntRange(1), required=False)
@click.argument(
    "folder", type=click.Path(file_okay=False, path_type=Path), default=Path(), required=False
)
@click.option("--seed", type=click.IntRange(0), help="Use this seed instead of your own seeds.")
@course_option("The course folder, if the lab was not started from it here.")
@click.option(
    "--port",
    type=click.IntRange(0, 65535),
    default=0,
    help="Port of the page; by default a free one.",
)
@click.option("--browser/--no-browser", default=True, help="Open the page in a browser.")
def watch_command(
    part: int | None, folder: Path, seed: int | None, course: str | None, port: int, browser: bool
) -> None:
    """Replay the failure of PART, or of the first failing part.

    The page starts just before the wrong answer. Step back and forth, click a replica to see its
    state, and drop or delay a message to see the effect.

    \b
    $ replication lab watch
    $ replication lab watch 2 quorums
    """
    from replication.addons.cli.live import serve_page
    from replication.addons.live.failure_replay import load_failure
    from replication.addons.live.server import Server
    from replication.lab.definition.catalogue import read_task
    from replication.lab.definition.courses import course_of_student, open_course

    task = read_task(folder)
    chosen = course_of_student(folder, task) if course is None else open_course(course)
    task = task.with_course(chosen.code)
    lab = chosen.lab_of(task)
    result = _first_failed_part(lab, task, folder, part, seed)
    failure = load_failure(lab, result, folder)
    echo(f"Part {result.number}, seed {result.seed}: {failure.message}")
    serve_page(Server(port, failure=failure), "", browser)


def _first_failed_part(
    lab: "Lab", task: "Task", folder: Path, part: int | None, seed: int | None
) -> "PartResult":
    """Return the result of the first simulated part that fails; raise ConfigError if none does."""
    from replication.lab.checking.graded_parts import check_lab

    parts = dict(enumerate(task.parts(lab), 1))
    if part is not None and part not in parts:
        raise ConfigError([f"{lab.name} has no part {part}, only 1 to {len(parts)}"])
    runs = [
        number for number, definition in parts.items() if definition.scenario or definition.swarm
    ]
    if part not in (None, *runs):
        raise ConfigError([f"part {part} is not a simulated run; use `replication lab check`"])
    for number in runs if part is None else [part]:
        result = check_lab(lab, task, folder, only=number, seed=seed)[number - 1]
        if result.failure is not None:
            return result
    which = f"part {part}" if part else "every simulated part"
    problem = f"{which} passes, so there is nothing to watch"
    raise ConfigError([f"{problem}; `replication lab check` runs all parts"])
