"""``replication fuzz``: its table, reproduction commands, shrinking and exit codes."""

import json
import re
import tomllib
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from replication.cli import ExitCode, main
from replication.experiments.fuzz import seeds
from replication.experiments.fuzz.seeds import SeedResult, find_failure, run_seed
from replication.plan.load import load_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate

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


@pytest.mark.long
def test_passing_seeds_get_a_table_and_exit_0(scenario: str) -> None:
    code, out, err = invoke("fuzz", scenario, "--seeds", "1-6", "--workers", "1")
    assert (code, err) == (ExitCode.MET, "")
    assert out.startswith("0 of 6 seeds failed.\n")
    rows = {line.split()[0]: line.split()[1:3] for line in out.splitlines() if line[:6] == "leader"}
    assert rows == {"leader": ["6", "0"], "leaderless": ["6", "0"]}


@pytest.mark.long
def test_a_side_without_guarantees_is_not_checked_but_its_losses_are_reported(
    scenario: str,
) -> None:
    Path("forgetful.py").write_text(FORGETFUL)
    argv = ("fuzz", scenario, "--leaderless", "forgetful:backend", "--seeds", "1-3")
    code, out, _ = invoke(*argv, "--workers", "1")
    assert code == ExitCode.UNKNOWN
    note = "The leaderless cluster makes no guarantees that can be checked. It lost "
    assert out.startswith(f"0 of 3 seeds failed. {note}")
    code, out, _ = invoke(*argv, "--side", "leaderless", "--workers", "1", "--format", "json")
    assert code == ExitCode.UNKNOWN
    assert json.loads(out)["sides"]["leaderless"]["lost"] > 9


def test_fuzzing_stops_at_the_first_failure_and_shows_how_to_reproduce_it(scenario: str) -> None:
    argv = ("fuzz", scenario, "--side", "leaderless", "--leaderless", BROKEN)
    code, out, _ = invoke(*argv, "--seeds", "1-40", "--workers", "1", "--format", "json")
    assert code == ExitCode.VIOLATED
    record = json.loads(out)
    [failed] = record["failed"]
    assert record["sides"]["leaderless"]["seeds"] == int(failed["seed"]), "it stops at that seed"
    assert failed["check"] == "Contexts only grow"
    seed = str(failed["seed"])
    assert failed["again"].split() == ["replication", *argv[:2], "--seeds", seed, *argv[2:]]

    code, out, _ = invoke(*failed["again"].split()[1:], "--workers", "1")
    assert code == ExitCode.VIOLATED
    assert f"seed {seed}, leaderless: Contexts only grow" in out
    assert "c1 asks to" in out, "a single seed gets its timeline"


@pytest.mark.long
def test_keep_going_finds_every_failing_seed(scenario: str) -> None:
    argv = ("fuzz", scenario, "--side", "leaderless", "--leaderless", BROKEN)
    argv = (*argv, "--seeds", "1-8", "--keep-going")
    code, out, _ = invoke(*argv, "--workers", "1", "--format", "json")
    assert code == ExitCode.VIOLATED
    record = json.loads(out)
    assert record["sides"]["leaderless"]["seeds"] == 8
    assert record["sides"]["leaderless"]["failed"] == len(record["failed"]) > 1
    _, out, _ = invoke(*argv, "--workers", "1", "--format", "md")
    assert "| leaderless | 8 |" in out


