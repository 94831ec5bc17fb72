"""The records of a run: link faults and their evidence, convergence, counters, events."""

import asyncio
import json
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

import grpc
import grpc.aio
import pytest

from replication.plan.model import LinkRule
from replication.running.cluster.node_faults import faults_by_node
from replication.running.cluster.processes import (
    NodeCounters,
    measure_fdatasync,
    read_events,
)
from replication.running.runner.convergence import (
    compare_replicas,
    replica_contents,
    wait_for_convergence,
)
from replication.running.runner.faults import FaultHandler, LinkRuleSet
from replication.running.runner.operator import Operator
from replication.system import Evidence, Link
from replication.v1 import control_pb2, storage_pb2

NODES = ("n1", "n2", "n3")


class FakeSystem:
    """Stores the active link rules, and returns preset message counts."""

    def __init__(self) -> None:
        self.rules: list[LinkRule] = []
        self.evidence: list[Evidence] = []
        self.counts: Counter[tuple[str, str, str]] = Counter()

    async def set_links(self, rules: list[LinkRule]) -> list[Evidence]:
        self.rules = rules
        return self.evidence

    async def affected_message_counts(self, verb: str, links: list[Link]) -> dict[Link, int]:
        return {link: self.counts[verb, *link] for link in links}


async def inject(
    links: LinkRuleSet, number: int, *rules: LinkRule
) -> tuple[FaultHandler, list[Evidence]]:
    """Inject a link fault; return its handler and the list that collects its evidence."""
    evidence: list[Evidence] = []
    course = links.inject(number, rules, lambda *seen: evidence.extend(seen))
    await anext(course)
    return course, evidence


def test_healing_one_fault_leaves_the_others_active() -> None:
    cut = (LinkRule("n1", "n2", loss=1.0), LinkRule("c1", "n2", loss=1.0))
    slow = (LinkRule("n1", "n3", delay_ns=5), LinkRule("n3", "n1", delay_ns=5))

    async def work() -> list[Evidence]:
        system: Any = FakeSystem()
        links = LinkRuleSet(system, ["c1"])
        first, cut_off = await inject(links, 1, *cut)
        second, delayed = await inject(links, 2, *slow)
        assert system.rules == [*cut, *slow]
        system.counts += Counter({("dropped", "n1", "n2"): 9, ("dropped", "c1", "n2"): 1})
        system.counts += Counter({("delayed", "n1", "n3"): 40})
        assert await anext(first, None) is None
        assert system.rules == [*slow]
        assert await anext(second, None) is None
        assert system.rules == []
        return [*cut_off, *delayed]

    assert asyncio.run(work()) == [
        Evidence(
            "9 messages between nodes and 1 between clients and nodes dropped on 2 of 2 links "
            "(n1 to n2: 9, c1 to n2: 1)",
            True,
        ),
        Evidence("40 messages between nodes delayed on 1 of 2 links (n1 to n3: 40)", True),
    ]


def test_a_fault_that_affected_no_message_is_not_effective() -> None:
    async def work() -> list[Evidence]:
        system: Any = FakeSystem()
        system.counts["dropped", "n1", "n2"] = 100  # by an earlier fault
        course, evidence = await inject(LinkRuleSet(system, []), 1, LinkRule("n1", "n2", loss=1.0))
        await anext(course, None)
        return evidence

    assert asyncio.run(work()) == [Evidence("no message was dropped on 1 links", False)]


def test_a_partition_is_enforced_at_both_ends_and_partial_loss_at_its_source() -> None:
    rules = [
        *(LinkRule("n1", "n2", loss=1.0), LinkRule("c1", "n2", loss=1.0)),
        LinkRule("n3", "n2", loss=0.5),
    ]
    enforced = {
        node: [(fault.peer, fault.inbound, fault.loss) for fault in faults]
        for node, faults in faults_by_node(rules, NODES).items()
    }
    assert enforced == {
        "n1": [("n2", False, 1.0)],
        "n2": [("n1", True, 1.0)],
        "n3": [("n2", False, 0.5)],
    }


