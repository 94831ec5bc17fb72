"""Linearizability by search, for any object with a model (Wing and Gong 1993, Lowe 2017).

The search goes depth first through the orders in which the operations may have taken effect, and
never tries the same pair of (placed operations, state) twice. The caller splits a history into
objects first: it is linearizable if and only if its part on every object is (locality, Herlihy and
Wing 1990, §3.1; P-compositionality, Horn and Kroening 2015).

Five rules prune orders that cannot matter:

- an operation that changes nothing and is legal now (a read, a failed compare-and-set) is placed
  now: any legal order that places it later stays legal if it is moved here;
- a value that is still needed and can never be set again must not be replaced;
- of several operations with the same action, the first to complete is placed first;
- an operation that may never have happened is tried after those that have;
- if writes replace the whole state, it is tried only if another operation needs its value.

The problem is still NP-complete, so steps and memory are bounded, and beyond them the answer is
UNKNOWN. There is no wall-clock limit, so a history gets the same answer on any machine.
"""

from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from itertools import pairwise
from math import inf
from typing import Any, Protocol, TypeVar

from replication.analysis.findings import Verdict
from replication.wording.phrases import listed

STEPS_MAX = 1_500_000  # per history: a few seconds
_STORY_STEPS_MAX = 200_000  # for locating the first violation
_UNDER_WAY_MAX = 4
MEMORY_BYTES_MAX = 128 * 1024 * 1024  # per object
_ENTRY_BYTES = 200  # a 3-tuple in a set, excluding its bitmask
_STATE_BYTES = 64  # overhead per distinct state, excluding its elements
_CHOICES_PER_COST = 8
_OPERATIONS_PER_COST = 10_000  # a step handles a number with one bit per operation
_SHARE_MIN = 10_000  # initial step budget per object
_SHARE_GROWTH = 8  # all failed attempts together cost a seventh of the last

K = TypeVar("K", bound=Hashable)
T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Action:
    """The effect or precondition of an operation; the model defines the valid names."""

    name: str
    argument: Any = None
    result: Any = None


@dataclass(slots=True)
class Step:
    invoke_ns: int
    complete_ns: int | None  # None: may take effect at any later time, or never
    action: Action


class Model(Protocol):
    """A sequential object. States are hashable; ``None`` means impossible."""

    @property
    def initial(self) -> Hashable:
        """The initial state."""

    def apply(self, state: Any, action: Action) -> Hashable | None:
        """Return the state after ``action``, None if it is impossible in ``state``."""

    def changes(self, action: Action) -> bool:
        """Return whether ``action`` can change any state."""

    def needs(self, action: Action) -> Hashable | None:
        """Return the value that ``action`` requires the last write to have set; None: unknown.

        Only models in which every change replaces the whole state (registers) return a value.
        """

    def gives(self, action: Action | None) -> tuple[Hashable, ...]:
        """Return the needs that ``action`` (None: the initial state) satisfies; see ``needs``."""


@dataclass(slots=True)
class Budget:
    """The remaining search budget, shared by the objects of a history."""

    steps: int = STEPS_MAX
    memory_bytes: int = MEMORY_BYTES_MAX  # per object


@dataclass(slots=True)
class Order:
    verdict: Verdict
    placed: list[int] = field(default_factory=list)  # the longest legal order, as indexes


@dataclass(slots=True)
class _Place:
    """A node of the search tree: the step placed last, and the candidates for the next one."""

    step: int
    state: Any  # the state after the step
    given: tuple[Hashable, ...]  # the needs that are met in the state
    choices: list[int]  # steps that may follow, most promising last
    before: "_Place | None"
    count: int


def search(steps: Sequence[Step], model: Model, budget: Budget) -> Order:
    """Return whether a legal order respects real time, and the longest one found.

    ``steps`` are numbered in order of invocation. The search consumes ``budget``.
    """
    return _Search(steps, model, budget).run()


