"""The overview follows the user's systems and settings, and hides no failure or loss."""

import re
from dataclasses import replace

import pytest

from replication.errors import ConfigError
from replication.experiments.batch.capacity import UTILISATION_MAX, Resources
from replication.experiments.batch.rounds import plan_rounds
from replication.experiments.built_in.conflicts import loads
from replication.experiments.built_in.conflicts.page import ConflictPage
from replication.experiments.built_in.failover.page import FailoverPage
from replication.experiments.built_in.overview import answer, rows
from replication.experiments.built_in.overview.cells import Figure, fraction
from replication.experiments.built_in.overview.experiments import (
    THROUGHPUT_SCENARIO,
    THROUGHPUT_SETTINGS,
)
from replication.experiments.built_in.overview.page import ComparisonPage
from replication.experiments.built_in.shared.execute import Execution, planned_run
from replication.experiments.built_in.shared.records import Count, Load, Method, Way
from replication.protocol import Family
from replication.report.labels.write_outcomes import LOSSES
from tests.support.harness import conflict_report, failover_page
from tests.support.harness.overview_page import plan, printed, simulate, texts
from tests.support.harness.small_suite import invoke
from tests.support.harness.suites import shipped_suite

RAFT, DYNAMO = [Family.LEADER], [Family.LEADERLESS]
RATE = ["workload.arrival.rate=90/s"]
DIMENSIONS = [
    *("Write bottleneck", "Write latency", "Read performance", "Consistency", "Conflicts"),
    *("Failover", "Complexity", "Use case", "Example systems"),
]


def titles(report):
    return [column.title for column in report.columns]


def topics(report, column=0):
    return [case.id.partition(".")[0] for case in report.cases if case.column == column]


def execute(page_type, options, report, experiments):
    report = replace(report, cases=[each.case for each in experiments])
    Execution(page_type, report, experiments, options, options.runs).run(lambda _: None)
    return page_type(report)


@pytest.mark.long
@pytest.mark.parametrize(("topic", "label"), [("crash", "Node crashes"), ("pause", "Node hangs")])
def test_a_figure_is_that_of_the_failover_report(tmp_path, topic, label):
    choices = {"sides": RAFT, "seeds": range(7, 8), "overrides": [*RATE, "workload.route=plain"]}
    quick = simulate(tmp_path, only=[topic], **choices)
    [size] = (e.sample_size for e in plan(tmp_path, **choices)[2] if e.case.id == f"{topic}.leader")
    options, report, experiments = failover_page.plan(tmp_path, **choices)
    own = [replace(e, sample_size=size) for e in experiments if e.case.id == f"{topic}.leader"]
    [outcome] = failover_page.cell(execute(FailoverPage, options, report, own), label).outcomes
    if topic == "crash":
        assert quick.cells(rows.CRASH)[0].value == outcome.longest_outage_ns / 1e6 > 0
    else:
        assert quick.cells(rows.HANG)[0].value == outcome.failed_fraction("writes") > 0


@pytest.mark.long
def test_a_figure_is_that_of_the_conflict_report(tmp_path, monkeypatch):
    quick = simulate(tmp_path, only=["overwrite"], sides=RAFT, seed=7)
    [stress] = {e.stress for e in plan(tmp_path, sides=RAFT)[2] if e.case.writing}
    monkeypatch.setattr(loads, "hot_keys", lambda _: stress)
    options, report, experiments = conflict_report.plan(tmp_path, sides=RAFT, seed=7)
    page = execute(ConflictPage, options, report, experiments[:1])
    cell = page.columns[0][Way(Method.OVERWRITE)].cells[Load.HOT_KEYS]
    assert quick.cells(rows.OVERWRITE)[0].value == cell.count(*LOSSES) / cell.writes.total > 0


