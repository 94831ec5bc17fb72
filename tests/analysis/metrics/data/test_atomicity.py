"""Delta-atomicity and k-atomicity of keys."""

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import measure_problem, metric_value
from tests.support.histories import Script


def test_delta_is_how_much_earlier_a_read_would_have_had_to_begin() -> None:
    script = Script()
    for start_ms in (0, 10, 20):
        script.write("c1", "k", start_ms, start_ms + 1)
    script.read("c2", "k", 50, 51, "c1:1")  # linearizable if begun before the second write ended
    script.write("c3", "j", 0, 1)
    script.read("c4", "j", 6, 7)
    script.read("c4", "fresh", 8, 9)
    side = analyse(script.history)
    assert [(key.key, key.delta_ns, key.k_at_least) for key in side.staleness.keys] == [
        ("k", pytest.approx(39_000_000, abs=1_000), 3),
        ("j", pytest.approx(5_000_000, abs=1_000), 2),
    ]
    assert side.staleness.oldest_read == side.staleness.worst[0].operation
    assert side.ladder.why.count("c1:1") or side.ladder.why.count("c3:1")
    for name, value in {"k_at_least": 3, "inconsistent_keys": 2, "max_delta_ms": 39}.items():
        assert measure_problem(f"staleness.{name}") is None
        assert metric_value(side, f"staleness.{name}") == pytest.approx(value, abs=0.001)


def test_no_delta_explains_a_read_of_a_later_write() -> None:
    script = Script()
    script.read("c2", "k", 0, 1, "c1:1")
    script.write("c1", "k", 5, 6)
    [key] = analyse(script.history).staleness.keys
    assert key.delta_ns is None


def test_linearizable_key_needs_no_delta() -> None:
    script = Script()
    script.write("c1", "k", 0, 1)
    script.write("c1", "k", 2, 9)
    script.read("c2", "k", 5, 6, "c1:1")
    staleness = analyse(script.history).staleness
    assert (staleness.keys, staleness.k_at_least, staleness.max_delta_ms) == ([], 1, None)
