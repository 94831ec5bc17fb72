"""Effects leave in the order the core listed them, and none before what it rests on is durable.

Real and virtual nodes have a performer each, since one loop for both would slow the simulation
down. Both have to keep the same rule here.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from random import Random
from types import SimpleNamespace
from typing import Any, Protocol

import pytest
from hypothesis import given
from hypothesis import strategies as st

from replication.errors import Overloaded
from replication.host.effects import Performer
from replication.host.store import Store
from replication.plan.hardware import Constant, DiskSettings
from replication.protocol import Effect, Observe, Persist, Put, Reply, Send
from replication.simulation.disk import Disk
from replication.simulation.effects import VirtualPerformer
from replication.simulation.loop import Timeline
from replication.v1 import event_pb2, storage_pb2


class World(Protocol):
    """A performer with a disk that is as slow as the test wants."""

    left: list[Any]  # messages, answers and events, in the order in which they left

    def turn(self, *effects: Effect) -> None: ...

    @property
    def syncing(self) -> bool: ...

    def end_sync(self) -> int:
        """End the sync that was asked for; return how many persists are durable now."""


@dataclass
class Real:
    store: Store
    left: list[Any] = field(default_factory=list)
    asked: int = 0
    ended: int = 0

    def __post_init__(self) -> None:
        self.performer = Performer(self.store, self, self)  # type: ignore[arg-type]

    def request(self) -> None:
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
        self.performer.synced(durable)
        return durable

    def send(self, effect: Send) -> None:
        self.left.append(effect.message)

    def reply(self, effect: Reply) -> None:
        self.left.append(effect.result)

    def observe(self, effect: Observe) -> None:
        self.left.append(effect.event)


class Leaving(list[Any]):
    """A list that also notes in ``left`` what is added."""

    def __init__(self, left: list[Any], part: Callable[[Any], Any] = lambda each: each) -> None:
        super().__init__()
        self._left, self._part = left, part

    def append(self, item: Any) -> None:
        super().append(item)
        self._left.append(self._part(item))


class Virtual:
    def __init__(self) -> None:
        self.left: list[Any] = []
        self._timeline = Timeline()
        self._disk = Disk(DiskSettings(commit=Constant(1000)), Random(1))
        link = SimpleNamespace(waiting=Leaving(self.left), ship=lambda _: link.waiting.clear())
        answered = SimpleNamespace(body=None, answer=lambda _, __, result: self.left.append(result))
        node = SimpleNamespace(
            name="n1",
            timeline=self._timeline,
            disk=self._disk,
            links={"n2": link},
            calls=dict.fromkeys(range(1000), answered),
            events=Leaving(self.left, lambda each: each[2]),
            watcher=None,
        )
        self.performer = VirtualPerformer(node)  # type: ignore[arg-type]

    def turn(self, *effects: Effect) -> None:
        self.performer.perform(effects, self._timeline.now_ns)

    @property
    def syncing(self) -> bool:
        return self.performer.syncing

    def end_sync(self) -> int:
        due_ns = self._timeline.next_ns()
        assert due_ns is not None, "a sync is in flight"
        self._timeline.run(due_ns)
        return self._disk.records


@pytest.fixture(params=["real", "virtual"])
def world(request: pytest.FixtureRequest, tmp_path: Path) -> World:
    return Real(Store(tmp_path / "store.log")) if request.param == "real" else Virtual()


_numbers = count()


def persist() -> Persist:
    return Persist([Put("kv", b"%d" % next(_numbers), b"v")])


def send(number: int) -> Send:
    return Send("n2", storage_pb2.Dot(actor="n1", counter=number))


def reply(number: int) -> Reply:
    return Reply(number, Overloaded(f"{number}"))


def observe() -> Observe:
    return Observe(event_pb2.Event(peer_trusted=event_pb2.PeerTrusted(peer="n2")))


def inside(*effects: Effect) -> list[Any]:
    """Return what leaves of effects: the message, the answer, the event."""
    found: list[Any] = []
    for each in effects:
        match each:
            case Send(_, message):
                found.append(message)
            case Reply(_, result):
                found.append(result)
            case Observe(event):
                found.append(event)
    return found


def test_nothing_behind_a_persist_leaves_before_the_sync(world: World) -> None:
    early, late = send(1), [send(2), reply(3), observe()]
    world.turn(early, persist(), *late)
    assert world.left == inside(early)
    world.end_sync()
    assert world.left == inside(early, *late)
    assert not world.syncing


def test_a_later_call_does_not_overtake_the_sync_of_an_earlier_one(world: World) -> None:
    """What a core does next rests on its own unsynced write: it may have counted its own copy."""
    late = [send(1), send(2), reply(3)]
    world.turn(persist(), late[0])
    world.turn(*late[1:])
    assert world.left == []
    world.end_sync()
    assert world.left == inside(*late)


def test_effects_without_a_persist_leave_at_once(world: World) -> None:
    effects = [send(1), reply(2)]
    world.turn(*effects)
    assert world.left == inside(*effects)
    assert not world.syncing


kinds = st.sampled_from("PSRO")
steps = st.lists(st.one_of(st.lists(kinds, max_size=6), st.just("sync")), max_size=30)


@pytest.mark.parametrize("virtual", [False, True], ids=["real", "virtual"])
@given(steps=steps)
def test_order_and_durability_hold_whenever_syncs_end(
    tmp_path_factory: pytest.TempPathFactory, virtual: bool, steps: list[list[str] | str]
) -> None:
    """The list of effects that left is a prefix of the list the core made, persists left out, and
    each persist in front of the last one that left was synced before."""
    store = None if virtual else Store(tmp_path_factory.mktemp("order") / "store.log", "off")
    world: World = Virtual() if store is None else Real(store)
    made: list[Effect] = []
    durable = 0
    for step in steps:
        if step != "sync":
            turn: list[Effect] = []
            for kind in step:
                number = len(made) + len(turn)
                turn.append(
                    {"P": persist(), "S": send(number), "R": reply(number), "O": observe()}[kind]
                )
            made += turn
            world.turn(*turn)
        elif world.syncing:
            durable = world.end_sync()
        assert world.left == _may_leave(made, durable)
    while world.syncing:
        world.end_sync()
    assert world.left == inside(*made)
    if store is not None:
        store.abandon()


def _may_leave(made: list[Effect], durable: int) -> list[Any]:
    """Return what the effects in front of the first persist that is not durable let out."""
    persists = [place for place, effect in enumerate(made) if isinstance(effect, Persist)]
    return inside(*made[: persists[durable]] if durable < len(persists) else made)


def test_what_comes_during_a_sync_waits_for_the_next_and_all_of_it_shares_one(
    tmp_path: Path,
) -> None:
    world = Real(Store(tmp_path / "store.log"))
    answers = [reply(number) for number in range(1, 10)]
    world.turn(persist(), answers[0])
    covered_by_first = world.store.sync()
    for answer in answers[1:]:
        world.turn(persist(), answer)
    assert world.asked == 1
    world.performer.synced(covered_by_first)
    assert world.left == inside(answers[0])
    assert world.asked == 2
    world.performer.synced(world.store.sync())
    assert world.left == inside(*answers)
    assert world.asked == 2


def test_an_event_carries_the_time_at_which_the_core_decided(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    world = Real(Store(tmp_path / "store.log"))
    monkeypatch.setattr("replication.host.effects.monotonic_ns", lambda: 17)
    world.turn(persist(), observe())
    monkeypatch.setattr("replication.host.effects.monotonic_ns", lambda: 99)
    world.turn(send(1))
    world.end_sync()
    (event, _) = world.left
    assert event.monotonic_ns == 17


def test_without_syncs_effects_leave_once_the_write_is_with_the_operating_system(
    tmp_path: Path,
) -> None:
    path = tmp_path / "store.log"
    world = Real(Store(path, "off"))
    world.performer = Performer(world.store, world, None)  # type: ignore[arg-type]
    answer = reply(1)
    world.turn(persist(), answer)
    assert world.left == inside(answer)
    assert path.stat().st_size == world.store.stored_bytes > world.store.synced_bytes
