"""The comparison's first page: each figure equals a recount of the histories of its runs.

With two seeds, the median and the worst run are both the run with the higher figure.
"""

import re
from dataclasses import replace
from io import StringIO
from pathlib import Path
from statistics import mean, median_high, median_low

import pytest
from rich.console import Console

from replication.batch.options import RunOptions
from replication.protocol import Family
from replication.report.documents.markdown import compose_markdown
from replication.suite.execute import Execution
from replication.suite.pipeline import make_request
from replication.suite.planner.section_filter import (
    MAIN,
    experiments_of_sections,
    find_sections,
    select_sections,
)
from replication.suite.planner.suite_plan import plan_experiments
from replication.suite.report.charts import plan_grid, planned_rows
from replication.suite.report.compose import compose
from replication.suite.report.grid_cells import text_cells
from replication.suite.report.terminal import AnswerPrinter
from replication.suite.results import start_results
from replication.suite.schedule import Schedule
from replication.suite.user_setup.request import Request
from tests.support.harness.fault_cells import (
    UNITS_NS,
    check_fault_cell,
    check_update_cell,
    has_succeeded,
    lines_of,
)
from tests.support.harness.small_suite import findings_only
from tests.support.harness.suites import plan_suite, shipped_suite
from tests.support.oracle.compare import SOURCES, find_observed
from tests.support.oracle.outages import outage_truth_of_gaps
from tests.support.oracle.run import observing_simulations
from tests.support.oracle.truth import MS
from tests.support.recount import recount, recount_requests

pytestmark = pytest.mark.long
DIMENSIONS = (
    "Write bottleneck", "Read performance", "Consistency", "Conflicts", "Failover", "Complexity",
    "Use case", "Example systems",
)  # fmt: skip
ONE_FIGURE = re.compile(r"[≥≤]?[\d,.]+( (of [\d,]+|µs|ms|s)|/s)?|none|yes|no|not run|")
REGIONS = """
cluster = { nodes = 3, regions = ["Paris", "London", "Frankfurt"] }
leaderless.dynamo = { w = 2, r = 1, versions = "lww" }
workload = { arrival.rate = "20/s", keys.count = 5 }
"""
RETRIES = """
simulation.network.delay = "4ms"
[workload]
arrival.rate = "30/s"
mix = { put = 0.8, get = 0.2 }
keys.count = 1
read_before_write = true
conflict_retries = 1
update.leader = "compare-and-set"
"""
# Slow nodes keep the rates, and so the simulations of the write bottleneck, small.
SLOW_NODES = ["simulation.processor.request=1ms"]


def plan_first_page(folder, setup="", **options):
    sources = ["comparison"]
    if setup:
        (folder / "mine.toml").write_text(setup, encoding="utf-8")
        sources.append(str(folder / "mine.toml"))
    request = make_request(
        RunOptions(command="simulate", scenarios=sources, seeds=range(1, 3), **options)
    )
    suite = shipped_suite("comparison")
    names = experiments_of_sections(suite, find_sections(suite, [MAIN]))
    suite, cases = select_sections(suite, plan_experiments(suite, request, "", names), [MAIN])
    return start_results(suite, request, cases), cases


def run_first_page(folder, setup="", **options):
    """Return the results of the variants that the page shows, and their observed runs."""
    results, cases = plan_first_page(folder, setup, **options)
    shown = {case for row in planned_rows(results.suite.figure, results) for case in row.of}
    cases = [
        replace(case, control=None, simulate=case.simulate and case.id in shown) for case in cases
    ]
    execution = Execution(Schedule(results.suite, results.request, cases), results, folder)
    with findings_only(), observing_simulations() as observed:
        execution.run(1, lambda progress: None)
    assert execution.errors == []
    return results, observed


def check_rounded(text, expected):
    """Check a figure with two significant digits. A duration is in nanoseconds."""
    number, _, unit = text.removesuffix("/s").replace(",", "").partition(" ")
    assert float(number) * UNITS_NS.get(unit, 1) == pytest.approx(expected, rel=0.05)


