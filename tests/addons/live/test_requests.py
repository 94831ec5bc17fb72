"""The user's reads and writes on the live page, and the background clients next to them."""

from typing import Any

import pytest

from replication.addons.live.commands import TEXT_LENGTH_MAX, InvalidCommand, parse_request
from replication.addons.live.engine import Engine
from replication.addons.live.library import InstalledScenarios

MS = 1_000_000
SIDES = ("leader", "leaderless")
SPLIT = ["cut", [["n1", "n2"], ["n3", "n4", "n5"]]]
LIBRARY = InstalledScenarios()


class Run:
    """A simulated run with commands at the given times, in milliseconds."""

    def __init__(self, until_ms: int, *commands: tuple[int, list[Any]], **options: Any) -> None:
        engine = Engine(LIBRARY)
        log = [[at_ms * MS, command] for at_ms, command in commands]
        self.response = engine.answer({"open": {"log": log, "until": until_ms * MS, **options}})
        engine.close()
        assert self.response["problem"] == ""

    def facts(self, side: str, f: str, **fields: Any) -> list[dict[str, Any]]:
        wanted = {"f": f, **fields}.items()
        return [fact for fact in self.response["sides"][side] if fact.items() >= wanted]

    def outcomes(self, side: str) -> list[str]:
        ended = sorted(self.facts(side, "outcome"), key=lambda fact: fact["number"])
        return [fact["outcome"] for fact in ended]

    def values(self, side: str, key: str = "yours/x") -> set[str]:
        latest = {fact["n"]: fact["values"] for fact in self.facts(side, "holds", key=key)}
        return {value for values in latest.values() for value in values}


@pytest.mark.parametrize(
    "command",
    [
        ["write", "n1", "x"],
        ["write", "n9", "x", "a"],
        ["write", "n1", "", "a"],
        ["write", "n1", "x", "a" * (TEXT_LENGTH_MAX + 1)],
        ["read", "n1", "\ud800"],
        ["read", "n1", 7],
    ],
)
def test_an_invalid_request_is_refused(command: list[Any]) -> None:
    with pytest.raises(InvalidCommand):
        parse_request(command, ["n1"], 1)


@pytest.mark.long
@pytest.mark.parametrize(("reader", "kept"), [("n3", {"c"}), ("n4", {"a", "b", "c"})])
def test_a_write_replaces_only_what_its_own_client_has_read(reader: str, kept: set[str]) -> None:
    writes = (100, ["write", "n1", "x", "a"]), (300, ["write", "n2", "x", "b"])
    run = Run(1000, *writes, (500, ["read", reader, "x"]), (700, ["write", "n3", "x", "c"]))
    assert (run.values("leader"), run.values("leaderless")) == ({"c"}, kept)


@pytest.mark.long
def test_an_isolated_leader_leaves_the_outcome_of_a_write_unknown() -> None:
    [*_, leader] = Run(100).facts("leader", "node", role="leader")
    others = [node for node in ("n1", "n2", "n3", "n4", "n5") if node != leader["n"]]
    write = ["write", leader["n"], "x", "a"]
    cut = ["cut", [[leader["n"]], others]]
    run = Run(4500, (100, cut), (110, write), (2000, write), (3200, ["heal"]), set=["n=5"])
    for side in SIDES:
        assert run.outcomes(side) == ["unknown", "fail"]
    assert (run.values("leader"), run.values("leaderless")) == (set(), {"a"})


@pytest.mark.long
@pytest.mark.parametrize("scenario", ["", "shopping-cart", "transfers"])
def test_the_users_key_is_separate_from_the_workload(scenario: str) -> None:
    """An overwritten value is no loss, although the workload's writes may be updates."""
    key = Run(0, scenario=scenario).response["keys"][0]
    requests = ["write", "n1", key, "a,b"], ["write", "n2", key, "c"], ["read", "n3", key]
    commands = zip((100, 400, 700), requests, strict=True)
    run = Run(1500, *commands, scenario=scenario, set=["leaderless.dynamo.versions=lww"])
    for side in SIDES:
        assert run.outcomes(side) == ["ok"] * 3
        assert run.values(side, f"yours/{key}") == {"c"}
        assert run.values(side, key).isdisjoint({"a,b", "c"})
        assert not run.facts(side, "event", kind="write_lost", key=f"yours/{key}")


@pytest.mark.long
def test_stopped_clients_send_nothing_and_resume_without_a_backlog() -> None:
    run = Run(4000, (500, ["background", "off"]), (3000, ["background", "on"]))
    for side in SIDES:
        ended = run.facts(side, "ended")
        assert not [fact for fact in ended if 700 * MS < fact["since"] < 3000 * MS]
        resumed = [fact for fact in ended if fact["since"] >= 3000 * MS]
        assert {fact["outcome"] for fact in resumed} == {"ok"}
        assert 10 <= len(resumed) <= 16, "eight updates per second, each a read and a write"


