"""Simulated Dynamo clusters, checked against causal histories.

This uses the product's simulator, but replaces the Dynamo invariants with the oracle in
``causal_histories``. The oracle is independent of version vectors, so it finds bugs that the core
and its invariants share.
"""

from collections import Counter, defaultdict, deque
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any
from unittest.mock import patch

from leaderless.dynamo import DynamoCore, DynamoSettings
from leaderless.dynamo.ring import make_ring
from leaderless.dynamo.settings import Hints, ReadRepair
from replication.errors import OperationError
from replication.experiments.fuzz.seeds import draw_scenario
from replication.history import Outcome, Phase
from replication.plan.plan import Plan
from replication.plan.scenario import read_scenario
from replication.protocol import (
    Core,
    Effect,
    Erase,
    Family,
    NodeId,
    Persist,
    RequestBody,
    Response,
    Send,
)
from replication.running.simulation.execute import SimulationResult
from replication.running.simulation.execute import simulate as simulate_side
from replication.v1 import storage_pb2
from replication.values.versions import decode, decode_context
from tests.support.oracles.causal_histories import NOTHING_READ, CausalOracle, History, Violation

Tables = dict[str, Any]
Write = storage_pb2.PutRequest | storage_pb2.DeleteRequest

SETTINGS: Tables = {
    "partitions": [8],
    "r": [1, 2, 2, 2, 3],
    "w": [1, 2, 2, 2, 3],
    "pw": [0, 0, 0, 1],
    "quorum": ["strict", "strict", "sloppy"],
    "hints": ["durable", "durable", "buffered", "off"],
    "hint_flush": ["50ms", "500ms"],
    "hint_bytes_per_s": [0, 10_000],
    "versions": ["dvv", "dvv", "dvv", "version_vector", "lww", "hlc"],
    "read_repair": ["async", "blocking", "off"],
    "read_fanout": ["all", "digest"],
    "purge": ["never", "never", "after_repair"],
    "tombstone_grace": ["600ms"],
    "read_timeout": ["200ms"],
    "write_timeout": ["200ms"],
    "suspect_after": ["300ms", "500ms"],
    "detector": ["silence", "silence", "phi", "swim"],
    "push_pull": ["500ms"],
    "anti_entropy": ["0s", "50ms", "100ms"],
}
FUZZ_LIMITS: Tables = {
    "nodes": [3, 4, 5],
    "clients": [2, 4],
    "keys": [2, 2],
    "rate": ["80/s", "160/s"],
    "duration": ["600ms", "1500ms"],
    "faults": [3, 9],
    "fault_kinds": [
        *("kill", "kill", "wipe", "pause", "partition", "partition", "one-way"),
        *("delay", "loss", "loss", "duplicate", "slow-disk", "clock-jump"),
    ],
    "fault_length": ["20ms", "900ms"],
    "loss": 0.0,  # only during faults, since a lost read repair is not retransmitted
    "clock_offset": "500ms",
    "workload": {
        "retries": [0, 3],
        "consistency": [{}, {}, {}, {"leaderless": {"put": "any"}}],
    },
}


