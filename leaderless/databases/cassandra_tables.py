"""The two Cassandra tables that workloads use, and the CQL statements for each.

A batch is isolated, and can have conditions, only within one partition:
https://cassandra.apache.org/doc/5.0/cassandra/developing/cql/dml.html#batch_statement. So the
accounts of the transfers workload share a partition. In other workloads, each key has its own.
"""

from collections.abc import Mapping
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Table:
    """A table of keys and values."""

    name: str
    partition: str = ""  # the partition that holds all keys; "": one partition per key

    @property
    def definition(self) -> str:
        """The name and columns, for CREATE TABLE."""
        if self.partition:
            return f"{self.name} (bank text, key text, held text, PRIMARY KEY (bank, key))"
        return f"{self.name} (key text PRIMARY KEY, held text)"

    @property
    def key_column(self) -> str:
        """The start of a WHERE clause that selects by key, up to the operator."""
        return f"bank = '{self.partition}' AND key" if self.partition else "key"

    @property
    def insert(self) -> str:
        """The statement that sets a key; its parameters are the key and the value."""
        if self.partition:
            return f"INSERT INTO {self.name} (bank, key, held) VALUES ('{self.partition}', ?, ?)"
        return f"INSERT INTO {self.name} (key, held) VALUES (?, ?)"

    @property
    def conditional_update(self) -> str:
        """The compare-and-set; its parameters are the new value, the key and the old value."""
        return f"UPDATE {self.name} SET held = ? WHERE {self.key_column} = ? IF held = ?"

    def batch(
        self, checks: Mapping[str, str | None], writes: Mapping[str, str]
    ) -> tuple[str, list[str | None]]:
        """Return a batch that applies ``writes`` if all ``checks`` hold, and its parameters.

        A condition needs a statement, so a key that is only checked is rewritten with its value.
        """
        statements: list[str] = []
        values: list[str | None] = []
        for key, old in checks.items():
            statements.append(self.conditional_update)
            values += writes.get(key, old), key, old
        for key, text in writes.items():
            if key not in checks:
                statements.append(self.insert)
                values += key, text
        return f"BEGIN BATCH {'; '.join(statements)}; APPLY BATCH", values


STORE = Table("lab.store")
ACCOUNTS = Table("lab.accounts", "bank")
