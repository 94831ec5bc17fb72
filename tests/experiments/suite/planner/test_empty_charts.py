"""A chart whose variants are all skipped has a warning with the reason."""

from replication.experiments.suite.definition.load import load_suite
from replication.experiments.suite.planner.empty_charts import empty_chart_notes
from replication.experiments.suite.planner.suite_plan import plan_cases
from replication.experiments.suite.user_setup.request import Request

EXPERIMENT = """
[[experiment]]
name = "crash"
scenario = "crash.toml"
variant = [
  { name = "first", side = "leader" },
  { name = "second", side = "leaderless", needs = { design = "single-leader" } },
]
"""


def plan(suite_file, report):
    """Return the cases and the notes of a suite whose second variant is skipped."""
    suite_file.write_text(f"suite = 1\n{report}\n{EXPERIMENT}")
    suite = load_suite(suite_file)
    cases = plan_cases(suite, Request("", False, {}))
    return cases, empty_chart_notes(suite, cases, with_sections=True)


def chart(variant):
    return f'{{ metric = "write-p50", of = ["crash.{variant}"] }}'


def test_a_figure_without_runs_says_why_its_variants_are_skipped(suite_file):
    [_, second], [note] = plan(suite_file, f"section = []\nfigure = {chart('second')}")
    assert f"crash.second: {second.unavailable}" in note.text


def test_only_the_empty_chart_of_a_section_has_a_warning(suite_file):
    section = f'{{ title = "Latency", chart = [{chart("first")}, {chart("second")}] }}'
    _, [note] = plan(suite_file, f"section = [{section}]")
    assert ("Latency" in note.text, "crash.second" in note.text) == (True, True)
