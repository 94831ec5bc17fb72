"""The data that earlier releases stored still opens. The samples are in ``tests/earlier``."""

import csv
import io
import json
import re
import sqlite3
from contextlib import closing
from pathlib import Path
from shutil import copytree

import pytest
from click.testing import CliRunner

from leaderless.dynamo import DynamoSettings
from replication import api, connect
from replication.analysis.findings import METRIC_DEFINITIONS
from replication.cli import main
from replication.errors import ConfigError, CorruptStore
from replication.experiments.fuzz.campaign import _priority_seeds
from replication.history.files import read_history
from replication.lab.grading.class_grades import Grade, write_grades
from replication.plan.load import read_plan
from replication.plan.metrics import find_metric
from replication.report.storage.results_db import has_only_own_tables, import_run
from replication.report.storage.run_directory import read_findings
from replication.running.host.store_format import MAGIC, recover_log
from replication.v1 import storage_pb2
from tests.support.earlier import (
    EARLIER,
    FIRST,
    LATEST,
    RELEASE_0_11,
    RELEASE_0_12,
    copy_suite,
    releases_with,
    restore_database,
)
from tests.support.harness.dynamo_cluster import SECOND, Cluster, compare_and_set

STORED_DEFINITIONS = {"4dae28d": 1, "daea6dd": 1, "187d8bcd": 10, "a8a04d62": 11}
CLUSTERS = sorted(path.parent for path in EARLIER.glob("*/up/*/spec.json"))
ADDRESS = r"127\.0\.0\.1:\d+"


def each_release_with(name: str) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("release", releases_with(name), ids=lambda path: path.name)


def run_command(*arguments: str | Path, exit_code: int = 0) -> str:
    """Run a command, assert its exit code, and return its output."""
    result = CliRunner().invoke(main, [str(argument) for argument in arguments])
    assert result.exit_code == exit_code, result.output
    return result.stdout


@pytest.mark.long
@each_release_with("run")
def test_stored_run_can_be_analysed_again(release: Path, tmp_path: Path) -> None:
    run = copytree(release / "run", tmp_path / "run")
    before = read_findings(run)
    again = api.analyse(run)
    for found in (before, again):
        assert found.title == "Small"
        assert found.question == "Does a run of an earlier release still open?"
        assert [expectation.words for expectation in found.expectations] == [
            "durability is valid"
        ] * 2
    for family in ("leader", "leaderless"):
        stored, analysed = before.sides[family], again.sides[family]
        assert stored.verdict == "valid"
        assert stored.operations.items() <= analysed.operations.items()
        # Unless the nodes reported their versions, a later write may hide a lost one.
        has_versions = read_history(run / family).version_graph is not None
        assert analysed.verdict == ("valid" if has_versions else "unknown")


@pytest.mark.long
@pytest.mark.processes
@pytest.mark.parametrize("sample", CLUSTERS, ids=lambda path: f"{path.parts[-3]}-{path.name}")
def test_cluster_recovers_the_data_of_an_earlier_release(sample: Path, tmp_path: Path) -> None:
    """The nodes and settings are restored too, without being specified again."""
    backend, out = sample.name, ("--out", tmp_path)
    copytree(sample, tmp_path / "up" / backend)
    printed = run_command("up", backend, *out)
    try:
        assert f"{backend} is up: {len([*sample.glob('n*')])} node" in printed
        assert run_command("kv", "get", "color", *out) == "blue\n"
        if sample == FIRST / "up/dynamo":
            assert run_command("kv", "get", "cart", *out) == "apples\npears\n"
        if FIRST not in sample.parents and backend != "raftos":
            assert_data_of_the_client(backend, printed)
    finally:
        run_command("down", *out)


def assert_data_of_the_client(backend: str, printed_by_up: str) -> None:
    """Two keys were overwritten, one was deleted, and the set has lost an element."""
    with connect(re.findall(ADDRESS, printed_by_up)[0]) as store:
        values = [store.get(key).values for key in ("color", "cart", "gone")]
        assert values == [[b"blue"], [b"pears"], []]
        if backend not in ("primary_backup", "multi_leader"):
            store.increment("visits")
            assert (store.get("visits").count, [*store.get("tags").elements]) == (8, [b"new"])


