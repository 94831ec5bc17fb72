"""A submission, checked part by part."""

import ast
import json
import re
import sys
import tomllib
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from importlib.util import module_from_spec, spec_from_file_location
from inspect import isfunction
from pathlib import Path
from types import ModuleType
from typing import Any

import msgspec

from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.history import History, Phase
from replication.lab import submission
from replication.lab.answers import wrong
from replication.lab.catalogue import ANSWERS, Lab, Part, Task
from replication.lab.reasons import Miss, judge
from replication.lab.sandbox import Failed, Sandbox, sandbox
from replication.lab.scripted import MEMBERS, ScriptedNode
from replication.lab.submission import OUT_OF_TIME, Ran, Source
from replication.plan.files import read_text
from replication.plan.plan import Plan
from replication.plan.scenario import read_scenario
from replication.protocol import Backend
from replication.swarm.seeds import draw_scenario

RESULTS = "results.json"
_LINE_OF_CODE = re.compile(r"\.py, line \d+")  # hints are about protocols, and not about Python
IMPORTS = {
    *("replication.promises", "replication.replica"),
    *("abc", "bisect", "collections", "copy", "dataclasses", "enum", "functools", "hashlib"),
    *("heapq", "itertools", "math", "operator", "string", "typing"),
}


class Result(msgspec.Struct):
    """What became of a part."""

    number: int
    part: Part
    score: int = 0
    seed: int | None = None  # the first that failed; None for a script
    miss: Miss | None = None
    ran: bool = False
    untested: str = ""  # why a program can't be checked by it


Keep = Callable[[Sequence[Result]], None]
Case = Callable[[ScriptedNode, ModuleType], None]


def check(
    lab: Lab,
    task: Task,
    folder: Path,
    *,
    key: str | None = None,
    only: int | None = None,
    seed: int | None = None,
    keep: Keep = lambda results: None,
) -> list[Result]:
    """Check what lies in ``folder``; with the ``key`` of a grader on the hidden seeds too.

    ``keep`` gets all results before anything runs, with 0 points, and again after each part: who is
    stopped has what was found until then. A part ends with its first seed that fails. If a protocol
    fails its first part, the others are not tried: they build on it.
    """
    results = [Result(number, part) for number, part in enumerate(task.parts(lab), 1)]
    keep(results)
    sources = {name: read_source(folder / name) for name in lab.files}
    first = next((each for each in results if not each.part.question), None)
    for result in results:
        if only not in (None, result.number):
            continue
        result.ran = True
        source, refused = sources[ANSWERS if result.part.question else lab.file]
        if refused:
            result.miss = Miss(refused[0], refused[1:])
        elif result.part.question:
            _check_answers(lab, result, source, task, task.own_seed if seed is None else seed)
        else:
            seeds = task.seeds(result.number, result.part, key) if seed is None else [seed]
            _check_part(lab, result, source, seeds)
        keep(results)
        if result.miss is not None and result is first:
            break
    return results


def read_source(path: Path) -> tuple[Source, list[str]]:
    """Return what was handed in, and what of it no protocol may have."""
    if not path.is_file():
        return Source(path.name, ""), [f"there is no {path.name}"]
    try:
        text = read_text(path)
    except ConfigError as error:
        return Source(path.name, ""), [*error.problems]
    source = Source(path.name, text)
    if path.suffix == ".toml":
        try:
            tomllib.loads(text)
        except tomllib.TOMLDecodeError as error:
            return source, [f"{path.name}: {error}"]
        return source, []
    try:
        tree = ast.parse(text)
    except (SyntaxError, ValueError) as error:
        line = getattr(error, "lineno", None)
        return source, [f"{path.name}, line {line}: {getattr(error, 'msg', error)}"]
    return source, [f"{path.name}, line {line}: {words}" for line, words in _foreign(tree)]


