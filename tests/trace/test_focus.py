"""What the page of a failed run says first, and the hint that a wrong answer gives by itself."""

from collections.abc import Callable

import pytest

from replication.analysis.checks import linearizability
from replication.analysis.findings import Witness
from replication.analysis.view import View
from replication.history import History
from replication.lab.diagnosis import ANOTHER_KEY, LACKED, REFUSED, proved
from replication.trace.focus import witnessed
from tests.support.histories import FAIL, SWAP, UNKNOWN, Script


def shown_and_lost(script: Script) -> None:
    """A read shows a write that only its leader has; the next leader lacks it."""
    old = script.write("c1", "k", 0, 10, node="n1", term=1)
    new = script.write("c2", "k", 20, 2000, node="n1", outcome=UNKNOWN)
    script.read("c3", "k", 30, 40, new, node="n1", term=1)
    script.read("c4", "k", 100, 110, old, node="n2", term=2)


def kept_by_an_old_leader(script: Script) -> None:
    old = script.write("c1", "k", 0, 10, node="n1", term=1)
    script.write("c2", "k", 20, 30, node="n2", term=2)
    script.read("c3", "k", 40, 50, old, node="n1", term=1)


def lost_for_good(script: Script) -> None:
    """What an acknowledgement needs is the hint of the part."""
    script.write("c1", "k", 0, 10, node="n1", term=1)
    script.final("k", node="n2", term=2)


def answered_for_another(script: Script) -> None:
    other = script.write("c1", "other", 0, 10)
    script.read("c2", "k", 20, 30, other)


def refused_and_done(script: Script) -> None:
    write = script.write("c1", "k", 0, 10, outcome=FAIL, error="NotLeader")
    script.read("c2", "k", 20, 30, write)


def first_proof(history: History) -> Witness:
    return linearizability.CHECK.judge(View(history)).witnesses[0]


@pytest.mark.parametrize(
    ("tell", "headline", "hint"),
    [
        (shown_and_lost, "c4 read the old ⟦c1:1⟧ after ⟦c2:1⟧ was read", LACKED),
        (kept_by_an_old_leader, "c3 read the old ⟦c1:1⟧ after ⟦c2:1⟧ was acknowledged", ""),
        (lost_for_good, "⟦c1:1⟧ was acknowledged and is lost", ""),
        (answered_for_another, "c2 read ⟦c1:1⟧ of k, which was written to other", ANOTHER_KEY),
        (refused_and_done, "c2 read ⟦c1:1⟧, whose write had failed", REFUSED),
    ],
)
def test_the_headline_says_what_the_reason_says(
    tell: Callable[[Script], None], headline: str, hint: str
) -> None:
    script = Script()
    tell(script)
    witness = first_proof(script.history)
    assert witnessed(script.history, witness).headline == headline
    assert proved(script.history, witness) == hint


def test_a_right_read_is_not_accused_of_what_was_wrong_beside_it() -> None:
    """With the other keys that were read at the same moment, or with a compare-and-set."""
    script = Script()
    first = script.write("c1", "k", 0, 10)
    script.write("c2", "k", 20, 40, kind=SWAP)
    read = script.read("c3", "k", 15, 30, first)
    read.seen[0].value = "vc1:1"
    said = "c3 looked at 0.015 s and found 991 in all accounts"
    for operations in ([read.index], [0, 1, read.index]):
        witness = Witness(f"{said}. It was 1,000.", "k", operations, read.invoke_ns)
        assert witnessed(script.history, witness).headline == said
