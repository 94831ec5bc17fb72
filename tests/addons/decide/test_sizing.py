"""Size and rate rule out products, and give the number of machines."""

import tomllib
from typing import Any

import pytest

from replication.addons.decide.candidates import candidates
from replication.addons.decide.needs import Needs, make_needs, needs_toml
from replication.addons.decide.products import configured_products, load_products
from replication.addons.decide.sizing import Sizing, matching_products, size_cluster
from replication.errors import ConfigError
from tests.support.advice_sample import THREE_CONTINENTS, design_of

LARGER = "larger"  # the product needs larger machines than assumed
STALE = {"may_read_stale": True}
GLOBAL = {"regions": list(THREE_CONTINENTS)}


@pytest.mark.parametrize(
    ("key", "tables", "machines"),
    [
        # Patroni and Redis. None means that the product is ruled out.
        ("asynchronous", {"data_bytes": "30 GB"}, [3, 3]),
        ("asynchronous", {"data_bytes": "2 TB"}, [3, LARGER]),
        ("asynchronous", {"data_bytes": "2.1 TB"}, [LARGER, LARGER]),
        ("asynchronous", {"data_bytes": "9 TB", "machine_disk_bytes": "16 TB"}, [3, LARGER]),
        ("asynchronous", {"data_bytes": "9 TB", "machine_disk_bytes": "8 TB"}, [None, None]),
        # A stated size is a limit, even if it equals the assumed one.
        ("asynchronous", {"data_bytes": "3 TB", "machine_disk_bytes": "2 TB"}, [None, None]),
        ("asynchronous", {"data_bytes": "90 GB", "machine_memory_bytes": "64 GB"}, [3, None]),
        ("asynchronous", {"data_bytes": "90 GB", "machine_memory_bytes": "80 GB"}, [3, None]),
        ("asynchronous", {"data_bytes": "70 GB", "machine_memory_bytes": "80 GB"}, [3, LARGER]),
        ("asynchronous", {"data_bytes": "90 GB", "machine_memory_bytes": "256 GB"}, [3, 3]),
        ("asynchronous", {"keys": "1 billion", "value_bytes": 8}, [3, LARGER]),
        ("asynchronous", {"writes_per_s": 30_000}, [LARGER, 3]),
        ("asynchronous", {"writes_per_s": 30_000, "machine_writes_per_s": "20k"}, [None, None]),
        ("asynchronous", {"writes_per_s": 90_000, "machine_writes_per_s": "100k"}, [3, 3]),
        ("asynchronous", {"writes_per_s": 2_000, "value_bytes": "1 MB"}, [LARGER, LARGER]),
        ("asynchronous", {"reads_per_s": 240_000}, [LARGER, LARGER]),
        ("asynchronous", {"reads_per_s": 240_000, "machine_reads_per_s": "200k"}, [None, None]),
        ("asynchronous", {"reads_per_s": 240_000, **STALE}, [6, 5]),
        ("asynchronous", {"reads_per_s": 5_000_000, **STALE}, [LARGER, LARGER]),
        # The standby of Amazon RDS serves no reads.
        ("synchronous", {"reads_per_s": 80_000, **STALE}, [3, LARGER]),
        # It is documented for up to 64 TiB.
        ("synchronous", {"data_bytes": "64 TB"}, [LARGER, LARGER]),
        ("synchronous", {"data_bytes": "65 TB"}, [LARGER, None]),
        # MongoDB has four shards of three machines, and three config servers.
        ("consensus", {"data_bytes": "7 TB"}, [None, 15]),
        ("consensus", {"writes_per_s": 35_000}, [LARGER, 15]),
        # Three copies fill 12 machines, and one may be down. Three regions take five copies.
        ("leases", {"data_bytes": "8 TB"}, [13]),
        ("leases", {"data_bytes": "8 TB", **GLOBAL}, [25]),
        ("leases", {"writes_per_s": 50_000, "keys": 2}, [LARGER]),
        ("leases", {"writes_per_s": 50_000, "keys": 2, "machine_writes_per_s": "20k"}, [None]),
        ("quorum-last", {"reads_per_s": 500_000, "writes_per_s": 0}, [21, 21]),
        ("quorum-last", {"reads_per_s": 500_000, "writes_per_s": 0, **STALE}, [11, 11]),
        # Riak's keys fill the memory of 43.7 machines, although its values would fit on one disk.
        ("quorum-merged", {"keys": "10 billion", "value_bytes": 10}, [45]),
        # Riak has five machines in each region, but only three copies.
        ("leaders-merged", {"data_bytes": "1 TB", "value_bytes": "4 KB", **GLOBAL}, [3, 15]),
        ("leaders-merged", {"data_bytes": "5 TB", "value_bytes": "4 KB", **GLOBAL}, [9, 27]),
        ("leaders-last", {"data_bytes": "3 TB", **GLOBAL}, [0, 18]),
        ("leaders-last", {"writes_per_s": 3_000, "keys": 2, **GLOBAL}, [None, 9]),
    ],
)
def test_machines_follow_the_size_and_the_rate(
    key: str, tables: dict[str, Any], machines: list[int | str | None]
) -> None:
    needs = make_needs(tables, "needs.toml")
    design = design_of(needs, key)
    sizings = [size_cluster(needs, design, entry) for entry in configured_products(needs, design)]
    assert [*map(outcome, sizings)] == machines


