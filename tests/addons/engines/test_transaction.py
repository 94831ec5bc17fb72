"""Database transactions: interactive ones, and the anomalies that each isolation level allows."""

import asyncio
from collections.abc import Sequence
from pathlib import Path

import pytest

from leader.databases.zookeeper import Zookeeper
from replication import api
from replication.addons.engines.engine import Engine, StoredValue
from replication.addons.engines.host import Host
from replication.addons.engines.open_transactions import (
    ComputeWrites,
    OpenTransactions,
    ReadResults,
)
from replication.addons.engines.transaction import Isolation, Transaction, TransferMode
from replication.errors import Conflict, InvalidRequest, Unreachable
from replication.history import OperationKind, Outcome, Phase
from replication.plan.model import PlannedClient, PlannedOperation, Route
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.client.attempts import Attempt
from replication.running.client.routing import Topology
from replication.running.client.session import FinishedOperation, Session, Step
from replication.v1 import storage_pb2
from tests.support.harness.databases import running_database

HOST = Host("n1", "", "", Path())


def planned_operations(system: str) -> list[PlannedOperation]:
    """Return the first client's operations with ``system`` on the leader side."""
    plan = api.load_scenario("transfers", [f"cluster.leader={system}"]).plan
    return list(plan.operations("c1", Family.LEADER))


def test_sql_database_uses_open_transactions_instead_of_compare_and_set() -> None:
    """Client-side checks would hide the anomalies that its isolation level allows."""
    for entry in planned_operations("postgresql"):
        alone = not entry.kind.is_write and len(entry.also) > 1
        assert entry.stays_open is not alone
        assert entry.kind in (OperationKind.GET, OperationKind.PUT)
    assert not any(entry.stays_open for entry in planned_operations("etcd"))
    assert OperationKind.COMPARE_AND_SET in {entry.kind for entry in planned_operations("etcd")}


def test_only_reads_followed_by_writes_open_a_transaction() -> None:
    """Plain writes would be rejected, because there is no open transaction to commit."""
    listed = [
        ("get", None),
        ("put", None),
        ("put", "t1"),
        ("get", "t1"),
        ("get", "t2"),
        ("put", "t2"),
    ]
    tables = {
        "title": "A few operations",
        "question": "Which belong together?",
        "cluster": {"leader": "postgresql"},
        "workload": {
            "kind": "explicit",
            "operation": [
                {
                    "client": "c1",
                    "at": f"{number}s",
                    "kind": kind,
                    "key": "k",
                    **({"value": "v"} if kind == "put" else {}),
                    **({"transaction": name} if name else {}),
                }
                for number, (kind, name) in enumerate(listed, 1)
            ],
        },
    }
    plan = read_scenario(tables, "few", "few.toml").plan
    results = [entry.stays_open for entry in plan.operations("c1", Family.LEADER)]
    assert results == [False] * 4 + [True] * 2


def begin_step(session: Session, kind: OperationKind, sequence: int) -> Step:
    """Begin one half of a transaction over two keys."""
    parts = [
        PlannedOperation("c1", number, None, kind, key, value="v", stays_open=True)
        for number, key in enumerate("ab", sequence)
    ]
    first = PlannedOperation(
        "c1", sequence, None, kind, "a", value="v", stays_open=True, also=(parts[1],)
    )
    return session.begin(0, first, index=sequence, phase=Phase.LOAD)


def test_open_transaction_writes_on_the_node_it_read_from_or_fails() -> None:
    client = PlannedClient("c1", "n1", Route.FOLLOW)
    session = Session(
        client, Topology(Family.LEADER, ("n1", "n2", "n3"), is_multi_leader=True), 10**9
    )
    step = begin_step(session, OperationKind.GET, 1)
    assert isinstance(step, Attempt)
    step = session.on_result(1, Unreachable(step.node))
    assert isinstance(step, Attempt)
    assert (step.node, step.stays_open, step.operation_left_ns) == ("n2", "c1", 10**9 - 1)
    reads = [storage_pb2.GetResponse()] * 2
    session.on_result(2, storage_pb2.TransactResponse(reads=reads))
    step = begin_step(session, OperationKind.PUT, 3)
    assert isinstance(step, Attempt)
    assert step.node == "n2", "not the client's home node"
    step = session.on_result(3, Unreachable("n2"))
    assert isinstance(step, FinishedOperation)
    assert step.operation.outcome is Outcome.FAIL


