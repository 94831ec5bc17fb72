"""The standard reports answer for a user's setup: its faults, its figures and its labels."""

import io
import re
from dataclasses import replace
from itertools import product

import pytest
from rich.console import Console

from replication.analysis.metrics.lookup import metric_value
from replication.analysis.request_counts import (
    Part,
    anomalies_in_part,
    counts_in_part,
    side_availability,
)
from replication.experiments.suite import pipeline
from replication.experiments.suite.execute import SuiteProgress
from replication.experiments.suite.report.compose import compose
from replication.experiments.suite.report.setup_text import setup_paragraphs
from replication.experiments.suite.report.terminal import AnswerPrinter
from replication.experiments.suite.results import read_results
from replication.report.documents.model import Heading, plain_text
from tests.support.harness.own_setup import (
    plan_main_table,
    run_main_table,
)
from tests.support.harness.small_suite import findings_only, invoke

pytestmark = pytest.mark.long
SECOND_NS = 10**9
TWO_SITES = """
cluster = { nodes = 4, regions = ["Paris", "Stockholm"] }
leaderless.dynamo.n = 2
workload.keys.count = 10
workload.consistency.leaderless = { get = "local-quorum", put = "local-quorum" }
"""
WITNESS = """
cluster = { nodes = 3, regions = ["London", "Dublin", "Paris"] }
leader.raft.priority = "London"
workload.placement = ["n1", "n2"]
"""
EDITS = """
[leaderless.dynamo]
w = 1
r = 2
versions = "lww"
[workload]
arrival = { kind = "open", rate = "40/s", think = "40ms" }
mix = { put = 1 }
keys = { count = 4 }
read_before_write = true
"""


def setup_text(results):
    return " ".join(plain_text(paragraph.line) for paragraph in setup_paragraphs(results))


def fault_ns(case):
    [fault] = case.scenario.plan.faults
    return fault.until_ns - fault.at_ns


def test_an_asynchronous_model_fails_over_and_loses_writes(tmp_path):
    text = 'cluster.leader = "like:postgresql"\nworkload.arrival.rate = "6/s"'
    results, cases = run_main_table(tmp_path, "failover", text, ["isolation.leader"])
    [run] = results.series["isolation.leader"].runs
    lost = run.side.conflicts.lost_count
    assert metric_value(run.side, "elected") < fault_ns(cases["isolation.leader"])
    assert lost > 10
    assert anomalies_in_part(run.side, "lost-writes", Part(is_isolated=True)) == lost
    assert len({fault_ns(case) for case in cases.values() if case.scenario}) == 1


def test_writes_that_need_a_killed_replica_fail_although_there_is_no_outage(tmp_path):
    text = "cluster.nodes = 4\nleaderless.dynamo = { w = 3, r = 1 }"
    results, _ = run_main_table(tmp_path, "failover", text, ["crash.leader", "crash.leaderless"])
    raft, dynamo = (
        1 - metric_value(results.series[case_id].runs[0].side, "fault-writes-acknowledged")
        for case_id in ("crash.leader", "crash.leaderless")
    )
    assert dynamo > 0.5 > 10 * raft


def test_neither_of_two_equal_regions_has_a_majority(tmp_path):
    results, _ = run_main_table(tmp_path, "failover", TWO_SITES, ["region"])
    for family, is_isolated in product(("leader", "leaderless"), (True, False)):
        [run] = results.series[f"region.{family}"].runs
        writes = counts_in_part(run.side, "writes", Part(is_isolated=is_isolated))
        assert writes.count > 0
        assert writes.failed == (writes.count if family == "leader" else 0)


def test_both_sides_lose_the_same_node_if_the_nodes_differ(tmp_path):
    only = ["isolation.leader", "isolation.leaderless"]
    results, _ = run_main_table(tmp_path, "failover", WITNESS, only)
    assert [results.series[each].runs[0].side.faults[0].nodes for each in only] == [["n1"]] * 2


def test_an_experiment_on_regions_keeps_them_if_the_setup_has_zones(tmp_path):
    results, _ = plan_main_table(tmp_path, "quick", "cluster.zones = 3")
    case = results.cases["wan.leader"]
    assert (case.unavailable, case.place_noun) == ("", "region")
    assert "cluster.zones" in case.replaced


