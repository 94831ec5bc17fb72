"""The liveness phase: after a run, the cluster must serve new writes and reads.

The final reads of a run show neither a key that can no longer be written, nor a cluster that needs
all of its nodes. These requests come after the history is complete, and are not part of it.
"""

import asyncio
from collections.abc import Awaitable, Iterator, Sequence
from functools import partial
from itertools import count, cycle
from math import ceil, log
from random import Random

from replication.errors import Conflict, InvalidRequest, NotLeader, OperationError
from replication.plan.hardware import Liveness
from replication.plan.plan import Plan
from replication.plan.workloads.operations import named_rng
from replication.promises import Election
from replication.protocol import SECOND_NS, NodeId, StorageRequest, request_keys
from replication.running.runner.execute import SideRun
from replication.running.simulation.cluster import VirtualCluster, wait_for_result
from replication.running.simulation.world import World
from replication.system import without_excluded
from replication.v1 import event_pb2, storage_pb2

CLIENT = "liveness"
KEYS_MAX = 3
IDLE_S = 0.3  # before the crash, so that idle ranges go to sleep
ATTEMPT_TIMEOUT_NS = SECOND_NS
# Two-phase commit may reach each key's leader in turn, which then replicates the lock.
TRANSACTION_ROUND_TRIPS = 2 * KEYS_MAX
RETRY_PAUSE_S = 0.05
LIMIT_NS = 30 * SECOND_NS  # for each request
ELECTION_ROUND_TRIPS = 4  # a pre-vote, the vote, the announcement and the first commit
# The bounds of the probability that an election succeeds. Messages may be lost in any election.
SUCCESS_MIN, SUCCESS_MAX = 0.1, 0.9
FALSE_ALARM_RATE = 1e-6
DELAY_SAMPLES = 100


def failover_limit_ns(election: Election, candidates: int, round_trip_ns: int) -> int:
    """Return the time within which ``candidates`` nodes must have replaced a crashed leader.

    It allows for so many elections that all fail only with probability ``FALSE_ALARM_RATE``. With
    random timeouts, one succeeds if the first request for votes arrives before any other node times
    out (Ongaro's dissertation, §9.2). A protocol with a fixed timeout has to break ties itself.
    """
    spread_ns = election.timeout_max_ns - election.timeout_min_ns
    unrivalled = max(0, 1 - round_trip_ns / 2 / spread_ns) ** candidates if spread_ns else 1
    success = max(SUCCESS_MIN, SUCCESS_MAX * unrivalled)
    elections = ceil(log(FALSE_ALARM_RATE) / log(1 - success))
    wait_ns = election.failover_ns + len(election.priority) * spread_ns + election.heartbeat_ns
    return elections * (wait_ns + ELECTION_ROUND_TRIPS * round_trip_ns)


def _longest_round_trip_ns(plan: Plan, world: World) -> int:
    """Estimate the longest time until a peer's answer arrives, including the peer's disk sync."""
    network = world.settings.network.within.sampler(Random(0))
    disk = world.settings.disk.commit.sampler(Random(0))
    distance_ns = max((rule.delay_ns for rule in plan.region_delay_rules()), default=0)
    return max(2 * (distance_ns + network()) + disk() for _ in range(DELAY_SAMPLES))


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
    """Run the liveness phase; return a description of the first request that is never served.

    An excluded member counts as crashed.
    """
    rng, arbiters = named_rng(plan.seed, "liveness"), len(cluster.world.spec.arbiters)
    majority = (len(members) + arbiters) // 2 + 1 - arbiters  # the members in a majority of voters
    nodes = without_excluded(members, cluster.world.statuses(members))
    if len(nodes) < majority:
        return None
    rng.shuffle(nodes)
    world, state, limit_ns = cluster.world, "after all faults had healed", LIMIT_NS
    liveness, election = world.settings.checks.liveness, world.promises.election
    round_trip_ns = _longest_round_trip_ns(plan, world)
    if liveness is not Liveness.ALL_UP and len(nodes) > majority:
        await asyncio.sleep(IDLE_S)
        if liveness is Liveness.FAILOVER and election is not None:
            roles = {node: status.role for node, status in world.statuses(nodes).items()}
            nodes.sort(key=lambda node: roles.get(node) == event_pb2.ROLE_LEADER)
            limit_ns = failover_limit_ns(election, len(nodes) - 1, round_trip_ns)
        crashed = nodes.pop()
        await cluster.kill(crashed)
        state = f"while only {crashed} was down"
    turns = cycle(nodes)
    for body in _requests(plan, world.promises.transactions, rng):
        timeout_ns = ATTEMPT_TIMEOUT_NS
        if isinstance(body, storage_pb2.TransactRequest):
            timeout_ns += TRANSACTION_ROUND_TRIPS * round_trip_ns
        if failure := await _retry_until_served(cluster, body, turns, timeout_ns, limit_ns):
            kind = type(body).__name__.removesuffix("Request")
            keys = ", ".join(request_keys(body))
            limit = f"{round(limit_ns / SECOND_NS, 1):g} s"
            return f"no {kind} of {keys} succeeded in {limit} {state}: {failure}"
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
    cluster: VirtualCluster,
    body: StorageRequest,
    nodes: Iterator[NodeId],
    timeout_ns: int,
    limit_ns: int,
) -> str | None:
    """Send ``body`` to the next node until it is served or redirected; return the last error."""
    node, give_up_ns = next(nodes), cluster.world.now_ns + limit_ns
    while True:
        send = partial(cluster.world.call, CLIENT, node, body, timeout_ns)
        result = await wait_for_result(send, 2 * timeout_ns / SECOND_NS)
        # A conflict, or an operation that the system does not offer, is a final answer.
        if not isinstance(result, OperationError) or isinstance(result, Conflict | InvalidRequest):
            return None
        if cluster.world.now_ns >= give_up_ns or cluster.failures:
            return f"{node} last answered {result.reason} ({result.message})"
        if isinstance(result, NotLeader):
            node = next(nodes)
        if not (isinstance(result, NotLeader) and result.leader == node):
            await asyncio.sleep(RETRY_PAUSE_S)
