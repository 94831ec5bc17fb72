"""Each cell of the table of a run equals a recount of its history, and no outcome lacks a row.

The counts, latencies and throughputs are recounted exactly. Outages and lost or stale data must be
within the range that the oracle derives from the requests and from the stores of the nodes.
``TABLE_SEED`` is the first seed of the drawn scenarios.
"""

import os
import re
from dataclasses import dataclass, field
from itertools import cycle
from math import inf
from statistics import fmean, median_high

import pytest

from replication.analysis.analyse import analyse_run
from replication.history import Outcome
from replication.plan.scenario import make_plan, read_scenario
from replication.protocol import Family
from replication.report.pages.summary import main_table
from replication.report.storage.run_file import make_header
from tests.support.oracle.compare import SOURCES
from tests.support.oracle.data import stale_read_ages
from tests.support.oracle.losses import loss_truths
from tests.support.oracle.missed_updates import counter_value
from tests.support.oracle.outages import outage_truth_of_gaps
from tests.support.oracle.run import end_ns, is_ok, observe
from tests.support.oracle.scenarios import draw_scenario
from tests.support.oracle.truth import ABSENT, MS, NOTICEABLE_NS, Truth, percentile
from tests.support.recount import Request, recount, recount_requests
from tests.support.recount_phases import first_numbers, phase_intervals_ns, requests_by_phase

FIRST_SEED = int(os.environ.get("TABLE_SEED", "1"))
UNITS = {"": 1, "µs": 1e3, "ms": 1e6, "s": 1e9, "/s": 1}
FIGURE = re.compile(r"([≥≤]?)([\d,.]+) ?(µs|ms|s|/s|)")
FRACTION = re.compile(r"≥?([\d,]+) of ([\d,]+)")
LABEL = re.compile(r"(.*?)(?:, including the warm-up)?(?: \((.*)\))?")
COMBINE = {
    "median of seeds": median_high,
    "worst seed": max,
    "lowest seed": min,
    "highest seed": max,
}
METRICS = {
    "Lost writes": "lost-writes",
    "Lost updates": "lost-updates",
    "Undone deletes": "deletes-undone",
    "Updates missing for an unknown cause": "unexplained-losses",
    "Missing items": "lost-elements",
    "Missing increments": "lost-increments",
    "Reads with a wrong count": "miscounts",
    "Stale reads": "stale-reads",
    "Age of the oldest stale read": "stale-age-max",
}
# These have a row only if the outage spans several phases.
WHOLE_OUTAGES = {"Longest write outage": "write-outage", "Longest read outage": "read-outage"}


def is_acknowledged(request):
    return request.operation.outcome is Outcome.OK


class KeyRead(Request):
    """The read of one key. Only stale reads are counted like that."""


def requests_and_key_reads(history):
    reads = [each for each in recount(history) if not each.is_write and is_ok(each.operation)]
    key_reads = [KeyRead(**vars(each)) for each in reads]
    return recount_requests(history) + key_reads


# Each is a function of a request and the threshold of a slow one.
OUTCOMES = {
    "failed": lambda request, _: request.has_failed,
    "given up after a conflict": lambda request, _: request.operation.is_refused_conflict,
    "retried after a conflict": lambda request, _: request.is_retried,
    "answered only after the fault": lambda each, _: is_acknowledged(each) and not each.is_served,
    "slower": lambda request, slow_ns: is_acknowledged(request) and request.latency_ns > slow_ns,
}
LATENCIES = {"median": lambda ns: percentile(ns, 0.5), "mean": fmean, "slowest": max}


@dataclass
class Row:
    label: str
    statistic: str  # how it combines the seeds
    cell: str


@dataclass
class Section:
    """The rows below the heading of a phase, and those below each of its groups of clients."""

    heading: str
    rows: list[Row] = field(default_factory=list)
    groups: list[list[Row]] = field(default_factory=list)


def read_sections(table):
    sections = [Section("")]
    for span, cell in table.rows:
        section = sections[-1]
        rows = section.groups[-1] if section.groups else section.rows
        if not cell and not span.indent:
            sections.append(Section(span.text))
        elif not cell and span.text not in COMBINE:
            section.groups.append([])
        elif span.text in (*COMBINE, "seeds affected"):
            rows.append(Row(rows[-1].label, span.text, cell))
        else:
            rows.append(Row(*LABEL.fullmatch(span.text).groups(""), cell))
    return sections


def read_figure(cell):
    """Return the sign and the range of values that are printed like ``cell``."""
    sign, digits, unit = FIGURE.fullmatch(cell).groups()
    step = 10.0 ** -len(digits.partition(".")[2]) * UNITS[unit]
    value = float(digits.replace(",", "")) * UNITS[unit]
    return sign, value - step * 0.501, value + step * 0.501


