"""Zones and search against a brute-force oracle and against each other, and their witnesses."""

from dataclasses import replace
from random import Random

import numpy as np
import pytest

from replication.analysis.explain import explain
from replication.checker.findings import Finding, Verdict
from replication.checker.linearizability import keys as linearizability
from replication.checker.linearizability.models import (
    INITIAL,
    VersionedRegister,
    build_search_steps,
    register_histories,
)
from replication.checker.linearizability.search import Action, Budget, SearchResult, Step, search
from replication.checker.linearizability.zones import BEFORE_ALL, ValueClusters, conflicting_zones
from replication.checker.verdicts import coverage
from replication.checker.view import View
from replication.history import History, Operation, Phase
from tests.support.histories import (
    DELETE,
    FAIL,
    GET,
    OK,
    PUT,
    REGISTER,
    SWAP,
    UNKNOWN,
    Script,
    at,
    is_linearizable_by_brute_force,
    random_register,
    seen,
    valid_register,
)
from tests.support.levels import sample_sizes


def check(history: History) -> Finding:
    return linearizability.CHECK.judge(View(history))


def is_linearizable(history: History) -> bool:
    finding = check(history)
    assert finding.violations == 0 or finding.verdict is Verdict.VIOLATED
    return finding.violations == 0


def by_search(history: History) -> bool:
    view = View(history)
    found = register_histories(view)
    return not found.impossible_count and all(
        search_key(view, operations).verdict is Verdict.VALID
        for operations in found.operations.values()
    )


def search_key(view: View, operations: list[Operation]) -> SearchResult:
    ordered = sorted(operations, key=lambda op: (op.invoke_ns, op.index))
    steps, model = build_search_steps(view, ordered)
    return search(steps, model, Budget())


@pytest.mark.long
@sample_sizes(600, 3_000)
def test_zones_agree_with_brute_force(size: int) -> None:
    rng, verdicts = Random(5), {True: 0, False: 0}
    for _ in range(size):
        history = random_register(rng, operations=rng.randint(1, 9))
        expected = is_linearizable_by_brute_force(history.operations)
        verdicts[expected] += 1
        assert is_linearizable(history) is expected, history.operations
    assert min(verdicts.values()) > size / 6, verdicts


@pytest.mark.long
@sample_sizes(75, 300)
def test_zones_agree_with_the_search(size: int) -> None:
    rng, verdicts = Random(6), {True: 0, False: 0}
    for seed in range(size):
        history = valid_register(Random(seed), operations=rng.choice((30, 64)), keys=2)
        if rng.random() < 0.7:
            change_a_read(rng, history)
        expected = by_search(history)
        verdicts[expected] += 1
        assert is_linearizable(history) is expected, seed
    assert min(verdicts.values()) > size / 5, verdicts


@pytest.mark.long
@sample_sizes(600, 3_000)
def test_the_search_agrees_with_brute_force(size: int) -> None:
    rng, verdicts = Random(7), {True: 0, False: 0}
    for _ in range(size):
        history = random_register(rng, operations=rng.randint(2, 8), keys=1, swaps=0.6)
        expected = is_linearizable_by_brute_force(history.operations)
        verdicts[expected] += 1
        finding = check(history)
        assert "gave up" not in finding.summary
        assert (finding.violations == 0) is expected, history.operations
    assert min(verdicts.values()) > size / 6, verdicts


def change_a_read(rng: Random, history: History) -> None:
    """Make a read return a random write of its key."""
    read = rng.choice([op for op in history.operations if op.kind is GET and op.seen])
    before = [
        op.write_id
        for op in history.operations
        if op.key == read.key and op.write_id and op.outcome is not FAIL
    ]
    read.seen = seen(rng.choice(before))


@pytest.mark.long
def test_generated_single_copies_are_linearizable() -> None:
    for seed in range(500):
        assert check(valid_register(Random(seed))).verdict is Verdict.VALID, seed


@sample_sizes(40, 150)
def test_generated_compare_and_sets_are_linearizable(size: int) -> None:
    for seed in range(size):
        finding = check(valid_register(Random(seed), swaps=0.4))
        assert finding.verdict is Verdict.VALID, (seed, finding.witnesses)


