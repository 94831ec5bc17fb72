"""The built-in suites are fair, and each of their claims can come out the other way.

To add a row to the built-in comparison:

1. Add an ``[[experiment]]`` after the last one in ``scenarios/comparison.toml``, unless an existing
   experiment has the runs that you need. Use ``set`` to shorten its scenario to a few seconds, and
   to drop its expectations with ``expect=[]``. To compare quantities, it needs ``repetitions = 5``.
2. Add a ``[[section]]`` with a finding, one chart, and a claim for each cluster. Give each claim a
   counter-experiment. Describe the method in ``note``, and quote its numbers from the setup. Then
   try the section with ``--section``.
3. Find a setting for each new claim that changes its verdict. Add these settings to
   ``OTHER_VERDICT``, in the order of the claims. Each conclusion, clause and finding also needs
   conditions that test its numbers.
4. Publish the verdicts, as "After a change" in ``CONTRIBUTING.md`` describes.
"""

from functools import cache

import pytest

from replication import api
from replication.analysis.metrics.lookup import metric_value
from replication.errors import ConfigError
from replication.experiments.suite.claims import Outcome, claims_about_the_systems, judge_claim
from replication.experiments.suite.definition.references import parse_condition
from replication.experiments.suite.definition.schema import ChartTable
from replication.experiments.suite.definition.setup_facts import describe_setup
from replication.experiments.suite.planner.cases import NEEDS_SEEDS
from replication.experiments.suite.planner.suite_plan import plan_cases
from replication.experiments.suite.planner.unused_overrides import refuse_ineffective_overrides
from replication.experiments.suite.report.charts import plan_grid
from replication.experiments.suite.results import start_results
from replication.experiments.suite.setup_report import SetupReport
from replication.experiments.suite.user_setup.request import Request
from replication.plan.redundancy import redundancy
from replication.report.documents.tables import metric_label
from tests.support.harness.own_setup import printed_table
from tests.support.harness.small_suite import invoke
from tests.support.harness.suites import needed, part_of_suite, plan_suite, run_suite, shipped_suite
from tests.support.notes import note_texts
from tests.support.published import read_stored, render_pages

ASYNCHRONOUS = ["cluster.leader=primary_backup", "leader.primary_backup.mode=async"]
DISTANT_CLIENTS = ["simulation.network.client_delay=20ms"]
COSTLY_REQUESTS = ["simulation.processor.request=100us"]
# One key with one copy. Slow nodes keep the rates, and so the simulations, small.
ONE_COORDINATOR = [
    *("workload.keys.count=1", "workload.clients=84", "n=1", "w=1", "r=1"),
    "simulation.processor.request=1ms",
]
# For the beginning of each claim, settings under which its verdict is another one.
OTHER_VERDICT = {
    "A leader is a write": [*COSTLY_REQUESTS, "cluster.leader=sharded"],
    "Leaderless writes scale": ONE_COORDINATOR,
    "Reads from followers": DISTANT_CLIENTS,
    "A smaller read quorum": DISTANT_CLIENTS,
    "A leader gives": ["leader.raft.default_read=local", "workload.route=reads-at-home"],
    "If W + R": ["workload.replicas={get=1,put=1}"],
    "With a leader, no update": ASYNCHRONOUS,
    "Without a leader, concurrent": ["workload.clients=1", "workload.arrival.rate=10/s"],
    "A failing leader": ["simulation.network.client_delay=300ms"],
    "Without a leader, a failing": ["leaderless.dynamo.w=3"],
    "A leader needs clearly fewer messages": ["leaderless.dynamo.heartbeat=5ms"],
    "A leader needs clearly fewer bytes": ["workload.value_bytes=10000"],
    "Leaderless replicas": ["hints=off", "read_repair=off", "anti_entropy=0s"],
    "In a partition, a leader": ASYNCHRONOUS,
    "In a partition, leaderless": ["workload.consistency.leaderless.put=quorum"],
    "Across regions, Dynamo": ['workload.placement=["n1"]'],
    "Across regions, EPaxos": ['workload.placement=["n1"]'],
}


@cache
def planned_cases(name):
    return needed(plan_suite(shipped_suite(name)))


@pytest.fixture
def claims():
    sections = shipped_suite("comparison").section
    return [claim for section in sections for claim in section.claim if claim.holds]


