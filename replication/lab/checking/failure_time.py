"""Finds the time of the incorrect response in a failed lab part, for use with other tools.

If ``explanation`` has already explained the failure, the time is that of the violation which the
explanation shows.
"""

from pathlib import Path
from typing import Any

import msgspec

from replication.lab.checking.explanation import failure_focuses
from replication.lab.checking.graded_parts import PartResult, scenario_tables
from replication.lab.definition.catalogue import Lab


class FailurePoint(msgspec.Struct, frozen=True):
    """The scenario, seed and time at which a part failed."""

    scenario: dict[str, Any]  # with the student's backend in it, as ``read_scenario`` takes it
    seed: int
    at_ns: int  # after the load began


def find_failure_point(lab: Lab, result: PartResult) -> FailurePoint | None:
    """Return the scenario, seed and time at which a lab part failed.

    Returns None if the failure did not come from a simulated run.
    """
    focuses, miss = failure_focuses(lab, result), result.failure
    if not focuses or miss is None or miss.history is None or result.seed is None:
        return None
    tables = scenario_tables(lab, result.part, Path(lab.file).stem, result.seed)
    at_ns = focuses[0].until_ns if miss.at_ns is None else miss.at_ns
    return FailurePoint(tables, result.seed, max(0, at_ns - miss.history.load_start_ns))
