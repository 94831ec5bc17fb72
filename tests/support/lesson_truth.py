"""What really happened in a simulated session of the live page, frame by frame.

This is the oracle for the page's captions and badges. It reads the nodes of the simulator, the
records of the fault injector and the clients' operations, and none of the facts that the page gets.
It shares only the labels of values with the page.
"""

from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from replication.addons.live.carts import CartTracker, is_cart_plan
from replication.addons.live.observations import colour_name_of_write
from replication.addons.live.side import LOG_ENTRIES_MAX
from replication.backends.registry import load_backend
from replication.history import OperationKind, Outcome
from replication.plan.workloads.transfers import OPENING_BALANCE, account_balance
from replication.running.client.requests import split_elements
from replication.v1 import event_pb2

MS = 1_000_000
SLOW_NS = 150 * MS  # a client waits if its request has taken longer than this,
FAILURE_NS = 1500 * MS  # or if its last request failed within this time and no fault has ended


class NodeState(NamedTuple):
    role: str  # "down" or "paused", or the role in the protocol
    term: int = 0
    leader: str = ""
    values: tuple[str, ...] = ()  # ids of the writes of the first key, also while the node is down
    is_fallback: bool = False
    has_tombstone: bool = False
    entries: tuple[tuple[int, int], ...] = ()  # index and term of the last log entries
    commit_index: int = 0


class Recording:
    """Samples one simulated cluster just before each poll of the page's observer."""

    def __init__(self, observer, plan, family):
        self.plan, self.family = plan, family
        self.promises = observer.world.promises
        self.key = plan.keys()[0]
        self.faults = observer._execution.nemesis.records
        self.operations = []
        self.first_events = {}  # the time by kind of event and node
        self.nodes = {}  # the state of each node, by time since the start of the load
        self.leaders = {}  # the term and the node of each leader so far, by that time
        self.holders = {}  # the nodes that have ever stored a write, by its id
        self.discarders = {}  # the nodes that have truncated a write from their logs, by its id
        self._activity = {}
        self.zero_ns = observer._execution.history.load_start_ns

    def sample(self, observer):
        world = observer.world
        self.operations += observer._execution.driver.operations
        for time_ns, name, event in world.events:
            if time_ns > self.zero_ns:
                # An event that waited for a disk sync is first known in this sample.
                known_ns = max(time_ns, self.zero_ns + next(reversed(self.nodes), 0) + 1)
                self.first_events.setdefault((event.WhichOneof("kind"), name), known_ns)
            for write in event.log_truncated.write_ids:
                self.discarders.setdefault(f"{write.client_id}:{write.sequence}", set()).add(name)
        before = next(reversed(self.nodes.values()), {})
        nodes = {
            name: self._node_state(name, world.nodes[name], before.get(name, NodeState("")))
            for name in self.plan.nodes
        }
        leading = {(node.term, name) for name, node in nodes.items() if node.role == "leader"}
        earlier = next(reversed(self.leaders.values()), set())
        self.nodes[world.now_ns - self.zero_ns] = nodes
        self.leaders[world.now_ns - self.zero_ns] = earlier | leading

    def _node_state(self, name, node, before):
        if not node.alive:
            return before._replace(role="down")
        activity = node.core, node.busy_ns, node.paused
        if self._activity.get(name) == activity:
            return before  # the node has handled nothing since the last sample
        self._activity[name] = activity
        status = node.core.status()
        role = event_pb2.Role.Name(status.role).removeprefix("ROLE_").lower()
        state = NodeState("paused" if node.paused else role, status.term, status.leader)
        for entry in node.core.contents():
            ids = [f"{v.write_id.client_id}:{v.write_id.sequence}" for v in entry.versions]
            for write_id in ids:
                self.holders.setdefault(write_id, set()).add(name)
            if entry.key == self.key:
                live = [id_ for id_, v in zip(ids, entry.versions, strict=True) if not v.tombstone]
                is_fallback = entry.stand_in or name not in entry.owners
                state = state._replace(
                    values=tuple(live), is_fallback=is_fallback, has_tombstone=ids and not live
                )
        if hasattr(node.core, "ballot"):
            ballot = node.core.ballot(LOG_ENTRIES_MAX)
            for *_, write_id in ballot.entries:
                self.holders.setdefault(write_id, set()).add(name)
            entries = tuple((index, term) for index, term, _ in ballot.entries)
            state = state._replace(entries=entries, commit_index=ballot.commit_index)
        return state

    @cached_property
    def writes(self):
        """All writes of the finished recording, by id."""
        return {each.write_id: each for each in self.operations if each.kind.is_write}

    def label(self, write_id):
        if is_cart_plan(self.plan):
            return CartTracker(len(self.plan.clients)).item_added_by(write_id)
        return colour_name_of_write(write_id)

    def precedes(self, write_id, later):
        """Return whether a write had ended before the operation ``later`` began."""
        write = self.writes.get(write_id)
        return write is not None and write.complete_ns <= later.invoke_ns

    @cached_property
    def stale_reads(self):
        """The reads that returned only versions older than a write that was acknowledged before."""

        def is_stale(read):
            writes = [write for write in self.writes.values() if write.key == read.key]
            if not read.seen and any(write.kind is OperationKind.DELETE for write in writes):
                return False
            return any(
                write.outcome is Outcome.OK
                and write.complete_ns < read.invoke_ns
                and all(self.precedes(version.write_id, write) for version in read.seen)
                for write in writes
            )

        reads = [each for each in self.operations if not each.kind.is_write]
        return [read for read in reads if read.outcome is Outcome.OK and is_stale(read)]

    @cached_property
    def sums(self):
        """The end and the result of each read of all accounts."""
        reads = {}
        for each in self.operations:
            if not each.kind.is_write and each.outcome is Outcome.OK:
                reads.setdefault((each.client, each.transaction), []).append(each)
        return sorted(
            (
                max(read.complete_ns for read in group),
                sum(account_balance([version.value for version in read.live]) for read in group),
            )
            for group in reads.values()
            if len(group) == len(self.plan.keys())
        )