def search_each(
    objects: Iterable[K], task: Callable[[K], tuple[Sequence[Step], Model]], budget: Budget
) -> dict[K, Order]:
    """Search every object. ``task`` returns the steps and the model of one.

    All objects get the same small budget first, then the undecided ones get more. So the result for
    an object depends neither on its position nor on a hard object before it. Once one is VIOLATED,
    harder ones stay UNKNOWN, since the history is not linearizable anyway.
    """
    orders = {key: Order(Verdict.UNKNOWN) for key in objects}
    waiting = list(orders)
    allowance = 0
    while waiting and not any(order.verdict is Verdict.VIOLATED for order in orders.values()):
        allowance_max = budget.steps // len(waiting)
        if allowance_max <= allowance:
            break
        allowance = (
            allowance_max
            if len(waiting) == 1
            else min(allowance_max, max(_SHARE_MIN, allowance * _SHARE_GROWTH))
        )
        undecided = []
        for key in waiting:
            object_budget = Budget(allowance, budget.memory_bytes)
            orders[key] = search(*task(key), object_budget)
            budget.steps -= allowance - object_budget.steps
            if orders[key].verdict is Verdict.UNKNOWN and object_budget.steps <= 0:
                undecided.append(key)  # else it hit the memory limit: more steps won't help
        waiting = undecided
    return orders


