"""A loss after a fault that a guarantee excludes is reported, but is not a violation."""

from dataclasses import replace

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.findings import Verdict
from replication.analysis.metrics.lookup import metric_value
from replication.history.files import read_history
from replication.plan.load import load_scenario
from replication.promises import WipeTolerance
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.own_scenarios import simulate_text, summary_text

ALL_DISKS = """
run = { duration = "4s", warmup = "0s" }
cluster = { nodes = 3 }
workload = { arrival = { kind = "open", rate = "60/s" }, keys = { count = 5 } }
fault = [{ kind = "wipe", at = "1s", for = "300ms", target = "all" }]
"""
LEADER_DISKS = ALL_DISKS.replace("run = {", 'run = { side = "leader",')


@pytest.mark.long
@pytest.mark.parametrize("settings", ['versions = "dvv"', 'versions = "lww", r = 1, w = 1'])
def test_the_loss_of_all_disks_is_beyond_what_both_sides_tolerate(tmp_path, settings):
    [run] = simulate_text(tmp_path, f"{ALL_DISKS}leaderless.dynamo = {{ {settings} }}")
    for side in run.sides.values():
        assert side.verdict is not Verdict.VIOLATED
        assert side.beyond_tolerance == "3 of 3 nodes lost their disks"
        # Every key was overwritten later, so its final value shows no loss.
        assert metric_value(side, "lost-writes") >= 5
    shown = summary_text(run)
    assert "beyond what it tolerates" in shown
    assert "violated its guarantees" not in shown


@pytest.mark.long
def test_the_same_loss_within_the_tolerance_is_a_violation(tmp_path):
    [run] = simulate_text(tmp_path, LEADER_DISKS, keep=True)
    history = read_history(tmp_path / run.folder / "leader")
    for tolerance in WipeTolerance(every_guarantee=3), None:
        side = analyse(replace(history, wipe_tolerance=tolerance))
        assert (side.verdict, side.beyond_tolerance) == (Verdict.VIOLATED, "")


@pytest.mark.long
def test_a_users_expectation_on_durability_still_fails(tmp_path):
    expect = 'expect = [{ side = "leader", check = "durability" }]'
    [run] = simulate_text(tmp_path, LEADER_DISKS + expect)
    assert run.verdict is Verdict.VIOLATED


@pytest.mark.quick_cases("lease--200000-True")
@pytest.mark.parametrize(
    ("read", "drift_ppm", "is_excess"),
    [("lease", -200_000, True), ("lease", -50_000, False), ("linearizable", -200_000, False)],
)
def test_only_lease_reads_depend_on_bounded_drift(read, drift_ppm, is_excess):
    fault = f'fault=[{{kind="clock",target="n1",at="0s",drift_ppm={drift_ppm}}}]'
    settings = ["run.duration=300ms", "run.warmup=0s", f"leader.raft.default_read={read}", fault]
    history = simulate(load_scenario("steady", settings).plan, Family.LEADER).history
    assert bool(history.excess_drift) == is_excess


@pytest.mark.long
def test_a_node_that_stops_after_a_power_loss_without_syncs_is_no_error():
    plan = load_scenario("torn-write", ["cluster.sync=off"]).plan
    side = analyse(simulate(plan, Family.LEADER).history)
    assert side.problems
    assert side.beyond_tolerance == "a power loss without fsync"
    assert (side.verdict, side.errors) == (Verdict.UNKNOWN, [])


def power_loss_history(system, target, *settings):
    family = Family.LEADERLESS if system in ("dynamo", "epaxos") else Family.LEADER
    fault = f'kind="disk",effect="lose-unsynced",target="{target}",at="800ms",for="200ms"'
    overrides = [
        f'run={{duration="2500ms",warmup="0s",settle="1s",side="{family}"}}',
        f'cluster={{nodes=3,sync="off",{family}="{system}"}}',
        'workload={arrival={kind="open",rate="40/s"},keys={count=6}}',
        f"fault=[{{{fault}}}]",
        "expect=[]",
    ]
    return simulate(load_scenario("steady", [*overrides, *settings]).plan, family).history


@pytest.mark.long
@pytest.mark.parametrize(
    ("system", "target", "settings", "check"),
    [
        ("multi_leader", "all", [], "causal"),
        ("raft", "majority", ["run.seed=2"], "convergence"),
        ("raft", "all", ["workload.kind=counter"], "counter"),
        ("sharded", "all", ["workload.kind=set"], "elements"),
        ("primary_backup", "all", ["workload.kind=set"], "elements"),
        ("epaxos", "all", ["workload.kind=counter"], "counter"),
        ("dynamo", "all", ["workload.keys.count=500"], "durability"),
    ],
)
def test_a_power_loss_without_syncs_violates_no_guarantee(system, target, settings, check):
    side = analyse(power_loss_history(system, target, *settings))
    assert side.findings[check].verdict is Verdict.VIOLATED
    assert not side.findings[check].promised
    # Items and increments are guaranteed only with durability, so that check names the fault.
    excused = "durability" if check in ("counter", "elements") else check
    assert side.findings[excused].beyond_tolerance == "a power loss without fsync"
    assert side.verdict is not Verdict.VIOLATED


@pytest.mark.long
def test_a_power_loss_excuses_nothing_with_syncs_or_before_it():
    history = power_loss_history("multi_leader", "all")
    synced = replace(history, promises=replace(history.promises, synced=True))
    end_ns = history.load_end_ns
    later = replace(
        history, faults=[replace(history.faults[0], injected_ns=end_ns, healed_ns=end_ns)]
    )
    assert analyse(synced).verdict is analyse(later).verdict is Verdict.VIOLATED
