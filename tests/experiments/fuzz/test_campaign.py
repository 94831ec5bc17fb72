"""A fuzzing campaign resumes after an interruption, and reports its coverage."""

from dataclasses import replace
from itertools import product
from pathlib import Path
from typing import Any

import msgspec
import pytest

from replication.errors import ConfigError
from replication.experiments.fuzz.campaign import (
    FAILED_MAX,
    Campaign,
    open_journal,
    order_by_coverage,
)
from replication.experiments.fuzz.seeds import run_seeds
from replication.protocol import Family

pytestmark = pytest.mark.long

RAW: dict[str, Any] = {
    "title": "A swarm",
    "question": "Does anything break?",
    "cluster": {"leaderless": "tests.support.faulty.planted_dynamo:loses_contexts"},
    "workload": {"mix": {"get": 0.4, "put": 0.6}},
    "swarm": {"duration": ["300ms", "600ms"], "rate": ["60/s", "150/s"], "faults": [1, 3]},
}
CODE = {"replication": "1"}


def make_campaign(last: int = 12) -> Campaign:
    return Campaign("test", range(1, last + 1), tuple(Family), keep_going=True)


def run(campaign: Campaign, path: Path, most: int = 1000, code: dict[str, str] = CODE) -> str:
    """Run the rest of a campaign, interrupting it after ``most`` results; return its note."""
    with open_journal(path, campaign, code) as written:
        for number, result in enumerate(run_seeds(RAW, "test", campaign.remaining_tasks()), 1):
            written.add(campaign.add(result))
            if number == most:
                raise KeyboardInterrupt
        return written.resume_note


def order(campaign: Campaign) -> list[int]:
    """Return the seeds in the order in which a new campaign tries them."""
    fresh = replace(campaign, done=0)
    return [*dict.fromkeys(seed for seed, _ in fresh.remaining_tasks())]


@pytest.fixture(scope="module")
def journal(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Where ``finished`` keeps its results."""
    return tmp_path_factory.mktemp("finished") / "file"


@pytest.fixture(scope="module")
def finished(journal: Path) -> Campaign:
    campaign = make_campaign()
    assert run(campaign, journal) == ""
    assert campaign.is_finished
    assert campaign.failed
    return campaign


def test_an_interrupted_campaign_resumes_with_the_same_result(
    tmp_path: Path, finished: Campaign
) -> None:
    path, part = tmp_path / "file", tmp_path / "file.part"
    for _ in range(2):
        with pytest.raises(KeyboardInterrupt):
            run(make_campaign(), path, most=5)
    text = part.read_bytes()
    assert text.count(b"\n") == 11
    part.write_bytes(text[:-7])  # as a crash of the machine may leave it
    last = make_campaign()
    assert run(last, path) == "resuming: 9 of 24 simulations are already done"
    assert (last.totals, last.failed_seeds) == (finished.totals, finished.failed_seeds)
    assert [result.seed for result in last.failed] == [result.seed for result in finished.failed]
    assert last.covered == finished.covered
    assert [entry.name for entry in tmp_path.iterdir()] == ["file"]


def test_a_campaign_starts_over_if_the_code_has_changed(tmp_path: Path) -> None:
    with pytest.raises(KeyboardInterrupt):
        run(make_campaign(2), tmp_path / "file", most=1)
    campaign = make_campaign(2)
    note = run(campaign, tmp_path / "file", code={"replication": "2"})
    assert note.startswith("the code has changed: starting over")
    assert campaign.done == 4


def test_failed_and_high_coverage_seeds_come_first_next_time(
    tmp_path: Path, finished: Campaign, journal: Path
) -> None:
    before, path = finished, tmp_path / "file"
    path.write_bytes(journal.read_bytes())
    failed = [*dict.fromkeys(result.seed for result in before.failed)]
    assert failed != sorted(before.seeds)[: len(failed)], "otherwise the order proves nothing"
    again = make_campaign()
    with pytest.raises(KeyboardInterrupt):
        run(again, path, most=1)
    assert order(again)[: len(failed)] == failed
    assert sorted(order(again)) == [*before.seeds]
    # An interrupted campaign resumes in the same order, with the same result.
    last = make_campaign()
    assert run(last, path) == "resuming: 1 of 24 simulations are already done"
    assert last.priority_seeds == again.priority_seeds
    assert last.totals == before.totals


def test_seeds_are_ordered_greedily_by_added_coverage(finished: Campaign) -> None:
    a, b, c, d = (
        msgspec.structs.replace(finished.failed[0], seed=seed, exchanges=frozenset(exchanges))
        for seed, exchanges in enumerate(({1, 2}, {2, 3, 4, 5}, {3, 4, 5}, {1, 6, 7}), 1)
    )
    assert [*order_by_coverage([a, b, c, d])] == [b.seed, d.seed]


def test_high_coverage_seeds_are_varied_and_so_are_their_variations(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("replication.experiments.fuzz.campaign.VARIATION_BATCH_SIZE", 4)
    campaign = replace(make_campaign(3), variations=16)
    with pytest.raises(KeyboardInterrupt):
        run(campaign, tmp_path / "file", most=25)
    last = replace(make_campaign(3), variations=16)
    assert run(last, tmp_path / "file").startswith("resuming: 25 of 38")
    assert (last.done, last.totals[Family.LEADER].seeds) == (38, 19)
    names = [str(result.seed) for result in last.corpus]
    assert any(name.count("+") > 1 for name in names), "a variation of a variation"
    assert len({*names}) > 1, "variations have distinct names"
    # A variation can be reproduced from its name.
    family, seed = last.corpus[-1].family, last.corpus[-1].seed
    assert next(run_seeds(RAW, "test", [(seed, family)])).exchanges == last.corpus[-1].exchanges


def test_only_one_process_runs_a_campaign(tmp_path: Path) -> None:
    with (
        open_journal(tmp_path / "file", make_campaign(), CODE),
        pytest.raises(ConfigError, match="another"),
    ):
        run(make_campaign(), tmp_path / "file")


def test_memory_does_not_grow_with_the_number_of_seeds() -> None:
    failed = next(
        result for result in run_seeds(RAW, "t", product(range(1, 50), Family)) if result.failure
    )
    campaign = Campaign("test", range(1000), (failed.family,), keep_going=True)
    for seed in campaign.seeds:
        campaign.add(msgspec.structs.replace(failed, seed=seed))
    assert campaign.totals[failed.family].failed == campaign.failed_seeds == 1000
    assert len(campaign.failed) == FAILED_MAX


def test_coverage_items_have_readable_names(finished: Campaign) -> None:
    states = {item for topic, item in finished.covered[Family.LEADER] if topic == "states"}
    assert "2 follower, 1 leader" in states
    assert {item for topic, item in finished.covered[Family.LEADERLESS] if topic == "faults"}
