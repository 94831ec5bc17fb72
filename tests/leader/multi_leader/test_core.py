"""Multi-leader anomalies, each with and without its safeguard."""

import tomllib
from dataclasses import replace
from itertools import product

import pytest

import leader.multi_leader.certified as certified_module
from leader.multi_leader import AsyncCore, CertifiedCore, Mode, MultiLeaderSettings
from leader.multi_leader.certified import raft_settings
from leader.multi_leader.settings import Read, Topology
from leader.raft import RaftSettings
from replication.errors import Conflict, InvalidRequest, OperationError, Overloaded
from replication.experiments.fuzz.seeds import run_seeds
from replication.experiments.fuzz.shrinking import shrink_seed
from replication.history import Outcome, Phase
from replication.plan.load import load_scenario
from replication.protocol import Family
from replication.running.client.requests import split_elements
from replication.running.simulation.execute import simulate
from replication.v1 import storage_pb2
from replication.values.versions import Versions
from tests.support.faulty.planted_multi_leader import (
    AnswersBeforeTheFlush,
    CertifiesPerNode,
    ComparesLocally,
    ComparesTimesOnly,
    DoesNotForward,
    FloodsAllWrites,
    FloodsForeignWrites,
    HomeMoves,
    IgnoresUnknownDeletes,
    IgnoresUnknownUpdates,
    IndexesRejectedWrites,
    PurgesTombstonesEarly,
    ReappliesDuplicates,
    RestampsReplicatedWrites,
    UsesCertificationIndex,
)
from tests.support.harness.multi_leader_cluster import NOTHING_LOST, MultiLeaderCluster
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
from tests.support.paths import TESTS

STORM = TESTS / "support/timed_storm.toml"
HOUR_NS = 3600 * SECOND


def on_link(one: str, other: str) -> Rule:
    return lambda envelope: {envelope.sender, envelope.to} == {one, other}


def involving(node: str) -> Rule:
    return lambda envelope: node in (envelope.sender, envelope.to)


@pytest.mark.long
def test_multi_leader_meets_its_guarantees_under_random_faults() -> None:
    """Every invariant at every step, then each mode's guarantees."""
    raw = tomllib.loads(STORM.read_text())
    raw["cluster"]["leader"] = "multi_leader"
    for result in run_seeds(raw, "storm", product(range(1, 6), [Family.LEADER])):
        assert result.failure is None, result


@pytest.mark.long
@pytest.mark.parametrize("kind", ["counter", "set"])
def test_counters_and_sets_lose_no_updates(kind: str) -> None:
    """Nothing is lost, though two leaders are isolated meanwhile."""
    leaders = ["cluster.leader=multi_leader", "leader.multi_leader.versions=dvv"]
    overrides = [f"workload.kind={kind}", "workload.update.leader=type", "rate=60/s"]
    plan = load_scenario("counters-and-sets", [*leaders, *overrides]).plan
    operations = simulate(plan, Family.LEADER).history.operations
    acknowledged = [
        operation
        for operation in operations
        if operation.update and operation.outcome is Outcome.OK
    ]
    finals = {
        operation.key: operation for operation in operations if operation.phase is Phase.FINAL
    }
    assert len(finals) == 3
    for key, final in finals.items():
        value = final.seen[0].value or ""
        actual = int(value) if kind == "counter" else len(split_elements(value))
        assert actual == sum(item.key == key for item in acknowledged) > 50


