"""Finds a backend's invariants (``replication.node.invariants``), and reports their violations.

For the backend at ``package.module:attribute``, the function ``invariants(settings, nodes)``
returns them. That function is looked up

- as attribute ``invariants`` of ``package.module`` when that is a function or has such a function
  (so a module of one file can define or borrow it), else
- in the submodule ``package.module.invariants``.

Auxiliary invariants are found in the same way, as the attribute or the submodule
``auxiliary_invariants``. A backend that has neither is simulated without invariants.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from importlib import import_module
from importlib.util import find_spec
from reprlib import Repr
from typing import Any, Protocol, cast

from google.protobuf.message import Message

from replication.node.invariants import Invariants, RecoveredPart
from replication.node.invariants import Result as Result
from replication.protocol import NodeId, RequestBody
from replication.wording.error_location import format_error_location

_SHORT = Repr()
_SHORT.maxstring = _SHORT.maxother = 120


@dataclass(eq=False, slots=True)
class ClientCall:
    """One request from a client to one simulated node, with the callback for its response."""

    client: str
    body: RequestBody
    timeout_ns: int  # for the node
    answer: Callable[["ClientCall", int, Result], None]  # (call, when it leaves the node, result)
    open: bool = True  # the client still waits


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


InvariantsFactory = Callable[[Any, tuple[NodeId, ...]], Invariants[Any]]


def find_invariants(path: str, name: str = "invariants") -> InvariantsFactory | None:
    """Return the factory for the set of invariants ``name`` of the backend at ``path``, if any."""
    module_name = path.partition(":")[0]
    module = import_module(module_name)
    factory = getattr(module, name, None)
    if factory is None and hasattr(module, "__path__") and find_spec(f"{module_name}.{name}"):
        factory = import_module(f"{module_name}.{name}")
    if factory is not None and not callable(factory):
        factory = getattr(factory, "invariants", None)
    return cast(InvariantsFactory | None, factory)


def check_recovery(node: NodeId, parts: Iterable[RecoveredPart]) -> None:
    """Raise AssertionError if a restart of ``node`` would change one of ``parts``."""
    for name, value, recovered in parts:
        if value == recovered:
            continue
        where = ""
        if isinstance(value, dict) and isinstance(recovered, dict):
            key = next(key for key in value | recovered if value.get(key) != recovered.get(key))
            where, value, recovered = f" for {key!r}", value.get(key), recovered.get(key)
        raise AssertionError(
            f"Crash recovery: a restart would change the {name} of {node}{where} "
            f"from {_SHORT.repr(value)} to {_SHORT.repr(recovered)}"
        )
