"""The timeline of a summary shows slow and failed requests where they were, next to the faults."""

import re
from copy import deepcopy
from dataclasses import replace
from io import BytesIO, TextIOWrapper
from itertools import takewhile

import pytest
from rich.console import Console

from replication.analysis.records.service import LatencyPoint, StepName
from replication.history.schedule import ScheduledFault
from replication.report import outputs
from replication.report.documents.html import to_html_fragment
from replication.report.documents.markdown import blocks_to_markdown
from replication.report.documents.terminal import blocks_to_text
from replication.report.sections.terminal_timeline import timeline_blocks
from tests.support import findings_sample as sample
from tests.support.own_scenarios import simulate_text

MS = 1_000_000
WIDTH = 48  # 8 columns for the names, and 40 of 100 ms each


def crash(step_ms=10):
    """Return a run of 4 s with a crash at 1 s. Raft then stalls, and Dynamo fails requests."""
    run = sample.leader_crash()
    run.sides["leaderless"].title = "Dynamo"
    for side in run.sides.values():
        side.load_start_ns = side.measure_start_ns = 500 * MS
        side.load_end_ns = 4_500 * MS
        side.faults = [replace(side.faults[0], injected_ns=1_500 * MS, healed_ns=None)]
        side.schedule = [ScheduledFault(1, "leader killed", 1_000 * MS, 4_000 * MS, 1)]
        side.latency_points = [
            LatencyPoint((500 + due) * MS, 2, "ok", "put", due) for due in range(0, 4_000, step_ms)
        ]
    for raft, dynamo in zip(*(side.latency_points for side in run.sides.values()), strict=True):
        if 1_000 <= raft.operation < 1_400:
            raft.latency_ms = 1_400 - raft.operation
        if dynamo.operation == 1_000 or 3_000 <= dynamo.operation < 3_200:
            dynamo.result = "fail"
    return with_charts(run)


def with_charts(run):
    for side in run.sides.values():
        sample.derive(side, "request_charts")
    return run


def draw(*runs, width=WIDTH):
    return blocks_to_text(timeline_blocks(runs, width), width).rstrip().splitlines()


def test_requests_are_drawn_at_their_time_below_the_fault():
    assert draw(crash())[:4] == [
        "        0 s                                  4 s",
        "                  fault 1-----------------------",
        "Raft    ▁▁▁▁▁▁▁▁▁▁█▆▄▂▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁",
        "Dynamo  ▁▁▁▁▁▁▁▁▁▁x▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁XX▁▁▁▁▁▁▁▁",
    ]
    assert "up to 400 ms." in " ".join(draw(crash())[4:])


def test_at_a_low_rate_no_effect_is_drawn_before_its_fault():
    _, axis, raft, *_ = draw(crash(step_ms=125))
    assert raft.index("█") == axis.index("fault 1")
    assert " " not in raft[8:]


@pytest.mark.parametrize("encoding", ["ascii", "cp1252", "cp437"])
def test_an_output_without_block_characters_gets_ascii(encoding):
    stream = TextIOWrapper(BytesIO(), encoding=encoding)
    outputs.print_runs([crash()], Console(file=stream, width=WIDTH))
    lines = stream.buffer.getvalue().decode(encoding).splitlines()
    assert f"Raft    {'_' * 10}#+-.{'_' * 26}" in lines


def test_several_faults_are_numbered():
    run = crash()
    for side in run.sides.values():
        side.faults[0].healed_ns = 2_400 * MS
        times = {"injected_ns": 3_000 * MS, "healed_ns": 4_000 * MS}
        side.faults.append(replace(side.faults[0], number=2, **times))
        side.schedule.append(ScheduledFault(2, "n3 paused", 2_500 * MS, 3_500 * MS, 2))
    run.sides["leaderless"].title = "<b>old"
    lines = draw(run)
    assert lines[0] == "        0 s       fault 1--      fault 2---  4 s"
    blocks = [*timeline_blocks([run], WIDTH)]
    assert "<b>" not in to_html_fragment(blocks)
    assert f"<pre>{lines[0]}\n{lines[1]}\n" in to_html_fragment(blocks)
    assert f"```\n{lines[0]}\n{lines[1]}\n" in blocks_to_markdown(blocks)