@pytest.mark.long
def test_a_stale_final_read_is_caught_among_compare_and_sets() -> None:
    caught = 0
    for seed in range(60):
        history = valid_register(Random(seed), swaps=0.4, keys=1)
        puts = [op for op in history.operations if op.kind is PUT and op.outcome is OK]
        if not puts or (puts[0].complete_ns or 0) >= puts[-1].invoke_ns:
            continue
        last = history.operations[-1]
        assert last.phase is Phase.FINAL
        last.seen = seen(puts[0].write_id or "")
        finding = check(history)
        assert finding.verdict is Verdict.VIOLATED, seed
        assert last.index in finding.witnesses[0].operations
        caught += 1
    assert caught > 40


def test_touching_intervals_overlap() -> None:
    """Equal times prove no order: both orders of write and read are allowed."""
    for first, second in ((True, False), (False, True)):
        script = Script()
        old = script.write("c1", "k", 0, 1)
        new = script.write("c2", "k", 2, 3)
        script.read("c3", "k", 3, 4, old if first else new)
        assert is_linearizable(script.history), (first, second)
    script = Script()
    old, new = script.write("c1", "k", 0, 1), script.write("c2", "k", 2, 3)
    read = script.read("c3", "k", 3, 4, old)
    read.invoke_ns += 1
    assert not is_linearizable(script.history)
    assert new in check(script.history).witnesses[0].words


def test_indefinite_writes_take_effect_late_or_never_but_not_after_their_first_read() -> None:
    script = Script()
    script.write("c1", "k", 0, 5, outcome=UNKNOWN)
    script.read("c2", "k", 100, 101)
    script.read("c2", "k", 200, 201, "c1:1")
    assert is_linearizable(script.history)
    script.read("c2", "k", 300, 301)
    assert not is_linearizable(script.history)


def test_a_delete_is_read_by_its_tombstone() -> None:
    script = Script()
    put = script.write("c1", "k", 0, 1)
    delete = script.write("c1", "k", 2, 3, DELETE)
    script.read("c2", "k", 4, 5, seen=seen(delete, tombstone=True))
    assert is_linearizable(script.history)
    script.read("c2", "k", 6, 7, put)
    finding = check(script.history)
    assert finding.verdict is Verdict.VIOLATED
    assert "c1:2 (delete) had been acknowledged at 0.003 s" in finding.witnesses[0].words


def test_the_witness_of_a_stale_read_names_its_operations_and_causes() -> None:
    """A paused leader returns a value that a later leader has already overwritten."""
    script = Script()
    script.role(-900, "n1", "leader", 2, "n1")
    script.role(3_000, "n4", "leader", 3, "n4")
    script.fault("pause", ["n1"], 2_000, 4_200)
    old = script.write("c1", "k7", 1_000, 1_010, node="n1", term=2)
    new = script.write("c2", "k7", 3_500, 3_510, node="n4", term=3)
    read = script.read("c3", "k7", 4_190, 4_201, old, node="n1", term=2)
    script.final("k7", new)
    view = View(script.history)
    finding = linearizability.CHECK.judge(view)
    assert finding.verdict is Verdict.VIOLATED
    (witness,) = finding.witnesses
    assert witness.operations == [0, 1, read.index]
    assert witness.key == "k7"
    assert witness.words == (
        "c3 read c1:1 (put 'vc1:1') of k7 from n1 in term 2 between 4.190 s and 4.201 s, although "
        "c2:1 (put 'vc2:1') had been acknowledged by n4 in term 3 at 3.510 s. c2:1 is newer: c1:1 "
        "had been acknowledged by n1 in term 2 at 1.010 s, before c2 began to write c2:1 at "
        "3.500 s."
    )
    explain(view, witness)
    assert witness.causes == [
        "n1, leader in term 2, served the read, although n4 had been elected in term 3 at 3.000 s.",
        "n1 was paused from 2.000 s to 4.200 s (fault 1).",
    ]


def test_a_node_that_was_deposed_during_a_read_is_not_called_the_leader_of_the_new_term() -> None:
    script = Script()
    script.role(-900, "n1", "leader", 2, "n1")
    script.role(3_000, "n4", "leader", 3, "n4")
    script.role(4_200, "n1", "follower", 3, "n4")
    old = script.write("c1", "k7", 1_000, 1_010, node="n1", term=2)
    script.write("c2", "k7", 3_500, 3_510, node="n4", term=3)
    script.read("c3", "k7", 4_190, 4_201, old, node="n1", term=3)
    view = View(script.history)
    (witness,) = linearizability.CHECK.judge(view).witnesses
    explain(view, witness)
    assert witness.causes == ["n1, follower in term 3, served the read."]


