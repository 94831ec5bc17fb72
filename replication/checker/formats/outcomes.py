"""Interprets the status words, status codes and error messages in imported histories.

All functions are pure. A word that leaves doubt about an operation's effect means UNKNOWN.
"""

from enum import Enum
from typing import Any

from replication.checker.formats.names import normalize_name
from replication.checker.objects.values import format_value
from replication.history import Outcome


class Status(Enum):
    """What a log says about an operation: one of the three outcomes, or that its key is missing."""

    OK = "ok"
    FAIL = "fail"
    UNKNOWN = "unknown"
    NOT_FOUND = "not-found"

    def outcome(self, *, is_read: bool) -> Outcome:
        """Return the outcome. A read of a missing key succeeded, and an update failed."""
        if self is Status.NOT_FOUND:
            return Outcome.OK if is_read else Outcome.FAIL
        return Outcome(self.value)


# The lists include YCSB's statuses (site.ycsb.Status), whose BATCHED_OK is executed later, and the
# errors of MIT's 6.5840 labs.
_WORDS = {
    Status.OK: "ok true yes success succeeded successful done committed acknowledged ack complete "
    "completed",
    Status.FAIL: "fail failed refused rejected aborted conflict bad-request forbidden "
    "not-implemented err-version",
    Status.UNKNOWN: "unknown info timeout timed-out pending indefinite error false no batched-ok "
    "unexpected-state service-unavailable unavailable deadline-exceeded err-maybe",
    Status.NOT_FOUND: "not-found notfound key-not-found no-such-key err-no-key err-not-found",
}
STATUS_WORDS = {word: status for status, words in _WORDS.items() for word in words.split()}
_NO_ERROR = ("", "nil", "<nil>", "(nil)", "null", "none", "no-error", "ok", "success", "false", "0")
_FLAGS = {"true": True, "yes": True, "1": True, "false": False, "no": False, "0": False}
_HTTP_STATUSES = {404: Status.NOT_FOUND, 408: Status.UNKNOWN, 499: Status.UNKNOWN}
_HTTP_CLASSES = {2: Status.OK, 4: Status.FAIL}  # after a 5xx the operation may have taken effect


def status_word(cell: Any) -> Status | None:
    """Return the status that a word or a boolean names, or None for any other cell."""
    return STATUS_WORDS.get(normalize_name(cell)) if isinstance(cell, str | bool) else None


def parse_status(cell: Any, *, is_code: bool = False) -> Status:
    """Return the status in a non-empty cell of an outcome column, or of a code column.

    Success is 1 in an outcome column, and 0 in a column of exit codes or gRPC codes. HTTP status
    codes are understood in both. Raises ValueError for an unknown word.
    """
    status = status_word(cell)
    if status is not None:
        return status
    text = str(cell).strip()
    if is_http_code(text):
        return _HTTP_STATUSES.get(int(text)) or _HTTP_CLASSES.get(int(text[0]), Status.UNKNOWN)
    if text.removeprefix("-").isdecimal():
        return Status.OK if text == ("0" if is_code else "1") else Status.UNKNOWN
    raise ValueError(
        f"the outcome is {format_value(cell)}, expected ok, fail or unknown; say which it is with "
        "--outcome WORD=OUTCOME"
    )


def is_http_code(cell: Any) -> bool:
    text = str(cell).strip()
    return len(text) == 3 and text.isdecimal() and text[0] in "12345"


def parse_error(cell: Any) -> Status:
    """Return the status that a cell of an error column implies: OK if it reports no error."""
    word = normalize_name(cell)
    if word in _NO_ERROR:
        return Status.OK
    # A message such as "aborted" may be about the connection, so it is not a definite failure.
    is_definite = word == "err-version" or STATUS_WORDS.get(word) is Status.NOT_FOUND
    return STATUS_WORDS[word] if is_definite else Status.UNKNOWN


def parse_flag(cell: Any) -> bool | None:
    """Return the truth value of a cell such as true, "no" or 1, or None if it has none."""
    return _FLAGS.get(str(cell).strip().lower())
