"""Which real runs go together, and which share a cluster."""

from dataclasses import replace

import pytest

from replication.experiments.batch.capacity import UTILISATION_MAX, Resources, machine_capacity
from replication.experiments.batch.rounds import plan_rounds
from replication.experiments.batch.runs import PlannedRun, load_scenario, target_sources
from replication.experiments.batch.sides import sides_of
from replication.util.portability import usable_cores

CLOSED = 'workload.arrival={kind="closed"}'


@pytest.fixture(autouse=True)
def reference_cores(monkeypatch):
    monkeypatch.setattr("replication.experiments.batch.capacity.core_speed", lambda: 1)


def planned(side, *overrides, turn="row"):
    scenario = load_scenario("single-fault:leader-crash", ["expect=[]", *overrides], [side])
    return PlannedRun(scenario, 1, [side], real=True, group=turn, turn=turn)


def row(*overrides, turn="row"):
    return [planned(side, *overrides, turn=turn) for side in ("leader", "leader", "leaderless")]


def rounds(runs, cores, memory_mb=16_000):
    return plan_rounds(runs, target_sources(runs), Resources(cores * UTILISATION_MAX, memory_mb))


def sizes(*arguments):
    return [len(step) for each in rounds(*arguments) for step in each.steps]


@pytest.mark.long
@pytest.mark.parametrize(
    ("cores", "expected"), [(0, [1] * 6), (1, [1] * 6), (2, [3, 3]), (64, [3, 3])]
)
def test_the_number_of_clusters_follows_from_the_cores_up_to_a_limit(cores, expected):
    assert sizes([*row(turn=1), *row(turn=2)], cores) == expected


def test_repetitions_run_at_different_times():
    runs = [replace(planned("leader", turn=seed), seed=seed) for seed in (1, 2, 3)]
    assert sizes(runs, 64) == [1, 1, 1]


def test_more_load_or_less_memory_gives_fewer_clusters():
    assert sizes(row("workload.arrival.rate=200/s"), 2) == [2, 1]
    assert sizes(row(), 64, 500) == [2, 1]


def test_faster_cores_have_room_for_more_load_but_not_for_six_clusters(monkeypatch):
    monkeypatch.setattr("replication.experiments.batch.capacity.core_speed", lambda: 2)
    assert sizes([PlannedRun(load_scenario("leader-crash", []), real=True)], 2) == [2]
    monkeypatch.setattr("replication.experiments.batch.capacity.core_speed", lambda: 100)
    assert sizes([*row(turn=1), *row(turn=2)], 2) == [3, 3]


def test_a_pair_in_slices_runs_together_if_it_fits_and_otherwise_alternates():
    def plan(*overrides, cores=2, memory_mb=16_000):
        settings = "fault=[]", "workload.slices={}", *overrides
        pair = [planned(side, *settings) for side in ("leader", "leaderless")]
        return [(len(each.sides), each.alternates) for each in rounds(pair, cores, memory_mb)]

    assert plan("cluster.cpu_share=0.05") == [(2, False)]
    assert plan("cluster.cpu_share=0.5") == plan() == [(2, True)]
    assert plan("cluster.cpu_share=0.25", cores=64) == [(2, True)]
    assert plan(memory_mb=300) == [(1, False), (1, False)]


def test_a_saturating_workload_runs_alone_unless_its_nodes_have_cpu_shares():
    assert sizes(row(CLOSED), 64) == [1, 1, 1]
    assert sizes(row(CLOSED, "cluster.cpu_share=0.05"), 2) == [3]


def test_runs_whose_latencies_are_compared_have_equally_many_neighbours():
    assert sizes([*row("fault=[]"), planned("leaderless", "fault=[]")], 2) == [2, 2]
    small, large = (
        PlannedRun(load_scenario("leader-crash", [f"cluster.nodes={nodes}"]), real=True)
        for nodes in (5, 9)
    )
    assert (sizes([small], 4), sizes([small, large], 4)) == ([2], [1] * 4)
    assert sizes([small], 2) == [1, 1]


def test_a_run_that_would_learn_its_target_too_late_follows_in_a_later_round():
    early, source = planned("leaderless", "fault[1].at=1s"), planned("leader")
    assert [each.runs for each in rounds([early, source], 8)] == [[source], [early]]


@pytest.mark.long
@pytest.mark.parametrize(
    ("override", "is_shared"),
    [
        ("fault[1].kind=pause", True),
        ("workload.keys.count=3", True),
        ("w=1", False),
        ("fault[1].kind=wipe", False),
        ('fault=[{kind="clock",target="n1",offset="1s",at="1s"}]', False),
        ("workload.preload=true", False),
        ("cluster.cpu_share=0.5", False),
        (CLOSED, False),
    ],
)
def test_a_cluster_is_shared_only_by_runs_that_cannot_affect_each_other(override, is_shared):
    [first], [second] = sides_of(planned("leaderless")), sides_of(planned("leaderless", override))
    assert first.cluster_identity is not None
    assert (first.cluster_identity == second.cluster_identity) is is_shared


@pytest.mark.parametrize(
    ("overrides", "is_reusable"),
    [
        ([], True),
        (["leader.raft.priority=n2"], False),
        (["fault[1].kind=bandwidth", "fault[1].bandwidth=64KB/s"], False),
        (["cluster.leader=redis", "fault[1].kind=pause"], False),
        (["cluster.leader=redis", "fault=[]"], True),
    ],
)
@pytest.mark.needs("linux")
def test_a_cluster_that_may_remember_a_fault_is_not_reused(overrides, is_reusable):
    [side] = sides_of(planned("leader", *overrides))
    assert side.leaves_cluster_reusable is is_reusable


def test_another_seed_or_a_partitioned_key_space_gets_a_new_cluster():
    run = planned("leader")
    assert sides_of(run)[0].cluster_identity != sides_of(replace(run, seed=2))[0].cluster_identity
    for run in (
        planned("leaderless", "cluster.nodes=5"),
        planned("leader", "cluster.leader=sharded"),
    ):
        assert sides_of(run)[0].cluster_identity is None


@pytest.mark.needs("linux")
@pytest.mark.parametrize(
    ("cgroup", "files", "cores"),
    [
        ("0::/a/b", {"a/b/cpu.max": "max 100000"}, 4),
        ("0::/a/b", {"a/b/cpu.max": "300000 100000", "a/cpu.max": "150000 100000"}, 1.5),
        ("0::/", {"cpu.max": "800000 100000"}, 4),
        ("3:cpu,cpuacct:/pod", {"cpu/cpu.cfs_quota_us": "50", "cpu/cpu.cfs_period_us": "100"}, 0.5),
        ("3:cpu:/", {"cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100"}, 4),
        ("", {}, 4),
    ],
)
def test_the_cores_are_limited_by_affinity_and_quotas(cgroup, files, cores, tmp_path, monkeypatch):
    monkeypatch.setattr("os.sched_getaffinity", lambda _: {0, 2, 4, 6})
    files = {f"sys/fs/cgroup/{name}": text for name, text in files.items()}
    for name, text in {"proc/self/cgroup": cgroup, **files}.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text + "\n")
    assert usable_cores(tmp_path) == cores
    assert machine_capacity(tmp_path).cores == cores * UTILISATION_MAX
