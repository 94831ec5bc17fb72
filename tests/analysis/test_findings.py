"""Findings of a whole run: expectations, the overall verdict, JSON and determinism."""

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
from replication.analysis.findings import RunFindings, Verdict, findings_to_json
from replication.analysis.metrics.lookup import measure_problem, metric_value
from replication.analysis.migration import findings_from_json
from replication.api import check_run
from replication.checker.view import View
from replication.errors import ConfigError
from replication.history import History, MachineReport, VersionGraph
from replication.history.files import read_history, write_history
from replication.plan.model import Expectation
from replication.promises import Promises
from replication.protocol import Family
from replication.report.labels.verdicts import describe_verdict, state_verdict
from tests.support import reports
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
    sides = {"leaderless": valid_leaderless(Random(1)), "leader": valid_register(Random(1))}
    return {name: with_version_graph(history) for name, history in sides.items()}


def with_version_graph(history: History) -> History:
    """Add the nodes' reports that the final versions of each key replaced all of its others."""
    view = View(history)
    write_ids = [*view.writes]
    replacements = []
    for number, write in enumerate(view.writes.values()):
        finals = [write_ids.index(each.write_id) for each in view.final_versions(write.key)]
        if number not in finals:
            replacements.append((number, *finals))
    final = sorted(map(write_ids.index, view.final_ids))
    return replace(history, version_graph=VersionGraph(write_ids, replacements, final, []))


def run(sides: dict[str, History], *expectations: Expectation) -> RunFindings:
    header = RunHeader(
        "sample", "A sample", "Is it?", 7, 0, {"replication": "0"}, "again", expectations
    )
    return analyse_run(header, sides)


def expects(side: Family, check: str, verdict: str) -> Expectation:
    return Expectation("expect[1]", side, check=check, verdict=verdict)


# The verdict of a run.


def test_a_run_without_a_violated_guarantee_is_valid() -> None:
    result = run(valid_sides())
    assert list(result.sides) == ["leader", "leaderless"]
    assert result.verdict is Verdict.VALID
    assert result.sides["leaderless"].verdict is Verdict.VALID


def test_a_violation_of_a_property_that_is_not_guaranteed_fails_no_run() -> None:
    sides = valid_sides()
    sides["leaderless"], _ = vanished_write(sides["leaderless"])
    assert run(sides).verdict is Verdict.VIOLATED  # a store with siblings guarantees this
    sides["leaderless"].promises = replace(SIBLINGS, durable=False)
    result = run(sides)
    assert result.sides["leaderless"].findings["conflicts"].verdict is Verdict.VIOLATED
    assert result.verdict is Verdict.VALID


@pytest.mark.long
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
    """The summary, JUnit and the verdict all show it, even if every expectation was met."""
    sides = valid_sides()
    sides["leaderless"].promises = Promises("Nothing.", has_leader=False)
    result = run(sides, Expectation("expect[1]", LEADERLESS, measure="write-p50", below=1e6))
    assert result.expectations[0].verdict is Verdict.VALID
    assert result.verdict is Verdict.UNKNOWN
    result.answer = "Something was measured."
    advice = "so the verdict is unknown without an [[expect]] on its data."
    assert f"Dynamo makes no guarantees that can be checked, {advice}" in " ".join(
        state_verdict([result])
    )
    cases = ElementTree.fromstring(reports.junit(result)).findall("*[2]/testcase/error")
    assert [element.get("message") for element in cases] == [
        "it makes no guarantees that can be checked"
    ]


def test_an_inconclusive_check_is_shown_with_its_reason() -> None:
    sides = valid_sides()
    sides["leader"].faults[0].effective = False
    result = run(sides)
    reason = "could not be checked: fault 1 (kill n2) left no evidence that it took effect"
    assert f"Raft {reason}; Dynamo met its guarantees (" in describe_verdict(result)
    assert reason in reports.junit(result)
    assert reason in reports.markdown(result)


def test_a_violated_guarantee_fails_a_run_unless_it_was_expected() -> None:
    sides = valid_sides()
    sides["leader"] = with_version_graph(backward_read(sides["leader"])[0])
    assert run(sides).verdict is Verdict.VIOLATED
    expected = expects(LEADER, "linearizability", "violated")
    assert run(sides, expected).verdict is Verdict.VALID
    other_side = expects(LEADERLESS, "durability", "valid")
    assert run(sides, other_side).verdict is Verdict.VIOLATED


