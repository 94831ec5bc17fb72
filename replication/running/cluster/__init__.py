"""Clusters of node processes on this machine, or on several (``Machine``).

    launcher    ``Cluster``: starts all nodes of a cluster and stops them on every exit path
    machine     the nodes on one machine: their folders, signals and ``ports``
    process     lifecycle of one node process, with evidence that each fault took effect
    control     calls to the nodes' control service
    processes   a cluster as a ``replication.system.System``, for a run or the cluster daemon
    execute     one side of a run, with a probe for ``disk_stalls``
    together    several clusters at the same time, each with a ``driver`` process
    reuse       a cluster that serves several runs, each in its own ``run_namespace``
    event_loop  the event loop of a run, and the signals that end it
    links       faults on the links between nodes, and between clients and nodes

No node outlives the process that owns it. The owner stops all nodes on every exit path. If the
owner is killed, each node sees EOF on its stdin and, on Linux, gets a signal
(``replication.running.host``).
"""

import replication.running.client  # noqa: F401  (silences gRPC's logging; must run before grpc is imported)
