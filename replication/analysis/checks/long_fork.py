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

from replication.analysis import phrases
from replication.analysis.checks.accounts import looks
from replication.analysis.checks.transactions import holds
from replication.analysis.findings import Finding, Verdict, Witness
from replication.analysis.phrases import plural
from replication.analysis.transactions.isolation import Level
from replication.analysis.verdicts import WITNESSES_MAX, Check, coverage
from replication.analysis.view import NEVER, View, begun
from replication.history import Operation


@dataclass(frozen=True, slots=True)
class _Page:
    """The result of reading one of two pages. The read missed any post that began later."""

    read: Operation
    newest_ns: int  # invocation time of the newest post read; -1: no post
    there_ns: int  # time by which all posts read had taken effect


_Look: TypeAlias = tuple[_Page, _Page]


def _page(view: View, read: Operation) -> _Page:
    begins = [write.invoke_ns for write in view.sources(read.live)]
    ends = [view.effective_end_ns(version.write_id) or NEVER for version in read.live]
    return _Page(read, max(begins, default=-1), max(ends, default=-1))


def _disagreements(readers: Sequence[_Look]) -> Iterable[tuple[_Look, _Look]]:
    """Return pairs of reads of the same pages that fit no order, one per pair of posts."""
    ascending = sorted(readers, key=lambda reader: reader[0].there_ns)
    there_ns = [reader[0].there_ns for reader in ascending]
    # For each prefix of the readers, the one that saw the newest post on the second page.
    best = [*accumulate(ascending, lambda *two: max(two, key=lambda reader: reader[1].newest_ns))]
    forks: dict[tuple[int, int], tuple[_Look, _Look]] = {}
    for one in readers:
        missed = bisect_left(there_ns, one[0].newest_ns)
        if missed and best[missed - 1][1].newest_ns > one[1].there_ns:
            other = best[missed - 1]
            forks.setdefault((one[0].newest_ns, other[1].newest_ns), (one, other))
    return forks.values()


def _witness(view: View, one: _Look, other: _Look) -> Witness:
    posts = [max(view.sources(page.read.live), key=begun) for page in (one[0], other[1])]
    named = [f"{post.write_id} in {post.key}" for post in posts]
    missing = [one[1].read, other[0].read]  # the reads that missed a post
    sentences = [
        f"{read.client} found {seen} and not {missed} at {phrases.moment(view, read.invoke_ns)}"
        for read, seen, missed in zip(missing, named, reversed(named), strict=True)
    ]
    proof = [*posts, *(page.read for page in (*one, *other))]
    indexes = [operation.index for operation in proof]
    return Witness(f"{'; '.join(sentences)}.", None, indexes, missing[0].invoke_ns)


def _judge(view: View) -> Finding:
    pairs = looks(view, 2)
    of_pages: defaultdict[str, list[_Look]] = defaultdict(list)
    for pair in pairs:
        first, second = sorted(pair, key=lambda read: read.key)
        of_pages[first.key].append((_page(view, first), _page(view, second)))
    forks = [*chain.from_iterable(map(_disagreements, of_pages.values()))]
    return Finding(
        CHECK.name,
        CHECK.title,
        Verdict.VIOLATED if forks else Verdict.VALID,
        f"two readers disagreed {plural(len(forks), 'time')} in {plural(len(pairs), 'read')}",
        coverage(view, reads=True, judged=len(pairs)),
        [_witness(view, *fork) for fork in forks[:WITNESSES_MAX]],
        len(forks),
        holds(view, Level.SNAPSHOT_ISOLATION),
    )


CHECK = Check(
    "posts",
    "No long fork",
    "two readers that each saw a post that the other missed",
    "Jepsen's long fork workload (jepsen.tests.long-fork)",
    _judge,
    lambda view: view.history.workload == "posts",
)
