"""The disk of one node: synced writes, unsynced writes, and the duration of syncs."""

from collections import defaultdict, deque
from collections.abc import Iterator, Sequence
from random import Random

from replication.plan.hardware import DiskSettings, Sampler
from replication.protocol import Persist, Put
from replication.values.sharing import shared

DiskImage = dict[str, dict[bytes, bytes]]  # the pairs of each space


class DiskFull(Exception):
    """Raised by a write to a full simulated disk. The node's process then exits."""


class Disk:
    """A node's simulated disk: named key-value spaces that survive a restart of the process.

    It implements ``protocol.Saved``. Each ``Persist`` is an atomic commit. As with a real log,
    whose recovery truncates a commit with a bad checksum, a crash keeps the earlier commits and no
    part of a torn one.
    """

    def __init__(self, settings: DiskSettings, rng: Random) -> None:
        self._settings = settings
        self._rng = rng
        self._draw_sync_ns: Sampler = settings.commit.sampler(rng)
        self._spaces: defaultdict[str, dict[bytes, bytes]] = defaultdict(dict)
        self._in_flight: Sequence[Persist] = ()
        self._unsynced: deque[tuple[int, Persist]] = deque()  # only with sync off
        # After a process crash: the synced contents, and the commits that were in the page cache.
        self._at_crash: tuple[DiskImage, list[tuple[int, Persist]]] | None = None
        self.full = False
        self.slow_ns = 0  # on top of every sync
        self.stalled = False  # no sync completes while set
        self.slowed = 0  # number of slowed syncs
        self.stuck = 0  # number of syncs held up by a stall
        self.sync_durations_ns: list[int] = []

    # For the core, when it starts.

    def get(self, space: str, key: bytes) -> bytes | None:
        return self._spaces.get(space, {}).get(key)

    def scan(self, space: str) -> Iterator[tuple[bytes, bytes]]:
        return iter(sorted(self._spaces.get(space, {}).items()))

    @property
    def record_count(self) -> int:
        return sum(len(space) for space in self._spaces.values())

    # For the host.

    @property
    def is_sync_enabled(self) -> bool:
        return self._settings.sync

    def begin_sync(self, persists: Sequence[Persist]) -> int:
        """Start a sync of ``persists``, and return how many nanoseconds it will take.

        Only one sync may be in progress at a time. Raises DiskFull, without writing anything, if
        the disk is full.
        """
        assert not self._in_flight, "only one sync is in flight at a time"
        if self.full:
            raise DiskFull
        self._in_flight = persists
        duration_ns = self._draw_sync_ns() + self.slow_ns
        self.slowed += self.slow_ns > 0
        self.sync_durations_ns.append(duration_ns)
        return duration_ns

    def end_sync(self) -> None:
        for persist in self._in_flight:
            self._apply(persist)
        self._in_flight = ()

    def write_unsynced(self, now_ns: int, persist: Persist) -> None:
        """Write ``persist`` to the page cache without a sync, or raise DiskFull."""
        if self.full:
            raise DiskFull
        self._unsynced.append((now_ns, persist))
        self._write_back(now_ns)

    def _write_back(self, now_ns: int) -> None:
        unsynced = self._unsynced
        while unsynced and unsynced[0][0] < now_ns - self._settings.write_back_ns:
            self._apply(unsynced.popleft()[1])

    # Faults.

    def crash(self, lose_unsynced: bool, torn: bool = True) -> int:
        """Simulate a crash of the node, and return the number of commits that were lost.

        If a sync is in progress, a random prefix of its commits survives. Commits in the page cache
        survive a process crash. ``lose_unsynced`` simulates a power loss instead, which discards
        them all or, with ``torn``, all but a random prefix.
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
            else:
                self._at_crash = self.back_up(), [*self._unsynced]
            for _, persist in list(self._unsynced)[:survivors]:
                self._apply(persist)
            self._unsynced.clear()
        return lost

    def drop_process_buffer(self, now_ns: int) -> int:
        """Discard the commits since the process last emptied its buffer; return their number.

        Call this before ``crash``. The phase of the timer that empties the buffer is random.
        """
        if not self._settings.buffer_ns:
            return 0
        emptied_ns = now_ns - self._rng.randrange(self._settings.buffer_ns)
        count = 0
        while self._unsynced and self._unsynced[-1][0] > emptied_ns:
            self._unsynced.pop()
            count += 1
        return count

    def sync_page_cache(self) -> None:
        """Make what the last process has left durable, as a clean exit or a recovery does."""
        self._at_crash = None

    def lose_power_while_down(self, now_ns: int, torn: bool) -> int:
        """Discard what a crashed process has left in the page cache; return the lost commits."""
        if self._at_crash is None:
            return 0
        synced, unsynced = self._at_crash
        self.restore(synced)
        self._unsynced.extend(unsynced)
        self._write_back(now_ns)
        return self.crash(lose_unsynced=True, torn=torn)

    def wipe(self) -> int:
        """Erase the disk, and return the number of key-value pairs that it held."""
        records = self.record_count
        self._spaces.clear()
        self._at_crash = None
        self._unsynced.clear()
        self._in_flight = ()
        return records

    def back_up(self) -> DiskImage:
        """Return a copy of what would survive a power loss now."""
        return {name: dict(space) for name, space in self._spaces.items()}

    def restore(self, backup: DiskImage) -> None:
        """Replace the contents of the disk with ``backup``."""
        self.wipe()
        for name, space in backup.items():
            self._spaces[name] = dict(space)

    def _apply(self, persist: Persist) -> None:
        for write in persist.writes:
            space = self._spaces[write.space]
            if isinstance(write, Put):
                space[write.key] = shared(write.value)
            elif write.end == write.start + b"\0":
                space.pop(write.start, None)
            else:
                for key in [*space]:
                    if key >= write.start and (write.end is None or key < write.end):
                        del space[key]
