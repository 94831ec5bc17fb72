"""Flow control for a bulk transfer to one peer: a send window and a retransmission timer.

The window is the link's bandwidth-delay product plus a short queue. So the link stays busy, and a
heartbeat waits only briefly behind the transfer. As in BBR, bandwidth and delay are estimated from
the acknowledgements, because a link queues for long before it drops anything. For the same
reason, a lost or overtaken message does not narrow the window. Only that message is resent, as with
TCP's selective acknowledgements (RFC 2018) and RACK (RFC 8985).

Small amounts of data are sent at once, and without a later answer a message is resent after a
timeout that backs off. Flow control applies to:

- Raft and primary-backup: snapshots, and the backlog of a follower that lags by over half a second.
- Asynchronous multi-leader and EPaxos: snapshots, and a backlog of over 32 KiB. A receiver gets its
  data from one peer at a time, so that nothing arrives twice.
- Dynamo: over 64 KiB of hints or partitions, and over 8 KiB of repaired versions. Its transfers aim
  for a round trip of at most three quarters of ``write_timeout``, because a write that times out
  behind them leaves another hint. A small transfer of partitions repeats a request after
  ``retransmit``, or twice the last response time.
"""

from dataclasses import dataclass

from replication.protocol import MILLISECOND_NS

_SECOND_NS = 1000 * MILLISECOND_NS

QUEUE_NS = 100 * MILLISECOND_NS  # the queueing delay that a transfer aims for
MESSAGE_NS = 25 * MILLISECOND_NS  # how long one message should occupy the link
INITIAL_MESSAGE_BYTES = 32 * 1024
WINDOW_BYTES_MAX = 8 * 1024 * 1024
MESSAGE_BYTES_MIN = 4 * 1024
MESSAGE_BYTES_MAX = 1024 * 1024
# An overtaken message may still arrive for a quarter of a round trip, and at least for this long.
REORDER_NS_MIN = 20 * MILLISECOND_NS
# The timer assumes this bandwidth until one is measured.
SLOW_BYTES_PER_S = 128_000
BACKOFF_FACTOR_MAX = 8
# After this many round trips with a queue, the window closes once to measure the delay without it.
BASE_LIFETIME_ROUND_TRIPS = 30
# Transfers that share a link take each other's queue for its delay. This bounds that queue.
ROUND_TRIP_NS_MAX = 900 * MILLISECOND_NS
# Until the link is full, the window covers another round trip, up to this long. So it grows
# quickly also if jitter hides the spacing of the acknowledgements.
STARTUP_NS_MAX = 200 * MILLISECOND_NS
# After so long without a transfer, the link may have changed.
IDLE_NS = 2 * _SECOND_NS


@dataclass(slots=True)
class _Message:
    size: int
    sent_ns: int
    bytes_ahead: int  # in flight when it was sent
    burst_bytes: int  # sent at the same instant, up to and including this message
    is_retransmission: bool
    round: int
    has_arrived: bool = False  # before an earlier message
    overtaken_ns: int | None = None  # when the peer first answered something that was sent later


