"""One node's catch-up over limited links, and the time and bytes that it needs at least.

One of three nodes misses some data, and returns while a client writes new keys at a steady rate. It
has caught up when it has every key but those of the last round trip and ``LAG_S``.

The limit of the time is the missing bytes divided by the spare capacity of one link, plus
``ROUND_TRIPS``, ``RECONNECT_S`` and the protocol's timers. The limit of the bytes is the size of
the missing values. All messages to the node count, less one copy of each new value.

With loss, a value is sent until both it and its acknowledgement arrive. The limits allow for these
copies, and for the round trips that find the losses.
"""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from itertools import count
from pathlib import Path
from random import Random

from replication.errors import OperationError
from replication.plan.model import LinkRule
from replication.plan.plan import Plan
from replication.plan.scenario import read_scenario
from replication.protocol import SECOND_NS, Family, StorageResponse
from replication.running.client.attempts import Attempt
from replication.running.client.command import replace_member_request
from replication.running.simulation.cluster import VirtualCluster
from replication.running.simulation.execute import make_world
from replication.running.simulation.loop import VirtualLoop
from replication.system import System
from replication.v1 import storage_pb2

TIME_RATIO_MAX = 2.0
BYTES_RATIO_MAX = 1.3
# The data may be only a few large values, and a timeout resends several of them.
LOSSY_BYTES_RATIO_MAX = 2.5
# A small backlog may be sent twice, and the messages of reads can be as large as it is.
SMALL_BYTES_RATIO_MAX = 5
# To make contact, to find what is missing, to send it, and to commit it.
ROUND_TRIPS = 4
# Further ones with 10 % loss, and in proportion with less.
LOSS_ROUND_TRIPS = 4
RECONNECT_S = 0.1
LAG_S = 0.2
GIVE_UP_RATIO = 3  # of the time or the bytes
# Longer than any protocol takes to suspect a node.
SUSPICION_S = 1.0
CONCURRENT_WRITES = 16


@dataclass(frozen=True)
class Mechanism:
    """A way to catch up, with the absences and the settings that lead to it."""

    backend: str
    absences: tuple[str, ...]
    settings: Mapping[str, object] = field(default_factory=dict)
    timers_s: float = 0.05  # a heartbeat

    @property
    def family(self) -> Family:
        return Family.LEADERLESS if self.backend in ("dynamo", "epaxos") else Family.LEADER


_KEPT = ("crash", "partition")
_ANY = (*_KEPT, "wipe")
_LONG_LOG = {"snapshot_bytes": 10**9}
_SHORT_LOG = {"snapshot_bytes": 100_000, "snapshot_trailing_entries": 0}
_ONE_RANGE = {"split_rate": 0, "balance": "0s"}
# Dynamo's own rate limits are raised, so that the link is the limit.
_UNTHROTTLED = {f"{name}_bytes_per_s": 10**8 for name in ("hint", "anti_entropy", "transfer")}
MECHANISMS = {
    "raft-log": Mechanism("raft", _ANY, _LONG_LOG),
    "raft-snapshot": Mechanism("raft", (*_ANY, "replace"), _SHORT_LOG),
    "sharded-log": Mechanism("sharded", _ANY, _LONG_LOG | _ONE_RANGE),
    "sharded-snapshot": Mechanism("sharded", _ANY, _SHORT_LOG | _ONE_RANGE),
    "primary_backup-log": Mechanism("primary_backup", _KEPT),
    "primary_backup-snapshot": Mechanism("primary_backup", _ANY, {"log_records_max": 20}),
    "multi_leader-certified": Mechanism("multi_leader", _ANY, {"mode": "certified"}),
    # A heartbeat and relay_after.
    "multi_leader-log": Mechanism("multi_leader", _KEPT, {}, 0.55),
    "multi_leader-snapshot": Mechanism("multi_leader", _ANY, {"log_entries_max": 20}, 0.55),
    # A heartbeat, and the interval at which hints are checked.
    "dynamo-hints": Mechanism("dynamo", _KEPT, _UNTHROTTLED, 0.3),
    # A heartbeat, anti_entropy, and the wait before a difference is confirmed.
    "dynamo-merkle": Mechanism("dynamo", _ANY, _UNTHROTTLED | {"hints": "off"}, 2.3),
    "dynamo-streaming": Mechanism("dynamo", ("replace",), _UNTHROTTLED, 0.1),
    "epaxos-log": Mechanism("epaxos", _KEPT, {"log_bytes_max": 10**9}),
    "epaxos-snapshot": Mechanism(
        "epaxos", _ANY, {"log_instances_max": 5, "checkpoint_commands": 20}
    ),
}


