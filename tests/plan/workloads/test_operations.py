"""Generated workloads are determined by the seed and follow their distributions."""

import hashlib
import json
import subprocess
import sys
from collections import Counter
from dataclasses import replace
from itertools import islice, pairwise
from math import sqrt

import pytest

from replication.errors import ConfigError
from replication.history import OperationKind
from replication.plan.describe import describe
from replication.plan.model import PlannedOperation, Update
from replication.plan.scenario import read_scenario
from replication.plan.workloads.keys import KeyDistribution, KeySpace
from replication.plan.workloads.operations import (
    ClosedArrival,
    GeneratedWorkload,
    OpenArrival,
    Spacing,
)
from replication.protocol import Family
from tests.support.paths import ROOT

SECOND_NS = 1_000_000_000
MIX = (
    (OperationKind.GET, 0.5),
    (OperationKind.PUT, 0.45),
    (OperationKind.DELETE, 0.05),
)


def workload(
    *,
    clients: int = 4,
    keys: KeySpace = KeySpace(20),  # noqa: B008 (frozen)
    arrival: OpenArrival | ClosedArrival = ClosedArrival(),  # noqa: B008 (frozen)
    value_bytes: int = 16,
) -> GeneratedWorkload:
    return GeneratedWorkload(MIX, keys, arrival, clients, value_bytes, with_context=True)


def take(
    work: GeneratedWorkload, count: int, client: int = 0, seed: int = 1
) -> list[PlannedOperation]:
    return list(islice(work.operations(seed, client, 10 * SECOND_NS), count))


def contents(operations: list[PlannedOperation]) -> list[tuple[str, str, str | None]]:
    return [(operation.kind, operation.key, operation.value) for operation in operations]


def test_the_same_seed_gives_the_same_operations() -> None:
    assert take(workload(), 200) == take(workload(), 200)
    assert contents(take(workload(), 200)) != contents(take(workload(), 200, seed=2))
    assert contents(take(workload(), 200)) != contents(take(workload(), 200, client=1))


def test_neither_clients_nor_rate_nor_duration_change_the_operations_of_a_client() -> None:
    alone = take(workload(), 100)
    crowd = take(workload(clients=9, arrival=OpenArrival(90.0)), 100)
    assert contents(alone) == contents(crowd)
    short = list(workload(arrival=OpenArrival(40.0)).operations(1, 0, 2 * SECOND_NS))
    long = list(workload(arrival=OpenArrival(40.0)).operations(1, 0, 5 * SECOND_NS))
    assert short == long[: len(short)]
    assert len(long) > len(short) > 0


def test_a_change_of_the_mix_does_not_change_the_keys() -> None:
    other = GeneratedWorkload(
        ((OperationKind.PUT, 1.0),), KeySpace(20), ClosedArrival(), 4, 16, with_context=True
    )
    assert [operation.key for operation in take(other, 100)] == [
        operation.key for operation in take(workload(), 100)
    ]


def test_the_first_operations_of_seed_1_never_change() -> None:
    """A stored plan must stay reproducible, so only ``random()`` is used."""
    work = workload(arrival=OpenArrival(100.0), keys=KeySpace(50, KeyDistribution.ZIPFIAN))
    found = [(operation.due_ns, operation.kind.value, operation.key) for operation in take(work, 4)]
    assert found == GOLDEN


GOLDEN = [
    (38020451, "put", "k0002"),
    (97402053, "get", "k0001"),
    (156550750, "delete", "k0001"),
    (228592302, "get", "k0004"),
]


@pytest.mark.long
@pytest.mark.parametrize("hash_seed", ["0", "4711"])
def test_another_process_with_another_hash_seed_makes_the_same_plan(hash_seed: str) -> None:
    script = (
        "import sys; sys.path.insert(0, '.'); "
        "from tests.plan.workloads.test_operations import plan_digest; print(plan_digest())"
    )
    found = subprocess.run(
        [sys.executable, "-c", script],
        cwd=ROOT,
        env={"PYTHONHASHSEED": hash_seed},
        capture_output=True,
        text=True,
        check=True,
    )
    assert found.stdout.strip() == plan_digest()


