"""A number with thousands of digits is an error in the input, wherever it is typed."""

from collections.abc import Callable

import click
import pytest

from replication.addons.decide.needs import make_needs
from replication.addons.engines.attach.site import is_valid_address
from replication.api import load_scenario
from replication.cli.options import SeedRangeType, WorkersType
from replication.errors import ConfigError
from replication.plan import units
from replication.report.storage.deletion import parse_age_ns

HUGE = "9" * 5_001  # int() and str() refuse more than 4,300 digits
TOO_LONG = f"more than {units.INTEGER_DIGITS_MAX} digits"


@pytest.mark.parametrize(
    ("parse", "unit"),
    [
        (units.parse_duration_ns, "s"),
        (units.parse_rate, "/s"),
        (units.parse_bandwidth, "KB/s"),
        (units.parse_percentage, "%"),
        (parse_age_ns, "w"),
    ],
)
def test_quantity_is_refused(parse: Callable[[str], object], unit: str) -> None:
    for number in (HUGE, f"{HUGE},5", "1" + ",000" * 2_000):
        with pytest.raises(ValueError, match=TOO_LONG):
            parse(number + unit)


@pytest.mark.parametrize("key", ["data_bytes", "value_bytes", "keys", "reads_per_s"])
def test_requirement_is_refused(key: str) -> None:
    with pytest.raises(ConfigError, match=f"{key}: .*{TOO_LONG}"):
        make_needs({key: HUGE}, "needs.toml")


@pytest.mark.parametrize("text", ["{}", "1-{}", "1+{}"])
def test_option_is_refused(text: str) -> None:
    for kind in (SeedRangeType(), WorkersType()):
        with pytest.raises(click.BadParameter):
            kind.convert(text.format(HUGE), None, None)


@pytest.mark.parametrize("change", ["fault[{}].at=1s", "measures=['failovers.{}.write_outage_ms']"])
def test_position_is_refused(change: str) -> None:
    with pytest.raises(ConfigError, match=r"is not a (key|metric)"):
        load_scenario("leader-crash", [change.format(HUGE)])


def test_port_is_refused() -> None:
    assert not is_valid_address(f"db1:{HUGE}")
