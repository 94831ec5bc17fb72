"""Report notes on how the clients of the compared systems differed and why requests were slow."""

from collections.abc import Iterator, Sequence

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.metrics.control import headline_metrics
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.records.service import Availability
from replication.history.record import WRITE_RETRIES
from replication.plan import client_policy
from replication.plan.metrics import MetricGroup
from replication.report.documents.series import Series
from replication.report.labels.figure_rows import name_columns
from replication.report.labels.variants import columns_of
from replication.wording.notes import Note, Priority, distinct_notes

CAUSE = "cause"  # the kind of note on why requests were slow or failed
LATE_EFFECTS = "late-effects"  # the kind of note on failed writes that took effect
UPDATE_METHOD = "update-method"  # the kind of note on clients that update in different ways
# These differences can decide a comparison. The others are details.
_HINTS_BY_POLICY = {
    client_policy.READ_MODIFY_WRITE: "Set workload.update to choose each cluster's method.",
    client_policy.TRANSACTIONS: "Set workload.atomic = false to remove the difference.",
    WRITE_RETRIES: "Set workload.retries = 0 to remove the difference.",
}
_SERVICE_GROUPS = (MetricGroup.CLIENTS, MetricGroup.FAULTS, MetricGroup.SERVICE)


def client_notes(runs: Sequence[RunFindings]) -> list[Note]:
    """Return report notes on how the systems' clients differed and on why requests were slow."""
    sides = [side for run in runs for side in run.sides.values()]
    clients = [*_transfer_clients(sides), *_plain_client_nodes(sides)]
    return [*clients, *_policy_differences(sides), *_latency_causes(runs)]


def request_notes(runs: Sequence[RunFindings]) -> Iterator[Note]:
    """Yield the main cause of each system's failed requests, and the failed writes that applied."""
    columns = [column for column in columns_of(runs) if not column.is_control]
    by_cause: dict[str, list[Series]] = {}
    for column in columns:
        groups: list[tuple[Availability, SideFindings]] = []
        for side in column.sides:
            if not (side.problems or side.has_unreliable_timing):
                both = filter(None, map(side.availability.get, ("reads", "writes")))
                groups += ((each, side) for each in both if each.unserved and each.failure_cause)
        if not groups:
            continue
        worst, side = max(groups, key=lambda pair: pair[0].unserved or 0)
        by_cause.setdefault(worst.failure_cause, []).append(column.series)
        # A retry would repeat such a write.
        if visible := metric_value(side, "unknown-visible"):
            text = f"Of the writes with an unknown outcome, at least {visible:,.0f} took effect"
            yield Note(
                LATE_EFFECTS, f"{text} with {column.series.full_name}.", Priority.EXPLANATION
            )
    every = [column.series for column in columns]
    if causes := [f"{name_columns(own, every)}: {cause}." for cause, own in by_cause.items()]:
        text = f"Why requests failed with {' With '.join(causes)}"
        yield Note("affected-requests", text, Priority.EXPLANATION)


def _transfer_clients(sides: Sequence[SideFindings]) -> list[Note]:
    notes = []
    for side in sides:
        if client := side.client_policy.get(client_policy.TRANSFER_CLIENT):
            text = f"Transfers with {side.title} use {client}."
            notes.append(Note("transfer-client", text, Priority.EXPLANATION, side.family))
    return distinct_notes(notes)


def _plain_client_nodes(sides: Sequence[SideFindings]) -> list[Note]:
    notes = []
    for side in sides:
        if nodes := side.client_policy.get(client_policy.PLAIN_CLIENT_NODES):
            text = f"With {side.title}, the plain client uses {nodes}."
            notes.append(Note("plain-client", text, Priority.EXPLANATION, side.family))
    return distinct_notes(notes)


def _policy_differences(sides: Sequence[SideFindings]) -> Iterator[Note]:
    values: dict[str, dict[str, dict[str, None]]] = {}  # by subject and system; ordered sets
    for side in sides:
        for subject, value in side.client_policy.items():
            values.setdefault(subject, {}).setdefault(side.title, {})[value] = None
    # These are reported even if they are the same.
    values.pop(client_policy.TRANSFER_CLIENT, None)
    values.pop(client_policy.PLAIN_CLIENT_NODES, None)
    for subject, by_system in values.items():
        if len({frozenset(used) for used in by_system.values()}) > 1:
            uses = (f"{' or '.join(used)} with {title}" for title, used in by_system.items())
            hint = _HINTS_BY_POLICY.get(subject, "")
            text = f"{subject}: {'; '.join(uses)}. {hint}".rstrip()
            kind = UPDATE_METHOD if subject == client_policy.READ_MODIFY_WRITE else "client-policy"
            yield Note(kind, text, Priority.EXPLANATION if hint else Priority.DETAIL)


def _latency_causes(runs: Sequence[RunFindings]) -> Iterator[Note]:
    """Yield sentences that explain slow or failed requests, for each variant and system.

    If there are several seeds, only the first seed that has such explanations is used. Only a
    system's first variant has them in the summary, and only if that is about such requests.
    """
    several_seeds = len({run.seed for run in runs}) > 1
    reported: set[tuple[str, str]] = set()
    explained: set[str] = set()
    for run in runs:
        for family, side in run.sides.items():
            if not side.causes or (run.name, family) in reported:
                continue
            reported.add((run.name, family))
            name = side.title
            if len({each.name for each in runs if not each.control and family in each.sides}) > 1:
                name += f", {run.name.partition(':')[2] or run.name}"
            if several_seeds:
                name += f", seed {run.seed}"
            is_new = side.title not in explained and _is_about_service(run)
            priority = Priority.EXPLANATION if is_new else Priority.DETAIL
            explained.add(side.title)
            yield from (Note(CAUSE, f"{name}: {cause}", priority, family) for cause in side.causes)


def _is_about_service(run: RunFindings) -> bool:
    """Return whether a run's headline is about slow or failed requests, as a derived one is."""
    metrics = headline_metrics(run.answer_form, run.measures)
    return not metrics or metrics[0].is_outage or metrics[0].subject in _SERVICE_GROUPS
