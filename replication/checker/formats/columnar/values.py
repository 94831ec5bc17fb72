"""Encodes the keys and values of a table as numbers, and sorts its cells by their form.

Cells of one form mean the same to the general reader apart from their value: for example, all
integers above 1, or all identifiers such as "user42". Any other text, which may be a word such as
"nil" or "timeout", is a form of its own.
"""

import string
from collections.abc import Hashable, Iterable, Mapping
from dataclasses import dataclass

import numpy as np

from replication.checker.bulk.arrays import Ints, concatenated_ranges, offsets_of
from replication.checker.formats.columnar.spans import (
    Spans,
    UnsupportedInputError,
    byte_classes,
    character_classes,
    number_texts,
    parse_integers,
)
from replication.checker.view import Mask

# Forms. Integers: NEGATIVE, 0, 1, or more. Lists: LIST plus their length, up to _LONG_LIST.
EMPTY, NEGATIVE, IDENTIFIER, LIST, LITERAL = 0, 1, 5, 6, 11
_LONG_LIST = 4
# Codes. An integer is its own code, and texts are numbered from _FIRST_TEXT.
NIL = 10**18
_ABSENT = NIL + 1  # equals no value in the table
_FIRST_TEXT = NIL + 2

_WORD_LETTERS_MAX = 24  # longer texts are not words, even without a digit
_LETTERS = string.ascii_letters.encode().translate(None, b"eE")  # "1e5" is a number
_CLASSES = byte_classes(string.digits.encode(), _LETTERS, b"eE", b"_:./@+=-", b" ")
_DIGIT, _LETTER, _, _PUNCTUATION, _SPACE, _OTHER = (1 << bit for bit in range(6))
_ESCAPES = byte_classes(b'"\\' + bytes(range(1, 32)))
_ESCAPE = 1


@dataclass(slots=True)
class ValueColumn:
    form: Ints
    code: Ints  # for a list, its index in ``Values.list_sizes``

    @property
    def is_list(self) -> Mask:
        return (self.form >= LIST) & (self.form < LITERAL)