def plan_digest() -> str:
    """Return a digest of everything that a plan decides, in its order."""
    from replication.plan.faults import resolve, schedule
    from replication.plan.load import load_scenario
    from replication.plan.model import ClusterView
    from replication.plan.scenario import make_plan
    from replication.protocol import Family

    plan = make_plan(load_scenario("leader-crash", ['fault[1].target="random"']), seed=3)
    view = ClusterView(
        Family.LEADERLESS,
        False,
        plan.nodes,
        frozenset(plan.nodes),
        None,
        {client.name: client.home for client in plan.clients},
    )
    decided = [
        plan.to_json(),
        [repr(operation) for client in plan.clients for operation in plan.operations(client.name)],
        [repr(resolve(fault, view, plan.fault_rng(fault))) for fault in plan.faults],
        [repr(step) for step in schedule(plan, Family.LEADER)],
        list(plan.keys()),
    ]
    return hashlib.sha256(json.dumps(decided).encode()).hexdigest()


def test_sequences_have_no_gaps_and_values_are_unique() -> None:
    work = workload()
    operations = [operation for client in range(4) for operation in take(work, 300, client)]
    for client in range(4):
        mine = [operation for operation in operations if operation.client == f"c{client + 1}"]
        assert [operation.sequence for operation in mine] == list(range(1, 301))
    values = [operation.value for operation in operations if operation.kind is OperationKind.PUT]
    assert len(values) > 400
    assert len(set(values)) == len(values)
    assert {len(value or "") for value in values} == {16}


def test_values_contain_their_write_id_and_are_never_truncated() -> None:
    writes = [
        operation for operation in take(workload(value_bytes=12), 50) if operation.value is not None
    ]
    assert writes[0].value == f"c1-{writes[0].sequence}".ljust(12, ".")
    tiny = [
        operation for operation in take(workload(value_bytes=0), 50) if operation.value is not None
    ]
    assert tiny[0].value == f"c1-{tiny[0].sequence}"
    others = [
        operation for operation in take(workload(), 50) if operation.kind is not OperationKind.PUT
    ]
    assert all(operation.value is None for operation in others)


def assert_shares(found: Counter[str], expected: dict[str, float]) -> None:
    """Assert that every count is within 5 standard deviations of its expectation."""
    total = found.total()
    assert set(found) <= set(expected)
    for name, share in expected.items():
        deviation = sqrt(total * share * (1 - share))
        assert abs(found[name] - total * share) <= 5 * deviation + 1, name


def test_the_mix_is_as_configured() -> None:
    found = Counter(operation.kind.value for operation in take(workload(), 10_000))
    assert_shares(found, {kind.value: share for kind, share in MIX})


@pytest.mark.long
@pytest.mark.parametrize("theta", [0.0, 0.5, 0.99, 1.5])
def test_zipfian_keys_follow_the_formula(theta: float) -> None:
    keys = KeySpace(30, KeyDistribution.ZIPFIAN, theta)
    total = sum(1 / rank**theta for rank in range(1, 31))
    expected = {f"k{rank:04d}": 1 / rank**theta / total for rank in range(1, 31)}
    found = Counter(operation.key for operation in take(workload(keys=keys), 20_000))
    assert_shares(found, expected)


@pytest.mark.long
def test_uniform_keys_are_equally_likely() -> None:
    found = Counter(operation.key for operation in take(workload(), 20_000))
    assert_shares(found, {f"k{rank:04d}": 1 / 20 for rank in range(1, 21)})


def test_a_hotspot_gets_its_share() -> None:
    keys = KeySpace(10, KeyDistribution.HOTSPOT, hot_keys=0.2, hot_operations=0.9)
    found = Counter(operation.key for operation in take(workload(keys=keys), 10_000))
    hot = dict.fromkeys(["k0001", "k0002"], 0.45)
    assert_shares(found, hot | {f"k{rank:04d}": 0.1 / 8 for rank in range(3, 11)})
    everything = KeySpace(3, KeyDistribution.HOTSPOT, hot_keys=1.0, hot_operations=0.5)
    found = Counter(operation.key for operation in take(workload(keys=everything), 3_000))
    assert_shares(found, {f"k{rank:04d}": 1 / 3 for rank in range(1, 4)})


def dues(work: GeneratedWorkload, client: int, seconds: int) -> list[int]:
    found = [operation.due_ns for operation in work.operations(7, client, seconds * SECOND_NS)]
    assert None not in found
    return [due_ns for due_ns in found if due_ns is not None]


