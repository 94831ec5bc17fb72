"""Executes a plan on any implementation of ``replication.system.System``.

    execute      one side of a run from start to end, or both sides with the same faults
    load         the load generator: every client's operations, on time
    load_slices  a closed loop in slices, which two clusters run together or in turns
    preload      writes every key before the load
    nemesis      the faults of a plan, on schedule
    faults       the handler that injects and heals each kind of node or link fault
    node_state   the combined state of overlapping faults on one node
    operator     membership changes and leadership transfers
    convergence  after healing: wait until the cluster serves and its replicas converge
    catch_up     how long the replicas take to get what they lacked when the faults ended
    background   the tasks that run next to the stages, and their failures
    lag          the replication lag of each write, from the progress that nodes report
    version_graph which stored version replaced which, from the changes that nodes report

All waiting uses asyncio or the system's clock, so time may be virtual.
"""
