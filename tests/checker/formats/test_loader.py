"""Histories of other tools: parsing with located errors, checking, and export."""

import json
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from random import Random

import pytest
from click.testing import CliRunner

from replication import api
from replication.checker.findings import Verdict
from replication.checker.formats.export import FORMATS, export
from replication.checker.formats.json_lines import check_json_lines
from replication.checker.formats.loader import check_file, parse_history
from replication.checker.linearizability import keys as linearizability
from replication.checker.linearizability.search import Budget
from replication.checker.view import View
from replication.cli import main
from replication.errors import ConfigError
from replication.history import History
from replication.history.files import read_history, write_history
from tests.support.call_checks import check_calls
from tests.support.histories import (
    DELETE,
    FAIL,
    SWAP,
    Script,
    random_register,
    seen,
    valid_leaderless,
    valid_register,
)

KNOSSOS = """\
; a compare-and-set register
{:process 0, :type :invoke, :f :write, :value 1, :time 10, :index 0}
#jepsen.history.Op{:process 1, :type :invoke, :f :read, :value nil}
{:process 0, :type :ok, :f :write, :value 1}
{:process 1, :type :ok, :f :read, :value 1}
{:process :nemesis, :type :info, :f :start, :value "cut off #{n1}"}
{:process 2, :type :invoke, :f :cas, :value [1 2]}
{:process 2, :type :ok, :f :cas, :value [1 2]}
{:process 3, :type :invoke, :f :cas, :value [7 8]}
{:process 3, :type :fail, :f :cas, :value [7 8]}
{:process 4, :type :invoke, :f :write, :value 9}
{:process 4, :type :info, :f :write, :value 9, :error "timed out"}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 1, :type :ok, :f :read, :value VALUE}
"""
PORCUPINE = """\
INFO  jepsen.core - setting up
INFO  jepsen.util - 4	:invoke	:write	3
INFO  jepsen.util - 4	:ok	:write	3
INFO  jepsen.util - 1	:invoke	:cas	[0 3]
INFO  jepsen.util - 1	:RESULT	:cas	[0 3]
INFO  jepsen.util - 2	:invoke	:read	nil
INFO  jepsen.util - 2	:fail	:read	:timed-out
INFO  jepsen.util - :nemesis	:info	:stop	nil
INFO  jepsen.util - 4	:invoke	:read	nil
INFO  jepsen.util - 4	:ok	:read	3
"""
PORCUPINE_KV = """\
{:process 0, :type :invoke, :f :put, :key "a", :value "x"}
{:process 0, :type :ok, :f :put, :key "a", :value "x"}
{:process 1, :type :invoke, :f :append, :key "a", :value "y"}
{:process 2, :type :invoke, :f :get, :key "b", :value nil}
{:process 2, :type :ok, :f :get, :key "b", :value ""}
{:process 1, :type :ok, :f :append, :key "a", :value "y"}
{:process 0, :type :invoke, :f :get, :key "a", :value nil}
{:process 0, :type :ok, :f :get, :key "a", :value "VALUE"}
"""


def verdict(text: str, model: str, initial: object = None) -> Verdict:
    return check_calls(parse_history(text, "h"), model, initial, Budget()).verdict


@pytest.mark.parametrize(("value", "expected"), [(2, "valid"), (9, "valid"), (1, "violated")])
def test_knossos_edn_is_checked(value: int, expected: str) -> None:
    text = KNOSSOS.replace("VALUE", str(value))
    assert verdict(text, "cas-register", 0) == expected


def test_a_failed_compare_and_set_observes_a_value_in_porcupine_but_not_in_jepsen() -> None:
    text = KNOSSOS.replace("VALUE", "2").replace("[7 8]", "[2 8]")
    assert verdict(text, "cas-register") == "valid"
    assert verdict(PORCUPINE.replace("RESULT", "fail"), "cas-register") == "valid"
    assert verdict(PORCUPINE.replace("RESULT", "ok"), "cas-register") == "violated"
    refused = PORCUPINE.replace("RESULT", "fail").replace("[0 3]", "[3 0]")
    assert verdict(refused, "cas-register") == "violated"


@pytest.mark.parametrize(("value", "expected"), [("xy", "valid"), ("y", "violated")])
def test_a_porcupine_key_value_log_is_checked(value: str, expected: str) -> None:
    assert verdict(PORCUPINE_KV.replace("VALUE", value), "append", "") == expected


