"""Random scenarios on the command line: the table, how to repeat, small scenarios, exit codes."""

import json
import re
import tomllib
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from replication.cli import ExitCode, main
from replication.fuzz import seeds
from replication.fuzz.seeds import SeedResult, judge, run_seed
from replication.plan.load import load_scenario
from replication.protocol import Family
from replication.simulation.execute import simulate

BROKEN = "tests.support.faulty.planted_dynamo:loses_contexts"
SMALL = """
title = "Small"
question = "Does anything break?"

[workload]
arrival = { kind = "closed" }
mix = { get = 0.4, put = 0.6 }

[swarm]
nodes = [5]
duration = ["300ms", "600ms"]
rate = ["60/s", "120/s"]
"""
SHORT = """
[run]
duration = "200ms"
warmup = "0s"
"""
FORGETFUL = """
from replication.replica import Replica, make


class Forgetful(Replica):
    family = "leaderless"

    def write(self, request):
        self.answer(request)

    def read(self, request):
        self.answer(request, None)


backend = make(Forgetful)
"""


@pytest.fixture
def scenario(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    monkeypatch.chdir(tmp_path)  # for runs/
    path = tmp_path / "small.toml"
    path.write_text(SMALL)
    return str(path)


def invoke(*arguments: str) -> "tuple[int, str, str]":
    result = CliRunner().invoke(main, list(arguments))
    return result.exit_code, result.stdout, result.stderr


def test_honest_seeds_get_a_table_and_exit_0(scenario: str) -> None:
    code, out, err = invoke("fuzz", scenario, "--seeds", "1-6", "--workers", "1")
    assert (code, err) == (ExitCode.MET, "")
    assert out.startswith("No seed of 6 failed.\n")
    rows = {line.split()[0]: line.split()[1:3] for line in out.splitlines() if line[:6] == "leader"}
    assert rows == {"leader": ["6", "0"], "leaderless": ["6", "0"]}


def test_who_promises_nothing_is_not_judged_and_what_it_lost_is_told(scenario: str) -> None:
    Path("forgetful.py").write_text(FORGETFUL)
    words = ("fuzz", scenario, "--leaderless", "forgetful:backend", "--seeds", "1-3")
    code, out, _ = invoke(*words, "--workers", "1")
    assert code == ExitCode.UNKNOWN
    told = "The leaderless side promises nothing that could be judged. It lost "
    assert out.startswith(f"No seed of 3 failed. {told}")
    code, out, _ = invoke(*words, "--side", "leaderless", "--workers", "1", "--format", "json")
    assert code == ExitCode.UNKNOWN
    assert json.loads(out)["sides"]["leaderless"]["lost"] > 9


def test_the_first_failure_ends_it_and_is_told_with_its_replay(scenario: str) -> None:
    words = ("fuzz", scenario, "--side", "leaderless", "--leaderless", BROKEN)
    code, out, _ = invoke(*words, "--seeds", "1-40", "--workers", "1", "--format", "json")
    assert code == ExitCode.VIOLATED
    record = json.loads(out)
    [failed] = record["failed"]
    assert record["sides"]["leaderless"]["seeds"] == int(failed["seed"]), "the last that was tried"
    assert failed["check"] == "Contexts only grow"
    seed = str(failed["seed"])
    assert failed["again"].split() == ["replication", *words[:2], "--seeds", seed, *words[2:]]

    code, out, _ = invoke(*failed["again"].split()[1:], "--workers", "1")
    assert code == ExitCode.VIOLATED
    assert f"seed {seed}, leaderless: Contexts only grow" in out
    assert "c1 asks to" in out, "of a single seed the story is told"


def test_going_on_finds_every_seed_that_fails(scenario: str) -> None:
    words = ("fuzz", scenario, "--side", "leaderless", "--leaderless", BROKEN)
    words = (*words, "--seeds", "1-8", "--keep-going")
    code, out, _ = invoke(*words, "--workers", "1", "--format", "json")
    assert code == ExitCode.VIOLATED
    record = json.loads(out)
    assert record["sides"]["leaderless"]["seeds"] == 8
    assert record["sides"]["leaderless"]["failed"] == len(record["failed"]) > 1
    _, out, _ = invoke(*words, "--workers", "1", "--format", "md")
    assert "| leaderless | 8 |" in out


def test_a_failure_made_small_is_a_scenario_that_fails_alike(scenario: str, tmp_path: Path) -> None:
    runs = str(tmp_path / "runs")
    words = ("fuzz", scenario, "--side", "leaderless", "--leaderless", BROKEN)
    words = (*words, "--seeds", "1-40", "--workers", "1", "--shrink", "--format", "json")
    code, out, _ = invoke(*words, "--out", runs)
    assert code == ExitCode.VIOLATED
    [failed] = json.loads(out)["failed"]
    path = Path(failed["shrunk"]["file"])
    assert path.parent == tmp_path / "runs" / "shrunk"
    tables = tomllib.loads(path.read_text())
    assert failed["shrunk"]["faults"] == len(tables.get("fault", ())) <= 2
    assert failed["shrunk"]["operations"] == len(tables["workload"]["operation"]) <= 4
    assert all("at" in each for each in tables["workload"]["operation"])
    assert "Contexts only grow" in failed["story"][-1]
    # The same scenario is what real runs are planned from.
    plan = load_scenario(path).plan
    failure = judge(simulate(plan, Family.LEADERLESS))
    assert failure is not None
    assert failure.check == "Contexts only grow"
    code, _, err = invoke("simulate", str(path), "--side", "leaderless", "--out", runs)
    assert code == ExitCode.BROKEN
    assert "Contexts only grow" in err


def test_ctrl_c_prints_what_was_found_so_far(
    scenario: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def interrupted_at_3(raw: Any, name: str, seed: int, family: Family) -> SeedResult:
        if seed == 3:
            raise KeyboardInterrupt
        return run_seed(raw, name, seed, family)

    monkeypatch.setattr(seeds, "run_seed", interrupted_at_3)
    words = ("fuzz", scenario, "--seeds", "1-1000", "--workers", "1", "--side", "leaderless")
    code, out, err = invoke(*words)
    assert code == ExitCode.INTERRUPTED
    assert "leaderless      2       0" in out
    assert "found so far" in err


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        (("--seeds", "9-2"), "9-2 ends before it begins, expected 2-9"),
        (("--seeds", "many"), "not a range of seeds, expected for example 1-1000"),
        (("--seeds", "1-"), "not a range of seeds"),
        (("--seeds", "1-99999999999999999999"), "too large"),
        (("--shrink", "--keep-going"), "Missing option '--seeds'"),
        (
            ("--seeds", "1-9", "--workers", "0"),
            "'0' is no number of processes, expected for example 4 or tcp://host:8786",
        ),
        (("--seeds", "1-9", "--set", "swarm.nodes=[]"), "swarm.nodes"),
        (("--seeds", "1-9", "--set", 'swarm.rate=["9/s","1/s"]'), "from a larger to a smaller"),
    ],
)
def test_bad_input_is_told_and_nothing_runs(
    scenario: str, words: tuple[str, ...], expected: str
) -> None:
    code, out, err = invoke("fuzz", scenario, *words)
    assert code == ExitCode.USAGE
    assert out == ""
    assert expected in err


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        (("--seeds", "1", "--seed", "2"), "--seed and --seeds exclude each other"),
        (("--shrink", "--keep-going"), "--keep-going, --shrink needs --seeds A-B"),
    ],
)
def test_simulate_refuses_what_contradicts_itself(
    scenario: str, words: tuple[str, ...], expected: str
) -> None:
    code, out, err = invoke("simulate", scenario, *words)
    assert (code, out) == (ExitCode.USAGE, "")
    assert expected in err


