"""Simulates a scenario under observation, and indexes the raw facts of the run."""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from functools import cached_property
from math import inf
from typing import Any
from unittest.mock import patch

from replication.history import History, Operation, Outcome, Phase
from replication.plan.client_policy import CONFLICT_RETRIES
from replication.plan.model import ResolvedFault
from replication.plan.plan import Plan
from replication.protocol import Family
from replication.running.simulation import execute
from tests.support.oracle.cores import READERS, Version
from tests.support.oracle.faults import observe_fault
from tests.support.oracle.observer import NodeRecord, Observer
from tests.support.oracle.truth import NOTICEABLE_NS

MEMBER_CHANGES = ("join", "leave", "replace")


def is_ok(operation: Operation) -> bool:
    return operation.outcome is Outcome.OK


def is_served(operation: Operation) -> bool:
    """A compare-and-set that found another value got its answer too."""
    return is_ok(operation) or operation.is_refused_conflict


def end_ns(operation: Operation) -> float:
    return inf if operation.complete_ns is None else operation.complete_ns


def latency_ns(operation: Operation) -> float:
    return end_ns(operation) - operation.intended_ns


def _count_updates_from_their_reads(history: History) -> list[Operation]:
    """Return the operations. The latency of a write after its read includes that of the read."""
    operations, reads = [], {}
    for op in sorted(history.operations, key=lambda op: op.index):
        if not op.kind.is_write:
            reads[op.client] = op
        elif history.read_modify_write and (read := reads.pop(op.client, None)):
            op = replace(op, intended_ns=op.intended_ns - latency_ns(read))
        operations.append(op)
    return operations


def as_request(parts: list[Operation]) -> Operation:
    first = next((part for part in parts if part.kind.is_write), parts[0])
    return replace(parts[-1], intended_ns=first.intended_ns)


