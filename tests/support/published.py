"""Publishes the results of the comparison, and checks that the published verdicts are current.

The README and the manual take their measured figures from ``docs/comparison.json``. This command
measures them again on an idle machine, and then rewrites that file, the pages and their pictures:

    uv run python -m tests.support.release_figures FOLDER [PART...]

A rate or a latency is the median of at least five executions, with their range. The output of a
single execution appears only as a sample: that of `quick` is the one with the median latency of
Raft's writes, and the other reports run once. Nothing is written if the results contradict the
manual. Correct a recommendation in ``published_choices.py``, and another statement on its page and
in ``published_pooled.py``.

After `replication simulate --full`, the next command replaces the simulated verdicts, and the
picture that ``published_failover.py`` draws. With ``--check``, it fails if the verdicts differ from
the published ones.

    uv run python -m tests.support.published RUN [--check]
"""

import argparse
import json
import re
import shlex
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import median

from replication.analysis.metrics.lookup import find_worst_run
from replication.experiments.built_in.overview.page import QuickPage
from replication.experiments.built_in.shared.storage import read_report
from replication.experiments.suite.claims import Outcome, judge_claim
from replication.experiments.suite.definition.load import load_suite
from replication.experiments.suite.definition.references import Reference, parse_reference
from replication.experiments.suite.planner.section_filter import find_sections
from replication.experiments.suite.report.charts import metrics_shown, plan_grid
from replication.experiments.suite.results import read_results
from replication.plan.load import find_suite
from replication.report.documents.series import base_metric, estimate_metric, estimate_worst
from replication.report.documents.terminal import blocks_to_text
from replication.report.sections.catch_up import catch_up_table
from tests.benchmarks.rounds import describe_rounds
from tests.support.page_outputs import execute
from tests.support.pages import table
from tests.support.paths import ROOT
from tests.support.pictures import FIGURE, figure_svg, photograph_fault_table, photograph_report
from tests.support.published_choices import (
    EXECUTIONS_MIN,
    choice_references,
    choices_table,
)
from tests.support.published_claims import claims_table
from tests.support.published_failover import write_failover_picture
from tests.support.published_pooled import (
    STATEMENTS,
    capacity_table,
    check_statements,
    format_cell,
    summarize_execution,
)
from tests.support.published_quick import check_quick, median_position, quick_table, summarize_quick

README, GUIDE = ROOT / "README.md", ROOT / "docs/guide"
STORED = ROOT / "docs/comparison.json"
WIDTH = 80  # of the terminal
PUBLISH = "uv run python -m tests.support.release_figures FOLDER {}"
# The reports of which a page shows one execution as a sample.
SAMPLE_PAGES = {
    "failover": "failover-and-recovery.md",
    "recovery": "failover-and-recovery.md",
    "conflicts": "conflicts-and-lost-data.md",
}
# The parts of the page "Benchmarks", each with the script that prints it.
BENCHMARKS = {
    "rates": "tests.benchmarks.request_rates",
    "client": "tests.benchmarks.client_rate --systems raft",
    "histories": "tests.benchmarks.histories",
    "transactions": "tests.benchmarks.transactions --sizes 10000 100000 1000000 --baseline ''",
}
# A command that a page gives with its duration, and the name of its suite.
TIMED_COMMAND = re.compile(r"(`replication compare ?(\w*)` \(about )\d+( min\))")
REPORT_PICTURES = {"failover": "failover-report.png", "conflicts": "conflict-report.png"}
PICTURED_SECTION = "Other protocols"
ROLES = "measured", "simulated", "controls"
# A label, and the variants without their number of nodes.
SCALING = (
    ("Raft", "scaling.leader"),
    ("sharded Raft, 3 copies", "scaling.sharded"),
    ("Dynamo, N = 3", "scaling.leaderless"),
)
SCALING_SHARE = "5 %"
SCALING_COLUMNS = "7.ratio.throughput", "3.write-p50", "7.write-p50"


@dataclass(frozen=True)
class Execution:
    """A command that has finished."""

    command: str
    path: Path  # the folder of a suite, or the output of a benchmark
    seconds: float | None = None  # None if it was not timed without an interruption


