"""The rules that matter only when runs disagree."""

from dataclasses import replace
from random import Random

import pytest

from replication.checker.findings import Verdict
from replication.experiments.suite.claims import Outcome, judge_claim
from replication.experiments.suite.conditions import Truth, evaluate
from replication.experiments.suite.definition.schema import StatementTable
from replication.experiments.suite.report.statements import (
    conclusion_lines,
    fill_text,
    true_statement,
)
from replication.experiments.suite.report.verdicts import (
    evidence_lines,
    judge_claims,
    repeat_command,
)
from replication.report.charts.grid import Column, Row, value_cells
from replication.report.documents.model import plain_text
from replication.report.documents.series import pair_runs
from tests.support.harness.made_results import made_results, made_runs

TRUE, FALSE, OPEN, UNTESTED = Truth.TRUE, Truth.FALSE, Truth.INCONCLUSIVE, Truth.UNTESTED
FIVE = [1, 2, 3, 4, 5]
WITH_TRUTH = {
    TRUE: "e.a.messages < 6",
    FALSE: "e.a.messages > 6",
    OPEN: "e.a.messages < 5",
    UNTESTED: "e.b.messages < 6",
}


def truth(condition, results):
    return evaluate([condition], results).truth


@pytest.mark.parametrize(
    ("condition", "values", "expected"),
    [
        ("messages < 6", FIVE, TRUE),
        ("messages < 5", FIVE, OPEN),
        ("messages < 1", FIVE, FALSE),
        ("messages < 6", FIVE[:4], OPEN),
        ("messages > 6", [1], OPEN),
        ("messages < 6", [*FIVE, 1, 1, 1, 9], TRUE),
        ("messages < 6", [*FIVE, None], TRUE),
        ("messages < 6", [None] * 5, UNTESTED),
        ("messages = 1", [1], TRUE),
        ("messages > 0", [0, 1], TRUE),
        ("messages <= 0", [0, 1], FALSE),
        ("lost-writes = 0", [0], TRUE),
        ("lost-writes = 0", [0, None], TRUE),
        ("lost-writes = 0", [0] * 19 + [1], FALSE),
        ("lost-writes < 3", [0] * 19 + [3], FALSE),
        ("lost-writes >= 3", [0] * 19 + [3], TRUE),
        ("lost-writes > 0", [0], FALSE),
        ("concurrent-writes > 2", FIVE, OPEN),
    ],
)
def test_a_condition_on_one_variant(condition, values, expected):
    assert truth(f"e.a.{condition}", made_results(values)) is expected


@pytest.mark.parametrize("metric", ["messages", "lost-writes"])
def test_a_condition_and_its_negation_never_get_the_same_decision(metric):
    rng, opposite = Random(1), {TRUE: FALSE, FALSE: TRUE, OPEN: OPEN}
    for _ in range(60):
        results = made_results([rng.randrange(4) for _ in range(rng.randint(1, 12))])
        limit = rng.randrange(4)
        at_most, more = (truth(f"e.a.{metric} {sign} {limit}", results) for sign in ("<=", ">"))
        assert more is opposite[at_most]


@pytest.mark.parametrize("condition", ["messages < 0.6 * e.b.messages", "ratio.messages < 0.6"])
def test_runs_are_paired_by_seed_although_their_ranges_overlap(condition):
    results = made_results([1, 2, 4, 8, 16, 32, 64], [2, 4, 8, 16, 32, None, 128])
    del results.series["e.a"].measured[0]
    [evaluation] = evaluate([f"e.a.{condition}"], results).evaluations
    assert (evaluation.outcomes, evaluation.truth) == ([True] * 5, TRUE)


def test_one_run_is_no_baseline_for_other_seeds():
    assert truth("e.a.messages < e.b.messages", made_results(FIVE, [9])) is OPEN