def test_independent_keys_are_separated() -> None:
    text = """[
      {:process 0 :type :invoke :f :write :value [:x 1]}
      {:process 0 :type :ok :f :write :value [:x 1]}
      {:process 0 :type :invoke :f :read :value [:y nil]}
      {:process 0 :type :ok :f :read :value [:y nil]}
      {:process 0 :type :invoke :f :cas :value [:x [1 2]]}
      {:process 0 :type :ok :f :cas :value [:x [1 2]]}]"""
    history = parse_history(text, "h")
    assert {call.key for call in history.calls} == {":x", ":y"}
    assert verdict(text, "cas-register") == "valid"


@pytest.mark.parametrize(("seen_list", "expected"), [([1, 2], "valid"), ([2], "violated")])
def test_elle_transactions_are_checked_as_one_object(seen_list: list[int], expected: str) -> None:
    events = [
        {"process": 0, "type": "invoke", "f": "txn", "value": [["append", 5, 1], ["r", 6, None]]},
        {"process": 0, "type": "ok", "f": "txn", "value": [["append", 5, 1], ["r", 6, None]]},
        {"process": 1, "type": "invoke", "f": "txn", "value": [["append", 5, 2]]},
        {"process": 1, "type": "ok", "f": "txn", "value": [["append", 5, 2]]},
        {"process": 0, "type": "invoke", "f": "txn", "value": [["r", 5, None]]},
        {"process": 0, "type": "ok", "f": "txn", "value": [["r", 5, seen_list]]},
    ]
    assert verdict(json.dumps(events), "multi-register") == expected
    lines = "\n".join(json.dumps(event) for event in events)
    assert verdict(lines, "multi-register") == expected


READ_NOTHING = ":f :read :value nil => nil"


def pairs(*events: str) -> str:
    """Return each operation as an invocation and a completion; its result follows "=>"."""
    lines = []
    for event in events:
        invoked, _, returned = event.partition(" => ")
        ended = f"{invoked.rpartition(':value')[0]}:value {returned}" if returned else invoked
        lines += [f"{{:process 0 :type :invoke {invoked}}}", f"{{:process 0 :type :ok {ended}}}"]
    return "\n".join(lines)


@pytest.mark.parametrize(
    ("text", "initial", "expected", "note"),
    [
        # A read of nil has an unknown result only for a counter, which cannot be nil.
        (pairs(":f :write :value 1", READ_NOTHING), 0, "violated", ""),
        (pairs(":f :add :value 1", READ_NOTHING), None, "unknown", "1 read returned"),
        (pairs(":f :write :value 1", READ_NOTHING), None, "violated", ""),
        # Only reads distinguish [key value] pairs (jepsen.independent) from two-element lists.
        (pairs(":f :cas :value [2 [0 0]]"), 0, "valid", "treated as [key value]"),
        (pairs(":f :cas :value [2 [0 0]]", ":f :read :value [2 nil] => [2 0]"), 0, "valid", ""),
        (pairs(":f :cas :value [2 0]"), 0, "violated", ""),
        (pairs(":f :write :value [2 0]", ":f :read :value nil => [2 0]"), 0, "valid", ""),
        # Elle's transactions have no :f, and reads may be invoked without a value.
        (pairs(":value [[:append x 1]]", ":value [[:r x]] => [[:r x [1]]]"), None, "valid", ""),
        (pairs(":value [[:append x 1]]", ":value [[:r x]] => [[:r x []]]"), None, "violated", ""),
    ],
)
def test_ambiguous_input_follows_the_conventions_of_its_tool(
    text: str, initial: object, expected: str, note: str
) -> None:
    history = parse_history(text, "h")
    finding = check_calls(history, None, initial)
    assert finding.verdict == expected, finding.summary
    assert note in "".join(finding.coverage.notes)


