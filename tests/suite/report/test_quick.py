"""The table of the quick suite is complete, and names what ran."""

import sys

import pytest

from replication.analysis.metrics.lookup import metric_value
from replication.batch.capacity import UTILISATION_MAX, Resources
from replication.cli import suites
from replication.failover_report.cells import Row
from replication.setup_report.records import Effect, Fault
from replication.suite.planner.suite_plan import plan_cases
from replication.suite.report.charts import grid_columns, grid_rows
from replication.suite.report.fault_cells import fault_cells
from replication.suite.schedule import Schedule
from replication.suite.user_setup.request import Request
from tests.support.harness.fault_cells import check_fault_cell, lines_of
from tests.support.harness.sentences import chosen_results, printed_sentences
from tests.support.harness.small_suite import findings_only, invoke
from tests.support.harness.suites import part_of_suite, run_suite, shipped_suite
from tests.support.oracle.compare import find_observed
from tests.support.oracle.run import observing_simulations

pytestmark = pytest.mark.long
REGIONS = 'cluster.regions=["Tokyo","Seoul","Singapore"]'


def headings(results):
    return [(c.title, c.note) for c in grid_columns(results.suite.figure, results)]


def test_every_cell_has_a_run_with_the_settings_that_its_column_names():
    results = chosen_results("quick")
    assert headings(results) == [
        ("Raft", "3 copies"),
        ("Dynamo W=R=2", "3 copies"),
        ("Dynamo W=R=1", "3 copies"),
    ]
    for row in results.suite.figure.row:
        for case_id, (title, _) in zip(row.of, headings(results), strict=True):
            if not case_id:
                assert (title, row.label) == ("Raft", "Keep siblings")
                continue
            setup = results.cases[case_id].setup
            assert title == f"{setup['system']} {setup['quorums']}".strip(), case_id


def test_each_fault_has_one_row_for_each_client_and_the_name_of_the_failover_report():
    results = chosen_results("quick")
    rows = grid_rows(results.suite.figure, results)
    topics = dict.fromkeys(row.group.partition(":")[0] for _, row in rows)
    assert [*topics] == ["Latency", "Faults", "Conflicts"]
    labels = {"default client": [], "plain client": []}
    for written, row in rows:
        if written.impact == "fault":
            [client] = {results.cases[case_id].setup["client"] for case_id in written.of}
            labels[client].append(row.label)
    effects = Effect.CRASH, Effect.HANG, Effect.SLOW, Effect.PARTITION
    names = [Row(Fault(effect)).label for effect in effects]
    names[2] = "Node is slow"  # a suite adds the size of this fault to its label itself
    assert labels == {"default client": names, "plain client": names[1::2]}


def test_the_cells_of_a_hang_and_a_partition_equal_a_recount_with_both_clients(tmp_path):
    rows = [row for row in shipped_suite("quick").figure.row if row.impact]
    rows = [row for row in rows if row.of[0].startswith(("pause", "partition"))]
    suite = part_of_suite("quick", [*dict.fromkeys(each for row in rows for each in row.of)])
    with findings_only(), observing_simulations() as observed:
        results = run_suite(suite, tmp_path, [], [1])
    lines = {}
    for row in rows:
        all_series = [results.series[case_id] for case_id in row.of]
        is_isolated = row.impact == "isolated-clients"
        cells = fault_cells(all_series, is_isolated=is_isolated)
        for case_id, series, cell in zip(row.of, all_series, cells, strict=True):
            runs = [find_observed(observed, run.side) for run in series.runs]
            outage = check_fault_cell(cell, runs, is_isolated=is_isolated)
            assert (outage != "none") == (series.family == "leader" and not is_isolated)
            lines[case_id, is_isolated] = " ".join(lines_of(cell))
    assert "fail" not in lines["partition.one", False] + lines["partition.one", True]
    assert "writes fail" in lines["partition.one-plain", False]


