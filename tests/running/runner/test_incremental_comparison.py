"""Comparing only the changed keys gives the same samples as comparing all of them."""

from random import Random

import pytest

from replication.running.runner.convergence import IncrementalComparison, compare_replicas
from replication.v1 import control_pb2

NODES = ("n1", "n2", "n3")


def random_entry(rng):
    owners = rng.sample(NODES, rng.randint(1, 3))
    entry = control_pb2.KeyContents(key=rng.choice("abcd"), owners=owners)
    entry.stand_in = rng.random() < 0.2
    for sequence in rng.sample([1, 2], rng.choice([0, 1, 1, 2])):
        entry.versions.add().write_id.sequence = sequence
    return entry


@pytest.mark.parametrize("absent_differ", [False, True])
def test_samples_equal_those_of_a_full_comparison(absent_differ):
    rng, comparison = Random(1), IncrementalComparison(absent_differ=absent_differ)
    listings = {node: [] for node in NODES}
    for time_ns in range(500):
        entry = random_entry(rng)
        for node in rng.sample(NODES, rng.randint(0, 3)):
            kept = [old for old in listings[node] if rng.random() < 0.8]
            listings[node] = [*kept, entry]
        contents = {node: None if rng.random() < 0.03 else listings[node] for node in NODES}
        expected = compare_replicas(contents, time_ns, absent_differ=absent_differ)
        assert comparison.compare(contents, time_ns) == expected
