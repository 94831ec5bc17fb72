"""Backward compatibility with the files of earlier releases; samples are in ``earlier/``.

Each folder is named after the commit that its files were written for, or by.
"""

import csv
import io
import json
import re
import runpy
import sqlite3
import sys
import tomllib
from contextlib import closing
from importlib import import_module
from pathlib import Path
from shutil import copy, copytree

import pytest
from click.testing import CliRunner

from leaderless.dynamo import DynamoSettings
from replication import api, compat, connect
from replication.analysis.analyse import analyse
from replication.analysis.findings import METRIC_DEFINITIONS
from replication.analysis.metrics.lookup import is_lower_bound, metric_value
from replication.backends.registry import load_backend
from replication.cli import main
from replication.errors import ConfigError, CorruptStore
from replication.history.files import read_history
from replication.host.store_format import MAGIC, recover_log
from replication.plan.load import read_plan
from replication.protocol import Family
from replication.report.storage.results_db import import_run
from replication.report.storage.run_directory import read_findings
from replication.simulation.execute import simulate
from replication.v1 import storage_pb2
from tests.support.harness.dynamo_cluster import SECOND, Cluster, compare_and_set
from tests.support.released_runs import digest

EARLIER = Path(__file__).parents[1] / "earlier"
FIRST = EARLIER / "4dae28d"
CARTS = {"4dae28d": "apples\npears\n"}  # ``kv put`` of later releases reads first
UNFITTED = EARLIER / "3f521462"  # the last release before the simulator's CPU costs were fitted
FITTED = EARLIER / "d679dd64"
WITH_COURSES = EARLIER / "3887bec4"  # the first release with course folders and a public client
INFERRED_LOSSES = EARLIER / "d32b3604"  # the last release whose nodes reported no versions
# Their samples were written with the public client.
WITH_CLIENT = [WITH_COURSES, EARLIER / "8971c842", INFERRED_LOSSES, EARLIER / "a057e501"]
WITH_CLIENT += [EARLIER / "6a8e9a7d", EARLIER / "b2d810d8", EARLIER / "f0377ba9"]
# The other releases have version 1.
STORED_DEFINITIONS = {"3f521462": 2, "d679dd64": 2, "3887bec4": 4, "8971c842": 5, "d32b3604": 6}
STORED_DEFINITIONS |= {"a057e501": 7, "6a8e9a7d": 8, "b2d810d8": 9, "f0377ba9": 10}
OTHER_PROTOCOLS = ("epaxos", "sharded", "primary_backup", "multi_leader")
ADDRESS = r"127\.0\.0\.1:\d+"
RELEASES = sorted(path for path in EARLIER.iterdir() if path.is_dir())


def run_command(*arguments: str | Path) -> str:
    """Run a command, assert that it succeeds, and return its output."""
    result = CliRunner().invoke(main, [str(argument) for argument in arguments])
    assert result.exit_code == 0, result.output
    return result.stdout


@pytest.fixture(params=RELEASES, ids=lambda release: release.name)
def release(request: pytest.FixtureRequest) -> Path:
    return Path(request.param)


@pytest.mark.long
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
        assert {name: side.verdict for name, side in found.sides.items()} == {
            "leader": "valid",
            "leaderless": "valid",
        }


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "metric"),
    [("power-loss", "lost-writes"), ("race", "lost-updates"), ("snapshot", "snapshot-time")],
)
def test_fresh_gives_a_miscounted_run_true_bounds(name: str, metric: str, tmp_path: Path) -> None:
    """The truth is that of the same run today. Its scenario is in ``course/13-losses``."""
    run = copytree(INFERRED_LOSSES / "recounted" / name, tmp_path / name)
    stored = read_findings(run).sides
    run_command("report", run)
    run_command("report", run, "--fresh")
    for family, side in read_findings(run).sides.items():
        again = simulate(read_plan(run / "plan.json"), Family(family)).history
        assert digest(again) == digest(read_history(run / family))
        truth, value = metric_value(analyse(again), metric), metric_value(side, metric)
        assert (metric_value(stored[family], metric) or 0) < truth
        assert value <= truth if is_lower_bound(side, metric) else value == truth
        assert value > 0 or name == "snapshot"


