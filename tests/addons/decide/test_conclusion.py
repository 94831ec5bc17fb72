"""The advice claims only what was checked, and ranks only by what carries over to a product."""

from dataclasses import replace

import pytest

from replication.addons.decide.candidates import candidates
from replication.addons.decide.conclusion import (
    describe_requirements,
    headline,
    product_names,
    verdict,
)
from replication.addons.decide.needs import Needs
from replication.addons.decide.page import render_page
from replication.addons.decide.products import load_products
from replication.addons.decide.recommend import Advice, advise
from replication.addons.decide.sizing import describe_assumptions
from tests.support.advice_sample import (
    MEASURED,
    design_of,
    fake_source,
    fake_trials,
    printed,
    screen,
)

SECOND_NS = 10**9
LEASES = Needs(keys=2_000, longest_outage_ns=8 * SECOND_NS, one_order=True)
CARTS = Needs(
    ("Virginia", "Frankfurt", "Tokyo"),
    data_bytes=300 * 2**30,
    longest_outage_ns=2 * SECOND_NS,
    may_read_stale=True,
    can_merge=True,
)
CLICKS = Needs(
    reads_per_s=10_000,
    writes_per_s=120_000,
    data_bytes=6 * 2**40,
    machine_disk_bytes=4 * 2**40,
    longest_outage_ns=45 * SECOND_NS,
    may_lose_writes=True,
    may_read_stale=True,
)


def advice_of(needs: Needs) -> Advice:
    return advise(needs, fake_source(needs, candidates(needs)), lambda *_: None)


def test_assumed_disk_neither_rules_out_nor_outranks_a_product() -> None:
    orders = Needs(
        reads_per_s=10,
        writes_per_s=10,
        data_bytes=3 * 2**40,
        longest_outage_ns=300 * SECOND_NS,
        together=True,
        one_order=True,
    )
    advice = advice_of(orders)
    names = product_names(advice, advice.recommended)
    assert names == "Amazon RDS Multi-AZ, CockroachDB, MongoDB or PostgreSQL with Patroni"
    assert "Amazon RDS Multi-AZ and PostgreSQL with Patroni (3.00 TiB on disk)" in printed(advice)


def test_product_that_needs_larger_machines_than_assumed_is_not_confirmed() -> None:
    needs = Needs(keys=2_000, one_order=True, machine_memory_bytes=1_000)
    assert verdict(advice_of(needs)) == "unknown"


@pytest.mark.parametrize(
    ("needs", "offered", "is_recommended"),
    [
        (CARTS, "CouchDB or Riak KV", False),
        (replace(CARTS, regions=()), "Riak KV", True),
        (replace(CARTS, can_merge=False), "", False),
        (replace(CARTS, may_lose_writes=True), "", False),
        (replace(CARTS, together=True), "", False),
    ],
)
def test_application_that_merges_and_must_lose_no_update_is_offered_siblings(
    needs: Needs, offered: str, is_recommended: bool
) -> None:
    advice = advice_of(needs)
    assert product_names(advice, advice.merging) == offered
    assert any(design in advice.recommended for design in advice.merging) == is_recommended
    is_news = bool(offered) and advice.recommended != advice.merging
    assert ("To keep both values" in " ".join(screen(advice).split())) == is_news
    assert ("allow_mult = true" in render_page(advice)) >= bool(offered)


def test_large_workload_on_the_users_machines_gets_only_partitioned_products() -> None:
    advice = advice_of(CLICKS)
    names = product_names(advice, advice.recommended)
    assert names == "Cassandra, CockroachDB, MongoDB or ScyllaDB"
    assert describe_assumptions(CLICKS) in " ".join(screen(advice).split())
    assert verdict(advice) == "unknown"


