"""Generates a random scenario from a seed, within the limits of the ``[swarm]`` table."""

import json
from collections.abc import Mapping
from functools import lru_cache, partial
from itertools import combinations
from random import Random
from typing import Any, TypeAlias

from replication.backends.registry import installed_backends, load_backend
from replication.errors import ConfigError
from replication.experiments.fuzz.profiles import choose_profile
from replication.experiments.fuzz.sampling import (
    Tables,
    choose,
    floor_to_ms,
    format_whole_ms,
    random_int_between,
)
from replication.experiments.fuzz.timed_faults import (
    JOINS_MAX,
    REPLACE,
    add_node_replacement,
    add_random_faults,
    draw_wipes,
)
from replication.experiments.fuzz.triggered_faults import draw_message_faults, draw_triggered_faults
from replication.node.message_kinds import message_kinds
from replication.plan.fault_kinds import fault_spec
from replication.plan.problems import Problems, did_you_mean
from replication.plan.regions import REGIONS_MAX
from replication.plan.resolution.backend_settings import FindBackend
from replication.plan.resolution.placement import uses_per_region_placement
from replication.plan.scenario import read_scenario
from replication.plan.schema.parsing import read_document
from replication.plan.schema.simulation import Choices, ScenarioDocument, SwarmLimits
from replication.plan.schema.tables import normalize_level_name
from replication.plan.triggers import message_kind_problem
from replication.plan.units import duration_text, parse_duration_ns
from replication.plan.validation.zones import nodes_min
from replication.plan.workloads.operations import named_rng
from replication.protocol import Backend, Family, level_name

Seed: TypeAlias = int | str  # "7+301" is variation 301 of seed 7, and "7+301+355" one of that

MOVED_FRACTION = 0.3  # fraction of the faults that a variation moves to another time
# In a seed that draws knobs, each keeps its default with this probability. One small value can hide
# the path behind another.
DEFAULT_KNOB_FRACTION = 0.25
RUN_SEED_MAX = 2**31  # upper bound of a variation's run seed


def draw_scenario(
    raw: Mapping[str, Any],
    name: str,
    seed: Seed,
    family: Family | None = None,
    *,
    find: FindBackend = load_backend,
) -> Tables:
    """Generate the random scenario for ``seed``, within the ``[swarm]`` limits of scenario ``raw``.

    The result is an ordinary scenario as TOML tables, with explicit times. It can be written to a
    file, replayed by ``simulate`` and, where real machines allow it, run by ``compare``. Cluster,
    workload and faults use separate random streams, so a new kind of fault does not change the
    workload.

    Everything that ``[swarm]`` does not randomize (routes, consistency levels, backends, the mix of
    operations) is copied from ``raw``. With ``faults = [0, 0]``, the faults are copied too. Raises
    ConfigError if ``raw`` is invalid.

    Profiles, triggered faults, knobs and lost disks depend on the system, so a scenario with any of
    them is drawn for the side ``family`` only, by default the first side that ``raw`` runs.
    ``find`` loads its backend.
    """
    document = _read_limits(json.dumps(dict(raw), default=str), name)
    if document.workload.kind == "explicit":
        message = 'an explicit list of operations cannot be fuzzed, expected "register"'
        raise ConfigError([f"{name}: workload.kind: {message}"])
    first, *variations = map(int, str(seed).split("+"))
    family = family or document.run.side or Family.LEADER
    system: str = getattr(document.cluster, family)
    limits, profile = choose_profile(document.swarm, system, named_rng(first, "swarm", "profile"))
    drawn = _draw_base_scenario(raw, document, limits, first)
    has_protocol_faults = limits.triggered_faults[1] or limits.message_faults[1] or limits.wipes[1]
    if profile or has_protocol_faults or limits.knobs or limits.disk_loss:
        drawn["run"]["side"] = family.value
        backend = find(system)
        settings = {side: drawn.pop(side.value, {}) for side in Family}[family]
        unused = installed_backends().keys() - {backend.name}  # a misspelled name stays an error
        drawn[family.value] = {key: table for key, table in settings.items() if key not in unused}
        drawn["fault"] += _draw_protocol_faults(drawn, limits, backend, first)
        if knobs := _draw_knobs(limits, system, first):
            tables = drawn[family.value]
            tables[backend.name] = knobs | tables.get(backend.name, {})
            if count := random_int_between(named_rng(first, "swarm", "keys"), limits.knob_keys):
                drawn["workload"]["keys"] = {"count": count}
        _add_disk_loss(drawn["simulation"], limits, system, first)
    for number in variations:
        _mutate_scenario(drawn, limits, named_rng(first, "swarm", "vary", number))
    changes = [fault for fault in drawn["fault"] if fault_spec(fault["kind"]).changes_members]
    changes_members = changes or drawn["cluster"].get("spares")
    fixed = (load_backend(getattr(document.cluster, side)).fixed_members for side in Family)
    if changes_members and (any(fixed) or uses_per_region_placement(drawn)):
        drawn["fault"] = [fault for fault in drawn["fault"] if fault not in changes]
        drawn["cluster"].pop("spares", None)
    label = f"seed {seed}, profile {profile}" if profile else f"seed {seed}"
    drawn["title"] = f"{raw.get('title', name)} ({label})"
    if limits.wipes[1]:
        chosen = read_scenario(drawn, name, label, find=find).plan.backends[family].settings
        tolerance = find(system).wipe_tolerance(chosen, drawn["cluster"]["nodes"])
        rng = named_rng(first, "swarm", "wipes")
        drawn["fault"] += draw_wipes(drawn, limits, tolerance.nodes_max, rng)
    return drawn


