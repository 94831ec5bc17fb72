"""The report of a suite: its numbers are those of its runs, and it says only what held."""

import csv
import io
import json
import re
import shlex
from html import unescape

import pytest

from replication.analysis.metrics.lookup import format_metric, metric_value
from replication.backends.measured import find_measurement
from replication.checker.findings import Verdict
from replication.cli.suites import print_results
from replication.report.documents import model
from replication.report.documents.model import (
    Bullets,
    Chart,
    Paragraph,
    Table,
    plain_text,
    spans_of,
)
from replication.report.documents.products import products_table
from replication.report.run_directory import read_findings
from replication.suite.compose import compose, conclusion_lines, fill_text, overview_table
from replication.suite.references import references_in
from replication.suite.results import read_results
from tests.support.harness.small_suite import invoke


def lines_of(block):
    match block:
        case Paragraph():
            return [spans_of(block.line)]
        case Bullets():
            return [*map(spans_of, block.lines)]
        case Chart():
            return lines_of(block.data)
        case Table():
            return [line for row in block.rows for cell in row for line in model.lines_of(cell)]
    return []


def test_headline_table_and_chart_show_the_median_and_link_to_the_worse_run(finished):
    _, folder = finished
    results = read_results(folder)
    [headline] = (span for span in next(conclusion_lines(results)) if span.href)
    sides = [run.side for run in results.series["crash.leader"].runs]
    outages = [metric_value(side, "write-outage") for side in sides]
    linked = read_findings((folder / headline.href).parent).sides["leader"]
    assert metric_value(linked, "write-outage") == max(outages) > min(outages)
    assert headline.text == format_metric("write-outage", sum(outages) / 2)
    assert headline in overview_table(results).rows[0][1][-1]
    chart = next(block for block in compose(results).blocks if isinstance(block, Chart))
    main = results.series["crash.leader"].figure("fault-failed-or-slow").number()
    shares = [side.windows[1].failed_or_slow_share for side in sides]
    assert main.text == format_metric("fault-failed-or-slow", sum(shares) / 2)
    assert chart.data.rows[0][1][0][0] == main
    assert re.search(r'"bar-value">(.*?)<', chart.html)[1] == f"{main.text} (no fault: 0 %)"


def test_products_are_listed_with_our_measurements_of_one_fault():
    rows = {plain_text(row[0]): row for row in products_table("", []).rows}
    for name, row in {"etcd": "etcd", "ZooKeeper": "zookeeper", "Raft (ours)": "raft"}.items():
        worst = find_measurement(row, "write-outage")
        assert worst.scenario == "real-machine-failure"
        assert format_metric("write-outage", worst.value) in rows[name][1]
    assert plain_text(rows["Amazon RDS Multi-AZ"][2][0]) == "documented"


def test_every_value_links_to_a_report_that_exists(finished):
    _, folder = finished
    blocks = compose(read_results(folder)).blocks
    spans = [span for block in blocks for line in lines_of(block) for span in line]
    values = [span for span in spans if span.style == "strong" and span.text]
    assert len(values) > 20
    assert all((folder / span.href).is_file() for span in values)


def test_markdown_has_the_content_of_the_page(finished):
    _, folder = finished
    page, markdown = ((folder / name).read_text() for name in ("report.html", "report.md"))
    links = re.findall(r'<a href="(runs/[^"]+)"[^>]*>([^<]+)</a>', page)
    assert len(links) > 20
    assert all(f"[{unescape(text)}]({href})" in markdown.replace("\\", "") for href, text in links)
    assert "<script" not in page + markdown.replace("\\<", "")
    assert "*not bold*" not in markdown
    assert not re.search(r"https?://|src=", page)


def test_a_conclusion_is_printed_only_if_it_held_in_every_run(finished):
    result, _ = finished
    assert "Raft was down for" in result.stdout
    assert "This is false" not in result.stdout
    assert "Raft lost 0. (simulated)" in result.stdout


def test_a_claim_is_held_refuted_or_untested(finished):
    _, leader, leaderless = overview_table(read_results(finished[1])).rows[0]
    assert plain_text(leader[0]) == "Claim: It is down. Held."
    assert plain_text(leader[1]) == "Claim: It is never down. Did not hold."
    assert plain_text(leaderless[0]) == "Claim: It elects. Not tested."


def test_a_condition_is_evaluated_for_each_seed(finished):
    results = read_results(finished[1])
    low, high = results.series["crash.leader"].figure("write-outage").spread
    threshold = round((low.value + high.value) / 2)
    assert sorted(results.evaluate([f"crash.leader.write-outage > {threshold}"])) == [False, True]


def test_both_sides_lose_the_same_node(finished):
    series = read_results(finished[1]).series
    pairs = zip(series["crash.leader"].simulated, series["crash.w2"].simulated, strict=True)
    assert all(one.side.faults[0].nodes == other.side.faults[0].nodes for one, other in pairs)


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
    assert len([*csv.DictReader(io.StringIO(invoke(*report, "csv").stdout))]) == len(rows) == 6


def test_a_run_with_a_failover_has_its_own_failover_report(finished):
    _, folder = finished
    series = read_results(folder).series["crash.leader"]
    crashed, control = ((folder / runs[0].href).parent for runs in (series.runs, series.controls))
    assert "Write downtime" in (crashed / "failover.md").read_text()
    assert (crashed / "failover.html").is_file()
    assert not (control / "failover.html").exists()
    assert not (crashed / "conflicts.html").exists()


@pytest.mark.long
@pytest.mark.parametrize("name", ["failover", "conflicts"])
def test_the_conclusions_of_a_shipped_suite_hold_with_another_seed(name, tmp_path):
    result = invoke("simulate", name, "--seed", 41, "--out", tmp_path, "--workers", 1)
    assert result.exit_code == 0, result.output
    results = read_results(tmp_path / "latest")
    for conclusion in results.suite.conclusion:
        assert all(results.evaluate(conclusion.when)), conclusion.topic
        assert references_in(conclusion.text)
        assert fill_text(conclusion.text, results), conclusion.topic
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
