"""The lists of planted bugs stay valid as the protocols change."""

import ast
import subprocess
import sys
from functools import cache

import pytest

from tests.support.planting import ROOT, load_bugs
from tests.support.witnesses import Outcome

BUGS = load_bugs()
LISTS = sorted({f"{bug.set}-{bug.protocol}" for bug in BUGS.values()})


@cache
def functions_in(path: str) -> set[str]:
    module = ast.parse((ROOT / path).read_text(encoding="utf-8"))
    return {node.name for node in module.body if isinstance(node, ast.FunctionDef)}


@pytest.mark.quick_cases(min(BUGS))
@pytest.mark.parametrize("name", BUGS)
def test_a_bug_applies_and_names_an_existing_witness(name: str) -> None:
    bug = BUGS[name]
    assert bug.edits
    for file, text in bug.sources().items():
        assert not file.endswith("invariants.py"), "a bug must not disable the checks"
        assert text != (ROOT / file).read_text(encoding="utf-8")
        compile(text, file, "exec")
    path, _, test = bug.witness.partition("::")
    assert test.partition("[")[0] in functions_in(path)


@pytest.mark.long
@pytest.mark.core_cases("holdout-multi_leader")
@pytest.mark.needs("linux")
@pytest.mark.parametrize("bug_list", LISTS)
def test_each_witness_fails_with_its_bug(bug_list: str) -> None:
    """The witnesses are ordinary tests, so the rest of the suite shows that they pass otherwise."""
    names = [name for name, bug in BUGS.items() if f"{bug.set}-{bug.protocol}" == bug_list]
    command = [sys.executable, "-m", "tests.support.witnesses", *names]
    run = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True)
    outcomes = dict(line.split(" ", 1) for line in run.stdout.splitlines())
    assert outcomes == dict.fromkeys(names, Outcome.LAST_ASSERTION), run.stderr
