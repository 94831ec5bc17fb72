"""results.db: tables, views, and repeated and concurrent imports."""

import sqlite3
import threading
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.findings import ConsistencyLevelResult, RunFindings, Verdict
from replication.analysis.records.capacity import Capacity, Limit
from replication.analysis.records.data import StaleRead, UnacknowledgedWrite
from replication.analysis.records.service import (
    Gossip,
    GossipUpdate,
    Handoff,
    LeasePeriod,
    MemberChange,
    PartitionSide,
    Percentiles,
    Region,
    SnapshotInstall,
    SplitBrain,
    StandbyEvent,
)
from replication.errors import ConfigError
from replication.history import HostReport
from replication.history.load_slices import LoadSlice, SlicedLoad
from replication.history.load_steps import LatencyObjective, LoadStep
from replication.plan.metrics import METRICS
from replication.report.storage import results_db
from replication.report.storage.results_db import SCHEMA_VERSION
from replication.wording.notes import Note
from tests.support import diagrams_sample
from tests.support import findings_sample as sample
from tests.support.histories import Script

RUN = "20261123T215503Z-leader-crash-7"


def query(path: Path, sql: str, *values: object) -> list[sqlite3.Row]:
    with closing(sqlite3.connect(path)) as connection:
        connection.row_factory = sqlite3.Row
        return list(connection.execute(sql, values))


def names(path: Path, kind: str) -> list[str]:
    return [row["name"] for row in query(path, "SELECT name FROM sqlite_master WHERE type=?", kind)]


def dump(path: Path) -> dict[str, list[str]]:
    return {
        table: sorted(str(tuple(row)) for row in query(path, f'SELECT * FROM "{table}"'))
        for table in names(path, "table")
    }


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "results.db"


def run_with_all_records() -> RunFindings:
    """Return a run that has a record of every kind."""
    run = sample.leader_crash()
    leader, leaderless = run.sides.values()
    origin_ns = leader.load_start_ns
    before, during = Percentiles(count=900, p99_ms=4.0), Percentiles(count=40, p99_ms=9.5)
    leader.failovers[0].by_side.append(PartitionSide("n1 and c1", 3, 4))
    leader.split_brains.append(
        SplitBrain("n1", 1, "n2", 2, origin_ns, origin_ns + 2_000_000, 7, 9, 1, ["c1:4"])
    )
    run.scenario_notes.append(Note("short-timeout", "A timeout is short.", side="leader"))
    leader.machine.hosts.append(HostReport("vm1", "192.0.2.1", 4, ["n1"]))
    step = LoadStep(100, 0, 9, 90, 0, 2, 5, 5, is_met=True)
    leader.capacity = Capacity(LatencyObjective(99, 50), 100, Limit.RATE_MAX, [step])
    load_slice = LoadSlice(8, 100, 20, 0, 2, 5)
    leader.slices = SlicedLoad([load_slice], [load_slice])
    leader.standbys.append(StandbyEvent("n1", 5, "n2 lags behind"))
    leader.leases.append(LeasePeriod("n2", 2, origin_ns + 5_000_000))
    leader.snapshots.append(SnapshotInstall(0, 9, 9, during, before, "n3", "n2", 40, 1000, 1200))
    leaderless.handoffs.append(Handoff(0, 9, 9, during, before, "n3", 30, 3000, 2, {"cap": 4}, 4))
    leaderless.member_changes.append(MemberChange(0, 9, 9, during, before, "n6 joined", 12, 3000))
    leaderless.regions.append(Region("us-east", 2, during, before))
    leaderless.gossip = Gossip(5, 10_000_000, 40, 1, 2.5, 4, 2.38, 1.05, 2.32)
    leaderless.gossip.spreads.append(GossipUpdate("n3", 2, 0, 4, 4))
    leaderless.ladder.rungs.append(ConsistencyLevelResult("causal", "Causal", Verdict.VALID))
    leaderless.staleness.worst.append(StaleRead(7, "c1", "k", "n1", 9, 3, ["c2:1"]))
    leaderless.conflicts.appeared.append(UnacknowledgedWrite("c1:9", "k", "fail", None, 4, 8))
    return run


