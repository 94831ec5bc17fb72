"""A fuzzing campaign: simulates many seeds and saves the results, so that it can resume.

The campaign's journal file has one line per simulation, in order. Memory use does not grow with the
number of simulations.

After all seeds are tried, the search is coverage-guided. It varies the seeds that reached the most
message patterns (the "exchanges" of ``coverage``). It also varies the variations that reached new
patterns, since one rare state leads to the next. When a campaign restarts, usually because the code
has changed, the seeds that failed last time come first, then those with the most coverage.
``tests/benchmarks/planted_bugs.py`` shows how much sooner this order finds bugs.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from heapq import heapify, heappop, heappush
from itertools import chain, islice
from pathlib import Path
from typing import BinaryIO

import msgspec

from replication.errors import ConfigError, check_format
from replication.experiments.fuzz.coverage import CoverageItem
from replication.experiments.fuzz.seeds import Seed, SeedResult, Task
from replication.protocol import Family
from replication.util.portability import close_and_rename, try_lock

FORMAT = 2  # of a campaign's file
FAILED_MAX = 100  # failures kept in memory in full; the file has the rest
VARIATION_BATCH_SIZE = 60  # with fewer, one family of variations displaces all others


@dataclass(slots=True)
class Totals:
    """Counts of seeds, operations and faults, summed over all simulations of one cluster."""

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
    def has_no_guarantees(self) -> bool:
        return 0 < self.unjudged == self.seeds


@dataclass(slots=True)
class Campaign:
    """A fuzzing campaign: the seeds and clusters to simulate, and the results so far."""

    name: str
    seeds: Sequence[Seed]
    families: Sequence[Family]
    keep_going: bool = False  # after a failure
    variations: int = 0  # to be tried after the seeds
    priority_seeds: Sequence[Seed] = ()  # seeds and variations to be tried before the others
    # The user's expectations that no random scenario can decide, such as "expect[2]".
    unevaluated: Sequence[str] = field(default=(), kw_only=True)
    done: int = 0  # simulations
    failed_seeds: int = 0
    failed: list[SeedResult] = field(default_factory=list)  # the first FAILED_MAX failures
    totals: dict[Family, Totals] = field(default_factory=dict)
    covered: dict[Family, set[CoverageItem]] = field(default_factory=dict)
    corpus: list[SeedResult] = field(default_factory=list)  # to be varied: they added coverage
    _exchanges: dict[Family, set[int]] = field(default_factory=dict)
    _last_failed: Seed = -1

    def __post_init__(self) -> None:
        self.totals = {family: Totals() for family in self.families}
        self.covered = {family: set() for family in self.families}
        self._exchanges = {family: set() for family in self.families}

    @property
    def size(self) -> int:
        """The number of simulations in the whole campaign, both finished and remaining."""
        return (len(self.seeds) + self.variations) * len(self.families)

    @property
    def is_finished(self) -> bool:
        """Whether all simulations have run, or one has failed and ``keep_going`` is off."""
        return self.done == self.size or bool(self.failed and not self.keep_going)

    @property
    def seeds_tried(self) -> int:
        """The number of seeds that have been simulated on at least one of the clusters."""
        return -(-self.done // len(self.families))

    def remaining_tasks(self) -> Iterator[Task]:
        """Return the (seed, family) pairs that are still to be simulated.

        Variations of seeds are chosen lazily, based on the results so far.
        """
        whole, part = divmod(self.done, len(self.families))
        tasks = ((seed, family) for seed in self._iter_seeds(whole) for family in self.families)
        return islice(tasks, part, self.size - self.done + part)

    def _iter_seeds(self, position: int) -> Iterator[Seed]:
        """Yield the campaign's seeds in the order to try them, skipping the first ``position``.

        If the campaign has variations, they follow the seeds and the iterator never ends.
        """
        first = frozenset(self.priority_seeds)
        others = (seed for seed in self.seeds if seed not in first)
        yield from islice(chain(self.priority_seeds, others), position, None)
        position = max(position, len(self.seeds) + sum(isinstance(seed, str) for seed in first))
        while self.variations:
            best = [*islice(order_by_coverage(self.corpus), VARIATION_BATCH_SIZE)]
            for seed in best or self.seeds[:VARIATION_BATCH_SIZE]:
                position += 1
                yield f"{seed}+{position}"

    def add(self, result: SeedResult) -> SeedResult:
        """Add a simulation's result to the totals; return a copy to store in the journal.

        The copy lists only the coverage items that no earlier result had. Its ``exchanges`` are
        complete if at least one of them is new, and empty otherwise.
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
            self.corpus.append(msgspec.structs.replace(result, exchanges=kept))
        return msgspec.structs.replace(result, covered=new, exchanges=kept)


