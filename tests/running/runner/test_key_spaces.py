"""Runs with inserts, recent keys and large key spaces, checked in their histories."""

import pytest

from replication.analysis.analyse import analyse
from replication.checker.findings import Verdict
from replication.errors import ConfigError
from replication.history import History, Operation, Phase
from replication.plan.plan import Plan
from replication.plan.scenario import read_scenario
from replication.plan.workloads.keys import KeyDistribution
from replication.protocol import Family
from replication.running.client import final_reads
from replication.running.simulation.execute import simulate
from tests.support.notes import note_texts

LARGE = 100_000_000
OPEN = {"kind": "open", "rate": "0.1k/s"}


def plan_of(workload: dict, **tables: object) -> Plan:
    raw = {
        "title": "Keys",
        "question": "Which keys are used?",
        "run": {"duration": "1s", "warmup": "0s"},
        "cluster": {"nodes": 3},
        "workload": {"arrival": OPEN, **workload},
    }
    return read_scenario(raw | tables, "keys", "keys.toml").plan


def in_phase(history: History, phase: Phase) -> list[Operation]:
    return [operation for operation in history.operations if operation.phase is phase]


@pytest.mark.long
@pytest.mark.parametrize(
    "workload",
    [
        *({"keys": {"count": LARGE, "pick": pick.value}} for pick in KeyDistribution),
        *({"keys": {"count": LARGE}, "kind": kind} for kind in ("set", "orders", "on-call")),
        {"keys": {"count": LARGE}, "transactions": 0.5},
        {"keys": {"count": 5}, "mix": {"get": 0.5, "insert": 0.5}},
    ],
    ids=str,
)
def test_final_reads_cover_the_used_keys_and_a_sample(workload: dict, monkeypatch) -> None:
    monkeypatch.setattr(final_reads, "KEYS_MIN", 0)
    monkeypatch.setattr(final_reads, "UNUSED_KEYS_MIN", 10)
    plan = plan_of(workload, run={"duration": "300ms", "warmup": "0s"})
    history = simulate(plan, Family.LEADER).history
    used = {operation.key for operation in in_phase(history, Phase.LOAD)}
    read = {operation.key for operation in in_phase(history, Phase.FINAL)}
    assert used
    assert used <= read
    if len(plan.keys()) == LARGE:
        assert len(read - used) == 10
    assert Verdict.VIOLATED not in {found.verdict for found in analyse(history).findings.values()}


def test_a_fault_can_name_any_key_of_a_large_key_space() -> None:
    def with_target(key: str) -> Plan:
        fault = {"kind": "kill", "at": "0.5s", "target": f"first-replica-of:{key}"}
        return plan_of({"keys": {"count": LARGE}}, fault=[fault])

    assert with_target("k100000000").faults
    with pytest.raises(ConfigError, match="k0001 to k100000000"):
        with_target("k100000001")


@pytest.mark.parametrize(
    ("workload", "place"),
    [({"preload": True}, "workload.preload"), ({"kind": "transfers"}, "workload.keys.count")],
)
def test_workloads_that_need_every_key_are_refused(workload: dict, place: str) -> None:
    with pytest.raises(ConfigError) as caught:
        plan_of({"keys": {"count": LARGE}, **workload})
    assert [problem.split(": ")[1] for problem in caught.value.problems] == [place]


@pytest.mark.parametrize(
    ("workload", "preloads", "warns"),
    [
        ({"kind": "ycsb-c", "keys": {"count": 10_000}}, True, False),
        ({"kind": "ycsb-c", "keys": {"count": 10_001}}, False, True),
        ({"kind": "ycsb-c", "keys": {"count": LARGE}, "preload": False}, False, False),
        ({"kind": "ycsb-c", "preload": False}, False, False),
        ({}, False, False),
    ],
)
def test_ycsb_has_its_load_phase_or_a_warning(workload: dict, preloads: bool, warns: bool) -> None:
    plan = plan_of(workload)
    assert (plan.preload, bool(note_texts(plan.notes, "no-preload"))) == (preloads, warns)


@pytest.mark.long
def test_closed_loop_clients_of_unequal_speed_read_each_others_finished_inserts() -> None:
    workload = {
        "arrival": {"kind": "closed", "think": "5ms"},
        "clients": 3,
        "mix": {"get": 0.7, "insert": 0.3},
        "keys": {"count": 10, "pick": "latest"},
        "preload": True,
    }
    cluster = {"nodes": 3, "regions": ["Frankfurt", "London", "Virginia"]}
    run = {"duration": "3s", "warmup": "0s"}
    history = simulate(plan_of(workload, cluster=cluster, run=run), Family.LEADER).history
    load = in_phase(history, Phase.LOAD)
    writers = {operation.key: operation.client for operation in load if operation.kind.is_write}
    reads = [operation for operation in load if not operation.kind.is_write]
    assert all(read.live for read in reads)
    of_others = [read for read in reads if writers.get(read.key, read.client) != read.client]
    assert len(of_others) > len(reads) / 4
