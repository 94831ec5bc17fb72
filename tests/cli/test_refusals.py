"""A refusal of a model offers a command only if that keeps the product's guarantees."""

import html
import re
import shlex
from dataclasses import replace
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.backends.models import load_models
from replication.backends.registry import load_backend
from replication.cli import main
from replication.cli.arguments import CommandOptions, resolve_arguments
from replication.cli.compare import plan_requested_runs
from replication.cli.simulate import simulate_command
from replication.errors import ConfigError
from replication.experiments.built_in.first_pages import PAGES
from replication.history import Outcome, Phase
from replication.plan.load import load_scenario
from replication.plan.validation.model_limits import model_refusal
from replication.protocol import SECOND_NS, Family
from replication.report.storage.run_directory import read_findings
from replication.running.simulation.execute import simulate
from tests.support.harness.model_pairs import model_plan

LEADER, LEADERLESS = Family
DIFFERENT_IN_REGIONS = ("rds", "rds-cluster", "aurora", "dynamodb", "galera")
FULL_DISK = """
run = { duration = "1s", warmup = "0s", settle = "0s" }
workload = { arrival = { kind = "open", rate = "20/s" } }
fault = [{ kind = "disk", effect = "full", target = "n2", at = "500ms" }]
"""


@pytest.fixture(autouse=True)
def empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("disk.toml").write_text(FULL_DISK, encoding="utf-8")


def invoke(command):
    arguments = shlex.split(command.strip().removeprefix("replication "))
    return CliRunner().invoke(main, arguments, catch_exceptions=False)


def commands_in(output):
    return re.findall(r"^ *(replication simulate .*)$", output, re.MULTILINE)


def offered(command):
    result = invoke(command)
    assert result.exit_code == 2, result.output
    return commands_in(result.output)


def options_of(command):
    arguments = shlex.split(command)[2:]
    parameters = simulate_command.make_context("simulate", arguments).params
    return resolve_arguments(CommandOptions(command="simulate", **parameters))


def plans_of(command):
    return [run.scenario.plan for run in plan_requested_runs(options_of(command))]


def plan_report(command):
    options = options_of(command)
    return PAGES[options.built_in_page].plan(options)[0]


def settings_of(plan, side):
    return plan.backends[side].settings


@pytest.mark.long
@pytest.mark.parametrize("name", load_models())
@pytest.mark.parametrize(
    "places", ["", """--set 'cluster.regions=["us-east", "us-west", "eu-west"]'"""]
)
def test_the_protocol_gets_all_settings_of_the_model_that_have_an_effect(name, places):
    backend = load_backend(f"like:{name}")
    side = backend.family
    original = f"replication simulate disk.toml like:{name} --side {side} {places}"
    if places and name in DIFFERENT_IN_REGIONS:
        assert offered(original) == []
        return
    [command] = offered(original)
    [of_model], [of_protocol] = plans_of(original), plans_of(command)
    assert of_protocol.backends[side].name == load_backend(backend.model.backend).name
    wanted, given = settings_of(of_model, side), settings_of(of_protocol, side)
    unused = backend.unused(wanted)
    ignored = [
        field for field in wanted.__dataclass_fields__ if field.removesuffix("_ns") in unused
    ]
    assert replace(given, **{field: getattr(wanted, field) for field in ignored}) == wanted


@pytest.mark.long
def test_the_command_keeps_the_file_and_the_options_and_its_run_is_named_after_the_protocol():
    file = "it's $mine.toml"
    tables = '[cluster]\nleader = "like:etcd"\n[leader."like:etcd"]\nelection_timeout_min = "2s"\n'
    Path(file).write_text(FULL_DISK + tables, encoding="utf-8")
    options = ["--side", "leader", "--seed", "7", "--nodes", "5", "--out", "my runs"]
    [command] = offered(shlex.join(["simulate", file, *options, "--set", "rate=30/s"]))
    [plan] = plans_of(command)
    assert (len(plan.nodes), plan.workload.arrival.rate_per_s) == (5, 30)
    assert settings_of(plan, LEADER).election_timeout_max_ns == 4 * SECOND_NS
    result = invoke(command)
    assert result.exit_code == 0, result.output
    findings = read_findings(Path("my runs/latest"))
    assert (findings.seed, [side.title for side in findings.sides.values()]) == (7, ["Raft"])
    assert "etcd" not in result.output


