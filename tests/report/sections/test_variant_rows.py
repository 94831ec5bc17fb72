"""Variants and sweeps: their labels, their tables, and their metrics in CSV and SQL."""

import csv
import io
import sqlite3
from contextlib import closing

import pytest

from replication import api
from replication.batch import sweeps
from replication.history.files import read_history
from replication.plan.outline import outline_setup
from replication.protocol import Family
from replication.report.labels.run_setup import describe_setup
from replication.report.labels.variants import columns_of
from replication.report.pages import summary
from replication.report.pages.spreadsheet import as_csv
from tests.support import reports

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
    return api.simulate_each(planned(folder, BASE + VARIANTS), runs=folder, workers=1)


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
        assert describe_setup(*shown).endswith(
            "Follower isolated at 0.2 s for 0.5 s (clients on both sides)."
        )


@pytest.mark.long
@pytest.mark.parametrize(("home", "clients"), [("n1", "all"), ("n2", "no")])
def test_the_setup_says_whether_clients_are_isolated(tmp_path, home, clients):
    overrides = ["fault[1].target=n1", f'workload.placement=["{home}"]', "run.side=leaderless"]
    [run] = api.simulate_each(planned(tmp_path, BASE, None, overrides), runs=None, workers=1)
    assert describe_setup(run).endswith(f"({clients} clients on the isolated side).")


@pytest.mark.long
def test_variants_separate_the_failures_of_the_two_sides(runs, folder):
    shown = reports.columns_of(summary.impact_tables(runs)[-1])
    row = shown[""].index("Dynamo")
    history = read_history(folder / runs[1].folder / "leaderless")
    [isolated] = history.faults[0].nodes
    failed = [op for op in history.operations if not op.kind.is_write and op.outcome != "ok"]
    assert {history.clients[op.client] for op in failed} == {isolated}
    assert shown["failed reads minority side"][row].startswith(f"{len(failed)} of ")
    assert shown["failed reads majority side"][row].startswith("0 of ")


@pytest.mark.long
def test_rows_have_the_figures_of_the_columns(runs):
    def cells(tables):
        texts = (text for table in tables for row in table.rows for text in row[1:])
        return sorted(filter(None, (repr(text) for text in texts if text)))

    as_rows = summary.impact_tables(runs, lambda table: False)
    assert len(as_rows) > 2
    assert cells(as_rows) == cells(summary.impact_tables(runs, lambda table: True))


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
@pytest.mark.parametrize("metric", ["failed-writes", "failed-operations"])
def test_a_met_limit_on_definite_failures_names_the_timeouts_that_it_ignores(tmp_path, metric):
    text = BASE + f'expect = [{{ side = "leader", measure = "{metric}", below = 1000 }}]'
    overrides = ["run.side=leader", "workload.read_before_write=false", "fault[1].kind=pause"]
    for target, has_timeouts in (("leader", True), ("follower", False)):
        chosen = planned(tmp_path, text, None, [*overrides, f"fault[1].target={target}"])
        [run] = api.simulate_each(chosen, runs=None, workers=1)
        for output in (reports.terminal(run), reports.markdown(run)):
            assert ("leaves out" in output and "unserved-writes" in output) is has_timeouts


@pytest.mark.long
@pytest.mark.parametrize(("method", "is_warned"), [("put", True), ("compare-and-set", False)])
def test_compare_and_set_rules_out_lost_updates(tmp_path, method, is_warned):
    overrides = [
        *('measures=["lost-updates"]', "fault=[]", "run.side=leaderless", "versions=lww"),
        *("workload.keys.count=5000", f"workload.update.leaderless={method}"),
    ]
    [run] = api.simulate_each(planned(tmp_path, BASE, None, overrides), runs=None, workers=1)
    assert ("no guarantee rules them out" in reports.terminal(run, width=100)) is is_warned


@pytest.mark.parametrize(
    ("overrides", "is_named"),
    [([], True), (["workload.route=plain"], False), (["fault[1].target=all"], False)],
)
def test_the_setup_says_that_clients_avoid_a_slow_node(tmp_path, overrides, is_named):
    delay = ["fault[1].kind=delay", "fault[1].delay=100ms"]
    [run] = planned(tmp_path, BASE, None, [*delay, *overrides])
    assert ("avoid a slow node" in outline_setup(run.scenario.plan)) is is_named


def test_the_default_threshold_of_a_slow_request_is_below_the_timeout(tmp_path):
    overrides = ['cluster.regions=["Virginia","Frankfurt","Tokyo"]', "run.operation_timeout=1s"]
    [run] = planned(tmp_path, BASE, None, overrides)
    assert run.scenario.plan.timing.slow_request_ns == 500_000_000


def test_the_setup_counts_only_the_keys_that_clients_own(tmp_path):
    [run] = planned(tmp_path, BASE, None, ["workload.keys.pick=own", "workload.clients=4"])
    assert ", 4 keys" in outline_setup(run.scenario.plan)


@pytest.mark.parametrize("is_assumed", [True, False])
def test_the_setup_names_a_cpu_cost_that_the_scenario_assumes(tmp_path, is_assumed):
    overrides = ["simulation.processor.request=3ms"] if is_assumed else []
    [run] = planned(tmp_path, BASE, None, overrides)
    assert ("assumed 3 ms of CPU" in outline_setup(run.scenario.plan)) is is_assumed
