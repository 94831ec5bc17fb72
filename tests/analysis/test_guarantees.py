"""Each guarantee has the answer, the conditions and the reasons that fit the setup."""

from pathlib import Path

import pytest

from replication.analysis.findings import SideFindings
from replication.analysis.records.guarantees import (
    Answer,
    Condition,
    Copies,
    Guarantee,
    Reason,
    weakest,
)
from replication.report.storage.run_directory import read_findings
from tests.support.earlier import RELEASE_0_11
from tests.support.own_scenarios import simulate_text

SCENARIO = """
run = {{ side = "{side}", duration = "600ms", warmup = "0s", settle = "1s" }}
workload.arrival = {{ kind = "open", rate = "60/s" }}
workload.keys.count = 20
{lines}
"""
UPDATES = "workload.read_before_write = true\n"
CAS = UPDATES + 'workload.update = "compare-and-set"\n'
DELETES = "workload.mix = { get = 0.2, put = 0.4, delete = 0.4 }\n"
LWW = 'leaderless.dynamo.versions = "lww"\n'
REGIONAL = """
cluster = { nodes = 6, regions = ["a", "b"], round_trips.a.b = "10ms" }
leaderless.dynamo.per_region = true
workload.consistency.leaderless = { get = "local-quorum", put = "local-quorum" }
"""
POWER_LOSS = 'fault = [{ kind = "disk", effect = "lose-unsynced", at = "0.3s", target = "all" }]\n'
CRASH = 'fault = [{ kind = "kill", at = "0.3s", target = "n1" }]\n'
SKEW = 'fault = [{ kind = "clock", at = "100ms", for = "400ms", target = "n1", offset = "-1s" }]\n'
DISKS = Condition.ENOUGH_DISKS
CASES = {
    "raft": ("leader", UPDATES, [DISKS], [Reason.UNCONDITIONAL_PUTS], []),
    "raft-cas": ("leader", CAS, [DISKS], [Condition.ONLY_COMPARE_AND_SET], []),
    "raft-cas-deletes": ("leader", CAS + DELETES, [DISKS], [Reason.UNCONDITIONAL_DELETES], []),
    "raft-unsynced": (
        "leader",
        'cluster.sync = "off"',
        [Condition.NO_POWER_LOSS, DISKS],
        None,
        [Condition.NO_POWER_LOSS],
    ),
    "raft-power-loss": (
        "leader",
        'cluster.sync = "off"\n' + POWER_LOSS,
        [Reason.UNSYNCED_WRITES],
        None,
        [Reason.UNSYNCED_WRITES],
    ),
    "raft-lease": (
        "leader",
        'leader.raft.default_read = "lease"',
        None,
        None,
        [Condition.CLOCK_RATE],
    ),
    "raft-local": (
        "leader",
        'leader.raft.default_read = "local"',
        None,
        None,
        [Reason.REPLICA_LAG],
    ),
    "dynamodb-strong": (
        "leader",
        'cluster.leader = "like:dynamodb"\nworkload.consistency.leader.get = "linearizable"',
        None,
        None,
        [],
    ),
    "mongodb": ("leader", 'cluster.leader = "like:mongodb"', None, None, [Reason.DEPOSED_LEADER]),
    "mongodb-w1-crash": (
        "leader",
        'cluster.leader = "like:mongodb-w1"\n' + CRASH,
        [Reason.FAILOVER],
        None,
        [Reason.FAILOVER],
    ),
    "async": (
        "leader",
        'cluster.leader = "primary_backup"\nleader.primary_backup.mode = "async"',
        [Reason.FAILOVER],
        None,
        [Reason.FAILOVER],
    ),
    "siblings": ("leaderless", UPDATES, [DISKS], [Condition.MERGED_SIBLINGS], []),
    "counter": ("leaderless", 'workload.kind = "counter"', None, [Reason.DROPPED_SIBLINGS], None),
    "crdt": (
        "leaderless",
        'workload.kind = "counter"\nworkload.update = "type"',
        [DISKS],
        [],
        [],
    ),
    "lww": (
        "leaderless",
        LWW + UPDATES,
        [Condition.CLOCKS_AGREE, DISKS],
        [Reason.LAST_WRITE_WINS],
        [Condition.CLOCKS_AGREE],
    ),
    "lww-skew": ("leaderless", LWW + SKEW, [Reason.CLOCK_SKEW], None, [Reason.CLOCK_SKEW]),
    "lww-cas": ("leaderless", LWW + CAS, [DISKS], [Condition.ONLY_COMPARE_AND_SET], None),
    "one-copy": (
        "leaderless",
        "leaderless.dynamo = { r = 1, w = 1 }",
        [Condition.EVERY_DISK],
        None,
        [Reason.PARTIAL_QUORUMS],
    ),
    "sloppy": (
        "leaderless",
        'leaderless.dynamo.quorum = "sloppy"',
        [DISKS],
        None,
        [Reason.SLOPPY_QUORUM],
    ),
    "regional": ("leaderless", REGIONAL, [DISKS], None, [Reason.REGIONAL_QUORUMS]),
}