@pytest.mark.parametrize(
    ("case_id", "rate", "name"),
    [("partition.one", 25, "median"), ("crash.one", 50, "p90"), ("crash.one", 320, "p99")],
)
def test_a_cell_names_the_highest_percentile_that_its_requests_allow(case_id, rate, name, tmp_path):
    suite = part_of_suite("quick", [case_id])
    results = run_suite(suite, tmp_path, [f"workload.arrival.rate={rate}/s"], [1])
    [cell] = fault_cells([results.series[case_id]], is_isolated=False)
    assert lines_of(cell)[0].startswith(f"{name} ")


def test_an_outage_that_ends_in_the_second_half_is_not_counted_as_a_steady_state(tmp_path):
    series = run_suite(part_of_suite("quick", ["pause.leader"]), tmp_path, [], [1]).series
    [run] = series["pause.leader"].runs
    for window in run.side.windows:
        window.duration_ns = round(1.5 * metric_value(run.side, "write-outage"))
    [cell] = fault_cells([series["pause.leader"]], is_isolated=False)
    assert lines_of(cell)[1:] == ["too short for a steady state"]


def test_the_headings_follow_the_settings_and_no_sentence_is_about_majorities():
    results = chosen_results("quick", default=1, overrides=["w=1", "r=1", "versions=dvv"])
    assert headings(results)[1] == ("Dynamo W=R=1", "3 copies")
    assert not any("majorit" in sentence for sentence in printed_sentences(results))


@pytest.mark.parametrize("lost_with_a_leader", [0, 0.29])
def test_lost_updates_are_not_called_the_price_of_one_design(lost_with_a_leader):
    amounts = {"writers.put.lost-elements-share": lost_with_a_leader}
    amounts |= {"writers.lww.lost-elements-share": 0.29, "writers.siblings.sibling-sets": 5}
    sentences = printed_sentences(chosen_results("quick", amounts))
    on_updates = [text for text in sentences if "updates" in text and "lost" in text]
    assert ["both designs" in text for text in on_updates] == [True] * bool(lost_with_a_leader)


@pytest.mark.parametrize(("w", "has_failures"), [(3, True), (1, False)])
def test_a_crash_without_an_outage_is_stated_with_its_failed_writes(w, has_failures, tmp_path):
    suite = part_of_suite("quick", ["crash.leaderless"])
    overrides = ["cluster.nodes=5", f"w={w}"] if has_failures else [f"w={w}"]
    runs = run_suite(suite, tmp_path, overrides, [1]).series["crash.leaderless"]
    results = chosen_results("quick", overrides=overrides)
    results.series["crash.leaderless"] = runs
    [sentence] = [text for text in printed_sentences(results) if "no election" in text]
    failed = round(runs.figure("unserved-writes").shown.value)
    assert (f"{failed} of 69 writes failed" in sentence) is has_failures
    assert ("No write failed" in sentence) is not has_failures


def test_the_labels_and_notes_name_the_regions_that_ran():
    results = chosen_results("quick", overrides=[REGIONS])
    labels = [row.label for _, row in grid_rows(results.suite.figure, results)]
    assert labels[1:4] == [f"From {name}" for name in ("Tokyo", "Seoul", "Singapore")]
    text = " ".join([*labels, *printed_sentences(results)])
    assert "Seoul" in text
    assert not any(word in text for word in ("us-east", "eu-west", "data centre"))


@pytest.mark.needs("linux")
def test_two_slow_cores_measure_the_suite_in_fourteen_rounds(monkeypatch, tmp_path):
    monkeypatch.setattr("replication.batch.capacity.core_speed", lambda: 1)
    suite, request = shipped_suite("quick"), Request("", True, {})
    cases = plan_cases(suite, request)
    rounds = Schedule(suite, request, cases).rounds(Resources(2 * UTILISATION_MAX, 4096))
    assert [len(each.runs) for each in rounds] == [3] * 9 + [1] + [2] * 4


def test_variants_that_are_skipped_for_one_reason_share_a_warning(monkeypatch, tmp_path):
    monkeypatch.setattr(suites, "execute_suite", lambda *arguments, **options: sys.exit(0))
    result = invoke("simulate", "quick", "epaxos", "--set", REGIONS, "--out", tmp_path)
    [warning] = (line for line in result.stderr.splitlines() if "no settings N, W and R" in line)
    assert 'variants, such as "W = R = 1", are skipped' in warning
    assert "wan.one" not in warning, "that id appears in no report"
