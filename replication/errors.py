"""The exception hierarchy, and whether a failed operation may still have taken effect.

    ReplicationError
    ├── OperationError          an operation was refused or is not known to have taken effect
    │   ├── InvalidRequest      definite
    │   │   ├── NoMember        definite
    │   │   └── TooManySiblings definite
    │   ├── Conflict            definite
    │   ├── NotLeader           definite
    │   ├── QuorumUnreachable   definite
    │   ├── Overloaded          definite
    │   │   └── TryAgain        definite
    │   ├── WrongCluster        definite
    │   ├── Unreachable         definite, raised only by the client
    │   ├── Expired             definite, raised only by the client
    │   ├── NothingRead         definite, raised only by the client
    │   ├── LeadershipLost      indefinite
    │   ├── QuorumTimeout       indefinite
    │   │   └── ForwardingTimeout
    │   └── Indefinite          any unclassified error
    ├── Siblings                an application asked for one value of a key that has several
    ├── ConfigError             invalid user input: all problems at once
    │   └── UnknownName         no scenario, system, setting, lab or run has this name
    ├── WrongHook               a protocol's method cannot take the arguments that it is called with
    ├── NodeFailed              a node did not start, or the cluster does not serve
    │   └── DaemonGone          the daemon of a long-running cluster has exited
    ├── DiskFull                the results of a run could not be written
    └── CorruptStore            disk corruption: stop the node

A *definite* error means that the operation did not and never will take effect: the history says
``fail``. An *indefinite* one means that it may have, or may yet: the history says ``unknown``.
A failed read is always ``fail``, since it has no effect to be unsure of.

The gRPC status of each class is chosen so that a client that ignores our error details errs on the
safe side: gRPC libraries generate UNAVAILABLE, DEADLINE_EXCEEDED and RESOURCE_EXHAUSTED themselves,
but never FAILED_PRECONDITION, ABORTED or INVALID_ARGUMENT (grpc/grpc, doc/statuscodes.md).
"""

import errno
import re
from collections.abc import Mapping, Sequence
from functools import cache
from inspect import Parameter, signature
from typing import Any, ClassVar, cast

ERROR_DOMAIN = "replication"
TIMEOUT = "TIMEOUT"  # the code of an ``Indefinite`` error if a node did not answer in time


class ReplicationError(Exception):
    """The base class of all errors that this project raises. Catch it only at entry points."""

    def __reduce__(self) -> tuple[Any, ...]:
        """Pickle without the constructor, whose parameters differ from ``args`` in subclasses."""
        return _new_error, (type(self), self.args), self.__dict__


def _new_error(error_type: type[ReplicationError], args: tuple[object, ...]) -> ReplicationError:
    error = error_type.__new__(error_type)
    error.args = args
    return error


class ConfigError(ReplicationError):
    """Invalid user input. Carries every problem found, one line each, with its location."""

    def __init__(self, problems: Sequence[str]) -> None:
        assert problems, "a ConfigError names at least one problem"
        super().__init__("\n".join(problems))
        self.problems = tuple(problems)

    def without_source(self) -> str:
        """Return the first problem, without the name of the scenario in front."""
        return re.sub(r"^\S+: ", "", self.problems[0], count=1)


class UnknownName(ConfigError):
    """A failed lookup of ``name``. The message is ``problem`` followed by ``hint``.

    If ``name`` is a valid name of another kind, the command line replaces the hint.
    """

    def __init__(self, name: str, problem: str, hint: str) -> None:
        super().__init__([problem + hint])
        self.name, self.problem = name, problem


class Siblings(ReplicationError):
    """A key has several ``values``, whose writers had not seen each other's."""

    def __init__(self, key: str, values: Sequence[bytes]) -> None:
        super().__init__(key, values)
        self.key, self.values = key, values

    def __str__(self) -> str:
        return (
            f"{self.key!r} has {len(self.values)} siblings, from writers that had not read each "
            "other's values; merge the read's `values`, and put the result"
        )


class WrongHook(ReplicationError, TypeError):
    """A hook of a ``Replica`` is due, but the subclass declares it with a wrong signature."""


class WrongState(ReplicationError, TypeError):
    """A ``Replica`` has an attribute or a class that its host cannot use. No line is to blame."""


def check_format(location: object, file_format: object, newest: int) -> None:
    """Raise ConfigError unless ``file_format`` is a format version from 1 to ``newest``.

    ``location`` names the file in the error message.
    """
    if type(file_format) is int and 1 <= file_format <= newest:
        return
    known = f"1 to {newest}" if newest > 1 else "1"
    if type(file_format) is int and file_format > newest:
        message = (
            f"written by a newer version in format {file_format}; "
            f"this version reads {known}: upgrade"
        )
    else:
        message = f"format is {file_format!r}, expected {known}"
    raise ConfigError([f"{location}: {message}"])


class NodeFailed(ReplicationError):
    """A node did not start or exited unexpectedly, or the cluster does not serve."""

    def __init__(self, node: str, message: str) -> None:
        super().__init__(message)
        self.node = node