class _Search:
    """Depth-first search over one object's steps.

    Event ``2 * index`` is the invocation of a step, and ``2 * index + 1`` its completion. The
    events of unplaced steps form a doubly linked list in time order: ``_after`` and ``_before``
    hold the next and the previous event, and -1 is the sentinel at both ends.
    """

    def __init__(self, steps: Sequence[Step], model: Model, budget: Budget) -> None:
        self._steps = steps
        self._model = model
        self._budget = budget
        self._actions = [step.action for step in steps]
        self._changes = [model.changes(action) for action in self._actions]
        self._needs = [model.needs(action) for action in self._actions]
        self._gives = [model.gives(action) if model.changes(action) else () for action in
                       self._actions]  # fmt: skip
        # If changes replace everything, an unknown operation only matters if another one needs it.
        self._replaces = bool(model.gives(None))
        # In the same nanosecond invocations come first: intervals are closed.
        timed = sorted(
            (at_ns, is_end, 2 * index + is_end)
            for index, step in enumerate(steps)
            if step.complete_ns is not None
            for is_end, at_ns in enumerate((step.invoke_ns, step.complete_ns))
        )
        self._after = [-1] * (2 * len(steps) + 1)
        self._before = [*self._after]
        for one, other in pairwise([-1, *(event for _, _, event in timed), -1]):
            self._after[one], self._before[other] = other, one
        self._optional = [index for index, step in enumerate(steps) if step.complete_ns is None]
        self._required = len(steps) - len(self._optional)
        self._needed = Counter(
            need
            for need, step in zip(self._needs, steps, strict=True)
            if need is not None and step.complete_ns is not None
        )
        self._supply = Counter(need for given in self._gives for need in given)
        self._alike = _alike(self._actions, self._changes)
        self._bits = 0  # one bit for each placed step
        self._cost = 1 + len(steps) // _OPERATIONS_PER_COST

    def run(self) -> Order:
        tried: set[tuple[int, int, Hashable]] = set()
        states: set[Hashable] = set()
        tried_bytes = 0
        initial = self._model.initial
        given = self._model.gives(None)
        place = longest = _Place(-1, initial, given, self._choices(initial, given), None, 0)
        while self._required:
            if self._budget.steps <= 0 or tried_bytes > self._budget.memory_bytes:
                return Order(Verdict.UNKNOWN, _order(longest))
            self._budget.steps -= self._cost
            if not place.choices:
                if place.before is None:
                    return Order(Verdict.VIOLATED, _order(longest))
                self._take_back(place.step)
                place = place.before
                continue
            index = place.choices.pop()
            state = self._model.apply(place.state, self._actions[index])
            assert state is not None, "only legal steps are candidates"
            entry = _fingerprint(self._bits | (1 << index), state)
            if entry in tried:
                continue
            tried.add(entry)
            tried_bytes += _ENTRY_BYTES + entry[1].bit_length() // 8
            if state not in states:
                states.add(state)
                tried_bytes += _STATE_BYTES + 8 * len(state if isinstance(state, tuple) else ())
            self._put(index)
            given = self._gives[index] if self._changes[index] else place.given
            place = _Place(index, state, given, self._choices(state, given), place, place.count + 1)
            if place.count > longest.count:
                longest = place
        return Order(Verdict.VALID, _order(place))

    def _put(self, index: int) -> None:
        self._bits |= 1 << index
        if self._steps[index].complete_ns is not None:
            self._required -= 1
            self._needed[self._needs[index]] -= 1
            for event in (2 * index, 2 * index + 1):
                before, after = self._before[event], self._after[event]
                self._after[before], self._before[after] = after, before
        for need in self._gives[index]:
            self._supply[need] -= 1

    def _take_back(self, index: int) -> None:
        self._bits &= ~(1 << index)
        if self._steps[index].complete_ns is not None:
            self._required += 1
            self._needed[self._needs[index]] += 1
            for event in (2 * index + 1, 2 * index):  # in reverse order
                self._after[self._before[event]] = self._before[self._after[event]] = event
        for need in self._gives[index]:
            self._supply[need] += 1

    def _choices(self, state: Any, given: tuple[Hashable, ...]) -> list[int]:
        """Return the next possible steps: none that began after an unplaced one had ended."""
        apply, actions, changes = self._model.apply, self._actions, self._changes
        waiting: list[int] = []
        event = self._after[-1]
        while event >= 0 and event % 2 == 0:
            index = event // 2
            if not changes[index] and apply(state, actions[index]) is not None:
                return [index]
            waiting.append(index)
            event = self._after[event]
        self._budget.steps -= len(waiting) // _CHOICES_PER_COST
        if event < 0:
            return []
        # The current values that are still needed and can never be set again.
        last = [need for need in given if self._needed[need] > 0 and self._supply[need] == 0]
        changing = [
            index
            for index in reversed(waiting)
            if changes[index]
            and (not last or self._keeps(index, last))
            and apply(state, actions[index]) is not None
        ]
        if last:
            return self._first_of_alike(changing)
        latest_ns = self._steps[event // 2].complete_ns
        assert latest_ns is not None, "the event is a completion"
        optional = [
            index
            for index in self._optional
            if self._steps[index].invoke_ns <= latest_ns
            and not self._bits >> index & 1
            and changes[index]
        ]
        if self._replaces:
            optional = self._helpful(state, waiting, optional)
        possible = [index for index in optional if apply(state, actions[index]) is not None]
        return self._first_of_alike(possible + changing)

    def _first_of_alike(self, choices: list[int]) -> list[int]:
        """Among choices with the same action, keep only the one that completes first."""
        if not self._alike:
            return choices
        first: dict[int, int] = {}
        for index in choices:
            group = self._alike.get(index, -1 - index)
            other = first.get(group)
            if other is None or self._ends(index) < self._ends(other):
                first[group] = index
        kept = {*first.values()}
        return [index for index in choices if index in kept]

    def _ends(self, index: int) -> float:
        end_ns = self._steps[index].complete_ns
        return inf if end_ns is None else end_ns

    def _keeps(self, index: int, last: list[Hashable]) -> bool:
        """Return whether ``index`` is itself the step that needs the current value."""
        need = self._needs[index]
        return all(need == value and self._needed[value] == 1 for value in last)

    def _helpful(self, state: Any, waiting: list[int], optional: list[int]) -> list[int]:
        """Return the steps in ``optional`` that can enable another step."""
        apply = self._model.apply
        wanted = {self._needs[index] for index in (*waiting, *optional)}
        wanted.discard(None)
        refused = [
            index for index in waiting if not self._changes[index] and self._needs[index] is None
        ]
        helpful = []
        for index in optional:
            helps = any(need in wanted for need in self._gives[index])
            if not helps and refused:
                after = apply(state, self._actions[index])
                helps = after is not None and any(
                    apply(after, self._actions[refusal]) is not None for refusal in refused
                )
            if helps:
                helpful.append(index)
        return helpful


def _alike(actions: Sequence[Action], changes: Sequence[bool]) -> dict[int, int]:
    """Map each state-changing step whose action occurs more than once to the id of its group."""
    groups: dict[Action, list[int]] = {}
    for index, action in enumerate(actions):
        if changes[index]:
            groups.setdefault(action, []).append(index)
    return {index: group[0] for group in groups.values() if len(group) > 1 for index in group}


def _order(last: _Place | None) -> list[int]:
    indexes: list[int] = []
    while last is not None and last.before is not None:
        indexes.append(last.step)
        last = last.before
    return indexes[::-1]


def _fingerprint(bits: int, state: Hashable) -> tuple[int, int, Hashable]:
    """Return the cache key for the placed steps and the state, with the low bits compressed.

    Steps are numbered by invocation, so all but the concurrent ones are in the low run of one bits:
    an entry stays small in a long history.
    """
    run = (~bits & (bits + 1)).bit_length() - 1
    return run, bits >> run, state


def no_order(
    ordered: Sequence[T],
    steps: Sequence[Step],
    model: Model,
    on: str,
    told: Callable[[T], str],
    short: Callable[[T], str],
    held: Callable[[Any], str],
) -> tuple[str, list[T], int]:
    """Describe a failed search by the first completion that no order explains.

    Returns the description, the operations involved (that one first), and the completion time.
    ``held`` formats a state.
    """
    culprit, at_ns, order = first_inexplicable(steps, model)
    concurrent = [
        ordered[index]
        for index, step in enumerate(steps)
        if index != culprit
        and step.invoke_ns <= at_ns
        and (step.complete_ns or at_ns) >= steps[culprit].invoke_ns
    ][:_UNDER_WAY_MAX]
    text = (
        f"{told(ordered[culprit])}, and no order of the operations{on} up to that point "
        "explains it."
    )
    if order is not None:
        state: Any = model.initial
        for index in order:
            state = model.apply(state, steps[index].action)
        text += f" The earlier operations have a valid order, which ends with {held(state)}."
    if concurrent:
        text += f" Concurrent operations: {listed([short(op) for op in concurrent])}."
    return text, [ordered[culprit], *concurrent], at_ns


def first_inexplicable(steps: Sequence[Step], model: Model) -> tuple[int, int, list[int] | None]:
    """Return the first step to complete that no order explains, when, and an order of those before.

    It is found by bisection, since every prefix of a linearizable history is linearizable. If a
    limit is hit, the returned time is later than the first one, but still one that no order
    explains, and the order may be missing.
    """
    budget = Budget(_STORY_STEPS_MAX)
    ends = sorted({step.complete_ns for step in steps if step.complete_ns is not None})
    low, high = -1, len(ends) - 1  # ends[high] is known to be inexplicable
    while high - low > 1:
        middle = (low + high) // 2
        prefix = _until(steps, model, ends[middle])
        if search([*prefix.values()], model, budget).verdict is Verdict.VIOLATED:
            high = middle
        else:
            low = middle
    culprit = next(index for index, step in enumerate(steps) if step.complete_ns == ends[high])
    if low < 0:
        return culprit, ends[high], None
    prefix = _until(steps, model, ends[low])
    result = search([*prefix.values()], model, budget)
    indexes = [*prefix]
    order = (
        [indexes[position] for position in result.placed]
        if result.verdict is Verdict.VALID
        else None
    )
    return culprit, ends[high], order


def _until(steps: Sequence[Step], model: Model, at_ns: int) -> dict[int, Step]:
    """Return the history prefix up to ``at_ns`` by index; pending changes become optional."""
    prefix = {}
    for index, step in enumerate(steps):
        if step.complete_ns is not None and step.complete_ns <= at_ns:
            prefix[index] = step
        elif step.invoke_ns <= at_ns and model.changes(step.action):
            prefix[index] = replace(step, complete_ns=None)
    return prefix
