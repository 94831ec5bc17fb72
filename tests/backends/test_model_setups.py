"""A model states its settings and what it rests on, and a setup names versions and levels."""

import pytest
from click.testing import CliRunner

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.backends.models import load_models
from replication.backends.registry import load_backend
from replication.cli import main
from replication.experiments.batch.sweeps import expand_variants
from replication.plan import configuration
from replication.plan.load import load_scenario
from replication.plan.outline import outline_setup
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate

DECISIVE_SETTINGS = {
    "dynamo": "n r w quorum versions read_repair read_fanout hints anti_entropy detector "
    "heartbeat suspect_after read_timeout write_timeout",
    "raft": "heartbeat election_timeout_min election_timeout_max pre_vote check_quorum "
    "default_read",
    "sharded": "heartbeat election_timeout_min election_timeout_max pre_vote check_quorum "
    "default_read replicas split_rate balance",
    "primary_backup": "mode fencing failover heartbeat lease detection_timeout default_read",
}
QUORUM = {"r": 2, "w": 2}
SUITE = """
suite = 1
title = "Two models"

[[experiment]]
name = "steady"
scenario = "steady"
set = ["run.duration=2s", "rate=20/s"]
variant = [{ name = "leader", side = "leader" }, { name = "leaderless", side = "leaderless" }]

[[section]]
title = "Latency"
chart = [{ metric = "write-p50", of = ["steady"] }]
"""


def plan_of(model, settings, *faults, nodes=3, duration="6s", **workload):
    name = f"like:{model}"
    side = load_backend(name).family.value
    tables = {
        "run": {"side": side, "duration": duration, "warmup": "0s", "settle": "0s"},
        "cluster": {"nodes": nodes, side: name},
        side: {name: settings},
        "workload": {"arrival": {"kind": "open", "rate": "60/s"}, **workload},
        "fault": [{"at": "1s", **fault} for fault in faults],
    }
    return read_scenario(tables, "model", "model.toml").plan


@pytest.mark.parametrize("name", load_models())
def test_a_model_states_the_settings_that_decide_detection_repair_and_consistency(name):
    model = load_models()[name]
    assert {*DECISIVE_SETTINGS[load_backend(model.backend).name].split()} <= model.presets.keys()


@pytest.mark.long
@pytest.mark.parametrize("at", ["100ms", "1s", "8s"])
def test_an_early_fault_costs_cassandra_as_few_slow_reads_as_a_later_one(at):
    fault = {"kind": "delay", "delay": "120ms", "target": "n2", "at": at, "for": "3s"}
    plan = plan_of("cassandra", QUORUM, fault, duration="11s", mix={"get": 1})
    history = simulate(plan, Family.LEADERLESS, load_only=True).history
    reads = [read for read in history.operations if read.node != "n2" and read.attempts == 1]
    assert len(reads) > 400
    assert max(read.complete_ns - read.invoke_ns for read in reads) < 30_000_000


@pytest.mark.long
def test_a_voldemort_read_of_one_replica_repairs_nothing():
    wipe = {"kind": "wipe", "target": "n1", "for": "100ms"}
    workload = {"mix": {"get": 1}, "preload": True, "keys": {"count": 30}}
    repairs = {}
    for fanout in ("all", None):
        settings = {"r": 1} | ({"read_fanout": fanout, "hedge_after": "none"} if fanout else {})
        plan = plan_of("voldemort", settings, wipe, **workload)
        history = simulate(plan, Family.LEADERLESS, load_only=True).history
        repairs[fanout] = metric_value(analyse(history), "read-repairs")
    assert repairs["all"] > 0 == repairs[None]


@pytest.mark.long
@pytest.mark.parametrize(
    "arguments",
    [
        ["steady", "--set", "run.duration=2s", "--set", "rate=20/s"],
        ["suite.toml"],
    ],
)
def test_every_result_says_what_its_models_rest_on(arguments, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "suite.toml").write_text(SUITE, encoding="utf-8")
    systems = ["--leader", "like:etcd", "--leaderless", "like:keyspaces"]
    result = CliRunner().invoke(main, ["simulate", *arguments, *systems, "--out", "runs"])
    report = (tmp_path / "runs/latest" / "report.html").read_text(encoding="utf-8")
    for text in (" ".join(result.output.split()), report):
        assert "Model of etcd 3.7, compared with the database for crashes" in text
        assert "Model of Amazon Keyspaces from its documentation, never compared" in text


@pytest.mark.parametrize(
    ("system", "overrides", "phrase"),
    [
        ("raft", [], "linearizable reads"),
        ("like:zookeeper", [], "local reads"),
        ("primary_backup", [], "reads at the primary"),
        ("multi_leader", [], "reads may be stale"),
        ("like:cassandra", [], "N=3 R=1 W=1 (ONE)"),
        ("like:cassandra", ["w=3"], "N=3 R=1 W=3 (reads at ONE and writes at ALL)"),
        ("cassandra", [], "N=3 R=2 W=2 (QUORUM)"),
    ],
)
def test_the_setup_names_the_consistency_level(system, overrides, phrase):
    side = load_backend(system).family
    plan = load_scenario("steady", [f"cluster.{side}={system}", *overrides], [side]).plan
    assert phrase in outline_setup(plan).systems[side]


def test_the_setup_names_the_version_of_a_database(monkeypatch):
    monkeypatch.setattr(configuration, "database_versions", lambda path: {"etcd": "3.7.5"})
    plan = load_scenario("steady", ["cluster.leader=etcd"], ["leader"]).plan
    assert outline_setup(plan).systems["leader"][0] == "version 3.7.5"


@pytest.mark.parametrize(
    ("systems", "overrides", "quorums"),
    [
        (["cassandra", "like:cassandra"], [], [(1, 1), (1, 1)]),
        (["cassandra", "like:cassandra"], ["leaderless.cassandra.w=3"], [(1, 3), (1, 1)]),
        (["cassandra", "dynamo"], [], [(2, 2), (2, 2)]),
    ],
)
def test_a_database_next_to_its_model_has_the_same_defaults(systems, overrides, quorums):
    values = {"cluster.leaderless": systems}
    variants = expand_variants("real-partition", overrides, values, ["leaderless"])
    chosen = [each.scenario.plan.backends[Family.LEADERLESS].settings for each in variants]
    assert [(settings.r, settings.w) for settings in chosen] == quorums
