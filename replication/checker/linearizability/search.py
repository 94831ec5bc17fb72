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

from replication.checker.findings import Verdict

STEPS_MAX = 1_500_000  # per history: a few seconds
_WITNESS_STEPS_MAX = 200_000  # for locating the first violation
_CONCURRENT_SHOWN_MAX = 4
MEMORY_BYTES_MAX = 128 * 1024 * 1024  # per object
_ENTRY_BYTES = 200  # a 3-tuple in a set, excluding its bitmask
_STATE_BYTES = 64  # overhead per distinct state, excluding its elements
_CHOICES_PER_COST = 8
_OPERATIONS_PER_COST = 10_000  # a step handles a number with one bit per operation
_OBJECT_BUDGET_MIN = 10_000  # initial step budget per object
_OBJECT_BUDGET_GROWTH = 8  # all failed attempts together cost a seventh of the last

K = TypeVar("K", bound=Hashable)


@dataclass(frozen=True, slots=True)
class Action:
    """What an operation did, as a model sees it: a name such as "read", an argument, a result."""

    name: str
    argument: Any = None
    result: Any = None


@dataclass(slots=True)
class Step:
    invoke_ns: int
    complete_ns: int | None  # None: may take effect at any later time, or never
    action: Action


class Model(Protocol):
    """The sequential specification of a data type, against which a history is checked.

    States must be hashable and never None, because ``apply`` returns None for an impossible action.
    """

    @property
    def initial(self) -> Hashable:
        """The initial state."""

    def apply(self, state: Any, action: Action) -> Hashable | None:
        """Return the state after ``action``, None if it is impossible in ``state``."""

    def changes_state(self, action: Action) -> bool:
        """Return whether ``action`` can modify the object, as opposed to only observing it."""

    def required_value(self, action: Action) -> Hashable | None:
        """Return the value that the object must hold for ``action`` to be possible.

        The search uses this for pruning. Only models in which every change replaces the whole state
        (registers) return a value. None means that no particular value is known to be required.
        """

    def provided_values(self, action: Action | None) -> tuple[Hashable, ...]:
        """Return the values that the object holds after ``action``, for pruning the search.

        They are matched against the results of ``required_value``. If ``action`` is None, the
        values are those of the initial state.
        """


@dataclass(slots=True)
class Budget:
    """The remaining search budget, shared by the objects of a history."""

    steps: int = STEPS_MAX
    memory_bytes: int = MEMORY_BYTES_MAX  # per object


@dataclass(slots=True)
class SearchResult:
    verdict: Verdict
    placed: list[int] = field(default_factory=list)  # the longest legal order, as indexes


@dataclass(slots=True)
class _SearchNode:
    """A node of the search tree: the step placed last, and the candidates for the next one."""

    step: int
    state: Any  # the state after the step
    provided: tuple[Hashable, ...]  # the values that the state provides
    choices: list[int]  # steps that may follow, most promising last
    parent: "_SearchNode | None"
    depth: int


def search(steps: Sequence[Step], model: Model, budget: Budget) -> SearchResult:
    """Search for a linearization of ``steps``: an order that ``model`` and real time allow.

    The result has the verdict and the longest legal order found. ``steps`` must be sorted by
    invocation time. The work done is deducted from ``budget``.
    """
    return _LinearizationSearch(steps, model, budget).run()


def search_objects(
    objects: Iterable[K],
    steps_and_model_of: Callable[[K], tuple[Sequence[Step], Model]],
    budget: Budget,
) -> dict[K, SearchResult]:
    """Run the linearizability search on each object, sharing one budget among them.

    ``steps_and_model_of`` returns the steps and the model of an object. All objects get the same
    small budget first, then the undecided ones get more. So the result for an object depends
    neither on its position nor on a hard object before it. Once one object is VIOLATED, harder ones
    stay UNKNOWN, since the history is not linearizable anyway.
    """
    orders = {key: SearchResult(Verdict.UNKNOWN) for key in objects}
    waiting = list(orders)
    allowance = 0
    while waiting and not any(order.verdict is Verdict.VIOLATED for order in orders.values()):
        allowance_max = budget.steps // len(waiting)
        if allowance_max <= allowance:
            break
        grown = max(_OBJECT_BUDGET_MIN, allowance * _OBJECT_BUDGET_GROWTH)
        allowance = allowance_max if len(waiting) == 1 else min(allowance_max, grown)
        undecided = []
        for key in waiting:
            object_budget = Budget(allowance, budget.memory_bytes)
            orders[key] = search(*steps_and_model_of(key), object_budget)
            budget.steps -= allowance - object_budget.steps
            if orders[key].verdict is Verdict.UNKNOWN and object_budget.steps <= 0:
                undecided.append(key)  # else it hit the memory limit: more steps won't help
        waiting = undecided
    return orders