@pytest.mark.long
@pytest.mark.needs("linux")
@pytest.mark.parametrize("name", ["quick", "comparison", "failover", "conflicts"])
def test_compare_measures_the_main_tables_and_gives_every_table_one_source(name):
    suite = shipped_suite(name)
    cases = needed(plan_cases(suite, Request("", True, {})))
    shown = suite.case_ids([name for chart in suite.main_charts for name in chart.selectors])
    assert [case.id for case in cases if case.id in shown and not case.measure] == []
    assert [case.id for case in cases if case.id in shown and case.is_simulated_baseline] == []
    only_simulated = {case.id for case in cases if case.simulate and not case.measure}
    measured = {case.id for case in cases if case.measure}
    baselines = set()
    for section in suite.section:
        for selectors in (*(c.selectors for c in section.chart), *(r.of for r in section.result)):
            if only_simulated.intersection(case_ids := suite.case_ids(selectors)):
                baselines |= measured.intersection(case_ids)
    # A measured variant is simulated too if, and only if, it shares a table with a simulated one.
    assert {case.id for case in cases if case.is_simulated_baseline} == baselines


@pytest.mark.long
@pytest.mark.parametrize("name", ["quick", "comparison", "failover", "conflicts"])
def test_every_leaderless_variant_has_a_counterpart_with_the_same_copies_and_clients(name):
    suite = shipped_suite(name)
    cases = {case.id: case for case in planned_cases(name)}
    assert [case.id for case in cases.values() if case.unavailable not in ("", NEEDS_SEEDS)] == []
    for experiment in suite.experiment:
        setups = {"leader": set(), "leaderless": set()}
        tolerated = {"leader": set(), "leaderless": set()}
        for case in filter(None, map(cases.get, suite.case_ids([experiment.name]))):
            plan = case.scenario.plan
            found = redundancy(plan, case.family)
            clients = tuple((client.name, client.home) for client in plan.clients)
            setups[case.family].add((found.nodes, found.copies, clients, plan.cpu_share))
            tolerated[case.family].add(found.failures)
        if not setups["leader"]:  # it compares leaderless setups
            assert experiment.name in ("limits", "five", "repair")
            continue
        assert setups["leaderless"] <= setups["leader"], experiment.name
        assert tolerated["leader"] & tolerated["leaderless"]


@pytest.mark.long
def test_the_refusal_of_five_copies_suggests_what_gives_every_variant_five(monkeypatch, tmp_path):
    command = "simulate", "conflicts", "--full", "--set", "leaderless.dynamo.n=5", "--out", tmp_path
    refused = invoke(*command)
    assert refused.exit_code == 2
    planned = []

    def plan_only(report, *arguments):
        planned.extend(report.cases)
        raise SystemExit(0)

    monkeypatch.setattr(SetupReport, "execute_first_page", plan_only)
    assert invoke(*command, *refused.stderr.partition("add")[2].split()).exit_code == 0
    assert len(needed(planned)) == len(planned_cases("conflicts"))
    for case in needed(planned):
        assert redundancy(case.scenario.plan, case.family).copies == 5, case.id
        assert not any(note_texts(each.plan.notes, "partition-sides") for each in case.choices)


@pytest.mark.long
@pytest.mark.parametrize("name", ["quick", "comparison", "failover"])
def test_no_baseline_keeps_blind_writes_to_shared_keys_as_siblings(name):
    for case in planned_cases(name):
        plan = case.scenario.plan
        if describe_setup(plan, case.family)["conflicts"] == "siblings":
            is_deliberate = case.experiment in ("writers", "ledger")
            assert is_deliberate or plan.workload.keys.pick == "own", case.id


@pytest.mark.long
def test_a_protocol_without_settings_runs_every_quick_variant_that_needs_none():
    cases = plan_suite(shipped_suite("quick"), leaderless="tests.support.abd:backend")
    skipped = {case.id for case in cases if case.generic or not case.runs}
    with_quorums = {case.id for case in cases if case.id.endswith(("one", "one-plain"))}
    assert skipped - {"writers.siblings", "writers.lww"} == with_quorums


@pytest.mark.long
def test_a_suite_refuses_only_the_unused_settings_that_the_user_gave():
    suite = part_of_suite("quick", ["wan"])
    request = Request("", False, {}, ["workload.keys.count=30"])
    refuse_ineffective_overrides(request, plan_cases(suite, request))
    request = Request("", False, {}, ["leaderless.epaxos.heartbeat=1s"])
    with pytest.raises(ConfigError, match=r"leaderless\.epaxos\.heartbeat"):
        refuse_ineffective_overrides(request, plan_cases(suite, request))


@pytest.mark.long
def test_a_violation_of_linearizability_has_the_cause_of_its_runs(tmp_path):
    of = ["partition.leader", "writers.siblings", "partition.one"]
    results = run_suite(part_of_suite("quick", of), tmp_path, seeds=[1])
    rows = [
        {"label": "Writes", "metric": "acknowledged-writes", "of": of},
        {"label": "Linearizable", "metric": "linearizability", "draw": "check"},
    ]
    chart = ChartTable(kind="grid", column=[{"title": each} for each in of], row=rows)
    _, (_, cells) = plan_grid(chart, results).rows
    causes = [[cause.text for cause in cell.details.values()] for cell in cells]
    assert causes == [[], ["siblings"], ["stale reads"]]
    printed = printed_table(chart, results)
    assert any(line.split()[-3:] == ["siblings", "stale", "reads"] for line in printed)


