"""Runs a scenario on an attached (already running) cluster, and restores it afterwards.

Cleanup waits for running commands, starts nodes that are down and deletes our keys. Ctrl-C does not
interrupt it.
"""

import asyncio
import contextlib
import re
import signal
import sys
import threading
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Iterator, Mapping, Sequence
from functools import partial
from types import FrameType
from typing import Any, TypeVar

from replication.addons.engines.attach.addresses import locate_node
from replication.addons.engines.attach.partitions import nodes_to_isolate
from replication.addons.engines.attach.roles import role_problem
from replication.addons.engines.attach.site import Site
from replication.addons.engines.attach.system import AttachedNode, apply_partition
from replication.addons.engines.attach.verification import (
    PROBE_KEY,
    PROBE_TIMEOUT_S,
    FaultWatch,
    is_partitioned,
)
from replication.addons.engines.engine import Engine
from replication.addons.engines.host import Host
from replication.addons.engines.sandbox.addresses import AddressBlock
from replication.addons.engines.sandbox.namespaces import AttachedNetwork
from replication.addons.engines.system import POLL_S, ClusterComponents, DatabaseCluster
from replication.errors import InvalidRequest, OperationError, ReplicationError
from replication.plan.model import LinkRule
from replication.protocol import NodeId
from replication.system import Evidence, NoAnswer, NodeFailed
from replication.v1 import control_pb2, event_pb2, storage_pb2

T = TypeVar("T")
CONNECT_TIMEOUT_S = 10.0
ROLES_TIMEOUT_S = 5.0  # how long an election may delay the confirmation of the roles
RECONNECT_TIMEOUT_S = 2.0  # timeout for a node's first response after a partition heals
RECOVERY_TIMEOUT_S = 30.0  # timeout for all nodes to be available after recovery
CLEANUP_TIMEOUT_S = 30.0  # timeout for deleting our keys
EFFECT_TIMEOUT_S = 5.0  # how long a node may still answer after its kill or stop command
RECONNECT_INTERVAL_S = 0.5  # while a node is down; each attempt may run an address lookup
ATTACHED_NOTE = (
    "The cluster was already running, so its settings are unknown. A lost write fails the run "
    "unless an expectation allows it."
)
COMPOSE_START_PATTERN = re.compile(r"\bdocker[ -]compose\b[^;&|()]* start\b")
COMPOSE_START_WARNING = (
    "warning: `docker compose start` in the cluster file also starts the service's dependencies, "
    "and so runs one-off jobs such as migrations again; regenerate it with "
    "`replication new --attach`\n"
)


async def run_uncancellable(coroutine: Coroutine[Any, Any, T]) -> T:
    """Return the result of ``coroutine``, deferring any cancellation until it has finished."""
    task, cancelled = asyncio.ensure_future(coroutine), False
    while not task.done():
        try:
            await asyncio.wait((task,))
        except asyncio.CancelledError:
            cancelled = True
    if cancelled:
        task.exception()  # marks any exception as retrieved
        raise asyncio.CancelledError
    return task.result()


@contextlib.contextmanager
def suppress_interrupts(*, allow_first: bool = False) -> Iterator[None]:
    """Within this context, Ctrl-C prints a notice instead of interrupting the program.

    With ``allow_first``, the first Ctrl-C still interrupts and only later ones are ignored.
    """
    previous_handler, heard = signal.getsignal(signal.SIGINT), not allow_first
    if threading.current_thread() is not threading.main_thread() or not callable(previous_handler):
        yield  # a handler cannot be installed here, or SIGINT is already ignored
        return

    def handle_sigint(number: int, frame: FrameType | None) -> None:
        nonlocal heard
        if heard:
            sys.stderr.write("\nRestoring the cluster; this may take a minute.\n")
        else:
            heard = True
            previous_handler(number, frame)

    signal.signal(signal.SIGINT, handle_sigint)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, previous_handler)


