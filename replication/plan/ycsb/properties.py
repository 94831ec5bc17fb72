"""Reads a file in the syntax of java.util.Properties, and its values as numbers or words."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from decimal import Decimal

from replication.plan.problems import did_you_mean, format_alternatives
from replication.plan.units import NUMBER, format_for_message, parse_number

_NUMBER = re.compile(rf"([-+]?(?:{NUMBER}|\.[0-9]+|[0-9]+\.))(?:[eE]([-+]?[0-9]{{1,2}}))?\s?(%?)")
_AMBIGUOUS_COUNT = re.compile(r"[1-9][0-9]{0,2}\.[0-9]{3}")
_NUMBER_CHARACTERS_MAX = 40


@dataclass(frozen=True, slots=True)
class Property:
    """One entry of a property file."""

    name: str
    value: str
    line: int  # where it begins, from 1


def parse_properties(text: str) -> Iterator[Property]:
    """Yield the entries of a property file in order, including repeated names.

    Raises ValueError for an invalid escape sequence, as Java does.
    """
    import javaproperties  # slow to import

    line = 1
    # Files that were concatenated have byte order marks in the middle.
    for element in javaproperties.parse(text.replace("\ufeff", "")):
        if isinstance(element, javaproperties.KeyValue):
            yield Property(element.key.strip(), element.value, line)
        line += len(element.source.encode().splitlines())


class Properties:
    """The values of a property file. Records which ones were asked for, and which are invalid.

    An invalid value adds a message to ``errors`` and is read as the default. As in Java, the last
    entry of a name counts.
    """

    def __init__(self, entries: Sequence[Property]) -> None:
        self.errors: list[str] = []
        self._entries = entries
        self._by_name = {entry.name: entry for entry in entries}
        self.asked: set[str] = set()

    def __contains__(self, name: str) -> bool:
        return name in self._by_name

    def unread_names(self) -> list[str]:
        """Return the names in the file that were never asked for."""
        return [name for name in self._by_name if name not in self.asked]

    def overridden(self) -> Iterator[tuple[Property, Property]]:
        """Yield (entry, later entry) where a name that was asked for gets another value."""
        for entry in self._entries:
            last = self._by_name[entry.name]
            if entry.name in self.asked and _plain(entry.value) != _plain(last.value):
                yield entry, last

    def text(self, name: str, default: str) -> str:
        self.asked.add(name)
        return _plain(self._by_name[name].value) if name in self else default

    def word(self, name: str, choices: Sequence[str]) -> str:
        """Return one of ``choices``, of which the first is the default."""
        word = self.text(name, choices[0]).lower()
        if word in choices:
            return word
        hint = did_you_mean(word, choices) or f", expected {format_alternatives(choices)}"
        self.reject(name, f"is unknown{hint}")
        return choices[0]

    def number(self, name: str, default: float, most: float | None = None) -> float:
        """Return a number that is not negative."""
        value = self._decimal(name, most, is_count=False)
        return default if value is None else float(value)

    def count(self, name: str, default: int, least: int = 0, most: int | None = None) -> int:
        value = self._decimal(name, most, is_count=True)
        if value is None:
            return default
        if value != value.to_integral_value() or value < least:
            self.reject(name, f"is invalid, expected a whole number of at least {least}")
            return default
        return int(value)

    def reject(self, name: str, problem: str) -> None:
        """Record an error, in which ``problem`` follows the name and the value."""
        entry = self._by_name[name]
        value = format_for_message(printable(entry.value.strip()))
        self.errors.append(f"line {entry.line}: {name}: {value} {problem}")

    def _decimal(self, name: str, most: float | None, *, is_count: bool) -> Decimal | None:
        """Return a property's number, which may have thousands separators or a decimal comma."""
        text = self.text(name, "")
        if name not in self:
            return None
        match = _NUMBER.fullmatch(text) if len(text) <= _NUMBER_CHARACTERS_MAX else None
        if match is None or (is_count and match[3]):
            self.reject(name, "is not a number")
            return None
        if is_count and _AMBIGUOUS_COUNT.fullmatch(text):
            self.reject(name, "is ambiguous, write the number without a point")
            return None
        try:
            value = parse_number(match[1], is_small_unit=is_count).scaleb(int(match[2] or 0))
        except ValueError:
            self.reject(name, "is ambiguous, write the number without a comma")
            return None
        if match[3]:
            value /= 100
        if value < 0:
            self.reject(name, "is negative")
        elif most is not None and value > most:
            self.reject(name, f"is too large, expected at most {most:,}")
        else:
            return value
        return None


def _plain(value: str) -> str:
    """Return a number or word without the comment, spaces and quotes that people add to it."""
    return value.partition("#")[0].strip().strip("\"'")


def printable(text: str) -> str:
    """Return ``text`` with "?" for each character that a comment or a terminal cannot show."""
    return "".join(character if character.isprintable() else "?" for character in text)
