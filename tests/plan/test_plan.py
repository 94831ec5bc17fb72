"""Plans as a whole: from files and overrides, through JSON and back, as a schedule and as text."""

import json
import pickle
import tomllib
from pathlib import Path

import pytest

from replication.errors import ConfigError
from replication.history import OperationKind
from replication.plan.describe import describe
from replication.plan.faults import schedule
from replication.plan.load import load_scenario, read_plan
from replication.plan.model import Route
from replication.plan.plan import Plan
from replication.plan.scenario import make_plan, read_scenario
from replication.protocol import Family

SCENARIO = """
title = "A bit of everything"
question = "Does it all arrive?"
[run]
duration = "6s"
warmup = "500ms"
seed = 11
[cluster]
sync = "off"
[leader.raft]
heartbeat = "20ms"
[leaderless.dynamo]
versions = "lww"
[workload]
clients = 7
placement = ["n2", "n4"]
route = "pinned"
keys = { count = 10, pick = "hotspot", hot_keys = 0.3 }
arrival = { kind = "closed", think = "5ms" }
context = false
consistency = { leader = { get = "local" } }
replicas = { get = 1, put = 3 }
[[fault]]
kind = "loss"
at = "3s"
loss = 0.1
target = "all"
[[fault]]
kind = "pause"
at = "1s"
until = "3s"
target = "coordinator-of:k0001"
[[fault]]
kind = "restart"
at = "3s"
target = "follower"
[[fault]]
kind = "partition"
at = "4s"
for = "1s"
sides = [["n1"], ["n2", "n3"]]
[[fault]]
kind = "delay"
at = "4500ms"
delay = "10ms"
jitter = "5ms"
target = { leader = "leader", leaderless = "random" }
[[expect]]
check = "durability"
[[expect]]
side = "leader"
measure = "failovers.0.write_outage_ns"
below = "1.5s"
above = 10
[[expect]]
side = "leaderless"
check = "durability"
verdict = "violated"
when = { leaderless.dynamo.versions = "lww", leader.raft.heartbeat = "0.02s" }
[[expect]]
side = "leaderless"
check = "conflicts"
when = { leaderless.dynamo.versions = "dvv" }
"""


@pytest.fixture
def path(tmp_path: Path) -> Path:
    path = tmp_path / "everything.toml"
    path.write_text(SCENARIO)
    return path


def planned(path: Path, *overrides: str) -> Plan:
    return make_plan(load_scenario(path, overrides))


def test_the_plan_has_the_values_of_the_scenario(path: Path) -> None:
    plan = planned(path)
    assert (plan.name, plan.seed, plan.sync) == ("everything", 11, "off")
    assert plan.timing.duration_ns == 6_000_000_000
    assert [client.home for client in plan.clients] == ["n2", "n4", "n2", "n4", "n2", "n4", "n2"]
    assert {client.route for client in plan.clients} == {Route.PINNED}
    assert {client.think_ns for client in plan.clients} == {5_000_000}
    assert plan.backends[Family.LEADER].path == "leader.raft:backend"
    assert plan.backends[Family.LEADER].settings.heartbeat_ns == 20_000_000
    assert plan.backends[Family.LEADERLESS].settings.versions == "lww"
    assert tuple(plan.keys()) == tuple(f"k{rank:04d}" for rank in range(1, 11))