@pytest.mark.long
@pytest.mark.core_cases(
    "ignores-unknown-deletes-Strong convergence", "forgets-deletes-at-once-Strong convergence"
)
@pytest.mark.parametrize(
    ("planted", "check"),
    [
        ("compares-times-only", "Strong convergence"),
        ("keeps-the-time-of-applying", "Unique sequence numbers"),
        ("ignores-unknown-deletes", "Strong convergence"),
        ("forgets-deletes-at-once", "Strong convergence"),
    ],
)
def test_the_fuzzer_finds_and_shrinks_a_planted_bug(planted: str, check: str) -> None:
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
    results = run_seeds(raw, planted, product(range(1, 101), [Family.LEADER]))
    result = next(outcome for outcome in results if outcome.failure)
    assert result.failure is not None
    assert result.failure.check == check
    small = shrink_seed(raw, planted, result.seed, Family.LEADER, enough=(4, 20))
    assert small is not None
    assert small.operations <= 20


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({"versions": Versions.HLC}, [b"b"]),
        ({"versions": Versions.DVV}, [b"a", b"b"]),
        ({"home": True}, [b"b"]),
    ],
)
def test_concurrent_writes_to_a_key_are_resolved_as_configured(
    settings: dict[str, object], expected: list[bytes]
) -> None:
    """Last-write-wins discards one, or both become siblings, or the home leader orders them."""
    leaders = MultiLeaderCluster(**settings)  # type: ignore[arg-type]
    home = leaders.cores["n1"].home_leader_of("k")
    first = leaders.submit("n1" if home == "n1" else home, put("k", b"a", "one"))
    leaders.pass_time(MS)
    second = leaders.submit("n2", put("k", b"b", "other"))
    leaders.run(SECOND)
    for request_id in (first, second):
        assert isinstance(leaders.replies[request_id], storage_pb2.PutResponse)
    assert leaders.read_all_nodes() == [expected] * 3


@pytest.mark.parametrize(("versions", "expected"), [("lww", b"old"), ("hlc", b"new")])
def test_a_fast_clock_beats_a_later_write_with_lww_but_not_with_hlc(
    versions: str, expected: bytes
) -> None:
    leaders = MultiLeaderCluster(versions=Versions(versions))
    leaders.write("n2", "k", b"old", "one", skew_ns=5 * SECOND)
    leaders.run(SECOND)
    leaders.write("n1", "k", b"new", "other")
    leaders.run(SECOND)
    assert leaders.read_all_nodes() == [[expected]] * 3


@pytest.mark.parametrize(("core", "agree"), [(None, True), (ComparesTimesOnly, False)])
def test_writes_with_equal_timestamps_converge(core: type | None, agree: bool) -> None:
    leaders = MultiLeaderCluster(core_type=core) if core else MultiLeaderCluster()
    leaders.write("n1", "k", b"a", "one")
    leaders.write("n2", "k", b"b", "other")
    leaders.run(SECOND)
    assert (leaders.read("n1") == leaders.read("n2")) is agree


@pytest.mark.parametrize(("core", "agree"), [(None, True), (RestampsReplicatedWrites, False)])
def test_a_write_keeps_the_timestamp_of_its_origin(core: type | None, agree: bool) -> None:
    leaders = MultiLeaderCluster(core_type=core) if core else MultiLeaderCluster()
    leaders.write("n1", "k", b"1", "one")
    leaders.pass_time(MS)
    leaders.write("n1", "k", b"2", "one")
    delayed = [envelope for envelope in leaders.in_flight if envelope.to == "n2"]
    leaders.in_flight.clear()
    leaders.pass_time(SECOND)
    for envelope in delayed:  # the first arrives late, and the second right after it
        leaders.receive("n2", "n1", envelope.message)
        leaders.pass_time(-500 * MS)
    leaders.pass_time(500 * MS * len(delayed))
    leaders.run(2 * SECOND)
    assert (leaders.read("n1") == leaders.read("n2")) is agree


@pytest.mark.parametrize("causal", [True, False])
def test_causal_delivery_applies_a_reply_only_after_its_post(causal: bool) -> None:
    """n1's post is late at n3, where n2's reply to it arrives first (Kleppmann, figure 5-9)."""
    leaders = MultiLeaderCluster(causal=causal, relay_after_ns=HOUR_NS)
    leaders.write("n1", "post", b"who?", "one")
    leaders.run(100 * MS, drop=on_link("n1", "n3"))
    assert leaders.read("n2", "post") == [b"who?"]
    leaders.write("n2", "reply", b"me", "other")
    leaders.run(100 * MS, drop=on_link("n1", "n3"))
    assert leaders.read("n3", "post") == []
    assert leaders.read("n3", "reply") == ([] if causal else [b"me"])


