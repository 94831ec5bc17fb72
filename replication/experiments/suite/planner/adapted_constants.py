"""The rules of ``adapt``, which fit an experiment's constants to the user's settings.

A rule depends on the plan alone, never on a result, and both sides get the same times and limits.
For the default settings, every rule gives the constants of the built-in suites.

With ``failover``, the fault lasts as long as the slower side needs to adapt in the failover report
(``timing``), and at least as long as the clients need to send 50 writes.
That rule also puts the leader among the clients, unless the settings place it (``topology``).

With ``recovery``, Raft takes a snapshot while the node is down. There are enough keys for three
seconds of writes, and the links and Dynamo's repairs get at least five times the bandwidth that the
clients write. The fault and the run get long enough for that data.

A fault grows to at most ten minutes for a failover, and to two minutes for any other reason.
"""

from collections.abc import Sequence
from dataclasses import replace
from math import ceil, sqrt

from replication.backends.registry import load_backend
from replication.experiments.built_in.shared.timing import (
    adaptation_ns,
    rate_of,
    settle_ns,
    write_fraction,
)
from replication.experiments.built_in.shared.topology import default_leader, node_with_most_clients
from replication.experiments.suite.definition.schema import MOST_CLIENTS, Adaptation
from replication.plan.load import overrides_any
from replication.plan.plan import Plan
from replication.plan.resolution.model_settings import subtable
from replication.plan.units import duration_text, parse_bandwidth, parse_duration_ns
from replication.plan.workloads.operations import GeneratedWorkload, OpenArrival, Spacing
from replication.plan.workloads.preload import preloaded_keys_max
from replication.promises import Election
from replication.protocol import MILLISECOND_NS, Family

_SECOND_NS = 1000 * MILLISECOND_NS
_TIME_STEP_NS = 500 * MILLISECOND_NS
_WAIT_NS_MAX = 120 * _SECOND_NS  # for enough writes, or for a timer
_TIMES = ("run.duration", "fault.at", "fault.for", "fault.until")
FAULT_DURATION, _FAULT_TARGET = "fault[1].for", "fault[1].target"
_FAULT_NS_MAX = 600 * _SECOND_NS
_WRITES_PER_FAULT = 50
_WRITES_WITHOUT_FAULT = 30  # for a median
_ROUND_TRIPS_PER_CATCH_UP = 40  # to reconnect, compare Merkle trees or change the members
# New writes take at most a fifth of a link, so that a catch-up ends.
_BANDWIDTH_PER_WRITTEN_BYTE = 5
_WRITTEN_DATA_S = 3  # the preloaded data equals at least the writes of this time
_CATCH_UP_PER_TRANSFER = 1.85  # the time allowed, over that of sending all data once
_SNAPSHOT_BYTES_PER_S = 8_000_000  # Raft writes its snapshots faster than this
_SNAPSHOT_DELAY_NS = 400 * MILLISECOND_NS  # after the node has stopped counting as active
_SNAPSHOT_MARGIN_NS = 250 * MILLISECOND_NS  # between the finished snapshot and the node's return
_DEVIATIONS = 3.5  # the margin for a random number of writes, in standard deviations
_REPAIR_LIMITS = ("hint_bytes_per_s", "anti_entropy_bytes_per_s", "transfer_bytes_per_s")

_Settings = dict[str, int | str]


def adapt_experiment(
    rules: Sequence[Adaptation], base: Plan, plan: Plan, overrides: Sequence[str]
) -> tuple[list[str], list[str]]:
    """Return the overrides of ``rules``: those before the user's ``overrides``, and the last ones.

    ``base`` is the experiment's plan without any variant, and ``plan`` is the variant's. No time
    changes if the user has set one, or if the plan is stretched.
    """
    settings: _Settings = {}
    last: _Settings = {}
    may_extend = base.stretch == 1 and not overrides_any(overrides, _TIMES)
    if "failover" in rules and may_extend and not base.scenario.get("fault"):
        measured_ns = base.timing.duration_ns - base.timing.warmup_ns
        if missing_ns := _round_up(_time_for_writes_ns(base, _WRITES_WITHOUT_FAULT) - measured_ns):
            last["run.duration"] = duration_text(plan.timing.duration_ns + missing_ns)
    elif "for" in _fault_table(base, 0):
        fault_ns = after_ns = 0
        if "failover" in rules:
            fault_ns = _failover_fault_ns(base)
        if "recovery" in rules and _write_rate(base) and "bandwidth" in _fault_table(base, 1):
            if not overrides_any(overrides, ["workload.keys.count"]):
                base, settings = _with_enough_keys(base)
            limits, after_ns = _repair_limits(base)
            retention, fault_ns = _log_retention(base, may_extend)
            settings |= limits | retention
        if may_extend:
            last = _longer_times(base, plan, fault_ns, after_ns)
    has_database = any(load_backend(choice.path).engine for choice in plan.backends.values())
    may_settle = has_database and not overrides_any(overrides, ["run.settle"])
    if "failover" in rules and plan.faults and may_settle:
        last["run.settle"] = duration_text(settle_ns(plan, _round_up(_failover_fault_ns(plan))))
    if "failover" in rules and Family.LEADER in plan.families and (node := default_leader(plan)):
        system = load_backend(plan.backends[Family.LEADER].path).name
        settings[f"leader.{system}.priority"] = node
    if "election-timeout" in rules and (election := _raft_election(base)):
        last["leader.raft.election_timeout_min"] = duration_text(2 * election.timeout_min_ns)
        last["leader.raft.election_timeout_max"] = duration_text(2 * election.timeout_max_ns)
    if MOST_CLIENTS in rules and plan.faults and (node := node_with_most_clients(plan)):
        last[_FAULT_TARGET] = node
    return _as_overrides(settings), _as_overrides(last)


