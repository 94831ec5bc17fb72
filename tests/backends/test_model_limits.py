"""A model refuses a run, or withholds a figure, only where its product differs."""

import re
from collections import Counter
from dataclasses import replace

import pytest

from replication.addons.decide.products import load_products
from replication.analysis.metrics.lookup import metric_value
from replication.backends.models import load_models
from replication.errors import ConfigError
from replication.plan.failed_nodes import killed_replicas_max
from replication.plan.faults import TARGET_EXPRESSIONS
from replication.plan.load import load_scenario
from replication.plan.validation import model_limits
from replication.plan.validation.model_limits import (
    model_problems,
    model_refusal,
    withheld_figures,
)
from replication.protocol import Family
from replication.running.cluster.execute import check_prerequisites
from replication.running.simulation.sides import check_plan_supported
from tests.benchmarks.model_pairs import FULL, REFUSED, model_pairs
from tests.support.harness.model_pairs import model_plan
from tests.support.own_scenarios import simulate_text, summary_text

QUORUM = {"r": 2, "w": 2}
REGIONS = ["us-east", "us-west", "eu-west"]
CONSISTENT = {"consistency": {"leader": {"get": "linearizable"}}}
POWER_LOSS = {"kind": "disk", "effect": "lose-unsynced", "target": "n1"}
WRONG_CLOCK = {"kind": "clock", "offset": "5s", "target": "n1"}


def kill(target, at="1s", **keys):
    return {"kind": "kill", "target": target, "at": at, **keys}


def briefly(target, at):
    return kill(target, at, **{"for": "500ms"})


def is_refused(plan, **keys):
    return bool(model_refusal(plan, plan.families[0], **keys))


def problems_of(plan):
    return [*model_problems(plan, plan.families[0])]


@pytest.mark.long
def test_most_pairs_of_a_model_and_a_standard_fault_have_all_figures():
    pairs = [*model_pairs()]
    outcomes = Counter(pair.outcome for pair in pairs)
    assert len(pairs) == 160
    assert outcomes[FULL] >= 135
    assert outcomes[REFUSED] <= 10
    assert [problem for pair in pairs for problem in problems_of(pair.plan)] == []
    # These warnings are about the scenario, and none says that the product differs.
    kinds = {note.kind for pair in pairs for note in pair.plan.notes if note.is_warning}
    assert kinds <= {"short-fault", "short-timeout", "manual-failover"}


@pytest.mark.parametrize(
    ("model", "cluster", "faults", "refused"),
    [
        ("rds", {"nodes": 2}, [kill("leader")], False),
        ("rds", {"nodes": 2}, [kill("follower")], True),
        ("rds", {"nodes": 2}, [kill("n1")], True),
        ("rds", {"nodes": 2}, [{**POWER_LOSS, "target": "follower"}], True),
        ("keyspaces", {}, [{"kind": "jitter", "jitter": "20ms", "target": "n1"}], True),
        ("rds", {"nodes": 2, "zones": 2}, [], False),
        ("rds", {"nodes": 2, "regions": REGIONS[:2]}, [], True),
        ("rds", {"nodes": 4, "regions": REGIONS[:2], "zones": 2}, [], True),
        ("rds", {"nodes": 2, "zones": ["us-east-1a", "us-east-1b"]}, [], False),
        ("postgresql", {}, [kill(["n1", "n2"])], True),
        ("postgresql", {"nodes": 5}, [kill(["n1", "n2"])], False),
        ("postgresql", {}, [briefly("follower", "1s"), kill("leader", "3s")], False),
        (
            "postgresql",
            {},
            [{"kind": "partition", "target": "leader"}, kill("previous", "2s")],
            False,
        ),
        ("group-replication", {}, [kill("majority")], True),
        ("galera", {"nodes": 2}, [kill("follower")], False),
        ("galera", {"zones": 3}, [kill("leader")], False),
        ("galera", {"regions": REGIONS}, [], True),
        ("zookeeper", {"nodes": 1}, [], False),
        ("etcd", {}, [{"kind": "wipe", "target": "leader"}], True),
        ("redis-sentinel", {}, [{"kind": "wipe", "target": "leader"}], False),
        ("etcd", {"nodes": 4, "regions": REGIONS}, [kill("all")], False),
        ("cassandra", {"nodes": 12, "zones": 3}, [kill("n1")], False),
    ],
)
def test_a_run_is_refused_only_if_the_product_differs_in_it(model, cluster, faults, refused):
    plan = model_plan(model, *faults, cluster=cluster)
    assert (is_refused(plan), problems_of(plan)) == (refused, [])


