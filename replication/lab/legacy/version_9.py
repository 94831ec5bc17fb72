"""Latencies and session guarantees as ``metric_definitions`` 9 and earlier defined them."""

from collections.abc import Callable
from typing import TypeVar, cast

import numpy as np

from replication.analysis.analyse import analyse_view
from replication.analysis.findings import SideFindings
from replication.analysis.metrics.availability.timeouts import refused_mask
from replication.checker.view import View
from replication.history import History
from replication.lab.legacy.session_counts import restore_earlier_session_counts

T = TypeVar("T")


class ViewInVersion9(View):
    """A view in which the latencies leave out refused requests, however long those waited."""

    def cached(self, compute: Callable[[View], T]) -> T:
        if compute is refused_mask:
            return cast(T, np.zeros_like(self.columns.ok))
        return super().cached(compute)


def analyse_in_version_9(history: History) -> SideFindings:
    """Return the findings of ``history`` with the metrics of version 9."""
    view = ViewInVersion9(history)
    side = analyse_view(view)
    restore_earlier_session_counts(side, view)
    return side
