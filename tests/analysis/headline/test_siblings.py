"""Siblings from blind writes are no harm, so a summary has them only on request."""

from dataclasses import replace

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.findings import SideFindings
from replication.analysis.headline.compose import build_headline
from tests.support import findings_sample as sample
from tests.support import reports
from tests.support.histories import Script


def side_with_siblings(*, concurrent: int, blind: int) -> SideFindings:
    script = Script()
    script.write("c1", "k", 400, 401)
    side = analyse(script.history)
    side.conflicts.sibling_sets = 1 if concurrent or blind else 0
    side.conflicts.concurrent_siblings, side.conflicts.blind_siblings = concurrent, blind
    return side


def summary(side: SideFindings, measures: list[str]) -> str:
    run = replace(sample.leader_crash(), sides={"leaderless": side}, measures=measures)
    return reports.terminal(replace(run, answer_form=""))


@pytest.mark.parametrize("measures", [[], ["write-outage"]])
def test_blind_writes_change_no_summary_that_is_about_something_else(measures):
    with_blind = side_with_siblings(concurrent=7, blind=913)
    without = side_with_siblings(concurrent=7, blind=0)
    assert summary(with_blind, measures) == summary(without, measures)


def test_a_scenario_can_ask_for_the_siblings_from_blind_writes():
    side = side_with_siblings(concurrent=0, blind=913)
    assert "913" in summary(side, ["blind-siblings"])
    assert "913" in build_headline("[{system} kept {blind-siblings}].", {"leaderless": side})
