"""Durability does not pass if the nodes report nothing, and a later write may hide a loss."""

import pytest

from replication.analysis.checks.hidden_losses import UNDECIDED
from replication.history import OperationKind
from tests.support.histories import REGISTER, Script
from tests.support.shortcuts import run_checks


def durability(script):
    finding = run_checks(script.history)["durability"]
    return finding.verdict, finding.counts.get(UNDECIDED)


def overwritten(second_ms):
    """Return a script in which a write at ``second_ms`` replaces one at the start."""
    script = Script(promises=REGISTER)
    script.write("c1", "k", 0, 1)
    script.read("c2", "other", 12, 13)  # a fault without any operation is not observed
    script.final("k", script.write("c1", "k", second_ms, second_ms + 1))
    return script


@pytest.mark.parametrize("kind", ["kill", "pause", "partition", "delay"])
@pytest.mark.parametrize(("second_ms", "result"), [(2, ("valid", None)), (30, ("unknown", 1))])
def test_only_an_overwrite_after_the_start_of_a_fault_can_hide_a_loss(kind, second_ms, result):
    script = overwritten(second_ms)
    script.fault(kind, ["n1"], 10, 20)
    assert durability(script) == result


@pytest.mark.parametrize(("second_leader", "verdict"), [("n1", "valid"), ("n2", "unknown")])
def test_an_unplanned_failover_counts_like_a_fault(second_leader, verdict):
    script = overwritten(30)
    script.role(0, "n1", "leader", 1)
    script.role(10, "n1", "follower", 2)
    script.role(20, second_leader, "leader", 2)
    assert durability(script)[0] == verdict


def test_a_delete_without_a_tombstone_can_hide_the_loss_of_an_update():
    script = Script(promises=REGISTER, read_modify_write=True)
    script.read("c1", "k", 0, 1)
    put = script.write("c1", "k", 1, 2)
    script.read("c1", "k", 3, 4, put)
    script.write("c1", "k", 4, 5, OperationKind.DELETE, based_on=[put])
    script.read("c2", "other", 12, 13)
    script.final("k")
    assert durability(script) == ("valid", None)
    script.fault("kill", ["n1"], 10, 20)
    assert durability(script) == ("unknown", 2)