@pytest.mark.parametrize(
    ("nodes", "faults", "workload", "is_withheld"),
    [
        (3, [kill(["n2", "n3"], until="4s"), kill("n1", "3s")], {}, True),
        (5, [kill("follower", f"{at}s") for at in (1, 2, 3)], {}, True),
        (5, [kill(["n2", "n3"])], {}, False),
        (3, [briefly("n2", "1s"), briefly("n3", "2s")], {}, False),
        (3, [kill(["n2", "n3"])], CONSISTENT, False),
    ],
)
def test_mongodb_withholds_staleness_if_local_reads_can_reach_a_primary_without_a_majority(
    nodes, faults, workload, is_withheld
):
    plan = model_plan("mongodb", *faults, cluster={"nodes": nodes}, workload=workload)
    assert ("staleness" in withheld_figures(plan, plan.families[0])) == is_withheld


def test_galera_is_refused_if_the_simulated_links_make_its_nodes_distant():
    overrides = ["cluster.leader=like:galera", "simulation.network.delay=17ms"]
    assert model_refusal(load_scenario("steady", overrides).plan, Family.LEADER)


@pytest.mark.long
def test_galera_has_an_outage_but_no_leader_and_no_election(tmp_path):
    text = """
    run = { side = "leader", duration = "8s", warmup = "0s", settle = "1s" }
    cluster = { nodes = 3, leader = "like:galera" }
    workload = { arrival = { kind = "open", rate = "10/s" }, mix = { put = 1.0 } }
    fault = [{ kind = "kill", target = "leader", at = "1s" }]
    """
    [run] = simulate_text(tmp_path, text, [1], keep=True)
    [side] = run.sides.values()
    assert 5e9 < metric_value(side, "write-outage") < 6e9
    for metric in ("elected", "elections", "leader-changes", "failover-elections"):
        assert metric_value(side, metric) is None
    assert {period.role for period in side.roles} == {"replica", "down"}
    assert not re.search("was elected|The leader of|reachable leader", summary_text(run))


def load(rate, value_bytes, kind="put", **keys):
    arrival = {"kind": "open", "rate": f"{rate}/s"}
    return {"arrival": arrival, "mix": {kind: 1}, "value_bytes": value_bytes, "keys": keys}


@pytest.mark.parametrize(
    ("model", "workload", "refused"),
    [
        ("dynamodb", load(200, 20_000, count=1), True),
        ("dynamodb", load(200, 20_000, count=100), False),
        ("dynamodb", load(5000, 100, count=100), False),
        ("dynamodb", load(400, 20_000, count=100, pick="zipfian"), True),
        ("dynamodb", load(1000, 1024, count=1), False),
        ("dynamodb", load(1000, 1025, count=1), True),
        ("dynamodb", load(1000, 20_000, "get", count=1), False),
        ("dynamodb", load(1000, 20_000, "get", count=1) | CONSISTENT, True),
        ("dynamodb", load(1, 20_000, count=1) | {"arrival": {"kind": "closed"}}, True),
        ("keyspaces", load(200, 20_000, count=1), True),
        ("etcd", load(200, 20_000, count=1), False),
    ],
)
def test_a_load_is_refused_if_the_product_would_throttle_a_key(model, workload, refused):
    assert is_refused(model_plan(model, workload=workload)) == refused


def test_the_model_of_dynamodb_has_the_limits_by_which_decide_chooses():
    [product] = (product for product in load_products() if "DynamoDB" in product.name)
    read, write = product.units["read"], product.units["write"]
    assert load_models()["dynamodb"].value_bytes_max == product.value_bytes_max
    assert read["block_bytes"] == model_limits.READ_UNIT_BYTES
    assert read["per_key_max"] == model_limits.READ_UNITS_PER_S
    assert write["block_bytes"] == model_limits.WRITE_UNIT_BYTES
    assert write["per_key_max"] == model_limits.WRITE_UNITS_PER_S


