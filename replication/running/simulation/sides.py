"""Runs the sides of ``simulate``, of which one may be an external program.

Programs run in real time, while the other backends are simulated in virtual time.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path

from replication.backends.registry import load_addon, load_backend
from replication.errors import ConfigError
from replication.history import History
from replication.plan.model import ResolvedFault
from replication.plan.plan import Plan
from replication.plan.validation.model_limits import require_modelled
from replication.plan.validation.support import is_drawn_by_fuzzer
from replication.protocol import Family
from replication.running.simulation import execute as virtual
from replication.system import BackendSystem
from replication.util.portability import require_linux


def uses_external_program(plan: Plan, families: Sequence[Family]) -> bool:
    return any(_system_type(plan, family) is not None for family in families)


def _system_type(plan: Plan, family: Family) -> type[BackendSystem] | None:
    return load_backend(plan.backends[family].path).system


def check_plan_supported(plan: Plan, families: Sequence[Family]) -> None:
    """Raise ConfigError unless each side can run the plan, as a program or in simulation."""
    real = {
        family: system_type
        for family in families
        if (system_type := _system_type(plan, family)) is not None
    }
    problems = [
        problem
        for family, system_type in real.items()
        for problem in (*system_type.refusals(plan, family), *plan.simulation_only_problems(family))
    ]
    if problems:
        raise ConfigError([f"{plan.name}: {problem}" for problem in problems])
    virtual.require_simulatable(plan, [family for family in families if family not in real])
    # A failure that the fuzzer has found in a protocol must stay repeatable, also in a model.
    if not is_drawn_by_fuzzer(plan):
        require_modelled(plan, families)


def execute_sides(
    plan: Plan, families: Sequence[Family], folder: Path, *, load_only: bool = False
) -> dict[Family, History]:
    """Run the sides in ``families`` one after another, and return the history of each.

    All sides get the same faults. If a side fails or is interrupted, the later sides are skipped.
    External programs run in ``folder`` and leave their logs in it.
    """
    histories: dict[Family, History] = {}
    resolved: Mapping[int, ResolvedFault] = {}
    for family in families:
        system_type = _system_type(plan, family)
        if system_type is None:
            result = virtual.simulate(
                plan, family, None, resolved, closely=True, load_only=load_only
            )
            history, resolved = result.history, result.resolved
        else:
            require_linux("external programs", "the simulator runs protocols written in Python")
            execute_in_real_time = load_addon("maelstrom.real_time:execute_in_real_time")
            side = execute_in_real_time(plan, family, system_type, folder, resolved, load_only)
            history, resolved = side.history, side.resolved_faults
        histories[family] = history
        if history.interrupted or history.problems:
            break
    return histories
