"""The guide's table of when to choose which design, from the stored executions of the comparison.

It has the ranges in which one more execution is expected to fall. Each line also has
conditions on the results, in the syntax of a suite, and is not published unless every stored
execution meets them. ``tests/experiments/suite/test_choice_conditions.py`` simulates each line with
and without the conditions that it states to the reader.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from decimal import ROUND_CEILING, ROUND_FLOOR, Context, Decimal
from itertools import product
from math import ceil, exp, floor, log, sqrt
from statistics import mean, median, stdev

from replication.experiments.suite.definition.references import (
    Reference,
    parse_condition,
    parse_reference,
)
from replication.plan.metrics import Unit, metric_unit, unit_ns
from replication.plan.quantity import Quantity
from replication.report.documents.formats import TIMES_SIGN
from replication.report.documents.series import RATIO
from replication.wording.amounts import MILLISECOND_NS
from tests.support.pages import table

# For each reference, the executions that have it, each with the value of its runs by seed.
Values = Mapping[str, Sequence[Mapping[str, float]]]

# Student's t for a two-sided 99 % interval, by the number of executions. The table has over a dozen
# figures, so at 95 % about every second execution would miss one range.
T_99 = {5: 4.604, 6: 4.032, 7: 3.707, 8: 3.499, 9: 3.355, 10: 3.250, 15: 2.977, 20: 2.861}
EXECUTIONS_MIN = min(T_99)
# Consecutive executions miss the machine's slower drift, which moved a time of 78 ms by 8 %.
TIME_MARGIN_MIN = 0.1

COMPARISON, REGIONS = "replication compare", "replication compare quick --section Latency"
BOTTLENECK = "replication compare --section 'Write bottleneck'"
CLIENTS = "replication compare --section 'Two clients'"
LASTING_COST = "fault-lasting-failed-or-slow"
MINORITY = "windows.during_minority_side.writes.ok_share"

# The conditions that the lines state to the reader.
MANY_KEYS = "the writes are spread over many keys"
MANY_RANGES = "the writes are spread over many key ranges"
FEW_COPIES = "a key has fewer copies than there are nodes"
ONE_COPY = "Dynamo has W=1, and also R=1 if clients read before they write"
REPLICA_ON_EACH_SIDE = "each side has a Dynamo replica of the key"
AVOIDS_OTHER_SIDE = "the client routes around the nodes that it cannot reach"
NO_COMPARE_AND_SET = "the writes are unconditional puts"
LEADER_CONFIRMS = "Raft's reads are linearizable, not local"
QUORUMS_OVERLAP = "Dynamo has R + W > N"
STRICT_QUORUMS = "Dynamo's quorums are strict, not sloppy"
NO_SKEW = "Dynamo keeps siblings, or its clocks agree"
FAR_FROM_LEADER = "the clients are far from Raft's leader"
NEAREST_REPLICAS = "W < N, so that a write does not wait for the farthest replica"
SPARE_REPLICA = "Dynamo has W < N and R < N"
CONNECTIONS_CLOSE = "the crash closes the node's connections, unlike a pause"
SPARE_CAPACITY = "the other nodes have spare capacity"
ROUTES_AROUND = "the client routes around that node"
ONLY_COMPARE_AND_SET = "every write to the key uses compare-and-set"


@dataclass(frozen=True)
class Choice:
    """One line: a need, the design that meets it under some conditions, and a metric of each."""

    need: str
    design: str
    provided: tuple[str, ...]
    why: str
    label: str
    metric: str
    cases: tuple[str, str]
    command: str
    # Conditions on the results, in which "{raft}" and "{dynamo}" stand for the two figures.
    when: tuple[str, ...]

    @property
    def figures(self) -> list[str]:
        return [f"{case}.{self.metric}" for case in self.cases]

    @property
    def conditions(self) -> list[str]:
        raft, dynamo = self.figures
        return [text.format(raft=raft, dynamo=dynamo) for text in self.when]


CHOICES = (
    Choice(
        need="more write throughput from more nodes",
        design="Dynamo",
        provided=(MANY_KEYS, FEW_COPIES),
        why="The added nodes take over keys, whereas Raft's leader handles every write.",
        label="throughput of 7 nodes relative to 3, each with 5 % of a core",
        metric="ratio.throughput",
        cases=("scaling.leader7", "scaling.leaderless7"),
        command=BOTTLENECK,
        when=("{raft} < 1.5", "{dynamo} > 1.1", "{dynamo} > 1.1 * {raft}"),
    ),
    Choice(
        need="more write throughput from more nodes, with linearizability",
        design="sharded Raft",
        provided=(MANY_RANGES, FEW_COPIES),
        why="Each key range has its own leader.",
        label="the same ratio, with sharded Raft in place of Raft",
        metric="ratio.throughput",
        cases=("scaling.sharded7", "scaling.leaderless7"),
        command=BOTTLENECK,
        when=("{raft} > 1.1", "{raft} > 1.1 * scaling.leader7.ratio.throughput"),
    ),
    Choice(
        need="writes on both sides of a partition",
        design="multi-leader or Dynamo",
        provided=(NO_COMPARE_AND_SET, ONE_COPY, REPLICA_ON_EACH_SIDE, AVOIDS_OTHER_SIDE),
        why="A write waits for only one copy. The price is stale reads and conflicting writes.",
        label="percentage of the isolated clients' writes that succeeded, with multi-leader in "
        "place of Raft, and with W=1",
        metric=MINORITY,
        cases=("partition.multi", "partition.one"),
        command=f"{COMPARISON} --section 'Use case'",
        when=(
            "{raft} > 50%",
            "{dynamo} > 50%",
            f"partition.leader.{MINORITY} = 0",
            f"partition.majority.{MINORITY} = 0",
        ),
    ),
    Choice(
        need="no stale reads in a partition",
        design="Raft or Dynamo",
        provided=(LEADER_CONFIRMS, QUORUMS_OVERLAP, STRICT_QUORUMS, NO_SKEW),
        why="Every read reaches a node with the last acknowledged write, or it fails.",
        label="stale reads if you ignore the conditions and read only one copy (0 % if you meet "
        "them)",
        metric="fault-stale-share",
        cases=("partition.local", "partition.read-one"),
        command=f"{COMPARISON} --section Consistency",
        when=(
            "{raft} > 0",
            "{dynamo} > 0",
            "partition.leader.fault-stale-share = 0",
            "partition.majority.fault-stale-share = 0",
        ),
    ),
    Choice(
        need="faster writes across regions",
        design="Dynamo",
        provided=(FAR_FROM_LEADER, NEAREST_REPLICAS, NO_COMPARE_AND_SET),
        why="A write needs no trip to the leader, but it is not linearizable.",
        label="median write from eu-west, with 3 regions and the leader in us-east",
        metric="regions.2.writes.p50_ms",
        cases=("wan.leader", "wan.leaderless"),
        command=REGIONS,
        when=("{dynamo} < 0.9 * {raft}",),
    ),
    Choice(
        need="no wait for a failover after a crash",
        design="Dynamo",
        provided=(SPARE_REPLICA, CONNECTIONS_CLOSE, SPARE_CAPACITY),
        why="The other replicas still form quorums, without an election.",
        label="writes slower than 50 ms if the leader or a Dynamo node crashes",
        metric="slow-writes",
        cases=("crash.leader", "crash.leaderless"),
        command=f"{COMPARISON} --section 'Other protocols'",
        when=(
            "{dynamo} < 0.5 * {raft}",
            "crash.leaderless.unserved-writes < 0.5 * {raft}",
        ),
    ),
    Choice(
        need="low latency despite a slow node",
        design="Dynamo",
        provided=(ROUTES_AROUND, SPARE_REPLICA),
        why="A quorum does not wait for a slow replica, but no client can avoid a slow leader.",
        label="lasting cost if the leader or a Dynamo node is slow",
        metric=LASTING_COST,
        cases=("slow.leader", "slow.leaderless"),
        command=CLIENTS,
        when=("{raft} > 50%", "{dynamo} < 10%"),
    ),
    Choice(
        need="low latency for most requests despite a slow node, without health checks",
        design="Dynamo",
        provided=(SPARE_REPLICA,),
        why="A slow Dynamo node delays only its own requests, but a slow leader delays all.",
        label="the same cost, with the plain client",
        metric=LASTING_COST,
        cases=("slow.leader-plain", "slow.leaderless-plain"),
        command=CLIENTS,
        when=("{dynamo} > 10%", "{raft} > 1.1 * {dynamo}"),
    ),
    Choice(
        need="few timeouts while a node is paused",
        design="Raft or Dynamo",
        provided=(ROUTES_AROUND, SPARE_REPLICA),
        why="The client matters more than the design. Timeouts stop once the client routes around "
        "the node, and Raft has replaced a paused leader.",
        label="lasting cost of a paused follower or Dynamo node if you ignore the conditions and "
        "use the plain client (under 10 % if you meet them)",
        metric=LASTING_COST,
        cases=("pause.follower-plain", "pause.leaderless-plain"),
        command=CLIENTS,
        when=(
            "{raft} > 10%",
            "{dynamo} > 10%",
            f"pause.follower.{LASTING_COST} < 10%",
            f"pause.leaderless.{LASTING_COST} < 10%",
        ),
    ),
    Choice(
        need="no lost updates, without merging siblings",
        design="Raft or Dynamo",
        provided=(ONLY_COMPARE_AND_SET,),
        why="Compare-and-set costs Raft no extra round trip. Dynamo needs Paxos, which is slower.",
        label="latency of a compare-and-set update across regions, relative to a put",
        metric="ratio.write-p50",
        cases=("wan-cas.cas", "wan-cas.paxos"),
        command=f"{COMPARISON} --section 'Cost of compare-and-set'",
        when=(
            "writers.cas.lost-elements-share = 0",
            "writers.paxos.lost-elements-share = 0",
            "{raft} < 1.2",
            "{dynamo} > 1.2",
        ),
    ),
)


def choice_references() -> Iterator[Reference]:
    """Yield each result that the table shows or rests on."""
    for choice in CHOICES:
        yield from map(parse_reference, choice.figures)
        for text in choice.conditions:
            yield from parse_condition(text).references


def expected_range(executions: Sequence[Sequence[float]]) -> tuple[float, float]:
    """Return the 99 % prediction interval of an execution's median, widened to every stored run.

    It assumes a log-normal distribution, or a normal one if a median is 0. The single runs show
    the spread of a metric that has few possible values, whose medians may all be equal.
    """
    medians = [median(runs) for runs in executions]
    is_positive = min(medians) > 0
    samples = [log(value) for value in medians] if is_positive else medians
    t = T_99[max(count for count in T_99 if count <= len(samples))]
    margin = t * stdev(samples) * sqrt(1 + 1 / len(samples))
    low, high = mean(samples) - margin, mean(samples) + margin
    if is_positive:
        low, high = exp(low), exp(high)
    values = [value for runs in executions for value in runs]
    return max(0, min(low, *values)), max(high, *values)


def format_figure(metric: str, executions: Sequence[Sequence[float]]) -> tuple[str, str]:
    """Return the median and its expected range, which is rounded outward to two digits.

    The range of a time is at least ±10 %, because commands that run one after another miss the
    slower drift of the machine.
    """
    low, high = expected_range(executions)
    typical = median(map(median, executions))
    if metric.startswith(RATIO):
        scale, unit = 1.0, TIMES_SIGN
    elif metric_unit(metric) is Unit.SHARE:
        scale, unit, high = 100, " %", min(high, 1)
    elif not unit_ns(metric):
        return f"{typical:g}", _count_range(floor(low), ceil(high))
    else:
        scale, unit = unit_ns(metric) / MILLISECOND_NS, " ms"
        margin = TIME_MARGIN_MIN * typical
        low, high = min(low, typical - margin), max(high, typical + margin)

    def rounded(value: float, rounding: str | None = None) -> str:
        # Twelve digits drop the error of floating point, which would be rounded outward too.
        exact = Decimal(f"{value * scale:.12g}")
        number = Context(prec=2, rounding=rounding).plus(exact)
        return f"{number:,.{max(0, 1 - number.adjusted())}f}" if number else "0"

    middle = rounded(typical) + unit
    ends = rounded(low, ROUND_FLOOR), rounded(high, ROUND_CEILING)
    return middle, middle if ends[0] == ends[1] else f"{ends[0]} to {ends[1]}{unit}"


def _count_range(low: int, high: int) -> str:
    return str(low) if low == high else f"{low} to {high}"


def _executions(values: Values, reference: Reference) -> list[list[float]]:
    name = f"{reference.case_id}.{reference.metric}"
    executions = [[*by_seed.values()] for by_seed in values.get(name, ())]
    if len(executions) < EXECUTIONS_MIN:
        problem = f"needs {EXECUTIONS_MIN} executions with {name}, but has {len(executions)}"
        raise SystemExit(f"the table of choices {problem}")
    return executions


def as_quantity(reference: Reference, value: float) -> Quantity:
    """Return a stored value with the unit of its reference."""
    if reference.metric.startswith(RATIO):
        return Quantity(value, reference.unit)
    return Quantity.of(reference.metric, value)


def _holds_in_every_execution(text: str, values: Values) -> bool:
    """Return whether a condition holds for the least favourable executions of its two sides."""

    def quantities(side: Reference | Quantity) -> list[Quantity]:
        if isinstance(side, Quantity):
            return [side]
        return [as_quantity(side, median(runs)) for runs in _executions(values, side)]

    condition = parse_condition(text)
    pairs = product(quantities(condition.left), quantities(condition.right))
    return all(a.satisfies(condition.comparison, b, condition.factor) for a, b in pairs)


def _figures(choice: Choice, values: Values) -> list[tuple[str, str]]:
    references = map(parse_reference, choice.figures)
    return [format_figure(choice.metric, _executions(values, each)) for each in references]


def choices_table(values: Values) -> list[str]:
    """Return the lines of the table; raise SystemExit if the results don't support one."""
    rows = []
    for choice in CHOICES:
        for text in choice.conditions:
            if not _holds_in_every_execution(text, values):
                problem = f'the results do not support "{choice.need}: {choice.design}"'
                raise SystemExit(f"{problem}, which needs {text}; change the line in {__file__}")
        provided = "<br>".join(f"• {condition}" for condition in choice.provided)
        (_, raft), (_, dynamo) = _figures(choice, values)
        check = f"{choice.label}: {raft} with a leader, {dynamo} without<br>`{choice.command}`"
        rows.append([choice.need, f"**{choice.design}.** {choice.why}", provided, check])
    return [*table(("if you need", "choose", "provided that", "check it"), rows)]
