"""One store shared by all groups of a node: each has a partition of every space Raft uses.

A group's keys are prefixed with its name. The name's length comes first, so that no group's prefix
is a prefix of another's.
"""

from collections.abc import Iterable, Iterator

from leader.raft import log, snapshots
from replication.protocol import Erase, Put, Saved, Write

SHARED_SPACE_PREFIX = "groups-"  # prefix of shared spaces; the other spaces belong to the node
MAX_KEY = b"\xff" * 16  # sorts after all keys of a group


class InMemoryState:
    """In-memory saved state for a starting core; implements ``protocol.Saved``."""

    def __init__(self, writes: Iterable[Put] = ()) -> None:
        self._spaces: dict[str, dict[bytes, bytes]] = {}
        for write in writes:
            self.put(write)

    def put(self, write: Put) -> None:
        self._spaces.setdefault(write.space, {})[write.key] = write.value

    def get(self, space: str, key: bytes) -> bytes | None:
        return self._spaces.get(space, {}).get(key)

    def scan(self, space: str) -> Iterator[tuple[bytes, bytes]]:
        return iter(sorted(self._spaces.get(space, {}).items()))


def prefix_writes_with_group(group: str, writes: Iterable[Write]) -> list[Write]:
    name = group.encode()
    prefix = len(name).to_bytes(2, "big") + name
    result: list[Write] = []
    for write in writes:
        space = SHARED_SPACE_PREFIX + write.space
        if isinstance(write, Put):
            result.append(Put(space, prefix + write.key, write.value))
        else:
            end = MAX_KEY if write.end is None else write.end
            result.append(Erase(space, prefix + write.start, prefix + end))
    return result


def load_group_states(saved: Saved) -> dict[str, InMemoryState]:
    by_group: dict[str, InMemoryState] = {}
    for space in (log.META, log.SPACE, snapshots.SPACE):
        for key, value in saved.scan(SHARED_SPACE_PREFIX + space):
            end = 2 + int.from_bytes(key[:2], "big")
            part = by_group.setdefault(key[2:end].decode(), InMemoryState())
            part.put(Put(space, key[end:], value))
    return by_group