def pool(executions):
    """Return the first execution with the runs of all, each marked with its execution."""
    if len(executions) > 1:
        for number, execution in enumerate(executions):
            for series in execution.series.values():
                for role in ROLES:
                    runs = getattr(series, role)
                    runs[:] = [replace(run, execution=number) for run in runs]
    results, *others = executions
    for other in others:
        for case_id, series in other.series.items():
            pooled = results.series[case_id]
            for role in ROLES:
                runs = getattr(pooled, role)
                known = {(run.side.simulated, run.side.seed) for run in runs}
                for run in getattr(series, role):
                    if (run.side.simulated, run.side.seed) not in known:
                        runs.append(run)
                    elif not run.side.simulated:  # a simulation would only repeat itself
                        raise SystemExit(f"`{other.command}` repeats a seed of {case_id}")
    return results


def pictured_chart(suite):
    """Return the chart of the comparison that the guide has as a picture."""
    [section] = find_sections(suite, [PICTURED_SECTION])
    return section.chart[0]


def published_references(results):
    ids = {id(series): case_id for case_id, series in results.series.items()}
    shown = metrics_shown(pictured_chart(results.suite), results)
    yield from (Reference(ids[id(series)], metric) for series, metric in shown)
    yield from (parse_reference(case + end) for _, case in SCALING for end in SCALING_COLUMNS)
    yield from choice_references()


def measurements(results):
    """Return each published metric by execution and seed, and the verdicts."""
    values = {}
    for reference in published_references(results):
        if figure := results.figure(reference):
            executions = {}
            for sample in sorted(figure.samples, key=lambda sample: sample.run.side.seed):
                by_seed = executions.setdefault(sample.run.execution, {})
                # A sample may be one slice, and only its whole run is published.
                series, run = results.series[reference.case_id], sample.run
                value = sample.value
                if run.slice is not None:
                    value = series.value(replace(run, slice=None), reference.metric)
                by_seed[run.side.seed] = value
            values[f"{reference.case_id}.{reference.metric}"] = [*executions.values()]
    return {"verdicts": verdicts(results), "values": values}


def report_lines(name, folder):
    """Return what the command of a report printed, without its paths, or the recovery table."""
    if name == "recovery":
        results = read_results(folder)
        [section] = (each for each in results.suite.section if each.report == "recovery")
        output = blocks_to_text([catch_up_table(results.select(section.of))], WIDTH)
    else:
        output = execute(f"replication report {shlex.quote(str(folder.resolve()))}", {})
        output = re.split(r"^(?:Repeat more: |Report: |--full adds )", output, flags=re.M)[0]
    return output.strip().splitlines()


def benchmark_lines(execution):
    """Return the table that a benchmark printed, with its caption."""
    rows, caption, *_ = execution.path.read_text(encoding="utf-8").strip().split("\n\n")
    if caption != describe_rounds(EXECUTIONS_MIN):
        raise SystemExit(f"the manual needs {EXECUTIONS_MIN} rounds of `{execution.command}`")
    return [*rows.splitlines(), "", caption]


def verdicts(results):
    def describe(verdict):
        if verdict.outcome is not Outcome.ONLY_IF:
            return f"**{verdict.outcome.capitalize()}.**"
        return f"**Only if** {'; '.join(counter.only_if for counter, _ in verdict.conditions)}."

    return {c.text: describe(judge_claim(c, results)) for c in results.suite.claims if c.holds}


def read_stored():
    return json.loads(STORED.read_text(encoding="utf-8"))


def stored_estimate(stored, reference):
    """Return a published figure. Of several executions, each is one sample of its interval."""
    metric = parse_reference(reference).metric
    executions = [[*by_seed.values()] for by_seed in stored["values"][reference]]
    values = [value for execution in executions for value in execution]
    if worst := find_worst_run(base_metric(metric), values):
        return estimate_worst(metric, values[worst.position], worst)
    if len(stored["commands"]) > 1:
        values = [*map(median, executions)]
    return estimate_metric(metric, values)