def _foreign(tree: ast.AST) -> Iterator[tuple[int, str]]:
    """Yield what would reach other replicas or this machine, with its line."""
    imported = set()
    for node in ast.walk(tree):
        match node:
            case ast.Import(names=names):
                modules = [each.name for each in names]
            case ast.ImportFrom(module=module, names=names):
                modules = [module or "."]
            case _:
                continue
        imported |= {(each.asname or each.name).partition(".")[0] for each in names}
        for module in modules:
            if module not in IMPORTS and module.partition(".")[0] not in IMPORTS:
                words = "time, chance, messages and disk come from self"
                yield node.lineno, f"import {module} is not allowed: {words}"
    for node in ast.walk(tree):
        if isinstance(node, ast.Attribute | ast.Subscript) and isinstance(node.ctx, ast.Store):
            root: ast.expr = node
            while isinstance(root, ast.Attribute | ast.Subscript):
                root = root.value
            if isinstance(root, ast.Name) and root.id in imported:
                words = "replicas share nothing: what one knows belongs to self"
                yield node.lineno, f"{ast.unparse(node)} = ... is not allowed: {words}"


def _check_answers(lab: Lab, result: Result, source: Source, task: Task, seed: int) -> None:
    answers, result.seed = tomllib.loads(source.text), seed
    said = [
        words
        for question in result.part.question
        if question.since <= task.format
        and (words := wrong(question, answers, lab.folder, seed, task.format))
    ]
    if said:
        result.miss = Miss(said[0], said[1:])
    else:
        result.score = result.part.points


def _check_part(lab: Lab, result: Result, source: Source, seeds: Sequence[int]) -> None:
    part = result.part
    for seed in seeds if part.scenario or part.swarm else ():
        result.miss = _simulate(lab, part, source, seed)
        if result.miss is not None:
            result.seed = seed
            break
    # Of a run without an end nobody knows what went wrong first. A few messages may show it.
    if part.script and (result.miss is None or result.miss.words == OUT_OF_TIME):
        miss = _play(lab, part, source)
        if miss is not None and (result.miss is None or miss.words != OUT_OF_TIME):
            result.miss, result.seed = miss, None
    if result.miss is None:
        result.score = part.points


def _simulate(lab: Lab, part: Part, source: Source, seed: int) -> Miss | None:
    tables = scenario_tables(lab, part, source.module, seed)
    starter = starter_of(lab)
    plan = read_plan(tables, part, source, starter)
    with sandbox(submission.run_seed, source, lab.side, tables, seed) as there:
        try:
            ran = there.hear(Ran)
        except Failed as error:
            return Miss(str(error))
    if ran.history is None:
        return Miss(ran.error, printed=ran.printed)
    # What the submission promises is the lab's business, and not its own.
    choice = plan.backends[starter.family]
    ran.history.promises = starter.promises(choice.settings, len(plan.nodes))
    if ran.history.operations and not _is_of(plan, ran.history):
        words = "the run is not the one that its seed gives: the code has changed what happened"
        return Miss(words, forged=ran.history)
    rules = functions(lab.folder / part.rule) if part.rule else []
    miss = judge(plan, part, lab.side, ran.history, rules)
    if miss is None:
        return None
    if ran.shared:
        causes = [miss.words, *miss.causes]
        miss = msgspec.structs.replace(
            miss, words=ran.shared, causes=causes, hint="", proved="", shared=True
        )
    return msgspec.structs.replace(miss, printed=ran.printed)


def scenario_tables(lab: Lab, part: Part, module: str, seed: int) -> dict[str, Any]:
    """Return the scenario of a part for one seed, with the student's backend in it."""
    tables = tomllib.loads((lab.folder / (part.scenario or part.swarm)).read_text(encoding="utf-8"))
    cluster = {**tables.get("cluster", {}), lab.side: f"{module}:backend"}
    tables |= {"cluster": cluster, "run": {**tables.get("run", {}), "seed": seed, "side": lab.side}}
    if part.swarm:
        expect = tables.pop("expect", [])
        tables = {**draw_scenario(tables, part.swarm, seed), "expect": expect}
    return tables


