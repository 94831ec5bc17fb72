"""Variants and sweeps: their labels, their tables, and their metrics in CSV and SQL."""

import csv
import io
import sqlite3
from contextlib import closing
from dataclasses import replace

import pytest

from replication import api
from replication.analysis.metrics.control import control_run_name
from replication.analysis.metrics.lookup import format_metric, metric_value
from replication.analysis.shared_sides import fold_shared_sides
from replication.experiments.batch import sweeps
from replication.experiments.batch.execute import Batch
from replication.history.files import read_history
from replication.plan.model import Route
from replication.plan.outline import outline_setup
from replication.protocol import Family
from replication.report.documents.aligned_table import lay_out
from replication.report.documents.model import Table
from replication.report.labels.variants import columns_of
from replication.report.pages import summary
from replication.report.pages.spreadsheet import as_csv
from replication.report.pages.terminal_summary import short_summary
from replication.report.sections.variant_table import variant_tables
from tests.support import reports
from tests.support.findings_sample import derive, leader_crash
from tests.support.recount import recount_requests
from tests.support.shortcuts import simulate_each

BASE = """
measures = ["fault1-write-p50", "writes.p90_ms"]
run = { duration = "900ms", warmup = "0s", settle = "200ms", operation_timeout = "200ms" }
cluster.nodes = 3
workload = { arrival = { kind = "open", rate = "60/s" }, mix.put = 1, read_before_write = true }
fault = [{ kind = "partition", target = "follower", at = "200ms", for = "500ms" }]
"""
VARIANTS = """
variant = [
  { name = "one", set = ["w=1"] },
  { name = "two", set = ["w=2"] },
  { name = "compared", set = ["w=2", "workload.update.leader=compare-and-set"] },
]
"""


def planned(folder, text, values=None, overrides=()):
    path = folder / "mine.toml"
    path.write_text(text)
    variants = sweeps.expand_variants(str(path), overrides, values or {}, tuple(Family))
    return sweeps.plan_runs("simulate", tuple(Family), variants)


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("variants")


@pytest.fixture(scope="module")
def runs(folder):
    return simulate_each(planned(folder, BASE + VARIANTS), runs=folder, workers=1)


@pytest.mark.long
def test_a_label_names_only_what_differs_on_its_side(runs):
    names = {column.series.name for column in columns_of(runs)}
    assert names == {"Raft", "Raft, compared", "Dynamo, one", "Dynamo"}


def test_a_side_that_a_sweep_shares_is_labelled_with_its_own_settings(tmp_path):
    runs = planned(tmp_path, BASE, {"w": [1, 2], "cluster.nodes": [3, 5]})
    labels = [run.scenario.plan.side_labels.get("leader") for run in runs]
    assert labels == ["nodes=3", "nodes=5", None, None]


@pytest.mark.long
def test_a_fault_keeps_its_name_in_a_variant_whose_target_is_pinned(runs):
    assert "fault[1].target" in runs[1].again
    for shown in (runs, [runs[0], api.analyse(runs[1].folder)]):
        assert reports.setup_of(*shown)["Faults"] == (
            "follower is isolated at 0.2 s for 0.5 s (clients on both sides)"
        )


@pytest.mark.long
@pytest.mark.parametrize(("home", "clients"), [("n1", "all"), ("n2", "no")])
def test_the_setup_says_whether_clients_are_isolated(tmp_path, home, clients):
    overrides = ["fault[1].target=n1", f'workload.placement=["{home}"]', "run.side=leaderless"]
    [run] = simulate_each(planned(tmp_path, BASE, None, overrides), runs=None, workers=1)
    assert reports.setup_of(run)["Faults"].endswith(f"({clients} clients on the isolated side)")


@pytest.mark.long
def test_variants_separate_the_failures_of_the_two_sides(runs, folder):
    shown = reports.figures_of(summary.main_table(runs))
    column = [column.series.name for column in columns_of(runs)].index("Dynamo")
    history = read_history(folder / runs[1].folder / "leaderless")
    [isolated] = history.faults[0].nodes
    failed = [request.operation for request in recount_requests(history) if request.has_failed]
    assert all(op.kind.is_write for op in failed)
    assert {history.clients[op.client] for op in failed} == {isolated}
    assert shown["Fault 1 / clients of the minority / writes failed"][column].startswith(
        f"{len(failed)} of "
    )
    assert shown["Fault 1 / clients of the majority / writes failed"][column].startswith("0 of ")


