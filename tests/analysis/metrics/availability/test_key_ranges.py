"""The failover of one key range is not hidden by the ranges that keep their leaders."""

from pathlib import Path

import pytest

from replication.analysis.metrics.lookup import longest_possible_outage, metric_value
from tests.support.own_scenarios import simulate_text

pytestmark = pytest.mark.long

MS = 1_000_000
LEADER_MOVED_AFTER_THE_LAST_WRITE = """
run = { side = "leader", seed = 1088, duration = "4352ms", warmup = "300ms", settle = "1s" }
cluster = { nodes = 5, leader = "sharded", spares = 1 }
leader.sharded.split_at = "k0008"
workload.mix = { get = 0.95, put = 0.05 }
workload.keys.count = 20
workload.value_bytes = 16
workload.clients = 6
workload.arrival = { kind = "closed", think = "100ms" }
fault = [{ kind = "replace", target = "leader", at = "1352ms" }]
"""
ONE_READ_WAITED = """
run = { side = "leader", seed = 1042, duration = "3660ms", warmup = "300ms", settle = "1s" }
cluster = { nodes = 3, leader = "sharded" }
leader.sharded.split_at = "k0008"
workload.mix = { get = 0.5, put = 0.4, delete = 0.1 }
workload.keys.count = 50
workload.value_bytes = 2000
workload.arrival = { kind = "open", rate = "20/s" }
fault = [{ kind = "kill", target = "leader-region", at = "1460ms", for = "1000ms" }]
"""


def test_reads_show_that_a_range_has_another_leader_than_at_its_last_write(tmp_path: Path) -> None:
    [run] = simulate_text(tmp_path, LEADER_MOVED_AFTER_THE_LAST_WRITE)
    side = run.sides["leader"]
    assert metric_value(side, "write-outage") == pytest.approx(287 * MS, abs=MS)
    assert metric_value(side, "read-outage") == pytest.approx(318 * MS, abs=MS)


def test_an_outage_is_unknown_if_too_few_requests_waited_for_a_lost_range(tmp_path: Path) -> None:
    [run] = simulate_text(tmp_path, ONE_READ_WAITED)
    side = run.sides["leader"]
    assert metric_value(side, "read-outage") is None
    assert longest_possible_outage(side, "read-outage") == pytest.approx(361 * MS, abs=MS)
