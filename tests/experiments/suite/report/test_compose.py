"""The report of a suite: its numbers are those of its runs, and it says only what held."""

import csv
import io
import json
import re
import shlex
from dataclasses import replace
from html import unescape

import pytest
from rich.console import Console

from replication.analysis.metrics.lookup import format_metric, metric_value
from replication.backends.measured import find_measurement
from replication.checker.findings import Verdict
from replication.cli.suites import print_results
from replication.experiments.suite.conditions import Truth, evaluate
from replication.experiments.suite.definition.schema import ChartTable
from replication.experiments.suite.report.charts import draw_charts, plan_grid
from replication.experiments.suite.report.compose import warning_blocks
from replication.experiments.suite.report.statements import (
    conclusion_lines,
    fill_text,
    statement_trial,
)
from replication.experiments.suite.report.terminal import AnswerPrinter
from replication.experiments.suite.report.verdicts import judge_claims
from replication.experiments.suite.results import read_results
from replication.plan.units import parse_duration_ns
from replication.report.charts.grid import grid_chart
from replication.report.charts.metric_charts import bar_chart
from replication.report.charts.products import products_table
from replication.report.documents.model import plain_text
from replication.report.documents.series import comparable
from replication.report.documents.tables import series_by_column, series_by_row
from replication.report.sections.failover_report import phases_chart
from replication.report.storage.run_directory import read_findings
from tests.support.harness.small_suite import findings_only, invoke


def with_figure(results, **changes):
    """Return the small suite's results as a grid with the requests and the lost writes."""
    columns = [
        {"title": "Crash", "metric": "fault-failed-or-slow", "draw": "requests"},
        {"title": "Lost", "metric": "lost-writes"},
        {"title": "Linearizable", "metric": "linearizability", "draw": "guarantee"},
    ]
    rows = [
        {"label": "{leader} <i>", "of": ["crash.leader"], "group": "Strong"},
        {"label": "{leaderless}, W = 2", "of": ["crash.w2"]},
    ]
    chart = ChartTable(**{"kind": "grid", "column": columns, "row": rows, **changes})
    return plan_grid(chart, results)


def test_headline_table_and_chart_show_the_higher_of_two_runs_and_link_to_it(finished):
    results = read_results(finished[1])
    [headline] = (span for span in next(conclusion_lines(results)) if span.href)
    series = results.series["crash.leader"]
    outages = {run.href: metric_value(run.side, "write-outage") for run in series.runs}
    assert outages[headline.href] == max(outages.values()) > min(outages.values())
    assert headline.text == format_metric("write-outage", round(max(outages.values()), -7))
    assert series_by_row([series], [("", "write-outage")]).rows[0][1] == headline
    [chart] = draw_charts(ChartTable(metric="slow-writes", of=["crash"]), results)
    main = series.figure("slow-writes").number()
    assert float(main.text) == max(run.side.impact.writes.slow.count for run in series.runs)
    assert next(row[1] for row in chart.data.rows if not row[0].indent) == main
    assert re.findall(r'"bar-value"><a href="(.*?)">(.*?)<', chart.html)[0] == (
        main.href,
        main.text,
    )


def test_a_grid_draws_every_request_of_the_run_that_its_number_links_to(finished):
    results = read_results(finished[1])
    grid = with_figure(results)
    (_, (crash, lost, leader)), (_, (*_, leaderless)) = grid.rows
    [side] = (run.side for run in results.runs().values() if run.href == crash.value.href)
    failed = sum(point.outcome != "ok" for point in side.latency_points)
    assert (crash.drawing.count("h.001"), crash.drawing.count("V")) == (
        len(side.latency_points) - failed,
        failed,
    )
    assert (lost.is_zero, leader.value.text, leaderless.value.text) == (True, "yes", "no")
    assert "<i>" not in grid_chart(grid).html


def test_a_grid_does_not_name_settings_that_a_system_lacked(finished):
    results = read_results(finished[1])
    results.cases["crash.w2"].generic = True
    results.request = replace(results.request, systems={"leaderless": "other"})
    (first, _), (second, _) = with_figure(results).rows
    settings = results.series["crash.w2"].runs[0].side.configuration
    assert (first.group, second.label, second.note) == ("", "Dynamo", settings)


def test_a_row_of_zeros_is_shown_but_no_chart_of_empty_bars(finished):
    results = read_results(finished[1])
    both = results.select(["crash"])
    assert len(with_figure(results, column=[{"metric": "lost-writes"}]).rows) == 2
    assert not bar_chart("", [(series.name, series, "lost-writes") for series in both]).html
    table = series_by_column(both, [("Lost", "lost-writes"), ("Outage", "write-outage")])
    assert [row[0].text for row in table.rows] == ["Lost", "Outage", "writes failed"]
    assert "Lost" not in table.note