@pytest.mark.quick_cases("raft-cas-deletes", "lww")
@pytest.mark.parametrize("name", CASES)
def test_the_conditions_and_reasons_fit_the_setup(tmp_path: Path, name: str) -> None:
    family, lines, *expected = CASES[name]
    [run] = simulate_text(tmp_path, SCENARIO.format(side=family, lines=lines))
    own = run.sides[family].guarantees
    for guarantee, terms in zip(
        (own.durability, own.updates, own.freshness), expected, strict=True
    ):
        assert terms is None or [*guarantee.conditions, *guarantee.reasons] == terms
    freshness = run.sides[family].findings.get("freshness")
    if freshness and freshness.is_guaranteed:
        assert own.freshness.answer is not Answer.NO


STANDBYS = 'cluster.leader = "primary_backup"\nleader.primary_backup = '
LEAVE = 'fault = [{ kind = "leave", at = "0.2s", target = "follower" }]\n'
COPIES = {
    "raft-3": ("leader", "cluster.nodes = 3", Copies(2, 2)),
    "raft-5": ("leader", "cluster.nodes = 5", Copies(3, 3)),
    "raft-shrinks": ("leader", "cluster.nodes = 4\n" + LEAVE, Copies(2, 2)),
    "raft-unsynced": ("leader", 'cluster.sync = "off"', Copies(3, 0)),
    "sharded": (
        "leader",
        'cluster = { nodes = 5, leader = "sharded" }\nleader.sharded.replicas = 3',
        Copies(2, 2),
    ),
    "sync": ("leader", STANDBYS + '{ mode = "sync" }', Copies(5, 5)),
    "sync-removes": (
        "leader",
        STANDBYS + '{ mode = "sync", remove_standby_after = "1s" }',
        Copies(3, 3),
    ),
    "arbiter": ("leader", "cluster.nodes = 2\n" + STANDBYS + "{ arbiter = true }", Copies(1, 1)),
    "multi-leader": ("leader", 'cluster.leader = "multi_leader"', Copies(1, 1)),
    "w1": ("leaderless", "leaderless.dynamo.w = 1", Copies(1, 1)),
    "w3": ("leaderless", "leaderless.dynamo.w = 3", Copies(3, 3)),
    "level-one": ("leaderless", 'workload.consistency.leaderless.put = "one"', Copies(1, 1)),
    "paxos": ("leaderless", "leaderless.dynamo.w = 1\n" + LWW + CAS, Copies(2, 2)),
    "vnodes": ("leaderless", 'cluster.leaderless = "like:riak"', Copies(1, 0)),
    "epaxos": ("leaderless", 'cluster = { nodes = 5, leaderless = "epaxos" }', Copies(3, 3)),
}


@pytest.mark.quick_cases("w1")
@pytest.mark.parametrize("name", COPIES)
def test_durability_says_how_many_disks_have_a_write(tmp_path: Path, name: str) -> None:
    family, lines, copies = COPIES[name]
    [run] = simulate_text(tmp_path, SCENARIO.format(side=family, lines=lines))
    durability = run.sides[family].guarantees.durability
    assert durability.copies == copies
    assert (Condition.EVERY_DISK in durability.conditions) == (copies.nodes == 1)


def test_several_runs_have_the_fewest_copies_of_any() -> None:
    two, three = (Guarantee((DISKS,), copies=Copies(count, count)) for count in (2, 3))
    assert weakest([three, Guarantee(), two]) == two
    assert weakest([three, Guarantee((DISKS,))]).copies is None


def test_a_reason_outweighs_every_condition() -> None:
    conditional = Guarantee((Condition.CLOCKS_AGREE, DISKS))
    absent = Guarantee(reasons=(Reason.FAILOVER,))
    assert weakest([Guarantee(), conditional]) == conditional
    assert weakest([conditional, absent]) == absent


def test_the_wording_of_each_answer() -> None:
    assert str(Guarantee()) == "yes"
    assert str(Guarantee((DISKS,), copies=Copies(2, 2))) == "yes, on 2 disks"
    assert str(Guarantee((DISKS,), copies=Copies(2, 1))) == "yes, on 2 nodes, but only 1 disk"
    assert str(Guarantee((DISKS,))) == "yes, on an unknown number of disks"
    one_copy = Guarantee((Condition.EVERY_DISK,), copies=Copies(1, 1))
    assert str(one_copy) == "only if no disk is lost (on 1 disk)"
    unsynced = Guarantee((Condition.NO_POWER_LOSS, DISKS), copies=Copies(2, 0))
    assert str(unsynced) == "only if there is no power outage (on 2 nodes, but no disk)"
    assert str(Guarantee(reasons=(Reason.PARTIAL_QUORUMS,))) == "no, because R + W ≤ N"
    assert all(Guarantee((condition,)).detail for condition in Condition)
    assert all(Guarantee(reasons=(r,)).detail for r in Reason if r is not Reason.UNRECORDED)


def test_the_conditions_that_an_earlier_run_did_not_record_are_unknown() -> None:
    side: SideFindings = read_findings(RELEASE_0_11 / "run").sides["leader"]
    assert side.guarantees.durability == Guarantee((Condition.UNRECORDED,))
