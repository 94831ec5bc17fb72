"""Measures how stale the reads of a system were, whatever consistency it guarantees.

For quorum stores, the measured staleness is compared with a prediction by probabilistically bounded
staleness (PBS): Bailis et al., "Probabilistically Bounded Staleness for Practical Partial Quorums"
(VLDB 2012). That model leaves out read repair, hints and anti-entropy, which can make measured
reads fresher than predicted. It also leaves out failures, which can make them staler.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from itertools import accumulate, pairwise
from math import comb, inf
from typing import TypeAlias

import numpy as np
from numpy.typing import NDArray

from replication.analysis.checks.lineage import purged_deletes
from replication.analysis.metrics.availability.latency import nearest_rank
from replication.analysis.metrics.data.missed_updates import (
    first_missed_updates,
    may_hide_stale_reads,
)
from replication.analysis.records.data import PbsReport, Staleness, StaleRead, VisibilityBin
from replication.checker.verdicts import versions_identify_writes
from replication.checker.view import NEVER, View, by_completion, end_ns
from replication.history import Operation, OperationKind, Outcome, Phase
from replication.history.delays import fault_windows

STALEST_READS_MAX = 10


def staleness(view: View) -> Staleness:
    """Return the number of stale reads and statistics on their age."""
    reads = (op for op in view.operations if op.kind is OperationKind.GET)
    if not any(read.phase is Phase.LOAD for read in reads):
        return Staleness(stale=None)
    result = summarize_stale_reads(view, view.cached(stale_reads))
    if not result.judged or may_hide_stale_reads(view):
        result.lower_bounds.append("stale")
    return result


def summarize_stale_reads(view: View, stale: Sequence[tuple[Operation, int]]) -> Staleness:
    """Return the statistics of these reads, each with its age, stalest first."""
    result = Staleness(judged=sum(1 for op in view.operations if _is_measured_read(op)))
    result.stale = len(stale)
    if result.judged:
        result.share = result.stale / result.judged
    if stale:
        ages = sorted(age_ns for _, age_ns in stale)
        result.p50_age_ms = nearest_rank(ages, 0.5) / 1e6
        result.p99_age_ms = nearest_rank(ages, 0.99) / 1e6
        result.max_age_ms = ages[-1] / 1e6
        result.oldest_read = stale[0][0].index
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
            for read, age_ns in stale[:STALEST_READS_MAX]
        ]
    return result


def _is_measured_read(operation: Operation) -> bool:
    return (
        operation.kind is OperationKind.GET
        and operation.outcome is Outcome.OK
        and operation.phase is Phase.LOAD
    )


def stale_reads(view: View) -> list[tuple[Operation, int]]:
    """Return (read, age in ns) for each stale read, stalest first. Call through ``View.cached``.

    A read is stale if it returned an old version, or a counter, set or list that lacks an update.
    """
    ages_ns = {read.index: age_ns for read, age_ns in view.cached(reads_of_old_versions)}
    for index, update in first_missed_updates(view).items():
        read = view.by_index[index]
        if _is_measured_read(read):
            ages_ns[index] = max(ages_ns.get(index, 0), read.invoke_ns - end_ns(update))
    return _stalest_first((view.by_index[index], age_ns) for index, age_ns in ages_ns.items())


def _stalest_first(stale: Iterable[tuple[Operation, int]]) -> list[tuple[Operation, int]]:
    return sorted(stale, key=lambda entry: (-entry[1], entry[0].index))


def reads_of_old_versions(view: View) -> list[tuple[Operation, int]]:
    """Return those of ``stale_reads`` that missed a newer version. Call through ``View.cached``.

    A write is newer than what a read returned if it was invoked after every returned version had
    taken effect. A read is stale if such a write was acknowledged before the read began. Concurrent
    writes make no read stale.
    """
    if not view.cached(versions_identify_writes):
        return []
    return _stalest_first(
        (read, read.invoke_ns - end_ns(newer[0]))
        for read in view.operations
        if _is_measured_read(read) and (newer := missed_writes(view, read))
    )


def missed_writes(view: View, read: Operation) -> list[Operation]:
    """Return the writes that ``read`` missed although they were acknowledged before it began.

    Only writes that are newer than every version returned by the read count. Operations of one
    client are ordered even if one begins at the instant at which the other ends, as they do when a
    simulated client does not pause.
    """
    writes = view.cached(_acknowledged_writes_by_key)[read.key]
    seen_ns = newest_returned_version_time_ns(view, read)
    # Writes that had ended by then are older.
    first = bisect_right(writes, seen_ns, key=end_ns)
    late = writes[first : bisect_right(writes, read.invoke_ns, key=end_ns)]
    return [
        write for write in late if _precedes(write, read) and _is_newer(view, write, read, seen_ns)
    ]


def _precedes(write: Operation, read: Operation) -> bool:
    is_own = write.client == read.client and write.index < read.index
    return is_own or end_ns(write) < read.invoke_ns


def _is_newer(view: View, write: Operation, read: Operation, seen_ns: int) -> bool:
    """Return whether ``write`` began after the versions that ``read`` returned took effect."""
    if write.invoke_ns != seen_ns:
        return write.invoke_ns > seen_ns
    return all(source.client == write.client for source in view.source_writes(read.seen))


def _acknowledged_writes_by_key(view: View) -> dict[str, list[Operation]]:
    """Return each key's acknowledged writes in order of completion."""
    by_key: dict[str, list[Operation]] = {key: [] for key in view.by_key}
    for op in sorted(view.operations, key=by_completion):
        if op.kind.is_write and op.outcome is Outcome.OK:
            by_key[op.key].append(op)
    return by_key


