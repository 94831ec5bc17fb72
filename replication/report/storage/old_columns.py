"""The columns and tables of the first release's results.db, derived from the current ones.

They keep SQL for that release working. Their times are milliseconds since the workload began.

``side`` is "leader" or "leaderless" in every table, where the first release had a reference to
``sides.id``. So ``sides.id`` is not restored, nor is ``faults.id``: a join on them would silently
match no row, whereas a missing column is an error.
"""

import sqlite3

_SIDE_ID = "run || '-' || side"
_NEW_RUNS = "run IN (SELECT run FROM runs WHERE id IS NULL)"


def _of_side(table: str, other: str, value: str) -> str:
    """Return a subquery for ``value`` in the rows of ``other`` with the same run and side."""
    return (
        f"(SELECT {value} FROM {other} AS other"
        f" WHERE other.run = {table}.run AND other.side = {table}.side)"
    )


def _time(table: str, column: str) -> str:
    return f"({column} - {_of_side(table, 'sides', 'load_start_ns')}) / 1e6"


def _times(table: str, *names: str) -> dict[str, str]:
    return {f"{name}_ms": _time(table, f"{name}_ns") for name in names}


def _durations(*names: str) -> dict[str, str]:
    return {f"{name}_ms": f"{name}_ns / 1e6" for name in names}


def _numbered_id(table: str, kind: str) -> dict[str, str]:
    """Return the column ``id`` for rows that are numbered from 1 within their side."""
    number = f"{table}.rowid + 1 - {_of_side(table, table, 'min(rowid)')}"
    return {"id": f"{_SIDE_ID} || '-{kind}-' || ({number})"}


def _same(*names: str) -> dict[str, str]:
    return {name: name for name in names}


def _prefixed(prefix: str, *names: str) -> dict[str, str]:
    return {name: f"{prefix}_{name}" for name in names}


def _background_task(table: str, kind: str) -> dict[str, str]:
    return {
        **_numbered_id(table, kind),
        **_times(table, "start", "end"),
        **_durations("duration"),
        **_prefixed("during", "count", "p50_ms", "p99_ms"),
        "p50_before_ms": "before_p50_ms",
        "p99_before_ms": "before_p99_ms",
    }


# Table -> old column -> its value. ``runs`` is last, because its ``id`` marks a run as done.
COLUMNS = {
    "sides": {
        "load_ms": "(load_end_ns - load_start_ns) / 1e6",
        "healed_ms": "(convergence_heal_ns - load_start_ns) / 1e6",
        "converged_after_heal_ms": "(convergence_converged_ns - convergence_heal_ns) / 1e6",
        **{
            name: f"coalesce(json_extract(operations, '$.{name}'), 0)"
            for name in ("ok", "fail", "unknown")
        },
        **_prefixed("conflicts", "concurrent_writes", "sibling_sets", "siblings_at_end"),
        **_prefixed("conflicts", "sibling_count_max", "resolved", "dropped_by_timestamp"),
        "read_repairs": "conflicts_read_repairs",
        "vanished_writes": "conflicts_vanished_count",
        "stale_reads": "staleness_stale",
        "stale_share": "staleness_share",
        "stale_age_ms_p99": "staleness_p99_age_ms",
    },
    "availability": {
        "id": f"{_SIDE_ID} || '-' || name",
        "operations": "name",
        **_durations("longest_outage"),
        **_times("availability", "outage_start"),
    },
    "expectations": {
        "id": "run || '-expect-' || (rowid + 1 -"
        " (SELECT min(rowid) FROM expectations AS other WHERE other.run = expectations.run))",
        "expected": "words",
    },
    "failovers": {
        "id": f"{_SIDE_ID} || '-failover-' || fault",
        **_durations("write_outage", "read_outage"),
        **_times("failovers", "old_leader_returned"),
        "predicted_ms": "prediction_detected_ns / 1e6",
        "predicted_low_ms": "prediction_detected_low_ns / 1e6",
        "predicted_high_ms": "prediction_detected_high_ns / 1e6",
        "predicted_elected_ms": "prediction_elected_ns / 1e6",
    },
    "faults": _times("faults", "planned", "injected", "healed"),
    "findings": {
        "id": f"{_SIDE_ID} || '-' || check_name",
        **_prefixed("coverage", "judged", "keys", "notes"),
    },
    "handoffs": _background_task("handoffs", "handoff"),
    "leases": _numbered_id("leases", "lease") | _times("leases", "start", "end"),
    "member_changes": _background_task("member_changes", "member-change"),
    "snapshots": _background_task("snapshots", "snapshot"),
    "split_brains": {
        **_numbered_id("split_brains", "split-brain"),
        **_times("split_brains", "start", "end"),
    },
    "runs": {
        "id": "run",
        "scenario": "name",
        "started": "strftime('%Y-%m-%dT%H:%M:%SZ', started_unix_ns / 1000000000, 'unixepoch')",
    },
}