def test_the_witness_reports_that_the_quorums_did_not_overlap() -> None:
    script = Script(register=False)
    script.write("c1", "k", 0, 1, node="n1", replicas=["n1", "n2"])
    script.write("c2", "k", 2, 3, node="n3", replicas=["n3"])
    script.read("c3", "k", 4, 5, "c1:1", node="n1", replicas=["n1", "n2"])
    view = View(script.history)
    finding = linearizability.CHECK.judge(view)
    assert not finding.promised
    (witness,) = finding.witnesses
    assert "acknowledged by n3 alone at 0.003 s" in witness.words
    explain(view, witness)
    assert witness.causes == [
        "None of the queried replicas had acknowledged c2:1; n3 had, by 0.003 s.",
    ]


def test_a_value_that_comes_back_names_four_operations() -> None:
    script = Script()
    script.write("c1", "k", 0, 1)
    script.write("c2", "k", 2, 9)
    script.read("c3", "k", 3, 4, "c2:1")
    script.read("c4", "k", 5, 6, "c1:1")
    (witness,) = check(script.history).witnesses
    assert witness.operations == [0, 1, 2, 3]
    assert "c4 read c1:1" in witness.words
    assert "had been read by c3 at 0.004 s" in witness.words


def test_weak_reads_violate_no_guarantee() -> None:
    script = Script()
    old, new = script.write("c1", "k", 0, 1), script.write("c1", "k", 2, 3)
    weak = script.read("c2", "k", 4, 5, old, consistency="local")
    view = View(script.history)
    finding = linearizability.CHECK.judge(view)
    assert finding.verdict is Verdict.VIOLATED
    assert not finding.promised
    explain(view, finding.witnesses[0])
    assert finding.witnesses[0].causes == ["The read requested consistency 'local'."]
    strong = script.read("c2", "k", 6, 7, old, consistency="linearizable")
    finding = check(script.history)
    assert finding.promised
    assert finding.violations == 1
    assert strong.index in finding.witnesses[0].operations
    assert weak.index not in finding.witnesses[0].operations
    strong.seen = seen(new)
    script.history.promises = replace(REGISTER, fresh=False)
    weak.consistency = None
    assert not check(script.history).promised


def test_siblings_violate_the_register_model_and_other_reads_are_still_checked() -> None:
    script = Script(register=False)
    script.write("c1", "k", 0, 5)
    script.write("c2", "k", 1, 4)
    script.read("c3", "k", 6, 7, "c1:1", "c2:1")
    finding = check(script.history)
    assert finding.violations == 1
    assert "2 values of k at once" in finding.witnesses[0].words
    assert finding.witnesses[0].operations == [0, 1, 2]


def test_the_search_returns_unknown_at_its_limits() -> None:
    """Compare-and-sets of which none can be placed: the worst case of any search."""
    script = Script()
    for number in range(40):
        script.write(f"c{number}", "k", 0, 1_000, value=f"v{number}")
    for number in range(40):
        script.write(f"d{number}", "k", 0, 1_000, SWAP, expected=f"v{number}", value=f"w{number}")
    script.write("e", "k", 0, 1_000, SWAP, expected="never", value="x")
    view = View(script.history)
    covered = coverage(view, reads=True)
    budget = Budget(steps=20_000)
    finding = linearizability.check_linearizability_with_coverage(view, covered, budget)
    assert -100 < budget.steps <= 0
    assert finding.verdict is Verdict.UNKNOWN
    assert "gave up" in finding.summary
    budget = Budget(memory_bytes=100_000)
    assert (
        linearizability.check_linearizability_with_coverage(view, covered, budget).verdict
        is Verdict.UNKNOWN
    )
    assert budget.steps > 1_000_000


def test_the_witness_of_a_lost_compare_and_set_shows_the_value_of_the_key() -> None:
    script = Script()
    script.write("c1", "k", 0, 1, value="a")
    script.write("c2", "k", 2, 3, SWAP, expected="a", value="b")
    script.write("c3", "k", 4, 5, SWAP, expected="a", value="c", node="n3", term=2)
    (witness,) = check(script.history).witnesses
    assert witness.operations == [2]
    assert witness.words == (
        "c3:1 (compare-and-set from 'a' to 'c') was acknowledged by n3 in term 2 at 0.005 s, and "
        "no order of the operations on k up to that point explains it. The earlier operations "
        "have a valid order, which ends with c2:1 (compare-and-set to 'b')."
    )


