"""On whole clusters, a bad node costs the application nothing once its clients have left it."""

import asyncio
from pathlib import Path
from random import Random

import pytest

from replication.addons.engines.engine import StoredValue
from replication.addons.engines.kv_adapter import KvAdapter
from replication.history import History, Operation, OperationKind, Outcome, Phase
from replication.plan.load import load_scenario
from replication.plan.model import PlannedClient, PlannedOperation, Route
from replication.plan.plan import Plan
from replication.plan.scenario import make_plan
from replication.protocol import MILLISECOND_NS, SECOND_NS, Family
from replication.running.client.probes import PROBE_PREFIX
from replication.running.client.routing import Topology
from replication.running.client.session import Session
from replication.running.cluster.links import ClientLinks
from replication.running.runner.load import LoadDriver, LoadWindow
from replication.running.simulation.execute import simulate
from replication.running.simulation.loop import Timeline, VirtualClock, VirtualLoop
from replication.running.simulation.sides import execute_sides

pytestmark = pytest.mark.long

SLOW_NS = 100 * MILLISECOND_NS
HANGS = 'kind="pause"'
SLOW_NETWORK = 'kind="delay",delay="120ms"'
SLOW_DISK = 'kind="disk",effect="slow",delay="120ms"'
STALLED_DISK = 'kind="disk",effect="stall"'
LOW_RATE = 'workload.arrival={kind="open",rate="8/s"}'
CERTIFIED = ("cluster.leader=multi_leader", "leader.multi_leader.mode=certified")


def plan_with(fault: str, seconds: int, *overrides: str) -> Plan:
    """Return a plan in which n3 has ``fault`` for ``seconds``, and is then healthy for 5 s."""
    changes = [
        f'fault=[{{{fault},target="n3",at="2s",for="{seconds}s"}}]',
        f"run.duration={seconds + 7}s",
        "mix={get=0.1,put=0.9}",
        *overrides,
    ]
    return make_plan(load_scenario(Path(__file__).with_name("faulty_node.toml"), changes), 1)


def requests_between(history: History, start_ns: int, end_ns: int) -> list[Operation]:
    requests = [op for op in history.operations if op.phase is Phase.LOAD]
    return [op for op in requests if start_ns <= op.intended_ns < end_ns]


def assert_clients_leave_and_return(history: History, notice_s: int) -> None:
    (fault,) = history.faults
    steady = requests_between(history, fault.injected_ns + notice_s * SECOND_NS, fault.healing_ns)
    assert steady
    assert [op for op in steady if (op.first_node or op.node) == "n3"] == []
    last = requests_between(history, history.load_end_ns - 2 * SECOND_NS, history.load_end_ns)
    assert "n3" in {op.node for op in last}
    assert PROBE_PREFIX not in repr(history)


@pytest.mark.parametrize(
    "fault",
    [HANGS, SLOW_NETWORK, SLOW_DISK, pytest.param(STALLED_DISK, marks=pytest.mark.extended)],
)
def test_dynamo_has_no_slow_write_in_the_steady_state_at_a_low_rate(fault: str) -> None:
    history = simulate(plan_with(fault, 15, LOW_RATE), Family.LEADERLESS).history
    assert_clients_leave_and_return(history, 3)
    (record,) = history.faults
    for op in requests_between(history, record.injected_ns + 3 * SECOND_NS, record.healing_ns):
        assert op.outcome is Outcome.OK
        assert op.complete_ns - op.intended_ns < SLOW_NS


@pytest.mark.parametrize("fault", [HANGS, SLOW_NETWORK])
def test_the_same_rule_holds_where_followers_accept_writes(fault: str) -> None:
    history = simulate(plan_with(fault, 15, LOW_RATE, *CERTIFIED), Family.LEADER).history
    assert_clients_leave_and_return(history, 3)


def test_clients_do_not_return_to_a_slow_node_in_their_own_region() -> None:
    regions = 'cluster.regions=["Frankfurt","Dublin","Paris"]'
    rate = 'workload.arrival={kind="open",rate="30/s"}'
    history = simulate(plan_with(SLOW_NETWORK, 14, regions, rate), Family.LEADERLESS).history
    assert_clients_leave_and_return(history, 1)


@pytest.mark.processes
def test_probes_reach_real_nodes(tmp_path: Path) -> None:
    family = Family.LEADERLESS
    history = execute_sides(plan_with(SLOW_NETWORK, 2), [family], tmp_path)[family]
    (fault,) = history.faults
    during = requests_between(history, fault.injected_ns + SECOND_NS, fault.healing_ns)
    assert sum(op.node == "n3" for op in during) < len(during) / 6
    after = requests_between(history, fault.healed_ns, history.load_end_ns)
    assert "n3" in {op.node for op in after}
    assert PROBE_PREFIX not in repr(history)


class StoreWithSlowDisk:
    """A database whose node n1 delays its writes from second 1 to second 6."""

    def __init__(self) -> None:
        self.hosts = {node: node for node in ("n1", "n2")}
        self.texts: dict[str, str] = {}

    async def read(self, host, key, level):
        return StoredValue(self.texts[key]) if key in self.texts else None

    async def write(self, host, key, text, level) -> None:
        is_slow = host == "n1" and 1 <= asyncio.get_running_loop().time() < 6
        await asyncio.sleep(0.2 if is_slow else 0.002)
        self.texts[key] = text


def test_probes_pass_through_the_adapter_of_a_database() -> None:
    timeline = Timeline()

    async def nodes_by_second() -> list[str]:
        store, clock = StoreWithSlowDisk(), VirtualClock(timeline, 0)
        adapter = KvAdapter(store, "test/", lambda node: True, contexts=True)
        driver = LoadDriver(ClientLinks(adapter, clock, Random(1)))
        client = PlannedClient("c1", "n1", Route.FOLLOW)
        session = Session(client, Topology(Family.LEADERLESS, ("n1", "n2")), SECOND_NS)
        writes = (
            PlannedOperation("c1", second + 1, second * SECOND_NS, OperationKind.PUT, "k", "v")
            for second in range(10)
        )
        await driver.run([(session, writes)], LoadWindow(0, None, Phase.LOAD))
        await adapter.close()
        return [operation.node for operation in driver.operations]

    nodes = VirtualLoop(timeline).run(nodes_by_second(), pytest.fail, lambda: None)
    assert nodes == ["n1"] * 3 + ["n2"] * 4 + ["n1"] * 3
