"""Clusters that outlive the command that started them: ``up``, ``down``, ``status`` and ``fault``.

A detached cluster lives in a folder of its own, usually ``runs/up/NAME``:

    spec.json       the requested configuration, which the nodes' data belong to
    cluster.json    endpoints and PIDs while the cluster is up; owner-only, as it holds the secret
    supervisor.log  the log of the supervisor process
    n1/ n2/ ...     the nodes' folders

The supervisor owns the nodes as a runner does: if it is killed, they exit. A ``cluster.json`` whose
supervisor is gone is stale. A stale file is detected by PID and start time, never trusted, and
removed by the next ``up`` or ``down``.

Manual fault injection is for demonstrating a failover live. Signals go directly to the nodes, and
partitions are set through their control service. Only the supervisor can start nodes: on SIGHUP it
starts all that are down.
"""

import asyncio
import contextlib
import json
import os
import secrets
import select
import signal
import sys
import time
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from replication.backends.registry import load_backend
from replication.cluster.control import Control
from replication.cluster.launcher import ClusterSpec, refuse_other_systems, what_is_missing
from replication.cluster.process import LOG_FILE as NODE_LOG
from replication.cluster.process import child_environment, process_stat, process_state
from replication.errors import ConfigError, check_format
from replication.host.config import build_settings
from replication.plan.model import BackendChoice
from replication.protocol import Family, NodeId
from replication.system import NodeFailed
from replication.v1 import control_pb2, event_pb2

SPEC_FILE = "spec.json"
SPEC_FORMAT = 1
STATE_FILE = "cluster.json"
LOG_FILE = "supervisor.log"
UP_LINE = b"UP\n"
UP_TIMEOUT_S = 25.0  # in addition to the cluster's own serving timeout
DOWN_TIMEOUT_S = 5.0
POLL_S = 0.01


@dataclass(frozen=True, slots=True)
class Detached:
    """A detached cluster, as described by its state file."""

    name: str
    folder: Path
    family: Family
    backend: str  # the name as given, such as "raft"
    endpoints: Mapping[NodeId, str]
    secret: str  # for ``control.Control``
    supervisor_pid: int
    supervisor_started: int  # start time in ticks since boot; guards against PID reuse
    pids: Mapping[NodeId, int]  # of the running nodes
    starts: int = 0  # restart requests (SIGHUP) that the supervisor has completed
    url: str = (
        ""  # the leader's URL, for a real database (``replication.engines.service.commands``)
    )

    @property
    def alive(self) -> bool:
        """Whether the supervisor is running, and not another process that reuses its PID."""
        return (
            process_state(self.supervisor_pid) not in "XZ"
            and start_ticks(self.supervisor_pid) == self.supervisor_started
        )

    def write(self) -> None:
        """Write the state file atomically."""
        path = self.folder / STATE_FILE
        temporary = path.with_suffix(f".{secrets.token_hex(4)}")
        descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        with open(descriptor, "w") as stream:
            json.dump(asdict(self), stream, indent=2, default=str)
        temporary.rename(path)


def up(name: str, spec: ClusterSpec) -> Detached:
    """Start a detached cluster in ``spec.folder``; return once it serves.

    Nodes keep the data of an earlier cluster of the same name and kind. Raises ConfigError if that
    cluster is still up or was of another kind, and NodeFailed if the new one does not start.
    """
    refuse_other_systems()
    folder = spec.folder.resolve()
    existing = read_state(folder)
    if existing is not None and existing.alive:
        raise ConfigError([f"{name} is up already, as {existing.backend}; stop it first"])
    folder.mkdir(parents=True, exist_ok=True)
    _claim(folder, name, spec)
    (folder / STATE_FILE).unlink(missing_ok=True)
    _start_supervisor(name, folder, UP_TIMEOUT_S + spec.serving_timeout_s)
    state = read_state(folder)
    if state is None:
        raise NodeFailed("", f"{name} is gone again; see {folder / LOG_FILE}")
    return state


def down(state: Detached) -> bool:
    """Stop a cluster and wait for its exit; return False if it was already gone (a stale file)."""
    was_alive = state.alive
    if was_alive:
        os.kill(state.supervisor_pid, signal.SIGTERM)
        if not _gone(state):
            # The kernel kills the nodes along with their supervisor.
            os.kill(state.supervisor_pid, signal.SIGKILL)
            _gone(state)
    (state.folder / STATE_FILE).unlink(missing_ok=True)
    return was_alive


