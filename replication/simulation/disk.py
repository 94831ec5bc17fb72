"""The disk of one node: synced writes, unsynced writes, and the duration of syncs."""

from collections import defaultdict, deque
from collections.abc import Iterator, Sequence
from random import Random

from replication.plan.hardware import DiskSettings, Sampler
from replication.protocol import Persist, Put


class DiskFull(Exception):
    """The operating system refuses to write: the process that owns the store ends."""


class Disk:
    """Named maps of bytes to bytes that outlive a process. Implements ``protocol.Saved``.

    Each ``Persist`` is an atomic commit: commits are checksummed and recovery truncates a torn one,
    so a crash keeps the earlier commits and no part of the torn one.
    """

    def __init__(self, settings: DiskSettings, rng: Random) -> None:
        self._settings = settings
        self._rng = rng
        self._draw: Sampler = settings.commit.sampler(rng)
        self._spaces: defaultdict[str, dict[bytes, bytes]] = defaultdict(dict)
        self._in_flight: Sequence[Persist] = ()
        self._unsynced: deque[tuple[int, Persist]] = deque()  # only with sync off
        self.full = False
        self.slow_ns = 0  # on top of every sync
        self.stalled = False  # no sync completes while set
        self.slowed = 0  # number of slowed syncs
        self.stuck = 0  # number of syncs held up by a stall
        self.sync_durations_ns: list[int] = []

    # For the core, when it starts.

    def get(self, space: str, key: bytes) -> bytes | None:
        """Return the value, or None."""
        return self._spaces.get(space, {}).get(key)

    def scan(self, space: str) -> Iterator[tuple[bytes, bytes]]:
        """Yield the pairs of ``space`` in ascending order of their keys."""
        return iter(sorted(self._spaces.get(space, {}).items()))

    @property
    def records(self) -> int:
        """How many pairs are stored."""
        return sum(len(space) for space in self._spaces.values())

    # For the host.

    @property
    def syncs(self) -> bool:
        """Whether effects wait for the disk at all."""
        return self._settings.sync

    def begin_sync(self, persists: Sequence[Persist]) -> int:
        """Start one sync that covers ``persists``; return how long it takes. One at a time.

        Raises DiskFull, having written nothing.
        """
        assert not self._in_flight, "only one sync is in flight at a time"
        if self.full:
            raise DiskFull
        self._in_flight = persists
        duration_ns = self._draw() + self.slow_ns
        self.slowed += self.slow_ns > 0
        self.sync_durations_ns.append(duration_ns)
        return duration_ns

    def end_sync(self) -> None:
        """Make the writes of the sync durable."""
        for persist in self._in_flight:
            self._apply(persist)
        self._in_flight = ()

    def write_unsynced(self, now_ns: int, persist: Persist) -> None:
        """Take a commit without waiting for it (sync off). Raises DiskFull."""
        if self.full:
            raise DiskFull
        unsynced = self._unsynced
        unsynced.append((now_ns, persist))
        while unsynced[0][0] < now_ns - self._settings.write_back_ns:
            self._apply(unsynced.popleft()[1])

    # Faults.

    def crash(self, lose_unsynced: bool, torn: bool = True) -> int:
        """Simulate a crash, or power loss with ``lose_unsynced``; return the commits lost.

        With ``torn``, a random prefix of the unsynced commits survives the power loss. Of a sync in
        flight a random number of commits survive, and the next one is torn. A process crash alone
        loses nothing that was written: the page cache survives it.
        """
        lost = len(self._in_flight)
        if lost:
            survivors = self._rng.randrange(lost + 1)
            for persist in self._in_flight[:survivors]:
                self._apply(persist)
            lost -= survivors
            self._in_flight = ()
        if self._unsynced:
            survivors = len(self._unsynced)
            if lose_unsynced:
                survivors = self._rng.randrange(survivors + 1) if torn else 0
                lost += len(self._unsynced) - survivors
            for _, persist in list(self._unsynced)[:survivors]:
                self._apply(persist)
            self._unsynced.clear()
        return lost

    def wipe(self) -> int:
        """Replace the disk with an empty one; return how many pairs were on the old one."""
        records = self.records
        self._spaces.clear()
        self._unsynced.clear()
        self._in_flight = ()
        return records

    def _apply(self, persist: Persist) -> None:
        for write in persist.writes:
            space = self._spaces[write.space]
            if isinstance(write, Put):
                space[write.key] = write.value
            elif write.end == write.start + b"\0":
                space.pop(write.start, None)
            else:
                for key in [stored for stored in space if _within(stored, write.start, write.end)]:
                    del space[key]


def _within(key: bytes, start: bytes, end: bytes | None) -> bool:
    return key >= start and (end is None or key < end)
