"""Staleness of reads, measured for both sides regardless of their guarantees.

For quorum stores it is compared with a prediction by probabilistically bounded staleness (PBS):
Bailis et al., "Probabilistically Bounded Staleness for Practical Partial Quorums" (VLDB 2012). That
model has no read repair, hints, anti-entropy or failures. So measured reads may be fresher than
predicted, or staler after a fault.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from enum import StrEnum
from itertools import accumulate, pairwise
from math import comb, inf
from typing import TypeAlias

import numpy as np
from numpy.typing import NDArray

from replication.analysis.checks.lineage import purged_deletes
from replication.analysis.metrics.latency import nearest_rank
from replication.analysis.records.data import Pbs, Staleness, StaleRead, VisibilityBin
from replication.analysis.view import NEVER, View, end_ns, ended
from replication.history import Operation, OperationKind, Outcome, Phase
from replication.history.delays import fault_windows

WORST_MAX = 10


def staleness(view: View) -> Staleness:
    """Return the number of stale reads and their age: the time since the missed write's ack."""
    result = Staleness(judged=sum(1 for op in view.operations if _judged(op)))
    stale = view.once(stale_reads)
    result.stale = len(stale)
    if result.judged:
        result.share = result.stale / result.judged
    if stale:
        ages = sorted(age_ns for _, age_ns in stale)
        result.p50_age_ms = nearest_rank(ages, 0.5) / 1e6
        result.p99_age_ms = nearest_rank(ages, 0.99) / 1e6
        result.max_age_ms = ages[-1] / 1e6
        result.worst = [
            StaleRead(
                read.index,
                read.client,
                read.key,
                read.node,
                read.invoke_ns,
                age_ns,
                [version.write_id for version in read.seen],
            )
            for read, age_ns in stale[:WORST_MAX]
        ]
    return result


def _judged(operation: Operation) -> bool:
    return (
        operation.kind is OperationKind.GET
        and operation.outcome is Outcome.OK
        and operation.phase is Phase.LOAD
    )


def stale_reads(view: View) -> list[tuple[Operation, int]]:
    """Return the stale reads with their ages, the oldest first; call through ``View.once``.

    A write is newer than what a read returned if it was invoked after every returned version had
    taken effect. A read is stale if such a write was acknowledged before the read began. Concurrent
    writes make no read stale.
    """
    stale = [
        (read, read.invoke_ns - end_ns(newer[0]))
        for read in view.operations
        if _judged(read) and (newer := missed_writes(view, read))
    ]
    return sorted(stale, key=lambda entry: (-entry[1], entry[0].index))


def missed_writes(view: View, read: Operation) -> list[Operation]:
    """Return the writes acknowledged before ``read`` began that are newer than all it returned."""
    writes, seen_ns = view.once(_acknowledged)[read.key], newest_seen_ns(view, read)
    # Writes that had ended by then are older.
    first = bisect_right(writes, seen_ns, key=end_ns)
    late = writes[first : bisect_left(writes, read.invoke_ns, key=end_ns)]
    return [write for write in late if write.invoke_ns > seen_ns]


def _acknowledged(view: View) -> dict[str, list[Operation]]:
    """Return each key's acknowledged writes in order of completion."""
    by_key: dict[str, list[Operation]] = {key: [] for key in view.by_key}
    for op in sorted(view.operations, key=ended):
        if op.kind.is_write and op.outcome is Outcome.OK:
            by_key[op.key].append(op)
    return by_key


def newest_seen_ns(view: View, read: Operation) -> int:
    """Return when the last of the returned versions had taken effect; -1 if the key was missing.

    If the key is missing because its delete was purged, that delete counts.
    """
    if read.seen:
        ends = [view.effective_end_ns(version.write_id) for version in read.seen]
    else:
        ends = [
            view.effective_end_ns(write_id) or purged_ns
            for write_id, purged_ns in view.once(_purged).get(read.key, ())
            if purged_ns <= end_ns(read)
        ]
    return max((at_ns for at_ns in ends if at_ns is not None), default=-1)


def _purged(view: View) -> dict[str, list[tuple[str, int]]]:
    """Return for each key its purged deletes, with the time."""
    by_key: dict[str, list[tuple[str, int]]] = {}
    for write_id, purged_ns in view.once(purged_deletes).items():
        write = view.writes.get(write_id)
        if write is not None:
            by_key.setdefault(write.key, []).append((write_id, purged_ns))
    return by_key


