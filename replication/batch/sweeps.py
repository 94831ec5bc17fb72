"""The runs of a sweep: each combination of values, each variant of the scenario, each seed.

A side with the same plan as in an earlier combination would give the same result, so it runs once.
"""

import json
import shlex
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import product

from replication.analysis.findings import RunFindings
from replication.analysis.metrics.control import control_name
from replication.plan.faults import ALL, Role, parse_target
from replication.plan.plan import Plan
from replication.plan.scenario import Scenario
from replication.plan.units import duration_ns, toml_value
from replication.protocol import Family, NodeId

# A scenario loader that validates check and metric names: ``api.load_scenario``.
Load = Callable[[str, Sequence[str], Sequence[str]], Scenario]
Victims = Mapping[int, Sequence[NodeId]]  # affected nodes by fault number

SYSTEMS = {f"cluster.{family}": family.value for family in Family}
CONTROL = "run.control=true"


@dataclass(frozen=True, slots=True)
class Variant:
    """The scenario with one combination of values."""

    scenario: Scenario  # named after the values
    values: Mapping[str, object]
    run_by: Mapping[Family, int]  # for each side the number of the variant that runs it


@dataclass(frozen=True, slots=True)
class Choice:
    """One planned run of a sweep."""

    scenario: Scenario
    seed: int
    families: tuple[Family, ...]
    again: str  # the command that reproduces only this run
    variant: int  # index of the variant


def listed(values: object) -> list[object]:
    """Return the values to try as a list; a string or a table counts as one value."""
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

    Raises ConfigError for the first invalid combination.
    """
    result: list[Variant] = []
    for scenario, chosen in _scenarios(load, source, overrides, values, families):
        run_by = {}
        for family in scenario.plan.sides(families):
            wanted = _side(scenario.plan, family)
            same = (
                number
                for number, earlier in enumerate(result)
                if family in earlier.run_by and _side(earlier.scenario.plan, family) == wanted
            )
            run_by[family] = next(same, len(result))
        result.append(Variant(scenario, chosen, run_by))
    return result


def _scenarios(
    load: Load,
    source: str,
    overrides: Sequence[str],
    values: Mapping[str, Sequence[object]],
    families: Sequence[str],
) -> Iterator[tuple[Scenario, dict[str, object]]]:
    varied = [path for path, tried in values.items() if len(tried) > 1]
    for combination in product(*values.values()):
        chosen = dict(zip(values, combination, strict=True))
        changes = [*overrides, *(f"{_full(path)}={_text(chosen[path])}" for path in chosen)]
        label = " ".join(f"{path.rpartition('.')[2]}={chosen[path]}" for path in varied)
        scenario = load(source, changes, families)
        names = scenario.variants
        for name in names:
            variant = load(f"{source}:{name}", changes, families)
            yield _named(variant, label, several=len(names) > 1), {"variant": name, **chosen}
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
    """Return the part of a plan that the result of one side depends on."""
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
    """Return the runs to execute. Without ``seeds``, each variant uses its scenario's seed."""
    chosen = []
    for number, variant in enumerate(found):
        scenario = variant.scenario
        sides = tuple(family for family, run_by in variant.run_by.items() if run_by == number)
        for seed in ([scenario.plan.seed] if seeds is None else seeds) if sides else ():
            command_line = again(command, scenario, families, str(seed))
            chosen.append(Choice(scenario, seed, sides, command_line, number))
    return chosen


def controls(load: Load, chosen: Sequence[Choice]) -> list[Choice]:
    """Return the control run of every chosen run that has faults."""
    runs = []
    for choice in chosen:
        scenario, plan = choice.scenario, choice.scenario.plan
        if any(family in fault.targets for fault in plan.faults for family in choice.families):
            control = load(scenario.source, [*scenario.overrides, CONTROL], plan.families)
            name = control_name(plan.name)
            control = replace(control, name=name, plan=replace(control.plan, name=name))
            runs.append(replace(choice, scenario=control, again=f"{choice.again} --set {CONTROL}"))
    return runs


def again(
    command: str,
    scenario: Scenario,
    families: Sequence[str],
    seed: str,
    option: str = "--seed",
) -> str:
    """Return the command line that reproduces a run."""
    arguments = ["replication", command, scenario.source, option, seed]
    if len(families) == 1:
        arguments += ["--side", families[0]]
    settings = []
    for override in scenario.overrides:
        path, _, value = override.partition("=")
        if path in SYSTEMS:
            arguments += [f"--{SYSTEMS[path]}", value.strip("\"'")]
        else:
            settings += ["--set", override]
    return shlex.join([*arguments, *settings])


def run_each(
    load: Load,
    chosen: Sequence[Choice],
    run: Callable[[Sequence[Choice]], Iterator[RunFindings]],
) -> Iterator[tuple[Choice, RunFindings]]:
    """Yield each run with its findings; raise KeyboardInterrupt after an interrupted run.

    Leaderless-only runs come last, so that their faults can target the same nodes as in a run that
    had a leader-based side.
    """
    victims: dict[int, Victims] = {}  # by seed
    for last in (False, True):
        wave = [
            run_choice
            for run_choice in chosen
            if (run_choice.families == (Family.LEADERLESS,)) is last
        ]
        wanted = [
            _with_victims(load, run_choice, victims.get(run_choice.seed, {})) for run_choice in wave
        ]
        for choice, findings in zip(wave, run(wanted), strict=False):
            if len(findings.sides) > 1 and not findings.control:
                faults = findings.sides[Family.LEADERLESS].faults
                victims.setdefault(choice.seed, {fault.number: fault.nodes for fault in faults})
            yield choice, findings
            if any(side.interrupted for side in findings.sides.values()):
                raise KeyboardInterrupt


def _with_victims(load: Load, choice: Choice, struck: Victims) -> Choice:
    """Pin the faults of a leaderless-only run to the nodes in ``struck``.

    Otherwise the target "leader" is a random node, and variants would differ in more than their
    values.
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
    options = shlex.join(word for pin in pins for word in ("--set", pin))
    return replace(
        choice,
        scenario=replace(pinned, name=plan.name, plan=replace(pinned.plan, name=plan.name)),
        again=f"{choice.again} {options}".rstrip(),
    )
