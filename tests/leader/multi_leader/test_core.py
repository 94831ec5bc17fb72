"""Several leaders: the ways in which they go wrong, each with its cure and without it."""

import tomllib
from dataclasses import replace
from itertools import product

import pytest

import leader.multi_leader.certified as certified_module
from leader.multi_leader import AsyncCore, CertifiedCore, Mode, MultiLeaderSettings
from leader.multi_leader.certified import raft_settings
from leader.multi_leader.settings import Read, Topology
from leader.raft import RaftSettings
from replication.client.requests import elements
from replication.errors import Conflict, InvalidRequest, OperationError, Overloaded
from replication.fuzz.seeds import run_seed, swarm
from replication.fuzz.shrinking import shrink_seed
from replication.history import Outcome, Phase
from replication.plan.load import load_scenario
from replication.protocol import Family
from replication.simulation.execute import simulate
from replication.v1 import storage_pb2
from replication.values.versions import Versions
from tests.support.faulty.planted_multi_leader import (
    AddsAgain,
    AnswersBeforeTheFlush,
    BooksAlone,
    ComparesTimesOnly,
    DoesNotPassOn,
    DropsNothing,
    DropsOnlyItsOwn,
    ForgetsDeletesAtOnce,
    HomeMoves,
    IgnoresUnknownDeletes,
    IgnoresUnknownUpdates,
    JudgesByWhoItIs,
    KeepsAnIndex,
    KeepsTheRefused,
    KeepsTheTimeOfApplying,
)
from tests.support.harness.multi_leader_cluster import NOTHING_LOST, Leaders
from tests.support.harness.raft_cluster import (
    MS,
    SECOND,
    Envelope,
    Rule,
    compare_and_set,
    delete,
    get,
    put,
)
from tests.support.paths import ROOT, TESTS

STORM = ROOT / "scenarios/storm.toml"
FAST_STORM = TESTS / "support/fast_storm.toml"
HOUR_NS = 3600 * SECOND


def cut(one: str, other: str) -> Rule:
    return lambda each: {each.sender, each.to} == {one, other}


def of(node: str) -> Rule:
    return lambda each: node in (each.sender, each.to)


def test_they_keep_their_promises_whatever_befalls_them() -> None:
    """Every invariant at every step, then what each mode promises. The gate draws other seeds."""
    raw = tomllib.loads(STORM.read_text())
    raw["cluster"]["leader"] = "multi_leader"
    for result in swarm(raw, "storm", product(range(1, 6), [Family.LEADER])):
        assert result.failure is None, result


@pytest.mark.parametrize("seed", [41000298, 51000572, 51000604])
def test_a_write_that_two_leaders_got_was_acknowledged_by_the_second(seed: int) -> None:
    """The first one dropped it, before or after that, which loses nothing."""
    raw = tomllib.loads(FAST_STORM.read_text())
    raw["cluster"]["leader"] = "multi_leader"
    assert run_seed(raw, "storm", seed, Family.LEADER).failure is None


@pytest.mark.long
@pytest.mark.parametrize("kind", ["counter", "set"])
def test_a_scenario_may_ask_them_to_count_and_to_add(kind: str) -> None:
    """Nothing is lost, though two leaders are cut off meanwhile."""
    leaders = ["cluster.leader=multi_leader", "leader.multi_leader.versions=dvv"]
    asked = [f"workload.kind={kind}", "workload.update.leader=type"]
    plan = load_scenario("counters-and-sets", [*leaders, *asked]).plan
    operations = simulate(plan, Family.LEADER).history.operations
    done = [each for each in operations if each.update and each.outcome is Outcome.OK]
    finals = {each.key: each for each in operations if each.phase is Phase.FINAL}
    assert len(finals) == 3
    for key, final in finals.items():
        value = final.seen[0].value or ""
        found = int(value) if kind == "counter" else len(elements(value))
        assert found == sum(each.key == key for each in done) > 50


