"""The Python API: names, paths and suites, under a running event loop and in a Jupyter kernel."""

import asyncio
import pickle
import re
import shutil
import signal
from dataclasses import replace
from pathlib import Path

import pytest

from replication import (
    ConfigError,
    Report,
    analyse,
    check,
    check_run,
    load_scenario,
    run,
    simulate,
    sweep,
)
from replication.addons.decide.needs import read_needs
from replication.analysis.findings import findings_to_json
from replication.analysis.migration import findings_from_json
from replication.results import DisplayedFindings
from replication.running.runner.execute import Stage
from tests.support import findings_sample as sample
from tests.support.harness.small_suite import SCENARIO, write_suite
from tests.support.paths import ROOT

REPR_CHARACTERS_MAX = 500
VARIANTS = """
[[variant]]
name = "one"
set = ["leaderless.dynamo.w=1"]
[[variant]]
name = "all"
set = ["leaderless.dynamo.w=3"]
"""


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The working directory, with the scenario crash.toml and the suite mine.toml."""
    write_suite(tmp_path)
    monkeypatch.chdir(tmp_path)
    return tmp_path


def test_a_path_is_simulated_under_a_running_loop_which_then_continues(folder: Path) -> None:
    async def cell():
        task, handler = asyncio.current_task(), signal.getsignal(signal.SIGINT)
        findings = simulate(Path("crash.toml"), families=["leaderless"], leaderless="epaxos")
        await asyncio.sleep(0)
        assert (asyncio.current_task(), signal.getsignal(signal.SIGINT)) == (task, handler)
        return findings

    findings = asyncio.run(cell())
    assert findings.sides["leaderless"].backend == "epaxos"
    assert "--leaderless epaxos" in findings.again


def test_unknown_names_and_systems_that_cannot_run_are_refused(folder: Path) -> None:
    for scenario, options in (
        ("leader-crush", {}),
        ("mine.toml", {"families": ["both"]}),
        ("mine.toml", {"leader": "etcd"}),
        (load_scenario("crash.toml"), {"leader": "rift"}),
    ):
        with pytest.raises(ConfigError):
            simulate(scenario, **options)


def test_displayed_findings_are_still_plain_findings() -> None:
    findings = sample.nothing_measured()
    shown = DisplayedFindings(findings)
    assert findings == shown == pickle.loads(pickle.dumps(shown)) == replace(shown)
    assert findings_from_json(findings_to_json(shown)) == findings
    assert replace(shown, seed=findings.seed + 1) != findings


def test_reprs_are_short() -> None:
    findings = DisplayedFindings(sample.leader_crash())
    for value in (findings, findings.sides, load_scenario("leader-crash")):
        assert len(repr(value)) < REPR_CHARACTERS_MAX


def test_html_has_text_as_text_and_styles_only_itself() -> None:
    hostile = '<img src=x onerror="alert(1)"><a href="x">'
    run = sample.hostile()
    run.sides["leader"].problems = [hostile]
    html = DisplayedFindings(run)._repr_html_()
    assert not re.search("<(img|script|a|html|body)\\b", html)
    assert "&lt;img" in html
    assert "&lt;a href" in html
    [style] = re.findall("<style>(.*?)</style>", html, re.S)
    assert all(rule.startswith(".replication-summary ") for rule in style.strip().splitlines())
    assert not re.search(r"background|[ {]color: (?!inherit)", style), "the theme chooses these"


@pytest.mark.long
def test_a_scenario_with_variants_gives_a_report_of_all(folder: Path) -> None:
    Path("variants.toml").write_text(SCENARIO + VARIANTS)
    report = simulate("variants.toml", families=["leaderless"])
    assert isinstance(report, Report)
    assert [row["variant"] for row in report.rows] == ["one", "all"]
    assert report.path.is_file()
    assert str(report.path) in str(report)


@pytest.mark.long
@pytest.mark.processes
def test_real_processes_run_in_another_thread(folder: Path) -> None:
    def cancel_at_load(progress):
        if progress.stage is Stage.LOADING and not cancelled:
            cancelled.append(asyncio.current_task().cancel())

    cancelled = []
    work = asyncio.to_thread(run, "crash.toml", ["leader"], tell=cancel_at_load)
    side = asyncio.run(work).sides["leader"]
    assert (side.simulated, side.interrupted, side.problems) == (False, True, [])


CELLS = (
    "from replication import compare, simulate",
    'report = simulate("mine.toml", seed=1)\nreport',
    "assert report.path.is_file() and report.rows and not report.errors",
    # With `await`, the kernel handles SIGINT in its event loop. Jupyter signals the whole group.
    """
import asyncio, os, signal
from pathlib import Path

nodes = []

def interrupt(progress):
    if progress.ok and not nodes:
        for entry in Path("/proc").glob("[0-9]*"):
            try:
                if os.getcwdb() in (entry / "cmdline").read_bytes():
                    nodes.append(entry)
            except OSError:
                pass
        assert os.getpgid(0) == os.getpid(), "the kernel has a process group of its own"
        os.killpg(0, signal.SIGINT)

await asyncio.sleep(0)
result = compare("crash.toml", runs=Path("runs").resolve(), tell=interrupt)
assert result.sides["leader"].interrupted and all(s.interrupted for s in result.sides.values())
assert len(nodes) >= 3 and not any(node.exists() for node in nodes), nodes
result
""",
    "await asyncio.sleep(0)",
)


@pytest.mark.long
@pytest.mark.processes
def test_a_notebook_runs_in_a_jupyter_kernel_and_can_be_interrupted(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("JUPYTER_PLATFORM_DIRS", "1")
    for name in ("JUPYTER_DATA_DIR", "JUPYTER_RUNTIME_DIR", "IPYTHONDIR"):
        monkeypatch.setenv(name, str(folder / name.lower()))
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    from nbclient import NotebookClient
    from nbformat.v4 import new_code_cell, new_notebook

    notebook = new_notebook(cells=[*map(new_code_cell, CELLS)])
    NotebookClient(notebook, timeout=240).execute()
    outputs = [output for cell in notebook.cells for output in cell.outputs]
    assert [output.output_type for output in outputs] == ["execute_result"] * 2, outputs
    for output in outputs:
        assert len(output.data["text/plain"]) < REPR_CHARACTERS_MAX
        assert "report.html" in output.data["text/html"]


@pytest.mark.long
def test_every_function_takes_a_string_as_a_path(tmp_path):
    folder = str(shutil.copytree(ROOT / "tests/earlier/187d8bcd/run", tmp_path / "run"))
    assert check(f"{folder}/leader/history.jsonl").verdict == "valid"
    for findings in check_run(folder), analyse(folder):
        assert findings.sides["leader"].findings["linearizability"].verdict == "valid"
    scenario, runs = str(ROOT / "tests/earlier/56b89e0f/small.toml"), tmp_path / "runs"
    sweep(scenario, families=["leader"], runs=str(runs), workers=1)
    assert (runs / "results.db").is_file()
    (tmp_path / "needs.toml").touch()
    assert read_needs(str(tmp_path / "needs.toml")) == read_needs(tmp_path / "needs.toml")


def test_a_single_run_has_its_metrics_by_name() -> None:
    found = simulate(load_scenario("leader-crash", ["rate=40/s", "nodes=3"]), runs=None)
    leader, leaderless = found.rows
    assert (leader["system"], leaderless["system"]) == ("Raft", "Dynamo")
    outage_ms = found.sides["leader"].failovers[0].write_outage_ns / 1e6
    assert leader["write-outage"] == pytest.approx(outage_ms)
    assert outage_ms > 0 == leaderless["write-outage"]
