"""Histories as people have them: every form, and what a file leaves open."""

import gzip
import json
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from replication.analysis.findings import Finding, Verdict
from replication.analysis.linearizability.models import MODELS
from replication.cli import main
from replication.errors import ConfigError
from replication.formats.loader import judge_file
from tests.support.paths import ROOT

VALID, VIOLATED, UNKNOWN = Verdict.VALID, Verdict.VIOLATED, Verdict.UNKNOWN


def events(*told: str, process: object = 0) -> str:
    """Return EDN of events like "invoke write 1"."""
    lines = []
    for each in told:
        kind, name, value = each.split(" ", 2)
        lines.append(f"{{:process {process} :type :{kind} :f :{name} :value {value}}}\n")
    return "".join(lines)


def done(name: str, value: object, result: object = None) -> str:
    ended = value if result is None else result
    return events(f"invoke {name} {value}", f"ok {name} {ended}")


def judged(folder: Path, text: str, name: str = "history.edn", **options: str | None) -> Finding:
    path = folder / name
    path.write_text(text, encoding="utf-8")
    return judge_file(path, **options)  # type: ignore[arg-type]


def refusal(folder: Path, text: str, name: str = "history.edn", **options: str | None) -> str:
    with pytest.raises(ConfigError) as raised:
        judged(folder, text, name, **options)
    return raised.value.problems[0].replace(f"{folder}/", "")


HISTORIES = {  # kind: (a history that is right, one that is not, the models that fit)
    "register": (
        done("write", 1) + done("read", "nil", 1),
        done("write", 1) + done("read", "nil", 2),
        {"register", "cas-register"},
    ),
    "cas-register": (
        done("write", 1) + done("cas", "[1 2]"),
        done("write", 1) + done("cas", "[2 3]"),
        {"cas-register"},
    ),
    "counter": (
        done("add", 1) + done("read", "nil", 1),
        done("add", 1) + done("read", "nil", 2),
        {"counter"},
    ),
    "append": (
        done("append", 1) + done("read", "nil", "[1]"),
        done("append", 1) + done("read", "nil", "[]"),
        {"append"},
    ),
    "set": (
        done("add", 1) + done("read", "nil", "#{1}"),
        done("add", 1) + done("read", "nil", "#{}"),
        {"set"},
    ),
    "queue": (
        done("enqueue", 1) + done("dequeue", "nil", 1) + done("drain", "nil", "[]"),
        done("enqueue", 1) + done("dequeue", "nil", 1) + done("drain", "nil", "[1]"),
        {"queue", "fifo-queue"},
    ),
    "mutex": (
        done("acquire", "nil") + done("release", "nil"),
        done("acquire", "nil") * 2,
        {"mutex"},
    ),
    "multi-register": (
        done("txn", "[[:w 1 2]]") + done("txn", "[[:r 1 nil]]", "[[:r 1 2]]"),
        done("txn", "[[:w 1 2]]") + done("txn", "[[:r 1 nil]]", "[[:r 1 3]]"),
        {"multi-register"},
    ),
}


@pytest.mark.parametrize("kind", HISTORIES)
def test_a_model_that_does_not_fit_is_refused_and_the_right_one_named(
    kind: str, tmp_path: Path
) -> None:
    right, wrong, fitting = HISTORIES[kind]
    assert judged(tmp_path, right).verdict is VALID
    assert judged(tmp_path, wrong).verdict is VIOLATED
    for model in MODELS:
        if model in fitting:
            assert judged(tmp_path, right, model=model).verdict is VALID
            assert judged(tmp_path, wrong, model=model).verdict is VIOLATED
        else:
            told = refusal(tmp_path, wrong, model=model)
            assert f"--model {model} does not fit them, --model {kind} does" in told


def test_every_client_counts_but_the_nemesis(tmp_path: Path) -> None:
    text = events("invoke write 1", "ok write 1", process='"1f"')
    text += events("info cut nil", process=":nemesis")
    text += events("invoke read nil", "ok read 2", process='"client-1"')
    finding = judged(tmp_path, text)
    assert finding.verdict is VIOLATED
    assert finding.summary == "process client-1 read 2 (lines 4, 5), which was never written"
    assert "1 event of the nemesis left out" in finding.coverage.notes


