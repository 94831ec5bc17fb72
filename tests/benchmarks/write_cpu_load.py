"""Three of our nodes, and the load generator that sends them the slices of ``write_cpu.py``.

    python -P write_cpu_load.py SYSTEM PATH=VALUE...

It prints a line when every client has made a request. Each line of its input is then the length of
a slice in seconds, and is answered with a line of JSON. It uses only what f0377ba9 has too, so it
runs on either commit's sources.
"""

import asyncio
import json
import sys
import tempfile
from pathlib import Path

import uvloop

from replication.history import Outcome, Phase
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import SECOND_NS, Family
from replication.running.cluster.processes import PlannedProcessSystem
from replication.running.runner.execute import SideRun
from replication.running.runner.load import ClientRotation, LoadWindow
from replication.running.runner.load_metering import shuffled_turns

IN_FLIGHT = 128
WARMUP_SLICE_S = 0.2
# A write is acknowledged by two replicas. The work of the third belongs to the same slice.
LAST_REPLICA_WAIT_S = 0.02
SETTINGS = (
    "expect=[]",
    "cluster.nodes=3",
    "cluster.cpu_share=25%",
    "leaderless.dynamo.versions=lww",
    "run.duration=3600ms",
    "run.warmup=1s",
    "workload.arrival={kind='closed'}",
    f"workload.slices={{length='200ms',in_flight={IN_FLIGHT}}}",
)


class RunOnCommand(SideRun):
    """A run whose load is the slices that the standard input asks for."""

    async def _run_slices(self, contexts):
        plan, family, prepare = self._plan, self._family, self._client_preparation(contexts)
        clients = shuffled_turns(plan.clients_of(family, self.history.promises), plan.seed)
        work = [prepare(each, plan.operations(each.name, family)) for each in clients]
        rotation = ClientRotation(self.driver, work, LoadWindow(0, None, Phase.LOAD))
        # The first write of a key costs more than an overwrite.
        requests = 0
        while requests < len(clients):
            result = await self.run_slice(rotation, WARMUP_SLICE_S)
            requests += result["succeeded"] + result["failed"]
        print(json.dumps("ready"), flush=True)
        while line := await asyncio.to_thread(sys.stdin.readline):
            print(json.dumps(await self.run_slice(rotation, float(line))), flush=True)

    async def run_slice(self, rotation, seconds):
        start_cpu_s = await self.nodes_cpu_s()
        rotation.window.start_ns = self._clock.now_ns()
        rotation.window.end_ns = rotation.window.start_ns + int(seconds * SECOND_NS)
        await self.driver.run_rotation(rotation, IN_FLIGHT)
        await asyncio.sleep(LAST_REPLICA_WAIT_S)
        operations = self.driver.operations
        succeeded = sum(each.outcome is Outcome.OK for each in operations)
        failed = len(operations) - succeeded
        operations.clear()
        cpu_s = await self.nodes_cpu_s() - start_cpu_s
        return {"nodes_cpu_s": cpu_s, "succeeded": succeeded, "failed": failed}

    async def nodes_cpu_s(self):
        statuses = await self._system._control.statuses(self._plan.nodes)
        return sum(statuses[node].host.cpu_seconds for node in self._plan.nodes)

    def _complete_history(self):
        """Do nothing, because the slices have discarded their operations."""


async def serve(system, *workload):
    family = Family.LEADER if system == "raft" else Family.LEADERLESS
    settings = [*SETTINGS, f"cluster.{family.value}={system}", f"run.side={family.value}"]
    plan = make_plan(load_scenario("steady", [*settings, *workload]), 1)
    with tempfile.TemporaryDirectory() as folder:
        run = RunOnCommand(plan, family, PlannedProcessSystem(plan, family, Path(folder)), {}, None)
        await run.run(compare_during_load=False, load_only=True)
    if run.history.problems:
        raise SystemExit(run.history.problems[0])


if __name__ == "__main__":
    uvloop.run(serve(*sys.argv[1:]))
