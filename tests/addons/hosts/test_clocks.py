"""The offset of another machine's clock is always within its stated uncertainty."""

from hypothesis import given
from hypothesis import strategies as st

from replication.addons.hosts.clocks import offset_during_run, offset_from_exchange
from replication.protocol import Instant

offsets = st.integers(-(10**15), 10**15)
delays = st.tuples(st.integers(0, 10**8), st.integers(0, 10**8))


def exchange(at_ns, monotonic_ns, wall_ns, there_ns, back_ns):
    """Measure clocks with these true offsets, over a link with these one-way delays."""
    sent = Instant(at_ns, 10**18 + at_ns)
    remote = Instant(at_ns + there_ns + monotonic_ns, sent.wall_ns + there_ns + wall_ns)
    return offset_from_exchange(sent, remote, at_ns + there_ns + back_ns)


def test_equal_delays_give_the_exact_offset():
    offset = exchange(5, 700, -900, 40, 40)
    assert (offset.monotonic_ns, offset.wall_ns, offset.uncertainty_ns) == (700, -900, 40)


@given(offsets, offsets, st.integers(-(10**7), 10**7), delays, delays)
def test_the_uncertainty_covers_asymmetric_delays_and_drift(
    monotonic_ns, wall_ns, drift_ns, first, last
):
    before = exchange(0, monotonic_ns, wall_ns, *first)
    after = exchange(10**10, monotonic_ns + drift_ns, wall_ns + drift_ns, *last)
    offset = offset_during_run([before, after])
    for drifted_ns in (0, drift_ns // 2, drift_ns):
        assert abs(offset.monotonic_ns - monotonic_ns - drifted_ns) <= offset.uncertainty_ns
        assert abs(offset.wall_ns - wall_ns - drifted_ns) <= offset.uncertainty_ns
    assert offset.uncertainty_ns <= sum(first) + sum(last) + abs(drift_ns) + 4
