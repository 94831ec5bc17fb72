"""Formatting of untrusted text and of verdicts, shared by all renderers.

Numbers are formatted by ``replication.wording.amounts``.
"""

import sys
from dataclasses import fields, is_dataclass, replace
from datetime import UTC, datetime
from typing import Any, TypeVar, cast

from replication.checker.findings import Verdict
from replication.wording.amounts import DASH, SECOND_NS, format_count
from replication.wording.printable import escape_unprintable

TIMES_SIGN = "\N{MULTIPLICATION SIGN}"
NOISE_FACTOR = 1.05  # two measurements within this factor count as the same
KEY_CHARACTERS_MAX = 40
VALUE_CHARACTERS_MAX = 48
SENTENCE_CHARACTERS_MAX = 600
HEADLINE_CHARACTERS_MAX = 10_000  # it ends with harms, which a truncation would hide

VERDICT_LABELS = {Verdict.VALID: "PASS", Verdict.VIOLATED: "FAIL", Verdict.UNKNOWN: "UNKNOWN"}
SYMBOLS = {Verdict.VALID: "✔", Verdict.VIOLATED: "✘", Verdict.UNKNOWN: "?"}
# For a property that the side does not guarantee: the result is informational and fails no run.
INFORMATIONAL_LABELS = {
    Verdict.VALID: "held",
    Verdict.VIOLATED: "violated",
    Verdict.UNKNOWN: "unknown",
}
INFORMATIONAL_SYMBOL = "○"
EXPECTATION_LABELS = {
    Verdict.VALID: "✔ met",
    Verdict.VIOLATED: "✘ not met",
    Verdict.UNKNOWN: "? unknown",
}

T = TypeVar("T")
# Length limits of non-prose fields. Users copy commands and paths, so those are never truncated.
_CHARACTERS_MAX = {
    **dict.fromkeys(("again", "folder"), sys.maxsize),
    **dict.fromkeys(("key", "node", "client", "differing_at_end"), KEY_CHARACTERS_MAX),
    **dict.fromkeys(("value", "write_id", "dot"), VALUE_CHARACTERS_MAX),
}


def sanitize(findings: T, field: str = "") -> T:
    """Return a copy of the findings with all text made printable and truncated.

    Every renderer starts from this copy and escapes the text again for its own format.
    """
    value: Any = findings
    # A model's ``conditions`` hold all of its warnings.
    if type(value) is str and field in ("answer", "answer_form", "conditions"):
        value = sanitize_prose(value, HEADLINE_CHARACTERS_MAX)
    elif type(value) is str:
        limit = _CHARACTERS_MAX.get(field)
        value = (
            sanitize_prose(value)
            if limit is None
            else escape_unprintable(truncate_text(value, limit))
        )
    elif isinstance(value, list) and field != "latency_points":  # thousands, all uniform
        value = [sanitize(item, field) for item in value]
    elif isinstance(value, dict) and field != "settings":  # values of mixed types
        value = {sanitize(key): sanitize(item, str(key)) for key, item in value.items()}
    elif is_dataclass(value) and not isinstance(value, type):
        names = [spec.name for spec in fields(value)]
        value = replace(value, **{name: sanitize(getattr(value, name), name) for name in names})
    return cast(T, value)


def format_time(at_ns: int | None, origin_ns: int) -> str:
    """Format a timestamp as seconds since ``origin_ns``, such as "4.312 s"; None gives a dash."""
    return DASH if at_ns is None else f"{(at_ns - origin_ns) / SECOND_NS:.3f} s"


def truncation_note(shown: int, total: int) -> str:
    """Return a note such as "Showing the first 10 of 25.", or "" if all items are shown."""
    return (
        f"Showing the first {format_count(shown)} of {format_count(total)}."
        if total > shown
        else ""
    )


def format_ratio(base: float | None, other: float | None, more: str, less: str) -> str:
    """Describe ``other`` relative to ``base``, such as "2.4 times longer" or "about the same".

    ``more`` and ``less`` are the comparatives to use, such as "longer" and "shorter". Return "" if
    either value is zero or missing. A factor below 1.05 counts as about the same, because such a
    difference between two single runs is noise.
    """
    if base is None or other is None or base <= 0 or other <= 0:
        return ""
    if base == other:
        return "the same"
    factor = other / base
    if 1 / NOISE_FACTOR < factor < NOISE_FACTOR:
        return "about the same"
    ratio, word = (factor, more) if factor > 1 else (1 / factor, less)
    text = f"{ratio:,.0f}" if ratio >= 10 else f"{ratio:.1f}" if ratio >= 1.1 else f"{ratio:.2f}"
    return f"{text}{TIMES_SIGN} {word}"


def format_utc(unix_ns: int) -> str:
    """Return a Unix time as "2026-11-23 21:55:03 UTC"."""
    return datetime.fromtimestamp(unix_ns // SECOND_NS, UTC).strftime("%Y-%m-%d %H:%M:%S UTC")


def format_iso(unix_ns: int) -> str:
    """Return a Unix time as ISO 8601, for machines."""
    return datetime.fromtimestamp(unix_ns // SECOND_NS, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def truncate_text(text: str, limit: int) -> str:
    """Truncate ``text`` to ``limit`` characters and append its original length."""
    if len(text) <= limit:
        return text
    return f"{text[:limit]}… ({format_count(len(text))} characters)"


def sanitize_prose(text: str, characters_max: int = SENTENCE_CHARACTERS_MAX) -> str:
    """Collapse whitespace in prose that may quote keys and values, then truncate and escape it."""
    return escape_unprintable(truncate_text(" ".join(text.split()), characters_max))


def verdict_mark(verdict: Verdict, promised: bool = True) -> str:
    """Format a verdict as a symbol and a word, such as "✔ PASS".

    If the system does not guarantee the property (``promised`` is False), the form is neutral, such
    as "○ violated". The word keeps the verdict readable without colour.
    """
    labels = VERDICT_LABELS if promised else INFORMATIONAL_LABELS
    return f"{verdict_symbol(verdict, promised)} {labels[verdict]}"


def verdict_symbol(verdict: Verdict, promised: bool) -> str:
    return SYMBOLS[verdict] if promised else INFORMATIONAL_SYMBOL
