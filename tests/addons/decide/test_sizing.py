"""Size and rate rule out products, and give the number of machines."""

from typing import Any

import pytest

from replication.addons.decide.candidates import candidates
from replication.addons.decide.needs import Needs, make_needs
from replication.addons.decide.products import configured_products, load_products
from replication.addons.decide.sizing import matching_products, size_cluster
from replication.errors import ConfigError
from tests.support.advice_sample import THREE_CONTINENTS, design_of

STALE = {"may_read_stale": True}
GLOBAL = {"regions": list(THREE_CONTINENTS)}


@pytest.mark.parametrize(
    ("key", "tables", "machines"),
    [
        # Patroni and Redis. None means that the product is ruled out.
        ("asynchronous", {"data_bytes": "30 GB"}, [3, 3]),
        ("asynchronous", {"data_bytes": "2 TB"}, [3, None]),
        ("asynchronous", {"data_bytes": "2.1 TB"}, [None, None]),
        ("asynchronous", {"data_bytes": "9 TB", "machine_disk_bytes": "16 TB"}, [3, None]),
        ("asynchronous", {"data_bytes": "90 GB", "machine_memory_bytes": "256 GB"}, [3, 3]),
        ("asynchronous", {"keys": "1 billion", "value_bytes": 8}, [3, None]),
        ("asynchronous", {"writes_per_s": 30_000}, [None, 3]),
        ("asynchronous", {"writes_per_s": 90_000, "machine_writes_per_s": "100k"}, [3, 3]),
        ("asynchronous", {"writes_per_s": 2_000, "value_bytes": "1 MB"}, [None, None]),
        ("asynchronous", {"reads_per_s": 240_000}, [None, None]),
        ("asynchronous", {"reads_per_s": 240_000, **STALE}, [6, 5]),
        ("asynchronous", {"reads_per_s": 5_000_000, **STALE}, [None, None]),
        # The standby of Amazon RDS serves no reads.
        ("synchronous", {"reads_per_s": 80_000, **STALE}, [3, None]),
        # MongoDB has four shards of three machines, and three config servers.
        ("consensus", {"data_bytes": "7 TB"}, [None, 15]),
        ("consensus", {"writes_per_s": 35_000}, [None, 15]),
        # Three copies fill 12 machines, and one may be down. Three regions take five copies.
        ("leases", {"data_bytes": "8 TB"}, [13]),
        ("leases", {"data_bytes": "8 TB", **GLOBAL}, [25]),
        ("leases", {"writes_per_s": 50_000, "keys": 2}, [None]),
        ("quorum-last", {"reads_per_s": 500_000, "writes_per_s": 0}, [21, 21]),
        ("quorum-last", {"reads_per_s": 500_000, "writes_per_s": 0, **STALE}, [11, 11]),
        # Riak's keys fill the memory of 43.7 machines, although its values would fit on one disk.
        ("quorum-merged", {"keys": "10 billion", "value_bytes": 10}, [45]),
        ("leaders-last", {"data_bytes": "3 TB", **GLOBAL}, [0, 18]),
        ("leaders-last", {"writes_per_s": 3_000, "keys": 2, **GLOBAL}, [None, 9]),
    ],
)
def test_machines_follow_the_size_and_the_rate(
    key: str, tables: dict[str, Any], machines: list[int | None]
) -> None:
    needs = make_needs(tables, "needs.toml")
    design = design_of(needs, key)
    sizings = [size_cluster(needs, design, entry) for entry in configured_products(needs, design)]
    assert [None if sizing.obstacle else sizing.machines for sizing in sizings] == machines


@pytest.mark.parametrize("regions", [(), THREE_CONTINENTS])
@pytest.mark.parametrize("field", ["data_bytes", "writes_per_s", "reads_per_s"])
def test_cluster_has_room_for_every_copy_and_never_shrinks_with_the_load(
    regions: tuple[str, ...], field: str
) -> None:
    before: dict[tuple[str, str], int] = {}
    for power in range(5, 32):
        needs = make_needs({"regions": list(regions), field: 3**power, **STALE}, "needs.toml")
        for design in candidates(needs):
            for product in matching_products(needs, design):
                sizing = size_cluster(needs, design, product)
                assert sizing.replicas * needs.total_bytes <= sizing.machines * 2 * 2**40
                assert sizing.replicas * needs.writes_per_s <= sizing.machines * 70_000
                assert sizing.machines >= before.get((design.key, product.name), 0)
                before[design.key, product.name] = sizing.machines


def test_every_product_has_its_storage_with_a_source() -> None:
    for product in load_products():
        assert product.partitioning in ("none", "replica sets", "automatic")
        assert product.memory in ("all data", "keys", "cache")
        assert product.storage_sources


@pytest.mark.parametrize(
    "text", ["1.5 TB", "1,5TiB", "1536 gb", "1.5T", "1.5 terabytes", 1.5 * 2**40]
)
def test_size_may_have_a_unit(text: str | float) -> None:
    assert make_needs({"data_bytes": text}, "x") == Needs(data_bytes=1536 * 2**30)


@pytest.mark.parametrize("key", ["data_bytes", "machine_disk_bytes", "machine_reads_per_s", "keys"])
def test_impossible_capacity_is_refused(key: str) -> None:
    for value in (0, -1, 10**400, float("nan"), "lots", "1\n2 x", True):
        with pytest.raises(ConfigError, match=key):
            make_needs({key: value}, "needs.toml")
