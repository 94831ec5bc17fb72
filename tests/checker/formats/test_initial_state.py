"""The initial state of a history: assumed, given, or unknown."""

import json
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Any

import pytest

from replication.checker.findings import Finding
from replication.checker.formats.loader import check_file
from replication.checker.linearizability import search
from replication.errors import ConfigError
from tests.support.history_files import OK, Op, Step, as_csv, history_count, random_case
from tests.support.oracles.history_files import default_initial, holds, possible_initials

SUGGESTION = "; there is no violation with another initial state: --initial "


def in_turn(*rows: dict[str, Any]) -> str:
    """Return JSON Lines in which each operation ends before the next, unless it has own times."""
    return "\n".join(
        json.dumps({"client": at, "start": 10 * at, "end": 10 * at + 5, **row})
        for at, row in enumerate(rows)
    )


def op(name: str, value: Any = None, key: str = "k", **fields: Any) -> dict[str, Any]:
    return {"op": name, "key": key, "value": value, **fields}


def txn(*steps: tuple[str, str, Any], **fields: Any) -> dict[str, Any]:
    return {"op": "txn", "value": steps, **fields}


def check(tmp_path: Path, text: str, **options: Any) -> Finding:
    (tmp_path / "history").write_text(text)
    return check_file(tmp_path / "history", **options)


@pytest.mark.parametrize(
    ("text", "option"),
    [
        (in_turn(txn(("append", "a", 4)), txn(("r", "a", [4]), ("r", "b", [4]))), '{"b": [4]}'),
        (in_turn(txn(("append", "a", 4)), txn(("r", "a", [8, 4]))), '{"a": [8]}'),
        (in_turn(txn(("w", "a", 4)), txn(("r", "b", 4))), '{"b": 4}'),
        (in_turn(txn(("r", "b", 4))), '{"b": 4}'),
        (in_turn(txn(("w", "a", 4)), txn(("w", "a", 4)), txn(("r", "b", 5))), '{"b": 5}'),
    ],
)
def test_transactions_start_empty(text: str, option: str, tmp_path: Path) -> None:
    for initial, level in ((None, None), ("{}", None), (None, "read-uncommitted")):
        finding = check(tmp_path, text, initial=initial, level=level)
        assert finding.verdict == "violated"
        assert finding.summary.endswith(f"which no transaction wrote{SUGGESTION}'{option}'")
    assert check(tmp_path, text, initial=option).verdict == "valid"
    finding = check(tmp_path, text, initial="unknown")
    assert finding.verdict == "valid"
    assert finding.summary.endswith("is assumed to be the initial value")


def test_an_unknown_initial_value_may_be_written_again_by_a_transaction(tmp_path: Path) -> None:
    text = in_turn(txn(("r", "a", 6)), txn(("w", "a", 7)), txn(("w", "a", 6)))
    assert check(tmp_path, text).summary.endswith(f"{SUGGESTION}unknown")
    assert check(tmp_path, text, initial="unknown").verdict == "valid"
    assert check(tmp_path, text, initial='{"a": 6}').verdict == "valid"


def test_an_unknown_initial_state_suits_the_level(tmp_path: Path) -> None:
    aborted = txn(("append", "a", 6), status="aborted")
    text = in_turn(aborted, txn(("r", "a", [5, 6])), txn(("r", "a", [5])))
    assert check(tmp_path, text, initial="unknown", level="read-uncommitted").verdict == "valid"
    assert check(tmp_path, text, initial="unknown", level="read-committed").verdict == "violated"
    text = in_turn(txn(("w", "a", 6)), txn(("w", "a", None)), txn(("r", "a", 6)))
    assert check(tmp_path, text, initial="unknown", level="serializable").verdict == "valid"


@pytest.mark.parametrize("initial", [None, "unknown", "{}", '{"a": 5, "b": 5}'])
def test_no_initial_state_hides_a_lost_write(initial: str | None, tmp_path: Path) -> None:
    text = in_turn(txn(("w", "a", 6), ("w", "b", 6)), txn(("r", "a", None), ("r", "b", 6)))
    finding = check(tmp_path, text, initial=initial)
    assert finding.verdict == "violated"
    assert SUGGESTION not in finding.summary
    text = in_turn(op("write", 6, "a"), op("read", None, "a"), op("read", 6, "a"))
    assert check(tmp_path, text, initial=initial).verdict == "violated"