def test_the_choices_of_a_seed_are_paired_in_order_or_with_a_single_run():
    a, b, c, d = (made_runs([value])[0] for value in range(4))
    assert [*pair_runs([a, b], [c, d])] == [(a, c), (b, d)]
    assert [*pair_runs([a, b], [c])] == [(a, c), (b, c)]


@pytest.mark.parametrize("condition", ["e.a.messages < e.b.messages", "e.a.ratio.messages < 1"])
def test_measured_and_simulated_runs_are_never_pooled_or_paired(condition):
    results = made_results([20] * 5)
    results.series["e.b"].simulated = made_runs([9] * 5, simulated=True)
    [evaluation] = evaluate([condition], results).evaluations
    assert (evaluation.truth, bool(evaluation.untested_reason)) == (UNTESTED, True)
    results.series["e.a"].simulated = made_runs(FIVE, simulated=True)
    assert truth(condition, results) is TRUE
    results.series["e.b"].measured = made_runs([9] * 5)
    assert truth(condition, results) is FALSE


def test_a_control_run_counts_only_if_it_was_obtained_in_the_same_way():
    results = made_results(FIVE)
    series, condition = results.series["e.a"], "e.a.messages > e.a.control.messages"
    series.controls = made_runs([9] * 5, simulated=True)
    assert (series.control_figure("messages"), truth(condition, results)) == (None, UNTESTED)
    series.controls += made_runs([0] * 5)
    assert (series.control_figure("messages").median.value, truth(condition, results)) == (0, TRUE)


def test_a_random_node_is_the_leader_once_and_else_a_follower():
    series = made_results([12], [3]).series["e.a"]
    row = Row("", [series], random_node=True)
    [cell] = value_cells([Column("", "messages")], row, [row])
    assert cell.value.text == "6.0"


@pytest.mark.parametrize("role", ["measured", "simulated", "controls"])
def test_a_violation_in_any_run_decides_the_suites_verdict(role):
    results, [run] = made_results(FIVE), made_runs([1])
    run.side.verdict = Verdict.VIOLATED
    getattr(results.series["e.a"], role).append(run)
    assert results.verdict is Verdict.VIOLATED


@pytest.mark.parametrize(("promised", "verdict"), [(False, Verdict.VALID), (True, Verdict.UNKNOWN)])
def test_the_guarantee_of_a_stored_run_is_not_its_verdict(promised, verdict):
    series = made_results([1]).series["e.a"]
    side = series.runs[0].side
    finding = replace(side.findings["linearizability"], promised=promised, verdict=verdict)
    finding.guaranteed = None  # earlier releases did not record it
    side.findings, row = {"linearizability": finding}, Row("", [series])
    [cell] = value_cells([Column("", "linearizability", "guarantee")], row, [row])
    assert cell.value.text == ("yes" if promised else "no")


def with_claim(own, counters=(), values=FIVE):
    counter = [{"holds": [WITH_TRUTH[each]], "only_if": each.name} for each in counters]
    claim = {"name": "c", "holds": [WITH_TRUTH[each] for each in own], "counter": counter}
    return made_results(values, section=[{"title": "Mine", "claim": [claim]}, {"title": "Other"}])


@pytest.mark.parametrize(
    ("own", "counters", "outcome"),
    [
        ([TRUE], [TRUE], Outcome.HELD),
        ([TRUE], [TRUE, OPEN], Outcome.INCONCLUSIVE),
        ([TRUE], [UNTESTED], Outcome.INCONCLUSIVE),
        ([TRUE], [OPEN, FALSE], Outcome.ONLY_IF),
        ([TRUE, OPEN], [FALSE], Outcome.INCONCLUSIVE),
        ([TRUE, OPEN, UNTESTED], [], Outcome.NOT_TESTED),
        ([TRUE, OPEN, UNTESTED, FALSE], [TRUE], Outcome.DID_NOT_HOLD),
    ],
)
def test_every_verdict_follows_from_its_trials_and_shows_their_evidence(own, counters, outcome):
    results = with_claim(own, counters)
    assert judge_claim(results.suite.claims[0], results).outcome is outcome
    [judged] = judge_claims(results.suite.section, results)
    trials = [judged.verdict.own, *(trial for _, trial in judged.verdict.counters)]
    for line, trial in zip(evidence_lines(judged, results), trials, strict=True):
        evidence = "it did not run" if trial.truth is UNTESTED else "3.0 (1.0 to 5.0)"
        assert evidence in plain_text(line)


