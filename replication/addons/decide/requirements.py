"""Checks each design, and each product that implements it, against the user's requirements."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from replication.addons.decide.candidates import Candidate
from replication.addons.decide.figures import (
    Figure,
    design_losses,
    design_outages,
    product_losses,
    product_outages,
    trial_outages,
    worst,
)
from replication.addons.decide.needs import Needs
from replication.addons.decide.products import Product
from replication.addons.decide.sizing import Sizing, matching_products, size_cluster
from replication.addons.decide.trials import Trial, candidate_guarantees
from replication.wording.amounts import format_exact_duration

LOSS_KEY, OUTAGE_KEY = "may_lose_writes", "longest_outage"
CAPACITY_KEY, FRESH_KEY, ORDER_KEY = "data_bytes", "may_read_stale", "one_order"
UPDATES_KEY = "concurrent_updates"  # it follows from can_merge and may_lose_writes


@dataclass(frozen=True, slots=True)
class Option:
    """A design as one product implements it, with everything known about its outage and loss."""

    product: Product | None  # None: no listed product of the design suits the regions and workload
    outages: Sequence[Figure]
    losses: Sequence[Figure]
    sizing: Sizing | None = None  # None without a product

    @property
    def name(self) -> str:
        return self.product.name if self.product else "No known product"

    @property
    def outage(self) -> Figure:
        """The worst known write outage."""
        return worst(self.outages)

    @property
    def loss(self) -> Figure:
        """The worst known loss of acknowledged writes."""
        return worst(self.losses)

    @property
    def is_sharded(self) -> bool:
        """Whether the workload needs more than the one replica group that the trials run."""
        if self.product is None or self.sizing is None:
            return False
        return bool(self.sizing.grown_for) and self.product.partitioning != "none"

    def unchecked_reason(self, key: str) -> str:
        """Return why nothing confirms the requirement ``key`` for this product, or ""."""
        if key == OUTAGE_KEY and any(figure.is_typical for figure in self.outages):
            return "only a typical time is documented"
        if key == ORDER_KEY and self.is_sharded:
            return "known only within a shard"
        return ""

    def shortfall(self, needs: Needs) -> tuple[bool, float]:
        """Return whether it loses writes that it must not, and its outage beyond the limit."""
        excess_ns = max(0, self.outage.value - needs.longest_outage_ns)
        return self.loss.value > 0 and not needs.may_lose_writes, excess_ns


@dataclass(frozen=True, slots=True)
class Requirement:
    """One possible requirement, and which designs meet it with their best product."""

    key: str  # its key in a requirements file
    description: str  # "no acknowledged write is lost"
    is_required: bool  # whether the user requires it
    # True if nothing known contradicts it. ``Advice.unchecked`` says where that is no proof.
    met_by: Mapping[Candidate, bool]


def condition_of(key: str, design: Candidate) -> str:
    """Return the condition on which ``design`` meets the requirement ``key``; "" for none."""
    if key == UPDATES_KEY and design.has_leader:
        return "if every update is a conditional write"
    needs_clocks = {LOSS_KEY: design.orders_by_clocks, FRESH_KEY: design.relies_on_clocks}
    return "if the clocks are accurate" if needs_clocks.get(key) else ""


def rank_options(needs: Needs, candidate: Candidate, trials: Sequence[Trial]) -> list[Option]:
    """Return the options of a design, starting with those that best meet the requirements.

    Without ``trials``, the options have only the figures that are known before any run.
    """
    outages = list(design_outages(needs, candidate))
    tried = list(trial_outages(needs, candidate, trials))
    losses = list(design_losses(needs, candidate, trials))
    options = []
    for product in matching_products(needs, candidate):
        known = [*product_outages(needs, candidate, product), *outages]
        known += tried if product.fails_over_like_design else ()
        sizing = size_cluster(needs, candidate, product)
        options.append(Option(product, known, [*product_losses(product), *losses], sizing))
    options.sort(key=lambda option: (option.shortfall(needs), option.outage.value, option.name))
    return options or [Option(None, [*outages, *tried], losses)]


def evaluate_requirements(needs: Needs, best: Mapping[Candidate, Option]) -> Iterator[Requirement]:
    """Yield each possible requirement, most important first, given each design's best option.

    A design is of no use without a product. Then data loss comes first and outage length last,
    since a short outage does not make up for it. Concurrent updates precede durability, because
    they are lost even without a fault.
    """
    yield Requirement(
        CAPACITY_KEY,
        "a known product suits your regions, size and rate",
        True,
        {candidate: option.product is not None for candidate, option in best.items()},
    )
    yield Requirement(
        UPDATES_KEY,
        "no concurrent update is lost",
        needs.must_keep_updates,
        {candidate: candidate.can_keep_updates for candidate in best},
    )
    guarantees = {candidate: candidate_guarantees(needs, candidate) for candidate in best}
    safe = {candidate: not option.loss.value for candidate, option in best.items()}
    yield Requirement(
        LOSS_KEY,
        "no acknowledged write is lost, even if a machine is destroyed",
        not needs.may_lose_writes,
        safe,
    )
    yield Requirement(
        FRESH_KEY,
        "every read returns the latest value",
        not needs.may_read_stale,
        # After a lost write, reads return the previous value. Overlapping quorums with
        # last-write-wins count although they rely on clocks, because leases do too.
        {
            candidate: (guarantees[candidate].fresh or guarantees[candidate].overlap)
            and safe[candidate]
            and candidate.settings.get("default_read") != "local"
            for candidate in best
        },
    )
    yield Requirement(
        "can_merge",
        "the application never merges values",
        not needs.can_merge,
        {candidate: not guarantees[candidate].keeps_siblings for candidate in best},
    )
    yield Requirement(
        ORDER_KEY,
        "writes are totally ordered",
        needs.one_order,
        {candidate: guarantees[candidate].one_order and safe[candidate] for candidate in best},
    )
    yield Requirement(
        "together",
        "multi-key transactions are atomic",
        needs.together,
        {candidate: guarantees[candidate].transactions for candidate in best},
    )
    limit_ns, when = needs.longest_outage_ns, "after a machine fails"
    if len(needs.places) > 1:
        when += ", and on the larger side of a partition"
    yield Requirement(
        OUTAGE_KEY,
        f"writes resume within {format_exact_duration(limit_ns)} {when}",
        True,
        {
            candidate: all(figure.value <= limit_ns for figure in option.outages)
            for candidate, option in best.items()
        },
    )
