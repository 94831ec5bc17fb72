"""Summarises the configuration of a cluster in one short string, for column headings."""

from collections.abc import Iterator

from replication.backends.registry import ATTACH
from replication.history import OperationKind
from replication.plan.guarantees import effective_quorums, regional_levels
from replication.plan.plan import Plan
from replication.promises import Election
from replication.protocol import Backend, Family
from replication.wording.amounts import format_exact_duration

_NOTABLE_LEVELS = ("local", "lease")


def configuration(plan: Plan, family: Family, backend: Backend) -> str:
    """Return a summary of a cluster's main settings, such as "N=3 R=2 W=2, strict, siblings".

    The quorum sizes and the read level are those that the workload's requests use. A backend adds
    phrases of its own through ``Backend.summary``.
    """
    return ", ".join(configuration_phrases(plan, family, backend))


def configuration_phrases(plan: Plan, family: Family, backend: Backend) -> Iterator[str]:
    """Yield the parts of ``configuration``."""
    choice = plan.backends[family]
    promises = backend.promises(choice.settings, len(plan.nodes))
    if promises.n:
        reads, writes = effective_quorums(plan, family, promises)
        replicas = f"{promises.n_per_region}/region" if promises.n_per_region else promises.n
        yield f"N={replicas} R={reads} W={writes}"
    levels = regional_levels(plan, family)
    for name in dict.fromkeys(levels.values()):
        kinds = [kind for kind in levels if levels[kind] == name]
        shown = [] if {*kinds} == plan.workload.operation_kinds else kinds
        yield " ".join([name.upper().replace("-", "_"), *shown])
    # An attached cluster runs with its own settings, which the plan does not know.
    if not choice.name.startswith(ATTACH):
        yield from backend.summary(choice.settings, len(plan.nodes))
        if promises.election is not None and promises.election.rounds:
            yield f"election timeout {_format_timeout_range(promises.election)}"
    level = plan.consistency(family, OperationKind.GET) or promises.read_level
    if level in _NOTABLE_LEVELS:
        yield f"{level} reads"
    if plan.cpu_share < 1:
        yield f"{plan.cpu_share:g} of a core per node"


def _format_timeout_range(election: Election) -> str:
    """Format the range of the election timeout, such as "300-600 ms" or "500 ms-1 s"."""
    low, high = map(format_exact_duration, (election.timeout_min_ns, election.timeout_max_ns))
    if low == high:
        return low
    number, _, unit = low.partition(" ")
    return f"{number if high.endswith(f' {unit}') else low}-{high}"
