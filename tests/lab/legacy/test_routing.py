"""The clients of lock formats up to 8 stay with a slow follower that forwards their writes."""

from pathlib import Path

import pytest

from replication.lab.definition.catalogue import FORMAT
from replication.lab.questions.experiments import analyse_side
from tests.support.released_runs import digest

SCENARIO = str(Path(__file__).with_name("slow_follower.toml"))
RELEASED_DIGEST = "06f0de0cc5e25d72"  # recorded with 0.6.0; never regenerate it


@pytest.mark.long
@pytest.mark.parametrize(("release", "is_released"), [(6, True), (8, True), (FORMAT, False)])
def test_an_earlier_lock_gets_its_released_history(release: int, is_released: bool) -> None:
    _, history = analyse_side(SCENARIO, "leader", 11, release)
    assert (digest(history) == RELEASED_DIGEST) == is_released
