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
from replication.fuzz.seeds import Failure, Seed, Tables, draw_scenario, judge
from replication.fuzz.timeline import story
from replication.history import History, Operation, Phase
from replication.plan.scenario import read_scenario
from replication.plan.units import duration_ns, duration_text, rate_per_s, rate_text, to_toml
from replication.protocol import MILLISECOND_NS, Family
from replication.simulation.execute import Simulated, simulate

WHEN = ("at", "for")  # two faults that can be merged differ only in these
T = TypeVar("T")


def listed(operation: Operation, start_ns: int) -> Tables:
    """Return an operation as an explicit workload lists it, at its intended time."""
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
    """Return the scenario with these operations instead of its workload."""
    changed = deepcopy({**tables, "workload": {**tables["workload"], "operation": []}})
    changed["workload"]["operation"] = operations
    return changed


def at_whole(operations: Sequence[Tables], tick_ns: int) -> list[Tables]:
    """Return the operations with times rounded to whole ticks."""
    return [{**operation, "at": _floor(operation["at"], tick_ns)} for operation in operations]


def faults_of(tables: Mapping[str, Any]) -> list[Tables]:
    return [*tables.get("fault", ())]


def with_faults(tables: Tables, faults: list[Tables]) -> Tables:
    """Return the scenario with only these of its faults."""
    kept = {id(fault) for fault in faults}
    return _map_faults(tables, lambda fault: fault if id(fault) in kept else None)


def with_changed(tables: Tables, fault: Tables, **changes: str) -> Tables:
    """Return the scenario with another time or duration of one fault."""
    return _map_faults(tables, lambda other: {**other, **changes} if other is fault else other)


def with_nodes_named(tables: Tables, history: History) -> Tables:
    """Return the scenario with "leader" targets replaced by this history's nodes and times.

    The faults then depend neither on which node leads nor on the other side's run.
    """
    ordered = sorted(tables.get("fault", ()), key=lambda fault: duration_ns(fault["at"]))
    records = {record.number: record for record in history.faults}
    named: dict[int, Tables] = {}
    for number, fault in enumerate(ordered, 1):
        record = records.get(number)
        if fault.get("target") != "leader" or record is None or record.injected_ns is None:
            continue
        at_ns = record.injected_ns - history.load_start_ns
        named[id(fault)] = {**fault, "at": duration_text(at_ns), "target": record.nodes[0]}
        if "for" in fault:
            named[id(fault)]["for"] = duration_text(end_ns(fault) - at_ns)
    return _map_faults(tables, lambda fault: named.get(id(fault), fault))


def end_ns(fault: Tables) -> int:
    """Return when a fault ends, or when it begins if it has no duration."""
    return duration_ns(fault["at"]) + duration_ns(fault.get("for", "0s"))


def merged(tables: Tables) -> Iterator[Tables]:
    """Yield the scenario with one fault less: two of the same kind and target become one."""
    for one, other in combinations(faults_of(tables), 2):
        if "for" not in one or _what(one) != _what(other):
            continue
        at_ns = min(duration_ns(fault["at"]) for fault in (one, other))
        until_ns = max(end_ns(fault) for fault in (one, other))
        longer = with_changed(
            tables, one, at=duration_text(at_ns), **{"for": duration_text(until_ns - at_ns)}
        )
        yield with_faults(longer, [fault for fault in faults_of(longer) if fault is not other])


def tidied(tables: Tables, fault: Tables) -> Iterator[Tables]:
    """Yield the scenario with a shorter fault, then with rounder times; largest change first."""
    length_ns = duration_ns(fault.get("for", "0s"))
    for divisor in (8, 2):
        if length_ns // divisor >= MILLISECOND_NS:
            shorter_ns = length_ns // divisor // MILLISECOND_NS * MILLISECOND_NS
            yield with_changed(tables, fault, **{"for": duration_text(shorter_ns)})
    for tick_ns in (100 * MILLISECOND_NS, 10 * MILLISECOND_NS):
        rounder = {name: _floor(fault[name], tick_ns) for name in WHEN if name in fault}
        if rounder.get("for") != "0s" and any(fault[name] != rounder[name] for name in rounder):
            yield with_changed(tables, fault, **rounder)


