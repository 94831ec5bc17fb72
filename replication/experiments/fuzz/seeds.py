"""Simulates the random scenario of a seed on one cluster, and checks the result.

The simulation first injects faults under load, and checks the protocol's invariants at every step.
Then it heals all faults. After that the cluster must serve requests again, every key must be
readable, and the backend must have met its guarantees. ``shrinking`` minimises a failing seed.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

import msgspec

from replication.analysis.analyse import analyse, judge, violated_guarantee
from replication.analysis.checks.lost_writes import lost_writes
from replication.checker.findings import Verdict
from replication.checker.view import View
from replication.experiments.batch.workers import Workers, open_workers, submit_in_order
from replication.experiments.fuzz.coverage import CoverageItem, ExchangeCoverage, measure_coverage
from replication.experiments.fuzz.drawing import Seed as Seed
from replication.experiments.fuzz.drawing import draw_scenario as draw_scenario
from replication.experiments.fuzz.sampling import Tables as Tables
from replication.history import History, Outcome, Phase
from replication.plan.model import Expectation
from replication.plan.plan import Plan
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import SimulationResult, simulate

Task = tuple[Seed, Family]  # a seed, and the side to try it on


@dataclass(frozen=True, slots=True)
class Failure:
    """A check that failed in a simulation.

    Two failures count as the same bug if they have the same ``check`` name.
    """

    check: str  # "Election Safety", "linearizability", "progress" ...
    text: str
    time_ns: int | None = None
    in_flight: bool = False  # found in a step, which ended the simulation


def find_failure(
    simulated: SimulationResult, expectations: Sequence[Expectation] = ()
) -> Failure | None:
    """Return the most severe failure in a simulation, or None if there was no failure.

    From most to least severe, the failures are: an invariant violation or an exception in the
    protocol; a cluster that serves no requests after healing; a guarantee violated in the history;
    a final read that got no response; and one of ``expectations`` that the run missed.
    """
    broken = simulated.broken
    if broken is not None:
        kind, _, text = broken.text.partition(": ")
        named = kind == "AssertionError" and ("(" in text or ":" in text)
        check = text.partition(":")[0].partition(" (")[0] if named else broken.text
        return Failure(
            check, f"{broken.node}: {text or kind}{broken.where}", broken.time_ns, in_flight=True
        )
    history = simulated.history
    if history.problems:
        return Failure("progress", "; ".join(history.problems))
    if (violated := violated_guarantee(history)) is not None:
        name, finding = violated
        witness = finding.witnesses[0] if finding.witnesses else None
        text = finding.summary if witness is None else f"{finding.summary}. {witness.words}"
        return Failure(name, text, None if witness is None else witness.at_ns)
    final = [operation for operation in history.operations if operation.phase is Phase.FINAL]
    answered = {operation.key for operation in final if operation.outcome is Outcome.OK}
    for operation in final:
        if operation.key not in answered:
            text = f"the final read of {operation.key} failed with {operation.error}"
            return Failure("progress", text, operation.complete_ns)
    return _find_missed_expectation(history, expectations)


def _find_missed_expectation(
    history: History, expectations: Sequence[Expectation]
) -> Failure | None:
    own = [each for each in expectations if each.side == history.family]
    if not own:
        return None
    names = [each.check or each.measure or "" for each in own]
    results = judge(own, {history.family: analyse(history, wanted=names)})
    for name, result in zip(names, results, strict=True):
        if result.verdict is Verdict.VIOLATED:
            return Failure(name, f'missed "{result.words}" (observed: {result.observed})')
    return None


class SeedResult(msgspec.Struct, frozen=True, array_like=True):
    """The result of simulating one fuzzer seed on one cluster: its failure, counts and coverage."""

    seed: Seed
    family: Family
    failure: Failure | None
    faults: int
    effective_faults: int
    operations: int
    acknowledged: int
    virtual_ns: int
    actions: int
    covered: frozenset[CoverageItem]
    exchanges: frozenset[int] = frozenset()  # older campaigns have none
    # Number of lost acknowledged writes; set only if the cluster makes no guarantee to check.
    lost: int | None = None


def simulate_seed(
    raw: Mapping[str, Any], name: str, seed: Seed, family: Family
) -> SimulationResult:
    """Simulate the random scenario of ``seed`` on the leader-based or the leaderless cluster."""
    return simulate(plan_for_seed(raw, name, seed, family), family)


def plan_for_seed(
    raw: Mapping[str, Any],
    name: str,
    seed: Seed,
    family: Family | None = None,
    expect: Sequence[Tables] = (),
) -> Plan:
    """Generate the random scenario for ``seed``, and return its plan with the tables ``expect``."""
    tables = draw_scenario(raw, name, seed, family) | ({"expect": [*expect]} if expect else {})
    return read_scenario(tables, name, f"seed {seed}").plan


def run_seeds(
    raw: Mapping[str, Any],
    name: str,
    tasks: Iterable[Task],
    workers: Workers | None = None,
    expect: Sequence[Tables] = (),
) -> Iterator[SeedResult]:
    """Simulate and check each (seed, family) task, and yield the results in task order.

    If ``workers`` is None, the simulations run in this process. The caller may stop iterating at
    any time. Every run must meet the ``[[expect]]`` tables in ``expect``.
    """
    if workers is None:
        with open_workers(1, 1) as here:
            yield from run_seeds(raw, name, tasks, here, expect)
        return
    for _, result in submit_in_order(workers, partial(_run_task, dict(raw), name, expect), tasks):
        yield result.result()


def _run_task(
    raw: Mapping[str, Any], name: str, expect: Sequence[Tables], task: Task
) -> SeedResult:
    return run_seed(raw, name, *task, expect)


def run_seed(
    raw: Mapping[str, Any], name: str, seed: Seed, family: Family, expect: Sequence[Tables] = ()
) -> SeedResult:
    """Simulate the random scenario of ``seed`` on one cluster, and check it for failures.

    Raises KeyboardInterrupt if the simulation was interrupted, because a partial run proves
    nothing.
    """
    plan = plan_for_seed(raw, name, seed, family, expect)
    exchanges = ExchangeCoverage()
    simulated = simulate(plan, family, traffic=exchanges)
    history = simulated.history
    if history.interrupted:
        raise KeyboardInterrupt
    lost = len(lost_writes(View(history))) if history.promises.guarantees_nothing else None
    return SeedResult(
        seed=seed,
        family=family,
        failure=find_failure(simulated, plan.expectations),
        faults=len(history.faults),
        effective_faults=sum(fault.effective for fault in history.faults),
        operations=len(history.operations),
        acknowledged=sum(operation.outcome is Outcome.OK for operation in history.operations),
        virtual_ns=simulated.end_ns,
        actions=simulated.actions,
        covered=measure_coverage(plan, simulated),
        exchanges=frozenset(exchanges.seen),
        lost=lost,
    )
