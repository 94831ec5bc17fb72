"""Checks a lab's invariants on random schedules, and shrinks a schedule that violates one."""

from collections.abc import Callable, Iterator, Sequence
from types import ModuleType

import msgspec

from replication.lab.checking.diagnosis import PartFailure
from replication.lab.checking.schedule_search import Search
from replication.lab.crash_points import CRASH_HINT
from replication.lab.definition.check_files import describe_check_error, reporting_errors
from replication.lab.events import Run, Violation, join_names, read_run
from replication.lab.scheduling.scheduler import ScheduleOutput
from replication.lab.scheduling.stepped_cluster import Action, RawEvent, Schedule
from replication.lab.student_code.sandbox import TERMINATED, Sandbox, SubmissionError
from replication.lab.student_code.sandboxed_runs import OUT_OF_TIME
from replication.lab.system_model import OUTAGE_MS, OUTAGE_TEXT
from replication.protocol import MILLISECOND_NS

Invariant = Callable[[Run, ModuleType], None]
FIELDS_HINT = "Does each field of your messages mean what the starter says? Are they in order?"
SHRINK_EVENTS_MAX = 30_000  # in all attempts together: about a second
_EXHAUSTED = (OUT_OF_TIME, TERMINATED, "MemoryError")
SHORTER_ATTEMPTS = 80
SHORT_ACTIONS = 12
_CLOCK_FREEDOMS = {
    "clock-origins": "The replicas' clocks had different origins",
    "equal-timestamps": "The wall clocks were so coarse that they stood still between steps",
}
_PLAIN_FIELDS = {"wait_ns": 0, "wall_offset_ns": None, "is_early": False, "crash": 0, "data": None}


