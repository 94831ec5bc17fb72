"""A command that takes more than ten seconds says so at its start, also in a pipe."""

import re

import pytest
from click.testing import CliRunner

from replication.cli import durations, main

ESTIMATE = re.compile(r"This takes about (\d+) (s|min)\b")
LARGE = ["--set", "workload.arrival.rate=2000/s", "--set", "run.duration=30s"]


def announced_s(monkeypatch, work, *arguments):
    """Return the estimate that a command prints before it calls ``work``; 0 if there is none."""

    def stop(*_, **__):
        raise SystemExit(99)

    monkeypatch.setattr(work, stop)
    result = CliRunner().invoke(main, [*map(str, arguments)])
    assert result.exit_code == 99, result.output
    assert not result.stdout
    found = ESTIMATE.search(result.stderr)
    return int(found[1]) * (60 if found[2] == "min" else 1) if found else 0


@pytest.mark.long
@pytest.mark.parametrize(
    ("arguments", "least_s", "most_s"),
    [
        (["simulate", "leader-crash"], 0, 0),
        (["simulate", "leader-crash", "--workers", "1", *LARGE], 30, 300),
        (["simulate", "leader-crash", "--workers", "1", "--seeds", "1-50"], 20, 200),
        (["simulate", "leader-crash", "--quiet", *LARGE], 0, 0),
        (["run", "leader-crash", "--side", "leader", "--set", "run.duration=60s"], 60, 70),
    ],
)
def test_a_scenario_announces_only_a_long_duration(
    monkeypatch, tmp_path, arguments, least_s, most_s
):
    work = "replication.experiments.batch.execute.Batch._measure"
    assert least_s <= announced_s(monkeypatch, work, *arguments, "--out", tmp_path) <= most_s


@pytest.mark.long
def test_fuzz_and_decide_announce_their_durations(monkeypatch, tmp_path):
    options, fuzz = (
        ["--workers", "1", "--out", tmp_path],
        "replication.experiments.fuzz.seeds.run_seeds",
    )
    assert announced_s(monkeypatch, fuzz, "fuzz", "--seeds", "1-2", *options) == 0
    assert announced_s(monkeypatch, fuzz, "fuzz", "--seeds", "1-1000", *options) > 100
    trials = "replication.experiments.batch.execute.Batch.execute"
    assert announced_s(monkeypatch, trials, "decide", *options) >= durations.ANNOUNCED_S_MIN


@pytest.mark.parametrize("announce", [durations.announce_analysis, durations.announce_replay])
def test_the_estimate_for_a_stored_run_follows_its_operations(tmp_path, capsys, announce):
    (tmp_path / "leader").mkdir()
    for operations, is_announced in (1_000, False), (100_000, True):
        (tmp_path / "leader/history.jsonl").write_bytes(b"{}\n" * operations)
        announce(tmp_path)
        assert bool(ESTIMATE.search(capsys.readouterr().err)) == is_announced
