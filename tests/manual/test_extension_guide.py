"""The examples of a new check, metric, fault and invariant work as they are written.

The tests apply the edits of ``extension_examples.toml`` to a copy of the source, and run its
commands there. The database example is tested in ``tests/addons/engines/test_template.py``.
"""

import csv
import json
import re
import shlex
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path
from textwrap import indent
from typing import Any, NamedTuple

import pytest

from replication.checker.findings import Verdict
from replication.cli.exit_codes import ExitCode
from replication.plan.metrics.columns import CSV_COLUMNS

ROOT = Path(__file__).resolve().parents[2]
GUIDE = (ROOT / "docs/contributing/extend.md").read_text(encoding="utf-8")

EXAMPLES = tomllib.loads(Path(__file__).with_name("extension_examples.toml").read_text("utf-8"))
COMMANDS = "".join(f"{line}\n" for each in EXAMPLES.values() for line in each["commands"])


class Edit(NamedTuple):
    path: str
    position: str  # "a new file", "at the end" or "after `START OF A LINE`"
    code: str


def edits_of(*names: str) -> list[Edit]:
    return [Edit(**edit) for name in names for edit in EXAMPLES[name]["edit"]]


EDITS, LINK_EDITS = edits_of("check", "metric", "fault"), edits_of("link_fault")
OPTION, NEW_KEY = "supported_on_databases=True", 'optional_keys=("count",)'


def edited(source: str, edit: Edit) -> str:
    if edit.position == "a new file":
        assert not source, f"{edit.path} already exists"
        return edit.code
    if edit.position == "at the end":
        return f"{source}\n\n{edit.code}"
    anchor = edit.position.removeprefix("after `").removesuffix("`")
    lines = source.splitlines(keepends=True)
    matches = [number for number, line in enumerate(lines) if line.lstrip().startswith(anchor)]
    assert len(matches) == 1, f"{len(matches)} lines of {edit.path} start with {anchor}"
    start, end = matches[0], matches[0] + 1
    while (statement := "".join(lines[start:end])).count("(") > statement.count(")"):
        end += 1
    margin = " " * (len(lines[start]) - len(lines[start].lstrip()))
    return "".join([*lines[:end], indent(edit.code, margin), *lines[end:]])


def copy_source(folder: Path, edits: list[Edit]) -> None:
    for name in ("replication", "scenarios", "protos"):
        shutil.copytree(ROOT / name, folder / name)
    for edit in edits:
        path = folder / edit.path
        source = path.read_text(encoding="utf-8") if path.exists() else ""
        path.write_text(edited(source, edit), encoding="utf-8")


