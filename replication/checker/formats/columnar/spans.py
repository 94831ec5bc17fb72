"""Parses many pieces of a text at once, eight bytes at a time, without copying them out."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import TypeAlias

import numpy as np
from numpy.typing import NDArray

from replication.checker.bulk.arrays import Ints, first_rows, number_distinct
from replication.checker.view import Mask

Words: TypeAlias = NDArray[np.uint64]

_WORD = 8  # bytes
_PADDING = bytes(3 * _WORD)  # lets a word or an integer be loaded at either end of the text
_CHUNK = 16_384  # spans whose intermediate arrays fit into the CPU's cache
_BLOCK_BYTES = 1 << 18
_DIGITS_MAX = 19
_TEXT_BYTES_MAX = 4_096
_EVERY_BYTE = 0x0101010101010101
_FIRST_BYTES = np.array([(1 << 8 * count) - 1 for count in range(_WORD + 1)], np.uint64)
_LAST_BYTES = ~_FIRST_BYTES[::-1]
_HASH_FACTOR = np.uint64(0x9E3779B97F4A7C15)


class UnsupportedInputError(Exception):
    """The input is left to the general reader. The message gives the reason."""


class Buffer:
    """UTF-8 text without NUL characters, with views of it as bytes and as overlapping words."""

    START = len(_PADDING)  # the offset of the text

    def __init__(self, *parts: bytes | memoryview) -> None:
        self.data = b"".join((_PADDING, *parts, _PADDING))
        self.bytes = np.frombuffer(self.data, np.uint8)
        self.words: Words = np.ndarray((len(self.data) - _WORD,), "<u8", self.data, strides=(1,))

    def find_all(self, characters: bytes, start: int, stop: int) -> Ints:
        """Return the offsets of all of the ``characters`` from ``start`` up to ``stop``."""
        part = self.bytes[start:stop]
        matches = part == characters[0]
        for character in characters[1:]:
            matches |= part == character
        found = np.flatnonzero(matches)
        found += start
        return found

    def lines(self, start: int = START) -> "Spans":
        """Return the lines from ``start`` on, without their line feeds. The last must have one."""
        blocks = range(start, len(self.data), _BLOCK_BYTES)
        ends = np.concatenate([self.find_all(b"\n", at, at + _BLOCK_BYTES) for at in blocks])
        return Spans(self, np.concatenate(([start], ends + 1))[:-1], ends)


@dataclass(slots=True)
class Spans:
    """Pieces of a text, such as the cells of a column. ``end`` is exclusive."""

    buffer: Buffer
    begin: Ints
    end: Ints

    def __len__(self) -> int:
        return len(self.begin)

    def __getitem__(self, rows: Ints | Mask | slice) -> "Spans":
        return Spans(self.buffer, self.begin[rows], self.end[rows])

    @property
    def size(self) -> Ints:
        return self.end - self.begin

    def text(self, row: int) -> str:
        return self.buffer.data[self.begin[row] : self.end[row]].decode()

    def blocks(self) -> Iterator[slice]:
        """Split ascending spans into runs that cover little enough text for the CPU's cache."""
        done = 0
        while done < len(self):
            stop = int(np.searchsorted(self.begin, self.begin[done] + _BLOCK_BYTES))
            yield slice(done, stop)
            done = stop

    def find_all(self, characters: bytes) -> Ints:
        """Return the offsets of the ``characters`` from the first span up to the last one's end.

        The byte at that end is included.
        """
        return self.buffer.find_all(characters, self.begin[0], self.end[-1] + 1)

    def enclosed(self, opening: str, closing: str) -> Mask:
        """Return which spans start with the character ``opening`` and end with ``closing``."""
        found: Mask = self.buffer.bytes[self.begin] == ord(opening)
        if found.any():
            found &= (self.buffer.bytes[self.end - 1] == ord(closing)) & (self.size > 1)
        return found

    def shrunk(self, by: Mask | int) -> "Spans":
        """Return the spans without ``by`` bytes at both ends."""
        return Spans(self.buffer, self.begin + by, self.end - by)

    def stripped(self) -> "Spans":
        """Return the spans without leading and trailing spaces."""
        text, begin, end = self.buffer.bytes, self.begin, self.end
        while (spaces := (text[begin] == ord(" ")) & (begin < end)).any():
            begin = begin + spaces
        while (spaces := (text[end - 1] == ord(" ")) & (begin < end)).any():
            end = end - spaces
        return Spans(self.buffer, begin, end)

    def words(self) -> Iterator[tuple[Ints | slice, Words]]:
        """Yield for every eight bytes the rows that are that long, and their zero-padded bytes."""
        rows: Ints | slice = slice(None)
        begin, size = self.begin, self.size
        if size.max(initial=0) > _TEXT_BYTES_MAX:
            raise UnsupportedInputError("a cell is too long")
        while len(begin):
            yield rows, self.buffer.words[begin] & _FIRST_BYTES[np.minimum(size, _WORD)]
            longer = np.flatnonzero(size > _WORD)
            if len(longer) < len(size):
                rows = longer if isinstance(rows, slice) else rows[longer]
                begin, size = begin[longer], size[longer]
            begin, size = begin + _WORD, size - _WORD


