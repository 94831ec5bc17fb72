"""Simulated nodes learn that a peer's connection has closed, and Dynamo then forwards elsewhere."""

from typing import Any

import pytest

from leaderless.dynamo import DynamoCore, DynamoSettings, backend
from replication.history import Outcome
from replication.plan.hardware import SimulationSettings
from replication.plan.model import LinkRule
from replication.plan.scenario import read_scenario
from replication.protocol import MILLISECOND_NS, Family, NodeId
from replication.running.simulation.execute import simulate
from replication.running.simulation.world import ClusterSpec, World

MS = MILLISECOND_NS


class Observed:
    """Three Dynamo nodes, and what n1 has learned about its connections."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        spec = ClusterSpec(backend, DynamoSettings(), ("n1", "n2", "n3"))
        self.world = World(spec, SimulationSettings(), seed=1)
        self._changes: list[tuple[NodeId, bool]] = []

        def record(core: DynamoCore, peer: NodeId, is_open: bool) -> None:
            if core.node_state.name == "n1":
                self._changes.append((peer, is_open))

        monkeypatch.setattr(DynamoCore, "on_connection_changed", record)
        self.world.start()
        assert self.changes_within(100 * MS) == []

    def changes_within(self, duration_ns: int) -> list[tuple[NodeId, bool]]:
        self.world.timeline.run(self.world.now_ns + duration_ns)
        changes, self._changes = self._changes, []
        return changes


@pytest.fixture
def observed(monkeypatch: pytest.MonkeyPatch) -> Observed:
    return Observed(monkeypatch)


def test_a_crash_closes_the_connection_and_a_start_opens_it(observed: Observed) -> None:
    observed.world.nodes["n2"].kill()
    assert observed.changes_within(5 * MS) == [("n2", False)]
    observed.world.nodes["n2"].start()
    assert observed.changes_within(5 * MS) == [("n2", True)]


def test_a_node_that_starts_is_refused_by_a_dead_peer(observed: Observed) -> None:
    observed.world.nodes["n2"].kill()
    observed.world.nodes["n1"].kill()
    observed.world.nodes["n1"].start()
    assert observed.changes_within(5 * MS) == [("n2", False)]


def test_a_pause_closes_nothing(observed: Observed) -> None:
    observed.world.nodes["n2"].pause()
    assert observed.changes_within(1_000 * MS) == []


def test_changes_take_the_delay_of_the_link_and_keep_their_order(observed: Observed) -> None:
    observed.world.network.set_rules([LinkRule("n1", "n2", delay_ns=50 * MS)])
    observed.world.nodes["n2"].kill()
    assert observed.changes_within(49 * MS) == []
    observed.world.network.set_rules([])
    observed.world.nodes["n2"].start()
    assert observed.changes_within(5 * MS) == [("n2", False), ("n2", True)]


def test_a_crash_behind_a_partition_is_noticed_when_that_heals(observed: Observed) -> None:
    observed.world.network.set_rules([LinkRule("n2", "n1", loss=1.0)])
    observed.world.nodes["n2"].kill()
    assert observed.changes_within(200 * MS) == []
    observed.world.network.set_rules([])
    assert observed.changes_within(5 * MS) == [("n2", False)]


@pytest.mark.long
@pytest.mark.core_cases("5-returns", "9-stays down")
@pytest.mark.parametrize("restart", [{}, {"for": "150ms"}], ids=["stays down", "returns"])
@pytest.mark.parametrize("nodes", [5, 9])
def test_a_crash_fails_only_the_writes_that_were_under_way(
    nodes: int, restart: dict[str, Any]
) -> None:
    tables = {
        "run": {"duration": "1s", "warmup": "100ms"},
        "cluster": {"nodes": nodes},
        "leaderless": {"dynamo": {"versions": "lww"}},
        "workload": {"arrival": {"kind": "open", "rate": "600/s"}, "mix": {"put": 1.0}},
        "fault": [{"kind": "kill", "target": "n4", "at": "300ms", **restart}],
    }
    history = simulate(read_scenario(tables, "crash", "crash.toml").plan, Family.LEADERLESS).history
    killed_ns = history.load_start_ns + 300 * MS
    later = [each for each in history.operations if each.invoke_ns > killed_ns + MS]
    assert len(later) > 300
    assert [each for each in later if each.outcome is not Outcome.OK] == []
