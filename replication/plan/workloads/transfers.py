"""The bank workload: transfers between two accounts, and reads that sum all accounts."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from replication.history import OperationKind
from replication.plan.model import PlannedOperation, Update
from replication.plan.workloads.operations import GeneratedWorkload, due_times_ns, named_rng

OPENING_BALANCE = 100  # opening balance of an account that has not been written yet
AMOUNT_MAX = 9
ACCOUNTS_MAX = 100_000  # a sum reads all of them


@dataclass(frozen=True, slots=True)
class TransferWorkload(GeneratedWorkload):
    """The bank workload, whose transactions transfer money or read all accounts to sum them.

    A transfer reads two accounts and then writes both; ``plan.transfer_clients`` decides whether it
    locks or compares them.
    Accounts may be overdrawn, so that only a fault of the system changes the total.
    """

    @property
    def kind(self) -> str:
        return "transfers"

    def operations(self, seed: int, client: int, duration_ns: int) -> Iterator[PlannedOperation]:
        """Yield the transactions of the client with the zero-based index ``client``."""
        name, sequence = f"c{client + 1}", 0
        draw = named_rng(seed, "workload", name, "what").random
        accounts = self.key_names()
        sum_fraction = dict(self.mix).get(OperationKind.GET, 0.0)
        for due_ns in due_times_ns(self.arrival, self.clients, seed, client, duration_ns):
            # Every iteration makes all four draws, so its kind does not affect later ones.
            is_sum, first, second, amount = draw() < sum_fraction, draw(), draw(), draw()
            payer = int(first * len(accounts))
            payee = (payer + 1 + int(second * (len(accounts) - 1))) % len(accounts)
            chosen = accounts if is_sum else (accounts[payer], accounts[payee])
            transaction = f"{name}:{sequence + 1}"
            yield transaction_reads(name, sequence, due_ns, chosen)
            sequence += len(chosen)
            if is_sum:
                continue
            moved = 1 + int(amount * AMOUNT_MAX)
            writes = [
                PlannedOperation(
                    name,
                    sequence + offset,
                    None,
                    OperationKind.PUT,
                    key,
                    value=f"{change} {name}-{sequence + offset}",
                    update=Update.MOVE,
                    transaction=transaction,
                )
                for offset, (key, change) in enumerate(zip(chosen, (-moved, moved), strict=True), 1)
            ]
            sequence += len(writes)
            yield combine_operations(writes)


def transaction_reads(
    client: str, sequence: int, due_ns: int | None, keys: Sequence[str]
) -> PlannedOperation:
    """Return one request that begins a transaction by reading all ``keys``.

    The reads get consecutive sequence numbers, starting at ``sequence + 1``.
    """
    transaction = f"{client}:{sequence + 1}"
    dues = (due_ns, *(None for _ in keys[1:]))
    return combine_operations(
        [
            PlannedOperation(client, number, due, OperationKind.GET, key, transaction=transaction)
            for number, (key, due) in enumerate(zip(keys, dues, strict=True), sequence + 1)
        ]
    )


def combine_operations(parts: Sequence[PlannedOperation]) -> PlannedOperation:
    """Combine ``parts`` into one request: the first part, with the others in ``also``."""
    return replace(parts[0], also=tuple(parts[1:]))


def apply_balance_change(values: Sequence[str], change: str) -> str:
    """Return the value to store in an account after adding an amount to its balance.

    ``values`` are the values that were read from the account. If there are several (siblings), the
    first one is used. ``change`` is the amount followed by the id of the write, such as "-5 c1-7".
    The result is the new balance followed by the same id, such as "95 c1-7".
    """
    amount, _, name = change.partition(" ")
    return f"{account_balance(values) + int(amount)} {name}"


def account_balance(values: Sequence[str]) -> int:
    """Return an account's balance, given the ``values`` that were read from its key.

    An account without a value has the opening balance. A value that is not a number counts as 0.
    """
    if not values:
        return OPENING_BALANCE
    amount = values[0].partition(" ")[0]
    return int(amount) if amount.removeprefix("-").isdecimal() else 0
