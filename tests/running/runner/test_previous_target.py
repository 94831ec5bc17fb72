"""The fault target "previous", which keeps a node as the target after it has lost its role."""

import pytest

from replication.api import load_scenario, simulate
from replication.errors import ConfigError

SHORT = ["run.duration=3s", "fault[1].at=1.1s", "workload.keys.count=100"]


@pytest.mark.long
def test_previous_is_the_isolated_node_even_after_an_election(tmp_path):
    scenario = load_scenario("real-machine-failure", [*SHORT, "fault[2].at=2.5s"])
    partition, kill = simulate(scenario, families=["leader"], runs=tmp_path).sides["leader"].faults
    assert len(partition.nodes) == 1
    assert kill.nodes == partition.nodes


def test_previous_needs_an_earlier_fault():
    with pytest.raises(ConfigError, match='"previous" needs a fault that starts earlier'):
        load_scenario("real-machine-failure", [*SHORT, "fault[2].at=1.05s"])
