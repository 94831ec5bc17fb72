"""Where the nodes and the clients of a cluster are: in regions, in zones, or in both.

A *place* is a region or a zone, and no two places have the same name. A cluster lists the regions
and the zones of its nodes in two sequences, either of which may be empty. Both are assigned
round-robin, so they have the same length if the cluster has both levels.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import cycle

from replication.history.outline import PlaceNoun
from replication.protocol import NodeId


def place_noun(regions: Iterable[str], zones: Iterable[str]) -> PlaceNoun:
    """Return the level by which reports group a cluster: its zones only within a single region."""
    return "zone" if any(zones) and len(set(regions)) < 2 else "region"


@dataclass(frozen=True, slots=True)
class Placement:
    """The region and the zone of each node or client. A level that the cluster lacks is empty."""

    regions: Mapping[str, str] = field(default_factory=dict)
    zones: Mapping[str, str] = field(default_factory=dict)

    @property
    def innermost(self) -> Mapping[str, str]:
        """The smallest place of each node or client, on which its distance to others depends."""
        return self.zones or self.regions

    @property
    def outermost(self) -> Mapping[str, str]:
        """The place under which reports list each node or client; see ``place_noun``."""
        return self.at_level(place_noun(self.regions.values(), self.zones.values()))

    @property
    def is_nested(self) -> bool:
        """Whether there are several regions, and one of them has several zones."""
        return 1 < len({*self.regions.values()}) < len({*self.zones.values()})

    @property
    def places(self) -> list[str]:
        """The regions and then the zones, each in the order of the nodes."""
        return [*dict.fromkeys((*self.regions.values(), *self.zones.values()))]

    def at_level(self, noun: PlaceNoun) -> Mapping[str, str]:
        return self.zones if noun == "zone" else self.regions

    def places_of(self, name: str) -> list[str]:
        """Return the zone and then the region of a node or client, as far as it has them."""
        return [level[name] for level in (self.zones, self.regions) if name in level]

    def members_in(self, place: str, members: Iterable[str]) -> tuple[str, ...]:
        """Return those of ``members``, which are nodes or clients, that are in ``place``."""
        return tuple(member for member in members if place in self.places_of(member))

    def expand(self, names: Iterable[str], members: Sequence[str]) -> tuple[str, ...]:
        """Return ``names`` without duplicates, each place replaced by the ``members`` in it."""
        places = self.places
        expanded: list[str] = []
        for name in names:
            expanded += self.members_in(name, members) if name in places else [name]
        return tuple(dict.fromkeys(expanded))


def assign_places(
    regions: Sequence[str],
    zones: Sequence[str],
    nodes: Sequence[NodeId],
    homes: Mapping[str, NodeId] | None = None,
) -> Placement:
    """Assign the places to ``nodes`` round-robin.

    Each client or replacement in ``homes`` gets the place of the node that is listed for it.
    """

    def assign(names: Sequence[str]) -> dict[str, str]:
        if not names:
            return {}
        place_of = dict(zip(nodes, cycle(names), strict=False))
        return place_of | {name: place_of[home] for name, home in (homes or {}).items()}

    return Placement(assign(regions), assign(zones))