def check_outage(text, runs):
    truths = [outage_truth_of_gaps(run, True, lambda gap: True) for run in runs]
    least_ns = max(0 if truth.may_be_absent else truth.low for truth in truths)
    if text == "none" or text.startswith("≤"):
        assert not least_ns
        return
    number, unit = text.split()
    most_ns = max(truth.high for truth in truths)
    margin_ns = 5 * MS + UNITS_NS[unit] / 10 ** len(number.partition(".")[2]) / 2  # for rounding
    shown_ns = float(number) * UNITS_NS[unit]
    assert least_ns - margin_ns <= shown_ns <= most_ns + margin_ns


def check_anomaly(text, runs, metric):
    """Check a count against the oracle, which knows what the nodes stored."""
    truths = [{k: v for source in SOURCES for k, v in source(run).items()}[metric] for run in runs]
    count, total = map(int, text.split(" of "))
    if metric == "stale-reads":
        reads = ([each for each in recount(run.history) if not each.is_write] for run in runs)
        assert total in [sum(map(has_succeeded, own)) for own in reads]
    else:
        assert total in [len(run.acknowledged) for run in runs]
    assert max(truth.low for truth in truths) <= count <= max(truth.high for truth in truths)


def latency_ns(run, metric):
    history, is_write = run.history, "write" in metric
    requests = [each for each in recount_requests(history) if each.is_write == is_write]
    if metric.startswith("regions."):
        home = history.nodes[int(metric.split(".")[1])]
        requests = [each for each in requests if history.clients[each.operation.client] == home]
    statistic = mean if metric.endswith("mean") else median_low
    return statistic(each.latency_ns for each in requests if has_succeeded(each))


def messages_per_request(run):
    operations = run.history.operations
    return run.history.links.messages / len(operations)


def throughput_per_s(run):
    return median_high(each.throughput_per_s for each in run.history.slices.measured)


def check_cell(metric, cell, runs):
    text = cell.value.text
    if metric in ("stale-reads", "lost-writes", "lost-updates"):
        check_anomaly(text, runs, metric)
    elif metric == "messages":
        check_rounded(text, max(map(messages_per_request, runs)))
    elif metric == "throughput":
        check_rounded(text, max(map(throughput_per_s, runs)))
    else:
        check_rounded(text, max(latency_ns(run, metric) for run in runs))


def check_lines(metric, cell, runs):
    """Check a cell that has a line for each fact."""
    if not runs:
        assert cell.value.text in ("not available", "not run", "")
    elif metric == "lost-elements":
        check_update_cell(cell, runs)
    elif metric == "write-outage":
        check_outage(check_fault_cell(cell, runs, is_isolated=False), runs)
    else:
        check_fault_cell(cell, runs, is_isolated=True)


def check_page(results, observed):
    """Check every figure, and return the grid."""
    grid = plan_grid(results.suite.figure, results)
    for row, cells in grid.rows:
        for series, cell in zip(row.series, cells, strict=True):
            if row.draw == "text":
                assert row.label.endswith("*")
                continue
            has_runs = series and series.runs and row.draw != "guarantee"
            runs = [find_observed(observed, run.side) for run in series.runs] if has_runs else []
            assert len(runs) in (0, len(results.request.seeds))
            if row.make_cells:
                check_lines(row.metric, cell, runs)
                continue
            assert ONE_FIGURE.fullmatch(cell.value.text), row.label
            if runs:
                check_cell(row.metric, cell, runs)
                if " of " in cell.value.text:
                    count, total = map(int, cell.value.text.split(" of "))
                    assert (cell.fraction, bool(cell.drawing)) == (count / total, True)
    check_formats(results, grid)
    return grid


def check_formats(results, grid):
    """Check that the terminal is short, and that it has the rows of the Markdown file."""
    console = Console(file=StringIO(), width=80, color_system=None)
    AnswerPrinter(results, console).print_answer(Path("report.html"))
    printed, markdown = console.file.getvalue(), compose_markdown(compose(results), full=False)
    assert len(printed.splitlines()) <= 75
    for row, cells in grid.rows:
        texts = [row.label, *(line for cell in cells for line in lines_of(cell))]
        pattern = ".{0,20}".join(re.escape(text.replace("*", "")) for text in texts)
        assert re.search(pattern, " ".join(re.sub(r"\(#run[^)]*\)", "", markdown).split())), texts
        # A terminal wraps the label and the cells of a row, so it has their beginnings in one line.
        texts = [row.label, *(cell.value.text for cell in cells)]
        beginnings = [re.escape(word) for text in texts for word in text.split()[:1]]
        assert re.search(rf"^ +{'.* '.join(beginnings)}", printed, re.MULTILINE), texts


