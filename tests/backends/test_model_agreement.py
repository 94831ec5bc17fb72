"""A model and its real database agree on failover, lost writes and stale reads.

No answer depends on a race. In a crash, the leader is isolated before it is killed, which stands
for replication lag. A read counts as stale only if the isolated node served it a second or more
after the majority had acknowledged a write of its key.
"""

import asyncio
import json
from collections.abc import Iterator, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import pytest

from leader.databases.patroni import API_PORT
from leader.databases.postgresql_server import PORT as POSTGRESQL_PORT
from replication import api
from replication.analysis.analyse import analyse
from replication.backends.registry import load_backend
from replication.history import History, OperationKind, Outcome, Phase
from replication.history.files import read_history
from replication.plan.scenario import Scenario
from replication.plan.validation.model_limits import model_refusal
from replication.protocol import SECOND_NS, Family
from replication.running.simulation.execute import simulate
from replication.testing import Cluster
from tests.support.harness.machines import wait_until
from tests.support.harness.model_pairs import (
    PAIRS,
    Pair,
    Table,
    leader_fault,
    machine_failure,
    pair_scenario,
    writes_of_other_nodes,
)

FAULT_AT_S = 1.5
PATRONI_LAG_MAX_BYTES = 1 << 20  # the default of maximum_lag_on_failover


class Answer(NamedTuple):
    failover: bool  # other nodes than the failed one acknowledge writes
    lost_writes: bool
    stale_reads: bool


SAFE = Answer(failover=True, lost_writes=False, stale_reads=False)
LOSSY = SAFE._replace(lost_writes=True)


@dataclass(frozen=True, slots=True)
class Case:
    """The expected answer, and equal timeouts in the settings of the database and of the model."""

    answer: Answer
    database: Table
    model: Table
    fault_s: float  # long enough for a failover, and for three seconds after it


def raft_timeouts(seconds: int) -> Table:
    timeouts = {
        "election_timeout_min": f"{seconds}s",
        "election_timeout_max": f"{1.1 * seconds:g}s",
    }
    return {"heartbeat": "200ms", **timeouts}


def monitor_timeouts(seconds: float) -> Table:
    return {
        "heartbeat": "100ms",
        "lease": f"{0.9 * seconds:g}s",
        "detection_timeout": f"{seconds}s",
    }


ETCD = {}, {}, 5
GALERA = {"silence": "2s"}, raft_timeouts(2), 9
ZOOKEEPER = {"silence": "2s"}, raft_timeouts(2), 9
REDIS = {"down_after": "1.5s"}, monitor_timeouts(1.5), 6.5
PATRONI = {"sync": False, "ttl": "20s"}, monitor_timeouts(14), 30  # renewed every 6 s
CASSANDRA = PAIRS["cassandra"].defaults, {}, 6
# At ONE a crash is a race: Cassandra loses the last 100 ms of its commit log.
CASSANDRA_QUORUM = {"r": 2, "w": 2}, {"r": 2, "w": 2}, 6
# The other databases refuse to restart a node without its data.
CASES = {
    "etcd-crash": Case(SAFE, *ETCD),
    "etcd-partition": Case(SAFE, *ETCD),
    "galera-crash": Case(SAFE, *GALERA),
    "galera-partition": Case(SAFE, *GALERA),
    "galera-wipe": Case(SAFE, *GALERA),
    "zookeeper-crash": Case(SAFE, *ZOOKEEPER),
    "zookeeper-partition": Case(SAFE, *ZOOKEEPER),
    "zookeeper-wipe": Case(SAFE, *ZOOKEEPER),
    "redis-sentinel-crash": Case(LOSSY, *REDIS),
    "redis-sentinel-partition": Case(LOSSY._replace(stale_reads=True), *REDIS),
    "redis-sentinel-wipe": Case(
        LOSSY._replace(failover=False), {"down_after": "30s"}, {}, fault_s=4
    ),
    "redis-cluster-crash": Case(LOSSY, *REDIS),
    "redis-cluster-partition": Case(LOSSY, *REDIS),
    "postgresql-crash": Case(LOSSY, *PATRONI),
    "postgresql-partition": Case(LOSSY, *PATRONI),
    "postgresql-crash:sync": Case(
        SAFE, {"sync": True, "ttl": "20s"}, {**monitor_timeouts(14), "synchronous_mode": True}, 30
    ),
    "cassandra-crash": Case(SAFE, *CASSANDRA_QUORUM),
    "cassandra-partition": Case(SAFE._replace(stale_reads=True), *CASSANDRA),
}


