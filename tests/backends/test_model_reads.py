"""Models read from the replicas that their products read from."""

from collections import Counter
from dataclasses import replace
from statistics import median

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.withheld import withholds_staleness
from replication.backends.models import LIKE, load_models
from replication.backends.registry import load_backend
from replication.checker.view import View
from replication.experiments.fuzz.seeds import find_failure
from replication.history import Outcome, Phase
from replication.plan.validation.model_limits import withheld_figures
from replication.protocol import MILLISECOND_NS, Family
from replication.running.simulation.execute import simulate
from tests.support.harness.model_pairs import model_plan

pytestmark = pytest.mark.long

ONE_KEY = {"mix": {"get": 0.9, "put": 0.1}, "keys": {"count": 1}, "clients": 3}
LOCAL = {"consistency": {"leader": {"get": "local"}}}
UNKNOWN_LAG = ["rds", "aurora", "cockroachdb", "spanner"]
REPLICA_READERS = [
    name
    for name in load_models()
    if load_backend(LIKE + name).family is Family.LEADER and name not in UNKNOWN_LAG
]
QUORUM = {"consistency": {"leaderless": {"get": "quorum", "put": "quorum"}}}


def history_of(plan):
    history = simulate(plan, plan.families[0]).history
    assert history.problems == []
    return history


def figure_of(history, metric):
    """Return a metric even if the model withholds it, because the mechanism is the subject here."""
    return metric_value(analyse(replace(history, withheld={})), metric)


def reads_of(history):
    return [op for op in history.operations if op.phase is Phase.LOAD and not op.kind.is_write]


@pytest.mark.parametrize("model", REPLICA_READERS)
def test_followers_are_stale_only_if_their_messages_are_late(model):
    delay = {"kind": "delay", "delay": "80ms", "target": "follower"}
    shares = []
    for faults in ([], [delay]):
        history = history_of(model_plan(model, *faults, workload=ONE_KEY | LOCAL))
        shares.append(figure_of(history, "stale-reads") / len(reads_of(history)))
    assert shares[0] < 0.02 < shares[1]


@pytest.mark.parametrize("model", [*UNKNOWN_LAG, "dynamodb"])
def test_a_model_withholds_the_staleness_of_replicas_that_it_does_not_imitate(model):
    for level, is_withheld in (("local", True), ("lease", False)):
        plan = model_plan(model, workload={"consistency": {"leader": {"get": level}}})
        assert withholds_staleness(withheld_figures(plan, Family.LEADER)) == is_withheld


@pytest.mark.parametrize("model", ["mongodb", "postgresql", "mysql-semi-sync"])
def test_the_staleness_of_a_replica_does_not_depend_on_the_gap_between_writes(model):
    workload = {**ONE_KEY, **LOCAL, "arrival": {"kind": "open", "rate": "15/s"}}
    history = history_of(model_plan(model, cluster={"nodes": 5}, workload=workload, seconds=20))
    assert len({read.node for read in reads_of(history)}) == 3
    assert (analyse(history).staleness.max_age_ms or 0) < 2


@pytest.mark.parametrize("kind", ["set", "append", "counter", "transfers"])
@pytest.mark.parametrize(
    ("model", "settings"),
    [
        ("mongodb", {"election_timeout_min": "1s"}),
        ("postgresql", {"detection_timeout": "1s", "synchronous_mode": True}),
    ],
)
def test_reading_a_write_that_is_rolled_back_violates_no_guarantee(model, settings, kind):
    partition = {"kind": "partition", "target": "leader", "for": "3s"}
    plan = model_plan(
        model, partition, settings=settings, workload={"kind": kind, **LOCAL}, seconds=5
    )
    simulated = simulate(plan, Family.LEADER)
    view = View(simulated.history)
    rolled_back = {
        write_id
        for event in view.events_named("log_truncated")
        for write_id in event.fields["write_ids"]
    }
    assert rolled_back & view.first_seen_ns.keys()
    assert find_failure(simulated) is None


@pytest.mark.parametrize(
    ("model", "workload", "nodes_per_client"),
    [
        ("dynamodb", {}, 3),
        ("dynamodb", {"consistency": {"leader": {"get": "local"}}}, 3),
        ("dynamodb", {"route": "reads-at-home"}, 1),
        ("zookeeper", {}, 1),
    ],
)
def test_reads_go_back_in_time_only_if_a_client_changes_its_replica(
    model, workload, nodes_per_client
):
    delay = {"kind": "delay", "delay": "40ms", "target": "follower"}
    history = history_of(model_plan(model, delay, workload=ONE_KEY | workload))
    pairs = {(read.client, read.node) for read in reads_of(history)}
    assert {*Counter(client for client, _ in pairs).values()} == {nodes_per_client}
    assert (figure_of(history, "time-travels") > 0) == (nodes_per_client > 1)


def three_sites(near_ms, far_ms):
    """Return a cluster in which south and colo have three of the five nodes."""
    far = f"{far_ms}ms"
    round_trips = {"north": {"south": far, "colo": far}, "south": {"colo": f"{near_ms}ms"}}
    return {"nodes": 5, "regions": ["north", "south", "colo"], "round_trips": round_trips}


@pytest.mark.parametrize(
    ("model", "near_ms", "far_ms", "mix"),
    [
        ("cassandra", 3, 24, {"get": 0.5, "put": 0.5}),
        ("cassandra", 30, 60, {"get": 1}),
    ],
)
def test_a_quorum_of_near_replicas_serves_reads_without_the_distant_region(
    model, near_ms, far_ms, mix
):
    kill = {"kind": "kill", "target": "north", "at": "2s"}
    workload = {**QUORUM, "mix": mix, "placement": ["n2", "n3", "n5"], "route": "pinned"}
    cluster = three_sites(near_ms, far_ms)
    # Cassandra still takes the crashed nodes for alive when their response times have expired.
    plan = model_plan(
        model, kill, cluster=cluster, settings={"n": 5}, workload=workload, seconds=14
    )
    history = history_of(plan)
    reads = reads_of(history)
    assert {read.outcome for read in reads} == {Outcome.OK}
    before = [read for read in reads if read.invoke_ns < history.faults[0].injected_ns]
    for phase in (before, reads[-50:]):
        latency_ns = median(read.complete_ns - read.invoke_ns for read in phase)
        assert latency_ns < (near_ms + 3) * MILLISECOND_NS


def test_the_replicas_of_a_single_region_keep_the_order_of_the_ring():
    delay = {"kind": "delay", "delay": "120ms", "target": "n1"}
    completions = []
    for settings in ({}, {"nearest_reads": False}):
        plan = model_plan("cassandra", delay, settings=settings, workload=QUORUM, seconds=3)
        completions.append([read.complete_ns for read in reads_of(history_of(plan))])
    assert completions[0] == completions[1]