def _select(table: str, columns: dict[str, str]) -> str:
    listed = ", ".join(f'{value} AS "{name}"' for name, value in columns.items())
    return f"SELECT {listed}, run FROM {table}"


def _child_ids(table: str, parent: str, parent_id: str) -> dict[str, str]:
    """Return the column ``id``, and the column ``parent`` with the id of the row's parent."""
    number = f"row_number() OVER (PARTITION BY {parent_id} ORDER BY {table}.rowid)"
    return {"id": f"{parent_id} || '-' || {number}", parent: parent_id}


def _latency(kind: str) -> str:
    statistics = _prefixed(kind, "count", "p50_ms", "p90_ms", "p99_ms", "p999_ms", "max_ms")
    identity = {"id": f"{_SIDE_ID} || '-{kind}'", "side": "side", "operations": f"'{kind}'"}
    return _select("sides", identity | statistics) + f" WHERE {kind}_count IS NOT NULL"


# Old table -> the query of the view that replaces it.
VIEWS = {
    "latency": f"{_latency('reads')} UNION ALL {_latency('writes')}",
    "witnesses": _select(
        "findings_witnesses",
        _child_ids("findings_witnesses", "finding", COLUMNS["findings"]["id"])
        | _same("words", "key")
        | _times("findings_witnesses", "at")
        | _same("operations", "side"),
    ),
    "failover_steps": _select(
        "failovers_steps",
        _child_ids("failovers_steps", "failover", COLUMNS["failovers"]["id"])
        | {"step": "name"}
        | _times("failovers_steps", "at")
        | _durations("after_fault")
        | _same("detail", "side"),
    ),
    "conflicts": _select(
        "conflicts_conflicts",
        _numbered_id("conflicts_conflicts", "conflict")
        | _same("side", "key")
        | _times("conflicts_conflicts", "at")
        | {
            "node": "node",
            "writers": "(SELECT group_concat(json_extract(value, '$.write_id'), ', ')"
            " FROM json_each(versions))",
            **_same("versions", "ended"),
            "ended_ms": _time("conflicts_conflicts", "ended_at_ns"),
        },
    ),
    "vanished_writes": _select(
        "conflicts_vanished",
        _numbered_id("conflicts_vanished", "vanished")
        | _same("side", "write_id", "key", "value", "client")
        | _times("conflicts_vanished", "acknowledged")
        | _same("acknowledged_by", "why", "winner"),
    ),
    "gossip": _select(
        "sides",
        {"id": f"{_SIDE_ID} || '-gossip'", "side": "side", "nodes": "gossip_nodes"}
        | {"news": "gossip_count"}
        | _prefixed("gossip", "unheard", "rounds_worst")
        | {"round_ms": "gossip_round_ns / 1e6"}
        | _prefixed("gossip", "rounds_mean", "push_pull_rounds", "push_pull_ratio", "log2_nodes"),
    )
    + " WHERE gossip_nodes IS NOT NULL",
}


