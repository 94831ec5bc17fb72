"""Fetches the commits that a replica has missed, from a peer whose heartbeat shows them."""

from leaderless.epaxos import acceptor
from leaderless.epaxos.instances import COMMITTED
from leaderless.epaxos.replica import Backoff, Replica
from leaderless.v1 import epaxos_pb2
from leaderless.v1.epaxos_pb2 import EPaxosMessage


class CatchUp:
    """Both ends of the exchange. A replica has one request outstanding at a time."""

    def __init__(self, replica: Replica) -> None:
        self._replica = replica
        self._outstanding: Backoff | None = None

    def fetch_from(self, source: int) -> None:
        """Ask ``source`` for the instances that it has committed and this replica has not."""
        replica = self._replica
        peer = replica.peers.by_index[source]
        missing = [
            instance_id
            for coordinator, last in enumerate(peer.committed)
            for instance_id in replica.log.committed.missing(
                coordinator, last, replica.settings.fetched_instances_max
            )
        ]
        if not missing or not replica.peers.answers_fetches(source):
            return
        if self._outstanding is None:
            self._outstanding = replica.start_backoff()
        elif not self._outstanding.expired(replica.now_ns):
            return
        request = epaxos_pb2.FetchCommits(instances=missing)
        replica.send([source], EPaxosMessage(fetch_commits=request))

    def on_fetch(self, sender: int, request: epaxos_pb2.FetchCommits) -> None:
        """Send about ``chunk_bytes`` of the commits, or report that one of them is truncated."""
        replica = self._replica
        answer, size = epaxos_pb2.FetchedCommits(), 0
        for instance_id in request.instances:
            instance = replica.log.instances.get(instance_id)
            if instance is None and instance_id in replica.machine.executed:
                truncated = epaxos_pb2.Truncated(instance=instance_id)
                replica.send([sender], EPaxosMessage(truncated=truncated))
                return
            if instance and instance.phase == COMMITTED and size < replica.settings.chunk_bytes:
                answer.commits.append(instance.as_commit())
                size += answer.commits[-1].ByteSize()
        replica.send([sender], EPaxosMessage(fetched_commits=answer))

    def on_fetched(self, sender: int, answer: epaxos_pb2.FetchedCommits) -> None:
        """Learn the commits, and ask for more unless the answer was a duplicate."""
        news = [c for c in answer.commits if c.instance not in self._replica.log.committed]
        for commit in news:
            acceptor.on_commit(self._replica, commit)
        self._outstanding = None
        if news:
            self.fetch_from(sender)

    def on_state_merged(self) -> None:
        self._outstanding = None
