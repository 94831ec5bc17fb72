"""Compare our two clients with etcd's Go client and Cassandra's Python driver.

    uv run python -m tests.benchmarks.drivers [--runs 3] [--rate 50] [etcd] [cassandra]

The driver, the plain client and the default client write to one cluster at the same time, so they
see the same fault. A hanging node is paused; a slow one has a delay on its links to the other
nodes. Every fault gets new clients, and every run another node. The fault outlasts the counted
writes by their timeout. "Simulated" is the plain client on the database's model.

The exit code is 1 if the plain client and a driver differ by over 10 percentage points in any run.
Slow writes without a fault mean that the machine is too busy for this comparison.

It needs Go, both databases and user namespaces, and takes about six minutes once Go has compiled
the client.
"""

import argparse
import asyncio
import os
import shutil
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Iterable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import uvloop

from replication.addons.engines.sandbox.namespaces import isolation_prefix, supports_namespaces
from replication.addons.engines.system import DatabaseCluster
from replication.backends.registry import load_backend
from replication.history import Operation, Outcome, Phase
from replication.plan.model import LinkRule, Route
from replication.plan.plan import Plan
from replication.plan.scenario import make_plan, read_scenario
from replication.protocol import MILLISECOND_NS, SECOND_NS
from replication.running.runner.load import (
    LoadDriver,
    LoadWindow,
    garbage_collector_disabled,
    session_factory,
)
from replication.running.simulation.execute import simulate
from replication.v1 import event_pb2
from tests.support.paths import ROOT

ETCD_CLIENT = "go.etcd.io/etcd/client/v3@v3.7.5"
TIMEOUT_S = 1
WARMUP_S = 1
COUNTED_S = 6
DELAY_MS = 120
SLOW_NS = 50 * MILLISECOND_NS
DIFFERENCE_MAX = 10  # percentage points
DRIVER_TIMEOUT_S = 60  # for a line of its output
CLIENTS = "driver", "plain", "default", "simulated"


@dataclass(frozen=True, slots=True)
class Fault:
    title: str
    kind: str = ""
    target: str = "random"


FAULTS = {
    "etcd": (
        Fault("no fault"),
        Fault("a follower hangs", "pause", "follower"),
        Fault("a follower is slow", "delay", "follower"),
        Fault("the leader is slow", "delay", "leader"),
        Fault("the leader hangs", "pause", "leader"),
    ),
    "cassandra": (
        Fault("no fault"),
        Fault("a node is slow", "delay"),
        Fault("a node hangs", "pause"),
    ),
}


@dataclass(frozen=True, slots=True)
class Write:
    start_ns: int  # since the fault began
    latency_ns: int
    is_acknowledged: bool


def percentages(writes: Iterable[Write], rate: int) -> dict[str, float]:
    """Return the percentages of the counted writes that failed, and that succeeded slowly."""
    counted = [write for write in writes if 0 <= write.start_ns < COUNTED_S * SECOND_NS]
    if len(counted) < 0.9 * rate * COUNTED_S:
        print(f"A client sent only {len(counted)} writes: the machine is too busy.")
    failed = sum(not write.is_acknowledged for write in counted)
    slow = sum(write.is_acknowledged and write.latency_ns > SLOW_NS for write in counted)
    return {"failed": 100 * failed / len(counted), "slow": 100 * slow / len(counted)}


def writes_of(operations: Iterable[Operation], fault_ns: int) -> list[Write]:
    writes = []
    for operation in operations:
        assert operation.complete_ns is not None, "the load ran to its end"
        latency_ns = operation.complete_ns - operation.intended_ns
        is_acknowledged = operation.outcome is Outcome.OK
        writes.append(Write(operation.intended_ns - fault_ns, latency_ns, is_acknowledged))
    return writes


def plan_for(
    system: str, route: Route, seed: int, rate: int, faults: Sequence[object] = ()
) -> Plan:
    family = load_backend(system).family.value
    workload: dict[str, object] = {
        "route": route.value,
        "arrival": {"kind": "open", "rate": f"{rate}/s", "spacing": "constant"},
        "mix": {"put": 1.0},
        "keys": {"count": 1000, "pick": "uniform"},
        "consistency": {"leaderless": {"put": "quorum"}},
    }
    tables = {
        "title": "Drivers",
        "question": "How many writes fail or are slow?",
        "run": {
            "duration": f"{WARMUP_S + COUNTED_S + TIMEOUT_S}s",
            "warmup": "0s",
            "operation_timeout": f"{TIMEOUT_S}s",
        },
        "cluster": {"nodes": 3, family: system},
        "workload": workload,
        "fault": [*faults],
    }
    return make_plan(read_scenario(tables, "drivers", "drivers.py"), seed)


