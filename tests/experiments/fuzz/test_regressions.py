"""Scenarios that the fuzzer once drew and failed. The first line of each file says what happens.

A change to the simulator or the clients may keep a file from reaching its bug, so prefer a direct
test of the protocol or the check.
"""

from pathlib import Path

import pytest

from replication.experiments.fuzz.seeds import find_failure
from replication.plan.load import load_scenario
from replication.running.simulation.execute import simulate

FILES = sorted(Path(__file__).with_name("regressions").glob("*.toml"))


@pytest.mark.long
@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
def test_the_scenario_passes(path):
    plan = load_scenario(str(path)).plan
    assert find_failure(simulate(plan, plan.families[0])) is None
