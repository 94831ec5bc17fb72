"""Resolving a fault's target while the cluster has no leader, or is slow to report it."""

import asyncio
from collections.abc import Iterable
from typing import cast

import pytest

from replication.api import load_scenario
from replication.history import FaultRecord
from replication.protocol import Family, NodeId
from replication.running.host.timers import TimerfdClock
from replication.running.runner import nemesis as nemesis_module
from replication.running.runner.nemesis import LinkRuleSet, Nemesis
from replication.system import System
from replication.v1 import control_pb2, event_pb2


class SlowCluster:
    """A cluster that answers status requests in ``answer_s``; n2 is leader after ``from_s``."""

    def __init__(self, answer_s: float, from_s: float) -> None:
        self.clock = TimerfdClock()
        self._answer_s = answer_s
        self._from_s = from_s

    def is_up(self, node: NodeId) -> bool:
        return True

    async def statuses(
        self, nodes: Iterable[NodeId], timeout_s: float
    ) -> dict[NodeId, control_pb2.NodeStatus]:
        await asyncio.sleep(min(self._answer_s, timeout_s))
        if self._answer_s > timeout_s:
            return {}
        leads = self.clock.now_ns() >= self._from_s * 1e9
        return {
            node: control_pb2.NodeStatus(
                role=event_pb2.ROLE_LEADER if leads and node == "n2" else event_pb2.ROLE_FOLLOWER
            )
            for node in nodes
        }


@pytest.mark.long
@pytest.mark.parametrize(
    ("answer_s", "from_s", "lasts", "found"),
    [(0.4, 0, "1s", ["n2"]), (0, 0.3, "1s", ["n2"]), (0, 0.3, "100ms", None)],
    ids=["busy", "slow election", "over before"],
)
def test_the_nemesis_waits_for_a_late_leader(
    answer_s: float,
    from_s: float,
    lasts: str,
    found: list[str] | None,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(nemesis_module, "RESOLVE_TIMEOUT_NS", 200_000_000)
    overrides = ["warmup=0s", "fault[1].at=0s", f"fault[1].for={lasts}"]
    plan = load_scenario("real-crash", overrides).plan

    async def resolve() -> tuple[list[str] | None, str | None]:
        system = SlowCluster(answer_s, from_s)
        nemesis = Nemesis(
            plan, Family.LEADER, True, cast(System, system), cast(LinkRuleSet, None), earlier={}
        )
        (fault,) = plan.faults
        record = FaultRecord(1, "kill", "kill the leader", 0, None, None)
        resolved = await nemesis._resolve(fault, record)
        system.clock.close()
        return resolved and [*resolved[0].nodes], record.problem

    assert asyncio.run(resolve()) == (found, None if found else "no leader is known")
