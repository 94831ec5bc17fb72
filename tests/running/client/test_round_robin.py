"""The route "round-robin", which sends each operation of a client to the next node."""

import json
from itertools import pairwise
from pathlib import Path

import pytest

from replication.api import load_scenario, simulate


@pytest.mark.long
def test_each_operation_goes_to_the_next_node_and_sees_replication_lag(tmp_path):
    overrides = ["run.duration=700ms", "workload.consistency.leader.get=local"]
    findings = simulate(load_scenario("real-stale-reads", overrides), runs=tmp_path)
    lines = Path(findings.folder, "leaderless", "history.jsonl").read_text().splitlines()
    nodes = [record["node"] for record in map(json.loads, lines) if record.get("phase") == "load"]
    assert {*pairwise(nodes)} == {("n1", "n2"), ("n2", "n3"), ("n3", "n1")}
    assert findings.sides["leader"].staleness.stale > 0
