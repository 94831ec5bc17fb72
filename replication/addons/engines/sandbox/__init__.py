"""Isolation of database nodes on one machine: addresses, namespaces, processes, partitions."""
