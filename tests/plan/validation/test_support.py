"""What a system would reject is refused before the run, with a setting that works."""

import re

import pytest
from click.testing import CliRunner

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.cli import main
from replication.errors import ConfigError
from replication.history import OperationKind
from replication.plan.load import load_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.notes import note_texts
from tests.support.own_scenarios import HEAD, simulate_text

SHORT = ["expect=[]", "run.duration=600ms", "run.warmup=0s", "rate=50/s", "cluster.nodes=3"]
MULTI_LEADER, BACKUP = "cluster.leader=multi_leader", "cluster.leader=primary_backup"
CAS = "workload.mix={get=0.5,compare-and-set=0.5}"
COUNTER = "workload.kind=counter", "workload.mix={get=0.5,add=0.5}"
JOIN = "cluster.spares=1", 'fault=[{kind="join",at="100ms"}]'
WITH_REMEDY = [
    ("leader", [MULTI_LEADER, CAS]),
    ("leader", [MULTI_LEADER, *COUNTER, "workload.update.leader=compare-and-set"]),
    ("leader", [BACKUP, "fencing=false", "workload.consistency.leader.get=lease"]),
    ("leaderless", ["compare_and_set=refused", CAS]),
    ("leaderless", ["compare_and_set=refused", "workload.consistency.leaderless.get=linearizable"]),
    ("leaderless", ["hints=off", "workload.consistency.leaderless.put=any"]),
]


def load(side, settings):
    return load_scenario("steady", [*SHORT, *settings], [side])


def rejections(plan, side):
    history = simulate(plan, Family(side)).history
    return sum(operation.error == "InvalidRequest" for operation in history.operations)


@pytest.mark.long
@pytest.mark.parametrize(("side", "settings"), WITH_REMEDY)
def test_the_nodes_reject_what_is_refused_and_serve_it_with_the_named_setting(side, settings):
    with pytest.raises(ConfigError) as refusal:
        load(side, settings)
    path, value = re.search(r"set (\S+) = (\S+) in", refusal.value.problems[0]).groups()
    assert rejections(load(side, [*settings, f"{path}={value}"]).plan, side) == 0
    drawn = load(side, [*settings, 'title="Storm (seed 7+301, profile quorums)"'])
    assert rejections(drawn.plan, side) > 0


@pytest.mark.parametrize(
    ("side", "settings"),
    [
        ("leader", [BACKUP, *JOIN]),
        ("leaderless", ["cluster.leaderless=like:riak", CAS]),
        ("leader", [MULTI_LEADER, 'fault=[{kind="transfer",at="100ms"}]']),
        ("leader", ['fault=[{kind="split",key="k0003",at="100ms"}]']),
        ("leader", ["cluster.leader=raftos", CAS]),
        ("leaderless", ["cluster.leaderless=epaxos", *JOIN]),
    ],
)
def test_what_no_setting_allows_is_refused_too(side, settings):
    with pytest.raises(ConfigError, match="does not support"):
        load(side, settings)


def test_a_side_that_does_not_run_is_not_refused():
    assert load("leaderless", [MULTI_LEADER, CAS]).plan.families == (Family.LEADERLESS,)


def test_the_default_update_is_one_that_the_system_supports():
    plan = load("leader", [MULTI_LEADER, *COUNTER]).plan
    assert plan.update_kinds[Family.LEADER] is OperationKind.PUT
    assert rejections(plan, "leader") == 0


def test_a_rejected_request_is_not_served():
    plan = load("leader", [MULTI_LEADER, CAS, 'title="Storm (seed 1)"']).plan
    side = analyse(simulate(plan, Family.LEADER).history)
    writes = side.availability["writes"]
    assert writes.unserved == writes.due > 0
    assert "home = true" in writes.failure_cause


@pytest.mark.needs("linux")
def test_validate_refuses_a_fault_that_a_real_database_cannot_get(tmp_path):
    path = tmp_path / "mine.toml"
    path.write_text(
        HEAD + 'cluster = { leader = "etcd" }\nworkload = { arrival = { kind = "closed" } }\n'
        'fault = [{ kind = "clock", at = "2s", target = "n1", offset = "1s" }]'
    )
    result = CliRunner().invoke(main, ["validate", str(path)])
    assert result.exit_code == 2
    assert "cannot inject clock into etcd" in result.stderr


@pytest.mark.parametrize(
    ("count", "value_bytes", "limit"),
    [(1_000_000, 1000, 10_000), (50_000, 1000, 10_000), (1_000_000, 100_000, 1_000)],
)
def test_one_error_gives_the_number_of_keys_that_can_be_preloaded(count, value_bytes, limit):
    settings = ["workload.preload=true", f"workload.value_bytes={value_bytes}"]
    with pytest.raises(ConfigError) as refusal:
        load("leader", [*settings, f"workload.keys.count={count}"])
    [problem] = refusal.value.problems
    assert f" {limit:,}" in problem.partition("limit")[2]
    assert load("leader", [*settings, f"workload.keys.count={limit}"])


