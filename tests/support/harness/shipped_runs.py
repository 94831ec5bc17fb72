"""Simulates shipped scenarios as ``replication simulate`` does, without writing reports.

As a script, it lists the runs that would not exit 0 with some seeds:

    python -m tests.support.harness.shipped_runs 90001-90005 [SCENARIO ...]
"""

import sys

from replication.backends.registry import load_backend
from replication.checker.findings import Verdict
from replication.experiments.batch import sweeps
from replication.plan.files import read_toml
from replication.plan.load import list_scenarios
from replication.protocol import Family
from replication.report.labels.verdicts import state_verdict
from tests.support.shortcuts import simulate_each

BOTH = tuple(Family)
# Collection needs these names, so the files are read without being validated.
TABLES = {scenario.name: read_toml(scenario.path) for scenario in list_scenarios()}
NAMES = list(TABLES)
WITH_FAULTS = [name for name in NAMES if TABLES[name].get("fault")]
ASYNCHRONOUS = [
    "cluster.leader=primary_backup",
    "leader.primary_backup.mode=async",
    "leader.primary_backup.fencing=false",
]
# The simulator cannot run these systems, so the nearest one that it can run takes their place.
# Their settings are removed, because they would cause a warning.
SUBSTITUTES = {
    "cassandra-levels": ["cluster.leaderless=like:cassandra"],
    "postgres-async-failover": [*ASYNCHRONOUS, "leader.postgresql={}"],
    "raftos-specimen": ["cluster.leader=raft"],
    "redis-loses-writes": [*ASYNCHRONOUS, "leader.redis_cluster={}"],
}


def can_be_simulated(name):
    variants = sweeps.expand_variants(name, (), {}, BOTH)
    choices = [choice for v in variants for choice in v.scenario.plan.backends.values()]
    return name not in SUBSTITUTES and not any(load_backend(c.path).engine for c in choices)


def simulate(name, overrides=(), seeds=None, *, control=False):
    """Return the findings of every variant and seed, and then those of their control runs."""
    overrides = [*SUBSTITUTES.get(name.partition(":")[0], ()), *overrides]
    variants = sweeps.expand_variants(name, overrides, {}, BOTH)
    chosen = sweeps.plan_runs("simulate", BOTH, variants, seeds)
    if control:
        chosen += sweeps.plan_control_runs(chosen)
    return simulate_each(chosen, runs=None, workers=1)


def main(seeds, names):
    failed = 0
    for name in filter(can_be_simulated, names or NAMES):
        runs = simulate(name, seeds=seeds)
        failures = [run for run in runs if run.verdict is not Verdict.VALID]
        print(f"{name}: {len(runs) - len(failures)} of {len(runs)} runs valid", flush=True)
        for run in failures:
            print(f"  {run.again}: {' '.join(state_verdict([run]))}", flush=True)
        failed += len(failures)
    return int(failed > 0)


if __name__ == "__main__":
    first, _, last = sys.argv[1].partition("-")
    sys.exit(main(range(int(first), int(last or first) + 1), sys.argv[2:]))
