"""The summary of one scenario shows all its metrics, and whatever decides the verdict."""

import re
from copy import deepcopy
from dataclasses import replace
from io import StringIO
from pathlib import Path

import pytest
from rich.console import Console

from replication.analysis.analyse import analyse
from replication.analysis.findings import ExpectationResult, RunFindings, Verdict
from replication.analysis.headline.compose import build_headline
from replication.analysis.records.service import SplitBrain
from replication.plan.faults import describe_disk_fault
from replication.plan.metrics import metric_label
from replication.plan.model import DiskEffect, DiskFault
from replication.plan.resolution.stretch import stretch_notice
from replication.report import outputs
from replication.report.documents.aligned_table import lay_out
from replication.report.documents.model import Command, Table, lines_of, plain_text
from replication.report.documents.terminal import blocks_to_text
from replication.report.pages.topic_reports import reports_of_run
from replication.report.sections.metric_rows import OUTAGE_LABELS, WRONG_DATA
from replication.wording.notes import Note, Priority
from tests.support import findings_sample as sample
from tests.support import reports
from tests.support.findings_sample import derive
from tests.support.histories import Script

QUORUM_METRICS = [
    *("fault1-write-p50", "fault1-read-p50", "fault1-stale-reads"),
    *("fault2-writes-acknowledged", "fault2-reads-acknowledged"),
]


def variants(count: int, sides: tuple[str, ...] = ("leader", "leaderless")) -> list[RunFindings]:
    run = replace(sample.leader_crash(), measures=["write-outage"], expectations=[])
    run.sides = {side: replace(run.sides[side], latency_points=[]) for side in sides}
    run.verdict, run.answer = Verdict.VALID, "A long answer. " * 10
    return [replace(deepcopy(run), name=f"demo:v{index:02}") for index in range(count)]


def words(text: str) -> str:
    return " ".join(text.split())


def tables(runs: list[RunFindings], width: int = 80) -> list[Table]:
    return [b for b in outputs.summary_blocks(runs, width=width) if isinstance(b, Table)]


@pytest.mark.parametrize("width", [60, 80])
@pytest.mark.parametrize("count", [1, 2, 7])
@pytest.mark.parametrize("template", ["", "[{system} sent {messages}]."])
def test_every_metric_that_the_scenario_names_is_in_the_table(width, count, template) -> None:
    names = [*QUORUM_METRICS, "cpu", "write-outage", "lost-writes", "read-p99"]
    runs = [replace(run, measures=names, answer_form=template) for run in variants(count)]
    cells = [c for t in tables(runs, width) for c in (*t.columns, *(row[0] for row in t.rows))]
    labels = [" ".join(map(plain_text, lines_of(cell))).lower() for cell in cells]
    for name in [*names, "messages"] if template else names:
        expected = (OUTAGE_LABELS | WRONG_DATA).get(name, metric_label(name))
        assert expected.lower() in labels, name


def test_five_metrics_of_seven_quorums_fit_80_columns() -> None:
    runs = variants(7, ("leaderless",))
    for number, run in enumerate(runs):
        run.name, run.measures = f"quorums:n3-w{number}-r1", QUORUM_METRICS
        run.sides["leaderless"].title = "Dynamo"
    runs[0].sides["leader"] = variants(1)[0].sides["leader"]
    [first] = tables(runs)
    assert len(reports.figures_of(first)) == 8
    lines = reports.terminal(*runs, width=80).splitlines()
    assert max(map(len, lines)) <= 80
    block = [plain_text(line) for line in lay_out(first, 80)[0].lines]
    rows = [re.split(r"  +", line.strip()) for line in block if "n3-w" in line]
    assert [row[:6] for row in rows] == [
        [path.removeprefix("Dynamo / "), *cells[:5]]
        for path, cells in reports.figures_of(first).items()
        if path != "Raft"
    ]
    assert lines[0] == runs[0].question


@pytest.mark.parametrize("count", [1, 5])
def test_a_lower_bound_does_not_shift_its_row(count: int) -> None:
    runs = variants(count)
    runs[-1].sides["leader"].availability["writes"].lower_bounds = ["longest_outage_ns"]
    table = replace(tables(runs)[0], title="", note="")
    rows = [line for line in blocks_to_text([table], 80).splitlines() if " ms" in line]
    assert any("≥347 ms" in row for row in rows)
    ends = {tuple(cell.end() for cell in re.finditer(r"(?<=...  )\S+( \S+)*", row)) for row in rows}
    assert len(ends) == 1


def test_data_loss_is_in_the_table_of_many_variants() -> None:
    runs = [replace(run, measures=["lost-writes", "cpu"]) for run in variants(7, ("leader",))]
    for run, lost in (runs[2], 58), (runs[5], 3):
        side = run.sides["leader"]
        side.findings["durability"].counts = {"acknowledged": 551}
        side.conflicts.lost_count = lost
    cells = reports.columns_of(*tables(runs))["lost writes"][1:]
    assert (cells[2], cells[5]) == ("58", "3")


@pytest.mark.parametrize("count", [1, 7])
@pytest.mark.parametrize("template", ["", "[{system} sent {messages}]."])
def test_a_split_brain_is_in_the_headline(count: int, template: str) -> None:
    runs = [replace(run, answer_form=template) for run in variants(count, ("leader",))]
    side = runs[0].sides["leader"]
    side.split_brains = [SplitBrain("n1", 1, "n2", 2, 0, 1, 5, 5, 0, [])]
    runs[0].answer = build_headline(template, runs[0].sides)
    headline = reports.terminal(*runs).partition("\n\n")[0]
    assert re.search(r"Split brains [^:]*: Raft (\(v00\) )?1", words(headline))


