"""Real-world histories: every supported format, and ambiguous input."""

import gzip
import json
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from replication.checker.findings import Finding, Verdict
from replication.checker.formats.loader import check_file
from replication.checker.linearizability.models import MODELS
from replication.cli import main
from replication.errors import ConfigError
from tests.support.paths import ROOT

VALID, VIOLATED, UNKNOWN = Verdict.VALID, Verdict.VIOLATED, Verdict.UNKNOWN


def events(*descriptions: str, process: object = 0) -> str:
    """Return EDN of events like "invoke write 1"."""
    lines = []
    for description in descriptions:
        kind, name, value = description.split(" ", 2)
        lines.append(f"{{:process {process} :type :{kind} :f :{name} :value {value}}}\n")
    return "".join(lines)


def completed(name: str, value: object, result: object = None) -> str:
    ended = value if result is None else result
    return events(f"invoke {name} {value}", f"ok {name} {ended}")


def check_text(
    folder: Path, text: str, name: str = "history.edn", **options: str | None
) -> Finding:
    path = folder / name
    path.write_text(text, encoding="utf-8")
    return check_file(path, **options)  # type: ignore[arg-type]


def error_message(folder: Path, text: str, name: str = "history.edn", **options: str | None) -> str:
    with pytest.raises(ConfigError) as raised:
        check_text(folder, text, name, **options)
    return raised.value.problems[0].replace(f"{folder}/", "")


HISTORIES = {  # kind: (a valid history, an invalid one, the matching models)
    "register": (
        completed("write", 1) + completed("read", "nil", 1),
        completed("write", 1) + completed("read", "nil", 2),
        {"register", "cas-register"},
    ),
    "cas-register": (
        completed("write", 1) + completed("cas", "[1 2]"),
        completed("write", 1) + completed("cas", "[2 3]"),
        {"cas-register"},
    ),
    "counter": (
        completed("add", 1) + completed("read", "nil", 1),
        completed("add", 1) + completed("read", "nil", 2),
        {"counter"},
    ),
    "append": (
        completed("append", 1) + completed("read", "nil", "[1]"),
        completed("append", 1) + completed("read", "nil", "[]"),
        {"append"},
    ),
    "set": (
        completed("add", 1) + completed("read", "nil", "#{1}"),
        completed("add", 1) + completed("read", "nil", "#{}"),
        {"set"},
    ),
    "queue": (
        completed("enqueue", 1) + completed("dequeue", "nil", 1) + completed("drain", "nil", "[]"),
        completed("enqueue", 1) + completed("dequeue", "nil", 1) + completed("drain", "nil", "[1]"),
        {"queue", "fifo-queue"},
    ),
    "mutex": (
        completed("acquire", "nil") + completed("release", "nil"),
        completed("acquire", "nil") * 2,
        {"mutex"},
    ),
    "multi-register": (
        completed("txn", "[[:w 1 2]]") + completed("txn", "[[:r 1 nil]]", "[[:r 1 2]]"),
        completed("txn", "[[:w 1 2]]") + completed("txn", "[[:r 1 nil]]", "[[:r 1 3]]"),
        {"multi-register"},
    ),
}


@pytest.mark.parametrize("kind", HISTORIES)
def test_a_mismatched_model_is_rejected_and_a_matching_one_suggested(
    kind: str, tmp_path: Path
) -> None:
    right, wrong, fitting = HISTORIES[kind]
    assert check_text(tmp_path, right).verdict is VALID
    assert check_text(tmp_path, wrong).verdict is VIOLATED
    for model in MODELS:
        if model in fitting:
            assert check_text(tmp_path, right, model=model).verdict is VALID
            assert check_text(tmp_path, wrong, model=model).verdict is VIOLATED
        else:
            message = error_message(tmp_path, wrong, model=model)
            assert f"--model {model} does not support them; use --model {kind}" in message


def test_every_process_is_checked_except_the_nemesis(tmp_path: Path) -> None:
    text = events("invoke write 1", "ok write 1", process='"1f"')
    text += events("info cut nil", process=":nemesis")
    text += events("invoke read nil", "ok read 2", process='"client-1"')
    finding = check_text(tmp_path, text)
    assert finding.verdict is VIOLATED
    assert finding.summary == "process client-1 read 2 (lines 4, 5), which was never written"
    assert "1 nemesis event ignored" in finding.coverage.notes


