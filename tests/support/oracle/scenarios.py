"""Draws ordinary scenarios: those that a user would write to ask about one or two faults."""

import json
import tomllib
from functools import cache
from pathlib import Path
from random import Random
from typing import Any

from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.plan.fault_kinds import FaultKind
from replication.plan.plan import Plan
from replication.plan.scenario import read_scenario
from replication.plan.validation.support import check_support, refusals
from tests.support.oracle.fault_draws import Table, add_zones, draw_fault, fault_forms
from tests.support.oracle.loss_scenarios import draw_loss_scenario

PROTOCOL_WEIGHTS = {
    "raft": 2,
    "dynamo": 2,
    "primary_backup": 1,
    "multi_leader": 1,
    "sharded": 1,
    "epaxos": 1,
}
LEADERLESS = ("dynamo", "epaxos")
REGIONS = (["Frankfurt", "Dublin", "London"], ["us-east", "us-west", "eu-west"])
# The faults of the built-in comparison are drawn twice as often as the others.
COMMON_FORMS = ({"kind": "kill"}, {"kind": "pause"}, {"kind": "partition", "shape": "isolate"})
ATTEMPTS_MAX = 500
QUESTION = "Are its figures true?"


@cache
def load_cases() -> dict[str, Table]:
    """Return the scenarios of ``cases.toml`` by name.

    Most cases need slow restarts for what they show, so these are the default.
    """
    cases = tomllib.loads(Path(__file__).with_name("cases.toml").read_text(encoding="utf-8"))
    slow = {"start": "350ms", "start_jitter": "100ms", "reconnect": "80ms"}
    for case in cases.values():
        case.setdefault("simulation", {}).setdefault("processor", slow)
    return {name: {"title": name, "question": QUESTION} | case for name, case in cases.items()}


