"""The results that the Python API returns. A notebook shows them as a short HTML summary."""

from collections.abc import Sequence
from dataclasses import dataclass, field, fields
from pathlib import Path
from typing import Any

from replication.analysis.findings import RunFindings, Verdict
from replication.analysis.metrics.lookup import metrics_row
from replication.report.documents.html import to_html_fragment
from replication.report.documents.model import Block
from replication.report.documents.terminal import blocks_to_text
from replication.report.outputs import summary_blocks


class DisplayedFindings(RunFindings):
    """The findings of a run, with their summary; the analysis itself knows no reports."""

    __slots__ = ()

    def __init__(self, findings: RunFindings | None = None, /, **values: Any) -> None:
        super().__init__(**(values if findings is None else _values_of(findings)))

    def __eq__(self, other: object) -> bool:
        return isinstance(other, RunFindings) and _values_of(self) == _values_of(other)

    @property
    def rows(self) -> list[dict[str, Any]]:
        """The verdict and the metrics of each side, by name, as in a ``Report``."""
        return [metrics_row(side, self.measures) for side in self.sides.values()]

    def _repr_html_(self) -> str:
        return to_html_fragment(summary_blocks([self]))


def _values_of(findings: RunFindings) -> dict[str, Any]:
    return {spec.name: getattr(findings, spec.name) for spec in fields(findings)}


@dataclass(frozen=True, slots=True)
class Report:
    """The result of a suite, or of a scenario with several variants. ``print`` shows its answer."""

    title: str
    verdict: Verdict  # on the systems' guarantees, and on a scenario's expectations
    path: Path  # of the HTML report
    rows: list[dict[str, Any]] = field(repr=False)  # the metrics of each side of each run
    errors: list[str] = field(repr=False)  # of the runs that failed
    interrupted: bool
    _summary: Sequence[Block] = field(repr=False)

    def __str__(self) -> str:
        return blocks_to_text(self._summary)

    def _repr_html_(self) -> str:
        return to_html_fragment(self._summary)
