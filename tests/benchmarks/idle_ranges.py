"""Measure the cost of a thousand idle ranges, compared with one idle Raft group.

    uv run python -m tests.benchmarks.idle_ranges [--ranges 1000] [--seconds 20]

Five nodes in virtual time, without clients: CPU time of the cores and the simulation, and messages
between nodes, for each virtual second. The reference is plain Raft in the same process. "awake" is
the same without sleep: every range has heartbeats, batched into one message per pair of nodes.
"""

import argparse
from collections.abc import Sequence
from dataclasses import dataclass
from time import process_time
from typing import Any

from leader.raft import RaftSettings
from leader.raft import backend as raft
from leader.sharded import ShardedSettings
from leader.sharded import backend as sharded
from replication.plan.hardware import SimulationSettings
from replication.protocol import Backend
from replication.running.simulation.world import ClusterSpec, World

NODES = ("n1", "n2", "n3", "n4", "n5")
SECOND_NS = 1_000_000_000
SETTLED_S = 12  # until leaders are elected and idle ranges sleep
ELECTED_S = 2  # until leaders are elected


@dataclass(frozen=True)
class IdleCost:
    """The cost of one virtual second without clients."""

    cpu_ms: float
    messages: float


def measure(backend: Backend, settings: Any, settled_s: int, seconds: int) -> IdleCost:
    world = World(ClusterSpec(backend, settings, NODES), SimulationSettings(), seed=1)
    world.start()
    world.timeline.run(settled_s * SECOND_NS)
    sent, started = world.network.totals().messages, process_time()
    world.timeline.run((settled_s + seconds) * SECOND_NS)
    cpu_s, sent = process_time() - started, world.network.totals().messages - sent
    return IdleCost(cpu_s * 1000 / seconds, sent / seconds)


def main(arguments: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--ranges", type=int, default=1000)
    parser.add_argument("--seconds", type=int, default=20)
    options = parser.parse_args(arguments)
    first_keys = ",".join(f"k{number:06d}" for number in range(1, options.ranges))
    quiet = ShardedSettings(split_at=first_keys, ranges_max=options.ranges)
    awake = ShardedSettings(split_at=first_keys, ranges_max=options.ranges, sleep_after_ns=0)
    reference = measure(raft, RaftSettings(), SETTLED_S, options.seconds)
    print(f"{'idle':28}{'CPU':>12}{'of Raft':>10}{'messages':>12}{'of Raft':>10}")
    for name, cost in (
        ("Raft, one group", reference),
        (f"{options.ranges} ranges", measure(sharded, quiet, SETTLED_S, options.seconds)),
        (f"{options.ranges} ranges, awake", measure(sharded, awake, ELECTED_S, 1)),
    ):
        cpu, messages = cost.cpu_ms / reference.cpu_ms, cost.messages / reference.messages
        print(
            f"{name:28}{cost.cpu_ms:9.2f} ms{cpu:9.1f}x{cost.messages:10.0f}/s{messages:9.1f}x",
            flush=True,
        )


if __name__ == "__main__":
    main()
