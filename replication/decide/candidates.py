"""The designs that are compared, each with the settings that the requirements allow."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from replication.backends.models import models
from replication.decide.needs import Needs
from replication.protocol import MILLISECOND_NS


@dataclass(frozen=True, slots=True)
class Candidate:
    """One replication design with its settings."""

    key: str  # "consensus"
    name: str
    backend: str
    copies: int  # machines that have a write once it is acknowledged
    settings: Mapping[str, Any] = field(hash=False)
    failover_ms: int = 1_000  # upper bound on the failover time

    @property
    def side(self) -> str:
        return "leaderless" if self.backend == "dynamo" else "leader"

    @property
    def has_leader(self) -> bool:
        """Whether one node at a time takes all writes, so that its location matters."""
        return self.backend in ("raft", "primary_backup")


def candidates(needs: Needs) -> tuple[Candidate, ...]:
    """Return the single-leader, leaderless and multi-leader candidates; ties go to the first."""
    majority = len(nodes(needs)) // 2 + 1
    quorum = {"n": needs.n, "w": write_quorum(needs), "r": read_quorum(needs), **_CASSANDRA}
    copies = write_quorum(needs)
    elections = _elections(needs)
    standbys = {**_PATRONI, **_reads(needs, "primary"), "priority": _preferred(needs)}
    raft = {**elections, **_reads(needs, "linearizable"), "priority": _preferred(needs)}
    return (
        Candidate("consensus", "Single-leader with consensus", "raft", majority, raft,
                  _milliseconds(elections["election_timeout_max"])),
        Candidate("synchronous", "Single-leader with synchronous standbys", "primary_backup",
                  majority, {**standbys, "mode": "semi_sync"}, _PATRONI_FAILOVER_MS),
        Candidate("asynchronous", "Single-leader with asynchronous standbys", "primary_backup",
                  1, {**standbys, "mode": "async"}, _PATRONI_FAILOVER_MS),
        Candidate("quorum-merged", "Leaderless with merged conflicts", "dynamo",
                  copies, {**quorum, "versions": "dvv"}),
        Candidate("quorum-last", "Leaderless with last-write-wins", "dynamo",
                  copies, {**quorum, "versions": "lww"}),
        Candidate("leaders-merged", "Multi-leader with merged conflicts",
                  "multi_leader", 1, {"versions": "dvv"}),
        Candidate("leaders-last", "Multi-leader with last-write-wins", "multi_leader",
                  1, {"versions": "hlc"}),
    )  # fmt: skip


def write_quorum(needs: Needs) -> int:
    """Return W: the user's value, else 1 if writes may be lost, else a majority of N."""
    return needs.w or (1 if needs.may_lose_writes else min(needs.n, needs.n // 2 + 1))


def read_quorum(needs: Needs) -> int:
    """Return R: the user's value, else 1 if stale reads are allowed, else N - W + 1."""
    return needs.r or (1 if needs.may_read_stale else needs.n - write_quorum(needs) + 1)


# A leader's failure is detected by a timeout, which depends on the product. The candidates use the
# default timeouts of etcd and Patroni, and Cassandra's read path.
_PATRONI = {name: value for name, value in models()["postgresql"].presets.items() if name != "mode"}
_CASSANDRA = {"read_fanout": "digest", "hedge_percentile": 99}


def _milliseconds(text: str) -> int:
    from replication.plan.units import duration_ns

    return duration_ns(text) // MILLISECOND_NS


_PATRONI_FAILOVER_MS = sum(
    _milliseconds(_PATRONI[name]) for name in ("detection_timeout", "promotion_delay", "heartbeat")
)
# etcd's documentation: a heartbeat of about one round trip, and an election timeout of ten.
_HEARTBEATS_PER_ELECTION = 10


def _elections(needs: Needs) -> dict[str, str]:
    shipped = models()["etcd"].presets
    heartbeat_ms = max(_milliseconds(shipped["heartbeat"]), farthest_ms(needs))
    election_ms = max(
        _milliseconds(shipped["election_timeout_min"]),
        _HEARTBEATS_PER_ELECTION * farthest_ms(needs),
    )
    return {
        "heartbeat": f"{heartbeat_ms}ms",
        "election_timeout_min": f"{election_ms}ms",
        "election_timeout_max": f"{2 * election_ms}ms",
    }


def _reads(needs: Needs, strict: str) -> dict[str, str]:
    """Return the read level: local reads on any node if stale reads are allowed."""
    return {"default_read": "local" if needs.may_read_stale else strict}


def nodes(needs: Needs) -> Sequence[str]:
    """Return the nodes: three, or one for each region or replica if these are more."""
    return [f"n{number + 1}" for number in range(max(3, len(needs.regions), needs.n))]


def region_of(needs: Needs, node: str) -> str:
    """Return the region of a node; scenarios assign regions round-robin."""
    return needs.regions[(int(node[1:]) - 1) % len(needs.regions)] if needs.regions else ""


def farthest_ms(needs: Needs) -> int:
    """Return the longest round trip between two of the regions."""
    apart = (_apart_ns(needs, one, other) for one in needs.regions for other in needs.regions)
    return max(apart, default=0) // MILLISECOND_NS


def leaders(needs: Needs) -> Sequence[str]:
    """Return the nodes sorted by the mean write latency with that node as the leader."""

    def write_ns(leader: str) -> int:
        leader_region = region_of(needs, leader)
        others = sorted(
            _apart_ns(needs, leader_region, region_of(needs, node))
            for node in nodes(needs)
            if node != leader
        )
        to_majority_ns = others[len(nodes(needs)) // 2 - 1]
        to_clients_ns = sum(_apart_ns(needs, leader_region, region) for region in needs.regions)
        return to_majority_ns * max(1, len(needs.regions)) + to_clients_ns

    return sorted(nodes(needs), key=write_ns)


def _preferred(needs: Needs) -> str:
    return ", ".join(leaders(needs))


def _apart_ns(needs: Needs, one: str, other: str) -> int:
    return 0 if one == other else needs.distances_ns[one, other]