async def delete_test_keys(engine: Engine, nodes: Iterable[str], prefix: str) -> str:
    """Delete the run's keys, and any table created for them, from an attached cluster.

    Returns "" on success, or else a message that tells the user how to delete the keys.

    The delete goes to every node, so that it follows any writes a node has yet to replicate.
    """
    command = engine.delete_prefix_command(prefix)
    if not command:
        return ""
    hosts, reason = [engine.hosts[node] for node in nodes], "no node responds"
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(CLEANUP_TIMEOUT_S):
            while hosts:
                try:
                    for host in hosts:
                        with contextlib.suppress(OperationError):  # another node has to do it
                            await engine.delete_prefix(host, prefix)
                    holders = [host.node for host in hosts if await engine.contents(host, prefix)]
                    if not holders:
                        for host in hosts:
                            await engine.drop_test_table(host)
                        return ""
                    reason = f"still present on {', '.join(holders)}"
                except Exception as error:  # any driver error
                    reason = driver_error_message(error)
                await asyncio.sleep(POLL_S)
    return f"test keys remain in the cluster ({reason}). To delete them: {command}"


def driver_error_message(error: BaseException) -> str:
    """Return the database's own error message from a driver's exception.

    This is usually the exception's last argument, since some drivers put a code first.
    """
    details = getattr(error, "details", None)  # gRPC errors have this method
    if callable(details):
        message = details()
    else:
        message = error if isinstance(error, ReplicationError) else (error.args or ("",))[-1]
    return str(message).rstrip(".") or type(error).__name__


def _combine(first: Evidence, second: Evidence) -> Evidence:
    description = f"{first.description}; {second.description}"
    return Evidence(description, first.confirmed and second.confirmed)


