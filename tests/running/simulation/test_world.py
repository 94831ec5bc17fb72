"""The simulated node fulfils the duties of a core's host (replication/protocol.py)."""

from dataclasses import replace
from functools import partial
from typing import cast

import pytest

from replication.errors import Indefinite, InvalidRequest, OperationError, Overloaded
from replication.node.clock import ClockFault
from replication.plan.hardware import (
    ClockSettings,
    ConstantDelay,
    DiskSettings,
    NetworkSettings,
    ProcessorSettings,
    SimulationSettings,
)
from replication.plan.model import LinkRule
from replication.plan.placement import assign_places
from replication.plan.regions import delay_rules, merge_round_trips
from replication.protocol import Persist, Put, RequestBody
from replication.running.simulation.effects import VirtualEffectQueue
from replication.running.simulation.invariants import Result
from replication.running.simulation.node import WALL_START_NS
from replication.running.simulation.world import ClusterSpec, World
from replication.system import DiskState
from replication.v1 import control_pb2, storage_pb2
from tests.support.harness.scripted_core import NoSettings, ScriptedCore, scripted_backend

US = 1_000
MS = 1_000_000

# Round figures, so that times can be computed by hand.
EXACT = SimulationSettings(
    network=NetworkSettings(within=ConstantDelay(100 * US), clients=ConstantDelay(200 * US)),
    disk=DiskSettings(commit=ConstantDelay(1 * MS)),
    processor=ProcessorSettings(
        turn_ns=10 * US,
        message_ns=1 * US,
        request_ns=5 * US,
        entry_ns=0,
        event_ns=0,
        reconnect_ns=0,
    ),
)
# From a client's put to the peer's turn: request, turn, disk sync, peer link, turn.
PUT_TO_PEER_NS = (200 + 15 + 1000 + 100 + 10) * US


def make_world(settings: SimulationSettings = EXACT, nodes: int = 2, seed: int = 1) -> World:
    names = tuple(f"n{number + 1}" for number in range(nodes))
    spec = ClusterSpec(scripted_backend(), NoSettings(), names)
    world = World(spec, settings, seed)
    world.start()
    world.timeline.run(10 * MS)
    return world


def core(world: World, name: str) -> ScriptedCore:
    return cast(ScriptedCore, world.nodes[name].core)


def put(key: str, sequence: int = 1) -> RequestBody:
    identity = storage_pb2.WriteId(client_id="c1", sequence=sequence)
    return storage_pb2.PutRequest(key=key, value=b"v", write_id=identity)


class Client:
    """Sends puts to one node and records the responses with their times."""

    def __init__(self, world: World, node: str = "n1") -> None:
        self.world, self.node = world, node
        self.answers: list[tuple[int, Result]] = []

    def send(self, body: RequestBody) -> None:
        self.world.call("c1", self.node, body, 1_000 * MS, self._answered)

    def _answered(self, result: Result) -> None:
        self.answers.append((self.world.now_ns, result))


def run(world: World, for_ns: int) -> None:
    world.timeline.run(world.now_ns + for_ns)


def test_effects_after_a_persist_wait_for_its_sync() -> None:
    world = make_world()
    client = Client(world)
    begun_ns = world.now_ns
    client.send(put("a"))
    run(world, 5 * MS)
    # 200 us to the node, 15 us for the turn, 1 ms for the disk, 200 us back.
    [(answered_ns, result)] = client.answers
    assert isinstance(result, storage_pb2.PutResponse)
    assert answered_ns - begun_ns == (200 + 15 + 1000 + 200) * US
    [(method, received_ns)] = [call for call in core(world, "n2").calls if call[0] == "receive"]
    assert (method, received_ns - begun_ns) == ("receive", PUT_TO_PEER_NS)


