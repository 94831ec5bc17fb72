"""Copies of all keys for a leader that was away for longer than the log reaches."""

from itertools import groupby, product

import pytest

from leader.v1 import multi_leader_pb2 as messages
from replication.fuzz.seeds import swarm
from replication.protocol import Family
from tests.support.harness.multi_leader_cluster import Leaders
from tests.support.harness.raft_cluster import MS, SECOND, Envelope, Rule, delete, get

AWAY: Rule = lambda each: "n3" in (each.sender, each.to)  # noqa: E731


def page(each: Envelope) -> messages.Page | None:
    """Return the part of a copy that a message brings."""
    message = each.message
    assert isinstance(message, messages.MultiLeaderMessage), "leaders speak so"
    return message.page if message.HasField("page") else None


def part(number: int) -> Rule:
    """Parts of copies from this one on."""
    return lambda each: (found := page(each)) is not None and found.page >= number


def brings_news(each: Envelope) -> bool:
    """Tell whether a message brings writes one by one."""
    return bool(each.message.news.records)  # type: ignore[attr-defined]


def lagging() -> Leaders:
    """Return leaders of which n3 lacks six keys, and gets them one by one."""
    leaders = Leaders(log_entries_max=1, copy_bytes_max=1, relay_after_ns=100 * MS)
    for number in range(6):
        leaders.write("n1", f"k{number}", b"v", "one")
    leaders.run(200 * MS, drop=AWAY)
    return leaders


def held(leaders: Leaders, node: str) -> int:
    """Return how many of the keys ``node`` shows."""
    return sum(leaders.read(node, f"k{number}") == [b"v"] for number in range(6))


def test_a_copy_shows_no_reply_before_its_post() -> None:
    leaders = Leaders(log_entries_max=1, copy_bytes_max=1)
    leaders.write("n1", "post", b"who?", "one")
    leaders.run(10 * MS, drop=AWAY)
    leaders.write("n2", "a reply", b"me", "other")
    leaders.run(10 * MS, drop=AWAY)
    leaders.write("n1", "more", b"1", "one")
    leaders.run(100 * MS, drop=AWAY)
    leaders.run(100 * MS, drop=part(1))  # the reply is on the first part, the post on the last
    assert leaders.read("n3", "a reply") == []
    leaders.run(SECOND)
    assert leaders.read("n3", "a reply") == [b"me"]
    assert leaders.read("n3", "post") == [b"who?"]


def test_a_copy_is_what_its_sender_held_at_one_moment() -> None:
    """Else a reply to it would not name all that its writer had read."""
    leaders = lagging()
    leaders.run(50 * MS, drop=part(3))
    for key in ("k0", "k5"):  # one has been sent already
        leaders.write("n1", key, b"newer", "one")
    shown = []

    def look(each: Envelope) -> bool:
        shown.append([*leaders.read("n3", "k0"), *leaders.read("n3", "k5")])
        return "n2" in (each.sender, each.to) or brings_news(each)

    leaders.run(SECOND, drop=look)
    assert [each for each, _ in groupby(shown)] == [[], [b"v", b"v"], [b"newer", b"newer"]]


@pytest.mark.parametrize("node", ["n1", "n3"])
def test_a_copy_begins_anew_when_one_of_the_two_restarts(node: str) -> None:
    leaders = lagging()
    leaders.run(50 * MS, drop=part(3))
    leaders.start(node)
    leaders.run(50 * MS, drop=part(3))
    assert held(leaders, "n3") == 0
    leaders.run(SECOND)
    assert held(leaders, "n3") == 6


def test_late_and_doubled_parts_change_nothing() -> None:
    leaders = lagging()
    leaders.run(50 * MS, drop=part(3))
    late = [each for each in leaders.delivered if page(each)]
    leaders.start("n1")
    leaders.run(50 * MS, drop=part(3))
    for each in reversed(late):
        leaders.receive(each.to, each.sender, each.message)
    leaders.run(150 * MS)
    assert held(leaders, "n3") == 6
    for each in late:
        leaders.receive(each.to, each.sender, each.message)
    leaders.write("n1", "k0", b"newer", "one")
    leaders.run(50 * MS)
    assert leaders.read("n3", "k0") == [b"newer"]


def test_a_copy_brings_no_deleted_key_back() -> None:
    """It began before the delete, which all have heard of since, and forgotten."""
    leaders = Leaders(log_entries_max=1, copy_bytes_max=1, causal=False)
    leaders.write("n1", "z", b"1", "one")
    leaders.run(100 * MS)
    context = leaders.answer("n3", get("z", local=True)).context  # type: ignore[union-attr]
    body = delete("z", "third")
    body.context = context
    leaders.submit("n3", body)
    leaders.run(100 * MS, drop=lambda each: "n1" in (each.sender, each.to))
    for number in range(6):
        leaders.write("n2", f"k{number}", b"v", "other")
    leaders.run(100 * MS, drop=AWAY)

    def first_part(each: Envelope) -> bool:
        return "n2" in (each.sender, each.to) or brings_news(each) or part(1)(each)

    leaders.run(SECOND, drop=first_part)
    assert leaders.read("n1", "z") == [b"1"]
    leaders.run(SECOND, drop=lambda each: "n2" in (each.sender, each.to) or part(1)(each))
    assert leaders.read("n1", "z") == []
    assert "z" not in leaders.cores["n3"].keys.held, "it has forgotten the delete"
    leaders.run(SECOND)
    assert held(leaders, "n3") == 6
    assert leaders.everywhere("z") == [[]] * 3


@pytest.mark.long
@pytest.mark.parametrize(
    ("leader", "name", "broken"),
    [
        ("multi_leader", "multi_leader", set()),
        (
            "tests.support.faulty.planted_multi_leader:shows_half_copies",
            "leaders-shows-half-copies",
            {"Equal writes make equal replicas"},
        ),
    ],
)
def test_the_swarm_finds_a_copy_that_shows_before_it_is_whole(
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
    results = [*swarm(raw, "copies", product(range(1, 9), [Family.LEADER]))]
    assert {each.failure.check for each in results if each.failure is not None} == broken
