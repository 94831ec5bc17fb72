"""The teaching layer: what a protocol written against it can rely on."""

import re
import sys
from collections.abc import Iterator
from pathlib import Path
from random import Random
from types import ModuleType
from typing import Any

import pytest

from replication.analysis.analyse import verdicts
from replication.analysis.findings import Verdict
from replication.backends.registry import load_backend
from replication.errors import ConfigError, Indefinite, InvalidRequest
from replication.fuzz.seeds import draw_scenario
from replication.plan.files import read_toml
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import Family, Instant, Membership, Persist, Put, Reply, Send
from replication.protocol import Request as Submitted
from replication.replica import MS, Record, Replica, Request, Value, make
from replication.simulation import loop
from replication.simulation.execute import refuse, simulate
from replication.simulation.isolation import Apart, apart, line_of_name
from replication.v1 import control_pb2, storage_pb2
from tests.support.paths import ROOT

CONTRIBUTING = ROOT / "CONTRIBUTING.md"


class Entry(Record):
    term: int
    value: Value


class Append(Record):
    entries: list[Entry]


class Keeper(Replica):
    """Does one thing of each kind, and remembers what it was told."""

    def start(self) -> None:
        self.log = [*self.disk.get("log", ())]
        self.asked: list[Request] = []
        self.rung: list[str] = []

    def write(self, request: Request) -> None:
        assert request.value is not None
        self.log.append(Entry(1, request.value))
        self.disk["log"] = self.log
        self.send("n2", Append(self.log))
        self.answer(request, context={"n1": len(self.log)})

    def read(self, request: Request) -> None:
        self.asked.append(request)

    def ring(self, timer: str) -> None:
        self.rung.append(timer)
        self.stop_timer("late")


class Saved(dict[tuple[str, bytes], bytes]):
    """What one node has on its disk."""

    def get(self, space: str, key: bytes) -> bytes | None:  # type: ignore[override]
        return super().get((space, key))

    def scan(self, space: str) -> Iterator[tuple[bytes, bytes]]:
        return iter(sorted((key, value) for (each, key), value in self.items() if each == space))

    def keep(self, effects: list[Any]) -> None:
        for effect in effects:
            for write in effect.writes if isinstance(effect, Persist) else ():
                assert isinstance(write, Put)
                self[write.space, write.key] = write.value


def at(ms: int) -> Instant:
    return Instant(ms * MS, ms * MS)


def begin(saved: Saved) -> tuple[Any, Any]:
    core: Any = make(Keeper).create(Membership("n1", ("n1", "n2", "n3")), None, Random(1))
    saved.keep(core.start(at(1), saved))
    return core, core.replica


def put(sequence: int, context: bytes = b"") -> Submitted:
    writer = storage_pb2.WriteId(client_id="c1", sequence=sequence)
    body = storage_pb2.PutRequest(key="k", value=b"v", write_id=writer, context=context)
    return Submitted(body, deadline_ns=100 * MS)


def get(deadline_ms: int) -> Submitted:
    return Submitted(storage_pb2.GetRequest(key="k"), deadline_ns=deadline_ms * MS)


def test_effects_come_in_the_order_of_the_calls() -> None:
    core, _ = begin(Saved())
    assert [type(each) for each in core.submit(at(2), 1, put(1))] == [Persist, Send, Reply]


def test_the_disk_gives_records_back_after_a_restart() -> None:
    saved = Saved()
    core, _ = begin(saved)
    saved.keep(core.submit(at(2), 1, put(1)))
    _, again = begin(saved)
    assert again.log == [Entry(1, Value(b"v", "c1", 1, 2 * MS))]


def test_what_is_read_from_the_disk_cannot_be_changed_in_place() -> None:
    core, replica = begin(Saved())
    core.submit(at(2), 1, put(1))
    with pytest.raises(AttributeError, match="append"):
        replica.disk["log"].append("lost at the next crash")


def test_a_write_carries_the_context_of_the_answer_before() -> None:
    core, _ = begin(Saved())
    reply = core.submit(at(2), 1, put(1))[-1]
    seen: list[Any] = []
    core.replica.write = lambda request: seen.append(request.context)
    core.submit(at(3), 2, put(2, reply.result.context))
    assert seen == [{"n1": 1}]


def test_a_request_is_answered_once_and_never_after_its_deadline() -> None:
    core, replica = begin(Saved())
    assert core.submit(at(2), 1, get(50)) == []
    assert core.wake_at() == 50 * MS
    (late,) = core.wake(at(50))
    assert isinstance(late.result, Indefinite)
    replica.answer(replica.asked[0], None)
    assert core.flush(at(51)) == core.wake(at(51)) == []


def test_requests_have_numbers_that_no_earlier_life_has_used() -> None:
    saved = Saved()
    numbers = set()
    for _ in range(3):
        core, replica = begin(saved)
        core.submit(at(2), 1, get(50))
        numbers.add(replica.asked[0].id)
    assert len(numbers) == 3


def test_a_timer_can_stop_another_that_is_due_with_it() -> None:
    core, replica = begin(Saved())
    replica.set_timer("late", 9 * MS)
    replica.set_timer("early", 5 * MS)
    core.wake(at(20))
    assert replica.rung == ["early"]
    assert core.wake_at() is None