def test_nil_reads_are_ignored_only_on_request(tmp_path: Path) -> None:
    text = in_turn(op("write", 6), op("read"), op("read", 6))
    assert "--ignore-nil-reads" in check(tmp_path, text, initial="0").coverage.notes[-1]
    finding = check(tmp_path, text, initial="0", ignore_nil_reads=True)
    assert (finding.verdict, finding.coverage.notes[-1]) == ("valid", "1 read of nil ignored")
    with pytest.raises(ConfigError, match="does not apply to transactions"):
        check(tmp_path, in_turn(txn(("r", "a", None))), ignore_nil_reads=True)


@pytest.mark.parametrize(
    ("rows", "value"),
    [
        ([op("read", 4), op("write", 8), op("write", 4)], "4"),
        ([op("cas", 8, expected=4), op("read", 8)], "4"),
        ([op("write", 8, status="aborted"), op("read", 4)], "4"),
        ([op("read", 40), op("add", 2), op("read", 42)], "40"),
        ([op("read", [4]), op("add", 2), op("read", [2, 4])], "[4]"),
        ([op("read", [4]), op("append", 4), op("read", [4, 4])], "[4]"),
    ],
)
def test_a_value_read_before_any_write_is_the_initial_value(
    rows: list[dict[str, Any]], value: str, tmp_path: Path
) -> None:
    for initial in (None, "unknown"):
        finding = check(tmp_path, in_turn(*rows), initial=initial)
        assert finding.verdict == "valid"
        assert finding.summary.endswith(f'; {value} in "k" is assumed to be the initial value')
    assert check(tmp_path, in_turn(*rows)).coverage.notes[-1].endswith("add --initial '{}'")
    finding = check(tmp_path, in_turn(*rows), initial="{}")
    assert finding.verdict == "violated"
    assert SUGGESTION in finding.summary


def test_a_value_read_during_the_first_write_is_not_assumed(tmp_path: Path) -> None:
    rows = [op("write", 8, end=18), op("read", 4), op("write", 4)]
    finding = check(tmp_path, in_turn(*rows))
    assert (finding.verdict, finding.summary.partition(SUGGESTION)[2]) == ("violated", "4")
    assert check(tmp_path, in_turn(*rows), initial="unknown").verdict == "valid"


@pytest.mark.parametrize("fast_path", [False, True])
def test_a_read_during_the_first_compare_and_set_keeps_its_initial_value(
    fast_path: bool, tmp_path: Path
) -> None:
    rows = [op("cas", 8, expected=4, end=28), op("read", 4), op("read", 8, start=30, end=35)]
    assert check(tmp_path, in_turn(*rows), fast_path=fast_path).verdict == "valid"
    rows.append(op("write", 8, start=20, end=25))
    assert check(tmp_path, in_turn(*rows), fast_path=fast_path).verdict == "violated"


def test_a_counter_read_without_a_result_does_not_hide_the_initial_value(tmp_path: Path) -> None:
    text = in_turn(op("read"), op("read", 40), op("add", 2), op("read", 42))
    assert check(tmp_path, text).verdict == "valid"


@pytest.mark.long
def test_a_correct_read_never_turns_a_pass_into_a_failure(tmp_path: Path) -> None:
    tried = 0
    for seed in range(history_count(400)):
        rng = Random(seed)
        kind = rng.choice(("register", "cas-register", "cas-register", "counter", "set", "append"))
        case = random_case(rng, kind)
        if check(tmp_path, as_csv(case)).verdict != "valid":
            continue
        other = rng.choice(case.ops[:2])
        key, start = other.steps[0].key, rng.randint(other.start - 1, other.end)
        results = {state[key] for state in possible_initials(case)}
        results |= {one.steps[0].value for one in case.ops if kind.endswith("register")}
        for result in results:
            read = Op(9, start, start + rng.randint(0, 2), OK, [Step("read", key, result)])
            longer = replace(case, ops=[*case.ops, read])
            if holds(longer, "linearizable", default_initial(case)):
                tried += 1
                assert check(tmp_path, as_csv(longer)).verdict != "violated", longer
    assert tried > 100


@pytest.mark.long
@pytest.mark.parametrize("fast_path", [False, True])
@pytest.mark.parametrize(
    ("name", "result"), [("write", 4), ("add", [4]), ("append", [3, 4])], ids=str
)
def test_a_value_written_to_another_key_is_not_assumed(
    name: str, result: Any, fast_path: bool, tmp_path: Path
) -> None:
    text = in_turn(*(op(name, value, "a") for value in range(30, 3, -1)), op("read", result, "b"))
    finding = check(tmp_path, text, fast_path=fast_path)
    assert finding.verdict == "unknown"
    option = finding.reason.rpartition("--initial ")[2].strip("'")
    assert json.loads(option) == {"b": result}
    for initial, verdict in ((option, "valid"), ("unknown", "valid"), ("{}", "violated")):
        assert check(tmp_path, text, initial=initial, fast_path=fast_path).verdict == verdict


