"""Real nodes on machines that are imitated with namespaces (``harness.machines``)."""

import json
import re
import signal
import socket
import subprocess
import sys
from itertools import product

import grpc
import numpy as np
import pytest

from replication.addons.hosts.discovery import find_hosts
from replication.checker.findings import Verdict
from replication.experiments.batch import digests
from replication.experiments.suite.results import read_results
from replication.experiments.suite.setup_report import SetupReport
from replication.history.files import read_history
from replication.report.labels.commands import simulate_command
from replication.report.storage.run_directory import RUNS, read_findings
from replication.running.host.authentication import CHALLENGE_BYTES, peer_proof
from replication.running.host.config import NodeConfig
from replication.v1 import control_pb2, control_pb2_grpc, peer_pb2, storage_pb2, storage_pb2_grpc
from tests.support.harness.machines import (
    SCHEDULER,
    SUBNET,
    WALL_OFFSET_S,
    machines,
    node_pids,
    run_isolated,
    wait_until,
)
from tests.support.harness.small_suite import invoke, write_suite

pytestmark = pytest.mark.processes

HOSTS = ("--hosts", SCHEDULER)
SCENARIO = """
title = "On several machines"
question = "Does every fault work?"
[run]
duration = "{duration}"
warmup = "200ms"
[cluster]
nodes = {nodes}
[leaderless.dynamo]
versions = "lww"
[workload]
clients = 10
arrival = {{ kind = "open", rate = "60/s" }}
mix = {{ get = 0.5, put = 0.5 }}
keys = {{ count = 10 }}
"""
EXPECTS_EVERY_WRITE = (
    '[[expect]]\nside = "both"\nmeasure = "writes-acknowledged"\nabove = "99.99%"\n'
)
# One after another, so that a majority is always left.
PROCESS_FAULTS = [
    {"kind": "kill", "target": "n2", "for": "500ms"},
    {"kind": "pause", "target": "n3", "for": "500ms"},
    {"kind": "partition", "target": "n4", "for": "500ms"},
    {"kind": "stop", "target": "n5", "for": "500ms"},
]
OTHER_FAULTS = [
    {"kind": "clock", "target": "n3", "offset": "2s", "for": "500ms"},
    {"kind": "disk", "effect": "full", "target": "n4", "for": "900ms"},
    {"kind": "disk", "effect": "lose-unsynced", "target": "n1", "for": "200ms"},
]
WIPE = {"kind": "wipe", "target": "n5", "for": "200ms"}  # Raft does not tolerate it
FAULTS = {
    "raft": [*PROCESS_FAULTS, *OTHER_FAULTS],
    "dynamo": [*PROCESS_FAULTS, *OTHER_FAULTS, WIPE],
    "raftos": [{**fault, "target": "follower"} for fault in PROCESS_FAULTS],
}
# With more writes, a raftos follower does not catch up, on one machine either.
OPTIONS = {"raftos": ("--set", "workload.mix.get=0.9", "--set", "workload.mix.put=0.1")}


def write_scenario(folder, faults=(), nodes=5, duration=None, rest=""):
    text = SCENARIO.format(duration=duration or f"{len(faults) + 1}s", nodes=nodes) + rest
    for number, fault in enumerate(faults):
        keys = {**fault, "at": f"{number + 0.3}s"}
        text += "[[fault]]\n" + "".join(f"{key} = {json.dumps(keys[key])}\n" for key in keys)
    (folder / "scenario.toml").write_text(text)
    return folder / "scenario.toml"


