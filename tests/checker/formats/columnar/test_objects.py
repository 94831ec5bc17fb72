"""The columnar fast path for single objects gives the same findings as the general path."""

import json
from collections import Counter
from dataclasses import asdict
from pathlib import Path
from random import Random
from typing import Any

import pytest

from replication.checker.findings import Finding, Verdict
from replication.checker.formats import loader
from replication.checker.formats.columnar import meanings, spans
from replication.checker.objects import graph
from replication.checker.objects.calls import CallHistory
from replication.errors import ConfigError
from tests.benchmarks import histories
from tests.support.history_files import (
    OBJECT_KINDS,
    QUEUES,
    as_csv,
    as_json_lines,
    history_count,
    random_case,
)
from tests.support.levels import sample_sizes
from tests.support.random_tables import random_table

HEADER = "client,op,key,value,start,end\n"
VALID = HEADER + "0,write,x,5,1,2\n1,read,x,5,3,4\n0,write,y,6,5,6\n1,read,y,6,7,8\n"


class Comparison:
    """Checks files with and without the fast path, and requires the same result."""

    def __init__(self, path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self._path = path
        self.history = CallHistory()  # the last one that the general checker was given
        check = loader.check_parsed_history

        def record(history: CallHistory, *arguments: Any, **options: Any) -> Finding:
            self.history = history
            return check(history, *arguments, **options)

        monkeypatch.setattr(loader, "check_parsed_history", record)

    def check(self, content: str | bytes, **options: Any) -> Any:
        """Return the finding as a dictionary, or the error messages."""
        self._path.write_bytes(content.encode() if isinstance(content, str) else content)
        general, fast = (self._result(fast_path, options) for fast_path in (False, True))
        assert repr(fast) == repr(general), f"{options}\n{self._path.read_text(errors='replace')}"
        return fast

    def _result(self, fast_path: bool, options: dict[str, Any]) -> Any:
        self.history = CallHistory()
        try:
            return asdict(loader.check_file(self._path, fast_path=fast_path, **options))
        except ConfigError as error:
            return error.problems

    @property
    def proven(self) -> Any:
        return self.history.proven.keys


@pytest.fixture
def comparison(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Comparison:
    return Comparison(tmp_path / "history", monkeypatch)


def table(*rows: str, header: str = "op,value,result,start,end") -> str:
    return "".join(f"{line}\n" for line in (header, *rows))


@pytest.mark.long
@pytest.mark.parametrize(
    "content",
    [
        VALID,
        VALID.rstrip(),
        "\ufeff" + VALID.replace("\n", "\r\n"),
        "A title\n\n" + VALID.replace(",", ";") + "\n# the end; really\n",
        VALID.replace(",", ", "),
        VALID.replace("x", '"a, b"').replace("y", "é").replace(",5,1", ',"5",1'),
        table("4,v1,x,PUT,3.5", "9,v1,x,GET,8.25", header="end,value,key,op,start"),
        table(
            "put,1,2026-01-31T23:59:59.5Z,5",
            "get,1,2026-02-01T01:00:00+01:00,5",
            header="op,value,start,duration_ms",
        ),
        '{"op": "put", "value": "1", "start": 1}\n'
        '{"op": "get", "result": "1", "start": 3, "end": 4}\n',
    ],
)
def test_common_layouts_are_proven(comparison: Comparison, content: str) -> None:
    assert comparison.check(content)["verdict"] is Verdict.VALID
    assert len(comparison.proven) == len({call.key for call in comparison.history.calls})


@pytest.mark.parametrize(
    "rows",
    [
        ("write,5,,1,", "write,6,,2,3", "read,,6,4,5", "read,,5,6,7"),
        ("write,5,,1,2", "write,6,failed,3,4", "read,,5,5,6"),
        ("write,5,,1,2", "delete,,,3,4", "read,,,5,6", "write,5,,7,8", "read,,5,9,10"),
        ("read,,7,1,2", "write,5,,3,4", "read,,5,5,6"),
        ("write,5,,1,2", 'cas,"[5, 6]",,3,', 'cas,"[6, 7]",,4,', "read,,7,5,6"),
        ("write,5,,1,2", 'cas,"[5, 6]",true,3,6', 'cas,"[5, 7]",false,4,5'),
        ("append,a1,,1,", "append,b,,2,3", 'read,,"[""b"", ""a1""]",4,5', "append,c,,1,"),
        ("add,5,,1,4", "add,6,,2,3", "read,,[6],2,3", 'read,,"[5, 6]",5,6'),
        ("incr,,,1,2", "add,5,,3,", "read,,6,4,5"),
    ],
)
def test_outcomes_and_data_types_are_proven(comparison: Comparison, rows: tuple[str, ...]) -> None:
    assert comparison.check(table(*rows))["verdict"] is Verdict.VALID
    assert comparison.proven == {None}


@pytest.mark.long
@pytest.mark.parametrize(
    "rows",
    [
        ("write,5,,1,2", "write,6,,3,4", "read,,5,5,6"),
        ("write,5,failed,1,2", "read,,5,5,6"),
        ("write,5,,1,2", 'cas,"[5, 6]",true,3,6', 'cas,"[5, 7]",true,3,6'),
        ("write,5,,1,2", 'cas,"[6, 7]",true,3,6', 'cas,"[7, 6]",true,3,6'),
        ("write,5,,1,2", 'cas,"[5, 6]",false,3,4', "write,7,,5,6"),
        ("write,5,,1,2", "write,5.0,,3,4", 'cas,"[5, 6]",false,5,6'),
        ("append,5,,1,9", "append,6,,1,9", "read,,[5],2,8", "read,,[6],2,8"),
        ("append,5,,1,9", 'read,,"[5, 5]",2,8'),
        ("append,5,,1,2", 'read,,"[""5""]",3,4'),
        ("add,5,,1,9", "add,6,,1,9", "read,,[5],2,8", "read,,[6],2,8"),
        ("add,5,,1,9", "add,6,,1,2", 'read,,"[5, 5]",3,8'),
        ("add,2,,1,9", "read,,1,3,4"),
        ("add,2,,1,2", "decr,2,,3,4", "read,,4,5,6"),
    ],
)
def test_violations_are_not_proven(comparison: Comparison, rows: tuple[str, ...]) -> None:
    assert comparison.check(table(*rows))["verdict"] is Verdict.VIOLATED


@pytest.mark.parametrize(
    "content",
    [
        VALID + "0,write,x,7,9,8\n",
        VALID + "0,write,x,7,9,1o\n",
        VALID + "0,write,x,7,9\n",
        VALID + '0,write,x,a"b,9,10\n',
        VALID + '0,write,x,"a\nb",9,10\n',
        VALID + " # 0,write,x,7,9,10\n",
        VALID + "0,write,1,7,9,10\n0,write,1.0,8,11,12\n0,read,1,7,13,14\n",
        VALID.encode() + b"\xff,write,x,7,9,10\n",
        VALID.replace("\n", "\r"),
        HEADER,
        table("invoke,0,write,5,1,", "ok,0,write,5,2,", header="type,client,op,value,start,end"),
        table("write,5,77,1,2", "write,6,78,3,4", "read,,6,5,6"),
        '{"op": "put", "value": 1, "start": 1, "end": 2}\n{"op": "get", "start": 3 "end": 4}\n',
        '{"op": "put", "value": 1, "start": 1, "end": 2}\n'
        '{"op": "get", "output": {"value": 1}, "start": 3}\n',
    ],
)
def test_unusual_files_are_left_to_the_general_path(
    comparison: Comparison, content: str | bytes
) -> None:
    comparison.check(content)
    assert not comparison.proven


def test_own_names_are_applied(comparison: Comparison) -> None:
    content = table(
        "save,5,1,2,fine", "save,6,3,4,E1", "get,5,5,6,fine", header="op,value,t0,t1,ok"
    )
    finding = comparison.check(
        content,
        operations={"save": "write", "other": "read"},
        columns={"t0": "start", "t1": "end"},
        outcomes={"fine": "ok", "E1": "fail"},
    )
    assert (finding["verdict"], comparison.proven) == (Verdict.VALID, {None})
    # The last read has the form of the one before it, but its result is an outcome.
    content = table("write,v1,,1,2", "read,,v1,3,4", "read,,E2,5,6")
    assert comparison.check(content, outcomes={"E2": "fail"})["verdict"] is Verdict.VALID


@pytest.mark.long
@pytest.mark.parametrize("kind", histories.CHANGES)
def test_only_the_key_with_a_violation_is_parsed_in_full(
    comparison: Comparison, monkeypatch: pytest.MonkeyPatch, kind: str
) -> None:
    monkeypatch.setattr(histories, "PER_KEY", 10)
    monkeypatch.setattr(graph, "OPERATIONS_MAX", 100)
    monkeypatch.setattr(meanings, "_BATCH_ROWS", 100)
    monkeypatch.setattr(spans, "_BLOCK_BYTES", 1_000)
    lines = [line for line, _ in histories.rows(kind, 400, Random(1))]
    stale = {"register": "", "counter": "0"}.get(kind, "[]")
    finding = comparison.check("".join(lines) + f"0,read,3,{stale},100000,100001\n")
    assert finding["violations"] == 1
    assert len(lines) + 1 in finding["witnesses"][0]["operations"]
    assert len(comparison.proven) > 25
    assert len(comparison.history.calls) < 200


@pytest.mark.long
@sample_sizes(120, 300)
def test_random_tables_get_the_same_finding(
    size: int, comparison: Comparison, monkeypatch: pytest.MonkeyPatch
) -> None:
    count, limit = history_count(size), graph.OPERATIONS_MAX
    monkeypatch.setattr(meanings, "_BATCH_ROWS", 16)
    monkeypatch.setattr(spans, "_BLOCK_BYTES", 700)
    tally = Counter[tuple[str, bool]]()  # by verdict, and whether the fast path proved keys
    for seed in range(count):
        # Violations use the fast path only in histories that are too large for a causal graph.
        monkeypatch.setattr(graph, "OPERATIONS_MAX", 0 if seed % 5 else limit)
        rng = Random(seed)
        if seed % 2:
            content, options = random_table(rng)
            result = comparison.check(content, **options)
        else:
            case = random_case(
                rng, rng.choice([kind for kind in OBJECT_KINDS if kind not in QUEUES])
            )
            initial = rng.choice((None, None, "unknown", "{}", json.dumps(case.initial)))
            result = comparison.check(rng.choice((as_csv, as_json_lines))(case), initial=initial)
        verdict = result["verdict"].value if isinstance(result, dict) else "error"
        tally[verdict, bool(comparison.proven)] += 1
    print(sorted(tally.items()))
    assert tally["valid", True] > 2 * tally["valid", False]
    assert tally["violated", True] > count / 100
