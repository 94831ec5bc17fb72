"""Flow control for a bulk transfer to one peer: a send window and a retransmission timer.

The window is the link's bandwidth-delay product plus a short queue. So the link stays busy, and a
heartbeat waits only briefly behind the transfer. As in BBR, bandwidth and delay are estimated from
the acknowledgements, because a link queues for long before it drops anything.
"""

from math import inf
from typing import NamedTuple

from replication.protocol import MILLISECOND_NS

_SECOND_NS = 1000 * MILLISECOND_NS

QUEUE_NS = 100 * MILLISECOND_NS  # the queueing delay that a transfer aims for
MESSAGE_NS = 25 * MILLISECOND_NS  # how long one message should occupy the link
INITIAL_MESSAGE_BYTES = 32 * 1024
WINDOW_BYTES_MAX = 8 * 1024 * 1024
MESSAGE_BYTES_MIN = 4 * 1024
MESSAGE_BYTES_MAX = 1024 * 1024
# Losses narrow the window to no fewer messages than this.
NARROW_WINDOW_MESSAGES = 4
# The timer assumes this bandwidth until one is measured.
SLOW_BYTES_PER_S = 128_000
BACKOFF_FACTOR_MAX = 8
# After this many round trips with a queue, the window closes once to measure the delay without it.
BASE_LIFETIME_ROUND_TRIPS = 30
# Transfers that share a link take each other's queue for its delay. This bounds that queue.
BASE_NS_MAX = 800 * MILLISECOND_NS
# After so long without a transfer, the link may have changed.
IDLE_NS = 2 * _SECOND_NS


class _Message(NamedTuple):
    size: int
    sent_ns: int
    bytes_ahead: int  # in flight when it was sent
    burst_bytes: int  # sent at the same instant, up to and including this message
    is_retransmission: bool