def test_every_table_and_view_has_rows_and_each_belongs_to_a_side(path: Path) -> None:
    results_db.import_run(path, RUN, run_with_all_records())
    results_db.import_run(path, "writers", sample.split_writers("lww"))
    results_db.import_run(path, "keys", diagrams_sample.conflicting_key())
    script = Script()
    script.fault("kill", ["n1"], 300, 600)
    script.write("c1", "k", 400, 401)
    results_db.import_run(
        path,
        "windows",
        replace(run_with_all_records(), sides={"leader": analyse(script.history)}, expectations=[]),
    )
    label = results_db.SuiteRun(RUN, "crash", "w2", "", 3, 3, 2, 2)
    figure = results_db.PageFigure(RUN, "main", "p99", 2.5, None, None, None)
    results_db.import_suite_runs(path, [label], [figure])
    tables = names(path, "table")
    assert {"findings", "findings_witnesses", "failovers_steps", "conflicts_vanished"} < {*tables}
    for name in (*tables, *names(path, "view")):
        assert query(path, f'SELECT count(*) AS n FROM "{name}"')[0]["n"] > 0, name
    for table in tables:
        keys = "run" if table in ("runs", "suite_runs", "page_figures") else "run, side"
        assert not query(path, f"SELECT {keys} FROM {table} EXCEPT SELECT {keys} FROM sides")


def test_a_side_has_a_row_for_each_of_its_metrics(path: Path) -> None:
    results_db.import_run(path, RUN, run_with_all_records())
    rows = query(path, "SELECT * FROM measures WHERE run = ? AND side = 'leader'", RUN)
    result = {row["name"]: row for row in rows}
    assert result.keys() < {metric.name for metric in METRICS}
    outage = result["write-outage"]
    assert (outage["value"], outage["unit"]) == (347, "ms")
    assert outage["label"] == "longest write outage"
    assert (result["messages"]["value"], result["messages"]["unit"]) == (3.12, "number")
    assert "gossip-nodes" not in result


def test_split_brains_leases_and_background_tasks_have_tables(path: Path) -> None:
    results_db.import_run(path, RUN, run_with_all_records())
    (both,) = query(path, "SELECT * FROM split_brains")
    assert (both["old"], both["new"], both["lost"]) == ("n1", "n2", '["c1:4"]')
    assert both["end_ns"] - both["start_ns"] == 2_000_000
    (lease,) = query(path, "SELECT * FROM leases JOIN sides USING (run, side)")
    assert (lease["node"], lease["end_ns"]) == ("n2", None)
    assert lease["start_ns"] - lease["load_start_ns"] == 5_000_000
    (snapshot,) = query(path, "SELECT * FROM snapshots")
    assert (snapshot["log_index"], snapshot["bytes"], snapshot["bytes_sent"]) == (40, 1000, 1200)
    assert snapshot["during_p99_ms"] == 9.5
    (change,) = query(path, "SELECT * FROM member_changes")
    assert (change["words"], change["keys"], change["during_count"]) == ("n6 joined", 12, 40)
    (handoff,) = query(path, "SELECT * FROM handoffs")
    assert (handoff["hints"], handoff["refused"]) == (30, '{"cap": 4}')
    assert handoff["before_p99_ms"] == 4.0


def test_a_nested_list_joins_on_the_first_column_of_its_parent(path: Path) -> None:
    results_db.import_run(path, RUN, sample.leader_crash())
    steps = query(
        path,
        """SELECT name, after_fault_ns / 1000000 AS ms, failovers.words
           FROM failovers JOIN failovers_steps USING (run, side, fault) WHERE side = 'leader'""",
    )
    assert {row["name"]: row["ms"] for row in steps} == {
        "detected": 171, "elected": 198, "first acknowledged write": 347, "back to 95 %": 600,
    }  # fmt: skip
    assert {row["words"] for row in steps} == {"kill the leader (n3)"}


def test_a_database_of_an_older_schema_keeps_its_tables_under_other_names(path: Path) -> None:
    with closing(sqlite3.connect(path)) as connection:
        connection.executescript(
            """CREATE TABLE runs (id TEXT PRIMARY KEY, verdict TEXT);
               CREATE TABLE sides (id TEXT PRIMARY KEY, run TEXT REFERENCES runs (id));
               CREATE VIEW comparison AS SELECT verdict FROM sides JOIN runs ON runs.id = sides.run;
               CREATE VIEW mine AS SELECT verdict FROM comparison;
               INSERT INTO runs VALUES ('old', 'violated');
               PRAGMA user_version = 5;"""
        )
    assert results_db.read_verdicts(path) == {}
    results_db.import_run(path, RUN, run_with_all_records())
    assert query(path, "PRAGMA user_version")[0][0] == SCHEMA_VERSION
    assert results_db.read_verdicts(path) == {RUN: "valid"}
    assert [*query(path, "SELECT * FROM runs_of_schema_5")[0]] == ["old", "violated"]
    assert len(query(path, "SELECT * FROM mine")) == 2


