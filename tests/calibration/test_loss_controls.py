"""Controls for `lost-writes` and `lost-updates`, whose answers need no definition of either.

Each expected count comes from the requests and the final reads alone.
"""

import asyncio

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import is_lower_bound, metric_value
from replication.history import Outcome, Phase
from replication.plan.scenario import read_scenario
from replication.running.simulation.execute import simulate
from tests.support.harness.short_runs import assert_no_process_left, execute

pytestmark = pytest.mark.long

# Each system keeps one value for a key, and acknowledges as early as it can.
SETTINGS = {
    "raft": {},
    "sharded": {"split_at": "k0002"},
    "primary_backup": {"mode": "async", "fencing": False},
    "multi_leader": {"versions": "lww"},
    "dynamo": {"w": 1, "r": 1, "versions": "lww"},
    "epaxos": {},
}
PROTOCOLS = pytest.mark.parametrize("protocol", SETTINGS)
MAJORITY = {"w": 2, "r": 2}
REGIONS = ["Frankfurt", "Dublin", "Virginia"]

FEW_KEYS = {"mix": {"put": 1.0}}
KEY_FOR_EACH_WRITE = {"mix": {"insert": 1.0}}
READ_BEFORE_WRITE = {"mix": {"put": 1.0}, "read_before_write": True}
LIST = {"kind": "append", "mix": {"add": 1.0}, "update": {"leader": "put", "leaderless": "put"}}
COUNTER = LIST | {"kind": "counter"}


def fault(kind, target, at_ms, for_ms, **keys):
    return {"kind": kind, "target": target, "at": f"{at_ms}ms", "for": f"{for_ms}ms", **keys}


POWER_LOSS = fault("disk", "all", 900, 300, effect="lose-unsynced")
# n1 is the first primary. Each case has its faults, and the protocols that must lose writes.
LOSSES = {
    "power loss": ([POWER_LOSS], {*SETTINGS}),
    "wipe of all nodes": ([fault("wipe", "all", 900, 300)], {*SETTINGS}),
    "wipe of an isolated node": (
        [fault("partition", "n1", 500, 1400), fault("wipe", "n1", 1000, 1000)],
        {"primary_backup", "multi_leader", "dynamo"},
    ),
    "failover": (
        [fault("partition", "n1", 500, 700), fault("kill", "n1", 900, 1100)],
        {"primary_backup"},
    ),
    "split brain": ([fault("partition", "n1", 500, 1500)], {"primary_backup"}),
}


def make_plan(protocol, workload, faults=(), *, settings=None, duration="2500ms", **cluster):
    side = "leaderless" if protocol in ("dynamo", "epaxos") else "leader"
    settings = SETTINGS[protocol] | (settings or {})
    cluster = {"nodes": 3, "sync": "off", side: protocol, **cluster}
    tables = {
        "title": "A control",
        "question": "How much data is lost?",
        "run": {"side": side, "seed": 1, "duration": duration, "warmup": "200ms", "settle": "3s"},
        "cluster": cluster,
        side: {protocol: settings},
        "workload": {"arrival": {"kind": "open", "rate": "40/s"}, "keys": {"count": 3}, **workload},
        "fault": [*faults],
    }
    if protocol == "dynamo":
        settings["n"] = cluster["nodes"]
    return read_scenario(tables, "control", "control.toml").plan


def run(*arguments, **options):
    plan = make_plan(*arguments, **options)
    history = simulate(plan, plan.families[0], closely=True, invariants=False).history
    assert history.problems == []
    return history


def reported(history):
    """Return the lost writes and the lost updates, which must not be lower bounds."""
    findings, names = analyse(history), ("lost-writes", "lost-updates")
    assert not any(is_lower_bound(findings, name) for name in names)
    return tuple(metric_value(findings, name) for name in names)


def acknowledged(history):
    return [op for op in history.operations if op.kind.is_write and op.outcome is Outcome.OK]


def final_versions(history):
    versions = {}
    for op in history.operations:
        if op.phase is Phase.FINAL and op.outcome is Outcome.OK:
            versions[op.key] = op.seen
    return versions


def count_missing_keys(history):
    writes, finals = acknowledged(history), final_versions(history)
    assert len({write.key for write in writes}) == len(writes)
    return sum(not finals[write.key] for write in writes)


def count_missing_elements(history):
    kept = set()
    for versions in final_versions(history).values():
        for version in versions:
            kept.update(version.value.split(","))
    return sum(write.value.split(",")[-1] not in kept for write in acknowledged(history))


