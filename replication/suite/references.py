"""References to results, and conditions on them, as a suite file writes them.

    crash.leader.write-outage             experiment, variant, and a metric's name or path
    crash.leader.control.write-outage     the same metric in the control run
    scaling.seven.ratio.throughput        the metric, divided by that of the variant ``relative_to``
    scaling.seven.throughput > 1.5 * scaling.three.throughput
    crash.leader.lost-writes = 0

Text embeds a reference in braces. ``{leader}`` and ``{leaderless}`` are the names of the systems.
"""

import operator
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from replication.suite.schema import SIDES

_REFERENCE = re.compile(r"([\w-]+\.[\w-]+)\.(control\.)?(\S+)")
_NUMBER = r"[0-9]+(?:\.[0-9]+)?"
_CONDITION = re.compile(rf"(\S+) (<=|>=|<|>|=) (?:({_NUMBER})|(?:({_NUMBER}) \* )?(\S+))")
_OPERATORS: dict[str, Callable[[float, float], bool]] = {
    "<": operator.lt,
    "<=": operator.le,
    "=": operator.eq,
    ">=": operator.ge,
    ">": operator.gt,
}


@dataclass(frozen=True, slots=True)
class Reference:
    """A metric of one variant of an experiment."""

    case_id: str
    metric: str
    control: bool = False


@dataclass(frozen=True, slots=True)
class Condition:
    """``left`` compared with ``factor`` times ``right``, or with ``factor`` alone."""

    left: Reference
    comparison: str
    factor: float
    right: Reference | None

    @property
    def references(self) -> list[Reference]:
        """The one or two results that the condition compares."""
        return [self.left] if self.right is None else [self.left, self.right]

    def is_met(self, left: float, right: float = 1) -> bool:
        """Return whether the condition holds for these values of its references."""
        return _OPERATORS[self.comparison](left, self.factor * right)


def parse_reference(text: str) -> Reference:
    """Parse a reference; raise ValueError if it is malformed."""
    match = _REFERENCE.fullmatch(text)
    if match is None:
        raise ValueError(f'"{text}" is not a reference, expected EXPERIMENT.VARIANT.METRIC')
    return Reference(match[1], match[3], bool(match[2]))


def parse_condition(text: str) -> Condition:
    """Parse a condition; raise ValueError if it is malformed."""
    match = _CONDITION.fullmatch(" ".join(text.split()))
    if match is None:
        example = "crash.leader.write-outage > 2 * crash.leaderless.write-outage"
        raise ValueError(f'"{text}" is not a condition, expected one such as "{example}"')
    left, comparison, constant, factor, right = match.groups()
    other = None if right is None else parse_reference(right)
    return Condition(parse_reference(left), comparison, float(constant or factor or 1), other)


def parse_text(text: str) -> Iterator[tuple[str, str | Reference]]:
    """Yield the parts of a text as ("text", str), ("system", side) or ("result", Reference).

    Raises ValueError for a malformed reference.
    """
    for index, part in enumerate(re.split(r"\{([^{}]*)\}", " ".join(text.split()))):
        if index % 2 == 0:
            yield "text", part
        else:
            yield ("system", part) if part in SIDES else ("result", parse_reference(part))


def references_in(text: str) -> list[Reference]:
    """Return the references in a text."""
    return [part for _, part in parse_text(text) if isinstance(part, Reference)]
