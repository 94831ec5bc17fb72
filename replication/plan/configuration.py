"""Summarises the configuration of a cluster in a few phrases."""

from collections.abc import Iterator

from replication.backends.registry import ATTACH, database_versions
from replication.history import OperationKind
from replication.plan.guarantees import effective_quorums, regional_levels
from replication.plan.plan import Plan
from replication.promises import Election, Promises
from replication.protocol import Backend, Family
from replication.wording.amounts import format_exact_duration

_NOTABLE_LEVELS = ("local", "lease")


def configuration(plan: Plan, family: Family, backend: Backend) -> str:
    """Return a summary of a cluster's main settings, such as "N=3 R=2 W=2, strict quorum".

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


def setup_phrases(plan: Plan, family: Family, backend: Backend) -> list[str]:
    """Return the parts of ``configuration``, with a database's version and the consistency level.

    A setup always names the level, whereas ``configuration`` names only an unusual one.
    """
    choice = plan.backends[family]
    promises = backend.promises(choice.settings, len(plan.nodes))
    phrases = [*configuration_phrases(plan, family, backend)]
    if not promises.n:
        phrases += _name_read_level(plan, family, promises)
    elif (backend.model or backend.engine) and not regional_levels(plan, family):
        phrases[0] += _name_quorum_levels(promises.n, *effective_quorums(plan, family, promises))
    if version := next(iter(database_versions(choice.path).values()), ""):
        phrases.insert(0, f"version {version}")
    return [*dict.fromkeys(phrases)]


def _name_read_level(plan: Plan, family: Family, promises: Promises) -> list[str]:
    level = plan.consistency(family, OperationKind.GET) or promises.read_level
    if level == "primary":
        return ["reads at the primary"]
    if level:
        return [f"{level} reads"]
    if promises.guarantees_nothing:
        return []
    if not (promises.one_order and promises.fresh):
        return ["reads may be stale"]
    if promises.durable:
        return ["linearizable reads"]
    return ["reads at the primary"] if promises.has_leader else []


def _name_quorum_levels(replicas: int, reads: int, writes: int) -> str:
    """Return Cassandra's names for the quorums, such as " (QUORUM)"; "" if one has no name."""
    names = {replicas: "ALL", replicas // 2 + 1: "QUORUM", 1: "ONE"}
    if reads not in names or writes not in names:
        return ""
    if reads == writes:
        return f" ({names[reads]})"
    return f" (reads at {names[reads]} and writes at {names[writes]})"


def _format_timeout_range(election: Election) -> str:
    """Format the range of the election timeout, such as "300-600 ms" or "500 ms-1 s"."""
    low, high = map(format_exact_duration, (election.timeout_min_ns, election.timeout_max_ns))
    if low == high:
        return low
    number, _, unit = low.partition(" ")
    return f"{number if high.endswith(f' {unit}') else low}-{high}"
