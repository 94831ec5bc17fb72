"""No result depends on the wording of a stored message, unless an earlier release wrote it."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from replication.analysis.analyse import analyse
from replication.errors import Indefinite, NotLeader, OperationError, QuorumTimeout
from replication.history import History, Operation, Outcome
from replication.history.files import HISTORY_FILE, read_history, write_history
from replication.history.migration import migrate_header
from replication.protocol import Family
from replication.running.client.recording import Recorder
from tests.support.histories import Script


def failed_write(script: Script, error: OperationError | None) -> Operation:
    script.write("c1", "k", 0, 500, outcome=Outcome.UNKNOWN)
    write = script.history.operations[-1]
    recorder = Recorder(Family.LEADER)
    recorder.record_failure(write.complete_ns, write, error, may_have_applied=True)
    return write


def read_back(history: History, folder: Path, without: tuple[str, ...] = ()) -> History:
    """Store a history, remove the fields ``without`` from every line, and read it."""
    write_history(history, folder)
    path = folder / HISTORY_FILE
    lines = []
    for record in map(json.loads, path.read_text(encoding="utf-8").splitlines()):
        lines.append(json.dumps({key: record[key] for key in record if key not in without}))
    path.write_text("\n".join(lines), encoding="utf-8")
    return read_history(folder)


@pytest.mark.parametrize(
    ("error", "is_timeout"),
    [
        (None, True),
        (Indefinite("TIMEOUT", "deadline exceeded"), True),
        (Indefinite("UNAVAILABLE", "the pool was not refilled in time"), False),
        (QuorumTimeout(1, 2), False),
    ],
)
def test_a_timeout_is_recognized_by_its_code(
    error: OperationError | None, is_timeout: bool, tmp_path: Path
) -> None:
    script = Script()
    failed_write(script, error)
    assert read_back(script.history, tmp_path).operations[0].is_timeout is is_timeout


def test_an_old_history_gets_the_details_of_errors_from_their_messages(tmp_path: Path) -> None:
    script = Script()
    failed_write(script, Indefinite("TIMEOUT", "no answer from n1 in time"))
    failed_write(script, NotLeader("n2", 3, address="localhost:1"))
    stored = read_back(script.history, tmp_path, without=("error_code", "leader_hint"))
    assert stored.operations == script.history.operations


def test_a_power_loss_explains_a_lost_write_whatever_its_description(tmp_path: Path) -> None:
    script = Script()
    script.history.promises = replace(script.history.promises, synced=False)
    script.write("c1", "k", 0, 10)
    fault = script.fault("disk", ["n1"], 20, 30, words="power off n1", power_loss=True)
    script.final("k")
    assert analyse(read_back(script.history, tmp_path)).beyond_tolerance

    fault.words, fault.power_loss = "cut the power of n1", False
    assert not analyse(read_back(script.history, tmp_path)).beyond_tolerance
    assert analyse(read_back(script.history, tmp_path, without=("power_loss",))).beyond_tolerance


def test_the_ranges_of_an_earlier_sharded_run_come_from_its_settings() -> None:
    header = {"format": 4, "promises": {"election": {}}, "settings": {"split_at": "n, g"}}
    migrate_header(header)
    assert header["promises"]["election"]["first_keys"] == ["", "g", "n"]


@pytest.mark.parametrize(
    ("backend", "settings", "sentence", "is_ordered"),
    [
        ("dynamo", {"ring_changes": "joint"}, "", True),
        ("dynamo", {"ring_changes": "eager"}, "", False),
        ("cassandra", {}, "", True),
        ("cassandra", {}, "A killed node can lose its latest writes.", False),
        ("raft", {}, "", False),
    ],
)
def test_an_earlier_history_says_whether_paxos_ordered_its_compare_and_sets(
    backend: str, settings: dict[str, str], sentence: str, is_ordered: bool
) -> None:
    promises: dict[str, object] = {"sentence": sentence}
    migrate_header({"format": 4, "backend": backend, "promises": promises, "settings": settings})
    assert promises["ordered_cas"] is is_ordered
