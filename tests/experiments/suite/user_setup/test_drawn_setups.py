"""For drawn setups, a row of the main table is a single run of that setup with its fault."""

from random import Random

import pytest

from replication import api
from replication.analysis.metrics.lookup import metric_value
from replication.errors import ConfigError
from replication.plan.units import toml_value
from tests.support.harness import conflict_report
from tests.support.harness.own_setup import plan_main_table, run_main_table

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
    lines += (line for line in optional if rng.random() < 0.35)
    if optional[0] in lines:
        # The levels would override W and R, which is refused.
        lines = [line for line in lines if not line.startswith("leaderless.dynamo")]
    return "\n".join(lines)


def single_run(folder, stored, case, side):
    """Simulate the user's file, with only what the report says it adds, and one fault."""
    [planned] = case.scenario.plan.faults
    target = planned.targets[case.family]
    if case.family == "leaderless":
        target = ",".join(side.faults[0].nodes)
    times = {"at": "500ms", "for": f"{planned.until_ns - planned.at_ns}ns"}
    fault = {
        **FAULTS[case.experiment],
        **times,
        "target": target,
    }
    overrides = [f"{path}={value}" for path, value in stored.added.items()]
    overrides += [f"run.duration={planned.until_ns}ns", "run.warmup=200ms", "run.settle=3s"]
    overrides += [f"fault=[{toml_value(fault)}]"]
    overrides.append(f"run.side={case.family}")
    overrides.append(f"run.timer_seed={case.scenario.plan.timer_seed}")
    scenario = api.load_scenario(folder / "mine.toml", overrides)
    return api.simulate(scenario, seed=side.seed, runs=None).sides[case.family]


@pytest.mark.long
@pytest.mark.core_cases("1")
@pytest.mark.parametrize("seed", range(1, 13))
def test_each_row_is_a_single_run_and_every_leader_fails_over(seed, tmp_path):
    text = draw_setup(seed)
    results, cases = run_main_table(tmp_path, "failover", text, seed=seed)
    singles = {}
    for case_id, series in ((k, each) for k, each in results.series.items() if each.runs):
        [run] = series.runs
        singles[case_id] = single = single_run(
            tmp_path, results.cases[case_id], cases[case_id], run.side
        )
        assert (run.side.phases, run.side.requests) == (single.phases, single.requests)
        for name in ("lost-writes", "lost-updates", "stale-reads", "write-outage", "read-outage"):
            assert metric_value(run.side, name) == metric_value(single, name), name
    for name in ("crash", "pause", "isolation"):
        side = singles[f"{name}.leader"]
        assert metric_value(side, "leader-changes") > 0, name
        elected_ns = side.faults[0].injected_ns + metric_value(side, "elected")
        assert elected_ns < side.load_end_ns, name
        assert metric_value(side, "requested-writes") >= 30


WORKLOADS = (
    "",
    "workload.read_before_write = true",
    'workload.kind = "counter"',
    'workload.kind = "counter"\nworkload.update = { leader = "type", leaderless = "type" }',
    'workload.kind = "set"\nworkload.update = { leader = "type", leaderless = "type" }',
    'workload.kind = "set"\nworkload.items_max = 4',
    'workload.kind = "transfers"',
)


def draw_regions(rng):
    """Return a setup with several regions."""
    names = rng.sample(["Frankfurt", "Dublin", "London", "Paris"], rng.choice([2, 2, 3]))
    is_local = rng.random() < 0.3
    sizes = [2] * len(names) if is_local else [rng.randint(1, 3) for _ in names]
    regions = [name for name, size in zip(names, sizes, strict=True) for _ in range(size)]
    homes = rng.sample(range(len(regions)), rng.choice([1, 2, len(regions)]))
    lines = [
        f"cluster = {{ nodes = {len(regions)}, regions = {toml_value(regions)} }}",
        f"workload.placement = {toml_value([f'n{home + 1}' for home in homes])}",
        'workload.arrival = { kind = "open", rate = "40/s" }',
        # A sum of many accounts would time out in a distant region, although that has a quorum.
        "workload.keys.count = 10",
    ]
    if is_local:
        lines.append("leaderless.dynamo.n = 2")
        lines.append(
            'workload.consistency.leaderless = { get = "local-quorum", put = "local-quorum" }'
        )
    else:
        quorum = rng.randint(1, len(regions))
        lines.append(f"leaderless.dynamo = {{ n = {len(regions)}, w = {quorum}, r = {quorum} }}")
        lines.append(rng.choice(WORKLOADS))
    return "\n".join(lines)


def draw_defaults(rng):
    """Return a file that relies on a scenario's defaults, which the reports' may contradict."""
    lines = [
        rng.choice(WORKLOADS),
        rng.choice(["", "leaderless.dynamo = { n = 5, w = 3, r = 3 }", "leaderless.dynamo.w = 1"]),
        rng.choice(["", 'workload.placement = ["n1", "n5"]', 'leader.raft.priority = "n4"']),
        rng.choice(["", 'cluster.regions = ["Paris", "London", "Dublin", "Frankfurt"]']),
        rng.choice(["", "workload.clients = 4", 'workload.arrival.kind = "closed"']),
    ]
    return "\n".join(lines)


@pytest.mark.long
@pytest.mark.core_cases("1", "2", "3")
@pytest.mark.parametrize("seed", range(1, 21))
def test_a_file_that_runs_alone_on_both_sides_has_both_in_each_report(seed, tmp_path):
    rng, path = Random(seed), tmp_path / "alone.toml"
    while True:
        path.write_text(text := draw_defaults(rng) if seed % 4 else draw_regions(rng))
        try:
            api.load_scenario(path)
            break
        except ConfigError:
            continue
    _, cases = plan_main_table(tmp_path, "failover", text)
    sides = "leader", "leaderless"
    wanted = {f"{each}.{side}" for each in FAULTS.keys() - {"region"} for side in sides}
    assert wanted <= {case.id for case in cases if case.runs}, text
    _, report, _ = conflict_report.plan(tmp_path, text)
    assert {report.columns[case.column].family for case in report.cases} == {*sides}, text
