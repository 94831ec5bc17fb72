"""The printed table of phases equals a recount of the history, and has one form for both sides."""

import re
import tomllib
from dataclasses import replace
from functools import cache
from pathlib import Path

import pytest

from replication.analysis.analyse import analyse_run
from replication.plan.scenario import read_scenario
from replication.report import outputs
from replication.report.documents.html import to_html_fragment
from replication.report.documents.markdown import blocks_to_markdown
from replication.report.documents.model import Paragraph
from replication.report.documents.terminal import blocks_to_text
from replication.report.labels.failover_steps import describe_failover
from replication.report.sections.phase_table import phase_table
from replication.report.storage.run_file import make_header
from replication.simulation import simulate
from replication.wording.amounts import DASH, format_duration_ns
from tests.support.oracle.scenarios import draw_scenario
from tests.support.recount import healed_ns, recount, sides_of

TIME = r">?[\d.]+ (?:µs|ms|s)"
CELLS = re.compile(
    rf"([\d,]+) of ([\d,]+) +(?:none served|({TIME}) +({TIME}))|{DASH} +{DASH} +{DASH}"
)


def run_plan(plan):
    histories = {family.value: simulate(plan, family).history for family in plan.families}
    return analyse_run(make_header(plan, {}, None, "simulate"), histories), histories


def make_plan(*faults, duration="3s", **tables):
    tables = {
        "run": {"duration": duration, "warmup": "200ms", "settle": "1s"},
        "workload": {"arrival": {"kind": "open", "rate": "60/s"}},
        "fault": [*faults],
    } | tables
    return read_scenario(tables, "phases", "phases.toml").plan


def fault(kind, target, at_ms, for_ms=None, **keys):
    length = {"for": f"{for_ms}ms"} if for_ms else {}
    return {"kind": kind, "target": target, "at": f"{at_ms}ms", **length, **keys}


def read_table(run):
    """Return {kind: {phase: {clients: each side's (failed, count, median, slowest)}}}."""
    text = blocks_to_text([phase_table(run), Paragraph("End.")], 80)
    (lines,) = re.findall(
        r"^(?:Writes|Reads) +failed.*?(?=\n\n|\n>|\nAnswered|\nMedians)", text, re.M | re.S
    )
    table = {}
    for line in lines.splitlines():
        assert len(line) <= 80
        if line.startswith(("Writes", "Reads")):
            phases = table[line.split()[0]] = {}
            continue
        label = CELLS.split(line)[0].strip()
        if not line.startswith(" "):
            groups, clients = phases.setdefault(label, {}), ""
        elif label:
            clients = label
        for failed, count, *times in CELLS.findall(line):
            counts = (int(number.replace(",", "") or 0) for number in (failed, count))
            groups.setdefault(clients, []).append((*counts, *times))
    return table