@pytest.mark.long
def test_rows_have_the_figures_of_the_columns(runs):
    as_rows, *_, as_columns = variant_tables(summary.compared_columns(runs), runs[0].measures, [])
    by_variant = [tuple(cells) for cells in reports.figures_of(as_rows).values()]
    assert len(by_variant) == 4
    assert by_variant == [*zip(*reports.figures_of(as_columns).values(), strict=True)]


@pytest.mark.long
def test_the_measures_of_a_scenario_are_in_csv_and_sql(runs, folder):
    first = next(csv.DictReader(io.StringIO(as_csv(runs))))
    assert [*first][-2:] == ["fault1-write-p50", "writes.p90_ms"]
    assert first["fault1-write-p50"] == first["fault-write-p50"] != ""
    query = "SELECT DISTINCT value FROM measures WHERE run LIKE '%-one-1' AND side = ? AND name = ?"
    with closing(sqlite3.connect(folder / "results.db")) as database:
        for name in ("fault1-write-p50", "writes.p90_ms"):
            [(value,)] = database.execute(query, [first["side"], name])
            assert value == pytest.approx(float(first[name]))


@pytest.mark.long
@pytest.mark.parametrize(("method", "is_warned"), [("put", True), ("compare-and-set", False)])
def test_compare_and_set_rules_out_lost_updates(tmp_path, method, is_warned):
    overrides = [
        *('measures=["lost-updates"]', "fault=[]", "run.side=leaderless", "versions=lww"),
        *("workload.keys.count=5000", f"workload.update.leaderless={method}"),
    ]
    [run] = simulate_each(planned(tmp_path, BASE, None, overrides), runs=None, workers=1)
    assert ("no guarantee rules them out" in reports.terminal(run, width=100)) is is_warned


def test_the_setup_tells_apart_clients_that_treat_a_slow_node_differently(tmp_path):
    routing = {}
    for route in Route:
        [run] = planned(tmp_path, BASE, None, [f"workload.route={route.value}"])
        routing[route] = outline_setup(run.scenario.plan).routing
    assert routing.pop(Route.TOKEN_AWARE) == routing[Route.FOLLOW]
    assert len({*routing.values()} - {""}) == len(routing)


def test_the_default_threshold_of_a_slow_request_is_below_the_timeout(tmp_path):
    overrides = ['cluster.regions=["Virginia","Frankfurt","Tokyo"]', "run.operation_timeout=1s"]
    [run] = planned(tmp_path, BASE, None, overrides)
    assert run.scenario.plan.timing.slow_request_ns == 500_000_000


def test_the_setup_counts_only_the_keys_that_clients_own(tmp_path):
    [run] = planned(tmp_path, BASE, None, ["workload.keys.pick=own", "workload.clients=4"])
    assert "4 keys" in outline_setup(run.scenario.plan).clients


@pytest.mark.parametrize("is_assumed", [True, False])
def test_the_setup_names_a_cpu_cost_that_the_scenario_assumes(tmp_path, is_assumed):
    overrides = ["simulation.processor.request=3ms"] if is_assumed else []
    [run] = planned(tmp_path, BASE, None, overrides)
    assert (
        "assumed 3 ms of CPU" in " ".join(outline_setup(run.scenario.plan).cluster)
    ) is is_assumed


def sample_runs(names, sides=("leader",), seeds=(1,), measures=("write-outage",)):
    """Return a run for each variant and seed, in which no request failed."""
    runs = []
    for name in names:
        for seed in seeds:
            run = replace(leader_crash(), name=f"demo:{name}", seed=seed, measures=[*measures])
            run.sides = {side: run.sides[side] for side in sides}
            for side in run.sides.values():
                for group in side.availability.values():
                    group.unserved = 0
                derive(side, "requests")
            runs.append(run)
    return runs


@pytest.mark.parametrize(("count", "has_rows"), [(4, False), (5, True)])
def test_more_than_four_columns_become_rows(count, has_rows):
    assert summary.has_many_columns(sample_runs("abcde"[:count])) is has_rows


def test_the_variants_of_a_system_stand_together_below_its_name():
    table = summary.variant_table(sample_runs("abc", ("leader", "leaderless")))
    systems = ["Raft", "Dynamo-style"]
    assert reports.headings_of(table) == systems
    assert [*reports.figures_of(table)] == [f"{s} / {name}" for s in systems for name in "abc"]


def test_a_sweep_names_its_setting_once_and_is_one_table():
    values = ["151ms", "155ms", "200ms", "300ms", "1s"]
    names = [f"election_timeout_max={value}" for value in values]
    table = summary.variant_table(sample_runs(names))
    assert table.columns[0] == "election_timeout_max"
    assert [*reports.figures_of(table)] == [f"Raft / {value}" for value in values]
    assert len(lay_out(table, 80)) == 1


