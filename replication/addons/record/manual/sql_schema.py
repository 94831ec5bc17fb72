"""Describes the views, tables and columns of ``results.db``.

``ROWS`` says what one row of each view and table stands for. The remark on a column is the comment
on its field in ``replication.analysis.findings`` or ``replication.analysis.records``.
"""

import inspect
import re
from collections.abc import Iterator, Sequence
from dataclasses import is_dataclass
from typing import get_args, get_origin, get_type_hints

from replication.addons.record.manual.tables import table
from replication.analysis import findings
from replication.report.storage.results_db import schema_columns

ROWS = {
    "availability": "group of operations (reads, writes, or one side of a partition)",
    "capacity_steps": "step of a load that rose in steps",
    "slices_curve": "slice of a load with another number of requests in flight, for its curve",
    "slices_measured": "measured slice of a load that ran in slices",
    "conflicts_appeared": "write that took effect but was not acknowledged",
    "conflicts_conflicts": "set of siblings, and how it was resolved",
    "conflicts_pairs": "pair of concurrent writes",
    "conflicts_vanished": "acknowledged write that was overwritten without being read, and why",
    "conflicts_worst_keys": "key among the ten with the most conflicts",
    "expectations": "`[[expect]]` of the scenario, and whether it was met",
    "scenario_notes": "note that the scenario had before the run",
    "failovers": "fault that affected or could have affected a leader",
    "failovers_by_side": "side of a partition during a failover",
    "failovers_steps": "failover step, such as detection, election or the first acknowledged write",
    "faults": "injected fault, with the evidence that it took effect",
    "findings": "check, with its verdict and coverage",
    "findings_witnesses": "violation (at most five per check), with the operations involved",
    "gossip_spreads": "update that was spread by gossip",
    "handoffs": "recovered node for which other nodes had stored hints",
    "ladder_rungs": "consistency level, and whether it held",
    "leases": "period in which a leader held a lease",
    "machine_hosts": "machine of a run with `--hosts`",
    "measures": "metric",
    "member_changes": "node that joined, left or was replaced",
    "regions": "region, with the latency that its clients saw",
    "runs": "run",
    "sides": "side of a run",
    "snapshots": "snapshot that brought a follower up to date",
    "split_brains": "period in which two leaders acknowledged writes",
    "staleness_worst": "read among the ten stalest",
    "standbys": "standby status that a primary reported",
    "suite_runs": "run of a suite, with its experiment, its label, its nodes, and N, W and R",
    "page_figures": "figure in a cell of the failover or conflict report, with its verdicts",
    "windows": "client group and time window (before, during or after a fault)",
    "comparison": "side, with the main metrics as columns",
    "conflict_report": "side, with the metrics of conflicts and data loss",
    "failover_report": "side, with the failover metrics",
}
INTRODUCTION = """\
This page lists the views, tables and columns of `results.db`.
[Files of a run](files-of-a-run.md#sql) has example queries, and explains the names and units."""
SIDES = """\
The table `sides` has so many columns that they are listed in groups with the same prefix. For
example, `p99_ms` in the row `writes_` is the column `writes_p99_ms`."""
_COMMENTED_FIELD = re.compile(r"^    (\w+): [^#\n]*  # (.+)$", re.MULTILINE)


def schema_page() -> str:
    """Return the page as Markdown."""
    lines = ["# SQL schema\n", INTRODUCTION, *_table_lines()]
    lines += ["\n## Remarks on columns\n", *_remark_lines()]
    return "\n".join(lines) + "\n"


def _table_lines() -> Iterator[str]:
    for wanted, title in (("view", "Views"), ("table", "Tables")):
        yield f"\n## {title}\n"
        rows = (
            [f"`{name}`", ROWS[name], "see below" if name == "sides" else _code_list(columns)]
            for (kind, name), columns in schema_columns().items()
            if kind == wanted
        )
        yield from table((wanted, "one row per", "columns"), rows)
    yield f"\n## Columns of `sides`\n\n{SIDES}\n"
    groups = _group_by_prefix(schema_columns()["table", "sides"])
    rows = (
        [f"`{prefix}`" if prefix else "none", _code_list(names)] for prefix, names in groups.items()
    )
    yield from table(("prefix", "rest of the name"), rows)


def _code_list(names: Sequence[str]) -> str:
    return f"`{', '.join(names)}`"


def _group_by_prefix(columns: Sequence[str]) -> dict[str, list[str]]:
    """Group the columns of ``sides`` by the record that they come from, and remove its prefix."""
    prefixes = [
        f"{field}_"
        for field, hint in get_type_hints(findings.SideFindings).items()
        if any(is_dataclass(part) for part in (hint, *get_args(hint)))
        and get_origin(hint) not in (list, dict)
    ]
    groups: dict[str, list[str]] = {}
    for column in columns:
        prefix = next((prefix for prefix in prefixes if column.startswith(prefix)), "")
        groups.setdefault(prefix, []).append(column.removeprefix(prefix))
    return groups


def _remark_lines() -> Iterator[str]:
    known = {
        (name, column) for (_, name), columns in schema_columns().items() for column in columns
    }
    # Columns of one table share a row if they have the same remark, as those of reads and writes.
    by_remark: dict[tuple[str, str], list[str]] = {}
    for name, column, text in sorted(_field_comments(findings.RunFindings)):
        if (name, column) in known:
            remark = re.sub("``?", "`", text).replace("<", "&lt;").replace("None:", "NULL:")
            by_remark.setdefault((name, remark), []).append(f"`{name}.{column}`")
    rows = ([", ".join(columns), remark] for (_, remark), columns in by_remark.items())
    return table(("column", "remark"), rows)


def _field_comments(
    kind: type, name: str = "runs", within: str = ""
) -> Iterator[tuple[str, str, str]]:
    """Yield table, column and remark of the fields of a record, and of all records within it."""
    comments: dict[str, str] = {}
    for base in filter(is_dataclass, reversed(kind.__mro__)):
        comments.update(_COMMENTED_FIELD.findall(inspect.getsource(base)))
    for field, hint in get_type_hints(kind).items():
        types = [part for part in (hint, *get_args(hint)) if isinstance(part, type)]
        inner = next((part for part in types if is_dataclass(part)), None)
        column = within + field
        if inner is None:
            if field in comments:
                yield name, column, comments[field]
        elif get_origin(hint) in (list, dict):
            yield from _field_comments(
                inner, column if name in ("runs", "sides") else f"{name}_{column}"
            )
        else:
            yield from _field_comments(inner, name, f"{column}_")
