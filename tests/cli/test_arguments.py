"""What newcomers type: it runs what they meant, or they get the right command."""

import shlex
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner, Result

from replication.addons.engines.install import preflight
from replication.addons.engines.install.packages import find_installation
from replication.cli import ExitCode, main
from replication.cli.commands import MAIN_COMMANDS
from replication.experiments.batch.runs import PlannedRun
from replication.experiments.suite.planner.cases import Case
from replication.lab.definition.catalogue import read_task
from replication.lab.definition.courses import all_labs
from replication.plan.load import find_scenario
from replication.plan.plan import Plan
from replication.report.storage.run_directory import PAGE, create, write_reports
from tests.support.findings_sample import leader_crash

Planned = Callable[[str], list[str]]
SUITE = """
suite = 1
title = "Sizes"

[[experiment]]
name = "plain"
scenario = "steady"
variant = [{ name = "a", side = "leader" }, { name = "b", side = "leaderless" }]
"""
GROWING = """
[[experiment]]
name = "growing"
scenario = "steady"
variant = [{ name = "a", side = "leader" }, { name = "b", side = "leader", set = ["nodes=7"] }]
"""


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("sizes.toml").write_text(SUITE)


def invoke(line: str) -> Result:
    return CliRunner().invoke(main, shlex.split(line), prog_name="replication")


@pytest.fixture
def planned(monkeypatch: pytest.MonkeyPatch) -> Planned:
    """Return a function that lists a command's clusters as "SCENARIO SYSTEM NODES", unstarted."""
    clusters: list[str] = []

    def stop(plans: Sequence[tuple[Plan, str]]) -> None:
        for plan, side in plans:
            (family,) = plan.sides([side])
            clusters.append(
                f"{plan.name.split(':')[0]} {plan.backends[family].name} {len(plan.nodes)}"
            )
        raise SystemExit(0)

    def stop_runs(runs: Sequence[PlannedRun], options: Any) -> None:
        stop([(run.scenario.plan, side) for run in runs for side in run.families])

    def stop_suite(
        command: str, folder: Path, _: Any, cases: list[Case], *a: Any, **k: Any
    ) -> None:
        stop([(case.scenario.plan, case.family) for case in cases if case.scenario])

    # If this module were imported after the next patch, it would keep the replacement.
    monkeypatch.setattr("replication.cli.simulate.run_and_report", stop_runs)
    monkeypatch.setattr("replication.cli.compare.run_and_report", stop_runs)
    monkeypatch.setattr("replication.cli.suites.execute_suite", stop_suite)

    def plan(line: str) -> list[str]:
        result = invoke(line)
        assert result.exit_code == 0, result.output
        return clusters

    return plan


@pytest.mark.needs("linux")
@pytest.mark.parametrize(
    ("line", "expected"),
    [
        (
            "simulate EPaxos vs Primary-Backup sizes.toml",
            "steady primary_backup 5, steady epaxos 5",
        ),
        (
            "simulate Leader_Pause Like:ETCD --nodes 3",
            "leader-pause like:etcd 3, leader-pause dynamo 3",
        ),
        ("simulate steady --side leader --nodes 3,7", "steady raft 3, steady raft 7"),
        ("simulate sizes.toml --nodes 4", "steady raft 4, steady dynamo 4"),
        ("simulate dynamo epaxos steady", "steady dynamo 5, steady epaxos 5"),
        ("simulate sharded,raft steady", "steady sharded 5, steady raft 5"),
        ("simulate leaderless steady", "steady dynamo 5"),
        (
            "simulate steady leaderless.epaxos:backend",
            "steady raft 5, steady leaderless.epaxos:backend 5",
        ),
        ("simulate steady --side leaderless --leader etcd", "steady dynamo 5"),
        ("run epaxos steady", "steady epaxos 5"),
        ("run gossip-rounds:n3 --set simulation.network={}", "gossip-rounds dynamo 3"),
    ],
)
def test_arguments_choose_the_systems(line: str, expected: str, planned: Planned) -> None:
    assert planned(line) == expected.split(", ")


def test_a_file_takes_precedence_over_a_system(planned: Planned) -> None:
    Path("epaxos").write_text(find_scenario("steady").read_text())
    assert planned("simulate epaxos") == ["epaxos raft 5", "epaxos dynamo 5"]


