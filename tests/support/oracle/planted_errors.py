"""Plants an error in the computation of a figure, and lets the oracle look for it.

The error exists only in the process that plants it (``tests.support.planting``):

    python -m tests.support.oracle.planted_errors NAME CASE_OR_SEED ...
"""

import json
import subprocess
import sys
import tomllib
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from tests.support.planting import ROOT, Bug, Edit, plant


@dataclass(frozen=True)
class PlantedError:
    name: str
    edit: Edit
    case: str  # the scenario of cases.toml that shows the error

    def as_bug(self) -> Bug:
        return Bug(self.name, "figures", "", self.name, "", (self.edit,))


def load_errors() -> dict[str, PlantedError]:
    tables = tomllib.loads(Path(__file__).with_suffix(".toml").read_text(encoding="utf-8"))
    return {
        name: PlantedError(name, Edit(table["file"], table["old"], table["new"]), table["case"])
        for name, table in tables.items()
    }


def find_disagreements(name: str, scenarios: Iterable[str]) -> tuple[str, list[str]] | None:
    """Return the first case or seed with a wrong figure under the error, and those figures."""
    command = [sys.executable, "-m", "tests.support.oracle.planted_errors", name, *scenarios]
    output = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, check=True).stdout
    return tuple(json.loads(output)) if output else None


def main(name: str, *scenarios: str) -> None:
    plant(load_errors()[name].as_bug())
    # The analysis must be imported after the error is planted.
    from tests.support.oracle.compare import compare_scenario, disagreements

    for scenario in scenarios:
        if wrong := disagreements(compare_scenario(scenario)):
            print(json.dumps([scenario, wrong]))
            return


if __name__ == "__main__":
    main(*sys.argv[1:])
