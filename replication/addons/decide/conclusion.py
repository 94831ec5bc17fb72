"""The conclusion of ``replication decide``: what to use, and what was and was not checked."""

from collections.abc import Iterator, Sequence
from math import inf

from replication.addons.decide.candidates import Candidate, name_isolated_places, node_names
from replication.addons.decide.figures import format_outage
from replication.addons.decide.needs import Needs
from replication.addons.decide.partition import (
    isolated_nodes,
)
from replication.addons.decide.products import (
    Product,
    configured_products,
)
from replication.addons.decide.recommend import (
    LATENCY_ERROR_MS,
    LATENCY_TOLERANCE,
    Advice,
    weighted_latency_ms,
)
from replication.addons.decide.requirements import (
    CAPACITY_KEY,
    LOSS_KEY,
    OUTAGE_KEY,
    UPDATES_KEY,
    condition_of,
)
from replication.addons.decide.sizing import size_cluster
from replication.addons.decide.trials import (
    trial_rate,
)
from replication.analysis.metrics.lookup import format_metric
from replication.backends.models import load_models
from replication.checker.findings import Verdict
from replication.plan.regions import longest_round_trip_ns
from replication.protocol import MILLISECOND_NS
from replication.wording.amounts import format_bytes, format_exact_duration
from replication.wording.phrases import join_names, lower_first, pluralize

HEADLINE_PRODUCTS_MAX = 4


def headline(advice: Advice) -> str:
    """Return the recommendation in one sentence."""
    names = _sorted_names(advice, advice.recommended)
    if not names:
        return "No known product suits your regions, size and rate."
    choice = _name_products(names)
    conditional = [one for one in advice.recommended if advice.needs_conditional_writes(one)]
    if conditional == advice.recommended:
        choice += ", but only with conditional writes"
    elif conditional:
        others = [one for one in advice.recommended if one not in conditional]
        merging, ordering = (_sorted_names(advice, group) for group in (others, conditional))
        choice = f"{_name_products(merging)} or, only with conditional writes, "
        choice += _name_products(ordering)
    elif UPDATES_KEY in (need.key for need in advice.missed):
        choice += ", which can lose concurrent updates"
    if advice.tied:
        choice += f": {len(advice.recommended)} designs tie"
    else:
        choice += f": {lower_first(advice.advised.name)}"
    if advice.missed:
        when = " with default timeouts" if advice.shorter_timeouts else ""
        return f"No design meets all your requirements{when}. The closest is {choice}."
    return f"Use {choice}."


def _name_products(names: Sequence[str]) -> str:
    if len(names) > HEADLINE_PRODUCTS_MAX:
        return f"one of {len(names)} products"
    return join_names(names, None, "or")


def verdict(advice: Advice) -> Verdict:
    """Return whether the recommended designs miss a requirement, or one was not checked."""
    if advice.missed:
        return Verdict.VIOLATED
    for need in advice.needs:
        if need.is_required and advice.unchecked(need, advice.recommended):
            return Verdict.UNKNOWN
    if _is_scaled_down(advice) or _larger_machines(advice):
        return Verdict.UNKNOWN
    return Verdict.VALID


def describe_workload(needs: Needs) -> str:
    """Return the workload and the regions or zones of ``needs`` as one line."""
    places = join_names(needs.places) or "one data centre"
    if needs.place_noun == "zone":
        places = f"{pluralize(len(needs.places), 'zone')} of one region"
    return (
        f"{needs.reads_per_s:,.15g} reads and {needs.writes_per_s:,.15g} writes per second, "
        f"{format_bytes(needs.total_bytes)} in values of {pluralize(needs.value_bytes, 'byte')}, "
        f"{places}"
    )


def describe_zones(needs: Needs) -> Iterator[str]:
    """Yield which of the user's regions count as zones, and what the advice assumes about zones."""
    for site in needs.sites if needs.regions else ():
        if len(site) > 1:
            longest = format_exact_duration(longest_round_trip_ns(site, needs.distances_ns))
            yield (
                f"{join_names(site, None)} count as zones of one region, because their round "
                f"trips take at most {longest}."
            )
    if len(needs.sites) < len(needs.places):
        yield "Configure the product to keep the replicas of a key in different zones."


def describe_requirements(advice: Advice) -> Iterator[str]:
    """Yield the requirements that are missed, or else those that are met; then the unchecked."""
    designs = advice.recommended
    met, unchecked = [], []
    for need in advice.needs:
        if not need.is_required or need.key == CAPACITY_KEY:
            continue
        reasons = advice.unchecked(need, designs)
        names = join_names(sorted(reasons), None)
        text = need.description
        if reasons:
            why = ", ".join(sorted(set(reasons.values())))
            unchecked.append(f"Not checked for {names}: {text} ({why}).")
            text += f" (except as noted for {names})"
        if qualifiers := "; ".join(_qualify(advice, need.key, designs)):
            text += f" ({qualifiers})"
        if len(reasons) < len(_sorted_names(advice, designs)):
            met.append(text)
    if advice.missed:
        yield describe_misses(advice, designs)
    elif met:
        text = f"Met with the advised settings: {'; '.join(met)}."
        overwrites = not any(design.keeps_siblings for design in designs)
        # If the application can merge, other sentences say how to keep its updates.
        if overwrites and not advice.work.can_merge:
            text += " A read-modify-write needs a conditional write."
        yield text
    yield from unchecked


