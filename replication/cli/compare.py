"""``compare`` and ``run``: a scenario on real processes, with every variant, listed value and seed.

``--set w=1,2,3`` is a list of values, and several lists give all combinations. A comma inside
brackets or quotes is part of a value.
"""

import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from math import prod
from pathlib import Path
from typing import Any, NoReturn

import click
from rich.console import Console
from rich.text import Text

from replication.analysis.findings import RunFindings, combine, findings_to_json
from replication.batch import sweeps
from replication.batch.sweeps import Choice
from replication.cli.exit_codes import exit_code
from replication.cli.options import (
    CSV,
    JSON,
    MARKDOWN,
    SEED_MAX,
    TEXT,
    Seeds,
    format_option,
    full_option,
    quiet_option,
    runs_option,
    together,
)
from replication.errors import ConfigError
from replication.plan.scenario import Scenario
from replication.plan.unused_settings import used_settings, warnings
from replication.protocol import Family
from replication.runner.execute import Progress, Stage

run_options = together(  # of ``compare``, ``run`` and ``simulate``
    click.argument("scenario"),
    click.option("--leader", metavar="NAME", help="Leader-based system; a,b compares several."),
    click.option("--leaderless", metavar="NAME", help="Leaderless system; a,b compares several."),
    click.option(
        "--set",
        "overrides",
        multiple=True,
        metavar="PATH=VALUE",
        help="Change a setting; w=1,2,3 tries each value.",
    ),
    click.option("--seed", type=click.IntRange(0, SEED_MAX), help="Seed for all random choices."),
    click.option(
        "--seeds", type=Seeds(), metavar="A-B", help="Run once per seed; tables show the median."
    ),
    click.option(
        "--control", is_flag=True, help="Also run without the faults, and show both side by side."
    ),
    runs_option,
    format_option(TEXT, JSON, MARKDOWN, CSV),
    full_option,
    quiet_option,
)


@click.command("compare")
@run_options
def compare_command(**options: Any) -> None:
    """Run SCENARIO on a leader-based and a leaderless cluster.

    SCENARIO is a name (see `replication scenarios`) or a file. Both sides get the same operations
    and the same faults. Each run has a folder in runs/, with its report and history.

    \b
    $ replication compare leader-crash
    $ replication compare leader-partition --control
    $ replication compare split-writers --set w=1,2,3 --seeds 1-5
    $ replication compare real-crash --leader etcd,raft
    $ replication compare leader-crash --leader my_package.my_module:backend --seed 7
    """
    _run("compare", tuple(Family), options)


@click.command("run")
@click.option(
    "--side",
    type=click.Choice([family.value for family in Family]),
    help="The side to run; by default, the one named by --leader or --leaderless.",
)
@run_options
def run_command(side: str | None, **options: Any) -> None:
    """Run SCENARIO like compare, but on one side only.

    \b
    $ replication run leader-pause --side leader
    $ replication run real-partition --leader attach:shop.toml
    """
    named = [family for family in Family if options[family]]
    if side is None and len(named) != 1:
        raise click.UsageError("Missing option '--side'. Choose from: leader, leaderless")
    _run("run", (Family(side) if side else named[0],), options)


def _run(command: str, families: Sequence[Family], options: dict[str, Any]) -> None:
    from replication import api
    from replication.engines.install.preflight import costs, refuse

    chosen = choices(command, families, options)
    for choice in chosen:
        refuse(choice.scenario.plan, choice.families)  # before any run begins
    if not options["quiet"]:
        plans = ((choice.scenario.plan, choice.families) for choice in chosen)
        for line in dict.fromkeys(line for plan in plans for line in costs(*plan)):
            click.echo(line, err=True)

    def run(wave: Sequence[Choice]) -> Iterator[RunFindings]:
        for choice in wave:
            with progress_line(Console(stderr=True), options["quiet"]) as on_progress:
                yield api.run(
                    choice.scenario,
                    choice.families,
                    choice.seed,
                    options["runs"],
                    on_progress,
                    choice.again,
                )

    run_all(chosen, run, options)


def print_findings(
    found: Sequence[Any],
    output: str,
    full: bool = False,
    comparison: Path | None = None,
    interrupted: bool = False,
) -> NoReturn:
    """Print the reports of one or more runs in one of the formats, and exit with their code.

    Several runs are variants of a scenario: one table has them all, and the worst verdict counts.
    As JSON they are a list. ``full`` prints every table of every run.
    """
    from replication.report import variants
    from replication.report.page import markdown
    from replication.report.spreadsheet import as_csv
    from replication.report.summary import summarize
    from replication.report.terminal import print_answer, print_summary

    if output == JSON:
        documents = [findings_to_json(findings) for findings in found]
        many = len(documents) > 1
        sys.stdout.write(f"[{','.join(documents)}]\n" if many else documents[0])
    elif output == CSV:
        sys.stdout.write(as_csv(found))
    elif output == MARKDOWN:
        reports = (markdown(summarize(run)) for run in found)
        sys.stdout.write("\n".join(reports) if full else variants.markdown_table(found))
    else:
        show = print_summary if full else print_answer
        for findings in found if full or len(found) == 1 else ():
            page = None if findings.folder is None else f"{findings.folder}/report.html"
            show(Console(), summarize(findings), page)
        if len(found) > 1:
            variants.print_table(Console(), found, comparison)
    sides = [side for findings in found for side in findings.sides.values()]
    problems = [problem for side in sides for problem in side.problems]
    for problem in problems:
        click.echo(f"the run failed: {problem}", err=True)
    interrupted = interrupted or any(side.interrupted for side in sides)
    verdict = combine(run.verdict for run in variants.split_controls(found)[0])
    raise SystemExit(int(exit_code(verdict, problems, interrupted)))


