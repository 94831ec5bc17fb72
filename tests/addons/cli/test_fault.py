"""``replication fault`` as a user runs it, for example to demonstrate a failover."""

import json
import os
import signal
import time
from pathlib import Path

import pytest

from replication.addons.cli.status import poll_statuses
from replication.addons.service.state import list_states
from replication.cli.exit_codes import ExitCode
from replication.running.cluster.process import process_state
from tests.support.harness.shell import Shell, cluster

pytestmark = [pytest.mark.processes, pytest.mark.long]


def role_of(shell: Shell, node: str) -> str:
    row = next(line for line in shell.output("status").splitlines() if line.startswith(f" {node} "))
    return row.split()[1]


def served_by(answer: str) -> str:
    """Return the node in "ok by n2, term 1, log index 4"."""
    return answer.split()[2].rstrip(",")


def test_killing_the_leader_causes_a_failover_and_the_old_leader_rejoins(tmp_path: Path) -> None:
    with cluster(tmp_path, "raft") as shell:
        first = served_by(shell.output("kv put color blue"))
        assert role_of(shell, first) == "leader"

        killed = shell.output("fault kill leader")
        assert killed.startswith(f"{first} (pid ")
        assert killed.endswith("was killed")
        assert role_of(shell, first) == "not"  # responding
        second = served_by(shell.output("kv put color green"))
        assert second != first
        twice = shell(f"fault kill {first} n9")
        assert twice.exit_code == ExitCode.USAGE
        assert twice.stderr.strip() == "unknown node 'n9'; the nodes are n1, n2, n3"
        assert shell(f"fault kill {first}").stderr.strip() == f"{first} is not running"

        assert shell.output("fault start").endswith("was restarted")
        assert shell("fault start").stderr.strip() == "all nodes are already running"
        shell.output("fault heal")
        assert role_of(shell, first) == "follower"
        assert shell.output("kv get color") == "green"
        assert not shell.output("fault kill follower").startswith(f"{second} ")


@pytest.mark.long
def test_a_stopped_leader_stays_down_until_it_is_started(tmp_path: Path) -> None:
    with cluster(tmp_path, "raft") as shell:
        first = served_by(shell.output("kv put color blue"))
        stopped = shell.output("fault stop leader")
        assert stopped.startswith(f"{first} (pid ")
        assert stopped.endswith("was shut down")
        assert served_by(shell.output("kv put color green --timeout 5")) != first
        assert shell(f"fault stop {first}").stderr.strip() == f"{first} is not running"
        assert shell.output("fault start").endswith("was restarted")
        shell.output(f"fault pause {first}")
        assert shell.output(f"fault stop {first}").endswith("was shut down")


def test_a_partitioned_or_paused_leader_is_replaced_and_heals(tmp_path: Path) -> None:
    with cluster(tmp_path, "raft") as shell:
        first = served_by(shell.output("kv put color blue"))
        partition = shell.output("fault partition leader")
        assert partition.startswith(f"{first} partitioned from n")
        refused = shell(f"kv put color red --node {first} --timeout 0.5")
        assert refused.exit_code == ExitCode.UNKNOWN, refused.output
        second = served_by(shell.output("kv put color green --timeout 5"))
        assert second != first

        # The leader of the highest term, not the isolated one.
        assert shell.output("fault pause leader").startswith(f"{second} (pid ")
        all_nodes = shell("fault partition n1 n2 n3")
        assert all_nodes.exit_code == ExitCode.USAGE
        assert "no node would be on the other side" in all_nodes.stderr
        healed = shell.output("fault heal").splitlines()
        assert healed[1].startswith(f"{second} (pid ")
        assert healed[1].endswith("was resumed")
        assert healed[::2] == ["the network partition was healed", "all nodes are serving"]
        assert shell.output("kv get color --timeout 5") == "green"


