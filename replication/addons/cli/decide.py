"""``replication decide``: recommends a replication strategy for requirements and a workload."""

import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import click

from replication.addons.cli.decide_help import DECIDE_HELP
from replication.cli.browser import open_if_requested, open_option
from replication.cli.durations import announce_duration
from replication.cli.help_sections import CommandWithSections
from replication.cli.options import SEED_MAX, runs_option, workers_option
from replication.cli.printing import echo, echo_data
from replication.util.ownership import OutputFolder, writable_path
from replication.util.portability import is_terminal, require_linux

ANSWERS_FILE = "needs.toml"  # in the folder of the runs
_ANSWERS_HEADING = "The answers to replication decide"
PROGRESS_INTERVAL_S = 5  # between progress lines of one stage, if they go to a file or a pipe


@click.command("decide", cls=CommandWithSections, sections=DECIDE_HELP)
@click.argument("needs", required=False, type=click.Path(dir_okay=False, path_type=Path))
@click.option("--example", is_flag=True, help="Print an example requirements (NEEDS) file.")
@click.option("--real", is_flag=True, help="Measure on real processes instead of in the simulator.")
@click.option(
    "--seed",
    type=click.IntRange(0, SEED_MAX - 100),
    default=1,
    show_default=True,
    help="The first of the consecutive random seeds used for the runs.",
)
@workers_option
@runs_option
@open_option
def decide_command(
    needs: Path | None, example: bool, real: bool, seed: int, workers: int | str | None, runs: Path
) -> None:
    """Recommend leader-based or leaderless replication.

    NEEDS is a file with your requirements; without one you are prompted (outside a terminal, the
    defaults apply). Eight replication strategies then run your workload without faults, with a
    machine failure, with a slow node and, if you have several zones or regions, with a network
    partition. Outage and data loss are judged by the worst known figure: simulated, measured on the
    product, or documented. Your size and rate give an estimate of the machines, and rule out a
    product only if they exceed its documented limits or the machines that you state.

    \b
    $ replication decide
    $ replication decide --example > needs.toml
    $ replication decide needs.toml
    """
    from replication.addons.decide import measure
    from replication.addons.decide.conclusion import headline
    from replication.addons.decide.needs import make_needs, needs_toml
    from replication.addons.decide.page import summary
    from replication.plan.files import read_toml
    from replication.report.documents.model import Command, Heading
    from replication.report.documents.terminal import print_blocks

    if real and workers is not None:
        raise click.UsageError("--workers cannot be used with --real, which runs sequentially")
    if real:
        require_linux(alternative="omit --real to measure in the simulator")
    if example:
        echo_data(needs_toml(), nl=False)
        return
    if needs is None and is_terminal(sys.stdin):
        needs = _prompt_for_requirements(runs / ANSWERS_FILE)
    source = str(needs) if needs else "the defaults"
    tables = read_toml(needs) if needs else {}
    requirements = make_needs(tables, source)
    if needs and not tables:
        echo(f"{needs} states no requirements, so the defaults are used.", err=True)
    with _progress_display() as on_progress:
        advice, page = measure.decide(
            requirements,
            runs,
            on_progress,
            real=real,
            workers=workers,
            seed=seed,
            source=source,
            on_estimate=announce_duration,
        )
    open_if_requested(page)
    print_blocks([Heading(headline(advice)), *summary(advice), Command(str(page), "Report")])


@contextmanager
def _progress_display() -> Iterator[Callable[[str], None]]:
    """Yield a function that shows progress on standard error, in the form "stage: detail".

    A terminal gets a spinner. A file or a pipe gets a line for each stage and every few seconds.
    """
    from rich.console import Console

    console = Console(stderr=True)
    if console.is_terminal:
        with console.status("starting") as status:
            yield status.update
        return
    last_stage, last_time = "", 0.0

    def print_line(message: str) -> None:
        nonlocal last_stage, last_time
        stage, now = message.partition(":")[0], time.monotonic()
        if stage != last_stage or now - last_time >= PROGRESS_INTERVAL_S:
            last_stage, last_time = stage, now
            echo(message, err=True)

    yield print_line


def _prompt_for_requirements(answers_path: Path) -> Path:
    """Ask the user for their requirements, save them to ``answers_path``, and return the path.

    A question is repeated until its answer is valid. The file is updated after each answer, and its
    answers are offered as defaults the next time. If the user wrote it, a numbered name is used.
    """
    from replication.addons.decide.needs import QUESTIONS, parse_typed_answer
    from replication.plan.files import read_toml
    from replication.plan.schema.reference import ReferenceKey
    from replication.plan.units import to_toml

    def parse_answer(key: ReferenceKey, text: str) -> Any:
        try:
            return parse_typed_answer(key, text)
        except ValueError as error:
            raise click.UsageError(str(error)) from None

    # A file that the user wrote supplies the defaults until there are saved answers.
    output = OutputFolder(answers_path.parent)
    own_path = writable_path(answers_path, output.owns)
    answers = next((read_toml(path) for path in (own_path, answers_path) if path.is_file()), {})
    answers_path = own_path
    for key in QUESTIONS:
        before = _format_answer(answers.get(key.name, key.value))
        answers[key.name] = click.prompt(
            key.description,
            default=before,
            show_default=bool(before),
            value_proc=partial(parse_answer, key),
        )
        text = to_toml(answers, _ANSWERS_HEADING)
        output.write({answers_path.name: text.encode(errors="backslashreplace")})
    echo(f"Answers saved. To reuse them: replication decide {answers_path}", err=True)
    return answers_path


def _format_answer(value: Any) -> str:
    """Format the value of a requirement as a user would type it, such as "yes" for True."""
    if isinstance(value, bool):
        return "yes" if value else "no"
    return ", ".join(map(str, value)) if isinstance(value, list | tuple) else str(value)