Draws: TypeAlias = NDArray[np.float64]
# (generator, trials, replicas) -> delays, one row per trial; any unit, the same for all four.
Sampler: TypeAlias = Callable[[np.random.Generator, int, int], Draws]


def miss_probability(n: int, r: int, w: int) -> float:
    """Return the probability that R random replicas have none of W copies.

    This is k-staleness (§3.1), in closed form: C(N-W, R) / C(N, R), and a read misses each of the
    last k writes with the k-th power of that. It is an upper bound, since copies keep arriving
    after the acknowledgement.
    """
    return comb(n - w, r) / comb(n, r)


def within_versions(n: int, r: int, w: int, k: int) -> float:
    """Return a lower bound on the probability of reading one of the last ``k`` versions."""
    return 1.0 - miss_probability(n, r, w) ** k


class Own(StrEnum):
    """Which coordinators are replicas of the key, and so reach one copy without a message."""

    NONE = "none"  # neither coordinator has a copy, as in the paper
    WRITE = "write"  # only the write coordinator has a copy
    READ = "read"  # only the read coordinator has a copy
    SAME = "same"  # one node coordinates both
    APART = "apart"  # two coordinators, each with a copy


@dataclass(frozen=True, slots=True)
class Legs:
    """Samplers for the four WARS delays, and for a coordinator's write to its own copy."""

    write: Sampler
    acknowledgement: Sampler
    read: Sampler
    response: Sampler
    own: Sampler | None = None  # None: at once


@dataclass(frozen=True, slots=True)
class Visibility:
    """Results of the Monte Carlo trials, each array sorted in ascending order."""

    thresholds: Draws  # a read is fresh if it begins this long after the commit
    read_latencies: Draws  # until R responses arrived
    write_latencies: Draws  # until the commit


def visibility(
    legs: Legs,
    n: int,
    r: int,
    w: int,
    *,
    trials: int,
    rng: np.random.Generator,
    own: Own = Own.NONE,
) -> Visibility:
    """Draw ``trials`` writes, each followed by one read, and return when the reads were fresh.

    This is t-visibility (§5, WARS). The write reaches a replica after W, and its acknowledgement
    returns after A. The read reaches it after R, and its response returns after S. The write
    commits with the W-th acknowledgement. A read that begins t later takes the first R responses,
    and is fresh if one of these replicas had the write when the read arrived. (Both published
    versions of the paper print that inequality reversed.)

    One pass gives the whole curve: with c the commit and C the R replicas that answered first, the
    read is fresh from t = max(0, min over C of (W_i - R_i) - c) on.
    """
    write, acknowledgement = legs.write(rng, trials, n), legs.acknowledgement(rng, trials, n)
    read, response = legs.read(rng, trials, n), legs.response(rng, trials, n)
    if own in (Own.WRITE, Own.SAME, Own.APART):
        write[:, 0] = 0.0
        acknowledgement[:, 0] = 0.0 if legs.own is None else legs.own(rng, trials, 1)[:, 0]
    reader = {Own.SAME: 0, Own.READ: 0, Own.APART: min(1, n - 1)}.get(own)
    if reader is not None:
        read[:, reader] = response[:, reader] = 0.0
    commits = np.partition(write + acknowledgement, w - 1, axis=1)[:, w - 1]
    answered = read + response
    first = np.argpartition(answered, r - 1, axis=1)[:, :r]
    lead = np.take_along_axis(write - read, first, axis=1)
    thresholds = np.maximum(lead.min(axis=1) - commits, 0.0)
    if r + w > n:
        # One replica is in both quorums, and had the write before the commit.
        assert not thresholds.any(), "quorums that overlap are never stale"
    return Visibility(
        np.sort(thresholds),
        np.sort(np.partition(answered, r - 1, axis=1)[:, r - 1]),
        np.sort(commits),
    )


def observed(delays: Draws) -> Sampler:
    """Return a sampler that draws from measured delays, with replacement."""
    assert len(delays), "sampling needs at least one measured delay"
    return lambda rng, trials, replicas: rng.choice(delays, size=(trials, replicas))


TRIALS = 20_000  # per kind of pair
BINS = 20
VERSIONS_MAX = 10
BIN_READS_MIN = 30  # bins with fewer reads are not compared
SPAN_MS_MIN = 1.0
CERTAIN = 0.9995  # the predicted curve ends here
SEED = 20_120_801  # fixed, so that a history always gives the same prediction