def test_an_open_loop_keeps_its_rate_over_all_clients() -> None:
    work = workload(clients=5, arrival=OpenArrival(400.0))
    times = sorted(due for client in range(5) for due in dues(work, client, 30))
    assert all(0 <= due < 30 * SECOND_NS for due in times)
    # 12,000 arrivals of a Poisson process: one standard deviation is 110.
    assert abs(len(times) - 12_000) < 5 * sqrt(12_000)


def test_poisson_gaps_are_exponential() -> None:
    """Their mean and their standard deviation are the same, and 37 % are longer than it."""
    times = dues(workload(clients=1, arrival=OpenArrival(200.0)), 0, 50)
    gaps = [later - sooner for sooner, later in pairwise(times)]
    mean = sum(gaps) / len(gaps)
    deviation = sqrt(sum((gap - mean) ** 2 for gap in gaps) / len(gaps))
    assert mean == pytest.approx(SECOND_NS / 200, rel=0.05)
    assert deviation == pytest.approx(mean, rel=0.05)
    assert sum(gap > mean for gap in gaps) / len(gaps) == pytest.approx(0.3679, abs=0.02)


def test_constant_spacing_is_even_over_all_clients() -> None:
    work = workload(clients=4, arrival=OpenArrival(100.0, Spacing.CONSTANT))
    times = sorted(due for client in range(4) for due in dues(work, client, 2))
    assert times == [10_000_000 * turn for turn in range(200)]


def test_a_closed_loop_never_ends_and_has_no_times() -> None:
    assert [operation.due_ns for operation in take(workload(), 1_000)] == [None] * 1_000


def updates(
    update: Update = Update.ADD,
    share: float = 0.5,
    arrival: OpenArrival | ClosedArrival = ClosedArrival(),  # noqa: B008 (frozen)
) -> GeneratedWorkload:
    mix = ((OperationKind.PUT, share), (OperationKind.GET, 1 - share))
    return GeneratedWorkload(mix, KeySpace(5), arrival, clients=3, value_bytes=9, update=update)


def test_an_update_is_a_read_and_the_write_that_builds_on_it() -> None:
    operations = list(islice(updates().operations(1, 1, SECOND_NS), 200))
    assert [operation.sequence for operation in operations] == list(range(1, 201)), "without gaps"
    writes = [operation for operation in operations if operation.update is not None]
    assert 50 < len(writes) < 80, "half of the rounds, two operations each"
    for write in writes:
        before = operations[write.sequence - 2]
        assert (before.kind, before.key) == (OperationKind.GET, write.key)
        assert (write.kind, write.due_ns) == (OperationKind.PUT, None)
        assert write.value == f"c2-{write.sequence}", "the element names the write that adds it"
    of_one_key = (Update.REPLACE, Update.COUNT, Update.ADD, Update.APPEND)
    kinds = {update: updates(update).kind for update in of_one_key}
    assert kinds == {"replace": "register", "count": "counter", "add": "set", "append": "append"}


def test_an_open_loop_schedules_the_read_and_its_write_follows() -> None:
    work = updates(share=1.0, arrival=OpenArrival(30.0, Spacing.CONSTANT))
    operations = list(work.operations(1, 0, SECOND_NS))
    assert [operation.due_ns for operation in operations[::2]] == [
        number * SECOND_NS // 10 for number in range(10)
    ]
    assert {operation.due_ns for operation in operations[1::2]} == {None}


def by_due_time(work: GeneratedWorkload, seconds: int) -> list[PlannedOperation]:
    operations = []
    for client in range(work.clients):
        operations += work.operations(1, client, seconds * SECOND_NS)
    return sorted(operations, key=lambda operation: operation.due_ns or 0)


def test_latest_without_inserts_writes_the_keys_round_robin() -> None:
    keys = KeySpace(12, KeyDistribution.LATEST)
    work = GeneratedWorkload(MIX[:2], keys, ClosedArrival(), 3, 4, with_context=True)
    written = [operation.key for operation in take(work, 50, client=1) if operation.kind.is_write]
    assert written[:5] == ["k0002", "k0005", "k0008", "k0011", "k0002"], "every third one is ours"


