"""The cluster daemon: long-running clusters for ``replication up`` and the pytest fixture."""
