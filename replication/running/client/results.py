"""What the operations of the public client return."""

from dataclasses import dataclass, field

from replication.errors import Siblings
from replication.protocol import StorageResponse
from replication.v1 import storage_pb2


@dataclass(slots=True, repr=False)
class ReadResult:
    """The versions of a key. ``response`` has their details, and the node that served them."""

    key: str
    response: storage_pb2.GetResponse
    attempts: int

    @property
    def values(self) -> list[bytes]:
        """All values: none if the key is missing or deleted, and several if it has siblings."""
        return [version.value for version in self.response.versions[:] if not version.tombstone]

    @property
    def value(self) -> bytes | None:
        """The value, or None if the key is missing or deleted.

        Raises Siblings if there are different values that the cluster has not merged.
        """
        if self.response.HasField("resolved"):
            return self.response.resolved
        values = self.values
        if len(values) > 1 and len(set(values)) > 1:
            raise Siblings(self.key, values)
        return values[0] if values else None

    @property
    def count(self) -> int:
        """The value of a counter; 0 if the key is missing."""
        return int(self.value or 0)

    @property
    def elements(self) -> set[bytes]:
        """The elements of a set; none if the key is missing."""
        value = self.value
        return set(value.split(b",")) if value else set()

    @property
    def context(self) -> bytes:
        """The causal context with which a write replaces exactly these versions."""
        return self.response.context

    def __bool__(self) -> bool:
        """Return whether the key has a value, even an empty one."""
        return bool(self.values)

    def __repr__(self) -> str:
        return f"ReadResult(key={self.key!r}, values={self.values})"


@dataclass(slots=True)
class WriteResult:
    """An acknowledged write. ``response.served`` names the node and the replicas."""

    write_id: str  # "client:sequence"
    response: StorageResponse = field(repr=False)
    attempts: int

    @property
    def context(self) -> bytes:
        """The causal context with which a later write replaces this one."""
        return getattr(self.response, "context", b"")
