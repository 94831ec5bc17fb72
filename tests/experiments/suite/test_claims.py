"""Verdicts on claims, and what a suite needs for them: ratios, choices and control runs."""

import pytest

from replication.errors import ConfigError
from replication.experiments.suite.claims import Outcome, judge_claim
from replication.experiments.suite.definition.load import load_suite
from replication.experiments.suite.definition.schema import (
    ClaimTable,
    ConclusionTable,
    CounterTable,
    StatementTable,
)
from replication.experiments.suite.report.compose import section_blocks
from replication.experiments.suite.report.statements import (
    conclusion_lines,
    section_finding,
    true_statement,
)
from replication.experiments.suite.report.verdicts import claims_table, evidence_lines, judge_claims
from replication.experiments.suite.results import read_results
from replication.report.documents.model import Details, plain_text
from replication.report.documents.tables import ranges_table
from tests.support.harness.small_suite import SCENARIO, findings_only, invoke

SUITE = """
suite = 1

[[experiment]]
name = "crash"
scenario = "crash.toml"
control = true
repetitions = 5
choices = ["fault[1].target=n1", "fault[1].target=n2"]
variant = [
  { name = "w2", side = "leaderless", requires = "dynamo", set = ["w=2"] },
  { name = "paused", side = "leaderless", set = ["w=2", "fault[1].kind=pause"] },
  { name = "w3", side = "leaderless", relative_to = "w2", set = ["w=3"] },
]

[[section]]
title = "Failover"
result = [{ metric = "fault-failed-or-slow", of = ["crash.w3"] }]

[[section.claim]]
name = "available"
side = "leaderless"
text = "Writes go on."
holds = ["crash.w2.fault-writes-acknowledged > 0.9"]

[[section.claim.counter]]
holds = ["crash.w3.ratio.fault-writes-acknowledged > 0.9"]
only_if = "W < N"
evidence = "W = N acknowledged {crash.w3.fault-writes-acknowledged}."
"""
GRID = 'chart = [{ kind = "grid", column = [{ metric = "elected" }], row = [{ of = [%s] }] }]'
TRUE, FALSE = "crash.w2.lost-writes = 0", "crash.w2.lost-writes > 0"


def write(folder, text=SUITE):
    (folder / "crash.toml").write_text(SCENARIO)
    (folder / "mine.toml").write_text(text)
    return folder / "mine.toml"


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("claims")
    with findings_only():
        result = invoke("simulate", write(folder), "--out", folder / "runs", "--workers", 1)
    assert result.exit_code == 0, result.output
    return folder / "runs" / "latest"


@pytest.fixture
def results(folder):
    return read_results(folder)


def claim(own, *counters):
    return ClaimTable(holds=[own], counter=[CounterTable(holds=[c], only_if=c) for c in counters])


@pytest.mark.long
@pytest.mark.parametrize(
    ("conditions", "outcome", "needs"),
    [
        ([TRUE, TRUE], Outcome.HELD, []),
        ([TRUE, TRUE, FALSE], Outcome.ONLY_IF, [FALSE]),
        ([FALSE, TRUE], Outcome.DID_NOT_HOLD, []),
        (["crash.w2.elected > 0", TRUE], Outcome.NOT_TESTED, []),
        ([TRUE, "crash.w2.elected > 0"], Outcome.INCONCLUSIVE, []),
    ],
)
def test_the_verdict_follows_from_the_claim_and_its_counter_experiments(
    results, conditions, outcome, needs
):
    verdict = judge_claim(claim(*conditions), results)
    assert (verdict.outcome, [c.only_if for c, _ in verdict.conditions]) == (outcome, needs)


@pytest.mark.long
def test_a_verdict_has_its_condition_and_its_evidence(results):
    [judged] = judge_claims(results.suite.section, results)
    [condition] = claims_table([judged], results).rows[0][2]
    assert plain_text(condition).startswith("W < N. W = N acknowledged 0 %.")
    _, condition = map(plain_text, evidence_lines(judged, results))
    assert condition.startswith("Only if W < N. W = N acknowledged 0 %")


@pytest.mark.long
def test_the_ranges_have_the_denominator_and_the_control(results):
    series = results.series["crash.w3"]
    [row] = ranges_table([(series, "fault-failed-or-slow")]).rows
    requests = series.typical_run("fault-failed-or-slow").side.windows[1].requests
    expected = ["simulated", "100 %", f"{requests}", "5", "100 %", "100 %", "0 %"]
    assert [*map(plain_text, row[1:])] == expected


@pytest.mark.long
def test_the_surprises_come_first(results):
    tested = [claim(TRUE), claim(TRUE, FALSE), claim(FALSE), claim("crash.w2.elected > 0")]
    section = results.suite.section[0].model_copy(update={"claim": tested})
    outcomes = [each.verdict.outcome for each in judge_claims([section], results)]
    assert outcomes == [Outcome.DID_NOT_HOLD, Outcome.ONLY_IF, Outcome.HELD, Outcome.NOT_TESTED]


