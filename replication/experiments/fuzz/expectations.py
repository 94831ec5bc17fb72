"""The expectations of a user's scenario file, as far as they apply to random scenarios.

A check that must hold, or an upper limit on lost or stale data, applies whatever the faults are.
Any other expectation, such as a latency, describes the file's own workload and faults, which the
fuzzer replaces. The expectations of a built-in scenario are its lesson, and are never evaluated.
"""

from collections.abc import Sequence

from replication.experiments.fuzz.sampling import Tables
from replication.plan.metrics import find_metric
from replication.plan.model import Expectation
from replication.plan.plan import Plan
from replication.plan.problems import format_path
from replication.protocol import Family


def tables_for_every_seed(plan: Plan) -> list[Tables]:
    """Return the ``[[expect]]`` tables of ``plan`` that each random scenario must meet."""
    places = {each.place for each in _written_by_user(plan) if _applies_to_any_run(each)}
    tables = enumerate(plan.scenario.get("expect", ()))
    return [table for index, table in tables if format_path(("expect", index)) in places]


def unevaluated_places(plan: Plan, families: Sequence[Family]) -> list[str]:
    """Return the user's other expectations of these sides, such as "expect[2]"."""
    own = [each for each in _written_by_user(plan) if each.side in families]
    return [*dict.fromkeys(each.place for each in own if not _applies_to_any_run(each))]


def _written_by_user(plan: Plan) -> Sequence[Expectation]:
    return () if plan.has_built_in_expectations else plan.expectations


def _applies_to_any_run(expectation: Expectation) -> bool:
    if expectation.check is not None:
        return expectation.verdict == "valid"
    metric = find_metric(expectation.measure or "")
    is_upper_limit = expectation.above is None and not expectation.equals
    return metric is not None and metric.is_data_count and is_upper_limit
