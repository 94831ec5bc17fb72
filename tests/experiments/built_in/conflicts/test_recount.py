"""Every figure of the page equals a count in the histories, and all formats have the same ones."""

import html
import re
from itertools import combinations
from random import Random
from statistics import median_low

import pytest

from replication.experiments.built_in.shared import outputs, storage
from replication.experiments.built_in.shared.phrases import format_duration
from replication.experiments.built_in.shared.records import Load
from replication.history import Outcome
from replication.report.documents.html import to_html
from replication.report.documents.markdown import blocks_to_markdown
from replication.report.documents.model import Document, plain_text
from replication.report.documents.terminal import blocks_to_text
from replication.report.labels.write_outcomes import LOSSES, WriteOutcome
from replication.report.storage.run_directory import read_findings
from tests.support.harness.conflict_report import cells, simulate
from tests.support.oracle.compare import SOURCES, find_observed
from tests.support.oracle.run import observing_simulations
from tests.support.recount import healed_ns, recount_requests

pytestmark = pytest.mark.long
UPDATES = '\n[workload]\narrival.rate = "80/s"\nmix = { get = 0.1, put = 0.9 }\nkeys.count = 5\n'
UPDATES += "read_before_write = true\n"
LEADER = 'run.side = "leader"\n'
ASYNC = f'{LEADER}cluster.leader = "primary_backup"\nleader.primary_backup.mode = "async"\n'
SETUPS = {
    "regions": (
        'run.side = "leaderless"\ncluster = { nodes = 3, regions = ["Paris", "London"] }\n'
        'leaderless.dynamo = { w = 1, r = 1, versions = "lww" }' + UPDATES,
        WriteOutcome.SIBLING,
    ),
    "given-up": (f'{LEADER}{UPDATES}update = "compare-and-set"', WriteOutcome.GIVEN_UP),
    "rollback": (f"{ASYNC}leader.primary_backup.fencing = false{UPDATES}", WriteOutcome.LOST_WRITE),
}


def has_succeeded(request):
    return request.operation.outcome is Outcome.OK


def is_given_up(request):
    return request.operation.is_refused_conflict


def certain_races(history, writes):
    """Return the positions of the updates that overlapped, were separated, or were refused."""
    raced = {at for at, each in enumerate(writes) if each.is_retried or is_given_up(each)}
    answered = [(at, each) for at, each in enumerate(writes) if not each.has_failed]
    for (first, one), (second, other) in combinations(answered, 2):
        if one.operation.key != other.operation.key:
            continue
        starts_ns = one.parts[0].invoke_ns, other.parts[0].invoke_ns
        overlapped = max(starts_ns) < min(one.end_ns, other.end_ns)
        if overlapped or were_separated(history, one.operation, other.operation):
            raced |= {first, second}
    return raced


def were_separated(history, *writes):
    for fault in history.faults:
        span = range(fault.injected_ns, healed_ns(history, fault) + 1)
        is_during = all(each.invoke_ns in span and each.complete_ns in span for each in writes)
        sides = {each.node in fault.sides[0] for each in writes if each.outcome is Outcome.OK}
        if is_during and len(sides) == 2:
            return True
    return False


def printed_counts(cell, total):
    """Return the counts in the lines of a cell by their words. All must have the same total."""
    text = "\n".join(map(plain_text, cell.lines))
    found = re.findall(r"^(\d+) of (\d+) (.+)$", text, re.MULTILINE)
    assert {int(each) for _, each, _ in found} == {total}
    return {words: int(count) for count, _, words in found}


def check_cell(cell, run):
    history = run.history
    writes = [each for each in recount_requests(history, with_warm_up=True) if each.is_write]
    printed = printed_counts(cell, len(writes))
    # A request that only the end of the partition let finish counts as failed.
    end_ns = healed_ns(history, history.faults[0]) if history.faults else None
    waited = [w for w in writes if end_ns and not w.has_failed and w.end_ns > end_ns]
    failed = sum(each.has_failed for each in writes)
    assert failed <= printed.get("failed", 0) <= failed + len(waited)
    given_up = sum(map(is_given_up, writes))
    assert given_up - sum(map(is_given_up, waited)) <= printed.get("given up", 0) <= given_up
    assert printed.get("retried", 0) == sum(each.is_retried for each in writes)
    truths = {metric: truth for source in SOURCES for metric, truth in source(run).items()}
    for outcome in WriteOutcome.LOST_UPDATE, WriteOutcome.LOST_WRITE:
        truth = truths[outcome.metric]
        assert truth.low <= printed.get(outcome.predicate, 0) <= truth.high
    siblings = printed.get(WriteOutcome.SIBLING.predicate, 0)
    if history.promises.keeps_siblings:
        assert truths["sibling-sets"].low <= siblings <= cell.writes.raced
    else:
        assert siblings == 0
    # A stale read is a race that only the resulting loss or sibling reveals.
    least, lost = len(certain_races(history, writes)), printed.get("lost", 0)
    assert max(least, lost) <= cell.writes.raced <= least + lost + siblings
    assert printed.get("raced", cell.writes.raced) == cell.writes.raced
    medians = [plain_text(line) for line in cell.lines if plain_text(line).startswith("median")]
    latencies_ns = [each.latency_ns for each in writes if has_succeeded(each)]
    expected = [f"median {format_duration(median_low(latencies_ns))}"]
    assert medians == ([] if history.faults else expected)
    assert sum(cell.bar.values()) == len(writes)


