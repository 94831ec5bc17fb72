"""Failure detectors: fixed timeout, phi accrual and SWIM. Times are monotonic nanoseconds.

Each node decides for itself (Dynamo §4.8.3: a local notion of failure is enough).
"""

from collections import deque
from collections.abc import Iterable
from math import log
from random import Random
from typing import Final

from leaderless.dynamo.node import FailureDetector, Node
from leaderless.dynamo.settings import DetectorKind
from leaderless.dynamo.swim import ALIVE, DEAD, MemberTransition, Swim
from leaderless.v1 import dynamo_pb2
from replication.protocol import NodeId
from replication.v1 import event_pb2


class SilenceDetector:
    """Suspects a peer that has been silent for ``suspect_after_ns``, until it is heard again.

    Every node sends every other at least one message per heartbeat interval. A node that was itself
    paused or starved of CPU has received nothing, and must not conclude that the others are dead.
    So only time in which it ran counts as silence (after Lifeguard's local health, Dadgar et al.
    2018 §IV-A; Cassandra ignores the verdicts that follow a local pause).
    """

    def __init__(
        self, peers: Iterable[NodeId], heartbeat_ns: int, suspect_after_ns: int, now_ns: int
    ) -> None:
        # At the start every peer counts as just heard.
        self._last_heard_ns = dict.fromkeys(peers, now_ns)
        self._suspected: dict[NodeId, None] = {}
        self._heartbeat_ns = heartbeat_ns
        self._suspect_after_ns = suspect_after_ns
        self._last_check_ns = now_ns
        self._next_check_ns = now_ns + suspect_after_ns
        self._heartbeat_due_ns = now_ns

    def is_alive(self, peer: NodeId) -> bool:
        """Return whether ``peer`` was believed to be alive at the last ``detect_failures``."""
        return peer not in self._suspected

    def set_peers(self, peers: Iterable[NodeId], now_ns: int) -> None:
        """Replace the set of monitored peers. New peers count as last heard at ``now_ns``."""
        self._last_heard_ns = {peer: self._last_heard_ns.get(peer, now_ns) for peer in peers}
        self._suspected = {peer: None for peer in self._suspected if peer in self._last_heard_ns}

    def suspected_peers(self) -> list[NodeId]:
        return list(self._suspected)

    def record_message(self, peer: NodeId, now_ns: int) -> bool:
        """Record a message from ``peer``; return whether it was suspected until now.

        A peer that is not monitored is never suspected.
        """
        if peer not in self._last_heard_ns:
            return False
        self._last_heard_ns[peer] = now_ns
        if peer not in self._suspected:
            return False
        del self._suspected[peer]
        self._next_check_ns = min(self._next_check_ns, now_ns + self.silence_max_ns(peer))
        return True

    def silence_max_ns(self, peer: NodeId) -> int:
        """Return how many nanoseconds ``peer`` may be silent before it is suspected."""
        return self._suspect_after_ns

    def detect_failures(self, now_ns: int) -> list[tuple[NodeId, int]]:
        """Return the newly suspected peers, each with the duration of its silence."""
        # A running node is called at least once per heartbeat, since it wakes to send its own.
        paused_ns = now_ns - self._last_check_ns - self._heartbeat_ns
        self._last_check_ns = now_ns
        if paused_ns > 0:
            self._last_heard_ns = {
                peer: at_ns + paused_ns for peer, at_ns in self._last_heard_ns.items()
            }
            self._next_check_ns += paused_ns
        if now_ns < self._next_check_ns:
            return []
        suspected = []
        # Nothing can change before the peer that was heard longest ago is due.
        for peer, heard_ns in self._last_heard_ns.items():
            silence_ns = now_ns - heard_ns
            if silence_ns >= self.silence_max_ns(peer) and peer not in self._suspected:
                self._suspected[peer] = None
                suspected.append((peer, silence_ns))
        deadlines_ns = (
            at_ns + self.silence_max_ns(peer)
            for peer, at_ns in self._last_heard_ns.items()
            if peer not in self._suspected
        )
        self._next_check_ns = min(deadlines_ns, default=now_ns + self._suspect_after_ns)
        return suspected

    def heartbeat_due(self, now_ns: int) -> bool:
        """Return True if a heartbeat is due now, and schedule the next one.

        Heartbeats that were missed because this call is late are not made up for.
        """
        if now_ns < self._heartbeat_due_ns:
            return False
        self._heartbeat_due_ns = now_ns + self._heartbeat_ns
        return True

    def wake_at(self) -> int:
        """Return the time at which to call ``detect_failures`` and ``heartbeat_due`` again."""
        return min(self._heartbeat_due_ns, self._next_check_ns)


