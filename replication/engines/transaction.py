"""The public names for transactions in a database adapter."""

from replication.addons.engines.transaction import *  # noqa: F403
from replication.compat import old_names

__getattr__ = old_names(__name__)
