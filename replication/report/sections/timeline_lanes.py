"""The runs that the timeline of a summary has a line for."""

from collections.abc import Sequence
from dataclasses import dataclass

from replication.analysis.findings import RunFindings, SideFindings
from replication.history import FaultRecord
from replication.report.documents.series import Series
from replication.report.labels.variants import columns_of


@dataclass(frozen=True, slots=True)
class Lane:
    """The run of one system in one variant. Its times are ns since the workload began."""

    series: Series
    axis_end_ns: int = 0  # the end of the longest run that shares its axis

    @property
    def name(self) -> str:
        return self.series.name

    @property
    def side(self) -> SideFindings:
        return self.series.runs[0].side

    @property
    def start_ns(self) -> int:
        return self.side.measure_start_ns - self.side.load_start_ns

    @property
    def end_ns(self) -> int:
        return self.side.load_end_ns - self.side.load_start_ns

    @property
    def faults(self) -> list[FaultRecord]:
        return [fault for fault in self.side.faults if fault.injected_ns is not None]

    def injected_ns(self, fault: FaultRecord) -> int:
        return (fault.injected_ns or 0) - self.side.load_start_ns

    def healed_ns(self, fault: FaultRecord) -> int:
        """Return when a fault ended, or the end of the workload if that came first."""
        healed_ns = min(fault.healed_ns or self.side.load_end_ns, self.side.load_end_ns)
        return healed_ns - self.side.load_start_ns

    def has_end(self, fault: FaultRecord) -> bool:
        """Return whether a fault lasted for some time, and was healed during the workload."""
        return not fault.momentary and self.injected_ns(fault) < self.healed_ns(fault) < self.end_ns

    def position(self, at_ns: int, count: int) -> int:
        """Return the one of ``count`` equal intervals that has this time, or the nearest one."""
        length_ns = max(self.end_ns, self.axis_end_ns) - self.start_ns
        index = (at_ns - self.start_ns) * count // max(length_ns, 1)
        return min(max(index, 0), count - 1)


def lanes_of(runs: Sequence[RunFindings]) -> list[Lane]:
    """Return each system in each variant, if it had a fault. The runs have one seed."""
    lanes = []
    for column in columns_of(runs):
        lane = Lane(column.series)
        if lane.faults:
            lanes.append(lane)
    return lanes
