"""A campaign of many seeds can be left alone, and says what it covered."""

from dataclasses import replace
from itertools import product
from pathlib import Path
from typing import Any

import msgspec
import pytest

from replication.errors import ConfigError
from replication.fuzz.campaign import FAILED_MAX, Campaign, journal, most_first
from replication.fuzz.seeds import swarm
from replication.protocol import Family

RAW: dict[str, Any] = {
    "title": "A swarm",
    "question": "Does anything break?",
    "cluster": {"leaderless": "tests.support.faulty.planted_dynamo:loses_contexts"},
    "workload": {"mix": {"get": 0.4, "put": 0.6}},
    "swarm": {"duration": ["300ms", "600ms"], "rate": ["60/s", "150/s"], "faults": [1, 3]},
}
CODE = {"replication": "1"}


def campaign(last: int = 12) -> Campaign:
    return Campaign("test", range(1, last + 1), tuple(Family), keep_going=True)


def run(one: Campaign, path: Path, most: int = 1000, code: dict[str, str] = CODE) -> str:
    """Run what is left of a campaign, at most so many simulations; return what it said first."""
    with journal(path, one, code) as written:
        for number, result in enumerate(swarm(RAW, "test", one.tasks()), 1):
            written.add(one.add(result))
            if number == most:
                raise KeyboardInterrupt
        return written.before


def order(one: Campaign) -> list[int]:
    """Return the seeds in the order in which a new campaign tries them."""
    fresh = replace(one, done=0)
    return [*dict.fromkeys(seed for seed, _ in fresh.tasks())]


@pytest.fixture(scope="module")
def whole(tmp_path_factory: pytest.TempPathFactory) -> Campaign:
    one = campaign()
    assert run(one, tmp_path_factory.mktemp("whole") / "file") == ""
    assert one.over
    assert one.failed
    return one


@pytest.mark.long
def test_an_interrupted_campaign_goes_on_and_comes_to_the_same(
    tmp_path: Path, whole: Campaign
) -> None:
    path, part = tmp_path / "file", tmp_path / "file.part"
    for _ in range(2):
        with pytest.raises(KeyboardInterrupt):
            run(campaign(), path, most=5)
    text = part.read_bytes()
    assert text.count(b"\n") == 11
    part.write_bytes(text[:-7])  # as a crash of the machine may leave it
    last = campaign()
    assert run(last, path) == "goes on: 9 of 24 simulations were done before"
    assert (last.totals, last.failed_seeds) == (whole.totals, whole.failed_seeds)
    assert [each.seed for each in last.failed] == [each.seed for each in whole.failed]
    assert last.covered == whole.covered
    assert [each.name for each in tmp_path.iterdir()] == ["file"]


def test_other_code_begins_anew(tmp_path: Path) -> None:
    with pytest.raises(KeyboardInterrupt):
        run(campaign(2), tmp_path / "file", most=1)
    one = campaign(2)
    said = run(one, tmp_path / "file", code={"replication": "2"})
    assert said.startswith("the code has changed: begins anew")
    assert one.done == 4


@pytest.mark.long
def test_what_failed_or_reached_the_most_comes_first_the_next_time(tmp_path: Path) -> None:
    before, path = campaign(), tmp_path / "file"
    run(before, path)
    failed = [*dict.fromkeys(each.seed for each in before.failed)]
    assert failed != sorted(before.seeds)[: len(failed)], "else the order shows nothing"
    again = campaign()
    with pytest.raises(KeyboardInterrupt):
        run(again, path, most=1)
    assert order(again)[: len(failed)] == failed
    assert sorted(order(again)) == [*before.seeds]
    # An interrupted one goes on in the same order, and comes to the same.
    last = campaign()
    assert run(last, path) == "goes on: 1 of 24 simulations were done before"
    assert last.first == again.first
    assert last.totals == before.totals


def test_each_seed_adds_the_most_to_those_before_it(whole: Campaign) -> None:
    a, b, c, d = (
        msgspec.structs.replace(whole.failed[0], seed=seed, exchanges=frozenset(exchanges))
        for seed, exchanges in enumerate(({1, 2}, {2, 3, 4, 5}, {3, 4, 5}, {1, 6, 7}), 1)
    )
    assert [*most_first([a, b, c, d])] == [b.seed, d.seed]


@pytest.mark.long
def test_what_reached_the_most_is_varied_and_so_are_its_variations(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("replication.fuzz.campaign.VARIED_AT_ONCE", 4)
    one = replace(campaign(3), variations=16)
    with pytest.raises(KeyboardInterrupt):
        run(one, tmp_path / "file", most=25)
    last = replace(campaign(3), variations=16)
    assert run(last, tmp_path / "file").startswith("goes on: 25 of 38")
    assert (last.done, last.totals[Family.LEADER].seeds) == (38, 19)
    names = [str(each.seed) for each in last.kept]
    assert any(name.count("+") > 1 for name in names), "a variation of a variation"
    assert len({*names}) > 1, "and each with a name of its own"
    # Each can be tried again by its name.
    family, seed = last.kept[-1].family, last.kept[-1].seed
    assert next(swarm(RAW, "test", [(seed, family)])).exchanges == last.kept[-1].exchanges


def test_nobody_else_is_at_it(tmp_path: Path) -> None:
    with journal(tmp_path / "file", campaign(), CODE), pytest.raises(ConfigError, match="another"):
        run(campaign(), tmp_path / "file")


def test_memory_does_not_grow_with_the_number_of_seeds() -> None:
    failed = next(each for each in swarm(RAW, "t", product(range(1, 50), Family)) if each.failure)
    one = Campaign("test", range(1000), (failed.family,), keep_going=True)
    for seed in one.seeds:
        one.add(msgspec.structs.replace(failed, seed=seed))
    assert one.totals[failed.family].failed == one.failed_seeds == 1000
    assert len(one.failed) == FAILED_MAX


def test_what_a_seed_covered_is_told_in_words(whole: Campaign) -> None:
    states = {what for topic, what in whole.covered[Family.LEADER] if topic == "states"}
    assert "2 follower, 1 leader" in states
    assert {what for topic, what in whole.covered[Family.LEADERLESS] if topic == "faults"}