@pytest.mark.long
@pytest.mark.parametrize(
    ("planted", "check"),
    [
        ("compares-times-only", "Equal writes make equal replicas"),
        ("keeps-the-time-of-applying", "A number names one write"),
        ("ignores-unknown-deletes", "Equal writes make equal replicas"),
        ("forgets-deletes-at-once", "Equal writes make equal replicas"),
    ],
)
def test_the_swarm_finds_a_missing_cure_and_makes_it_small(planted: str, check: str) -> None:
    raw = {
        "title": planted,
        "question": "Is it found?",
        "run": {"settle": "5s"},
        "cluster": {
"leader": f"tests.support.faulty.planted_multi_leader:{planted.replace('-', '_')}"},
        "workload": {"mix": {"get": 0.3, "put": 0.4, "delete": 0.3}},
        "leader": {f"leaders-{planted}": {"causal": False}},
        "swarm": {
            "nodes": [3], "clients": [3, 5], "keys": [1, 2], "faults": [1, 4],
            "duration": ["500ms", "1s"], "rate": ["100/s", "300/s"],
        },
    }  # fmt: skip
    results = swarm(raw, planted, product(range(1, 101), [Family.LEADER]))
    result = next(each for each in results if each.failure)
    assert result.failure is not None
    assert result.failure.check == check
    small = shrink_seed(raw, planted, result.seed, Family.LEADER, enough=(4, 20))
    assert small is not None
    assert small.operations <= 20


@pytest.mark.parametrize(
    ("settings", "left"),
    [
        ({"versions": Versions.HLC}, [b"b"]),
        ({"versions": Versions.DVV}, [b"a", b"b"]),
        ({"home": True}, [b"b"]),
    ],
)
def test_two_leaders_write_one_key_at_once(settings: dict[str, object], left: list[bytes]) -> None:
    """The last one wins and the other vanishes, or both stay, or they never were at once."""
    leaders = Leaders(**settings)  # type: ignore[arg-type]
    home = leaders.cores["n1"].home_of("k")
    first = leaders.submit("n1" if home == "n1" else home, put("k", b"a", "one"))
    leaders.pass_time(MS)
    second = leaders.submit("n2", put("k", b"b", "other"))
    leaders.run(SECOND)
    for each in (first, second):
        assert isinstance(leaders.replies[each], storage_pb2.PutResponse)
    assert leaders.everywhere() == [left] * 3


@pytest.mark.parametrize(("versions", "left"), [("lww", b"old"), ("hlc", b"new")])
def test_a_fast_clock_beats_a_later_write_unless_clocks_learn(versions: str, left: bytes) -> None:
    leaders = Leaders(versions=Versions(versions))
    leaders.write("n2", "k", b"old", "one", skew_ns=5 * SECOND)
    leaders.run(SECOND)
    leaders.write("n1", "k", b"new", "other")
    leaders.run(SECOND)
    assert leaders.everywhere() == [[left]] * 3


@pytest.mark.parametrize(("core", "agree"), [(None, True), (ComparesTimesOnly, False)])
def test_writes_of_the_same_time(core: type | None, agree: bool) -> None:
    leaders = Leaders(core_type=core) if core else Leaders()
    leaders.write("n1", "k", b"a", "one")
    leaders.write("n2", "k", b"b", "other")
    leaders.run(SECOND)
    assert (leaders.read("n1") == leaders.read("n2")) is agree


@pytest.mark.parametrize(("core", "agree"), [(None, True), (KeepsTheTimeOfApplying, False)])
def test_a_write_keeps_the_time_of_its_leader(core: type | None, agree: bool) -> None:
    leaders = Leaders(core_type=core) if core else Leaders()
    leaders.write("n1", "k", b"1", "one")
    leaders.pass_time(MS)
    leaders.write("n1", "k", b"2", "one")
    held = [each for each in leaders.in_flight if each.to == "n2"]
    leaders.in_flight.clear()
    leaders.pass_time(SECOND)
    for each in held:  # the first one comes late, and the second at once behind it
        leaders.receive("n2", "n1", each.message)
        leaders.pass_time(-500 * MS)
    leaders.pass_time(500 * MS * len(held))
    leaders.run(2 * SECOND)
    assert (leaders.read("n1") == leaders.read("n2")) is agree


@pytest.mark.parametrize("causal", [True, False])
def test_a_reply_waits_for_its_post(causal: bool) -> None:
    """n1's post is late at n3, where n2's reply to it arrives first (Kleppmann, figure 5-9)."""
    leaders = Leaders(causal=causal, relay_after_ns=HOUR_NS)
    leaders.write("n1", "post", b"who?", "one")
    leaders.run(100 * MS, drop=cut("n1", "n3"))
    assert leaders.read("n2", "post") == [b"who?"]
    leaders.write("n2", "reply", b"me", "other")
    leaders.run(100 * MS, drop=cut("n1", "n3"))
    assert leaders.read("n3", "post") == []
    assert leaders.read("n3", "reply") == ([] if causal else [b"me"])


