"""Setups whose answers are known without the report."""

import json
from pathlib import Path
from xml.etree.ElementTree import parse

import pytest
from click.testing import CliRunner

from replication.cli import main
from replication.experiments.built_in.conflicts.page import ConflictPage
from replication.experiments.built_in.shared import outputs
from replication.experiments.built_in.shared.records import Load, Method
from replication.report.documents.html import to_html
from replication.report.documents.model import Table, plain_text
from replication.report.labels.write_outcomes import LOSSES, WriteOutcome
from tests.support.harness import failover_page
from tests.support.harness.conflict_report import heading, plan, result, simulate
from tests.support.harness.failover_page import limit
from tests.support.pictures import browser_page

pytestmark = pytest.mark.long
LEADER, LEADERLESS = 'run.side = "leader"\n', 'run.side = "leaderless"\n'
UPDATES = '\n[workload]\narrival.rate = "100/s"\nmix.put = 1.0\nread_before_write = true\n'
ASYNC = f'{LEADER}cluster.leader = "primary_backup"\nleader.primary_backup.mode = "async"\n'


def answer(page):
    return " ".join(plain_text(block.line) for block in page.answer())


def remedy(page):
    [[found]] = (each.remedies for each in page.help)
    return found


def lines(page, label, load):
    return [*map(plain_text, result(page, label).cells[load].lines)]


def test_only_both_remedies_together_make_an_asynchronous_primary_safe(tmp_path):
    page = simulate(tmp_path, ASYNC + UPDATES, ["partition"])
    results = [*page.columns[0].values()]
    lost = [each.cells[Load.PARTITION].count(WriteOutcome.LOST_WRITE) for each in results]
    assert [*map(bool, lost)] == [True, True, False]
    assert [each.is_safe for each in results] == [False, False, True]
    assert remedy(page).action == "Use compare-and-set, and set mode=semi_sync"


def test_siblings_do_not_protect_a_counter(tmp_path):
    page = simulate(tmp_path, LEADERLESS + 'workload.kind = "counter"', ["siblings-hot"])
    assert result(page, "Keep siblings").cells[Load.HOT_KEYS].count(*LOSSES) > 20
    assert heading(page, "Keep siblings")[1] == "CAN LOSE UPDATES"


def test_an_update_in_the_store_is_the_remedy_for_updates_that_are_given_up(tmp_path):
    page = simulate(tmp_path, LEADER + 'workload.kind = "counter"', ["hot"])
    assert result(page, "Compare-and-set").has_given_up
    assert heading(page, "Compare-and-set")[-1] == "no retry"
    assert remedy(page).action == Method.IN_STORE.action


def test_a_crdt_on_one_disk_has_its_condition_and_counts_the_races_of_a_partition(tmp_path):
    text = LEADERLESS + 'leaderless.dynamo = { w = 1, r = 1 }\nworkload.kind = "set"'
    page = simulate(tmp_path, text, ["in-store-partition"])
    assert heading(page, "Update in the store") == ["safe if no disk is lost", "writes on 1 disk"]
    cell = result(page, "Update in the store").cells[Load.PARTITION]
    assert cell.writes.raced > 100
    assert plain_text(cell.lines[-1]) == "all kept"


def test_unconditional_deletes_keep_compare_and_set_from_being_safe(tmp_path):
    text = LEADER + UPDATES.replace("mix.put = 1.0", "mix = { put = 0.7, delete = 0.3 }")
    page = simulate(tmp_path, text, ["compare-and-set-hot"])
    assert result(page, "Compare-and-set").has_lost
    assert "deletes" in " ".join(heading(page, "Compare-and-set"))


def test_a_run_without_a_loss_does_not_make_overwrites_safe(tmp_path):
    page = simulate(tmp_path, LEADER + UPDATES + "keys.count = 100000", ["overwrite-own"])
    assert not result(page, "Overwrite").has_lost
    assert heading(page, "Overwrite") == ["your setup:", "CAN LOSE UPDATES"]
    assert "does not rule that out" in answer(page)


def test_a_run_that_a_model_refuses_is_not_counted_as_zero(tmp_path):
    _, report, _ = plan(tmp_path, LEADERLESS + 'cluster.leaderless = "like:keyspaces"' + UPDATES)
    page = ConflictPage(report)
    assert lines(page, "Overwrite", Load.PARTITION) == ["not available"]
    refusal = result(page, "Overwrite").cells[Load.PARTITION].case.refusal
    blocks = page.results(is_short=True)
    assert any(refusal in plain_text(getattr(block, "line", "")) for block in blocks)


@pytest.mark.parametrize(
    ("workload", "metric"),
    [('kind = "set"\nitems_max = 4', "resurrected-elements"), ('kind = "transfers"', "money-left")],
    ids=["set", "transfers"],
)
def test_a_cell_has_the_wrong_data_that_is_no_loss(tmp_path, workload, metric):
    text = f"{LEADERLESS}leaderless.dynamo = {{ w = 1, r = 1 }}\n[workload]\n{workload}"
    page = simulate(tmp_path, text, ["siblings-hot"])
    cell = result(page, "Keep siblings").cells[Load.HOT_KEYS]
    assert cell.anomalies()[metric].count > 0
    assert not result(page, "Keep siblings").is_safe
    # A transfer counts once, although it writes two keys.
    assert cell.count(*LOSSES) <= cell.writes.raced <= cell.writes.total


def test_the_example_is_a_loss_of_the_own_way_and_never_looks_like_a_stale_read(tmp_path):
    page = simulate(tmp_path, LEADER + "cluster.zones = 3" + UPDATES, ["hot"])
    example = result(page, "Overwrite").cells[Load.HOT_KEYS].writes.example
    *_, summary, table = page.results(is_short=False)
    assert isinstance(table, Table)
    assert example.outcome in summary.line
    steps = [event.description for event in example.events]
    reads = [at for at, step in enumerate(steps) if " reads " in step]
    assert max(reads) < min(at for at, step in enumerate(steps) if "acknowledged" in step)


