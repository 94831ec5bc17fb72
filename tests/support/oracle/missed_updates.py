"""The reads of counters, sets and lists that lack an acknowledged update, from their values."""

from tests.support.oracle.run import Run, end_ns


def missed_update_ages(run: Run, read, *, is_merged: bool) -> tuple[int | None, int | None]:
    """Return the age of a read if it is certainly stale, and if it may count as stale.

    It is certainly stale if the key's last read has what it lacks, unless puts overwrite.
    """
    if run.history.workload not in ("counter", "set", "append"):
        return None, None
    writes = [write for write in run.acknowledged if write.key == read.key]
    earlier = sorted((write for write in writes if end_ns(write) < read.invoke_ns), key=end_ns)
    last = next(op for op in reversed(run.operations) if op.key == read.key and not op.write_id)
    if run.history.workload == "counter":
        lacked = earlier[counter_value(read) :]
        kept = lacked if counter_value(last) >= len(writes) and not _has_unknown_writes(run) else []
    else:
        items, final_items = _items(read), _items(last)
        lacked = [write for write in earlier if (_item(write) in items) == write.is_removal]
        kept = [write for write in lacked if not write.is_removal and _item(write) in final_items]
        if "Items that a client keeps in a set" in run.history.client_policy:
            kept = []
    certain = read.invoke_ns - end_ns(kept[0]) if kept and is_merged else None
    return certain, read.invoke_ns - end_ns(lacked[0]) if lacked else None


def _has_unknown_writes(run: Run) -> bool:
    return any(write.outcome == "unknown" for write in run.writes.values())


def counter_value(read) -> int:
    return max((int(version.value) for version in read.live), default=0)


def _items(read) -> set[str]:
    return {item for version in read.live for item in version.value.split(",")}


def _item(write) -> str:
    return write.value if write.update else write.write_id.replace(":", "-")
