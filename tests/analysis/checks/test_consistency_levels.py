"""Sequential and causal consistency, session guarantees, and their hierarchy."""

from collections import Counter
from dataclasses import replace
from random import Random

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.checks import CHECKS, causal
from replication.checker.findings import Finding, Verdict
from replication.checker.view import View
from replication.history import History
from replication.promises import Promises
from tests.support.histories import (
    DELETE,
    FAIL,
    LAST_WRITE_WINS,
    OK,
    PUT,
    REGISTER,
    SIBLINGS,
    SWAP,
    UNKNOWN,
    Script,
    is_linearizable_by_brute_force,
    random_register,
    valid_leaderless,
    valid_register,
)
from tests.support.levels import sample_sizes
from tests.support.oracles.orders import (
    has_sequential_order,
    is_causally_consistent,
    violated_session_guarantees,
)
from tests.support.shortcuts import run_checks

CHECK = {check.name: check for check in CHECKS}
GUARANTEES = ("read-your-writes", "monotonic-reads", "monotonic-writes", "writes-follow-reads")
ORDER = (*GUARANTEES, "causal", "sequential", "linearizability")


def check(name: str, history: History) -> Finding:
    return CHECK[name].judge(View(history))


def converged(script: Script, *keys: str) -> Script:
    """Add a final sample in which the replicas have converged."""
    script.sample(100, len(keys) or 1)
    return script


def test_a_stale_read_of_another_client_is_sequential_and_not_linearizable() -> None:
    script = converged(Script())
    script.write("c1", "k", 0, 1)
    new = script.write("c1", "k", 2, 3)
    script.read("c2", "k", 4, 5, "c1:1")
    script.read("c2", "k", 6, 7, new)
    ladder = analyse(script.history).ladder
    assert ladder.strongest == "Sequential"
    assert ladder.broke == "Linearizable"


def test_crossed_writes_are_causal_and_not_sequential() -> None:
    """Two clients write one key each and find nothing in the other's (Dekker)."""
    script = converged(Script())
    script.write("c1", "x", 0, 1)
    script.write("c2", "y", 0, 1)
    script.read("c1", "y", 2, 3)
    script.read("c2", "x", 2, 3)
    script.write("c1", "z", 4, 5)
    script.read("c1", "z", 6, 7, "c1:2")
    script.read("c2", "z", 8, 9, "c1:2")
    script.read("c2", "x", 10, 11, "c1:1")
    script.write("c2", "z", 12, 13)
    script.read("c3", "z", 14, 15, "c2:2")
    script.read("c3", "z", 16, 17, "c2:2")
    found = analyse(script.history)
    assert found.ladder.strongest == "Causal"
    assert found.ladder.broke == "Sequential"
    (witness,) = found.findings["sequential"].witnesses
    assert set(witness.operations) == {0, 1, 2, 3}
    assert "each must precede the next" in witness.words


def test_a_missed_dependency_violates_causality_but_no_session_guarantee() -> None:
    """The third client depends on the first only through the second."""
    script = converged(Script(register=False))
    script.write("c1", "x", 0, 1)
    script.write("c1", "y", 2, 3)
    script.read("c2", "y", 4, 5, "c1:2")
    script.write("c2", "z", 6, 7)
    script.read("c3", "z", 8, 9, "c2:1")
    script.read("c3", "x", 10, 11)
    found = analyse(script.history)
    assert found.ladder.broke == "Causal"
    (witness,) = found.findings["causal"].witnesses
    assert witness.operations == [0, 1, 2, 3, 4, 5]
    assert witness.words.startswith(
        "c3 began to read x at 0.010 s and found nothing, although it depends on c1:1 (put "
        "'vc1:1'): c1:1 (put 'vc1:1') of x at 0.001 s, then c1:2 (put 'vc1:2') of y at "
        "0.003 s, then c2 read c1:2 (put 'vc1:2') of y at 0.005 s, then c2:1"
    )


