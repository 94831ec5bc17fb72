"""The public names for writing a check."""

from replication.checker.verdicts import *  # noqa: F403
