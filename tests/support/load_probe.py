"""Loads overrides and suites with whichever release of ``replication`` is on the path.

As a script, it reads cases as JSON from its standard input and prints what loads. It uses only what
every release since 0.4.0 has.
"""

import json
import sys
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryDirectory

import replication
from replication.batch.runs import load_scenario
from replication.errors import ConfigError


def _find(name: str, *modules: str):
    """Return ``name`` from the first of these modules of ``replication.suite`` that has it."""
    folder = Path(replication.__file__).with_name("suite")
    for module in modules:
        if (folder / f"{module.replace('.', '/')}.py").is_file():
            return getattr(import_module(f"replication.suite.{module}"), name)
    raise ImportError(name)


load_suite = _find("load_suite", "definition.load", "load")
plan_cases = _find("plan_cases", "planner.suite_plan", "planning", "cases")
Request = _find("Request", "user_setup.request", "request", "cases")

SKIPPED = "(skipped)"
_CALM = "run.duration = '8s'\nworkload.arrival = { kind = 'open', rate = '50/s' }\n"
OWN_SCENARIOS = {
    "calm.toml": _CALM,
    "faulty.toml": _CALM + "fault = [{ kind = 'pause', target = 'n1', at = '2s', for = '2s' }]",
    "split.toml": _CALM + "fault = [{ kind = 'partition', target = 'n1', at = '2s', for = '2s' }]",
}


def loaded_sources(name: str, variants: list[str], override: str) -> list[str]:
    """Return [""] if the whole scenario accepts ``override``, or else the variants that do."""
    loaded = []
    for variant in ("", *variants):
        try:
            load_scenario(f"{name}:{variant}" if variant else name, [override])
        except ConfigError:
            continue
        if not variant:
            return [""]
        loaded.append(variant)
    return loaded


def write_suite(folder: Path, include: str, experiment: str, keys: str) -> Path:
    """Write a suite that includes a built-in one, and gives ``keys`` for one experiment."""
    for name, text in OWN_SCENARIOS.items():
        (folder / name).write_text(text, encoding="utf-8")
    head = f"suite = 1\ninclude = '{include}'\n"
    chart = f"{{ metric = 'write-p50', of = ['{experiment}'] }}"
    head += f"figure = {chart}\nsection = [{{ title = 'Mine', chart = [{chart}] }}]\n"
    path = folder / "mine.toml"
    path.write_text(f"{head}[[experiment]]\nname = '{experiment}'\n{keys}", encoding="utf-8")
    return path


def planned_variants(suite, experiment: str) -> list[str]:
    """Return the variants of an experiment; raise ConfigError if it cannot be planned.

    The list ends with ``SKIPPED`` if the experiment runs only with a setup that has regions.
    """
    [own] = (each for each in suite.experiment if each.name == experiment)
    alone = suite.model_copy(update={"experiment": [own], "summary": None})
    names = [variant.name for variant in own.variants]
    try:
        plan_cases(alone, Request("", False, {}))
    except ConfigError as error:
        if "there is no region" not in error.problems[0]:
            raise
        return [*names, SKIPPED]
    return names


def suite_variants(folder: Path, include: str, experiment: str, keys: str) -> list[str]:
    try:
        suite = load_suite(write_suite(folder, include, experiment, keys))
        return planned_variants(suite, experiment)
    except ConfigError:
        return []


if __name__ == "__main__":
    cases = json.load(sys.stdin)
    with TemporaryDirectory() as scratch:
        suites = [suite_variants(Path(scratch), *case) for case in cases["suites"]]
    overrides = [loaded_sources(*case) for case in cases["overrides"]]
    json.dump({"overrides": overrides, "suites": suites}, sys.stdout)
