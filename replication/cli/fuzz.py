"""``fuzz``: random scenarios in virtual time, one for each seed."""

import json
import re
import shlex
import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from hashlib import sha256
from pathlib import Path
from typing import TYPE_CHECKING, Any, NoReturn

import click
from rich.console import Console

from replication.batch.sweeps import again
from replication.cli.exit_codes import ExitCode, fail
from replication.cli.options import (
    JSON,
    MARKDOWN,
    TEXT,
    Seeds,
    format_option,
    quiet_option,
    runs_option,
    workers_option,
)
from replication.errors import ConfigError
from replication.protocol import Family
from replication.wording.phrases import plural

if TYPE_CHECKING:
    from replication.fuzz.campaign import Campaign
    from replication.fuzz.coverage import Topic
    from replication.fuzz.seeds import Seed, SeedResult
    from replication.plan.scenario import Scenario

COVERED: "Sequence[Topic]" = ("faults", "pairs", "states")
HEADINGS: Sequence[str] = (
    *("side", "seeds", "failed", "operations", "acknowledged"),
    *("faults", "kinds", "overlaps", "states", "virtual time"),
)


@dataclass(slots=True)
class Told:
    """A failure, and what is needed to investigate it."""

    result: "SeedResult"
    replay: str  # the command that repeats it
    story: tuple[str, ...] = ()  # the trace, line by line
    file: str | None = None  # a small scenario with the same failure
    size: tuple[int, int, int] = (0, 0, 0)  # faults, operations, and simulations to find it


def in_words(campaign: "Campaign", failures: Sequence[Told], *, markdown: bool) -> str:
    """Return the text report: a summary, a row per side, and each failure with its command."""
    title = [f"## {campaign.name}, simulated", ""] if markdown else []
    lines = [*title, _answer(campaign), "", *_table(campaign, markdown), ""]
    for failure in failures:
        lines += [*_failure(failure), ""]
    more = sum(totals.failed for totals in campaign.totals.values()) - len(failures)
    if more:
        lines.append(f"{more:,} more failed")
    text = "\n".join(lines).rstrip("\n")
    return f"{text}\n"


def _answer(campaign: "Campaign") -> str:
    failed = campaign.failed_seeds
    seeds = min(campaign.tried, len(campaign.seeds))
    varied = campaign.tried - seeds
    variations = f" and {varied:,} variations" * (varied > 0)
    if not seeds:
        return "No seed was completed."
    if not failed:
        text = f"0 of {seeds:,} seeds{variations} failed."
        unchecked = _unjudged(campaign)
        all_unchecked = len(unchecked) == len(campaign.families)
        return " ".join([*([] if all_unchecked else [text]), *unchecked])
    first = campaign.failed[0]
    assert first.failure is not None, "a failed seed has a failure"
    text = f"seed {first.seed} ({first.failure.check})"
    return f"{failed:,} of {seeds:,} seeds{variations} failed; the first was {text}."


def _unjudged(campaign: "Campaign") -> list[str]:
    """Return a sentence for each side without guarantees, on which no check can fail."""
    return [
        f"The {family.value} side makes no guarantees that can be checked. It lost "
        f"{plural(totals.lost, 'acknowledged write')}."
        for family, totals in campaign.totals.items()
        if totals.promises_nothing
    ]


def as_json(campaign: "Campaign", interrupted: bool, failures: Sequence[Told]) -> str:
    """Return the report as one JSON object, including the names of the covered items."""
    record = {
        "scenario": campaign.name,
        "seeds": [campaign.seeds[0], campaign.seeds[-1]],
        "interrupted": interrupted,
        "sides": {family.value: totals for family, totals in _totals(campaign)},
        "failed": [_failure_json(failure) for failure in failures],
    }
    return json.dumps(record, indent=2) + "\n"


def _totals(campaign: "Campaign") -> Iterator[tuple[Family, dict[str, Any]]]:
    for family, side_totals in campaign.totals.items():
        covered = sorted(campaign.covered[family])
        topics = {topic: [item for other, item in covered if other == topic] for topic in COVERED}
        totals = asdict(side_totals)
        seconds = round(totals.pop("virtual_ns") / 1e9)
        if side_totals.seeds:
            yield family, {**totals, "virtual_seconds": seconds, "covered": topics}