@pytest.mark.long
@pytest.mark.processes
@pytest.mark.parametrize("backend", ["raft", "dynamo"])
def test_cluster_recovers_the_data_of_an_earlier_release(
    release: Path, tmp_path: Path, backend: str
) -> None:
    """The nodes and settings are restored too, without being specified again."""
    copytree(release / "up" / backend, tmp_path / "up" / backend)
    out = ("--out", tmp_path)
    printed = run_command("up", backend, *out)
    try:
        assert f"{backend} is up: 1 node." in printed
        assert run_command("kv", "get", "color", *out) == "blue\n"
        if backend == "dynamo":
            assert run_command("kv", "get", "cart", *out) == CARTS.get(release.name, "pears\n")
        if release in WITH_CLIENT:
            assert_data_of_the_client(backend, printed)
    finally:
        run_command("down", *out)


@pytest.mark.long
@pytest.mark.processes
@pytest.mark.core_cases(
    *(
        f"{release}-{backend}"
        for release in ("3887bec4", "a057e501", "6a8e9a7d", "b2d810d8", "f0377ba9")
        for backend in OTHER_PROTOCOLS
    )
)
@pytest.mark.parametrize("backend", OTHER_PROTOCOLS)
@pytest.mark.parametrize("release", WITH_CLIENT, ids=lambda release: release.name)
def test_every_other_protocol_recovers_its_data(
    release: Path, backend: str, tmp_path: Path
) -> None:
    copytree(release / "up" / backend, tmp_path / "up" / backend)
    printed = run_command("up", backend, "--out", tmp_path)
    try:
        assert_data_of_the_client(backend, printed)
    finally:
        run_command("down", "--out", tmp_path)


def assert_data_of_the_client(backend: str, printed_by_up: str) -> None:
    """Two keys were overwritten, one was deleted, and the set has lost an element."""
    with connect(re.findall(ADDRESS, printed_by_up)[0]) as store:
        values = [store.get(key).values for key in ("color", "cart", "gone")]
        assert values == [[b"blue"], [b"pears"], []]
        if backend not in ("primary_backup", "multi_leader"):
            store.increment("visits")
            assert (store.get("visits").count, [*store.get("tags").elements]) == (8, [b"new"])


@pytest.mark.long
@pytest.mark.processes
@pytest.mark.core_cases("3887bec4-dynamo", "8971c842-raft")
@pytest.mark.parametrize("backend", ["raft", "dynamo", "epaxos"])
@pytest.mark.parametrize("release", WITH_CLIENT, ids=lambda release: release.name)
def test_a_released_application_runs(release, backend, tmp_path, monkeypatch, capsys) -> None:
    printed = run_command("up", backend, "--nodes", "3", "--out", tmp_path)
    try:
        monkeypatch.setattr(sys, "argv", ["", re.findall(ADDRESS, printed)[0]])
        runpy.run_path(str(release / "application.py"))
    finally:
        run_command("down", "--out", tmp_path)
    assert capsys.readouterr().out == "taken by b'ada'\n5 b'new'\n"


@pytest.mark.extended
@pytest.mark.processes
def test_raftos_recovers_the_data_of_3887bec4(tmp_path: Path) -> None:
    copytree(WITH_COURSES / "up/raftos", tmp_path / "up/raftos")
    run_command("up", "raftos", "--out", tmp_path)
    try:
        assert run_command("kv", "get", "color", "--out", tmp_path) == "blue\n"
    finally:
        run_command("down", "--out", tmp_path)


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
    path = tmp_path / "results.db"
    with closing(sqlite3.connect(path)) as database:
        database.executescript((release / "results.sql").read_text(encoding="utf-8"))
    return path


