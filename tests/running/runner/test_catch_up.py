"""The convergence time and the divergent keys, against faults whose repair is known."""

import asyncio
from dataclasses import replace

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import is_lower_bound, metric_value
from replication.checker.findings import Verdict
from replication.history import Outcome, Phase, faults_end_ns
from replication.history.files import read_history, write_history
from replication.plan.scenario import read_scenario
from replication.protocol import MILLISECOND_NS as MS
from replication.protocol import Family
from replication.replica import Record, Replica, Value, make
from replication.running.runner.catch_up import CatchUpWatcher
from replication.running.simulation.execute import simulate
from tests.support.harness import short_runs

pytestmark = pytest.mark.long

CRASH = {"kind": "kill", "target": "n3", "at": "300ms", "for": "700ms"}
LATE_HINTS = {"anti_entropy": "0s", "hint_delay_min": "1s", "hint_delay_max": "1s"}
NO_REPAIR = {"anti_entropy": "0s", "hints": "off"}


class Copy(Record):
    key: str
    value: Value


class Resends(Replica):
    """Sends each write to all peers, and all its values when it has run for two seconds."""

    family = "leaderless"

    def start(self):
        self.set_timer("resend", 2000 * MS)

    def on_timer(self, timer):
        for key in self.values:
            self.replicate(key)

    def replicate(self, key):
        for peer in self.peers:
            self.send(peer, Copy(key, self.values[key]))

    def write(self, request):
        self.values[request.key] = request.value
        self.replicate(request.key)
        self.answer(request)

    def read(self, request):
        self.answer(request, self.values.get(request.key))

    def receive(self, sender, message):
        self.values[message.key] = message.value


resends = make(Resends)


def plan_of(backend, settings, *faults, run=(), cluster=(), **workload):
    is_leaderless = backend in ("dynamo", "epaxos") or ":" in backend
    family = Family.LEADERLESS if is_leaderless else Family.LEADER
    scenario = {
        "title": "Catch-up",
        "question": "How long does a replica take to catch up?",
        "run": {"duration": "2500ms", "warmup": "0s", "settle": "1s", **dict(run)},
        "cluster": {"nodes": 3, family.value: backend, **dict(cluster)},
        **({family.value: {backend: settings}} if settings else {}),
        "workload": {
            "clients": 4,
            "placement": ["n1", "n2"],
            "mix": {"put": 1.0},
            "keys": {"count": 200, "pick": "uniform"},
            "arrival": {"kind": "open", "rate": "30/s"},
            **workload,
        },
        "fault": list(faults),
    }
    return read_scenario(scenario, "catch-up", "catch-up.toml").plan, family


def simulated(*arguments, **options):
    history = simulate(*plan_of(*arguments, **options), closely=True).history
    assert not history.problems
    return history


def keys_written(history, start_ns=None):
    """Return the keys of the writes that were acknowledged during the fault."""
    fault = history.faults[0]
    start_ns = fault.injected_ns if start_ns is None else start_ns
    return {
        write.key
        for write in history.operations
        if write.kind.is_write and write.outcome is Outcome.OK
        if start_ns < write.complete_ns < fault.healed_ns
    }


def assert_is_within_the_bounds_of_the_comparisons(history):
    report = analyse(history).convergence
    bounds = analyse(replace(history, catch_up=None)).convergence
    assert report.converged_ns == faults_end_ns(history.faults) + report.after_heal_ns
    # A log is applied up to a heartbeat after it is stored, and a store is synced after it changes.
    assert (bounds.after_heal_ns or 0) - 60 * MS <= report.after_heal_ns
    assert report.after_heal_ns <= bounds.at_most_ns + 10 * MS


SYSTEMS = {
    "raft": ("raft", {"priority": "n1"}),
    "primary-backup": ("primary_backup", {"mode": "async"}),
    "multi-leader": ("multi_leader", {}),
    "certified": ("multi_leader", {"mode": "certified"}),
    "sharded": ("sharded", {}),
    "dynamo": ("dynamo", {}),
    "dynamo-lww": ("dynamo", {"versions": "lww"}),
    "epaxos": ("epaxos", {}),
}


