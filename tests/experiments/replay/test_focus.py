"""The focus of a trace: its headline, the operations that it selects, and the lab's hint."""

from collections.abc import Callable

import pytest

from replication.analysis.analyse import analyse
from replication.checker.findings import Witness
from replication.checker.linearizability import keys as linearizability
from replication.checker.view import View
from replication.experiments.replay.focus import candidate_focuses, focus_on_witness
from replication.experiments.replay.selection import TraceFocus
from replication.history import History
from replication.lab.checking.diagnosis import (
    DEPOSED_HINT,
    MISSING_WRITE_HINT,
    REFUSED_WRITE_HINT,
    WRONG_KEY_HINT,
    hint_from_witness,
)
from tests.support.histories import FAIL, SWAP, UNKNOWN, Script


def uncommitted_write_read(script: Script) -> None:
    """A read shows a write that only its leader has; the next leader lacks it."""
    old = script.write("c1", "k", 0, 10, node="n1", term=1)
    new = script.write("c2", "k", 20, 2000, node="n1", outcome=UNKNOWN)
    script.read("c3", "k", 30, 40, new, node="n1", term=1)
    script.read("c4", "k", 100, 110, old, node="n2", term=2)


def stale_leader_read(script: Script) -> None:
    old = script.write("c1", "k", 0, 10, node="n1", term=1)
    script.write("c2", "k", 20, 30, node="n2", term=2)
    script.read("c3", "k", 40, 50, old, node="n1", term=1)


def acknowledged_write_lost(script: Script) -> None:
    """It has no hint of its own: the lab part's hint says when to acknowledge."""
    script.write("c1", "k", 0, 10, node="n1", term=1)
    script.final("k", node="n2", term=2)


def other_key_returned(script: Script) -> None:
    other = script.write("c1", "other", 0, 10)
    script.read("c2", "k", 20, 30, other)


def failed_write_read(script: Script) -> None:
    write = script.write("c1", "k", 0, 10, outcome=FAIL, error="NotLeader")
    script.read("c2", "k", 20, 30, write)


def deposed_leader_read(script: Script) -> None:
    script.role(-900, "n1", "leader", 1, "n1")
    script.role(55, "n1", "follower", 2, "n2")
    old = script.write("c1", "k", 0, 10, node="n1", term=1)
    script.write("c2", "k", 20, 30, node="n2", term=2)
    script.read("c3", "k", 40, 60, old, node="n1", term=2)


def first_witness(history: History) -> Witness:
    return linearizability.CHECK.judge(View(history)).witnesses[0]


@pytest.mark.parametrize(
    ("scenario", "headline", "hint"),
    [
        (
            uncommitted_write_read,
            "c4 read the old ⟦c1:1⟧ after ⟦c2:1⟧ was read",
            MISSING_WRITE_HINT,
        ),
        (stale_leader_read, "c3 read the old ⟦c1:1⟧ after ⟦c2:1⟧ was acknowledged", ""),
        (deposed_leader_read, "c3 read the old ⟦c1:1⟧ after ⟦c2:1⟧ was acknowledged", DEPOSED_HINT),
        (acknowledged_write_lost, "⟦c1:1⟧ was acknowledged and is lost", ""),
        (other_key_returned, "c2 read ⟦c1:1⟧ of k, which was written to other", WRONG_KEY_HINT),
        (failed_write_read, "c2 read ⟦c1:1⟧, whose write had failed", REFUSED_WRITE_HINT),
    ],
)
def test_the_headline_and_hint_match_the_witness(
    scenario: Callable[[Script], None], headline: str, hint: str
) -> None:
    script = Script()
    scenario(script)
    witness = first_witness(script.history)
    assert focus_on_witness(script.history, witness).headline == headline
    assert hint_from_witness(script.history, witness) == hint


def test_a_correct_read_is_not_blamed_for_a_concurrent_violation() -> None:
    """The violation may involve other keys read at the same time, or a compare-and-set."""
    script = Script()
    first = script.write("c1", "k", 0, 10)
    script.write("c2", "k", 20, 40, kind=SWAP)
    read = script.read("c3", "k", 15, 30, first)
    read.seen[0].value = "vc1:1"
    headline = "c3 read at 0.015 s and found a total balance of 991"
    for operations in ([read.index], [0, 1, read.index]):
        witness = Witness(f"{headline}. It was 1,000.", "k", operations, read.invoke_ns)
        assert focus_on_witness(script.history, witness).headline == headline


def focuses_of(script: Script) -> list[TraceFocus]:
    """Return the focuses for a history that missed a bound on its write success rate."""
    return candidate_focuses(
        analyse(script.history), script.history, "write-success", "too low", []
    )


@pytest.mark.parametrize("leader", ["", "n2"])
def test_the_election_is_shown_only_if_a_refusing_node_knew_no_leader(leader: str) -> None:
    script = Script()
    script.role(5, "n2", "candidate", 1)
    script.role(10, "n1", "follower", 1, leader)
    script.write("c1", "k", 20, 30, node="n1", outcome=FAIL, error="NotLeader")
    script.role(40, "n1", "follower", 2, "n3")
    [focus] = focuses_of(script)
    assert [node for _, node in focus.role_changes] == ([] if leader else ["n2"])
    assert len(focus.operations) == (1 if leader else 0)


@pytest.mark.parametrize("error", ["Indefinite", "QuorumTimeout"])
def test_a_timeout_is_preferred_to_a_connection_lost_in_a_crash(error: str) -> None:
    script = Script()
    script.fault("kill", ["n1"], 25, 100)
    script.write("c1", "k", 20, 26, node="n1", outcome=UNKNOWN, error="Indefinite")
    script.write("c2", "k", 20, 900, node="n2", outcome=UNKNOWN, error=error)
    [focus] = focuses_of(script)
    assert [operation.client for operation in focus.operations] == ["c2"]


def test_a_failed_run_falls_back_to_its_election_if_no_core_raised() -> None:
    script = Script()
    script.role(5, "n2", "candidate", 1)
    script.history.problems.append("the cluster does not serve")
    [focus] = focuses_of(script)
    assert focus.failed
    assert focus.fallback is not None
    assert not focus.fallback.failed
    assert [node for _, node in focus.fallback.role_changes] == ["n2"]