def test_line_numbers_refer_to_the_file_inside_a_top_level_vector() -> None:
    text = f"[{pairs(':f :write :value 1', ':f :read :value nil => 2')}]"
    (witness,) = check_calls(parse_history(text, "h"), "register", None, Budget()).witnesses
    assert witness.words == "process 0 read 2 (lines 3, 4), which was never written."


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("", "h: the file is empty"),
        ("hello", "h:1: column 1: found 'hello', expected a history"),
        ("{:process 0\n :type }}", "h:1: column 1: a map has a key without a value"),
        ("{:process 0 :type\n]", "h:2: column 1: found ']', expected '}'"),
        ("{:process 0", "h:1: column 1: unexpected end of file after this '{'"),
        ('{:process 0 :f "x', "h:1: column 16: unterminated string"),
        ("{:process 0 :type :maybe :f :read}", "h:1: the type is :maybe, expected invoke"),
        ("{:process 0 :type :ok :f :dance}", "h:1: the operation is :dance, expected one of"),
        ("{:process 0 :f :read}", "h:1: an event without type"),
        ("{:process 0 :type :ok :f :read :value 1}", "h:1: process 0 completes read, expected"),
        ("7", "h:1: column 1: found '7'"),
        ('[{"process": 0,', "h:1: column 16: Expecting"),
        ('{"process": 0}\n{"process" 0}', "h:2: column 12: Expecting"),
        (
            "{:process 0 :type :invoke :f :cas :value 3}",
            "h:1: the value of cas is 3, expected [from to]",
        ),
        ("INFO jepsen.util - 0 :invoke :write [3", "h:1: column 37: unexpected end of file"),
    ],
)
def test_invalid_input_is_rejected_with_its_location(text: str, problem: str) -> None:
    with pytest.raises(ConfigError) as raised:
        parse_history(text, "h")
    assert raised.value.problems[0].startswith(problem), raised.value.problems


def test_a_process_has_one_pending_operation_and_all_errors_are_reported() -> None:
    invoke = "{:process 0 :type :invoke :f :read :value nil}\n"
    with pytest.raises(ConfigError) as raised:
        parse_history(invoke * 3, "h")
    assert len(raised.value.problems) == 2
    assert (
        "h:2: process 0 invokes an operation, expected the completion of its invocation in line 1"
    ) in raised.value.problems


@pytest.mark.long
@pytest.mark.parametrize("form", sorted(FORMATS))
def test_an_exported_history_gets_the_same_verdict(form: str, tmp_path: Path) -> None:
    path, verdicts = tmp_path / f"history.{form}", {True: 0, False: 0}
    for seed in range(80):
        swaps = 0.3 if form != "porcupine" else 0.0
        history = (
            valid_register(Random(seed), operations=8 + seed % 9, swaps=swaps)
            if seed % 2
            else random_register(Random(seed), operations=10, swaps=swaps)
        )
        wrong = linearizability.CHECK.judge(View(history)).violations > 0
        if any(op.kind is DELETE for op in history.operations) and wrong:
            continue  # a deleted key reads like one that was never written: elsewhere it may fit
        path.write_text(export(history, form))
        assert (check_file(path).verdict is Verdict.VIOLATED) is wrong, seed
        verdicts[wrong] += 1
    assert min(verdicts.values()) > 9, verdicts


@pytest.mark.parametrize("form", sorted(FORMATS))
def test_an_unwritten_key_reads_as_empty_in_every_format(form: str, tmp_path: Path) -> None:
    script = Script()
    script.read("c1", "k", 0, 1)
    script.write("c1", "k", 2, 3)
    path = tmp_path / "history"
    path.write_text(export(script.history, form))
    assert check_file(path).verdict is Verdict.VALID
    script.read("c1", "k", 4, 5)
    path.write_text(export(script.history, form))
    assert check_file(path).verdict is Verdict.VIOLATED


@pytest.mark.parametrize(
    ("update", "values", "shown", "model"),
    [
        ("count", ("1", "1"), ("", "1", "2"), "counter"),
        ("add", ("a", "b"), ("", "a", "a,b"), "set"),
    ],
)
def test_merged_updates_are_exported_as_additions(
    update: str, values: Sequence[str], shown: Sequence[str], model: str, tmp_path: Path
) -> None:
    script = Script(register=False)
    for number, value in enumerate(values):
        write_id = script.write("c1", "k", 10 * number, 10 * number + 1, update=update, value=value)
        read = script.read("c2", "k", 10 * number + 2, 10 * number + 3, write_id)
        read.seen[0].value = shown[number + 1]
    path = tmp_path / "history.edn"
    path.write_text(export(script.history, "edn"))
    finding = check_file(path)
    assert (finding.title, finding.verdict) == (f"Linearizable as {model}", Verdict.VALID)
    script.read("c2", "k", 50, 51)
    path.write_text(export(script.history, "json"))
    assert check_file(path).verdict is Verdict.VIOLATED
    with pytest.raises(ConfigError, match="not support counters and sets"):
        export(script.history, "porcupine")
    write_history(script.history, tmp_path)
    with pytest.raises(ConfigError, match=r"jsonl:2: a merged update cannot be checked as a"):
        check_file(tmp_path / "history.jsonl")


