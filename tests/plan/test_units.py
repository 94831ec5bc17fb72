"""Durations and rates are a number and a unit; errors say what to write instead."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from replication.errors import ConfigError
from replication.experiments.batch.runs import sweep_values
from replication.plan.units import (
    DURATION_NS_MAX,
    duration_text,
    parse_bandwidth,
    parse_duration_ns,
    parse_percentage,
    parse_rate,
)


@pytest.mark.parametrize(
    ("text", "expected_ns"),
    [
        ("0s", 0),
        ("200ms", 200_000_000),
        ("1.5s", 1_500_000_000),
        ("2m", 120_000_000_000),
        ("1h", 3_600_000_000_000),
        ("10d", 864_000_000_000_000),
        ("7us", 7_000),
        ("3ns", 3),
        (" 1 s ", 1_000_000_000),
        ("300µs", 300_000),
        ("1,500 ms", 1_500_000_000),
        ("2 Minutes", 120_000_000_000),
        ("0.1s", 100_000_000),  # not 100_000_000.00000001, as a float would have it
    ],
)
def test_durations_are_exact(text: str, expected_ns: int) -> None:
    assert parse_duration_ns(text) == expected_ns


@pytest.mark.parametrize(
    ("value", "message"),
    [
        (5, '5 has no unit, write "5s" or "5ms"'),
        (2.5, '2.5 has no unit, write "2.5s" or "2.5ms"'),
        (True, 'true is not a duration, expected text such as "200ms"'),
        (["1s"], '["1s"] is not a duration, expected text such as "200ms"'),
        ("-1s", '"-1s" is negative, expected 0s or more'),
        (
            "5 sek",
            '"5 sek" is not a duration, '
            'expected a number and a unit (ns, us, ms, s, m, h, d) such as "200ms"',
        ),
        ("366d", '"366d" is too long, expected at most 365d'),
    ],
)
def test_a_wrong_duration_says_what_to_write(value: object, message: str) -> None:
    with pytest.raises(ValueError) as caught:
        parse_duration_ns(value)
    assert str(caught.value) == message


@given(st.integers(0, DURATION_NS_MAX))
def test_a_duration_survives_being_written_and_read(value_ns: int) -> None:
    assert parse_duration_ns(duration_text(value_ns)) == value_ns


@pytest.mark.parametrize(
    ("value_ns", "text"),
    [
        (0, "0s"),
        (50_000_000, "50ms"),
        (2_500_000_000, "2.5s"),
        (90_000_000_000, "90s"),
        (120_000_000_000, "2m"),
        (864_000_000_000_000, "10d"),
        (20_000_000_000, "20s"),
    ],
)
def test_durations_are_formatted_with_the_natural_unit(value_ns: int, text: str) -> None:
    assert duration_text(value_ns) == text


def test_rates_are_per_second() -> None:
    assert parse_rate("400/s") == 400
    assert parse_rate("90/m") == 1.5
    assert parse_rate("0.5 / s") == 0.5
    assert parse_rate("1,000/s") == parse_rate("1_000/S") == 1000


def test_a_rate_can_have_a_metric_prefix() -> None:
    assert parse_rate("5.8k/s") == parse_rate("5,8 K/s") == parse_rate("5.800k/sec") == 5_800
    assert parse_rate("1.2M/min") == 20_000
    for text in ("5m/s", "1,250k/s", "2M/s", "k/s"):
        with pytest.raises(ValueError, match=r"rate|ambiguous|range"):
            parse_rate(text)


@pytest.mark.parametrize(
    ("value", "message"),
    [
        (400, '400 has no unit, write "400/s"'),
        ("400", '"400" is not a rate, expected text such as "400/s"'),
        (
            f"0.{'0' * 40}1/s",
            f'"0.{"0" * 40}1/s" is out of range, expected more than 0 and at most "1000000/s"',
        ),
        ("0/s", '"0/s" is out of range, expected more than 0 and at most "1000000/s"'),
        ("-3/s", '"-3/s" is out of range, expected more than 0 and at most "1000000/s"'),
        ("1.000/s", '"1.000/s" is ambiguous, write "1/s" or "1000/s"'),
        (None, 'None is not a rate, expected text such as "400/s"'),
    ],
)
def test_a_wrong_rate_says_what_to_write(value: object, message: str) -> None:
    with pytest.raises(ValueError) as caught:
        parse_rate(value)
    assert str(caught.value) == message


@pytest.mark.parametrize(
    ("parse", "unit"),
    [
        *((parse_duration_ns, unit) for unit in ("ms", " s", "min")),
        (parse_rate, "/s"),
        (parse_bandwidth, "MB/s"),
        (parse_percentage, " %"),
    ],
)
def test_a_decimal_comma_is_a_decimal_point_or_an_error(parse, unit: str) -> None:
    for number in ("0,125", "00,125", "2,5", "12,75", "1,2500"):
        assert parse(number + unit) == parse(number.replace(",", ".") + unit)
    for number in ("0,125,000", "0,125.5", "1.250,5", "1,2,5", "1,"):
        with pytest.raises(ValueError):
            parse(number + unit)
    if unit in ("ms", "/s"):
        assert parse(f"2,125{unit}") == parse(f"2125{unit}")
    else:
        with pytest.raises(ValueError, match=r"write 2\.125 or 2125"):
            parse(f"2,125{unit}")


def test_a_number_with_a_comma_is_not_swept() -> None:
    for text in ("0,125s", "0,5%", "1,000/s", "100,200 ms"):
        with pytest.raises(ConfigError, match="ambiguous"):
            sweep_values("key", text)
    assert [len(sweep_values("key", text)) for text in ("1,2", "0s,5s", '"0,5s"')] == [2, 2, 1]
