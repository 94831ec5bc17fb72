"""The runs of a sweep: each combination of values, each variant of the scenario, each seed.

A side that is planned as in an earlier combination would have the same result: it runs only once.
"""

import json
import shlex
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import product

from replication.analysis.control import control_name
from replication.analysis.findings import RunFindings
from replication.plan.faults import ALL, Role, parse_target
from replication.plan.plan import Plan
from replication.plan.scenario import Scenario
from replication.plan.units import duration_ns, toml_value
from replication.protocol import Family, NodeId

# With the analysis' checks: ``api.load_scenario``.
Load = Callable[[str, Sequence[str], Sequence[str]], Scenario]
Victims = Mapping[int, Sequence[NodeId]]  # by the number of the fault

SYSTEMS = {f"cluster.{family}": family.value for family in Family}
CONTROL = "run.control=true"


@dataclass(frozen=True, slots=True)
class Variant:
    """The scenario with one combination of values."""

    scenario: Scenario  # named after them
    values: Mapping[str, object]
    run_by: Mapping[Family, int]  # for each side the number of the variant that runs it


@dataclass(frozen=True, slots=True)
class Choice:
    """One run to do."""

    scenario: Scenario
    seed: int
    families: tuple[Family, ...]
    again: str  # the command that repeats only this run
    variant: int  # its number


def listed(values: object) -> list[object]:
    """Return the values to try; text and tables are one value."""
    if isinstance(values, Iterable) and not isinstance(values, str | Mapping):
        return list(values)
    return [values]


def variants(
    load: Load,
    source: str,
    overrides: Sequence[str],
    values: Mapping[str, Sequence[object]],
    families: Sequence[str],
) -> list[Variant]:
    """Return the variants of a scenario with each combination of ``values``, by their paths.

    Raises ConfigError for the first combination with a mistake.
    """
    found: list[Variant] = []
    for scenario, chosen in _scenarios(load, source, overrides, values, families):
        run_by = {}
        for family in scenario.plan.sides(families):
            wanted = _side(scenario.plan, family)
            same = (
                number
                for number, earlier in enumerate(found)
                if family in earlier.run_by and _side(earlier.scenario.plan, family) == wanted
            )
            run_by[family] = next(same, len(found))
        found.append(Variant(scenario, chosen, run_by))
    return found


def _scenarios(
    load: Load,
    source: str,
    overrides: Sequence[str],
    values: Mapping[str, Sequence[object]],
    families: Sequence[str],
) -> Iterator[tuple[Scenario, dict[str, object]]]:
    several = [path for path, tried in values.items() if len(tried) > 1]
    for combination in product(*values.values()):
        chosen = dict(zip(values, combination, strict=True))
        changes = [*overrides, *(f"{_full(path)}={_text(chosen[path])}" for path in chosen)]
        label = " ".join(f"{path.rpartition('.')[2]}={chosen[path]}" for path in several)
        scenario = load(source, changes, families)
        names = scenario.variants
        for name in names:
            one = load(f"{source}:{name}", changes, families)
            yield _named(one, label, several=len(names) > 1), {"variant": name, **chosen}
        if not names:
            yield _named(scenario, label, several=False), chosen


def _full(path: str) -> str:
    return f"cluster.{path}" if path in SYSTEMS.values() else path


def _text(value: object) -> str:
    return toml_value(value) if isinstance(value, Mapping | list) else str(value)


def _named(scenario: Scenario, label: str, *, several: bool) -> Scenario:
    """Name a scenario after its values, and after its variant if there are ``several``."""
    if not label:
        return scenario
    base, _, variant = scenario.plan.name.partition(":")
    name = f"{base}:{variant} {label}" if several else f"{base}:{label}"
    return replace(scenario, name=name, plan=replace(scenario.plan, name=name))


def _side(plan: Plan, family: Family) -> Plan:
    """Return as much of a plan as the result of one side depends on."""
    backends = {family: plan.backends[family]}
    return replace(
        plan, name="", title="", answer="", expectations=(), scenario={}, backends=backends
    )