def test_dynamo_reads_every_kind_of_stored_value() -> None:
    """The sample has three disks; daea6dd wrote the same bytes."""
    stored = json.loads((FIRST / "disks.json").read_text(encoding="utf-8"))
    cluster = Cluster(DynamoSettings(anti_entropy_ns=0), members=tuple(stored))
    for node, spaces in stored.items():
        cluster.stop(node)
        cluster.disks[node].spaces = {
            space: {name.encode(): bytes.fromhex(value) for name, value in pairs.items()}
            for space, pairs in spaces.items()
        }
        cluster.start(node)
    cluster.run(SECOND)
    found = {key: cluster.read("n2", key, r=3).versions for key in stored["n1"]["kv"]}
    assert {key: [version.value for version in versions] for key, versions in found.items()} == {
        "siblings": [b"a1", b"b1"],
        "deleted": [b""],
        "counter": [b"24"],
        "set": [b"eggs,tea"],
        "swapped": [b"one"],
        "hinted": [b"a99"],
    }
    assert found["deleted"][0].tombstone
    assert cluster.stored_writes("n3", "hinted") == ["a99"], "the stored hint was delivered"
    for key in ("swapped", "proposed"):  # the second was accepted but never committed
        body = compare_and_set("b", 1, "one", "two")
        body.key = key
        assert isinstance(cluster.result("n3", body), storage_pb2.CompareAndSetResponse)


@pytest.fixture
def results(release: Path, tmp_path: Path) -> Path:
    return restore_database(release, tmp_path / "results.db")


def read_tables(path: Path) -> dict[str, list[dict[str, object]]]:
    with closing(sqlite3.connect(path)) as database:
        database.row_factory = sqlite3.Row
        names = database.execute("SELECT name FROM sqlite_master WHERE type = 'table'").fetchall()
        return {
            name: [*map(dict, database.execute(f'SELECT * FROM "{name}"'))] for (name,) in names
        }


@pytest.mark.long
@pytest.mark.parametrize(
    "release", [EARLIER / "daea6dd", RELEASE_0_11, RELEASE_0_12], ids=lambda path: path.name
)
def test_a_database_keeps_its_rows_and_a_stored_run_its_metrics(
    release: Path, results: Path
) -> None:
    before = read_tables(results)
    import_run(results, "new", read_findings(release / "run"))
    after = read_tables(results)
    assert has_only_own_tables(results)
    for name, rows in before.items():
        kept = [row for row in after[name] if row["run"] != "new"]
        assert [{key: row[key] for key in old} for old, row in zip(rows, kept, strict=True)] == rows
    values = {
        (row["side"], row["name"]): row["value"] for row in after["measures"] if row["run"] == "new"
    }
    reported = {(row["side"], row["name"]): row["value"] for row in before["measures"]}
    kept_metrics = {key for key in reported if find_metric(key[1])}
    assert len(kept_metrics) > 40
    assert {key: values.get(key) for key in kept_metrics} == pytest.approx(
        {key: reported[key] for key in kept_metrics}
    )


@pytest.mark.long
@each_release_with("results.sql")
def test_the_views_of_a_database_keep_its_runs(release: Path, results: Path) -> None:
    new = read_findings(release / "run")
    for _ in range(2):
        import_run(results, "new", new)
    with closing(sqlite3.connect(results)) as database:
        for view in ("comparison", "failover_report", "conflict_report"):
            rows = database.execute(f"SELECT count(*), count(DISTINCT run) FROM {view}")
            assert rows.fetchone() == (4, 2), view
        old, now = database.execute(
            "SELECT scenario, seed, write_p99_ms, stale_reads, throughput FROM comparison"
            " WHERE side = 'leader' ORDER BY run = 'new'"
        )
        unrecorded = "SELECT DISTINCT experiment, case_label, node_count, n, w, r FROM comparison"
        assert database.execute(unrecorded).fetchall() == [(None,) * 6]
    assert old == now, "it is the same run"
    assert now[-1] == new.sides["leader"].throughput_per_s > 0


