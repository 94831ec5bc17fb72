"""In every protocol, a node that was emptied or restored from a backup gets all its data again."""

from copy import deepcopy

import pytest

from replication.analysis.analyse import analyse
from replication.history import Outcome
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from replication.running.simulation.node import VirtualNode

pytestmark = pytest.mark.long

SNAPSHOTS = {"snapshot_entries": 8, "snapshot_trailing_entries": 2}
SYSTEMS = {
    "raft": ("raft", {"priority": "n1"}),
    "raft-leader": ("raft", {"priority": "n3"}),
    "raft-snapshot": ("raft", {"priority": "n1", **SNAPSHOTS}),
    "sharded": ("sharded", {"split_at": "k3, k6", "sleep_after": "100ms"}),
    "sharded-splits": (
        "sharded",
        {"split_rate": 10, "count": "200ms", "ranges_max": 4, "sleep_after": "100ms", **SNAPSHOTS},
    ),
    "primary-backup": ("primary_backup", {"priority": "n1"}),
    "primary-backup-resync": ("primary_backup", {"priority": "n1", "log_records_max": 8}),
    "multi-leader": ("multi_leader", {}),
    "multi-leader-siblings": ("multi_leader", {"versions": "dvv", "topology": "ring"}),
    "certified": ("multi_leader", {"mode": "certified"}),
    "epaxos": ("epaxos", {}),
    "epaxos-snapshot": ("epaxos", {"checkpoint_commands": 8}),
    "dynamo": ("dynamo", {"anti_entropy": "500ms"}),
}
CORE_CASES = ["emptied-load", "restored-idle"]
NODES = ["n1", "n2", "n3"]
# The node is back before any peer suspects it.
LOSS = {"kind": "wipe", "target": "n3", "at": "2600ms", "for": "20ms"}
BACKUP = {"kind": "pause", "target": "n3", "at": "500ms", "for": "1ms"}
# The restored node begins a second successor of the process lifetime in its backup.
RESTART = {"kind": "kill", "target": "n3", "at": "600ms", "for": "20ms"}


def restore_instead_of_wiping(monkeypatch):
    """Let a pause copy the node's disk, and a wipe put that copy back."""
    pause, wipe, backups = VirtualNode.pause, VirtualNode.wipe, {}

    def pause_and_back_up(node):
        backups[node.name] = deepcopy(node.disk._spaces)
        pause(node)

    def wipe_and_restore(node):
        records = wipe(node)
        node.disk._spaces = deepcopy(backups[node.name])
        return records

    monkeypatch.setattr(VirtualNode, "pause", pause_and_back_up)
    monkeypatch.setattr(VirtualNode, "wipe", wipe_and_restore)


def record_statuses(monkeypatch):
    """Return the statuses of n3 after each turn of its last process, as the run fills them in."""
    start, end_turn, statuses = VirtualNode.start, VirtualNode._end_turn, []

    def start_and_reset(node):
        if node.name == "n3":
            statuses.clear()
        start(node)

    def end_turn_and_record(node, core, *arguments):
        end_turn(node, core, *arguments)
        if node.name == "n3":
            statuses.append(core.status())

    monkeypatch.setattr(VirtualNode, "start", start_and_reset)
    monkeypatch.setattr(VirtualNode, "_end_turn", end_turn_and_record)
    return statuses


def writes(has_load):
    """Yield the writes: through all nodes until 1.8 s, and again from 3.6 s on.

    With ``has_load``, n1 and n2 take writes in between. No write repairs the keys k0 to k19.
    """
    for number, at_ms in enumerate(range(100, 4000, 40)):
        is_between = 1800 <= at_ms < 3600
        if is_between and not has_load:
            continue
        key = f"k{number % 20}" if at_ms < 1800 else f"k{number % 10}-late"
        client = f"c{1 + number % (2 if is_between else 3)}"
        write = {"client": client, "at": f"{at_ms}ms", "kind": "put", "key": key}
        if number in (21, 22, 23):
            yield {**write, "kind": "delete"}
        elif number != 41:  # k1 and k3 stay deleted, and k2 is written again
            yield {**write, "value": f"v{number}"}


def simulate_loss(system, has_load, seed=1, faults=(BACKUP, RESTART, LOSS)):
    backend, settings = SYSTEMS[system]
    family = Family.LEADERLESS if backend in ("dynamo", "epaxos") else Family.LEADER
    scenario = {
        "title": "Lost data",
        "question": "Does the node get its data again?",
        "run": {"duration": "4s", "warmup": "0s", "settle": "4s", "seed": seed},
        "cluster": {"nodes": 3, family.value: backend},
        family.value: {backend: settings},
        "workload": {
            "kind": "explicit",
            "clients": 3,
            "placement": NODES,
            "operation": [*writes(has_load)],
        },
        "fault": list(faults),
    }
    plan = read_scenario(scenario, "lost-data", "lost-data.toml").plan
    return simulate(plan, family, closely=True)


def assert_all_nodes_have_the_data(result):
    history = result.history
    assert result.broken is None
    assert not history.problems
    assert sum(operation.outcome is Outcome.OK for operation in history.operations) > 40
    # This comparison precedes the final reads, which would repair Dynamo's keys.
    assert analyse(history).convergence.differing_at_end == []
    stored = {node: {} for node in NODES}
    for replica in history.contents:
        if live := {version.write_id for version in replica.versions if not version.tombstone}:
            stored[replica.node][replica.key] = live
    assert len(stored["n1"]) > 15
    assert stored["n3"] == stored["n2"] == stored["n1"]


@pytest.mark.core_cases(*(f"{system}-{case}" for system in SYSTEMS for case in CORE_CASES))
@pytest.mark.parametrize("has_load", [False, True], ids=["idle", "load"])
@pytest.mark.parametrize("is_restored", [False, True], ids=["emptied", "restored"])
@pytest.mark.parametrize("system", SYSTEMS)
def test_a_node_that_lost_data_gets_it_again(system, is_restored, has_load, monkeypatch):
    if is_restored:
        restore_instead_of_wiping(monkeypatch)
    statuses = record_statuses(monkeypatch)
    assert_all_nodes_have_the_data(simulate_loss(system, has_load))
    assert not statuses[-1].catching_up
    # A Dynamo node cannot tell what it lacks.
    if system != "dynamo":
        healthy = [status for status in statuses if status.serving and not status.catching_up]
        assert all(status.keys >= 18 for status in healthy)
