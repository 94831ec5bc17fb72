"""Translation of storage API requests into reads and writes of strings."""

import asyncio
from collections.abc import Mapping, Sequence
from pathlib import Path

import pytest

from replication.addons.engines.engine import Engine, StoredValue
from replication.addons.engines.host import Host
from replication.addons.engines.kv_adapter import KvAdapter, decode_version, encode_with_write_id
from replication.addons.engines.package import Package
from replication.errors import Conflict, Indefinite, NotLeader, OperationError, Unreachable
from replication.protocol import StorageRequest, StorageResponse
from replication.running.client.attempts import Attempt
from replication.v1 import control_pb2, storage_pb2


class MemoryEngine(Engine):
    """A single-node in-memory database; every write raises ``error`` if it is set."""

    package = Package(programs=(), memory_mb=0, start_s=0)
    error: Exception | None = None

    def __init__(self) -> None:
        super().__init__(None, {"n1": Host("n1", "", "", Path())})
        self.values: dict[str, str] = {}

    def commands(self, host: Host) -> Sequence[Sequence[str]]:
        return []

    async def connect(self, host: Host) -> None:
        pass

    async def status(self, host: Host) -> control_pb2.NodeStatus:
        return control_pb2.NodeStatus()

    async def contents(self, host: Host, prefix: str) -> Mapping[str, StoredValue]:
        return {}

    async def read(self, host: Host, key: str, level: int) -> StoredValue | None:
        return StoredValue(self.values[key]) if key in self.values else None

    async def write(self, host: Host, key: str, text: str, level: int) -> None:
        if self.error is not None:
            raise self.error
        self.values[key] = text

    async def swap(self, host: Host, key: str, old: str | None, new: str) -> bool:
        if self.values.get(key) != old:
            return False
        self.values[key] = new
        return True


class ResultSink:
    """Receives the result of one attempt."""

    def __init__(self) -> None:
        self.result: asyncio.Future[StorageResponse | OperationError] = asyncio.Future()

    def on_result(self, attempt: Attempt, outcome: StorageResponse | OperationError) -> None:
        self.result.set_result(outcome)


def last_result(
    engine: MemoryEngine, *requests: StorageRequest
) -> StorageResponse | OperationError:
    """Return the answer to the last of ``requests``."""

    async def ask() -> StorageResponse | OperationError:
        work = KvAdapter(engine, "mine/", lambda node: True, contexts=False)
        for request in requests:
            sink = ResultSink()
            assert work.submit(Attempt("n1", request, 50_000_000, 0), sink)
            result = await sink.result
        return result

    return asyncio.run(ask())


def writer(sequence: int) -> storage_pb2.WriteId:
    return storage_pb2.WriteId(client_id="c1", sequence=sequence)


def put(value: bytes, sequence: int = 1) -> storage_pb2.PutRequest:
    return storage_pb2.PutRequest(key="k", value=value, write_id=writer(sequence))


def swap(expected: bytes | None, value: bytes) -> storage_pb2.CompareAndSetRequest:
    return storage_pb2.CompareAndSetRequest(
        key="k", expected=expected, value=value, write_id=writer(9)
    )


def test_stored_string_names_its_writer_for_any_value() -> None:
    for value in (b"", b"a|b:c", "ü".encode()):
        version = decode_version(StoredValue(encode_with_write_id(put(value, 7))))
        assert (version.value, version.write_id) == (value, writer(7))
        assert not version.tombstone
    deleted = decode_version(
        StoredValue(encode_with_write_id(storage_pb2.DeleteRequest(key="k", write_id=writer(8))))
    )
    assert deleted.tombstone
    assert deleted.write_id == writer(8)


def test_every_key_has_the_prefix() -> None:
    engine = MemoryEngine()
    response = last_result(engine, put(b"a"), storage_pb2.GetRequest(key="k"))
    assert list(engine.values) == ["mine/k"]
    assert isinstance(response, storage_pb2.GetResponse)
    assert [version.value for version in response.versions] == [b"a"]


def test_compare_and_set_compares_the_value_but_not_its_writer() -> None:
    success = storage_pb2.CompareAndSetResponse
    delete = storage_pb2.DeleteRequest(key="k", write_id=writer(2))
    assert isinstance(last_result(MemoryEngine(), put(b"a"), swap(b"a", b"b")), success)
    assert isinstance(last_result(MemoryEngine(), put(b"a"), swap(b"x", b"b")), Conflict)
    assert isinstance(last_result(MemoryEngine(), swap(None, b"b")), success)
    assert isinstance(last_result(MemoryEngine(), put(b"a"), swap(None, b"b")), Conflict)
    assert isinstance(last_result(MemoryEngine(), put(b"a"), delete, swap(None, b"b")), success)


@pytest.mark.parametrize(
    ("error", "expected"),
    [
        (NotLeader("n2", 3), NotLeader("n2", 3)),
        (ConnectionRefusedError(), Unreachable("n1")),
        (ConnectionResetError("gone"), Indefinite("ConnectionResetError")),
        (ValueError("a driver's"), Indefinite("ValueError")),
        (TimeoutError(), Indefinite("TIMEOUT")),
    ],
)
def test_error_is_definite_only_if_its_outcome_is_known(
    error: Exception, expected: OperationError
) -> None:
    engine = MemoryEngine()
    engine.error = error
    assert last_result(engine, put(b"a")) == expected
