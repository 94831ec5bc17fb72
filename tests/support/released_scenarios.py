"""Records what ``--set`` and suites can address in the built-in scenarios of a release.

    python -m tests.support.released_scenarios COMMIT

It writes ``tests/earlier/COMMIT/scenarios.json``, which ``test_released_scenarios.py`` checks.
"""

import json
import subprocess
import sys
import tomllib
from pathlib import PurePosixPath

from replication.plan.units import toml_value
from tests.support.paths import ROOT

SETTING_TABLES = ("run", "cluster", "leader", "leaderless", "workload", "simulation")


def interface(tables: dict) -> dict:
    if "suite" in tables:
        return {
            "experiments": {
                experiment["name"]: [variant["name"] for variant in experiment.get("variant", ())]
                for experiment in tables.get("experiment", ())
            },
            "sections": [section["title"] for section in tables.get("section", ())],
        }
    faults = tables.get("fault", ())
    settings = [text for name in SETTING_TABLES for text in overrides(name, tables.get(name, {}))]
    for number, fault in enumerate(faults, 1):
        settings += overrides(f"fault[{number}]", fault)
    return {
        "faults": [toml_value([fault["kind"], fault.get("target", "")]) for fault in faults],
        "variants": [variant["name"] for variant in tables.get("variant", ())],
        "settings": settings,
    }


def overrides(path: str, value: object) -> list[str]:
    """Return a ``--set`` for each value below ``path``, except for listed operations."""
    if isinstance(value, dict):
        return [text for key, each in value.items() for text in overrides(f"{path}.{key}", each)]
    is_listed = isinstance(value, list) and any(isinstance(each, dict) for each in value)
    return [] if is_listed else [f"{path}={toml_value(value)}"]


def main(commit: str) -> None:
    def git(*arguments: str) -> str:
        return subprocess.check_output(["git", *arguments], cwd=ROOT, encoding="utf-8")

    lines = []
    for path in map(PurePosixPath, git("ls-tree", "--name-only", commit, "scenarios/").split()):
        if path.suffix == ".toml":
            described = interface(tomllib.loads(git("show", f"{commit}:{path}")))
            lines.append(f"{json.dumps(path.stem)}: {json.dumps(described)}")
    text = "{\n" + ",\n".join(lines) + "\n}\n"
    (ROOT / "tests/earlier" / commit / "scenarios.json").write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main(*sys.argv[1:])
