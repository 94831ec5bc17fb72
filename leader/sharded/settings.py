"""Settings of a sharded cluster: all Raft settings, plus splitting and placement of ranges."""

from collections.abc import Iterable
from dataclasses import dataclass, replace

from leader.raft.settings import RaftSettings, describe_guarantees
from leader.raft.settings import promises as raft_promises
from replication.node.settings import format_ms
from replication.promises import Promises
from replication.protocol import majority_redundancy, setting
from replication.values.placement import Regions, parse_regions, parse_zones, spread_problems

HEARTBEATS_BEFORE_SLEEP = 2  # followers learn the commit index from a heartbeat


@dataclass(frozen=True, slots=True)
class ShardedSettings(RaftSettings):
    """The settings of a sharded cluster; the Raft settings apply to each of its groups.

    Sharded Raft runs one Raft group for each range of keys. It splits busy ranges, balances their
    leaders across the nodes, and stops the heartbeats of idle ranges. A transaction that spans
    several ranges uses two-phase commit, and stays atomic whichever node crashes.

    If you set ``replicas``, each range starts on all nodes and then moves to those that rendezvous
    hashing chooses. With only a few ranges, that placement is uneven. ``round_robin = true``
    spreads the ranges of ``split_at`` evenly from the start, but most of them then have to move
    when a node joins or leaves. A cluster keeps the placement method with which it was created.

    CockroachDB splits a range at 2,500 requests per second (its documentation: Load-Based
    Splitting); a node here serves a few thousand.

    ``priority`` is a lasting preference, like CockroachDB's ``lease_preferences`` and Spanner's
    default leader region: each range is led by the first of its replicas in that list that is up,
    and the leadership returns after a fault. The nodes of a region in ``region_members`` all have
    the position of the first of them, and share the ranges.
    """

    priority: str = setting(
        "", 'nodes or regions that lead the ranges while they are up, best first: "n1, n2"'
    )
    split_at: str = setting("", 'keys at which the initial ranges are split: "g, n, t"')
    split_rate: int = setting(500, "requests per second at which a range is split; 0: never")
    count_ns: int = setting(1_000_000_000, "window over which a range's request rate is measured")
    ranges_max: int = setting(1000, "maximum number of ranges")
    replicas: int = setting(0, "replicas of each range except the first; 0: one on every node")
    balance_ns: int = setting(
        1_000_000_000, "how often range leaders are rebalanced across nodes; 0: never"
    )
    sleep_after_ns: int = setting(
        500_000_000, "idle time after which a range stops its heartbeats; 0: never"
    )
    round_robin: bool = setting(
        False, "the initial ranges and their leaders start evenly spread over the nodes"
    )
    spread_replicas: bool = setting(
        False, "spread a range's replicas over the regions; cluster.regions implies it"
    )
    region_members: str = setting(
        "",
        'the nodes of each region, with | between zones: "n1 | n3, n2 | n4"; default: by [cluster]',
    )

    def problems(self, members: int) -> Iterable[str]:
        yield from RaftSettings.problems(self, members)
        for name in ("split_rate", "replicas", "balance_ns", "sleep_after_ns"):
            if getattr(self, name) < 0:
                yield f"{name.removesuffix('_ns')} is negative, expected 0 or more"
        if self.count_ns < 1:
            yield f"count (the window for request rates) is {self.count_ns}, expected more than 0"
        if self.ranges_max < len(self.first_keys):
            given = len(self.first_keys)
            yield f"ranges_max is {self.ranges_max}, but split_at creates {given} ranges"
        least_ns = HEARTBEATS_BEFORE_SLEEP * self.heartbeat_ns
        if 0 < self.sleep_after_ns < least_ns:
            yield (
                f"sleep_after is {format_ms(self.sleep_after_ns)}, expected 0 (never) or at least "
                f"{HEARTBEATS_BEFORE_SLEEP} x heartbeat = {format_ms(least_ns)}"
            )
        if self.spread_replicas:
            yield from spread_problems(self.region_members, members)
        if self.elect_on_disconnect:
            yield "elect_on_disconnect is set, but only Raft with a single leader supports it"
        if self.replay_delay_ns is not None:
            yield "replay_delay is set, but only Raft with a single leader supports it"

    def cautions(self, members: int) -> list[str]:
        notes = RaftSettings.cautions(self, members)
        if len(self.first_keys) <= 1 and 0 < self.replicas < members:
            notes.append(
                "Sharded Raft starts with one range, which has a replica on every node. "
                f"replicas = {self.replicas} applies only to the ranges split off it: set split_at."
            )
        return notes

    def unused(self) -> dict[str, str]:
        unused = RaftSettings.unused(self)
        if not self.spread_replicas:
            unused["region_members"] = "used only with spread_replicas"
        elif not self.spread_regions:
            unused["spread_replicas"] = "used only with several regions and replicas above 0"
        return unused

    def rank(self, node: str) -> int:
        """Return the position in ``priority`` of ``node``'s region, from 0; unlisted ones last."""
        if not self.priority:
            return 0
        regions = parse_regions(self.region_members)
        region_of = {member: region for region in regions for member in region}
        tiers = [*dict.fromkeys(region_of.get(name, (name,)) for name in self.preferred)]
        own = region_of.get(node, (node,))
        return tiers.index(own) if own in tiers else len(tiers)

    def redundancy(self, members: int) -> tuple[int, int]:
        """Return the copies and the tolerated failures of each range but the first."""
        return majority_redundancy(self, min(self.replicas or members, members))

    @property
    def spread_regions(self) -> Regions:
        """The nodes of each region; empty unless replicas are spread over the regions."""
        return parse_regions(self.region_members) if self.spread_replicas and self.replicas else ()

    @property
    def spread_zones(self) -> Regions:
        """The nodes of each zone inside ``spread_regions``; empty if those have no zones."""
        return parse_zones(self.region_members) if self.spread_regions else ()

    @property
    def first_keys(self) -> list[str]:
        """The first keys of the initial ranges, sorted; the first is the empty string."""
        return sorted({"", *(key.strip() for key in self.split_at.split(","))})


def promises(settings: ShardedSettings, members: int) -> Promises:
    """Return the guarantees of a cluster with these settings: those of Raft, for each key."""
    raft_guarantees = raft_promises(settings, min(settings.replicas or members, members))
    sentence = raft_guarantees.sentence
    if 0 < settings.replicas < members:
        sentence = describe_guarantees(settings, f"its {settings.replicas} replicas")
    assert raft_guarantees.election is not None, "Raft elects its leaders"
    election = replace(
        raft_guarantees.election, first_leader="", first_keys=(*settings.first_keys,)
    )
    return replace(raft_guarantees, sentence=sentence, has_leader=False, election=election)