@pytest.mark.long
def test_a_shrunk_scenario_fails_the_same_check(scenario: str, tmp_path: Path) -> None:
    runs = str(tmp_path / "runs")
    argv = ("fuzz", scenario, "--side", "leaderless", "--leaderless", BROKEN)
    argv = (*argv, "--seeds", "1-40", "--workers", "1", "--shrink", "--format", "json")
    code, out, _ = invoke(*argv, "--out", runs)
    assert code == ExitCode.VIOLATED
    [failed] = json.loads(out)["failed"]
    path = Path(failed["shrunk"]["file"])
    assert path.parent == tmp_path / "runs" / "shrunk"
    tables = tomllib.loads(path.read_text())
    assert failed["shrunk"]["faults"] == len(tables.get("fault", ())) <= 2
    assert failed["shrunk"]["operations"] == len(tables["workload"]["operation"]) <= 4
    assert all("at" in operation for operation in tables["workload"]["operation"])
    assert "Contexts only grow" in failed["story"][-1]
    # The same scenario is what real runs are planned from.
    plan = load_scenario(path).plan
    failure = find_failure(simulate(plan, Family.LEADERLESS))
    assert failure is not None
    assert failure.check == "Contexts only grow"
    code, _, err = invoke("simulate", str(path), "--side", "leaderless", "--out", runs)
    assert code == ExitCode.BROKEN
    assert "Contexts only grow" in err


@pytest.mark.long
def test_ctrl_c_prints_the_results_so_far(scenario: str, monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupted_at_3(raw: Any, name: str, seed: int, *others: Any) -> SeedResult:
        if seed == 3:
            raise KeyboardInterrupt
        return run_seed(raw, name, seed, *others)

    monkeypatch.setattr(seeds, "run_seed", interrupted_at_3)
    argv = ("fuzz", scenario, "--seeds", "1-1000", "--workers", "1", "--side", "leaderless")
    code, out, err = invoke(*argv)
    assert code == ExitCode.INTERRUPTED
    assert "leaderless      2       0" in out
    assert "results so far" in err


@pytest.mark.parametrize(
    ("argv", "expected"),
    [
        (("--seeds", "9-2"), "9-2 is a descending range, expected 2-9"),
        (("--seeds", "many"), "not a range of seeds, expected for example 1-1000"),
        (("--seeds", "1-"), "not a range of seeds"),
        (("--seeds", "1-99999999999999999999"), "too large"),
        (
            ("--seeds", "1-9", "--workers", "0"),
            "'0' is not a number of processes, expected for example 4 or tcp://host:8786",
        ),
        (("--seeds", "1-9", "--set", "swarm.nodes=[]"), "swarm.nodes"),
        (
            ("--seeds", "1-9", "--set", 'swarm.rate=["9/s","1/s"]'),
            "the lower bound is greater than the upper bound",
        ),
    ],
)
def test_bad_input_is_reported_and_nothing_runs(
    scenario: str, argv: tuple[str, ...], expected: str
) -> None:
    code, out, err = invoke("fuzz", scenario, *argv)
    assert code == ExitCode.USAGE
    assert out == ""
    assert expected in err


@pytest.mark.parametrize(
    ("argv", "expected"),
    [
        (("--seeds", "1", "--seed", "2"), "--seed and --seeds are mutually exclusive"),
        (("--seeds", "1+2"), "use `replication fuzz`"),
    ],
)
def test_simulate_rejects_contradictory_options(
    scenario: str, argv: tuple[str, ...], expected: str
) -> None:
    code, out, err = invoke("simulate", scenario, *argv)
    assert (code, out) == (ExitCode.USAGE, "")
    assert expected in err


def test_simulate_refuses_more_seeds_than_a_page_holds_and_points_to_fuzz(scenario: str) -> None:
    code, _, err = invoke("simulate", scenario, "--seeds", "1-201")
    assert (code, "`replication fuzz`" in err) == (ExitCode.USAGE, True)
    assert not Path("runs").exists()


@pytest.mark.long
def test_simulate_repeats_a_scenario_that_has_swarm_limits(scenario: str) -> None:
    Path(scenario).write_text(SMALL + SHORT)
    slower = ("--set", "workload.arrival.think=10ms")
    code, out, err = invoke("simulate", scenario, "--seeds", "1-3", "--workers", "1", *slower)
    assert (code, err) == (ExitCode.MET, "")
    assert re.search(r"Throughput \(median of seeds\) +[\d.]+/s +[\d.]+/s\n", out), out
    assert re.search(r"Write latency, median \(median of seeds\) +[\d.]+ ms +[\d.]+ ms\n", out), out
    assert len(list(Path("runs").glob("*-small-[123]"))) == 3
