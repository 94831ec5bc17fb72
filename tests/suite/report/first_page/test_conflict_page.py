"""The conflict page: its figures recounted from the histories, its remedies and its formats."""

import html
import re
from itertools import combinations
from random import Random
from statistics import mean, median_low

import pytest

from replication.history import Outcome
from replication.report.documents.html import to_html
from replication.report.documents.markdown import blocks_to_markdown
from replication.report.documents.model import Document, plain_text
from replication.report.documents.terminal import blocks_to_text
from replication.suite.report.compose import compose
from replication.suite.report.compose_first_page import first_page_blocks
from replication.suite.report.first_page.conflicts import conflict_example
from replication.suite.report.first_page.write_methods import Role, write_methods
from tests.support.harness.conflict_page import conflict_chart, printed_blocks, top_slots
from tests.support.harness.own_setup import (
    first_page_text,
    plan_main_table,
    printed_page,
    run_main_table,
)
from tests.support.harness.report_recount import has_succeeded, is_given_up, read_duration_ns
from tests.support.oracle.compare import SOURCES, find_observed
from tests.support.oracle.run import observing_simulations
from tests.support.pictures import browser_page
from tests.support.recount import healed_ns, recount_requests

pytestmark = pytest.mark.long
LINES_MAX = 45
UPDATES = """
    [workload]
    arrival.rate = "30/s"
    keys.count = 3
    read_before_write = true
    """
ASYNC = 'cluster.leader = "primary_backup"\nleader.primary_backup.mode = "async"\n'
LWW = 'leaderless.dynamo.versions = "lww"\n'
LEADER_ONLY = 'run.side = "leader"\n'
SETUPS = {
    "regions": 'cluster = { nodes = 3, regions = ["Paris", "London"] }\n'
    'leaderless.dynamo = { w = 1, r = 1, versions = "lww" }' + UPDATES,
    "given-up": f'{LEADER_ONLY}simulation.network.delay = "4ms"{UPDATES}update = "compare-and-set"',
    "rollback": f"{LEADER_ONLY}{ASYNC}leader.primary_backup.fencing = false{UPDATES}",
}


def run_page(folder, text, only=None, **options):
    return run_main_table(folder, "conflicts", text, only, controls=True, **options)[0]


def roles(results):
    systems = write_methods(results.suite.figure, results)
    return {(each.case.family, each.name): each.role for system in systems for each in system}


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


def check_row(block, name, run):
    """Compare a row with the history of its run, and return the parts that its bar must have."""
    writes = [each for each in recount_requests(run.history, with_warm_up=True) if each.is_write]
    expected = {
        "total": len(writes),
        "failed": sum(each.has_failed for each in writes),
        "given up": sum(map(is_given_up, writes)),
        "retried": sum(each.is_retried for each in writes),
    }
    assert {column: block.count(name, column) for column in expected} == expected
    truths = {metric: truth for source in SOURCES for metric, truth in source(run).items()}
    metrics = {"overwritten": "lost-updates", "rolled back": "lost-writes"}
    if run.history.promises.keeps_siblings:
        metrics["to merge"] = "sibling-sets"
    for column, metric in metrics.items():
        assert truths[metric].low <= block.count(name, column) <= truths[metric].high
    overwritten, lost = block.count(name, "overwritten"), block.count(name, "rolled back")
    # A stale read is a race that only the resulting loss or sibling reveals.
    least, revealed = len(certain_races(run.history, writes)), block.count(name, "to merge")
    assert max(least, overwritten) <= block.count(name, "raced") <= least + overwritten + revealed
    if run.history.promises.one_order and not lost:
        assert block.count(name, "raced") == least
    [(column, cell)] = (each for each in block.rows[name].items() if "latency" in each[0])
    latencies_ns = [each.latency_ns for each in writes if each.is_measured and has_succeeded(each)]
    if name == "partition" and expected["failed"]:
        assert cell.text == "n/a"
    else:
        expected_ns = (mean if "mean" in column else median_low)(latencies_ns)
        assert read_duration_ns(cell.text) == pytest.approx(expected_ns, rel=0.006)
    kept = sum(map(has_succeeded, writes)) - overwritten - lost
    counts = overwritten, lost, expected["failed"], expected["given up"], kept
    parts = zip(("overwritten", "lost", "failed", "given-up", "fine"), counts, strict=True)
    return [part for part in parts if part[1]]


