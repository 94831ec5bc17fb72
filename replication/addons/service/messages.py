"""Startup arguments, requests and replies of the cluster daemon."""

import json
from typing import Any, Final, Literal, TypeAlias

import msgspec

from replication.addons.engines.sandbox.addresses import AddressBlock
from replication.errors import ConfigError, ReplicationError

# Fault targets other than node names.
LEADER: Final = "leader"
FOLLOWER: Final = "follower"
CLIENTS: Final = "clients"  # the links between all applications and all nodes
READER: Final = "reader"  # not a target: the address that forwards to a follower

Action: TypeAlias = Literal[
    "overview",
    "addresses",
    "processes",
    "leader",
    "timeline",
    "clear_timeline",
    "wait",
    "operate",
    "kill",
    "stop",
    "pause",
    "resume",
    "partition",
    "switchover",
    "blackhole",
    "lag",
    "delay",
    "reset_connections",
    "start",
    "heal",
    "reset",
]


class ListenerConfig(msgspec.Struct):
    """A listening socket that the daemon inherits, and the node that it forwards to."""

    descriptor: int
    port: int
    node: str  # or LEADER or READER
    host: str = ""  # on which it listens


class DaemonConfig(msgspec.Struct):
    """Startup arguments of the cluster daemon, passed on its command line."""

    backend: str
    nodes: list[str]
    folder: str
    control_socket: int  # file descriptor
    # Of a real database, as in a scenario. A built-in protocol's are in the folder's spec file.
    settings: dict[str, Any] = {}
    address_block: AddressBlock | None = None  # None if there is no client proxy
    listeners: list[ListenerConfig] = []
    owner_pidfd: int | None = None  # of the process that a temporary cluster ends with
    # File descriptors of a cluster that is not temporary: the process that starts it, and its lock.
    launcher_pidfd: int | None = None
    folder_lock: int | None = None


class Request(msgspec.Struct):
    """One command sent to the daemon's control socket."""

    action: Action
    nodes: list[str] = []
    trigger_text: str = ""  # "kill": wait for a client request that matches this text
    duration: str = ""  # "lag" and "delay": by how much, such as "100ms"
    # Of a fault of the leader. Healing waits for a failover unless False, and needs one if True.
    failover: bool | None = None
    script: str = ""  # "reset": creates the initial data
    keep_data: bool = False  # "reset": only heal, and start a new timeline
    condition: Literal["leader", "healthy"] = "leader"  # "wait": what to wait for
    operation: bytes = b""  # "operate": a PipelineOperation, for one node
    timeout_s: float = 1.0  # "overview": how long to wait for each node; "wait": in all


class Reply(msgspec.Struct, omit_defaults=True):
    """The outcome of a request, or of the daemon's startup."""

    result: Any = None
    problems: list[str] = []  # why the request is invalid
    error: str | None = None  # why a valid request failed


def encode_message(message: DaemonConfig | Reply) -> bytes:
    """Return a message as one line of JSON, which ``json.loads`` decodes.

    A path that is not UTF-8 contains lone surrogates, which msgspec's JSON codec rejects.
    """
    return json.dumps(msgspec.to_builtins(message, str_keys=True)).encode() + b"\n"


def error_reply(error: ReplicationError) -> Reply:
    """Return the reply that makes the client raise ``error`` again."""
    if isinstance(error, ConfigError):
        return Reply(problems=list(error.problems))
    return Reply(error=str(error))


class ProcessInfo(msgspec.Struct):
    """The address, PID and pause state of one node of a built-in protocol."""

    address: str  # host:port of its gRPC server
    pid: int | None  # None if the node is down
    is_paused: bool
    advertised_address: str  # for applications
