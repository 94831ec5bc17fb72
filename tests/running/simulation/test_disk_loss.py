"""The disk loss phase finds a node that does not get its data back; wipes cause no false alarm."""

import pytest

from leader.multi_leader.invariants import CertifiedInvariants
from leader.raft.progress import Progress
from leader.raft.settings import RaftSettings
from replication.experiments.fuzz.seeds import find_failure
from replication.plan.scenario import read_scenario
from replication.protocol import MILLISECOND_NS, Family
from replication.running.simulation import disk_loss
from replication.running.simulation.cluster import VirtualCluster
from replication.running.simulation.execute import simulate
from replication.running.simulation.node import VirtualNode
from replication.v1 import storage_pb2

SEED = 5  # its backup is taken in the middle of the load


def run(loss, system="raft", nodes=3, duration="600ms", faults=(), network=()):
    tables = {
        "title": "Disk loss",
        "question": "Does the node get its data back?",
        "run": {"duration": duration, "warmup": "0s", "side": "leader", "seed": SEED},
        "cluster": {"nodes": nodes, "leader": system},
        "workload": {
            "clients": 2,
            "keys": {"count": 4},
            "mix": {"put": 0.8, "delete": 0.2},
            "arrival": {"kind": "open", "rate": "30/s"},
        },
        "simulation": {"checks": {"disk_loss": loss}, "network": dict(network)},
        "fault": [*faults],
    }
    return simulate(read_scenario(tables, "loss", "loss").plan, Family.LEADER)


@pytest.fixture
def restarts(monkeypatch):
    """The number of records on the disk at each restart of a node."""
    counts, start = [], VirtualNode.start

    def count_and_start(node):
        if node.incarnation:
            counts.append(node.disk.record_count)
        start(node)

    monkeypatch.setattr(VirtualNode, "start", count_and_start)
    return counts


@pytest.mark.parametrize("loss", ["wipe", "restore"])
@pytest.mark.parametrize("system", ["raft", "sharded", "primary_backup", "multi_leader"])
def test_a_node_gets_its_data_back(system, loss, restarts):
    assert find_failure(run(loss, system)) is None
    assert (restarts[0] == 0) == (loss == "wipe")


@pytest.mark.parametrize("system", ["raft", "sharded", "multi_leader"])
def test_the_only_copy_is_not_wiped(system, restarts):
    assert find_failure(run("wipe", system, nodes=1)) is None
    assert not restarts


def test_the_phase_is_not_part_of_the_history():
    assert run("restore").history == run("off").history


RESTART = {"kind": "kill", "target": "n1", "at": "400ms", "for": "150ms"}
DELAY = {"kind": "delay", "target": "all", "at": "450ms", "delay": "600ms"}


@pytest.mark.parametrize(
    ("faults", "network", "wait_ms"),
    [
        ([RESTART], {"replay": 1.0}, 500),
        ([], {"reorder": 0.2, "reorder_hold": "900ms"}, 500),
        ([DELAY] * 5, {}, 2_500),  # the delays of overlapping faults add up
    ],
)
def test_the_disk_is_lost_only_after_old_messages_have_arrived(
    faults, network, wait_ms, monkeypatch
):
    """One may be a forwarded write, which would change a key during the phase."""
    wiped_ns, wipe = [], VirtualCluster.wipe

    async def note_and_wipe(cluster, node):
        wiped_ns.append(cluster.world.now_ns)
        await wipe(cluster, node)

    monkeypatch.setattr(VirtualCluster, "wipe", note_and_wipe)
    simulated = run("wipe", "multi_leader", faults=faults, network=network)
    assert find_failure(simulated) is None
    assert wiped_ns[0] >= simulated.history.heal_ns + wait_ms * MILLISECOND_NS


@pytest.mark.long
@pytest.mark.parametrize("loss", ["wipe", "restore"])
def test_a_leader_that_trusts_old_acknowledgements_fails(loss, monkeypatch):
    monkeypatch.setattr(Progress, "has_lost_entries", lambda *_: False)
    simulated = run(loss)
    assert find_failure(simulated).check == disk_loss.CATCHES_UP
    assert simulated.history.problems


def test_replicas_that_converge_without_the_data_fail(monkeypatch):
    wipe = VirtualCluster.wipe

    async def wipe_all(cluster, chosen):
        others = sorted(cluster.world.nodes.keys() - {chosen})
        for node in (*others, chosen):
            await cluster.kill(node)
            await wipe(cluster, node)
        for node in others:
            await cluster.start_node(node)

    monkeypatch.setattr(VirtualCluster, "wipe", wipe_all)
    assert find_failure(run("wipe")).check == disk_loss.KEEPS_WRITES


def test_an_exception_in_the_phase_ends_it(monkeypatch):
    monkeypatch.setattr(Progress, "on_entries_lost", lambda *_: 1 / 0)
    assert find_failure(run("wipe")).check.startswith("ZeroDivisionError")


@pytest.mark.long
def test_splits_after_a_wipe_violate_no_invariant():
    faults = [
        {"kind": "wipe", "target": "follower", "at": "100ms", "for": "10ms"},
        {"kind": "split", "key": "k0002", "at": "1s"},
        {"kind": "split", "key": "k0003", "at": "1500ms"},
    ]
    simulated = run("off", "sharded", nodes=5, duration="2s", faults=faults)
    assert find_failure(simulated) is None
    assert all(fault.effective for fault in simulated.history.faults)


def test_a_version_may_be_overwritten_twice_only_after_a_wipe():
    checker = CertifiedInvariants(RaftSettings(), ["n1"], checks_reads=True)

    def acknowledge(sequence):
        write_id = storage_pb2.WriteId(client_id="c", sequence=sequence)
        put = storage_pb2.PutRequest(key="k", context=b"version", write_id=write_id)
        checker.replied("n1", put, storage_pb2.PutResponse())

    acknowledge(1)
    with pytest.raises(AssertionError, match="First committer wins"):
        acknowledge(2)
    checker.stopped("n1", wiped=True)
    acknowledge(3)
