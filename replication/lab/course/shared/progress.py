"""After all faults end, a cluster with a leader acknowledges a write."""

from replication.lab.events import Violation


def write_succeeds_after_healing(run, lab):
    """How does a replica that has missed writes catch up, so that its confirmation counts?"""
    for event in run.healed:
        if any(write.index >= run.healed[0].index for write in event.answered):
            return
    if run.has_healed:
        raise Violation(
            run.events[-1], "All faults ended, but no write was acknowledged afterwards"
        )
