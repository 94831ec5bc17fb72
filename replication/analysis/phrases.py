"""Shared phrases for witnesses and causes: times, writes and nodes.

A phrase that two checks need belongs here. Times are seconds after the load began, as in scenario
files and in the report.
"""

from collections.abc import Iterable

from replication.analysis.findings import Witness
from replication.analysis.view import View, Window, begun
from replication.history import Operation, OperationKind, SeenVersion
from replication.wording.amounts import duration_ns as duration_ns
from replication.wording.phrases import event as event
from replication.wording.phrases import listed as listed
from replication.wording.phrases import plural as plural

_VALUE_CHARACTERS_MAX = 32
_FILLING_CHARACTERS_MIN = 4


def moment(view: View, at_ns: int) -> str:
    """Return "12.413 s"."""
    return f"{(at_ns - view.history.load_start_ns) / 1e9:.3f} s"


def quoted(value: str | None) -> str:
    """Return a value in quotes, shortened and without padding."""
    if value is None:
        return "nothing"
    bare = value.rstrip(value[-1:])
    if len(value) - len(bare) > _FILLING_CHARACTERS_MIN:
        return f"'{bare[:_VALUE_CHARACTERS_MAX]}...'"
    if len(value) > _VALUE_CHARACTERS_MAX:
        value = value[:_VALUE_CHARACTERS_MAX] + "..."
    return f"'{value}'"


def write(view: View, write_id: str | None) -> str:
    """Return the description of a write: "c2:9 (put 'v9')"."""
    operation = view.writes.get(write_id or "")
    if operation is None:
        return write_id or ""
    if operation.kind is OperationKind.DELETE:
        return f"{write_id} (delete)"
    verb = "put" if operation.kind is OperationKind.PUT else "compare-and-set to"
    return f"{write_id} ({verb} {quoted(operation.value)})"


def made(view: View, operation: Operation) -> str:
    """Describe a write, naming its client unless the write id already does."""
    description = write(view, operation.write_id)
    if (operation.write_id or "").startswith(f"{operation.client}:"):
        return description
    return f"{operation.client}'s {description}"


def versions(view: View, seen: Iterable[SeenVersion]) -> str:
    return listed([write(view, version.write_id) for version in seen])


def effect(view: View, operation: Operation) -> str:
    """Describe the evidence that a version existed: its acknowledgement, or a read of it."""
    how = f"read by {operation.client}" if operation.kind is OperationKind.GET else "acknowledged"
    return f"{how}{served(operation)} at {end(view, operation)}"


def told(view: View, operation: Operation) -> str:
    """Describe an operation: "c2:9 (put 'v9') of k at 1.203 s", or a read's result and time."""
    if operation.kind is OperationKind.GET:
        result = versions(view, operation.seen) if operation.seen else "nothing"
        action = f"{operation.client} read {result} of"
    else:
        action = f"{made(view, operation)} of"
    return f"{action} {operation.key}{served(operation)} at {end(view, operation)}"


def end(view: View, operation: Operation) -> str:
    """Format an operation's completion time, or its invocation time if it never completed."""
    return moment(view, operation.complete_ns or operation.invoke_ns)


def served(operation: Operation) -> str:
    """Return " by n4 in term 3", or for a read " from n4 with n1 and n2", as far as known."""
    if operation.node is None:
        return ""
    by = f" {'from' if operation.kind is OperationKind.GET else 'by'} {operation.node}"
    if operation.term is not None:
        return f"{by} in term {operation.term}"
    others = [name for name in operation.replicas if name != operation.node]
    if operation.replicas and not others:
        return f"{by} alone"
    return by + (f" with {listed(others)}" if others else "")


def witness(
    text: str, shown: Iterable[Operation], at: Operation, at_ns: int | None = None
) -> Witness:
    """Return a witness on the key of ``at`` with the operations that prove it, in order of time."""
    ordered = sorted({op.index: op for op in shown}.values(), key=begun)
    moment_ns = at.complete_ns if at_ns is None else at_ns
    return Witness(text, at.key, [op.index for op in ordered], moment_ns)


def missed(view: View, read: Operation, why: str, shown: Iterable[Operation]) -> Witness:
    """Return the witness for a read that missed a write; ``why`` says why it had to see it."""
    result = f"got {versions(view, read.seen)}" if read.seen else "found nothing"
    text = (
        f"{read.client} began to read {read.key}{served(read)} at {moment(view, read.invoke_ns)} "
        f"and {result}, although {why}."
    )
    return witness(text, [*shown, read], read, read.invoke_ns)


def fault_on(view: View, node: str, window: Window) -> str | None:
    """Describe the effect of a fault on ``node``; None if the node was not affected."""
    fault = window.fault
    start, end = moment(view, window.start_ns), moment(view, window.end_ns)
    if node in fault.nodes:
        match fault.kind:
            case "kill":
                return f"{node} was killed at {start} and restarted by {end}"
            case "stop":
                return f"{node} was shut down at {start} and restarted by {end}"
            case "restart":
                return f"{node} was restarted at {start}"
            case "pause":
                return f"{node} was paused from {start} to {end}"
            case "delay" | "loss":
                return f"the links of {node} had {fault.kind} from {start} to {end}"
    for side in fault.sides:
        others = [name for name in view.history.nodes if name not in side]
        if node in side and others:
            return f"{node} was partitioned from {listed(others)} from {start} to {end}"
    if node in fault.nodes:
        return f"fault '{fault.kind}' was active on {node} from {start} to {end}"
    return None
