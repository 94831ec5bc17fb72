"""SQL for the first release's results.db returns the values that it returned then."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from replication.report.storage import old_columns
from replication.report.storage.results_db import import_run
from replication.report.storage.run_directory import read_findings
from tests.support import findings_sample
from tests.support.paths import TESTS

FIRST = TESTS / "earlier/4dae28d"


def query(path: Path, sql: str) -> list[tuple]:
    with closing(sqlite3.connect(path)) as database:
        return database.execute(sql).fetchall()


def create_old_database(path: Path, release: Path) -> Path:
    with closing(sqlite3.connect(path)) as database:
        database.executescript((release / "results.sql").read_text(encoding="utf-8"))
    return path


def different_columns(old: Path, new: Path) -> list[str]:
    """Return the restored columns that differ between two databases with the same runs."""
    restored = {**old_columns.COLUMNS, **old_columns.VIEW_COLUMNS}
    for view in old_columns.VIEWS:
        names = query(old, f"SELECT name FROM pragma_table_info('{view}') WHERE name != 'side'")
        restored[view] = [name for (name,) in names]

    def values(path: Path, table: str, column: str) -> list:
        sql = f'SELECT "{column}" FROM {table} WHERE "{column}" IS NOT NULL ORDER BY 1'
        return [value for (value,) in query(path, sql)]

    return [
        f"{table}.{column}"
        for table, columns in restored.items()
        for column in columns
        if values(new, table, column) != pytest.approx(values(old, table, column))
    ]


@pytest.mark.long
def test_restored_columns_equal_those_that_the_first_release_wrote(tmp_path: Path) -> None:
    old = create_old_database(tmp_path / "old.db", FIRST)
    [(run_id,)] = query(old, "SELECT id FROM runs")
    import_run(tmp_path / "new.db", run_id, read_findings(FIRST / "run"))
    assert query(old, "SELECT count(*) FROM failover_steps") != [(0,)]
    assert different_columns(old, tmp_path / "new.db") == []


@pytest.mark.parametrize("release", ["4dae28d", "9aa0de6"])
@pytest.mark.long
def test_earlier_runs_get_the_restored_columns(release: str, tmp_path: Path) -> None:
    path = create_old_database(tmp_path / "results.db", FIRST.with_name(release))
    import_run(path, "new", findings_sample.nothing_measured())
    run = read_findings(FIRST.with_name(release) / "run")
    sql = "SELECT scenario, ok FROM runs JOIN sides USING (run) WHERE id != 'new' ORDER BY side"
    assert query(path, sql) == [(run.name, side.operations["ok"]) for side in run.sides.values()]


def test_view_of_a_user_is_not_replaced(tmp_path: Path) -> None:
    path = tmp_path / "results.db"
    query(path, "CREATE VIEW latency AS SELECT 'mine'")
    import_run(path, "run", findings_sample.nothing_measured())
    assert query(path, "SELECT * FROM latency") == [("mine",)]
