"""The comparison runs its first page, and ``--full`` runs or completes the whole of it."""

import shlex

import pytest

from replication.batch.options import RunOptions
from replication.plan.load import find_suite
from replication.suite import scope
from replication.suite.definition.load import load_suite
from replication.suite.pipeline import make_request
from replication.suite.planner.section_filter import cases_of_statement
from replication.suite.report.compose import compose
from replication.suite.results import read_results
from replication.suite.schedule import Schedule
from replication.suite.scope import plan_scope, without_scope
from tests.support.harness.small_suite import invoke
from tests.support.harness.suites import shipped_suite

SMALL_COMPARISON = """
suite = 1
first_page = true
figure = { kind = "grid", of = ["main"], column = [{ title = "Writes", metric = "write-p50" }] }
section = [{ title = "Other", chart = [{ metric = "write-p50", of = ["main", "other"] }] }]
experiment = [
  { name = "main", scenario = "steady", set = ["expect=[]", "run.duration=1500ms"] },
  { name = "other", scenario = "steady", set = ["expect=[]", "run.duration=2s"] },
]
"""


def plan(name, *titles, full=False, command="simulate"):
    request = make_request(RunOptions(command=command, scenarios=[str(name)], sections=titles))
    return plan_scope(find_suite(str(name)), request, titles, full=full)


@pytest.mark.long
def test_the_comparison_runs_only_what_its_first_page_shows():
    planned = plan("comparison", command="compare")
    suite, schedule = planned.suite, Schedule(planned.suite, planned.request, planned.cases)
    shown = {*suite.case_ids(suite.figure.selectors)}
    assert suite.section == []
    assert {key.case_id for key in schedule.keys.values()} <= shown
    assert all(map(schedule.is_for_main_chart, schedule.keys))
    assert all(cases_of_statement(each, suite) <= shown for each in suite.statements)
    titles = [section.title for section in shipped_suite("comparison").section]
    assert planned.remainder.sections == titles
    assert planned.remainder.seconds > 0
    compose(planned.start_results())


@pytest.mark.long
def test_options_choose_between_the_first_page_the_sections_and_everything():
    page, main = plan("comparison"), plan("comparison", "Main")
    whole = plan("comparison", full=True)
    assert (main.suite, main.request, main.remainder) == (page.suite, page.request, page.remainder)
    assert (whole.remainder, whole.request.command) == (None, f"{page.request.command} --full")
    assert [section.title for section in whole.suite.section] == page.remainder.sections
    reads = plan("comparison", "Read performance", full=True)
    assert (len(reads.suite.section), reads.remainder) == (1, None)


@pytest.mark.long
def test_other_suites_run_whole_even_if_they_copy_a_built_in_report(tmp_path):
    copy = tmp_path / "mine.toml"
    copy.write_bytes(find_suite("comparison").read_bytes())
    for name in (copy, "quick"):
        planned = plan(name)
        assert planned.suite.section
        assert planned.remainder is None


@pytest.mark.parametrize(
    ("options", "kept"),
    [
        ("--seed 1 --full", " --seed 1"),
        ("--section main --serial", " --serial"),
        ("--section maintenance", " --section maintenance"),
    ],
)
def test_commands_that_differ_only_in_their_scope_are_equal(options, kept):
    assert without_scope(f"replication compare {options}") == f"replication compare{kept}"


@pytest.mark.long
def test_the_printed_command_completes_a_report_without_repeating_its_runs(tmp_path, monkeypatch):
    # The whole comparison would take minutes.
    (tmp_path / "small.toml").write_text(SMALL_COMPARISON)
    monkeypatch.setattr(scope, "load_suite", lambda _: load_suite(tmp_path / "small.toml"))
    setup = tmp_path / "mine.toml"
    setup.write_text("cluster.nodes = 3")
    options = "--side", "leader", "--seed", 1, "--workers", 1, "--out", tmp_path
    assert invoke("simulate", "comparison", setup, *options).exit_code == 0
    folder = (tmp_path / "latest").resolve()
    page = read_results(folder)
    assert (page.missing, page.suite.section) == (0, [])
    assert f"--resume {folder} --full" in (folder / "report.md").read_text(encoding="utf-8")
    assert invoke("simulate", "--resume", folder).stderr == ""
    last_line = invoke("report", folder).stdout.splitlines()[-1]
    _, *arguments = shlex.split(last_line.partition(": ")[2])

    setup.write_text("cluster.nodes = 5")
    refused = invoke(*arguments)
    assert refused.exit_code == 2
    assert f"{page.command} --full" in refused.stderr
    assert read_results(folder).remainder == page.remainder

    setup.write_text("cluster.nodes = 3")
    assert invoke(*arguments, "--workers", 1).exit_code == 0
    whole = read_results(folder)
    assert (whole.missing, whole.remainder, whole.command) == (0, None, f"{page.command} --full")
    assert page.runs().keys() < whole.runs().keys()
    assert {path.name for path in folder.glob("runs/2*")} == whole.runs().keys()
    assert all(whole.cases[key].runs == case.runs for key, case in page.cases.items() if case.runs)
