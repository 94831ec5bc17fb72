"""Scenarios that the fuzzer once drew and failed. The first line of each file says what happens."""

from pathlib import Path

import pytest

from replication.fuzz.seeds import find_failure
from replication.lab.legacy_answers import with_earlier_clients
from replication.plan.hardware import UNFITTED_PROCESSOR
from replication.plan.load import load_scenario
from replication.simulation.execute import simulate

FILES = sorted(Path(__file__).with_name("regressions").glob("*.toml"))


@pytest.mark.long
@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
@pytest.mark.parametrize("tracks_timeouts", [False, True])
def test_the_scenario_passes(path, tracks_timeouts):
    """A file's interleaving depends on the CPU costs and on the clients that it failed with."""
    plan = load_scenario(str(path)).plan
    assert plan.room.processor.request_ns == UNFITTED_PROCESSOR.request_ns, "state the CPU costs"
    if not tracks_timeouts:
        plan = with_earlier_clients(plan)
    assert find_failure(simulate(plan, plan.families[0])) is None
