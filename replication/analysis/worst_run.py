"""Summarizes an anomaly by its worst run, because a median would hide a rare one."""

from collections.abc import Sequence
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class WorstRun:
    """The worst of several runs, and how many of them had the anomaly."""

    position: int
    affected: int
    runs: int

    @classmethod
    def of(cls, values: Sequence[float], correct: float = 0) -> "WorstRun":
        """Find the value that is farthest from ``correct``, which a run without anomalies has."""
        sizes = [abs(value - correct) for value in values]
        return cls(sizes.index(max(sizes)), len(sizes) - sizes.count(0), len(sizes))

    @property
    def frequency(self) -> str:
        return describe_frequency(self.affected, self.runs)


def describe_frequency(affected: int, runs: int) -> str:
    """Return "1 of 3 runs" or "worst; 2 of 3 runs"; "" if there was one run, or no anomaly."""
    if runs == 1 or not affected:
        return ""
    return f"1 of {runs} runs" if affected == 1 else f"worst; {affected} of {runs} runs"


def with_frequency(text: str, affected: int, runs: int) -> str:
    """Return ``text``, which is about the worst run, with the number of runs that were affected."""
    frequency = describe_frequency(affected, runs)
    return f"{text} ({frequency})" if frequency else text
