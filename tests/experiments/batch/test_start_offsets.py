"""No cluster of a round is favoured by the time at which it starts."""

from dataclasses import replace

import pytest

from replication.experiments.batch.start_offsets import start_offsets_ns
from replication.plan.load import load_scenario


def plans(spacing, count, seed):
    plan = load_scenario("steady", ["rate=80/s", f"spacing={spacing}"]).plan
    return [replace(plan, seed=seed)] * count


@pytest.mark.parametrize("count", [2, 4])
def test_evenly_spaced_requests_interleave_evenly(count):
    period_ns = 12_500_000
    offsets_ns = start_offsets_ns(plans("constant", count, 1))
    assert sorted(offsets_ns) == [period_ns * place // count for place in range(count)]


def test_each_cluster_starts_first_equally_often():
    by_seed = [start_offsets_ns(plans("poisson", 3, seed)) for seed in (1, 2, 3)]
    assert sorted(offsets_ns.index(0) for offsets_ns in by_seed) == [0, 1, 2]
