"""Bank accounts for the live page: their balances, and whether the total is preserved."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from replication.history import Operation, Outcome
from replication.plan.workloads.transfers import OPENING_BALANCE, TransferWorkload, account_balance
from replication.protocol import RequestBody
from replication.v1 import storage_pb2

ACCOUNTS = ("Ann", "Bob", "Eve", "Joe")


@dataclass(frozen=True, slots=True)
class NamedAccountsWorkload(TransferWorkload):
    """A transfer workload between four named accounts."""

    def key_names(self) -> tuple[str, ...]:
        return ACCOUNTS


@dataclass(slots=True)
class BalanceTracker:
    """Tracks the balance that each write sets, and the totals seen by reads of all accounts."""

    balances: dict[str, str] = field(default_factory=dict)  # by write
    _reads: dict[str, list[Operation]] = field(default_factory=dict)  # of a client's transaction

    def record_request(self, body: RequestBody) -> None:
        """Record the balances in a write request, before any node stores them."""
        match body:
            case storage_pb2.TransactRequest():
                values = [write.value for write in body.writes]
            case storage_pb2.PutRequest() | storage_pb2.CompareAndSetRequest():
                values = [body.value]
            case _:
                return
        first = body.write_id
        for sequence, value in enumerate(values, first.sequence):
            self.balances[f"{first.client_id}:{sequence}"] = str(account_balance([value.decode()]))

    def read_totals(self, operations: Iterable[Operation]) -> Iterator[tuple[int, int]]:
        """Yield (time in ns, sum of balances) each time a client has read all accounts."""
        for operation in operations:
            if operation.kind.is_write or operation.outcome is not Outcome.OK:
                continue
            reads = self._reads.setdefault(operation.client, [])
            if reads and reads[0].transaction != operation.transaction:
                reads.clear()
            reads.append(operation)
            if len(reads) == len(ACCOUNTS):
                values = [[seen.value or "" for seen in read.live] for read in reads]
                yield (
                    max(read.complete_ns or 0 for read in reads),
                    sum(map(account_balance, values)),
                )


EXPECTED_TOTAL = OPENING_BALANCE * len(ACCOUNTS)
