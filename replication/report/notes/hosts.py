"""Says where runs on several machines took place, and how precisely they were measured."""

from collections.abc import Iterable, Iterator, Sequence
from statistics import median_low

from replication.analysis.findings import SideFindings
from replication.history import CPU_SHARE_MAX, HostReport
from replication.report.documents.formats import sanitize
from replication.report.documents.model import Block, Cell, Details, Paragraph, Span, Table
from replication.report.notes.caveats import is_driver_bottleneck
from replication.wording.amounts import DASH, format_duration_ns, format_percentage
from replication.wording.phrases import pluralize

_COLUMNS = (
    *("Machine", "Cores", "Nodes", "Round trip from the load generator"),
    *("Round trip to the farthest machine", "Disk sync", "Clock uncertainty", "Wall clock offset"),
)
_METHOD = (
    "Round trips are TCP handshakes. Operations are timed on the load generator's clock. Node "
    "events are mapped to it with an offset that is measured before and after each run, and nodes "
    "subtract the wall clock offset from their timestamps. With several runs, the uncertainty is "
    "the largest, and the other times are medians."
)


def is_driver_saturated(side: SideFindings) -> bool:
    """Return whether the load generator's CPU limited a run."""
    if side.driver.limit_per_s is not None:
        return True
    return bool(side.machine.hosts) and side.driver.cpu_share > CPU_SHARE_MAX


def describe_hosts(sides: Iterable[SideFindings]) -> str:
    """Return the machines, round trips, clock uncertainty and bottleneck; "" for one machine."""
    runs = [side for side in sides if side.machine.hosts]
    hosts = [host for side in runs for host in side.machine.hosts]
    if not hosts:
        return ""
    machines = _by_machine(runs)
    cores = _format_range([str(count) for count in sorted({host.cores for host in hosts})])
    most = max(len(host.nodes) for host in hosts)
    placement = "one node" if most == 1 else f"up to {most} nodes"
    sentences = [
        f"Real processes ran on {pluralize(len(machines), 'machine')} with {cores} "
        f"{'core' if cores == '1' else 'cores'}, {placement} on each."
    ]
    peers = sorted(filter(None, (_median(h.peer_round_trip_ns for h in m) for m in machines)))
    if peers:
        trips = _format_range([*map(format_duration_ns, peers)])
        sentences.append(f"Round trips between them took {trips}.")
    uncertainty = format_duration_ns(max(host.clock_uncertainty_ns for host in hosts))
    sentences.append(f"The times of node events are accurate to {uncertainty}.")
    if loaded := [run for run in runs if run.driver.sent]:
        sentences.append(_describe_driver(loaded))
    return " ".join(sentences)


def _describe_driver(runs: Sequence[SideFindings]) -> str:
    used = f"it used up to {format_percentage(max(run.driver.cpu_share for run in runs))} of a core"

    def among(count: int) -> str:
        return f" in {count} of {len(runs)} runs" if len(runs) > 1 else ""

    if saturated := sum(map(is_driver_saturated, runs)):
        return f"The load generator was a bottleneck{among(saturated)}; {used}."
    if late := sum(map(is_driver_bottleneck, runs)):
        delay = f"started requests late enough to affect the latencies{among(late)}"
        return f"The load generator was not saturated ({used}), but {delay}."
    return f"The load generator was not the bottleneck; {used}."


def host_blocks(sides: Sequence[SideFindings]) -> Iterator[Block]:
    """Yield ``describe_hosts`` and a collapsed table of the machines; nothing for one machine."""
    if text := describe_hosts(sides):
        yield Paragraph([Span(text)], "small")
        yield Details("The machines", [hosts_table(sides)], "machines")


def hosts_table(sides: Iterable[SideFindings]) -> Table:
    return Table([*_COLUMNS], [*map(_row, _by_machine(sides))], note=_METHOD)


def _row(reports: Sequence[HostReport]) -> list[Cell]:
    first = reports[0]
    times_ns = (
        _median(report.driver_round_trip_ns for report in reports),
        _median(report.peer_round_trip_ns for report in reports),
        _median(report.fdatasync_ns_p50 for report in reports),
        max(report.clock_uncertainty_ns for report in reports),
    )
    offset_ns = median_low(report.wall_offset_ns for report in reports)
    return [
        sanitize(f"{first.name} ({first.address})"),
        str(first.cores),
        ", ".join(dict.fromkeys(node for report in reports for node in report.nodes)),
        *(DASH if time_ns is None else format_duration_ns(time_ns) for time_ns in times_ns),
        f"{'-' if offset_ns < 0 else '+'}{format_duration_ns(abs(offset_ns))}",
    ]


def _by_machine(sides: Iterable[SideFindings]) -> list[list[HostReport]]:
    machines: dict[str, list[HostReport]] = {}
    for side in sides:
        for host in side.machine.hosts:
            machines.setdefault(host.address, []).append(host)
    return [*machines.values()]


def _median(times_ns: Iterable[int | None]) -> int | None:
    known = [time_ns for time_ns in times_ns if time_ns is not None]
    return median_low(known) if known else None


def _format_range(ascending: Sequence[str]) -> str:
    return " to ".join(dict.fromkeys([ascending[0], ascending[-1]]))
