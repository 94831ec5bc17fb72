"""Fetches the commits that a replica has missed, from a peer whose heartbeat shows them.

A few commits take one request. For a large backlog the peer answers only with their size, and the
replica fetches them with a window of requests. It asks again for those whose answer a later one
has overtaken. So that the last request has a later one too, an empty one follows each heartbeat.
"""

from collections import defaultdict, deque
from dataclasses import dataclass, field
from itertools import count, zip_longest
from typing import Final

from leaderless.epaxos import acceptor
from leaderless.epaxos.instances import COMMITTED, InstanceId
from leaderless.epaxos.replica import Backoff, Replica
from leaderless.v1 import epaxos_pb2
from leaderless.v1.epaxos_pb2 import EPaxosMessage
from replication.node.flow_control import SendWindow

REQUESTS_PER_PASS: Final = 64  # of ``fetched_instances_max`` instances per coordinator


@dataclass(slots=True)
class _Backlog:
    source: int
    commit_bytes: int  # the mean in the latest answer
    unrequested: deque[InstanceId]
    requests: dict[int, list[InstanceId]] = field(default_factory=dict)  # unanswered, by number


class CatchUp:
    """Both ends of the exchange. A replica fetches from one peer at a time."""

    def __init__(self, replica: Replica) -> None:
        self._replica = replica
        self._outstanding: Backoff | None = None
        self._backlog: _Backlog | None = None
        self._windows: defaultdict[int, SendWindow] = defaultdict(replica.create_window)
        self._numbers = count(1)
        self._snapshot_source: int | None = None

    def fetch_after_snapshot(self, source: int) -> None:
        """Fetch only from ``source`` until it has no more: no other peer has kept what follows."""
        self._snapshot_source = source
        self.fetch_from(source)

    def _choose_source(self, offered: int) -> int:
        source = self._snapshot_source
        if source is None:
            return offered
        if self._replica.peers.answers_fetches(source) and any(self._missing(source, 1)):
            return source
        self._snapshot_source = None
        return offered

    def fetch_from(self, source: int) -> None:
        """Ask ``source`` for the instances that it has committed and this replica has not."""
        replica = self._replica
        if self._backlog and not self._windows[self._backlog.source].expire(replica.now_ns):
            if source == self._backlog.source:
                self._request_instances(self._backlog, [], 1)
            return
        self._backlog = None
        source = self._choose_source(source)
        by_coordinator = self._missing(source, replica.settings.fetched_instances_max)
        missing = [instance_id for instances in by_coordinator for instance_id in instances]
        if not missing or not replica.peers.answers_fetches(source):
            return
        if self._outstanding is None:
            self._outstanding = replica.start_backoff()
        elif not self._outstanding.expired(replica.now_ns):
            return
        self._send_request(source, epaxos_pb2.FetchCommits(instances=missing))

    def _send_request(self, source: int, request: epaxos_pb2.FetchCommits) -> None:
        """Send ``request``, without asking again for large batches whose commit was missed."""
        replica = self._replica
        for instance_id in request.instances:
            instance = replica.log.instances.get(instance_id)
            if (
                instance
                and instance.batch
                and len(instance.batch.data) > replica.settings.refetched_bytes_max
            ):
                request.without_batch.append(instance_id)
        replica.send([source], EPaxosMessage(fetch_commits=request))

    def _missing(self, source: int, count_max: int) -> list[list[InstanceId]]:
        """Return the first instances of each coordinator that only ``source`` has committed."""
        own, theirs = self._replica.log.committed, self._replica.peers.by_index[source].committed
        return [own.missing(index, last, count_max) for index, last in enumerate(theirs)]

    def on_fetch(self, sender: int, request: epaxos_pb2.FetchCommits) -> None:
        """Send about ``chunk_bytes`` of the commits, or report that one of them is truncated."""
        replica = self._replica
        answer, size = epaxos_pb2.FetchedCommits(number=request.number), 0
        known = set(request.without_batch)
        size_max = min(
            replica.settings.chunk_bytes, request.bytes_max or replica.settings.backlog_bytes
        )
        for instance_id in request.instances:
            instance = replica.log.instances.get(instance_id)
            if instance is None and instance_id in replica.machine.executed:
                truncated = epaxos_pb2.Truncated(instance=instance_id)
                replica.send([sender], EPaxosMessage(truncated=truncated))
                return
            if instance and instance.phase == COMMITTED and size < size_max:
                answer.commits.append(instance.as_commit(with_batch=instance_id not in known))
                size += answer.commits[-1].ByteSize()
        if not request.number and size >= replica.settings.backlog_bytes:
            answer = epaxos_pb2.FetchedCommits(commit_bytes=size // len(answer.commits))
        replica.send([sender], EPaxosMessage(fetched_commits=answer))

    def on_fetched(self, sender: int, answer: epaxos_pb2.FetchedCommits) -> None:
        """Learn the commits, and ask for more unless the answer was a duplicate."""
        news = [c for c in answer.commits if c.instance not in self._replica.log.committed]
        for commit in news:
            acceptor.on_commit(self._replica, commit)
        self._outstanding = None
        if self._backlog is not None:
            if sender == self._backlog.source and answer.number in self._backlog.requests:
                self._continue_backlog(self._backlog, answer)
        elif answer.commit_bytes:
            self._begin_backlog(sender, answer.commit_bytes)
        elif news:
            self.fetch_from(sender)

    def _begin_backlog(self, source: int, commit_bytes: int) -> None:
        count_max = REQUESTS_PER_PASS * self._replica.settings.fetched_instances_max
        # The coordinators take turns, because their instances depend on each other.
        rows = zip_longest(*self._missing(source, count_max))
        missing = deque(instance for row in rows for instance in row if instance is not None)
        self._backlog = _Backlog(source, commit_bytes, missing)
        self._windows[source].restart()
        self._request_backlog(self._backlog)

    def _continue_backlog(self, backlog: _Backlog, answer: epaxos_pb2.FetchedCommits) -> None:
        now_ns, window = self._replica.now_ns, self._windows[backlog.source]
        window.on_answered(now_ns, answer.number)
        requested = backlog.requests.pop(answer.number)
        if answer.commits:
            backlog.commit_bytes = answer.ByteSize() // len(answer.commits)
            backlog.unrequested.extendleft(reversed(requested[len(answer.commits) :]))
        for number in reversed(window.drop_lost(now_ns)):
            backlog.unrequested.extendleft(reversed(backlog.requests.pop(number)))
        self._request_backlog(backlog)

    def _request_backlog(self, backlog: _Backlog) -> None:
        replica, window = self._replica, self._windows[backlog.source]
        while backlog.unrequested and window.has_room:
            bytes_max = min(replica.settings.chunk_bytes, window.message_bytes)
            wanted = min(max(1, bytes_max // backlog.commit_bytes), len(backlog.unrequested))
            instances = [backlog.unrequested.popleft() for _ in range(wanted)]
            instances = [each for each in instances if each not in replica.log.committed]
            if instances:
                self._request_instances(backlog, instances, bytes_max)
        if not window.inflight_bytes:
            # The link may have changed by the next backlog.
            del self._windows[backlog.source]
            self._backlog = None

    def _request_instances(
        self, backlog: _Backlog, instances: list[InstanceId], bytes_max: int
    ) -> None:
        number = next(self._numbers)
        backlog.requests[number] = instances
        size = len(instances) * backlog.commit_bytes
        self._windows[backlog.source].on_sent(self._replica.now_ns, number, size)
        fetch = epaxos_pb2.FetchCommits(instances=instances, number=number, bytes_max=bytes_max)
        self._send_request(backlog.source, fetch)

    def on_state_merged(self) -> None:
        self._outstanding = self._backlog = None
