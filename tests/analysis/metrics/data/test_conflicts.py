"""The conflict report: concurrent pairs, resolutions, causes of loss and the key diagram."""

from dataclasses import replace

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.data.conflicts import LISTED_MAX
from replication.analysis.metrics.diagrams import KEY_OPERATIONS_MAX
from replication.analysis.records.data import ConflictReport
from replication.promises import Promises
from tests.support.histories import (
    DELETE,
    FAIL,
    LAST_WRITE_WINS,
    MS,
    REGISTER,
    SIBLINGS,
    UNKNOWN,
    Script,
    at,
)


def leaderless_script(**fields: object) -> Script:
    return Script(register=False, **fields)


def conflict_report(script: Script) -> ConflictReport:
    return analyse(script.history).conflicts


def add_siblings_event(
    script: Script, ms: float, key: str, *write_ids: str, node: str = "n1"
) -> None:
    versions = [{"write_id": write_id, "dot": None, "tombstone": False} for write_id in write_ids]
    script.event(ms, node, "siblings_created", key=key, versions=versions)


def add_dropped_event(
    script: Script, ms: float, key: str, loser: str, winner: str, *stamps: int
) -> None:
    one, other = ({"write_id": write_id, "dot": None, "tombstone": False, "timestamp_ns": stamp}
                  for write_id, stamp in zip((loser, winner), stamps, strict=True))  # fmt: skip
    script.event(ms, "n2", "version_dropped", key=key, dropped=one, winner=other)


def test_a_concurrent_pair_records_writers_nodes_times_and_contexts() -> None:
    script = leaderless_script()
    base = script.write("c1", "k", 0, 2, node="n1", dot="n1:1")
    one = script.write("c1", "k", 10, 14, node="n1", based_on=[base], dot="n1:2")
    other = script.write("c2", "k", 12, 15, node="n2", based_on=[base], dot="n2:1")
    add_siblings_event(script, 13, "k", one, other)
    last = script.write("c3", "k", 20, 22, node="n3", based_on=[one, other])
    script.event(21, "n3", "siblings_resolved", key="k", resolved_by=last,
                 dropped=[{"write_id": one}, {"write_id": other}])  # fmt: skip
    script.final("k", last)
    result = conflict_report(script)
    (pair,) = result.pairs
    assert (pair.first.write_id, pair.second.write_id) == (one, other)
    assert (pair.first.node, pair.second.node) == ("n1", "n2")
    assert (pair.second.begun_ns, pair.second.ended_ns) == (at(12), at(15))
    assert pair.first.context == pair.second.context == [base]
    assert pair.apart_ns is None
    assert pair.became == f"siblings, resolved by {last}"
    assert result.ended == {"replaced by a write that had read them": 1}
    assert result.resolvers == {"c3": 1}


def test_siblings_pair_up_without_overlap_unless_already_superseded() -> None:
    script = leaderless_script()
    one = script.write("c1", "k", 0, 2)
    two = script.write("c2", "k", 10, 12)  # a blind write, so it becomes a sibling of the first
    both = script.write("c1", "k", 20, 22, based_on=[one, two])
    script.write("c3", "k", 30, 32)  # blind again, but one and two are gone
    result = conflict_report(script)
    assert [
        (pair.first.write_id, pair.second.write_id, pair.apart_ns) for pair in result.pairs
    ] == [
        (one, two, 8 * MS),
        (both, "c3:1", 8 * MS),
    ]


def test_with_a_total_order_only_overlapping_writes_of_two_clients_are_a_pair() -> None:
    script = Script()
    script.write("c1", "k", 0, 5)
    script.write("c1", "k", 5, 9)  # the same client, begun as the one before ended
    script.write("c2", "k", 8, 10)
    script.write("c2", "k", 20, 22)
    result = conflict_report(script)
    assert result.pair_count == 1
    assert result.concurrent_writes == 2
    assert result.pairs[0].became == "totally ordered: one overwrote the other"
    assert result.worst_keys == []  # plain overwriting is no conflict
    assert result.space_time is None


