"""The sentences that explain a recommendation of ``replication decide``."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from math import inf

from replication.addons.decide.candidates import (
    Candidate,
    isolated_places,
    leader_region,
    name_isolated_places,
    node_names,
)
from replication.addons.decide.conclusion import (
    describe_choice,
    describe_misses,
    is_simulated,
    product_names,
    recommended_products,
    tested_rate,
)
from replication.addons.decide.figures import Figure, format_outage, worst
from replication.addons.decide.partition import (
    SideAvailability,
    summarize_partition,
)
from replication.addons.decide.products import (
    load_unranked_features,
    recommended_settings,
)
from replication.addons.decide.recommend import (
    Advice,
    Alternative,
)
from replication.addons.decide.sizing import size_cluster
from replication.addons.decide.trials import (
    FAULT_FREE,
    SLOW,
    SLOW_PAUSE_MS,
    TRAFFIC,
    MetricSummary,
    measured_ms,
    partition_ms,
    regional_latencies_ms,
    summarize_metric,
    trial_keys,
)
from replication.analysis.metrics.lookup import AT_LEAST, format_metric
from replication.plan.quantity import bounded_max, upper_limit, with_refused_share
from replication.plan.regions import ROUND_TRIP_SOURCE, ZONE_ROUND_TRIP_NS, ZONE_ROUND_TRIP_SOURCE
from replication.wording.amounts import (
    format_bytes,
    format_exact_duration,
    format_exact_ms,
    format_percentage,
)
from replication.wording.phrases import join_names, pluralize

MONTH_S = 30 * 24 * 3600
REGIONS_DIFFER = 1.5  # above this ratio of slowest to fastest, latencies are given by region
REGIONS_LISTED_MAX = 3  # of more, only the fastest and the slowest are given
FULL_SUCCESS_RATE = 0.99  # at or above this rate, a side of a partition counts as unaffected


@dataclass(frozen=True, slots=True)
class ExplanationSection:
    """A question about the recommendation, and the sentences that answer it."""

    question: str
    sentences: Sequence[str]


def explain_design(advice: Advice, design: Candidate) -> list[ExplanationSection]:
    """Explain one recommended design. A section that has nothing to say is omitted."""
    place = advice.work.place_noun
    return _sections(
        ("What is the worst known failure?", _describe_figures(advice, design)),
        ("What must the application do?", _describe_client_patterns(advice, design)),
        (f"Can every {place} keep writing in a partition?", _describe_availability(advice, design)),
        ("What does it cost?", _describe_cost(advice, design)),
    )


def explain_advice(advice: Advice) -> list[ExplanationSection]:
    """Explain the choice between the designs. A section that has nothing to say is omitted."""
    return _sections(
        ("What would change the recommendation?", _describe_alternatives(advice)),
        ("What else offers strong consistency?", _describe_unranked(advice)),
        ("How reliable is this result?", _describe_confidence(advice)),
    )


def _sections(*answers: tuple[str, Iterator[str]]) -> list[ExplanationSection]:
    explained = (ExplanationSection(question, list(answer)) for question, answer in answers)
    return [section for section in explained if section.sentences]


def describe_runs(advice: Advice, best: Candidate) -> Iterator[str]:
    """Yield the results of the design ``best``: no fault, a slow node, and a partition."""
    work = advice.work
    trials = advice.trials[best]
    yield _describe_latencies(advice, best)
    if any(trial.name == SLOW for trial in trials):
        before, p90, p99 = (
            format_metric(name, summarize_metric(trials, SLOW, name).value)
            for name in ("baseline-write-p99", "fault-write-p90", "fault-write-p99")
        )
        yield (
            f"Slow {'leader' if best.has_leader else 'node'}, paused for {SLOW_PAUSE_MS} ms of "
            f"every {2 * SLOW_PAUSE_MS}: writes take {p90} at p90 and {p99} at p99; before, "
            f"{before} at p99."
        )
    if not best.has_leader:
        yield "There is no failover, but requests to a machine that fails silently time out."
    if summary := summarize_partition(work, trials):
        lost = summary.lost_writes_text if upper_limit(summary.lost_writes) else "none"
        yield (
            f"{name_isolated_places(work)} isolated for {format_exact_ms(partition_ms(work))}. "
            f"{'Their' if len(isolated_places(work)) > 1 else 'Its'} "
            f"clients: {describe_side(summary.isolated)}. Clients elsewhere: "
            f"{describe_side(summary.others)}. Lost writes: {lost}."
        )


def describe_settings(advice: Advice, design: Candidate) -> Iterator[str]:
    """Yield the settings and the caveat of a design's best products, once if they are equal."""
    names: dict[str, list[str]] = {}
    for product in recommended_products(advice, design):
        text = recommended_settings(advice.work, product)
        if product.when_grown and size_cluster(advice.work, design, product).grown_for:
            text += f"; {product.when_grown}"
        names.setdefault(f"{text}. {product.caveat}".rstrip(), []).append(product.name)
    return (f"{join_names(products)}: {text}" for text, products in names.items())


