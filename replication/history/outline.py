"""The setup of a run in a few phrases, so that a summary can pick those that runs share."""

from dataclasses import dataclass, field
from typing import Literal, TypeAlias

# The two levels of places. Each zone belongs to one region.
PlaceNoun: TypeAlias = Literal["region", "zone"]


@dataclass(frozen=True, slots=True)
class Outline:
    """The phrases that describe the cluster, the clients and the systems of a run."""

    cluster: list[str] = field(default_factory=list)  # "5 nodes in 3 regions", "no fsync"
    clients: list[str] = field(default_factory=list)  # "50 operations/s", "timeout 1 s"
    routing: str = ""  # how the clients treat a faulty node; it continues "the clients"
    systems: dict[str, list[str]] = field(default_factory=dict)  # the settings of each side
    bases: dict[str, str] = field(default_factory=dict)  # what the model of a side rests on
    place_noun: PlaceNoun = "region"  # "zone" if the nodes are in the zones of a single region
