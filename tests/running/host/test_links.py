"""Peer links: batching, flow control, faults per direction, and reconnection."""

import asyncio
import socket
from collections.abc import Awaitable, Callable
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest
import uvloop
from google.protobuf.message import Message

from replication.node.link_faults import (
    LinkFaultInjector,
    MessageFault,
    group_faults_by_link,
    validate_link_faults,
)
from replication.plan.hardware import ProcessorSettings
from replication.running.host import links as links_module
from replication.running.host.authentication import CHALLENGE_BYTES, peer_proof
from replication.running.host.forwarding_queue import WINDOW_BYTES
from replication.running.host.links import Link
from replication.running.host.process import HostProcess
from replication.v1 import control_pb2, event_pb2, peer_pb2
from tests.support.harness.host_cluster import (
    SECRET,
    Client,
    Nodes,
    eventually,
    make_configs,
    nodes_in_process,
    reserve_ports,
)

CHALLENGE = bytes(range(CHALLENGE_BYTES))


class FakePeer(asyncio.Protocol):
    """A fake peer that acknowledges frames on demand. It has one connection at a time."""

    def __init__(self) -> None:
        self.hellos: list[peer_pb2.Hello] = []
        self.frames: list[peer_pb2.Batch] = []
        self.unanswered = 0

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self.transport = transport
        self.data = b""
        self.has_hello = False
        self.send_frame(CHALLENGE)

    def data_received(self, data: bytes) -> None:
        self.data += data
        while len(self.data) >= 4 and len(self.data) >= 4 + (size := int.from_bytes(self.data[:4])):
            frame, self.data = self.data[4 : 4 + size], self.data[4 + size :]
            if self.has_hello:
                self.frames.append(peer_pb2.Batch.FromString(frame))
                self.unanswered += self.frames[-1].wants_ack
            else:
                self.has_hello = True
                self.hellos.append(peer_pb2.Hello.FromString(frame))
                self.send_frame(b"")

    def send_frame(self, frame: bytes) -> None:
        self.transport.write(len(frame).to_bytes(4) + frame)

    def answer(self) -> None:
        """Acknowledge the frame that asked for it."""
        self.unanswered -= 1
        self.send_frame(b"")


parse = event_pb2.Event.FromString


def with_peer(scenario: Callable[[FakePeer, Link], Awaitable[None]]) -> None:
    """Run ``scenario`` with a link to a fake peer."""

    async def run() -> None:
        peer = FakePeer()
        server = await asyncio.get_running_loop().create_server(lambda: peer, "127.0.0.1", 0)
        port = server.sockets[0].getsockname()[1]
        link = Link("n1", "n2", f"127.0.0.1:{port}", SECRET, Random(1), parse)
        bugs: list[BaseException] = []
        link.start(lambda _sender, _message: None, bugs.append)
        try:
            async with asyncio.timeout(60):
                await scenario(peer, link)
        finally:
            await link.stop()
            server.close()
        assert not bugs

    asyncio.run(run())


async def wait_for_messages(peer: FakePeer, count: int) -> None:
    """Acknowledge every frame until ``count`` messages have arrived."""

    def all_here() -> bool:
        if peer.unanswered:
            peer.answer()
        return sum(len(frame.messages) for frame in peer.frames) == count

    await eventually(all_here, "everything arrives")