def run_python(folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Run Python in ``folder``, whose copy of the package shadows the installed one."""
    return subprocess.run(
        [sys.executable, *arguments], cwd=folder, capture_output=True, text=True, timeout=200
    )


def run_example_command(folder: Path, keyword: str) -> tuple[str, dict[str, Any]]:
    """Run the example's command that contains ``keyword``; return its output and its findings."""
    (command,) = re.findall(rf"^replication simulate .*{keyword}.*$", COMMANDS, re.M)
    result = run_python(folder, "-m", *shlex.split(command), "--workers", "1", "--out", keyword)
    assert result.returncode == 0, result.stdout + result.stderr
    findings = json.loads((folder / keyword / "latest/findings.json").read_text(encoding="utf-8"))
    return result.stdout, findings["sides"]["leader"]


def test_every_edit_fits_the_source() -> None:
    for edit in EDITS + LINK_EDITS:
        path = ROOT / edit.path
        source = path.read_text(encoding="utf-8") if path.exists() else ""
        source = edited(source, edit)
        if path.suffix == ".py":
            compile(source, edit.path, "exec")


@pytest.mark.long
def test_the_check_passes_raft_and_finds_the_siblings_of_dynamo(tmp_path: Path) -> None:
    copy_source(tmp_path, EDITS)
    (command,) = re.findall(r"^replication simulate .*one-version.*$", COMMANDS, re.M)
    result = run_python(tmp_path, "-m", *shlex.split(command), "--workers", "1")
    assert result.returncode == ExitCode.VIOLATED, result.stdout + result.stderr

    findings = json.loads((tmp_path / "runs/latest/findings.json").read_text(encoding="utf-8"))
    raft = findings["sides"]["leader"]["findings"]["one-version"]
    dynamo = findings["sides"]["leaderless"]["findings"]["one-version"]
    assert (raft["verdict"], raft["promised"]) == (Verdict.VALID, True)
    assert (dynamo["verdict"], dynamo["promised"]) == (Verdict.VIOLATED, False)
    assert dynamo["witnesses"]


@pytest.mark.long
def test_the_metric_and_the_fault_work_as_written(tmp_path: Path) -> None:
    copy_source(tmp_path, EDITS)

    output, side = run_example_command(tmp_path, "missed-targets")
    assert re.search(r"writes slower than 100 ms\W+0\b", output, re.I), output
    assert side["missed_targets"] == 0
    report = ("report", "missed-targets/latest", "--format", "csv")
    heading = next(
        csv.reader(run_python(tmp_path, "-m", "replication", *report).stdout.splitlines())
    )
    assert heading[heading.index(CSV_COLUMNS[0]) :] == [*CSV_COLUMNS, "missed-targets"]

    _, side = run_example_command(tmp_path, "flicker")
    (fault,) = side["faults"]
    assert fault["effective"]
    assert fault["words"].endswith("twice for 200ms")
    assert 150 < side["writes"]["max_ms"] < 250
    assert side["missed_targets"] > 0


@pytest.mark.long
@pytest.mark.needs("linux")
@pytest.mark.core_cases("as-written")
@pytest.mark.parametrize("omitted", ["", ", kw_only=True"], ids=["as-written", "positional"])
def test_the_edits_pass_the_check_of_the_public_api(tmp_path: Path, omitted: str) -> None:
    """The positional field is the control: it shows that the check sees the edited copy."""
    copy_source(tmp_path, [edit._replace(code=edit.code.replace(omitted, "")) for edit in EDITS])
    (tmp_path / "tests").symlink_to(ROOT / "tests")
    shutil.copy(ROOT / "pyproject.toml", tmp_path)
    (command,) = re.findall(
        r"^uv run (pytest tests/releases/test_public_api.py.*)$", COMMANDS, re.M
    )
    result = run_python(tmp_path, "-m", *shlex.split(command))
    assert result.returncode == (1 if omitted else 0), result.stdout + result.stderr
    assert ("SideFindings: order" in result.stdout) is bool(omitted)


@pytest.mark.long
def test_the_new_fault_passes_its_test_and_can_be_fuzzed(tmp_path: Path) -> None:
    copy_source(tmp_path, EDITS)
    test = "tests/running/runner/test_every_fault_kind.py"
    (tmp_path / test).parent.mkdir(parents=True)
    for name in (test, "pyproject.toml"):
        shutil.copy(ROOT / name, tmp_path / name)
    commands = re.findall(
        r"^(?:uv run )?((?:pytest|replication fuzz) .*flicker.*)$", COMMANDS, re.M
    )
    assert len(commands) == 2
    for command in commands:
        result = run_python(tmp_path, "-m", *shlex.split(command))
        assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.long
@pytest.mark.core_cases("declaration", "handler")
@pytest.mark.parametrize(
    ("old", "new", "error"),
    [
        ('"flicker", FaultSpec(', '"flicker"; (lambda *_, **__: 0)(', "has no FaultSpec after"),
        (
            "@handles(FaultKind.FLICKER)",
            "",
            "has no handler in replication/running/runner/faults.py",
        ),
        ("    yield\n", "", "has no `yield` in its handler"),
        (OPTION, NEW_KEY, 'declares the key "count", which is not a field of'),
    ],
    ids=["declaration", "handler", "yield", "key"],
)
def test_an_incomplete_fault_fails_at_import(
    tmp_path: Path, old: str, new: str, error: str
) -> None:
    copy_source(tmp_path, [edit._replace(code=edit.code.replace(old, new)) for edit in EDITS])
    result = run_python(tmp_path, "-c", "import replication.api")
    assert f'NotImplementedError: fault kind "flicker" {error}' in result.stderr


@pytest.mark.long
def test_a_new_key_reaches_the_handler(tmp_path: Path) -> None:
    field = Edit(
        "replication/plan/schema/tables.py",
        "after `torn:`",
        'count: int = schema_field(2, "pauses")\n',
    )
    edits = [edit._replace(code=edit.code.replace(OPTION, NEW_KEY)) for edit in EDITS]
    copy_source(tmp_path, [*edits, field])
    fault = 'fault=[{kind="flicker", at="2s", target="n1", delay="5ms", count=3}]'
    plan = f"replication.load_scenario('steady', [{fault!r}]).plan"
    result = run_python(tmp_path, "-c", f"import replication; print({plan}.faults[0].parameters)")
    assert result.stdout == "{'delay': 5000000, 'count': 3}\n", result.stderr


@pytest.mark.long
@pytest.mark.processes
def test_the_link_fault_works_in_the_simulator_and_on_real_processes(tmp_path: Path) -> None:
    copy_source(tmp_path, LINK_EDITS)
    for package in ("leader", "leaderless"):  # the compiler writes into these too
        shutil.copytree(ROOT / package, tmp_path / package)
    codegen, test = "tests/support/codegen.py", "tests/running/runner/test_every_fault_kind.py"
    for name in (codegen, test, "pyproject.toml"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, tmp_path / name)
    assert f"uv run python {codegen}\n" in COMMANDS
    simulated, real = re.findall(
        r"^(?:uv run )?((?:pytest|replication) .*burst.*)$", COMMANDS, re.M
    )
    for arguments in ([codegen], ["-m", *shlex.split(simulated)]):
        result = run_python(tmp_path, *arguments)
        assert result.returncode == 0, result.stdout + result.stderr

    result = run_python(tmp_path, "-m", *shlex.split(real))
    assert result.returncode in (ExitCode.MET, ExitCode.UNKNOWN), result.stdout + result.stderr
    findings = json.loads((tmp_path / "runs/latest/findings.json").read_text(encoding="utf-8"))
    (fault,) = findings["sides"]["leader"]["faults"]
    assert fault["effective"]


@pytest.mark.long
def test_the_invariant_finds_the_forgotten_keys_only_after_a_crash(tmp_path: Path) -> None:
    block = r"^```python\n(.*?)^```$"
    contributing = (ROOT / "CONTRIBUTING.md").read_text(encoding="utf-8")
    protocol = re.findall(block, contributing, re.S | re.M)[0]
    invariant = re.findall(block, GUIDE.partition("### Invariants")[2], re.S | re.M)[0]
    (tmp_path / "copies.py").write_text(f"{protocol}\n\n{invariant}", encoding="utf-8")
    (command,) = re.findall(r"^replication simulate .*copies:backend$", GUIDE, re.M)

    crashed = run_python(tmp_path, "-m", *shlex.split(command))
    assert crashed.returncode == ExitCode.BROKEN, crashed.stdout + crashed.stderr
    assert "has forgotten keys" in " ".join(crashed.stdout.split())
    control = run_python(tmp_path, "-m", *shlex.split(command), "--set", "fault[1].kind=pause")
    assert control.returncode == ExitCode.UNKNOWN, control.stdout + control.stderr
