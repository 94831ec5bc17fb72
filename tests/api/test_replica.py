"""The ``Replica`` API: the guarantees that a protocol written against it can rely on."""

import re
import sys
import time
from collections import deque
from collections.abc import Iterator
from contextlib import nullcontext
from enum import Enum
from fractions import Fraction
from functools import wraps
from itertools import count
from pathlib import Path
from random import Random
from types import ModuleType, SimpleNamespace
from typing import Any

import msgspec
import pytest
from google.protobuf.wrappers_pb2 import BytesValue

from replication.backends.registry import load_backend
from replication.checker.findings import Verdict
from replication.errors import ConfigError, Indefinite, InvalidRequest, WrongHook, WrongState
from replication.experiments.fuzz.seeds import draw_scenario
from replication.plan.files import read_toml
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import Family, Instant, Membership, Observe, Persist, Put, Reply, Send
from replication.protocol import Request as Submitted
from replication.replica import MS, Record, Replica, Request, Value, make
from replication.running.simulation import loop
from replication.running.simulation.execute import require_simulatable, simulate
from replication.running.simulation.isolation import (
    IsolatedCoreFactory,
    find_definition_line,
    isolate_backend,
)
from replication.v1 import control_pb2, storage_pb2
from replication.wording.error_location import format_error_location
from tests.support.paths import ROOT
from tests.support.shortcuts import run_checks

CONTRIBUTING = ROOT / "CONTRIBUTING.md"


class Entry(Record):
    term: int
    value: Value


class Append(Record):
    entries: list[Entry]


class RecordingReplica(Replica):
    """Produces one effect of each kind, and records its read requests and fired timers."""

    def start(self) -> None:
        self.log = [*self.disk.get("log", ())]
        self.reads: list[Request] = []
        self.fired_timers: list[str] = []

    def write(self, request: Request) -> None:
        assert request.value is not None
        self.log.append(Entry(1, request.value))
        self.disk["log"] = self.log
        self.send("n2", Append(self.log))
        self.answer(request, context={"n1": len(self.log)})

    def read(self, request: Request) -> None:
        self.reads.append(request)

    def on_timer(self, timer: str) -> None:
        self.fired_timers.append(timer)
        self.stop_timer("late")


class FakeDisk(dict[tuple[str, bytes], bytes]):
    """An in-memory stand-in for one node's disk."""

    def get(self, space: str, key: bytes) -> bytes | None:  # type: ignore[override]
        return super().get((space, key))

    def scan(self, space: str) -> Iterator[tuple[bytes, bytes]]:
        return iter(sorted((key, value) for (name, key), value in self.items() if name == space))

    def apply(self, effects: list[Any]) -> None:
        for effect in effects:
            for write in effect.writes if isinstance(effect, Persist) else ():
                assert isinstance(write, Put)
                self[write.space, write.key] = write.value


def at(ms: int) -> Instant:
    return Instant(ms * MS, ms * MS)


def start_core(saved: FakeDisk, replica_type: type[Replica] = RecordingReplica) -> tuple[Any, Any]:
    core: Any = make(replica_type).create(Membership("n1", ("n1", "n2", "n3")), None, Random(1))
    saved.apply(core.start(at(1), saved))
    return core, core.replica


def put(sequence: int, context: bytes = b"") -> Submitted:
    writer = storage_pb2.WriteId(client_id="c1", sequence=sequence)
    body = storage_pb2.PutRequest(key="k", value=b"v", write_id=writer, context=context)
    return Submitted(body, deadline_ns=100 * MS)


def get(deadline_ms: int) -> Submitted:
    return Submitted(storage_pb2.GetRequest(key="k"), deadline_ns=deadline_ms * MS)


def test_effects_follow_program_order() -> None:
    core, _ = start_core(FakeDisk())
    assert [type(effect) for effect in core.submit(at(2), 1, put(1))] == [Persist, Send, Reply]


def test_a_malformed_context_is_an_invalid_request() -> None:
    core, _ = start_core(FakeDisk())
    [reply] = core.submit(at(2), 1, put(1, context=b"\xc1"))
    assert isinstance(reply.result, InvalidRequest)


def test_disk_restores_records_after_a_restart() -> None:
    saved = FakeDisk()
    core, _ = start_core(saved)
    saved.apply(core.submit(at(2), 1, put(1)))
    _, again = start_core(saved)
    assert again.log == [Entry(1, Value(b"v", "c1", 1, 2 * MS))]


def test_disk_restores_a_dict_that_has_the_key_type() -> None:
    _, replica = start_core(FakeDisk())
    replica.disk["values"] = values = {"type": Value(b"v", "c1", 1)}
    assert replica.disk["values"] == values


