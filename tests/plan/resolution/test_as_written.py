"""A user's scenario runs as written; only one that asks for it is stretched, and then says so."""

import json
from pathlib import Path
from random import Random
from typing import Any

import pytest

from replication.backends.models import load_models
from replication.backends.registry import LIKE, installed_backends, load_backend
from replication.errors import ConfigError
from replication.experiments.batch.execute import Batch
from replication.experiments.batch.runs import PlannedRun
from replication.experiments.suite.definition.load import load_suite
from replication.experiments.suite.planner.suite_plan import plan_cases
from replication.experiments.suite.user_setup.request import Request
from replication.plan.describe import describe
from replication.plan.faults import Action, schedule
from replication.plan.load import find_scenario, find_suite, load_scenario, read_plan
from replication.plan.model import Route
from replication.plan.plan import Plan
from replication.plan.resolution.stretch import stretch_notice
from replication.plan.units import to_toml
from replication.plan.workloads.operations import OpenArrival
from replication.protocol import MILLISECOND_NS, SECOND_NS, Family
from replication.report.outputs import markdown
from replication.report.storage.run_file import make_header
from tests.support.notes import note_texts

SYSTEMS = [*installed_backends(), *(f"{LIKE}{name}" for name in load_models())]
SLOW = "cluster.leader=like:redis-sentinel"
PAUSE = {
    "title": "A short pause",
    "question": "Is the leader replaced?",
    "run": {"side": "leader", "duration": "5s"},
    "cluster": {"nodes": 3},
    "workload": {"arrival": {"kind": "open", "rate": "5/s"}, "keys": {"count": 2}},
    "fault": [{"kind": "pause", "target": "leader", "at": "1500ms", "for": "3s"}],
    "expect": [{"side": "leader", "measure": "leader-changes", "equals": 0}],
}


def write(folder: Path, tables: dict[str, Any]) -> Path:
    path = folder / "mine.toml"
    path.write_text(to_toml(tables), encoding="utf-8")
    return path


def stored_and_read(record: dict[str, Any], folder: Path) -> Plan:
    (folder / "plan.json").write_text(json.dumps(record), encoding="utf-8")
    return read_plan(folder / "plan.json")


@pytest.mark.long
@pytest.mark.parametrize("system", SYSTEMS)
def test_faults_rate_and_expectations_reach_the_run_unchanged(system: str, tmp_path: Path) -> None:
    """The system is chosen in the file and by an override; real databases read the stored plan."""
    rng, family = Random(system), load_backend(system).family
    for is_in_file in (True, False):
        rate, bounds_ms = rng.randint(1, 500), [rng.randint(1, 9_000) for _ in range(2)]
        starts_ms = sorted(rng.sample(range(1_001, 9_000), rng.randint(1, 3)))
        spans_ms = [(at, at + rng.choice([1, 10, 1_000]) * rng.randint(1, 40)) for at in starts_ms]
        end_ms = max(until for _, until in spans_ms) + rng.randint(0, 2_000)
        kinds = [rng.choice(["kill", "pause", "partition"]) for _ in spans_ms]
        tables = {
            **PAUSE,
            "run": {"side": family.value, "duration": f"{end_ms}ms"},
            "cluster": {"nodes": 6 if system == "redis_cluster" else 3},
            "workload": {"arrival": {"kind": "open", "rate": f"{rate}/s"}},
            "simulation": {"processor": {"request": rng.choice(["13us", "2ms"])}},
            "fault": [
                {"kind": kind, "target": "leader", "at": f"{at}ms", "for": f"{until - at}ms"}
                for kind, (at, until) in zip(kinds, spans_ms, strict=True)
            ],
            "expect": [
                {"measure": "write-outage", "below": f"{bounds_ms[0]}ms"},
                {"measure": "write-p50", "below": f"{bounds_ms[1]}ms"},
                {"check": "durability"},
            ],
        }
        tables["cluster"] |= {family.value: system} if is_in_file else {}
        overrides = [] if is_in_file else [f"cluster.{family}={system}"]
        loaded = load_scenario(write(tmp_path, tables), overrides).plan
        for plan in (loaded.for_real_processes(), stored_and_read(loaded.to_json(), tmp_path)):
            assert plan.timing.duration_ns == end_ms * MILLISECOND_NS
            assert plan.timing.warmup_ns == SECOND_NS
            assert plan.workload.arrival == OpenArrival(rate, plan.workload.arrival.spacing)
            steps = {(s.fault.kind, s.action, s.at_ns) for s in schedule(plan, family)}
            assert steps == {
                (kind, action, ms * MILLISECOND_NS)
                for kind, span in zip(kinds, spans_ms, strict=True)
                for action, ms in zip((Action.INJECT, Action.HEAL), span, strict=True)
            }
            expected = make_header(plan, {}, None, "run").expectations
            assert [(e.measure or e.check, e.below) for e in expected if e.side is family] == [
                ("write-outage", bounds_ms[0] * MILLISECOND_NS),
                ("write-p50", bounds_ms[1]),
                ("durability", None),
            ]


