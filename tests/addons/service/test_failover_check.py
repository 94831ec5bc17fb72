"""A fault that is aimed at the leader must cause a failover."""

import pytest

from replication.addons.service.failover_check import FailoverCheck
from replication.addons.service.messages import Request


def kill_leader(request: Request, *, is_automatic: bool = True) -> tuple[FailoverCheck, bool]:
    check = FailoverCheck(is_automatic=is_automatic)
    check.record_request(request)
    return check, check.record_leader_fault("n1", "was killed", is_triggered=False)


@pytest.mark.parametrize(
    ("leaders", "is_missing"), [([], True), (["", "n1"], True), (["n2", "n1"], False)]
)
def test_only_another_leader_counts_as_a_failover(leaders: list[str], is_missing: bool) -> None:
    check, _ = kill_leader(Request("kill", ["leader"], failover=True))
    for leader in leaders:
        check.record_leader(leader)
    problems = check.take_problems()
    assert ["n1 was killed" in text and "failover=False" in text for text in problems] == [
        True
    ] * is_missing
    assert check.take_problems() == []


@pytest.mark.parametrize(
    ("nodes", "failover", "is_automatic"),
    [
        (["leader"], False, True),
        (["leader"], None, True),
        (["leader"], True, False),
        (["n1"], True, True),
        (["leader", "follower"], True, True),
    ],
)
def test_other_faults_need_no_failover(
    nodes: list[str], failover: bool | None, is_automatic: bool
) -> None:
    check, waits = kill_leader(Request("kill", nodes, failover=failover), is_automatic=is_automatic)
    assert check.take_problems() == []
    assert waits == (failover is not False)


def test_a_triggered_fault_keeps_the_expectation_of_its_own_request() -> None:
    check = FailoverCheck(is_automatic=True)
    check.record_request(Request("kill", ["leader"], trigger_text="COMMIT", failover=True))
    check.record_request(Request("pause", ["follower"], failover=False))
    assert check.record_leader_fault("n1", "was killed", is_triggered=True)
    assert len(check.take_problems()) == 1