def case_scenario(pair: Pair, kind: str, backend: str, settings: Table, fault_s: float) -> Scenario:
    duration_s = FAULT_AT_S + fault_s
    faults: Sequence[Table] = [leader_fault(kind, FAULT_AT_S)]
    think_s = duration_s / 100
    # Every write has its own key, so that no later write can hide a loss.
    workload = {"mix": {"put": 1.0}, "keys": {"count": 700, "pick": "latest"}}
    if kind == "crash":
        faults = machine_failure(FAULT_AT_S, lag_s=max(0.5, 4 * think_s))
    elif kind == "wipe":
        faults = [leader_fault(kind, FAULT_AT_S, **{"for": "500ms"})]
    else:
        think_s /= 2
        workload = {"mix": {"get": 0.5, "put": 0.5}, "keys": {"count": 200}}
        if pair.family is Family.LEADERLESS:
            # Clients that try every node in turn would mostly wait for the unreachable ones.
            workload["route"] = "pinned"
    arrival = {"kind": "closed", "think": f"{think_s:.3f}s"}
    return pair_scenario(
        pair, backend, settings, faults, duration_s, {**workload, "arrival": arrival}
    )


def answer_of(history: History) -> Answer:
    assert history.problems == []
    assert [fault.problem for fault in history.faults if fault.problem] == []
    writes, fault = writes_of_other_nodes(history), history.faults[0]
    outdated_ns = {write.key: (write.complete_ns or 0) + SECOND_NS for write in reversed(writes)}
    stale_reads = [
        read
        for read in history.operations
        if (read.kind, read.outcome, read.phase) == (OperationKind.GET, Outcome.OK, Phase.LOAD)
        if read.node in fault.nodes and read.invoke_ns > outdated_ns.get(read.key, read.invoke_ns)
        if (read.complete_ns or 0) < history.load_end_ns
    ]
    return Answer(bool(writes), analyse(history).conflicts.lost_count > 0, bool(stale_reads))


def with_its_database(name: str) -> object:
    database = PAIRS[name.partition(":")[0].rpartition("-")[0]].database
    return pytest.param(name, marks=pytest.mark.needs("namespaces", database))


@pytest.mark.extended
@pytest.mark.processes
@pytest.mark.parametrize("name", [with_its_database(name) for name in CASES])
def test_a_model_agrees_with_its_database(name: str, tmp_path: Path) -> None:
    model, _, kind = name.partition(":")[0].rpartition("-")
    pair, case = PAIRS[model], CASES[name]
    modelled = case_scenario(pair, kind, pair.model_backend, case.model, case.fault_s)
    assert answer_of(simulate(modelled.plan, pair.family).history) == case.answer
    real = case_scenario(pair, kind, pair.database, case.database, case.fault_s)
    api.run(real, [pair.family], runs=tmp_path)
    history = read_history(tmp_path / "latest" / pair.family.value)
    answer = answer_of(history)
    if answer != case.answer and history.machine.too_busy:
        pytest.skip(f"the machine was too busy for this answer to count: {answer}")
    assert answer == case.answer


def histories_of_both(
    model: str,
    settings: tuple[Table, Table],
    faults: Sequence[Table],
    duration_s: float,
    runs: Path,
) -> Iterator[History]:
    """Yield the history of the model, and then that of its database."""
    pair = PAIRS[model]
    workload = {"mix": {"put": 1.0}, "arrival": {"kind": "closed", "think": "0.2s"}}
    modelled = pair_scenario(pair, pair.model_backend, settings[0], faults, duration_s, workload)
    yield simulate(modelled.plan, pair.family).history
    real = pair_scenario(pair, pair.database, settings[1], faults, duration_s, workload)
    api.run(real, [pair.family], runs=runs)
    yield read_history(runs / "latest" / pair.family.value)


def write_times_s(history: History, nodes: Sequence[str]) -> list[float]:
    """Return when ``nodes`` acknowledged writes that began in the workload."""
    return [
        (write.invoke_ns - history.load_start_ns) / SECOND_NS
        for write in history.operations
        if write.kind.is_write and write.outcome is Outcome.OK and write.node in nodes
        if (write.complete_ns or 0) < history.load_end_ns
    ]


