"""The keys of the state machine, stored in the encoding of a snapshot.

Each key is one record: a serialised ``SnapshotChunk`` with only that key. Serialised messages merge
by concatenation, so a snapshot joins records without encoding them, and shares their memory with
the state. Bytes also take less memory than messages, and the garbage collector never visits them.
"""

from collections.abc import Iterator, Mapping
from itertools import islice

from leader.v1 import raft_pb2
from replication.node.version_changes import Applied, VersionChanges, new_change, write_id_of
from replication.v1 import storage_pb2
from replication.values.sharing import shared

_KEYS_TAG = raft_pb2.SnapshotChunk.KEYS_FIELD_NUMBER << 3 | 2  # wire type 2: length-delimited


class VersionMap(Mapping[str, storage_pb2.Version]):
    """A map from keys to their versions. A version that it returns is a copy.

    Keys are never removed, because a delete leaves a tombstone.
    """

    def __init__(self, records: dict[str, bytes] | None = None) -> None:
        self.records = records or {}
        self.size_bytes = sum(map(len, self.records.values()))
        self.peak_bytes = self.size_bytes  # the highest size since the caller last reset this
        self.replaced_bytes = 0  # the total size of the records that were overwritten
        self._keys = list(self.records)
        # While the map is frozen: the records of that time that were overwritten since.
        self._frozen_records: dict[str, bytes] | None = None
        self.version_changes: VersionChanges | None = None
        # The last reported write of each key, which saves decoding the record that is replaced.
        self._reported_ids: dict[str, str] = {}

    def __len__(self) -> int:
        return len(self.records)

    def __iter__(self) -> Iterator[str]:
        return iter(self.records)

    def __contains__(self, key: object) -> bool:
        return key in self.records

    def __getitem__(self, key: str) -> storage_pb2.Version:
        return decode_record(self.records[key])

    def __setitem__(self, key: str, version: storage_pb2.Version) -> None:
        chunk = raft_pb2.SnapshotChunk()
        item = chunk.keys.add()
        item.key = key
        item.version.CopyFrom(version)
        if self.version_changes is not None:
            self.version_changes.append(self._describe_write(key, version.write_id))
        self.put_record(key, chunk.SerializeToString())

    def put_value(self, put: storage_pb2.PutRequest) -> None:
        """Store the version that a plain put writes, without building it separately."""
        chunk = raft_pb2.SnapshotChunk()
        item = chunk.keys.add()
        item.key = key = put.key
        version = item.version
        version.value = put.value
        write_id = put.write_id
        version.write_id.CopyFrom(write_id)
        if self.version_changes is not None:
            self.version_changes.append(self._describe_write(key, write_id))
        self.put_record(key, chunk.SerializeToString())

    def _describe_write(self, key: str, write_id: storage_pb2.WriteId) -> Applied:
        replaced_id = self._reported_ids.get(key, "")
        if not replaced_id and key in self.records:
            replaced_id = write_id_of(self[key])
        self._reported_ids[key] = new_id = f"{write_id.client_id}:{write_id.sequence}"
        return new_change(Applied, (key, new_id, replaced_id))

    def put_record(self, key: str, record: bytes) -> None:
        old = self.records.get(key)
        self.records[key] = shared(record)
        if old is None:
            self._keys.append(key)
            self.size_bytes += len(record)
        else:
            self.size_bytes += len(record) - len(old)
            self.replaced_bytes += len(old)
            if self._frozen_records is not None:
                self._frozen_records.setdefault(key, old)
        if self.size_bytes > self.peak_bytes:
            self.peak_bytes = self.size_bytes

    def freeze(self) -> Iterator[bytes]:
        """Return an iterator over the present records, which later writes do not affect.

        It takes constant time (copy on write). The next call invalidates an unfinished iterator.
        """
        frozen = self._frozen_records = {}
        return self._iterate_frozen(frozen, len(self._keys))

    def _iterate_frozen(self, frozen: dict[str, bytes], count: int) -> Iterator[bytes]:
        try:
            for key in islice(self._keys, count):
                assert self._frozen_records is frozen, "the map was frozen again"
                yield frozen.get(key) or self.records[key]
        finally:
            if self._frozen_records is frozen:
                self._frozen_records = None

    def split(self, at: str) -> tuple["VersionMap", "VersionMap"]:
        """Return the keys before ``at``, and the others."""
        lower = VersionMap({key: record for key, record in self.records.items() if key < at})
        upper = VersionMap({key: record for key, record in self.records.items() if key >= at})
        # The range's last snapshot and its log still have the upper keys.
        lower.peak_bytes = self.peak_bytes
        lower.replaced_bytes = self.replaced_bytes + upper.size_bytes
        lower.version_changes = self.version_changes
        return lower, upper


def decode_record(record: bytes) -> storage_pb2.Version:
    return raft_pb2.SnapshotChunk.FromString(record).keys[0].version


def split_chunk(data: bytes) -> list[bytes]:
    """Split a well-formed serialised chunk into the record of each key, and the other fields.

    The keys come first, because fields are serialised in the order of their numbers.
    """
    parts, start = [], 0
    while start < len(data) and data[start] == _KEYS_TAG:
        position, length, shift = start + 1, 0, 0
        while data[position] >= 0x80:
            length |= (data[position] & 0x7F) << shift
            position, shift = position + 1, shift + 7
        end = position + 1 + (length | data[position] << shift)
        parts.append(data[start:end])
        start = end
    parts.append(data[start:])
    return parts
