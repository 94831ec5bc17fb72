"""Every figure of the impact tables, recounted from the histories of its runs.

Counts and latencies are recounted exactly. Outages and lost data must be within the range that the
oracle derives from the requests and from the stores of the nodes.
"""

from itertools import pairwise
from statistics import mean, median_low

import pytest

from replication.suite.report.impact.observations import Side
from tests.support.harness.impact_tables import READS, WHOLE_RUN, WRITES, check_tables, number, rows
from tests.support.harness.report_recount import (
    has_succeeded,
    is_given_up,
    is_late,
    requests_in_fault,
    run_observed,
)
from tests.support.oracle.compare import SOURCES
from tests.support.oracle.losses import loss_truths
from tests.support.oracle.outages import outage_truth_of_gaps
from tests.support.oracle.truth import MS
from tests.support.recount import healed_ns, recount_requests

pytestmark = pytest.mark.long
UPDATES = 'workload = { arrival.rate = "40/s", keys.count = 3, read_before_write = true }'
SETUPS = {
    "default": 'workload.arrival.rate = "45/s"',
    "regions": f"""{UPDATES}
        cluster = {{ nodes = 3, regions = ["Paris", "London"] }}
        leaderless.dynamo = {{ w = 1, r = 1 }}""",
    "even-split": f'{UPDATES}\ncluster = {{ nodes = 4, regions = ["Paris", "London"] }}',
    "patient": 'run.operation_timeout = "3s"\nworkload.arrival.rate = "25/s"',
    "closed": """[workload]
        clients = 6
        arrival = { kind = "closed", think = "100ms" }
        keys.count = 2
        kind = "counter" """,
    "retries": """
        simulation.network.delay = "4ms"
        [workload]
        arrival.rate = "30/s"
        mix = { put = 0.8, get = 0.2 }
        keys.count = 1
        read_before_write = true
        conflict_retries = 2
        update.leader = "compare-and-set" """,
    "transfers": 'workload = { kind = "transfers", keys.count = 4, arrival.rate = "30/s" }',
    "asynchronous": f"""{UPDATES}
        run.side = "leader"
        cluster.leader = "primary_backup"
        leader.primary_backup.mode = "async" """,
}
SEEDS = {"asynchronous": range(1, 3)}
FAULTS = ["crash.leader", "crash.leaderless", "slow.leader", "isolation", "region"]
ROWS = {"kill": "Node crashes", "delay": "Node is slow, by 120 ms"}
ANOMALIES = {
    "lost writes": "lost-writes",
    "lost updates": "lost-updates",
    "missing increments": "lost-increments",
    "stale reads": "stale-reads",
}


class Recount:
    """The requests of some clients during the fault of a run; in a control, at the same time."""

    def __init__(self, run, is_isolated, scope):
        self.scope = scope
        self.run, self.is_isolated, history = run, is_isolated, run.history
        if history.faults:
            [fault] = history.faults
            start_ns, end_ns = fault.injected_ns, healed_ns(history, fault)
            requests = requests_in_fault(history)[is_isolated]
        else:
            [planned] = history.schedule
            start_ns, end_ns = (
                history.load_start_ns + ns for ns in (planned.start_ns, planned.end_ns)
            )
            requests = [r for r in recount_requests(history) if start_ns <= r.phase_ns < end_ns]
        self.span_ns = start_ns, min(end_ns, history.load_end_ns)
        self.writes = [request for request in requests if request.is_write]
        self.reads = [request for request in requests if not request.is_write]

    @property
    def heading(self):
        history = self.run.history
        if not history.faults:
            return "No fault"
        [fault] = history.faults
        if self.is_isolated is None:
            return ROWS[fault.kind]
        size = len(fault.nodes) if self.is_isolated else len(history.nodes) - len(fault.nodes)
        others = len(history.nodes) - size
        side = Side.MAJORITY if size > others else Side.MINORITY
        if size == others:
            side = Side.ISOLATED_HALF if self.is_isolated else Side.OTHER_HALF
        return f"{self.scope.title()} is isolated, {side}"

    def is_slow(self, request):
        return has_succeeded(request) and request.latency_ns > self.run.history.slow_request_ns


def latency_ns(requests, statistic):
    latencies_ns = [each.latency_ns for each in requests if has_succeeded(each)]
    return {"mean": mean, "median": median_low}[statistic](latencies_ns) if latencies_ns else None


