"""``workload.preload``: every key is written before the load, checked but not measured."""

import tomllib
from collections import Counter
from pathlib import Path

import pytest

from replication import api
from replication.analysis.analyse import analyse
from replication.checker.findings import Verdict
from replication.history import History, Outcome, Phase
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.scenarios import validation_errors

READ_ONLY = "mix = { get = 1 }"


def scenario(workload: str, more: str = "", *, keys: int = 6, preload: bool = True) -> str:
    return f"""
        title = "Preloaded"
        question = "Is the data still there?"
        run = {{ duration = "1s", warmup = "0s", settle = "2s" }}
        cluster.nodes = 3
        {more}
        [workload]
        preload = {str(preload).lower()}
        arrival = {{ kind = "open", rate = "30/s" }}
        keys.count = {keys}
        {workload}
    """


def run(text: str, family: Family) -> History:
    return simulate(read_scenario(tomllib.loads(text), "x", "x.toml").plan, family).history


def preloaded_keys(history: History) -> Counter[str]:
    return Counter(
        op.key
        for op in history.operations
        if op.kind.is_write
        and op.outcome is Outcome.OK
        and op.complete_ns is not None
        and op.complete_ns < history.load_start_ns
    )


@pytest.mark.long
@pytest.mark.parametrize("family", Family)
def test_every_key_is_written_once_and_no_metric_of_the_load_counts_it(family: Family) -> None:
    history = run(scenario(READ_ONLY, keys=70), family)
    assert preloaded_keys(history) == {f"k{number:04d}": 1 for number in range(1, 71)}
    reads = [op for op in history.operations if op.phase is Phase.LOAD]
    assert reads
    assert all(len(op.live) == 1 for op in reads)
    findings = analyse(history)
    assert findings.writes.count == findings.availability["writes"].ok == 0
    assert findings.reads.count == history.driver.sent == len(reads)
    assert findings.findings["durability"].counts["acknowledged"] == 70


@pytest.mark.long
@pytest.mark.parametrize(
    ("preload", "target", "verdict"),
    [
        (False, "follower", Verdict.UNKNOWN),
        (True, "follower", Verdict.VALID),
        (True, "all", Verdict.VIOLATED),
    ],
)
def test_a_read_only_workload_gets_a_durability_verdict(
    preload: bool, target: str, verdict: Verdict
) -> None:
    wipe = f'fault = [{{ kind = "wipe", at = "200ms", for = "200ms", target = "{target}" }}]'
    history = run(scenario(READ_ONLY, wipe, preload=preload), Family.LEADER)
    assert analyse(history).findings["durability"].verdict is verdict


@pytest.mark.long
@pytest.mark.parametrize(
    "kind", ["counter", "set", "append", "transfers", "orders", "on-call", "posts", "ycsb-f"]
)
def test_preloading_changes_no_guarantee_or_verdict_of_raft(kind: str) -> None:
    history = run(scenario(f'kind = "{kind}"'), Family.LEADER)
    control = run(scenario(f'kind = "{kind}"', preload=False), Family.LEADER)
    assert len(preloaded_keys(history)) == 6
    verdicts, expected = (
        {name: finding.verdict for name, finding in analyse(h).findings.items() if finding.promised}
        for h in (history, control)
    )
    assert verdicts == expected


@pytest.mark.parametrize(("kind", "check"), [("counter", "counter"), ("set", "elements")])
def test_a_crdt_is_preloaded_with_its_own_update(kind: str, check: str) -> None:
    workload = f'kind = "{kind}"\nupdate.leaderless = "type"'
    history = run(scenario(workload), Family.LEADERLESS)
    assert len(preloaded_keys(history)) == 6
    assert analyse(history).findings[check].verdict is Verdict.VALID


@pytest.mark.long
@pytest.mark.parametrize(("context", "versions"), [("true", 1), ("false", 2)])
def test_overwriting_initial_data_creates_no_sibling(context: str, versions: int) -> None:
    history = run(scenario(f"mix.put = 1\ncontext = {context}", keys=50), Family.LEADERLESS)
    writes = Counter(op.key for op in history.operations if op.phase is Phase.LOAD)
    final = [op for op in history.operations if op.phase is Phase.FINAL and writes[op.key] == 1]
    assert {len(op.live) for op in final} == {versions}


@pytest.mark.long
def test_writes_lost_on_the_network_are_retried() -> None:
    lossy = 'simulation.network.loss = "30%"\nleaderless.dynamo.retransmit = "0s"'
    history = run(scenario(READ_ONLY, lossy, keys=40), Family.LEADERLESS)
    assert any(op.is_preload and op.outcome is not Outcome.OK for op in history.operations)
    assert len(preloaded_keys(history)) == 40


@pytest.mark.long
def test_the_load_does_not_start_without_its_data() -> None:
    history = run(scenario(READ_ONLY, 'simulation.disk.commit = "2s"', keys=1), Family.LEADERLESS)
    (problem,) = history.problems
    assert problem.startswith("workload.preload: no write of k0001 was acknowledged in 10 attempts")
    assert all(op.is_preload for op in history.operations)
    assert analyse(history).verdict is not Verdict.VALID


@pytest.mark.long
@pytest.mark.processes
def test_processes_keep_preloaded_data_while_a_region_is_stopped(tmp_path: Path) -> None:
    outage = """
        cluster.regions = ["London", "Paris"]
        fault = [{ kind = "stop", at = "300ms", target = "paris" }]
    """
    found = read_scenario(tomllib.loads(scenario(READ_ONLY, outage)), "x", "x.toml")
    sides = api.compare(found, runs=tmp_path).sides
    assert len(sides) == 2
    for side in sides.values():
        assert side.problems == []
        assert "n2" in side.faults[0].evidence[0]
        assert side.faults[0].evidence[0].endswith("exited with code 0")
        counts = side.findings["durability"].counts
        assert (counts["acknowledged"], counts["lost"]) == (6, 0)


def test_too_much_data_is_refused_by_validation() -> None:
    assert validation_errors(scenario("", keys=10_000)) == []
    (keys,) = validation_errors(scenario("", keys=10_001))
    assert keys.startswith("workload.preload: 10,001 keys are too many to preload, the limit is")
    (size,) = validation_errors(scenario("value_bytes = 20_000", keys=10_000))
    assert size.startswith("workload.preload: 200.0 MB is too much to preload")