def test_messages_of_one_turn_form_one_frame_and_do_not_wait_for_an_acknowledgement(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(links_module, "SILENCE_SECONDS", 0)
    monkeypatch.setattr(links_module, "STALL_SECONDS", 60)

    async def scenario(peer: FakePeer, link: Link) -> None:
        link.send(b"0")
        await eventually(lambda: len(peer.frames) == 1, "the first frame")
        for number in range(1, 50):
            link.send(b"%d" % number)
        await eventually(lambda: len(peer.frames) == 2, "the second frame")
        assert [list(frame.messages) for frame in peer.frames] == [
            [b"0"],
            [b"%d" % number for number in range(1, 50)],
        ]
        assert [frame.wants_ack for frame in peer.frames] == [True, False]
        assert peer.hellos == [peer_pb2.Hello(sender="n1", proof=peer_proof(SECRET, CHALLENGE))]
        assert (link.frames_sent, link.messages_sent, link.bytes_sent) == (2, 50, 10 + 2 * 40)

    with_peer(scenario)


def test_frames_are_bounded_by_bytes_and_a_larger_message_goes_alone(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(links_module, "FRAME_BYTES", 100)

    async def scenario(peer: FakePeer, link: Link) -> None:
        for size in [40, 40, 40, 250, 60, 40, 1, 300, 101]:
            link.send(bytes(size))
        await wait_for_messages(peer, 9)
        frames = [[len(message) for message in frame.messages] for frame in peer.frames]
        assert frames == [[40, 40], [40], [250], [60, 40], [1], [300], [101]]

    with_peer(scenario)


async def fill_socket(peer: FakePeer, link: Link) -> int:
    """Stop reading, and send until messages have to be queued; return how many were sent."""
    await eventually(lambda: link.connected, "the link is up")
    peer.transport.pause_reading()
    while link._outgoing.is_writable:
        link.send(bytes(50_000))
        link.flush()
    return link.messages_sent


def test_messages_wait_in_a_bounded_queue_while_the_socket_is_full(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(links_module, "QUEUE_BYTES_MAX", 100_000)
    monkeypatch.setattr(links_module, "STALL_SECONDS", 60)

    async def scenario(peer: FakePeer, link: Link) -> None:
        sent = await fill_socket(peer, link)
        for number in range(15):
            link.send(bytes([number]) * 10_000)
            link.flush()
        assert (link.messages_sent, link.queue_dropped) == (sent, 5)
        peer.transport.resume_reading()
        await wait_for_messages(peer, sent + 10)
        assert [message[0] for message in peer.frames[-1].messages] == list(range(10))

    with_peer(scenario)


def test_throttled_link_delivers_a_burst_in_order() -> None:
    async def scenario(peer: FakePeer, link: Link) -> None:
        await eventually(lambda: link.connected, "the link is up")
        link.set_faults(MessageFault(bytes_per_s=10_000_000), None)
        link.send(b"0".rjust(200_000))
        for number in range(1, 501):  # small messages queued behind the large one
            link.send(b"%d" % number)
        assert (link.outbound.throttled, link.outbound.in_flight) == (501, 501)
        await wait_for_messages(peer, 501)
        messages = [int(message) for frame in peer.frames for message in frame.messages]
        assert messages == list(range(501)), "nothing overtakes"

    with_peer(scenario)


def test_messages_for_an_unresponsive_peer_are_dropped_until_it_acknowledges(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(links_module, "SILENCE_SECONDS", 0)

    async def scenario(peer: FakePeer, link: Link) -> None:
        await eventually(lambda: link.connected, "the link is up")
        monkeypatch.setattr(links_module, "STALL_SECONDS", 0.02)
        link.send(b"first")
        await eventually(lambda: peer.frames and not link.connected, "the link stalls")
        link.send(b"dropped at once")
        assert link.queue_dropped == 1
        # The peer was only slow: after its acknowledgement the same connection is used.
        peer.answer()
        await eventually(lambda: link.connected, "the answer")
        link.send(b"again")
        await eventually(lambda: len(peer.frames) == 2, "the next frame")
        assert list(peer.frames[1].messages) == [b"again"]
        assert len(peer.hellos) == 1

    with_peer(scenario)


@pytest.mark.long
@pytest.mark.parametrize("last", [b"\0\0\0\3why", b"HTTP/1.1 400 Bad Request", b""])
def test_link_reconnects_after_the_peer_closes_the_connection(last: bytes) -> None:
    async def scenario(peer: FakePeer, link: Link) -> None:
        link.send(b"lost")
        await eventually(lambda: len(peer.frames) == 1, "the frame")
        if last:
            peer.transport.write(last)
        else:
            peer.transport.close()
        await eventually(lambda: len(peer.hellos) == 2, "another connection")
        await eventually(lambda: link.connected, "the link is up")
        link.send(b"again")
        await eventually(lambda: len(peer.frames) == 2, "the next frame")

    with_peer(scenario)


def hello(challenge, sender="n2", secret=SECRET):
    return peer_pb2.Hello(sender=sender, proof=peer_proof(secret, challenge))


@pytest.mark.long
@pytest.mark.parametrize(
    ("answer", "error_text"),
    [
        (lambda challenge: [hello(challenge, secret="a guess")], "wrong cluster secret"),
        (lambda challenge: [hello(CHALLENGE)], "wrong cluster secret"),
        (lambda challenge: [peer_pb2.Hello(sender="n2")], "wrong cluster secret"),
        (lambda challenge: [hello(challenge, "n9")], "'n9' is not a peer of this node"),
        (
            lambda challenge: [peer_pb2.Hello(sender="n" * 2000)],
            "frame of 2003 bytes exceeds the limit of 1024",
        ),
        (
            lambda challenge: [hello(challenge), peer_pb2.Batch(messages=[b"\xff"])],
            "cannot decode the message for this backend",
        ),
    ],
    ids=["wrong-secret", "replayed-proof", "no-proof", "unknown-peer", "too-large", "malformed"],
)
def test_invalid_frame_gets_an_error_and_is_disconnected(
    tmp_path: Path, answer: Callable[[bytes], list[Message]], error_text: str
) -> None:
    async def run() -> None:
        with reserve_ports(2) as ports:
            config = make_configs(tmp_path, ports)["n1"]
            node = HostProcess(config)
            await node.start()
            reader, writer = await asyncio.open_connection(*config.peer_address)
            frames = answer((await reader.readexactly(4 + CHALLENGE_BYTES))[4:])
            for frame in frames:
                assert not reader.at_eof()
                data = frame.SerializeToString()
                writer.write(len(data).to_bytes(4) + data)
            answers = await reader.read()
            taken = bytes(4 * (len(frames) - 1))
            assert answers == taken + len(error_text).to_bytes(4) + error_text.encode()
            writer.close()
            await node.stop("test")
            assert not node.node.failed.done()

    asyncio.run(asyncio.wait_for(run(), 20))


def received_count(nodes: Nodes, listener: str, sender: str) -> int:
    """Return how many messages of ``sender`` the core of ``listener`` received."""
    core = nodes.processes[listener].node.core
    return core.status().counters[f"heard_{sender}"]


def test_messages_reach_all_peers(tmp_path: Path) -> None:
    async def run() -> None:
        async with asyncio.timeout(60), nodes_in_process(tmp_path, 3) as nodes:
            for name, client in nodes.clients.items():
                await client.put(f"from {name}")
            for listener in nodes.processes:
                for sender in nodes.processes.keys() - {listener}:
                    await eventually(
                        lambda one=listener, other=sender: received_count(nodes, one, other) == 1,
                        f"{listener} hears {sender}",
                    )
            links = (await nodes.clients["n1"].status()).host.links
            assert [link.peer for link in links] == ["n2", "n3"]
            assert all(link.messages_sent == 1 and link.bytes_sent > 10 for link in links)
            assert all(link.messages_received == 1 for link in links)

    asyncio.run(run())


@pytest.mark.long
def test_connection_without_a_hello_times_out_and_peers_stay_connected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(links_module, "HELLO_SECONDS", 0.1)

    async def run() -> None:
        async with asyncio.timeout(60), nodes_in_process(tmp_path, 2) as nodes:
            address = nodes.processes["n1"]._config.peer_address
            # The node must read these bytes before its timer fires, or its close is a reset.
            connection = socket.create_connection(address)
            connection.sendall(b"\0\0")  # half of a length prefix
            reader, writer = await asyncio.open_connection(sock=connection)
            assert (await reader.read())[8 + CHALLENGE_BYTES :] == b"handshake timed out"
            writer.close()
            await nodes.clients["n2"].put("k")
            await eventually(lambda: received_count(nodes, "n1", "n2") == 1, "the peer is heard")

    asyncio.run(run())


def test_a_node_that_stops_closes_a_connection_in_its_handshake(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(links_module, "HELLO_SECONDS", 3600)

    async def run() -> None:
        async with asyncio.timeout(60):
            async with nodes_in_process(tmp_path, 1) as nodes:
                address = nodes.processes["n1"]._config.peer_address
                reader, writer = await asyncio.open_connection(*address)
                await reader.readexactly(4 + CHALLENGE_BYTES)
            assert await reader.read() == b""
            writer.close()

    asyncio.run(run())


def test_a_connection_that_was_accepted_while_the_node_stopped_is_closed() -> None:
    async def run(ours: socket.socket, theirs: socket.socket) -> None:
        inbound = links_module.InboundConnections({}, SECRET)
        inbound.close()
        loop = asyncio.get_running_loop()
        _, connection = await loop.connect_accepted_socket(inbound.accept, ours)
        assert await connection.ended == "the peer closed the connection"
        assert theirs.recv(1) == b""

    ours, theirs = socket.socketpair()
    with ours, theirs:
        asyncio.run(run(ours, theirs))


async def set_faults(client: Client, *faults: event_pb2.LinkFault) -> None:
    request = control_pb2.SetLinkFaultsRequest(faults=faults)
    await client.control.SetLinkFaults(request, metadata=await client.proof())


@pytest.mark.long
@pytest.mark.parametrize("inbound", [False, True])
def test_one_way_partition_drops_and_counts_messages_until_healed(
    tmp_path: Path, inbound: bool
) -> None:
    async def run() -> None:
        async with asyncio.timeout(60), nodes_in_process(tmp_path, 2) as nodes:
            n1, n2 = nodes.clients["n1"], nodes.clients["n2"]
            await set_faults(n1, event_pb2.LinkFault(peer="n2", inbound=inbound, loss=1))
            for number in range(10):
                await n1.put(f"a{number}")
                await n2.put(f"b{number}")
            open_way = ("n1", "n2") if inbound else ("n2", "n1")
            await eventually(
                lambda: received_count(nodes, open_way[1], open_way[0]) == 10, "open way"
            )

            async def dropped() -> tuple[int, int]:
                (link,) = (await n1.status()).host.links
                return link.outbound_dropped, link.inbound_dropped

            async def all_dropped() -> bool:
                return await dropped() == ((0, 10) if inbound else (10, 0))

            await eventually(all_dropped, "the other direction is partitioned")
            assert received_count(nodes, open_way[0], open_way[1]) == 0
            await set_faults(n1)
            await n1.put("after")
            await n2.put("after")
            await eventually(lambda: received_count(nodes, open_way[0], open_way[1]) == 1, "healed")
            assert sum(await dropped()) == 10

    asyncio.run(run())


@pytest.mark.long
def test_delayed_messages_have_their_own_due_times(tmp_path: Path) -> None:
    """Latency does not limit bandwidth: sequential delays would take minutes."""

    async def run() -> None:
        async with asyncio.timeout(60), nodes_in_process(tmp_path, 2) as nodes:
            n1 = nodes.clients["n1"]
            delay_ns = 300_000_000
            for fault in (
                event_pb2.LinkFault(peer="n2", delay_ns=delay_ns),
                event_pb2.LinkFault(peer="n2", inbound=True, delay_ns=delay_ns),
            ):
                await set_faults(n1, fault)
                sender = nodes.clients["n2" if fault.inbound else "n1"]
                way = ("n1", "n2") if fault.inbound else ("n2", "n1")
                for number in range(200):
                    await sender.put(f"k{number}")
                assert received_count(nodes, *way) < 200
                await eventually(lambda way=way: received_count(nodes, *way) == 200, "all arrive")
            (link,) = (await n1.status()).host.links
            assert link.delayed == 400
            assert link.outbound_dropped == link.inbound_dropped == 0

    asyncio.run(run())


def test_loss_rate_is_as_configured_and_deterministic_per_seed() -> None:
    def sample_delays(seed: int) -> list[tuple[int, ...]]:
        gate = LinkFaultInjector(Random(seed))
        gate.fault = MessageFault(loss=0.3, delay_ns=5, jitter_ns=10)
        made = [gate.delays_ns(1, 0) for _ in range(2000)]
        assert gate.dropped == made.count(())
        assert gate.delayed == 2000 - gate.dropped
        return made

    made = sample_delays(1)
    assert 500 < made.count(()) < 700
    assert {delays for (delays,) in filter(None, made)} == set(range(5, 16))
    assert made == sample_delays(1) != sample_delays(2)


def test_duplicated_and_reordered_messages_arrive_within_the_hold_time() -> None:
    gate = LinkFaultInjector(Random(3))
    gate.fault = MessageFault(duplicate=0.25, reorder=0.25, hold_ns=100)
    made = [gate.delays_ns(1, 0) for _ in range(2000)]
    twice = [delays for delays in made if len(delays) == 2]
    late = [delays for delays in made if delays[0] > 0]
    assert gate.duplicated == len(twice)
    assert 400 < len(twice) < 600
    assert 400 < gate.reordered < 600
    assert len(late) <= gate.reordered
    assert all(0 <= copy - original <= 100 for original, copy in twice)
    assert gate.delayed == gate.dropped == 0


def test_throttled_link_sends_sequentially() -> None:
    gate = LinkFaultInjector(Random(1))
    gate.fault = MessageFault(bytes_per_s=1000)
    assert gate.delays_ns(500, 0) == (500_000_000,)
    assert gate.delays_ns(500, 0) == (1_000_000_000,)
    assert gate.delays_ns(500, 400_000_000) == (1_100_000_000,), "it waits for those before it"
    assert gate.delays_ns(2000, 400_000_000) == (3_100_000_000,)
    assert gate.delays_ns(500, 5_000_000_000) == (500_000_000,), "it was idle meanwhile"
    assert (gate.throttled, gate.dropped) == (5, 0)


@pytest.mark.long
def test_messages_that_outlast_a_bandwidth_limit_arrive_when_it_ends(tmp_path: Path) -> None:
    async def run() -> None:
        async with asyncio.timeout(60), nodes_in_process(tmp_path, 2) as nodes:
            n1 = nodes.clients["n1"]
            await set_faults(n1, event_pb2.LinkFault(peer="n2", bytes_per_s=1))
            for number in range(3):
                await n1.put(f"{number:0200}")
            assert received_count(nodes, "n2", "n1") == 0
            await set_faults(n1)
            await eventually(lambda: received_count(nodes, "n2", "n1") == 3, "all arrive")

    asyncio.run(run())


def test_faults_of_one_direction_add_up() -> None:
    joined = group_faults_by_link(
        [
            event_pb2.LinkFault(peer="n2", loss=0.5, delay_ns=1),
            event_pb2.LinkFault(peer="n2", loss=0.5, jitter_ns=2, duplicate=0.1, hold_ns=3),
            event_pb2.LinkFault(peer="n2", bytes_per_s=9, hold_ns=2),
            event_pb2.LinkFault(peer="n2", bytes_per_s=8),
            event_pb2.LinkFault(peer="n2", inbound=True, loss=1),
        ],
        *("peer", "inbound"),
    )
    assert joined == {
        ("n2", False): MessageFault(
            loss=0.75,
            delay_ns=1,
            jitter_ns=2,
            duplicate=pytest.approx(0.1),
            hold_ns=3,
            bytes_per_s=8,
        ),
        ("n2", True): MessageFault(loss=1),
    }
    assert validate_link_faults([event_pb2.LinkFault(peer="n2", loss=-1, delay_ns=-1)]) == [
        "loss of n2 is -1.0, expected 0 to 1",
        "delay, jitter and hold of n2 must not be negative",
    ]


def test_partition_also_drops_queued_messages() -> None:
    async def scenario(peer: FakePeer, link: Link) -> None:
        link.send(b"on its way")
        await eventually(lambda: len(peer.frames) == 1, "the first frame")
        link.send(b"waiting")
        link.set_faults(MessageFault(loss=1), None)
        link.send(b"later")
        assert link.outbound.dropped == 2
        link.set_faults(None, None)
        link.send(b"healed")
        await eventually(lambda: len(peer.frames) == 2, "the second frame")
        assert list(peer.frames[1].messages) == [b"healed"]

    with_peer(scenario)


@pytest.mark.long
def test_link_reconnects_to_a_restarted_peer(tmp_path: Path) -> None:
    async def run() -> None:
        with reserve_ports(2) as ports:
            made = make_configs(tmp_path, ports)
            n1 = HostProcess(made["n1"])
            await n1.start()
            client = Client(made["n1"].address)
            heard_by: list[int] = []
            for lifetime in range(3):
                n2 = HostProcess(made["n2"])
                await n2.start()

                async def reached(n2: HostProcess = n2, lifetime: int = lifetime) -> bool:
                    # Messages to a peer that is down are dropped, so keep sending.
                    await client.put(f"lifetime {lifetime}")
                    return n2.node.core.status().counters["heard_n1"] > 0

                await eventually(reached, f"lifetime {lifetime}")
                heard_by.append(n2.node.core.status().counters["heard_n1"])
                await n2.stop("test")
            assert all(heard_by)
            (link,) = (await client.status()).host.links
            assert link.messages_sent >= sum(heard_by)
            await client.channel.close()
            await n1.stop("test")

    asyncio.run(asyncio.wait_for(run(), 20))


def test_a_wrong_secret_keeps_a_peer_out(tmp_path: Path) -> None:
    async def run() -> None:
        with reserve_ports(2) as ports:
            made = make_configs(tmp_path, ports)
            n1 = HostProcess(made["n1"])
            n2 = HostProcess(replace(made["n2"], secret="another"))
            await n1.start()
            await n2.start()
            client = Client(made["n1"].address)

            async def dropped() -> bool:
                await client.put("k")
                (link,) = (await client.status()).host.links
                return link.queue_dropped > 3

            await eventually(dropped, "n2 rejects all messages")
            assert not n2.node.core.status().counters
            await client.channel.close()
            await n1.stop("test")
            await n2.stop("test")

    asyncio.run(asyncio.wait_for(run(), 20))


def test_a_frame_for_a_connection_that_has_just_ended_is_dropped() -> None:
    """A frame may be due before the link notices the close, and uvloop would raise."""

    async def run() -> bytes:
        near, far = socket.socketpair()
        with far:
            transport, connection = await asyncio.get_running_loop().create_connection(
                lambda: links_module.FramedConnection(print), sock=near
            )
            transport.abort()
            await connection.ended
            connection.write(b"late")
            return far.recv(100)

    assert uvloop.run(run()) == b""


def test_heartbeat_waits_for_at_most_one_window_of_forwarded_results(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(links_module, "STALL_SECONDS", 60)

    async def scenario(peer: FakePeer, link: Link) -> None:
        tickets = []
        for number in range(30):  # before the link is connected
            forwarded = peer_pb2.Forwarded()
            forwarded.result.number = number
            forwarded.result.get.context = bytes(WINDOW_BYTES // 8)
            tickets.append(link.send_forwarded(forwarded))
        await eventually(lambda: len(peer.frames) >= 8, "the window is sent")
        link.send(b"heartbeat")
        await eventually(lambda: peer.frames[-1].messages, "the heartbeat arrives")
        assert len(peer.frames) == 9
        assert not link.forwarding.withdraw(tickets[0])
        assert link.forwarding.withdraw(tickets[-1])

        def acknowledge_until_complete() -> bool:
            if peer.unanswered:
                peer.answer()
            return len(peer.frames) == 30

        await eventually(acknowledge_until_complete, "all results arrive")
        numbers = [frame.forwarded.result.number for frame in peer.frames if not frame.messages]
        assert numbers == list(range(29))
        assert not link.forwarding

    with_peer(scenario)


def test_reply_to_the_first_message_of_a_restarted_peer_arrives(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Without waiting for the next attempt to connect. Dynamo's reply is its first hints."""
    monkeypatch.setattr(links_module, "RETRY_SECONDS", 3600)
    monkeypatch.setattr(links_module, "STALL_SECONDS", 3600)
    received: list[Message] = []
    bugs: list[BaseException] = []
    reply = event_pb2.Event(node="reply")

    async def listen(link: Link, listener: socket.socket) -> asyncio.Server:
        return await asyncio.get_running_loop().create_server(
            lambda: links_module.InboundConnection({link.peer: link}, SECRET), sock=listener
        )

    async def scenario(first: socket.socket, second: socket.socket) -> None:
        survivor = Link("n1", "n2", f"127.0.0.1:{second.getsockname()[1]}", SECRET, Random(), parse)
        restarted = Link("n2", "n1", f"127.0.0.1:{first.getsockname()[1]}", SECRET, Random(), parse)
        survivor.start(lambda *_: survivor.send(reply.SerializeToString()), bugs.append)
        survivor.send(b"")
        await eventually(lambda: survivor.queue_dropped == 1, "the connection is refused")
        servers = [await listen(survivor, first), await listen(restarted, second)]
        restarted.start(lambda _sender, message: received.append(message), bugs.append)
        restarted.send(b"")
        try:
            await eventually(lambda: received, "the reply arrives")
        finally:
            await survivor.stop()
            await restarted.stop()
            for server in servers:
                server.close()

    with socket.socket() as first, socket.socket() as second:
        first.bind(("127.0.0.1", 0))
        second.bind(("127.0.0.1", 0))
        asyncio.run(scenario(first, second))
    assert (received, bugs) == ([reply], [])


@pytest.mark.parametrize("acknowledges", [True, False])
def test_reply_to_a_resumed_peer_waits_until_it_acknowledges_or_stalls_again(
    acknowledges: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(links_module, "SILENCE_SECONDS", 0)

    async def scenario(peer: FakePeer, link: Link) -> None:
        await eventually(lambda: link.connected, "the link is up")
        monkeypatch.setattr(links_module, "STALL_SECONDS", 0)
        link.send(b"before")
        await eventually(lambda: peer.unanswered and not link.connected, "the link stalls")
        monkeypatch.setattr(links_module, "STALL_SECONDS", 3600 if acknowledges else 0)
        link.deliver_inbound([b""])
        link.send(b"reply")
        assert link.queue_dropped == 0
        if acknowledges:
            await wait_for_messages(peer, 2)
        else:
            await eventually(lambda: link.queue_dropped == 1, "the reply is dropped")

    with_peer(scenario)


def test_peer_that_is_heard_during_the_handshake_leaves_no_timer() -> None:
    """That timer would stall a healthy link, and no acknowledgement would end the stall."""

    async def scenario() -> None:
        link = Link("n1", "n2", "", SECRET, Random(1), parse)
        link._on_connection_lost("refused")
        link._expect_ack()
        timers = [link._ack_timer]
        link.deliver_inbound([])
        timers.append(link._ack_timer)
        link._on_ack(b"")
        assert all(timer.cancelled() for timer in timers)

    asyncio.run(scenario())


def test_a_paused_simulated_node_loses_messages_as_late_as_a_real_one() -> None:
    stall_s = links_module.SILENCE_SECONDS + links_module.STALL_SECONDS
    assert ProcessorSettings().stall_ns == stall_s * 1e9
