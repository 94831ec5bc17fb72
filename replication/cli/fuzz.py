"""The ``fuzz`` command, which simulates one random scenario per seed to find protocol bugs."""

import json
import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from hashlib import sha256
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from rich.cells import cell_len
from rich.console import Console

from replication.cli.arguments import (
    CommandOptions,
    refuse_databases,
    resolve_arguments,
    single_scenario,
)
from replication.cli.durations import FUZZED_RUN_S, announce_duration
from replication.cli.exit_codes import ExitCode, exit_with_error
from replication.cli.options import (
    JSON,
    MARKDOWN,
    TEXT,
    SeedRangeType,
    format_option,
    nodes_option,
    quiet_option,
    runs_option,
    side_option,
    workers_option,
)
from replication.errors import ConfigError
from replication.experiments.batch.runs import format_reproduce_command
from replication.protocol import Family
from replication.report.documents.cells import align_left, align_right
from replication.util.ownership import write_new_file
from replication.util.portability import shell_join
from replication.wording.phrases import join_names, pluralize

if TYPE_CHECKING:
    from replication.experiments.fuzz.campaign import Campaign
    from replication.experiments.fuzz.coverage import CoverageTopic
    from replication.experiments.fuzz.seeds import SeedResult
    from replication.plan.scenario import Scenario

COVERAGE_TOPICS: "Sequence[CoverageTopic]" = ("faults", "pairs", "states")
HEADINGS: Sequence[str] = (
    *("side", "seeds", "failed", "operations", "acknowledged"),
    *("faults", "kinds", "overlaps", "states", "virtual time"),
)


@dataclass(slots=True)
class FailureReport:
    """A failing seed, with the command that reproduces it and its timeline or shrunk scenario."""

    result: "SeedResult"
    reproduce_command: str  # the command that repeats it
    timeline: tuple[str, ...] = ()  # the trace, line by line
    file: str | None = None  # a small scenario with the same failure
    size: tuple[int, int, int] = (0, 0, 0)  # faults, operations, and simulations to find it
    needs_simulation: bool = False  # real processes cannot inject the faults of ``file``


def format_text_report(
    campaign: "Campaign", failures: Sequence[FailureReport], *, markdown: bool
) -> str:
    """Return a campaign's summary, a table row per cluster, and how to reproduce each failure."""
    title = [f"## {campaign.name}, simulated", ""] if markdown else []
    lines = [*title, _format_summary(campaign), "", *_table_lines(campaign, markdown), ""]
    for failure in failures:
        lines += [*_failure_lines(failure), ""]
    more = sum(totals.failed for totals in campaign.totals.values()) - len(failures)
    if more:
        lines.append(f"{pluralize(more, 'more failure')} not shown")
    text = "\n".join(lines).rstrip("\n")
    return f"{text}\n"


def _format_summary(campaign: "Campaign") -> str:
    failed = campaign.failed_seeds
    seeds = min(campaign.seeds_tried, len(campaign.seeds))
    varied = campaign.seeds_tried - seeds
    variations = f" and {varied:,} variations" * (varied > 0)
    if not seeds:
        return "No seed was completed."
    if not failed:
        text = f"0 of {pluralize(seeds, 'seed')}{variations} failed."
        unchecked = _no_guarantee_notes(campaign)
        all_unchecked = len(unchecked) == len(campaign.families)
        return " ".join(
            [*([] if all_unchecked else [text]), *unchecked, *_unevaluated_notes(campaign)]
        )
    first = campaign.failed[0]
    assert first.failure is not None, "a failed seed has a failure"
    text = f"seed {first.seed} ({first.failure.check})"
    return f"{failed:,} of {pluralize(seeds, 'seed')}{variations} failed; the first was {text}."


def _no_guarantee_notes(campaign: "Campaign") -> list[str]:
    """Return a note for each cluster that declares no guarantees and so cannot fail a check."""
    return [
        f"The {family.adjective} cluster makes no guarantees that can be checked. It lost "
        f"{pluralize(totals.lost, 'acknowledged write')}."
        for family, totals in campaign.totals.items()
        if totals.has_no_guarantees
    ]


def _unevaluated_notes(campaign: "Campaign") -> list[str]:
    if not campaign.unevaluated:
        return []
    return [
        f"The fuzzer did not evaluate {join_names(campaign.unevaluated, None)}, because it "
        "replaces the file's workload and faults. Add --set 'expect=[]' to run without them."
    ]