@pytest.mark.parametrize("setup", SETUPS)
def test_every_figure_equals_a_recount_from_the_histories(setup, tmp_path):
    text, subject = SETUPS[setup]
    with observing_simulations() as observed:
        page = simulate(tmp_path, text)
    for cell in cells(page):
        [side] = read_findings(tmp_path / "runs" / cell.run.folder).sides.values()
        check_cell(cell, find_observed(observed, side))
        assert cell.writes.total >= 240
        if cell.case.id.startswith("overwrite-hot-keys"):
            assert 70 <= cell.writes.raced <= 130
    assert any(cell.count(subject) for cell in cells(page))
    check_formats(page, tmp_path)


def check_formats(page, folder):
    """Check that the terminal, Markdown, HTML, JSON and CSV have the figures of every cell."""
    blocks = page.blocks()
    body = to_html(Document("", blocks)).partition("<main>")[2].partition("</main>")[0]
    texts = [
        blocks_to_text(blocks, 100),
        re.sub(r"[\\*]", "", blocks_to_markdown(blocks)),
        html.unescape(re.sub(r"<[^>]*>", "", body)),
    ]
    rows = {f"{r['experiment']}.{r['variant']}": r for r in outputs.metric_rows(folder, page)}
    ways = [way for column in page.as_json(page.verdict, [])["columns"] for way in column["ways"]]
    exported = {cell["case"]: cell for way in ways for cell in way["cells"]}
    for cell in (cell for cell in cells(page) if cell.writes):
        lines = [*map(plain_text, cell.lines)]
        assert exported[cell.case.id]["lines"] == lines
        figures = re.findall(r"[\d,]+ of [\d,]+|median .+", "\n".join(lines))
        for text in texts:
            assert [each for each in figures if each not in " ".join(text.split())] == []
        row = rows[cell.case.id]
        assert row["requested-writes"] == cell.writes.total
        is_single_key = "transfers" not in cell.run.command
        for outcome in (each for each in WriteOutcome if each.metric and is_single_key):
            if outcome is not WriteOutcome.UNEXPLAINED_LOSS:
                assert (row.get(outcome.metric) or 0) == cell.count(outcome), outcome


def draw_setup(rng):
    places = ["", "cluster.zones = 3", 'cluster.regions = ["Paris", "London"]']
    systems = [
        ASYNC,
        LEADER,
        f'{LEADER}cluster.leader = "multi_leader"',
        f'{LEADER}cluster.leader = "like:postgresql"',
        'run.side = "leaderless"\nleaderless.dynamo = { w = 1, r = 1, versions = "lww" }',
        'run.side = "leaderless"\ncluster.leaderless = "epaxos"',
        'run.side = "leaderless"\ncluster.leaderless = "like:cassandra"',
        'run.side = "leaderless"',
    ]
    workloads = [
        "read_before_write = true",
        "read_before_write = false",
        "read_before_write = true\nmix = { get = 0.1, put = 0.7, delete = 0.2 }",
        'kind = "counter"',
        'kind = "set"\nitems_max = 4',
        'kind = "transfers"',
        'kind = "ycsb-f"',
    ]
    load = f'[workload]\narrival.rate = "200/s"\nkeys.count = {rng.choice([4, 50])}'
    return "\n".join([rng.choice(places), rng.choice(systems), load, rng.choice(workloads)])


@pytest.mark.core_cases("1")
@pytest.mark.parametrize("seed", range(1, 25))
def test_the_page_of_a_drawn_setup_is_consistent(seed, tmp_path):
    page = simulate(tmp_path, draw_setup(Random(seed)), seed=seed)
    check_formats(page, tmp_path)
    assert page.verdict != "violated"
    assert type(page)(storage.read_report(tmp_path)).blocks() == page.blocks()
    top = " ".join(plain_text(block.line) for block in page.answer())
    for results in page.columns:
        for position, result in enumerate(results.values()):
            safety = plain_text(result.safety()[0])
            assert safety.startswith("safe") == result.is_safe
            assert not (result.has_lost and result.is_safe)
            assert "despite" not in safety
            for cell in result.cells.values():
                for count in filter(None, map(cell.count, LOSSES if position == 0 else ())):
                    assert f"{count:,} of {cell.writes.total:,}" in top
                if cell.writing.load is Load.PARTITION:
                    assert "median" not in "".join(map(plain_text, cell.lines))
