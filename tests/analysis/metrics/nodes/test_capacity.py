"""The limits that only real processes can have."""

import pytest

from replication.analysis.metrics.nodes.capacity import find_limit
from replication.analysis.records.capacity import Limit
from replication.history.load_steps import LatencyObjective, LoadStep, StepUsage

IDLE_NODES = {"n1": 0.3, "n2": 0.15, "n3": 0.15}
BUSY_LEADER = {**IDLE_NODES, "n1": 0.95}


@pytest.mark.parametrize(
    ("usage", "limit"),
    [
        # Nodes and generator share the cores, whichever of them uses more.
        (StepUsage(0.8, node_utilisation=IDLE_NODES, machine_utilisation=0.9), Limit.MACHINE),
        (StepUsage(0.65, node_utilisation=IDLE_NODES, machine_utilisation=0.6), Limit.MACHINE),
        (StepUsage(0.95, node_utilisation=IDLE_NODES, machine_utilisation=0.9), Limit.GENERATOR),
        (StepUsage(0.8, node_utilisation=IDLE_NODES, machine_utilisation=0.1), Limit.GENERATOR),
        (StepUsage(0.3, postponed=True, machine_utilisation=0.99), Limit.GENERATOR),
        (StepUsage(0.3, send_lag_ns_p99=40_000_000, machine_utilisation=0.9), Limit.GENERATOR),
        # A database has no utilisation of its own, so a busy driver is the limit.
        (StepUsage(0.5, machine_utilisation=0.9), Limit.GENERATOR),
        (StepUsage(0.2, machine_utilisation=0.9), Limit.MACHINE),
        (StepUsage(0.2, postponed=True, quota_utilisation=0.98), Limit.MACHINE),
        (StepUsage(0.2, send_lag_ns_p99=60_000_000, quota_utilisation=0.8), Limit.MACHINE),
        (StepUsage(0.2, postponed=True, quota_utilisation=0.3), Limit.GENERATOR),
        (StepUsage(0.95, quota_utilisation=0.8), Limit.GENERATOR),
        (StepUsage(0.3, node_utilisation=IDLE_NODES, machine_utilisation=0.9), Limit.MACHINE),
        (StepUsage(0.65, node_utilisation=BUSY_LEADER), Limit.LEADER_CPU),
        (StepUsage(0.3, node_utilisation=IDLE_NODES, sync_ns=20_000_000), Limit.DISK),
        (StepUsage(0.3, node_utilisation=IDLE_NODES, machine_utilisation=0.5), Limit.UNKNOWN),
    ],
)
def test_limit_follows_from_the_usage(usage, limit):
    missed = LoadStep(1_000, 0, 10**9, 1_000, 0, 10**7, 10**8, 10**8, is_met=False, usage=usage)
    assert find_limit(missed, LatencyObjective(99, 50_000_000), ["n1"]) is limit