@dataclass(frozen=True, slots=True)
class _Kind:
    """The routing of a write-read pair, which selects the delays used for its prediction."""

    own: Own
    write_forwarded: bool
    read_forwarded: bool


# A read and the write that it should see: (milliseconds between them, whether it was fresh, kind).
_Pair: TypeAlias = tuple[float, bool, _Kind]


def pbs(view: View) -> Pbs | None:
    """Return prediction and measurement; None for a side without N, R and W.

    Each read is compared with the newest write of its key acknowledged before it began, and t is
    the time between the two as the clients saw it. Only writes that overlap no other write of the
    key until the end of the read count: then the newest is certain. Reads during a fault, and until
    its hints are delivered, are left out.

    The prediction draws WARS from the one-way delays of the run's own messages
    (``History.delays``). It is computed for each pair from the routing: whether the coordinators
    had a copy, whether they were the same node, and whether the operation was forwarded. The
    clients' own messages are part of t, so they are drawn too.
    """
    promises = view.history.promises
    n, r, w = promises.n, promises.r, promises.w
    if not n or promises.n_per_region:  # PBS assumes that all replicas are alike
        return None
    behind = np.array([len(missed_writes(view, read)) for read in _judged_reads(view)])
    ks = range(1, VERSIONS_MAX + 1)
    result = Pbs(
        n,
        r,
        w,
        [within_versions(n, r, w, k) for k in ks],
        [float((behind < k).mean()) for k in ks] if len(behind) else [],
    )
    pairs = list(_pairs(view))
    if not pairs:
        result.note = "outside of faults, no read followed an acknowledged write to its key"
        return result
    _fill(result, pairs, _thresholds(view, result, {kind for _, _, kind in pairs}))
    return result


def _judged_reads(view: View) -> Iterator[Operation]:
    windows = list(_faulty(view))
    for op in view.operations:
        if (
            op.kind is OperationKind.GET
            and op.outcome is Outcome.OK
            and op.phase is not Phase.FINAL
            and op.consistency is None
            and not op.replicas_asked
            and not any(begin <= end_ns(op) and op.invoke_ns <= end for begin, end in windows)
        ):
            yield op


def _faulty(view: View) -> Iterator[tuple[int, int]]:
    """Yield (begin, end) of each fault, including the delivery of its hints."""
    starts = [window.start_ns for window in view.faults]
    delivered = [event.time_ns for event in view.told("hints_delivered")]
    for begin_ns, healed_ns in fault_windows(view.history):
        following = min((start_ns for start_ns in starts if start_ns > healed_ns), default=NEVER)
        yield begin_ns, max([healed_ns, *(at for at in delivered if healed_ns < at < following)])


def _pairs(view: View) -> Iterator[_Pair]:
    """Yield each read with the newest write acknowledged before it began."""
    owners = {key: {replica.node for replica in replicas} for key, replicas in view.held.items()}
    known: dict[str, _Alone] = {}
    for read in _judged_reads(view):
        if read.key not in known:
            known[read.key] = _Alone(view.by_key[read.key])
        write = known[read.key].before(read)
        if write is None or write.consistency is not None or write.replicas_asked:
            continue
        # A purged delete leaves nothing.
        deleted = write.kind is OperationKind.DELETE and not read.seen
        fresh = deleted or any(version.write_id == write.write_id for version in read.seen)
        holders = owners.get(read.key, set(view.history.nodes))
        kind = _Kind(_own(write, read, holders), _forwarded(view, write), _forwarded(view, read))
        yield (read.invoke_ns - end_ns(write)) / 1e6, fresh, kind


class _Alone:
    """The writes of a key that overlap no other."""

    def __init__(self, operations: list[Operation]) -> None:
        self._writes = [
            op for op in operations if op.kind.is_write and op.outcome is not Outcome.FAIL
        ]
        ends = [end_ns(write) if write.outcome is Outcome.OK else NEVER for write in self._writes]
        self._ended = [-1, *accumulate(ends, max)]  # latest end among all earlier writes

    def before(self, read: Operation) -> Operation | None:
        """Return the write that ``read`` should see, None if that is uncertain."""
        position = bisect_left(self._writes, end_ns(read), key=lambda write: write.invoke_ns) - 1
        if position < 0:
            return None
        write = self._writes[position]
        certain = write.outcome is Outcome.OK and self._ended[position] < write.invoke_ns
        return write if certain and end_ns(write) < read.invoke_ns else None