def test_writes_that_come_while_the_disk_is_busy_share_the_next_sync() -> None:
    world = make_world()
    client = Client(world)
    for number in range(1, 6):
        client.send(put(f"k{number}", number))
        run(world, 50 * US)
    run(world, 10 * MS)
    assert len(client.answers) == 5
    assert len(world.nodes["n1"].disk.sync_durations_ns) == 2
    first, *others = [when_ns for when_ns, _ in client.answers]
    assert set(others) == {first + 1 * MS}


def test_effects_that_wait_for_a_sync_are_lost_in_a_crash() -> None:
    world = make_world()
    client = Client(world)
    client.send(put("a"))
    run(world, 700 * US)  # the sync has begun and not ended
    world.nodes["n1"].kill()
    run(world, 5 * MS)
    [(_, result)] = client.answers
    assert isinstance(result, Indefinite)
    assert not core(world, "n2").received


@pytest.mark.parametrize("seed", range(6))
def test_a_kill_during_a_sync_leaves_all_or_nothing_of_a_commit(seed: int) -> None:
    world = make_world(seed=seed)
    client = Client(world)
    client.send(put("a"))
    run(world, 5 * MS)
    client.send(put("b", 2))
    run(world, 700 * US)
    lost = world.nodes["n1"].kill()
    world.nodes["n1"].start()
    found = core(world, "n1").recovered
    assert found[b"a"] == b"v"  # it was synced
    assert (b"b" in found) == (lost == 0)


def test_a_commit_in_flight_may_survive_a_crash_or_be_lost() -> None:
    lost = set()
    for seed in range(12):
        world = make_world(seed=seed)
        Client(world).send(put("a"))
        run(world, 700 * US)
        lost.add(world.nodes["n1"].kill())
    assert lost == {0, 1}


def test_without_sync_a_kill_loses_nothing_and_a_power_loss_may() -> None:
    settings = replace(EXACT, disk=DiskSettings(commit=ConstantDelay(1 * MS), sync=False))
    kept = set()
    for seed in range(12):
        for power_loss in (False, True):
            world = make_world(settings, seed=seed)
            client = Client(world)
            client.send(put("a"))
            run(world, 1 * MS)
            assert len(client.answers) == 1  # it did not wait for the disk
            world.nodes["n1"].kill(lose_unsynced=power_loss)
            world.nodes["n1"].start()
            kept.add((power_loss, b"a" in core(world, "n1").recovered))
    assert kept == {(False, True), (True, True), (True, False)}


@pytest.mark.parametrize("sync", [True, False])
def test_a_full_disk_ends_the_process_without_an_acknowledgement(sync: bool) -> None:
    world = make_world(replace(EXACT, disk=replace(EXACT.disk, sync=sync)))
    world.nodes["n1"].disk.full = True
    client = Client(world)
    client.send(put("a"))
    run(world, 5 * MS)
    assert not world.nodes["n1"].alive
    [(_, result)] = client.answers
    assert isinstance(result, Indefinite)
    assert core(world, "n2").received == []
    world.nodes["n1"].disk.full = False
    world.nodes["n1"].start()
    assert core(world, "n1").recovered == {}


@pytest.mark.parametrize("sync", [True, False])
def test_only_the_effects_before_a_refused_write_are_performed(sync: bool) -> None:
    world = make_world(replace(EXACT, disk=replace(EXACT.disk, sync=sync)))
    world.nodes["n1"].disk.full = True
    queue, performed = VirtualEffectQueue(world.nodes["n1"]), []
    before, after, later = (
        partial(performed.append, name) for name in ("before", "after", "later")
    )
    queue.perform([before, Persist([Put("kv", b"a", b"v")]), after], world.now_ns)
    queue.perform([later], world.now_ns)
    queue.after_writes(later)
    run(world, 5 * MS)
    assert performed == ["before"]


def test_a_wiped_disk_is_empty() -> None:
    world = make_world()
    Client(world).send(put("a"))
    run(world, 5 * MS)
    world.nodes["n1"].kill()
    assert world.nodes["n1"].wipe() == 1
    world.nodes["n1"].start()
    assert core(world, "n1").recovered == {}


