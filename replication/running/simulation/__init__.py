"""Deterministic simulation: runs the real protocol code in virtual time, from one seed.

``replication.running.runner`` executes a plan here as it does on real processes, and produces the
same kind of history; only ``simulated`` distinguishes them. There is no real clock and no thread:
one queue of actions, timed in integer nanoseconds, also drives asyncio, and all randomness comes
from named streams of the seed. Equal arguments give equal histories, byte for byte, in every
process.

    execute     ``simulate``: one side of a plan
    cluster     a ``replication.system.System`` backed by a ``World``
    world       ``node`` (turns, timer), ``effects`` (order, group commit), ``disk``, ``network``
                and ``stale_answers``
    loop        the queue of actions, and an asyncio event loop on top of it
    invariants  finds a backend's invariants, which see every step
    triggers    stops a node at the protocol event that a fault waits for
    recording   records which message caused which step, on request
    isolation   gives each node its own copy of a ``Replica``'s module

A virtual node follows ``replication.protocol`` as the real host does: a turn processes all inputs
that have arrived and flushes once; no effect after a ``Persist`` is performed before the sync that
covers it; writes made while a sync is in flight share the next. A process that crashes loses its
memory and its unwritten data; a random prefix of a sync in flight survives. A paused process
resumes with all inputs that queued up and with its timers overdue.

Unlike with real processes, processing has a constant cost, clients cost nothing, and the machine
has no other load. So latencies have the right magnitude but no long tail of their own.
"""