@pytest.mark.parametrize(("core", "expected"), [(None, [b"b"]), (IgnoresUnknownUpdates, [b"a"])])
def test_an_update_that_arrives_before_its_insert_is_kept(
    core: type | None, expected: list[bytes]
) -> None:
    settings = {"causal": False, "relay_after_ns": HOUR_NS}
    leaders = (
        MultiLeaderCluster(core_type=core, **settings) if core else MultiLeaderCluster(**settings)
    )  # type: ignore[arg-type]
    leaders.write("n1", "k", b"a", "one")
    leaders.run(100 * MS, drop=on_link("n1", "n3"))
    read = leaders.answer("n2", get("k"))
    assert isinstance(read, storage_pb2.GetResponse)
    leaders.write("n2", "k", b"b", "other", context=read.context)
    leaders.run(100 * MS, drop=on_link("n1", "n3"))
    replicate_all(leaders, "n1", "n3")
    assert leaders.read("n2") == [b"b"]
    assert leaders.read("n3") == expected


def replicate_all(leaders: MultiLeaderCluster, source: str, to: str) -> None:
    """Deliver all writes of ``source`` to ``to``."""
    core = leaders.cores[source]
    assert isinstance(core, AsyncCore)
    for record in core.log.records_after(core.origin, 0, 9):
        core._send_records(to, [record], gap=False)
    leaders.run(SECOND)


@pytest.mark.parametrize(("core", "expected"), [(None, []), (IgnoresUnknownDeletes, [b"a"])])
def test_a_delete_that_arrives_before_its_insert_is_kept(
    core: type | None, expected: list[bytes]
) -> None:
    settings = {"causal": False, "relay_after_ns": HOUR_NS}
    leaders = (
        MultiLeaderCluster(core_type=core, **settings) if core else MultiLeaderCluster(**settings)
    )  # type: ignore[arg-type]
    leaders.write("n1", "k", b"a", "one")
    leaders.run(100 * MS, drop=on_link("n1", "n3"))
    leaders.submit("n2", delete("k", "other"))
    leaders.run(100 * MS, drop=on_link("n1", "n3"))
    replicate_all(leaders, "n1", "n3")
    assert leaders.read("n3") == expected


@pytest.mark.parametrize(("core", "expected"), [(None, [[]] * 3), (PurgesTombstonesEarly, None)])
def test_a_deleted_key_stays_deleted(core: type | None, expected: list[list[bytes]] | None) -> None:
    """An older write arrives after the delete, and after an early purge of its tombstone."""
    leaders = MultiLeaderCluster(core_type=core) if core else MultiLeaderCluster()
    leaders.write("n2", "k", b"old", "one")
    leaders.pass_time(MS)
    leaders.submit("n1", delete("k", "other"))
    leaders.run(400 * MS, drop=involving("n2"))
    leaders.run(2 * SECOND)
    actual = leaders.read_all_nodes()
    assert actual == expected if expected is not None else actual != [[]] * 3
    if expected is not None:
        assert not any(core.keys.siblings_by_key for core in leaders.cores.values()), (
            "tombstone purged"
        )


@pytest.mark.parametrize(("relay_after_ns", "expected"), [(500 * MS, [b"a"]), (HOUR_NS, [])])
def test_a_dead_node_does_not_break_a_ring(relay_after_ns: int, expected: list[bytes]) -> None:
    leaders = MultiLeaderCluster(topology=Topology.RING, relay_after_ns=relay_after_ns)
    leaders.write("n1", "k", b"a", "one")
    leaders.run(2 * SECOND, drop=involving("n2"))
    assert leaders.read("n3") == expected


@pytest.mark.parametrize(("relay_after_ns", "expected"), [(500 * MS, [b"a"]), (HOUR_NS, [])])
def test_a_write_is_relayed_after_its_origin_crashes(
    relay_after_ns: int, expected: list[bytes]
) -> None:
    leaders = MultiLeaderCluster(relay_after_ns=relay_after_ns)
    leaders.write("n1", "k", b"a", "one")
    leaders.deliver(drop=lambda envelope: envelope.to != "n2")
    leaders.run(2 * SECOND, drop=involving("n1"))
    assert leaders.read("n3") == expected


