"""Each experiment that a summary recommends has the outcome that it promises.

``sections/test_capacity.py`` tests the objective that a capacity suggests, and
``tests/cli/test_refusals.py`` the commands of a model's refusal.
``tests/experiments/batch/test_measure.py`` tests ``--serial``,
``tests/running/runner/test_generator_limit.py`` a lower rate for the load generator, and
``tests/addons/engines/disk/test_nodes.py`` the observed power loss.
"""

import re
import shlex
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.analysis.analyse import analyse_run
from replication.analysis.metrics.lookup import is_lower_bound, metric_value
from replication.backends.models import load_models
from replication.cli import main
from replication.history import MachineReport
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.report.storage.run_directory import read_findings
from replication.report.storage.run_file import make_header
from replication.running.simulation.execute import simulate as simulate_side
from tests.support import reports
from tests.support.own_scenarios import summary_text

pytestmark = pytest.mark.long

BASE = """
run = { side = "leader", duration = "2s", warmup = "0s", settle = "1s" }
cluster.nodes = 3
workload.arrival = { kind = "open", rate = "20/s" }
"""
ASYNC = ("cluster.leader=primary_backup", "leader.primary_backup.mode=async")
ASYNC_MODELS = [
    f"like:{name}"
    for name, model in load_models().items()
    if model.presets.get("mode") == "async" and model.outage
]
LEADERLESS = "run.side=leaderless"
KILL_MAJORITY = 'fault=[{ kind = "kill", target = "majority", at = "1s" }]'
KILL_LEADER = 'fault=[{ kind = "kill", target = "leader", at = "1s" }]'
BOTH_SIDES = 'run={ duration = "1s", warmup = "0s", settle = "1s" }'
STEPS = (
    *("run.duration=1s", "workload.keys.count=5", "workload.arrival.percentile=90"),
    *("workload.arrival.kind=steps", "workload.arrival.bound=100ms"),
)
SLOW_HANDOFF = (
    *(LEADERLESS, "hint_bytes_per_s=100", "read_repair=off", "anti_entropy=0s"),
    'fault=[{ kind = "kill", target = "n1", at = "1s" }]',
)
SLOW_NODES = "simulation.processor.request=20ms"


@pytest.fixture(autouse=True)
def empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("mine.toml").write_text(BASE, encoding="utf-8")


def invoke(words):
    """Return the output of a command, and the findings of its last run."""
    result = CliRunner().invoke(main, words, catch_exceptions=False)
    assert result.exit_code != 2, result.output
    return result.output, read_findings(Path("runs/latest"))


def simulate(settings, *options):
    overrides = [word for setting in settings for word in ("--set", setting)]
    return invoke(["simulate", "mine.toml", *overrides, "--seed", "1", *options])


def printed_command(output, label):
    [command] = re.findall(f"^{label}: replication (.*)", output, re.MULTILINE)
    return shlex.split(command)


def only_side(run):
    [side] = run.sides.values()
    return side


def occurs(metric):
    return lambda run: metric_value(only_side(run), metric) > 0


def is_exact(metric):
    return lambda run: occurs(metric)(run) and not is_lower_bound(only_side(run), metric)


def is_decided(run):
    return all(each.verdict != "unknown" for each in run.expectations)


def has_capacity(run):
    return only_side(run).capacity.rate_per_s > 0


def expect(metric, limit, side="leader"):
    return f'expect=[{{ side = "{side}", measure = "{metric}", {limit} }}]'


@dataclass(frozen=True)
class Advice:
    phrase: str  # a pattern, to whose groups ``change`` may refer
    settings: tuple[str, ...]  # of a run whose summary has the phrase
    change: tuple[str, ...]
    is_fulfilled: Callable = lambda run: True  # apart from the phrase, which must be gone