@dataclass(frozen=True)
class Case:
    mechanism: str
    absence: str
    bytes_per_s: int
    round_trip_ms: int
    data_bytes: int
    value_bytes: int
    load: float  # the fraction of a link that new values take
    seed: int = 1
    jitter_ms: int = 0
    loss: float = 0
    writes_everywhere: bool = False  # to the nodes in turn, instead of one
    give_up_s: float | None = None  # instead of ``GIVE_UP_RATIO``
    reads_per_s: int = 0

    @property
    def copies(self) -> float:
        """How often a message is sent on average."""
        return 1 / (1 - self.loss) ** 2

    def limit_s(self, missing_bytes: int) -> float:
        spare_bytes_per_s = self.bytes_per_s * (1 - self.load * self.copies)
        transfer_s = missing_bytes * self.copies / spare_bytes_per_s
        repeats = self.loss / 0.1
        round_trips = ROUND_TRIPS + LOSS_ROUND_TRIPS * repeats
        timers_s = RECONNECT_S + MECHANISMS[self.mechanism].timers_s * (1 + repeats)
        return transfer_s + round_trips * self.round_trip_ms / 1000 + timers_s


def draw_case(mechanism: str, seed: int) -> Case:
    """Draw links of 128 KB/s to 10 MB/s and 1 to 200 ms, and data that takes them 1 to 6 s."""
    rng = Random(f"{mechanism} {seed}")
    bytes_per_s = round(128_000 * (10_000 / 128) ** rng.random())
    data_bytes = min(12_000_000, round(bytes_per_s * rng.uniform(1, 6)))
    return Case(
        mechanism,
        rng.choice(MECHANISMS[mechanism].absences),
        bytes_per_s,
        rng.choice([1, rng.randint(2, 199), 200]),
        data_bytes,
        value_bytes=max(4000, data_bytes // rng.randint(100, 200)),
        load=rng.choice([0, 0.1, 0.25, 0.5]),
        seed=seed,
    )


def draw_lossy_case(mechanism: str, seed: int) -> Case:
    """Draw a case with up to 10 % loss and 20 ms of jitter, whose values are up to 100 KB.

    A value takes the link at most 200 ms, because a longer silence is a failure to the protocols.
    """
    case = draw_case(mechanism, seed)
    rng = Random(f"lossy {mechanism} {seed}")
    jitter_ms, loss = rng.choice([(20, 0), (0, 0.02), (20, 0.1), (0, 0.1), (20, 0.02)])
    largest_bytes = min(100_000, case.bytes_per_s // 5)
    value_bytes = rng.choice([case.value_bytes, largest_bytes])
    return replace(case, jitter_ms=jitter_ms, loss=loss, value_bytes=value_bytes)


def draw_small_case(mechanism: str, seed: int) -> Case:
    """Draw a backlog of 4 to 64 KB behind a distant link, and up to 300 reads per second."""
    rng = Random(f"small {mechanism} {seed}")
    return replace(
        draw_case(mechanism, seed),
        bytes_per_s=rng.choice([128_000, 1_000_000]),
        round_trip_ms=rng.randint(50, 200),
        data_bytes=rng.choice([4_000, 12_000, 64_000]),
        value_bytes=1000,
        load=rng.choice([0, 0.01]),
        reads_per_s=rng.choice([100, 300]),
        give_up_s=10,
    )


@dataclass(frozen=True)
class Outcome:
    has_caught_up: bool  # if false, the figures are lower bounds
    seconds: float
    time_ratio: float
    bytes_ratio: float

    @property
    def is_fast(self) -> bool:
        return self.has_caught_up and self.time_ratio <= TIME_RATIO_MAX

    @property
    def is_within_limits(self) -> bool:
        return self.is_fast and self.bytes_ratio <= BYTES_RATIO_MAX

    @property
    def is_within_lossy_limits(self) -> bool:
        return self.is_fast and self.bytes_ratio <= LOSSY_BYTES_RATIO_MAX


def simulate_case(case: Case, *, invariants: bool = False) -> Outcome:
    def fail(error: Exception) -> None:
        raise error

    world = make_world(_plan(case), MECHANISMS[case.mechanism].family, invariants=invariants)
    return VirtualLoop(world.timeline).run(_run(case, VirtualCluster(world)), fail, world.end)


async def run_case_on_processes(case: Case, folder: Path) -> Outcome:
    # Only Linux can import it.
    from replication.running.cluster.processes import PlannedProcessSystem

    family = MECHANISMS[case.mechanism].family
    return await _run(case, PlannedProcessSystem(_plan(case), family, folder))


def _plan(case: Case) -> Plan:
    mechanism = MECHANISMS[case.mechanism]
    side = mechanism.family.value
    tables = {
        "title": "Catch-up",
        "question": "Does a node catch up as fast as its link allows?",
        "run": {"side": side, "seed": case.seed},
        "workload": {"arrival": {"kind": "closed"}},  # required, but not run
        "cluster": {"nodes": 3, "spares": int(case.absence == "replace"), side: mechanism.backend},
    }
    if mechanism.settings:
        tables[side] = {mechanism.backend: dict(mechanism.settings)}
    return read_scenario(tables, "catch-up", "catch-up.toml").plan


class _Writer:
    """Writes new keys to ``nodes``, each until it is acknowledged."""

    def __init__(self, system: System, case: Case) -> None:
        self._clock = system.clock
        self._connection = system.connect("c1", self)
        self._value = bytes(case.value_bytes)
        self._writes_everywhere = case.writes_everywhere
        self.nodes = ["n1", "n2", "n3"]
        self._node = "n1"  # it acknowledged the last write
        self.started = 0
        self.acknowledged_ns: dict[str, int] = {}

    def _write(self) -> None:
        self.started += 1
        key = f"k{self.started}"
        write_id = storage_pb2.WriteId(client_id=key, sequence=1)
        request = storage_pb2.PutRequest(key=key, value=self._value, write_id=write_id)
        if self._writes_everywhere:
            self._node = self.nodes[self.started % len(self.nodes)]
        self._submit(self._node if self._node in self.nodes else "n1", request)

    def _submit(self, node: str, request: storage_pb2.PutRequest) -> None:
        attempt = Attempt(node, request, SECOND_NS, self._clock.now_ns() + SECOND_NS)
        is_sent = self._connection.submit(attempt)
        assert is_sent, f"{node} is not connected"

    def on_result(self, attempt: Attempt, result: StorageResponse | OperationError) -> None:
        now_ns = self._clock.now_ns()
        if isinstance(result, OperationError):
            node = self.nodes[(self.nodes.index(attempt.node) + 1) % len(self.nodes)]
            self._clock.at(now_ns + SECOND_NS // 10, lambda: self._submit(node, attempt.request))
        else:
            self._node = attempt.node
            self.acknowledged_ns[attempt.request.key] = now_ns

    async def write_keys(self, keys: int) -> None:
        total = self.started + keys
        async with asyncio.timeout(120):
            while len(self.acknowledged_ns) < total:
                while self.started < min(total, len(self.acknowledged_ns) + CONCURRENT_WRITES):
                    self._write()
                await asyncio.sleep(0.02)

    async def write_steadily(self, bytes_per_s: float) -> None:
        if not bytes_per_s:
            return
        interval_ns = round(len(self._value) * SECOND_NS / bytes_per_s)
        for at_ns in count(self._clock.now_ns(), interval_ns):
            await self._clock.sleep_until(at_ns)
            self._write()


class _Reader:
    """Reads a missing key from the leader, or else from n1. The answers carry no value."""

    def __init__(self, system: System) -> None:
        self._system = system
        self._connection = system.connect("c2", self)

    def on_result(self, attempt: Attempt, result: StorageResponse | OperationError) -> None:
        pass

    async def read_steadily(self, reads_per_s: int) -> None:
        clock, request = self._system.clock, storage_pb2.GetRequest(key="missing")
        node = (await self._system.statuses(["n1"]))["n1"].leader or "n1"
        for at_ns in count(clock.now_ns(), SECOND_NS // reads_per_s):
            await clock.sleep_until(at_ns)
            self._connection.submit(Attempt(node, request, SECOND_NS, at_ns + SECOND_NS))


async def _run(case: Case, system: System) -> Outcome:
    try:
        await system.start()
        writer = _Writer(system, case)
        await _miss_data(case, system, writer)
        return await _measure_return(case, system, writer)
    finally:
        await system.stop()


def _rules(node: str, **effects: float) -> list[LinkRule]:
    links = [link for peer in ("n1", "n2") for link in ((node, peer), (peer, node))]
    return [LinkRule(*link, **effects) for link in links]


async def _miss_data(case: Case, system: System, writer: _Writer) -> None:
    keys = case.data_bytes // case.value_bytes
    await writer.write_keys(1 if case.absence in _KEPT else keys)
    await asyncio.sleep(LAG_S)
    writer.nodes.remove("n3")
    if case.absence == "partition":
        await system.set_links(_rules("n3", loss=1))
    else:
        await system.kill("n3")
    if case.absence == "wipe":
        await system.wipe("n3")
    await asyncio.sleep(SUSPICION_S)
    if case.absence in _KEPT:
        await writer.write_keys(keys)
        await asyncio.sleep(SUSPICION_S)


async def _measure_return(case: Case, system: System, writer: _Writer) -> Outcome:
    node = "n4" if case.absence == "replace" else "n3"
    missing_bytes = case.data_bytes // case.value_bytes * case.value_bytes
    limit_s = case.limit_s(missing_bytes)
    lag_s = LAG_S + case.round_trip_ms / 1000

    async def read_counters() -> tuple[int, int]:
        """Return the time, and the bytes sent to the node beyond those for each value."""
        links = await _link_bytes(system)
        sent = sum(size for (_, receiver), size in links.items() if receiver == node)
        return system.clock.now_ns(), round(sent / case.copies) - writer.started * case.value_bytes

    start_ns, bytes_before = await read_counters()
    delay_ns = case.round_trip_ms * 500_000
    faults = {"delay_ns": delay_ns, "jitter_ns": case.jitter_ms * 1_000_000, "loss": case.loss}
    await system.set_links(_rules(node, bytes_per_s=case.bytes_per_s, **faults))
    if case.absence != "partition":
        await system.start_node(node)
    # A real node may receive data before it is seen to be up, so its start counts too.
    if system.simulated:
        start_ns, bytes_before = await read_counters()
    tasks = [asyncio.create_task(writer.write_steadily(case.load * case.bytes_per_s))]
    if case.reads_per_s:
        tasks.append(asyncio.create_task(_Reader(system).read_steadily(case.reads_per_s)))
    if case.absence == "replace":
        request = replace_member_request("n3", node)
        leader = (await system.statuses(["n1"]))["n1"].leader or "n1"
        timeout_s = case.give_up_s or GIVE_UP_RATIO * limit_s
        tasks.append(asyncio.create_task(system.command(leader, request, timeout_s)))
    try:
        while True:
            await asyncio.sleep(limit_s / 100)
            has_caught_up = await _has_keys(system, node, writer, lag_s)
            now_ns, bytes_now = await read_counters()
            seconds = (now_ns - start_ns) / SECOND_NS
            worst_ratio = max(seconds / limit_s, (bytes_now - bytes_before) / missing_bytes)
            gives_up = seconds > case.give_up_s if case.give_up_s else worst_ratio > GIVE_UP_RATIO
            if has_caught_up or gives_up:
                break
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
    await asyncio.sleep(lag_s)
    _, bytes_after = await read_counters()
    bytes_ratio = (bytes_after - bytes_before) / missing_bytes
    return Outcome(has_caught_up, seconds, seconds / limit_s, bytes_ratio)


async def _link_bytes(system: System) -> dict[tuple[str, str], int]:
    if isinstance(system, VirtualCluster):
        return system.world.network.link_bytes()
    await system.statuses(["n1", "n2"])  # this collects their counters
    return system.observations().link_bytes


async def _has_keys(system: System, node: str, writer: _Writer, lag_s: float) -> bool:
    until_ns = system.clock.now_ns() - lag_s * SECOND_NS
    keys = {key for key, at_ns in writer.acknowledged_ns.items() if at_ns <= until_ns}
    status = (await system.statuses([node])).get(node)
    if status is None or status.keys < len(keys):
        return False
    return keys <= {contents.key for contents in await system.contents(node)}
