"""The command line: arguments, help, output and exit codes."""

import json
import os
import subprocess
import sys
from importlib import import_module
from pathlib import Path
from pkgutil import iter_modules
from types import SimpleNamespace

import click
import pytest
from click.testing import CliRunner

from replication.cli import HASH_SEED, ExitCode, LazyGroup, main, run
from replication.cli.commands import COMMANDS, GROUPS
from replication.cli.scenarios import FEATURED_SCENARIOS
from replication.plan.scenario_topics import TEXTBOOK_TOPICS
from replication.report.storage.run_directory import create, write_reports
from tests.support.findings_sample import leader_crash

BASICS = ("commands", "printing", "exit_codes")  # the modules that every command line loads
FIVE_ERRORS = """
title = "Wrong"
question = "How many errors are here?"

[run]
duration = "5"

[cluster]
nodes = 0

[workload]
clients = 4
arrival = { kind = "open", rate = "100/s" }
mix = { get = 0.5, put = 0.4 }
keys = { count = 10, pick = "unifrom" }

[[fault]]
kind = "kill"
at = "-1s"
target = "leader"
"""


def invoke(*arguments: str) -> "tuple[int, str, str]":
    result = CliRunner().invoke(main, list(arguments))
    return result.exit_code, result.stdout, result.stderr


def commands() -> list[tuple[list[str], click.Command]]:
    """Return every command and subcommand that is not hidden, with its path of names."""
    assert isinstance(main, LazyGroup)
    found: list[tuple[list[str], click.Command]] = []
    context = click.Context(main)
    for name in COMMANDS:
        command = main.get_command(context, name)
        assert command is not None
        if isinstance(command, click.Group):
            found += [([name, sub_name], sub) for sub_name, sub in command.commands.items()]
        if not command.hidden:
            found.append(([name], command))
    return found


@pytest.mark.needs("linux")
@pytest.mark.parametrize("argv", [argv for argv, _ in commands()], ids=" ".join)
def test_every_command_has_an_example_in_its_help(argv: list[str]) -> None:
    code, out, _ = invoke(*argv, "--help")
    assert code == 0
    assert f"$ replication {argv[0]}" in out


def test_every_command_has_a_one_line_summary() -> None:
    width = 80 - len("  scenarios  ") - 4  # as click lists commands on a terminal of 80 columns
    for argv, command in commands():
        assert not command.get_short_help_str(width).endswith("..."), argv


@pytest.mark.needs("linux")
def test_help_lists_the_commands_in_groups_with_their_own_summaries() -> None:
    result = CliRunner().invoke(main, ["--help", "--all"], terminal_width=78)
    lines = result.stdout.splitlines()
    first = lines.index("Compare systems:")
    listed = [" ".join(line.split()) for line in lines[first:-3] if line]
    visible = {path[0]: command for path, command in commands() if len(path) == 1}
    expected = []
    for heading, entries in GROUPS.items():
        expected.append(f"{heading}:")
        expected += [f"{name} {visible.pop(name).get_short_help_str()}" for name, *_ in entries]
    assert listed == expected
    assert not visible
    assert [line.split()[0] for line in (listed[1], *listed[-2:])] == [
        "compare",
        "record",
        "publish",
    ]
    assert max(map(len, lines)) <= 80


@pytest.mark.needs("linux")
def test_every_command_that_a_module_defines_is_in_the_table() -> None:
    defined = {
        (value.name, module.name)
        for package in ("cli", "addons.cli")
        for module in iter_modules(import_module(f"replication.{package}").__path__, f"{package}.")
        for name, value in vars(import_module(f"replication.{module.name}")).items()
        if isinstance(value, click.Command) and name == f"{value.name}_command".replace("-", "_")
    }
    subcommands = {path[1] for path, _ in commands() if len(path) > 1}
    listed = {(entry.name, entry.module) for entry in COMMANDS.values()}
    assert listed <= defined
    assert {name for name, _ in defined - listed} <= subcommands


def completion_environment(line: str) -> dict[str, str]:
    """Return the variables with which Bash asks to complete the last word of ``line``."""
    return {
        "_REPLICATION_COMPLETE": "bash_complete",
        "COMP_WORDS": line,
        "COMP_CWORD": str(line.count(" ")),
    }


@pytest.mark.long
@pytest.mark.parametrize(
    ("arguments", "variables", "expected"),
    [
        (["--help", "--all"], {}, "Compare systems:"),
        ([], completion_environment("replication s"), "plain,simulate"),
    ],
    ids=["help", "completion"],
)
def test_listing_the_commands_imports_none_of_them(
    arguments: list[str], variables: dict[str, str], expected: str
) -> None:
    program = (
        "import sys; from click.testing import CliRunner; from replication.cli import main;"
        f"print(CliRunner().invoke(main, {arguments}, prog_name='replication').output);"
        "print([name for name in sys.modules if name.startswith('replication.cli.')])"
    )
    result = subprocess.run(
        [sys.executable, "-c", program], env=os.environ | variables, capture_output=True, text=True
    )
    assert expected in result.stdout, result.stderr
    assert result.stdout.splitlines()[-1] == str([f"replication.cli.{name}" for name in BASICS])