def newest_returned_version_time_ns(view: View, read: Operation) -> int:
    """Return the time by which all versions that ``read`` returned had taken effect.

    If the read found nothing because the key's tombstone was purged, return the time of that
    delete. Return -1 if it found nothing for another reason.
    """
    if read.seen:
        ends = [view.effective_end_ns(version.write_id) for version in read.seen]
    else:
        ends = [
            view.effective_end_ns(write_id) or purged_ns
            for write_id, purged_ns in view.cached(_purged_deletes_by_key).get(read.key, ())
            if purged_ns <= end_ns(read)
        ]
    return max((at_ns for at_ns in ends if at_ns is not None), default=-1)


def _purged_deletes_by_key(view: View) -> dict[str, list[tuple[str, int]]]:
    """Return, for each key, (write id, purge time) of the deletes whose tombstones were purged."""
    by_key: dict[str, list[tuple[str, int]]] = {}
    for write_id, purged_ns in view.cached(purged_deletes).items():
        write = view.writes.get(write_id)
        if write is not None:
            by_key.setdefault(write.key, []).append((write_id, purged_ns))
    return by_key


Draws: TypeAlias = NDArray[np.float64]
# (generator, trials, replicas) -> delays, one row per trial; any unit, the same for all four.
Sampler: TypeAlias = Callable[[np.random.Generator, int, int], Draws]


def miss_probability(n: int, r: int, w: int) -> float:
    """Return the probability that reading R of N replicas misses a write stored on W of them.

    This is k-staleness (§3.1), in closed form: C(N-W, R) / C(N, R), and a read misses each of the
    last k writes with the k-th power of that. It is an upper bound, since copies keep arriving
    after the acknowledgement.
    """
    return comb(n - w, r) / comb(n, r)


def probability_within_versions(n: int, r: int, w: int, k: int) -> float:
    """Return a lower bound on the probability of reading one of the last ``k`` versions."""
    return 1.0 - miss_probability(n, r, w) ** k


class CoordinatorPlacement(StrEnum):
    """Tells which coordinators, of a write and of a later read, are replicas of the key.

    Such a coordinator reaches its own copy without a network message.
    """

    NONE = "none"  # neither coordinator has a copy, as in the paper
    WRITE = "write"  # only the write coordinator has a copy
    READ = "read"  # only the read coordinator has a copy
    SAME = "same"  # one node coordinates both
    APART = "apart"  # two coordinators, each with a copy


