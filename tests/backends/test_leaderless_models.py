"""The models of leaderless products show what their products do, or withhold the figure."""

from collections import Counter
from statistics import mean

import pytest

from replication import api
from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.backends.registry import load_backend
from replication.experiments.fuzz.seeds import find_failure
from replication.history import History, Operation, Outcome, Phase
from replication.history.files import read_history
from replication.plan.guarantees import effective_guarantees
from replication.plan.plan import Plan
from replication.plan.validation.model_limits import model_refusal, withheld_figures
from replication.protocol import MILLISECOND_NS, SECOND_NS, Family
from replication.running.simulation.execute import simulate
from tests.support.harness.model_pairs import model_plan, model_scenario

pytestmark = pytest.mark.long

SIDE = Family.LEADERLESS
QUORUM = {"r": 2, "w": 2}
POWER_LOSS = {"kind": "disk", "effect": "lose-unsynced"}
ZONES = {"nodes": 6, "zones": 3}
ZONES_IN_REGIONS = {"nodes": 6, "regions": ["us-east-1", "eu-west-1"], "zones": 3}
LOCAL_QUORUM = {"consistency": {"leaderless": {"get": "local-quorum", "put": "local-quorum"}}}
MANY_KEYS = {"keys": {"count": 500}, "clients": 60, "mix": {"get": 0.5, "put": 0.5}}


def run(plan: Plan) -> History:
    assert model_refusal(plan, SIDE) == ""
    simulated = simulate(plan, SIDE)
    assert simulated.broken is None
    return simulated.history


def requests(history: History, from_s: float = 0, until_s: float = 999) -> list[Operation]:
    """Return the workload's requests that began in an interval, counted from the first fault."""
    start_ns = history.faults[0].injected_ns if history.faults else 0
    load = [each for each in history.operations if each.phase is Phase.LOAD]
    return [each for each in load if from_s <= (each.invoke_ns - start_ns) / SECOND_NS < until_s]


def failed_share(operations: list[Operation]) -> float:
    return mean(each.outcome is not Outcome.OK for each in operations)


def latency_ms(operation: Operation) -> float:
    return (operation.complete_ns - operation.invoke_ns) / MILLISECOND_NS


def lost_writes(plan: Plan) -> float:
    return metric_value(analyse(run(plan)), "lost-writes")


# Unsynced writes and timestamps.


@pytest.mark.parametrize(
    ("model", "kind", "lost_min", "lost_max"),
    [
        ("cassandra", "kill", 0, 8),  # the last 100 ms
        ("cassandra", "power-loss", 20, 999),
        ("scylladb", "kill", 20, 999),
        ("scylladb", "stop", 0, 0),
        ("riak", "kill", 0, 0),
        ("riak", "power-loss", 20, 999),
        ("dynamo", "power-loss", 0, 0),
    ],
)
def test_the_whole_cluster_loses_the_writes_that_it_has_not_synced(model, kind, lost_min, lost_max):
    fault = {"kind": kind, "target": "all", "at": "3s", "for": "500ms"}
    if kind == "power-loss":
        fault |= POWER_LOSS
    plan = model_plan(model, fault, settings=QUORUM, workload=MANY_KEYS, seconds=4)
    assert lost_min <= lost_writes(plan) <= lost_max


@pytest.mark.parametrize(
    ("model", "fault", "age_max_s"),
    [
        ("redis-sentinel", POWER_LOSS, 1),
        ("redis-sentinel", {"kind": "kill"}, 0),
        ("mongodb-w1", {"kind": "kill"}, 0.1),
    ],
)
def test_redis_and_mongodb_lose_only_their_latest_writes(model, fault, age_max_s):
    fault = fault | {"target": "all", "at": "2s", "for": "200ms"}
    workload = {"arrival": {"kind": "open", "rate": "200/s"}, "mix": {"put": 1}}
    plan = model_plan(model, fault, workload=workload | {"keys": {"count": 5000}}, seconds=3)
    lost = metric_value(analyse(simulate(plan, Family.LEADER).history), "lost-writes")
    assert (lost > 0) == (age_max_s > 0)
    assert lost <= 1.3 * 200 * age_max_s