def write_stored(stored):
    """Write the stored results, with the runs of an execution on one line, and the pages."""
    pages = render_pages(stored)
    text = json.dumps(stored, indent=1, ensure_ascii=False)
    text = re.sub(r'\{(\s+"\d+":[^}]*)\}', lambda runs: f"{{{' '.join(runs[1].split())}}}", text)
    # The value, the text and the total of a pooled figure also share a line.
    text = re.sub(r'\[\s+([\d.e+-]+),\s+(".*"),\s+(".*")\s+\]', r"[\1, \2, \3]", text)
    STORED.write_text(text + "\n", encoding="utf-8")
    for page, text in pages.items():
        page.write_text(text, encoding="utf-8")


def throughput_results(stored):
    """Return the README's two sentences on throughput."""
    summaries = stored["executions"]["capacity"]
    raft, dynamo = (
        format_cell(summaries, f"paired-writes.{system}.throughput")
        for system in ("leader", "leaderless")
    )
    raft_gain, dynamo_gain = (
        stored_estimate(stored, f"scaling.{system}7.ratio.throughput")
        for system in ("leader", "leaderless")
    )
    source = ", in one repetition" if len(summaries) == 1 else ""
    return [
        f"On three nodes with 25 % of a core each, our Raft served writes at {raft} and our Dynamo "
        f"at {dynamo}{source}.",
        f"With {SCALING_SHARE} of a core each and many keys, seven Dynamo nodes had {dynamo_gain} "
        f"the [throughput](docs/guide/throughput.md) of three, and seven Raft nodes {raft_gain}.",
    ]


def render_pages(stored):
    """Return the text of each page that shows the stored results."""
    executions = stored["executions"]
    check_quick(executions["quick"])
    check_statements("capacity", executions["capacity"])
    choices = choices_table(stored["values"])
    claims = claims_table(stored["simulated_verdicts"], stored["verdicts"])
    readme = {
        "quick": quick_table(executions["quick"], with_range=False),
        "throughput": throughput_results(stored),
    }
    method = {
        "quick": quick_table(executions["quick"], with_range=True),
        "commands": ["```", *stored["commands"], "```"],
    }
    scaling = []
    for label, case in SCALING:
        scaling.append([label, *(str(stored_estimate(stored, case + c)) for c in SCALING_COLUMNS)])
    latencies = "median write, 3 nodes", "median write, 7 nodes"
    headings = "system", "throughput of 7 nodes relative to 3", *latencies
    throughput = {
        "capacity": capacity_table(executions["capacity"]),
        "scaling": table(headings, scaling),
    }
    pages = {
        README: readme,
        GUIDE / "getting-started.md": {"quick": ["```text", *stored["quick"], "```"]},
        GUIDE / "textbook-claims.md": {"claims": claims, "choices": choices},
        GUIDE / "throughput.md": throughput,
        ROOT / "docs/reference/method.md": method,
        ROOT / "docs/reference/benchmarks.md": {**stored["benchmarks"]},
    }
    for name, page in SAMPLE_PAGES.items():
        pages.setdefault(GUIDE / page, {})[name] = ["```text", *stored["reports"][name], "```"]
    minutes = stored["minutes"]
    return {page: with_durations(with_parts(page, parts), minutes) for page, parts in pages.items()}


def with_durations(text, minutes):
    """Return the text of a page, with the stored duration after each ``TIMED_COMMAND``."""

    def timed(found):
        start, suite_name, end = found.groups()
        return f"{start}{minutes[suite_name or 'comparison']}{end}"

    return TIMED_COMMAND.sub(timed, text)


def with_parts(page, parts):
    """Return the text of a page, with each marked part replaced by its lines."""
    text = re.sub(
        r"(<!-- published: (\w+) -->\n).*?(<!-- end -->)",
        lambda part: part[1] + "\n".join([*parts.pop(part[2]), part[3]]),
        page.read_text(encoding="utf-8"),
        flags=re.S,
    )
    assert not parts, f"{page.name} lacks the parts {[*parts]}"
    return text