def parse_digits(spans: Spans) -> tuple[Ints, Mask]:
    """Parse unsigned decimal integers below 2**63 - 1; also return which spans are such numbers."""
    numbers, valid = np.empty(len(spans), np.int64), np.empty(len(spans), np.bool_)
    for start in range(0, len(spans), _CHUNK):
        rows = slice(start, start + _CHUNK)
        end, size = spans.end[rows], spans[rows].size
        total, errors = np.zeros((2, len(end)), np.uint64)
        for skipped in range(0, min(int(size.max()), _DIGITS_MAX), _WORD):
            word = spans.buffer.words[end - (skipped + _WORD)]
            word ^= ord("0") * _EVERY_BYTE
            word &= _LAST_BYTES.take(size - skipped, mode="clip")
            errors |= word | (word + (0x80 - 10) * _EVERY_BYTE)  # sets the top bit of a non-digit
            total += combine_digits(word) * 10**skipped
        numbers[rows] = total.view(np.int64)
        fits = (size > 0) & (size <= _DIGITS_MAX) & (total < 2**63 - 1)
        valid[rows] = fits & (errors & 0x80 * _EVERY_BYTE == 0)
    return numbers, valid


def combine_digits(words: Words) -> Words:
    """Convert each word, whose bytes are the values of eight digits, to a number in place.

    Each step adds neighbouring fields: digits become pairs, then groups of four, then of eight.
    """
    for bits, scale, mask in (
        (8, 10, 0x00FF00FF00FF00FF),
        (16, 100, 0x0000FFFF0000FFFF),
        (32, 10_000, 0x00000000FFFFFFFF),
    ):
        words *= np.uint64(scale << bits | 1)
        words >>= np.uint64(bits)
        words &= np.uint64(mask)
    return words


def parse_integers(spans: Spans) -> tuple[Ints, Mask]:
    """Parse integers of up to 18 digits; also return which spans are such integers.

    Leading zeros and "-0" are rejected, so different texts are different numbers.
    """
    first = spans.buffer.bytes[spans.begin]
    negative = first == ord("-")
    if negative.any():
        spans = Spans(spans.buffer, spans.begin + negative, spans.end)
        first = spans.buffer.bytes[spans.begin]
    numbers, valid = parse_digits(spans)
    valid &= (numbers < 10**18) & ((first != ord("0")) | ((spans.size == 1) & ~negative))
    return np.negative(numbers, out=numbers, where=negative), valid


def number_texts(spans: Spans) -> tuple[Ints, Spans]:
    """Number the distinct texts; return the number of each span, and a span for each number."""
    hashes, is_exact = np.zeros(len(spans), np.uint64), True
    for index, (rows, word) in enumerate(spans.words()):
        is_exact = index == 0
        if not is_exact:
            mixed = hashes[rows] * _HASH_FACTOR
            word ^= (mixed ^ mixed >> 29) * _HASH_FACTOR
        hashes[rows] = word
    numbers, count = number_distinct(hashes)
    distinct = spans[first_rows(numbers, count)]
    if not is_exact and not _have_equal_texts(spans, distinct[numbers]):
        raise UnsupportedInputError("different texts have the same hash")
    return numbers, distinct


def _have_equal_texts(one: Spans, other: Spans) -> bool:
    return np.array_equal(one.size, other.size) and all(
        np.array_equal(left, right)
        for (_, left), (_, right) in zip(one.words(), other.words(), strict=True)
    )


def character_classes(spans: Spans, classes: NDArray[np.uint8]) -> NDArray[np.uint8]:
    """Return for each span the bitwise OR of ``classes[byte]`` over its bytes.

    ``classes[0]`` must be 0, because it applies to padding.
    """
    found = np.zeros(len(spans), np.uint64)
    for rows, word in spans.words():
        found[rows] |= classes.take(word.view(np.uint8)).view(np.uint64)
    for shift in (32, 16, 8):
        found |= found >> shift
    return found.astype(np.uint8)


def byte_classes(*groups: bytes) -> NDArray[np.uint8]:
    """Return a table for ``character_classes`` with bit i for the characters of ``groups[i]``.

    All other characters get the next higher bit.
    """
    classes = np.full(256, 1 << len(groups), np.uint8)
    classes[0] = 0
    for bit, group in enumerate(groups):
        classes[[*group]] = 1 << bit
    return classes