@pytest.mark.long
@pytest.mark.needs("linux")
@pytest.mark.parametrize(
    ("line", "expected"),
    [
        (
            "simulate steady --leader=Redis",
            "replication simulate steady --leader=like:redis-sentinel",
        ),
        ("simulate zookeeper conflicts --workers 1", "replication compare zookeeper conflicts"),
        ("simulate spanner vs riak", "replication simulate like:spanner vs like:riak"),
        ("simulate raft sharded capacity", "replication simulate raft sharded leader-crash"),
        ("simulate steady --leader epaxos", "replication simulate steady epaxos"),
        ("simulate steady r=1", "replication simulate steady --set r=1"),
        ("simulate steady --clients 3", "--set clients=VALUE"),
        ("simulate steady -w 2", "--set w=VALUE"),
        ("partition n1", "replication fault partition n1"),
        ("kill", "replication fault kill leader"),
        ("heal", "replication fault heal"),
        ("delete color", "replication kv delete color"),
        ("simulate steady --csv", "--format csv"),
        ("simulate steady --seds 1", "Did you mean '--seeds'?"),
        ("simulate siblings", "replication lab 7"),
        ("simulate gossip", "replication simulate gossip-rounds"),
        ("simulate quorums", "replication simulate quorum-table"),
        ("simulate Merkle", "replication simulate outage-beyond-window"),
        ("simulate steady --election-timeout 30s", "--set election_timeout_max=VALUE"),
        ("simulate steady --down-after 30s", "replication settings down_after"),
        ("compare zookeper", 'did you mean "zookeeper"?'),
        ("compare split-bran", 'did you mean "split-brain"?'),
        ("compare steady --simulate", "replication simulate steady"),
        ("simulate capacity --control", "a suite defines its own control runs"),
        ("run steady --simulate", "replication simulate steady"),
        ("run steady", "replication compare steady"),
        ("conflicts", "replication compare conflicts"),
        ("sharded epaxos", "replication compare sharded epaxos"),
        ("list runs", "replication runs"),
        ("show epaxos", "replication settings epaxos"),
        ("show throughput", "replication settings throughput"),
        ("settings steady", "replication show steady"),
        ("scenarios steady", "replication show steady"),
        ("report steady", "replication compare steady"),
        ("lab gosip", 'did you mean "gossip"?'),
    ],
)
def test_a_wrong_line_gets_the_right_one_in_three_lines(line: str, expected: str) -> None:
    result = invoke(line)
    lines = result.stderr.splitlines()
    assert (result.exit_code, result.stdout) == (ExitCode.USAGE, "")
    assert any(text.endswith(expected) for text in lines), lines
    assert len(lines) <= 3
    assert max(map(len, lines)) <= 100
    assert not Path("runs").exists()


def test_postgres_gets_both_ways_to_run_it() -> None:
    (line,) = invoke("compare steady --leader Postgres").stderr.splitlines()
    assert all(f'"{name}" (' in line for name in ("patroni", "postgresql"))


@pytest.mark.needs("linux")
def test_a_suite_does_not_start_without_its_database(monkeypatch: pytest.MonkeyPatch) -> None:
    def not_found(*arguments: Any) -> Any:
        return replace(find_installation(*arguments), missing=("redis-server",))

    monkeypatch.setattr(preflight, "find_installation", not_found)
    result = invoke("compare redis dynamo")
    assert result.exit_code == ExitCode.USAGE
    assert "replication systems --get redis" in result.stderr
    assert not Path("runs").exists()


def test_a_suite_that_compares_cluster_sizes_refuses_nodes() -> None:
    Path("sizes.toml").write_text(SUITE + GROWING)
    result = invoke("simulate sizes.toml --nodes 7")
    assert result.exit_code == ExitCode.USAGE
    assert '"growing"' in result.stderr
    assert not Path("runs").exists()


def test_fuzz_runs_the_named_system_at_the_given_size(monkeypatch: pytest.MonkeyPatch) -> None:
    seen = []

    def record(campaign: Any, scenario: Any, options: Any) -> bool:
        tables = scenario.plan.scenario
        seen.append((*campaign.families, tables["cluster"]["leaderless"], tables["swarm"]["nodes"]))
        return True

    monkeypatch.setattr("replication.cli.fuzz._run_campaign", record)
    invoke("fuzz epaxos steady --nodes 3,7")
    assert seen == [("leaderless", "epaxos", [3, 7])]


@pytest.mark.long
@pytest.mark.parametrize("has_browser", [True, False])
def test_open_shows_the_report_or_its_address(
    has_browser: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    findings, opened = leader_crash(), []
    folder = create(Path("runs"), findings.name, findings.seed, findings.started_unix_ns)
    write_reports(folder, findings)

    def browser(address: str) -> bool:
        opened.append(address)
        return has_browser

    monkeypatch.setattr("webbrowser.open", browser)
    result = invoke("report leader-crash --open --format json")
    assert result.exit_code == ExitCode.MET
    assert opened == [(folder / PAGE).resolve().as_uri()]
    assert (opened[0] in result.stderr) != has_browser


def test_help_fits_one_screen_and_starts_with_compare() -> None:
    lines = invoke("help").stdout.splitlines()
    assert lines == invoke("--help").stdout.splitlines()
    assert len(lines) <= 24
    assert lines[lines.index("Start here:") + 1].startswith("  replication compare quick  ")
    assert set(MAIN_COMMANDS) <= {line.split()[0] for line in lines if line}
    assert invoke("help --all").stdout == invoke("--help --all").stdout != invoke("help").stdout
    assert invoke("help lab start").stdout == invoke("lab start --help").stdout


def test_a_lab_starts_by_its_number_or_name() -> None:
    assert invoke("lab 7 mine").exit_code == 0
    assert read_task(Path("mine")).lab == "07-siblings"
    for lab in all_labs():  # no name is taken for a mistyped subcommand
        assert "lab start" in invoke(f"lab {lab.name.partition('-')[2]} --help").stdout
