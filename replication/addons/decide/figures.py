"""The known write outages and data losses of a design and its products, with their provenance.

A requirement is judged by the worst of these figures.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from math import inf

from replication.addons.decide.candidates import Candidate, longest_round_trip_ms, node_names
from replication.addons.decide.needs import Needs
from replication.addons.decide.partition import isolated_nodes, summarize_partition
from replication.addons.decide.products import Product
from replication.addons.decide.trials import (
    CRASH,
    Trial,
    fault_ms,
    outage_or_infinity,
    summarize_metric,
)
from replication.analysis.headline.counts import count_in_sentence
from replication.backends.measured import LOSS, OUTAGE, Measurement, find_measurement
from replication.backends.models import load_models
from replication.protocol import MILLISECOND_NS, SECOND_NS
from replication.wording.amounts import format_duration_ns
from replication.wording.phrases import pluralize


class Provenance(StrEnum):
    """How a figure is known."""

    MEASURED = "measured"  # on real processes
    DOCUMENTED = "documented"  # stated by the product's makers
    DERIVED = "derived"  # follows from documented timeouts or mechanisms
    SIMULATED = "simulated"  # the design, not the product


@dataclass(frozen=True, slots=True)
class Figure:
    """One known write outage or data loss."""

    # Nanoseconds of outage (infinite: until the fault ends), or a lower bound on lost writes.
    value: float
    text: str  # the value for a reader: "32.6 s"
    provenance: Provenance
    basis: str
    is_typical: bool = False  # a median or a typical time, which a single failure can exceed

    @property
    def description(self) -> str:
        """The figure with its provenance, such as "33.0 s (derived: the default ttl ...)"."""
        return f"{self.text} ({self.provenance}: {self.basis})"


def worst(figures: Sequence[Figure]) -> Figure:
    """Return the figure with the highest value. Of equal ones, the best evidence is returned."""
    return max(figures, key=lambda figure: (figure.value, -[*Provenance].index(figure.provenance)))


def format_outage(outage_ns: float) -> str:
    """Format the length of an outage, which is infinite if it ends only with its fault."""
    if outage_ns == inf:
        return "until the fault is repaired"
    return format_duration_ns(outage_ns) if outage_ns else "none"


def _outage(outage_ns: float, provenance: Provenance, basis: str) -> Figure:
    return Figure(outage_ns, format_outage(outage_ns), provenance, basis)


def _loss(possible: bool, provenance: Provenance, basis: str) -> Figure:
    return Figure(int(possible), "possible" if possible else "none", provenance, basis)


def _describe_runs(measurement: Measurement) -> str:
    runs, version = pluralize(measurement.runs, "run"), f"version {measurement.version}"
    if not measurement.value:
        return f"{runs} of {version}"
    return f"worst of {runs}, {version} in {measurement.scenario}"


def product_outages(needs: Needs, candidate: Candidate, product: Product) -> Iterator[Figure]:
    """Yield the write outages of ``product`` after a machine failure, with default timeouts."""
    if measured := find_measurement(product.row, OUTAGE):
        yield _outage(measured.value, Provenance.MEASURED, _describe_runs(measured))
    if not product.model:
        yield _outage(0, Provenance.DERIVED, "there is no leader to replace")
        return
    model = load_models()[product.model]
    assert model.outage is not None, "a recommended product fails over automatically"
    outage_ns = round(model.outage[1] * SECOND_NS)
    provenance = Provenance.DERIVED if model.derived else Provenance.DOCUMENTED
    text = f"{format_outage(outage_ns)} {model.statistic}".rstrip()
    yield Figure(outage_ns, text, provenance, product.outage_basis, bool(model.statistic))
    if product.same_election and candidate.failover_ms * MILLISECOND_NS > outage_ns:
        basis = f"two election timeouts, each ten round trips of {longest_round_trip_ms(needs)} ms"
        yield _outage(candidate.failover_ms * MILLISECOND_NS, Provenance.DERIVED, basis)


def product_losses(product: Product) -> Iterator[Figure]:
    """Yield what is known about the loss of acknowledged writes by ``product``."""
    if measured := find_measurement(product.loss_row or product.row, LOSS):
        text = pluralize(measured.value, "write") if measured.value else "none"
        yield Figure(measured.value, text, Provenance.MEASURED, _describe_runs(measured))
    loss = product.loss
    yield _loss(loss["possible"], Provenance(loss["provenance"]), loss["basis"])


def design_outages(needs: Needs, candidate: Candidate) -> Iterator[Figure]:
    """Yield the write outages that follow from the quorums of a design, for any product."""
    if candidate.backend == "dynamo" and candidate.copies == needs.n:
        yield _outage(inf, Provenance.DERIVED, f"a write needs every replica (W = N = {needs.n})")
    if candidate.has_leader and 2 * isolated_nodes(needs) == len(node_names(needs)):
        yield _outage(inf, Provenance.DERIVED, "neither side of a partition has a majority")


def trial_outages(needs: Needs, candidate: Candidate, trials: Sequence[Trial]) -> Iterator[Figure]:
    """Yield the longest write outages of a design in its ``trials``, if there are any."""
    if not trials:
        return
    crash = summarize_metric(trials, CRASH, "write-outage")
    provenance, runs = _trial_provenance(trials), pluralize(len(crash.values), "run")
    if crash.worst is None:
        yield Figure(inf, "unknown", provenance, "a run of the design with a crash gave no result")
    else:
        outage_ns = outage_or_infinity(crash.worst, fault_ms(needs, candidate))
        yield _outage(outage_ns, provenance, f"worst of {runs} of the design with a crash")
    if partition := summarize_partition(needs, trials):
        yield _outage(partition.outage_ns, provenance, _partition_basis(partition.runs))


def design_losses(needs: Needs, candidate: Candidate, trials: Sequence[Trial]) -> Iterator[Figure]:
    """Yield the data loss of a design that follows from its guarantees or its ``trials``.

    Only a guarantee rules out loss, because a few runs without it prove nothing. A put that a
    concurrent put overwrites is not lost, whether a leader or a timestamp has ordered the two.
    """
    if candidate.copies == 1:
        yield _loss(True, Provenance.DERIVED, "one machine alone acknowledges a write")
    else:
        basis = f"a write is on {candidate.copies} machines before it is acknowledged"
        yield _loss(False, Provenance.DERIVED, basis)
    if (partition := summarize_partition(needs, trials)) and partition.lost_writes:
        text = count_in_sentence(partition.lost_writes, "write")
        basis = _partition_basis(partition.runs)
        basis += f", of which {partition.runs_with_losses} lost writes"
        yield Figure(partition.lost_writes, text, _trial_provenance(trials), basis)


def _partition_basis(runs: int) -> str:
    return f"worst of {pluralize(runs, 'run')} of the design with a partition"


def _trial_provenance(trials: Sequence[Trial]) -> Provenance:
    return Provenance.SIMULATED if trials[0].side.simulated else Provenance.MEASURED
