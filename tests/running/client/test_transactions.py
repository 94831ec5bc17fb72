"""Multi-key transactions: requests, restarts, and the bank workload's invariant."""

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
from replication.checker.findings import Finding
from replication.errors import Conflict
from replication.history import History
from replication.history.files import read_history
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan, read_scenario
from replication.protocol import Backend, Family, Membership, validate_request
from replication.running.simulation.execute import simulate
from replication.v1 import storage_pb2
from tests.support.harness.raft_cluster import Cluster, get, put
from tests.support.paths import TESTS
from tests.support.shortcuts import run_checks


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
    live = [
        [version for version in one.versions if not version.tombstone] for one in response.reads
    ]
    return [versions[0].value if versions else None for versions in live]


@pytest.fixture
def cluster() -> Cluster:
    found = Cluster(3, RaftSettings(snapshot_entries=3, snapshot_trailing_entries=0))
    found.elect("n1")
    return found


def test_transaction_applies_all_writes_or_none(cluster: Cluster) -> None:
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
    assert [entry.versions[0].write_id.sequence for entry in found] == [7, 8]  # type: ignore[union-attr]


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
    ("body", "expected_text"),
    [
        (storage_pb2.TransactRequest(), "either reads keys, or writes keys"),
        (transact({}, {"a": b"1"}), "either reads keys, or writes keys"),
        (transact({"a": b"1"}, {"": None}), "the key has 0 bytes"),
        (transact(TOO_MANY), "names 129 keys, expected at most 128"),
        (transact({"a": bytes(600_000), "b": bytes(600_000)}), "the value has 1200000 bytes"),
        (transact({"a": b"1"}, sequence=0), "write_id needs"),
    ],
)
def test_a_malformed_transaction_is_refused(
    body: storage_pb2.TransactRequest, expected_text: str
) -> None:
    problem = validate_request(raft, raft.promises(RaftSettings(), 3), body)
    assert problem is not None
    assert expected_text in problem


def test_backend_without_transactions_rejects_them() -> None:
    problem = validate_request(dynamo, dynamo.promises(dynamo.settings_type(), 3), read("a"))
    assert problem == "dynamo with these settings has no transactions"


# Bank transfers.


def run_transfers(family: Family, *changes: str) -> History:
    """Return the history of a short transfer workload with one fault."""
    shorter = (
        "run.duration=2500ms",
        "run.warmup=0s",
        "fault[1].at=1s",
        "fault[1].for=700ms",
        "workload.arrival.rate=80/s",
    )
    scenario = load_scenario("transfers", [*shorter, *changes])
    return simulate(make_plan(scenario, 1), family).history


@pytest.mark.long
@pytest.mark.parametrize("backend", [raft, primary_backup], ids=lambda backend: backend.name)
def test_transactions_preserve_the_total_balance(backend: Backend) -> None:
    found = run_checks(run_transfers(Family.LEADER, f"cluster.leader={backend.name}"))
    assert {name: finding.verdict for name, finding in found.items() if finding.promised} == {
        entry: "valid" for entry in found if found[entry].promised
    }
    assert found["money"].promised
    counts = dict(found["money"].counts)
    assert counts.pop("transfers") > counts.pop("sums") > 0
    assert counts == {"wrong_sums": 0, "left": 1000, "initial": 1000}
    assert "fit one order" in found["isolation"].summary


@pytest.mark.long
def test_naive_transfers_lose_updates_without_violating_a_guarantee() -> None:
    history = run_transfers(Family.LEADER, "workload.transfer=naive")
    found = run_checks(history)
    assert found["money"].verdict == "violated"
    assert found["isolation"].promised, "transactions are still read atomic"
    assert {finding.verdict for finding in found.values() if finding.promised} == {"valid"}
    writes = [op for op in history.operations if op.kind.is_write and op.outcome == "ok"]
    assert found["money"].counts["transfers"] == len(writes) / 2


@pytest.mark.long
def test_transfers_without_transactions_expose_wrong_totals() -> None:
    found = run_checks(run_transfers(Family.LEADERLESS))
    assert not found["money"].promised
    assert found["money"].verdict == found["isolation"].verdict == "violated"
    assert found["money"].counts["wrong_sums"] > 10


@pytest.mark.long
def test_total_balance_is_unknown_without_final_reads() -> None:
    plan = load_scenario("transfers", ["run.duration=1s", "run.warmup=0s", "fault=[]", "moment=[]"])
    money = run_checks(simulate(plan.plan, Family.LEADER, load_only=True).history)["money"]
    assert (money.verdict, money.violations) == ("unknown", 0)
    assert money.reason == "some accounts could not be read at the end"