class DaemonGone(NodeFailed):
    """The daemon has exited, and its cluster with it."""


class DiskFull(ReplicationError):
    """The results of a run could not be written. The message says what was kept, and where."""


def is_disk_full(error: OSError) -> bool:
    """Return whether a write failed for lack of space: on the disk, in a quota, or in a file."""
    return error.errno in (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)


class CorruptStore(ReplicationError):
    """A record in the middle of a store fails its checksum: the node must stop."""


class OperationError(ReplicationError):
    """A client operation failed, or its outcome is unknown.

    ``metadata`` holds the details of the error as strings, such as the current leader.
    """

    definite: ClassVar[bool] = False
    grpc_status: ClassVar[str] = "UNKNOWN"  # a name of grpc.StatusCode
    retry_after_ms: ClassVar[int | None] = None  # when trying again elsewhere or later makes sense

    def __init__(self, message: str, metadata: Mapping[str, object] | None = None) -> None:
        super().__init__(message)
        self.message = message
        self.metadata = {name: str(value) for name, value in (metadata or {}).items()}

    @property
    def reason(self) -> str:
        """The error's class name, as a history records it."""
        return type(self).__name__

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, OperationError):
            return NotImplemented
        return type(self) is type(other) and self.metadata == other.metadata

    def __hash__(self) -> int:
        return hash((type(self), tuple(sorted(self.metadata.items()))))


class InvalidRequest(OperationError):
    """The request is malformed, is too large, or asks for an unsupported consistency level."""

    definite = True
    grpc_status = "INVALID_ARGUMENT"


class NoMember(InvalidRequest):
    """The node to remove is not a member. An earlier attempt may have removed it."""

    def __init__(self, node: str, members: str) -> None:
        message = f"{node!r} is not a member; the members are {members}"
        super().__init__(message, {"node": node, "members": members})


class TooManySiblings(InvalidRequest):
    """The write would exceed the key's limit of siblings. The client should read the key first."""


class Conflict(OperationError):
    """A compare-and-set did not find the expected value. The client should read the key again."""

    definite = True
    grpc_status = "ABORTED"


class NotLeader(OperationError):
    """The node refused the request because it is not the leader. Nothing was written.

    ``leader`` is the leader that the node knows of. It may be out of date, and is empty if the node
    knows none. If key ranges have separate leaders, ``first_key`` is the first key of that leader's
    range. ``address`` is the leader's host:port for clients, or empty if the node does not know it.
    """

    definite = True
    grpc_status = "FAILED_PRECONDITION"
    retry_after_ms = 20

    def __init__(self, leader: str, term: int, first_key: str = "", address: str = "") -> None:
        hint = f"try {leader}" if leader else "no leader is known"
        metadata = {"leader": leader, "term": term}
        if first_key:
            metadata["first_key"] = first_key
        if address:
            metadata["address"] = address
            hint += f" at {address}"
        super().__init__(f"not the leader of term {term}; {hint}", metadata)
        self.leader = leader
        self.term = term
        self.first_key = first_key
        self.address = address


def _replicas(count: int) -> str:
    return "replica" if count == 1 else "replicas"


class QuorumUnreachable(OperationError):
    """The coordinator refused the request, before sending it, as too few replicas are alive."""

    definite = True
    grpc_status = "FAILED_PRECONDITION"
    retry_after_ms = 50

    def __init__(self, needed: int, alive: int, message: str = "") -> None:
        metadata = {"needed": needed, "alive": alive}
        super().__init__(message or f"needs {needed} {_replicas(needed)}, {alive} alive", metadata)


class Overloaded(OperationError):
    """The node shed the request, without executing it, because it has too much work.

    Clients limit their retries after this error. For a refusal with any other transient cause, use
    ``TryAgain``. With ``stopping``, the node is shutting down instead, and clients go to another.
    """

    definite = True
    grpc_status = "RESOURCE_EXHAUSTED"
    retry_after_ms = 50

    def __init__(self, message: str = "the node's inbox is full", stopping: bool = False) -> None:
        super().__init__(message, {"stopping": "true"} if stopping else None)
        self.stopping = bool(stopping)  # it is text when the error is decoded

    @property
    def is_load_shedding(self) -> bool:
        """Whether sending fewer requests would help."""
        return not (self.stopping or isinstance(self, TryAgain))


class TryAgain(Overloaded):
    """The node refused the request because of a transient state, such as a leadership transfer.

    The state has nothing to do with load. The base class is what earlier releases raised for it.
    """

    def __init__(self, message: str = "temporarily unavailable", stopping: bool = False) -> None:
        super().__init__(message, stopping)


class WrongCluster(OperationError):
    """The node refused the request, because its cluster is not the one that the client named."""

    definite = True
    grpc_status = "FAILED_PRECONDITION"

    def __init__(self) -> None:
        super().__init__("the node belongs to another cluster, or its cluster was replaced")


