"""For drawn setups, a cell of the main table is a single run of that setup with its fault."""

from random import Random

import pytest

from replication import api
from replication.analysis.headline.impact import describe_affected
from replication.analysis.metrics.lookup import metric_value
from replication.plan.units import toml_value
from replication.suite.impact_rows import table_rows
from tests.support.harness.own_setup import count, main_tables, run_main_table

FAULTS = {
    "crash": {"kind": "kill"},
    "pause": {"kind": "pause"},
    "slow": {"kind": "delay", "delay": "120ms"},
    "isolation": {"kind": "partition", "shape": "isolate"},
    "region": {"kind": "partition", "shape": "isolate"},
}
LEADERS = ("raft", "raft", "primary_backup", "like:etcd", "like:mongodb", "like:postgresql")


def draw_setup(seed):
    """Return the text of a setup file. Each key may be omitted."""
    rng = Random(seed)
    leader, nodes = rng.choice(LEADERS), rng.choice([3, 3, 4, 5])
    lines = [f"cluster.nodes = {nodes}", f'cluster.leader = "{leader}"']
    regions = rng.sample(["Frankfurt", "Dublin", "London", "Paris"], rng.choice([0, 0, 2, 3]))
    lines.append(f"cluster.regions = {toml_value(regions)}")
    if rng.random() < 0.3:
        lines.append('cluster.leaderless = "like:cassandra"')
    else:
        lines.append(f"leaderless.dynamo = {{ w = {rng.randint(1, 3)}, r = {rng.randint(1, 3)} }}")
    # A slow failover has its 50 writes at a low rate too.
    rates = [4, 8] if leader in LEADERS[-2:] else [12, 30, 50]
    lines.append(f'workload.arrival = {{ kind = "open", rate = "{rng.choice(rates)}/s" }}')
    optional = [
        'workload.consistency.leaderless = { get = "one", put = "quorum" }',
        "workload.mix = { get = 0.2, put = 0.8 }",
        "workload.read_before_write = true",
        'workload.placement = ["n1", "n2"]',
        f'run.operation_timeout = "{rng.choice([300, 2000])}ms"',
    ]
    if leader == "raft":
        optional.append(
            'leader.raft = { election_timeout_min = "1s", election_timeout_max = "2s" }'
        )
    return "\n".join([*lines, *(line for line in optional if rng.random() < 0.35)])


def single_run(folder, stored, case, side, *, is_control):
    """Simulate the user's file, with only what the report says it adds, and one fault."""
    [planned] = case.scenario.plan.faults
    target = planned.targets[case.family]
    if case.family == "leaderless" and case.experiment != "region" and not is_control:
        target = side.faults[0].nodes[0]
    times = {"at": "500ms", "for": f"{planned.until_ns - planned.at_ns}ns"}
    fault = {**FAULTS[case.experiment], **times, "target": target}
    overrides = [f"{path}={value}" for path, value in stored.added.items()]
    overrides += [f"run.duration={planned.until_ns}ns", "run.warmup=200ms", "run.settle=3s"]
    overrides += [f"fault=[{toml_value(fault)}]", f"run.control={toml_value(is_control)}"]
    overrides.append(f"run.side={case.family}")
    scenario = api.load_scenario(folder / "mine.toml", overrides)
    return api.simulate(scenario, seed=side.seed, runs=None).sides[case.family]


def check_row(row, single, cells):
    for kind, columns in zip(("writes", "reads"), cells, strict=False):
        failed, slow, *_ = columns.values()
        if row.is_isolated is None:
            assert [failed, slow] == [
                describe_affected(single, kind, h) for h in ("failed", "slow")
            ]
    [run] = row.series.runs
    if row.is_isolated is None:
        names = ["lost-writes", "lost-updates", "stale-reads", "write-outage", "read-outage"]
        for name in (*names, "slowest-phase-write-p50", "slowest-phase-read-p50"):
            assert metric_value(run.side, name) == metric_value(single, name), name


@pytest.mark.long
@pytest.mark.core_cases("1")
@pytest.mark.parametrize("seed", range(1, 13))
def test_each_cell_is_a_single_run_and_every_leader_fails_over(seed, tmp_path):
    text = draw_setup(seed)
    results, cases = run_main_table(tmp_path, "failover", text, controls=True, seed=seed)
    tables = main_tables(results)
    singles, sums = {}, {}
    for row in table_rows(results.suite.figure, results):
        case, [run] = cases[row.case_id], row.series.runs
        if row.pending_id not in singles:
            stored = results.cases[row.case_id]
            singles[row.pending_id] = single_run(
                tmp_path, stored, case, run.side, is_control=row.is_control
            )
        cells = [table[row.heading, row.label] for table in tables]
        check_row(row, singles[row.pending_id], cells)
        if row.is_isolated is not None:
            failed, slow, _, _, lost, *_ = cells[0].values()
            sums.setdefault(row.case_id, []).append([*map(count, (failed, slow, lost))])
    for case_id, parts in sums.items():
        names = "unserved-writes", "slow-writes", "lost-writes"
        totals = [sum(column) for column in zip(*parts, strict=True)]
        assert totals == [metric_value(singles[case_id], name) for name in names], case_id
    for name in ("crash", "pause", "isolation"):
        side = singles[f"{name}.leader"]
        assert metric_value(side, "leader-changes") > 0, name
        elected_ns = side.faults[0].injected_ns + metric_value(side, "elected")
        assert elected_ns < side.load_end_ns, name
        assert metric_value(side, "requested-writes") >= 30
        assert side.faults[0].nodes == singles[f"{name}.leaderless"].faults[0].nodes
