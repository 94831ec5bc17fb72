"""The headline names each loss correctly, whatever the scenario's template asks."""

import re
from pathlib import Path

import pytest

from replication import api
from replication.analysis.findings import Finding, SideFindings, Verdict
from replication.analysis.headline.compose import build_answer, build_headline
from replication.report.documents.series import Series
from replication.report.sections.metric_rows import wrong_data_values
from tests.support.findings_sample import leader_crash
from tests.support.oracles import recount
from tests.support.own_scenarios import summary_text
from tests.support.paths import TESTS

LOST = "[{system} lost {lost-writes} of {acknowledged-writes:acknowledged write}]."


def raft(check: str = "", violations: int = 0, **counts: int) -> SideFindings:
    """Return a side that lost no write, with an optional violated check that is not guaranteed."""
    side = leader_crash().sides["leader"]
    side.findings["durability"].counts = {"acknowledged": 541}
    side.conflicts.lost_count = 0
    for group in side.availability.values():
        group.longest_outage_ns = 0
    if check:
        side.findings[check] = Finding(
            check, check, Verdict.VIOLATED, "", violations=violations, promised=False, counts=counts
        )
    return side


def test_lost_updates_are_not_reported_as_lost_writes() -> None:
    side = raft("elements", 227, lost=227)
    side.conflicts.lost_update_count = 227
    assert build_headline(LOST, {"leader": side}) == (
        "Lost updates (clients overwrote each other): Raft 227. "
        "Raft lost 0 of 541 acknowledged writes."
    )
    asked = "[{system} had {lost-updates:lost update}]."
    assert build_headline(asked, {"leader": side}) == "Raft had 227 lost updates."


def test_a_mechanism_is_counted_only_if_the_template_names_it() -> None:
    side = raft()
    side.conflicts.lww_discarded_count = 48
    assert "48" not in build_headline(LOST, {"leader": side}) + build_headline("", {"leader": side})
    assert "48" in build_headline("[{system} discarded {lww-discarded}].", {"leader": side})


@pytest.mark.parametrize("template", ["", LOST, "[{system} took {write-p50}]."])
def test_a_loss_of_one_side_is_given_for_both(template: str) -> None:
    first, second = raft(), raft()
    second.title, second.conflicts.lost_count = "Dynamo", 17
    headline = build_answer(template, {"leader": first, "leaderless": second})
    assert re.search(r"Raft lost (0|none)", headline)
    assert re.search(r"Dynamo (lost )?17 of 541", headline.partition(". ")[0])


def test_a_loss_is_stated_even_if_the_template_cannot_fill_its_clause() -> None:
    side = raft()
    side.conflicts.lost_count = 17
    template = "[{system} lost {lost-writes} and had {wrong-sums} wrong sums]."
    assert build_headline(template, {"leader": side}) == "Raft lost 17 of 541 acknowledged writes."


@pytest.mark.parametrize(
    ("template", "count", "sentence"),
    [
        ("", 3, "Raft lost at least 3 of 541 acknowledged writes."),
        (LOST, 0, "Raft lost 0 of 541 acknowledged writes, as far as reads show."),
        ("[{system} lost {lost-writes:write}].", 1, "Raft lost at least 1 write."),
        ("[{system} lost {lost-writes:write}].", 0, "Raft lost no writes, as far as reads show."),
    ],
)
def test_a_lower_bound_is_not_stated_as_exact(template: str, count: int, sentence: str) -> None:
    side = raft()
    side.conflicts.lost_count, side.conflicts.lower_bounds = count, ["lost_count"]
    assert build_answer(template, {"leader": side}).startswith(sentence)


def test_a_sentence_that_counts_every_loss_is_kept() -> None:
    side = raft("counter", 9, lost=5)
    side.conflicts.lost_count = 5
    assert build_headline(LOST, {"leader": side}).startswith(
        "Raft lost 5 of 541 acknowledged writes."
    )


@pytest.mark.parametrize(
    ("check", "violations", "counts", "metric", "value"),
    [
        ("counter", 9, {"lost": 4}, "lost-increments", 4),
        ("counter", 9, {"lost": 0, "too_high": 0}, "miscounts", 9),
        ("counter", 9, {"lost": 0, "duplicated": 8}, "duplicated-increments", 8),
        ("elements", 2, {"lost": 2}, "lost-elements", 2),
        ("elements", 1, {"otherwise_wrong": 1}, "wrong-elements", 1),
        ("money", 3, {"wrong_sums": 3, "left": 1000}, "wrong-sums", 3),
        ("money", 1, {"wrong_sums": 0, "left": 990}, "money-left", 990),
        ("orders", 2, {}, "half-orders", 2),
        ("on-call", 2, {}, "nobody-on-call", 2),
        ("posts", 2, {}, "disagreements", 2),
    ],
)
def test_a_violated_invariant_reaches_the_summary_even_if_not_guaranteed(
    check: str, violations: int, counts: dict[str, int], metric: str, value: int
) -> None:
    side = raft(check, violations, **counts)
    shown = {found.metric.name: found.worst for found in wrong_data_values([Series.of([side])], [])}
    assert [*map(str, shown[metric])] == [str(value)]


@pytest.mark.long
def test_a_counter_scenario_that_asks_for_lost_writes_reports_its_lost_increments(
    tmp_path: Path,
) -> None:
    scenario = api.load_scenario(TESTS / "support" / "page_views.toml")
    findings = api.simulate(scenario, 1, tmp_path)
    history = Path(findings.folder or "") / "leaderless" / "history.jsonl"
    lost = recount.lost_increments(recount.read_records(history))
    assert lost > 0
    assert f"Missing increments 0 {lost} " in summary_text(findings)