def _table(campaign: "Campaign", markdown: bool) -> Iterator[str]:
    rows: list[Sequence[str]] = [HEADINGS]
    for family, totals in _totals(campaign):
        success_rate = totals["acknowledged"] / max(totals["operations"], 1)
        rows.append(
            (
                family.value,
                f"{totals['seeds']:,}",
                f"{totals['failed']:,}",
                f"{totals['operations']:,}",
                f"{success_rate * 100:.1f} %",
                f"{totals['effective_faults']:,}",
                *(f"{len(items):,}" for items in totals["covered"].values()),
                f"{totals['virtual_seconds']:,} s",
            )
        )
    if markdown:
        yield f"| {' | '.join(rows[0])} |"
        yield f"|---|{'---:|' * (len(HEADINGS) - 1)}"
        yield from (f"| {' | '.join(row)} |" for row in rows[1:])
        return
    widths = [max(len(row[column]) for row in rows) for column in range(len(HEADINGS))]
    for row in rows:
        cells = [f"{cell:>{width}}" for cell, width in zip(row[1:], widths[1:], strict=True)]
        yield "  ".join((f"{row[0]:{widths[0]}}", *cells))


def _failure(told: Told) -> Iterator[str]:
    result, failure = told.result, told.result.failure
    assert failure is not None, "a failed seed has a failure"
    yield f"seed {result.seed}, {result.family.value}: {failure.check}"
    yield f"    {failure.text}"
    yield f"    Reproduce: {told.replay}"
    if told.file is not None:
        faults, operations, simulations = told.size
        yield (
            f"    Shrunk to: {told.file} ({faults} faults and {operations} operations, after "
            f"{simulations:,} simulations)"
        )
        side = result.family.value
        yield f"               {shlex.join(('replication', 'simulate', told.file, '--side', side))}"
        yield f"               {shlex.join(('replication', 'compare', told.file))}"
    if told.story:
        yield ""
        yield from (f"    {line}" for line in told.story)


def _failure_json(told: Told) -> dict[str, Any]:
    result, failure = told.result, told.result.failure
    assert failure is not None, "a failed seed has a failure"
    faults, operations, simulations = told.size
    small = {"file": told.file, "faults": faults, "operations": operations}
    return {
        "seed": result.seed,
        "side": result.family.value,
        "check": failure.check,
        "text": failure.text,
        "time_ns": failure.time_ns,
        "in_flight": failure.in_flight,
        "again": told.replay,
        "shrunk": None if told.file is None else {**small, "simulations": simulations},
        "story": list(told.story),
    }


@click.command("fuzz")
@click.argument("scenario")
@click.option("--leader", metavar="NAME", help="Leader-based system.")
@click.option("--leaderless", metavar="NAME", help="Leaderless system.")
@click.option(
    "--set",
    "overrides",
    multiple=True,
    metavar="PATH=VALUE",
    help="Change a setting, such as swarm.nodes=[7].",
)
@click.option(
    "--side", type=click.Choice([family.value for family in Family]), help="Run this side only."
)
@click.option(
    "--seeds",
    type=Seeds(),
    metavar="A-B",
    required=True,
    help="Seeds to try; each generates a random scenario.",
)
@click.option(
    "--vary",
    type=click.IntRange(min=0),
    default=0,
    metavar="N",
    help="Then try N variations of the seeds with the most coverage.",
)
@click.option("--keep-going", is_flag=True, help="Continue after a failure.")
@click.option("--shrink", is_flag=True, help="Shrink each kind of failure to a minimal scenario.")
@workers_option
@runs_option
@format_option(TEXT, JSON, MARKDOWN)
@quiet_option
def fuzz_command(side: str | None, seeds: "Sequence[Seed]", **options: Any) -> None:
    """Find bugs with random scenarios, in virtual time.

    Each seed generates its own cluster, workload and faults, within the limits of [swarm] in
    SCENARIO. Invariants are checked at every step. Then all faults are healed, and the cluster must
    serve requests, converge and have met its guarantees. A failure can be reproduced from its
    seed.

    With --vary, seeds that reached rare states are tried again with other faults, and so are the
    variations that reached new ones. That finds rare bugs sooner than more seeds do.

    Progress is saved in --out: after an interruption, the same command resumes. If the code has
    changed, it starts over, beginning with the seeds that failed or had the most coverage.

    \b
    $ replication fuzz flaky-network --seeds 1-1000 --keep-going
    $ replication fuzz flaky-network --seeds 42 --side leader --shrink
    $ replication fuzz storm --seeds 1-300 --vary 1000000 --workers tcp://host:8786
    """
    fuzz(seeds, tuple(Family) if side is None else (Family(side),), options)


def fuzz(seeds: "Sequence[Seed]", families: Sequence[Family], options: dict[str, Any]) -> NoReturn:
    """Try all seeds, print the results, and exit."""
    from replication.fuzz.campaign import Campaign

    scenario = _loaded(options, families)
    sides = scenario.plan.sides(families)
    campaign = Campaign(scenario.name, seeds, sides, options["keep_going"], options["vary"])
    interrupted = _try_all(campaign, scenario, options)
    failures = [
        Told(result, again("fuzz", scenario, (result.family,), str(result.seed), "--seeds"))
        for result in campaign.failed
    ]
    if options["shrink"] and not interrupted:
        interrupted = _shrink_each_kind(failures, scenario, options)
    elif campaign.size == 1 and failures:
        failures[0].story = _story(failures[0].result, scenario)
    match options["output"]:
        case output if output == JSON:
            sys.stdout.write(as_json(campaign, interrupted, failures))
        case output:
            sys.stdout.write(in_words(campaign, failures, markdown=output == MARKDOWN))
    if interrupted:
        message = "interrupted: these are the results so far; run the same command to resume"
        fail(message, ExitCode.INTERRUPTED)
    if failures:
        raise SystemExit(int(ExitCode.VIOLATED))
    raise SystemExit(int(ExitCode.UNKNOWN if _unjudged(campaign) else ExitCode.MET))


