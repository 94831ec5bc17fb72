"""A campaign of many seeds. Results are saved as they arrive, so it can resume if interrupted.

The file of a campaign has a line for each simulation, in order. Memory does not grow with them.

After all seeds are tried, the search is coverage-guided: it varies the seeds that reached the most
exchanges (see ``coverage``), and the variations that reached new ones, since one rare state leads
to the next. When a campaign restarts, usually because the code has changed, the seeds that failed
last time come first, then those with the most coverage. ``tests/benchmarks/planted_bugs.py``
shows how much sooner this finds bugs.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from fcntl import LOCK_EX, LOCK_NB, flock
from heapq import heapify, heappop, heappush
from itertools import chain, islice
from pathlib import Path
from typing import BinaryIO

import msgspec

from replication.errors import ConfigError, check_format
from replication.fuzz.coverage import Covered
from replication.fuzz.seeds import Seed, SeedResult, Task
from replication.protocol import Family

FORMAT = 2  # of a campaign's file
FAILED_MAX = 100  # failures kept in memory in full; the file has the rest
VARIATION_BATCH_SIZE = 60  # with fewer, one family of variations displaces all others


@dataclass(slots=True)
class Totals:
    """Totals over the simulations of one side."""

    seeds: int = 0
    failed: int = 0
    operations: int = 0
    acknowledged: int = 0
    faults: int = 0
    effective_faults: int = 0
    virtual_ns: int = 0
    unjudged: int = 0  # seeds in which the cluster made no guarantees
    lost: int = 0  # acknowledged writes lost in those seeds

    @property
    def promises_nothing(self) -> bool:
        return 0 < self.unjudged == self.seeds


@dataclass(slots=True)
class Campaign:
    """The seeds and sides to simulate, and the results so far."""

    name: str
    seeds: Sequence[Seed]
    families: Sequence[Family]
    keep_going: bool = False  # after a failure
    variations: int = 0  # to be tried after the seeds
    first: Sequence[Seed] = ()  # seeds and variations to be tried before the others
    done: int = 0  # simulations
    failed_seeds: int = 0
    failed: list[SeedResult] = field(default_factory=list)  # the first FAILED_MAX failures
    totals: dict[Family, Totals] = field(default_factory=dict)
    covered: dict[Family, set[Covered]] = field(default_factory=dict)
    kept: list[SeedResult] = field(default_factory=list)  # to be varied: they added coverage
    _exchanges: dict[Family, set[int]] = field(default_factory=dict)
    _last_failed: Seed = -1

    def __post_init__(self) -> None:
        self.totals = {family: Totals() for family in self.families}
        self.covered = {family: set() for family in self.families}
        self._exchanges = {family: set() for family in self.families}

    @property
    def size(self) -> int:
        """The total number of simulations."""
        return (len(self.seeds) + self.variations) * len(self.families)

    @property
    def over(self) -> bool:
        """Whether nothing is left to do."""
        return self.done == self.size or bool(self.failed and not self.keep_going)

    @property
    def tried(self) -> int:
        """How many seeds were tried, the last perhaps not on all sides."""
        return -(-self.done // len(self.families))

    def tasks(self) -> Iterator[Task]:
        """Yield the remaining tasks; variations are chosen by the results so far."""
        whole, part = divmod(self.done, len(self.families))
        tasks = ((seed, family) for seed in self._seeds(whole) for family in self.families)
        return islice(tasks, part, self.size - self.done + part)

    def _seeds(self, number: int) -> Iterator[Seed]:
        """Yield the seeds from position ``number`` on; endless if there are variations."""
        first = frozenset(self.first)
        yield from islice(
            chain(self.first, (seed for seed in self.seeds if seed not in first)), number, None
        )
        number = max(number, len(self.seeds) + sum(isinstance(seed, str) for seed in first))
        while self.variations:
            best = [*islice(most_first(self.kept), VARIATION_BATCH_SIZE)]
            for seed in best or self.seeds[:VARIATION_BATCH_SIZE]:
                number += 1
                yield f"{seed}+{number}"

    def add(self, result: SeedResult) -> SeedResult:
        """Add the next result; return it with only the coverage that it was the first to reach.

        It keeps all its exchanges if any of them is new, and none otherwise.
        """
        seed, family = result.seed, result.family
        self.done += 1
        totals = self.totals[family]
        totals.seeds += 1
        totals.operations += result.operations
        totals.acknowledged += result.acknowledged
        totals.faults += result.faults
        totals.effective_faults += result.effective_faults
        totals.virtual_ns += result.virtual_ns
        if result.lost is not None:
            totals.unjudged += 1
            totals.lost += result.lost
        if result.failure is not None:
            totals.failed += 1
            self.failed_seeds += seed != self._last_failed
            self._last_failed = seed
            if len(self.failed) < FAILED_MAX:
                self.failed.append(result)
        covered, exchanges = self.covered[family], self._exchanges[family]
        new = result.covered - covered
        kept = frozenset() if result.exchanges <= exchanges else result.exchanges
        covered |= new
        exchanges |= kept
        if self.variations and kept and result.failure is None:
            self.kept.append(msgspec.structs.replace(result, exchanges=kept))
        return msgspec.structs.replace(result, covered=new, exchanges=kept)


class Header(msgspec.Struct):
    """The first line of a campaign's file."""

    code: Mapping[str, str] = {}  # format 1 had these entries at the top level
    first: Sequence[Seed] = ()
    format: int = 1