@pytest.mark.long
def test_a_statement_changes_with_the_verdict_that_it_rests_on(results):
    statement = StatementTable(text="Choose it", claims=["available"])
    assert plain_text(true_statement(statement, results)) == "Choose it"
    results.series["crash.w2"].simulated[1].side.windows[1].writes.ok_share = 0.5
    assert true_statement(statement, results) is None


@pytest.mark.long
@pytest.mark.parametrize(("counter", "is_shown"), [(FALSE, True), ("crash.w2.elected > 0", False)])
def test_a_heading_rests_on_no_inconclusive_claim(results, counter, is_shown):
    [section] = results.suite.section
    tested = claim(TRUE, counter).model_copy(update={"name": "available"})
    finding = StatementTable(text="Writes go on", claims=["available"])
    section = section.model_copy(update={"claim": [tested], "finding": [finding]})
    results.suite = results.suite.model_copy(update={"section": [section]})
    assert (section_finding(section, results) is not None) == is_shown


@pytest.mark.long
def test_a_claim_with_a_condition_links_to_its_counter_experiments(results):
    [judged] = judge_claims(results.suite.section, results)
    link = claims_table([judged], results).rows[0][0]
    [evidence] = (b for b in section_blocks(judged.section, results) if isinstance(b, Details))
    assert link.href == f"#{evidence.anchor}"


@pytest.mark.long
@pytest.mark.parametrize(
    ("lead", "expected"), [(TRUE, "Choose it if a; c."), (FALSE, "Choose it: Not here.")]
)
def test_a_conclusion_has_only_its_true_clauses(results, lead, expected):
    clauses = [StatementTable(text=", b", when=[FALSE]), StatementTable(text="; c", when=[TRUE])]
    conclusion = ConclusionTable(
        topic="Choose it", text="if a", when=[lead], clause=clauses, otherwise="Not here."
    )
    results.suite = results.suite.model_copy(update={"conclusion": [conclusion]})
    assert [*map(plain_text, conclusion_lines(results))] == [expected]


@pytest.mark.long
def test_repetitions_take_the_choices_in_turn(results):
    sides = [run.side for run in results.series["crash.w2"].simulated]
    assert [(side.seed, side.faults[0].nodes) for side in sides[1:3]] == [(2, ["n2"]), (3, ["n1"])]


@pytest.mark.long
def test_variants_that_differ_only_in_their_faults_share_a_control_run(results):
    w2, paused, w3 = ([run.href for run in s.controls] for s in results.series.values())
    assert len(w2) == len(w3) == 1
    assert w2 == paused != w3


@pytest.mark.long
def test_a_ratio_divides_runs_of_the_same_choice(results):
    base, other = results.series["crash.w2"], results.series["crash.w3"]
    assert [other.value(run, "ratio.throughput") for run in other.runs] == [
        ours.side.throughput_per_s / theirs.side.throughput_per_s
        for ours, theirs in zip(other.runs, base.runs, strict=True)
    ]
    assert base.figure("ratio.throughput") is None


@pytest.mark.long
@pytest.mark.parametrize(("case", "is_zero"), [("crash.w2", True), ("crash.paused", False)])
def test_no_outage_never_stands_alone(results, case, is_zero):
    """The paused node leaves gaps of failed writes, which may or may not be outages."""
    figure = results.series[case].figure("write-outage")
    assert (figure.is_no_outage, figure.is_unproven_outage) == (is_zero, not is_zero)
    writes = figure.median.run.side.availability["writes"]
    writes.unserved = 7
    length = "no outage" if is_zero else figure.text
    assert figure.number().text == f"{length}, 7 of {writes.due} writes failed or timed out"


@pytest.mark.parametrize(
    ("old", "new", "place"),
    [
        ('relative_to = "w2"', 'relative_to = "w22"', "variant[3].relative_to"),
        ('relative_to = "w2"', 'relative_to = "w3"', "variant[3].relative_to"),
        ('relative_to = "w2", ', "", "counter[1].holds"),
        ('only_if = "W < N"', "", "counter[1].only_if"),
        ("{crash.w3.fault", "{crash.w4.fault", "counter[1].evidence"),
        ('holds = ["crash.w2.fault-writes-acknowledged > 0.9"]', "", "claim[1].holds"),
        ('text = "Writes', 'about = "ring"\ntext = "Writes', "claim[1].about"),
        ('title = "Failover"', 'finding = [{ claims = ["availble"] }]', "finding[1].claims"),
        ('title = "Failover"', GRID % '"crash.w4"', "row[1].of"),
        ('title = "Failover"', GRID % '"crash.w2", "crash.w3"', "row[1].of"),
        ('title = "Failover"', 'chart = [{ kind = "grid", of = ["crash"] }]', "chart[1].column"),
        ("suite = 1", 'suite = 1\nintroduction = "{n1, n2}"', "introduction"),
    ],
)
def test_an_error_names_its_place(tmp_path, old, new, place):
    assert old in SUITE
    with pytest.raises(ConfigError) as raised:
        load_suite(write(tmp_path, SUITE.replace(old, new)))
    assert place in raised.value.problems[0]


@pytest.mark.long
def test_validate_checks_every_choice(tmp_path):
    result = invoke("validate", write(tmp_path, SUITE.replace("target=n2", "target=n9")))
    assert (result.exit_code, "n9" in result.stderr) == (2, True)
