"""The CPU costs and the admission control of simulated nodes up to lock format 5."""

from collections.abc import Callable, Iterator
from dataclasses import asdict, replace
from typing import Any

from replication.node.admission import Decision, RequestQueue, refusal_error
from replication.plan.hardware import ProcessorSettings
from replication.protocol import Backend, CpuCosts

_QUEUE_DELAY_NS_MAX = 75_000_000
_RAFT_COSTS = CpuCosts(request_ns=12_000, message_ns=107_000, entry_ns=12_000)
# By the type of the peer messages, which models and subclasses of a protocol share.
_COSTS_BY_MESSAGE = {
    "ShardedMessage": CpuCosts(request_ns=2_000, message_ns=304_000, entry_ns=22_000),
    "DynamoMessage": CpuCosts(request_ns=78_000, message_ns=165_000, entry_ns=9_000),
}
_SHARED_COSTS = {"event_ns": 50_000, "throttling_ns": 1_570_000}


def with_earlier_costs(processor: ProcessorSettings, backend: Backend) -> ProcessorSettings:
    """Return ``processor`` with the earlier defaults for the costs that a scenario leaves open."""
    message = "" if backend.message_type is None else backend.message_type.__name__
    costs = processor.costs_of(_COSTS_BY_MESSAGE.get(message, _RAFT_COSTS))
    defaults = ProcessorSettings()
    shared: dict[str, Any] = {
        name: cost_ns
        for name, cost_ns in _SHARED_COSTS.items()
        if getattr(processor, name) == getattr(defaults, name)
    }
    return replace(processor, **asdict(costs), **shared)


class UnboundedTurnQueue(RequestQueue[Any]):
    """Passes all waiting operations to one turn, however little of their timeouts is left."""

    def take_turn(self, read_clock: Callable[[], int]) -> Iterator[Decision[Any]]:
        while self._waiting:
            operation, since_ns, deadline_ns = self._waiting.popleft()
            now_ns = read_clock()
            waited_ns, left_ns = now_ns - since_ns, deadline_ns - now_ns
            is_late = left_ns <= 0 or waited_ns * self.cpu_share > _QUEUE_DELAY_NS_MAX
            yield operation, deadline_ns, refusal_error(waited_ns, left_ns) if is_late else None
