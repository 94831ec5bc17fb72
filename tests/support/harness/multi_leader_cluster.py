"""A scripted multi-leader cluster, like the one in ``raft_cluster``."""

from typing import Any

from leader.multi_leader import AsyncCore, CertifiedCore, MultiLeaderSettings
from leader.v1 import multi_leader_pb2
from replication.errors import OperationError
from replication.protocol import Instant, NodeId, Response
from replication.v1 import storage_pb2
from tests.support.harness.raft_cluster import MS, Cluster, Rule, get, put

NOTHING_LOST: Rule = lambda _: False  # noqa: E731


class MultiLeaderCluster(Cluster):
    """Leaders n1 to nN; messages and time advance only when the test says so."""

    cores: dict[NodeId, AsyncCore | CertifiedCore]  # type: ignore[assignment]
    message_type = multi_leader_pb2.MultiLeaderMessage

    def __init__(self, size: int = 3, core_type: type[Any] = AsyncCore, **settings: object) -> None:
        self.skew_ns = 0  # wall clock skew of the next node that acts
        leader_settings = MultiLeaderSettings(**settings)  # type: ignore[arg-type]
        super().__init__(size, leader_settings, core_type)  # type: ignore[arg-type]
        self.run(100 * MS)  # exchange the first heartbeats

    @property
    def now(self) -> Instant:
        return Instant(self.now_ns, self.now_ns + self.skew_ns)

    def run(self, duration_ns: int, drop: Rule = NOTHING_LOST) -> None:
        """Advance time on all nodes; messages that match ``drop`` are lost."""
        until_ns = self.now_ns + duration_ns
        while self.now_ns < until_ns:
            self.pass_time(5 * MS)
            for node in self.names:
                wake_ns = self.cores[node].wake_at()
                if wake_ns is not None and wake_ns <= self.now_ns:
                    self.wake(node)
            self.settle(drop)

    def write(
        self, node: NodeId, key: str, value: bytes, client: str, skew_ns: int = 0, **fields: Any
    ) -> Response | OperationError:
        """Put ``value`` with the wall clock skewed by ``skew_ns``; deliver no messages."""
        self._writes = getattr(self, "_writes", 0) + 1
        body = put(key, value, client, self._writes)
        for name, field_value in fields.items():
            setattr(body, name, field_value)
        self.skew_ns = skew_ns
        number = self.submit(node, body)
        self.skew_ns = 0
        return self.replies[number]

    def read(self, node: NodeId, key: str = "k") -> list[bytes]:
        """Return the live values that ``node`` answers with."""
        result = self.replies[self.submit(node, get(key, local=True))]
        assert isinstance(result, storage_pb2.GetResponse)
        return sorted(version.value for version in result.versions if not version.tombstone)

    def read_all_nodes(self, key: str = "k") -> list[list[bytes]]:
        """Return the values that each node reads."""
        return [self.read(node, key) for node in self.names]