class Values:
    """Columns of a table in which equal values have the same code."""

    def __init__(self, cells: Mapping[str, Spans], is_json: bool) -> None:
        self._is_json = is_json
        self._texts: list[Spans] = []
        self._text_count = self._list_count = 0
        self._is_identifier = np.zeros(0, np.bool_)  # for each distinct text
        self._sizes: list[Ints] = [np.zeros(0, np.int64)]
        self._elements: list[Ints] = [np.zeros(0, np.int64)]
        self.columns = {role: self._encode(spans) for role, spans in cells.items()}
        self.list_sizes = np.concatenate(self._sizes)
        self.list_offsets = offsets_of(self.list_sizes)
        self.elements = np.concatenate(self._elements)
        self._sizes, self._elements = [], []
        if self._text_count:
            self._merge_texts()

    def _encode(self, spans: Spans) -> ValueColumn:
        code, is_integer = parse_integers(spans)
        column = ValueColumn(code.clip(-1, 2) + (NEGATIVE + 1), code)
        rows = np.flatnonzero(~is_integer)
        column.form[rows], code[rows] = EMPTY, NIL
        rows = rows[spans[rows].size > 0]
        if self._is_json:
            rows = rows[~_are_null(spans[rows])]
        lists = rows[spans[rows].enclosed("[", "]")]
        for block in spans[lists].blocks():
            self._encode_lists(spans, lists[block], column)
        rows = rows[column.form[rows] == EMPTY]
        texts = spans[rows]
        column.form[rows] = LITERAL
        if self._is_json:
            quoted = texts.enclosed('"', '"')
            column.form[rows[~quoted]] = LITERAL + 1
            texts = texts.shrunk(quoted)
        code[rows] = self._add_texts(texts)
        return column

    def _encode_lists(self, spans: Spans, rows: Ints, column: ValueColumn) -> None:
        """Encode those cells in ``rows`` that are flat lists of integers, strings and nulls."""
        items, sizes = _split_lists(spans[rows].shrunk(1))
        codes, valid = parse_integers(items)
        others = np.flatnonzero(~valid)
        texts = items[others]
        is_null = _are_null(texts)
        codes[others[is_null]], valid[others[is_null]] = NIL, True
        for _ in range(1 if self._is_json else 2):  # CSV doubles the quotes
            quoted = texts.enclosed('"', '"')
            others, texts = others[quoted], texts[quoted].shrunk(1)
        simple = character_classes(texts, _ESCAPES) & _ESCAPE == 0
        codes[others[simple]], valid[others[simple]] = self._add_texts(texts[simple]), True

        is_flat = np.ones(len(rows), np.bool_)
        is_flat[np.searchsorted(offsets_of(sizes), np.flatnonzero(~valid), "right") - 1] = False
        column.form[rows[is_flat]] = LIST + np.minimum(sizes[is_flat], _LONG_LIST)
        column.code[rows[is_flat]] = self._list_count + np.flatnonzero(is_flat)
        codes[~valid] = NIL
        self._list_count += len(sizes)
        self._sizes.append(sizes)
        self._elements.append(codes)

    def _add_texts(self, texts: Spans) -> Ints:
        """Return a provisional code for each text, which ``_merge_texts`` replaces."""
        self._texts.append(texts)
        self._text_count += len(texts)
        return np.arange(self._text_count - len(texts), self._text_count) + _FIRST_TEXT

    def _merge_texts(self) -> None:
        """Give equal texts the same code, and decide the form of the cells with a text."""
        begin = np.concatenate([texts.begin for texts in self._texts])
        end = np.concatenate([texts.end for texts in self._texts])
        numbers, distinct = number_texts(Spans(self._texts[0].buffer, begin, end))
        del begin, end  # keeps the peak memory low
        self._texts = [distinct]
        is_text = self.elements >= _FIRST_TEXT
        self.elements[is_text] = numbers[self.elements[is_text] - _FIRST_TEXT] + _FIRST_TEXT
        self._is_identifier = is_identifier = _are_identifiers(distinct)
        for column in self.columns.values():
            rows = np.flatnonzero(column.form >= LITERAL)
            form, number = column.form[rows], numbers[column.code[rows] - _FIRST_TEXT]
            column.code[rows] = number + _FIRST_TEXT
            column.form[rows] = np.where(
                is_identifier[number] & (form == LITERAL), IDENTIFIER, form + 2 * number
            )

    def cell(self, role: str, row: int) -> Hashable:
        """Return the value that a cell's code stands for. Any literal is returned as a string."""
        column = self.columns[role]
        decode = self.decode_list if LIST <= column.form[row] < LITERAL else self.decode
        return decode(int(column.code[row]))

    def decode_list(self, code: int) -> Hashable:
        offset = self.list_offsets[code]
        elements = self.elements[offset : offset + self.list_sizes[code]]
        return tuple(map(self.decode, elements.tolist()))

    def decode(self, code: int) -> Hashable:
        if code >= _FIRST_TEXT:
            return self._texts[0].text(code - _FIRST_TEXT)
        return None if code == NIL else code

    def encode(self, values: Iterable[Hashable]) -> dict[Hashable, int]:
        """Return the code of each value.

        Raises UnsupportedInputError unless all are integers, strings or None.
        """
        codes: dict[Hashable, int] = {}
        for value in values:
            is_integer = type(value) is int and abs(value) < NIL
            if not (value is None or type(value) is str or is_integer):
                raise UnsupportedInputError("a value is not an integer or a string")
            codes[value] = NIL if value is None else value if type(value) is int else _ABSENT
        sizes = {len(text.encode(errors="replace")) for text in codes if isinstance(text, str)}
        if self._text_count:
            for number in np.flatnonzero(np.isin(self._texts[0].size, [*sizes])).tolist():
                if (text := self._texts[0].text(number)) in codes:
                    codes[text] = number + _FIRST_TEXT
        return codes

    def literal_numbers(self, codes: Ints) -> Ints:
        """Return a distinct positive number for each literal among ``codes``, and 0 otherwise."""
        numbers = np.zeros(len(codes), np.int64)
        rows = np.flatnonzero(codes >= _FIRST_TEXT)
        texts = codes[rows] - _FIRST_TEXT
        numbers[rows] = np.where(self._is_identifier[texts], 0, texts + 1)
        return numbers

    def elements_of(self, lists: Ints) -> Ints:
        """Return the elements of the lists with these codes, one list after another."""
        return self.elements[concatenated_ranges(self.list_offsets[lists], self.list_sizes[lists])]


def _are_null(spans: Spans) -> Mask:
    first_four = spans.buffer.words[spans.begin] & 0xFFFFFFFF
    found: Mask = (spans.size == len("null")) & (first_four == int.from_bytes(b"null", "little"))
    return found


def _split_lists(contents: Spans) -> tuple[Spans, Ints]:
    """Split the ascending spans at their commas; return the items, and how many each span has."""
    is_filled = contents.size > 0
    filled = contents[is_filled]
    commas = np.append(contents.find_all(b","), 0)  # the last item of a span needs no comma
    first = np.searchsorted(commas[:-1], filled.begin)
    counts = np.searchsorted(commas[:-1], filled.end) - first + 1
    offsets = offsets_of(counts)
    end = commas[concatenated_ranges(first, counts)]
    end[offsets + counts - 1] = filled.end
    begin = np.roll(end, 1) + 1
    begin[offsets] = filled.begin
    sizes = np.zeros(len(contents), np.int64)
    sizes[is_filled] = counts
    return Spans(contents.buffer, begin, end).stripped(), sizes


def _are_identifiers(texts: Spans) -> Mask:
    """Return which texts can be neither a number, nor other JSON, nor a word with a meaning."""
    found = character_classes(texts, _CLASSES)
    ends = _CLASSES[texts.buffer.bytes[texts.begin]] | _CLASSES[texts.buffer.bytes[texts.end - 1]]
    is_long = (texts.size > _WORD_LETTERS_MAX) & (found & (_PUNCTUATION | _SPACE) == 0)
    identifiers: Mask = (found & (_LETTER | _OTHER) == _LETTER) & (ends & _SPACE == 0)
    return np.asarray(identifiers & ((found & _DIGIT > 0) | is_long))
