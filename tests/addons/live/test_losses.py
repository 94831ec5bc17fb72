"""The live page's detection of lost writes and stale reads agrees with the checkers."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest

from replication.addons.live.engine import Engine
from replication.addons.live.library import InstalledScenarios
from replication.addons.live.losses import LossDetector
from replication.addons.live.simulation import adapt_for_viewing
from replication.analysis.metrics.data.conflicts import build_conflict_report
from replication.checker.view import View
from replication.history import Operation, OperationKind, Outcome, Phase, SeenVersion
from replication.promises import Promises
from replication.protocol import Family
from replication.running.simulation.execute import simulate

SIDES = ("leader", "leaderless")
MS = 1_000_000


def run_live(
    ms: int, commands: Sequence[tuple[int, list[Any]]] = (), **options: Any
) -> dict[str, Any]:
    """Return each side's facts after ``ms`` milliseconds, running ``commands`` at their times."""
    engine = Engine(InstalledScenarios())
    answer = engine.answer({"open": options})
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
    return [fact for fact in facts if fact["f"] == "event" and fact["kind"] == kind]


@pytest.mark.long
def test_unreplicated_write_is_lost_when_the_primary_crashes() -> None:
    """The fact names the client, the value, and the time of the acknowledgement."""
    facts = run_live(3700, scenario="async-loses-writes")
    (lost,) = events(facts["leader"], "write_lost")
    assert not lost["overwritten"]
    answers = [fact for fact in facts["leader"] if fact["f"] == "ended" and fact["c"] == lost["n"]]
    receipt = next(fact for fact in answers if fact["t"] == lost["since"])
    assert (receipt["value"], receipt["key"]) == (lost["value"], lost["key"])
    stored = [
        fact for fact in facts["leader"] if fact["f"] == "holds" and fact["key"] == lost["key"]
    ]
    late = [fact for fact in stored if lost["since"] - 100 * MS < fact["t"] < lost["t"]]
    holders = {fact["n"] for fact in late if lost["value"] in fact["values"]}
    assert len(holders) == 1, "only the crashed primary had it"
    assert not events(facts["leaderless"], "write_lost")


@pytest.mark.long
def test_a_deleted_item_that_returns_is_a_lost_delete() -> None:
    facts = run_live(6500, scenario="deleted-item-returns")
    (lost,) = events(facts["leaderless"], "write_lost")
    assert lost["value"] == ""
    assert not events(facts["leader"], "write_lost")
    late = [fact for fact in facts["leaderless"] if fact["f"] == "holds" and fact["t"] > 3e9]
    forgotten = [fact for fact in late if not fact["deleted"] and not fact["values"]]
    assert forgotten, "a purged tombstone is not shown"


@pytest.mark.long
def test_last_write_wins_discards_the_conflicting_cart() -> None:
    facts = run_live(6500, scenario="shopping-cart")
    lost = events(facts["leaderless"], "write_lost")
    assert {(fact["n"], fact["key"]) for fact in lost} == {("c2", "cart")}
    assert not events(facts["leader"], "write_lost")
    with_siblings = run_live(6500, scenario="shopping-cart", set=["leaderless.dynamo.versions=dvv"])
    assert not events(with_siblings["leaderless"], "write_lost")


@pytest.mark.long
def test_loss_count_matches_the_checkers() -> None:
    """Every write follows a read, so the history is checked like a set workload."""
    plan = InstalledScenarios().plan("shopping-cart", ())
    plan = replace(adapt_for_viewing(plan), timing=plan.timing)
    history = simulate(plan, Family.LEADERLESS).history
    history.workload = "set"
    live = run_live(8000, scenario="shopping-cart")
    lost = events(live["leaderless"], "write_lost")
    assert build_conflict_report(View(history)).lost_update_count == len(lost) > 0
    assert all(event["overwritten"] for event in lost)


@pytest.mark.parametrize(
    "settings",
    [
        ["leaderless.dynamo.quorum=strict"],
        ["cluster.leader=sharded", "leader.sharded.split_at=k0002,k0003,k0004"],
    ],
)
@pytest.mark.long
def test_crash_of_all_nodes_loses_nothing(settings: list[str]) -> None:
    """While all nodes are down no replica reports any data, which is not a loss."""
    nodes = [f"n{number}" for number in range(1, 6)]
    commands = [(1000, ["kill", node]) for node in nodes] + [(1500, ["heal"])]
    facts = run_live(4000, commands, seed=2, set=settings)
    for side in SIDES:
        assert any(fact["f"] == "ended" and fact["t"] > 3e9 for fact in facts[side])
        assert not events(facts[side], "write_lost")
        assert not events(facts[side], "stale_read")


