"""The table of a run has a group of rows for each phase, in one form for both sides."""

import re
import tomllib
from collections import Counter
from dataclasses import replace
from functools import cache

import pytest

from replication.analysis.analyse import analyse_run
from replication.plan.scenario import read_scenario
from replication.report import outputs
from replication.report.documents.html import to_html_fragment
from replication.report.documents.markdown import blocks_to_markdown
from replication.report.documents.terminal import blocks_to_text
from replication.report.labels.failover_steps import describe_failover
from replication.report.pages.summary import main_table
from replication.report.storage.run_file import make_header
from replication.running.simulation.execute import simulate
from tests.benchmarks.report_setups import UPDATES
from tests.support import reports
from tests.support.recount import recount

FIGURE = re.compile(r"\d+ of \d+|[\d.]+ (?:µs|ms|s)\b|none served")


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


def figures(run):
    return reports.figures_of(main_table([run]))


def headings(run):
    return reports.headings_of(main_table([run]))


def counts(cells):
    """Return the two numbers of each cell such as "12 of 121"."""
    return [tuple(map(int, cell.split(" of "))) for cell in cells]


@cache
def crash_then_partition():
    faults = fault("kill", "n2", 600, 400), fault("partition", "Paris", 1900, 1500)
    cluster = {"regions": ["London", "Dublin", "Paris"]}
    return run_plan(make_plan(*faults, duration="4s", cluster=cluster))


def test_each_fault_has_its_rows_and_no_isolated_client_is_served():
    run, _ = crash_then_partition()
    names = [heading.partition(",")[0] for heading in headings(run)]
    assert names == ["Before the faults", "Fault 1", "After fault 1", "Fault 2", "Afterwards"]
    assert headings(run)[1].endswith(": n2 crashes")
    assert ": Paris is isolated" in headings(run)[3]
    assert ": no request failed" in headings(run)[2]
    shown = figures(run)
    for kind in "write", "read":
        isolated = "Fault 2 / clients in Paris"
        failures = counts(shown[f"{isolated} / {kind}s failed"])
        late = counts(
            shown.get(f"{isolated} / {kind}s answered only after the fault", ["0 of 0"] * 2)
        )
        for (failed, total), (waited, _) in zip(failures, late, strict=True):
            assert failed > 0
            assert failed + waited == total
        assert "none served" not in shown[f"Fault 2 / clients elsewhere / mean {kind}"]


def test_a_row_has_the_figures_of_its_faults_metrics():
    for side in crash_then_partition()[0].sides.values():
        windows = {window.name: window.writes for window in side.windows}
        for phase in side.phases[1::2]:
            window = windows[f"during fault {phase.faults[0]}"]
            writes = phase.writes.outcomes
            assert (writes.count, writes.latency) == (window.due, window.latency)
            assert writes.unserved == window.due - window.ok


def test_requests_that_were_answered_only_after_the_fault_have_a_row():
    run, histories = crash_then_partition()
    expected = []
    for history in histories.values():
        unserved = [each.operation for each in recount(history) if not each.is_served]
        expected.append(sum(operation.error is None for operation in unserved))
    rows = [counts(cells) for path, cells in figures(run).items() if "only after" in path]
    assert any(expected)
    assert [sum(late for late, _ in column) for column in zip(*rows, strict=True)] == expected


@pytest.mark.long
def test_requests_that_waited_for_the_end_of_a_fault_count_as_slow():
    plan = make_plan(fault("pause", "all", 400, 600), duration="1500ms")
    shown = figures(run_plan(plan)[0])
    late = counts(shown["Fault 1 / writes answered only after the fault"])
    assert all(count for count, _ in late)
    assert all(count for count, _ in counts(shown["Fault 1 / writes slower than 50 ms"]))
    assert counts(shown["Fault 1 / writes failed"]) == [(0, total) for _, total in late]
    assert "none served" not in shown["Fault 1 / slowest write"]


@pytest.mark.parametrize("width", [44, 60, 100])
def test_a_narrow_terminal_loses_no_number(width):
    table = main_table([crash_then_partition()[0]])
    text = blocks_to_text([table], width)
    assert max(map(len, text.splitlines())) <= width
    cells = [cell for row in reports.figures_of(table).values() for cell in row]
    assert Counter(FIGURE.findall(text)) >= Counter(FIGURE.findall(" | ".join(cells)))


def test_the_name_of_a_system_stays_text():
    table = replace(main_table([crash_then_partition()[0]]), groups=["<b>|", "B"])
    assert "&lt;b&gt;|" in to_html_fragment([table])
    assert r"\<b\>\|" in blocks_to_markdown([table])