def read_fraction(cell):
    return tuple(int(number.replace(",", "")) for number in FRACTION.fullmatch(cell).groups())


def shows(cell, value):
    _, low, high = read_figure(cell)
    return low <= value <= high


def is_within(row, truths):
    """Return whether a cell can be the median or an extreme of the true values of its seeds."""
    if row.cell in ("unknown", "n/a"):
        return all(truth.may_be_absent for truth in truths)
    if row.statistic == "seeds affected":
        count, _ = read_fraction(row.cell)
        return sum(0 < t.low < inf for t in truths) <= count <= sum(t.high > 0 for t in truths)
    sign, low, high = read_figure("0" if row.cell in ("none", "none seen") else row.cell)
    # A seed that has no value, such as the age of stale reads that it had none of, is left out.
    truths = [truth for truth in truths if truth is not ABSENT]
    highs = [max(truth.high, truth.bound_max or 0) + truth.tolerance for truth in truths]
    lows = [truth.low - truth.tolerance for truth in truths]
    # If a seed may have no value, any other can be the median.
    is_median = row.statistic == "median of seeds"
    if is_median and any(truth.may_be_absent for truth in truths):
        least, most = min(lows), max(highs)
    else:
        combine = COMBINE.get(row.statistic, max)
        required = [ns for ns, t in zip(lows, truths, strict=True) if not t.may_be_absent]
        least, most = combine(required or [min(lows)]), combine(highs)
    if sign == "≤":
        return least <= high
    return low <= most and (least <= high or sign == "≥" or row.cell == "none seen")


def undone_deletes(run):
    """Where the oracle doesn't follow a store's tombstones, each undone delete is a lost write."""
    deletes = sum(write.kind == "delete" for write in run.acknowledged)
    return Truth(0, min(deletes, loss_truths(run)["lost-writes"].high), may_be_absent=True)


def miscounts(run):
    """Count the reads of a counter that lack an earlier increment, or have one that no one sent."""
    count = 0
    for read in run.operations if run.history.workload == "counter" else ():
        if not read.kind.is_write and read.outcome is Outcome.OK:
            writes = [write for write in run.writes.values() if write.key == read.key]
            least = sum(is_ok(write) and end_ns(write) < read.invoke_ns for write in writes)
            sent = [write for write in writes if write.invoke_ns < end_ns(read)]
            most = sum(write.outcome is not Outcome.FAIL for write in sent)
            count += not least <= counter_value(read) <= most
    return Truth(count, count)


