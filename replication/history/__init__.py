"""What happened in a run.

record   operations, node events and faults on one clock
files    the same on disk
delays   how long messages took, one way
steps    of a simulated run, recorded on demand: which message led to which
"""

from replication.history.record import (
    CPU_SHARE_MAX,
    PRELOAD_CLIENT_PREFIX,
    SEND_LAG_NS_P99_MAX,
    WAITED_SHARE_MAX,
    ContentsSample,
    DriverReport,
    FaultRecord,
    History,
    LagSamples,
    LinkTotals,
    MachineReport,
    NodeEvent,
    Operation,
    OperationKind,
    Outcome,
    Phase,
    ReplicaContents,
    SeenVersion,
)

__all__ = [
    "CPU_SHARE_MAX",
    "PRELOAD_CLIENT_PREFIX",
    "SEND_LAG_NS_P99_MAX",
    "WAITED_SHARE_MAX",
    "ContentsSample",
    "DriverReport",
    "FaultRecord",
    "History",
    "LagSamples",
    "LinkTotals",
    "MachineReport",
    "NodeEvent",
    "Operation",
    "OperationKind",
    "Outcome",
    "Phase",
    "ReplicaContents",
    "SeenVersion",
]
