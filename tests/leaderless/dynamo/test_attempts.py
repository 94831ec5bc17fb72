"""A write may have one dot for each of its attempts without a definite error."""

import pytest

from leaderless.dynamo.attempts import WriteAttempts
from replication.errors import Overloaded, QuorumTimeout
from replication.v1 import storage_pb2
from tests.support.harness.dynamo_cluster import put


def observe(steps):
    attempts, request = WriteAttempts(), put("k", "a1")
    errors = {"refuse": Overloaded(), "timeout": QuorumTimeout(0, 2)}
    for step in steps.split():
        if step == "submit":
            attempts.submitted(request)
        elif step == "store":
            attempts.stored("k", storage_pb2.Version(write_id=request.write_id))
        else:
            attempts.replied("n1", request, errors[step])


@pytest.mark.parametrize(
    "steps",
    [
        "submit refuse submit store",
        "submit timeout submit refuse store",
        "submit submit store store",
    ],
)
def test_an_attempt_that_was_not_refused_may_take_effect(steps):
    observe(steps)


@pytest.mark.parametrize(
    ("steps", "invariant"),
    [
        ("submit store refuse", "A refused write has no effect"),
        ("submit refuse store", "A refused write has no effect"),
        ("submit refuse submit store store", "An attempt takes effect once"),
    ],
)
def test_a_refused_attempt_must_not_take_effect(steps, invariant):
    with pytest.raises(AssertionError, match=invariant):
        observe(steps)