ADVICE = {
    "lag": Advice(
        "a `delay` fault on one replica, makes them likelier",
        (LEADERLESS, "r=1", "w=1", 'measures=["stale-reads"]', "workload.keys.count=4"),
        ('fault=[{ kind = "delay", target = "n2", delay = "300ms", at = "100ms" }]',),
        occurs("stale-reads"),
    ),
    "lag of a follower": Advice(
        "a `delay` fault on one replica, makes them likelier",
        (
            *(*ASYNC, 'measures=["stale-reads"]', "workload.keys.count=4"),
            "workload.consistency.leader.get=local",
        ),
        ('fault=[{ kind = "delay", target = "follower", delay = "200ms", at = "100ms" }]',),
        occurs("stale-reads"),
    ),
    "siblings": Advice(
        "Fewer keys or a higher rate make them likelier",
        (LEADERLESS, 'measures=["sibling-sets"]', "workload.read_before_write=true"),
        ("workload.keys.count=1", "rate=100/s"),
        occurs("sibling-sets"),
    ),
    "blind puts": Advice(
        "To count lost updates, set workload.read_before_write",
        (LEADERLESS, "versions=lww", 'measures=["lww-discarded"]', "keys.count=1", "rate=150/s"),
        ("workload.read_before_write=true",),
        occurs("lost-updates"),
    ),
    "lease": Advice(
        r"`--set (\S+)` turns the lease off",
        (*ASYNC, 'fault=[{ kind = "kill", target = ["n2", "n3"], at = "500ms" }]'),
        (r"\1",),
        lambda run: metric_value(only_side(run), "unserved-reads") == 0,
    ),
    "unfinished outage": Advice(
        "To see the recovery, raise run.duration, or give the fault an end",
        (KILL_MAJORITY,),
        ("run.duration=4s", "fault[1].for=1s"),
        is_exact("write-outage"),
    ),
    "closed loop": Advice(
        "An open loop doesn't",
        (
            *('workload.arrival={ kind = "closed" }', "workload.clients=1"),
            *('measures=["write-p99"]', "simulation.disk.commit=3ms"),
            'fault=[{ kind = "pause", target = "all", at = "1s", for = "200ms" }]',
        ),
        ('workload.arrival={ kind = "open", rate = "60/s" }', "workload.clients=20"),
        lambda run: metric_value(only_side(run), "write-p99") > 100,
    ),
    "saturation": Advice(
        "lower the rate, or give the nodes more CPU", (SLOW_NODES, "rate=100/s"), ("rate=10/s",)
    ),
    "busy clients": Advice(
        "Set workload.initial_clients instead of workload.clients",
        ("workload.clients=1", "simulation.disk.commit=50ms"),
        ('workload={ initial_clients = 1, arrival = { kind = "open", rate = "20/s" } }',),
        lambda run: only_side(run).driver.queued == 0,
    ),
    "longer run": Advice(
        r"to decide, set run.duration to (\S+) or more",
        (KILL_MAJORITY, expect("write-outage", 'below = "2s"')),
        (r"run.duration=\1",),
        is_decided,
    ),
    "longer timeout": Advice(
        r"to decide, set run.operation_timeout above (\d+)s",
        (KILL_MAJORITY, "fault[1].for=3s", "run.duration=5s", expect("write-p99", 'below = "2s"')),
        (r"run.operation_timeout=\g<1>100ms",),
        is_decided,
    ),
    "higher rate": Advice(
        "to decide, raise workload.arrival.rate",
        (
            *("rate=2/s", expect("write-outage", 'below = "100ms"')),
            'fault=[{ kind = "pause", target = "follower", at = "1s", for = "150ms" }]',
        ),
        ("rate=150/s",),
        is_decided,
    ),
    "timeouts": Advice(
        "to count timeouts, use failed-writes",
        (
            'fault=[{ kind = "pause", target = "all", at = "500ms" }]',
            expect("availability.writes.fail", "equals = 0"),
        ),
        (expect("failed-writes", "equals = 0"),),
        is_decided,
    ),
    "longer wait": Advice(
        r"to decide, set run.settle to (\S+) or more",
        (*SLOW_HANDOFF, expect("converged", 'below = "20s"', "leaderless")),
        (r"run.settle=\1",),
        is_decided,
    ),
    "convergence": Advice(
        "to wait longer for the replicas, raise run.settle",
        (
            *(*ASYNC, "fencing=false", "failover=manual"),
            *("simulation.network.bandwidth=10000", "workload.value_bytes=3000"),
        ),
        ("run.settle=60s",),
        lambda run: metric_value(only_side(run), "differing-at-end") == 0,
    ),
    "increments": Advice(
        "to decide, set workload.kind to set",
        (
            *(LEADERLESS, "w=3", "run.operation_timeout=200ms", "workload.keys.count=1"),
            *("workload.kind=counter", "workload.update=type"),
            'fault=[{ kind = "pause", target = "n3", at = "500ms", for = "600ms" }, '
            '{ kind = "kill", target = "n3", at = "1100ms" }]',
            expect("lost-increments", "equals = 0", "leaderless"),
        ),
        ("workload.kind=set", expect("lost-elements", "equals = 0", "leaderless")),
        is_decided,
    ),
    "update methods": Advice(
        "Set workload.update to choose each cluster's method",
        (BOTH_SIDES, "workload.kind=counter"),
        ('workload.update={ leader = "put", leaderless = "put" }',),
    ),
    "transactions": Advice(
        r"Set (workload.atomic) = (false) to remove the difference",
        (BOTH_SIDES, "workload.kind=transfers"),
        (r"\1=\2",),
    ),
    "retries": Advice(
        r"Set (workload.retries) = (0) to remove the difference",
        (BOTH_SIDES, "workload.retries=2"),
        (r"\1=\2",),
    ),
    "highest rate": Advice(
        "raise workload.arrival.rate_max",
        (*STEPS, SLOW_NODES, "workload.arrival.rate_max=25/s"),
        ("workload.arrival.rate_max=200/s",),
        is_exact("capacity"),
    ),
    "lowest rate": Advice(
        ": lower workload.arrival.rate",
        (*STEPS, SLOW_NODES, "workload.arrival.rate=100/s"),
        ("workload.arrival.rate=20/s",),
        has_capacity,
    ),
    "fixed clients": Advice(
        "omit workload.clients",
        (*STEPS, "simulation.disk.commit=20ms", "workload.arrival.rate_max=160/s", "clients=1"),
        (
            "workload={ keys.count = 5, arrival = { kind = 'steps', rate = '20/s', "
            "rate_max = '160/s', percentile = 90, bound = '100ms' } }",
        ),
        lambda run: only_side(run).capacity.rate_per_s == 160,
    ),
}