def test_the_readme_and_the_manual_show_the_stored_results():
    for page, text in render_pages(read_stored()).items():
        assert page.read_text(encoding="utf-8") == text


def test_every_claim_has_a_counter_experiment_and_a_setting_that_changes_its_verdict(claims):
    assert all(counter.evidence for claim in claims for counter in claim.counter)
    assert all(claim.counter for claim in claims)
    assert len(claims) == len(OTHER_VERDICT)
    assert all(
        claim.text.startswith(start) for claim, start in zip(claims, OTHER_VERDICT, strict=True)
    )


@pytest.mark.long
@pytest.mark.core_cases("A leader gives")
@pytest.mark.parametrize("start", OTHER_VERDICT)
def test_a_setting_changes_the_verdict(start, claims, tmp_path):
    claim = dict(zip(OTHER_VERDICT, claims, strict=True))[start]
    published = read_stored()["simulated_verdicts"][claim.text]
    needed = [r.case_id for text in claim.holds for r in parse_condition(text).references]
    results = run_suite(part_of_suite("comparison", needed), tmp_path, OTHER_VERDICT[start], [1])
    outcome = judge_claim(claim.model_copy(update={"counter": []}), results).outcome
    assert outcome is (Outcome.HELD if "Did not hold" in published else Outcome.DID_NOT_HOLD)


@pytest.mark.long
@pytest.mark.parametrize(
    ("systems", "kept", "left_out"),
    [
        ({"leaderless": "epaxos"}, "Without a leader, a failing", "If W + R"),
        ({"leaderless": "like:cassandra"}, "If W + R", None),
        ({"leader": "sharded"}, "Reads from followers", "A leader is a write"),
        ({"leader": "multi_leader"}, "If W + R", "With a leader, no update"),
    ],
)
def test_a_system_is_tested_only_against_claims_about_its_design(systems, kept, left_out, claims):
    suite = part_of_suite("comparison", ["steady"])
    results = start_results(suite, Request("", False, {}), plan_suite(suite, **systems))
    texts = [claim.text for claim in claims_about_the_systems(claims, results)]
    assert any(text.startswith(kept) for text in texts)
    assert left_out is None or not any(text.startswith(left_out) for text in texts)


@pytest.mark.long
@pytest.mark.core_cases("regions.raft")
@pytest.mark.parametrize("case_id", ["designs.raft", "regions.raft"])
def test_the_leader_is_in_each_region_twice(case_id, tmp_path):
    runs = (
        run_suite(part_of_suite("comparison", [case_id]), tmp_path, seeds=[1]).series[case_id].runs
    )
    assert sorted(run.side.leader_regions[0] for run in runs) == sorted(
        ["eu-west", "us-east", "us-west"] * 2
    )


@pytest.mark.extended
@pytest.mark.parametrize("variant", ["raft", "dynamo"])
def test_the_crash_under_load_runs_at_80_percent_of_the_capacity(variant):
    source = f"crash-under-load:{variant}"
    saturating = ["fault=[]", 'workload.arrival={kind="closed",think="0s"}', "run.duration=2500ms"]
    rows = api.sweep(
        api.load_scenario(source, saturating), {"workload.clients": [24, 48, 96]}, workers=1
    )
    rate = api.load_scenario(source).plan.workload.arrival.rate_per_s
    assert rate / max(row["throughput"] for row in rows) == pytest.approx(0.8, abs=0.03)


@pytest.mark.extended
def test_storing_every_write_on_every_node_gains_little(tmp_path):
    results = run_suite(part_of_suite("comparison", ["limits.everywhere7"]), tmp_path, seeds=[1, 2])
    series = results.series["limits.everywhere7"]
    # Real nodes gain 1.28 to 1.47. With a free store, the simulator would predict over 2.
    assert 1.2 < series.figure("ratio.throughput").median.value < 1.5
    assert metric_value(series.runs[0].side, "writes-acknowledged") == 1


@pytest.mark.parametrize("name", ["quick", "comparison", "failover", "conflicts", "capacity"])
def test_every_value_that_a_claim_may_show_has_a_label(name):
    claims = [claim for section in shipped_suite(name).section for claim in section.claim]
    conditions = [text for c in claims for each in (c, *c.counter) for text in each.holds]
    metrics = {each.metric for text in conditions for each in parse_condition(text).references}
    assert [metric for metric in metrics if metric_label(metric) == metric] == []
