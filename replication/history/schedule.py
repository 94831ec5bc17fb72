"""The planned times of a run's faults, which are the same in the histories of both sides."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class ScheduledFault:
    """One fault of the plan, also if it affects only the other side or a control run omits it."""

    number: int  # position of the fault in the plan, from 1
    label: str  # short description, the same for both sides: "leader crashes"
    start_ns: int  # planned injection, in ns since the load began
    end_ns: int  # planned healing, in ns since the load began; a momentary fault: its start
    first: int  # number of the first fault that differs only in its start; may be its own
    is_triggered: bool = False  # whether it waits for a protocol event from `start_ns` on