SAMPLES_MAX: Final = 1000
GAP_HEARTBEATS_MAX: Final = 10  # in heartbeats; after a longer gap the peer was down, not slow


class _HeartbeatGaps:
    """The latest gaps between heartbeats of one peer."""

    def __init__(self, first_ns: int) -> None:
        self._samples: deque[int] = deque([first_ns])
        self._sum_ns = first_ns

    def add(self, gap_ns: int) -> None:
        self._samples.append(gap_ns)
        self._sum_ns += gap_ns
        if len(self._samples) > SAMPLES_MAX:
            self._sum_ns -= self._samples.popleft()

    @property
    def mean_ns(self) -> float:
        return self._sum_ns / len(self._samples)


class PhiDetector(SilenceDetector):
    """Suspects a peer whose silence has become improbable: the phi accrual failure detector.

    (Hayashibara, Defago, Yared and Katayama, SRDS 2004.) Phi is the negative decimal logarithm of
    the probability that a living peer is silent for so long. As in Cassandra, gaps are assumed to
    be exponentially distributed, so phi = (t / mean gap) / ln 10: with a threshold of 8 a peer is
    suspected after 18.4 mean gaps.

    Under load many messages arrive between two heartbeats. A gap counts only if it is at least half
    a heartbeat interval; otherwise load would shorten the timeout.
    """

    def __init__(
        self, peers: Iterable[NodeId], heartbeat_ns: int, threshold: float, now_ns: int
    ) -> None:
        self._threshold = threshold
        self._initial_gap_ns = 2 * heartbeat_ns  # a conservative first estimate, as in Cassandra
        peers = list(peers)
        self._gaps = {peer: _HeartbeatGaps(self._initial_gap_ns) for peer in peers}
        self._last_sample_ns = dict.fromkeys(peers, now_ns)
        super().__init__(peers, heartbeat_ns, self._timeout_for_mean_gap_ns(heartbeat_ns), now_ns)

    def _timeout_for_mean_gap_ns(self, mean_ns: float) -> int:
        return round(self._threshold * log(10) * mean_ns)

    def phi(self, peer: NodeId, now_ns: int) -> float:
        """Return the suspicion level (phi) of ``peer`` for its current silence."""
        return (now_ns - self._last_heard_ns[peer]) / self._gaps[peer].mean_ns / log(10)

    def set_peers(self, peers: Iterable[NodeId], now_ns: int) -> None:
        peers = list(peers)
        super().set_peers(peers, now_ns)
        self._gaps = {
            peer: self._gaps.get(peer) or _HeartbeatGaps(self._initial_gap_ns) for peer in peers
        }
        self._last_sample_ns = {peer: self._last_sample_ns.get(peer, now_ns) for peer in peers}

    def record_message(self, peer: NodeId, now_ns: int) -> bool:
        gap_ns = now_ns - self._last_sample_ns.get(peer, now_ns)  # 0 if it is not monitored
        if gap_ns >= self._heartbeat_ns // 2:
            self._last_sample_ns[peer] = now_ns
            if gap_ns <= GAP_HEARTBEATS_MAX * self._heartbeat_ns:
                self._gaps[peer].add(gap_ns)
        return super().record_message(peer, now_ns)

    def detect_failures(self, now_ns: int) -> list[tuple[NodeId, int]]:
        suspected = super().detect_failures(now_ns)
        # Means change with every heartbeat, so check again after the next.
        self._next_check_ns = min(self._next_check_ns, now_ns + self._heartbeat_ns)
        return suspected

    def silence_max_ns(self, peer: NodeId) -> int:
        return self._timeout_for_mean_gap_ns(self._gaps[peer].mean_ns)


