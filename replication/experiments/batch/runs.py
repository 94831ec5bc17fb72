"""A planned run: its scenario, the nodes that its faults target, and its reproduce command."""

import json
import re
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from replication.analysis.analyse import known_checks
from replication.analysis.metrics.lookup import measure_problem
from replication.errors import ConfigError
from replication.experiments.batch.options import RunOptions
from replication.plan.faults import ALL_TARGETS, TargetRole, parse_target
from replication.plan.load import effective_overrides
from replication.plan.load import load_scenario as load_any_scenario
from replication.plan.model import PlannedFault
from replication.plan.outline import label_fault
from replication.plan.scenario import Scenario
from replication.plan.units import parse_duration_ns, toml_value
from replication.protocol import Family, NodeId
from replication.util.portability import shell_join

FaultTargets = Mapping[int, Sequence[NodeId]]  # affected nodes by fault number

SYSTEM_OVERRIDES = {f"cluster.{family}": family.value for family in Family}
CONTROL_OVERRIDE = "run.control=true"
_NUMBER_OR_LIST = re.compile(r"(-?[0-9]+),([0-9]+) ?([%/a-zµμ]+)", re.IGNORECASE)
_RANDOM_WITHOUT_LEADER = (
    TargetRole.LEADER,
    TargetRole.LEADER_REGION,
    TargetRole.LEADER_ZONE,
    TargetRole.FOLLOWER,
    TargetRole.NEAREST_FOLLOWER,
    TargetRole.MINORITY,
)


@dataclass(frozen=True, slots=True, eq=False)
class PlannedRun:
    """One run of a scenario, with one or both sides."""

    scenario: Scenario
    seed: int | None = None  # by default the scenario's
    families: Sequence[str] = tuple(Family)
    reproduce_command: str | None = None
    real: bool = False  # on real processes instead of in the simulator
    # If true, a simulation ends with its workload. It neither waits for convergence nor reads the
    # keys back, so its counts of lost data are only lower bounds.
    load_only: bool = False
    # If false, a simulation checks no invariants and compares no replicas during the workload.
    detailed: bool = True
    key: Hashable = None  # identifies the run for the caller
    # The leaderless runs of a group inject their faults into the same nodes as its first run with
    # a leader-based side and faults.
    group: Hashable = None
    # The addresses of Dask workers, one on each machine for real nodes; empty: this machine.
    hosts: Sequence[str] = ()
    # Consecutive real runs with one side and the same turn are compared with each other, so they
    # run at the same time if they fit. None: no other run executes meanwhile.
    turn: Hashable = None
    # A table compares its latencies with those of other runs. It therefore runs alone, whatever its
    # turn, and is repeated if other programs have disturbed it.
    needs_idle_machine: bool = False
    # One stall of the machine's disk could decide its p99, so it is then repeated once.
    needs_steady_disk: bool = False
    # The variants that have no side left to execute once this run and the earlier ones have ended.
    # ``Batch.execute_sweep`` gives them their findings.
    duplicates: Sequence["PlannedRun"] = ()
    # The checks and metrics that the caller reads, apart from the guarantees, the counts of lost or
    # stale data and the expectations. Checks that none of these needs are skipped. None: all run.
    wanted: Sequence[str] | None = None


def load_scenario(
    name_or_path: str | Path,
    overrides: Sequence[str] = (),
    families: Sequence[str] = tuple(Family),
) -> Scenario:
    """Load a scenario by name or from a file, and apply the ``path=value`` overrides.

    ``families`` are the sides that will run: leader, leaderless or both. The requirements of a side
    that will not run are not checked. Raises ConfigError listing every problem, including unknown
    checks and metrics in expectations.
    """
    return load_any_scenario(
        name_or_path,
        overrides,
        families,
        known_checks=known_checks(),
        measure_problem=measure_problem,
    )


def renamed(scenario: Scenario, name: str) -> Scenario:
    """Return the scenario under another name."""
    return replace(scenario, name=name, plan=replace(scenario.plan, name=name))


def split_values(text: str) -> list[str]:
    """Split ``text`` at commas, except at commas inside brackets or quotes."""
    values, depth, quote, is_escaped = [""], 0, "", False
    for character in text:
        if is_escaped or (quote == '"' and character == "\\"):
            is_escaped = not is_escaped
        elif quote:
            quote = "" if character == quote else quote
        elif character in "\"'":
            quote = character
        else:
            depth += (character in "[{(") - (character in "]})")
        if character == "," and not depth and not quote:
            values.append("")
        else:
            values[-1] += character
    return values


def sweep_values(path: str, text: str) -> list[str]:
    """Return the values of ``--set path=text``; raise ConfigError if it may be one number."""
    if match := _NUMBER_OR_LIST.fullmatch(text.strip()):
        first, second, unit = match.groups()
        forms = f"{first}.{second}{unit}, {first}{second}{unit} or {first}{unit},{second}{unit}"
        raise ConfigError([f"--set {path}={text}: the comma is ambiguous, write {forms}"])
    return split_values(text)


