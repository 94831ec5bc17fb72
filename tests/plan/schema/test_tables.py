"""Percentages wherever a scenario takes a fraction."""

import tomllib
from dataclasses import replace

import pytest

from replication.plan.load import load_scenario
from replication.plan.scenario import read_scenario
from replication.plan.schema.simulation import ScenarioDocument
from replication.plan.units import parse_percentage
from tests.support.scenarios import validation_errors

TEMPLATE = """
title = "Fractions"
question = "Are percentages the same?"
cluster = {{ cpu_share = {1} }}
leader.raft.clock_drift_max = {0}
leaderless.dynamo = {{ read_fanout = "digest", hedge_percentile = {2} }}
simulation.network = {{ loss = {0}, duplicate = {0}, reorder = {0}, stale_answers = {0} }}
fault = [
    {{ kind = "loss", at = "2s", target = "n1", loss = {0} }},
    {{ kind = "duplicate", at = "2s", target = "n1", duplicate = {0} }},
    {{ kind = "reorder", at = "2s", target = "n1", reorder = {0} }},
]
expect = [
    {{ measure = "writes-acknowledged", above = {1}, when.workload.keys.hot_keys = {0} }},
    {{ measure = "staleness.share", below = {0} }},
]
[swarm]
fault_loss = {0}
loss = {0}
duplicate = {0}
reorder = {0}
replay = {0}
knob_fraction = {0}
[workload]
arrival = {{ kind = "closed" }}
transactions = {0}
mix = {{ get = {1}, put = {0} }}
keys = {{ pick = "hotspot", hot_keys = {0}, hot_operations = {1} }}
"""


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("10%", 0.1),
        (" 10 % ", 0.1),
        ("10\N{NO-BREAK SPACE}%", 0.1),
        ("0.5%", 0.005),
        (".7%", 0.007),
        ("99.9%", 0.999),
        ("0%", 0),
        ("100%", 1),
    ],
)
def test_a_percentage_equals_its_decimal_fraction_exactly(text: str, value: float) -> None:
    assert parse_percentage(text) == value


def test_percentages_and_numbers_give_the_same_plan() -> None:
    percentages, numbers = (
        replace(read_scenario(tomllib.loads(TEMPLATE.format(*values)), "x", "x").plan, scenario={})
        for values in (('"7%"', '"93 %"', '"95%"'), (0.07, 0.93, 95))
    )
    assert len(numbers.expectations) == 4
    assert percentages == numbers


def test_set_takes_a_percentage() -> None:
    plan = load_scenario("leader-crash", ["simulation.network.loss=0.5%"]).plan
    assert plan.room.network.loss == 0.005


def test_every_number_limited_to_one_takes_a_percentage() -> None:
    def is_fraction(schema: dict[str, object]) -> bool:
        return schema.get("maximum") == 1

    models = ScenarioDocument.model_json_schema()["$defs"].values()
    keys = {
        key
        for model in models
        for key, schema in model.get("properties", {}).items()
        if any(map(is_fraction, schema.get("anyOf", [schema])))
    }
    assert keys
    assert all(f" {key} = {{" in TEMPLATE.replace("\n", " ") for key in keys)


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ('simulation.network.loss = "110%"', '"110%" is out of range, expected "0%" to "100%"'),
        ('simulation.network.loss = "-1%"', "out of range"),
        ('simulation.network.loss = "1,500%"', "is ambiguous, write 1.500 or 1500"),
        ('simulation.network.loss = "10"', "not a percentage"),
        ("simulation.network.loss = 10", "10 is too large, expected at most 1"),
        ("simulation.network.loss = true", "expected a number"),
        ('leaderless.dynamo.phi_threshold = "8%"', "expected a number"),
        ('expect = [{ measure = "known.count", below = "5%" }]', "expected a number"),
        ('expect = [{ measure = "known.share", below = "5ms" }]', "not a percentage"),
    ],
)
def test_an_invalid_percentage_is_reported(line: str, error: str) -> None:
    text = f'title = "t"\nquestion = "q"\nworkload.arrival.kind = "closed"\n{line}'
    (message,) = validation_errors(text)
    assert error in message
