"""The summary of one scenario fits a terminal, and hides nothing that decides the verdict."""

from dataclasses import replace
from io import StringIO

import pytest
from rich.console import Console

from replication.analysis.findings import ExpectationResult, RunFindings, Verdict
from replication.plan.faults import describe_disk_fault
from replication.plan.model import DiskEffect, DiskFault
from replication.plan.stretch import stretch_notice
from replication.report import outputs
from replication.report.documents.model import Table
from replication.report.pages.terminal_summary import LINES_MAX
from tests.support import findings_sample as sample
from tests.support import reports


def variants(count: int, sides: tuple[str, ...] = ("leader", "leaderless")) -> list[RunFindings]:
    run = replace(sample.leader_crash(), measures=["write-outage"], expectations=[])
    run.sides = {side: replace(run.sides[side], latency_points=[]) for side in sides}
    run.verdict, run.answer = Verdict.VALID, "A long answer. " * 10
    return [replace(run, name=f"demo:v{index:02}") for index in range(count)]


def words(text: str) -> str:
    return " ".join(text.split())


@pytest.mark.long
@pytest.mark.parametrize(
    ("count", "sides"),
    [(2, ("leader", "leaderless")), (8, ("leader", "leaderless")), (15, ("leader",))],
)
def test_every_variant_is_shown_within_the_limit(count: int, sides: tuple[str, ...]) -> None:
    text = reports.terminal(*variants(count, sides))
    assert len(text.splitlines()) <= LINES_MAX
    assert all(f"v{index:02}" in text for index in range(count))


@pytest.mark.long
def test_the_notice_of_stretched_variants_is_the_first_line_and_fits() -> None:
    runs = [replace(run, stretch=n) for n, run in enumerate(variants(16, ("leader",)), 1)]
    lines = reports.terminal(*runs).splitlines()
    assert len(lines) <= LINES_MAX
    assert lines[0].startswith(stretch_notice(run.stretch for run in runs))


def test_variants_of_the_same_systems_share_a_row() -> None:
    [table] = [block for block in outputs.summary_blocks(variants(3)) if isinstance(block, Table)]
    assert table.columns[0] == "Raft / Dynamo-style"
    assert [row[:2] for row in table.rows] == [[f"v0{n}", "347 ms / 9.00 ms"] for n in range(3)]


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
def test_long_notes_give_way_to_short_ones_and_are_counted() -> None:
    [run] = variants(1)
    run.sides["leader"].conditions = "The model has no witness."
    run.sides["leaderless"].causes = [f"cause {number} " * 40 for number in range(6)]
    text = reports.terminal(run)
    assert len(text.splitlines()) <= LINES_MAX
    assert run.sides["leader"].conditions in text
    shown = sum(f"cause {number}" in words(text) for number in range(6))
    assert f"{6 - shown} more notes" in words(text)


@pytest.mark.long
def test_quiet_prints_no_notes_but_keeps_the_warnings() -> None:
    [run] = variants(1)
    run.remark, run.sides["leader"].faults[0].problem = "A remark.", "the node was already down"
    stream = StringIO()
    outputs.print_runs([run], Console(file=stream, width=100), quiet=True)
    assert run.remark in reports.terminal(run)
    assert run.remark not in stream.getvalue()
    assert "the node was already down" in words(stream.getvalue())


def test_every_reason_for_a_failure_is_shown_even_beyond_the_limit() -> None:
    [run] = variants(1)
    run.expectations = [
        ExpectationResult("", "leader", f"bound {number} holds", Verdict.VIOLATED, "no")
        for number in range(LINES_MAX)
    ]
    side = run.sides["leaderless"]
    check = next(finding for finding in side.findings.values() if finding.promised)
    run.verdict = side.verdict = check.verdict = Verdict.VIOLATED
    failures = [line for line in reports.terminal(run).splitlines() if "✘" in line]
    assert len(failures) == LINES_MAX + 1
    assert side.title in failures[-1]
    assert check.title.lower() in failures[-1]