@pytest.mark.parametrize(("core", "left"), [(None, [b"b"]), (IgnoresUnknownUpdates, [b"a"])])
def test_an_update_that_comes_before_its_insert(core: type | None, left: list[bytes]) -> None:
    settings = {"causal": False, "relay_after_ns": HOUR_NS}
    leaders = Leaders(core_type=core, **settings) if core else Leaders(**settings)  # type: ignore[arg-type]
    leaders.write("n1", "k", b"a", "one")
    leaders.run(100 * MS, drop=cut("n1", "n3"))
    read = leaders.answer("n2", get("k"))
    assert isinstance(read, storage_pb2.GetResponse)
    leaders.write("n2", "k", b"b", "other", context=read.context)
    leaders.run(100 * MS, drop=cut("n1", "n3"))
    tell_all(leaders, "n1", "n3")
    assert leaders.read("n2") == [b"b"]
    assert leaders.read("n3") == left


def tell_all(leaders: Leaders, source: str, to: str) -> None:
    """Let what ``source`` has written arrive at ``to`` at last."""
    core = leaders.cores[source]
    for record in core.log.behind(core.origin, 0, 9):
        core._tell(to, [record], gap=False)
    leaders.run(SECOND)


@pytest.mark.parametrize(("core", "left"), [(None, []), (IgnoresUnknownDeletes, [b"a"])])
def test_a_delete_that_comes_before_its_insert(core: type | None, left: list[bytes]) -> None:
    settings = {"causal": False, "relay_after_ns": HOUR_NS}
    leaders = Leaders(core_type=core, **settings) if core else Leaders(**settings)  # type: ignore[arg-type]
    leaders.write("n1", "k", b"a", "one")
    leaders.run(100 * MS, drop=cut("n1", "n3"))
    leaders.submit("n2", delete("k", "other"))
    leaders.run(100 * MS, drop=cut("n1", "n3"))
    tell_all(leaders, "n1", "n3")
    assert leaders.read("n3") == left


@pytest.mark.parametrize(("core", "left"), [(None, [[]] * 3), (ForgetsDeletesAtOnce, None)])
def test_a_deleted_key_stays_deleted(core: type | None, left: list[list[bytes]] | None) -> None:
    """An older write arrives after the delete, and after whoever has forgotten the delete."""
    leaders = Leaders(core_type=core) if core else Leaders()
    leaders.write("n2", "k", b"old", "one")
    leaders.pass_time(MS)
    leaders.submit("n1", delete("k", "other"))
    leaders.run(400 * MS, drop=of("n2"))
    leaders.run(2 * SECOND)
    found = leaders.everywhere()
    assert found == left if left is not None else found != [[]] * 3
    if left is not None:
        assert not any(core.keys.held for core in leaders.cores.values()), "and is forgotten"


@pytest.mark.parametrize(("relay_after_ns", "left"), [(500 * MS, [b"a"]), (HOUR_NS, [])])
def test_a_dead_node_does_not_break_a_ring(relay_after_ns: int, left: list[bytes]) -> None:
    leaders = Leaders(topology=Topology.RING, relay_after_ns=relay_after_ns)
    leaders.write("n1", "k", b"a", "one")
    leaders.run(2 * SECOND, drop=of("n2"))
    assert leaders.read("n3") == left


@pytest.mark.parametrize(("relay_after_ns", "left"), [(500 * MS, [b"a"]), (HOUR_NS, [])])
def test_a_write_that_a_dead_leader_had_told_one_other(
    relay_after_ns: int, left: list[bytes]
) -> None:
    leaders = Leaders(relay_after_ns=relay_after_ns)
    leaders.write("n1", "k", b"a", "one")
    leaders.deliver(drop=lambda each: each.to != "n2")
    leaders.run(2 * SECOND, drop=of("n1"))
    assert leaders.read("n3") == left


