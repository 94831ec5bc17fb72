"""Three of our nodes, and the load generator that sends them the slices of ``paired.py``.

    python -P stream_load.py SYSTEM IN_FLIGHT

It prints the address and the token for unary calls. Each line of its input is then the length of a
slice in seconds, and is answered with a line of JSON. It uses only what 8971c842 has too, so it
runs on either commit's sources.
"""

import asyncio
import json
import sys
import tempfile
import time
from pathlib import Path

import uvloop

from replication.history import Outcome, Phase
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import SECOND_NS, Family
from replication.running.cluster.processes import PlannedProcessSystem
from replication.running.runner.execute import SideRun
from replication.running.runner.load import LoadWindow

SCENARIO = str(Path(__file__).with_name("open_load.toml"))


class RunOnCommand(SideRun):
    """A run whose load is the slices that the standard input asks for."""

    async def _run_load(self, contexts):
        plan, prepare = self._plan, self._client_preparation(contexts)
        clients = plan.clients_of(self._family, self.history.promises)
        work = [prepare(each, plan.operations(each.name, self._family)) for each in clients]
        leader = (await self._system.statuses(["n1"]))["n1"].leader or "n1"
        cluster = self._system.cluster
        greeting = {"endpoint": cluster.endpoints[leader], "token": cluster.spec.access.token}
        print(json.dumps(greeting), flush=True)
        while line := await asyncio.to_thread(sys.stdin.readline):
            print(json.dumps(await self.run_slice(work, float(line))), flush=True)

    async def run_slice(self, work, seconds):
        clock, driver = self._clock, self.driver
        start_ns, start_cpu_s = clock.now_ns(), time.process_time()
        end_ns = start_ns + seconds * SECOND_NS

        # A window with an end would skip an operation, and sequence numbers must have no gaps.
        def until_end(operations):
            while clock.now_ns() < end_ns:
                yield next(operations)

        limited = [(session, until_end(operations)) for session, operations in work]
        await driver.run(limited, LoadWindow(start_ns, None, Phase.LOAD))
        result = {
            "seconds": (clock.now_ns() - start_ns) / SECOND_NS,
            "generator_cpu_s": time.process_time() - start_cpu_s,
            "acknowledged": sum(each.outcome is Outcome.OK for each in driver.operations),
        }
        result["failed"] = len(driver.operations) - result["acknowledged"]
        driver.operations.clear()
        return result


async def serve(system, in_flight):
    family = Family.LEADER if system in ("raft", "sharded") else Family.LEADERLESS
    settings = [f"cluster.{family.value}={system}", f"run.side={family.value}"]
    settings += "workload.arrival={kind='closed'}", f"workload.clients={in_flight}"
    settings.append(f"workload.keys={{count={in_flight},pick='own'}}")
    plan = make_plan(load_scenario(SCENARIO, settings), 1)
    with tempfile.TemporaryDirectory() as folder:
        run = RunOnCommand(plan, family, PlannedProcessSystem(plan, family, Path(folder)), {}, None)
        await run.run(compare_during_load=False, load_only=True)
    if run.history.problems:
        raise SystemExit(run.history.problems[0])


if __name__ == "__main__":
    uvloop.run(serve(*sys.argv[1:]))
