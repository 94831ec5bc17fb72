"""Simulates the single faults of a built-in suite, or some of them, for a user's setup file."""

from dataclasses import replace

from rich.cells import cell_len

from replication.experiments.batch.options import MAIN, RunOptions
from replication.experiments.suite.definition.schema import ChartTable, SectionTable
from replication.experiments.suite.execute import Execution
from replication.experiments.suite.pipeline import make_request
from replication.experiments.suite.planner.section_filter import cases_named_by, select_sections
from replication.experiments.suite.planner.suite_plan import plan_cases
from replication.experiments.suite.report.charts import draw_charts
from replication.experiments.suite.results import start_results
from replication.experiments.suite.schedule import Schedule
from replication.report.documents.aligned_table import lay_out
from replication.report.documents.terminal import blocks_to_text
from tests.support.harness.small_suite import findings_only
from tests.support.harness.suites import shipped_suite


def with_single_faults(suite):
    """Return the failover suite with a figure of its single faults, as a user might write.

    Two more experiments isolate a node and the leader's region.
    """
    [pause] = (each for each in suite.experiment if each.name == "pause")
    experiments = [*suite.experiment]
    for name, target, variants in (
        ("isolation", "leader", pause.variants),
        ("region", "leader-region", [each for each in pause.variants if each.name != "follower"]),
    ):
        changes = {
            "name": name,
            "scenario": "single-fault:leader-partition",
            "set": [*pause.set, "fault[1].shape=isolate", f"fault[1].target={target}"],
            "variant": [
                each.model_copy(update={"label": f"{each.name} isolated"}) for each in variants
            ],
        }
        experiments.append(pause.model_copy(update=changes))
    crashes = ["crash.leader", "crash.follower", "crash.leaderless"]
    selectors = [*crashes, "pause", "slow", "isolation", "region"]
    figure = ChartTable(metric="write-outage", of=selectors)
    return suite.model_copy(update={"experiment": experiments, "figure": figure})


def plan_main_table(folder, name, text, seed=1, seeds=None):
    """Return the results before the first run, and the cases, as with ``--section main``."""
    (folder / "mine.toml").write_text(text, encoding="utf-8")
    options = RunOptions(command="simulate", scenarios=[name, str(folder / "mine.toml")])
    options = replace(options, seeds=seeds) if seeds else replace(options, seed=seed)
    request = make_request(options)
    suite = shipped_suite(name)
    everything = ChartTable(metric="write-p50", of=[each.name for each in suite.experiment])
    suite = suite.model_copy(update={"figure": everything})
    suite = with_single_faults(suite) if name == "failover" else suite
    # Planning the other experiments would take seconds.
    named = cases_named_by(SectionTable(chart=[suite.figure]), suite)
    names = {case_id.partition(".")[0] for case_id in named}
    experiments = [each for each in suite.experiment if each.name in names]
    suite = suite.model_copy(update={"experiment": experiments, "section": []})
    suite, cases = select_sections(suite, plan_cases(suite, request), [MAIN])
    return start_results(suite, request, cases), cases


def run_main_table(folder, name, text, only=None, *, seed=1, seeds=None):
    """Return the results and the cases. With ``only``, the other variants don't run."""
    results, cases = plan_main_table(folder, name, text, seed, seeds)
    wanted = results.cases if only is None else results.suite.case_ids(only)
    for position, case in enumerate(cases):
        if case.id not in wanted and case.runs:
            results.set_unavailable(case.id, "the test omits it")
            cases[position] = replace(case, simulate=False)
        else:
            cases[position] = replace(case, control=None)
    execution = Execution(Schedule(results.suite, results.request, cases), results, folder)
    with findings_only():
        execution.run(1, lambda progress: None)
    assert execution.errors == []
    return results, {case.id: case for case in cases}


def printed_table(chart, results, width=80):
    """Return the lines that a terminal shows for a grid, which is not split."""
    charts = draw_charts(chart, results, brief=True)
    assert all(len(lay_out(each.data, width)) == 1 for each in charts)
    lines = blocks_to_text(charts, width).splitlines()
    assert max(map(cell_len, lines)) <= width
    return lines