def test_both_reports_give_one_file_the_same_latency(tmp_path):
    text = LEADER + "cluster.zones = 3" + UPDATES + limit("write-p99", below="50ms")
    conflicts = simulate(tmp_path, text, ["overwrite-own"])
    [line] = failover_page.lines(failover_page.simulate(tmp_path, text, ["control"]), "No fault")[
        :1
    ]
    assert line.startswith("write p99")
    assert line in lines(conflicts, "Overwrite", Load.OWN)


@pytest.mark.parametrize(
    ("update", "code", "failures"), [("put", 1, 4), ("compare-and-set", 0, 0)], ids=str
)
def test_the_limits_judge_only_the_own_way(tmp_path, monkeypatch, update, code, failures):
    monkeypatch.chdir(tmp_path)
    text = f'{LEADER}{UPDATES}keys.count = 5\nupdate = "{update}"'
    text += limit("lost-updates", equals=0) + limit("write-outage", below="1s")
    Path("mine.toml").write_text(text, encoding="utf-8")
    command = "simulate", "conflicts", "mine.toml", "--workers", "1"
    printed = CliRunner().invoke(main, command, catch_exceptions=False)
    assert printed.exit_code == code
    again = CliRunner().invoke(main, ["report"])
    assert again.stdout.partition("Report:")[0] == printed.stdout.partition("Report:")[0]
    [column] = json.loads(CliRunner().invoke(main, ["report", "--format", "json"]).stdout)[
        "columns"
    ]
    verdicts = {way["method"]: way["verdict"] for way in column["ways"]}
    assert verdicts == {"overwrite": "violated", "compare-and-set": "valid"}
    assert [*column["limits"]] == ["no lost updates", "write outage below 1 s"]
    assert ("Use compare-and-set." in printed.stdout) == bool(code)
    assert int(parse("runs/latest/junit.xml").getroot().attrib["failures"]) == failures


@pytest.mark.parametrize(("side", "kind"), [("leader", "counter"), ("leaderless", "set")])
def test_updates_in_the_store_meet_a_limit_on_lost_updates(tmp_path, side, kind):
    text = f'run.side = "{side}"\nworkload = {{ kind = "{kind}", update = "type" }}\n'
    page = simulate(tmp_path, text + limit("lost-updates", equals=0), ["in-store-hot"])
    assert result(page, "Update in the store").verdict == "valid"


def test_the_partition_tests_a_limit_on_the_outage(tmp_path):
    page = simulate(
        tmp_path, LEADER + UPDATES + limit("write-outage", below="300ms"), ["overwrite-p"]
    )
    assert failover_page.limit_lines(page)[0].endswith("ms in the partition")
    assert page.verdict == "violated"


def test_a_way_that_was_not_tested_is_not_ruled_out(tmp_path):
    text = LEADER + UPDATES + limit("lost-updates", equals=0)
    page = simulate(tmp_path, text, ["overwrite-own", "compare-and-set-own"])
    untested = result(page, "Compare-and-set").cells[Load.OWN].case
    untested.runs, untested.refusal = [], "the model lacks it"
    [unhelped] = ConflictPage(page.report).help
    assert unhelped.remark.endswith("but compare-and-set could not be tested.")


def test_the_cheapest_safe_way_has_the_lowest_median_and_a_command_that_uses_it(tmp_path):
    text = f'{LEADERLESS}leaderless.dynamo.versions = "lww"{UPDATES}'
    page = simulate(tmp_path, text, ["-own"])
    medians = {
        each.way.method: each.cells[Load.OWN].writes.median_ms for each in page.columns[0].values()
    }
    assert medians[Method.SIBLINGS] < medians[Method.COMPARE_AND_SET]
    assert remedy(page).action == Method.SIBLINGS.action
    assert remedy(page).command.endswith("--side leaderless --set leaderless.dynamo.versions=dvv")


def test_a_way_names_how_a_leaderless_store_orders_its_writes(tmp_path):
    text = LEADERLESS + 'cluster = { nodes = 6, regions = ["Dublin", "Virginia"] }' + UPDATES
    text += 'consistency.leaderless = { get = "local-quorum", put = "local-quorum" }'
    page = ConflictPage(plan(tmp_path, text)[1])
    assert "Paxos on 4 of 6 replicas, across regions" in heading(page, "Compare-and-set")
    assert "last-write-wins" in heading(page, "Overwrite")


def test_a_remedy_changes_no_setting_that_is_already_safe(tmp_path):
    text = ASYNC.replace('"async"', '"sync"') + "leader.primary_backup.fencing = false"
    page = ConflictPage(plan(tmp_path, text + "\nworkload.mix.put = 1.0")[1])
    assert [way.synchronous for way in page.ways] == [(), ("fencing=true",)]


@pytest.mark.needs("chromium")
def test_every_figure_has_room_at_any_width(tmp_path):
    page = simulate(tmp_path, only=["compare-and-set-hot", "siblings-hot"])
    overflowing = "cells => cells.filter(cell => cell.scrollWidth > cell.clientWidth + 1).length"
    for width in (390, 768, 1280):
        with browser_page(width, 800) as browser:
            browser.set_content(to_html(outputs.compose(tmp_path, page)))
            assert browser.locator(".ways :is(td, th)").evaluate_all(overflowing) == 0
            assert browser.locator(".ways .outcomes").first.bounding_box()["width"] >= 60
            assert browser.evaluate("document.documentElement.scrollWidth") == width
