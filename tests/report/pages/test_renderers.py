"""One summary feeds the terminal, the page, the Markdown and the JUnit report."""

import io
import json
import re
from dataclasses import replace
from html import unescape
from xml.etree.ElementTree import fromstring

import pytest
from rich.console import Console

from replication.analysis.findings import RunFindings, Verdict, findings_to_json
from replication.history import DriverReport, MachineReport
from replication.report import outputs
from replication.report.documents.figures import Absence
from replication.report.labels.verdicts import describe_verdict
from replication.report.notes.collect import collect_notes
from replication.report.pages import summary
from replication.report.pages.run_report import for_display, run_report
from replication.report.sections import checks
from replication.wording.amounts import DASH
from tests.support import findings_sample as sample
from tests.support import reports

RUNS = {
    "leader-crash": sample.leader_crash,
    "split-writers": sample.split_writers,
    "split-writers-lww": lambda: sample.split_writers("lww"),
    "nothing-measured": sample.nothing_measured,
    "hostile": sample.hostile,
}


def terminal(run: RunFindings, width: int = 300, **options: object) -> str:
    stream = io.StringIO()
    run = replace(run, folder="runs/latest")
    outputs.print_runs([run], Console(file=stream, width=width, **options), full=True)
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
    texts = {
        "terminal": terminal(run),
        "page": plain_page(reports.html(run)),
        "markdown": plain_markdown(reports.markdown(run)),
        "junit": "\n".join(fromstring(reports.junit(run)).itertext()),
    }
    shown = for_display(run)
    wanted = {shown.again, describe_verdict(shown)}
    rows = reports.rows_of(summary.main_table([shown]))
    cells = {cell for label, row in rows.items() if label for cell in row}
    has_values = any(side.operations.get("ok") and not side.problems for side in run.sides.values())
    assert len(cells) >= 2 or not has_values
    for name, text in texts.items():
        # JUnit keeps the command as a property and has no verdict of the whole run.
        missing = {cell for cell in cells | (wanted if name != "junit" else set())
                   if " ".join(cell.split()) not in " ".join(text.split())}  # fmt: skip
        # The terminal folds long cells.
        assert not {cell for cell in missing if name != "terminal" or len(cell) < 60}, name


@pytest.mark.long
def test_the_conditions_of_a_database_accompany_its_results() -> None:
    run = sample.leader_crash()
    phrase = "Redis: Its Sentinels promote a replica."
    run.sides["leader"].conditions = phrase
    for text in (
        reports.terminal(run),
        reports.terminal(run, run),
        terminal(run),
        plain_page(reports.html(run)),
        plain_page(reports.html(*[run, run])),
        plain_markdown(reports.markdown(run)),
        outputs.markdown([run, run]),
        findings_to_json(run),
    ):
        assert text.count(phrase) == 1


def test_each_configuration_of_a_database_has_its_conditions_once() -> None:
    runs = [sample.leader_crash(), sample.leader_crash(), sample.leader_crash()]
    for run, level in zip(runs, ("one", "two", "two"), strict=True):
        run.sides["leader"].conditions = f"SQL: Its level is {level}."
    assert re.findall(r"SQL: Its level is (\w+)", outputs.markdown(runs)) == ["one", "two"]


def test_the_terminal_shows_guarantees_verdicts_witness_and_next_steps() -> None:
    text = terminal(sample.split_writers("lww"), 120)
    order = [
        sample.RAFT_PROMISE[:40],
        sample.DYNAMO_PROMISE[:40],
        "Verdicts",
        "Availability and latency",
        "n1 acknowledged c1:401",
        "and 37 more violations",
        "\nResult\n",
        "\nReproduce: uv run replication compare split-writers --seed 7\n",
    ]
    positions = [text.index(phrase) for phrase in order]
    assert positions == sorted(positions)
    assert text.endswith("\nReport: runs/latest/report.html\n")


@pytest.mark.long
@pytest.mark.parametrize("width", [60, 80, 120, 200])
def test_no_line_is_wider_than_the_terminal(width: int, run: RunFindings) -> None:
    lines = terminal(run, width).splitlines()
    too_long = [line for line in lines if len(line) > width and not line.startswith("Reproduce:")]
    assert not too_long
    assert not [line for line in lines if line != line.rstrip()]


