"""A cluster of external Maelstrom programs that implements ``replication.system.System``.

This process routes all messages between the programs, and acts as their clients.
"""

import asyncio
from collections.abc import Iterable, Iterator, Sequence
from itertools import cycle
from pathlib import Path

from replication.addons.engines.host import Host
from replication.addons.engines.kv_adapter import KvAdapter
from replication.addons.engines.sandbox.environment import own_program_variables
from replication.addons.engines.sandbox.processes import read_log_tail
from replication.addons.maelstrom.leader_detection import LeaderDetector
from replication.addons.maelstrom.network import EmulatedNetwork
from replication.addons.maelstrom.process import Message, ReplicaProcess
from replication.addons.maelstrom.requests import CLIENT, RequestClient
from replication.addons.maelstrom.workloads import Broadcast, LinKv, Workload
from replication.backends.registry import load_backend
from replication.errors import InvalidRequest, OperationError
from replication.history import NodeEvent, OperationKind
from replication.node.events import event_record
from replication.plan.model import ClockFault, FaultKind, LinkRule
from replication.plan.plan import Plan
from replication.plan.workloads.operations import GeneratedWorkload, named_rng
from replication.protocol import Family, NodeId
from replication.running.client.attempts import AttemptSink
from replication.running.cluster.cpu_contention import CpuContentionMonitor
from replication.running.cluster.links import ClientLink, ClientLinks
from replication.running.host.timers import TimerfdClock
from replication.system import (
    DiskCounts,
    DiskState,
    Evidence,
    Link,
    NoAnswer,
    NodeFailed,
    SystemObservations,
)
from replication.util.tasks import gather_or_cancel, gather_to_completion
from replication.v1 import control_pb2, event_pb2
from replication.wording.phrases import join_names

INIT_TIMEOUT_S = 10.0  # as long as Maelstrom waits (src/maelstrom/db.clj)
PROBE_TIMEOUT_S = 1.0
SERVING_TIMEOUT_S = 30.0
PREPARE_TIMEOUT_S = 5.0  # per replica
CONTENTS_TIMEOUT_S = 10.0
POLL_S = 0.02
UNSUPPORTED_FAULT_MESSAGE = (
    "clock and disk faults are not supported: a program uses this machine's clock and disk"
)
REAL_TIME_NOTE = (
    "A program runs in real time: the seed reproduces its operations and faults, but not the "
    "whole run."
)
SUPPORTED_WORKLOADS_NOTE = (
    "Only programs for Maelstrom's workloads lin-kv and broadcast can be tested, not those for "
    "its transactions, counters or logs"
)
# Fault kinds that programs support: this process controls their processes and their messages.
SUPPORTED_FAULT_KINDS = [
    kind
    for kind in FaultKind
    if (kind.spec.supported_on_databases and kind is not FaultKind.DISK)
    or kind in (FaultKind.DUPLICATE, FaultKind.REORDER, FaultKind.BANDWIDTH)
]
# Maelstrom destinations that don't exist here, each with the explanation for the error message.
UNKNOWN_DESTINATION_HINTS = {
    **dict.fromkeys(
        ("lin-kv", "seq-kv", "lww-kv", "lin-tso"),  # doc/services.md
        "Maelstrom's services are not supported",
    ),
    "n0": "node ids start at n1; use --set first=0 to start at n0",  # src/maelstrom/core.clj
}
CREATED_KEYS_MAX = 100_000  # with more, a key is created by its first write


def _uses_compare_and_set(plan: Plan, family: Family) -> bool:
    kinds = (plan.update_kinds.get(family), *plan.workload.operation_kinds)
    return OperationKind.COMPARE_AND_SET in kinds


