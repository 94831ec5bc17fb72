"""When a cluster certainly had no quorum, and when it certainly had one that no fault touched."""

from itertools import pairwise
from math import inf

from replication.history import Operation
from tests.support.oracle.cores import Role
from tests.support.oracle.run import Run


def _is_responsive(run: Run, node: str, time_ns: float, is_write: bool) -> bool:
    roles = run.nodes[node].role
    for fault in run.faults:
        if not fault.start_ns <= time_ns < fault.healing_ns:
            continue
        if is_write and node in fault.stalled:
            return False
        if node in fault.paused and run.nodes[node].is_paused.at(time_ns):
            return False
    return not _is_down(roles.at(time_ns))


def _is_down(role: Role) -> bool:
    return role.name == "down"


def reachable_nodes(run: Run, node: str, time_ns: float, is_write: bool = False) -> set[str]:
    """Return the nodes that can answer a message of ``node``, including itself."""
    if not _is_responsive(run, node, time_ns, is_write=False):
        return set()
    active = [fault for fault in run.faults if fault.is_active(time_ns)]
    reachable = set()
    for peer in run.history.nodes:
        is_connected = not any(fault.disconnects(node, peer) for fault in active)
        if is_connected and _is_responsive(run, peer, time_ns, is_write):
            reachable.add(peer)
    return reachable


def _quorum_size(run: Run, is_write: bool, time_ns: float) -> int:
    """Return the fewest nodes that can serve a request."""
    if run.protocol == "dynamo":
        return run.settings["w" if is_write else "r"]
    reads_locally = not is_write and run.settings.get("default_read") == "local"
    if reads_locally or run.protocol in ("primary_backup", "multi_leader"):
        return 1
    count = len(run.first_members)
    if run.member_change and time_ns >= run.member_change.start_ns:
        count = min(count, len(run.members))
    return count // 2 + 1


def could_reach_quorum(run: Run, op: Operation, start_ns: float, until_ns: float) -> bool:
    """Return whether a request's client had a node with a quorum at either end of an interval."""
    for time_ns in start_ns, until_ns - 1:
        needed = _quorum_size(run, op.kind.is_write, time_ns)
        for node in run.history.nodes:
            if any(f.is_active(time_ns) and f.disconnects(op.client, node) for f in run.faults):
                continue
            if len(reachable_nodes(run, node, time_ns, op.kind.is_write)) >= needed:
                return True
    return False


def intervals_without_quorum(run: Run, is_write: bool) -> list[tuple[float, float]]:
    """Return the intervals in which too few nodes were running and connected for such requests."""
    edges = {inf}
    for fault in run.faults:
        edges |= {fault.start_ns, fault.healing_ns, fault.end_ns}
        for node in fault.paused:
            edges.update(t for t in run.nodes[node].is_paused.times_ns if fault.is_active(t))
        for node in fault.down:
            edges.update(t for t in run.nodes[node].role.times_ns if fault.is_active(t))
    intervals: list[tuple[float, float]] = []
    for start_ns, until_ns in pairwise(sorted(edges)):
        most = max(len(reachable_nodes(run, n, start_ns, is_write)) for n in run.history.nodes)
        if most >= _quorum_size(run, is_write, start_ns):
            continue
        if intervals and intervals[-1][1] == start_ns:
            start_ns, _ = intervals.pop()
        intervals.append((start_ns, until_ns))
    return intervals


def has_untouched_quorum(run: Run, start_ns: float, until_ns: float) -> bool:
    """Return whether nodes that no fault touched could serve every key throughout an interval."""
    faults = [f for f in run.faults if f.start_ns < until_ns and f.end_ns > start_ns]
    healthy = run.first_members.difference(*(fault.nodes for fault in faults))
    # A partial partition may name no node.
    if any(f.disconnects(one, other) for f in faults for one in healthy for other in healthy):
        return False
    if run.member_change in faults:
        return False
    if run.protocol == "multi_leader":
        return bool(healthy)
    if run.protocol == "dynamo":
        needed = max(run.settings["w"], run.settings["r"])
        keys = {op.key for op in run.measured}
        return all(len(run.replicas(key, start_ns) & healthy) >= needed for key in keys)
    if run.protocol in ("sharded", "epaxos"):
        # Any node may lead a shard, or a command on which the others depend.
        return not faults
    return 2 * len(healthy) > len(run.first_members) and any(
        run.nodes[node].role.first(start_ns, lambda role: role.name != "leader") >= until_ns
        for node in healthy
    )
