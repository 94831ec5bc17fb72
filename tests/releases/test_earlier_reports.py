"""A report that an earlier release stored is printed as it was, and is never changed."""

import csv
import json
import re
import shlex
from pathlib import Path
from shutil import copy

import pytest

from replication.analysis.findings import METRIC_DEFINITIONS
from replication.experiments.built_in.shared.records import FORMAT as PAGE_FORMAT
from replication.experiments.suite.stored_report import StoredReport
from replication.report.storage.run_directory import SUITE_FORMAT, read_findings
from replication.version import VERSION
from tests.support.earlier import EARLIER, RELEASE_0_11, copy_suite, releases_with
from tests.support.harness.small_suite import invoke

# simulate conflicts mine.toml --seed 1, with the README's scenario as the setup
CONFLICTS_0_12 = EARLIER / "a8a04d62/conflicts"
# simulate conflicts mine.toml --side leader --seed 1, with a limit on the latency that it missed
CONFLICTS_0_13 = EARLIER / "56b89e0f/conflicts"
SUITE_RELEASES = {"3f521462": "0.2.0", "d679dd64": "0.3.0", "187d8bcd": "0.11.0"}
INTERRUPTED = [EARLIER / "d679dd64/suite/interrupted.json", *sorted(EARLIER.glob("suite-*.json"))]


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    return copy_suite(CONFLICTS_0_13, tmp_path)


def own_files(folder: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.glob("[a-z]*.*")}


def edit_json(path: Path, **changes: object) -> None:
    path.write_text(json.dumps(json.loads(path.read_bytes()) | changes), encoding="utf-8")


@pytest.mark.parametrize("output", ["text", "md"])
@pytest.mark.parametrize(
    ("sample", "release", "code", "answer"),
    [
        (CONFLICTS_0_12, "0.12.0", 0, "Safe? Only if all writers use it."),
        (CONFLICTS_0_13, "0.13.0", 1, "MISSED"),
    ],
    ids=["suite", "page"],
)
def test_the_stored_markdown_is_printed_without_the_offers_to_resume(
    sample: Path, release: str, code: int, answer: str, output: str, tmp_path: Path
) -> None:
    folder = copy_suite(sample, tmp_path)
    before = own_files(folder)
    stored = (folder / "report.md").read_text(encoding="utf-8").splitlines()
    result = invoke("report", folder, "--format", output)
    first, _, *printed = result.stdout.splitlines()
    assert first == f"Release {release} made this report, and its verdicts followed other rules."
    kept = [line for line in stored if line and "--full" not in line]
    assert [*filter(None, printed)] == kept
    assert answer in result.stdout
    assert any("--resume" in line for line in stored)
    assert "--resume" not in result.output
    assert (result.exit_code, own_files(folder)) == (code, before)


def test_the_offers_of_an_incomplete_report_are_left_out(folder: Path) -> None:
    (folder / "report.md").write_text(
        "It was busy. Run \\`replication compare --resume\\` when the machine is idle, or use "
        "\\`replication simulate\\`.\n\nFinish: `replication compare --resume 'a. b'`\n\n"
        "The full report adds more, which takes about 2 min.\n\nThe end.\n"
    )
    assert StoredReport.read(folder).markdown() == "It was busy.\n\nThe end.\n"


@pytest.mark.parametrize("output", ["text", "md"])
def test_control_characters_are_escaped(folder: Path, output: str) -> None:
    (folder / "report.md").write_bytes(b"a\x1b]0;title\x07b \xff\n")
    edit_json(folder / "page.json", version="0.1\x1b[2J")
    printed = invoke("report", folder, "--format", output).stdout
    assert "title" in printed
    assert not {"\x1b", "\x07"} & {*printed}


def test_the_stored_figures_of_a_page_are_exported(folder: Path) -> None:
    exported = invoke("report", folder, "--format", "csv")
    rows = [*csv.DictReader(exported.stdout.splitlines())]
    assert (exported.exit_code, len(rows), "0.13.0" in exported.stderr) == (1, 6, True)
    names = "experiment", "variant", "provenance", "control", "lost-updates"
    hot_keys = ["overwrite-hot-keys", "leader", "simulated", "False", "43.0"]
    assert [rows[1][name] for name in names] == hot_keys
    record = json.loads(invoke("report", folder, "--format", "json").stdout)
    assert record["page"] == json.loads((folder / "page.json").read_bytes())
    assert (record["verdict"], [*record["runs"][0]]) == ("violated", [*rows[0]])


def test_the_runs_of_a_page_come_before_those_of_its_sections(folder: Path) -> None:
    cases = [*json.loads((folder / "suite.json").read_bytes())["cases"].values()]
    control = cases[1] | {"runs": {"controls": cases[1]["runs"]["simulated"]}}
    listed = {"section.a": cases[0], "main:control.b": control}
    edit_json(folder / "suite.json", cases=listed, request={"real": True})
    first, second = StoredReport.read(folder).metric_rows()
    assert (first["experiment"], first["control"]) == ("control", True)
    assert first["throughput"] > 0
    assert second["throughput"] is None, "a measured suite withholds a simulated throughput"


