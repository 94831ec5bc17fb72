"""``replication decide``: recommends a replication strategy for requirements and a workload."""

import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import click

from replication.cli.options import SEED_MAX, runs_option, workers_option

ANSWERS = "needs.toml"  # in the folder of the runs


@click.command("decide")
@click.argument("needs", required=False, type=click.Path(dir_okay=False, path_type=Path))
@click.option("--example", is_flag=True, help="Print an example NEEDS file.")
@click.option("--real", is_flag=True, help="Measure real processes, one run at a time.")
@click.option(
    "--seed",
    type=click.IntRange(0, SEED_MAX - 100),
    default=1,
    show_default=True,
    help="The first seed.",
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
    from replication.decide.page import sentences

    if real and workers is not None:
        raise click.UsageError("--workers cannot be used with --real, which runs sequentially")
    if example:
        click.echo(needs_toml(), nl=False)
        return
    if needs is None and sys.stdin.isatty():
        needs = _ask(runs / ANSWERS)
    requirements = read_needs(needs) if needs else make_needs({}, "the defaults")
    with Console(stderr=True).status("measuring") as status:
        advice, page = measure.decide(
            requirements, runs, status.update, real=real, workers=workers, seed=seed
        )
    for sentence in sentences(advice):
        click.echo(sentence)
    click.echo(f"\nReport: {page}")


def _ask(kept: Path) -> Path:
    """Prompt for each question until its answer is valid; return the file of the answers.

    The file is updated after each answer, and supplies the defaults of the next call.
    """
    from replication.decide.needs import QUESTIONS, understood
    from replication.plan.files import read_toml
    from replication.plan.reference import Key
    from replication.plan.units import to_toml

    def make_parser(key: Key) -> Callable[[str], Any]:
        def parse_answer(text: str) -> Any:
            try:
                return understood(key, text)
            except ValueError as error:
                raise click.UsageError(str(error)) from None

        return parse_answer

    answers = read_toml(kept) if kept.exists() else {}
    kept.parent.mkdir(parents=True, exist_ok=True)
    for key in QUESTIONS:
        before = _shown(answers.get(key.name, key.value))
        try:
            answers[key.name] = click.prompt(
                key.meaning,
                default=before,
                show_default=bool(before),
                value_proc=make_parser(key),
            )
        except click.Abort:
            # Piped answers written for an earlier release end before the last question.
            if key is not QUESTIONS[-1] or sys.stdin.isatty():
                raise
        kept.write_text(to_toml(answers, "The answers to replication decide"), encoding="utf-8")
    click.echo(f"Answers saved. To reuse them: replication decide {kept}", err=True)
    return kept


def _shown(value: Any) -> str:
    """Format an answer as a user would type it."""
    if isinstance(value, bool):
        return "yes" if value else "no"
    return ", ".join(map(str, value)) if isinstance(value, list | tuple) else str(value)
