"""Removed items are not lost, and return only when siblings are merged."""

import pytest

from replication.analysis.analyse import analyse
from replication.errors import ConfigError
from replication.history import Outcome
from replication.plan.load import load_scenario
from replication.protocol import Family
from replication.simulation.execute import simulate

CART = [
    "expect=[]", "moment=[]", "cluster.nodes=3", "run.duration=1500ms", "run.warmup=0s",
    "w=1", "r=1", "workload.keys.count=1", "workload.items_max=8",
    'fault=[{kind="partition",sides=[["n1"]],at="500ms",for="400ms"}]',
]  # fmt: skip


@pytest.mark.parametrize(
    ("family", "versions", "returns"),
    [("leader", "dvv", False), ("leaderless", "lww", False), ("leaderless", "dvv", True)],
)
def test_only_a_merge_brings_a_removed_item_back(family, versions, returns):
    history = simulate(
        load_scenario(f"shopping-cart:{versions}", CART).plan, Family(family)
    ).history
    written = (op.value for op in history.operations if op.value and op.outcome is Outcome.OK)
    assert max(len(value.split(",")) for value in written) == 8
    counts = analyse(history).findings["elements"].counts
    assert counts["removed"] > 10
    assert (counts["resurrected"] > 0, counts["lost"] > 0) == (returns, versions == "lww")


@pytest.mark.parametrize("setting", ["workload.kind=counter", "workload.update.leader=type"])
def test_a_limit_that_no_client_could_apply_is_refused(setting):
    with pytest.raises(ConfigError, match="items_max"):
        load_scenario("shopping-cart:dvv", [*CART, setting])