def test_a_session_witness_shows_how_the_session_knew_of_the_write() -> None:
    script = converged(Script(register=False))
    script.write("c1", "x", 0, 1, node="n1")
    script.write("c1", "y", 2, 3, node="n1")
    script.read("c2", "y", 4, 5, "c1:2", node="n3")
    script.read("c2", "x", 6, 7, node="n4")
    finding = check("monotonic-writes", script.history)
    assert finding.counts == {"broken": 1}
    assert finding.witnesses[0].words == (
        "c2 began to read x from n4 at 0.006 s and found nothing, although it had read c1:2 (put "
        "'vc1:2') of y from n3 by 0.005 s, and c1 had written c1:1 (put 'vc1:1') before that."
    )


def test_a_sibling_may_be_replaced_only_by_a_writer_that_read_it() -> None:
    for based_on, broken in ((["c1:1"], 0), ([], 1)):
        script = Script(register=False)
        script.write("c1", "k", 0, 1)
        script.write("c2", "k", 2, 3, based_on=based_on)
        script.read("c1", "k", 4, 5, "c2:1")
        assert check("read-your-writes", script.history).violations == broken


@pytest.mark.parametrize(("idempotent", "broken"), [(False, 0), (True, 1)])
def test_a_retried_write_may_replace_a_later_one_unless_retries_are_idempotent(
    idempotent: bool, broken: int
) -> None:
    """Each attempt has its own timestamp; the write is read before and after the other one."""
    script = Script(promises=replace(LAST_WRITE_WINS, idempotent=idempotent, causal=True))
    script.write("c1", "k", 0, 100, repeats=1)
    script.write("c2", "k", 20, 30)
    for start, write_id, timestamp_ns in ((10, "c1:1", 10), (40, "c2:1", 25), (90, "c1:1", 80)):
        read = script.read("c3", "k", start, start + 5, write_id)
        read.seen[0].timestamp_ns = timestamp_ns
    for name in ("monotonic-reads", "causal"):
        assert check(name, script.history).violations == broken, name


def test_under_last_write_wins_the_higher_timestamp_may_win() -> None:
    for timestamp_ns, broken in ((5, 1), (50, 0)):
        script = Script(register=False, promises=LAST_WRITE_WINS)
        script.write("c2", "k", 0, 1)
        script.write("c1", "k", 2, 3)
        own = script.read("c3", "k", 4, 5, "c1:1")
        own.seen[0].timestamp_ns = 10
        other = script.read("c1", "k", 6, 7, "c2:1")
        other.seen[0].timestamp_ns = timestamp_ns
        assert check("read-your-writes", script.history).violations == broken


def test_overlapping_operations_of_a_client_are_unordered() -> None:
    script = Script()
    script.write("c1", "k", 0, 5)
    script.read("c1", "k", 3, 9)
    for name in ("read-your-writes", "causal", "sequential"):
        assert check(name, script.history).violations == 0


def test_an_indefinite_write_does_not_constrain_later_operations_of_its_client() -> None:
    script = Script()
    script.write("c1", "k", 0, 1, outcome=UNKNOWN)
    script.read("c1", "k", 2, 3)
    script.read("c2", "k", 4, 5, "c1:1")
    for name in ("read-your-writes", "causal", "sequential"):
        assert check(name, script.history).violations == 0


def test_a_possibly_later_delete_explains_an_empty_read() -> None:
    script = Script(register=False)
    script.write("c1", "k", 0, 1)
    script.read("c1", "k", 4, 5)
    assert check("read-your-writes", script.history).violations == 1
    script.history.operations[0].index = 9
    script.write("c2", "k", 2, 3, DELETE, based_on=["c1:1"])
    assert check("read-your-writes", script.history).violations == 0


