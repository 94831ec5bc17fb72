"""Learns from the general reader what each form of row means, and applies that to all rows."""

import re
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise

import numpy as np
from numpy.typing import NDArray

from replication.checker.bulk.arrays import Ints, sort_with_order
from replication.checker.bulk.operations import CAS, READ, REFUSED, UPDATE, Operations, times_by_key
from replication.checker.formats.columnar.rows import Rows
from replication.checker.formats.columnar.spans import UnsupportedInputError
from replication.checker.formats.columnar.values import EMPTY, IDENTIFIER, LIST, LITERAL, NIL
from replication.checker.linearizability.models import NO_RESULT
from replication.checker.objects.calls import Call
from replication.checker.objects.graph import COLLECTION_MODELS
from replication.checker.view import NEVER, Mask
from replication.history import Outcome

# Kinds of rows, in addition to those of ``Operations``.
NO_EFFECT, FAILED_UPDATE, UNSUPPORTED = range(REFUSED + 1, REFUSED + 4)
_BATCH_ROWS = 32_768
_WORDS = re.compile(r"[A-Za-z<(][A-Za-z<>() _-]*")
_UPDATE_NAMES = {
    "register": "write",
    "cas-register": "write",
    "append": "append",
    "set": "add",
    "counter": "add",
}


@dataclass(frozen=True, slots=True)
class _Source:
    """Where the rows of a form have a value: in a column or its list, or else it is constant."""

    role: str | None = None
    element: int | None = None  # index in the list
    constant: int = NIL


@dataclass(frozen=True, slots=True)
class _Meaning:
    kind: int
    value: _Source = _Source()
    expected: _Source = _Source()


@dataclass(slots=True)
class RowMeanings:
    """Parallel arrays with the meaning of each row of a table."""

    kind: NDArray[np.int8]
    value: Ints  # a code of ``Values``; a read of a list or set has the code of its list, or NIL
    expected: Ints
    acknowledged: Mask
    indefinite: Mask


def interpret_rows(rows: Rows, calls: Sequence[Call], model: str) -> RowMeanings:
    """Return the meaning of every row, given the call for the first row of each form.

    Raises UnsupportedInputError if there is no bulk proof for ``model``.
    """
    if model not in _UPDATE_NAMES:
        raise UnsupportedInputError(f"the model is {model}")
    meanings = [
        _infer_meaning(rows, row, call, model)
        for row, call in zip(rows.form_rows.tolist(), calls, strict=True)
    ]
    return RowMeanings(
        np.array([meaning.kind for meaning in meanings], np.int8)[rows.form],
        _gather(rows, [meaning.value for meaning in meanings]),
        _gather(rows, [meaning.expected for meaning in meanings]),
        np.array([call.outcome is Outcome.OK for call in calls])[rows.form],
        np.array([call.complete_ns is None for call in calls])[rows.form],
    )


def _infer_meaning(rows: Rows, row: int, call: Call, model: str) -> _Meaning:
    """Return the meaning of a row's form, by finding the values of its ``call`` in its cells."""
    value: _Source | None = _Source()
    expected = value
    if call.name == "read":
        if not call.is_completed_read:
            return _Meaning(NO_EFFECT)
        kind, value = READ, _find_result(rows, row, call.result, model)
    elif call.result is not NO_RESULT or not _has_plain_result(rows, row):
        return _Meaning(UNSUPPORTED)
    elif call.name == _UPDATE_NAMES[model]:
        kind, value = UPDATE, _find_argument(rows, row, call.argument, model)
    elif call.name in ("cas", "refused") and model == "cas-register":
        kind = CAS if call.name == "cas" else REFUSED
        expected, value = _find_pair(rows, row, call.argument)
    else:
        return _Meaning(UNSUPPORTED)
    if kind != REFUSED and call.outcome is Outcome.FAIL:
        return _Meaning(FAILED_UPDATE)
    if value is None or expected is None or (kind == REFUSED and call.complete_ns is None):
        return _Meaning(UNSUPPORTED)
    return _Meaning(kind, value, expected)


def _form(rows: Rows, role: str, row: int) -> int:
    return int(rows.values.columns[role].form[row]) if role in rows.values.columns else EMPTY


def _has_plain_result(rows: Rows, row: int) -> bool:
    """Return False if the result is a literal such as 5.0, which may equal another cell's value."""
    if _form(rows, "result", row) < LITERAL:
        return True
    return _WORDS.fullmatch(str(rows.values.cell("result", row))) is not None


def _find_scalar(rows: Rows, role: str, row: int, value: Hashable) -> _Source | None:
    """Return the source of ``value`` if it is the cell of this ``role`` and is not a list."""
    form = _form(rows, role, row)
    if value is None:
        return _Source() if form == EMPTY or form >= LITERAL else None
    if form == EMPTY or LIST <= form < LITERAL or type(value) not in (int, str):
        return None
    return _Source(role) if rows.values.cell(role, row) == value else None


