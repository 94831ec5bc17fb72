"""A zero or a pass needs evidence: the same code reports the harm if a store is known to cause it.

A cell is a harm or a check, for one kind of workload and one way of updating. If a correct store
gets a number or a pass there, a store with the matching defect must get a harm or a violation.
"""

from functools import cache
from typing import get_args

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.checks import CHECKS
from replication.analysis.metrics.lookup import metric_value, metrics_row
from replication.checker.findings import Verdict
from replication.checker.view import View
from replication.plan.resolution.plan_parts import workload_update
from replication.plan.scenario import read_scenario
from replication.plan.schema.tables import UpdateMethod, WorkloadSection
from replication.plan.workloads.operations import WorkloadKind
from replication.protocol import Family
from replication.running.simulation.execute import simulate

# The stores of ``defective_stores``. That of UNREPLICATED is correct, but runs on three nodes.
STOPS, LAGS, RACES = "stops_storing", "reads_lag", "ignores_comparisons"
REFUSES, SIBLINGS, UNREPLICATED = "refuses_after_applying", "returns_replaced_versions", "three"
LAGS_FOR_ONE = "reads_lag with one client"  # whose session is longer than those of four
# For each harm and each check, the defects of which one causes it in every workload.
HARMS = {
    "lost-writes": [STOPS],
    "lost-updates": [RACES],
    "stale-reads": [LAGS],
    "lost-elements": [STOPS],
    "resurrected-elements": [SIBLINGS, STOPS],
    "deletes-undone": [STOPS],
    "lost-increments": [STOPS],
    "duplicated-increments": [REFUSES],
    "miscounts": [LAGS],
    "money-left": [RACES],
    "wrong-sums": [RACES],
    "half-orders": [LAGS],
    "nobody-on-call": [RACES, LAGS],
    "disagreements": [LAGS],
}
SESSIONS = ("read-your-writes", "monotonic-reads", "monotonic-writes", "writes-follow-reads")
VIOLATIONS = {
    **{name: [LAGS] for name in ("linearizability", "sequential", "causal", "freshness")},
    **{name: [LAGS, UNREPLICATED, LAGS_FOR_ONE] for name in SESSIONS},
    **{name: [LAGS] for name in ("orders", "posts", "isolation")},
    **{name: [STOPS] for name in ("durability", "elements", "counter")},
    "conflicts": [RACES, STOPS],
    "convergence": [UNREPLICATED],
    "money": [RACES],
    "on-call": [RACES, LAGS],
}
# The harms that each kind can show, besides lost writes, stale reads and lost updates.
HARMS_OF_KIND = {
    "counter": {"lost-increments", "duplicated-increments", "miscounts"},
    "set": {"lost-elements"},
    "append": {"lost-elements"},
    "transfers": {"money-left", "wrong-sums"},
    "orders": {"half-orders"},
    "on-call": {"nobody-on-call"},
    "posts": {"disagreements"},
    **{kind: set() for kind in ("register", "explicit", *(f"ycsb-{letter}" for letter in "abcdf"))},
}
# The options that change which harms a kind can show, and those harms.
OPTIONS = {
    "deletes": ({"mix": {"get": 0.5, "put": 0.3, "delete": 0.2}}, {"deletes-undone"}),
    "swaps": ({"mix": {"get": 0.5, "put": 0.2, "compare-and-set": 0.3}}, set()),
    "transactions": ({"transactions": 0.5}, set()),
    "read-before-write": ({"read_before_write": True}, set()),
    "items-max": ({"kind": "set", "items_max": 2}, {"resurrected-elements"}),
    "removals": (
        {"kind": "set", "mix": {"get": 0.4, "add": 0.4, "remove": 0.2}},
        {"resurrected-elements"},
    ),
}


def listed_operations():
    """Return the operations of three clients in turn, of which every fourth is a put."""
    operations = []
    for step in range(60):
        operation = {"at": f"{10 * step}ms", "client": f"c{step % 3 + 1}", "key": "k"}
        is_write = step % 4 == 0
        operations.append(
            operation | ({"kind": "put", "value": f"v{step}"} if is_write else {"kind": "get"})
        )
    return operations


