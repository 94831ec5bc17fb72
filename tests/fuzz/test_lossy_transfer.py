"""A regression seed: a node is replaced while the network keeps losing messages."""

from typing import Any

import pytest

from replication.fuzz.seeds import find_failure
from replication.lab.legacy.releases import SLOW_RECOVERY_RELEASE, as_in_release
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.simulation.execute import simulate

# The fuzzer's seed 957042011, shrunk. Each loss stopped the transfer of 64 partitions for 500 ms.
SCENARIO: dict[str, Any] = {
    "title": "A replacement on a lossy network",
    "question": "Does the replacement end?",
    "run": {"duration": "1.01s", "warmup": "0s", "settle": "2s", "seed": 957_042_051},
    "cluster": {"nodes": 3, "spares": 3},
    "workload": {
        "clients": 2,
        "retries": 0,
        "route": "pinned",
        "kind": "explicit",
        "operation": [{"client": "c2", "at": "810ms", "kind": "get", "key": "k0001"}],
    },
    "simulation": {"network": {"loss": 0.0931}},
    "fault": [{"kind": "replace", "at": "600ms", "target": "follower"}],
    "leaderless": {"dynamo": {"read_fanout": "digest", "detector": "phi", "anti_entropy": "300ms"}},
}


@pytest.mark.long
def test_the_replacement_ends_in_time_but_an_earlier_release_is_reproduced() -> None:
    plan = read_scenario(SCENARIO, "lossy", "lossy.toml").plan
    assert find_failure(simulate(plan, Family.LEADERLESS)) is None
    earlier = find_failure(simulate(as_in_release(plan, SLOW_RECOVERY_RELEASE), Family.LEADERLESS))
    assert earlier is not None
    assert earlier.check == "progress"
