"""Simulates an example for each limit that is missed only for lack of a guarantee.

An example is one short run of the user's setup on a few keys, with a fault that uses the gap in the
guarantee. It shows that the harm is real, and decides nothing: the limit is missed without it too.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import product
from typing import Any

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.records.guarantees import Condition, Reason
from replication.errors import ConfigError, ReplicationError
from replication.experiments.batch.execute import Batch
from replication.experiments.batch.runs import PlannedRun, format_reproduce_command
from replication.experiments.built_in.shared import data_limits
from replication.experiments.built_in.shared.failover_time import failover_allowance_ns
from replication.experiments.built_in.shared.records import Cause, Example, Limit
from replication.experiments.built_in.shared.setup import Setup
from replication.experiments.built_in.shared.timing import round_up, write_fraction
from replication.experiments.built_in.shared.verdicts import LimitResult
from replication.plan.resolution.model_settings import subtable
from replication.plan.scenario import Scenario
from replication.plan.units import duration_text, rate_text, toml_value
from replication.plan.validation.model_limits import model_refusal
from replication.protocol import MILLISECOND_NS, SECOND_NS
from replication.running.simulation.execute import require_simulatable
from replication.wording.amounts import format_exact_duration
from replication.wording.phrases import pluralize

_SEEDS = 1, 2  # the second is tried only if no experiment shows the harm with the first
_KEYS, _MANY_KEYS = 5, 60
_REQUESTS, _RATE_PER_S_MAX = 600, 200
_START_NS = 500 * MILLISECOND_NS
_NOUNS = {
    "lost-writes": "lost write",
    "lost-updates": "lost update",
    "stale-reads": "stale read",
    "lost-elements": "missing item",
    "lost-increments": "missing increment",
    "duplicated-increments": "duplicated increment",
    "lww-discarded": "discarded write",
    "lost-or-discarded": "lost or discarded write",
}


@dataclass(frozen=True, slots=True)
class Recipe:
    """An experiment that uses one gap in a guarantee."""

    circumstance: str  # "when one clock was off by 100 ms"
    faults: Sequence[Mapping[str, Any]] = ()  # those that have no time begin at ``_START_NS``
    duration_ns: int = 2 * SECOND_NS
    keys: int = _KEYS
    think_ns: int = 0
    overrides: Sequence[str] = ()


def recipes(cause: Cause, setup: Setup) -> list[Recipe]:
    """Return the experiments that may show the harm of a cause, the most telling first."""
    plan, has_leader = setup.plan, setup.promises.has_leader_per_key
    node, replica = ("leader", "follower") if has_leader else ("n1", "n1")
    name = "the leader" if has_leader else "a node"
    # These exceed the latency of a request.
    step_ns = round_up(1 + 4 * plan.longest_round_trip_ns)
    step, size = duration_text(step_ns), format_exact_duration(step_ns)
    failover_ns = round_up(failover_allowance_ns(plan, setup.family) + 2 * _START_NS + step_ns)
    isolation = {"kind": "partition", "target": node}
    wipe = {"kind": "wipe", "target": "n1", "at": "1400ms", "for": "200ms"}
    power_cut = {"kind": "disk", "effect": "lose-unsynced", "target": "all", "for": "200ms"}

    race = Recipe("when updates raced, without a fault", think_ns=step_ns // 4)
    isolated = Recipe(f"when {name} was isolated with its clients", [isolation], failover_ns)
    lag = [
        Recipe(
            f"when one replica's network was slow by {size}",
            [{"kind": "delay", "delay": step, "target": replica}],
        ),
        Recipe("when one replica was isolated", [{"kind": "partition", "target": replica}]),
    ]
    jitter = Recipe(
        f"when messages took up to {size} longer",
        [{"kind": "jitter", "jitter": step, "target": "all"}],
    )
    match cause:
        case Condition.CLOCKS_AGREE | Reason.CLOCK_SKEW:
            skew = {"kind": "clock", "offset": step, "target": "n1"}
            return [Recipe(f"when one clock was off by {size}", [skew], 3 * SECOND_NS)]
        case Condition.CLOCK_RATE:
            # The drifts of several faults add up, and each is at most a fifth.
            drifts = [{"kind": "clock", "drift_ppm": -200_000, "target": node, "at": "400ms"}] * 4
            text = f"when {name} was isolated, and its clock ran at a fifth of its rate"
            return [Recipe(text, [*drifts, isolation | {"target": "previous"}], failover_ns)]
        case Condition.NO_POWER_LOSS | Reason.UNSYNCED_WRITES:
            text = "when all nodes lost power"
            return [Recipe(text, [power_cut | {"at": "1s"}], failover_ns + SECOND_NS, _MANY_KEYS)]
        case Condition.EVERY_DISK:
            cut_off = {"kind": "partition", "target": "n1", "for": "1s"}
            text = "when a node was isolated and then lost its disk"
            return [
                Recipe("when a node lost its disk", [wipe], 3 * SECOND_NS, _MANY_KEYS),
                Recipe(text, [cut_off, wipe], 3 * SECOND_NS, _MANY_KEYS, think_ns=step_ns),
            ]
        case Condition.TIMELY_DELETES | Reason.PURGED_TOMBSTONES:
            settings = ["tombstone_grace=500ms", "hints=off"]
            overrides = [f"{setup.family}.{setup.backend.name}.{each}" for each in settings]
            crash = {"kind": "kill", "target": "n1", "at": "1s", "for": "2s"}
            text = "when a node was down for longer than tombstones and hints were kept"
            return [Recipe(text, [crash], 4 * SECOND_NS, _MANY_KEYS, overrides=overrides)]
        case Reason.FAILOVER | Reason.DEPOSED_LEADER:
            lost = {"kind": "loss", "loss": 1.0, "target": node, "for": "500ms"}
            crash = {"kind": "kill", "target": "previous", "at": "990ms"}
            text = f"when {name} crashed after its last messages were lost"
            return [isolated, Recipe(text, [lost, crash], failover_ns + SECOND_NS)]
        case Reason.RESENT_WRITES:
            crash = {"kind": "kill", "target": node, "after": "committed"}
            text = f"when {name} crashed before it acknowledged a committed write"
            return [Recipe(text, [crash], failover_ns)]
        case Reason.REPLICA_LAG | Reason.PARTIAL_QUORUMS:
            return [*lag, jitter]
        case Reason.REGIONAL_QUORUMS:
            return [Recipe("without a fault"), *lag]
        case Reason.SLOPPY_QUORUM:
            halves = {"kind": "partition", "shape": "halves"}
            return [Recipe("when a partition split the cluster in two", [halves], 3 * SECOND_NS)]
        case Reason.WEAKER_MODEL | Reason.UNDECLARED:
            late = [
                {"kind": "delay", "delay": step, "message": kind, "target": "all"}
                for kind in ("stores", "repairs")
            ]
            text = f"when writes and read repairs took {size} to reach the other replicas"
            return [Recipe(text, late), jitter, race, isolated]
    return [race]


def find_examples(column: int, setup: Setup, results: Iterable[LimitResult]) -> Iterator[Example]:
    """Yield an example of each cause for which a limit is missed, if an experiment shows it."""
    unshown: dict[Cause, list[Limit]] = {}
    for result in results:
        for cause in result.unshown_causes:
            unshown.setdefault(cause, []).append(result.limit)
    for cause, limits in unshown.items():
        subjects = dict.fromkeys(map(data_limits.subject_of, limits))
        for seed, recipe in product(_SEEDS, recipes(cause, setup)):
            if not (subjects and (scenario := _compile(recipe, setup))):
                continue
            run = PlannedRun(scenario, seed, [setup.family], detailed=False, wanted=None)
            try:
                [side] = Batch(None, workers=1).execute_one(run).sides.values()
            except ReplicationError:  # a fault beyond its tolerance may stop the cluster
                continue
            harms = {subject: _describe_harm(subject, side) for subject in subjects}
            subjects = {subject: None for subject, harm in harms.items() if not harm}
            if counted := [*filter(None, harms.values())]:
                command = format_reproduce_command("simulate", scenario, [setup.family], str(seed))
                yield Example(column, cause, counted, recipe.keys, recipe.circumstance, command)


def _compile(recipe: Recipe, setup: Setup) -> Scenario | None:
    """Return the scenario of an example; None if the setup or its model cannot run it."""
    rarest = min(filter(None, [write_fraction(setup.plan), 1 - write_fraction(setup.plan)]))
    rate_per_s = min(_RATE_PER_S_MAX, _REQUESTS * SECOND_NS / recipe.duration_ns)
    arrival = {"kind": "open", "rate": rate_text(round(rate_per_s * max(1, 0.2 / rarest)))}
    if recipe.think_ns and setup.has_updates:
        arrival["think"] = duration_text(recipe.think_ns)
    faults = [{**fault, "at": fault.get("at", duration_text(_START_NS))} for fault in recipe.faults]
    overrides = [
        *recipe.overrides,
        f"workload.arrival={toml_value(arrival)}",
        f"workload.keys={toml_value({'count': recipe.keys})}",
        f"run.duration={duration_text(recipe.duration_ns)}",
        f"fault={toml_value(faults)}",
    ]
    if "placement" in subtable(setup.plan.scenario, "workload"):
        overrides.append("workload.placement=spread")
    if not faults:
        overrides.append("run.warmup=0s")
    try:
        scenario = setup.compile_file(overrides)
        require_simulatable(scenario.plan, [setup.family])
    except ConfigError:
        return None
    return None if model_refusal(scenario.plan, setup.family) else scenario


def _describe_harm(subject: str, side: SideFindings) -> str:
    """Return a phrase such as "31 lost writes"; "" if the run counted none."""
    if subject in _NOUNS:
        count = round(metric_value(side, subject) or 0)
        text = pluralize(count, _NOUNS[subject])
        if subject in ("lost-writes", "lost-updates"):
            text += f" of {metric_value(side, 'acknowledged-writes'):,.0f}"
        return text if count else ""
    finding = side.findings.get(subject)
    if not (finding and finding.violations):
        return ""
    return f"{pluralize(finding.violations, 'violation')} of the check {subject}"