class SendWindow:
    """The messages in flight to one peer, and what their acknowledgements say about the link.

    The caller identifies each message by an ascending position, such as a chunk's number or a
    batch's last index. It sends while ``has_room``, and resends what ``take_lost`` returns. If the
    timer expires, it resends all that is not acknowledged. A receiver that pulls can count its
    requests as messages of the response's size.
    """

    def __init__(
        self,
        timeout_min_ns: int,
        bytes_max: int = WINDOW_BYTES_MAX,
        *,
        initial_message_bytes: int = INITIAL_MESSAGE_BYTES,
        round_trip_max_ns: int = ROUND_TRIP_NS_MAX,
        is_pulled: bool = False,
    ) -> None:
        """The window aims for no longer round trip than ``round_trip_max_ns``, queue included."""
        # Requests that swap places have responses that swap places in the link's whole queue.
        self._overtaking_ns_min = REORDER_NS_MIN if is_pulled else 0
        self._round_trip_max_ns = round_trip_max_ns
        self.window_bytes_min = initial_message_bytes // 2
        self._message_bytes_min = min(MESSAGE_BYTES_MIN, initial_message_bytes // 8)
        self._timeout_min_ns = timeout_min_ns
        self._bytes_max = bytes_max
        self._inflight: dict[int, _Message] = {}
        self.inflight_bytes = 0
        self.unacknowledged_bytes = 0  # also of messages that wait at the peer for an earlier one
        self._highest_position = -1
        self._bytes_per_s = 0  # 0: not measured yet
        self._delivered_bytes_per_s = 0  # the highest so far, which only matters at the start
        self._has_filled_link = False
        # The round trip without a queue, the bytes whose transmission it includes, and its time.
        self._base_ns = 0
        self._base_bytes = 0
        self._base_measured_ns = 0
        self._is_draining = False
        self._round_trip_ns = 0  # smoothed
        self._timer_started_ns = 0
        self._backoff_factor = 1
        # A size that is allowed whatever the measured bandwidth. A queue on the link halves it.
        self._message_floor_bytes = initial_message_bytes

    def __contains__(self, position: int) -> bool:
        return position in self._inflight

    @property
    def is_measured(self) -> bool:
        """Whether enough bytes have been in flight at once to estimate the bandwidth."""
        return self._bytes_per_s > 0

    @property
    def window_bytes(self) -> int:
        size = self.window_bytes_min
        if not self._is_draining:
            target_ns = self._base_ns + QUEUE_NS
            size = max(size, 3 * self._message_floor_bytes)
            size = max(size, self._bytes_within(self._bytes_per_s, target_ns))
            if not self._has_filled_link:
                target_ns += min(self._base_ns, STARTUP_NS_MAX)
                size = max(size, self._bytes_within(self._delivered_bytes_per_s, target_ns))
        return min(size, self._bytes_max)

    def _bytes_within(self, bytes_per_s: int, round_trip_ns: int) -> int:
        return bytes_per_s * min(round_trip_ns, self._round_trip_max_ns) // _SECOND_NS

    @property
    def has_room(self) -> bool:
        """Whether one more message, of any size, may be sent."""
        early_bytes = self.unacknowledged_bytes - self.inflight_bytes
        return self.inflight_bytes < self.window_bytes and early_bytes < self._bytes_max

    @property
    def message_bytes(self) -> int:
        """The size for the next message. The peer hears nothing else while one is transmitted."""
        measured_bytes = self._bytes_per_s * MESSAGE_NS // _SECOND_NS
        # Few messages fill the window, because the caller may limit their number.
        size = max(measured_bytes, self.window_bytes // 8, self._message_floor_bytes)
        return min(size, MESSAGE_BYTES_MAX)

    @property
    def is_stalled(self) -> bool:
        """Whether the peer lacks something that is not in flight, so the caller must go back.

        Then the oldest message has arrived without being acknowledged. The peer may have restarted.
        """
        oldest = next(iter(self._inflight.values()), None)
        return oldest is not None and oldest.has_arrived

    @property
    def due_ns(self) -> int | None:
        """When the oldest message in flight counts as lost, or None if there is none."""
        oldest = next(iter(self._inflight.values()), None)
        if oldest is None:
            return None
        transmission_ns = oldest.size * _SECOND_NS // (self._bytes_per_s or SLOW_BYTES_PER_S)
        timeout_ns = max(self._timeout_min_ns, 2 * self._round_trip_ns) + 2 * transmission_ns
        return self._timer_started_ns + self._backoff_factor * timeout_ns

    def on_sent(self, now_ns: int, position: int, size: int, round_number: int = 0) -> None:
        """Record a message. ``round_number`` is for ``on_round_answered``."""
        assert position not in self._inflight, "a message is resent only after a loss"
        previous = next(reversed(self._inflight.values()), None)
        burst_bytes = size
        if previous is None:
            self._timer_started_ns = now_ns
        elif previous.sent_ns == now_ns:
            burst_bytes += previous.burst_bytes
        is_retransmission = position <= self._highest_position
        self._highest_position = max(self._highest_position, position)
        self._inflight[position] = _Message(
            size, now_ns, self.inflight_bytes, burst_bytes, is_retransmission, round_number
        )
        self.inflight_bytes += size
        self.unacknowledged_bytes += size

    def correct_size(self, position: int, size: int) -> None:
        """Replace the size that a receiver expected for a response, before acknowledging it."""
        expected = self._inflight.get(position)
        if expected is None or expected.has_arrived:
            return
        change = size - expected.size
        self.inflight_bytes += change
        self.unacknowledged_bytes += change
        expected.size = size
        for later, message in self._inflight.items():
            if later > position:
                message.bytes_ahead += change
            if later >= position and message.sent_ns == expected.sent_ns:
                message.burst_bytes += change

    def on_acknowledged(self, now_ns: int, position: int) -> None:
        """Record that all messages up to and including ``position`` have arrived."""
        newest, has_retransmission = None, False
        while self._inflight and (oldest := next(iter(self._inflight))) <= position:
            message = self._remove(oldest)
            self._timer_started_ns = now_ns
            if not message.has_arrived:
                newest = message
                has_retransmission |= message.is_retransmission
        # Karn's algorithm: it is unknown which copy of a retransmitted message was acknowledged.
        if newest is not None and not has_retransmission:
            self._measure(now_ns, newest)

    def on_arrived_early(self, now_ns: int, position: int) -> None:
        """Record that the peer keeps the message at ``position`` until it has all before it."""
        message = self._inflight.get(position)
        if message is None or message.has_arrived:
            return
        message.has_arrived = True
        self.inflight_bytes -= message.size
        self._timer_started_ns = now_ns
        if message.is_retransmission:
            return
        self._measure(now_ns, message)
        sent_until_ns = message.sent_ns - self._overtaking_ns_min
        for earlier, other in self._inflight.items():
            if earlier >= position:
                break
            if other.overtaken_ns is None and other.sent_ns <= sent_until_ns:
                other.overtaken_ns = now_ns

    def on_answered(self, now_ns: int, position: int) -> None:
        """Record the answer to a message that does not depend on those before it."""
        if position in self._inflight:
            self.on_arrived_early(now_ns, position)
            self._remove(position)

    def on_round_answered(self, now_ns: int, round_number: int) -> None:
        """Record that the peer has answered a heartbeat, or another message, of this round.

        It was sent after all messages of lower rounds, so it shows the loss of the last ones too.
        """
        for message in self._inflight.values():
            if message.overtaken_ns is None and message.round < round_number:
                message.overtaken_ns = now_ns

    def take_lost(self, now_ns: int, round_number: int = 0) -> list[int]:
        """Return the positions of the lost messages. The caller resends them now, in this round."""
        positions = self._find_lost(now_ns)
        for position in positions:
            message = self._inflight[position]
            message.sent_ns, message.round, message.overtaken_ns = now_ns, round_number, None
            message.is_retransmission = True
            self._timer_started_ns = now_ns
        return positions

    def drop_lost(self, now_ns: int) -> list[int]:
        """Forget the lost messages, and return their positions. Their data needs new messages."""
        positions = self._find_lost(now_ns)
        for position in positions:
            self._remove(position)
        return positions

    def _find_lost(self, now_ns: int) -> list[int]:
        """Return the messages that were overtaken too long ago for jitter to explain it."""
        wait_ns = max(self._round_trip_ns // 4, REORDER_NS_MIN)
        if self.inflight_bytes < self.window_bytes_min:
            wait_ns = 0  # there is little to resend
        positions = []
        for position, message in self._inflight.items():
            if message.has_arrived or message.overtaken_ns is None:
                continue
            if now_ns - message.overtaken_ns >= wait_ns:
                positions.append(position)
        return positions

    def _remove(self, position: int) -> _Message:
        message = self._inflight.pop(position)
        self.unacknowledged_bytes -= message.size
        if not message.has_arrived:
            self.inflight_bytes -= message.size
        return message

    def expire(self, now_ns: int) -> bool:
        """Return whether the caller must go back. If the timer has expired, double the timeout."""
        if self.is_stalled:
            self.forget_messages()
            return True
        due_ns = self.due_ns
        if due_ns is None or now_ns < due_ns:
            return False
        self._backoff_factor = min(2 * self._backoff_factor, BACKOFF_FACTOR_MAX)
        self.forget_messages()
        # The link may have slowed down, and the copies will not measure it.
        self._bytes_per_s = self._delivered_bytes_per_s = 0
        return True

    def narrow_if_idle(self, now_ns: int) -> None:
        """Return to the initial window if none was in use lately. Call this before a transfer."""
        if not self._inflight and now_ns - self._timer_started_ns >= IDLE_NS:
            self._bytes_per_s = self._delivered_bytes_per_s = 0
            self._has_filled_link = False

    def forget_messages(self) -> None:
        """Forget the messages in flight, which the caller will resend."""
        self._inflight.clear()
        self.inflight_bytes = self.unacknowledged_bytes = 0

    def restart(self) -> None:
        """Begin another transfer, with its own positions. The estimates of the link remain."""
        self.forget_messages()
        self._highest_position = -1

    def _measure(self, now_ns: int, message: _Message) -> None:
        self._backoff_factor = 1
        # An empty message is sent at any time, when the bytes ahead may have nearly all arrived.
        if not message.size:
            return
        round_trip_ns = max(1, now_ns - message.sent_ns)
        self._round_trip_ns = (3 * (self._round_trip_ns or round_trip_ns) + round_trip_ns) // 4
        delivered_bytes = message.bytes_ahead + message.size
        had_no_queue = message.bytes_ahead < self.window_bytes_min
        if had_no_queue or round_trip_ns <= self._base_ns or not self._base_ns:
            self._base_ns, self._base_bytes = round_trip_ns, delivered_bytes
            self._base_measured_ns = now_ns
        lifetime_ns = BASE_LIFETIME_ROUND_TRIPS * (self._base_ns + QUEUE_NS)
        self._is_draining = now_ns - self._base_measured_ns > lifetime_ns

        # Two lower bounds of the bandwidth. The spacing of a burst shows it before the window is
        # full, which saves the round trips of a slow start. The margin is for jitter.
        queued_ns = round_trip_ns - self._base_ns
        margin_ns = self._base_ns // 32 + MILLISECOND_NS
        delivered_bytes_per_s = delivered_bytes * _SECOND_NS // round_trip_ns
        bytes_per_s = max(
            delivered_bytes_per_s,
            (message.burst_bytes - self._base_bytes) * _SECOND_NS // (queued_ns + margin_ns),
        )
        if not self._bytes_per_s and delivered_bytes < self._message_bytes_min:
            return
        if queued_ns > QUEUE_NS // 2:
            self._message_floor_bytes = max(self._message_floor_bytes // 2, self._message_bytes_min)
        self._delivered_bytes_per_s = max(self._delivered_bytes_per_s, delivered_bytes_per_s)
        self._has_filled_link |= queued_ns > QUEUE_NS
        # Without a queue, a low rate means only that the sender had little to send.
        if bytes_per_s > self._bytes_per_s or queued_ns > QUEUE_NS:
            self._bytes_per_s = max(1, bytes_per_s)
