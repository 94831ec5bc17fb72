"""Steps of the pipeline that only tests take by themselves."""

from pathlib import Path

from replication.analysis.analyse import judge_checks
from replication.checker.view import View
from replication.experiments.batch.execute import Batch


def run_checks(history):
    """Return the findings by the name of their check, without the time for any metric."""
    return judge_checks(View(history))


def simulate_each(requests, runs=Path("runs"), workers=None):
    """Execute planned runs, and return their findings in the same order."""
    finished = dict(Batch(runs and Path(runs), workers).execute(requests))
    return [finished[request] for request in requests]