@pytest.mark.parametrize(
    "places",
    ['regions = ["us-east-1", "eu-west-1"], zones = 2', 'zones = ["us-east-1a", "eu-west-1a"]'],
)
def test_an_experiment_on_regions_takes_the_zones_of_several_regions(tmp_path, places):
    results, _ = plan_main_table(tmp_path, "quick", f"cluster = {{ nodes = 4, {places} }}")
    assert {*results.cases["wan.leader"].placement.values()} == {"us-east-1", "eu-west-1"}


@pytest.mark.parametrize("name", [pytest.param("quick", marks=pytest.mark.extended), "failover"])
@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ('workload = { arrival = { rate = "4/s" }, mix = { get = 0.75, put = 0.25 } }', 50),
        ('workload = { clients = 5, arrival = { kind = "closed", think = "495ms" } }', 8.5),
        ('run.operation_timeout = "4s"', 5),
        ('leaderless.dynamo.suspect_after = "3s"', 6),
    ],
)
def test_a_fault_covers_50_writes_the_timeout_and_either_sides_failover(
    tmp_path, name, text, seconds
):
    _, cases = plan_main_table(tmp_path, name, text)
    assert {fault_ns(case) for case in cases if case.experiment == "crash" and case.runs} == {
        seconds * SECOND_NS
    }


def test_long_measurements_are_announced(tmp_path):
    results, cases = plan_main_table(tmp_path, "failover", 'workload.arrival.rate = "2/s"')
    measured = [replace(case, measure=case.runs) for case in cases]
    notices = [
        pipeline._duration_notice(results, measured, SuiteProgress("", 0, 1, 0, s))
        for s in (60, 600)
    ]
    assert notices[0] == ""
    # The faults of a suite differ in length, so only its tables say how long each lasts.
    assert re.findall(r"[\d.]+ (?:s|min)\b", notices[1]) == ["10 min"]


def test_the_setup_line_has_the_timeout_and_marks_the_defaults_of_the_report(tmp_path):
    text = 'run.operation_timeout = "200ms"\nworkload.keys.count = 9'
    results, _ = plan_main_table(tmp_path, "failover", text)
    assert "timeout 200 ms" in setup_text(results)
    assert results.cases["crash.leaderless"].added == {
        "cluster.nodes": "3",
        "leaderless.dynamo.versions": '"lww"',
        "workload.arrival.rate": '"70/s"',
        "workload.arrival.spacing": '"constant"',
        "workload.initial_clients": "30",
        "workload.mix": "{ get = 0.4, put = 0.6 }",
    }
    assert 'versions = "lww"' in setup_text(results)


def test_an_isolated_follower_is_no_outage_for_the_other_clients_of_a_pool(tmp_path):
    text = """
        cluster.leader = "primary_backup"
        workload = { clients = 12, arrival = { kind = "closed", think = "150ms" } }"""
    results, _ = run_main_table(tmp_path, "failover", text, ["isolation.follower"])
    side, majority = results.series["isolation.follower"].runs[0].side, Part(is_isolated=False)
    assert counts_in_part(side, "writes", majority).failed == 0
    assert side_availability(side, "writes", majority).longest_outage_ns == 0


def test_a_system_without_followers_has_no_roles(tmp_path):
    text = 'cluster.leader = "multi_leader"'
    results, _ = run_main_table(tmp_path, "failover", text, ["crash"])
    assert [k for k, each in results.series.items() if each.runs] == [
        "crash.leader",
        "crash.leaderless",
    ]


DR_SITE = """
cluster = { nodes = 3, regions = ["Paris", "Stockholm"] }
leader.raft.priority = "Paris"
workload.placement = ["n1", "n3"]
"""


@pytest.mark.parametrize("seed", [1, 2, 3])
def test_the_follower_that_fails_is_the_one_that_writes_wait_for(tmp_path, seed):
    results, _ = run_main_table(tmp_path, "failover", DR_SITE, ["crash.follower"], seed=seed)
    assert results.series["crash.follower"].runs[0].side.faults[0].nodes in (["n1"], ["n3"])


