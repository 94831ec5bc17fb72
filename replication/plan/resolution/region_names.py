"""Resolves the region names of a scenario: cities, cloud provider names and any letter case.

A region keeps the spelling that ``cluster.regions`` gives it, so reports use the author's names.
All other mentions are rewritten to that spelling before the scenario is validated.
Zones become the regions of the scenario here, so that all later code serves both.

A place with the name of a role or a node gets its noun as a prefix, as in "zone leader" or "region
n2". From then on, no target and no label can mean two things.
"""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import combinations
from typing import Any

from replication.history.outline import PlaceNoun
from replication.plan.faults import TargetRole, join_target_names, parse_target
from replication.plan.regions import (
    REGION_ALIASES,
    ZONE_ROUND_TRIP_NS,
    find_provider_region,
    find_region,
    merge_round_trips,
    zone_names,
)
from replication.plan.resolution.model_settings import subtable
from replication.plan.resolution.plan_parts import client_names, member_names, spare_names
from replication.plan.schema.simulation import ScenarioDocument
from replication.plan.schema.tables import ClusterSection, FaultTable, TargetTable
from replication.wording.suggestions import closest_name

_TYPO_SIMILARITY_MIN = 0.8  # "Dubln" is a typing error for Dublin, and "Berlin" is not
_LEADER_ZONE = "leader-zone"  # with zones, another name for ``TargetRole.LEADER_REGION``
_NODE_OR_CLIENT = re.compile(r"[nc][1-9][0-9]*")


def with_resolved_regions(document: ScenarioDocument) -> ScenarioDocument:
    """Return the scenario with one spelling per region. Unknown names stay as they are.

    A role that depends on the regions becomes a simpler one if they make no difference.
    """
    cluster = document.cluster
    if cluster.zones:
        cluster = cluster.model_copy(update={"regions": zone_names(cluster.zones)})
    if not cluster.regions:
        roles = _simpler_roles([], 0)
        faults = [_map_targets(each, lambda text: roles.get(text, text)) for each in document.fault]
        return document.model_copy(update={"fault": faults})
    regions = [_unambiguous_name(name, cluster.place_noun) for name in _unify_aliases(cluster)]
    trips = complete_round_trips(regions, cluster.round_trips, are_zones=bool(cluster.zones))
    cluster = cluster.model_copy(update={"regions": regions, "round_trips": trips})
    endpoints = {*member_names(document), *spare_names(document), *client_names(document)}
    roles = _simpler_roles(regions, document.cluster.nodes)
    if cluster.zones:
        roles[_LEADER_ZONE] = roles.get(TargetRole.LEADER_REGION, TargetRole.LEADER_REGION.value)
    faults = [_resolve_fault_regions(fault, regions, endpoints, roles) for fault in document.fault]
    return document.model_copy(update={"cluster": cluster, "fault": faults})


def places_as_written(tables: Mapping[str, Any]) -> list[str]:
    """Return the regions or zones in the tables of a valid scenario, in the author's spelling."""
    cluster = subtable(tables, "cluster")
    if zones := zone_names(cluster.get("zones", [])):
        return [_unambiguous_name(name, "zone") for name in zones]
    return [_unambiguous_name(name, "region") for name in cluster.get("regions", [])]


def _is_reserved(name: str) -> bool:
    """Return whether a target or a label with this name would mean a role, a node or a client."""
    name = name.casefold()
    if name in (_LEADER_ZONE, "node") or _NODE_OR_CLIENT.fullmatch(name):
        return True
    return parse_target(name).role is not TargetRole.NAMED


def _unambiguous_name(name: str, noun: PlaceNoun) -> str:
    return f"{noun} {name}" if _is_reserved(name) else name


def _simpler_roles(regions: Sequence[str], nodes: int) -> dict[str, str]:
    roles: dict[str, str] = {}
    count = len({*regions[:nodes]})
    if count <= 1:
        roles[TargetRole.NEAREST_FOLLOWER] = TargetRole.FOLLOWER.value
    if count <= 1 or count == nodes:
        roles[TargetRole.LEADER_REGION] = TargetRole.LEADER.value
    return roles


def closest_region(name: str, regions: Iterable[str]) -> str | None:
    """Return the region name or alias that ``name`` is probably a misspelling of, or None.

    A name with a digit gets no suggestion: us-east-2 is another region than us-east-1.
    """
    if any(char.isdigit() for char in name):
        return None
    spellings = {
        spelling.casefold(): spelling
        for region in regions
        for spelling in (
            _canonical_name(region),
            *REGION_ALIASES.get(_canonical_name(region), ()),
            region,
        )
    }
    match = closest_name(name.casefold(), spellings, _TYPO_SIMILARITY_MIN)
    return None if match is None else spellings[match]


