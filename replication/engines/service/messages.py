"""Startup arguments and control messages of the cluster daemon."""

from typing import Any

import msgspec

from replication.engines.sandbox.addresses import Street


class DoorAt(msgspec.Struct):
    """A listening socket outside the namespaces, as a file descriptor, and its target node."""

    descriptor: int
    port: int  # the node's port, inside the namespaces
    node: str


class Order(msgspec.Struct):
    """Startup arguments of the cluster daemon, passed on its command line."""

    backend: str
    nodes: list[str]
    settings: dict[str, Any]  # as in a scenario
    folder: str
    street: Street
    doors: list[DoorAt]
    commands: int  # file descriptor of the control socket
    lifeline: int | None = None  # pidfd that becomes readable when the owning process exits


class Asked(msgspec.Struct):
    """One command sent to the daemon's control socket."""

    do: str
    nodes: list[str] = []
    at: str = ""
    script: str = ""
    operation: bytes = b""  # a PipelineOperation, for one node
