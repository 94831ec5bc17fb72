"""The invariant that an attempt of a write takes effect at most once, and never if it is refused.

A history cannot show most violations: the client repeats a refused attempt with the same write id,
so the write is acknowledged in the end.
"""

from collections import Counter

from replication.errors import OperationError
from replication.node.invariants import Result
from replication.protocol import RequestBody
from replication.v1 import storage_pb2
from replication.values.versions import Version

Write = tuple[str, str, int]  # key, client and sequence
_WRITE_TYPES = storage_pb2.PutRequest, storage_pb2.DeleteRequest, storage_pb2.CompareAndSetRequest


class WriteAttempts:
    """Checks that a write has no more dots than attempts without a definite error."""

    def __init__(self) -> None:
        self._unrefused: Counter[Write] = Counter()
        self._last_refusal: dict[Write, str] = {}
        self._dots: Counter[Write] = Counter()

    def submitted(self, body: RequestBody) -> None:
        if isinstance(body, _WRITE_TYPES):
            self._unrefused[body.key, body.write_id.client_id, body.write_id.sequence] += 1

    def replied(self, node: str, body: RequestBody, result: Result) -> None:
        if (
            isinstance(body, _WRITE_TYPES)
            and isinstance(result, OperationError)
            and result.definite
        ):
            write = body.key, body.write_id.client_id, body.write_id.sequence
            self._unrefused[write] -= 1
            self._last_refusal[write] = f"{node} answered {result.reason}"
            self._check(write)

    def stored(self, key: str, version: Version) -> None:
        """Observe a version whose dot has become durable for the first time."""
        write = key, version.write_id.client_id, version.write_id.sequence
        # A test may fill a disk without a client.
        if write in self._unrefused:
            self._dots[write] += 1
            self._check(write)

    def _check(self, write: Write) -> None:
        key, client, sequence = write
        dots, attempts = self._dots[write], self._unrefused[write]
        assert attempts or not dots, (
            f"A refused write has no effect: {self._last_refusal[write]} to write "
            f"{client}:{sequence} of {key}, but a replica has stored it"
        )
        assert dots <= attempts, (
            f"An attempt takes effect once: write {client}:{sequence} of {key} has {dots} dots, "
            f"but the number of its attempts without a definite error is {attempts}"
        )