@pytest.mark.parametrize("advice", ADVICE.values(), ids=ADVICE)
def test_following_the_advice_has_the_promised_outcome(advice):
    output, _ = simulate(advice.settings, "--full")
    found = re.search(advice.phrase, " ".join(output.split()))
    assert found, output
    change = [found.expand(setting) for setting in advice.change]
    output, run = simulate([*advice.settings, *change], "--full")
    assert not re.search(advice.phrase, " ".join(output.split())), output
    assert advice.is_fulfilled(run), output


@pytest.mark.parametrize("change", ["rate=4/s", "run.operation_timeout=200ms"])
def test_the_advice_at_the_limit_of_clients_ends_their_waits(change, monkeypatch):
    monkeypatch.setattr("replication.running.runner.load.CLIENTS_MAX", 12)
    pause = 'fault=[{ kind = "pause", target = "all", at = "500ms", for = "1s" }]'
    settings = [pause, "workload.initial_clients=3", "run.operation_timeout=2s"]
    output, _ = simulate(settings)
    assert "could be added: lower the rate or the timeout" in " ".join(output.split())
    assert only_side(simulate([*settings, change])[1]).driver.queued == 0


@pytest.mark.parametrize(
    "system",
    [
        "primary_backup",
        *(pytest.param(name, marks=pytest.mark.extended) for name in ASYNC_MODELS),
    ],
)
def test_the_command_that_provokes_a_loss_loses_writes(system):
    delay = 'fault=[{ kind = "delay", target = "leader", delay = "50ms", at = "1s" }]'
    settings = ASYNC if system == "primary_backup" else [f"cluster.leader={system}"]
    output, _ = simulate([*settings, delay, 'measures=["lost-writes"]'])
    side = only_side(invoke([*printed_command(output, "Provoke a loss"), "--seed", "1"])[1])
    assert side.backend == system
    assert metric_value(side, "lost-writes") > 5


@pytest.mark.parametrize("system", ["like:mysql", "like:rds", "raft"])
def test_a_system_that_this_command_would_not_harm_gets_no_advice(system):
    output, _ = simulate([f"cluster.leader={system}", 'measures=["lost-writes"]'])
    assert not re.search("Provoke|likelier", output)


@pytest.mark.parametrize("change", ["workload.read_before_write=true", "versions=lww"])
def test_the_advice_on_blind_siblings_removes_them(change):
    settings = [LEADERLESS, "workload.keys.count=2"]
    _, run = simulate(settings)
    assert "To overwrite instead, set workload.read_before_write" in reports.html(run)
    assert occurs("blind-siblings")(run)
    assert not metric_value(only_side(simulate([*settings, change])[1]), "blind-siblings")


