"""Rejects a scenario that would run for days, or whose history would not fit into memory."""

from collections.abc import Iterator

from replication.plan.check import SelectedBackends
from replication.plan.fault_kinds import FaultKind
from replication.plan.parts import client_names
from replication.plan.problems import Path, Problems
from replication.plan.schema import Document
from replication.plan.units import duration_text
from replication.protocol import SECOND_NS

VALUES_BYTES_MAX = 1_000_000_000  # read and written in a run; each node may keep a copy of its part
# A closed loop has no rate, so its operations are estimated from these.
CLOSED_LOOP_LATENCY_NS = 1_000_000
CLOSED_LOOP_RATE_PER_S_MAX = 10_000


def check_run_size(document: Document, problems: Problems, backends: SelectedBackends) -> None:
    """Report what exceeds ``run.duration_max``, ``run.operations_max`` or ``VALUES_BYTES_MAX``."""
    run = document.run
    if not problems.is_valid("run"):
        return
    for key in ("duration", "settle", "operation_timeout"):
        length_ns = getattr(run, key)
        if length_ns > run.duration_max:
            length = duration_text(length_ns)
            limit = f"the limit of {duration_text(run.duration_max)}"
            advice = f'to allow it, set run.duration_max = "{length}"'
            problems.add(("run", key), f"{length} is longer than {limit}; {advice}")
    for path, count, description in _operation_counts(document, problems, backends):
        if count > run.operations_max:
            limit = f"the limit of {run.operations_max:,}"
            advice = f"to allow it, set run.operations_max = {count}"
            problems.add(path, f"{description} in run.duration, more than {limit}; {advice}")
    if problems.is_valid("workload"):
        written = _open_loop_operations(document) * document.workload.value_bytes
        if written > VALUES_BYTES_MAX:
            total, most = f"{written / 1e9:,.1f} GB", f"{VALUES_BYTES_MAX / 1e9:g} GB"
            problems.add(
                ("workload", "value_bytes"),
                f"the values add up to {total}, expected at most {most}",
            )


def estimate_operations(document: Document) -> int:
    """Return about how many operations the workload of a valid scenario starts on one side."""
    arrival = document.workload.arrival
    if arrival is None:
        return len(document.workload.operation)
    if arrival.kind == "open":
        return _open_loop_operations(document)
    cycle_ns = (arrival.think or 0) + CLOSED_LOOP_LATENCY_NS
    rate = min(len(client_names(document)) * SECOND_NS / cycle_ns, CLOSED_LOOP_RATE_PER_S_MAX)
    return int(rate * document.run.duration / SECOND_NS)


def _open_loop_operations(document: Document) -> int:
    arrival = document.workload.arrival
    return int(((arrival.rate or 0) if arrival else 0) * document.run.duration / SECOND_NS)


def _operation_counts(
    document: Document, problems: Problems, backends: SelectedBackends
) -> Iterator[tuple[Path, int, str]]:
    """Yield (path, count, description) for the workload, heartbeats and repeating faults."""
    arrival = document.workload.arrival
    if arrival is not None and problems.is_valid("workload"):
        count = estimate_operations(document)
        if arrival.kind == "open":
            yield ("workload", "arrival", "rate"), count, f"this rate gives {count:,} operations"
        else:
            yield ("workload", "arrival"), count, f"the clients may send {count:,} operations"
    for family, chosen in backends.items():
        election = chosen.promises.election
        if (
            document.run.side in (None, family)
            and election is not None
            and election.heartbeat_ns > 0
        ):
            count = document.run.duration // election.heartbeat_ns
            description = f"these settings give {count:,} heartbeats"
            yield (family.value, chosen.backend.name), count, description
    for index, fault in enumerate(document.fault):
        if fault.kind is FaultKind.STUTTER and fault.delay and problems.is_valid(("fault", index)):
            length_ns = fault.for_ or (fault.until or document.run.duration) - (fault.at or 0)
            count = length_ns // (2 * fault.delay)
            yield ("fault", index, "delay"), count, f"this delay gives {count:,} pauses"
