"""Durability, conflict and convergence checks, planted defects, and inconclusive histories."""

import os
from collections.abc import Callable
from copy import deepcopy
from dataclasses import fields, replace
from random import Random

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.checks import CHECKS, sessions
from replication.checker.findings import Finding, Verdict
from replication.checker.verdicts import Check
from replication.checker.view import View
from replication.history import History, Phase
from tests.support.faulty.planted_histories import (
    LEADERLESS_DEFECTS,
    REGISTER_DEFECTS,
    undone_delete,
)
from tests.support.histories import (
    DELETE,
    FAIL,
    LAST_WRITE_WINS,
    NODES,
    OK,
    REGISTER,
    SIBLINGS,
    UNKNOWN,
    Script,
    at,
    seen,
    valid_leaderless,
    valid_register,
)
from tests.support.levels import quick_and_long

Defect = Callable[[History], tuple[History, set[int]]]
ON_THE_LADDER = {
    "sequential",
    "causal",
    *(check.name for check in sessions.CHECKS),
}  # checked for every store, guaranteed by none
# For more samples, set CHECKER_VALID=10000. CI uses different seeds every day.
VALID_SAMPLES = int(os.environ.get("CHECKER_VALID", "60"))
FIRST_SEED = int(os.environ.get("CHECKER_SEED", "1"))
CHECK = {check.name: check for check in CHECKS}


def check(name: str, history: History) -> Finding:
    return CHECK[name].judge(View(history))


def checks_of(history: History) -> list[Check]:
    """Return the checks that apply to the workload of a history."""
    return [checker for checker in CHECKS if checker.applies(View(history))]


def is_clean(finding: Finding) -> bool:
    """Return whether the finding is valid, or the check applied to no operation."""
    assert not finding.violations
    return finding.verdict is Verdict.VALID or not finding.coverage.judged


def defect_cases(
    defects: dict[str, tuple[Defect, ...]],
) -> list[tuple[str, Defect]]:
    return [(name, defect) for name, of_check in defects.items() for defect in of_check]


@pytest.mark.long
@pytest.mark.parametrize(("name", "defect"), defect_cases(REGISTER_DEFECTS))
def test_a_defect_in_a_register_is_found_and_named(name: str, defect: Defect) -> None:
    for seed in range(10):
        history, operations = defect(valid_register(Random(seed)))
        finding = check(name, history)
        assert finding.verdict is Verdict.VIOLATED, seed
        assert finding.promised is (name not in ON_THE_LADDER)
        assert operations <= set(finding.witnesses[0].operations), finding.witnesses[0].words


@pytest.mark.long
@pytest.mark.parametrize(("name", "defect"), defect_cases(LEADERLESS_DEFECTS))
def test_a_defect_in_a_leaderless_store_is_found_and_named(name: str, defect: Defect) -> None:
    for seed in range(10):
        history, operations = defect(valid_leaderless(Random(seed)))
        finding = check(name, history)
        assert finding.verdict is Verdict.VIOLATED, seed
        assert finding.violations == 1
        assert operations <= set(finding.witnesses[0].operations), finding.witnesses[0].words


@quick_and_long(2, VALID_SAMPLES)
def test_no_check_fires_on_valid_registers(size: int) -> None:
    for seed in range(FIRST_SEED, FIRST_SEED + size):
        history = valid_register(Random(seed), operations=30, swaps=0.2 * (seed % 2))
        for checker in checks_of(history):
            finding = checker.judge(View(history))
            assert is_clean(finding), (seed, checker.name, finding)


@quick_and_long(2, VALID_SAMPLES)
def test_no_check_fires_on_valid_leaderless_stores(size: int) -> None:
    """Except the single-copy checks: siblings violate them, and they are not guaranteed."""
    for seed in range(FIRST_SEED, FIRST_SEED + size):
        history = valid_leaderless(Random(seed), operations=30)
        for checker in checks_of(history):
            finding = checker.judge(View(history))
            if checker.name in ("linearizability", "sequential"):
                assert not finding.promised
            else:
                assert is_clean(finding), (seed, checker.name, finding)


