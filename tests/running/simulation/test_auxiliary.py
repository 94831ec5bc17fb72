"""Auxiliary invariants find planted bugs in a few seeds, and change nothing in a correct run."""

from math import inf

import pytest
from google.protobuf.message import Message

from replication.backends.registry import load_backend
from replication.experiments.fuzz.seeds import draw_scenario
from replication.node.invariants import Invariants
from replication.plan.load import load_scenario
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from replication.running.simulation.invariants import check_recovery, find_invariants
from tests.benchmarks.fuzzer_strength import search_in_new_process
from tests.support.planting import load_bugs

SEEDS_MAX = 100
PROTOCOLS = ["raft", "sharded", "primary_backup", "multi_leader", "dynamo", "epaxos"]


@pytest.mark.long
@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_the_checks_do_not_change_a_run(protocol):
    family = load_backend(protocol).family
    raw = load_scenario("storm", [f"cluster.{family.value}={protocol}"]).plan.scenario
    tables = draw_scenario(raw, "storm", 1, family)
    histories = []
    for is_enabled in (True, False):
        tables["simulation"]["checks"] = {"auxiliary_invariants": is_enabled}
        histories.append(simulate(read_scenario(tables, "storm", "storm").plan, family).history)
    assert not histories[0].problems
    assert histories[0] == histories[1]


def test_only_a_package_with_the_module_has_auxiliary_invariants():
    assert find_invariants("leader.raft:backend", "auxiliary_invariants") is not None
    assert find_invariants("leader.raftos:backend", "auxiliary_invariants") is None
    assert (
        find_invariants("tests.support.faulty.planted_raft:votes_twice", "auxiliary_invariants")
        is None
    )


class _EffectCounter:
    """Invariants as users wrote them before there was a base class."""

    effects = 0

    def stepped(self, node, core, effects):
        assert [*effects] == [effects[index] for index in range(len(effects))]
        self.effects += len(effects)

    def _ignore(self, *arguments, **keywords): ...

    clock_runs = started = submitted = released = replied = stopped = _ignore


class _MessageCounter(Invariants):
    messages = 0

    def stepped(self, node, core, turn):
        self.messages += len([*turn.received(Message)])


@pytest.mark.parametrize("is_enabled", [True, False])
def test_a_module_defines_both_sets_and_the_auxiliary_one_needs_the_switch(monkeypatch, is_enabled):
    module = "tests.support.faulty.planted_raft"
    always, auxiliary = _EffectCounter(), _MessageCounter()
    monkeypatch.setattr(f"{module}.invariants", lambda settings, nodes: always)
    monkeypatch.setattr(f"{module}.auxiliary_invariants", lambda *_: auxiliary, raising=False)
    tables = {
        "title": "t",
        "question": "q",
        "cluster": {"leader": f"{module}:stale_reads"},
        "run": {"duration": "2s"},
        "workload": {"arrival": {"kind": "open", "rate": "20/s"}},
        "simulation": {"checks": {"auxiliary_invariants": is_enabled}},
    }
    assert simulate(read_scenario(tables, "t", "t").plan, Family.LEADER).broken is None
    assert always.effects > 0
    assert (auxiliary.messages > 0) == is_enabled


def test_a_recovery_failure_names_the_part_and_the_key_that_differ():
    parts = [("term", 3, 3), ("keys", {"a": 1, "b": 2}, {"a": 1})]
    with pytest.raises(AssertionError, match=r"change the keys of n1 for 'b' from 2 to None$"):
        check_recovery("n1", parts)


CHECK_BY_BUG = {
    "raft-commits-earlier-term": "A leader commits only entries of its own term",
    "raft-pre-vote-counted-as-vote": "A leader has a quorum of votes",
    "raft-lease-survives-transfer": "A lease ends before a quorum may vote",
    "sharded-split-drops-locks": "A split keeps the state",
    "primary-backup-voter-follows-older-epoch": "Fencing",
    "retired-primary-backup-lease-starts-at-response": "A lease ends before a majority",
    "multi-leader-dependencies-not-sent": "A write depends on all that its leader had",
    "dynamo-hints-not-loaded": "Crash recovery",
    "dynamo-paxos-ignores-accepted-proposal": "The promises of a majority allow a proposal",
    "dynamo-pending-owner-counts-toward-quorum": "Old and new owners each have a quorum",
}


@pytest.mark.long
@pytest.mark.core_cases(
    "raft-commits-earlier-term",
    "sharded-split-drops-locks",
    "primary-backup-voter-follows-older-epoch",
    "multi-leader-dependencies-not-sent",
    "dynamo-paxos-ignores-accepted-proposal",
)
@pytest.mark.parametrize("name", CHECK_BY_BUG)
def test_a_broken_rule_is_found(name):
    trial = search_in_new_process(name, load_bugs()[name].protocol, 1, SEEDS_MAX, inf, ())
    assert trial.check.startswith(CHECK_BY_BUG[name])
