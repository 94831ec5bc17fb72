"""The recovery section of the failover report, against the simulator's own state."""

from dataclasses import replace
from functools import cache

import pytest

from leaderless.dynamo.hints import PAGE_DURATION_NS
from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.experiments.suite.report.compose import section_blocks
from replication.experiments.suite.report.statements import statement_trial
from replication.experiments.suite.report.terminal import answer_blocks
from replication.experiments.suite.results import start_results
from replication.experiments.suite.user_setup.request import Request
from replication.plan.metrics import unit_ns
from replication.protocol import MILLISECOND_NS as MS
from replication.report.charts.missing_copies import missing_copies_chart
from replication.report.documents.model import Chart, Table, plain_text
from replication.report.documents.series import Run
from replication.report.documents.terminal import blocks_to_text
from replication.report.sections.catch_up import CATCH_UP_COLUMNS
from tests.support.harness.suites import part_of_suite, plan_suite, shipped_suite
from tests.support.oracle.catch_up import catch_up_truths, observe_with_traffic, repair_times_ns
from tests.support.oracle.truth import Grade

pytestmark = pytest.mark.long

MECHANISMS = {
    "log": "log",
    "hints": "hints",
    "snapshot": "snapshot",
    "merkle": "merkle",
    "leader": "log",
    "leaderless": "streaming",
}
DYNAMO_LIMITS = {
    "hints": "hint_bytes_per_s",
    "merkle": "anti_entropy",
    "leaderless": "transfer_bytes_per_s",
}
BYTES_PER_S = 1_000_000


@cache
def planned_cases():
    cases = plan_suite(part_of_suite("failover", ["recovery"]))
    return {case.id.partition(".")[2]: case for case in cases}


@cache
def observed(variant):
    case = planned_cases()[variant]
    run, traffic = observe_with_traffic(case.scenario.plan, case.family)
    return run, traffic, analyse(run.history)


@pytest.mark.parametrize("variant", MECHANISMS)
def test_each_case_uses_its_mechanism_within_the_bandwidth(variant):
    _, _, side = observed(variant)
    report = side.catch_up
    assert side.problems == report.lower_bounds == []
    assert report.mechanism == MECHANISMS[variant]
    assert report.bytes_by_mechanism[report.mechanism] > 0.85 * report.sent_bytes
    assert report.limited_by == DYNAMO_LIMITS.get(variant, "bandwidth")
    assert report.link_bytes_per_s == BYTES_PER_S
    # Hints use two links, and their rate limit pauses after each page, the last one included.
    pause_ns = PAGE_DURATION_NS if variant == "hints" else 0
    assert report.sent_bytes <= BYTES_PER_S * (report.duration_ns + pause_ns) / 1e9


@pytest.mark.core_cases("log", "hints", "merkle")
@pytest.mark.parametrize("variant", MECHANISMS)
def test_the_figures_agree_with_the_oracle(variant):
    run, traffic, side = observed(variant)
    truths = catch_up_truths(run, traffic)
    assert truths.keys() == {*CATCH_UP_COLUMNS.values()}
    for metric, truth in truths.items():
        value = metric_value(side, metric) * (unit_ns(metric) or 1)
        assert truth.grade(value, is_lower_bound=False) is Grade.RIGHT, (metric, value, truth)
    assert truths["catch-up-sent"].high < 1.15 * truths["catch-up-sent"].low


@pytest.mark.parametrize("variant", MECHANISMS)
def test_the_missing_copies_are_those_of_the_nodes_memory(variant):
    run, _, side = observed(variant)
    repairs_ns = repair_times_ns(run)
    for at_ns, count in side.catch_up.missing_copies:
        fewest, most = (sum(t > at_ns - d for t in repairs_ns.values()) for d in (0, 5 * MS))
        assert fewest - 1 <= count <= most + 1


def results_of(sides):
    suite = shipped_suite("failover")
    [section] = [section for section in suite.section if section.report == "recovery"]
    part = part_of_suite("failover", ["recovery"]).model_copy(update={"section": [section]})
    results = start_results(part, Request("", False, {}), [*planned_cases().values()])
    for variant, side in sides.items():
        results.series[f"recovery.{variant}"].simulated.append(Run(side, "", ""))
    return section, results


def test_the_section_shows_its_table_and_its_chart_and_the_terminal_the_table():
    section, results = results_of({variant: observed(variant)[2] for variant in MECHANISMS})
    heading, *blocks = section_blocks(section, results)
    # The finding is true in these runs, but one run each does not decide it.
    trial = statement_trial(section.finding[0], results)
    assert all(each.outcomes == [True] for each in trial.evaluations)
    assert heading.text == section.title
    assert results.cases["recovery.log"].setup["fault-duration"] == "1.5 s"
    table, chart = (block for block in blocks if isinstance(block, Table | Chart))
    assert [plain_text(row[1]).lower() for row in table.rows] == [*MECHANISMS.values()]
    assert chart.html.count("<polyline") == len(MECHANISMS)
    printed = blocks_to_text([table], 80).strip().splitlines()
    # No row wraps. The title, the headings and the note have a line each.
    assert len(printed) == len(MECHANISMS) + 3
    figure = {"kind": "bars", "metric": "catch-up-time", "of": ["recovery"]}
    results.suite = results.suite.model_validate({**results.suite.model_dump(), "figure": figure})
    assert table in answer_blocks(results)


def test_many_duplicates_after_the_catch_up_are_noted():
    side = observed("log")[2]
    side = replace(side, catch_up=replace(side.catch_up, late_bytes=2**20))
    [table] = (b for b in section_blocks(*results_of({"log": side})) if isinstance(b, Table))
    assert "1.00 MiB" in table.note


def test_a_system_without_progress_reports_has_no_row_and_is_named():
    section, results = results_of({"hints": replace(observed("hints")[2], catch_up=None)})
    heading, *blocks = section_blocks(section, results)
    [table] = (block for block in blocks if isinstance(block, Table | Chart))
    assert not heading.topic
    assert table.rows == []
    assert "observed for Dynamo" in table.note
    assert missing_copies_chart(results.select(section.of)) is None


def test_only_raft_and_dynamo_return_late():
    suite = part_of_suite("failover", ["recovery"])
    cases = plan_suite(suite, leader="primary_backup", leaderless="epaxos")
    assert not any(case.generic for case in cases)
    assert not any(case.runs for case in cases if case.label == "back late")