@pytest.mark.long
def test_a_defect_is_still_found_when_the_history_is_shuffled() -> None:
    for name, defect in defect_cases(REGISTER_DEFECTS):
        history, _ = defect(valid_register(Random(4)))
        expected = check(name, history).violations
        Random(9).shuffle(history.operations)
        Random(9).shuffle(history.contents)
        assert check(name, history).violations == expected


# Durability.


def check_durability(script: Script, *left: str, key: str = "k") -> Finding:
    script.final(key, *left)
    return check("durability", script.history)


def test_a_write_is_not_lost_if_an_overlapping_write_survives() -> None:
    script = Script()
    script.write("c1", "k", 0, 10)
    script.write("c2", "k", 5, 6)
    assert check_durability(script, "c1:1").verdict is Verdict.VALID


def test_a_write_after_the_surviving_version_is_reported_as_lost() -> None:
    script = Script()
    script.write("c1", "k", 0, 10, node="n1", term=1)
    script.write("c2", "k", 20, 30, node="n1", term=1)
    script.read("c3", "k", 40, 50, "c2:1")
    script.event(3_000, "n1", "log_truncated", from_index=7, entries=1, write_ids=["c2:1"])
    finding = check_durability(script, "c1:1")
    assert finding.counts["lost"] == 1
    (witness,) = finding.witnesses
    assert witness.operations == [0, 1, 3]
    assert witness.words == (
        "c2:1 (put 'vc2:1') of k was acknowledged by n1 in term 1 at 0.030 s and is lost: the "
        "key ends with c1:1 (put 'vc1:1'), which was written before c2 began this "
        "write at 0.020 s. It was last read at 0.050 s. n1 truncated it from its log at 3.000 s, "
        "without having committed it."
    )


def test_a_truncated_write_is_lost_even_if_the_key_was_written_again() -> None:
    """Only if the truncated entry is the acknowledged one: c3's write was retried on n2."""
    script = Script()
    dropped = [
        script.write("c1", "k", 0, 10, node="n1", term=1, log_index=7),
        script.write("c2", "k", 20, 30, node="n1", term=1, outcome=UNKNOWN),
        script.write("c3", "k", 25, 60, node="n2", term=2, log_index=8, attempts=2),
    ]
    last = script.write("c2", "k", 70, 80, node="n2", term=2, log_index=9)
    script.event(90, "n1", "log_truncated", from_index=7, entries=3, write_ids=dropped)
    finding = check_durability(script, last)
    assert finding.counts["lost"] == 1
    assert finding.witnesses[0].words == (
        "c1:1 (put 'vc1:1') of k was acknowledged by n1 in term 1 at 0.010 s and is lost. n1 "
        "truncated it from its log at 0.090 s, without having committed it."
    )


def test_an_indefinite_write_may_have_replaced_any_write_until_it_is_read() -> None:
    script = Script()
    script.write("c1", "k", 0, None, outcome=UNKNOWN)
    script.write("c2", "k", 20, 30)
    assert check_durability(script, "c1:1").verdict is Verdict.VALID
    script.read("c3", "k", 12, 15, "c1:1")
    assert check("durability", script.history).counts["lost"] == 1


def test_a_deleted_version_may_remain_a_sibling_if_writes_supersede_nothing() -> None:
    """One version vector per key cannot show which siblings a writer had read, so all remain."""
    history, _ = undone_delete(valid_leaderless(Random(1)))
    assert check("durability", history).counts["resurrected"] == 1
    history.promises = replace(SIBLINGS, supersedes=False)
    assert check("durability", history).verdict is Verdict.VALID


