"""Benchmark of the CPU cost of Merkle trees, per write and at startup.

    uv run python -m tests.benchmarks.merkle_upkeep

Runs the same puts (N=3, W=2, 100-byte values, batches of 64) through three cores without host,
network or disk, alternately with and without trees. It prints the medians of nine rounds and their
ratio; on a real host the relative overhead is smaller. It also compares the time to build the trees
at startup with the time to read the store's log.
"""

import statistics
import time
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

from leaderless.dynamo import DynamoCore, DynamoSettings
from leaderless.dynamo.merkle import MerkleForest
from leaderless.dynamo.replica import SPACE
from replication.protocol import Effect, Instant, Membership, Put, Request, Send
from replication.running.host.config import SYNC_OFF
from replication.running.host.store import Store
from replication.v1 import storage_pb2
from tests.support.harness.dynamo_cluster import WALL_NS, Disk

NODES = ("n1", "n2", "n3")
PUTS, BATCH, KEYS, ROUNDS = 6400, 64, 5000, 9
STORED, VALUE = 100_000, b"x" * 180


class Cores:
    """Three cores whose messages are delivered without delay."""

    def __init__(self, settings: DynamoSettings) -> None:
        self.now = Instant(0, WALL_NS)
        self.cores = {
            node: DynamoCore(Membership(node, NODES), settings, Random(node)) for node in NODES
        }
        for core in self.cores.values():
            core.start(self.now, Disk())
        for node, core in self.cores.items():
            self.carry(node, core.flush(self.now))
        self.sequence = 0

    def carry(self, node: str, effects: list[Effect]) -> None:
        """Deliver messages in rounds until none are in flight."""
        in_flight = [(node, effect) for effect in effects if isinstance(effect, Send)]
        while in_flight:
            for sender, send in in_flight:
                self.cores[send.to].receive(self.now, sender, send.message)
            in_flight = [
                (name, effect)
                for name, core in self.cores.items()
                for effect in core.flush(self.now)
                if isinstance(effect, Send)
            ]

    def puts(self) -> float:
        """Return the CPU time per put in microseconds."""
        core = self.cores["n1"]
        started = time.process_time()
        for _ in range(PUTS // BATCH):
            for _ in range(BATCH):
                self.sequence += 1
                body = storage_pb2.PutRequest(
                    key=f"user-{self.sequence % KEYS}",
                    value=b"x" * 100,
                    write_id=storage_pb2.WriteId(client_id="c", sequence=self.sequence),
                    w=2,
                )
                core.submit(self.now, self.sequence, Request(body, 10**12))
            self.carry("n1", core.flush(self.now))
        return (time.process_time() - started) * 1e6 / PUTS


def start_us(folder: Path) -> tuple[float, float]:
    """Return the microseconds per key to load the store, and to build the trees."""
    store = Store(folder / "store.log", SYNC_OFF)
    if not store.get(SPACE, b"user-0"):
        store.append([Put(SPACE, b"user-%d" % number, VALUE) for number in range(STORED)])
        store.sync()
    store.close()
    started = time.process_time()
    store = Store(folder / "store.log", SYNC_OFF)
    read = time.process_time()
    stored = {key.decode(): value for key, value in store.scan(SPACE)}
    listed = time.process_time()
    MerkleForest(DynamoSettings()).load(stored)
    built = time.process_time()
    store.close()
    return (read - started) * 1e6 / STORED, (built - listed) * 1e6 / STORED


def main() -> None:
    """Print the table."""
    kinds = {"without": DynamoSettings(anti_entropy_ns=0), "with trees": DynamoSettings()}
    samples: dict[str, list[float]] = {kind: [] for kind in kinds}
    for _ in range(ROUNDS):
        for kind, settings in kinds.items():
            samples[kind].append(Cores(settings).puts())
    medians = {kind: statistics.median(values) for kind, values in samples.items()}
    for kind, median in medians.items():
        print(f"{kind:12} {median:6.1f} us of CPU per put, three replicas together")
    extra = medians["with trees"] - medians["without"]
    print(f"overhead     {extra:6.1f} us, {extra / medians['without']:.0%}")
    with TemporaryDirectory(prefix="merkle-") as folder:
        starts = [start_us(Path(folder)) for _ in range(ROUNDS)]
    store_us, trees_us = (statistics.median(values) for values in zip(*starts, strict=True))
    print(f"startup, {STORED:,} keys: {store_us:.1f} us per key to read, {trees_us:.1f} to build")


if __name__ == "__main__":
    main()
