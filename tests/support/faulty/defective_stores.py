"""Stores without replication, each with one known defect, for positive controls.

They serve every kind of request except transactions, and report no versions, like a database.
"""

from dataclasses import replace

from replication import protocol
from replication.errors import InvalidRequest
from replication.promises import Promises
from replication.replica import Replica, ReplicaCore, make
from replication.v1 import control_pb2, storage_pb2
from replication.values.ordered_updates import apply_update
from replication.values.writes import (
    WRITE_RESPONSES,
    conflict_error,
    passes_check,
    preconditions_of,
    versions_written_by,
)

LAG_END_NS = 600_000_000  # after the first read; before the final reads of a run of one second


class Store(Replica):
    """One copy of all keys. It is correct on one node; several nodes never hear of each other."""

    family = "leaderless"


class Correct(ReplicaCore):
    def __init__(self, replica):
        super().__init__(replica)
        self.versions = {}
        self.write_count = 0

    def submit(self, now, request_id, request):
        body, served = request.body, storage_pb2.Served(node=self.replica.me)
        if isinstance(body, storage_pb2.GetRequest):
            response = storage_pb2.GetResponse(served=served, versions=self.read(now, body.key))
        else:
            self.write_count += 1
            response = self.write(body) or WRITE_RESPONSES[type(body)](served=served)
        return [protocol.Reply(request_id, response)]

    def read(self, now, key):
        return [self.versions[key]] if key in self.versions else []

    def write(self, command):
        """Apply a write; return an error if it is refused."""
        if not self.passes(command):
            return conflict_error(command.key)
        self.apply(command)
        return None

    def passes(self, command):
        checks = preconditions_of(command)
        return all(passes_check(check, self.versions.get(check.key)) for check in checks)

    def apply(self, command):
        if isinstance(command, storage_pb2.PutRequest) and command.update:
            version = apply_update(self.versions.get(command.key), command)
            assert not isinstance(version, InvalidRequest), version
            self.versions[command.key] = version
        else:
            self.versions.update(versions_written_by(command))

    def contents(self):
        for key, version in sorted(self.versions.items()):
            yield control_pb2.KeyContents(key=key, owners=self.replica.members, versions=[version])

    def inspect_key(self, key):
        found = Correct.read(self, None, key)
        return control_pb2.InspectKeyResponse(owners=self.replica.members, versions=found)


class StopsStoring(Correct):
    """Acknowledges every write, but stores only the first few."""

    def write(self, command):
        return super().write(command) if self.write_count <= 3 else None


class IgnoresComparisons(Correct):
    """Applies a compare-and-set whatever the key holds."""

    def passes(self, command):
        return True


class RefusesAfterApplying(Correct):
    """Reports a conflict for every second write, although it has applied it."""

    def write(self, command):
        error = super().write(command)
        return conflict_error(command.key) if self.write_count % 2 else error


class ReadsLag(Correct):
    """Serves a third of the reads from a random earlier state, until ``LAG_END_NS``."""

    def __init__(self, replica):
        super().__init__(replica)
        self.states = [{}]
        self.first_request_ns = None

    def apply(self, command):
        super().apply(command)
        self.states.append(dict(self.versions))

    def read(self, now, key):
        self.first_request_ns = self.first_request_ns or now.monotonic_ns
        random = self.replica.random
        if now.monotonic_ns - self.first_request_ns > LAG_END_NS or random.random() > 1 / 3:
            return super().read(now, key)
        return self.read_earlier(now, random.choice(self.states).get(key), key)

    def read_earlier(self, now, earlier, key):
        return [] if earlier is None else [earlier]


class ReturnsReplacedVersions(ReadsLag):
    """Returns an earlier version as a sibling of the current one."""

    def read_earlier(self, now, earlier, key):
        current = Correct.read(self, now, key)
        return current if earlier is None or earlier in current else [earlier, *current]


def _backend(core, *, claims_order):
    """With a claimed order, the checks compare versions in real time, as for a leader."""
    promises = Promises("none", one_order=claims_order, fresh=claims_order, counters_and_sets=True)
    return replace(
        make(Store),
        create=lambda members, _, rng: core(Store(members, rng)),
        promises=lambda settings, members: promises,
    )


correct = _backend(Correct, claims_order=True)
correct_without_order = _backend(Correct, claims_order=False)
stops_storing = _backend(StopsStoring, claims_order=False)
ignores_comparisons = _backend(IgnoresComparisons, claims_order=True)
refuses_after_applying = _backend(RefusesAfterApplying, claims_order=True)
reads_lag = _backend(ReadsLag, claims_order=True)
returns_replaced_versions = _backend(ReturnsReplacedVersions, claims_order=False)
