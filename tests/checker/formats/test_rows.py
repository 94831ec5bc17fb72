"""Results, status words and error columns in tables with one row per operation."""

from pathlib import Path

import pytest

from replication.checker.findings import Verdict
from tests.support.history_text import check_text, error_message

VALID, VIOLATED, UNKNOWN = Verdict.VALID, Verdict.VIOLATED, Verdict.UNKNOWN


def in_turn(columns: str, *rows: str) -> str:
    """Return a table whose operations run one after the other."""
    timed = (f"{2 * number},{2 * number + 1},{row}" for number, row in enumerate(rows))
    return "\n".join([f"start,end,{columns}", *timed])


@pytest.mark.parametrize(
    ("rows", "expected"),
    [
        (("incr,,1", "incr,,2", "get,,2"), VALID),
        (("incr,,1", "incr,,1", "get,,2"), VIOLATED),
        (("incr,1,1", "incr,1,1"), VIOLATED),
        (("incr,,1", "incr,,2"), VALID),
        (("incr,5,5", "decr,2,3", "get,,3"), VALID),
        (("incr,5,5", "decr,2,7", "get,,3"), VIOLATED),
        (("incr,0.1,0.1", "incr,0.2,0.30000000000000004"), VALID),
        (("fetch-add,5,0", "fetch-add,2,5", "get,,7"), VALID),
        (("fetch-add,5,0", "fetch-add,2,0", "get,,7"), VIOLATED),
        (("incr,,1", "incr,,timeout", "incr,,3"), VALID),
        (("incr,,1", "incr,,timeout", "incr,,4"), VIOLATED),
        (("add,4,1", "add,5,1", 'get,,"[4, 5]"'), VALID),
    ],
)
def test_the_result_of_an_increment_is_checked(
    rows: tuple[str, ...], expected: Verdict, tmp_path: Path
) -> None:
    assert check_text(tmp_path, in_turn("op,value,result", *rows)).verdict is expected


def test_concurrent_increments_cannot_return_the_same_sum(tmp_path: Path) -> None:
    text = "client,op,result,start,end\na,incr,2,1,9\nb,incr,SUM,1,9\n"
    assert check_text(tmp_path, text.replace("SUM", "1")).verdict is VALID
    finding = check_text(tmp_path, text.replace("SUM", "2"), initial="0")
    assert finding.verdict is VIOLATED
    assert "added 1 and got 2" in finding.summary
    weaker = check_text(tmp_path, text.replace("SUM", "2") + "a,get,2,10,11", level="sequential")
    assert weaker.verdict is not VALID


def test_an_event_has_a_sum_only_if_it_does_not_repeat_the_amount(tmp_path: Path) -> None:
    text = "0 :invoke :add 2\n0 :ok :add 2\n0 :invoke :add 2\n0 :ok :add SUM\n"
    text += "0 :invoke :read nil\n0 :ok :read 4\n"
    verdicts = [check_text(tmp_path, text.replace("SUM", total)).verdict for total in "246"]
    assert verdicts == [VALID, VALID, VIOLATED]


@pytest.mark.parametrize(
    ("result", "read", "expected"),
    [
        ("true", 7, VALID),
        ("false", 7, VIOLATED),
        ("False", 7, VIOLATED),
        ("false", 5, VIOLATED),  # it must have succeeded
        ("1", 7, VALID),
        ("0", 7, VIOLATED),
        ("5", 7, VALID),  # the previous value
        ("6", 7, VIOLATED),
        ("7", 7, VALID),  # the new value
        ("timeout", 7, VALID),
        ("timeout", 5, VALID),
    ],
)
def test_the_result_of_a_compare_and_set_is_checked(
    result: str, read: int, expected: Verdict, tmp_path: Path
) -> None:
    for columns, swap in (
        ("op,value,result,expected", "cas,7,{},5"),
        ("op,value,result", 'cas,"[5, 7]",{}'),
    ):
        text = in_turn(columns, "write,5", swap.format(result), f"read,{read}")
        assert check_text(tmp_path, text).verdict is expected


def test_a_refused_compare_and_set_or_lock_changes_nothing(tmp_path: Path) -> None:
    text = in_turn("op,value,result,expected", "write,5", "cas,7,false,4", "read,5")
    assert check_text(tmp_path, text).verdict is VALID
    locks = in_turn("op,result", "lock,true", "unlock,", "lock,false", "unlock,")
    assert check_text(tmp_path, locks).verdict is VIOLATED


@pytest.mark.parametrize(
    ("rows", "expected"),
    [
        (("write,true,", "write,false,", "read,,false"), VALID),
        (("write,false,", "write,true,", "read,,false"), VIOLATED),
        (("write,true,", "read,,false"), VIOLATED),
        (("write,4,true", "read,4,true", "read,,false"), VALID),  # here it is a status
        (("write,4,ok", "write,5,ok", "read,5,ok"), VALID),
        (("write,4,ok", "write,5,ok", "read,4,ok"), VIOLATED),
        (("write,failed,failed", "read,,failed"), VALID),
    ],
)
def test_a_result_is_a_value_or_a_status_according_to_the_other_rows(
    rows: tuple[str, ...], expected: Verdict, tmp_path: Path
) -> None:
    assert check_text(tmp_path, in_turn("op,value,result", *rows)).verdict is expected


