"""The lost writes that follow from the version changes which nodes report."""

import pytest

from replication.analysis.analyse import analyse, judge
from replication.analysis.checks.lost_writes import lost_writes
from replication.checker.view import View
from replication.errors import ConfigError
from replication.history.files import read_history, write_history
from replication.node.progress_file import (
    decode_reports,
    decode_version_reports,
    encode_version_report,
)
from replication.node.version_changes import Applied, Merged, Overwritten, Restored, Superseded
from replication.plan.load import load_scenario
from replication.running.cluster.run_namespace import RunNamespace
from replication.running.runner.version_graph import build_version_graph
from tests.support.histories import DELETE, LAST_WRITE_WINS, NODES, Script

EMPTY_DISK = Restored([])
DROPPED = Merged("k", (), [])


def writes_in_turn(script, count):
    return [script.write("c1", "k", 10 * number, 10 * number + 1) for number in range(count)]


def applied(*write_ids):
    pairs = zip(write_ids, ("", *write_ids), strict=False)
    return [Applied("k", write_id, replaced_id) for write_id, replaced_id in pairs]


def stored(write_id):
    return Merged("k", ((write_id, 1),), [((write_id, 1), write_id, True)])


def refused(write_id, winner_id):
    return Merged("k", ((winner_id, 1),), [((write_id, 1), write_id, False)])


def lost_after(script, *turns):
    reports = [(time_ns, node, changes) for time_ns, (node, changes) in enumerate(turns)]
    script.history.version_graph = build_version_graph(script.history, reports, NODES)
    assert script.history.version_graph is not None
    return [write.write_id for write in lost_writes(View(script.history))]


@pytest.mark.parametrize("is_deposed_leader_late", [False, True])
def test_a_retry_at_the_new_leader_does_not_save_the_old_leaders_writes(is_deposed_leader_late):
    script = Script()
    first, rolled_back, retried = writes_in_turn(script, 3)
    script.final("k", retried)
    old = [("n1", applied(first, rolled_back, retried))]
    new = [(node, applied(first, retried)) for node in ("n2", "n3")]
    turns = new + old if is_deposed_leader_late else old + new
    assert lost_after(script, *turns) == [rolled_back]


def test_a_snapshot_carries_on_the_writes_before_it():
    script = Script()
    first, second, third = writes_in_turn(script, 3)
    script.final("k", third)
    turns = ("n1", [*applied(first, second), EMPTY_DISK]), ("n2", [Applied("k", third, second)])
    assert lost_after(script, *turns) == []


def test_a_write_that_was_refused_for_an_older_one_stays_lost(tmp_path):
    script = Script(promises=LAST_WRITE_WINS)
    first, skewed, loser, last = writes_in_turn(script, 4)
    script.final("k", last)
    with_skewed = [stored(skewed), refused(loser, skewed), stored(last)]
    without = [stored(first), stored(loser), stored(last)]
    assert lost_after(script, ("n1", with_skewed), ("n2", without)) == [loser]
    write_history(script.history, tmp_path)
    assert read_history(tmp_path).version_graph == script.history.version_graph


@pytest.mark.parametrize("has_compared", [False, True])
def test_a_former_replica_may_drop_the_only_copy_if_it_found_a_successor(has_compared):
    script = Script(promises=LAST_WRITE_WINS)
    first, second = writes_in_turn(script, 2)
    script.final("k", second)
    comparison = [Superseded("k", [((second, 1), second)])] if has_compared else []
    turns = ("n2", [stored(second)]), ("n1", [stored(first), *comparison, DROPPED])
    assert lost_after(script, *turns) == ([] if has_compared else [first])


