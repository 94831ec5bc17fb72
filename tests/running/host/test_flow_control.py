"""The send window, on a model of a link: a queue with a bandwidth, then a delay."""

from collections import deque
from statistics import median

import pytest

from replication.node.flow_control import BACKOFF_FACTOR_MAX, REORDER_NS_MIN, SendWindow

MS, SECOND = 10**6, 10**9


def transfer(window, total, bytes_per_s, round_trip_ns, start_ns=0, size=None):
    """Return the duration of a transfer, and how long each message waited for the link."""
    now_ns = free_ns = start_ns
    sent, acknowledgements, waits_ns = 0, deque(), []
    window.restart()
    while sent < total or acknowledgements:
        while sent < total and window.has_room:
            length = min(size or window.message_bytes, total - sent)
            sent += length
            waits_ns.append(max(0, free_ns - now_ns))
            free_ns = max(free_ns, now_ns) + length * SECOND // bytes_per_s
            window.on_sent(now_ns, sent, length)
            acknowledgements.append((free_ns + round_trip_ns, sent))
        now_ns, position = acknowledgements.popleft()
        assert not window.expire(now_ns)
        window.on_acknowledged(now_ns, position)
    return now_ns - start_ns, waits_ns


@pytest.mark.parametrize("size", [None, 66_000])
@pytest.mark.parametrize("round_trip_ms", [1, 30, 200])
@pytest.mark.parametrize("bytes_per_s", [128_000, 1_000_000, 10_000_000])
def test_a_transfer_fills_the_link_and_keeps_its_queue_short(bytes_per_s, round_trip_ms, size):
    duration_ns, waits_ns = transfer(
        SendWindow(300 * MS), 12 * bytes_per_s, bytes_per_s, round_trip_ms * MS, size=size
    )
    assert duration_ns < 1.1 * 12 * SECOND
    queue_ns = 150 * MS + (size or 33_000) * SECOND // bytes_per_s
    assert median(waits_ns) < queue_ns
    # A window that opens at once is sent as a burst, without pacing.
    initial_ns = SendWindow(0).window_bytes * SECOND // bytes_per_s
    assert max(waits_ns) < max(initial_ns, queue_ns + round_trip_ms * MS)


def test_the_window_follows_a_link_that_changes():
    window = SendWindow(3 * SECOND)
    transfer(window, 10**7, 10**7, MS)
    duration_ns, _ = transfer(window, 5 * 10**7, 10**7, 200 * MS, start_ns=2 * SECOND)
    assert duration_ns < 5.5 * SECOND
    _, waits_ns = transfer(window, 2 * 10**7, 10**6, MS, start_ns=8 * SECOND)
    assert waits_ns[-1] < 200 * MS


@pytest.mark.parametrize("cause", ["timeout", "idle"])
def test_an_outdated_bandwidth_is_forgotten(cause):
    window, initial_bytes = SendWindow(300 * MS), SendWindow(0).window_bytes
    now_ns, _ = transfer(window, 10**7, 10**7, MS)
    window.narrow_if_idle(now_ns)
    assert window.window_bytes > 5 * initial_bytes
    if cause == "timeout":
        window.on_sent(now_ns, 10**8, window.window_bytes)
        assert window.expire(window.due_ns)
    else:
        window.narrow_if_idle(now_ns + 10 * SECOND)
    assert window.window_bytes <= initial_bytes


def test_the_timeout_doubles_until_a_new_message_is_acknowledged():
    window, now_ns, timeouts_ns = SendWindow(100 * MS), 0, []
    for _ in range(5):
        window.on_sent(now_ns, 1, 0)
        timeouts_ns.append(window.due_ns - now_ns)
        now_ns = window.due_ns
        assert not window.expire(now_ns - 1)
        assert window.expire(now_ns)
    assert timeouts_ns == [factor * 100 * MS for factor in (1, 2, 4, 8, BACKOFF_FACTOR_MAX)]
    for position in (1, 2, 3):
        window.on_sent(now_ns, position, 0)
    window.on_acknowledged(now_ns, 1)
    assert window.due_ns == now_ns + timeouts_ns[-1]
    window.on_acknowledged(now_ns, 2)
    assert window.due_ns == now_ns + timeouts_ns[0]


def test_a_corrected_size_gives_the_estimates_of_the_true_size():
    exact, corrected = SendWindow(10**9), SendWindow(10**9)
    sizes = [100, 200_000, 50, 90_000]
    for position, size in enumerate(sizes):
        exact.on_sent(0, position, size)
        corrected.on_sent(0, position, 30_000)
    for position, size in enumerate(sizes):
        corrected.correct_size(position, size)
        for window in (exact, corrected):
            window.on_acknowledged(10**8 + position * 10**7, position)
        assert corrected.window_bytes == exact.window_bytes
    assert corrected.inflight_bytes == 0


def window_with_three_messages():
    window = SendWindow(SECOND)
    for position in (1, 2, 3):
        window.on_sent(0, position, 30_000, round_number=1)
    return window


def test_an_overtaken_message_is_lost_only_if_it_does_not_follow_soon():
    window, late_ns = window_with_three_messages(), 10 * MS + REORDER_NS_MIN
    window.on_arrived_early(10 * MS, 3)
    window.on_acknowledged(11 * MS, 1)
    assert window.take_lost(late_ns - 1) == []
    size = window.window_bytes
    assert window.take_lost(late_ns) == [2]
    assert (window.inflight_bytes, window.window_bytes) == (30_000, size)
    assert window.take_lost(SECOND) == [], "nothing has overtaken the copy"
    window.on_acknowledged(SECOND, 3)
    assert (window.inflight_bytes, window.unacknowledged_bytes) == (0, 0)


def test_the_answer_to_a_later_round_shows_the_loss_of_the_last_messages():
    window = window_with_three_messages()
    window.on_round_answered(MS, 1)
    assert window.take_lost(100 * MS, 2) == []
    window.on_round_answered(100 * MS, 2)
    assert window.take_lost(200 * MS, 3) == [1, 2, 3]
    window.on_round_answered(200 * MS, 3)
    assert window.take_lost(300 * MS, 4) == []


def test_the_sender_goes_back_if_the_peer_has_dropped_an_early_message():
    window = window_with_three_messages()
    window.on_arrived_early(MS, 2)
    assert not window.expire(MS)
    window.on_acknowledged(2 * MS, 1)
    assert window.is_stalled
    assert window.expire(2 * MS)
    assert window.unacknowledged_bytes == 0


def test_the_bytes_that_wait_at_the_peer_are_bounded():
    window, position = SendWindow(SECOND, 100_000), 1
    window.on_sent(0, position, 10_000)
    while window.has_room:
        position += 1
        window.on_sent(position * MS, position, 10_000)
        window.on_arrived_early((position + 1) * MS, position)
    assert window.unacknowledged_bytes == 110_000