def test_only_a_delete_explains_an_empty_key() -> None:
    script = Script()
    script.write("c1", "k", 0, 10)
    assert check_durability(script).counts["lost"] == 1
    script.write("c2", "k", 5, None, DELETE, outcome=UNKNOWN)
    assert check("durability", script.history).counts["lost"] == 0
    early = Script()
    early.write("c2", "k", 0, 1, DELETE)
    early.write("c1", "k", 5, 10)
    assert check_durability(early).counts["lost"] == 1


@pytest.mark.parametrize(("fresh", "lost"), [(True, 1), (False, 0)])
def test_a_possibly_stale_final_read_proves_no_loss_if_a_replica_has_the_write(
    fresh: bool, lost: int
) -> None:
    script = Script(promises=replace(REGISTER, fresh=fresh))
    written = script.write("c1", "k", 0, 1)
    script.final_contents("n1", "k", written)
    script.final("k")
    assert check("durability", script.history).counts["lost"] == lost


def test_a_write_on_one_replica_survives_only_in_a_leaderless_store() -> None:
    for register, lost in ((False, 0), (True, 1)):
        script = Script(register=register)
        script.write("c1", "k", 0, 10)
        script.write("c2", "k", 20, 30)
        script.final_contents("n1", "k", "c1:1")
        script.final_contents("n2", "k", "c2:1")
        assert check_durability(script, "c1:1").counts["lost"] == lost


def test_durability_is_unknown_for_keys_without_a_final_read() -> None:
    script = Script()
    script.write("c1", "k", 0, 10)
    finding = check("durability", script.history)
    assert finding.verdict is Verdict.UNKNOWN
    assert "k could not be read at the end" in finding.coverage.notes[0]
    script.final_contents("n1", "k", "c1:1")
    assert check("durability", script.history).verdict is Verdict.VALID
    script.history.interrupted = True
    assert check("durability", script.history).verdict is Verdict.UNKNOWN


def test_a_failed_write_that_only_a_replica_holds_is_visible() -> None:
    script = Script(register=False)
    script.write("c1", "k", 0, 10, outcome=FAIL, error="QuorumUnreachable")
    script.final_contents("n3", "k", "c1:1")
    finding = check("durability", script.history)
    assert finding.counts["failed_visible"] == 1
    assert "failed with QuorumUnreachable" in finding.witnesses[0].words
    assert "n3 still held it" in finding.witnesses[0].words


def test_unknown_writes_that_took_effect_are_counted() -> None:
    script = Script()
    script.write("c1", "k", 0, None, outcome=UNKNOWN)
    script.write("c2", "j", 0, None, outcome=UNKNOWN)
    finding = check_durability(script, "c1:1")
    assert (finding.counts["unknown"], finding.counts["unknown_took_effect"]) == (2, 1)


# Conflicts.


def two_blind_writes(versions: str) -> Script:
    """Two blind writes on both sides of a partition, and one that had read the first."""
    script = Script(register=False, promises=SIBLINGS if versions == "dvv" else LAST_WRITE_WINS)
    script.write("c1", "k", 0, 1, node="n1", dot="n1:1" if versions == "dvv" else None)
    script.write("c2", "k", 100, 101, node="n4", dot="n4:1" if versions == "dvv" else None)
    return script


def version(write_id: str, timestamp_ns: int = 0) -> dict[str, object]:
    return {"write_id": write_id, "tombstone": False, "dot": None, "timestamp_ns": timestamp_ns}


def test_siblings_are_listed_with_dots_and_writers() -> None:
    script = two_blind_writes("dvv")
    for node in ("n2", "n3"):
        script.event(
            5_000, node, "siblings_created", key="k", versions=[version("c1:1"), version("c2:1")]
        )
    script.final("k", "c1:1", "c2:1")
    finding = check("conflicts", script.history)
    assert finding.verdict is Verdict.VALID
    assert finding.promised
    conflicts = analyse(script.history).conflicts
    assert (conflicts.sibling_sets, conflicts.siblings_at_end, conflicts.sibling_count_max) == (
        1,
        1,
        2,
    )
    (conflict,) = conflicts.conflicts
    assert conflict.ended == "left as siblings"
    assert conflict.at_ns == at(5_000)
    assert [sibling["dot"] for sibling in conflict.versions] == ["n1:1", "n4:1"]
    assert [sibling["client"] for sibling in conflict.versions] == ["c1", "c2"]
    assert [sibling["node"] for sibling in conflict.versions] == ["n1", "n4"]