def test_a_purged_delete_is_missed_only_by_a_read_of_the_deleted_version() -> None:
    for purged_ms, got, broken in ((20, (), 0), (20, ("c2:1",), 0), (20, ("c1:1",), 1),
                                   (60, ("c2:1",), 1)):  # fmt: skip
        script = Script(register=False)
        script.write("c1", "k", 0, 1)
        delete = script.write("c1", "k", 2, 3, DELETE, based_on=["c1:1"])
        script.read("c3", "k", 4, 5, delete)
        script.event(purged_ms, "n1", "tombstone_purged", key="k", write_ids=[delete])
        script.write("c2", "k", 30, 31)
        script.read("c1", "k", 40, 41, *got)
        script.read("c3", "k", 40, 41, *got)
        for name in ("read-your-writes", "monotonic-reads", "causal"):
            assert bool(check(name, script.history).violations) == broken, (name, purged_ms, got)


def test_a_version_that_a_purged_delete_had_not_read_may_survive() -> None:
    script = Script(register=False)
    kept = script.write("c1", "k", 0, 1)
    later = script.write("c1", "other", 2, 3)
    script.read("c2", "other", 4, 5, later)
    delete = script.write("c2", "k", 6, 7, DELETE)
    script.event(20, "n1", "tombstone_purged", key="k", write_ids=[delete])
    script.read("c2", "k", 30, 31, kept)
    assert check("causal", script.history).verdict is Verdict.VALID


@pytest.mark.parametrize(
    ("written", "read", "attempts", "promised"),
    [("n1", "n1", 1, True), ("n1", "n2", 1, False), ("n1", "n1", 2, False)],
)
def test_causality_is_guaranteed_to_a_client_that_stays_with_one_node(
    written: str, read: str, attempts: int, promised: bool
) -> None:
    script = Script(promises=replace(SIBLINGS, causal=True))
    script.write("c1", "k", 0, 1, node=written, attempts=attempts)
    script.read("c1", "k", 2, 3, node=read)
    found = check("causal", script.history)
    assert (found.verdict, found.promised) == (Verdict.VIOLATED, promised)


def test_an_unknown_write_that_a_client_read_does_not_hide_its_own_write() -> None:
    script = Script(register=False)
    unknown = script.write("c2", "k", 0, None, outcome=UNKNOWN)
    own = script.write("c1", "k", 2, 3)
    script.read("c1", "k", 4, 5, own, unknown)
    assert check("causal", script.history).violations == 0
    script.read("c1", "k", 6, 7, unknown)
    for name in ("read-your-writes", "causal"):
        assert check(name, script.history).violations == 1, name


@pytest.mark.parametrize(("written", "expected"), [("a", "a"), (None, None)])
def test_a_refusal_that_no_order_explains_is_not_sequential(
    written: str | None, expected: str | None
) -> None:
    """Only c1 uses the key, but its compare-and-set on the value that it left is refused."""
    script = Script()
    if written is not None:
        script.write("c1", "k", 0, 1, value=written)
    script.write("c1", "k", 2, 3, SWAP, outcome=FAIL, error="Conflict", expected=expected)
    script.read("c2", "other", 2, 3)
    assert check("sequential", script.history).verdict is Verdict.UNKNOWN
    script.write("c2", "k", 0, 1)  # now an order exists
    assert check("sequential", script.history).verdict is Verdict.VALID


@pytest.mark.long
def test_sequential_check_agrees_with_brute_force() -> None:
    rng, found = Random(3), Counter[tuple[bool, Verdict]]()
    for number in range(2_000):
        swaps = 0.4 if number % 2 else 0.0
        history = random_register(rng, operations=rng.randint(3, 6), span=10, swaps=swaps)
        finding = CHECK["sequential"].look(View(history))
        possible = has_sequential_order(history.operations)
        assert finding.verdict is not (Verdict.VIOLATED if possible else Verdict.VALID), history
        found[possible, finding.verdict] += 1
    assert found[True, Verdict.VALID] > 700, found
    assert found[False, Verdict.VIOLATED] > 200, found
    assert found[True, Verdict.UNKNOWN] < 50, found


