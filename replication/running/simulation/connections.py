"""Tells simulated nodes that a peer's process has exited or returned, as their sockets would."""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Protocol

from replication.node.connections import ConnectionReporter
from replication.protocol import NodeId
from replication.running.simulation.loop import Timeline
from replication.running.simulation.network import Network


class Endpoint(Protocol):
    """The parts of a ``node.VirtualNode`` that its connections depend on."""

    alive: bool
    incarnation: int
    is_connection_aware: bool

    def on_connection_changed(self, incarnation: int, peer: NodeId, is_open: bool) -> None: ...


class PeerConnections:
    """The connections between nodes that have closed at some time (``node.connections``)."""

    def __init__(
        self,
        nodes: Mapping[NodeId, Endpoint],
        network: Network,
        timeline: Timeline,
        draw_delay_ns: Callable[[], int],
    ) -> None:
        """``draw_delay_ns`` returns the time that a packet takes on a link without faults."""
        self._nodes = nodes
        self._network = network
        self._timeline = timeline
        self._draw_delay_ns = draw_delay_ns
        self._reporters: dict[NodeId, dict[NodeId, ConnectionReporter]] = {}  # by node and peer
        self._exited: dict[NodeId, None] = {}

    def on_exit(self, name: NodeId) -> None:
        self._exited[name] = None
        self._reporters.pop(name, None)
        for other in self._nodes:
            self._set_open(other, name, False)

    def on_start(self, name: NodeId) -> None:
        if name in self._exited:
            del self._exited[name]
            for other in self._reporters:
                self._set_open(other, name, True)
        for peer in self._exited:
            self._set_open(name, peer, False)

    def on_faults_changed(self) -> None:
        for name, reporters in self._reporters.items():
            for peer, reporter in reporters.items():
                self._update(name, peer, reporter)

    def _set_open(self, name: NodeId, peer: NodeId, is_open: bool) -> None:
        node = self._nodes[name]
        if not (node.alive and node.is_connection_aware):
            return
        reporters = self._reporters.setdefault(name, {})
        if peer not in reporters:
            report = partial(node.on_connection_changed, node.incarnation, peer)
            reporters[peer] = ConnectionReporter(report, self._call_after)
        reporters[peer].is_open = is_open
        self._update(name, peer, reporters[peer])

    def _update(self, name: NodeId, peer: NodeId, reporter: ConnectionReporter) -> None:
        reporter.update(self._network.fault(name, peer), self._network.fault(peer, name))

    def _call_after(self, delay_ns: int, call: Callable[[], None]) -> None:
        self._timeline.schedule_after(delay_ns + self._draw_delay_ns(), lambda _: call())
