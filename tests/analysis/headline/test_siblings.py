"""A summary has siblings from concurrent writes, and those of blind writes only on request."""

from dataclasses import replace

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.findings import SideFindings
from replication.analysis.headline.compose import build_headline
from replication.report.pages.compared_metrics import harm_metrics
from replication.report.pages.variants import variant_headlines
from tests.support import findings_sample as sample
from tests.support.histories import Script


def side_with_siblings(*, concurrent: int, blind: int) -> SideFindings:
    script = Script()
    script.write("c1", "k", 400, 401)
    side = analyse(script.history)
    side.conflicts.sibling_sets = 1 if concurrent or blind else 0
    side.conflicts.concurrent_siblings, side.conflicts.blind_siblings = concurrent, blind
    return side


def headlines(side: SideFindings, measures: list[str]) -> list[str]:
    """Return the headline of one run, and those of two variants."""
    sides = {"leaderless": side}
    run = replace(sample.leader_crash(), sides=sides, answer_form="", measures=measures)
    variants = variant_headlines([replace(run, name=f"demo:{n}") for n in "ab"], 1)
    return [build_headline("", sides, measures), *(text for _, text in variants)]


@pytest.mark.parametrize("concurrent", [0, 7])
@pytest.mark.parametrize("measures", [[], ["throughput"], ["write-outage"]])
def test_blind_writes_change_no_headline_that_is_about_something_else(measures, concurrent):
    with_blind = side_with_siblings(concurrent=concurrent, blind=913)
    without = side_with_siblings(concurrent=concurrent, blind=0)
    assert headlines(with_blind, measures) == headlines(without, measures)


def test_a_scenario_can_ask_for_the_siblings_from_blind_writes():
    side = side_with_siblings(concurrent=0, blind=913)
    assert all("913" in text for text in headlines(side, ["blind-siblings"]))
    assert "913" in build_headline("[{system} kept {blind-siblings}].", {"leaderless": side})


def test_only_siblings_from_concurrent_writes_are_a_harm():
    assert harm_metrics([side_with_siblings(concurrent=7, blind=913)]) == ["concurrent-siblings"]
    assert harm_metrics([side_with_siblings(concurrent=0, blind=913)]) == []