def test_values_read_from_disk_are_immutable() -> None:
    core, replica = start_core(FakeDisk())
    core.submit(at(2), 1, put(1))
    with pytest.raises(AttributeError, match="append"):
        replica.disk["log"].append("lost at the next crash")


def test_write_carries_the_context_of_the_previous_response() -> None:
    core, _ = start_core(FakeDisk())
    reply = core.submit(at(2), 1, put(1))[-1]
    seen: list[Any] = []
    core.replica.write = lambda request: seen.append(request.context)
    core.submit(at(3), 2, put(2, reply.result.context))
    assert seen == [{"n1": 1}]


def test_a_request_is_answered_once_and_never_after_its_deadline() -> None:
    core, replica = start_core(FakeDisk())
    assert core.submit(at(2), 1, get(50)) == []
    assert core.wake_at() == 50 * MS
    (late,) = core.wake(at(50))
    assert isinstance(late.result, Indefinite)
    replica.answer(replica.reads[0], None)
    assert core.flush(at(51)) == core.wake(at(51)) == []


def test_request_ids_are_unique_across_restarts() -> None:
    saved = FakeDisk()
    numbers = set()
    for _ in range(3):
        core, replica = start_core(saved)
        core.submit(at(2), 1, get(50))
        numbers.add(replica.reads[0].id)
    assert len(numbers) == 3


def test_timer_can_cancel_another_that_is_also_due() -> None:
    core, replica = start_core(FakeDisk())
    replica.set_timer("late", 9 * MS)
    replica.set_timer("early", 5 * MS)
    core.wake(at(20))
    assert replica.fired_timers == ["early"]
    assert core.wake_at() is None


@pytest.mark.parametrize("duration", [4_999_999.25, 5e6, Fraction(9_999_999, 2)])
def test_a_duration_is_rounded_up_to_whole_nanoseconds(duration: Any) -> None:
    core, replica = start_core(FakeDisk())
    replica.set_timer("t", duration)
    assert (core.wake_at(), type(core.wake_at())) == (6 * MS, int)


class Broadcasts(RecordingReplica):
    """Sends a write to all members, and answers it when its own copy arrives."""

    def write(self, request: Request) -> None:
        self.request, self.order = request, []
        for member in self.members:
            self.send(member, Append(deque([Entry(1, request.value)])))
        self.order.append("sent")

    def receive(self, sender: str, message: Append) -> None:
        self.order.append((sender, type(message.entries)))
        self.disk["log"] = message.entries
        self.answer(self.request)


def test_a_message_to_oneself_arrives_as_a_copy_after_the_call_and_within_the_step() -> None:
    core, replica = start_core(FakeDisk(), Broadcasts)
    effects = core.submit(at(2), 1, put(1))
    assert [type(effect) for effect in effects] == [Send, Send, Persist, Reply]
    assert replica.order == ["sent", ("n1", list)]


def test_endless_messages_to_oneself_are_an_error() -> None:
    core, replica = start_core(FakeDisk(), Broadcasts)
    replica.receive = replica.send
    with pytest.raises(ValueError, match="n1 keeps sending itself messages"):
        core.submit(at(2), 1, put(1))


VALUE = Value(b"v", "c1", 1)
Role = Enum("Role", {"LEADER": "leader"})


def local_record() -> Record:
    class Local(Record): ...

    return Local()


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda r, _: r.set_timer(50 * MS, "t"), "a duration must be .* not 't'"),
        (lambda r, _: r.set_timer("t", float("inf")), "a duration must be a finite number"),
        (lambda r, _: r.send(Append([]), "n2"), "cannot send to an object of type Append"),
        (lambda r, _: r.send("n2", ("Append", 1)), r"subclass of Record, not \('Append', 1\)"),
        (lambda r, _: r.send("n2", Append), "not the class Append"),
        (lambda r, _: r.send("n2", local_record()), "Local must be defined at the top level"),
        (lambda r, _: r.send("n1", Entry(1.5, VALUE)), "Entry.term .* expected int, got float"),
        (lambda r, _: r.send("n2", Append(iter([]))), "an object of type list_iterator"),
        (lambda r, request: r.answer(request.id), "expected the Request"),
        (lambda r, request: r.refuse(request.key), "expected the Request"),
        (lambda r, request: r.answer(request, b"v"), "a read returns a Value, .* not b'v'"),
        (lambda r, request: r.answer(request, counted=3), "counted must be names"),
        (lambda r, request: r.answer(request, context=object()), "an object of type object"),
        (lambda r, _: r.become(Role.LEADER), "must be a StrEnum"),
        (lambda r, _: r.become("leader", "n1"), "a term must be an integer"),
        (lambda r, _: r.become("leader", 1, True), "a leader must be the name of a replica"),
        (lambda r, _: r.disk.update({("n1", "k"): 1}), "a key of self.disk must be a string"),
    ],
)
def test_a_wrong_argument_is_refused_at_the_line_of_the_call(call: Any, message: str) -> None:
    core, replica = start_core(FakeDisk())
    core.submit(at(2), 1, get(50))
    with pytest.raises((TypeError, ValueError), match=message) as raised:
        call(replica, replica.reads[0])
    assert f"(test_replica.py, line {call.__code__.co_firstlineno}:" in format_error_location(
        raised.value
    )