@dataclass
class Truth:
    """The observations of ``replication.plan.moments`` for one cluster, in the frame at ``t``."""

    run: Recording
    t: int

    def __post_init__(self):
        self.now_ns = self.run.zero_ns + self.t
        self.nodes = self.run.nodes[self.t]

    def observe(self, name):
        return getattr(self, name.replace("-", "_"))()

    def _where(self, test):
        return [name for name, node in self.nodes.items() if test(node)]

    def _running(self, test=lambda node: True):
        return self._where(lambda node: node.role not in ("down", "paused") and test(node))

    # Settings.

    def system(self):
        return load_backend(self.run.plan.backends[self.run.family].path).title

    def n(self):
        return self.run.promises.n

    def w(self):
        return self.run.promises.w

    def r(self):
        return self.run.promises.r

    def overlap(self):
        return self.r() + self.w() > self.n()

    # Faults.

    def _has_passed(self, time_ns):
        return time_ns is not None and time_ns <= self.now_ns

    def injected_faults(self):
        return [fault for fault in self.run.faults if self._has_passed(fault.injected_ns)]

    def active_faults(self):
        return [each for each in self.injected_faults() if not self._has_passed(each.healed_ns)]

    def _affected_by(self, *kinds):
        faults = [fault for fault in self.active_faults() if fault.kind in kinds]
        return [name for name in self.nodes if any(name in fault.nodes for fault in faults)]

    def partition(self):
        return next((each for each in self.active_faults()[::-1] if each.kind == "partition"), None)

    def faults(self):
        return len(self.injected_faults())

    def last_change(self):
        faults = self.injected_faults()
        assert {fault.kind for fault in faults} <= {"kill"}, "only crashes are described here"
        verb = "crashed" if self.active_faults() else "restarted"
        return faults and f"{faults[-1].nodes[0]} {verb}"

    def down(self):
        return self._where(lambda node: node.role == "down")

    def restarted(self):
        earlier = [nodes for t, nodes in self.run.nodes.items() if t < self.t]
        return [n for n in self._running() if any(nodes[n].role == "down" for nodes in earlier)]

    def minority(self):
        return self._running() if len(self._running()) <= len(self.nodes) // 2 else []

    def isolated(self):
        sides = self.partition().sides if self.partition() else []
        groups = [self.nodes.keys() & side for side in sides]
        return sorted(n for group in groups if len(group) <= len(self.nodes) // 2 for n in group)

    def healed(self):
        return not self.partition() and any(f.kind == "partition" for f in self.injected_faults())

    def slow(self):
        return self._affected_by("delay", "jitter")

    def lossy(self):
        return self._affected_by("loss")

    # Leadership.

    def _leaders(self):
        by_term = sorted(self.run.leaders[self.t], reverse=True)
        return [*dict.fromkeys(name for _, name in by_term)] if self.run.promises.has_leader else []

    def _follows(self, name, leader):
        return (self.nodes[name].role, self.nodes[name].leader) == ("follower", leader)

    def leader(self):
        return [name for name in self._leaders()[:1] if self.nodes[name].role == "leader"]

    def isolated_leader(self):
        return [name for name in self.leader() if name in self.isolated()]

    def slow_leader(self):
        return [name for name in self.leader() if name in self.slow()]

    def crashed_leader(self):
        return [name for name in self._leaders()[:1] if name in self.down()]

    def undetected(self):
        running = self._running()
        return [n for n in self.crashed_leader() if all(self._follows(m, n) for m in running)]

    def candidates(self):
        return self._where(lambda node: node.role in ("candidate", "pre_candidate"))

    def old_leader(self):
        return self.leader() and self._leaders()[1:2]

    def new_leader(self):
        return self.old_leader() and self.leader()

    def rejoined(self):
        return [name for name in self.old_leader() if self._follows(name, *self.leader())]

    # Logs and events.

    def uncommitted(self):
        ahead = self._where(
            lambda node: node.role != "down" and any(i > node.commit_index for i, _ in node.entries)
        )
        return [name for name in ahead if name in self.isolated()]

    def conflicting(self):
        terms = {i: term for name in self.leader() for i, term in self.nodes[name].entries}
        return self._running(lambda node: any(terms.get(i, t) != t for i, t in node.entries))

    def _reporters(self, kind):
        return [n for n in self.nodes if self._has_passed(self.run.first_events.get((kind, n)))]

    def truncated(self):
        return self._reporters("log_truncated")

    def hints_delivered(self):
        return self._reporters("hints_delivered")

    def purged(self):
        return self._reporters("tombstone_purged")

    def merged(self):
        return self._reporters("siblings_resolved")

    # Clients.

    @cached_property
    def _ended(self):
        return [each for each in self.run.operations if each.complete_ns <= self.now_ns]

    @cached_property
    def _in_flight(self):
        return [o for o in self.run.operations if o.invoke_ns <= self.now_ns < o.complete_ns]

    def unserved(self):
        waiting = {o.client for o in self._in_flight if self.now_ns - o.invoke_ns > SLOW_NS}
        heals_ns = [each.healed_ns for each in self.run.faults if self._has_passed(each.healed_ns)]
        since_ns = max([self.now_ns - FAILURE_NS, *heals_ns])
        for client, last in {each.client: each for each in self._ended}.items():
            if _has_failed(last) and last.complete_ns > since_ns:
                waiting.add(client)
        return [client for client in self.run.plan.homes if client in waiting]

    def waited(self):
        start_ns = max(fault.injected_ns for fault in self.injected_faults())
        recent = [each for each in self._ended if each.complete_ns >= start_ns]
        waited = {
            o.client for o in recent if _has_failed(o) or o.complete_ns - o.invoke_ns > SLOW_NS
        }
        return [client for client in self.run.plan.homes if client in {*waited, *self.unserved()}]

    def stale_reads(self):
        return sum(read.complete_ns <= self.now_ns for read in self.run.stale_reads)

    def lost(self):
        """The items that no cart contains, or the writes that a replaced leader did not pass on."""
        run = self.run
        writes = [each for each in self._ended if each.kind.is_write and each.outcome is Outcome.OK]
        if is_cart_plan(run.plan):
            carts = [run.writes[id_].value for node in self.nodes.values() for id_ in node.values]
            kept = {element for cart in carts for element in split_elements(cart)}
            lost = [write for write in writes if write.write_id.replace(":", "-") not in kept]
        else:
            assert run.promises.has_leader, "no lesson names the lost writes of other clusters"
            lost = [write for write in writes if not self._has_spread(write)]
        return [run.label(write.write_id) for write in lost]

    def _has_spread(self, write):
        holders = {write.node, *self.run.holders.get(write.write_id, ())}
        keepers = holders - self.run.discarders.get(write.write_id, set())
        return self._leaders()[0] in keepers or len(holders) > len(self.nodes) // 2

    def _sums(self):
        return [total for end_ns, total in self.run.sums if end_ns <= self.now_ns]

    def total(self):
        return next(reversed(self._sums()), None)

    def wrong_total(self):
        expected = OPENING_BALANCE * len(self.run.plan.keys())
        return next((total for total in reversed(self._sums()) if total != expected), None)

    # The first key.

    def _last(self, test):
        operations = [each for each in self._ended if each.key == self.run.key and test(each)]
        return operations[-1] if operations else None

    def _acknowledged(self):
        return self._last(lambda each: each.kind.is_write and each.outcome is Outcome.OK)

    def writer(self):
        return [o.client for o in self._in_flight if o.key == self.run.key and o.kind.is_write]

    def deleted(self):
        return self._acknowledged() and self._acknowledged().kind is OperationKind.DELETE

    def value(self):
        write = self._acknowledged()
        return write and not self.deleted() and self.run.label(write.write_id)

    def unacknowledged(self):
        write = self._last(lambda each: each.kind.is_write)
        return write and write.outcome is not Outcome.OK and self.run.label(write.write_id)

    def stale_value(self):
        read = self._last(lambda each: not each.kind.is_write and each.outcome is Outcome.OK)
        if read not in self.run.stale_reads:
            return None
        return " and ".join(sorted(self.run.label(v.write_id) for v in read.live)) or "nothing"

    def diverged(self):
        partition = self.partition()
        nodes = {
            each.node
            for each in self._ended
            if (each.key, each.outcome) == (self.run.key, Outcome.OK) and each.kind.is_write
            if partition and each.invoke_ns >= partition.injected_ns
        }
        return partition and sum(not nodes.isdisjoint(side) for side in partition.sides) > 1

    def replicas(self):
        return self._where(lambda node: node.values and not node.is_fallback)

    def crashed_replicas(self):
        return [name for name in self.replicas() if name in self.down()]

    def up_to_date(self):
        write = self._acknowledged()
        return [n for n in self.replicas() if write and write.write_id in self.nodes[n].values]

    def outdated(self):
        write = self._acknowledged()
        return [
            name
            for name in self.replicas()
            if write and all(self.run.precedes(id_, write) for id_ in self.nodes[name].values)
        ]

    def siblings(self):
        return self._running(lambda node: len(node.values) > 1)

    def tombstones(self):
        return self._running(lambda node: node.has_tombstone)

    def hints(self):
        return self._running(lambda node: node.values and node.is_fallback)


def _has_failed(operation):
    """Return whether a request was not served. A refused compare-and-set was served."""
    return operation.outcome is not Outcome.OK and operation.error != "Conflict"
