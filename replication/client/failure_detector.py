"""A client's failure detector: nodes that timed out are avoided, with exponential backoff."""

from dataclasses import dataclass

from replication.protocol import MILLISECOND_NS, NodeId

SUSPICION_NS = 500 * MILLISECOND_NS
SUSPICION_NS_MAX = 4_000 * MILLISECOND_NS


@dataclass(slots=True)
class _Suspicion:
    until_ns: int
    hints_until_ns: int  # until then, leader hints that name the node in ``term`` are ignored
    term: int  # the latest term that the client knew at the timeout
    timeouts: int


class Suspicions:
    """The nodes that one client suspects."""

    def __init__(self) -> None:
        self._of: dict[NodeId, _Suspicion] = {}

    def suspect(self, now_ns: int, node: NodeId, term: int) -> None:
        """Note that ``node`` did not answer; the client knows ``term``."""
        before = self._of.get(node)
        timeouts = 1 if before is None else before.timeouts + 1
        lasting_ns = min(SUSPICION_NS << (timeouts - 1), SUSPICION_NS_MAX)
        self._of[node] = _Suspicion(now_ns + lasting_ns, now_ns + SUSPICION_NS, term, timeouts)

    def clear(self, node: NodeId) -> None:
        """Note that ``node`` has answered."""
        self._of.pop(node, None)

    def avoids(self, now_ns: int, node: NodeId) -> bool:
        """Whether to try other nodes before ``node``."""
        suspicion = self._of.get(node)
        return suspicion is not None and suspicion.until_ns > now_ns

    def doubts_hint(self, now_ns: int, node: NodeId, term: int) -> bool:
        """Whether to ignore, for now, a hint that names ``node`` as leader in ``term``."""
        suspicion = self._of.get(node)
        return (
            suspicion is not None and suspicion.term >= term and suspicion.hints_until_ns > now_ns
        )
