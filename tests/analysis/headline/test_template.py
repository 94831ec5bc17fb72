"""The headline: a scenario's answer template, filled in from the findings."""

from collections.abc import Callable
from dataclasses import replace

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.findings import SideFindings, Verdict
from replication.analysis.headline.compose import BUSY_MACHINE_WARNING, build_answer, build_headline
from replication.analysis.metrics.lookup import format_metric
from replication.backends.registry import load_backend
from replication.history import MachineReport
from replication.plan.load import load_scenario
from replication.plan.metrics import METRICS, Unit, answer_template_errors, unit_ns
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.findings_sample import leader_crash
from tests.support.harness.shipped_runs import NAMES, WITH_FAULTS

OUTAGE = "Writes were unavailable [for {write-outage} with {system}]."


def sides(change: Callable[[SideFindings], None] | None = None) -> dict[str, SideFindings]:
    result = dict(leader_crash().sides)
    for side in result.values():
        side.availability["reads"].longest_outage_ns = 0
    if change is not None:
        change(result["leader"])
    return result


def add_lost_writes(side: SideFindings) -> None:
    side.findings["durability"].counts = {"acknowledged": 551}
    side.conflicts.lost_count = 58


def test_bracketed_text_is_repeated_for_each_side() -> None:
    result = sides()
    result["leader"].availability["writes"].longest_outage_ns = 358_400_000
    result["leaderless"].availability["writes"].longest_outage_ns = 6_400_000
    result["leaderless"].staleness.stale = 0
    titles = [item.title for item in result.values()]
    headline = build_headline(OUTAGE, result)
    assert headline == (
        f"Writes were unavailable for 358 ms with {titles[0]}, for 6.40 ms with {titles[1]}."
        f" Failed writes: {titles[0]} 7 of 1,836, {titles[1]} 6 of 1,835."
    )


def test_a_sentence_starts_with_a_capital_unless_it_starts_with_a_name() -> None:
    result = {"leader": replace(sides()["leader"], title="etcd")}
    assert build_headline("[{system} stopped for {write-outage}].", result).startswith("etcd ")
    assert build_headline("[with {system}: {write-outage}].", result).startswith("With etcd")


def test_a_sentence_that_no_side_can_fill_is_left_out() -> None:
    template = f"{OUTAGE} [All {{gossip-nodes}} nodes knew]."
    assert build_headline(template, sides()) == build_headline(OUTAGE, sides())


def test_a_cause_appears_only_for_a_run_that_had_it() -> None:
    template = "{if lost-writes or wrong-sums} {if acknowledged-writes} Replication lagged."
    assert not [*answer_template_errors(template)]
    assert [*answer_template_errors("{if lost-write} Replication lagged.")]
    assert "lagged" not in build_headline(template, sides())
    lossy = sides(add_lost_writes)
    assert build_headline(template, lossy).endswith(" Replication lagged.")
    lossy["leader"].verdict = Verdict.VIOLATED
    assert "lagged" not in build_headline(template, lossy)


def test_a_busy_machine_has_no_timing_in_its_headline() -> None:
    result = sides()
    result["leader"].machine = MachineReport(0.85, 0.385)
    assert build_headline(OUTAGE, result) == BUSY_MACHINE_WARNING
    assert " ms" not in build_answer("", result)


def test_counted_nouns_get_their_plural() -> None:
    template = "[{system} had {lost-writes:lost entry} and {lost-writes:loss}]."
    headline = build_headline(template, sides(add_lost_writes))
    assert "58 lost entries and 58 losses" in headline


def test_lost_writes_are_reported_whatever_the_template_asks() -> None:
    assert "Raft lost 58 of 551" in build_headline(OUTAGE, sides(add_lost_writes))
    asked = "[{system} lost {lost-writes} of {acknowledged-writes:acknowledged write}]."
    assert build_headline(asked, sides(add_lost_writes)).count("58") == 1


def test_outages_and_stale_reads_are_left_to_the_tables() -> None:
    result = leader_crash().sides
    result["leaderless"].staleness.stale = 7
    assert build_headline("All is well.", result) == "All is well."


@pytest.mark.parametrize(
    ("verb", "expected"),
    [
        ("returned", "Raft and Dynamo-style returned no stale reads."),
        ("has", "Raft has no stale reads; Dynamo-style has no stale reads."),
    ],
)
def test_counts_that_are_all_zero_are_not_contrasted(verb: str, expected: str) -> None:
    result = sides()
    for side in result.values():
        side.staleness.stale = 0
    template = f"[{{system}} {verb} {{stale-reads:stale read}}]."
    assert build_headline(template, result).startswith(expected)


def test_the_second_side_is_abbreviated_if_unambiguous() -> None:
    result = sides(add_lost_writes)
    of = "{lost-writes} of {acknowledged-writes:acknowledged write}"
    result["leaderless"].findings["durability"].counts = {"acknowledged": 498}
    result["leaderless"].conflicts.lost_count = 0
    result["leaderless"].staleness.stale = 0
    headline = build_headline(f"[{{system}} lost {of}].", result)
    assert headline.startswith("Raft lost 58 of 551 acknowledged writes, Dynamo-style 0 of 498.")
    headline = build_headline(f"[{{system}} lost {of} and refused {{failed-writes}}].", result)
    assert "; Dynamo-style lost 0 of 498 acknowledged writes and refused" in headline


