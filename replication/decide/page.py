"""Output of ``replication decide``: the recommendation, its reasons, confidence and cost."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from replication.analysis.metrics.lookup import format_metric
from replication.decide.candidates import Candidate, node_names, rank_leaders, region_of
from replication.decide.products import (
    Product,
    matching_products,
    product_test_command,
    recommended_settings,
)
from replication.decide.recommend import Advice, Alternative
from replication.decide.trials import (
    CRASH,
    CRASH_WRITES,
    FAULT_FREE,
    SEEDS,
    MetricSummary,
    summarize_metric,
    trial_rate,
)
from replication.plan.faults import format_name_list
from replication.plan.metrics import find_metric
from replication.plan.regions import REGION_ALIASES, ROUND_TRIP_SOURCE
from replication.report import formats
from replication.report.page import template_environment
from replication.report.rows import format_median_and_range

MONTH_S = 30 * 24 * 3600
# Rows of the table that compares all candidates: (label, trial, metric).
ROWS = (
    ("Write latency (median)", FAULT_FREE, "write-p50"),
    ("Read latency (median)", FAULT_FREE, "read-p50"),
    ("Write outage after a crash", CRASH, "write-outage"),
    ("Fraction of the load on the busiest node", FAULT_FREE, "busiest-node"),
)


@dataclass(frozen=True, slots=True)
class ExplanationSection:
    question: str
    sentences: Sequence[str]


def terminal_lines(advice: Advice) -> list[str]:
    """Return the recommendation as lines of terminal output."""
    lines = [headline(advice), *rate_warnings(advice)]
    for answer in explain_advice(advice):
        lines += ["", answer.question, *(f"  {sentence}" for sentence in answer.sentences)]
    lines += ["", "Systems"]
    for system in matching_products(advice.work, advice.advised):
        lines.append(
            f"  {system.name}: {recommended_settings(advice.work, system)} ({system.source})"
        )
        verify = product_test_command(advice.work, advice.advised, system)
        lines += [f"    test it: {verify}"] if verify else []
    return lines


def headline(advice: Advice) -> str:
    """Return the recommendation in one sentence."""
    design = _lower_first(advice.advised.name)
    products = _product_names(advice, advice.advised)
    return f"Use {products}: {design}." if products else f"Use {design}."


def rate_warnings(advice: Advice) -> Iterator[str]:
    """Yield a warning if the designs were measured at a lower request rate than the user needs."""
    needed, had = advice.work.rate, trial_rate(advice.work, real=not _is_simulated(advice))
    if had < needed:
        yield (
            f"Measured at {had:,} of your {needed:,} operations per second, because a higher rate "
            "would saturate one simulated machine. If it would saturate yours too, shard the "
            "data over several clusters or use a system that does; these results then apply to "
            "each shard."
        )


def explain_advice(advice: Advice) -> list[ExplanationSection]:
    """Explain a recommendation in four sections: reasons, confidence, cost and alternatives."""
    return [
        ExplanationSection("Why?", list(_describe_reasons(advice))),
        ExplanationSection("How reliable is this result?", list(_describe_confidence(advice))),
        ExplanationSection("What does it cost?", list(_describe_cost(advice))),
        ExplanationSection(
            "What would change the recommendation?", list(_describe_alternatives(advice))
        ),
    ]


def _describe_reasons(advice: Advice) -> Iterator[str]:
    best = advice.advised
    if advice.missed:
        missed = "; ".join(need.description for need in advice.missed)
        yield (
            "No design meets all your requirements. This one comes closest, but does not meet: "
            f"{missed}."
        )
    else:
        yield (
            "It meets all your requirements, and no other design that meets them is clearly faster."
        )
    yield f"{_describe_latencies(advice, best)}."
    if 1 < len(node_names(advice.work)) == len(advice.work.regions) and best.copies > 1:
        yield (
            "A write waits until a second region has stored it, so it survives the loss of one "
            "region."
        )
    met = [need.description for need in advice.needs if need.is_required and need.met_by[best]]
    if met:
        yield f"{_upper_first('; '.join(met))}."
    if location := _leader_location(advice, best):
        yield (
            f"Place the leader in {location}, which has the shortest round trips to the other "
            "regions."
        )


def _describe_confidence(advice: Advice) -> Iterator[str]:
    work = advice.work
    times = f"with {SEEDS} seeds" if _is_simulated(advice) else "once, on real processes"
    yield (
        f"{'Simulated' if _is_simulated(advice) else 'Measured'} {times}, at "
        f"{trial_rate(work, real=not _is_simulated(advice)):,} operations per second on "
        f"{work.keys:,} keys. Brackets show the lowest and highest median."
    )
    if work.regions and not work.round_trips:
        yield (
            f"Round-trip times are {ROUND_TRIP_SOURCE}; to use your own, set round_trips in a file."
        )
    yield (
        "These runs measure the design, not the products. To test a product, use the commands "
        "below."
    )


def _describe_cost(advice: Advice) -> Iterator[str]:
    work, best = advice.work, advice.advised
    machines = len(node_names(work))
    spread = f" in {len(work.regions)} regions" if len(work.regions) > 1 else ""
    copies = work.n if best.backend == "dynamo" else machines
    stored = formats.format_bytes(copies * work.keys * work.value_bytes)
    yield (
        f"{machines} machines{spread}. Each value is stored on {copies} of them, {stored} in total."
    )
    idle_memory = [
        f"{system.name} about {system.memory_mb} MB"
        for system in matching_products(work, best)
        if system.memory_mb
    ]
    if idle_memory:
        yield f"Memory per empty node: {format_name_list(idle_memory)}."
    yield from _describe_power_loss(advice)
    if advice.traffic is not None and advice.traffic.value is not None:
        per_month = advice.traffic.value * work.rate * MONTH_S / 1e9
        yield (
            f"Cross-region traffic, which cloud providers charge for, is {per_month:,.0f} GB per "
            f"month ({_format_with_range(advice.traffic)} per operation)."
        )


def _describe_power_loss(advice: Advice) -> Iterator[str]:
    """Describe each product's data loss when all machines lose power at once."""
    for system in matching_products(advice.work, advice.advised):
        if system.synced is not None:
            yield (
                "If all machines lose power at once, with "
                f"{system.name}: {system.synced.description}"
            )


