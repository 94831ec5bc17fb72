"""Snapshot transfer to a leader that lags beyond the start of the log."""

from itertools import groupby, pairwise, product

import pytest

from leader.v1 import multi_leader_pb2 as messages
from replication.experiments.fuzz.seeds import run_seeds
from replication.protocol import Family
from tests.support.harness.multi_leader_cluster import MultiLeaderCluster
from tests.support.harness.raft_cluster import MS, SECOND, Envelope, Rule, delete, get

INVOLVES_N3: Rule = lambda envelope: "n3" in (envelope.sender, envelope.to)  # noqa: E731


def page_of(envelope: Envelope) -> messages.Page | None:
    """Return the snapshot page in a message, or None."""
    message = envelope.message
    assert isinstance(message, messages.MultiLeaderMessage), "expected a MultiLeaderMessage"
    return message.page if message.HasField("page") else None


def pages_from(number: int) -> Rule:
    """Match the snapshot pages from page ``number`` on."""
    return lambda envelope: (
        (snapshot_page := page_of(envelope)) is not None and snapshot_page.page >= number
    )


def carries_records(envelope: Envelope) -> bool:
    """Return whether a message carries log records."""
    return bool(envelope.message.news.records)  # type: ignore[attr-defined]


def cluster_with_lagging_n3() -> MultiLeaderCluster:
    """Return leaders of which n3 lacks six keys, and gets them one by one."""
    leaders = MultiLeaderCluster(log_entries_max=1, copy_bytes_max=1, relay_after_ns=100 * MS)
    for number in range(6):
        leaders.write("n1", f"k{number}", b"v", "one")
    leaders.run(200 * MS, drop=INVOLVES_N3)
    return leaders


def visible_key_count(leaders: MultiLeaderCluster, node: str) -> int:
    """Return how many of the keys ``node`` shows."""
    return sum(leaders.read(node, f"k{number}") == [b"v"] for number in range(6))


def test_a_snapshot_exposes_no_reply_before_its_post() -> None:
    leaders = MultiLeaderCluster(log_entries_max=1, copy_bytes_max=1)
    leaders.write("n1", "post", b"who?", "one")
    leaders.run(10 * MS, drop=INVOLVES_N3)
    leaders.write("n2", "a reply", b"me", "other")
    leaders.run(10 * MS, drop=INVOLVES_N3)
    leaders.write("n1", "more", b"1", "one")
    leaders.run(100 * MS, drop=INVOLVES_N3)
    leaders.run(
        100 * MS, drop=pages_from(1)
    )  # the reply is on the first page, the post on the last
    assert leaders.read("n3", "a reply") == []
    leaders.run(SECOND)
    assert leaders.read("n3", "a reply") == [b"me"]
    assert leaders.read("n3", "post") == [b"who?"]


def test_a_snapshot_is_the_state_of_its_sender_at_one_moment() -> None:
    """Otherwise a later write would not record all of its causal dependencies."""
    leaders = cluster_with_lagging_n3()
    leaders.run(50 * MS, drop=pages_from(3))
    for key in ("k0", "k5"):  # one has been sent already
        leaders.write("n1", key, b"newer", "one")
    shown = []

    def record_reads(envelope: Envelope) -> bool:
        shown.append([*leaders.read("n3", "k0"), *leaders.read("n3", "k5")])
        return "n2" in (envelope.sender, envelope.to) or carries_records(envelope)

    leaders.run(SECOND, drop=record_reads)
    assert [values for values, _ in groupby(shown)] == [[], [b"v", b"v"], [b"newer", b"newer"]]


@pytest.mark.parametrize("node", ["n1", "n3"])
def test_a_snapshot_transfer_restarts_when_either_node_restarts(node: str) -> None:
    leaders = cluster_with_lagging_n3()
    leaders.run(50 * MS, drop=pages_from(3))
    leaders.start(node)
    leaders.run(50 * MS, drop=pages_from(3))
    assert visible_key_count(leaders, "n3") == 0
    leaders.run(SECOND)
    assert visible_key_count(leaders, "n3") == 6


def test_delayed_and_duplicated_pages_change_nothing() -> None:
    leaders = cluster_with_lagging_n3()
    leaders.run(50 * MS, drop=pages_from(3))
    late = [envelope for envelope in leaders.delivered if page_of(envelope)]
    leaders.start("n1")
    leaders.run(50 * MS, drop=pages_from(3))
    for envelope in reversed(late):
        leaders.receive(envelope.to, envelope.sender, envelope.message)
    leaders.run(250 * MS)  # the retransmissions have backed off
    assert visible_key_count(leaders, "n3") == 6
    for envelope in late:
        leaders.receive(envelope.to, envelope.sender, envelope.message)
    leaders.write("n1", "k0", b"newer", "one")
    leaders.run(50 * MS)
    assert leaders.read("n3", "k0") == [b"newer"]


