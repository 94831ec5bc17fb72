"""The subprocess that runs databases also runs the built-in side of a comparison."""

import asyncio

import pytest

from replication.addons.engines.run_process import DatabaseProcess
from replication.api import load_scenario
from replication.history import Outcome
from replication.plan.load import PLAN_FILE
from replication.protocol import Family
from replication.report.run_file import write_json


@pytest.mark.long
def test_a_built_in_cluster_runs_before_any_database_has_set_up_the_network(tmp_path):
    plan = load_scenario("steady", ["cluster.nodes=3", "run.duration=1200ms"]).plan
    write_json(tmp_path / PLAN_FILE, plan.to_json({}))
    with DatabaseProcess() as process:
        histories = asyncio.run(process(plan, [Family.LEADER], tmp_path, None))
    assert not histories[Family.LEADER].problems
    assert any(each.outcome is Outcome.OK for each in histories[Family.LEADER].operations)