def test_a_node_that_cannot_start_reports_the_reason_at_once(tmp_path: Path) -> None:
    with cluster(tmp_path, "raft") as shell:
        shell.output("kv put color blue")
        shell.output("fault kill n1 n2")
        store = shell.folder / "up/raft/n1/store.log"
        data = bytearray(store.read_bytes())
        data[len(data) // 2] ^= 0xFF
        store.write_bytes(data)
        failed = shell("fault start")
        assert failed.exit_code == ExitCode.BROKEN
        assert failed.stderr.startswith("n1 did not start: ")
        assert "DATA_LOSS" in failed.stderr
        assert role_of(shell, "n1") == "not"  # responding
        assert role_of(shell, "n2") != "not"


def empty_a_follower_and_wait_for_its_data(shell) -> None:
    """Delete the data of a follower that the current leader knows to be up to date."""
    leader = json.loads(shell.output("status raft --wait healthy --format json"))["cluster"][
        "leader"
    ]
    emptied, other = (node for node in ("n1", "n2", "n3") if node != leader)
    shell.output(f"fault kill {emptied}")
    for path in (shell.folder / "up" / "raft" / emptied).glob("store.*"):
        path.unlink()
    shell.output("fault start")
    statuses = json.loads(shell.output("status raft --wait healthy --format json"))
    assert statuses[emptied]["status"]["keys"] == "1"
    shell.output(f"fault kill {other}")
    shell.output("kv put color green --timeout 5")


@pytest.mark.long
@pytest.mark.core_cases("raft")
@pytest.mark.parametrize("backend", ["raft", "dynamo"])
def test_a_cluster_serves_without_a_corrupt_node_until_it_is_rebuilt(
    tmp_path: Path, backend: str
) -> None:
    with cluster(tmp_path, backend) as shell:
        shell.output("kv put color blue")
        shell.output("down")
        store = shell.folder / "up" / backend / "n2" / "store.log"
        data = bytearray(store.read_bytes())
        data[40] ^= 0xFF  # in the first of several commits
        store.write_bytes(data)
        started = shell(f"up {backend}")
        assert started.exit_code == 0, started.output
        assert f"{backend} is up: 2 of 3 nodes" in started.stdout
        assert "n2 is down: its data is corrupt" in started.stderr
        assert shell.output("kv get color --timeout 5") == "blue"
        command = started.stderr.partition("from them: ")[2]
        start = f"replication fault start --cluster {backend} --out {shell.folder}"
        assert command.strip() == f"rm {store.parent}/store.* && {start}"
        for path in store.parent.glob("store.*"):
            path.unlink()
        assert shell.output("fault start").startswith("n2 (pid ")
        assert shell.output("kv get color --timeout 5") == "blue"
        shell.output("fault heal")
        if backend == "raft":
            empty_a_follower_and_wait_for_its_data(shell)
        shell.output("down")
        store.unlink()
        assert (
            "store.log is missing, but this node has stored data before"
            in shell(f"up {backend}").stderr
        )


def test_faults_target_leaderless_nodes_by_name(tmp_path: Path) -> None:
    with cluster(tmp_path, "dynamo") as shell:
        assert shell("fault kill leader").stderr.strip() == (
            "Dynamo has no leader; the nodes are n1, n2, n3"
        )
        shell.output("fault partition n1")
        assert "not through a proxy" in shell("fault partition clients").stderr
        assert "not through a proxy" in shell("fault kill n1 --at color").stderr
        assert shell.output("kv put color blue --node n1 --replicas 1").startswith("ok by n1")
        assert shell.output("kv put color red --node n2 --replicas 1").startswith("ok by n2")
        assert shell.output("fault kill n3").endswith("was killed")
        healed = shell.output("fault heal").splitlines()
        assert [line.partition(" (pid")[0] for line in healed[1:-1]] == ["n3"]
        both = shell.output("kv get color --replicas 3 --timeout 5")
        assert "blue" in both
        assert "red" in both, "a conflict, shown live"


def test_several_clusters_are_shown_together_and_selected_by_name(tmp_path: Path) -> None:
    with cluster(tmp_path, "raft") as shell:
        updates = poll_statuses(shell.folder, None)

        def poll() -> list[str]:
            return [state.name for state, _ in next(updates)]

        assert poll() == ["raft"]
        shell.output("up dynamo --nodes 3")
        assert poll() == ["dynamo", "raft"], "--watch shows clusters started later"
        both = shell.output("status")
        assert "raft (" in both
        assert "dynamo (" in both
        choices = [f"--cluster {name} --out {shell.folder}" for name in ("dynamo", "raft")]
        for line in "fault kill n1", "kv put color blue", "status --format json":
            which = shell(line)
            assert which.exit_code == ExitCode.USAGE
            assert [text.strip() for text in which.stderr.splitlines()[1:]] == choices
        assert shell.output("fault kill n1 --cluster dynamo").endswith("was killed")
        assert role_of(shell, "n1") == "not"  # responding: dynamo comes first
        assert shell.output("down dynamo") == "dynamo is down"
        assert role_of(shell, "n1") != "not"


def test_a_partition_applies_to_restarted_nodes(tmp_path: Path) -> None:
    """Both ends of each link restart, so neither remembers the partition."""
    with cluster(tmp_path, "dynamo") as shell:
        shell.output("fault partition n1")
        shell.output("fault kill n1 n2 n3")
        shell.output("fault start")
        assert shell("kv put color blue --node n1 --replicas 2 --blind").exit_code != 0
        shell.output("kv put color red --node n2 --replicas 2 --timeout 5")
        shell.output("fault heal")
        shell.output("kv put color green --node n1 --replicas 3 --timeout 5")


def test_healing_undoes_signals_that_a_user_sent_to_the_nodes(tmp_path: Path) -> None:
    with cluster(tmp_path, "raft") as shell:
        [before] = list_states(shell.folder / "up")
        os.kill(before.pids["n1"], signal.SIGSTOP)
        os.kill(before.pids["n2"], signal.SIGKILL)
        while process_state(before.pids["n1"]) != "T" or process_state(before.pids["n2"]) != "X":
            time.sleep(0.01)
        healed = shell.output("fault heal").splitlines()
        [after] = list_states(shell.folder / "up")
        assert healed == [
            f"n1 (pid {before.pids['n1']}) was resumed",
            f"n2 (pid {after.pids['n2']}) was restarted",
            "all nodes are serving",
        ]
        statuses = json.loads(shell.output("status --format json"))
        assert list(statuses.pop("cluster")["nodes"]) == list(after.pids)
        assert {node: status["host"]["pid"] for node, status in statuses.items()} == after.pids
