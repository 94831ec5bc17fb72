"""Long fork: two users post concurrently, and readers disagree about which post came first.

One reader saw the first post and missed the second; another saw the second and missed the first. No
total order explains both. Snapshot isolation forbids this anomaly, and parallel snapshot isolation
allows it.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import accumulate, chain
from typing import TypeAlias

from replication.analysis.checks.accounts import transaction_read_groups
from replication.analysis.checks.transactions import guarantees_level
from replication.checker import phrases
from replication.checker.findings import Finding, Witness
from replication.checker.transactions.isolation import Level
from replication.checker.verdicts import Check, build_finding, coverage
from replication.checker.view import NEVER, View, by_invocation
from replication.history import Operation
from replication.wording.phrases import pluralize


@dataclass(frozen=True, slots=True)
class _PostsRead:
    """A read of one key (a user's page of posts) in the long fork workload.

    The read missed every post to that page that began after ``effective_ns``.
    """

    read: Operation
    newest_ns: int  # invocation time of the newest post read; -1: no post
    effective_ns: int  # time by which all posts read had taken effect


_ReadPair: TypeAlias = tuple[_PostsRead, _PostsRead]


def _summarise_posts_read(view: View, read: Operation) -> _PostsRead:
    begins = [write.invoke_ns for write in view.source_writes(read.live)]
    ends = [view.effective_end_ns(version.write_id) or NEVER for version in read.live]
    return _PostsRead(read, max(begins, default=-1), max(ends, default=-1))


def _find_long_forks(readers: Sequence[_ReadPair]) -> Iterable[tuple[_ReadPair, _ReadPair]]:
    """Return pairs of readers that saw two posts in opposite orders (long forks).

    Each reader is a pair of reads of the same two keys. Each pair of posts is reported once.
    """
    ascending = sorted(readers, key=lambda reader: reader[0].effective_ns)
    there_ns = [reader[0].effective_ns for reader in ascending]
    # For each prefix of the readers, the one that saw the newest post on the second page.
    best = [*accumulate(ascending, lambda *two: max(two, key=lambda reader: reader[1].newest_ns))]
    forks: dict[tuple[int, int], tuple[_ReadPair, _ReadPair]] = {}
    for one in readers:
        missed = bisect_left(there_ns, one[0].newest_ns)
        if missed and best[missed - 1][1].newest_ns > one[1].effective_ns:
            other = best[missed - 1]
            forks.setdefault((one[0].newest_ns, other[1].newest_ns), (one, other))
    return forks.values()


def _long_fork_witness(view: View, one: _ReadPair, other: _ReadPair) -> Witness:
    posts = [
        max(view.source_writes(page.read.live), key=by_invocation) for page in (one[0], other[1])
    ]
    named = [f"{post.write_id} in {post.key}" for post in posts]
    missing = [one[1].read, other[0].read]  # the reads that missed a post
    sentences = [
        f"{read.client} found {seen} and not {missed} at "
        f"{phrases.format_time(view, read.invoke_ns)}"
        for read, seen, missed in zip(missing, named, reversed(named), strict=True)
    ]
    proof = [*posts, *(page.read for page in (*one, *other))]
    indexes = [operation.index for operation in proof]
    return Witness(f"{'; '.join(sentences)}.", None, indexes, missing[0].invoke_ns)


def _check_long_fork(view: View) -> Finding:
    pairs = transaction_read_groups(view, 2)
    of_pages: defaultdict[str, list[_ReadPair]] = defaultdict(list)
    for pair in pairs:
        first, second = sorted(pair, key=lambda read: read.key)
        of_pages[first.key].append(
            (_summarise_posts_read(view, first), _summarise_posts_read(view, second))
        )
    forks = [*chain.from_iterable(map(_find_long_forks, of_pages.values()))]
    return build_finding(
        CHECK,
        f"two readers disagreed {pluralize(len(forks), 'time')} in {pluralize(len(pairs), 'read')}",
        coverage(view, reads=True, checked=len(pairs)),
        (_long_fork_witness(view, *fork) for fork in forks),
        len(forks),
        guarantees_level(view, Level.SNAPSHOT_ISOLATION),
    )


CHECK = Check(
    "posts",
    "No long fork",
    "two readers that each saw a post that the other missed",
    "Jepsen's long fork workload (jepsen.tests.long-fork)",
    _check_long_fork,
    lambda view: view.history.workload == "posts",
)
