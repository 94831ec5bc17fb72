"""Each page of a run answers its own question, for both sides and for each fault."""

import re
from copy import deepcopy
from pathlib import Path

import pytest

from replication import api
from replication.analysis.headline.impact import impact_sentences
from replication.analysis.metrics.lookup import format_metric, metric_value
from replication.protocol import Family
from replication.report.charts.run_requests import requests_chart
from replication.report.documents.html import to_html
from replication.report.documents.markdown import to_markdown, without_details
from replication.report.documents.model import (
    Bullets,
    Chart,
    Facts,
    Heading,
    Paragraph,
    Table,
    plain_text,
)
from replication.report.labels.failover_steps import successor
from replication.report.pages.run_report import run_report
from replication.report.pages.summary import main_table
from replication.report.pages.sweep_report import sweep_report
from replication.report.pages.topic_reports import reports_of_run, topic_page_links
from replication.report.sections.fault_tables import fault_groups
from replication.report.storage.run_directory import read_findings
from replication.wording.printable import join_units
from tests.support.harness.small_suite import invoke
from tests.support.reports import figures_of, headings_of, rows_of, setup_of

STOCK = """
run = { duration = "6s", warmup = "500ms" }
cluster = { nodes = 3, regions = ["London", "Paris", "Oregon"] }
leaderless.dynamo.versions = "lww"
workload = { arrival = { kind = "open", rate = "25/s" }, keys.count = 2, read_before_write = true }
fault = [
  { kind = "pause", target = "leader", at = "1.2s", for = "1.5s" },
  { kind = "partition", target = "Oregon", at = "4s", for = "1s" },
]
"""
RACES = """
run = { duration = "3s", warmup = "0s" }
cluster.nodes = 3
workload = { arrival = { kind = "open", rate = "60/s" }, keys.count = 1, read_before_write = true }
fault = [{ kind = "kill", target = "leader", at = "1s" }]
"""
LIKES = """
run = { duration = "3s", warmup = "0s" }
cluster.nodes = 3
fault = [
  { kind = "delay", target = "n1", delay = "5ms", at = "1s", for = "400ms" },
  { kind = "delay", target = "n1", delay = "5ms", at = "2s", for = "400ms" },
]
[workload]
kind = "counter"
keys.count = 1
clients = 4
arrival = { kind = "closed", think = "50ms" }
update.leaderless = "type"
"""
STANDBY = """
run = { duration = "4s", warmup = "0s", side = "leader" }
cluster = { nodes = 2, leader = "primary_backup" }
leader.primary_backup = { mode = "sync", failover = "manual" }
workload.arrival = { kind = "open", rate = "20/s" }
fault = [{ kind = "kill", target = "follower", at = "1s", for = "1.5s" }]
"""
FENCING = """
run = { duration = "4s", warmup = "0s", side = "leader" }
cluster = { nodes = 3, leader = "primary_backup" }
leader.primary_backup = { mode = "semi_sync", async_after = "400ms" }
workload = { arrival = { kind = "open", rate = "40/s" }, mix.put = 1 }
fault = [
  { kind = "pause", target = "follower", at = "600ms", for = "100ms" },
  { kind = "partition", shape = "minority-with-leader", at = "1s", for = "2s" },
]
variant = [
  { name = "fenced", set = ["leader.primary_backup.fencing=true"] },
  { name = "unfenced", set = ["leader.primary_backup.fencing=false"] },
]
"""
WIPE = """
run = { duration = "3s", warmup = "0s", side = "leaderless" }
cluster.nodes = 3
workload.arrival = { kind = "open", rate = "20/s" }
fault = [
  { kind = "pause", target = "n1", at = "500ms", for = "1s" },
  { kind = "wipe", target = "all", at = "2s", for = "200ms" },
]
"""
STOPS_IN_TURN = """
run = { duration = "5s", warmup = "0s", side = "leader" }
cluster.nodes = 3
leader.raft.priority = "n3"
workload.arrival = { kind = "open", rate = "40/s" }
fault = [
  { kind = "stop", target = "n1", at = "500ms", for = "2s" },
  { kind = "stop", target = "n2", at = "1s", for = "2s" },
  { kind = "stop", target = "n3", at = "1.5s", for = "2s" },
]
"""
TWO_CRASHES = """
run = { duration = "4s", warmup = "0s", side = "leader" }
cluster = { nodes = 3, leader = "primary_backup" }
leader.primary_backup.priority = "n1, n2"
workload.arrival = { kind = "open", rate = "20/s" }
fault = [
  { kind = "kill", target = "n1", at = "1s" },
  { kind = "kill", target = "n2", at = "1s", for = "1.5s" },
]
"""
UNDONE_DELETES = """
run = { duration = "7s", warmup = "0s", side = "leaderless" }
cluster.nodes = 3
leaderless.dynamo = { versions = "lww", hints = "off", purge = "time", tombstone_grace = "1s" }
fault = [{ kind = "kill", target = "n3", at = "200ms", for = "5s" }]
[workload]
arrival = { kind = "open", rate = "10/s" }
mix = { get = 0.5, delete = 0.5 }
keys.count = 60
preload = true
"""


