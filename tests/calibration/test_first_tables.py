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
# What the sections say about a fault. With one fault, its median is that during the fault.
IMPACT = {"lost-writes", "stale-reads"}
for kind in ("write", "read"):
    IMPACT |= {f"unserved-{kind}s", f"slow-{kind}s", f"fault-{kind}-p50", f"{kind}-outage"}


def shown_metrics(suite):
    """Return the metrics that the first table of a suite shows of each case."""
    text = (ROOT / "scenarios" / f"{suite}.toml").read_text(encoding="utf-8")
    tables = tomllib.loads(text)
    if suite == "failover":  # its sections begin with these faults
        variants = product(("crash", "pause", "slow"), ("leader", "follower", "leaderless"))
        case_ids = [*map(".".join, variants), "partition.leader", "partition.majority"]
        return {f"{suite}:{case}": IMPACT for case in case_ids}
    figures = [section["chart"][0] for section in tables["section"][: 3 if suite == "quick" else 1]]
    metrics, totals = defaultdict(set), set()
    for figure, row in [(each, row) for each in figures for row in each["row"]]:
        if row.get("draw") == "total":
            totals.add(row["metric"])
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