def test_single_write_commits_the_open_transaction() -> None:
    client = PlannedClient("c1", "n1", Route.FOLLOW)
    session = Session(client, Topology(Family.LEADER, ("n1",)), 10**9)
    write = PlannedOperation("c1", 1, None, OperationKind.PUT, "a", value="v", stays_open=True)
    step = session.begin(0, write, index=1, phase=Phase.LOAD)
    assert isinstance(step, Attempt)
    assert isinstance(step.request, storage_pb2.TransactRequest)


class FakeAccount:
    """A fake database with one account, which logs how each transaction ended."""

    def __init__(self) -> None:
        self.balance = "100"
        self.ended: list[str] = []

    async def perform(
        self, host: Host, transaction: Transaction, decide: ComputeWrites
    ) -> ReadResults:
        results = [StoredValue(self.balance) for _ in transaction.reads]
        try:
            writes = await decide(results)
        except BaseException:
            self.ended.append("rolled back")
            raise
        self.balance = writes.get("a", self.balance)
        self.ended.append("committed")
        return results


def test_client_has_one_open_transaction_and_may_abandon_it() -> None:
    account = FakeAccount()

    async def run() -> None:
        transactions = OpenTransactions(account.perform)
        reads, writes = (
            Transaction(["a"], client="c1"),
            Transaction(writes={"a": "90"}, client="c1"),
        )
        assert await transactions.transact(HOST, Transaction(["a"])) == [StoredValue("100")]
        assert account.ended == ["committed"], "a read-only transaction does not stay open"
        await transactions.transact(HOST, reads)
        assert await transactions.transact(HOST, reads) == [StoredValue("100")]
        await transactions.transact(HOST, writes)
        assert account.ended == ["committed", "rolled back", "committed"]
        with pytest.raises(Conflict):
            await transactions.transact(HOST, writes)
        assert account.balance == "90"

    asyncio.run(run())


def test_locks_are_released_if_the_writes_never_arrive() -> None:
    account = FakeAccount()

    async def run() -> None:
        transactions = OpenTransactions(account.perform)
        for client, mode in (("c1", TransferMode.RECOMMENDED), ("c2", TransferMode.NAIVE)):
            reads = Transaction(["a"], client=client, timeout_s=0.01)
            await transactions.transact(HOST, reads, mode)
        await asyncio.sleep(0.05)
        assert account.ended == ["rolled back"], "only the transaction that holds locks"
        with pytest.raises(Conflict):
            await transactions.transact(HOST, Transaction(writes={"a": "1"}, client="c1"))
        await transactions.transact(HOST, Transaction(writes={"a": "2"}, client="c2"))
        assert account.balance == "2"

    asyncio.run(run())


def test_transaction_is_rolled_back_if_its_client_stops_waiting_for_a_lock() -> None:
    account = FakeAccount()

    async def run() -> None:
        unlocked, ended = asyncio.Event(), asyncio.Event()

        async def perform(host: Host, asked: Transaction, decide: ComputeWrites) -> ReadResults:
            await unlocked.wait()
            try:
                return await account.perform(host, asked, decide)
            finally:
                ended.set()

        transactions, reads = OpenTransactions(perform), Transaction(["a"], client="c1")
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(transactions.transact(HOST, reads), 0.01)
        unlocked.set()
        await asyncio.wait_for(ended.wait(), 10)
        assert account.ended == ["rolled back"]

    asyncio.run(run())


@pytest.mark.needs(database_in="name")
@pytest.mark.processes
@pytest.mark.parametrize(("name", "settings"), [("postgresql", {"copies": 0}), ("galera", {})])
def test_recommended_sql_client_loses_no_update(
    name: str, settings: dict[str, int], tmp_path: Path
) -> None:
    async def run() -> None:
        async with running_database(name, tmp_path, **settings) as engine:
            engine.transfer_mode, host = TransferMode.RECOMMENDED, engine.hosts["n1"]
            assert len(await aborted_clients(engine, "a", "a")) == 1, "missing rows have no lock"
            await engine.transact(host, Transaction(["a"], client="c1"))
            second = asyncio.create_task(engine.transact(host, Transaction(["a"], client="c2")))
            await asyncio.sleep(0.1)
            await engine.transact(host, Transaction(writes={"a": "90"}, client="c1"))
            assert await second == [StoredValue("90")]

    asyncio.run(run())