@pytest.mark.parametrize(("core", "left"), [(None, [b"a"]), (DoesNotPassOn, [])])
def test_the_middle_of_a_star_passes_on(core: type | None, left: list[bytes]) -> None:
    settings = {"topology": Topology.STAR, "relay_after_ns": HOUR_NS}
    leaders = Leaders(core_type=core, **settings) if core else Leaders(**settings)  # type: ignore[arg-type]
    leaders.write("n2", "k", b"a", "one")
    leaders.run(SECOND)
    assert leaders.read("n3") == left


@pytest.mark.parametrize("topology", list(Topology))
def test_a_write_does_not_go_round_for_ever(topology: Topology) -> None:
    leaders = Leaders(topology=topology)
    leaders.write("n2", "k", b"a", "one")
    leaders.run(SECOND)
    sent = [core.status().counters["records_sent"] for core in leaders.cores.values()]
    assert sum(sent) <= 3
    leaders.run(SECOND)
    assert sent == [core.status().counters["records_sent"] for core in leaders.cores.values()]


@pytest.mark.parametrize(
    ("core", "size", "ends"),
    [
        (None, 3, True),
        (DropsOnlyItsOwn, 3, False),
        (DropsOnlyItsOwn, 2, True),
        (DropsNothing, 2, False),
    ],
)
def test_a_write_whose_leader_died_does_not_go_round_for_ever(
    core: type | None, size: int, ends: bool
) -> None:
    """With two, both live: who drops its own is enough there, and not where its leader is dead."""
    leaders = Leaders(size, core) if core else Leaders(size)
    leaders.write("n2", "k", b"a", "one")
    leaders.deliver()
    for _ in range(100):
        leaders.deliver(drop=of("n2") if size == 3 else NOTHING_LOST)
    assert (not leaders.in_flight) is ends


@pytest.mark.parametrize(("waits", "left"), [(True, [b"2"]), (False, [b"1", b"2"])])
def test_a_new_home_begins_when_it_has_what_the_old_one_wrote(
    waits: bool, left: list[bytes]
) -> None:
    """Else keys that have one leader each get siblings, which nobody expects there."""
    leaders = Leaders(core_type=HomeMoves, home=True)
    leaders.write("n1", "k", b"1", "one")
    for core in leaders.cores.values():
        core.home = "n2"
        core.after = dict(leaders.cores["n1"].log.applied) if waits else {}
    assert isinstance(leaders.write("n2", "k", b"2", "other"), Overloaded) is waits
    leaders.run(SECOND)
    if waits:
        read = leaders.answer("n2", get("k", local=True))
        assert isinstance(read, storage_pb2.GetResponse)
        leaders.write("n2", "k", b"2", "other", context=read.context)
        leaders.run(SECOND)
    assert leaders.everywhere() == [left] * 3


def test_a_room_is_booked_twice_by_leaders_that_ask_nobody() -> None:
    leaders = Leaders(core_type=BooksAlone)
    booked = [
        leaders.submit(node, compare_and_set("room", None, client.encode(), client))
        for node, client in (("n1", "ada"), ("n2", "bob"))
    ]
    for each in booked:
        assert isinstance(leaders.replies[each], storage_pb2.CompareAndSetResponse)


def test_a_room_is_booked_once_only_where_it_has_one_leader() -> None:
    leaders = Leaders()
    number = leaders.submit("n1", compare_and_set("room", None, b"ada"))
    assert isinstance(leaders.replies[number], InvalidRequest)
    leaders = Leaders(home=True)
    ada = leaders.submit("n1", compare_and_set("room", None, b"ada", "ada"))
    bob = leaders.submit("n2", compare_and_set("room", None, b"bob", "bob"))
    leaders.run(SECOND)
    refused = [isinstance(leaders.replies[each], Conflict) for each in (ada, bob)]
    assert sorted(refused) == [False, True]
    assert leaders.everywhere("room") == [[b"bob" if refused[0] else b"ada"]] * 3


@pytest.mark.parametrize(("core", "counted"), [(None, b"2"), (AddsAgain, b"3")])
def test_a_change_that_is_sent_again_counts_once(core: type | None, counted: bytes) -> None:
    leaders = Leaders(core_type=core or AsyncCore, versions=Versions.DVV)
    leaders.write("n1", "k", b"1", "one", update=storage_pb2.UPDATE_INCREMENT)
    again = [Envelope(each.sender, each.to, each.message) for each in leaders.in_flight]
    leaders.in_flight += again
    leaders.write("n2", "k", b"1", "other", update=storage_pb2.UPDATE_INCREMENT)
    leaders.run(SECOND)
    assert leaders.read("n2") == [counted]