def _find_result(rows: Rows, row: int, result: Hashable, model: str) -> _Source | None:
    role = "value" if _form(rows, "result", row) == EMPTY else "result"
    if model in COLLECTION_MODELS and result is not None:
        is_list = LIST <= _form(rows, role, row) < LITERAL
        return _Source(role) if is_list and rows.values.cell(role, row) == result else None
    if model == "counter" and type(result) is not int:
        return None
    return _find_scalar(rows, role, row, result)


def _find_argument(rows: Rows, row: int, argument: Hashable, model: str) -> _Source | None:
    if model == "counter" and type(argument) is not int:
        return None
    if argument == 1 and _form(rows, "value", row) == EMPTY:
        return _Source(constant=1)  # an increment without an amount
    if argument is None and _form(rows, "value", row) <= IDENTIFIER:
        return _Source()  # a delete, which ignores the cell
    return _find_scalar(rows, "value", row, argument)


def _find_pair(
    rows: Rows, row: int, pair: tuple[Hashable, Hashable]
) -> tuple[_Source | None, _Source | None]:
    """Return the sources of the expected and the new value of a compare-and-set."""
    if "expected" in rows.columns:
        expected = _find_scalar(rows, "expected", row, pair[0])
        return expected, _find_scalar(rows, "value", row, pair[1])
    if _form(rows, "value", row) == LIST + 2 and rows.values.cell("value", row) == pair:
        return _Source("value", 0), _Source("value", 1)
    return None, None


def _gather(rows: Rows, sources: Sequence[_Source]) -> Ints:
    """Return the code of a value for every row, given the value's source for each form."""
    values = rows.values
    codes = np.array([source.constant for source in sources])[rows.form]
    for source in {source for source in sources if source.role is not None}:
        selected = np.array([other == source for other in sources])[rows.form]
        column = values.columns[source.role or ""].code
        if source.element is None:
            np.copyto(codes, column, where=selected)
        else:
            offsets = values.list_offsets[column[selected]]
            codes[selected] = values.elements[offsets + source.element]
    return codes


def operation_batches(
    rows: Rows, meanings: RowMeanings, model: str
) -> Iterator[tuple[slice, Operations]]:
    """Yield ranges of keys, each with its rows that had a result or may have had an effect.

    The keys of a batch are numbered from 0. Batches are small enough for the CPU's cache, unless a
    single key is larger.
    """
    kept = np.flatnonzero(meanings.kind <= REFUSED)
    order, key = sort_with_order(rows.key[kept])
    kept = kept[order]
    firsts = [*dict.fromkeys((0, *key[::_BATCH_ROWS].tolist())), len(rows.keys)]
    for first, stop in pairwise(firsts):
        part = slice(*np.searchsorted(key, (first, stop)))
        batch = _to_operations(rows, meanings, model, kept[part], key[part] - first, stop - first)
        yield slice(first, stop), batch


def _to_operations(
    rows: Rows, meanings: RowMeanings, model: str, kept: Ints, key: Ints, keys: int
) -> Operations:
    kind, value, indefinite = meanings.kind[kept], meanings.value[kept], meanings.indefinite[kept]
    invoke, complete, span = times_by_key(
        key, keys, rows.invoke[kept], np.where(indefinite, NEVER, rows.complete[kept])
    )
    elements = np.zeros(0, np.int64)
    if model in COLLECTION_MODELS:
        reads = np.flatnonzero(kind == READ)
        lists = reads[value[reads] != NIL]  # a read of nil returned an empty collection
        codes = value[lists]
        elements = rows.values.elements_of(codes)
        value[reads] = 0
        value[lists] = rows.values.list_sizes[codes]
    expected = meanings.expected[kept] if model == "cas-register" else value
    return Operations(
        keys, span, key, kind, value, expected, invoke, complete, indefinite, elements
    )


def build_calls(
    rows: Rows, meanings: RowMeanings, model: str, examples: Sequence[Call], selected: Ints
) -> Iterator[Call]:
    """Yield the calls of the ``selected`` rows, without their process.

    This is faster than the general reader. ``examples`` has the call for each form, and no row may
    be a failed update or unsupported.
    """
    decode = rows.values.decode
    columns = (rows.form, rows.key, rows.invoke, rows.complete, rows.table.lines)
    meaning = (meanings.kind, meanings.value, meanings.expected)
    cells = (column[selected].tolist() for column in (*columns, *meaning))
    for form, key, invoke, complete, line, kind, value, expected in zip(*cells, strict=True):
        example = examples[form]
        argument, result = example.argument, example.result
        if kind == READ:
            is_list = model in COLLECTION_MODELS and value != NIL
            result = rows.values.decode_list(value) if is_list else decode(value)
        elif kind != NO_EFFECT:
            argument = decode(value) if kind == UPDATE else (decode(expected), decode(value))
        end = None if example.complete_ns is None else complete
        name, outcome = example.name, example.outcome
        yield Call(None, name, argument, result, rows.keys[key], invoke, end, outcome, line, line)