class MaelstromCluster:
    """A cluster in which each replica is a process of an external Maelstrom program.

    The replicas keep their files in ``folder``. Create the cluster inside a running event loop.
    """

    simulated = False

    def __init__(self, plan: Plan, family: Family, folder: Path) -> None:
        backend, settings = load_backend(plan.backends[family].path), plan.backends[family].settings
        has_leader = backend.promises(settings, len(plan.nodes)).has_leader
        folder = folder.resolve()
        self.clock = TimerfdClock()
        self.failures: list[NodeFailed] = []
        self.failed = asyncio.Event()
        self._command = (backend.program,)
        self._has_leader = has_leader
        self._backend = backend.name
        self._nodes: dict[NodeId, ReplicaProcess] = {}
        environment = own_program_variables()
        for number, node in enumerate(plan.nodes, 1):
            host = Host(node, node, node, folder / node, environment=environment)
            self._nodes[node] = ReplicaProcess(
                host, number, self._route_message, self._on_node_failure
            )
        # Messages for a starting replica wait here.
        self._startup_buffers: dict[NodeId, list[bytes]] = {}
        self._ready: set[NodeId] = set()  # replicas that have answered init since their last start
        names = {node: f"n{number}" for number, node in enumerate(plan.nodes, settings.first)}
        self._nodes_by_maelstrom_id = {name: node for node, name in names.items()}
        self._request_client = RequestClient(
            self._write_line, names, has_leader=has_leader, on_unsupported=self._on_unsupported
        )
        rng = named_rng(plan.seed, "wires", family.value)
        self._network = EmulatedNetwork(self.clock, rng, self._deliver)
        self._leader_detector = LeaderDetector(plan.nodes)
        self._events: list[NodeEvent] = []
        workload_type: type[Workload] = Broadcast if family in plan.updates_applied else LinKv
        hosts = {node: program.host for node, program in self._nodes.items()}
        keys = plan.keys() if len(plan.keys()) <= CREATED_KEYS_MAX else ()
        self._workload = workload_type(self._request_client, hosts, keys)
        self._adapter = KvAdapter(self._workload, "", self.is_up, contexts=False)
        self._clients = ClientLinks(self._adapter, self.clock, rng)
        self._uses_compare_and_set = _uses_compare_and_set(plan, family)
        self._cpu_wait_monitor = CpuContentionMonitor(tuple)

    @staticmethod
    def refusals(plan: Plan, family: Family) -> Iterator[str]:
        """Yield an error message for each part of the plan that programs don't support."""
        for fault in plan.faults:
            if family in fault.targets and fault.kind not in SUPPORTED_FAULT_KINDS:
                hint = f"expected {join_names(SUPPORTED_FAULT_KINDS, None, 'or')}"
                yield f"fault[{fault.number}]: cannot inject {fault.kind} into a program: {hint}"
        if family in plan.updates_applied and plan.workload.kind != "set":
            yield (
                f"programs do not support counter updates. {SUPPORTED_WORKLOADS_NOTE}; for a "
                f'lin-kv program, set workload.update.{family} = "put"'
            )
        inserts = isinstance(plan.workload, GeneratedWorkload) and plan.workload.insert_fraction
        needs_keys = family in plan.updates_applied or _uses_compare_and_set(plan, family)
        if needs_keys and (inserts or len(plan.keys()) > CREATED_KEYS_MAX):
            yield (
                "compare-and-set and sets in a program need every key before the load starts; "
                f"use no inserts, and at most {CREATED_KEYS_MAX:,} keys"
            )

    # Messages.

    def _write_line(self, node: NodeId, line: bytes) -> None:
        self._nodes[node].write_line(line)

    def _deliver(self, node: NodeId, line: bytes) -> None:
        """Deliver a message to a replica, or buffer it until the replica has answered init."""
        if node in self._ready:
            self._nodes[node].write_line(line)
        elif node in self._startup_buffers:
            self._startup_buffers[node].append(line)

    def _route_message(self, node: NodeId, message: Message, line: bytes) -> None:
        if message.dest == CLIENT:
            self._request_client.on_reply(message)
        elif to := self._nodes_by_maelstrom_id.get(message.dest):
            arrives = self._network.send(node, to, line) and self.is_up(to)
            tracks_leader = self._has_leader and node != to
            if tracks_leader and self._leader_detector.record_message(node, to, arrives=arrives):
                self._record_leader_change()
        else:
            reason = UNKNOWN_DESTINATION_HINTS.get(message.dest, "there is no such node")
            problem = f"{node} sent a message to {message.dest}: {reason}"
            self._on_node_failure(NodeFailed(node, problem))

    def _record_leader_change(self) -> None:
        for node in self._nodes:
            status = self._status(node)
            role = event_pb2.RoleChanged(role=status.role, term=status.term, leader=status.leader)
            name, fields = event_record(event_pb2.Event(role_changed=role))
            self._events.append(NodeEvent(self.clock.now_ns(), node, name, fields))

    # Lifecycle.

    async def start(self) -> None:
        """Start all replicas; raise NodeFailed when one does not answer."""
        await gather_or_cancel(map(self._launch, self._nodes))
        if self._uses_compare_and_set:
            await self._write_initial_keys()

    async def _write_initial_keys(self) -> None:
        """Write the workload's initial keys, trying the nodes in turn until one succeeds."""
        last_error = ""
        try:
            async with asyncio.timeout(SERVING_TIMEOUT_S):
                for node in cycle(self._nodes):
                    try:
                        async with asyncio.timeout(PREPARE_TIMEOUT_S):
                            return await self._workload.prepare(node)
                    except TimeoutError:
                        last_error = f"{node} does not respond to a write"
                    except OperationError as error:
                        last_error = f"{node} failed a write: {error.message}"
                    await asyncio.sleep(POLL_S)
        except TimeoutError:
            message = f"no key could be written within {SERVING_TIMEOUT_S:g} s"
            raise NodeFailed("", f"{message}: {last_error}{self._workload_hint()}") from None

    async def _launch(self, name: NodeId) -> None:
        """Start a program and send its initial messages (doc/protocol.md, "Initialization")."""
        node = self._nodes[name]
        node.host.folder.mkdir(parents=True, exist_ok=True)
        self._startup_buffers[name] = []
        await node.start([self._command])
        own_id, all_ids = self._request_client.names[name], [*self._nodes_by_maelstrom_id]
        init = "init", {"node_id": own_id, "node_ids": all_ids}
        for kind, fields in (init, *self._workload.setup_messages()):
            try:
                async with asyncio.timeout(INIT_TIMEOUT_S):
                    await self._request_client.request(name, kind, **fields)
            except TimeoutError:
                message = f"{name} has not answered {kind} within {INIT_TIMEOUT_S:g} s"
                details = read_log_tail(node.log) + self._workload_hint()
                raise NodeFailed(name, f"{message}{details}") from None
            except OperationError as error:
                message = f"{name} refused {kind}: {error.message}"
                raise NodeFailed(name, f"{message}{self._workload_hint()}") from None
        self._ready.add(name)
        for line in self._startup_buffers.pop(name):
            node.write_line(line)

    async def unavailability_reason(self, members: Sequence[NodeId]) -> str:
        """Return why the cluster cannot serve clients, or "" if it can.

        It can if all ``members`` respond to a read and at least one of the reads succeeds. With a
        leader, the followers need only be up: many programs let their clients time out.
        """
        probes = await asyncio.gather(*map(self._probe, members))
        problems = [problem for problem, _ in probes if problem]
        if len(problems) < len(members):
            problems = [
                problem
                for node, (problem, responds) in zip(members, probes, strict=True)
                if not responds and not (self._has_leader and self.is_up(node))
            ]
        return f"{problems[0]}{self._workload_hint()}" if problems else ""

    async def _probe(self, node: NodeId) -> tuple[str, bool]:
        """Send a read to ``node``; return its error or "", and whether the node responded."""
        if not self.is_up(node):
            return f"{node} is down", False
        try:
            async with asyncio.timeout(PROBE_TIMEOUT_S):
                await self._workload.probe(node)
        except TimeoutError:
            return f"{node} does not respond to a read", False
        except OperationError as error:
            return f"{node} failed a read: {error.message}", True
        return "", True

    async def stop(self) -> None:
        """Stop all programs, keeping their logs."""
        await self._adapter.close()
        await gather_to_completion(node.release() for node in self._nodes.values())
        self.clock.close()

    def _on_node_failure(self, failure: NodeFailed) -> None:
        self._mark_down(failure.node)
        if hint := self._workload_hint():
            failure = NodeFailed(failure.node, f"{failure}{hint}")
        self.failures.append(failure)
        self.failed.set()

    def _on_unsupported(self, kind: str) -> None:
        if kind in self._workload.required_requests:
            self._on_node_failure(NodeFailed("", f"all replicas refused {kind} as not-supported"))

    def _workload_hint(self) -> str:
        """Return lines for an error if the program may be written for another workload, or ""."""
        unanswered = self._request_client.unanswered_kinds
        for kind in self._workload.required_requests:
            if kind in unanswered:
                return (
                    f"\n    No replica has served a {kind} request, which this scenario's "
                    f"{self._workload.name} workload needs. {SUPPORTED_WORKLOADS_NOTE}"
                )
        return ""

    def _mark_down(self, node: NodeId) -> None:
        self._ready.discard(node)
        self._startup_buffers.pop(node, None)
        self._leader_detector.forget_node(node)

    # Nodes.

    def is_running(self, node: NodeId) -> bool:
        return self._nodes[node].is_running

    def is_up(self, node: NodeId) -> bool:
        return node in self._ready and not self._nodes[node].paused

    async def start_node(self, node: NodeId) -> Evidence:
        """Restart a program. Only the state that it stored in its folder survives."""
        await self._launch(node)
        return Evidence(f"{node} has answered init as pid {self._nodes[node].pid}", True)

    async def kill(self, node: NodeId) -> Evidence:
        self._mark_down(node)
        return await self._nodes[node].kill()

    async def terminate(self, node: NodeId) -> Evidence:
        self._mark_down(node)
        return await self._nodes[node].terminate()

    async def wipe(self, node: NodeId) -> Evidence:
        return await asyncio.to_thread(self._nodes[node].wipe)

    async def pause(self, node: NodeId) -> Evidence:
        self._leader_detector.forget_node(node)
        return await self._nodes[node].pause()

    async def resume(self, node: NodeId) -> Evidence:
        return await self._nodes[node].resume()

    async def cut_power(self, node: NodeId, *, torn: bool) -> list[Evidence]:
        return [Evidence(UNSUPPORTED_FAULT_MESSAGE, False), await self.kill(node)]

    # Links, clocks and disks.

    async def set_links(self, rules: Sequence[LinkRule]) -> Sequence[Evidence]:
        node_rules = [
            rule for rule in rules if {rule.source, rule.destination} <= self._nodes.keys()
        ]
        self._network.set_rules(node_rules)
        self._clients.set_rules(rule for rule in rules if rule not in node_rules)
        return ()

    async def affected_message_counts(self, verb: str, links: Iterable[Link]) -> dict[Link, int]:
        gates = {**self._network.gates, **self._clients.gates}
        return {link: getattr(gates[link], verb) if link in gates else 0 for link in links}

    async def set_clock(self, node: NodeId, fault: ClockFault) -> tuple[int, int]:
        raise NoAnswer(UNSUPPORTED_FAULT_MESSAGE)

    async def set_disk(self, node: NodeId, state: DiskState) -> DiskCounts:
        raise NoAnswer(UNSUPPORTED_FAULT_MESSAGE)

    def full_disk_evidence(self, node: NodeId) -> Evidence:
        return Evidence(UNSUPPORTED_FAULT_MESSAGE, False)

    # Monitoring.

    async def statuses(
        self, nodes: Iterable[NodeId], timeout_s: float = 1.0
    ) -> dict[NodeId, control_pb2.NodeStatus]:
        """Return the status of each replica that is up, with roles inferred from messages."""
        return {node: self._status(node) for node in nodes if self.is_up(node)}

    def _status(self, node: NodeId) -> control_pb2.NodeStatus:
        leader, role = self._leader_detector.leader or "", event_pb2.ROLE_REPLICA
        if self._has_leader:
            role = event_pb2.ROLE_LEADER if node == leader else event_pb2.ROLE_FOLLOWER
        return control_pb2.NodeStatus(
            node=node,
            backend=self._backend,
            role=role,
            term=self._leader_detector.changes,
            leader=leader,
            serving=True,
        )

    async def contents(self, node: NodeId) -> Sequence[control_pb2.KeyContents]:
        """Return a replica's contents through ordinary reads; its state can't be inspected.

        A follower that does not respond to reads has no visible contents.
        """
        if self._has_leader and self.is_up(node):
            _, responds = await self._probe(node)
            if not responds:
                return ()
        try:
            async with asyncio.timeout(CONTENTS_TIMEOUT_S):
                return await self._workload.contents(node)
        except (OperationError, TimeoutError) as error:
            raise NoAnswer(f"cannot read the contents of {node}: {error!r}") from None

    async def measure_cpu_contention(self, until_ns: int) -> None:
        await self._cpu_wait_monitor.measure_until(until_ns + self.clock.zero_ns)

    def observations(self) -> SystemObservations:
        nodes = self._nodes.items()
        return SystemObservations(
            events=self._events,
            links=self._network.totals,
            link_bytes=dict(self._network.bytes),
            cpu_seconds={node: round(program.cpu_seconds, 3) for node, program in nodes},
            machine=self._cpu_wait_monitor.report(),
            conditions=REAL_TIME_NOTE,
        )

    # Workload.

    def connect(self, client: str, sink: AttemptSink) -> ClientLink:
        return self._clients.connect(client, sink)

    async def command(
        self, node: NodeId, request: control_pb2.CommandRequest, timeout_s: float
    ) -> control_pb2.CommandResponse:
        raise InvalidRequest("a program does not support admin commands")