def test_a_chart_does_not_mix_measured_and_simulated_runs(finished):
    leader, leaderless = read_results(finished[1]).select(["crash"])
    leader.measured.append(leader.simulated[0])
    assert [series.runs for series in comparable([leader, leaderless])] == [
        leader.simulated,
        leaderless.simulated,
    ]
    assert comparable([leader])[0].runs == leader.measured


def test_the_phases_of_a_failover_add_up_to_its_last_step(finished):
    series = read_results(finished[1]).select(["crash"])
    durations = [
        parse_duration_ns(row[1].replace("µ", "u")) for row in phases_chart("", series).data.rows
    ]
    steps = series[0].typical_run("write-outage").side.failovers[0].steps
    assert sum(durations) == pytest.approx(
        max(step.after_fault_ns or 0 for step in steps), rel=0.01
    )
    assert phases_chart("", series[1:]) is None


def test_products_are_listed_with_our_measurements_of_one_fault():
    rows = {plain_text(row[0]): row for row in products_table("", []).rows}
    for name, row in {"etcd": "etcd", "ZooKeeper": "zookeeper", "Raft (ours)": "raft"}.items():
        worst = find_measurement(row, "write-outage")
        assert worst.scenario == "real-machine-failure"
        assert format_metric("write-outage", worst.value) in rows[name][1]
    assert plain_text(rows["Amazon RDS Multi-AZ"][2][0]) == "documented (typical)"


def test_the_page_is_complete_without_the_folders_of_its_runs(finished):
    _, folder = finished
    page = (folder / "report.html").read_text()
    targets = re.findall(r'href="#([^"]+)"', page)
    assert len(targets) > 20
    assert all(page.count(f'id="{target}"') == 1 for target in targets)
    assert all(run.command in unescape(page) for run in read_results(folder).runs().values())
    assert not re.search(r"https?://|src=", page)
    assert "Mine &lt;script&gt;" in page


def test_the_markdown_has_no_links_or_markup_and_aligns_its_numbers(finished):
    markdown = (finished[1] / "report.md").read_text()
    assert re.search(r"\| Raft +\| +\d+( of \d+)? \| +\d+ ms", markdown)
    assert not re.search(r"\]\(|(?<!\\)<|\*not bold\*", markdown)
    rows = re.search(r"(\|.*\n)+", markdown.partition("## Failover")[2])[0].splitlines()
    assert len(rows) > 3
    assert len({*map(len, rows)}) == 1


@pytest.mark.long
def test_the_terminal_has_the_table_of_every_section_if_there_is_no_figure(finished, capsys):
    results = read_results(finished[1])
    results.suite = results.suite.model_copy(update={"section": results.suite.section * 9})
    AnswerPrinter(results, Console(width=80)).print_answer(finished[1])
    assert capsys.readouterr().out.count("Failover\n") == 9


def test_a_conclusion_is_printed_only_if_it_held_in_every_run(finished):
    result, _ = finished
    assert "Raft was down for" in result.stdout
    assert "This is false" not in result.stdout
    assert "cannot decide this" not in result.stdout
    assert "Raft lost 0. (simulated)" in result.stdout


def test_a_claim_is_held_refuted_or_untested(finished):
    results = read_results(finished[1])
    judged = judge_claims(results.suite.section, results)
    assert [(each.claim.text, each.verdict.outcome) for each in judged] == [
        ("It is never down.", "did not hold"),
        ("It is down.", "held"),
        ("It elects.", "not tested"),
    ]


def test_a_condition_is_evaluated_for_each_seed(finished):
    results = read_results(finished[1])
    low, high = results.series["crash.leader"].figure("write-outage").samples
    threshold = round((low.value + high.value) / 2)
    [evaluation] = evaluate([f"crash.leader.write-outage > {threshold}"], results).evaluations
    assert sorted(evaluation.outcomes) == [False, True]


def test_both_sides_lose_the_same_node(finished):
    series = read_results(finished[1]).series
    pairs = zip(series["crash.leader"].simulated, series["crash.w2"].simulated, strict=True)
    assert all(one.side.faults[0].nodes == other.side.faults[0].nodes for one, other in pairs)


@pytest.mark.long
def test_the_command_of_a_run_reproduces_it(finished, tmp_path):
    run = read_results(finished[1]).series["crash.w2"].simulated[1]
    invoke(*shlex.split(run.command)[1:], "--out", tmp_path)
    assert read_findings(tmp_path / "latest").sides["leaderless"].writes == run.side.writes


def test_report_prints_a_stored_suite_in_every_format(finished):
    result, folder = finished
    report = ("report", "--out", folder.parent, "--format")
    assert invoke(*report, "text").stdout == result.stdout
    assert invoke(*report, "md").stdout == (folder / "report.md").read_text()
    rows = json.loads(invoke(*report, "json").stdout)
    assert [(row["variant"], row["control"]) for row in rows].count(("leader", False)) == 2
    assert len([*csv.DictReader(io.StringIO(invoke(*report, "csv").stdout))]) == len(rows) == 7


