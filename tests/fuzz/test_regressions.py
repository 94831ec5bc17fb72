"""Scenarios that the fuzzer once drew and failed. The first line of each file says what happens."""

from pathlib import Path

import pytest

from replication.fuzz.seeds import find_failure
from replication.lab.legacy.releases import FITTED_RELEASE, UNFITTED_RELEASE, as_in_release
from replication.plan.hardware import UNFITTED_PROCESSOR
from replication.plan.load import load_scenario
from replication.simulation.execute import simulate
from tests.support.released_runs import DIGESTS, digest

FILES = sorted(Path(__file__).with_name("regressions").glob("*.toml"))


@pytest.mark.long
@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
@pytest.mark.parametrize("release", [UNFITTED_RELEASE, FITTED_RELEASE])
def test_the_scenario_passes(path, release):
    """A file's interleaving depends on the CPU costs, clients and links that it failed with."""
    plan = load_scenario(str(path)).plan
    assert plan.room.processor.request_ns == UNFITTED_PROCESSOR.request_ns, "state the CPU costs"
    released = DIGESTS["regressions"].get(f"{path.stem} {release}")
    # A file without a digest failed with today's clients and links.
    result = simulate(as_in_release(plan, release) if released else plan, plan.families[0])
    assert find_failure(result) is None
    assert released in (None, digest(result.history)), "the file may no longer reach its bug"
