"""The preconditions and resulting versions of a single-key write or a transaction."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Final, TypeAlias

from replication.errors import Conflict
from replication.protocol import StorageResponse
from replication.v1 import storage_pb2

Command: TypeAlias = (
    storage_pb2.PutRequest
    | storage_pb2.DeleteRequest
    | storage_pb2.CompareAndSetRequest
    | storage_pb2.TransactRequest
)
Check: TypeAlias = storage_pb2.CompareAndSetRequest | storage_pb2.TransactCheck

# The type of the response to each type of command.
WRITE_RESPONSES: Final[Mapping[type[Command], type[StorageResponse]]] = {
    storage_pb2.PutRequest: storage_pb2.PutResponse,
    storage_pb2.DeleteRequest: storage_pb2.DeleteResponse,
    storage_pb2.CompareAndSetRequest: storage_pb2.CompareAndSetResponse,
    storage_pb2.TransactRequest: storage_pb2.TransactResponse,
}


def preconditions_of(command: Command) -> Iterable[Check]:
    if isinstance(command, storage_pb2.TransactRequest):
        return command.checks
    return (command,) if isinstance(command, storage_pb2.CompareAndSetRequest) else ()


def passes_check(check: Check, version: storage_pb2.Version | None) -> bool:
    """Return whether a key's stored ``version`` has the value that ``check`` expects.

    A missing or deleted key passes only a check that has no expected value.
    """
    if version is None or version.tombstone:
        return not check.HasField("expected")
    return check.HasField("expected") and version.value == check.expected


def conflict_error(key: str) -> Conflict:
    return Conflict(f"{key} does not hold the expected value", {"key": key})


def versions_written_by(command: Command) -> Sequence[tuple[str, storage_pb2.Version]]:
    """Return the keys that a command changes, and their new versions.

    A delete leaves a tombstone: a read must be able to say which delete it saw. Of a counter or set
    update, only the key and the write id are final: ``ordered_updates`` computes its version.
    """
    first = command.write_id
    if type(command) is storage_pb2.TransactRequest:
        return [
            (
                write.key,
                storage_pb2.Version(
                    value=write.value,
                    tombstone=not write.HasField("value"),
                    write_id=storage_pb2.WriteId(client_id=first.client_id, sequence=sequence),
                ),
            )
            for sequence, write in enumerate(command.writes, first.sequence)
        ]
    version = storage_pb2.Version()
    version.write_id.CopyFrom(first)
    if type(command) is storage_pb2.DeleteRequest:
        version.tombstone = True
    else:
        version.value = command.value
    return ((command.key, version),)