@pytest.mark.long
def test_the_comparison_has_every_dimension_with_a_throughput(tmp_path):
    # Slow nodes keep the rates, and so the simulations of the write bottleneck, small.
    slow = ["simulation.processor.request=1ms"]
    page = simulate(tmp_path, page_type=ComparisonPage, sides=RAFT, overrides=slow)
    assert [heading.partition(":")[0] for heading in page.table] == DIMENSIONS
    cells = {page.label(row): own[0] for group in page.table.values() for row, own in group.items()}
    assert 0 < cells["7 nodes"].value < 1.5 * cells["3 nodes"].value
    assert (cells["Guarantees linearizability"].text, cells["Product*"].text) == ("yes", "etcd")
    # The last row with this label is that of the stale reads.
    assert cells["from any node's own copy"].value > cells["Node is isolated: stale reads"].value
    assert not [*page.warnings()]


@pytest.mark.long
def test_epaxos_gets_no_text_that_describes_a_leader(tmp_path):
    choices = {"sides": DYNAMO, "leaderless": "epaxos"}
    page = simulate(tmp_path, only=["steady"], page_type=ComparisonPage, **choices)
    assert "Messages per request" in printed(page)
    assert not re.search("elections|etcd", printed(page))


def test_the_throughput_has_the_settings_on_which_its_claims_are_tested():
    [scaling] = (each for each in shipped_suite("comparison").experiment if each.name == "scaling")
    assert scaling.scenario == THROUGHPUT_SCENARIO
    assert {*THROUGHPUT_SETTINGS} <= {*scaling.set}


@pytest.mark.long
def test_writes_that_keep_failing_take_the_place_of_an_outage(tmp_path):
    page = simulate(tmp_path, only=["crash"], sides=DYNAMO, overrides=["w=3", "cluster.nodes=5"])
    assert texts(page, rows.CRASH)[0].endswith(" fail")
    assert "continue" not in printed(page)


@pytest.mark.long
def test_a_loss_that_has_no_row_is_a_warning(tmp_path):
    text = 'cluster.leader = "primary_backup"\nleader.primary_backup.mode = "async"'
    page = simulate(tmp_path, text, ["partition"], sides=RAFT)
    [warning] = (each for each in page.warnings() if " also had " in each)
    assert warning.endswith("writes lost if a node is isolated.")


@pytest.mark.long
def test_the_rows_of_a_file_have_its_regions_and_its_quorums(tmp_path):
    text = 'cluster.regions = ["Paris", "London", "Tokyo"]\nleaderless.dynamo = { w = 2, r = 1 }'
    page = simulate(tmp_path, text, ["wan"])
    assert titles(page.report) == ["Raft", "Dynamo W=2 R=1"]
    assert {case.target for case in page.report.cases} == {"Tokyo"}
    assert page.label(rows.WRITE) == "Median write of all clients"
    raft, dynamo = page.cells(rows.FAR)
    assert raft.value > dynamo.value > 100


@pytest.mark.long
@pytest.mark.parametrize(
    ("choices", "expected"),
    [
        ({"overrides": ["w=1", "r=1"]}, ["Raft", "Dynamo W=R=1"]),
        ({"leader": "multi_leader", "leaderless": "epaxos"}, ["Multi-leader", "EPaxos"]),
        ({"leaderless": "tests.support.abd:backend"}, ["Raft", "ABD register"]),
    ],
    ids=["quorums", "protocols", "own"],
)
def test_every_system_gets_every_fault(tmp_path, choices, expected):
    _, report, _ = plan(tmp_path, **choices)
    assert titles(report) == expected
    for column in range(len(expected)):
        assert {"crash", "pause", "slow", "partition", "clock"} <= {*topics(report, column)}
    assert not [case.id for case in report.cases if case.refusal]


@pytest.mark.long
def test_a_model_has_majority_quorums_and_no_figure_for_what_it_refuses(tmp_path):
    choices = {"leader": "like:etcd", "leaderless": "like:cassandra"}
    page = simulate(tmp_path, only=["local"], page_type=ComparisonPage, **choices)
    assert [title.rpartition(" ")[2] for title in titles(page.report)[1:]] == ["W=R=2", "W=R=1"]
    [[row, cells]] = (each for group in page.table.values() for each in group.items())
    assert ({cell.text for cell in cells}, page.verdict) == ({"n/a"}, "valid"), row


