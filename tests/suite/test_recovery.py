"""The recovery section of the failover report, against the simulator's own state."""

from dataclasses import replace
from functools import cache, partial
from unittest.mock import patch

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.protocol import MILLISECOND_NS as MS
from replication.report.charts.missing_copies import missing_copies_chart
from replication.report.documents.model import Chart, Table, plain_text
from replication.report.documents.series import Run
from replication.report.documents.terminal import blocks_to_text
from replication.simulation import execute
from replication.suite.cases import Request
from replication.suite.compose import section_blocks
from replication.suite.results import start_results
from replication.suite.terminal import answer_blocks
from replication.suite.text import statement_trial
from tests.support.harness.suites import part_of_suite, plan_suite, shipped_suite
from tests.support.oracle.replicas import stored_ns
from tests.support.oracle.run import observe
from tests.support.oracle.truth import percentile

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


class Traffic:
    """Records the messages between nodes, with their receivers and arrival times."""

    def __init__(self):
        self.arrivals = []

    def on_peer_messages(self, sender, receiver, messages, at_ns):
        if at_ns is not None:
            self.arrivals += ((receiver, at_ns, message) for message in messages)

    def on_client_request(self, *_):
        pass

    on_client_response = on_client_request

    def bytes_to(self, node, start_ns, end_ns, kind=""):
        messages = (
            m for to, at_ns, m in self.arrivals if to == node and start_ns <= at_ns <= end_ns
        )
        return sum(m.ByteSize() for m in messages if not kind or m.HasField(kind))


@cache
def planned_cases():
    cases = plan_suite(part_of_suite("failover", ["recovery"]))
    return {case.id.partition(".")[2]: case for case in cases}


@cache
def observed(variant):
    case, traffic = planned_cases()[variant], Traffic()
    with patch.object(execute, "simulate", partial(execute.simulate, traffic=traffic)):
        run = observe(case.scenario.plan, case.family)
    return run, traffic, analyse(run.history)


def true_repairs_ns(run, node, start_ns):
    """Return when the node got each key of which it lacked a write at its start."""
    last_writes = {write.key: write for write in run.acknowledged if write.invoke_ns <= start_ns}
    times_ns = {key: stored_ns(run, node, write, start_ns) for key, write in last_writes.items()}
    return {key: at_ns for key, at_ns in times_ns.items() if at_ns > start_ns}


@pytest.mark.parametrize("variant", MECHANISMS)
def test_each_case_uses_its_mechanism_within_the_bandwidth(variant):
    _, _, side = observed(variant)
    report = side.catch_up
    assert side.problems == report.lower_bounds == []
    assert report.mechanism == MECHANISMS[variant]
    assert report.bytes_by_mechanism[report.mechanism] > 0.85 * report.sent_bytes
    assert report.limited_by == DYNAMO_LIMITS.get(variant, "bandwidth")
    assert report.link_bytes_per_s == BYTES_PER_S
    assert report.sent_bytes <= BYTES_PER_S * report.duration_ns / 1e9


@pytest.mark.parametrize("variant", MECHANISMS)
def test_the_time_and_the_missing_copies_are_those_of_the_nodes_memory(variant):
    run, _, side = observed(variant)
    report = side.catch_up
    start_ns = run.nodes[report.node].role.first(
        run.history.faults[-1].injected_ns + MS, lambda role: role.name != "down"
    )
    repairs_ns = true_repairs_ns(run, report.node, start_ns)
    time_ns = max(repairs_ns.values()) - start_ns
    assert metric_value(side, "catch-up-time") == pytest.approx(time_ns, abs=5 * MS)
    # One write may be in flight at the start.
    size = len(min(repairs_ns)) + 4000
    assert metric_value(side, "catch-up-missed") == pytest.approx(len(repairs_ns) * size, abs=size)
    for at_ns, count in report.missing_copies:
        fewest, most = (sum(t > at_ns - d for t in repairs_ns.values()) for d in (0, 5 * MS))
        assert fewest - 1 <= count <= most + 1
    answered = (op for op in run.measured if start_ns <= op.complete_ns <= report.end_ns)
    p99_ns = percentile((op.complete_ns - op.intended_ns for op in answered), 0.99)
    assert metric_value(side, "catch-up-p99") == pytest.approx(p99_ns / MS)


@pytest.mark.parametrize("variant", MECHANISMS)
def test_the_bytes_sent_are_those_on_the_links_without_the_new_writes(variant):
    run, traffic, side = observed(variant)
    report = side.catch_up
    received = traffic.bytes_to(report.node, report.start_ns, run.final_reads_ns)
    new = [op for op in run.measured if op.invoke_ns > report.start_ns and op.node != report.node]
    expected = received - sum(len(write.value) for write in new)
    # A replacement gets new writes a second time, from the hints for the node that it replaces.
    if variant == "leaderless":
        expected = traffic.bytes_to(report.node, report.start_ns, run.final_reads_ns, "movement")
    # The links also carry heartbeats and the headers of new writes.
    assert metric_value(side, "catch-up-sent") == pytest.approx(expected, rel=0.12)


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
