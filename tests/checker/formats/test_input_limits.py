"""Oversized histories are refused with their limit, and no row of a table is lost silently."""

import gzip
import io
from pathlib import Path

import pytest

from replication.checker.formats import sources
from replication.checker.formats.loader import check_file
from replication.errors import ConfigError
from tests.support.history_text import check_text, error_message

JSON_EVENT = '{"process":0,"type":"%s","f":"write","value":%s,"time":1}\n'
EDN_EVENT = "{:process 0, :type :%s, :f :write, :value %s, :time 1}\n"
TABLE = "key,op,value,start,end\na,read,7,0,1\n"
STALE_READ = "{0},write,1,0,1\n{0},write,2,2,3\n{0},read,1,4,5\n"


def write(event: str, value: str) -> str:
    """Return the events of a write of ``value``, and of a read that returns it."""
    events = event % ("invoke", value) + event % ("ok", value)
    return events + events.replace("write", "read")


@pytest.mark.parametrize("fast_path", [False, True])
@pytest.mark.parametrize("event", [JSON_EVENT, EDN_EVENT])
def test_nesting_is_limited(tmp_path: Path, event: str, fast_path: bool) -> None:
    def history(depth: int) -> str:  # the event is a level too
        return write(event, "[" * (depth - 1) + "1" + "]" * (depth - 1))

    assert check_text(tmp_path, history(100), fast_path=fast_path).verdict == "valid"
    for depth in (102, 900, 20_000):
        message = error_message(tmp_path, history(depth), fast_path=fast_path)
        assert message.startswith("history:1: ")
        assert message.endswith("values are nested more than 100 levels deep")


@pytest.mark.parametrize("depth", [102, 20_000])
def test_nesting_is_limited_in_native_histories_and_options(tmp_path: Path, depth: int) -> None:
    deep = "[" * depth + "]" * depth
    assert "100 levels" in error_message(tmp_path, f'{{"type":"header","x":{deep}}}')
    assert "100 levels" in error_message(tmp_path, write(EDN_EVENT, "1"), initial=deep)
    assert "100 levels" in error_message(tmp_path, deep)


@pytest.mark.parametrize("block_bytes", [1, 7, 64])
def test_a_line_is_limited_but_a_line_of_many_records_is_not(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, block_bytes: int
) -> None:
    monkeypatch.setattr(sources, "RECORD_BYTES_MAX", 100)
    monkeypatch.setattr(sources, "_BLOCK_BYTES", block_bytes)
    row = "k,write,{},0,1".format
    assert len(row("x" * 88)) == 100
    assert check_text(tmp_path, f"{TABLE}{row('x' * 88)}\n").verdict == "valid"
    message = error_message(tmp_path, f"{TABLE}{row('x' * 89)}\n")
    assert message == "history:3: the line is longer than the limit of 100 B"
    one_line = (write(JSON_EVENT, "1") * 5).strip().replace("\n", ",")
    assert check_text(tmp_path, f"[{one_line}]").verdict == "valid"


def test_decompressed_size_and_standard_input_are_limited(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    data = write(EDN_EVENT, "1").encode().ljust(1_000, b"\n")
    monkeypatch.setattr(sources, "UNPACKED_BYTES_MAX", 1_000)
    path = tmp_path / "history.gz"
    path.write_bytes(gzip.compress(data))
    assert check_file(path).verdict == "valid"
    path.write_bytes(gzip.compress(data) + gzip.compress(b"\n"))
    with pytest.raises(ConfigError, match="limit of 1000 B; decompress it first"):
        check_file(path)
    path.write_bytes(data + b"\n")
    assert check_file(path).verdict == "valid"
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(data + b"\n")))
    with pytest.raises(ConfigError, match="limit of 1000 B; save it to a file first"):
        check_file(Path("-"))


def test_a_cell_may_be_longer_than_the_default_of_the_csv_module(tmp_path: Path) -> None:
    text = f"{TABLE}k,write,{'x' * 200_000},0,1\n"
    assert check_text(tmp_path, text, fast_path=False).verdict == "valid"


@pytest.mark.parametrize("fast_path", [False, True])
@pytest.mark.parametrize(
    ("rows", "verdict", "note"),
    [
        (STALE_READ.format("#k"), "violated", "3 rows starting with # read as an operation"),
        (STALE_READ.format('"# k"'), "violated", None),
        (STALE_READ.format("# k"), "valid", "3 rows starting with # skipped as a comment"),
        (
            "#one,two,three\n",
            "valid",
            "1 row starting with # skipped as a comment, first in line 3",
        ),
        ('# a remark\n#a, b\n"# a, b, c",,,,\n', "valid", None),
    ],
)
def test_a_row_that_starts_with_a_hash_is_never_lost_silently(
    tmp_path: Path, rows: str, verdict: str, note: str | None, fast_path: bool
) -> None:
    finding = check_text(tmp_path, f"{TABLE}{rows}", fast_path=fast_path)
    assert finding.verdict == verdict
    assert ("starting with #" in str(finding)) == (note is not None)
    assert note is None or note in str(finding)


def test_a_hash_before_a_time_starts_a_comment(tmp_path: Path) -> None:
    finding = check_text(tmp_path, "start,end,op,value\n0,1,read,5\n#2,3,read,7\n")
    assert finding.verdict == "valid"
    assert "1 row starting with # skipped as a comment" in str(finding)


@pytest.mark.parametrize(
    ("rows", "message"),
    [
        ('0,1,write,"a\n2,3,read,b\n', "history:2: a quoted cell has no closing quote"),
        ('# a, "b\n2,3,read,"b"\n', "history:2: a quote in this comment is not closed"),
        ("0,1e999,write,1\n", "history:2: the end is out of range, expected less than 1e+30"),
    ],
)
def test_a_malformed_row_is_refused(tmp_path: Path, rows: str, message: str) -> None:
    assert error_message(tmp_path, f"start,end,op,value\n{rows}").startswith(message)


def test_times_beyond_64_bits_keep_their_order(tmp_path: Path) -> None:
    rows = "".join(
        f"k,{operation},{2**64 + start},{2**64 + start + 1}\n"
        for operation, start in (("write,1", 0), ("write,2", 2), ("read,1", 4))
    )
    assert check_text(tmp_path, TABLE + rows).verdict == "violated"


@pytest.mark.parametrize(
    "text",
    [
        "{:type :invoke, :f :txn, :value [[:r]]}",
        "{:type :invoke, :f :txn, :value 1.5}",
        EDN_EVENT % ("invoke", "[]") + "{:process 0, :type [1], :time 2}",
    ],
)
def test_a_malformed_transaction_is_refused(tmp_path: Path, text: str) -> None:
    assert error_message(tmp_path, text).startswith("history:")


@pytest.mark.parametrize("result", ["1e308", "9" * 400])
def test_a_counter_may_return_a_number_of_any_size(tmp_path: Path, result: str) -> None:
    text = f"op,value,start,end\nadd,0.5,0,1\nread,{result},2,3\n"
    assert check_text(tmp_path, text, model="counter", initial="0").verdict == "violated"
