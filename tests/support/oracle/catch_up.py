"""The true catch-up of the only node that was down, or of its replacement.

The time and the missing data come from the nodes' memory, and the bytes from the messages on the
node's links. Those are searched for the clients' values, so no message format is known here.
"""

from functools import partial
from unittest.mock import patch

from replication.plan.plan import Plan
from replication.protocol import Family
from replication.running.simulation import execute
from tests.support.oracle.replicas import stored_ns
from tests.support.oracle.run import Run, end_ns, latency_ns, observe
from tests.support.oracle.truth import MS, TIME_TOLERANCE_NS, Truth, Truths, duration, percentile

PREFIX_BYTES = 16  # of a value, which identify it


class Traffic:
    """Records the messages between nodes, with their receivers and arrival times."""

    def __init__(self) -> None:
        self.arrivals: list[tuple[str, int, bytes]] = []

    def on_peer_messages(self, sender, receiver, messages, at_ns):
        if at_ns is not None:
            self.arrivals += ((receiver, at_ns, each.SerializeToString()) for each in messages)

    def on_client_request(self, *_):
        pass

    on_client_response = on_client_request

    def received(self, node: str, start_ns: float, until_ns: float) -> list[bytes]:
        return [data for to, at, data in self.arrivals if to == node and start_ns <= at <= until_ns]


def observe_with_traffic(plan: Plan, family: Family) -> tuple[Run, Traffic]:
    traffic = Traffic()
    with patch.object(execute, "simulate", partial(execute.simulate, traffic=traffic)):
        return observe(plan, family), traffic


def node_start(run: Run) -> tuple[str, float]:
    """Return the node that has to catch up, and when its process started."""
    [outage] = (fault for fault in run.history.faults if fault.kind != "bandwidth")
    node = run.history.nodes[-1] if outage.kind == "replace" else outage.nodes[0]
    roles = run.nodes[node].role
    return node, roles.first(outage.injected_ns + MS, lambda role: role.name != "down")


def repair_times_ns(run: Run) -> dict[str, float]:
    """Return when the node got each key of which it lacked a write at its start."""
    node, start_ns = node_start(run)
    last_writes = {write.key: write for write in run.acknowledged if write.invoke_ns <= start_ns}
    times_ns = {key: stored_ns(run, node, write, start_ns) for key, write in last_writes.items()}
    return {key: at_ns for key, at_ns in times_ns.items() if at_ns > start_ns}


def catch_up_truths(run: Run, traffic: Traffic) -> Truths:
    """Return the truths of a complete catch-up under puts, if every node has every key."""
    node, start_ns = node_start(run)
    repairs_ns = repair_times_ns(run)
    done_ns = max(repairs_ns.values())
    value_bytes = len(run.acknowledged[0].value)
    sizes = [len(key) + value_bytes for key in repairs_ns]
    in_flight = sum(op.invoke_ns <= start_ns <= end_ns(op) for op in run.acknowledged)
    p99s_ns = []
    for until_ns in (done_ns - TIME_TOLERANCE_NS, done_ns, done_ns + TIME_TOLERANCE_NS):
        answered = (op for op in run.requests if start_ns <= end_ns(op) <= until_ns)
        p99s_ns.append(percentile(map(latency_ns, answered), 0.99))
    return {
        "catch-up-time": duration(done_ns - start_ns, done_ns - start_ns),
        "catch-up-missed": Truth(sum(sizes) - in_flight * max(sizes), sum(sizes)),
        "catch-up-sent": _bytes_truth(run, traffic.received(node, start_ns, done_ns), start_ns),
        "catch-up-p99": Truth(min(p99s_ns), max(p99s_ns), tolerance=1),
    }


def _bytes_truth(run: Run, messages: list[bytes], start_ns: float) -> Truth:
    """Return a range: from every copy of an earlier write, to all but the messages of new ones."""
    prefixes = {write.value.encode()[:PREFIX_BYTES]: write for write in run.writes.values()}
    assert len(prefixes) == len(run.writes), "values must differ"
    low = high = 0
    for data in messages:
        earlier_bytes, has_new_write = 0, False
        for prefix, write in prefixes.items():
            if write.invoke_ns > start_ns:
                has_new_write |= prefix in data
            else:
                size = len(write.key) + len(write.value) + len(write.write_id)
                earlier_bytes += data.count(prefix) * size
        low += earlier_bytes
        # A snapshot or a partition counts in full, even with a new write.
        if earlier_bytes or not has_new_write:
            high += len(data)
    return Truth(low, high)