def simulate(folder, scenario, *options):
    (folder / "mine.toml").write_text(f'title = "Mine: a test"\n{scenario}')
    result = invoke("simulate", folder / "mine.toml", "--out", folder, "--workers", 1, *options)
    runs = [read_findings(path.parent) for path in sorted(folder.glob("2*/run.json"))]
    assert runs, result.output
    return runs


@pytest.fixture(scope="module")
def stock(tmp_path_factory):
    return simulate(tmp_path_factory.mktemp("stock"), STOCK)[0]


@pytest.fixture(scope="module")
def likes(tmp_path_factory):
    return simulate(tmp_path_factory.mktemp("likes"), LIKES)[0]


def pages(run):
    return dict(reports_of_run(run, "report.html"), report=run_report(run))


def blocks(run, page, kind):
    return [block for block in pages(run)[page].blocks if isinstance(block, kind)]


def fault_headings(run):
    return [each for each in blocks(run, "failover", Heading) if each.anchor.startswith("fault-")]


def outcomes(run):
    rows = rows_of(blocks(run, "conflicts", Table)[0])
    return {label.partition(":")[0]: cells for label, cells in rows.items()}


@pytest.mark.long
def test_every_page_has_the_title_the_setup_and_no_answer_about_only_one_side(stock):
    for name, page in pages(stock).items():
        text = to_markdown(without_details(page))
        assert page.title.endswith(stock.title)
        [setup] = blocks(stock, name, Facts)
        assert {label.text: text for label, text in setup.entries} == setup_of(stock)
        assert not re.search(r"\bc\d+, c\d+\b", text)
        above = page.blocks[: page.blocks.index(setup)]
        answer = [b for b in above if isinstance(b, Paragraph) and b.role == "conclusion"]
        assert all(re.search("Raft.*Dynamo", plain_text(part.line)) for part in answer)
        assert answer


@pytest.mark.long
def test_the_failover_page_begins_with_the_chart_and_the_steps_and_ends_with_the_totals(tmp_path):
    [run] = simulate(tmp_path, TWO_CRASHES)
    run.sides["leader"].interrupted = True
    page = pages(run)["failover"].blocks
    requests, steps, table = (block for block in page if isinstance(block, Chart | Table))
    assert [each.data is None for each in (requests, steps)] == [True, False]
    roles = [each.role for each in page[: page.index(requests)] if isinstance(each, Paragraph)]
    assert "warning" in roles
    assert roles.count("conclusion") == 1
    [totals] = (block for block in page[page.index(table) :] if isinstance(block, Bullets))
    assert totals.lines == [*map(join_units, impact_sentences([run.sides["leader"]]))]


@pytest.fixture(scope="module")
def races(tmp_path_factory):
    return simulate(tmp_path_factory.mktemp("races"), RACES)[0]


@pytest.mark.long
def test_the_cost_of_a_fault_is_its_outage_and_not_the_races_of_its_clients(races, stock):
    def answer(run):
        paragraphs = blocks(run, "failover", Paragraph)
        return [plain_text(each.line) for each in paragraphs if each.role == "conclusion"]

    [cost] = answer(races)
    outage = format_metric("write-outage", metric_value(races.sides["leader"], "write-outage"))
    assert cost.startswith(join_units(f"Longest write outage: Raft {outage}"))
    assert blocks(races, "failover", Bullets)[-1].lines[-1].startswith("Lost updates")
    assert answer(stock)[1].startswith("Lost updates"), "a fault may have caused those of Dynamo"


