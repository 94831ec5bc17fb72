"""The cart lesson: nodes show items, and the items that captions call lost disappear."""

import re
from typing import Any

import pytest

from replication.addons.live.carts import ITEMS, CartTracker
from replication.addons.live.engine import Engine
from replication.addons.live.library import InstalledScenarios


def play_lesson(*settings: str) -> dict[str, list[dict[str, Any]]]:
    """Return each side's facts until shortly after the partition has healed."""
    engine = Engine(InstalledScenarios())
    options = {"scenario": "shopping-cart", "set": settings, "until": 6_300_000_000}
    sides = engine.answer({"open": options})["sides"]
    engine.close()
    return sides


def dropped_items(facts: list[dict[str, Any]]) -> set[str]:
    return {item for fact in facts if fact["f"] == "holds" for item in fact["dropped"]}


@pytest.mark.long
def test_the_items_reported_as_lost_are_those_that_replicas_drop() -> None:
    sides = play_lesson()
    facts = sides["leaderless"]
    lost = {fact["value"] for fact in facts if fact.get("kind") == "write_lost"}
    assert lost == dropped_items(facts) == {"figs", "oil"}
    last = {fact["n"]: fact["carts"] for fact in facts if fact["f"] == "holds"}
    kept = {item for carts in last.values() for cart in carts for item in cart["items"]}
    assert {"tea", "soap", "nuts"} <= kept
    assert not kept & lost
    discards = {fact["words"] for fact in facts if fact.get("kind") == "version_dropped"}
    assert discards == {"discards the cart with oil: the one with nuts is newer"}
    losses = [fact["words"] for fact in facts if fact.get("kind") == "write_lost"]
    assert all(words.endswith("last-write-wins discarded it (a lost update)") for words in losses)
    assert not dropped_items(sides["leader"])


@pytest.mark.long
def test_siblings_are_merged_without_dropping_an_item() -> None:
    facts = play_lesson("leaderless.dynamo.versions=dvv")["leaderless"]
    stored = [fact["carts"] for fact in facts if fact["f"] == "holds"]
    assert any(len(carts) == 2 for carts in stored)
    assert not dropped_items(facts)
    [merged] = stored[-1]
    assert {"figs", "soap", "oil", "nuts"} <= {*merged["items"]}


@pytest.mark.long
def test_an_item_name_stands_for_the_same_write_on_both_sides() -> None:
    """Raft's isolated client cannot read the cart, so it sends fewer writes than Dynamo's."""
    added = {}
    for side, facts in play_lesson().items():
        writes = [fact for fact in facts if fact["f"] == "ended" and fact["what"] == "write"]
        added[side] = {fact["value"]: fact["c"] for fact in writes if fact["outcome"] == "ok"}
        if side == "leader":
            [cart] = [fact["carts"] for fact in facts if fact["f"] == "holds"][-1]
            assert {*cart["items"]} == {*added[side]}
    assert added["leader"].items() < added["leaderless"].items()


@pytest.mark.long
def test_the_captions_of_siblings_name_the_items_that_the_node_then_has() -> None:
    facts = play_lesson("leaderless.dynamo.versions=dvv")["leaderless"]
    events = [fact for fact in facts if fact.get("kind", "").startswith("siblings_")]
    assert {event["kind"] for event in events} == {"siblings_created", "siblings_resolved"}
    for event in events:
        stored = [fact for fact in facts if fact["f"] == "holds" and fact["n"] == event["n"]]
        carts = next(fact["carts"] for fact in stored if fact["t"] >= event["t"])
        words = {*re.findall(r"\w+", event["words"])}
        assert {"nuts", "oil"} <= words & {*ITEMS} <= {i for cart in carts for i in cart["items"]}
        assert "keeps" in words
        assert words.isdisjoint({"replaces", "discards", "lacks"})


def test_no_two_items_have_the_same_name() -> None:
    """A lost item would otherwise seem to return."""
    writes = [f"c{client}:{sequence}" for client in (1, 2) for sequence in range(2, 1000, 2)]
    assert len({*map(CartTracker(2).item_added_by, writes)}) == len(writes)