class AttachedCluster(DatabaseCluster):
    """A database cluster that was already running and that a scenario now tests."""

    def __init__(self, *args: Any, **keywords: Any) -> None:
        self._attached_nodes: dict[NodeId, AttachedNode] = {}
        super().__init__(*args, **keywords)
        # The cluster outlives the run, so each run uses its own key prefix.
        self._prefix = f"{self._site.prefix}{self._folder.parent.name}/"
        self._synced = False  # its data is not on our disks
        self._connected_nodes: set[NodeId] = set()  # nodes on which the table was found
        # The watches of active faults, by the command that undoes the fault and by node.
        self._watches: dict[tuple[str, NodeId], FaultWatch] = {}
        self._early_recoveries: list[str] = []  # sentences about faults that ended by themselves
        self._interrupt_guard = contextlib.ExitStack()  # while open, a second Ctrl-C is ignored

    @property
    def _site(self) -> Site:
        site: Site | None = self._engine_type.site
        assert site is not None, "an attached cluster has a cluster file"
        return site

    def _create_network(self, address_block: AddressBlock | None) -> AttachedNetwork:
        return AttachedNetwork(self._site.addresses)

    def _port_overrides(self, node: NodeId) -> Mapping[int, int]:
        return self._site.ports(node, self._engine_type.client_ports)

    def _create_node(self, host: Host) -> AttachedNode:
        self._attached_nodes[host.node] = AttachedNode(host, self._site)
        return self._attached_nodes[host.node]

    def _create_components(self) -> ClusterComponents:
        parts = super()._create_components()
        # Only the node can show that it is down, so clients keep sending requests to it.
        parts.adapter.is_reachable = lambda node: True
        parts.adapter.redact = self._site.without_passwords
        return parts

    def _require_disk_space(self) -> None:
        """Do nothing: an attached cluster stores nothing locally."""

    async def _run_failover_monitor(self) -> None:
        """Run no failover monitor: an attached cluster manages its own failover."""

    def _describe_conditions(self) -> str:
        """Say that the cluster is attached, and which commands did not inject their own fault."""
        faults = {"kill": "a crash", "cut": "a partition between the nodes"}
        sentences = dict.fromkeys(
            f"Instead of {faults.get(command, command)}, {substitute}."
            for node in self._attached_nodes.values()
            for command, substitute in node.substitutes.items()
        )
        sentences |= dict.fromkeys(self._early_recoveries)
        return " ".join((f"{self._backend.title}: {ATTACHED_NOTE}", *sentences))

    # Lifecycle.

    async def start(self) -> None:
        """Connect to all nodes; raise NodeFailed if a node rejects the connection."""
        if COMPOSE_START_PATTERN.search(self._site.faults.get("start", "")):
            sys.stderr.write(COMPOSE_START_WARNING)
        self._interrupt_guard.enter_context(suppress_interrupts(allow_first=True))
        await super().start()

    async def _form_cluster(self, engine: Engine) -> None:
        """Confirm the modes and roles of all nodes; only then create the table."""
        for step in (self._locate, self._connect):  # a node may name any other when it connects
            for node in self._nodes:
                with self._as_node_failure(node):
                    await step(node)
        leaders = await self._confirm_roles()
        for node in sorted(self._nodes, key=lambda node: node not in leaders):
            host = engine.hosts[node]
            if leaders and node not in leaders:
                await self._wait_for_table(host)
            else:
                with self._as_node_failure(node):
                    await self._verify_table(host)
            self._responding_nodes.add(node)

    @contextlib.contextmanager
    def _as_node_failure(self, node: NodeId) -> Iterator[None]:
        """Turn any driver error into NodeFailed, with the database's own message."""
        try:
            yield
        except Exception as error:  # any driver error
            message = self._site.without_passwords(driver_error_message(error.__cause__ or error))
            self.not_ready_reason = f"{node} reports: {message}"
            raise NodeFailed(node, self.not_ready_reason) from error

    async def _locate(self, node: NodeId) -> None:
        self._attached_nodes[node].host = await locate_node(self._site, self.engine, node)

    async def _connect(self, node: NodeId) -> None:
        async with asyncio.timeout(CONNECT_TIMEOUT_S):
            await self.engine.connect(self.engine.hosts[node])

    async def _confirm_roles(self) -> Sequence[NodeId]:
        """Return the leaders; raise NodeFailed if the roles show that this is not one cluster."""
        loop = asyncio.get_running_loop()
        deadline = loop.time() + ROLES_TIMEOUT_S
        while True:
            statuses = {node: await self._status(node, CONNECT_TIMEOUT_S) for node in self._nodes}
            roles = {node: status.role for node, status in statuses.items() if status is not None}
            leaders = [node for node, role in roles.items() if role == event_pb2.ROLE_LEADER]
            if not (problem := role_problem(self._backend.name, list(roles), leaders)):
                return leaders
            if loop.time() >= deadline:
                raise NodeFailed("", problem)
            await asyncio.sleep(POLL_S)

    async def _wait_for_table(self, host: Host) -> None:
        """Wait until a follower, which may lag, has the table that exists on the leader."""
        while True:
            try:
                return await self._verify_table(host)
            except (NoAnswer, TimeoutError):
                self.not_ready_reason = f"{host.node} has not replicated the leader's table yet"
            await asyncio.sleep(POLL_S)

    async def _start_and_connect_locked(self, name: NodeId) -> None:
        node = self._attached_nodes[name]
        await node.start(())
        while name not in self._responding_nodes:
            try:
                await self._reconnect(name)
            except NodeFailed as error:
                if not node.injected_faults:  # no fault was injected, so it should be running
                    raise
                if not node.is_running:
                    raise NodeFailed(name, node.describe_exit()) from error
                await asyncio.sleep(POLL_S)

    async def _reconnect(self, name: NodeId) -> None:
        with self._as_node_failure(name):
            await self._locate(name)
            await self._connect(name)
            await self._verify_table(self._attached_nodes[name].host)
        self._responding_nodes.add(name)

    async def _verify_table(self, host: Host) -> None:
        """Create the table if it is missing, and read a key; raise NoAnswer if that fails."""
        engine = self.engine
        self._connected_nodes.add(host.node)
        try:
            async with asyncio.timeout(CONNECT_TIMEOUT_S):
                await run_uncancellable(engine.create_test_table(host))
                await engine.read(host, self._prefix, storage_pb2.CONSISTENCY_UNSPECIFIED)
        except TimeoutError:
            raise
        except Exception as error:  # any driver error
            if isinstance(error, OperationError) and not isinstance(error, InvalidRequest):
                return  # the table may be fine: another node has to serve the read
            self._connected_nodes.discard(host.node)
            needed = "; ".join(engine.schema())
            raise NoAnswer(
                driver_error_message(error) + (f"; required schema: {needed}" if needed else "")
            ) from None

    async def stop(self) -> None:
        """Undo all faults and delete the run's keys, even if the user presses Ctrl-C."""
        with self._interrupt_guard, suppress_interrupts():
            await run_uncancellable(super().stop())

    async def _stop_nodes(self) -> None:
        for undo, node in list(self._watches):
            await self._end_watch(undo, node)
        await super()._stop_nodes()

    async def _close_connections(self, parts: ClusterComponents) -> None:
        if harmed := [node for node in self._attached_nodes.values() if node.injected_faults]:
            await self._verify_recovery(harmed)
        if self._connected_nodes:
            await parts.adapter.close()
            reachable = self._responding_nodes or self._connected_nodes
            if problem := await delete_test_keys(parts.engine, reachable, self._prefix):
                self.failures.append(NodeFailed("", self._site.without_passwords(problem)))
        await super()._close_connections(parts)

    async def _verify_recovery(self, affected_nodes: Sequence[AttachedNode]) -> None:
        """Wait for the cluster to be fully available again after the faults were undone.

        If it does not recover in time, record a failure with the commands that restore it.
        """
        try:
            async with asyncio.timeout(RECOVERY_TIMEOUT_S):
                for node in affected_nodes:
                    self._responding_nodes.discard(node.host.node)
                    await self._start_and_connect(node.host.node)
                await self.wait_until_available()
        except (TimeoutError, NodeFailed):
            lines = "; ".join(line for node in affected_nodes for line in node.recovery_commands())
            reasons = [self.not_ready_reason]
            for node in affected_nodes:
                reasons += node.failed_recoveries.values()
            message = f"the cluster has not recovered after the run: {'; '.join(reasons)}"
            message = self._site.without_passwords(f"{message}. To restore it: {lines}")
            self.failures.append(NodeFailed("", message))

    def _on_node_exit(self, failure: NodeFailed) -> None:
        super()._on_node_exit(NodeFailed(failure.node, self._site.without_passwords(str(failure))))

    async def contents(self, node: NodeId) -> Sequence[control_pb2.KeyContents]:
        """Return the workload's keys on a replica, without the values. Raises NoAnswer."""
        try:
            stored = await super().contents(node)
        except NoAnswer as error:
            raise NoAnswer(self._site.without_passwords(str(error))) from None
        return [entry for entry in stored if not entry.key.startswith(PROBE_KEY)]

    # Nodes.

    async def kill(self, node: NodeId) -> Evidence:
        return await self._take_down(node, self._attached_nodes[node].kill)

    async def terminate(self, node: NodeId) -> Evidence:
        return await self._take_down(node, self._attached_nodes[node].terminate)

    async def _take_down(
        self, name: NodeId, run_command: Callable[[], Awaitable[Evidence]]
    ) -> Evidence:
        """Run a kill or stop command, which counts only if the node stops answering."""
        for undo in ("start", "resume"):
            await self._end_watch(undo, name)
        # The watch begins first, because the node may be back before the command returns.
        watch = self._watches["start", name] = FaultWatch(name, "answering", self._down_probe(name))
        evidence = await run_command()
        if not evidence.confirmed:
            await self._end_watch("start", name)
            return evidence
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(watch.stopped.wait(), EFFECT_TIMEOUT_S)
        return evidence if watch.stopped.is_set() else _combine(evidence, watch.evidence())

    def _down_probe(self, name: NodeId) -> Callable[[], Awaitable[bool]]:
        """Return a probe that also reconnects: the node may restart by itself, at a new address."""
        clock, reconnect_at_s = asyncio.get_running_loop().time, 0.0

        async def probe() -> bool:
            nonlocal reconnect_at_s
            answers = await self._answers(name)
            if name in self._responding_nodes:
                if not answers:
                    self._responding_nodes.discard(name)
            elif answers or clock() >= reconnect_at_s:
                with contextlib.suppress(NodeFailed):
                    await self._reconnect(name)
                    answers = True
            else:
                return False
            reconnect_at_s = clock() + RECONNECT_INTERVAL_S
            return answers

        return probe

    async def _answers(self, name: NodeId) -> bool:
        return await self._status(name, PROBE_TIMEOUT_S) is not None

    async def _end_watch(self, undo: str, name: NodeId) -> FaultWatch | None:
        """Stop and return the watch of the fault that the command ``undo`` ends, if it has one."""
        if (watch := self._watches.pop((undo, name), None)) is not None:
            await watch.close()
            if watch.resumed_s is not None:
                self._early_recoveries.append(f"{watch.evidence().description}.")
        return watch

    async def start_node(self, node: NodeId) -> Evidence:
        """Start a node unless it has restarted by itself, and say when it was down."""
        watch, attached = await self._end_watch("start", node), self._attached_nodes[node]
        if watch is not None and watch.resumed_s is not None and self.is_up(node):
            attached.is_running = True
            return watch.evidence()
        if not attached.is_running:  # the start command may change its address
            self._responding_nodes.discard(node)
        started = await super().start_node(node)
        return started if watch is None else _combine(watch.evidence(), started)

    async def pause(self, node: NodeId) -> Evidence:
        await self._end_watch("resume", node)
        evidence = await super().pause(node)
        if self._attached_nodes[node].paused:
            probe = partial(self._answers, node)
            self._watches["resume", node] = FaultWatch(node, "answering", probe)
        return evidence

    async def resume(self, node: NodeId) -> Evidence:
        """Resume a node; the evidence shows whether it stopped answering while it was paused."""
        if (watch := await self._end_watch("resume", node)) is None:
            return await super().resume(node)
        if not watch.has_passed:  # the pause may be shorter than the timeout of a probe
            watch.stopped.set()
        return _combine(watch.evidence(), await super().resume(node))

    # Links.

    async def set_links(self, rules: Sequence[LinkRule]) -> Sequence[Evidence]:
        """Replace the active link faults by running the cluster file's partition commands.

        Returns evidence for each command that ran, and for the effect of each partition that ends.
        """
        await super().set_links(rules)
        wanted = nodes_to_isolate(rules, self._nodes)
        before = {name: node.isolated_from for name, node in self._attached_nodes.items()}
        changed = [name for name, peers in before.items() if peers != wanted.get(name, ())]
        watches = [await self._end_watch("heal", name) for name in changed]
        evidence = [watch.evidence() for watch in watches if watch is not None]
        evidence += await apply_partition(self._attached_nodes, rules)
        for name in changed:
            if self._attached_nodes[name].isolated_from:
                probe = partial(self._replicates, name)
                self._watches["heal", name] = FaultWatch(name, "replicating", probe)
            elif before[name]:
                self._start_task(self._reconnect_after_partition(name), f"reconnecting to {name}")
        return evidence

    async def _replicates(self, name: NodeId) -> bool:
        """Return False if a node does not answer, or writes do not cross its partition."""
        peers = [peer for peer in self._attached_nodes[name].isolated_from if self.is_up(peer)]
        answers = await self._answers(name)
        return answers and not await is_partitioned(self.engine, self._prefix, name, peers)

    async def _reconnect_after_partition(self, name: NodeId) -> None:
        """Reconnect to a node after a partition, if the partition broke its connections."""
        if await self._status(name, RECONNECT_TIMEOUT_S) is None:
            self._responding_nodes.discard(name)
            await self._start_and_connect(name)