def analyse_like_a_database(settings):
    """Return the findings of a run whose nodes do not report what they store."""
    plan = make_plan(load_scenario("mine.toml", settings), 1)
    history = replace(simulate_side(plan, Family.LEADER).history, version_graph=None)
    return analyse_run(make_header(plan, {}, None, "simulate"), {"leader": history})


HIDDEN_LOSS = (
    *(*ASYNC, "workload.keys.count=8", "rate=60/s", 'measures=["lost-writes"]'),
    'fault=[{ kind = "loss", target = "leader", loss = 1.0, at = "500ms", for = "200ms" }, '
    '{ kind = "kill", target = "leader", at = "700ms" }]',
)


def test_unique_keys_turn_a_bound_on_lost_writes_into_their_number():
    settings = [*HIDDEN_LOSS, expect("lost-writes", "below = 100")]
    run = analyse_like_a_database(settings)
    assert "With workload.keys.pick = unique, no later write" in summary_text(run)
    assert "--set workload.keys.pick=unique" in run.expectations[0].observed
    run = analyse_like_a_database([*settings, "workload.keys.pick=unique"])
    assert is_exact("lost-writes")(run)
    assert is_decided(run)


@pytest.mark.parametrize(
    ("workload", "phrase", "change"),
    [
        ((), "give each write its own key", ["workload.keys.pick=unique"]),
        (
            ["workload.mix={ put = 0.7, delete = 0.3 }"],
            "send only gets and puts",
            ["workload.mix={ put = 1 }", "workload.keys.pick=unique"],
        ),
        (
            ["workload.mix={ put = 0.3, delete = 0.7 }", "workload.read_before_write=true"],
            "use a workload without deletes",
            ["workload.mix={ put = 1 }"],
        ),
    ],
)
def test_the_advised_workload_decides_durability(workload, phrase, change):
    pause = 'fault=[{ kind = "pause", target = "all", at = "500ms", for = "800ms" }]'
    settings = [pause, "run.operation_timeout=200ms", "workload.keys.count=3", *workload]
    undecided = only_side(analyse_like_a_database(settings)).findings["durability"]
    assert (undecided.verdict, phrase in undecided.reason) == ("unknown", True)
    decided = only_side(analyse_like_a_database([*settings, *change])).findings["durability"]
    assert decided.verdict == "valid"


def test_one_threshold_makes_the_slow_requests_of_variants_comparable():
    variants = """variant = [
      { name = "near", set = [] },
      { name = "far", set = ['cluster.regions=["us-east", "us-west", "eu-west"]'] },
    ]"""
    Path("mine.toml").write_text(BASE + variants, encoding="utf-8")
    for settings, is_warned in ([], True), (["run.slow_request=200ms"], False):
        overrides = [word for each in (KILL_LEADER, *settings) for word in ("--set", each)]
        words = ["simulate", "mine.toml", *overrides, "--seed", "1", "--workers", "1"]
        output = CliRunner().invoke(main, words).output
        assert ("set run.slow_request" in " ".join(output.split())) == is_warned


def test_the_command_with_more_seeds_gives_intervals():
    words = ["simulate", "mine.toml", "--set", BOTH_SIDES, "--set", 'measures=["write-p50"]']
    output = CliRunner().invoke(main, [*words, "--seeds", "1-2", "--workers", "1"]).output
    assert "Differences are inconclusive" in output
    words = [*printed_command(output, "Repeat more"), "--workers", "1"]
    assert "with confidence intervals" in CliRunner().invoke(main, words).output


def test_the_simulation_that_a_busy_machine_suggests_has_reliable_timing():
    _, run = simulate([])
    run.again = run.again.replace(" simulate ", " compare ")
    only_side(run).machine = MachineReport(0.85, 0.385)
    _, run = invoke(printed_command(reports.terminal(run), "Try"))
    assert not only_side(run).has_unreliable_timing


@pytest.mark.needs("etcd")
def test_the_database_gives_the_figure_that_its_model_withholds():
    pause = 'fault=[{ kind = "pause", target = "follower", at = "500ms", for = "500ms" }]'
    output, run = simulate(["cluster.leader=like:etcd", pause])
    assert metric_value(only_side(run), "unknown-visible") is None
    side = only_side(invoke(printed_command(output, "Check on the database"))[1])
    assert side.backend == "etcd"
    assert metric_value(side, "unknown-visible") is not None
