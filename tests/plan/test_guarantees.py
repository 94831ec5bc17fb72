"""The guarantees of a side depend on the consistency levels of its requests."""

import pytest

from replication.analysis.analyse import analyse
from replication.backends.registry import load_backend
from replication.checker.findings import Verdict
from replication.plan.guarantees import effective_guarantees
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.promises import Promises
from replication.protocol import Family
from replication.running.simulation.execute import simulate


def promises(family: Family, *overrides: str) -> Promises:
    plan = make_plan(load_scenario("steady", overrides), 1)
    return effective_guarantees(plan, family, load_backend(plan.backends[family].path))


@pytest.mark.parametrize(
    ("overrides", "fresh", "phrase"),
    [
        ((), True, "(R=2 + W=2 > N=3)"),
        (('consistency.leaderless={get="one"}',), False, "stale values (R=1 + W=2 <= N=3)"),
        (('consistency.leaderless={get="quorum", put="quorum", delete="quorum"}', "r=1", "w=1"),
         True, "(R=2 + W=2 > N=3)"),
        (("workload.replicas={get=1, put=3, delete=3}",), True, "(R=1 + W=3 > N=3)"),
        (("workload.replicas={get=1, put=3}",), False, "(R=1 + W=2 <= N=3)"),
    ],
)  # fmt: skip
def test_quorums_are_those_of_the_requests(
    overrides: tuple[str, ...], fresh: bool, phrase: str
) -> None:
    mix = "workload.mix={get=0.5, put=0.4, delete=0.1}"
    found = promises(Family.LEADERLESS, mix, *overrides)
    assert found.fresh is fresh
    assert phrase in found.sentence


def test_cassandra_is_described_at_the_requested_level() -> None:
    for level, phrase in (("one", "may miss a write"), ("quorum", "sees every write")):
        asked = f'consistency.leaderless={{get="{level}", put="{level}"}}'
        chosen = ("cluster.leaderless=cassandra", "workload.mix={get=0.5, put=0.5}", asked)
        assert phrase in promises(Family.LEADERLESS, *chosen).sentence


def test_a_local_read_is_not_guaranteed_to_be_fresh() -> None:
    found = promises(Family.LEADER, 'consistency.leader={get="local"}')
    assert found.sentence.endswith('Reads ask for "local", and may be stale.')


@pytest.mark.parametrize(
    ("overrides", "durable"),
    [
        (("cluster.leader=raft",), True),
        (("cluster.leader=raft", "cluster.sync=off"), False),
        (("cluster.leader=postgresql",), True),
        (("cluster.leader=postgresql", "cluster.sync=off"), True),  # built-in clusters only
        (("cluster.leader=postgresql", "leader.postgresql.synced=false"), False),
        (("cluster.leader=galera", "leader.galera.synced=2"), False),
    ],
)
def test_durability_in_a_power_loss_requires_a_sync_before_the_acknowledgement(
    overrides: tuple[str, ...], durable: bool
) -> None:
    plan = make_plan(load_scenario("power-cut", overrides), 1)
    found = effective_guarantees(
        plan, Family.LEADER, load_backend(plan.backends[Family.LEADER].path)
    )
    assert found.durable is durable
    assert found.sentence.endswith("that were not synced yet.") is not durable


LWW_QUORUMS = (
    "cluster.leaderless=like:scylladb",
    "workload.mix={get=0.5, put=0.4, delete=0.1}",
    'consistency.leaderless={get="quorum", put="quorum", delete="quorum"}',
)


@pytest.mark.parametrize(
    ("override", "cause"),
    [
        ('fault=[{kind="clock", target="n1", at="2s", offset="-1s"}]', "clocks are skewed"),
        ("simulation.clock.offset=5ms", "clocks are skewed"),
        ("tombstone_grace=1s", "tombstones may be purged"),
    ],
)
def test_last_write_wins_guarantees_fresh_reads_only_under_its_assumptions(
    override: str, cause: str
) -> None:
    assert promises(Family.LEADERLESS, *LWW_QUORUMS).overlap
    found = promises(Family.LEADERLESS, *LWW_QUORUMS, override)
    assert not found.overlap
    assert f"Fresh reads are not guaranteed in this run: {cause}" in found.sentence


@pytest.mark.long
@pytest.mark.parametrize(("get", "put"), [("quorum", "quorum"), ("one", "all")])
def test_the_printed_guarantee_of_a_model_is_checked(get: str, put: str) -> None:
    overrides = [
        "cluster.leaderless=like:cassandra",
        *("run.duration=1s", "run.warmup=0s", "rate=60/s", "keys.count=2"),
        "workload.mix={get=0.5, put=0.5}",
        f'consistency.leaderless={{get="{get}", put="{put}"}}',
    ]
    history = simulate(load_scenario("steady", overrides).plan, Family.LEADERLESS).history
    side = analyse(history)
    assert side.promise.startswith("A read sees every write acknowledged before it")
    assert (side.verdict, side.inconclusive_reason) == (Verdict.VALID, None)

    # The same history with one stale read breaks the guarantee.
    reads = [read for read in history.operations if read.seen]
    last = reads[-1]
    last.seen = next(read.seen for read in reads if read.key == last.key)
    assert analyse(history).verdict is Verdict.VIOLATED
