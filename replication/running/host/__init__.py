"""The node process: runs one protocol core with a real network, disk and clock.

The core decides, the host acts. Only ``node.HostNode`` calls the core. In one turn it drains its
bounded inbox, asks the core to flush, and passes the effects to ``effects.EffectExecutor``, which
performs them in list order: no effect after a ``Persist`` leaves the process before that write is
durable. All persists of a turn, and of the turns that run while the disk is busy, share one
``fdatasync``. It runs on the event loop's thread while the disk is fast, and else in a worker
thread.

    config       the process's configuration, and how a launcher starts it
    main         start-up, signals, shutdown; ``parent_watch`` ends the process with its launcher
    fork_server  forks nodes from a process that has preloaded their modules
    process      one node assembled from the following
    node         the owner of the core: inbox, turns, timer, event log
    turns        when a turn begins; ``timers`` has timers that are more precise than the loop's
    effects      effect ordering and group commit
    progress     the file of replication progress, for replication lag and convergence
    log_files    bounds the size of a long-running cluster's logs
    contents     lists the replica's keys without blocking the node
    store        the append-only log on disk and the ordered maps in memory
    links        connections to the peers (``framing``)
    server       the gRPC server, which accepts waiting calls in batches
    services     the gRPC storage and control services
    forwarding   passes clients' operations from a follower to the leader (``forwarding_queue``)
    health       the gRPC health service
    interceptor  checks credentials (``authentication``), and turns errors into gRPC statuses

A node must start in a fraction of a second with five nodes on two cores, so nothing here imports
numpy, pydantic, or the packages plan, run, analysis, report and cli.
"""
