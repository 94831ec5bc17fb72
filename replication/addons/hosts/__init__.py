"""Real nodes on the machines of a Dask cluster: `replication compare --hosts`.

    discovery     finds one worker on each machine, and prepares it
    connectivity  checks that no firewall separates the machines
    worker        what runs in a worker: it starts, signals and stops ordinary node processes
    remote        the same as a ``running.cluster.machine.Machine``, seen from the command
    clocks        maps another machine's clocks to this one's
    system        such a cluster as a ``replication.system.System``

Dask carries only process control and logs. Requests, replication and control calls go directly
between the load generator and the nodes.
"""
