"""``--section`` finds a section by its title."""

import pytest

from replication.errors import ConfigError
from replication.suite.definition.schema import SectionTable, Suite
from replication.suite.planner.section_filter import _find_section

TITLES = ("Quorum sizes (N, W and R)", "W < N", "W = N", "Reads")
SUITE = Suite.model_construct(section=[SectionTable.model_construct(title=t) for t in TITLES])


@pytest.mark.parametrize(
    ("typed", "index"),
    [("Quorum sizes: N, W and R", 0), ("quorum sizes:", 0), ("w = n", 2), ("W <", 1), ("read", 3)],
)
def test_punctuation_matters_only_if_it_tells_sections_apart(typed, index):
    assert _find_section(SUITE, typed).title == TITLES[index]


@pytest.mark.parametrize(("typed", "error"), [("W N", "several"), ("?", "no section")])
def test_an_ambiguous_or_unknown_title_is_refused(typed, error):
    with pytest.raises(ConfigError, match=error):
        _find_section(SUITE, typed)