def _describe_figures(advice: Advice, best: Candidate) -> Iterator[str]:
    """Yield the outage and the loss by which each product of the design ``best`` was judged."""
    chosen = advice.best_options(best)
    for option in advice.options[best]:
        name = option.name
        if option in chosen:
            yield f"{name}, write outage: {_describe_worst(option.outages)}"
            yield f"{name}, lost writes: {_describe_worst(option.losses)}"
        elif option.shortfall(advice.work)[0]:
            yield f"{name} is ruled out by lost writes: {_describe_worst(option.losses)}"
        else:
            yield f"{name} is ruled out by its write outage: {_describe_worst(option.outages)}"


def _describe_worst(figures: Sequence[Figure]) -> str:
    """Describe the worst of ``figures``, followed by the worst of each other provenance."""
    used = worst(figures)
    ascending = sorted(figures, key=lambda figure: figure.value)
    others = {figure.provenance: figure.text for figure in ascending}
    del others[used.provenance]
    rest = ", ".join(f"{text} ({provenance})" for provenance, text in sorted(others.items()))
    return f"{used.description}." + (f" Other figures: {rest}." if rest else "")


def _describe_client_patterns(advice: Advice, best: Candidate) -> Iterator[str]:
    """Yield the isolation level or client pattern that the requirements need, for each product."""
    for product in recommended_products(advice, best):
        if advice.work.together and product.transactions:
            yield f"Transactions with {product.name}: {product.transactions}."
        if advice.work.one_order and product.ordering:
            yield f"Unique names and locks with {product.name}: {product.ordering}."
    if best.keeps_siblings:
        yield "Read before writing, merge the siblings that the read returns, and write the result."
    else:
        yield (
            "An unconditional put overwrites a concurrent one, with or without a leader, and that "
            "does not count as a lost write. A read-modify-write needs a conditional write or a "
            "lock."
        )


def _describe_availability(advice: Advice, best: Candidate) -> Iterator[str]:
    work = advice.work
    summaries = {
        design: summary
        for design, trials in advice.trials.items()
        if (summary := summarize_partition(work, trials))
    }
    if best not in summaries:
        return
    available = [
        design
        for design, result in summaries.items()
        if _is_unaffected(result.isolated) and _is_unaffected(result.others)
    ]
    if best in available:
        yield "Yes. Reads then miss the writes of the other side until the partition heals."
        return
    place = work.place_noun
    yield (
        "No. Your outage limit was applied to the side with most of the machines. If every "
        f"{place} must keep writing, you have to accept stale reads and writes that only one "
        f"{place} has"
        + (
            f", as with {product_names(advice, available)}."
            if product_names(advice, available)
            else "."
        )
    )


def _is_unaffected(side: SideAvailability) -> bool:
    return not side.outage_ns and side.success_rate >= FULL_SUCCESS_RATE


def describe_side(side: SideAvailability) -> str:
    """Describe the availability for writes on one side of a partition."""
    if side.outage_ns == inf:
        return "no writes until it healed"
    if side.outage_ns:
        return f"no writes for {format_outage(side.outage_ns)}"
    if _is_unaffected(side):
        return "no outage"
    return f"{format_percentage(side.success_rate)} of writes succeeded"


def _describe_alternatives(advice: Advice) -> Iterator[str]:
    """Yield one sentence for each outcome, with all the changes that lead to it."""
    conditions: dict[str, list[str]] = {}
    for alternative in advice.others:
        condition = " and ".join(change.condition for change in alternative.changes)
        conditions.setdefault(_describe_outcome(alternative), []).append(condition)
    for outcome, causes in conditions.items():
        yield f"If {', or if '.join(causes)}: {outcome}"
    if advice.unchanged:
        tried = "; ".join(change.condition for change in advice.unchanged)
        yield f"Each of these was tried alone and gave the same designs: {tried}."


def _describe_outcome(alternative: Alternative) -> str:
    advice = alternative.advice
    choice = describe_choice(advice, advice.recommended)
    if advice.missed:
        misses = describe_misses(advice, advice.recommended)
        return f"no design meets everything. Closest: {choice}. {misses}"
    if advice.tied:
        return f"a tie of {choice}."
    return f"{choice}. {_describe_latencies(advice, advice.advised)}"