def test_several_keys_at_once_are_told_by_their_values(tmp_path: Path) -> None:
    text = done("write", "[[:w 1 5]]")
    text += done("read", "[[:r 1 nil] [:r 2 nil]]", "[[:r 1 VALUE] [:r 2 nil]]")
    assert judged(tmp_path, text.replace("VALUE", "5")).verdict is VALID
    assert judged(tmp_path, text.replace("VALUE", "nil")).verdict is VIOLATED
    finding = judged(tmp_path, done("write", 1) + done("write", 2) + done("read", "nil", "#{1 2}"))
    assert (finding.title, finding.verdict) == ("Linearizable as set", VALID)


TIMED = "{{:process {} :time {} :type :{} :f :{} :value {}}}\n"
LOGS_OF_TWO = "".join(
    TIMED.format(*each)
    for each in (
        (0, 10, "invoke", "write", 1),
        (0, 20, "ok", "write", 1),
        (0, 50, "invoke", "write", 2),
        (0, 60, "ok", "write", 2),
        (1, 30, "invoke", "read", "nil"),
        (1, 40, "ok", "read", 1),
    )
)


def test_logs_that_were_joined_are_judged_by_their_times(tmp_path: Path) -> None:
    finding = judged(tmp_path, LOGS_OF_TWO)
    assert finding.verdict is VALID
    assert "the lines run backwards in time (line 5): the times count" in finding.coverage.notes
    newest_first = "".join(reversed(LOGS_OF_TWO.splitlines(keepends=True)))
    assert judged(tmp_path, newest_first).verdict is VALID
    late = LOGS_OF_TWO.replace(":time 30", ":time 70").replace(":time 40", ":time 80")
    assert judged(tmp_path, late).verdict is VIOLATED
    told = refusal(tmp_path, LOGS_OF_TWO.replace(":time 20 ", ""))
    assert told.startswith("history.edn:5: the lines run backwards in time, and line 2 has no time")


def test_what_needs_no_search_is_not_searched(tmp_path: Path) -> None:
    lost = "".join(
        events(f"invoke append {each}", f"info append {each}", process=each) for each in range(30)
    )
    finding = judged(tmp_path, lost + done("read", "nil", "[77]"), steps=1)  # type: ignore[arg-type]
    assert finding.summary == "process 0 read 77 (lines 61, 62), which nobody ever added"
    added = lost.replace("append", "add")
    finding = judged(tmp_path, added + done("read", "nil", 999), steps=1)  # type: ignore[arg-type]
    assert finding.verdict is VIOLATED
    assert "all that had been added until then comes to 435" in finding.summary


def test_an_initial_value_is_one_of_the_model(tmp_path: Path) -> None:
    text = done("txn", "[[:r 4 nil]]", "[[:r 4 2]]")
    assert judged(tmp_path, text, initial='{"4": 2}').verdict is VALID
    assert judged(tmp_path, text, initial='{"4": 3}').verdict is VIOLATED
    assert refusal(tmp_path, text, initial="5").startswith("--initial is 5, expected a map")
    by_key = done("write", "[7 1]") + done("read", "[4 nil]", "[4 2]")
    assert judged(tmp_path, by_key, initial='{"4": 2}').verdict is VALID
    counts = done("add", 0.1) + done("add", 0.2) + done("read", "nil", 0.3)
    assert judged(tmp_path, counts).verdict is VALID
    assert judged(tmp_path, counts, initial="0.1").verdict is VIOLATED
    assert "expected a number" in refusal(tmp_path, counts, initial='"a"')


def test_what_nobody_read_back_is_no_pass(tmp_path: Path) -> None:
    finding = judged(tmp_path, done("add", '"a"'))
    assert (finding.title, finding.verdict) == ("Linearizable as set", UNKNOWN)
    assert finding.reason.startswith("no read was answered")


@pytest.mark.parametrize(
    ("written", "read", "expected"),
    [("true", 1, VIOLATED), (":a", '"a"', VIOLATED), ("##NaN", "##NaN", VALID), ("1", "1", VALID)],
)
def test_values_are_equal_if_they_are_written_alike(
    written: str, read: object, expected: Verdict, tmp_path: Path
) -> None:
    text = "; INFO jepsen.util - 0 :ok :read\n" + done("write", written) + done("read", "nil", read)
    assert judged(tmp_path, text).verdict is expected


def test_a_read_of_a_failed_write_names_it(tmp_path: Path) -> None:
    text = events("invoke write 1", "fail write 1") + done("read", "nil", 1)
    told = "process 0 read 1 (lines 3, 4), whose write had failed (lines 1, 2)"
    assert judged(tmp_path, text).summary == told


