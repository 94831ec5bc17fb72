"""What a first page says besides its counts, and when it is written."""

import re

import pytest

from replication.report.documents.html import to_html
from replication.report.documents.markdown import compose_markdown
from replication.report.documents.model import plain_text
from replication.suite import execute
from replication.suite.report.compose import compose
from replication.suite.report.first_page.setup import describe_source, setup_list
from replication.suite.report.first_page.warnings import first_page_warnings
from replication.suite.results import read_results
from replication.version import VERSION
from tests.support.harness.own_setup import run_main_table
from tests.support.harness.small_suite import findings_only, invoke

COLUMN = "Pause"
SUITE = """
suite = 1
title = "Mine"
seeds = 1
first_page = true
figure = { kind = "grid", of = ["main"], column = [{ title = "Pause", metric = "write-outage" }] }
conclusion = [{ text = "My own conclusion.", when = ["main.leader.requested-writes > 0"] }]
section = [{ title = "Other", chart = [{ metric = "write-p50", of = ["other"] }] }]
[[experiment]]
name = "other"
scenario = "single-fault:leader-crash"
set = ["expect=[]", "fault=[]", "run.duration=700ms", "run.warmup=100ms"]
[[experiment]]
name = "main"
scenario = "single-fault:leader-crash"
set = [
  "expect=[]", "run.duration=1500ms", "run.warmup=100ms", "fault[1].at=300ms", "fault[1].for=1s",
]
"""


@pytest.mark.long
def test_the_page_has_its_source_its_distances_and_the_users_names_as_text(tmp_path):
    text = """
        cluster.regions = ["<b>Lund", "Oslo"]
        cluster.round_trips = { "<b>Lund" = { Oslo = "9ms" } }
        simulation.network.delay = "2ms"
        workload.arrival.rate = "40/s" """
    results, _ = run_main_table(tmp_path, "failover", text, ["crash.leader"])
    source, setup = describe_source(results), setup_list(results)
    assert re.match(rf"Simulated with replication {VERSION} on \d+ \w+ \d{{4}}\.", source)
    facts = {label.text: value for label, value in setup.entries}
    assert all(
        part in facts["Cluster"] for part in ("2 nodes in <b>Lund", "1 in Oslo", "9 ms", "2.0 ms")
    )
    assert "blind put" in facts["Clients"]
    assert "leader in" in facts["Raft"]
    document = compose(results)
    assert "<b>" not in to_html(document)
    assert "<b>" not in compose_markdown(document, full=False).replace("\\<b", "")


@pytest.mark.long
def test_a_warning_names_systems_and_faults_but_no_experiment(tmp_path):
    text = """
        cluster = { nodes = 6, regions = ["Virginia", "Frankfurt"], leader = "primary_backup" }
        workload.arrival.rate = "30/s" """
    results, _ = run_main_table(tmp_path, "failover", text, ["crash.leader", "crash.leaderless"])
    [warning] = (plain_text(block.line) for block in first_page_warnings(results))
    assert warning.startswith("Primary-backup: ")
    assert "crash.leader" not in warning


def simulate(folder):
    (folder / "suite.toml").write_text(SUITE)
    with findings_only():
        return invoke("simulate", folder / "suite.toml", "--workers", 1, "--out", folder)


@pytest.mark.long
def test_the_page_is_written_before_the_other_experiments_run(tmp_path, monkeypatch):
    seen, write = [], execute.write_first_page

    def observe(folder, results):
        write(folder, results)
        seen.append(([*results.findings], (folder / "report.html").read_text(encoding="utf-8")))

    monkeypatch.setattr(execute, "write_first_page", observe)
    result = simulate(tmp_path)
    [(finished, early)] = seen
    # A worker may begin another run while one of the page waits for the target of its fault.
    assert "other.leaderless" not in finished
    assert all(text in early for text in ("still running", COLUMN, "My own conclusion"))
    assert "incomplete" not in early
    final = (tmp_path / "latest" / "report.html").read_text(encoding="utf-8")
    assert "still running" not in final
    assert result.output.count(COLUMN) == 1
    assert result.output.index(COLUMN) < result.output.index("The first page is ready")


@pytest.mark.long
def test_an_interrupted_report_keeps_its_first_page(tmp_path, monkeypatch):
    write = execute.write_first_page

    def interrupt(folder, results):
        write(folder, results)
        raise KeyboardInterrupt

    monkeypatch.setattr(execute, "write_first_page", interrupt)
    result = simulate(tmp_path)
    page = (tmp_path / "latest" / "report.html").read_text(encoding="utf-8")
    assert read_results(tmp_path / "latest").missing > 0
    assert all(COLUMN in text and "incomplete" in text for text in (page, result.output))
    assert "still running" not in page


@pytest.mark.long
@pytest.mark.needs("linux")
def test_a_measured_page_does_not_wait_for_the_other_measurements(tmp_path, monkeypatch):
    # This module imports uvloop, which Windows does not have.
    from tests.support.harness.imitated_drivers import imitate_drivers

    imitate_drivers(monkeypatch)
    seen = []
    monkeypatch.setattr(execute, "write_first_page", lambda _, r: seen.append({*r.findings}))
    text = SUITE.replace('of = ["main"]', 'of = ["main", "simulated"]')
    main = SUITE[SUITE.rindex("[[experiment]]") :]
    text += main.replace('name = "main"', 'name = "simulated"\nsimulated_only = true')
    suite_file = tmp_path / "suite.toml"
    suite_file.write_text(text)
    with findings_only():
        result = invoke("compare", suite_file, "--serial", "--out", tmp_path)
    assert result.exit_code == 0, result.output
    [finished] = seen
    assert {case_id.partition(".")[0] for case_id in finished} == {"main", "simulated"}


@pytest.mark.long
def test_a_warning_about_many_variants_names_only_the_worst(tmp_path):
    text = """
        cluster = { nodes = 3, zones = 3 }
        workload = { arrival.rate = "40/s", clients = 3 }"""
    only = ["crash.leader", "pause.leader", "slow.leader", "isolation.leader"]
    only.append("isolation.follower")
    results, _ = run_main_table(tmp_path, "failover", text, only)
    page = " ".join(plain_text(block.line) for block in first_page_warnings(results))
    assert re.search(
        r"busy client in 5 variants, and most in this one: Raft, leader [\w ]+\.", page
    )
    assert "1 node each in zone-1, zone-2 and zone-3" in setup_list(results).entries[0][1]