def _loaded(options: dict[str, Any], families: Sequence[Family]) -> "Scenario":
    from replication import api

    systems = [f"cluster.{family}={options[family]}" for family in Family if options[family]]
    arguments = options["scenario"], [*options["overrides"], *systems]
    try:
        scenario = api.load_scenario(*arguments)  # the same campaign key for either side
    except ConfigError:
        scenario = api.load_scenario(*arguments, families)  # only the other side may be invalid
    for warning in scenario.warnings:
        click.echo(f"warning: {warning}", err=True)
    return scenario


def _try_all(campaign: "Campaign", scenario: "Scenario", options: dict[str, Any]) -> bool:
    """Run the remaining seeds of a campaign; return whether it was interrupted."""
    from replication.batch.workers import code_of, open_workers
    from replication.fuzz.campaign import journal
    from replication.fuzz.seeds import plan_of, swarm

    raw, name = scenario.plan.scenario, campaign.name
    # A configuration error affects all seeds: report it before any process is started.
    plan = plan_of(raw, name, campaign.seeds[0])
    backends = [plan.backends[family].path for family in campaign.families]
    console = Console(stderr=True, quiet=options["quiet"])
    try:
        with (
            journal(_file(campaign, raw, options["runs"]), campaign, code_of(backends)) as written,
            open_workers(options["workers"], campaign.size - campaign.done, backends) as workers,
            console.status("starting") as live,
        ):
            if written.before:
                console.print(written.before)
            for result in () if campaign.over else swarm(raw, name, campaign.tasks(), workers):
                written.add(campaign.add(result))
                failed = sum(totals.failed for totals in campaign.totals.values())
                done = f"{campaign.done:,} of {campaign.size:,} simulations"
                live.update(f"{done}, {failed:,} failed")
                if campaign.over:
                    break
    except KeyboardInterrupt:
        return True
    return False


def _file(campaign: "Campaign", raw: Mapping[str, Any], runs: Path) -> Path:
    """Return the path of a campaign's journal, which is the same for the same command."""
    seeds = [campaign.seeds[0], campaign.seeds[-1]]
    parameters = [campaign.families, campaign.keep_going, campaign.variations]
    digest = sha256(json.dumps([raw, seeds, parameters], sort_keys=True).encode()).hexdigest()[:8]
    name = "-".join((re.sub(r"[^A-Za-z0-9_-]+", "-", campaign.name), *map(str, seeds), digest))
    return runs / "campaigns" / f"{name}.jsonl"


def _story(result: "SeedResult", scenario: "Scenario") -> tuple[str, ...]:
    from replication.fuzz.seeds import simulate_seed
    from replication.fuzz.timeline import story

    simulated = simulate_seed(scenario.plan.scenario, scenario.name, result.seed, result.family)
    return tuple(story(simulated.history, result.failure))


def _shrink_each_kind(
    failures: "Sequence[Told]", scenario: "Scenario", options: dict[str, Any]
) -> bool:
    """Shrink the first failure of each kind to a scenario file; return True if interrupted."""
    from replication.fuzz.shrinking import shrink_seed

    seen: set[tuple[Family, str]] = set()
    for failure in failures:
        result = failure.result
        assert result.failure is not None, "a failed seed has a failure"
        kind = (result.family, result.failure.check)
        if kind in seen:
            continue
        seen.add(kind)
        with Console(stderr=True, quiet=options["quiet"]).status("shrinking") as live:
            shrunk = shrink_seed(
                scenario.plan.scenario,
                scenario.name,
                result.seed,
                result.family,
                progress=lambda tried, faults, operations: live.update(
                    f"shrinking: {faults} faults and {operations} operations after {tried:,} "
                    "simulations"
                ),
            )
        assert shrunk is not None, "a failure is reproducible from its seed"
        folder: Path = options["runs"] / "shrunk"
        folder.mkdir(parents=True, exist_ok=True)
        path = folder / f"{scenario.name}-{result.seed}-{result.family.value}.toml"
        path.write_text(shrunk.toml(), encoding="utf-8")
        failure.file, failure.story = str(path), shrunk.story
        failure.size = (shrunk.faults, shrunk.operations, shrunk.simulations)
        if shrunk.interrupted:
            return True
    return False