@pytest.mark.parametrize(
    ("read", "write", "is_elle"), [("r", "w", True), ("read", "write", False)], ids=str
)
@pytest.mark.parametrize("time", ["", ":time 1"], ids=["general", "fast"])
def test_no_other_initial_state_is_suggested_for_elle(
    read: str, write: str, is_elle: bool, time: str, tmp_path: Path
) -> None:
    text = "".join(
        f"{{:type :{kind} :f :txn :process 0 :value [[:{read} 5 {seen}] [:{write} 5 2]] {time}}}\n"
        for kind, seen in (("invoke", "nil"), ("ok", 2))
    )
    finding = check(tmp_path, text)
    assert (finding.verdict, SUGGESTION in finding.summary) == ("violated", not is_elle)
    assert check(tmp_path, text, initial="unknown").verdict == "valid"


@pytest.mark.parametrize("is_transactional", [False, True])
def test_the_search_for_advice_is_bounded_by_the_work_for_the_verdict(
    is_transactional: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    allowed: list[int] = []

    def record(steps: Any, model: Any, budget: search.Budget) -> search.SearchResult:
        allowed.append(budget.steps)
        budget.steps = 0
        return search.SearchResult(search.Verdict.UNKNOWN)

    monkeypatch.setattr(search, "search", record)
    rows = [op("write", 8, end=18), op("read", 4), op("write", 8), op("read", 8)]
    if is_transactional:
        rows = [txn(("r", "a", 6)), txn(("w", "a", 6), ("w", "b", 6))]
    assert check(tmp_path, in_turn(*rows)).verdict == "violated"
    assert 0 < sum(allowed) <= 20_000


def test_a_violation_that_no_initial_value_explains_is_named(tmp_path: Path) -> None:
    rows = [op("write", 8, end=18), op("read", 4), op("write", 9), op("read", 8)]
    finding = check(tmp_path, in_turn(*rows))
    assert SUGGESTION not in finding.summary
    assert finding.coverage.notes[-1].startswith(
        "with --initial unknown, this violation remains: process 3 read 8"
    )


@pytest.mark.parametrize("result", [[6], [6, 5]])
def test_a_list_must_begin_with_its_initial_elements(result: list[int], tmp_path: Path) -> None:
    finding = check(tmp_path, in_turn(op("append", 6), op("read", result)), initial="[5]")
    assert finding.verdict == "violated"
    assert "although the initial list was [5]" in finding.summary


def test_a_lock_may_be_held_at_first(tmp_path: Path) -> None:
    text = in_turn(op("release"), op("acquire"))
    assert check(tmp_path, text).summary.endswith(f"{SUGGESTION}true")
    assert check(tmp_path, text, initial="unknown").verdict == "valid"


def test_too_many_possible_initial_values_make_the_verdict_unknown(tmp_path: Path) -> None:
    rows = [op("add", 4**power, start=0, end=None) for power in range(1, 13)]
    text = in_turn(*rows, op("read", 1), op("read", 0))
    finding = check(tmp_path, text, initial="unknown")
    assert finding.verdict == "unknown"
    assert finding.reason.endswith("give the value with --initial")


@pytest.mark.parametrize("row", [op("read", 4), txn(("r", "k", 4))])
def test_unused_keys_of_the_initial_state_are_named(row: dict[str, Any], tmp_path: Path) -> None:
    finding = check(tmp_path, in_turn(row), initial='{"k": 4, "other": 1}')
    assert finding.verdict == "valid"
    assert finding.coverage.notes[-1] == '--initial names keys that no operation uses: "other"'


def test_a_list_needs_a_list_as_its_initial_value(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match='--initial has 3 for "a", expected a list'):
        check(tmp_path, in_turn(txn(("append", "a", 4))), initial='{"a": 3}')


def test_unanswered_reads_are_not_taken_for_transactions(tmp_path: Path) -> None:
    finding = check(tmp_path, in_turn(op("read", end=None), op("read", end=None)), initial="0")
    assert (finding.title, finding.verdict) == ("Linearizable as register", "unknown")


@pytest.mark.parametrize(("seen", "verdict"), [(None, "valid"), (4, "violated")])
def test_plain_operations_and_deletes_mix_with_transactions(
    seen: int | None, verdict: str, tmp_path: Path
) -> None:
    text = in_turn(op("write", 4), txn(("r", "k", 4)), op("delete"), txn(("r", "k", seen)))
    default = check(tmp_path, text)
    assert default.verdict == verdict
    assert check(tmp_path, text, level="strict-serializable") == default
    weaker = check(tmp_path, text, level="read-committed")
    assert weaker.verdict == ("valid" if verdict == "valid" else "unknown")