def _describe_alternatives(advice: Advice) -> Iterator[str]:
    for alternative in advice.others:
        yield _describe_alternative(advice, alternative)
    if not advice.others:
        yield "Nothing: this design remains the best with any other answers."


def _describe_alternative(advice: Advice, alternative: Alternative) -> str:
    conditions = (
        " and ".join(need.relaxed_text[alternative.candidate] for need in alternative.dropped)
        if alternative.dropped
        else " or ".join(need.strict_text for need in alternative.added)
    )
    products = _product_names(advice, alternative.candidate)
    design = _lower_first(alternative.candidate.name)
    choice = f"{products} ({design})" if products else design
    location = _leader_location(advice, alternative.candidate)
    where = f", with the leader in {location}" if location else ""
    return (
        f"If {conditions}: {choice}. {_describe_latencies(advice, alternative.candidate)}{where}."
    )


def _describe_latencies(advice: Advice, candidate: Candidate) -> str:
    """Describe a design's median write and read latencies, with their ranges over the seeds.

    Without the ranges, the text reads like "A write takes 94 ms, a read 0.6 ms".
    """
    phrases: list[str] = []
    for kind, rate in (("write", advice.work.writes_per_s), ("read", advice.work.reads_per_s)):
        if rate:
            latency = _format_with_range(
                summarize_metric(advice.trials[candidate], FAULT_FREE, f"{kind}-p50")
            )
            phrases.append(f"a {kind} {latency}" if phrases else f"A {kind} takes {latency}")
    return ", ".join(phrases)


def _product_names(advice: Advice, candidate: Candidate) -> str:
    """List the products that implement a design, as in "etcd, CockroachDB or MongoDB"."""
    *others, last = [system.name for system in matching_products(advice.work, candidate)] or [""]
    return f"{', '.join(others)} or {last}" if others else last


def _leader_location(advice: Advice, candidate: Candidate) -> str:
    """Return the name of the best region for a design's leader.

    Returns "" if the design has no single leader, or if there are fewer than two regions.
    """
    if not candidate.has_leader or len(advice.work.regions) < 2:
        return ""
    return region_display_name(region_of(advice.work, rank_leaders(advice.work)[0]))


def _is_simulated(advice: Advice) -> bool:
    return advice.trials[advice.advised][0].side.simulated


def region_display_name(region: str) -> str:
    """Return the city name for a built-in region, and ``region`` unchanged for any other."""
    return REGION_ALIASES[region][0] if region in REGION_ALIASES else region


def _lower_first(text: str) -> str:
    return text[:1].lower() + text[1:]


def _upper_first(text: str) -> str:
    return text[:1].upper() + text[1:]


def _format_with_range(metric: MetricSummary) -> str:
    row = find_metric(metric.measure)
    assert row is not None, "the metric is defined"
    return format_median_and_range(row, metric.values)


def render_page(advice: Advice) -> str:
    """Return the recommendation as an HTML page, with relative links to the reports of its runs."""
    return (
        template_environment()
        .get_template("advice.html")
        .render(
            advice=advice,
            headline=headline(advice),
            cautions=list(rate_warnings(advice)),
            answers=explain_advice(advice),
            systems=[
                _product_row(advice, system)
                for system in matching_products(advice.work, advice.advised)
            ],
            where=format_name_list([region_display_name(region) for region in advice.work.regions])
            or "one data centre",
            rows=[
                (
                    label,
                    [summarize_metric(trials, trial, name) for trials in advice.trials.values()],
                )
                for label, trial, name in ROWS
            ],
            power_loss_products=[
                [system for system in matching_products(advice.work, candidate) if system.synced]
                for candidate in advice.trials
            ],
            crash_writes=CRASH_WRITES,
            repeats=list(_reproduce_commands(advice)),
            median=_format_median,
            text=_format_with_range,
            link=_report_link,
        )
    )


def _reproduce_commands(advice: Advice) -> Iterator[str]:
    """Yield commands that reproduce the fault-free run and the crash run of each design.

    Only the first seed is given; the remaining runs of a scenario differ only in the seed.
    """
    for trials in advice.trials.values():
        first = {trial.name: trial for trial in reversed(trials)}
        yield from (first[name].run.again for name in (FAULT_FREE, CRASH))


def _product_row(advice: Advice, system: Product) -> tuple[Product, str, str]:
    return (
        system,
        recommended_settings(advice.work, system),
        product_test_command(advice.work, advice.advised, system),
    )


def _report_link(metric: MetricSummary) -> str:
    return f"{Path(metric.trial.run.folder or '.').name}/report.html"


def _format_median(metric: MetricSummary) -> str:
    return format_metric(metric.measure, metric.value)