def test_a_database_of_format_8_keeps_the_figures_of_its_page(tmp_path: Path) -> None:
    path = tmp_path / "results.db"
    with closing(sqlite3.connect(path)) as database:
        database.executescript((EARLIER / "results-8.sql").read_text(encoding="utf-8"))
    import_run(path, "new", read_findings(RELEASE_0_12 / "run"))
    assert has_only_own_tables(path)
    with closing(sqlite3.connect(path)) as database:
        query = "SELECT column_title, run_kind, cell_verdict FROM page_figures"
        query += " JOIN comparison USING (run) WHERE figure = 'write-outage' AND NOT control"
        assert database.execute(query).fetchall() == [("Raft", "whole run", "violated")]


def test_a_database_of_format_7_keeps_the_cases_of_its_runs(tmp_path: Path) -> None:
    path = tmp_path / "results.db"
    with closing(sqlite3.connect(path)) as database:
        database.executescript((EARLIER / "results-7.sql").read_text(encoding="utf-8"))
    import_run(path, "new", read_findings(RELEASE_0_12 / "run"))
    assert has_only_own_tables(path)
    with closing(sqlite3.connect(path)) as database:
        query = (
            "SELECT experiment, case_label, node_count, n, w, r FROM comparison WHERE run != 'new'"
        )
        assert database.execute(query).fetchall() == [("crash", "W=2", 3, 3, 2, 2)]


@pytest.mark.long
@each_release_with("results.sql")
def test_database_records_the_metric_definitions_of_each_run(
    release: Path, results: Path, tmp_path: Path
) -> None:
    import_run(results, "new", api.analyse(copytree(release / "run", tmp_path / "runs/run")))
    with closing(sqlite3.connect(results)) as database:
        for table in ("runs", "measures", "comparison", "failover_report", "conflict_report"):
            rows = database.execute(f"SELECT DISTINCT run = 'new', metric_definitions FROM {table}")
            stored = STORED_DEFINITIONS[release.name]
            assert set(rows) == {(False, stored), (True, METRIC_DEFINITIONS)}, table


@pytest.mark.parametrize("kind", ["run", "suite", "grades"])
def test_new_csv_columns_go_at_the_end(kind: str, tmp_path: Path) -> None:
    """Scripts may select columns by position."""
    if kind == "grades":
        output = write_grades(tmp_path, [Grade("ada", points=(1, 2))]).read_text("utf-8-sig")
    else:
        folder = (
            RELEASE_0_12 / "run" if kind == "run" else copy_suite(RELEASE_0_11 / "suite", tmp_path)
        )
        output = run_command("report", folder, "--format", "csv")
    [released] = csv.reader((LATEST / f"{kind}.csv").read_text(encoding="utf-8").splitlines())
    assert next(csv.reader(output.splitlines()))[: len(released)] == released


def test_a_campaign_passes_its_seeds_on_to_the_next() -> None:
    assert len(_priority_seeds(RELEASE_0_11 / "campaign.jsonl")) > 0


@each_release_with("run")
def test_stored_plan_can_be_read(release: Path) -> None:
    plan = read_plan(release / "run/plan.json")
    assert (plan.title, plan.seed) == ("Small", read_findings(release / "run").seed)


def test_files_of_a_later_release_are_rejected_with_their_format(tmp_path: Path) -> None:
    run = copytree(FIRST / "run", tmp_path / "run")
    for name, form in (("findings.json", 1), ("leader/history.jsonl", 1)):
        text = (run / name).read_text(encoding="utf-8")
        later = text.replace(f'"format":{form}', '"format":9', 1)
        (run / name).write_text(later, encoding="utf-8")
    for read in (read_findings, api.check_run):
        with pytest.raises(ConfigError, match="written by a newer version in format 9"):
            read(run)
    with pytest.raises(CorruptStore, match="written by a newer version in format 9"):
        recover_log(io.BytesIO(MAGIC[:-1] + b"\x09" + bytes(range(20))))