def _qualify(advice: Advice, key: str, designs: Sequence[Candidate]) -> Iterator[str]:
    """Yield the conditions of a requirement that is met, and the disks that have a write."""
    if key == LOSS_KEY:
        yield f"on {describe_disks(advice, designs)}"
    by_condition: dict[str, list[Candidate]] = {}
    for design in designs:
        if condition := condition_of(key, design):
            by_condition.setdefault(condition, []).append(design)
    for condition, own in by_condition.items():
        yield f"{join_names(_sorted_names(advice, own), None)}: {condition}"


def describe_disks(advice: Advice, designs: Sequence[Candidate]) -> str:
    """Return how many disks have an acknowledged write, such as "2 disks"."""
    counts: set[int] = set()
    for design in designs:
        fixed = [product.write_copies for product in recommended_products(advice, design)]
        counts.update(count or design.copies for count in fixed or [0])
    return ("at least " if len(counts) > 1 else "") + pluralize(min(counts), "disk")


def describe_misses(advice: Advice, designs: Sequence[Candidate]) -> str:
    """Name the requirements that equally good ``designs`` miss; for a single one, with figures."""
    option = advice.options[designs[0]][0]
    figures = {}
    if len(designs) == 1:
        figures = {
            LOSS_KEY: f" (worst known loss: {option.loss.text}, {option.loss.provenance})",
            OUTAGE_KEY: f" (worst known outage: {option.outage.text}, {option.outage.provenance})",
        }
    texts = [need.description + figures.get(need.key, "") for need in advice.missed_by(designs[0])]
    return f"Not met: {'; '.join(texts)}."


def cautions(advice: Advice) -> Iterator[str]:
    """Yield what limits the advice: default answers, a reduced workload, a decisive region."""
    work = advice.work
    if work == Needs():
        yield (
            "This advice is for the default requirements. To state your own, edit the file that "
            "`replication decide --example` prints."
        )
    elif work.data_bytes is None and work.keys == Needs().keys:
        yield (
            f"The size is that of {work.keys} keys, the default. More data can rule out products: "
            'set keys, or data_bytes = "500 GB".'
        )
    if larger := _larger_machines(advice):
        texts = [f"{join_names(names, None)} ({what})" for what, names in larger.items()]
        yield f"Larger machines than assumed are needed for {'; '.join(texts)}."
    nodes = len(node_names(work))
    if _is_scaled_down(advice):
        yield (
            f"The runs were scaled down to {nodes} nodes and {tested_rate(advice):,} operations "
            "per second, so load-test the product."
        )
    outside = nodes - isolated_nodes(work)
    exposed = []
    for design in advice.recommended:
        needed = nodes // 2 + 1 if design.has_leader else design.copies
        if len(work.places) > 1 and outside < needed < nodes:
            exposed.append(design)
    if exposed:
        whose = "" if exposed == advice.recommended else f" of {product_names(advice, exposed)}"
        place = work.place_noun
        remedy = f"Surviving the loss of any {place} takes a third {place}."
        if len(work.sites if work.spans_regions else work.places) > 2:
            remedy = "To survive that, put fewer of the replicas there."
        yield (
            f"{nodes - outside} of the {nodes} replicas{whose} are in "
            f"{name_isolated_places(work)}. If that whole {place} fails, writes stop, and writes "
            f"that only it had stored are lost. {remedy}"
        )


def _larger_machines(advice: Advice) -> dict[str, list[str]]:
    """Return the recommended products that exceed the assumed machine, by what they need."""
    needed = set()
    for design in advice.recommended:
        for option in advice.best_options(design):
            if option.sizing and option.sizing.larger_machine:
                needed.add((option.name, option.sizing.larger_machine))
    names: dict[str, list[str]] = {}
    for name, what in sorted(needed):
        names.setdefault(what, []).append(name)
    return names


def _is_scaled_down(advice: Advice) -> bool:
    for design in advice.recommended:
        if any(option.is_sharded for option in advice.best_options(design)):
            return True
    return tested_rate(advice) < advice.work.rate


def describe_tie(advice: Advice) -> str:
    """Say why nothing ranks the recommended designs, and how to choose one."""
    work = advice.work
    if not work.spans_regions:
        site = "region" if work.place_noun == "zone" else "data centre"
        reason = f"Within one {site}, our latencies don't predict a product's"
    elif any(weighted_latency_ms(work, advice.trials, one) == inf for one in advice.recommended):
        reason = "The runs did not give a latency for every design"
    else:
        reason = (
            "For your mix of reads and writes, the mean latencies are within the error of "
            f"{LATENCY_ERROR_MS} ms or {100 * LATENCY_TOLERANCE:g} % in at least one run"
        )
    return (
        f"{reason}, so the order is alphabetical. Choose by outage, by data model, and by what "
        "your team already operates."
    )


