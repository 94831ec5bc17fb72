"""The terminal's table is shorter than the report's, but counts the same requests."""

import re
from collections import Counter
from functools import cache

import pytest
from click.testing import CliRunner

from replication.analysis.analyse import analyse_run
from replication.analysis.records.phases import RequestOutcomes, Successes
from replication.cli import main
from replication.plan.scenario import make_plan, read_scenario
from replication.protocol import Family
from replication.report.documents.model import indent_of, is_heading, plain_text
from replication.report.pages.summary import main_table
from replication.report.storage.run_file import make_header
from replication.running.simulation.execute import simulate
from tests.support import reports
from tests.support.oracle.scenarios import draw_scenario

REGIONS = {"nodes": 3, "regions": ["a", "b", "c"]}
REGIONS["round_trips"] = {"a": {"b": "10ms", "c": "10ms"}, "b": {"c": "10ms"}}


def run_tables(tables, seeds=(1,)):
    runs = []
    for seed in seeds:
        plan = make_plan(read_scenario(tables, "mine", "mine.toml"), seed)
        side = tables["run"]["side"]
        histories = {side: simulate(plan, Family(side)).history}
        runs.append(analyse_run(make_header(plan, {}, None, "simulate"), histories))
    return runs


def run_fault(fault, side="leader", **tables):
    tables = {
        "run": {"side": side, "duration": "3500ms", "warmup": "200ms", "settle": "1s"},
        "cluster": {"nodes": 3},
        "workload": {"arrival": {"kind": "open", "rate": "60/s"}},
        "fault": [{"at": "800ms", "for": "1800ms", **fault}],
    } | tables
    return run_tables(tables)


def both_forms(runs):
    return [reports.figures_of(main_table(runs, abridged=each)) for each in (True, False)]


@cache
def isolated_region():
    fault = {"kind": "partition", "target": "c"}
    return run_fault(fault, cluster=REGIONS, leader={"raft": {"priority": "a"}})


def outcomes(table):
    """Add up the counts of each outcome in each phase, over all kinds of request and clients."""
    counts, phase = Counter(), ""
    for row in table.rows:
        label, cell = map(plain_text, row)
        if is_heading(row) and not indent_of(row[0]):
            phase = label.partition(":")[0]
        fraction = re.fullmatch(r"≥?([\d,]+) of [\d,]+", cell)
        if fraction and "seed" not in label.partition("(")[0]:
            outcome = re.sub("^(writes|reads|requests) ", "", label.lower())
            counts[phase, outcome] += int(fraction[1].replace(",", ""))
    return +counts


@pytest.mark.long
@pytest.mark.core_cases(*map(str, range(6)))
@pytest.mark.parametrize("number", range(40))
def test_the_abridged_table_of_a_drawn_scenario_has_every_count(number):
    runs = run_tables(draw_scenario(500 + number), range(1, 2 + number % 2))
    abridged, whole = main_table(runs, abridged=True), main_table(runs)
    assert outcomes(abridged) == outcomes(whole)
    assert len(abridged.rows) <= len(whole.rows)


@pytest.mark.long
def test_the_first_rows_have_the_failures_of_all_phases():
    [run] = runs = isolated_region()
    abridged, whole = both_forms(runs)
    requests = run.sides["leader"].requests
    writes, reads = requests.writes.outcomes, requests.reads.outcomes
    assert whole["Writes failed"] == [f"{writes.failed} of {writes.count}"]
    assert whole["Reads failed"] == [f"{reads.failed} of {reads.count}"]
    both = f"{writes.failed + reads.failed} of {writes.count + reads.count}"
    assert next(iter(abridged.items())) == ("Requests failed", [both])


@pytest.mark.long
def test_reads_and_writes_keep_their_own_rows_if_only_the_writes_failed():
    dynamo = {"dynamo": {"w": 3, "r": 1}}
    abridged, whole = both_forms(
        run_fault({"kind": "kill", "target": "n3"}, "leaderless", leaderless=dynamo)
    )
    for path in "Writes failed", "Fault 1 / writes failed":
        assert abridged[path] == whole[path]
    assert not any("requests failed" in path.lower() for path in abridged)


@pytest.mark.long
def test_only_groups_that_fared_alike_share_their_rows():
    abridged, whole = both_forms(isolated_region())
    groups = {path.rpartition(" / ")[0] for path in abridged}
    assert {"Before the fault / clients in a", "Before the fault / clients in b and c"} <= groups
    assert {"Fault 1 / clients in c", "Fault 1 / clients elsewhere"} <= groups
    b, c, both = (
        float(figures[f"Before the fault / clients in {name} / mean write"][0].split()[0])
        for figures, name in ((whole, "b"), (whole, "c"), (abridged, "b and c"))
    )
    assert min(b, c) <= both <= max(b, c)


