"""Fault injection and healing for a long-running cluster, on any ``replication.system.System``."""

import asyncio
import logging
import socket
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager

from replication.addons.engines.sandbox.relay import Listener
from replication.addons.service import overview
from replication.addons.service.addresses import describe_addresses
from replication.addons.service.client_faults import ClientFaults
from replication.addons.service.client_proxy import ClientProxy, KillTrigger
from replication.addons.service.deployment import Deployment
from replication.addons.service.failover_check import FailoverCheck
from replication.addons.service.messages import CLIENTS, FOLLOWER, LEADER, DaemonConfig, Request
from replication.addons.service.node_faults import NodeFaults
from replication.addons.service.replica_faults import ReplicaFaults
from replication.addons.service.targets import Targets
from replication.addons.service.timeline import Timeline
from replication.addons.service.wire.pattern import Pattern
from replication.errors import ConfigError
from replication.node.messages import pack_result
from replication.plan.fault_kinds import fault_spec
from replication.protocol import MILLISECOND_NS, NodeId
from replication.running.client.attempts import Attempt
from replication.system import NodeFailed
from replication.v1 import event_pb2, storage_pb2

HEAL_POLL_INTERVAL_S = 0.02
STATUS_TIMEOUT_S = 0.3

log = logging.getLogger(__name__)


def highest_term_leader(roles: Mapping[NodeId, event_pb2.RoleChanged]) -> NodeId:
    """Return the leader with the highest term, or "" if there is none.

    A partitioned former leader may still report itself as leader, in a lower term.
    """
    leaders = [
        (state.term, node) for node, state in roles.items() if state.role == event_pb2.ROLE_LEADER
    ]
    return max(leaders)[1] if leaders else ""


