"""Each error in a fault or expectation is reported in one line, with its location."""

import tomllib

import pytest

from replication.plan.scenario import read_scenario
from tests.support.scenarios import VALID_SCENARIO, validation_errors

FAULT = '[[fault]]\nkind = "kill"\nat = "2s"\ntarget = "n1"\n'
PARTITION = '[[fault]]\nkind = "partition"\nat = "2s"\n'


TARGETS = (
    "leader, follower, nearest-follower, leader-region, leader-zone, random, all, "
    "minority-with-leader, majority, previous, "
    "first-replica-of:KEY, coordinator-of:KEY"
)
SPARES = "[cluster]\nspares = 1\n"
FAULTS = [
    (FAULT.replace('kind = "kill"\n', ""), ".kind: missing, expected "),
    (FAULT.replace("kill", "kil"), '.kind: "kil" is unknown; did you mean "kill"?'),
    (FAULT.replace('at = "2s"\n', ""), ".at: missing, expected the time after the start"),
    (FAULT.replace("2s", "-1s"), '.at: "-1s" is negative, expected 0s or more'),
    (
        FAULT.replace("2s", "9s"),
        ".at: 9s is too late for a fault, expected less than run.duration = 8s",
    ),
    (FAULT + 'until = "1s"', ".until: 1s is not after at = 2s"),
    (FAULT + 'for = "0s"', '.for: "0s" is too short, expected more than 0s'),
    (
        FAULT + 'for = "7s"',
        ".for: the fault ends at 9s, after the end of the load (run.duration = 8s); "
        "omit `for` and `until` to heal it after the last request",
    ),
    (FAULT + 'for = "1s"\nuntil = "3s"', ".until: both `for` and `until` are set"),
    (
        FAULT.replace("2s", "0s") + 'for = "1s"',
        ".for: the fault ends at 1s, within the warm-up, which is not measured (run.warmup = 1s)",
    ),
    (
        FAULT.replace("kill", "restart") + 'for = "1s"',
        '.for: a restart has no duration; to keep the node down, use kind = "stop"',
    ),
    (FAULT.replace('target = "n1"\n', ""), f".target: missing, expected n1 to n5, {TARGETS}"),
    (FAULT.replace("n1", "n9"), '.target: "n9" is not a node'),
    (
        FAULT.replace("n1", "folower"),
        '.target: "folower" is not a node; did you mean "follower"?',
    ),
    (FAULT.replace("n1", "zzz"), f'.target: "zzz" is not a node, expected n1 to n5, {TARGETS}'),
    (
        PARTITION + 'target = "all"',
        '.target: "all" leaves no node on the other side of the partition',
    ),
    (FAULT.replace("n1", "n1,n9"), '.target: "n9" is not a node'),
    (FAULT.replace('"n1"', '["n1", "n1"]'), ".target: the target lists the same name twice"),
    (
        FAULT.replace("n1", "c1"),
        '.target: "c1" is a client, which is a valid target only for kind = "delay"',
    ),
    (
        FAULT.replace("n1", "minority-with-leader")
        + "[cluster]\nnodes = 2\n[leaderless.dynamo]\nn=2",
        '.target: "minority-with-leader" needs 3 nodes or more, but cluster.nodes is 2',
    ),
    (
        PARTITION + 'target = "majority"\n[cluster]\nnodes = 2\n[leaderless.dynamo]\nn=2',
        '.target: "majority" of 2 leaves no node on the other side of the partition',
    ),
    (FAULT + 'side = "follower"', '.side: "follower" is unknown, expected "leader" or'),
    (
        FAULT.replace('"n1"', '{ leader = "n1", leaderless = "n2" }') + 'side = "leader"',
        ".target: expected one target, since the fault applies only to the leader-based cluster",
    ),
    (
        '[[fault]]\nkind = "transfer"\nat = "2s"\nside = "leaderless"',
        ".side: a leaderless cluster has no leadership to transfer",
    ),
    (
        '[[fault]]\nkind = "transfer"\nat = "2s"\ntarget = "n1,n2"',
        '.target: "n1,n2" is more than one node, expected one for kind = transfer',
    ),
    (
        '[[fault]]\nkind = "join"\nat = "2s"',
        '.kind: "join" needs a spare node, but cluster.spares is 0',
    ),
    (
        '[[fault]]\nkind = "join"\nat = "2s"\ntarget = "n1"\n' + SPARES,
        ".target: only a spare node can join, expected n6",
    ),
    (
        FAULT.replace("kill", "replace")
        + "[cluster]\nnodes = 1\nspares = 1\n[leaderless.dynamo]\nn=1\nr=1\nw=1",
        '.kind: the only node cannot be replaced; use "join" and then "leave"',
    ),
    (
        FAULT.replace("kill", "replace"),
        '.kind: "replace" needs a spare node, but cluster.spares is 0',
    ),
    (
        FAULT.replace("kill", "replace").replace("n1", "n1,n2") + SPARES,
        '.target: "n1,n2" is more than one node, expected one for kind = replace',
    ),
    (
        FAULT.replace("kill", "replace").replace('target = "n1"', "") + SPARES,
        f".target: missing, expected n1 to n5, {TARGETS}",
    ),
    (
        FAULT.replace("n1", "n6") + SPARES,
        ".target: n6 is a spare node that has not yet joined at that time",
    ),
    (FAULT.replace("kill", "leave").replace("n1", "all"), '.target: "all" is more than one node'),
    (
        FAULT.replace("n1", "first-replica-of:hot"),
        '.target: "hot" is not a key of the workload, expected k0001 to k0020',
    ),
    (
        FAULT.replace('"n1"', '{ leader = "leader" }'),
        ".target.leaderless: missing, expected a target for each cluster",
    ),
    (FAULT + "loss = 0.5", '.loss: applies only to kind = "loss", not to kill'),
    (FAULT.replace("kill", "loss"), ".loss: missing, expected the fraction of messages to drop"),
    (
        FAULT.replace("kill", "delay"),
        '.delay: missing, expected the delay of each message, such as "100ms"',
    ),
    (
        FAULT.replace("kill", "delay") + "delay = 100",
        '.delay: 100 has no unit, write "100s" or "100ms"',
    ),
    (FAULT.replace("kill", "duplicate"), ".duplicate: missing, expected the fraction of messages"),
    (FAULT.replace("kill", "reorder"), ".reorder: missing, expected the fraction of messages"),
    (FAULT.replace("kill", "jitter"), ".jitter: missing, expected the longest delay of a message"),
    (FAULT.replace("kill", "bandwidth"), ".bandwidth: missing, expected the limit per link, such"),
    (
        FAULT.replace("kill", "bandwidth") + 'bandwidth = "64"',
        '.bandwidth: "64" is not a bandwidth, expected text such as "64KB/s"',
    ),
    (
        FAULT.replace("kill", "bandwidth") + 'bandwidth = "1B/s"',
        '.bandwidth: "1B/s" is out of range, expected "1KB/s" to "10GB/s"',
    ),
    (
        FAULT.replace("kill", "reorder") + 'reorder = 0.1\nhold = "0s"',
        '.hold: "0s" delays no message, expected more than 0s',
    ),
    (
        FAULT.replace("kill", "duplicate").replace("n1", "c1") + "duplicate = 0.1",
        '.target: "c1" is a client, which is a valid target only for '
        'kind = "delay", "jitter" or "loss"',
    ),
    (FAULT.replace("kill", "clock"), '.offset: missing, expected offset = "2s" or drift_ppm = 500'),
    (
        FAULT.replace("kill", "clock") + 'drift_ppm = 5\nstrobe = "1s"',
        ".strobe: strobe switches a clock offset on and off, but no offset is set",
    ),
    (FAULT.replace("kill", "clock") + 'offset = "--2s"', '.offset: "-2s" is negative'),
    (FAULT.replace("kill", "clock") + "drift_ppm = 999999", ".drift_ppm: 999999 is too large"),
    (FAULT.replace("kill", "disk"), '.effect: missing, expected "slow", "stall", "full" or'),
    (FAULT.replace("kill", "disk") + 'effect = "slow"', ".delay: missing, expected the extra time"),
    (
        FAULT.replace("kill", "disk") + 'effect = "stall"\ndelay = "1s"',
        '.delay: applies only to effect = "slow", not to "stall"',
    ),
    (
        FAULT.replace("kill", "disk") + 'effect = "full"\ntorn = true',
        '.torn: applies only to effect = "lose-unsynced", not to "full"',
    ),
    (PARTITION, '.shape: missing, expected "isolate", "halves", "minority-with-leader", "nodes"'),
    (
        PARTITION + 'target = "n1"\ndirection = "inbound"',
        '.direction: applies only to shape = "one-way", not to "isolate"',
    ),
    (
        PARTITION + 'shape = "bridge"\ntarget = "minority-with-leader"',
        '.target: "minority-with-leader" is more than one node, expected one for shape = "bridge"',
    ),
    (PARTITION + 'shape = "isolate"', f".target: missing, expected n1 to n5, {TARGETS}"),
    (
        PARTITION + 'sides = [["n1", "n2"], ["n2"]]',
        ".sides[2]: this side is part of another side, so it separates nothing",
    ),
    (
        PARTITION + 'sides = [["n1", "n2", "n4", "n5"], ["n2", "n3", "n4", "n5"], ["n1", "n3"]]',
        ".sides: every two nodes share a side, expected two that do not",
    ),
    (PARTITION + 'sides = [["n1", "n1"]]', '.sides: "n1" is twice on one side'),
    (
        PARTITION + 'sides = [["n1"], []]',
        ".sides[2]: this side is empty, expected at least one node or client",
    ),
    (
        PARTITION + 'sides = [["n1", "n2", "n3", "n4", "n5"]]',
        ".sides: all nodes are on one side, expected two sides",
    ),
    (
        PARTITION + 'sides = [["n1", "x1"]]',
        '.sides[1]: "x1" is neither a node (n1 to n5) nor a client (c1 to c4)',
    ),
    (PARTITION + "sides = [[1]]", ".sides[1][1]: 1 is a number, expected text"),
    (
        PARTITION + 'shape = "halves"\ntarget = "n1"',
        '.target: applies only to shape = "isolate", "one-way", "minority-with-leader" or "bridge"',
    ),
    (
        PARTITION + 'shape = "halves"\nsides = [["n1"]]',
        '.sides: applies only to shape = "nodes", not to "halves"',
    ),
    (
        PARTITION
        + 'shape = "minority-with-leader"\n[cluster]\nnodes = 2\n[leaderless.dynamo]\nn=2',
        '.shape: "minority-with-leader" needs 3 nodes or more, but cluster.nodes is 2',
    ),
]