def _as_overrides(settings: _Settings) -> list[str]:
    return [f"{path}={value}" for path, value in settings.items()]


def _failover_fault_ns(plan: Plan) -> int:
    """Return how long a fault has to last to show its whole cost on both sides."""
    needed_ns = max(adaptation_ns(plan, family) for family in Family)
    return max(needed_ns, _time_for_writes_ns(plan, _WRITES_PER_FAULT))


def _time_for_writes_ns(plan: Plan, count: int) -> int:
    """Return the time in which clients send so many writes, or reads if they don't write."""
    writes_per_s = rate_of(plan) * (write_fraction(plan) or 1)
    return round(min(count * _SECOND_NS / writes_per_s, _WAIT_NS_MAX))


def _with_enough_keys(plan: Plan) -> tuple[Plan, _Settings]:
    """Return the plan with more data than the writes after a snapshot, and the setting for that."""
    workload = plan.workload
    assert isinstance(workload, GeneratedWorkload), "it has a write rate"
    count = min(ceil(_WRITTEN_DATA_S * _write_rate(plan)), preloaded_keys_max(workload.value_bytes))
    if count <= workload.keys.count:
        return plan, {}
    larger = replace(workload, keys=replace(workload.keys, count=count))
    return replace(plan, workload=larger), {"workload.keys.count": count}


def _repair_limits(plan: Plan) -> tuple[_Settings, int]:
    """Return the limits of the links and of each repair, and the time that a catch-up may take."""
    assert isinstance(plan.workload, GeneratedWorkload), "it has a write rate"
    written = parse_bandwidth(_fault_table(plan, 1)["bandwidth"])
    rate = _write_rate(plan) * plan.stretch  # the other side is not stretched
    needed = _BANDWIDTH_PER_WRITTEN_BYTE * rate * plan.workload.value_bytes
    bandwidth = written * max(1, ceil(needed / written))
    settings: _Settings = {}
    if bandwidth > written:
        settings["fault[2].bandwidth"] = f"{bandwidth}B/s"
        settings |= {f"leaderless.dynamo.{name}": bandwidth for name in _REPAIR_LIMITS}
    # With less in flight, Raft could not fill a link.
    window = 2 * bandwidth * plan.longest_round_trip_ns // _SECOND_NS
    if window > subtable(plan.scenario, "leader", "raft").get("inflight_bytes_max", window):
        settings["leader.raft.inflight_bytes_max"] = window
    transfer_ns = _CATCH_UP_PER_TRANSFER * _SECOND_NS * _data_bytes(plan) / bandwidth
    # With more nodes than copies, a node needs an anti-entropy exchange with most of its peers.
    interval_ns = getattr(plan.backends[Family.LEADERLESS].settings, "anti_entropy_ns", 0)
    exchanges_ns = min((len(plan.nodes) - 2) * interval_ns + _SECOND_NS, _WAIT_NS_MAX)
    messages_ns = _ROUND_TRIPS_PER_CATCH_UP * plan.longest_round_trip_ns
    return settings, max(round(transfer_ns), exchanges_ns) + messages_ns


