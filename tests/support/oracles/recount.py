"""Recounts from history.jsonl that share no code with ``replication.analysis``.

They use other evidence than the product does where possible: log positions instead of reads and
node events, and the stored values instead of write lineage.
"""

import json
from collections import Counter
from dataclasses import dataclass
from itertools import product
from pathlib import Path
from typing import Any

Record = dict[str, Any]


@dataclass
class Recorded:
    """The records of one history.jsonl."""

    header: Record
    operations: list[Record]
    faults: list[Record]
    events: list[Record]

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
        [record for record in records if record["type"] == "event"],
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
    """Return the fraction of the faults' writes that were acknowledged, by the manual's rule."""
    header, faults = run.header, sorted(run.faults, key=lambda fault: fault["injected_ns"])
    load_end_ns = header["load_end_ns"]
    writes = []
    for due_ns, op in _writes_with_due_time(run):
        if op["phase"] == "load":
            served = op["outcome"] == "ok" or (op["outcome"], op.get("error")) == (
                "fail",
                "Conflict",
            )
            times = {"due": due_ns, "at": due_ns, "latency": op["complete_ns"] - due_ns}
            writes.append(op | times | {"served": served})

    def in_fault(write: Record) -> bool:
        return any(f["injected_ns"] <= write["at"] < f["healed_ns"] for f in faults)

    def slowest_ns(among: list[Record], start_ns: int, end_ns: int) -> int:
        served = [w for w in among if w["served"] and start_ns <= w["complete_ns"] < end_ns]
        return max((write["latency"] for write in served), default=0)

    limit_ns = slowest_ns(writes, 0, faults[0]["injected_ns"]) + 50_000_000
    for fault, write in product(faults, writes):
        is_affected = not write["served"] or write["latency"] > limit_ns
        stays = in_fault(write) and fault["injected_ns"] - write["due"] > limit_ns
        if (
            write["due"] < fault["injected_ns"] <= write["complete_ns"]
            and is_affected
            and not stays
        ):
            write["at"] = fault["injected_ns"]
    for healing_ns, healed_ns in _healings(run):
        assert healed_ns < load_end_ns, "the recount needs a phase after the faults"
        begun = [fault for fault in faults if fault["injected_ns"] < healing_ns]
        sides = [side for f in begun if f["healed_ns"] >= healing_ns for side in f["sides"]]
        for write in writes:
            if not write["served"] or write["at"] >= healed_ns or write["complete_ns"] < healing_ns:
                continue
            own = [side for side in sides if write["client"] in side]
            similar = [w for w in writes if all(w["client"] in side for side in own)]
            middle_ns = (begun[-1]["injected_ns"] + healing_ns) // 2
            usual_ns = 2 * slowest_ns(similar, middle_ns, healing_ns)
            if healing_ns - write["due"] > max(limit_ns, usual_ns):
                write["served"] = False
            elif write["latency"] > usual_ns:
                write["at"] = healed_ns
    during = [write for write in writes if in_fault(write)]
    return sum(write["served"] and write["outcome"] == "ok" for write in during) / len(during)


def _healings(run: Recorded) -> list[tuple[int, int]]:
    """Return when each healing of crashes, pauses and partitions began and ended."""
    planned_ns = {fault["number"]: fault["end_ns"] for fault in run.header["schedule"]}
    times_ns: dict[int, list[int]] = {}
    for fault in run.faults:
        together = times_ns.setdefault(planned_ns[fault["number"]], [])
        together.append(fault["healed_ns"])
        for event in run.events if fault["kind"] == "kill" else ():
            is_return = event["name"] == "node_started" and event["node"] in fault["nodes"]
            if is_return and fault["injected_ns"] < event["time_ns"] < fault["healed_ns"]:
                together.append(event["time_ns"])
    return sorted((min(together), max(together)) for together in times_ns.values())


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
