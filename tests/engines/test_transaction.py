"""Transactions of databases: those that stay open, and what each level lets through."""

import asyncio
from collections.abc import Sequence
from pathlib import Path

import pytest

from leader.zookeeper import Zookeeper
from replication import api
from replication.client.session import Attempt, Finished, Session, Step
from replication.engines.engine import Engine, Held, Host
from replication.engines.open_transactions import Decide, Found, OpenTransactions
from replication.engines.transaction import Isolation, Transaction
from replication.errors import Conflict, Unreachable
from replication.history import OperationKind, Outcome, Phase
from replication.plan.model import PlannedClient, PlannedOperation, Route
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.v1 import storage_pb2
from tests.support.harness.databases import served

HOST = Host("n1", "", "", Path())


def planned(system: str) -> list[PlannedOperation]:
    """Return what the first client does with a system that leads."""
    plan = api.load_scenario("transfers", [f"cluster.leader={system}"]).plan
    return list(plan.operations("c1", Family.LEADER))


def test_a_database_watches_over_what_was_read_in_its_own_transaction() -> None:
    """Checks of ours would hide what its level lets through."""
    for each in planned("postgresql"):
        alone = not each.kind.is_write and len(each.also) > 1
        assert each.stays_open is not alone
        assert each.kind in (OperationKind.GET, OperationKind.PUT)
    assert not any(each.stays_open for each in planned("etcd"))
    assert OperationKind.COMPARE_AND_SET in {each.kind for each in planned("etcd")}


def test_only_what_is_read_for_a_write_is_read_in_an_open_transaction() -> None:
    """Plain writes would be refused: no transaction is open that they could end."""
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
    found = [each.stays_open for each in plan.operations("c1", Family.LEADER)]
    assert found == [False] * 4 + [True] * 2


def begun(session: Session, kind: OperationKind, sequence: int) -> Step:
    """Begin one half of a transaction over two keys."""
    parts = [
        PlannedOperation("c1", number, None, kind, key, value="v", stays_open=True)
        for number, key in enumerate("ab", sequence)
    ]
    first = PlannedOperation(
        "c1", sequence, None, kind, "a", value="v", stays_open=True, also=(parts[1],)
    )
    return session.begin(0, first, index=sequence, phase=Phase.LOAD)


def test_who_has_read_in_a_transaction_writes_at_the_same_node_or_not_at_all() -> None:
    client = PlannedClient("c1", "n1", Route.FOLLOW)
    session = Session(client, Family.LEADER, ("n1", "n2", "n3"), 10**9, has_leader=False)
    step = begun(session, OperationKind.GET, 1)
    assert isinstance(step, Attempt)
    step = session.answered(1, Unreachable(step.node))
    assert isinstance(step, Attempt)
    assert (step.node, step.stays_open) == ("n2", "c1")
    reads = [storage_pb2.GetResponse()] * 2
    session.answered(2, storage_pb2.TransactResponse(reads=reads))
    step = begun(session, OperationKind.PUT, 3)
    assert isinstance(step, Attempt)
    assert step.node == "n2", "and not its home"
    step = session.answered(3, Unreachable("n2"))
    assert isinstance(step, Finished)
    assert step.operation.outcome is Outcome.FAIL


def test_a_single_write_ends_the_transaction_that_was_read_in() -> None:
    client = PlannedClient("c1", "n1", Route.FOLLOW)
    session = Session(client, Family.LEADER, ("n1",), 10**9)
    write = PlannedOperation("c1", 1, None, OperationKind.PUT, "a", value="v", stays_open=True)
    step = session.begin(0, write, index=1, phase=Phase.LOAD)
    assert isinstance(step, Attempt)
    assert isinstance(step.request, storage_pb2.TransactRequest)


