"""Each write that became a sibling is concurrent or blind, and all counts derive from that."""

from random import Random

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.data.example_conflict import select_conflict
from replication.analysis.metrics.data.siblings import classify_siblings, were_concurrent
from replication.analysis.metrics.lookup import metric_value
from replication.checker.view import View
from replication.history import SeenVersion
from tests.support.histories import DELETE, FAIL, LAST_WRITE_WINS, NODES, UNKNOWN, Script
from tests.support.own_scenarios import simulate_text

SIDES = [["n1", "n2"], ["n3", "n4", "n5"]]


def classified(script):
    """Return the ids of the concurrent and of the blind writes."""
    siblings = classify_siblings(View(script.history))
    return [w.write_id for w in siblings.concurrent], [w.write_id for w in siblings.blind]


def test_only_the_write_that_overlapped_another_is_concurrent():
    script = Script(register=False)
    spans = {"c1": (0, 2), "c2": (10, 20), "c3": (19, 21), "c4": (22, 23)}
    script.final("k", *(script.write(client, "k", *span) for client, span in spans.items()))
    assert classified(script) == (["c3:1"], ["c2:1", "c4:1"])


def test_a_clients_next_write_does_not_overlap_the_one_that_timed_out():
    script = Script(register=False)
    first = script.write("c1", "k", 0, 500, outcome=UNKNOWN)
    script.final("k", first, second := script.write("c1", "k", 500, 502))
    assert classified(script) == ([], [second])


@pytest.mark.parametrize(
    ("kind", "first_ms", "node", "is_concurrent"),
    [
        ("partition", 200, "n3", True),
        ("partition", 200, "n2", False),
        ("partition", 50, "n3", False),
        ("kill", 200, "n3", False),
    ],
)
def test_a_fault_counts_only_if_it_separated_the_writes(kind, first_ms, node, is_concurrent):
    script = Script(register=False)
    script.fault(kind, ["n5"], 100, 900, sides=SIDES if kind == "partition" else [])
    first = script.write("c1", "k", first_ms, first_ms + 2, node="n1")
    script.final("k", first, second := script.write("c2", "k", 600, 602, node=node))
    assert classified(script) == (([second], []) if is_concurrent else ([], [second]))


@pytest.mark.parametrize(
    ("workload", "read", "has_context", "is_concurrent"),
    [
        ({"read_modify_write": True}, {}, True, True),
        ({"is_explicit": True}, {}, True, True),
        ({"workload": "transfers"}, {}, True, True),
        ({}, {}, True, False),
        ({"read_modify_write": True}, {}, False, False),
        ({"read_modify_write": True}, {"outcome": FAIL, "seen": []}, True, False),
    ],
)
def test_a_read_modify_write_begins_with_its_read(workload, read, has_context, is_concurrent):
    script = Script(register=False, **workload)
    base = script.write("c3", "k", 0, 1)
    script.read("c2", "k", 10, 11, base, **read)
    first = script.write("c1", "k", 20, 21, based_on=[base])
    second = script.write("c2", "k", 30, 31, based_on=[base] if has_context else [])
    script.final("k", first, second)
    assert classified(script) == (([second], []) if is_concurrent else ([], [second]))


@pytest.mark.parametrize("seed", range(10))
def test_the_classes_match_a_comparison_of_all_pairs_and_add_up(seed):
    rng, script = Random(seed), Script(register=False, load_ms=1_000)
    script.fault("partition", [], 300, 500, sides=SIDES)
    for number, start in enumerate(sorted(rng.sample(range(900), 40))):
        script.write(f"c{number}", "k", start, start + rng.choice([1, 40]), node=rng.choice(NODES))
    writes = list(script.history.operations)
    script.final("k", *(write.write_id for write in writes))
    view = View(script.history)
    expected = [
        write.write_id
        for position, write in enumerate(writes)
        if any(were_concurrent(view, earlier, write) for earlier in writes[:position])
    ]
    assert classified(script)[0] == expected
    side = analyse(script.history)
    assert metric_value(side, "concurrent-siblings") == len(expected)
    assert metric_value(side, "blind-siblings") == 39 - len(expected)
    assert sum(count for _, count in side.conflicts.siblings_over_time) == 39


def test_the_example_is_a_concurrent_pair_even_if_only_a_blind_one_was_merged():
    script = Script(register=False)
    blind = [script.write("c1", "a", 0, 1), script.write("c2", "a", 10, 11)]
    script.read("c3", "a", 20, 21, *blind)
    script.final("a", script.write("c3", "a", 22, 23, based_on=blind))
    script.final("b", script.write("c1", "b", 30, 35), script.write("c2", "b", 32, 36))
    assert select_conflict(View(script.history)).read.key == "b"


@pytest.mark.parametrize("has_put", [True, False])
@pytest.mark.parametrize("keeps_siblings", [True, False])
def test_two_deletes_are_no_example_of_a_conflict(keeps_siblings, has_put):
    script = Script(register=False, **({} if keeps_siblings else {"promises": LAST_WRITE_WINS}))
    first = script.write("c1", "k", 0, 5, *([] if has_put else [DELETE]))
    second = script.write("c2", "k", 2, 6, DELETE)
    versions = [SeenVersion(first, not has_put, timestamp_ns=1)]
    versions += [SeenVersion(second, True, timestamp_ns=2)]
    if not keeps_siblings:
        loser, winner = ({"write_id": v.write_id, "timestamp_ns": v.timestamp_ns} for v in versions)
        script.event(7, "n1", "version_dropped", key="k", dropped=loser, winner=winner)
    script.final("k", seen=versions if keeps_siblings else versions[1:])
    assert (select_conflict(View(script.history)) is not None) == has_put


@pytest.mark.long
def test_an_explicit_workload_with_two_reads_before_two_puts_has_a_concurrent_write(tmp_path):
    steps = [("c1", "get"), ("c2", "get"), ("c1", "put"), ("c2", "put"), ("c3", "put")]
    text = 'run = { side = "leaderless", duration = "1s", warmup = "0s" }\n'
    text += '[workload]\nkind = "explicit"\n'
    for number, (client, kind) in enumerate(steps, 1):
        text += f'[[workload.operation]]\nclient = "{client}"\nat = "{number}00ms"\n'
        text += f'kind = "{kind}"\nkey = "k"\n' + (f'value = "{client}"\n' if kind == "put" else "")
    [run] = simulate_text(tmp_path, text)
    conflicts = run.sides["leaderless"].conflicts
    assert (conflicts.concurrent_siblings, conflicts.blind_siblings) == (1, 1)


def test_siblings_from_both_sides_of_a_partition_are_concurrent_when_they_meet():
    script = Script(register=False)
    script.fault("partition", ["n1", "n2"], 100, 900, sides=SIDES)
    left = [script.write(f"c{n}", "k", 200 * n, 200 * n + 2, node="n1") for n in (1, 2)]
    script.read("c1", "k", 450, 452, *left)
    right = [script.write(f"c{n}", "k", 200 * n, 200 * n + 2, node="n3") for n in (3, 4)]
    script.read("c3", "k", 850, 852, *right)
    script.final("k", *left, *right)
    concurrent, blind = classified(script)
    assert (sorted(concurrent), blind) == (right, left[1:])
