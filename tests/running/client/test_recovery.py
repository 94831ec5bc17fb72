"""Clients recover once a fault is over or a new leader serves, with any protocol and any timers.

No bound below depends on the length of the fault. The cluster is *available* from one failover
time after it has lost a minority, and again from one failover time after the end of any fault.

1. While the cluster is available, new requests are served within ``CLIENT_DELAY_NS``. So a failover
   takes no longer than the timers imply.
2. Once a new leader serves or the cluster is available again, the reads that have been waiting are
   served within ``CLIENT_DELAY_NS``. One read of each home node's clients may wait longer, because
   it tests whether a silent node is merely slow. That wait ends with a pause, but can outlast a
   partition that has dropped the read.
3. Without a leader, clients return to a healthy home node after a few requests, and to one that
   had the fault within ``RETURN_NS``.

A client whose requests were slow before the fault may also wait for its adaptive timeout.
During the fault, two kinds of requests are exempt: those of isolated clients, and the writes that
went to a faulty node, because they cannot be sent again.

``RECOVERY_SEED`` is the first seed, and ``RECOVERY_SEEDS`` their number.
"""

import os
from collections import Counter
from collections.abc import Iterator

import pytest

from leader.primary_backup.core import PrimaryBackupCore
from replication.history import History, Operation, Outcome, Phase
from replication.protocol import SECOND_NS
from replication.running.client.probes import Prober
from replication.running.client.retries import Call
from tests.support.harness.recovery import PROTOCOLS, WITH_LEADERS, Case, draw_case

FIRST_SEED = int(os.environ.get("RECOVERY_SEED", "1"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("RECOVERY_SEEDS", "2")))
# A client may wait 1 s for each of two silent nodes, and then ignore a redirect for 0.5 s.
CLIENT_DELAY_NS = 5 * SECOND_NS // 2
RETURN_NS = 10 * SECOND_NS
# Of each kind: one shows that another node is fast, and two may overlap it and the probe.
REQUESTS_AWAY_MAX = 3