def test_faults_are_numbered_in_order_of_time(path: Path) -> None:
    faults = planned(path).faults
    assert [(fault.number, fault.kind.value, fault.at_ns // 1_000_000) for fault in faults] == [
        (1, "pause", 1000),
        (2, "loss", 3000),
        (3, "restart", 3000),
        (4, "partition", 4000),
        (5, "delay", 4500),
    ]
    assert faults[3].until_ns == 5_000_000_000
    assert faults[1].until_ns is None
    # A leader cluster has no coordinator per key, so each side resolves that target separately.
    assert [fault.shared_target for fault in faults] == [False, True, True, True, False]


def test_the_schedule_heals_before_it_injects_and_heals_everything(path: Path) -> None:
    steps = [
        (step.at_ns // 1_000_000, step.action.value, step.fault.number)
        for step in schedule(planned(path), Family.LEADER)
    ]
    assert steps == [
        (1000, "inject", 1),
        (3000, "heal", 1),
        (3000, "inject", 2),
        (3000, "inject", 3),
        (4000, "inject", 4),
        (4500, "inject", 5),
        (5000, "heal", 4),
        (6000, "heal", 2),
        (6000, "heal", 5),
    ]


def test_consistency_levels_apply_only_to_their_side(path: Path) -> None:
    plan = planned(path)
    assert plan.consistency(Family.LEADER, OperationKind.GET) == "local"
    assert plan.consistency(Family.LEADERLESS, OperationKind.GET) is None
    assert plan.replicas(Family.LEADERLESS, OperationKind.PUT) == 3
    assert plan.replicas(Family.LEADER, OperationKind.PUT) == 0

    def requested(family: Family | None) -> set[tuple[str, str | None, int, bool]]:
        operations = plan.operations("c1", family)
        return {
            (step.kind.value, step.consistency, step.replicas, step.with_context)
            for _, step in zip(range(100), operations, strict=False)
        }

    assert requested(Family.LEADER) == {("get", "local", 0, False), ("put", None, 0, False)}
    assert requested(Family.LEADERLESS) == {("get", None, 1, False), ("put", None, 3, False)}
    assert requested(None) == {("get", None, 0, False), ("put", None, 0, False)}


def test_an_unknown_client_is_refused(path: Path) -> None:
    with pytest.raises(ValueError, match="c8"):
        planned(path).operations("c8")


def test_expectations_apply_where_their_settings_do(path: Path) -> None:
    found = [
        (
            expectation.place,
            expectation.side.value,
            expectation.check or expectation.measure,
            expectation.verdict,
            expectation.below,
        )
        for expectation in planned(path).expectations
    ]
    assert found == [
        ("expect[1]", "leader", "durability", "valid", None),
        ("expect[1]", "leaderless", "durability", "valid", None),
        ("expect[2]", "leader", "failovers.0.write_outage_ns", None, 1_500_000_000),
        ("expect[3]", "leaderless", "durability", "violated", None),
    ]
    other = planned(path, "leaderless.dynamo.versions=dvv").expectations
    assert [entry.place for entry in other] == ["expect[1]", "expect[1]", "expect[2]", "expect[4]"]
    slow = planned(path, "leader.raft.heartbeat=50ms").expectations
    assert [entry.place for entry in slow] == ["expect[1]", "expect[1]", "expect[2]"]


def written_and_read(plan: Plan, folder: Path) -> Plan:
    file = folder / "plan.json"
    file.write_text(json.dumps(plan.to_json({"replication": "0.1.0"})))
    return read_plan(file)


def test_a_plan_survives_its_file_and_pickle(path: Path, tmp_path: Path) -> None:
    plan = make_plan(load_scenario(path, ["leaderless.dynamo.w=1"]), seed=5)
    record = plan.to_json({"replication": "0.1.0"})
    assert record["versions"] == {"replication": "0.1.0"}
    assert record["backends"]["leaderless"]["settings"]["w"] == 1
    again = written_and_read(plan, tmp_path)
    assert again == plan
    assert again.seed == 5
    assert pickle.loads(pickle.dumps(plan)) == plan


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("{", "plan.json: Input data was truncated"),
        ("[]", "plan.json: Expected `object`, got `array`"),
        ("{}", "plan.json: Object missing required field `format`"),
        ('{"format": 1, "name": "x", "seed": 1}', "Object missing required field `scenario`"),
        ('{"format": 1, "name": "x", "seed": -1, "scenario": {}}', "Expected `int` >= 0"),
        ('{"format": 1, "name": "x", "seed": 1, "scenario": []}', "Expected `object`, got `array`"),
    ],
)
def test_an_invalid_plan_file_is_refused_with_the_reason(
    text: str, expected: str, tmp_path: Path
) -> None:
    file = tmp_path / "plan.json"
    file.write_text(text)
    with pytest.raises(ConfigError) as caught:
        read_plan(file)
    assert expected in str(caught.value)


def test_the_seed_of_the_scenario_is_the_default(path: Path) -> None:
    scenario = load_scenario(path)
    assert make_plan(scenario).seed == 11
    assert make_plan(scenario, seed=0).seed == 0
    with pytest.raises(ValueError, match="seed is -1"):
        make_plan(scenario, seed=-1)


EXPLICIT = """
title = "A failure, shrunk"
question = "Is it still there?"
[run]
duration = "2s"
warmup = "0s"
[workload]
kind = "explicit"
clients = 2
[[workload.operation]]
client = "c2"
at = "100ms"
kind = "put"
key = "b"
value = "1"
[[workload.operation]]
client = "c1"
kind = "compare-and-set"
key = "a"
value = "2"
expected = "1"
[[workload.operation]]
client = "c2"
at = "100ms"
kind = "get"
key = "b"
"""


def test_listed_operations_are_done_as_listed(tmp_path: Path) -> None:
    path = tmp_path / "shrunk.toml"
    path.write_text(EXPLICIT)
    plan = planned(path)
    assert plan.keys() == ("a", "b")
    second = list(plan.operations("c2"))
    assert [(op.sequence, op.due_ns, op.kind.value, op.value) for op in second] == [
        (1, 100_000_000, "put", "1"),
        (2, 100_000_000, "get", None),
    ]
    (first,) = plan.operations("c1")
    assert (first.due_ns, first.expected, first.value) == (None, "1", "2")
    assert written_and_read(plan, tmp_path) == plan


