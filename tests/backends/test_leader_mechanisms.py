"""The leader-based models behave as their products do in failovers and clean restarts."""

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.backends.models import load_models
from replication.history import History, Operation, Outcome, Phase
from replication.plan.load import load_scenario
from replication.plan.plan import Plan
from replication.plan.scenario import read_scenario
from replication.plan.validation.model_limits import model_refusal, withheld_figures
from replication.protocol import SECOND_NS, Family
from replication.running.simulation.execute import simulate
from tests.support.harness.model_pairs import model_plan

pytestmark = pytest.mark.long

KILL_LEADER = {"kind": "kill", "target": "leader", "at": "2s"}
UNIFORM = {"keys": {"count": 120, "pick": "uniform"}, "clients": 30}
THREE_REGIONS = {"nodes": 5, "regions": ["us-east", "us-west", "eu-west"]}


def history_of(plan: Plan) -> History:
    assert model_refusal(plan, Family.LEADER) == ""
    history = simulate(plan, Family.LEADER).history
    assert history.problems == []
    return history


def write_outage_s(history: History) -> float:
    return metric_value(analyse(history), "write-outage") / SECOND_NS


def writes_between(history: History, from_s: float, until_s: float) -> list[Operation]:
    """Return the workload's writes that were due in this time after the first fault."""
    fault_ns = history.faults[0].injected_ns
    writes = (op for op in history.operations if op.phase is Phase.LOAD and op.kind.is_write)
    return [op for op in writes if from_s <= (op.intended_ns - fault_ns) / SECOND_NS < until_s]


def failed_share(writes: list[Operation]) -> float:
    return sum(write.outcome is not Outcome.OK for write in writes) / len(writes)


@pytest.mark.parametrize("model", ["cockroachdb", "dynamodb", "spanner"])
def test_a_crash_stops_only_the_ranges_that_the_node_led(model: str) -> None:
    low_s, high_s = load_models()[model].outage
    plan = model_plan(model, KILL_LEADER, workload=UNIFORM, seconds=int(high_s) + 4)
    history = history_of(plan)
    assert 0.15 < failed_share(writes_between(history, 0, 1)) < 0.55
    # The last heartbeat is older than the crash.
    assert low_s - 0.5 <= write_outage_s(history) <= high_s


def sharded_history(faults: list[dict[str, str]], **settings: object) -> History:
    timers = {"election_timeout_min": "1s", "election_timeout_max": "1200ms"}
    tables = {
        "run": {"side": "leader", "duration": "7s", "warmup": "0s", "operation_timeout": "300ms"},
        "cluster": {"nodes": 3, "leader": "sharded"},
        "leader": {"sharded": {**timers, "balance": "0s", **settings}},
        "workload": {**UNIFORM, "arrival": {"kind": "open", "rate": "120/s"}},
        "fault": faults,
    }
    return history_of(read_scenario(tables, "ranges", "ranges.toml").plan)


@pytest.mark.parametrize(("priority", "has_outage"), [("", True), ("n1", False)])
def test_sharded_raft_has_an_outage_only_if_a_range_loses_its_leader(
    priority: str, has_outage: bool
) -> None:
    kill = {"kind": "kill", "target": "n2", "at": "2s"}
    history = sharded_history([kill], split_at="k0041, k0081", round_robin=True, priority=priority)
    assert failed_share(writes_between(history, 0, 0.7)) < 0.6
    assert write_outage_s(history) == pytest.approx(1.1 if has_outage else 0, abs=0.25)


def test_each_fault_gets_the_outage_of_its_own_ranges() -> None:
    kills = [
        {"kind": "kill", "target": node, "at": at, "for": "1500ms"}
        for node, at in (("n2", "1500ms"), ("n3", "4500ms"))
    ]
    ranges = "k0021, k0041, k0061, k0081, k0101"
    history = sharded_history(kills, split_at=ranges, round_robin=True)
    outages_s = [impact.write_outage_ns / SECOND_NS for impact in analyse(history).fault_impacts]
    assert outages_s == pytest.approx([1.1, 1.1], abs=0.25)