@pytest.mark.long
def test_only_the_chosen_faults_run(tmp_path):
    _, report, _ = plan(tmp_path, sides=RAFT, faults=["node-hang"])
    assert topics(report) == [
        *("steady", "wan", "pause", "pause-plain", "overwrite", "compare-and-set")
    ]
    with pytest.raises(ConfigError, match="clock-skew"):
        plan(tmp_path, sides=RAFT, faults=["zone-loss"])


@pytest.mark.long
def test_a_files_limits_are_left_to_the_failover_report(tmp_path):
    text = failover_page.limit("writes-acknowledged", above="99.9%")
    page = simulate(tmp_path, text, ["steady"], sides=RAFT)
    assert (page.verdict, len(page.runs())) == ("unknown", 1)
    assert "The failover report does" in printed(page)
    page = simulate(tmp_path, text, ["steady"], sides=RAFT, overrides=["expect=[]"])
    assert page.verdict == "valid"


@pytest.mark.long
def test_resume_adds_a_section_without_repeating_the_page(tmp_path):
    options = "--side", "leader", "--fault", "none", "--workers", 1, "--out", tmp_path
    first = invoke("simulate", "quick", *options, "--section", "main", "--section", "Latency")
    assert first.exit_code == 0, first.output
    assert first.stdout.index("Median write in one region") < first.stdout.index("From us-east")
    runs = {*tmp_path.glob("latest/runs/2*")}
    assert invoke("simulate", "--resume", "--out", tmp_path).exit_code == 0
    assert {*tmp_path.glob("latest/runs/2*")} == runs


@pytest.mark.long
@pytest.mark.needs("linux")
def test_two_slow_cores_measure_three_clusters_at_a_time(tmp_path, monkeypatch):
    monkeypatch.setattr("replication.experiments.batch.capacity.core_speed", lambda: 1)
    _, _, experiments = plan(tmp_path, command="compare")
    runs = [
        planned_run(e, job, real=True) for e in experiments for job in e.missing_runs(real=True)
    ]
    runs.sort(key=lambda run: run.turn)
    rounds = plan_rounds(runs, {}, Resources(2 * UTILISATION_MAX, 4096))
    assert [len(each.runs) for each in rounds] == [3] * 10 + [2]


@pytest.mark.parametrize(
    ("count", "text"),
    [
        (Count(0, 50), "none"),
        (Count(2, 32), "2 of 32"),
        (Count(7, 100), "7.0 %"),
        (Count(0), "n/a"),
    ],
)
def test_a_percentage_needs_a_hundred_requests(count, text):
    assert fraction(count).text == text


@pytest.mark.long
def test_each_sentence_needs_its_figures(tmp_path):
    columns = plan(tmp_path)[1].columns
    usual = {
        rows.WRITE: [2, 2, 1],
        rows.CRASH: [600, 0, 0],
        rows.SLOW: [250, 2, 1],
        rows.CLOCK: [0, 0.07, 0.07],
        rows.OVERWRITE: [0.2, 0.2, 0.2],
        rows.COMPARE_AND_SET: [0, 0, 0],
        rows.SIBLINGS: [None, 0, 0],
        rows.ISOLATED: [0, 0, 1],
    }

    def text(changes):
        table = usual | changes
        return " ".join(answer.describe(columns, lambda row: [Figure("", v) for v in table[row]]))

    for words, changes in [
        ("election", {rows.CRASH: [0, 0, 0]}),
        ("a leader that is slow", {rows.SLOW: [3, 2, 1]}),
        ("continue", {rows.CRASH: [600, None, 0]}),
        ("continue", {rows.SLOW: [250, 250, 1]}),
        ("skewed clock", {rows.CLOCK: [0, 0, 0.07]}),
        ("Both designs", {rows.OVERWRITE: [0, 0.2, 0.2]}),
        ("compare-and-set", {rows.COMPARE_AND_SET: [0, 0, 0.1]}),
        ("siblings", {rows.SIBLINGS: [None] * 3}),
        ("Isolated", {rows.ISOLATED: [0, 0, 0]}),
    ]:
        assert (words in text({}), words in text(changes)) == (True, False), words
