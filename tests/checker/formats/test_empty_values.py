"""A history without any value does not pass, in any format and for any model."""

import json
from pathlib import Path

import pytest

from replication.checker.findings import Finding, Verdict
from replication.checker.formats.loader import check_file
from replication.checker.verdicts import NO_VALUES

HEADER = "client,op,key,value,start,end\n"


def table(*rows: tuple[str, str]) -> str:
    lines = (f"{n % 2},{op},a,{value},{2 * n},{2 * n + 1}\n" for n, (op, value) in enumerate(rows))
    return HEADER + "".join(lines)


def events(*calls: tuple[str, str]) -> str:
    line = "{{:process 0, :type :{}, :f :{}, :value {}}}\n"
    return "".join(line.format(kind, *call) for call in calls for kind in ("invoke", "ok"))


def records(*calls: tuple[str, object]) -> str:
    fields = "client", "op", "key", "value", "start", "end"
    rows = [(1, op, "a", value, 2 * n, 2 * n + 1) for n, (op, value) in enumerate(calls)]
    return json.dumps([dict(zip(fields, row, strict=True)) for row in rows])


NATIVE_READ = {"type": "operation", "kind": "get", "key": "a", "outcome": "ok"}
WITHOUT_VALUES = {
    "table": table(("put", ""), ("get", ""), ("put", ""), ("get", "")),
    "only reads": table(("get", ""), ("get", "")),
    "deletes": table(("delete", ""), ("get", "")),
    "queue": table(("dequeue", ""), ("enqueue", "")),
    "null": records(("write", None), ("read", None)),
    "empty strings": records(("write", ""), ("append", ""), ("read", "")),
    "empty sets": records(("read", []), ("read", [])),
    "events": events(("write", "nil"), ("read", "nil")),
    "compare-and-set": events(("cas", "[nil nil]"), ("read", "nil")),
    "independent keys": events(("write", "[1 nil]"), ("read", "[1 nil]")),
    "transactions": events(("txn", "[[:w :a nil]]"), ("txn", "[[:r :a nil]]")),
    "reading transactions": events(("txn", "[[:r :a nil] [:r :b nil]]")),
    "lists": events(("txn", "[[:append :a nil]]"), ("txn", "[[:r :a [nil]]]")),
    "native": json.dumps({**NATIVE_READ, "invoke_ns": 1, "complete_ns": 2}) + "\n",
}


def check(folder: Path, text: str, **options) -> Finding:
    path = folder / "history"
    path.write_text(text)
    return check_file(path, **options)


@pytest.mark.parametrize("fast_path", [False, True])
@pytest.mark.parametrize("name", WITHOUT_VALUES)
def test_a_history_without_any_value_is_unknown(tmp_path: Path, name: str, fast_path: bool) -> None:
    finding = check(tmp_path, WITHOUT_VALUES[name], fast_path=fast_path)
    assert (finding.verdict, finding.reason) == (Verdict.UNKNOWN, NO_VALUES)
    assert Verdict.VALID not in getattr(finding, "levels", {}).values()


@pytest.mark.parametrize(
    ("name", "options"),
    [
        ("table", {"level": "causal"}),
        ("table", {"initial": "unknown"}),
        ("table", {"initial": "{}"}),
        ("transactions", {"level": "read-committed"}),
        ("transactions", {"model": "multi-register"}),
    ],
)
def test_no_option_makes_it_pass(tmp_path: Path, name: str, options: dict[str, str]) -> None:
    assert check(tmp_path, WITHOUT_VALUES[name], **options).verdict is Verdict.UNKNOWN


@pytest.mark.parametrize("fast_path", [False, True])
@pytest.mark.parametrize(
    ("text", "initial"),
    [
        (table(("put", "0"), ("get", "0")), None),
        (table(*[("get", "")] * 50, ("put", "7"), ("delete", ""), ("get", "")), None),
        (table(("delete", ""), ("get", "")), "7"),
        (records(("write", False), ("read", False)), None),
        (events(("acquire", "nil"), ("release", "nil")), None),
    ],
    ids=["zero", "deleted", "initial value", "false", "lock"],
)
def test_a_single_value_is_evidence_and_a_lock_needs_none(
    tmp_path: Path, text: str, initial: str | None, fast_path: bool
) -> None:
    assert check(tmp_path, text, initial=initial, fast_path=fast_path).verdict is Verdict.VALID


def test_transactions_that_repeat_a_value_need_a_read_too(tmp_path: Path) -> None:
    finding = check(tmp_path, events(("txn", "[[:w :a 1]]"), ("txn", "[[:w :a 1]]")))
    assert finding.verdict is Verdict.UNKNOWN