@pytest.mark.long
@pytest.mark.parametrize(
    ("arguments", "systems"),
    [
        ("disk.toml like:galera like:riak", [("raft", "dynamo")]),
        ("disk.toml --set cluster.leaderless=like:riak", [("raft", "dynamo")]),
        ("leader-crash like:etcd like:keyspaces", [("like:etcd", "dynamo")]),
        ("leader-crash like:etcd like:riak --set check_quorum=false", [("raft", "like:riak")]),
        (
            "disk.toml --leader like:spanner,raft,like:rds",
            [("sharded", "dynamo"), ("primary_backup", "dynamo")],
        ),
        ("leader-crash like:rds --nodes 1 --side leader", [("primary_backup", "dynamo")]),
        (
            "disk.toml like:mongodb --set workload.consistency.leader.put=one",
            [("primary_backup", "dynamo")],
        ),
    ],
)
def test_only_the_models_that_refuse_are_replaced(arguments, systems):
    plans = [plans_of(command)[0] for command in offered(f"simulate {arguments}")]
    assert [tuple(plan.backends[side].name for side in Family) for plan in plans] == systems


@pytest.mark.long
def test_each_listed_value_is_kept_with_the_settings_that_follow_from_it():
    [command] = offered("simulate disk.toml like:cassandra --side leaderless --set w=1,3")
    assert [settings_of(plan, LEADERLESS).w for plan in plans_of(command)] == [1, 3]
    commands = offered("simulate disk.toml like:etcd --set election_timeout_min=1s,3s")
    longest = [settings_of(plans_of(each)[0], LEADER).election_timeout_max_ns for each in commands]
    assert longest == [2 * SECOND_NS, 6 * SECOND_NS]


@pytest.mark.long
def test_a_variant_that_names_a_model_gets_its_own_command():
    variants = """variant = [
      { name = "ours", set = [] },
      { name = "theirs", set = ["cluster.leaderless=like:cassandra", "w=3"] },
    ]"""
    Path("disk.toml").write_text(FULL_DISK + variants, encoding="utf-8")
    [command] = offered("validate disk.toml")
    [plan] = plans_of(command)
    settings = settings_of(plan, LEADERLESS)
    assert (plan.name, settings.r, settings.w) == ("disk:theirs", 1, 3)


@pytest.mark.long
def test_a_built_in_scenario_stays_long_enough_for_the_failover():
    [command] = offered("simulate leader-crash like:rds --side leader --set lease=20s")
    [plan], [of_model] = plans_of(command), plans_of("replication simulate leader-crash like:rds")
    assert (plan.timing, plan.expectations) == (of_model.timing, ())
    assert plan.stretch == of_model.stretch > 1


@pytest.mark.parametrize("factor", ["0", "1.5", "twice", "10001"])
def test_a_stretch_is_a_switch_or_a_whole_factor(factor):
    with pytest.raises(ConfigError, match=r"run\.stretch: .* is not a factor"):
        load_scenario("leader-crash", [f"run.stretch={factor}"])


def with_fault(model, fault):
    side = load_backend(f"like:{model}").family
    return f"steady like:{model} --side {side} --set 'fault=[{fault}]'"


THREE_REGIONS = """--side leader --set 'cluster.regions=["us-east", "us-west", "eu-west"]'"""
WIPE_AND_POWER_LOSS = (
    '{ kind = "wipe", target = "n1", at = "1s", for = "1s" }, '
    '{ kind = "disk", effect = "lose-unsynced", target = "all", at = "3s" }'
)


@pytest.mark.long
@pytest.mark.parametrize(
    "arguments",
    [
        # Only a protocol with synchronous replication, or with ranges, has the operation.
        with_fault("redis-sentinel", '{ kind = "transfer", at = "1s" }'),
        with_fault("postgresql", '{ kind = "leave", target = "n2", at = "1s" }'),
        with_fault("zookeeper", '{ kind = "split", key = "k0003", at = "1s" }'),
        # The product replicates asynchronously between regions, or does not sync its writes.
        f"steady like:dynamodb {THREE_REGIONS}",
        f"failover like:rds {THREE_REGIONS}",
        with_fault("cassandra", WIPE_AND_POWER_LOSS),
        # The product has no leader, which would order its transactions too.
        f"failover like:galera {THREE_REGIONS}",
        "steady like:galera --set 'workload.mix={ compare-and-set = 1 }'",
        # The setting would change a guarantee.
        "steady like:rds --set mode=async",
        "steady like:cassandra --set versions=dvv",
    ],
)
def test_a_refusal_says_what_is_not_modelled_instead_of_offering_other_guarantees(arguments):
    result = invoke(f"simulate {arguments}")
    assert (result.exit_code, commands_in(result.output)) == (2, [])
    assert re.search("not model|cannot run", result.output)


