"""A delete is undone only if the history shows that it is neither late nor purged."""

from dataclasses import replace

import pytest

from replication.analysis.checks import durability
from replication.checker.view import View
from replication.history import VersionGraph
from tests.support.histories import DELETE, LAST_WRITE_WINS, MS, SIBLINGS, Script, seen


def check(script):
    return durability.check_durability(View(script.history))


def deleted_value(promises):
    script = Script(register=False, promises=promises)
    value = script.write("c1", "k", 0, 1, node="n1")
    delete = script.write("c1", "k", 10, 11, DELETE, based_on=[value], node="n1", replicas=["n1"])
    return script, value, delete


@pytest.mark.parametrize("has_reports", [False, True])
@pytest.mark.parametrize(
    ("node", "has_tombstone", "verdict"),
    [("n2", False, "unknown"), ("n2", True, "violated"), ("n1", False, "violated")],
)
def test_a_deleted_sibling_may_remain_on_a_replica_that_lacks_the_delete(
    node, has_tombstone, verdict, has_reports
):
    script, value, delete = deleted_value(SIBLINGS)
    script.final("k", seen=seen(delete, tombstone=True))
    script.final_contents(node, "k", value, *[delete] * has_tombstone)
    script.sample(2000, 1, "k")
    if has_reports:
        script.history.version_graph = VersionGraph([value, delete], [(0, 1)], [0, 1], [])
    finding = check(script)
    assert (finding.verdict, finding.counts["resurrected"]) == (verdict, verdict == "violated")


@pytest.mark.parametrize(("has_converged", "verdict"), [(False, "unknown"), (True, "violated")])
def test_a_delete_without_a_tombstone_is_lost_only_if_no_replica_has_it(has_converged, verdict):
    script, value, _ = deleted_value(LAST_WRITE_WINS)
    script.final("k", value)
    script.final_contents("n1", "k", *[value] * has_converged)
    script.final_contents("n2", "k", value)
    script.sample(2000, 1, *["k"] * (not has_converged))
    assert check(script).verdict == verdict


@pytest.mark.parametrize("other_at_ms", [5, 50])
def test_a_tombstone_may_vanish_next_to_another_sibling(other_at_ms):
    script, _, _ = deleted_value(SIBLINGS)
    other = script.write("c2", "k", other_at_ms, other_at_ms + 1)
    script.fault("kill", ["n1"], 60, 70)
    script.read("c3", "k", 80, 81, other, replicas=["n1", "n2", "n3"])
    script.final("k", other)
    assert check(script).verdict == "valid"


def test_a_value_that_returns_after_a_purge_is_one_lost_write():
    script, value, _ = deleted_value(replace(LAST_WRITE_WINS, purge_after_ns=100 * MS))
    script.write("c1", "k", 20, 21)
    script.write("c1", "k", 30, 31, DELETE)
    script.final("k", value)
    assert check(script).counts["lost"] == 1


@pytest.mark.parametrize(("read_at_ms", "verdict"), [(50, "valid"), (200, "unknown")])
def test_a_read_of_a_deleted_value_is_merely_stale_only_in_the_grace_period(read_at_ms, verdict):
    script, value, _ = deleted_value(replace(LAST_WRITE_WINS, purge_after_ns=100 * MS))
    script.read("c2", "k", read_at_ms, read_at_ms + 1, value)
    script.final("k", script.write("c2", "k", 300, 301))
    assert check(script).verdict == verdict
