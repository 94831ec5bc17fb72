"""The terminal always has the numbers, with one figure in each cell and the warnings above them."""

import io

import pytest
from rich.cells import cell_len
from rich.console import Console

from replication.analysis.metrics.lookup import metric_value
from replication.checker.findings import Verdict
from replication.cli.suite_progress import SuiteDisplay, excerpt
from replication.experiments.suite.definition.schema import ChartTable, SectionTable
from replication.experiments.suite.execute import SuiteProgress
from replication.experiments.suite.report.charts import draw_charts, metrics_shown, plan_grid
from replication.experiments.suite.report.statements import conclusion_lines
from replication.experiments.suite.report.terminal import AnswerPrinter
from replication.experiments.suite.results import read_results, start_results
from replication.experiments.suite.user_setup.request import Request
from replication.protocol import Family
from replication.report.charts.grid import PENDING_CELL
from replication.report.documents.aligned_table import lay_out
from replication.report.documents.model import plain_text
from replication.report.documents.series import estimate_metric
from replication.report.documents.tables import metric_label
from replication.running.runner.execute import Progress, Stage
from replication.wording.notes import Note
from tests.support.harness.made_results import made_results
from tests.support.harness.own_setup import printed_table
from tests.support.harness.suites import plan_suite, shipped_suite
from tests.support.published import pictured_chart

PENDING = PENDING_CELL.value.text
BOTH = ["crash.leader", "crash.w2"]
FIGURE = ChartTable(
    kind="grid",
    title="Figure",
    column=[{"title": "{leader}"}, {"title": "{leaderless}"}],
    row=[
        {"label": "Elected", "metric": "elected", "of": ["crash.leader", ""]},
        {"label": "Outage", "metric": "write-outage", "of": BOTH},
        {"label": "Writes", "metric": "acknowledged-writes", "draw": "total"},
        {"label": "Durable", "metric": "durability", "draw": "check"},
    ],
)


@pytest.fixture
def results(finished):
    results = read_results(finished[1])
    results.suite = results.suite.model_copy(update={"figure": FIGURE})
    return results


def answer(results, **options):
    console = Console(file=io.StringIO(), width=80, color_system=None, **options)
    AnswerPrinter(results, console).print_answer("report.html")
    return console.file.getvalue()


def progress(pending, running=()):
    return SuiteProgress("measuring", 0, 6, 0, 1, {*pending}, running)


def test_a_pipe_gets_the_warnings_and_then_the_table_when_all_runs_have_ended(results, capsys):
    display = SuiteDisplay(results, prints_rows=True, quiet=True)
    with display as update:
        for pending in (BOTH, ["crash.w2"], []):
            update(progress(pending))
    assert capsys.readouterr().out == ""
    results.notes.append(Note("problem", "The last run had a problem."))
    display.printer.print_answer("report.html")
    text = capsys.readouterr().out
    assert text.index("The last run had a problem.") < text.index("Figure")


@pytest.mark.parametrize("has_changed", [False, True])
def test_a_summary_is_printed_early_and_again_only_if_it_has_changed(results, has_changed, capsys):
    summary = FIGURE.model_copy(update={"title": "Summary"})
    results.suite = results.suite.model_copy(update={"summary": summary})
    display = SuiteDisplay(results, prints_rows=True, quiet=True)
    with display as update:
        update(progress(["crash.leader"]))
        assert capsys.readouterr().out == ""
        results.missing = 7
        update(progress([]))
    early, results.missing = capsys.readouterr().out, 0
    assert "Summary" in early
    assert "7 runs" not in early
    if has_changed:
        del results.series["crash.leader"].simulated[0]
        del results.cases["crash.leader"].runs["simulated"][0]
    display.printer.print_answer("report.html")
    assert ("Summary" in capsys.readouterr().out) is has_changed


@pytest.mark.parametrize("prints_rows", [True, False])
def test_a_terminal_shows_the_unfinished_table_the_requests_and_the_fault(
    results, prints_rows, capsys, monkeypatch
):
    monkeypatch.setenv("TTY_COMPATIBLE", "1")
    monkeypatch.setenv("TERM", "xterm")
    running = Progress(Family.LEADERLESS, Stage.LOADING, 0, 1, ok=123, fault="kill n2")
    with SuiteDisplay(results, prints_rows=prints_rows, quiet=False) as update:
        update(progress(["crash.w2"], [("crash.w2", running)]))
    out, err = capsys.readouterr()
    outage = results.series["crash.leader"].figure("write-outage").text
    assert out == ""
    assert all(text in err for text in (outage, PENDING, "123 ok", "kill n2"))