@pytest.mark.parametrize("words", [(), ("--keep-going",), ("--vary", "1"), ("--shrink",)])
@pytest.mark.long
def test_simulate_draws_as_before_and_names_fuzz(scenario: str, words: tuple[str, ...]) -> None:
    if words:  # then the scenario needs no limits of its own
        Path(scenario).write_text(SMALL.partition("[swarm]")[0] + SHORT)
    asked = (scenario, "--seeds", "1-2", *words, "--workers", "1")
    code, out, err = invoke("simulate", *asked, "--out", "before")
    assert code == ExitCode.MET
    assert err.startswith("--seeds starts the fuzzer here")
    assert "`replication fuzz`" in err
    assert "--medians" in err
    assert (code, out, "") == invoke("fuzz", *asked, "--out", "now")


def test_other_scenarios_give_medians(scenario: str) -> None:
    Path(scenario).write_text(SMALL.partition("[swarm]")[0] + SHORT)
    calm = ("--set", "workload.arrival.think=10ms")
    code, out, err = invoke("simulate", scenario, "--seeds", "1-3", "--workers", "1", *calm)
    assert (code, err) == (ExitCode.MET, "")
    assert re.search(r"Write latency, median +[\d.]+ ms .*\n +\([\d.]+ ms to", out), out
    assert len(list(Path("runs").glob("*-small-[123]"))) == 3
