"""The ways of writing that a setup gets, their settings, and the loads on which they run."""

import pytest

from replication.errors import ConfigError
from replication.experiments.batch.runs import load_scenario
from replication.experiments.built_in.shared.records import Load
from tests.support.harness.conflict_report import plan

pytestmark = pytest.mark.long
UPDATES = '\n[workload]\narrival.rate = "30/s"\nkeys.count = 3\nread_before_write = true\n'
LEADER = 'run.side = "leader"\n'
PRIMARY = f'{LEADER}cluster.leader = "primary_backup"\n'
ASYNC = f'{PRIMARY}leader.primary_backup.mode = "async"\n'
CAS = "workload.update.leader=compare-and-set", "workload.conflict_retries=10"


def changes(folder, text, column=0, **choices):
    _, report, _ = plan(folder, text, **choices)
    own = (case.writing for case in report.cases if case.column == column)
    return {writing.way.label: writing.changes for writing in own}


def test_the_default_report_has_dynamo_with_majorities_and_with_one_replica(tmp_path):
    _, report, _ = plan(tmp_path)
    assert [column.title for column in report.columns] == ["Raft", "Dynamo W=R=2", "Dynamo W=R=1"]
    assert report.has_one_setup
    assert {case.writing.load for case in report.cases} == {Load.HOT_KEYS, Load.PARTITION}
    assert not any(case.writing.is_own for case in report.cases)
    assert len({case.id for case in report.cases}) == len(report.cases) == 22


@pytest.mark.parametrize(
    ("overrides", "titles"),
    [(["w=3"], ["Dynamo W=3 R=2"]), (["w=1,2"], ["Dynamo W=1 R=2", "Dynamo W=R=2"])],
)
def test_the_quorums_that_the_user_chose_are_the_only_columns(tmp_path, overrides, titles):
    _, report, _ = plan(tmp_path, overrides=overrides)
    assert [column.title for column in report.columns] == ["Raft", *titles]
    assert report.has_one_setup == (len(titles) == 1)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        pytest.param(LEADER + UPDATES, {"Overwrite": (), "Compare-and-set": CAS}, id="overwrites"),
        pytest.param(
            f'{LEADER}workload.kind = "counter"',
            {
                "Compare-and-set": (),
                "Overwrite": ("workload.update.leader=put",),
                "Update in the store": ("workload.update.leader=type",),
            },
            id="counter",
        ),
        pytest.param(
            'run.side = "leaderless"' + UPDATES,
            {
                "Keep siblings": (),
                "Overwrite": ("leaderless.dynamo.versions=lww",),
                "Compare-and-set": ("workload.update.leaderless=compare-and-set", CAS[1]),
            },
            id="siblings",
        ),
        pytest.param(f"{LEADER}workload.keys.count = 5", {"Blind put": ()}, id="blind"),
        pytest.param(
            f"{PRIMARY}leader.primary_backup.fencing = false\nworkload.keys.count = 5",
            {"Blind put": (), "Blind put, fencing=true": ("leader.primary_backup.fencing=true",)},
            id="only-fencing-differs",
        ),
        pytest.param(
            ASYNC + UPDATES,
            {
                "Overwrite": (),
                "Compare-and-set": CAS,
                "Compare-and-set, mode=semi_sync": (*CAS, "leader.primary_backup.mode=semi_sync"),
            },
            id="asynchronous",
        ),
        pytest.param(
            f'{LEADER}cluster.leader = "like:mongodb-w1"\nworkload.keys.count = 5',
            {"Blind put": (), "Blind put, leader=like:mongodb": ("cluster.leader=like:mongodb",)},
            id="mongodb",
        ),
        pytest.param(
            f'{LEADER}cluster.leader = "like:redis-sentinel"\nworkload.keys.count = 5',
            {"Blind put": ()},
            id="redis",
        ),
    ],
)
def test_a_way_has_only_the_settings_that_differ_and_they_apply_to_the_file(
    tmp_path, text, expected
):
    found = changes(tmp_path, text)
    assert [*found.items()] == [*expected.items()]
    load = "workload.arrival.kind=open", "workload.arrival.rate=30/s"
    for overrides in found.values():
        load_scenario(tmp_path / "mine.toml", [*load, *overrides])


@pytest.mark.parametrize(
    ("text", "overrides", "retries"),
    [
        ('workload.kind = "counter"', [], 0),
        ('workload = { kind = "counter", conflict_retries = 3 }', [], 3),
        (UPDATES, [], 10),
        (UPDATES, ["workload.conflict_retries=2"], 2),
        ("", ["workload.conflict_retries=3"], 3),
    ],
)
def test_compare_and_set_has_the_same_retries_in_both_designs(tmp_path, text, overrides, retries):
    _, _, experiments = plan(tmp_path, text, overrides=overrides)
    own = [each for each in experiments if each.case.id.startswith("compare-and-set")]
    assert {each.setup.family for each in own} == {"leader", "leaderless"}
    assert {each.setup.plan.conflict_retries for each in own} == {retries}


def stress_plans(folder, text):
    _, _, experiments = plan(folder, text)
    found = {Load.HOT_KEYS: [], Load.PARTITION: []}
    for each in (each for each in experiments if each.stress):
        scenario = each.scenario(each.steady_ns(real=False), real=False)
        found[each.case.writing.load].append(scenario.plan)
    return found


@pytest.mark.parametrize(
    "text",
    [
        UPDATES.replace("30/s", "5000/s") + "mix = { get = 0.99, put = 0.01 }",
        'workload = { kind = "set", arrival.kind = "closed", clients = 1 }',
        'cluster.leader = "like:zookeeper"\nsimulation.network.delay = "10ms"' + UPDATES,
        'cluster.regions = ["Paris", "Tokyo", "Virginia"]' + UPDATES,
    ],
    ids=["high-rate", "closed-loop", "slow-failover", "regions"],
)
def test_every_way_gets_the_same_updates_and_about_250_of_them(tmp_path, text):
    for plans in stress_plans(tmp_path, text).values():
        loads = {(p.workload.arrival, p.workload.keys, p.timing.duration_ns) for p in plans}
        [(arrival, _, duration_ns)] = loads
        assert {each.workload.write_fraction for each in plans} == {1}
        assert 250 <= arrival.rate_per_s * duration_ns / 1e9 <= 275


def test_a_workload_that_only_reads_is_refused(tmp_path):
    with pytest.raises(ConfigError, match="only reads"):
        plan(tmp_path, "workload.mix.get = 1.0")


def test_a_setting_that_no_way_uses_is_refused(tmp_path):
    with pytest.raises(ConfigError, match=r"primary_backup\.mode"):
        plan(tmp_path, overrides=["leader.primary_backup.mode=async"])


@pytest.mark.parametrize(
    ("workload", "is_advised"),
    [
        ("keys.count = 5", True),
        ("read_before_write = true", False),
        ('kind = "orders"', False),
        ("transactions = 0.3", False),
    ],
)
def test_only_blind_puts_get_the_advice_to_read_first(tmp_path, workload, is_advised):
    _, report, _ = plan(tmp_path, f"[workload]\n{workload}")
    assert report.could_have_updates == is_advised
