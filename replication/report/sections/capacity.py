"""The curves, the steps and the limits of runs whose load rose in steps."""

from collections.abc import Iterable, Mapping, Sequence
from math import ceil, floor, log10

from replication.analysis.findings import SideFindings
from replication.analysis.records.capacity import Capacity, Limit
from replication.history.load_steps import LoadStep
from replication.plan.quantity import LowerBound
from replication.plan.units import duration_text
from replication.report.charts.load_curve import LoadCurve, LoadPoint, draw_load_curves
from replication.report.documents.figure_cells import (
    FigureCell,
    describe_runs,
    figure_cell,
    table_lines,
)
from replication.report.documents.model import Cell, Chart, Span, Table
from replication.report.documents.series import Series, comparable
from replication.report.documents.tables import source_note
from replication.wording.amounts import (
    DASH,
    format_duration_ns,
    format_percentage,
    format_rate,
)
from replication.wording.notes import Note, Priority, merge_notes
from replication.wording.phrases import describe_objective, join_names

CAPACITY = "capacity"
CAPACITY_LIMIT = "capacity-limit"  # the kind of note
_FAILED = "failed"
_LIMITS = {
    Limit.LEADER_CPU: "the leader's CPU",
    Limit.NODE_CPU: "the CPU of one node",
    Limit.ALL_NODES_CPU: "the CPU of all nodes",
    Limit.MACHINE: "the machine's cores",
    Limit.DISK: "the disk",
    Limit.GENERATOR: "the load generator",
    Limit.CLIENTS: "the fixed number of clients",
    Limit.RATE_MAX: "the highest rate that the run allows",
    Limit.INTERRUPTION: "the interruption",
    Limit.UNKNOWN: "no saturated resource",
}
_CONSEQUENCES = {
    Limit.MACHINE: ", which all nodes share with the load generator",
    Limit.GENERATOR: ", so its capacity is a lower bound",
    Limit.CLIENTS: ", so its capacity is a lower bound; omit workload.clients",
    Limit.RATE_MAX: "; raise workload.arrival.rate_max or run.operations_max",
}


def describe_step(step: LoadStep) -> str:
    """Return a step's rate, and the percentile that its objective bounds."""
    return f"{format_rate(step.rate_per_s)} {format_latency(step.percentile_ns)}"


def capacity_notes(by_variant: Mapping[str, Sequence[SideFindings]]) -> list[Note]:
    """Return what limited each system. A note names its variants, unless all of them have it."""
    by_system: dict[str, dict[str, list[Note]]] = {}
    for variant, sides in by_variant.items():
        notes: dict[str, list[Note]] = {}
        for side in sides:
            if side.capacity is not None:
                notes.setdefault(side.title, []).append(_capacity_note(side, side.capacity))
        for system, own in notes.items():
            # The seeds of a variant miss the lowest rate with different latencies.
            misses = [note for note in own if note.is_warning]
            limits = [note for note in own if not note.is_warning]
            by_system.setdefault(system, {})[variant] = [*misses[:1], *limits]
    return [note for variants in by_system.values() for note in merge_notes(variants)]


def _capacity_note(side: SideFindings, capacity: Capacity) -> Note:
    if capacity.rate_per_s is None:
        return Note("unstable-capacity", _describe_range(side.title, capacity), side=side.family)
    if not capacity.rate_per_s:
        return Note("lowest-rate-missed", _describe_miss(side.title, capacity), side=side.family)
    text = f"{side.title} was limited by {_LIMITS[capacity.limit]}"
    text += f"{_CONSEQUENCES.get(capacity.limit, '')}."
    if capacity.limit is Limit.UNKNOWN:
        text = f"{side.title} missed the objective before a measured resource was saturated."
    elif capacity.limit is Limit.INTERRUPTION:
        text = f"The steps of {side.title} ended early, so its capacity is a lower bound."
    return Note(CAPACITY_LIMIT, text, Priority.EXPLANATION, side.family)


def _describe_range(system: str, capacity: Capacity) -> str:
    best = max((step for step in capacity.steps if step.is_met), key=lambda step: step.rate_per_s)
    later = capacity.steps[capacity.steps.index(best) :]
    met, missed = best.rate_per_s, min(step.rate_per_s for step in later if not step.is_met)
    return (
        f"{system} met the objective at {format_rate(met)}, but later missed it at "
        f"{format_rate(missed)}, so its capacity is unknown. Repeat the run on an idle machine, "
        "or raise run.duration for longer steps."
    )


def _describe_miss(system: str, capacity: Capacity) -> str:
    step, objective = capacity.steps[-1], capacity.objective
    text = f"{system} missed the objective even at {format_rate(step.rate_per_s)}"
    lower_rate = "lower workload.arrival.rate"
    if capacity.limit not in (Limit.UNKNOWN, Limit.DISK):
        return f"{text}, limited by {_LIMITS[capacity.limit]}: {lower_rate}."
    if step.percentile_ns is None:
        failed = format_percentage(step.failed / max(step.requests, 1))
        return f"{text}: {failed} of the requests failed, so no bound would be met."
    latency = f"its {objective.percentile_name} was {format_duration_ns(step.percentile_ns)}"
    cause = ", because of the disk" if capacity.limit is Limit.DISK else ""
    bound = duration_text(suggest_bound_ns(step.percentile_ns))
    return f"{text}: {latency}{cause}. Try --set workload.arrival.bound={bound}."