def test_a_removal_leaves_what_another_client_has_added() -> None:
    """Unless its client has read that; both additions are of one leader."""
    leaders = Leaders(versions=Versions.DVV)
    leaders.write("n1", "k", b"milk", "one", update=storage_pb2.UPDATE_ADD)
    mine = leaders.write("n1", "k", b"milk", "other", update=storage_pb2.UPDATE_ADD)
    assert isinstance(mine, storage_pb2.PutResponse)
    removal = {"update": storage_pb2.UPDATE_REMOVE, "context": mine.context}
    leaders.write("n1", "k", b"milk", "other", **removal)
    assert leaders.read("n1") == [b"milk"]
    read = leaders.answer("n1", get("k", local=True))
    assert isinstance(read, storage_pb2.GetResponse)
    leaders.write("n1", "k", b"milk", "other", **{**removal, "context": read.context})
    leaders.run(SECOND)
    assert leaders.everywhere() == [[]] * 3


def test_a_put_that_comes_twice_does_not_replace_a_later_one() -> None:
    """Seed 374 of storm: the home of a key took a doubled message for a second write."""
    leaders = Leaders(home=True)
    home = leaders.cores["n1"].home_of("k")
    away = next(each for each in leaders.names if each != home)
    leaders.submit(away, put("k", b"old", "one"))
    late = [each for each in leaders.in_flight if each.message.HasField("proposal")]
    leaders.settle()
    leaders.submit(home, put("k", b"new", "other"))
    leaders.in_flight += late
    leaders.run(SECOND)
    assert leaders.everywhere() == [[b"new"]] * 3


def test_who_lacks_more_than_the_log_has_gets_a_copy() -> None:
    leaders = Leaders(log_entries_max=2)
    for number in range(6):
        leaders.write("n1", f"k{number}", b"v", "one")
    leaders.run(SECOND, drop=of("n3"))
    assert leaders.read("n3", "k0") == []
    leaders.run(SECOND)
    assert [leaders.read("n3", f"k{number}") for number in range(6)] == [[b"v"]] * 6
    assert leaders.cores["n3"].log.applied == leaders.cores["n1"].log.applied


# Certified.


def certified(core: type = CertifiedCore, **settings: object) -> Leaders:
    """Return three leaders that agree, after their first election."""
    leaders = Leaders(core_type=core, mode=Mode.CERTIFIED, **settings)
    leaders.run(2 * SECOND)
    return leaders


def value(result: object) -> list[bytes]:
    assert isinstance(result, storage_pb2.GetResponse)
    return [each.value for each in result.versions]


def test_the_first_committer_wins_and_the_other_is_told_who_did() -> None:
    leaders = certified()
    first = leaders.submit("n1", put("k", b"a", "one"))
    second = leaders.submit("n2", put("k", b"b", "other"))
    leaders.run(SECOND)
    results = [leaders.replies[first], leaders.replies[second]]
    (refused,) = [each for each in results if isinstance(each, OperationError)]
    assert isinstance(refused, Conflict)
    assert refused.metadata["winner"] in ("one:1", "other:1")
    assert len({bytes(value(leaders.answer(each, get("k")))[0]) for each in leaders.names}) == 1


@pytest.mark.parametrize("check_reads", [True, False])
def test_an_update_of_what_was_read_is_not_lost(check_reads: bool) -> None:
    """Both read 0 and add 1. Jepsen found this in Galera, which looked at writes alone."""
    leaders = certified(check_reads=check_reads)
    leaders.answer("n1", put("k", b"0", "one", 1))
    leaders.run(100 * MS)
    read = leaders.answer("n1", get("k"))
    assert isinstance(read, storage_pb2.GetResponse)
    for node, client in (("n2", "other"), ("n1", "one")):
        body = put("k", b"1", client, 2)
        body.context = read.context
        result = leaders.answer(node, body)
        leaders.run(100 * MS)
        assert isinstance(result, Conflict) is (check_reads and client == "one")


