"""results.db: all runs in one SQLite file, made for SQL and for Datasette.

``measures`` has a row for each measure that a side has, durations in milliseconds. All other tables
are made from the types of the findings, so a new field is a new column by itself:

- ``runs``, ``sides`` and each list of records in them (``faults``, ``failovers``, ``leases``) have
  the names and values of ``findings.json``. Times are nanoseconds since the run began.
- The columns of a record within a record begin with its name: ``handoffs.during_p99_ms``.
- A list within a record is a table too, and repeats the first column of that record:
  ``failovers JOIN failovers_steps USING (run, side, fault)``.

Importing a run again replaces its rows. Two runs may write at the same time: each import is one
transaction that takes the write lock before it reads (a read that turns into a write could only
fail), and waits for the other one.
"""

import json
import sqlite3
import time
from collections.abc import Iterable, Iterator
from contextlib import closing
from dataclasses import is_dataclass
from itertools import islice
from pathlib import Path
from typing import Any, get_args, get_origin, get_type_hints

from sqlite_utils import Database

from replication.analysis.findings import RunFindings
from replication.analysis.measures import measure
from replication.errors import ConfigError
from replication.plan.measures import MEASURES, Measure, Subject, Unit, unit_ns
from replication.report import first_schema

BUSY_TIMEOUT_S = 30.0
SCHEMA_VERSION = 6  # tables and columns that are only added need no new one

# What only the page draws: most of what findings.json weighs.
_DRAWN = {"latency_points", "roles", "picture", "space_time", "buckets", "watched", "open_sets"}
# "check" and "index" are words of SQL: every query would have to quote them.
_RENAMED = {"family": "side", "check": "check_name", "index": "log_index"}
_TYPES: dict[Any, type] = {int | None: int, bool | None: int, float | None: float}

# Rows that an earlier release wrote, or will write, have the first definitions of the metrics.
_DEFINITIONS = "metric_definitions"
_DEFAULTS = {_DEFINITIONS: 1}

_Columns = dict[str, type]
_Row = tuple[Any, ...]


def import_run(path: Path, run_id: str, run: RunFindings) -> None:
    """Write ``run`` under the name of its folder; what stood under that name is replaced.

    A damaged file is put aside, and a new one begun: everything in it is also with the runs. Raises
    ConfigError when the file is no results database or was made by a newer version.
    """
    try:
        _import_run(path, run_id, run)
    except sqlite3.DatabaseError as error:
        if not _is_damage(error):
            raise
        for each in (path, *(path.with_name(f"{path.name}{end}") for end in ("-wal", "-shm"))):
            if each.exists():
                each.replace(each.with_name(f"{each.name}.damaged"))
        _import_run(path, run_id, run)


def _is_damage(error: sqlite3.DatabaseError) -> bool:
    return getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_CORRUPT


def _import_run(path: Path, run_id: str, run: RunFindings) -> None:
    with closing(_open(path)) as connection:
        database = Database(connection)
        connection.execute("BEGIN IMMEDIATE")
        _set_older_tables_aside(connection, path)
        for table in _tables("runs", {"run": str}, RunFindings, [((run_id,), run)]):
            _replace_rows(database, run_id, *table)
        _replace_rows(database, run_id, "measures", _MEASURES, _measures(run_id, run))
        first_schema.copy_runs(connection)
        for name, query in _VIEWS.items():
            database.create_view(name, query, replace=True)
        connection.commit()  # closing without it undoes everything


def verdicts(path: Path) -> dict[str, str]:
    """Return run folder name -> verdict of what was imported; empty when there is nothing."""
    if not path.is_file():
        return {}
    try:
        with closing(_open(path)) as connection:
            return dict(connection.execute("SELECT run, verdict FROM runs"))
    except (sqlite3.Error, ConfigError):
        return {}  # the caller reads findings.json instead


def _open(path: Path) -> sqlite3.Connection:
    connection = sqlite3.connect(path, timeout=BUSY_TIMEOUT_S)
    try:
        _enable_wal(connection)
    except sqlite3.DatabaseError as error:
        connection.close()
        if _is_damage(error):
            raise
        raise ConfigError([f"{path}: {error}"]) from None
    return connection


def _enable_wal(connection: sqlite3.Connection) -> None:
    """Let readers and a writer work at once. The switch itself ignores the busy timeout."""
    give_up = time.monotonic() + BUSY_TIMEOUT_S
    while True:
        try:
            connection.execute("PRAGMA journal_mode = WAL")
        except sqlite3.OperationalError as error:
            if "locked" not in str(error) or time.monotonic() > give_up:
                raise
            time.sleep(0.01)
        else:
            return