def versions(*sequences: int) -> list[storage_pb2.Version]:
    return [
        storage_pb2.Version(write_id=storage_pb2.WriteId(client_id="c1", sequence=sequence))
        for sequence in sequences
    ]


def key_contents(key: str, owners: str, *sequences: int) -> control_pb2.KeyContents:
    return control_pb2.KeyContents(key=key, owners=owners.split(), versions=versions(*sequences))


def test_replicas_are_equal_when_all_owners_hold_the_same_writes() -> None:
    equal = compare_replicas(
        {
            "n1": [key_contents("a", "n1 n2", 1, 2), key_contents("b", "n2 n3", 9)],
            "n2": [key_contents("a", "n1 n2", 2, 1), key_contents("b", "n2 n3", 3)],
            "n3": [key_contents("b", "n2 n3", 3)],
        },
        5,
    )
    assert (equal.time_ns, equal.keys, equal.differing) == (5, 2, []), "n1 does not own b"
    missing = compare_replicas({"n1": [key_contents("a", "n1 n2", 1)], "n2": [], "n3": []}, 5)
    assert missing.differing == ["a"]
    silent = compare_replicas({"n1": [key_contents("a", "n1 n2", 1)], "n2": None, "n3": []}, 5)
    assert (silent.differing, silent.unreachable) == (["a"], ["n2"])


def test_replicas_differ_while_a_fallback_node_has_an_undelivered_write() -> None:
    """Seed 21000927 of storm: an acknowledged write was only on one fallback node."""
    hinted = key_contents("a", "n1 n2", 2)
    hinted.stand_in = True
    owners = {"n1": [key_contents("a", "n1 n2", 1)], "n2": [key_contents("a", "n1 n2", 1)]}
    assert compare_replicas({**owners, "n3": [hinted]}, 5).differing == ["a"]
    assert compare_replicas({**owners, "n3": [hinted]}, 5, absent_differ=False).differing == []
    delivered = {"n1": [key_contents("a", "n1 n2", 1, 2)], "n2": [key_contents("a", "n1 n2", 2, 1)]}
    assert compare_replicas({**delivered, "n3": [hinted]}, 5).differing == []
    owned_and_hinted = {**owners, "n2": [key_contents("a", "n1 n2", 1), hinted]}
    assert compare_replicas(owned_and_hinted, 5).differing == ["a"], (
        "n2 became an owner after it stored the hint"
    )
    assert [replica.owner for replica in replica_contents({"n2": owned_and_hinted["n2"]})] == [
        True,
        False,
    ]


def test_contents_name_owners_and_carry_no_values() -> None:
    contents = replica_contents({"n1": [key_contents("a", "n2", 4)], "n2": None})
    (only,) = contents
    assert (only.node, only.key, only.owner) == ("n1", "a", False)
    assert [(version.write_id, version.value) for version in only.versions] == [("c1:4", None)]


class ScriptedCluster:
    """Two nodes whose contents follow a script, with a clock that advances on each sample."""

    simulated = True

    def __init__(self, script: Iterable[Mapping[str, list[control_pb2.KeyContents]]]) -> None:
        self.clock = self
        self.script = iter(script)
        self.now = 0
        self.serving_at = 0  # when it serves in full

    def now_ns(self) -> int:
        return self.now

    def is_up(self, _: object) -> bool:
        return True

    async def unavailability_reason(self, _: object) -> str:
        return "" if self.now >= self.serving_at else "no leader"

    async def contents(self, node: str) -> list[control_pb2.KeyContents]:
        if node == "n1":
            self.current = next(self.script)
            self.now += 1
        return self.current[node]


