"""The request tracker's limits, and its handling of traffic that it cannot parse."""

import tracemalloc
from functools import partial
from random import Random

import pytest

from replication.addons.service.wire import parser
from replication.addons.service.wire.parser import MESSAGE_BYTES_MAX, Cache
from replication.addons.service.wire.pattern import Pattern
from replication.addons.service.wire.tracker import PARSERS, RequestTracker

STARTUP, READY = b"\0\0\0\x08\0\3\0\0", b"Z\0\0\0\5I"


def tracker_for(protocol: str, at: str) -> RequestTracker:
    pattern = Pattern(at)
    return RequestTracker(protocol, lambda: pattern, lambda data: data != b"ping")


@pytest.mark.parametrize(
    ("protocol", "start"), [("", b""), ("postgresql", b"\x16\3\1\2"), ("redis", b"MONITOR\r\n")]
)
def test_unparsed_traffic_is_searched_and_the_occasion_says_so(protocol: str, start: bytes) -> None:
    tracker = tracker_for(protocol, "cart")
    for data in (start, b"c", b"a"):
        tracker.on_request(data)
        assert tracker.on_reply(b"+\r\n") == (b"+\r\n", "")
    tracker.on_request(b"rts")
    assert tracker.on_reply(b"ping") == (b"ping", "")
    data, occasion = tracker.on_reply(b"done")
    assert data == b""
    assert 'the bytes "cart" in a request, which was not parsed' in occasion


@pytest.mark.parametrize("protocol", PARSERS)
def test_malformed_traffic_is_forwarded_unchanged(protocol: str) -> None:
    rng = Random(0)
    for _ in range(100):
        patterns = [None, *[Pattern("absent")] * 10]
        tracker = RequestTracker(protocol, partial(patterns.__getitem__, -1), lambda _: True)
        sent = received = b""
        while patterns:
            data = bytes(rng.choices(b"\0\0\0\0\0\1\3\4\5\xfe*$>12\r\nPBEQZC", k=12))
            tracker.on_request(data)
            sent, received = sent + data, received + tracker.on_reply(data)[0]
            patterns.pop()
        assert received == sent


def test_a_request_of_a_removed_trigger_does_not_fire_the_next_one() -> None:
    patterns = [Pattern("SET")]
    tracker = RequestTracker("redis", lambda: patterns[-1], lambda _: True)
    tracker.on_request(b"SET a 1\r\n")
    patterns.append(Pattern("SET"))
    assert tracker.on_reply(b"+OK\r\n") == (b"+OK\r\n", "")


def test_a_large_reply_is_not_buffered_but_its_end_is_withheld() -> None:
    tracker, chunk, count = tracker_for("postgresql", "SELECT"), bytes(1 << 16), 256
    tracker.on_request(STARTUP + b"Q\0\0\0\x0bSELECT\0")
    tracker.on_reply(READY + b"D" + (4 + count * len(chunk)).to_bytes(4))
    tracemalloc.start()
    try:
        assert not any(tracker.on_reply(chunk)[1] for _ in range(count))
        assert tracemalloc.get_traced_memory()[1] < 6 * MESSAGE_BYTES_MAX
    finally:
        tracemalloc.stop()
    data, occasion = tracker.on_reply(b"C\0\0\0\x0dSELECT 1\0" + READY)
    assert (data, occasion.partition(",")[0]) == (b"", 'after executing "SELECT"')


def test_too_many_unanswered_requests_end_the_parsing(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(parser, "PENDING_BYTES_MAX", 1000)
    tracker = tracker_for("redis", "GET")
    tracker.on_request(b"GET a\r\n" * 10)
    assert "not parsed" in tracker.on_reply(b"_\r\n")[1]


def test_the_cache_forgets_the_least_recently_used_entry() -> None:
    cache: Cache[str, str] = Cache()
    for key in "abc":
        cache.put(key, key, parser.CACHE_BYTES_MAX // 3)
        cache.get("a")
    assert [cache.get(key) for key in "abc"] == ["a", None, "c"]


def test_closing_a_connection_does_not_count_as_using_it() -> None:
    tracker = tracker_for("postgresql", "COMMIT")
    assert tracker.is_goodbye(b"X\0\0\0\4")
    assert not tracker.is_goodbye(b"S\0\0\0\4")
