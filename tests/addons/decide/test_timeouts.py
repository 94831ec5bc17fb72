"""A product that misses the outage limit only with its default timeout gets a shorter one."""

from collections.abc import Sequence
from dataclasses import replace

import pytest

from replication.addons.decide.candidates import Candidate, candidates
from replication.addons.decide.conclusion import headline
from replication.addons.decide.needs import Needs
from replication.addons.decide.products import load_products
from replication.addons.decide.recommend import Advice, advise
from replication.addons.decide.timeouts import find_shorter_timeouts, model_with_timeout
from replication.addons.decide.trials import CRASH, PARTITION, Trials, scenario_tables
from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.plan.scenario import read_scenario
from replication.protocol import MILLISECOND_NS, SECOND_NS, Family
from replication.running.simulation.execute import simulate
from tests.support.advice_sample import (
    THREE_CONTINENTS,
    design_of,
    fake_source,
    printed,
    trials_with,
)

SESSIONS = Needs(
    data_bytes=4 * 2**30,
    longest_outage_ns=10 * SECOND_NS,
    may_lose_writes=True,
    may_read_stale=True,
)
MONGODB, PATRONI, REDIS = "MongoDB", "PostgreSQL with Patroni", "Redis with Sentinel"


def advice_of(needs: Needs, slowdown: float = 0.9) -> Advice:
    """Return the advice if each model's outage is ``slowdown`` times the derived one."""

    def source(_: Needs, wanted: Sequence[Candidate]) -> Trials:
        return {model: trials_with(round(slowdown * model.failover_ms)) for model in wanted}

    advice = advise(needs, fake_source(needs, candidates(needs)), lambda *_: None)
    return replace(advice, shorter_timeouts=find_shorter_timeouts(advice, source))


def timeouts_ms(advice: Advice) -> dict[str, int]:
    return {one.option.name: one.timeout.timeout_ms for one in advice.shorter_timeouts}


@pytest.mark.parametrize(
    ("needs", "expected"),
    [
        (SESSIONS, {MONGODB: 6_000, REDIS: 5_000}),
        (replace(SESSIONS, longest_outage_ns=30 * SECOND_NS), {PATRONI: 20_000, REDIS: 15_000}),
        (replace(SESSIONS, longest_outage_ns=5 * SECOND_NS), {REDIS: 1_500}),
        (replace(SESSIONS, longest_outage_ns=60 * SECOND_NS), {}),
        # Redis misses another requirement too.
        (replace(SESSIONS, may_lose_writes=False), {MONGODB: 6_000}),
        (replace(SESSIONS, machine_memory_bytes=2**30), {MONGODB: 6_000}),
        # No timeout is shorter than ten round trips.
        (replace(SESSIONS, longest_outage_ns=5 * SECOND_NS, regions=THREE_CONTINENTS), {}),
    ],
)
def test_longest_timeout_that_meets_all_requirements_is_named(
    needs: Needs, expected: dict[str, int]
) -> None:
    assert timeouts_ms(advice_of(needs)) == expected


def test_timeout_that_fails_its_trial_is_not_named() -> None:
    assert timeouts_ms(advice_of(SESSIONS, slowdown=1.3)) == {REDIS: 1_500}


def test_advice_has_the_products_own_setting() -> None:
    advice = advice_of(Needs(longest_outage_ns=SECOND_NS, one_order=True))
    assert "with default timeouts" in headline(advice)
    assert "etcd: --election-timeout 500, --heartbeat-interval 50." in printed(advice)


@pytest.mark.long
def test_every_timeout_gives_valid_trials() -> None:
    needs = Needs(("Paris", "Frankfurt"), n=4)
    for product in load_products():
        for timeout in product.timeouts:
            model = model_with_timeout(design_of(needs, product.like[0]), product, timeout)
            read_scenario(scenario_tables(needs, model, PARTITION), model.key, "the needs")
            assert str(timeout.timeout_ms).removesuffix("000") in timeout.set


@pytest.mark.long
def test_model_of_redis_fails_over_within_the_derived_outage() -> None:
    [redis] = [product for product in load_products() if product.name == REDIS]
    timeout = redis.timeouts[1]
    model = model_with_timeout(design_of(SESSIONS, "asynchronous"), redis, timeout)
    plan = read_scenario(scenario_tables(SESSIONS, model, CRASH), model.key, "the needs").plan
    side = analyse(simulate(plan, Family.LEADER, load_only=True).history)
    outage_ms = (metric_value(side, "write-outage") or 0) / MILLISECOND_NS
    assert timeout.timeout_ms / 2 < outage_ms <= timeout.outage_ms
