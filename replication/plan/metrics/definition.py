"""The properties of a metric."""

from collections.abc import Iterable
from dataclasses import KW_ONLY, dataclass, replace
from enum import StrEnum

from replication.wording.amounts import format_exact_duration

# Metrics with this path prefix have one row per region in tables; elsewhere the maximum is used.
BY_REGION = "regions.*."
DEFAULT_PLACEHOLDERS = {
    "window": "during the fault",
    "region": "the slowest region",
    "place": "region",
    "slow": "were slow",
}
DURING_FAULTS = "windows.during"  # the window of all faults together, and of all clients

READ, WRITE = "read", "write"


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
class Denominator:
    """What a count or a percentage is a part of."""

    wording: str  # "of {} reads"
    paths: tuple[str, ...]  # their values add up to it
    minus: tuple[str, ...] = ()  # and theirs are subtracted


@dataclass(frozen=True, slots=True)
class Absence:
    """What the warning needs which says that a count of 0 is no guarantee."""

    noun: str  # "stale reads"
    check: str = ""  # the check besides linearizability whose guarantee rules the anomaly out


@dataclass(frozen=True, slots=True)
class Metric:
    """One row of the catalogue."""

    name: str  # its name in scenarios: "write-outage"
    label: str  # its name in tables and sentences
    path: str  # its path in the findings
    _: KW_ONLY
    unit: Unit = Unit.COUNT  # in the catalogue, the default is the unit that the path names
    better: PreferredDirection = PreferredDirection.LESS
    is_primary: bool = False  # the table of all metrics has it even if it is 0
    builtin_only: bool = False  # only our own nodes report it, real databases do not
    operation: str = ""  # READ or WRITE, if it is about only one of them
    # It is a number or a fraction of lost, stale, resurrected, duplicated or inconsistent data.
    counts_anomalies: bool = False
    # It counts what one mechanism does, and no harm to the application. A design without that
    # mechanism has 0, so tables compare it only if the scenario names it.
    counts_mechanism: bool = False
    digits: int | None = None  # significant digits, if it rests on too few requests for three
    denominator: Denominator | None = None
    absence: Absence | None = None
    companion: str = ""  # a metric without which it would mislead, and which is shown after it
    # The catalogue sets these two.
    subject: MetricGroup = MetricGroup.CLIENTS
    label_template: str = ""  # ``label`` with the keys of ``DEFAULT_PLACEHOLDERS`` in braces
    placeholders: tuple[tuple[str, str], ...] = ()  # the texts that replace their defaults

    def label_for(self, **placeholders: str) -> str:
        """Return the label with other texts for some of its placeholders."""
        texts = DEFAULT_PLACEHOLDERS | dict(self.placeholders) | placeholders
        return self.label_template.format_map(texts)

    def _with_placeholders(self, **texts: str) -> "Metric":
        placeholders = (*self.placeholders, *texts.items())
        return replace(self, label=self.label_for(**texts), placeholders=placeholders)

    def with_thresholds(self, thresholds_ns: Iterable[int]) -> "Metric":
        """Return this metric, labelled for runs with these thresholds of a slow request.

        If they are all equal, the label says "took over 50 ms" instead of "were slow".
        """
        distinct_ns = set(thresholds_ns) if self.counts_slow_requests else set()
        if len(distinct_ns) != 1:
            return self
        return self._with_placeholders(slow=f"took over {format_exact_duration(min(distinct_ns))}")

    def with_place_noun(self, noun: str) -> "Metric":
        """Return this metric, labelled for runs whose nodes are in a "region" or in a "zone"."""
        if "{place}" not in self.label_template:
            return self
        return self._with_placeholders(place=noun)

    def in_window(self, window: str, when: str) -> "Metric":
        """Return a ``fault-`` metric for the window with another path, which ``when`` describes."""
        denominator = self.denominator
        if denominator is not None:
            paths = tuple(path.replace(DURING_FAULTS, window) for path in denominator.paths)
            minus = tuple(path.replace(DURING_FAULTS, window) for path in denominator.minus)
            denominator = replace(denominator, paths=paths, minus=minus)
        return replace(
            self._with_placeholders(window=when),
            path=self.path.replace(DURING_FAULTS, window),
            denominator=denominator,
        )

    @property
    def counts_slow_requests(self) -> bool:
        """Whether this metric is defined by the threshold of a slow request."""
        return ".slow." in self.path or self.path.endswith(("slow_share", "client_downtime_ns"))

    @property
    def is_data_count(self) -> bool:
        """Whether this metric is a count about data, such as lost or acknowledged writes.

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
    def has_coarse_steps(self) -> bool:
        """Whether one request more or less visibly changes the value, however well runs agree."""
        return self.unit is Unit.SHARE or self.is_outage or self.digits is not None

    @property
    def is_data_metric(self) -> bool:
        """Whether this metric is a number about data loss or consistency, not about timing."""
        return self.subject is MetricGroup.DATA and self.unit in (Unit.COUNT, Unit.NUMBER)


UNITS_NS = {"ns": 1.0, "us": 1e3, "ms": 1e6}
_UNITS = {**dict.fromkeys(UNITS_NS, Unit.DURATION), "share": Unit.SHARE, "bytes": Unit.BYTES}


def unit_of_path(path: str) -> Unit:
    """Return the unit that the last field of a path names, as ``p99_ms`` does; else a count."""
    tokens = path.rpartition(".")[2].split("_")
    return next((_UNITS[token] for token in tokens if token in _UNITS), Unit.COUNT)
