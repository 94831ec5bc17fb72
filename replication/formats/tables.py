"""Parses CSV and JSON Lines histories in which each record is one complete operation."""

import csv
import json
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from io import StringIO
from itertools import chain, islice
from typing import Any

from replication.analysis.linearizability.models import NO_RESULT
from replication.analysis.objects.calls import Call, CallHistory
from replication.analysis.objects.values import format_value, is_number, to_comparable
from replication.analysis.phrases import join_names, pluralize
from replication.errors import ConfigError
from replication.formats import phases
from replication.formats.columns import (
    ColumnRoles,
    describe_missing_columns,
    header_error,
    infer_column_roles,
)
from replication.formats.events import JSON, pair_events
from replication.formats.names import NAMES, canonical_operation, normalize_name
from replication.formats.semantics import is_transaction
from replication.formats.times import parse_timestamp, timestamp_ranks
from replication.history import Outcome

_SEPARATORS = ",;\t|"
_HEADER_WITHIN = 20  # lines; titles may precede the header
_NULL_WORDS = ("", "nil", "null", "none", "<nil>", "(nil)", "undefined")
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
_EVENT_ONLY_OPERATIONS = ("drain", "transfer")  # operations that only event histories support
_PROBLEMS_MAX = 10

Rows = Iterable[tuple[int, Sequence[Any]]]


def find_header(text: str) -> tuple[int, str] | None:
    """Return (line number, separator character) of a CSV header, or None if none is found."""
    for number, line in enumerate(text[:100_000].splitlines()[:_HEADER_WITHIN], 1):
        for separator in _SEPARATORS:
            names = next(csv.reader([line], delimiter=separator), [])
            columns = infer_column_roles(names)
            if len(columns.indexes) > 2 and ("operation" in columns or "start" in columns):
                return number, separator
    return None


