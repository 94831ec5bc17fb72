"""Removed items are not lost, and return only when siblings are merged."""

import pytest

from replication.analysis.analyse import analyse
from replication.errors import ConfigError
from replication.history import Outcome
from replication.plan.load import load_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate

CART = [
    "expect=[]", "moment=[]", "cluster.nodes=3", "run.duration=1500ms", "run.warmup=0s",
    "w=1", "r=1", "workload.keys.count=1", "workload.items_max=8",
    'fault=[{kind="partition",sides=[["n1"]],at="500ms",for="400ms"}]',
]  # fmt: skip


@pytest.mark.long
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


NATIVE = [
    *CART, "workload.items_max=0", "workload.mix={get=0.3,add=0.4,remove=0.3}",
    "workload.update.leader=type", "workload.update.leaderless=type",
]  # fmt: skip


@pytest.mark.long
@pytest.mark.parametrize("family", Family)
def test_native_sets_remove_elements_that_a_client_has_read(family):
    plan = load_scenario("shopping-cart:dvv", [*NATIVE, "w=2", "r=2"]).plan
    history = simulate(plan, family).history
    last_reads = {}
    for operation in history.operations:
        if not operation.kind.is_write:
            last_reads[operation.client] = operation
        elif operation.is_removal and operation.attempts:
            values = [version.value for version in last_reads[operation.client].live]
            assert not values or operation.value in values[0].split(",")
    findings = analyse(history).findings
    assert findings["elements"].counts["removed"] > 10
    assert not any(finding.violations for finding in findings.values() if finding.promised)
    assert findings["elements"].promised


@pytest.mark.parametrize("setting", ["workload.kind=counter", "workload.update.leader=put"])
def test_removals_without_native_sets_are_refused(setting):
    with pytest.raises(ConfigError, match=r"workload\.mix\.remove"):
        load_scenario("shopping-cart:dvv", [*NATIVE, setting])
