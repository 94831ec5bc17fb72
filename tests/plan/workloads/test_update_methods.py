"""``workload.update`` chooses the write of every read-modify-write."""

import pytest

from replication import api
from replication.analysis.metrics.lookup import metric_value
from replication.errors import ConfigError
from replication.experiments.suite.planner.suite_plan import plan_cases
from replication.experiments.suite.user_setup.request import Request
from replication.history import OperationKind
from replication.plan.guarantees import effective_quorums
from replication.plan.load import load_scenario
from replication.promises import Promises
from replication.protocol import Family
from tests.support.harness.suites import part_of_suite

READ_FIRST = "workload.read_before_write=true"
COMPARE = "workload.update.leader=compare-and-set"
CAS, GET, PUT = OperationKind.COMPARE_AND_SET, OperationKind.GET, OperationKind.PUT
EDITS = """
run = { duration = "1s", warmup = "0s", side = "leader" }
cluster.nodes = 3

[workload]
arrival = { kind = "open", rate = "30/s", think = "100ms" }
mix = { put = 1 }
keys.count = 2
read_before_write = true
"""


def kinds_sent(plan, family):
    operations = plan.workload.operations(plan.seed, 0, plan.timing.duration_ns)
    return {operation.kind for operation in plan.adapt_operations(operations, family)}


@pytest.mark.parametrize(
    ("overrides", "leader", "leaderless"),
    [
        ([], PUT, PUT),
        (["cluster.leaderless=epaxos"], PUT, PUT),
        ([COMPARE], CAS, PUT),
        (["workload.update.leaderless=compare-and-set", "cluster.leaderless=epaxos"], PUT, CAS),
        (["workload.update=compare-and-set"], CAS, CAS),
        (["update=compare-and-set", "workload.update.leader=put"], PUT, CAS),
        ([COMPARE, "workload.update=put"], PUT, PUT),
    ],
)
def test_read_before_write_puts_unless_a_side_names_its_method(overrides, leader, leaderless):
    plan = load_scenario("leader-crash", [READ_FIRST, *overrides]).plan
    for family, write in zip(Family, (leader, leaderless), strict=True):
        assert kinds_sent(plan, family) - {OperationKind.DELETE} == {GET, write}


@pytest.mark.parametrize(
    ("source", "override", "problem"),
    [
        ("leader-crash", COMPARE, "or with read_before_write"),
        ("split-writers", "workload.update.leader=type", "applies only to kind"),
        ("split-writers", "workload.update=cas", "or a table such as { leader = "),
        ("split-writers", "workload.update=[1]", "or a table such as { leader = "),
        ("shopping-cart:lww", "workload.update=type", 'update.leaderless: "type" needs'),
    ],
)
def test_a_method_that_the_workload_cannot_use_is_refused(source, override, problem):
    with pytest.raises(ConfigError, match=problem):
        load_scenario(source, [override])


def test_a_variant_can_change_one_cluster_of_a_file_with_a_single_method(tmp_path):
    path = tmp_path / "edits.toml"
    variant = '[[variant]]\nname = "v"\napart = true\nset = ["workload.update.leader=put"]'
    path.write_text(f'{EDITS}update = "compare-and-set"\n{variant}')
    assert [*load_scenario(path).plan.update_kinds.values()] == [CAS, CAS]
    assert [*load_scenario(f"{path}:v").plan.update_kinds.values()] == [PUT, CAS]


@pytest.mark.long
@pytest.mark.parametrize(("method", "loses"), [("put", True), ("compare-and-set", False)])
def test_compare_and_set_prevents_the_lost_updates_of_read_before_write(tmp_path, method, loses):
    path = tmp_path / "edits.toml"
    path.write_text(f'{EDITS}update.leader = "{method}"')
    side = api.simulate(path, 1, runs=None).sides["leader"]
    assert (metric_value(side, "lost-updates") > 0) is loses
    assert (metric_value(side, "refused-conflicts") > 0) is not loses


@pytest.mark.long
@pytest.mark.parametrize("override", [COMPARE, "workload.update=compare-and-set"])
def test_a_suite_gives_the_method_to_its_experiments_with_updates(override):
    request = Request("", False, {}, [override])
    cases = plan_cases(part_of_suite("failover", ["crash.leader", "partition.leader"]), request)
    methods = {case.id: case.scenario.plan.update_kinds.get(Family.LEADER) for case in cases}
    assert methods == {"crash.leader": None, "partition.leader": CAS}
    with pytest.raises(ConfigError, match="no experiment has updates"):
        plan_cases(part_of_suite("failover", ["crash.leader"]), request)


def test_the_read_of_an_update_counts_for_the_quorums():
    overrides = ["workload.mix={put=1}", "workload.consistency.leaderless.get=one"]
    plan = load_scenario("leader-crash", [READ_FIRST, *overrides]).plan
    assert effective_quorums(plan, Family.LEADERLESS, Promises("", n=3, r=2, w=2)) == (1, 2)
