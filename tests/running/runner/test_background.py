"""An error in a background task of the runner fails the run."""

import pytest

from replication.errors import ReplicationError
from replication.protocol import Family
from replication.running.runner.execute import SideRun
from replication.running.simulation.cluster import VirtualCluster
from replication.running.simulation.execute import simulate
from tests.support.harness import short_runs

TASKS = [
    (VirtualCluster, "measure_cpu_contention"),
    (SideRun, "_compare_replicas"),
    (SideRun, "_report_progress_periodically"),
]


def run_with_failure(monkeypatch, owner, name, error):
    async def fail(*_):
        raise error

    monkeypatch.setattr(owner, name, fail)
    return simulate(short_runs.short_plan(), Family.LEADER, closely=True).history


@pytest.mark.parametrize(("owner", "name"), TASKS)
def test_a_bug_in_a_background_task_is_raised(monkeypatch, owner, name):
    with pytest.raises(ZeroDivisionError):
        run_with_failure(monkeypatch, owner, name, ZeroDivisionError())


@pytest.mark.parametrize(("owner", "name"), TASKS)
def test_an_error_in_a_background_task_ends_the_run_as_its_problem(monkeypatch, owner, name):
    history = run_with_failure(monkeypatch, owner, name, ReplicationError("unreadable"))
    assert history.problems == ["unreadable"]
    assert not history.contents
