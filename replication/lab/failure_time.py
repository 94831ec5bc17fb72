"""The time of the incorrect response in a failed part, for inspection with other tools.

Once ``replication.lab.explanation`` has explained the part, the time is that of the same witness.
"""

from pathlib import Path
from typing import Any

import msgspec

from replication.lab.catalogue import Lab
from replication.lab.checker import Result, scenario_tables
from replication.lab.explanation import to_explain


class Moment(msgspec.Struct, frozen=True):
    """The scenario, seed and time at which a part failed."""

    scenario: dict[str, Any]  # with the student's backend in it, as ``read_scenario`` takes it
    seed: int
    at_ns: int  # after the load began


def moment_of(lab: Lab, result: Result) -> Moment | None:
    """Return when a failed part went wrong; None if nothing was simulated."""
    focuses, miss = to_explain(lab, result), result.miss
    if not focuses or miss is None or miss.history is None or result.seed is None:
        return None
    tables = scenario_tables(lab, result.part, Path(lab.file).stem, result.seed)
    at_ns = focuses[0].until_ns if miss.at_ns is None else miss.at_ns
    return Moment(tables, result.seed, max(0, at_ns - miss.history.load_start_ns))
