"""The run as a whole: expectations, the overall verdict, JSON, and the same findings every time."""

import json
from copy import deepcopy
from dataclasses import replace
from pathlib import Path
from random import Random
from xml.etree import ElementTree

import msgspec
import pytest

from replication.analysis.analyse import RunHeader, analyse, analyse_run, known_checks
from replication.analysis.checks import CHECKS
from replication.analysis.findings import RunFindings, Verdict, findings_from_json, findings_to_json
from replication.analysis.metrics.lookup import measure, measure_problem
from replication.analysis.view import View
from replication.api import check_run
from replication.errors import ConfigError
from replication.history import History, MachineReport
from replication.history.files import read_history, write_history
from replication.plan.model import Expectation
from replication.promises import Promises
from replication.protocol import Family
from replication.report.junit import junit_xml
from replication.report.page import markdown
from replication.report.summary import summarize
from tests.support.faulty.planted_histories import backward_read, lost_write, vanished_write
from tests.support.histories import (
    MS,
    SIBLINGS,
    Script,
    valid_leaderless,
    valid_register,
)
from tests.support.paths import TESTS

LEADER, LEADERLESS = Family.LEADER, Family.LEADERLESS


def valid_sides() -> dict[str, History]:
    return {"leaderless": valid_leaderless(Random(1)), "leader": valid_register(Random(1))}


def run(sides: dict[str, History], *expectations: Expectation) -> RunFindings:
    header = RunHeader(
        "sample", "A sample", "Is it?", 7, 0, {"replication": "0"}, "again", expectations
    )
    return analyse_run(header, sides)


def expects(side: Family, check: str, verdict: str) -> Expectation:
    return Expectation("expect[1]", side, check=check, verdict=verdict)


# The verdict of a run.


def test_a_run_without_a_broken_promise_is_valid() -> None:
    found = run(valid_sides())
    assert list(found.sides) == ["leader", "leaderless"]
    assert found.verdict is Verdict.VALID
    assert found.sides["leaderless"].verdict is Verdict.VALID


def test_what_nobody_promised_fails_no_run() -> None:
    sides = valid_sides()
    sides["leaderless"], _ = vanished_write(sides["leaderless"])
    assert run(sides).verdict is Verdict.VIOLATED  # siblings promise it
    sides["leaderless"].promises = replace(SIBLINGS, durable=False)
    found = run(sides)
    assert found.sides["leaderless"].findings["conflicts"].verdict is Verdict.VIOLATED
    assert found.verdict is Verdict.VALID


@pytest.mark.parametrize(
    ("expected", "verdict"), [("valid", Verdict.VALID), ("violated", Verdict.VIOLATED)]
)
def test_expectations_about_data_decide_for_a_side_without_guarantees(
    expected: str, verdict: Verdict
) -> None:
    sides = valid_sides()
    sides["leaderless"].promises = Promises("Nothing.", has_leader=False)
    assert run(sides, expects(LEADERLESS, "durability", expected)).verdict is verdict
    assert run(sides, expects(LEADER, "durability", "valid")).verdict is Verdict.UNKNOWN


def test_a_latency_bound_does_not_pass_a_side_without_guarantees() -> None:
    """Whatever else was as expected: in words, as an error in JUnit, and in the verdict."""
    sides = valid_sides()
    sides["leaderless"].promises = Promises("Nothing.", has_leader=False)
    found = run(sides, Expectation("expect[1]", LEADERLESS, measure="write-p50", below=1e6))
    assert found.expectations[0].verdict is Verdict.VALID
    assert found.verdict is Verdict.UNKNOWN
    found.answer = "Something was measured."
    summary = summarize(found)
    assert "Dynamo promises nothing that could be judged; 1 of 1 exp" in summary.as_expected
    cases = ElementTree.fromstring(junit_xml(summary)).findall("*[2]/testcase/error")
    assert [each.get("message") for each in cases] == ["it promises nothing that could be judged"]


