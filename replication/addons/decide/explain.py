"""The sentences that explain a recommendation of ``replication decide``."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from math import inf

from replication.addons.decide.candidates import Candidate, leader_region, node_names
from replication.addons.decide.figures import Figure, format_outage, worst
from replication.addons.decide.needs import Needs
from replication.addons.decide.partition import (
    SideAvailability,
    isolated_nodes,
    summarize_partition,
)
from replication.addons.decide.products import (
    Product,
    configured_products,
    load_unranked_features,
    machine_count,
    recommended_settings,
)
from replication.addons.decide.recommend import (
    LATENCY_TOLERANCE,
    Advice,
    Alternative,
    weighted_latency_ms,
)
from replication.addons.decide.requirements import LOSS_KEY, OUTAGE_KEY
from replication.addons.decide.trials import (
    FAULT_FREE,
    SLOW,
    SLOW_PAUSE_MS,
    MetricSummary,
    measured_ms,
    partition_ms,
    regional_latencies_ms,
    summarize_metric,
    trial_keys,
    trial_rate,
)
from replication.analysis.metrics.lookup import format_metric
from replication.plan.quantity import upper_limit
from replication.plan.regions import ROUND_TRIP_SOURCE
from replication.report.documents.model import plain_text
from replication.report.pages.rows import median_and_range
from replication.wording.amounts import format_bytes, format_exact_ms, format_percentage
from replication.wording.phrases import join_names, lower_first, pluralize

MONTH_S = 30 * 24 * 3600
REGIONS_DIFFER = 1.5  # above this ratio of slowest to fastest, latencies are given by region
REGIONS_LISTED_MAX = 3  # of more, only the fastest and the slowest are given
FULL_SUCCESS_RATE = 0.99  # at or above this rate, a side of a partition counts as unaffected


@dataclass(frozen=True, slots=True)
class ExplanationSection:
    """A question about the recommendation, and the sentences that answer it."""

    question: str
    sentences: Sequence[str]


def headline(advice: Advice) -> str:
    """Return the recommendation in one sentence."""
    design = lower_first(advice.advised.name)
    products = _product_names(advice, advice.advised)
    choice = f"{products}: {design}" if products else design
    if advice.missed:
        return f"No design meets all your requirements. The closest is {choice}."
    return f"Use {choice}."


def describe_workload(needs: Needs) -> str:
    """Return the workload and the regions of ``needs`` as one line."""
    where = join_names(needs.regions)
    return (
        f"{needs.reads_per_s:,.15g} reads and {needs.writes_per_s:,.15g} writes per second, "
        f"{pluralize(needs.keys, 'value')} of {pluralize(needs.value_bytes, 'byte')}, "
        f"{where or 'one data centre'}"
    )


def cautions(advice: Advice) -> Iterator[str]:
    """Yield what limits the advice: default answers, a reduced workload, a decisive region."""
    work = advice.work
    if work == Needs():
        yield (
            "This advice is for the default requirements. To state your own, edit the file that "
            "`replication decide --example` prints."
        )
    if (rate := _tested_rate(advice)) < work.rate:
        yield (
            f"Your throughput was not tested: the rate was scaled down to {rate:,} of your "
            f"{work.rate:,.15g} operations per second. `replication compare capacity` measures "
            "what each design can serve."
        )
    if trial_keys(work) < work.keys:
        yield f"In the runs, the keys were capped at {trial_keys(work):,} of your {work.keys:,}."
    nodes, best = node_names(work), advice.advised
    outside = len(nodes) - isolated_nodes(work)
    needed = len(nodes) // 2 + 1 if best.has_leader else best.copies
    if len(work.regions) > 1 and outside < needed < len(nodes):
        yield (
            f"{len(nodes) - outside} of the {len(nodes)} machines are in {leader_region(work)}. "
            "If that whole region fails, writes stop, and writes that only it had stored are "
            "lost. Surviving the loss of any region takes a third region."
        )


def explain_advice(advice: Advice) -> list[ExplanationSection]:
    """Explain a recommendation in sections. A section that has nothing to say is omitted."""
    sections = (
        ("What is the worst known failure?", _describe_figures(advice)),
        ("What must the application do?", _describe_client_patterns(advice)),
        ("Can every region keep writing in a partition?", _describe_availability(advice)),
        ("What would change the recommendation?", _describe_alternatives(advice)),
        ("What else offers strong consistency?", _describe_unranked(advice)),
        ("What does it cost?", _describe_cost(advice)),
        ("How reliable is this result?", _describe_confidence(advice)),
    )
    explained = (ExplanationSection(question, list(answer)) for question, answer in sections)
    return [section for section in explained if section.sentences]


def recommended_products(advice: Advice, candidate: Candidate) -> list[Product]:
    """Return the products of ``candidate`` that best meet the requirements."""
    return [option.product for option in advice.best_options(candidate) if option.product]


def describe_requirements(advice: Advice) -> str:
    """Name the requirements that the recommended design misses, or else those that it meets."""
    if advice.missed:
        return f"It {_describe_misses(advice, advice.advised)}."
    met = "; ".join(need.description for need in advice.needs if need.is_required)
    return f"It meets all your requirements: {met}."


def describe_runs(advice: Advice) -> Iterator[str]:
    """Yield the results of the recommended design: no fault, a slow node, and a partition."""
    work, best = advice.work, advice.advised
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
            f"{leader_region(work)} isolated for {format_exact_ms(partition_ms(work))}. Its "
            f"clients: {describe_side(summary.isolated)}. Clients elsewhere: "
            f"{describe_side(summary.others)}. Lost writes: {lost}."
        )


def describe_settings(advice: Advice) -> Iterator[str]:
    """Yield the settings and the caveat of the recommended products, once if they are equal."""
    names: dict[str, list[str]] = {}
    for product in recommended_products(advice, advice.advised):
        text = f"{recommended_settings(advice.work, product)}. {product.caveat}"
        names.setdefault(text.rstrip(), []).append(product.name)
    return (f"{join_names(products)}: {text}" for text, products in names.items())


def _describe_misses(advice: Advice, candidate: Candidate) -> str:
    """Name the requirements that a design misses, each with the figure that it was judged by."""
    option = advice.options[candidate][0]
    figures = {
        LOSS_KEY: f" (worst known loss: {option.loss.text}, {option.loss.provenance})",
        OUTAGE_KEY: f" (worst known outage: {option.outage.text}, {option.outage.provenance})",
    }
    missed = advice.missed_by(candidate)
    texts = "; ".join(need.description + figures.get(need.key, "") for need in missed)
    return f"misses {'this requirement' if len(missed) == 1 else 'these requirements'}: {texts}"


def _describe_figures(advice: Advice) -> Iterator[str]:
    """Yield the outage and the loss by which each product of the recommended design was judged."""
    chosen = advice.best_options(advice.advised)
    for option in advice.options[advice.advised]:
        name = option.name
        if option in chosen:
            yield f"{name}, write outage: {_describe_worst(option.outages)}"
            yield f"{name}, lost writes: {_describe_worst(option.losses)}"
        elif option.shortfall(advice.work)[0]:
            yield f"{name} is ruled out by lost writes: {_describe_worst(option.losses)}"
        else:
            yield f"{name} is ruled out by its write outage: {_describe_worst(option.outages)}"
    for design in advice.trials:
        for product in configured_products(advice.work, design):
            if limit := product.exceeded_limit(advice.work):
                yield f"{product.name} is ruled out: it is for {limit} ({product.sources[-1]})."


def _describe_worst(figures: Sequence[Figure]) -> str:
    """Describe the worst of ``figures``, followed by the worst of each other provenance."""
    used = worst(figures)
    ascending = sorted(figures, key=lambda figure: figure.value)
    others = {figure.provenance: figure.text for figure in ascending}
    del others[used.provenance]
    rest = ", ".join(f"{text} ({provenance})" for provenance, text in sorted(others.items()))
    return f"{used.description}." + (f" Other figures: {rest}." if rest else "")


def _describe_client_patterns(advice: Advice) -> Iterator[str]:
    """Yield the isolation level or client pattern that the requirements need, for each product."""
    for product in recommended_products(advice, advice.advised):
        if advice.work.together and product.transactions:
            yield f"Transactions with {product.name}: {product.transactions}."
        if advice.work.one_order and product.ordering:
            yield f"Unique names and locks with {product.name}: {product.ordering}."
    if advice.advised.settings.get("versions") == "dvv":
        yield "Read before writing, merge the siblings that the read returns, and write the result."
    else:
        yield (
            "A plain put overwrites a concurrent one, with a leader as without, and that does not "
            "count as a lost write. A read-modify-write needs a conditional write or a lock."
        )


def _describe_availability(advice: Advice) -> Iterator[str]:
    work = advice.work
    summaries = {
        design: summary
        for design, trials in advice.trials.items()
        if (summary := summarize_partition(work, trials))
    }
    if advice.advised not in summaries:
        return
    available = [
        design
        for design, result in summaries.items()
        if _is_unaffected(result.isolated) and _is_unaffected(result.others)
    ]
    if advice.advised in available:
        yield "Yes. Reads then miss the writes of the other side until the partition heals."
        return
    yield (
        "No. Your outage limit was applied to the side with most of the machines. If every region "
        "must keep writing, you have to accept stale reads and writes that only one region has"
        + (f", as with {lower_first(available[-1].name)}." if available else ".")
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


def describe_runner_up(advice: Advice, second: Candidate) -> str:
    """Name the second-best design, and say why it lost."""
    work, best = advice.work, advice.advised
    best_ms, second_ms = (weighted_latency_ms(work, advice.trials, key) for key in (best, second))
    if advice.missed_by(second):
        reason = _describe_misses(advice, second)
    elif recommended_products(advice, best) and not recommended_products(advice, second):
        reason = "meets your requirements too, but no known product implements it for them"
    elif second_ms > LATENCY_TOLERANCE * best_ms:
        reason = f"meets your requirements too, but takes {second_ms / best_ms:.1f} times as long"
    else:
        reason = "meets your requirements too, and is about as fast"
    return f"Runner-up: {_describe_choice(advice, second)}. It {reason}."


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
        yield f"Each of these was tried alone and gave the same design: {tried}."


def _describe_outcome(alternative: Alternative) -> str:
    advice, design = alternative.advice, alternative.candidate
    choice = _describe_choice(advice, design)
    if advice.missed:
        misses = _describe_misses(advice, design)
        return f"no design meets everything. The closest, {choice}, {misses}."
    return f"{choice}. {_describe_latencies(advice, design)}"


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


def _describe_cost(advice: Advice) -> Iterator[str]:
    work, best = advice.work, advice.advised
    for option in advice.best_options(best):
        if machines := machine_count(work, best, option.product):
            copies = work.n if best.backend == "dynamo" else machines
            yield (
                f"{option.name}: {machines} machines. Each value is stored on {copies} of them, "
                f"{format_bytes(copies * work.keys * work.value_bytes)} in total."
            )
    if advice.traffic is not None and advice.traffic.value is not None:
        yield (
            f"Cross-region traffic of the design with {len(node_names(work))} nodes: about "
            f"{format_bytes(advice.traffic.value * work.rate * MONTH_S)} per month, from "
            f"{format_with_range(advice.traffic)} per operation."
        )


def _describe_confidence(advice: Advice) -> Iterator[str]:
    work, rate = advice.work, _tested_rate(advice)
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
        f"{pluralize(trial_keys(work), 'key')}. Brackets show the lowest and highest median."
    )
    yield (
        "Outage and loss are judged by the worst known figure. Outages assume the products' "
        "default timeouts, or those listed below."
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
    has_choice = candidate.has_leader and len(advice.work.regions) > 1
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


def _describe_choice(advice: Advice, candidate: Candidate) -> str:
    products, design = _product_names(advice, candidate), lower_first(candidate.name)
    return f"{design} ({products})" if products else design


def _product_names(advice: Advice, candidate: Candidate) -> str:
    """List the products that implement a design, as in "etcd, CockroachDB or MongoDB"."""
    names = [product.name for product in recommended_products(advice, candidate)]
    return join_names(names, None, "or")


def is_simulated(advice: Advice) -> bool:
    """Return whether the trials ran in the simulator, and not on real processes."""
    return advice.trials[advice.advised][0].side.simulated


def _tested_rate(advice: Advice) -> int:
    return trial_rate(advice.work, real=not is_simulated(advice))


def format_with_range(metric: MetricSummary) -> str:
    """Format the median of a metric, followed by its range over the seeds."""
    return plain_text(median_and_range(metric.measure, metric.value, metric.values))