# One history in every form; its last read is stale if it returns 1.

COLUMNS = ("client", "op", "key", "value", "start", "end")
STAMP = "2026-01-31 10:00:00,001{GMT}\tINFO\t[jepsen worker 3] jepsen."


def forms(last: int) -> dict[str, str]:
    operations = [("write", 1, 1), ("write", 2, 2), ("read", None, last)]
    told = [
        (kind, name, asked if kind == "invoke" else answered)
        for name, asked, answered in operations
        for kind in ("invoke", "ok")
    ]
    edn = "".join(
        f"{{:process 3, :type :{kind}, :f :{name}, :value [7 {value or 'nil'}]}}\n"
        for kind, name, value in told
    )
    text = [f"3\t:{kind}\t:{name}\t[7 {value or 'nil'}]\n" for kind, name, value in told]
    objects = [
        {"process": 3, "type": kind, "f": name, "value": [7, value]} for kind, name, value in told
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
        "jepsen.log": f"{STAMP}core: Running\n" + "".join(f"{STAMP}util: {each}" for each in text),
        "array.json": json.dumps(objects),
        "lines.jsonl": "\n".join(map(json.dumps, objects)),
        "jq.json": "\n".join(json.dumps(each, indent=2) for each in objects),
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


@pytest.mark.parametrize("name", STALE)
def test_every_form_is_read(name: str, tmp_path: Path) -> None:
    assert judged(tmp_path, FRESH[name], name).verdict is VALID
    finding = judged(tmp_path, STALE[name], name)
    assert finding.summary.startswith("process 3 read 1 from 7 (line")
    assert "although process 3 had written 2 to 7 (line" in finding.summary
    packed = tmp_path / f"{name}.gz"
    packed.write_bytes(gzip.compress(STALE[name].encode()))
    assert judge_file(packed).summary == finding.summary


def test_a_folder_of_jepsen_and_standard_input_are_read(tmp_path: Path) -> None:
    folder = tmp_path / "store"
    folder.mkdir()
    (folder / "history.txt").write_text(STALE["history.txt"])
    (folder / "jepsen.log").write_text("not this one")
    assert judge_file(folder).verdict is VIOLATED
    command = [sys.executable, "-m", "replication", "check"]
    asked = subprocess.run(
        [*command, "-"], input=STALE["operations.csv"].encode("utf-16"), capture_output=True
    )
    assert asked.returncode == 1, asked.stderr
    assert b"process 3 read 1 from 7 (line 4), although" in asked.stdout
    plain = {"PYTHONIOENCODING": "latin-1", "PYTHONPATH": str(ROOT)}
    asked = subprocess.run([*command, str(folder)], env=plain, capture_output=True)
    assert asked.stdout.startswith(b"x FAIL  Linearizable as register"), asked.stderr


def test_what_is_not_there_is_said(tmp_path: Path) -> None:
    for target, told in (
        (tmp_path / "none.csv", "there is no file"),
        (tmp_path, "has no history: expected one of history.jsonl"),
    ):
        done = CliRunner().invoke(main, ["check", str(target)])
        assert (done.exit_code, told in done.output) == (2, True), done.output


def test_deletes_and_a_compare_and_set_with_its_key(tmp_path: Path) -> None:
    text = done("write", '["k" "a"]') + done("cas", '["k" "a" "b"]') + done("delete", '["k"]')
    assert judged(tmp_path, text + done("read", '["k" nil]')).verdict is VALID
    assert judged(tmp_path, text + done("read", '["k" nil]', '["k" "b"]')).verdict is VIOLATED
    assert judged(tmp_path, text + done("cas", '["k" "b" "c"]')).verdict is VIOLATED


@pytest.mark.parametrize(
    ("text", "told"),
    [
        ('[{"a":' + "[" * 20_000, "h:1: column 2: nested too deeply, expected JSON"),
        ("#_ " * 100_000 + "1", "h:1: column 1: the file ends inside what begins here"),
        (" \n", "h: the file is empty, expected a history"),
        ("[" * 10_000, "h:1: column 10000: the file ends inside"),
        (
            "client,op,start\n1,read,2\n",
            "h:1: no column says when it ended (end), expected columns",
        ),
        ("op,start,end\nread,2,1\n", "h:2: it ended before it began"),
        ("op,start,end\nwrite,2,31/01/2026\n", "h:2: '31/01/2026' is no time that can be read one"),
        (
            "op,start,end\nwrite,1,2026-01-31 10:00:00\n",
            "h:2: the time is a date, others are a num",
        ),
        ("op,start,latency_ms\nwrite,1,2\n", "h:2: start and duration may be in different units"),
        (
            "op,start,end,ok\nwrite,1,2,perhaps\n",
            'h:2: the outcome is "perhaps", expected ok, fail',
        ),
        ("op,start,end\nfrobnicate,1,2\n", 'h:2: the operation is "frobnicate", expected one of'),
    ],
)
def test_what_cannot_be_read_has_its_place_and_reason(text: str, told: str, tmp_path: Path) -> None:
    assert refusal(tmp_path, text, "h").startswith(told)


def test_numbers_too_long_for_python_are_values_like_others(tmp_path: Path) -> None:
    long, other = "9" * 10_000, "9" * 9_999 + "8"
    for read, expected in ((long, VALID), (other, VIOLATED)):
        text = done("write", long) + done("read", "nil", read)
        assert judged(tmp_path, text).verdict is expected
        lines = text.replace("{:process 0 :type :", '{"process": 0, "type": "')
        lines = lines.replace(" :f :", '", "f": "').replace(" :value ", '", "value": ')
        assert judged(tmp_path, lines.replace("nil", "null")).verdict is expected


def test_a_register_may_begin_with_what_was_read_first(tmp_path: Path) -> None:
    text = done("read", "nil", 0) + done("write", 1)
    finding = judged(tmp_path, text)
    assert finding.verdict is VALID
    assert any("taken for the initial value" in note for note in finding.coverage.notes)
    assert judged(tmp_path, text, initial="null").verdict is VIOLATED
    assert judged(tmp_path, text + done("read", "nil", 0)).verdict is VIOLATED
    assert judged(tmp_path, done("read", "nil", 7) + done("write", 1)).verdict is VIOLATED


def test_many_appends_at_once_need_no_search(tmp_path: Path) -> None:
    rows = [f"{client},append,{client},0,100" for client in range(98)]
    rows += ['r,read,"[3, 1, 2]",1,50', f'r,read,"{[3, 1, 2, *range(4, 90)]}",60,110']
    text = "client,op,value,start,end\n" + "\n".join(rows)
    assert judged(tmp_path, text, steps=1).verdict is VALID  # type: ignore[arg-type]
    late = text.replace("60,110", "160,210")
    finding = judged(tmp_path, late, steps=1)  # type: ignore[arg-type]
    assert finding.verdict is VIOLATED
    assert "without 0, although process 0 had appended 0 (line 2) before that" in finding.summary


MANUAL = (ROOT / "docs" / "histories.md").read_text(encoding="utf-8")


def test_the_loggers_of_the_manual_write_what_is_read(tmp_path: Path) -> None:
    python, shell = (
        re.search(rf"```{language}\n(.*?)```", MANUAL, re.DOTALL)[1]  # type: ignore[index]
        for language in ("python", "sh")
    )
    path = tmp_path / "operations.csv"
    held: dict[str, int] = {}
    names: dict[str, Any] = {}
    exec(python, names)
    with path.open("w") as log:
        log.write("client,op,key,value,start,end\n")
        names["logged"](log, 1, "write", "x", 5, lambda: held.update(x=5))
        names["logged"](log, 2, "read", "x", None, lambda: held["x"])
        with pytest.raises(KeyError):
            names["logged"](log, 2, "write", "x", 6, lambda: held["y"])
    assert judge_file(path).verdict is VALID
    used = 'logged 3 write x 7 true; logged 3 read x "" echo 8; logged 3 write x 9 false'
    subprocess.run(["bash", "-c", f"{shell}\n{used}"], cwd=tmp_path, check=True)
    finding = judge_file(path)
    assert finding.summary.startswith('process 3 read 8 from "x" (line 6), which was never written')
    assert finding.coverage.by_outcome == {"ok": 4, "unknown": 2}


def test_keys_may_hold_something_before_the_log_begins(tmp_path: Path) -> None:
    text = done("read", '["a" nil]', '["a" "old"]') + done("write", '["a" "new"]')
    text += done("read", '["b" nil]', '["b" "older"]')
    finding = judged(tmp_path, text)
    assert finding.verdict is VIOLATED
    assert any(note.endswith("add --initial unknown") for note in finding.coverage.notes)
    assert judged(tmp_path, text, initial="unknown").verdict is VALID
    again = text + done("read", '["a" nil]', '["a" "old"]')
    assert judged(tmp_path, again, initial="unknown").verdict is VIOLATED


def test_logs_of_all_jepsens_are_read(tmp_path: Path) -> None:
    for before in (
        "2026-01-31 10:00:00,001{GMT}\tINFO\t[jepsen worker 3] jepsen.util: ",
        "INFO [2026-01-31 10:00:00,001] jepsen worker 3 - jepsen.util ",
        "INFO  jepsen.util - ",
        "",
    ):
        text = STALE["history.txt"].replace("3\t", f"{before}3\t")
        finding = judged(tmp_path, f"INFO [main] - jepsen.cli options:\n {{:a 1}}\n{text}")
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
def test_a_beginning_and_an_end_may_have_a_record_each(
    name: str, text: str, tmp_path: Path
) -> None:
    assert judged(tmp_path, text.replace("LAST", "2"), name).verdict is VALID
    finding = judged(tmp_path, text.replace("LAST", "1"), name)
    assert finding.summary.startswith("process 3 read 1 from 7 (lines")


def test_maps_that_are_read_and_written_in_part_are_several_keys(tmp_path: Path) -> None:
    text = done("write", "{:x 1}") + done("write", "{:y 2}")
    assert judged(tmp_path, text + done("read", "nil", "{:x 1 :y 2}")).verdict is VALID
    assert judged(tmp_path, text + done("read", "nil", "{:x 1 :y nil}")).verdict is VIOLATED
    whole = done("write", "{:x 1}") + done("read", "nil", "{:x 1}")
    assert judged(tmp_path, whole).title == "Linearizable as register"


def test_the_order_of_a_queue_counts_if_it_is_asked_for(tmp_path: Path) -> None:
    text = done("enqueue", 1) + done("enqueue", 2) + done("dequeue", "nil", 2)
    assert judged(tmp_path, text).verdict is VALID
    finding = judged(tmp_path, text, model="fifo-queue")
    assert finding.summary == (
        "process 0 dequeued 2 (lines 5, 6), although process 0 had enqueued 1 (lines 1, 2) before "
        "2 (lines 3, 4), and that is still there"
    )
    empty = judged(tmp_path, text + done("dequeue", "nil", "nil"))
    assert "dequeued nothing (lines 7, 8), although process 0 had enqueued 1" in empty.summary


@pytest.mark.parametrize(
    ("text", "told"),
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
            "process b acquired 1 (line 2), although process a had acquired 1 (line 1) and nobody",
        ),
        (
            '{"history": [{"process": 0, "type": "invoke", "f": "read"}, '
            '{"process": 0, "type": "ok", "f": "read", "value": 3}]}',
            "process 0 read 3 (lines 1, 2), which was never written",
        ),
    ],
)
def test_logs_that_were_made_for_something_else_are_read(
    text: str, told: str, tmp_path: Path
) -> None:
    assert judged(tmp_path, text).summary.startswith(told)