@pytest.mark.long
def test_no_color_loses_no_text(monkeypatch: pytest.MonkeyPatch) -> None:
    run = sample.split_writers("lww")
    monkeypatch.delenv("NO_COLOR", raising=False)
    coloured = terminal(run, 100, force_terminal=True, color_system="standard")
    monkeypatch.setenv("NO_COLOR", "1")
    plain = terminal(run, 100, force_terminal=True, color_system="standard")
    colour = re.compile(r"\x1b\[[0-9;]*3[0-7][0-9;]*m")
    assert colour.search(coloured)
    assert not colour.search(plain)
    every_code = re.compile(r"\x1b\[[0-9;]*m")

    def visible_text(text: str) -> list[str]:
        return every_code.sub("", text).split()

    assert visible_text(plain) == visible_text(coloured)


def test_an_ascii_terminal_gets_ascii_verdict_marks() -> None:
    stream = io.TextIOWrapper(io.BytesIO(), encoding="ascii")
    outputs.print_runs([sample.split_writers("lww")], Console(file=stream, width=100), full=True)
    stream.seek(0)
    text = stream.read()
    assert "x FAIL, 38 violations" in text
    assert "+ PASS" in text


def test_missing_metrics_are_dashes_not_zeros() -> None:
    rows = reports.all_metrics(sample.nothing_measured())
    for label in (
        "Longest write outage",
        "Reads acknowledged",
        "Read latency, 99th percentile",
        "Convergence time after the faults",
    ):
        assert rows[label] == [DASH], "one side alone has no comparison either"
    assert "nan" not in reports.html(sample.nothing_measured()).lower()


def test_latencies_on_simulated_and_real_disks_are_not_compared() -> None:
    run = sample.leader_crash()
    run.sides["leader"].simulated_disks = True
    rows = reports.all_metrics(run)
    for label in ("Write latency, median", "Read latency, 99th percentile"):
        leader, leaderless, comparison = rows[label]
        assert (leader, comparison) == (Absence.SIMULATED_DISK, "")
        assert leaderless not in (Absence.SIMULATED_DISK, DASH)
    assert rows["Longest write outage"][0] != Absence.SIMULATED_DISK
    points = re.findall(r"<metadata>(.*?)</metadata>", reports.html(run))
    assert [bool(json.loads(text)["points"]) for text in points] == [False, True]
    assert run.sides["leader"].latency_points, "the findings themselves are unchanged"


def test_failover_steps_that_only_one_side_has_are_dashes_on_the_other() -> None:
    rows = reports.all_metrics(sample.leader_crash())
    assert rows["New leader elected after"][:2] == ["198 ms", DASH]
    assert rows["First write acknowledged after"][2] == "39\N{MULTIPLICATION SIGN} shorter"


def test_the_longest_outage_of_several_faults_is_shown() -> None:
    run = sample.leader_crash()
    second = sample.crash_failover(leader=True)
    second.fault, second.write_outage_ns = 2, 7_000_000_000
    run.sides["leader"].failovers.append(second)
    run.sides["leader"].faults.append(replace(run.sides["leader"].faults[0], number=2))
    assert reports.all_metrics(run)["Write outage after the fault"][0] == "7.00 s"


def test_violated_guarantees_come_first_then_other_anomalies_then_passes() -> None:
    results = [finding for _, finding in checks.by_importance(sample.split_writers("lww"))]
    kinds = [(f.verdict, f.promised) for f in results if f.verdict is not Verdict.VALID]
    assert [*dict.fromkeys(kinds)] == [(Verdict.VIOLATED, True), (Verdict.VIOLATED, False)]
    assert {finding.verdict for finding in results[len(kinds) :]} == {Verdict.VALID}


@pytest.mark.long
def test_caveats_name_each_reason_to_distrust_the_results() -> None:
    run = sample.leader_crash()
    side = run.sides["leader"]
    side.generator_bound = side.interrupted = side.simulated = True
    side.problems = ["n4 stopped: the store is corrupt (DATA_LOSS)"]
    side.faults[0].effective = False
    side.findings["linearizability"].coverage.notes = ["fault 1 left no evidence"]
    serious = " ".join(mark.text for mark in collect_notes([run]) if mark.is_warning)
    for phrase in ("Interrupted", "DATA_LOSS", "Generator-bound", "no evidence"):
        assert phrase in serious
        assert phrase in terminal(run)
    assert any("fault 1 left no evidence" in mark.text for mark in collect_notes([run]))


