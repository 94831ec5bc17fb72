"""Resolves the region names of a scenario: cities, cloud provider names and any letter case.

A region keeps the spelling that ``cluster.regions`` gives it, so reports use the author's names.
All other mentions are rewritten to that spelling before the scenario is validated.
"""

from collections.abc import Iterable, Mapping, Sequence
from itertools import combinations

from replication.plan.faults import TargetRole, parse_target
from replication.plan.parts import client_names, member_names, spare_names
from replication.plan.regions import REGION_ALIASES, find_region, merge_round_trips
from replication.plan.schema.simulation import ScenarioDocument
from replication.plan.schema.tables import ClusterSection, FaultTable, TargetTable
from replication.wording.suggestions import closest_name


def with_resolved_regions(document: ScenarioDocument) -> ScenarioDocument:
    """Return the scenario with one spelling per region. Unknown names stay as they are."""
    if not document.cluster.regions:
        return document
    regions = _unify_aliases(document.cluster)
    trips = complete_round_trips(regions, document.cluster.round_trips)
    cluster = document.cluster.model_copy(update={"regions": regions, "round_trips": trips})
    endpoints = {*member_names(document), *spare_names(document), *client_names(document)}
    faults = [_resolve_fault_regions(fault, regions, endpoints) for fault in document.fault]
    return document.model_copy(update={"cluster": cluster, "fault": faults})


def closest_region(name: str, regions: Iterable[str]) -> str | None:
    """Return the region name or alias that ``name`` is probably a misspelling of, or None."""
    spellings = {
        spelling.casefold(): spelling
        for region in regions
        for spelling in (
            _canonical_name(region),
            *REGION_ALIASES.get(_canonical_name(region), ()),
            region,
        )
    }
    match = closest_name(name.casefold(), spellings)
    return None if match is None else spellings[match]


def _canonical_name(name: str) -> str:
    """Return the canonical name of a region, which is the same for all of its aliases."""
    return find_region(name) or name.casefold()


def _unify_aliases(cluster: ClusterSection) -> list[str]:
    """Return ``cluster.regions`` with each alias replaced by the region's first spelling.

    Two names with an explicit round trip between them are different regions.
    """
    explicit = merge_round_trips(cluster.round_trips)
    spellings: dict[str, str] = {}
    for name in dict.fromkeys(cluster.regions):
        aliases = (
            other
            for other in spellings.values()
            if _canonical_name(other) == _canonical_name(name) and (other, name) not in explicit
        )
        spellings[name] = next(aliases, name)
    return [spellings[name] for name in cluster.regions]


def complete_round_trips(
    regions: Sequence[str], configured: Mapping[str, Mapping[str, int]]
) -> dict[str, dict[str, int]]:
    """Return the ``configured`` round-trip times, plus those known for other pairs of ``regions``.

    Added entries use the spelling in ``regions``. A time that is configured under an alias of a
    region takes precedence over the built-in table.
    """
    entries = [(one, other, ns) for one, row in configured.items() for other, ns in row.items()]
    explicit = {frozenset((one, other)) for one, other, _ in entries}
    aliased = {frozenset(pair): ns for pair, ns in merge_round_trips({}).items()}
    aliased |= {frozenset(map(_canonical_name, (one, other))): ns for one, other, ns in entries}
    trips = {one: dict(row) for one, row in configured.items()}
    for pair in combinations(dict.fromkeys(regions), 2):
        trip_ns = aliased.get(frozenset(map(_canonical_name, pair)))
        if trip_ns is not None and frozenset(pair) not in explicit:
            trips.setdefault(pair[0], {})[pair[1]] = trip_ns
    return trips


def _resolve_fault_regions(
    fault: FaultTable, regions: Sequence[str], endpoints: set[str]
) -> FaultTable:
    def spelled(name: str) -> str:
        if name in endpoints or name in regions:
            return name
        return next(
            (region for region in regions if _canonical_name(region) == _canonical_name(name)), name
        )

    def expression(text: str) -> str:
        target = parse_target(text)
        return ",".join(map(spelled, target.arguments)) if target.role is TargetRole.NAMED else text

    changes: dict[str, object] = {}
    if isinstance(fault.target, TargetTable):
        texts = {family: expression(text) for family, text in fault.target if text is not None}
        changes["target"] = fault.target.model_copy(update=texts)
    elif isinstance(fault.target, list):
        changes["target"] = [expression(text) for text in fault.target]
    elif fault.target is not None:
        changes["target"] = expression(fault.target)
    if fault.sides is not None:
        changes["sides"] = [[spelled(name) for name in side] for side in fault.sides]
    return fault.model_copy(update=changes)
