"""The optional part that a core takes in a graceful stop, on a real host and in the simulator."""

from typing import Protocol, runtime_checkable

from replication.protocol import Instant


@runtime_checkable
class DrainingCore(Protocol):
    """A core whose peers must learn that it stops, since they send it their clients' operations."""

    def begin_drain(self, now: Instant) -> None:
        """Prepare for the exit of the process. The effects come with the next ``flush``."""

    def is_drained(self) -> bool:
        """Return whether no peer waits for this node. The host waits for that only briefly."""