@pytest.mark.parametrize("siblings", [(VALUE,), {VALUE}, {1: VALUE}.values()])
def test_siblings_may_be_in_any_collection(siblings: Any) -> None:
    core, replica = start_core(FakeDisk())
    core.submit(at(2), 1, get(50))
    replica.values = {"k": siblings, "absent": None}
    replica.answer(replica.reads[0], siblings)
    [reply] = core.wake(at(3))
    assert [version.value for version in reply.result.versions] == [b"v"]
    assert core.stored_values() == {"k": [VALUE]}


def test_become_records_a_role_that_was_assigned_before() -> None:
    core, replica = start_core(FakeDisk())
    replica.role, replica.term, replica.leader = "leader", 1, "n1"
    for expected in ([Observe], []):
        replica.become("leader", 1, "n1")
        assert [type(effect) for effect in core.wake(at(2))] == expected


def test_an_unusable_role_or_value_is_named() -> None:
    core, replica = start_core(FakeDisk())
    replica.role, replica.values["k"] = Role.LEADER, b"v"
    with pytest.raises(WrongState, match="unknown role"):
        core.wake(at(2))
    with pytest.raises(WrongState, match=r"self.values\['k'\] is b'v'"):
        [*core.contents()]


@pytest.mark.parametrize("constructor", [lambda self: None, lambda self, *arguments: None])
def test_a_constructor_of_ones_own_gets_the_advice_to_use_start(constructor: Any) -> None:
    with pytest.raises(WrongHook, match=r"state in start\(\)"):
        start_core(FakeDisk(), type("Own", (Replica,), {"__init__": constructor}))


def test_unsupported_request_is_rejected() -> None:
    core, _ = start_core(FakeDisk())
    command = control_pb2.CommandRequest(remove_member=control_pb2.RemoveMember(node="n2"))
    (reply,) = core.submit(at(2), 1, Submitted(command, 100 * MS))
    assert isinstance(reply.result, InvalidRequest)


