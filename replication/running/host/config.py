"""Configuration of a node process and its contract with the launcher. No heavy imports.

How a launcher starts a node
    ``python -m replication.running.host CONFIG.json``, where the file holds
    ``NodeConfig.to_json()``; or by asking a process that has imported everything already
    (``replication.running.host.fork_server``).

    stdin   A pipe whose other end only the launcher holds. Its end of file stops the node, and on
            Linux so does the death of the *thread* that started the process (PR_SET_PDEATHSIG):
            start nodes from a thread that lives as long as they should. Each line replaces the
            node's link, clock and disk faults (``replication.running.host.faults``).
    stdout  One line once the node serves: ``READY n1 127.0.0.1:4001`` (see ``format_ready_line``).
            Nothing else is ever printed there.
    stderr  The node's log, one ``key=value`` line per transition. The launcher keeps it.

    The launcher may hold each port with a socket that is bound with SO_REUSEPORT and never listens:
    the node binds the same port, and connections are refused while the node is down.

How a node exits
    SIGTERM: refuses new operations, finishes those in flight for at most 300 ms, syncs its store,
    exits with 0 within half a second. The other exit codes are the ``EXIT_`` constants.

Configuration types are checked here too, because a file may be written by hand or by another
release.
"""

import json
from collections.abc import Iterator, Mapping
from dataclasses import MISSING, asdict, dataclass, field, fields
from enum import StrEnum
from types import UnionType
from typing import TYPE_CHECKING, Any, Union, get_args, get_origin, get_type_hints

from replication.errors import ConfigError

if TYPE_CHECKING:
    from replication.protocol import Backend


def build_settings(backend: "Backend", values: Mapping[str, Any], members: int) -> Any:
    """Build and validate a backend's settings object for a cluster of ``members`` nodes.

    Raises ConfigError that lists every problem.
    """
    try:
        settings = build_dataclass(backend.settings_type, values, backend.name)
        problems = tuple(settings.problems(members))
    except ConfigError as error:
        problems = error.problems
    if problems:
        raise ConfigError([f"settings.{problem}" for problem in problems])
    return settings


def build_dataclass(dataclass_type: Any, values: Mapping[str, Any], owner: str) -> Any:
    """Return a dataclass instance with these values; raise ConfigError listing every problem."""
    hints = get_type_hints(dataclass_type)
    known = {spec.name: spec for spec in fields(dataclass_type)}
    problems = [f"{name} is not a setting of {owner}" for name in sorted(values.keys() - known)]
    resolved: dict[str, Any] = {}
    for name, spec in known.items():
        if name in values:
            try:
                resolved[name] = _coerce_value(hints[name], values[name])
            except ValueError as error:
                problems.append(f"{name}: {error}")
        elif spec.default is MISSING and spec.default_factory is MISSING:
            problems.append(f"{name} is missing")
    if problems:
        raise ConfigError(problems)
    return dataclass_type(**resolved)


def _coerce_value(hint: Any, value: Any) -> Any:
    """Return ``value`` as the field's type; raise ValueError if it has another type."""
    hints = get_args(hint) if get_origin(hint) in (Union, UnionType) else (hint,)
    kinds = [get_origin(member) or member for member in hints]
    for kind in kinds:
        if issubclass(kind, StrEnum) and isinstance(value, str):
            return kind(value)
        # bool is an int to isinstance, but `seed: true` is surely an error.
        if isinstance(value, kind) and isinstance(value, bool) == (kind is bool):
            return value
        if kind is float and type(value) is int:
            return value
    names = " or ".join(kind.__name__ for kind in kinds)
    raise ValueError(f"{value!r} is of type {type(value).__name__}, expected {names}")


EXIT_OK = 0
EXIT_CONFIG = 2  # the configuration is wrong, or the address or the folder is in use
EXIT_BUG = 70  # an exception out of the core or the host: the traceback is in the log
EXIT_SYSTEM = 71  # the operating system refused a write or a sync of the store
EXIT_DATA_LOSS = 74  # the store is corrupt: the log says DATA_LOSS

LOOPBACK = "127.0.0.1"
REDIRECT_METADATA = "replication-redirect"  # a follower answers NotLeader instead of forwarding
CLUSTER_METADATA = "replication-cluster"  # a node of another cluster refuses the request
DRAIN_METADATA = "replication-drain"  # "1": the client ends its stream when the node is stopping

# The largest message on any connection. Clients need it too: siblings of 1 MiB each exceed gRPC's
# own limit of 4 MiB.
MESSAGE_BYTES_MAX = 32 * 1024 * 1024

CONFIG_FILE = "config.json"
STORE_FILE = "store.log"
STORE_MARKER_FILE = "store.made"  # marker next to the store: records that a store was created
EVENTS_FILE = "events.jsonl"
PROGRESS_FILE = "progress.jsonl"
ARRIVALS_FILE = "arrivals.jsonl"