def test_an_expectation_that_is_not_met_fails_the_run() -> None:
    actual = run(valid_sides(), expects(LEADER, "durability", "violated"))
    (result,) = actual.expectations
    assert (result.verdict, result.words) == (Verdict.VIOLATED, "durability is violated")
    assert result.observed.startswith("valid: 0 of 31")
    assert actual.verdict is Verdict.VIOLATED


def test_an_unknown_result_neither_meets_nor_fails_an_expectation() -> None:
    sides = valid_sides()
    sides["leader"].faults[0].effective = False
    expectations = [
        expects(LEADER, "linearizability", "valid"),
        expects(LEADER, "linearizability", "violated"),
        Expectation("expect[3]", LEADER, measure="writes.p99_ms", below=1e9),
        Expectation("expect[4]", LEADER, measure="writes.p99_ms", below=0),
        Expectation("expect[5]", LEADER, measure="failovers.9.write_outage_ms", below=1),
    ]
    result = run(sides, *expectations)
    assert [outcome.verdict for outcome in result.expectations] == [
        *(Verdict.UNKNOWN,) * 3,
        Verdict.VIOLATED,
        Verdict.UNKNOWN,
    ]
    assert "left no evidence" in result.expectations[0].observed
    assert "but fault 1 left no evidence" in result.expectations[2].observed
    assert run(sides, expectations[0]).verdict is Verdict.UNKNOWN


@pytest.mark.long
def test_on_a_busy_machine_only_data_anomalies_are_conclusive() -> None:
    expectations = [
        Expectation("expect[1]", LEADER, measure="writes.p99_ms", below=1e9),
        Expectation("expect[2]", LEADER, measure="writes.p99_ms", below=0),
        Expectation("expect[3]", LEADER, measure="lost-writes", equals=0),
        expects(LEADER, "durability", "violated"),
    ]
    sides = valid_sides()
    sides["leader"].machine = MachineReport(0.24, 0.26)
    result = run(sides, *expectations)
    assert {outcome.verdict for outcome in result.expectations} == {Verdict.UNKNOWN}
    assert result.expectations[0].observed.endswith(" (inconclusive: the machine was too busy)")
    assert run(sides).verdict is Verdict.UNKNOWN
    sides["leader"], _ = lost_write(sides["leader"])
    verdicts = [outcome.verdict for outcome in run(sides, *expectations).expectations]
    assert verdicts == [Verdict.UNKNOWN, Verdict.UNKNOWN, Verdict.VIOLATED, Verdict.VALID]
    assert run(sides).verdict is Verdict.VIOLATED


def test_an_interrupted_run_is_unknown_and_one_without_sides_too() -> None:
    sides = valid_sides()
    sides["leader"].interrupted = True
    assert run(sides).verdict is Verdict.UNKNOWN
    assert run({}).verdict is Verdict.UNKNOWN


def test_expectations_of_a_side_that_did_not_run_are_skipped() -> None:
    sides = valid_sides()
    del sides["leaderless"]
    result = run(sides, expects(LEADERLESS, "durability", "valid"))
    assert result.expectations == []
    assert result.verdict is Verdict.VALID


# Metrics.


def test_metrics_are_found_by_their_path() -> None:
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
        assert metric_value(side, path) == value, path


@pytest.mark.parametrize(
    ("path", "problem"),
    [
        ("write.p99_ms", "top level of the findings has no field 'write'; did you mean 'writes'?"),
        ("writes.p98_ms", "'writes' has no field 'p98_ms'; did you mean 'p99_ms'?"),
        ("findings.durabilty.violations", "'durabilty' is not a check; did you mean 'durability'?"),
        ("failovers.first.failed", "'failovers' is a list: expected a position, '*' or 'count'"),
        ("writes", "is text or a group of metrics"),
        ("title", "is text or a group of metrics"),
        ("writes.count.more", "'writes.count' is a single value"),
        ("", "unknown metric ''"),
    ],
)
def test_an_invalid_metric_path_is_rejected_before_the_run(path: str, problem: str) -> None:
    message = measure_problem(path)
    assert message is not None
    assert problem in message
    assert metric_value(analyse(valid_register(Random(1))), path) is None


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
        == "faults analysed for failover is above 0.5 and below 2"
    )


def test_every_check_has_a_description_and_a_source() -> None:
    names = known_checks()
    assert len(set(names)) == len(names)
    assert {"linearizability", "durability", "conflicts", "convergence"} <= set(names)
    for check in CHECKS:
        finding = check.judge(View(valid_register(Random(1))))
        assert (finding.check, finding.title) == (check.name, check.title)
        assert check.finds
        assert check.source


