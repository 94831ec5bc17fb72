"""Several keys at one moment, or nothing: requests, restarts, and what becomes of the money."""

import re
from dataclasses import replace
from random import Random

import pytest

from leader.primary_backup import backend as primary_backup
from leader.raft import RaftCore, RaftSettings
from leader.raft import backend as raft
from leader.raft.state_machine import Outcome, StateMachine
from leader.v1 import raft_pb2
from leaderless.dynamo import backend as dynamo
from replication import history
from replication.analysis.analyse import verdicts
from replication.analysis.findings import Finding
from replication.errors import Conflict
from replication.history import History
from replication.history.files import read_history
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan, read_scenario
from replication.protocol import Backend, Family, Membership, check
from replication.simulation.execute import simulate
from replication.v1 import storage_pb2
from tests.support.harness.raft_cluster import Cluster, get, put
from tests.support.paths import TESTS


def transact(
    writes: dict[str, bytes | None],
    checks: dict[str, bytes | None] | None = None,
    sequence: int = 1,
) -> storage_pb2.TransactRequest:
    """Return a transaction of client "t"; None deletes a key, or expects it to be missing."""
    request = storage_pb2.TransactRequest(
        write_id=storage_pb2.WriteId(client_id="t", sequence=sequence)
    )
    for key, expected in (checks or {}).items():
        request.checks.add(key=key, expected=expected)
    for key, value in writes.items():
        request.writes.add(key=key, value=value)
    return request


def read(*keys: str) -> storage_pb2.TransactRequest:
    return storage_pb2.TransactRequest(reads=keys)


def values(response: object) -> list[bytes | None]:
    """Return what a transaction read; None: missing or deleted."""
    assert isinstance(response, storage_pb2.TransactResponse)
    live = [[each for each in one.versions if not each.tombstone] for one in response.reads]
    return [versions[0].value if versions else None for versions in live]


@pytest.fixture
def cluster() -> Cluster:
    found = Cluster(3, RaftSettings(snapshot_entries=3, snapshot_trailing_entries=0))
    found.elect("n1")
    return found


def test_all_writes_or_none(cluster: Cluster) -> None:
    cluster.answer("n1", put("a", b"1"))
    done = cluster.answer("n1", transact({"a": None, "b": b"2"}, {"a": b"1", "b": None}))
    assert isinstance(done, storage_pb2.TransactResponse)
    assert values(cluster.answer("n1", read("a", "b", "c"))) == [None, b"2", None]
    refused = cluster.answer("n1", transact({"a": b"3", "b": b"4"}, {"a": None, "b": b"3"}, 5))
    assert isinstance(refused, Conflict)
    assert refused.metadata == {"key": "b"}
    assert values(cluster.answer("n1", read("a", "b"))) == [None, b"2"]


def test_each_write_has_an_id_of_its_own(cluster: Cluster) -> None:
    cluster.answer("n1", transact({"a": b"1", "b": b"2"}, sequence=7))
    found = [cluster.answer("n1", get(key)) for key in "ab"]
    assert [each.versions[0].write_id.sequence for each in found] == [7, 8]  # type: ignore[union-attr]


def test_a_retry_gets_the_first_answer_also_after_a_snapshot(cluster: Cluster) -> None:
    refusal = cluster.answer("n1", transact({"a": b"1"}, {"b": b"0"}))
    for number in range(4):
        cluster.answer("n1", put("b", b"0", "other", number + 1))
    cluster.start("n1")
    cluster.elect("n1")
    assert cluster.answer("n1", transact({"a": b"1"}, {"b": b"0"})) == refusal
    assert values(cluster.answer("n1", read("a"))) == [None]


TOO_MANY = {f"k{number}": b"" for number in range(129)}