def test_a_turn_takes_everything_that_has_arrived_and_flushes_once() -> None:
    settings = replace(EXACT, processor=replace(EXACT.processor, turn_ns=100 * US))
    world = make_world(settings)
    client = Client(world)
    before = len(core(world, "n1").calls)
    client.send(put("k1", 1))
    run(world, 90 * US)
    client.send(put("k2", 2))  # arrives while the node is on its way to the turn
    run(world, 20 * US)
    for number in range(3, 6):
        client.send(put(f"k{number}", number))
        run(world, 1 * US)
    run(world, 5 * MS)
    calls = [method for method, _ in core(world, "n1").calls[before:]]
    assert calls == ["submit"] * 2 + ["flush"] + ["submit"] * 3 + ["flush"]


def test_a_saturated_node_rejects_requests_beyond_its_limit() -> None:
    slow = replace(EXACT.processor, request_ns=1 * MS, requests_max=3)
    world = make_world(replace(EXACT, processor=slow))
    client = Client(world)
    for number in range(1, 11):
        client.send(put(f"k{number}", number))
    run(world, 50 * MS)
    refused = [result for _, result in client.answers if isinstance(result, Overloaded)]
    assert len(client.answers) == 10
    # The first has its turn as it arrives and waits for the disk, two more wait in line.
    assert len(refused) == 7


def test_a_paused_node_processes_its_backlog_when_resumed() -> None:
    world = make_world()
    client = Client(world)
    world.nodes["n1"].pause()
    for number in range(1, 4):
        client.send(put(f"k{number}", number))
        run(world, 20 * MS)
    assert client.answers == []
    world.resume("n1")
    run(world, 5 * MS)
    assert len(client.answers) == 3
    assert [method for method, _ in core(world, "n1").calls[-4:]] == ["submit"] * 3 + ["flush"]


def test_an_operation_that_queued_during_a_pause_is_served() -> None:
    world = make_world()
    client = Client(world)
    world.nodes["n1"].pause()
    client.send(put("a"))
    run(world, 100 * MS)
    client.send(put("b"))
    run(world, 1 * MS)
    world.resume("n1")
    run(world, 5 * MS)
    assert [type(answer) for _, answer in client.answers] == [storage_pb2.PutResponse] * 2
    assert [method for method, _ in core(world, "n1").calls[-3:]] == ["submit", "submit", "flush"]


def test_a_sync_that_ends_during_a_pause_takes_effect_on_resume() -> None:
    world = make_world()
    client = Client(world)
    client.send(put("a"))
    run(world, 700 * US)
    world.nodes["n1"].pause()
    run(world, 100 * MS)
    assert client.answers == []
    world.resume("n1")
    run(world, 5 * MS)
    assert len(client.answers) == 1


def test_a_dead_node_refuses_connections_at_once() -> None:
    world = make_world()
    world.nodes["n1"].kill()
    client = Client(world)
    client.send(put("a"))
    run(world, 1 * MS)
    [(_, result)] = client.answers
    assert isinstance(result, OperationError)
    assert (result.definite, result.reason) == (True, "Unreachable")


@pytest.mark.parametrize("body", [put("k" * 2000), control_pb2.CommandRequest()])
def test_a_malformed_request_is_refused_before_any_core_sees_it(body: RequestBody) -> None:
    world = make_world()
    client = Client(world)
    client.send(body)
    run(world, 5 * MS)
    [(_, result)] = client.answers
    assert isinstance(result, InvalidRequest)
    assert not [method for method, _ in core(world, "n1").calls if method == "submit"]


def test_a_one_way_partition_drops_messages_in_one_direction() -> None:
    world = make_world()
    client = Client(world)
    rule = LinkRule("n1", "n2", loss=1.0)
    world.network.set_rules([rule])
    client.send(put("a"))
    run(world, 10 * MS)
    assert core(world, "n2").received == []
    assert world.network.affected_message_counts("dropped", [("n1", "n2")]) == {("n1", "n2"): 1}
    Client(world, "n2").send(put("b"))  # n2 notifies n1: the other direction
    run(world, 10 * MS)
    assert len(core(world, "n1").received) == 1
    world.network.set_rules([])
    client.send(put("c"))
    run(world, 10 * MS)
    assert len(core(world, "n2").received) == 1


