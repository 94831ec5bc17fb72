"""Siblings of blind writes follow the answer to a question that is not about them."""

from dataclasses import replace

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.findings import SideFindings
from replication.analysis.headline.losses import describe_count
from replication.analysis.headline.template import build_headline
from replication.report.pages.variants import variant_headlines
from tests.support import findings_sample as sample
from tests.support.histories import Script

SIBLINGS = describe_count("sibling-sets", 7)


def side_with_siblings() -> SideFindings:
    script = Script()
    script.write("c1", "k", 400, 401)
    side = analyse(script.history)
    side.conflicts.sibling_sets = 7
    return side


def is_first(headline: str) -> bool:
    """Return whether the siblings, which a headline must name, are in its first sentence."""
    assert SIBLINGS in headline
    return SIBLINGS in headline.split(". ")[0]


@pytest.mark.parametrize("measures", [[], ["throughput"], ["write-p99"]])
def test_they_open_no_headline_of_one_run_or_of_many_variants(measures: list[str]) -> None:
    sides = {"leaderless": side_with_siblings()}
    assert not is_first(build_headline("", sides, measures))
    run = replace(sample.leader_crash(), sides=sides, answer_form="", measures=measures)
    [(_, headline)] = variant_headlines([replace(run, name=f"demo:{n}") for n in "ab"], 1)
    assert not is_first(headline)


def test_siblings_of_read_modify_writes_still_come_before_the_speed() -> None:
    side = side_with_siblings()
    side.conflicts.lost_update_count = 0
    assert is_first(build_headline("", {"leaderless": side}, ["throughput"]))