@pytest.mark.parametrize(
    ("body", "words"),
    [
        (storage_pb2.TransactRequest(), "either reads keys, or writes keys"),
        (transact({}, {"a": b"1"}), "either reads keys, or writes keys"),
        (transact({"a": b"1"}, {"": None}), "the key has 0 bytes"),
        (transact(TOO_MANY), "names 129 keys, expected at most 128"),
        (transact({"a": bytes(600_000), "b": bytes(600_000)}), "the value has 1200000 bytes"),
        (transact({"a": b"1"}, sequence=0), "write_id needs"),
    ],
)
def test_a_malformed_transaction_is_refused(body: storage_pb2.TransactRequest, words: str) -> None:
    problem = check(raft, raft.promises(RaftSettings(), 3), body)
    assert problem is not None
    assert words in problem


def test_who_has_no_transactions_says_so() -> None:
    problem = check(dynamo, dynamo.promises(dynamo.settings_type(), 3), read("a"))
    assert problem == "dynamo with these settings has no transactions"


# The money.


def transfers(family: Family, *changes: str) -> History:
    """Return four seconds of transfers, of which a node misses one."""
    shorter = (
        "run.duration=2500ms",
        "run.warmup=0s",
        "fault[1].at=1s",
        "fault[1].for=700ms",
        "workload.arrival.rate=80/s",
    )
    scenario = load_scenario("transfers", [*shorter, *changes])
    return simulate(make_plan(scenario, 1), family).history


@pytest.mark.parametrize("backend", [raft, primary_backup], ids=lambda each: each.name)
def test_the_money_is_still_there(backend: Backend) -> None:
    found = verdicts(transfers(Family.LEADER, f"cluster.leader={backend.name}"))
    assert {name: each.verdict for name, each in found.items() if each.promised} == {
        each: "valid" for each in found if found[each].promised
    }
    assert found["money"].promised
    assert found["money"].counts == {"wrong_sums": 0, "left": 1000}
    assert "fit one order" in found["isolation"].summary


def test_one_by_one_money_is_seen_on_its_way() -> None:
    found = verdicts(transfers(Family.LEADERLESS))
    assert not found["money"].promised
    assert found["money"].verdict == found["isolation"].verdict == "violated"
    assert found["money"].counts["wrong_sums"] > 10


def test_money_that_nobody_has_counted_at_the_end_may_be_gone() -> None:
    plan = load_scenario("transfers", ["run.duration=1s", "run.warmup=0s", "fault=[]", "moment=[]"])
    money = verdicts(simulate(plan.plan, Family.LEADER, load_only=True).history)["money"]
    assert (money.verdict, money.violations) == ("unknown", 0)
    assert money.reason == "some accounts could not be read at the end"


class HalfMachine(StateMachine):
    """Leaves out the last write of every tenth transaction."""

    def apply(self, index: int, entry: raft_pb2.Entry) -> Outcome:
        if index % 10 == 0 and len(entry.transact.writes) > 1:
            del entry.transact.writes[-1]
        return super().apply(index, entry)


def half(membership: Membership, settings: RaftSettings, rng: Random) -> RaftCore:
    return RaftCore(membership, settings, rng, HalfMachine)


half_raft = replace(raft, name="half-raft", create=half)


def test_half_a_transaction_is_found() -> None:
    found = verdicts(transfers(Family.LEADER, f"cluster.leader={__name__}:half_raft"))
    assert found["money"].verdict == found["isolation"].verdict == "violated"
    assert found["money"].promised
    assert found["isolation"].promised
    assert "wrote" in found["isolation"].summary


def test_a_stored_history_of_transactions_is_judged() -> None:
    """Format 3 is the first that has them."""
    found = verdicts(read_history(TESTS / "support" / "history_of_format_3"))
    assert found["money"].counts == {"wrong_sums": 0, "left": 300}
    assert "fit one order" in found["isolation"].summary


# Pairs of keys.


def pairs(name: str, family: Family, *changes: str) -> dict[str, Finding]:
    """Return the findings of a second with two pairs and no fault."""
    shorter = ("run.duration=1s", "run.warmup=0s", "workload.keys.count=4", *changes)
    return verdicts(simulate(make_plan(load_scenario(name, shorter), 1), family).history)


