"""Executes a plan on a ``replication.system.System``, whatever that is made of.

    execute   one side of a run from start to end, or both sides with the same faults
    load      the load driver: every client's operations, on time
    nemesis   the faults of a plan, on schedule
    faults    what each kind of fault does to nodes and links, and how it is healed
    machine   a node that several faults may strike at once
    operator  changes of members and of the leader
    settle    after healing: wait until the cluster serves and its replicas agree
    lag       the replication lag of each write, from the progress that nodes report

It waits by asyncio and by the clock of the system, so time may be virtual.
"""