@dataclass(frozen=True, slots=True)
class WarsDelays:
    """Random delay samplers for the four messages of the WARS model of quorum staleness.

    WARS stands for write, acknowledgement, read and response. ``own`` samples the time that a
    coordinator takes to write its own copy.
    """

    write: Sampler
    acknowledgement: Sampler
    read: Sampler
    response: Sampler
    own: Sampler | None = None  # None: at once


@dataclass(frozen=True, slots=True)
class VisibilityTrials:
    """Results of a Monte Carlo simulation of how soon reads see a write; each array is sorted."""

    thresholds: Draws  # a read is fresh if it begins this long after the commit
    read_latencies: Draws  # until R responses arrived
    write_latencies: Draws  # until the commit


def simulate_visibility(
    legs: WarsDelays,
    n: int,
    r: int,
    w: int,
    *,
    trials: int,
    rng: np.random.Generator,
    own: CoordinatorPlacement = CoordinatorPlacement.NONE,
) -> VisibilityTrials:
    """Simulate ``trials`` write-read pairs to find how soon after a write a read sees it.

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
    if own in (CoordinatorPlacement.WRITE, CoordinatorPlacement.SAME, CoordinatorPlacement.APART):
        write[:, 0] = 0.0
        acknowledgement[:, 0] = 0.0 if legs.own is None else legs.own(rng, trials, 1)[:, 0]
    reader = {
        CoordinatorPlacement.SAME: 0,
        CoordinatorPlacement.READ: 0,
        CoordinatorPlacement.APART: min(1, n - 1),
    }.get(own)
    if reader is not None:
        read[:, reader] = response[:, reader] = 0.0
    commits = np.partition(write + acknowledgement, w - 1, axis=1)[:, w - 1]
    answered = read + response
    first = np.argpartition(answered, r - 1, axis=1)[:, :r]
    lead = np.take_along_axis(write - read, first, axis=1)
    thresholds = np.maximum(lead.min(axis=1) - commits, 0.0)
    if r + w > n:
        # One replica is in both quorums, and had the write before the commit.
        assert not thresholds.any(), "the simulation gave a stale read although R + W > N"
    return VisibilityTrials(
        np.sort(thresholds),
        np.sort(np.partition(answered, r - 1, axis=1)[:, r - 1]),
        np.sort(commits),
    )


def empirical_sampler(delays: Draws) -> Sampler:
    """Return a sampler that draws from measured delays, with replacement."""
    assert len(delays), "sampling needs at least one measured delay"
    return lambda rng, trials, replicas: rng.choice(delays, size=(trials, replicas))


TRIALS = 20_000  # per kind of pair
BINS = 20
VERSIONS_MAX = 10
BIN_READS_MIN = 30  # bins with fewer reads are not compared
SPAN_MS_MIN = 1.0
CURVE_END_PROBABILITY = 0.9995  # the predicted curve ends here
SEED = 20_120_801  # fixed, so that a history always gives the same prediction


@dataclass(frozen=True, slots=True)
class _WriteReadRouting:
    """How a write and the following read were routed, which determines their predicted delays."""

    own: CoordinatorPlacement
    write_forwarded: bool
    read_forwarded: bool


# A read and the write that it should see: (milliseconds between them, whether it was fresh, kind).
_Pair: TypeAlias = tuple[float, bool, _WriteReadRouting]


def analyse_pbs(view: View) -> PbsReport | None:
    """Return the measured staleness and its prediction by probabilistically bounded staleness.

    Return None if the system has no quorum sizes N, R and W, places its replicas per region, or
    merges updates, so that a read does not name the writes that it has.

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
    if not view.cached(versions_identify_writes):
        return None
    behind = np.array([len(missed_writes(view, read)) for read in _fault_free_reads(view)])
    ks = range(1, VERSIONS_MAX + 1)
    result = PbsReport(
        n,
        r,
        w,
        [probability_within_versions(n, r, w, k) for k in ks],
        [float((behind < k).mean()) for k in ks] if len(behind) else [],
    )
    pairs = list(_write_read_pairs(view))
    if not pairs:
        result.note = "outside of faults, no read followed an acknowledged write to its key"
        return result
    thresholds = _freshness_thresholds(view, result, {kind for _, _, kind in pairs})
    _add_freshness_bins(result, pairs, thresholds)
    return result


