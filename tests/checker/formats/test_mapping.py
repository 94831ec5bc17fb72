"""The user's own names for operations, columns and outcomes."""

from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.checker.findings import Verdict
from replication.cli import main
from tests.support.history_text import check_text, error_message

VALID, VIOLATED = Verdict.VALID, Verdict.VIOLATED
TABLE = (
    "who;what;howmuch;t0;t1;verdict\na;Einzahlen;5;1;2;gut\na;ping;;3;4;gut\nb;Saldo;SUM;5;6;gut"
)
OPTIONS = {
    "columns": {"who": "client", "what": "operation", "howmuch": "value", "t0": "start",
                "t1": "end", "verdict": "outcome"},
    "operations": {"einzahlen": "incr", "Saldo": "read", "ping": "ignore"},
    "outcomes": {"gut": "ok"},
}  # fmt: skip
EVENTS = "".join(
    f"{{:process 0 :type :{kind} :f :{name} :value {value} :node :n1}}\n"
    for name, value in (("stash", 1), ("ping", "nil"), ("read", "SEEN"))
    for kind in ("invoke", "ok")
)


def test_a_table_with_only_its_own_names_is_checked(tmp_path: Path) -> None:
    finding = check_text(tmp_path, TABLE.replace("SUM", "5"), **OPTIONS)
    assert finding.verdict is VALID
    assert finding.coverage.notes == ["1 operation named ping ignored"]
    assert check_text(tmp_path, TABLE.replace("SUM", "0"), **OPTIONS).verdict is VIOLATED


@pytest.mark.parametrize(
    ("missing", "hint"),
    [
        ("columns", "--column NAME=ROLE"),
        ("operations", "--operation einzahlen=OPERATION"),
        ("outcomes", "--outcome WORD=OUTCOME"),
    ],
)
def test_an_unknown_name_is_rejected_with_its_option(
    missing: str, hint: str, tmp_path: Path
) -> None:
    assert hint in error_message(tmp_path, TABLE, **OPTIONS | {missing: {}})


def test_operations_of_events_are_mapped_and_other_fields_listed(tmp_path: Path) -> None:
    assert "--operation stash=OPERATION" in error_message(tmp_path, EVENTS)
    operations = {"stash": "add", "ping": "ignore"}
    finding = check_text(tmp_path, EVENTS.replace("SEEN", "#{1}"), operations=operations)
    assert (finding.title, finding.verdict) == ("Linearizable as set", VALID)
    assert {"ignored fields: :node", "1 operation named :ping ignored"} <= {*finding.coverage.notes}
    lost = EVENTS.replace("SEEN", "#{}")
    assert check_text(tmp_path, lost, operations=operations).verdict is VIOLATED


def test_fields_of_events_are_mapped(tmp_path: Path) -> None:
    text = "".join(
        f'{{"process": 0, "type": "{kind}", "op": "{name}", "{field}": 1}}\n'
        for name, field in (("write", "value"), ("read", "got"))
        for kind in ("invoke", "ok")
    )
    assert check_text(tmp_path, text, columns={"op": "operation", "got": "result"}).verdict is VALID
    assert "events have no end" in error_message(tmp_path, text, columns={"got": "end"})


def test_a_mapping_overrides_a_known_name(tmp_path: Path) -> None:
    text = "op,node,value,start,end\nput,a,1,1,2\nput,b,2,3,4\nget,a,1,5,6\n"
    assert check_text(tmp_path, text).verdict is VIOLATED
    assert check_text(tmp_path, text, columns={"node": "key"}).verdict is VALID


def test_a_mapping_without_effect_or_meaning_is_reported(tmp_path: Path) -> None:
    text = "op,value,start,end\nput,1,1,2\nget,1,5,6\n"
    notes = check_text(tmp_path, text, operations={"debit": "subtract"}).coverage.notes
    assert "--operation debit=subtract had no effect: the history has no such name" in notes
    message = error_message(tmp_path, text, columns={"value": "valeu"})
    assert message == "--column value=valeu: did you mean 'value'?"
    message = error_message(tmp_path, text, columns={"op": "key", "value": "key"})
    assert message == "--column gives the role key to both op and value"


@pytest.mark.parametrize("command", ["check", "explain"])
def test_the_commands_take_the_options(command: str, tmp_path: Path) -> None:
    path = tmp_path / "events.edn"
    path.write_text(EVENTS.replace("SEEN", "#{}"))
    options = ["--operation", "stash=add", "--operation", "ping=ignore", "--column", "node=key"]
    result = CliRunner().invoke(main, [command, str(path), *options])
    assert "had added 1 to :n1" in " ".join(result.output.split())
    result = CliRunner().invoke(main, [command, str(path), "--operation", "stash"])
    assert (result.exit_code, "expected NAME=" in result.output) == (2, True)
    result = CliRunner().invoke(main, [command, "latest", "--outcome", "gut=ok"])
    assert (result.exit_code, "only for history files" in result.output) == (2, True)


def test_a_read_of_every_replica_is_not_taken_for_a_set(tmp_path: Path) -> None:
    text = EVENTS.replace("SEEN", '{"n1" [1] "n2" []}')
    message = error_message(tmp_path, text, operations={"stash": "add", "ping": "ignore"})
    assert message == "history:6: a read returned a map, expected the value of one object"