@pytest.mark.parametrize(
    ("model", "offset", "placement", "loses_writes"),
    [
        ("cassandra", "-2s", ["n1", "n2"], True),
        ("scylladb", "500ms", ["n2", "n3"], True),
        ("cassandra", "-2s", ["n1", "n3"], False),  # n2 only coordinates
        ("scylladb", "-2s", ["n2"], False),  # the timestamps of one application keep increasing
    ],
)
def test_a_wrong_clock_loses_writes_only_if_it_skews_some_of_the_clients(
    model, offset, placement, loses_writes
):
    fault = {"kind": "clock", "target": "n2", "offset": offset}
    workload = {"keys": {"count": 4}, "placement": placement}
    plan = model_plan(model, fault, settings=QUORUM, workload=workload, seconds=3)
    side = analyse(run(plan))
    assert (metric_value(side, "lost-writes") > 0) == loses_writes
    assert (metric_value(side, "stale-reads") > 0) == loses_writes
    assert any(note.kind == "weak-fault" for note in plan.notes) != loses_writes


def test_a_wrong_clock_skews_the_clients_on_real_processes_too(tmp_path):
    fault = {"kind": "clock", "target": "n2", "offset": "1h", "at": "500ms"}
    workload = {"keys": {"count": 30}, "placement": ["n1", "n2"]}
    scenario = model_scenario("cassandra", fault, settings=QUORUM, workload=workload, seconds=2)
    api.run(scenario, [SIDE], runs=tmp_path)
    history = read_history(tmp_path / "latest" / SIDE.value)
    seen = (version for each in history.operations for version in each.seen)
    stamps_ns = {version.write_id: version.timestamp_ns for version in seen}
    earliest_ns = min(stamps_ns.values())
    is_ahead = {
        (history.clients[each.client], stamps_ns[each.write_id] - earliest_ns > 600 * SECOND_NS)
        for each in requests(history, 0.5, 1.2)
        if each.write_id in stamps_ns
    }
    assert is_ahead == {("n1", False), ("n2", True)}


# Zones and regions.


@pytest.mark.parametrize("model", ["cassandra", "scylladb", "riak"])
def test_the_loss_of_a_zone_costs_each_key_one_replica(model):
    settings = QUORUM | ({"pr": 2, "pw": 2} if model == "riak" else {})
    kill = {"kind": "kill", "target": "zone-3"}
    plan = model_plan(model, kill, cluster=ZONES, settings=settings, workload=MANY_KEYS, seconds=3)
    assert failed_share(requests(run(plan), 0.01)) == 0
    assert model_refusal(plan, SIDE, on_processes=True) == ""
    assert effective_guarantees(plan, SIDE, load_backend(f"like:{model}")).overlap


def test_voldemort_places_replicas_without_regard_to_zones():
    kill = {"kind": "kill", "target": "zone-3"}
    plan = model_plan("voldemort", kill, cluster=ZONES, settings={"w": 3})
    assert not plan.backends[SIDE].settings.spread_replicas


@pytest.mark.parametrize("target", ["all", "majority", "us-east-1"])
def test_real_processes_refuse_a_kill_of_all_copies_of_a_write(target):
    kill = {"kind": "kill", "target": target}
    plan = model_plan("cassandra", kill, cluster=ZONES_IN_REGIONS, workload=LOCAL_QUORUM)
    assert model_refusal(plan, SIDE, on_processes=True)
    assert model_refusal(plan, SIDE) == ""


@pytest.mark.parametrize("nodes", [6, 12])
@pytest.mark.parametrize(
    ("fault", "in_flight_s"),
    [
        ({"kind": "kill", "target": "us-east-1a"}, 0.01),
        ({"kind": "partition", "target": "us-east-1"}, -1),
    ],
)
def test_local_quorum_survives_the_loss_of_a_zone_and_of_the_link(fault, in_flight_s, nodes):
    cluster, workload = ZONES_IN_REGIONS | {"nodes": nodes}, MANY_KEYS | LOCAL_QUORUM
    plan = model_plan("cassandra", fault, cluster=cluster, workload=workload, seconds=3)
    assert failed_share(requests(run(plan), in_flight_s)) == 0
    assert model_refusal(plan, SIDE, on_processes=True) == ""