@pytest.mark.parametrize("system", SYSTEMS)
def test_a_restarted_node_lacks_the_keys_that_were_written_meanwhile(system):
    history = simulated(*SYSTEMS[system], CRASH, run={"duration": "1500ms"})
    missed = len(keys_written(history))
    assert 10 < missed <= analyse(history).convergence.differing_at_heal <= missed + 1
    assert_is_within_the_bounds_of_the_comparisons(history)


@pytest.mark.parametrize("system", ["primary-backup", "dynamo-lww"])
def test_a_wiped_node_lacks_every_key(system):
    wipe = {**CRASH, "kind": "wipe"}
    history = simulated(*SYSTEMS[system], wipe, run={"duration": "1500ms", "settle": "5s"})
    assert analyse(history).convergence.differing_at_heal == len(keys_written(history, 0))
    assert_is_within_the_bounds_of_the_comparisons(history)


def test_writes_that_a_failover_discards_count_until_the_old_primary_has_dropped_them():
    partition = {"kind": "partition", "target": "leader", "at": "300ms", "for": "1s"}
    history = simulated(*SYSTEMS["primary-backup"], partition)
    assert_is_within_the_bounds_of_the_comparisons(history)


@pytest.mark.parametrize("system", ["raft", "dynamo"])
def test_a_replaced_node_is_not_waited_for(system):
    replacement = {"kind": "replace", "target": "n3", "at": "500ms"}
    history = simulated(*SYSTEMS[system], replacement, cluster={"spares": 1})
    assert_is_within_the_bounds_of_the_comparisons(history)


@pytest.mark.parametrize(
    "run", [{}, {"duration": "3s", "settle": "5s"}, {"warmup": "200ms"}, {"duration": "1200ms"}]
)
def test_a_hint_delay_is_the_convergence_time_however_the_run_is_timed(run):
    history = simulated("dynamo", LATE_HINTS, CRASH, run={"settle": "2s", **run})
    report = analyse(history).convergence
    assert report.differing_at_heal == len(keys_written(history))
    assert 1000 * MS < report.after_heal_ns < 1200 * MS
    assert not report.lower_bounds


def test_new_writes_to_a_key_do_not_delay_its_convergence():
    slow = {"regions": ["us-east", "us-west", "eu-west"]}
    busy = {"keys": {"count": 1}, "arrival": {"kind": "open", "rate": "60/s"}}
    for system in ("raft", "epaxos"):
        history = simulated(*SYSTEMS[system], CRASH, cluster=slow, **busy)
        assert history.catch_up.is_complete
        assert history.catch_up.end_ns < history.load_end_ns - 500 * MS, system


def test_the_final_reads_are_not_the_systems_repair():
    history = simulated("dynamo", NO_REPAIR, CRASH, run={"duration": "1s"})
    assert not history.samples[-1].differing, "the final reads have repaired every key"
    for stored in (history, replace(history, catch_up=None)):
        side = analyse(stored)
        assert side.findings["convergence"].verdict is Verdict.VIOLATED
        assert {*side.convergence.differing_at_end} >= keys_written(history)
        assert is_lower_bound(side, "converged")
        assert side.convergence.after_heal_ns > 1000 * MS
        assert side.convergence.converged_ns is None


def test_a_key_whose_tombstone_was_purged_before_the_fault_is_not_divergent():
    settings = {"tombstone_grace": "200ms"}
    deletes = {"mix": {"delete": 1.0}}
    crash = {**CRASH, "at": "2s", "for": "200ms"}
    history = simulated("dynamo", settings, crash, run={"settle": "5s"}, **deletes)
    assert history.catch_up.is_complete
    assert analyse(history).convergence.differing_at_heal < len(keys_written(history, 0)) / 2


def test_without_a_fault_only_the_end_is_checked():
    side = analyse(simulated("dynamo", {}, run={"duration": "500ms"}))
    assert metric_value(side, "converged") is metric_value(side, "differing-at-heal") is None
    assert metric_value(side, "differing-at-end") == 0
    assert side.findings["convergence"].verdict is Verdict.VALID


def test_a_protocol_without_progress_reports_is_compared_from_the_end_of_the_fault(tmp_path):
    history = simulated("tests.running.runner.test_catch_up:resends", {}, CRASH)
    report = analyse(history).convergence
    assert report.differing_at_heal == len(keys_written(history, 0)), "it has no disk"
    assert 2000 * MS < report.converged_ns < 2050 * MS
    assert not report.lower_bounds
    write_history(history, tmp_path)
    assert read_history(tmp_path).catch_up == history.catch_up


