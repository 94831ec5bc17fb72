"""What a run waits for after its load, so that a correct cluster is not accused."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from replication.errors import InvalidRequest
from replication.experiments.fuzz.seeds import find_failure
from replication.history import Outcome, Phase
from replication.plan.scenario import read_scenario
from replication.protocol import SECOND_NS, Family
from replication.running.runner import execute
from replication.running.runner.convergence import compare_replicas, contents_with_former_members
from replication.running.runner.operator import Operator
from replication.running.simulation.execute import simulate
from replication.running.simulation.node import VirtualNode
from replication.system import not_serving_reason
from replication.v1 import control_pb2, event_pb2, storage_pb2


def run(*faults, nodes=3, settle="2s", **dynamo):
    tables = {
        "title": "t",
        "question": "q",
        "run": {"duration": "1s", "warmup": "0s", "settle": settle},
        "cluster": {"nodes": nodes},
        "leaderless": {"dynamo": dynamo},
        "workload": {
            "arrival": {"kind": "open", "rate": "30/s"},
            "mix": {"put": 1.0},
            "keys": {"count": 10},
        },
        "fault": [*faults],
    }
    simulated = simulate(read_scenario(tables, "t", "t.toml").plan, Family.LEADERLESS)
    assert find_failure(simulated) is None
    return simulated.history


def final_reads(history):
    return [operation for operation in history.operations if operation.phase is Phase.FINAL]


def test_a_cluster_does_not_serve_while_a_replica_suspects_another():
    statuses = {
        node: control_pb2.NodeStatus(node=node, serving=True, role=event_pb2.ROLE_REPLICA)
        for node in ("n1", "n2")
    }
    peer = statuses["n1"].peers.add(node="n2", alive=False)
    assert not_serving_reason(statuses, statuses)
    peer.alive = True
    assert not not_serving_reason(statuses, statuses)


@pytest.mark.long
def test_the_final_reads_wait_for_a_membership_change():
    delay = {"kind": "delay", "target": "all", "at": "0s", "for": "990ms", "delay": "100ms"}
    history = run(delay, {"kind": "leave", "target": "n4", "at": "950ms"}, nodes=4)
    leave = history.faults[1]
    assert leave.effective
    assert history.load_end_ns < leave.healed_ns <= final_reads(history)[0].invoke_ns


@pytest.mark.long
def test_replicas_get_a_round_of_anti_entropy_for_each_member():
    crash = {"kind": "kill", "target": "n3", "at": "100ms", "for": "850ms"}
    history = run(crash, settle="10ms", hints="off", read_repair="off", anti_entropy="20s")
    assert history.settle_end_ns - history.heal_ns > SECOND_NS
    assert not history.samples[-1].differing


def test_replicas_differ_until_a_removed_node_has_handed_off_its_hints():
    hinted = control_pb2.KeyContents(key="k", owners=["n1"], stand_in=True)
    hinted.versions.add(write_id=storage_pb2.WriteId(client_id="c1", sequence=1))
    stored = {"n1": [], "n2": [hinted]}
    system = SimpleNamespace(is_up=lambda node: True, contents=AsyncMock(side_effect=stored.get))
    operator = Operator(system, ["n1", "n2"], {})
    operator.members.remove("n2")
    contents = asyncio.run(contents_with_former_members(system, operator))
    assert compare_replicas(contents, 0).differing


def test_converged_replicas_get_the_full_time_again_after_the_final_reads(monkeypatch):
    """On a slow network, a write of the load may arrive only then."""
    limits_ns, wait = [], execute.wait_for_convergence

    def record_limit(system, operator, serving_ns, limit_ns, *others):
        limits_ns.append(limit_ns)
        return wait(system, operator, serving_ns, limit_ns, *others)

    monkeypatch.setattr(execute, "wait_for_convergence", record_limit)
    run(settle="60s")
    assert limits_ns == [60 * SECOND_NS] * 2


def test_a_refused_final_read_is_retried(monkeypatch):
    refused, receive = [], VirtualNode.receive_call

    def refuse_first_read(node, call):
        if refused or not isinstance(call.body, storage_pb2.GetRequest):
            return receive(node, call)
        refused.append(call.body.key)
        return call.answer(call, node.timeline.now_ns, InvalidRequest("not now"))

    monkeypatch.setattr(VirtualNode, "receive_call", refuse_first_read)
    reads = final_reads(run())
    assert [read.outcome for read in reads if read.key in refused] == [Outcome.FAIL, Outcome.OK]