def format_json_report(
    campaign: "Campaign", interrupted: bool, failures: Sequence[FailureReport]
) -> str:
    """Return the report of a fuzzing campaign as JSON, listing the faults and states covered."""
    record = {
        "scenario": campaign.name,
        "seeds": [campaign.seeds[0], campaign.seeds[-1]],
        "interrupted": interrupted,
        "sides": {family.value: totals for family, totals in _totals_by_side(campaign)},
        "failed": [_failure_json(failure) for failure in failures],
    }
    if campaign.unevaluated:
        record["not_evaluated"] = campaign.unevaluated
    return json.dumps(record, indent=2) + "\n"


def _totals_by_side(campaign: "Campaign") -> Iterator[tuple[Family, dict[str, Any]]]:
    for family, side_totals in campaign.totals.items():
        covered = sorted(campaign.covered[family])
        topics = {
            topic: [item for other, item in covered if other == topic] for topic in COVERAGE_TOPICS
        }
        totals = asdict(side_totals)
        seconds = round(totals.pop("virtual_ns") / 1e9)
        if side_totals.seeds:
            yield family, {**totals, "virtual_seconds": seconds, "covered": topics}


def _table_lines(campaign: "Campaign", markdown: bool) -> Iterator[str]:
    rows: list[Sequence[str]] = [HEADINGS]
    for family, totals in _totals_by_side(campaign):
        seeds, failed, operations = totals["seeds"], totals["failed"], totals["operations"]
        success_rate = totals["acknowledged"] / max(operations, 1)
        coverage = totals["effective_faults"], *map(len, totals["covered"].values())
        row = [family.value, *(f"{count:,}" for count in (seeds, failed, operations))]
        row += [f"{success_rate * 100:.1f} %", *(f"{count:,}" for count in coverage)]
        rows.append([*row, f"{totals['virtual_seconds']:,} s"])
    if markdown:
        yield f"| {' | '.join(rows[0])} |"
        yield f"|---|{'---:|' * (len(HEADINGS) - 1)}"
        yield from (f"| {' | '.join(row)} |" for row in rows[1:])
        return
    widths = [max(map(cell_len, column)) for column in zip(*rows, strict=True)]
    for side, *figures in rows:
        yield "  ".join([align_left(side, widths[0]), *map(align_right, figures, widths[1:])])


def _failure_lines(report: FailureReport) -> Iterator[str]:
    result, failure = report.result, report.result.failure
    assert failure is not None, "a failed seed has a failure"
    yield f"seed {result.seed}, {result.family.value}: {failure.check}"
    yield f"    {failure.text}"
    yield f"    Reproduce: {report.reproduce_command}"
    if report.file is not None:
        faults, operations, simulations = report.size
        yield (
            f"    Shrunk to: {report.file} ({pluralize(faults, 'fault')} and "
            f"{pluralize(operations, 'operation')}, after {pluralize(simulations, 'simulation')})"
        )
        simulate = ("replication", "simulate", report.file, "--side", result.family.value)
        yield f"               {shell_join(simulate)}"
        if not report.needs_simulation:
            yield f"               {shell_join(('replication', 'compare', report.file))}"
    if report.timeline:
        yield ""
        yield from (f"    {line}" for line in report.timeline)


def _failure_json(report: FailureReport) -> dict[str, Any]:
    result, failure = report.result, report.result.failure
    assert failure is not None, "a failed seed has a failure"
    faults, operations, simulations = report.size
    small = {"file": report.file, "faults": faults, "operations": operations}
    return {
        "seed": result.seed,
        "side": result.family.value,
        "check": failure.check,
        "text": failure.text,
        "time_ns": failure.time_ns,
        "in_flight": failure.in_flight,
        "again": report.reproduce_command,
        "shrunk": None if report.file is None else {**small, "simulations": simulations},
        "story": list(report.timeline),
    }


