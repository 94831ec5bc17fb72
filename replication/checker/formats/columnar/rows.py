"""Reads the rows of a table as columns, and groups those that the general reader treats alike.

Rows have the same *form* if their operation, outcome and error cells are equal, and their other
cells have the same forms (see ``values``). The general reader parses the first row of each form.
This shows what the form means, and the reader's decisions about the whole file, such as the data
type, come out as they would for all rows.
"""

from collections.abc import Callable, Hashable, Iterator
from itertools import combinations

import numpy as np

from replication.checker.bulk.arrays import PRODUCT_MAX, Ints, first_rows, number_distinct
from replication.checker.formats.columnar.intervals import parse_intervals, rank_times
from replication.checker.formats.columnar.spans import UnsupportedInputError, number_texts
from replication.checker.formats.columnar.table import Table
from replication.checker.formats.columnar.values import LIST, LITERAL, Values
from replication.checker.formats.columns import ColumnRoles, describe_missing_columns
from replication.checker.formats.phases import SAMPLE_ROWS
from replication.checker.objects.calls import CallHistory
from replication.checker.view import NEVER, Mask

VALUE_ROLES = ("value", "expected", "result")
# The cells of all other roles are words, and each distinct word is a form of its own.
_NOT_WORDS = (*VALUE_ROLES, "client", "key", "start", "end", "duration")


class Rows:
    """The rows of a table as parallel arrays.

    ``parse`` is the general reader. The constructor raises UnsupportedInputError or ConfigError if
    the table has to be left to that reader.
    """

    def __init__(
        self, table: Table, columns: ColumnRoles, parse: Callable[[str], CallHistory]
    ) -> None:
        if describe_missing_columns(columns) is not None:
            raise UnsupportedInputError("a column is missing")
        self.table, self.columns, self._parse = table, columns, parse
        self.count = len(table.rows)
        # The first rows decide whether the table has one row per operation.
        self._parse_excerpt(np.arange(min(self.count, SAMPLE_ROWS)))
        self.invoke, self.complete, self._times_are_ranks = parse_intervals(table, columns)

        cells = {
            role: table.cells(columns.indexes[role]) for role in VALUE_ROLES if role in columns
        }
        self.values = Values(cells, table.is_json)
        del cells
        self.key, self.keys, key_forms = self._read_keys()
        self.key_rows = first_rows(self.key, len(self.keys))  # the first row of each key
        self.form, forms = _number_rows(self._features(key_forms), self.count)
        self.form_rows = first_rows(self.form, forms)  # the first row of each form
        # Rows that the general reader must see. It may refuse the longest one.
        literal_keys = self.key_rows[key_forms[self.key_rows] >= LITERAL]
        self.sample = np.concatenate((self.form_rows, literal_keys, [table.rows.size.argmax()]))
        if self._times_are_ranks:
            # The general reader does not rank the end of an operation with an unknown outcome.
            calls = self.parse(np.sort(self.form_rows)).calls
            is_definite = np.empty(forms, np.bool_)
            is_definite[np.argsort(self.form_rows)] = [
                call.complete_ns is not None for call in calls
            ]
            ended = np.flatnonzero(is_definite[self.form])
            self.invoke, self.complete = rank_times(self.invoke, self.complete[ended], ended)

    def _read_keys(self) -> tuple[Ints, list[Hashable], Ints]:
        """Return the number of each row's key, the keys, and the form of each row's key."""
        if "key" not in self.columns:
            return np.zeros(self.count, np.int64), [None], np.zeros(self.count, np.int64)
        values = Values({"key": self.table.cells(self.columns.indexes["key"])}, self.table.is_json)
        column = values.columns["key"]
        if column.is_list.any():
            raise UnsupportedInputError("a key is a list")
        numbers, count = number_distinct(column.code)
        codes = np.empty(count, np.int64)
        codes[numbers] = column.code
        # The sample has the first row of every literal key, so the form need not tell them apart,
        # except for the two JSON types that a text can have.
        forms, literals = column.form, np.flatnonzero(column.form >= LITERAL)
        forms[literals] = LITERAL + (forms[literals] - LITERAL) % 2
        return numbers, [*map(values.decode, codes.tolist())], forms

    def _features(self, key_forms: Ints) -> Iterator[Ints | Mask]:
        """Yield the arrays of small numbers in which all rows of a form agree."""
        yield key_forms
        yield self.complete == NEVER
        for role, index in self.columns.indexes.items():
            if role not in _NOT_WORDS:
                yield number_texts(self.table.cells(index))[0]
        for column in self.values.columns.values():
            yield column.form
        for one, other in combinations(self.values.columns.values(), 2):
            yield (one.code == other.code) & (one.form == other.form)
        if "value" in self.columns and "result" in self.columns:
            yield from self._pair_features()
        if self.table.is_json:
            for index in range(len(self.table.names)):
                yield self.table.cells(index).size > 0

    def _pair_features(self) -> Iterator[Ints]:
        """Yield how a result relates to the values in a compare-and-set's ``[expected, new]``."""
        values = self.values
        value, result = values.columns["value"], values.columns["result"]
        pairs = np.flatnonzero(value.form == LIST + 2)
        for index in range(2 if len(pairs) else 0):
            codes = values.elements[values.list_offsets[value.code[pairs]] + index]
            feature = np.zeros(self.count, np.int64)
            feature[pairs] = 2 * values.literal_numbers(codes) + (codes == result.code[pairs])
            yield feature

    def parse(self, rows: Ints) -> CallHistory:
        """Parse ``rows`` with the general reader, which returns a call for each.

        The calls have the line numbers and times that they have in the whole file.
        """
        history = self._parse_excerpt(rows)
        columns = (self.table.lines, self.key, self.invoke, self.complete)
        for call, line, key, invoke, complete in zip(
            history.calls, *(column[rows].tolist() for column in columns), strict=True
        ):
            call.line = call.end_line = line
            if self._times_are_ranks:
                call.invoke_ns = invoke
                call.complete_ns = None if call.complete_ns is None else complete
            if (
                (type(call.key), call.key) != (type(self.keys[key]), self.keys[key])
                or call.invoke_ns != invoke
                or call.complete_ns not in (None, complete)
            ):
                raise UnsupportedInputError(f"line {line} has an unusual key or time")
        return history

    def _parse_excerpt(self, rows: Ints) -> CallHistory:
        history = self._parse(self.table.excerpt(rows))
        first = self.table.header.count("\n") + 1
        expected = [(line, line) for line in range(first, first + len(rows))]
        if [(call.line, call.end_line) for call in history.calls] != expected:
            raise UnsupportedInputError("the table does not have one row per operation")
        return history


def _number_rows(features: Iterator[Ints | Mask], rows: int) -> tuple[Ints, int]:
    """Number the distinct combinations of ``features``, and return how many there are."""
    combined, count = np.zeros(rows, np.int64), 1
    for feature in features:
        width = int(feature.max()) + 1
        if count * width >= PRODUCT_MAX:
            combined, count = number_distinct(combined)
        if width > 1:
            combined *= width
            combined += feature
            count *= width
    return number_distinct(combined)
