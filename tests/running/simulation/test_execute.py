"""A plan in virtual time: a deterministic history of the same form as that of a real run."""

import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from replication.analysis.analyse import analyse
from replication.checker.findings import Verdict
from replication.history import Outcome, Phase
from replication.history.files import read_history, write_history
from replication.plan.hardware import ProcessorSettings, SimulationSettings
from replication.plan.model import FaultKind, PartitionShape, Route
from replication.protocol import Family
from replication.running.runner.execute import Progress, Stage
from replication.running.simulation.execute import SimulationResult, simulate
from tests.support.history_digests import fault
from tests.support.levels import sample_sizes
from tests.support.paths import ROOT
from tests.support.plans import make_plan

MS = 1_000_000


def simulate_sides(plan_arguments: dict[str, object]) -> dict[Family, SimulationResult]:
    plan = make_plan(**plan_arguments)  # type: ignore[arg-type]
    leader = simulate(plan, Family.LEADER)
    return {
        Family.LEADER: leader,
        Family.LEADERLESS: simulate(plan, Family.LEADERLESS, resolved=leader.resolved),
    }


@pytest.mark.long
def test_equal_seeds_give_equal_histories_whatever_the_hash_seed() -> None:
    command = [sys.executable, "-m", "tests.support.history_digests", "1", "8"]
    processes = [
        subprocess.Popen(
            command,
            cwd=ROOT,
            env={"PYTHONHASHSEED": hash_seed, "PYTHONPATH": str(ROOT)},
            stdout=subprocess.PIPE,
            text=True,
        )
        for hash_seed in ("1", "2")
    ]
    one, other = (process.communicate()[0].splitlines() for process in processes)
    assert len(one) == 16
    assert one == other
    assert len({line.split()[2] for line in one}) == 16  # and different seeds differ


@pytest.mark.long
def test_a_history_survives_being_written_and_read(tmp_path: Path) -> None:
    plan = make_plan(seconds=0.5, faults=(fault(1, FaultKind.KILL, 100, 300, "leader"),))
    for family in Family:
        history = simulate(plan, family).history
        write_history(history, tmp_path)
        assert read_history(tmp_path) == history
        assert history.simulated


@pytest.mark.long
def test_a_run_without_faults_acknowledges_everything() -> None:
    for family, simulated in simulate_sides({"seconds": 1.0}).items():
        history = simulated.history
        assert not history.problems
        outcomes = {operation.outcome for operation in history.operations}
        assert outcomes == {Outcome.OK}, family
        assert {operation.phase for operation in history.operations} == {Phase.LOAD, Phase.FINAL}
        findings = analyse(history).findings
        assert findings["durability"].verdict is Verdict.VALID
        if family is Family.LEADER:
            assert findings["linearizability"].verdict is Verdict.VALID


def test_both_sides_get_the_same_operations() -> None:
    requested = [
        [
            (
                operation.client,
                operation.intended_ns - simulated.history.load_start_ns,
                operation.kind,
                operation.key,
            )
            for operation in sorted(
                simulated.history.operations, key=lambda operation: operation.index
            )
            if operation.phase is Phase.LOAD
        ]
        for simulated in simulate_sides({"seconds": 1.0}).values()
    ]
    assert sorted(requested[0], key=str) == sorted(requested[1], key=str)
    assert len(requested[0]) > 100


@pytest.mark.long
def test_faults_affect_the_same_nodes_on_both_sides_and_leave_evidence() -> None:
    faults = (
        fault(1, FaultKind.KILL, 200, 600, "leader"),
        fault(2, FaultKind.PARTITION, 700, 900, "random", shape=PartitionShape.ISOLATE),
        fault(3, FaultKind.PAUSE, 1000, 1200, "n2"),
        fault(4, FaultKind.LOSS, 1300, 1500, "n3", loss=0.5),
        fault(5, FaultKind.DELAY, 1300, 1500, "n4", delay_ns=20 * MS, jitter_ns=5 * MS),
        fault(6, FaultKind.RESTART, 1600, 1600, "n5"),
    )
    sides = simulate_sides({"seconds": 2.5, "faults": faults})
    records = {family: simulated.history.faults for family, simulated in sides.items()}
    for family, simulated in sides.items():
        assert simulated.broken is None
        assert [record.number for record in records[family]] == [1, 2, 3, 4, 5, 6]
        for record in records[family]:
            assert record.effective, record
            assert record.evidence, record
            assert record.injected_ns is not None
            assert record.healed_ns is not None
            assert record.problem is None
        assert not simulated.history.problems
    affected = [[record.nodes for record in records[family]] for family in Family]
    assert affected[0] == affected[1]