def spell_region(name: str, regions: Sequence[str]) -> str:
    """Return the spelling that ``regions`` has for the region ``name``, or else ``name``.

    If ``regions`` has several at that place, only a provider's name selects one of them.
    """
    matches = {region for region in regions if _canonical_name(region) == _canonical_name(name)}
    if len(matches) > 1:
        identity = find_provider_region(name) or name.casefold()
        matches = {
            region
            for region in matches
            if (find_provider_region(region) or region.casefold()) == identity
        }
    return matches.pop() if len(matches) == 1 else name


def _canonical_name(name: str) -> str:
    """Return the canonical name of a region, which is the same for all of its aliases."""
    noun, _, bare = name.casefold().partition(" ")
    if noun in ("zone", "region") and _is_reserved(bare):
        return bare
    return find_region(name) or name.casefold()


def _unify_aliases(cluster: ClusterSection) -> list[str]:
    """Return ``cluster.regions`` with each alias replaced by the region's first spelling.

    Two names are different regions if they have an explicit round trip between them, or if they
    belong to different providers.
    """
    explicit = merge_round_trips(cluster.round_trips)

    def is_same_region(one: str, other: str) -> bool:
        providers = {find_provider_region(one), find_provider_region(other)} - {None}
        is_same_place = _canonical_name(one) == _canonical_name(other)
        return is_same_place and len(providers) < 2 and (one, other) not in explicit

    spellings: dict[str, str] = {}
    aliases: dict[str, list[str]] = {}  # of each region, by its first spelling
    for name in dict.fromkeys(cluster.regions):
        spellings[name] = name
        for first, names in aliases.items():
            if all(is_same_region(other, name) for other in names):
                spellings[name] = first
                break
        aliases.setdefault(spellings[name], []).append(name)
    return [spellings[name] for name in cluster.regions]


def complete_round_trips(
    regions: Sequence[str], configured: Mapping[str, Mapping[str, int]], *, are_zones: bool = False
) -> dict[str, dict[str, int]]:
    """Return the ``configured`` round-trip times, plus those known for other pairs of ``regions``.

    Added entries use the spelling in ``regions``. A time that is configured under an alias of a
    region takes precedence over the built-in table. Two providers' regions at one place have no
    delay between them by default. Zones are ``ZONE_ROUND_TRIP_NS`` apart by default.
    """
    entries = [(one, other, ns) for one, row in configured.items() for other, ns in row.items()]
    explicit = {frozenset((one, other)) for one, other, _ in entries}
    if are_zones:
        pairs = combinations(map(_canonical_name, regions), 2)
        aliased = dict.fromkeys(map(frozenset, pairs), ZONE_ROUND_TRIP_NS)
    else:
        aliased = {frozenset(pair): ns for pair, ns in merge_round_trips({}).items()}
        aliased |= {frozenset([region]): 0 for region in REGION_ALIASES}
    aliased |= {frozenset(map(_canonical_name, (one, other))): ns for one, other, ns in entries}
    trips = {one: dict(row) for one, row in configured.items()}
    for pair in combinations(dict.fromkeys(regions), 2):
        trip_ns = aliased.get(frozenset(map(_canonical_name, pair)))
        if trip_ns is not None and frozenset(pair) not in explicit:
            trips.setdefault(pair[0], {})[pair[1]] = trip_ns
    return trips


def _resolve_fault_regions(
    fault: FaultTable, regions: Sequence[str], endpoints: set[str], roles: Mapping[str, str]
) -> FaultTable:
    def spelled(name: str) -> str:
        return name if name in endpoints else spell_region(name, regions)

    def expression(text: str) -> str:
        target = parse_target(text)
        if target.role is not TargetRole.NAMED or text in roles:
            return roles.get(text, text)
        names = [text] if spelled(text) in regions else target.arguments
        return join_target_names(map(spelled, names))

    fault = _map_targets(fault, expression)
    if fault.sides is None:
        return fault
    sides = [[spelled(name) for name in side] for side in fault.sides]
    return fault.model_copy(update={"sides": sides})


def _map_targets(fault: FaultTable, convert: Callable[[str], str]) -> FaultTable:
    target: object
    if isinstance(fault.target, TargetTable):
        texts = {family: convert(text) for family, text in fault.target if text is not None}
        target = fault.target.model_copy(update=texts)
    elif isinstance(fault.target, list):
        target = [convert(text) for text in fault.target]
    elif fault.target is not None:
        target = convert(fault.target)
    else:
        return fault
    return fault.model_copy(update={"target": target})
