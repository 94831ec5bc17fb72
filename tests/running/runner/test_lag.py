"""Replication lag against faults whose lag is known, on every system that reports progress."""

import asyncio
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from replication.analysis.analyse import analyse, judge
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.metrics.nodes.replication_lag import replication_lag
from replication.analysis.records.data import ReplicationLag
from replication.checker.findings import Verdict
from replication.history import History, LagSamples, Operation, OperationKind, Outcome, Phase
from replication.node.progress import KeyProgress, LogProgress, sample_keys
from replication.node.progress_file import decode_reports, encode_report
from replication.plan.model import Expectation
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.runner.lag import progress_key_stride, replication_lag_samples
from replication.running.simulation.execute import simulate
from tests.support import reports
from tests.support.harness import short_runs

# Name -> backend and settings.
SYSTEMS: dict[str, tuple[str, dict[str, Any]]] = {
    "raft": ("raft", {}),
    "primary-backup": ("primary_backup", {"mode": "async"}),
    "multi-leader": ("multi_leader", {}),
    "multi-leader-lww": ("multi_leader", {"versions": "lww"}),
    "certified": ("multi_leader", {"mode": "certified"}),
    "sharded": ("sharded", {}),
    "dynamo": ("dynamo", {}),
    "dynamo-lww": ("dynamo", {"versions": "lww"}),
}


def simulated(
    backend: str,
    settings: dict[str, Any],
    *faults: dict[str, Any],
    rate: int = 40,
    seconds: int = 2,
    closely: bool = True,
) -> History:
    family = Family.LEADERLESS if backend == "dynamo" else Family.LEADER
    scenario = {
        "title": "Lag",
        "question": "How far behind is the last replica?",
        "run": {"duration": f"{seconds}s", "warmup": "300ms", "settle": "2s"},
        "cluster": {"nodes": 3, family.value: backend},
        family.value: {backend: settings},
        "workload": {
            "clients": 6,
            "placement": ["n1", "n2"],
            "mix": {"put": 1.0},
            "keys": {"count": 30, "pick": "uniform"},
            "arrival": {"kind": "open", "rate": f"{rate}/s"},
        },
        "fault": list(faults),
    }
    plan = read_scenario(scenario, "lag", "lag.toml").plan
    result = simulate(plan, family, closely=closely)
    assert result.broken is None
    return result.history


def lag_of(history: History) -> ReplicationLag:
    lag = replication_lag(history.replication_lag)
    assert lag is not None
    return lag


def target(backend: str) -> str:
    """Return a follower, or the node at which no client is placed."""
    return "follower" if backend in ("raft", "primary_backup") else "n3"


def delay(backend: str) -> dict[str, Any]:
    return {"kind": "delay", "at": "100ms", "target": target(backend), "delay": "100ms"}


# Above 80/s Raft's 16 messages in flight no longer cover the round trip, and entries queue.
@pytest.mark.long
@pytest.mark.parametrize("rate", [20, 80])
@pytest.mark.parametrize("system", SYSTEMS)
def test_a_delayed_replica_lags_by_its_delay_at_low_and_high_rates(system: str, rate: int) -> None:
    backend, settings = SYSTEMS[system]
    lag = lag_of(simulated(backend, settings, delay(backend), rate=rate))
    assert lag.p50_ms == pytest.approx(100, abs=3)
    assert lag.unreplicated_share == 0


@pytest.mark.long
@pytest.mark.parametrize("system", SYSTEMS)
def test_without_faults_every_write_is_observed_and_lag_is_small(system: str) -> None:
    history = simulated(*SYSTEMS[system], seconds=1)
    lag = lag_of(history)
    loaded = [write for write in history.operations if write.phase is Phase.LOAD]
    assert lag.writes == sum(write.outcome is Outcome.OK for write in loaded)
    assert lag.max_ms < 10


@pytest.mark.long
@pytest.mark.parametrize(
    ("backend", "settings"), [("primary_backup", {"mode": "sync"}), ("dynamo", {"w": 3})]
)
def test_synchronous_replication_has_no_lag(backend: str, settings: dict[str, Any]) -> None:
    assert lag_of(simulated(backend, settings, delay(backend))).max_ms == 0


@pytest.mark.long
@pytest.mark.parametrize("system", SYSTEMS)
def test_the_maximum_is_the_length_of_a_partition(system: str) -> None:
    backend, settings = SYSTEMS[system]
    partition = {"kind": "partition", "at": "500ms", "for": "2s", "target": target(backend)}
    lag = lag_of(simulated(backend, settings, partition | {"shape": "isolate"}, seconds=4))
    assert 1900 < lag.max_ms < 2500
    assert (lag.unreplicated_share, lag.lower_bounds) == (0, [])