class SendWindow:
    """The messages in flight to one peer, and what their acknowledgements say about the link.

    The caller identifies each message by an ascending position, such as a chunk's number or a
    batch's last index. It sends while ``has_room``, and after a loss it resends what is not
    acknowledged. A receiver that pulls can count its requests as messages of the response's size.
    """

    def __init__(
        self,
        timeout_min_ns: int,
        bytes_max: int = WINDOW_BYTES_MAX,
        *,
        initial_message_bytes: int = INITIAL_MESSAGE_BYTES,
    ) -> None:
        self._initial_message_bytes = initial_message_bytes
        self._window_bytes_min = initial_message_bytes // 2
        self._message_bytes_min = min(MESSAGE_BYTES_MIN, initial_message_bytes // 8)
        self._timeout_min_ns = timeout_min_ns
        self._bytes_max = bytes_max
        self._inflight: dict[int, _Message] = {}
        self.inflight_bytes = 0
        self._highest_position = -1
        self._bytes_per_s = 0  # 0: not measured yet
        # The round trip without a queue, the bytes whose transmission it includes, and its time.
        self._base_ns = 0
        self._base_bytes = 0
        self._base_measured_ns = 0
        self._is_draining = False
        self._round_trip_ns = 0  # smoothed
        self._timer_started_ns = 0
        self._backoff_factor = 1
        self._messages_max = inf
        # A size that is allowed whatever the measured bandwidth. A queue on the link halves it.
        self._message_floor_bytes = initial_message_bytes
        self._has_progressed = False  # since the last loss
        self._gap_reported_ns: int | None = None  # first, about the oldest message in flight

    @property
    def is_measured(self) -> bool:
        """Whether enough bytes have been in flight at once to estimate the bandwidth."""
        return self._bytes_per_s > 0

    @property
    def window_bytes(self) -> int:
        size = self._window_bytes_min
        if not self._is_draining:
            target_ns = min(self._base_ns, BASE_NS_MAX) + QUEUE_NS
            measured_bytes = self._bytes_per_s * target_ns // _SECOND_NS
            size = max(size, measured_bytes, 3 * self._message_floor_bytes)
        return min(size, self._bytes_max)

    @property
    def has_room(self) -> bool:
        """Whether one more message, of any size, may be sent."""
        return self.inflight_bytes < self.window_bytes and len(self._inflight) < self._messages_max

    @property
    def message_bytes(self) -> int:
        """The size for the next message. The peer hears nothing else while one is transmitted."""
        measured_bytes = self._bytes_per_s * MESSAGE_NS // _SECOND_NS
        # Few messages fill the window, because the caller may limit their number.
        size = max(measured_bytes, self.window_bytes // 8, self._message_floor_bytes)
        return min(size, MESSAGE_BYTES_MAX)

    @property
    def oldest_sent_ns(self) -> int | None:
        """When the oldest message in flight was sent, or None if there is none."""
        oldest = next(iter(self._inflight.values()), None)
        return None if oldest is None else oldest.sent_ns

    @property
    def due_ns(self) -> int | None:
        """When the oldest message in flight counts as lost, or None if there is none."""
        oldest = next(iter(self._inflight.values()), None)
        if oldest is None:
            return None
        transmission_ns = oldest.size * _SECOND_NS // (self._bytes_per_s or SLOW_BYTES_PER_S)
        timeout_ns = max(self._timeout_min_ns, 2 * self._round_trip_ns) + 2 * transmission_ns
        return self._timer_started_ns + self._backoff_factor * timeout_ns

    def on_sent(self, now_ns: int, position: int, size: int) -> None:
        assert position not in self._inflight, "a message is resent only after a loss"
        previous = next(reversed(self._inflight.values()), None)
        burst_bytes = size
        if previous is None:
            self._timer_started_ns, self._gap_reported_ns = now_ns, None
        elif previous.sent_ns == now_ns:
            burst_bytes += previous.burst_bytes
        is_retransmission = position <= self._highest_position
        self._highest_position = max(self._highest_position, position)
        self._inflight[position] = _Message(
            size, now_ns, self.inflight_bytes, burst_bytes, is_retransmission
        )
        self.inflight_bytes += size

    def correct_size(self, position: int, size: int) -> None:
        """Replace the size that a receiver expected for a response, before acknowledging it."""
        expected = self._inflight.get(position)
        if expected is None:
            return
        change = size - expected.size
        self.inflight_bytes += change
        self._inflight[position] = expected._replace(
            size=size, burst_bytes=expected.burst_bytes + change
        )
        for later, message in self._inflight.items():
            if later > position:
                burst_change = change if message.sent_ns == expected.sent_ns else 0
                self._inflight[later] = message._replace(
                    bytes_ahead=message.bytes_ahead + change,
                    burst_bytes=message.burst_bytes + burst_change,
                )

    def on_acknowledged(self, now_ns: int, position: int) -> None:
        """Record that all messages up to and including ``position`` have arrived."""
        message = None
        while self._inflight and (oldest := next(iter(self._inflight))) <= position:
            message = self._inflight.pop(oldest)
            self.inflight_bytes -= message.size
            self._messages_max += 0.25
        if message is None:
            return
        self._timer_started_ns, self._gap_reported_ns = now_ns, None
        self._has_progressed = True
        # Karn's algorithm: it is unknown which copy of a retransmitted message was acknowledged.
        if not message.is_retransmission:
            self._backoff_factor = 1
            self._measure(now_ns, message)

    def confirm_gap(self, now_ns: int) -> bool:
        """Record that the peer lacks a message, but has a later one; return whether that is a loss.

        With jitter, a heartbeat often overtakes the message before it. So the gap must last for a
        part of a round trip, as in TCP's RACK, unless there is little to resend.
        """
        if self.inflight_bytes < self._window_bytes_min:
            return True
        if self._gap_reported_ns is None:
            self._gap_reported_ns = now_ns
        round_trip_ns = self._round_trip_ns or self._gap_reported_ns - self._timer_started_ns
        return now_ns - self._gap_reported_ns >= round_trip_ns // 4

    def expire(self, now_ns: int) -> bool:
        """Return whether the timer has expired. If so, record a loss and double the timeout."""
        due_ns = self.due_ns
        if due_ns is None or now_ns < due_ns:
            return False
        self._backoff_factor = min(2 * self._backoff_factor, BACKOFF_FACTOR_MAX)
        self.on_lost()
        # The link may have slowed down, and the copies will not measure it.
        self._forget_bandwidth()
        return True

    def narrow_if_idle(self, now_ns: int) -> None:
        """Return to the initial window if none was in use lately. Call this before a transfer."""
        if not self._inflight and now_ns - self._timer_started_ns >= IDLE_NS:
            self._forget_bandwidth()
            self._messages_max = inf

    def _forget_bandwidth(self) -> None:
        self._bytes_per_s = 0
        self._message_floor_bytes = min(self._message_floor_bytes, self._initial_message_bytes)

    def on_lost(self) -> None:
        """Forget the messages in flight, which the caller will resend, and halve their number.

        A link that loses or reorders messages carries few in a row, so its bandwidth seems low.
        Messages therefore grow while the transfer progresses, until they cause a queue.
        """
        if self.inflight_bytes >= self._message_floor_bytes:
            self._messages_max = max(len(self._inflight) // 2, NARROW_WINDOW_MESSAGES)
            if self._has_progressed:
                self._message_floor_bytes = min(2 * self._message_floor_bytes, MESSAGE_BYTES_MAX)
        self._has_progressed = False
        self._inflight.clear()
        self.inflight_bytes = 0

    def restart(self) -> None:
        """Begin another transfer, with its own positions. The estimates of the link remain."""
        self._inflight.clear()
        self.inflight_bytes = 0
        self._highest_position = -1

    def _measure(self, now_ns: int, message: _Message) -> None:
        round_trip_ns = max(1, now_ns - message.sent_ns)
        self._round_trip_ns = (3 * (self._round_trip_ns or round_trip_ns) + round_trip_ns) // 4
        delivered_bytes = message.bytes_ahead + message.size
        had_no_queue = message.bytes_ahead < self._window_bytes_min
        if had_no_queue or round_trip_ns <= self._base_ns or not self._base_ns:
            self._base_ns, self._base_bytes = round_trip_ns, delivered_bytes
            self._base_measured_ns = now_ns
        lifetime_ns = BASE_LIFETIME_ROUND_TRIPS * (self._base_ns + QUEUE_NS)
        self._is_draining = now_ns - self._base_measured_ns > lifetime_ns

        # Two lower bounds of the bandwidth. The spacing of a burst shows it before the window is
        # full, which saves the round trips of a slow start. The margin is for jitter.
        queued_ns = round_trip_ns - self._base_ns
        margin_ns = self._base_ns // 32 + MILLISECOND_NS
        bytes_per_s = max(
            delivered_bytes * _SECOND_NS // round_trip_ns,
            (message.burst_bytes - self._base_bytes) * _SECOND_NS // (queued_ns + margin_ns),
        )
        if not self._bytes_per_s and delivered_bytes < self._message_bytes_min:
            return
        if queued_ns > QUEUE_NS // 2:
            self._message_floor_bytes = max(self._message_floor_bytes // 2, self._message_bytes_min)
        # Without a queue, a low rate means only that the sender had little to send.
        if bytes_per_s > self._bytes_per_s or queued_ns > QUEUE_NS:
            self._bytes_per_s = max(1, bytes_per_s)