def choices(
    command: str,
    families: Sequence[str],
    found: Sequence[Variant],
    seeds: Sequence[int] | None = None,
) -> list[Choice]:
    """Return the runs to do. Without ``seeds`` each variant has that of its scenario."""
    chosen = []
    for number, variant in enumerate(found):
        scenario = variant.scenario
        sides = tuple(family for family, run_by in variant.run_by.items() if run_by == number)
        for seed in ([scenario.plan.seed] if seeds is None else seeds) if sides else ():
            words = again(command, scenario, families, str(seed))
            chosen.append(Choice(scenario, seed, sides, words, number))
    return chosen


def controls(load: Load, chosen: Sequence[Choice]) -> list[Choice]:
    """Return the control run of every chosen run that has faults."""
    found = []
    for choice in chosen:
        scenario, plan = choice.scenario, choice.scenario.plan
        if any(family in fault.targets for fault in plan.faults for family in choice.families):
            control = load(scenario.source, [*scenario.overrides, CONTROL], plan.families)
            name = control_name(plan.name)
            control = replace(control, name=name, plan=replace(control.plan, name=name))
            found.append(replace(choice, scenario=control, again=f"{choice.again} --set {CONTROL}"))
    return found


def again(
    command: str,
    scenario: Scenario,
    families: Sequence[str],
    seed: str,
    option: str = "--seed",
) -> str:
    """Return the command line that repeats a run."""
    words = ["replication", command, scenario.source, option, seed]
    if len(families) == 1:
        words += ["--side", families[0]]
    settings = []
    for override in scenario.overrides:
        path, _, value = override.partition("=")
        if path in SYSTEMS:
            words += [f"--{SYSTEMS[path]}", value.strip("\"'")]
        else:
            settings += ["--set", override]
    return shlex.join([*words, *settings])


def run_each(
    load: Load,
    chosen: Sequence[Choice],
    run: Callable[[Sequence[Choice]], Iterator[RunFindings]],
) -> Iterator[tuple[Choice, RunFindings]]:
    """Do the runs and yield each with its findings; KeyboardInterrupt after one that was stopped.

    What has no leader comes last: its faults strike the nodes that they struck beside a leader.
    """
    struck: dict[int, Victims] = {}  # by seed
    for last in (False, True):
        wave = [each for each in chosen if (each.families == (Family.LEADERLESS,)) is last]
        wanted = [_with_victims(load, each, struck.get(each.seed, {})) for each in wave]
        for choice, found in zip(wave, run(wanted), strict=False):
            if len(found.sides) > 1 and not found.control:
                faults = found.sides[Family.LEADERLESS].faults
                struck.setdefault(choice.seed, {each.number: each.nodes for each in faults})
            yield choice, found
            if any(side.interrupted for side in found.sides.values()):
                raise KeyboardInterrupt


def _with_victims(load: Load, choice: Choice, struck: Victims) -> Choice:
    """Let the faults of a run without a leader strike the nodes in ``struck``.

    There, "leader" is a node drawn at random: variants would differ by more than they say.
    """
    if not struck or not choice.scenario.plan.faults or choice.families != (Family.LEADERLESS,):
        return choice
    scenario, plan = choice.scenario, choice.scenario.plan
    tables = list(enumerate(plan.scenario.get("fault", ()), 1))
    tables.sort(key=lambda table: duration_ns(table[1]["at"]))  # faults are numbered by time
    pins = []
    for fault, (place, _) in zip(plan.faults, tables, strict=True):
        role = parse_target(fault.targets.get(Family.LEADERLESS, ALL)).role
        if fault.shared_target and role in (Role.LEADER, Role.FOLLOWER, Role.MINORITY):
            nodes = list(struck.get(fault.number, ()))[: None if role is Role.MINORITY else 1]
            pins += [f"fault[{place}].target={json.dumps(nodes)}"] if nodes else []
    pinned = load(scenario.source, [*scenario.overrides, *pins], plan.families)
    words = shlex.join(word for pin in pins for word in ("--set", pin))
    return replace(
        choice,
        scenario=replace(pinned, name=plan.name, plan=replace(pinned.plan, name=plan.name)),
        again=f"{choice.again} {words}".rstrip(),
    )
