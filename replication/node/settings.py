"""What the protocols share when they validate their settings."""

from collections.abc import Iterator


def values_below_one(settings: object, *names: str) -> Iterator[str]:
    """Yield an error message for each of the fields ``names`` that is less than 1."""
    for name in names:
        if (value := getattr(settings, name)) < 1:
            yield f"{name.removesuffix('_ns')} is {value}, expected at least 1"


def format_ms(duration_ns: int) -> str:
    """Format a duration in milliseconds, so that two in one message are easy to compare."""
    return f"{duration_ns / 1e6:g}ms"