def test_multi_key_operations_are_recognized_by_their_values(tmp_path: Path) -> None:
    text = completed("write", "[[:w 1 5]]")
    text += completed("read", "[[:r 1 nil] [:r 2 nil]]", "[[:r 1 VALUE] [:r 2 nil]]")
    assert check_text(tmp_path, text.replace("VALUE", "5")).verdict is VALID
    assert check_text(tmp_path, text.replace("VALUE", "nil")).verdict is VIOLATED
    finding = check_text(
        tmp_path, completed("write", 1) + completed("write", 2) + completed("read", "nil", "#{1 2}")
    )
    assert (finding.title, finding.verdict) == ("Linearizable as set", VALID)


TIMED = "{{:process {} :time {} :type :{} :f :{} :value {}}}\n"
LOGS_OF_TWO = "".join(
    TIMED.format(*event)
    for event in (
        (0, 10, "invoke", "write", 1),
        (0, 20, "ok", "write", 1),
        (0, 50, "invoke", "write", 2),
        (0, 60, "ok", "write", 2),
        (1, 30, "invoke", "read", "nil"),
        (1, 40, "ok", "read", 1),
    )
)


def test_merged_logs_are_ordered_by_timestamp(tmp_path: Path) -> None:
    finding = check_text(tmp_path, LOGS_OF_TWO)
    assert finding.verdict is VALID
    note = "timestamps decrease at line 5, so events are ordered by timestamp"
    assert note in finding.coverage.notes
    newest_first = "".join(reversed(LOGS_OF_TWO.splitlines(keepends=True)))
    assert check_text(tmp_path, newest_first).verdict is VALID
    late = LOGS_OF_TWO.replace(":time 30", ":time 70").replace(":time 40", ":time 80")
    assert check_text(tmp_path, late).verdict is VIOLATED
    message = error_message(tmp_path, LOGS_OF_TWO.replace(":time 20 ", ""))
    assert message.startswith("history.edn:5: the timestamp decreases, and line 2 has no time")


def test_impossible_reads_are_found_without_a_search(tmp_path: Path) -> None:
    lost = "".join(
        events(f"invoke append {number}", f"info append {number}", process=number)
        for number in range(30)
    )
    finding = check_text(tmp_path, lost + completed("read", "nil", "[77]"), steps=1)  # type: ignore[arg-type]
    assert finding.summary.startswith("process 0 read 77 (lines 61, 62), which was never added; ")
    added = lost.replace("append", "add")
    finding = check_text(tmp_path, added + completed("read", "nil", 999), steps=1)  # type: ignore[arg-type]
    assert finding.verdict is VIOLATED
    assert "the additions invoked by then allow at most 435" in finding.summary


def test_the_initial_value_must_match_the_model(tmp_path: Path) -> None:
    text = completed("txn", "[[:r 4 nil]]", "[[:r 4 2]]")
    assert check_text(tmp_path, text, initial='{"4": 2}').verdict is VALID
    assert check_text(tmp_path, text, initial='{"4": 3}').verdict is VIOLATED
    assert "--initial is 5, expected a map" in error_message(tmp_path, text, initial="5")
    by_key = completed("write", "[7 1]") + completed("read", "[4 nil]", "[4 2]")
    assert check_text(tmp_path, by_key, initial='{"4": 2}').verdict is VALID
    counts = completed("add", 0.1) + completed("add", 0.2) + completed("read", "nil", 0.3)
    assert check_text(tmp_path, counts).verdict is VALID
    assert check_text(tmp_path, counts, initial="0.1").verdict is VIOLATED
    assert "expected a number" in error_message(tmp_path, counts, initial='"a"')


def test_a_history_without_reads_is_unknown(tmp_path: Path) -> None:
    finding = check_text(tmp_path, completed("add", '"a"'))
    assert (finding.title, finding.verdict) == ("Linearizable as set", UNKNOWN)
    assert finding.reason.startswith("no read completed")


@pytest.mark.parametrize(
    ("written", "read", "expected"),
    [("true", 1, VIOLATED), (":a", '"a"', VIOLATED), ("##NaN", "##NaN", VALID), ("1", "1", VALID)],
)
def test_values_are_equal_only_if_type_and_value_match(
    written: str, read: object, expected: Verdict, tmp_path: Path
) -> None:
    text = (
        "; INFO jepsen.util - 0 :ok :read\n"
        + completed("write", written)
        + completed("read", "nil", read)
    )
    assert check_text(tmp_path, text).verdict is expected


