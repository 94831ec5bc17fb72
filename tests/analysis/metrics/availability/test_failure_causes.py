"""The cause of a failure is the error that its client got."""

import pytest

from replication.analysis.analyse import analyse
from tests.support.histories import FAIL, Script

SHED = {"outcome": FAIL, "error": "Overloaded", "message": "the node is behind", "node": "n2"}


def cause_of(script: Script) -> str:
    return analyse(script.history).availability["writes"].failure_cause


def backlog() -> Script:
    """Return a history in which n2 sheds five writes at 3 s, while n1 serves reads throughout."""
    script = Script(register=False)
    for due in range(0, 4_000, 40):
        script.read("c1", "k", due, due + 1, node="n1")
    for number in range(5):
        script.write(f"w{number}", "k", 1_000 + 300 * number, 3_000 + number, **SHED)
    return script


@pytest.mark.parametrize("fault", ["pause", "delay", None])
def test_a_refusal_is_no_timeout_however_late_it_comes(fault) -> None:
    script = backlog()
    if fault:
        script.fault(fault, ["n2"], 900, 3_000)
    assert cause_of(script) == "overloaded: the node is behind"