def suggest_bound_ns(latency_ns: int) -> int:
    """Return a round bound of at least 1.5 times the latency without load."""
    unit_ns: int = 10 ** floor(log10(1.5 * latency_ns))
    return ceil(1.5 * latency_ns / unit_ns) * unit_ns


def capacity_chart(title: str, all_series: Sequence[Series]) -> Chart | None:
    """Return the curve of each series' median run, and the capacities with their limits."""
    measured = [series for series in comparable(all_series) if series.figure(CAPACITY)]
    if not measured:
        return None
    curves, objectives, limits = [], set(), []
    rows: list[list[Cell]] = []
    for series in measured:
        figure = series.figure(CAPACITY)
        assert figure is not None
        capacity = figure.median.run.side.capacity
        assert capacity is not None
        label = (capacity.rate_per_s, figure.text) if capacity.rate_per_s else None
        curves.append(LoadCurve(series.name, series.family, _points(capacity), label))
        objectives.add(capacity.objective)
        sides = [sample.run.side for sample in figure.samples]
        limit, cell = _describe_limits(sides), figure_cell(series, CAPACITY)
        rows += table_lines(Span(series.name), [cell, FigureCell(Span(limit))])
        limits.append(f"{series.name}: limited by {limit}.")
    names = {objective.percentile_name for objective in objectives}
    bounds_ms = {objective.bound_ns / 1e6 for objective in objectives}
    html = draw_load_curves(
        curves, " or ".join(sorted(names)), bounds_ms.pop() if len(bounds_ms) == 1 else None
    )
    corner = describe_runs(measured, (figure_cell(series, CAPACITY) for series in measured))
    data = Table([corner, "Capacity", "Limited by"], rows)
    caption = " ".join([source_note(measured), *limits])
    if any(len(series.runs) > 1 for series in measured):
        caption += " Each curve is the run with the median capacity."
    return Chart(title or "Latency against the offered rate", html, data, caption)


def _describe_limits(sides: Iterable[SideFindings]) -> str:
    limits = [_LIMITS[side.capacity.limit] for side in sides if side.capacity]
    distinct = sorted(set(limits), key=lambda limit: (-limits.count(limit), limit))
    if len(distinct) == 1:
        return distinct[0]
    return join_names([f"{limit} ({limits.count(limit)} of {len(limits)})" for limit in distinct])


def _points(capacity: Capacity) -> list[LoadPoint]:
    """Return the last step of each rate that was offered. A failure is drawn at the top."""
    latencies_ns = [ns for step in capacity.steps for ns in (step.p50_ns, step.percentile_ns) if ns]
    failed_ms = LowerBound(max([*latencies_ns, 2 * capacity.objective.bound_ns]) / 1e6)
    offered = [step for step in capacity.steps if not step.usage.postponed]
    by_rate = {step.rate_per_s: step for step in offered or capacity.steps}
    points = []
    for rate, step in sorted(by_rate.items()):
        median_ms = failed_ms if step.p50_ns is None else step.p50_ns / 1e6
        tail_ms = failed_ms if step.percentile_ns is None else step.percentile_ns / 1e6
        points.append(LoadPoint(rate, median_ms, tail_ms))
    return points


def steps_table(side: SideFindings) -> Table | None:
    """Return the steps of a side in time order, with the use of each resource."""
    if side.capacity is None:
        return None
    objective = side.capacity.objective
    columns = ["Rate", "Median", objective.percentile_name, "Failed", "Met"]
    columns += ["Busiest node", "Machine", "Generator", "Sync"]
    rows: list[list[Cell]] = []
    for step in side.capacity.steps:
        usage = step.usage
        rows.append(
            [
                format_rate(step.rate_per_s),
                format_latency(step.p50_ns),
                format_latency(step.percentile_ns),
                format_percentage(step.failed / step.requests) if step.requests else DASH,
                "yes" if step.is_met else "not offered" if usage.postponed else "no",
                format_percentage(max(usage.node_utilisation.values(), default=None)),
                format_percentage(usage.machine_utilisation),
                DASH if side.simulated else format_percentage(usage.generator_cores),
                format_duration_ns(usage.sync_ns),
            ]
        )
    note = (
        "CPU use is a fraction of a node's share, of the usable CPU, and of one core. "
        "The run's other metrics describe the last step."
    )
    title = f"{side.title}: steps for {describe_objective(objective)}"
    return Table(columns, rows, title, note, "numbers")


def format_latency(latency_ns: int | None) -> str:
    """Return a percentile of a step or a slice, which is None if that request failed."""
    return _FAILED if latency_ns is None else format_duration_ns(latency_ns)