@pytest.mark.long
def test_a_new_field_adds_a_column(path: Path) -> None:
    results_db.import_run(path, "other", run_with_all_records())
    with closing(sqlite3.connect(path)) as connection:
        connection.execute("ALTER TABLE handoffs RENAME COLUMN hints TO lost_meaning")
        connection.execute("UPDATE handoffs SET lost_meaning = 'kept'")
        connection.commit()
    results_db.import_run(path, RUN, run_with_all_records())
    rows = query(path, "SELECT hints, lost_meaning FROM handoffs ORDER BY hints")
    assert [tuple(row) for row in rows] == [(None, "kept"), (30, None)]


def test_the_failover_view_has_a_column_for_each_step(path: Path) -> None:
    results_db.import_run(path, RUN, sample.leader_crash())
    leader, leaderless = query(path, "SELECT * FROM failover_report ORDER BY side")
    assert leader["started"] == "2026-11-23 21:55:03"
    assert leader["detected_ms"] == 171
    assert leader["elected_ms"] == 198
    assert leader["first_write_ms"] == leader["failover_write_outage_ms"] == 347
    assert leaderless["elected_ms"] is None
    assert leaderless["failover_write_outage_ms"] == 9


@pytest.mark.long
def test_the_prediction_is_stored_with_the_measurement(path: Path) -> None:
    results_db.import_run(path, RUN, diagrams_sample.leader_crash())
    leader, leaderless = query(path, "SELECT * FROM failover_report ORDER BY side")
    assert leader["predicted_detection_ms"] == 335
    assert leaderless["predicted_detection_ms"] is None
    leader, leaderless = query(path, "SELECT * FROM failovers ORDER BY side")
    low_ns, high_ns = leader["prediction_detected_low_ns"], leader["prediction_detected_high_ns"]
    assert (low_ns, high_ns) == (270_000_000, 435_000_000)
    assert leader["prediction_elected_ns"] == 354_000_000
    assert (leader["pre_votes"], leader["split_votes"], leader["handed_over"]) == (1, 0, 0)
    assert leaderless["prediction_detected_ns"] is None


@pytest.mark.long
def test_the_other_views_compare_conflicts_and_costs(path: Path) -> None:
    results_db.import_run(path, RUN, sample.split_writers("lww"))
    rows = {row["side"]: row for row in query(path, "SELECT * FROM conflict_report")}
    assert rows["leaderless"]["vanished_writes"] == 38
    rows = {row["side"]: row for row in query(path, "SELECT * FROM comparison")}
    assert rows["leaderless"]["converged_ms"] is None
    assert rows["leader"]["side_verdict"] == "valid"
    assert rows["leaderless"]["side_verdict"] == "violated"
    assert rows["leader"]["write_p99_ms"] > rows["leaderless"]["write_p99_ms"]
    assert rows["leader"]["messages"] < rows["leaderless"]["messages"]


@pytest.mark.long
def test_importing_again_changes_nothing(path: Path) -> None:
    results_db.import_run(path, "other", sample.split_writers())
    results_db.import_run(path, RUN, sample.leader_crash())
    before = dump(path)
    results_db.import_run(path, RUN, sample.leader_crash())
    assert dump(path) == before


def test_importing_again_removes_obsolete_rows(path: Path) -> None:
    results_db.import_run(path, RUN, sample.split_writers("lww"))
    assert query(path, "SELECT * FROM conflicts_vanished")
    results_db.import_run(path, RUN, sample.leader_crash())
    assert query(path, "SELECT * FROM conflicts_vanished") == []
    assert results_db.read_verdicts(path) == {RUN: "valid"}