def check_top(results):
    """Check that each figure on top is a cell of the block that its words name."""
    blocks, on_top, most = printed_blocks(results), [0], [0]
    for system, slots in top_slots(results).items():
        own = next(block for name, block in blocks.items() if name.startswith(f"{system}, "))
        for run in own.rows:
            columns = [each for each in ("overwritten", "rolled back") if own.count(run, each)]
            figures = [of_total(own, run, column) for column in columns or ["overwritten"]]
            assert slots[f"Lost, {run}"][0] == " + ".join(figures)
            assert not columns or slots[f"Lost, {run}"][1] == " + ".join(columns)
            may_happen = not columns and own.safety.startswith("No")
            assert ("but it can happen" in slots[f"Lost, {run}"]) == may_happen
        names = [name for name in slots["Remedy"][:1] if not name.startswith("none")]
        compared = [own, *(blocks[f"{system}, {name}"] for name in names)]
        assert all("remedy" in remedy.about for remedy in compared[1:])
        latencies = [[*each.rows["no fault"].values()][-1].text for each in compared]
        assert re.findall(r"[\d.]+ [µm]?s", " ".join(slots["Latency"])) == latencies
        assert slots["Failed, partition"][0] == of_total(own, "partition", "failed")
        failed = [each.count("partition", "failed") for each in compared]
        assert counts_in(slots["Failed, partition"]) == failed
        most += (each.count(run, "given up") for each in compared for run in each.rows)
        for run in (run for run in own.rows if f"Given up, {run}" in slots):
            counts = [each.count(run, "given up") for each in compared]
            assert counts_in(slots[f"Given up, {run}"]) == counts
            on_top += counts
        assert slots["Remedy"][0] != "none needed" or not any(
            own.count(run, "given up") for run in own.rows
        )
    assert max(on_top) == max(most)


def counts_in(lines):
    return [*map(int, re.findall(r"(\d+)(?: of \d+)?", " ".join(lines)))]


def of_total(block, run, column):
    return f"{block.count(run, column)} of {block.count(run, 'total')}"


def check_formats(results):
    """Check that all formats have the top lines, each row's figures, the answers and the notes."""
    blocks = first_page_blocks(results)
    page = to_html(Document("", blocks)).partition("<main>")[2].partition("</main>")[0]
    texts = [
        blocks_to_text(blocks, 80),
        re.sub(r"\]\([^)]*\)|[\\*\[|]", "", blocks_to_markdown(blocks)),
        html.unescape(re.sub(r"<[^>]*>", "", page)),
    ]
    wanted = [conflict_chart(results).caption]
    # A terminal may wrap a cell of the headline between the lines of its neighbour.
    for slots in top_slots(results).values():
        wanted += (word for lines in slots.values() for word in " ".join(lines).split())
    for block in printed_blocks(results).values():
        wanted.append(block.safety)
        for run, cells in block.rows.items():
            wanted.append(run + "".join(cell.text for cell in cells.values()))
    for text in texts:
        unspaced = "".join(text.split())
        assert [each for each in wanted if "".join(each.split()) not in unspaced] == []


@pytest.mark.parametrize("setup", SETUPS)
def test_every_figure_equals_a_recount_from_the_histories(setup, tmp_path):
    with observing_simulations() as observed:
        results = run_page(tmp_path, SETUPS[setup])
    runs, bars = {run.href: run for run in results.runs().values()}, []
    blocks = printed_blocks(results)
    for block in blocks.values():
        assert [*block.rows] == ["no fault", "partition", "hot keys"]
        for name, cells in block.rows.items():
            bars += check_row(block, name, find_observed(observed, runs[cells["total"].href].side))
        assert block.count("hot keys", "raced") >= 20
    drawn = re.findall(r'class="fate-([\w-]+)" style="flex:([\d.]+)"', conflict_chart(results).html)
    assert [(fate, float(count)) for fate, count in drawn] == bars
    subject = {"regions": "to merge", "given-up": "given up", "rollback": "rolled back"}[setup]
    assert subject in conflict_chart(results).data.columns
    check_top(results)
    assert len(printed_page(results)) <= LINES_MAX