@pytest.mark.long
def test_no_page_calls_a_lost_update_a_lost_write(races, stock):
    for run in (races, stock):
        assert any(metric_value(side, "lost-updates") for side in run.sides.values())
        assert not any(metric_value(side, "lost-writes") for side in run.sides.values())
        for page in pages(run).values():
            text = to_html(page)
            assert not re.findall(r"\b[1-9]\d* of [\d,]+ acknowledged writes lost|then lost", text)


@pytest.mark.long
def test_several_faults_begin_with_the_chart_of_the_whole_run(stock):
    first, overview, *_ = blocks(stock, "failover", Chart | Table)
    assert first == requests_chart(stock)
    assert len(overview.rows) == 2


@pytest.mark.long
@pytest.mark.parametrize(("leader", "is_of_all"), [("raft", True), ("sharded", False)])
def test_the_outage_of_some_key_ranges_is_not_called_that_of_all_clients(
    leader, is_of_all, tmp_path
):
    scenario = api.load_scenario("leader-partition", [f"cluster.leader={leader}", "expect=[]"])
    findings = api.simulate(scenario, families=[Family.LEADER], runs=tmp_path)
    labels = [path for path in figures_of(main_table([findings])) if "write outage" in path]
    assert labels
    assert any("of all clients" in label for label in labels) == is_of_all


@pytest.mark.long
def test_each_fault_has_its_own_phases_and_figures(stock):
    _, paused, isolated = blocks(stock, "failover", Table)
    whole = main_table([stock])
    assert headings_of(paused) == headings_of(whole)[:3]
    assert headings_of(isolated) == headings_of(whole)[2:]
    phases = {path: cells for path, cells in figures_of(whole).items() if " / " in path}
    assert phases.items() <= (figures_of(paused) | figures_of(isolated)).items()
    outages = [
        phases[f"Fault {n} / longest write outage of all clients at once"][0] for n in (1, 2)
    ]
    assert outages[0] != outages[1]
    assert rows_of(paused)["Lost writes"] == ["0", "0"]
    assert fault_groups(stock) == [[1], [2]]
    for side in stock.sides.values():
        for impact, failover in zip(side.fault_impacts, side.failovers, strict=True):
            assert (impact.write_outage_ns or 0) == failover.write_outage_ns


@pytest.mark.long
def test_faults_that_overlap_on_either_side_share_a_block(stock):
    run = deepcopy(stock)
    assert len(fault_headings(run)) == 2
    run.sides["leader"].phases[1].faults.append(2)
    assert len(fault_headings(run)) == 1
    shown = figures_of(blocks(run, "failover", Table)[0])
    for column, side in enumerate(run.sides.values()):
        cells = " ".join(own[column] for path, own in shown.items() if "writes failed" in path)
        failed = sum(map(int, re.findall(r"(\d+) of", cells)))
        assert failed == metric_value(side, "unserved-writes")


@pytest.mark.long
def test_nodes_that_stop_in_turn_have_one_recovery_and_no_leader_that_had_not_failed(tmp_path):
    [run] = simulate(tmp_path, STOPS_IN_TURN)
    [heading] = fault_headings(run)
    assert heading.text.startswith("Faults 1, 2 and 3")
    [recovery] = rows_of(blocks(run, "failover", Table)[0])["Recovery time"]
    # A majority is back with the second node, 2.5 s after the first fault.
    assert float(recovery.removesuffix(" s")) > 2.5
    assert not any(each.took_the_majority for each in run.sides["leader"].failovers)


@pytest.mark.long
def test_a_leader_that_is_killed_with_its_follower_has_failed(tmp_path):
    [run] = simulate(tmp_path, TWO_CRASHES)
    assert [each.old_leader for each in run.sides["leader"].failovers] == ["n1", "n1"]
    assert not any(each.took_the_majority for each in run.sides["leader"].failovers)


@pytest.mark.long
def test_lost_writes_that_are_undone_deletes_are_called_so(tmp_path):
    [run] = simulate(tmp_path, UNDONE_DELETES)
    [side] = run.sides.values()
    undone = metric_value(side, "deletes-undone")
    assert undone == metric_value(side, "lost-writes") > 0
    shown = figures_of(blocks(run, "report", Table)[0])
    assert shown["Lost writes"] == shown["Undone deletes"] == [f"{undone:.0f}"]
    assert "also counts as a lost write" in blocks(run, "report", Table)[0].note
    assert f"had {undone:.0f} undone delete" in to_markdown(pages(run)["failover"])


