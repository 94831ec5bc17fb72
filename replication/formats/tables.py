"""Histories with one record per operation, including start and end: CSV or JSON Lines."""

import csv
import json
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from io import StringIO
from itertools import chain, islice
from typing import Any

from replication.analysis.linearizability.models import UNREAD
from replication.analysis.objects.calls import Call, Calls
from replication.analysis.objects.values import comparable, in_words, is_number
from replication.analysis.phrases import listed, plural
from replication.errors import ConfigError
from replication.formats import phases
from replication.formats.columns import Columns, lacking, recognized, refuse
from replication.formats.events import JSON, paired
from replication.formats.names import NAMES, operation, plain
from replication.formats.semantics import is_transaction
from replication.formats.times import moment, ranks
from replication.history import Outcome

_SEPARATORS = ",;\t|"
_HEADER_WITHIN = 20  # lines; titles may precede the header
_NOTHING = ("", "nil", "null", "none", "<nil>", "(nil)", "undefined")
_OK = (
    "ok true yes 1 success succeeded successful done committed acknowledged ack complete completed"
)
_FAIL = "fail failed refused rejected aborted conflict"
_UNKNOWN = "unknown info timeout timed-out pending indefinite error false no 0"
_OUTCOMES = {
    word: outcome
    for words, outcome in (
        (_OK, Outcome.OK),
        (_FAIL, Outcome.FAIL),
        (_UNKNOWN, Outcome.UNKNOWN),
    )
    for word in words.split()
}
_WITHOUT_VALUE = ("add", "delete", "acquire", "release")
_IN_EVENTS = ("drain", "transfer")  # operations that only event histories support
_PROBLEMS_MAX = 10

Rows = Iterable[tuple[int, Sequence[Any]]]


def find_header(text: str) -> tuple[int, str] | None:
    """Return the line number and separator of the header row, or None if there is none."""
    for number, line in enumerate(text[:100_000].splitlines()[:_HEADER_WITHIN], 1):
        for separator in _SEPARATORS:
            names = next(csv.reader([line], delimiter=separator), [])
            columns = recognized(names)
            if len(columns.places) > 2 and ("operation" in columns or "start" in columns):
                return number, separator
    return None


def read_csv(text: str, place: str) -> Calls:
    """Return the operations of a table with a header.

    Raises ConfigError with the line and the expected input.
    """
    detected = find_header(text)
    assert detected is not None, "the format was detected by its header"
    header, separator = detected
    reader = csv.reader(StringIO(text, newline=""), delimiter=separator, skipinitialspace=True)

    def rows() -> Iterator[tuple[int, Sequence[Any]]]:
        for row in reader:
            cells = [cell.replace("\u00a0", " ").strip() for cell in row]
            if reader.line_num > header and any(cells) and not cells[0].startswith("#"):
                yield reader.line_num, cells

    names = next(csv.reader([text.splitlines()[header - 1]], delimiter=separator))
    try:
        return _read(names, rows(), place, header, _cell)
    except csv.Error as error:
        raise ConfigError([f"{place}:{reader.line_num}: {error}"]) from None


def read_records(records: Iterable[tuple[int, Any]], place: str) -> Calls:
    """Return the operations of JSON objects, whose field names serve as columns."""
    flat = [(line, _flat(record)) for line, record in records if isinstance(record, dict)]
    names = list(dict.fromkeys(name for _, record in flat for name in record))
    rows = ((line, [record.get(name) for name in names]) for line, record in flat)
    return _read(names, rows, place, flat[0][0] if flat else 1, lambda value: value)


def _read(names: Sequence[str], rows: Rows, place: str, header: int, cell: Any) -> Calls:
    """Return the operations of a table with one row each, or two: invocation and completion."""
    rows = iter(rows)
    sample = [*islice(rows, phases.LOOKED_AT)]
    phase = phases.find_phase(names, sample)
    if phase is None:
        return _Table(recognized(names), place, header, cell).calls(chain(sample, rows))
    columns = recognized([*names[:phase], "", *names[phase + 1 :]])
    events = [*phases.events(chain(sample, rows), phase, columns, cell)]
    return paired(lambda: events, place, JSON)


