"""A client reads each error as the node raised it, from a unary call and from a pipeline."""

import pytest
from google.rpc import error_details_pb2, status_pb2

from replication import errors
from replication.node.messages import pack_result
from replication.running.host.interceptor import encode_error_details
from replication.v1 import storage_pb2

SENT = [
    errors.InvalidRequest("too large", {"kind": "value"}),
    errors.NoMember("n9", "n1, n2"),
    errors.TooManySiblings("read the key first"),
    errors.Conflict("the key exists"),
    errors.NotLeader("n2", 7, "m", "127.0.0.1:1"),
    errors.QuorumUnreachable(2, 1),
    errors.Overloaded(),
    errors.TryAgain("leadership is being handed over"),
    errors.TryAgain("the node is stopping", stopping=True),
    errors.WrongCluster(),
    errors.LeadershipLost(7),
    errors.QuorumTimeout(1, 2),
    errors.ForwardingTimeout("no answer from n1", 2),
    errors.Indefinite("SUPERSEDED", "a later write is applied"),
]
CLIENT_ONLY = {errors.Unreachable, errors.Expired, errors.NothingRead}


def in_unary_call(details):
    status, info = status_pb2.Status.FromString(details), error_details_pb2.ErrorInfo()
    assert status.details[0].Unpack(info)
    return info.reason, status.message, dict(info.metadata)


def in_pipeline(error):
    result = storage_pb2.PipelineResult()
    pack_result(result, error)
    return result.failure.reason, result.failure.message, dict(result.failure.metadata)


def test_every_error_class_has_a_sample():
    classes = {
        value
        for value in vars(errors).values()
        if isinstance(value, type) and issubclass(value, errors.OperationError)
    }
    assert classes - CLIENT_ONLY - {errors.OperationError} == set(map(type, SENT))


@pytest.mark.parametrize("error", SENT, ids=lambda error: error.reason)
def test_the_client_reads_each_error_as_it_was_raised(error):
    for sent in in_unary_call(encode_error_details(error)), in_pipeline(error):
        read = errors.decode_operation_error(*sent)
        assert (read, read.message) == (error, error.message)


def test_the_sibling_limit_is_sent_as_a_kind_of_invalid_request():
    error = errors.TooManySiblings("read the key first")
    reason, _, fields = in_unary_call(encode_error_details(error))
    assert (reason, fields) == ("InvalidRequest", {"kind": "TooManySiblings"})


@pytest.mark.parametrize("kind", ["AddedLater", "ForwardingTimeout"])
def test_a_kind_that_is_no_subclass_of_the_reason_is_ignored(kind):
    read = errors.decode_operation_error("Overloaded", "busy", {"kind": kind})
    assert read == errors.Overloaded()
