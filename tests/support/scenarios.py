"""A valid scenario as text, and a helper that returns the validation errors of a scenario."""

import tomllib

from replication.errors import ConfigError
from replication.plan.scenario import read_scenario

VALID_SCENARIO = """
title = "Sound"
question = "Is anything wrong with it?"
[run]
duration = "8s"
warmup = "1s"
[workload]
clients = 4
keys = { count = 20 }
arrival = { kind = "open", rate = "100/s" }
"""


def measure_problem(path: str) -> str | None:
    return None if path.startswith("known.") else f'"{path}" is not a metric'


def validation_errors(text: str) -> list[str]:
    """Return the validation errors of a scenario, without the file name."""
    lines: tuple[str, ...] = ()
    try:
        read_scenario(
            tomllib.loads(text),
            "x",
            "x.toml",
            known_checks=["durability", "linearizability"],
            measure_problem=measure_problem,
        )
    except ConfigError as error:
        lines = error.problems
    assert all(line.startswith("x.toml: ") for line in lines)
    return [line.removeprefix("x.toml: ") for line in lines]