def draw_scenario(seed: int) -> Table:
    """Return the tables of a scenario file. It runs one system for about five virtual seconds.

    Every third seed is likely to lose data. The others go through ``first_faults`` in turn, so
    that a sweep misses no fault by chance.
    """
    if seed % 3 == 0:
        return draw_loss_scenario(seed)
    protocol, form = first_faults()[(seed - seed // 3) % len(first_faults())]
    rng = Random(seed)
    for _ in range(ATTEMPTS_MAX):
        tables = _draw_tables(rng, seed, protocol, form)
        try:
            read_plan(tables)
        except ConfigError as error:
            refusal = error
        else:
            return tables
    raise AssertionError(f"no valid {form} for {protocol}; extend fault_draws.py: {refusal}")


def read_plan(tables: Table) -> Plan:
    """Return the plan of a scenario. Raises ConfigError if `replication simulate` refuses it."""
    plan = read_scenario(tables, "oracle", "oracle.toml").plan
    check_support(plan, "oracle.toml")
    return plan


@cache
def first_faults() -> list[tuple[str, Table | None]]:
    """Return each protocol with each form of fault that it supports, and with no fault."""
    pairs = []
    for protocol, weight in PROTOCOL_WEIGHTS.items():
        pairs += [(protocol, form) for form in (None, *_supported_forms(protocol))] * weight
    Random(0).shuffle(pairs)
    return pairs


@cache
def _supported_forms(protocol: str) -> list[Table]:
    """Return the forms that ``protocol`` accepts with its default settings."""
    backend = load_backend(protocol)
    tables = {"title": protocol, "question": QUESTION, "cluster": {backend.family.value: protocol}}
    plan = read_plan(tables | {"workload": {"arrival": {"kind": "closed"}}})
    refused = refusals(backend, plan.backends[backend.family].settings)
    forms = [*COMMON_FORMS]
    for kind in FaultKind:
        if kind not in refused and not (kind.needs_leader and protocol in LEADERLESS):
            forms += fault_forms(kind)
    return forms


def _draw_tables(rng: Random, seed: int, protocol: str, form: Table | None) -> Table:
    side = "leaderless" if protocol in LEADERLESS else "leader"
    cluster: Table = {"nodes": rng.choice([1, 2, 3, 3, 3, 3, 3, 4, 5, 5]), side: protocol}
    if rng.random() < 0.25:
        cluster["regions"] = rng.choice(REGIONS)[: cluster["nodes"]]
    settings = _draw_settings(rng, protocol)
    if protocol == "dynamo" and cluster["nodes"] < 3:
        settings["n"] = cluster["nodes"]
    forms = [form] if form else []
    if form and rng.random() < 0.45:
        forms.append(rng.choice(_supported_forms(protocol)))
    faults, end_ms = _draw_faults(rng, forms, cluster)
    if "regions" not in cluster and cluster["nodes"] > 1 and seed % 2:
        add_zones(faults, cluster)
    if any(FaultKind(fault["kind"]).spec.adds_member for fault in faults):
        cluster["spares"] = 1
    return {
        "title": f"Drawn scenario {seed}",
        "question": QUESTION,
        "run": {
            "side": side,
            "seed": seed,
            "duration": f"{end_ms + rng.choice([0, 700, 1200, 1200, 2000])}ms",
            "warmup": "300ms",
            "settle": rng.choice(["1s", "3s"]),
        },
        "cluster": cluster,
        side: {protocol: settings},
        "workload": _draw_workload(rng, settings, "regions" in cluster),
        "fault": faults,
    }


def _draw_settings(rng: Random, protocol: str) -> Table:
    if protocol == "dynamo":
        w, r = rng.choice([(2, 2), (2, 2), (1, 1), (1, 1), (3, 1), (1, 3), (2, 1)])
        settings: Table = {"w": w, "r": r, "versions": rng.choice(["lww", "lww", "dvv"])}
        settings["quorum"] = rng.choice(["strict", "strict", "sloppy"])
        if settings["quorum"] == "strict" and rng.random() < 0.35:
            settings |= {"hints": "off", "anti_entropy": rng.choice(["0s", "500ms"])}
            if rng.random() < 0.3:
                settings |= {"purge": "time", "tombstone_grace": "400ms"}
        elif rng.random() < 0.3:
            settings |= {"hint_delay_min": "400ms", "hint_delay_max": "800ms"}
        return settings
    if protocol == "raft":
        return rng.choice(
            [
                {},
                {},
                {"default_read": "local"},
                {"election_timeout_min": "150ms", "election_timeout_max": "300ms"},
            ]
        )
    if protocol == "primary_backup":
        mode = rng.choice(["async", "async", "semi_sync"])
        return {"mode": mode, "default_read": rng.choice(["primary", "local"])}
    if protocol == "multi_leader":
        return {"versions": rng.choice(["hlc", "lww", "dvv"])}
    return {"split_at": "k0008"} if protocol == "sharded" else {}


def _draw_workload(rng: Random, settings: Table, has_regions: bool) -> Table:
    writes = rng.choice([0.05, 0.2, 0.5, 0.5, 0.9])
    mix = {"get": round(1 - writes, 2), "put": writes}
    if "purge" in settings:
        mix = {"get": 0.5, "put": 0.2, "delete": 0.3}
    elif rng.random() < 0.15:
        mix = {"get": 0.5, "put": 0.4, "delete": 0.1}
    workload: Table = {
        "mix": mix,
        "keys": {"count": rng.choice([10, 20, 50, 200])},
        "value_bytes": rng.choice([16, 64, 64, 2000]),
    }
    if rng.random() < 0.2:
        workload["clients"] = rng.choice([3, 6])
        workload["arrival"] = {"kind": "closed", "think": rng.choice(["40ms", "100ms"])}
    else:
        workload["arrival"] = {"kind": "open", "rate": f"{rng.choice([20, 50, 100])}/s"}
    if rng.random() < 0.15:
        workload["read_before_write"] = True
    if workload["keys"]["count"] <= 50 and not has_regions and rng.random() < 0.2:
        workload["preload"] = True
    return workload


def _draw_faults(rng: Random, forms: list[Table], cluster: Table) -> tuple[list[Table], int]:
    """Return a fault of each form, and the time in milliseconds at which the last one ends."""
    faults: list[Table] = []
    at_ms, end_ms = rng.randrange(500, 1800), 2000
    for form in forms:
        kind, for_ms = FaultKind(form["kind"]), rng.choice([400, 1000, 1500, 2000])
        fault = draw_fault(rng, form, cluster) | {"at": f"{at_ms}ms"}
        if faults and "target" in fault and rng.random() < 0.15:
            fault["target"] = "previous"
        if not kind.is_momentary:
            fault["for"] = f"{for_ms}ms"
        faults.append(fault)
        end_ms = max(end_ms, at_ms + for_ms)
        # The truths assume that no fault follows a membership change.
        if kind.spec.changes_members:
            break
        # The second fault overlaps the first one, or follows it.
        at_ms += rng.choice([for_ms * 3 // 4, for_ms + rng.randrange(300, 1000)])
    return faults, end_ms


def to_toml(scenario: Table) -> str:
    """Return a scenario as the text of a file."""
    return "".join(f"{key} = {_format_value(value)}\n" for key, value in scenario.items())


def _format_value(value: Any) -> str:
    if isinstance(value, dict):
        return f"{{ {', '.join(f'{key} = {_format_value(item)}' for key, item in value.items())} }}"
    if isinstance(value, list):
        return f"[{', '.join(map(_format_value, value))}]"
    return json.dumps(value)
