"""The hint for a run that ended because the cluster did not serve, on hand-built histories."""

from types import SimpleNamespace

import pytest

from replication.history import NodeEvent
from replication.lab.checking.diagnosis import ELECTION_HINT, HEARTBEAT_HINT, _unavailable_hint


@pytest.mark.parametrize(
    ("roles", "hint"),
    [
        ([("candidate", ""), ("follower", "")], ELECTION_HINT),
        ([("leader", "n1"), ("follower", "")], HEARTBEAT_HINT),
        ([("leader", "n1"), ("follower", "n1")], ""),
        ([("replica", ""), ("replica", "")], ""),
    ],
)
def test_the_hint_depends_on_the_last_role_of_each_node(roles, hint):
    events = [NodeEvent(0, "n2", "role_changed", {"role": "leader", "leader": "n2"})]
    for number, (role, leader) in enumerate(roles, 1):
        events.append(NodeEvent(1, f"n{number}", "role_changed", {"role": role, "leader": leader}))
    assert _unavailable_hint(SimpleNamespace(events=events)) == hint
