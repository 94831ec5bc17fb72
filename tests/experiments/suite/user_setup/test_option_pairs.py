"""Titles and labels agree with the runs, for all pairs of the main options."""

import json
import re
from dataclasses import dataclass, replace
from itertools import combinations, product

import pytest

from replication.checker.findings import Verdict
from replication.experiments.suite.execute import Execution
from replication.experiments.suite.planner.suite_plan import plan_cases
from replication.experiments.suite.report.charts import plan_grid
from replication.experiments.suite.report.compose import compose
from replication.experiments.suite.results import start_results
from replication.experiments.suite.schedule import Schedule
from replication.experiments.suite.user_setup.request import Request
from replication.report.documents.markdown import compose_markdown
from tests.support.harness.small_suite import findings_only
from tests.support.harness.suites import shipped_suite

SYSTEMS = {
    "raft": {},
    "multi": {"leader": "multi_leader"},
    "primary": {"leader": "primary_backup", "leaderless": "like:cassandra"},
}
QUORUMS = {"w3": (3, 2), "w1": (1, 1)}  # W and R
REGIONS = {"local": [], "asia": ["Tokyo", "Seoul", "Singapore"]}
DEFAULT_REGIONS = ["us-east", "us-west", "eu-west"]
NODE_COUNTS = 3, 5
# These experiments take most of the time. They are planned, but not run.
NOT_RUN = {"load", "half", "recovery", "severity", "slowed", "removal", "counter"}
ISOLATING = {"partition", "isolated", "return", "cart"}  # their titles say "one node"


@dataclass(frozen=True)
class Options:
    system: str
    nodes: int
    quorums: str
    regions: str

    def __str__(self):
        return "-".join(map(str, vars(self).values()))

    @property
    def overrides(self):
        w, r = QUORUMS[self.quorums]
        regions = REGIONS[self.regions]
        placement = [f"cluster.regions={json.dumps(regions)}"] if regions else []
        return [f"w={w}", f"r={r}", *placement, f"cluster.nodes={self.nodes}"]


# Three systems with two values of another option need at least six rows.
COVER = [
    Options("raft", 3, "w1", "asia"),
    Options("raft", 5, "w3", "local"),
    Options("multi", 3, "w3", "local"),
    Options("multi", 5, "w1", "asia"),
    Options("primary", 3, "w3", "asia"),
    Options("primary", 5, "w1", "local"),
]


def test_the_options_cover_every_pair_of_values():
    values = {"system": SYSTEMS, "nodes": NODE_COUNTS, "quorums": QUORUMS, "regions": REGIONS}
    for one, other in combinations(values, 2):
        covered = {(getattr(options, one), getattr(options, other)) for options in COVER}
        assert covered == {*product(values[one], values[other])}


@pytest.mark.extended
@pytest.mark.parametrize("options", COVER, ids=str)
@pytest.mark.parametrize("name", ["quick", "failover", "conflicts"])
def test_a_report_agrees_with_its_runs(name, options, tmp_path):
    results = simulate(name, options, tmp_path)
    assert results.verdict is not Verdict.VIOLATED
    check_experiments(results, options)
    suite = results.suite
    for chart in (
        *suite.main_charts,
        *(chart for section in suite.section for chart in section.chart),
    ):
        if chart.kind == "grid":
            check_grid(plan_grid(chart, results), options)
        else:
            names = [series.name for series in results.select(chart.of) if series.runs]
            assert len(names) == len({*names})
    if REGIONS[options.regions]:
        report = compose_markdown(compose(results), full=True)
        assert [region for region in DEFAULT_REGIONS if region in report] == []


def simulate(name, options, folder):
    """Return one run of each variant, without control runs."""
    suite = shipped_suite(name)
    once = [experiment.model_copy(update={"control": False}) for experiment in suite.experiment]
    once = [e.model_copy(update={"choices": e.choices_for(["n1"])[:1]}) for e in once]
    suite = suite.model_copy(update={"experiment": once})
    request = Request("", False, SYSTEMS[options.system], options.overrides, [1])
    cases = [
        replace(case, simulate=case.simulate and case.experiment not in NOT_RUN)
        for case in plan_cases(suite, request)
    ]
    results = start_results(suite, request, cases)
    execution = Execution(Schedule(results.suite, results.request, cases), results, folder)
    with findings_only():
        execution.run(1, lambda progress: None)
    assert execution.errors == []
    return results


def quorums_in(text):
    """Return W and R as a label or a configuration gives them; each is None if it does not."""
    compact = text.replace(" = ", "=")
    w, r = (re.search(pattern, compact) for pattern in (r"\bW=(?:R=)?(\d)", r"\bR=(\d)"))
    return w and int(w[1]), r and int(r[1])


def check_quorums(text, series, options):
    """The runs have the quorums that ``text`` names, and else those of the user."""
    named, chosen = quorums_in(text), QUORUMS[options.quorums]
    expected = named[0] or chosen[0], named[1] or chosen[1]
    for run in series.runs if series.family == "leaderless" else ():
        assert quorums_in(run.side.configuration) == expected, (text, series.name)


def check_experiments(results, options):
    for case_id, series in results.series.items():
        experiment = case_id.partition(".")[0]
        check_quorums(series.label, series, options)
        for side in (run.side for run in series.runs):
            assert len(side.nodes) == options.nodes
            if experiment == "majority":
                assert len(side.faults[0].nodes) > options.nodes / 2
            elif experiment in ISOLATING:
                assert len(side.faults[0].nodes) == 1, case_id
            if results.suite.title == "Failover report" and series.label.startswith("follower"):
                assert re.search("(a|the nearest) follower", side.faults[0].words), case_id


def check_grid(grid, options):
    names = [(row.group, row.label, row.note) for row, _ in grid.rows]
    assert len(names) == len({*names})
    for row, _ in grid.rows:
        for column, series in zip(row.apply_to(grid.columns), row.series, strict=True):
            if series is None or not series.runs:
                continue
            check_quorums(f"{column.title} {row.label} {row.note}", series, options)
            side = series.runs[0].side
            if region := re.match(r"regions\.(\d)", column.metric):
                assert side.regions[int(region[1])].name in row.label
            if series.family == "leaderless" and row.group.startswith(("Overwrite", "Siblings")):
                overwrites = "last-write-wins" in side.configuration
                assert overwrites is row.group.startswith("Overwrite")
