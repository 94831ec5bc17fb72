"""The fixed-timeout failure detector: when peers are suspected, and when they must not be."""

from leaderless.dynamo.detector import SilenceDetector

MS = 1_000_000


def new_detector() -> SilenceDetector:
    return SilenceDetector(("n2", "n3"), 100 * MS, 500 * MS, 0)


def advance(detector: SilenceDetector, start_ms: int, end_ms: int, *heard: str) -> list[str]:
    """Run checks every 50 ms with heartbeats from ``heard``; return the newly suspected peers."""
    suspected = []
    for at_ms in range(start_ms, end_ms + 1, 50):
        suspected += [peer for peer, _ in detector.detect_failures(at_ms * MS)]
        for peer in heard:
            detector.record_message(peer, at_ms * MS)
    return suspected


def test_silent_peer_is_suspected_after_the_timeout_and_reported_once() -> None:
    detector = new_detector()
    assert advance(detector, 0, 450, "n2") == []
    assert detector.is_alive("n3")
    assert detector.detect_failures(500 * MS) == [("n3", 500 * MS)]
    assert not detector.is_alive("n3")
    assert detector.is_alive("n2")
    assert advance(detector, 550, 2000, "n2") == []


def test_peers_count_as_alive_at_startup() -> None:
    detector = new_detector()
    detector.detect_failures(0)
    assert detector.is_alive("n2")
    assert detector.is_alive("n3")


def test_any_message_ends_a_suspicion() -> None:
    detector = new_detector()
    assert advance(detector, 0, 600) == ["n2", "n3"]
    assert detector.record_message("n2", 600 * MS)
    assert not detector.record_message("n2", 600 * MS)
    assert detector.is_alive("n2")
    assert detector.suspected_peers() == ["n3"]
    assert advance(detector, 650, 1100) == ["n2"]


def test_local_pause_does_not_cause_suspicions() -> None:
    """This process was paused for 10 s and received nothing, which is not its peers' fault."""
    detector = new_detector()
    advance(detector, 0, 200, "n2", "n3")
    assert advance(detector, 10_200, 10_550, "n2") == []
    assert detector.detect_failures(10_600 * MS) == [("n3", 500 * MS)]
    assert detector.is_alive("n2")


def test_cpu_starved_node_waits_longer_before_suspecting() -> None:
    """It runs every 250 ms instead of every 100 ms, so 150 ms of each gap do not count."""
    detector = new_detector()
    assert [detector.detect_failures(at_ms * MS) for at_ms in range(0, 1250, 250)] == [[]] * 5
    assert detector.detect_failures(1250 * MS) == [("n2", 500 * MS), ("n3", 500 * MS)]


def test_pause_does_not_clear_a_suspicion() -> None:
    detector = new_detector()
    advance(detector, 0, 600, "n2")
    detector.detect_failures(5_000 * MS)
    assert not detector.is_alive("n3")


def test_heartbeats_are_due_once_per_interval_however_late() -> None:
    detector = new_detector()
    assert detector.heartbeat_due(0)
    assert not detector.heartbeat_due(99 * MS)
    assert detector.heartbeat_due(100 * MS)
    assert detector.heartbeat_due(950 * MS)
    assert not detector.heartbeat_due(1000 * MS)
    assert detector.wake_at() <= 1050 * MS