def test_a_read_of_a_failed_write_names_it(tmp_path: Path) -> None:
    text = events("invoke write 1", "fail write 1") + completed("read", "nil", 1)
    message = "process 0 read 1 (lines 3, 4), whose write had failed (lines 1, 2); "
    assert check_text(tmp_path, text).summary.startswith(message)


# One history in every form; its last read is stale if it returns 1.

COLUMNS = ("client", "op", "key", "value", "start", "end")
STAMP = "2026-01-31 10:00:00,001{GMT}\tINFO\t[jepsen worker 3] jepsen."


def forms(last: int) -> dict[str, str]:
    operations = [("write", 1, 1), ("write", 2, 2), ("read", None, last)]
    records = [
        (kind, name, asked if kind == "invoke" else answered)
        for name, asked, answered in operations
        for kind in ("invoke", "ok")
    ]
    edn = "".join(
        f"{{:process 3, :type :{kind}, :f :{name}, :value [7 {value or 'nil'}]}}\n"
        for kind, name, value in records
    )
    text = [f"3\t:{kind}\t:{name}\t[7 {value or 'nil'}]\n" for kind, name, value in records]
    objects = [
        {"process": 3, "type": kind, "f": name, "value": [7, value]}
        for kind, name, value in records
    ]
    rows = [
        (3, name, 7, answered, 10 * number, 10 * number + 5)
        for number, (name, _, answered) in enumerate(operations)
    ]
    table = "\n".join(",".join(map(str, row)) for row in [COLUMNS, *rows])
    return {
        "history.edn": edn,
        "vector.edn": f"[{edn}]",
        "history.txt": "".join(text),
        "jepsen.log": f"{STAMP}core: Running\n" + "".join(f"{STAMP}util: {item}" for item in text),
        "array.json": json.dumps(objects),
        "lines.jsonl": "\n".join(map(json.dumps, objects)),
        "jq.json": "\n".join(json.dumps(item, indent=2) for item in objects),
        "operations.jsonl": "\n".join(
            json.dumps(dict(zip(COLUMNS, row, strict=True))) for row in rows
        ),
        "operations.csv": table,
        "semicolons.csv": table.replace(",", ";"),
        "tabs.tsv": table.replace(",", "\t"),
        "marked.csv": "\ufeff" + table,
        "titled.csv": "Run of Monday\n\n" + table.replace("\n", "\r\n") + "\r\n\r\n",
        "spelled.csv": "Thread ID,Action,Object,Arg,Invoked,Returned" + table[table.index("\n") :],
    }


STALE, FRESH = forms(1), forms(2)


@pytest.mark.long
@pytest.mark.parametrize("name", STALE)
def test_every_format_is_read(name: str, tmp_path: Path) -> None:
    assert check_text(tmp_path, FRESH[name], name).verdict is VALID
    finding = check_text(tmp_path, STALE[name], name)
    assert finding.summary.startswith("process 3 read 1 from 7 (line")
    assert "although process 3 had written 2 to 7 (line" in finding.summary
    packed = tmp_path / f"{name}.gz"
    packed.write_bytes(gzip.compress(STALE[name].encode()))
    assert check_file(packed).summary == finding.summary


@pytest.mark.long
def test_a_jepsen_directory_and_standard_input_are_read(tmp_path: Path) -> None:
    folder = tmp_path / "store"
    folder.mkdir()
    (folder / "history.txt").write_text(STALE["history.txt"])
    (folder / "jepsen.log").write_text("not this one")
    assert check_file(folder).verdict is VIOLATED
    command = [sys.executable, "-m", "replication", "check"]
    result = subprocess.run(
        [*command, "-"], input=STALE["operations.csv"].encode("utf-8-sig"), capture_output=True
    )
    assert result.returncode == 1, result.stderr
    assert b"process 3 read 1 from 7 (line 4), although" in result.stdout
    plain = {"PYTHONIOENCODING": "latin-1", "PYTHONPATH": str(ROOT)}
    result = subprocess.run([*command, str(folder)], env=plain, capture_output=True)
    assert result.stdout.startswith(b"x FAIL  Linearizable as register"), result.stderr