def without(tables: Tables, table: str, key: str | None = None) -> Tables:
    """Return the scenario without one ``[simulation]`` table, or without one key of that table."""
    changed = deepcopy(tables)
    if key is None:
        changed["simulation"].pop(table)
    else:
        changed["simulation"][table].pop(key)
    return changed


def split(parts: Sequence[T], pieces: int) -> list[Sequence[T]]:
    """Return the parts in this many pieces of about the same size, none of them empty."""
    bounds = [round(number * len(parts) / pieces) for number in range(pieces + 1)]
    return [parts[low:high] for low, high in pairwise(bounds) if low < high]


def _map_faults(tables: Tables, change: Callable[[Tables], Tables | None]) -> Tables:
    changed = map(change, tables.get("fault", ()))
    return {**tables, "fault": [fault for fault in changed if fault is not None]}


def _what(fault: Tables) -> Tables:
    return {key: value for key, value in fault.items() if key not in WHEN}


def _floor(duration: str, tick_ns: int) -> str:
    return duration_text(duration_ns(duration) // tick_ns * tick_ns)


TICKS_NS = (10_000_000, 1_000_000, 100_000)  # times of operations are rounded to these
MARGIN_NS = 200 * MILLISECOND_NS  # load after the last event
SETTLE_NS = 2_000 * MILLISECOND_NS
SAMPLE_SEEDS = 12
TRIES_MIN, TRIES_MAX = 3, 40
SIMULATIONS_MAX = 3_000
RATE_MIN = 10.0  # operations per second
EMPTY_TIMES = 4
FAULT_TIMES = 4  # multiplies the tries: faults are few, and readers have to understand them
PartsOf: TypeAlias = Callable[[Tables], list[Tables]]
WithParts: TypeAlias = Callable[[Tables, list[Tables]], Tables]


@dataclass(frozen=True, slots=True)
class Shrunk:
    """A shrunk failure. ``tables`` is an ordinary scenario that fails with its own seed."""

    tables: Tables
    name: str
    family: Family
    failure: Failure
    faults: int
    operations: int
    simulations: int  # tried in all
    story: tuple[str, ...]
    interrupted: bool  # stopped early, so it may not be minimal

    def toml(self) -> str:
        comment = "\n".join(
            (
                f"{self.failure.check} is violated ({self.family.value} side, simulated).",
                "",
                *self.story,
            )
        )
        return to_toml(self.tables, comment)


Progress = Callable[[int, int, int], None]  # (simulations, faults left, operations left)


def shrink_seed(
    raw: Mapping[str, Any],
    name: str,
    seed: Seed,
    family: Family,
    *,
    enough: tuple[int, int] | None = None,
    progress: Progress | None = None,
) -> Shrunk | None:
    """Shrink the failure of one seed of a swarm; return None if the seed does not fail.

    The search returns the smallest scenario so far on KeyboardInterrupt, or as soon as it has at
    most ``enough`` (faults, operations).
    """
    tables = draw_scenario(raw, name, seed)
    simulated, failure = _simulate(tables, name, family)
    if failure is None:
        return None
    search = _Search(name, family, failure, deepcopy(tables), enough, progress)
    interrupted = False
    try:
        search.run(simulated.history)
    except _Done:
        pass
    except KeyboardInterrupt:
        interrupted = True
    best = search.best
    simulated, final_failure = _simulate(best, name, family)
    assert final_failure is not None, "a failure is reproducible from its seed"
    if not final_failure.in_flight and final_failure.check in known_checks():
        # So that the file's exit code shows the failure.
        best = {**best, "expect": [{"side": family.value, "check": final_failure.check}]}
    return Shrunk(
        tables=best,
        name=name,
        family=family,
        failure=final_failure,
        faults=len(faults_of(best)),
        operations=len(best["workload"].get("operation", ())) or len(simulated.history.operations),
        simulations=search.simulations,
        story=tuple(story(simulated.history, final_failure)),
        interrupted=interrupted,
    )


class _Done(Exception):
    pass


@dataclass(slots=True)
class _Search:
    name: str
    family: Family
    failure: Failure
    best: Tables  # the smallest scenario found
    enough: tuple[int, int] | None
    progress: Progress | None
    tries: int = TRIES_MAX  # seeds for each candidate, fewer if the failure is frequent
    load_only: bool = False
    calm: bool = False  # operations can't be listed, and their rate is already minimised
    simulations: int = 0

    def run(self, history: History) -> None:
        """Leave the smallest scenario found in ``best``.

        First remove large pieces, then single parts.
        """
        failed_ns = self.failure.time_ns
        # A failure under load needs no healing, settling and reading back.
        self.load_only = self.failure.in_flight and (failed_ns or 0) <= history.load_end_ns
        self._accept(with_nodes_named(self.best, history))
        self._list_operations(history)
        self._shorten()
        self._be_impatient()
        self._reduce(faults_of, with_faults)
        if self._listed:
            self._only_one_key()
            self._reduce(operations_of, with_operations)
        self._shorten()
        self._simplify()
        self._merge()
        self._one_by_one(faults_of, with_faults, FAULT_TIMES)
        if self._listed:
            self._one_by_one(operations_of, with_operations)
        self._shorten()
        self._tidy()

    def _fix_tries(self) -> None:
        """Set how many seeds a candidate gets, by how often the best scenario fails.

        It is three times the mean number of tries per failure, so a candidate with the same failure
        rate is missed once in twenty times.
        """
        failed = sum(self._fails(self.best, seed) for seed in range(SAMPLE_SEEDS))
        wanted = -(-3 * SAMPLE_SEEDS // max(failed, 1))
        self.tries = min(max(wanted, TRIES_MIN), TRIES_MAX)

    @property
    def _listed(self) -> bool:
        return bool(self.best["workload"].get("kind") == "explicit")

    def _accept(self, candidate: Tables, times: int = 1) -> bool:
        """Keep the candidate if it fails in the same way with one of its seeds."""
        seed = self.best["run"]["seed"]
        for trial_seed in range(seed, seed + times * self.tries):
            if self._fails(candidate, trial_seed):
                self.best = {**candidate, "run": {**candidate["run"], "seed": trial_seed}}
                faults, operations = len(faults_of(candidate)), len(operations_of(candidate))
                if self.progress is not None:
                    self.progress(self.simulations, faults, operations)
                if (self._listed or self.calm) and self._is_enough(faults, operations):
                    raise _Done
                return True
        return False

    def _is_enough(self, faults: int, operations: int) -> bool:
        enough = self.enough
        return enough is not None and faults <= enough[0] and operations <= enough[1]

    def _fails(self, tables: Tables, seed: int) -> bool:
        if self.simulations >= SIMULATIONS_MAX:
            raise _Done
        self.simulations += 1
        tables = {**tables, "run": {**tables["run"], "seed": seed}}
        try:
            _, failure = _simulate(tables, self.name, self.family, load_only=self.load_only)
        except ConfigError:
            return False  # the scenario needs the removed part to be valid
        return failure is not None and failure.check == self.failure.check

    def _list_operations(self, history: History) -> None:
        """List the operations of the clients, up to the failure if its time is known."""
        failed_ns = self.failure.time_ns
        operations = [
            listed(operation, history.load_start_ns)
            for operation in sorted(history.operations, key=lambda operation: operation.index)
            if operation.phase is not Phase.FINAL
            and not operation.is_preload
            and (failed_ns is None or operation.invoke_ns <= failed_ns)
        ]
        # The sort is stable, so it keeps each client's order.
        operations.sort(key=lambda operation: duration_ns(operation["at"]))
        candidate = deepcopy(self.best)
        workload = candidate["workload"]
        for key in ("mix", "keys", "arrival", "value_bytes", "update"):
            workload.pop(key, None)
        workload["kind"] = "explicit"
        # Exact times repeat the run exactly. Rounder times may too, and are easier to read.
        if not self._accept(with_operations(candidate, operations)):
            self._calm_down()
        self._fix_tries()

    def _calm_down(self) -> None:
        """Lower the request rate when operations can't be listed, as in transactions."""
        while (rate := rate_per_s(self.best["workload"]["arrival"]["rate"])) > RATE_MIN:
            candidate = deepcopy(self.best)
            candidate["workload"]["arrival"]["rate"] = rate_text(rate / 2)
            if not self._accept(candidate):
                break
        self.calm = True

    def _only_one_key(self) -> None:
        operations = operations_of(self.best)
        for key in sorted({operation["key"] for operation in operations}):
            kept = [operation for operation in operations if operation["key"] == key]
            if self._accept(with_operations(self.best, kept)):
                return

    def _reduce(self, parts_of: PartsOf, with_parts: WithParts) -> None:
        """Remove parts, in ever smaller pieces, until all that are left are needed (ddmin)."""
        # Removing all parts is cheap to try, and saves the whole search if it works.
        if self._accept(with_parts(self.best, []), times=EMPTY_TIMES):
            return
        pieces = 2
        while (parts := parts_of(self.best)) and pieces <= len(parts):
            for piece in split(parts, pieces):
                rest = [part for part in parts if not any(part is removed for removed in piece)]
                if rest and self._accept(with_parts(self.best, rest)):
                    pieces = max(pieces - 1, 2)
                    break
            else:
                pieces = len(parts) if len(parts) // 2 < pieces < len(parts) else pieces * 2

    def _one_by_one(self, parts_of: PartsOf, with_parts: WithParts, times: int = 1) -> None:
        """Remove single parts, the last first, until all that are left are needed."""
        position = len(parts_of(self.best)) - 1
        while position >= 0:
            parts = parts_of(self.best)
            position = min(position, len(parts) - 1)
            rest = [*parts[:position], *parts[position + 1 :]]
            if self._accept(with_parts(self.best, rest), times):
                position = len(rest)
            position -= 1

    def _merge(self) -> None:
        """Merge pairs of similar faults as long as possible."""
        while any(self._accept(candidate, FAULT_TIMES) for candidate in merged(self.best)):
            pass

    def _tidy(self) -> None:
        """Make the faults short and all times round, for readers."""
        for position in range(len(faults_of(self.best))):
            while any(map(self._accept, tidied(self.best, faults_of(self.best)[position]))):
                pass
        for tick_ns in TICKS_NS:
            rounder = at_whole(operations_of(self.best), tick_ns)
            if rounder == operations_of(self.best):
                break
            if self._accept(with_operations(self.best, rounder)):
                break
        self._shorten()

    def _simplify(self) -> None:
        """Try without each simulated network, clock, disk and CPU setting, and with fewer nodes."""
        simulation = self.best.get("simulation", {})
        for table in ("network", "clock", "disk", "processor"):
            if simulation.get(table):
                self._accept(without(self.best, table))
        for kind in ("loss", "duplicate", "reorder"):
            if self.best.get("simulation", {}).get("network", {}).get(kind):
                self._accept(without(self.best, "network", kind))
        if self.best["cluster"].get("nodes", 5) > 3:
            candidate = deepcopy(self.best)
            candidate["cluster"]["nodes"] = 3
            self._accept(candidate)

    def _be_impatient(self) -> None:
        """Try a shorter settling time."""
        if not self.failure.in_flight:
            candidate = deepcopy(self.best)
            candidate["run"]["settle"] = duration_text(SETTLE_NS)
            self._accept(candidate)

    def _shorten(self) -> None:
        """End the load soon after the last event."""
        candidate = deepcopy(self.best)
        ends_ns = [MARGIN_NS, *(end_ns(fault) for fault in faults_of(candidate))]
        ends_ns += [duration_ns(operation["at"]) for operation in operations_of(candidate)]
        load_ns = max(ends_ns) // MILLISECOND_NS * MILLISECOND_NS + MARGIN_NS
        if load_ns < duration_ns(candidate["run"].get("duration", "10s")):
            candidate["run"]["duration"] = duration_text(load_ns)
            self._accept(candidate)


def _simulate(
    tables: Mapping[str, Any], name: str, family: Family, *, load_only: bool = False
) -> tuple[Simulated, Failure | None]:
    plan = read_scenario(tables, name, name).plan
    simulated = simulate(plan, family, load_only=load_only)
    if simulated.history.interrupted:
        raise KeyboardInterrupt
    if load_only and simulated.broken is None:
        return simulated, None
    return simulated, judge(simulated)