def _describe_unranked(advice: Advice) -> Iterator[str]:
    """Name the strongly consistent features that are not ranked, if the user needs one."""
    work = advice.work
    if work.may_read_stale and not (work.one_order or work.together):
        return
    yield (
        "Leaderless consensus is linearizable too, and needs no failover, but it slows down when "
        "writes conflict. This tool has no figures for the following, so it did not rank them."
    )
    for feature in load_unranked_features():
        yield f"{feature.name}: {feature.offers}; {feature.maturity} ({feature.source})."
    yield (
        "This tool's own EPaxos is for teaching and experiments, not for production. To see the "
        "trade-off, run `replication simulate contention`."
    )


def _describe_cost(advice: Advice, best: Candidate) -> Iterator[str]:
    work = advice.work
    for option in advice.best_options(best):
        sizing = option.sizing
        if sizing and sizing.machines:
            yield (
                f"{option.name}: an estimated {sizing.machines:,} machines. Each value is stored "
                f"on {sizing.replicas} of them, "
                f"{format_bytes(sizing.replicas * work.total_bytes)} in total."
            )
    if not any(trial.name == TRAFFIC for trial in advice.trials[best]):
        return
    traffic = summarize_metric(advice.trials[best], TRAFFIC, "region-bytes")
    if traffic.value is not None:
        yield (
            f"Cross-{work.place_noun} traffic of the design with {len(node_names(work))} nodes: "
            f"about {format_bytes(traffic.value * work.rate * MONTH_S)} per month, from "
            f"{format_with_range(traffic)} per operation."
        )


def _describe_confidence(advice: Advice) -> Iterator[str]:
    work, rate = advice.work, tested_rate(advice)
    seeds = sum(trial.name == FAULT_FREE for trial in advice.trials[advice.advised])
    how = (
        f"simulated with {pluralize(seeds, 'seed')}"
        if is_simulated(advice)
        else "measured once, on real processes"
    )
    yield (
        f"Latencies are those of the design, not of a product. They were {how}, on "
        f"{len(node_names(work))} nodes, for "
        f"{format_exact_ms(measured_ms(work, rate))} at {rate:,} operations per second on "
        f"{pluralize(trial_keys(work), 'key')}."
    ) + (" Brackets show the lowest and highest median." if seeds > 1 else "")
    yield (
        "Outage and loss are judged by the worst known figure. Outages assume the products' "
        "default timeouts, or those that the setup names."
    )
    if len(work.zones) > 1:
        yield (
            f"The default round trip between zones is {format_exact_duration(ZONE_ROUND_TRIP_NS)}, "
            f"which is {ZONE_ROUND_TRIP_SOURCE}. The key round_trips overrides it."
        )
    if work.regions and not work.round_trips:
        yield (
            f"Round-trip times are {ROUND_TRIP_SOURCE}; to use your own, set round_trips in a file."
        )


def _describe_latencies(advice: Advice, candidate: Candidate) -> str:
    """Describe a design's median latencies, as in "A write takes 94 ms; a read 0.6 ms."."""
    phrases: list[str] = []
    for kind, rate in (("write", advice.work.writes_per_s), ("read", advice.work.reads_per_s)):
        if rate:
            latency = _describe_latency(advice, candidate, kind)
            phrases.append(f"a {kind} {latency}" if phrases else f"A {kind} takes {latency}")
    has_choice = candidate.has_leader and len(advice.work.places) > 1
    where = f", with the leader in {leader_region(advice.work)}" if has_choice else ""
    return f"{'; '.join(phrases)}{where}."


def _describe_latency(advice: Advice, candidate: Candidate, kind: str) -> str:
    """Give a median latency for each region if they differ, and else with its range over seeds."""
    metric, trials = f"{kind}-p50", advice.trials[candidate]
    regional = regional_latencies_ms(advice.work, trials, kind)
    if regional and max(regional.values()) > REGIONS_DIFFER * min(regional.values()):
        ascending = sorted(regional, key=regional.__getitem__)
        texts = [f"{format_metric(metric, regional[region])} from {region}" for region in ascending]
        is_long = len(texts) > REGIONS_LISTED_MAX
        return f"between {texts[0]} and {texts[-1]}" if is_long else join_names(texts)
    summary = summarize_metric(trials, FAULT_FREE, metric)
    return format_with_range(summary) if summary.values else "an unknown time"


def format_with_range(metric: MetricSummary) -> str:
    """Format the median of a metric, followed by its range over the seeds."""
    text = format_metric(metric.measure, metric.value)
    if not metric.values or min(metric.values) == max(metric.values):
        return text
    ends = float(min(metric.values)), with_refused_share(bounded_max(metric.values), 0)
    low, high = (format_metric(metric.measure, end) for end in ends)
    if high in (low, f"{AT_LEAST} {low}"):
        return text
    number, _, unit = low.partition(" ")
    has_same_unit = number[0].isdigit() and high.partition(" ")[2] == unit
    return f"{text} ({number if has_same_unit else low} to {high})"
