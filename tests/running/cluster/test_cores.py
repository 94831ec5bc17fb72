"""The cores of clusters whose nodes have CPU shares."""

import os
from collections import Counter
from random import Random

import pytest

from replication.running.cluster.cores import CpuShares, allocate_cores

pytestmark = pytest.mark.needs("linux")


@pytest.fixture
def allocate(monkeypatch):
    def on_machine(cores, *clusters):
        monkeypatch.setattr(os, "sched_getaffinity", lambda _: {*range(cores)})
        return allocate_cores(clusters, cores)

    return on_machine


def nodes(count):
    return [f"n{number}" for number in range(1, count + 1)]


def test_no_core_is_promised_more_than_it_has_if_the_machine_has_room(allocate):
    rng = Random(1)
    for _ in range(300):
        clusters = [
            CpuShares(nodes(rng.randint(1, 7)), rng.uniform(0.01, 0.99), rng.random() < 0.5)
            for _ in range(rng.randint(1, 3))
        ]
        promised = Counter()
        for cluster, allocation in zip(clusters, allocate(64, *clusters), strict=True):
            assert [*allocation.by_node] == cluster.nodes
            assert {*allocation.by_node.values()} <= {*allocation.kept_awake}
            for core in allocation.by_node.values():
                promised[core] += cluster.share
        assert max(promised.values()) <= 1


@pytest.mark.parametrize("cores", [2, 64])
def test_a_small_pair_shares_one_core_on_any_machine(allocate, cores):
    pair = allocate(cores, *[CpuShares(nodes(7), 0.05, is_paired=True)] * 2)
    assert {core for each in pair for core in each.by_node.values()} == {1}


def test_nodes_without_a_share_are_not_pinned(allocate):
    unlimited, limited = allocate(8, CpuShares(nodes(3), 1), CpuShares(nodes(3), 0.8))
    assert not unlimited.by_node
    assert not unlimited.kept_awake
    assert len({*limited.by_node.values()}) == 3
