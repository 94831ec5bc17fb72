"""The catalogue of metrics, one row per metric.

The answer of a scenario, the tables of a report, ``[[expect]]`` and ``results.db`` use these rows.
To add a metric, compute it in the findings and add a row here.

A path leads into ``SideFindings``, and ``analysis.metrics.lookup`` follows it. ``*`` selects every
element of a list: the metric is their maximum.

The answer of a scenario is a sentence template with metric names as placeholders::

    [{system} was unavailable for writes for {write-outage}].
    [{system} lost {lost-writes} of {acknowledged-writes:acknowledged write}].

Text in brackets is repeated for each side, separated by commas. ``{system}`` is the side's title,
``{leader-region}`` the region of its leader. A noun after a colon follows the number in singular or
plural ("1 key", "36 keys"). A sentence with ``{if lost-updates or lww-discarded}`` appears only if
one of these metrics is above 0. ``analysis.headline`` fills in the template.

A metric whose name begins with ``fault-`` covers all faults; ``fault2-`` selects the second one.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Any

from replication.wording.suggestions import closest_name


class Unit(StrEnum):
    DURATION = "duration"
    SHARE = "share"
    COUNT = "count"
    RATE = "per second"
    BYTES = "bytes"
    NUMBER = "number"
    LEVEL = "isolation level"


class PreferredDirection(StrEnum):
    """The direction in which a metric improves."""

    LESS = "less"
    MORE = "more"
    NEITHER = "neither"


class MetricGroup(StrEnum):
    """The headings under which tables group metrics."""

    CLIENTS = "Availability and latency"
    FAULTS = "Availability and latency before and during faults"
    DATA = "Data loss and consistency"
    FAILOVER = "Failover"
    CONSENSUS = "Leaderless consensus"
    REPAIR = "Replication and repair"
    COST = "Resource usage"
    UPDATES = "Conflicts and updates"
    SERVICE = "Failed or slow requests"


@dataclass(frozen=True, slots=True)
class Metric:
    name: str  # its name in scenarios: "write-outage"
    label: str  # its name in tables and sentences
    path: str  # its path in the findings
    unit: Unit
    subject: MetricGroup
    better: PreferredDirection = PreferredDirection.LESS
    is_primary: bool = False  # shown first if the sides differ in it
    builtin_only: bool = False  # only our own nodes report it, real databases do not
    label_template: str = ""  # ``label`` with the placeholders {window} and {region}

    def label_for(self, **placeholders: str) -> str:
        """Return the label with its ``{window}`` and ``{region}`` placeholders filled in."""
        return self.label_template.format_map(_DEFAULT_PLACEHOLDERS | placeholders)

    @property
    def counts_anomalies(self) -> bool:
        """Whether this metric counts data anomalies, such as lost writes.

        Unlike timings, such counts remain valid on an overloaded machine.
        """
        return self.is_data_metric and self.unit is Unit.COUNT

    @property
    def is_latency(self) -> bool:
        """Whether this metric is the latency of client operations, which depends on disk speed."""
        of_clients = self.subject in (MetricGroup.CLIENTS, MetricGroup.FAULTS, MetricGroup.UPDATES)
        return of_clients and self.path.endswith("_ms")

    @property
    def is_outage(self) -> bool:
        """Whether this metric is the duration of an outage, where 0 means no outage."""
        return self.path.endswith("outage_ns")

    @property
    def is_data_metric(self) -> bool:
        """Whether this metric is a number about data loss or consistency, not about timing."""
        return self.subject is MetricGroup.DATA and self.unit in (Unit.COUNT, Unit.NUMBER)


# Metrics with this path prefix have one row per region in tables; elsewhere the maximum is used.
BY_REGION = "regions.*."
_DEFAULT_PLACEHOLDERS = {"window": "during the fault", "region": "the slowest region"}
DURING_FAULTS = "windows.during"  # the window of all faults together, and of all clients
# A slower request counts like a failed one. It is far above the latency within one data centre,
# and below every timeout. Between regions it can be exceeded without a fault.
SLOW_REQUEST_NS = 50_000_000
SLOW_REQUEST = f"failed or took over {SLOW_REQUEST_NS // 1_000_000} ms"

_RATE, _NUMBER, _LEVEL = Unit.RATE, Unit.NUMBER, Unit.LEVEL
_MORE, _NEITHER = PreferredDirection.MORE, PreferredDirection.NEITHER
_UNITS_NS = {"ns": 1.0, "us": 1e3, "ms": 1e6}
_UNITS = {**dict.fromkeys(_UNITS_NS, Unit.DURATION), "share": Unit.SHARE, "bytes": Unit.BYTES}


def _unit_of_path(path: str) -> Unit:
    tokens = path.rpartition(".")[2].split("_")
    return next((_UNITS[token] for token in tokens if token in _UNITS), Unit.COUNT)


def _define_metrics(subject: MetricGroup, *rows: tuple[Any, ...]) -> Iterator[Metric]:
    """Yield one Metric in the group ``subject`` for each row of (name, label, path, ...).

    A row may continue with these optional fields, in order: the unit (if the path does not imply
    it), ``better``, ``is_primary`` and ``builtin_only``.
    """
    for name, template, path, *rest in rows:
        unit = rest.pop(0) if rest and isinstance(rest[0], Unit) else _unit_of_path(path)
        label = template.format_map(_DEFAULT_PLACEHOLDERS)
        yield replace(Metric(name, label, path, unit, subject, *rest), label_template=template)


_MAIN = (PreferredDirection.LESS, True)
_MAIN_MORE = (PreferredDirection.MORE, True)
_BUILTIN_ONLY = (PreferredDirection.LESS, False, True)
_BUILTIN_ONLY_NEUTRAL = (PreferredDirection.NEITHER, False, True)

METRICS: tuple[Metric, ...] = (
    *_define_metrics(
        MetricGroup.CLIENTS,
        ("write-outage", "longest write outage", "availability.writes.longest_outage_ns", *_MAIN),
        ("read-outage", "longest read outage", "availability.reads.longest_outage_ns", *_MAIN),
        ("write-outage-resolution", "shortest detectable write outage",
         "availability.writes.outage_resolution_ns", _NEITHER),
        ("read-outage-resolution", "shortest detectable read outage",
         "availability.reads.outage_resolution_ns", _NEITHER),
        ("writes-acknowledged", "writes acknowledged", "availability.writes.ok_share", *_MAIN_MORE),
        ("reads-acknowledged", "reads acknowledged", "availability.reads.ok_share", *_MAIN_MORE),
        ("write-p50", "write latency, median", "writes.p50_ms", *_MAIN),
        ("write-p50-by-region", "write latency, median, from {region}",
         f"{BY_REGION}writes.p50_ms", *_MAIN),
        ("write-p90", "write latency, 90th percentile", "writes.p90_ms"),
        ("write-p99", "write latency, 99th percentile", "writes.p99_ms", *_MAIN),
        ("write-p999", "write latency, 99.9th percentile", "writes.p999_ms"),
        ("write-max", "write latency, maximum", "writes.max_ms"),
        ("read-p50", "read latency, median", "reads.p50_ms", *_MAIN),
        ("read-p50-by-region", "read latency, median, from {region}",
         f"{BY_REGION}reads.p50_ms", *_MAIN),
        ("read-p90", "read latency, 90th percentile", "reads.p90_ms"),
        ("read-p99", "read latency, 99th percentile", "reads.p99_ms", *_MAIN),
        ("read-p999", "read latency, 99.9th percentile", "reads.p999_ms"),
        ("read-max", "read latency, maximum", "reads.max_ms"),
        ("throughput", "throughput", "throughput_per_s", _RATE, _MORE),
        ("requested-writes", "writes requested", "availability.writes.due", _NEITHER),
        ("requested-reads", "reads requested", "availability.reads.due", _NEITHER),
        ("unserved-writes", "writes that failed or timed out", "availability.writes.unserved"),
        ("unserved-reads", "reads that failed or timed out", "availability.reads.unserved"),
        ("failed-writes", "writes that failed", "availability.writes.fail"),
        ("failed-operations", "operations that failed", "operations.fail"),
        ("unknown-operations", "operations with unknown outcome", "operations.unknown"),
    ),
    *_define_metrics(
        MetricGroup.FAULTS,
        ("fault-writes-acknowledged", "writes acknowledged {window}",
         f"{DURING_FAULTS}.writes.ok_share", *_MAIN_MORE),
        ("fault-reads-acknowledged", "reads acknowledged {window}",
         f"{DURING_FAULTS}.reads.ok_share", *_MAIN_MORE),
        ("fault-late-writes", "writes due {window} and acknowledged after it",
         f"{DURING_FAULTS}.writes.late"),
        ("fault-write-p50", "write latency {window}, median",
         f"{DURING_FAULTS}.writes.latency.p50_ms", *_MAIN),
        ("fault-write-p90", "write latency {window}, p90",
         f"{DURING_FAULTS}.writes.latency.p90_ms"),
        ("fault-write-p99", "write latency {window}, p99",
         f"{DURING_FAULTS}.writes.latency.p99_ms", *_MAIN),
        ("fault-read-p50", "read latency {window}, median",
         f"{DURING_FAULTS}.reads.latency.p50_ms", *_MAIN),
        ("fault-read-p90", "read latency {window}, p90",
         f"{DURING_FAULTS}.reads.latency.p90_ms"),
        ("fault-read-p99", "read latency {window}, p99",
         f"{DURING_FAULTS}.reads.latency.p99_ms", *_MAIN),
        ("baseline-write-p50", "write latency before the fault, median",
         "windows.before.writes.latency.p50_ms"),
        ("baseline-write-p99", "write latency before the fault, p99",
         "windows.before.writes.latency.p99_ms"),
        ("baseline-read-p50", "read latency before the fault, median",
         "windows.before.reads.latency.p50_ms"),
        ("baseline-read-p99", "read latency before the fault, p99",
         "windows.before.reads.latency.p99_ms"),
    ),
    *_define_metrics(
        MetricGroup.DATA,
        ("acknowledged-writes", "acknowledged writes",
         "findings.durability.counts.acknowledged", _NEITHER),
        ("lost-writes", "acknowledged writes lost", "conflicts.lost_count", *_MAIN),
        ("lost-updates", "lost updates (clients overwrote each other)",
         "conflicts.lost_update_count", *_MAIN),
        ("lww-discarded", "writes discarded by last-write-wins",
         "conflicts.lww_discarded_count", *_MAIN),
        ("vanished-writes", "acknowledged writes lost in conflicts", "conflicts.vanished_count"),
        ("stale-reads", "stale reads", "staleness.stale", *_MAIN),
        ("fault-stale-reads", "stale reads {window}", f"{DURING_FAULTS}.stale_reads"),
        ("stale-share", "stale reads, percentage of all reads", "staleness.share"),
        ("stale-age-p50", "age of stale reads, median", "staleness.p50_age_ms"),
        ("stale-age-p99", "age of stale reads, 99th percentile", "staleness.p99_age_ms"),
        ("stale-age-max", "age of stale reads, maximum", "staleness.max_age_ms"),
        ("siblings-left", "keys with siblings at the end", "conflicts.siblings_at_end", *_MAIN),
        ("fault-conflicts", "conflicting writes {window}", f"{DURING_FAULTS}.conflicts"),
        ("baseline-conflicts", "conflicting writes before the fault", "windows.before.conflicts"),
        ("after-conflicts", "conflicting writes after the fault", "windows.after.conflicts"),
        ("sibling-sets", "sibling sets created", "conflicts.sibling_sets"),
        ("most-siblings", "siblings per key, maximum", "conflicts.sibling_count_max"),
        ("sibling-sets-resolved", "conflicts resolved by clients", "conflicts.resolved", _NEITHER),
        ("concurrent-writes", "concurrent acknowledged writes",
         "conflicts.concurrent_writes", _NEITHER),
        ("dropped-versions", "versions dropped by last-write-wins",
         "conflicts.dropped_by_timestamp", *_BUILTIN_ONLY),
        ("linearizability-violations", "linearizability violations",
         "findings.linearizability.violations"),
        ("time-travels", "monotonic-read violations",
         "findings.monotonic-reads.violations"),
        ("causality-violations", "causal consistency violations",
         "findings.causal.violations"),
        ("lost-elements", "elements lost", "findings.elements.counts.lost"),
        ("lost-increments", "counter increments lost", "findings.counter.counts.lost", *_MAIN),
        ("miscounts", "impossible counter reads", "findings.counter.violations"),
        ("money-left", "final total of all accounts", "findings.money.counts.left",
         _NUMBER, _NEITHER),
        ("wrong-sums", "reads with a wrong account total", "findings.money.counts.wrong_sums"),
        ("money-at-start", "initial total of all accounts", "findings.money.counts.initial",
         _NUMBER, _NEITHER),
        ("committed-transfers", "transfers committed", "findings.money.counts.transfers", _NEITHER),
        ("completed-sums", "reads of all accounts", "findings.money.counts.sums", _NEITHER),
        ("half-orders", "orders with missing or mixed-up items",
         "findings.orders.violations"),
        ("nobody-on-call", "reads with no doctor on call (write skew)",
         "findings.on-call.violations"),
        ("disagreements", "contradictory post orders (long fork)",
         "findings.posts.violations"),
        ("isolation-level", "strongest isolation level satisfied",
         "findings.isolation.counts.levels_held", _LEVEL, _MORE),
        ("failed-visible", "failed writes that became visible", "conflicts.failed_visible"),
        ("unknown-visible", "writes with unknown outcome that took effect",
         "conflicts.unknown_visible", _NEITHER),
        ("deletes-undone", "deletes undone by a stale replica", "conflicts.repairs.deletes_undone"),
        ("split-brains", "split brains (two leaders accepted writes)",
         "split_brains.count"),
        ("split-brain-lost", "writes lost in a split brain", "split_brains.*.lost_count"),
        ("dropped-acknowledged", "acknowledged log entries truncated by the old leader",
         "failovers.*.truncated_acknowledged", *_BUILTIN_ONLY),
    ),
    *_define_metrics(
        MetricGroup.FAILOVER,
        ("detected", "failure detected after",
         "failovers.*.steps.detected.after_fault_ns", *_BUILTIN_ONLY),
        ("elected", "new leader elected after", "failovers.*.steps.elected.after_fault_ns"),
        ("redirected", "clients redirected after",
         "failovers.*.steps.clients_redirected.after_fault_ns"),
        ("first-write", "first write acknowledged after",
         "failovers.*.steps.first_acknowledged_write.after_fault_ns"),
        ("recovered", "recovered to 95 % of baseline after",
         "failovers.*.steps.back_to_95_%.after_fault_ns"),
        ("predicted-detection", "predicted failure detection time",
         "failovers.*.prediction.detected_ns", _NEITHER),
        ("failover-write-outage", "write outage after the fault", "failovers.*.write_outage_ns"),
        ("failover-read-outage", "read outage after the fault", "failovers.*.read_outage_ns"),
        ("failovers", "faults analysed for failover", "failovers.count", _NEITHER),
        ("failover-elections", "elections after the fault",
         "failovers.*.elections", *_BUILTIN_ONLY),
        ("elections", "elections", "leadership.elections", *_BUILTIN_ONLY),
        ("unnecessary-elections", "unnecessary elections (the leader was healthy)",
         "leadership.needless", *_BUILTIN_ONLY),
        ("leader-changes", "leader changes", "leadership.changes"),
        ("terms", "new terms", "leadership.terms"),
        ("split-votes", "split votes", "leadership.split_votes", *_BUILTIN_ONLY),
        ("pre-votes", "pre-vote rounds", "leadership.pre_votes", *_BUILTIN_ONLY_NEUTRAL),
        ("leases", "leader leases", "leases.count", *_BUILTIN_ONLY_NEUTRAL),
        ("old-leader-back", "old leader rejoined as follower after",
         "failovers.*.old_leader_returned_after_ns"),
        ("dropped-entries", "log entries truncated by the old leader",
         "failovers.*.truncated_entries", *_BUILTIN_ONLY),
    ),
    *_define_metrics(
        MetricGroup.CONSENSUS,
        ("fast-path", "commands committed on the fast path",
         "consensus.fast_path_share", *_MAIN_MORE),
        ("dependency-waits", "commands that waited for dependencies",
         "consensus.waited_share", *_BUILTIN_ONLY),
        ("dependency-wait-mean", "wait for dependencies, mean",
         "consensus.wait_mean_ms", *_BUILTIN_ONLY),
        ("dependency-wait-p99", "wait for dependencies, 99th percentile",
         "consensus.wait_p99_ms", *_BUILTIN_ONLY),
        ("dependency-wait-max", "wait for dependencies, maximum",
         "consensus.wait_max_ms", *_BUILTIN_ONLY),
        ("recoveries", "unfinished instances recovered",
         "consensus.recoveries", *_BUILTIN_ONLY_NEUTRAL),
        ("recovered-noops", "instances recovered as no-ops",
         "consensus.noops", *_BUILTIN_ONLY_NEUTRAL),
        ("recovery-dependents", "commands that waited for a recovery",
         "consensus.recovery_dependents", *_BUILTIN_ONLY),
        ("recovery-wait", "longest wait for a recovery",
         "consensus.recovery_wait_ns", *_MAIN),
    ),
    *_define_metrics(
        MetricGroup.REPAIR,
        ("converged", "convergence time after healing", "convergence.after_heal_ns", *_MAIN),
        ("replication-lag-p50", "replication lag, median",
         "replication_lag.p50_ms", *_BUILTIN_ONLY),
        ("replication-lag-p99", "replication lag, 99th percentile",
         "replication_lag.p99_ms", *_BUILTIN_ONLY),
        ("replication-lag-max", "replication lag, maximum",
         "replication_lag.max_ms", *_BUILTIN_ONLY),
        ("unreplicated-writes", "acknowledged writes that never reached every replica",
         "replication_lag.unreplicated_share", *_BUILTIN_ONLY),
        ("compared-keys", "keys whose replicas were compared", "convergence.keys", _NEITHER),
        ("differing-at-heal", "divergent keys at healing",
         "convergence.differing_at_heal"),
        ("differing-at-end", "divergent keys at the end",
         "convergence.differing_at_end.count"),
        ("read-repairs", "read repairs", "conflicts.read_repairs", *_BUILTIN_ONLY_NEUTRAL),
        ("hints-stored", "hints stored", "conflicts.repairs.hints_stored", *_BUILTIN_ONLY_NEUTRAL),
        ("hints-delivered", "hints delivered",
         "conflicts.repairs.hints_delivered", *_BUILTIN_ONLY_NEUTRAL),
        ("hints-expired", "hints expired", "conflicts.repairs.hints_expired", *_BUILTIN_ONLY),
        ("handoff-time", "longest hinted handoff", "handoffs.*.duration_ns"),
        ("handoff-p90", "latency during hinted handoff, 90th percentile",
         "handoffs.*.during.p90_ms"),
        ("handoff-p99", "latency during hinted handoff, 99th percentile",
         "handoffs.*.during.p99_ms"),
        ("hints-refused", "hints refused for an unavailable node",
         "handoffs.*.refused_count", *_BUILTIN_ONLY),
        ("merkle-keys", "keys repaired by anti-entropy (Merkle trees)",
         "conflicts.repairs.merkle_keys_synced", *_BUILTIN_ONLY_NEUTRAL),
        ("snapshots", "snapshots installed on followers",
         "snapshots.count", *_BUILTIN_ONLY_NEUTRAL),
        ("snapshot-time", "longest snapshot installation", "snapshots.*.duration_ns"),
        ("snapshot-bytes", "size of the largest snapshot", "snapshots.*.bytes"),
        ("snapshot-p99", "latency during snapshot installation, 99th percentile",
         "snapshots.*.during.p99_ms"),
        ("member-change", "longest membership change", "member_changes.*.duration_ns"),
        ("member-change-p90", "latency during membership changes, 90th percentile",
         "member_changes.*.during.p90_ms"),
        ("taken-for-dead", "times a node was suspected to be down",
         "conflicts.repairs.taken_for_dead", *_BUILTIN_ONLY),
        ("gossip-nodes", "nodes in the gossip protocol", "gossip.nodes", _NEITHER),
        ("gossip-news", "gossip updates", "gossip.count", _NEITHER),
        ("gossip-rounds", "gossip rounds to reach all nodes, mean",
         "gossip.rounds_mean", _NUMBER),
        ("gossip-rounds-worst", "gossip rounds to reach all nodes, maximum", "gossip.rounds_worst"),
        ("push-pull-rounds", "rounds of ideal push-pull gossip",
         "gossip.push_pull_rounds", _NUMBER, _NEITHER),
        ("push-pull-ratio", "ratio of gossip rounds to ideal push-pull",
         "gossip.push_pull_ratio", _NUMBER),
        ("gossip-unheard", "gossip updates that missed a node", "gossip.unheard"),
    ),
    *_define_metrics(
        MetricGroup.COST,
        ("messages", "messages between nodes per operation sent",
         "messages_per_operation", _NUMBER, *_BUILTIN_ONLY),
        ("message-rate", "messages between nodes per second",
         "messages_per_s", _NUMBER, *_BUILTIN_ONLY),
        ("bytes", "bytes between nodes per operation sent", "bytes_per_operation", *_BUILTIN_ONLY),
        ("region-bytes", "bytes between regions per operation sent",
         "region_bytes_per_operation", *_BUILTIN_ONLY),
        ("cpu", "CPU time of all nodes per operation sent", "cpu_us_per_operation"),
        ("busiest-node", "busiest node's percentage of CPU time", "busiest_node_share"),
        ("fdatasync-p50", "fdatasync latency, median", "fdatasync_ms_p50", _NEITHER),
        ("fdatasync-p99", "fdatasync latency, 99th percentile", "fdatasync_ms_p99", _NEITHER),
    ),
    *_define_metrics(
        MetricGroup.UPDATES,
        ("refused-conflicts", "writes refused because of a conflict",
         "availability.writes.refused_conflicts"),
        ("other-write-failures", "writes that failed for another reason or timed out",
         "availability.writes.other_failures"),
        ("requested-updates", "updates requested", "updates.requested", _NEITHER),
        ("updates-completed", "updates completed", "updates.completed_share", _MORE),
        ("update-attempts", "writes sent per completed update", "updates.attempts", _NUMBER),
        ("update-p50", "update latency with retries, median", "updates.p50_ms"),
        ("update-p99", "update latency with retries, 99th percentile", "updates.p99_ms"),
        ("acknowledged-updates", "acknowledged updates, including the warm-up",
         "updates.acknowledged", _NEITHER),
        ("lost-elements-share", "percentage of acknowledged elements lost",
         "updates.lost_elements_share"),
        ("lost-increments-share", "percentage of acknowledged increments lost",
         "updates.lost_increments_share"),
    ),
    *_define_metrics(
        MetricGroup.SERVICE,
        ("fault-failed-or-slow", f"requests that {SLOW_REQUEST} {{window}}",
         f"{DURING_FAULTS}.failed_or_slow_share", *_MAIN),
        ("baseline-failed-or-slow", f"requests that {SLOW_REQUEST} before the fault",
         "windows.before.failed_or_slow_share"),
        ("after-failed-or-slow", f"requests that {SLOW_REQUEST} after the fault",
         "windows.after.failed_or_slow_share"),
        ("fault-client-downtime", "downtime per client {window}",
         f"{DURING_FAULTS}.client_downtime_ns"),
        ("fault-lasting-failed-or-slow", f"requests that {SLOW_REQUEST} {{window}}, second half",
         f"{DURING_FAULTS}.lasting_failed_or_slow_share"),
    ),
    # The columns of CSV files are in this order, so further metrics go at the end.
    *_define_metrics(
        MetricGroup.DATA,
        ("lost-or-discarded", "acknowledged writes lost or discarded by last-write-wins",
         "conflicts.lost_or_discarded_count"),
        ("fault-stale-share", "stale reads, percentage of the reads {window}",
         f"{DURING_FAULTS}.stale_read_share"),
        ("resurrected-elements", "removed elements that a merge brought back",
         "findings.elements.counts.resurrected"),
    ),
    *_define_metrics(
        MetricGroup.CLIENTS,
        ("write-mean", "write latency, mean", "writes.mean_ms"),
        ("read-mean", "read latency, mean", "reads.mean_ms"),
    ),
    *_define_metrics(
        MetricGroup.FAULTS,
        ("fault-write-mean", "write latency {window}, mean",
         f"{DURING_FAULTS}.writes.latency.mean_ms"),
        ("fault-read-mean", "read latency {window}, mean",
         f"{DURING_FAULTS}.reads.latency.mean_ms"),
    ),
)  # fmt: skip

_BY_NAME = {metric.name: metric for metric in METRICS}
_BY_PATH = {metric.path: metric for metric in METRICS}
_NUMBERED_FAULT = re.compile(r"fault([1-9][0-9]{0,3})-(.+)")  # "fault2-write-p50"
_WINDOW = re.compile(r"^windows\.(?:before|during|after)[^.]*")
_POSITION = re.compile(r"(?<=\.)(-1|[0-9]+)(?=\.)")


def find_metric(name: str) -> Metric | None:
    """Return the metric with this name or path, or None if there is no such metric.

    A path may have a list index where the catalogue has ``*``.
    """
    numbered = _NUMBERED_FAULT.fullmatch(name)
    if numbered and (of_all := _BY_NAME.get(f"fault-{numbered[2]}")):
        return replace(
            of_all,
            name=name,
            label=of_all.label_for(window=f"during fault {numbered[1]}"),
            path=of_all.path.replace(DURING_FAULTS, f"{DURING_FAULTS}_fault_{numbered[1]}"),
        )
    window = None if name in _BY_PATH else _WINDOW.match(name)
    if window and (template := _BY_PATH.get(_WINDOW.sub(DURING_FAULTS, name))):
        when = _describe_window(window[0])
        return replace(template, label=template.label_for(window=when), path=name)
    path = _POSITION.sub("*", name, count=1)
    other = path.removesuffix("_ms") + "_ns" if path.endswith("_ms") else path
    return _BY_NAME.get(name) or _BY_PATH.get(path) or _BY_PATH.get(other)


def _describe_window(path: str) -> str:
    """Return a phrase for a window's path, such as "during fault 2 on the minority side"."""
    period, _, rest = path.removeprefix("windows.").replace("_", " ").partition(" ")
    numbered = re.match(r"fault \d+", rest)
    when = f"{period} {numbered[0] if numbered else 'the fault'}"
    clients = rest[numbered.end() :].strip() if numbered else rest
    if not clients:
        return when
    return f"{when} on the {clients}" if clients.endswith(" side") else f"{when} in {clients}"


