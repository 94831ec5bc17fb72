"""Porcupine's operations as JSON: nested fields, numbered operations and versioned stores."""

import json
from itertools import permutations
from pathlib import Path
from random import Random
from typing import Any

import pytest

from replication.checker.findings import Verdict
from replication.checker.verdicts import NO_VALUES
from tests.support.history_text import check_text, error_message

VALID, VIOLATED = Verdict.VALID, Verdict.VIOLATED
Operation = tuple[dict[str, Any], dict[str, Any]]  # input and output


def in_turn(*operations: Operation) -> str:
    return "\n".join(
        json.dumps(
            {"ClientId": 0, "Input": given, "Call": 2 * at, "Output": output, "Return": 2 * at + 1}
        )
        for at, (given, output) in enumerate(operations)
    )


def put(value: Any, **output: Any) -> Operation:
    return {"Op": "put", "Key": "lamp", "Value": value}, output


def get(**output: Any) -> Operation:
    return {"Op": "get", "Key": "lamp"}, output


@pytest.mark.parametrize("extra", [{"Err": ""}, {"Revision": 2}, {"Found": True}, {"Data": 2}])
def test_the_value_is_found_by_its_name(extra: dict[str, Any], tmp_path: Path) -> None:
    for value, expected in ((2, VALID), (1, VIOLATED)):
        for output in ({"Value": value} | extra, extra | {"Value": value}):
            assert check_text(tmp_path, in_turn(put(1), put(2), get(**output))).verdict is expected


def test_other_fields_are_listed_or_can_be_named(tmp_path: Path) -> None:
    finding = check_text(tmp_path, in_turn(put(1), get(Value=1, Term=3, Key="lamp")))
    assert "ignored columns: Output.Term and Output.Key" in finding.coverage.notes
    text = in_turn(put(1), get(Colour=1, Term=3))
    assert "no column for the value that was read" in error_message(tmp_path, text)
    assert check_text(tmp_path, text, columns={"Output.Colour": "result"}).verdict is VALID
    assert check_text(tmp_path, in_turn(put(1), get(Colour=1))).verdict is VALID


@pytest.mark.parametrize("output", [{"unknown": True}, {"Err": "ErrWrongLeader"}])
def test_an_unknown_outcome_is_not_an_acknowledgement(
    output: dict[str, Any], tmp_path: Path
) -> None:
    finding = check_text(tmp_path, in_turn(put(1), put(2, **output), get(Value=1)))
    assert (finding.verdict, finding.coverage.by_outcome) == (VALID, {"ok": 2, "unknown": 1})


def test_a_map_can_be_a_value(tmp_path: Path) -> None:
    text = '{"op": "put", "value": {"a": 1, "b": 2}, "start": 1, "end": 2}\n'
    text += '{"op": "get", "result": {"a": A, "b": 2}, "start": 3, "end": 4}\n'
    assert check_text(tmp_path, text.replace("A", "1")).verdict is VALID
    assert check_text(tmp_path, text.replace("A", "3")).verdict is VIOLATED


def test_the_key_value_model_numbers_its_operations(tmp_path: Path) -> None:
    def history(last: str) -> str:
        steps = ((0, "", ""), (1, "a", ""), (2, "b", ""), (0, "", last))
        return in_turn(
            *(
                ({"Op": op, "Key": "k", "Value": value}, {"Value": read})
                for op, value, read in steps
            )
        )

    assert check_text(tmp_path, history("ab")).verdict is VALID
    assert check_text(tmp_path, history("a")).verdict is VIOLATED
    other_model = in_turn(({"Op": 2, "Old": 1, "New": 2}, {"Ok": True}))
    assert "--operation 2=OPERATION" in error_message(tmp_path, other_model)


def numbered(op: int, value: str = "", output: str = "", key: str = "k") -> Operation:
    return {"Op": op, "Key": key, "Value": value}, {"Value": output}


@pytest.mark.parametrize(
    "text",
    [
        in_turn(numbered(1, "pear", key="a"), numbered(0, output="pear", key="b")),
        in_turn(numbered(0, output="pear")),
        '{:process 1, :type :invoke, :f :get, :key "b", :value nil}\n'
        '{:process 1, :type :ok, :f :get, :key "b", :value "pear"}\n',
    ],
)
def test_the_keys_of_the_key_value_model_start_empty(text: str, tmp_path: Path) -> None:
    finding = check_text(tmp_path, text)
    assert finding.verdict is VIOLATED
    assert not any("--initial" in line for line in (finding.summary, *finding.coverage.notes))
    assert check_text(tmp_path, text, initial="unknown").verdict is VALID
    assert check_text(tmp_path, text.replace("pear", "")).reason == NO_VALUES


