"""Runs of a second or two on real processes, and a check that no process is left behind."""

import json
from pathlib import Path
from typing import Any

from replication.history import History
from replication.history.files import write_history
from replication.plan.plan import Plan
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.cluster.process import process_state
from replication.running.cluster.processes import PlannedProcessSystem
from replication.running.runner.execute import ProgressCallback, SideRun
from replication.running.runner.execute import execute as execute_on


def short_plan(
    *faults: dict[str, Any],
    duration: str = "1500ms",
    cluster: dict[str, Any] | None = None,
    dynamo: dict[str, Any] | None = None,
    **workload: Any,
) -> Plan:
    scenario = {
        "title": "A short run",
        "question": "Does the runner do what the plan says?",
        "run": {
            "duration": duration,
            "warmup": "200ms",
            "settle": "1s",
            "operation_timeout": "1s",
        },
        "cluster": cluster or {"nodes": 3},
        "leaderless": {"dynamo": dynamo or {}},
        "workload": {
            "clients": 6,
            "mix": {"get": 0.5, "put": 0.5},
            "keys": {"count": 10},
            "arrival": {"kind": "open", "rate": "200/s"},
            **workload,
        },
        "fault": list(faults),
    }
    return read_scenario(scenario, "short", "short.toml").plan


async def execute(
    plan: Plan,
    family: Family,
    folder: Path,
    earlier: Any = None,
    on_progress: ProgressCallback | None = None,
) -> SideRun:
    """Run one side on processes in ``folder``."""
    return await execute_on(
        plan, family, PlannedProcessSystem(plan, family, folder), earlier, on_progress
    )


async def execute_both(
    plan: Plan, folder: Path, on_progress: ProgressCallback | None = None
) -> dict[Family, History]:
    """Run both sides on processes, each in its part of ``folder``."""
    histories, earlier = {}, {}
    for family in Family:
        system = PlannedProcessSystem(plan, family, folder / family.value)
        side = await execute_on(plan, family, system, earlier, on_progress)
        histories[family], earlier = side.history, side.resolved_faults
        write_history(side.history, folder / family.value)
        if side.history.interrupted or side.history.problems:
            break
    return histories


def pids(folder: Path, nodes: str = "n*") -> list[int]:
    """Return every process id that the nodes below ``folder`` have logged."""
    found = []
    for path in folder.rglob(f"{nodes}/events.jsonl"):
        events = map(json.loads, path.read_text().splitlines())
        found += [event["pid"] for event in events if event["event"] == "node_started"]
    return found


def assert_no_process_left(folder: Path) -> None:
    left = [pid for pid in pids(folder) if process_state(pid) not in "XZ"]
    assert not left