def test_what_it_does_not_offer_is_refused() -> None:
    core, _ = begin(Saved())
    command = control_pb2.CommandRequest(remove_member=control_pb2.RemoveMember(node="n2"))
    (reply,) = core.submit(at(2), 1, Submitted(command, 100 * MS))
    assert isinstance(reply.result, InvalidRequest)


def test_the_first_example_for_contributors_runs_and_reads_stale_values(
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
    assert verdicts(side.history)["linearizability"].verdict is Verdict.VIOLATED


class Typo(Replica):
    """Has a mistake in its only method."""

    def write(self, request: Request) -> None:
        self.valuez[request.key] = request.value  # type: ignore[attr-defined]

    read = write


class Misnamed(Replica):
    """Begins with a role that there is not."""

    def start(self) -> None:
        self.become("folower")


class Silent(Replica):
    """Never leads."""

    def start(self) -> None:
        self.become("follower")


def broken(replica: type[Replica], monkeypatch: pytest.MonkeyPatch) -> str:
    """Return what a run with this replica broke of."""
    module = ModuleType("broken")
    monkeypatch.setitem(sys.modules, "broken", module)
    monkeypatch.setattr(module, "backend", make(replica), raising=False)
    chosen = ["cluster.leader=broken:backend", "expect=[]"]
    history = simulate(make_plan(load_scenario("leader-crash", chosen), 1), Family.LEADER).history
    return history.problems[0]


def test_a_core_that_raises_is_told_with_its_line(monkeypatch: pytest.MonkeyPatch) -> None:
    words = broken(Typo, monkeypatch)
    assert "has no attribute 'valuez' (test_replica.py, line " in words
    assert "self.valuez[request.key] = request.value" in words


def test_what_misuses_a_replica_is_told_with_its_own_line(monkeypatch: pytest.MonkeyPatch) -> None:
    words = broken(Misnamed, monkeypatch)
    assert "no role 'folower', expected one of follower, candidate" in words
    assert "(test_replica.py, line " in words


def test_a_cluster_that_does_not_serve_says_what_is_missing(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    assert "no leader is known to n1, n2, n3, n4, n5" in broken(Silent, monkeypatch)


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
    """As on real nodes: a dict in the class body would be a store that needs no messages."""
    (tmp_path / "shares.py").write_text(SHARES)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.delitem(sys.modules, "shares", raising=False)
    chosen = ["cluster.leaderless=shares:backend", "expect=[]", "run.duration=2s"]
    plan = make_plan(load_scenario("steady", chosen), 1)
    history = simulate(plan, Family.LEADERLESS).history
    assert verdicts(history)["linearizability"].verdict is Verdict.VIOLATED
    backend = apart(load_backend("shares:backend"), "shares:backend")
    assert isinstance(backend.create, Apart)
    first, second = (
        backend.create(Membership(each, ("n1", "n2")), None, Random(1)) for each in "12"
    )
    for core in (first, second):
        core.start(at(1), Saved())
    first.submit(at(2), 1, put(1))
    assert backend.create.changed() == ["Shares.everything", "Shares.write()"]
    assert line_of_name(SHARES, "Shares.everything") == 7


@pytest.mark.parametrize(
    ("body", "words"),
    [
        ("while True: pass", "this step does not end; is there an endless loop? (hangs.py, line 7"),
        ("self.set_timer('t', 50)", "write 50 * MS for 50 ms (hangs.py, line 7"),
        ("self.set_timer('t', 20_000); sorted(range(20_000))", "time stands still; does each"),
    ],
)
def test_a_protocol_that_hangs_is_told_with_its_line(
    body: str, words: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(loop, "PATIENCE_S", 0.1)
    monkeypatch.setattr(loop, "PROGRESS_NS", 10 * MS)  # in 0.1 s: as slow as a real storm
    text = f"""from replication.replica import Replica, make
class Hangs(Replica):
    def start(self):
        self.become("leader", 1, self.me)
        self.set_timer("t", 1)
    def ring(self, timer):
        {body}
backend = make(Hangs)
"""
    (tmp_path / "hangs.py").write_text(text)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.delitem(sys.modules, "hangs", raising=False)
    chosen = ["cluster.leader=hangs:backend", "expect=[]"]
    history = simulate(make_plan(load_scenario("leader-crash", chosen), 1), Family.LEADER).history
    assert words in history.problems[0]


def test_nobody_joins_a_replica(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A protocol that knows its members by ``self.members`` alone looked for itself for ever."""
    (tmp_path / "shares.py").write_text(SHARES)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.delitem(sys.modules, "shares", raising=False)
    storm = read_toml(ROOT / "scenarios/storm.toml")
    kinds: set[str] = set()
    for leaderless in ("dynamo", "shares:backend"):
        tables = {**storm, "cluster": {"leaderless": leaderless}}
        drawn = [draw_scenario(tables, "storm", seed) for seed in range(1, 20)]
        kinds = {each["kind"] for one in drawn for each in one["fault"]}
        changes = {"join", "leave", "replace"} & kinds
        assert bool(changes) == (leaderless == "dynamo")
    assert kinds
    plan = load_scenario("two-joins", ["cluster.leaderless=shares:backend"]).plan
    with pytest.raises(ConfigError, match="no node joins it"):
        refuse(plan, [Family.LEADERLESS])
