"""The isolation check of a run whose transactions meet deletes and plain writes."""

from dataclasses import replace
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.analysis.checks.transactions import CHECK
from replication.checker.view import View
from replication.cli import main
from replication.history import OperationKind
from tests.support.histories import REGISTER, Script, seen

PROMISES = replace(REGISTER, transactions=True, isolation="serializable")


@pytest.mark.parametrize("transaction", ["removal", None])
@pytest.mark.parametrize(("sees_delete", "verdict"), [(True, "valid"), (False, "violated")])
def test_a_transaction_sees_an_earlier_delete(
    transaction: str | None, sees_delete: bool, verdict: str
) -> None:
    script = Script(promises=PROMISES)
    put = script.write("c1", "k", 1, 2, transaction="first")
    delete = script.write("c1", "k", 3, 4, OperationKind.DELETE, transaction=transaction)
    versions = seen(delete, tombstone=True) if sees_delete else seen(put)
    script.read("c2", "k", 5, 6, seen=versions, transaction="last")
    assert CHECK.look(View(script.history)).verdict == verdict


@pytest.mark.parametrize(("version", "verdict"), [(1, "valid"), (0, "violated")])
def test_a_transaction_sees_the_latest_plain_write(version: int, verdict: str) -> None:
    script = Script(promises=PROMISES)
    puts = [script.write("c1", "k", 1, 2), script.write("c1", "k", 3, 4)]
    script.write("c1", "unrelated", 5, 6)
    script.read("c2", "k", 7, 8, puts[version], transaction="reader")
    finding = CHECK.look(View(script.history))
    assert (finding.verdict, finding.coverage.judged) == (verdict, 3)


@pytest.mark.long
def test_raft_passes_a_mixed_workload(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    operations = [
        'kind = "put", key = "left", value = "plain"',
        'kind = "get", key = "left", transaction = "look"',
        'kind = "get", key = "right", transaction = "look"',
        'kind = "put", key = "right", value = "atomic", transaction = "move"',
        'kind = "delete", key = "left", transaction = "move"',
        'kind = "get", key = "left", transaction = "again"',
        'kind = "get", key = "right", transaction = "again"',
    ]
    listed = ", ".join(f'{{ client = "c1", {operation} }}' for operation in operations)
    scenario = tmp_path / "mixed.toml"
    scenario.write_text(
        'title = "Mixed workload"\n'
        'question = "Do plain writes and transactions mix?"\n'
        'run = { duration = "1s", warmup = "0s", side = "leader" }\n'
        "cluster = { nodes = 3 }\n"
        f'workload = {{ kind = "explicit", operation = [{listed}] }}\n'
    )
    monkeypatch.chdir(tmp_path)
    result = CliRunner().invoke(main, ["simulate", str(scenario), "-q"])
    assert result.exit_code == 0, result.output
    checked = CliRunner().invoke(main, ["check"]).output
    assert "Isolation: 4 transactions fit one order" in checked