@pytest.mark.parametrize(
    ("model", "keys", "places"),
    [
        ("dynamodb", {"workload": load(1, 500_000, count=100)}, ["workload"]),
        ("dynamodb", {"workload": load(1, 400_000, count=100)}, []),
        ("zookeeper", {"workload": load(1, 2**20, count=100)}, ["workload"]),
        ("group-replication", {"cluster": {"nodes": 10}}, ["cluster.nodes"]),
        ("rds", {"cluster": {"nodes": 1}}, ["cluster.nodes"]),
        ("mongodb-w1", {"settings": {"mode": "semi_sync"}}, ['leader."like:mongodb-w1".mode']),
        ("redis-sentinel", {"settings": {"lease": "10s"}}, ['leader."like:redis-sentinel".lease']),
        ("redis-sentinel", {"settings": {"lease": "4s", "detection_timeout": "5s"}}, []),
        ("cassandra", {"cluster": {"nodes": 120}, "settings": {"partitions": 256}}, []),
        # The manual of 0.11.0 shows these.
        ("postgresql", {"settings": {"synchronous_mode": True, "maximum_lag_on_failover": 9}}, []),
        ("redis-sentinel", {"settings": {"min_replicas": 1}}, []),
        ("cassandra", {"settings": {"hedge_percentile": "none", "w": 3}}, []),
        ("cassandra", {"settings": {"suspect_after": "1s", "spread_replicas": False}}, []),
        ("zookeeper", {"settings": {"default_read": "linearizable", "priority": "n2, n1"}}, []),
    ],
)
def test_a_scenario_is_invalid_if_the_product_does_not_allow_it(model, keys, places):
    found = [problem.split()[0].rstrip(":") for problem in problems_of(model_plan(model, **keys))]
    assert found == places


@pytest.mark.parametrize(
    ("model", "settings", "fault", "refused"),
    [
        ("cassandra", {}, kill("n1"), True),
        ("cassandra", QUORUM, kill("n1"), False),
        ("cassandra", QUORUM, kill("majority"), True),
        ("cassandra", QUORUM, POWER_LOSS, True),
        ("cassandra", QUORUM, WRONG_CLOCK, False),
        ("cassandra", {}, {"kind": "pause", "target": "n1"}, False),
        ("mongodb-w1", {}, kill("leader"), True),
        ("redis-sentinel", {}, kill("leader"), False),
        ("redis-sentinel", {}, POWER_LOSS, True),
        ("etcd", {}, POWER_LOSS, False),
    ],
)
def test_real_processes_refuse_a_fault_whose_mechanism_only_the_simulator_has(
    model, settings, fault, refused
):
    plan = model_plan(model, fault, settings=settings)
    assert (is_refused(plan), is_refused(plan, on_processes=True)) == (False, refused)


@pytest.mark.parametrize(
    ("nodes", "sides", "killed", "refused"),
    [
        (3, [["n1"], ["n2", "n3"]], "n1", False),
        (3, [["n1"], ["n2", "n3"]], "n2", True),
        (3, [["n1"], ["n2"], ["n3"]], None, True),
        (4, [["n1", "n2"]], None, True),
        (5, [["n1", "n2"]], None, False),
    ],
)
def test_a_partition_affects_the_nodes_outside_its_largest_side(nodes, sides, killed, refused):
    faults = [{"kind": "partition", "sides": sides, "at": "500ms"}]
    if killed:
        faults.append(kill(killed))
    assert is_refused(model_plan("mysql", *faults, cluster={"nodes": nodes})) == refused


def test_the_checks_before_a_run_refuse_it_with_the_reason():
    plan = model_plan("rds", kill("follower"), cluster={"nodes": 2})
    for check in (check_plan_supported, check_prerequisites):
        with pytest.raises(ConfigError, match=model_refusal(plan, plan.families[0])):
            check(plan, plan.families)
    check_plan_supported(replace(plan, title="Storm (seed 7)"), plan.families)
    plan = model_plan("cassandra", POWER_LOSS)
    check_plan_supported(plan, plan.families)
    with pytest.raises(model_limits.OnlySimulated):
        check_prerequisites(plan, plan.families)


@pytest.mark.long
@pytest.mark.parametrize("model", load_models())
def test_every_model_can_be_checked_with_every_kind_of_target(model):
    roles = [role.replace("KEY", "k0001") for role in TARGET_EXPRESSIONS]
    nodes = min(6, load_models()[model].nodes_max)
    cluster = {"nodes": nodes, "regions": REGIONS[:2], "zones": 2 if nodes > 3 else 1}
    for target in ("n1", ["n1", "n2"], "us-east", "us-west-a", *roles):
        if target == "minority-with-leader" and nodes < 3:
            continue
        faults = [{"kind": "pause", "target": "n2", "at": "500ms", "for": "100ms"}, kill(target)]
        plan = model_plan(model, *faults, cluster=cluster)
        family = plan.families[0]
        assert 1 <= killed_replicas_max(plan, family) <= nodes, target
        # A figure is withheld, or a run refused, only for a reason that the model states.
        reasons = {model_refusal(plan, family), *withheld_figures(plan, family).values()}
        assert reasons <= {"", *(omission.because for omission in plan.model(family).omits)}