def read_plan(tables: Mapping[str, Any], part: Part, source: Source, starter: Backend) -> Plan:
    """Return the plan as the student's backend gets it, without importing that."""

    def find(name: str) -> Backend:
        return starter if name == f"{source.module}:backend" else load_backend(name)

    name = Path(part.scenario or part.swarm).stem
    return read_scenario(tables, name, part.scenario or part.swarm, find=find).plan


def _is_of(plan: Plan, history: History) -> bool:
    """Return whether the clients of a history did what the plan says, and nothing else.

    A client leaves much undone only if it still waited for an answer when the load ended. What it
    wrote may follow from what it had read: that is left out.
    """
    done = defaultdict(list)
    for each in history.operations:
        if each.phase is not Phase.FINAL:
            done[each.client].append(each)
    for client in plan.clients:
        planned = Counter((each.kind, each.key) for each in plan.operations(client.name))
        own = done.pop(client.name, [])
        if not Counter((each.kind, each.key) for each in own) <= planned:
            return False
        waited = any((each.complete_ns or sys.maxsize) >= history.load_end_ns for each in own)
        if 2 * len(own) < planned.total() and not (waited or history.problems):
            return False
    return not done


def _play(lab: Lab, part: Part, source: Source) -> Miss | None:
    starter = load_file(lab.starter)
    with sandbox(submission.play, source, MEMBERS) as there:
        misses = (_play_case(there, case, starter) for case in functions(lab.folder / part.script))
        return next(filter(None, misses), None)


def _play_case(there: Sandbox, case: Case, starter: ModuleType) -> Miss | None:
    node = ScriptedNode(there, starter)
    try:
        node.begin()
        case(node, starter)
    except (AssertionError, Failed) as error:
        hint = " ".join((case.__doc__ or "").split())
        return Miss(str(error), hint=hint, printed=node.printed, played=node.played)
    except (LookupError, ValueError, AttributeError, StopIteration):
        # The case goes on from a message that did not come.
        words = case.__name__.replace("_", " ")
        said = f"{words}: n1 did not send what this is checked by"
        return Miss(said, played=node.played)
    return None


def functions(path: Path) -> list[Callable[..., None]]:
    """Return the functions of a rule or a script, in order."""
    module = load_file(path)
    found = [each for name, each in vars(module).items() if not name.startswith("_")]
    return [each for each in found if isfunction(each) and each.__module__ == module.__name__]


def starter_of(lab: Lab) -> Backend:
    """Return what a student begins with."""
    backend = load_file(lab.starter).backend
    assert isinstance(backend, Backend), f"{lab.starter} has no backend"
    return backend


def load_file(path: Path) -> ModuleType:
    """Import a file of ours by its path."""
    spec = spec_from_file_location(f"{path.parent.name}/{path.stem}", path)
    assert spec is not None, f"{path} is a Python file"
    assert spec.loader is not None, f"{path} is a Python file"
    module = sys.modules[spec.name] = module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def points(results: Sequence[Result]) -> tuple[int, int]:
    """Return the points, and how many there are."""
    return sum(each.score for each in results), sum(each.part.points for each in results)


def reason(result: Result) -> Iterator[str]:
    """Yield why a part has no points, and how to go on."""
    if result.miss is None:
        if not result.ran:
            yield result.untested or "not tried yet"
        return
    yield result.miss.words
    yield from result.miss.causes
    has_one_for_all = result.part.question or result.miss.played
    hint = result.miss.proved or result.miss.hint or (result.part.hint if has_one_for_all else "")
    if hint and not _LINE_OF_CODE.search(result.miss.words):
        yield f"Hint: {hint}"


def write_results(path: Path, results: Sequence[Result]) -> None:
    """Write what Gradescope reads; a reader sees the old file or the new one."""
    tests = [
        {
            "number": str(each.number),
            "name": each.part.name,
            "score": each.score,
            "max_score": each.part.points,
            "status": "passed" if each.score else "failed",
            "output": "\n".join(reason(each)),
        }
        for each in results
    ]
    record = {"score": points(results)[0], "tests": tests, "stdout_visibility": "hidden"}
    new = path.with_suffix(".new")
    new.write_text(json.dumps(record, indent=2) + "\n", encoding="utf-8")
    new.replace(path)
