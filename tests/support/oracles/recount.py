"""Recounts from history.jsonl that share no code with ``replication.analysis``.

They use other evidence than the product does where possible: log positions instead of reads and
node events, and the stored values instead of write lineage.
"""

import json
import math
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Record = dict[str, Any]


@dataclass
class Recorded:
    """The records of one history.jsonl."""

    header: Record
    operations: list[Record]
    faults: list[Record]

    @property
    def acknowledged(self) -> list[Record]:
        """The acknowledged writes."""
        return [op for op in self.operations if op["kind"] != "get" and op["outcome"] == "ok"]

    @property
    def final_versions(self) -> dict[str, list[Record]]:
        """The versions that the final reads returned, by key."""
        reads = (op for op in self.operations if op["phase"] == "final" and op["outcome"] == "ok")
        return {read["key"]: read.get("seen", []) for read in reads}


def read_records(path: Path) -> Recorded:
    header, *records = map(json.loads, path.read_text().splitlines())
    return Recorded(
        header,
        [record for record in records if record["type"] == "operation"],
        [record for record in records if record["type"] == "fault"],
    )


def lost_writes(run: Recorded) -> set[str]:
    """Return the acknowledged writes whose log position a later term reused (Raft §5.3).

    Every term begins with one entry that no client wrote. Without a log, a write is lost if its
    key ends empty, or if a skewed clock makes later quorum reads return an older write.
    """
    first_index: dict[int, int] = {}
    for op in run.operations:
        if op["outcome"] == "ok" and "term" in op and "log_index" in op:
            # A read reports the last entry applied; a write follows at least the term's first one.
            index = op["log_index"] - (op["kind"] != "get")
            first_index[op["term"]] = min(index, first_index.get(op["term"], index))
    finals = run.final_versions
    has_skew = any(fault["kind"] == "clock" for fault in run.faults)
    return {
        write["write_id"]
        for write in run.acknowledged
        if finals.get(write["key"]) == []
        or (has_skew and _is_older_write_read_later(run, write))
        or any(
            term > write["term"] and index <= write["log_index"]
            for term, index in first_index.items()
        )
    }


def _is_older_write_read_later(run: Recorded, write: Record) -> bool:
    older = {op["write_id"] for op in run.acknowledged if op["complete_ns"] < write["invoke_ns"]}
    return any(
        version["write_id"] in older
        for read in run.operations
        if read["key"] == write["key"] and read["invoke_ns"] > write["complete_ns"]
        for version in read.get("seen", ())
    )


def lost_increments(run: Recorded) -> int:
    """Return the acknowledged increments minus the final counters."""
    increments = Counter(write["key"] for write in run.acknowledged)
    finals = run.final_versions
    return sum(
        max(0, count - max((int(version["value"]) for version in finals[key]), default=0))
        for key, count in increments.items()
    )


def lost_elements(run: Recorded) -> list[Record]:
    """Return the acknowledged additions whose element is not in the final set."""
    final = _final_elements(run)
    return [write for write in run.acknowledged if _element(write) not in final]


def lost_updates(run: Recorded) -> int:
    """Return the acknowledged updates that are missing because clients overwrote each other."""
    if run.header["workload"] == "counter":
        writes = [op for op in run.operations if op["kind"] != "get"]
        assert all(write["outcome"] != "unknown" for write in writes), "the recount is not exact"
        return lost_increments(run) - len(lost_writes(run))
    rolled_back = lost_writes(run)
    return sum(write["write_id"] not in rolled_back for write in lost_elements(run))


def lww_discarded(run: Recorded) -> int:
    """Return the elements missing from a last-write-wins store that no client race explains."""
    if run.header["promises"]["one_order"]:
        return 0
    return sum(not _raced(run, write) for write in lost_elements(run))


