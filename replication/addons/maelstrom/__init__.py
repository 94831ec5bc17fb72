"""Replicas written in any language, using Maelstrom's protocol: one JSON object per line.

    backend           ``node:PATH``, a program as one side of a comparison
    process           one replica process, connected through its stdin and stdout
    network           the network between replicas, emulated in this process
    leader_detection  infers the leader from message traffic
    requests          client requests to replicas, and the mapping of error codes
    workloads         translates key-value operations to the lin-kv and broadcast workloads
    system            all replicas as a ``replication.system.System``
    real_time         runs a program's side of a scenario

The protocol is that of https://github.com/jepsen-io/maelstrom, in its ``doc/protocol.md`` and
``doc/workloads.md``.
"""
