"""Replicas that are spread over regions, in a stored cluster."""

from dataclasses import replace

import pytest

from leaderless.dynamo.settings import DynamoSettings
from replication.errors import ConfigError
from tests.support.harness.dynamo_cluster import SECOND, Cluster, put

NODES = ("n1", "n2", "n3", "n4", "n5", "n6")
RING_ORDER = DynamoSettings(region_members="n1 n4, n2 n5, n3 n6")
SPREAD = replace(RING_ORDER, spread_replicas=True)
PER_REGION = DynamoSettings(n=2, per_region=True, region_members="n1 n3 n5, n2 n4 n6")
ZONES = "n1 n3 | n5, n2 n4 | n6"


def test_each_region_stores_one_copy_of_a_write_also_after_a_restart() -> None:
    cluster = Cluster(SPREAD, NODES)
    keys = [f"key-{number}" for number in range(20)]
    for number, key in enumerate(keys, 1):
        cluster.write("n1", put(key, f"a{number}"))
    cluster.run(SECOND)
    for node in NODES:
        cluster.start(node)
    for region in SPREAD.spread_regions:
        stores = [cluster.cores[node].node_state.replica for node in region]
        for key in keys:
            assert sum(bool(store.encoded_versions(key)) for store in stores) == 1


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (RING_ORDER, SPREAD),
        (SPREAD, RING_ORDER),
        (SPREAD, replace(SPREAD, region_members="n1 n2, n3 n4, n5 n6")),
        (PER_REGION, replace(PER_REGION, region_members=ZONES)),
        (
            replace(SPREAD, region_members=ZONES),
            replace(SPREAD, region_members="n1 n3 n5, n2 n4 n6"),
        ),
    ],
)
def test_a_store_refuses_another_placement(before: DynamoSettings, after: DynamoSettings) -> None:
    cluster = Cluster(before, NODES)
    cluster.settings = after
    with pytest.raises(ConfigError, match="spread_replicas"):
        cluster.start("n1")
