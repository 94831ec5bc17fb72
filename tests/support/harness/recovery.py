"""Draws scenarios with a fault and with timers from 10 ms to 30 s, for the test of recovery."""

from dataclasses import dataclass
from random import Random
from typing import Any

from replication.history import History
from replication.plan.scenario import make_plan, read_scenario
from replication.protocol import MILLISECOND_NS, SECOND_NS, Family
from replication.running.simulation.execute import simulate

PROTOCOLS = {
    "raft": Family.LEADER,
    "primary_backup": Family.LEADER,
    "sharded": Family.LEADER,
    "multi_leader": Family.LEADER,
    "dynamo": Family.LEADERLESS,
    "epaxos": Family.LEADERLESS,
}
WITH_LEADERS = ("raft", "primary_backup", "sharded")
DETECTION_NS_MIN, DETECTION_NS_MAX = 10 * MILLISECOND_NS, 30 * SECOND_NS
OPERATIONS = 400  # of a run, so that a long one costs little more than a short one


@dataclass(frozen=True)
class Case:
    """A scenario, and the times that its settings imply."""

    protocol: str
    seed: int
    tables: dict[str, Any]
    failover_ns: int  # the longest time until a majority serves

    @property
    def has_one_leader(self) -> bool:
        settings = self.tables[PROTOCOLS[self.protocol].value][self.protocol]
        return self.protocol in WITH_LEADERS and not settings.get("split_at")

    def run(self) -> History:
        plan = make_plan(read_scenario(self.tables, "recovery", "recovery.toml"), self.seed)
        return simulate(plan, PROTOCOLS[self.protocol], invariants=False).history


def draw_case(protocol: str, seed: int) -> Case:
    """Return a case in which nodes are killed, paused or isolated, and return together."""
    rng = Random(f"{protocol} {seed}")
    # Half of the cases have timers of seconds, as production systems do.
    least_ns = rng.choice([DETECTION_NS_MIN, 3 * SECOND_NS])
    detection_ns = int(least_ns * (DETECTION_NS_MAX / least_ns) ** rng.random())
    nodes = rng.choice([3, 5])
    settings, failover_ns = _draw_settings(protocol, nodes, detection_ns, rng)
    # The first election can take as long as a failover.
    start_ns = SECOND_NS + failover_ns
    end_ns = start_ns + int(rng.uniform(0.2, 2) * (failover_ns + 3 * SECOND_NS))
    duration_ns = end_ns + failover_ns + 14 * SECOND_NS
    timeout_ns = rng.choice([SECOND_NS, 10 * SECOND_NS, duration_ns])
    family = PROTOCOLS[protocol].value
    rate = max(4, OPERATIONS * SECOND_NS // duration_ns)
    tables = {
        "run": {
            "side": family,
            "duration": _text(duration_ns),
            "operation_timeout": _text(timeout_ns),
        },
        "cluster": {"nodes": nodes, family: protocol},
        family: {protocol: settings},
        "workload": {
            "arrival": {"kind": "open", "rate": f"{rate}/s"},
            "mix": rng.choice([{"get": 0.5, "put": 0.5}, {"get": 0.8, "put": 0.2}]),
        },
        "fault": _draw_faults(protocol, nodes, start_ns, end_ns, rng),
    }
    return Case(protocol, seed, tables, failover_ns)


def _draw_settings(
    protocol: str, nodes: int, detection_ns: int, rng: Random
) -> tuple[dict[str, Any], int]:
    """Return the protocol's settings, and the longest failover that they imply."""
    heartbeat_ns = detection_ns // 5
    settings: dict[str, Any] = {"heartbeat": _text(heartbeat_ns)}
    if protocol == "primary_backup":
        settings |= {"lease": _text(4 * heartbeat_ns), "detection_timeout": _text(detection_ns)}
        settings["mode"] = rng.choice(["sync", "sync", "semi_sync", "async"])
        # A monitor waits for a random time before it asks for votes, and then for late votes.
        failover_ns = detection_ns + min(detection_ns // 4, SECOND_NS) + heartbeat_ns
        if settings["mode"] == "sync":
            removal_ns = int(rng.uniform(0.8, 2) * detection_ns)
            settings["remove_standby_after"] = _text(removal_ns)
            failover_ns = max(failover_ns, removal_ns + heartbeat_ns)
        return settings, failover_ns
    if protocol == "dynamo":
        # Every node stores every key, so that the quorums of all keys are lost together.
        majority = nodes // 2 + 1
        settings |= {"n": nodes, "w": majority, "r": rng.choice([1, majority])}
        settings["suspect_after"] = _text(detection_ns)
        return settings, detection_ns + heartbeat_ns
    if protocol == "epaxos":
        settings["recovery_timeout"] = _text(detection_ns)
        return settings, 2 * detection_ns
    if protocol == "multi_leader":
        settings["mode"] = rng.choice(["async", "certified"])
        settings["relay_after"] = _text(detection_ns)
    if protocol == "sharded":
        settings["sleep_after"] = _text(detection_ns)
        settings["split_at"] = rng.choice(["", "k0050"])
    settings["election_timeout_min"] = _text(detection_ns)
    settings["election_timeout_max"] = _text(detection_ns * 5 // 4)
    # The first candidate may lose, because its log is behind or because the vote is split.
    return settings, 2 * detection_ns * 5 // 4


def _draw_faults(
    protocol: str, nodes: int, start_ns: int, end_ns: int, rng: Random
) -> list[dict[str, Any]]:
    leader, follower = ("leader", "follower") if protocol in WITH_LEADERS else ("n1", "n2")
    majority = [f"n{number}" for number in range(1, nodes // 2 + 2)]
    fault = {
        "kind": rng.choice(["kill", "pause", "pause", "partition"]),
        "target": rng.choice([leader, leader, follower, majority]),
        "at": _text(start_ns),
        "until": _text(end_ns),
    }
    if fault["kind"] == "partition" and fault["target"] == majority:
        del fault["target"]
        fault["sides"] = [[f"n{number}"] for number in range(1, nodes + 1)]
    elif fault["kind"] == "partition":
        fault["shape"] = "isolate"
    if nodes == 5 and fault.get("target") == leader and rng.random() < 0.5:
        return [{"kind": "kill", "target": follower, "at": "1s", "until": _text(end_ns)}, fault]
    return [fault]


def _text(duration_ns: int) -> str:
    return f"{duration_ns // 1000}us"
