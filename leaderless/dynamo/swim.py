"""SWIM gossip-based failure detection, with the refinements of Lifeguard.

Das, Gupta and Motivala, "SWIM: Scalable Weakly-consistent Infection-style Process Group Membership
Protocol" (DSN 2002); Dadgar, Phillips and Currey, "Lifeguard: Local Health Awareness for More
Accurate Failure Detection" (DSN-W 2018). Timeouts and limits are those of hashicorp/memberlist.

In every interval a node probes one other, in an order that is shuffled after each full pass (SWIM
§4.3). If it does not answer, some others are asked to probe it, and if that fails too it is
suspected. Suspicions spread as gossip. A suspected node that hears of it refutes it with a higher
incarnation (§4.2); otherwise it is declared dead after a timeout. Updates are piggybacked on every
SWIM message, and each is repeated until all nodes probably have it. Periodically two nodes exchange
their full state (push-pull).
"""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache
from math import ceil, log, log10
from random import Random
from typing import Final, TypeAlias

from leaderless.dynamo.settings import DynamoSettings
from leaderless.v1 import dynamo_pb2
from replication.protocol import NodeId

HEALTH_MAX: Final = 7
RETRANSMIT_MULTIPLIER: Final = 4
SUSPICION_MAX_MULTIPLIER: Final = 6


def suspicion_timeout_ns(settings: DynamoSettings, members: int, confirmations: int) -> int:
    """Return how long a suspected node has to refute the suspicion (Lifeguard §IV-B).

    The timeout shrinks with ``confirmations``, the number of further nodes that suspect it.
    """
    shortest = settings.suspicion_multiplier * max(1.0, log10(members)) * settings.probe_ns
    expected = settings.suspicion_multiplier - 2
    if not 1 <= expected <= members - 2:
        return round(shortest)  # no confirmation is expected, or too few nodes could give one
    longest = SUSPICION_MAX_MULTIPLIER * shortest
    fraction = log(confirmations + 1) / log(expected + 1)
    return round(max(shortest, longest - fraction * (longest - shortest)))


def gossip_repeat_count(members: int) -> int:
    """Return how often a gossip update is repeated (SWIM §4.1: a multiple of log n)."""
    return RETRANSMIT_MULTIPLIER * ceil(log10(members + 1))


ALIVE: Final = dynamo_pb2.MEMBER_STATE_ALIVE
SUSPECT: Final = dynamo_pb2.MEMBER_STATE_SUSPECT
DEAD: Final = dynamo_pb2.MEMBER_STATE_DEAD
State: TypeAlias = dynamo_pb2.MemberState.ValueType

NEVER_NS: Final = 1 << 63
# The nodes of a large cluster gossip nearly the same updates.
UPDATE_CACHE_SIZE: Final = 4_096
GOSSIP_FANOUT: Final = 3
UPDATES_PER_MESSAGE: Final = 30  # memberlist fills a packet of 1,400 bytes
# With more peers than this, a node contacts only a few at startup, and gossips.
ANNOUNCE_TO_ALL_MAX: Final = 50
ANNOUNCE_SEED_COUNT: Final = 3  # memberlist joins by a few given seeds


@dataclass(frozen=True, slots=True)
class MemberTransition:
    """A change of a peer's SWIM state (alive, suspect or dead), as seen by this node."""

    node: NodeId
    state: State
    previous_state: State
    incarnation: int
    suspected_by: NodeId  # the node that suspects, else empty
    previous_duration_ns: int  # time spent in the state ``previous_state``


@dataclass(slots=True)
class _Member:
    """This node's SWIM state for one peer. Peers without any update yet share one instance."""

    state: State
    incarnation: int
    since_ns: int
    suspecters: dict[NodeId, None]
    deadline_ns: int = 0  # of a suspicion


@dataclass(slots=True)
class _Probe:
    target: NodeId
    number: int
    indirect_ns: int  # when to ask others
    end_ns: int
    indirect_count: int = 0  # number of nodes asked to probe indirectly
    nacks: int = 0
    acked: bool = False


@dataclass(slots=True)
class _IndirectProbe:
    """A probe on behalf of another node."""

    requester: NodeId
    number: int
    target: NodeId
    nack_ns: int