def recount_cells(requests):
    """Return the counts, the median if no request failed, and the longest wait."""
    failed = sum(request.has_failed for request in requests)
    unserved = sum(not request.is_served for request in requests)
    # A request that waited for the healing ranks last, as a lower bound.
    ranked = sorted(requests, key=lambda request: (not request.is_served, request.latency_ns))
    middle = ranked[(len(ranked) - 1) // 2]
    served_ns = max((each.latency_ns for each in requests if each.is_served), default=0)
    median = format_duration_ns(middle.latency_ns)
    if not middle.is_served:
        median = ">" + format_duration_ns(max(middle.latency_ns, served_ns))
    if failed or unserved == len(requests):
        median = ""
    slowest = max(requests, key=lambda request: request.latency_ns)
    longest = ("" if slowest.is_served else ">") + format_duration_ns(slowest.latency_ns)
    return failed, len(requests), median, longest if unserved < len(requests) else ""


def recount_table(history, is_write):
    """Return the cells of each group of clients, by whether the faults are over and by faults."""
    schedule = {each.number: each for each in history.schedule}
    rows = {}
    for request in recount(history):
        if request.is_write != is_write:
            continue
        begun = [f for f in history.faults if (f.injected_ns or f.planned_ns) <= request.phase_ns]
        latest_ns = max((schedule[f.number].start_ns for f in begun), default=0)
        ends_ns = {}  # by planned end
        for f in begun:
            planned_ns = max(schedule[f.number].end_ns, schedule[f.number].start_ns + 1)
            actual_ns = (
                healed_ns(history, f) if f.injected_ns else history.load_start_ns + planned_ns
            )
            ends_ns[f.number] = planned_ns, actual_ns
        # A fault lasts until it and those planned to end no later are healed, or the next begins.
        active = []
        for f in begun:
            planned_ns = ends_ns[f.number][0]
            actual_ns = max(actual for planned, actual in ends_ns.values() if planned <= planned_ns)
            if planned_ns > latest_ns and actual_ns > request.phase_ns:
                active.append(f)
        last = [f for f in begun if ends_ns[f.number][0] == max(ends_ns.values())[0]]
        numbers = tuple(sorted(schedule[f.number].first for f in active or last))
        client = request.operation.client
        sides = [sides_of(history, f, client) for f in active if f.sides]
        group = tuple(own if len(own) < 2 else "several" for own in sides)
        group = group if schedule else history.regions.get(client)
        rows.setdefault((not active, numbers), {}).setdefault(group, []).append(request)
    return {key: sorted(map(recount_cells, groups.values())) for key, groups in rows.items()}


def check_seed(seed):
    run, histories = run_plan(read_scenario(draw_scenario(seed), "drawn", "drawn.toml").plan)
    (history,) = histories.values()
    table = read_table(run)
    for kind in "Writes", "Reads":
        expected, printed = recount_table(history, kind == "Writes"), {}
        for label, groups in table.get(kind, {}).items():
            numbers = tuple(map(int, re.findall(r"(?:^|^after | \+ )(\d+)", label)))
            key = not label[0].isdigit(), numbers
            cells = []
            for ((failed, count, median, slowest),) in groups.values():
                if count:
                    cells.append((failed, count, "" if failed else median, slowest))
            if cells and label == "afterwards":
                (key,) = expected.keys() - printed.keys()
            if cells:
                printed[key] = sorted(cells)
        assert printed == expected, f"{kind} of seed {seed}"


@pytest.mark.quick_cases("2")
@pytest.mark.core_cases("2", "10")
@pytest.mark.parametrize("size", [2, 10, 40])
def test_the_printed_numbers_of_drawn_scenarios_equal_a_recount(size):
    for seed in range(1, size + 1):
        check_seed(seed)


@cache
def crash_then_partition():
    faults = fault("kill", "n2", 600, 400), fault("partition", "Paris", 1900, 1500)
    cluster = {"regions": ["London", "Dublin", "Paris"]}
    return run_plan(make_plan(*faults, duration="4s", cluster=cluster))


def test_each_fault_has_its_row_and_no_isolated_client_is_served():
    for phases in read_table(crash_then_partition()[0]).values():
        assert [*phases] == ["no fault", "1 n2 killed", "after 1", "2 Paris isolated", "afterwards"]
        assert [*phases["2 Paris isolated"]] == ["clients elsewhere", "clients in Paris"]
        for failed, count, *times in phases["2 Paris isolated"]["clients in Paris"]:
            assert count >= failed > 0
            assert times == ["", ""]
        assert [cells[0] for cells in phases["after 1"][""]] == [0, 0]


def test_a_row_has_the_figures_of_its_faults_metrics():
    for side in crash_then_partition()[0].sides.values():
        windows = {window.name: window.writes for window in side.windows}
        for phase in side.phases[1::2]:
            window = windows[f"during fault {phase.faults[0]}"]
            assert (phase.writes.count, phase.writes.latency) == (window.due, window.latency)
            assert phase.writes.failed == window.due - window.ok


def test_the_note_counts_the_unserved_requests_that_got_an_answer():
    run, histories = crash_then_partition()
    counts = []
    for history in histories.values():
        unserved = [each.operation for each in recount(history) if not each.is_served]
        counts.append(sum(operation.error is None for operation in unserved))
    assert any(counts)
    assert [*map(int, re.findall(r"\d+", phase_table(run).note))] == counts


@pytest.mark.long
@pytest.mark.parametrize(("for_ms", "end"), [(600, "the healing"), (None, "the workload ended")])
def test_the_note_names_a_healing_only_if_the_fault_has_one(for_ms, end):
    plan = make_plan(fault("pause", "all", 400, for_ms), duration="1500ms")
    if for_ms is None:  # only the runs of earlier releases heal such a fault while requests wait
        plan = replace(plan, lab_format=10)
    assert f"Answered only after {end} " in phase_table(run_plan(plan)[0]).note


def test_the_table_of_one_fault_has_its_neighbouring_phases():
    table = phase_table(crash_then_partition()[0], faults=[1])
    assert [row[0] for row in table.rows[:3]] == ["no fault", "1 n2 killed", "after 1"]
    assert len(table.rows) == 7


@pytest.mark.parametrize("width", [44, 60, 100])
def test_a_narrow_terminal_loses_no_number(width):
    table = phase_table(crash_then_partition()[0])
    text = blocks_to_text([table], width)
    assert max(map(len, text.splitlines())) <= width
    assert sorted(CELLS.findall(text)) == sorted(CELLS.findall(blocks_to_text([table], 80)))


def test_the_name_of_a_system_stays_text():
    table = replace(phase_table(crash_then_partition()[0]), groups=["<b>|", "B"])
    assert "&lt;b&gt;|" in to_html_fragment([table])
    assert r"\<b\>\|: failed" in blocks_to_markdown([table])


def test_a_history_without_a_schedule_has_the_same_phases():
    run, histories = crash_then_partition()
    earlier = {side: replace(history, schedule=[]) for side, history in histories.items()}
    again = analyse_run(make_header(make_plan(), {}, None, "simulate"), earlier)
    assert [*read_table(again)["Writes"].values()] == [*read_table(run)["Writes"].values()]


@pytest.mark.long
def test_repeated_faults_share_a_row_and_both_sides_have_the_same_denominators():
    faults = [fault("delay", "n1", at_ms, 300, delay="1ms") for at_ms in (500, 1100)]
    faults.append(fault("delay", "n1", 1700, 300, delay="2ms"))
    writes = read_table(run_plan(make_plan(*faults))[0])["Writes"]
    assert [*writes][1:4] == ["1,2 n1 delayed 1ms", "after 1,2", "3 n1 delayed 2ms"]
    for groups in writes.values():
        leader, leaderless = groups[""]
        assert leader[:2] == leaderless[:2]


@pytest.mark.long
def test_a_fault_of_one_side_divides_the_other_sides_run_too():
    plan = make_plan(fault("pause", "all", 1000, 700, side="leader"))
    leader, leaderless = read_table(run_plan(plan)[0])["Writes"]["1 all nodes paused (Raft only)"][
        ""
    ]
    assert leader[1] > leader[0] > 0
    assert leader[2:] == ("", ""), "none was served"
    assert leaderless[0] == 0 < leaderless[1]


@pytest.mark.long
def test_a_lasting_change_shows_afterwards():
    cluster = {"regions": ["London", "London", "Virginia"]}
    moves = fault("transfer", "n3", 1500, side="leader")
    plan = make_plan(moves, cluster=cluster, leader={"raft": {"priority": "n1"}})
    before, _, after = run_plan(plan)[0].sides["leader"].phases
    assert after.writes.latency.max_ms > 1.5 * before.writes.latency.max_ms


def test_a_run_without_a_fault_has_its_regions_as_rows():
    plan = make_plan(duration="1s", cluster={"regions": ["London", "Dublin"]})
    writes = read_table(run_plan(plan)[0])["Writes"]
    assert [*writes["no fault"]] == ["clients in London", "clients in Dublin"]


@pytest.mark.long
def test_the_summary_of_the_readmes_scenario_has_at_most_36_lines():
    readme = (Path(__file__).parents[3] / "README.md").read_text(encoding="utf-8")
    (text,) = re.findall(r"```toml\n(.*?)```", readme, re.S)
    run, _ = run_plan(read_scenario(tomllib.loads(text), "mine", "mine.toml").plan)
    blocks = outputs.summary_blocks([replace(run, folder="runs/mine")], width=80)
    assert len(blocks_to_text(blocks, 80).splitlines()) <= 36


def test_a_median_among_timeouts_is_marked_as_a_lower_bound():
    run, _ = run_plan(make_plan(duration="500ms"))
    (phase,) = run.sides["leader"].phases
    phase.writes.latency.p50_ms = 123.0
    phase.writes.latency.lower_bounds = ["p50_ms"]
    assert ">123 ms" in blocks_to_text([phase_table(run)], 80)
    assert "slowest" not in blocks_to_text(outputs.summary_blocks([run], width=80), 80)


def test_coexisting_leaders_are_not_reported_as_a_moving_one():
    cluster = {"regions": ["London", "Dublin"], "leader": "multi_leader"}
    run, _ = run_plan(make_plan(fault("kill", "all", 400, 100), duration="1200ms", cluster=cluster))
    side = run.sides["leader"]
    assert side.leader_regions == []
    assert not any(node in describe_failover(side, side.failovers[0]) for node in side.nodes)


@pytest.mark.long
def test_a_deposed_leader_that_resumes_is_not_reported_as_the_next_one():
    cluster = {"nodes": 3, "regions": ["London", "Dublin", "Paris"]}
    run, _ = run_plan(make_plan(fault("pause", "leader", 500, 1500), cluster=cluster))
    assert len(run.sides["leader"].leader_regions) == 2


@pytest.mark.long
def test_a_cluster_has_not_recovered_while_a_few_clients_fail():
    run, histories = run_plan(
        make_plan(fault("partition", "follower", 700, 1500), cluster={"nodes": 9})
    )
    for name, history in histories.items():
        (partition,), (impact,) = history.faults, run.sides[name].fault_impacts
        failed_ns = [each.phase_ns for each in recount(history) if not each.is_served]
        last_ns = max(at_ns for at_ns in failed_ns if at_ns < partition.healed_ns)
        assert impact.recovery_ns >= last_ns - partition.injected_ns


@pytest.mark.long
def test_repetitions_with_irregular_numbers_are_not_abbreviated():
    pauses = [fault("pause", "n2", at_ms, 100) for at_ms in (400, 1000, 1300, 1600)]
    plan = make_plan(pauses[0], fault("pause", "n3", 700, 100), *pauses[1:])
    assert "1,3,4,5 n2 paused" in read_table(run_plan(plan)[0])["Writes"]