@pytest.mark.parametrize(("core", "expected"), [(None, [b"a"]), (DoesNotForward, [])])
def test_the_hub_of_a_star_forwards_writes(core: type | None, expected: list[bytes]) -> None:
    settings = {"topology": Topology.STAR, "relay_after_ns": HOUR_NS}
    leaders = (
        MultiLeaderCluster(core_type=core, **settings) if core else MultiLeaderCluster(**settings)
    )  # type: ignore[arg-type]
    leaders.write("n2", "k", b"a", "one")
    leaders.run(SECOND)
    assert leaders.read("n3") == expected


@pytest.mark.parametrize("topology", list(Topology))
def test_a_write_does_not_circulate_forever(topology: Topology) -> None:
    leaders = MultiLeaderCluster(topology=topology)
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
        (FloodsForeignWrites, 3, False),
        (FloodsForeignWrites, 2, True),
        (FloodsAllWrites, 2, False),
    ],
)
def test_a_write_whose_origin_crashed_does_not_circulate_forever(
    core: type | None, size: int, ends: bool
) -> None:
    """Dropping one's own writes ends the loop only while their origin is alive (two nodes)."""
    leaders = MultiLeaderCluster(size, core) if core else MultiLeaderCluster(size)
    leaders.write("n2", "k", b"a", "one")
    leaders.deliver()
    for _ in range(100):
        leaders.deliver(drop=involving("n2") if size == 3 else NOTHING_LOST)
    assert (not leaders.in_flight) is ends


@pytest.mark.parametrize(("waits", "expected"), [(True, [b"2"]), (False, [b"1", b"2"])])
def test_a_new_home_leader_waits_for_the_writes_of_the_old_one(
    waits: bool, expected: list[bytes]
) -> None:
    """Otherwise a key with a single leader gets siblings, which clients do not expect."""
    leaders = MultiLeaderCluster(core_type=HomeMoves, home=True)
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
    assert leaders.read_all_nodes() == [expected] * 3


def test_a_room_is_double_booked_by_local_compare_and_set() -> None:
    leaders = MultiLeaderCluster(core_type=ComparesLocally)
    booked = [
        leaders.submit(node, compare_and_set("room", None, client.encode(), client))
        for node, client in (("n1", "ada"), ("n2", "bob"))
    ]
    for request_id in booked:
        assert isinstance(leaders.replies[request_id], storage_pb2.CompareAndSetResponse)


def test_a_room_is_booked_once_only_where_it_has_one_leader() -> None:
    leaders = MultiLeaderCluster()
    number = leaders.submit("n1", compare_and_set("room", None, b"ada"))
    assert isinstance(leaders.replies[number], InvalidRequest)
    leaders = MultiLeaderCluster(home=True)
    ada = leaders.submit("n1", compare_and_set("room", None, b"ada", "ada"))
    bob = leaders.submit("n2", compare_and_set("room", None, b"bob", "bob"))
    leaders.run(SECOND)
    refused = [isinstance(leaders.replies[request_id], Conflict) for request_id in (ada, bob)]
    assert sorted(refused) == [False, True]
    assert leaders.read_all_nodes("room") == [[b"bob" if refused[0] else b"ada"]] * 3


@pytest.mark.parametrize(("core", "counted"), [(None, b"2"), (ReappliesDuplicates, b"3")])
def test_a_duplicated_increment_counts_once(core: type | None, counted: bytes) -> None:
    leaders = MultiLeaderCluster(core_type=core or AsyncCore, versions=Versions.DVV)
    leaders.write("n1", "k", b"1", "one", update=storage_pb2.UPDATE_INCREMENT)
    repeated = [
        Envelope(envelope.sender, envelope.to, envelope.message) for envelope in leaders.in_flight
    ]
    leaders.in_flight += repeated
    leaders.write("n2", "k", b"1", "other", update=storage_pb2.UPDATE_INCREMENT)
    leaders.run(SECOND)
    assert leaders.read("n2") == [counted]


