"""Programs as a ``replication.system.System``; this process is their network and clients."""

import asyncio
from collections.abc import Iterable, Iterator, Sequence
from itertools import cycle
from pathlib import Path

from replication.backends.registry import load_backend
from replication.client.session import Sink
from replication.cluster.cpu_contention import Waiting
from replication.cluster.links import ClientLink, ClientLinks
from replication.cluster.timers import Timers
from replication.engines.engine import Host
from replication.engines.kv_adapter import Work
from replication.errors import InvalidRequest, OperationError
from replication.history import NodeEvent, OperationKind
from replication.maelstrom.leader_detection import Leading
from replication.maelstrom.network import Wires
from replication.maelstrom.process import Message, Program, guard
from replication.maelstrom.requests import CLIENT, Asking
from replication.maelstrom.workloads import Broadcast, LinKv, Workload
from replication.node.events import event_record
from replication.plan.model import ClockFault, FaultKind, LinkRule
from replication.plan.plan import Plan
from replication.plan.workload import stream
from replication.protocol import Family, NodeId
from replication.system import (
    Account,
    DiskCounts,
    DiskState,
    Evidence,
    Link,
    NoAnswer,
    NodeFailed,
)
from replication.tasks import even_if_one_fails, until_one_fails
from replication.v1 import control_pb2, event_pb2

INIT_TIMEOUT_S = 10.0  # as long as Maelstrom waits (src/maelstrom/db.clj)
PROBE_TIMEOUT_S = 1.0
SERVING_TIMEOUT_S = 30.0
PREPARE_TIMEOUT_S = 5.0  # per replica
CONTENTS_TIMEOUT_S = 10.0
POLL_S = 0.02
NOT_OURS = "clock and disk faults are not supported: a program uses this machine's clock and disk"
REAL_TIME = (
    "A program runs in real time: the seed reproduces its operations and faults, but not the "
    "whole run."
)
# Fault kinds that programs support: this process controls their processes and their messages.
TAKEN = [
    kind
    for kind in FaultKind
    if (kind.form.on_databases and kind is not FaultKind.DISK)
    or kind in (FaultKind.DUPLICATE, FaultKind.REORDER, FaultKind.BANDWIDTH)
]
# Maelstrom destinations that don't exist here, each with the explanation for the error message.
WHY_NOT = {
    **dict.fromkeys(
        ("lin-kv", "seq-kv", "lww-kv", "lin-tso"),  # doc/services.md
        "Maelstrom's services are not supported",
    ),
    "n0": "node ids start at n1; use --set first=0 to start at n0",  # src/maelstrom/core.clj
}