def test_a_systems_defaults_test_a_claim_but_no_statement():
    results = with_claim([TRUE], [FALSE])
    results.cases["e.a"].generic = True
    assert judge_claim(results.suite.claims[0], results).outcome is Outcome.INCONCLUSIVE
    assert true_statement(StatementTable(text="Yes", when=[WITH_TRUTH[TRUE]]), results) is None


def test_what_is_inconclusive_has_the_command_that_repeats_more():
    assert repeat_command(with_claim([TRUE], [FALSE, UNTESTED])) == ""
    assert repeat_command(with_claim([TRUE], values=[1])).endswith("mine.toml --seeds 1-5")
    results = with_claim([TRUE], [OPEN])
    results.request = replace(results.request, command="replication compare --seed 6", seeds=[6])
    commands = [repeat_command(results, section) for section in results.suite.section]
    assert commands == ["replication compare --section Mine --seeds 6-20", ""]


@pytest.mark.parametrize(
    ("condition", "values", "expected"),
    [
        ("messages < 6", FIVE, "Yes."),
        ("messages > 6", FIVE, "No."),
        ("messages < 6", [], "No."),
        ("messages < 6", [1, 2], "These runs leave it open."),
        ("messages < 5", FIVE, "These runs leave it open."),
        ("messages > 6", [1], "These runs leave it open."),
        ("lost-writes = 0", [0, 0, 1], "No."),
        ("lost-writes > 0", [1, 0], "No."),
        ("lost-writes > 0", [1, 0, 1], "Yes."),
    ],
)
def test_a_conclusion_rests_on_all_its_runs(condition, values, expected):
    conclusion = {"text": "Yes.", "when": [f"e.a.{condition}"], "otherwise": "No."}
    results = made_results(values, conclusion=[conclusion])
    assert [*map(plain_text, conclusion_lines(results))] == [expected]


def test_a_name_in_lower_case_does_not_continue_the_topic():
    results = made_results(FIVE, conclusion=[{"topic": "Writes", "text": "etcd was faster."}])
    results.series["e.a"].system = "etcd"
    assert [*map(plain_text, conclusion_lines(results))] == ["Writes: etcd was faster."]


def test_a_conclusion_of_whole_sentences_keeps_the_true_ones():
    clauses = [{"text": "B.", "when": [WITH_TRUTH[FALSE]]}, {"text": "C: {e.a.concurrent-writes}."}]
    results = made_results(FIVE, conclusion=[{"topic": "T", "text": "a.", "clause": clauses}])
    assert [*map(plain_text, conclusion_lines(results))] == ["T a. C: 3 (1 to 5)."]


def test_a_text_is_left_out_if_the_setup_lacks_what_it_quotes():
    results = made_results(FIVE)
    results.cases["e.a"].setup = {"nodes": "3"}
    assert plain_text(fill_text("{e.a.setup.nodes} nodes", results)) == "3 nodes"
    assert fill_text("{e.a.setup.rate}", results) is None


@pytest.mark.parametrize(
    ("values", "is_generic", "is_printed"),
    [([1], False, True), ([1], True, False), ([], False, False)],
)
def test_a_statement_about_a_variant_needs_runs_with_its_settings(values, is_generic, is_printed):
    results = made_results(values)
    results.cases["e.a"].generic = is_generic
    assert bool(true_statement(StatementTable(text="Yes", of=["e.a"]), results)) is is_printed