@pytest.mark.long
def test_zones_have_their_own_rows_only_if_a_fault_separates_them_or_there_is_no_fault():
    def zone_groups(fault):
        tables = {"cluster": {"zones": 3}, "leader": {"raft": {"priority": "n1"}}}
        abridged, whole = both_forms(run_fault(fault, **tables))
        assert any("zone-3 / mean write" in path for path in whole)
        return {path.rpartition(" / ")[0] for path in abridged if "clients in" in path}

    assert not zone_groups({"kind": "kill", "target": "n3"})
    slow_zone = zone_groups({"kind": "delay", "target": "zone-3", "delay": "10ms"})
    assert slow_zone == {"Fault 1 / clients in zone-1 and zone-2", "Fault 1 / clients in zone-3"}
    without_fault = {
        "run": {"side": "leader", "duration": "2s"},
        "cluster": {"zones": 3},
        "workload": {"arrival": {"kind": "open", "rate": "60/s"}},
    }
    abridged, _ = both_forms(run_tables(without_fault))
    assert any("clients in zone-" in path for path in abridged)


@pytest.mark.long
@pytest.mark.parametrize(("target", "has_row"), [("follower", False), ("all", True)])
def test_a_phase_has_a_latency_only_if_it_changed(target, has_row):
    delay = "20ms" if has_row else "10us"
    abridged, whole = both_forms(run_fault({"kind": "delay", "target": target, "delay": delay}))
    assert "Before the fault / median write" in abridged
    assert "Fault 1 / median write" in whole
    assert ("Fault 1 / median write" in abridged) == has_row


@pytest.mark.long
def test_an_outage_has_a_row_only_if_it_was_shown():
    def outages(figures):
        return [cells[0] for path, cells in figures.items() if "write outage" in path]

    abridged, whole = both_forms(isolated_region())
    assert outages(whole)[0].startswith("≤")
    assert not outages(abridged)
    abridged, whole = both_forms(run_fault({"kind": "kill", "target": "leader"}))
    assert outages(abridged) == outages(whole) != ["none"]


@pytest.mark.long
def test_the_rows_of_the_only_group_with_requests_do_not_belong_to_the_outage():
    sides = [["n1", "c1"], ["n2", "n3", "c2", "c3"]]
    workload = {"clients": 3, "arrival": {"kind": "open", "rate": "60/s"}}
    [run] = run_fault({"kind": "partition", "sides": sides}, workload=workload)
    phases = run.sides["leader"].phases
    idle = phases[1].groups[1]
    for requests in idle.writes, idle.reads:
        requests.keys_read, requests.stale = 0, 0
        requests.outcomes = RequestOutcomes(count=0, failed=0, given_up=0, successes=Successes())
    for figures in both_forms([run]):
        assert max(path.count(" / ") for path in figures) == 1


def test_a_fault_that_held_up_every_request_shows_their_median():
    workload = {"mix": {"put": 1}, "arrival": {"kind": "open", "rate": "40/s"}}
    runs = run_fault({"kind": "pause", "target": "all", "for": "200ms"}, workload=workload)
    writes = runs[0].sides["leader"].phases[1].writes.outcomes
    assert writes.late == writes.succeeded > 0
    abridged, whole = both_forms(runs)
    assert abridged["Fault 1 / median write"] == whole["Fault 1 / median write"]


@pytest.mark.long
def test_a_run_in_the_folder_of_a_lab_has_every_row(tmp_path, monkeypatch):
    def count_medians(*arguments):
        return CliRunner().invoke(main, arguments).output.count("median write")

    monkeypatch.chdir(tmp_path)
    (tmp_path / "mine.toml").write_text(
        'run = { duration = "1s", warmup = "200ms", side = "leader" }\n'
        'workload.arrival = { kind = "open", rate = "200/s" }\n'
        'fault = [{ kind = "delay", target = "follower", delay = "10us", at = "600ms" }]\n'
    )
    assert count_medians("simulate", "mine.toml") == 1
    assert count_medians("report", "--full") == 2
    (tmp_path / "lab.lock").touch()
    assert count_medians("simulate", "mine.toml") == count_medians("report") == 2


@pytest.mark.long
def test_the_summary_of_the_shopping_cart_has_at_most_58_lines(tmp_path):
    arguments = ["simulate", "shopping-cart", "--workers", "1", "--out", str(tmp_path)]
    result = CliRunner().invoke(main, arguments, env={"COLUMNS": "80"})
    assert result.exit_code == 0
    assert len(result.stdout.splitlines()) <= 58


@pytest.mark.parametrize(("count", "has_latency"), [(10, False), (11, True)])
def test_a_handful_of_requests_has_latencies_only_in_the_report(count, has_latency):
    operations = [
        {"client": "c1", "at": f"{200 * n}ms", "kind": "put", "key": "k", "value": f"v{n}"}
        for n in range(1, count + 1)
    ]
    runs = run_tables(
        {
            "run": {"side": "leaderless", "duration": "3s", "warmup": "0s"},
            "workload": {"kind": "explicit", "clients": 1, "operation": operations},
            "fault": [{"kind": "kill", "target": "n5", "at": "900ms", "for": "600ms"}],
        }
    )
    short, full = (
        [plain_text(row[0]) for row in main_table(runs, abridged=abridged).rows]
        for abridged in (True, False)
    )
    assert {"median write", "longest write outage", "writes failed"} <= {*full}
    assert "writes failed" in short
    assert ("median write" in short) is ("longest write outage" in short) is has_latency
    assert any("latency was as before" in label for label in short) is has_latency
