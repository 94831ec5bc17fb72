"""One summary feeds the terminal, the page, the Markdown and the JUnit report."""

import io
import re
from html import unescape
from xml.etree.ElementTree import fromstring

import pytest
from rich.console import Console

from replication.analysis.findings import RunFindings, Verdict, findings_to_json
from replication.history import DriverReport, MachineReport
from replication.report import formats, variants
from replication.report.junit import junit_xml
from replication.report.model import Summary, collect_remarks
from replication.report.page import render_html_report, render_markdown
from replication.report.summary import summarize
from replication.report.terminal import print_short_summary, print_summary
from tests.support import findings_sample as sample

RUNS = {
    "leader-crash": sample.leader_crash,
    "split-writers": sample.split_writers,
    "split-writers-lww": lambda: sample.split_writers("lww"),
    "nothing-measured": sample.nothing_measured,
    "hostile": sample.hostile,
}


def terminal(summary: Summary, width: int = 300, **options: object) -> str:
    stream = io.StringIO()
    console = Console(file=stream, width=width, **options)  # type: ignore[arg-type]
    print_summary(console, summary, "runs/latest/report.html")
    return stream.getvalue()


def plain_markdown(text: str) -> str:
    return re.sub(r"\\([!-/:-@\[-`{-~])", r"\1", text)


def plain_page(text: str) -> str:
    """Return what a reader without scripts sees."""
    without = re.sub(r"<(script|style)\b.*?</\1>", " ", text, flags=re.DOTALL)
    return unescape(re.sub(r"<[^>]+>", "\n", without))


@pytest.fixture(params=sorted(RUNS))
def run(request: pytest.FixtureRequest) -> RunFindings:
    return RUNS[request.param]()


def test_every_renderer_shows_the_same_text_and_numbers(run: RunFindings) -> None:
    summary = summarize(run)
    outputs = {
        "terminal": terminal(summary),
        "page": plain_page(render_html_report(summary)),
        "markdown": plain_markdown(render_markdown(summary)),
        "junit": "\n".join(fromstring(junit_xml(summary)).itertext()),
    }
    wanted = {summary.run.again, summary.mark, summary.verdict_sentence}
    cells = set()
    for row in summary.headline_rows:
        cells |= {row.text(head.side) for head in summary.heads if head.side in row.cells}
    assert len(cells) >= 2 or all(side.problems for side in run.sides.values())
    for name, text in outputs.items():
        # JUnit keeps the command as a property and has no verdict of the whole run.
        missing = {cell for cell in cells | (wanted if name != "junit" else set())
                   if " ".join(cell.split()) not in " ".join(text.split())}  # fmt: skip
        # The terminal folds long cells.
        assert not {cell for cell in missing if name != "terminal" or len(cell) < 60}, name


def test_the_conditions_of_a_database_accompany_its_results() -> None:
    run = sample.leader_crash()
    phrase = "Redis: Its Sentinels promote a replica."
    run.sides["leader"].conditions = phrase
    summary = summarize(run)
    stream = io.StringIO()
    print_short_summary(Console(file=stream, width=80), summary)
    variants.print_table(Console(file=stream, width=80), [run, run])
    assert stream.getvalue().count(phrase) == 2
    for text in (
        terminal(summary),
        plain_page(render_html_report(summary)),
        plain_page(variants.render_comparison_page([run, run])),
        plain_markdown(render_markdown(summary)),
        variants.markdown_table([run, run]),
        findings_to_json(run),
    ):
        assert text.count(phrase) == 1


def test_only_differing_conditions_of_a_database_are_repeated() -> None:
    runs = [sample.leader_crash(), sample.leader_crash(), sample.leader_crash()]
    for run, level in zip(runs, ("one", "two", "two"), strict=True):
        run.sides["leader"].conditions = f"SQL: It has an operator. Its level is {level}. Set: x."
    assert collect_remarks(runs) == [
        "SQL: It has an operator. Its level is one. Set: x.",
        "SQL: Its level is two.",
    ]


def test_the_terminal_shows_guarantees_verdicts_witness_and_next_steps() -> None:
    text = terminal(summarize(sample.split_writers("lww")), 120)
    order = [
        "Writers on both sides of a partition",
        "Who may go on writing",
        "✘ FAIL",
        sample.RAFT_PROMISE[:40],
        sample.DYNAMO_PROMISE[:40],
        "Verdicts",
        "Availability and latency",
        "✘ not met",
        "Violations and inconclusive checks",
        "n1 acknowledged c1:401",
        "and 37 more violations",
        "Report: runs/latest/report.html",
    ]
    positions = [text.index(phrase) for phrase in order]
    assert positions == sorted(positions)
    assert text.endswith("\nReproduce: uv run replication compare split-writers --seed 7\n")