def test_a_missing_file_or_history_is_reported(tmp_path: Path) -> None:
    for target, message in (
        (tmp_path / "none.csv", "there is no file"),
        (tmp_path, "has no history: expected one of history.jsonl"),
    ):
        result = CliRunner().invoke(main, ["check", str(target)])
        assert (result.exit_code, message in result.output) == (2, True), result.output


def test_deletes_and_a_compare_and_set_with_its_key(tmp_path: Path) -> None:
    text = (
        completed("write", '["k" "a"]')
        + completed("cas", '["k" "a" "b"]')
        + completed("delete", '["k"]')
    )
    assert check_text(tmp_path, text + completed("read", '["k" nil]')).verdict is VALID
    assert (
        check_text(tmp_path, text + completed("read", '["k" nil]', '["k" "b"]')).verdict is VIOLATED
    )
    assert check_text(tmp_path, text + completed("cas", '["k" "b" "c"]')).verdict is VIOLATED


@pytest.mark.long
@pytest.mark.parametrize(
    ("text", "message"),
    [
        ('[{"a":' + "[" * 20_000, "h:1: column 2: values are nested more than 100 levels deep"),
        ('[{"a":' + "[" * 100, "h:1: column 2: values are nested more than 100 levels deep"),
        ("#_ " * 100_000 + "1", "h:1: column 1: unexpected end of file after this"),
        (" \n", "h: the file is empty, expected a history"),
        ("[" * 10_000, "h:1: column 101: values are nested more than 100 levels deep"),
        (
            "client,op,start\n1,read,2\n",
            "h:1: no column for the end time (end), expected columns",
        ),
        ("op,start,end\nread,2,1\n", "h:2: the end time is before the start time"),
        ("op,start,end\nwrite,2,31/01/2026\n", "h:2: '31/01/2026' is an invalid or ambiguous time"),
        (
            "op,start,end\nwrite,1,2026-01-31 10:00:00\n",
            "h:2: the time is a date, but others are a num",
        ),
        ("op,start,latency_ms\nwrite,1,2\n", "h:2: start and duration may be in different units"),
        (
            "op,start,end,ok\nwrite,1,2,perhaps\n",
            'h:2: the outcome is "perhaps", expected ok, fail',
        ),
        ("op,start,end\nfrobnicate,1,2\n", 'h:2: the operation is "frobnicate", expected one of'),
    ],
)
def test_unreadable_input_is_reported_with_location_and_reason(
    text: str, message: str, tmp_path: Path
) -> None:
    assert error_message(tmp_path, text, "h").startswith(message)


def test_numbers_too_long_for_python_remain_distinct_values(tmp_path: Path) -> None:
    long, other = "9" * 10_000, "9" * 9_999 + "8"
    for read, expected in ((long, VALID), (other, VIOLATED)):
        text = completed("write", long) + completed("read", "nil", read)
        assert check_text(tmp_path, text).verdict is expected
        lines = text.replace("{:process 0 :type :", '{"process": 0, "type": "')
        lines = lines.replace(" :f :", '", "f": "').replace(" :value ", '", "value": ')
        assert check_text(tmp_path, lines.replace("nil", "null")).verdict is expected


def test_the_initial_value_of_a_register_is_inferred_from_the_first_read(tmp_path: Path) -> None:
    text = completed("read", "nil", 0) + completed("write", 1)
    finding = check_text(tmp_path, text)
    assert finding.verdict is VALID
    assert finding.summary.endswith("; 0 is assumed to be the initial value")
    assert check_text(tmp_path, text, initial="null").verdict is VIOLATED
    assert check_text(tmp_path, text + completed("read", "nil", 0)).verdict is VIOLATED
    late = completed("write", 1) + completed("read", "nil", 7)
    assert check_text(tmp_path, late).verdict is VIOLATED


def test_many_concurrent_appends_need_no_search(tmp_path: Path) -> None:
    rows = [f"{client},append,{client},0,100" for client in range(98)]
    rows += ['r,read,"[3, 1, 2]",1,50', f'r,read,"{[3, 1, 2, *range(4, 90)]}",60,110']
    text = "client,op,value,start,end\n" + "\n".join(rows)
    assert check_text(tmp_path, text, steps=1).verdict is VALID  # type: ignore[arg-type]
    late = text.replace("60,110", "160,210")
    finding = check_text(tmp_path, late, steps=1)  # type: ignore[arg-type]
    assert finding.verdict is VIOLATED
    assert "without 0, although process 0 had appended 0 (line 2) before that" in finding.summary