@pytest.mark.long
def test_contributing_example_runs_and_returns_stale_reads(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    found = re.search(r"```python\n(.*?)```", CONTRIBUTING.read_text(), re.DOTALL)
    assert found is not None
    module = ModuleType("copies")
    monkeypatch.setitem(sys.modules, "copies", module)
    exec(found[1], module.__dict__)
    chosen = ["cluster.leaderless=copies:backend", "expect=[]"]
    side = simulate(make_plan(load_scenario("leader-crash", chosen), 1), Family.LEADERLESS)
    assert side.broken is None
    assert run_checks(side.history)["linearizability"].verdict is Verdict.VIOLATED


class OwnPrivateNames(RecordingReplica):
    def start(self) -> None:
        super().start()
        self._pending = self._timers = self._effects = self._reply = self._runtime = {"own": 1}


def test_a_replica_may_use_any_private_name() -> None:
    core, replica = start_core(FakeDisk(), OwnPrivateNames)
    replica.set_timer("t", 5 * MS)
    assert core.submit(at(2), 1, get(10)) == []
    [reply] = core.wake(at(20))
    assert isinstance(reply.result, Indefinite)
    assert (replica.fired_timers, replica._pending) == (["t"], {"own": 1})


def test_a_listing_reuses_the_message_of_a_key_only_while_nothing_in_it_changes() -> None:
    core, replica = start_core(FakeDisk(), RecordingReplica)
    siblings = replica.values["k"] = [Value(b"v", "c1", 1)]
    [first], [again] = core.contents(), core.contents()
    assert again is first
    siblings.append(Value(b"w", "c2", 1))
    assert [len(key.versions) for key in core.contents()] == [2]
    replica.preference_list = lambda key: ("n2",)
    assert [key.owners for key in core.contents()] == [["n2"]]


@pytest.mark.parametrize("member", [lambda self, key, count: (), lambda self: (), {"k": "n2"}])
def test_a_wrong_preference_list_fails_when_it_is_due(member: object) -> None:
    members = {"preference_list": member, "__module__": __name__}
    core, replica = start_core(FakeDisk(), type("Own", (RecordingReplica,), members))
    replica.values["k"] = Value(b"v", "c1", 1)
    with pytest.raises(WrongHook):
        list(core.contents())


async def coroutine_hook(self: Replica, timer: str) -> None: ...


@pytest.mark.parametrize(
    ("name", "member", "expected"),
    [
        ("on_timer", lambda self: None, "def on_timer(self, timer)"),
        ("on_timer", coroutine_hook, "def on_timer(self, timer)"),
        ("start", lambda self, saved: None, "def start(self)"),
        ("read", lambda self: None, "def read(self, request)"),
        ("receive", lambda self, message: None, "def receive(self, sender, message)"),
    ],
)
def test_a_hook_with_a_wrong_signature_fails_when_it_is_due(
    name: str, member: object, expected: str
) -> None:
    members = {"read": lambda self, request: None, name: member, "__module__": __name__}
    replica_type = type("Slip", (Replica,), members)
    [warning] = make(replica_type).warnings
    assert warning.startswith(f"Slip.{name} is ")
    assert warning.endswith(f"expected `{expected}`")

    def call_every_hook() -> None:
        core, replica = start_core(FakeDisk(), replica_type)
        replica.set_timer("t", 5 * MS)
        core.submit(at(2), 1, get(10))
        core.receive(at(3), "n2", BytesValue(value=msgspec.msgpack.encode(Value(b"v", "c1", 1))))
        core.wake(at(20))

    with pytest.raises(WrongHook) as raised:
        call_every_hook()
    assert str(raised.value) == warning


def test_a_wrong_preference_list_is_printed_once_when_its_backend_is_loaded(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    name = "preference_list"
    replica_type = type("Own", (RecordingReplica,), {name: lambda self, key, count: ()})
    monkeypatch.setitem(sys.modules, "own", SimpleNamespace(backend=make(replica_type)))
    for _ in range(2):
        load_backend("own:backend")
    problem = f"is `def {name}(self, key, count)`, expected `def {name}(self, key)`"
    assert capsys.readouterr().err == f"warning: Own.{name} {problem}\n"


def with_sender(method: Any) -> Any:
    return wraps(method)(lambda self, sender, message: method(self, sender, message, 0))


@pytest.mark.parametrize(
    "members",
    [
        {"on_timer": lambda self, timer, late=False: None},
        {"receive": with_sender(lambda self, sender, message, term: None)},
    ],
)
def test_members_that_are_no_wrong_hooks_get_no_warning(members: dict[str, object]) -> None:
    assert make(type("Own", (Replica,), members)).warnings == ()


class Typo(Replica):
    """Has a misspelled attribute in its only method."""

    def write(self, request: Request) -> None:
        self.valuez[request.key] = request.value  # type: ignore[attr-defined]

    read = write


class Misnamed(Replica):
    """Starts with a role that does not exist."""

    def start(self) -> None:
        self.become("folower")


class Silent(Replica):
    """Never becomes leader."""

    def start(self) -> None:
        self.become("follower")


def run_until_error(replica: type[Replica], monkeypatch: pytest.MonkeyPatch) -> str:
    """Return the error that ends a run with this replica."""
    module = ModuleType("broken")
    monkeypatch.setitem(sys.modules, "broken", module)
    monkeypatch.setattr(module, "backend", make(replica), raising=False)
    chosen = ["cluster.leader=broken:backend", "expect=[]"]
    history = simulate(make_plan(load_scenario("leader-crash", chosen), 1), Family.LEADER).history
    return history.problems[0]


def test_exception_is_reported_with_its_line(monkeypatch: pytest.MonkeyPatch) -> None:
    message = run_until_error(Typo, monkeypatch)
    assert "has no attribute 'valuez' (test_replica.py, line " in message
    assert "self.valuez[request.key] = request.value" in message


def test_api_misuse_is_reported_with_the_callers_line(monkeypatch: pytest.MonkeyPatch) -> None:
    message = run_until_error(Misnamed, monkeypatch)
    assert "unknown role 'folower', expected one of follower, candidate" in message
    assert "(test_replica.py, line " in message


def test_unavailable_cluster_reports_what_is_missing(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    assert "no leader is known to n1, n2, n3, n4, n5" in run_until_error(Silent, monkeypatch)


SHARES = """
from replication.replica import Replica, make


class Shares(Replica):
    family = "leaderless"
    everything = {}

    def write(self, request, seen=[]):
        seen.append(request.key)
        self.everything[request.key] = request.value
        self.answer(request)

    def read(self, request):
        self.answer(request, self.everything.get(request.key))


backend = make(Shares)
"""


def test_replicas_of_one_process_share_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As on real nodes, a dict in the class body is not shared between replicas."""
    (tmp_path / "shares.py").write_text(SHARES)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.delitem(sys.modules, "shares", raising=False)
    chosen = ["cluster.leaderless=shares:backend", "expect=[]", "run.duration=2s"]
    plan = make_plan(load_scenario("steady", chosen), 1)
    history = simulate(plan, Family.LEADERLESS).history
    assert run_checks(history)["linearizability"].verdict is Verdict.VIOLATED
    backend = isolate_backend(load_backend("shares:backend"), "shares:backend")
    assert isinstance(backend.create, IsolatedCoreFactory)
    first, second = (
        backend.create(Membership(node, ("n1", "n2")), None, Random(1)) for node in "12"
    )
    for core in (first, second):
        core.start(at(1), FakeDisk())
    first.submit(at(2), 1, put(1))
    assert backend.create.modified_shared_state() == ["Shares.everything", "Shares.write()"]
    assert find_definition_line(SHARES, "Shares.everything") == 7


@pytest.mark.long
@pytest.mark.parametrize(
    ("body", "message"),
    [
        (
            "while True: pass",
            "this step does not end; is there an infinite loop? (hangs.py, line 7",
        ),
        ("self.set_timer('t', 50)", "write 50 * MS for 50 ms (hangs.py, line 7"),
        (
            "self.set_timer('t', 20_000); sorted(range(20_000))",
            "virtual time barely advances; does each",
        ),
    ],
)
def test_hang_is_reported_with_its_line(
    body: str, message: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(loop, "WATCHDOG_INTERVAL_S", 0.1)
    monkeypatch.setattr(loop, "PROGRESS_NS", 10 * MS)  # in 0.1 s: as slow as a real storm
    text = f"""from replication.replica import Replica, make
class Hangs(Replica):
    def start(self):
        self.become("leader", 1, self.me)
        self.set_timer("t", 1)
    def on_timer(self, timer):
        {body}
backend = make(Hangs)
"""
    (tmp_path / "hangs.py").write_text(text)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.delitem(sys.modules, "hangs", raising=False)
    chosen = ["cluster.leader=hangs:backend", "expect=[]"]
    history = simulate(make_plan(load_scenario("leader-crash", chosen), 1), Family.LEADER).history
    assert message in history.problems[0]


def test_replica_backend_has_fixed_membership(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """``self.members`` is fixed, so a joining node would never find itself in it."""
    (tmp_path / "shares.py").write_text(SHARES)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.delitem(sys.modules, "shares", raising=False)
    storm = read_toml(ROOT / "scenarios/storm.toml")
    kinds: set[str] = set()
    for leaderless in ("dynamo", "shares:backend"):
        tables = {**storm, "cluster": {"leaderless": leaderless}}
        drawn = [draw_scenario(tables, "storm", seed) for seed in range(1, 20)]
        kinds = {fault["kind"] for scenario in drawn for fault in scenario["fault"]}
        changes = {"join", "leave", "replace"} & kinds
        assert bool(changes) == (leaderless == "dynamo")
    assert kinds
    with pytest.raises(ConfigError, match='does not support the fault "join"'):
        load_scenario("two-joins", ["cluster.leaderless=shares:backend"])
    plan = load_scenario("steady", ["cluster.leaderless=shares:backend", "cluster.spares=1"]).plan
    with pytest.raises(ConfigError, match="nodes cannot join it"):
        require_simulatable(plan, [Family.LEADERLESS])


@pytest.mark.parametrize(("step_ns", "is_hang"), [(0, True), (loop.PROGRESS_NS, False)])
def test_replicas_that_take_no_step_hang_only_if_virtual_time_stands_still(
    step_ns: int, is_hang: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The runner lists the contents of idle replicas many times while it waits for convergence."""
    monkeypatch.setattr(loop, "WATCHDOG_INTERVAL_S", 0.01)
    names = {"__name__": Replica.__module__, "now": time.process_time}
    outcome = pytest.raises(TimeoutError, match="does not end") if is_hang else nullcontext()
    with outcome, loop.hang_watchdog(count(0, step_ns).__next__):
        exec("end = now() + 0.1\nwhile now() < end: sum(range(10_000))", names)
