"""The format of a scenario file: its tables and keys, their parsing, and their reference."""

from replication.compat import old_names

__getattr__ = old_names(__name__)