@pytest.mark.needs("etcd")
@pytest.mark.processes
def test_etcd_reads_more_keys_than_a_transaction_allows(tmp_path: Path) -> None:
    keys = [f"k{number}" for number in range(200)]

    async def run() -> None:
        async with running_database("etcd", tmp_path) as engine:
            host, writes = engine.hosts["n1"], {"k0": "first", "k99": "last", "k1x": "unread"}
            await engine.transact(host, Transaction(writes=writes))
            expected = [StoredValue(writes[key]) if key in writes else None for key in keys]
            assert await engine.transact(host, Transaction(keys)) == expected
            with pytest.raises(InvalidRequest, match="too many operations"):
                await engine.transact(host, Transaction(writes=dict.fromkeys(keys, "")))

    asyncio.run(run())


async def aborted_clients(engine: Engine, *keys: str) -> list[str]:
    """Have two clients read both accounts and then write one each; return the aborted clients."""
    host, aborted = engine.hosts["n1"], []
    for client in ("c1", "c2"):
        await engine.transact(host, Transaction(["a", "b"], client=client))

    async def write(client: str, key: str) -> None:
        try:
            await engine.transact(host, Transaction(writes={key: client}, client=client))
        except Conflict:
            aborted.append(client)

    await asyncio.gather(*map(write, ("c1", "c2"), keys))
    return aborted


@pytest.mark.needs(database_in="name")
@pytest.mark.processes
@pytest.mark.parametrize(
    ("name", "level", "lost_update", "write_skew"),
    [
        ("postgresql", Isolation.READ_COMMITTED, True, True),
        ("postgresql", Isolation.REPEATABLE_READ, False, True),
        ("postgresql", Isolation.SERIALIZABLE, False, False),
        ("galera", Isolation.REPEATABLE_READ, True, True),
        ("galera", Isolation.SERIALIZABLE, False, False),
    ],
)
def test_isolation_level_allows_the_documented_anomalies(
    name: str, level: Isolation, lost_update: bool, write_skew: bool, tmp_path: Path
) -> None:
    alone = {"copies": 0} if name == "postgresql" else {}

    async def run() -> None:
        async with running_database(name, tmp_path, isolation=level, **alone) as engine:
            first = Transaction(writes={"a": "100", "b": "100"})
            await engine.transact(engine.hosts["n1"], first)
            assert bool(await aborted_clients(engine, "a", "a")) is not lost_update
            assert bool(await aborted_clients(engine, "a", "b")) is not write_skew

    asyncio.run(run())


@pytest.mark.needs(database_in="name")
@pytest.mark.processes
@pytest.mark.parametrize(("name", "nodes"), [("etcd", 1), ("redis", 1), ("zookeeper", 2)])
def test_transaction_writes_only_if_all_checks_pass(name: str, nodes: int, tmp_path: Path) -> None:
    async def run() -> None:
        async with running_database(name, tmp_path, nodes) as engine:
            host = engine.hosts["n1"]

            async def texts(*keys: str) -> Sequence[str | None]:
                results = await engine.transact(host, Transaction(keys))
                return [entry and entry.text for entry in results]

            await engine.transact(
                host, Transaction(checks={"a": None}, writes={"a": "1", "b": "2"})
            )
            assert await texts("b", "c", "a") == ["2", None, "1"]
            for wrong in ({"a": "1", "b": None}, {"c": "3"}, {"a": "2"}):
                with pytest.raises(Conflict):
                    await engine.transact(
                        host, Transaction(checks=wrong, writes={"a": "5", "c": "5"})
                    )
            assert await texts("a", "b", "c") == ["1", "2", None]

    asyncio.run(run())


@pytest.mark.needs("zookeeper")
@pytest.mark.processes
def test_zookeeper_aborts_if_a_key_checked_as_absent_was_created(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def run() -> None:
        async with running_database("zookeeper", tmp_path, 2) as engine:
            assert isinstance(engine, Zookeeper)
            host, get = engine.hosts["n1"], engine._get

            async def get_then_interfere(host: Host, key: str) -> tuple[str, int] | None:
                results = await get(host, key)
                if key == "b":
                    await engine.write(host, "a", "1", storage_pb2.CONSISTENCY_UNSPECIFIED)
                return results

            await engine.transact(host, Transaction(checks={"a": None}, writes={"c": "3"}))
            monkeypatch.setattr(engine, "_get", get_then_interfere)
            with pytest.raises(Conflict):
                await engine.transact(host, Transaction(checks={"a": None}, writes={"b": "2"}))

    asyncio.run(run())