def simulate_plain_client(database: str, fault: Fault, seed: int, rate: int) -> list[Write]:
    table = {"kind": fault.kind, "target": fault.target, "at": f"{WARMUP_S}s"}
    if fault.kind == "delay":
        table["delay"] = f"{DELAY_MS}ms"
    plan = plan_for(f"like:{database}", Route.PLAIN, seed, rate, [table] if fault.kind else [])
    history = simulate(plan, load_backend(database).family, load_only=True).history
    start_ns = min(operation.intended_ns for operation in history.operations)
    return writes_of(history.operations, start_ns + WARMUP_S * SECOND_NS)


async def run_our_client(cluster: DatabaseCluster, database: str, plan: Plan) -> list[Operation]:
    backend = load_backend(database)
    family = backend.family
    promises = backend.promises(plan.backends[family].settings, len(plan.nodes))
    create_session = session_factory(plan, family, promises)
    load = LoadDriver(cluster)
    run = load.with_extra_clients(
        [(client, plan.operations(client.name, family)) for client in plan.clients],
        lambda client, operations: (create_session(client), operations),
        LoadWindow(cluster.clock.now_ns(), None, Phase.LOAD),
    )
    await run()
    return load.operations


@asynccontextmanager
async def running_driver(
    cluster: DatabaseCluster, command: Sequence[str], rate: int
) -> AsyncIterator[list[str]]:
    """Yield once the driver writes. After the block, the yielded list has its output."""
    port = cluster.engine.client_ports[0]
    endpoints = [f"{host.binds}:{host.port(port)}" for host in cluster.engine.hosts.values()]
    process = await asyncio.create_subprocess_exec(
        *command, str(rate), str(TIMEOUT_S), *endpoints, stdout=subprocess.PIPE
    )
    assert process.stdout is not None
    lines: list[str] = []
    try:
        if not await asyncio.wait_for(process.stdout.readline(), DRIVER_TIMEOUT_S):
            raise RuntimeError(f"{command[-1]} exited before its first write")
        yield lines
    finally:
        if process.returncode is None:
            process.kill()
        output, _ = await process.communicate()
        lines += output.decode().splitlines()


async def choose_node(cluster: DatabaseCluster, target: str, run: int) -> str:
    candidates = []
    for node, status in (await cluster.statuses([*cluster.engine.hosts])).items():
        if (status.role == event_pb2.ROLE_LEADER) == (target == "leader"):
            candidates.append(node)
    return candidates[run % len(candidates)]


@asynccontextmanager
async def injected(cluster: DatabaseCluster, kind: str, node: str) -> AsyncIterator[None]:
    if kind == "pause":
        await cluster.pause(node)
    elif kind == "delay":
        rules = []
        for peer in cluster.engine.hosts.keys() - {node}:
            rules.append(LinkRule(node, peer, delay_ns=DELAY_MS * MILLISECOND_NS))
            rules.append(LinkRule(peer, node, delay_ns=DELAY_MS * MILLISECOND_NS))
        await cluster.set_links(rules)
    yield
    if kind == "pause":
        await cluster.resume(node)
    await cluster.set_links(())


async def measure(
    cluster: DatabaseCluster,
    database: str,
    command: Sequence[str],
    fault: Fault,
    run: int,
    rate: int,
) -> dict[str, list[Write]]:
    """Return the writes of each real client around one fault."""
    plans = [plan_for(database, route, run, rate) for route in (Route.PLAIN, Route.FOLLOW)]
    await cluster.wait_until_available()
    async with running_driver(cluster, command, rate) as lines:
        loads = asyncio.gather(*(run_our_client(cluster, database, plan) for plan in plans))
        await asyncio.sleep(WARMUP_S)
        async with injected(cluster, fault.kind, await choose_node(cluster, fault.target, run)):
            fault_ns, fault_unix_ns = cluster.clock.now_ns(), time.time_ns()
            await asyncio.sleep(COUNTED_S + TIMEOUT_S)
        plain, default = await loads
    driver = []
    for start_ns, latency_ns, acknowledged in map(str.split, lines):
        driver.append(Write(int(start_ns) - fault_unix_ns, int(latency_ns), acknowledged == "true"))
    return {
        "driver": driver,
        "plain": writes_of(plain, fault_ns),
        "default": writes_of(default, fault_ns),
    }


