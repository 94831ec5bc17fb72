"""A scenario's answer template as data: sentences of text and of clauses with placeholders.

``plan.metrics`` defines and validates the syntax.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from replication.plan.metrics import (
    CONDITION,
    PER_SIDE_CLAUSE,
    PLACEHOLDER,
    SYSTEM,
    Metric,
    find_metric,
)

_SENTENCE_END = re.compile(r"(?<=\.) ")
_STOP_IN_CLAUSE = re.compile(r"\.\]\.?(?=\s|$)")


@dataclass(frozen=True, slots=True)
class Placeholder:
    """``{name}``, or ``{name:noun}`` for a count of that noun."""

    name: str
    noun: str = ""


# The text in square brackets, which is repeated for each compared system.
Clause = tuple[str | Placeholder, ...]


@dataclass(frozen=True, slots=True)
class Sentence:
    """One sentence of a template."""

    parts: tuple[str | Clause, ...]
    # The sentence appears only if some system has, for each condition, one of its metrics above 0.
    conditions: tuple[tuple[str, ...], ...] = ()

    @property
    def names(self) -> list[str]:
        """The names of its placeholders, apart from the system's."""
        tokens = (token for part in self.parts if isinstance(part, tuple) for token in part)
        return [t.name for t in tokens if isinstance(t, Placeholder) and t.name != SYSTEM]


def parse_template(template: str) -> list[Sentence]:
    """Return the sentences. A full stop may be inside or outside the brackets of a clause."""
    template = _STOP_IN_CLAUSE.sub("].", template)
    return [_parse_sentence(text) for text in _SENTENCE_END.split(template) if text]


def _parse_sentence(text: str) -> Sentence:
    conditions = tuple(tuple(names.split(" or ")) for names in CONDITION.findall(text))
    return Sentence(tuple(_parts(CONDITION.sub("", text))), conditions)


def _parts(sentence: str) -> Iterator[str | Clause]:
    for index, text in enumerate(PER_SIDE_CLAUSE.split(sentence)):
        yield tuple(filter(None, _tokens(text))) if index % 2 else text


def _tokens(clause: str) -> Iterator[str | Placeholder]:
    start = 0
    for match in PLACEHOLDER.finditer(clause):
        yield clause[start : match.start()]
        yield Placeholder(match[1], match[2] or "")
        start = match.end()
    yield clause[start:]


def metrics_in(sentences: Iterable[Sentence]) -> list[Metric]:
    """Return the metrics that the sentences report, without duplicates."""
    metrics = (find_metric(name) for sentence in sentences for name in sentence.names)
    return list(dict.fromkeys(filter(None, metrics)))