@sample_sizes(1, 5)
def test_a_killed_leader_is_replaced_after_about_an_election_timeout(size: int) -> None:
    outages_ms = []
    for seed in range(size):
        plan = make_plan(
            seed=seed, seconds=2.0, faults=(fault(1, FaultKind.KILL, 300, 1500, "leader"),)
        )
        simulated = simulate(plan, Family.LEADER)
        [failover] = analyse(simulated.history).failovers
        outages_ms.append(failover.write_outage_ns / MS)
    assert min(outages_ms) > 250
    assert max(outages_ms) < 1500


def test_a_fault_whose_target_role_is_vacant_reports_a_problem() -> None:
    faults = (
        fault(1, FaultKind.PARTITION, 100, 900, "n1", shape=PartitionShape.HALVES),
        *(fault(number, FaultKind.KILL, 50, 900, f"n{number}") for number in (2, 3, 4)),
        fault(5, FaultKind.PAUSE, 880, 890, "leader"),
    )
    simulated = simulate(make_plan(seconds=1.0, faults=faults), Family.LEADER)
    record = simulated.history.faults[-1]
    assert record.injected_ns is None
    assert not record.effective
    assert record.problem is not None
    assert "leader" in record.problem


def test_clients_on_the_minority_side_of_a_partition_are_not_acknowledged() -> None:
    faults = (
        fault(
            1,
            FaultKind.PARTITION,
            200,
            1800,
            "leader",
            shape=PartitionShape.MINORITY_WITH_LEADER,
        ),
    )
    plan = make_plan(seconds=2.0, clients=5, faults=faults, route=Route.PINNED)
    history = simulate(plan, Family.LEADER).history
    minority = history.faults[0].nodes
    isolated = {client for client, home in history.clients.items() if home in minority}
    begun_ns = history.load_start_ns + 300 * MS
    acknowledged = {
        operation.client
        for operation in history.operations
        if operation.phase is Phase.LOAD
        and operation.outcome is Outcome.OK
        and operation.invoke_ns > begun_ns
        and (operation.complete_ns or 0) < history.load_start_ns + 1800 * MS
    }
    assert len(isolated) == 2
    assert not acknowledged & isolated


@pytest.mark.long
def test_a_slow_processor_makes_a_leader_saturate() -> None:
    slow = SimulationSettings(processor=ProcessorSettings(request_ns=4 * MS))
    plan = make_plan(seconds=1.0, clients=40, rate_per_s=500)
    quick, saturated = (
        sum(
            (operation.complete_ns or 0) - operation.intended_ns
            for operation in simulate(plan, Family.LEADER, settings).history.operations
            if operation.phase is Phase.LOAD
        )
        for settings in (SimulationSettings(), slow)
    )
    assert saturated > 20 * quick


@pytest.mark.long
def test_closed_loops_stop_with_the_load() -> None:
    plan = make_plan(seconds=0.5, clients=3, rate_per_s=None)
    for family in Family:
        history = simulate(plan, family).history
        load = [operation for operation in history.operations if operation.phase is Phase.LOAD]
        assert max(operation.invoke_ns for operation in load) < history.load_end_ns
        assert len(load) > 200


def test_progress_is_reported_in_virtual_time() -> None:
    updates: list[Progress] = []
    plan = make_plan(seconds=0.5)
    simulated = simulate(plan, Family.LEADERLESS, tell=updates.append)
    stages = [stage for stage in Stage if stage is not Stage.PRELOADING]
    assert list(dict.fromkeys(update.stage for update in updates)) == stages
    loading = [update for update in updates if update.stage is Stage.LOADING]
    assert len(loading) == 6, "at its start, and every 100 ms"
    assert all(0 <= update.elapsed_ns <= update.total_ns == 500 * MS for update in loading)
    assert loading[-1].ok <= updates[-1].ok == len(simulated.history.operations)


@pytest.mark.long
@pytest.mark.parametrize("family", Family)
def test_no_sync_time_is_recorded_with_sync_off(family: Family) -> None:
    plan = make_plan(seconds=0.5)
    synced = simulate(plan, family).history
    unsynced = simulate(replace(plan, sync="off"), family).history
    assert synced.fdatasync_ns_p50 is not None
    assert unsynced.fdatasync_ns_p50 is None
