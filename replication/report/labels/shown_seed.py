"""Chooses the one of several seeds whose timeline, phases and linked reports a summary shows."""

from collections.abc import Sequence

from replication.analysis.findings import RunFindings
from replication.report.labels.side_figures import largest_value
from replication.report.labels.variants import split_controls

# The most serious first.
_HARMS = (
    *("split-brains", "lost-writes", "lost-updates", "unserved-writes", "unserved-reads"),
    *("write-outage", "sibling-sets", "refused-conflicts"),
)


def runs_of_shown_seed(runs: Sequence[RunFindings]) -> list[RunFindings]:
    """Return the runs with the seed of the worst run. Of equally bad ones, the first counts."""
    if len({run.seed for run in runs}) == 1:
        return [*runs]
    worst = max(split_controls(runs)[0], key=lambda run: [largest_value(run, h) for h in _HARMS])
    shown = [run for run in runs if run.seed == worst.seed]
    # Stored runs that are compared may each have a seed of their own.
    others = {run.name: run for run in reversed(runs)}
    shown += (run for name, run in others.items() if all(name != each.name for each in shown))
    return [run for run in runs if any(run is each for each in shown)]
