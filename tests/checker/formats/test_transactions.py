"""Parsing of transaction histories: one line per transaction, and the fast parser."""

from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.checker.formats.loader import parse_history
from replication.checker.formats.transactions import (
    calls_to_transactions,
    parse_simple_transactions,
)
from replication.cli import main

ONE_LINE_PER_TRANSACTION = """\
{"op": "txn", "client": 1, "start": 0.5, "end": 1.25, "value": [["append", 7, 1]]}
{"op": "txn", "client": 2, "start": 1.5, "end": 1.75, "value": [["r", 7, []]]}
{"op": "txn", "client": 2, "start": 1.85, "value": [["append", 7, 2], ["r", 7, null]]}
"""
PLAIN_EDN = """\
{:index 0, :type :invoke, :process 0, :f :txn, :value [[:append :x 1] [:r 2 nil]], :time 5}
{:index 1, :type :info, :process :nemesis, :f :start, :value nil, :time 6}
#jepsen.history.Op{:index 2, :type :invoke, :process 1, :f :txn, :value [[:r :x nil]], :time 6}
{:index 3, :type :ok, :process 0, :f :txn, :value [[:append :x 1] [:r 2 []]], :time 7}
{:index 4, :type :fail, :process 1, :f :txn, :value [[:r :x nil]], :time 8, :error "no leader"}
{:index 5, :type :invoke, :process 1, :f :txn, :value [[:r :x nil]], :time 9}
{:index 6, :type :ok, :process 1, :f :txn, :value [[:r :x [1]]], :time 10, :node {:name "n1"}}
{:index 7, :type :invoke, :process 2, :f :txn, :value [[:append :x 2]], :time 11}
{:index 8, :type :info, :process 2, :f :txn, :value [[:append :x 2]], :time 12, :error :timeout}
"""
JSON_LINES = """\
[{"type": "invoke", "f": "txn", "process": 0, "time": 1, "value": [["append", "x", 1]]},
{"type": "ok", "f": "txn", "process": 0, "time": 2, "value": [["append", "x", 1]]},
{"type": "invoke", "f": "txn", "process": 0, "time": 3, "value": [["r", "x", null]]},
{"type": "ok", "f": "txn", "process": 0, "time": 4, "value": [["r", "x", [1]]]}]
"""


def test_history_with_one_line_per_transaction_is_checked(tmp_path: Path) -> None:
    path = tmp_path / "history.jsonl"
    path.write_text(ONE_LINE_PER_TRANSACTION)
    output = CliRunner().invoke(main, ["check", str(path)]).output
    assert "T2 missed what T1 had written to list 7 before\n   checked: 3 trans" in output
    assert "T2 (process 2, line 2) read list 7 before T1 appended 1 to it." in output


@pytest.mark.parametrize("text", [PLAIN_EDN, JSON_LINES], ids=["EDN", "JSON"])
def test_fast_parser_matches_the_general_parser(text: str) -> None:
    quick = parse_simple_transactions(text, "history")
    assert quick is not None
    assert quick == calls_to_transactions(parse_history(text, "history"))


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (":time 9", ":time 4"),  # timestamps are out of order
        (":process 1, :f :txn, :value [[:r :x nil]], :time 9", ":process 0, :value 3, :time 9"),
        ("[:r :x [1]]", "[:r :x [true]]"),  # true must not be read as 1
        ("[:r :x [1]]", "\\n[:r :x [1]]"),
        ("[:append :x 2]", "[:add :x 2]"),
    ],
)
def test_fast_parser_leaves_unusual_files_to_the_general_parser(before: str, after: str) -> None:
    assert parse_simple_transactions(PLAIN_EDN.replace(before, after), "history") is None