def test_a_plan_can_be_described(path: Path) -> None:
    assert describe(planned(path)) == [
        "Does it all arrive?",
        "Each cluster has 5 nodes, n1 to n5; writes are not synced to disk, so a power loss "
        "may lose them.",
        "Leader-based cluster: raft with heartbeat = 20ms.",
        'Leaderless cluster: dynamo with versions = "lww".',
        "7 clients: 4 at n2, 3 at n4. They never fail over to another node.",
        "For 6s (the first 500ms not measured) each client starts an operation "
        "5ms after its previous "
        "one has "
        "ended: 50% get, 50% put on 10 keys, 80% of the operations on the first 30%.",
        "Every value is unique, with at least 64 bytes; writes are blind (they carry no "
        "causal context).",
        "Levels requested from the leader-based cluster: get at local.",
        "Levels requested from the leaderless cluster: get with 1 replica, put with 3 replicas.",
        "At 1s: pause the leader (SIGSTOP); resume it at 3s. "
        "Leaderless cluster: the coordinator of k0001.",
        "At 3s: drop 10% of the messages on every link between nodes; heal after the last request.",
        "At 3s: stop a follower cleanly and restart it immediately. "
        "Leaderless cluster: the same node.",
        "At 4s: partition the network into n1 | n2, n3 | all others "
        "(clients stay with their node); heal at 5s.",
        "At 4.5s: delay messages by 10ms to 15ms on every link of the leader to other nodes; "
        "heal after the last request. Leaderless cluster: a random node.",
        "Warning: fault[4].sides omits n4, n5, which it therefore partitions from all listed "
        "nodes; for a partial partition, let sides overlap.",
        "expect[4] is not evaluated: its `when` condition does not match.",
        "At 6s the load ends: after the last request, all faults are healed, "
        "the replicas have up to 5s to converge, "
        "and every used key is read back.",
        "Expected of the leader-based cluster: durability is valid.",
        "Expected of the leaderless cluster: durability is valid.",
        "Expected of the leader-based cluster: write outage after the fault is above 10ns and "
        "below 1.5s.",
        "Expected of the leaderless cluster: durability is violated.",
    ]


FAULTS = """
title = "Faults"
question = "What can go wrong?"
[run]
duration = "9s"
[cluster]
spares = 1
[workload]
arrival = { kind = "closed" }
"""
DESCRIPTIONS = [
    (
        'kind = "wipe"\ntarget = "all"',
        "kill all nodes and wipe the disk; restart them without data",
    ),
    ('kind = "join"', "start the spare node n6 and add it to the cluster."),
    ('kind = "leave"\ntarget = "follower"', "remove a follower from the cluster. Leaderless"),
    ('kind = "replace"\ntarget = "n2"', "kill n2 permanently and replace it with n6."),
    ('kind = "transfer"', "transfer the leadership. Leader-based cluster only."),
    (
        'kind = "partition"\nshape = "one-way"\ntarget = "leader"',
        "drop all messages to the leader, but not those from it (clients stay with their node); "
        "heal",
    ),
    (
        'kind = "partition"\nshape = "bridge"',
        "partition the nodes into two halves, with one node in the middle connected to both "
        "(clients",
    ),
    (
        'kind = "bandwidth"\nbandwidth = "1.5MB/s"\ntarget = "n1"',
        "limit the bandwidth to 1.5MB/s on every link",
    ),
    (
        'kind = "loss"\nloss = 0.1\ntarget = "c1"',
        "drop 10% of the messages on every link of c1 to the",
    ),
    (
        'kind = "clock"\noffset = "-2s"\nstrobe = "50ms"\ndrift_ppm = 10\ntarget = "n1,n2"',
        "set the wall clock of n1, n2 2s behind, on and off every 50ms and make the clocks of",
    ),
    (
        'kind = "disk"\neffect = "lose-unsynced"\ntorn = true\ntarget = "minority-with-leader"',
        "cut the power of a minority with the leader and discard unsynced writes, leaving a torn",
    ),
    (
        'kind = "disk"\neffect = "slow"\ndelay = "5ms"\ntarget = "n1"',
        "slow every sync of n1 by 5ms",
    ),
    ('kind = "kill"\nside = "leaderless"\ntarget = "n1"', "kill n1 (SIGKILL); restart it after"),
]


@pytest.mark.parametrize(("table", "expected"), DESCRIPTIONS)
def test_every_kind_of_fault_can_be_described(table: str, expected: str, tmp_path: Path) -> None:
    raw = tomllib.loads(f'{FAULTS}[[fault]]\nat = "2s"\n{table}\n')
    plan = read_scenario(raw, "faults", "faults.toml").plan
    (sentence,) = [sentence for sentence in describe(plan) if sentence.startswith("At 2s: ")]
    assert sentence.startswith(f"At 2s: {expected}"), sentence
    assert not any(note.is_warning for note in plan.notes)
    assert written_and_read(plan, tmp_path) == plan