@pytest.mark.long
@pytest.mark.parametrize("faults", [(), ((1000, SPLIT), (4000, ["heal"]))])
def test_last_write_wins_discards_a_background_write_only_after_a_partition(faults: Any) -> None:
    run = Run(7000, *faults, set=["leaderless.dynamo.versions=lww"])
    lost = run.facts("leaderless", "event", kind="write_lost")
    assert [(fact["key"], fact["discarded"]) for fact in lost] == [("cart", True)] * bool(faults)
    assert not run.facts("leader", "event", kind="write_lost")
    dropped = run.facts("leaderless", "event", kind="version_dropped")
    assert any(fact["words"].startswith("discards") for fact in dropped) == bool(faults)


@pytest.mark.long
@pytest.mark.parametrize(("seed", "commands"), [(1, [(1100, ["kill", "n2"])]), (4, [])])
def test_the_lesson_on_a_crash_loses_nothing(seed: int, commands: Any) -> None:
    run = Run(4000, *commands, scenario="leader-crash", seed=seed)
    assert {len(clients) for clients in run.response["key_users"].values()} == {1}
    for side in SIDES:
        assert not run.facts(side, "event", kind="write_lost")


@pytest.mark.long
def test_a_saved_command_that_is_not_possible_is_reported_and_skipped() -> None:
    run = Run(300, (100, ["start", "n1"]), (200, ["kill", "n1"]))
    assert len(run.response["skipped"]) == 1
    assert run.facts("leader", "node", n="n1", role="down")


@pytest.mark.long
@pytest.mark.parametrize(
    "system",
    [*LIBRARY.systems["leader"].values(), *LIBRARY.systems["leaderless"].values()],
    ids=[*LIBRARY.systems["leader"], *LIBRARY.systems["leaderless"]],
)
@pytest.mark.core_cases("Sharded Raft", "EPaxos")
def test_every_offered_system_serves_the_user(system: list[str]) -> None:
    run = Run(1500, (100, ["write", "n4", "x", "a"]), (1000, ["read", "n4", "x"]), set=system)
    for side in SIDES:
        assert run.outcomes(side) == ["ok", "ok"]
        assert run.values(side) == {"a"}


@pytest.mark.long
def test_a_client_replaces_its_own_write_that_was_still_in_progress() -> None:
    writes = [(100, ["write", "n1", "x", "tea"]), (110, ["write", "n1", "x", "milk"])]
    run = Run(1000, *writes, (110, ["read", "n1", "x"]), (700, ["write", "n1", "x", "cocoa"]))
    for side in SIDES:
        assert run.outcomes(side) == ["ok"] * 4
        assert run.facts(side, "outcome", number=3)[0]["seen"] == [("milk", 2)]
        assert {len(fact["values"]) for fact in run.facts(side, "holds", key="yours/x")} == {1}
        assert run.values(side) == {"cocoa"}


@pytest.mark.long
def test_all_of_a_command_is_shown_from_the_instant_after_it() -> None:
    """So whatever time a user rewinds to, the page shows either all of an action or none of it."""
    first = ["kill", "n1"], ["pause", "n2"], ["write", "n3", "x", "a"], ["background", "off"]
    run = Run(300, *((100, command) for command in first), (200, ["heal"]))
    for side in SIDES:
        begun = [fact for f in ("fault", "request", "background") for fact in run.facts(side, f)]
        begun += run.facts(side, "node", role="down") + run.facts(side, "node", role="paused")
        assert [fact["t"] for fact in begun] == [100 * MS + 1] * 6
        resumed = next(fact for fact in run.facts(side, "node", n="n2") if fact["t"] > 200 * MS)
        assert [resumed["t"], run.facts(side, "starting")[0]["t"]] == [200 * MS + 1] * 2


@pytest.mark.long
def test_no_caption_begins_at_a_time_that_the_page_has_already_drawn() -> None:
    """Some of these writes create siblings just before a poll, and reach the disk after it."""
    engine, captions = Engine(LIBRARY), []
    engine.answer({"open": {}})
    for number in range(100):
        engine.answer({"do": ["write", f"n{number % 5 + 1}", f"x{number // 5}", "a"]})
        response = engine.answer({"run": 10})
        events = [fact for fact in response["sides"]["leaderless"] if fact["f"] == "event"]
        captions += [event["t"] - (response["now"] - 10 * MS) for event in events]
    engine.close()
    assert min(captions) == 1
