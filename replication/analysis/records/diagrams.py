"""Input data of the space-time diagram of one key."""

from dataclasses import dataclass, field


@dataclass(slots=True)
class NodeMark:
    """A node event, drawn as a marker on that node's row of a diagram."""

    at_ns: int
    node: str
    kind: str  # event type: "siblings", "resolved", "dropped", "repaired", "undone" or "hint"
    words: str  # description of the event, without a full stop
    versions: list[str] = field(default_factory=list)  # ids of the writes involved in the event


@dataclass(slots=True)
class OperationMark:
    """A client operation, drawn as a bar on that client's row of a diagram."""

    client: str
    kind: str
    outcome: str
    start_ns: int  # invocation time
    end_ns: int  # completion time, or the end of the diagram
    node: str | None  # node that was contacted last
    words: str
    replicas: list[str] = field(default_factory=list)  # replicas that formed the quorum
    versions: list[str] = field(default_factory=list)  # ids of the versions written or returned
    context: list[str] = field(default_factory=list)  # for a write, ids of the writes it replaced


@dataclass(slots=True)
class SpaceTimeDiagram:
    """Space-time diagram of one key: its writes, its reads and the versions they saw."""

    key: str
    end_ns: int
    why: str  # reason why this key and time were chosen
    names: dict[str, str] = field(default_factory=dict)  # write id -> label with value and dot
    nodes: list[NodeMark] = field(default_factory=list)
    operations: list[OperationMark] = field(default_factory=list)
    left_out: str = ""
