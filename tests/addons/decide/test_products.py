"""The advice describes the product that it names, on one screen."""

import pytest

from replication.addons.decide.conclusion import headline
from replication.addons.decide.needs import Needs
from replication.addons.decide.products import (
    product_test_command,
    recommended_settings,
)
from replication.addons.decide.recommend import Advice, advise
from replication.addons.decide.sizing import matching_products, size_cluster
from tests.support.advice_sample import THREE_CONTINENTS, design_of, fake_source, printed, screen

SIX_REGIONS = ("Dublin", "Paris", "Frankfurt", "Stockholm", "Virginia", "São Paulo")
# The sample lacks the slow node, the partition, latencies by region and the path of the report.
LINES_NOT_IN_SAMPLE = 7


def advice_of(needs: Needs, *keys: str) -> Advice:
    """Return the advice among the designs ``keys``, without alternatives."""
    designs = [design_of(needs, key) for key in keys]
    return advise(needs, fake_source(needs, designs), lambda *_: None)


def names(needs: Needs, key: str) -> list[str]:
    return [product.name for product in matching_products(needs, design_of(needs, key))]


def test_product_must_suit_the_regions_and_the_amount_of_data() -> None:
    assert names(Needs(keys=10**8, value_bytes=1_000), "consensus") == ["MongoDB"]
    assert names(Needs(), "leaders-last") == []


def test_product_must_hold_the_values() -> None:
    small, large = (Needs(THREE_CONTINENTS, value_bytes=kib * 1024) for kib in (399, 400))
    assert names(small, "leaders-last") == ["Amazon DynamoDB global tables", "Cassandra"]
    assert names(large, "leaders-last") == ["Cassandra"]
    assert "it is for values under 400 KiB" in printed(advice_of(large, "leaders-last"))
    assert names(Needs(value_bytes=2**20), "quorum-last") == ["Cassandra"]


@pytest.mark.parametrize(
    ("regions", "key", "machines"),
    [
        (0, "leases", [3]),
        (2, "leases", [3]),
        (3, "leases", [5]),
        (6, "leases", [7]),
        (0, "synchronous", [3, 2]),
        (0, "quorum-merged", [5]),
        (2, "leaders-last", [0, 6]),
    ],
)
def test_machines_are_those_of_the_product(regions: int, key: str, machines: list[int]) -> None:
    needs = Needs(SIX_REGIONS[:regions])
    design = design_of(needs, key)
    products = matching_products(needs, design)
    assert [size_cluster(needs, design, product).machines for product in products] == machines
    assert ("SURVIVE REGION FAILURE" in products[0].set) == (key == "leases" and regions >= 3)


@pytest.mark.parametrize("stale", [False, True])
def test_cockroachdb_is_simulated_with_the_reads_that_its_settings_name(stale: bool) -> None:
    needs = Needs(THREE_CONTINENTS, may_read_stale=stale)
    design = design_of(needs, "leases")
    [product] = matching_products(needs, design)
    assert design.settings["default_read"] == ("local" if stale else "lease")
    assert ("follower_read_timestamp" in recommended_settings(needs, product)) == stale


@pytest.mark.parametrize(
    ("lose", "stale", "write", "read"),
    [
        (False, False, "QUORUM", "QUORUM"),
        (True, False, "QUORUM", "QUORUM"),
        (False, True, "QUORUM", "ONE"),
        (True, True, "ONE", "ONE"),
    ],
)
def test_cassandra_is_offered_at_the_levels_that_fit(
    lose: bool, stale: bool, write: str, read: str
) -> None:
    needs = Needs(longest_outage_ns=10**9, may_lose_writes=lose, may_read_stale=stale)
    advice = advice_of(needs, "consensus", "quorum-last")
    assert headline(advice).startswith("Use Cassandra")
    cassandra = matching_products(needs, advice.advised)[0]
    assert f"{write} for writes, {read} for reads" in recommended_settings(needs, cassandra)
    assert ("synced=batch" in product_test_command(needs, cassandra)) == (write == "QUORUM")


@pytest.mark.parametrize(
    ("key", "caveat"),
    [
        ("synchronous", "a commit that is cancelled"),
        ("asynchronous", "As shipped (appendonly no)"),
        ("quorum-last", "As shipped (commitlog_sync: periodic)"),
    ],
)
def test_caveat_of_a_product_is_on_the_screen(key: str, caveat: str) -> None:
    needs = Needs(longest_outage_ns=10**11, may_lose_writes=True, may_read_stale=True)
    assert caveat in " ".join(screen(advice_of(needs, key)).split())


@pytest.mark.long
@pytest.mark.parametrize("regions", [0, 2, 6])
@pytest.mark.parametrize("reads", [10**4, 10**6])
def test_longest_answers_fit_on_one_screen(regions: int, reads: int) -> None:
    needs = Needs(
        SIX_REGIONS[:regions],
        reads_per_s=reads,
        keys=10**6,
        longest_outage_ns=10**12,
        one_order=True,
        together=True,
    )
    for key in ("consensus", "synchronous", "asynchronous", "quorum-last", "leaders-last"):
        lines = screen(advice_of(needs, key, "leaders-merged")).splitlines()
        assert len(lines) + LINES_NOT_IN_SAMPLE <= 40, key
        assert max(map(len, lines)) <= 100
