"""Set, list and counter checks with Jepsen's semantics, and the coverage of a verdict."""

from random import Random

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.checks.elements import (
    Addition,
    ReadResult,
    classify_elements,
    out_of_bounds_reads,
)
from replication.analysis.headline.compose import build_headline
from replication.checker.findings import Verdict
from replication.history import History, Outcome, SeenVersion
from replication.plan.model import Update
from replication.running.client.requests import apply_update
from tests.support.histories import FAIL, OK, UNKNOWN, Script, valid_leaderless, valid_register
from tests.support.levels import sample_sizes


def add(number: int, start: int, end: int | None, *, failed: bool = False) -> Addition:
    return Addition(number, f"e{number}", start, end, failed)


def read_at(start: int, *shown: int, number: int = 0) -> ReadResult:
    return ReadResult(
        100 + start, start, start + 1, tuple(f"e{element}" for element in shown), number
    )


def test_a_missing_element_is_lost_unless_it_reappears_and_was_stale() -> None:
    additions = [add(1, 0, 1), add(2, 0, 1)]
    found = classify_elements(additions, [read_at(10, 1), read_at(20, 1, 2)])
    assert (found.stable, found.lost) == (2, [])
    assert [(addition.element, ns) for addition, ns in found.stale] == [("e2", 9)]
    found = classify_elements(additions, [read_at(10, 1, 2), read_at(20, 1)])
    assert [addition.element for addition, _ in found.lost] == ["e2"]
    assert found.lost[0][1].invoke_ns == 20


def classify_naively(
    additions: list[Addition], reads: list[ReadResult]
) -> tuple[set[str], set[str], set[str]]:
    """Return the lost, stale and never-read elements, by scanning every read for each one."""
    lost, stale, never = set(), set(), set()
    for addition in additions:
        shown = [read for read in reads if addition.element in read.elements]
        ends = [read.complete_ns for read in shown]
        ends += [addition.complete_ns] if addition.complete_ns is not None else []
        if not ends:
            continue
        absent = [
            read.invoke_ns
            for read in reads
            if read.invoke_ns > min(ends) and addition.element not in read.elements
        ]
        if absent and max(absent) > max((read.invoke_ns for read in shown), default=-1):
            lost.add(addition.element)
        elif not shown:
            never.add(addition.element)
        elif absent:
            stale.add(addition.element)
    return lost, stale, never


def test_element_classification_agrees_with_the_naive_oracle() -> None:
    rng, seen = Random(1), [0, 0, 0]
    for _ in range(1_500):
        amount = rng.randint(1, 5)
        additions, reads = [], []
        for number in range(amount):
            start = rng.randrange(20)
            end = None if rng.random() < 0.2 else start + rng.randrange(6)
            additions.append(add(number, start, end))
        for number in range(rng.randint(0, 6)):
            start = rng.randrange(25)
            shown = tuple(f"e{element}" for element in range(amount) if rng.random() < 0.6)
            reads.append(ReadResult(100 + number, start, start + 1 + rng.randrange(6), shown))
        found = classify_elements(additions, reads)
        expected = classify_naively(additions, reads)
        assert {item.element for item, _ in found.lost} == expected[0]
        assert {item.element for item, _ in found.stale} == expected[1]
        assert {item.element for item in found.never_read} == expected[2]
        seen = [before + bool(item) for before, item in zip(seen, expected, strict=True)]
    assert min(seen) > 100, seen


def test_an_unread_element_is_never_read_unless_its_addition_is_indefinite() -> None:
    found = classify_elements([add(1, 5, 9), add(2, 0, None)], [read_at(8)])
    assert [item.element for item in found.never_read] == ["e1"]
    assert found.stable == 0
    found = classify_elements([add(2, 0, None)], [read_at(8, 2), read_at(12)])
    assert [item.element for item, _ in found.lost] == ["e2"], "known from the first read of it"


def test_duplicated_unexpected_and_failed_elements_are_found() -> None:
    found = classify_elements([add(1, 0, 1), add(3, 0, 1, failed=True)], [read_at(5, 1, 1, 2, 3)])
    assert [element for element, _ in found.duplicated] == ["e1"]
    assert [element for element, _ in found.unexpected] == ["e2", "e3"]


def test_elements_of_a_list_keep_their_order() -> None:
    additions = [add(1, 0, 1), add(2, 0, 1)]
    assert not classify_elements(
        additions, [read_at(5, 1), read_at(7, 1, 2)], ordered=True
    ).reordered
    assert classify_elements(
        additions, [read_at(5, 2, 1), read_at(7, 1, 2)], ordered=True
    ).reordered


def test_a_counter_lies_between_the_acknowledged_and_the_invoked_increments() -> None:
    additions = [add(1, 0, 1), add(2, 2, None), add(3, 4, 6), add(4, 0, 1, failed=True)]
    for number, outside in ((0, True), (1, False), (3, False), (4, True)):
        assert bool(out_of_bounds_reads(additions, [read_at(5, number=number)])) is outside
    assert out_of_bounds_reads(additions, [read_at(8, number=1)]) == [(read_at(8, number=1), 2, 3)]


