"""Transactional workloads on pairs of keys: orders and their items, on-call doctors, posts."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from replication.history import OperationKind
from replication.plan.model import PlannedOperation, Update
from replication.plan.workloads.operations import (
    GeneratedWorkload,
    WorkloadKind,
    due_times_ns,
    named_rng,
)
from replication.plan.workloads.transfers import combine_operations, transaction_reads


@dataclass(frozen=True, slots=True)
class KeyPairWorkload(GeneratedWorkload):
    """A workload whose transactions each read or write one pair of keys.

    In the on-call workload, a transaction reads both keys before it writes one of them.
    """

    pair_kind: WorkloadKind = WorkloadKind.ORDERS
    check_all: bool = True  # reject a write if any key that its transaction read has changed

    @property
    def kind(self) -> str:
        return self.pair_kind.value

    def operations(self, seed: int, client: int, duration_ns: int) -> Iterator[PlannedOperation]:
        """Yield the transactions of the client with the zero-based index ``client``."""
        name, sequence = f"c{client + 1}", 0
        draw = named_rng(seed, "workload", name, "what").random
        keys = self.key_names()
        read_fraction = dict(self.mix).get(OperationKind.GET, 0.0)
        for due_ns in due_times_ns(self.arrival, self.clients, seed, client, duration_ns):
            read_only, position, swapped = draw() < read_fraction, draw(), draw() < 0.5
            first = 2 * int(position * (len(keys) // 2))
            pair = keys[first : first + 2]
            if self.pair_kind is WorkloadKind.POSTS and swapped:  # either post may come first
                pair = pair[::-1]
            transaction = f"{name}:{sequence + 1}"
            if read_only or self.update is Update.SHIFT:
                yield transaction_reads(name, sequence, due_ns, pair)
                sequence, due_ns = sequence + 2, None
            if read_only:
                continue
            if self.update is Update.SHIFT:
                mine, other = pair[:: -1 if swapped else 1]
                yield self._on_call_write(name, sequence + 1, transaction, mine, other)
                sequence += 1
                continue
            written = pair[:1] if self.pair_kind is WorkloadKind.POSTS else pair
            yield combine_operations(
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

    def _on_call_write(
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
            return combine_operations([write])
        check = PlannedOperation(client, 0, None, OperationKind.GET, other, expects_last=True)
        return combine_operations([write, check])


def next_on_call_value(mine: Sequence[str], other: Sequence[str], name: str) -> str:
    """Return a doctor's next status in the on-call workload, followed by the write id ``name``.

    ``mine`` and ``other`` are the values read for this doctor and for the colleague. The status is
    "off" if both are on call, and "on" otherwise.
    """
    return f"{'off' if is_on_call(mine) and is_on_call(other) else 'on'} {name}"


def is_on_call(values: Sequence[str]) -> bool:
    """Return whether the ``values`` read from a doctor's key say that the doctor is on call.

    A doctor whose key has no value yet is on call.
    """
    return not values or not values[0].startswith("off")
