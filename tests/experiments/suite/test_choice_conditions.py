"""Each line of "When to choose which" holds under its conditions, and needs every one of them.

A trial simulates the configurations that a line recommends. For each condition, it then simulates
the nearest configuration that the line would include without that condition.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache

import pytest

from replication import api
from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.running.simulation.execute import simulate
from tests.support import published_choices as choices
from tests.support.published_choices import CHOICES, LASTING_COST, MINORITY

# A configuration is a tuple of overrides, of which the later ones win.
Settings = tuple[str, ...]

RAFT = ("run.side=leader",)
SHARDED = (*RAFT, "cluster.leader=sharded")
MULTI_LEADER = (*RAFT, "cluster.leader=multi_leader")
DYNAMO = ("run.side=leaderless", "leaderless.dynamo.versions=lww")
FIVE_NODES = "cluster.nodes=5"
SLOPPY = "leaderless.dynamo.quorum=sloppy"
ROUND_ROBIN = "workload.route=plain"
READS_AT_HOME = "workload.route=reads-at-home"
HOT_KEY = "workload.keys={count=1}"
FIRST_RANGE_ONLY = "workload.keys.count=40"
READ_MODIFY_WRITE = ("workload.mix={put=1}", "workload.read_before_write=true")

SHORT_RUN = ("expect=[]", "run.duration=2500ms", "run.warmup=200ms", "run.settle=1s")
LOW_LOAD = (
    "workload.arrival={kind='open',rate='60/s',spacing='constant'}",
    "workload.keys.count=10",
)
# The nodes have the CPU share of the published measurement, and fewer clients.
SATURATED = (
    *("expect=[]", "run.duration=2500ms", "run.warmup=1500ms", "run.settle=0s"),
    *("workload.clients=252", "workload.keys.count=588", "workload.keys.pick=uniform"),
)


def quorums(w: int, r: int) -> Settings:
    return f"leaderless.dynamo.w={w}", f"leaderless.dynamo.r={r}"


def fault(kind: str, keys: str = "target='n1'") -> str:
    return f"fault=[{{kind='{kind}',at='500ms',for='2s',{keys}}}]"


KILL, PAUSE, ISOLATE = fault("kill"), fault("pause"), fault("partition")
PAUSE_LEADER, PAUSE_FOLLOWER = (
    fault("pause", "target='leader'"),
    fault("pause", "target='follower'"),
)
DELAY = fault("delay", "target='n1',delay='120ms'")
SPLIT = fault("partition", "sides=[['n1','n2'],['n3','n4','n5']]")
SKEW = fault("clock", "target='n1',offset='200ms'")


@cache
def findings(scenario: str, settings: Settings):
    plan = api.load_scenario(scenario, settings).plan
    [family] = plan.families
    simulated = simulate(plan, family)
    assert simulated.broken is None
    return analyse(simulated.history)


def measure(metric: str, settings: Settings) -> float:
    side = findings("single-fault:leader-crash", (*SHORT_RUN, *LOW_LOAD, *settings))
    assert metric_value(side, "acknowledged-writes") > 0
    return metric_value(side, metric)


def gain(settings: Settings) -> float:
    """Return the throughput of seven nodes relative to that of three nodes with three copies."""
    common = tuple(each for each in settings if each not in EVERY_NODE)
    three = findings("write-throughput:3-nodes", (*SATURATED, *common))
    seven = findings("write-throughput:7-nodes", (*SATURATED, *settings))
    return metric_value(seven, "throughput") / metric_value(three, "throughput")


DYNAMO_ON_EVERY_NODE = ("leaderless.dynamo.n=7", *quorums(4, 4))
RANGES_ON_EVERY_NODE = "leader.sharded.replicas=7"
EVERY_NODE = (*DYNAMO_ON_EVERY_NODE, RANGES_ON_EVERY_NODE)


def regional_latency(settings: Settings) -> float:
    """Return the median write of a configuration, relative to Raft with the same clients."""
    common = ("expect=[]", "run.duration=1500ms", "run.warmup=200ms", "run.settle=1s")
    common += ("leader.raft.priority=n1", "workload.placement=['n3']", *settings)
    own, raft = (findings("wan-three-regions", each) for each in (common, (*common, *RAFT)))
    return metric_value(own, "write-p50") / metric_value(raft, "write-p50")


@dataclass(frozen=True)
class Trial:
    """``figure`` measures a configuration, and ``is_met`` says whether that meets the need."""

    figure: Callable[[Settings], float]
    is_met: Callable[[float], bool]
    recommended: Sequence[Settings]
    # For each condition of the line, configurations that violate only that one.
    without: Mapping[str, Sequence[Settings]]


CAS = "workload.mix={compare-and-set=1}"
CAS_AND_PUTS = "workload.mix={compare-and-set=0.5,put=0.5}"
CONTENDED = (
    "fault=[]",
    "workload.read_before_write=true",
    "workload.keys.count=1",
    "workload.arrival={kind='open',rate='60/s',think='20ms'}",
)
# Two of these nodes can serve 40 writes per second, but 110 need all three.
SLOW_NODES = (
    "simulation.processor={request='15ms',entry='2ms',message='100us'}",
    "workload.mix={put=1}",
)

TRIALS = {
    "more write throughput from more nodes": Trial(
        figure=gain,
        is_met=lambda gain: gain > 1.1,
        # Clients that don't know the ring gain less, but they do gain.
        recommended=[DYNAMO, (*DYNAMO, "workload.route=follow")],
        without={
            choices.MANY_KEYS: [(*DYNAMO, HOT_KEY)],
            choices.FEW_COPIES: [(*DYNAMO, *DYNAMO_ON_EVERY_NODE)],
        },
    ),
    "more write throughput from more nodes, with linearizability": Trial(
        figure=gain,
        is_met=lambda gain: gain > 1.1,
        recommended=[SHARDED],
        without={
            choices.MANY_RANGES: [(*SHARDED, FIRST_RANGE_ONLY)],
            choices.FEW_COPIES: [(*SHARDED, RANGES_ON_EVERY_NODE)],
        },
    ),
    "writes on both sides of a partition": Trial(
        figure=lambda settings: measure(MINORITY, (ISOLATE, *settings)),
        is_met=lambda acknowledged: acknowledged == 1,
        recommended=[
            MULTI_LEADER,
            (*MULTI_LEADER, FIVE_NODES),
            (*DYNAMO, *quorums(1, 1), *READ_MODIFY_WRITE),
            (*DYNAMO, *quorums(1, 1), FIVE_NODES, "leaderless.dynamo.n=5"),
        ],
        without={
            choices.ONE_COPY: [DYNAMO, (*DYNAMO, *quorums(1, 2), *READ_MODIFY_WRITE)],
            choices.REPLICA_ON_EACH_SIDE: [(*DYNAMO, *quorums(1, 1), FIVE_NODES)],
            choices.AVOIDS_OTHER_SIDE: [(*DYNAMO, *quorums(1, 1), ROUND_ROBIN)],
            choices.NO_COMPARE_AND_SET: [(*DYNAMO, *quorums(1, 1), CAS)],
        },
    ),
    "no stale reads in a partition": Trial(
        figure=lambda settings: measure("stale-reads", (ISOLATE, *settings)),
        is_met=lambda stale: stale == 0,
        recommended=[
            (*RAFT, READS_AT_HOME),
            (*RAFT, SKEW),
            DYNAMO,
            (*DYNAMO, *quorums(1, 3)),
            (*DYNAMO, FIVE_NODES, SPLIT),
            (*DYNAMO, "leaderless.dynamo.versions=dvv", SKEW),
        ],
        without={
            choices.LEADER_CONFIRMS: [(*RAFT, READS_AT_HOME, "leader.raft.default_read=local")],
            choices.QUORUMS_OVERLAP: [(*DYNAMO, *quorums(1, 2)), (*DYNAMO, *quorums(2, 1))],
            choices.STRICT_QUORUMS: [(*DYNAMO, FIVE_NODES, SPLIT, SLOPPY)],
            choices.NO_SKEW: [(*DYNAMO, SKEW)],
        },
    ),
    "faster writes across regions": Trial(
        figure=regional_latency,
        is_met=lambda ratio: ratio < 0.9,
        recommended=[DYNAMO],
        without={
            choices.FAR_FROM_LEADER: [(*DYNAMO, "workload.placement=['n1']")],
            choices.NEAREST_REPLICAS: [(*DYNAMO, *quorums(3, 1))],
            choices.NO_COMPARE_AND_SET: [(*DYNAMO, "workload.mix={get=0.5,compare-and-set=0.5}")],
        },
    ),
    "no wait for a failover after a crash": Trial(
        figure=lambda settings: measure("fault-failed-or-slow", (KILL, *settings)),
        is_met=lambda affected: affected <= 0.01,
        recommended=[
            DYNAMO,
            (*DYNAMO, *SLOW_NODES, "workload.arrival.rate=40/s"),
        ],
        without={
            choices.SPARE_REPLICA: [(*DYNAMO, *quorums(3, 1)), (*DYNAMO, *quorums(1, 3))],
            choices.CONNECTIONS_CLOSE: [(*DYNAMO, PAUSE)],
            choices.SPARE_CAPACITY: [(*DYNAMO, *SLOW_NODES, "workload.arrival.rate=110/s")],
        },
    ),
    "low latency despite a slow node": Trial(
        figure=lambda settings: measure(LASTING_COST, (DELAY, *settings)),
        is_met=lambda affected: affected < 0.1,
        recommended=[DYNAMO],
        without={
            choices.SPARE_REPLICA: [(*DYNAMO, *quorums(3, 1))],
            choices.ROUTES_AROUND: [(*DYNAMO, ROUND_ROBIN)],
        },
    ),
    "low latency for most requests despite a slow node, without health checks": Trial(
        figure=lambda settings: measure(LASTING_COST, (DELAY, ROUND_ROBIN, *settings)),
        is_met=lambda affected: affected < 0.5,
        recommended=[DYNAMO],
        without={choices.SPARE_REPLICA: [(*DYNAMO, *quorums(3, 1))]},
    ),
    "few timeouts while a node is paused": Trial(
        figure=lambda settings: measure(LASTING_COST, (PAUSE, *settings)),
        is_met=lambda affected: affected < 0.1,
        recommended=[(*RAFT, PAUSE_LEADER), (*RAFT, PAUSE_FOLLOWER), DYNAMO],
        without={
            choices.ROUTES_AROUND: [(*RAFT, PAUSE_FOLLOWER, ROUND_ROBIN), (*DYNAMO, ROUND_ROBIN)],
            choices.SPARE_REPLICA: [(*DYNAMO, *quorums(3, 1))],
        },
    ),
    "no lost updates, without merging siblings": Trial(
        figure=lambda settings: measure("lost-updates", (*CONTENDED, *settings)),
        is_met=lambda lost: lost == 0,
        recommended=[(*RAFT, CAS), (*DYNAMO, CAS), (*DYNAMO, *quorums(1, 1), CAS)],
        without={choices.ONLY_COMPARE_AND_SET: [(*RAFT, CAS_AND_PUTS), (*DYNAMO, CAS_AND_PUTS)]},
    ),
}


def test_every_line_and_each_of_its_conditions_has_a_trial():
    stated = {choice.need: set(choice.provided) for choice in CHOICES}
    assert stated == {need: set(trial.without) for need, trial in TRIALS.items()}
    for trial in TRIALS.values():
        assert trial.recommended
        assert trial.without
        assert all(trial.without.values())


@pytest.mark.long
@pytest.mark.parametrize("need", TRIALS)
def test_the_recommended_configurations_meet_the_need(need):
    trial = TRIALS[need]
    for settings in trial.recommended:
        assert trial.is_met(trial.figure(settings)), settings


@pytest.mark.long
@pytest.mark.parametrize(
    ("need", "condition"),
    [(need, condition) for need, trial in TRIALS.items() for condition in trial.without],
)
def test_the_need_is_not_met_without_a_condition(need, condition):
    trial = TRIALS[need]
    for settings in trial.without[condition]:
        assert not trial.is_met(trial.figure(settings)), settings


@pytest.mark.long
def test_the_load_that_two_nodes_cannot_serve_is_harmless_before_the_crash():
    settings = (KILL, *DYNAMO, *SLOW_NODES, "workload.arrival.rate=110/s")
    assert measure("baseline-failed-or-slow", settings) < 0.1