def count_missing_increments(history):
    total = 0
    for versions in final_versions(history).values():
        total += max(int(version.value) for version in versions)
    return len(acknowledged(history)) - total


def count_writes_before_the_restart(history):
    starts_ns = sorted(event.time_ns for event in history.events if event.name == "node_started")
    restart_ns = starts_ns[-len(history.nodes)]
    return sum(op.complete_ns < restart_ns for op in acknowledged(history))


@pytest.mark.core_cases(
    *(f"power loss-{protocol}" for protocol in SETTINGS),
    *(f"{case}-primary_backup" for case in LOSSES),
)
@PROTOCOLS
@pytest.mark.parametrize("case", LOSSES)
def test_few_keys_lose_as_many_writes_as_a_key_for_each_write(case, protocol):
    faults, losers = LOSSES[case]
    control = run(protocol, KEY_FOR_EACH_WRITE, faults)
    missing = count_missing_keys(control)
    assert missing > 3 if protocol in losers else missing == 0
    assert reported(control) == (missing, None)
    assert reported(run(protocol, FEW_KEYS, faults)) == (missing, None)


@PROTOCOLS
def test_a_torn_write_loses_only_the_writes_from_it_on(protocol):
    faults = [POWER_LOSS | {"torn": True}]
    # With one range, both runs have the same commits.
    options = {"nodes": 1, "settings": {"split_at": "z"} if protocol == "sharded" else {}}
    control = run(protocol, KEY_FOR_EACH_WRITE, faults, **options)
    missing = count_missing_keys(control)
    assert 0 < missing < count_writes_before_the_restart(control)
    assert reported(run(protocol, FEW_KEYS, faults, **options)) == (missing, None)


@PROTOCOLS
def test_later_load_does_not_undo_a_loss(protocol):
    workload = {"mix": {"get": 0.5, "put": 0.5}, "keys": {"count": 10}}
    short, long = (run(protocol, workload, [POWER_LOSS], duration=d) for d in ("1200ms", "5s"))
    assert reported(short) == reported(long) == (count_writes_before_the_restart(long), None)


@pytest.mark.parametrize("versions", ["lww", "dvv"])
@pytest.mark.parametrize("workload", [FEW_KEYS, READ_BEFORE_WRITE], ids=["blind", "updates"])
def test_durability_fails_when_all_replicas_lose_power(versions, workload):
    history = run("dynamo", workload, [POWER_LOSS], settings=MAJORITY | {"versions": versions})
    assert reported(history)[0] == count_writes_before_the_restart(history)
    assert analyse(history).findings["durability"].verdict == "violated"


@pytest.mark.parametrize(
    "faults", [[], [fault("kill", "n1", 900, 300)], [POWER_LOSS]], ids=["none", "crash", "power"]
)
@pytest.mark.parametrize("has_updates", [False, True], ids=["blind", "updates"])
def test_on_one_node_both_designs_lose_the_same(faults, has_updates):
    workload = FEW_KEYS | {"arrival": {"kind": "open", "rate": "200/s"}}
    duration = "2500ms"
    if has_updates:
        workload = LIST | {"arrival": {"kind": "open", "rate": "40/s", "think": "50ms"}}
        # The load ends with the fault. After it, Raft's election would make more updates overlap.
        faults, duration = [each | {"for": "1ms"} for each in faults], "901ms"
    raft, dynamo = (
        run(p, workload, faults, nodes=1, duration=duration) for p in ("raft", "dynamo")
    )
    assert reported(raft) == reported(dynamo)
    lost_writes, lost_updates = reported(raft)
    loses_power = any(each["kind"] == "disk" for each in faults)
    assert lost_writes == (count_writes_before_the_restart(raft) if loses_power else 0)
    assert lost_updates == (count_missing_elements(raft) - lost_writes if has_updates else None)


@pytest.mark.parametrize(
    ("protocol", "settings"),
    [*(pytest.param(p, {}, id=p) for p in SETTINGS), pytest.param("dynamo", MAJORITY, id="quorum")],
)
def test_lost_updates_are_what_a_list_or_a_counter_lacks(protocol, settings):
    options = {"settings": settings, "regions": REGIONS, "duration": "1500ms"}
    lists = run(protocol, LIST, **options)
    missing = count_missing_elements(lists)
    assert missing > 3
    assert reported(lists) == (0, missing)
    assert reported(run(protocol, READ_BEFORE_WRITE, **options)) == (0, missing)
    counters = run(protocol, COUNTER, **options)
    assert reported(counters) == (0, count_missing_increments(counters))