@pytest.mark.parametrize(
    ("model", "settings", "leaders"),
    [
        ("spanner", {}, {"n1", "n4"}),
        ("spanner", {"priority": "us-west"}, {"n2", "n5"}),
        ("cockroachdb", {"priority": "eu-west"}, {"n3"}),
    ],
)
def test_the_preferred_region_leads_all_ranges(
    model: str, settings: dict[str, str], leaders: set[str]
) -> None:
    plan = model_plan(model, cluster=THREE_REGIONS, settings=settings, workload=UNIFORM, seconds=3)
    writes = (op for op in history_of(plan).operations if op.kind.is_write)
    assert {write.node for write in writes if write.outcome is Outcome.OK} == leaders


def test_spanner_is_refused_in_two_regions() -> None:
    plan = model_plan("spanner", cluster={"nodes": 4, "regions": ["us-east", "us-west"]})
    assert model_refusal(plan, Family.LEADER)


@pytest.mark.parametrize(("level", "is_withheld"), [("local", True), ("linearizable", False)])
def test_dynamodb_withholds_the_staleness_of_eventually_consistent_reads(
    level: str, is_withheld: bool
) -> None:
    workload = {"keys": {"count": 3, "pick": "own"}, "consistency": {"leader": {"get": level}}}
    plan = model_plan("dynamodb", workload=workload, seconds=2)
    assert ("staleness" in withheld_figures(plan, Family.LEADER)) == is_withheld
    assert metric_value(analyse(history_of(plan)), "stale-share") == (None if is_withheld else 0)


def test_a_crashed_galera_follower_stops_all_writes() -> None:
    kill = {**KILL_LEADER, "target": "follower"}
    assert 5 <= write_outage_s(history_of(model_plan("galera", kill, seconds=10))) <= 6


@pytest.mark.parametrize(("kind", "low_s", "high_s"), [("kill", 0.2, 1), ("pause", 9, 11.5)])
def test_zookeeper_replaces_a_crashed_leader_sooner_than_a_silent_one(
    kind: str, low_s: float, high_s: float
) -> None:
    plan = model_plan("zookeeper", {**KILL_LEADER, "kind": kind}, workload=UNIFORM, seconds=15)
    assert low_s <= write_outage_s(history_of(plan)) <= high_s


def test_a_restarted_semi_synchronous_source_blocks_writes_until_it_gives_up_its_replicas() -> None:
    plan = model_plan("mysql-semi-sync", {**KILL_LEADER, "for": "1s"}, workload=UNIFORM, seconds=20)
    findings = analyse(history_of(plan))
    assert metric_value(findings, "read-outage") / SECOND_NS == pytest.approx(1 + 3, abs=0.5)
    assert metric_value(findings, "write-outage") / SECOND_NS == pytest.approx(1 + 3 + 10, abs=0.5)


@pytest.mark.parametrize(
    ("model", "low_s", "high_s"),
    [
        # These hand their leadership over, and Redis is back before a Sentinel notices.
        ("etcd", 0, 0.3),
        ("cockroachdb", 0, 0.3),
        ("galera", 0, 0.3),
        ("mongodb", 0, 0.3),
        ("mongodb-w1", 0, 0.3),
        ("redis-sentinel", 0, 0.4),
        ("zookeeper", 0.2, 1),  # an election
        ("postgresql", 2, 3),  # a promotion
        ("redis-cluster", 2, 2.5),  # the master's delay after its start
        ("mysql", 3, 3.5),  # the source's restart
    ],
)
def test_a_clean_restart_of_the_leader_needs_no_failure_detection_and_loses_nothing(
    model: str, low_s: float, high_s: float
) -> None:
    history = history_of(model_plan(model, {**KILL_LEADER, "kind": "restart"}, workload=UNIFORM))
    findings = analyse(history)
    assert low_s <= (metric_value(findings, "write-outage") or 0) / SECOND_NS <= high_s
    assert metric_value(findings, "lost-writes") == 0
    plan = load_scenario("rolling-restart", [f"cluster.leader=like:{model}"]).plan
    assert model_refusal(plan, Family.LEADER) == ""


def test_the_outage_of_a_range_that_was_split_off_during_the_run_is_found() -> None:
    split = {"kind": "split", "key": "k0061", "at": "1500ms"}
    kill = {"kind": "kill", "target": "n1", "at": "4s"}
    history = sharded_history([split, kill], round_robin=True, balance="300ms")
    assert failed_share(writes_between(history, 2.5, 3.2)) < 0.8
    assert write_outage_s(history) == pytest.approx(1.1, abs=0.25)