class ManagedCluster:
    """A long-running cluster in the daemon: executes status, fault and heal requests.

    It also owns the cluster's client proxy, and needs a running event loop.
    """

    def __init__(self, config: DaemonConfig, deployment: Deployment) -> None:
        self._nodes = config.nodes
        self._deployment = deployment
        self._system = deployment.system
        self._traits = deployment.traits
        self._timeline = Timeline(self._system.clock.now_ns, self._traits.expiry_note)
        listeners = [
            Listener(socket.socket(fileno=listener.descriptor), listener.port, listener.node)
            for listener in config.listeners
        ]
        self._config = config
        self._database = ""  # of applications, since the last reset
        self._has_proxy = bool(listeners)
        self._proxy = ClientProxy(
            listeners,
            self._nodes,
            self._system,
            self._timeline,
            deployment.node_address,
            deployment.is_response,
            has_leader=self._traits.has_leader,
            wire_protocol=self._traits.wire_protocol,
        )
        self._client_faults = ClientFaults(self._proxy, self._timeline)
        self._replica_faults = ReplicaFaults(deployment, self._timeline)
        is_automatic = self._traits.heals_after_failover and len(self._nodes) > 1
        self._failover_check = FailoverCheck(is_automatic=is_automatic)
        self._node_faults = NodeFaults(
            self._nodes, deployment, self._proxy, self._timeline, self._failover_check
        )
        self._targets = Targets(config, deployment, self._timeline, self._detached_nodes)
        self._client_partition_line = ""  # describes a partition of the clients, until a heal
        self._needs_heal = False  # whether a fault has been requested since the last heal
        self._fault_lock = asyncio.Lock()
        self._heal_count = 0
        self._waiting_for = ""  # the latest reason why healing has not finished

    async def start(self) -> None:
        """Start the nodes; return when the client proxy accepts connections."""
        await self._deployment.start()
        await self._refresh_node_states()

    async def monitor(self) -> None:
        """Track leader changes and node failures until cancelled.

        The nodes serve without the monitor, so its errors are only logged: a repeated one once.
        """
        task, last_error = asyncio.current_task(), ""
        assert task is not None, "the monitor runs in a task"
        while True:
            try:
                await self._refresh_node_states()
                last_error = ""
            # A driver may report a closed connection as a cancellation, or the reverse.
            except (Exception, asyncio.CancelledError) as error:
                if task.cancelling():
                    raise asyncio.CancelledError from error
                if repr(error) != last_error:
                    log.exception("polling the nodes failed; trying again")
                last_error = repr(error)
            await asyncio.sleep(self._traits.poll_interval_s)

    async def _refresh_node_states(self) -> None:
        """Bring the timeline and the client proxy up to date with the nodes."""
        roles = await self._deployment.roles()
        running = {node: role for node, role in roles.items() if self._system.is_running(node)}
        self._timeline.set_leader(highest_term_leader(running))
        self._failover_check.record_leader(self._timeline.leader)
        while self._system.failures:
            failure = self._system.failures.pop(0)
            log.warning("%s", failure)
            node = failure.node
            self._timeline.add_event(f"{node} exited unexpectedly" if node else str(failure))
        self._proxy.lagging_nodes = self._replica_faults.lagging
        self._proxy.fenced_nodes = self._replica_faults.fenced_nodes
        self._proxy.update_listeners()

    async def stop(self) -> None:
        """Stop the client proxy and the nodes, also after a failed start."""
        await self._proxy.close()
        await self._system.stop()

    # Requests.

    async def handle(self, request: Request) -> object:
        """Execute one request and return its result. Faults are injected one at a time."""
        match request.action:
            case "overview":
                statuses = await self._deployment.statuses(request.timeout_s)
                await self._refresh_node_states()
                addresses = describe_addresses(self._config, self._database)
                leader, faults = self._timeline.leader, self._describe_faults()
                return overview.describe_cluster(
                    self._deployment, addresses, statuses, leader, faults
                )
            case "wait":
                obstacle = (
                    self._no_leader_reason
                    if request.condition == "leader"
                    else self._unhealthy_reason
                )
                return await overview.wait_until(obstacle, request.timeout_s)
            case "addresses":
                return describe_addresses(self._config, self._database)
            case "processes":
                return self._deployment.processes()
            case "leader":
                await self._refresh_node_states()
                return self._timeline.leader
            case "timeline":
                return self._timeline.format_report()
            case "clear_timeline":
                self._timeline.clear()
                return None
            case "operate":
                return await self._perform_operation(request)
        async with self._fault_lock:
            await self._deployment.sync_processes()
            await self._refresh_node_states()
            try:
                return await self._handle_fault(request)
            finally:
                await self._deployment.sync_processes()

    async def _handle_fault(self, request: Request) -> object:
        system, targets, node_faults = self._system, self._targets, self._node_faults
        self._failover_check.record_request(request)
        self._needs_heal |= request.action != "reset"
        match request.action:
            case "kill" if request.trigger_text:
                return self._arm_kill_trigger(request.nodes, request.trigger_text)
            case kind if fault_spec(kind).process_action:
                return await node_faults.inject(kind, targets.resolve_running(request.nodes))
            case "resume":
                nodes = targets.resolve_running(request.nodes)
                unpaused = [f"{node} was not paused" for node in nodes if system.is_up(node)]
                return [*await node_faults.resume(nodes), *unpaused]
            case "partition" if request.nodes == [CLIENTS]:
                return self._partition_clients()
            case "partition":
                return await node_faults.partition(targets.resolve(request.nodes))
            case "switchover":
                return await self._switch_over(request.nodes)
            case "lag":
                return await self._start_lag(request.nodes, request.duration)
            case "blackhole":
                return await self._blackhole(request.nodes)
            case "delay":
                nodes = targets.resolve_proxied(request.nodes, "delay responses")
                return self._client_faults.delay(nodes, request.duration)
            case "reset_connections":
                nodes = targets.resolve_proxied(request.nodes, "reset connections")
                return self._client_faults.reset_connections(nodes)
            case "start":
                return await self._restart_nodes(request.nodes)
            case "heal":
                return await self._heal()
            case "reset":
                self._database = await self._reset(request.script, request.keep_data)
                return self._database
        raise AssertionError(f"{request.action} is not a fault action")

    async def _perform_operation(self, request: Request) -> bytes:
        """Read or write a key on one node; return a serialized PipelineResult."""
        operation = storage_pb2.PipelineOperation.FromString(request.operation)
        body = getattr(operation, str(operation.WhichOneof("request")))
        (node,) = request.nodes
        attempt = Attempt(node, body, operation.timeout_ms * MILLISECOND_NS, 0)
        result = storage_pb2.PipelineResult()
        pack_result(result, await self._deployment.perform(attempt))
        return result.SerializeToString()

    def _describe_faults(self) -> list[str]:
        others = [*self._client_faults.describe(), *self._replica_faults.describe()]
        clients = [self._client_partition_line] if self._client_partition_line else []
        return [*self._node_faults.describe(), *clients, *others]

    async def _no_leader_reason(self) -> str:
        """Return why there is no leader that is unaffected by faults, or "" if there is one."""
        if not self._traits.has_leader:
            raise ConfigError([f"{self._traits.title} has no leader to wait for"])
        statuses = await self._deployment.statuses(STATUS_TIMEOUT_S)
        await self._refresh_node_states()
        faults = self._node_faults
        cut_off = [*overview.minority_nodes(self._nodes, faults.isolated), *faults.silent]
        return overview.no_leader_reason(self._timeline.leader, statuses, cut_off)

    async def _unhealthy_reason(self) -> str:
        """Return a fault in effect, or a node that does not serve or is behind; "" if none."""
        reason = "; ".join(self._describe_faults()) or await self._deployment.not_ready_reason()
        if reason:
            return reason
        statuses = await self._deployment.statuses(STATUS_TIMEOUT_S)
        return overview.catching_up_reason(self._nodes, statuses)

    def _detached_nodes(self) -> list[NodeId]:
        """Return the nodes that replicate with no other node: the silent and the fenced ones."""
        return [*self._node_faults.silent, *self._replica_faults.fenced_nodes]

    def _replicating_nodes(self) -> list[NodeId]:
        """Return the nodes that are up, and that no fault separates from the others."""
        apart = {*self._node_faults.isolated, *self._detached_nodes()}
        return [node for node in self._nodes if self._system.is_up(node) and node not in apart]

    # Faults.

    def _arm_kill_trigger(self, names: Sequence[str], text: str) -> list[str]:
        """Kill a node once it has executed a client request that matches ``text``."""
        if len(names) != 1:
            raise ConfigError([f'at="{text}" can kill only one node, but {len(names)} were given'])
        (target,), pattern = names, Pattern(text)
        if pattern.awaits_commit and not self._traits.wire_protocol:
            reason = f"the proxy does not parse the transactions of {self._traits.title}"
            raise ConfigError([f'at="{text}" is not supported: {reason}'])
        if target != LEADER or not self._traits.has_leader:  # the leader is resolved when it fires
            [target] = self._targets.resolve([target])
        heal_count = self._heal_count

        async def kill(node: NodeId, occasion: str) -> None:
            async with self._fault_lock:
                if heal_count == self._heal_count:  # otherwise a heal has cancelled this trigger
                    nodes = self._targets.resolve_running([node])
                    await self._node_faults.inject("kill", nodes, occasion)

        self._proxy.set_kill_trigger(KillTrigger(pattern, target, kill))
        return []

    def _partition_clients(self) -> list[str]:
        if not self._has_proxy:
            reason = f"they connect to the nodes of {self._traits.title} directly"
            raise ConfigError([f"cannot partition the clients: {reason}, not through a proxy"])
        self._proxy.partition_clients()
        self._timeline.set_clients_partitioned(True)
        self._timeline.add_event("your application was partitioned from all nodes")
        self._client_partition_line = f"clients partitioned from {', '.join(self._nodes)}"
        return [self._client_partition_line]

    async def _blackhole(self, names: Sequence[str]) -> list[str]:
        """Drop the packets between clients and nodes and, unless "clients", those between nodes."""
        nodes = self._targets.resolve_proxied(names, "drop packets")
        lines = await self._client_faults.blackhole(nodes)
        if list(names) == [CLIENTS]:
            self._timeline.set_clients_partitioned(True)
            return lines
        return [*lines, *await self._node_faults.silence(nodes)]

    async def _switch_over(self, names: Sequence[str]) -> list[str]:
        """Transfer the leadership to the named node; return when that node serves."""
        faults = self._replica_faults
        if not self._traits.has_leader:
            raise ConfigError([f"{self._traits.title} has no single leader to switch over from"])
        (leader,) = self._targets.resolve([LEADER])
        if len(names) > 1:
            raise ConfigError([f"a switchover has one successor, but {len(names)} were given"])
        named = self._targets.resolve(name for name in names if name != FOLLOWER)
        candidates = named or [node for node in self._nodes if node != leader]
        if candidates in ([], [leader]):
            raise ConfigError([f"{leader} is already the leader; a switchover needs a follower"])
        healthy = {*self._replicating_nodes(), *faults.fenced_nodes} - faults.lagging.keys()
        if affected := [node for node in self._nodes if node not in healthy]:
            problem = f"a switchover needs healthy nodes, but a fault affects {', '.join(affected)}"
            raise ConfigError([f"{problem}; heal first"])
        async with self._healing_deadline():
            lines = faults.release_fenced_nodes()
            await self._wait_until_ready()
            self._waiting_for = "the switchover did not finish"
            successor, line = await faults.switch_over(candidates)
            while (reason := await self._no_leader_reason()) or self._timeline.leader != successor:
                reason = reason or f"{self._timeline.leader} is the leader"
                self._waiting_for = f"the switchover to {successor} did not finish: {reason}"
                await asyncio.sleep(HEAL_POLL_INTERVAL_S)
        log.info("%s", line)
        return [*lines, line]

    async def _start_lag(self, names: Sequence[str], duration: str) -> list[str]:
        nodes = self._targets.resolve(names)
        leader = self._targets.resolve([LEADER] if self._traits.has_leader else [])
        healthy = set(self._replicating_nodes()) - self._replica_faults.lagging.keys()
        if affected := [node for node in dict.fromkeys([*leader, *nodes]) if node not in healthy]:
            raise ConfigError([f"a fault already affects {node}; heal first" for node in affected])
        async with self._healing_deadline():
            lines = await self._replica_faults.start_lag(nodes, duration)
        await self._refresh_node_states()
        return lines

    # Healing.

    async def _restart_nodes(self, names: Sequence[str]) -> list[str]:
        """Start the named nodes, by default all that are down."""
        nodes = self._targets.resolve(names) or self._node_faults.down_nodes()
        if not nodes:
            raise ConfigError(["all nodes are already running"])
        if running := [node for node in nodes if self._system.is_running(node)]:
            raise ConfigError([f"{node} is already running" for node in running])
        lines, failures = await self._node_faults.try_to_start(nodes)
        lines += await self._replica_faults.end_lag(nodes)
        if failures:
            raise NodeFailed("", "\n".join(failures))
        return lines

    async def _heal(self) -> list[str]:
        """Undo all faults; return when all nodes serve and agree on the leader."""
        unfired = self._proxy.remove_kill_trigger()
        self._heal_count += 1
        self._proxy.heal()
        self._timeline.set_clients_partitioned(False)
        lines = ["the clients reach the nodes again"] if self._client_partition_line else []
        self._client_partition_line = ""
        lagging = list(self._replica_faults.lagging)
        async with self._healing_deadline():
            lines += await self._replica_faults.end_lag(lagging)
            try:
                await self._wait_for_failover()
            finally:  # not earlier, or clients would reach a silent leader that is being replaced
                lines += self._client_faults.heal()
            lines += await self._node_faults.heal_network()
            lines += self._replica_faults.release_fenced_nodes()
            lines += await self._node_faults.resume(self._nodes)
            while down := self._node_faults.down_nodes():
                started, failures = await self._node_faults.try_to_start(down)
                lines += started
                self._waiting_for = "\n".join(failures)
                if failures and not self._traits.retries_node_start:
                    raise NodeFailed("", self._waiting_for)
            lines += await self._replica_faults.end_lag(lagging)  # of nodes that were not up
            await self._wait_until_ready()
            await self._replica_faults.wait_until_caught_up(lagging)
        self._needs_heal = False
        self._timeline.record_recovery()
        if lines:
            self._timeline.add_event("all nodes are serving again")
        missing_failovers = self._failover_check.take_problems()
        if unfired is not None:
            request = f"a request that contains {unfired.pattern.text}"
            if unfired.pattern.awaits_commit:
                request = f'a commit that matches "{unfired.pattern.text}"'
            elif self._traits.wire_protocol:
                request += " as its command or as whole words"
            if self._traits.wire_protocol:
                request += "; a request that fails, or changes and finds nothing, does not count"
            raise ConfigError([f"no node was killed: {unfired.node} never answered {request}"])
        if missing_failovers:
            raise ConfigError(missing_failovers)
        return [*lines, "all nodes are serving"]

    @asynccontextmanager
    async def _healing_deadline(self) -> AsyncIterator[None]:
        """Raise NodeFailed, with the last known obstacle, if the block takes too long."""
        timeout_s = self._traits.heal_timeout_s()
        self._waiting_for = "a node did not respond"
        try:
            async with asyncio.timeout(timeout_s):
                yield
        except TimeoutError:
            message = f"the cluster did not recover within {timeout_s:g} s: {self._waiting_for}"
            raise NodeFailed("", message) from None

    async def _wait_until_ready(self) -> None:
        while reason := await self._deployment.not_ready_reason():
            self._waiting_for = reason
            await asyncio.sleep(HEAL_POLL_INTERVAL_S)
        await self._refresh_node_states()

    async def _wait_for_failover(self) -> None:
        """Wait until a new leader has replaced the failed one, if an election is possible.

        Without this wait, timing would decide who leads after healing. An old leader that comes
        back too early leads again, and the application notices little of the fault.
        """
        failed = self._node_faults.take_failed_leader()
        if not failed or not self._traits.heals_after_failover:
            return
        available = self._replicating_nodes()
        # The old leader may already be back, and leading.
        if failed in available or len(available) <= len(self._nodes) // 2:
            return
        self._waiting_for = f"no node has taken over from {failed}"
        while self._timeline.leader in ("", failed):
            await asyncio.sleep(HEAL_POLL_INTERVAL_S)
            await self._refresh_node_states()

    async def _reset(self, script: str, keep_data: bool = False) -> str:
        """Heal all faults and erase the data for the next test; return the database's name."""
        if script and not self._traits.accepts_script:
            raise ConfigError([f"load: {self._traits.title} does not support loading a script"])
        self._proxy.remove_kill_trigger()
        if not keep_data:
            self._failover_check.take_problems()  # of the previous test
        # A heal waits for all nodes to serve, which a test's own changes can prevent.
        if keep_data or self._needs_heal or self._describe_faults():
            await self._heal()
        database = self._database
        if not keep_data:
            self._proxy.network.discard_lost_requests()
            database = await self._deployment.erase_data(script)
        async with self._healing_deadline():
            await self._wait_until_ready()
        self._timeline.clear()
        return database