def check_outage(text, recount, is_write):
    requests = recount.writes if is_write else recount.reads
    is_absent = text in ("none", "unknown") or text.startswith("≤")
    if recount.is_isolated is None:
        truth = outage_truth_of_gaps(recount.run, is_write, lambda gap: True)
        least_ns, most_ns = (
            0 if truth.may_be_absent else truth.low,
            max(truth.high, truth.bound_max or 0),
        )
        if is_absent:
            assert not least_ns
        else:
            assert 0.994 * least_ns - 5 * MS <= number(text) <= 1.006 * most_ns + 5 * MS
        return
    # The oracle has no sides, so this is the longest time in which no request was served.
    answers_ns = sorted(each.end_ns for each in requests if each.is_served)
    first_ns = min([recount.span_ns[0], *(each.due_ns for each in requests)])
    edges_ns = [first_ns, *answers_ns, max([recount.span_ns[1], *answers_ns])]
    gap_ns = max(end_ns - start_ns for start_ns, end_ns in pairwise(edges_ns))
    assert answers_ns or len(requests) < 5 or text != "none"
    if not is_absent and is_write and not loss_truths(recount.run)["lost-writes"].high:
        # A lower bound ends with the last write: a client that waits for a read sends no more.
        proven_ns = gap_ns
        if text.startswith("≥") and not answers_ns:
            proven_ns = min(gap_ns, max(each.end_ns for each in requests) - first_ns)
        assert 0.6 * proven_ns <= number(text) <= 1.1 * gap_ns + 150 * MS


def check_requests(cells, recount, is_write, statistic):
    """Check the writes or the reads in a row. A missing column has only zeros."""
    requests = recount.writes if is_write else recount.reads
    if not requests:
        return
    outcomes = {"total": bool, "failed": lambda request: request.has_failed}
    outcomes |= {"given up": is_given_up, "slow": recount.is_slow, "late": is_late}
    for name, has_outcome in outcomes.items():
        assert number(cells.get(name, "0")) == sum(map(has_outcome, requests)), name
    if expected_ns := latency_ns(requests, statistic):
        assert number(cells[f"{statistic} latency"]) == pytest.approx(expected_ns, rel=0.006)
    else:
        assert cells[f"{statistic} latency"] == "n/a"
    check_outage(cells["outage"], recount, is_write)


def check_anomalies(listed, run):
    """Check that the rows of a run add up to its lost and stale data."""
    if any(operation.transaction for operation in run.operations):
        return  # the oracle does not follow transactions
    truths = {name: truth for source in SOURCES for name, truth in source(run).items()}
    for heading, metric in ANOMALIES.items():
        texts = [text for row in listed if (text := row.get(heading, "0")) != "n/a"]
        if metric in truths and truths[metric].high >= 0:
            count = sum(map(number, texts))
            assert count <= truths[metric].high, heading
            assert count >= truths[metric].low or "≥" in "".join(texts), heading


@pytest.mark.core_cases("regions", "even-split", "retries", "asynchronous")
@pytest.mark.parametrize("setup", SETUPS)
def test_the_impact_tables_equal_a_recount(setup, tmp_path):
    seeds = SEEDS.get(setup, range(1, 2))
    results, observed = run_observed(tmp_path, "failover", SETUPS[setup], FAULTS, seeds=seeds)
    statistic = "mean" if "regions" in SETUPS[setup] else "median"
    writes, reads, whole = (rows(results, title) for title in (WRITES, READS, WHOLE_RUN))
    checked = 0
    for case, own in observed:
        for shown, run in zip(case.series.runs, own, strict=True):
            for is_isolated in requests_in_fault(run.history) if case.fault else [None]:
                recount, checked = (
                    Recount(run, is_isolated, case.fault and case.fault.scope),
                    checked + 1,
                )
                key = shown.href, recount.heading
                [row] = (each for each in writes if (each.href, each.fault) == key)
                check_requests(row.cells, recount, True, statistic)
                if recount.reads:
                    [row] = (each for each in reads if (each.href, each.fault) == key)
                    check_requests(row.cells, recount, False, statistic)
            check_anomalies([each.cells for each in whole if each.href == shown.href], run)
    assert checked == len(writes)
    check_tables(results)