def test_a_word_for_an_outcome_is_a_value_if_somebody_wrote_it(tmp_path: Path) -> None:
    text = "op,key,value,result,start,end\nwrite,job,failed,,1,2\nwrite,job,done,,3,4\n"
    assert judged(tmp_path, text + "read,job,,failed,5,6\nread,job,,done,7,8\n").verdict is VIOLATED
    assert judged(tmp_path, text + "read,job,,timeout,5,6\nread,job,,done,7,8\n").verdict is VALID


def test_columns_that_are_missing_or_unused_are_named(tmp_path: Path) -> None:
    told = refusal(tmp_path, "op,key,arg1,start,end\nput,x,5,1,2\n")
    assert told == "history.edn:2: no column says what the write was of (value)"
    told = refusal(tmp_path, "1,write,x,5,1,2\n")
    assert told.startswith("history.edn:1: the first line has to name the columns")
    finding = judged(tmp_path, "op,colour,value,start,end\nwrite,red,5,1,2\nread,red,5,3,4\n")
    assert "columns that were not used: colour" in finding.coverage.notes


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
def test_a_read_without_an_answer_did_not_find_nothing(
    column: str, cell: str, expected: Verdict, tmp_path: Path
) -> None:
    text = f"op,value,start,end,{column}\nwrite,5,1,2,\nread,5,3,4,\nread,,5,6,{cell}\n"
    assert judged(tmp_path, text).verdict is expected
