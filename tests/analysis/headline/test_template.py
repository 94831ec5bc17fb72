"""The answer of a scenario: a sentence that is filled from the run."""

from collections.abc import Callable
from dataclasses import replace

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.findings import SideFindings
from replication.analysis.headline.template import answer
from replication.analysis.metrics.lookup import written
from replication.analysis.records.windows import ALL_CLIENTS, RequestMetrics, WindowMetrics
from replication.backends.registry import load_backend
from replication.plan.load import list_scenarios, load_scenario
from replication.plan.metrics import MEASURES, Unit, answer_problems, unit_ns
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.simulation.execute import simulate
from tests.support.findings_sample import leader_crash
from tests.support.harness.shipped_runs import WITH_FAULTS

OUTAGE = "Nobody could write [for {write-outage} with {system}]."


def sides(change: Callable[[SideFindings], None] | None = None) -> dict[str, SideFindings]:
    found = dict(leader_crash().sides)
    if change is not None:
        change(found["leader"])
    return found


def lose(side: SideFindings) -> None:
    side.findings["durability"].counts = {"acknowledged": 551}
    side.conflicts.lost_count = 58


def test_what_stands_in_brackets_is_said_of_each_side() -> None:
    found = sides()
    found["leader"].availability["writes"].longest_outage_ns = 358_400_000
    found["leaderless"].availability["writes"].longest_outage_ns = 6_400_000
    found["leaderless"].staleness.stale = 0
    titles = [each.title for each in found.values()]
    said = answer(OUTAGE, found)
    assert said == f"Nobody could write for 358 ms with {titles[0]}, for 6.40 ms with {titles[1]}."


def test_a_sentence_that_no_side_can_fill_is_left_out() -> None:
    template = f"{OUTAGE} [All {{gossip-nodes}} nodes knew]."
    assert answer(template, sides()) == answer(OUTAGE, sides())


def test_lost_writes_are_told_whatever_the_question_was() -> None:
    assert "lost 58 of 551 acknowledged writes." in answer(OUTAGE, sides(lose))
    asked = "[{system} lost {lost-writes} of {acknowledged-writes:acknowledged write}]."
    assert answer(asked, sides(lose)).count("lost 58 of 551 acknowledged writes") == 1


def test_stale_reads_are_told_whatever_the_question_was() -> None:
    found = sides()
    found["leaderless"].staleness.stale = 7
    assert answer(OUTAGE, found).endswith("Dynamo-style returned 7 stale reads.")
    said = answer("[{system} returned {stale-reads:stale read}].", found)
    assert said == "Raft returned no stale reads, Dynamo-style 7."


def test_work_that_was_refused_without_an_outage_is_told() -> None:
    def refuse(side: SideFindings) -> None:
        writes = RequestMetrics(due=100, ok=72, fail=28, ok_share=0.72)
        side.windows = [
            WindowMetrics("during", 0, "during", ALL_CLIENTS, 3 * 10**9, writes, writes)
        ]
        side.availability["writes"].longest_outage_ns = 209_000_000

    assert "During the fault, Raft acknowledged 72.0 % of writes." in answer(OUTAGE, sides(refuse))


def test_a_second_side_is_said_in_short_where_that_is_clear() -> None:
    found = sides(lose)
    of = "{lost-writes} of {acknowledged-writes:acknowledged write}"
    found["leaderless"].findings["durability"].counts = {"acknowledged": 498}
    found["leaderless"].conflicts.lost_count = 0
    found["leaderless"].staleness.stale = 0
    said = answer(f"[{{system}} lost {of}].", found)
    assert said == "Raft lost 58 of 551 acknowledged writes, Dynamo-style 0 of 498."
    said = answer(f"[{{system}} lost {of} and refused {{failed-writes}}].", found)
    assert "; Dynamo-style lost 0 of 498 acknowledged writes and refused" in said


def test_latencies_on_a_simulated_disk_are_set_beside_no_others() -> None:
    found = sides()
    asked = f"{OUTAGE} A write took [{{write-p50}} with {{system}}]."
    assert "A write took" in answer(asked, found)
    found["leader"].simulated_disks = True
    assert answer(asked, found) == answer(OUTAGE, found)
    found["leaderless"].simulated_disks = True
    assert "A write took" in answer(asked, found), "both have such a disk"


def test_a_side_that_broke_comes_first_and_is_measured_by_nothing() -> None:
    def fail(side: SideFindings) -> None:
        side.problems = ["n1 failed"]

    said = answer(OUTAGE, sides(fail))
    assert said.startswith("Raft broke: n1 failed. Nobody could write for ")
    assert "with Raft" not in said


def test_a_side_that_acknowledged_nothing_is_told() -> None:
    def silence(side: SideFindings) -> None:
        side.operations = {"ok": 0, "fail": 9, "unknown": 0}

    assert "acknowledged nothing." in answer(OUTAGE, sides(silence))


@pytest.mark.parametrize(
    ("template", "problem"),
    [
        ("It took {write-outage}.", "stands outside of brackets"),
        ("[It took {write-outag}].", "did you mean 'write-outage'?"),
        ("[It took {write-outage}.", "brackets do not match"),
    ],
)
def test_a_wrong_answer_is_told_before_the_run(template: str, problem: str) -> None:
    assert any(problem in each for each in answer_problems(template))


def test_numbers_are_said_as_the_table_has_them() -> None:
    def spoken(nanoseconds: int) -> str:
        side = replace(sides()["leader"])
        side.availability["writes"].longest_outage_ns = nanoseconds
        return answer("[{write-outage}].", {"leader": side}).partition(". ")[0].rstrip(".")

    found = [spoken(each) for each in (6_440_000, 358_400_000, 2_830_000_000, 41_200_000_000)]
    assert found == ["6.44 ms", "358 ms", "2.83 s", "41.2 s"]
    values = (6_440_000, 358_400_000, 2_830_000_000, 41_200_000_000)
    assert found == [written("write-outage", each) for each in values]


def test_the_path_of_a_duration_says_in_what_it_counts() -> None:
    for each in MEASURES:
        assert (unit_ns(each.path) > 0) == (each.unit is Unit.DURATION), each.name


@pytest.mark.long
@pytest.mark.parametrize(
    "name", [each.name for each in list_scenarios() if each.name not in WITH_FAULTS]
)
def test_every_scenario_is_answered_from_its_run(name: str) -> None:
    """With a lighter load than its own: the sentence is to be filled, not to be striking.

    Where it asks about a real database, a cluster of ours takes its place: no simulation has one.
    Scenarios with faults are in ``test_control_runs``.
    """
    scenario = load_scenario(name)
    first = f"{name}:{scenario.variants[0]}" if scenario.variants else name
    workload = scenario.plan.scenario["workload"]
    slower = {"open": "rate=20/s", "closed": "think=1s"}
    arrival = slower[workload.get("arrival", {}).get("kind", "open")]
    lighter = [] if workload.get("kind") == "explicit" else [f"workload.arrival.{arrival}"]
    ours = {"leader": "raft", "leaderless": "dynamo"}
    lighter += [
        f"cluster.{family}={ours[family]}"
        for family, chosen in load_scenario(first).plan.backends.items()
        if load_backend(chosen.path).engine is not None
    ]
    plan = make_plan(load_scenario(first, lighter), 1)
    found = {
        family.value: analyse(simulate(plan, family).history)
        for family in plan.sides(tuple(Family))
    }
    said = answer(plan.answer, found)
    assert said
    assert not set("[]{}") & set(said)
    assert any(side.title in said for side in found.values()) or len(found) == 1