def describe_ruled_out(advice: Advice) -> Iterator[str]:
    """Yield each reason for which the size or the rate rules out products, with their names."""
    names: dict[str, set[str]] = {}
    for design in advice.trials:
        for product in configured_products(advice.work, design):
            obstacle = size_cluster(advice.work, design, product).obstacle
            if obstacle and product.name not in _sorted_names(advice, advice.recommended):
                names.setdefault(obstacle, set()).add(product.name)
    for obstacle, products in sorted(names.items()):
        yield f"{join_names(sorted(products, key=str.casefold), None)} ({obstacle})"


def describe_runners_up(advice: Advice) -> str:
    """Name the best of the designs that are not recommended, and say why they lost."""
    seconds = advice.runners_up
    return f"Runner-up: {describe_choice(advice, seconds)}. {_describe_drawback(advice, seconds)}"


def _describe_drawback(advice: Advice, designs: Sequence[Candidate]) -> str:
    if advice.missed_by(designs[0]):
        return describe_misses(advice, designs)
    best, other = (_format_latency(advice, group) for group in (advice.recommended, designs))
    return f"Slower: a mean of {other} against {best}, for your mix of reads and writes."


def describe_merging(advice: Advice) -> str:
    """Offer the designs that keep both of two concurrent updates; "" if that is no news."""
    designs = advice.merging
    overwriting = [design for design in advice.recommended if not design.keeps_siblings]
    if not designs or not overwriting:
        return ""
    text = (
        f"With {product_names(advice, overwriting)}, one of two concurrent updates is lost unless "
        "both are conditional writes. To keep both values and merge them, use "
        f"{describe_choice(advice, designs)}."
    )
    if designs[0] in advice.recommended:
        return text
    text += f" {_describe_drawback(advice, designs)}"
    for option in advice.best_options(designs[0]):
        if option.loss.value:
            text += f" With {option.name}, {option.loss.basis}."
    return text


def describe_shorter_timeouts(advice: Advice) -> Iterator[str]:
    """Yield each product that meets all requirements with a shorter timeout, and its outage."""
    for shorter in advice.shorter_timeouts:
        option, timeout = shorter.option, shorter.timeout
        assert option.product is not None
        assert option.sizing is not None
        statistic = load_models()[option.product.model].statistic
        derived = f"{format_outage(timeout.outage_ms * MILLISECOND_NS)} {statistic}".rstrip()
        text = f"{option.name}: {timeout.set}. The write outage is then {derived} (derived)."
        if any(map(advice.needs_conditional_writes, _designs_of(advice, option.product))):
            text += " Every update must be a conditional write."
        if option.sizing.larger_machine:
            text += f" It needs larger machines than assumed ({option.sizing.larger_machine})."
        yield text


def _designs_of(advice: Advice, product: Product) -> list[Candidate]:
    return [design for design in advice.trials if design.key in product.like]


def _format_latency(advice: Advice, designs: Sequence[Candidate]) -> str:
    least_ms = min(weighted_latency_ms(advice.work, advice.trials, one) for one in designs)
    return format_metric("write-p50", least_ms if least_ms < inf else None)


def describe_choice(advice: Advice, designs: Sequence[Candidate]) -> str:
    """Name ``designs`` in alphabetical order, each with its best products."""
    if not _sorted_names(advice, designs):
        return "no known product"
    texts = []
    for design in designs:
        products = product_names(advice, [design])
        if advice.needs_conditional_writes(design):
            products += ", with conditional writes"
        texts.append(f"{lower_first(design.name)} ({products})")
    return join_names(sorted(texts), None)


def recommended_products(advice: Advice, candidate: Candidate) -> list[Product]:
    """Return the products of ``candidate`` that best meet the requirements, alphabetically."""
    products = [option.product for option in advice.best_options(candidate) if option.product]
    return sorted(products, key=lambda product: product.name.casefold())


def product_names(advice: Advice, designs: Sequence[Candidate]) -> str:
    """List the best products of ``designs``, as in "CockroachDB, etcd or MongoDB"."""
    return join_names(_sorted_names(advice, designs), None, "or")


def _sorted_names(advice: Advice, designs: Sequence[Candidate]) -> list[str]:
    names: set[str] = set()
    for design in designs:
        names.update(product.name for product in recommended_products(advice, design))
    return sorted(names, key=str.casefold)


def is_simulated(advice: Advice) -> bool:
    """Return whether the trials ran in the simulator, and not on real processes."""
    return advice.trials[advice.advised][0].side.simulated


def tested_rate(advice: Advice) -> int:
    """Return the operations per second at which the designs ran."""
    return trial_rate(advice.work, real=not is_simulated(advice))
