"""Deduplicates writes at a key's home leader, to which the other leaders forward them."""

from typing import Final

from replication.protocol import Erase, Put, Saved, Write
from replication.v1 import storage_pb2

CLIENTS: Final = "clients"
CLIENTS_MAX: Final = 100_000


class Taken:
    """Each client's last write here: its sequence number and its position in the key's history.

    At the home leader a put overwrites the current value, so a delayed duplicate must not overwrite
    a later write. The position is 0 for a compare-and-set that failed.
    """

    def __init__(self) -> None:
        self._last: dict[str, tuple[int, int]] = {}

    def load(self, saved: Saved) -> None:
        """Restore the saved state."""
        for client, data in saved.scan(CLIENTS):
            sequence, position = map(int, data.split())
            self._last[client.decode()] = sequence, position

    def last(self, write_id: storage_pb2.WriteId) -> tuple[int, int]:
        """Return (sequence, position) of the same client's last write, or (0, 0)."""
        return self._last.get(write_id.client_id, (0, 0))

    def note(self, write_id: storage_pb2.WriteId, place: int) -> list[Write]:
        """Record a write; return the disk writes to persist with it."""
        client, writes = write_id.client_id, []
        self._last.pop(client, None)  # reinsert, so that the least recent client is evicted first
        self._last[client] = write_id.sequence, place
        if len(self._last) > CLIENTS_MAX:
            oldest = next(iter(self._last))
            del self._last[oldest]
            writes.append(Erase(CLIENTS, oldest.encode(), oldest.encode() + b"\0"))
        return [*writes, Put(CLIENTS, client.encode(), b"%d %d" % (write_id.sequence, place))]