def test_a_removal_keeps_a_concurrent_addition() -> None:
    """Unless its client has read that; both additions are of one leader."""
    leaders = MultiLeaderCluster(versions=Versions.DVV)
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
    assert leaders.read_all_nodes() == [[]] * 3


def test_a_duplicated_put_does_not_overwrite_a_later_one() -> None:
    """Seed 374 of storm: the home leader treated a duplicate message as a second write."""
    leaders = MultiLeaderCluster(home=True)
    home = leaders.cores["n1"].home_leader_of("k")
    away = next(node for node in leaders.names if node != home)
    leaders.submit(away, put("k", b"old", "one"))
    late = [envelope for envelope in leaders.in_flight if envelope.message.HasField("proposal")]
    leaders.settle()
    leaders.submit(home, put("k", b"new", "other"))
    leaders.in_flight += late
    leaders.run(SECOND)
    assert leaders.read_all_nodes() == [[b"new"]] * 3


def test_a_leader_that_lags_beyond_the_log_gets_a_snapshot() -> None:
    leaders = MultiLeaderCluster(log_entries_max=2)
    for number in range(6):
        leaders.write("n1", f"k{number}", b"v", "one")
    leaders.run(SECOND, drop=involving("n3"))
    assert leaders.read("n3", "k0") == []
    leaders.run(SECOND)
    assert [leaders.read("n3", f"k{number}") for number in range(6)] == [[b"v"]] * 6
    assert leaders.cores["n3"].log.applied == leaders.cores["n1"].log.applied


# Certified.


def certified_cluster(core: type = CertifiedCore, **settings: object) -> MultiLeaderCluster:
    """Return a certified cluster of three after its first election."""
    leaders = MultiLeaderCluster(core_type=core, mode=Mode.CERTIFIED, **settings)
    leaders.run(2 * SECOND)
    return leaders


def value(result: object) -> list[bytes]:
    assert isinstance(result, storage_pb2.GetResponse)
    return [version.value for version in result.versions]


def test_the_first_committer_wins_and_the_conflict_names_it() -> None:
    leaders = certified_cluster()
    first = leaders.submit("n1", put("k", b"a", "one"))
    second = leaders.submit("n2", put("k", b"b", "other"))
    leaders.run(SECOND)
    results = [leaders.replies[first], leaders.replies[second]]
    (refused,) = [outcome for outcome in results if isinstance(outcome, OperationError)]
    assert isinstance(refused, Conflict)
    assert refused.metadata["winner"] in ("one:1", "other:1")
    assert len({bytes(value(leaders.answer(node, get("k")))[0]) for node in leaders.names}) == 1


@pytest.mark.parametrize("check_reads", [True, False])
def test_check_reads_prevents_a_lost_update(check_reads: bool) -> None:
    """Both read 0 and add 1. Jepsen found this in Galera, which looked at writes alone."""
    leaders = certified_cluster(check_reads=check_reads)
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
def test_write_skew_is_prevented_only_within_one_key(keys: tuple[str, str], both: bool) -> None:
    """One of two doctors must stay on call. Both see that the other does, and sign off.

    This is write skew. The keys that a writer has only read are not compared, as in Galera.
    """
    leaders = certified_cluster(check_reads=True)
    writes = [put(key, b"off", doctor) for key, doctor in zip(keys, ("ada", "bob"), strict=True)]
    for write in writes:
        write.context = leaders.answer("n3", get(write.key)).context  # type: ignore[union-attr]
    results = [leaders.answer(*node) for node in zip(("n1", "n2"), writes, strict=True)]
    assert [isinstance(outcome, Conflict) for outcome in results] == [False, not both]


