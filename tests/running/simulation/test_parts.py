"""The small parts of the simulation: time, randomness, clocks, disks, distances."""

from math import acos, cos, radians, sin
from random import Random
from statistics import median, quantiles

import pytest
from hypothesis import given
from hypothesis import strategies as st

from replication.node.clock import ClockFault, FaultyClock
from replication.plan.hardware import (
    ConstantDelay,
    Delay,
    DiskSettings,
    ExponentialDelay,
    LognormalDelay,
    UniformDelay,
)
from replication.plan.regions import (
    ROUND_TRIP_MS,
    find_region,
    merge_round_trips,
    region_pairs_without_round_trip,
)
from replication.protocol import Erase, Persist, Put
from replication.running.simulation.disk import Disk
from replication.running.simulation.loop import Timeline

MS = 1_000_000


def test_simultaneous_actions_run_in_insertion_order() -> None:
    timeline = Timeline()
    done: list[str] = []
    for name in "abc":
        timeline.schedule_at(5, done.append, name)
    timeline.schedule_at(4, done.append, "first")
    timeline.schedule_at(5, lambda _: timeline.schedule_at(5, done.append, "added meanwhile"))
    timeline.run(5)
    assert done == ["first", "a", "b", "c", "added meanwhile"]
    assert timeline.now_ns == 5


def test_an_action_does_not_run_before_its_time() -> None:
    timeline = Timeline()
    done: list[str] = []
    timeline.schedule_at(10, done.append, "late")
    timeline.run(9)
    assert done == []
    assert timeline.next_action_ns() == 10


@pytest.mark.parametrize(
    ("delay", "median_ns", "p99_ns"),
    [
        (ConstantDelay(7 * MS), 7 * MS, 7 * MS),
        (UniformDelay(2 * MS, 4 * MS), 3 * MS, 3.98 * MS),
        (ExponentialDelay(1 * MS, 1 * MS), 1.693 * MS, 5.605 * MS),
        (LognormalDelay(1 * MS, 0.5), 1 * MS, 3.2 * MS),
    ],
)
def test_delays_follow_their_distribution(delay: Delay, median_ns: float, p99_ns: float) -> None:
    draw = delay.sampler(Random(1))
    drawn = [draw() for _ in range(20_000)]
    assert median(drawn) == pytest.approx(median_ns, rel=0.03)
    assert quantiles(drawn, n=100)[98] == pytest.approx(p99_ns, rel=0.1)
    assert min(drawn) > 0


@given(
    ppm=st.integers(-200_000, 200_000),
    start_ns=st.integers(0, 10**15),
    ahead_ns=st.integers(0, 10**13),
)
def test_a_clock_predicts_when_it_reaches_a_reading(ppm: int, start_ns: int, ahead_ns: int) -> None:
    clock = FaultyClock()
    clock.set_fault(start_ns, ClockFault(drift_ppm=ppm))
    wanted_ns = clock.monotonic_ns_at(start_ns) + ahead_ns
    when_ns = clock.true_time_of(wanted_ns)
    assert clock.monotonic_ns_at(when_ns) >= wanted_ns
    assert when_ns == start_ns or clock.monotonic_ns_at(when_ns - 1) < wanted_ns


@given(changes=st.lists(st.tuples(st.integers(0, 10**9), st.integers(-500, 500)), max_size=8))
def test_monotonic_time_never_goes_back(changes: list[tuple[int, int]]) -> None:
    clock = FaultyClock()
    true_ns, last_ns = 0, 0
    for elapsed_ns, ppm in changes:
        true_ns += elapsed_ns
        assert clock.monotonic_ns_at(true_ns) >= last_ns
        last_ns = clock.monotonic_ns_at(true_ns)
        clock.set_fault(true_ns, ClockFault(drift_ppm=ppm))
        assert clock.monotonic_ns_at(true_ns) == last_ns


PLACES = {  # degrees north and east
    "us-east": (38.9, -77.5),
    "us-west": (45.6, -121.2),
    "eu-west": (53.3, -6.3),
    "eu-central": (50.1, 8.7),
    "ap-northeast": (35.7, 139.7),
    "ap-southeast": (1.3, 103.8),
    "sa-east": (-23.5, -46.6),
    "au-southeast": (-33.9, 151.2),
    "uk-south": (51.5, -0.1),
    "fr-central": (48.9, 2.4),
    "eu-north": (59.3, 18.1),
    "ap-south": (19.1, 72.9),
    "kr-central": (37.6, 127.0),
    "us-california": (37.4, -122.0),
}


def least_round_trip_ns(one: str, other: str) -> float:
    """Return the round-trip time of light in fibre along the great circle."""
    (north, east), (north_there, east_there) = (
        map(radians, PLACES[region]) for region in (one, other)
    )
    cosine = sin(north) * sin(north_there)
    cosine += cos(north) * cos(north_there) * cos(east - east_there)
    return 2 * 6371 * acos(cosine) / 200_000 * 1_000 * MS


def test_every_pair_of_regions_has_a_physically_possible_round_trip() -> None:
    known = merge_round_trips({})
    assert list(region_pairs_without_round_trip(sorted(ROUND_TRIP_MS), known)) == []
    assert sorted(ROUND_TRIP_MS) == sorted(PLACES)
    for one, other in known:
        assert known[one, other] == known[other, one] > least_round_trip_ns(one, other)


def test_a_region_is_found_by_its_city_and_by_cloud_provider_names() -> None:
    called = ("Frankfurt", "eu-central-1", "europe-west3", "Germany West Central", "eu_central")
    assert {find_region(name) for name in called} == {"eu-central"}
    assert find_region("sao paulo") == find_region("São Paulo") == "sa-east"
    assert find_region("Atlantis") is None


def test_a_scenario_may_define_its_own_round_trips() -> None:
    own = {"paris": {"tokyo": 220 * MS}, "us-east": {"us-west": 60 * MS}}
    known = merge_round_trips(own)
    assert known["tokyo", "paris"] == 220 * MS
    assert known["us-west", "us-east"] == 60 * MS
    assert list(region_pairs_without_round_trip(("paris", "tokyo", "us-east"), known)) == [
        ("paris", "us-east"),
        ("tokyo", "us-east"),
    ]


def test_erasing_a_range_includes_its_start_and_excludes_its_end() -> None:
    disk = Disk(DiskSettings(), Random(1))
    keys = [b"a", b"b", b"c", b"d"]
    disk.begin_sync([Persist([Put("log", key, key) for key in keys])])
    disk.end_sync()
    for start, end, left in (
        (b"b", b"b\0", [b"a", b"c", b"d"]),
        (b"a", b"d", [b"d"]),
        (b"a", None, []),
    ):
        disk.begin_sync([Persist([Erase("log", start, end)])])
        disk.end_sync()
        assert [key for key, _ in disk.scan("log")] == left


def test_a_slow_disk_adds_its_delay_to_a_sync() -> None:
    disk = Disk(DiskSettings(commit=ConstantDelay(1 * MS)), Random(1))
    disk.slow_ns = 20 * MS
    assert disk.begin_sync([Persist([])]) == 21 * MS