def read_measured(execution):
    """Return the results of an execution; raise SystemExit unless it measured all of its runs."""
    results = read_results(execution.path)
    if not results.request.real:
        raise SystemExit(f"{execution.path} is a simulation, but the manual needs a measurement")
    if results.missing:
        raise SystemExit(f"`{execution.command}` did not finish; resume it on an idle machine")
    return results


def require_measured_page(execution):
    """Raise SystemExit unless all runs of a report's first page were measured."""
    page = read_report(execution.path)
    if page.missing:
        raise SystemExit(f"`{execution.command}` did not finish; resume it on an idle machine")
    if page.is_simulated:
        raise SystemExit(f"{execution.path} is a simulation, but the manual needs a measurement")


def store_part(stored, part, executions):
    """Replace what ``stored`` has from one part of ``release_figures``."""
    if part == "benchmarks":
        by_command = {execution.command: execution for execution in executions}
        for name, command in BENCHMARKS.items():
            stored["benchmarks"][name] = benchmark_lines(by_command[command])
        return
    if part in SAMPLE_PAGES:
        [execution] = executions
        (read_measured if part == "recovery" else require_measured_page)(execution)
        stored["reports"][part] = report_lines(part, execution.path)
        return
    if part == "quick":
        for execution in executions:
            require_measured_page(execution)
        summaries = [summarize_quick(QuickPage(read_report(each.path))) for each in executions]
        stored["executions"][part] = summaries
        stored["quick"] = report_lines(part, executions[median_position(summaries)].path)
    elif part in STATEMENTS:
        measured = map(read_measured, executions)
        stored["executions"][part] = [summarize_execution(part, results) for results in measured]
    else:
        if not all(read_report(execution.path).has_sections for execution in executions):
            raise SystemExit(
                "a comparison has only its first page; complete it with --resume --full"
            )
        stored["commands"] = [f"{execution.command} --full" for execution in executions]
        stored |= measurements(pool([*map(read_measured, executions)]))
    durations_s = [execution.seconds for execution in executions if execution.seconds]
    if durations_s and part in stored["minutes"]:
        stored["minutes"][part] = max(1, round(median(durations_s) / 60))


def draw_pictures(part, executions):
    if part == "comparison":
        results = pool([*map(read_measured, executions)])
        grid = plan_grid(pictured_chart(results.suite), results)
        FIGURE.write_text(figure_svg(grid), encoding="utf-8")
    if part in REPORT_PICTURES:
        photograph_report(executions[0].path / "report.html", REPORT_PICTURES[part])
    if part == "failover":
        photograph_fault_table(executions[0].path / "report.html")


def publish_measurements(parts):
    """Publish some parts of ``release_figures``, each with its executions, and keep the others."""
    stored = read_stored()
    for part, executions in parts.items():
        count = len({execution.command for execution in executions})
        if part not in (*SAMPLE_PAGES, "benchmarks") and count < EXECUTIONS_MIN:
            problem = f"needs {EXECUTIONS_MIN} executions with different seeds, but has {count}"
            raise SystemExit(f"{part} {problem}")
        store_part(stored, part, executions)
    write_stored(stored)
    for part, executions in parts.items():
        draw_pictures(part, executions)


def main():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("folder", type=Path)
    parser.add_argument("--check", action="store_true")
    options = parser.parse_args()
    results, stored = read_results(options.folder), read_stored()
    simulated = verdicts(results)
    is_whole = results.suite.section == load_suite(find_suite("comparison")).section
    if results.request.real or results.missing or not is_whole:
        problem = f"{options.folder} is not a finished `replication simulate --full`"
        raise SystemExit(f"{problem}; to publish measurements, run {PUBLISH.format('[PART...]')}")
    if not options.check:
        write_stored({**stored, "simulated_verdicts": simulated})
        write_failover_picture()
    elif changed := sorted(simulated.items() ^ stored["simulated_verdicts"].items()):
        print(*map(" ".join, changed), sep="\n")
        raise SystemExit("the verdicts differ; if that is right, publish without --check")


if __name__ == "__main__":
    main()
