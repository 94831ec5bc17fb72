"""The usual remedies for a missed limit, by design and by kind of limit.

Each is one change that an operator would make. None is fitted to the size of a fault. A change that
keeps the guarantees comes before one that weakens them, because only two are offered.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from enum import Enum, auto

from replication.errors import ConfigError
from replication.experiments.built_in.shared import limits, topology
from replication.experiments.built_in.shared.data_limits import subject_of
from replication.experiments.built_in.shared.records import Limit, Method
from replication.experiments.built_in.shared.setup import Setup, changed, has_health_checks
from replication.experiments.built_in.shared.ways import changes_for, method_of, synchronous_changes
from replication.plan.guarantees import effective_quorums
from replication.plan.resolution.backend_settings import setting_names
from replication.plan.resolution.model_settings import subtable
from replication.plan.units import duration_text
from replication.plan.validation.timeouts import ELECTION_ROUND_TRIPS
from replication.protocol import Family

_RETRIES = 10
_TIMERS = "heartbeat", "election_timeout_min", "election_timeout_max", "detection_timeout", "lease"
_PLACES_MAX = 2  # for the leader; those nearest to the clients are tried


class Kind(Enum):
    """What a limit is about."""

    READ_LATENCY = auto()
    WRITE_LATENCY = auto()
    OUTAGE = auto()
    FAILURES = auto()
    LOST_WRITES = auto()
    LOST_UPDATES = auto()
    STALE_READS = auto()


@dataclass(frozen=True, slots=True)
class Change:
    action: str  # "Use lease reads"
    overrides: Sequence[str]
    caveat: str = ""  # a sentence on a cost that no run shows


def kinds_of(limit: Limit, setup: Setup) -> set[Kind]:
    if subject := subject_of(limit):
        by_subject = {
            "lost-writes": {Kind.LOST_WRITES},
            "lost-updates": {Kind.LOST_UPDATES},
            "stale-reads": {Kind.STALE_READS},
        }
        return by_subject.get(subject, {Kind.LOST_WRITES, Kind.LOST_UPDATES, Kind.STALE_READS})
    if limits.is_outage(limit) or not limits.counts_requests(limit):
        return set() if limit.is_on_data else {Kind.OUTAGE}
    if not (limits.is_latency(limit) or "slow" in limit.name.split("-")):
        return {Kind.FAILURES}
    if limits.limited_kind(limit) == "reads":
        return {Kind.READ_LATENCY}
    # An update begins with a read.
    return {Kind.WRITE_LATENCY, Kind.READ_LATENCY} if setup.has_updates else {Kind.WRITE_LATENCY}


def _setting(setup: Setup, name: str, value: object) -> list[str]:
    """Return the override of one setting; none if the system or its model does not allow it."""
    backend = setup.backend
    adjustable = backend.model.adjustable if backend.model else setting_names(backend.settings_type)
    return [f"{setup.family}.{backend.name}.{name}={value}"] if name in adjustable else []


def _read_level(setup: Setup, level: str) -> list[str]:
    return [f"workload.consistency.{setup.family}.get={level}"]


def _health_checks(setup: Setup) -> Iterator[Change]:
    if not has_health_checks(setup):
        yield Change("Use a driver with health checks", ["workload.route=follow"])


def _lease_reads(setup: Setup) -> Iterator[Change]:
    if "get" not in subtable(
        subtable(subtable(setup.plan.scenario, "workload"), "consistency"), "leader"
    ):
        yield Change("Use lease reads", _setting(setup, "default_read", "lease"))


def _local_reads(setup: Setup) -> Iterator[Change]:
    yield Change("Read from the nearest replica", _read_level(setup, "local"))


def _linearizable_reads(setup: Setup) -> Iterator[Change]:
    yield Change("Use linearizable reads", _read_level(setup, "linearizable"))


def _leader_place(setup: Setup) -> Iterator[Change]:
    plan = setup.plan
    region_of = plan.member_placement.regions
    homes = {region_of.get(client.home, "") for client in plan.clients}
    others = [*dict.fromkeys(region_of.values())]
    others = [each for each in others if each != region_of.get(topology.first_leader(plan))]
    others.sort(key=lambda own: max(plan.round_trips.get((own, home), 0) for home in homes))
    for region in others[:_PLACES_MAX] if len({*region_of.values()}) > 1 else ():
        node = next(node for node in plan.nodes if region_of[node] == region)
        yield Change(f"Put the leader in {region}", _setting(setup, "priority", node))


def _shorter_timeouts(setup: Setup) -> Iterator[Change]:
    """Yield half of the timeouts, unless validation would warn that they are too short."""
    election, trip_ns = setup.promises.election, setup.plan.longest_round_trip_ns
    if election and election.timeout_min_ns // 2 < ELECTION_ROUND_TRIPS * trip_ns:
        return
    settings, overrides = setup.plan.backends[setup.family].settings, []
    for name in _TIMERS:
        if duration_ns := getattr(settings, f"{name}_ns", None):
            overrides += _setting(setup, name, duration_text(duration_ns // 2))
    caveat = "A shorter pause of the leader then causes an election."
    yield Change("Halve the election timeout", overrides, caveat)


def _synchronous(setup: Setup) -> Iterator[Change]:
    yield Change("Replicate synchronously", synchronous_changes(setup))
    if setup.plan.sync != "always":
        yield Change("Sync each write to the disk", ["cluster.sync=always"])


def _quorums(setup: Setup, **sizes: int) -> list[str]:
    """Return the overrides for the sizes "r" and "w", as levels if the workload names any."""
    levels = subtable(
        subtable(subtable(setup.plan.scenario, "workload"), "consistency"), "leaderless"
    )
    now = dict(zip("rw", effective_quorums(setup.plan, setup.family, setup.promises), strict=True))
    overrides = []
    for name, size in sizes.items():
        operation = "get" if name == "r" else "put"
        if size != now[name] and operation in levels:
            level = "one" if size == 1 else "quorum"
            overrides.append(f"workload.consistency.leaderless.{operation}={level}")
        elif size != now[name]:
            overrides += _setting(setup, name, size)
    return overrides


def _majorities(setup: Setup) -> Iterator[Change]:
    size = (setup.promises.n_per_region or setup.promises.n) // 2 + 1
    yield Change(f"Use W=R={size}", _quorums(setup, r=size, w=size))
    if not setup.promises.strict_quorum:
        yield Change("Use a strict quorum", _setting(setup, "quorum", "strict"))


def _one_reader(setup: Setup) -> Iterator[Change]:
    yield Change("Use R=1", _quorums(setup, r=1))


def _one_writer(setup: Setup) -> Iterator[Change]:
    if method_of(setup) is not Method.COMPARE_AND_SET:  # which always needs a majority
        yield Change("Use W=1", _quorums(setup, w=1))


def _retries(setup: Setup) -> Iterator[Change]:
    if method_of(setup) is Method.COMPARE_AND_SET and setup.plan.conflict_retries < _RETRIES:
        action = f"Retry a refused update up to {_RETRIES} times"
        yield Change(action, [f"workload.conflict_retries={_RETRIES}"])


def _writing(method: Method) -> Callable[[Setup], Iterator[Change]]:
    def change(setup: Setup) -> Iterator[Change]:
        if method_of(setup) is method:
            return
        reads_first = [] if setup.has_updates else ["workload.read_before_write=true"]
        overrides = changes_for(method, changed(setup, reads_first))
        if overrides and method is Method.COMPARE_AND_SET and not setup.plan.conflict_retries:
            overrides.append(f"workload.conflict_retries={_RETRIES}")
        if overrides:
            caveat = "Clients must then read a key before they write it." if reads_first else ""
            yield Change(method.action, [*reads_first, *overrides], caveat)

    return change


_LATENCIES = Kind.READ_LATENCY, Kind.WRITE_LATENCY
_SERVICE = (*_LATENCIES, Kind.OUTAGE, Kind.FAILURES)
_DATA = Kind.LOST_WRITES, Kind.LOST_UPDATES, Kind.STALE_READS
_REMEDIES: dict[Family, list[tuple[Callable[[Setup], Iterator[Change]], Collection[Kind]]]] = {
    Family.LEADER: [
        (_health_checks, _SERVICE),
        (_leader_place, _LATENCIES),
        (_shorter_timeouts, [Kind.OUTAGE]),
        (_retries, [Kind.FAILURES]),
        (_synchronous, [Kind.LOST_WRITES, Kind.STALE_READS]),
        (_linearizable_reads, [Kind.STALE_READS]),
        (_writing(Method.IN_STORE), [Kind.WRITE_LATENCY, Kind.FAILURES, Kind.LOST_UPDATES]),
        (_writing(Method.COMPARE_AND_SET), [Kind.LOST_UPDATES]),
        (_lease_reads, [Kind.READ_LATENCY]),
        (_local_reads, [Kind.READ_LATENCY]),
    ],
    Family.LEADERLESS: [
        (_health_checks, _SERVICE),
        (_retries, [Kind.FAILURES]),
        (_majorities, [*_SERVICE, Kind.LOST_WRITES, Kind.STALE_READS]),
        (_synchronous, [Kind.LOST_WRITES, Kind.STALE_READS]),
        (_writing(Method.IN_STORE), [Kind.WRITE_LATENCY, Kind.FAILURES, *_DATA]),
        (_writing(Method.COMPARE_AND_SET), _DATA),
        (_writing(Method.SIBLINGS), [Kind.WRITE_LATENCY, Kind.FAILURES, *_DATA]),
        (_one_reader, [Kind.READ_LATENCY]),
        (_one_writer, [Kind.WRITE_LATENCY, Kind.OUTAGE, Kind.FAILURES]),
    ],
}


def usual_changes(setup: Setup, missed: Sequence[Limit]) -> Iterator[tuple[Change, list[Limit]]]:
    """Yield each change that the setup allows, with the ``missed`` limits that it suits."""
    for changes, kinds in _REMEDIES[setup.family]:
        suited = [limit for limit in missed if not kinds_of(limit, setup).isdisjoint(kinds)]
        try:
            found = [*changes(setup)] if suited else []
            for change in (each for each in found if each.overrides):
                if changed(setup, change.overrides).plan != setup.plan:
                    yield change, suited
        except ConfigError:
            continue
