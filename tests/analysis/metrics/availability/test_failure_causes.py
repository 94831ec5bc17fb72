"""A node that refuses its backlog after a silence was not overloaded."""

import pytest

from replication.analysis.analyse import analyse
from tests.support.histories import FAIL, Script, at

SHED = {"outcome": FAIL, "error": "Overloaded", "message": "the node is behind", "node": "n2"}


def cause_of(script: Script) -> str:
    return analyse(script.history).availability["writes"].failure_cause


def backlog(**fields: object) -> Script:
    """Return a history in which n2 sheds five writes at 3 s, while n1 serves reads throughout."""
    script = Script(register=False)
    for due in range(0, 4_000, 40):
        script.read("c1", "k", due, due + 1, node="n1")
    for number in range(5):
        script.write(f"w{number}", "k", 1_000 + 300 * number, 3_000 + number, **SHED, **fields)
    return script


@pytest.mark.parametrize("fault", ["pause", "delay", None])
def test_requests_that_waited_at_a_silent_node_timed_out_whatever_the_fault(fault) -> None:
    script = backlog()
    if fault:
        script.fault(fault, ["n2"], 900, 3_000)
    assert cause_of(script).startswith("timed out")


def test_a_node_that_keeps_answering_is_overloaded() -> None:
    script = backlog()
    for due in range(0, 4_000, 40):
        script.read("c2", "k", due, due + 1, node="n2")
    assert cause_of(script) == "overloaded: the node is behind"


def test_a_retry_that_an_idle_node_sheds_at_once_did_not_wait_there() -> None:
    assert cause_of(backlog(attempts=2, turned_ns=at(2_999))) == "overloaded: the node is behind"
