"""Each write gets its own key if the scenario asks for that, or if a system needs it."""

from itertools import islice

import pytest

from replication.errors import ConfigError
from replication.experiments.batch.sweeps import expand_variants
from replication.plan.load import load_scenario
from replication.plan.scenario import read_scenario
from replication.protocol import Family

SILENT = "tests.support.faulty.forgetful:backend"  # it does not report its versions
ON_SILENT = f"cluster.leaderless={SILENT}"


@pytest.fixture
def crash(tmp_path):
    path = tmp_path / "crash.toml"
    path.write_text(
        'workload = { arrival = { kind = "open", rate = "100/s" } }\n'
        'fault = [{ kind = "kill", target = "n1", at = "3s", for = "1s" }]\n'
    )
    return str(path)


def test_each_write_has_a_new_key_and_each_read_one_of_the_newest():
    plan = load_scenario("real-pause").plan
    operations = [op for client in plan.clients for op in plan.operations(client.name)]
    operations.sort(key=lambda op: op.due_ns)
    written, ages = [], set()
    for op in operations:
        if op.kind.is_write:
            written.append(op.key)
        elif written:
            ages.add(written[::-1].index(op.key))
    assert len(set(written)) == len(written) > 1000
    assert ages == set(range(10))
    assert {key.partition("-")[0] for key in written} == set(plan.keys())


def test_a_closed_loop_reads_only_keys_whose_write_has_ended(crash):
    overrides = ['workload.arrival={kind="closed"}', "workload.keys.pick=unique"]
    plan = load_scenario(crash, overrides).plan.with_shared_write_order()
    written = set()
    for op in islice(plan.operations("c1"), 500):
        assert not written or op.kind.is_write != (op.key in written)
        if op.kind.is_write:
            written.add(op.key)


@pytest.mark.parametrize(
    ("overrides", "pick"),
    [
        ([], "uniform"),
        (["cluster.leader=like:etcd"], "uniform"),
        ([ON_SILENT], "unique"),
        (["cluster.leader=etcd"], "unique"),
        ([ON_SILENT, "run.control=true"], "unique"),
        ([ON_SILENT, "run.side=leader"], "uniform"),
        ([ON_SILENT, "fault=[]"], "uniform"),
        ([ON_SILENT, "workload.keys.count=100"], "uniform"),
        ([ON_SILENT, "workload.read_before_write=true"], "uniform"),
        ([ON_SILENT, "workload.preload=true"], "uniform"),
        ([ON_SILENT, "workload.mix={put=0.5,delete=0.5}"], "uniform"),
        ([ON_SILENT, "fault[1].target=first-replica-of:k0001"], "uniform"),
    ],
)
def test_keys_are_unique_by_default_only_where_a_loss_would_go_unnoticed(crash, overrides, pick):
    plan = load_scenario(crash, overrides).plan
    assert plan.workload.keys.pick == pick
    stored = read_scenario(plan.scenario, "crash", "plan.json").plan
    assert stored.workload == plan.workload


def test_all_systems_of_a_comparison_get_the_same_keys(crash):
    systems = {"leaderless": ["dynamo", SILENT]}
    first, second = (each.scenario.plan for each in expand_variants(crash, [], systems, [*Family]))
    assert first.workload == second.workload
    assert first.workload.keys.pick == "unique"
    assert first.name != second.name


@pytest.mark.parametrize("setting", ["kind=orders", "transactions=0.5", "preload=true"])
def test_a_workload_that_writes_a_key_twice_cannot_have_unique_keys(crash, setting):
    with pytest.raises(ConfigError, match=r"workload\.keys\.pick: "):
        load_scenario(crash, ["workload.keys.pick=unique", f"workload.{setting}"])
