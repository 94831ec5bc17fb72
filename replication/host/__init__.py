"""One operating-system process around one core.

The core decides, the host acts. One owner (``node.Node``) calls the core and nobody else does; it
takes everything that waits in its bounded inbox in one turn, asks the core to flush, and hands the
effects to ``effects.Performer``, which performs them in list order: nothing behind a ``Persist``
leaves the process before that write is durable. All persists of a turn, and of the turns that pass
while the disk is busy, share one ``fdatasync`` in a worker thread.

    config     what the process is told, and how a launcher starts it
    main       start-up, signals, the end; ``lifeline`` ties it to the life of the launcher
    zygote     forks nodes from a process that has imported everything
    process    one node assembled from the following
    node       the owner of the core: inbox, turns, timer, the log of what was observed
    effects    order and group commit
    progress   the file of replication progress, for replication lag
    store      the append-only log on disk and the ordered maps in memory
    links      connections to the peers, and probes that measure how long messages take
    server     the gRPC server, which takes calls as they come
    services   what it serves

A node starts in a fraction of a second and five of them share two cores: nothing here imports
numpy, pydantic, or anything of plan, run, analysis, report and cli.
"""
