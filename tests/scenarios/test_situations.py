"""A built-in scenario creates the situation that it describes, and its figure has that cause.

The evidence is the history, or a control run without the cause.
"""

import re
from collections import Counter

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.experiments.batch.sweeps import expand_variants
from replication.history import Outcome, Phase
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.plan.scenario_topics import TOPICS
from replication.protocol import Family
from replication.report.pages.summary import main_table
from replication.running.simulation.execute import simulate
from tests.support.harness import shipped_runs

pytestmark = pytest.mark.long
LEADER, LEADERLESS = Family


def history_of(name, family, *overrides):
    return simulate(make_plan(load_scenario(name, overrides, [family]), 3), family).history


def load(history):
    return [operation for operation in history.operations if operation.phase is Phase.LOAD]


def test_half_seen_counts_the_reads_whose_keys_differ_in_their_transactions():
    history = history_of("half-seen", LEADERLESS, "run.duration=3s")
    transaction_of = {op.write_id: op.transaction for op in history.operations if op.write_id}
    seen = {}
    for read in (op for op in history.operations if op.transaction and not op.kind.is_write):
        seen.setdefault(read.transaction, []).append(
            [transaction_of[v.write_id] for v in read.seen]
        )
    incomplete = sum({*order} != {*items} for order, items in seen.values())
    assert any(order != items and {*order} == {*items} for order, items in seen.values())
    assert metric_value(analyse(history), "half-orders") == incomplete > 0


def test_lost_updates_of_racing_clients_need_no_crash_and_the_summary_says_so():
    racing = ["run.side=leader", "workload.read_before_write=true", "workload.keys.pick=zipfian"]
    run, control = shipped_runs.simulate("leader-crash", racing, control=True)
    assert all(metric_value(each.sides["leader"], "lost-updates") for each in (run, control))
    assert "races between clients" in main_table([run]).note


def test_no_two_clients_of_leader_crash_write_one_key():
    history = history_of("leader-crash", LEADER, "run.duration=6s")
    writes = Counter(op.key for op in load(history) if op.kind.is_write)
    assert {*writes.values()} == {1}
    assert not metric_value(analyse(history), "lost-updates")


@pytest.mark.parametrize("name", [*TOPICS["Crashes and failover"], "wan-leader-crash"])
def test_no_scenario_on_a_crash_has_updates_that_could_race(name):
    for variant in expand_variants(name, (), {}, tuple(Family)):
        assert not getattr(variant.scenario.plan.workload, "reads_before_each_write", False)


def test_reads_wait_at_the_paused_leader_until_it_resumes():
    history = history_of("leader-pause", LEADER, "run.duration=6s")
    [pause] = history.faults
    reads = [op for op in load(history) if not op.kind.is_write and op.outcome is Outcome.OK]
    waited = [op for op in reads if op.invoke_ns + 10**8 < pause.healed_ns < op.complete_ns]
    assert waited
    assert metric_value(analyse(history), "stale-reads") == 0


@pytest.mark.parametrize("family", Family)
def test_torn_write_interrupts_writes_to_the_disks(family):
    history = history_of("torn-write", family, "fault[1].at=2s", "run.duration=4s")
    lost = re.findall(r"(\d+) unsynced", " ".join(history.faults[0].evidence))
    assert sum(map(int, lost)) > 0
    assert metric_value(analyse(history), "lost-writes") == 0


def test_the_node_that_leaves_has_acknowledged_writes_alone():
    history = history_of("leave-with-hints", LEADERLESS)
    partition, leave, _ = history.faults
    alone = []
    for op in load(history):
        if op.outcome is Outcome.OK and op.kind.is_write and [*op.replicas] == ["n1"]:
            alone.append(partition.injected_ns < op.invoke_ns < leave.injected_ns)
    assert sum(alone) > 1
    assert metric_value(analyse(history), "lost-writes") == 0


@pytest.mark.parametrize(("variant", "family"), [("plain", LEADER), ("conditional", LEADERLESS)])
def test_consensus_applies_writes_that_timed_out(variant, family):
    history = history_of(f"write-timeout-appears:{variant}", family)
    timed_out = {op.write_id for op in load(history) if op.outcome is Outcome.UNKNOWN}
    read = {version.write_id for op in history.operations for version in op.seen}
    assert timed_out & read


def test_the_lost_writes_of_mixed_cas_need_the_clock_skew():
    overrides = ["run.side=leaderless"]
    run, control = shipped_runs.simulate("mixed-cas:mixed", overrides, control=True)
    lost = [metric_value(each.sides["leaderless"], "lost-writes") for each in (run, control)]
    assert lost[0] > lost[1] == 0
    assert "due to the skew" in run.answer
    assert "due to the skew" not in control.answer


def test_the_killed_node_of_quorum_table_stores_an_average_part_of_the_keys():
    overrides = ("fault=[]", "expect=[]", "measures=[]", "answer=''", "run.duration=1500ms")
    history = history_of("quorum-table:n3-w2-r2", LEADERLESS, *overrides)
    stored = Counter(replica.node for replica in history.contents if replica.owner)
    assert stored["n5"] == stored.total() / 5


def test_an_original_node_leaves_in_add_and_remove_node():
    plan = load_scenario("add-and-remove-node").plan
    assert {*plan.faults[1].targets.values()} <= {*plan.nodes}


def test_a_model_that_delays_its_hints_delivers_them_before_the_run_ends():
    history = history_of("hinted-handoff:hints", LEADERLESS, "cluster.leaderless=like:cassandra")
    side = analyse(history)
    assert [metric_value(side, name) for name in ("hints-delivered", "differing-at-end")] == [1, 0]


@pytest.mark.parametrize(("variant", "quorum"), [("one", 1), ("quorum", 2)])
def test_a_model_takes_the_quorums_of_the_database_that_it_replaces(variant, quorum):
    scenario = load_scenario(f"cassandra-levels:{variant}", ["cluster.leaderless=like:cassandra"])
    settings = scenario.plan.backends[LEADERLESS].settings
    assert (settings.r, settings.w, scenario.unused) == (quorum, quorum, {})


def test_lagging_follower_has_the_cost_of_the_catch_up_in_every_column():
    overrides = ["rate=100/s", "run.duration=9s"]
    for run in shipped_runs.simulate("lagging-follower", overrides):
        for side in run.sides.values():
            assert metric_value(side, run.measures[0]) > 0
