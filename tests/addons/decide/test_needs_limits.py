"""A needs file with too many regions gets one message, not one for each pair of them."""

import pytest

from replication.addons.decide.needs import make_needs
from replication.errors import ConfigError


def test_too_many_regions_get_one_message() -> None:
    regions = [f"r{number}" for number in range(300)]
    tables = {"regions": regions, "round_trips": {"r0": dict.fromkeys(regions[1:], "10ms")}}
    with pytest.raises(ConfigError) as caught:
        make_needs(tables, "needs.toml")
    (problem,) = caught.value.problems
    assert problem.startswith("needs.toml: regions")
