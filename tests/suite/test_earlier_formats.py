"""A stored report opens with its figures, although its suite has keys that are gone."""

import json
import shlex

import pytest

from replication.suite.results import read_results, write_results
from tests.support.earlier import EARLIER, copy_suite
from tests.support.harness.impact_tables import WRITES, check_tables, rows
from tests.support.harness.small_suite import invoke
from tests.support.harness.suites import grid_texts

pytestmark = pytest.mark.long
# 0.12.0: simulate failover zones.toml --side leader --seed 1, with five nodes in three zones,
# and clients at two of the nodes
SAMPLE = EARLIER / "a8a04d62" / "failover"
# The outage and the latency that this release printed for each fault.
PRINTED = {
    "No fault": ("none", "4.45 ms"),
    "Node crashes": ("337 ms", "42.2 ms"),
    "Node hangs": ("342 ms", "9.55 ms"),
    "Node is slow, by 120 ms": ("none", "245 ms"),
    "Zone is lost": ("398 ms", "56.7 ms"),
}
# 0.12.0: simulate conflicts mine.toml --seed 1, with the README's scenario as the setup
CONFLICTS = SAMPLE.with_name("conflicts")
COLUMNS = "total", "raced", "failed", "given up", "retried", "to merge", "mean latency"
# The figures that this release printed, with two digits of each latency. It printed no latency for
# a run in which writes failed.
PRINTED_CONFLICTS = {
    "Raft, compare-and-set": [
        ("211", "2", "0", "0", "1", "0", "9.4 ms"),
        ("211", "4", "71", "0", "0", "0"),
        ("112", "68", "0", "1", "35", "0", "27 ms"),
    ],
    "Dynamo, siblings": [
        ("211", "4", "0", "0", "0", "0", "8.9 ms"),
        ("211", "2", "72", "0", "0", "0"),
        ("112", "54", "0", "0", "0", "22", "8.9 ms"),
    ],
}


@pytest.fixture
def folder(tmp_path):
    return copy_suite(SAMPLE, tmp_path)


def test_a_first_page_of_format_7_has_the_figures_that_it_recorded(folder):
    stored = (folder / "suite.json").read_text(encoding="utf-8")
    assert all(key in stored for key in ('"same_node_as"', '"region":', '"most-keys"'))
    results = read_results(folder)
    found = rows(results, WRITES)
    figures = {(row.fault, (row.cells["outage"], row.cells["mean latency"])) for row in found}
    assert PRINTED.items() <= figures
    outages = {row.cells["outage"] for row in found if "majority" in row.fault}
    assert outages == {"none", "362 ms", "460 ms"}
    assert results.suite.variant("region-loss.leader-1").set == ['fault[1].target="zone-1"']
    check_tables(results)
    printed = invoke("report", folder)
    assert printed.exit_code == 0
    assert all(outage in printed.stdout for outage, _ in PRINTED.values())
    assert shlex.split(printed.stdout.splitlines()[-1])[-3:] == ["--resume", str(folder), "--full"]


def test_the_variants_that_a_setup_did_not_need_stay_unmentioned_after_an_upgrade(folder):
    before = read_results(folder)
    write_results(folder, before)
    assert json.loads((folder / "suite.json").read_bytes())["format"] > 7
    after = read_results(folder)
    assert (after.suite, after.cases) == (before.suite, before.cases)
    assert after.cases["crash.clients"].is_needless
    assert "Not run" not in invoke("report", folder).stdout


def test_a_conflict_page_of_format_7_has_the_figures_that_it_recorded(tmp_path):
    folder = copy_suite(CONFLICTS, tmp_path)
    stored = (folder / "suite.json").read_text(encoding="utf-8")
    assert all(key in stored for key in ('"remedies"', '"needs_setup"', '"contention"'))
    results = read_results(folder)
    found = grid_texts(results)
    assert found.keys() == PRINTED_CONFLICTS.keys()
    for method, printed in PRINTED_CONFLICTS.items():
        for row, figures in zip(found[method].values(), printed, strict=True):
            assert row["lost updates"] == "0"
            assert tuple(row[name] for name in COLUMNS[: len(figures)]) == figures
    assert len(json.loads(invoke("report", folder, "--format", "json").stdout)) == 6
    assert "Not run" not in invoke("report", folder).stdout
    write_results(folder, results)
    assert grid_texts(read_results(folder)) == found