def test_a_stored_run_has_every_value_that_its_release_reported(
    release: Path, results: Path, tmp_path: Path
) -> None:
    query = "SELECT side, name, value FROM measures WHERE run = ?"
    with closing(sqlite3.connect(results)) as database:
        if "measures" not in {
            name for (name,) in database.execute("SELECT name FROM sqlite_master")
        }:
            return
        [(run,)] = database.execute("SELECT DISTINCT run FROM measures")
        reported = {(side, name): value for side, name, value in database.execute(query, [run])}
    import_run(tmp_path / "today.db", run, read_findings(release / "run"))
    with closing(sqlite3.connect(tmp_path / "today.db")) as database:
        today = {(side, name): value for side, name, value in database.execute(query, [run])}
    assert {key: today.get(key) for key in reported} == pytest.approx(reported)


@pytest.mark.long
def test_the_views_of_a_database_keep_its_runs(release: Path, results: Path) -> None:
    new = read_findings(release / "run")
    for _ in range(2):
        import_run(results, "new", new)
    with closing(sqlite3.connect(results)) as database:
        for view in ("comparison", "failover_report", "conflict_report"):
            rows = database.execute(f"SELECT count(*), count(DISTINCT run) FROM {view}")
            assert rows.fetchone() == (4, 2), view
        old, now = database.execute(
            "SELECT scenario, seed, write_p99_ms, stale_reads FROM comparison"
            " WHERE side = 'leader' ORDER BY run = 'new'"
        )
    assert old == now, "it is the same run"


@pytest.mark.long
def test_database_records_the_metric_definitions_of_each_run(
    release: Path, results: Path, tmp_path: Path
) -> None:
    import_run(results, "new", api.analyse(copytree(release / "run", tmp_path / "runs/run")))
    with closing(sqlite3.connect(results)) as database:
        for table in ("runs", "measures", "comparison", "failover_report", "conflict_report"):
            rows = database.execute(f"SELECT DISTINCT run = 'new', metric_definitions FROM {table}")
            stored = STORED_DEFINITIONS.get(release.name, 1)
            assert set(rows) == {(False, stored), (True, METRIC_DEFINITIONS)}, table


@pytest.mark.parametrize(
    "release", [UNFITTED, FITTED, *WITH_CLIENT], ids=lambda release: release.name
)
def test_new_csv_columns_go_at_the_end(release: Path, tmp_path: Path) -> None:
    """Scripts may select columns by position."""
    released = tomllib.loads((release / "csv_columns.toml").read_text(encoding="utf-8"))
    run = copytree(release / "run", tmp_path / "run")
    folders = {"run": run, "suite": copy_suite(release, tmp_path)}
    for kind, folder in folders.items():
        output = run_command("report", folder, "--format", "csv")
        columns = [*released[kind], *released["metrics"]]
        assert next(csv.reader(output.splitlines()))[: len(columns)] == columns, kind