@pytest.mark.parametrize(
    ("keys", "both"), [(("ada", "bob"), True), (("on call", "on call"), False)]
)
def test_writes_that_belong_together_need_one_key(keys: tuple[str, str], both: bool) -> None:
    """One of two doctors must stay on call. Both see that the other does, and sign off.

    This is write skew. The keys that a writer has only read are not compared, as in Galera.
    """
    leaders = certified(check_reads=True)
    writes = [put(key, b"off", doctor) for key, doctor in zip(keys, ("ada", "bob"), strict=True)]
    for write in writes:
        write.context = leaders.answer("n3", get(write.key)).context  # type: ignore[union-attr]
    results = [leaders.answer(*each) for each in zip(("n1", "n2"), writes, strict=True)]
    assert [isinstance(each, Conflict) for each in results] == [False, not both]


@pytest.mark.parametrize(
    ("core", "clean", "left"),
    [
        (CertifiedCore, [], [b"new"] * 3),
        (KeepsAnIndex, ["n1"], [b"late", b"new", b"new"]),
        (KeepsAnIndex, ["n1", "n2", "n3"], [b"late"] * 3),
    ],
)
def test_a_write_that_comes_late_is_refused_by_all(
    core: type, clean: list[str], left: list[bytes]
) -> None:
    """Its writer has read the key before it changed, and the change is long applied everywhere.

    Where an index says what has changed, nodes that clean it up at different times judge
    differently for ever. If all do on a report that overtakes the write, the change is lost.
    """
    leaders = certified(core, check_reads=True)
    late = put("k", b"late", "other")
    late.context = leaders.answer("n2", get("k")).context  # type: ignore[union-attr]
    leaders.answer("n1", put("k", b"new", "one"))
    leaders.run(SECOND)
    for node in clean:
        leaders.cores[node].clean_up()
    leaders.answer("n2", late)
    leaders.run(SECOND)
    assert held(leaders) == left


@pytest.mark.parametrize(("core", "refused"), [(CertifiedCore, False), (KeepsTheRefused, True)])
def test_a_write_that_was_refused_stands_in_nobodys_way(core: type, refused: bool) -> None:
    leaders = certified(core, check_reads=True)
    late = put("k", b"late", "other")
    late.context = leaders.answer("n2", get("k")).context  # type: ignore[union-attr]
    leaders.answer("n1", put("k", b"new", "one"))
    assert isinstance(leaders.answer("n2", late), Conflict)
    again = put("k", b"again", "other", 2)
    again.context = leaders.answer("n2", get("k")).context  # type: ignore[union-attr]
    assert isinstance(leaders.answer("n2", again), Conflict) is refused


@pytest.mark.parametrize(("core", "alike"), [(CertifiedCore, True), (JudgesByWhoItIs, False)])
def test_all_leaders_come_to_one_verdict(core: type, alike: bool) -> None:
    leaders = certified(core, check_reads=True)
    late = put("k", b"late", "other")
    late.context = leaders.answer("n2", get("k")).context  # type: ignore[union-attr]
    leaders.answer("n1", put("k", b"new", "one"))
    leaders.answer("n2", late)
    leaders.run(SECOND)
    assert (len(set(held(leaders))) == 1) is alike


