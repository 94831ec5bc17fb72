"""The bulk proof accepts valid list-append histories, and none with an anomaly."""

import re
from io import BytesIO

import pytest

from replication.checker.bulk.list_append import prove_strict_serializable
from replication.checker.formats.columnar.transactions import read_list_append


def serial_order(history: str) -> list[int] | None:
    """Return the proved order of concurrent transactions, numbered from 1; None without a proof.

    Transactions are separated by "|" and may begin with "fail" or "info". "x+1" appends, and
    "x=12" reads [1 2]. Transactions after ">" begin when those before it have ended.
    """
    lines, numbers = [], {}
    for phase in history.split(">"):
        completions = []
        for transaction in phase.split("|"):
            actions = " ".join(
                f"[:append :{key} {digits}]" if sign == "+" else f"[:r :{key} [{' '.join(digits)}]]"
                for key, sign, digits in re.findall(r"(\w)([+=])(\d*)", transaction)
            )
            outcome = next((name for name in ("fail", "info") if name in transaction), "ok")
            rest = f":process {len(numbers)}, :value [{actions}]}}"
            lines.append(f"{{:type :invoke, {rest}")
            completions.append(f"{{:type :{outcome}, {rest}")
            numbers[len(lines)] = len(numbers) + 1
        lines += completions
    columns = read_list_append(BytesIO("\n".join(lines).encode()))
    assert columns is not None
    finding = prove_strict_serializable(columns)
    return None if finding is None else [numbers[line] for line in finding.order]


@pytest.mark.parametrize(
    ("history", "order"),
    [
        ("x=12 | x+2 | x+1", [3, 2, 1]),
        ("x+1 | x=", [2, 1]),
        ("x=1 x+2 x=12 x+3 | x+4 | x+1", [3, 1, 2]),
        ("fail x+1 > x= > x+1 > x=1", [2, 3, 4]),
        ("info x+1 y=9 > x= > x=1", [2, 1, 3]),
        ("info x+1 > x=", [2]),
    ],
)
def test_valid_history_is_proved_with_its_serial_order(history: str, order: list[int]) -> None:
    assert serial_order(history) == order


UNPROVED = {
    "stale read": "x+1 > x=",
    "read before the append": "x=1 > x+1",
    "never written": "x+1 | x=21",
    "written to another key": "x+1 | y=1",
    "aborted read": "fail x+1 | x+2 | x=1",
    "intermediate read": "x+1 x+2 | x=1",
    "intermediate read before a complete one": "x+1 x+2 | x=1 | x=12",
    "skipped append": "x+1 x+2 | x=2",
    "reordered appends": "x+1 x+2 x+3 | x=213",
    "interleaved appends": "x+1 x+2 | x+3 | x=132",
    "duplicate element": "x+1 | x=11",
    "appended twice": "x+1 | x+1 | x=1",
    "incompatible order": "x+1 | x+2 | x=12 | x=21",
    "future read": "x=1 x+1",
    "own append missing": "x+1 x=",
    "own append replaced": "x+1 x=2 | x+2",
    "non-repeatable read": "x= x=1 | x+1",
    "lost update": "x= x+1 | x= x+2",
    "write skew": "x= y+1 | y= x+1",
    "write cycle": "x+1 y+1 | x+2 y+2 | x=12 y=21",
    "half of an unknown transaction": "info x+1 y+1 > x=1 > y=",
    "no read": "x+1",
    "no append": "x=",
}


@pytest.mark.parametrize("name", UNPROVED)
def test_history_with_an_anomaly_or_without_evidence_is_not_proved(name: str) -> None:
    assert serial_order(UNPROVED[name]) is None