@pytest.mark.long
@pytest.mark.parametrize(("text", "line"), FAULTS, ids=[line for _, line in FAULTS])
def test_errors_in_faults_are_reported(text: str, line: str) -> None:
    found = validation_errors(VALID_SCENARIO + text)
    assert len(found) == 1
    assert found[0].startswith(f"fault[1]{line}")


EXPECT = "[[expect]]\n"
EXPECTATIONS = [
    ("", ": expected either `check` or `measure`, but neither is set"),
    (
        'check = "durability"\nmeasure = "known.a"\nbelow = 1',
        ": expected either `check` or `measure`, but both are set",
    ),
    ('check = "durabilty"', '.check: "durabilty" is not a check; did you mean "durability"?'),
    (
        'check = "xyz"',
        '.check: "xyz" is not a check; `replication checks` lists them',
    ),
    ('check = "durability"\nbelow = 1', ".below: applies only to a metric, not to a check"),
    (
        'check = "durability"\nverdict = "unknown"',
        '.verdict: "unknown" is unknown, expected "valid" or "violated"',
    ),
    ('measure = "known.a"', ": the metric has no bound, expected below, above or equals"),
    ('measure = "other.a"\nbelow = 1', '.measure: "other.a" is not a metric'),
    ('measure = "known.a"\nbelow = "1s"', '.below: "1s" is text, expected a number'),
    ('measure = "known.a_ns"\nbelow = "1"', '.below: "1" is not a duration, expected'),
    ('measure = "known.a"\nbelow = true', ".below: true is a boolean"),
    (
        'measure = "known.a"\nequals = 1\nbelow = 2',
        ".equals: `equals` cannot be combined with `below` or `above`",
    ),
    ('measure = "known.a"\nbelow = 1\nverdict = "valid"', ".verdict: applies only to a check"),
    ('side = "leaders"\ncheck = "durability"', '.side: "leaders" is unknown; did you mean'),
    (
        'check = "durability"\nwhen = { run.seed = 1 }',
        '.when.run: unknown key, expected "leader", "leaderless" or "workload"',
    ),
    (
        'check = "durability"\nwhen = { workload.mx = 1 }',
        '.when.workload.mx: unknown key; did you mean "mix"?',
    ),
    (
        'check = "durability"\nwhen = { leaderless.dynamo.versions = "lwv" }',
        '.when.leaderless.dynamo.versions: "lwv" is unknown; did you mean "lww"?',
    ),
    (
        'check = "durability"\nwhen = { leader.raft.heartbet = "1s" }',
        '.when.leader.raft.heartbet: unknown key; did you mean "heartbeat"?',
    ),
    (
        'check = "durability"\nwhen = { leader = "raft" }',
        '.when.leader: "raft" is text, expected a table',
    ),
]