def test_a_compare_and_set_must_not_be_refused_if_the_value_matches() -> None:
    script = Script()
    script.write("c1", "k", 0, 1, value="a")
    script.write("c2", "k", 2, 3, SWAP, expected="a", value="b", outcome=FAIL, error="Conflict")
    finding = check(script.history)
    assert finding.verdict is Verdict.VIOLATED
    assert "c2's compare-and-set of k from 'a' to 'b' was refused" in finding.witnesses[0].words
    script.history.operations[-1].attempts = 2  # an earlier attempt may have succeeded
    assert check(script.history).violations == 0


def test_an_unread_indefinite_put_may_explain_a_compare_and_set() -> None:
    script = Script()
    script.write("c1", "k", 0, 5, value="a", outcome=UNKNOWN)
    script.write("c2", "k", 100, 101, SWAP, expected="a", value="b")
    script.read("c3", "k", 102, 103, "c2:1")
    assert is_linearizable(script.history)


def test_the_search_returns_the_order_that_it_found() -> None:
    steps = [
        Step(0, 10, Action("write", 0)),
        Step(1, 9, Action("cas", ("a", 1))),
        Step(2, 8, Action("read", result=INITIAL)),
    ]
    order = search(steps, VersionedRegister(["a", "b"]), Budget())
    assert order.verdict is Verdict.VALID
    assert order.placed == [2, 0, 1]


def test_times_too_wide_for_shifting_are_ranked() -> None:
    clusters = ValueClusters(
        np.array([0, 0, 1, 1, 2], dtype=np.int64),
        np.array([BEFORE_ALL, 5, 2**62, 7, 3], dtype=np.int64),
        np.array([6, 1, 1, 2**61, 2], dtype=np.int64),
    )
    assert conflicting_zones(clusters).tolist() == [[0, 1]]
    clusters.first[3] = 2**62 + 5
    clusters.first[2], clusters.last[2] = 3, 2**62 + 9
    assert conflicting_zones(clusters).tolist() == [[0, 1], [2, 3]]


def test_a_duplicate_write_id_makes_the_verdict_unknown() -> None:
    script = Script()
    script.write("c1", "k", 0, 1)
    script.write("c1", "k", 2, 3)
    script.history.operations[1].write_id = "c1:1"
    finding = check(script.history)
    assert finding.verdict is Verdict.UNKNOWN
    assert "has a missing or duplicate write id" in finding.coverage.notes[0]


@pytest.mark.long
def test_one_hot_key_is_checked_completely() -> None:
    """Zones need no search, which would give up at this size."""
    history = valid_register(Random(3), operations=20_000, clients=16, keys=1)
    assert check(history).verdict is Verdict.VALID


@pytest.mark.long
def test_renaming_shifting_and_permuting_changes_no_verdict() -> None:
    for seed in range(150):
        rng = Random(seed)
        history = random_register(rng, operations=10)
        expected = check(history)
        moved = random_register(Random(seed), operations=10)
        names = {f"c{number}": f"z{9 - number}" for number in range(10)}
        for op in moved.operations:
            op.client = names[op.client]
            op.write_id = op.write_id and renamed(op.write_id, names)
            for version in op.seen:
                version.write_id = renamed(version.write_id, names)
            for name in ("intended_ns", "invoke_ns", "complete_ns"):
                value = getattr(op, name)
                setattr(op, name, value and value + at(12_345))
        rng.shuffle(moved.operations)
        found = check(moved)
        assert (found.verdict, found.violations) == (expected.verdict, expected.violations), seed


def renamed(write_id: str, names: dict[str, str]) -> str:
    client, _, sequence = write_id.partition(":")
    return f"{names[client]}:{sequence}"


@pytest.mark.long
def test_every_witness_is_a_proof_by_itself() -> None:
    """The operations of a witness, at most four, are not linearizable on their own."""
    rng, judged = Random(8), 0
    for _ in range(1_500):
        history = random_register(rng, operations=rng.randint(3, 16))
        for witness in check(history).witnesses:
            assert 1 <= len(witness.operations) <= 4
            named = [history.operations[index] for index in witness.operations]
            returned = {version.write_id for op in named for version in op.seen}
            # The writes of the returned values may be assumed to exist.
            known = [
                replace(op, outcome=UNKNOWN, complete_ns=None)
                for op in history.operations
                if op.write_id in returned and op not in named
            ]
            assert not is_linearizable_by_brute_force([*named, *known]), witness.words
            judged += 1
    assert judged > 500
