"""The comparison of variants: a column per varied side, and one for the shared side."""

import csv
import io
import re
from dataclasses import replace
from pathlib import Path
from xml.etree.ElementTree import fromstring

import pytest
from click.testing import CliRunner

from replication.analysis.metrics.lookup import format_metric
from replication.checker.findings import Verdict
from replication.cli import main
from replication.history import MachineReport
from replication.plan.metrics import METRICS
from replication.protocol import Family
from replication.report import outputs
from replication.report.labels import variants
from replication.report.labels.verdicts import state_verdict
from replication.report.pages import summary
from replication.report.pages.spreadsheet import as_csv
from replication.report.storage.run_directory import create, write_reports
from tests.support import reports
from tests.support.findings_sample import leader_crash as sample


@pytest.mark.parametrize("varied", list(Family))
def test_every_variant_has_a_column_and_the_shared_side_one(varied: Family) -> None:
    first = replace(sample(), name="demo:one", answer_form="So it is.")
    second = replace(
        sample(),
        name="demo:two",
        sides={varied.value: sample().sides[varied]},
        answer="So it is.",
        answer_form="So it is.",
    )
    shared = next(family.value for family in Family if family is not varied)
    columns = [(c.series.family, c.series.label) for c in variants.columns_of([first, second])]
    assert columns == [(varied, "one"), (varied, "two"), (shared, "")]
    assert variants.variant_headlines([first, second])[1] == ("two", "So it is.")


def test_several_systems_are_answered_in_one_sentence() -> None:
    form = "No writes [for {write-outage} with {system}]."
    runs = []
    for system in ("redis", "etcd"):
        run = replace(sample(), name=f"demo:leader={system}", answer_form=form)
        run.sides["leader"].title = system
        runs.append(run)
    del runs[1].sides["leaderless"]  # it ran once for both
    headline = "No writes for 347 ms with redis, for 347 ms with etcd, for 9.00 ms with Dynamo"
    ((name, phrase),) = variants.variant_headlines(runs)
    assert (name, phrase.startswith(headline)) == ("", True), phrase


def test_a_single_run_is_as_short_in_markdown_as_in_a_terminal() -> None:
    run = replace(sample(), answer="It | is *so*.", answer_form="It | is *so*.")
    lines = outputs.markdown([run]).splitlines()
    assert lines[:3] == [f"## {run.question}", "", r"**It \| is \*so\*.**"]
    assert "| Longest write outage | 347 ms | 9.00 ms |" in (
        " ".join(line.split()) for line in lines
    )
    assert lines[-1] == f"Reproduce: `{run.again}`"
    assert len(lines) < 26 + len(run.expectations)


def test_csv_has_a_row_for_each_side_and_no_formula() -> None:
    runs = [replace(sample(), name=name) for name in ("=1+1", "-w", "@a", "\tb", "steady:w=1")]
    rows = list(csv.DictReader(io.StringIO(as_csv(runs))))
    names = ["'=1+1", "'-w", "'@a", "'\tb", "steady:w=1"]
    assert [row["scenario"] for row in rows] == [name for name in names for _ in Family]
    assert [row["side"] for row in rows[:2]] == [*Family]
    assert float(rows[0]["write-outage"]) == pytest.approx(347, abs=1)
    assert {*rows[0]} >= {measure.name for measure in METRICS}


@pytest.mark.long
def test_the_overview_chart_can_be_exported_as_svg(tmp_path: Path) -> None:
    for scenario in ("one", "two"):
        folder = create(tmp_path, scenario, 7, 0)
        write_reports(folder, replace(sample(), name=scenario, folder=str(folder)))
    file = tmp_path / "picture.svg"
    phrase = ["report", "one", "--out", str(tmp_path), "--svg", str(file)]
    result = CliRunner().invoke(main, phrase)
    assert result.exit_code == 0, result.output
    picture = fromstring(file.read_text(encoding="utf-8"))
    assert picture.tag == "{http://www.w3.org/2000/svg}svg"
    texts = [*picture.itertext()]
    assert "1. kill the leader (n3)" in texts
    assert any("svg text { fill:" in text for text in texts), "the style sheet is embedded"


def printed_lines(width: int, count: int) -> list[str]:
    runs = [
        replace(
            sample(),
            name=f"demo:v{index}",
            measures=["write-outage"],
            answer=f"It is {index}.",
            answer_form="It is.",
        )
        for index in range(count)
    ]
    lines = reports.terminal(*runs, width=width).splitlines()
    assert all(len(line) <= width for line in lines)
    return [line.strip() for line in lines]


def test_variants_are_columns_if_they_fit() -> None:
    assert any(line.startswith("Longest write") for line in printed_lines(160, 2))


@pytest.mark.parametrize("count", [3, 6])
def test_variants_with_more_than_four_columns_are_rows_below_the_question(count: int) -> None:
    question, remark, *lines = printed_lines(70, count)
    assert question == sample().question
    assert remark.startswith("Passed: every expectation was met. It is.")
    assert not any("It is" in line for line in lines)
    assert [line.split()[:2] for line in lines if re.match(r"v\d ", line)] == [
        [f"v{index}", outage] for outage in ("347", "9.00") for index in range(count)
    ]


def test_the_metrics_of_the_scenario_come_before_the_harms() -> None:
    runs = [replace(sample(), name=f"demo:{name}", measures=["cpu"]) for name in ("one", "two")]
    labels = [*filter(None, reports.rows_of(summary.main_table(runs)))]
    cpu = "CPU time of all nodes per operation sent"
    assert labels.index(cpu) < labels.index("Longest write outage")
    runs = [replace(run, answer_form="[{system} used {cpu}].") for run in runs]
    labels = [*filter(None, reports.rows_of(summary.main_table(runs)))]
    assert labels[0] == cpu
    assert "Stale reads" in labels
    assert "Split votes" not in labels


def test_columns_whose_machine_was_too_busy_are_marked() -> None:
    runs = [replace(sample(), name=f"demo:{name}") for name in ("one", "two")]
    runs[1].sides["leader"].machine = MachineReport(driver_waited_share=0.9)
    cells = reports.rows_of(summary.main_table(runs))["Runs on a busy machine"]
    assert cells == ["0 of 1", "0 of 1", "1 of 1", "0 of 1"]


def test_a_variant_that_did_not_pass_is_named_with_its_reason() -> None:
    runs = [replace(sample(), name=f"demo:{name}", expectations=[]) for name in ("one", "two")]
    for run in runs:
        run.verdict = Verdict.VALID
    assert " ".join(state_verdict(runs)) == "No guarantee was violated, and no limit was set."
    runs[1].verdict = runs[1].sides["leaderless"].verdict = Verdict.UNKNOWN
    for finding in runs[1].sides["leaderless"].findings.values():
        finding.promised = False
    headline = " ".join(state_verdict(runs))
    assert headline.startswith("Inconclusive: ")
    assert "Dynamo-style (two) makes no guarantees that can be checked" in headline


def test_a_metric_is_formatted_with_its_unit() -> None:
    assert format_metric("availability.writes.longest_outage_ns", 312_000_000) == "312 ms"
    assert format_metric("handoffs.0.during.p90_ms", 228.384) == "228 ms"
    assert format_metric("handoffs.0.refused_count", 223) == "223"
    assert format_metric("snapshots.0.bytes", 1_250_800) == "1.19 MiB"
