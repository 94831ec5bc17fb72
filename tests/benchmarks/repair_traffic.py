"""Benchmark of Dynamo's repair: the bytes that it sends, and the longest step of a core.

    uv run python -m tests.benchmarks.repair_traffic [--keys 20000] [--nodes 3] [CASE ...]

Preloaded cores run in simulated time, without host or disk, on links with a delay of 1 ms. A case
runs until every owner has every key, and the other nodes have dropped it. Its ratio is the size of
all messages except heartbeats, divided by the size of the keys and values that the repaired node
owns. A step is one input and the flush after it, in CPU time, with Python's garbage collector off.

To measure an earlier commit, run this file by its path with the interpreter of that checkout.
"""

import argparse
import gc
import time
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from heapq import heappop, heappush
from itertools import count
from random import Random

from leaderless.dynamo import DynamoCore, DynamoSettings
from leaderless.dynamo.replica import SPACE
from leaderless.dynamo.ring import make_ring
from leaderless.dynamo.settings import Hints
from leaderless.v1 import dynamo_pb2
from replication.protocol import (
    MILLISECOND_NS,
    SECOND_NS,
    Effect,
    Instant,
    Membership,
    NodeId,
    Request,
    RequestBody,
    Send,
)
from replication.running.client.command import add_member_request, replace_member_request
from replication.v1 import storage_pb2
from replication.values.versions import Version, VersionVector, encode, siblings_from_single_write

CASES = {
    "rebuild": "a node returns with an empty disk",
    "rebuild-failover": "the same, and its first source fails midway",
    "missed": "a node lacks 1 % of its keys, and hints are off",
    "stale": "a node has an old version of every key, and hints are off",
    "hints": "a node lacks all its keys, and its peers have hints for them",
    "join": "a node joins",
    "replace": "a node replaces a dead one",
}
WALL_NS = 1_700_000_000 * SECOND_NS
ACTOR = "n1#0123456789ab"
POLL_NS = 100 * MILLISECOND_NS
# The exchanges that are under way when a repair ends count too.
TAIL_NS = 2 * SECOND_NS
TIME_MAX_NS = 3600 * SECOND_NS


@dataclass(frozen=True)
class Repair:
    """The result of one case."""

    sent_bytes: int
    data_bytes: int
    duration_s: float  # simulated
    longest_step_ms: float
    longest_step: str  # its kind of input

    @property
    def ratio(self) -> float:
        return self.sent_bytes / self.data_bytes


class Records(dict[str, dict[bytes, bytes]]):
    """The records that a node starts with, by space. Implements ``Saved``."""

    def get(self, space: str, key: bytes) -> bytes | None:  # type: ignore[override]
        return self.setdefault(space, {}).get(key)

    def scan(self, space: str) -> Iterator[tuple[bytes, bytes]]:
        return iter(self.setdefault(space, {}).items())


class Network:
    """Runs cores in simulated time, and measures their messages and steps."""

    def __init__(self, delay_ns: int = MILLISECOND_NS) -> None:
        self.cores: dict[NodeId, DynamoCore] = {}
        self.now_ns = 0
        self.sent_bytes: Counter[NodeId] = Counter()  # by sender
        self.longest_step = 0.0, ""  # in seconds, with its kind
        self._delay_ns = delay_ns
        self._in_flight: list[tuple[int, int, NodeId, Send]] = []
        self._numbers = count()

    @property
    def now(self) -> Instant:
        return Instant(self.now_ns, WALL_NS + self.now_ns)

    def start(self, name: NodeId, core: DynamoCore, records: Records) -> None:
        self.cores[name] = core
        self._send(name, core.start(self.now, records) + core.flush(self.now))

    def submit(self, name: NodeId, body: RequestBody) -> None:
        request = Request(body, self.now_ns + TIME_MAX_NS)
        submit = partial(self.cores[name].submit, self.now, next(self._numbers), request)
        self._step(name, "request", submit)

    def run(self, duration_ns: int) -> None:
        end_ns = self.now_ns + duration_ns
        while True:
            wake_ns, name = min((core.wake_at() or 0, name) for name, core in self.cores.items())
            arrival_ns = self._in_flight[0][0] if self._in_flight else end_ns
            self.now_ns = max(self.now_ns, min(wake_ns, arrival_ns, end_ns))
            if self.now_ns == end_ns:
                return
            if arrival_ns > self.now_ns:
                self._step(name, "timer", partial(self.cores[name].wake, self.now))
                continue
            _, _, sender, send = heappop(self._in_flight)
            if send.to in self.cores:
                receive = partial(self.cores[send.to].receive, self.now, sender, send.message)
                self._step(send.to, str(send.message.WhichOneof("kind")), receive)

    def run_until(self, is_done: Callable[[], bool]) -> None:
        while not is_done():
            assert self.now_ns < TIME_MAX_NS, "the repair does not end"
            self.run(POLL_NS)

    def _step(self, name: NodeId, kind: str, handle_input: Callable[[], list[Effect]]) -> None:
        started = time.thread_time()
        effects = handle_input() + self.cores[name].flush(self.now)
        self.longest_step = max(self.longest_step, (time.thread_time() - started, kind))
        self._send(name, effects)

    def _send(self, sender: NodeId, effects: list[Effect]) -> None:
        for effect in effects:
            if isinstance(effect, Send):
                if effect.message.WhichOneof("kind") != "heartbeat":
                    self.sent_bytes[sender] += effect.message.ByteSize()
                arrival_ns = self.now_ns + self._delay_ns
                heappush(self._in_flight, (arrival_ns, next(self._numbers), sender, effect))