@pytest.mark.parametrize(("model", "distant_share"), [("cassandra", 0), ("scylladb", 0.5)])
def test_only_cassandra_reads_from_the_nearest_other_region(model, distant_share):
    cluster = {"regions": ["Frankfurt", "Dublin", "Tokyo"]}
    workload = {"mix": {"get": 1}, "placement": ["n1"], "clients": 30}
    settings = QUORUM | {"hedge_percentile": "none"}
    plan = model_plan(model, cluster=cluster, settings=settings, workload=workload, seconds=3)
    share = mean(latency_ms(read) > 100 for read in requests(run(plan), 1))
    assert share == pytest.approx(distant_share, abs=0.15)


# Clean restarts.


@pytest.mark.parametrize("model", ["cassandra", "scylladb", "riak"])
def test_a_rolling_restart_fails_no_request_and_loses_no_write(model):
    restarts = [{"kind": "restart", "target": f"n{at}", "at": f"{at}s"} for at in (1, 2, 3)]
    history = run(model_plan(model, *restarts, settings=QUORUM, workload=MANY_KEYS, seconds=4))
    assert failed_share(requests(history, -1)) == 0
    findings = analyse(history)
    assert metric_value(findings, "lost-writes") == metric_value(findings, "stale-reads") == 0


def test_the_stale_reads_of_one_replica_after_a_restart_are_withheld():
    plan = model_plan("cassandra", {"kind": "restart", "target": "n1"})
    assert withheld_figures(plan, SIDE).keys() == {"staleness"}


# Lightweight transactions.


@pytest.mark.parametrize(("keys", "share_min", "share_max"), [(1, 0.05, 1), (1000, 0, 0.01)])
def test_lightweight_transactions_on_one_row_often_end_without_a_result(keys, share_min, share_max):
    workload = {
        "arrival": {"kind": "closed", "think": "50ms"},
        "clients": 48,
        "mix": {"put": 1},
        "keys": {"count": keys},
        "read_before_write": True,
        "update": {"leaderless": "compare-and-set"},
    }
    history = run(model_plan("cassandra", settings=QUORUM, workload=workload, seconds=2))
    outcomes = Counter(each.outcome for each in requests(history) if each.kind.is_write)
    assert share_min <= outcomes[Outcome.UNKNOWN] / outcomes.total() <= share_max


# Riak.


def test_the_survivor_of_two_riak_servers_misses_some_keys_at_the_first_read():
    workload = {"mix": {"get": 1}, "keys": {"count": 200}, "preload": True, "placement": ["n2"]}
    stop = {"kind": "stop", "target": "n1"}
    reads = requests(run(model_plan("riak", stop, cluster={"nodes": 2}, workload=workload)), 0.1)
    assert failed_share(reads) == 0
    first_reads = [*{read.key: read for read in reversed(reads)}.values()]
    # A user of Riak reported 10 to 30 %, and none at the second read.
    assert 0.1 <= mean(not read.seen for read in first_reads) <= 0.3
    assert all(read.seen for read in reads if read not in first_reads)


def test_an_isolated_riak_node_serves_again_once_it_has_given_up_its_peers():
    isolate = {"kind": "partition", "target": "n1"}
    workload = MANY_KEYS | {"route": "pinned", "placement": ["n1"]}
    plan = model_plan("riak", isolate, settings={"suspect_after": "2s"}, workload=workload)
    history = run(plan)
    assert failed_share(requests(history, 0, 0.8)) == 1
    assert failed_share(requests(history, 2.1)) == 0
    assert withheld_figures(plan, SIDE) == {}


def test_riak_converges_only_when_its_fallbacks_hand_off_their_data():
    isolate = {"kind": "partition", "target": "n1", "for": "4s"}
    workload = MANY_KEYS | {"mix": {"put": 1}}
    plan = model_plan("riak", isolate, settings={"suspect_after": "1s"}, workload=workload)
    side = analyse(run(plan))
    assert metric_value(side, "converged") > 50 * SECOND_NS
    assert metric_value(side, "hints-delivered") > 0


@pytest.mark.parametrize(
    ("target", "nodes", "settings"), [("n1", 3, {"r": 1}), ("majority", 5, {})]
)
def test_riak_withholds_reads_that_fallbacks_on_other_nodes_could_decide(target, nodes, settings):
    kill = {"kind": "kill", "target": target}
    plan = model_plan("riak", kill, cluster={"nodes": nodes}, settings=settings)
    assert withheld_figures(plan, SIDE).keys() == {"reads"}


# Voldemort.