def is_operation(record: Any) -> bool:
    """Return whether a record has a start or operation column, under any known name."""
    columns = recognized([*_flat(record)] if isinstance(record, dict) else [])
    return "start" in columns or "operation" in columns


def _flat(record: dict[str, Any]) -> dict[str, Any]:
    """Return a record with its nested input and output, as in Porcupine, at the top level."""
    flat: dict[str, Any] = {}
    for name, value in record.items():
        role = next(iter(recognized([name]).places), None) if isinstance(value, dict) else None
        if role == "value":
            flat |= value
        elif role in ("result", "end"):
            for inner, inner_value in value.items():
                flat[inner if "outcome" in recognized([inner]) else "result"] = inner_value
        else:
            flat[name] = value
    return flat


def _cell(text: str) -> Any:
    """Parse a cell as a JSON value such as a number or a list, as a string, or as None."""
    if text.lower() in _NOTHING:
        return None
    if re.match(r"[-\d\[\"tf]", text):
        try:
            return json.loads(text)
        except (ValueError, RecursionError):
            return text
    return text


def _said(word: Any) -> Outcome:
    outcome = _OUTCOMES.get(plain(word))
    if outcome is None and str(word).isdigit():
        # HTTP status codes. After a server error the operation may still have taken effect.
        outcome = {"2": Outcome.OK, "4": Outcome.FAIL}.get(str(word)[0], Outcome.UNKNOWN)
    if outcome is None:
        raise ValueError(f"the outcome is {in_words(word)}, expected ok, fail or unknown")
    return outcome