def draw_setup(rng):
    places = ["", "cluster.zones = 3", 'cluster.regions = ["Paris", "London"]']
    systems = [
        f"{LEADER_ONLY}{ASYNC}",
        LEADER_ONLY,
        'run.side = "leaderless"\nleaderless.dynamo = { w = 1, r = 1, versions = "lww" }',
        "",
    ]
    workloads = [
        "read_before_write = true",
        "read_before_write = false",
        "read_before_write = true\nmix = { get = 0.1, put = 0.7, delete = 0.2 }",
        'kind = "counter"',
        'kind = "set"',
    ]
    load = f'[workload]\narrival.rate = "30/s"\nkeys.count = {rng.choice([1, 4, 50])}'
    return "\n".join([rng.choice(places), rng.choice(systems), load, rng.choice(workloads)])


@pytest.mark.core_cases("1", "2")
@pytest.mark.parametrize("seed", range(1, 13))
def test_each_figure_on_top_is_in_a_block_and_all_formats_agree(seed, tmp_path):
    results = run_page(tmp_path, draw_setup(Random(seed)), seed=seed)
    check_top(results)
    check_formats(results)
    table = conflict_chart(results).data
    for position, column in enumerate(table.columns[1:], 1):
        cells = {plain_text(row[position]) for row in table.rows}
        assert column == "raced" or cells - {"", "0"}, column


def planned_variants(folder, text):
    _, cases = plan_main_table(folder, "conflicts", text)
    return {case.id.removeprefix("yours.") for case in cases if case.runs and "yours" in case.id}


@pytest.mark.parametrize(
    ("text", "remedies"),
    [
        pytest.param(LWW + UPDATES, {"cas", "paxos", "siblings"}, id="overwrites"),
        pytest.param(UPDATES, {"cas"}, id="siblings"),
        pytest.param(UPDATES + 'update = "compare-and-set"', set(), id="compare-and-set"),
        pytest.param("cluster.nodes = 3", set(), id="blind"),
        pytest.param(ASYNC, {"sync"}, id="async-blind"),
        pytest.param(ASYNC + LWW + UPDATES, {"cas", "sync-cas", "paxos", "siblings"}, id="async"),
        pytest.param('cluster.leader = "like:postgresql"', {"sync"}, id="postgresql"),
        pytest.param('cluster.leader = "like:mongodb-w1"', {"sync"}, id="mongodb"),
        pytest.param('cluster.leader = "like:redis-sentinel"', set(), id="redis"),
        pytest.param('workload.kind = "counter"', {"atomic", "paxos", "crdt"}, id="sum"),
    ],
)
def test_a_remedy_runs_only_if_it_has_something_to_fix(tmp_path, text, remedies):
    assert planned_variants(tmp_path, text) == {"leader", "leaderless", *remedies}


def test_only_both_remedies_together_make_an_asynchronous_primary_safe(tmp_path):
    results = run_page(tmp_path, SETUPS["rollback"])
    assert [*roles(results).values()] == [Role.OWN, Role.PARTIAL_REMEDY, Role.REMEDY]
    rolled_back = [
        each.count("partition", "rolled back") for each in printed_blocks(results).values()
    ]
    assert [*map(bool, rolled_back)] == [True, True, False]


def test_your_setup_keeps_siblings_as_a_single_run_does_and_loses_increments(tmp_path):
    text = 'workload = { kind = "counter", arrival.rate = "20/s" }\nrun.side = "leaderless"'
    results = run_page(tmp_path, text, ["yours.leaderless", "contended.leaderless"])
    assert roles(results) == {("leaderless", "siblings"): Role.OWN}
    assert printed_blocks(results)["Dynamo, siblings"].count("hot keys", "overwritten") > 10