def workload(rng: Random, kind: Update, updates: int = 30) -> Script:
    """Return the history of a single copy that clients update by compare-and-set."""
    script = Script()
    script.history.workload = {Update.ADD: "set", Update.APPEND: "append", Update.COUNT: "counter"}[
        kind
    ]
    current: tuple[str, str] | None = None  # write id, value
    for number in range(updates):
        client, start = f"c{rng.randint(1, 4)}", 10 * number
        values = [] if current is None else [current[1]]
        script.read(client, "k", start, start + 2, seen=versions(current))
        amount = "1" if kind is Update.COUNT else f"{client}-{sequence(script, client)}"
        outcome = rng.choice((OK, OK, OK, UNKNOWN, FAIL))
        value = apply_update(kind, values, amount)
        write_id = script.write(client, "k", start + 3, start + 5, value=value, outcome=outcome)
        if outcome is OK or (outcome is UNKNOWN and rng.random() < 0.5):
            current = write_id, value
    script.final("k", seen=versions(current))
    return script


def versions(current: tuple[str, str] | None) -> list[SeenVersion]:
    return [] if current is None else [SeenVersion(current[0], value=current[1])]


def sequence(script: Script, client: str) -> int:
    writes = [op for op in script.history.operations if op.write_id]
    return 1 + sum(op.client == client for op in writes)


NAMES = {Update.ADD: "elements", Update.APPEND: "elements", Update.COUNT: "counter"}


@pytest.mark.long
@pytest.mark.parametrize("kind", list(NAMES))
@sample_sizes(8, 40)
def test_a_single_copy_loses_nothing_and_a_planted_defect_is_found(size: int, kind: Update) -> None:
    for seed in range(size):
        script = workload(Random(seed), kind)
        history = script.history
        finding = analyse(history).findings[NAMES[kind]]
        assert not finding.violations, (seed, finding.summary)
        final = history.operations[-1]
        value = final.seen[0].value or ""
        wrong = str(int(value) + 40) if kind is Update.COUNT else ",".join(value.split(",")[1:])
        final.seen = [SeenVersion(final.seen[0].write_id, value=wrong)]
        finding = analyse(history).findings[NAMES[kind]]
        assert finding.verdict is Verdict.VIOLATED
        assert final.index in finding.witnesses[0].operations
        if kind is not Update.COUNT:
            first = value.split(",")[0].replace("-", ":")
            write = next(op for op in history.operations if op.write_id == first)
            assert write.index in finding.witnesses[0].operations


@pytest.mark.parametrize("outcome", [OK, UNKNOWN])
@pytest.mark.parametrize("converged", [True, False])
def test_only_acknowledged_elements_that_no_replica_holds_count_as_lost(
    outcome: Outcome, converged: bool
) -> None:
    script = Script(register=False, workload="set")
    first = script.write("c1", "k", 0, 1, value="c1-1")
    second = script.write("c1", "k", 2, 3, value="c1-1,c1-2", outcome=outcome)
    script.read("c1", "k", 4, 5, seen=versions((second, "c1-1,c1-2")))
    script.final("k", seen=versions((first, "c1-1")))
    script.sample(1_000, 1, *([] if converged else ["k"]))
    script.final_contents("n1", "k", first if converged else second)
    script.final_contents("n2", "k", first)
    side = analyse(script.history)
    finding = side.findings["elements"]
    counts = [finding.counts[name] for name in ("lost", "lost_unacknowledged", "late")]
    assert counts == [converged and outcome is OK, converged and outcome is UNKNOWN, not converged]
    assert finding.verdict is (Verdict.VIOLATED if converged else Verdict.UNKNOWN)
    assert ("run.settle" in build_headline("", {"leaderless": side})) is not converged


@pytest.mark.parametrize("outcome", [OK, UNKNOWN])
def test_only_an_unacknowledged_element_may_vanish_with_a_replaced_node(outcome: Outcome) -> None:
    """Without a total order, a read can return a write that only that node has."""
    script = Script(register=False, workload="set")
    first = script.write("c1", "k", 0, 1, value="c1-1")
    second = script.write("c1", "k", 2, 3, value="c1-1,c1-2", outcome=outcome)
    script.read("c1", "k", 4, 5, seen=versions((second, "c1-1,c1-2")))
    script.fault("replace", ["n1"], 10, 20)
    script.final("k", seen=versions((first, "c1-1")))
    counts = analyse(script.history).findings["elements"].counts
    assert (counts["lost"], counts["lost_unacknowledged"]) == (outcome is OK, 0)


def test_workloads_of_registers_have_no_elements() -> None:
    findings = analyse(valid_register(Random(1))).findings
    assert "elements" not in findings
    assert "counter" not in findings


# Coverage.


def test_coverage_reports_both_sides_of_a_partition_and_the_detectable_violation_rate() -> None:
    script = Script()
    script.fault("partition", [], 0, 100, sides=[["n1", "n2", "c1"], ["n3", "n4", "n5", "c2"]])
    for number in range(30):
        script.write("c2", "k", number, number + 0.5)
    script.read("c1", "k", 0, 1, outcome=FAIL)
    script.final("k", "c2:30")
    coverage = analyse(script.history).findings["linearizability"].coverage
    assert coverage.by_side == {"fault 1, side of n1, n2": 0, "fault 1, side of n3, n4, n5": 30}
    assert coverage.smallest == (
        "a violation rate of 1 in 10 would have been detected with 95 % probability"
    )


def test_a_violation_reports_no_detectable_rate() -> None:
    history: History = valid_leaderless(Random(1))
    assert analyse(history).findings["linearizability"].coverage.smallest == ""
