"""The liveness phase: after a run, the cluster must serve new writes and reads.

The final reads of a run show neither a key that can no longer be written, nor a cluster that needs
all of its nodes. These requests come after the history is complete, and are not part of it.
"""

import asyncio
from collections.abc import Awaitable, Iterator, Sequence
from functools import partial
from itertools import count, cycle
from random import Random

from replication.errors import Conflict, InvalidRequest, NotLeader, OperationError
from replication.plan.hardware import Liveness
from replication.plan.plan import Plan
from replication.plan.workload import named_rng
from replication.protocol import SECOND_NS, NodeId, StorageRequest, request_keys
from replication.runner.execute import SideRun
from replication.simulation.cluster import VirtualCluster, wait_for_result
from replication.v1 import storage_pb2

CLIENT = "liveness"
KEYS_MAX = 3
IDLE_S = 0.3  # before the crash, so that idle ranges go to sleep
ATTEMPT_TIMEOUT_S = 1
RETRY_PAUSE_S = 0.05
LIMIT_NS = 30 * SECOND_NS  # for each request
MEMBERS_MIN = 3  # of a cluster that tolerates a crash


async def then_check_liveness(
    run: Awaitable[SideRun], plan: Plan, cluster: VirtualCluster
) -> SideRun:
    """Complete ``run``, and add a failure of the liveness phase to the problems in its history."""
    execution = await run
    history = execution.history
    if history.problems or history.interrupted:
        return execution
    try:
        problem = await _find_problem(plan, cluster, execution.nemesis.operator.members)
    except asyncio.CancelledError:
        history.interrupted = True
    else:
        history.problems += [*map(str, cluster.failures)] or ([problem] if problem else [])
    return execution


async def _find_problem(
    plan: Plan, cluster: VirtualCluster, members: Sequence[NodeId]
) -> str | None:
    """Run the liveness phase; return a description of the first request that is never served."""
    rng, nodes = named_rng(plan.seed, "liveness"), [*members]
    rng.shuffle(nodes)
    state = "after all faults had healed"
    if cluster.world.settings.checks.liveness is Liveness.ONE_DOWN and len(nodes) >= MEMBERS_MIN:
        await asyncio.sleep(IDLE_S)
        crashed = nodes.pop()
        await cluster.kill(crashed)
        state = f"while only {crashed} was down"
    turns = cycle(nodes)
    for body in _requests(plan, cluster.world.promises.transactions, rng):
        if failure := await _retry_until_served(cluster, body, turns):
            kind = type(body).__name__.removesuffix("Request")
            keys = ", ".join(request_keys(body))
            return f"no {kind} of {keys} succeeded in {LIMIT_NS // SECOND_NS} s {state}: {failure}"
    return None


def _requests(plan: Plan, has_transactions: bool, rng: Random) -> Iterator[StorageRequest]:
    all_keys = plan.keys()
    keys = rng.sample(all_keys, min(KEYS_MAX, len(all_keys)))
    write_ids = (storage_pb2.WriteId(client_id=CLIENT, sequence=number) for number in count(1))
    if has_transactions:
        transaction = storage_pb2.TransactRequest(write_id=next(write_ids))
        for key in keys:
            transaction.writes.add(key=key, value=b"transaction")
        yield transaction
    for key in keys:
        yield storage_pb2.PutRequest(key=key, value=b"put", write_id=next(write_ids))
        yield storage_pb2.GetRequest(key=key)
    yield storage_pb2.CompareAndSetRequest(
        key=keys[0], expected=b"put", value=b"swapped", write_id=next(write_ids)
    )


async def _retry_until_served(
    cluster: VirtualCluster, body: StorageRequest, nodes: Iterator[NodeId]
) -> str | None:
    """Send ``body`` to the next node until it is served or redirected; return the last error."""
    node, give_up_ns = next(nodes), cluster.world.now_ns + LIMIT_NS
    while True:
        send = partial(cluster.world.call, CLIENT, node, body, ATTEMPT_TIMEOUT_S * SECOND_NS)
        result = await wait_for_result(send, 2 * ATTEMPT_TIMEOUT_S)
        # A conflict, or an operation that the system does not offer, is a final answer.
        if not isinstance(result, OperationError) or isinstance(result, Conflict | InvalidRequest):
            return None
        if cluster.world.now_ns >= give_up_ns or cluster.failures:
            return f"{node} last answered {result.reason} ({result.message})"
        if isinstance(result, NotLeader):
            node = next(nodes)
        if not (isinstance(result, NotLeader) and result.leader == node):
            await asyncio.sleep(RETRY_PAUSE_S)
