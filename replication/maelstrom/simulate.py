"""``simulate`` with a program: programs run in real time, other backends in virtual time."""

import asyncio
import signal
from collections.abc import Mapping, Sequence
from pathlib import Path

import uvloop

from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.history import History
from replication.plan.model import ResolvedFault
from replication.plan.plan import Plan
from replication.protocol import Family
from replication.runner.execute import Side, execute
from replication.simulation import execute as virtual
from replication.system import OwnSystem


def take_part(plan: Plan, families: Sequence[Family]) -> bool:
    """Return whether any of these sides is a program."""
    return any(_system(plan, family) is not None for family in families)


def _system(plan: Plan, family: Family) -> type[OwnSystem] | None:
    return load_backend(plan.backends[family].path).system


def refuse(plan: Plan, families: Sequence[Family]) -> None:
    """Raise ConfigError unless each side can run the plan, as a program or in simulation."""
    real = {
        family: system_type
        for family in families
        if (system_type := _system(plan, family)) is not None
    }
    problems = [
        problem
        for family, system_type in real.items()
        for problem in system_type.refusals(plan, family)
    ]
    if problems:
        raise ConfigError([f"{plan.name}: {problem}" for problem in problems])
    virtual.refuse(plan, [family for family in families if family not in real])


def execute_beside(
    plan: Plan, families: Sequence[Family], folder: Path, *, load_only: bool = False
) -> dict[Family, History]:
    """Run the sides in sequence with the same faults; stop after a side fails or is interrupted.

    Programs run in ``folder`` and leave their logs there.
    """
    histories: dict[Family, History] = {}
    resolved: Mapping[int, ResolvedFault] = {}
    for family in families:
        system_type = _system(plan, family)
        if system_type is None:
            result = virtual.simulate(
                plan, family, None, resolved, closely=True, load_only=load_only
            )
            history, resolved = result.history, result.resolved
        else:
            side = uvloop.run(_in_real_time(plan, family, system_type, folder, resolved, load_only))
            history, resolved = side.history, side.resolved
        histories[family] = history
        if history.interrupted or history.problems:
            break
    return histories


async def _in_real_time(
    plan: Plan,
    family: Family,
    made: type[OwnSystem],
    folder: Path,
    earlier: Mapping[int, ResolvedFault],
    load_only: bool,
) -> Side:
    task = asyncio.current_task()
    assert task is not None, "coroutines run in tasks"
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, task.cancel)
    system = made(plan, family, folder / family.value)
    return await execute(plan, family, system, earlier, load_only=load_only)