def test_a_fault_that_the_end_of_the_load_cuts_short_gets_a_note() -> None:
    crash = 'fault=[{kind="kill",target="leader",at="5s"}]'
    changes = ["cluster.leader=like:rds", "run.duration=9s", "expect=[]", crash]
    [warning] = note_texts(load_scenario("leader-crash", changes).plan.notes, "short-fault")
    assert "A fault of 4s is shorter" in warning


@pytest.mark.long
def test_a_short_fault_causes_a_failover_only_if_it_is_stretched(tmp_path: Path) -> None:
    path = write(tmp_path, PAUSE)
    scenarios = [
        load_scenario(path, ["cluster.leader=like:mongodb", *asks])
        for asks in ([], ["run.stretch=true"])
    ]
    short, long = (Batch(None, 1).execute_one(PlannedRun(scenario)) for scenario in scenarios)
    assert [run.expectations[0].verdict for run in (short, long)] == ["valid", "violated"]
    assert "shorter than the failure detection timeout of like:mongodb (10s)" in short.remark
    notice = stretch_notice([long.stretch])
    assert notice
    assert notice not in markdown([short], full=True)
    assert notice in markdown([long], full=True).partition("\n|")[0]
    assert describe(scenarios[1].plan)[0] == notice


@pytest.mark.long
@pytest.mark.parametrize(
    "override",
    [
        "fault[1].for=3s",
        "fault[1].at=2s",
        "duration=9s",
        "rate=20/s",
        'workload.arrival={kind="closed"}',
        'fault=[{kind="kill", target="leader", at="2s", for="1s"}]',
    ],
)
def test_a_time_that_the_user_sets_is_stretched_only_on_request(override: str) -> None:
    usual, typed, asked = (
        load_scenario("leader-crash", [override, *more]).plan
        for more in ([], [SLOW], [SLOW, "stretch=true"])
    )
    assert (typed.timing, typed.faults, typed.workload) == (
        usual.timing,
        usual.faults,
        usual.workload,
    )
    assert asked.faults[0].until_ns == usual.faults[0].until_ns * asked.stretch > 20 * SECOND_NS


def test_other_overrides_keep_the_stretch() -> None:
    overrides = [
        SLOW,
        "fault[1].target=n1",
        "run.settle=9s",
        "cluster.nodes=3",
        "detection_timeout=40s",
    ]
    assert load_scenario("leader-crash", overrides).plan.stretch > 1


def test_a_stored_plan_with_the_removed_key_restart_opens(tmp_path: Path) -> None:
    plan = load_scenario("steady", ["simulation.processor.turn=200us"]).plan
    simulation = {"processor": {"turn": "200us", "restart": "slow"}}
    record = {**plan.to_json(), "scenario": {**plan.scenario, "simulation": simulation}}
    assert stored_and_read(record, tmp_path) == plan