def test_backend_and_metrics_of_the_first_release_still_work(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.syspath_prepend(str(FIRST))
    echo = ["cluster.leaderless=echo:backend", "leaderless.echo.tell_peers=true"]
    found = api.simulate(api.load_scenario(FIRST / "scenario.toml", echo), runs=tmp_path)
    assert found.sides["leaderless"].promise == "Nothing."
    assert found.sides["leaderless"].operations["ok"] > 0
    assert [expectation.verdict for expectation in found.expectations] == ["valid"] * 4


@pytest.mark.long
@pytest.mark.parametrize("release", [FITTED, *WITH_CLIENT], ids=lambda release: release.name)
def test_released_protocol_and_suite_run(
    release: Path, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    copy(release / "copies.py.txt", tmp_path / f"copies_{release.name}.py")
    monkeypatch.syspath_prepend(tmp_path)
    chosen = [f"cluster.leaderless=copies_{release.name}:backend"]
    found = api.simulate(api.load_scenario(release / "small.toml", chosen), runs=tmp_path)
    assert found.sides["leaderless"].operations["ok"] > 0
    assert found.sides["leaderless"].problems == []
    suite = release / "suite/tiny.toml"
    rows = run_command("simulate", suite, "--out", tmp_path, "--workers", "1", "--format", "json")
    assert [(row["variant"], row["lost-writes"]) for row in json.loads(rows)] == [("leader", 0)]


def test_stored_plan_can_be_read(release: Path) -> None:
    plan = read_plan(release / "run/plan.json")
    assert (plan.title, plan.seed) == ("Small", read_findings(release / "run").seed)


def copy_suite(release: Path, tmp_path: Path) -> Path:
    folder = copytree(release / "suite", tmp_path / "20261226T190703Z-tiny-1")
    stored = json.loads((folder / "suite.json").read_text(encoding="utf-8"))
    [run] = stored["cases"]["crash.leader"]["runs"]["simulated"]
    # The sample's run is stored under another name, because Git ignores folders named "runs".
    copytree(folder / "run", folder / "runs" / run)
    return folder


@pytest.mark.parametrize(
    ("release", "number"),
    [(UNFITTED, 1), (FITTED, 2), *zip(WITH_CLIENT, (4, 4, 4, 5, 6, 6, 6), strict=True)],
)
def test_report_opens_a_suite_of_an_earlier_format(
    release: Path, number: int, tmp_path: Path
) -> None:
    folder = copy_suite(release, tmp_path)
    stored = json.loads((folder / "suite.json").read_text(encoding="utf-8"))
    assert stored["format"] == number
    assert stored["suite"]["section"][0]["claim"][0]["text"] in run_command("report", folder)
    assert stored["suite"]["title"] in run_command("report", folder, "--format", "md")
    [row] = csv.DictReader(run_command("report", folder, "--format", "csv").splitlines())
    assert (row["experiment"], row["system"], row["verdict"]) == ("crash", "Raft", "valid")
    assert run_command("simulate", "--resume", folder) == run_command("report", folder)


@pytest.mark.long
@pytest.mark.parametrize(
    ("release", "is_complete"),
    [(UNFITTED, True), (FITTED, False), *((one, False) for one in WITH_CLIENT)],
)
def test_fresh_keeps_the_form_of_the_markdown_that_a_release_wrote(
    release: Path, is_complete: bool, tmp_path: Path
) -> None:
    folder = copy_suite(release, tmp_path)
    for _ in range(2):  # the first also upgrades suite.json
        run_command("report", folder, "--fresh")
        short, complete = (
            run_command("report", folder, "--format", "md", *full) for full in ((), ("--full",))
        )
        assert short != complete
        stored = (folder / "report.md").read_text(encoding="utf-8")
        assert stored == (complete if is_complete else short)


@pytest.mark.parametrize(
    "sample", [FITTED / "suite/interrupted.json", *sorted(EARLIER.glob("suite-*.json"))]
)
def test_interrupted_suite_of_another_version_gets_a_report_but_is_not_resumed(
    sample: Path, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    folder = tmp_path / "20261226T190703Z-tiny-1"
    folder.mkdir()
    copy(sample, folder / "suite.json")
    monkeypatch.chdir(FITTED / "suite")
    refused = CliRunner().invoke(main, ["simulate", "--resume", str(folder)])
    assert refused.exit_code == 2
    assert "the version of replication has changed" in " ".join(refused.stderr.split())
    assert CliRunner().invoke(main, ["report", str(folder)]).exit_code == 3
    assert (folder / "report.html").is_file()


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


def test_modules_that_moved_are_found_at_their_old_names() -> None:
    for old, new in compat.MODULES.items():
        module = import_module(new)
        assert import_module(old) is module
    namespace: dict[str, object] = {}
    exec("from replication.protocol import load_backend\nfrom replication import gate", namespace)
    assert namespace["load_backend"] is load_backend
    with pytest.raises(ModuleNotFoundError):
        import_module("replication.nothing")