class Programs:
    """One process per replica, in ``folder``. Must be created inside a running event loop."""

    simulated = False

    def __init__(self, plan: Plan, family: Family, folder: Path) -> None:
        backend, settings = load_backend(plan.backends[family].path), plan.backends[family].settings
        has_leader = backend.promises(settings, len(plan.nodes)).has_leader
        folder = folder.resolve()
        self.clock = Timers()
        self.failures: list[NodeFailed] = []
        self.failed = asyncio.Event()
        self._command = (backend.program,)
        self._has_leader = has_leader
        self._backend = backend.name
        self._nodes: dict[NodeId, Program] = {}
        for number, node in enumerate(plan.nodes, 1):
            host = Host(node, node, node, folder / node, entrance=guard())
            self._nodes[node] = Program(host, number, self._take, self._on_end)
        self._early: dict[NodeId, list[bytes]] = {}  # messages buffered for starting replicas
        self._ready: set[NodeId] = set()  # replicas that have answered init since their last start
        names = {node: f"n{number}" for number, node in enumerate(plan.nodes, settings.first)}
        self._called = {name: node for node, name in names.items()}
        self._asking = Asking(self._tell, names, has_leader=has_leader)
        rng = stream(plan.seed, "wires", family.value)
        self._wires = Wires(self.clock, rng, self._deliver)
        self._leading = Leading(plan.nodes)
        self._events: list[NodeEvent] = []
        workload_type: type[Workload] = Broadcast if family in plan.updates_applied else LinKv
        hosts = {node: program.host for node, program in self._nodes.items()}
        self._workload = workload_type(self._asking, hosts, plan.keys())
        self._work = Work(self._workload, "", self.is_up, contexts=False)
        self._clients = ClientLinks(self._work, self.clock, rng)
        operation_kinds = (plan.update_kinds.get(family), *plan.workload.asked)
        self._compares = OperationKind.COMPARE_AND_SET in operation_kinds
        self._waiting = Waiting(tuple)

    @staticmethod
    def refusals(plan: Plan, family: Family) -> Iterator[str]:
        """Yield an error message for each part of the plan that programs don't support."""
        for fault in plan.faults:
            if family in fault.targets and fault.kind not in TAKEN:
                hint = f"expected {', '.join(TAKEN[:-1])} or {TAKEN[-1]}"
                yield f"fault[{fault.number}]: cannot inject {fault.kind} into a program: {hint}"
        if family in plan.updates_applied and plan.workload.kind != "set":
            yield f'programs do not support counter updates; set workload.update.{family} = "put"'

    # Messages.

    def _tell(self, node: NodeId, line: bytes) -> None:
        self._nodes[node].tell(line)

    def _deliver(self, node: NodeId, line: bytes) -> None:
        """Deliver a message to a replica, or buffer it until the replica has answered init."""
        if node in self._ready:
            self._nodes[node].tell(line)
        elif node in self._early:
            self._early[node].append(line)

    def _take(self, node: NodeId, message: Message, line: bytes) -> None:
        """Route a message that a replica has sent."""
        if message.dest == CLIENT:
            self._asking.answered(message)
        elif to := self._called.get(message.dest):
            arrives = self._wires.send(node, to, line) and self.is_up(to)
            tracks_leader = self._has_leader and node != to
            if tracks_leader and self._leading.sent(node, to, arrives=arrives):
                self._tell_leader()
        else:
            reason = WHY_NOT.get(message.dest, "there is no such node")
            self._on_end(NodeFailed(node, f"{node} sent a message to {message.dest}: {reason}"))

    def _tell_leader(self) -> None:
        """Record a role change event for every node after a leader change."""
        for node in self._nodes:
            status = self._status(node)
            role = event_pb2.RoleChanged(role=status.role, term=status.term, leader=status.leader)
            name, fields = event_record(event_pb2.Event(role_changed=role))
            self._events.append(NodeEvent(self.clock.now_ns(), node, name, fields))

    # Lifecycle.

    async def start(self) -> None:
        """Start all replicas; raise NodeFailed when one does not answer."""
        await until_one_fails(map(self._launch, self._nodes))
        if self._compares:
            await self._prepare()

    async def _prepare(self) -> None:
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
            raise NodeFailed("", f"{message}: {last_error}") from None

    async def _launch(self, name: NodeId) -> None:
        """Start a program and send its initial messages (doc/protocol.md, "Initialization")."""
        node = self._nodes[name]
        node.host.folder.mkdir(parents=True, exist_ok=True)
        self._early[name] = []
        await node.start([self._command])
        init = ("init", {"node_id": self._asking.names[name], "node_ids": [*self._called]})
        for kind, fields in (init, *self._workload.greetings()):
            try:
                async with asyncio.timeout(INIT_TIMEOUT_S):
                    await self._asking.ask(name, kind, **fields)
            except TimeoutError:
                message = f"{name} has not answered {kind} within {INIT_TIMEOUT_S:g} s"
                raise NodeFailed(name, f"{message}{node.tail()}") from None
            except OperationError as error:
                raise NodeFailed(name, f"{name} refused {kind}: {error.message}") from None
        self._ready.add(name)
        for line in self._early.pop(name):
            node.tell(line)

    async def missing(self, members: Sequence[NodeId]) -> str:
        """Return why clients can't be served; "" if one replica serves and the others answer."""
        probes = await asyncio.gather(*map(self._probe, members))
        unresponsive = next((problem for problem, responds in probes if not responds), "")
        problems = [problem for problem, _ in probes if problem]
        return unresponsive or (problems[0] if len(problems) == len(members) else "")

    async def _probe(self, node: NodeId) -> tuple[str, bool]:
        """Return the replica's problem ("" if none) and whether it responds."""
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
        await self._work.close()
        await even_if_one_fails(node.release() for node in self._nodes.values())
        self.clock.close()

    def _on_end(self, failure: NodeFailed) -> None:
        self._gone(failure.node)
        self.failures.append(failure)
        self.failed.set()

    def _gone(self, node: NodeId) -> None:
        self._ready.discard(node)
        self._early.pop(node, None)
        self._leading.forget(node)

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
        self._gone(node)
        return await self._nodes[node].kill()

    async def terminate(self, node: NodeId) -> Evidence:
        self._gone(node)
        return await self._nodes[node].terminate()

    async def wipe(self, node: NodeId) -> Evidence:
        return await asyncio.to_thread(self._nodes[node].wipe)

    async def pause(self, node: NodeId) -> Evidence:
        self._leading.forget(node)
        return await self._nodes[node].pause()

    async def resume(self, node: NodeId) -> Evidence:
        return await self._nodes[node].resume()

    async def cut_power(self, node: NodeId, *, torn: bool) -> list[Evidence]:
        return [Evidence(NOT_OURS, False), await self.kill(node)]

    # Links, clocks and disks.

    async def set_links(self, rules: Sequence[LinkRule]) -> Sequence[Evidence]:
        node_rules = [
            rule for rule in rules if {rule.source, rule.destination} <= self._nodes.keys()
        ]
        self._wires.set_rules(node_rules)
        self._clients.set_rules(rule for rule in rules if rule not in node_rules)
        return ()

    async def struck(self, verb: str, links: Iterable[Link]) -> dict[Link, int]:
        gates = {**self._wires.gates, **self._clients.gates}
        return {link: getattr(gates[link], verb) if link in gates else 0 for link in links}

    async def set_clock(self, node: NodeId, fault: ClockFault) -> tuple[int, int]:
        raise NoAnswer(NOT_OURS)

    async def set_disk(self, node: NodeId, state: DiskState) -> DiskCounts:
        raise NoAnswer(NOT_OURS)

    def refused_write(self, node: NodeId) -> Evidence:
        return Evidence(NOT_OURS, False)

    # Monitoring.

    async def statuses(
        self, nodes: Iterable[NodeId], timeout_s: float = 1.0
    ) -> dict[NodeId, control_pb2.NodeStatus]:
        """Return the status of each replica that is up, with roles inferred from messages."""
        return {node: self._status(node) for node in nodes if self.is_up(node)}

    def _status(self, node: NodeId) -> control_pb2.NodeStatus:
        leader, role = self._leading.leader or "", event_pb2.ROLE_REPLICA
        if self._has_leader:
            role = event_pb2.ROLE_LEADER if node == leader else event_pb2.ROLE_FOLLOWER
        return control_pb2.NodeStatus(
            node=node,
            backend=self._backend,
            role=role,
            term=self._leading.changes,
            leader=leader,
            serving=True,
        )

    async def contents(self, node: NodeId) -> Sequence[control_pb2.KeyContents]:
        """Return a replica's contents through ordinary reads; its state can't be inspected."""
        try:
            async with asyncio.timeout(CONTENTS_TIMEOUT_S):
                return await self._workload.contents(node)
        except (OperationError, TimeoutError) as error:
            raise NoAnswer(f"cannot read the contents of {node}: {error!r}") from None

    async def watch_machine(self, until_ns: int) -> None:
        await self._waiting.watch_load(until_ns + self.clock.zero_ns)

    def account(self) -> Account:
        nodes = self._nodes.items()
        return Account(
            events=self._events,
            links=self._wires.totals,
            link_bytes=dict(self._wires.bytes),
            cpu_seconds={node: round(program.cpu_seconds, 3) for node, program in nodes},
            machine=self._waiting.report(),
            conditions=REAL_TIME,
        )

    # Workload.

    def connect(self, client: str, sink: Sink) -> ClientLink:
        return self._clients.connect(client, sink)

    async def command(
        self, node: NodeId, request: control_pb2.CommandRequest, timeout_s: float
    ) -> control_pb2.CommandResponse:
        raise InvalidRequest("a program does not support admin commands")