def test_what_could_not_be_judged_stands_beside_its_reason() -> None:
    sides = valid_sides()
    sides["leader"].faults[0].effective = False
    found = run(sides)
    reason = "could not be judged: fault 1 (kill n2) left no evidence that it took effect"
    summary = summarize(found)
    assert f"Raft {reason}; Dynamo kept its promises." in summary.verdict_words
    assert reason in junit_xml(summary)
    assert reason in markdown(summary)


def test_a_broken_promise_fails_a_run_unless_it_was_expected() -> None:
    sides = valid_sides()
    sides["leader"], _ = backward_read(sides["leader"])
    assert run(sides).verdict is Verdict.VIOLATED
    expected = expects(LEADER, "linearizability", "violated")
    assert run(sides, expected).verdict is Verdict.VALID
    other_side = expects(LEADERLESS, "durability", "valid")
    assert run(sides, other_side).verdict is Verdict.VIOLATED


def test_an_expectation_that_is_not_met_fails_the_run() -> None:
    found = run(valid_sides(), expects(LEADER, "durability", "violated"))
    (result,) = found.expectations
    assert (result.verdict, result.words) == (Verdict.VIOLATED, "durability is violated")
    assert result.observed.startswith("valid: 0 of")
    assert found.verdict is Verdict.VIOLATED


def test_what_is_unknown_is_neither_met_nor_broken() -> None:
    sides = valid_sides()
    sides["leader"].faults[0].effective = False
    expectations = [
        expects(LEADER, "linearizability", "valid"),
        expects(LEADER, "linearizability", "violated"),
        Expectation("expect[3]", LEADER, measure="writes.p99_ms", below=1e9),
        Expectation("expect[4]", LEADER, measure="writes.p99_ms", below=0),
        Expectation("expect[5]", LEADER, measure="failovers.9.write_outage_ms", below=1),
    ]
    found = run(sides, *expectations)
    assert [each.verdict for each in found.expectations] == [
        *(Verdict.UNKNOWN,) * 3,
        Verdict.VIOLATED,
        Verdict.UNKNOWN,
    ]
    assert "left no evidence" in found.expectations[0].observed
    assert "without evidence of fault 1" in found.expectations[2].observed
    assert run(sides, expectations[0]).verdict is Verdict.UNKNOWN


def test_on_a_machine_that_was_too_busy_only_harm_to_data_is_judged() -> None:
    expectations = [
        Expectation("expect[1]", LEADER, measure="writes.p99_ms", below=1e9),
        Expectation("expect[2]", LEADER, measure="writes.p99_ms", below=0),
        Expectation("expect[3]", LEADER, measure="lost-writes", equals=0),
        expects(LEADER, "durability", "violated"),
    ]
    sides = valid_sides()
    sides["leader"].machine = MachineReport(0.24, 0.26)
    found = run(sides, *expectations)
    assert {each.verdict for each in found.expectations} == {Verdict.UNKNOWN}
    assert found.expectations[0].observed.endswith(" ms, on a machine that was too busy")
    assert run(sides).verdict is Verdict.UNKNOWN
    sides["leader"], _ = lost_write(sides["leader"])
    verdicts = [each.verdict for each in run(sides, *expectations).expectations]
    assert verdicts == [Verdict.UNKNOWN, Verdict.UNKNOWN, Verdict.VIOLATED, Verdict.VALID]
    assert run(sides).verdict is Verdict.VIOLATED


def test_an_interrupted_run_is_unknown_and_one_without_sides_too() -> None:
    sides = valid_sides()
    sides["leader"].interrupted = True
    assert run(sides).verdict is Verdict.UNKNOWN
    assert run({}).verdict is Verdict.UNKNOWN


def test_a_side_that_did_not_run_is_not_judged() -> None:
    sides = valid_sides()
    del sides["leaderless"]
    found = run(sides, expects(LEADERLESS, "durability", "valid"))
    assert found.expectations == []
    assert found.verdict is Verdict.VALID


# Measures.