def read_state(folder: Path) -> Detached | None:
    """Return the cluster in ``folder``, alive or stale; None when there is no state file.

    Raises ConfigError if the file is not a valid state file.
    """
    path = folder / STATE_FILE
    try:
        record = json.loads(path.read_text())
        record["folder"] = Path(record["folder"])
        record["family"] = Family(record["family"])
        return Detached(**record)
    except FileNotFoundError:
        return None
    except (ValueError, KeyError, TypeError) as error:
        raise ConfigError([f"{path}: {error}"]) from None


def list_states(root: Path) -> list[Detached]:
    """Return the clusters whose folders are in ``root``, sorted by name."""
    states = (read_state(path.parent) for path in sorted(root.glob(f"*/{STATE_FILE}")))
    return [state for state in states if state is not None]


def read_spec(folder: Path) -> ClusterSpec:
    """Return the spec of the cluster in ``folder``; raise ConfigError when it cannot be read."""
    path = folder / SPEC_FILE
    try:
        record = json.loads(path.read_text())
        check_format(path, record.get("format", 1), SPEC_FORMAT)
        backend = load_backend(record["backend"]["path"])
        settings = build_settings(backend, record["backend"]["settings"], len(record["nodes"]))
        return ClusterSpec(
            nodes=tuple(record["nodes"]),
            backend=BackendChoice(record["backend"]["name"], record["backend"]["path"], settings),
            family=Family(record["family"]),
            folder=folder,
            sync=record["sync"],
            seed=record["seed"],
        )
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise ConfigError([f"{path}: {error}"]) from None


def start_ticks(pid: int) -> int | None:
    """Return when a process was started, in clock ticks since boot; None when it is gone."""
    stat = process_stat(pid)
    return int(stat[19]) if stat else None


def _claim(folder: Path, name: str, spec: ClusterSpec) -> None:
    """Write the spec, unless the folder belongs to another kind of cluster."""
    record: dict[str, Any] = {
        "format": SPEC_FORMAT,
        "name": name,
        "family": spec.family.value,
        "backend": asdict(spec.backend),
        "nodes": list(spec.nodes),
        "sync": spec.sync,
        "seed": spec.seed,
    }
    path = folder / SPEC_FILE
    if path.exists():
        before = read_spec(folder)
        if (before.backend.path, before.nodes) != (spec.backend.path, spec.nodes):
            kind = f"{before.backend.name} of {len(before.nodes)} nodes"
            raise ConfigError(
                [f"{folder} holds the data of a cluster of {kind}; remove it or take another name"]
            )
    path.write_text(json.dumps(record, indent=2) + "\n")


def _start_supervisor(name: str, folder: Path, timeout_s: float) -> None:
    """Start the supervisor and wait until it reports that the cluster serves."""
    log = folder / LOG_FILE
    reader, writer = os.pipe()
    try:
        # Not subprocess.Popen, which expects to reap its children.
        os.posix_spawn(
            sys.executable,
            [sys.executable, "-m", "replication.cluster.supervisor", name, str(folder)],
            dict(child_environment()),
            file_actions=[
                (os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0),
                (os.POSIX_SPAWN_DUP2, writer, 1),
                (os.POSIX_SPAWN_OPEN, 2, str(log), os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600),
            ],
        )
    finally:
        os.close(writer)
    with open(reader, "rb", buffering=0) as pipe:
        ready, _, _ = select.select([pipe], [], [], timeout_s)
        if ready and pipe.read(len(UP_LINE)) == UP_LINE:
            return
    tail = "".join(f"\n    {line}" for line in log.read_text().splitlines()[-5:])
    raise NodeFailed("", f"{name} did not start; see {log}{tail}")


def _gone(state: Detached) -> bool:
    deadline = time.monotonic() + DOWN_TIMEOUT_S
    while state.alive:
        with contextlib.suppress(ChildProcessError):
            os.waitpid(state.supervisor_pid, os.WNOHANG)  # if it is a child of this process
        if time.monotonic() >= deadline:
            return False
        time.sleep(POLL_S)
    return True


START_TIMEOUT_S = 10.0
CHANGE_TIMEOUT_S = 1.0  # for the kernel to end, stop or continue a process
LOOK_S = 0.005
WHOLE_TIMEOUT_S = 10.0
WHOLE_POLL_S = 0.05
LEADER, FOLLOWER = "leader", "follower"