@pytest.mark.long
@pytest.mark.parametrize(
    "arguments",
    [
        "steady like:riak --set 'workload.mix={ compare-and-set = 1 }'",
        "steady like:mysql --set workload.consistency.leader.get=linearizable",
        "conflicts like:riak --side leaderless --set update.leaderless=compare-and-set",
    ],
)
def test_no_protocol_is_offered_for_a_guarantee_that_the_product_lacks(arguments):
    assert offered(f"simulate {arguments}") == []


@pytest.mark.long
def test_the_offered_run_loses_the_writes_that_an_asynchronous_product_loses():
    refused = "simulate async-loses-writes:async like:redis-sentinel --side leader --seed 1"
    [command] = offered(f"{refused} --set lease=20s")
    invoke(command)
    [side] = read_findings(Path("runs/latest")).sides.values()
    assert side.backend == "primary_backup"
    assert side.conflicts.lost_count > 0


@pytest.mark.long
def test_the_offered_run_keeps_optimistic_locking():
    [command] = offered("simulate disk.toml like:voldemort --set workload.read_before_write=true")
    assert plans_of(command)[0].update_kinds[LEADERLESS] == "compare-and-set"


@pytest.mark.parametrize("name", ["mongodb", "mongodb-w1", "galera"])
@pytest.mark.parametrize("path", ["arbiter", "leader.like:{}.arbiter"])
def test_an_arbiter_is_refused_as_not_modelled(name, path):
    overrides = [f"cluster.leader=like:{name}", f"{path.format(name)}=true"]
    with pytest.raises(ConfigError, match=r"arbiter: .* is not modelled"):
        load_scenario("steady", overrides)


def test_the_model_of_etcd_runs_without_pre_vote():
    plan = load_scenario("steady", ["cluster.leader=like:etcd", "pre_vote=false"]).plan
    assert not settings_of(plan, LEADER).pre_vote
    assert model_refusal(plan, LEADER) == ""


@pytest.mark.long
@pytest.mark.parametrize(
    "error", ["--set nonsense=1", "--set election_timeout_min=soon", "--set 'fault[1].target=n9'"]
)
def test_an_error_that_the_protocol_would_have_too_gets_no_command(error):
    assert offered(f"simulate disk.toml like:etcd {error}") == []


@pytest.mark.long
def test_a_run_that_only_the_simulator_imitates_keeps_its_model():
    [command] = offered("compare leader-crash like:cassandra --serial --seed 2")
    assert command == "replication simulate leader-crash --leaderless like:cassandra --seed 2"
    invoke(f"{command} --side leaderless --set rate=20/s")
    side = read_findings(Path("runs/latest")).sides[LEADERLESS]
    assert (side.backend, side.problems) == ("like:cassandra", [])


@pytest.mark.long
def test_a_report_that_its_model_refuses_has_a_command_with_all_rows():
    setup = 'cluster = { regions = ["us-east", "us-west", "eu-west"] }'
    Path("setup.toml").write_text(setup, encoding="utf-8")
    [command] = offered("simulate failover setup.toml --side leaderless like:voldemort")
    report = plan_report(command)
    assert {column.system for column in report.columns} == {"Dynamo"}
    assert not any(case.refusal for case in report.cases)


@pytest.mark.long
def test_a_report_prints_the_command_for_the_rows_that_its_model_refuses():
    result = invoke("simulate failover like:keyspaces --side leaderless --set rate=20/s --seed 1")
    [command] = commands_in(result.output)
    page = Path("runs/latest/report.html").read_text(encoding="utf-8")
    assert command in html.unescape(re.sub("<[^>]*>", "", page))
    assert not any(case.refusal for case in plan_report(command).cases)