@pytest.mark.parametrize(
    ("settings", "count"),
    [
        (['simulation.network.delay={low="0ms",high="100ms"}'], 0),
        (['simulation.network.delay={low="0ms",high="300ms"}'], 1),
        (['fault=[{kind="delay",target="all",delay="300ms",at="0s"}]'], 1),
        (['fault=[{kind="delay",target="n1",delay="300ms",at="0s"}]'], 0),
    ],
)
def test_a_timeout_below_a_round_trip_gets_a_warning(settings, count):
    assert len(note_texts(load("leaderless", settings).notes, "short-timeout")) == count


@pytest.mark.long
def test_the_mean_latency_grows_with_the_write_quorum_as_order_statistics_do(tmp_path):
    """The coordinator has one copy, and waits for the faster or the slower of two others."""
    text = """
run = { duration = "35s", warmup = "0s", side = "leaderless", operation_timeout = "2s" }
cluster = { nodes = 3 }
workload = { clients = 1, arrival = { kind = "closed", think = "250ms" }, mix = { put = 1 } }
simulation = { network = { delay = { low = "0ms", high = "100ms" } } }
variant = [{ name = "two", set = ["w=2"] }, { name = "three", set = ["w=3"] }]
"""
    runs = simulate_text(tmp_path, text)
    means = [metric_value(run.sides["leaderless"], "write-mean") for run in runs]
    # The faster and the slower of two sums of two such delays take 23/30 and 37/30 of d.
    # A message also waits for a failure detector's probe that is ahead of it on its link.
    for mean, expected in zip(means, (100 * 23 / 30, 100 * 37 / 30), strict=True):
        assert expected < mean < expected + 20


def test_a_transfer_to_the_leader_is_refused():
    with pytest.raises(ConfigError, match="the target of a transfer is the next leader"):
        load("leader", ['fault=[{kind="transfer",target="leader",at="100ms"}]'])


@pytest.mark.parametrize(("target", "is_effective"), [("n1", False), ("n2", True)])
def test_a_transfer_to_the_node_that_happens_to_lead_is_not_effective(target, is_effective):
    transfer = f'fault=[{{kind="transfer",target="{target}",at="100ms"}}]'
    plan = load("leader", ["priority=n1", transfer]).plan
    [fault] = analyse(simulate(plan, Family.LEADER).history).faults
    assert fault.effective is is_effective


def test_a_models_optional_setting_can_be_removed():
    model = "cluster.leaderless=like:cassandra"
    with pytest.raises(ConfigError, match="set one of them to none"):
        load("leaderless", [model, "hedge_after=10ms", "hedge_percentile=90"])
    plan = load("leaderless", [model, "hedge_after=10ms", "hedge_percentile=none"]).plan
    settings = plan.backends[Family.LEADERLESS].settings
    assert (settings.hedge_after_ns, settings.hedge_percentile) == (10_000_000, None)


def test_an_unknown_level_lists_those_of_the_models_variants_too():
    with pytest.raises(ConfigError, match='expected "linearizable" or "one"'):
        load("leader", ["cluster.leader=like:mongodb", "workload.consistency.leader.put=quorum"])


def test_a_fault_on_the_failover_service_is_refused_with_the_reason():
    with pytest.raises(ConfigError, match="faults cannot target the failover service"):
        load("leader", [BACKUP, 'fault=[{kind="kill",target="arbiter",at="100ms"}]'])


KILL = 'fault=[{kind="kill",target="n1",at="100ms",for="400ms"}]'
POWER_LOSS = 'fault=[{kind="disk",effect="lose-unsynced",target="n1",at="100ms",for="400ms"}]'
SHARDED = "cluster.leader=sharded", "leader.sharded.replicas=2"


@pytest.mark.parametrize(
    ("settings", "advice"),
    [
        ([*SHARDED, KILL], "set split_at"),
        ([*SHARDED, KILL, "split_at=k0001"], None),
        ([MULTI_LEADER, "topology=ring", KILL], "Raise relay_after"),
        ([MULTI_LEADER, KILL], None),
        (["cluster.sync=off", KILL], "lose-unsynced"),
        (["cluster.sync=off", POWER_LOSS], None),
    ],
)
def test_a_fault_that_does_less_than_expected_gets_a_warning(settings, advice):
    warnings = note_texts(load("leader", ["answer=''", *settings]).notes, "weak-fault")
    assert [advice in warning for warning in warnings] == ([True] if advice else [])