def resolve(state: Detached, names: Iterable[str]) -> list[NodeId]:
    """Return the named nodes.

    ``leader`` is the leader with the highest term, ``follower`` the first other node that responds.

    Raises ConfigError with all unknown names.
    """
    nodes, problems = [], []
    for name in names:
        if name in (LEADER, FOLLOWER):
            leader, followers = asyncio.run(_roles(state))
            unused = [node for node in followers if node not in nodes]
            if leader is None:
                problems.append(f"nobody leads {state.name} now")
            elif name == FOLLOWER and not unused:
                problems.append(f"nobody follows in {state.name} now")
            else:
                nodes.append(leader if name == LEADER else unused[0])
        elif name in state.endpoints:
            nodes.append(name)
        else:
            problems.append(
                f"no node {name!r} in {state.name}; there is {', '.join(state.endpoints)}"
            )
    if problems:
        raise ConfigError(problems)
    return list(dict.fromkeys(nodes))


async def _roles(state: Detached) -> tuple[NodeId | None, list[NodeId]]:
    """Return the leader and the other nodes that respond."""
    async with Control(state.endpoints, state.secret) as control:
        statuses = await control.statuses(state.endpoints)
    # A partitioned former leader may still report itself as leader.
    leaders = [
        (answer.status.term, node)
        for node, answer in statuses.items()
        if answer.status.role == event_pb2.ROLE_LEADER
    ]
    leader = max(leaders)[1] if leaders else None
    return leader, [node for node in state.endpoints if node in statuses and node != leader]


def process_of(state: Detached, node: NodeId) -> int | None:
    """Return the PID of a running or paused node; None if it is down.

    The PID in the state file may have been reused, so the process name and folder are verified.
    """
    pid = state.pids.get(node)
    if pid is None or process_state(pid) in "XZ":
        return None
    try:
        name = Path(f"/proc/{pid}/comm").read_text().strip()
        folder = Path(f"/proc/{pid}/cmdline").read_text().split("\0")[-2]
    except (OSError, IndexError):
        return None
    return pid if name == f"node {node}" and Path(folder) == state.folder else None


def kill(state: Detached, nodes: list[NodeId]) -> list[str]:
    """Kill nodes with SIGKILL; return a line of evidence for each."""
    return _signal(state, nodes, signal.SIGKILL, "XZ", "is gone")


def stop(state: Detached, nodes: list[NodeId]) -> list[str]:
    """Shut nodes down with SIGTERM; return a line of evidence for each."""
    resume(state, nodes)  # a paused process does not handle the signal
    return _signal(state, nodes, signal.SIGTERM, "XZ", "has shut down", DOWN_TIMEOUT_S)


def pause(state: Detached, nodes: list[NodeId]) -> list[str]:
    """Pause nodes with SIGSTOP; their connections stay open."""
    return _signal(state, nodes, signal.SIGSTOP, "T", "stands still")


def resume(state: Detached, nodes: list[NodeId]) -> list[str]:
    return _signal(state, nodes, signal.SIGCONT, "RSD", "runs")


def _signal(
    state: Detached,
    nodes: list[NodeId],
    number: signal.Signals,
    wanted: str,
    words: str,
    timeout_s: float = CHANGE_TIMEOUT_S,
) -> list[str]:
    pids = {node: process_of(state, node) for node in nodes}
    down = [f"{node} does not run" for node, pid in pids.items() if pid is None]
    if down:
        raise ConfigError(down)
    for pid in pids.values():
        assert pid is not None, "checked above"
        os.kill(pid, number)
    deadline = time.monotonic() + timeout_s
    while any(process_state(pid) not in wanted for pid in pids.values() if pid is not None):
        if time.monotonic() > deadline:
            raise NodeFailed("", f"not all of {', '.join(nodes)} took {number.name}")
        time.sleep(LOOK_S)
    return [f"{node} (pid {pid}) {words}: {number.name}" for node, pid in pids.items()]


