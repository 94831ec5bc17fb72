"""What the nodes did: repair, catch-up, replication lag, traffic and their limits."""
