"""The ``stop`` fault: a graceful shutdown after which the node stays down."""

import tomllib

import pytest

from replication.analysis.analyse import analyse
from replication.checker.findings import Verdict
from replication.history import History
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate

MS = 1_000_000


def run(faults: str, family: Family = Family.LEADER) -> History:
    text = f"""
        title = "Maintenance"
        question = "What does a clean shutdown cost?"
        run = {{ duration = "2s", warmup = "0s" }}
        cluster.nodes = 3
        workload = {{ arrival = {{ kind = "open", rate = "50/s" }}, keys.count = 5 }}
        fault = [{faults}]
    """
    return simulate(read_scenario(tomllib.loads(text), "x", "x.toml").plan, family).history


def event_times_ms(history: History, name: str, node: str | None = None) -> list[float]:
    return [
        (event.time_ns - history.load_start_ns) / MS
        for event in history.events
        if event.name == name and node in (None, event.node)
        if event.time_ns > history.load_start_ns
    ]


@pytest.mark.long
@pytest.mark.parametrize("family", Family)
@pytest.mark.parametrize(("length", "end_ms"), [("", 2000), (', for = "700ms"', 1200)])
def test_a_stopped_node_is_down_until_the_fault_ends(
    family: Family, length: str, end_ms: int
) -> None:
    history = run(f'{{ kind = "stop", at = "500ms", target = "n2"{length} }}', family)
    (fault,) = history.faults
    assert fault.effective
    assert fault.evidence == ["n2 shut down cleanly", "n2 was started again"]
    (started_ms,) = event_times_ms(history, "node_started", "n2")
    assert end_ms <= started_ms < end_ms + 500
    assert analyse(history).findings["durability"].verdict is Verdict.VALID


@pytest.mark.long
def test_a_stopped_leader_hands_over_before_any_election_timeout() -> None:
    stopped, killed = (
        run(f'{{ kind = "{kind}", at = "500ms", target = "leader" }}') for kind in ("stop", "kill")
    )
    assert event_times_ms(stopped, "leadership_transfer")
    assert min(event_times_ms(stopped, "election_started")) < 520
    assert min(event_times_ms(killed, "election_started")) > 700
    (failover,) = analyse(stopped).failovers
    assert failover.old_leader == stopped.faults[0].nodes[0]


def test_stopping_a_dead_node_keeps_it_down() -> None:
    history = run(
        '{ kind = "kill", at = "200ms", for = "400ms", target = "n2" },'
        '{ kind = "stop", at = "400ms", for = "800ms", target = "n2" }'
    )
    assert history.faults[1].effective
    assert min(event_times_ms(history, "node_started", "n2")) >= 1200


@pytest.mark.long
def test_raft_serves_while_a_distant_and_a_near_follower_stop_in_turn() -> None:
    text = """
        run = { duration = "6s", side = "leader" }
        cluster = { nodes = 3, regions = ["Virginia", "Seoul"] }
        leader.raft.priority = "n1"
        fault = [
            { kind = "bandwidth", target = "Seoul", bandwidth = "128KB/s", at = "0s" },
            { kind = "stop", target = "n2", at = "1s", for = "2s" },
            { kind = "stop", target = "n3", at = "4s" },
        ]
        [workload]
        arrival = { kind = "open", rate = "300/s" }
        placement = ["n1"]
        mix = { get = 0.9, put = 0.1 }
        value_bytes = 128
    """
    plan = read_scenario(tomllib.loads(text), "stops", "stops.toml").plan
    assert {op.outcome for op in simulate(plan, Family.LEADER).history.operations} == {"ok"}