@pytest.mark.long
def test_the_table_is_on_the_last_screen_however_long_the_text_is(results):
    results.suite = results.suite.model_copy(update={"conclusion": results.suite.conclusion * 30})
    last_screen = answer(results, force_terminal=True).splitlines()[-23:]
    assert any(line.startswith("Figure") for line in last_screen)


def test_the_text_follows_the_table_if_the_screen_has_room_for_both(results):
    text = answer(results, force_terminal=True, height=200)
    assert text.index("Figure") < text.index(plain_text(next(conclusion_lines(results))))


def test_the_failed_writes_follow_a_row_of_outages(results):
    lines = answer(results).splitlines()
    [position] = (number for number, line in enumerate(lines) if line.startswith("Outage"))
    figures = [results.series[case].figure("unserved-writes") for case in BOTH]
    counts = [figure.text + figure.denominator(with_noun=False) for figure in figures]
    assert lines[position + 1].split() == " ".join(["writes failed", *counts]).split()
    assert counts[0] in draw_charts(FIGURE, results)[0].html


def test_a_row_with_a_missing_ratio_is_not_reported_as_zero(results):
    def are_zero(metric):
        chart = ChartTable(kind="grid", column=[{"metric": metric}], of=["crash.leader"])
        return [cell.is_zero for _, [cell] in plan_grid(chart, results).rows]

    results.series["crash.leader"].relative_to = results.series["crash.w2"]
    assert results.series["crash.leader"].figure("ratio.lost-writes") is None
    assert are_zero("lost-writes") == [True]
    assert are_zero("ratio.lost-writes") == [False]


def test_the_label_of_a_path_names_its_region_or_failover():
    assert metric_label("regions.0.writes.p50_ms") == "Write latency, median, from region 1"
    assert metric_label("regions.1.writes.mean_ms") == "Write latency, mean, from region 2"
    assert metric_label("regions.*.writes.p50_ms").endswith("from the slowest region")
    assert metric_label("failovers.1.write_outage_ns").endswith("(failover 2)")


def test_a_total_counts_each_run_once_and_a_check_gives_the_worst_verdict(results):
    results.series["crash.w2"].runs[1].side.findings["durability"].verdict = Verdict.UNKNOWN
    *_, (_, totals), (_, verdicts) = plan_grid(FIGURE, results).rows
    samples = results.series["crash.leader"].figure("acknowledged-writes").samples
    assert int(totals[0].value.text) == sum(sample.value for sample in samples)
    assert [cell.value.text for cell in verdicts] == ["passed", "unknown"]


def test_a_run_without_the_settings_of_its_row_gives_no_value(results):
    results.cases["crash.w2"].generic = True
    [row] = (line for line in answer(results).splitlines() if line.startswith("Outage"))
    assert row.endswith("not run")


def test_sections_without_runs_are_one_line_before_the_path(results):
    results.series["crash.w2"].simulated.clear()
    del results.cases["crash.w2"].runs["simulated"]
    sections = [SectionTable(title=t, report="failover", of=["crash.w2"]) for t in ("Aa", "Bb")]
    results.suite = results.suite.model_copy(update={"section": sections, "figure": None})
    text = answer(results)
    assert text.splitlines()[-3].endswith("Aa; Bb")
    assert text.count("Aa") == 1


@pytest.mark.long
def test_80_by_24_has_the_headings_and_the_first_pending_row_of_a_large_table():
    suite = shipped_suite("comparison")
    suite = suite.model_copy(update={"figure": pictured_chart(suite)})
    results = start_results(suite, Request("", True, {}), plan_suite(suite))
    last = [case for case in suite.case_ids(suite.figure.selectors) if results.cases[case].setup][
        -1
    ]
    tables = AnswerPrinter(results, Console()).tables(suite.figure, {last})
    lines = [*map(plain_text, excerpt(tables, 80, 24 - 5))]
    assert max(map(len, lines)) <= 80
    assert len(lines) <= 19
    assert lines[0] == plain_text(lay_out(tables[0], 80)[0].headings[0])
    assert any(PENDING in line for line in lines)


