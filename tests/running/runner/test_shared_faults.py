"""A fault with one target hits both sides at the same time."""

from replication.plan.load import load_scenario
from replication.protocol import MILLISECOND_NS, Family
from replication.running.simulation.execute import simulate


def test_the_second_side_waits_as_long_as_the_first_waited_for_a_leader():
    faults = '[{kind="kill",target="leader",at="100ms"},{kind="pause",target="leader",at="150ms"}]'
    settings = ["run.duration=1200ms", "run.warmup=0s", "rate=5/s", f"fault={faults}"]
    settings += ["cluster.nodes=3", "workload.keys.count=1"]
    plan = load_scenario("steady", settings).plan
    first = simulate(plan, Family.LEADER)
    second = simulate(plan, Family.LEADERLESS, resolved=first.resolved)
    histories = first.history, second.history
    ours, theirs = (each.faults[1].injected_ns - each.load_start_ns for each in histories)
    assert ours > 300 * MILLISECOND_NS
    assert abs(ours - theirs) < 5 * MILLISECOND_NS
