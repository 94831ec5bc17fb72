"""Checks lab solutions that are external programs, written in any language.

Only the lab parts that run a whole cluster can check such a program.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import msgspec

from replication.analysis.analyse import known_checks
from replication.backends.registry import PROGRAM
from replication.errors import ConfigError
from replication.history import MachineReport
from replication.lab.checking.diagnosis import PartFailure, diagnose_history
from replication.lab.checking.graded_parts import PRIVATE_REASON, PartResult, scenario_tables
from replication.lab.definition.catalogue import Lab, Part, Task
from replication.lab.definition.check_files import starter_backend
from replication.lab.student_code.sandboxed_runs import PRINTED_MAX
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.sides import execute_sides

OVERLOAD_HINT = (
    "The machine was overloaded, and external programs run in real time. Run the check again."
)


def check_program(
    lab: Lab,
    task: Task,
    program: Path,
    *,
    only: int | None = None,
    seed: int | None = None,
    on_progress: Callable[[str], None] = lambda words: None,
) -> list[PartResult]:
    """Check an external program against a lab, and return a result for each lab part.

    This is the counterpart of ``replication.lab.checking.graded_parts.check_lab`` for solutions in
    other languages. A part that works only with Python code is skipped: it awards no points, and
    its result gives the reason.
    """
    if lab.is_experiment:
        raise ConfigError([f"{lab.name} asks for measurements, not code: omit --node"])
    lab = task.assigned(lab)
    results = [PartResult(number, part) for number, part in enumerate(lab.part, 1)]
    for result in results:
        result.skip_reason = _skip_reason(lab, result.part)
        if result.skip_reason or only not in (None, result.number):
            continue
        result.ran = True
        seeds = task.for_code(lab).seeds(result.number, result.part) if seed is None else [seed]
        for part_seed in seeds:
            on_progress(f"{result.part.name}: seed {part_seed}, in real time")
            result.failure = _run_program(lab, result.part, program, part_seed)
            if result.failure is not None:
                result.seed = part_seed
                break
        else:
            result.score = result.part.points
    return results


def _skip_reason(lab: Lab, part: Part) -> str:
    """Return why a lab part cannot check an external program, or "" if it can."""
    if part.is_withheld:
        return PRIVATE_REASON
    if part.question:
        return "Not checked with --node: this part asks for answers, not code."
    if not (part.scenario or part.swarm) or (part.script and part.swarm):
        return "Not checked with --node: this part uses the message types of the Python starter."
    if lab.no_program or part.rule:
        why = lab.no_program or "this part checks terms, which Maelstrom's protocol lacks"
        return f"Not checked with --node: {why}."
    return ""


def _run_program(lab: Lab, part: Part, program: Path, seed: int) -> PartFailure | None:
    tables = scenario_tables(lab, part, "", seed)
    tables["cluster"][lab.side] = f"{PROGRAM}{program}"
    plan = read_scenario(tables, Path(part.scenario).stem, part.scenario).plan
    side, starter = Family(lab.side), starter_backend(lab)
    with TemporaryDirectory() as folder:
        history = execute_sides(plan, [side], Path(folder))[side]
        printed = "\n".join(_stderr_tails(Path(folder) / side, plan.nodes))
    if history.interrupted:
        raise KeyboardInterrupt
    # The lab defines the guarantees to check. A program may forward requests.
    promises = starter.promises(starter.settings_type(), len(plan.nodes))
    history.promises = replace(promises, forwards=True)
    # Ignore machine load: a program that is fast enough on a busy machine is so on an idle one.
    busy, history.machine = history.machine.too_busy, MachineReport()
    miss = diagnose_history(plan, part, lab.side, history, ())
    if miss is None:
        return None
    if busy and miss.failed_check not in known_checks():
        miss = msgspec.structs.replace(miss, hint=OVERLOAD_HINT)
    return msgspec.structs.replace(miss, printed=printed)


def _stderr_tails(folder: Path, nodes: Sequence[str]) -> Iterator[str]:
    """Yield the tail of each replica's standard error."""
    for node in nodes:
        log = folder / node / "node.log"
        output = log.read_text(encoding="utf-8", errors="replace") if log.exists() else ""
        yield from (f"{node}: {line}" for line in output[-PRINTED_MAX // len(nodes) :].splitlines())