def _fault_free_reads(view: View) -> Iterator[Operation]:
    windows = list(_fault_intervals(view))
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


def _fault_intervals(view: View) -> Iterator[tuple[int, int]]:
    """Yield (begin, end) of each fault, including the delivery of its hints."""
    starts = [window.start_ns for window in view.faults]
    delivered = [event.time_ns for event in view.events_named("hints_delivered")]
    for begin_ns, healed_ns in fault_windows(view.history):
        following = min((start_ns for start_ns in starts if start_ns > healed_ns), default=NEVER)
        yield begin_ns, max([healed_ns, *(at for at in delivered if healed_ns < at < following)])


def _write_read_pairs(view: View) -> Iterator[_Pair]:
    """Pair each read with the newest write acknowledged before it began."""
    owners = {
        key: {replica.node for replica in replicas} for key, replicas in view.final_contents.items()
    }
    known: dict[str, _NonOverlappingWrites] = {}
    for read in _fault_free_reads(view):
        if read.key not in known:
            known[read.key] = _NonOverlappingWrites(view.by_key[read.key])
        write = known[read.key].expected_write(read)
        if write is None or write.consistency is not None or write.replicas_asked:
            continue
        # A purged delete leaves nothing.
        deleted = write.kind is OperationKind.DELETE and not read.seen
        fresh = deleted or any(version.write_id == write.write_id for version in read.seen)
        holders = owners.get(read.key, set(view.history.nodes))
        kind = _WriteReadRouting(
            _coordinator_placement(write, read, holders),
            _was_forwarded(view, write),
            _was_forwarded(view, read),
        )
        yield (read.invoke_ns - end_ns(write)) / 1e6, fresh, kind


class _NonOverlappingWrites:
    """An index of one key's writes, for finding the write that a read should return.

    The expected write is the last one invoked before the read ended. It is known for certain only
    if it was acknowledged before the read began and overlaps no other write of the key.
    """

    def __init__(self, operations: list[Operation]) -> None:
        self._writes = [
            op for op in operations if op.kind.is_write and op.outcome is not Outcome.FAIL
        ]
        ends = [end_ns(write) if write.outcome is Outcome.OK else NEVER for write in self._writes]
        self._ended = [-1, *accumulate(ends, max)]  # latest end among all earlier writes

    def expected_write(self, read: Operation) -> Operation | None:
        """Return the write that ``read`` should see, or None if no single write is certain."""
        position = bisect_left(self._writes, end_ns(read), key=lambda write: write.invoke_ns) - 1
        if position < 0:
            return None
        write = self._writes[position]
        certain = write.outcome is Outcome.OK and self._ended[position] < write.invoke_ns
        return write if certain and end_ns(write) < read.invoke_ns else None


def _coordinator_placement(
    write: Operation, read: Operation, holders: set[str]
) -> CoordinatorPlacement:
    writes, reads = write.node in holders, read.node in holders
    if writes and reads:
        return CoordinatorPlacement.SAME if write.node == read.node else CoordinatorPlacement.APART
    if writes:
        return CoordinatorPlacement.WRITE
    return CoordinatorPlacement.READ if reads else CoordinatorPlacement.NONE


def _was_forwarded(view: View, operation: Operation) -> bool:
    """Return whether the node that the client asked first forwarded the operation."""
    if view.history.client_policy:
        return operation.attempts == 1 and operation.first_node is not None
    # Earlier releases did not record ``first_node``, and their clients asked the home node first.
    home = view.history.clients.get(operation.client)
    return operation.attempts == 1 and home is not None and operation.node != home