def metric_path(name: str) -> str:
    """Return the dotted path of the metric ``name`` in the findings; any other text unchanged."""
    metric = find_metric(name)
    return metric.path if metric is not None and metric.name == name else name


def suggest_metric(name: str) -> str:
    """Return a hint to append to the error message about an unknown metric."""
    meant = closest_name(name, _BY_NAME)
    return f"; did you mean {meant!r}?" if meant else "; `replication settings measures` lists them"


def select_metrics(name: str) -> list[Metric]:
    """Return the metrics named ``name``, or all metrics if ``name`` is "measures"."""
    return [metric for metric in METRICS if name in ("measures", metric.name)]


def format_metric_list(measures: Sequence[Metric]) -> Iterator[str]:
    """Yield the names and labels of metrics, grouped under their headings."""
    width = max(len(metric.name) for metric in measures)
    for subject in MetricGroup:
        rows = [metric for metric in measures if metric.subject is subject]
        if rows:
            yield f"# {subject}"
            yield from (f"{metric.name:{width}}  {metric.label}" for metric in rows)


def unit_ns(path: str) -> float:
    """Return the nanoseconds per unit of a metric, such as 1e6; 0 if it is not a duration."""
    tokens = metric_path(path).rpartition(".")[2].split("_")
    return next((_UNITS_NS[token] for token in tokens if token in _UNITS_NS), 0)


