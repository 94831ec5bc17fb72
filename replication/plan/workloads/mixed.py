"""A register workload that mixes single-key operations with transactions on the same keys."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import islice

from replication.history import OperationKind
from replication.plan.model import PlannedOperation
from replication.plan.workloads.operations import GeneratedWorkload, named_rng
from replication.plan.workloads.transfers import combine_operations, transaction_reads

KEY_DRAWS = 6  # for up to two further keys, which must differ


@dataclass(frozen=True, slots=True)
class MixedWorkload(GeneratedWorkload):
    """A register workload in which a fraction of the operations is extended to further keys.

    A get becomes a read-only transaction. A put or a delete becomes a transaction without checks.
    A compare-and-set becomes a read-only transaction, followed by one that checks and writes the
    same keys.
    """

    transaction_fraction: float = 0.0

    def operations(self, seed: int, client: int, duration_ns: int) -> Iterator[PlannedOperation]:
        """Yield the operations of the client with the zero-based index ``client``."""
        draw = named_rng(seed, "workload", f"c{client + 1}", "transactions").random
        keys, sequence = self.key_names(), 0
        for single in GeneratedWorkload.operations(self, seed, client, duration_ns):
            # Every operation makes all its draws, so its kind does not affect later ones.
            is_transaction, more = draw() < self.transaction_fraction, 1 + int(2 * draw())
            others = dict.fromkeys(keys[int(draw() * len(keys))] for _ in range(KEY_DRAWS))
            others.pop(single.key, None)
            chosen = [single.key, *islice(others, more if is_transaction else 0)]
            kind = single.kind
            if len(chosen) > 1 and kind in (OperationKind.GET, OperationKind.COMPARE_AND_SET):
                yield transaction_reads(single.client, sequence, single.due_ns, chosen)
                sequence += len(chosen)
                if kind is OperationKind.GET:
                    continue
                single = replace(single, due_ns=None, follows_read=True)
            yield self._on_keys(single, sequence, chosen)
            sequence += len(chosen)

    def _on_keys(
        self, single: PlannedOperation, sequence: int, keys: Sequence[str]
    ) -> PlannedOperation:
        """Return one request that does ``single`` on all ``keys``, numbered after ``sequence``."""
        client = single.client
        return combine_operations(
            [
                replace(
                    single,
                    sequence=number,
                    due_ns=single.due_ns if key == keys[0] else None,
                    key=key,
                    value=None if single.value is None else self.written_value(client, number),
                    transaction=f"{client}:{sequence + 1}" if len(keys) > 1 else None,
                )
                for number, key in enumerate(keys, sequence + 1)
            ]
        )
