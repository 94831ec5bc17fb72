"""Separates a run from the earlier runs on the same built-in cluster.

The checks assume that every key is missing at first, and nodes take a known write id for a retry.
So keys and client ids get a suffix on their way to the nodes. It is removed from everything that
comes back, and whatever concerns the keys of other runs is left out. For example, the second run's
key ``k0001`` is stored as ``k0001<2>``.
"""

from collections.abc import Iterable, Iterator
from copy import copy
from dataclasses import dataclass, replace
from typing import Any

from replication.errors import OperationError
from replication.history import NodeEvent
from replication.node.arrivals import Arrival
from replication.node.progress import KeyProgress, Progress
from replication.node.version_changes import Restored, VersionChange
from replication.protocol import StorageRequest, StorageResponse
from replication.running.client.attempts import Attempt, AttemptSink
from replication.running.cluster.links import AttemptTransport
from replication.v1 import control_pb2, storage_pb2


@dataclass(frozen=True, slots=True)
class RunNamespace:
    """Translates between the names in a run's history and those on the nodes."""

    suffix: str

    def request(self, original: StorageRequest) -> StorageRequest:
        """Return a copy of a request with the names on the nodes."""
        assert not isinstance(original, storage_pb2.TransactRequest), "it gets a new cluster"
        request = copy(original)
        request.key += self.suffix
        if not isinstance(request, storage_pb2.GetRequest):
            request.write_id.client_id += self.suffix
        return request

    def restore_versions(self, versions: Iterable[storage_pb2.Version]) -> None:
        """Give versions the write ids of the history. One of another run stays unknown to it."""
        for version in versions:
            version.write_id.client_id = version.write_id.client_id.removesuffix(self.suffix)

    def contents(
        self, entries: Iterable[control_pb2.KeyContents]
    ) -> Iterator[control_pb2.KeyContents]:
        for entry in entries:
            if entry.key.endswith(self.suffix):
                entry.key = entry.key.removesuffix(self.suffix)
                self.restore_versions(entry.versions)
                yield entry

    def arrivals(self, arrivals: Iterable[Arrival]) -> Iterator[Arrival]:
        for time_ns, node, parts in arrivals:
            if time_ns >= 0:
                own = [part._replace(write_ids=self._restore(part.write_ids)) for part in parts]
                yield time_ns, node, own

    def events(self, events: Iterable[NodeEvent]) -> Iterator[NodeEvent]:
        for event in events:
            keys = [event.fields["key"]] if "key" in event.fields else event.fields.get("keys")
            if keys and isinstance(keys, list) and not any(k.endswith(self.suffix) for k in keys):
                continue
            yield replace(event, fields=self._restore(event.fields))

    def progress(self, reports: Iterable[Progress]) -> Iterator[Progress]:
        for report in reports:
            if not isinstance(report, KeyProgress):
                yield report
            elif report.key.endswith(self.suffix):
                key, version = self._restore((report.key, report.version))
                yield report._replace(key=key, version=version)

    def version_changes(self, changes: Iterable[VersionChange]) -> list[Any]:
        own: list[VersionChange] = []
        for change in changes:
            if isinstance(change, Restored):
                own.append(Restored(self.version_changes(change.keys)))
            elif change.key.endswith(self.suffix):
                own.append(type(change)(*map(self._restore, change)))
        return own

    def _restore(self, value: Any) -> Any:
        if isinstance(value, str):
            return value.replace(self.suffix, "")
        if isinstance(value, dict):
            return {name: self._restore(item) for name, item in value.items()}
        if isinstance(value, list | tuple):
            return type(value)(map(self._restore, value))
        return value


@dataclass(frozen=True, slots=True)
class NamespacedTransport:
    """An ``AttemptTransport`` that translates requests and responses."""

    namespace: RunNamespace
    nodes: AttemptTransport

    def submit(self, attempt: Attempt, sink: AttemptSink) -> bool:
        translated = replace(attempt, request=self.namespace.request(attempt.request))
        return self.nodes.submit(translated, _RestoringSink(self.namespace, attempt, sink))


@dataclass(slots=True)
class _RestoringSink:
    namespace: RunNamespace
    original: Attempt
    sink: AttemptSink

    def on_result(self, attempt: Attempt, result: StorageResponse | OperationError) -> None:
        if isinstance(result, storage_pb2.GetResponse):
            self.namespace.restore_versions(result.versions)
        self.sink.on_result(self.original, result)
