"""What the live page calls lost: the same as the checks say of the same run, and nothing else."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest

from replication.analysis.metrics.conflicts import ledger
from replication.analysis.view import View
from replication.history import Operation, OperationKind, Outcome, Phase, SeenVersion
from replication.live.engine import Engine
from replication.live.library import Installed
from replication.live.losses import Losses
from replication.live.simulation import staged
from replication.promises import Promises
from replication.protocol import Family
from replication.simulation.execute import simulate

SIDES = ("leader", "leaderless")
MS = 1_000_000


def told(ms: int, commands: Sequence[tuple[int, list[Any]]] = (), **what: Any) -> dict[str, Any]:
    """Return the facts of each side after so long; at some moments something is done."""
    engine = Engine(Installed())
    answer = engine.answer({"open": what})
    facts = {side: answer["sides"][side] for side in SIDES}
    waiting = [*commands]
    for now in range(0, ms, 100):
        while waiting and waiting[0][0] <= now:
            answer = engine.answer({"do": waiting.pop(0)[1]})
            assert "error" not in answer
            for side in SIDES:
                facts[side] += answer["sides"][side]
        answer = engine.answer({"run": 100})
        for side in SIDES:
            facts[side] += answer["sides"][side]
    engine.close()
    return facts


def events(facts: list[dict[str, Any]], kind: str) -> list[dict[str, Any]]:
    return [each for each in facts if each["f"] == "event" and each["kind"] == kind]


def test_what_a_primary_acknowledged_alone_is_lost_with_it() -> None:
    """The client keeps the receipt: its name, the value, and when it was told ok."""
    facts = told(3700, scenario="async-loses-writes")
    (lost,) = events(facts["leader"], "write_lost")
    answers = [each for each in facts["leader"] if each["f"] == "ended" and each["c"] == lost["n"]]
    receipt = next(each for each in answers if each["t"] == lost["since"])
    assert (receipt["value"], receipt["key"]) == (lost["value"], lost["key"])
    held = [each for each in facts["leader"] if each["f"] == "holds" and each["key"] == lost["key"]]
    late = [each for each in held if lost["since"] - 100 * MS < each["t"] < lost["t"]]
    holders = {each["n"] for each in late if lost["value"] in each["values"]}
    assert len(holders) == 1, "only the dead primary had it"
    assert not events(facts["leaderless"], "write_lost")


def test_a_deleted_item_that_returns_is_a_lost_delete() -> None:
    facts = told(6500, scenario="deleted-item-returns")
    (lost,) = events(facts["leaderless"], "write_lost")
    assert lost["value"] == ""
    assert not events(facts["leader"], "write_lost")
    late = [each for each in facts["leaderless"] if each["f"] == "holds" and each["t"] > 3e9]
    forgotten = [each for each in late if not each["deleted"] and not each["values"]]
    assert forgotten, "a delete that is purged is no longer shown"


@pytest.mark.long
def test_the_cart_that_loses_a_conflict_is_lost() -> None:
    facts = told(6500, scenario="shopping-cart")
    lost = events(facts["leaderless"], "write_lost")
    assert {(each["n"], each["key"]) for each in lost} == {("c1", "cart")}
    assert not events(facts["leader"], "write_lost")
    kept = told(6500, scenario="shopping-cart", set=["leaderless.dynamo.versions=dvv"])
    assert not events(kept["leaderless"], "write_lost")


@pytest.mark.long
def test_the_checks_count_the_same() -> None:
    """Whoever writes has read before, so what vanishes is judged as with sets."""
    plan = Installed().plan("shopping-cart", ())
    plan = replace(staged(plan), timing=plan.timing)
    history = simulate(plan, Family.LEADERLESS).history
    history.workload = "set"
    live = told(8000, scenario="shopping-cart")
    lost = events(live["leaderless"], "write_lost")
    assert ledger(View(history)).lww_discarded_count == len(lost) > 0
    assert all(event["discarded"] for event in lost)


@pytest.mark.parametrize(
    "settings",
    [
        ["leaderless.dynamo.quorum=strict"],
        ["cluster.leader=sharded", "leader.sharded.split_at=k0002,k0003,k0004"],
    ],
)
def test_who_is_out_of_power_has_lost_nothing(settings: list[str]) -> None:
    """All nodes die and come back: for a while nobody has anything, and that is no loss."""
    nodes = [f"n{number}" for number in range(1, 6)]
    commands = [(1000, ["kill", node]) for node in nodes] + [(1500, ["heal"])]
    facts = told(4000, commands, seed=2, set=settings)
    for side in SIDES:
        assert any(each["f"] == "ended" and each["t"] > 3e9 for each in facts[side])
        assert not events(facts[side], "write_lost")
        assert not events(facts[side], "stale_read")


class Story:
    """Operations on one key, in milliseconds."""

    def __init__(self, **promises: Any) -> None:
        self.losses = Losses(Promises("", **promises), updates=False)
        self.count = 0

    def write(self, name: str, begin: int, end: int, *based_on: str, delete: bool = False) -> None:
        kind = OperationKind.DELETE if delete else OperationKind.PUT
        self._end(kind, begin, end, write_id=name, based_on=[*based_on])

    def read(self, begin: int, end: int, *seen: str, node: str = "n1") -> str | None:
        versions = [SeenVersion(each) for each in seen]
        missed = self._end(OperationKind.GET, begin, end, seen=versions, node=node)
        return missed and missed.write_id

    def _end(self, kind: OperationKind, begin: int, end: int, **fields: Any) -> Operation | None:
        self.count += 1
        return self.losses.ended(
            Operation(
                index=self.count,
                client="c1",
                kind=kind,
                key="k",
                phase=Phase.LOAD,
                intended_ns=begin * MS,
                invoke_ns=begin * MS,
                complete_ns=end * MS,
                outcome=Outcome.OK,
                **fields,
            )
        )

    def hold(self, at: int, **held: str) -> list[str | None]:
        """Let each node have some versions; return what turns out to be lost."""
        for node, versions in held.items():
            self.losses.holds(node, {"k": tuple(versions.split())})
        return [write.write_id for _, write in self.losses.judge(at * MS)]


def test_a_write_is_lost_when_somebody_was_answered_without_it() -> None:
    story = Story(keeps_siblings=True)
    story.write("a", 0, 10)
    assert story.hold(10, n1="a", n2="a") == []
    story.write("b", 20, 30, "a")
    assert story.hold(30, n1="b", n2="a") == []
    assert story.hold(40, n1="", n2="a") == [], "nobody has asked yet"
    assert story.read(50, 60, "a") == "b"
    assert story.hold(60) == ["b"]


def test_what_a_later_writer_had_read_is_replaced_and_not_lost() -> None:
    story = Story(keeps_siblings=True)
    story.write("a", 0, 10)
    story.write("b", 20, 30, "a")
    story.write("c", 40, 50, "b")
    assert story.hold(50, n1="c", n2="c") == []
    assert story.read(60, 70, "c") is None
    assert story.hold(70) == []


def test_one_leader_counts_and_only_the_latest() -> None:
    story = Story(has_leader=True, one_order=True)
    story.losses.leads("n1", 1)
    story.write("a", 0, 10)
    story.write("b", 20, 30)
    assert story.hold(30, n1="b", n2="a") == []
    story.losses.leads("n2", 2)
    assert story.hold(40) == []
    story.read(50, 60, "b", node="n1")
    assert story.hold(60) == [], "the old leader still answers"
    story.read(70, 80, "a", node="n2")
    assert story.hold(80) == ["b"]


def test_an_empty_key_is_no_loss_after_a_delete() -> None:
    story = Story(keeps_siblings=True)
    story.write("a", 0, 10)
    story.write("b", 20, 30, "a", delete=True)
    assert story.hold(30, n1="", n2="") == []
    assert story.read(40, 50) is None
    assert story.hold(50) == []
    assert story.hold(55, n2="a") == []
    assert story.read(60, 70, "a") == "b"
    assert story.hold(70) == ["b"], "the delete is, once its value is back"


def test_a_slow_read_has_missed_a_write_that_is_replaced_by_its_end() -> None:
    story = Story()
    story.write("a", 0, 10)
    story.write("b", 20, 30)
    story.write("c", 50, 60)
    assert story.hold(60, n1="c", n2="c") == []
    assert story.read(40, 70, "a") == "b"
    assert story.read(40, 70, "b") is None