@pytest.mark.needs("linux")
@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("replication che", ["check", "checks"]),
        ("replication n", ["new"]),  # `node` is hidden
        ("replication --ver", ["--version"]),
        ("replication scenarios --a", ["--all"]),
        ("replication kv ge", ["get"]),
    ],
)
def test_the_shell_completes_commands_and_options(line: str, expected: list[str]) -> None:
    result = CliRunner().invoke(main, prog_name="replication", env=completion_environment(line))
    assert result.stdout.split() == [f"plain,{name}" for name in expected]


def test_a_scenario_with_five_errors_gets_five_lines_and_exit_2(tmp_path: Path) -> None:
    path = tmp_path / "wrong.toml"
    path.write_text(FIVE_ERRORS)
    code, out, err = invoke("validate", str(path))
    assert code == ExitCode.USAGE
    assert out == ""
    lines = err.splitlines()
    assert len(lines) == 5
    assert all(line.startswith("wrong.toml: ") for line in lines)
    for place in (
        "run.duration",
        "cluster.nodes",
        "workload.mix",
        "workload.keys.pick",
        "fault[1].at",
    ):
        assert sum(place in line for line in lines) == 1, place


def test_a_new_scenario_is_valid_and_never_replaces_a_file(tmp_path: Path) -> None:
    path = str(tmp_path / "mine.toml")
    assert invoke("new", path)[0] == 0
    assert invoke("validate", path) == (0, f"{path}: valid: A node crashes\n", "")
    code, _, err = invoke("new", path)
    assert (code, err) == (ExitCode.USAGE, f"{path} exists, expected the name of a new file\n")


@pytest.mark.needs("linux")
def test_an_unknown_scenario_gets_suggestions_and_starts_nothing(tmp_path: Path) -> None:
    code, _, err = invoke("compare", "leader-crush", "--out", str(tmp_path / "runs"))
    assert code == ExitCode.USAGE
    assert 'did you mean "leader-crash"?' in err
    assert not (tmp_path / "runs").exists()


def test_an_unknown_backend_gets_one_suggestion(tmp_path: Path) -> None:
    runs = str(tmp_path / "runs")
    code, _, err = invoke("compare", "leader-crash", "--leader", "rafft", "--out", runs)
    assert code == ExitCode.USAGE
    assert err.endswith('no system "rafft"; did you mean "raft"?\n')


def test_an_expectation_with_an_unknown_check_is_rejected(tmp_path: Path) -> None:
    code, _, err = invoke("show", "leader-crash", "--set", 'expect[1].check="linearisable"')
    assert code == ExitCode.USAGE
    assert "linearizability" in err


@pytest.mark.long
def test_scenarios_lists_each_with_its_question() -> None:
    code, out, _ = invoke("scenarios", "--format", "json")
    assert code == 0
    rows = json.loads(out)
    assert {"steady", "leader-crash", "split-writers"} <= {row["name"] for row in rows}
    assert all(row["question"].endswith("?") for row in rows)


@pytest.mark.long
def test_scenarios_shows_a_selection_by_topic_unless_all_are_requested() -> None:
    _, as_json, _ = invoke("scenarios", "--format", "json")
    questions = {row["name"]: row["question"] for row in json.loads(as_json)}
    code, out, _ = invoke("scenarios")
    assert code == 0
    _suites, topics, *sections, footer = (" ".join(part.split()) for part in out.split("\n\n"))
    assert topics.endswith(" ".join(f"{name} {line}" for name, line in TEXTBOOK_TOPICS.items()))
    assert sections == [
        " ".join([f"{topic}:", *(f"{name} {questions[name]}" for name in names)])
        for topic, names in FEATURED_SCENARIOS.items()
    ]
    assert footer.endswith(f"List all {len(questions)}: replication scenarios --all")

    _, out, _ = invoke("scenarios", "--all")
    assert [tuple(line.split(maxsplit=1)) for line in out.splitlines()] == [*questions.items()]
    assert invoke("scenarios", "--all", "--format", "json") == (0, as_json, "")


def test_report_prints_a_stored_run_again_with_its_exit_code(tmp_path: Path) -> None:
    findings = leader_crash()
    folder = create(tmp_path / "runs", findings.name, findings.seed, findings.started_unix_ns)
    write_reports(folder, findings)
    code, out, _ = invoke("report", "leader-crash", "--out", str(tmp_path / "runs"))
    assert code == ExitCode.MET
    assert "Passed: " in out
    code, out, _ = invoke("report", "--format", "json", "--out", str(tmp_path / "runs"))
    assert json.loads(out)["verdict"] == findings.verdict
    code, out, _ = invoke("runs", "--format", "json", "--out", str(tmp_path / "runs"))
    assert [row["folder"] for row in json.loads(out)] == [str(folder)]