@pytest.mark.parametrize("width", [60, 80, 120, 200])
def test_no_line_is_wider_than_the_terminal(width: int, run: RunFindings) -> None:
    lines = terminal(summarize(run), width).splitlines()
    too_long = [line for line in lines if len(line) > width and not line.startswith("Reproduce:")]
    assert not too_long
    assert not [line for line in lines if line != line.rstrip()]


def test_no_color_loses_no_text(monkeypatch: pytest.MonkeyPatch) -> None:
    summary = summarize(sample.split_writers("lww"))
    monkeypatch.delenv("NO_COLOR", raising=False)
    coloured = terminal(summary, 100, force_terminal=True, color_system="standard")
    monkeypatch.setenv("NO_COLOR", "1")
    plain = terminal(summary, 100, force_terminal=True, color_system="standard")
    colour = re.compile(r"\x1b\[[0-9;]*3[0-7][0-9;]*m")
    assert colour.search(coloured)
    assert not colour.search(plain)
    every_code = re.compile(r"\x1b\[[0-9;]*m")

    def visible_text(text: str) -> list[str]:
        return every_code.sub("", text).split()

    assert visible_text(plain) == visible_text(coloured)


def test_an_ascii_terminal_gets_ascii_verdict_marks() -> None:
    stream = io.TextIOWrapper(io.BytesIO(), encoding="ascii")
    print_summary(Console(file=stream, width=100), summarize(sample.split_writers("lww")))
    stream.seek(0)
    text = stream.read()
    assert "x FAIL, 38 violations" in text
    assert "+ PASS" in text


def test_missing_metrics_are_dashes_not_zeros() -> None:
    summary = summarize(sample.nothing_measured())
    rows = {row.label: row.text("leader") for section in summary.measures for row in section.rows}
    for label in (
        "Longest write outage",
        "Reads acknowledged",
        "Read latency, 99th percentile",
        "Convergence time after healing",
    ):
        assert rows[label] == formats.DASH, label
    assert "nan" not in render_html_report(summary).lower()


def test_latencies_on_simulated_and_real_disks_are_not_compared() -> None:
    run = sample.leader_crash()
    run.sides["leader"].simulated_disks = True
    rows = {row.label: row for section in summarize(run).measures for row in section.rows}
    for label in ("Write latency, median", "Read latency, 99th percentile"):
        assert rows[label].text("leader") == "simulated disk"
        assert rows[label].text("leaderless") not in ("simulated disk", formats.DASH)
        assert not rows[label].note
    assert rows["Longest write outage"].text("leader") != "simulated disk"
    assert (
        render_html_report(summarize(run)).count(
            "simulated disks are not comparable with real ones"
        )
        == 1
    )


def test_one_side_alone_has_no_comparison() -> None:
    summary = summarize(sample.nothing_measured())
    assert summary.comparison_heading == ""
    assert all(not row.note for section in summary.measures for row in section.rows)


def test_failover_steps_that_only_one_side_has_are_dashes_on_the_other() -> None:
    result = summarize(sample.leader_crash()).measures
    rows = {row.label: row for section in result for row in section.rows}
    assert rows["New leader elected after"].text("leader") == "198 ms"
    assert rows["New leader elected after"].text("leaderless") == formats.DASH
    assert rows["First write acknowledged after"].note == "39\N{MULTIPLICATION SIGN} shorter"


def test_the_longest_outage_of_several_faults_is_shown() -> None:
    run = sample.leader_crash()
    second = sample.crash_failover(leader=True)
    second.fault, second.write_outage_ns = 2, 7_000_000_000
    run.sides["leader"].failovers.append(second)
    result = summarize(run).measures
    rows = {row.label: row.text("leader") for section in result for row in section.rows}
    assert rows["Write outage after the fault"] == "7.00 s"


def test_violated_guarantees_come_first_and_other_checks_fail_nothing() -> None:
    judgements = summarize(sample.split_writers("lww")).check_results
    first = judgements[0]
    assert (first.finding.verdict, first.finding.promised) == (Verdict.VIOLATED, True)
    unpromised = next(
        check_result for check_result in judgements if not check_result.finding.promised
    )
    assert unpromised.mark == "○ violated"
    assert unpromised.needs_explanation


def test_caveats_name_each_reason_to_distrust_the_results() -> None:
    run = sample.leader_crash()
    side = run.sides["leader"]
    side.generator_bound = side.interrupted = side.simulated = True
    side.problems = ["n4 stopped: the store is corrupt (DATA_LOSS)"]
    side.faults[0].effective = False
    side.findings["linearizability"].coverage.notes = ["fault 1 left no evidence"]
    summary = summarize(run)
    serious = " ".join(mark.words for mark in summary.caveats if mark.serious)
    for phrase in ("Interrupted", "DATA_LOSS", "Generator-bound", "no evidence"):
        assert phrase in serious
        assert phrase in terminal(summary)
    assert any("fault 1 left no evidence" in mark.words for mark in summary.caveats)