def swept_values(options: RunOptions) -> dict[str, list[str]]:
    """Return the values to try for each setting of the command line, including the systems."""
    values: dict[str, list[str]] = {}
    for path, _, text in (override.partition("=") for override in options.overrides):
        values.pop(path, None)  # a repeated setting applies after those in between
        values[path] = sweep_values(path, text)
    if options.nodes:
        values["cluster.nodes"] = options.nodes.split(",")
    for side, names in options.systems.items():
        values[f"cluster.{side}"] = names.split(",")
    return values


def format_reproduce_command(
    command: str,
    scenario: Scenario,
    families: Sequence[str],
    seed: str,
    option: str = "--seed",
) -> str:
    """Return the command line that reproduces a run.

    It lacks the overrides that only other runs of a sweep or a suite use, which it would refuse.
    """
    arguments = ["replication", command, scenario.source, option, seed]
    if len(families) == 1:
        arguments += ["--side", families[0]]
    settings = []
    for override in effective_overrides(scenario):
        path, _, value = override.partition("=")
        if path in SYSTEM_OVERRIDES:
            arguments += [f"--{SYSTEM_OVERRIDES[path]}", value.strip("\"'")]
        else:
            settings += ["--set", as_single_value(override)]
    return shell_join([*arguments, *settings])


def as_single_value(override: str) -> str:
    """Return an override with quotes if the command line would take it for a list to sweep."""
    path, _, value = override.partition("=")
    return f"{path}={toml_value(value.strip())}" if len(split_values(value)) > 1 else override


def place_on_hosts(run: PlannedRun, scheduler: str, workers: Sequence[str]) -> PlannedRun:
    """Return ``run`` with its real nodes on these workers of a Dask scheduler, if there are any."""
    if not (run.real and workers):
        return run
    return replace(_with_option(run, shell_join(["--hosts", scheduler])), hosts=workers)


def with_serial_option(run: PlannedRun) -> PlannedRun:
    """Return ``run`` with --serial in its reproduce command."""
    return _with_option(run, "--serial")


def _with_option(run: PlannedRun, option: str) -> PlannedRun:
    command = f"{run.reproduce_command} {option}"
    duplicates = [_with_option(each, option) for each in run.duplicates]
    return replace(run, reproduce_command=command, duplicates=duplicates)


def target_sources(planned: Sequence[PlannedRun]) -> dict[Hashable, PlannedRun]:
    """Return, by group, the run that chooses the nodes for the faults of the leaderless runs."""
    sources: dict[Hashable, PlannedRun] = {}
    for run in planned:
        if run.group is not None and Family.LEADER in run.families and run.scenario.plan.faults:
            sources.setdefault(run.group, run)
    return sources


def lacks_own_target(fault: PlannedFault) -> bool:
    """Return whether a fault targets a role that only the leader-based side has."""
    role = parse_target(fault.targets.get(Family.LEADERLESS, ALL_TARGETS)).role
    return fault.shared_target and role in _RANDOM_WITHOUT_LEADER


def pin_fault_targets(run: PlannedRun, affected_nodes: FaultTargets) -> PlannedRun:
    """Return ``run`` with its faults aimed at ``affected_nodes``.

    Only a run with just the leaderless side is changed. In such a run a target like "leader" would
    be a random node, so variants would differ in more than their settings.
    """
    scenario, plan = run.scenario, run.scenario.plan
    if not affected_nodes or not plan.faults or Family.LEADER in run.families:
        return run
    tables = list(enumerate(plan.scenario.get("fault", ()), 1))
    tables.sort(key=lambda table: parse_duration_ns(table[1]["at"]))  # faults are numbered by time
    pins = []
    for fault, (place, _) in zip(plan.faults, tables, strict=True):
        planned = parse_target(fault.targets.get(Family.LEADERLESS, ALL_TARGETS))
        nodes = list(affected_nodes.get(fault.number, ()))
        if nodes and lacks_own_target(fault):
            target = nodes if planned.has_several_nodes else nodes[:1]
            pins.append(f"fault[{place}].target={json.dumps(target)}")
    pinned = load_scenario(scenario.source, [*scenario.overrides, *pins], plan.families)
    pinned_plan = replace(
        pinned.plan,
        title=plan.title,
        question=plan.question,
        backends=plan.backends,
        clients=plan.clients,
        drivers=plan.drivers,
        measures=plan.measures,
        side_labels=plan.side_labels,
        shared_sides=plan.shared_sides,
        fault_labels={fault.number: label_fault(fault, plan) for fault in plan.faults},
    )
    pinned = replace(pinned, plan=pinned_plan)
    options = shell_join(word for pin in pins for word in ("--set", pin))
    command = f"{run.reproduce_command} {options}".rstrip()
    return replace(run, scenario=renamed(pinned, plan.name), reproduce_command=command)
