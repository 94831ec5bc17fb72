"""Formats the figures of a benchmark's rounds for the manual, as their median and their range."""

from collections.abc import Sequence
from statistics import median

from replication.analysis.intervals import SAMPLES_MIN

ROUNDS = SAMPLES_MIN  # the manual publishes no rate or latency of fewer rounds


def format_rounds(values: Sequence[float], form: str, unit: str = "") -> str:
    """Return a text such as "2.0 s (1.9 to 2.4)"; ``form`` is the format of each number."""
    low, middle, high = (f"{value:{form}}" for value in (min(values), median(values), max(values)))
    return f"{middle}{unit}" if low == high else f"{middle}{unit} ({low} to {high})"


def describe_rounds(count: int) -> str:
    """Return the caption of a table whose figures come from ``format_rounds``."""
    return f"Each figure is the median of {count} repetitions, with their range in brackets."