class Recount:
    """The seeds of one scenario."""

    def __init__(self, runs):
        self.runs = runs
        self.slow_ns = runs[0].history.slow_request_ns
        self.phases = [
            requests_by_phase(run.history, requests_and_key_reads(run.history)) for run in runs
        ]
        self.intervals = [phase_intervals_ns(run.history) for run in runs]
        # The oracle knows neither the lost data nor the outages of a workload of transactions.
        self.has_oracle = not any(operation.transaction for operation in runs[0].operations)
        self.stale = [stale_read_ages(run) for run in runs]

    def check_totals(self, rows):
        truths = [{k: v for source in SOURCES for k, v in source(run).items()} for run in self.runs]
        for own, run in zip(truths, self.runs, strict=True):
            own.setdefault("deletes-undone", undone_deletes(run))
            own["miscounts"] = miscounts(run)
        for row in rows:
            metric = WHOLE_OUTAGES.get(row.label) or METRICS[row.label]
            assert is_within(row, [own[metric] for own in truths]), row
        for label, metric in METRICS.items():
            if any(0 < own[metric].low < inf for own in truths if metric in own):
                assert label in {row.label for row in rows}

    def check_failures(self, row):
        seeds = []
        for phases in self.phases:
            requests = [r for groups in phases.values() for own in groups.values() for r in own]
            requests = [each for each in requests if not isinstance(each, KeyRead)]
            seeds.append([r for r in requests if r.is_write == row.label.startswith("Writes")])
        assert self.is_right(None, row, seeds), row

    def check_phase(self, key, section):
        names = {name for phases in self.phases for name in phases.get(key, ())}
        groups = [[phases.get(key, {}).get(name, []) for phases in self.phases] for name in names]
        if "no request failed" in section.heading:
            requests = [each for group in groups for own in group for each in own]
            assert not any(each.has_failed for each in requests if not isinstance(each, KeyRead))
        outages = [row for row in section.rows if "outage" in row.label]
        for row in outages if self.has_oracle else ():
            assert is_within(row, [*self.outages(key, "write" in row.label)]), row
        if self.has_oracle and not any("write" in row.label for row in outages):
            assert not any(t.low and not t.may_be_absent for t in self.outages(key, True))
        printed = section.groups or [[row for row in section.rows if row not in outages]]
        if "as before" in section.heading:
            printed = [[] for _ in groups]
        for group in groups:
            errors = [[*self.find_errors(key, rows, group, section.heading)] for rows in printed]
            assert [] in errors, (section, errors)
            del printed[errors.index([])]
        assert not any(printed)

    def outages(self, key, is_write):
        """Yield the true outage of each seed, as far as it lies in one phase."""
        for run, phases in zip(self.runs, self.intervals, strict=True):

            def overlapped(gap, least_ns, phases=phases):
                return {
                    other
                    for other, parts in phases.items()
                    for from_ns, until_ns in parts
                    if min(until_ns, gap.end_ns) - max(from_ns, gap.start_ns) > least_ns
                }

            overhangs_ns = [0]  # by which an outage outlasts the phase

            def is_own(gap, run=run, phases=phases, overhangs_ns=overhangs_ns):
                others = {other for other in overlapped(gap, 0) if not other[0]} - {key}
                if key[0] or others or key not in overlapped(gap, 2 * NOTICEABLE_NS):
                    return False
                until_ns = min(ns for _, ns in phases[key] if ns > gap.start_ns)
                overhangs_ns.append(min(gap.end_ns, run.end_ns) - until_ns)
                return True

            certain = outage_truth_of_gaps(run, is_write, is_own)
            possible = outage_truth_of_gaps(run, is_write, lambda gap: key in overlapped(gap, 0))
            low_ns = max(0, certain.low - max(overhangs_ns))
            length_ns = sum(until_ns - from_ns for from_ns, until_ns in phases.get(key, ()))
            high_ns = min(possible.high, length_ns)
            may_be_absent = possible.may_be_absent or not low_ns
            yield Truth(low_ns, high_ns, 5 * MS, may_be_absent, possible.bound_max)

    def find_errors(self, key, rows, seeds, heading):
        """Yield the rows that differ from the requests of one group, and those that are missing."""
        key_reads = [[each for each in own if isinstance(each, KeyRead)] for own in seeds]
        seeds = [[each for each in own if not isinstance(each, KeyRead)] for own in seeds]
        by_kind = {
            kind: [[each for each in own if each.is_write == (kind == "write")] for own in seeds]
            for kind in ("write", "read")
        }
        for row in rows:
            counted = by_kind["write" if "write" in row.label else "read"]
            if not self.is_right(key, row, key_reads if row.label == "stale reads" else counted):
                yield row
        labels = " | ".join(row.label for row in rows)
        for kind, of_kind in by_kind.items():
            requests = [each for own in of_kind for each in own]
            for name, has_outcome in OUTCOMES.items():
                has_occurred = any(has_outcome(each, self.slow_ns) for each in requests)
                if has_occurred and f"{kind}s {name}" not in labels:
                    yield f"{kind}s {name}"
            has_latency = re.search(f"(median|mean) {kind}", labels) or "as before" in heading
            if requests and not has_latency:
                yield f"the latency of {kind}s"
        is_stale = any(self.count_stale(key_reads, certain=True))
        if is_stale and "stale reads" not in labels and len(self.phases[0]) > 1:
            yield "stale reads"

    def count_stale(self, seeds, *, certain):
        for reads, ages in zip(seeds, self.stale, strict=True):
            yield sum(read.operation.index in ages[not certain] for read in reads)

    def is_right(self, key, row, seeds):
        first_word = row.label.split()[0]
        if first_word in LATENCIES:
            served = [[each.latency_ns for each in own if is_acknowledged(each)] for own in seeds]
            values = [LATENCIES[first_word](own) for own in served if own]
            if not values or not FIGURE.fullmatch(row.cell):
                return not values and row.cell == "none served"
            return shows(row.cell, COMBINE.get(row.statistic, max)(values))
        if row.label.endswith("throughput"):
            count = sum(is_acknowledged(each) and each.is_served for own in seeds for each in own)
            time_ns = sum(end - start for own in self.intervals for start, end in own.get(key, ()))
            return shows(row.cell, count * 1e9 / time_ns)
        if row.label == "stale reads":
            lows, highs = ([*self.count_stale(seeds, certain=each)] for each in (True, False))
        else:
            has_outcome = next((rule for name, rule in OUTCOMES.items() if name in row.label), None)
            assert has_outcome, f'the row "{row.label}" has no recount rule; add one to OUTCOMES'
            lows = highs = [sum(has_outcome(each, self.slow_ns) for each in own) for own in seeds]
        count, total = read_fraction(row.cell)
        if row.statistic == "worst seed":
            totals = [len(own) for own, high in zip(seeds, highs, strict=True) if high >= count]
            return max(lows) <= count and total in totals
        return sum(lows) <= count <= sum(highs) and total == sum(map(len, seeds))