@lru_cache(maxsize=4)
def _read_limits(tables_json: str, name: str) -> ScenarioDocument:
    """Validate a scenario once for all of its seeds."""
    problems = Problems(name)
    document = read_document(json.loads(tables_json), problems)
    problems.raise_if_any()
    _check_system_names(document, problems)
    problems.raise_if_any()
    return document


def _check_system_names(document: ScenarioDocument, problems: Problems) -> None:
    """Report the unknown systems in ``knobs`` and ``disk_loss``, which would never be drawn."""
    known = {*installed_backends(), document.cluster.leader, document.cluster.leaderless}
    for limits in (document.swarm, *document.swarm.profile):
        for key in ("knobs", "disk_loss"):
            for system in sorted(getattr(limits, key).keys() - known):
                advice = did_you_mean(system, sorted(known))
                problems.add(("swarm", key), f'"{system}" is not a system{advice}')


def _draw_protocol_faults(
    drawn: Tables, limits: SwarmLimits, backend: Backend, seed: int
) -> list[Tables]:
    """Draw the faults that depend on the events and messages of ``backend``."""
    known = message_kinds(backend)
    named = {entry: entry.rpartition(":")[2] for entry in limits.messages}
    kinds = [entry for entry in limits.messages if named[entry] in known] if named else [*known]
    if named and not kinds:
        problem = message_kind_problem(named[limits.messages[0]], backend.name, known)
        raise ConfigError([f"swarm.messages: {problem}"])
    has_elections = backend.family is Family.LEADER
    rng = partial(named_rng, seed, "swarm")
    triggered = draw_triggered_faults(drawn, limits, kinds, has_elections, rng("triggers"))
    return triggered + draw_message_faults(drawn, limits, kinds, rng("messages"))


def _draw_knobs(limits: SwarmLimits, system: str, seed: int) -> Tables:
    """Return small thresholds and step sizes for ``system``, or none in some of the seeds.

    Each knob has its own random stream, so a new one changes no other draw.
    """
    if named_rng(seed, "swarm", "knobs").random() >= limits.knob_fraction:
        return {}
    knobs = {}
    for key, values in limits.knobs.get(system, {}).items():
        rng = named_rng(seed, "swarm", "knobs", key)
        if rng.random() >= DEFAULT_KNOB_FRACTION:
            knobs[key] = choose(rng, values)
    return knobs


def _add_disk_loss(simulation: Tables, limits: SwarmLimits, system: str, seed: int) -> None:
    loss = choose(named_rng(seed, "swarm", "disk loss"), limits.disk_loss.get(system, ["off"]))
    if loss != "off":
        simulation["checks"] = {"disk_loss": loss, **simulation.get("checks", {})}


def _draw_base_scenario(
    raw: Mapping[str, Any], document: ScenarioDocument, limits: SwarmLimits, seed: int
) -> Tables:
    rng = partial(named_rng, seed, "swarm")
    cluster = rng("cluster")
    whole_ns = floor_to_ms(random_int_between(cluster, limits.duration))
    nodes = choose(cluster, limits.nodes)
    regions = _draw_regions(limits, nodes, rng("regions"))
    if not regions:
        nodes = max(nodes, nodes_min(document.cluster))
    drawn: Tables = {
        "question": raw.get("question", "Does anything break?"),
        "run": {**raw.get("run", {}), "warmup": "0s", "seed": seed},
        "cluster": {
            **raw.get("cluster", {}),
            "nodes": nodes,
            **regions,
        },
        "workload": {
            **_draw_workload(raw, limits, rng("workload")),
            **_choose_random_settings(limits.workload, rng("workload", "choices")),
        },
        "simulation": _draw_simulation_settings(
            raw, limits, rng("room"), rng("replay"), rng("choices")
        ),
        "fault": [] if limits.faults[1] else [*raw.get("fault", [])],
    }
    if regions:
        drawn["cluster"].pop("zones", None)  # drawn regions replace the scenario's own places
    drawn["run"]["duration"] = duration_text(whole_ns)
    if limits.settle is not None:
        drawn["run"]["settle"] = duration_text(limits.settle)
    if limits.operation_timeout is not None:
        timeout_ns = random_int_between(cluster, limits.operation_timeout)
        drawn["run"]["operation_timeout"] = format_whole_ms(timeout_ns)
    levels = drawn["workload"].get("consistency")
    if levels:
        drawn["workload"]["consistency"] = {
            family: _supported_levels(levels[family], getattr(document.cluster, family))
            for family in levels
        }
    for family in ("leader", "leaderless"):
        if settings := _draw_backend_settings(raw, limits, family, rng("settings", family)):
            drawn[family] = settings
    if not limits.faults[1]:
        return drawn
    spares = JOINS_MAX * ("join" in limits.fault_kinds)
    if spares:
        drawn["cluster"]["spares"] = spares
    add_random_faults(drawn, limits, nodes, whole_ns, rng("faults"))
    if REPLACE in limits.fault_kinds:
        add_node_replacement(drawn, whole_ns, rng(REPLACE))
    return drawn