def metric_unit(name: str) -> Unit:
    """Return the unit of the metric with this name or path, which need not be in the catalogue."""
    metric = find_metric(name)
    return _unit_of_path(name) if metric is None else metric.unit


def is_fraction(name: str) -> bool:
    """Return whether the metric with this name or path is a fraction from 0 to 1."""
    return metric_unit(name) is Unit.SHARE


def metric_label(name: str) -> str:
    """Return the label of a metric, or ``name`` itself if it is not in the catalogue."""
    metric = find_metric(name)
    if metric is None:
        return name
    position = _POSITION.search(name)
    if position is None or position[0] == "0":
        return metric.label
    noun = name.partition(".")[0].replace("_", " ").removesuffix("s")
    which = f"last {noun}" if position[0] == "-1" else f"{noun} {int(position[0]) + 1}"
    return f"{metric.label} ({which})"


SYSTEM = "system"
LEADER_REGION = "leader-region"
PER_SIDE_CLAUSE = re.compile(r"\[([^\[\]]*)\]")
CONDITION = re.compile(r"\{if ([^{}]+)\} *")
PLACEHOLDER = re.compile(r"\{([^{}:]+)(?::([^{}]+))?\}")


def answer_template_errors(template: str) -> Iterator[str]:
    """Yield the errors in the answer template of a scenario."""
    tested = [name for names in CONDITION.findall(template) for name in names.split(" or ")]
    for name in tested:
        if find_metric(name) is None:
            yield f'"{name}" in {{if ...}} is not a metric{suggest_metric(name)}'
    template = CONDITION.sub("", template)
    outside = PER_SIDE_CLAUSE.sub("", template)
    if "[" in outside or "]" in outside:
        yield "the square brackets in the template do not match"
    for name, _ in PLACEHOLDER.findall(outside):
        yield f"{{{name}}} is outside brackets; enclose it in [...] to repeat it for each side"
    for name, _ in PLACEHOLDER.findall(template):
        if name not in (SYSTEM, LEADER_REGION) and find_metric(name) is None:
            yield f"{{{name}}} is not a metric{suggest_metric(name)}"
