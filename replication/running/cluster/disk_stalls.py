"""Detects that the machine's disk stalls, which delays the nodes like an injected fault."""

import os
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryFile

from replication.history.record import DISK_STALL_NS_MIN

PROBE_INTERVAL_S = 0.1

Interval = tuple[int, int]  # begin and end, in nanoseconds


@contextmanager
def probing_disk(folder: Path, now_ns: Callable[[], int]) -> Iterator[list[Interval]]:
    """Periodically append to a file in ``folder`` and sync it; yield the list of these syncs."""
    syncs: list[Interval] = []
    stopping = threading.Event()

    def probe() -> None:
        # The run itself reports a full disk.
        with suppress(OSError), TemporaryFile(dir=folder, buffering=0) as file:
            while not stopping.wait(PROBE_INTERVAL_S):
                begin_ns = now_ns()
                file.write(b"\0")
                os.fdatasync(file.fileno())
                syncs.append((begin_ns, now_ns()))

    thread = threading.Thread(target=probe, name="disk probe", daemon=True)
    thread.start()
    try:
        yield syncs
    finally:
        stopping.set()
        thread.join()


def stalled_fraction(syncs: Iterable[Interval], start_ns: int, end_ns: int) -> float:
    """Return the fraction of the time from ``start_ns`` to ``end_ns`` in which a sync stalled."""
    stalled_ns = sum(
        max(0, min(last_ns, end_ns) - max(first_ns, start_ns))
        for first_ns, last_ns in syncs
        if last_ns - first_ns >= DISK_STALL_NS_MIN
    )
    return stalled_ns / (end_ns - start_ns) if stalled_ns else 0.0


def longest_sync_ns(syncs: Iterable[Interval], start_ns: int, end_ns: int) -> int:
    """Return the most time that one sync took between ``start_ns`` and ``end_ns``, or 0."""
    overlaps_ns = [min(last_ns, end_ns) - max(first_ns, start_ns) for first_ns, last_ns in syncs]
    return max([0, *overlaps_ns])