def test_driver_lag_that_barely_affects_latency_is_not_a_warning() -> None:
    run = sample.leader_crash()
    side = run.sides["leader"]
    side.generator_bound = True
    side.driver = DriverReport(1000, 995, 87_000, 7_060_000, 0.107, True)
    for share, felt in ((0.03, False), (0.4, True)):
        side.lag_share = share
        marks = [item for item in summarize(run).caveats if "Generator-bound" in item.words]
        assert [mark.serious for mark in marks] == [felt]
        assert "1 % of operations more than 7.06 ms late (limit 2 ms" in marks[0].words
    side.lag_share, side.driver.cpu_share = 0.03, 0.7
    (mark,) = [item for item in summarize(run).caveats if "Generator-bound" in item.words]
    assert mark.serious
    unsent = [item for item in summarize(run).caveats if "never started" in item.words]
    assert [(mark.words[:4], mark.serious) for mark in unsent] == [("5 of", False)]


def test_too_few_clients_cause_a_warning() -> None:
    run = sample.leader_crash()
    side = run.sides["leader"]
    seconds = (side.load_end_ns - side.load_start_ns) // 1_000_000_000
    side.driver = DriverReport(150 * seconds, 150 * seconds, clients=10)
    for took_ms, named in ((40.0, False), (153.0, True)):
        side.reads.p50_ms = took_ms
        marks = [item for item in summarize(run).caveats if "10 clients can sustain" in item.words]
        assert [mark.serious for mark in marks] == [True] * named
    assert "150/s only if a request takes less than 66.7 ms; here it took 153 ms" in marks[0].words
    assert marks[0].words.endswith("set workload.clients to at least 29.")  # 150/s * 153 ms / 0.8


def test_a_busy_machine_causes_a_warning_and_disables_comparisons() -> None:
    run = sample.leader_crash()
    assert any(row.note for section in summarize(run).measures for row in section.rows)
    run.sides["leaderless"].machine = MachineReport(0.85, 0.385)
    summary = summarize(run)
    assert "the machine was too busy" in junit_xml(summary)
    assert not any(row.note for section in summary.measures for row in section.rows)
    (mark,) = [item for item in summary.caveats if item.side == "leaderless" and item.serious]
    assert "The nodes waited for a CPU core for 85.0 % of the workload" in mark.words
    assert "Other programs" not in mark.words, "their CPU use was not measured"


def test_a_real_database_reports_only_driver_wait_and_other_programs() -> None:
    run = sample.leader_crash()
    for side in run.sides.values():
        side.machine = MachineReport(None, 0.385, 0.71)
    marks = summarize(run).caveats
    assert not any("schedstat" in mark.words for mark in marks)
    phrase = next(mark.words for mark in marks if "too busy" in mark.words)
    assert "The load driver waited for a CPU core for 38.5 % of the workload" in phrase
    assert "Other programs used 71.0 % of the CPU." in phrase
    assert "nodes" not in phrase


def test_a_kernel_without_schedstat_causes_one_caveat() -> None:
    marks = summarize(sample.leader_crash()).caveats
    assert [mark.serious for mark in marks if "schedstat" in mark.words] == [False]


def test_differing_settings_are_separate_from_common_ones() -> None:
    summary = summarize(sample.leader_crash())
    differing = {name: values for name, *values in summary.differing_settings.rows}
    assert differing["heartbeat"] == ["30 ms", formats.DASH]
    assert differing["quorum.w"] == [formats.DASH, "2"]
    assert dict(summary.common_settings) == {"nodes": "5", "sync": "on"}


def test_hostile_text_reaches_no_terminal(run: RunFindings) -> None:
    text = terminal(summarize(sample.hostile()), 100)
    assert "\x1b" not in text
    assert "\u202e" not in text
    assert "\\x1b[31m" in text
    assert "k" * 41 not in text


def test_merkle_bytes_sent_are_reported_with_the_bytes_that_differed() -> None:
    run = sample.split_writers()
    run.sides["leaderless"].conflicts.repairs = {
        "merkle_ranges_compared": 64,
        "merkle_ranges_differing": 3,
        "merkle_bytes_sent": 2600,
        "merkle_bytes_differing": 2000,
    }
    text = plain_markdown(render_markdown(summarize(run)))
    assert "merkle ranges compared (64), merkle ranges differing (3)" in text
    assert "merkle bytes sent (2.54 KiB), merkle bytes differing (1.95 KiB)" in text
