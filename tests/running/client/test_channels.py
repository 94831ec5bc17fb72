"""The public client over real connections, to a small gRPC server in this process."""

import asyncio
import json
import socket
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext
from unittest.mock import Mock

import grpc
import pytest

import replication
from replication.errors import Indefinite, Unreachable
from replication.running.client import channels
from replication.running.client.channels import AsyncChannels, Channels
from replication.running.client.driver import Rpc
from replication.v1 import storage_pb2 as pb
from replication.v1 import storage_pb2_grpc

MINUTE_NS = 60 * 10**9


class FakeNode(storage_pb2_grpc.StorageServiceServicer):
    """A cluster of one node. A put of the key "slow" waits for ``released``."""

    def __init__(self):
        self.write_ids, self.peers = [], []
        self.is_waiting, self.released = threading.Event(), threading.Event()

    def Describe(self, _request, _context):
        return pb.DescribeResponse(cluster_id="fake")

    def Get(self, _request, context):
        self.peers.append(context.peer())
        return pb.GetResponse(context=b"waited" if self.is_waiting.wait(0) else b"")

    def Put(self, request, _context):
        self.write_ids.append((request.write_id.client_id, request.write_id.sequence))
        if request.key == "slow":
            self.is_waiting.set()
            self.released.wait(60)
        return pb.PutResponse()


@contextmanager
def serving(node):
    with ThreadPoolExecutor(4) as pool:
        server = grpc.server(pool)
        if node is not None:
            storage_pb2_grpc.add_StorageServiceServicer_to_server(node, server)
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        try:
            yield f"127.0.0.1:{port}"
        finally:
            if node is not None:
                node.released.set()
            server.stop(None).wait()


def test_another_grpc_server_is_no_node():
    node = FakeNode()
    with serving(None) as other, serving(node) as address:
        with pytest.raises(Unreachable, match="without the storage API"):
            replication.connect(other, timeout_s=60)
        with replication.connect([other, address], timeout_s=60) as store:
            store.put("k", b"v")
    assert len(node.write_ids) == 1


def test_a_server_that_closes_a_plaintext_connection_gets_a_hint_about_tls():
    def close_after_preface(listener):
        with listener.accept()[0] as connection:
            connection.shutdown(socket.SHUT_WR)
            while connection.recv(4096):
                pass

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as pool:
        pool.submit(close_after_preface, listener)
        with pytest.raises(Unreachable, match="tls="):
            replication.connect(f"127.0.0.1:{listener.getsockname()[1]}", timeout_s=60)


def test_the_handshake_may_take_as_long_as_grpc_allows_by_default():
    assert dict(channels._OPTIONS)["grpc.min_reconnect_backoff_ms"] == 20_000


def test_a_silent_connection_is_replaced_and_its_calls_in_flight_go_on(monkeypatch):
    monkeypatch.setattr(channels, "SILENCE_NS_MAX", 1)
    node = FakeNode()

    async def main(address):
        client = AsyncChannels()
        get, slow = pb.GetRequest(), pb.PutRequest(key="slow")
        for _ in range(2):
            await client.call(Rpc(address, get, MINUTE_NS))
        patient = asyncio.create_task(client.call(Rpc(address, slow, MINUTE_NS)))
        assert await asyncio.to_thread(node.is_waiting.wait, 60)
        assert await client.call(Rpc(address, slow, 10**7)) == Indefinite("TIMEOUT")
        await client.call(Rpc(address, get, MINUTE_NS))
        node.released.set()
        assert await patient == pb.PutResponse()
        assert len(client._open) == 1
        await client.close()

    with serving(node) as address:
        asyncio.run(main(address))
    assert node.peers[0] == node.peers[1] != node.peers[2]


def test_an_interrupted_channel_is_closed_and_no_other_thread_shares_it(monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    node, client = FakeNode(), Channels()
    with serving(node) as address, ThreadPoolExecutor() as pool:
        get = Rpc(address, pb.GetRequest(), MINUTE_NS)
        client.call(get)
        pool.submit(client.call, get).result()
        monkeypatch.setattr(client, "_send", interrupt)
        with pytest.raises(KeyboardInterrupt):
            client.call(get)
        monkeypatch.undo()
        assert len(client._open) == 1
        assert client.call(get) == pb.GetResponse()
        client.close()
    assert node.peers[0] != node.peers[1]


FORKING_PROGRAM = """
import asyncio, json, os, signal, sys, threading
import replication

def in_child(work):
    if not (child := os.fork()):
        signal.alarm(60)
        try:
            work()
        except RuntimeError:
            os._exit(3)
        os._exit(0)
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])

def put_and_close():
    with store:
        store.put("k", b"")

async def put_with_asyncio():
    async with unused:
        await unused.put("k", b"")

async def fork_with_asyncio():
    async with unused:
        return in_child(put_and_close), in_child(lambda: asyncio.run(put_with_asyncio()))

store = replication.connect(sys.argv[1], timeout_s=60)
unused = replication.connect_async(sys.argv[1], timeout_s=60)
store.put("k", b"")
codes = {"idle": [in_child(put_and_close) for _ in range(2)]}
codes["unused asyncio"] = in_child(lambda: asyncio.run(put_with_asyncio()))
store.put("k", b"")
codes["open asyncio"] = asyncio.run(fork_with_asyncio())
threading.Thread(target=store.put, args=("slow", b""), daemon=True).start()
while store.get("k").context != b"waited":
    pass
codes["in a call"] = in_child(put_and_close)
print(json.dumps(codes), flush=True)
os._exit(0)
"""


@pytest.mark.needs("linux")
def test_a_forked_process_has_its_own_write_ids_or_gets_an_error():
    node = FakeNode()
    with serving(node) as address:
        command = [sys.executable, "-c", FORKING_PROGRAM, address]
        output = subprocess.run(command, capture_output=True, timeout=120, check=True).stdout
    code_in_use, more_writes = (0, 2) if channels._HAS_FORK_SUPPORT else (3, 0)
    assert json.loads(output) == {
        "idle": [0, 0],
        "unused asyncio": 0,
        "open asyncio": [code_in_use, 3],
        "in a call": code_in_use,
    }
    assert len(set(node.write_ids)) == len(node.write_ids) == 6 + more_writes


@pytest.mark.parametrize(
    ("has_fork_support", "parent", "refused"),
    [
        (False, "idle", []),
        (False, "call", [Channels, AsyncChannels]),
        (False, "asyncio", [Channels, AsyncChannels]),
        (True, "call", []),
        (True, "asyncio", [AsyncChannels]),
    ],
)
def test_a_fork_is_refused_only_where_grpcio_cannot_survive_it(
    has_fork_support, parent, refused, monkeypatch
):
    process = channels._Process()
    monkeypatch.setattr(channels, "_process", process)
    monkeypatch.setattr(channels, "_HAS_FORK_SUPPORT", has_fork_support)
    for module in (grpc, grpc.aio):
        monkeypatch.setattr(module, "insecure_channel", lambda *_, m=module: Mock(m.Channel))
    inherited = (AsyncChannels if parent == "asyncio" else Channels)()._connect("")
    inherited.calls = int(parent == "call")
    process.after_fork_in_child()
    for kind in (Channels, AsyncChannels):
        with pytest.raises(RuntimeError) if kind in refused else nullcontext():
            kind()._connect("")
