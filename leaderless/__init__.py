"""Leaderless systems."""

import replication  # noqa: F401  (installs the aliases of modules that moved)
