"""Raft's invariants raise no false alarm when a crash falls between a write and its answer."""

from contextlib import nullcontext

import pytest

from leader.raft.invariants import RaftInvariants
from tests.support.harness.raft_cluster import Cluster, append_entries, entry


def follower_with_two_acknowledged_entries() -> tuple[Cluster, RaftInvariants]:
    """Return a cluster whose node n1 has entries of term 1, and has announced term 2."""
    cluster = Cluster(terms={"n1": [1, 1]}, current_term=2)
    invariants, core = RaftInvariants(cluster.settings, cluster.names), cluster.cores["n1"]
    invariants.started("n1", core)
    invariants.released("n1", core, invariants.stepped("n1", core, []))
    return cluster, invariants


@pytest.mark.parametrize("is_observed", [True, False])
def test_only_a_truncation_excuses_an_entry_that_is_gone_after_a_restart(is_observed: bool) -> None:
    cluster, invariants = follower_with_two_acknowledged_entries()
    cluster.effects.clear()
    cluster.receive("n1", "n2", append_entries(2, prev=(1, 1), entries=(entry(2),)))
    if is_observed:
        invariants.stepped("n1", cluster.cores["n1"], [effect for _, effect in cluster.effects])
    cluster.start("n1")
    assert cluster.log_terms("n1") == [1, 2]
    with nullcontext() if is_observed else pytest.raises(AssertionError, match="are durable"):
        invariants.started("n1", cluster.cores["n1"])
