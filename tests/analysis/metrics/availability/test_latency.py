"""Client latency by region, the leader's region and cross-region traffic."""

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.findings import SideFindings
from replication.analysis.headline.compose import build_headline
from replication.analysis.metrics.lookup import metric_value, path_segment
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support import reports
from tests.support.harness import short_runs

REGIONS = ["west", "eu.mid 1", "east"]
ROUND_TRIPS = {"west": {"eu.mid 1": "40ms", "east": "80ms"}, "eu.mid 1": {"east": "40ms"}}


def simulate_regions(family: Family, duration: str) -> SideFindings:
    cluster = {"nodes": 3, "regions": REGIONS, "round_trips": ROUND_TRIPS}
    plan = short_runs.short_plan(cluster=cluster, arrival={"kind": "closed"}, duration=duration)
    return analyse(simulate(plan, family).history)


@pytest.fixture(scope="module")
def sides() -> dict[str, SideFindings]:
    return {family.value: simulate_regions(family, "3s") for family in Family}


def test_a_write_is_fastest_in_the_region_of_the_leader() -> None:
    side = simulate_regions(Family.LEADER, "600ms")
    assert [(region.name, region.clients) for region in side.regions] == [
        (name, 2) for name in REGIONS
    ]
    latencies = {region.writes.p50_ms or 0: region.name for region in side.regions}
    assert [latencies[min(latencies)]] == side.leader_regions
    assert metric_value(side, "write-p50-by-region") == max(latencies)
    assert metric_value(side, f"regions.{path_segment(REGIONS[1])}.writes.p50_ms") in latencies


@pytest.mark.long
def test_tables_have_a_row_for_each_region(sides: dict[str, SideFindings]) -> None:
    labels = [row.label for row in reports.named_rows(sides.values(), "write-p50-by-region")]
    assert [f"Write latency, median, from {region}" in labels for region in REGIONS] == [True] * 3


@pytest.mark.long
def test_only_a_side_with_a_leader_reports_its_region(sides: dict[str, SideFindings]) -> None:
    headline = build_headline("[{system}'s leader was in {leader-region}].", sides)
    assert headline == f"Raft's leader was in {sides['leader'].leader_regions[0]}."


@pytest.mark.long
def test_cross_region_bytes_are_counted(sides: dict[str, SideFindings]) -> None:
    """Each node has its own region, so only the values of local clients stay within one."""
    for side in sides.values():
        total = side.bytes_per_operation or 0
        assert 0 < total / 2 < (side.region_bytes_per_operation or 0) < total