def _own(write: Operation, read: Operation, holders: set[str]) -> Own:
    writes, reads = write.node in holders, read.node in holders
    if writes and reads:
        return Own.SAME if write.node == read.node else Own.APART
    return Own.WRITE if writes else Own.READ if reads else Own.NONE


def _forwarded(view: View, operation: Operation) -> bool:
    """Return whether the node that the client asked first forwarded the operation."""
    if view.history.client_policy:
        return operation.attempts == 1 and operation.first_node is not None
    # Earlier releases did not record ``first_node``, and their clients asked the home node first.
    home = view.history.clients.get(operation.client)
    return operation.attempts == 1 and home is not None and operation.node != home


def _thresholds(view: View, found: Pbs, kinds: set[_Kind]) -> dict[_Kind, Draws]:
    """Return for each kind of pair when its reads become fresh, ascending, in ms."""
    delays = {
        leg: np.array(values, dtype=np.float64) / 1e6 for leg, values in view.history.delays.items()
    }
    if not delays.keys() >= {"write", "acknowledgement", "read", "response"}:
        if found.r + found.w > found.n:
            return {kind: np.zeros(1) for kind in kinds}  # whatever the delays are
        found.note = "the one-way delays of messages were not recorded"
        return {}
    found.drawn_from = {leg: len(values) for leg, values in delays.items()}
    # Requests first wait in the core's queue. The write leg omits that wait, since a replica
    # handles writes and reads in order of arrival.
    legs = Legs(
        observed(delays["write"]),
        _queued(delays, "acknowledgement"),
        _queued(delays, "read"),
        _queued(delays, "response"),
        observed(delays["own"]) if "own" in delays else None,
    )

    def draw(rng: np.random.Generator, leg: str) -> Draws:
        return rng.choice(delays[leg], size=TRIALS) if leg in delays else np.zeros(TRIALS)

    result = {}
    for number, kind in enumerate(sorted(kinds, key=repr)):
        rng = np.random.default_rng([SEED, number])
        drawn = visibility(legs, found.n, found.r, found.w, trials=TRIALS, rng=rng, own=kind.own)
        transit_ms = draw(rng, "reply") + draw(rng, "request")
        if kind.write_forwarded:
            transit_ms += draw(rng, "backward")
        if kind.read_forwarded:
            transit_ms += draw(rng, "queue") + draw(rng, "forward")
        result[kind] = np.sort(rng.permutation(drawn.thresholds) - transit_ms)
    return result


def _queued(delays: dict[str, Draws], leg: str) -> Sampler:
    """Return a sampler of a leg including the wait in the core's queue."""
    transit = observed(delays[leg])
    if "queue" not in delays:
        return transit
    wait = observed(delays["queue"])
    return lambda rng, trials, replicas: (
        wait(rng, trials, replicas) + transit(rng, trials, replicas)
    )


def _fill(found: Pbs, pairs: list[_Pair], thresholds: dict[_Kind, Draws]) -> None:
    """Bin the pairs by t, predicting each pair from its own kind and its own t."""
    times = np.array([t_ms for t_ms, _, _ in pairs])
    fresh = np.array([seen for _, seen, _ in pairs])
    predicted = np.zeros(len(pairs))
    span_ms = SPAN_MS_MIN
    for kind, ascending in thresholds.items():
        of_kind = np.array([pair_kind == kind for _, _, pair_kind in pairs])
        predicted[of_kind] = np.searchsorted(ascending, times[of_kind], side="right") / len(
            ascending
        )
        span_ms = max(span_ms, float(ascending[int(CERTAIN * (len(ascending) - 1))]))
    if not thresholds and not fresh.all():
        span_ms = max(span_ms, float(times[~fresh].max()) * 1.25)
    edges = [span_ms * number / BINS for number in range(BINS + 1)] + [inf]
    errors, variances = [], []
    for low, high in pairwise(edges):
        inside = (times >= low) & (times < high)
        reads = int(inside.sum())
        if not reads:
            continue
        expected = float(predicted[inside].mean()) if thresholds else None
        last_ms = float(times[inside].max()) if high == inf else high
        found.bins.append(VisibilityBin(low, last_ms, reads, int(fresh[inside].sum()), expected))
        if expected is not None and reads >= BIN_READS_MIN:
            errors.append((expected - found.bins[-1].share) ** 2)
            variances.append(float((predicted[inside] * (1 - predicted[inside])).mean()) / reads)
    if errors:
        found.rmse = float(np.sqrt(np.mean(errors)))
        found.rmse_by_chance = float(np.sqrt(np.mean(variances)))