def _freshness_thresholds(
    view: View, report: PbsReport, kinds: set[_WriteReadRouting]
) -> dict[_WriteReadRouting, Draws]:
    """Simulate, for each routing in ``kinds``, how long after a write a read sees that write.

    Each array holds one delay per trial, in milliseconds and in ascending order.
    """
    delays = {
        leg: np.array(values, dtype=np.float64) / 1e6 for leg, values in view.history.delays.items()
    }
    if not delays.keys() >= {"write", "acknowledgement", "read", "response"}:
        if report.r + report.w > report.n:
            return {kind: np.zeros(1) for kind in kinds}  # whatever the delays are
        report.note = "the one-way delays of messages were not recorded"
        return {}
    report.drawn_from = {leg: len(values) for leg, values in delays.items()}
    # Requests first wait in the core's queue. The write leg omits that wait, since a replica
    # handles writes and reads in order of arrival.
    legs = WarsDelays(
        empirical_sampler(delays["write"]),
        _sampler_with_queueing(delays, "acknowledgement"),
        _sampler_with_queueing(delays, "read"),
        _sampler_with_queueing(delays, "response"),
        empirical_sampler(delays["own"]) if "own" in delays else None,
    )

    def draw(rng: np.random.Generator, leg: str) -> Draws:
        return rng.choice(delays[leg], size=TRIALS) if leg in delays else np.zeros(TRIALS)

    result = {}
    for number, kind in enumerate(sorted(kinds, key=repr)):
        rng = np.random.default_rng([SEED, number])
        drawn = simulate_visibility(
            legs, report.n, report.r, report.w, trials=TRIALS, rng=rng, own=kind.own
        )
        transit_ms = draw(rng, "reply") + draw(rng, "request")
        if kind.write_forwarded:
            transit_ms += draw(rng, "backward")
        if kind.read_forwarded:
            transit_ms += draw(rng, "queue") + draw(rng, "forward")
        result[kind] = np.sort(rng.permutation(drawn.thresholds) - transit_ms)
    return result


def _sampler_with_queueing(delays: dict[str, Draws], leg: str) -> Sampler:
    """Return a sampler for the delay of message type ``leg`` plus the node's queueing time."""
    transit = empirical_sampler(delays[leg])
    if "queue" not in delays:
        return transit
    wait = empirical_sampler(delays["queue"])
    return lambda rng, trials, replicas: (
        wait(rng, trials, replicas) + transit(rng, trials, replicas)
    )


def _add_freshness_bins(
    report: PbsReport, pairs: list[_Pair], thresholds: dict[_WriteReadRouting, Draws]
) -> None:
    """Add to ``report`` a histogram of measured and predicted freshness by time since the write.

    Each write-read pair is predicted from its own routing and its own time since the write.
    """
    times = np.array([t_ms for t_ms, _, _ in pairs])
    fresh = np.array([seen for _, seen, _ in pairs])
    predicted = np.zeros(len(pairs))
    span_ms = SPAN_MS_MIN
    for kind, ascending in thresholds.items():
        of_kind = np.array([pair_kind == kind for _, _, pair_kind in pairs])
        fresh_trials = np.searchsorted(ascending, times[of_kind], side="right")
        predicted[of_kind] = fresh_trials / len(ascending)
        span_ms = max(span_ms, float(ascending[int(CURVE_END_PROBABILITY * (len(ascending) - 1))]))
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
        report.bins.append(VisibilityBin(low, last_ms, reads, int(fresh[inside].sum()), expected))
        if expected is not None and reads >= BIN_READS_MIN:
            errors.append((expected - report.bins[-1].fresh_fraction) ** 2)
            variances.append(float((predicted[inside] * (1 - predicted[inside])).mean()) / reads)
    if errors:
        report.rmse = float(np.sqrt(np.mean(errors)))
        report.rmse_by_chance = float(np.sqrt(np.mean(variances)))
