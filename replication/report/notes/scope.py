"""Warnings that a run answers a narrower question than the one its scenario asks."""

import re
from collections.abc import Iterator, Sequence

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.metrics.lookup import is_lower_bound, metric_value
from replication.analysis.records.guarantees import Reason
from replication.analysis.request_counts import KINDS, request_impact
from replication.backends.models import find_model
from replication.backends.registry import LIKE
from replication.checker.linearizability import keys as linearizability
from replication.plan.metrics import Metric, find_metric
from replication.plan.model import FaultKind
from replication.report.labels.variants import columns_of
from replication.util.portability import shell_join
from replication.wording.notes import Note, Priority, distinct_notes
from replication.wording.phrases import join_names

_PRODUCT = re.compile(
    r"\b(Aurora|Cassandra|CockroachDB|Consul|Cosmos ?DB|Couchbase|CouchDB|DynamoDB|Elasticsearch"
    r"|etcd|Galera|Kafka|MariaDB|MongoDB|MySQL|NATS|OpenSearch|Oracle|Patroni|Postgres(?:QL)?"
    r"|RabbitMQ|RDS|Redis|Riak|Scylla(?:DB)?|Spanner|SQL Server|TiDB|TiKV|Valkey|Voldemort"
    r"|YugabyteDB|ZooKeeper)\b",
    re.IGNORECASE,
)
_LEASES = "Lease reads can be stale if clocks drift by more than `clock_drift_max`."
_LAGGING_REPLICAS = {Reason.REPLICA_LAG, Reason.PARTIAL_QUORUMS}
# In this scenario, a primary acknowledges writes that no standby receives, and then crashes.
_LOSING_SCENARIO = "async-loses-writes:async"


def scope_warnings(runs: Sequence[RunFindings]) -> list[Note]:
    """Return the warnings on the scenario's question and on its first metric."""
    sides = [side for run in runs for side in run.sides.values() if not side.problems]
    if not sides:
        return []
    # An answer template says what the scenario is about, but cannot make a zero a guarantee.
    warnings = [] if runs[0].answer_form else [*_unmodelled_products(runs[0], sides)]
    if runs[0].measures and (metric := find_metric(runs[0].measures[0])):
        warnings += _anomaly_not_excluded(metric, runs)
    return distinct_notes(warnings)


def _unmodelled_products(run: RunFindings, sides: Sequence[SideFindings]) -> Iterator[Note]:
    products = [*dict.fromkeys(_PRODUCT.findall(f"{run.title} {run.question}"))]
    if products and not any(side.is_external or side.backend.startswith(LIKE) for side in sides):
        protocols = join_names([*dict.fromkeys(side.title for side in sides)], None)
        yield Note(
            "textbook-protocol",
            f"This is the textbook behaviour of {protocols}, which was not compared with "
            f"{join_names(products, None)}. `replication systems` lists the models of products.",
        )


def _anomaly_not_excluded(metric: Metric, runs: Sequence[RunFindings]) -> Iterator[Note]:
    """Say where a count of zero is only what the runs happened to see."""
    if metric.absence is None:
        return
    anomalies, check = metric.absence.noun, metric.absence.check
    by_name = {c.series.full_name: c.sides for c in columns_of(runs) if not c.is_control}
    possible, has_bound = [], False
    for name, sides in by_name.items():
        if any(each.problems or metric_value(each, metric.name) != 0 for each in sides):
            continue
        side = sides[0]
        if _is_excluded_by_requests(metric, side):
            continue
        findings = filter(None, map(side.findings.get, (linearizability.CHECK.name, check)))
        if not any(finding.promised and finding.is_guaranteed for finding in findings):
            possible.append(name)
            has_bound |= any(is_lower_bound(each, metric.name) for each in sides)
        elif side.lease_reads and check == "freshness":
            yield Note("lease-reads", _LEASES, Priority.EXPLANATION)
    if possible:
        who = join_names(possible, 2)
        advice = _advice(metric, [by_name[name][0] for name in possible])
        result = f"{who} had no {anomalies}, but"
        if has_bound:
            result = f"{who} may have had {anomalies}: the reads cannot show every one, and"
        warning = f"{result} no guarantee rules them out. {advice}"
        yield Note("not-ruled-out", warning.strip())


def _advice(metric: Metric, sides: Sequence[SideFindings]) -> str:
    """Return what makes an anomaly likelier. For a loss, only ``loss_commands`` gives advice."""
    if metric.name == "stale-reads":
        have_lag = all(_LAGGING_REPLICAS & {*side.guarantees.freshness.reasons} for side in sides)
        has_delay = any(fault.kind == FaultKind.DELAY for side in sides for fault in side.faults)
        if have_lag and not has_delay:
            return "Replication lag, as from a `delay` fault on one replica, makes them likelier."
    if metric.name == "sibling-sets":
        return "Fewer keys or a higher rate make them likelier."
    return ""


def loss_commands(runs: Sequence[RunFindings]) -> Iterator[str]:
    """Yield a command that loses writes, for each asynchronous system that has lost none.

    There is one only if lost writes are the scenario's first metric.
    """
    if not runs or runs[0].measures[:1] != ["lost-writes"]:
        return
    by_system: dict[str, list[SideFindings]] = {}
    for run in runs:
        for side in run.sides.values():
            by_system.setdefault(side.backend, []).append(side)
    for system, sides in by_system.items():
        has_lost_none = all(metric_value(side, "lost-writes") == 0 for side in sides)
        if has_lost_none and any(map(_fails_over_asynchronously, sides)):
            words = ["simulate", _LOSING_SCENARIO, "--side", "leader", "--leader", system]
            yield shell_join(["replication", *words])


def _fails_over_asynchronously(side: SideFindings) -> bool:
    model = find_model(side.backend)
    is_automatic = model.outage is not None if model else side.backend == "primary_backup"
    return is_automatic and Reason.FAILOVER in side.guarantees.durability.reasons


def _is_excluded_by_requests(metric: Metric, side: SideFindings) -> bool:
    """Return whether compare-and-set, with linearizable reads if need be, rules an anomaly out."""
    kinds = KINDS[:1] if metric.name == "lost-updates" else KINDS
    impacts = [request_impact(side, kind) for kind in kinds]
    applies = metric.name in ("lost-updates", "linearizability-violations")
    return applies and all(impact and impact.need_consensus for impact in impacts)