def test_a_resolved_conflict_names_the_resolving_write() -> None:
    script = two_blind_writes("dvv")
    script.event(
        200, "n2", "siblings_created", key="k", versions=[version("c1:1"), version("c2:1")]
    )
    script.read("c3", "k", 300, 301, "c1:1", "c2:1")
    script.write("c3", "k", 302, 303, based_on=["c1:1", "c2:1"])
    script.event(
        303, "n2", "siblings_resolved", key="k", resolved_by="c3:1",
        dropped=[version("c1:1"), version("c2:1")],
    )  # fmt: skip
    script.final("k", "c3:1")
    conflicts = analyse(script.history).conflicts
    assert (conflicts.sibling_sets, conflicts.resolved, conflicts.siblings_at_end) == (1, 1, 0)
    assert conflicts.conflicts[0].ended == "resolved by c3:1"
    assert conflicts.conflicts[0].ended_at_ns == at(303)
    assert check("conflicts", script.history).verdict is Verdict.VALID


def test_last_write_wins_counts_discarded_writes() -> None:
    script = two_blind_writes("lww")
    script.fault("partition", [], -10, 500, sides=[["n1", "n2"], ["n3", "n4", "n5"]])
    script.event(
        5_000, "n2", "version_dropped", key="k",
        dropped=version("c1:1", 7), winner=version("c2:1", 9),
    )  # fmt: skip
    script.final("k", "c2:1")
    conflicts = analyse(script.history).conflicts
    assert conflicts.dropped_by_timestamp == 1
    (gone,) = conflicts.vanished
    assert (gone.write_id, gone.winner, gone.acknowledged_by) == ("c1:1", "c2:1", "n1")
    assert gone.why == (
        "discarded by last-write-wins for c2:1 from c2, which had not read it; that write began "
        "99.0 ms after the acknowledgement"
    )
    assert conflicts.conflicts[0].ended == "dropped by timestamp: c2:1 won"
    assert check("durability", script.history).verdict is Verdict.VALID


def test_a_write_replaced_by_a_writer_that_read_it_is_not_lost() -> None:
    script = two_blind_writes("dvv")
    script.write("c3", "k", 200, 201, based_on=["c1:1"])
    script.write("c3", "k", 210, 211, based_on=["c3:1", "c2:1"])
    script.final("k", "c3:2")
    assert check("conflicts", script.history).verdict is Verdict.VALID


def test_an_unobserved_indefinite_write_does_not_explain_a_loss() -> None:
    script = two_blind_writes("dvv")
    script.write("c3", "k", 200, None, based_on=["c1:1"], outcome=UNKNOWN)
    script.final("k", "c2:1")
    assert check("conflicts", script.history).counts["vanished"] == 1
    script.write("c4", "k", 300, 301, based_on=["c3:1", "c2:1"])
    script.history.operations[-2].seen = seen("c4:1")  # the final read
    assert check("conflicts", script.history).counts["vanished"] == 0


def test_writes_are_concurrent_if_they_overlap_and_neither_read_the_other() -> None:
    script = Script(register=False)
    script.write("c1", "k", 0, 10)
    script.write("c2", "k", 5, 15)  # overlaps c1:1
    script.write("c3", "k", 14, 20, based_on=["c2:1"])  # has read c2:1 while it was in flight
    script.write("c4", "k", 30, 31)
    script.write("c5", "j", 0, 99)
    assert analyse(script.history).conflicts.concurrent_writes == 2
    script.write("c5", "k", 8, 19, based_on=["c1:1"])  # overlaps c2:1 and c3:1
    assert analyse(script.history).conflicts.concurrent_writes == 4