def test_latencies_on_simulated_and_real_disks_are_not_compared() -> None:
    result = sides()
    asked = f"{OUTAGE} A write took [{{write-p50}} with {{system}}]."
    assert "A write took" in build_headline(asked, result)
    result["leader"].simulated_disks = True
    assert build_headline(asked, result) == build_headline(OUTAGE, result)
    result["leaderless"].simulated_disks = True
    assert "A write took" in build_headline(asked, result), "both have such a disk"


def test_a_side_that_failed_to_run_comes_first_and_has_no_metrics() -> None:
    def fail(side: SideFindings) -> None:
        side.problems = ["n1 failed"]

    headline = build_headline(OUTAGE, sides(fail))
    assert headline.startswith("Raft failed to run: n1 failed. Writes were unavailable for ")
    assert "with Raft" not in headline


@pytest.mark.parametrize("template", ["", OUTAGE, "[{system} lost {lost-writes:write}]."])
def test_a_side_that_failed_to_run_still_has_its_data_loss_and_violations(template: str) -> None:
    result = sides(add_lost_writes)
    result["leader"].problems = ["n2 stopped responding"]
    result["leader"].findings["durability"].verdict = Verdict.VIOLATED
    headline = build_headline(template, result)
    assert headline.startswith("Raft failed to run: n2 stopped responding.")
    assert "Raft lost 58 of 551" in headline
    assert "Raft violated its guarantees (durability)" in headline


@pytest.mark.parametrize("ending", ["].", ".]", ".]."])
def test_the_full_stop_may_be_inside_or_outside_the_brackets(ending: str) -> None:
    template = f"[{{system}} stopped for {{write-outage}}{ending} [It was {{system}}{ending}"
    assert build_headline(template, sides()).startswith(
        "Raft stopped for 347 ms, Dynamo-style 9.00 ms. It was Raft, It was Dynamo-style."
    )


@pytest.mark.parametrize("doubt", [{"interrupted": True}, {"unserved": "few were served"}])
def test_a_run_without_enough_evidence_is_called_inconclusive(doubt: dict[str, object]) -> None:
    assert "inconclusive" in build_headline("", {"leader": replace(sides()["leader"], **doubt)})


def test_a_side_that_acknowledged_nothing_is_reported() -> None:
    def silence(side: SideFindings) -> None:
        side.operations = {"ok": 0, "fail": 9, "unknown": 0}
        side.measure_start_ns = side.load_start_ns

    def silence_after_warm_up(side: SideFindings) -> None:
        silence(side)
        side.measure_start_ns = side.load_start_ns + 1

    assert "acknowledged no operations." in build_headline(OUTAGE, sides(silence))
    assert "no operations after the warm-up." in build_headline(
        OUTAGE, sides(silence_after_warm_up)
    )


@pytest.mark.parametrize(
    ("template", "problem"),
    [
        ("It took {write-outage}.", "is outside brackets"),
        ("[It took {write-outag}].", "did you mean 'write-outage'?"),
        ("[It took {write-outage}.", "brackets in the template do not match"),
    ],
)
def test_an_invalid_template_is_rejected_before_the_run(template: str, problem: str) -> None:
    assert any(problem in message for message in answer_template_errors(template))


def test_the_headline_formats_numbers_like_the_table() -> None:
    def headline_value(nanoseconds: int) -> str:
        side = replace(sides()["leader"])
        side.availability["writes"].longest_outage_ns = nanoseconds
        return build_headline("[{write-outage}].", {"leader": side}).partition(". ")[0].rstrip(".")

    result = [
        headline_value(item) for item in (6_440_000, 358_400_000, 2_830_000_000, 41_200_000_000)
    ]
    assert result == ["6.44 ms", "358 ms", "2.83 s", "41.2 s"]
    values = (6_440_000, 358_400_000, 2_830_000_000, 41_200_000_000)
    assert result == [format_metric("write-outage", item) for item in values]


def test_the_path_of_every_duration_names_its_unit() -> None:
    for metric in METRICS:
        assert (unit_ns(metric.path) > 0) == (metric.unit is Unit.DURATION), metric.name


@pytest.mark.long
@pytest.mark.core_cases("steady", "real-transfers", "several-leaders-conflict", "write-skew")
@pytest.mark.parametrize("name", [name for name in NAMES if name not in WITH_FAULTS])
def test_every_scenario_is_answered_from_its_run(name: str) -> None:
    """Use a lighter workload: the template only has to be filled in.

    Real databases cannot be simulated, so built-in backends replace them.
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
    result = {
        family.value: analyse(simulate(plan, family).history)
        for family in plan.sides(tuple(Family))
    }
    headline = build_answer(plan.answer, result)
    assert headline
    assert not set("[]{}") & set(headline)
    assert any(side.title in headline for side in result.values()) or len(result) == 1
