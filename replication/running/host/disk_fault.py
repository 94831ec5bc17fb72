"""Fault injection in a node's store."""

import errno
import os
import time
from threading import Condition


class DiskFault:
    """An injected disk fault that slows or stalls syncs, or fails writes as a full disk does.

    The event loop's thread sets the fault; it takes effect on the disk thread.
    """

    def __init__(self) -> None:
        self.slow_ns = 0
        self.stalled = False
        self.full = False
        self.syncs_slowed = 0
        self.syncs_stalled = 0
        self.refused_write = False
        self._changed = Condition()

    def set(self, *, slow_ns: int, stalled: bool, full: bool) -> None:
        """Replace the active fault; a blocked sync may resume at once."""
        with self._changed:
            self.slow_ns, self.stalled, self.full = slow_ns, stalled, full
            self._changed.notify_all()

    def on_write(self) -> None:
        """Raise OSError (ENOSPC) if a full disk is being simulated. Call it before each write."""
        with self._changed:  # locked, so the caller of set() learns whether a write failed
            if self.full:
                self.refused_write = True
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), "injected disk fault")

    def on_sync(self) -> None:
        """Block the calling thread for as long as the injected fault slows or stalls a sync."""
        if not (self.slow_ns or self.stalled):
            return
        with self._changed:
            if self.slow_ns:
                self.syncs_slowed += 1
                until_ns = time.monotonic_ns() + self.slow_ns
                while self.slow_ns and (left_ns := until_ns - time.monotonic_ns()) > 0:
                    self._changed.wait(left_ns / 1e9)
            if self.stalled:
                self.syncs_stalled += 1
                self._changed.wait_for(lambda: not self.stalled)