class Recovery:
    """The history of a case, with one method for each property that yields its violations."""

    def __init__(self, case: Case, history: History) -> None:
        assert not history.problems
        assert all(fault.injected_ns is not None for fault in history.faults)
        self.case, self.history = case, history
        self.requests = [each for each in history.operations if each.phase is Phase.LOAD]
        self.start_ns = max(fault.injected_ns for fault in history.faults)
        self.end_ns = min(fault.healing_ns for fault in history.faults)
        self.available_ns = max(fault.healed_ns for fault in history.faults) + case.failover_ns
        self.faulty = {node for fault in history.faults for node in fault.nodes}
        last = history.faults[-1]
        self.isolated = set(last.nodes) if last.kind == "partition" else set()
        self.is_pause = last.kind == "pause"
        has_sides = "sides" in case.tables["fault"][-1]
        self.has_majority = 2 * len(self.faulty) < len(history.nodes) and not has_sides
        # The adaptive timeout is three times a recent latency, unless that exceeded a second.
        self.adaptive_waits_ns = Counter[str]()
        for request in self.requests:
            if request.outcome is Outcome.OK and request.complete_ns < self.start_ns:
                latency_ns, home = request.complete_ns - request.invoke_ns, self.home(request)
                if latency_ns <= SECOND_NS:
                    self.adaptive_waits_ns[home] = max(self.adaptive_waits_ns[home], 3 * latency_ns)

    def violations(self) -> dict[str, list[Operation]]:
        found = {
            "failover": [*self.late_after_failover()],
            "new leader": [*self.late_after_new_leader()],
            "end of the fault": [*self.late_after_fault()],
            "return": [*self.away_from_home()],
        }
        return {name: requests for name, requests in found.items() if requests}

    def late_after_failover(self) -> Iterator[Operation]:
        from_ns = self.start_ns + self.case.failover_ns
        for request in self.requests_of_the_majority():
            if request.invoke_ns >= from_ns and self.is_late(request, from_ns, self.end_ns):
                yield request

    def late_after_new_leader(self) -> Iterator[Operation]:
        served_ns = [
            request.complete_ns
            for request in self.requests_of_the_majority()
            if request.kind.is_write and request.outcome is Outcome.OK
            if request.invoke_ns > self.start_ns
        ]
        if not self.case.has_one_leader or not served_ns:
            return
        late = Counter[str]()
        for request in self.requests_of_the_majority():
            if not request.kind.is_write and self.is_late(request, min(served_ns), self.end_ns):
                late[self.home(request)] += 1
                if late[self.home(request)] > 1:
                    yield request

    def late_after_fault(self) -> Iterator[Operation]:
        long_waits = set()
        for request in self.requests:
            is_due = not request.kind.is_write or request.invoke_ns >= self.available_ns
            if not (is_due and self.is_late(request, self.available_ns, self.history.load_end_ns)):
                continue
            may_be_dropped = self.isolated and request.invoke_ns < self.end_ns
            if not may_be_dropped or self.home(request) in long_waits:
                yield request
            long_waits.add(self.home(request))

    def away_from_home(self) -> Iterator[Operation]:
        if self.case.protocol in WITH_LEADERS:
            return
        served_ns = [
            request.complete_ns
            for request in self.requests
            if request.kind.is_write and request.outcome is Outcome.OK
            if request.invoke_ns > self.end_ns and request.node in self.faulty
        ]
        from_ns = self.available_ns
        # EPaxos serves some keys while others still wait for the recovery of an instance.
        if served_ns and self.case.protocol != "epaxos":
            from_ns = min(from_ns, *served_ns)
        sent = Counter[tuple[str, bool]]()
        for request in self.requests:
            if request.invoke_ns < from_ns:
                continue
            home = self.home(request)
            if home in self.faulty:
                is_due = request.invoke_ns > self.available_ns + RETURN_NS
            else:
                is_due = min(sent[home, True], sent[home, False]) >= REQUESTS_AWAY_MAX
            if is_due and (request.first_node or request.node) != home:
                yield request
            sent[home, request.kind.is_write] += 1

    def requests_of_the_majority(self) -> Iterator[Operation]:
        """Yield the requests that a majority can serve during the fault."""
        for request in self.requests if self.has_majority else ():
            # A paused node may refuse a write when it resumes, and another node then serves it.
            nodes = {request.node, request.first_node if self.is_pause else None}
            is_stuck = request.kind.is_write and not nodes.isdisjoint(self.faulty)
            if not is_stuck and self.home(request) not in self.isolated:
                yield request

    def is_late(self, request: Operation, from_ns: int, until_ns: int) -> bool:
        """Return whether a cluster that was available in this period left ``request`` waiting."""
        due_ns = max(request.invoke_ns, from_ns) + CLIENT_DELAY_NS
        due_ns += self.adaptive_waits_ns[self.home(request)]
        if due_ns > until_ns:
            return False
        if request.complete_ns is None or request.complete_ns > due_ns:
            return True
        is_served = request.outcome is Outcome.OK or request.is_refused_conflict
        return not is_served and request.invoke_ns >= from_ns + CLIENT_DELAY_NS

    def home(self, request: Operation) -> str:
        return self.history.clients[request.client]


def violations(protocol: str, seed: int) -> dict[str, list[Operation]]:
    case = draw_case(protocol, seed)
    return Recovery(case, case.run()).violations()


@pytest.mark.long
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_clients_recover(protocol: str, seed: int) -> None:
    assert violations(protocol, seed) == {}


@pytest.mark.long
@pytest.mark.parametrize(
    ("protocol", "seed", "owner", "mechanism", "result", "violated"),
    [
        ("raft", 45, Call, "_find_timeout_limit_ns", None, "new leader"),
        ("primary_backup", 914033, Call, "_was_stalled", False, "new leader"),
        ("dynamo", 17, Prober, "take_due", (), "return"),
        ("primary_backup", 18, PrimaryBackupCore, "_peers_silent_since_ns", {}, "failover"),
    ],
)
def test_a_property_is_violated_without_its_mechanism(
    protocol, seed, owner, mechanism, result, violated, monkeypatch
):
    assert violations(protocol, seed) == {}
    monkeypatch.setattr(owner, mechanism, lambda *arguments: result)
    assert violated in violations(protocol, seed)


@pytest.mark.long
def test_clients_return_to_a_certifying_node_that_refused_a_read_after_its_restart():
    assert violations("multi_leader", 914017) == {}


@pytest.mark.long
def test_a_node_gets_another_probe_if_a_late_response_follows_the_first():
    assert violations("epaxos", 515046) == {}