@pytest.mark.long
@pytest.mark.core_cases("dynamo")
@pytest.mark.parametrize(
    "system", ["raft", "dynamo", "epaxos", "sharded", "primary_backup", "multi_leader", "raftos"]
)
@run_isolated
def test_faults_work_on_five_machines_and_their_clocks_are_mapped(system, tmp_path):
    scenario = write_scenario(tmp_path, FAULTS.get(system, PROCESS_FAULTS))
    options = (*OPTIONS.get(system, ()), *HOSTS, "--out", tmp_path)
    with machines(tmp_path, 5) as rig:
        result = invoke("run", system, scenario, *options)
        assert (node_pids(), rig.node_folders()) == ({}, [])
    run = tmp_path / "latest"
    findings = read_findings(run)
    [side] = findings.sides.values()
    assert side.problems == [], result.output
    if system != "raftos":  # the library loses writes on one machine too
        assert side.verdict is not Verdict.VIOLATED, result.output
    assert [fault.problem for fault in side.faults if not fault.effective] == []
    assert findings.again.endswith(" ".join(HOSTS))
    # The simulator cannot run raftos, so no command is suggested.
    suggested = [] if system == "raftos" else ["simulate", *findings.again.split()[2:-2]]
    assert simulate_command([findings]).split()[1:] == suggested
    assert "Real processes ran on 5 machines" in (run / "report.md").read_text()

    hosts = side.machine.hosts
    assert [(host.name, host.address, host.nodes) for host in hosts] == [
        (f"vm{number}", f"{SUBNET}.{number}", [f"n{number}"]) for number in range(1, 6)
    ]
    assert all(
        host.cores and host.peer_round_trip_ns and host.driver_round_trip_ns for host in hosts
    )
    error_ns = side.machine.clock_uncertainty_ns
    for host in hosts:
        true_ns = WALL_OFFSET_S * 10**9 * (host.name == "vm2")
        assert abs(host.wall_offset_ns - true_ns) <= error_ns
        assert "event=node_started" in (run / side.family / host.nodes[0] / "node.log").read_text()

    history = read_history(run / side.family)
    starts = [
        (event.node, event.time_ns) for event in history.events if event.name == "node_started"
    ]
    assert sorted(node for node, at_ns in starts if 0 < at_ns < history.load_start_ns) == side.nodes
    for fault in (fault for fault in history.faults if fault.takes_down):
        window = range(fault.injected_ns, fault.healed_ns + error_ns)
        assert [node for node, at_ns in starts if at_ns in window and node in fault.nodes]
    if system == "dynamo":
        writes = {op.write_id: op for op in history.operations if op.outcome == "ok"}
        stamps = {v.write_id: v.timestamp_ns for op in history.operations for v in op.seen}
        by_n2 = [op for op in writes.values() if op.node == "n2" and op.write_id in stamps]
        assert by_n2
        for write in by_n2:
            at_ns = stamps[write.write_id] - history.wall_start_ns
            assert write.invoke_ns - error_ns <= at_ns <= write.complete_ns + error_ns


def start_command(*arguments):
    command = [sys.executable, "-m", "replication", *map(str, arguments)]
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def wait_for_workload(rig):
    """Wait until the nodes store writes, and return the configuration of n1."""

    def stores_writes():
        stores = [folder / "n1/store.log" for folder in rig.node_folders()]
        return [path for path in stores if path.exists() and path.stat().st_size > 2000]

    [store] = wait_until(stores_writes, "the workload begins")
    return NodeConfig.from_json(store.with_name("config.json").read_text())


def assert_strangers_are_refused(config):
    with grpc.insecure_channel(config.address) as channel:
        for call, request in (
            (storage_pb2_grpc.StorageServiceStub(channel).Get, storage_pb2.GetRequest(key="k")),
            (control_pb2_grpc.ControlServiceStub(channel).Status, control_pb2.StatusRequest()),
        ):
            with pytest.raises(grpc.RpcError) as refusal:
                call(request, timeout=30)
            assert refusal.value.code() is grpc.StatusCode.UNAUTHENTICATED
    with socket.create_connection(config.peer_address) as peer, peer.makefile("rb") as answers:
        proof = peer_proof("a guess", answers.read(4 + CHALLENGE_BYTES)[4:])
        hello = peer_pb2.Hello(sender="n2", proof=proof).SerializeToString()
        peer.sendall(len(hello).to_bytes(4) + hello)
        assert answers.read()[4:] == b"wrong cluster secret"


@pytest.mark.extended
@run_isolated
def test_a_load_in_steps_reads_the_usage_of_remote_nodes(tmp_path):
    scenario = write_scenario(tmp_path, nodes=3, duration="1s")
    arrival = 'workload.arrival={kind="steps",rate="40/s",rate_max="80/s",bound="1s"}'
    with machines(tmp_path, 3):
        result = invoke("run", "raft", scenario, "--set", arrival, *HOSTS, "--out", tmp_path)
    [side] = read_findings(tmp_path / "latest").sides.values()
    assert side.capacity.rate_per_s == 80, result.output
    for step in side.capacity.steps:
        assert step.usage.node_utilisation.keys() == {"n1", "n2", "n3"}
        assert step.usage.machine_utilisation is None


