"""The heading of a phase says when it was and what the fault did, if all columns agree on that."""

from copy import deepcopy
from dataclasses import replace

import pytest

from replication.analysis.analyse import analyse
from replication.history.schedule import ScheduledFault
from replication.report.labels.phase_names import (
    around_faults,
    common_phases,
    name_faults,
    phase_heading,
    phase_name,
)
from tests.support.findings_sample import leader_crash
from tests.support.histories import MS, Script


def run_with(*faults):
    """Return a run of 3 s whose faults are given as (label, node, start in ms, end in ms)."""
    script = Script(register=False, load_ms=3_000)
    labels = [label for label, *_ in faults]
    for number, (label, node, start, end) in enumerate(faults, 1):
        script.fault("pause", [node], start, end)
        first = labels.index(label) + 1
        script.history.schedule.append(ScheduledFault(number, label, start * MS, end * MS, first))
    for due in range(0, 3_000, 50):
        script.write("c1", f"k{due}", due, due + 1)
    return replace(leader_crash(), sides={"leader": analyse(script.history)})


def phases_of(*runs):
    return common_phases([side for run in runs for side in run.sides.values()])


def headings(*runs):
    phases = phases_of(*runs)
    return [phase_heading(runs, phase, phases) for phase in phases]


def test_one_fault_divides_a_run_into_three_phases():
    assert headings(run_with(("leader paused", "n2", 1_000, 1_500))) == [
        "Before the fault, 0 to 1 s",
        "Fault 1, 1 to 1.5 s: leader paused (n2)",
        "Afterwards, 1.5 to 3 s",
    ]


def test_a_run_without_a_fault_is_one_phase():
    assert headings(run_with()) == ["Without a fault, 0 to 3 s"]


def test_a_phase_without_time_or_requests_is_left_out():
    assert headings(run_with(("n2 paused", "n2", 0, 3_000))) == ["Fault 1, 0 to 3 s: n2 paused"]


def test_overlapping_faults_have_a_phase_together():
    run = run_with(("n1 paused", "n1", 500, 1_500), ("n2 paused", "n2", 1_000, 2_000))
    assert headings(run)[:4] == [
        "Before the faults, 0 to 0.5 s",
        "Fault 1 alone, 0.5 to 1 s: n1 paused",
        "Faults 1 and 2 together, 1 to 1.5 s: n1 paused; n2 paused",
        "Fault 2 alone, 1.5 to 2 s: n2 paused",
    ]


def test_repetitions_share_a_phase_that_has_no_single_time():
    run = run_with(*(("leader paused", f"n{n}", 700 * n, 700 * n + 200) for n in (1, 2)))
    assert headings(run)[1:] == ["Faults 1 and 2: leader paused (n1, n2)", "After faults 1 and 2"]


def test_a_node_is_named_only_if_the_fault_hit_it_on_both_sides():
    run, other = (run_with(("leader paused", node, 1_000, 1_500)) for node in ("n1", "n2"))
    run.sides["leaderless"] = deepcopy(run.sides["leader"])
    assert headings(run)[1] == "Fault 1, 1 to 1.5 s: leader paused (n1)"
    run.sides["leaderless"] = other.sides["leader"]
    assert headings(run)[1] == "Fault 1, 1 to 1.5 s: leader paused"


def test_a_heading_leaves_out_what_differs_between_variants():
    usual = run_with(("n1 paused", "n1", 1_000, 1_500))
    assert headings(usual, run_with(("n1 paused", "n1", 1_000, 2_500)))[1] == "Fault 1: n1 paused"
    other = run_with(("n1 killed", "n1", 1_000, 1_500))
    assert headings(usual, other)[1] == "Fault 1, 1 to 1.5 s: it differs between the variants"


def test_a_fault_that_only_one_variant_has_keeps_its_place():
    first = ("n1 paused", "n1", 500, 1_000)
    runs = [run_with(first), run_with(first, ("n2 paused", "n2", 2_000, 2_500))]
    phases = phases_of(*runs)
    names = [phase_name(runs, phase, phases) for phase in phases]
    assert names == ["Before the faults", "Fault 1", "After fault 1", "Fault 2", "Afterwards"]


def test_the_table_of_one_fault_has_its_neighbouring_phases():
    phases = phases_of(run_with(("n1 paused", "n1", 500, 1_000), ("n2 paused", "n2", 2_000, 2_500)))
    assert (around_faults(phases, [1]), around_faults(phases, [2])) == (phases[:3], phases[2:])


@pytest.mark.parametrize(
    ("numbers", "name"),
    [
        ([2], "Fault 2"),
        ([1, 2], "Faults 1 and 2"),
        ([1, 2, 3], "Faults 1 to 3"),
        ([1, 3, 4], "Faults 1, 3 and 4"),
    ],
)
def test_only_consecutive_faults_are_a_range(numbers, name):
    assert name_faults(numbers) == name