class Swim:
    """One node's SWIM state machine. Times are monotonic nanoseconds.

    The caller empties ``outgoing``, ``transitions`` and ``learned_incarnations``.
    """

    def __init__(
        self,
        name: NodeId,
        peers: list[NodeId],
        settings: DynamoSettings,
        rng: Random,
        now_ns: int,
        numbers: Iterator[int],
    ) -> None:
        self.name = name
        self.incarnation = 0
        self.local_health_score = 0  # Lifeguard's local health; 0: healthy, more: longer timeouts
        self.outgoing: list[tuple[NodeId, dynamo_pb2.Gossip]] = []
        self.transitions: list[MemberTransition] = []
        # The incarnations that were begun here or heard of.
        self.learned_incarnations: list[tuple[NodeId, int]] = []
        self._settings = settings
        self._rng = rng
        self._members = dict.fromkeys(peers, _Member(ALIVE, 0, now_ns, {}))
        self._suspects: dict[NodeId, None] = {}
        # The earliest deadline of a suspicion; None if it must be recomputed.
        self._earliest_deadline_ns: int | None = NEVER_NS
        self._dead: dict[NodeId, None] = {}
        self._gossip_queue: dict[NodeId, tuple[dynamo_pb2.MemberUpdate, int]] = {}
        self._probe_order: list[NodeId] = []
        self._probe: _Probe | None = None
        self._indirect_probes: dict[int, _IndirectProbe] = {}
        self._numbers = numbers
        self._probe_due_ns = now_ns + rng.randrange(settings.probe_ns)
        self._gossip_due_ns = now_ns
        self._push_pull_due_ns = now_ns + rng.randrange(settings.push_pull_ns)
        self._last_tick_ns = now_ns
        self._due_ns: int | None = None  # cached for ``wake_at``; None: recompute

    # Member states.

    def state(self, peer: NodeId) -> State:
        """Return the state of ``peer`` in this node's view; an unknown one counts as alive."""
        member = self._members.get(peer)
        return ALIVE if member is None else member.state

    def dead_peers(self) -> list[NodeId]:
        return [peer for peer in self._members if peer in self._dead] if self._dead else []

    def set_peers(self, peers: list[NodeId], now_ns: int) -> None:
        """Replace the set of peers: forget the removed ones, and treat new ones as alive."""
        self._due_ns = None
        joined = _Member(ALIVE, 0, now_ns, {})
        self._members = {peer: self._members.get(peer, joined) for peer in peers}
        self._suspects = {peer: None for peer in self._suspects if peer in self._members}
        self._dead = {peer: None for peer in self._dead if peer in self._members}
        self._gossip_queue = {
            node: entry for node, entry in self._gossip_queue.items() if node in self._members
        } | ({self.name: self._gossip_queue[self.name]} if self.name in self._gossip_queue else {})
        self._probe_order = [peer for peer in self._probe_order if peer in self._members]
        if self._probe is not None and self._probe.target not in self._members:
            self._probe = None
        for peer in self._suspects:
            self._set_deadline(self._members[peer])
        self._earliest_deadline_ns = None

    # Time.

    def tick(self, now_ns: int) -> None:
        self._due_ns = None
        late_ns = now_ns - self._last_tick_ns
        self._last_tick_ns = now_ns
        if late_ns > 2 * self._scale_timeout_by_local_health(self._settings.probe_ns):
            self._extend_timeouts_after_own_pause(late_ns)
        self._end_probe(now_ns)
        if now_ns >= self._probe_due_ns:
            interval_ns = self._scale_timeout_by_local_health(self._settings.probe_ns)
            self._probe_due_ns = now_ns + interval_ns
            self._begin_probe(now_ns)
        for number, relay in list(self._indirect_probes.items()):
            if now_ns >= relay.nack_ns:
                del self._indirect_probes[number]
                self._send(relay.requester, dynamo_pb2.Gossip(nack=relay.number))
        self._declare_expired_suspects_dead(now_ns)
        if self._gossip_queue and self._settings.gossip_ns and now_ns >= self._gossip_due_ns:
            self._gossip_due_ns = now_ns + self._settings.gossip_ns
            for peer in self._sample_live_peers(GOSSIP_FANOUT, ()):
                self._send(peer, dynamo_pb2.Gossip())
        if now_ns >= self._push_pull_due_ns:
            self._push_pull_due_ns = now_ns + self._settings.push_pull_ns
            self.push_pull()

    def wake_at(self) -> int:
        if self._due_ns is None:  # cached: called several times per turn of the node
            self._due_ns = self._compute_next_wake_ns()
        return self._due_ns

    def _compute_next_wake_ns(self) -> int:
        due_ns, probe = min(self._probe_due_ns, self._push_pull_due_ns), self._probe
        if probe is not None and not probe.acked:
            due_ns = min(
                due_ns, probe.end_ns if probe.indirect_count else probe.indirect_ns, probe.end_ns
            )
        if self._gossip_queue and self._settings.gossip_ns and self._gossip_due_ns < due_ns:
            due_ns = self._gossip_due_ns
        for relay in self._indirect_probes.values():
            due_ns = min(due_ns, relay.nack_ns)
        return min(due_ns, self._earliest_suspicion_deadline_ns())

    def push_pull(self) -> None:
        """Exchange the full membership state with a random live peer, and sometimes a dead one.

        Otherwise two halves of a cluster that have declared each other dead would never meet again
        (Cassandra gossips to an unreachable node with the same probability).
        """
        alive = self._sample_live_peers(1, ())
        dead = self.dead_peers()
        if dead and self._rng.random() < len(dead) / (len(self._members) - len(dead) + 1):
            alive.append(self._rng.choice(dead))
        self.outgoing += [(peer, self._full_state_message(push=True)) for peer in alive]

    def announce_join(self) -> None:
        """Announce this new node to all peers, or to some if there are very many."""
        peers = list(self._members)
        if len(peers) > ANNOUNCE_TO_ALL_MAX:
            peers = self._rng.sample(peers, ANNOUNCE_SEED_COUNT)
        everything = self._full_state_message(push=True)
        self.outgoing += [(peer, everything) for peer in peers]

    def _scale_timeout_by_local_health(self, duration_ns: int) -> int:
        # Lifeguard §IV-A: a slow node must not be quick to suspect others.
        return duration_ns * (1 + self.local_health_score)

    def _adjust_health(self, points: int) -> None:
        if self._settings.local_health:
            self.local_health_score = min(HEALTH_MAX, max(0, self.local_health_score + points))

    def _extend_timeouts_after_own_pause(self, late_ns: int) -> None:
        # This node was paused and has received nothing: that must not count against others.
        self._probe = None
        self._adjust_health(1)
        for peer in self._suspects:
            self._members[peer].since_ns += late_ns
            self._set_deadline(self._members[peer])

    def _begin_probe(self, now_ns: int) -> None:
        target = self._next_target()
        if target is None:
            return
        number = next(self._numbers)
        timeout_ns = self._scale_timeout_by_local_health(self._settings.probe_timeout_ns)
        self._probe = _Probe(target, number, now_ns + timeout_ns, self._probe_due_ns)
        self._send(target, dynamo_pb2.Gossip(ping=number))

    def _next_target(self) -> NodeId | None:
        for _ in range(2):
            while self._probe_order:
                target = self._probe_order.pop()
                if self._members[target].state != DEAD:
                    return target
            self._probe_order = [
                peer for peer in self._members if self._members[peer].state != DEAD
            ]
            self._rng.shuffle(self._probe_order)
        return None

    def _end_probe(self, now_ns: int) -> None:
        probe = self._probe
        if probe is None or probe.acked:
            return
        if now_ns >= probe.end_ns:
            self._probe = None
            # A missing nack from an indirect probe suggests that the fault is this node's.
            missing = probe.indirect_count - probe.nacks
            self._adjust_health(missing if probe.indirect_count else 1)
            member = self._members[probe.target]
            if member.state != DEAD:
                self._apply_suspicion(now_ns, probe.target, member.incarnation, self.name)
        elif now_ns >= probe.indirect_ns and not probe.indirect_count:
            others = self._sample_live_peers(self._settings.indirect_probes, (probe.target,))
            probe.indirect_count = len(others)
            probe.indirect_ns = probe.end_ns
            for other in others:
                self._send(other, dynamo_pb2.Gossip(ping=probe.number, ping_target=probe.target))

    def _set_deadline(self, member: _Member) -> None:
        """Recompute when the suspected ``member`` will be declared dead.

        Call this after every change of the suspicion. The deadline is cached, because a large
        cluster always has a suspect and the deadline is read after every batch of inputs.
        """
        # The first suspecter is not a confirmation.
        confirmations, members = len(member.suspecters) - 1, len(self._members) + 1
        lasts_ns = suspicion_timeout_ns(self._settings, members, confirmations)
        member.deadline_ns = member.since_ns + lasts_ns
        self._earliest_deadline_ns = None

    def _earliest_suspicion_deadline_ns(self) -> int:
        if self._earliest_deadline_ns is None:
            deadlines = (self._members[peer].deadline_ns for peer in self._suspects)
            self._earliest_deadline_ns = min(deadlines, default=NEVER_NS)
        return self._earliest_deadline_ns

    def _declare_expired_suspects_dead(self, now_ns: int) -> None:
        if now_ns < self._earliest_suspicion_deadline_ns():
            return
        due = [peer for peer in self._suspects if now_ns >= self._members[peer].deadline_ns]
        if len(due) > 1:
            due = [peer for peer in self._members if peer in due]
        for peer in due:
            self._set_member_state(now_ns, peer, DEAD, self._members[peer].incarnation, "")

    # Messages.

    def receive(self, now_ns: int, sender: NodeId, gossip: dynamo_pb2.Gossip) -> None:
        if sender not in self._members:
            return
        self._due_ns = None
        members = self._members
        for update in gossip.updates:
            member = members.get(update.node)
            # Fast path: most updates only repeat that a node is alive.
            if member is None or update.state != ALIVE or update.incarnation > member.incarnation:
                self._apply_update(now_ns, update)
        if gossip.push:
            self.outgoing.append((sender, self._full_state_message(push=False)))
        if gossip.ping_target:
            self._start_indirect_probe(now_ns, sender, gossip)
        elif gossip.ping:
            self._send(sender, dynamo_pb2.Gossip(ack=gossip.ping))
        elif self._members[sender].state != ALIVE and not gossip.updates:
            self._send(sender, dynamo_pb2.Gossip())  # notifies it that it is suspected
        if gossip.ack:
            self._on_ack(sender, gossip.ack)
        if gossip.nack and self._probe is not None and gossip.nack == self._probe.number:
            self._probe.nacks += 1

    def _start_indirect_probe(
        self, now_ns: int, requester: NodeId, gossip: dynamo_pb2.Gossip
    ) -> None:
        target = gossip.ping_target
        if target not in self._members:
            return
        number = next(self._numbers)
        nack_ns = now_ns + self._settings.probe_timeout_ns * 4 // 5
        self._indirect_probes[number] = _IndirectProbe(requester, gossip.ping, target, nack_ns)
        self._send(target, dynamo_pb2.Gossip(ping=number))

    def _on_ack(self, sender: NodeId, number: int) -> None:
        relay = self._indirect_probes.pop(number, None)
        if relay is not None:
            self._send(relay.requester, dynamo_pb2.Gossip(ack=relay.number))
        elif self._probe is not None and number == self._probe.number and not self._probe.acked:
            self._probe.acked = True
            self._adjust_health(-1)

    def _apply_update(self, now_ns: int, update: dynamo_pb2.MemberUpdate) -> None:
        """Apply gossip about a member if it overrides the member's known state (SWIM §4.2)."""
        if update.node == self.name:
            if update.state != ALIVE and update.incarnation >= self.incarnation:
                self._refute_suspicion(update.incarnation)
            return
        member = self._members.get(update.node)
        if member is None:
            return
        match update.state:
            case dynamo_pb2.MEMBER_STATE_ALIVE if update.incarnation > member.incarnation:
                self._set_member_state(now_ns, update.node, ALIVE, update.incarnation, "")
            case dynamo_pb2.MEMBER_STATE_SUSPECT if update.incarnation >= member.incarnation:
                self._apply_suspicion(now_ns, update.node, update.incarnation, update.by)
            case dynamo_pb2.MEMBER_STATE_DEAD if (
                member.state != DEAD and update.incarnation >= member.incarnation
            ):
                self._set_member_state(now_ns, update.node, DEAD, update.incarnation, "")

    def _apply_suspicion(self, now_ns: int, node: NodeId, incarnation: int, by: NodeId) -> None:
        member = self._members[node]
        if member.state == DEAD and incarnation <= member.incarnation:
            return
        if member.state == SUSPECT and incarnation == member.incarnation:
            # Another suspecter shortens the timeout and is passed on, up to a limit.
            enough = self._settings.suspicion_multiplier - 2
            if by in member.suspecters or len(member.suspecters) > enough:
                return
            member.suspecters[by] = None
            self._set_deadline(member)
            self._enqueue_gossip(node, SUSPECT, incarnation, by)
            return
        self._set_member_state(now_ns, node, SUSPECT, incarnation, by)

    def _set_member_state(
        self, now_ns: int, node: NodeId, state: State, incarnation: int, by: NodeId
    ) -> None:
        before, since_ns = self._members[node].state, self._members[node].since_ns
        suspecters = {by: None} if state == SUSPECT else {}
        member = self._members[node] = _Member(before, incarnation, since_ns, suspecters)
        if state == ALIVE:
            self.learned_incarnations.append((node, incarnation))
        self._enqueue_gossip(node, state, incarnation, by)
        if state == before == ALIVE:
            return  # only the incarnation is new
        for peers, kind in ((self._suspects, SUSPECT), (self._dead, DEAD)):
            if state == kind:
                peers[node] = None
            else:
                peers.pop(node, None)
        member.state, member.since_ns = state, now_ns
        if state == SUSPECT:
            self._set_deadline(member)
        self._earliest_deadline_ns = None
        self.transitions.append(
            MemberTransition(node, state, before, incarnation, by, now_ns - since_ns)
        )

    def _refute_suspicion(self, incarnation: int) -> None:
        self.incarnation = incarnation + 1
        self._adjust_health(1)  # Lifeguard §IV-A: others do not hear this node in time
        self.learned_incarnations.append((self.name, self.incarnation))
        self._enqueue_gossip(self.name, ALIVE, self.incarnation, "")

    # Sending.

    def _enqueue_gossip(self, node: NodeId, state: State, incarnation: int, by: NodeId) -> None:
        update = dynamo_pb2.MemberUpdate(node=node, state=state, incarnation=incarnation, by=by)
        self._gossip_queue[node] = update, gossip_repeat_count(len(self._members) + 1)

    def _send(self, peer: NodeId, message: dynamo_pb2.Gossip) -> None:
        """Queue ``message`` for ``peer``, with as many gossip updates attached as fit.

        The updates that were sent least often go first (SWIM §4.1).
        """
        member = self._members.get(peer)
        if member is not None and member.state != ALIVE:
            # Lifeguard §IV-C: a suspected node hears it first, so that it can refute it soon.
            by = next(iter(member.suspecters), "")
            message.updates.add(
                node=peer, state=member.state, incarnation=member.incarnation, by=by
            )
        fresh = sorted(self._gossip_queue, key=lambda node: -self._gossip_queue[node][1])
        for node in fresh[:UPDATES_PER_MESSAGE]:
            update, left = self._gossip_queue[node]
            message.updates.append(update)
            if left > 1:
                self._gossip_queue[node] = update, left - 1
            else:
                del self._gossip_queue[node]
        self.outgoing.append((peer, message))

    def _full_state_message(self, *, push: bool) -> dynamo_pb2.Gossip:
        updates = [_encode_update(self.name, ALIVE, self.incarnation, "")]
        for peer, member in self._members.items():
            by = next(iter(member.suspecters), "")
            updates.append(_encode_update(peer, member.state, member.incarnation, by))
        message = dynamo_pb2.Gossip.FromString(b"".join(updates))
        message.push = push
        return message

    def _sample_live_peers(self, count: int, excluded: tuple[NodeId, ...]) -> list[NodeId]:
        candidates = [
            peer
            for peer, member in self._members.items()
            if member.state != DEAD and peer not in excluded
        ]
        return self._rng.sample(candidates, min(count, len(candidates)))


@lru_cache(maxsize=UPDATE_CACHE_SIZE)
def _encode_update(node: NodeId, state: State, incarnation: int, by: NodeId) -> bytes:
    """Return a serialized ``Gossip`` message with one member update.

    Several results can be concatenated and parsed as one message with all their updates.
    """
    update = dynamo_pb2.MemberUpdate(node=node, state=state, incarnation=incarnation, by=by)
    return dynamo_pb2.Gossip(updates=[update]).SerializeToString()