def dimensions_of(grid):
    names = {re.split(r"[:*]", row.group or row.label)[0] for row, _ in grid.rows}
    return [name for name in DIMENSIONS if name in names]


def test_one_side_has_all_eight_dimensions_and_no_column_for_the_other(tmp_path):
    results, observed = run_first_page(tmp_path, sides=(Family.LEADER,), overrides=SLOW_NODES)
    grid = check_page(results, observed)
    assert dimensions_of(grid) == [*DIMENSIONS]
    assert [column.title for column in grid.columns] == ["Raft"]
    assert "Not run" not in grid.caption


def test_with_regions_the_second_column_has_the_quorums_of_the_file_in_every_row(tmp_path):
    results, observed = run_first_page(tmp_path, REGIONS)
    grid = check_page(results, observed)
    assert [column.title for column in grid.columns] == ["Raft", "Dynamo W=2 R=1", "Dynamo W=R=1"]
    second_column = filter(None, (row.series[1] for row, _ in grid.rows))
    settings = [run.side.settings for series in second_column for run in series.runs]
    assert {(each["w"], each["r"]) for each in settings} == {(2, 1)}
    assert not any(row.metric.endswith("p50") for row, _ in grid.rows)


def test_an_update_counts_once_and_those_that_were_given_up_have_a_line(tmp_path):
    results, observed = run_first_page(tmp_path, RETRIES, sides=(Family.LEADER,))
    grid = check_page(results, observed)
    [[slow]] = (cells for row, cells in grid.rows if row.label == "Node is slow")
    assert any(line.endswith("updates given up") for line in lines_of(slow))


@pytest.mark.extended
def test_both_sides_have_all_eight_dimensions(tmp_path):
    grid = check_page(*run_first_page(tmp_path, overrides=SLOW_NODES))
    assert (dimensions_of(grid), len(grid.columns)) == ([*DIMENSIONS], 3)


@pytest.mark.parametrize(
    ("systems", "has_text"),
    [
        ({"leader": "like:etcd", "leaderless": "like:cassandra"}, [True, True, True]),
        ({"leader": "multi_leader", "leaderless": "epaxos"}, [False, False]),
        (
            {"leader": "primary_backup", "overrides": ["leader.primary_backup.mode=async"]},
            [False, True, True],
        ),
    ],
)
def test_documentation_is_quoted_only_for_the_design_that_it_describes(systems, has_text, tmp_path):
    results, _ = plan_first_page(tmp_path, **systems)
    grid = plan_grid(results.suite.figure, results)
    assert len(grid.columns) == len(has_text)
    row = planned_rows(results.suite.figure, results)[-1]
    cells = text_cells(row, results.suite.figure, results)
    assert [bool(cell.value.text) for cell in cells[: len(has_text)]] == has_text


@pytest.mark.parametrize("system", ["dynamo", "epaxos", "tests.support.abd:backend"])
def test_the_second_column_has_every_fault_of_any_system(system, tmp_path):
    _, cases = plan_first_page(tmp_path, leaderless=system)
    running = {case.id for case in cases if case.runs and not case.generic}
    assert {f"{name}.leaderless" for name in ("crash", "pause", "slow", "partition")} <= running


def test_the_runs_of_the_first_page_come_before_all_others():
    suite = shipped_suite("comparison")
    schedule = Schedule(suite, Request("", False, {}), plan_suite(suite))
    keys = [schedule.keys[run] for run in schedule.simulations]
    shown = suite.case_ids(suite.figure.selectors)
    last = max(at for at, key in enumerate(keys) if key.case_id in shown and not key.control)
    # A follower's run is the baseline of its leader's.
    assert all(key.case_id in shown or key.case_id.endswith(".follower") for key in keys[:last])
    assert last < len(keys) / 3


def test_the_column_of_single_copies_is_left_out_if_the_user_chose_those_quorums(tmp_path):
    results, _ = plan_first_page(tmp_path, overrides=["w=1", "r=1"])
    titles = [column.title for column in plan_grid(results.suite.figure, results).columns]
    assert titles == ["Raft", "Dynamo W=R=1"]