class Run:
    """One observed run.

    Of the history, the truth uses only the requests, the times of the phases and the targets and
    injection times of the faults. It uses no event, sample, counter or progress report.
    """

    def __init__(
        self, history: History, nodes: dict[str, NodeRecord], resolved: Mapping[int, ResolvedFault]
    ) -> None:
        self.history = history
        self.protocol, self.settings = history.backend, history.settings
        self.nodes = nodes
        self.start_ns, self.end_ns = history.measure_start_ns, history.load_end_ns
        self.operations = _count_updates_from_their_reads(history)
        self.measured = [op for op in self.operations if op.phase is Phase.LOAD]
        self.writes = {op.write_id: op for op in self.operations if op.kind.is_write}
        self.acknowledged = [write for write in self.writes.values() if is_ok(write)]
        final = (op.invoke_ns for op in self.operations if op.phase is Phase.FINAL)
        # From here on, the runner's reads may repair the replicas.
        self.final_reads_ns = min(final, default=history.settle_end_ns)
        injected = [record for record in history.faults if record.injected_ns is not None]
        self.faults = [
            observe_fault(record, resolved[record.number], nodes, len(injected) == 1)
            for record in injected
        ]
        self.faults.sort(key=lambda fault: fault.start_ns)
        first_ns = self.faults[0].start_ns if self.faults else inf
        load = [op for op in self.operations if op.phase is not Phase.FINAL and not op.is_preload]
        self.healthy = [op for op in load if is_ok(op) and end_ns(op) < first_ns]
        # A drawn scenario has at most one, as its last fault.
        self.member_change = next((f for f in self.faults if f.kind in MEMBER_CHANGES), None)
        joins = self.member_change is not None and self.member_change.kind != "leave"
        self.first_members = frozenset(history.nodes[:-1] if joins else history.nodes)

    @cached_property
    def request_parts(self) -> list[list[Operation]]:
        """The operations of each request, which a client sends one after another.

        A read continues a request whose write was refused and may be retried. A write continues a
        request that has read its key for it.
        """
        retries_max = int(self.history.client_policy.get(CONFLICT_RETRIES, 0))
        requests: list[list[Operation]] = []
        latest: dict[str, list[Operation]] = {}
        for op in self.operations:
            if op.is_preload or op.phase is Phase.FINAL:
                continue
            parts = latest.get(op.client, [])
            if not (parts and self.history.read_modify_write):
                continues = False
            elif op.kind.is_write:
                continues = not parts[-1].kind.is_write and parts[-1].key == op.key
            else:
                continues = parts[-1].is_refused_conflict and len(parts) <= 2 * retries_max
            if not continues:
                parts = latest[op.client] = []
                requests.append(parts)
            parts.append(op)
        return requests

    @cached_property
    def requests(self) -> list[Operation]:
        """The measured requests, each as its last operation with its first write's due time."""
        return [as_request(parts) for parts in self.request_parts if parts[0].phase is Phase.LOAD]

    @cached_property
    def versions(self) -> dict[str, dict[Version, float]]:
        """By key, every version that a node stored, with the time at which the first one did."""
        stored_ns: dict[str, dict[Version, float]] = defaultdict(dict)
        for record in self.nodes.values():
            for key, timeline in record.keys.items():
                for time_ns, _, stored in timeline.changes():
                    for version in stored.versions:
                        stored_ns[key][version] = min(time_ns, stored_ns[key].get(version, inf))
        return stored_ns

    @cached_property
    def healthy_limits_ns(self) -> dict[bool, float]:
        """For writes and reads, the latency that is noticeably above all before the first fault."""
        latencies_ns: dict[bool, list[float]] = {True: [], False: []}
        for op in self.requests:
            if is_served(op) and end_ns(op) < self.faults[0].start_ns:
                latencies_ns[op.kind.is_write].append(latency_ns(op) + NOTICEABLE_NS)
        default_ns = self.history.slow_request_ns
        return {is_write: max(ns, default=default_ns) for is_write, ns in latencies_ns.items()}

    @cached_property
    def updates(self) -> set[int]:
        """The indexes of the writes whose client had just read their key, as part of the update."""
        previous: dict[str, Operation] = {}
        indexes = set()
        for op in self.operations if self.history.read_modify_write else ():
            read, previous[op.client] = previous.get(op.client), op
            if op.kind.is_write and read and not read.kind.is_write and is_ok(read):
                indexes.add(op.index)
        return indexes

    @cached_property
    def members(self) -> frozenset[str]:
        """The members at the end of the run."""
        change = self.member_change
        if change is None:
            return self.first_members
        members = frozenset(self.history.nodes)
        if change.kind != "join":
            members -= change.nodes
        known_ns = min(
            record.role.first(-inf, lambda role: role.members == members)
            for record in self.nodes.values()
        )
        # A change that the operator gave up may still complete during the final reads.
        is_known = bool(members) and known_ns <= self.final_reads_ns
        has_failed = change.end_ns < inf and not is_known
        return self.first_members if has_failed else members

    def learners(self, key: str) -> frozenset[str]:
        """Return the spares that a failed change has left as non-voting replicas of ``key``."""
        listed = []
        for node in self.members:
            ranges = self.nodes[node].role.at(self.final_reads_ns).learners
            earlier = [learners for first_key, learners in ranges if first_key <= key]
            listed.append(earlier[-1] if earlier else frozenset())
        return frozenset.intersection(*listed) - self.first_members - self.members

    def replicas(self, key: str, time_ns: float = inf) -> frozenset[str]:
        """Return the nodes that are meant to store ``key``, before or after a membership change."""
        if self.members == self.first_members:
            time_ns = min(time_ns, self.final_reads_ns)
        placement = self.nodes[min(self.members)].placement.at(time_ns)
        return self.members if placement is None else frozenset(placement(key))


def _observe_pauses(node: Any, observer: Observer) -> None:
    """Record when a node is paused. Another fault may end a pause before its own fault does."""
    pause, resume = node.pause, node.resume

    def observed_pause() -> None:
        observer.set_paused(node.name, True)
        pause()

    def observed_resume() -> int:
        observer.set_paused(node.name, False)
        return resume()

    node.pause, node.resume = observed_pause, observed_resume


def observe(plan: Plan, family: Family) -> Run:
    """Simulate one side of ``plan`` as `replication simulate` does, and record its nodes."""
    with observing_simulations() as runs:
        execute.simulate(plan, family, closely=True)
    return runs[0]


@contextmanager
def observing_simulations() -> Iterator[list[Run]]:
    """Record the nodes of every simulation that this process runs in the meantime."""
    runs, simulate = [], execute.simulate

    def observed(plan: Plan, family: Family, *arguments: Any, **options: Any) -> Any:
        with _observed_world(plan, family) as observer:
            result = simulate(plan, family, *arguments, **options | {"watcher": observer})
        runs.append(Run(result.history, observer.nodes, result.resolved))
        return result

    with patch.object(execute, "simulate", observed):
        yield runs


@contextmanager
def _observed_world(plan: Plan, family: Family) -> Iterator[Observer]:
    observer = Observer(READERS[plan.backends[family].name])
    make_world = execute.make_world

    def make_observed_world(*arguments: Any, **options: Any) -> Any:
        world = make_world(*arguments, **options)
        observer.now_ns = lambda: world.now_ns
        for node in world.nodes.values():
            _observe_pauses(node, observer)
        return world

    stores = observer.stores.installed(plan.backends[family].name)
    with patch.object(execute, "make_world", make_observed_world), stores:
        yield observer