MANUAL = (ROOT / "docs/add-ons/histories.md").read_text(encoding="utf-8")


def test_the_loggers_in_the_manual_write_valid_histories(tmp_path: Path) -> None:
    python, shell = (
        re.search(rf"```{language}\n(.*?)```", MANUAL, re.DOTALL)[1]  # type: ignore[index]
        for language in ("python", "sh")
    )
    path = tmp_path / "operations.csv"
    stored: dict[str, int] = {}
    names: dict[str, Any] = {}
    exec(python, names)
    with path.open("w") as log:
        log.write("client,op,key,value,start,end\n")
        names["logged"](log, 1, "write", "x", 5, lambda: stored.update(x=5))
        names["logged"](log, 2, "read", "x", None, lambda: stored["x"])
        with pytest.raises(KeyError):
            names["logged"](log, 2, "write", "x", 6, lambda: stored["y"])
    assert check_file(path).verdict is VALID
    used = 'logged 3 write x 7 true; logged 3 read x "" echo 8; logged 3 write x 9 false'
    subprocess.run(["bash", "-c", f"{shell}\n{used}"], cwd=tmp_path, check=True)
    finding = check_file(path)
    assert finding.summary.startswith('process 3 read 8 from "x" (line 6), which was never written')
    assert finding.coverage.by_outcome == {"ok": 4, "unknown": 2}


def test_keys_may_have_unknown_initial_values(tmp_path: Path) -> None:
    text = completed("read", '["a" nil]', '["a" "old"]') + completed("write", '["a" "new"]')
    text += completed("read", '["b" nil]', '["b" "older"]')
    finding = check_text(tmp_path, text)
    assert finding.verdict is VALID
    assert finding.summary.endswith(
        '"old" in "a" and "older" in "b" are assumed to be the initial values'
    )
    assert check_text(tmp_path, text, initial="unknown").verdict is VALID
    again = text + completed("read", '["a" nil]', '["a" "old"]')
    assert check_text(tmp_path, again, initial="unknown").verdict is VIOLATED


def test_logs_of_all_jepsen_versions_are_read(tmp_path: Path) -> None:
    for before in (
        "2026-01-31 10:00:00,001{GMT}\tINFO\t[jepsen worker 3] jepsen.util: ",
        "INFO [2026-01-31 10:00:00,001] jepsen worker 3 - jepsen.util ",
        "INFO  jepsen.util - ",
        "",
    ):
        text = STALE["history.txt"].replace("3\t", f"{before}3\t")
        finding = check_text(tmp_path, f"INFO [main] - jepsen.cli options:\n {{:a 1}}\n{text}")
        assert finding.verdict is VIOLATED
        assert not finding.coverage.notes[1:], finding.coverage.notes


@pytest.mark.parametrize(
    ("name", "text"),
    [
        (
            "phases.csv",
            "ts,client,event,op,key,value\n1,a,call,put,7,1\n2,a,return,put,7,\n3,a,call,put,7,2\n"
            "4,a,return,put,7,\n5,3,request,get,7,\n6,3,response,get,7,LAST\n",
        ),
        (
            "phases.jsonl",
            '{"t": 1, "thread": 3, "type": "invoke", "op": "write", "key": 7, "value": 2}\n'
            '{"t": 2, "thread": 3, "type": "ok", "op": "write", "key": 7, "value": 2}\n'
            '{"t": 3, "thread": 3, "type": "invoke", "op": "read", "key": 7}\n'
            '{"t": 4, "thread": 3, "type": "ok", "op": "read", "key": 7, "value": LAST}\n',
        ),
    ],
)
def test_invocation_and_completion_may_be_separate_rows(
    name: str, text: str, tmp_path: Path
) -> None:
    assert check_text(tmp_path, text.replace("LAST", "2"), name).verdict is VALID
    finding = check_text(tmp_path, text.replace("LAST", "1"), name)
    assert finding.summary.startswith("process 3 read 1 from 7 (lines")