def test_an_isolated_client_gets_no_response() -> None:
    world = make_world()
    client = Client(world)
    world.network.set_rules([LinkRule("n1", "c1", loss=1.0)])
    client.send(put("a"))
    run(world, 100 * MS)
    assert client.answers == []
    assert len(core(world, "n2").received) == 1  # the node executed the write anyway


def test_delayed_messages_are_late_by_the_delay_and_counted() -> None:
    world = make_world()
    rule = LinkRule("n1", "n2", delay_ns=50 * MS)
    world.network.set_rules([rule])
    begun_ns = world.now_ns
    Client(world).send(put("a"))
    run(world, 200 * MS)
    [received_ns] = [when for method, when in core(world, "n2").calls if method == "receive"]
    assert received_ns - begun_ns == 50 * MS + PUT_TO_PEER_NS
    assert world.network.affected_message_counts("delayed", [("n1", "n2")]) == {("n1", "n2"): 1}


def test_latency_does_not_limit_bandwidth() -> None:
    world = make_world()
    world.network.set_rules([LinkRule("n1", "n2", delay_ns=500 * MS)])
    client = Client(world)
    for number in range(1, 11):
        client.send(put(f"k{number}", number))
        run(world, 10 * MS)
    run(world, 510 * MS)
    assert len(core(world, "n2").received) == 10


def test_a_link_keeps_message_order_unless_reordering_is_set() -> None:
    def received_keys(settings: NetworkSettings) -> list[str]:
        world = make_world(replace(EXACT, network=settings))
        for number in range(1, 41):
            Client(world).send(put(f"k{number:02}", number))
            run(world, 2 * MS)
        run(world, 100 * MS)
        return [message.reason for _, message in core(world, "n2").received]  # type: ignore[attr-defined]

    steady = received_keys(EXACT.network)
    assert steady == sorted(steady)
    assert len(steady) == 40
    shuffled = received_keys(replace(EXACT.network, reorder=0.5, reorder_hold_ns=20 * MS))
    assert shuffled != sorted(shuffled)
    assert sorted(shuffled) == steady


def test_messages_are_lost_and_duplicated_at_the_configured_rates() -> None:
    settings = replace(EXACT, network=replace(EXACT.network, loss=0.2, duplicate=0.3))
    world = make_world(settings)
    for number in range(1, 501):
        Client(world).send(put(f"k{number}", number))
        run(world, 2 * MS)
    run(world, 100 * MS)
    received = [message.reason for _, message in core(world, "n2").received]  # type: ignore[attr-defined]
    assert 350 < len(set(received)) < 450
    assert 0.2 < len(received) / len(set(received)) - 1 < 0.4
    assert world.network.totals().dropped == 500 - len(set(received))


def test_earlier_messages_are_replayed_to_a_restarted_node() -> None:
    world = make_world(replace(EXACT, network=replace(EXACT.network, replay=1.0)))
    for number in range(1, 11):
        Client(world).send(put(f"k{number}", number))
        run(world, 2 * MS)
    before = [message for _, message in core(world, "n2").received]
    assert len(before) == 10
    world.nodes["n2"].kill()
    world.launch("n2", lambda: None)
    run(world, 1_000 * MS)
    again = [message for _, message in core(world, "n2").received]
    assert again != before
    assert sorted(map(str, again)) == sorted(map(str, before))


def test_a_bandwidth_limit_delays_a_message_by_its_size() -> None:
    settings = replace(EXACT.network, bandwidth_bytes_per_second=1_000)
    world = make_world(replace(EXACT, network=settings))
    Client(world).send(put("k" * 98))  # 100 bytes as a message, 0.1 s on the link
    begun_ns = world.now_ns
    run(world, 1_000 * MS)
    [received_ns] = [when for method, when in core(world, "n2").calls if method == "receive"]
    assert received_ns - begun_ns == 100 * MS + PUT_TO_PEER_NS


