"""The disk loss phase: after a run, a node that loses its data must get it back from the others.

A leader-based system guarantees nothing if a disk is lost at a random time, because the node
forgets its votes and acknowledgements. Here the replicas have converged first, so every other one
has what the node acknowledged, and no election is open. Then no write may be lost.

In some seeds, writes continue or the node crashes again. The replicas must converge within
``LIMIT_NS_MIN``, or within ``run.settle`` if that is longer.

The phase comes after the history is complete, and its requests are not part of it.
"""

import asyncio
from collections.abc import Awaitable, Mapping
from functools import partial
from typing import TypeAlias

from replication.errors import OperationError
from replication.plan.hardware import DiskLoss
from replication.plan.plan import Plan
from replication.plan.workloads.operations import named_rng
from replication.protocol import SECOND_NS, NodeId
from replication.running.runner.convergence import (
    POLL_S,
    ContentsByNode,
    WriteId,
    compare_replicas,
    fetch_contents,
)
from replication.running.runner.execute import SideRun
from replication.running.simulation.cluster import VirtualCluster, wait_for_result
from replication.running.simulation.disk import DiskImage
from replication.running.simulation.invariants import CoreFailed
from replication.running.simulation.world import REPLAY_NS
from replication.v1 import event_pb2, storage_pb2

CLIENT = "disk-loss"
# The names of the two failures.
CATCHES_UP = "A node that lost its disk catches up"
KEEPS_WRITES = "A lost disk loses no replicated write"
LIMIT_NS_MIN = 30 * SECOND_NS
WRITE_TIMEOUT_S = 1
# Each step draws one of these. Without writes, the peers have to notice the loss while idle.
WRITE_COUNTS = (0, 0, 2, 6)
PAUSES_S = (0.0, 0.02, 0.15, 0.7)
CRASH_FRACTION = 0.3  # of the runs, in which the node crashes again after its restart

LiveWrites: TypeAlias = dict[str, set[WriteId]]  # by key


async def then_check_disk_loss(
    run: Awaitable[SideRun], plan: Plan, cluster: VirtualCluster
) -> SideRun:
    """Complete ``run``, and then the disk loss phase. A failure counts as a violated invariant."""
    world, backups = cluster.world, {}

    def back_up(_: None) -> None:
        for name, node in world.nodes.items():
            backups[name] = node.disk.back_up()

    if world.settings.checks.disk_loss is DiskLoss.RESTORE:
        # The load begins later, when the cluster serves.
        span_ns = plan.timing.duration_ns + SECOND_NS // 2
        backup_ns = int(named_rng(plan.seed, "backup").random() * span_ns)
        world.timeline.schedule_after(backup_ns, back_up, None)
    execution = await run
    history = execution.history
    if history.problems or history.interrupted:
        return execution
    phase = asyncio.create_task(_DiskLossPhase(plan, cluster, execution, backups).run())
    failure = asyncio.create_task(cluster.failed.wait())
    try:
        await asyncio.wait((phase, failure), return_when=asyncio.FIRST_COMPLETED)
        if phase.done():
            phase.result()
    except asyncio.CancelledError:
        history.interrupted = True
    finally:
        phase.cancel()
        failure.cancel()
        await asyncio.wait((phase, failure))
    history.problems += map(str, cluster.failures)
    return execution


