"""How many seeds of ``fuzz storm`` reach each code path for large or lost data.

    uv run python -m tests.benchmarks.fuzzer_paths [--seeds 300] [--system raft] [--no-baseline]

A probe is a statement that is inserted before a line of a protocol, in this process only. It
changes no run. The baseline has the same seeds without knobs and without the disk loss phase.
The exit code is 1 if a seed fails, or if no seed reaches some path.
"""

import argparse
import inspect
import sys
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pkgutil import resolve_name
from textwrap import dedent
from typing import Any, NamedTuple
from unittest.mock import patch

from replication.backends.registry import load_backend
from replication.experiments.fuzz.seeds import find_failure, simulate_seed
from replication.plan.load import load_scenario

BASELINE = ("swarm.knob_fraction=0", 'swarm.disk_loss.raft=["off"]')


class Probe(NamedTuple):
    """A path is reached if ``condition`` holds before the first line that begins with ``line``."""

    path: str
    function: str  # within the protocol's package
    line: str
    condition: str = "True"


PACKAGES = {"raft": "leader.raft", "dynamo": "leaderless.dynamo"}
PROBES = {
    "raft": [
        Probe(
            "a stale snapshot is released", "snapshots:Snapshots.release_stale", "self.complete = "
        ),
        Probe(
            "a follower awaits a new snapshot",
            "compaction:Compaction._begin_snapshot",
            "index = ",
            "replica.snapshots.is_awaited",
        ),
        Probe(
            "an urgent snapshot writes more chunks in a step",
            "compaction:Compaction.run_due_step",
            "replica.effects.append(",
            "_ > 0",
        ),
        Probe(
            "a snapshot follows many deletes",
            "compaction:Compaction._begin_snapshot",
            "index = ",
            "replica.has_state_shrunk",
        ),
        Probe(
            "a follower has lost entries",
            "progress:Progress.on_entries_lost",
            "self.match_index = 0",
        ),
    ],
    "dynamo": [
        Probe(
            "anti-entropy repairs in bulk",
            "anti_entropy:AntiEntropy._descend",
            "if is_bulk:",
            "is_bulk",
        ),
        Probe(
            "a second source of repairs is declined",
            "anti_entropy:AntiEntropy.receive",
            "if source not in ",
            "source not in (None, sender)",
        ),
        Probe("a repair message is full", "repair_queue:_Backlog.take_message", "message.full = "),
        Probe(
            "suspect keys are rechecked in batches",
            "anti_entropy:AntiEntropy._record_suspect_keys",
            "batches.append(",
        ),
        Probe(
            "a partition needs further chunks",
            "transfers:PartitionTransfers.build_chunk",
            "return chunk",
        ),
        Probe(
            "a transfer skips the keys that are known",
            "transfers:PartitionTransfers.build_chunk",
            "if record is None:",
        ),
        Probe(
            "the list of known keys is cut short",
            "transfers:PartitionTransfers.build_chunk",
            "chunk.last = ",
        ),
        Probe(
            "a new key is not cached",
            "replica:ReplicaStore.merge",
            "self.changed[key] = ",
            "key not in self._decoded",
        ),
        Probe(
            "decoded keys are evicted", "replica:ReplicaStore._evict_decoded", "del self._decoded"
        ),
        Probe(
            "the buffer of the Merkle trees is full",
            "merkle:MerkleForest.update",
            "self._apply_buffered()",
        ),
        Probe("cleanup leaves keys for a later step", "cleanup:UnownedKeyCleanup.wake", "break"),
        Probe(
            "buffered hints are written in steps",
            "hints:HintedHandoff._flush_buffered_hints",
            "self.schedule_check(",
        ),
    ],
}


@contextmanager
def probing(system: str) -> Iterator[set[str]]:
    """Insert the probes of ``system``, and yield the set to which they add their paths."""
    reached: set[str] = set()
    sources: dict[Any, list[str]] = {}
    for probe in PROBES[system]:
        function = resolve_name(f"{PACKAGES[system]}.{probe.function}")
        lines = sources.setdefault(function, dedent(inspect.getsource(function)).splitlines())
        matching = [line for line in lines if line.lstrip().startswith(probe.line)]
        assert matching, f"{probe.function} has no line that begins with {probe.line!r}"
        indent = matching[0].removesuffix(matching[0].lstrip())
        statement = f"{indent}if {probe.condition}: _reached.add({probe.path!r})"
        lines.insert(lines.index(matching[0]), statement)
    with ExitStack() as stack:
        for function, lines in sources.items():
            module, defined = sys.modules[function.__module__], {}
            exec("\n".join(lines), vars(module), defined)
            stack.enter_context(patch.object(module, "_reached", reached, create=True))
            stack.callback(setattr, function, "__code__", function.__code__)
            function.__code__ = defined[function.__name__].__code__
        yield reached


def count_paths(
    system: str, seeds: Iterable[int], overrides: Sequence[str] = ()
) -> tuple[Counter[str], list[str]]:
    """Return the number of seeds that reach each path, and a line for each seed that fails."""
    family = load_backend(system).family
    raw = load_scenario("storm", [f"cluster.{family}={system}", *overrides]).plan.scenario
    counts: Counter[str] = Counter()
    failures = []
    with probing(system) as reached:
        for seed in seeds:
            if failure := find_failure(simulate_seed(raw, "storm", seed, family)):
                failures.append(f"seed {seed} of {system} failed: {failure.text}")
            counts.update(reached)
            reached.clear()
    return counts, failures


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seeds", type=int, default=300)
    parser.add_argument("--first-seed", type=int, default=1)
    parser.add_argument("--system", choices=PROBES)
    parser.add_argument("--no-baseline", action="store_true")
    arguments = parser.parse_args()
    seeds = range(arguments.first_seed, arguments.first_seed + arguments.seeds)
    problems = []
    for system in [arguments.system] if arguments.system else PROBES:
        columns = {"seeds": count_paths(system, seeds)}
        if not arguments.no_baseline:
            columns["baseline"] = count_paths(system, seeds, BASELINE)
        print(f"{f'{system}, {len(seeds)} seeds':52}", *(f"{name:>9}" for name in columns))
        for probe in PROBES[system]:
            row = [counts[probe.path] for counts, _ in columns.values()]
            print(f"  {probe.path:50}", *(f"{count:9}" for count in row), flush=True)
            if not row[0]:
                problems.append(f"not reached: {probe.path}")
        for _, failures in columns.values():
            problems += failures
    print("\n".join(problems) or "Every path was reached, and no seed failed.")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
