"""What clients saw from each region, and where the leader was."""

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.findings import SideFindings
from replication.analysis.headline.template import answer
from replication.analysis.metrics.lookup import measure, spelled
from replication.protocol import Family
from replication.report.rows import short
from replication.simulation.execute import simulate
from tests.support.harness import short_runs

REGIONS = ["west", "eu.mid 1", "east"]
ROUND_TRIPS = {"west": {"eu.mid 1": "40ms", "east": "80ms"}, "eu.mid 1": {"east": "40ms"}}


@pytest.fixture(scope="module")
def sides() -> dict[str, SideFindings]:
    cluster = {"nodes": 3, "regions": REGIONS, "round_trips": ROUND_TRIPS}
    plan = short_runs.plan(cluster=cluster, arrival={"kind": "closed"}, duration="3s")
    return {family.value: analyse(simulate(plan, family).history) for family in Family}


def test_a_write_is_fastest_in_the_region_of_the_leader(sides: dict[str, SideFindings]) -> None:
    side = sides["leader"]
    assert [(each.name, each.clients) for each in side.regions] == [(name, 2) for name in REGIONS]
    latencies = {each.writes.p50_ms or 0: each.name for each in side.regions}
    assert [latencies[min(latencies)]] == side.leader_regions
    assert measure(side, "write-p50-by-region") == max(latencies)
    assert measure(side, f"regions.{spelled(REGIONS[1])}.writes.p50_ms") in latencies


def test_tables_have_a_row_for_each_region(sides: dict[str, SideFindings]) -> None:
    columns = {name: [side] for name, side in sides.items()}
    labels = [each.label for each in short(columns, ["write-p50-by-region"])]
    assert [f"Write latency, median, from {each}" in labels for each in REGIONS] == [True] * 3


def test_only_a_side_with_a_leader_says_where_it_was(sides: dict[str, SideFindings]) -> None:
    said = answer("[{system}'s leader was in {leader-region}].", sides)
    assert said == f"Raft's leader was in {sides['leader'].leader_regions[0]}."


def test_what_crosses_a_border_is_counted(sides: dict[str, SideFindings]) -> None:
    """Each node is in a region of its own, so all that nodes send crosses, and some answers do."""
    for side in sides.values():
        between_nodes = side.bytes_per_operation or 0
        assert 0 < between_nodes < (side.region_bytes_per_operation or 0) < 2 * between_nodes