@pytest.mark.long
def test_lost_writes_are_censored_and_shown_as_a_lower_bound() -> None:
    loss = {"kind": "loss", "at": "500ms", "for": "500ms", "target": "leader", "loss": 1.0}
    kill = {"kind": "kill", "at": "700ms", "for": "1s", "target": "leader"}
    history = simulated("primary_backup", {"mode": "async"}, loss, kill, seconds=3)
    dropped = [
        event.fields["acknowledged"] for event in history.events if event.name == "log_truncated"
    ]
    assert len(history.replication_lag.censored_ns) == sum(map(len, dropped)) > 0
    side = analyse(history)
    [row] = reports.named_rows([side], "replication-lag-max")
    assert str(row.values[0]).startswith("≥")
    limit = Expectation("expect[1]", Family.LEADER, measure="replication-lag-max", below=60_000)
    results = judge([limit, replace(limit, below=100)], {"leader": side})
    assert [result.verdict for result in results] == [Verdict.UNKNOWN, Verdict.VIOLATED]


@pytest.mark.long
@pytest.mark.parametrize("backend", ["raft", "dynamo"])
def test_measuring_changes_nothing_and_unmeasured_lag_is_not_zero(backend: str) -> None:
    kill = {"kind": "kill", "at": "400ms", "for": "200ms", "target": "n3"}
    measured = simulated(backend, {}, kill, seconds=1)
    unmeasured = simulated(backend, {}, kill, seconds=1, closely=False)
    assert (measured.operations, measured.events) == (unmeasured.operations, unmeasured.events)
    side = analyse(unmeasured)
    assert metric_value(side, "replication-lag-max") is None
    assert reports.named_rows([side], "replication-lag-max")[0].values == ["not observable"]


def test_censored_writes_count_in_the_percentiles() -> None:
    lag = replication_lag(LagSamples([0] * 90, [5_000_000] * 10))
    assert lag == ReplicationLag(100, 0, 5, 5, 0.1, ["p99_ms", "max_ms"])


def write(**fields: Any) -> Operation:
    """Return a write that is acknowledged at 10 ns."""
    return Operation(0, "c1", OperationKind.PUT, "k", Phase.LOAD, 0, 0, 10, Outcome.OK, **fields)


def test_a_removed_replica_counts_until_its_removal() -> None:
    reports = [
        (5, "n1", [LogProgress(("n1", "n2"), 1, 7)]),
        (50, "n1", [LogProgress(("n1",), 1, 8)]),
    ]
    writes = [write(term=1, log_index=7)]
    assert replication_lag_samples(writes, reports[:1], 100) == LagSamples([], [90])
    assert replication_lag_samples(writes, reports, 100) == LagSamples([40], [])
    assert replication_lag_samples(writes, reports, 30) == LagSamples([], [20])


def test_a_concurrent_version_is_no_successor_unless_it_wins_by_timestamp() -> None:
    def samples(own_ns: int, other_ns: int) -> LagSamples:
        replicas = ("n1", "n2")
        own = KeyProgress(replicas, "k", {"a": 1}, {}, own_ns, None)
        other = KeyProgress(replicas, "k", {"a": 2}, {"a": (1, 2)}, other_ns, None)
        return replication_lag_samples(
            [write(dot="a:1")], [(5, "n1", [own]), (30, "n2", [other])], 100
        )

    assert samples(0, 0) == samples(2, 1) == LagSamples([], [90])
    assert samples(1, 2) == LagSamples([20], [])


def test_a_line_torn_by_a_crash_is_skipped() -> None:
    line = encode_report(15, [LogProgress(["n1"], 1, 7)])
    assert [*decode_reports(line + line[:9], "n1", 10)] == [
        (5, "n1", [LogProgress(["n1"], 1, 7, [])])
    ]


@pytest.mark.long
def test_real_processes_report_lag_across_a_crash(tmp_path: Path) -> None:
    kill = {"kind": "kill", "at": "400ms", "for": "500ms", "target": "follower"}
    for history in asyncio.run(
        short_runs.execute_both(short_runs.short_plan(kill), tmp_path)
    ).values():
        samples, (fault,) = history.replication_lag, history.faults
        assert fault.injected_ns is not None
        # The first write that was invoked after the crash waited at least until the restart.
        (restart_ns,) = (
            event.time_ns
            for event in history.events
            if event.name == "node_started" and event.time_ns > fault.injected_ns
        )
        acknowledged_ns = min(
            write.complete_ns or 0
            for write in history.operations
            if write.kind.is_write
            and write.outcome is Outcome.OK
            and write.invoke_ns > fault.injected_ns
        )
        assert max(samples.complete_ns) >= restart_ns - acknowledged_ns


@pytest.mark.processes
def test_real_nodes_report_the_same_sample_of_keys(tmp_path: Path) -> None:
    plan = short_runs.short_plan(duration="500ms", mix={"put": 1}, keys={"count": 80})
    assert progress_key_stride(plan) == 1
    plan = replace(plan, estimated_operations=1_000_000)
    assert progress_key_stride(plan) == 4
    history = asyncio.run(short_runs.execute(plan, Family.LEADERLESS, tmp_path)).history
    writes = [op for op in history.operations if op.phase is Phase.LOAD and op.kind.is_write]
    keys = [op.key for op in writes if op.outcome is Outcome.OK]
    assert 0 < len(history.replication_lag.complete_ns) == len([*sample_keys(keys, 4)]) < len(keys)
    assert not history.replication_lag.censored_ns
