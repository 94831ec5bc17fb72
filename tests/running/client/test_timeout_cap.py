"""The timeout for a silent node has a cap, which one request at a time may exceed."""

import pytest

from replication.errors import QuorumTimeout
from replication.history import Outcome
from replication.plan.model import PlannedClient, Route
from replication.plan.scenario import make_plan, read_scenario
from replication.protocol import SECOND_NS, Family
from replication.running.client.attempts import Attempt, Wait
from replication.running.client.failure_detector import ATTEMPT_TIMEOUT_NS_MIN
from replication.running.client.retries import SILENT_DOUBLINGS_MAX, Call
from replication.running.client.routing import Router, Topology
from replication.running.simulation.execute import simulate
from replication.v1 import storage_pb2

CAP_NS = ATTEMPT_TIMEOUT_NS_MIN << SILENT_DOUBLINGS_MAX
DEADLINE_NS = 100 * SECOND_NS


@pytest.fixture
def router() -> Router:
    return Router(PlannedClient("c1", "n1", Route.FOLLOW), Topology(Family.LEADERLESS, ("n1",)))


def waits_ns(router: Router, attempts: int, *, is_silent: bool = True) -> list[int]:
    """Return the timeouts of a read's attempts, each of which times out."""
    call = Call(router, storage_pb2.GetRequest(key="k"), DEADLINE_NS)
    step, found = call.begin(0), []
    while len(found) < attempts:
        if isinstance(step, Wait):
            step = call.resume(step.until_ns)
        assert isinstance(step, Attempt)
        found.append(step.deadline_ns - call.attempt_start_ns)
        if is_silent:
            step = call.on_timeout(step.deadline_ns)
        else:
            step = call.on_error(step.deadline_ns, QuorumTimeout(1, 2))
    return found


def begin_write(router: Router) -> Call:
    write = Call(router, storage_pb2.PutRequest(key="k"), DEADLINE_NS)
    write.begin(0)
    return write


def test_a_read_keeps_to_the_cap_while_another_request_waits_longer(router: Router) -> None:
    begin_write(router)
    assert waits_ns(router, 6) == [CAP_NS // 4, CAP_NS // 2, *[CAP_NS] * 4]


def test_a_read_exceeds_the_cap_if_no_other_request_waits(router: Router) -> None:
    begin_write(router).abandon()
    assert waits_ns(router, 6)[-1] > 4 * CAP_NS
    assert router.detectors["n1"].long_waits == 0


def test_a_node_that_reports_its_own_timeouts_has_no_cap(router: Router) -> None:
    begin_write(router)
    assert waits_ns(router, 3, is_silent=False)[-1] == 4 * CAP_NS


@pytest.mark.long
@pytest.mark.parametrize("mix", [{"get": 1.0}, {"get": 0.5, "put": 0.5}], ids=str)
@pytest.mark.parametrize("family", Family)
def test_nodes_that_take_three_times_the_cap_serve_every_request(family: Family, mix) -> None:
    tables = {
        "run": {"duration": "10s", "operation_timeout": "30s"},
        "cluster": {"nodes": 3},
        "workload": {"arrival": {"kind": "open", "rate": "5/s"}, "mix": mix},
        "simulation": {"network": {"client_delay": "1500ms"}},
    }
    history = simulate(make_plan(read_scenario(tables, "far", "far.toml"), 1), family).history
    assert {operation.outcome for operation in history.operations} == {Outcome.OK}