def read_csv(text: str, place: str) -> CallHistory:
    """Parse a CSV history, which must have a header row, into calls.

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
        return _read_table(names, rows(), place, header, _parse_cell)
    except csv.Error as error:
        raise ConfigError([f"{place}:{reader.line_num}: {error}"]) from None


def read_records(records: Iterable[tuple[int, Any]], place: str) -> CallHistory:
    """Parse JSON objects into calls, treating their field names as the columns of a table."""
    flat = [(line, _flatten_record(record)) for line, record in records if isinstance(record, dict)]
    names = list(dict.fromkeys(name for _, record in flat for name in record))
    rows = ((line, [record.get(name) for name in names]) for line, record in flat)
    return _read_table(names, rows, place, flat[0][0] if flat else 1, lambda value: value)


def _read_table(
    names: Sequence[str], rows: Rows, place: str, header: int, cell: Any
) -> CallHistory:
    """Parse the rows of a history table into calls.

    The table may have one row per operation, or separate rows for invocation and completion.
    ``header`` is the line number of the header, and ``cell`` is the function that parses a cell.
    """
    rows = iter(rows)
    sample = [*islice(rows, phases.SAMPLE_ROWS)]
    phase = phases.find_event_type_column(names, sample)
    if phase is None:
        return _TableParser(infer_column_roles(names), place, header, cell).parse_rows(
            chain(sample, rows)
        )
    columns = infer_column_roles([*names[:phase], "", *names[phase + 1 :]])
    events = [*phases.rows_to_events(chain(sample, rows), phase, columns, cell)]
    return pair_events(lambda: events, place, JSON)


def is_operation_record(record: Any) -> bool:
    """Return whether a JSON record has a field that names an operation or gives a start time."""
    columns = infer_column_roles([*_flatten_record(record)] if isinstance(record, dict) else [])
    return "start" in columns or "operation" in columns


def _flatten_record(record: dict[str, Any]) -> dict[str, Any]:
    """Move the fields of a record's nested input and output objects to the top level.

    Porcupine's JSON operations are nested in this way.
    """
    flat: dict[str, Any] = {}
    for name, value in record.items():
        role = (
            next(iter(infer_column_roles([name]).indexes), None)
            if isinstance(value, dict)
            else None
        )
        if role == "value":
            flat |= value
        elif role in ("result", "end"):
            for inner, inner_value in value.items():
                flat[inner if "outcome" in infer_column_roles([inner]) else "result"] = inner_value
        else:
            flat[name] = value
    return flat


def _parse_cell(text: str) -> Any:
    """Parse a CSV cell as JSON if possible, and as a string otherwise.

    An empty cell or a word such as "nil" gives None.
    """
    if text.lower() in _NULL_WORDS:
        return None
    if re.match(r"[-\d\[\"tf]", text):
        try:
            return json.loads(text)
        except (ValueError, RecursionError):
            return text
    return text


def _parse_outcome(word: Any) -> Outcome:
    outcome = _OUTCOMES.get(normalize_name(word))
    if outcome is None and str(word).isdigit():
        # HTTP status codes. After a server error the operation may still have taken effect.
        outcome = {"2": Outcome.OK, "4": Outcome.FAIL}.get(str(word)[0], Outcome.UNKNOWN)
    if outcome is None:
        raise ValueError(f"the outcome is {format_value(word)}, expected ok, fail or unknown")
    return outcome


class _TableParser:
    """Converts each row of a history table into a call, given which column holds what."""

    def __init__(self, columns: ColumnRoles, place: str, header: int, cell: Any) -> None:
        missing = describe_missing_columns(columns)
        if missing is not None:
            raise header_error(place, header, missing)
        self._columns = columns
        self._place = place
        self._cell = cell
        self._indefinite_writes = 0
        self._timestamp_kind = ""  # of the timestamps; see ``parse_timestamp``
        self._problems: list[str] = []
        self._written: set[Any] = set()
        # Reads that returned a status word such as "failed". Each is paired with the successful
        # read that replaces it if the word was written as a value.
        self._ambiguous_reads: list[tuple[Call, Call]] = []

    def parse_rows(self, rows: Rows) -> CallHistory:
        calls = []
        for line, row in rows:
            try:
                calls.append(self._parse_row(line, row))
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
            id(read): answer
            for read, answer in self._ambiguous_reads
            if answer.result in self._written
        }
        calls = [answers.get(id(call), call) for call in calls]
        if any(
            type(time) is float for call in calls for time in (call.invoke_ns, call.complete_ns)
        ):
            rank = timestamp_ranks(
                [time for call in calls for time in (call.invoke_ns, call.complete_ns)]
            )
            for call in calls:
                call.invoke_ns = rank[call.invoke_ns]
                call.complete_ns = None if call.complete_ns is None else rank[call.complete_ns]
        if self._columns.unused:
            notes.append(f"ignored columns: {join_names(self._columns.unused)}")
        if self._indefinite_writes:
            notes.append(
                f"{pluralize(self._indefinite_writes, 'write')} with an unknown outcome may have "
                "taken effect; "
                "use the outcome fail for a definite failure"
            )
        return CallHistory(calls, notes)

    def _raw_cell(self, role: str, row: Sequence[Any]) -> Any:
        index = self._columns.indexes.get(role)
        return row[index] if index is not None and index < len(row) else None

    def _parse_row(self, line: int, row: Sequence[Any]) -> Call:
        name = canonical_operation(self._raw_cell("operation", row))
        begin_ns, end_ns = self._parse_interval(row)
        argument, result = (self._parsed_cell(role, row) for role in ("value", "result"))
        if name in (None, *_EVENT_ONLY_OPERATIONS) or (
            name == "txn" and not is_transaction(argument)
        ):
            actual = format_value(self._raw_cell("operation", row))
            expected = ", ".join(
                known for known in NAMES if known not in ("txn", *_EVENT_ONLY_OPERATIONS)
            )
            raise ValueError(f"the operation is {actual}, expected one of {expected}")
        outcome, result = self._row_outcome(name, row, end_ns, result)
        if name == "txn":
            result = argument  # the value column holds the completed transaction
        if name in ("read", "dequeue"):
            argument, result = None, argument if result is None else result
        elif name not in _WITHOUT_VALUE and "value" not in self._columns:
            raise ValueError(f"no column for the argument of the {name} (value)")
        elif name == "cas" and "expected" in self._columns:
            argument = [self._parsed_cell("expected", row), argument]
            if outcome is Outcome.OK and result is False:
                name = "refused"  # the comparison failed: the key had another value
        client, key = self._raw_cell("client", row), to_comparable(self._parsed_cell("key", row))
        call = Call(
            None if client in (None, "") else str(client),
            name,
            argument,
            result if outcome is Outcome.OK else NO_RESULT,
            key,
            begin_ns,
            end_ns if outcome is not Outcome.UNKNOWN else None,
            outcome,
            line,
            line,
        )
        if name == "write" and isinstance(argument, str):
            self._written.add(argument)
        explicit = any(self._raw_cell(role, row) not in (None, "") for role in ("outcome", "error"))
        if name == "read" and outcome is not Outcome.OK and end_ns is not None and not explicit:
            answer = replace(call, result=result, complete_ns=end_ns, outcome=Outcome.OK)
            self._ambiguous_reads.append((call, answer))
        return call

    def _parsed_cell(self, role: str, row: Sequence[Any]) -> Any:
        raw = self._raw_cell(role, row)
        return None if raw is None else self._cell(raw)

    def _row_outcome(
        self, name: str, row: Sequence[Any], end_ns: float | None, result: Any
    ) -> tuple[Outcome, Any]:
        """Return the outcome (ok, fail or unknown) and the result of the operation in a table row.

        If the row has no outcome cell, a status word such as "failed" in the result gives the
        outcome.
        """
        status = self._raw_cell("outcome", row)
        is_read = name in ("read", "dequeue")
        if is_read and str(status) == "404":
            outcome, result = Outcome.OK, None  # not found
        elif status is None or status == "":
            word = normalize_name(result) if isinstance(result, str | bool) else ""
            outcome = _OUTCOMES.get(word, Outcome.OK)
            result = result if is_read else None
        else:
            outcome = _parse_outcome(status)
        error = self._raw_cell("error", row)
        if outcome is Outcome.OK and (end_ns is None or error not in (None, "", False)):
            outcome = Outcome.UNKNOWN
        if outcome is Outcome.UNKNOWN and not is_read:
            self._indefinite_writes += 1
        return outcome, result

    def _parse_interval(self, row: Sequence[Any]) -> tuple[Any, Any]:
        """Return the (start, end) times of a row's operation; end is None if it never completed."""
        begin, end, duration = (
            self._parse_time(role, row) for role in ("start", "end", "duration")
        )
        if begin is None:
            raise ValueError("the operation has no start time")
        if end is None and duration is not None:
            units = self._columns.units_ns
            if "duration" not in units or (
                "start" not in units and self._timestamp_kind == "number"
            ):
                raise ValueError(
                    "start and duration may be in different units: put units in the column names "
                    "(start_ms, duration_ms), or add an end column"
                )
            end = begin + duration
        if end is not None and end < begin:
            raise ValueError("the end time is before the start time")
        return begin, end

    def _parse_time(self, role: str, row: Sequence[Any]) -> Any:
        raw = self._raw_cell(role, row)
        if raw is None or raw == "":
            return None
        at, kind = (raw, "number") if is_number(raw) else parse_timestamp(str(raw))
        if role != "duration":
            if self._timestamp_kind not in ("", kind):
                raise ValueError(
                    f"the time is a {kind}, but others are a {self._timestamp_kind}; use one format"
                )
            self._timestamp_kind = kind
        return at * self._columns.units_ns.get(role, 1) if kind == "number" else at