@pytest.mark.long
def test_simulate_is_deterministic_and_reports_like_compare(tmp_path: Path) -> None:
    short = ("--set", "run.duration=2s", "--set", "fault[1].at=600ms", "--set", "fault[1].for=1s")
    histories = []
    for name in ("one", "two"):
        runs = tmp_path / name
        code, out, err = invoke(
            *("simulate", "leader-crash", "--seed", "7", "--format", "json", "--out", str(runs)),
            *("--set", "run.warmup=200ms", "--set", "rate=50/s", *short),
        )
        assert code == ExitCode.MET, out + err
        sides = json.loads(out)["sides"]
        assert all(side["simulated"] for side in sides.values())
        assert all(side["findings"]["durability"]["counts"]["lost"] == 0 for side in sides.values())
        outages = {name: side["failovers"][0]["write_outage_ns"] for name, side in sides.items()}
        assert outages["leaderless"] < outages["leader"]
        folder = (runs / "latest").resolve()
        histories.append(
            [(folder / side / "history.jsonl").read_bytes() for side in ("leader", "leaderless")]
        )
    assert histories[0] == histories[1]


@pytest.mark.long
def test_a_simulated_write_with_one_replica_is_durable_when_it_is_acknowledged(
    tmp_path: Path,
) -> None:
    """The acknowledgement is in the same step as the write that it depends on."""
    code, out, err = invoke(
        *("simulate", "split-writers", "--format", "json", "--out", str(tmp_path / "runs")),
        *("--set", "leaderless.dynamo.w=1", "--set", "leaderless.dynamo.r=1"),
        *("--set", "run.duration=3s", "--set", "run.warmup=200ms"),
        *("--set", "fault[1].at=1s", "--set", "fault[1].for=1s"),
    )
    assert code == ExitCode.MET, out + err
    side = json.loads(out)["sides"]["leaderless"]
    assert side["problems"] == []
    assert side["conflicts"]["vanished_count"] == 0
    assert side["conflicts"]["sibling_sets"] > 0


@pytest.mark.long
@pytest.mark.needs("linux")
def test_too_many_real_nodes_are_rejected_before_anything_starts(
    tmp_path: Path,
) -> None:
    for argv in (("compare",), ("run", "--side", "leaderless")):
        options = "--set", "simulation.network={}", "--out", str(tmp_path / "runs")
        code, out, err = invoke(*argv, "gossip-rounds", *options)
        assert (code, out) == (ExitCode.USAGE, "")
        assert err.splitlines() == [
            "gossip-rounds:n100: 100 nodes need one process each, but the limit is 51; "
            "replication simulate supports up to 1,000"
        ]
    assert not (tmp_path / "runs").exists()


@pytest.mark.needs("linux")
@pytest.mark.parametrize("setting", ["network.delay=40ms", "network.loss=0.1", "clock.offset=1s"])
def test_real_processes_refuse_simulated_links_and_clocks(setting: str, tmp_path: Path) -> None:
    runs = tmp_path / "runs"
    code, out, err = invoke(
        "compare", "steady", "--set", f"simulation.{setting}", "--out", str(runs)
    )
    assert (code, out, runs.exists()) == (ExitCode.USAGE, "", False)
    assert f"cannot apply [simulation.{setting.partition('.')[0]}]" in err


@pytest.mark.needs("linux")
@pytest.mark.parametrize("argv", [("simulate",), ("run",)])
def test_a_one_sided_scenario_rejects_the_other_side(argv: tuple[str, ...], tmp_path: Path) -> None:
    runs = str(tmp_path / "runs")
    code, _, err = invoke(*argv, "gossip-rounds:n3", "--side", "leader", "--out", runs)
    assert code == ExitCode.USAGE
    assert err == "gossip-rounds:n3 runs only the leaderless cluster\n"


@pytest.mark.long
@pytest.mark.parametrize(
    "argv",
    [("simulate", "--set", "run.duration=1s", "--set", "run.warmup=0s"), ("fuzz", "--seeds", "1")],
)
def test_one_side_alone_may_have_fewer_nodes_than_the_other_needs(
    argv: tuple[str, ...], tmp_path: Path
) -> None:
    runs = str(tmp_path / "runs")
    code, out, err = invoke(*argv, "steady", "--side", "leader", "--nodes", "1", "--out", runs)
    assert (code, err) == (ExitCode.MET, ""), out


