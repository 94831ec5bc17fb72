"""A run has the regions, leader, load and keys that its scenario names.

Each case is drawn at random. What it should give is computed here, from the drawn values alone, and
compared with the history.
"""

from collections import Counter
from dataclasses import dataclass
from math import sqrt
from random import Random
from typing import Any

import pytest

from replication.history import History, Operation, OperationKind, Outcome, Phase
from replication.plan.scenario import read_scenario
from replication.protocol import MILLISECOND_NS, Family
from replication.running.simulation.execute import simulate
from tests.support.levels import sample_sizes

REGIONS = ("north", "south", "east", "west")
LEADER_SYSTEMS = ("raft", "primary_backup", "like:etcd")
DISTRIBUTIONS = ("uniform", "zipfian", "hotspot", "latest")
OPERATIONS = 150  # in one second
REPLICAS = 3  # Dynamo's default N
SIGMAS = 4  # the tolerance of a random count, in standard deviations


@dataclass(frozen=True)
class Case:
    seed: int
    regions: list[str]
    nodes: int
    round_trip_ms: int
    system: str
    leader: str  # a node or a region
    mix: dict[str, float]
    keys: int
    distribution: str

    def region_of(self, node: str) -> str:
        return self.regions[(int(node[1:]) - 1) % len(self.regions)]

    def scenario(self) -> dict[str, Any]:
        trips = {}
        for index, region in enumerate(self.regions[:-1]):
            trips[region] = dict.fromkeys(self.regions[index + 1 :], f"{self.round_trip_ms}ms")
        cluster = {"nodes": self.nodes, "regions": self.regions, "round_trips": trips}
        return {
            "title": "As written",
            "question": "Does the run have what the scenario names?",
            "run": {"seed": self.seed, "duration": "1s", "warmup": "0s"},
            "cluster": {**cluster, "leader": self.system},
            "leader": {self.system: {"priority": self.leader}},
            "workload": {
                "arrival": {"kind": "open", "rate": f"{OPERATIONS}/s", "spacing": "constant"},
                "mix": self.mix,
                "keys": {"count": self.keys, "pick": self.distribution},
            },
        }


def draw_case(seed: int) -> Case:
    """Draw a case. Consecutive seeds take the systems and distributions in turn."""
    rng = Random(seed)
    regions = rng.sample(REGIONS, rng.randint(2, 4))
    nodes = rng.randint(max(REPLICAS, len(regions)), 7)
    reads, deletes = rng.choice((0.1, 0.4, 0.7)), rng.choice((0.0, 0.2))
    inserts = rng.choice((0.0, 0.1))
    mix = {"get": reads, "delete": deletes, "insert": inserts}
    mix["put"] = round(1 - sum(mix.values()), 1)
    return Case(
        seed=seed,
        regions=regions,
        nodes=nodes,
        round_trip_ms=rng.choice((10, 60, 150)),
        system=LEADER_SYSTEMS[seed % len(LEADER_SYSTEMS)],
        leader=rng.choice((rng.choice(regions), f"n{rng.randint(1, nodes)}")),
        mix={kind: fraction for kind, fraction in mix.items() if fraction},
        keys=rng.choice((30, 100)),
        distribution=DISTRIBUTIONS[seed % len(DISTRIBUTIONS)],
    )


def load(history: History) -> list[Operation]:
    return [operation for operation in history.operations if operation.phase is Phase.LOAD]


def key_number(operation: Operation) -> int:
    return int(operation.key[1:])


def is_likely(count: int, total: int, probability: float) -> bool:
    deviation = sqrt(total * probability * (1 - probability))
    return abs(count - total * probability) <= SIGMAS * deviation


def check_leader(case: Case, history: History) -> None:
    writes = [operation for operation in load(history) if operation.kind is not OperationKind.GET]
    assert {write.outcome for write in writes} == {Outcome.OK}
    (leader,) = {write.node for write in writes}
    assert leader is not None
    assert case.leader in (leader, case.region_of(leader))
    for write in writes:
        assert write.complete_ns is not None
        if history.regions[write.client] != case.region_of(leader):
            assert write.complete_ns - write.invoke_ns >= case.round_trip_ms * MILLISECOND_NS


def check_replicas(case: Case, history: History) -> None:
    owners: dict[str, list[str]] = {}
    for replica in history.contents:
        if replica.owner:
            owners.setdefault(replica.key, []).append(replica.node)
    written = {op.key for op in load(history) if op.kind is OperationKind.PUT}
    deleted = {op.key for op in load(history) if op.kind is OperationKind.DELETE}
    assert written - deleted <= owners.keys()
    for key in written - deleted:
        assert len(owners[key]) == REPLICAS
        assert len(set(map(case.region_of, owners[key]))) == min(REPLICAS, len(case.regions))


def check_regional_load(case: Case, history: History) -> None:
    sent = Counter(history.regions[operation.client] for operation in load(history))
    nodes = Counter(case.region_of(f"n{number + 1}") for number in range(case.nodes))
    assert sent.total() == pytest.approx(OPERATIONS, abs=1)
    for region, count in nodes.items():
        # The nodes take turns, so each is at most one operation ahead.
        assert sent[region] == pytest.approx(OPERATIONS * count / case.nodes, abs=count)


def check_mix_and_keys(case: Case, history: History) -> None:
    kinds: Counter[str] = Counter()
    ranks = []  # from 1, of the operations that choose their key at random
    by_age = list(range(case.keys, 0, -1))  # the existing keys, newest first
    for operation in sorted(load(history), key=lambda operation: operation.intended_ns):
        number = key_number(operation)
        if number not in by_age:
            assert operation.kind is OperationKind.PUT
            kinds["insert"] += 1
            by_age.insert(0, number)
            continue
        kinds[operation.kind.value] += 1
        if case.distribution != "latest":
            ranks.append(number)
        elif "insert" in case.mix or operation.kind is OperationKind.GET:
            ranks.append(by_age.index(number) + 1)
        else:
            by_age.insert(0, number)
    for kind in case.mix.keys() | kinds.keys():
        assert is_likely(kinds[kind], kinds.total(), case.mix.get(kind, 0)), kind
    popular = case.keys // 5
    weights = [rank**-0.99 for rank in range(1, case.keys + 1)]
    skewed = sum(weights[:popular]) / sum(weights)
    probability = {"uniform": 0.2, "hotspot": 0.8}.get(case.distribution, skewed)
    assert is_likely(sum(rank <= popular for rank in ranks), len(ranks), probability)


@pytest.mark.long
@sample_sizes(4, 48)
def test_a_run_has_the_regions_leader_load_and_keys_of_its_scenario(size: int) -> None:
    for seed in range(size):
        case = draw_case(seed)
        print(case)  # shown if a check fails
        plan = read_scenario(case.scenario(), "as-written", "test").plan
        leader = simulate(plan, Family.LEADER, load_only=True).history
        leaderless = simulate(plan, Family.LEADERLESS).history
        check_leader(case, leader)
        check_replicas(case, leaderless)
        for history in (leader, leaderless):
            assert not history.problems
            check_regional_load(case, history)
            check_mix_and_keys(case, history)
