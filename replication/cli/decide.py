"""``replication decide``: recommends a replication strategy for requirements and a workload."""

import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import click

from replication.cli.options import SEED_MAX, runs_option, workers_option

ANSWERS_FILE = "needs.toml"  # in the folder of the runs


@click.command("decide")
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
def decide_command(
    needs: Path | None,
    example: bool,
    real: bool,
    seed: int,
    workers: int | str | None,
    runs: Path,
) -> None:
    """Recommend leader-based or leaderless replication.

    NEEDS is a file with your requirements; without one you are prompted (outside a terminal, the
    defaults apply). Seven replication strategies then run your workload, both without faults and
    with a machine failure. They are simulated with five seeds each, which takes a minute or two.

    \b
    $ replication decide
    $ replication decide --example > needs.toml
    $ replication decide needs.toml
    """
    from rich.console import Console

    from replication.decide import measure
    from replication.decide.needs import make_needs, needs_toml, read_needs
    from replication.decide.page import terminal_lines

    if real and workers is not None:
        raise click.UsageError("--workers cannot be used with --real, which runs sequentially")
    if example:
        click.echo(needs_toml(), nl=False)
        return
    if needs is None and sys.stdin.isatty():
        needs = _prompt_for_requirements(runs / ANSWERS_FILE)
    requirements = read_needs(needs) if needs else make_needs({}, "the defaults")
    with Console(stderr=True).status("measuring") as status:
        advice, page = measure.decide(
            requirements, runs, status.update, real=real, workers=workers, seed=seed
        )
    for sentence in terminal_lines(advice):
        click.echo(sentence)
    click.echo(f"\nReport: {page}")


def _prompt_for_requirements(answers_path: Path) -> Path:
    """Ask the user for their requirements, save them to ``answers_path``, and return that path.

    A question is repeated until its answer is valid. The file is updated after each answer, and its
    answers are offered as defaults the next time.
    """
    from replication.decide.needs import QUESTIONS, parse_typed_answer
    from replication.plan.files import read_toml
    from replication.plan.reference import ReferenceKey
    from replication.plan.units import to_toml

    def make_parser(key: ReferenceKey) -> Callable[[str], Any]:
        def parse_answer(text: str) -> Any:
            try:
                return parse_typed_answer(key, text)
            except ValueError as error:
                raise click.UsageError(str(error)) from None

        return parse_answer

    answers = read_toml(answers_path) if answers_path.exists() else {}
    answers_path.parent.mkdir(parents=True, exist_ok=True)
    for key in QUESTIONS:
        before = _format_answer(answers.get(key.name, key.value))
        try:
            answers[key.name] = click.prompt(
                key.description,
                default=before,
                show_default=bool(before),
                value_proc=make_parser(key),
            )
        except click.Abort:
            # Piped answers written for an earlier release end before the last question.
            if key is not QUESTIONS[-1] or sys.stdin.isatty():
                raise
        answers_path.write_text(
            to_toml(answers, "The answers to replication decide"), encoding="utf-8"
        )
    click.echo(f"Answers saved. To reuse them: replication decide {answers_path}", err=True)
    return answers_path


def _format_answer(value: Any) -> str:
    """Format the value of a requirement as a user would type it, such as "yes" for True."""
    if isinstance(value, bool):
        return "yes" if value else "no"
    return ", ".join(map(str, value)) if isinstance(value, list | tuple) else str(value)