RUNS_MAX = 200  # each needs a folder and a place on the comparison page


def choices(command: str, families: Sequence[Family], options: dict[str, Any]) -> list[Choice]:
    """Return the runs that a command line asks for, or raise ConfigError before any begins."""
    from replication import api

    assignments = [override.partition("=") for override in options["overrides"]]
    values = {path: split(text) for path, _, text in assignments}
    for family in Family:
        if options[family]:
            values[f"cluster.{family}"] = options[family].split(",")
    seeds, seed = options.get("seeds"), options["seed"]
    if seeds is not None and seed is not None:
        raise click.UsageError("--seed and --seeds are mutually exclusive")
    if seeds is not None and isinstance(seeds[0], str):
        raise click.UsageError(f"{seeds[0]} is a seed variation; use `replication fuzz` for it")
    if seed is not None:
        seeds = [seed]
    _want_few(prod(map(len, values.values())) * len(seeds or [0]))
    variants = sweeps.variants(api.load_scenario, options["scenario"], (), values, families)
    runs = sweeps.choices(command, families, variants, seeds)
    if options.get("control"):
        controls = sweeps.controls(api.load_scenario, runs)
        if not controls:
            click.echo("--control has no effect: this scenario injects no fault", err=True)
        runs += controls
    _want_few(len(runs))
    return runs


def _want_few(runs: int) -> None:
    if runs > RUNS_MAX:
        more = "`replication fuzz` accepts any number of seeds"
        raise ConfigError([f"that would be {runs:,} runs, expected at most {RUNS_MAX}; {more}"])


def split(text: str) -> list[str]:
    """Return the values between commas that are outside brackets and quotes."""
    values, depth, quote = [""], 0, ""
    for character in text:
        if quote:
            quote = "" if character == quote else quote
        elif character in "\"'":
            quote = character
        else:
            depth += (character in "[{(") - (character in "]})")
        if character == "," and not depth and not quote:
            values.append("")
        else:
            values[-1] += character
    return values


def run_all(
    chosen: Sequence[Choice],
    run: Callable[[Sequence[Choice]], Iterator[RunFindings]],
    options: dict[str, Any],
) -> NoReturn:
    """Execute the runs, write the comparison page, print the results, and exit."""
    from replication import api
    from replication.report.run_directory import write_comparison

    warn_of_unused_settings([choice.scenario for choice in chosen])
    results: dict[tuple[int, int, bool], RunFindings] = {}
    interrupted = False
    try:
        for choice, findings in sweeps.run_each(api.load_scenario, chosen, run):
            results[choice.variant, choice.seed, findings.control] = findings
    except KeyboardInterrupt:
        if not results:
            raise
        interrupted = True
    ordered = [results[key] for key in sorted(results)]
    page = write_comparison(options["runs"], ordered) if len(ordered) > 1 else None
    print_findings(ordered, options["output"], options["full"], page, interrupted)


def warn_of_unused_settings(scenarios: Sequence[Scenario]) -> None:
    """Name the settings that have no effect on any run of a command, also with ``--quiet``."""
    unused = {path: reason for scenario in scenarios for path, reason in scenario.unused.items()}
    used = used_settings(scenario.plan for scenario in scenarios) if unused else set()
    for warning in warnings({path: unused[path] for path in unused if path not in used}):
        click.echo(f"warning: {warning}", err=True)


@contextmanager
def progress_line(console: Console, quiet: bool) -> Iterator[Callable[[Progress], None]]:
    """Yield a progress callback: a live line in a terminal, otherwise a line per stage."""
    if quiet:
        yield lambda _: None
    elif console.is_terminal:
        with console.status(Text("starting")) as status:
            yield lambda progress: status.update(Text(in_words(progress)))
    else:
        last = ("", Stage.DONE, "")

        def print_stage(progress: Progress) -> None:
            nonlocal last
            current = (progress.family.value, progress.stage, progress.fault)
            if current != last and progress.stage is not Stage.DONE:
                console.print(Text(in_words(progress)), soft_wrap=True)
            last = current

        yield print_stage


def in_words(progress: Progress) -> str:
    text = f"{progress.family.value}: {progress.stage.value}"
    if progress.stage is Stage.LOADING:
        text += f" {progress.elapsed_ns / 1e9:.1f} of {progress.total_ns / 1e9:g} s"
    if progress.ok or progress.fail or progress.unknown:
        text += f", {progress.ok:,} ok, {progress.fail:,} failed, {progress.unknown:,} unknown"
    return f"{text}; {progress.fault}" if progress.fault else text