class SwimDetector(Swim):
    """Adapts the SWIM gossip protocol to the failure detector interface of the node.

    A suspected peer counts as alive until its time to refute the suspicion has run out. Only the
    peer's refutation, spread by gossip, clears a suspicion. An ordinary message does not.
    """

    def __init__(self, node: Node, rng: Random, now_ns: int) -> None:
        super().__init__(node.name, node.peers, node.settings, rng, now_ns, node.request_numbers)
        self._node = node
        self._newly_dead: list[tuple[NodeId, int]] = []  # since ``detect_failures`` last ran
        # The incarnations of peers that have returned, until they are heard.
        self._returned_incarnations: dict[NodeId, int] = {}
        self._lifetime_when_suspected: dict[NodeId, int | None] = {}
        self.announce_join()
        self._drain_outputs()

    def is_alive(self, peer: NodeId) -> bool:
        return self.state(peer) != DEAD

    def suspected_peers(self) -> list[NodeId]:
        return self.dead_peers()

    def record_message(self, peer: NodeId, now_ns: int) -> bool:
        """Return True if this is the first message from ``peer`` since it came back from dead.

        The refutation is reported only now, because only this message shows whether the peer was
        restarted meanwhile.
        """
        if peer not in self._returned_incarnations or peer not in self._members:
            return False
        incarnation = self._returned_incarnations.pop(peer)
        self._report_refutation(peer, incarnation, was_dead=True)
        return True

    def receive(self, now_ns: int, sender: NodeId, gossip: dynamo_pb2.Gossip) -> None:
        super().receive(now_ns, sender, gossip)
        self._drain_outputs()

    def detect_failures(self, now_ns: int) -> list[tuple[NodeId, int]]:
        """Return the peers declared dead since the last call, by this node or by others.

        Each peer comes with the time in ns that it had spent in its previous state.
        """
        if now_ns >= self.wake_at():
            self.tick(now_ns)
            self._drain_outputs()
        died, self._newly_dead = self._newly_dead, []
        return died

    def heartbeat_due(self, now_ns: int) -> bool:
        """Always return False, because SWIM sends probes instead of heartbeats."""
        return False

    def _drain_outputs(self) -> None:
        previous: dynamo_pb2.Gossip | None = None
        for peer, gossip in self.outgoing:
            if gossip is not previous:  # the large join message is wrapped once for all its peers
                previous, message = gossip, dynamo_pb2.DynamoMessage(gossip=gossip)
            self._node.outbox.send(peer, message)
        self.outgoing = []
        for transition in self.transitions:
            self._report_transition(transition)
        self.transitions = []
        for peer, incarnation in self.learned_incarnations:
            self._node.emit_event(event_pb2.IncarnationLearned(peer=peer, incarnation=incarnation))
        self.learned_incarnations = []

    def _report_transition(self, transition: MemberTransition) -> None:
        peer, incarnation = transition.node, transition.incarnation
        if transition.state == DEAD:
            self._returned_incarnations.pop(peer, None)
            self._lifetime_when_suspected.setdefault(peer, self._node.peer_lifetime_ids.get(peer))
            self._newly_dead.append((peer, transition.previous_duration_ns))
        elif transition.previous_state == DEAD:
            self._returned_incarnations[peer] = incarnation
        elif transition.state == ALIVE:
            self._report_refutation(peer, incarnation, was_dead=False)
        elif transition.previous_state == ALIVE:
            self._lifetime_when_suspected[peer] = self._node.peer_lifetime_ids.get(peer)
            raised = event_pb2.SuspicionRaised(
                peer=peer, incarnation=incarnation, by=transition.suspected_by
            )
            self._node.emit_event(raised)

    def _report_refutation(self, peer: NodeId, incarnation: int, *, was_dead: bool) -> None:
        lifetime = self._lifetime_when_suspected.pop(peer, None)
        same_life = lifetime == self._node.peer_lifetime_ids.get(peer)
        if same_life:
            self._node.counters["false_suspicions"] += 1
        refuted = event_pb2.SuspicionRefuted(
            peer=peer, incarnation=incarnation, was_dead=was_dead, same_life=same_life
        )
        self._node.emit_event(refuted)


def make_detector(node: Node, rng: Random, now_ns: int) -> FailureDetector:
    settings, heartbeat_ns = node.settings, node.settings.heartbeat_ns
    match settings.detector:
        case DetectorKind.SWIM:
            return SwimDetector(node, Random(rng.getrandbits(64)), now_ns)
        case DetectorKind.PHI:
            return PhiDetector(node.peers, heartbeat_ns, settings.phi_threshold, now_ns)
        case DetectorKind.SILENCE:
            return SilenceDetector(node.peers, heartbeat_ns, settings.suspect_after_ns, now_ns)
