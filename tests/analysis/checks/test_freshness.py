"""The freshness check: reads that miss a write although their quorums overlap."""

from dataclasses import replace
from random import Random
from typing import Any

import pytest

from replication.analysis.checks import conflicts, freshness
from replication.checker.findings import Finding, Verdict
from replication.checker.view import View
from replication.history import FaultRecord, History, Outcome
from tests.support.histories import (
    DELETE,
    LAST_WRITE_WINS,
    SIBLINGS,
    SWAP,
    Script,
    at,
    seen,
    valid_leaderless,
    valid_register,
)
from tests.support.levels import sample_sizes


def check_freshness(history: History) -> Finding:
    return freshness.CHECK.judge(View(history))


def quorum(**changes: Any) -> Script:
    return Script(register=False, promises=replace(SIBLINGS, **changes))


def test_a_read_that_misses_an_acknowledged_write_is_reported_with_that_write() -> None:
    script = quorum()
    script.write("c1", "k", 0, 10)
    script.write("c2", "k", 20, 30, based_on=["c1:1"], node="n2", replicas=["n2"])
    script.read("c3", "k", 40, 45, "c1:1", node="n4", replicas=["n4", "n5"])
    finding = check_freshness(script.history)
    assert finding.verdict is Verdict.VIOLATED
    assert finding.promised
    (witness,) = finding.witnesses
    assert witness.operations == [1, 2]
    assert "c2:1 (put 'vc2:1') had been acknowledged by n2 alone at 0.030 s" in witness.words
    assert "R=2 and W=2 of N=3" in witness.words


def test_a_version_that_descends_from_the_write_is_fresh() -> None:
    script = quorum()
    script.write("c1", "k", 0, 10)
    script.write("c2", "k", 20, None, based_on=["c1:1"], outcome=Outcome.UNKNOWN)
    script.write("c3", "k", 30, 35, based_on=["c2:1"])
    script.read("c4", "k", 40, 45, "c3:1")
    assert check_freshness(script.history).verdict is Verdict.VALID


def test_one_sibling_does_not_substitute_for_another() -> None:
    script = quorum()
    script.write("c1", "k", 0, 10)
    script.write("c2", "k", 5, 15)
    script.read("c3", "k", 20, 25, "c2:1")
    assert check_freshness(script.history).violations == 1


def test_a_compare_and_set_replaces_the_version_that_it_expected() -> None:
    """Its client need not have read the delete: the condition says that the key was missing."""
    for deleted_ms, verdict in ((20, Verdict.VALID), (50, Verdict.VIOLATED)):
        script = quorum()
        script.write("c1", "k", 0, 10)
        script.write("c2", "k", deleted_ms, deleted_ms + 5, DELETE, based_on=["c1:1"])
        script.write("c3", "k", 30, 40, SWAP)
        script.read("c4", "k", 60, 65, "c3:1")
        script.final("k", "c3:1")
        assert check_freshness(script.history).verdict is verdict
        assert conflicts.CHECK.judge(View(script.history)).verdict is verdict


def test_a_read_misses_neither_a_purged_delete_nor_the_deleted_version() -> None:
    for purged_ms, missed in ((38, 0), (60, 1)):
        script = quorum()
        script.write("c1", "k", 0, 10)
        delete = script.write("c2", "k", 20, 30, DELETE, based_on=["c1:1"], outcome=Outcome.UNKNOWN)
        script.event(purged_ms, "n1", "tombstone_purged", key="k", write_ids=[delete])
        script.read("c3", "k", 40, 45)
        assert check_freshness(script.history).violations == missed


def test_a_resurrected_value_counts_as_a_missed_delete() -> None:
    for durable in (True, False):
        script = quorum(durable=durable)
        script.write("c1", "k", 0, 10)
        delete = script.write("c2", "k", 20, 30, DELETE, based_on=["c1:1"])
        script.event(38, "n1", "tombstone_purged", key="k", write_ids=[delete])
        script.read("c3", "k", 40, 45, "c1:1")
        finding = check_freshness(script.history)
        assert finding.violations == 1
        assert finding.promised is durable