def test_the_setup_line_has_the_think_time_and_the_limit_of_semi_sync(tmp_path):
    text = EDITS + '[cluster]\nleader = "primary_backup"\n[leader.primary_backup]\n'
    text += 'mode = "semi_sync"\nasync_after = "500ms"'
    results, _ = plan_main_table(tmp_path, "failover", text)
    assert all(part in setup_text(results) for part in ("think time 40 ms", "async after 500 ms"))


SUITE = """
suite = 1
seeds = 1
figure = { metric = "write-outage", of = ["mine"] }
conclusion = [
  { text = "Of the setup.", when = ["mine.v.requested-writes > 0"] },
  { text = "Of the stress test.", when = ["stress.v.requested-writes > 0"] },
]
section = [
  { title = "Hot", terminal = true, chart = [
    { title = "Stressed", metric = "write-p50", of = ["stress"] },
  ] },
  { title = "Plain", chart = [{ metric = "write-p50", of = ["mine"] }] },
]
[[experiment]]
name = "mine"
scenario = "single-fault:leader-crash"
set = ["expect=[]", "fault=[]", "run.duration=700ms"]
variant = [{ name = "v", side = "leaderless" }]
[[experiment]]
name = "stress"
scenario = "single-fault:leader-crash"
set = ["expect=[]", "fault=[]", "run.duration=700ms"]
keeps = ["workload.keys"]
own_setup = true
variant = [{ name = "v", side = "leaderless" }]
"""


def simulate(folder, *arguments):
    (folder / "suite.toml").write_text(SUITE)
    (folder / "mine.toml").write_text("workload.keys.count = 7")
    with findings_only():
        result = invoke(
            "simulate", folder / "suite.toml", *arguments, "--workers", 1, "--out", folder
        )
    assert result.exit_code == 0, result.output
    return read_results(folder / "latest")


@pytest.mark.parametrize("has_file", [False, True])
def test_experiments_that_ignore_the_file_come_last_and_not_in_the_terminal(tmp_path, has_file):
    results = simulate(tmp_path, *([tmp_path / "mine.toml"] if has_file else []))
    console = Console(file=io.StringIO(), width=80)
    AnswerPrinter(results, console).print_answer("report.html")
    printed = console.file.getvalue()
    assert "Of the setup." in printed
    assert ("Of the stress test." in printed, "Stressed" in printed) == (not has_file,) * 2
    anchors = [block.anchor for block in compose(results).blocks if isinstance(block, Heading)]
    assert anchors == (["plain", "own-setup", "hot"] if has_file else ["hot", "plain"])


def test_the_main_table_can_run_alone(tmp_path):
    results = simulate(tmp_path, "--section", "main")
    assert ([*results.cases], results.suite.section) == (["mine.v"], [])
    assert [conclusion.text for conclusion in results.suite.conclusion] == ["Of the setup."]


def test_the_cause_of_an_outage_is_the_error_of_the_read_that_an_update_began_with(tmp_path):
    text = """
        run.side = "leader"
        cluster = { nodes = 2, regions = ["Paris", "Dublin"] }
        workload = { arrival.rate = "20/s", mix.put = 1, read_before_write = true }"""
    results, _ = run_main_table(tmp_path, "failover", text, ["crash.leader"])
    [run] = results.series["crash.leader"].runs
    assert run.side.availability["writes"].failure_cause.startswith("no reachable leader")


@pytest.mark.parametrize(
    ("text", "versions"),
    [
        ("workload.read_before_write = true", "dvv"),
        ('workload.kind = "set"', "dvv"),
        ('workload.read_before_write = true\nleaderless.dynamo.versions = "lww"', "lww"),
        ("cluster.nodes = 5", "lww"),
    ],
)
def test_the_failover_report_replaces_siblings_only_for_blind_puts(tmp_path, text, versions):
    _, cases = plan_main_table(tmp_path, "failover", text)
    plans = [case.scenario.plan for case in cases if case.runs and case.family == "leaderless"]
    assert {plan.backends["leaderless"].settings.versions for plan in plans} == {versions}
