"""The interface through which the cluster daemon manages any kind of cluster.

It adds what the daemon needs beyond ``replication.system.System``.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Protocol

from replication.addons.engines.engine import Engine
from replication.addons.service.messages import ProcessInfo
from replication.errors import OperationError
from replication.protocol import NodeId, StorageResponse
from replication.running.client.attempts import Attempt
from replication.system import System
from replication.v1 import control_pb2, event_pb2


@dataclass(frozen=True, slots=True, kw_only=True)
class DeploymentTraits:
    """The properties of a cluster that change how the daemon treats it."""

    title: str
    has_leader: bool
    poll_interval_s: float  # of ``roles``, between requests
    heal_timeout_s: Callable[[], float]  # it may grow with the data
    heals_after_failover: bool  # healing first waits until a failed leader has been replaced
    retries_node_start: bool  # a node may fail to start only because its leader is down
    follower_index: int = -1  # which of the running followers the target "follower" selects
    accepts_script: bool = False  # ``erase_data`` can load initial data
    wire_protocol: str = ""  # a key of ``replication.addons.service.wire.tracker.PARSERS``, or ""
    expiry_note: str = ""  # one sentence on what expires when a client is unreachable


class Deployment(Protocol):
    """The daemon's interface to the nodes of a built-in protocol or of a real database."""

    traits: DeploymentTraits

    @property
    def system(self) -> System:
        """The ``System`` through which faults are injected into the nodes."""

    @property
    def engine(self) -> Engine | None:
        """The adapter of a real database that has been started; None for a built-in protocol."""

    async def start(self) -> None:
        """Start the nodes; return when they serve, or raise NodeFailed."""

    def node_address(self, node: NodeId, proxy_port: int) -> tuple[str, int]:
        """Return the host and port to which the client proxy forwards a connection."""

    def is_response(self, data: bytes) -> bool:
        """Return whether bytes from a node are a response, not just protocol overhead."""

    async def statuses(self, timeout_s: float) -> dict[NodeId, control_pb2.StatusResponse]:
        """Return the status of each node that responds."""

    async def roles(self) -> Mapping[NodeId, event_pb2.RoleChanged]:
        """Return the role that each node last reported."""

    async def not_ready_reason(self) -> str:
        """Return why the cluster is not fully serving requests, or "" if it is.

        Once "" has been returned, ``roles`` reflects the serving cluster.
        """

    def processes(self) -> dict[NodeId, ProcessInfo]:
        """Return each node's address, PID and pause state.

        The result is empty if users cannot see or signal the nodes' processes.
        """

    async def sync_processes(self) -> None:
        """Detect nodes that a user has killed, paused or resumed by sending a signal.

        The recorded node states and the PIDs in the state file are updated to match.
        """

    async def perform(self, attempt: Attempt) -> StorageResponse | OperationError:
        """Run one key-value operation on a node that has no gRPC API of its own."""

    async def erase_data(self, script: str) -> str:
        """Erase all data and run ``script``; return the name of the new database, or ""."""


def role_from_status(status: control_pb2.NodeStatus) -> event_pb2.RoleChanged:
    """Return the role, term and leader in a node's status."""
    return event_pb2.RoleChanged(role=status.role, term=status.term, leader=status.leader)
