"""Resolves the regions and zones of a scenario: cities, cloud provider names and any letter case.

A region keeps the spelling that ``cluster.regions`` gives it, so reports use the author's names.
All other mentions are rewritten to that spelling before the scenario is validated.
Afterwards, ``cluster.regions`` and ``cluster.zones`` are the lists that ``plan.placement`` takes.

A place with the name of a role or a node gets its noun as a prefix, as in "zone leader" or "region
n2". From then on, no target and no label can mean two things.
"""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import combinations
from typing import TypeAlias

from replication.history.outline import PlaceNoun
from replication.plan.faults import TargetRole, join_target_names, parse_target
from replication.plan.regions import (
    REGION_ALIASES,
    ZONE_ROUND_TRIP_NS,
    find_provider_region,
    find_region,
    merge_round_trips,
)
from replication.plan.resolution.plan_parts import client_names, member_names, spare_names
from replication.plan.schema.simulation import ScenarioDocument
from replication.plan.schema.tables import (
    NODES_MAX,
    SPARES_MAX,
    ClusterSection,
    FaultTable,
    TargetTable,
)
from replication.plan.zones import divide_into_zones, implied_region, implied_regions
from replication.wording.suggestions import closest_name

_TYPO_SIMILARITY_MIN = 0.8  # "Dubln" is a typing error for Dublin, and "Berlin" is not
_NODE_OR_CLIENT = re.compile(r"[nc][1-9][0-9]*")

_RoundTripTable: TypeAlias = Mapping[str, Mapping[str, int]]  # as in ``cluster.round_trips``


def with_resolved_regions(document: ScenarioDocument) -> ScenarioDocument:
    """Return the scenario with one spelling per place. Unknown names stay as they are.

    A role that depends on the places becomes a simpler one if they make no difference.
    """
    regions, zones = resolve_places(document.cluster)
    trips = complete_round_trips(regions, zones, document.cluster.round_trips)
    resolved = {"regions": regions, "zones": zones, "round_trips": trips}
    cluster = document.cluster.model_copy(update=resolved)
    endpoints = {*member_names(document), *spare_names(document), *client_names(document)}
    places, roles = cluster.places, _simpler_roles(cluster)
    faults = [_resolve_fault_places(fault, places, endpoints, roles) for fault in document.fault]
    return document.model_copy(update={"cluster": cluster, "fault": faults})


def resolve_places(cluster: ClusterSection) -> tuple[list[str], list[str]]:
    """Return the regions and the zones that the nodes get round-robin.

    Each region gets all of ``cluster.zones``, unless their names imply their regions.
    """
    regions = _unify_aliases(cluster.regions, cluster.round_trips)
    zones = _unify_aliases(cluster.zone_names, cluster.round_trips)
    implied = implied_regions(zones)
    if regions and zones and not implied:
        each = cluster.zones if isinstance(cluster.zones, int) else zones
        regions, zones = divide_into_zones(regions, each, NODES_MAX + SPARES_MAX)
    elif zones and len({*regions}) == 1:
        regions = regions[:1] * len(zones)
    elif implied and (regions or all(map(implied_region, zones))):
        listed = regions or _unify_aliases(implied, cluster.round_trips)
        regions = [spell_region(implied_region(zone) or implied[0], listed) for zone in zones]
    return (
        [_unambiguous_name(name, "region") for name in regions],
        [_unambiguous_name(name, "zone") for name in zones],
    )


def _is_reserved(name: str) -> bool:
    """Return whether a target or a label with this name would mean a role, a node or a client."""
    name = name.casefold()
    if name == "node" or _NODE_OR_CLIENT.fullmatch(name):
        return True
    return parse_target(name).role is not TargetRole.NAMED


def _unambiguous_name(name: str, noun: PlaceNoun) -> str:
    return f"{noun} {name}" if _is_reserved(name) else name