@pytest.mark.parametrize("operations", [{}, {"3": "append"}])
@pytest.mark.parametrize(("old", "expected"), [("ok", VALID), ("", VIOLATED), ("okb", VIOLATED)])
def test_the_old_value_that_an_append_returns_is_checked(
    old: str, expected: Verdict, operations: dict[str, str], tmp_path: Path
) -> None:
    text = in_turn(numbered(3, "ok"), numbered(3, "b", old))
    for last in ("", "\n" + in_turn(*[numbered(0, output="okb")] * 3).splitlines()[-1]):
        assert check_text(tmp_path, text + last, operations=operations).verdict is expected


def at(start: int, end: int | None, operation: Operation) -> str:
    given, output = operation
    return json.dumps({"Input": given, "Call": start, "Output": output, "Return": end}) + "\n"


def test_appends_that_no_read_can_return_are_not_permuted(tmp_path: Path) -> None:
    text = "".join(at(0, 1, numbered(2, letter)) for letter in "abcdefghij")
    text += at(2, 3, numbered(0, output="jihgfedcb"))
    assert check_text(tmp_path, text, steps=30_000).verdict is VIOLATED


@pytest.mark.long
def test_strings_get_the_verdict_of_brute_force(tmp_path: Path) -> None:
    def is_legal(order: Any) -> bool:
        text = ""
        for position, (start, _, op, value, output) in enumerate(order):
            is_late = any(end is not None and end < start for _, end, *_ in order[position:])
            if is_late or (op in (0, 3) and order[position][1] is not None and output != text):
                return False
            text = value if op == 1 else text + value
        return True

    verdicts = []
    for seed in range(300):
        rng, text, calls = Random(seed), "", []
        for now in range(5):
            op = rng.choice((0, 1, 2, 3, 3)) if now else 3
            value = rng.choice(("a", "b", "ab")) if op else ""
            output = (text if rng.random() < 0.8 else text[:-1]) if op in (0, 3) else ""
            end = now + rng.randrange(3) if not now or rng.random() < 0.85 else None
            calls.append((now - rng.randrange(3), end, op, value, output))
            text = value if op == 1 else text + value
        acknowledged = {call for call in calls if call[1] is not None}
        holds = any(
            sum(call in acknowledged for call in order) == sum(c in acknowledged for c in calls)
            and is_legal(order)
            for size in range(len(acknowledged), 6)
            for order in permutations(calls, size)
        )
        history = "".join(at(start, end, numbered(*rest)) for start, end, *rest in calls)
        verdicts.append(check_text(tmp_path, history).verdict)
        assert verdicts[-1] is (VALID if holds else VIOLATED), history
    assert min(map(verdicts.count, (VALID, VIOLATED))) > 30


def versioned(description: str) -> Operation:
    """Return the operation for "put VALUE VERSION ERROR" or "get VALUE VERSION ERROR"."""
    name, value, version, error = description.replace("''", "").split(" ")
    fields, zero = {"Value": value, "Version": int(version)}, {"Value": "", "Version": 0}
    given, output = (fields, zero) if name == "put" else (zero, fields)
    return {"Op": int(name == "put"), "Key": "k", **given}, {**output, "Err": error}


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ("get '' 0 ErrNoKey, put a 0 OK, put b 1 OK, get b 2 OK", VALID),
        ("put a 0 OK, put b 1 OK, get a 1 OK", VIOLATED),
        ("put a 0 OK, put a 1 OK, get a 1 OK", VIOLATED),
        ("put a 0 OK, put b 0 OK, get b 1 OK", VIOLATED),
        ("put a 0 OK, get '' 0 ErrNoKey", VIOLATED),
        ("put a 0 OK, put b 0 ErrVersion, get a 1 OK", VALID),
        ("put a 0 OK, put b 1 ErrVersion, get a 1 OK", VIOLATED),
        ("put a 0 OK, put b 0 ErrVersion, get b 2 OK", VIOLATED),
        ("put a 3 ErrNoKey, get '' 0 ErrNoKey", VALID),
        ("put a 0 ErrMaybe, put b 0 ErrMaybe, get a 1 OK", VALID),
        ("put a 0 ErrMaybe, put b 0 ErrMaybe, get a 1 OK, get b 1 OK", VIOLATED),
        ("put a 0 ErrMaybe, put c 1 OK, put b 0 ErrMaybe, get c 2 OK", VALID),
        ("put a 0 ErrMaybe, put b 0 ErrVersion, put c 1 OK, get c 2 OK", VALID),
    ],
)
def test_a_put_with_a_version_is_a_compare_and_set(
    steps: str, expected: Verdict, tmp_path: Path
) -> None:
    finding = check_text(tmp_path, in_turn(*map(versioned, steps.split(", "))))
    assert finding.verdict is expected
    assert not any(note.startswith("ignored") for note in finding.coverage.notes)


def test_versions_can_be_ignored(tmp_path: Path) -> None:
    text = in_turn(*map(versioned, ("put a 0 OK", "put b 0 OK", "get b 1 OK")))
    assert check_text(tmp_path, text, columns={"Input.Version": "ignore"}).verdict is VALID
