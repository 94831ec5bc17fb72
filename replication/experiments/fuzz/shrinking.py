"""Shrinks a failure to the fewest operations and faults that still fail the same check.

The scenario of a failing seed is rewritten to list its operations one by one. Then parts are
removed as long as the rest fails in the same way (delta debugging: Zeller and Hildebrandt 2002).
Removing a part changes the random numbers that the rest gets, so each candidate is tried with
several seeds. The failing seed is saved with the scenario, and always reproduces the failure.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from copy import deepcopy
from dataclasses import dataclass
from itertools import combinations, pairwise
from typing import Any, TypeAlias, TypeVar

from replication.analysis.analyse import known_checks
from replication.errors import ConfigError
from replication.experiments.fuzz.seeds import Failure, Seed, Tables, draw_scenario, find_failure
from replication.experiments.fuzz.timeline import format_timeline
from replication.history import FaultRecord, History, Operation, Phase
from replication.node.knobs import knob_names
from replication.plan.scenario import read_scenario
from replication.plan.units import duration_text, parse_duration_ns, parse_rate, rate_text, to_toml
from replication.protocol import MILLISECOND_NS, Family
from replication.running.simulation.execute import SimulationResult, simulate

TIMING_KEYS = ("at", "for")  # two faults that can be merged differ only in these
T = TypeVar("T")


def operation_as_table(operation: Operation, start_ns: int) -> Tables:
    """Convert a recorded operation into an entry for a scenario's explicit operation list.

    The entry's time is the operation's scheduled start, relative to ``start_ns``.
    """
    table = {
        "client": operation.client,
        "at": duration_text(max(0, operation.intended_ns - start_ns)),
        "kind": operation.kind.value,
        "key": operation.key,
        "value": None if operation.value is None else operation.value.rstrip("."),
        "expected": operation.expected,
        "transaction": operation.transaction,
    }
    return {key: value for key, value in table.items() if value is not None}


def operations_of(tables: Mapping[str, Any]) -> list[Tables]:
    return list(tables["workload"].get("operation", ()))


def with_operations(tables: Tables, operations: list[Tables]) -> Tables:
    changed = deepcopy({**tables, "workload": {**tables["workload"], "operation": []}})
    changed["workload"]["operation"] = operations
    return changed


def round_operation_times(operations: Sequence[Tables], tick_ns: int) -> list[Tables]:
    """Return the operations with their start times rounded down to a multiple of ``tick_ns``."""
    return [
        {**operation, "at": _floor_duration(operation["at"], tick_ns)} for operation in operations
    ]


def faults_of(tables: Mapping[str, Any]) -> list[Tables]:
    return [*tables.get("fault", ())]


def with_faults(tables: Tables, faults: list[Tables]) -> Tables:
    kept = {id(fault) for fault in faults}
    return _map_faults(tables, lambda fault: fault if id(fault) in kept else None)


def with_fault_timing(tables: Tables, fault: Tables, **changes: str) -> Tables:
    return _map_faults(tables, lambda other: {**other, **changes} if other is fault else other)


def with_resolved_targets(tables: Tables, history: History) -> Tables:
    """Return a copy of the scenario in which faults that target "leader" name a specific node.

    The node and the injection time are taken from ``history``. The faults then no longer depend on
    which node is the leader, or on the run of the other cluster.
    """
    named: dict[int, Tables] = {}
    for fault, record in _faults_with_records(tables, history):
        if record is None or record.injected_ns is None:
            continue
        if fault.get("target") != "leader" or "after" in fault:
            continue
        at_ns = record.injected_ns - history.load_start_ns
        named[id(fault)] = {**fault, "at": duration_text(at_ns), "target": record.nodes[0]}
        if "for" in fault:
            named[id(fault)]["for"] = duration_text(fault_end_ns(fault) - at_ns)
    return _map_faults(tables, lambda fault: named.get(id(fault), fault))


def without_unfired_triggers(tables: Tables, history: History) -> Tables:
    """Return a copy of the scenario without the triggered faults whose event did not happen."""
    kept = [
        fault
        for fault, record in _faults_with_records(tables, history)
        if "after" not in fault or (record is not None and record.injected_ns is not None)
    ]
    return with_faults(tables, kept)


def with_load_until(tables: Tables, end_ns: int) -> Tables:
    """Return a copy of the scenario whose load and faults end at ``end_ns``."""

    def clipped(fault: Tables) -> Tables | None:
        left_ns = end_ns - parse_duration_ns(fault["at"])
        if left_ns <= 0:
            return None
        return fault if fault_end_ns(fault) <= end_ns else {**fault, "for": duration_text(left_ns)}

    run = {**tables["run"], "duration": duration_text(end_ns)}
    return {**_map_faults(tables, clipped), "run": run}


def _faults_with_records(
    tables: Tables, history: History
) -> Iterator[tuple[Tables, FaultRecord | None]]:
    """Yield each fault of the scenario with its record in ``history``, if the run got that far."""
    ordered = sorted(faults_of(tables), key=lambda fault: parse_duration_ns(fault["at"]))
    records = {record.number: record for record in history.faults}
    return ((fault, records.get(number)) for number, fault in enumerate(ordered, 1))


def fault_end_ns(fault: Tables) -> int:
    """Return the end time of a fault, or its start time if it has no duration."""
    return parse_duration_ns(fault["at"]) + parse_duration_ns(fault.get("for", "0s"))


def scenarios_with_merged_faults(tables: Tables) -> Iterator[Tables]:
    """Yield copies of the scenario, each with two faults merged that differ only in timing."""
    for one, other in combinations(faults_of(tables), 2):
        if "for" not in one or "after" in one or _without_timing(one) != _without_timing(other):
            continue
        at_ns = min(parse_duration_ns(fault["at"]) for fault in (one, other))
        until_ns = max(fault_end_ns(fault) for fault in (one, other))
        longer = with_fault_timing(
            tables, one, at=duration_text(at_ns), **{"for": duration_text(until_ns - at_ns)}
        )
        yield with_faults(longer, [fault for fault in faults_of(longer) if fault is not other])


def scenarios_with_simpler_fault_timing(tables: Tables, fault: Tables) -> Iterator[Tables]:
    """Yield copies of the scenario in which ``fault`` is shorter or has rounder times.

    Shorter durations come before rounded times, and larger changes before smaller ones.
    """
    length_ns = parse_duration_ns(fault.get("for", "0s"))
    for divisor in (8, 2):
        if length_ns // divisor >= MILLISECOND_NS:
            shorter_ns = length_ns // divisor // MILLISECOND_NS * MILLISECOND_NS
            yield with_fault_timing(tables, fault, **{"for": duration_text(shorter_ns)})
    for tick_ns in (100 * MILLISECOND_NS, 10 * MILLISECOND_NS):
        rounder = {
            name: _floor_duration(fault[name], tick_ns) for name in TIMING_KEYS if name in fault
        }
        if rounder.get("for") != "0s" and any(fault[name] != rounder[name] for name in rounder):
            yield with_fault_timing(tables, fault, **rounder)


def without_simulation_setting(tables: Tables, table: str, key: str | None = None) -> Tables:
    """Return the scenario without one ``[simulation]`` table, or without one key of that table."""
    changed = deepcopy(tables)
    if key is None:
        changed["simulation"].pop(table)
    else:
        changed["simulation"][table].pop(key)
    return changed


def without_backend_settings(tables: Tables, family: Family, keys: Sequence[str]) -> Tables:
    """Return the scenario with the default values for the settings ``keys`` of one side."""
    changed = deepcopy(tables)
    for settings in changed[family.value].values():
        for key in keys:
            settings.pop(key, None)
    return changed


def split_evenly(parts: Sequence[T], pieces: int) -> list[Sequence[T]]:
    """Split ``parts`` into at most ``pieces`` non-empty slices of about equal length."""
    bounds = [round(number * len(parts) / pieces) for number in range(pieces + 1)]
    return [parts[low:high] for low, high in pairwise(bounds) if low < high]


def _map_faults(tables: Tables, change: Callable[[Tables], Tables | None]) -> Tables:
    changed = map(change, tables.get("fault", ()))
    return {**tables, "fault": [fault for fault in changed if fault is not None]}


def _without_timing(fault: Tables) -> Tables:
    return {key: value for key, value in fault.items() if key not in TIMING_KEYS}


def _floor_duration(duration: str, tick_ns: int) -> str:
    return duration_text(parse_duration_ns(duration) // tick_ns * tick_ns)


TICKS_NS = (10_000_000, 1_000_000, 100_000)  # times of operations are rounded to these
MARGIN_NS = 200 * MILLISECOND_NS  # load after the last event
SETTLE_NS = 2_000 * MILLISECOND_NS
SAMPLE_SEEDS = 12
TRIES_MIN, TRIES_MAX = 3, 40
SIMULATIONS_MAX = 3_000
RATE_MIN = 10.0  # operations per second
EMPTY_TRIES_FACTOR = 4
FAULT_TRIES_FACTOR = 4  # multiplies the tries: faults are few, and readers have to understand them
PartsOf: TypeAlias = Callable[[Tables], list[Tables]]
WithParts: TypeAlias = Callable[[Tables, list[Tables]], Tables]


@dataclass(frozen=True, slots=True)
class ShrunkFailure:
    """A failure reduced to a minimal scenario.

    ``tables`` is an ordinary scenario, which reproduces the failure with the seed that it contains.
    """

    tables: Tables
    name: str
    family: Family
    failure: Failure
    faults: int
    operations: int
    simulations: int  # tried in all
    timeline: tuple[str, ...]
    interrupted: bool  # stopped early, so it may not be minimal

    def toml(self) -> str:
        headline = f"{self.failure.check} is violated ({self.family.adjective} cluster, simulated)."
        return to_toml(self.tables, "\n".join((headline, "", *self.timeline)))


ShrinkProgress = Callable[[int, int, int], None]  # (simulations, faults left, operations left)


def shrink_seed(
    raw: Mapping[str, Any],
    name: str,
    seed: Seed,
    family: Family,
    *,
    enough: tuple[int, int] | None = None,
    progress: ShrinkProgress | None = None,
    expect: Sequence[Tables] = (),
) -> ShrunkFailure | None:
    """Reduce the scenario of a failing seed to a minimal one; return None if the seed passes.

    The search stops early on KeyboardInterrupt, and returns the smallest scenario found so far. It
    also stops once the scenario is within ``enough``, a pair of (maximum faults, maximum
    operations). ``expect`` is as in ``run_seeds``.
    """
    tables = draw_scenario(raw, name, seed, family) | ({"expect": [*expect]} if expect else {})
    simulated, failure = _simulate_and_check(tables, name, family)
    if failure is None:
        return None
    search = _ScenarioShrinker(name, family, failure, deepcopy(tables), enough, progress)
    interrupted = False
    try:
        search.run(simulated.history)
    except _StopShrinking:
        pass
    except KeyboardInterrupt:
        interrupted = True
    best = search.best
    simulated, final_failure = _simulate_and_check(best, name, family)
    assert final_failure is not None, "a failure is reproducible from its seed"
    if not final_failure.in_flight and final_failure.check in known_checks():
        # So that the file's exit code shows the failure.
        best = {**best, "expect": [{"side": family.value, "check": final_failure.check}]}
    return ShrunkFailure(
        tables=best,
        name=name,
        family=family,
        failure=final_failure,
        faults=len(faults_of(best)),
        operations=len(best["workload"].get("operation", ())) or len(simulated.history.operations),
        simulations=search.simulations,
        timeline=tuple(format_timeline(simulated.history, final_failure)),
        interrupted=interrupted,
    )


class _StopShrinking(Exception):
    pass


@dataclass(slots=True)
class _ScenarioShrinker:
    name: str
    family: Family
    failure: Failure
    best: Tables  # the smallest scenario found
    enough: tuple[int, int] | None
    progress: ShrinkProgress | None
    tries: int = TRIES_MAX  # seeds for each candidate, fewer if the failure is frequent
    load_only: bool = False
    rate_minimised: bool = False  # operations can't be listed, and their rate is already minimised
    simulations: int = 0

    def run(self, history: History) -> None:
        """Shrink the failing scenario, and store the smallest one that still fails in ``best``.

        Large groups of faults and operations are removed first, then single ones.
        """
        failed_ns = self.failure.time_ns
        # A failure under load needs no healing, settling and reading back.
        self.load_only = self.failure.in_flight and (failed_ns or 0) <= history.load_end_ns
        is_triggered = any("after" in fault for fault in faults_of(self.best))
        if is_triggered:
            history = self._remove_faults_with_the_same_seed(history)
        self._accept_if_failing(with_resolved_targets(self.best, history))
        self._make_workload_explicit(history)
        if is_triggered and self._has_explicit_workload:
            self.tries = 1
            self._delta_debug(operations_of, with_operations)
        self._calibrate_seeds_per_candidate()
        self._shorten_load()
        self._shorten_settling()
        self._delta_debug(faults_of, with_faults)
        if self._has_explicit_workload:
            self._reduce_to_one_key()
            self._delta_debug(operations_of, with_operations)
        self._shorten_load()
        self._simplify_environment()
        self._remove_knobs(self._drawn_knobs())
        self._merge_faults()
        self._remove_single_parts(faults_of, with_faults, FAULT_TRIES_FACTOR)
        if self._has_explicit_workload:
            self._remove_single_parts(operations_of, with_operations)
        self._shorten_load()
        self._round_times()

    def _remove_faults_with_the_same_seed(self, history: History) -> History:
        """Remove what the failing run does not need, one try each; return the new history.

        A seed has dozens of triggered faults and its failure may be rare, so trying further seeds
        for each candidate would take minutes.
        """
        self.tries = 1
        self._accept_if_failing(without_unfired_triggers(self.best, history))
        if self.load_only:
            failed_ns = (self.failure.time_ns or 0) - history.load_start_ns
            end_ns = max(0, failed_ns) // MILLISECOND_NS * MILLISECOND_NS + MARGIN_NS
            if end_ns < parse_duration_ns(self.best["run"]["duration"]):
                self._accept_if_failing(with_load_until(self.best, end_ns))
        self._delta_debug(faults_of, with_faults)
        self.tries = TRIES_MAX
        simulated, failure = _simulate_and_check(self.best, self.name, self.family)
        self.failure = failure or self.failure
        return simulated.history

    def _calibrate_seeds_per_candidate(self) -> None:
        """Choose how many seeds to try per candidate scenario, from the current failure rate.

        The number is three times the mean number of seeds needed for one failure. A candidate with
        the same failure rate is therefore wrongly rejected once in twenty times.
        """
        failed = sum(self._reproduces_failure(self.best, seed) for seed in range(SAMPLE_SEEDS))
        wanted = -(-3 * SAMPLE_SEEDS // max(failed, 1))
        self.tries = min(max(wanted, TRIES_MIN), TRIES_MAX)

    @property
    def _has_explicit_workload(self) -> bool:
        return bool(self.best["workload"].get("kind") == "explicit")

    def _accept_if_failing(self, candidate: Tables, times: int = 1) -> bool:
        """If ``candidate`` fails the same check, keep it as the best scenario and return True.

        Up to ``times * self.tries`` seeds are tried.
        """
        seed = self.best["run"]["seed"]
        for trial_seed in range(seed, seed + times * self.tries):
            if self._reproduces_failure(candidate, trial_seed):
                self.best = {**candidate, "run": {**candidate["run"], "seed": trial_seed}}
                faults, operations = len(faults_of(candidate)), len(operations_of(candidate))
                if self.progress is not None:
                    self.progress(self.simulations, faults, operations)
                if self._is_small_enough(faults, operations):
                    raise _StopShrinking
                return True
        return False

    def _is_small_enough(self, faults: int, operations: int) -> bool:
        if self.enough is None or not (self._has_explicit_workload or self.rate_minimised):
            return False
        return faults <= self.enough[0] and operations <= self.enough[1]

    def _reproduces_failure(self, tables: Tables, seed: int) -> bool:
        if self.simulations >= SIMULATIONS_MAX:
            raise _StopShrinking
        self.simulations += 1
        tables = {**tables, "run": {**tables["run"], "seed": seed}}
        try:
            _, failure = _simulate_and_check(
                tables, self.name, self.family, load_only=self.load_only
            )
        except ConfigError:
            return False  # the scenario needs the removed part to be valid
        return failure is not None and failure.check == self.failure.check

    def _make_workload_explicit(self, history: History) -> None:
        """Try to replace the generated workload with an explicit list of the recorded operations.

        If the time of the failure is known, operations that started later are omitted.
        """
        failed_ns = self.failure.time_ns
        operations = [
            operation_as_table(operation, history.load_start_ns)
            for operation in sorted(history.operations, key=lambda operation: operation.index)
            if operation.phase is not Phase.FINAL
            and not operation.is_preload
            and (failed_ns is None or operation.invoke_ns <= failed_ns)
        ]
        # The sort is stable, so it keeps each client's order.
        operations.sort(key=lambda operation: parse_duration_ns(operation["at"]))
        candidate = deepcopy(self.best)
        workload = candidate["workload"]
        for key in ("mix", "keys", "arrival", "value_bytes", "update", "transactions"):
            workload.pop(key, None)
        # The retries are among the listed operations.
        workload.pop("conflict_retries", None)
        workload["kind"] = "explicit"
        # Exact times repeat the run exactly. Rounder times may too, and are easier to read.
        if not self._accept_if_failing(with_operations(candidate, operations)):
            self._lower_request_rate()

    def _lower_request_rate(self) -> None:
        """Halve the rate while the scenario fails; for operations that cannot be listed."""
        arrival = self.best["workload"]["arrival"]
        rate = parse_rate(arrival["rate"]) if "rate" in arrival else 0.0
        while rate > RATE_MIN:
            candidate = deepcopy(self.best)
            rate /= 2
            candidate["workload"]["arrival"]["rate"] = rate_text(rate)
            if not self._accept_if_failing(candidate):
                break
        self.rate_minimised = True

    def _reduce_to_one_key(self) -> None:
        operations = operations_of(self.best)
        for key in sorted({operation["key"] for operation in operations}):
            kept = [operation for operation in operations if operation["key"] == key]
            if self._accept_if_failing(with_operations(self.best, kept)):
                return

    def _delta_debug(self, parts_of: PartsOf, with_parts: WithParts) -> None:
        """Remove faults or operations in shrinking groups while the scenario fails (ddmin)."""
        # Removing all parts is cheap to try, and saves the whole search if it works.
        if self._accept_if_failing(with_parts(self.best, []), times=EMPTY_TRIES_FACTOR):
            return
        pieces = 2
        while (parts := parts_of(self.best)) and pieces <= len(parts):
            for piece in split_evenly(parts, pieces):
                rest = [part for part in parts if not any(part is removed for removed in piece)]
                if rest and self._accept_if_failing(with_parts(self.best, rest)):
                    pieces = max(pieces - 1, 2)
                    break
            else:
                pieces = len(parts) if len(parts) // 2 < pieces < len(parts) else pieces * 2

    def _remove_single_parts(
        self, parts_of: PartsOf, with_parts: WithParts, times: int = 1
    ) -> None:
        """Remove faults or operations one at a time, last first, while the scenario still fails."""
        position = len(parts_of(self.best)) - 1
        while position >= 0:
            parts = parts_of(self.best)
            position = min(position, len(parts) - 1)
            rest = [*parts[:position], *parts[position + 1 :]]
            if self._accept_if_failing(with_parts(self.best, rest), times):
                position = len(rest)
            position -= 1

    def _merge_faults(self) -> None:
        """Merge pairs of similar faults into one for as long as the scenario still fails."""
        while any(
            self._accept_if_failing(candidate, FAULT_TRIES_FACTOR)
            for candidate in scenarios_with_merged_faults(self.best)
        ):
            pass

    def _round_times(self) -> None:
        """Shorten the faults and round all times for readability, if the scenario still fails."""
        for position in range(len(faults_of(self.best))):
            has_changed = True
            while has_changed:
                fault = faults_of(self.best)[position]
                candidates = scenarios_with_simpler_fault_timing(self.best, fault)
                has_changed = any(map(self._accept_if_failing, candidates))
        for tick_ns in TICKS_NS:
            rounder = round_operation_times(operations_of(self.best), tick_ns)
            if rounder == operations_of(self.best):
                break
            if self._accept_if_failing(with_operations(self.best, rounder)):
                break
        self._shorten_load()

    def _simplify_environment(self) -> None:
        """Try the scenario with the default network, clocks, disks and restarts, and on 3 nodes."""
        simulation = self.best.get("simulation", {})
        for table in ("network", "clock", "disk", "processor"):
            if simulation.get(table):
                self._accept_if_failing(without_simulation_setting(self.best, table))
        for kind in ("loss", "duplicate", "reorder"):
            if self.best.get("simulation", {}).get("network", {}).get(kind):
                self._accept_if_failing(without_simulation_setting(self.best, "network", kind))
        if "disk_loss" in self.best.get("simulation", {}).get("checks", {}):
            self._accept_if_failing(without_simulation_setting(self.best, "checks", "disk_loss"))
        if self.best["cluster"].get("nodes", 5) > 3:
            candidate = deepcopy(self.best)
            candidate["cluster"]["nodes"] = 3
            self._accept_if_failing(candidate)

    def _drawn_knobs(self) -> list[str]:
        choice = read_scenario(self.best, self.name, self.name).plan.backends[self.family]
        knobs, drawn = knob_names(type(choice.settings)), []
        for settings in self.best.get(self.family.value, {}).values():
            drawn += [key for key in settings if key in knobs]
        return drawn

    def _remove_knobs(self, knobs: Sequence[str]) -> None:
        """Remove those of ``knobs`` that the failure does not need, by bisection."""
        if not knobs:
            return
        candidate = without_backend_settings(self.best, self.family, knobs)
        if not self._accept_if_failing(candidate) and len(knobs) > 1:
            for half in split_evenly(knobs, 2):
                self._remove_knobs(half)

    def _shorten_settling(self) -> None:
        """Shorten the cluster's settling time after the workload, if the scenario still fails."""
        if not self.failure.in_flight:
            candidate = deepcopy(self.best)
            candidate["run"]["settle"] = duration_text(SETTLE_NS)
            self._accept_if_failing(candidate)

    def _shorten_load(self) -> None:
        """End the workload soon after the last fault or operation, if the scenario still fails."""
        candidate = deepcopy(self.best)
        ends_ns = [MARGIN_NS, *(fault_end_ns(fault) for fault in faults_of(candidate))]
        ends_ns += [parse_duration_ns(operation["at"]) for operation in operations_of(candidate)]
        load_ns = max(ends_ns) // MILLISECOND_NS * MILLISECOND_NS + MARGIN_NS
        if load_ns < parse_duration_ns(candidate["run"].get("duration", "10s")):
            candidate["run"]["duration"] = duration_text(load_ns)
            self._accept_if_failing(candidate)


def _simulate_and_check(
    tables: Mapping[str, Any], name: str, family: Family, *, load_only: bool = False
) -> tuple[SimulationResult, Failure | None]:
    plan = read_scenario(tables, name, name).plan
    simulated = simulate(plan, family, load_only=load_only)
    if simulated.history.interrupted:
        raise KeyboardInterrupt
    if load_only and simulated.broken is None:
        return simulated, None
    return simulated, find_failure(simulated, plan.expectations)
