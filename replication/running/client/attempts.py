"""The steps that the retry policy asks its caller to perform."""

from dataclasses import dataclass
from typing import Protocol

from replication.errors import OperationError
from replication.protocol import NodeId, StorageRequest, StorageResponse


@dataclass(slots=True)
class Attempt:
    """An instruction to send ``request`` to ``node`` and wait until ``deadline_ns`` at most.

    The node gets ``node_timeout_ns``, which is a little less, so that its own error can still
    arrive. The caller drops answers that arrive after the timeout.
    """

    node: NodeId
    request: StorageRequest
    node_timeout_ns: int
    deadline_ns: int
    stays_open: str = ""  # the client whose transaction the node keeps open until it has written
    operation_left_ns: int = 0  # until the deadline of the whole operation or transaction
    via: NodeId = ""  # a follower whose link to ``node`` is used instead of the client's


class AttemptSink(Protocol):
    """Receives the results of attempts, and may submit further attempts while doing so."""

    def on_result(self, attempt: Attempt, result: StorageResponse | OperationError) -> None:
        """Handle the result of ``attempt``, which may have timed out long ago."""


@dataclass(slots=True)
class Wait:
    """An instruction to pause until ``until_ns`` and then call ``resume``."""

    until_ns: int