def test_a_history_without_a_schedule_has_the_same_phases():
    run, histories = crash_then_partition()
    earlier = {side: replace(history, schedule=[]) for side, history in histories.items()}
    again = analyse_run(make_header(make_plan(), {}, None, "simulate"), earlier)
    assert figures(again) == figures(run)


@pytest.mark.long
def test_repeated_faults_share_a_row_and_both_sides_have_the_same_denominators():
    faults = [fault("delay", "n1", at_ms, 300, delay="1ms") for at_ms in (500, 1100)]
    faults.append(fault("delay", "n1", 1700, 300, delay="2ms"))
    run, _ = run_plan(make_plan(*faults))
    _, repeated, between, third, _ = headings(run)
    assert repeated == "Faults 1 and 2: n1 is slow by 1ms"
    assert between.startswith("After faults 1 and 2")
    assert third == "Fault 3, 1.7 to 2 s: n1 is slow by 2ms"
    for phase in "Faults 1 and 2", "Fault 3":
        leader, leaderless = figures(run)[f"{phase} / writes failed"]
        assert leader == leaderless


@pytest.mark.long
def test_a_fault_of_one_side_divides_the_other_sides_run_too():
    run, _ = run_plan(make_plan(fault("pause", "all", 1000, 700, side="leader")))
    assert headings(run)[1].endswith(": all nodes hang (Raft only)")
    shown = figures(run)
    leader, leaderless = counts(shown["Fault 1 / writes failed"])
    assert leader[1] > leader[0] > 0
    assert leaderless[0] == 0 < leaderless[1]
    late, _ = counts(shown["Fault 1 / writes answered only after the fault"])
    assert leader[0] + late[0] == leader[1]


@pytest.mark.long
def test_a_lasting_change_shows_afterwards():
    cluster = {"regions": ["London", "London", "Virginia"]}
    moves = fault("transfer", "n3", 1500, side="leader")
    plan = make_plan(moves, cluster=cluster, leader={"raft": {"priority": "n1"}})
    before, _, after = run_plan(plan)[0].sides["leader"].phases
    assert after.writes.outcomes.latency.max_ms > 1.5 * before.writes.outcomes.latency.max_ms


def test_a_run_without_a_fault_has_its_regions_as_rows():
    plan = make_plan(duration="1s", cluster={"regions": ["London", "Dublin"]})
    assert [path for path in figures(run_plan(plan)[0]) if path.endswith("mean write")] == [
        "Without a fault / clients in London / mean write",
        "Without a fault / clients in Dublin / mean write",
    ]


@pytest.mark.long
@pytest.mark.parametrize("has_zones", [False, True])
def test_the_summary_of_a_crash_during_updates_is_short(has_zones):
    scenario = tomllib.loads(UPDATES)
    if not has_zones:
        del scenario["cluster"]["zones"]
    run, _ = run_plan(read_scenario(scenario, "mine", "mine.toml").plan)
    blocks = outputs.summary_blocks([replace(run, folder="runs/mine")], width=80)
    assert len(blocks_to_text(blocks, 80).splitlines()) <= 30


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
    assert "Faults 1, 3, 4 and 5: n2 hangs" in headings(run_plan(plan)[0])


@pytest.mark.long
def test_equal_faults_that_overlap_are_not_repetitions():
    faults = [fault("pause", "follower", at_ms, 400) for at_ms in (400, 600, 1600, 1800)]
    run, _ = run_plan(make_plan(*faults))
    names = [heading.partition(":")[0] for heading in headings(run)]
    assert names[1:4] == [
        "Faults 1 and 3 alone",
        "Faults 1 and 3 together with faults 2 and 4",
        "Faults 2 and 4 alone",
    ]


@pytest.mark.long
@pytest.mark.parametrize(
    ("cluster", "targets", "names"),
    [
        ({"nodes": 4}, ["n2", "n4"], ["of n1 and n3", "of n2", "of n4"]),
        (
            {"regions": ["London", "Dublin", "Paris"]},
            ["Paris", "Dublin"],
            ["in Dublin", "in London", "in Paris"],
        ),
    ],
)
def test_the_groups_of_two_partitions_are_named_by_their_location(cluster, targets, names):
    faults = fault("partition", targets[0], 300, 600), fault("partition", targets[1], 500, 600)
    run, _ = run_plan(make_plan(*faults, duration="1500ms", cluster=cluster))
    for side in run.sides.values():
        [both] = (phase for phase in side.phases if len(phase.faults) == 2)
        assert [group.clients for group in both.groups] == [f"clients {name}" for name in names]