class JournalHeader(msgspec.Struct):
    """The first line of a campaign's journal: code digests, seeds to try first, format version."""

    code: Mapping[str, str] = {}  # format 1 had these entries at the top level
    first: Sequence[Seed] = ()
    format: int = 1


class Journal:
    """The open file to which a running fuzzing campaign appends its results."""

    def __init__(self, file: BinaryIO, resume_note: str) -> None:
        self._file = file
        self.resume_note = resume_note  # on resuming or restarting; "" without an earlier run

    def add(self, record: msgspec.Struct) -> None:
        """Append ``record`` to the journal as one line of JSON."""
        self._file.write(msgspec.json.encode(record) + b"\n")


@contextmanager
def open_journal(path: Path, campaign: Campaign, code: Mapping[str, str]) -> Iterator[Journal]:
    """Open the journal file that records a fuzzing campaign's results.

    If an interrupted campaign left a journal and the ``code`` digests are unchanged, its results
    are loaded into ``campaign``. The file's name ends in ".part" until the campaign is over.
    """
    path.parent.mkdir(parents=True, exist_ok=True)
    part = path.with_name(f"{path.name}.part")
    with part.open("ab", buffering=0) as file:
        if not try_lock(file):
            raise ConfigError([f"{part}: another process is running this campaign"])
        if intact_bytes := _resume_from_journal(part, campaign, code):
            note = f"resuming: {campaign.done:,} of {campaign.size:,} simulations are already done"
            file.truncate(intact_bytes)
            yield Journal(file, note)
        else:
            changed = "the code has changed: " if part.stat().st_size else ""
            campaign.priority_seeds = _priority_seeds(path, part)
            note = f"{changed}starting over" if changed or campaign.priority_seeds else ""
            if campaign.priority_seeds:
                note += ", with the seeds that failed or had the most coverage"
            file.truncate(0)
            opened = Journal(file, note)
            opened.add(JournalHeader(code, campaign.priority_seeds, FORMAT))
            yield opened
        close_and_rename(file, path)


def _resume_from_journal(part: Path, campaign: Campaign, code: Mapping[str, str]) -> int:
    """Load a journal into ``campaign``; return its intact bytes, 0 if unreadable or outdated."""
    with part.open("rb") as lines, suppress(msgspec.DecodeError):
        header = _read_header(part, lines)
        if header.code == code:
            campaign.priority_seeds = header.first
            intact_bytes = lines.tell()
            for result in _read_results(lines):
                campaign.add(result)
                intact_bytes = lines.tell()
            return intact_bytes
    return 0


def _read_header(path: Path, lines: BinaryIO) -> JournalHeader:
    """Read a journal's header line; raise ConfigError if its format is newer than this release."""
    header = msgspec.json.decode(lines.readline(), type=JournalHeader)
    check_format(path, header.format, FORMAT)
    return header


def _read_results(lines: BinaryIO) -> Iterator[SeedResult]:
    decoder = msgspec.json.Decoder(SeedResult)
    while (line := lines.readline()).endswith(b"\n"):  # a crash may have torn the last line
        yield decoder.decode(line)


def _priority_seeds(*paths: Path) -> Sequence[Seed]:
    """Return the failed seeds of the journals at ``paths``, then those with the most coverage."""
    failed: list[Seed] = []
    kept: list[SeedResult] = []
    for path in paths:
        # There may be none, or one that an older version wrote.
        with suppress(FileNotFoundError, msgspec.DecodeError), path.open("rb") as lines:
            _read_header(path, lines)
            for result in _read_results(lines):
                if result.failure is not None:
                    failed.append(result.seed)
                elif result.exchanges:
                    kept.append(result)
    return [*dict.fromkeys((*failed, *order_by_coverage(kept)))]


def order_by_coverage(results: Iterable[SeedResult]) -> Iterator[Seed]:
    """Yield seeds, each time the one that adds the most message patterns, until none adds any."""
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
