"""The README's table of when to choose which design, from the stored executions of the comparison.

The guide has a second table, with the ranges in which one more execution is expected to fall. Each
line has conditions, in the syntax of a suite, and is not published unless every stored execution
meets them.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from decimal import ROUND_CEILING, ROUND_FLOOR, Context, Decimal
from itertools import product
from math import ceil, exp, floor, log, sqrt
from statistics import mean, median, stdev

from replication.plan.metrics import Unit, metric_unit, unit_ns
from replication.plan.quantity import Quantity
from replication.report.documents.formats import TIMES_SIGN
from replication.report.documents.series import RATIO
from replication.suite.definition.references import Reference, parse_condition, parse_reference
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

COMPARISON, QUICK = "replication compare", "replication compare quick"
BOTTLENECK = "replication compare --section 'Write bottleneck'"
CLIENTS = "replication compare --section 'Two clients'"
LASTING_COST = "fault-lasting-failed-or-slow"
MINORITY = "windows.during_minority_side.writes.ok_share"


@dataclass(frozen=True)
class Choice:
    """One line: a requirement, the design that meets it, and a metric of each side."""

    need: str
    design: str
    # Here and in the conditions, "{raft}" and "{dynamo}" stand for the two figures.
    why: str
    label: str
    metric: str
    cases: tuple[str, str]
    command: str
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
        why="Seven nodes had {dynamo} the throughput of three. Raft had {raft}.",
        label="throughput of 7 nodes relative to 3, each with 5 % of a core",
        metric="ratio.throughput",
        cases=("scaling.leader7", "scaling.leaderless7"),
        command=BOTTLENECK,
        when=("{raft} < 1.5", "{dynamo} > 1.1", "{dynamo} > 1.1 * {raft}"),
    ),
    Choice(
        need="… and linearizability",
        design="sharded Raft",
        why="Each key range has its own leader, so seven nodes had {raft}.",
        label="the same, with Raft sharded",
        metric="ratio.throughput",
        cases=("scaling.sharded7", "scaling.leaderless7"),
        command=BOTTLENECK,
        when=("{raft} > 1.1", "{raft} > 1.1 * scaling.leader7.ratio.throughput"),
    ),
    Choice(
        need="writes on both sides of a partition",
        design="multi-leader, or Dynamo with W=1",
        why="One copy is enough. The price is stale reads and lost updates.",
        label="minority side's writes acknowledged by multi-leader, and by Dynamo with W=1",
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
        design="either, if reads ask a majority",
        why="Reads of one copy were stale in both designs.",
        label="stale reads if they ask one copy (a majority had none)",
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
        need="fast writes from every region",
        design="Dynamo",
        why="A write needs no trip to the leader, but is not linearizable.",
        label="median write from eu-west; leader in us-east",
        metric="regions.2.writes.p50_ms",
        cases=("wan.leader", "wan.leaderless"),
        command=QUICK,
        when=("{dynamo} < 0.9 * {raft}",),
    ),
    Choice(
        need="no wait for a failover after a crash",
        design="Dynamo",
        why="The other replicas still form quorums, without an election.",
        label="writes slower than 50 ms if the leader or a Dynamo node crashes",
        metric="slow-writes",
        cases=("crash.leader", "crash.leaderless"),
        command=COMPARISON,
        when=(
            "{dynamo} < 0.5 * {raft}",
            "crash.leaderless.unserved-writes < 0.5 * {raft}",
        ),
    ),
    Choice(
        need="low latency despite a slow node",
        design="Dynamo, with a client that leaves that node",
        why="No client can avoid a slow leader.",
        label="lasting cost if the leader or a Dynamo node is slow",
        metric=LASTING_COST,
        cases=("slow.leader", "slow.leaderless"),
        command=CLIENTS,
        when=("{raft} > 50%", "{dynamo} < 10%"),
    ),
    Choice(
        need="… if your client keeps sending to every node",
        design="Dynamo, but it helps only in part",
        why="A slow Dynamo node delayed {dynamo} of the requests, and a slow leader {raft}.",
        label="the same, if the client keeps sending to every node",
        metric=LASTING_COST,
        cases=("slow.leader-plain", "slow.leaderless-plain"),
        command=CLIENTS,
        when=("{dynamo} > 10%", "{raft} > 1.1 * {dynamo}"),
    ),
    Choice(
        need="few timeouts while a node hangs",
        design="either, with a client that leaves that node",
        why="A plain client keeps sending to it, in both designs.",
        label="lasting cost with a plain client, if a follower or a Dynamo node hangs",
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
        design="either, with compare-and-set",
        why="It adds round trips only in Dynamo, which runs Paxos for it.",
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
    """Return the median and its expected range, which is rounded outward to two digits."""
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
        raise SystemExit(f"the README's table of choices {problem}; name more folders")
    return executions


def _holds_in_every_execution(text: str, values: Values) -> bool:
    """Return whether a condition holds for the least favourable executions of its two sides."""

    def quantities(side: Reference | Quantity) -> list[Quantity]:
        if isinstance(side, Quantity):
            return [side]
        medians = map(median, _executions(values, side))
        if side.metric.startswith(RATIO):
            return [Quantity(value, side.unit) for value in medians]
        return [Quantity.of(side.metric, value) for value in medians]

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
        (raft, _), (dynamo, _) = _figures(choice, values)
        rows.append([choice.need, choice.design, choice.why.format(raft=raft, dynamo=dynamo)])
    return [*table(("if you need", "choose", "why"), rows)]


def ranges_table(values: Values) -> list[str]:
    """Return the lines of the table with each choice's expected ranges and its command."""
    rows = []
    for choice in CHOICES:
        (_, raft), (_, dynamo) = _figures(choice, values)
        rows.append([choice.need, choice.label, raft, dynamo, f"`{choice.command}`"])
    return [*table(("if you need", "metric", "leader-based", "leaderless", "command"), rows)]