def test_measures_are_found_by_their_path() -> None:
    script = Script(load_ms=1_000)
    script.fault("partition", ["n1"], 100, 900, sides=[["n1", "c1"], ["n2", "n3", "n4", "n5"]])
    script.write("c1", "k", 200, 212)
    script.final("k", "c1:1")
    side = analyse(script.history)
    for path, value in {
        "writes.p99_ms": 12,
        "reads.p99_ms": None,
        "availability.writes_of_the_minority_during_fault_1.ok_share": 1,
        "availability.writes-of-the-minority-during-fault-1.ok": 1,
        "availability.writes.longest_outage_ms": 0,
        "windows.during_fault_1_minority_side.writes.latency.p50_ms": 12,
        "fault1-write-p50": 12,
        "fault2-write-p50": None,
        "availability.writes.longest_outage_ns": 0,
        "windows.during.duration_ms": 800,
        "windows.during.duration_ns": 800 * MS,
        "findings.durability.counts.acknowledged": 1,
        "findings.linearizability.violations": 0,
        "failovers.count": 1,
        "failovers.0.steps.1.after_fault_ms": None,
        "failovers.0.steps.3.after_fault_ms": 112,
        "failovers.-1.failed": 0,
        "failovers.1.failed": None,
        "conflicts.sibling_sets": 0,
        "operations.ok": 1,
        "throughput_per_s": 1,
    }.items():
        assert measure_problem(path) is None, path
        assert measure(side, path) == value, path


@pytest.mark.parametrize(
    ("path", "problem"),
    [
        ("write.p99_ms", "the findings of a side has no 'write'; did you mean 'writes'?"),
        ("writes.p98_ms", "'writes' has no 'p98_ms'; did you mean 'p99_ms'?"),
        ("findings.durabilty.violations", "'durabilty' is no check; did you mean 'durability'?"),
        ("failovers.first.failed", "'failovers' is a list: expected a position, '*' or 'count'"),
        ("writes", "not a number but a whole group"),
        ("title", "not a number but a whole group"),
        ("writes.count.more", "'writes.count' is no group of measures"),
        ("", "there is no measure ''"),
    ],
)
def test_a_path_that_leads_nowhere_is_told_before_the_run(path: str, problem: str) -> None:
    told = measure_problem(path)
    assert told is not None
    assert problem in told
    assert measure(analyse(valid_register(Random(1))), path) is None


def test_bounds_are_open_and_equality_is_exact() -> None:
    sides = valid_sides()
    faults = {"below": 1, "above": 1, "equals": 1}
    for bound, verdict in (("below", "violated"), ("above", "violated"), ("equals", "valid")):
        expectation = Expectation(
            "expect[1]", LEADER, measure="failovers.count", **{bound: faults[bound]}
        )
        assert run(sides, expectation).expectations[0].verdict.value == verdict
    both = Expectation("expect[1]", LEADER, measure="failovers.count", above=0.5, below=2)
    assert (
        run(sides, both).expectations[0].words
        == "faults with a failover ledger is above 0.5 and below 2"
    )


def test_every_check_says_what_it_finds_and_where_that_comes_from() -> None:
    names = known_checks()
    assert len(set(names)) == len(names)
    assert {"linearizability", "durability", "conflicts", "convergence"} <= set(names)
    for check in CHECKS:
        finding = check.judge(View(valid_register(Random(1))))
        assert (finding.check, finding.title) == (check.name, check.title)
        assert check.finds
        assert check.source


# The same findings, every time and everywhere.


def test_findings_survive_json() -> None:
    for seed in range(5):
        sides = {
            "leader": valid_register(Random(seed)),
            "leaderless": valid_leaderless(Random(seed)),
        }
        sides["leader"], _ = lost_write(sides["leader"])
        found = run(sides, expects(LEADER, "durability", "violated"))
        text = findings_to_json(found)
        assert findings_from_json(text) == found
        assert findings_to_json(findings_from_json(text)) == text


