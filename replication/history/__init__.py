"""The recorded history of a run.

record      operations, node events and faults on one clock
files       the on-disk format
migration   reads the formats of earlier releases
load_steps  the steps of a search for the capacity
load_slices the slices of a paired measurement of the throughput
steps       optional trace of a simulated run: which message caused which
"""

from replication.history.record import (
    CPU_SHARE_MAX,
    PRELOAD_CLIENT_PREFIX,
    SEND_LAG_NS_P99_MAX,
    WAITED_SHARE_MAX,
    CatchUp,
    ContentsSample,
    DriverReport,
    FaultRecord,
    History,
    HostReport,
    LagSamples,
    LinkTotals,
    MachineReport,
    NodeCatchUp,
    NodeEvent,
    Operation,
    OperationKind,
    Outcome,
    Phase,
    ReplicaContents,
    SeenVersion,
    VersionGraph,
    extra_client_name,
    faults_end_ns,
    planned_client,
)

__all__ = [
    "CPU_SHARE_MAX",
    "PRELOAD_CLIENT_PREFIX",
    "SEND_LAG_NS_P99_MAX",
    "WAITED_SHARE_MAX",
    "CatchUp",
    "ContentsSample",
    "DriverReport",
    "FaultRecord",
    "History",
    "HostReport",
    "LagSamples",
    "LinkTotals",
    "MachineReport",
    "NodeCatchUp",
    "NodeEvent",
    "Operation",
    "OperationKind",
    "Outcome",
    "Phase",
    "ReplicaContents",
    "SeenVersion",
    "VersionGraph",
    "extra_client_name",
    "faults_end_ns",
    "planned_client",
]