def outcome(sizing: Sizing) -> int | str | None:
    if sizing.obstacle:
        return None
    return LARGER if sizing.larger_machine else sizing.machines


@pytest.mark.parametrize("field", ["data_bytes", "keys", "writes_per_s", "reads_per_s"])
def test_only_a_documented_limit_rules_out_a_product_unless_the_machine_is_stated(
    field: str,
) -> None:
    """The example file states the assumed sizes, which does not make them the user's."""
    for tables in ({}, GLOBAL, STALE):
        needs = make_needs({**tomllib.loads(needs_toml()), **tables, field: 10**15}, "needs.toml")
        for design in candidates(needs):
            for product in configured_products(needs, design):
                obstacle = size_cluster(needs, design, product).obstacle
                assert bool(obstacle) == bool(product.exceeded_limit(needs))


@pytest.mark.parametrize(
    ("tables", "units", "fits"),
    [
        ({"writes_per_s": 1_000, "value_bytes": 992}, (0, 1_000), True),
        # The key and the names of the attributes count too.
        ({"writes_per_s": 1_000, "value_bytes": 1_024}, (0, 2_000), False),
        ({"writes_per_s": 200, "value_bytes": "20 kB"}, (0, 4_200), False),
        ({"writes_per_s": 200, "value_bytes": "20 kB", "keys": 5}, (0, 4_200), True),
        ({"writes_per_s": 200, "value_bytes": "20 kB", "data_bytes": "1 TB"}, (0, 4_200), False),
        ({"writes_per_s": 2_000, "value_bytes": 0}, (0, 2_000), False),
        # Each of the three regions serves a third of the reads, at half a unit for each 4 KiB.
        ({"reads_per_s": 18_000, "value_bytes": 4_000}, (3_000, 0), True),
        ({"reads_per_s": 3_900, "value_bytes": "20 kB"}, (3_900, 0), False),
        # The default number of keys is an assumption.
        ({"writes_per_s": 10**6, "keys": Needs().keys}, (0, 10**6), True),
    ],
)
def test_capacity_units_of_dynamodb_grow_with_the_value(
    tables: dict[str, Any], units: tuple[int, int], fits: bool
) -> None:
    needs = make_needs({"reads_per_s": 0, "writes_per_s": 0, "keys": 1, **GLOBAL, **tables}, "x")
    dynamodb = configured_products(needs, design_of(needs, "leaders-last"))[0]
    assert dynamodb.units_per_s(needs) == dict(zip(("read", "write"), units, strict=True))
    assert (not dynamodb.exceeded_limit(needs)) == fits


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
                if sizing.larger_machine:
                    continue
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
