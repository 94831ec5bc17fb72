"""Workloads on pairs of keys: an order and its items, two on-call doctors, or two posts."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from replication.history import OperationKind
from replication.plan.model import PlannedOperation, Update
from replication.plan.transfers import read_together, together
from replication.plan.workload import DrawnWorkload, WorkloadKind, dues, stream


@dataclass(frozen=True, slots=True)
class Pairs(DrawnWorkload):
    """Transactions that read a pair of keys, or write to it (on-call: after reading it)."""

    of: WorkloadKind = WorkloadKind.ORDERS
    check_all: bool = True  # reject a write if any key that its transaction read has changed

    @property
    def kind(self) -> str:
        return self.of.value

    def operations(self, seed: int, client: int, duration_ns: int) -> Iterator[PlannedOperation]:
        """See ``DrawnWorkload``."""
        name, sequence = f"c{client + 1}", 0
        draw = stream(seed, "workload", name, "what").random
        keys = self.key_names()
        read_fraction = dict(self.mix).get(OperationKind.GET, 0.0)
        for due_ns in dues(self.arrival, self.clients, seed, client, duration_ns):
            read_only, position, swapped = draw() < read_fraction, draw(), draw() < 0.5
            first = 2 * int(position * (len(keys) // 2))
            pair = keys[first : first + 2]
            if self.of is WorkloadKind.POSTS and swapped:  # either post may come first
                pair = pair[::-1]
            transaction = f"{name}:{sequence + 1}"
            if read_only or self.update is Update.SHIFT:
                yield read_together(name, sequence, due_ns, pair)
                sequence, due_ns = sequence + 2, None
            if read_only:
                continue
            if self.update is Update.SHIFT:
                mine, other = pair[:: -1 if swapped else 1]
                yield self._shift(name, sequence + 1, transaction, mine, other)
                sequence += 1
                continue
            written = pair[:1] if self.of is WorkloadKind.POSTS else pair
            yield together(
                [
                    PlannedOperation(
                        name,
                        sequence + offset,
                        due_ns if offset == 1 else None,
                        OperationKind.PUT,
                        key,
                        value=f"{name}-{sequence + offset}",
                        transaction=transaction,
                    )
                    for offset, key in enumerate(written, 1)
                ]
            )
            sequence += len(written)

    def _shift(
        self, client: str, sequence: int, transaction: str, mine: str, other: str
    ) -> PlannedOperation:
        write = PlannedOperation(
            client,
            sequence,
            None,
            OperationKind.PUT,
            mine,
            value=f"{client}-{sequence}",
            update=Update.SHIFT,
            beside=other,
            transaction=transaction,
        )
        if not self.check_all:
            return together([write])
        check = PlannedOperation(client, 0, None, OperationKind.GET, other, expects_last=True)
        return together([write, check])


def shifted(mine: Sequence[str], other: Sequence[str], name: str) -> str:
    """Return a doctor's new value after reading both keys: "off" if both are on call."""
    return f"{'off' if is_on_call(mine) and is_on_call(other) else 'on'} {name}"


def is_on_call(values: Sequence[str]) -> bool:
    """Return whether a doctor is on call, given the live values. All start on call."""
    return not values or not values[0].startswith("off")