def encoded_write(counter: int, value_bytes: int) -> bytes:
    """Return the stored form of the ``counter``-th write of a key."""
    version = Version(
        value=bytes(value_bytes),
        dot=storage_pb2.Dot(actor=ACTOR, counter=counter),
        write_id=storage_pb2.WriteId(client_id="client-1", sequence=100_000 + counter),
        timestamp_ns=WALL_NS + counter,
    )
    return encode(siblings_from_single_write(version, VersionVector({ACTOR: counter - 1})))


def start_cluster(
    case: str, keys: list[str], value_bytes: int, nodes: int, seed: int, network: Network
) -> NodeId:
    """Start the nodes in the state that ``case`` describes; return the node to be repaired."""
    members = tuple(f"n{number}" for number in range(1, nodes + 1))
    settings = DynamoSettings()
    if case in ("missed", "stale"):
        settings = replace(settings, hints=Hints.OFF)
    ring = make_ring(members, settings.partitions, settings.n)
    old, new = encoded_write(2, value_bytes), encoded_write(3, value_bytes)
    hint = dynamo_pb2.Hint(stored_wall_ns=WALL_NS).SerializeToString()
    disks = {name: Records({SPACE: {}, "hints": {}}) for name in members}
    target = members[-1]
    for number, key in enumerate(keys):
        owners = ring.preference_list(key)
        for owner in owners:
            disks[owner][SPACE][key.encode()] = new
        if target not in owners or case == "join":
            continue
        if case == "stale":
            disks[target][SPACE][key.encode()] = old
        elif case != "missed" or number % 100 == 0:
            del disks[target][SPACE][key.encode()]
        if case == "hints":
            coordinator = [owner for owner in owners if owner != target][number % 2]
            disks[coordinator]["hints"][f"{target}\0{key}".encode()] = hint
    if case == "replace":
        del disks[target]
    if case in ("join", "replace"):
        target = f"n{nodes + 1}"
        disks[target] = Records()
    for name, records in disks.items():
        core = DynamoCore(Membership(name, members), settings, Random(f"{seed}/{name}"))
        network.start(name, core, records)
    if case == "join":
        network.submit("n1", add_member_request(target))
    elif case == "replace":
        network.submit("n1", replace_member_request(members[-1], target))
    return target


def measure(
    case: str,
    key_count: int = 20_000,
    value_bytes: int = 1000,
    nodes: int = 3,
    seed: int = 1,
    delay_ns: int = MILLISECOND_NS,
) -> Repair:
    """Run one of ``CASES``, with Dynamo's default settings."""
    keys = [f"user-{number:06d}" for number in range(key_count)]
    network = Network(delay_ns)
    target = start_cluster(case, keys, value_bytes, nodes, seed, network)
    node = network.cores[target].node_state
    if case in ("join", "replace"):
        network.run_until(lambda: node.counters["ring_epoch"] == 2)
    owned = [key for key in keys if target in node.ring.preference_list(key)]
    copies = Counter(owner for key in keys for owner in node.ring.preference_list(key))
    if case == "rebuild-failover":
        network.run_until(lambda: 3 * len(node.replica) > len(owned))
        source = max(network.cores.keys() - {target}, key=lambda name: network.sent_bytes[name])
        del network.cores[source]
    missing, latest = [*owned], encoded_write(3, value_bytes)

    def is_repaired() -> bool:
        while missing and node.replica.encoded_versions(missing[-1]) == latest:
            missing.pop()
        stored = {name: len(core.node_state.replica) for name, core in network.cores.items()}
        return not missing and all(stored[name] == copies[name] for name in stored)

    network.run_until(is_repaired)
    duration_s = network.now_ns / SECOND_NS
    while True:
        before = network.sent_bytes.total()
        network.run(TAIL_NS)
        # Idle nodes exchange only their Merkle roots.
        if network.sent_bytes.total() - before < 2000 * nodes:
            break
    step_s, step = network.longest_step
    data_bytes = sum(len(key) + value_bytes for key in owned)
    return Repair(network.sent_bytes.total(), data_bytes, duration_s, step_s * 1000, step)


def repair_ratios(key_count: int = 20_000, value_bytes: int = 1000) -> dict[str, float]:
    """Return the bytes sent per byte of data, for the cases ``rebuild`` and ``missed``."""
    return {case: measure(case, key_count, value_bytes).ratio for case in ("rebuild", "missed")}


def main() -> None:
    """Print one line for each case."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("cases", nargs="*", metavar="CASE", help=", ".join(CASES))
    parser.add_argument("--keys", type=int, default=20_000)
    parser.add_argument("--value-bytes", type=int, default=1000)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    if unknown := set(options.cases) - CASES.keys():
        parser.error(f"unknown case {min(unknown)!r}, expected one of {', '.join(CASES)}")
    gc.disable()
    print(f"{'case':16} {'sent/data':>9} {'duration':>10} {'longest step':>13}")
    for case in options.cases or CASES:
        repair = measure(case, options.keys, options.value_bytes, options.nodes, options.seed)
        print(
            f"{case:16} {repair.ratio:9.3f} {repair.duration_s:8.1f} s "
            f"{repair.longest_step_ms:10.1f} ms ({repair.longest_step})",
            flush=True,
        )
        gc.collect()


if __name__ == "__main__":
    main()