def print_rows(title: str, writes: dict[str, list[Write]], rate: int) -> float:
    """Print the figures of one fault, and return the plain client's largest difference."""
    figures = {client: percentages(writes[client], rate) for client in CLIENTS}
    largest = 0.0
    for metric in ("failed", "slow"):
        difference = figures["plain"][metric] - figures["driver"][metric]
        cells = "".join(f"{figures[client][metric]:10.1f}" for client in CLIENTS)
        print(f"{title:19}{metric:6}{cells}{difference:+14.1f}", flush=True)
        largest, title = max(largest, abs(difference)), ""
    return largest


def cpu_wait_s() -> float:
    """Return how long the main thread has been runnable without running."""
    return int(Path("/proc/self/schedstat").read_text(encoding="ascii").split()[1]) / SECOND_NS


async def compare(database: str, runs: int, rate: int, folder: Path) -> float:
    """Print all runs on one cluster, and return the plain client's largest difference."""
    command = [sys.executable, "-m", "tests.benchmarks.cassandra_writer"]
    if database == "etcd":
        command = [str(folder / "etcd_writer")]
    plan = plan_for(database, Route.PLAIN, 1, rate)
    choice = plan.backends[load_backend(database).family]
    cluster = DatabaseCluster(plan.nodes, choice, folder / database, Random(0))
    columns = "".join(f"{client:>10}" for client in CLIENTS)
    largest = 0.0
    try:
        await cluster.start()
        await measure(cluster, database, command, Fault("warm-up"), 0, rate)
        for run in range(1, runs + 1):
            heading = f"{database}, run {run} (%)"
            print(f"\n{heading:25}{columns}  plain-driver")
            start_s, waited_s = time.monotonic(), cpu_wait_s()
            for fault in FAULTS[database]:
                with garbage_collector_disabled():
                    writes = await measure(cluster, database, command, fault, run, rate)
                # The simulator runs an event loop of its own.
                writes["simulated"] = await asyncio.to_thread(
                    simulate_plain_client, database, fault, run, rate
                )
                largest = max(largest, print_rows(fault.title, writes, rate))
            waiting = (cpu_wait_s() - waited_s) / (time.monotonic() - start_s)
            print(f"Our clients waited for a core {100 * waiting:.0f} % of the time.", flush=True)
    finally:
        await cluster.stop()
    return largest


def build_etcd_writer(folder: Path) -> None:
    if shutil.which("go") is None:
        raise SystemExit("etcd's client needs Go, which is not installed")
    shutil.copy(Path(__file__).parent / "etcd_writer/main.go", folder)
    environment = {**os.environ, "CGO_ENABLED": "0"}
    for command in (("mod", "init", "etcd_writer"), ("get", ETCD_CLIENT), ("build", "-mod=mod")):
        result = subprocess.run(
            ["go", *command], cwd=folder, env=environment, capture_output=True, text=True
        )
        if result.returncode:
            raise SystemExit(f"go {command[0]} failed: {result.stderr}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("databases", nargs="*", default=[*FAULTS], help="default: both")
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--rate", type=int, default=50, help="writes per second of each client")
    parser.add_argument("--folder", type=Path, help=argparse.SUPPRESS)  # set inside the namespaces
    options = parser.parse_args()
    if min(options.runs, options.rate) < 1 or not FAULTS.keys() >= {*options.databases}:
        parser.error(f"expected positive numbers, and the database {' or '.join(FAULTS)}")
    if not supports_namespaces():
        raise SystemExit("this benchmark needs user namespaces, which this machine does not allow")
    if options.folder:
        (database,) = options.databases
        largest = uvloop.run(compare(database, options.runs, options.rate, options.folder))
        print(f"\nLargest difference on {database}: {largest:.1f} points (limit {DIFFERENCE_MAX})")
        return int(largest > DIFFERENCE_MAX)
    exit_codes = []
    for database in options.databases:
        with TemporaryDirectory() as folder:
            if database == "etcd":
                build_etcd_writer(Path(folder))
            command = [*isolation_prefix(), sys.executable, "-m", "tests.benchmarks.drivers"]
            command += [
                database,
                f"--runs={options.runs}",
                f"--rate={options.rate}",
                f"--folder={folder}",
            ]
            exit_codes.append(subprocess.call(command, cwd=ROOT))
    return int(any(exit_codes))


if __name__ == "__main__":
    sys.exit(main())