def fault_writes_acknowledged(run: Recorded) -> float:
    """Return the fraction of the writes due during any fault that were acknowledged.

    A write that completed after a crash, pause or partition had ended does not count. If it took at
    most 50 ms, or was due at most 1.5 times the 90th percentile before the first fault ahead of the
    healing, the writes due from then on are left out.
    """
    header, writes = run.header, _writes_with_due_time(run)
    first_ns = min(fault["injected_ns"] for fault in run.faults)
    acknowledged = [(due_ns, op["complete_ns"]) for due_ns, op in writes if op["outcome"] == "ok"]
    healthy = sorted(done_ns - due_ns for due_ns, done_ns in acknowledged if done_ns < first_ns)
    assert len(healthy) >= 10, "too few writes before the first fault"
    normal_ns = 1.5 * healthy[math.ceil(0.9 * len(healthy)) - 1]

    def in_force(at_ns: int, faults: list[Record]) -> list[int]:
        """Return the ends of the faults that are in force at a measured moment."""
        ends = [min(fault["healed_ns"], header["load_end_ns"]) for fault in faults]
        return [
            end_ns
            for fault, end_ns in zip(faults, ends, strict=True)
            if max(fault["injected_ns"], header["measure_start_ns"]) <= at_ns < end_ns
        ]

    blocking = [fault for fault in run.faults if fault["kind"] in ("kill", "pause", "partition")]

    def healed_ns(due_ns: int) -> float:
        """Return the end of the blocking faults that a write was due in; infinite if none."""
        until_ns = due_ns
        while ends := in_force(until_ns, blocking):
            until_ns = max(ends)
        return until_ns if until_ns > due_ns else math.inf

    too_close = [
        due_ns
        for due_ns, done_ns in acknowledged
        if done_ns > healed_ns(due_ns)
        if done_ns - due_ns <= 50e6 or healed_ns(due_ns) - due_ns <= normal_ns
    ]

    def counts(due_ns: int) -> bool:
        is_undecided = any(at_ns <= due_ns < healed_ns(at_ns) for at_ns in too_close)
        return bool(in_force(due_ns, run.faults)) and not is_undecided

    due = sum(counts(due_ns) for due_ns, _ in writes)
    served = sum(
        counts(due_ns) and done_ns <= healed_ns(due_ns) for due_ns, done_ns in acknowledged
    )
    return served / due


def _writes_with_due_time(run: Recorded) -> list[tuple[int, Record]]:
    """Return each write with its due time, which includes the latency of a read that it needs."""
    last_read: dict[str, Record] = {}
    writes = []
    reads_first = run.header["workload"] != "register" or run.header["read_modify_write"]
    for op in run.operations:
        read = last_read.pop(op["client"], None)
        if op["kind"] == "get":
            last_read[op["client"]] = op
        elif reads_first and "update" not in op and read is not None:
            writes.append((op["intended_ns"] - (read["complete_ns"] - read["intended_ns"]), op))
        else:
            writes.append((op["intended_ns"], op))
    return writes


def _raced(run: Recorded, write: Record) -> bool:
    """Return whether ``write`` fell between the read and the write of a surviving addition."""
    final = _final_elements(run)
    read_ns: dict[str, int] = {}
    for op in run.operations:
        if op["key"] != write["key"]:
            continue
        if op["kind"] == "get":
            read_ns[op["client"]] = op["invoke_ns"]
        elif (
            _element(op) in final
            and read_ns[op["client"]] <= write["complete_ns"]
            and write["invoke_ns"] <= op["complete_ns"]
            and not _partitioned(run, write, op)
        ):
            return True
    return False


def _partitioned(run: Recorded, *writes: Record) -> bool:
    """Return whether the writes began during one partition, at nodes on different sides."""
    nodes = {write.get("node") for write in writes}
    return None not in nodes and any(
        fault["sides"]
        and all(fault["injected_ns"] <= op["invoke_ns"] <= fault["healed_ns"] for op in writes)
        and not any(nodes <= set(side) for side in fault["sides"])
        for fault in run.faults
    )


def _element(write: Record) -> str:
    return str(write["write_id"]).replace(":", "-")


def _final_elements(run: Recorded) -> set[str]:
    versions = (version for seen in run.final_versions.values() for version in seen)
    return {element for version in versions for element in version["value"].split(",")}