@pytest.mark.parametrize("measures", [(), ("write-outage",)])
def test_a_sweep_of_two_settings_keeps_its_latencies(measures):
    runs = sample_runs([f"w={w} nodes={n}" for w in "123" for n in "35"], measures=measures)
    side = runs[0].sides["leader"]
    names = "write-outage", "write-p50", "read-p50"
    expected = [format_metric(name, metric_value(side, name)) for name in names]
    assert [*reports.figures_of(summary.variant_table(runs)).values()] == [expected] * 6


def test_only_the_kinds_of_request_that_failed_have_a_column():
    runs = sample_runs("abcde")
    runs[3].sides["leader"].availability["reads"].unserved = 12
    derive(runs[3].sides["leader"], "requests")
    table = summary.variant_table(runs)
    assert table.columns[1:] == ["longest write outage", "reads failed, of 1,904"]
    assert reports.figures_of(table)["Raft / d"] == ["347 ms", "12"]
    assert table.note.startswith("No write failed.")


def test_one_bad_seed_of_a_variant_has_a_row():
    runs = sample_runs("abcde", seeds=(1, 2, 3))
    bad = runs[4].sides["leader"]
    bad.availability["writes"].unserved = 40
    derive(bad, "requests")
    bad.availability["writes"].longest_outage_ns = 2_000_000_000
    shown = reports.figures_of(summary.variant_table(runs))
    assert shown["Raft / a (median and worst seed)"] == ["347 ms", "0"]
    assert shown["Raft / b (median of seeds)"] == ["347 ms", "0"]
    assert shown["Raft / b (median of seeds) / worst seed"] == ["2.00 s", "40"]
    assert len(shown) == 6


def test_a_variant_whose_run_failed_is_marked():
    runs = sample_runs("abcde")
    runs[1].sides["leader"].problems = ["n2 stopped responding"]
    cells = reports.columns_of(summary.variant_table(runs))["runs that failed"]
    assert cells[1:] == ["0 of 1", "1 of 1", "0 of 1", "0 of 1", "0 of 1"]


def test_the_control_of_a_shared_side_stands_below_it_in_a_sweep():
    runs = sample_runs(["w=1"], ("leader", "leaderless")) + sample_runs(["w=2"], ("leaderless",))
    for run in [*runs]:
        sides = {family: replace(side, control=True) for family, side in run.sides.items()}
        runs.append(replace(run, name=control_run_name(run.name), sides=sides))
    table = summary.variant_table(runs)
    assert (table.columns[0], reports.headings_of(table)) == ("w", ["Dynamo-style"])
    assert [*reports.figures_of(table)] == [
        *(f"Dynamo-style / {label}" for label in ("1", "1 (control)", "2", "2 (control)")),
        "Raft",
        "Raft / control",
    ]


def test_requests_that_waited_out_a_fault_are_not_passed_over_as_successes():
    fault = "fault=[{ kind = 'pause', target = 'all', at = '1s', for = '400ms' }]"
    settings = ["run.duration=2s", "run.warmup=0s", "cluster.nodes=3", fault, "expect=[]"]
    stalled = api.simulate(api.load_scenario("steady", settings), runs=None)
    runs = [replace(stalled, name=f"demo:{name}") for name in "abcde"]
    assert "answered only after a fault" in summary.variant_table(runs).note
    assert "answered only after" not in summary.variant_table(sample_runs("abcde")).note


def test_the_narrowest_form_has_a_sentence_for_a_column_that_is_mostly_zero():
    runs = sample_runs("abcde")
    runs[3].sides["leader"].availability["reads"].unserved = 12
    derive(runs[3].sides["leader"], "requests")
    *_, narrowest, _ = variant_tables(summary.compared_columns(runs), runs[0].measures, [])
    assert narrowest.columns[1:] == ["longest write outage"]
    assert narrowest.note.startswith("Reads failed, of 1,904: 12 with Raft (d), and otherwise 0.")


@pytest.mark.extended
@pytest.mark.parametrize("name", ["counters-and-sets", "single-fault", "quorum-table"])
def test_the_widest_built_in_scenarios_have_one_table_at_80_columns(name):
    variants = sweeps.expand_variants(name, [], {}, tuple(Family))
    planned = sweeps.plan_runs("simulate", tuple(Family), variants, [1])
    runs = fold_shared_sides(Batch(None, 1).execute_sweep(planned)[0])
    [table] = (block for block in short_summary(runs, [], 80) if isinstance(block, Table))
    assert len(lay_out(table, 80)) == 1
