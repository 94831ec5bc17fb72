"""Validates the availability zones of a cluster, their regions and their round-trip times."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations

from replication.plan.problems import Problems, format_alternatives
from replication.plan.regions import REGIONS_MAX, find_region
from replication.plan.resolution.region_names import resolve_places, spell_region
from replication.plan.schema.tables import ClusterSection
from replication.plan.zones import (
    ZONES_PER_REGION_MAX,
    implied_region,
    implied_regions,
    is_region_name,
    zone_names,
)
from replication.wording.phrases import pluralize


def check_zones(cluster: ClusterSection, problems: Problems, *, is_stored: bool) -> None:
    """Check ``cluster.zones`` as it is written, before its names are resolved.

    A stored scenario may keep the zones of several regions in one; see ``read_stored_scenario``.
    """
    if not cluster.zones:
        return
    here, written = problems.at("cluster"), zone_names(cluster.zones)
    if not is_stored and (problem := _region_problem(written, cluster.regions)):
        here.add("zones", problem)
        return
    if cluster.regions and not implied_regions(written) and (problem := _size_problem(cluster)):
        here.add("zones", problem)
        return
    regions, zones = resolve_places(cluster)
    if regions and not is_stored and (problem := _ambiguity(regions, zones)):
        here.add("zones", problem)
        return
    for key, message in zone_problems(written, cluster.round_trips, [*regions, *zones]):
        here.add(key, message)
    needs_distances = not regions and not is_stored and here.is_valid("zones", "round_trips")
    if needs_distances and (problem := unknown_distance_problem(written, cluster.round_trips)):
        here.add("zones", problem)
    needed = nodes_min(cluster)
    if cluster.nodes < needed and here.is_valid("nodes", "zones"):
        empty = next(zone for zone in zones if zone not in zones[: cluster.nodes])
        here.add(
            "nodes",
            f'with {pluralize(cluster.nodes, "node")}, the zone "{empty}" has none; '
            f"{len({*zones})} zones in {pluralize(len({*regions}), 'region')} need {needed} nodes "
            "or more",
        )


def nodes_min(cluster: ClusterSection) -> int:
    """Return how many nodes a cluster needs so that each zone of its several regions has one."""
    regions, zones = resolve_places(cluster)
    return max(map(zones.index, zones)) + 1 if zones and len({*regions}) > 1 else 1


def _region_problem(zones: Sequence[str], regions: Sequence[str]) -> str:
    """Return an error if the names of ``zones`` contradict ``regions``, or leave a region open."""
    implied = implied_regions(zones)
    if regions and implied and max(len(implied), len({*regions})) > 1:
        for zone in zones:
            if not implied_region(zone):
                return (
                    f'the name "{zone}" does not say which region the zone is in, as other names '
                    'do; write every zone like "us-east-1a", or set regions and a number of zones'
                )
    # A single region may have any name, unless that is the name of another region.
    is_own_name = len(implied) == len({*regions}) == 1 and not find_region(regions[0])
    if not regions or not implied or is_own_name:
        return ""
    for region in implied:
        if spell_region(region, regions) not in regions:
            zone = next(zone for zone in zones if implied_region(zone) == region)
            return (
                f'"{zone}" is in {region}, which is not in cluster.regions; remove that key or set '
                "it to [], because the zones imply their regions"
            )
    used = {spell_region(region, regions) for region in implied}
    if len(used) < len(implied):
        return "the zones of two providers are in one of cluster.regions; remove that key"
    for region in regions:
        if region not in used:
            return f'no zone is in "{region}"; add one, or remove it from cluster.regions'
    return ""


def _size_problem(cluster: ClusterSection) -> str:
    """Return an error if there are too many zones when each region gets ``cluster.zones``."""
    each = len({*zone_names(cluster.zones)})
    most = max(1, min(ZONES_PER_REGION_MAX, REGIONS_MAX // len({*cluster.regions})))
    if each <= most:
        return ""
    return f"{each} zones in each region are too many, expected at most {most}"


def _ambiguity(regions: Sequence[str], zones: Sequence[str]) -> str:
    """Return an error if the name of a zone also means another place. The lists are by node."""
    region_of: dict[str, str] = {}
    for region, zone in zip(regions, zones, strict=True):
        if spell_region(zone, regions) in regions:
            return f'"{zone}" would be the name of both a zone and a region; rename one of them'
        if (other := region_of.setdefault(zone.casefold(), region)) != region:
            return f'"{zone}" would be a zone of both {other} and {region}; rename one of them'
    return ""


def unknown_distance_problem(
    zones: Sequence[str], round_trips: Mapping[str, Mapping[str, object]]
) -> str:
    """Return an error if two ``zones`` may be in different regions, and have no round trip.

    This is for zones without regions. Names that point to no region count as one region.
    """
    given = {
        frozenset((one.casefold(), other.casefold()))
        for one, row in round_trips.items()
        for other in row
    }

    def hint(zone: str) -> str:
        region = implied_region(zone) or (zone if is_region_name(zone) else "")
        return find_region(region) or region.casefold()

    for one, other in combinations(dict.fromkeys(zones), 2):
        if hint(one) != hint(other) and frozenset((one.casefold(), other.casefold())) not in given:
            return (
                f'"{one}" and "{other}" may be in different regions; give their distance in '
                'round_trips, or begin the name of each zone with its region, as in "us-east-1a"'
            )
    return ""


def zone_problems(
    zones: Sequence[str], round_trips: Mapping[str, Mapping[str, object]], places: Sequence[str]
) -> Iterator[tuple[str, str]]:
    """Yield the key and the message of each error for which the default round trip would be wrong.

    Such an error is a list of distant regions as ``zones``, or a round trip with a name that is
    none of the cluster's ``places``.
    """
    known_regions = {region: zone for zone in zones if (region := find_region(zone))}
    if len(known_regions) > 1:
        one, other, *_ = known_regions.values()
        message = f'"{one}" and "{other}" are different regions; list them in regions instead'
        yield "zones", message
    names = [name for one, row in round_trips.items() for name in (one, *row)]
    for name in dict.fromkeys(names):
        if name not in places and spell_region(name, places) not in places:
            expected = format_alternatives(dict.fromkeys(places))
            yield (
                "round_trips",
                f'"{name}" is not a zone or region of the cluster, expected {expected}',
            )
