"""The CQL that the Cassandra adapter sends, and how it prepares a node's folder."""

import asyncio
import contextlib
from collections.abc import Sequence
from itertools import islice
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from leaderless.databases import cassandra as adapter
from leaderless.databases.cassandra import Cassandra, CassandraSettings
from replication.addons.engines.engine import StoredValue
from replication.addons.engines.host import Host
from replication.addons.engines.transaction import Transaction, TransferMode
from replication.errors import Conflict, Unreachable
from replication.v1 import storage_pb2

HOST = Host("n1", "", "", Path())


class RecordingCassandra(Cassandra):
    """Records each query instead of sending it, and answers with fixed rows."""

    def __init__(self, mode: TransferMode | None, rows: list[Any]) -> None:
        super().__init__(CassandraSettings(), {"n1": HOST})
        self.transfer_mode, self.rows = mode, rows
        self.sent: list[tuple[str, Sequence[object], str]] = []

    async def _query(
        self, host: Host, query: str, values: Sequence[object], level: str
    ) -> list[Any]:
        self.sent.append((query, values, level))
        return self.rows


@pytest.mark.parametrize(
    ("mode", "is_precheck", "level"),
    [
        (TransferMode.RECOMMENDED, False, "SERIAL"),
        (TransferMode.RECOMMENDED, True, "QUORUM"),
        (TransferMode.NAIVE, False, "QUORUM"),
    ],
)
def test_accounts_are_read_in_one_query(mode: TransferMode, is_precheck: bool, level: str) -> None:
    engine = RecordingCassandra(mode, [("a", "90", 7)])
    values = asyncio.run(engine.transact(HOST, Transaction(["b", "a"], is_precheck=is_precheck)))
    assert values == [None, StoredValue("90", 7000)]
    assert [sent[1:] for sent in engine.sent] == [([["b", "a"]], level)]


@pytest.mark.parametrize("name", ["LOCAL_ONE", "LOCAL_QUORUM", "EACH_QUORUM"])
def test_regional_levels_reach_the_driver(name: str) -> None:
    engine, level = (
        RecordingCassandra(None, []),
        storage_pb2.Consistency.Value(f"CONSISTENCY_{name}"),
    )
    asyncio.run(engine.write(HOST, "a", "1", level))
    asyncio.run(engine.read(HOST, "a", level))
    assert [sent[2] for sent in engine.sent] == [name, name]


def test_checks_become_conditions_of_the_batch() -> None:
    engine = RecordingCassandra(TransferMode.RECOMMENDED, [(False,)])
    transfer = Transaction(checks={"a": "100", "b": None}, writes={"a": "90", "b": "110"})
    with pytest.raises(Conflict):
        asyncio.run(engine.transact(HOST, transfer))
    ((query, values, _),) = engine.sent
    assert query.count("WHERE bank = 'bank' AND key = ? IF held = ?") == 2
    assert values == ["90", "a", "100", "110", "b", None]


def test_other_workloads_keep_one_partition_per_key() -> None:
    engine = RecordingCassandra(None, [])
    asyncio.run(engine.transact(HOST, Transaction(writes={"a": "1", "b": "2"})))
    insert = "INSERT INTO lab.store (key, held) VALUES (?, ?)"
    batch = f"BEGIN BATCH {insert}; {insert}; APPLY BATCH"
    assert engine.sent == [(batch, ["a", "1", "b", "2"], "QUORUM")]


def test_only_segments_without_a_header_are_deleted_before_a_start(tmp_path: Path) -> None:
    commit_log = tmp_path / "data" / "commitlog"
    commit_log.mkdir(parents=True)
    segments = {
        "CommitLog-7-1.log": b"\0\0\0\7 synced",
        "CommitLog-7-2.log": bytes(4096) + b"a torn write",
        "CommitLog-7-3.log": bytes(4096),
        "CommitLog-7-4.log": b"",
    }
    for name, content in segments.items():
        (commit_log / name).write_bytes(content)
    host = Host("n1", "", "", tmp_path)
    asyncio.run(Cassandra(CassandraSettings(), {"n1": host}).prepare(host))
    assert [path.name for path in commit_log.iterdir()] == ["CommitLog-7-1.log"]


@pytest.mark.needs("cassandra")
def test_the_driver_has_no_request_timeout_and_no_backoff(monkeypatch: pytest.MonkeyPatch) -> None:
    from cassandra.cluster import Cluster

    monkeypatch.setattr(Cluster, "connect", lambda cluster: cluster)
    cluster = adapter._open_session(Host("n1", "127.0.0.1", "127.0.0.1", Path()), None)
    cluster.shutdown()
    assert cluster.profile_manager.default.request_timeout is None
    assert list(islice(cluster.reconnection_policy.new_schedule(), 1000)) == [0.1] * 1000


def engine_with_session(session: Mock) -> Cassandra:
    engine = Cassandra(CassandraSettings(), {"n1": HOST})
    engine._sessions["n1"], engine._unanswered["n1"] = session, set()
    return engine


@pytest.mark.needs("cassandra")
def test_requests_share_a_preparation_that_outlasts_the_timeout_of_the_driver() -> None:
    from cassandra import OperationTimedOut

    session = Mock(prepare=Mock(side_effect=[OperationTimedOut(), "statement"]))
    engine = engine_with_session(session)

    async def run() -> list[str]:
        return await asyncio.gather(*(engine._prepared_statement(HOST, "query") for _ in range(9)))

    assert (asyncio.run(run()), session.prepare.call_count) == (["statement"] * 9, 2)


@pytest.mark.needs("cassandra")
def test_abandoned_requests_count_towards_the_limit_until_they_are_answered(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(adapter, "REQUESTS_MAX", 1)
    session = Mock()
    engine = engine_with_session(session)

    async def send_and_abandon() -> None:
        request = asyncio.create_task(engine._execute(HOST, Mock(), "ONE"))
        await asyncio.sleep(0)
        request.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await request

    async def run() -> None:
        await send_and_abandon()
        with pytest.raises(Unreachable):
            await send_and_abandon()
        for callbacks in session.execute_async.return_value.add_callbacks.call_args_list:
            callbacks.args[0]([])
        await send_and_abandon()

    asyncio.run(run())
    assert session.execute_async.call_count == 2
