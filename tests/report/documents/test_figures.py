"""A cell has one figure, and a bound is never printed like an exact value."""

import pytest

from replication.analysis.metrics.lookup import format_metric
from replication.lab.questions.notation import matches_figure
from replication.plan.quantity import BelowRange, LowerBound, with_refused_share
from replication.report.documents.figures import Amount, Fraction

MS = 1_000_000
AMOUNTS = [
    ("write-outage", 334 * MS, "334 ms"),
    ("write-outage", 0, "none"),
    ("write-outage", LowerBound(2_000 * MS), "≥2.00 s"),
    ("write-outage", BelowRange.of(129 * MS), "≤129 ms"),
    ("write-p50", 0.44, "440 µs"),
    ("write-p99", with_refused_share(2.0, 0.5), "2.00 ms"),
    ("write-p99", with_refused_share(LowerBound(900), 0.5), "≥900 ms"),
    ("lost-writes", 0, "0"),
    ("lost-writes", 1_234, "1,234"),
    ("lost-writes", LowerBound(3), "≥3"),
    ("lost-writes", LowerBound(0), "none seen"),
    ("writes-acknowledged", 0.457, "45.7 %"),
]


@pytest.mark.parametrize(("metric", "value", "text"), AMOUNTS)
def test_an_amount_is_one_number_with_its_unit(metric, value, text):
    assert str(Amount(metric, value)) == text


@pytest.mark.parametrize(("metric", "value", "text"), AMOUNTS)
def test_a_lab_accepts_an_answer_that_was_copied_from_a_cell(metric, value, text):
    assert matches_figure(text, format_metric(metric, value), metric)


@pytest.mark.parametrize(
    ("count", "total", "text"),
    [(0, 121, "0 of 121"), (1_200, 34_000, "1,200 of 34,000"), (LowerBound(2), 9, "≥2 of 9")],
)
def test_a_fraction_has_its_denominator(count, total, text):
    assert str(Fraction(count, total)) == text
