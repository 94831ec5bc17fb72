"""Metrics of leaderless consensus: the fast path, waits for dependencies, and recoveries.

They come from the events of the nodes. A node reports its executed commands once per heartbeat, so
those of its last heartbeat before a crash are missing.
"""

from replication.analysis.records.service import Consensus
from replication.history import History
from replication.protocol import MILLISECOND_NS


def measure_consensus(history: History) -> Consensus | None:
    """Return the metrics from the end of the warm-up to the end of the load.

    Returns None if no node reported a command. Recoveries, and the waits for them, count until the
    end of the run.
    """
    fast = slow = reads = 0
    waits: list[tuple[int, int]] = []  # (duration in ns, number of commands)
    recovery_waits: list[tuple[int, int]] = []
    noops: dict[tuple[str, int], bool] = {}  # two nodes may both finish a recovery
    for event in history.events:
        if event.time_ns < history.measure_start_ns:
            continue
        if event.name == "instance_recovered":
            noops[event.fields["coordinator"], event.number("number")] = event.fields["noop"]
        elif event.name == "commands_executed":
            of_load = event.time_ns <= history.load_end_ns
            if of_load:
                fast, slow = fast + event.number("fast"), slow + event.number("slow")
                reads += event.number("reads")
            for wait in event.fields["waits"]:
                if of_load:
                    waits.append((wait["wait_ns"], wait["commands"]))
                if wait["for_recovery"]:
                    recovery_waits.append((wait["wait_ns"], wait["commands"]))
    commands = fast + slow + reads
    if not commands:
        return None
    return Consensus(
        commands=commands,
        fast_path_share=fast / (fast + slow) if fast + slow else None,
        waited_share=sum(count for _, count in waits) / commands,
        wait_mean_ms=sum(wait_ns * count for wait_ns, count in waits) / commands / MILLISECOND_NS,
        wait_p99_ms=_longest_wait_ns(waits, skipped=commands // 100) / MILLISECOND_NS,
        wait_max_ms=_longest_wait_ns(waits, skipped=0) / MILLISECOND_NS,
        recoveries=len(noops),
        noops=sum(noops.values()),
        recovery_dependents=sum(count for _, count in recovery_waits),
        recovery_wait_ns=max((wait_ns for wait_ns, _ in recovery_waits), default=None),
    )


def _longest_wait_ns(waits: list[tuple[int, int]], skipped: int) -> int:
    """Return the longest wait, leaving out the ``skipped`` commands that waited longest."""
    for wait_ns, count in sorted(waits, reverse=True):
        skipped -= count
        if skipped < 0:
            return wait_ns
    return 0
