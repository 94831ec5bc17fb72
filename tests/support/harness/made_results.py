"""Results of a suite whose runs have the values that a test gives them."""

from dataclasses import replace
from functools import cache

from replication.analysis.analyse import analyse
from replication.experiments.suite.definition.schema import Suite
from replication.experiments.suite.results import Results, StoredCase
from replication.experiments.suite.user_setup.request import Request
from replication.report.documents.series import Run
from tests.support.histories import Script


@cache
def _template():
    script = Script()
    script.final("k", script.write("c1", "k", 0, 1))
    return analyse(script.history)


def made_runs(values, *, simulated=False, first_seed=1):
    """Return runs with these values as ``messages``, ``lost-writes`` and ``concurrent-writes``."""
    runs = []
    for seed, value in enumerate(values, first_seed):
        conflicts = replace(_template().conflicts, lost_count=value, concurrent_writes=value)
        side = replace(_template(), seed=seed, simulated=simulated, nodes=["n1", "n2", "n3"])
        runs.append(Run(replace(side, messages_per_operation=value, conflicts=conflicts), "", ""))
    return runs


def made_results(a=(), b=(), **tables):
    """Return the measured variants ``e.a``, which is relative to ``e.b``, and ``e.b``."""
    variants = [{"name": "a", "relative_to": "b"}, {"name": "b"}]
    suite = Suite.model_validate({"experiment": [{"name": "e", "variant": variants}], **tables})
    cases = {f"e.{name}": StoredCase("leader", name.upper(), "", False, "") for name in "ab"}
    results = Results(suite, Request("replication compare mine.toml", True, {}), cases)
    results.series["e.a"].measured, results.series["e.b"].measured = made_runs(a), made_runs(b)
    return results