class KeyHistory:
    """Builds a history of operations on one key; times are in milliseconds."""

    def __init__(self, *, updates: bool = False, **promises: Any) -> None:
        self.losses = LossDetector(Promises("", **promises), updates=updates)
        self.count = 0

    def write(self, name: str, begin: int, end: int, *based_on: str, delete: bool = False) -> None:
        kind = OperationKind.DELETE if delete else OperationKind.PUT
        self._end(kind, begin, end, write_id=name, based_on=[*based_on])

    def read(self, begin: int, end: int, *seen: str, node: str = "n1") -> str | None:
        versions = [SeenVersion(write_id) for write_id in seen]
        missed = self._end(OperationKind.GET, begin, end, seen=versions, node=node)
        return missed and missed.write_id

    def _end(self, kind: OperationKind, begin: int, end: int, **fields: Any) -> Operation | None:
        self.count += 1
        return self.losses.record_operation(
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

    def set_contents(self, at: int, **stored: str) -> list[str | None]:
        """Set the versions that each node stores; return the writes that are detected as lost."""
        for node, versions in stored.items():
            self.losses.record_contents(node, {"k": tuple(versions.split())})
        return [write.write_id for _, write in self.losses.detect_losses(at * MS)]


def test_write_is_lost_once_a_request_succeeds_without_it() -> None:
    history = KeyHistory(keeps_siblings=True)
    history.write("a", 0, 10)
    assert history.set_contents(10, n1="a", n2="a") == []
    history.write("b", 20, 30, "a")
    assert history.set_contents(30, n1="b", n2="a") == []
    assert history.set_contents(40, n1="", n2="a") == [], "no request has been answered yet"
    assert history.read(50, 60, "a") == "b"
    assert history.set_contents(60) == ["b"]


def test_write_read_by_a_later_writer_is_not_lost() -> None:
    history = KeyHistory(keeps_siblings=True)
    history.write("a", 0, 10)
    history.write("b", 20, 30, "a")
    history.write("c", 40, 50, "b")
    assert history.set_contents(50, n1="c", n2="c") == []
    assert history.read(60, 70, "c") is None
    assert history.set_contents(70) == []


@pytest.mark.parametrize("has_leader", [True, False])
@pytest.mark.parametrize(("updates", "lost"), [(True, ["a"]), (False, [])])
def test_a_race_loses_an_update_but_no_blind_put_in_both_designs(has_leader, updates, lost) -> None:
    history = KeyHistory(updates=updates, has_leader=has_leader, one_order=has_leader)
    history.losses.record_leader("n1", 1)
    history.write("a", 0, 10)
    history.write("b", 5, 15)
    assert history.set_contents(20, n1="b", n2="b") == []
    history.read(30, 40, "b")
    assert history.set_contents(40) == lost


def test_only_the_latest_leader_decides_what_is_lost() -> None:
    history = KeyHistory(has_leader=True, one_order=True)
    history.losses.record_leader("n1", 1)
    history.write("a", 0, 10)
    history.write("b", 20, 30)
    assert history.set_contents(30, n1="b", n2="a") == []
    history.losses.record_leader("n2", 2)
    assert history.set_contents(40) == []
    history.read(50, 60, "b", node="n1")
    assert history.set_contents(60) == [], "the old leader still answers"
    history.read(70, 80, "a", node="n2")
    assert history.set_contents(80) == ["b"]


def test_an_empty_key_is_no_loss_after_a_delete() -> None:
    history = KeyHistory(keeps_siblings=True)
    history.write("a", 0, 10)
    history.write("b", 20, 30, "a", delete=True)
    assert history.set_contents(30, n1="", n2="") == []
    assert history.read(40, 50) is None
    assert history.set_contents(50) == []
    assert history.set_contents(55, n2="a") == []
    assert history.read(60, 70, "a") == "b"
    assert history.set_contents(70) == ["b"], "the delete is lost once its value is back"


def test_slow_read_is_stale_even_if_the_missed_write_is_overwritten() -> None:
    history = KeyHistory()
    history.write("a", 0, 10)
    history.write("b", 20, 30)
    history.write("c", 50, 60)
    assert history.set_contents(60, n1="c", n2="c") == []
    assert history.read(40, 70, "a") == "b"
    assert history.read(40, 70, "b") is None
