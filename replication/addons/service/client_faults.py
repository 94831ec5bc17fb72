"""Injects black holes, latency and connection resets at the client proxy, and describes them."""

from collections.abc import Sequence

from replication.addons.service.client_proxy import ClientProxy
from replication.addons.service.timeline import Timeline
from replication.errors import ConfigError
from replication.plan.units import duration_text, parse_duration_ns
from replication.protocol import MILLISECOND_NS, SECOND_NS, NodeId
from replication.wording.phrases import pluralize

DELAY_NS_MAX = 3600 * SECOND_NS


def parse_delay_ns(text: str) -> int:
    """Parse the argument ``by`` of a fault, such as "100ms"; raise ConfigError if it is invalid."""
    try:
        delay_ns = parse_duration_ns(text)
    except ValueError as error:
        raise ConfigError([f"by: {error}"]) from None
    if not MILLISECOND_NS <= delay_ns <= DELAY_NS_MAX:
        raise ConfigError([f"by is {text}, expected 1ms to {duration_text(DELAY_NS_MAX)}"])
    return delay_ns


class ClientFaults:
    """The faults between applications and nodes. Each method returns lines for the user."""

    def __init__(self, proxy: ClientProxy, timeline: Timeline) -> None:
        self._proxy = proxy
        self._timeline = timeline
        self._delays_ns: dict[NodeId, int] = {}

    def describe(self) -> list[str]:
        """Return one line for each fault that is in effect."""
        silent = sorted(self._proxy.network.silent_nodes)
        return [
            *([_describe_blackhole(silent)] if silent else []),
            *(_describe_delay([node], delay_ns) for node, delay_ns in self._delays_ns.items()),
        ]

    async def blackhole(self, nodes: Sequence[NodeId]) -> list[str]:
        """Drop all packets between applications and ``nodes``."""
        await self._proxy.network.silence(nodes)
        self._proxy.update_listeners()
        return self._record(_describe_blackhole(nodes))

    def delay(self, nodes: Sequence[NodeId], duration: str) -> list[str]:
        """Delay the responses of ``nodes``, replacing any earlier delay of theirs."""
        delay_ns = parse_delay_ns(duration)
        self._proxy.network.delay(nodes, delay_ns / SECOND_NS)
        self._delays_ns |= dict.fromkeys(nodes, delay_ns)
        return self._record(_describe_delay(nodes, delay_ns))

    def reset_connections(self, nodes: Sequence[NodeId]) -> list[str]:
        """Abort the applications' connections to ``nodes``."""
        connections = pluralize(self._proxy.network.reset(nodes), "connection")
        return self._record(f"a TCP reset closed {connections} to {', '.join(nodes)}")

    def heal(self) -> list[str]:
        """End all black holes and delays."""
        lines = []
        if self._proxy.network.silent_nodes:
            lines += self._record("packets are no longer dropped")
        if self._delays_ns:
            lines += self._record("responses are no longer delayed")
        self._delays_ns.clear()
        self._proxy.network.heal()
        self._proxy.update_listeners()
        return lines

    def _record(self, line: str) -> list[str]:
        self._timeline.add_event(line)
        return [line]


def _describe_blackhole(nodes: Sequence[NodeId]) -> str:
    return f"all packets between clients and {', '.join(nodes)} are dropped"


def _describe_delay(nodes: Sequence[NodeId], delay_ns: int) -> str:
    return f"responses from {', '.join(nodes)} are delayed by {duration_text(delay_ns)}"
