"""The 90-minute lab of ``lab new``: its answers are right, and copying cells is not enough.

Each fixed answer is derived here from the case that the sheet describes, by brute force or in the
simulator. For a choice, the test states what each option claims, and exactly one must hold.
"""

from collections.abc import Iterable
from itertools import combinations, product

import pytest
from msgspec.structs import replace

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.history import Outcome, Phase
from replication.lab.checking.graded_parts import check_lab, total_points
from replication.lab.definition.catalogue import ANSWERS, Task
from replication.lab.definition.courses import read_course
from replication.lab.definition.handout import write_new_course
from replication.lab.questions.notation import parse_figure
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.plan.units import to_toml, toml_value
from replication.protocol import MILLISECOND_NS, Family
from replication.running.simulation.execute import simulate
from tests.support.labs import correct_answer

NODES = ("n1", "n2", "n3", "n4", "n5")
PARTITION = {"kind": "partition", "sides": [NODES[:2], NODES[2:]], "at": "1.5s", "for": "2.5s"}


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    write_new_course(folder := tmp_path_factory.mktemp("course"))
    return read_course(folder).find("12")


@pytest.fixture(scope="module")
def answers(lab):
    return {q.name: q.answer for part in lab.part for q in part.question if q.is_fixed}


def run(lab, scenario, family, seed=1, **settings):
    """Simulate a scenario of the lab. In the names of ``settings``, "__" stands for a dot."""
    name, colon, variant = scenario.partition(":")
    overrides = [f"{key.replace('__', '.')}={toml_value(each)}" for key, each in settings.items()]
    loaded = load_scenario(f"{lab.path(name)}{colon}{variant}", overrides, [family])
    return simulate(make_plan(loaded, seed), family).history


def explicit(*steps):
    """Return a workload on one key. A step is a node, a time, and a value to write or None."""
    operations = [
        {"client": f"c{number}", "at": at, "key": "k", "kind": "get" if value is None else "put"}
        | ({} if value is None else {"value": value})
        for number, (_, at, value) in enumerate(steps, 1)
    ]
    placement = [node for node, _, _ in steps]
    return {
        "kind": "explicit",
        "clients": len(steps),
        "placement": placement,
        "route": "pinned",
        "retries": 0,
        "operation": operations,
    }


def load(history, after_ms=0, before_ms=float("inf")):
    return [
        operation
        for operation in history.operations
        if operation.phase is not Phase.FINAL
        and after_ms <= operation.invoke_ns / MILLISECOND_NS < before_ms
    ]


def values(read) -> set[str]:
    return {version.value for version in read.seen}


def final_values(history) -> set[str]:
    return set().union(*(values(read) for read in history.operations if read.phase is Phase.FINAL))


def is_ok(operation) -> bool:
    return operation.outcome is Outcome.OK


def holding(**claims: bool) -> str:
    return "".join(choice for choice, holds in claims.items() if holds)


def quorums(nodes: Iterable[int], size: int) -> list[set[int]]:
    return [*map(set, combinations(nodes, size))]


def always_overlap(n: int, first: int, second: int) -> bool:
    return all(a & b for a, b in product(quorums(range(n), first), quorums(range(n), second)))


def test_numbers_follow_from_brute_force(answers):
    stale = [not read & {0, 1} for read in quorums(range(5), 2)]
    sizes = [(w, r) for w, r in product(range(1, 9), repeat=2) if always_overlap(8, w, r)]
    tolerated = [
        down
        for down, (w, r) in product(range(9), sizes)
        if quorums(range(down, 8), w) and quorums(range(down, 8), r)
    ]
    derived = {
        "smallest-r": min(r for r in range(1, 8) if always_overlap(7, 3, r)),
        "stale-chance": f"{100 * sum(stale) / len(stale):g} %",
        "most-crashes": max(tolerated),
        "cluster-size": min(n for n in range(5, 11) if always_overlap(n, n - 4, n - 4)),
        "smallest-w": min(w for w in range(1, 7) if always_overlap(6, w, w)),
    }
    assert derived == {name: answer for name, answer in answers.items() if answer not in [*"abcd"]}


@pytest.mark.long
def test_write_that_missed_its_quorum_is_read(lab, answers):
    workload = explicit(("n1", "1s", "old"), ("n1", "2001ms", "new"), ("n2", "3.5s", None))
    old, new, read = load(run(lab, "quorums.toml:w5-r1", Family.LEADERLESS, workload=workload))
    assert (is_ok(old), is_ok(new)) == (True, False)
    is_old = values(read) == {"old"}
    claims = holding(a=is_old, b=is_old, c=values(read) == {"new"}, d=not is_ok(read))
    assert claims == answers["failed-write"]


@pytest.mark.long
def test_crash_of_two_followers_causes_no_outage(lab, answers):
    faults = [{"kind": "kill", "target": node, "at": "1.5s"} for node in ("n4", "n5")]
    settings = {"fault": faults, "leader__raft__priority": "n1", "run__duration": "7s"}
    history = run(lab, "failover.toml:long-timeout", Family.LEADER, **settings)
    outage_s = metric_value(analyse(history), "write-outage") / 1e9
    claims = holding(a=outage_s == 0, b=0.9 < outage_s <= 2, c=2 < outage_s <= 4, d=outage_s > 4)
    assert claims == answers["follower-crash"]