def _log_retention(plan: Plan, may_extend: bool) -> tuple[_Settings, int]:
    """Return the settings for one snapshot while a node is down, and the outage that this needs.

    Raft's leader keeps the entries of a follower that has responded within an election timeout. So
    the snapshot has to end later than that, and before the follower returns.
    """
    election = _raft_election(plan)
    if election is None:
        return {}, 0
    assert isinstance(plan.workload, GeneratedWorkload), "it has a write rate"
    rate, (at_ns, for_ns) = _write_rate(plan), _fault_times_ns(plan)
    inactive_ns = at_ns + election.timeout_max_ns + plan.longest_round_trip_ns
    writes = ceil(rate * (inactive_ns + _SNAPSHOT_DELAY_NS) / _SECOND_NS)
    while writes - _write_margin(plan, writes) < rate * inactive_ns / _SECOND_NS:
        writes += 1
    # An update reads first, and each request may need two round trips.
    lag_ns = _SNAPSHOT_MARGIN_NS + 4 * plan.longest_round_trip_ns
    lag_ns += _SECOND_NS * _data_bytes(plan) // _SNAPSHOT_BYTES_PER_S
    return_ns = round(_SECOND_NS * (writes + _write_margin(plan, writes)) / rate) + lag_ns
    if return_ns > at_ns + for_ns and not may_extend:
        begin_ns = max(at_ns + for_ns - lag_ns, at_ns + 100 * MILLISECOND_NS)
        writes = ceil(rate * begin_ns / _SECOND_NS)
    preloaded = plan.workload.keys.count if plan.preload else 0
    # The nodes take turns, so all but the first wait longer for their first snapshot.
    leader = election.first_leader if election.first_leader in plan.nodes else plan.nodes[0]
    period = 1 + plan.nodes.index(leader) / len(plan.nodes)
    settings: _Settings = {"leader.raft.snapshot_entries": ceil((preloaded + writes) / period)}
    missed = ceil(2 * rate * max(return_ns, at_ns + for_ns) / _SECOND_NS)
    if missed > getattr(plan.backends[Family.LEADER].settings, "snapshot_trailing_entries", 0):
        settings["leader.raft.snapshot_trailing_entries"] = missed
    return settings, min(return_ns - at_ns, _WAIT_NS_MAX)


def _longer_times(base: Plan, plan: Plan, fault_ns: int, after_ns: int) -> _Settings:
    """Lengthen ``plan`` by what ``base`` lacks of a fault's duration and of the time after it."""
    at_ns, for_ns = _fault_times_ns(base)
    during_ns = _round_up(min(fault_ns, _FAULT_NS_MAX) - for_ns)
    total_ns = during_ns + _round_up(at_ns + for_ns + after_ns - base.timing.duration_ns)
    times: _Settings = {}
    if total_ns:
        times["run.duration"] = duration_text(plan.timing.duration_ns + total_ns)
    if during_ns and "for" in _fault_table(plan, 0):
        times[FAULT_DURATION] = duration_text(_fault_times_ns(plan)[1] + during_ns)
    return times


def _round_up(duration_ns: int) -> int:
    return max(0, ceil(duration_ns / _TIME_STEP_NS)) * _TIME_STEP_NS


def _fault_table(plan: Plan, position: int) -> dict[str, str]:
    tables = plan.scenario.get("fault", [])
    return subtable(tables[position]) if position < len(tables) else {}


def _fault_times_ns(plan: Plan) -> tuple[int, int]:
    """Return the start and the duration of the first fault in the scenario's list."""
    table = _fault_table(plan, 0)
    return parse_duration_ns(table["at"]), parse_duration_ns(table["for"])


def _raft_election(plan: Plan) -> Election | None:
    """Return the timers of the leader-based side; None unless it runs Raft."""
    choice = plan.backends[Family.LEADER]
    backend = load_backend(choice.path)
    if backend.name != "raft":
        return None
    return backend.promises(choice.settings, len(plan.nodes)).election


def _data_bytes(plan: Plan) -> int:
    """Return the size of the preloaded values."""
    if plan.preload and isinstance(plan.workload, GeneratedWorkload):
        return plan.workload.keys.count * plan.workload.value_bytes
    return 0


def _write_rate(plan: Plan) -> float:
    """Return the writes per second of an open loop; 0 for any other workload."""
    workload = plan.workload
    if isinstance(workload, GeneratedWorkload) and isinstance(workload.arrival, OpenArrival):
        return workload.arrival.rate_per_s * workload.write_fraction
    return 0


def _write_margin(plan: Plan, writes: int) -> float:
    """Return by how much the number of writes in some time may differ from its mean, ``writes``."""
    workload = plan.workload
    assert isinstance(workload, GeneratedWorkload), "it has a write rate"
    is_even = getattr(workload.arrival, "spacing", None) is Spacing.CONSTANT
    variance = writes * max(0, 1 - workload.write_fraction) if is_even else writes
    return _DEVIATIONS * sqrt(variance)
