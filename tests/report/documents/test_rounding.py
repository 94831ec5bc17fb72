"""Printed numbers are recomputed from the samples with exact decimal arithmetic."""

import re
from decimal import Context, Decimal
from random import Random

import pytest

from replication.analysis.metrics.lookup import format_metric
from replication.report.documents.series import estimate_metric

# For each metric: the exponents of its values, and the size of each printed unit in stored units.
UNITS = {
    "write-p50": ((-2, 5), {" µs": Decimal("0.001"), " ms": 1, " s": 1000}),
    "write-outage": ((5, 11), {" µs": 10**3, " ms": 10**6, " s": 10**9}),
    "writes-acknowledged": ((-3.5, -0.02), {" %": Decimal("0.01")}),
    "throughput": ((0, 5), {"/s": 1}),
    "messages": ((-1, 4), {"": 1}),
    "bytes": ((0, 7), {" B": 1, " KiB": 1024, " MiB": 1024**2}),
    "ratio.throughput": ((-1, 2), {"\N{MULTIPLICATION SIGN}": 1}),
}
COARSE = ("write-outage", "writes-acknowledged")


def rounded(value: float, unit_size: Decimal | int, digits: int) -> Decimal:
    return Context(prec=digits).plus(Context(prec=200).divide(Decimal(value), unit_size))


def assert_rounded_once(text: str, value: float, digits: int, metric: str, unit: str = "") -> str:
    """Check a printed amount, which may leave out ``unit``; return its unit."""
    number, printed_unit = re.fullmatch(r"([\d,.]+)(.*)", text).groups()
    printed, unit = Decimal(number.replace(",", "")), printed_unit or unit
    assert printed == rounded(value, UNITS[metric][1][unit], digits), (text, value)
    assert "." not in number or len(printed.as_tuple().digits) == digits, text
    return unit


@pytest.mark.parametrize("metric", UNITS)
def test_a_median_and_its_interval_are_rounded_once(metric: str) -> None:
    rng = Random(metric)
    exponents, units = UNITS[metric]
    for _ in range(100):
        centre, spread = 10 ** rng.uniform(*exponents), rng.choice([0.003, 0.03])
        values = [centre * (1 + rng.uniform(-spread, spread)) for _ in range(rng.choice([1, 5, 7]))]
        low, middle, high = min(values), sorted(values)[len(values) // 2], max(values)
        size = max((size for size in units.values() if size <= low), default=min(units.values()))
        is_narrow = len(values) > 1 and rounded(low, size, 2) == rounded(high, size, 2)
        digits = 3 if is_narrow and metric not in COARSE else 2

        estimate = estimate_metric(metric, values)

        unit = assert_rounded_once(estimate.value, middle, digits, metric)
        if len(values) == 1 or rounded(low, size, digits) == rounded(high, size, digits):
            assert not estimate.spread
            continue
        for text, end in zip(estimate.spread.split(" to "), (low, high), strict=True):
            assert_rounded_once(text, end, digits, metric, unit)


def test_the_downtime_of_a_few_requests_has_two_digits_in_a_single_run_too() -> None:
    assert format_metric("fault-client-downtime", 42.86e6) == "43 ms"
    assert estimate_metric("fault-client-downtime", [42.86e6] * 5).value == "43 ms"


@pytest.mark.parametrize(
    ("metric", "values", "expected"),
    [
        ("write-p50", [254.7], "250 ms"),
        ("write-p50", [245.3], "250 ms"),
        ("write-p50", [996], "1.0 s"),
        ("writes-acknowledged", [0.2147], "21 %"),
        ("writes-acknowledged", [0.000547], "0.055 %"),
        ("writes-acknowledged", [0.9996], "99.96 %"),
        ("throughput", [1621, 1622, 1623, 1624, 1638], "1,620/s (1,620/s to 1,640/s)"),
        ("write-outage", [57.2e6, 57.3e6, 57.3e6, 57.4e6, 57.4e6], "57 ms"),
    ],
)
def test_a_value_near_a_boundary_gets_the_nearest_digits(
    metric: str, values: list[float], expected: str
) -> None:
    assert str(estimate_metric(metric, values)) == expected