# Determinism and storage.


@pytest.mark.long
def test_findings_survive_json() -> None:
    for seed in range(5):
        sides = {
            "leader": valid_register(Random(seed)),
            "leaderless": valid_leaderless(Random(seed)),
        }
        sides["leader"], _ = lost_write(sides["leader"])
        result = run(sides, expects(LEADER, "durability", "violated"))
        text = findings_to_json(result)
        assert findings_from_json(text) == result
        assert findings_to_json(findings_from_json(text)) == text


def test_invalid_findings_are_rejected_with_the_location_of_the_error() -> None:
    record = json.loads(findings_to_json(run(valid_sides())))
    slow = deepcopy(record)
    slow["sides"]["leader"]["writes"]["p99_ms"] = "fast"
    buckets = deepcopy(record)
    buckets["sides"]["leader"]["availability"]["reads"]["buckets"] = [[1, 2]]
    del buckets["sides"]["leader"]["request_charts"]  # as in the findings that had buckets
    for bad, message in (
        ("{", "x.json: line 1, column 2"),
        ("[]", "x.json: expected findings, as a JSON object"),
        (json.dumps(record | {"format": 0}), "x.json: format is 0, expected 1 to 4"),
        (json.dumps(slow), "x.json: Expected `float | null`, got `str` - at `$.sides[...].writes"),
        (json.dumps(buckets), "x.json: Expected `array` of length 3, got 2"),
        (json.dumps(record | {"verdict": "fine"}), "Invalid enum value 'fine' - at `$.verdict`"),
        (json.dumps(record | {"seed": True}), "Expected `int`, got `bool` - at `$.seed`"),
        (json.dumps({"format": 1}), "x.json: Object missing required field `name`"),
    ):
        with pytest.raises(ConfigError) as caught:
            findings_from_json(bad, "x.json")
        assert message in str(caught.value)


def test_findings_of_an_earlier_version_can_still_be_read() -> None:
    result = run(valid_sides())
    record = json.loads(findings_to_json(result))
    del record["answer"]  # added in a later version
    record["sides"]["leader"]["burnt_terms"] = 3  # removed in a later version
    result.answer = ""
    assert findings_from_json(json.dumps(record)) == result


def test_a_stored_history_gives_the_same_findings(tmp_path: Path) -> None:
    for seed, make in ((1, valid_register), (2, valid_leaderless)):
        history = make(Random(seed))
        write_history(history, tmp_path)
        assert analyse(read_history(tmp_path)) == analyse(history)


def test_a_history_without_stored_guarantees_is_still_checked() -> None:
    """In format 1 the guarantees are inferred from the settings."""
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


def test_a_stored_run_is_checked_without_its_backend_installed(tmp_path: Path) -> None:
    """There is no plan.json here, which could only be read with the backends."""
    expected = (expects(LEADER, "durability", "valid"),)
    header = RunHeader("sample", "A sample", "Is it?", 7, 0, {}, "again", expected)
    (tmp_path / "run.json").write_text(json.dumps(msgspec.to_builtins(header)))
    (tmp_path / "leader").mkdir()
    write_history(replace(valid_sides()["leader"], backend="elsewhere"), tmp_path / "leader")
    result = check_run(tmp_path)
    assert result.sides["leader"].backend == "elsewhere"
    assert [outcome.verdict for outcome in result.expectations] == [Verdict.VALID]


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


def test_an_empty_history_can_be_analysed() -> None:
    """An interrupted start leaves no operations, no events, no samples: no check may crash."""
    for register in (True, False):
        history = Script(register=register, load_ms=0).history
        history.interrupted = True
        result = analyse(history)
        assert result.verdict is Verdict.UNKNOWN
        assert result.throughput_per_s == 0
        assert metric_value(result, "write-outage") is None


@pytest.mark.parametrize(("title", "rate"), [("é\n", 1e-7), ("\ud800", 1.0), ("a", float("inf"))])
def test_the_json_is_that_of_the_standard_library(title: str, rate: float) -> None:
    result = run({"leader": valid_register(Random(1))})
    result.title, result.sides["leader"].throughput_per_s = title, rate
    text = findings_to_json(result)
    assert text == json.dumps(json.loads(text), indent=1, ensure_ascii=False) + "\n"
    assert json.loads(text)["title"] == title