@pytest.mark.parametrize(("core", "alike"), [(CertifiedCore, True), (KeepsAnIndex, False)])
def test_who_gets_a_copy_judges_as_the_others_do(
    core: type, alike: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    keep_logs_short(monkeypatch, 5)
    leaders = certified(core, check_reads=True)
    late = put("k", b"late", "other")
    late.context = leaders.answer("n1", get("k")).context  # type: ignore[union-attr]
    write_without_n3(leaders)
    leaders.run(3 * SECOND)
    assert leaders.cores["n3"].raft.replica.machine.applied_index > 20
    leaders.answer("n1", late)
    leaders.run(SECOND)
    assert (len(set(held(leaders))) == 1) is alike


@pytest.mark.parametrize(("entries", "ends"), [(5, True), (1_000_000, False)])
def test_the_log_does_not_grow_while_a_leader_sleeps(
    entries: int, ends: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It is not kept for the sleeper, who gets a copy of the state when it wakes up."""
    keep_logs_short(monkeypatch, entries)
    leaders = certified()
    write_without_n3(leaders)
    log = leaders.cores["n1"].raft.replica.log
    assert (log.last_index - log.start_index < 25) is ends
    leaders.run(3 * SECOND)
    assert held(leaders) == [b"new"] * 3


def keep_logs_short(monkeypatch: pytest.MonkeyPatch, entries: int) -> None:
    """Let a snapshot take the place of so many entries."""

    def short(settings: MultiLeaderSettings) -> RaftSettings:
        made = raft_settings(settings)
        return replace(made, snapshot_entries=entries, snapshot_trailing_entries=0)

    monkeypatch.setattr(certified_module, "raft_settings", short)


def write_without_n3(leaders: Leaders) -> None:
    """Write k, and another key forty times, while n3 hears of nothing."""
    orders = next(each for each in ("n1", "n2") if leaders.cores[each].status().leader != "n3")
    for number in range(41):
        key, value = ("other", b"") if number else ("k", b"new")
        leaders.submit(orders, put(key, value, "one", number + 1))
        leaders.run(20 * MS, drop=of("n3"))


def held(leaders: Leaders) -> list[bytes]:
    """Return what each leader has applied of k."""
    return [each.raft.replica.machine.get("k").value for each in leaders.cores.values()]


@pytest.mark.parametrize("read", list(Read))
def test_a_read_waits_for_what_its_leader_has_not_applied(read: Read) -> None:
    leaders = certified(read=read)
    orders = leaders.cores["n1"].status().leader
    behind = next(each for each in leaders.names if each != orders)
    leaders.answer(orders, put("k", b"new", "one"), drop=lambda each: each.to == behind)
    asked = leaders.submit(behind, storage_pb2.GetRequest(key="k"))
    if read is Read.LOCAL:
        assert value(leaders.replies[asked]) == []
    else:
        leaders.run(SECOND)
        assert value(leaders.replies[asked]) == [b"new"]


@pytest.mark.parametrize("reads", list(Read))
def test_who_is_cut_off_does_not_write_and_reads_only_what_is_old(reads: Read) -> None:
    leaders = certified(read=reads)
    write = leaders.submit("n3", put("k", b"a"), timeout_ns=SECOND)
    leaders.submit("n1", put("k", b"b", "other"))
    leaders.run(SECOND, drop=of("n3"))
    read = leaders.submit("n3", storage_pb2.GetRequest(key="k"), timeout_ns=SECOND)
    leaders.run(2 * SECOND, drop=of("n3"))
    assert isinstance(leaders.replies[write], OperationError)
    if reads is Read.LOCAL:
        assert value(leaders.replies[read]) == []
    else:
        assert isinstance(leaders.replies[read], OperationError)


@pytest.mark.parametrize(("core", "left"), [(CertifiedCore, [b"a"]), (AnswersBeforeTheFlush, [])])
def test_what_was_acknowledged_survives_the_loss_of_power_everywhere(
    core: type, left: list[bytes]
) -> None:
    leaders = certified(core)
    assert isinstance(leaders.answer("n1", put("k", b"a")), storage_pb2.PutResponse)
    leaders.in_flight.clear()
    for node in leaders.names:
        leaders.start(node)
    leaders.run(3 * SECOND)
    assert value(leaders.answer("n2", get("k"))) == left


@pytest.mark.parametrize(("pause_ns", "refused"), [(0, 2), (100 * MS, 0)])
def test_who_writes_a_hot_key_waits_for_the_others_or_is_refused(
    pause_ns: int, refused: int
) -> None:
    leaders = certified()
    asked = []
    for node in leaders.names:
        asked.append(leaders.submit(node, put("k", b"a", f"client of {node}")))
        leaders.run(pause_ns)
    leaders.run(SECOND)
    assert sum(isinstance(leaders.replies[each], Conflict) for each in asked) == refused


@pytest.mark.parametrize(("sequence", "left"), [(1, [b"b"]), (2, [b"a"])])
def test_a_write_that_is_sent_again_through_another_leader_takes_effect_once(
    sequence: int, left: list[bytes]
) -> None:
    """If it has the number that it had the first time."""
    leaders = certified()
    leaders.submit("n1", put("k", b"a", "one", 1))
    leaders.run(100 * MS)
    leaders.answer("n2", put("k", b"b", "other", 1))
    leaders.run(100 * MS)
    again = leaders.answer("n3", put("k", b"a", "one", sequence))
    assert isinstance(again, storage_pb2.PutResponse)
    assert value(leaders.answer("n3", get("k"))) == left