def plan_of(workload, system, *, nodes=1, clients=4, think="0s"):
    family = "leader" if system == "raft" else "leaderless"
    table = dict(workload)
    if "update" in table:
        table["update"] = {family: table["update"]}
    if table["kind"] == "explicit":
        table["operation"] = listed_operations()
    else:
        # Most writes of YCSB C and D are those that load the keys.
        table["keys"] = {"count": 6 if table["kind"] in ("ycsb-c", "ycsb-d") else 2}
        table["arrival"] = {"kind": "open", "rate": "120/s"}
        table["clients"] = clients
        if "update" in table:
            table["arrival"]["think"] = think
    scenario = {
        "run": {"duration": "800ms", "warmup": "0s", "settle": "200ms", "side": family},
        "cluster": {"nodes": nodes, family: system},
        "workload": {"route": "round-robin", **table},
    }
    return read_scenario(scenario, "control", "control.toml").plan


def store(name):
    return f"tests.support.faulty.defective_stores:{name}"


def all_workloads():
    """Yield the name, the table and the further harms of each workload and way of updating."""
    kinds = {kind.value: ({"kind": kind.value}, set()) for kind in WorkloadKind}
    del kinds[WorkloadKind.YCSB_E]  # it is always refused
    for name, (table, harms) in (kinds | OPTIONS).items():
        table = {"kind": "register", **table}
        if not workload_update(WorkloadSection.model_construct(**table)):
            yield name, (table, harms)
            continue
        for method in get_args(UpdateMethod):
            is_native = table["kind"] in ("counter", "set") and name != "items-max"
            if is_native if method == "type" else name != "removals":
                yield f"{name} by {method}", (table | {"update": method}, harms)


WORKLOADS = dict(all_workloads())


def run(plan):
    [family] = plan.families
    return analyse(simulate(plan, family).history)


@cache
def with_defect(workload, defect):
    table, _ = WORKLOADS[workload]
    if defect == UNREPLICATED:
        return run(plan_of(table, store("correct"), nodes=3))
    if defect == LAGS_FOR_ONE:
        return run(plan_of(table, store(LAGS), clients=1))
    return run(plan_of(table, store(defect), think="20ms" if defect == RACES else "0s"))


def harm_of(side, name):
    value = metric_value(side, name)
    if name == "money-left" and value is not None:
        return abs(value - metric_value(side, "money-at-start"))
    return value


def expected_harms(workload):
    table, harms = WORKLOADS[workload]
    harms = {"lost-writes", "stale-reads", *HARMS_OF_KIND[table["kind"]], *harms}
    return harms if table.get("update", "type") == "type" else harms | {"lost-updates"}


def test_every_check_has_a_defect_that_violates_it():
    assert VIOLATIONS.keys() == {check.name for check in CHECKS}


@pytest.mark.quick_cases("counter by type")
@pytest.mark.parametrize("workload", WORKLOADS)
def test_every_zero_and_every_pass_has_a_positive_control(workload):
    table, _ = WORKLOADS[workload]
    passed = set()
    for system in (store("correct"), store("correct_without_order"), "raft"):
        # One client has no races.
        side = run(plan_of(table, system, clients=1))
        harms = {name: harm_of(side, name) for name in HARMS}
        assert harms == dict.fromkeys(HARMS) | dict.fromkeys(expected_harms(workload), 0), system
        assert all(metrics_row(side)[name] is None for name in harms if harms[name] is None)
        verdicts = {name: finding.verdict for name, finding in side.findings.items()}
        assert Verdict.VIOLATED not in verdicts.values(), system
        passed |= {name for name in verdicts if verdicts[name] is Verdict.VALID}
    unreported = []
    for name in expected_harms(workload):
        if not any(harm_of(with_defect(workload, defect), name) for defect in HARMS[name]):
            unreported.append(name)
    for name in passed:
        findings = (with_defect(workload, defect).findings.get(name) for defect in VIOLATIONS[name])
        if not any(finding and finding.verdict is Verdict.VIOLATED for finding in findings):
            unreported.append(name)
    assert unreported == []


@pytest.mark.long
@pytest.mark.parametrize("workload", WORKLOADS)
def test_the_planner_and_the_view_agree_on_read_modify_writes(workload):
    table, _ = WORKLOADS[workload]
    history = simulate(plan_of(table, store("correct"), clients=1), Family.LEADERLESS).history
    assert View(history).has_read_modify_writes is (table.get("update", "type") != "type")


def test_a_workload_without_reads_has_no_count_of_stale_ones():
    side = run(plan_of({"kind": "register", "mix": {"put": 1}}, store(LAGS)))
    assert metric_value(side, "stale-reads") is None
