"""Invariant checking: a watcher sees every step and ends the simulation on a violation.

A family defines its own invariants. For the backend at ``package.module:attribute``, the function
``invariants(settings, nodes)`` returns them as a ``InvariantWatcher``. That function is looked up

- as attribute ``invariants`` of ``package.module`` when that is a function or has such a function
  (so a module of one file can define or borrow it), else
- in the submodule ``package.module.invariants``.

A backend that has neither is simulated without invariants. This module knows no family by name, and
a family imports nothing from it: a violation is an AssertionError that names the invariant and the
node.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from importlib import import_module
from importlib.util import find_spec
from typing import Any, Protocol, TypeAlias, cast

from google.protobuf.message import Message

from replication.errors import OperationError
from replication.protocol import Core, Effect, NodeId, RequestBody, Response
from replication.wording.error_location import format_error_location

Result: TypeAlias = Response | OperationError


@dataclass(eq=False, slots=True)
class ClientCall:
    """One request from a client to one simulated node, with the callback for its response."""

    client: str
    body: RequestBody
    timeout_ns: int  # for the node
    answer: Callable[["ClientCall", int, Result], None]  # (call, when it leaves the node, result)
    open: bool = True  # the client still waits


class InvariantWatcher(Protocol):
    """Observes every step of every node, and raises AssertionError if an invariant is violated.

    ``stepped`` sees the node's in-memory state, which may not be durable or visible to other nodes
    yet. If it returns a token other than None, that token is passed to ``released`` once all writes
    of the step are durable, before the effects that follow those writes are performed. A crash
    before then discards the token with those effects. ``stopped`` is called a second time if the
    disk is wiped. ``clock_runs`` is called before every start and whenever the rate of a node's
    clock changes, because some guarantees depend on that rate.
    """

    def clock_runs(self, node: NodeId, ppm: int) -> None: ...

    def started(self, node: NodeId, core: Core) -> None: ...

    def submitted(self, node: NodeId, body: RequestBody) -> None: ...

    def stepped(self, node: NodeId, core: Core, effects: Sequence[Effect]) -> object | None: ...

    def released(self, node: NodeId, core: Core, token: object) -> None: ...

    def replied(self, node: NodeId, body: RequestBody, result: Result) -> None: ...

    def stopped(self, node: NodeId, wiped: bool) -> None: ...


class TrafficObserver(Protocol):
    """An observer that is notified of every simulated message when it is sent.

    ``at_ns`` is the time at which the message will arrive, or None if it is lost.
    """

    def on_peer_messages(
        self, sender: NodeId, receiver: NodeId, messages: Sequence[Message], at_ns: int | None
    ) -> None: ...

    def on_client_request(
        self, client: str, node: NodeId, body: RequestBody, at_ns: int | None
    ) -> None: ...

    def on_client_response(
        self, node: NodeId, client: str, result: Result, leave_ns: int, at_ns: int | None
    ) -> None: ...


class CoreFailed(Exception):
    """Raised when a node's protocol code, or an invariant check on it, raises ``error``."""

    def __init__(self, node: NodeId, error: Exception) -> None:
        self.description = f"{type(error).__name__}: {error}".removesuffix(": ")
        self.where = format_error_location(error)
        super().__init__(f"{node}: {self.description}")
        self.node = node
        self.error = error


WatcherFactory = Callable[[Any, tuple[NodeId, ...]], InvariantWatcher]


def find_invariants(path: str) -> WatcherFactory | None:
    """Return the factory for the invariant checker of the backend at ``path``.

    Returns None if the backend defines no invariants.
    """
    module_name = path.partition(":")[0]
    module = import_module(module_name)
    factory = getattr(module, "invariants", None)
    if factory is None and hasattr(module, "__path__"):
        name = f"{module_name}.invariants"
        factory = import_module(name) if find_spec(name) is not None else None
    if factory is not None and not callable(factory):
        factory = getattr(factory, "invariants", None)
    return cast(WatcherFactory | None, factory)