@pytest.mark.parametrize("protocol", ["raft", "dynamo"])
def test_a_crash_and_the_loss_of_a_region_cost_a_majority_only_updates(protocol):
    faults = [fault("kill", "n2", 500, 800), fault("partition", "Frankfurt", 2000, 800)]
    settings = {"w": 3, "r": 3} if protocol == "dynamo" else {}
    options = {"settings": settings, "regions": REGIONS, "nodes": 5, "duration": "3500ms"}
    keys = {"keys": {"count": 20, "pick": "zipfian"}}
    missing = count_missing_elements(run(protocol, LIST | keys, faults, **options))
    assert missing > 3
    assert reported(run(protocol, READ_BEFORE_WRITE | keys, faults, **options)) == (0, missing)


@PROTOCOLS
def test_a_missing_element_counts_once(protocol):
    workload = LIST | {"arrival": {"kind": "open", "rate": "40/s", "think": "50ms"}}
    history = run(protocol, workload, [POWER_LOSS])
    lost_writes, lost_updates = reported(history)
    assert lost_writes == count_writes_before_the_restart(history)
    assert lost_updates > 0
    assert lost_writes + lost_updates == count_missing_elements(history)


@pytest.mark.parametrize(
    ("protocol", "settings", "workload"),
    [
        ("raft", {}, LIST | {"update": {"leader": "compare-and-set"}}),
        ("dynamo", {"versions": "dvv"}, LIST),
        ("multi_leader", {"versions": "dvv"}, LIST),
    ],
    ids=["raft", "dynamo", "multi_leader"],
)
def test_siblings_and_refused_writes_are_not_lost(protocol, settings, workload):
    history = run(protocol, workload, settings=settings, regions=REGIONS, duration="1500ms")
    assert any(op.is_refused_conflict or len(op.seen) > 1 for op in history.operations)
    assert count_missing_elements(history) == 0
    assert reported(history) == (0, 0)


@pytest.mark.parametrize("protocol", ["dynamo", "multi_leader"])
def test_merging_the_siblings_of_a_counter_loses_what_the_counter_lacks(protocol):
    history = run(protocol, COUNTER, LOSSES["split brain"][0], settings={"versions": "dvv"})
    assert count_missing_increments(history) > 3
    assert reported(history) == (0, count_missing_increments(history))


@pytest.mark.parametrize("protocol", ["dynamo", "multi_leader"])
def test_a_partition_loses_updates_but_no_blind_puts(protocol):
    faults, _ = LOSSES["split brain"]
    load = {"arrival": {"kind": "open", "rate": "40/s", "spacing": "constant"}}
    history = run(protocol, FEW_KEYS | load, faults, duration="2s")
    last_puts = {write.key: write.write_id for write in acknowledged(history)}
    assert {key: only.write_id for key, (only,) in final_versions(history).items()} == last_puts
    assert metric_value(analyse(history), "lww-discarded") > 0
    assert reported(history) == (0, None)
    missing = count_missing_elements(run(protocol, LIST | load, faults))
    assert missing > 3
    assert reported(run(protocol, READ_BEFORE_WRITE | load, faults)) == (0, missing)


def run_on_processes(folder, *arguments, **options):
    plan = make_plan(*arguments, **options)
    history = asyncio.run(execute(plan, plan.families[0], folder)).history
    assert_no_process_left(folder)
    assert history.problems == []
    return history


@pytest.mark.processes
@PROTOCOLS
@pytest.mark.parametrize("case", ["power loss", "wipe of all nodes"], ids=["power", "wipe"])
@pytest.mark.core_cases("power-raft", "wipe-dynamo")
def test_real_nodes_lose_every_write_with_their_disks(case, protocol, tmp_path):
    faults = [each | {"for": "700ms"} for each in LOSSES[case][0]]
    history = run_on_processes(tmp_path, protocol, FEW_KEYS, faults, duration="4s")
    assert count_writes_before_the_restart(history) > 3
    assert reported(history) == (count_writes_before_the_restart(history), None)


@pytest.mark.processes
def test_a_real_asynchronous_failover_loses_what_the_lists_lack(tmp_path):
    """With compare-and-set, no client can overwrite an element."""
    workload = LIST | {"update": {"leader": "compare-and-set"}}
    faults = [fault("partition", "leader", 500, 2500), fault("kill", "previous", 1700, 1500)]
    history = run_on_processes(tmp_path, "primary_backup", workload, faults, duration="4s")
    assert count_missing_elements(history) > 0
    assert reported(history) == (count_missing_elements(history), 0)