class _Table:
    """Converts rows to calls according to the roles of the columns."""

    def __init__(self, columns: Columns, place: str, header: int, cell: Any) -> None:
        missing = lacking(columns)
        if missing is not None:
            raise refuse(place, header, missing)
        self._columns = columns
        self._place = place
        self._cell = cell
        self._doubts = 0
        self._kind = ""  # of the timestamps; see ``moment``
        self._problems: list[str] = []
        self._written: set[Any] = set()
        # Reads that returned a status word such as "failed". Each is paired with the successful
        # read that replaces it if the word was written as a value.
        self._doubtful: list[tuple[Call, Call]] = []

    def calls(self, rows: Rows) -> Calls:
        calls = []
        for line, row in rows:
            try:
                calls.append(self._call(line, row))
            except ValueError as error:
                self._problems.append(f"{self._place}:{line}: {error}")
                if len(self._problems) >= _PROBLEMS_MAX:
                    break
        if self._problems:
            raise ConfigError(self._problems)
        if not calls:
            raise ConfigError([f"{self._place}: no operations found below the header row"])
        notes = []
        answers = {
            id(read): answer for read, answer in self._doubtful if answer.result in self._written
        }
        calls = [answers.get(id(call), call) for call in calls]
        if any(
            type(time) is float for call in calls for time in (call.invoke_ns, call.complete_ns)
        ):
            rank = ranks([time for call in calls for time in (call.invoke_ns, call.complete_ns)])
            for call in calls:
                call.invoke_ns = rank[call.invoke_ns]
                call.complete_ns = None if call.complete_ns is None else rank[call.complete_ns]
        if self._columns.unused:
            notes.append(f"ignored columns: {listed(self._columns.unused)}")
        if self._doubts:
            notes.append(
                f"{plural(self._doubts, 'write')} with an unknown outcome may have taken effect; "
                "use the outcome fail for a definite failure"
            )
        return Calls(calls, notes)

    def _at(self, role: str, row: Sequence[Any]) -> Any:
        index = self._columns.places.get(role)
        return row[index] if index is not None and index < len(row) else None

    def _call(self, line: int, row: Sequence[Any]) -> Call:
        name = operation(self._at("operation", row))
        begin_ns, end_ns = self._times(row)
        argument, result = (self._cell_of(role, row) for role in ("value", "result"))
        if name in (None, *_IN_EVENTS) or (name == "txn" and not is_transaction(argument)):
            actual = in_words(self._at("operation", row))
            expected = ", ".join(known for known in NAMES if known not in ("txn", *_IN_EVENTS))
            raise ValueError(f"the operation is {actual}, expected one of {expected}")
        outcome, result = self._outcome(name, row, end_ns, result)
        if name == "txn":
            result = argument  # the value column holds the completed transaction
        if name in ("read", "dequeue"):
            argument, result = None, argument if result is None else result
        elif name not in _WITHOUT_VALUE and "value" not in self._columns:
            raise ValueError(f"no column for the argument of the {name} (value)")
        elif name == "cas" and "expected" in self._columns:
            argument = [self._cell_of("expected", row), argument]
            if outcome is Outcome.OK and result is False:
                name = "refused"  # the comparison failed: the key had another value
        client, key = self._at("client", row), comparable(self._cell_of("key", row))
        call = Call(
            None if client in (None, "") else str(client),
            name,
            argument,
            result if outcome is Outcome.OK else UNREAD,
            key,
            begin_ns,
            end_ns if outcome is not Outcome.UNKNOWN else None,
            outcome,
            line,
            line,
        )
        if name == "write" and isinstance(argument, str):
            self._written.add(argument)
        explicit = any(self._at(role, row) not in (None, "") for role in ("outcome", "error"))
        if name == "read" and outcome is not Outcome.OK and end_ns is not None and not explicit:
            answer = replace(call, result=result, complete_ns=end_ns, outcome=Outcome.OK)
            self._doubtful.append((call, answer))
        return call

    def _cell_of(self, role: str, row: Sequence[Any]) -> Any:
        raw = self._at(role, row)
        return None if raw is None else self._cell(raw)

    def _outcome(
        self, name: str, row: Sequence[Any], end_ns: float | None, result: Any
    ) -> tuple[Outcome, Any]:
        """Return outcome and result. Without an outcome column, the result may be a status word."""
        status = self._at("outcome", row)
        is_read = name in ("read", "dequeue")
        if is_read and str(status) == "404":
            outcome, result = Outcome.OK, None  # not found
        elif status is None or status == "":
            word = plain(result) if isinstance(result, str | bool) else ""
            outcome = _OUTCOMES.get(word, Outcome.OK)
            result = result if is_read else None
        else:
            outcome = _said(status)
        error = self._at("error", row)
        if outcome is Outcome.OK and (end_ns is None or error not in (None, "", False)):
            outcome = Outcome.UNKNOWN
        if outcome is Outcome.UNKNOWN and not is_read:
            self._doubts += 1
        return outcome, result

    def _times(self, row: Sequence[Any]) -> tuple[Any, Any]:
        """Return start and end; the end is None if the operation did not complete."""
        begin, end, duration = (self._time(role, row) for role in ("start", "end", "duration"))
        if begin is None:
            raise ValueError("the operation has no start time")
        if end is None and duration is not None:
            units = self._columns.units_ns
            if "duration" not in units or ("start" not in units and self._kind == "number"):
                raise ValueError(
                    "start and duration may be in different units: put units in the column names "
                    "(start_ms, duration_ms), or add an end column"
                )
            end = begin + duration
        if end is not None and end < begin:
            raise ValueError("the end time is before the start time")
        return begin, end

    def _time(self, role: str, row: Sequence[Any]) -> Any:
        raw = self._at(role, row)
        if raw is None or raw == "":
            return None
        at, kind = (raw, "number") if is_number(raw) else moment(str(raw))
        if role != "duration":
            if self._kind not in ("", kind):
                raise ValueError(
                    f"the time is a {kind}, but others are a {self._kind}; use one format"
                )
            self._kind = kind
        return at * self._columns.units_ns.get(role, 1) if kind == "number" else at