def test_a_crdt_is_the_remedy_although_one_disk_has_each_write(tmp_path):
    text = 'run.side = "leaderless"\nleaderless.dynamo = { w = 1, r = 1, versions = "lww" }\n'
    [slots] = top_slots(run_page(tmp_path, text + 'workload.kind = "set"')).values()
    assert slots["Remedy"][0].startswith("CRDT")


def test_an_atomic_update_is_the_remedy_for_updates_that_are_given_up(tmp_path):
    results = run_page(tmp_path, LEADER_ONLY + 'workload = { kind = "counter" }')
    slots = top_slots(results)["Raft"]
    assert counts_in(slots["Given up, hot keys"])[0] > 0
    assert slots["Remedy"] == ["atomic update"]
    check_top(results)


@pytest.mark.parametrize(
    ("text", "retries"),
    [
        ('workload.kind = "counter"', 0),
        ('workload = { kind = "counter", conflict_retries = 3 }', 3),
        (LWW + UPDATES, 10),
    ],
)
def test_compare_and_set_has_the_same_retries_in_both_designs(tmp_path, text, retries):
    _, cases = plan_main_table(tmp_path, "conflicts", text)
    leader = "cas" if retries == 10 else "leader"
    plans = [each.scenario.plan for each in cases if each.id.endswith((f".{leader}", ".paxos"))]
    assert [plan.conflict_retries for plan in plans] == [retries] * 4


def test_the_losses_that_deletes_leave_have_their_reason(tmp_path):
    text = LEADER_ONLY + UPDATES + "mix = { get = 0.2, put = 0.6, delete = 0.2 }"
    results = run_page(tmp_path, text, ["contended.leader", "contended.cas"])
    block = printed_blocks(results)["Raft, compare-and-set"]
    assert block.count("hot keys", "overwritten") > 0
    assert "deletes" in block.safety
    assert roles(results)["leader", "compare-and-set"] is Role.PARTIAL_REMEDY


def test_a_zero_without_a_guarantee_says_that_it_can_happen(tmp_path):
    text = LWW + UPDATES.replace("keys.count = 3", "keys.count = 5000")
    results = run_page(tmp_path, text, ["yours.leaderless"])
    [block], slots = printed_blocks(results).values(), top_slots(results)["Dynamo"]
    assert "overwritten" not in block.rows["no fault"]
    assert all("can happen" in each for each in (block.safety, slots["Lost, no fault"][-1]))


def test_compare_and_set_says_that_it_leaves_a_regional_level(tmp_path):
    text = LWW + 'cluster = { nodes = 6, regions = ["Paris", "Dublin"] }' + UPDATES
    text += 'consistency.leaderless = { get = "local-quorum", put = "local-quorum" }'
    results, _ = plan_main_table(tmp_path, "conflicts", text)
    about = printed_blocks(results)["Dynamo, compare-and-set"].about
    assert "4 of 6 replicas, not LOCAL_QUORUM" in about


def test_a_run_that_a_model_refuses_is_not_counted_as_zero(tmp_path):
    results, _ = plan_main_table(tmp_path, "conflicts", 'cluster.leaderless = "like:keyspaces"')
    [block] = (each for name, each in printed_blocks(results).items() if "Keyspaces" in name)
    assert "not modelled" in [cell.text for cell in block.rows["partition"].values()]
    assert [*top_slots(results).values()][1]["Lost, partition"] == ["not modelled"]
    assert results.cases["yours.leaderless"].refusal in conflict_chart(results).caption


def test_a_workload_that_only_reads_gets_no_table_and_no_advice(tmp_path):
    text = 'workload = { arrival.rate = "20/s", mix.get = 1.0 }'
    page = first_page_text(run_page(tmp_path, text, ["yours.leader"]))
    assert "only reads" in page
    assert not any(words in page for words in ("read_before_write", "Safe"))