@click.command("fuzz")
@click.argument("scenarios", nargs=-1, metavar="[SYSTEM...] [SCENARIO]")
@click.option("--leader", metavar="NAME", help="Leader-based system.")
@click.option("--leaderless", metavar="NAME", help="Leaderless system.")
@click.option(
    "--set",
    "overrides",
    multiple=True,
    metavar="PATH=VALUE",
    help="Change a setting, such as swarm.nodes=[7].",
)
@side_option
@nodes_option
@click.option(
    "--seeds",
    type=SeedRangeType(),
    metavar="A-B",
    default="1-1000",
    show_default=True,
    help="Seeds to try; each generates a random scenario.",
)
@click.option(
    "--vary",
    type=click.IntRange(min=0),
    default=0,
    metavar="N",
    help="After --seeds, try N mutations of the scenarios that had the most coverage.",
)
@click.option("--keep-going", is_flag=True, help="Continue after a failure.")
@click.option("--shrink", is_flag=True, help="Shrink each kind of failure to a minimal scenario.")
@workers_option
@runs_option
@format_option(TEXT, JSON, MARKDOWN)
@quiet_option
def fuzz_command(vary: int, keep_going: bool, shrink: bool, **parameters: Any) -> None:
    """Find bugs with random scenarios, in virtual time.

    Each seed generates its own cluster, workload and faults, within the limits of [swarm] in
    SCENARIO (default: storm). Faults are injected at random times and at protocol events, such as a
    won election. Invariants are checked at every step. Then all faults are healed, and the cluster
    must serve requests, converge and have met its guarantees and your file's limits on data. A
    failure can be reproduced from its seed. If you name a SYSTEM, only its side runs.

    With --vary, scenarios that reached rare states are run again with different faults. A variation
    that reaches a new state is varied in turn. This finds rare bugs sooner than trying more seeds.

    Progress is saved in --out: after an interruption, the same command resumes. If the code has
    changed, it starts over, beginning with the seeds that failed or had the most coverage.

    \b
    $ replication fuzz sharded
    $ replication fuzz flaky-network --seeds 1-1000 --keep-going
    $ replication fuzz flaky-network --seeds 42 --side leader --shrink
    $ replication fuzz storm --seeds 1-300 --vary 1000000 --workers tcp://host:8786
    """
    from replication.experiments.fuzz.campaign import Campaign
    from replication.experiments.fuzz.expectations import unevaluated_places

    options = CommandOptions(command="fuzz", **parameters)
    options = resolve_arguments(options, named_only=True, one_per_side=True)
    seeds = options.seeds
    assert seeds is not None, "--seeds has a default"
    scenario = _load_scenario(options)
    sides = scenario.plan.sides(options.sides)
    refuse_databases(options, sides)
    unevaluated = unevaluated_places(scenario.plan, sides)
    campaign = Campaign(scenario.name, seeds, sides, keep_going, vary, unevaluated=unevaluated)
    interrupted = _run_campaign(campaign, scenario, options)
    failures = []
    for result in campaign.failed:
        seed = str(result.seed)
        command = format_reproduce_command("fuzz", scenario, [result.family], seed, "--seeds")
        failures.append(FailureReport(result, command))
    if shrink and not interrupted:
        interrupted = _shrink_distinct_failures(failures, scenario, options)
    elif campaign.size == 1 and failures:
        failures[0].timeline = _failure_timeline(failures[0].result, scenario)
    output = options.output
    if output == JSON:
        sys.stdout.write(format_json_report(campaign, interrupted, failures))
    else:
        sys.stdout.write(format_text_report(campaign, failures, markdown=output == MARKDOWN))
    if interrupted:
        message = "interrupted: these are the results so far; run the same command to resume"
        exit_with_error(message, ExitCode.INTERRUPTED)
    if failures:
        raise SystemExit(int(ExitCode.VIOLATED))
    is_unknown = _no_guarantee_notes(campaign) or campaign.unevaluated
    raise SystemExit(int(ExitCode.UNKNOWN if is_unknown else ExitCode.MET))


def _load_scenario(options: CommandOptions) -> "Scenario":
    from replication import api
    from replication.experiments.fuzz.profiles import (
        require_undrawn_settings,
        without_overridden_keys,
    )
    from replication.plan.load import overrides_any

    overrides = [*options.overrides]
    if options.nodes:
        overrides.append(f"swarm.nodes=[{options.nodes}]")
    arguments = single_scenario(options, "storm"), [*overrides, *options.system_overrides]
    # A drawn cluster may be too small for the other side. Otherwise both sides are loaded, so that
    # a campaign has the same key for either.
    sides = options.sides if overrides_any(overrides, ["swarm.nodes"]) else tuple(Family)
    try:
        scenario = api.load_scenario(*arguments, sides)
    except ConfigError:
        scenario = api.load_scenario(*arguments, options.sides)  # the other side may be invalid
    require_undrawn_settings(scenario)
    tables = without_overridden_keys(scenario.plan.scenario, overrides)
    return replace(scenario, plan=replace(scenario.plan, scenario=tables))