@pytest.mark.long
def test_the_command_for_refused_rows_keeps_the_other_columns_and_the_versions():
    original = "replication simulate failover like:etcd like:riak --nodes 5"
    [command] = plan_report(original).alternatives
    report = plan_report(command)
    assert {column.system for column in report.columns} == {"etcd (model)", "Dynamo"}
    assert not any(case.refusal for case in report.cases)
    assert "versions=dvv" in command


@pytest.mark.long
def test_rows_that_are_refused_for_their_guarantees_get_no_command():
    report = plan_report("replication simulate conflicts like:galera --side leader")
    assert any(case.refusal for case in report.cases)
    assert not report.alternatives


@pytest.mark.long
def test_a_suite_without_a_possible_run_has_a_command():
    [command] = offered("simulate capacity like:etcd --side leader")
    assert command.startswith("replication simulate capacity --side leader --leader raft --set ")


@pytest.mark.long
@pytest.mark.parametrize("name", load_models())
def test_the_settings_of_a_model_give_a_command_that_reads_from_replicas(name):
    output = invoke(f"settings like:{name}").output
    if "Replica reads are not modelled" in output:
        assert name == "rds"
        return
    [command] = commands_in(output)
    [plan] = plans_of(f"{command} --set run.duration=2s --set rate=40/s")
    family = load_backend(f"like:{name}").family
    history = simulate(plan, family, load_only=True).history
    reads = [each for each in history.operations if each.phase is Phase.LOAD]
    reads = [each for each in reads if not each.kind.is_write and each.outcome is Outcome.OK]
    assert len({read.node for read in reads}) > 1
    assert family is LEADER or settings_of(plan, family).r == 1


@pytest.mark.parametrize(
    ("name", "line"),
    [
        ("postgresql", "- synchronous_mode: true or false, by default false"),
        ("postgresql", '- default_read: "primary" or "local", by default "primary"'),
        ("postgresql", "There is no `synchronous_mode_strict`"),
        ("cassandra", '- hints: "off", "buffered" or "durable", by default "buffered"'),
        ("cassandra", '- hedge_after: a duration or "none", by default "none"'),
    ],
)
def test_the_settings_of_a_model_list_their_values(name, line):
    assert line in invoke(f"settings like:{name}").output


@pytest.mark.long
def test_the_synchronous_mode_of_postgresql_is_not_strict():
    kill = {"kind": "kill", "target": "follower"}
    keys = {"cluster": {"nodes": 2}, "settings": {"synchronous_mode": True}, "seconds": 40}
    plan = model_plan(
        "postgresql", kill, workload={"arrival": {"kind": "open", "rate": "2/s"}}, **keys
    )
    history = simulate(plan, LEADER, load_only=True).history
    writes = [each for each in history.operations if each.kind.is_write]
    assert writes[-1].outcome is Outcome.OK


@pytest.mark.long
def test_the_model_of_etcd_runs_a_slow_disk_and_that_of_galera_names_an_alternative():
    [plan] = plans_of("replication simulate slow-disk-of-the-leader like:etcd --side leader")
    assert model_refusal(plan, LEADER) == ""
    [command] = offered("simulate slow-disk-of-the-leader like:galera --side leader")
    assert settings_of(plans_of(command)[0], LEADER).election_timeout_min_ns == 5 * SECOND_NS


@pytest.mark.long
@pytest.mark.parametrize("name", ["cockroachdb", "dynamodb", "spanner"])
def test_a_sharded_model_validates_the_crash_of_a_named_node(name):
    result = invoke(
        f"validate leader-crash --set cluster.leader=like:{name} --set 'fault[1].target=n2'"
    )
    assert result.exit_code == 0, result.output


@pytest.mark.long
@pytest.mark.parametrize("name", ["like:etcd", "like:mysql", "like:cassandra"])
def test_a_share_of_a_core_does_not_lengthen_the_timers_of_the_model(name):
    original, side = f"simulate disk.toml {name} --set cpu_share=0.25", load_backend(name).family
    [command] = offered(original)
    plans = plans_of(command)[0], plans_of(f"replication {original}")[0]
    assert len({settings_of(plan, side).heartbeat_ns for plan in plans}) == 1


@pytest.mark.long
def test_the_live_page_names_its_own_command():
    result = invoke("live like:etcd full-disk --seed 4")
    assert result.exit_code == 2
    assert re.search("replication live full-disk --leader raft .* --seed 4", result.output)