def test_export_rejects_siblings_and_unsupported_compare_and_set() -> None:
    script = Script(register=False)
    script.read("c1", "k", 0, 1, "c2:1", "c3:1")
    with pytest.raises(ConfigError, match="several values"):
        export(script.history, "edn")
    script = Script()
    script.write("c1", "k", 0, 1, SWAP, expected="a")
    with pytest.raises(ConfigError, match="not support compare-and-set"):
        export(script.history, "porcupine")


# The fast loader for native histories.


def lines_of(history: History, folder: Path) -> list[bytes]:
    write_history(history, folder)
    return (folder / "history.jsonl").read_bytes().splitlines(keepends=True)


@pytest.mark.long
def test_the_columnar_loader_agrees_with_the_linearizability_check(tmp_path: Path) -> None:
    verdicts = {True: 0, False: 0}
    for seed in range(150):
        rng = Random(seed)
        history = (
            random_register(rng, operations=14, swaps=0.2 * (seed % 3 == 0))
            if seed % 2
            else valid_register(rng, operations=30, swaps=0.2 * (seed % 3 == 0))
        )
        history.faults = []
        lines = lines_of(history, tmp_path)
        expected = linearizability.CHECK.judge(View(history))
        finding = check_json_lines(lambda lines=lines: iter(lines), "h", Budget())
        assert (finding.violations == 0) is (expected.violations == 0), seed
        assert finding.coverage.judged == expected.coverage.judged
        verdicts[expected.violations == 0] += 1
        if expected.violations:
            assert finding.violations == expected.violations
            numbers = {index + 2 for index in expected.witnesses[0].operations}
            assert numbers == set(finding.witnesses[0].operations), "indexes are line numbers"
    assert min(verdicts.values()) > 20, verdicts


def test_coverage_includes_all_keys_when_some_are_checked_separately(tmp_path: Path) -> None:
    script = Script()
    script.write("c1", "k0", 0, 1, SWAP, expected="a", outcome=FAIL, error="Conflict")
    script.write("c1", "k1", 2, 3)
    lines = lines_of(script.history, tmp_path)
    assert check_json_lines(lambda: iter(lines), "h", Budget()).verdict is Verdict.VALID
    finding = check_json_lines(lambda: iter(lines[:2]), "h", Budget())
    assert finding.verdict is Verdict.UNKNOWN, "nothing was acknowledged"


def test_siblings_in_a_native_history_violate_the_register_model(tmp_path: Path) -> None:
    lines = lines_of(valid_leaderless(Random(4)), tmp_path)
    finding = check_json_lines(lambda: iter(lines), "h", Budget())
    assert finding.verdict is Verdict.VIOLATED
    assert "values of" in finding.witnesses[0].words


@pytest.mark.parametrize(
    ("change", "problem"),
    [
        (lambda line: line.replace(b'"get"', b'"got"'), "h:2: invalid enum value 'got'"),
        (lambda line: line[:-9], "h:2: "),
        (lambda line: line.replace(b'"outcome"', b'"outcome" x'), "h:2: column "),
        (lambda line: b"[]\n", "h:2: expected `object`, got `array`"),
    ],
)
def test_invalid_lines_of_a_native_history_are_reported_with_their_location(
    change: object, problem: str, tmp_path: Path
) -> None:
    script = Script()
    script.read("c1", "k", 0, 1)
    lines = lines_of(script.history, tmp_path)
    assert callable(change)
    lines[1] = change(lines[1])
    with pytest.raises(ConfigError) as raised:
        check_json_lines(lambda: iter(lines), "h", Budget())
    assert raised.value.problems[0].startswith(problem), raised.value.problems


# The commands.


def run(*arguments: str) -> tuple[int, str]:
    result = CliRunner().invoke(main, list(arguments))
    return result.exit_code, result.output