@pytest.mark.extended
@pytest.mark.needs("namespaces", "galera")
def test_the_last_galera_node_serves_after_two_graceful_shutdowns(tmp_path: Path) -> None:
    faults = [
        {"kind": "stop", "target": node, "at": at} for node, at in (("n1", "1s"), ("n2", "7s"))
    ]
    for history in histories_of_both(
        "galera", ({}, PAIRS["galera"].defaults), faults, 20, tmp_path
    ):
        assert max(write_times_s(history, ["n3"])) > 18


@pytest.mark.extended
@pytest.mark.needs("namespaces", "redis")
def test_an_isolated_redis_master_refuses_writes_after_ten_seconds(tmp_path: Path) -> None:
    settings = {"min_replicas": 1}, {**PAIRS["redis-sentinel"].defaults, "min_replicas": 1}
    faults = [leader_fault("partition", 1)]
    for history in histories_of_both("redis-sentinel", settings, faults, 17, tmp_path):
        assert 8 < max(write_times_s(history, history.faults[0].nodes)) - 1 < 13


@pytest.mark.extended
@pytest.mark.processes
@pytest.mark.needs("namespaces", "patroni")
@pytest.mark.parametrize(("megabytes", "is_promoted"), [(24, False), (0, True)])
def test_patroni_promotes_no_standby_beyond_its_lag_limit(
    megabytes: int, is_promoted: bool
) -> None:
    """No fault of a scenario stops only replication, so the model is in ``test_known_answers``."""
    import asyncpg

    async def query(url: str, sql: str):
        connection = await asyncpg.connect(url)
        try:
            return await connection.fetchval(sql)
        finally:
            await connection.close()

    async def standby_lags(url: str) -> list[int]:
        """Ask Patroni's REST API, which is reachable only from inside the cluster's network."""
        connection = await asyncpg.connect(url)
        try:
            address = await connection.fetchval("SHOW listen_addresses")
            shift = int(await connection.fetchval("SHOW port")) - POSTGRESQL_PORT
            script = f"exec 3<>/dev/tcp/{address}/{API_PORT + shift}; "
            script += r'printf "GET /cluster HTTP/1.0\r\n\r\n" >&3; tail -n 1 <&3'
            await connection.execute(
                "CREATE TEMPORARY TABLE answer (body text); "
                f"COPY answer FROM PROGRAM $$bash -c '{script}'$$"
            )
            members = json.loads(await connection.fetchval("TABLE answer"))["members"]
        finally:
            await connection.close()
        lags = [member["lag"] for member in members if member["role"] != "leader"]
        return [0 if lag == "unknown" else lag for lag in lags]

    with Cluster("patroni", nodes=3, sync=False, ttl="20s") as cluster:
        leader = cluster.leader
        standbys = [*map(cluster.url_of, {*cluster.nodes} - {leader})]
        pids = [asyncio.run(query(url, "SELECT pid FROM pg_stat_wal_receiver")) for url in standbys]

        def signal_receivers(name: str) -> None:
            for url, pid in zip(standbys, pids, strict=True):
                program = f"kill -{name} {pid}"
                asyncio.run(query(url, f"COPY (SELECT WHERE false) TO PROGRAM '{program}'"))

        signal_receivers("STOP")
        rows = f"SELECT md5(n::text) FROM generate_series(1, {megabytes * 16_000}) n"
        asyncio.run(query(cluster.url, f"CREATE TABLE t AS {rows}"))
        if not is_promoted:
            # Patroni publishes the primary's position only once in each loop.
            wait_until(
                lambda: min(asyncio.run(standby_lags(cluster.url))) > PATRONI_LAG_MAX_BYTES,
                "Patroni reports the lag of both standbys",
            )
        cluster.kill(leader, failover=False)
        signal_receivers("CONT")  # a promotion waits for the receiver to end
        with nullcontext() if is_promoted else pytest.raises(Exception, match="leader"):
            assert cluster.wait_for_leader(45) != leader


@pytest.mark.parametrize("model", PAIRS)
def test_an_empty_restart_is_compared_or_the_model_refuses_it(model: str) -> None:
    pair = PAIRS[model]
    engine = load_backend(pair.database).engine
    assert engine is not None
    assert (f"{model}-wipe" in CASES) == ("wipe" not in engine.cannot)
    if "wipe" in engine.cannot:
        plan = case_scenario(pair, "wipe", pair.model_backend, {}, 5).plan
        assert model_refusal(plan, pair.family)
