"""Execution order, and freedom from starvation."""

from random import Random

import pytest

from leaderless.epaxos import EPaxosSettings
from leaderless.epaxos.execution import Executor
from leaderless.epaxos.instances import COMMITTED, Batch, includes, make_id, split_id
from leaderless.epaxos.log import Log
from leaderless.epaxos.state_machine import StateMachine
from leaderless.v1 import epaxos_pb2
from tests.support.harness.epaxos_cluster import EPaxosCluster
from tests.support.harness.raft_cluster import MS, outside_partition, put


def execute(commits):
    """Commit (id, clock, dependencies) on one slot in turn; return the ids executed after each."""
    machine = StateMachine(3)
    log = Log(3, machine, EPaxosSettings())
    executor, steps = Executor(log, machine), []
    for instance_id, clock, dependencies in commits:
        instance = log.open(instance_id)
        batch = epaxos_pb2.CommandBatch(clock=clock, write_slots=[0])
        log.store_batch(instance, Batch(batch.SerializeToString()))
        instance.phase, instance.dependencies = COMMITTED, dependencies
        log.record_commit(instance)
        executor.on_commit(instance)
        steps.append([])
        for executable in executor.executable():
            machine.apply(executable)
            steps[-1].append(executable.id)
    return steps


def test_a_cycle_is_executed_by_rank_once_all_of_it_is_committed():
    a, b, c = (make_id(coordinator, 1) for coordinator in range(3))
    steps = execute([(a, 2, (0, 1, 0)), (b, 3, (0, 0, 1)), (c, 1, (1, 0, 0))])
    assert steps == [[], [], [c, a, b]]


def test_a_chain_of_mutual_dependencies_is_executed_as_it_grows():
    ids = [make_id(step % 3, step // 3 + 1) for step in range(31)]
    commits = []
    for step in range(30):  # each depends on all before it, and on the next
        vector = dict(map(split_id, ids[: step + 2]))
        commits.append((ids[step], step, tuple(vector.get(index, 0) for index in range(3))))
    assert execute(commits) == [[], *([instance_id] for instance_id in ids[:29])]


@pytest.mark.parametrize("seed", range(20))
def test_the_order_does_not_depend_on_the_order_of_commits(seed):
    rng = Random(seed)
    ids = [make_id(coordinator, number) for coordinator in range(3) for number in range(1, 5)]
    vectors = {i: [rng.randint(0, split_id(i)[1]) for _ in range(3)] for i in ids}
    for a in rng.sample(ids, len(ids)):
        for b in ids:
            if not includes(vectors[b], a) and not includes(vectors[a], b):  # Visibility
                vectors[a][split_id(b)[0]] = split_id(b)[1]
    commits = [(i, rng.randrange(5), tuple(vectors[i])) for i in ids]
    orders = [[i for step in execute(rng.sample(commits, 12)) for i in step] for _ in range(4)]
    assert sorted(orders[0]) == ids
    assert orders == orders[:1] * 4


def test_a_coordinator_adds_nothing_to_a_chain_on_which_it_starves():
    cluster = EPaxosCluster(starvation_timeout_ns=100 * MS, recovery_timeout_ns=1000 * MS)
    cluster.submit("n1", put("k", b"1", "a"))
    cluster.exchange("pre_accept", *cluster.names)
    cluster.in_flight.clear()
    cluster.submit("n2", put("k", b"2", "b"))
    cluster.run(200 * MS, down=("n1",))
    held = cluster.submit("n2", put("k", b"3", "c"))
    free = cluster.submit("n2", put("j", b"4", "d"))
    cluster.settle(outside_partition("n2", "n3"))
    assert list(cluster.replies) == [free]
    assert cluster.cores["n2"].replica.log.highest == [1, 2, 0]
    cluster.run(100 * MS)
    assert held in cluster.replies
    assert cluster.values() == [b"3"] * 3


@pytest.mark.long
def test_an_endless_stream_of_conflicts_is_answered_within_a_few_message_delays():
    cluster = EPaxosCluster()
    for step in range(1, 41):
        for node in cluster.names:
            last = cluster.submit(node, put("k", b"", node, step))
        cluster.deliver()
        assert len(cluster.replies) >= last - 3 * 8