@pytest.mark.parametrize(
    ("workload", "is_refused"),
    [
        ({"kind": "counter"}, True),
        ({"kind": "set", "update": "compare-and-set"}, True),
        ({"read_before_write": True}, True),
        ({"kind": "counter", "update": "put"}, False),  # it discards the version that it has read
    ],
)
def test_voldemort_refuses_an_update_whose_version_is_obsolete(workload, is_refused):
    racing = {"keys": {"count": 2}, "arrival": {"kind": "open", "rate": "80/s", "think": "30ms"}}
    side = analyse(run(model_plan("voldemort", workload=racing | workload, seconds=2)))
    assert bool(metric_value(side, "refused-conflicts")) == is_refused
    assert (metric_value(side, "lost-updates") == 0) == is_refused


def test_voldemort_loses_updates_that_replicas_on_both_sides_of_a_partition_accept():
    partition = {"kind": "partition", "target": "n1", "for": "10s"}
    workload = {"kind": "set", "keys": {"count": 3}, "clients": 30}
    plan = model_plan(
        "voldemort", partition, settings={"r": 1, "w": 1}, workload=workload, seconds=13
    )
    simulated = simulate(plan, SIDE)
    assert metric_value(analyse(simulated.history), "lost-updates") > 0
    assert find_failure(simulated) is None


def test_voldemort_waits_for_a_silent_node_among_the_first_two_replicas_and_then_avoids_it():
    pause = {"kind": "pause", "target": "n1"}
    history = run(model_plan("voldemort", pause, workload=MANY_KEYS, seconds=12))
    for is_write in (True, False):
        early = [each for each in requests(history, 0, 5) if each.kind.is_write is is_write]
        assert failed_share(early) == pytest.approx(2 / 3, abs=0.12)
    assert failed_share(requests(history, 7.5)) < 0.1


def test_voldemort_skips_a_killed_node_at_once():
    kill = {"kind": "kill", "target": "n1"}
    history = run(model_plan("voldemort", kill, workload=MANY_KEYS, seconds=3))
    assert failed_share(requests(history, 0.01)) == 0
    assert max(map(latency_ms, requests(history, 0.01))) < 50


@pytest.mark.parametrize(
    ("fault", "changes"),
    [
        ({"kind": "kill", "target": "majority"}, {}),
        ({"kind": "pause", "target": "n1"}, {"workload": {"arrival": {"kind": "closed"}}}),
        ({"kind": "delay", "target": "n1", "delay": "9ms"}, {"cluster": ZONES_IN_REGIONS}),
    ],
)
def test_voldemort_refuses_what_its_real_clients_or_log_would_decide(fault, changes):
    assert model_refusal(model_plan("voldemort", fault, seconds=20, **changes), SIDE)


@pytest.mark.parametrize(
    ("model", "target", "serves_them"),
    [
        ("cassandra", "n1", True),
        ("riak", "n1", True),
        ("postgresql", "leader", True),
        ("redis-sentinel", "leader", True),
        ("zookeeper", "leader", False),
    ],
)
def test_a_node_that_resumes_serves_the_writes_that_have_timed_out(model, target, serves_them):
    fault = {"kind": "pause", "target": target, "for": "3s"}
    plan = model_plan(model, fault, workload=MANY_KEYS)
    family = load_backend(f"like:{model}").family
    visible = metric_value(analyse(simulate(plan, family).history), "unknown-visible")
    assert (visible >= 10) == serves_them


@pytest.mark.parametrize(("model", "target"), [("etcd", "follower"), ("cassandra", "n1")])
def test_a_pause_that_is_shorter_than_the_timeout_fails_no_request(model, target):
    fault = {"kind": "pause", "target": target, "for": "700ms"}
    plan = model_plan(model, fault, workload=MANY_KEYS)
    history = simulate(plan, load_backend(f"like:{model}").family).history
    assert failed_share(requests(history)) == 0


@pytest.mark.processes
@pytest.mark.parametrize(
    ("model", "target", "serves_expired"),
    [("cassandra", "n1", True), ("zookeeper", "leader", False)],
)
def test_a_real_node_sheds_no_request_for_its_wait_during_a_pause(
    model, target, serves_expired, tmp_path
):
    fault = {"kind": "pause", "target": target, "for": "3s"}
    scenario = model_scenario(model, fault, workload=MANY_KEYS)
    family = load_backend(f"like:{model}").family
    side = api.run(scenario, [family], runs=tmp_path).sides[family]
    assert (metric_value(side, "unknown-visible") >= 10) == serves_expired