def test_the_example_has_the_largest_loss_and_never_looks_like_a_stale_read(tmp_path):
    text = f"{LEADER_ONLY}cluster = {{ nodes = 3, zones = 3 }}{UPDATES}"
    results = run_page(tmp_path, text, ["yours.leader", "contended.leader"], seeds=range(1, 3))
    sides = [run.side for run in results.runs().values() if run.side.conflicts.example]
    _, summary, _ = conflict_example(results.suite.figure, results)
    largest = max(sides, key=lambda side: side.conflicts.lost_update_count)
    assert largest.conflicts.example.outcome in summary.line
    for side in sides:
        steps = [event.description for event in side.conflicts.example.events]
        reads = [at for at, step in enumerate(steps) if " reads " in step]
        assert max(reads) < min(at for at, step in enumerate(steps) if "acknowledged" in step)


@pytest.mark.parametrize("kind", ["set", "counter"])
def test_a_store_that_applies_the_updates_is_safe_and_counts_races(tmp_path, kind):
    text = f"""leaderless.dynamo = {{ w = 1, r = 1 }}
        workload = {{ kind = "{kind}", arrival.rate = "20/s", keys.count = 2 }}"""
    blocks = printed_blocks(run_page(tmp_path, text, ["yours.atomic", "yours.crdt"]))
    safety = [block.safety for block in blocks.values()]
    assert safety == ["Yes, on 2 disks.", "Only if no disk is lost (on 1 disk)."]
    assert blocks["Dynamo, CRDT"].count("partition", "raced") > 0


@pytest.mark.core_cases("set")
@pytest.mark.parametrize(
    ("workload", "topic"),
    [
        pytest.param('kind = "set"\nitems_max = 4', "Removed items that came back", id="set"),
        pytest.param('kind = "transfers"', "Final total of all accounts", id="transfers"),
    ],
)
def test_the_page_has_the_wrong_data_that_is_no_loss(tmp_path, workload, topic):
    text = f"leaderless.dynamo = {{ w = 1, r = 1 }}\n[workload]\nkeys.count = 5\n{workload}"
    results = run_page(tmp_path, text, ["yours.leaderless"])
    assert topic in " ".join(printed_page(results))
    assert not any("workload." in case.unavailable for case in results.cases.values())


def test_a_lost_transfer_counts_once_although_it_writes_two_keys(tmp_path):
    text = 'workload = { kind = "transfers", transfer = "naive", keys.count = 3 }'
    results = run_page(tmp_path, text, ["contended.leaderless"])
    [block], [run] = printed_blocks(results).values(), results.runs().values()
    overwritten, raced = (block.count("hot keys", column) for column in ("overwritten", "raced"))
    assert 0 < overwritten <= raced <= block.count("hot keys", "total")
    assert overwritten < run.side.conflicts.lost_update_count


def test_a_closed_loop_has_its_warning(tmp_path):
    text = 'workload = { arrival = { kind = "closed", think = "50ms" }, clients = 1 }'
    assert "sends nothing" in conflict_chart(run_page(tmp_path, text, ["yours.leader"])).caption


@pytest.mark.needs("chromium")
def test_every_figure_has_room_at_any_width(tmp_path):
    results = run_page(tmp_path, SETUPS["rollback"], ["yours.leader", "yours.cas"])
    overflowing = "cells => cells.filter(cell => cell.scrollWidth > cell.clientWidth + 1).length"
    for width in (390, 768, 1280):
        with browser_page(width, 800) as page:
            page.set_content(to_html(compose(results)))
            assert page.locator(".remedies :is(td, th)").evaluate_all(overflowing) == 0
            assert page.locator(".remedies .drawn div").first.bounding_box()["width"] >= 60
            assert page.evaluate("document.documentElement.scrollWidth") == width


def test_both_designs_get_the_same_hot_keys_however_slow_a_failover_is(tmp_path):
    text = f'cluster.leader = "like:zookeeper"\nsimulation.network.delay = "10ms"{UPDATES}'
    _, cases = plan_main_table(tmp_path, "conflicts", text)
    plans = [case.scenario.plan for case in cases if case.runs and case.experiment == "contended"]
    [(_, keys, think_ns)] = {
        (plan.workload.arrival, plan.workload.keys, plan.clients[0].think_ns) for plan in plans
    }
    # Slow links make an update last longer, so the rate falls instead of the keys growing.
    assert think_ns >= 60_000_000
    assert keys.count == 10
