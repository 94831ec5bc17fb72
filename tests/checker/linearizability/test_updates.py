"""Linearizability of the counters and sets of a run, compared with trying every order."""

from collections import Counter
from random import Random

import pytest

from replication.analysis.checks.elements import ELEMENTS
from replication.checker.findings import Verdict
from replication.checker.linearizability.keys import CHECK
from replication.checker.view import View
from replication.history import Outcome, Phase, SeenVersion
from tests.support.histories import Script
from tests.support.levels import quick_and_long


def add(script, client, start, end, outcome=Outcome.OK):
    script.write(client, "k", start, end, outcome=outcome)
    write = script.history.operations[-1]
    is_counter = script.history.workload == "counter"
    write.update, write.value = ("count", "1") if is_counter else ("add", f"{client}-1")
    return write


def read(script, client, start, end, *values, **fields):
    operation = script.read(client, "k", start, end, **fields)
    operation.seen = [SeenVersion("a:1", value=value) for value in values if value]
    return operation


def value_after(workload, updates):
    if workload == "counter":
        return str(len(updates) or "")
    elements = set()
    for update in updates:
        if update.is_removal:
            elements.discard(update.value)
        else:
            elements.add(update.value)
    return ",".join(sorted(elements))


def has_order(workload, remaining, applied=()):
    ends = [op.complete_ns for op in remaining if op.outcome is Outcome.OK]
    if not ends:
        return True
    for op in (op for op in remaining if op.invoke_ns <= min(ends)):
        rest = [other for other in remaining if other is not op]
        fits = op.update or "".join(one.value for one in op.seen) == value_after(workload, applied)
        if fits and has_order(workload, rest, (*applied, op) if op.update else applied):
            return True
    return False


@quick_and_long(20, 300)
@pytest.mark.parametrize("workload", ["counter", "set"])
def test_verdicts_agree_with_brute_force(workload, size):
    rng, verdicts = Random(1), Counter()
    for _ in range(size):
        script, updates = Script(workload=workload), []
        for client in "abcde":
            start = rng.randrange(6)
            end = start + rng.randrange(6)
            if client in "abc":
                updates.append(add(script, client, start, end, rng.choice([*Outcome, Outcome.OK])))
            else:
                shown = rng.sample(updates, rng.randrange(3))
                read(script, client, start, end, value_after(workload, shown))
        possible = [op for op in script.history.operations if op.outcome is not Outcome.FAIL]
        verdict = CHECK.look(View(script.history)).verdict
        assert (verdict is Verdict.VALID) == has_order(workload, possible)
        verdicts[verdict] += 1
    assert min(verdicts[Verdict.VALID], verdicts[Verdict.VIOLATED]) > size // 10


@pytest.mark.parametrize(
    ("workload", "values"), [("counter", ["1", "1"]), ("counter", ["x"]), ("set", ["a-1,a-1"])]
)
def test_a_malformed_result_is_a_violation(workload, values):
    script = Script(workload=workload)
    add(script, "a", 0, 1)
    culprit = read(script, "b", 2, 3, *values)
    [witness] = CHECK.look(View(script.history)).witnesses
    assert witness.operations == [culprit.index]


@pytest.mark.parametrize(("level", "lost"), [("local", 0), ("linearizable", 1)])
def test_only_a_fresh_read_proves_a_loss_while_replicas_differ(level, lost):
    script = Script(workload="set")
    add(script, "a", 0, 1)
    add(script, "b", 2, 3)
    read(script, "c", 4, 5, "b-1", consistency=level)
    script.sample(100, 1, "k")
    script.final_contents("n1", "k", "b:1")
    script.final_contents("n2", "k")
    assert ELEMENTS.run(script.history).counts["lost"] == lost


def remove(script, client, start, end, element, outcome=Outcome.OK):
    write = add(script, client, start, end, outcome)
    write.update, write.value = "remove", element
    return write


@quick_and_long(20, 600)
def test_verdicts_on_sets_with_removals_agree_with_brute_force(size):
    """Only a read that is concurrent with both an addition and its removal may be left out."""
    rng, verdicts = Random(1), Counter()
    for _ in range(size):
        script = Script(workload="set")
        additions = [
            add(script, "a", 0, rng.randrange(6)),
            add(script, "b", 1, rng.randrange(1, 9)),
        ]
        first = read(script, "c", 2, 3, rng.choice(["a-1", "a-1,b-1"]))
        for client in "de":
            start, element = rng.randrange(4, 9), rng.choice(first.seen[0].value.split(","))
            outcome = rng.choice([*Outcome, Outcome.OK])
            remove(script, client, start, start + rng.randrange(4), element, outcome)
        starts = rng.randrange(12), rng.randrange(12)
        for client, start in zip("fg", starts, strict=True):
            shown = rng.sample(additions, rng.randrange(3))
            read(script, client, start, start + rng.randrange(4), value_after("set", shown))
        operations = [op for op in script.history.operations if op.outcome is not Outcome.FAIL]
        is_linearizable = has_order("set", operations)
        is_valid = CHECK.judge(View(script.history)).verdict is Verdict.VALID
        if is_linearizable or min(starts) > 3:
            assert is_valid == is_linearizable
            verdicts[is_valid] += 1
    assert min(verdicts[True], verdicts[False]) > size // 20


@pytest.mark.parametrize(
    ("outcome", "final", "lost", "resurrected"),
    [
        (Outcome.OK, "b-1", 0, 0),
        (Outcome.OK, "a-1,b-1", 0, 1),
        (Outcome.OK, "", 1, 0),
        (Outcome.UNKNOWN, "b-1", 0, 0),
        (Outcome.UNKNOWN, "a-1,b-1", 0, 0),
        (Outcome.FAIL, "b-1", 1, 0),
        (Outcome.FAIL, "a-1,b-1", 0, 0),
    ],
)
def test_the_final_set_must_match_the_outcome_of_a_removal(outcome, final, lost, resurrected):
    script = Script(workload="set")
    add(script, "a", 0, 1)
    add(script, "b", 0, 1)
    remove(script, "c", 2, 3, "a-1", outcome)
    read(script, "d", 4, 5, "a-1,b-1")  # a stale read loses nothing
    read(script, "e", 6, 7, final, phase=Phase.FINAL)
    finding = ELEMENTS.judge(View(script.history))
    assert (finding.counts["lost"], finding.counts["resurrected"]) == (lost, resurrected)
    assert finding.violations == len(finding.witnesses) == lost + resurrected


@pytest.mark.parametrize("has_total_order", [False, True])
def test_only_in_a_crdt_may_a_retry_add_a_removed_element_again(has_total_order):
    script = Script(workload="set", register=has_total_order)
    add(script, "a", 0, 4).repeats = 1
    remove(script, "b", 2, 3, "a-1")
    read(script, "c", 6, 7, "a-1", phase=Phase.FINAL)
    assert ELEMENTS.judge(View(script.history)).violations == has_total_order
