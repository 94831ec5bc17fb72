"""The exit code of every command covers each expectation that the user wrote."""

import json
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from replication.cli import ExitCode, main

pytestmark = pytest.mark.long

SETUP = """
[run]
duration = "400ms"
warmup = "0s"

[cluster]
nodes = 3

[workload]
arrival = { kind = "open", rate = "100/s" }
mix = { get = 0.5, put = 0.5 }
keys = { count = 2 }
"""
EXPECTATIONS = {
    "met": '{ measure = "writes-acknowledged", above = "99.9%" }',
    "missed": '{ measure = "write-p99", below = "1us" }',
    "undecided": '{ check = "counter" }',
    "fresh": '{ measure = "stale-reads", equals = 0 }',
}
SUITE = """
suite = 1
title = "Own"

[[experiment]]
name = "own"
scenario = "SCENARIO"
set = ["run.duration=400ms", "run.warmup=0s"]
variant = [{ name = "leader", side = "leader" }]
"""
SWARM = """
[swarm]
nodes = [3]
duration = ["600ms", "800ms"]
rate = ["200/s", "300/s"]
keys = [1, 1]
"""


@pytest.fixture(autouse=True)
def files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for name, expectation in EXPECTATIONS.items():
        Path(f"{name}.toml").write_text(f"expect = [{expectation}]\n{SETUP}")
    Path("suite-of-missed.toml").write_text(SUITE.replace("SCENARIO", "missed.toml"))
    Path("suite-of-steady.toml").write_text(SUITE.replace("SCENARIO", "steady"))


def run(line: str) -> Result:
    options = ["--workers", "1"] if line.startswith(("simulate", "fuzz")) else []
    return CliRunner().invoke(main, [*line.split(), *options])


def text_of(result: Result) -> str:
    return " ".join(result.stdout.split())


def test_several_files_name_the_missed_expectation_also_when_reported_or_resumed() -> None:
    for line in ("simulate met.toml missed.toml --side leader", "report", "simulate --resume"):
        result = run(line)
        assert result.exit_code == ExitCode.VIOLATED, result.output
        assert 'Raft missed the expectation "write latency, 99th percentile' in text_of(result)
    assert "missed the expectation" in Path("runs/latest/report.html").read_text()


@pytest.mark.parametrize(
    ("arguments", "code"),
    [
        ("met.toml fresh.toml", ExitCode.MET),
        ("met.toml undecided.toml", ExitCode.UNKNOWN),
        ("missed.toml --seeds 1-2", ExitCode.VIOLATED),
        ("missed.toml --nodes 3,5", ExitCode.VIOLATED),
        ("suite-of-missed.toml", ExitCode.VIOLATED),
        ("suite-of-steady.toml met.toml", ExitCode.UNKNOWN),
        ("suite-of-steady.toml met.toml --set expect=[]", ExitCode.MET),
    ],
)
def test_the_exit_code_is_the_worst_verdict(arguments: str, code: ExitCode) -> None:
    result = run(f"simulate {arguments} --side leader")
    assert result.exit_code == code, result.output
    assert run("report").exit_code == code


def test_a_file_that_cannot_run_among_several_does_not_pass() -> None:
    fault = '[[fault]]\nkind = "clock"\noffset = "1s"\ntarget = "n1"\nat = "100ms"\n'
    Path("refused.toml").write_text(Path("met.toml").read_text() + fault)
    result = run("simulate met.toml refused.toml --side leaderless --leaderless like:keyspaces")
    assert result.exit_code == ExitCode.UNKNOWN, result.output
    assert "refused.toml were not evaluated" in text_of(result)


def test_the_fuzzer_fails_a_seed_that_breaks_a_limit_on_data() -> None:
    weak = "[leaderless.dynamo]\nr = 1\nw = 1\n"
    Path("weak.toml").write_text(Path("fresh.toml").read_text() + weak + SWARM)
    result = run("fuzz weak.toml --side leaderless --seeds 1-10 --format json")
    assert result.exit_code == ExitCode.VIOLATED, result.output
    assert json.loads(result.stdout)["failed"][0]["check"] == "stale-reads"


def test_the_fuzzer_does_not_pass_a_limit_that_it_cannot_evaluate() -> None:
    Path("timed.toml").write_text(Path("missed.toml").read_text() + SWARM)
    result = run("fuzz timed.toml --side leader --seeds 1")
    assert result.exit_code == ExitCode.UNKNOWN
    assert "expect[1]" in result.stdout
    assert run("fuzz timed.toml --side leader --seeds 1 --set expect=[]").exit_code == ExitCode.MET


def test_a_limit_on_a_fraction_is_printed_in_the_unit_of_its_result() -> None:
    assert "above 99.9 % (observed: 100 %)" in text_of(
        run("simulate met.toml --side leader --full")
    )


def test_a_limit_on_availability_gets_one_error_that_names_the_metrics() -> None:
    Path("wish.toml").write_text(
        f'expect = [{{ measure = "availability", above = "99.9%" }}]{SETUP}'
    )
    result = run("validate wish.toml")
    assert result.exit_code == ExitCode.USAGE
    [error] = result.output.strip().splitlines()
    assert "'writes-acknowledged' or 'reads-acknowledged'" in error