def test_partially_read_and_written_maps_are_several_keys(tmp_path: Path) -> None:
    text = completed("write", "{:x 1}") + completed("write", "{:y 2}")
    assert check_text(tmp_path, text + completed("read", "nil", "{:x 1 :y 2}")).verdict is VALID
    assert (
        check_text(tmp_path, text + completed("read", "nil", "{:x 1 :y nil}")).verdict is VIOLATED
    )
    whole = completed("write", "{:x 1}") + completed("read", "nil", "{:x 1}")
    assert check_text(tmp_path, whole).title == "Linearizable as register"


def test_queue_order_is_checked_only_for_a_fifo_queue(tmp_path: Path) -> None:
    text = completed("enqueue", 1) + completed("enqueue", 2) + completed("dequeue", "nil", 2)
    assert check_text(tmp_path, text).verdict is VALID
    finding = check_text(tmp_path, text, model="fifo-queue")
    assert finding.summary == (
        "process 0 dequeued 2 (lines 5, 6), although process 0 had enqueued 1 (lines 1, 2) before "
        "2 (lines 3, 4), and the earlier element is still in the queue"
    )
    empty = check_text(tmp_path, text + completed("dequeue", "nil", "nil"))
    assert "dequeued nothing (lines 7, 8), although process 0 had enqueued 1" in empty.summary


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (
            "Start Time,End Time,Thread Name,Request Method,Key,Request Body,Response Body,"
            "Response Code\n1,2,T,PUT,/a,hello,,204\n3,4,T,GET,/a,,hello,200\n5,6,T,GET,/a,,,404\n",
            'process T read nothing from "/a" (line 4), although',
        ),
        (
            "time_ms;duration_ms;user;action;account;amount;balance\n0;9;u;increment;A;5;\n"
            "20;9;u;get;A;;5\n40;9;u;get;A;;0\n",
            'process u read 0 from "A" (line 4), although',
        ),
        (
            '{"ts": 9.5, "client": "a", "op": "LOCK", "key": 1, "start": 1, "end": 2}\n'
            '{"ts": 9.6, "client": "b", "op": "LOCK", "key": 1, "start": 3, "end": 4}\n',
            "process b acquired 1 (line 2), although process a had acquired 1 (line 1) and it had",
        ),
        (
            '{"history": [{"process": 0, "type": "invoke", "f": "read"}, '
            '{"process": 0, "type": "ok", "f": "read", "value": 3}]}',
            "1 operation fits one order; 3 is assumed to be the initial value",
        ),
    ],
)
def test_general_purpose_logs_are_read(text: str, message: str, tmp_path: Path) -> None:
    assert check_text(tmp_path, text).summary.startswith(message)


def test_a_status_word_is_a_value_if_a_client_wrote_it(tmp_path: Path) -> None:
    text = "op,key,value,result,start,end\nwrite,job,failed,,1,2\nwrite,job,done,,3,4\n"
    assert (
        check_text(tmp_path, text + "read,job,,failed,5,6\nread,job,,done,7,8\n").verdict
        is VIOLATED
    )
    assert (
        check_text(tmp_path, text + "read,job,,timeout,5,6\nread,job,,done,7,8\n").verdict is VALID
    )


def test_columns_that_are_missing_or_unused_are_named(tmp_path: Path) -> None:
    message = error_message(tmp_path, "op,key,arg1,start,end\nput,x,5,1,2\n")
    assert message == (
        "history.edn:2: no column for the argument of the write (value); say what another column "
        "holds with --column NAME=ROLE"
    )
    message = error_message(tmp_path, "1,write,x,5,1,2\n")
    assert message.startswith("history.edn:1: the first line must name the columns")
    finding = check_text(tmp_path, "op,colour,value,start,end\nwrite,red,5,1,2\nread,red,5,3,4\n")
    assert "ignored columns: colour" in finding.coverage.notes


@pytest.mark.parametrize(
    ("column", "cell", "expected"),
    [
        ("error", "timeout", VALID),
        ("error", "", VIOLATED),
        ("status", "timeout", VALID),
        ("status", "ok", VIOLATED),
        ("result", "timed out", VALID),
        ("code", "404", VIOLATED),
        ("code", "503", VALID),
    ],
)
def test_an_unanswered_read_is_not_an_empty_read(
    column: str, cell: str, expected: Verdict, tmp_path: Path
) -> None:
    text = f"op,value,start,end,{column}\nwrite,5,1,2,\nread,5,3,4,\nread,,5,6,{cell}\n"
    assert check_text(tmp_path, text).verdict is expected
