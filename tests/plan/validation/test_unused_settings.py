"""A setting either takes effect or is refused."""

from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from replication import api
from replication.cli import main
from replication.errors import ConfigError
from replication.experiments.batch.sweeps import expand_variants, plan_runs
from replication.plan.load import list_scenarios, load_scenario
from replication.plan.scenario import Scenario, require_used_settings
from replication.protocol import Family

BASE = """
title = "Every replica acknowledges"
question = "Which writes fail while a replica is down?"
[run]
duration = "1s"
warmup = "0s"
settle = "500ms"
[workload]
arrival = { kind = "open", rate = "40/s" }
mix = { get = 0.5, put = 0.5 }
[cluster]
nodes = 3
"""
SCYLLA = 'leaderless = "like:scylladb"\n'
W3 = "[leaderless.dynamo]\nw = 3\n"
PHI = "[leaderless.dynamo]\nphi_threshold = 4.0\n"
BOTH = tuple(Family)
WHEN = '[[expect]]\nside = "leaderless"\ncheck = "freshness"\nwhen = { leaderless.dynamo.w = 3 }\n'
VARIANTS = """
[[variant]]
name = "ours"
set = ["cluster.leaderless=dynamo"]
[[variant]]
name = "model"
set = ["cluster.leaderless=like:scylladb"]
"""


def unused(scenario: Scenario) -> list[str]:
    return [".".join(path) for path in scenario.unused]


def write_scenario(folder: Path, text: str) -> str:
    path = folder / "mine.toml"
    path.write_text(BASE + text)
    return str(path)


def settings(source: str, *overrides: str, family: Family = Family.LEADERLESS) -> Any:
    return load_scenario(source, overrides).plan.backends[family].settings


def test_a_model_takes_the_table_of_its_backend(tmp_path: Path) -> None:
    path = write_scenario(tmp_path, SCYLLA + W3)
    assert (settings(path).r, settings(path).w, settings(path).versions) == (1, 3, "lww")
    assert unused(load_scenario(path)) == []
    assert settings(path, "cluster.leaderless=dynamo").w == 3
    path = write_scenario(
        tmp_path, 'leader = "like:etcd"\n[leader.raft]\nelection_timeout_max = "5s"\n'
    )
    assert settings(path, family=Family.LEADER).election_timeout_max_ns == 5_000_000_000


def test_the_table_of_the_model_wins_and_an_override_wins_over_both(tmp_path: Path) -> None:
    path = write_scenario(tmp_path, SCYLLA + W3 + '[leaderless."like:scylladb"]\nw = 2\n')
    assert settings(path).w == 2
    assert settings(path, "leaderless.dynamo.w=1").w == 1
    assert settings("steady", "cluster.leaderless=like:riak", "leaderless.dynamo.w=3").w == 3


def test_conditions_follow_the_table(tmp_path: Path) -> None:
    path = write_scenario(tmp_path, SCYLLA + W3 + WHEN)
    assert len(load_scenario(path).plan.expectations) == 1
    assert load_scenario(path, ["w=2"]).plan.expectations == ()


def test_a_table_for_another_variant_leaves_the_model_alone(tmp_path: Path) -> None:
    path = write_scenario(tmp_path, W3 + WHEN + VARIANTS)
    assert (settings(f"{path}:ours").w, settings(f"{path}:model").w) == (3, 1)
    assert load_scenario(f"{path}:model", ["w=3"]).plan.expectations == ()
    assert unused(load_scenario(path)) == unused(load_scenario(f"{path}:model")) == []


def test_a_model_on_the_command_line_keeps_its_values(tmp_path: Path) -> None:
    scenario = load_scenario(write_scenario(tmp_path, W3), ["cluster.leaderless=like:scylladb"])
    assert scenario.plan.backends[Family.LEADERLESS].settings.w == 1
    assert unused(scenario) == []