def test_a_link_carries_several_frames_at_once() -> None:
    far = replace(EXACT.network, within=ConstantDelay(50 * MS))
    world = make_world(replace(EXACT, network=far))
    client = Client(world)
    for number in range(1, 9):
        client.send(put(f"k{number}", number))
        run(world, 5 * MS)
    run(world, 50 * MS)
    assert len(core(world, "n2").received) == 8
    assert world.network.totals().frames == 8


def test_a_core_is_woken_by_its_local_clock() -> None:
    world = make_world()
    node = world.nodes["n1"]
    node.set_clock(ClockFault(drift_ppm=100_000))  # 10 % fast
    now_local_ns = node.clock.monotonic_ns_at(world.now_ns)
    core(world, "n1").alarm_ns = now_local_ns + 110 * MS
    node.set_clock(ClockFault(drift_ppm=100_000))
    begun_ns = world.now_ns
    run(world, 200 * MS)
    [(_, woken_ns)] = [call for call in core(world, "n1").calls if call[0] == "wake"]
    assert woken_ns == now_local_ns + 110 * MS
    assert node.clock.true_time_of(woken_ns) - begun_ns == 100 * MS


def test_a_jump_moves_the_wall_clock_and_nothing_else() -> None:
    world = make_world()
    clock = world.nodes["n1"].clock
    before = clock.instant(world.now_ns)
    world.nodes["n1"].set_clock(ClockFault(offset_ns=-3_600_000 * MS))
    after = clock.instant(world.now_ns)
    assert after.monotonic_ns == before.monotonic_ns
    assert after.wall_ns == before.wall_ns - 3_600_000 * MS


def test_clock_offset_and_drift_stay_within_their_bounds() -> None:
    settings = replace(EXACT, clock=ClockSettings(offset_ns_max=500 * MS, drift_ppm_max=200))
    world = make_world(settings, nodes=5)
    offsets = [node.clock.wall_offset_ns - WALL_START_NS for node in world.nodes.values()]
    drifts = [node.clock.ppm for node in world.nodes.values()]
    assert all(abs(offset) <= 500 * MS for offset in offsets)
    assert all(abs(drift) <= 200 for drift in drifts)
    assert len(set(offsets)) == len(set(drifts)) == 5


def test_a_clean_stop_answers_what_is_in_flight_and_keeps_everything() -> None:
    world = make_world()
    client = Client(world)
    client.send(put("a"))
    run(world, 700 * US)
    stopped: list[bool] = []
    world.stop("n1", stopped.append)
    client.send(put("b", 2))
    run(world, 500 * MS)
    answers = sorted(type(result).__name__ for _, result in client.answers)
    assert answers == ["PutResponse", "TryAgain"]
    assert stopped == [True]
    assert not world.nodes["n1"].alive
    world.nodes["n1"].start()
    assert core(world, "n1").recovered == {b"a": b"v"}


def test_regions_are_as_far_apart_as_the_table_says() -> None:
    world = make_world()
    known = merge_round_trips({})
    placement = assign_places(("eu-west", "us-east"), (), world.spec.nodes)
    world.network.set_rules(delay_rules(placement.regions, (), known))
    Client(world).send(put("a"))
    begun_ns = world.now_ns
    run(world, 1_000 * MS)
    [received_ns] = [when for method, when in core(world, "n2").calls if method == "receive"]
    assert received_ns - begun_ns == 37_000 * US + PUT_TO_PEER_NS


def test_a_stalled_sync_completes_when_the_disk_is_healed() -> None:
    world = make_world()
    client = Client(world)
    world.nodes["n1"].disk.stalled = True
    client.send(put("a"))
    run(world, 100 * MS)
    assert client.answers == []
    world.nodes["n1"].set_disk(DiskState())
    run(world, 5 * MS)
    assert len(client.answers) == 1