def test_stored_plans_are_stretched_as_they_were_run(tmp_path: Path) -> None:
    for overrides in ([SLOW], [SLOW, "duration=9s"]):
        plan = load_scenario("leader-crash", overrides).plan
        assert stored_and_read(plan.to_json(), tmp_path).faults == plan.faults
    record = load_scenario(write(tmp_path, PAUSE), [SLOW]).plan.to_json()
    assert stored_and_read(record, tmp_path).stretch == 1


@pytest.mark.parametrize("system", [SLOW, "cluster.leader=patroni"])
def test_only_built_in_expectations_are_left_out_and_the_report_says_so(
    system: str, tmp_path: Path
) -> None:
    copy = tmp_path / "real-crash.toml"
    copy.write_bytes(find_scenario("real-crash").read_bytes())
    built_in = load_scenario("real-crash", [system]).plan
    assert [expectation.side for expectation in built_in.expectations] == [Family.LEADERLESS]
    assert note_texts(built_in.notes, "not-applicable")
    assert len(load_scenario(copy, [system]).plan.expectations) == 2
    changed = load_scenario("real-crash", [system, "expect[1].below=2s"]).plan
    assert changed.expectations[0].below == 2 * SECOND_NS


@pytest.mark.parametrize(
    ("override", "remark"),
    [
        ("expect[1].side=leaderless", "expect[1] is not evaluated"),
        ("expect[1].when={leader.raft.pre_vote=false}", "expect[1] is not evaluated"),
        ("fault[1].side=leaderless", "fault[1] is not injected"),
        ("run.control=true", "evaluates no expectation"),
        ("simulation.disk.commit=5ms", "ignore [simulation.disk]"),
    ],
)
def test_what_a_run_leaves_out_is_reported(override: str, remark: str, tmp_path: Path) -> None:
    path = write(tmp_path, PAUSE)
    assert not load_scenario(path).plan.for_real_processes().notes
    notes = load_scenario(path, [override]).plan.for_real_processes().notes
    assert any(remark in note.text for note in notes)


@pytest.mark.parametrize("when", ["rafft.pre_vote=true", 'primary_backup.mod="async"'])
def test_a_condition_that_can_never_match_is_refused(when: str, tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match=r"expect\[1\]\.when\.leader\."):
        load_scenario(write(tmp_path, PAUSE), [f"expect[1].when={{leader.{when}}}"])


def test_a_model_keeps_the_route_that_the_scenario_sets(tmp_path: Path) -> None:
    for overrides, route in (([], Route.PLAIN), (["route=follow"], Route.FOLLOW)):
        path = write(tmp_path, PAUSE)
        plan = load_scenario(path, ["cluster.leader=like:zookeeper", *overrides]).plan
        choice = plan.backends[Family.LEADER]
        promises = load_backend(choice.path).promises(choice.settings, 3)
        assert {client.route for client in plan.clients_of(Family.LEADER, promises)} == {route}


@pytest.mark.long
@pytest.mark.parametrize(
    ("stretch", "overrides", "is_stretched"),
    [(False, [], False), (True, [], True), (True, ["fault[1].at=2s"], False)],
)
def test_the_times_of_a_suite_are_stretched_only_if_it_asks(
    stretch: bool, overrides: list[str], is_stretched: bool, tmp_path: Path
) -> None:
    variant = {"name": "one", "side": "leader"}
    experiment = {"name": "crash", "scenario": "leader-crash", "set": ["fault[1].for=2s"]}
    tables = {"suite": 1, "stretch": stretch, "experiment": [{**experiment, "variant": [variant]}]}
    request = Request("", False, {"leader": "like:rds"}, overrides, sides=["leader"])
    [case] = plan_cases(load_suite(write(tmp_path, tables)), request)
    assert (case.scenario.plan.stretch > 1) is is_stretched


@pytest.mark.long
def test_built_in_suites_ask_to_be_stretched() -> None:
    assert load_suite(find_suite("failover")).stretch