class ScheduleChecker:
    """Runs schedules on a student's replicas in a sandbox, and checks the events here."""

    def __init__(
        self, process: Sandbox, invariants: Sequence[Invariant], starter: ModuleType
    ) -> None:
        self._process, self._invariants, self._starter = process, invariants, starter
        self._event_count = 0
        self._check_error = ""
        self._is_shrunk = False

    def explore(self, search: Search) -> PartFailure | None:
        """Return the first violation in the schedules of ``search``, or None.

        The sandbox runs the next schedule while this process checks the previous one.
        """
        schedules = search.schedules()
        upcoming = next(schedules, None)
        self._process.send(upcoming)
        while (schedule := upcoming) is not None:
            output = self._receive()
            if (upcoming := None if output.error else next(schedules, None)) is not None:
                self._process.send(upcoming)
            if (failure := self._check_output(schedule, output, search)) is not None:
                # No sheet requires a solution to handle hundreds of writes with few resources.
                is_excused = search.has_scaled_up and failure.message.startswith(_EXHAUSTED)
                return None if is_excused else failure
        return None

    def check(self, schedule: Schedule) -> PartFailure | None:
        """Return the earliest violation in ``schedule`` with the actions up to it, or None."""
        self._process.send(schedule)
        return self._check_output(schedule, self._receive())

    def _receive(self) -> ScheduleOutput:
        try:
            return self._process.receive(ScheduleOutput)
        except SubmissionError as error:
            return ScheduleOutput(error=str(error))

    def _check_output(
        self, schedule: Schedule, output: ScheduleOutput, search: Search | None = None
    ) -> PartFailure | None:
        try:
            run = read_run(output, schedule.size, self._starter)
        except SubmissionError as error:
            return PartFailure(str(error))
        self._event_count += len(output.events)
        if search is not None:
            search.record(schedule, output, run)
        earliest = min(self._violations(run), key=lambda found: found[0].event.index, default=None)
        if earliest is not None:
            violation, invariant = earliest
            last = output.events[violation.event.index]
            message = str(violation) + _describe_faults(
                schedule, output, violation.event.index, self._is_shrunk
            )
            hint = violation.hint or " ".join((invariant.__doc__ or "").split())
            if any(event.crash for event in output.events[: violation.event.index + 1]):
                hint = f"{CRASH_HINT} {hint}"
        elif output.error and output.events:
            message, last, hint = output.error, output.events[-1], ""
        else:
            return PartFailure(output.error, printed=output.printed) if output.error else None
        actions = _actions_until(output, last)
        return PartFailure(
            message,
            hint=hint,
            printed=output.printed,
            check_error=self._check_error,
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
            with reporting_errors(invariant, except_for=(Violation, LookupError, TypeError)):
                invariant(run, self._starter)
        except Violation as violation:
            return violation
        except (LookupError, TypeError) as error:
            self._check_error = describe_check_error(invariant, error)
            message = "a message refers to a term, an entry or a write that does not exist"
            return Violation(run.events[-1], message, FIELDS_HINT)
        return None

    def shrink(self, failure: PartFailure) -> PartFailure:
        """Return a failure with the same hint, after as few actions as can be found quickly.

        Removes ever shorter runs of consecutive actions, as in delta debugging.
        """
        failure = self._find_shorter(failure)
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
        failure = self._simplify(failure)
        assert failure.schedule is not None, "a failure with the same hint has a schedule"
        self._is_shrunk = True
        described = self.check(failure.schedule)
        return described if described is not None and described.schedule else failure

    def _find_shorter(self, failure: PartFailure) -> PartFailure:
        """Return the same failure from the shortest of some other schedules with these freedoms.

        Removing an action changes all later terms and log indexes, so a late failure hardly
        shrinks.
        """
        for seed in range(SHORTER_ATTEMPTS):
            assert failure.schedule is not None, "a failure with the same hint has a schedule"
            length = len(failure.schedule.actions or ()) - 2
            if length < SHORT_ACTIONS or self._event_count > SHRINK_EVENTS_MAX // 3:
                break
            fields = {"seed": seed, "length": length, "branches": (), "actions": None}
            found = self.check(msgspec.structs.replace(failure.schedule, **fields))
            if found is not None and found.schedule and found.hint == failure.hint:
                failure = found
        return failure

    def _simplify(self, failure: PartFailure) -> PartFailure:
        """Remove each kind of fault from the schedule, if the failure does not depend on it."""
        for fault in (*_CLOCK_FREEDOMS, *_PLAIN_FIELDS):
            assert failure.schedule is not None, "a failure with the same hint has a schedule"
            plain = _without(failure.schedule, fault)
            found = None if plain == failure.schedule else self.check(plain)
            if found is not None and found.schedule and found.hint == failure.hint:
                failure = found
        return failure


def _without(schedule: Schedule, fault: str) -> Schedule:
    """Return ``schedule`` without a freedom of its clocks, or a field of all its actions."""
    if fault in _CLOCK_FREEDOMS:
        freedoms = tuple(freedom for freedom in schedule.freedoms if freedom != fault)
        return msgspec.structs.replace(schedule, freedoms=freedoms)
    plain = {fault: _PLAIN_FIELDS[fault]}
    actions = [msgspec.structs.replace(action, **plain) for action in schedule.actions or ()]
    return msgspec.structs.replace(schedule, actions=actions)


def _actions_until(output: ScheduleOutput, last: RawEvent) -> list[Action]:
    """Return the actions up to that of the event ``last``. A step of healing needs them all."""
    ids = [action.id for action in output.actions]
    if last.action == 0:  # the first start of a replica
        return []
    return output.actions[: ids.index(last.action) + 1] if last.action in ids else output.actions


def _describe_faults(
    schedule: Schedule, output: ScheduleOutput, index: int, is_shrunk: bool
) -> str:
    """Return sentences on the less obvious faults that preceded event ``index``.

    Most faults of a schedule do not matter until it is shrunk, so only a few are named before.
    """
    last, sentences = output.events[index], []
    actions = _actions_until(output, last)
    crashes = [e.crash for e in output.events[: index + 1] if e.crash and e.node == last.node]
    if crashes:
        sentences.append(f"{last.node} had crashed {crashes[-1]}")
    if is_shrunk and any(action.wait_ns == OUTAGE_MS * MILLISECOND_NS for action in actions):
        sentences.append(f"Earlier, all replicas were paused for {OUTAGE_TEXT}")
    if last.is_late and last.kind != "timer":
        sentences.append(f"{last.node} had paused, and its overdue timers had not fired yet")
    stepped = {action.node for action in actions if action.wall_offset_ns is not None}
    if is_shrunk and stepped:
        sentences.append(f"The wall clock of {join_names(stepped)} was wrong")
    if is_shrunk:
        sentences += [text for name, text in _CLOCK_FREEDOMS.items() if name in schedule.freedoms]
    return "".join(f". {sentence}" for sentence in sentences)
