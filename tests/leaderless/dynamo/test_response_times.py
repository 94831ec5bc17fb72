"""Which peers count as slow, and for how long."""

from leaderless.dynamo.response_times import EXPIRY_NS, ResponseTimes
from tests.support.harness.dynamo_cluster import MS


def times_of(**samples_ms: list[int]) -> ResponseTimes:
    times = ResponseTimes()
    for peer, samples in samples_ms.items():
        for sample_ms in samples:
            times.record(0, peer, -sample_ms * MS)
    return times


def test_preference_order_is_kept_among_similar_peers() -> None:
    times = times_of(n1=[90], n2=[50], n3=[200])
    assert times.exclude_slow_peers(0, ["n1", "n2", "n3"]) == ["n1", "n2"]


def test_one_outlier_neither_marks_a_peer_as_slow_nor_raises_its_round_trip() -> None:
    times = times_of(n1=[1, 1, 400], n2=[1])
    assert times.exclude_slow_peers(0, ["n1", "n2"]) == ["n1", "n2"]
    assert times.shortest_ns(0, "n1") == MS


def test_slow_peer_is_tried_again_when_its_samples_expire() -> None:
    times = times_of(n1=[400])
    assert times.exclude_slow_peers(EXPIRY_NS, ["n1", "n2"]) == ["n2"]
    assert times.exclude_slow_peers(EXPIRY_NS + 1, ["n1", "n2"]) == ["n1", "n2"]