class _DiskLossPhase:
    def __init__(
        self,
        plan: Plan,
        cluster: VirtualCluster,
        execution: SideRun,
        backups: Mapping[NodeId, DiskImage],
    ) -> None:
        self._plan = plan
        self._cluster = cluster
        self._history = execution.history
        self._members = execution.nemesis.operator.members
        self._backups = backups
        self._rng = named_rng(plan.seed, "disk loss")
        settle_ns = cluster.world.promises.settling_limit_ns(
            plan.timing.settle_ns, len(self._members)
        )
        self._limit_ns = max(LIMIT_NS_MIN, settle_ns)
        self._new_keys: set[str] = set()
        self._acknowledged: LiveWrites = {}

    async def run(self) -> None:
        cluster = self._cluster
        await self._wait_for_delayed_messages()
        # Replicas that differ even without a loss are the subject of the convergence check.
        if await self._wait_until_healthy():
            return
        before = await fetch_contents(cluster, self._members)
        node = self._choose_node(before)
        if node is None:
            return
        await self._lose_disk(node)
        await self._write_and_pause()
        await cluster.start_node(node)
        await self._write_and_pause()
        if self._rng.random() < CRASH_FRACTION:
            await cluster.kill(node)
            await cluster.start_node(node)
        loss = "was restored from a backup" if self._backups else "restarted with an empty disk"
        if reason := await self._wait_until_healthy():
            limit = f"{self._limit_ns / SECOND_NS:g} s"
            self._fail(node, f"{CATCHES_UP}: {limit} after {node} {loss}, {reason}")
        elif key := self._find_changed_key(before, await fetch_contents(cluster, self._members)):
            self._fail(node, f"{KEEPS_WRITES}: {key} changed after {node} {loss}")

    def _fail(self, node: NodeId, message: str) -> None:
        self._cluster.fail(CoreFailed(node, AssertionError(message)))

    async def _wait_for_delayed_messages(self) -> None:
        """Wait for what the faults and the network hold back, such as a forwarded write."""
        world = self._cluster.world
        replayed_ns = REPLAY_NS if world.settings.network.replay else 0
        wait_ns = max(world.network.longest_delay_ns(), replayed_ns)
        await self._cluster.clock.sleep_until(self._history.heal_ns + wait_ns)

    def _choose_node(self, contents: ContentsByNode) -> NodeId | None:
        """Choose a member that is neither the only leader nor the only replica of a key."""
        world, candidates = self._cluster.world, []
        for node, status in world.statuses(self._members).items():
            is_leader = world.promises.has_leader and status.role == event_pb2.ROLE_LEADER
            has_only_copy = any(len(entry.owners) == 1 for entry in contents[node] or ())
            if not is_leader and not has_only_copy:
                candidates.append(node)
        return self._rng.choice(candidates) if candidates else None

    async def _lose_disk(self, node: NodeId) -> None:
        cluster, world = self._cluster, self._cluster.world
        await cluster.kill(node)
        # The node forgets their removal, and could form a majority of the old members with them.
        for other in (*world.spec.nodes, *world.spec.spares):
            if other not in self._members:
                await cluster.kill(other)
        await cluster.wipe(node)
        if self._backups:
            world.nodes[node].disk.restore(self._backups[node])
        # Otherwise the votes of an old election could make it the leader of that term again.
        world.forget_messages_to(node)

    async def _write_and_pause(self) -> None:
        for _ in range(self._rng.choice(WRITE_COUNTS)):
            if not await self._write_new_key():
                break
        await asyncio.sleep(self._rng.choice(PAUSES_S))

    async def _write_new_key(self) -> bool:
        """Return whether a member acknowledged it. With some settings, writes need every node."""
        sequence = len(self._new_keys) + 1
        # It sorts next to a key of the workload, so that every range gets writes.
        key = f"{self._rng.choice(self._plan.keys() or [''])}-{CLIENT}-{sequence}"
        self._new_keys.add(key)
        write_id = storage_pb2.WriteId(client_id=CLIENT, sequence=sequence)
        body = storage_pb2.PutRequest(key=key, value=b"put", write_id=write_id)
        for node in self._rng.sample(self._members, len(self._members)):
            send = partial(
                self._cluster.world.call, CLIENT, node, body, WRITE_TIMEOUT_S * SECOND_NS
            )
            result = await wait_for_result(send, 2 * WRITE_TIMEOUT_S)
            if not isinstance(result, OperationError):
                self._acknowledged[key] = {(CLIENT, sequence)}
                return True
        return False

    async def _wait_until_healthy(self) -> str:
        """Return "" once all members serve and have converged, or why not at the time limit."""
        world = self._cluster.world
        give_up_ns = world.now_ns + self._limit_ns
        while True:
            reason = await self._unhealthy_reason()
            if not reason or world.now_ns >= give_up_ns:
                return reason
            await asyncio.sleep(POLL_S)

    async def _unhealthy_reason(self) -> str:
        cluster = self._cluster
        if reason := await cluster.unavailability_reason(self._members):
            return reason
        for node, status in cluster.world.statuses(self._members).items():
            if status.catching_up:
                return f"{node} is still catching up"
        contents = await fetch_contents(cluster, self._members)
        differing = compare_replicas(contents, cluster.world.now_ns).differing
        return f"the replicas of {differing[0]} differ" if differing else ""

    def _find_changed_key(self, before: ContentsByNode, after: ContentsByNode) -> str | None:
        """Return a key that has lost a write, or has got a deleted or overwritten one back."""
        expected, found = _live_writes(before), _live_writes(after)
        if self._history.promises.durable:
            expected |= self._acknowledged
        for key in sorted(expected.keys() | (found.keys() - self._new_keys)):
            if expected.get(key) != found.get(key):
                return key
        return None


def _live_writes(contents: ContentsByNode) -> LiveWrites:
    """Return the writes that the owners store, except deletes, which may be purged at any time."""
    writes: LiveWrites = {}
    for node, entries in contents.items():
        for entry in entries or ():
            for version in entry.versions:
                if node in entry.owners and not version.tombstone:
                    write_id = version.write_id.client_id, version.write_id.sequence
                    writes.setdefault(entry.key, set()).add(write_id)
    return writes
