"""The oracle grades each cell of the suites' first tables, in the run that the cell shows."""

import tomllib
from collections import defaultdict
from functools import cache
from itertools import product

import pytest

from tests.support.harness.suites import plan_suite, shipped_suite
from tests.support.oracle.compare import compare_run, disagreements
from tests.support.oracle.run import observe
from tests.support.paths import ROOT

SUITES = ("quick", "failover", "conflicts")
# These rows show a verdict instead of a figure. The checkers have their own reference checkers.
VERDICTS = ("check", "guarantee")
# The columns of an impact table. With one fault, its median is that during the fault.
IMPACT = {"lost-writes", "stale-reads"}
for kind in ("write", "read"):
    IMPACT |= {f"unserved-{kind}s", f"slow-{kind}s", f"fault-{kind}-p50", f"{kind}-outage"}
# The metrics behind the lines of a grid's cells, which test_quick.py recounts line by line.
FAULT = {"write-outage", "unserved-writes", "lost-writes", "stale-reads"}
CELLS = {"fault": FAULT, "isolated-clients": FAULT, "updates": {"lost-elements"}}


def shown_metrics(suite):
    """Return the metrics that the first table of a suite shows of each case."""
    text = (ROOT / "scenarios" / f"{suite}.toml").read_text(encoding="utf-8")
    tables = tomllib.loads(text)
    if suite == "failover":  # its sections begin with these faults
        variants = product(("crash", "pause", "slow"), ("leader", "follower", "leaderless"))
        case_ids = [*map(".".join, variants), "partition.leader", "partition.majority"]
        return {f"{suite}:{case}": IMPACT for case in case_ids}
    figure = tables.get("figure") or tables["section"][0]["chart"][0]
    metrics, totals = defaultdict(set), set()
    for row in figure["row"]:
        if row.get("draw") == "total":
            totals.add(row["metric"])
        elif "impact" in row:
            for case in row["of"]:
                metrics[case] |= CELLS[row["impact"]]
        elif row.get("draw") not in VERDICTS and not row.get("metric", "").endswith("mean_ms"):
            for case, column in zip(row["of"], figure["column"], strict=True):
                metrics[case].add((figure | column | row)["metric"])
    return {f"{suite}:{case}": own | totals for case, own in metrics.items() if case}


SHOWN = {name: metrics for suite in SUITES for name, metrics in shown_metrics(suite).items()}


def cases_with_every_metric():
    """Return a few cases that together show each metric of the tables."""
    chosen, covered = [], set()
    for name, metrics in SHOWN.items():
        if not metrics <= covered:
            chosen.append(name)
            covered |= metrics
    return chosen


@cache
def planned_cases(suite):
    return {case.id: case for case in plan_suite(shipped_suite(suite))}


@pytest.mark.long
@pytest.mark.core_cases(*cases_with_every_metric())
@pytest.mark.parametrize("name", SHOWN)
def test_the_figures_of_a_first_table_are_graded_and_true(name):
    suite, _, case_id = name.partition(":")
    case = planned_cases(suite)[case_id]
    comparisons = compare_run(observe(case.scenario.plan, case.family))
    assert SHOWN[name] <= {comparison.metric for comparison in comparisons}
    assert disagreements(comparisons) == []
