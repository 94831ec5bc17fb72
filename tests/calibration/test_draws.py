"""The oracle's scenarios cover the product's tables of faults."""

from collections import defaultdict

import pytest

from replication.plan.fault_kinds import FaultKind
from replication.plan.faults import TargetRole, parse_target
from replication.plan.model import Direction, DiskEffect, PartitionShape
from tests.support.oracle.cores import READERS
from tests.support.oracle.scenarios import draw_scenario, read_plan

pytestmark = pytest.mark.long

MEMBER_CHANGES = {"join", "leave", "replace"}
# The commands that a protocol rejects with its default settings.
REJECTED = {
    "raft": {"split"},
    "sharded": set(),
    "primary_backup": {"split", "transfer", *MEMBER_CHANGES},
    "multi_leader": {"split", "transfer", *MEMBER_CHANGES},
    "dynamo": {"split", "transfer"},
    "epaxos": {"split", "transfer", *MEMBER_CHANGES},
}


@pytest.fixture(scope="module")
def drawn():
    """The scenarios of the first seeds, by protocol."""
    scenarios = defaultdict(list)
    for tables in map(draw_scenario, range(1, 2001)):
        scenarios[tables["cluster"][tables["run"]["side"]]].append(tables)
    return scenarios


def values(scenarios, key):
    return [fault[key] for each in scenarios for fault in each.get("fault", ()) if key in fault]


def classify_target(target):
    if isinstance(target, list):
        return "several nodes" if len(target) > 1 else "a node"
    if role := parse_target(target).role:
        return role
    return {"n": "a node", "c": "a client"}.get(target.rstrip("0123456789"), "a region")


@pytest.mark.parametrize("protocol", READERS)
def test_every_kind_effect_shape_and_direction_is_drawn(drawn, protocol):
    assert set(values(drawn[protocol], "kind")) == set(FaultKind) - REJECTED[protocol]
    for key, table in ("effect", DiskEffect), ("shape", PartitionShape), ("direction", Direction):
        assert set(values(drawn[protocol], key)) == set(table)


@pytest.mark.parametrize("protocol", READERS)
def test_every_target_is_drawn(drawn, protocol):
    roles = set(TargetRole) - {TargetRole.NAMED}
    targets = set(map(classify_target, values(drawn[protocol], "target")))
    assert targets == roles | {"a node", "several nodes", "a region", "a client"}


@pytest.mark.parametrize("protocol", READERS)
def test_clusters_have_one_to_five_nodes_and_up_to_two_faults(drawn, protocol):
    plans = [read_plan(tables) for tables in drawn[protocol]]
    assert {len(plan.nodes) for plan in plans} == {1, 2, 3, 4, 5}
    assert {len(plan.faults) for plan in plans} >= {0, 1, 2}


def test_every_parameter_is_drawn_except_a_protocols_own_kind_of_message(drawn):
    scenarios = [tables for of_protocol in drawn.values() for tables in of_protocol]
    keys = {key for kind in FaultKind for key in kind.spec.keys}
    assert {key for key in keys if not values(scenarios, key)} <= {"message"}
