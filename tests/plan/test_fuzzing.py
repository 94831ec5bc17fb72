"""Any scenario file gives a plan or an error message, never a traceback."""

import tomllib
from collections.abc import Iterator
from copy import deepcopy
from itertools import islice
from pathlib import Path
from random import Random
from typing import Any

import pytest

from replication.api import load_scenario
from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.plan.fault_kinds import FaultKind
from replication.plan.load import list_scenarios
from replication.plan.scenario import read_scenario
from replication.plan.schema.reference import all_reference_tables, scenario_keys
from replication.plan.units import NANOSECONDS_PER_UNIT, toml_value
from replication.plan.workloads.operations import WorkloadKind
from tests.support.parser_fuzzing import ODD_TOKENS, mutate_text, run_cases

BACKENDS = ("raft", "primary_backup", "sharded", "multi_leader", "dynamo")
WORDS = (
    *(kind.value for kind in (*FaultKind, *WorkloadKind)),
    *BACKENDS,
    *("n1", "n0", "n99", "c1", "leader", "leaderless", "both", "all", "previous", "random", "open"),
    *("closed", "first-replica-of:", "coordinator-of:k1", "us-east", "quorum", "write-outage"),
    *("{write-p50}", "[{system}", "latency.", "like:rds", "w=1", "fault[0].at=1s", "run=1"),
)
UNITS = (*NANOSECONDS_PER_UNIT, "/s", "/min", "%", "KB/s", " minutes", "µs", "")
INTEGERS = (0, 1, 2, 3, 7, -1, 200, 2**31, 2**63, 10**29)
FLOATS = (0.0, 0.5, 1.0, -0.5, 1e-320, 1e308, float("inf"), float("nan"))
NUMBERS = ("0", "1", "2", "0.5", "30", "1,000", "1.000", "0.000001", "0." + "0" * 320 + "1")


def random_value(rng: Random, depth: int = 2) -> Any:
    match rng.randrange(9 if depth else 7):
        case 0:
            return rng.choice((*INTEGERS, True, False))
        case 1:
            return rng.choice(FLOATS)
        case 2 | 3:
            return rng.choice(rng.choice((NUMBERS, ODD_TOKENS))) + rng.choice(UNITS)
        case 4 | 5:
            return rng.choice(WORDS)
        case 6:
            return rng.choice(ODD_TOKENS)
        case 7:
            return [random_value(rng, depth - 1) for _ in range(rng.randrange(3))]
        case _:
            names = [rng.choice(scenario_keys()).rpartition(".")[2], rng.choice(WORDS)]
            return {name: random_value(rng, depth - 1) for name in names[: rng.randrange(3)]}


def places(value: Any) -> Iterator[tuple[Any, Any]]:
    """Yield (table or list, key or index) for everything inside ``value``."""
    if isinstance(value, dict | list):
        for key in value if isinstance(value, dict) else range(len(value)):
            yield value, key
            yield from places(value[key])


def similar_value(rng: Random, value: Any) -> Any:
    """Return a value that usually has the type of ``value``, and so reaches the later checks."""
    if rng.random() < 0.25:
        return random_value(rng)
    match value:
        case bool():
            return not value
        case int():
            return rng.choice(INTEGERS)
        case float():
            return rng.choice(FLOATS)
        case str() if value[:1].isdigit():
            return rng.choice(NUMBERS) + value.lstrip("0123456789.,")
        case list():
            return [similar_value(rng, item) for item in value * 2 if rng.random() < 0.4]
        case dict():
            return {
                key: similar_value(rng, item) if rng.random() < 0.4 else item
                for key, item in value.items()
            }
    return rng.choice(WORDS)


def change_value(rng: Random, tables: dict[str, Any]) -> None:
    everywhere = [*places(tables)]
    (parent, key), (other, other_key) = rng.choice(everywhere), rng.choice(everywhere)
    if rng.random() < 0.15:
        del parent[key]
    elif rng.random() < 0.1:
        parent[key] = deepcopy(other[other_key])
    else:
        parent[key] = similar_value(rng, parent[key])


def test_a_small_scenario_with_one_changed_value_is_accepted_or_refused() -> None:
    def case(rng: Random) -> str:
        tables = {
            "title": "t",
            "question": "q",
            "run": {"duration": "2s", "warmup": "0s"},
            "workload": {"arrival": {"kind": "open", "rate": "10/s"}},
            "fault": [{"kind": "kill", "target": "n1", "at": "1s"}],
        }
        change_value(rng, tables)
        try:
            read_scenario(tables, "small", "small.toml")
        except ConfigError:
            return "refused"
        return "accepted"

    assert set(run_cases(case, 8)) == {"accepted", "refused"}


@pytest.mark.long
def test_scenario_parser(tmp_path: Path) -> None:
    samples = [tomllib.loads(summary.path.read_text("utf-8")) for summary in list_scenarios()]
    examples = [
        (f"{table.path}{'[1]' * table.is_list}.{key.name}".removeprefix("."), key.value)
        for table in all_reference_tables(map(load_backend, BACKENDS))
        for key in table.keys
    ]
    path = tmp_path / "fuzzed.toml"

    def case(rng: Random) -> str:
        tables = deepcopy(rng.choice(samples))
        variant = rng.choice([f":{table['name']}" for table in tables.get("variant", [])] or [""])
        overrides, method = [], rng.randrange(5)
        for _ in range(rng.choice((1, 1, 2, 4))):
            if method < 2:
                change_value(rng, tables)
            elif method < 4:
                key, example = rng.choice(examples)
                overrides.append(f"{key}={toml_value(similar_value(rng, example))}")
        text = "\n".join(f"{key} = {toml_value(value)}" for key, value in tables.items())
        if method == 4:
            text = mutate_text(rng, text, ("1979-05-27", "07:32:00", "\n[[fault]]\n", "a.b"))
        path.write_text(text, encoding="utf-8")
        try:
            plan = load_scenario(f"{path}{variant * (rng.random() < 0.9)}", overrides).plan
        except ConfigError:
            return "refused"
        plan.to_json({})
        for family in plan.families:
            list(islice(plan.operations(plan.clients[0].name, family), 3))
        return "accepted"

    assert set(run_cases(case, 50)) == {"accepted", "refused"}