def check_table(tables, seeds):
    scenario, side = read_scenario(tables, "drawn", "drawn.toml"), tables["run"]["side"]
    plans = [make_plan(scenario, seed) for seed in seeds]
    counted = Recount([observe(plan, Family(side)) for plan in plans])
    findings = [
        analyse_run(make_header(plan, {}, None, "simulate"), {side: run.history})
        for plan, run in zip(plans, counted.runs, strict=True)
    ]
    totals, *sections = read_sections(main_table(findings))
    failures = [row for row in totals.rows if re.match("(Writes|Reads) (failed|given)", row.label)]
    for row in failures:
        counted.check_failures(row)
    if counted.has_oracle:
        counted.check_totals([row for row in totals.rows if row not in failures])
    unseen = {key for phases in counted.phases for key in phases}
    first_of = first_numbers(counted.runs[0].history)
    for section in sections:
        name = re.split("[,:]", section.heading)[0]
        numbers = {first_of[int(number)] for number in re.findall(r"\d+", name)}
        key = not name.startswith("Fault"), tuple(sorted(numbers))
        if name == "Afterwards":
            [key] = unseen
        counted.check_phase(key, section)
        unseen.discard(key)
    assert not unseen


@pytest.mark.quick_cases("0", "1")
@pytest.mark.core_cases(*map(str, range(12)))
@pytest.mark.parametrize("number", range(90))
def test_the_table_of_a_drawn_scenario_equals_a_recount(number):
    check_table(draw_scenario(FIRST_SEED + number), [FIRST_SEED + number])


PARTITION = {"kind": "partition", "shape": "isolate", "target": "n1", "at": "1s", "for": "1500ms"}
KILL = {"kind": "kill", "target": "n2", "at": "2s", "for": "1200ms"}
SETUPS = {
    "partition": {"fault": [PARTITION]},
    "overlap": {"fault": [PARTITION, KILL]},
    "regions": {"fault": [KILL], "cluster": {"regions": ["us-east", "us-west", "eu-west"]}},
    "closed": {
        "fault": [PARTITION, KILL | {"at": "3s", "for": "500ms"}],
        "workload": {"clients": 6, "arrival": {"kind": "closed", "think": "40ms"}},
    },
    "stale": {
        "fault": [PARTITION],
        "leader": {"raft": {"default_read": "local"}},
        "leaderless": {"dynamo": {"w": 1, "r": 1, "versions": "lww"}},
    },
}


RETRIES = {
    "arrival": {"kind": "open", "rate": "40/s"},
    "keys": {"count": 1},
    "read_before_write": True,
    "conflict_retries": 2,
    "update": {"leader": "compare-and-set", "leaderless": "compare-and-set"},
}
TRANSFERS = {"kind": "transfers", "keys": {"count": 5}, "arrival": {"kind": "open", "rate": "30/s"}}
THINKING = {"clients": 5, "arrival": {"kind": "closed", "think": "30ms"}}
# Their requests consist of several operations. They run with an even number of seeds.
COMPOSITE_SETUPS = {
    "retries": {
        "fault": [PARTITION],
        "workload": RETRIES,
        "leaderless": {"dynamo": {"versions": "lww"}},
        "simulation": {"network": {"delay": "5ms"}},
    },
    "retries-closed": {
        "fault": [KILL],
        "workload": RETRIES | THINKING,
        "leaderless": {"dynamo": {"versions": "lww"}},
    },
    "transfers": {"fault": [PARTITION], "workload": TRANSFERS},
    "transfers-closed": {"fault": [KILL], "workload": TRANSFERS | THINKING},
    "orders": {
        "fault": [PARTITION],
        "workload": TRANSFERS | {"kind": "orders", "keys": {"count": 6}},
    },
}
SIDES = ["leaderless", "leader"]


@pytest.mark.long
@pytest.mark.core_cases(
    *(f"{setup}-{side}" for setup, side in zip(SETUPS | COMPOSITE_SETUPS, cycle(SIDES)))
)
@pytest.mark.parametrize("side", SIDES)
@pytest.mark.parametrize("setup", SETUPS | COMPOSITE_SETUPS)
def test_the_table_of_several_seeds_equals_a_recount(setup, side):
    tables = {
        "run": {"side": side, "duration": "4s", "warmup": "300ms", "settle": "1s"},
        "workload": {"arrival": {"kind": "open", "rate": "50/s"}, "keys": {"count": 10}},
    } | (SETUPS | COMPOSITE_SETUPS)[setup]
    tables["cluster"] = {"nodes": 3} | tables.get("cluster", {})
    check_table(tables, range(FIRST_SEED, FIRST_SEED + (3 if setup in SETUPS else 2)))


@pytest.mark.extended
@pytest.mark.parametrize("number", range(20))
def test_the_table_of_three_seeds_of_a_drawn_scenario_equals_a_recount(number):
    check_table(draw_scenario(FIRST_SEED + 100 + number), [1, 2, 3])