def _draw_regions(limits: SwarmLimits, nodes: int, rng: Random) -> Tables:
    """Return the keys of ``[cluster]`` for random regions, each of which has at least one node."""
    count = min(nodes, REGIONS_MAX, random_int_between(rng, limits.regions))
    regions = [f"region-{number + 1}" for number in range(count)]
    round_trips: Tables = {}
    for one, other in combinations(regions, 2):
        round_trip_ns = random_int_between(rng, limits.round_trip)
        round_trips.setdefault(one, {})[other] = format_whole_ms(round_trip_ns)
    return {"regions": regions, "round_trips": round_trips} if count > 1 else {}


def _supported_levels(levels: Tables, backend: str) -> Tables:
    """Return the entries of ``levels`` whose consistency level ``backend`` supports.

    Unsupported levels are dropped so that a fuzzing scenario can run on any backend.
    """
    offered = {level_name(level) for level in load_backend(backend).consistencies}
    return {kind: level for kind, level in levels.items() if normalize_level_name(level) in offered}


def _draw_workload(raw: Mapping[str, Any], limits: SwarmLimits, rng: Random) -> Tables:
    low, high = limits.rate
    return {
        **{
            key: value for key, value in raw.get("workload", {}).items() if key != "initial_clients"
        },
        "clients": random_int_between(rng, limits.clients),
        "keys": {"count": random_int_between(rng, limits.keys)},
        "arrival": {"kind": "open", "rate": f"{round(low + rng.random() * (high - low))}/s"},
    }


def _draw_simulation_settings(
    raw: Mapping[str, Any], limits: SwarmLimits, rng: Random, replays: Random, choices: Random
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
        ("replay", limits.replay, replays),
    ):
        wanted, amount = source.random() < 0.5, source.random()
        if wanted and most:
            network[kind] = round(most * amount, 4)
    clock = dict(given.get("clock", {}))
    if rng.random() < 0.5 and limits.clock_offset:
        clock["offset"] = format_whole_ms(limits.clock_offset * rng.random())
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
    raw: Mapping[str, Any], limits: SwarmLimits, family: str, rng: Random
) -> Tables:
    settings = {name: dict(table) for name, table in raw.get(family, {}).items()}
    for backend, choices in getattr(limits, family).items():
        settings[backend] = {**settings.get(backend, {}), **_choose_random_settings(choices, rng)}
    return settings


def _choose_random_settings(choices: Choices, rng: Random) -> Tables:
    return {key: choose(rng, values) for key, values in choices.items()}


def _mutate_scenario(drawn: Tables, limits: SwarmLimits, rng: Random) -> None:
    """Mutate the scenario ``drawn`` in place: move some faults, add others, and reseed the run.

    The cluster, workload and settings stay the same, because they are usually the reason why a seed
    reached a rare state.
    """
    drawn["run"]["seed"] = int(rng.random() * RUN_SEED_MAX)
    if not limits.faults[1]:
        return
    if sum("after" not in fault for fault in drawn["fault"]) > 2 * limits.faults[1]:
        drawn["fault"] = [fault for fault in drawn["fault"] if rng.random() < 0.5]
    whole_ns = parse_duration_ns(drawn["run"]["duration"])
    for fault in drawn["fault"]:
        moved, moment = rng.random() < MOVED_FRACTION, rng.random()
        latest_ns = min(whole_ns * 0.9, whole_ns - parse_duration_ns(fault.get("for", "0s")))
        is_wipe = fault_spec(fault["kind"]).loses_data and fault["kind"] != REPLACE
        if moved and not is_wipe and latest_ns > 0:
            fault["at"] = format_whole_ms(moment * latest_ns)
    add_random_faults(drawn, limits, drawn["cluster"]["nodes"], whole_ns, rng)
