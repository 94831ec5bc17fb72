"""Checks a lab's invariants on random schedules, and shrinks a schedule that violates one."""

from collections.abc import Callable, Iterator, Sequence
from random import Random
from types import ModuleType

import msgspec

from replication.lab.catalogue import Schedules
from replication.lab.diagnosis import PartFailure
from replication.lab.events import Run, Violation, read_run
from replication.lab.fault_model import CRASH_HINT, OUTAGE_TEXT
from replication.lab.sandbox import Sandbox, SubmissionError
from replication.lab.scheduler import Schedule, ScheduleOutput

Invariant = Callable[[Run, ModuleType], None]
FIELDS_HINT = "Does each field of your messages mean what the starter says? Are they in order?"
SHRINK_EVENTS_MAX = 30_000  # in all attempts together: about a second


class ScheduleChecker:
    """Runs schedules on a student's replicas in a sandbox, and checks the events here."""

    def __init__(
        self, process: Sandbox, invariants: Sequence[Invariant], starter: ModuleType
    ) -> None:
        self._process, self._invariants, self._starter = process, invariants, starter
        self._event_count = 0

    def check(self, schedule: Schedule) -> PartFailure | None:
        """Return the earliest violation in ``schedule`` with the actions up to it, or None."""
        self._process.send(schedule)
        try:
            output = self._process.receive(ScheduleOutput)
            run = read_run(output, schedule.size, self._starter)
        except SubmissionError as error:
            return PartFailure(str(error))
        self._event_count += len(output.events)
        earliest = min(self._violations(run), key=lambda found: found[0].event.index, default=None)
        if earliest is not None:
            violation, invariant = earliest
            last = output.events[violation.event.index]
            message = str(violation) + _describe_faults(output, violation.event.index)
            hint = violation.hint or " ".join((invariant.__doc__ or "").split())
            if any(event.crash for event in output.events[: violation.event.index + 1]):
                hint = f"{CRASH_HINT} {hint}"
        elif output.error and output.events:
            message, last, hint = output.error, output.events[-1], ""
        else:
            return PartFailure(output.error, printed=output.printed) if output.error else None
        actions = [action for action in output.actions if action.id <= last.action]
        return PartFailure(
            message,
            hint=hint,
            printed=output.printed,
            schedule=msgspec.structs.replace(schedule, actions=actions),
        )

    def _violations(self, run: Run) -> Iterator[tuple[Violation, Invariant]]:
        """Yield the first violation of each invariant.

        An invariant sees only the events before the earliest violation so far, so it may rely on
        the invariants that precede it.
        """
        for invariant in self._invariants:
            if run.events and (violation := self._find_violation(invariant, run)) is not None:
                yield violation, invariant
                run = Run(run.members, run.events[: violation.event.index], [])

    def _find_violation(self, invariant: Invariant, run: Run) -> Violation | None:
        try:
            invariant(run, self._starter)
        except Violation as violation:
            return violation
        except LookupError:
            message = "a message refers to a term, an entry or a write that does not exist"
            return Violation(run.events[-1], message, FIELDS_HINT)
        return None

    def shrink(self, failure: PartFailure) -> PartFailure:
        """Return a failure with the same hint, after as few actions as can be found quickly.

        Removes ever shorter runs of consecutive actions, as in delta debugging.
        """
        assert failure.schedule is not None, "only a schedule can be shrunk"
        schedule, actions = failure.schedule, failure.schedule.actions or []
        length = max(1, len(actions) // 2)
        while self._event_count < SHRINK_EVENTS_MAX:
            end, before = len(actions), len(actions)
            while end > 0 and self._event_count < SHRINK_EVENTS_MAX:
                start = max(0, end - length)
                fewer = [*actions[:start], *actions[end:]]
                found = self.check(msgspec.structs.replace(schedule, actions=fewer))
                if found is not None and found.schedule is None:
                    return failure  # the sandbox has ended
                if found is not None and found.schedule and found.hint == failure.hint:
                    failure, actions = found, found.schedule.actions or []
                end = min(start, len(actions))
            if length == 1 and len(actions) == before:
                break
            length = max(1, length // 2)
        return failure


def _describe_faults(output: ScheduleOutput, index: int) -> str:
    """Return sentences on a crash within a step and on a pause that preceded event ``index``."""
    last, text = output.events[index], ""
    crashes = [e.crash for e in output.events[: index + 1] if e.crash and e.node == last.node]
    if crashes:
        text += f". {last.node} had crashed {crashes[-1]}"
    if any(action.pause and action.id <= last.action for action in output.actions):
        text += f". Earlier, all replicas were paused for {OUTAGE_TEXT}: does anything expire?"
    return text


def draw_schedules(options: Schedules, seed: int, long_outages: bool = True) -> list[Schedule]:
    """Return the schedules of ``seed``. The sandbox draws their actions as they run."""
    rng = Random(seed)
    return [
        Schedule(rng.getrandbits(32), rng.choice(options.nodes), has_pauses=number >= options.count)
        for number in range(options.count + options.paused * long_outages)
    ]
