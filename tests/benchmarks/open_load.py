"""The measurements of ``capacity.py``, each on a new cluster, of three nodes by default.

    python -P open_load.py MEASUREMENT SYSTEM [ARGUMENT=NUMBER]... [PATH=VALUE]...

It prints one JSON value. It uses only what 3887bec4 has too, so it runs on either commit's sources.
Latency counts from the intended time. A request that failed or was never sent is infinitely slow.
"""

import json
import math
import sys
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path
from statistics import median
from unittest.mock import patch

import uvloop

from replication.history import Outcome, Phase
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.plan.workloads import operations
from replication.protocol import SECOND_NS, Family
from replication.running.cluster.fork_servers import keeping_fork_servers
from replication.running.cluster.processes import PlannedProcessSystem
from replication.running.runner.execute import execute

SCENARIO = str(Path(__file__).with_name("open_load.toml"))
FAMILIES = {
    "raft": Family.LEADER,
    "sharded": Family.LEADER,
    "dynamo": Family.LEADERLESS,
    "epaxos": Family.LEADERLESS,
}
OVERLOAD_S, RECOVERY_S = 5, 2


def make(system, settings, seed=1, scenario=SCENARIO):
    family = FAMILIES[system]
    settings = [f"cluster.{family.value}={system}", f"run.side={family.value}", *settings]
    return make_plan(load_scenario(scenario, ["expect=[]", *settings]), seed), family


async def run(plan, family):
    """Return the history of the workload, and each node's CPU seconds after the warm-up."""
    marks = []
    with tempfile.TemporaryDirectory() as folder:
        system = PlannedProcessSystem(plan, family, Path(folder))

        def mark():
            # The CPU clock of another process; a status call would be charged to its share.
            pids = system.cluster.pids().values()
            marks.append([time.clock_gettime((~pid << 3) | 2) for pid in pids])

        async def measure_cpu(end_ns):
            system.clock.at(end_ns - plan.timing.duration_ns + plan.timing.warmup_ns, mark)
            await system.clock.sleep_until(end_ns - 1)
            mark()

        with patch.object(system, "measure_cpu_contention", measure_cpu):
            history = (await execute(plan, family, system, load_only=True)).history
    if history.problems:
        raise SystemExit(history.problems[0])
    return history, [after - before for before, after in zip(marks[0], marks[-1], strict=True)]


def latency_ms(operation):
    if operation.outcome is not Outcome.OK:
        return math.inf
    return (operation.complete_ns - operation.intended_ns) / 1e6


def percentile(values, fraction):
    return sorted(values)[int(len(values) * fraction)] if values else math.inf


def acknowledged_per_s(history, begin_ns, end_ns):
    done = [each.complete_ns for each in history.operations if each.outcome is Outcome.OK]
    return sum(begin_ns <= at_ns < end_ns for at_ns in done) * SECOND_NS / (end_ns - begin_ns)


async def step(system, settings, rate):
    """Return what the load generator observes at ``rate``."""
    plan, family = make(system, [f"rate={rate:.0f}/s", *settings])
    history, cpu_s = await run(plan, family)
    latencies = [latency_ms(each) for each in history.operations if each.phase is Phase.LOAD]
    clients = (client.name for client in plan.clients)
    planned = (each for client in clients for each in plan.operations(client, family))
    due = sum(each.due_ns >= plan.timing.warmup_ns for each in planned)
    latencies += [math.inf] * (due - len(latencies))
    seconds = (history.load_end_ns - history.measure_start_ns) / SECOND_NS
    return {
        "rate": round(rate),
        "acknowledged": acknowledged_per_s(history, history.measure_start_ns, history.load_end_ns),
        "p50": round(percentile(latencies, 0.5), 2),
        "p99": round(percentile(latencies, 0.99), 2),
        "generator_cpu": history.driver.cpu_share,
        "nodes_cpu": [round(used / seconds, 2) for used in cpu_s],
    }


async def cpu(system, settings):
    """Return the microseconds of CPU time per write of saturated nodes, in descending order.

    The share leaves room for a second cluster on two cores.
    """
    settings = ["cluster.cpu_share=0.125", *settings]
    history, cpu_s = await run(*make(system, settings, scenario="write-throughput:3-nodes"))
    begin_ns, end_ns = history.measure_start_ns, history.load_end_ns
    writes = acknowledged_per_s(history, begin_ns, end_ns) * (end_ns - begin_ns) / SECOND_NS
    return sorted((round(1e6 * used / writes, 1) for used in cpu_s), reverse=True)


async def idle(system, settings):
    """Return the latencies of reads and writes at 70 requests per second."""
    mix = "workload.mix={get=0.5,put=0.5}"
    history, _ = await run(*make(system, ["rate=70/s", "run.duration=6s", mix, *settings]))
    results = {}
    for name, is_write in ("read", False), ("write", True):
        chosen = (each for each in history.operations if each.kind.is_write == is_write)
        latencies = [latency_ms(each) for each in chosen if each.phase is Phase.LOAD]
        results[f"{name} p50"] = median(latencies)
        results[f"{name} p90"] = percentile(latencies, 0.9)
    return results


@contextmanager
def rate_dropping(after_ns, factor):
    """Multiply the rate of open arrivals by ``factor`` from ``after_ns`` on."""
    due_times_ns = operations.due_times_ns

    def stretched(arrival, clients, seed, client, duration_ns):
        unstretched_ns = after_ns + int((duration_ns - after_ns) * factor)
        for due_ns in due_times_ns(arrival, clients, seed, client, unstretched_ns):
            yield min(due_ns, after_ns) + int(max(0, due_ns - after_ns) / factor)

    with patch.object(operations, "due_times_ns", stretched):
        yield


async def overload(system, settings, rate, later_rate):
    """Return the throughput at ``rate``, and what follows ``RECOVERY_S`` after it has dropped."""
    duration = f"run.duration={OVERLOAD_S + RECOVERY_S + 1}s"
    with rate_dropping(OVERLOAD_S * SECOND_NS, later_rate / rate):
        history, _ = await run(*make(system, [f"rate={rate:.0f}/s", duration, *settings]))
    begin_ns = history.load_start_ns + SECOND_NS
    drop_ns = history.load_start_ns + OVERLOAD_S * SECOND_NS
    offered = [each for each in history.operations if begin_ns <= each.intended_ns < drop_ns]
    normal_ns = drop_ns + RECOVERY_S * SECOND_NS
    later = [latency_ms(each) for each in history.operations if each.intended_ns >= normal_ns]
    return {
        "offered": len(offered) / (OVERLOAD_S - 1),
        "acknowledged": acknowledged_per_s(history, begin_ns, drop_ns),
        "attempts": round(sum(each.attempts for each in offered) / max(1, len(offered)), 2),
        "later_p99": round(percentile(later, 0.99), 1),
    }


MEASUREMENTS = {each.__name__: each for each in (step, cpu, idle, overload)}
ARGUMENTS = ("rate", "later_rate")


async def main(measurement, system, *words):
    pairs = [word.partition("=")[::2] for word in words]
    arguments = {name: float(value) for name, value in pairs if name in ARGUMENTS}
    settings = [f"{name}={value}" for name, value in pairs if name not in ARGUMENTS]
    with keeping_fork_servers():
        print(json.dumps(await MEASUREMENTS[measurement](system, settings, **arguments)))


if __name__ == "__main__":
    uvloop.run(main(*sys.argv[1:]))
