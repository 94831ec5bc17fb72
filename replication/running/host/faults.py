"""The link, clock and disk faults that a node process enforces on itself.

The launcher writes them to the node's standard input, where they wait while the node starts or is
paused. The node reads that pipe before it handles any other input. A remote call could reach it
only after the messages that are queued already.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

import msgspec

from replication.node.clock import ClockFault
from replication.node.link_faults import group_faults_by_link
from replication.protocol import Observe
from replication.v1 import event_pb2

if TYPE_CHECKING:
    from replication.running.host.node import HostNode


@dataclass(slots=True)
class HostFaults:
    """All faults that one node has to enforce."""

    links: bytes = b""  # a serialized ``LinkFaultsChanged``
    # Every change so far, with its time on the machine's monotonic clock, because drift adds up.
    clock_changes: tuple[tuple[int, ClockFault], ...] = ()
    disk_slow_ns: int = 0
    disk_stalled: bool = False
    disk_full: bool = False

    def to_line(self) -> bytes:
        return msgspec.json.encode(self) + b"\n"


class FaultEnforcer:
    """Applies faults to the links, the clock and the store of a node."""

    def __init__(self, node: "HostNode") -> None:
        self._node = node
        self._link_faults: list[event_pb2.LinkFault] = []
        self._clock_change_count = 0

    def apply_line(self, line: bytes) -> None:
        """Enforce the ``HostFaults`` in a line from the launcher. An error ends the node."""
        node = self._node
        try:
            faults = msgspec.json.decode(line, type=HostFaults)
            node.store.fault.set(
                slow_ns=faults.disk_slow_ns, stalled=faults.disk_stalled, full=faults.disk_full
            )
            for true_ns, fault in faults.clock_changes[self._clock_change_count :]:
                node.clock.set_fault(fault, true_ns)
                node.on_clock_changed()
            self._clock_change_count = len(faults.clock_changes)
            self.set_links(event_pb2.LinkFaultsChanged.FromString(faults.links).faults)
        except Exception as error:
            node.fail(error)

    def set_links(self, faults: Sequence[event_pb2.LinkFault]) -> None:
        """Replace the faults of all links. One whose peer is no node is only recorded."""
        if list(faults) == self._link_faults:
            return
        self._link_faults = list(faults)
        by_link = group_faults_by_link(faults, "peer", "inbound")
        for peer, link in self._node.links.items():
            link.set_faults(by_link.get((peer, False)), by_link.get((peer, True)))
        event = event_pb2.Event(link_faults_changed=event_pb2.LinkFaultsChanged(faults=faults))
        self._node.executor.perform([Observe(event)])  # ordered with the core's events