def start(state: Detached) -> list[str]:
    """Start all nodes that are down, wait until they answer, return a line about each.

    Raises ConfigError when none is down, NodeFailed when one does not come back.
    """
    down = [node for node in state.endpoints if process_of(state, node) is None]
    if not down:
        raise ConfigError([f"all nodes of {state.name} run"])
    os.kill(state.supervisor_pid, signal.SIGHUP)
    deadline = time.monotonic() + START_TIMEOUT_S
    while True:
        current = read_state(state.folder)
        if current is not None and current.starts > state.starts:
            break
        if current is None or not current.alive or time.monotonic() > deadline:
            raise NodeFailed("", f"nothing was started; see {state.folder / LOG_FILE}")
        time.sleep(LOOK_S)
    missing = [node for node in down if process_of(current, node) is None]
    if missing:
        log_lines = "".join(
            f"\n    {_last_line(state.folder / node / NODE_LOG)}" for node in missing
        )
        raise NodeFailed("", f"{', '.join(missing)} did not start{log_lines}")
    return [f"{node} (pid {current.pids[node]}) runs again" for node in down]


def how_to_replace(state: Detached, node: NodeId) -> str:
    """Return a message that explains a node's corrupt data and how to rebuild the node."""
    folder = state.folder / node
    return (
        f"{node} is not up: its data are damaged, and the others serve without it\n"
        f"    {_last_line(folder / NODE_LOG)}\n"
        "    Once no other node is behind (`replication status`), it can begin anew and get\n"
        f"    everything from them: rm {folder}/store.* && replication fault start"
    )


def _last_line(log: Path) -> str:
    lines = log.read_text(errors="replace").splitlines() if log.exists() else []
    return lines[-1] if lines else f"{log} is empty"


def cut(state: Detached, nodes: list[NodeId]) -> list[str]:
    """Partition nodes from the rest, replacing any earlier partition; clients are unaffected."""
    if set(nodes) >= set(state.endpoints):
        raise ConfigError([f"nobody is left to cut {', '.join(nodes)} off from"])
    others = [node for node in state.endpoints if node not in nodes]
    notified = asyncio.run(_set_links(state, apart(nodes, others)))
    return [f"{', '.join(nodes)} cut off from {', '.join(others)}; told {', '.join(notified)}"]


def heal(state: Detached) -> list[str]:
    """Undo all faults: resume paused nodes, start those that are down, remove partitions.

    Returns once all nodes are connected again; raises NodeFailed if that takes too long.
    """
    paused = [
        node
        for node in state.endpoints
        if (pid := process_of(state, node)) is not None and process_state(pid) == "T"
    ]
    lines = resume(state, paused)
    if any(process_of(state, node) is None for node in state.endpoints):
        lines += start(state)
    notified = asyncio.run(_set_links(state, {node: [] for node in state.endpoints}))
    missing = asyncio.run(_until_whole(state))
    if missing:
        raise NodeFailed("", f"{state.name} is not whole after {WHOLE_TIMEOUT_S:g} s: {missing}")
    return [*lines, f"no links are cut; told {', '.join(notified)}"]


async def _until_whole(state: Detached) -> str:
    """Wait until the cluster fully serves; return "", or on timeout the reason it does not."""
    deadline = time.monotonic() + WHOLE_TIMEOUT_S
    async with Control(state.endpoints, state.secret) as control:
        while True:
            statuses = await control.statuses(state.endpoints)
            missing = what_is_missing(state.endpoints, statuses)
            if not missing or time.monotonic() > deadline:
                return missing
            await asyncio.sleep(WHOLE_POLL_S)


def apart(nodes: list[NodeId], others: list[NodeId]) -> dict[NodeId, list[NodeId]]:
    """Return each node's unreachable peers in a partition between the two groups."""
    return dict.fromkeys(nodes, others) | dict.fromkeys(others, nodes)


async def _set_links(state: Detached, cuts: Mapping[NodeId, list[NodeId]]) -> list[NodeId]:
    async with Control(state.endpoints, state.secret) as control:
        return await set_links(state, control, cuts)


async def set_links(
    state: Detached, control: Control, cuts: Mapping[NodeId, list[NodeId]]
) -> list[NodeId]:
    """Block each node's links to the given peers in both directions; return the nodes updated."""
    running = [
        node
        for node in cuts
        if (pid := process_of(state, node)) is not None and process_state(pid) != "T"
    ]
    for node in running:
        faults = [
            event_pb2.LinkFault(peer=peer, inbound=inbound, loss=1)
            for peer in cuts[node]
            for inbound in (False, True)
        ]
        await control.ask(node, control_pb2.SetLinkFaultsRequest(faults=faults))
    return running
