"""Migration of the first release's results.db (schema 4) to the current schema.

The old tables are kept in full as ``runs_of_schema_4`` and so on. Runs, sides and the metrics whose
definition is unchanged are copied, so that the views include these runs. Outages are not: schema 4
measured them between consecutive responses, even if no request was pending.
"""

import sqlite3
from collections.abc import Sequence

from replication.analysis.records.service import StepName
from replication.plan.metrics import Unit, find_metric

VERSION = 4
_TABLES_BY_SIDE = (
    *("availability", "conflicts", "failovers", "faults", "findings", "gossip", "handoffs"),
    *("latency", "leases", "member_changes", "snapshots", "split_brains", "vanished_writes"),
)
# Table -> (column, the table whose id it holds). A table comes before the one that it refers to.
_REFERENCES = {
    "witnesses": ("finding", "findings"),
    "failover_steps": ("failover", "failovers"),
    **dict.fromkeys(_TABLES_BY_SIDE, ("side", "sides")),
    **dict.fromkeys(("expectations", "sides"), ("run", "runs")),
}
TABLES = (*_REFERENCES, "runs")

_SIDE_COLUMNS = {
    "throughput": "throughput_per_s",
    "failed-operations": "fail",
    "unknown-operations": "unknown",
    "vanished-writes": "vanished_writes",
    "stale-reads": "stale_reads",
    "stale-share": "stale_share",
    "stale-age-p99": "stale_age_ms_p99",
    "siblings-left": "siblings_at_end",
    "sibling-sets": "sibling_sets",
    "most-siblings": "sibling_count_max",
    "sibling-sets-resolved": "resolved",
    "concurrent-writes": "concurrent_writes",
    "dropped-versions": "dropped_by_timestamp",
    "read-repairs": "read_repairs",
    "converged": "converged_after_heal_ms",
    "messages": "messages_per_operation",
    "bytes": "bytes_per_operation",
    "cpu": "cpu_us_per_operation / 1000",
    "fdatasync-p50": "fdatasync_ms_p50",
    "fdatasync-p99": "fdatasync_ms_p99",
}
_CLIENT_COLUMNS = {
    "s-acknowledged": ("availability", "ok_share"),
    **{f"-{stat}": ("latency", f"{stat}_ms") for stat in ("p50", "p90", "p99", "p999", "max")},
}
_FAILOVERS = {
    "failover-elections": "elections",
    "predicted-detection": "predicted_ms",
    "dropped-entries": "truncated_entries",
    "dropped-acknowledged": "truncated_acknowledged",
}
_STEPS = {
    "detected": StepName.DETECTED,
    "elected": StepName.ELECTED,
    "first-write": StepName.FIRST_WRITE,
    "recovered": StepName.RECOVERED,
}


def _metric_expressions() -> dict[str, str]:
    """Return, by metric name, the SQL expression that reads the metric from schema 4 tables.

    The expressions refer to a row of ``sides_of_schema_4`` by the alias ``side``.
    """
    expressions = {name: f"side.{column}" for name, column in _SIDE_COLUMNS.items()}
    for kind in ("read", "write"):
        for suffix, (table, column) in _CLIENT_COLUMNS.items():
            expressions[kind + suffix] = (
                f"(SELECT {column} FROM {table}_of_schema_4"
                f" WHERE side = side.id AND operations = '{kind}s')"
            )
    # The summary of the durability check starts with the count.
    expressions["lost-writes"] = (
        "(SELECT CAST(summary AS INTEGER) FROM findings_of_schema_4"
        " WHERE side = side.id AND check_name = 'durability')"
    )
    for name, column in _FAILOVERS.items():
        expressions[name] = (
            f"(SELECT max({column}) FROM failovers_of_schema_4 WHERE side = side.id)"
        )
    for name, step in _STEPS.items():
        expressions[name] = (
            "(SELECT max(after_fault_ms) FROM failover_steps_of_schema_4 AS step"
            " JOIN failovers_of_schema_4 AS one ON one.id = step.failover"
            f" WHERE one.side = side.id AND step = '{step}')"
        )
    return expressions


def delete_rows(connection: sqlite3.Connection, suffix: str, runs: Sequence[tuple[str]]) -> None:
    """Delete some runs from the tables of schema 4, whose names end with ``suffix``."""

    def belongs_to_run(table: str) -> str:
        if table not in _REFERENCES:
            return "id = ?"
        column, parent = _REFERENCES[table]
        return f"{column} IN (SELECT id FROM {parent}{suffix} WHERE {belongs_to_run(parent)})"

    for table in TABLES:
        connection.executemany(f"DELETE FROM {table}{suffix} WHERE {belongs_to_run(table)}", runs)


def migrate_schema_4_runs(connection: sqlite3.Connection) -> None:
    """Copy runs from the archived schema 4 tables into the current tables, if not yet copied.

    Do nothing if the database has no schema 4 tables.
    """
    exists = "SELECT 1 FROM sqlite_master WHERE name = 'runs_of_schema_4'"
    if connection.execute(exists).fetchone() is None:
        return
    missing = "SELECT id FROM runs_of_schema_4 WHERE id NOT IN (SELECT run FROM runs)"
    if connection.execute(missing).fetchone() is None:
        return
    for name, value in _metric_expressions().items():
        metric = find_metric(name)
        assert metric is not None, f"{name} is not in the metric catalogue"
        unit = "ms" if metric.unit is Unit.DURATION else metric.unit.value
        connection.execute(
            "INSERT INTO measures (run, side, name, label, unit, value)"
            f" SELECT run, side, ?, ?, ?, {value} AS found FROM sides_of_schema_4 AS side"
            f" WHERE found IS NOT NULL AND run IN ({missing})",
            (name, metric.label, unit),
        )
    columns = "run, side, backend, title, promise, verdict, simulated, generator_bound, interrupted"
    connection.execute(
        f"INSERT INTO sides ({columns}, problems, settings)"
        f" SELECT {columns}, problems, settings FROM sides_of_schema_4 WHERE run IN ({missing})"
    )
    connection.execute(
        "INSERT INTO runs"
        " (run, name, title, question, seed, started_unix_ns, versions, verdict, again)"
        " SELECT id, scenario, title, question, CAST(seed AS INTEGER),"
        " strftime('%s', started) * 1000000000, versions, verdict, again"
        f" FROM runs_of_schema_4 WHERE id IN ({missing})"
    )
