"""Formatting of untrusted text and of verdicts, shared by all renderers.

Numbers are formatted by ``replication.wording.amounts``.
"""

import sys
from dataclasses import fields, is_dataclass, replace
from datetime import UTC, datetime
from typing import Any, TypeVar, cast

from replication.analysis.findings import Verdict
from replication.wording.amounts import DASH as DASH
from replication.wording.amounts import SECOND_NS as SECOND_NS
from replication.wording.amounts import byte_count as byte_count
from replication.wording.amounts import count as count
from replication.wording.amounts import duration_ns as duration_ns
from replication.wording.amounts import number as number
from replication.wording.amounts import rate as rate
from replication.wording.amounts import setting_duration as setting_duration
from replication.wording.amounts import setting_ms as setting_ms
from replication.wording.amounts import share as share
from replication.wording.amounts import significant as significant
from replication.wording.phrases import plural as plural

NOT_APPLICABLE = "not applicable"
MULTIPLE = "\N{MULTIPLICATION SIGN}"
KEY_CHARACTERS_MAX = 40
VALUE_CHARACTERS_MAX = 48
SENTENCE_CHARACTERS_MAX = 600

WORDS = {Verdict.VALID: "PASS", Verdict.VIOLATED: "FAIL", Verdict.UNKNOWN: "UNKNOWN"}
SYMBOLS = {Verdict.VALID: "✔", Verdict.VIOLATED: "✘", Verdict.UNKNOWN: "?"}
# For a property that the side does not guarantee: the result is informational and fails no run.
UNPROMISED_WORDS = {Verdict.VALID: "held", Verdict.VIOLATED: "violated", Verdict.UNKNOWN: "unknown"}
UNPROMISED_SYMBOL = "○"
EXPECTED = {Verdict.VALID: "✔ met", Verdict.VIOLATED: "✘ not met", Verdict.UNKNOWN: "? unknown"}

T = TypeVar("T")
# Length limits of non-prose fields. Users copy commands and paths, so those are never truncated.
_CHARACTERS_MAX = {
    **dict.fromkeys(("again", "folder"), sys.maxsize),
    **dict.fromkeys(("key", "node", "client", "differing_at_end"), KEY_CHARACTERS_MAX),
    **dict.fromkeys(("value", "write_id", "dot"), VALUE_CHARACTERS_MAX),
}


def readable(found: T, field: str = "") -> T:
    """Return a copy of the findings with all text made printable and truncated.

    Every renderer starts from this copy and escapes the text again for its own format.
    """
    value: Any = found
    if type(value) is str:
        limit = _CHARACTERS_MAX.get(field)
        value = sentence(value) if limit is None else printable(shortened(value, limit))
    elif isinstance(value, list) and field != "latency_points":  # thousands, all uniform
        value = [readable(item, field) for item in value]
    elif isinstance(value, dict) and field != "settings":  # values of mixed types
        value = {readable(key): readable(item, str(key)) for key, item in value.items()}
    elif is_dataclass(value) and not isinstance(value, type):
        names = [spec.name for spec in fields(value)]
        value = replace(value, **{name: readable(getattr(value, name), name) for name in names})
    return cast(T, value)


def moment(at_ns: int | None, origin_ns: int) -> str:
    """Return a point in time as seconds after the load began, to the millisecond."""
    return DASH if at_ns is None else f"{(at_ns - origin_ns) / SECOND_NS:.3f} s"


def shown_of(shown: int, total: int) -> str:
    """Return a note on how much of a list is shown, or "" if all of it is."""
    return f"Showing the first {count(shown)} of {count(total)}." if total > shown else ""


def comparison(base: float | None, other: float | None, more: str, less: str) -> str:
    """Compare ``other`` with ``base``: "2.4 times longer", "about the same", or "".

    Returns "" if either value is zero or missing. Below a factor of 1.05, the difference between
    two single runs is noise.
    """
    if base is None or other is None or base <= 0 or other <= 0:
        return ""
    if base == other:
        return "the same"
    factor = other / base
    if 1 / 1.05 < factor < 1.05:
        return "about the same"
    ratio, word = (factor, more) if factor > 1 else (1 / factor, less)
    text = f"{ratio:,.0f}" if ratio >= 10 else f"{ratio:.1f}" if ratio >= 1.1 else f"{ratio:.2f}"
    return f"{text}{MULTIPLE} {word}"


def utc(unix_ns: int) -> str:
    """Return a Unix time as "2026-11-23 21:55:03 UTC"."""
    return datetime.fromtimestamp(unix_ns // SECOND_NS, UTC).strftime("%Y-%m-%d %H:%M:%S UTC")


def iso(unix_ns: int) -> str:
    """Return a Unix time as ISO 8601, for machines."""
    return datetime.fromtimestamp(unix_ns // SECOND_NS, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def shortened(text: str, limit: int) -> str:
    """Truncate ``text`` to ``limit`` characters and append its original length."""
    if len(text) <= limit:
        return text
    return f"{text[:limit]}… ({count(len(text))} characters)"


def printable(text: str) -> str:
    r"""Escape what could move a cursor, hide or reorder text, or break a file: "\x1b", "\u202e".

    Keys and values come from the scenario's author. XML 1.0 cannot represent most control
    characters, a terminal interprets them, and a lone surrogate cannot be encoded.
    """
    if text.isprintable():
        return text
    return "".join(
        char
        if char.isprintable()
        else char.encode("unicode_escape", "backslashreplace").decode("ascii")
        for char in text
    )


def sentence(text: str) -> str:
    """Collapse whitespace in prose that may quote keys and values, then truncate and escape it."""
    return printable(shortened(" ".join(text.split()), SENTENCE_CHARACTERS_MAX))


def verdict_mark(verdict: Verdict, promised: bool = True) -> str:
    """Return a verdict as symbol and word, so that it does not rely on colour or shape alone."""
    if promised:
        return f"{SYMBOLS[verdict]} {WORDS[verdict]}"
    return f"{UNPROMISED_SYMBOL} {UNPROMISED_WORDS[verdict]}"
