"""Draws faults from the product's own tables of kinds, disk effects, shapes and targets."""

from random import Random
from typing import Any

from replication.plan.fault_kinds import FaultKind
from replication.plan.faults import TARGET_EXPRESSIONS, TargetRole
from replication.plan.model import Direction, DiskEffect, PartitionShape

Table = dict[str, Any]

# Values of a kind's required key, besides the example in its `FaultSpec`.
OTHER_VALUES = {
    "delay": ["20ms", "100ms", "400ms"],
    "jitter": ["100ms"],
    "loss": [0.05, 1.0],
    "duplicate": [0.5],
    "reorder": [0.5],
    "bandwidth": ["16KB/s"],
}
OPTIONAL_VALUES = {"jitter": "20ms", "hold": "40ms"}
CLOCKS = (
    {"offset": "-500ms"},
    {"offset": "500ms"},
    {"offset": "500ms", "strobe": "200ms"},
    {"drift_ppm": 50_000},
)


def fault_forms(kind: FaultKind) -> list[Table]:
    """Return the start of a fault's table for each effect or shape of ``kind``."""
    if "effect" in kind.spec.keys:
        return [{"kind": kind.value, "effect": effect.value} for effect in DiskEffect]
    if "shape" in kind.spec.keys:
        return [{"kind": kind.value, "shape": shape.value} for shape in PartitionShape]
    return [{"kind": kind.value}]


def draw_fault(rng: Random, form: Table, cluster: Table) -> Table:
    """Give ``form`` a target and parameters. The product may refuse the combination."""
    nodes = [f"n{number}" for number in range(1, cluster["nodes"] + 1)]
    fault = form | _draw_parameters(rng, form, nodes)
    if FaultKind(form["kind"]).spec.affects_clients and rng.random() < 0.15:
        fault["target"] = "c1"
    elif target := _draw_target(rng, nodes, cluster.get("regions", [])):
        fault["target"] = target
    return fault


def add_zones(faults: list[Table], cluster: Table) -> None:
    """Turn the leader's region into its zone, and give the cluster zones if that is a target."""
    for fault in faults:
        if fault.get("target") == TargetRole.LEADER_REGION:
            fault["target"], cluster["zones"] = TargetRole.LEADER_ZONE.value, 2


def _draw_target(rng: Random, nodes: list[str], regions: list[str]) -> str | list[str] | None:
    targets: list[Any] = [text.replace("KEY", "k0003") for text in TARGET_EXPRESSIONS]
    targets.remove(TargetRole.LEADER_ZONE)  # it needs zones; see `add_zones`
    # Most questions are about the leader, and some faults have no target.
    targets += ["leader"] * 4 + [None] * 4
    targets += [rng.choice(nodes), rng.sample(nodes, min(2, len(nodes))), *regions]
    return rng.choice(targets)


def _draw_parameters(rng: Random, form: Table, nodes: list[str]) -> Table:
    spec = FaultKind(form["kind"]).spec
    parameters: Table = {}
    for key, example in spec.example.items():
        parameters[key] = rng.choice([example, *OTHER_VALUES.get(key, ())])
    for key in spec.optional_keys:
        if key in OPTIONAL_VALUES and rng.random() < 0.5:
            parameters[key] = OPTIONAL_VALUES[key]
    if spec.skews_clock:
        parameters |= rng.choice(CLOCKS)
    match form.get("effect") or form.get("shape"):
        case DiskEffect.SLOW:
            parameters["delay"] = rng.choice(["10ms", "60ms"])
        case DiskEffect.LOSE_UNSYNCED:
            parameters["torn"] = rng.random() < 0.5
        case PartitionShape.ONE_WAY:
            parameters["direction"] = rng.choice([*Direction]).value
        case PartitionShape.NODES:
            order = rng.sample(nodes, len(nodes))
            two, three, overlapping = [order[:2]], [order[:1], order[1:2]], [order[:2], order[1:]]
            parameters["sides"] = rng.choice([two, three, overlapping])
    return parameters
