"""Auxiliary invariants: the rules that a protocol's safety proof rests on, checked node by node.

A node that breaks such a rule, for instance by counting a vote twice, violates a guarantee only in
rare schedules. The rule itself is broken far more often, so a fuzzer finds the bug much sooner.

The backend at ``package:attribute`` defines its rules as ``invariants(settings)`` in the module
``package.auxiliary_invariants``. They apply to one implementation, whereas ``invariants`` states
what every implementation of the protocol guarantees, such as a solution of a lab.
"""

from collections.abc import Callable, Iterable, Sequence
from importlib import import_module
from importlib.util import find_spec
from random import Random
from reprlib import Repr
from typing import TYPE_CHECKING, Any, Protocol, cast

from replication.node.turns import RecoveredPart, Turn
from replication.protocol import Core, Effect, Instant, Membership, NodeId, RequestBody, RequestId
from replication.simulation.disk import Disk
from replication.simulation.triggers import Frames

if TYPE_CHECKING:
    from replication.simulation.world import ClusterSpec

# Turns between two recovery checks of a node. One is added for each record on its disk, so that the
# checks take a constant fraction of the time.
RECOVERY_CHECK_TURNS = 40

_SHORT = Repr()
_SHORT.maxstring = _SHORT.maxother = 120


class AuxiliaryInvariants(Protocol):
    """Observes the turns of all nodes, and raises AssertionError if one breaks a rule.

    The effects of a turn are seen before they are performed, so a crash may still discard them.
    """

    def started(self, node: NodeId, core: Core) -> None: ...

    def stepped(self, node: NodeId, core: Core, turn: Turn) -> None: ...

    def recovered_state(self, core: Core, restarted: Core) -> Iterable[RecoveredPart]:
        """Return the parts of the state of ``core`` that a restart must restore.

        All writes of ``core`` are durable. ``restarted`` was started from the same disk for this
        comparison only, and may be modified.
        """


def find_auxiliary_invariants(path: str) -> Callable[[Any], AuxiliaryInvariants] | None:
    """Return the factory for the auxiliary invariants of the backend at ``path``, if it has any."""
    package = path.partition(":")[0]
    name = f"{package}.auxiliary_invariants"
    if not hasattr(import_module(package), "__path__") or find_spec(name) is None:
        return None
    return cast(Callable[[Any], AuxiliaryInvariants], import_module(name).invariants)


class NodeChecker:
    """Passes the turns of one node to the auxiliary invariants, and checks its recovery."""

    def __init__(self, invariants: AuxiliaryInvariants, node: NodeId, spec: "ClusterSpec") -> None:
        self._invariants = invariants
        self._node = node
        self._spec = spec
        self._turns_until_check = RECOVERY_CHECK_TURNS
        self.requests: list[tuple[RequestId, RequestBody]] = []  # submitted in this turn

    def started(self, core: Core) -> None:
        self._invariants.started(self._node, core)

    def stepped(self, core: Core, now: Instant, frames: Frames, effects: Sequence[Effect]) -> None:
        messages = [(sender, message) for sender, frame in frames for message in frame]
        turn, self.requests = Turn(now.monotonic_ns, messages, self.requests, effects), []
        self._turns_until_check -= 1
        self._invariants.stepped(self._node, core, turn)

    def check_recovery_if_due(self, core: Core, now: Instant, disk: Disk) -> None:
        """Compare ``core`` with a copy that starts from ``disk``, which has all its writes."""
        if self._turns_until_check > 0:
            return
        self._turns_until_check = RECOVERY_CHECK_TURNS + disk.record_count
        spec = self._spec
        assert spec.backend.create is not None, "real databases are never simulated"
        restarted = spec.backend.create(
            Membership(self._node, spec.nodes), spec.settings, Random(0)
        )
        restarted.start(now, disk)
        check_recovery(self._node, self._invariants.recovered_state(core, restarted))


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
