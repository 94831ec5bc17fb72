"""Checking of programs in other languages, with the lab parts that run a whole cluster."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import msgspec

from replication.analysis.analyse import known_checks
from replication.backends.registry import PROGRAM
from replication.errors import ConfigError
from replication.history import MachineReport
from replication.lab.catalogue import Lab, Part, Task
from replication.lab.checker import Result, scenario_tables, starter_of
from replication.lab.diagnosis import Miss, judge
from replication.lab.submission import PRINTED_MAX
from replication.maelstrom.simulate import execute_beside
from replication.plan.scenario import read_scenario
from replication.protocol import Family

BUSY = "The machine was overloaded, and external programs run in real time. Run the check again."


def check_program(
    lab: Lab,
    task: Task,
    program: Path,
    *,
    only: int | None = None,
    seed: int | None = None,
    tell: Callable[[str], None] = lambda words: None,
) -> list[Result]:
    """Check a program as ``replication.lab.checker.check`` does a protocol in Python.

    A part that cannot check a program awards no points, and its result gives the reason.
    """
    if lab.is_experiment:
        raise ConfigError([f"{lab.name} asks for measurements, not code: omit --node"])
    results = [Result(number, part) for number, part in enumerate(task.parts(lab), 1)]
    for result in results:
        result.untested = _unfit(lab, result.part)
        if result.untested or only not in (None, result.number):
            continue
        result.ran = True
        seeds = task.seeds(result.number, result.part) if seed is None else [seed]
        for part_seed in seeds:
            tell(f"{result.part.name}: seed {part_seed}, in real time")
            result.miss = _run(lab, result.part, program, part_seed)
            if result.miss is not None:
                result.seed = part_seed
                break
        else:
            result.score = result.part.points
    return results


def _unfit(lab: Lab, part: Part) -> str:
    """Return why a part can't be checked with a program, "" if it can."""
    if part.question:
        return "Not checked with --node: this part asks for measurements, not code."
    if part.script and not part.scenario:
        return "Not checked with --node: this part uses the message types of the Python starter."
    if lab.no_program or part.rule:
        why = lab.no_program or "this part checks terms, which Maelstrom's protocol lacks"
        return f"Not checked with --node: {why}."
    return ""


def _run(lab: Lab, part: Part, program: Path, seed: int) -> Miss | None:
    tables = scenario_tables(lab, part, "", seed)
    tables["cluster"][lab.side] = f"{PROGRAM}{program}"
    plan = read_scenario(tables, Path(part.scenario).stem, part.scenario).plan
    side, starter = Family(lab.side), starter_of(lab)
    with TemporaryDirectory() as folder:
        history = execute_beside(plan, [side], Path(folder))[side]
        printed = "\n".join(_printed(Path(folder) / side, plan.nodes))
    if history.interrupted:
        raise KeyboardInterrupt
    # The lab defines the guarantees to check. A program may forward requests.
    promises = starter.promises(starter.settings_type(), len(plan.nodes))
    history.promises = replace(promises, forwards=True)
    # Ignore machine load: a program that is fast enough on a busy machine is so on an idle one.
    busy, history.machine = history.machine.too_busy, MachineReport()
    miss = judge(plan, part, lab.side, history, ())
    if miss is None:
        return None
    if busy and miss.about not in known_checks():
        miss = msgspec.structs.replace(miss, hint=BUSY)
    return msgspec.structs.replace(miss, printed=printed)


def _printed(folder: Path, nodes: Sequence[str]) -> Iterator[str]:
    """Yield the tail of each replica's standard error."""
    for node in nodes:
        log = folder / node / "node.log"
        output = log.read_text(errors="replace") if log.exists() else ""
        yield from (f"{node}: {line}" for line in output[-PRINTED_MAX // len(nodes) :].splitlines())