def test_an_overwrite_is_no_conflict_under_a_total_order() -> None:
    script = Script()
    script.write("c1", "k", 0, 1)
    script.write("c2", "k", 2, 3)
    script.final("k", "c2:1")
    finding = check("conflicts", script.history)
    assert (finding.verdict, finding.counts["vanished"]) == (Verdict.VALID, 0)


# Convergence.


def test_replicas_may_differ_until_the_last_comparisons() -> None:
    script = Script()
    script.write("c1", "k", 0, 1)
    for ms, differing in ((0, ["k"]), (100, []), (200, ["k"]), (300, []), (400, [])):
        script.sample(ms, 1, *differing)
    assert check("convergence", script.history).verdict is Verdict.VALID


def test_diverged_replicas_are_reported_with_their_contents() -> None:
    script = Script(register=False)
    script.write("c1", "k", 0, 1)
    script.sample(0, 1, "k")
    script.sample(900, 1, "k")
    script.final_contents("n2", "k", "c1:1")
    script.final_contents("n1", "k")
    finding = check("convergence", script.history)
    assert finding.verdict is Verdict.VIOLATED
    assert finding.promised
    assert finding.witnesses[0].words.endswith(
        "At the end n1 held nothing; n2 held c1:1 (put 'vc1:1')."
    )
    script.history.samples[-1].unreachable = ["n4"]
    assert check("convergence", script.history).verdict is Verdict.UNKNOWN
    script.history.samples.clear()
    assert check("convergence", script.history).verdict is Verdict.UNKNOWN


@pytest.mark.parametrize(
    ("settled_ms", "verdict"), [(4_000, Verdict.UNKNOWN), (6_000, Verdict.VIOLATED)]
)
def test_convergence_allows_for_the_configured_transfer_rate(
    settled_ms: int, verdict: Verdict
) -> None:
    script = Script(promises=replace(SIBLINGS, bytes_per_s=100))
    script.final_contents("n1", "k", script.write("c1", "k", 0, 1, value="v" * 300))
    script.sample(settled_ms, 1, "k")
    finding = check("convergence", script.history)
    assert finding.verdict is verdict
    note = (
        "transferring all data at 100 bytes per second takes 5.00 s, so it may still have been in "
        "transit"
    )
    assert (note in finding.coverage.notes) == (verdict is Verdict.UNKNOWN)


# Inconclusive histories.


def test_a_fault_without_evidence_makes_every_check_unknown() -> None:
    history = valid_register(Random(1))
    history.faults[0].effective = False
    for checker in checks_of(history):
        finding = checker.judge(View(history))
        assert finding.verdict is Verdict.UNKNOWN, checker.name
        assert finding.coverage.notes == ["fault 1 (kill n2) left no evidence that it took effect"]


def test_a_fault_that_was_not_injected_makes_a_check_unknown() -> None:
    history = valid_register(Random(1))
    history.faults[0].injected_ns = None
    history.faults[0].problem = "no leader was known"
    finding = check("linearizability", history)
    assert finding.verdict is Verdict.UNKNOWN
    assert "was not injected: no leader was known" in finding.coverage.notes[0]


def test_a_fault_without_an_acknowledged_operation_makes_a_check_unknown() -> None:
    script = Script()
    script.write("c1", "k", 0, 1)
    script.write("c1", "k", 2, 6)  # ends in the window, but began before it
    script.write("c1", "k", 7, 12)  # began in the window, but ends after it
    script.fault("kill", ["n2"], 5, 10)
    finding = check("linearizability", script.history)
    assert finding.verdict is Verdict.UNKNOWN
    assert finding.coverage.by_fault == {1: 0}
    script.read("c2", "k", 6, 7, "c1:2")
    finding = check("linearizability", script.history)
    assert (finding.verdict, finding.coverage.by_fault) == (Verdict.VALID, {1: 1})