@pytest.mark.long
def test_only_a_node_with_the_acknowledged_write_is_elected(lab, answers):
    # The two nodes that lack the write are cut off until the crash, so their timeouts end first.
    faults = [
        {"kind": "partition", "sides": [NODES[:3], NODES[3:]], "at": "0.9s", "until": "1.5s"},
        {"kind": "kill", "target": "n1", "at": "1.5s"},
    ]
    workload = explicit(("n1", "1s", "x"), ("n4", "4s", "y")) | {"route": "follow"}
    winners = set()
    for seed in range(1, 13):
        history = run(lab, "partition.toml", Family.LEADER, seed, fault=faults, workload=workload)
        before, after = load(history)
        assert is_ok(before)
        winners |= {after.node} if is_ok(after) else set()
    options = {"a": {*NODES[1:]}, "b": {"n2", "n3"}, "c": {"n4", "n5"}, "d": set()}
    assert winners == options[answers["next-leader"]]


@pytest.mark.long
def test_timeout_below_the_round_trip_stops_progress_but_loses_nothing(lab, answers):
    raft = {"heartbeat": "2ms", "election_timeout_min": "10ms", "election_timeout_max": "20ms"}
    faults = [
        {"kind": "delay", "target": "all", "delay": "50ms", "at": "700ms"},
        {"kind": "kill", "target": "n1", "at": "1s"},
    ]
    settings = {"leader__raft": raft | {"priority": "n1"}, "fault": faults, "run__duration": "2s"}
    settings["run__settle"] = "300ms"
    history = run(lab, "partition.toml", Family.LEADER, **settings)
    writes = [each for each in load(history) if each.kind.is_write and is_ok(each)]
    has_progress = any(1_000 < each.complete_ns / MILLISECOND_NS < 2_000 for each in writes)
    lost = metric_value(analyse(history), "lost-writes")
    assert writes
    claims = holding(a=has_progress, b=has_progress, c=lost > 0, d=not has_progress and lost == 0)
    assert claims == answers["tiny-timeout"]


@pytest.mark.long
def test_neither_side_of_the_partition_has_a_read_quorum_of_four(lab, answers):
    steps = [(node, "2s", value) for value in ("x", None) for node in ("n1", "n4")]
    settings = {"workload": explicit(*steps), "leaderless__dynamo__r": 4}
    history = run(lab, "partition.toml", Family.LEADERLESS, **settings)
    served = {operation.client for operation in load(history) if is_ok(operation)}
    options = {"a": "c1 c2 c3 c4", "b": "c2 c4", "c": "c1 c2 c4", "d": "c1 c2"}
    assert served == {*options[answers["who-is-served"]].split()}


@pytest.mark.long
def test_write_to_the_isolated_leader_is_discarded(lab, answers):
    workload = explicit(("n1", "1s", "before"), ("n1", "1510ms", "x"))
    settings = {"workload": workload, "run__operation_timeout": "4s", "run__duration": "6s"}
    history = run(lab, "partition.toml", Family.LEADER, **settings)
    _, write = load(history)
    assert write.outcome is not Outcome.FAIL or write.complete_ns > 1_600 * MILLISECOND_NS
    options = {"a": (True, "before"), "b": (False, "before"), "c": (False, "x"), "d": (True, "x")}
    assert (is_ok(write), *final_values(history)) == options[answers["old-leader"]]


@pytest.mark.long
def test_fast_clock_discards_the_later_write(lab, answers):
    faults = [PARTITION, {"kind": "clock", "target": "n1", "offset": "10s", "at": "1s"}]
    workload = explicit(("n1", "2s", "book"), ("n4", "3s", "lamp"))
    history = run(lab, "partition.toml", Family.LEADERLESS, fault=faults, workload=workload)
    options = {
        "a": (True, {"book"}),
        "b": (True, {"lamp"}),
        "c": (True, {"book", "lamp"}),
        "d": (False, {"book"}),
    }
    assert (is_ok(load(history)[1]), final_values(history)) == options[answers["surviving-value"]]


@pytest.mark.long
@pytest.mark.core_cases("ada")
@pytest.mark.parametrize("student", ["ada", "bob", "cy", "dee", "eve"])
def test_experiments_show_what_the_sheet_asks_students_to_explain(lab, student):
    seed, figures = Task(lab.name, student).experiment_seed, {}
    for question in (question for part in lab.part for question in part.run_questions):
        printed = correct_answer(question, lab, seed)
        figures[question.name] = parse_figure(printed, question.metric).readings[0]
    assert figures["stale-w1-r1"] > 0 == figures["stale-w3-r3"]
    assert 0.3 < figures["writes-w5-r1"] < 0.7
    assert 0 == figures["outage-dynamo"] < figures["outage-short-timeout"]
    assert figures["outage-short-timeout"] < figures["outage-long-timeout"]
    assert 0.3 < figures["partition-writes-raft"] < 0.7 < figures["partition-writes-dynamo"]
    assert figures["partition-stale-dynamo"] > 0


@pytest.mark.long
def test_copied_cells_and_one_guess_earn_at_most_half_of_the_points(lab, answers, tmp_path):
    task = Task(lab.name, "ada")
    asked = [question for part in lab.part for question in part.run_questions]
    cells = {each.name: correct_answer(each, lab, task.experiment_seed) for each in asked}
    choices = {q.name for part in lab.part for q in part.question if q.choices}

    fixed_parts = replace(lab, part=tuple(part for part in lab.part if not part.run_questions))

    def score(checked, given) -> int:
        (tmp_path / ANSWERS).write_text(to_toml(given))
        return total_points(check_lab(checked, task, tmp_path))[0]

    points = sum(part.points for part in lab.part)
    copied = score(lab, cells)
    assert 0 < copied <= points / 4
    assert copied + score(fixed_parts, answers) == points
    for letter, number in product("abcd", [*range(11), "30", *cells.values()]):
        guesses = {name: letter if name in choices else number for name in answers}
        assert copied + score(fixed_parts, guesses) <= points / 2, guesses