def test_a_run_with_a_failover_has_its_own_failover_report(finished):
    _, folder = finished
    results = read_results(folder)
    series = results.series["crash.leader"]
    pages = (results.pages[runs[0].href] for runs in (series.runs, series.controls))
    crashed, control = ((folder / page).parent for page in pages)
    assert "longest write outage" in (crashed / "failover.md").read_text().lower()
    assert (crashed / "failover.html").is_file()
    assert not (control / "failover.html").exists()
    assert not (crashed / "conflicts.html").exists()


def _is_only_about(statement, harms):
    return all(each.startswith(harms) and " > " in each for each in statement.when[:1])


SUMMARY_LINES_MAX = {"quick": 90}


@pytest.mark.extended
@pytest.mark.parametrize("name", ["quick", "failover", "conflicts"])
def test_the_conclusions_of_a_shipped_suite_hold_with_another_seed(name, tmp_path):
    options = "--out", tmp_path, "--workers", 1
    result = invoke("simulate", name, "--seed", 41, *options)
    assert result.exit_code == 0, result.output
    assert invoke("simulate", "--resume", "--full", *options).exit_code == 0
    results = read_results(tmp_path / "latest")
    # Later conclusions with the same topic, like later findings, are for other results.
    conclusions = {each.topic: each for each in reversed(results.suite.conclusion)}
    statements = [s for c in conclusions.values() for s in (c, *c.clause)]
    statements += (s for section in results.suite.section for s in section.finding[:1])
    # These clauses are for other systems and quorums; test_quick.py has both outcomes of one.
    harms = "crash.leaderless.unserved-", "partition.leader.", "partition.majority.stale-reads"
    statements = [s for s in statements if not (s.requires or _is_only_about(s, harms))]
    # One run cannot decide a comparison, so it may not be printed. But it must be true in that run.
    for statement in statements:
        for evaluation in statement_trial(statement, results).evaluations:
            assert 2 * sum(evaluation.outcomes) > len(evaluation.outcomes), evaluation.condition
            assert evaluation.truth is not Truth.FALSE, evaluation.condition
    # The number of progress lines on standard error depends on the machine's speed.
    assert name not in SUMMARY_LINES_MAX or result.stdout.count("\n") <= SUMMARY_LINES_MAX[name]
    if name == "conflicts":
        assert "Version vector" in (tmp_path / "latest" / "report.md").read_text()


def test_a_text_about_a_setting_is_dropped_for_a_system_without_it(finished):
    results = read_results(finished[1])
    results.cases["crash.w2"].generic = True
    assert fill_text("With W=2: {crash.w2.lost-writes}", results) is None
    assert fill_text("Lost: {crash.w2.lost-writes}", results, is_neutral=True)


def test_a_system_that_could_not_be_checked_is_named(finished):
    results = read_results(finished[1])
    assert results.doubts() == []
    for run in results.series["crash.w2"].runs:
        run.side.verdict = Verdict.UNKNOWN
    assert results.doubts() == ["Dynamo could not be checked: no check reached a verdict."]


def test_a_sentence_about_a_variant_sets_its_label_apart(finished):
    results = read_results(finished[1])
    series = results.series["crash.w2"]
    series.runs[0].side.verdict = Verdict.VIOLATED
    [warning] = warning_blocks(results, [])
    assert plain_text(warning.line).startswith(f"Dynamo ({series.label}) violated")


@pytest.mark.parametrize("command", ["explain", "check"])
def test_a_command_for_one_run_points_to_the_runs_of_a_suite(finished, command):
    result = invoke(command, "latest", "--out", finished[1].parent)
    assert result.exit_code == 2
    assert "is a suite; choose one of its runs" in result.stderr


def test_a_system_name_stays_text_in_a_spreadsheet(finished, capsys):
    results = read_results(finished[1])
    results.series["crash.leader"].runs[0].side.title = "=1+1"
    with pytest.raises(SystemExit):
        print_results(results, finished[1], "csv")
    assert ",'=1+1," in capsys.readouterr().out


@pytest.mark.long
def test_full_gives_the_collapsed_tables_in_every_format(suite_file):
    label = "A result that is zero"
    result = f'{{ label = "{label}", metric = "lost-writes"'
    suite_file.write_text(suite_file.read_text().replace('{ metric = "write-outage"', result))
    runs = suite_file.parent / "runs"
    options = ("--out", runs, "--full", "--format")
    with findings_only():
        printed = invoke("simulate", suite_file, "--seed", 1, "--workers", 1, *options, "md").stdout
    assert label in printed
    assert label in invoke("report", *options, "text").stdout
    assert label not in invoke("report", "--out", runs, "--fresh", "--format", "md").stdout
    assert invoke("report", *options, "md").stdout == printed
    assert (runs / "latest/report.md").read_text() == printed
