"""The storage client: routing, retries, and the outcome of each operation.

    routing       the order of nodes for an operation (pure)
    retries       the attempts of one request (pure)
    probes        the requests that test a silent or slow node (pure)
    recording     a workload client's operations, as history (pure)
    session       combines these four: the same on real and on virtual nodes (pure)
    requests      builds requests, and records responses in the history (pure)
    final_reads   the final reads of all keys after healing (pure)
    command       routing and retries of an operator's command (pure)
    grpc_calls    the outcomes of a gRPC call, for every client
    grpc_client   a workload's attempts over gRPC: one ``Pipeline`` stream to each node

The public client, ``replication.store``, adds these to ``routing`` and ``retries``:

    operations    requests and write ids
    contexts      the causal contexts of a thread or task
    driver        finds the nodes, and executes a request
    cluster_view  what the driver knows about one cluster
    permits       limits the operations in flight
    channels      unary gRPC calls

This file imports none of them, so that importing the pure modules does not load gRPC.
"""

import os

# Node failures are routine here, so gRPC must not log each one to the terminal. gRPC reads this
# variable once, when it is first imported.
os.environ.setdefault("GRPC_VERBOSITY", "ERROR")