@pytest.mark.parametrize("width", [50, 80])
@pytest.mark.parametrize(
    "label",
    ["确认的写入", "E\u0301critures", "確認された書き込み" * 5],
    ids=["wide", "combining", "wrapped"],
)
def test_columns_are_aligned_by_terminal_cells(label, width, results):
    rows = [{"label": text, "metric": "acknowledged-writes", "of": BOTH} for text in ("A", label)]
    columns = [{"title": "리더"}, {"title": "リーダーなしの複製"}]
    chart = ChartTable(kind="grid", title="Wide", column=columns, row=rows)
    _, heading, *lines = printed_table(chart, results, width)
    figure = results.series["crash.w2"].figure("acknowledged-writes").text
    rows = [line for line in lines if f" {figure} of " in line or line.endswith(f" {figure}")]
    assert [*map(cell_len, rows)] == [cell_len(heading)] * 2


@pytest.mark.parametrize(
    ("values", "worst"), [([4, 5, 6], None), ([4, 5, 11], "11"), ([0, 0, 1], "1.0"), ([11], None)]
)
def test_a_run_that_is_far_worse_than_the_median_has_a_row(values, worst):
    chart = ChartTable(kind="grid", column=[{"title": "A", "metric": "messages"}], of=["e.a"])
    [drawn] = draw_charts(chart, made_results(values))
    assert {label.text: cell.text for label, cell in drawn.data.rows}.get("worst run") == worst
    assert ("Median of 3 runs" in drawn.title) is (len(values) == 3)


def test_a_fraction_without_a_name_is_a_percentage():
    assert str(estimate_metric("slices.busiest_cpu_share", [0.14])) == "14 %"


def test_only_the_terminal_omits_the_row_of_confidence_intervals():
    chart = ChartTable(kind="grid", column=[{"title": "A", "metric": "messages"}], of=["e.a"])
    results = made_results([11, 12, 13, 14, 15])
    [drawn], [brief] = (draw_charts(chart, results, brief=each) for each in (False, True))
    assert [cell.text for _, cell in drawn.data.rows] == ["13", "11 to 15"]
    assert "11 to 15" in drawn.html
    assert brief.data.rows == drawn.data.rows[:1]


def test_a_count_in_a_row_of_its_own_has_its_denominator(results):
    del results.series["crash.leader"].simulated[1:]
    [run] = results.series["crash.leader"].runs
    row = {"label": "Failed", "metric": "unserved-writes", "of": ["crash.leader"]}
    chart = ChartTable(kind="grid", column=[{"title": "A"}], row=[row])
    failed = metric_value(run.side, "unserved-writes")
    expected = f"{failed:.0f} of {metric_value(run.side, 'availability.writes.due'):.0f}"
    [(_, [cell])] = plan_grid(chart, results).rows
    _, heading, line, *_ = printed_table(chart, results)
    assert cell.value.text == expected
    assert line.endswith(expected)
    assert len(line) == len(heading)


@pytest.mark.parametrize(("other_setup", "verdict"), [(False, "violated"), (True, "passed")])
def test_a_check_leaves_out_the_runs_of_another_setup(other_setup, verdict, results):
    results.series["crash.w2"].runs[0].side.findings["durability"].verdict = Verdict.VIOLATED
    rows = [
        {"metric": "write-p50", "of": ["crash.leader"]},
        {"metric": "write-p50", "of": ["crash.w2"], "other_setup": other_setup},
        {"label": "Durable", "metric": "durability", "draw": "check"},
    ]
    *_, (_, [cell]) = plan_grid(ChartTable(kind="grid", column=[{}], row=rows), results).rows
    assert cell.value.text == verdict


def test_a_row_says_which_columns_guarantee_a_check(results):
    row = {"label": "Guaranteed", "metric": "linearizability", "draw": "guarantee", "of": BOTH}
    chart = ChartTable(kind="grid", column=[{}, {}], row=[row])
    [(_, cells)] = plan_grid(chart, results).rows
    assert [cell.value.text for cell in cells] == ["yes", "no"]
    assert [*metrics_shown(chart, results)] == []


def test_the_note_of_a_column_is_text_in_every_format(results):
    note = "<b>{crash.leader.setup.conflicts}"
    chart = ChartTable(kind="grid", column=[{"title": "A", "note": note}], row=FIGURE.row[2:3])
    [drawn] = draw_charts(chart, results)
    assert "&lt;b&gt;ordered writes" in drawn.html
    assert "<b>" not in drawn.html
    assert drawn.as_table().columns[1][1] == "<b>ordered writes"