@pytest.mark.parametrize("are_wiped_together", [False, True])
def test_a_purged_delete_is_lost_only_with_all_its_disks_at_once(are_wiped_together):
    script = Script(promises=LAST_WRITE_WINS)
    other = script.write("c2", "other", 0, 1)
    put, delete = script.write("c1", "k", 2, 3), script.write("c1", "k", 4, 5, DELETE)
    for node in "n1", "n2":
        script.event(6, node, "tombstone_purged", key="k", write_ids=[delete])
    script.final("k")
    script.final("other", other)
    other_key = Merged("other", (("n1", 1),), [(("n1", 1), other, True)])
    turns = [(node, [stored(put), stored(delete), DROPPED, other_key]) for node in ("n1", "n2")]
    turns.append(("n1", [EMPTY_DISK]))
    if not are_wiped_together:
        turns.append(("n2", [other_key]))
    turns.append(("n2", [EMPTY_DISK]))
    assert lost_after(script, *turns) == ([put, delete] if are_wiped_together else [])


def test_a_delete_is_undone_even_if_its_node_has_restarted_since_the_purge():
    script = Script(promises=LAST_WRITE_WINS)
    put, delete = script.write("c1", "k", 2, 3), script.write("c1", "k", 4, 5, DELETE)
    script.event(6, "n1", "tombstone_purged", key="k", write_ids=[delete])
    script.final("k", last := script.write("c1", "k", 20, 21))
    changes = [stored(put), stored(delete), DROPPED, Restored([]), stored(put), stored(last)]
    assert lost_after(script, ("n1", changes)) == [delete]


def test_nodes_that_store_a_version_without_reporting_it_give_no_graph():
    script = Script()
    first, second = writes_in_turn(script, 2)
    script.final("k", second)
    assert build_version_graph(script.history, [(0, "n1", applied(first))], NODES) is None
    assert build_version_graph(script.history, [], NODES) is None


@pytest.mark.parametrize("replacement", [(), (0, 7)])
def test_a_damaged_graph_is_refused_with_its_location(replacement, tmp_path):
    script = Script()
    lost_after(script, ("n1", applied(*writes_in_turn(script, 2))))
    script.history.version_graph.replacements.append(replacement)
    write_history(script.history, tmp_path)
    with pytest.raises(ConfigError, match=r"history\.jsonl:1: .*version_graph"):
        read_history(tmp_path)


def test_changes_are_read_back_without_a_torn_line():
    changes = [Restored([stored("c1:1")]), *applied("c1:2"), Superseded("k", [(("n1", 1), "c:1")])]
    changes += DROPPED, Overwritten("k", ("n1", 2), "c:2", "kv")
    line = encode_version_report(15, changes)
    assert [*decode_version_reports(line + line[:-9], "n1", 10)] == [(5, "n1", changes)]
    assert [*decode_reports(line, "n1", 10)] == []


def test_a_reused_cluster_reports_only_the_keys_of_its_run():
    keys = [Merged(f"k<{run}>", (), [(("n1", 1), f"c<{run}>:1", True)]) for run in (1, 2)]
    changes = [Restored(keys), Applied("k<1>", "c<1>:2", ""), Applied("k<2>", "c<2>:2", "c<2>:1")]
    assert RunNamespace("<2>").version_changes(changes) == [
        Restored([Merged("k", (), [(("n1", 1), "c:1", True)])]),
        Applied("k", "c:2", "c:1"),
    ]


@pytest.mark.parametrize(
    ("final", "bound", "verdict", "observed"),
    [
        (2, "equals = 0", "valid", "none seen"),
        (1, "equals = 0", "violated", "at least 1"),
        (1, "above = 0", "valid", "at least 1"),
        (1, "below = 2", "unknown", "at least 1"),
        (0, "below = 3", "valid", "2"),
    ],
)
def test_without_reports_a_count_is_exact_only_if_reads_decide_every_write(
    final, bound, verdict, observed
):
    script = Script()
    script.final("k", writes_in_turn(script, 3)[final])
    expect = f'expect=[{{ side = "leader", measure = "lost-writes", {bound} }}]'
    expectations = load_scenario("steady", [expect]).plan.expectations
    [result] = judge(expectations, {"leader": analyse(script.history)})
    assert (result.verdict, result.observed.partition(",")[0]) == (verdict, observed)