@pytest.mark.parametrize(
    ("times_ms", "expected"),
    [
        ([(1000, 3000), (1500, 1800)], ["fault 1-------------", "     2--"]),
        ([(1000, 2000), (1000, 2000)], ["fault 1---", "fault 2---"]),
        ([(1000, 1200), (1200, 1500)], ["1-2--"]),
        ([(1000, 2000), (1500, 2500), (2200, 2400)], ["fault 1---  3-", "     fault 2---"]),
    ],
)
def test_each_fault_is_drawn_until_its_end_and_over_no_other(times_ms, expected):
    run = crash()
    for side in run.sides.values():
        side.faults = [
            replace(side.faults[0], number=n, injected_ns=(500 + a) * MS, healed_ns=(500 + b) * MS)
            for n, (a, b) in enumerate(times_ms, 1)
        ]
    axis = takewhile(lambda line: not line.startswith("Raft"), draw(run))
    assert [line[18:44].rstrip() for line in axis] == expected


@pytest.mark.long
def test_there_is_no_gap_where_requests_were_due_that_belong_to_the_next_phase(tmp_path):
    text = """
run = { duration = "2s", warmup = "500ms", side = "leader" }
cluster = { nodes = 3 }
workload = { arrival = { kind = "open", rate = "400/s" } }
fault = [{ kind = "pause", target = "leader", at = "1s", for = "220ms" }]
"""
    [run] = simulate_text(tmp_path, text)
    intervals = run.sides["leader"].request_charts.intervals
    assert any(not (each.served or each.failed) for each in intervals)
    [line] = (line for line in draw(run, width=80) if line.startswith("Raft"))
    assert " " not in line[6:]


def test_a_system_has_one_line_only_if_all_its_variants_look_alike():
    runs = [replace(deepcopy(crash()), name=f"demo:{name}") for name in "abc"]
    runs[2].sides["leader"].latency_points[300].result = "fail"
    with_charts(runs[2])
    names = [line.split("  ")[0] for line in draw(*runs, width=100) if "▁" in line]
    assert names == ["Raft, a", "Dynamo", "Raft, b", "Raft, c"]


def test_variants_with_faults_at_other_times_have_their_own_axis():
    runs = [replace(deepcopy(crash()), name=f"demo:{name}") for name in "ab"]
    assert sum("fault 1" in line for line in draw(*runs, width=80)) == 1
    for side in runs[1].sides.values():
        side.faults[0].injected_ns = 2_500 * MS
    lines = draw(*runs, width=91)
    columns = [line.index("fault 1") for line in lines if "fault 1" in line]
    assert [column - lines[0].index("0 s") for column in columns] == [20, 40]


@pytest.mark.parametrize(("end_ms", "axes"), [(3_500, 1), (2_000, 2)])
def test_a_run_that_ended_a_little_earlier_shares_the_axis(end_ms, axes):
    run = crash()
    short = run.sides["leader"]
    short.load_end_ns = end_ms * MS
    short.latency_points = [point for point in short.latency_points if point.at_ns < end_ms * MS]
    lines = draw(with_charts(run), width=88)
    assert sum("fault 1" in line for line in lines) == axes
    if axes == 1:
        assert lines[0].endswith("4 s")
        assert [len(line.rstrip()) for line in lines[2:4]] == [68, 88]


def test_a_run_without_a_failed_or_slow_request_has_no_timeline():
    run = crash()
    for side in run.sides.values():
        for point in side.latency_points:
            point.latency_ms, point.result = 2, "ok"
    assert draw(with_charts(run)) == []


def test_a_run_without_an_injected_fault_has_no_timeline():
    run = crash()
    for side in run.sides.values():
        side.faults[0].injected_ns = None
    assert draw(with_charts(run)) == []


@pytest.mark.long
def test_a_crash_with_blind_writes_has_a_short_sentence_for_each_side(tmp_path):
    text = """
run = { duration = "2s", warmup = "500ms" }
workload = { arrival = { kind = "open", rate = "100/s" }, mix = { put = 1 }, keys = { count = 2 } }
fault = [{ kind = "kill", target = "leader", at = "1s" }]
"""
    [run] = simulate_text(tmp_path, text)
    assert re.match(
        r"Failed writes: Raft 0 of \d+, Dynamo 0 of .* outage: Raft \d+ ms, Dynamo n", run.answer
    )
    [elected] = [s for s in run.sides["leader"].failovers[0].steps if s.name == StepName.ELECTED]
    assert f". {elected.detail.split()[0]} was elected " in outputs.markdown([run])