def test_findings_that_are_none_are_refused_with_their_place() -> None:
    record = json.loads(findings_to_json(run(valid_sides())))
    slow = deepcopy(record)
    slow["sides"]["leader"]["writes"]["p99_ms"] = "fast"
    buckets = deepcopy(record)
    buckets["sides"]["leader"]["availability"]["reads"]["buckets"] = [[1, 2]]
    for bad, told in (
        ("{", "x.json: line 1, column 2"),
        ("[]", "x.json: expected findings, as a JSON object"),
        (json.dumps(record | {"format": 0}), "x.json: format is 0, expected 1 to 3"),
        (json.dumps(slow), "x.json: Expected `float | null`, got `str` - at `$.sides[...].writes"),
        (json.dumps(buckets), "`array` of length 3, got 2 - at `$.sides[...].availability[...].bu"),
        (json.dumps(record | {"verdict": "fine"}), "Invalid enum value 'fine' - at `$.verdict`"),
        (json.dumps(record | {"seed": True}), "Expected `int`, got `bool` - at `$.seed`"),
        (json.dumps({"format": 1}), "x.json: Object missing required field `name`"),
    ):
        with pytest.raises(ConfigError) as caught:
            findings_from_json(bad, "x.json")
        assert told in str(caught.value)


def test_findings_of_an_earlier_version_can_still_be_read() -> None:
    found = run(valid_sides())
    record = json.loads(findings_to_json(found))
    del record["answer"]  # came later
    record["sides"]["leader"]["burnt_terms"] = 3  # has gone since
    found.answer = ""
    assert findings_from_json(json.dumps(record)) == found


def test_a_stored_history_gives_the_same_findings(tmp_path: Path) -> None:
    for seed, make in ((1, valid_register), (2, valid_leaderless)):
        history = make(Random(seed))
        write_history(history, tmp_path)
        assert analyse(read_history(tmp_path)) == analyse(history)


def test_a_history_that_names_no_promises_is_still_judged() -> None:
    """Format 1 left them to the names of settings."""
    folder = TESTS / "support" / "history_of_format_1"
    raft, dynamo = (read_history(folder / side) for side in ("leader", "leaderless"))
    assert raft.promises.one_order
    assert raft.promises.durable
    assert raft.promises.fresh
    assert raft.promises.election is not None
    assert raft.promises.election.rounds == 2
    assert dynamo.promises.keeps_siblings
    assert dynamo.promises.fresh
    assert (dynamo.promises.n, dynamo.promises.r, dynamo.promises.w) == (3, 2, 2)
    for history in (raft, dynamo):
        assert analyse(history).findings["durability"].verdict is Verdict.VALID


def test_a_stored_run_is_judged_where_its_backend_is_not_installed(tmp_path: Path) -> None:
    """There is no plan.json here, which could only be read with the backends."""
    expected = (expects(LEADER, "durability", "valid"),)
    header = RunHeader("sample", "A sample", "Is it?", 7, 0, {}, "again", expected)
    (tmp_path / "run.json").write_text(json.dumps(msgspec.to_builtins(header)))
    (tmp_path / "leader").mkdir()
    write_history(replace(valid_register(Random(1)), backend="elsewhere"), tmp_path / "leader")
    found = check_run(tmp_path)
    assert found.sides["leader"].backend == "elsewhere"
    assert [each.verdict for each in found.expectations] == [Verdict.VALID]


def test_only_the_seconds_differ_between_analyses() -> None:
    header = RunHeader("sample", "A sample", "Is it?", 7, 0, {}, "again")
    ticks = iter(range(1_000))
    timed = analyse_run(header, valid_sides(), clock=lambda: float(next(ticks)))
    plain = analyse_run(header, valid_sides())
    assert timed.sides["leader"].findings["durability"].seconds == 1
    assert timed != plain
    for side in timed.sides.values():
        for finding in side.findings.values():
            finding.seconds = 0
    assert timed == plain


def test_analysis_changes_no_history() -> None:
    for history in valid_sides().values():
        before = deepcopy(history)
        analyse(history)
        assert history == before


def test_nothing_of_a_run_is_needed_to_be_analysed() -> None:
    """An interrupted start leaves no operations, no events, no samples: no check may fall over."""
    for register in (True, False):
        history = Script(register=register, load_ms=0).history
        history.interrupted = True
        found = analyse(history)
        assert found.verdict is Verdict.UNKNOWN
        assert found.throughput_per_s == 0
        assert measure(found, "write-outage") is None