class OracleWatcher:
    """Passes durable writes, sent messages and client replies to the oracle.

    Its clock is a call counter, since the guarantees depend only on the order of events.
    """

    def __init__(self, settings: DynamoSettings) -> None:
        self.oracle = CausalOracle(settings)
        self._calls = 0
        self._effect_queues: dict[NodeId, deque[Persist | Send]] = defaultdict(
            deque
        )  # in effect order
        self._open_requests: dict[int, tuple[int, RequestBody]] = {}  # by id of the body
        self._history_by_context: dict[tuple[str, bytes], History] = {}  # by key and context
        self._attempts: Counter[tuple[str, str]] = Counter()
        self._refused: Counter[tuple[str, str]] = Counter()

    def clock_runs(self, node: NodeId, ppm: int) -> None:
        """Do nothing: no guarantee depends on clock rates."""

    def submitted(self, node: NodeId, body: RequestBody) -> None:
        self._calls += 1
        self._open_requests[id(body)] = (self._calls, body)
        if isinstance(body, Write):
            write = _write_name(body)
            self._attempts[body.key, write] += 1
            self.oracle.on_write_started(body.key, write, self._causal_history(body))

    def _causal_history(self, body: Write) -> History:
        return self._history_by_context[body.key, body.context] if body.context else NOTHING_READ

    def stepped(self, node: NodeId, core: Core, effects: Sequence[Effect]) -> int | None:
        queue = self._effect_queues[node]
        queue += [effect for effect in effects if isinstance(effect, Persist | Send)]
        self._release_sends(node)
        return sum(isinstance(effect, Persist) for effect in effects) or None

    def released(self, node: NodeId, core: Core, token: object) -> None:
        assert isinstance(token, int), "the token is what stepped returned"
        for _ in range(token):
            persist = self._effect_queues[node].popleft()
            assert isinstance(persist, Persist), "earlier messages have been released"
            self.oracle.on_persisted(node, persist)
            self._release_sends(node)

    def _release_sends(self, node: NodeId) -> None:
        """Release the messages that are not queued behind a disk write."""
        queue = self._effect_queues[node]
        while queue and isinstance(queue[0], Send):
            self.oracle.on_message_sent(node, queue.popleft().message)  # type: ignore[union-attr]

    def stopped(self, node: NodeId, wiped: bool) -> None:
        if wiped:
            self._effect_queues[node].clear()
            self.oracle.on_disk_wiped(node)

    def started(self, node: NodeId, core: Core) -> None:
        """Record the prefix of the unsynced writes that reached the disk before the crash."""
        assert isinstance(core, DynamoCore), "the oracle needs a DynamoCore"
        persists = [effect for effect in self._effect_queues[node] if isinstance(effect, Persist)]
        self._effect_queues[node].clear()
        while persists and not _survived_restart(core, persists[-1]):
            persists.pop()
        for persist in persists:
            self.oracle.on_persisted(node, persist)

    def replied(self, node: NodeId, body: RequestBody, result: Response | OperationError) -> None:
        self._calls += 1
        began, _ = self._open_requests.pop(id(body), (self._calls, body))
        if isinstance(result, OperationError):
            if isinstance(body, Write) and result.definite:
                self._refused[body.key, _write_name(body)] += 1
        elif isinstance(result, storage_pb2.GetResponse):
            assert isinstance(body, storage_pb2.GetRequest), "a read response answers a read"
            seen = self.oracle.on_read_returned(began, self._calls, body.key, result)
            self._history_by_context[body.key, result.context] = seen
        else:
            assert isinstance(body, Write), "clients read, put and delete"
            assert isinstance(result, storage_pb2.PutResponse | storage_pb2.DeleteResponse)
            write = _write_name(body)
            settled = body.consistency == storage_pb2.CONSISTENCY_UNSPECIFIED
            self.oracle.on_write_acknowledged(
                self._calls, body.key, write, body.context, result, uses_default_quorum=settled
            )
            # With plain version vectors, the returned context may omit the client's own write.
            covered = decode_context(body.key, result.context).covers(
                result.dot.actor, result.dot.counter
            )
            seen = self._causal_history(body) | ({write} if covered else set())
            self._history_by_context[body.key, result.context] = seen

    @property
    def retries(self) -> int:
        """The number of times that a write was sent again."""
        return self._attempts.total() - len(self._attempts)

    def check_final_state(
        self, nodes: Sequence[NodeId], keys: Sequence[str], repaired: bool
    ) -> None:
        """Check refused writes, lost writes and convergence at the end of the run."""
        for write, count in self._refused.items():
            if count == self._attempts[write]:
                self.oracle.on_write_refused(*write)
        self.oracle.check_refused_writes()
        settings = self.oracle.settings
        ring = make_ring(
            tuple(nodes),
            settings.partitions,
            settings.n,
            spread=settings.spread_regions,
            zones=settings.spread_zones,
        )
        for key in keys:
            self.oracle.check_no_lost_writes(key, ring.preference_list(key))
            if repaired:
                self.oracle.check_converged(key, ring.preference_list(key))


@dataclass
class SeedResult:
    """The result of a seed that met its guarantees."""

    simulated: SimulationResult
    watcher: OracleWatcher
    settings: DynamoSettings

    @property
    def acknowledged_count(self) -> int:
        """The number of acknowledged operations."""
        return sum(
            operation.outcome is Outcome.OK for operation in self.simulated.history.operations
        )

    @property
    def synced_key_count(self) -> int:
        """The number of keys that anti-entropy repaired."""
        counters = self.simulated.history.counters.values()
        return sum(node_counters["merkle_keys_synced"] for node_counters in counters)

    @property
    def divergent_keys(self) -> list[list[str]]:
        """The divergent keys after the faults ended, before the final reads, and after them."""
        samples = self.simulated.history.samples
        final = [
            operation
            for operation in self.simulated.history.operations
            if operation.phase is Phase.FINAL
        ]
        before = [sample for sample in samples if sample.time_ns <= final[0].invoke_ns]
        return [sample.differing for sample in (samples[0], before[-1], samples[-1])]