def settled_after(system: Any, limit_ns: int, left: Sequence[str] = ()) -> list[int]:
    """Return how many keys differed in each sample."""
    samples: list[Any] = []
    operator = Operator(system, ["n1", "n2"], {})
    operator.all_time_members += left
    asyncio.run(wait_for_convergence(system, operator, 1_000, limit_ns, samples))
    return [len(comparison.differing) for comparison in samples]


DIFFERENT = {"n1": [key_contents("a", "n1 n2", 1)], "n2": []}
EQUAL = {"n1": [key_contents("a", "n1 n2", 1)], "n2": [key_contents("a", "n1 n2", 1)]}


@pytest.mark.long
def test_settling_ends_when_replicas_were_equal_twice_in_a_row() -> None:
    script = [DIFFERENT, EQUAL, DIFFERENT, EQUAL, EQUAL, DIFFERENT]
    assert settled_after(ScriptedCluster(script), 100) == [1, 0, 1, 0, 0]
    assert len(settled_after(ScriptedCluster(script), 0)) == 1, "one sample is always taken"


@pytest.mark.long
def test_settling_waits_until_a_former_member_has_handed_off_its_data() -> None:
    hinted = key_contents("a", "n1 n2", 2)
    hinted.stand_in = True
    handed_over = {node: [key_contents("a", "n1 n2", 1, 2)] for node in ("n1", "n2", "n3")}
    script = [{**EQUAL, "n3": [hinted]}] * 3 + [handed_over] * 3
    assert settled_after(ScriptedCluster(script), 100, left=["n3"]) == [1, 1, 1, 0, 0]


@pytest.mark.long
def test_the_time_to_settle_begins_when_the_cluster_serves() -> None:
    system = ScriptedCluster([EQUAL, EQUAL, DIFFERENT, DIFFERENT, DIFFERENT, DIFFERENT, DIFFERENT])
    system.serving_at = 4
    assert settled_after(system, 2) == [0, 0, 1, 1, 1, 1]


def test_counters_are_summed_across_restarts_of_a_node() -> None:
    ledger = NodeCounters()

    def seen(pid: int, count: int) -> dict[str, control_pb2.StatusResponse]:
        link = control_pb2.LinkStatus(peer="n2", messages_sent=count, outbound_dropped=1)
        host = control_pb2.HostStatus(pid=pid, cpu_seconds=0.5, links=[link], syncs=count)
        status = control_pb2.NodeStatus(counters={"reads": count})
        return {"n1": control_pb2.StatusResponse(status=status, host=host)}

    ledger.record(seen(10, 3))
    ledger.record(seen(10, 5))
    ledger.record(seen(11, 2))
    assert ledger.counters()["n1"]["reads"] == 7
    assert ledger.counters()["n1"]["host.syncs"] == 7
    assert ledger.cpu_seconds() == {"n1": 1.0}
    assert (ledger.link_totals().messages, ledger.link_totals().dropped) == (7, 2)


def test_events_of_all_nodes_are_put_on_the_clock_of_the_run(tmp_path: Path) -> None:
    for node, moment in (("n1", 300), ("n2", 200)):
        (tmp_path / node).mkdir()
        line = json.dumps({"t": moment, "node": node, "event": "role_changed", "term": 3})
        (tmp_path / node / "events.jsonl").write_text(line + '\n{"t": 4')  # cut short by a kill
    events = read_events(tmp_path, dict.fromkeys(NODES, 150))
    assert [(event.time_ns, event.node, event.name) for event in events] == [
        (50, "n2", "role_changed"),
        (150, "n1", "role_changed"),
    ]
    assert events[0].fields == {"term": 3}


@pytest.mark.needs("linux")
def test_the_disk_is_measured_and_left_clean(tmp_path: Path) -> None:
    p50, p99 = measure_fdatasync(tmp_path)
    assert 0 < p50 <= p99
    assert not list(tmp_path.iterdir())


def _refusal() -> grpc.aio.AioRpcError:
    nothing = grpc.aio.Metadata()
    return grpc.aio.AioRpcError(grpc.StatusCode.UNAVAILABLE, nothing, nothing)
