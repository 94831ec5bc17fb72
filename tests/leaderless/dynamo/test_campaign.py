"""Fuzzing of leaderless clusters with membership changes, including all seeds that once failed."""

import pytest

from tests.support.harness.dynamo_campaign import (
    ALL_KINDS_FIRST_SEED,
    BASE_KIND_COUNT,
    KINDS,
    find_campaign_failure,
    kind_for_seed,
    run_seed,
    scenario_for_seed,
)

pytestmark = pytest.mark.long  # it simulates many clusters

# False alarms of a checker: final reads asked only a majority and so repaired nothing (1000004,
# 1000018, 1000032); a compare-and-set was not treated as a read of its expected value (1000019,
# 1000026, 1000033); a purged delete was missed (1000021, 1000039); fresh reads were expected with
# eager ring changes (1060458, 1061298); a tombstone that survived a crash and was purged at startup
# was reported as lost (1062219, 1062389).
# Bugs in the core: a former primary reused a dot as a fallback node (1001274); a node dropped a key
# before its acknowledged write was on disk (1010042); a node stored a hint for an old write of a
# key that had been purged meanwhile (1030001).
FAILED = (
    1000004,
    1000018,
    1000019,
    1000021,
    1000026,
    1000032,
    1000033,
    1000039,
    1001274,
    1010042,
    1030001,
    1060458,
    1061298,
    1062219,
    1062389,
)


@pytest.mark.core_cases("1000004", "1001274", "1010042", "1030001", "1060458")
@pytest.mark.parametrize("seed", FAILED)
def test_regression_seed_passes(seed: int) -> None:
    simulated = run_seed(seed)
    assert simulated.history.operations
    assert find_campaign_failure(seed, simulated) is None


@pytest.mark.parametrize("name", KINDS)
def test_guarantees_hold_in_every_kind_of_campaign(name: str) -> None:
    seeds = (
        *range(1, BASE_KIND_COUNT + 1),
        *range(ALL_KINDS_FIRST_SEED, ALL_KINDS_FIRST_SEED + len(KINDS)),
    )
    seed = next(seed for seed in seeds if kind_for_seed(seed) == name)
    simulated = run_seed(seed)
    assert find_campaign_failure(seed, simulated) is None
    assert any(fault.effective for fault in simulated.history.faults)


def test_campaign_wipes_fewer_than_w_disks() -> None:
    wipes = []
    for seed in range(BASE_KIND_COUNT * 30):
        if kind_for_seed(seed) == "wipes":
            tables = scenario_for_seed(seed)
            wiped = [fault for fault in tables["fault"] if fault["kind"] == "wipe"]
            assert len(wiped) < tables["leaderless"]["dynamo"]["w"]
            wipes += wiped
    assert wipes