class _LinearizationSearch:
    """A depth-first search for a linearization of the operations (steps) on one object.

    Event ``2 * index`` is the invocation of a step, and ``2 * index + 1`` its completion. The
    events of unplaced steps form a doubly linked list in time order: ``_after`` and ``_before``
    hold the next and the previous event, and -1 is the sentinel at both ends.
    """

    def __init__(self, steps: Sequence[Step], model: Model, budget: Budget) -> None:
        self._steps = steps
        self._model = model
        self._budget = budget
        self._actions = [step.action for step in steps]
        self._changes = [model.changes_state(action) for action in self._actions]
        self._needs = [model.required_value(action) for action in self._actions]
        self._provided = [
            model.provided_values(action) if model.changes_state(action) else ()
            for action in self._actions
        ]
        # If changes replace everything, an unknown operation only matters if another one needs it.
        self._replaces = bool(model.provided_values(None))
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
        self._supply = Counter(need for given in self._provided for need in given)
        self._equivalence_groups = _group_equivalent_steps(self._actions, self._changes)
        self._placed_bits = 0  # one bit for each placed step
        self._cost = 1 + len(steps) // _OPERATIONS_PER_COST

    def run(self) -> SearchResult:
        tried: set[tuple[int, int, Hashable]] = set()
        states: set[Hashable] = set()
        tried_bytes = 0
        initial = self._model.initial
        given = self._model.provided_values(None)
        choices = self._next_candidates(initial, given)
        place = longest = _SearchNode(-1, initial, given, choices, None, 0)
        while self._required:
            if self._budget.steps <= 0 or tried_bytes > self._budget.memory_bytes:
                return SearchResult(Verdict.UNKNOWN, _placed_steps(longest))
            self._budget.steps -= self._cost
            if not place.choices:
                if place.parent is None:
                    return SearchResult(Verdict.VIOLATED, _placed_steps(longest))
                self._undo_step(place.step)
                place = place.parent
                continue
            index = place.choices.pop()
            state = self._model.apply(place.state, self._actions[index])
            assert state is not None, "the model rejected a step that was chosen as legal"
            entry = _search_cache_key(self._placed_bits | (1 << index), state)
            if entry in tried:
                continue
            tried.add(entry)
            tried_bytes += _ENTRY_BYTES + entry[1].bit_length() // 8
            if state not in states:
                states.add(state)
                tried_bytes += _STATE_BYTES + 8 * len(state if isinstance(state, tuple) else ())
            self._place_step(index)
            given = self._provided[index] if self._changes[index] else place.provided
            choices = self._next_candidates(state, given)
            place = _SearchNode(index, state, given, choices, place, place.depth + 1)
            if place.depth > longest.depth:
                longest = place
        return SearchResult(Verdict.VALID, _placed_steps(place))

    def _place_step(self, index: int) -> None:
        self._placed_bits |= 1 << index
        if self._steps[index].complete_ns is not None:
            self._required -= 1
            self._needed[self._needs[index]] -= 1
            for event in (2 * index, 2 * index + 1):
                before, after = self._before[event], self._after[event]
                self._after[before], self._before[after] = after, before
        for need in self._provided[index]:
            self._supply[need] -= 1

    def _undo_step(self, index: int) -> None:
        self._placed_bits &= ~(1 << index)
        if self._steps[index].complete_ns is not None:
            self._required += 1
            self._needed[self._needs[index]] += 1
            for event in (2 * index + 1, 2 * index):  # in reverse order
                self._after[self._before[event]] = self._before[self._after[event]] = event
        for need in self._provided[index]:
            self._supply[need] += 1

    def _next_candidates(self, state: Any, given: tuple[Hashable, ...]) -> list[int]:
        """Return the indexes of the steps that are worth trying next in ``state``.

        A step is excluded if it began after a step that is not yet placed had ended.
        """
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
            and (not last or self._is_only_step_needing_value(index, last))
            and apply(state, actions[index]) is not None
        ]
        if last:
            return self._drop_equivalent_steps(changing)
        latest_ns = self._steps[event // 2].complete_ns
        assert latest_ns is not None, "a step with a completion event must have a completion time"
        optional = [
            index
            for index in self._optional
            if self._steps[index].invoke_ns <= latest_ns
            and not self._placed_bits >> index & 1
            and changes[index]
        ]
        if self._replaces:
            optional = self._enabling_steps(state, waiting, optional)
        possible = [index for index in optional if apply(state, actions[index]) is not None]
        return self._drop_equivalent_steps(possible + changing)

    def _drop_equivalent_steps(self, choices: list[int]) -> list[int]:
        """Among choices with the same action, keep only the one that completes first."""
        if not self._equivalence_groups:
            return choices
        first: dict[int, int] = {}
        for index in choices:
            group = self._equivalence_groups.get(index, -1 - index)
            other = first.get(group)
            if other is None or self._completion_ns(index) < self._completion_ns(other):
                first[group] = index
        kept = {*first.values()}
        return [index for index in choices if index in kept]

    def _completion_ns(self, index: int) -> float:
        end_ns = self._steps[index].complete_ns
        return inf if end_ns is None else end_ns

    def _is_only_step_needing_value(self, index: int, last: list[Hashable]) -> bool:
        """``last`` holds the current values that no remaining step can set again."""
        need = self._needs[index]
        return all(need == value and self._needed[value] == 1 for value in last)

    def _enabling_steps(self, state: Any, waiting: list[int], optional: list[int]) -> list[int]:
        """Return the ``optional`` steps (of unknown outcome) that make another step legal."""
        apply = self._model.apply
        wanted = {self._needs[index] for index in (*waiting, *optional)}
        wanted.discard(None)
        refused = [
            index for index in waiting if not self._changes[index] and self._needs[index] is None
        ]
        helpful = []
        for index in optional:
            helps = any(need in wanted for need in self._provided[index])
            if not helps and refused:
                after = apply(state, self._actions[index])
                helps = after is not None and any(
                    apply(after, self._actions[refusal]) is not None for refusal in refused
                )
            if helps:
                helpful.append(index)
        return helpful


def _group_equivalent_steps(actions: Sequence[Action], changes: Sequence[bool]) -> dict[int, int]:
    """Map the index of each state-changing step whose action is not unique to its group."""
    groups: dict[Action, list[int]] = {}
    for index, action in enumerate(actions):
        if changes[index]:
            groups.setdefault(action, []).append(index)
    return {index: group[0] for group in groups.values() if len(group) > 1 for index in group}


def _placed_steps(last: _SearchNode | None) -> list[int]:
    indexes: list[int] = []
    while last is not None and last.parent is not None:
        indexes.append(last.step)
        last = last.parent
    return indexes[::-1]


def _search_cache_key(bits: int, state: Hashable) -> tuple[int, int, Hashable]:
    """Return a compact cache key for a set of placed steps (``bits``) and a model state.

    Steps are numbered by invocation, so the bitset starts with a long run of ones. The key stores
    only the length of that run and the remaining bits, which keeps it small in a long history.
    """
    run = (~bits & (bits + 1)).bit_length() - 1
    return run, bits >> run, state


@dataclass(slots=True)
class SearchFailure:
    """The first step whose completion makes a history non-linearizable. Steps are indexes."""

    culprit: int
    at_ns: int  # its completion
    concurrent: list[int]  # the first few steps that overlap it
    order: list[int] | None = None  # a valid order of the earlier steps, if one was found
    state: Any = None  # after that order


def first_violation(steps: Sequence[Step], model: Model) -> SearchFailure:
    """Find the first step whose completion makes the history non-linearizable.

    The step is found by bisection, since every prefix of a linearizable history is linearizable. If
    the search budget runs out, the result may be a later violation than the first.
    """
    budget = Budget(_WITNESS_STEPS_MAX)
    ends = sorted({step.complete_ns for step in steps if step.complete_ns is not None})
    low, high = -1, len(ends) - 1  # ends[high] is known to be inexplicable
    while high - low > 1:
        middle = (low + high) // 2
        prefix = _history_prefix(steps, model, ends[middle])
        if search([*prefix.values()], model, budget).verdict is Verdict.VIOLATED:
            high = middle
        else:
            low = middle
    at_ns = ends[high]
    culprit = next(index for index, step in enumerate(steps) if step.complete_ns == at_ns)
    concurrent = [
        index
        for index, step in enumerate(steps)
        if index != culprit
        and step.invoke_ns <= at_ns
        and (step.complete_ns is None or step.complete_ns >= steps[culprit].invoke_ns)
    ]
    failure = SearchFailure(culprit, at_ns, concurrent[:_CONCURRENT_SHOWN_MAX])
    if low < 0:
        return failure
    prefix = _history_prefix(steps, model, ends[low])
    result = search([*prefix.values()], model, budget)
    if result.verdict is Verdict.VALID:
        indexes = [*prefix]
        failure.order = [indexes[position] for position in result.placed]
        failure.state = model.initial
        for index in failure.order:
            failure.state = model.apply(failure.state, steps[index].action)
    return failure


def _history_prefix(steps: Sequence[Step], model: Model, at_ns: int) -> dict[int, Step]:
    """Return the steps of the history as it stood at time ``at_ns``, keyed by step index.

    A state-changing step that was still running then loses its completion time, so it may or may
    not take effect. Other running steps are dropped.
    """
    prefix = {}
    for index, step in enumerate(steps):
        if step.complete_ns is not None and step.complete_ns <= at_ns:
            prefix[index] = step
        elif step.invoke_ns <= at_ns and model.changes_state(step.action):
            prefix[index] = replace(step, complete_ns=None)
    return prefix