def _set_older_tables_aside(connection: sqlite3.Connection, path: Path) -> None:
    (version,) = connection.execute("PRAGMA user_version").fetchone()
    if version > SCHEMA_VERSION:
        known = f"schema {version}, this version knows {SCHEMA_VERSION}"
        raise ConfigError([f"{path} has {known}: upgrade, or move the file away"])
    if version < SCHEMA_VERSION:
        tables = "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite_%'"
        for (name,) in connection.execute(tables).fetchall():
            # Copied, not renamed: that fails where somebody's own view names what has gone.
            aside = f"{name}_of_schema_{version}"
            connection.execute(f'CREATE TABLE "{aside}" AS SELECT * FROM "{name}"')
            connection.execute(f'DROP TABLE "{name}"')
        connection.execute(f"PRAGMA user_version = {SCHEMA_VERSION}")


def _replace_rows(
    database: Database, run_id: str, name: str, columns: _Columns, rows: Iterable[_Row]
) -> None:
    table = database.table(name)
    if not table.exists():
        table.create(columns, defaults=_DEFAULTS if _DEFINITIONS in columns else None)
    for column in columns.keys() - table.columns_dict.keys():
        table.add_column(column, columns[column], not_null_default=_DEFAULTS.get(column))
    database.execute(f"DELETE FROM {name} WHERE run = ?", [run_id])
    table.insert_all(dict(zip(columns, row, strict=True)) for row in rows)


def _tables(
    table: str, keys: _Columns, kind: Any, found: list[tuple[_Row, Any]]
) -> Iterator[tuple[str, _Columns, list[_Row]]]:
    """Yield the table of the records of a kind, and one for each list of records in them.

    ``found`` has each record behind the values of ``keys``, with which its row begins.
    """
    columns, paths, lists = dict(keys), [], []
    for path, hint, inner in _fields(kind):
        name = "_".join(path)
        if inner is None:
            columns[_RENAMED.get(name, name)] = _TYPES.get(hint | None, str)
            paths.append(path)
        else:
            lists.append((name, path, inner))
    rows = [(*key, *(_storable(_follow(each, path)) for path in paths)) for key, each in found]
    yield table, columns, rows

    # A run is known by ``run`` alone.
    repeated = 1 if table == "runs" else len(keys) + 1
    before = "" if table in ("runs", "sides") else f"{table}_"
    for name, path, inner in lists:
        listed = [
            (row[:repeated], record)
            for row, (_, each) in zip(rows, found, strict=True)
            for record in _listed(_follow(each, path))
        ]
        yield from _tables(before + name, dict(islice(columns.items(), repeated)), inner, listed)


def _fields(kind: Any, within: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], Any, Any]]:
    """Yield path and type of each field, and of which records it is a list, if it is one."""
    for name, hint in get_type_hints(kind).items():
        inner = next((each for each in (hint, *get_args(hint)) if is_dataclass(each)), None)
        if name in _DRAWN:
            continue
        if inner is None or get_origin(hint) in (list, dict):
            yield (*within, name), hint, inner
        else:
            yield from _fields(inner, (*within, name))


def _follow(record: Any, path: tuple[str, ...]) -> Any:
    for name in path:
        record = None if record is None else getattr(record, name)
    return record


def _listed(records: Any) -> Iterable[Any]:
    return records.values() if isinstance(records, dict) else records or ()


def _storable(value: Any) -> Any:
    """Return lists as JSON, and text without the lone surrogates that SQLite refuses."""
    if isinstance(value, (list, dict)):
        value = json.dumps(value, ensure_ascii=False)
    return value.encode(errors="backslashreplace").decode() if isinstance(value, str) else value


_MEASURES: _Columns = {
    **dict.fromkeys(("run", "side", "name", "label", "unit"), str),
    "value": float,
    _DEFINITIONS: int,
}


def _measures(run_id: str, run: RunFindings) -> Iterator[_Row]:
    for side, found in run.sides.items():
        for each in MEASURES:
            value = measure(found, each.path)
            if value is None:
                continue
            unit: str = each.unit
            if unit is Unit.DURATION:
                unit, value = "ms", value * unit_ns(each.path) / 1e6
            yield run_id, side, each.name, each.label, unit, value, run.metric_definitions


def _view(measures: Iterable[Measure]) -> str:
    """Return a query with a row for each side and a column for each of the measures."""
    columns = "".join(
        f", max(value) FILTER (WHERE measures.name = '{each.name}')"
        f" AS {each.name.replace('-', '_')}{'_ms' if each.unit is Unit.DURATION else ''}"
        for each in measures
    )
    return f"""
        SELECT datetime(started_unix_ns / 1000000000, 'unixepoch') AS started,
               runs.name AS scenario, runs.seed, runs.verdict, side, backend,
               sides.verdict AS side_verdict{columns}, generator_bound,
               machine_nodes_waited_share AS nodes_waited_share, run,
               runs.metric_definitions, coalesce(control, 0) AS control
        FROM sides JOIN runs USING (run) LEFT JOIN measures USING (run, side)
        GROUP BY run, side
        ORDER BY started DESC, run, side"""


_VIEWS = {
    "comparison": _view(each for each in MEASURES if each.main or each.subject is Subject.COST),
    "failover_report": _view(each for each in MEASURES if each.subject is Subject.FAILOVER),
    "conflict_report": _view(each for each in MEASURES if each.subject is Subject.DATA),
}