@pytest.mark.long
@pytest.mark.parametrize("insert_fraction", [0.0, 1.0])
@pytest.mark.parametrize("clients", [1, 80])
def test_latest_is_zipfian_by_age_for_any_number_of_clients(clients, insert_fraction) -> None:
    keys = KeySpace(5_000, KeyDistribution.LATEST)
    mix = ((OperationKind.GET, 0.95), (OperationKind.PUT, 0.05))
    work = GeneratedWorkload(mix, keys, OpenArrival(500.0), clients, 0)
    newest_last, found = list(keys.names()), Counter[str]()
    for operation in by_due_time(replace(work, insert_fraction=insert_fraction), 10):
        if operation.kind.is_write:
            newest_last.append(operation.key)
        elif operation.key == newest_last[-1]:
            found["newest"] += 1
        else:
            found["next nine" if operation.key in newest_last[-10:] else "older"] += 1
    total = sum(age**-0.99 for age in range(1, 5_001))
    ten = sum(age**-0.99 for age in range(1, 11))
    assert_shares(
        found, {"newest": 1 / total, "next nine": (ten - 1) / total, "older": 1 - ten / total}
    )


@pytest.mark.parametrize("pick", ["uniform", "scrambled-zipfian", "latest"])
def test_an_insert_writes_a_new_key_and_other_operations_use_existing_ones(pick: str) -> None:
    table = {
        "arrival": {"kind": "open", "rate": "500/s"},
        "mix": {"get": 0.5, "put": 0.2, "insert": 0.3},
        "keys": {"count": 50, "pick": pick},
    }
    plan = read_scenario({"title": "t", "question": "q", "workload": table}, "y", "y.toml").plan
    existing, found = set(plan.keys()), Counter[str]()
    for operation in by_due_time(plan.workload, 6):
        is_insert = operation.key not in existing
        assert operation.kind is OperationKind.PUT or not is_insert
        found["insert" if is_insert else operation.kind.value] += 1
        existing.add(operation.key)
    assert_shares(found, table["mix"])
    assert any("50% get, 20% put, 30% insert" in line for line in describe(plan))


@pytest.mark.parametrize(
    ("kind", "written", "meant"),
    [
        *(("register", name, "put") for name in ("set", "SET", "update", "write")),
        ("register", "read", "get"),
        ("register", "del", "delete"),
        ("register", "cas", "compare-and-set"),
        ("counter", "set", "add"),
        ("counter", "incr", "add"),
        ("set", "delete", "remove"),
    ],
)
def test_another_tools_name_for_an_operation_leads_to_ours(kind, written, meant) -> None:
    table = {"kind": kind, "arrival": {"kind": "closed"}, "mix": {written: 1}}
    with pytest.raises(ConfigError) as caught:
        read_scenario({"title": "t", "question": "q", "workload": table}, "y", "y.toml")
    assert caught.value.problems[0].endswith(f'did you mean "{meant}"?')


# From workloads/workloada to workloadf in YCSB. A read-modify-write is a get and a put.
YCSB = {
    "ycsb-a": {"get": 0.5, "put": 0.5},
    "ycsb-b": {"get": 0.95, "put": 0.05},
    "ycsb-c": {"get": 1.0},
    "ycsb-d": {"get": 0.95, "put": 0.05},
    "ycsb-f": {"get": 2 / 3, "put": 1 / 3},
}


@pytest.mark.long
@pytest.mark.parametrize("kind", YCSB)
def test_ycsb_workloads_have_their_mix_and_their_keys(kind: str) -> None:
    work: dict[str, object] = {"kind": kind, "arrival": {"kind": "closed"}, "clients": 2}
    raw = {"title": "t", "question": "q", "workload": work}
    plan = read_scenario(raw, "y", "y.toml").plan
    operations = list(islice(plan.operations("c1", Family.LEADER), 2000))
    found = Counter(operation.kind.value for operation in operations)
    for name, share in YCSB[kind].items():
        assert abs(found[name] / 2000 - share) < 0.04
    assert set(found) == set(YCSB[kind])
    assert {len(operation.value) for operation in operations if operation.value is not None} <= {
        1000
    }
    there = list(islice(plan.operations("c1", Family.LEADERLESS), 2000))
    assert contents(there) == contents(operations)
    assert plan.preload
    is_d = kind == "ycsb-d"
    assert plan.workload.keys.pick == ("latest" if is_d else "scrambled-zipfian")
    written = [operation.key for operation in operations if operation.kind.is_write]
    assert all((key in plan.workload.key_names()) != is_d for key in written), "only D inserts"