def simulate(
    seed: int, core: str = "dynamo", limits: Tables | None = None, **settings: list[Any]
) -> SeedResult:
    """Simulate one seed. Raises Violation, which names the seed.

    ``core`` is a backend of ``broken_dynamo``, or the correct one by default. ``limits`` and
    ``settings`` override entries of ``FUZZ_LIMITS`` and ``SETTINGS``.
    """
    tables = _random_scenario(
        seed, core, {**FUZZ_LIMITS, **(limits or {})}, {**SETTINGS, **settings}
    )
    plan = read_scenario(tables, core, f"seed {seed}").plan
    dynamo = plan.backends[Family.LEADERLESS].settings
    assert isinstance(dynamo, DynamoSettings)
    onlooker = OracleWatcher(dynamo)
    with (
        # A run ends when the versions converge. Wait longer, so that the vectors do too.
        patch("replication.running.runner.convergence.CONVERGED_SAMPLES_MIN", 12),
        # Our clients send a leaderless write once. Others may send it again, and make two dots.
        patch(
            "replication.running.client.session.allowed_resends", lambda client, _: client.retries
        ),
    ):
        simulated = simulate_side(plan, Family.LEADERLESS, watcher=onlooker)
    try:
        if simulated.history.problems:
            raise Violation("; ".join(simulated.history.problems))
        onlooker.check_final_state(plan.nodes, plan.keys(), _must_converge(plan, dynamo))
    except Violation as violation:
        raise Violation(f"seed {seed}: {violation}\n{dynamo}") from None
    return SeedResult(simulated, onlooker, dynamo)


def _random_scenario(seed: int, core: str, limits: Tables, settings: Tables) -> Tables:
    name = core.replace("_", "-")
    path = "dynamo" if core == "dynamo" else f"tests.support.faulty.broken_dynamo:{core}"
    raw = {
        "title": "Dynamo",
        "question": "Does it meet its guarantees?",
        "run": {"settle": "3s", "operation_timeout": "250ms"},
        "cluster": {"leaderless": path},
        "workload": {"mix": {"get": 0.4, "put": 0.48, "delete": 0.12}, "value_bytes": 8},
        "swarm": {**limits, "leaderless": {name: settings}},
    }
    tables = draw_scenario(raw, core, seed)
    drawn = tables["leaderless"][name]
    if drawn["read_fanout"] == "digest" and seed % 2:
        drawn["hedge_after"] = "20ms"
    if drawn["hints"] == "off":
        drawn["quorum"] = "strict"  # fallback nodes need hints
        tables["workload"].pop("consistency")
    # Wipe fewer than W disks: beyond that, durability is not guaranteed.
    wipes = [fault for fault in tables["fault"] if fault["kind"] == "wipe"]
    for fault in wipes[drawn["w"] - 1 :]:
        tables["fault"].remove(fault)
    return tables


def _must_converge(plan: Plan, settings: DynamoSettings) -> bool:
    """Return whether the replicas must converge; any one repair mechanism suffices."""
    if settings.anti_entropy_ns or settings.read_repair is not ReadRepair.OFF:
        return True
    # Only a crash loses a pending write before it has stored its hints.
    crashes = any(fault.kind in ("kill", "wipe") for fault in plan.faults)
    long_enough = settings.hint_window_ns > plan.timing.duration_ns
    return settings.hints is not Hints.OFF and long_enough and not crashes


def _write_name(body: Write) -> str:
    return f"{body.write_id.client_id}{body.write_id.sequence}"


def _survived_restart(core: DynamoCore, persist: Persist) -> bool:
    """Return whether a restarted node has the data that ``persist`` was writing."""
    node = core._node
    for write in persist.writes:
        place = {"kv": node.replica, "stand-in": node.fallback_store}.get(write.space)
        if place is None:
            continue
        if isinstance(write, Erase):
            return not place.siblings(write.start.decode()).versions
        stored, written = place.siblings(write.key.decode()), decode(write.value)
        # A tombstone may be purged at startup.
        return stored.vector.includes(written.vector) or (
            not stored.versions and written.is_deleted()
        )
    return False