def test_check_reports_the_verdict_on_a_file_in_its_exit_code(tmp_path: Path) -> None:
    path = tmp_path / "h.edn"
    path.write_text(KNOSSOS.replace("VALUE", "1"))
    code, text = run("check", str(path), "--model", "cas-register", "--initial", "0")
    assert code == 1
    assert "✘ FAIL  Linearizable as cas-register" in text
    assert "process 1 read 1 (lines 13, 14), although process 2 had changed the value from" in text
    code, explanation = run("explain", str(path), "--model", "cas-register", "--initial", "0")
    assert code == 0
    assert explanation.startswith(
        "violation 1 of 1, Linearizable as cas-register\n\n  process 1 read 1"
    )
    path.write_text(KNOSSOS.replace("VALUE", "2"))
    assert run("explain", str(path)) == (0, "no violation was found\n")
    code, text = run("check", str(path), "--format", "json")
    assert code == 0
    assert json.loads(text)["coverage"]["by_outcome"] == {"ok": 4, "fail": 1, "unknown": 1}
    path.write_text("{:process")
    code, text = run("check", str(path))
    assert (code, text) == (2, f"{path}:1: column 1: unexpected end of file after this '{{'\n")
    code, text = run("check", str(path), "--model", "registr")
    assert (code, text) == (2, "there is no model 'registr'; did you mean 'register'?\n")


@pytest.mark.long
def test_a_hard_object_hides_no_violation_and_respects_the_step_limit(tmp_path: Path) -> None:
    path = tmp_path / "h.edn"
    hard = [f"{{:process {n} :type :invoke :f :add :value [0 {1 << n}]}}" for n in range(40)]
    hard.append("{:process 99 :type :invoke :f :read :value [0 nil]}")
    hard += [line.replace(":invoke", ":ok") for line in hard[:40]]
    hard.append("{:process 99 :type :ok :f :read :value [0 1234567]}")
    wrong = [f"{{:process 9 :type :{kind} :f :add :value [1 1]}}" for kind in ("invoke", "ok")]
    wrong += ["{:process 9 :type :invoke :f :read :value [1 nil]}"]
    wrong += ["{:process 9 :type :ok :f :read :value [1 7]}"]
    right = [line.replace("1 7", "1 1") for line in wrong]
    for last, expected, message in (
        (wrong, 1, "1 of 2 keys is not linearizable: 1; 1 undecided"),
        (right, 3, "the search gave up on 1 of 2 keys"),
    ):
        for lines in (hard + last, last + hard):
            path.write_text("\n".join(lines))
            code, text = run("check", str(path), "--steps", "50000")
            assert code == expected, text
            assert message in text


CHECK_AND_PRINT_MODULES = """
import sys
from replication.cli import main
try:
    main(["check", sys.argv[1]])
finally:
    print(*sys.modules)
"""


@pytest.mark.long
def test_check_does_not_import_the_dependencies_of_runs_and_reports(tmp_path: Path) -> None:
    path = tmp_path / "h.edn"
    path.write_text(KNOSSOS.replace("VALUE", "2"))
    command = [sys.executable, "-c", CHECK_AND_PRINT_MODULES, str(path)]
    printed = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    loaded = {name.partition(".")[0] for name in printed.splitlines()[-1].split()}
    assert {"click", "numpy"} <= loaded
    others = {"asyncio", "google", "grpc", "jinja2", "msgspec", "pydantic", "rich", "sqlite_utils"}
    assert not loaded & others


def test_blank_lines_in_a_native_history_are_skipped(tmp_path: Path) -> None:
    script = Script()
    first = script.write("c1", "k", 0, 1)
    script.write("c1", "k", 2, 3)
    script.read("c2", "k", 4, 5, seen=seen(first))
    text = b" \n".join(lines_of(script.history, tmp_path)) + b"\n\n"
    (tmp_path / "history.jsonl").write_bytes(text)
    assert check_file(tmp_path / "history.jsonl").verdict is Verdict.VIOLATED
    assert read_history(tmp_path).operations == script.history.operations


def test_check_reads_a_native_history_and_export_writes_edn(tmp_path: Path) -> None:
    script = Script()
    first = script.write("c1", "k", 0, 1)
    script.write("c1", "k", 2, 3)
    script.read("c2", "k", 4, 5, seen=seen(first))
    write_history(script.history, tmp_path)
    finding = api.check(tmp_path / "history.jsonl")
    assert finding.verdict is Verdict.VIOLATED
    assert finding.witnesses[0].operations == [2, 3, 4]
    assert json.dumps(asdict(finding))
    text = export(script.history, "edn")
    assert text.splitlines()[0] == (
        '{:index 0, :time 1000000000, :type :invoke, :process 0, :f :write, :value ["k" "vc1:1"]}'
    )


def test_checks_lists_the_registry() -> None:
    from replication.analysis.checks import CHECKS

    code, text = run("checks")
    assert code == 0
    for check in CHECKS:
        assert f"{check.name}  ({check.title})" in text
    code, text = run("checks", "--format", "json")
    assert [entry["name"] for entry in json.loads(text)] == [entry.name for entry in CHECKS]