FORK_MESSAGE_BYTES_MAX = 4096  # of one message between a launcher and the fork server: a path
TEMPORARY = "--temporary"  # the fork server's option to delete the nodes' folder at its end

SYNC_ALWAYS = "always"  # a write is synced to disk before any dependent effect is performed
SYNC_OFF = "off"  # it is only handed to the operating system: survives kill -9, not power loss

_READY = "READY"


@dataclass(frozen=True, slots=True)
class NodeConfig:
    """The configuration of one node."""

    node: str
    address: str  # host:port of its gRPC services; it listens to peers on the same host
    addresses: Mapping[str, str]  # peer address of every node, including this one and spares
    backend: str  # package.module:attribute; a registered name would cost a scan at start-up
    folder: str  # exists; holds the store and the events of this node alone
    secret: str  # callers of ControlService and peers prove that they know it
    settings: Mapping[str, Any] = field(default_factory=dict)  # of the backend, resolved
    sync: str = SYNC_ALWAYS
    seed: int = 0
    spares: list[str] = field(default_factory=list)  # nodes that are not initial members
    progress: bool = False  # record replication progress in PROGRESS_FILE
    client_addresses: Mapping[str, str] = field(default_factory=dict)  # by node, for redirects
    cpu_share: float = 1.0  # of one core; 1: no limit
    core: int | None = None  # the only core that it runs on; None: any
    public_address: str = ""  # another host:port, which serves only the storage service
    # The storage service requires it at ``public_address``, or at ``address`` if there is none.
    # Wherever ``address`` requires no token, it accepts only this user's and root's connections.
    token: str = ""
    tls_file: str = ""  # the certificate chain and private key of ``public_address``, as PEM
    wall_correction_ns: int = 0  # added to the machine's wall clock
    data_folder: str = ""  # holds the store instead of ``folder``; "": ``folder`` does
    key_stride: int = 1  # the progress of one in this many keys is recorded
    cluster_nonce: str = ""  # the same on all nodes, and new for each start of the whole cluster

    @property
    def members(self) -> tuple[str, ...]:
        """The names of the cluster's initial members (all nodes except spares), sorted."""
        return tuple(sorted(name for name in self.addresses if name not in self.spares))

    @property
    def peer_address(self) -> tuple[str, int]:
        """Return host and port on which this node listens to its peers."""
        return split_address(self.address)[0], split_address(self.addresses[self.node])[1]

    @property
    def peers(self) -> tuple[str, ...]:
        """The names of all other nodes, including spares, sorted."""
        return tuple(sorted(name for name in self.addresses if name != self.node))

    def to_json(self) -> str:
        return json.dumps(asdict(self), indent=2, sort_keys=True) + "\n"

    @classmethod
    def from_json(cls, text: str) -> "NodeConfig":
        """Parse and check a configuration file; raise ConfigError listing every problem."""
        try:
            values = json.loads(text)
        except ValueError as error:
            raise ConfigError([f"invalid JSON: {error}"]) from None
        if not isinstance(values, dict):
            raise ConfigError([f"the file must contain a JSON object, got {type(values).__name__}"])
        config: NodeConfig = build_dataclass(cls, values, "a node")
        problems = list(config.problems())
        if problems:
            raise ConfigError(problems)
        return config

    def problems(self) -> Iterator[str]:
        for name in (self.node, *self.spares):
            if name not in self.addresses:
                yield f"addresses has no entry for node {name!r}"
        named = {f"addresses.{name}": address for name, address in self.addresses.items()}
        for name, address in {"address": self.address, **named}.items():
            if not isinstance(address, str) or not address.rpartition(":")[2].isdigit():
                yield f"{name} is {address!r}, expected host:port"
        if self.sync not in (SYNC_ALWAYS, SYNC_OFF):
            yield f"sync is {self.sync!r}, expected {SYNC_ALWAYS!r} or {SYNC_OFF!r}"
        if not 0 < self.cpu_share <= 1:
            yield f"cpu_share is {self.cpu_share}, expected more than 0 and at most 1"
        if not self.secret:
            yield "secret is empty, expected the cluster's shared secret"
        if ":" not in self.backend:
            yield f"backend is {self.backend!r}, expected package.module:attribute"


def split_address(address: str) -> tuple[str, int]:
    host, _, port = address.rpartition(":")
    return host.strip("[]"), int(port)


def join_address(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def format_ready_line(node: str, address: str) -> str:
    """Return the line, with its newline, that a node prints once it serves at ``address``."""
    return f"{_READY} {node} {address}\n"


def parse_ready_line(line: str) -> tuple[str, str] | None:
    """Parse a node's ``READY`` line into (node, address); return None for any other line."""
    parts = line.split()
    return (parts[1], parts[2]) if len(parts) == 3 and parts[0] == _READY else None
