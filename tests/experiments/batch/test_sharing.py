"""Variants that share a side get the results that each would get if it ran alone."""

import csv
import json
import sqlite3
from contextlib import closing
from pathlib import Path
from random import Random
from xml.etree import ElementTree

import pytest
from click.testing import CliRunner

from replication import api
from replication.analysis.shared_sides import fold_shared_sides
from replication.checker.findings import worst_verdict
from replication.cli import main
from replication.experiments.batch import sweeps
from replication.experiments.batch.execute import Batch
from replication.plan.units import toml_value
from replication.protocol import Family
from replication.report.labels.variants import columns_of
from replication.report.pages.spreadsheet import as_csv
from replication.report.storage.run_directory import read_all_findings

BOTH = tuple(Family)
BASE = """
run = { duration = "600ms", warmup = "0s", settle = "1s" }
cluster.nodes = 3
workload = { arrival = { kind = "open", rate = "40/s" }, read_before_write = true }
"""
SETTINGS = [
    [],
    ["w=1"],
    ["workload.consistency.leaderless.get=one"],
    ["workload.consistency.leader.get=local"],
    ["workload.update.leader=compare-and-set"],
    ["cluster.nodes=5"],
    ["run.side=leader"],
]
FAULTS = [
    "",
    'fault = [{ kind = "pause", target = "n2", at = "200ms", for = "200ms" }]',
    'fault = [{ kind = "pause", target = "n2", at = "200ms", for = "200ms", side = "leader" }]',
]
EXPECTATIONS = [
    {"measure": "write-p50", "below": "1us"},
    {"measure": "write-p50", "below": "1s"},
    {"check": "durability", "verdict": "valid"},
    {"check": "durability", "verdict": "violated"},
]
TOO_SLOW = 'expect=[{ side = "leader", measure = "read-p50", below = "1us" }]'


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    return tmp_path


def write_scenario(variants: dict[str, list[str]], fault: str = "") -> str:
    tables = [{"name": name, "set": settings} for name, settings in variants.items()]
    Path("mine.toml").write_text(f"{BASE}{fault}\nvariant = {toml_value(tables)}")
    return "mine.toml"


def simulate(source: str, *, control: bool = False):
    variants = sweeps.expand_variants(source, (), {}, BOTH)
    planned = sweeps.plan_runs("simulate", BOTH, variants)
    planned += sweeps.plan_control_runs(planned) if control else []
    return Batch(None, 1).execute_sweep(planned)[0]


@pytest.mark.long
@pytest.mark.core_cases("0", "1", "2")
@pytest.mark.parametrize("seed", range(8))
def test_sharing_changes_no_verdict_row_or_expectation(seed):
    rng, variants = Random(seed), {}
    for name in "abcd":
        expected = [
            {"side": rng.choice(BOTH).value, **each} for each in rng.sample(EXPECTATIONS, 2)
        ]
        variants[name] = [
            *rng.choice(SETTINGS),
            f"expect={toml_value(expected[: rng.randrange(3)])}",
        ]
    source, control = write_scenario(variants, rng.choice(FAULTS)), rng.random() < 0.5
    together = simulate(source, control=control)
    alone = [run for name in variants for run in simulate(f"{source}:{name}", control=control)]
    assert as_csv(together) == as_csv(alone)
    for shared, own in zip(together, alone, strict=True):
        assert (shared.verdict, shared.expectations) == (own.verdict, own.expectations)
    summarized = fold_shared_sides(together)
    assert worst_verdict(r.verdict for r in summarized) == worst_verdict(r.verdict for r in alone)


@pytest.mark.long
@pytest.mark.parametrize("settings", [["w=3"], []], ids=["one side", "both sides"])
def test_every_output_has_the_shared_side_and_its_expectation(settings, folder):
    source = write_scenario({"first": [], "second": [*settings, TOO_SLOW]})
    result = CliRunner().invoke(main, ["simulate", source, "--format", "csv", "--workers", "1"])
    wanted = [(f"mine:{name}", side) for name in ("first", "second") for side in BOTH]
    rows = csv.DictReader(result.stdout.splitlines())
    assert (result.exit_code, [(row["scenario"], row["side"]) for row in rows]) == (1, wanted)

    with closing(sqlite3.connect("runs/results.db")) as database:
        assert database.execute("SELECT count(*) FROM sides").fetchall() == [(4,)]
        assert database.execute("SELECT verdict FROM expectations").fetchall() == [("violated",)]
    [second] = folder.glob("runs/*-mine-second-1")
    suites = ElementTree.parse(second / "junit.xml").getroot()
    assert [suite.get("failures") for suite in suites] == ["1", "0"]
    assert api.check_run(second).verdict == "violated"
    shown = fold_shared_sides(read_all_findings((folder / "runs/latest").resolve()))
    assert [column.series.family for column in columns_of(shown)].count("leader") == 1
    assert [each.verdict for run in shown for each in run.expectations] == ["violated"]


@pytest.mark.long
def test_a_report_from_python_has_every_row_and_the_worst_verdict():
    report = api.simulate(write_scenario({"first": [], "second": ["r=1", TOO_SLOW]}))
    assert (report.verdict, len(report.rows)) == ("violated", 4)


@pytest.mark.long
def test_variants_that_only_repeat_one_run_are_still_one_result(folder):
    source = write_scenario({"first": [], "second": ["w=3"]})
    arguments = ["simulate", source, "--side", "leader", "--format", "json"]
    assert json.loads(CliRunner().invoke(main, arguments).stdout)["name"] == "mine:first"
    assert api.check_run(folder / "runs/latest").name == "mine:first"


def test_a_fault_is_pinned_to_a_node_of_the_variants_own_leader_based_side():
    values = {"w": [1, 2], "cluster.nodes": [7, 3]}
    variants = sweeps.expand_variants("leader-pause", (), values, BOTH)
    runs = sweeps.plan_runs("simulate", BOTH, variants)
    assert runs[2].group == runs[0].group != runs[1].group == runs[3].group


def test_a_stated_route_keeps_a_model_from_sharing_its_run():
    variants = {"unstated": [], "stated": ["workload.route=follow"]}
    source = write_scenario(variants)
    planned = sweeps.expand_variants(source, ["cluster.leader=like:zookeeper"], {}, BOTH)
    assert [dict(each.run_by) for each in planned][1] == {"leader": 1, "leaderless": 0}


@pytest.mark.long
def test_after_an_interruption_a_variant_has_the_sides_that_ran():
    def interrupt():
        raise KeyboardInterrupt

    source = write_scenario({"first": [], "second": ["w=3"], "third": [TOO_SLOW]})
    planned = sweeps.plan_runs("simulate", BOTH, sweeps.expand_variants(source, (), {}, BOTH))
    finished, interrupted = Batch(None, 1).execute_sweep(planned, interrupt)
    assert interrupted
    assert [(run.name, run.verdict) for run in finished] == [
        ("mine:first", "valid"),
        ("mine:third", "violated"),
    ]