@pytest.mark.parametrize("release", releases_with("suite"), ids=lambda path: path.name)
def test_a_suite_of_each_format_is_printed_and_exported(release: Path, tmp_path: Path) -> None:
    folder = copy_suite(release / "suite", tmp_path)
    (folder / "report.md").write_text("# Tiny\n")
    printed = invoke("report", folder)
    assert printed.stdout.startswith(f"Release {SUITE_RELEASES[release.name]} ")
    assert (printed.exit_code, printed.stdout.endswith("# Tiny\n")) == (0, True)
    assert invoke("simulate", "--resume", folder).stdout == printed.stdout
    [row] = json.loads(invoke("report", folder, "--format", "json").stdout)
    assert (row["experiment"], row["system"], row["verdict"]) == ("crash", "Raft", "valid")


@pytest.mark.parametrize(
    ("file", "change"),
    [
        ("suite.json", {"format": SUITE_FORMAT - 1}),
        ("suite.json", {"version": "0.1.0"}),
        ("page.json", {"version": "0.1.0"}),
        *(("page.json", {"format": number}) for number in range(1, PAGE_FORMAT)),
    ],
)
def test_a_lower_format_or_another_version_marks_an_earlier_release(
    file: str, change: dict[str, object], folder: Path
) -> None:
    edit_json(folder / "suite.json", format=SUITE_FORMAT, version=VERSION)
    edit_json(folder / "page.json", format=PAGE_FORMAT, version=VERSION)
    assert not StoredReport.read(folder).is_earlier
    edit_json(folder / file, **change)
    assert StoredReport.read(folder).is_earlier


@pytest.mark.parametrize(
    ("file", "change", "problem"),
    [
        ("suite.json", {"format": 99}, "written by a newer version"),
        ("page.json", {"format": 99}, "written by a newer version"),
        ("suite.json", {"cases": []}, "suite.json cannot be read"),
        ("findings.json", {"verdict": "good"}, "findings.json cannot be read"),
    ],
)
def test_a_later_or_damaged_file_is_named(
    file: str, change: dict[str, object], problem: str, folder: Path
) -> None:
    edit_json(folder / file, **change)
    result = invoke("report", folder)
    assert (result.exit_code, problem in result.stderr) == (2, True)


@pytest.mark.long
def test_fresh_analyses_the_histories_and_keeps_the_pages(tmp_path: Path) -> None:
    folder = copy_suite(RELEASE_0_11 / "suite", tmp_path)
    for name in ("report.md", "report.html"):
        (folder / name).write_text("stored")
    before, [run] = own_files(folder), folder.glob("runs/2*")
    assert read_findings(run).metric_definitions < METRIC_DEFINITIONS
    result = invoke("report", folder, "--fresh")
    assert read_findings(run).metric_definitions == METRIC_DEFINITIONS
    assert (result.exit_code, own_files(folder)) == (0, before)
    assert invoke("report", folder).stdout.startswith("Release 0.11.0 ")


def test_fresh_changes_nothing_without_histories(folder: Path) -> None:
    before = own_files(folder)
    result = invoke("report", folder, "--fresh")
    assert (result.exit_code, own_files(folder)) == (1, before)
    assert "6 of 6 runs kept no history" in result.stderr


def test_resume_prints_a_complete_report_but_adds_no_sections(folder: Path) -> None:
    before = own_files(folder)
    assert invoke("compare", "--resume", folder).stdout == invoke("report", folder).stdout
    assert invoke("simulate", "--resume", folder, "--seed", 2).exit_code == 2
    refused = invoke("simulate", "--resume", folder, "--full")
    again = "replication simulate conflicts mine.toml --side leader --seed 1 --full"
    assert refused.stderr.endswith(f"Start it again: {again}\n")
    assert (refused.exit_code, own_files(folder)) == (2, before)


def test_a_killed_report_names_the_export_that_still_works(folder: Path) -> None:
    for name in ("report.md", "findings.json"):
        (folder / name).unlink()
    before = own_files(folder)
    result = invoke("report", folder)
    assert (result.exit_code, result.stdout, "no report.md" in result.stderr) == (3, "", True)
    [export] = re.findall(r"replication (report .*)", result.stderr)
    assert len(invoke(*shlex.split(export)).stdout.splitlines()) == 1 + 6
    assert invoke("simulate", "--resume", folder).exit_code == 2
    assert own_files(folder) == before


@pytest.mark.parametrize("sample", INTERRUPTED, ids=lambda path: path.name)
def test_a_suite_without_runs_can_only_be_started_again(sample: Path, tmp_path: Path) -> None:
    copy(sample, tmp_path / "suite.json")
    again = f"Start it again: {json.loads(sample.read_bytes())['command']}\n"
    for command, code in [(("simulate", "--resume"), 2), (("report",), 3)]:
        result = invoke(*command, tmp_path)
        assert (result.exit_code, result.stderr.endswith(again)) == (code, True)
    assert [*own_files(tmp_path)] == ["suite.json"]


def test_a_suite_of_format_9_keeps_its_claim_and_its_run(tmp_path: Path) -> None:
    folder = copy_suite(EARLIER / "suite-9", tmp_path)
    printed, exported = (invoke("report", folder, "--format", each) for each in ("md", "csv"))
    assert (printed.exit_code, exported.exit_code) == (0, 0)
    assert "No write is lost." in printed.stdout
    [row] = csv.DictReader(exported.stdout.splitlines())
    assert (row["experiment"], float(row["lost-writes"])) == ("crash", 0)
