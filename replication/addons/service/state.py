"""The files that describe a long-running cluster. ``replication up`` uses ``runs/up/NAME``:

    spec.json     the configuration of a built-in protocol, which the nodes' data belongs to
    token         what clients must send to a cluster that was started with --listen
    cluster.json  addresses and PIDs while the cluster is up; owner-only, as it holds the secret
    daemon.sock   the daemon's control socket, while the cluster is up
    daemon.log    the daemon's log
    n1/ n2/ ...   the nodes' folders

If the daemon is killed, the nodes exit and ``cluster.json`` is stale. A stale file is detected by
PID and start time, never trusted, and removed by the next ``up`` or ``down``.
"""

import json
import os
import secrets
import shlex
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from replication.errors import ConfigError, check_format
from replication.node.knobs import stated_settings
from replication.promises import Family
from replication.running.host.procfs import has_exited, process_stat
from replication.testing.daemon import PROTOCOL_VERSION

if TYPE_CHECKING:  # slow to import, and ``fault`` and ``status`` need neither
    from replication.protocol import NodeId
    from replication.running.cluster.launcher import ClusterSpec

SPEC_FILE = "spec.json"
SPEC_FORMAT = 1
STATE_FILE = "cluster.json"
LOG_FILE = "daemon.log"
DAEMON_VERSION = PROTOCOL_VERSION  # of the control protocol


@dataclass(frozen=True, slots=True)
class ClusterState:
    """A cluster started by ``replication up``, as described by its state file."""

    name: str
    folder: Path
    family: Family
    backend: str  # the name as given, such as "raft"
    endpoints: Mapping["NodeId", str]
    secret: str  # for the control service of a built-in protocol's nodes
    supervisor_pid: int  # of the daemon
    supervisor_started: int  # start time in ticks since boot; guards against PID reuse
    pids: Mapping["NodeId", int]  # of a built-in protocol's running nodes
    url: str = ""  # of a real database; leads to the current leader
    daemon_version: int = 0  # 0 in the files of earlier releases

    @property
    def is_alive(self) -> bool:
        """Whether the daemon is still running, and not another process that reuses its PID."""
        pid = self.supervisor_pid
        return not has_exited(pid) and process_start_ticks(pid) == self.supervisor_started

    @property
    def is_database(self) -> bool:
        """Whether the cluster runs a real database rather than a built-in protocol."""
        return bool(self.url)

    @property
    def command_options(self) -> str:
        """The options with which a command in the current directory selects this cluster."""
        runs = self.folder.parents[1]
        out = "" if runs == Path("runs").resolve() else f" --out {shlex.quote(str(runs))}"
        return f"--cluster {self.name}{out}"

    def write(self) -> None:
        """Write the state file atomically."""
        _write_atomically(self.folder / STATE_FILE, json.dumps(asdict(self), indent=2, default=str))


def _write_atomically(path: Path, text: str) -> None:
    """Replace ``path`` with a file that only its owner can read."""
    temporary = path.with_suffix(f".{secrets.token_hex(4)}")
    descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    with open(descriptor, "w") as stream:
        stream.write(text)
    temporary.rename(path)


def read_state(folder: Path) -> ClusterState | None:
    """Read the state file of the cluster in ``folder``; return None if it has none.

    The cluster may have exited since (``is_alive``). Raises ConfigError if the file is invalid.

    A file that was copied along with its project describes the original's cluster, and is ignored.
    """
    path = folder / STATE_FILE
    try:
        record = json.loads(path.read_text())
        record["folder"] = Path(record["folder"])
        record["family"] = Family(record["family"])
        record.pop("starts", None)  # written by earlier releases
        return ClusterState(**record) if folder.samefile(record["folder"]) else None
    except (FileNotFoundError, NotADirectoryError):
        return None
    except (ValueError, KeyError, TypeError) as error:
        raise ConfigError([f"{path}: {error}"]) from None


def list_states(root: Path) -> list[ClusterState]:
    """Return the clusters whose folders are in ``root``, sorted by name."""
    states = (read_state(path.parent) for path in sorted(root.glob(f"*/{STATE_FILE}")))
    return [state for state in states if state is not None]


def read_spec(folder: Path, *, with_token: bool = False) -> "ClusterSpec":
    """Return the spec of the cluster in ``folder``; raise ConfigError when it cannot be read."""
    from replication.addons.service.access import read_token
    from replication.backends.registry import load_backend
    from replication.plan.model import BackendChoice
    from replication.running.cluster.launcher import ClusterSpec
    from replication.running.cluster.ports import ClientAccess
    from replication.running.host.config import build_settings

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
            access=ClientAccess(
                first_port=int(record.get("port", 0)),
                host=record.get("listen", ""),
                token=read_token(folder) if with_token and record.get("needs_token") else "",
                tls_file=record.get("tls", ""),
            ),
        )
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise ConfigError([f"{path}: {error}"]) from None


def write_spec(name: str, spec: "ClusterSpec") -> None:
    """Save a cluster's configuration as spec.json in the cluster's folder.

    Raises ConfigError if the folder holds data of another backend or of other nodes.
    """
    record: dict[str, Any] = {
        "format": SPEC_FORMAT,
        "name": name,
        "family": spec.family.value,
        "backend": asdict(spec.backend) | {"settings": stated_settings(spec.backend.settings)},
        "nodes": list(spec.nodes),
        "sync": spec.sync,
        "seed": spec.seed,
        "port": spec.access.first_port,
        "listen": spec.access.host,
        "needs_token": bool(spec.access.token),
        "tls": spec.access.tls_file,
    }
    path = spec.folder / SPEC_FILE
    if path.exists():
        stored = read_spec(spec.folder)
        if (stored.backend.path, stored.nodes) != (spec.backend.path, spec.nodes):
            kind = f"{len(stored.nodes)}-node {stored.backend.name} cluster"
            raise ConfigError(
                [f"{spec.folder} holds the data of a {kind}; remove it or use another --name"]
            )
    _write_atomically(path, json.dumps(record, indent=2) + "\n")


def process_start_ticks(pid: int) -> int | None:
    """Return when a process was started, in clock ticks since boot; None when it is gone."""
    stat = process_stat(pid)
    return int(stat[19]) if stat else None
