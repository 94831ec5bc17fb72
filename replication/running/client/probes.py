"""The requests with which a workload's clients test the nodes that they avoid. No I/O.

If the application's requests tested a bad node, the fraction that suffers would grow as the request
rate falls. A probe is therefore an additional request, for a key of its own, and no history has it.
It uses only the storage API, so the same rule holds for every protocol and database.

A silent node gets a read, and is used again if it answers within its usual timeout. A slow node
gets a read too, and then a write if its writes were slow, because only a write waits for its disk.
Both imitate the latest slow request. A leaderless node forwards the keys that it does not store, so
the probe first looks for a key that the node coordinates.
"""

from collections import Counter
from dataclasses import dataclass
from itertools import count

from replication.errors import Indefinite, OperationError, QuorumUnreachable, Unreachable
from replication.protocol import SECOND_NS, NodeId, StorageRequest, StorageResponse
from replication.running.client.attempts import Attempt
from replication.running.client.failure_detector import SUSPICION_NS, FailureDetector
from replication.running.client.slow_nodes import SlowNodeTracker
from replication.v1 import storage_pb2

PROBE_PREFIX = "_probe-"  # of the keys and of the client ids in write ids
PROBE_INTERVAL_NS = SECOND_NS  # at a slow node; at a silent one, it is SUSPICION_NS
TIMEOUT_NS_MIN = SECOND_NS  # of a slow node's probe
KEYS_MAX = 200  # that are tried at one node, whose protocol may forward all keys


@dataclass(slots=True)
class Probe:
    """One request of the prober."""

    attempt: Attempt
    sent_ns: int
    tests_speed: bool  # otherwise it tests only whether the node answers


class Prober:
    """Decides when the clients at one location probe a node, and learns from the results.

    It has no timer. The clients ask for the due probes whenever one of their requests takes a step.
    """

    def __init__(
        self, name: str, detectors: dict[NodeId, FailureDetector], slow_nodes: SlowNodeTracker
    ) -> None:
        """``name`` distinguishes the keys and write ids of this prober from those of others."""
        self._name = PROBE_PREFIX + name
        self._detectors = detectors
        self._slow_nodes = slow_nodes
        self._silent: dict[NodeId, int] = {}  # each with the earliest time of its next probe
        self.answered: set[NodeId] = set()  # the nodes whose silence a probe has ended
        self._key_numbers = Counter[NodeId]()
        self._sequences = count(1)

    def watch(self, node: NodeId, from_ns: int) -> None:
        """Probe a node that has let a request time out, from ``from_ns`` until it answers."""
        self._silent.setdefault(node, from_ns)

    def take_due(self, now_ns: int) -> list[Probe]:
        """Return the probes that the caller must send now."""
        probes = []
        for node, due_ns in [*self._silent.items()]:
            if not self._detectors[node].is_suspected(now_ns):
                del self._silent[node]
            elif now_ns >= due_ns:
                self._silent[node] = now_ns + SUSPICION_NS
                read = storage_pb2.GetRequest(key=self._key(node))
                probes.append(self._probe(now_ns, node, read, tests_speed=False))
        for node in [*self._slow_nodes.due_probes]:
            self._slow_nodes.take_probe(now_ns, node, PROBE_INTERVAL_NS)
            if node not in self._silent:
                probes.append(self._read(now_ns, node))
        return probes

    @property
    def is_idle(self) -> bool:
        """Whether ``take_due`` has nothing to do."""
        return not (self._silent or self._slow_nodes.due_probes)

    def on_result(
        self,
        now_ns: int,
        probe: Probe,
        result: StorageResponse | OperationError,
        *,
        is_leaderless: bool,
    ) -> Probe | None:
        """Learn from the result of ``probe``, and return the request that follows it, if any."""
        node, request = probe.attempt.node, probe.attempt.request
        if now_ns > probe.attempt.deadline_ns:
            return None
        if not probe.tests_speed:
            if not isinstance(result, Unreachable | Indefinite):
                self._detectors[node].end_silence(now_ns)
                self.answered.add(node)
            return None
        if isinstance(result, OperationError):
            # A coordinator refuses until it notices that a fault has ended.
            if isinstance(result, QuorumUnreachable):
                self._slow_nodes.repeat_probe(node)
            return None
        is_read = isinstance(result, storage_pb2.GetResponse)
        self._slow_nodes.record_probe(node, now_ns - probe.sent_ns, is_write=not is_read)
        slow_write = self._slow_nodes.slow_request(node, is_write=True)
        if slow_write is None or not isinstance(result, storage_pb2.GetResponse):
            return None
        assert isinstance(request, storage_pb2.GetRequest), "a response has its request's type"
        if request.key != self._key(node):
            return None  # a later probe has moved on to another key
        is_forwarded = is_leaderless and result.served.node not in ("", node)
        if is_forwarded and self._key_numbers[node] < KEYS_MAX:
            self._key_numbers[node] += 1
            return self._read(now_ns, node)
        return self._write(now_ns, node, slow_write, result)

    def _key(self, node: NodeId) -> str:
        return f"{self._name}-{node}-{self._key_numbers[node]}"

    def _read(self, now_ns: int, node: NodeId) -> Probe:
        read = storage_pb2.GetRequest(key=self._key(node))
        slow_read = self._slow_nodes.slow_request(node, is_write=False)
        if slow_read is not None:
            read.consistency = slow_read.consistency
        if isinstance(slow_read, storage_pb2.GetRequest):
            read.r = slow_read.r
        return self._probe(now_ns, node, read, tests_speed=True)

    def _write(
        self, now_ns: int, node: NodeId, slow_write: StorageRequest, read: storage_pb2.GetResponse
    ) -> Probe:
        """Return a write like ``slow_write`` that replaces the versions of ``read``."""
        write: storage_pb2.PutRequest | storage_pb2.CompareAndSetRequest
        values = [version.value for version in read.versions if not version.tombstone]
        if isinstance(slow_write, storage_pb2.CompareAndSetRequest) and len(values) <= 1:
            write = storage_pb2.CompareAndSetRequest(expected=values[0] if values else None)
        else:
            write = storage_pb2.PutRequest(context=read.context)
            if isinstance(slow_write, storage_pb2.PutRequest | storage_pb2.DeleteRequest):
                write.w = slow_write.w
        sequence = next(self._sequences)
        write.key, write.consistency = self._key(node), slow_write.consistency
        write.value = str(sequence).zfill(len(getattr(slow_write, "value", b""))).encode()
        write.write_id.client_id, write.write_id.sequence = f"{self._name}-{node}", sequence
        return self._probe(now_ns, node, write, tests_speed=True)

    def _probe(
        self, now_ns: int, node: NodeId, request: StorageRequest, *, tests_speed: bool
    ) -> Probe:
        timeout_ns = self._detectors[node].timeout_ns
        if tests_speed:
            timeout_ns = max(timeout_ns, TIMEOUT_NS_MIN)
        attempt = Attempt(node, request, timeout_ns * 9 // 10, now_ns + timeout_ns, "", timeout_ns)
        return Probe(attempt, now_ns, tests_speed)