@pytest.mark.long
@pytest.mark.core_cases("worker")
@pytest.mark.parametrize("victim", ["command", "worker", "scheduler", "network", "interrupt"])
@run_isolated
def test_a_failure_of_the_rig_is_no_result_and_leaves_nothing(victim, tmp_path):
    scenario = write_scenario(tmp_path, nodes=3, duration="100s", rest=EXPECTS_EVERY_WRITE)
    arguments = ("compare", scenario, *HOSTS, "--out", tmp_path)
    with machines(tmp_path, 3) as rig, start_command(*arguments) as command:
        assert_strangers_are_refused(wait_for_workload(rig))
        assert sorted(node_pids()) == ["n1", "n2", "n3"]
        {
            "command": command.kill,
            "worker": rig.workers[1].kill,
            "scheduler": rig.scheduler.kill,
            "network": lambda: rig.disconnect(2),
            "interrupt": lambda: command.send_signal(signal.SIGTERM),
        }[victim]()
        # This is the documented limit. It takes at most a third of it.
        wait_until(lambda: not node_pids() and not rig.node_folders(), "nothing is left", 30)
        output = command.communicate(timeout=60)[0]
    assert "Traceback" not in output
    assert command.returncode == {"command": -signal.SIGKILL, "interrupt": 130}.get(victim, 3), (
        output
    )
    if command.returncode == 3:
        findings = read_findings(tmp_path / "latest")
        assert {findings.verdict, *(each.verdict for each in findings.expectations)} == {"unknown"}
        lost = f"{SUBNET}." if victim == "scheduler" else f"{SUBNET}.2:"
        assert lost in findings.sides["leader"].machine.failure


@pytest.mark.long
@run_isolated
def test_suites_simulate_and_measure_on_dask_and_end_when_a_worker_is_lost(tmp_path, monkeypatch):
    suite, out = write_suite(tmp_path), ("--out", tmp_path / "runs")
    simulate = ("simulate", suite, "--format", "csv", "--quiet", *out)
    with machines(tmp_path, 3) as rig:
        here, there = (
            start_command(*simulate, *workers).communicate()[0]
            for workers in ((), ("--workers", SCHEDULER))
        )
        assert here == there
        assert len(here.splitlines()) == 8, "a header, two seeds of each side, three controls"

        with monkeypatch.context() as patch:
            patch.setattr(digests, "PROJECT_PACKAGES", ("replication",))
            patch.setattr(digests, "code_digest", lambda name: "of another version")
            refused = invoke("compare", suite, *HOSTS, *out)
        assert refused.exit_code == 2
        for number in (1, 2, 3):
            assert f"{SUBNET}.{number}:" in refused.stderr
            assert f"replication differs between this machine and vm{number} " in refused.stderr

        with start_command("compare", suite, *HOSTS, "--set", "run.duration=8s", *out) as command:
            wait_for_workload(rig)
            rig.workers[2].kill()
            output = command.communicate(timeout=60)[0]
        assert command.returncode == 3, output
        results = read_results(tmp_path / "runs/latest")
        assert (results.verdict, results.measured_sides()) == ("unknown", [])
        assert results.missing == 4
        resumed = invoke("compare", "--resume", *out)
        assert resumed.exit_code == 2
        assert "began on 3 machines" in resumed.stderr


@pytest.mark.long
@pytest.mark.core_cases("link")
@pytest.mark.parametrize("blocked", ["link", "ports"])
@run_isolated
def test_a_firewall_is_reported_before_anything_runs(blocked, tmp_path):
    with machines(tmp_path, 3) as rig:
        one, two, three = (f"the Dask worker {worker}" for worker in find_hosts(SCHEDULER, ()))
        if blocked == "link":
            rules = f"route add blackhole {SUBNET}.2"
            expected = {two: ["3"], three: ["2"]}
        else:
            rules = (
                f"rule add pref 1 ipproto tcp sport {three.rpartition(':')[2]} lookup main\n"
                f"rule add pref 2 ipproto tcp dport {SCHEDULER.rpartition(':')[2]} lookup main\n"
                "rule add pref 3 ipproto tcp blackhole"
            )
            expected = {"this machine": ["3"], one: ["3"], two: ["3"], three: ["1", "2"]}
        rig.configure(3, rules)
        result = invoke("compare", *HOSTS, "--out", tmp_path / "runs")
    assert result.exit_code == 2
    lines = re.findall(r"(this machine|the Dask worker \S+) cannot connect to (.*)", result.stderr)
    assert {source: re.findall(r"(\d+):", targets) for source, targets in lines} == expected
    assert not (tmp_path / "runs").exists()


