"""Traces the final value of a counter that clients read and write back to its increments."""

from replication.checker.view import View
from replication.history import Operation, Outcome


def increments_in_final_value(view: View, key: str) -> set[str]:
    """Return the ids of the writes on which the final value of a counter rests.

    A client continues from the greatest sibling, so the final value n rests on one chain of writes
    with the values 1 to n. Where siblings tie, the chain with most acknowledged writes counts. The
    chain is shorter than n if the history does not show what one of its writes had read.
    """
    writes = sorted((op for op in view.by_key[key] if op.kind.is_write), key=_counter_value)
    # By write id: the acknowledged writes in its chain, and its predecessor.
    chains: dict[str | None, tuple[int, str | None]] = {}
    for write in writes:
        bases = [view.writes[base] for base in write.based_on if base in chains]
        length, base_id = max(
            (
                (chains[base.write_id][0], base.write_id)
                for base in bases
                if _counter_value(base) == _counter_value(write) - 1
            ),
            default=(0, None),
        )
        chains[write.write_id] = length + (write.outcome is Outcome.OK), base_id
    finals = view.source_writes(view.final_versions(key) or ())
    heads = [write for write in finals if write.write_id in chains]
    if not heads:
        return set()
    link = max(heads, key=lambda write: (_counter_value(write), chains[write.write_id][0])).write_id
    counted = set()
    while link is not None:
        counted.add(link)
        link = chains[link][1]
    return counted


def _counter_value(write: Operation) -> int:
    return int(write.value) if write.value and write.value.isdecimal() else 0
