"""The names of availability zones, and the regions that they belong to.

Amazon adds a letter to the region, as in us-east-1a ("Regions and Zones", Amazon EC2 User Guide).
Google adds a hyphen and a letter, as in us-central1-a (cloud.google.com/compute/docs/
regions-zones). Azure numbers the zones of a region, and its Kubernetes labels join the two, as in
centralus-1 (kubernetes-sigs.github.io/cloud-provider-azure/topics/availability-zones).
Amazon's zones also have IDs, such as use1-az1 for a zone of us-east-1 ("Availability Zone IDs for
your Amazon resources", Amazon Resource Access Manager User Guide).
"""

import re
from collections.abc import Sequence
from itertools import cycle, islice
from string import ascii_lowercase

from replication.plan.regions import find_region

ZONES_PER_REGION_MAX = len(ascii_lowercase)  # if the scenario gives only their number

_DIRECTION = "(?:central|(?:north|south)(?:east|west)?|east|west)"
_AMAZON_REGION = rf"[a-z]{{2}}(?:-gov)?-{_DIRECTION}-[0-9]+"
_GOOGLE_REGION = rf"(?:us|me|europe|asia|africa|australia|[a-z]+america)-{_DIRECTION}[0-9]+"
_AZURE_COUNTRY = (
    "(?:australia|austria|belgium|brazil|canada|chile|china|denmark|france|germany|india|indonesia"
    "|israel|italy|japan|korea|malaysia|mexico|newzealand|norway|poland|qatar|southafrica|spain"
    "|sweden|switzerland|taiwan|uae|uk)"
)
_AZURE_REGION = (
    rf"(?:{_DIRECTION}{{1,2}}(?:us|europe|asia|india)|{_AZURE_COUNTRY}{_DIRECTION}{{1,2}})[0-9]?"
)
_CLOUD_ZONE = re.compile(
    rf"({_AMAZON_REGION})-?[a-z]|({_GOOGLE_REGION})-[a-z]|({_AZURE_REGION})-[1-9]", re.IGNORECASE
)
_AMAZON_AREA = "(?:af|ap|ca|cn|eu|il|me|mx|sa|us)"
_CLOUD_REGION = re.compile(
    rf"(?<![a-z])(?:(?={_AMAZON_AREA}){_AMAZON_REGION}|{_GOOGLE_REGION}|{_AZURE_REGION}(?![a-z]))",
    re.IGNORECASE,
)
_AMAZON_ZONE_ID = re.compile(
    rf"(?<![a-z])({_AMAZON_AREA})(g?)([ns][ew]?|[cew])([0-9]+)-az[0-9]", re.IGNORECASE
)
_DIRECTIONS = {"c": "central", "n": "north", "s": "south", "e": "east", "w": "west"}
_WORD = re.compile(r"[^\W\d_]+|\d+")
_REGION_WORDS_MAX = 3  # as in "Germany West Central"


def zone_names(zones: int | Sequence[str]) -> list[str]:
    """Return the names of ``zones``. A number stands for "zone-1", "zone-2" and so on."""
    if isinstance(zones, int):
        return [f"zone-{number + 1}" for number in range(zones)]
    return list(zones)


def implied_region(zone: str) -> str | None:
    """Return the region that the name of a zone implies, as spelt there; None if it implies none.

    Besides the providers' names, any name that contains a region implies it, as "Dublin-a" and
    "dc1.tokyo" do. The name of a region itself implies none: us-east-2 is no zone of us-east.
    """
    if match := _CLOUD_ZONE.fullmatch(zone):
        return next(region for region in match.groups() if region)
    if is_region_name(zone):
        return None
    if match := _AMAZON_ZONE_ID.search(_hyphenate(zone)):
        area, government, initials, number = map(str.lower, match.groups())
        direction = "".join(_DIRECTIONS[initial] for initial in initials)
        return f"{area}{'-gov' if government else ''}-{direction}-{number}"
    if match := _CLOUD_REGION.search(_hyphenate(zone)):
        return match[0]
    words = [*_WORD.finditer(zone)]
    phrases = (
        zone[first.start() : last.end()]
        for index, first in enumerate(words)
        for last in words[index : index + _REGION_WORDS_MAX]
    )
    return max(filter(find_region, phrases), key=len, default=None)


def is_region_name(name: str) -> bool:
    """Return whether ``name`` is a built-in region, or has the form of a provider's region."""
    return bool(find_region(name) or _CLOUD_REGION.fullmatch(_hyphenate(name)))


def _hyphenate(name: str) -> str:
    return re.sub(r"[\W_]", "-", name)


def implied_regions(zones: Sequence[str]) -> list[str]:
    """Return the different regions that the names of ``zones`` imply, in their first spelling."""
    spellings: dict[str, str] = {}
    for region in filter(None, map(implied_region, zones)):
        spellings.setdefault(region.casefold(), region)
    return [*spellings.values()]


def look_like_zones(names: Sequence[str]) -> bool:
    """Return whether ``names`` are a provider's zones, or differ only in their last character."""
    stems = {name[:-1] for name in names}
    are_similar = len(stems) == 1 < len(set(names)) and not any(map(find_region, names))
    return are_similar or all(map(implied_region, names))


def divide_into_zones(
    regions: Sequence[str], zones: int | Sequence[str], nodes_max: int
) -> tuple[list[str], list[str]]:
    """Give each region the same ``zones``, and return the region and the zone of each node.

    The nodes get the regions as they would without zones, and those of a region take its zones in
    turn. For ["Paris", "Tokyo"] and 2, the zones are Paris-a, Tokyo-a, Paris-b and Tokyo-b. The
    lists end where they would repeat, or after ``nodes_max`` nodes.
    """
    suffixes = ascii_lowercase[:zones] if isinstance(zones, int) else zones
    turns = {region: cycle(suffixes) for region in regions}
    of_nodes = [*islice(cycle(regions), min(len(regions) * len(suffixes), nodes_max))]
    return of_nodes, [_zone_name(region, next(turns[region])) for region in of_nodes]


def _zone_name(region: str, suffix: str) -> str:
    is_of_amazon = re.fullmatch(rf"{_AMAZON_REGION}[a-z]", region + suffix, re.IGNORECASE)
    return region + suffix if is_of_amazon else f"{region}-{suffix}"