def test_a_write_that_ended_while_the_read_ran_need_not_be_seen() -> None:
    script = quorum()
    script.write("c1", "k", 0, 10)
    script.read("c2", "k", 10, 12)
    script.read("c3", "k", 5, 12)
    assert check_freshness(script.history).verdict is Verdict.VALID


@pytest.mark.parametrize(
    ("asked", "fields", "judged"),
    [
        (1, {}, 0),
        (2, {"consistency": "one"}, 1),
        (2, {"replicas_asked": 1}, 1),
        (2, {"fallbacks": ["n4"]}, 1),
    ],
)
def test_reads_whose_quorum_need_not_overlap_with_a_write_are_not_checked(
    asked: int, fields: dict[str, object], judged: int
) -> None:
    script = quorum(r=asked, w=asked)
    script.write("c1", "k", 0, 10)
    script.read("c2", "k", 20, 25, **fields)
    script.read("c2", "k", 30, 35, "c1:1")
    finding = check_freshness(script.history)
    assert finding.coverage.judged == judged
    assert finding.verdict is (Verdict.VALID if judged else Verdict.UNKNOWN)


def test_a_read_of_all_sees_even_what_one_replica_acknowledged() -> None:
    script = quorum(r=1, w=1)
    script.write("c1", "k", 0, 10)
    script.read("c2", "k", 20, 25, consistency="all")
    assert check_freshness(script.history).violations == 1


@pytest.mark.parametrize(("asked", "violations"), [(1, 0), (2, 1)])
def test_new_replicas_need_not_have_a_write_below_the_configured_quorum(
    asked: int, violations: int
) -> None:
    script = quorum()
    script.write("c1", "k", 0, 10, replicas_asked=asked)
    script.history.faults.append(FaultRecord(1, "leave", "remove n1", at(20), at(20), at(25)))
    script.read("c2", "k", 30, 35, consistency="all")
    assert check_freshness(script.history).violations == violations


def test_last_write_wins_is_checked_by_real_time_and_guarantees_nothing() -> None:
    script = Script(register=False, promises=LAST_WRITE_WINS)
    script.write("c1", "k", 0, 10)
    script.write("c2", "k", 20, 30)
    script.read("c3", "k", 40, 45, "c2:1")
    script.read("c3", "k", 50, 55, "c1:1")
    finding = check_freshness(script.history)
    assert finding.violations == 1
    assert not finding.promised


def test_a_stale_read_of_a_leader_is_caught_but_a_local_one_is_not_checked() -> None:
    script = Script()
    script.write("c1", "k", 0, 10)
    script.write("c2", "k", 20, 30)
    script.read("c3", "k", 40, 45, "c1:1", consistency="local")
    script.read("c4", "k", 40, 45, "c1:1")
    finding = check_freshness(script.history)
    assert finding.violations == 1
    assert finding.witnesses[0].operations == [1, 3]


@pytest.mark.long
@sample_sizes(60, 300)
def test_nothing_is_found_in_valid_histories(size: int) -> None:
    for seed in range(size):
        assert check_freshness(valid_leaderless(Random(seed))).violations == 0, seed
        assert check_freshness(valid_register(Random(seed))).violations == 0, seed


@pytest.mark.long
@sample_sizes(60, 300)
def test_every_planted_miss_is_found(size: int) -> None:
    """Remove the newest acknowledged version of its key from the result of a read."""
    planted = 0
    for seed in range(size):
        history = valid_leaderless(Random(seed))
        for read in history.operations:
            acknowledged = {
                op.write_id
                for op in history.operations
                if op.outcome is Outcome.OK
                and op.key == read.key
                and op.write_id is not None
                and op.complete_ns is not None
                and op.complete_ns < read.invoke_ns
            }
            returned = {version.write_id for version in read.seen}
            if len(returned) == 1 and returned <= acknowledged:
                planted += 1
                read.seen = seen()
                finding = check_freshness(history)
                assert finding.violations == 1, seed
                assert read.index in finding.witnesses[0].operations, seed
                break
    assert planted > size * 2 / 3