@pytest.mark.parametrize(
    ("regions", "etcd_ms", "cockroachdb_ms", "keys"),
    [
        ((), 1.3, 0.75, ["consensus", "leases"]),
        (("Paris",), 9, 1, ["consensus", "leases"]),
        (("Paris", "Dublin"), 2.5, 1, ["consensus", "leases"]),
        (("Paris", "Dublin"), 108, 100, ["consensus", "leases"]),
        (("Paris", "Dublin"), None, 10, ["consensus", "leases"]),
        (("Paris", "Dublin"), 20, 10, ["leases"]),
        (("Paris", "Dublin"), 10, 20, ["consensus"]),
    ],
)
def test_latency_ranks_only_across_regions_and_beyond_the_error(
    monkeypatch: pytest.MonkeyPatch,
    regions: tuple[str, ...],
    etcd_ms: float,
    cockroachdb_ms: float,
    keys: list[str],
) -> None:
    monkeypatch.setitem(MEASURED, "consensus", (1_500, etcd_ms, etcd_ms))
    monkeypatch.setitem(MEASURED, "leases", (4_000, cockroachdb_ms, cockroachdb_ms))
    advice = advice_of(replace(LEASES, regions=regions))
    assert [design.key for design in advice.recommended] == keys
    assert render_page(advice).count(">recommended<") == len(keys)


@pytest.mark.parametrize("needs", [LEASES, CLICKS, Needs(longest_outage_ns=300 * SECOND_NS)])
def test_order_of_designs_and_products_changes_nothing(
    monkeypatch: pytest.MonkeyPatch, needs: Needs
) -> None:
    forward = advice_of(needs)
    expected, products = printed(forward), load_products()[::-1]
    monkeypatch.setattr("replication.addons.decide.products.load_products", lambda: products)
    backward = advise(needs, fake_source(needs, candidates(needs)[::-1]), lambda *_: None)
    assert (backward.advised, printed(backward)) == (forward.advised, expected)


def test_typical_failover_time_does_not_confirm_an_outage_limit() -> None:
    assert verdict(advice_of(LEASES)) == "valid"
    advice = advice_of(replace(LEASES, longest_outage_ns=300 * SECOND_NS))
    unchecked = advice.unchecked(advice.needs[-1], advice.recommended)
    assert set(unchecked) == {"MongoDB", "Amazon RDS Multi-AZ"}
    assert verdict(advice) == "unknown"


def test_order_across_shards_is_not_said_to_be_met() -> None:
    advice = advice_of(replace(LEASES, data_bytes=20 * 2**40))
    met, unchecked = describe_requirements(advice)
    assert "totally ordered" in unchecked
    assert "totally ordered" not in met
    assert "not checked: known only within a shard" in render_page(advice)


def test_design_without_a_product_is_not_recommended() -> None:
    """Leases meet the limit in the simulator, but the values are too large for CockroachDB."""
    advice = advice_of(replace(LEASES, value_bytes=2**20, keys=10**6))
    assert product_names(advice, advice.recommended) == "MongoDB"
    assert [need.key for need in advice.missed] == ["longest_outage"]
    assert verdict(advice) == "violated"


def test_workload_that_no_product_serves_gets_no_recommendation() -> None:
    needs = Needs(writes_per_s=10**6, keys=3, machine_writes_per_s=10_000)
    advice = advise(needs, fake_source(needs, candidates(needs)), fake_source)
    assert headline(advice).startswith("No known product")
    assert ">recommended<" not in render_page(advice)
    assert verdict(advice) == "violated"


def test_default_size_is_pointed_out() -> None:
    assert "data_bytes" in screen(advice_of(Needs(one_order=True)))
    assert "data_bytes" not in screen(advice_of(LEASES))


def test_design_that_is_as_fast_with_one_seed_is_not_slower(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    needs = replace(LEASES, regions=("Paris", "Dublin"))
    trials = dict(fake_source(needs, candidates(needs)))
    etcd = design_of(needs, "consensus")
    monkeypatch.setitem(MEASURED, "consensus", (1_500, 30, 30))
    trials[etcd] = [*trials[etcd], *fake_trials(etcd), *fake_trials(etcd)]
    assert etcd in advise(needs, trials, lambda *_: None).recommended


def test_durability_is_met_only_with_its_disks_and_its_condition() -> None:
    advice = advice_of(Needs(may_lose_writes=False, may_read_stale=False, can_merge=False))
    assert any(design.orders_by_clocks for design in advice.recommended)
    met, *_ = describe_requirements(advice)
    qualifiers = met.partition("destroyed (")[2].partition(")")[0]
    assert "on 2 disks" in qualifiers
    assert "Cassandra and ScyllaDB: if the clocks are accurate" in qualifiers
    assert "needs a conditional write" in " ".join(screen(advice).split())
    assert "✔ on 2 disks, if the clocks are accurate" in render_page(advice)