def test_a_slow_first_comparison_does_not_multiply_the_convergence_time(monkeypatch):
    """A real node that has just started is slow to answer."""
    compare, waits_s = CatchUpWatcher.compare, [0.4]

    async def compare_slowly_once(watcher):
        await compare(watcher)
        if waits_s:
            await asyncio.sleep(waits_s.pop())

    monkeypatch.setattr(CatchUpWatcher, "compare", compare_slowly_once)
    history = simulated("tests.running.runner.test_catch_up:resends", {}, CRASH)
    assert 2000 * MS < analyse(history).convergence.converged_ns < 2050 * MS


def on_processes(folder, *arguments, **options):
    history = asyncio.run(short_runs.execute(*plan_of(*arguments, **options), folder)).history
    assert not history.problems
    return history


@pytest.mark.processes
def test_a_hint_delay_shows_on_real_nodes(tmp_path):
    history = on_processes(tmp_path, "dynamo", LATE_HINTS, CRASH, run={"settle": "5s"})
    report = analyse(history).convergence
    assert not report.lower_bounds
    started_ns = max(event.time_ns for event in history.events if event.name == "node_started")
    assert report.converged_ns - started_ns > 1000 * MS
    # The node gets the writes at both edges of the fault, while it is being killed or polled.
    # It may also lack those that were still in flight at the healing, or whose outcome is unknown.
    fault = history.faults[0]
    overlapping = {
        write.key
        for write in history.operations
        if write.kind.is_write and write.outcome is not Outcome.FAIL
        if write.invoke_ns <= fault.healed_ns
        if write.complete_ns is None or write.complete_ns > fault.injected_ns
    }
    assert len(keys_written(history)) / 2 < report.differing_at_heal <= len(overlapping) + 2
    delivered_ns = [event.time_ns for event in history.events if event.name == "hints_delivered"]
    assert report.converged_ns <= max(delivered_ns) + 200 * MS


@pytest.mark.processes
def test_a_protocol_without_progress_reports_is_compared_on_real_nodes(tmp_path):
    partition = {**CRASH, "kind": "partition", "at": "100ms", "for": "500ms"}
    history = on_processes(tmp_path, "tests.running.runner.test_catch_up:resends", {}, partition)
    side = analyse(history)
    assert is_lower_bound(side, "differing-at-heal")
    assert history.catch_up.keys_behind[0][1] <= len(keys_written(history, 0)) + 1


@pytest.mark.processes
@pytest.mark.parametrize("system", ["raft", "dynamo"])
def test_a_link_delay_shows_in_the_replication_lag_of_real_nodes(system, tmp_path):
    delay = {"kind": "delay", "target": "n3", "at": "0s", "delay": "40ms"}
    history = on_processes(tmp_path, *SYSTEMS[system], delay, run={"duration": "1s"})
    writes = [op for op in history.operations if op.phase is Phase.LOAD]
    latencies_ns = sorted(write.complete_ns - write.invoke_ns for write in writes)
    # The lag counts from the acknowledgement, which does not wait for n3.
    latency_ms = latencies_ns[len(writes) * 9 // 10] / MS
    assert analyse(history).replication_lag.p50_ms > 40 - latency_ms


@pytest.mark.timing
@pytest.mark.processes
@pytest.mark.parametrize("repetition", range(5))
def test_comparing_many_keys_causes_no_election(repetition, tmp_path):
    data = {"keys": {"count": 10_000, "pick": "uniform"}, "value_bytes": 1000, "preload": True}
    history = on_processes(tmp_path, *SYSTEMS["raft"], CRASH, run={"settle": "5s"}, **data)
    preloaded_ns = max(op.complete_ns for op in history.operations if op.is_preload)
    elections = [event for event in history.events if event.name == "election_started"]
    # A leader hands over its leadership when the cluster is stopped.
    compared_ns = history.samples[-1].time_ns
    assert not [event for event in elections if preloaded_ns < event.time_ns <= compared_ns]
    assert history.catch_up.is_complete
