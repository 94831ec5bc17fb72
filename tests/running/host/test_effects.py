"""Effects are performed in order, and only after the preceding writes are durable.

Real and simulated nodes have separate executors, since sharing one would slow the simulation down.
Both are tested against the same rule.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from queue import SimpleQueue
from random import Random
from types import SimpleNamespace
from typing import Any, Protocol

import pytest
from hypothesis import given
from hypothesis import strategies as st

from replication.errors import Overloaded
from replication.plan.hardware import ConstantDelay, DiskSettings
from replication.protocol import Effect, Observe, Persist, Put, Reply, Send
from replication.running.host import effects as effects_module
from replication.running.host.effects import DiskThread, EffectExecutor
from replication.running.host.store import Store
from replication.running.simulation.disk import Disk
from replication.running.simulation.effects import VirtualEffectQueue
from replication.running.simulation.loop import Timeline
from replication.v1 import event_pb2, storage_pb2


class Harness(Protocol):
    """An effect executor whose disk syncs complete when the test says so."""

    performed: list[Any]  # performed messages, replies and events, in order

    def turn(self, *effects: Effect) -> None: ...

    @property
    def syncing(self) -> bool: ...

    def end_sync(self) -> int:
        """Complete the pending sync; return how many persists are durable now."""


@dataclass
class RealHarness:
    store: Store
    performed: list[Any] = field(default_factory=list)
    asked: int = 0
    ended: int = 0
    is_fast: bool = False

    def __post_init__(self) -> None:
        self.performer = EffectExecutor(self.store, self, self)  # type: ignore[arg-type]

    def request_sync(self) -> None:
        self.asked += 1

    def turn(self, *effects: Effect) -> None:
        self.performer.perform(effects)
        self.performer.commit()

    @property
    def syncing(self) -> bool:
        assert self.asked - self.ended in (0, 1), "one sync at a time"
        return self.asked > self.ended

    def end_sync(self) -> int:
        self.ended += 1
        durable = self.store.sync()
        self.performer.on_synced(durable)
        return durable

    def flush_events(self) -> None:
        pass

    def flush_links(self) -> None:
        pass

    def send(self, effect: Send) -> None:
        self.performed.append(effect.message)

    def reply(self, effect: Reply) -> None:
        self.performed.append(effect.result)

    def observe(self, effect: Observe) -> None:
        self.performed.append(effect.event)


class RecordingList(list[Any]):
    """A list that also copies appended items to ``performed``."""

    def __init__(
        self, performed: list[Any], part: Callable[[Any], Any] = lambda item: item
    ) -> None:
        super().__init__()
        self._performed, self._part = performed, part

    def append(self, item: Any) -> None:
        super().append(item)
        self._performed.append(self._part(item))


class SimulatedHarness:
    def __init__(self) -> None:
        self.performed: list[Any] = []
        self._timeline = Timeline()
        self._disk = Disk(DiskSettings(commit=ConstantDelay(1000)), Random(1))
        link = SimpleNamespace(
            waiting=RecordingList(self.performed), send_frame=lambda _: link.waiting.clear()
        )
        answered = SimpleNamespace(
            body=None, answer=lambda _, __, result: self.performed.append(result)
        )
        node = SimpleNamespace(
            name="n1",
            timeline=self._timeline,
            disk=self._disk,
            links={"n2": link},
            calls=dict.fromkeys(range(1000), answered),
            events=RecordingList(self.performed, lambda entry: entry[2]),
            watchers=[],
        )
        self.performer = VirtualEffectQueue(node)  # type: ignore[arg-type]

    def turn(self, *effects: Effect) -> None:
        self.performer.perform(effects, self._timeline.now_ns)

    @property
    def syncing(self) -> bool:
        return self.performer.syncing

    def end_sync(self) -> int:
        due_ns = self._timeline.next_action_ns()
        assert due_ns is not None, "a sync is in flight"
        self._timeline.run(due_ns)
        return self._disk.record_count


@pytest.fixture(params=["real", "virtual"])
def world(request: pytest.FixtureRequest, tmp_path: Path) -> Harness:
    return (
        RealHarness(Store(tmp_path / "store.log"))
        if request.param == "real"
        else SimulatedHarness()
    )


_numbers = count()


def persist() -> Persist:
    return Persist([Put("kv", b"%d" % next(_numbers), b"v")])


def send(number: int) -> Send:
    return Send("n2", storage_pb2.Dot(actor="n1", counter=number))


def reply(number: int) -> Reply:
    return Reply(number, Overloaded(f"{number}"))


def observe() -> Observe:
    return Observe(event_pb2.Event(peer_trusted=event_pb2.PeerTrusted(peer="n2")))


def payloads(*effects: Effect) -> list[Any]:
    """Return the message, reply or event of each effect."""
    found: list[Any] = []
    for effect in effects:
        match effect:
            case Send(_, message):
                found.append(message)
            case Reply(_, result):
                found.append(result)
            case Observe(event):
                found.append(event)
    return found


def test_effects_after_a_persist_wait_for_the_sync(world: Harness) -> None:
    early, late = send(1), [send(2), reply(3), observe()]
    world.turn(early, persist(), *late)
    assert world.performed == payloads(early)
    world.end_sync()
    assert world.performed == payloads(early, *late)
    assert not world.syncing


def test_a_later_call_does_not_overtake_the_sync_of_an_earlier_one(world: Harness) -> None:
    """Later effects depend on the unsynced write too: the core may have counted its own copy."""
    late = [send(1), send(2), reply(3)]
    world.turn(persist(), late[0])
    world.turn(*late[1:])
    assert world.performed == []
    world.end_sync()
    assert world.performed == payloads(*late)


def test_effects_without_a_persist_are_performed_immediately(world: Harness) -> None:
    effects = [send(1), reply(2)]
    world.turn(*effects)
    assert world.performed == payloads(*effects)
    assert not world.syncing


kinds = st.sampled_from("PSRO")
steps = st.lists(st.one_of(st.lists(kinds, max_size=6), st.just("sync")), max_size=30)


@pytest.mark.long
@pytest.mark.parametrize("virtual", [False, True], ids=["real", "virtual"])
@given(steps=steps)
def test_order_and_durability_hold_whenever_syncs_end(
    tmp_path_factory: pytest.TempPathFactory, virtual: bool, steps: list[list[str] | str]
) -> None:
    """The performed effects are a prefix of the core's, and all persists in it are synced."""
    store = None if virtual else Store(tmp_path_factory.mktemp("order") / "store.log", "off")
    world: Harness = SimulatedHarness() if store is None else RealHarness(store)
    emitted: list[Effect] = []
    durable = 0
    for step in steps:
        if step != "sync":
            turn: list[Effect] = []
            for kind in step:
                number = len(emitted) + len(turn)
                turn.append(
                    {"P": persist(), "S": send(number), "R": reply(number), "O": observe()}[kind]
                )
            emitted += turn
            world.turn(*turn)
        elif world.syncing:
            durable = world.end_sync()
        assert world.performed == _releasable_payloads(emitted, durable)
    while world.syncing:
        world.end_sync()
    assert world.performed == payloads(*emitted)
    if store is not None:
        store.abandon()


