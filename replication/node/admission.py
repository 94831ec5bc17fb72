"""Admission control of real and simulated nodes: short turns, and load shedding by queueing delay.

A turn starts only as many operations as fit into its time budget. So however long the queue is,
the node keeps sending heartbeats, and finishes what it has started.

In a queue of thousands, operations wait so long that their clients have given up, and the node's
work is wasted. So the time spent in the queue is bounded (Nichols and Jacobson, "Controlling Queue
Delay", ACM Queue 10(5), 2012). A refused operation has not even been validated, so it costs little.
The client can retry on another node or a little later.

A pause also makes operations wait, but it says nothing about the node's capacity. A *pause* is any
time in which the node used no CPU, as in SIGSTOP or on a stalled machine. The time that operations
have waited in a pause is added to the limit. This *allowance* then shrinks to zero, so a node that
works off its backlog refuses nothing, and an overloaded node returns to its usual limit.
"""

from collections import deque
from collections.abc import Callable, Iterator
from typing import Generic, TypeAlias, TypeVar

from replication.errors import Overloaded

QUEUE_DELAY_NS_MAX = 75_000_000  # a quarter of Raft's shortest election timeout
# The limits of the CPU time in which one turn starts operations.
TURN_BUDGET_NS_MIN = 1_000_000
TURN_BUDGET_NS_MAX = 15_000_000
# Starting an operation is about a quarter of its work, and it needs up to four turns.
BUDGETS_PER_TIMEOUT = 16
PAUSE_NS_MIN = 5_000_000
PAUSES_MAX = 64  # remembered, because a node reads its sockets in any order when it resumes
# An allowance lasts this many times as long as its pause. That suffices to work off the backlog of
# a node that was up to 80 % busy.
RECOVERY_FACTOR = 4

_T = TypeVar("_T")
# An operation, its deadline, and the error that refuses it, or None if it is admitted.
Decision: TypeAlias = tuple[_T, int, Overloaded | None]


def refusal_error(waited_ns: int, left_ns: int) -> Overloaded:
    if left_ns <= 0:
        return Overloaded("the deadline passed before the operation was begun")
    return Overloaded(f"the node is behind: the operation waited {waited_ns // 1_000_000} ms")


class RequestQueue(Generic[_T]):
    """The client operations that wait for a turn, oldest first. Times are on the node's clock.

    An operation is admitted if it has waited for at most a third of its timeout, and for at most
    ``QUEUE_DELAY_NS_MAX``. With a ``cpu_share`` of less than one core, that limit grows in
    proportion. The allowance after a pause does not count as waiting.
    """

    def __init__(self, cpu_share: float = 1.0) -> None:
        self.cpu_share = cpu_share
        self._waiting: deque[tuple[_T, int, int]] = deque()
        # The end and the length of each recent pause. An idle time looks like one too, but no
        # operation has waited in it.
        self._pauses: deque[tuple[int, int]] = deque(maxlen=PAUSES_MAX)
        self._last_turn = 0, 0  # its start, and the CPU time until then
        self._allowance_end_ns = 0

    def __len__(self) -> int:
        return len(self._waiting)

    def add(self, operation: _T, since_ns: int, deadline_ns: int) -> None:
        """Queue an operation that its client has sent at ``since_ns``."""
        self._waiting.append((operation, since_ns, deadline_ns))

    def take_turn(self, read_clock: Callable[[], int], cpu_ns: int) -> Iterator[Decision[_T]]:
        """Yield the operations of one turn. Those that do not fit into it stay in the queue.

        ``read_clock`` must include the time that the caller has spent on the earlier ones.
        ``cpu_ns`` is the CPU time that the node has used so far.

        Consecutive refusals for the same reason share one error. Refusals don't count against the
        budget: a node with many of them would otherwise start nothing.
        """
        waiting, wait_ns_max = self._waiting, QUEUE_DELAY_NS_MAX / self.cpu_share
        now_ns = read_clock()
        self._record_pause(now_ns, cpu_ns)
        budget_ns: int | None = None
        refusal: Overloaded | None = None
        has_expired = False  # the operation that ``refusal`` was made for
        while waiting and (budget_ns is None or budget_ns > 0):
            operation, since_ns, deadline_ns = waiting.popleft()
            waited_ns, left_ns = now_ns - since_ns, deadline_ns - now_ns
            excess_ns = waited_ns - min(left_ns // 2, wait_ns_max)
            if left_ns <= 0 or (excess_ns > 0 and excess_ns > self._allowance_ns(now_ns, since_ns)):
                if refusal is None or has_expired != (left_ns <= 0):
                    refusal, has_expired = refusal_error(waited_ns, left_ns), left_ns <= 0
                yield operation, deadline_ns, refusal
                continue
            if budget_ns is None:
                budget_ns = self._turn_budget_ns(left_ns)
            begin_ns = now_ns if refusal is None else read_clock()
            yield operation, deadline_ns, None
            now_ns, refusal = read_clock(), None
            budget_ns -= now_ns - begin_ns

    def _record_pause(self, now_ns: int, cpu_ns: int) -> None:
        """Remember for how long the node did not run since its last turn began."""
        last_ns, last_cpu_ns = self._last_turn
        self._last_turn = now_ns, cpu_ns
        paused_ns = now_ns - last_ns - int((cpu_ns - last_cpu_ns) / self.cpu_share)
        if paused_ns >= PAUSE_NS_MIN:
            self._pauses.append((now_ns, paused_ns))

    def _allowance_ns(self, now_ns: int, since_ns: int) -> int:
        """Extend the allowance by the pauses in which an operation has waited, and return it."""
        end_ns = max(self._allowance_end_ns, now_ns)
        for resumed_ns, paused_ns in reversed(self._pauses):
            if resumed_ns <= since_ns:
                break
            waited_ns = min(paused_ns, resumed_ns - since_ns)
            end_ns = max(end_ns, resumed_ns + RECOVERY_FACTOR * waited_ns)
        self._allowance_end_ns = end_ns
        return (end_ns - now_ns) // RECOVERY_FACTOR

    def _turn_budget_ns(self, left_ns: int) -> int:
        budget_ns = int(left_ns * self.cpu_share) // BUDGETS_PER_TIMEOUT
        return min(max(budget_ns, TURN_BUDGET_NS_MIN), TURN_BUDGET_NS_MAX)
