"""Packet loss and delay between network namespaces, as seen from inside them."""

import asyncio
import json
import os
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

import pytest

from replication.addons.engines.sandbox import namespaces
from replication.addons.engines.sandbox.namespaces import (
    DROP_ROOT_PREFIX,
    UNSHARE_PREFIX,
    NamespaceNetwork,
)
from replication.plan.model import LinkRule
from tests.support.paths import TESTS

MS = 1_000_000


def tc_commands(
    folder: Path, monkeypatch: pytest.MonkeyPatch, *faults: dict[str, int]
) -> list[str]:
    """Return the ``tc`` commands for these faults on the link from n1 to n2."""
    lines: list[str] = []

    async def run(self: NamespaceNetwork, node: str, tool: str, commands: Iterable[str]) -> None:
        lines.extend(line for line in commands if tool == "tc")

    monkeypatch.setattr(NamespaceNetwork, "_run_batch", run)
    asyncio.run(
        NamespaceNetwork(["n1", "n2"], folder).set_rules(
            [LinkRule("n1", "n2", **fault) for fault in faults]
        )
    )
    return lines


@pytest.mark.skipif(os.geteuid() != 0, reason="only root runs databases as another user")
def test_the_unprivileged_user_keeps_the_file_access_of_root(tmp_path: Path) -> None:
    """PostgreSQL calls access(2) on its programs, which may be in root's home."""
    tmp_path.chmod(0o1777)  # as /tmp
    folder = tmp_path / "private"
    folder.mkdir(0o700)
    for command in ("touch", "test -w", "rm", "rmdir"):
        place = folder if command == "rmdir" else folder / "file"
        subprocess.run([*DROP_ROOT_PREFIX, *command.split(), place], check=True)


def test_faults_of_one_link_add_up(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """netem takes the mean delay and the spread around it."""
    late = "qdisc replace dev to-n2 root netem delay"
    region, slow, jittery = {"delay_ns": 40 * MS}, {"delay_ns": 100 * MS}, {"jitter_ns": 20 * MS}
    for faults, times in {
        (): [],
        ("jittery",): [f"{late} 10000us 10000us limit 100000"],
        ("region", "slow"): [f"{late} 140000us 0us limit 100000"],
        ("region", "slow", "jittery"): [f"{late} 150000us 10000us limit 100000"],
    }.items():
        named = {"region": region, "slow": slow, "jittery": jittery}
        assert tc_commands(tmp_path, monkeypatch, *(named[name] for name in faults)) == times


def measure_round_trips(
    folder: Path, *cases: list[dict[str, float]]
) -> list[tuple[list[float], int, int]]:
    """Return for each case the round trips in ms, and how many packets were dropped and delayed."""
    script = TESTS / "support/harness/namespaces.py"
    command = (*UNSHARE_PREFIX, sys.executable, str(script), str(folder), *map(json.dumps, cases))
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, check=True)
    results = [json.loads(line) for line in done.stdout.splitlines()]
    return [(case["ms"], case["dropped"], case["delayed"]) for case in results]


@pytest.mark.processes
@pytest.mark.skipif(not namespaces.supports_namespaces(), reason="no user namespaces here")
def test_a_partition_drops_every_packet_and_counts_only_those(tmp_path: Path) -> None:
    healthy, partitioned, healed = measure_round_trips(tmp_path, [], [{"loss": 1}], [])
    assert len(healthy[0]) == len(healed[0]) > 0
    assert healthy[1:] == healed[1:] == (0, 0)
    assert partitioned == ([], 1, 0), "the caller gives up when the first packet is lost"


@pytest.mark.processes
@pytest.mark.skipif(not namespaces.supports_netem(), reason="this kernel can't delay packets")
def test_packets_are_delayed_by_the_sum_of_the_faults_on_a_link(tmp_path: Path) -> None:
    region, slow, jittery = {"delay_ns": 20 * MS}, {"delay_ns": 30 * MS}, {"jitter_ns": 40 * MS}
    jitter, both, healed = measure_round_trips(tmp_path, [jittery], [region, slow], [region])
    assert min(jitter[0]) < 20 < max(jitter[0]), "each packet has its own delay"
    assert min(both[0]) >= 50
    assert 20 <= min(healed[0]) < 50
    for trips, dropped, delayed in (jitter, both, healed):
        assert (dropped, delayed) == (0, len(trips))


def test_the_network_of_the_machine_is_never_changed(tmp_path, monkeypatch):
    routes = tmp_path / "route"
    routes.write_text("Iface\tDestination\tGateway\neth0\t00000000\t0100000A\n")
    module = "replication.addons.engines.sandbox.namespaces"
    monkeypatch.setattr(f"{module}.ROUTES", routes)
    monkeypatch.setattr(f"{module}._spawn_namespace_process", lambda: pytest.fail("it has begun"))
    with pytest.raises(RuntimeError, match="UNSHARE_PREFIX"):
        asyncio.run(NamespaceNetwork(["n1"], tmp_path).start())
