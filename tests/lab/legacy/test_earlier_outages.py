"""A lab of lock format 7 or 8 is graded by the outages that its release reported."""

import pytest

from replication.lab.definition.catalogue import FORMAT
from replication.lab.legacy.metrics import analyse_as_released
from replication.protocol import MILLISECOND_NS, Family
from replication.simulation.execute import simulate
from tests.support.oracle.scenarios import load_cases, read_plan


@pytest.mark.long
@pytest.mark.parametrize(
    ("case", "released_ms", "present_ms"),
    [
        ("four requests in a row go to a paused replica", 344, 0),
        ("the only node crashes twice in a row", 2395, 2461),
    ],
)
def test_an_outage_keeps_its_released_value(case, released_ms, present_ms):
    history = simulate(read_plan(load_cases()[case]), Family.LEADERLESS).history
    for release, expected_ms in (7, released_ms), (8, released_ms), (FORMAT, present_ms):
        writes = analyse_as_released(history, release).availability["writes"]
        assert writes.longest_outage_ns // MILLISECOND_NS == expected_ms