def test_the_list_of_pairs_is_capped_and_the_count_is_not() -> None:
    script = leaderless_script()
    for number in range(20):
        script.write(f"c{number}", "k", number, number + 0.5)
    result = conflict_report(script)
    assert (result.pair_count, len(result.pairs)) == (20 * 19 // 2, LISTED_MAX)


def test_a_write_lost_in_a_conflict_has_a_cause() -> None:
    script = leaderless_script(promises=LAST_WRITE_WINS, workload="set")
    causes = {}

    def add_lost_write(key: str, winner_ms: tuple[float, float], *stamps: int) -> None:
        write = script.write("c1", key, 100, 110)
        winner = script.write("c2", key, *winner_ms)
        if stamps:
            add_dropped_event(script, 120, key, write, winner, *stamps)
        script.final(key, winner)
        causes[key] = write

    add_lost_write("skew", (50, 60), 10, 20)  # ended before the write began, but still won
    add_lost_write("tie", (105, 112), 10, 10)
    add_lost_write("overlap", (105, 112), 10, 20)
    add_lost_write("unread", (130, 140))
    covered = script.write("c1", "zombie", 100, 110)
    delete = script.write("c1", "zombie", 120, 130, kind=DELETE, based_on=[covered])
    script.final("zombie", covered)
    result = conflict_report(script)
    assert {item.key: item.cause for item in result.vanished} == {
        "skew": "clock skew",
        "tie": "tie",
        "overlap": "concurrent",
        "unread": "overwritten unread",
        "zombie": "resurrected delete",
    }
    assert delete in {item.write_id for item in result.vanished}
    assert result.vanished_by_cause["tie"] == 1


def test_a_partition_between_the_coordinators_is_a_separate_cause() -> None:
    script = leaderless_script(promises=LAST_WRITE_WINS)
    script.fault("partition", [], 50, 500, sides=[["n1", "n2", "c1"], ["n3", "n4", "n5", "c2"]])
    for key, start, node in (("across", 100, "n3"), ("same", 100, "n2"), ("after", 600, "n3")):
        script.write("c1", key, 80, 90, node="n1")
        script.final(key, script.write("c2", key, start, start + 5, node=node))
    assert {write.key: write.cause for write in conflict_report(script).vanished} == {
        "across": "written across a partition"
    }


@pytest.mark.parametrize("promises", [REGISTER, LAST_WRITE_WINS])
def test_only_last_write_wins_loses_one_of_two_concurrent_puts(
    promises: Promises,
) -> None:
    """Last-write-wins discards one of the two; with a total order it is a plain overwrite."""
    script = Script(promises=promises)
    script.write("c1", "k", 0, 10, log_index=1)
    gone = script.write("c2", "k", 20, 30, log_index=2)
    kept = script.write("c3", "k", 25, 35, log_index=3)
    script.final("k", kept)
    result = analyse(script.history)
    expected = [] if promises.one_order else [gone]
    assert [write.write_id for write in result.conflicts.vanished] == expected
    assert result.conflicts.lost_count == 0, "either may replace the other, on a single copy too"
    judged = [
        check_finding.promised
        for name, check_finding in result.findings.items()
        if name == "conflicts"
    ]
    assert judged == ([] if promises.one_order else [False])


def test_a_purged_delete_took_effect_even_with_an_unknown_outcome() -> None:
    script = leaderless_script()
    read = script.write("c1", "k", 0, 2)
    delete = script.write("c2", "k", 5, 7, kind=DELETE, based_on=[read], outcome=UNKNOWN)
    script.event(9, "n1", "tombstone_purged", key="k", write_ids=[delete])
    blind = script.write("c3", "k", 11, 12)
    script.final("k", blind)
    assert conflict_report(script).vanished == []


def test_a_missing_write_is_a_lost_sibling_if_the_store_keeps_siblings() -> None:
    script = leaderless_script()
    script.write("c1", "k", 0, 2)
    script.final("k", script.write("c2", "k", 1, 3))
    assert [write.cause for write in conflict_report(script).vanished] == ["lost sibling"]


def test_writes_that_appear_without_an_acknowledgement_are_listed_failed_ones_first() -> None:
    script = leaderless_script()
    maybe = script.write("c1", "k", 0, 500, outcome=UNKNOWN, error="QuorumTimeout")
    lied = script.write("c2", "k", 10, 20, outcome=FAIL, error="QuorumUnreachable")
    script.write("c3", "k", 30, 500, outcome=UNKNOWN)  # never read
    script.read("c4", "k", 600, 610, maybe, lied)
    result = conflict_report(script)
    assert (result.failed_visible, result.unknown_visible) == (1, 1)
    assert [(write.write_id, write.outcome, write.seen_ns) for write in result.appeared] == [
        (lied, "fail", at(610)),
        (maybe, "unknown", at(610)),
    ]


def test_open_sibling_sets_are_counted_over_time() -> None:
    script = leaderless_script(load_ms=1_000, settle_end_ns=at(1_000))
    one, two = script.write("c1", "k", 100, 102), script.write("c2", "k", 101, 103)
    add_siblings_event(script, 103, "k", one, two)
    done = script.write("c3", "k", 500, 502, based_on=[one, two])
    script.event(501, "n1", "siblings_resolved", key="k", resolved_by=done,
                 dropped=[{"write_id": one}, {"write_id": two}])  # fmt: skip
    script.final("k", done)
    counts = dict(conflict_report(script).open_sets)
    assert [counts[at(ms)] for ms in (0, 100, 200, 500, 600, 1_000)] == [0, 0, 1, 1, 0, 0]


def test_repair_counters_are_summed_over_nodes_and_unknown_ones_ignored() -> None:
    script = leaderless_script()
    script.history.counters = {
        "n1": {"hints_stored": 3, "reads": 9, "merkle_ranges_compared": 64},
        "n2": {"hints_stored": 2, "merkle_ranges_compared": 64},
    }
    script.event(5, "n1", "read_repaired", key="k", replica="n2", write_ids=["c1:1", "c2:1"])
    assert conflict_report(script).repairs == {
        "hints_stored": 5,
        "merkle_ranges_compared": 128,
        "versions_healed": 2,
    }


def test_the_most_affected_key_is_drawn_around_its_anomaly() -> None:
    script = leaderless_script(promises=LAST_WRITE_WINS)
    quiet = [script.write("c1", "quiet", ms, ms + 1) for ms in range(0, 900, 100)]
    for ms in range(0, 900, 20):
        script.read("c3", "k", ms, ms + 1)
    gone = script.write("c1", "k", 300, 310, node="n1")
    winner = script.write("c2", "k", 305, 312, node="n2")
    add_dropped_event(script, 313, "k", gone, winner, 10, 20)
    script.final("k", winner)
    script.final("quiet", quiet[-1])
    result = conflict_report(script)
    assert (result.worst_keys[0].key, result.worst_keys[0].vanished) == ("k", 1)
    assert "quiet" not in [stats.key for stats in result.worst_keys]  # plain overwriting
    script.history.operations = [op for op in script.history.operations if op.key == "k"]
    picture = conflict_report(script).space_time
    assert picture is not None
    assert (picture.key, len(picture.operations)) == ("k", KEY_OPERATIONS_MAX)
    assert picture.why == f"{gone} was acknowledged here and is gone"
    assert at(313) < picture.end_ns
    assert [(mark.kind, mark.node, mark.versions) for mark in picture.nodes] == [
        ("dropped", "n2", [gone])
    ]
    assert {gone, winner} <= set(picture.names)
    assert picture.left_out == "25 operations on this key"


def test_a_key_with_an_undone_delete_is_ranked_and_drawn() -> None:
    script = leaderless_script(promises=replace(SIBLINGS, durable=False))
    first = script.write("c1", "k", 0, 5)
    second = script.write("c2", "k", 2, 6)
    script.event(7, "n1", "siblings_created", key="k", versions=[
        {"write_id": write_id, "dot": "n1:1"} for write_id in (first, second)
    ])  # fmt: skip
    delete = script.write("c1", "k", 10, 15, DELETE, based_on=[first, second])
    script.event(2_000, "n1", "tombstone_purged", key="k", write_ids=[delete])
    for at_ms, node, back in ((4_000, "n1", first), (4_010, "n2", first), (4_020, "n2", second)):
        script.event(at_ms, node, "delete_undone", key="k", version={"write_id": back})
    script.read("c3", "k", 4_001, 4_002, first)
    script.final("k", first)
    result = conflict_report(script)
    assert (result.worst_keys[0].key, result.worst_keys[0].undone) == ("k", 1)  # of one delete
    (vanished,) = result.vanished
    assert (vanished.write_id, vanished.cause) == (delete, "resurrected delete")
    assert vanished.why == f"{first}, which it had read, reappeared"
    assert not analyse(script.history).findings["conflicts"].promised
    assert result.space_time is not None
    assert result.space_time.why == "a deleted version reappeared here"


def test_purged_tombstone_siblings_are_reported_as_purged() -> None:
    script = leaderless_script()
    deletes = [script.write(client, "k", 10, 15, DELETE) for client in ("c1", "c2")]
    script.event(16, "n1", "siblings_created", key="k", versions=[
        {"write_id": write_id, "dot": "n1:1", "tombstone": True} for write_id in deletes
    ])  # fmt: skip
    script.event(2_000, "n1", "tombstone_purged", key="k", write_ids=deletes)
    script.final("k")
    assert conflict_report(script).ended == {"purged, since only deletes were left": 1}


def test_the_stalest_reads_are_listed_oldest_first() -> None:
    script = leaderless_script()
    old = script.write("c1", "k", 0, 2)
    script.write("c1", "k", 10, 12, based_on=[old])
    script.read("c2", "k", 20, 21, old)
    script.read("c3", "k", 50, 51, old, node="n4")
    worst = analyse(script.history).staleness.worst
    assert [(read.client, read.age_ns, read.returned) for read in worst] == [
        ("c3", 38 * MS, [old]),
        ("c2", 8 * MS, [old]),
    ]


def test_membership_changes_report_duration_and_client_latency() -> None:
    script = leaderless_script(load_ms=1_000)
    script.write("c1", "k", 10, 12)
    script.fault("replace", ["n3"], 100, 300, takes_down=True, momentary=True)
    script.write("c1", "k", 150, 190)
    script.event(250, "n6", "partitions_moved", epoch=1, partitions=3, keys=7, bytes=700)
    script.fault("join", ["n7"], 400, 410, momentary=True)
    for node, ms in (("n7", 500), ("n1", 450)):
        script.event(ms, node, "partitions_moved", epoch=3, partitions=1, keys=2, bytes=200)
    script.write("c1", "k", 600, 602)
    script.fault("leave", ["n1"], 700, 800, momentary=True)
    script.fault("leave", ["n2"], 850, 900, momentary=True, effective=False)
    replaced, joined, left = analyse(script.history).member_changes
    assert replaced.words == "replace n3"
    assert (replaced.duration_ns, replaced.keys, replaced.bytes) == (200 * MS, 7, 700)
    assert (replaced.during.p99_ms, replaced.before.p99_ms) == (40, 2)
    assert joined.duration_ns == 100 * MS, "the new owners served before they had the data"
    assert (joined.keys, joined.during.count) == (4, 0)
    assert (left.duration_ns, left.keys) == (100 * MS, None)
    assert analyse(script.history).handoffs == []


def test_hinted_handoff_reports_hints_duration_and_client_latency() -> None:
    script = leaderless_script(load_ms=1_000)
    script.write("c1", "k", 10, 12)
    script.fault("kill", ["n3"], 100, 400, takes_down=True)
    for ms in (150, 200):
        script.event(ms, "n1", "hint_refused", key="k", target="n3", reason="full")
    script.event(200, "n1", "hint_refused", key="k", target="n4", reason="full")
    script.write("c1", "k", 410, 490)
    script.write("c1", "k", 600, 602)
    script.event(450, "n1", "hints_delivered", target="n3", hints=3, bytes=300)
    script.event(500, "n2", "hints_delivered", target="n3", hints=1, bytes=100)
    script.event(500, "n2", "hints_delivered", target="n5", hints=1, bytes=100)
    script.fault("kill", ["n3"], 700, 800, takes_down=True)
    script.event(900, "n2", "hints_delivered", target="n3", hints=5, bytes=500)
    first, second = analyse(script.history).handoffs
    assert (first.node, first.hints, first.bytes, first.senders) == ("n3", 4, 400, 2)
    assert first.duration_ns == 100 * MS
    assert first.refused == {"full": 2}
    assert (first.during.count, first.during.p99_ms, first.before.p99_ms) == (1, 80, 2)
    assert (second.hints, second.refused_count) == (5, 0)