class HalfMachine(StateMachine):
    """Leaves out the last write of every tenth transaction."""

    def apply(self, index: int, entry: raft_pb2.Entry) -> Outcome:
        if index % 10 == 0 and len(entry.transact.writes) > 1:
            del entry.transact.writes[-1]
        return super().apply(index, entry)


def create_half_raft(membership: Membership, settings: RaftSettings, rng: Random) -> RaftCore:
    return RaftCore(membership, settings, rng, HalfMachine)


half_raft = replace(raft, name="half-raft", create=create_half_raft)


@pytest.mark.long
def test_partially_applied_transaction_is_detected() -> None:
    found = run_checks(run_transfers(Family.LEADER, f"cluster.leader={__name__}:half_raft"))
    assert found["money"].verdict == found["isolation"].verdict == "violated"
    assert found["money"].promised
    assert found["isolation"].promised
    assert "wrote" in found["isolation"].summary


def test_stored_history_of_transactions_is_checked() -> None:
    """Format 3 is the first with transactions."""
    found = run_checks(read_history(TESTS / "support" / "history_of_format_3"))
    assert found["money"].counts.items() >= {"wrong_sums": 0, "left": 300, "initial": 300}.items()
    assert "fit one order" in found["isolation"].summary


# Pairs of keys.


def run_key_pairs(name: str, family: Family, *changes: str) -> dict[str, Finding]:
    """Return the findings of a one-second run with two key pairs and no fault."""
    shorter = ("run.duration=1s", "run.warmup=0s", "workload.keys.count=4", *changes)
    return run_checks(simulate(make_plan(load_scenario(name, shorter), 1), family).history)


@pytest.mark.long
def test_transactions_make_an_order_and_its_items_visible_atomically() -> None:
    found = run_key_pairs("half-seen", Family.LEADER)["orders"]
    assert (found.verdict, found.promised) == ("valid", True)
    found = run_key_pairs("half-seen", Family.LEADERLESS)["orders"]
    assert (found.verdict, found.promised) == ("violated", False)


@pytest.mark.long
@pytest.mark.parametrize(
    ("check", "verdict", "level"),
    [("all", "valid", "fit one order"), ("written", "violated", "snapshot isolation, not serial")],
)
def test_write_skew_depends_on_which_keys_the_client_checks(
    check: str, verdict: str, level: str
) -> None:
    # The doctors race about three times per second, so a one-second run may have no write skew.
    found = run_key_pairs("write-skew", Family.LEADER, f"workload.check={check}", "run.duration=3s")
    assert (found["on-call"].verdict, found["on-call"].promised) == (verdict, check == "all")
    assert (found["isolation"].verdict, found["isolation"].promised) == ("valid", True)
    assert level in found["isolation"].summary


@pytest.mark.long
def test_transactional_read_refreshes_the_context_of_the_next_write() -> None:
    """Regression: nine of ten writes were rejected because they carried a stale context."""
    shorter = ("run.duration=1s", "run.warmup=0s", "workload.update.leader=put")
    certified = ("cluster.leader=multi_leader", "leader.multi_leader.mode=certified")
    checks = "leader.multi_leader.check_reads=true"
    plan = load_scenario("write-skew:written", [*shorter, *certified, checks]).plan
    writes = [e for e in simulate(plan, Family.LEADER).history.operations if e.kind.is_write]
    assert sum(write.outcome is history.Outcome.OK for write in writes) > 0.8 * len(writes)


# Long fork: each of two readers saw only one of two posts.
FORK = (
    r"c[\d.]+ found (c[\d.]+:\d+ in k0001) and not (c[\d.]+:\d+ in k0002) at \S+ s; "
    r"c[\d.]+ found \2 and not \1 at \S+ s\."
)


@pytest.mark.long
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
    ids=["one read", "stale reads", "page by page", "multi-leader", "leaderless"],
)
def test_readers_agree_which_post_came_first(
    family: Family, changes: list[str], verdict: str
) -> None:
    found = run_key_pairs(
        "long-fork", family, "run.duration=3s", "workload.keys.count=2", *changes
    )["posts"]
    assert (found.verdict, found.promised) == (verdict, verdict == "valid")
    descriptions = [witness.words for witness in found.witnesses]
    assert all(re.fullmatch(FORK, text) for text in descriptions), descriptions


def test_listed_operations_of_a_transaction_share_one_request() -> None:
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
    together = [len(operation.also) for operation in plan.operations("c1", Family.LEADER)]
    assert together == [1, 1]
    assert len([*plan.operations("c1", Family.LEADERLESS)]) == 4
    found = run_checks(simulate(plan, Family.LEADER).history)
    assert found["isolation"].summary == "1 transaction fits one order"
