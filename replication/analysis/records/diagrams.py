"""Input data of the report's diagrams."""

from dataclasses import dataclass, field


@dataclass(slots=True)
class NodeMark:
    """A node event, drawn as a marker on that node's row of a diagram."""

    at_ns: int
    node: str
    kind: str  # event type: "pre-vote", "stood", "granted", "refused", "leads", "suspects", ...
    words: str  # description of the event, without a full stop
    sent_ns: int | None = None  # for a vote, the time at which the candidate requested it
    sender: str | None = None  # for a vote, the candidate that requested it
    versions: list[str] = field(default_factory=list)  # ids of the writes involved in the event


@dataclass(slots=True)
class OperationMark:
    """A client operation, drawn as a bar on that client's row of a diagram."""

    client: str
    kind: str
    outcome: str
    start_ns: int  # invocation time
    end_ns: int  # completion time, or the end of the diagram
    turned_ns: int | None  # time of the last retry; None: no retry
    node: str | None  # node that was contacted last
    attempts: int
    redirects: int
    words: str
    replicas: list[str] = field(default_factory=list)  # replicas that formed the quorum
    versions: list[str] = field(default_factory=list)  # ids of the versions written or returned
    context: list[str] = field(default_factory=list)  # for a write, ids of the writes it replaced


@dataclass(slots=True)
class FailoverDiagram:
    """Timeline of all nodes and clients around one fault."""

    start_ns: int
    end_ns: int
    election_start_ns: int | None  # start of the magnified election; None: no election
    election_end_ns: int | None
    nodes: list[NodeMark] = field(default_factory=list)
    operations: list[OperationMark] = field(default_factory=list)
    left_out: str = ""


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
