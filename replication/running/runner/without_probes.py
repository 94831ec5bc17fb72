"""Removes the keys of the clients' probes (``client.probes``) from what the nodes report.

The checks and metrics describe the application's data. The messages and the CPU time that probes
cost the nodes still count.
"""

from collections.abc import Iterable, Iterator, Sequence

from replication.history import NodeEvent
from replication.node.version_changes import Restored, VersionChange, VersionReport
from replication.running.client.probes import PROBE_PREFIX
from replication.system import SystemObservations
from replication.v1 import control_pb2


def contents_without_probes(
    contents: Iterable[control_pb2.KeyContents],
) -> Sequence[control_pb2.KeyContents]:
    return [entry for entry in contents if not entry.key.startswith(PROBE_PREFIX)]


def remove_probes(observations: SystemObservations) -> None:
    """Remove the events, progress reports and version changes of probes, in place."""
    observations.events = [*_events_without_probes(observations.events)]
    observations.versions = map(_versions_without_probes, observations.versions)
    observations.progress = [
        (time_ns, node, [each for each in batch if not _is_probe(getattr(each, "key", ""))])
        for time_ns, node, batch in observations.progress
    ]


def _is_probe(key_or_write_id: object) -> bool:
    return isinstance(key_or_write_id, str) and key_or_write_id.startswith(PROBE_PREFIX)


def _events_without_probes(events: Iterable[NodeEvent]) -> Iterator[NodeEvent]:
    for event in events:
        if _is_probe(event.fields.get("key")):
            continue
        for name in ("keys", "write_ids", "writes"):
            if isinstance(items := event.fields.get(name), list):
                event.fields[name] = [item for item in items if not _mentions_probe(item)]
        yield event


def _mentions_probe(item: object) -> bool:
    return any(map(_is_probe, item.values())) if isinstance(item, dict) else _is_probe(item)


def _versions_without_probes(report: VersionReport) -> VersionReport:
    time_ns, node, changes = report
    kept: list[VersionChange] = []
    for change in changes:
        if isinstance(change, Restored):
            kept.append(Restored([each for each in change.keys if not _is_probe(each.key)]))
        elif not _is_probe(change.key):
            kept.append(change)
    return time_ns, node, kept
