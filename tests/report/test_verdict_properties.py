"""On drawn scenarios, no system is accused falsely, and no summary contradicts its own counts.

``VERDICT_SEED`` is the first seed, and ``VERDICT_SEEDS`` their number. A failure prints its
scenario as the text of a file for ``replication simulate``.
"""

import os
import re

import pytest

from replication.analysis.analyse import analyse_run
from replication.analysis.checks import elements, freshness
from replication.analysis.metrics.lookup import metric_value
from replication.checker.findings import Verdict
from replication.history import OperationKind
from replication.report.labels import wrong_data
from replication.report.labels.wrong_data import WRONG_DATA
from replication.report.outputs import markdown
from replication.report.storage.run_file import make_header
from replication.running.simulation.execute import simulate
from tests.support import own_scenarios
from tests.support.guarantee_scenarios import draw_scenario
from tests.support.oracle.scenarios import read_plan, to_toml

FIRST_SEED = int(os.environ.get("VERDICT_SEED", "0"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("VERDICT_SEEDS", "72")))
LOSSES = ("lost-writes", "lost-elements", "lost-increments", "unexplained-losses")
STALE_READS = ("stale-reads", "findings.freshness.violations")
# What a summary can deny, and the counts that must then be 0.
DENIALS = {label.lower(): (name,) for name, label in WRONG_DATA.items()} | {
    "stale reads": STALE_READS,
    "lost writes": (*LOSSES, "findings.durability.counts.lost"),
    "lost updates": (*LOSSES, "lost-updates"),
    "missing items": LOSSES,
    "missing increments": LOSSES,
    "duplicated items": ("findings.elements.counts.duplicated",),
    "lost or stale data": (*LOSSES, "lost-updates", "stale-reads"),
}
# What a verdict can name, and the counts that must then be 0.
GUARANTEES = {
    "linearizability": (*STALE_READS, "lost-writes"),
    "no stale reads": STALE_READS,
    "durability": ("lost-writes",),
    "no lost concurrent writes": ("vanished-writes",),
    "no missing items": ("lost-elements",),
    "correct counters": ("miscounts", "lost-increments", "duplicated-increments"),
    "a constant total balance": ("wrong-sums",),
    "complete orders": ("half-orders",),
    "no write skew": ("nobody-on-call",),
    "no long fork": ("disagreements",),
}


def allows_stale_reads(scenario, side, kinds):
    """Return whether the scenario itself asks for reads that may miss a write."""
    family = scenario["run"]["side"]
    (settings,) = scenario[family].values()
    levels = scenario["workload"].get("consistency", {}).get(family, {})
    if not side.staleness.judged or not side.writes.count:
        return False
    if family == "leader":
        return levels.get("get", settings.get("default_read")) == "local"
    write_level = levels.get("put")
    if OperationKind.PUT not in kinds:
        # A compare-and-set waits for W replicas and at least a majority, whatever a put would.
        write_level = "all" if settings.get("w") == 3 else "quorum"
    weak = ("one", "one"), ("one", "quorum"), ("local-quorum", "local-quorum")
    return side.backend == "dynamo" and (levels.get("get"), write_level) in weak


def simulate_and_analyse(scenario):
    plan = read_plan(scenario)
    (family,) = plan.families
    history = simulate(plan, family).history
    return history, analyse_run(make_header(plan, {}, None, "simulate"), {family.value: history})


def summary_text(run):
    """Return the short summary, and the shared one, which names the guarantees that were met."""
    return f"{own_scenarios.summary_text(run)} {' '.join(markdown([run]).split())}"


def named_guarantees(summary):
    return " ".join(re.findall(r"met its guarantees \(([^)]*)\)", summary))


def contradictions(scenario):
    """Simulate a scenario, and return what is wrong with its verdict and its summary."""
    history, run = simulate_and_analyse(scenario)
    (side,), text = run.sides.values(), summary_text(run)
    problems = [f"the run failed: {error}" for error in side.errors]
    for name, finding in side.findings.items():
        if finding.promised and finding.verdict is Verdict.VIOLATED:
            problems.append(f"violated {name}: {finding.summary}")
    denied = " ".join(re.findall(r"(?:There were|counted) no ([^.]*)\.", text))
    named = named_guarantees(text)
    for claims, sentence in ((DENIALS, denied), (GUARANTEES, named)):
        for phrase, metrics in claims.items():
            for metric in metrics:
                if phrase in sentence and (count := metric_value(side, metric)):
                    problems.append(f'contradicted "{phrase}": {metric} is {count:g}')
    kinds = {operation.kind for operation in history.operations}
    names_fresh_reads = re.search("no stale reads|linearizability", named)
    if names_fresh_reads and allows_stale_reads(scenario, side, kinds):
        problems.append("named fresh reads, although the workload allows stale ones")
    return problems


@pytest.mark.long
@pytest.mark.core_cases(*map(str, SEEDS[:24]))
@pytest.mark.parametrize("seed", SEEDS)
def test_a_verdict_agrees_with_the_guarantees_and_the_counts(seed):
    scenario = draw_scenario(seed)
    assert contradictions(scenario) == [], to_toml(scenario)


def _ignore_durability(view):
    return view.history.promises.one_order and elements.uses_only_cas(view)


def written(side, system, settings, workload, faults=()):
    """Return a scenario in the form of a drawn one. Unlike a seed, it survives new settings."""
    return {
        "run": {"side": side, "duration": "2s", "warmup": "200ms"},
        "cluster": {"nodes": 3, side: system},
        side: {system: settings},
        "workload": {"arrival": {"kind": "open", "rate": "100/s"}, "keys": {"count": 1}} | workload,
        "fault": [*faults],
    }


ROLLED_BACK_ITEMS = written(
    "leader",
    "primary_backup",
    {"mode": "async"},
    {"kind": "set", "update": "compare-and-set"},
    [{"kind": "partition", "shape": "isolate", "target": "leader", "at": "400ms", "for": "1500ms"}],
)
WEAK_READS = written("leader", "raft", {}, {"consistency": {"leader": {"get": "local"}}})
OVERWRITTEN_ITEMS = written("leader", "raft", {}, {"kind": "set", "update": "put"})


@pytest.mark.long
@pytest.mark.parametrize(("w", "is_fresh"), [(2, False), (3, True)])
def test_one_replica_has_every_compare_and_set_only_if_all_of_them_stored_it(w, is_fresh):
    levels = {"leaderless": {"get": "one", "put": "quorum"}}
    workload = {"mix": {"get": 0.5, "compare-and-set": 0.5}, "consistency": levels}
    scenario = written("leaderless", "dynamo", {"w": w}, workload)
    assert contradictions(scenario) == []
    _, run = simulate_and_analyse(scenario)
    assert ("no stale reads" in named_guarantees(summary_text(run))) == is_fresh


@pytest.mark.long
@pytest.mark.parametrize(
    ("scenario", "module", "name", "bug", "problem"),
    [
        (
            ROLLED_BACK_ITEMS,
            elements,
            "_guarantees_no_lost_additions",
            _ignore_durability,
            "violated elements",
        ),
        (WEAK_READS, freshness, "covers_workload", lambda view: True, "named fresh reads"),
        (OVERWRITTEN_ITEMS, wrong_data, "_LOSSES", (), 'contradicted "lost writes"'),
    ],
    ids=["durability", "freshness", "losses"],
)
def test_the_property_fails_with_a_planted_bug(scenario, module, name, bug, problem, monkeypatch):
    assert contradictions(scenario) == []
    monkeypatch.setattr(module, name, bug)
    assert any(each.startswith(problem) for each in contradictions(scenario))