@pytest.mark.parametrize(
    ("column", "cell"),
    [("err", "<nil>"), ("err", "OK"), ("error", "None"), ("code", "0"), ("exit code", "0"),
     ("status", "1"), ("unknown", "false"), ("found", "true")],
)  # fmt: skip
def test_words_for_no_error_mean_acknowledged(column: str, cell: str, tmp_path: Path) -> None:
    rows = (f"{row},{cell}" for row in ("write,1", "write,2", "read,1"))
    finding = check_text(tmp_path, in_turn(f"op,value,{column}", *rows))
    assert (finding.verdict, finding.coverage.by_outcome) == (VIOLATED, {"ok": 3})


@pytest.mark.parametrize(
    ("column", "cell", "outcome"),
    [
        ("status", "NOT_FOUND", "fail"),
        ("status", "BAD_REQUEST", "fail"),
        ("status", "BATCHED_OK", "unknown"),
        ("status", "SERVICE_UNAVAILABLE", "unknown"),
        ("status", "-1", "unknown"),
        ("code", "1", "unknown"),
        ("code", "2", "unknown"),
        ("code", "4", "unknown"),
        ("code", "408", "unknown"),
        ("code", "409", "fail"),
        ("err", "aborted", "unknown"),
        ("timed out", "true", "unknown"),
    ],
)
def test_only_a_definite_failure_rules_out_a_write(
    column: str, cell: str, outcome: str, tmp_path: Path
) -> None:
    text = in_turn(f"op,value,{column}", "write,1,", f"write,2,{cell}", "read,2,")
    finding = check_text(tmp_path, text)
    assert finding.coverage.by_outcome == {"ok": 2, outcome: 1}
    assert finding.verdict is (VIOLATED if outcome == "fail" else VALID)


@pytest.mark.parametrize(
    ("column", "cell"),
    [("status", "NOT_FOUND"), ("result", "not found"), ("err", "ErrNoKey"), ("found", "false")],
)
def test_a_read_of_a_missing_key_returns_nothing(column: str, cell: str, tmp_path: Path) -> None:
    read, write = f"read,0,{cell}" if column != "result" else f"read,,{cell}", "write,1,"
    assert check_text(tmp_path, in_turn(f"op,value,{column}", read, write)).verdict is VALID
    finding = check_text(tmp_path, in_turn(f"op,value,{column}", write, read))
    assert finding.summary.startswith("a client read nothing (line 3), although")


def test_code_zero_among_http_codes_means_no_response(tmp_path: Path) -> None:
    text = in_turn("op,value,code", "write,1,200", "write,2,0", "read,1,200")
    assert check_text(tmp_path, text).verdict is VALID


def test_results_that_are_not_checked_are_named(tmp_path: Path) -> None:
    text = in_turn("op,value,result,shard", "write,1,17,a", "write,2,18,a", "read,,2,a")
    notes = check_text(tmp_path, text).coverage.notes
    assert {"ignored columns: shard", "ignored the result of 2 writes"} <= {*notes}
    message = error_message(tmp_path, in_turn("op,key,sum", "incr,a,1", "get,a,1"))
    assert message.startswith("history:3: no column for the value that was read (result)")


def test_a_completion_row_has_the_same_results_and_errors(tmp_path: Path) -> None:
    def verdict(*rows: str) -> Verdict:
        lines = ["client,event,op,expected,value,result,err,zone"]
        for row in rows:
            request = ",".join(row.split(",")[:3])
            lines += [f"a,call,{request},,,x", f"a,return,{row},x"]
        finding = check_text(tmp_path, "\n".join(lines))
        assert "ignored columns: zone" in finding.coverage.notes
        return finding.verdict

    assert verdict("put,,1,,", "put,,2,,timeout", "get,,,1,<nil>") is VALID
    assert verdict("put,,1,,", "cas,1,2,true,", "get,,,2,") is VALID
    assert verdict("put,,1,,", "cas,3,2,false,", "get,,,1,") is VALID
    assert verdict("put,,1,,", "cas,1,2,false,", "get,,,2,") is VIOLATED
    assert verdict("incr,,1,1,", "incr,,1,1,", "get,,,2,") is VIOLATED


def test_unanswered_reads_are_not_taken_for_transactions(tmp_path: Path) -> None:
    finding = check_text(tmp_path, "0 :invoke :read nil\n0 :info :read nil\n", initial="0")
    assert (finding.title, finding.verdict) == ("Linearizable as register", UNKNOWN)


def test_a_refused_compare_and_set_needs_both_values(tmp_path: Path) -> None:
    message = error_message(tmp_path, in_turn("op,value,result", "cas,7,false"))
    assert message == "history:2: the value of cas is 7, expected [from to]"


def test_a_fractional_sum_is_shown(tmp_path: Path) -> None:
    finding = check_text(tmp_path, in_turn("op,value,result", "incr,0.5,0.5", "incr,0.5,0.5"))
    assert finding.summary.startswith("a client added 0.5 and got 0.5 (line 3), when it held 0.5")