def test_a_total_outage_is_evidence_of_the_fault_and_earlier_writes_are_checked() -> None:
    script = Script()
    written = script.write("c1", "k", 0, 1)
    script.fault("kill", NODES, 5, 10)
    script.read("c2", "k", 7, 12, written)
    finding = check("durability", script.history)
    assert (finding.verdict, finding.reason) == (Verdict.UNKNOWN, finding.coverage.notes[0])
    script.history.operations[-1].attempts = 3  # no node answered at first
    script.final("k", written)
    finding = check("durability", script.history)
    assert (finding.verdict, finding.reason) == (Verdict.VALID, "")
    script.history.operations[-1].seen = []
    assert check("durability", script.history).verdict is Verdict.VIOLATED


def test_a_restart_is_covered_by_the_operations_after_it() -> None:
    script = Script()
    script.fault("restart", ["n2"], 5, 6)
    script.write("c1", "k", 7, 12)
    assert check("linearizability", script.history).coverage.by_fault == {1: 1}


def test_a_violation_is_reported_even_without_evidence_of_the_fault() -> None:
    history, _ = REGISTER_DEFECTS["linearizability"][0](valid_register(Random(1)))
    history.faults[0].effective = False
    assert check("linearizability", history).verdict is Verdict.VIOLATED


def test_an_empty_history_proves_nothing() -> None:
    for checker in checks_of(Script().history):
        assert checker.judge(View(Script().history)).verdict is Verdict.UNKNOWN


def test_coverage_counts_the_checked_operations() -> None:
    script = Script()
    script.write("c1", "k", 0, 1)
    script.write("c1", "k", 2, 3, outcome=UNKNOWN)
    script.write("c1", "k", 4, 5, outcome=FAIL)
    script.read("c2", "k", 6, 7, "c1:1")
    script.read("c2", "k", 8, 9, outcome=FAIL)
    coverage = check("linearizability", script.history).coverage
    assert coverage.judged == 3
    assert coverage.by_outcome == {"ok": 2, "fail": 2, "unknown": 1}
    assert coverage.by_kind == {"get": 1, "put": 2}
    assert coverage.keys == 1


def test_a_mostly_failed_workload_is_unknown_unless_a_fault_explains_it() -> None:
    for served, faults, verdict in (
        (0, 0, Verdict.UNKNOWN),
        (0, 1, Verdict.UNKNOWN),
        (9, 0, Verdict.UNKNOWN),
        (9, 1, Verdict.VALID),
        (10, 0, Verdict.VALID),
    ):
        script = Script()
        script.write("c1", "k", 0, 1, phase=Phase.WARMUP)
        for number in range(20):
            outcome = OK if number < served else FAIL
            script.read("c2", "k", 10 + number, 11 + number, "c1:1", outcome=outcome)
        if faults:
            script.fault("partition", ["n2"], 12, 100)
        script.final("k", "c1:1")
        finding = check("linearizability", script.history)
        assert finding.verdict is verdict, finding.coverage.notes


def test_a_failed_run_makes_every_check_unknown() -> None:
    history = valid_register(Random(1))
    history.problems.append("n3 ended by itself")
    for checker in checks_of(history):
        finding = checker.judge(View(history))
        assert finding.verdict is Verdict.UNKNOWN, checker.name
        assert finding.coverage.notes == ["the run failed: n3 ended by itself"]


def test_durability_is_unknown_without_acknowledged_writes() -> None:
    script = Script()
    script.read("c1", "k", 0, 1)
    script.write("c1", "k", 2, None, outcome=UNKNOWN)
    finding = check_durability(script)
    assert finding.verdict is Verdict.UNKNOWN
    assert "no write was acknowledged" in finding.coverage.notes[0]