@pytest.mark.parametrize(
    ("overrides", "path"),
    [
        (["leader.primary_backup.mode=async"], "leader.primary_backup.mode"),
        (["w=3", "run.side=leader"], "leaderless.dynamo.w"),
        (["w=3", 'consistency.leaderless={put="one"}'], "leaderless.dynamo.w"),
        (["r=3", "workload.replicas={get=1}"], "leaderless.dynamo.r"),
        (["default_read=local", 'consistency.leader={get="lease"}'], "leader.raft.default_read"),
        (["phi_threshold=4.0"], "leaderless.dynamo.phi_threshold"),
        (["cluster.leader=multi_leader", "check_reads=true"], "leader.multi_leader.check_reads"),
        (["workload.retries=2", "run.side=leaderless"], "workload.retries"),
        (["leader_reads=true"], "leader.raft.leader_reads"),
        (['leader.raft={priority="n1, n2", election_timeout_max="300ms"}'], "leader.raft.priority"),
    ],
)
def test_an_override_without_effect_is_refused(
    tmp_path: Path, overrides: list[str], path: str
) -> None:
    scenario = load_scenario(write_scenario(tmp_path, ""), overrides)
    with pytest.raises(ConfigError) as error:
        require_used_settings([scenario])
    (problem,) = error.value.problems
    assert f" {path} " in problem


@pytest.mark.parametrize(
    ("text", "overrides", "families"),
    [
        (W3, ['consistency.leaderless={put="one"}', "workload.mix={put=0.5, delete=0.5}"], BOTH),
        (W3, ['consistency.leaderless={put="one"}'], BOTH),
        (W3, ["r=1"], ["leader"]),
        (PHI + 'detector = "phi"\n', ["detector=swim"], BOTH),
        (PHI, ["detector=phi"], BOTH),
        ('[leader.primary_backup]\nmode = "async"\n', [], BOTH),
        ('leaderless = "epaxos"\n', ["workload.retries=2"], ["leaderless"]),
    ],
)
def test_these_settings_are_accepted(
    tmp_path: Path, text: str, overrides: list[str], families: list[str]
) -> None:
    assert unused(load_scenario(write_scenario(tmp_path, text), overrides, families)) == []


def test_the_retries_of_a_file_are_for_the_side_that_was_left_out(tmp_path: Path) -> None:
    path = tmp_path / "retries.toml"
    path.write_text(BASE.replace("[workload]", "[workload]\nretries = 2"))
    assert unused(load_scenario(path, [], ["leaderless"])) == []


@pytest.mark.parametrize("command", ["validate", "show", "simulate", "fuzz", "simulate conflicts"])
def test_commands_refuse_a_setting_of_the_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, command: str
) -> None:
    monkeypatch.chdir(tmp_path)
    result = CliRunner().invoke(main, [*command.split(), write_scenario(tmp_path, PHI)])
    assert result.exit_code == 2, result.output
    assert result.output.count("leaderless.dynamo.phi_threshold") == 1
    assert not (tmp_path / "runs").exists()


@pytest.mark.parametrize(
    ("command", "cause"),
    [
        ("simulate steady --control", "--control"),
        ("fuzz storm --set cluster.nodes=7", "swarm.nodes"),
        ("fuzz steady --set rate=50/s", "swarm.rate"),
        ("fuzz storm --set workload.value_bytes=100", "swarm.workload.value_bytes"),
        ("fuzz storm --set leaderless.dynamo.versions=lww", "swarm.leaderless.dynamo.versions"),
    ],
)
def test_commands_refuse_an_option_without_effect(tmp_path: Path, command: str, cause: str) -> None:
    result = CliRunner().invoke(main, [*command.split(), "--out", str(tmp_path)])
    assert result.exit_code == 2, result.output
    assert cause in result.output


def test_python_refuses_a_setting_without_effect() -> None:
    with pytest.raises(ConfigError, match="phi_threshold"):
        api.simulate(api.load_scenario("steady", ["phi_threshold=4"]), runs=None)


def test_one_run_of_a_sweep_is_enough_and_the_commands_of_the_others_omit_the_setting() -> None:
    values = {"detector": ["silence", "phi"], "phi_threshold": [4]}
    runs = plan_runs("simulate", BOTH, expand_variants("steady", (), values, BOTH))
    assert ["phi_threshold" in str(run.reproduce_command) for run in runs] == [False, True]
    values["detector"] = ["silence", "swim"]
    with pytest.raises(ConfigError, match="phi_threshold"):
        plan_runs("simulate", BOTH, expand_variants("steady", (), values, BOTH))


@pytest.mark.long
def test_shipped_scenarios_use_all_their_settings(tmp_path: Path) -> None:
    """A built-in file is exempt, because users cannot correct it. Its copy is not."""
    for listed in list_scenarios():
        copy = tmp_path / listed.path.name
        copy.write_bytes(listed.path.read_bytes())
        assert unused(load_scenario(copy)) == [], listed.name