def test_an_order_has_its_items() -> None:
    found = pairs("half-seen", Family.LEADER)["orders"]
    assert (found.verdict, found.promised) == ("valid", True)
    found = pairs("half-seen", Family.LEADERLESS)["orders"]
    assert (found.verdict, found.promised) == ("violated", False)


@pytest.mark.parametrize(
    ("check", "verdict", "level"),
    [("all", "valid", "fit one order"), ("written", "violated", "snapshot isolation, not serial")],
)
def test_the_client_decides_whether_two_doctors_can_leave(
    check: str, verdict: str, level: str
) -> None:
    found = pairs("write-skew", Family.LEADER, f"workload.check={check}")
    assert (found["on-call"].verdict, found["on-call"].promised) == (verdict, check == "all")
    assert (found["isolation"].verdict, found["isolation"].promised) == ("valid", True)
    assert level in found["isolation"].summary


def test_who_has_read_in_a_transaction_does_not_write_on_an_older_read() -> None:
    """Nine of ten writes were refused: their clients told of what they had written before."""
    shorter = ("run.duration=1s", "run.warmup=0s", "workload.update.leader=put")
    certified = ("cluster.leader=multi_leader", "leader.multi_leader.mode=certified")
    checks = "leader.multi_leader.check_reads=true"
    plan = load_scenario("write-skew:written", [*shorter, *certified, checks]).plan
    writes = [e for e in simulate(plan, Family.LEADER).history.operations if e.kind.is_write]
    assert sum(each.outcome is history.Outcome.OK for each in writes) > 0.8 * len(writes)


# Two readers, each of whom found one of two posts.
FORK = (
    r"c\d+ found (c\d+:\d+ in k0001) and not (c\d+:\d+ in k0002) at \S+ s; "
    r"c\d+ found \2 and not \1 at \S+ s\."
)


@pytest.mark.parametrize(
    ("family", "changes", "verdict"),
    [
        (Family.LEADER, [], "valid"),
        (
            Family.LEADER,
            ["leader.raft.default_read=local", "workload.route=reads-at-home"],
            "valid",
        ),
        (Family.LEADER, ["workload.atomic=false"], "violated"),
        (Family.LEADER, ["cluster.leader=multi_leader"], "violated"),
        (Family.LEADERLESS, [], "violated"),
    ],
    ids=["one read", "late reads", "page by page", "several leaders", "leaderless"],
)
def test_readers_agree_which_post_came_first(
    family: Family, changes: list[str], verdict: str
) -> None:
    found = pairs("long-fork", family, "run.duration=3s", "workload.keys.count=2", *changes)[
        "posts"
    ]
    assert (found.verdict, found.promised) == (verdict, verdict == "valid")
    told = [each.words for each in found.witnesses]
    assert all(re.fullmatch(FORK, each) for each in told), told


def test_listed_operations_of_a_transaction_are_asked_together() -> None:
    listed = [
        {"client": "c1", "at": "1ms", "kind": "put", "key": key, "value": key, "transaction": "t"}
        for key in "ab"
    ]
    read = [{"client": "c1", "kind": "get", "key": key, "transaction": "t"} for key in "ab"]
    document = {
        "title": "Listed",
        "question": "Are they asked together?",
        "run": {"duration": "1s", "warmup": "0s", "settle": "1s"},
        "workload": {"kind": "explicit", "clients": 1, "operation": [*read, *listed]},
    }
    plan = read_scenario(document, "listed", "listed").plan
    together = [len(each.also) for each in plan.operations("c1", Family.LEADER)]
    assert together == [1, 1]
    assert len([*plan.operations("c1", Family.LEADERLESS)]) == 4
    found = verdicts(simulate(plan, Family.LEADER).history)
    assert found["isolation"].summary == "1 transaction fits one order"
