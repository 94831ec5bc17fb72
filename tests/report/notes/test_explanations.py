"""A note that states a fact about one variant names that variant."""

import pytest

from replication.analysis.metrics.lookup import metric_value
from replication.report.notes.explanations import explain_figures
from tests.support.own_scenarios import simulate_text

HEAD = """
run = { duration = "2s", warmup = "200ms", settle = "500ms", side = "leaderless" }
cluster = { nodes = 3 }
workload = { arrival = { kind = "open", rate = "80/s" }, keys = { count = 40 } }
leaderless.dynamo = { versions = "lww", anti_entropy = "0s", hints = "off", read_repair = "off" }
"""


def texts(runs, kind):
    return [note.text for note in explain_figures(runs) if note.kind == kind]


@pytest.mark.long
def test_each_variant_has_its_own_count_of_differing_keys(tmp_path):
    text = """
fault = [{ kind = "kill", target = "n3", at = "500ms", for = "1s" }]
variant = [{ name = "few", set = ["workload.keys.count=15"] }, { name = "many", set = [] }]
"""
    runs = simulate_text(tmp_path, HEAD + text)
    few, many = (metric_value(run.sides["leaderless"], "differing-at-end") for run in runs)
    assert 0 < few < many
    beginnings = [text.split()[:2] for text in texts(runs, "divergence")]
    assert beginnings == [["few:", f"{few:g}"], ["many:", f"{many:g}"]]


@pytest.mark.long
def test_an_unfinished_outage_is_not_attributed_to_all_variants(tmp_path):
    text = """
fault = [{ kind = "kill", target = "n3", at = "500ms" }]
variant = [{ name = "two", set = ["w=2"] }, { name = "all", set = ["w=3"] }]
"""
    runs = simulate_text(tmp_path, HEAD + text)
    [note] = texts(runs, "unfinished-outage")
    assert note.startswith("all: ")
    # A suite ignores the duration and the faults of the user's file.
    notes = explain_figures(runs, in_suite=True)
    [in_suite] = (each.text for each in notes if each.kind == "unfinished-outage")
    assert ("run.duration" in note, "run.duration" in in_suite) == (True, False)