def _releasable_payloads(emitted: list[Effect], durable: int) -> list[Any]:
    """Return the payloads of the effects before the first persist that is not durable."""
    persists = [place for place, effect in enumerate(emitted) if isinstance(effect, Persist)]
    return payloads(*emitted[: persists[durable]] if durable < len(persists) else emitted)


def test_persists_during_a_sync_share_the_next_sync(
    tmp_path: Path,
) -> None:
    world = RealHarness(Store(tmp_path / "store.log"))
    answers = [reply(number) for number in range(1, 10)]
    world.turn(persist(), answers[0])
    covered_by_first = world.store.sync()
    for answer in answers[1:]:
        world.turn(persist(), answer)
    assert world.asked == 1
    world.performer.on_synced(covered_by_first)
    assert world.performed == payloads(answers[0])
    assert world.asked == 2
    world.performer.on_synced(world.store.sync())
    assert world.performed == payloads(*answers)
    assert world.asked == 2


def test_an_event_carries_the_time_at_which_the_core_decided(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    world = RealHarness(Store(tmp_path / "store.log"))
    monkeypatch.setattr("replication.running.host.effects.monotonic_ns", lambda: 17)
    world.turn(persist(), observe())
    monkeypatch.setattr("replication.running.host.effects.monotonic_ns", lambda: 99)
    world.turn(send(1))
    world.end_sync()
    (event, _) = world.performed
    assert event.monotonic_ns == 17


def test_effects_wait_only_for_the_write_call_when_sync_is_off(
    tmp_path: Path,
) -> None:
    path = tmp_path / "store.log"
    world = RealHarness(Store(path, "off"))
    world.performer = EffectExecutor(world.store, world, None)  # type: ignore[arg-type]
    answer = reply(1)
    world.turn(persist(), answer)
    assert world.performed == payloads(answer)
    assert path.stat().st_size == world.store.stored_bytes > world.store.synced_bytes


@pytest.fixture
def with_disk_thread(tmp_path, monkeypatch):
    """A harness with a real ``DiskThread``, whose callbacks go to the queue ``callbacks``."""
    monkeypatch.setattr(effects_module, "FAST_SYNC_NS_MAX", 10**12)
    world = RealHarness(Store(tmp_path / "store.log"))
    world.callbacks = SimpleQueue()
    loop = SimpleNamespace(call_soon_threadsafe=lambda *call: world.callbacks.put(call))
    world.disk = DiskThread(
        world.store, loop, lambda batch: world.performer.on_synced(batch), print
    )
    world.performer = EffectExecutor(world.store, world, world.disk)
    yield world
    world.disk.stop()
    world.store.abandon()


def test_a_fast_sync_comes_after_earlier_messages_and_before_later_ones(
    with_disk_thread, monkeypatch
):
    world, early, late = with_disk_thread, send(1), reply(2)
    monkeypatch.setattr("os.fdatasync", lambda _: world.performed.append("synced"))
    world.flush_links = lambda: world.performed.append("flushed")
    world.turn(early, persist(), late)
    assert world.performed == [early.message, "flushed", "synced", late.result]
    assert world.callbacks.empty()


@pytest.mark.parametrize("cause", ["disk fault", "slow sync", "compaction"])
def test_a_sync_that_may_block_runs_on_the_disk_thread(with_disk_thread, monkeypatch, cause):
    world, late = with_disk_thread, reply(1)
    if cause == "disk fault":
        world.store.fault.set(slow_ns=1, stalled=False, full=False)
    elif cause == "slow sync":
        world.turn(persist())
        monkeypatch.setattr(effects_module, "FAST_SYNC_NS_MAX", 0)
    else:
        world.store.compact_step = lambda: False
        world.disk.request_compaction()
    world.turn(persist(), late)
    assert world.performed == []
    callback, batch = world.callbacks.get(timeout=60)
    callback(batch)
    assert world.performed == [late.result]
