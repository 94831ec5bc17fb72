"""The result of a check: its verdict, what it examined, and the witnesses of a violation."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from enum import StrEnum


class Verdict(StrEnum):
    """The result of a check. The members are listed from least to most severe."""

    VALID = "valid"
    UNKNOWN = "unknown"
    VIOLATED = "violated"


def worst_verdict(verdicts: Iterable[Verdict]) -> Verdict:
    """Return the most severe of ``verdicts``, or UNKNOWN if ``verdicts`` is empty."""
    return max(verdicts, key=list(Verdict).index, default=Verdict.UNKNOWN)


@dataclass(slots=True)
class WitnessBar:
    operation: int  # index of the operation in the history
    client: str
    outcome: str
    start_ns: int
    end_ns: int  # completion time, or the end of the diagram
    open_end: bool  # whether the operation may have taken effect at any later time
    words: str  # label of the operation: "put 'v9'", "read c1:4"
    node: str | None  # node that was contacted last
    proof: bool  # whether the operation is part of the proof of the violation
    point_ns: int | None = None  # a possible linearization point of the operation


@dataclass(slots=True)
class FaultBand:
    """A fault that overlaps the time span of the diagram."""

    fault: int  # number of the fault
    words: str
    start_ns: int
    end_ns: int


@dataclass(slots=True)
class WitnessDiagram:
    """Data for the timeline of a violation: the operations on the affected key and the faults."""

    start_ns: int
    end_ns: int
    bars: list[WitnessBar] = field(default_factory=list)
    bands: list[FaultBand] = field(default_factory=list)
    left_out: str = ""


@dataclass(slots=True)
class Witness:
    """The evidence for one violation: a description and the few operations that prove it."""

    words: str  # description of the violation in one or a few sentences
    key: str | None = None  # key on which the violation occurred; None: no single key
    operations: list[int] = field(default_factory=list)  # history indexes of the proving operations
    at_ns: int | None = None  # time of the violation, in ns since the run began
    causes: list[str] = field(default_factory=list)  # sentences on the causes of the violation
    picture: WitnessDiagram | None = None


@dataclass(slots=True)
class Coverage:
    """Counts of the operations that a check examined to reach its verdict."""

    judged: int = 0  # number of operations that the check examined
    by_outcome: dict[str, int] = field(default_factory=dict)  # checked operations by outcome
    by_kind: dict[str, int] = field(default_factory=dict)  # checked operations by type
    keys: int = 0  # number of keys that the check examined
    by_fault: dict[int, int] = field(default_factory=dict)  # operations acknowledged per fault
    by_side: dict[str, int] = field(default_factory=dict)  # acknowledged count per partition side
    smallest: str = ""  # the smallest violation that the check would have detected
    notes: list[str] = field(default_factory=list)  # reasons why the check is inconclusive


@dataclass(slots=True)
class Finding:
    check: str  # name of the check, such as "linearizability"
    title: str  # display name of the check, such as "Linearizable"
    verdict: Verdict  # result of the check: "valid", "unknown" or "violated"
    summary: str  # result of the check in one sentence, with counts
    coverage: Coverage = field(default_factory=Coverage)
    witnesses: list[Witness] = field(default_factory=list)  # the first few violations
    violations: int = 0  # total number of violations
    promised: bool = True  # the verdict counts for the run, so a violation fails it
    counts: dict[str, int] = field(default_factory=dict)  # named counts for use in expectations
    seconds: float = 0.0  # run time of the check in seconds; ignored when analyses are compared
    reason: str = ""  # why the verdict is UNKNOWN; empty for other verdicts
    beyond_tolerance: str = ""  # the fault for which a violated property is not guaranteed
    # Whether the settings and the requested levels guarantee the property; None: not recorded.
    guaranteed: bool | None = field(default=None, kw_only=True)
    # What the system guarantees instead, if the property holds only for some of the requests.
    weaker_guarantee: str = field(default="", kw_only=True)
    # Whether the property is not guaranteed, but required unless an expectation sets another limit.
    is_required: bool = field(default=False, kw_only=True)

    @property
    def is_guaranteed(self) -> bool:
        """``guaranteed`` if a check has set it, and otherwise ``promised``."""
        return self.promised if self.guaranteed is None else self.guaranteed