@pytest.mark.parametrize(
    ("core", "clean", "expected"),
    [
        (CertifiedCore, [], [b"new"] * 3),
        (UsesCertificationIndex, ["n1"], [b"late", b"new", b"new"]),
        (UsesCertificationIndex, ["n1", "n2", "n3"], [b"late"] * 3),
    ],
)
def test_a_write_based_on_an_old_version_is_rejected_by_all(
    core: type, clean: list[str], expected: list[bytes]
) -> None:
    """The writer read the key before a change that all nodes have long since applied.

    With a certification index, nodes that prune it at different times diverge permanently. If all
    prune it before the write arrives, the change is a lost update.
    """
    leaders = certified_cluster(core, check_reads=True)
    late = put("k", b"late", "other")
    late.context = leaders.answer("n2", get("k")).context  # type: ignore[union-attr]
    leaders.answer("n1", put("k", b"new", "one"))
    leaders.run(SECOND)
    for node in clean:
        leaders.cores[node].clean_up()
    leaders.answer("n2", late)
    leaders.run(SECOND)
    assert applied_values(leaders) == expected


@pytest.mark.parametrize(
    ("core", "refused"), [(CertifiedCore, False), (IndexesRejectedWrites, True)]
)
def test_a_rejected_write_does_not_block_later_writes(core: type, refused: bool) -> None:
    leaders = certified_cluster(core, check_reads=True)
    late = put("k", b"late", "other")
    late.context = leaders.answer("n2", get("k")).context  # type: ignore[union-attr]
    leaders.answer("n1", put("k", b"new", "one"))
    assert isinstance(leaders.answer("n2", late), Conflict)
    repeated = put("k", b"again", "other", 2)
    repeated.context = leaders.answer("n2", get("k")).context  # type: ignore[union-attr]
    assert isinstance(leaders.answer("n2", repeated), Conflict) is refused


@pytest.mark.parametrize(("core", "agree"), [(CertifiedCore, True), (CertifiesPerNode, False)])
def test_all_leaders_come_to_one_verdict(core: type, agree: bool) -> None:
    leaders = certified_cluster(core, check_reads=True)
    late = put("k", b"late", "other")
    late.context = leaders.answer("n2", get("k")).context  # type: ignore[union-attr]
    leaders.answer("n1", put("k", b"new", "one"))
    leaders.answer("n2", late)
    leaders.run(SECOND)
    assert (len(set(applied_values(leaders))) == 1) is agree