def test_a_missing_run_is_a_usage_error(tmp_path: Path) -> None:
    code, _, err = invoke("report", "nothing", "--out", str(tmp_path / "runs"))
    assert code == ExitCode.USAGE
    assert "there are no runs" in err


@pytest.mark.needs("linux")
def test_kv_without_a_cluster_says_how_to_start_one(tmp_path: Path) -> None:
    code, _, err = invoke("kv", "get", "k", "--out", str(tmp_path / "runs"))
    assert code == ExitCode.USAGE
    assert "replication up" in err


def test_small_commands_do_not_load_the_analysis() -> None:
    """`kv get` in a shell loop must not pay for numpy and the reports."""
    program = (
        "import sys; from click.testing import CliRunner; from replication.cli import main;"
        "CliRunner().invoke(main, ['kv', 'get', 'k', '--out', '/nonexistent']);"
        "print([name for name in ('numpy', 'jinja2', 'rich') if name in sys.modules])"
    )
    found = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert found.stdout.strip() == "[]", found.stderr


def test_the_public_api_is_a_sorted_list_of_existing_names() -> None:
    import replication

    assert sorted(replication.__all__) == list(replication.__all__)
    assert all(getattr(replication, name) is not None for name in replication.__all__)
    with pytest.raises(AttributeError):
        replication.nothing  # noqa: B018


@pytest.mark.long
def test_every_name_of_the_public_api_can_be_called() -> None:
    import replication

    names = ", ".join(replication.__all__)
    program = f"from replication import {names}; print(all(map(callable, ({names}))))"
    found = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert found.stdout.strip() == "True", found.stderr


@pytest.mark.needs("linux")
def test_an_unwritable_folder_gets_a_one_line_error(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    runs = str(tmp_path / "file" / "runs")
    for argv in (["simulate", "steady"], ["compare", "steady"], ["up", "raft"]):
        code, out, err = invoke(*argv, "--out", runs)
        assert (code, out) == (ExitCode.BROKEN, "")
        assert err.startswith(runs)
        assert err.endswith(": Not a directory\n")
        assert err.count("\n") == 1


def test_an_internal_error_does_not_exit_like_a_violation(monkeypatch: pytest.MonkeyPatch) -> None:
    """Python exits with 1 after a traceback, which is the exit code of a violation."""
    monkeypatch.setattr("replication.cli.scenarios.list_scenarios", lambda: 1 / 0)
    code, _, err = invoke("scenarios")
    assert code == ExitCode.BROKEN
    assert err.endswith("ZeroDivisionError: division by zero\n")


def test_real_nodes_are_rejected_outside_linux(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("sys.platform", "darwin")
    for argv in (["compare", "steady"], ["run", "steady", "--side", "leader"], ["up", "raft"]):
        code, out, err = invoke(*argv, "--out", str(tmp_path / "runs"))
        assert (code, out) == (ExitCode.USAGE, "")
        assert " need Linux, but this is macOS; use replication " in err
        assert err.count("\n") == 1
    assert not (tmp_path / "runs").exists()


@pytest.mark.needs("linux")
def test_invalid_commands_are_rejected_before_anything_starts(tmp_path: Path) -> None:
    (tmp_path / "folder.toml").mkdir()
    out = ["--out", str(tmp_path / "runs")]

    for arguments, message in (
        (
            ["simulate", "raftos-specimen", *out],
            "raftos-specimen:raftos: raftos cannot be simulated: it runs its own event loop",
        ),
        (
            ["up", "raft", "--name", "../x", *out],
            '--name: "../x" is not a valid name, expected letters',
        ),
        (["validate", str(tmp_path / "folder.toml")], "is a folder, expected a scenario file"),
        (["simulate", "split-brain:nope", *out], 'there is no variant "nope"; available: raft'),
        (["cmpare", "steady"], "No such command 'cmpare'. Did you mean 'compare'?"),
    ):
        code, out, err = invoke(*arguments)
        assert (code, out) == (ExitCode.USAGE, "")
        assert message in err
    assert not (tmp_path / "runs").exists()


@pytest.mark.parametrize("command", [["simulate"], ["fuzz"]])
def test_simulations_run_with_a_fixed_hash_seed(
    command: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise a core that iterates over a set has a different history in every process."""
    environments: list[dict[str, str]] = []

    def execve(path: str, arguments: list[str], environment: dict[str, str]) -> None:
        environments.append(environment)
        raise SystemExit

    argv = ["replication", *command, "leader-crash"]
    python = SimpleNamespace(
        argv=argv,
        orig_argv=["python", *argv],
        executable="python",
    )
    monkeypatch.setattr("replication.cli.sys", python)
    monkeypatch.setattr("os.execve", execve)
    monkeypatch.delenv("PYTHONHASHSEED", raising=False)
    with pytest.raises(SystemExit):
        run()
    assert environments[0]["PYTHONHASHSEED"] == HASH_SEED
