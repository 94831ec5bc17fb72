"""After all faults end, the replicas converge."""

from replication.lab.events import Violation, describe


def replicas_converge_after_healing(run, lab):
    """How does a replica that has missed writes, or has other ones, catch up?"""
    first, *others = run.last.values()
    for other in others if run.has_healed else ():
        for key in sorted({*first.values, *other.values}):
            mine, theirs = (event.values.get(key, []) for event in (first, other))
            if {value.data for value in mine} - {None} != {value.data for value in theirs} - {None}:
                raise Violation(
                    run.events[-1],
                    f"All faults ended, but the replicas did not converge: for {key}, "
                    f"{first.node} stores {describe(mine)} and {other.node} stores "
                    f"{describe(theirs)}",
                )