@pytest.mark.long
def test_both_sides_lose_updates_also_between_the_faults(stock):
    _, by_phase, *examples, _ = blocks(stock, "conflicts", Table)
    assert len(examples) == 2
    rows = rows_of(by_phase)
    [between] = (cells for label, cells in rows.items() if label.startswith("After fault 1"))
    for column, side in enumerate(stock.sides.values()):
        assert int(between[column]) > 0
        total = sum(int(cells[column]) for cells in rows.values())
        assert total == int(outcomes(stock)["Lost updates"][column])
        assert total == side.conflicts.lost_update_count


@pytest.mark.long
def test_a_loss_that_only_reads_could_prove_is_not_shown_as_zero(stock):
    run = deepcopy(stock)
    run.sides["leader"].conflicts.lower_bounds.append("lost_count")
    run.sides["leader"].fault_impacts[0].lower_bounds.append("lost_writes")
    assert outcomes(run)["Lost writes"] == ["none seen", "0"]
    assert rows_of(blocks(run, "failover", Table)[1])["Lost writes"] == ["none seen", "0"]


@pytest.mark.long
def test_one_side_refuses_what_the_other_merges(likes):
    raft, dynamo = likes.sides.values()
    rows = outcomes(likes)
    writes = raft.requests.writes.outcomes
    assert writes.retried + writes.given_up > 0
    assert rows["Retried"] == [str(writes.retried), "0"]
    assert rows["Given up"] == [f"{metric_value(raft, 'refused-conflicts'):.0f}", "0"]
    assert rows["Merged by the store"][0] == "0" != rows["Merged by the store"][1]
    assert rows["Lost writes"] == ["0", "0"]
    assert rows["Increments missing at the end"] == ["0", "0"]
    assert None not in (raft.conflicts.example, dynamo.conflicts.example)


@pytest.mark.long
def test_repetitions_share_a_block(likes):
    assert not any(side.failovers for side in likes.sides.values())
    assert len(fault_headings(likes)) == 1
    assert fault_groups(likes) == [[1, 2]]


@pytest.mark.long
def test_a_fault_that_failed_no_request_shows_its_latency(likes):
    shown = figures_of(blocks(likes, "failover", Table)[0])
    [cells] = (own for path, own in shown.items() if re.match("Faults .* median write", path))
    for cell, side in zip(cells, likes.sides.values(), strict=True):
        assert cell == format_metric(
            "write-p50", side.phases[1].writes.outcomes.successes.median_ms
        )


@pytest.mark.long
def test_a_primary_that_regains_its_role_has_no_failover_steps(tmp_path):
    [run] = simulate(tmp_path, STANDBY)
    side = run.sides["leader"]
    assert side.fault_impacts[0].write_outage_ns > 1e9
    assert successor(side, side.failovers[0]) is None
    assert not any(chart.data for chart in blocks(run, "failover", Chart))


@pytest.mark.long
def test_the_variant_with_the_split_brain_is_linked_and_shows_it(tmp_path):
    _, unfenced = runs = simulate(tmp_path, FENCING)
    [link] = topic_page_links(runs)
    assert link.href == f"../{Path(unfenced.folder).name}/failover.html"
    assert "unfenced" in link.text
    side = unfenced.sides["leader"]
    assert [impact.lost_writes for impact in side.fault_impacts] == [0, side.conflicts.lost_count]
    split = side.split_brains[0]
    assert f"both {split.old} and {split.new}" in to_markdown(pages(unfenced)["failover"])
    assert sweep_report(runs).title == "Mine: a test"


@pytest.mark.long
def test_a_loss_counts_for_the_fault_that_erased_the_write(tmp_path):
    runs = simulate(tmp_path, WIPE, "--set", "w=1,2")
    for run in runs:
        side = run.sides["leaderless"]
        assert side.conflicts.lost_count > 0
        assert [each.lost_writes for each in side.fault_impacts] == [0, side.conflicts.lost_count]
    assert sweep_report(runs).title == "Mine: a test"
