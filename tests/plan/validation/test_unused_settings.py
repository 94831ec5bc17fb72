"""A setting either takes effect or is named in a warning."""

from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from replication.cli import main
from replication.plan.load import list_scenarios, load_scenario
from replication.plan.scenario import Scenario
from replication.protocol import Family
from tests.support.notes import note_texts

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
    return note_texts(scenario.notes, "unused-setting")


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


def test_a_model_on_the_command_line_keeps_its_values_and_names_its_table(tmp_path: Path) -> None:
    scenario = load_scenario(write_scenario(tmp_path, W3), ["cluster.leaderless=like:scylladb"])
    assert scenario.plan.backends[Family.LEADERLESS].settings.w == 1
    assert unused(scenario) == [
        "w in [leaderless.dynamo] has no effect: this run uses like:scylladb, which takes its "
        'settings from [leaderless."like:scylladb"].'
    ]


@pytest.mark.parametrize(
    ("overrides", "reason"),
    [
        (["leader.primary_backup.mode=async"], "takes its settings from [leader.raft]"),
        (["w=3", "run.side=leader"], "the leaderless cluster does not run"),
        (["w=3", 'consistency.leaderless={put="one"}'], 'leaderless.put = "one" overrides it'),
        (["r=3", "workload.replicas={get=1}"], "workload.replicas.get = 1 overrides it"),
        (["default_read=local", 'consistency.leader={get="lease"}'], '"lease" overrides it'),
        (["phi_threshold=4.0"], 'used only with detector = "phi"'),
        (["cluster.leader=multi_leader", "check_reads=true"], 'only with mode = "certified"'),
    ],
)
def test_a_setting_without_effect_causes_a_warning(
    tmp_path: Path, overrides: list[str], reason: str
) -> None:
    (warning,) = unused(load_scenario(write_scenario(tmp_path, ""), overrides))
    assert warning.endswith(f"{reason}.")


def test_a_default_that_some_requests_use_causes_no_warning(tmp_path: Path) -> None:
    overrides = ['consistency.leaderless={put="one"}', "workload.mix={put=0.5, delete=0.5}"]
    assert unused(load_scenario(write_scenario(tmp_path, W3), overrides)) == []


def test_a_side_that_is_left_out_warns_only_of_overrides(tmp_path: Path) -> None:
    path = write_scenario(tmp_path, W3)
    assert unused(load_scenario(path, [], ["leader"])) == []
    (warning,) = unused(load_scenario(path, ["r=1"], ["leader"]))
    assert warning.startswith("r in [leaderless.dynamo] has no effect")


@pytest.mark.long
@pytest.mark.parametrize("command", ["validate", "show", "simulate"])
def test_commands_print_the_warning(tmp_path: Path, command: str) -> None:
    path = write_scenario(tmp_path, '[leader.primary_backup]\nmode = "async"\n')
    options = ["-q", "--side", "leader", "--out", str(tmp_path)] if command == "simulate" else []
    result = CliRunner().invoke(main, [command, path, *options])
    assert result.exit_code == 0, result.output
    assert result.output.count("mode in [leader.primary_backup] has no effect") == 1


@pytest.mark.long
def test_a_setting_that_one_run_of_a_sweep_uses_causes_no_warning(tmp_path: Path) -> None:
    path = write_scenario(tmp_path, '[leader.primary_backup]\nmode = "sync"\n')
    options = ["--side", "leader", "--leader", "raft,primary_backup", "--workers", "1"]
    result = CliRunner().invoke(main, ["simulate", path, *options, "--out", str(tmp_path)])
    assert result.exit_code == 0, result.output
    assert "no effect" not in result.output


@pytest.mark.long
def test_shipped_scenarios_and_their_variants_have_no_warning() -> None:
    for listed in list_scenarios():
        scenario = load_scenario(listed.name)
        assert unused(scenario) == [], listed.name
        for variant in (*scenario.variants, *scenario.apart):
            assert unused(load_scenario(f"{listed.name}:{variant}")) == [], (listed.name, variant)