def _run_campaign(campaign: "Campaign", scenario: "Scenario", options: CommandOptions) -> bool:
    """Run the remaining seeds of a campaign; return whether it was interrupted."""
    from replication.experiments.batch.digests import backend_digests, code_digests
    from replication.experiments.batch.workers import open_workers
    from replication.experiments.fuzz.campaign import open_journal
    from replication.experiments.fuzz.expectations import tables_for_every_seed
    from replication.experiments.fuzz.seeds import plan_for_seed, run_seeds

    raw, name = scenario.plan.scenario, campaign.name
    expect = tables_for_every_seed(scenario.plan)
    # A configuration error affects all seeds: report it before any process is started.
    plan = plan_for_seed(raw, name, campaign.seeds[0], campaign.families[0])
    backends = [plan.backends[family].path for family in campaign.families]
    code = code_digests(backends) | backend_digests(backends)
    console = Console(stderr=True, quiet=options.quiet)
    journal = _journal_path(campaign, raw, options.runs)
    try:
        with (
            open_journal(journal, campaign, code) as written,
            open_workers(options.workers, campaign.size - campaign.done, backends) as workers,
            console.status("starting") as live,
        ):
            if written.resume_note:
                console.print(written.resume_note)
            if campaign.is_finished:
                return False
            if not options.quiet:
                seconds = FUZZED_RUN_S * (campaign.size - campaign.done) / max(workers.count(), 1)
                announce_duration(seconds, "" if campaign.keep_going else ", unless a seed fails")
            for result in run_seeds(raw, name, campaign.remaining_tasks(), workers, expect):
                written.add(campaign.add(result))
                failed = sum(totals.failed for totals in campaign.totals.values())
                done = f"{campaign.done:,} of {campaign.size:,} simulations"
                live.update(f"{done}, {failed:,} failed")
                if campaign.is_finished:
                    break
    except KeyboardInterrupt:
        return True
    return False


def _journal_path(campaign: "Campaign", raw: Mapping[str, Any], runs: Path) -> Path:
    """Return the campaign's journal. It is the same for the same command, which can so resume."""
    from replication.report.storage.run_directory import CAMPAIGNS

    seeds = [campaign.seeds[0], campaign.seeds[-1]]
    parameters = [campaign.families, campaign.keep_going, campaign.variations]
    digest = sha256(json.dumps([raw, seeds, parameters], sort_keys=True).encode()).hexdigest()[:8]
    name = "-".join((re.sub(r"[^A-Za-z0-9_-]+", "-", campaign.name), *map(str, seeds), digest))
    return runs / CAMPAIGNS / f"{name}.jsonl"


def _failure_timeline(result: "SeedResult", scenario: "Scenario") -> tuple[str, ...]:
    from replication.experiments.fuzz.seeds import simulate_seed
    from replication.experiments.fuzz.timeline import format_timeline

    simulated = simulate_seed(scenario.plan.scenario, scenario.name, result.seed, result.family)
    return tuple(format_timeline(simulated.history, result.failure))


def _shrink_distinct_failures(
    failures: "Sequence[FailureReport]", scenario: "Scenario", options: CommandOptions
) -> bool:
    """Shrink one failure per cluster and failed check to a minimal scenario file.

    Stores the file's path in the failure's report. Returns True if the user interrupted.
    """
    from replication.experiments.fuzz.expectations import tables_for_every_seed
    from replication.experiments.fuzz.shrinking import shrink_seed

    seen: set[tuple[Family, str]] = set()
    for failure in failures:
        result = failure.result
        assert result.failure is not None, "a failed seed has a failure"
        kind = (result.family, result.failure.check)
        if kind in seen:
            continue
        seen.add(kind)
        with Console(stderr=True, quiet=options.quiet).status("shrinking") as live:
            shrunk = shrink_seed(
                scenario.plan.scenario,
                scenario.name,
                result.seed,
                result.family,
                expect=tables_for_every_seed(scenario.plan),
                progress=lambda tried, faults, operations: live.update(
                    f"shrinking: {pluralize(faults, 'fault')} and "
                    f"{pluralize(operations, 'operation')} after {pluralize(tried, 'simulation')}"
                ),
            )
        assert shrunk is not None, "a failure is reproducible from its seed"
        folder = options.runs / "shrunk"
        folder.mkdir(parents=True, exist_ok=True)
        stem = scenario.name.replace(":", "-")  # Windows allows no colon in a file name
        path = write_new_file(
            folder / f"{stem}-{result.seed}-{result.family.value}.toml", shrunk.toml()
        )
        failure.file, failure.timeline = str(path), shrunk.timeline
        failure.size = (shrunk.faults, shrunk.operations, shrunk.simulations)
        failure.needs_simulation = any(
            "after" in fault or "message" in fault for fault in shrunk.tables["fault"]
        )
        if shrunk.interrupted:
            return True
    return False