def _simpler_roles(cluster: ClusterSection) -> dict[str, str]:
    """Return the roles to replace. Without several regions, the leader's region is its zone."""

    def count(places: Sequence[str]) -> int:
        return len({*places[: cluster.nodes]})

    def simplest(role: TargetRole, places: Sequence[str]) -> str:
        return (role if 1 < count(places) < cluster.nodes else TargetRole.LEADER).value

    roles: dict[str, str] = {}
    if count(cluster.innermost_places) <= 1:
        roles[TargetRole.NEAREST_FOLLOWER] = TargetRole.FOLLOWER.value
    roles[TargetRole.LEADER_REGION] = simplest(TargetRole.LEADER_REGION, cluster.regions)
    if cluster.zones and count(cluster.regions) <= 1:
        own_zone = simplest(TargetRole.LEADER_ZONE, cluster.zone_names)
        roles[TargetRole.LEADER_REGION] = roles[TargetRole.LEADER_ZONE] = own_zone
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


def _unify_aliases(places: Sequence[str], configured: _RoundTripTable) -> list[str]:
    """Return ``places`` with each alias replaced by the first spelling of its place.

    Two names are different regions if they have an explicit round trip between them, or if they
    belong to different providers.
    """
    explicit = merge_round_trips(configured)

    def is_same_region(one: str, other: str) -> bool:
        providers = {find_provider_region(one), find_provider_region(other)} - {None}
        is_same_place = _canonical_name(one) == _canonical_name(other)
        return is_same_place and len(providers) < 2 and (one, other) not in explicit

    spellings: dict[str, str] = {}
    aliases: dict[str, list[str]] = {}  # of each region, by its first spelling
    for name in dict.fromkeys(places):
        spellings[name] = name
        for first, names in aliases.items():
            if all(is_same_region(other, name) for other in names):
                spellings[name] = first
                break
        aliases.setdefault(spellings[name], []).append(name)
    return [spellings[name] for name in places]


def complete_round_trips(
    regions: Sequence[str], zones: Sequence[str], configured: _RoundTripTable
) -> dict[str, dict[str, int]]:
    """Return the ``configured`` round-trip times, plus those known for other pairs of places.

    ``regions`` and ``zones`` are as ``resolve_places`` returns them, and added entries have their
    spelling. A time that is configured under an alias of a region takes precedence over the
    built-in table. By default, two providers' regions at one place have no delay between them,
    and two zones are as far apart as their regions, or else ``ZONE_ROUND_TRIP_NS``.
    """
    entries = [(one, other, ns) for one, row in configured.items() for other, ns in row.items()]
    explicit = {frozenset((one, other)): ns for one, other, ns in entries}
    aliased = {frozenset(pair): ns for pair, ns in merge_round_trips({}).items()}
    aliased |= {frozenset([region]): 0 for region in REGION_ALIASES}
    aliased |= {frozenset(map(_canonical_name, (one, other))): ns for one, other, ns in entries}
    region_of = dict(zip(zones, regions, strict=False))

    def between_regions_ns(*pair: str) -> int | None:
        return explicit.get(frozenset(pair), aliased.get(frozenset(map(_canonical_name, pair))))

    def between_zones_ns(*pair: str) -> int | None:
        if (own_ns := between_regions_ns(*pair)) is not None:
            return own_ns
        homes = {region_of.get(zone, "") for zone in pair}
        trip_ns = between_regions_ns(*homes) if len(homes) > 1 else 0
        return ZONE_ROUND_TRIP_NS if trip_ns == 0 else trip_ns

    trips = {one: dict(row) for one, row in configured.items()}
    for places, between_ns in ((regions, between_regions_ns), (zones, between_zones_ns)):
        for pair in combinations(dict.fromkeys(places), 2):
            if frozenset(pair) not in explicit and (trip_ns := between_ns(*pair)) is not None:
                trips.setdefault(pair[0], {})[pair[1]] = trip_ns
    return trips


def _resolve_fault_places(
    fault: FaultTable, places: Sequence[str], endpoints: set[str], roles: Mapping[str, str]
) -> FaultTable:
    def spelled(name: str) -> str:
        return name if name in endpoints else spell_region(name, places)

    def expression(text: str) -> str:
        target = parse_target(text)
        if target.role is not TargetRole.NAMED or text in roles:
            return roles.get(text, text)
        names = [text] if spelled(text) in places else target.arguments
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