class Journal:
    """The file of a campaign that is under way."""

    def __init__(self, file: BinaryIO, before: str) -> None:
        self._file = file
        self.before = before  # message on resuming or restarting; "" if there was no earlier run

    def add(self, record: msgspec.Struct) -> None:
        """Write a line."""
        self._file.write(msgspec.json.encode(record) + b"\n")


@contextmanager
def journal(path: Path, campaign: Campaign, code: Mapping[str, str]) -> Iterator[Journal]:
    """Open a campaign's file; resume an interrupted campaign if the code is unchanged.

    Its name ends in ".part" until the campaign is over.
    """
    path.parent.mkdir(parents=True, exist_ok=True)
    part = path.with_name(f"{path.name}.part")
    with part.open("ab", buffering=0) as file:
        try:
            flock(file, LOCK_EX | LOCK_NB)
        except BlockingIOError:
            raise ConfigError([f"{part}: another process is running this campaign"]) from None
        if intact_bytes := _take_up(part, campaign, code):
            note = f"resuming: {campaign.done:,} of {campaign.size:,} simulations are already done"
            file.truncate(intact_bytes)
            yield Journal(file, note)
        else:
            changed = "the code has changed: " if part.stat().st_size else ""
            campaign.first = _worth_first(path, part)
            note = f"{changed}starting over" if changed or campaign.first else ""
            if campaign.first:
                note += ", with the seeds that failed or had the most coverage"
            file.truncate(0)
            opened = Journal(file, note)
            opened.add(Header(code, campaign.first, FORMAT))
            yield opened
        part.replace(path)


def _take_up(part: Path, campaign: Campaign, code: Mapping[str, str]) -> int:
    """Load the file's results into the campaign; return the length of its intact prefix."""
    with part.open("rb") as lines, suppress(msgspec.DecodeError):
        header = _header(part, lines)
        if header.code == code:
            campaign.first = header.first
            intact_bytes = lines.tell()
            for result in _results(lines):
                campaign.add(result)
                intact_bytes = lines.tell()
            return intact_bytes
    return 0


def _header(path: Path, lines: BinaryIO) -> Header:
    """Return the first line; raise ConfigError if a later version has written it."""
    header = msgspec.json.decode(lines.readline(), type=Header)
    check_format(path, header.format, FORMAT)
    return header


def _results(lines: BinaryIO) -> Iterator[SeedResult]:
    decoder = msgspec.json.Decoder(SeedResult)
    while (line := lines.readline()).endswith(b"\n"):  # a crash may have torn the last line
        yield decoder.decode(line)


def _worth_first(*paths: Path) -> Sequence[Seed]:
    """Return the seeds that failed in earlier campaigns, then those with the most coverage."""
    failed: list[Seed] = []
    kept: list[SeedResult] = []
    for path in paths:
        # There may be none, or one that an older version wrote.
        with suppress(FileNotFoundError, msgspec.DecodeError), path.open("rb") as lines:
            _header(path, lines)
            for result in _results(lines):
                if result.failure is not None:
                    failed.append(result.seed)
                elif result.exchanges:
                    kept.append(result)
    return [*dict.fromkeys((*failed, *most_first(kept)))]


def most_first(results: Iterable[SeedResult]) -> Iterator[Seed]:
    """Yield seeds greedily: always the one that adds the most exchanges not yet reached."""
    reached: defaultdict[Family, set[int]] = defaultdict(set)
    heap = [(-len(result.exchanges), number, result) for number, result in enumerate(results)]
    heapify(heap)
    while heap:
        priority, number, best = heappop(heap)
        adds = len(best.exchanges - reached[best.family])
        if adds < -priority:  # the count is stale, so this may not be the best seed
            if adds:
                heappush(heap, (-adds, number, best))
            continue
        reached[best.family] |= best.exchanges
        yield best.seed