def measured_runs(folder):
    """Return the results of a report's sections, and each measured side with its case."""
    report = SetupReport.read(folder)
    results, sides = report.sections, []
    assert (report.page.warnings, report.page.is_simulated) == ([], False)
    for case in report.page.cases:
        for run in case.runs:
            [side] = read_findings(folder / RUNS / run.folder).sides.values()
            sides.append((f"main:{case.id}", side))
    for case_id, series in results.series.items():
        sides += ((case_id, run.side) for run in series.measured)
    return results, sides


def verdicts(folder):
    """Return a suite's verdict, its sections' findings, and the guarantees of each measured run."""
    results, sides = measured_runs(folder)
    assert results.notes == []
    report = (folder / "report.md").read_text().splitlines()
    headings = [line for line in report if line.startswith("## ")]
    runs = {
        (case_id, name): finding.verdict
        for case_id, side in sides
        for name, finding in side.findings.items()
        if finding.promised
    }
    assert runs
    assert headings
    return results.verdict, headings, runs


@pytest.mark.timing
@pytest.mark.parametrize("suite", ["failover", "conflicts"])
@run_isolated
def test_a_suite_has_the_same_verdicts_on_five_machines_as_on_one(suite, tmp_path):
    with machines(tmp_path, 5):
        invoke("compare", suite, "--full", *HOSTS, "--out", tmp_path / "five")
    invoke("compare", suite, "--full", "--out", tmp_path / "one")
    five, one = (verdicts(tmp_path / name / "latest") for name in ("five", "one"))
    print(f"{suite}: {five[0]}, {len(five[1])} findings, {len(five[2])} checks")
    assert five == one
    results, sides = measured_runs(tmp_path / "five/latest")
    assert all(side.machine.hosts for side in results.measured_sides())
    assert all(side.machine.hosts for _, side in sides)


@pytest.mark.timing
@pytest.mark.parametrize("seed", [1, 2, 3])
@run_isolated
def test_latencies_with_20_ms_of_delay_agree_with_the_simulator(seed, tmp_path):
    delay = '[[fault]]\nkind = "delay"\ntarget = "n1,n2,n3,n4,n5"\ndelay = "20ms"\nat = "0s"\n'
    scenario = write_scenario(tmp_path, duration="10s", rest=delay)
    options = ("--seed", seed, "--set", "workload.clients=30", "--set", "run.warmup=1s", "--out")
    with machines(tmp_path, 5):
        invoke("compare", scenario, *HOSTS, *options, tmp_path / "real")
    invoke("simulate", scenario, *options, tmp_path / "simulated")
    ratios = []
    for family, is_write in product(("leader", "leaderless"), (False, True)):
        real, simulated = (
            latency_statistics_ms(tmp_path / name / "latest" / family, is_write)
            for name in ("real", "simulated")
        )
        print(family, "writes" if is_write else "reads", real.round(1), simulated.round(1))
        assert simulated.min() > 40, "at least one round trip is delayed"
        ratios += [*real / simulated]
    assert ratios == pytest.approx([1] * 12, rel=0.2)


def latency_statistics_ms(folder, is_write):
    """Return the mean, p25 and p90.

    Dynamo forwards about half of the requests, so its median lies in the gap between two modes.
    """
    done = [op for op in read_history(folder).operations if op.phase == "load"]
    assert {op.outcome for op in done} == {"ok"}
    ms = [(op.complete_ns - op.intended_ns) / 1e6 for op in done if op.kind.is_write == is_write]
    return np.array([np.mean(ms), *np.percentile(ms, [25, 90])])
