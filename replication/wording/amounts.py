"""Formats measurements and settings, identically in headlines, tables and reports.

A missing measurement is a dash, never a zero. Numbers have three significant digits. Thin spaces
are avoided, so that the text displays correctly in a pull request, a terminal and on a projector.
"""

from math import floor, log10
from typing import Final

MILLISECOND_NS: Final = 1_000_000  # all times are whole nanoseconds
SECOND_NS: Final = 1_000_000_000

DIGITS = 3  # significant digits, unless the caller asks for others
DASH = "\N{EN DASH}"


def round_significant(value: float, digits: int) -> float:
    return float(f"{value:.{digits}g}")


def format_significant(value: float, digits: int | None = None) -> str:
    """Format ``value`` with ``digits`` significant digits and without an exponent.

    By default it has three, but keeps all before the decimal point, so 12345 becomes "12,345".
    """
    rounded = round_significant(value, digits or DIGITS)
    if rounded == 0:
        return "0"
    decimals = (digits or DIGITS) - 1 - floor(log10(abs(rounded)))
    return f"{rounded if digits else value:,.{max(decimals, 0)}f}"


def format_duration_ns(nanoseconds: float | None, digits: int | None = None) -> str:
    """Return a duration with the unit that suits its size. Minutes come with whole seconds."""
    if nanoseconds is None:
        return DASH
    if nanoseconds < 0:
        return "-" + format_duration_ns(-nanoseconds, digits)
    if nanoseconds >= 119.5 * SECOND_NS:
        minutes, seconds = divmod(round(nanoseconds / SECOND_NS), 60)
        return f"{minutes:,} min {seconds:02} s"
    # Rounding may carry over into the next unit: 999.7 ms is "1.00 s".
    rounded_ns = round_significant(nanoseconds, digits or DIGITS)
    if rounded_ns >= SECOND_NS:
        return f"{format_significant(rounded_ns / SECOND_NS, digits)} s"
    if rounded_ns >= MILLISECOND_NS or rounded_ns == 0:
        return f"{format_significant(rounded_ns / MILLISECOND_NS, digits)} ms"
    return f"{format_significant(rounded_ns / 1_000, digits)} µs"


def format_exact_duration(nanoseconds: int | float) -> str:
    """Format a configured duration exactly, without rounding or trailing zeros."""
    for unit, factor in (("s", SECOND_NS), ("ms", 1_000_000), ("µs", 1_000)):
        if nanoseconds >= factor:
            return f"{nanoseconds / factor:.12g} {unit}"
    return f"{nanoseconds:g} ns"


def format_exact_ms(milliseconds: float) -> str:
    """Format a configured duration given in milliseconds, such as an axis tick."""
    return format_exact_duration(milliseconds * 1_000_000)


def format_count(number: int | None) -> str:
    """Format an integer with thousands separators."""
    return DASH if number is None else f"{number:,}"


def format_number(value: float | None, digits: int | None = None) -> str:
    """Format a measurement that has no unit."""
    return DASH if value is None else format_significant(value, digits)


def format_rate(per_second: float | None, digits: int | None = None) -> str:
    return DASH if per_second is None else f"{format_significant(per_second, digits)}/s"


def format_percentage(fraction: float | None, digits: int | None = None) -> str:
    """Format a fraction as a percentage; never rounds to exactly 0 % or 100 %."""
    if fraction is None:
        return DASH
    percent = fraction * 100
    if 0 < percent < 0.01:
        return "<0.01 %"
    if 99.99 < percent < 100:
        return ">99.99 %"
    if digits and round_significant(percent, digits) != 100:
        return f"{format_significant(percent, digits)} %"
    decimals = 0 if percent in (0, 100) else 1 if 10 <= percent < 99 else 2
    return f"{percent:.{decimals}f} %"


def format_bytes(size: float | None, digits: int | None = None) -> str:
    """Return a number of bytes, in binary units."""
    if size is None:
        return DASH
    for unit, factor in (("TiB", 1024**4), ("GiB", 1024**3), ("MiB", 1024**2), ("KiB", 1024)):
        if size >= factor:
            return f"{format_significant(size / factor, digits)} {unit}"
    return f"{format_significant(size, digits)} B" if size % 1 or digits else f"{int(size)} B"
