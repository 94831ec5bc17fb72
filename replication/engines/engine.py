"""The public names for writing a database adapter."""

from replication.addons.engines.engine import *  # noqa: F403
from replication.compat import old_names

__getattr__ = old_names(__name__)
