"""What befalls packets between the machines of a real database, as the machines see it."""

import asyncio
import json
import os
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

import pytest

from replication.engines.sandbox import namespaces
from replication.engines.sandbox.namespaces import APART, UNPRIVILEGED, Network
from replication.plan.model import LinkRule
from tests.support.paths import TESTS

MS = 1_000_000


def told(folder: Path, monkeypatch: pytest.MonkeyPatch, *faults: dict[str, int]) -> list[str]:
    """Return what ``tc`` is told of the link from n1 to n2, after each set of faults."""
    lines: list[str] = []

    async def run(self: Network, node: str, tool: str, given: Iterable[str]) -> None:
        lines.extend(each for each in given if tool == "tc")

    monkeypatch.setattr(Network, "_run", run)
    asyncio.run(
        Network(["n1", "n2"], folder).set_rules([LinkRule("n1", "n2", **each) for each in faults])
    )
    return lines


@pytest.mark.skipif(os.geteuid() != 0, reason="only root has another user run databases")
def test_who_runs_databases_for_root_has_the_same_files(tmp_path: Path) -> None:
    """PostgreSQL asks whether it may run its programs, which lie in the home of root."""
    tmp_path.chmod(0o1777)  # as /tmp
    folder = tmp_path / "private"
    folder.mkdir(0o700)
    for command in ("touch", "test -w", "rm", "rmdir"):
        place = folder if command == "rmdir" else folder / "file"
        subprocess.run([*UNPRIVILEGED, *command.split(), place], check=True)


def test_faults_of_one_link_add_up(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """netem is told the middle of the delays and how far they are from it."""
    late = "qdisc replace dev to-n2 root netem delay"
    region, slow, unsteady = {"delay_ns": 40 * MS}, {"delay_ns": 100 * MS}, {"jitter_ns": 20 * MS}
    for faults, times in {
        (): [],
        ("unsteady",): [f"{late} 10000us 10000us limit 100000"],
        ("region", "slow"): [f"{late} 140000us 0us limit 100000"],
        ("region", "slow", "unsteady"): [f"{late} 150000us 10000us limit 100000"],
    }.items():
        named = {"region": region, "slow": slow, "unsteady": unsteady}
        assert told(tmp_path, monkeypatch, *(named[each] for each in faults)) == times


def measured(folder: Path, *cases: list[dict[str, float]]) -> list[tuple[list[float], int, int]]:
    """Return for each case the round trips in ms, and how many packets were dropped and delayed."""
    script = TESTS / "support/harness/namespaces.py"
    command = (*APART, sys.executable, str(script), str(folder), *map(json.dumps, cases))
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, check=True)
    found = [json.loads(line) for line in done.stdout.splitlines()]
    return [(each["ms"], each["dropped"], each["delayed"]) for each in found]


@pytest.mark.processes
@pytest.mark.skipif(not namespaces.namespaces(), reason="no user namespaces here")
def test_a_cut_loses_all_that_is_sent_and_counts_nothing_else(tmp_path: Path) -> None:
    whole, cut, healed = measured(tmp_path, [], [{"loss": 1}], [])
    assert len(whole[0]) == len(healed[0]) > 0
    assert whole[1:] == healed[1:] == (0, 0)
    assert cut == ([], 1, 0), "the caller gives up when the first packet is lost"


@pytest.mark.processes
@pytest.mark.skipif(not namespaces.delays(), reason="this kernel can't delay packets")
def test_packets_are_as_late_as_all_faults_of_a_link_say(tmp_path: Path) -> None:
    region, slow, unsteady = {"delay_ns": 20 * MS}, {"delay_ns": 30 * MS}, {"jitter_ns": 40 * MS}
    jitter, both, healed = measured(tmp_path, [unsteady], [region, slow], [region])
    assert min(jitter[0]) < 20 < max(jitter[0]), "each is late by a time of its own"
    assert min(both[0]) >= 50
    assert 20 <= min(healed[0]) < 50
    for trips, dropped, delayed in (jitter, both, healed):
        assert (dropped, delayed) == (0, len(trips))
