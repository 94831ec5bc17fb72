"""Several leaders wired by hand, as ``raft_cluster`` does with one."""

from typing import Any

from leader.multi_leader import AsyncCore, MultiLeaderSettings
from leader.v1 import multi_leader_pb2
from replication.errors import OperationError
from replication.protocol import Instant, NodeId, Response
from replication.v1 import storage_pb2
from tests.support.harness.raft_cluster import MS, Cluster, Rule, get, put

NOTHING_LOST: Rule = lambda _: False  # noqa: E731


class Leaders(Cluster):
    """Leaders n1 to nN; nothing moves unless the test says so."""

    cores: dict[NodeId, Any]
    message_type = multi_leader_pb2.MultiLeaderMessage

    def __init__(self, size: int = 3, core_type: type[Any] = AsyncCore, **settings: object) -> None:
        self.skew_ns = 0  # of the wall clock of whoever acts next
        made = MultiLeaderSettings(**settings)  # type: ignore[arg-type]
        super().__init__(size, made, core_type)  # type: ignore[arg-type]
        self.run(100 * MS)  # they have heard of each other

    @property
    def now(self) -> Instant:
        return Instant(self.now_ns, self.now_ns + self.skew_ns)

    def run(self, duration_ns: int, drop: Rule = NOTHING_LOST) -> None:
        """Let time pass for everybody; what ``drop`` says is lost."""
        until_ns = self.now_ns + duration_ns
        while self.now_ns < until_ns:
            self.pass_time(5 * MS)
            for node in self.names:
                wake_ns = self.cores[node].wake_at()
                if wake_ns is not None and wake_ns <= self.now_ns:
                    self.wake(node)
            self.settle(drop)

    def write(
        self, node: NodeId, key: str, value: bytes, client: str, skew_ns: int = 0, **more: Any
    ) -> Response | OperationError:
        """Put ``value``, by a wall clock that is wrong by ``skew_ns``. Nobody else hears of it."""
        self._writes = getattr(self, "_writes", 0) + 1
        body = put(key, value, client, self._writes)
        for name, given in more.items():
            setattr(body, name, given)
        self.skew_ns = skew_ns
        number = self.submit(node, body)
        self.skew_ns = 0
        return self.replies[number]

    def read(self, node: NodeId, key: str = "k") -> list[bytes]:
        """Return the live values that ``node`` answers with."""
        result = self.replies[self.submit(node, get(key, local=True))]
        assert isinstance(result, storage_pb2.GetResponse)
        return sorted(each.value for each in result.versions if not each.tombstone)

    def everywhere(self, key: str = "k") -> list[list[bytes]]:
        """Return what each node answers."""
        return [self.read(node, key) for node in self.names]
