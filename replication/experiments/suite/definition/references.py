"""References to results, and conditions on them, as a suite file writes them.

    crash.leader.write-outage             experiment, variant, and a metric's name or path
    crash.leader.control.write-outage     the same metric in the control run
    scaling.seven.ratio.throughput        the metric, divided by that of the variant ``relative_to``
    crash.leader.setup.rate               in a text: a fact about the variant's plan
    scaling.seven.throughput > 1.5 * scaling.three.throughput
    crash.leader.lost-writes = 0
    crash.leader.write-p99 < 100ms

Text embeds a reference in braces. ``{leader}`` and ``{leaderless}`` are the names of the systems.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass

from replication.experiments.suite.definition.schema import SIDES
from replication.plan.metrics import Unit, metric_unit
from replication.plan.quantity import Quantity
from replication.report.documents.series import RATIO, base_metric

_REFERENCE = re.compile(r"([\w-]+\.[\w-]+)\.(control\.|setup\.)?(\S+)")
_NUMBER = r"[0-9]+(?:\.[0-9]+)?"
_CONDITION = re.compile(
    rf"(?P<left>\S+) (?P<comparison><=|>=|<|>|=) "
    rf"(?:(?P<number>{_NUMBER}) ?(?P<unit>[^\d\s.]*)|(?:(?P<factor>{_NUMBER}) \* )?(?P<right>\S+))"
)


@dataclass(frozen=True, slots=True)
class Reference:
    """A metric of one variant of an experiment."""

    case_id: str
    metric: str
    control: bool = False
    is_setup: bool = False  # ``metric`` names a fact about the plan instead

    @property
    def unit(self) -> Unit:
        """The unit for comparisons, in which counts and ratios are plain numbers."""
        unit = (
            Unit.NUMBER if self.metric.startswith(RATIO) else metric_unit(base_metric(self.metric))
        )
        return Unit.NUMBER if unit is Unit.COUNT else unit


@dataclass(frozen=True, slots=True)
class Condition:
    """``left`` compared with ``factor`` times ``right``."""

    left: Reference
    comparison: str
    factor: float
    right: Reference | Quantity

    @property
    def references(self) -> list[Reference]:
        """The one or two results that the condition compares."""
        return [side for side in (self.left, self.right) if isinstance(side, Reference)]


def parse_reference(text: str) -> Reference:
    """Parse a reference; raise ValueError if it is malformed."""
    match = _REFERENCE.fullmatch(text)
    if match is None:
        raise ValueError(f'"{text}" is not a reference, expected EXPERIMENT.VARIANT.METRIC')
    return Reference(match[1], match[3], match[2] == "control.", match[2] == "setup.")


def parse_condition(text: str) -> Condition:
    """Parse a condition; raise ValueError if it is malformed."""
    match = _CONDITION.fullmatch(" ".join(text.split()))
    if match is None:
        example = "crash.leader.write-outage > 2 * crash.leaderless.write-outage"
        raise ValueError(f'"{text}" is not a condition, expected one such as "{example}"')
    left = parse_reference(match["left"])
    right: Reference | Quantity
    if match["right"]:
        right = parse_reference(match["right"])
    elif match["unit"]:
        try:
            right = Quantity.parse(match["number"] + match["unit"], left.unit)
        except ValueError as error:
            raise ValueError(f'"{text}": {error}') from None
    else:
        right = Quantity(float(match["number"]), left.unit)
    return Condition(left, match["comparison"], float(match["factor"] or 1), right)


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
