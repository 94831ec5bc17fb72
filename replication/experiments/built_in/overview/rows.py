"""The rows of ``quick``, and those of the comparison under the headings of the textbook's table."""

from collections.abc import Callable
from dataclasses import dataclass, replace

from replication.experiments.built_in.overview.cases import Topic
from replication.experiments.built_in.overview.cells import (
    MESSAGES,
    NO,
    THROUGHPUT,
    YES,
    Figure,
    Result,
)
from replication.experiments.built_in.shared.records import Column
from replication.protocol import Family


@dataclass(frozen=True, slots=True)
class Row:
    """One figure of one topic."""

    name: str  # in results.db and in CSV; "" if the row is from documentation
    topic: Topic
    figure: Callable[[Result], Figure]
    label: str
    is_part: bool = False  # its label continues that of a row above it
    anomaly: str = ""  # the metric of the lost or stale data that it shows


def _column(result: Result) -> Column:
    return result.report.columns[result.case.column]


def _anomaly(metric: str, topic: Topic, label: str, *, is_part: bool = False) -> Row:
    return Row(f"{metric}-share", topic, lambda each: each.anomaly(metric), label, is_part, metric)


def _documented(label: str, consensus: str, quorum: str) -> Row:
    """Return a row with a text for each design, which no run tests. Other systems get none."""
    texts = {(Family.LEADER, "consensus"): consensus, (Family.LEADERLESS, "quorum"): quorum}

    def figure(result: Result) -> Figure:
        column = _column(result)
        found = (texts.get((column.family, design), "") for design in column.designs)
        return Figure(max(found, default=""))

    return Row("", Topic.STEADY, figure, f"{label}*")


def _updates(topic: Topic, label: str, *, is_part: bool = True) -> Row:
    return Row("lost-updates-share", topic, Result.lost_updates, label, is_part)


def _linearizable(result: Result) -> Figure:
    is_guaranteed = _column(result).is_linearizable
    return Figure(YES if is_guaranteed else NO, is_guaranteed)


WRITE = Row("write-p50", Topic.STEADY, lambda r: r.median("writes"), "Median write in one region")
FAR = replace(WRITE, topic=Topic.FAR, label="in a region far from the leader", is_part=True)
CRASH = Row("write-outage", Topic.CRASH, Result.write_outage, "Node crashes: longest write outage")
SLOW = Row("write-p90", Topic.SLOW, Result.write_p90, "Node's network is slow: write p90")
HANG = Row(
    "failed-writes-share", Topic.HANG, Result.failing_writes, "Node hangs: writes that keep failing"
)
PLAIN = replace(
    HANG, topic=Topic.PLAIN_HANG, label="if the driver has no health checks", is_part=True
)
ISOLATED = Row(
    "isolated-writes-share",
    Topic.ISOLATION,
    Result.isolated_writes,
    "Node is isolated: its clients can write",
)
STALE = _anomaly("stale-reads", Topic.ISOLATION, "stale reads", is_part=True)
CLOCK = _anomaly("lost-writes", Topic.CLOCK, "Node's clock is off: lost writes")
OVERWRITE = _updates(Topic.OVERWRITE, "Clients update the same keys: lost updates", is_part=False)
COMPARE_AND_SET = _updates(Topic.COMPARE_AND_SET, "with compare-and-set")
SIBLINGS = _updates(Topic.SIBLINGS, "if the store keeps both values (siblings)")
_READ = Row("read-p50", Topic.STEADY, lambda r: r.median("reads"), "Median read")
_THREE = Row(THROUGHPUT, Topic.THREE_NODES, lambda r: r.metric(THROUGHPUT), "3 nodes")

QUICK = {
    "": (
        *(WRITE, FAR, CRASH, SLOW, HANG, PLAIN, ISOLATED, STALE, CLOCK),
        *(OVERWRITE, COMPARE_AND_SET, SIBLINGS),
    )
}
COMPARISON = {
    "Write bottleneck: throughput with 5 % of a core for each node": (
        _THREE,
        replace(_THREE, topic=Topic.SEVEN_NODES, label="7 nodes"),
    ),
    "Write latency": (WRITE, FAR),
    "Read performance": (
        _READ,
        replace(_READ, topic=Topic.LOCAL_READS, label="from any node's own copy", is_part=True),
    ),
    "Consistency": (
        Row("linearizable", Topic.STEADY, _linearizable, "Guarantees linearizability"),
        replace(STALE, label="Node is isolated: stale reads", is_part=False),
        replace(STALE, topic=Topic.LOCAL_ISOLATION, label="from any node's own copy"),
        _anomaly("lost-writes", Topic.ISOLATION, "Node is isolated: lost writes"),
        CLOCK,
    ),
    "Conflicts: clients update the same keys": (
        replace(OVERWRITE, label="Lost updates"),
        COMPARE_AND_SET,
        replace(SIBLINGS, label="with siblings"),
    ),
    "Failover": (CRASH, SLOW, HANG, PLAIN),
    "Complexity": (
        Row(MESSAGES, Topic.STEADY, lambda r: r.metric(MESSAGES), "Messages per request"),
        _documented("Main mechanism", "elections", "repair"),
    ),
    "Use case": (
        replace(ISOLATED, label="Isolated clients can write"),
        _documented("Typical data", "ledgers", "carts"),
    ),
    "Example systems": (_documented("Product", "etcd", "Cassandra"),),
}
