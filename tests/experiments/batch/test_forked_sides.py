"""Two processes simulate the same histories as one."""

import subprocess
import sys

import pytest

from tests.support.harness.small_suite import SCENARIO

# The test's own process may have threads, so another one forks.
PROGRAM = """
import multiprocessing, sys
from replication.experiments.batch.forked_sides import simulate_forked
from replication.experiments.batch.runs import load_scenario
from replication.running.simulation.execute import simulate_both

for overrides in (
    ["run.seed=3"],
    ["fault=[]"],
    ['fault=[{kind="kill",target="leader",at="200ms",for="900ms"},'
     '{kind="pause",target="leader",at="250ms",for="1s"}]'],
):
    plan = load_scenario(sys.argv[1], overrides).plan
    forked = {side: history for side, (history, _) in simulate_forked(plan, lambda: None).items()}
    assert forked == {side: each.history for side, each in simulate_both(plan).items()}, overrides

plan = load_scenario(sys.argv[1], ["run.duration=60s", "fault[1].at=59s"]).plan
assert simulate_forked(plan, lambda: multiprocessing.active_children()[0].kill()) is None

def interrupt():
    raise KeyboardInterrupt

try:
    [(history, _)] = simulate_forked(plan, interrupt).values()
    assert history.interrupted
except KeyboardInterrupt:
    pass  # the child had not begun its workload
assert multiprocessing.active_children() == []
"""


@pytest.mark.long
@pytest.mark.needs("linux")
def test_forked_sides_have_the_same_histories_and_leave_no_process(tmp_path):
    (tmp_path / "crash.toml").write_text(SCENARIO)
    command = [sys.executable, "-c", PROGRAM, tmp_path / "crash.toml"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")
