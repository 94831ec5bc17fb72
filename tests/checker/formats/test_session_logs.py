"""The text logs of Plume and PolySI, which have sessions but no times."""

import random
from pathlib import Path

import pytest

from replication.checker.findings import Verdict
from replication.checker.transactions.isolation import TransactionFinding
from tests.support.history_text import check_text, error_message

VALID, VIOLATED, UNKNOWN = Verdict.VALID, Verdict.VIOLATED, Verdict.UNKNOWN


def log(operations: str) -> str:
    return operations.replace(" ", "\n")


def test_the_order_of_lines_is_not_real_time(tmp_path: Path) -> None:
    text = log("r(7,5,1,10) w(7,5,2,20) r(7,0,3,30)")
    finding = check_text(tmp_path, text)
    assert isinstance(finding, TransactionFinding)
    assert finding.verdict is VALID
    assert finding.summary.startswith("serializable; the file has no times")
    assert finding.levels["strict-serializable"] is UNKNOWN
    strict = check_text(tmp_path, text, level="strict-serializable")
    assert (strict.verdict, "no times" in strict.reason) == (UNKNOWN, True)


@pytest.mark.parametrize(
    ("operations", "holds", "violated"),
    [
        ("r(1,0,1,1) w(2,5,1,1) r(2,0,2,2) w(1,6,2,2)", "snapshot-isolation", "serializable"),
        ("r(1,0,1,1) w(1,5,1,1) r(1,0,2,2) w(1,6,2,2)", "read-atomic", "snapshot-isolation"),
        ("w(1,5,1,1) w(2,5,1,1) r(1,5,2,2) r(2,0,2,2)", "read-committed", "read-atomic"),
        ("w(1,5,1,-1) r(1,9,1,-1) r(1,5,2,2)", "read-uncommitted", "read-committed"),
    ],
)
def test_the_isolation_level_is_found(
    operations: str, holds: str, violated: str, tmp_path: Path
) -> None:
    assert check_text(tmp_path, log(operations), level=holds).verdict is VALID
    for level in (violated, None, "strict-serializable"):
        assert check_text(tmp_path, log(operations), level=level).verdict is VIOLATED


def test_the_order_within_a_session_is_enforced(tmp_path: Path) -> None:
    finding = check_text(tmp_path, log("w(1,5,1,1) r(2,0,1,2) r(1,0,1,3)"))
    assert finding.verdict is VIOLATED
    assert "without the order within sessions, serializable would hold" in finding.coverage.notes


def test_keys_start_at_zero_unless_another_value_is_given(tmp_path: Path) -> None:
    text = log("r(1,100,1,1) w(1,5,1,1)")
    assert check_text(tmp_path, text).verdict is VIOLATED
    for initial in ("100", '{"1": 100}', "unknown"):
        assert check_text(tmp_path, text, initial=initial).verdict is VALID


def test_repeated_values_are_checked_for_serializability(tmp_path: Path) -> None:
    text = log("w(1,5,1,1) w(1,6,1,2) w(1,5,1,3) r(1,LAST,1,4)")
    assert check_text(tmp_path, text.replace("LAST", "5")).verdict is VALID
    finding = check_text(tmp_path, text.replace("LAST", "6"))
    assert (finding.title, finding.verdict) == ("Serializable", VIOLATED)


@pytest.mark.long
def test_a_long_serial_history_listed_by_session_is_proven_serializable(tmp_path: Path) -> None:
    rng = random.Random(1)
    stored, lines = [0] * 40, []
    for number in range(400):
        session = rng.randrange(8)
        for key in rng.sample(range(40), 4):
            name = rng.choice("rw")
            stored[key] = number + 1 if name == "w" else stored[key]
            lines.append((session, f"{name}({key},{stored[key]},{session},{number})"))
    text = "\n".join(line for _, line in sorted(lines, key=lambda pair: pair[0]))
    assert check_text(tmp_path, text).verdict is VALID


def test_invalid_lines_and_options_are_rejected(tmp_path: Path) -> None:
    assert error_message(tmp_path, log("w(1,5,1,1) r(1,5,1)")).startswith(
        "history:2: found 'r(1,5,1)', expected r(key,value,session,transaction)"
    )
    assert "found 'Monday', expected r(" in error_message(tmp_path, log("Monday w(1,5,1,1)"))
    assert "omit --model" in error_message(tmp_path, "w(1,5,1,1)", model="register")
    assert "does not apply to transactions" in error_message(tmp_path, "w(1,5,1,1)", level="causal")
