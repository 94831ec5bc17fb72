"""Single-key operations mixed with transactions."""

import pytest

from replication.checker.findings import Verdict
from replication.errors import ConfigError
from replication.history import OperationKind
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.shortcuts import run_checks


def plan_with(duration="1s", **workload):
    mix = {"get": 0.3, "put": 0.3, "delete": 0.1, "compare-and-set": 0.3}
    arrival = {"kind": "open", "rate": "150/s"}
    common = {"mix": mix, "keys": {"count": 3}, "arrival": arrival, "transactions": 0.5}
    raw = {
        "title": "t",
        "question": "q",
        "run": {"duration": duration, "warmup": "0s"},
        "cluster": {"nodes": 3},
        "workload": {**common, "clients": 2, **workload},
    }
    return read_scenario(raw, "t", "t.toml").plan


def test_every_kind_of_operation_occurs_alone_and_in_transactions():
    requests = [*plan_with().operations("c1")]
    assert {(request.kind, bool(request.also)) for request in requests} == {
        (kind, many) for kind in OperationKind for many in (False, True)
    }
    parts = [part for request in requests for part in (request, *request.also)]
    assert [part.sequence for part in parts] == [*range(1, len(parts) + 1)]
    values = [part.value for part in parts if part.value is not None]
    assert len(set(values)) == len(values)


@pytest.mark.long
def test_raft_is_strictly_serializable_and_dynamo_is_not_atomic():
    for family, verdict in ((Family.LEADER, Verdict.VALID), (Family.LEADERLESS, Verdict.VIOLATED)):
        plan = plan_with(
            "150ms", arrival={"kind": "closed"}, mix={"get": 0.5, "put": 0.5}, clients=3
        )
        history = simulate(plan, family).history
        assert run_checks(history)["isolation"].verdict is verdict


def test_other_workloads_refuse_the_key():
    with pytest.raises(ConfigError, match='transactions: applies only to kind = "register"'):
        plan_with(kind="counter", mix={"add": 1})
