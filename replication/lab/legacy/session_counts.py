"""Counts the violations of the session guarantees as ``metric_definitions`` 9 and earlier did.

A read had to reflect only the latest write or read of a client. The writes that the read itself
returned required nothing.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator

from replication.analysis.checks.lineage import LatestOperationIndex, Lineage
from replication.analysis.checks.newest import NewestWriteIndex
from replication.analysis.checks.sessions import CHECKS, reads_with_observed_writes
from replication.analysis.findings import SideFindings
from replication.checker.findings import Verdict
from replication.checker.view import View
from replication.history import Operation, Outcome


def restore_earlier_session_counts(side: SideFindings, view: View) -> None:
    """Correct the findings in ``side``. Today's checks find all that the earlier ones did."""
    findings = [side.findings[check.name] for check in CHECKS if check.name in side.findings]
    violated = [finding for finding in findings if finding.violations]
    counts = Counter(_violated_guarantees(view) if violated else ())
    for finding in violated:
        finding.violations = finding.counts["broken"] = counts[finding.check]
        if not finding.violations:
            finding.verdict, finding.witnesses = Verdict.VALID, []


class _Sessions:
    """The acknowledged operations of each client."""

    def __init__(self, view: View) -> None:
        self._view = view
        self.reads_by_client: dict[str, list[Operation]] = defaultdict(list)
        groups: dict[tuple[str, str, bool], list[Operation]] = defaultdict(list)
        for operation in view.operations:
            if operation.outcome is Outcome.OK:
                groups[operation.key, operation.client, operation.kind.is_write].append(operation)
                if not operation.kind.is_write:
                    self.reads_by_client[operation.client].append(operation)
        self._indexes = {group: LatestOperationIndex(each) for group, each in groups.items()}

    def required_writes(self, key: str, later: Operation, is_write: bool) -> list[Operation]:
        """Return what the client of ``later`` had last written to ``key``, or last read from it."""
        index = self._indexes.get((key, later.client, is_write))
        latest = index.latest_before(later.invoke_ns) if index else None
        if latest is None:
            return []
        writes = [latest] if is_write else self._view.source_writes(latest.seen)
        return [write for write in writes if write.key == key]


def _violated_guarantees(view: View) -> Iterator[str]:
    """Yield the name of a guarantee once for each read that violates it."""
    sessions, lineage = _Sessions(view), view.cached(Lineage)
    newest = NewestWriteIndex(view, lineage.supersedes)
    for reads in sessions.reads_by_client.values():
        for read, observed in reads_with_observed_writes(view, reads):
            if not any(lineage.misses_write(read, op) for op in newest.newest_writes_before(read)):
                continue
            foreign = [write for write, _ in observed.values() if write.client != read.client]
            for name, operations, is_write in (
                ("read-your-writes", [read], True),
                ("monotonic-reads", [read], False),
                ("monotonic-writes", foreign, True),
                ("writes-follow-reads", foreign, False),
            ):
                required = []
                for operation in operations:
                    required += sessions.required_writes(read.key, operation, is_write)
                if any(lineage.misses_write(read, write) for write in required):
                    yield name