def random_versions(rng: Random, promises: Promises) -> History:
    """Return reads of any of the versions written, several at once where siblings are kept."""
    script = Script(register=False, promises=promises)
    written: dict[str, list[str]] = {"x": [], "y": []}
    for _ in range(rng.randint(4, 12)):
        client, key = f"c{rng.randint(1, 3)}", rng.choice("xy")
        start = rng.randrange(14)
        some = rng.sample(written[key], min(len(written[key]), rng.choice((0, 1, 1, 2))))
        if rng.random() < 0.5:
            seen = some if promises.keeps_siblings else some[:1]
            script.read(client, key, start, start + rng.randrange(4), *seen)
        else:
            end = start + rng.randrange(4) if rng.random() < 0.8 else None
            outcome, kind = UNKNOWN if end is None else OK, DELETE if rng.random() < 0.15 else PUT
            write_id = script.write(client, key, start, end, kind, outcome=outcome, based_on=some)
            written[key].append(write_id)
    stamps: dict[str, int] = {}
    for version in (version for op in script.history.operations for version in op.seen):
        version.timestamp_ns = stamps.setdefault(version.write_id, rng.randrange(100))
    return script.history


@pytest.mark.long
@pytest.mark.parametrize("promises", [REGISTER, SIBLINGS, LAST_WRITE_WINS])
@sample_sizes(300, 1_000)
def test_no_check_passes_where_a_weaker_one_fails(size: int, promises: Promises) -> None:
    rng, broke = Random(4), Counter[str]()
    for _ in range(size):
        if promises is REGISTER:
            operations, swaps = rng.choice((4, 6, 8, 20)), rng.choice((0.0, 0.4))
            history = random_register(rng, operations=operations, span=24, swaps=swaps)
        else:
            history = random_versions(rng, promises)
        view, found = View(history), run_checks(history)
        assert (CHECK["causal"].look(view).violations == 0) is is_causally_consistent(view), history
        missed = {name for name in GUARANTEES if found[name].violations}
        assert missed == {*violated_session_guarantees(view)}, history
        assert found["causal"].violations or not {*violated_session_guarantees(view)}, history
        worst = Verdict.VALID
        for names in (GUARANTEES, ("causal",), ("sequential",), ("linearizability",)):
            of_level = {found[name].verdict for name in names}
            assert worst is not Verdict.VIOLATED or Verdict.VALID not in of_level, (names, history)
            worst = Verdict.VIOLATED if Verdict.VIOLATED in of_level else worst
        if (
            promises is REGISTER
            and operations < 9
            and is_linearizable_by_brute_force(history.operations)
        ):
            assert worst is not Verdict.VIOLATED, history
        broke.update(name for name, finding in found.items() if finding.violations)
    assert all(broke[name] > 1 for name in ORDER), broke


@pytest.mark.long
@pytest.mark.parametrize("promises", [REGISTER, SIBLINGS, LAST_WRITE_WINS])
def test_the_index_of_newest_writes_changes_no_causal_finding(
    promises: Promises, monkeypatch: pytest.MonkeyPatch
) -> None:
    def findings(read_fraction_min: float) -> list[Finding]:
        monkeypatch.setattr(causal, "_READ_FRACTION_MIN", read_fraction_min)
        histories = (random_versions(Random(seed), promises) for seed in range(100))
        return [causal.check_causal(View(history)) for history in histories]

    indexed = findings(0)
    assert indexed == findings(1)
    assert {finding.verdict for finding in indexed} >= {Verdict.VALID, Verdict.VIOLATED}


def test_strongest_model_of_a_register_and_of_a_store_with_siblings() -> None:
    ladder = analyse(valid_register(Random(2))).ladder
    assert (ladder.strongest, ladder.broke) == ("Linearizable", None)
    ladder = analyse(valid_leaderless(Random(2))).ladder
    assert (ladder.strongest, ladder.broke) == ("Causal", "Sequential")