def test_settings_that_differ_name_their_variants() -> None:
    runs = variants(3, ("leader",))
    for run, configuration in zip(runs, ["async", "async", "one leader per key"], strict=True):
        run.outline.systems["leader"] = [configuration]
    setup = reports.setup_of(*runs)
    assert [setup[f"v0{n}"] for n in range(3)] == ["async", "async", "one leader per key"]


def test_many_variants_have_the_failures_in_the_table_whatever_the_scenario_names() -> None:
    runs = [replace(run, measures=["cpu"]) for run in variants(7, ("leader",))]
    runs[4].sides["leader"].availability["writes"].unserved = 193
    derive(runs[4].sides["leader"], "requests")
    assert reports.columns_of(*tables(runs))["writes failed, of 1,836"][1:][4] == "193"


def test_many_variants_have_their_outage_if_the_scenario_names_no_metric() -> None:
    runs = [replace(run, measures=[]) for run in variants(7, ("leader",))]
    runs[4].sides["leader"].availability["writes"].longest_outage_ns = 1_930_000_000
    assert reports.columns_of(*tables(runs))["longest write outage"][1:][4] == "1.93 s"


def test_a_run_that_failed_states_the_acknowledged_writes_that_a_node_truncated() -> None:
    script = Script(register=False)
    write_id = script.write("c1", "k", 400, 401, node="n1", term=1)
    script.event(3_000, "n1", "log_truncated", from_index=7, entries=1, write_ids=[write_id])
    script.history.problems.append("n2 stopped responding")
    sides = {"leader": analyse(script.history)}
    run = replace(variants(1)[0], sides=sides, answer=build_headline("", sides))
    text = words(reports.terminal(run))
    assert "failed to run: n2 stopped responding." in text
    assert "Dynamo lost 1 of 1 acknowledged write" in text


@pytest.mark.long
def test_the_notice_of_stretched_variants_precedes_their_results() -> None:
    runs = [replace(run, stretch=n) for n, run in enumerate(variants(16, ("leader",)), 1)]
    answer = reports.terminal(*runs).partition("\n\n")[0]
    assert stretch_notice(run.stretch for run in runs) in words(answer)


@pytest.mark.parametrize("count", [1, 2])
def test_the_only_path_is_that_of_the_report_which_links_to_the_other_pages(count: int) -> None:
    runs = [replace(run, folder=f"runs/{n}") for n, run in enumerate(variants(count))]
    runs[0].sides["leader"].failovers[0].old_leader = "n3"
    blocks = outputs.summary_blocks(runs, Path("runs/all/report.html"))
    folder = "runs/0" if count == 1 else "runs/all"
    assert [Path(b.text) for b in blocks if isinstance(b, Command)] == [Path(folder, "report.html")]
    stems = [stem for stem, _ in reports_of_run(runs[0], "report.html")]
    assert stems == ["failover", "conflicts"]
    links = re.findall(r'data-href="([^"]+)"', reports.html(*runs))
    assert {f"{'../0/' * (count > 1)}{stem}.html" for stem in stems} <= {*links}


@pytest.mark.long
@pytest.mark.parametrize("count", [1, 3])
@pytest.mark.parametrize("disks", ["own", "fuse", "simulator"])
def test_a_self_reported_power_loss_is_flagged_next_to_the_result(count: int, disks: str) -> None:
    runs = variants(count, ("leader",))
    side = runs[0].sides["leader"]
    side.simulated, side.simulated_disks = disks == "simulator", disks == "fuse"
    assert "self-reported" not in reports.terminal(*runs)
    power_loss = describe_disk_fault(DiskFault(DiskEffect.LOSE_UNSYNCED), "n1")
    side.faults = [replace(side.faults[0], kind="disk", words=power_loss, power_loss=True)]
    for text in (reports.terminal(*runs), reports.html(*runs)):
        assert ("power loss of Raft is self-reported" in words(text)) == (disks == "own")


@pytest.mark.long
def test_the_full_output_begins_with_the_summary_and_adds_the_causes_of_slow_requests() -> None:
    [run] = variants(1)
    run.sides["leader"].conditions = "The model has no witness."
    run.sides["leaderless"].causes = ["The disk was slow."]
    short, full = reports.terminal(run), reports.terminal(run, full=True)
    assert words(full).startswith(words(short).partition("Add --full")[0])
    assert run.sides["leader"].conditions in short
    assert ("The disk was slow." in short, "The disk was slow." in full) == (False, True)


@pytest.mark.long
def test_quiet_prints_no_notes_but_keeps_the_warnings() -> None:
    [run] = variants(1)
    run.scenario_notes = [Note("marker", "A remark.", Priority.EXPLANATION)]
    run.sides["leader"].faults[0].problem = "the node was already down"
    stream = StringIO()
    outputs.print_runs([run], Console(file=stream, width=100), quiet=True)
    assert "A remark." in reports.terminal(run)
    assert "A remark." not in stream.getvalue()
    assert "the node was already down" in words(stream.getvalue())


def test_every_reason_for_a_failure_is_shown() -> None:
    [run] = variants(1)
    run.expectations = [
        ExpectationResult("", "leader", f"bound {number} holds", Verdict.VIOLATED, "no")
        for number in range(30)
    ]
    side = run.sides["leaderless"]
    check = next(finding for finding in side.findings.values() if finding.promised)
    run.verdict = side.verdict = check.verdict = Verdict.VIOLATED
    failures = [line for line in reports.terminal(run).splitlines() if "✘" in line]
    assert len(failures) == 31
    assert side.title in failures[0]
    assert check.summary[:20] in failures[0]