@pytest.mark.long
def test_concurrent_imports_are_all_kept(path: Path) -> None:
    run = sample.nothing_measured()
    ready = threading.Barrier(6)
    failures: list[BaseException] = []

    def write(name: str) -> None:
        ready.wait()
        try:
            results_db.import_run(path, name, run)
        except BaseException as error:
            failures.append(error)

    threads = [threading.Thread(target=write, args=(f"run-{number}",)) for number in range(6)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert failures == []
    assert sorted(results_db.read_verdicts(path)) == [f"run-{number}" for number in range(6)]


@pytest.mark.long
def test_an_import_that_fails_leaves_the_old_rows(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    results_db.import_run(path, RUN, sample.leader_crash())
    before = dump(path)
    broken = sample.leader_crash()
    broken.sides["leader"].throughput_per_s = object()  # type: ignore[assignment]
    with pytest.raises(sqlite3.Error):
        results_db.import_run(path, RUN, broken)
    assert dump(path) == before


def test_a_database_of_a_newer_version_is_left_alone(path: Path) -> None:
    with closing(sqlite3.connect(path)) as connection:
        connection.execute(f"PRAGMA user_version = {SCHEMA_VERSION + 1}")
    with pytest.raises(ConfigError, match=r"upgrade, or move the file elsewhere"):
        results_db.import_run(path, RUN, sample.nothing_measured())
    assert query(path, "SELECT * FROM sqlite_master") == []


def test_a_file_that_is_not_a_database_is_rejected_in_one_line(path: Path) -> None:
    path.write_bytes(b"not a database, and longer than a page header would be" * 50)
    with pytest.raises(ConfigError, match=r"results\.db: .*not a database"):
        results_db.import_run(path, RUN, sample.nothing_measured())
    assert results_db.read_verdicts(path) == {}


@pytest.mark.parametrize("version", [0, 3, SCHEMA_VERSION])
def test_the_database_of_another_program_is_not_changed(path: Path, version: int) -> None:
    with closing(sqlite3.connect(path)) as connection:
        connection.executescript(
            f"""CREATE TABLE runs (run TEXT, verdict TEXT);
                INSERT INTO runs VALUES ('{RUN}', 'mine');
                PRAGMA user_version = {version};"""
        )
    before = path.read_bytes()
    assert results_db.read_verdicts(path) == {}
    with pytest.raises(ConfigError, match="not created by replication"):
        results_db.import_run(path, RUN, sample.leader_crash())
    with pytest.raises(ConfigError, match="not created by replication"):
        results_db.delete_rows(path, [RUN])
    assert path.read_bytes() == before


@pytest.mark.long
def test_a_table_or_view_of_the_user_stays_even_with_one_of_our_names(path: Path) -> None:
    results_db.import_run(path, RUN, sample.leader_crash())
    with closing(sqlite3.connect(path)) as connection:
        connection.executescript(
            """DROP VIEW comparison; CREATE VIEW comparison AS SELECT 'mine' AS whose;"""
        )
        results_db.import_run(path, RUN, sample.leader_crash())
        connection.executescript(
            f"DROP TABLE windows; CREATE TABLE windows AS SELECT '{RUN}' AS run, 1 AS panes;"
        )
    with pytest.raises(ConfigError, match='"windows" was not created by replication'):
        results_db.import_run(path, RUN, sample.leader_crash())
    results_db.delete_rows(path, [RUN])
    assert query(path, "SELECT * FROM runs") == []
    assert [tuple(row) for row in query(path, "SELECT * FROM windows, comparison")] == [
        (RUN, 1, "mine")
    ]


@pytest.mark.long
def test_a_corrupt_file_is_renamed_and_replaced(path: Path) -> None:
    results_db.import_run(path, "old", sample.leader_crash())
    with closing(sqlite3.connect(path)) as connection:
        connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")
    data = path.read_bytes()
    path.write_bytes(data[:4096] + b"\xff" * (len(data) - 4096))
    path.with_name("results.db.damaged").write_bytes(b"an earlier one")
    results_db.import_run(path, RUN, sample.leader_crash())
    assert list(results_db.read_verdicts(path)) == [RUN]
    assert path.with_name("results.db.damaged").read_bytes() == b"an earlier one"
    assert path.with_name("results.db-2.damaged").stat().st_size == len(data)


def test_hostile_values_are_stored_as_they_are(path: Path) -> None:
    results_db.import_run(path, RUN, sample.hostile())
    (row,) = query(path, "SELECT DISTINCT key FROM conflicts_vanished")
    assert row["key"] == sample.HOSTILE.replace("\ud800", "\\ud800")


def test_the_views_need_no_aggregate_filter_which_sqlite_3_26_lacks(tmp_path: Path) -> None:
    path = tmp_path / "results.db"
    results_db.import_run(path, RUN, sample.leader_crash())
    views = query(path, "SELECT name, sql FROM sqlite_master WHERE type = 'view'")
    assert "comparison" in [view["name"] for view in views]
    assert [view["name"] for view in views if "FILTER" in view["sql"].upper()] == []


def test_a_deleted_run_also_leaves_the_tables_that_only_earlier_releases_filled(path: Path) -> None:
    results_db.import_run(path, RUN, sample.leader_crash())
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute("CREATE TABLE pbs_bins (run, side, from_ms, to_ms, reads, fresh)")
        rows = [(RUN,), ("other",)]
        connection.executemany("INSERT INTO pbs_bins VALUES (?, 'leaderless', 0, 4, 9, 7)", rows)
    assert results_db.has_only_own_tables(path)
    results_db.delete_rows(path, [RUN])
    assert [row["run"] for row in query(path, "SELECT run FROM pbs_bins")] == ["other"]