class Ledger:
    """One account in a database that keeps a record of its transactions."""

    def __init__(self) -> None:
        self.balance = "100"
        self.ended: list[str] = []

    async def perform(self, host: Host, asked: Transaction, decide: Decide) -> Found:
        found = [Held(self.balance) for _ in asked.reads]
        try:
            writes = await decide(found)
        except BaseException:
            self.ended.append("rolled back")
            raise
        self.balance = writes.get("a", self.balance)
        self.ended.append("committed")
        return found


def test_a_client_has_one_open_transaction_and_may_leave_it() -> None:
    ledger = Ledger()

    async def run() -> None:
        transactions = OpenTransactions(ledger.perform)
        reads, writes = (
            Transaction(["a"], client="c1"),
            Transaction(writes={"a": "90"}, client="c1"),
        )
        assert await transactions.transact(HOST, Transaction(["a"])) == [Held("100")]
        assert ledger.ended == ["committed"], "who only reads leaves nothing open"
        await transactions.transact(HOST, reads)
        assert await transactions.transact(HOST, reads) == [Held("100")]
        await transactions.transact(HOST, writes)
        assert ledger.ended == ["committed", "rolled back", "committed"]
        with pytest.raises(Conflict):
            await transactions.transact(HOST, writes)
        assert ledger.balance == "90"

    asyncio.run(run())


async def at_once(engine: Engine, *keys: str) -> list[str]:
    """Let two clients read both accounts, and then each write one; return who was refused."""
    host, refused = engine.hosts["n1"], []
    for client in ("c1", "c2"):
        await engine.transact(host, Transaction(["a", "b"], client=client))

    async def write(client: str, key: str) -> None:
        try:
            await engine.transact(host, Transaction(writes={key: client}, client=client))
        except Conflict:
            refused.append(client)

    await asyncio.gather(*map(write, ("c1", "c2"), keys))
    return refused


@pytest.mark.engines
@pytest.mark.processes
@pytest.mark.long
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
def test_a_level_lets_through_what_its_documentation_says(
    name: str, level: Isolation, lost_update: bool, write_skew: bool, tmp_path: Path
) -> None:
    alone = {"copies": 0} if name == "postgresql" else {}

    async def run() -> None:
        async with served(name, tmp_path, isolation=level, **alone) as engine:
            first = Transaction(writes={"a": "100", "b": "100"})
            await engine.transact(engine.hosts["n1"], first)
            assert bool(await at_once(engine, "a", "a")) is not lost_update
            assert bool(await at_once(engine, "a", "b")) is not write_skew

    asyncio.run(run())


@pytest.mark.engines
@pytest.mark.processes
@pytest.mark.long
@pytest.mark.parametrize(("name", "nodes"), [("etcd", 1), ("redis", 1), ("zookeeper", 2)])
def test_several_keys_are_written_if_all_hold_what_was_read(
    name: str, nodes: int, tmp_path: Path
) -> None:
    async def run() -> None:
        async with served(name, tmp_path, nodes) as engine:
            host = engine.hosts["n1"]

            async def texts(*keys: str) -> Sequence[str | None]:
                found = await engine.transact(host, Transaction(keys))
                return [each and each.text for each in found]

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


@pytest.mark.engines
@pytest.mark.processes
@pytest.mark.long
def test_zookeeper_writes_nothing_if_a_key_has_come_that_was_not_there(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def run() -> None:
        async with served("zookeeper", tmp_path, 2) as engine:
            assert isinstance(engine, Zookeeper)
            host, get = engine.hosts["n1"], engine._get

            async def get_and_be_late(host: Host, key: str) -> tuple[str, int] | None:
                found = await get(host, key)
                if key == "b":
                    await engine.write(host, "a", "1", storage_pb2.CONSISTENCY_UNSPECIFIED)
                return found

            await engine.transact(host, Transaction(checks={"a": None}, writes={"c": "3"}))
            monkeypatch.setattr(engine, "_get", get_and_be_late)
            with pytest.raises(Conflict):
                await engine.transact(host, Transaction(checks={"a": None}, writes={"b": "2"}))

    asyncio.run(run())