@pytest.mark.parametrize(("text", "line"), EXPECTATIONS, ids=[line for _, line in EXPECTATIONS])
def test_errors_in_expectations_are_reported(text: str, line: str) -> None:
    found = validation_errors(VALID_SCENARIO + EXPECT + text)
    assert len(found) == 1
    assert found[0].startswith(f"expect[1]{line}")


def test_membership_changes_are_validated_in_time_order() -> None:
    joins = '[[fault]]\nkind = "join"\nat = "2s"\n'
    later = '[[fault]]\nkind = "leave"\nat = "3s"\ntarget = "n6"\n'
    assert not validation_errors(VALID_SCENARIO + "[cluster]\nspares = 1\n" + joins + later)
    after = '[[fault]]\nkind = "kill"\nat = "4s"\ntarget = "n6"\n'
    (found,) = validation_errors(VALID_SCENARIO + "[cluster]\nspares = 1\n" + joins + later + after)
    assert found == "fault[3].target: n6 has already left the cluster at that time"
    (found,) = validation_errors(
        VALID_SCENARIO + "[cluster]\nspares = 1\n" + joins + joins.replace("2s", "3s")
    )
    assert found == "fault[2].kind: other faults use all spare nodes (cluster.spares = 1)"


@pytest.mark.parametrize("target", ['"majority "', '[" n1", "n2"]', '" leader"'])
def test_spaces_around_a_target_are_ignored(target: str) -> None:
    plans = [
        read_scenario(tomllib.loads(VALID_SCENARIO + FAULT.replace('"n1"', text)), "x", "x").plan
        for text in (target, target.replace(" ", ""))
    ]
    assert plans[0].faults == plans[1].faults