def intervals_of_lost_page(is_lost: Rule) -> list[int]:
    """Return the times between the copies of a page that never arrives."""
    leaders = cluster_with_lagging_n3()
    sent_ns = []

    def drop(envelope: Envelope) -> bool:
        is_dropped = pages_from(5)(envelope)
        if is_dropped and envelope.sender == "n1":
            sent_ns.append(leaders.now_ns)
        return is_dropped or is_lost(envelope)

    leaders.run(SECOND, drop=drop)
    return [later - earlier for earlier, later in pairwise(sent_ns)]


def test_a_page_is_resent_once_a_later_heartbeat_is_answered() -> None:
    assert set(intervals_of_lost_page(lambda _: False)) == {50 * MS}


def test_without_answers_to_heartbeats_a_lost_page_is_resent_less_and_less_often() -> None:
    def is_answer(envelope: Envelope) -> bool:
        return bool(envelope.message.news.answered_sent_ns)  # type: ignore[attr-defined]

    first, second, third, *_ = intervals_of_lost_page(is_answer)
    assert first < second < third


def test_another_leader_takes_over_from_a_sender_that_gets_no_answers() -> None:
    leaders = cluster_with_lagging_n3()
    leaders.run(100 * MS, drop=pages_from(3))
    [source] = leaders.cores["n1"].peers["n3"].sources[:1]

    def is_lost(envelope: Envelope) -> bool:
        is_page = envelope.sender == source and pages_from(3)(envelope)
        return is_page or (envelope.sender, envelope.to) == ("n3", source)

    leaders.run(SECOND, drop=is_lost)
    assert visible_key_count(leaders, "n3") == 6


def test_a_stalled_transfer_keeps_a_bounded_part_of_the_log() -> None:
    leaders = cluster_with_lagging_n3()
    leaders.run(100 * MS, drop=pages_from(3))
    for _ in range(30):
        leaders.write("n1", "k0", b"v", "one")
    leaders.run(100 * MS, drop=pages_from(3))
    core = leaders.cores["n1"]
    first_kept = core.log.applied[core.origin] - (1 + 2 * 6)
    assert core.log.has_records_after(core.origin, first_kept)
    assert not core.log.has_records_after(core.origin, first_kept - 1)


def test_a_snapshot_does_not_resurrect_a_deleted_key() -> None:
    """The snapshot predates a delete whose tombstone has been purged since."""
    leaders = MultiLeaderCluster(log_entries_max=1, copy_bytes_max=1, causal=False)
    leaders.write("n1", "z", b"1", "one")
    leaders.run(100 * MS)
    context = leaders.answer("n3", get("z", local=True)).context  # type: ignore[union-attr]
    body = delete("z", "third")
    body.context = context
    leaders.submit("n3", body)
    leaders.run(100 * MS, drop=lambda envelope: "n1" in (envelope.sender, envelope.to))
    for number in range(6):
        leaders.write("n2", f"k{number}", b"v", "other")
    leaders.run(100 * MS, drop=INVOLVES_N3)

    def all_but_first_page(envelope: Envelope) -> bool:
        return (
            "n2" in (envelope.sender, envelope.to)
            or carries_records(envelope)
            or pages_from(1)(envelope)
        )

    leaders.run(SECOND, drop=all_but_first_page)
    assert leaders.read("n1", "z") == [b"1"]
    leaders.run(
        SECOND,
        drop=lambda envelope: "n2" in (envelope.sender, envelope.to) or pages_from(1)(envelope),
    )
    assert leaders.read("n1", "z") == []
    assert "z" not in leaders.cores["n3"].keys.siblings_by_key, "the tombstone is purged"
    leaders.run(SECOND)
    assert visible_key_count(leaders, "n3") == 6
    assert leaders.read_all_nodes("z") == [[]] * 3


@pytest.mark.long
@pytest.mark.parametrize(
    ("leader", "name", "broken"),
    [
        ("multi_leader", "multi_leader", set()),
        (
            "tests.support.faulty.planted_multi_leader:shows_half_copies",
            "leaders-shows-half-copies",
            {"Strong convergence"},
        ),
    ],
)
def test_the_fuzzer_finds_a_partly_installed_snapshot(
    leader: str, name: str, broken: set[str]
) -> None:
    raw = {
        "title": "Copies",
        "question": "Are they whole?",
        "cluster": {"leader": leader},
        "leader": {name: {"log_entries_max": 1, "copy_bytes_max": 1, "relay_after": "100ms"}},
        "workload": {"mix": {"get": 0.3, "put": 0.5, "delete": 0.2}},
        "swarm": {"nodes": [3], "keys": [5, 9], "fault_kinds": ["restart", "partition", "wipe"]},
    }
    results = [*run_seeds(raw, "copies", product(range(1, 9), [Family.LEADER]))]
    assert {outcome.failure.check for outcome in results if outcome.failure is not None} == broken
