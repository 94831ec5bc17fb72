"""The reads of one process must agree on the order of the writes."""

from typing import Any

import pytest

from replication.checker.linearizability.models import NO_RESULT
from replication.checker.objects.calls import Call, CallHistory
from replication.history import Outcome
from tests.support.call_checks import check_calls


def verdicts(write: str, *steps: tuple[str, str, Any]) -> list[str]:
    """Return the verdicts for session guarantees and causal consistency.

    Each step is a process, "r" or "w" followed by the key, and the value.
    """
    calls = [
        Call(process, "read", None, value, name[1:], 2 * at, 2 * at + 1, Outcome.OK, at)
        if name[0] == "r"
        else Call(process, write, value, NO_RESULT, name[1:], 2 * at, 2 * at + 1, Outcome.OK, at)
        for at, (process, name, value) in enumerate(steps)
    ]
    return [
        check_calls(CallHistory(calls), None, None, level=level).verdict
        for level in ("session-guarantees", "causal")
    ]


@pytest.mark.parametrize(("reader", "verdict"), [("c", "violated"), ("d", "valid")])
def test_a_process_does_not_return_to_a_replaced_value(reader: str, verdict: str) -> None:
    steps = [("a", "wx", 1), ("b", "wx", 2), ("c", "rx", 1), ("c", "rx", 2), (reader, "rx", 1)]
    assert verdicts("write", *steps) == [verdict] * 2


@pytest.mark.parametrize(("reader", "verdict"), [("c", "violated"), ("d", "valid")])
def test_a_process_sees_a_list_in_one_order(reader: str, verdict: str) -> None:
    steps = [("a", "wx", 1), ("b", "wx", 2), ("c", "rx", (1, 2)), (reader, "rx", (2, 1))]
    assert verdicts("append", *steps) == [verdict] * 2


@pytest.mark.parametrize("result", [(2, 1), (1, 2, 2)])
def test_a_list_shows_the_appends_of_a_process_once_and_in_order(result: tuple[int, ...]) -> None:
    steps = [("a", "wx", 1), ("a", "wx", 2), ("b", "rx", result)]
    assert verdicts("append", *steps) == ["violated"] * 2


def test_only_causal_consistency_follows_long_chains_of_dependencies() -> None:
    chain = [("a", "wx", 1), ("a", "wy", 1), ("b", "ry", 1), ("b", "wz", 1), ("c", "rz", 1)]
    assert verdicts("write", *chain, ("c", "rx", None)) == ["valid", "violated"]


def test_reads_of_a_string_leave_the_weaker_levels_unknown() -> None:
    steps = [("a", "wx", "ab"), ("a", "wx", "cd"), ("b", "rx", "ab")]
    assert verdicts("append", *steps) == ["unknown"] * 2
