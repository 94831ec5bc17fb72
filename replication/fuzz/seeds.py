"""Generates a random scenario from a seed, simulates it on one cluster, and checks the result.

The scenario stays within the limits of the ``[swarm]`` table. The simulation first injects faults
under load, and checks the protocol's invariants at every step. Then it heals all faults. After that
the cluster must serve requests again, every key must be readable, and the backend must have met its
guarantees. ``shrinking`` minimises a failing seed.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from random import Random
from typing import Any, TypeAlias, get_args

import msgspec

from replication.analysis.analyse import run_checks
from replication.analysis.checks.durability import lost_writes
from replication.analysis.findings import Verdict
from replication.analysis.view import View
from replication.backends.registry import load_backend
from replication.batch.workers import Workers, open_workers, submit_in_order
from replication.errors import ConfigError
from replication.fuzz.coverage import CoverageItem, ExchangeCoverage, measure_coverage
from replication.history import Outcome, Phase
from replication.plan.placement import uses_per_region_placement
from replication.plan.plan import Plan
from replication.plan.problems import Problems
from replication.plan.scenario import read_scenario
from replication.plan.schema import (
    Choices,
    ScenarioDocument,
    SwarmMachineKind,
    SwarmTable,
    normalize_level_name,
)
from replication.plan.units import duration_text, parse_duration_ns
from replication.plan.validation import read_document
from replication.plan.workload import named_rng
from replication.protocol import MILLISECOND_NS, Family, level_name
from replication.simulation.execute import SimulationResult, simulate

Tables = dict[str, Any]
Seed: TypeAlias = int | str  # "7+301" is variation 301 of seed 7, and "7+301+355" one of that
Task = tuple[Seed, Family]  # a seed, and the side to try it on

JOINS_MAX = 2
LEAVES_MAX = 1  # leaves two of three members
REPLACE = "replace"
REPLACED_FRACTION = 0.25  # fraction of seeds that replace a node; only one, since its disk is lost
CHANGES_MAX = {"join": JOINS_MAX, "leave": LEAVES_MAX}
MEMBERSHIP_KINDS = ("join", "leave", REPLACE)
MOMENTARY_KINDS = ("restart", "transfer", "join", "leave")
WIPE_GAP_NS = 500 * MILLISECOND_NS  # between wipes: a wiped node first has to get its data back
MOVED_FRACTION = 0.3  # fraction of the faults that a variation moves to another time
RUN_SEED_MAX = 2**31  # upper bound of a variation's run seed


def draw_scenario(raw: Mapping[str, Any], name: str, seed: Seed) -> Tables:
    """Generate the random scenario for ``seed``, within the ``[swarm]`` limits of scenario ``raw``.

    The result is an ordinary scenario as TOML tables, with explicit times. It can be written to a
    file, replayed by ``simulate`` and, where real machines allow it, run by ``compare``. Cluster,
    workload and faults use separate random streams, so a new kind of fault does not change the
    workload.

    Everything that ``[swarm]`` does not randomize (routes, consistency levels, backends, the mix of
    operations) is copied from ``raw``. With ``faults = [0, 0]``, the faults are copied too. Raises
    ConfigError if ``raw`` is invalid.
    """
    problems = Problems(name)
    document = read_document(raw, problems)
    problems.raise_if_any()
    if document.workload.kind == "explicit":
        message = 'an explicit list of operations cannot be fuzzed, expected "register"'
        raise ConfigError([f"{name}: workload.kind: {message}"])
    first, *variations = map(int, str(seed).split("+"))
    drawn = _draw_base_scenario(raw, document, first)
    for number in variations:
        _mutate_scenario(drawn, document.swarm, named_rng(first, "swarm", "vary", number))
    changes = [fault for fault in drawn["fault"] if fault["kind"] in MEMBERSHIP_KINDS]
    changes_members = changes or drawn["cluster"].get("spares")
    fixed = (load_backend(name).fixed_members for name in _backend_names(document))
    if changes_members and (any(fixed) or uses_per_region_placement(drawn)):
        drawn["fault"] = [fault for fault in drawn["fault"] if fault not in changes]
        drawn["cluster"].pop("spares", None)
    return {**drawn, "title": f"{raw.get('title', name)} (seed {seed})"}


def _draw_base_scenario(raw: Mapping[str, Any], document: ScenarioDocument, seed: int) -> Tables:
    limits = document.swarm
    cluster = named_rng(seed, "swarm", "cluster")
    whole_ns = _floor_to_ms(_random_int_between(cluster, limits.duration))
    nodes = limits.nodes[int(cluster.random() * len(limits.nodes))]
    drawn: Tables = {
        "question": raw.get("question", "Does anything break?"),
        "run": {**raw.get("run", {}), "warmup": "0s", "seed": seed},
        "cluster": {**raw.get("cluster", {}), "nodes": nodes},
        "workload": {
            **_draw_workload(raw, limits, named_rng(seed, "swarm", "workload")),
            **_choose_random_settings(
                limits.workload, named_rng(seed, "swarm", "workload", "choices")
            ),
        },
        "simulation": _draw_simulation_settings(
            raw,
            limits,
            *(named_rng(seed, "swarm", topic) for topic in ("room", "replay", "choices")),
        ),
        "fault": [] if limits.faults[1] else [*raw.get("fault", [])],
    }
    drawn["run"]["duration"] = duration_text(whole_ns)
    if limits.settle is not None:
        drawn["run"]["settle"] = duration_text(limits.settle)
    levels = drawn["workload"].get("consistency")
    if levels:
        drawn["workload"]["consistency"] = {
            family: _supported_levels(levels[family], getattr(document.cluster, family))
            for family in levels
        }
    for family in ("leader", "leaderless"):
        settings = _draw_backend_settings(
            raw, limits, family, named_rng(seed, "swarm", "settings", family)
        )
        if settings:
            drawn[family] = settings
    if not limits.faults[1]:
        return drawn
    spares = JOINS_MAX * ("join" in limits.fault_kinds)
    if spares:
        drawn["cluster"]["spares"] = spares
    _add_random_faults(drawn, limits, nodes, whole_ns, named_rng(seed, "swarm", "faults"))
    if REPLACE in limits.fault_kinds:
        _add_node_replacement(drawn, whole_ns, named_rng(seed, "swarm", REPLACE))
    return drawn


def _backend_names(document: ScenarioDocument) -> tuple[str, str]:
    return document.cluster.leader, document.cluster.leaderless


def _supported_levels(levels: Tables, backend: str) -> Tables:
    """Return the entries of ``levels`` whose consistency level ``backend`` supports.

    Unsupported levels are dropped so that a fuzzing scenario can run on any backend.
    """
    offered = {level_name(level) for level in load_backend(backend).consistencies}
    return {kind: level for kind, level in levels.items() if normalize_level_name(level) in offered}


def _random_int_between(rng: Random, bounds: list[int]) -> int:
    low, high = bounds
    return low + int(rng.random() * (high - low + 1))


def _floor_to_ms(duration_ns: int) -> int:
    return max(1, duration_ns // MILLISECOND_NS) * MILLISECOND_NS


def _format_whole_ms(duration_ns: float) -> str:
    return duration_text(_floor_to_ms(int(duration_ns)))


def _draw_workload(raw: Mapping[str, Any], limits: SwarmTable, rng: Random) -> Tables:
    low, high = limits.rate
    return {
        **raw.get("workload", {}),
        "clients": _random_int_between(rng, limits.clients),
        "keys": {"count": _random_int_between(rng, limits.keys)},
        "arrival": {"kind": "open", "rate": f"{round(low + rng.random() * (high - low))}/s"},
    }


def _draw_simulation_settings(
    raw: Mapping[str, Any], limits: SwarmTable, rng: Random, replays: Random, choices: Random
) -> Tables:
    """Generate a random ``[simulation]`` table with message loss, reordering, clock skew and more.

    Each disturbance is disabled in half of the seeds, so that runs without it are tested too.
    """
    given = raw.get("simulation", {})
    network = dict(given.get("network", {}))
    for kind, most, source in (
        ("loss", limits.loss, rng),
        ("duplicate", limits.duplicate, rng),
        ("reorder", limits.reorder, rng),
        ("replay", limits.replay, replays),  # own stream, so that old seeds stay the same
    ):
        wanted, amount = source.random() < 0.5, source.random()
        if wanted and most:
            network[kind] = round(most * amount, 4)
    clock = dict(given.get("clock", {}))
    if rng.random() < 0.5 and limits.clock_offset:
        clock["offset"] = _format_whole_ms(limits.clock_offset * rng.random())
    if rng.random() < 0.5 and limits.clock_drift_ppm:
        clock["drift_ppm"] = int(limits.clock_drift_ppm * rng.random())
    simulation = {**given, "network": network, "clock": clock}
    for table, offered in limits.simulation.items():
        simulation[table] = {
            **simulation.get(table, {}),
            **_choose_random_settings(offered, choices),
        }
    return simulation


def _draw_backend_settings(
    raw: Mapping[str, Any], limits: SwarmTable, family: str, rng: Random
) -> Tables:
    settings = {name: dict(table) for name, table in raw.get(family, {}).items()}
    for backend, choices in getattr(limits, family).items():
        settings[backend] = {**settings.get(backend, {}), **_choose_random_settings(choices, rng)}
    return settings


def _choose_random_settings(choices: Choices, rng: Random) -> Tables:
    return {key: values[int(rng.random() * len(values))] for key, values in choices.items()}


def _add_random_faults(
    drawn: Tables, limits: SwarmTable, nodes: int, run_duration_ns: int, rng: Random
) -> None:
    """Add random faults, within ``limits``, to the fault list of the scenario ``drawn``."""
    timed = [(parse_duration_ns(fault["at"]), fault) for fault in drawn["fault"]]
    wiped_until_ns = max(
        (
            at_ns + parse_duration_ns(fault["for"])
            for at_ns, fault in timed
            if fault["kind"] == "wipe"
        ),
        default=-WIPE_GAP_NS,
    )
    kinds = [kind for kind in limits.fault_kinds if kind != REPLACE]
    for _ in range(_random_int_between(rng, limits.faults) if kinds else 0):
        at_ns = _floor_to_ms(int(rng.random() * run_duration_ns * 0.9))
        length_ns = _floor_to_ms(_random_int_between(rng, limits.fault_length))
        until_ns = min(at_ns + length_ns, run_duration_ns)
        kind = kinds[int(rng.random() * len(kinds))]
        table: Tables = {"kind": kind, "at": _format_whole_ms(at_ns)}
        if kind not in MOMENTARY_KINDS:
            table["for"] = _format_whole_ms(until_ns - at_ns)
        if kind in get_args(SwarmMachineKind):
            table["target"] = f"n{1 + int(rng.random() * nodes)}"
            _draw_machine_fault(table, limits, rng)
        else:
            _draw_cluster_fault(table, limits, nodes, rng)
        if kind == "wipe":
            # Three replicas are not guaranteed to survive two wiped disks at once.
            if at_ns < wiped_until_ns + WIPE_GAP_NS:
                continue
            wiped_until_ns = max(wiped_until_ns, until_ns)
        changes = sum(fault["kind"] == kind for _, fault in timed)
        if changes == CHANGES_MAX.get(kind):
            continue
        timed.append((at_ns, table))
    if limits.one_node:
        node = f"n{1 + int(rng.random() * nodes)}"
        for _, table in timed:
            if "target" in table and table["kind"] != REPLACE:
                table["target"] = node
    drawn["fault"] = [table for _, table in sorted(timed, key=lambda entry: entry[0])]


def _add_node_replacement(drawn: Tables, run_duration_ns: int, rng: Random) -> None:
    """Randomly decide whether to add a fault that replaces a node to the scenario ``drawn``.

    The scenario's other faults stay unchanged.
    """
    wanted, moment, choice = rng.random(), rng.random(), rng.random()
    if wanted >= REPLACED_FRACTION and drawn["fault"]:
        return
    drawn["cluster"]["spares"] = drawn["cluster"].get("spares", 0) + 1
    target = "leader" if choice < 0.4 else "follower"
    at = _format_whole_ms(moment * run_duration_ns * 0.9)
    drawn["fault"].append({"kind": REPLACE, "at": at, "target": target})


def _mutate_scenario(drawn: Tables, limits: SwarmTable, rng: Random) -> None:
    """Mutate the scenario ``drawn`` in place: move some faults, add others, and reseed the run.

    The cluster, workload and settings stay the same, because they are usually the reason why a seed
    reached a rare state.
    """
    drawn["run"]["seed"] = int(rng.random() * RUN_SEED_MAX)
    if not limits.faults[1]:
        return
    if len(drawn["fault"]) > 2 * limits.faults[1]:
        drawn["fault"] = [fault for fault in drawn["fault"] if rng.random() < 0.5]
    whole_ns = parse_duration_ns(drawn["run"]["duration"])
    for fault in drawn["fault"]:
        moved, moment = rng.random() < MOVED_FRACTION, rng.random()
        if moved and fault["kind"] != "wipe":
            latest_ns = min(whole_ns * 0.9, whole_ns - parse_duration_ns(fault.get("for", "0s")))
            fault["at"] = _format_whole_ms(moment * latest_ns)
    _add_random_faults(drawn, limits, drawn["cluster"]["nodes"], whole_ns, rng)


def _draw_machine_fault(table: Tables, limits: SwarmTable, rng: Random) -> None:
    amount, sign = rng.random(), "" if rng.random() >= 0.5 else "-"
    match table["kind"]:
        case "clock-jump":
            table.update(kind="clock", offset=sign + _format_whole_ms(limits.clock_jump * amount))
        case "clock-drift":
            ppm = int(limits.clock_drift_ppm * amount) or 1
            # The sign of a drift is inverted, so that old seeds stay the same.
            table.update(kind="clock", drift_ppm=ppm if sign else -ppm)
        case "slow-disk":
            table.update(
                kind="disk", effect="slow", delay=_format_whole_ms(limits.slow_disk * amount)
            )
        case "stalled-disk":
            table.update(kind="disk", effect="stall")
        case "full-disk":
            table.update(kind="disk", effect="full")
        case "power-loss":
            table.update(kind="disk", effect="lose-unsynced", torn=True)


def _draw_cluster_fault(table: Tables, limits: SwarmTable, nodes: int, rng: Random) -> None:
    choice, amount, other = rng.random(), rng.random(), rng.random()
    # Leaders are hit more often than others, since most failures involve them.
    target = "leader" if choice < 0.4 else f"n{1 + int(other * nodes)}"
    match table["kind"]:
        case "partition":
            shapes = ["isolate", "halves"]
            if nodes >= 3:
                shapes.append("minority-with-leader")
            table["shape"] = shapes[int(amount * len(shapes))]
            if table["shape"] != "halves":
                table["target"] = target
        case "delay":
            table["target"] = "all" if choice > 0.8 else target
            table["delay"] = _format_whole_ms(limits.fault_delay * amount)
            table["jitter"] = _format_whole_ms(limits.fault_delay * other)
        case "loss":
            table["target"] = "all" if choice > 0.8 else target
            table["loss"] = max(0.01, round(limits.fault_loss * amount, 3))
        case "jitter":
            table.update(target=target, jitter=_format_whole_ms(limits.fault_delay * amount))
        case "duplicate" | "reorder" as kind:
            hold = _format_whole_ms(limits.fault_delay * other)
            table.update({"target": target, kind: max(0.01, round(amount, 3)), "hold": hold})
        case "bandwidth":
            # From enough for heartbeats only to enough for a busy link.
            table.update(target=target, bandwidth=f"{round(4 * 1000**amount)}KB/s")
        case "one-way":
            direction = "inbound" if amount < 0.5 else "outbound"
            table.update(kind="partition", shape="one-way", target=target, direction=direction)
        case "bridge":
            table.update(kind="partition", shape="bridge", target=target)
        case "join":
            pass  # the next spare
        case "leave":
            table["target"] = "leader" if choice < 0.4 else "follower"
        case "transfer":
            if choice < 0.5:
                table["target"] = "follower"
        case "majorities-ring":
            table.update(kind="partition", shape="majorities-ring")
        case _:
            table["target"] = target


@dataclass(frozen=True, slots=True)
class Failure:
    """A check that failed in a simulation.

    Two failures count as the same bug if they have the same ``check`` name.
    """

    check: str  # "Election Safety", "linearizability", "progress" ...
    text: str
    time_ns: int | None = None
    in_flight: bool = False  # found in a step, which ended the simulation


def find_failure(simulated: SimulationResult) -> Failure | None:
    """Return the most severe failure in a simulation, or None if there was no failure.

    From most to least severe, the failures are: an invariant violation or an exception in the
    protocol; a cluster that serves no requests after healing; a guarantee violated in the history;
    and a final read that got no response.
    """
    broken = simulated.broken
    if broken is not None:
        kind, _, text = broken.text.partition(": ")
        named = kind == "AssertionError" and ("(" in text or ":" in text)
        check = text.partition(":")[0].partition(" (")[0] if named else broken.text
        return Failure(
            check, f"{broken.node}: {text or kind}{broken.where}", broken.time_ns, in_flight=True
        )
    history = simulated.history
    if history.problems:
        return Failure("progress", "; ".join(history.problems))
    # Backends' guarantees assume that disks lose nothing; invariants cover the properties that also
    # hold after a wipe. A replaced node loses its disk too, and with W = 1 that loses acknowledged
    # writes.
    alone = history.promises.w == 1
    wiped = any(
        (fault.kind == "wipe" and fault.effective) or (fault.kind == "replace" and alone)
        for fault in history.faults
    )
    findings = {} if wiped else run_checks(history)
    for name, finding in findings.items():
        if finding.promised and finding.verdict is Verdict.VIOLATED:
            witness = finding.witnesses[0] if finding.witnesses else None
            text = finding.summary if witness is None else f"{finding.summary}. {witness.words}"
            return Failure(name, text, None if witness is None else witness.at_ns)
    final = [operation for operation in history.operations if operation.phase is Phase.FINAL]
    answered = {operation.key for operation in final if operation.outcome is Outcome.OK}
    for operation in final:
        if operation.key not in answered:
            text = f"the final read of {operation.key} failed with {operation.error}"
            return Failure("progress", text, operation.complete_ns)
    return None


class SeedResult(msgspec.Struct, frozen=True, array_like=True):
    """The result of simulating one fuzzer seed on one cluster: its failure, counts and coverage."""

    seed: Seed
    family: Family
    failure: Failure | None
    faults: int
    effective_faults: int
    operations: int
    acknowledged: int
    virtual_ns: int
    actions: int
    covered: frozenset[CoverageItem]
    exchanges: frozenset[int] = frozenset()  # older campaigns have none
    # Number of lost acknowledged writes; set only if the cluster makes no guarantee to check.
    lost: int | None = None


def simulate_seed(
    raw: Mapping[str, Any], name: str, seed: Seed, family: Family
) -> SimulationResult:
    """Simulate the random scenario of ``seed`` on the leader-based or the leaderless cluster."""
    return simulate(plan_for_seed(raw, name, seed), family)


def plan_for_seed(raw: Mapping[str, Any], name: str, seed: Seed) -> Plan:
    """Generate the random scenario for ``seed``, and return its plan."""
    return read_scenario(draw_scenario(raw, name, seed), name, f"seed {seed}").plan


def run_seeds(
    raw: Mapping[str, Any],
    name: str,
    tasks: Iterable[Task],
    workers: Workers | None = None,
) -> Iterator[SeedResult]:
    """Simulate and check each (seed, family) task, and yield the results in task order.

    If ``workers`` is None, the simulations run in this process. The caller may stop iterating at
    any time.
    """
    if workers is None:
        with open_workers(1, 1) as here:
            yield from run_seeds(raw, name, tasks, here)
        return
    for _, result in submit_in_order(workers, partial(_run_task, dict(raw), name), tasks):
        yield result.result()


def _run_task(raw: Mapping[str, Any], name: str, task: Task) -> SeedResult:
    return run_seed(raw, name, *task)


def run_seed(raw: Mapping[str, Any], name: str, seed: Seed, family: Family) -> SeedResult:
    """Simulate the random scenario of ``seed`` on one cluster, and check it for failures.

    Raises KeyboardInterrupt if the simulation was interrupted, because a partial run proves
    nothing.
    """
    plan = plan_for_seed(raw, name, seed)
    exchanges = ExchangeCoverage()
    simulated = simulate(plan, family, traffic=exchanges)
    history = simulated.history
    if history.interrupted:
        raise KeyboardInterrupt
    lost = len(lost_writes(View(history))) if history.promises.guarantees_nothing else None
    return SeedResult(
        seed=seed,
        family=family,
        failure=find_failure(simulated),
        faults=len(history.faults),
        effective_faults=sum(fault.effective for fault in history.faults),
        operations=len(history.operations),
        acknowledged=sum(operation.outcome is Outcome.OK for operation in history.operations),
        virtual_ns=simulated.end_ns,
        actions=simulated.actions,
        covered=measure_coverage(plan, simulated),
        exchanges=frozenset(exchanges.seen),
        lost=lost,
    )