@pytest.mark.parametrize(
    ("core", "agree"), [(CertifiedCore, True), (UsesCertificationIndex, False)]
)
def test_a_node_restored_from_a_snapshot_certifies_like_the_others(
    core: type, agree: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    keep_logs_short(monkeypatch, 5)
    leaders = certified_cluster(core, check_reads=True)
    late = put("k", b"late", "other")
    late.context = leaders.answer("n1", get("k")).context  # type: ignore[union-attr]
    write_without_n3(leaders)
    leaders.run(3 * SECOND)
    assert leaders.cores["n3"].raft.replica.machine.applied_index > 20
    leaders.answer("n1", late)
    leaders.run(SECOND)
    assert (len(set(applied_values(leaders))) == 1) is agree


@pytest.mark.parametrize(("entries", "ends"), [(5, True), (1_000_000, False)])
def test_the_log_stays_bounded_while_a_leader_is_unreachable(
    entries: int, ends: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The log is not retained for that leader, which gets a snapshot when it returns."""
    keep_logs_short(monkeypatch, entries)
    leaders = certified_cluster()
    write_without_n3(leaders)
    log = leaders.cores["n1"].raft.replica.log
    assert (log.last_index - log.start_index < 25) is ends
    leaders.run(3 * SECOND)
    assert applied_values(leaders) == [b"new"] * 3


def keep_logs_short(monkeypatch: pytest.MonkeyPatch, entries: int) -> None:
    """Take a snapshot every ``entries`` entries."""

    def short(settings: MultiLeaderSettings) -> RaftSettings:
        defaults = raft_settings(settings)
        return replace(defaults, snapshot_entries=entries, snapshot_trailing_entries=0)

    monkeypatch.setattr(certified_module, "raft_settings", short)


def write_without_n3(leaders: MultiLeaderCluster) -> None:
    """Write k, and another key forty times, while n3 is isolated."""
    raft_leader = next(node for node in ("n1", "n2") if leaders.cores[node].status().leader != "n3")
    for number in range(41):
        key, value = ("other", b"") if number else ("k", b"new")
        leaders.submit(raft_leader, put(key, value, "one", number + 1))
        leaders.run(20 * MS, drop=involving("n3"))


def applied_values(leaders: MultiLeaderCluster) -> list[bytes]:
    """Return what each leader has applied of k."""
    return [core.raft.replica.machine.get("k").value for core in leaders.cores.values()]


@pytest.mark.parametrize("read", list(Read))
def test_a_read_waits_for_what_its_leader_has_not_applied(read: Read) -> None:
    leaders = certified_cluster(read=read)
    raft_leader = leaders.cores["n1"].status().leader
    behind = next(node for node in leaders.names if node != raft_leader)
    leaders.answer(
        raft_leader, put("k", b"new", "one"), drop=lambda envelope: envelope.to == behind
    )
    number = leaders.submit(behind, storage_pb2.GetRequest(key="k"))
    if read is Read.LOCAL:
        assert value(leaders.replies[number]) == []
    else:
        leaders.run(SECOND)
        assert value(leaders.replies[number]) == [b"new"]


@pytest.mark.parametrize("reads", list(Read))
def test_an_isolated_leader_cannot_write_and_serves_only_stale_reads(reads: Read) -> None:
    leaders = certified_cluster(read=reads)
    write = leaders.submit("n3", put("k", b"a"), timeout_ns=SECOND)
    leaders.submit("n1", put("k", b"b", "other"))
    leaders.run(SECOND, drop=involving("n3"))
    read = leaders.submit("n3", storage_pb2.GetRequest(key="k"), timeout_ns=SECOND)
    leaders.run(2 * SECOND, drop=involving("n3"))
    assert isinstance(leaders.replies[write], OperationError)
    if reads is Read.LOCAL:
        assert value(leaders.replies[read]) == []
    else:
        assert isinstance(leaders.replies[read], OperationError)


@pytest.mark.parametrize(
    ("core", "expected"), [(CertifiedCore, [b"a"]), (AnswersBeforeTheFlush, [])]
)
def test_acknowledged_writes_survive_a_cluster_wide_power_loss(
    core: type, expected: list[bytes]
) -> None:
    leaders = certified_cluster(core)
    assert isinstance(leaders.answer("n1", put("k", b"a")), storage_pb2.PutResponse)
    leaders.in_flight.clear()
    for node in leaders.names:
        leaders.start(node)
    leaders.run(3 * SECOND)
    assert value(leaders.answer("n2", get("k"))) == expected


@pytest.mark.parametrize(("pause_ns", "refused"), [(0, 2), (100 * MS, 0)])
def test_writes_to_a_hot_key_conflict_unless_they_are_spaced_out(
    pause_ns: int, refused: int
) -> None:
    leaders = certified_cluster()
    numbers = []
    for node in leaders.names:
        numbers.append(leaders.submit(node, put("k", b"a", f"client of {node}")))
        leaders.run(pause_ns)
    leaders.run(SECOND)
    assert (
        sum(isinstance(leaders.replies[request_id], Conflict) for request_id in numbers) == refused
    )


@pytest.mark.parametrize(("sequence", "expected"), [(1, [b"b"]), (2, [b"a"])])
def test_a_write_retried_at_another_leader_takes_effect_once(
    sequence: int, expected: list[bytes]
) -> None:
    """Only if the retry keeps its sequence number."""
    leaders = certified_cluster()
    leaders.submit("n1", put("k", b"a", "one", 1))
    leaders.run(100 * MS)
    leaders.answer("n2", put("k", b"b", "other", 1))
    leaders.run(100 * MS)
    repeated = leaders.answer("n3", put("k", b"a", "one", sequence))
    assert isinstance(repeated, storage_pb2.PutResponse)
    assert value(leaders.answer("n3", get("k"))) == expected
