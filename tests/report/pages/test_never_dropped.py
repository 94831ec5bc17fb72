"""On drawn scenarios, the short summary has whatever could change the reader's conclusion."""

import re
from dataclasses import replace
from random import Random

import pytest

from replication.analysis.analyse import analyse_run
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.records.guarantees import Answer
from replication.analysis.request_counts import KINDS, counts_in_run
from replication.checker.findings import Verdict
from replication.plan.metrics import METRICS
from replication.report.documents.figures import Amount
from replication.report.documents.model import Table, indent_of, plain_text
from replication.report.documents.series import Series
from replication.report.documents.terminal import blocks_to_text
from replication.report.labels.wrong_data import WRONG_DATA
from replication.report.notes.collect import collect_notes
from replication.report.outputs import summary_blocks
from replication.report.sections import metric_rows
from replication.report.storage.run_file import make_header
from replication.running.simulation.execute import simulate
from tests.support import guarantee_scenarios, reports
from tests.support.oracle import scenarios

MEASURES = [m.name for m in METRICS if m.is_primary and "*" not in m.path]
LIMITS = (
    {"measure": "write-p99", "below": "20ms"},
    {"measure": "read-p50", "below": "5ms"},
    {"measure": "write-outage", "below": "200ms"},
    {"measure": "writes-acknowledged", "above": "99%"},
    {"measure": "lost-writes", "equals": 0},
    {"measure": "stale-reads", "equals": 0},
    {"check": "linearizability"},
)


def draw_run(seed):
    """Return a drawn run with drawn measures and limits. Some get a warning or a violation."""
    rng = Random(seed)
    tables = (scenarios if seed % 2 else guarantee_scenarios).draw_scenario(seed)
    tables |= {"measures": rng.sample(MEASURES, rng.randrange(4))}
    tables |= {"expect": rng.sample(LIMITS, rng.randrange(4))}
    plan = scenarios.read_plan(tables)
    (family,) = plan.families
    history = simulate(plan, family).history
    if seed % 5 == 0 and history.faults:
        history.faults[0] = replace(history.faults[0], problem="the node was already down")
    if seed % 4 == 0:
        history.promises = replace(history.promises, fresh=True, one_order=True)
    return analyse_run(make_header(plan, {}, None, "simulate"), {family.value: history})


def dropped(run, **options):
    """Yield what the findings have, and the summary lacks."""
    (side,) = run.sides.values()
    blocks = summary_blocks([run], width=80, **options)
    text = " ".join(blocks_to_text(blocks, 80).split())
    [table] = (block for block in blocks if isinstance(block, Table))
    cells = {label: cell for label, (cell,) in reports.rows_of(table).items()}

    def cell_of(name):
        label = metric_rows.named_values([Series.of([side])], [name])[0].label
        return next((cell for own, cell in cells.items() if own.startswith(label)), None)

    for result in (each for each in run.expectations if each.verdict is not Verdict.VALID):
        has_line = f"expected that {result.words} (observed: {result.observed[:40]}" in text
        has_row = any(result.limit in label and "MISSED" in cell for label, cell in cells.items())
        if not (has_line or (has_row and result.verdict is Verdict.VIOLATED)):
            yield result.words
    for finding in side.findings.values():
        is_violated = finding.promised and finding.verdict is Verdict.VIOLATED
        if is_violated and " ".join(finding.summary.split())[:60] not in text:
            yield finding.check
    for name in (*WRONG_DATA, *run.measures):
        value = metric_value(side, name)
        needs_row = value or (value == 0 and name in run.measures)
        if needs_row and not (cell_of(name) or "").startswith(str(Amount(name, value))):
            yield name
    for name in ("lost-writes", "lost-updates"):
        guarantee = side.guarantees.against(name)
        if metric_value(side, name) == 0 and guarantee.answer is not Answer.YES:
            reason = (
                "permits" if side.has_no_guarantees else guarantee.condition or guarantee.causes
            )
            yield from [] if reason in text else [f"the condition of {name}"]
    yield from (n.text for n in collect_notes([run]) if n.is_warning and n.text[:60] not in text)
    outline = run.outline
    settings = ["Simulated", *outline.cluster, *outline.clients, *outline.systems[side.family]]
    yield from (phrase for phrase in settings if phrase not in text)
    yield from uncounted_failures(table, sum(counts_in_run(side, kind).failed for kind in KINDS))


def uncounted_failures(table, failed):
    """Yield a complaint unless the total has all failed requests, and the phases add up to it."""
    counts, is_failure = {0: [], 1: [], 2: []}, False
    for label, cell in table.rows:
        if not indent_of(label):
            is_failure = bool(re.match(r"(Requests|Writes|Reads) failed", label.text))
        if label.text.startswith("Requests failed"):
            counts[0] = []  # a row of only the reads or the writes may precede it
        if is_failure and (match := re.match(r"([\d,]+) of ", plain_text(cell))):
            counts[indent_of(label)].append(int(match[1].replace(",", "")))
    if sum(counts[0]) != failed or (counts[1] and sum(counts[1]) != failed):
        yield f"{failed} failed requests, but the rows have {counts}"


@pytest.mark.long
@pytest.mark.core_cases(*map(str, range(20)))
@pytest.mark.parametrize("seed", range(120))
def test_the_short_summary_drops_nothing_that_could_change_the_conclusion(seed):
    run = draw_run(seed)
    assert [*dropped(run)] == [*dropped(run, brief=True)] == []
