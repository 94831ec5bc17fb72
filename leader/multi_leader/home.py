"""Deduplicates writes at a key's home leader, to which the other leaders forward them."""

from typing import Final

from replication.protocol import Erase, Put, Saved, Write
from replication.v1 import storage_pb2

CLIENTS: Final = "clients"
CLIENTS_MAX: Final = 100_000


class WriteDeduplicator:
    """Remembers each client's last write, so that a retried write is not executed twice.

    At a key's home leader a put overwrites the current value, so a delayed duplicate must not
    overwrite a later write. Each record holds the write's sequence number and its position in the
    key's history. The position is 0 for a compare-and-set that failed.
    """

    def __init__(self) -> None:
        self._last_writes: dict[str, tuple[int, int]] = {}

    def load(self, saved: Saved) -> None:
        for client, data in saved.scan(CLIENTS):
            sequence, position = map(int, data.split())
            self._last_writes[client.decode()] = sequence, position

    def last_write(self, write_id: storage_pb2.WriteId) -> tuple[int, int]:
        """Return the sequence number and position of this client's last write, or (0, 0)."""
        return self._last_writes.get(write_id.client_id, (0, 0))

    def record_write(self, write_id: storage_pb2.WriteId, log_position: int) -> list[Write]:
        """Record a write; return the disk writes to persist with it."""
        client, writes = write_id.client_id, []
        # Reinsert it, so that the least recent client is evicted first.
        self._last_writes.pop(client, None)
        self._last_writes[client] = write_id.sequence, log_position
        if len(self._last_writes) > CLIENTS_MAX:
            oldest = next(iter(self._last_writes))
            del self._last_writes[oldest]
            writes.append(Erase(CLIENTS, oldest.encode(), oldest.encode() + b"\0"))
        record = b"%d %d" % (write_id.sequence, log_position)
        return [*writes, Put(CLIENTS, client.encode(), record)]
