"""The output of ``kv get --all-replicas``: each node's copy of one key, as a table or as JSON."""

from collections.abc import Iterator, Sequence
from dataclasses import asdict
from typing import Any

from replication.addons.service.replicas import ReplicaCopy
from replication.running.client.requests import to_seen_version
from replication.v1 import storage_pb2

_VALUE_CHARACTERS_MAX = 24  # JSON has the whole value


def table_lines(copies: Sequence[ReplicaCopy]) -> list[str]:
    """Return a table with a row for each version on each node, and without empty columns."""
    owners = _owners(copies)
    rows = [row for copy in copies for row in _rows(copy, owners)]
    columns = []
    for index, title in enumerate(("node", "role", "value", "version", "applied index")):
        cells = [row[index] for row in rows]
        if any(cells):
            width = max(map(len, [title, *cells]))
            columns.append([cell.ljust(width) for cell in (title, *cells)])
    return ["  ".join(line).rstrip() for line in zip(*columns, strict=True)]


def json_record(key: str, copies: Sequence[ReplicaCopy]) -> dict[str, Any]:
    nodes: dict[str, object] = {}
    for copy in copies:
        stored = copy.stored
        record: dict[str, object] = {"state": copy.state}
        if copy.state == "up":
            for name, versions in (
                ("versions", stored.versions),
                ("fallback_versions", stored.fallback_versions),
            ):
                omitted = {"value": None} if stored.omits_values else {}
                record[name] = [asdict(to_seen_version(each)) | omitted for each in versions]
            has_log = stored.HasField("applied_index")
            record["applied_index"] = stored.applied_index if has_log else None
        nodes[copy.node] = record
    return {"key": key, "replicas": _owners(copies), "nodes": nodes}


def _owners(copies: Sequence[ReplicaCopy]) -> list[str]:
    """Return the nodes that should store the key, according to any node."""
    return list(dict.fromkeys(owner for copy in copies for owner in copy.stored.owners))


def _rows(copy: ReplicaCopy, owners: Sequence[str]) -> Iterator[list[str]]:
    stored = copy.stored
    role = "replica" if copy.node in owners else "not a replica" if owners else ""
    applied = str(stored.applied_index) if stored.HasField("applied_index") else ""
    if copy.state != "up":
        yield [copy.node, role, f"({copy.state})", "", ""]
    elif not stored.versions and not stored.fallback_versions:
        yield [copy.node, role, "" if role == "not a replica" else "(missing)", "", applied]
    for name, versions in ((role, stored.versions), ("fallback", stored.fallback_versions)):
        for version in versions:
            value = _format_value(version, is_known=not stored.omits_values)
            yield [copy.node, name, value, _format_version(version), applied]


def _format_value(version: storage_pb2.Version, *, is_known: bool) -> str:
    """Return the value in quotes, so that it differs from a remark such as "(deleted)"."""
    if version.tombstone:
        return "(deleted)"
    if not is_known:
        return "(not shown)"
    text = version.value.decode(errors="replace")
    return repr(text[:_VALUE_CHARACTERS_MAX]) + ("..." if len(text) > _VALUE_CHARACTERS_MAX else "")


def _format_version(version: storage_pb2.Version) -> str:
    """Return what the protocol compares versions by: a timestamp, a dot or the write's id."""
    seen = to_seen_version(version)
    if seen.timestamp_ns:
        return f"timestamp {seen.timestamp_ns}"
    return f"dot {seen.dot}" if seen.dot else f"write {ascii(seen.write_id)[1:-1]}"