def _metric(name: str) -> str:
    return f"max(value) FILTER (WHERE measures.name = '{name}')"


def _of_sides(*names: str) -> dict[str, str]:
    return {name: f"sides.{name}" for name in names}


def _largest_of_failovers(*names: str) -> dict[str, str]:
    return {name: _of_side("sides", "failovers", f"max(other.{name})") for name in names}


# Current view -> old column -> its value in the view's query, which groups ``measures`` by side.
VIEW_COLUMNS = {
    "comparison": {
        "throughput_per_s": _metric("throughput"),
        "reads_ok_share": _metric("reads-acknowledged"),
        "writes_ok_share": _metric("writes-acknowledged"),
        "vanished_writes": "sides.vanished_writes",
        "messages_per_operation": _metric("messages"),
        "bytes_per_operation": _metric("bytes"),
        "fdatasync_ms_p50": _metric("fdatasync-p50"),
    },
    "conflict_report": {
        **_of_sides("siblings_at_end", "sibling_count_max", "resolved", "dropped_by_timestamp"),
        **_of_sides("read_repairs", "stale_age_ms_p99", "converged_after_heal_ms"),
    },
    "failover_report": {
        "words": _of_side("sides", "failovers", "group_concat(other.words, '; ')"),
        "predicted_ms": _metric("predicted-detection"),
        **_largest_of_failovers("predicted_low_ms", "predicted_high_ms", "predicted_elected_ms"),
        "clients_redirected_ms": _metric("redirected"),
        "first_acknowledged_write_ms": _metric("first-write"),
        "back_to_95_percent_ms": _metric("recovered"),
        **_largest_of_failovers("write_outage_ms", "read_outage_ms", "failed", "unknown"),
        **_largest_of_failovers("redirected", "handed_over"),
        **_largest_of_failovers("truncated_entries", "truncated_acknowledged"),
    },
}


def add_old_columns(connection: sqlite3.Connection) -> None:
    """Create the old columns and views, and fill the columns for every run that lacks them."""
    for table, columns in COLUMNS.items():
        existing = {row[1] for row in connection.execute(f"PRAGMA table_info({table})")}
        for name in columns:
            if name not in existing:
                connection.execute(f'ALTER TABLE {table} ADD COLUMN "{name}" {_column_type(name)}')
    for table in (*COLUMNS.keys() - {"runs"}, "conflicts_conflicts", "conflicts_vanished"):
        connection.execute(f"CREATE INDEX IF NOT EXISTS {table}_index ON {table} (run, side)")
    for table, columns in COLUMNS.items():
        if table == "runs":
            _copy_sides_of_schema_4(connection)
        assignments = ", ".join(f'"{name}" = {value}' for name, value in columns.items())
        connection.execute(f"UPDATE {table} SET {assignments} WHERE {_NEW_RUNS}")
    for name, query in VIEWS.items():
        # A user's own table or view with this name stays.
        connection.execute(f"CREATE VIEW IF NOT EXISTS {name} AS {query}")


def _column_type(name: str) -> str:
    is_text = name in ("id", "scenario", "started", "operations", "expected", "notes")
    return "TEXT" if is_text else "FLOAT" if "_ms" in name or name == "stale_share" else "INTEGER"


def _copy_sides_of_schema_4(connection: sqlite3.Connection) -> None:
    """Fill the old columns of the runs that ``first_schema`` migrated, from their archived rows."""
    if connection.execute("PRAGMA table_info(sides_of_schema_4)").fetchone():
        names = ", ".join(COLUMNS["sides"])
        connection.execute(
            f"UPDATE sides SET ({names}) = {_of_side('sides', 'sides_of_schema_4', names)}"
            f" WHERE load_start_ns IS NULL AND {_NEW_RUNS}"
        )
