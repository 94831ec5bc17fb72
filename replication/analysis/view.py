"""The public names for reading a history in a check."""

from replication.checker.view import *  # noqa: F403
from replication.compat import old_names

__getattr__ = old_names(__name__)
