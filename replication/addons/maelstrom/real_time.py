"""Runs the side of an external Maelstrom program, in real time."""

from collections.abc import Mapping
from pathlib import Path

from replication.plan.model import ResolvedFault
from replication.plan.plan import Plan
from replication.protocol import Family
from replication.running.cluster.event_loop import run_until_signal
from replication.running.runner.execute import SideRun, execute
from replication.system import BackendSystem
from replication.util.portability import require_open_files


def execute_in_real_time(
    plan: Plan,
    family: Family,
    system_type: type[BackendSystem],
    folder: Path,
    earlier: Mapping[int, ResolvedFault],
    load_only: bool,
) -> SideRun:
    """Run one side with the faults of the ``earlier`` side. SIGTERM ends it early, like Ctrl-C."""

    async def run() -> SideRun:
        system = system_type(plan, family, folder / family.value)
        return await execute(plan, family, system, earlier, load_only=load_only)

    require_open_files(len(plan.nodes))
    return run_until_signal(run)