@pytest.mark.parametrize("fraction", [0.4, 1.0, 7.3135, None])
def test_the_generators_lag_is_never_more_than_the_whole_latency(fraction: float | None) -> None:
    run = sample.leader_crash()
    side = run.sides["leader"]
    side.generator_bound, side.lag_share = True, fraction
    side.driver = DriverReport(1000, 1000, 87_000, 7_060_000, 0.107, True)
    [note] = [item for item in collect_notes([run]) if "Generator-bound" in item.text]
    assert note.is_warning
    amount = "up to 40.0 %" if fraction == 0.4 else "almost all"
    assert f"{amount} of the measured latency" in note.text


def test_driver_lag_that_barely_affects_latency_is_not_a_warning() -> None:
    run = sample.leader_crash()
    side = run.sides["leader"]
    side.generator_bound = True
    side.driver = DriverReport(1000, 995, 87_000, 7_060_000, 0.107, True)
    for share, felt in ((0.03, False), (0.4, True)):
        side.lag_share = share
        marks = [item for item in collect_notes([run]) if "Generator-bound" in item.text]
        assert [mark.is_warning for mark in marks] == [felt]
        assert "1 % of operations more than 7.06 ms late (limit 2 ms" in marks[0].text
    side.lag_share, side.driver.cpu_share = 0.03, 0.7
    (mark,) = [item for item in collect_notes([run]) if "Generator-bound" in item.text]
    assert mark.is_warning
    unsent = [item for item in collect_notes([run]) if "never started" in item.text]
    assert [(mark.text[:12], mark.is_warning) for mark in unsent] == [("leader: 5 of", False)]


@pytest.mark.long
def test_requests_that_waited_for_a_client_cause_a_warning() -> None:
    run = sample.leader_crash()
    side = run.sides["leader"]
    side.writes.p50_ms = 1000.0  # an outage alone says nothing about the clients
    for queued, serious in ((0, []), (5, [False]), (50, [True])):
        side.driver = DriverReport(1000, 1000, clients=10, queued=queued, queued_ns_max=153_000_000)
        marks = [item for item in collect_notes([run]) if "workload.clients" in item.text]
        assert [mark.is_warning for mark in marks] == serious
        assert ("busy client" in reports.terminal(run, run)) == any(serious)
    assert marks[0].text.startswith("leader: 50 of 1,000 requests waited up to 153 ms")


@pytest.mark.long
def test_a_busy_machine_causes_a_warning_and_disables_comparisons() -> None:
    run = sample.leader_crash()
    assert any(row[2] for row in reports.all_metrics(run).values())
    run.sides["leaderless"].machine = MachineReport(0.85, 0.385)
    assert "the machine was too busy" in reports.junit(run)
    assert not any(row[2] for row in reports.all_metrics(run).values())
    (mark,) = [
        item for item in collect_notes([run]) if item.side == "leaderless" and item.is_warning
    ]
    assert "The nodes waited for a CPU core for 85.0 % of the workload" in mark.text
    assert "Other programs" not in mark.text, "their CPU use was not measured"


def test_a_real_database_reports_only_driver_wait_and_other_programs() -> None:
    run = sample.leader_crash()
    for side in run.sides.values():
        side.machine = MachineReport(None, 0.385, 0.71)
    marks = collect_notes([run])
    assert not any("schedstat" in mark.text for mark in marks)
    phrase = next(mark.text for mark in marks if "too busy" in mark.text)
    assert "The load generator waited for a CPU core for 38.5 % of the workload" in phrase
    assert "Other programs used 71.0 % of the CPU." in phrase
    assert "nodes" not in phrase


def test_a_kernel_without_schedstat_causes_one_caveat() -> None:
    marks = collect_notes([sample.leader_crash()])
    assert [mark.is_warning for mark in marks if "schedstat" in mark.text] == [False]


def test_differing_settings_are_separate_from_common_ones() -> None:
    blocks = next(
        b for b in run_report(sample.leader_crash()).blocks[::-1] if b.anchor == "settings"
    ).blocks
    differing = reports.rows_of(blocks[1])
    assert differing["heartbeat"] == ["30 ms", DASH]
    assert differing["quorum.w"] == [DASH, "2"]
    assert blocks[2].line[1].text == ": nodes 5, sync on"


def test_hostile_text_reaches_no_terminal() -> None:
    text = terminal(sample.hostile(), 100)
    assert "\x1b" not in text
    assert "\u202e" not in text
    assert "\\x1b[31m" in text
    assert "k" * 41 not in text