class Unreachable(OperationError):
    """The client has no connection to the node: nothing was sent."""

    definite = True
    grpc_status = "UNAVAILABLE"

    def __init__(self, node: str, cause: str = "") -> None:
        detail = f" ({cause})" if cause else ""
        super().__init__(f"no connection to {node}{detail}; nothing was sent", {"node": node})
        self.cause = cause


class Expired(OperationError):
    """The deadline passed while the client was still busy: nothing was sent."""

    definite = True
    grpc_status = "DEADLINE_EXCEEDED"

    def __init__(self) -> None:
        super().__init__("the deadline passed while the client was busy; nothing was sent")


class NothingRead(OperationError):
    """The read of a read-modify-write failed, so the write was not sent."""

    definite = True
    grpc_status = "FAILED_PRECONDITION"

    def __init__(self, why: str = "the read that this write depends on failed") -> None:
        super().__init__(why)


class LeadershipLost(OperationError):
    """The leader stepped down with the entry uncommitted: a later leader may commit or drop it."""

    grpc_status = "UNAVAILABLE"

    def __init__(self, term: int) -> None:
        message = f"the leader of term {term} stepped down before the entry was committed"
        super().__init__(message, {"term": term})
        self.term = term


class QuorumTimeout(OperationError):
    """Too few replicas responded before the deadline to form a quorum.

    Some replicas may have stored the write, and repair may later spread it to the others.
    """

    grpc_status = "DEADLINE_EXCEEDED"

    def __init__(self, got: int, needed: int, *, timeout: str = "", message: str = "") -> None:
        """``timeout`` names the node's own timeout, if that ended before the request's deadline.

        An error that is decoded from a response has the ``message`` that the node sent.
        """
        metadata = {"got": got, "needed": needed}
        when = f"within {timeout}" if timeout else "in time"
        message = message or f"{got} of {needed} {_replicas(needed)} answered {when}"
        super().__init__(message, metadata)


class ForwardingTimeout(QuorumTimeout):
    """The node passed the request to a coordinator or a leader, and got no result in time.

    A quorum of ``needed`` replicas may well be available. The base class is what earlier releases
    raised for it.
    """

    def __init__(self, message: str, needed: int = 1) -> None:
        OperationError.__init__(self, message, {"got": 0, "needed": needed})


class Indefinite(OperationError):
    """The outcome is unknown: a broken connection, a timeout, or an unrecognized error.

    ``code`` is the gRPC status that was seen, or the client's own code (``TIMEOUT``).
    """

    def __init__(self, code: str, message: str = "") -> None:
        super().__init__(message or code, {"code": code})
        self.code = code


_NODE_ERRORS: tuple[type[OperationError], ...] = (
    *(InvalidRequest, NoMember, TooManySiblings, Conflict, NotLeader, QuorumUnreachable),
    *(Overloaded, WrongCluster, LeadershipLost, QuorumTimeout),
)
# A client takes an unknown reason for an indefinite error. So a class that is added to a released
# one is sent with the reason of that class, and with its own name in the field ``kind``.
_BASE_BY_KIND: dict[type[OperationError], type[OperationError]] = {
    TooManySiblings: InvalidRequest,
    TryAgain: Overloaded,
    ForwardingTimeout: QuorumTimeout,
}


def encode_operation_error(error: OperationError) -> tuple[str, Mapping[str, str]]:
    """Return the reason and the metadata with which a node sends ``error``."""
    for kind, base in _BASE_BY_KIND.items():
        if isinstance(error, kind):
            return base.__name__, {**error.metadata, "kind": kind.__name__}
    return error.reason, error.metadata


@cache
def _constructor_parameters(error_type: type) -> Mapping[str, Parameter]:
    return signature(error_type).parameters


def decode_operation_error(
    reason: str, message: str, metadata: Mapping[str, str]
) -> OperationError:
    """Rebuild the exception that a node sent over gRPC.

    ``reason`` is the name of the exception class, and ``metadata`` holds its constructor arguments.
    If the class is unknown or the arguments do not parse, the result is ``Indefinite``, because the
    operation may have taken effect. An unknown ``kind`` is ignored.
    """
    error_type = next((cls for cls in _NODE_ERRORS if cls.__name__ == reason), None)
    if error_type is None:
        return Indefinite(metadata.get("code", reason or "UNKNOWN"), message)
    for kind, base in _BASE_BY_KIND.items():
        if base is error_type and metadata.get("kind") == kind.__name__:
            error_type = kind
            metadata = {name: value for name, value in metadata.items() if name != "kind"}
    fields: dict[str, Any] = {**metadata, "message": message, "metadata": metadata}
    try:
        arguments: dict[str, Any] = {
            name: int(fields[name]) if parameter.annotation is int else fields[name]
            for name, parameter in _constructor_parameters(cast(type, error_type)).items()
            if name in fields
        }
        return error_type(**arguments)
    except (TypeError, ValueError):
        return Indefinite("MALFORMED_ERROR", f"{reason}: {message}")