def test_a_conflict_lasts_until_one_version_is_left() -> None:
    """A writer that read two of three siblings leaves two; later siblings are a new conflict."""
    script = Script(register=False)
    for client in ("c1", "c2", "c3"):
        script.write(client, "k", 0, 1)
    three = [version(f"c{number}:1") for number in (1, 2, 3)]
    script.event(2, "n1", "siblings_created", key="k", versions=three[:2])
    script.event(3, "n1", "siblings_created", key="k", versions=three)
    script.write("c4", "k", 10, 11, based_on=["c1:1", "c2:1"])
    script.event(10, "n1", "siblings_created", key="k", versions=[three[2], version("c4:1")])
    script.event(
        10, "n1", "siblings_resolved", key="k", resolved_by="c4:1", dropped=three[:2]
    )  # fmt: skip
    script.final("k", "c3:1", "c4:1")
    conflicts = analyse(script.history).conflicts
    assert (conflicts.sibling_sets, conflicts.resolved, conflicts.siblings_at_end) == (1, 0, 1)
    assert [sibling["write_id"] for sibling in conflicts.conflicts[0].versions] == [
        "c1:1", "c2:1", "c3:1", "c4:1",
    ]  # fmt: skip
    assert conflicts.conflicts[0].ended == "left as siblings"

    script.write("c5", "k", 20, 21, based_on=["c3:1", "c4:1"])
    script.event(
        20, "n1", "siblings_resolved", key="k", resolved_by="c5:1",
        dropped=[three[2], version("c4:1")],
    )  # fmt: skip
    script.event(25, "n2", "siblings_created", key="k", versions=three)  # a late report
    script.write("c6", "k", 30, 31)
    script.event(30, "n1", "siblings_created", key="k", versions=[version("c5:1"), version("c6:1")])
    script.history.operations[4].seen = seen("c5:1", "c6:1")  # the final read
    conflicts = analyse(script.history).conflicts
    assert (conflicts.sibling_sets, conflicts.resolved, conflicts.siblings_at_end) == (2, 1, 1)
    assert [conflict.ended for conflict in conflicts.conflicts] == [
        "resolved by c5:1",
        "left as siblings",
    ]


def shifted_and_renamed(history: History, by_ns: int) -> History:
    """Return the history shifted in time, with its clients renamed."""

    def name(client: str) -> str:
        return f"z{client[::-1]}"

    def write_id(text: str) -> str:
        client, _, sequence = text.rpartition(":")
        return f"{name(client)}:{sequence}"

    copy = deepcopy(history)
    for record in (copy, *copy.operations, *copy.faults, *copy.events, *copy.samples):
        for field in fields(record):
            value = getattr(record, field.name)
            if field.name.endswith("_ns") and isinstance(value, int):
                setattr(record, field.name, value + by_ns)
    copy.clients = {name(client): node for client, node in copy.clients.items()}
    for operation in copy.operations:
        operation.client = name(operation.client)
        operation.write_id = operation.write_id and write_id(operation.write_id)
        operation.based_on = [write_id(base) for base in operation.based_on]
        operation.seen = [
            replace(seen_version, write_id=write_id(seen_version.write_id))
            for seen_version in operation.seen
        ]
    for contents in copy.contents:
        contents.versions = [
            replace(seen_version, write_id=write_id(seen_version.write_id))
            for seen_version in contents.versions
        ]
    for event in copy.events:
        for reported in event.fields.get("versions", ()):
            reported["write_id"] = write_id(reported["write_id"])
    return copy


@pytest.mark.long
def test_verdicts_do_not_depend_on_client_names_or_absolute_time() -> None:
    histories = [valid_register(Random(1)), valid_leaderless(Random(1))]
    histories += [defect(histories[0])[0] for _, defect in defect_cases(REGISTER_DEFECTS)]
    histories += [defect(histories[1])[0] for _, defect in defect_cases(LEADERLESS_DEFECTS)]
    for history in histories:
        other = shifted_and_renamed(history, 86_400_000_000_123)
        Random(2).shuffle(other.operations)
        for checker in checks_of(history):
            original, shifted = checker.judge(View(history)), checker.judge(View(other))
            assert (original.verdict, original.violations) == (
                shifted.verdict,
                shifted.violations,
            ), checker.name
